/* What a request costs grows with its size and no faster: eight times the elements may cost little more than eight
 * times as much. A loop in a loop costs 64 times as much, and held a replica for seconds. */
#include "tests/support/api/api_fixture.h"

#include "apiserver/fields/proto.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/verbs.h"

#include <stdio.h>
#include <time.h>

#define FEW 2000
#define MANY (8 * FEW)
#define RATIO_MAX 36.0
#define TRIES 3 /* the fastest counts: others use the machine too */

#define CM "/api/v1/namespaces/default/configmaps"

/* `item` is printed for each element with its number, `head` and `tail` stand around them. */
struct text {
    const char *head, *item, *tail;
};

static const struct {
    const struct kind *kind;
    struct text made, changed; /* `changed` without a head: the creation is measured, else the patch */
    enum patch_type type;
} cases[] = {
    {&kind_configmap,
     {"{'metadata':{'name':'x'},'data':{", "'k%d':'a'", "}}"},
     {"{'data':{", "'k%d':'b'", "}}"},
     PATCH_TYPE_MERGE},
    {&kind_configmap,
     {"{'metadata':{'name':'x'},'data':{", "'k%d':'a'", "}}"},
     {"{'data':{", "'k%d':null", "}}"},
     PATCH_TYPE_STRATEGIC},
    {&kind_configmap,
     {"{'metadata':{'name':'x','finalizers':[", "'a.b/f%d'", "]}}"},
     {"{'metadata':{'finalizers':[", "'a.b/g%d'", "]}}"},
     PATCH_TYPE_STRATEGIC},
    {&kind_configmap,
     {"{'metadata':{'name':'x','finalizers':[", "'a.b/f%d'", "]}}"},
     {"{'metadata':{'$deleteFromPrimitiveList/finalizers':[", "'a.b/f%d'", "]}}"},
     PATCH_TYPE_STRATEGIC},
    {&kind_pod,
     {"{'metadata':{'name':'x'},'spec':{'containers':[{'name':'c','image':'i','env':[", "{'name':'E%d'}", "]}]}}"},
     {"{'spec':{'containers':[{'name':'c','$setElementOrder/env':[", "{'name':'E%d'}", "]}]}}"},
     PATCH_TYPE_STRATEGIC},
    {&kind_serviceaccount,
     {"{'metadata':{'name':'x'},'secrets':[", "{'name':'s%d'}", "]}"},
     {"{'secrets':[", "{'name':'s%d','namespace':'n'}", "]}"},
     PATCH_TYPE_STRATEGIC},
    {&kind_csidriver,
     {"{'metadata':{'name':'x'},'spec':{'tokenRequests':[", "{'audience':'a%d'}", "]}}"},
     {NULL, NULL, NULL},
     0},
    {&kind_certificatesigningrequest,
     {"{'metadata':{'name':'x'},'spec':{'signerName':'a.b/c','usages':[", "'u%d'", "]}}"},
     {NULL, NULL, NULL},
     0},
    {&kind_pod,
     {"{'metadata':{'name':'x'},'spec':{'containers':[{'name':'c','image':'i','resources':{'limits':{", "'a.b/r%d':1",
      "}}}]}}"},
     {NULL, NULL, NULL},
     0},
};

static double cpu_ms(void)
{
    struct timespec t;
    assert_int_equal(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t), 0);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static void print_text(const struct text *t, int n, struct buf *out)
{
    buf_reset(out);
    buf_append_str(out, t->head);
    for (const char *mark = strchr(t->item, '%'); n-- > 0;) /* "%d" by hand: a format is no variable */
        buf_printf(out, "%.*s%d%s%s", (int)(mark - t->item), t->item, n, mark + 2, n > 0 ? "," : "");
    buf_append_str(out, t->tail);
    for (size_t i = 0; i < out->size; i++)
        out->data[i] = out->data[i] == '\'' ? '"' : out->data[i];
}

static struct json *parse(struct json_doc *d, const struct text *t, int n)
{
    struct buf text = {0};
    struct json *v = NULL;
    print_text(t, n, &text);
    assert_ok(json_parse(d, buf_slice(&text), &v, NULL));
    buf_release(&text);
    return v;
}

/* What was asked may be refused: that, too, has its cost. */
static double cost(size_t at, int n)
{
    struct json_doc *d = json_doc_new();
    struct verb_facts v = {.kind = cases[at].kind, .namespace = SLICE("default"), .manager = "m"};
    struct verb_result r = {0};
    struct failure f = {0};
    struct json *made = parse(d, &cases[at].made, n), *old = NULL;
    double began = cpu_ms();
    int code = verb_create(&v, d, made, &r, &f);
    if (cases[at].changed.head != NULL) {
        struct json *patch = parse(d, &cases[at].changed, n);
        assert_int_equal(code, 0);
        assert_ok(json_parse(d, buf_slice(&r.bytes), &old, NULL));
        buf_reset(&r.bytes);
        v.name = SLICE("x");
        began = cpu_ms();
        code = verb_patch(&v, d, old, 1, cases[at].type, patch, &r, &f);
        assert_int_equal(code, 0);
    }
    double took = cpu_ms() - began;
    buf_release(&r.bytes);
    failure_release(&f);
    json_doc_free(d);
    return took;
}

static double cheapest(size_t at, int n)
{
    double best = cost(at, n);
    for (int i = 1; i < TRIES; i++)
        best = MIN(best, cost(at, n));
    return best;
}

static void test_size(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        double few = cheapest(i, FEW), many = cheapest(i, MANY);
        if (many > RATIO_MAX * few)
            fail_msg("%s %s: %.1f ms for %d elements, %.1f ms for %d", cases[i].kind->name, cases[i].made.item, few,
                     FEW, many, MANY);
    }
}

/* A ConfigMap's data in protobuf, in descending order. The first key comes again at the end, with another value. */
static double protobuf_map_cost(int n)
{
    struct buf message = {0};
    double best = 1e9;
    for (int i = 0; i <= n; i++)
        buf_printf(&message, "\x12\x0b\x0a\x06k%05d\x12\x01%c", i < n ? n - i : n, i < n ? 'a' : 'b');
    for (int i = 0; i < TRIES; i++) {
        struct json_doc *d = json_doc_new();
        struct json *v = NULL;
        const double began = cpu_ms();
        assert_ok(proto_decode(d, kind_configmap.type, buf_slice(&message), &v, NULL));
        best = MIN(best, cpu_ms() - began);
        struct json_iterator first = json_iterate(json_get(v, "data"));
        assert_int_equal(json_size(json_get(v, "data")), n);
        assert_true(json_next(&first));
        assert_slice_equal(json_string(first.value), "b");
        json_doc_free(d);
    }
    buf_release(&message);
    return best;
}

static void test_protobuf_map(void **state)
{
    (void)state;
    const double few = protobuf_map_cost(FEW), many = protobuf_map_cost(MANY);
    if (many > RATIO_MAX * few)
        fail_msg("%.1f ms for %d entries, %.1f ms for %d", few, FEW, many, MANY);
}

#define LARGE 3000

/* Ten thousand operations on a large object or list: each finds its place without a walk, and what comes out is what
 * comes out of a small one. */
static void test_json_patch(void **state)
{
    struct fixture *f = *state;
    struct client c = {.status = 0}, v = {.status = 0};
    struct text made = {"{'metadata':{'name':'x','finalizers':[", "'a.b/f%d'", "]}}"};
    struct buf ops = {0}, body = {0};
    print_text(&made, LARGE, &body);
    assert_int_equal(ask(f, "POST " CM, body.data, NULL, NULL), 201);
    buf_release(&body);
    buf_append_str(&ops, "[{\"op\":\"test\",\"path\":\"/metadata/finalizers/0\",\"value\":\"a.b/f2999\"}");
    for (int i = 0; i < LARGE;
         i++) /* each goes from the front to behind the last: turned once, the list is as it was */
        buf_append_str(&ops,
                       ",{\"op\":\"move\",\"from\":\"/metadata/finalizers/0\",\"path\":\"/metadata/finalizers/-\"}");
    for (int i = 0; i < LARGE - 3; i++)
        buf_append_str(&ops, ",{\"op\":\"remove\",\"path\":\"/metadata/finalizers/1\"}");
    buf_append_str(
        &ops, ",{\"op\":\"add\",\"path\":\"/metadata/finalizers/2\",\"value\":\"a.b/new\"}"
              ",{\"op\":\"test\",\"path\":\"/metadata/finalizers\",\"value\":[\"a.b/f2999\",\"a.b/f1\",\"a.b/new\","
              "\"a.b/f0\"]}]");
    client_send(f, &c, "PATCH " CM "/x", NULL, "application/json-patch+json", buf_slice(&ops));
    if (c.status != 200)
        fail_msg("%s", c.answer.data);
    client_send(f, &v, "GET " CM "/x", NULL, NULL, SLICE(""));
    assert_non_null(strstr(v.answer.data, "\"finalizers\":[\"a.b/f2999\",\"a.b/f1\",\"a.b/new\",\"a.b/f0\"]"));
    buf_release(&ops);
    client_release(&c);
    client_release(&v);
}

/* Only the last subject of the binding is a group of the user. */
static double review_cost(struct fixture *f, int n, const char *last_group, bool is_allowed)
{
    SCOPED_TEXT char *tail = mem_printf(",'%s']}}", last_group);
    SCOPED(buf_release) struct buf text = {0};
    struct client c = {.status = 0};
    print_text(&(struct text){"{'spec':{'resourceAttributes':{'namespace':'default','verb':'get','resource':'pods'},"
                              "'user':'u','groups':[",
                              "'b%d'", tail},
               n, &text);
    const double began = cpu_ms();
    client_send(f, &c, "POST /apis/authorization.k8s.io/v1/subjectaccessreviews", NULL, NULL, buf_slice(&text));
    const double took = cpu_ms() - began;
    assert_non_null(strstr(c.answer.data, is_allowed ? "\"allowed\":true" : "\"allowed\":false"));
    client_release(&c);
    return took;
}

static void many_groups_do_not_multiply_with_many_subjects(void **state)
{
    struct fixture *f = *state;
    SCOPED(buf_release) struct buf text = {0};
    const double alone = review_cost(f, MANY, "a0", false);
    print_text(&(struct text){"{'metadata':{'name':'b'},'roleRef':{'kind':'ClusterRole','name':'cluster-admin'},"
                              "'subjects':[",
                              "{'kind':'Group','name':'a%d'}", "]}"},
               MANY, &text);
    assert_int_equal(
        ask(f, "POST /apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", text.data, NULL, NULL), 201);
    direct_run_ms(&f->d, 100);

    (void)review_cost(f, MANY, "a", false); /* it parses the binding */
    const double beside = review_cost(f, MANY, "a0", true);
    if (beside > 10 * alone)
        fail_msg("%.1f ms without the binding, %.1f ms with it", alone, beside);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_size),
        cmocka_unit_test(test_protobuf_map),
        cmocka_unit_test_setup_teardown(many_groups_do_not_multiply_with_many_subjects, setup, teardown),
        cmocka_unit_test_setup_teardown(test_json_patch, setup, teardown),
    };
    return RUN_TESTS(tests);
}
