/* Replays tests/differential/rules.txt, which explains its syntax. With RULE_CASES=FILE it also writes the requests and
 * their expectations there, for tests/differential/rules.js to ask a real kube-apiserver. */
#include "tests/support/api/api_fixture.h"

#include "apiserver/fields/patch/patch.h"
#include "common/encoding/yaml.h"

#include <ctype.h>

struct replay {
    struct fixture *f;
    struct json_doc *d;
    FILE *record;
    size_t line, failures;
    struct slice collection, prefix, template;
    struct json *base;
    bool stored;
};

/* <3x> stands for xxx. */
static void append_repeated(struct slice text, struct buf *out)
{
    for (size_t i = 0; i < text.size; i++) {
        char *end = NULL;
        long count = text.data[i] == '<' ? strtol(text.data + i + 1, &end, 10) : 0;
        if (count == 0) {
            buf_append_char(out, text.data[i]);
            continue;
        }
        while (count-- > 0)
            buf_append_char(out, *end);
        i = (size_t)(end + 1 - text.data);
    }
}

static struct json *parse_part(struct replay *r, struct slice template, struct slice part)
{
    struct buf yaml = {0}, text = {0};
    struct json *v = NULL;
    struct err why;
    buf_append_slice(&yaml, slice_cut(&template, '@'));
    append_repeated(part, &yaml);
    buf_append_slice(&yaml, template);
    if (yaml_to_json(buf_slice(&yaml), &text, &why) != 0 || json_parse(r->d, buf_slice(&text), &v, &why) != 0)
        fail_msg("line %zu: %s", r->line, why.message);
    v = json_copy(r->d, v);
    buf_release(&yaml);
    buf_release(&text);
    return v;
}

static bool contains(const struct buf *all, struct slice part)
{
    return all->size > 0 && memmem(all->data, all->size, part.data, part.size) != NULL;
}

static bool meets(struct replay *r, const struct client *c, struct slice outcome, struct slice detail)
{
    struct json *status = NULL;
    if (slice_is(outcome, "ok") || slice_is(outcome, "lacks"))
        return c->status < 300 &&
               (contains(&c->answer, detail) || contains(&c->all_warnings, detail)) == slice_is(outcome, "ok");
    if (slice_is(outcome, "says") || slice_is(outcome, "omits"))
        return c->status / 100 == 4 && contains(&c->answer, detail) == slice_is(outcome, "says");
    assert_ok(json_parse(r->d, buf_slice(&c->answer), &status, NULL));
    for (struct json_iterator i = json_iterate(json_at(status, "details.causes")); json_next(&i);)
        if (slice_has_suffix(json_string_at(i.value, "reason"), outcome) &&
            slice_equal(json_string_at(i.value, "field"), detail))
            return true;
    return false;
}

/* Takes `request`. */
static void expect(struct replay *r, char *request, const struct json *object, struct slice detail)
{
    const struct slice outcome = slice_cut(&detail, ' ');
    const bool field = isupper((unsigned char)outcome.data[0]) != 0;
    const bool absolute = slice_has_prefix(detail, SLICE("/"));
    struct buf body = {0}, wanted = {0};
    struct client c = {.status = 0};
    buf_append(&wanted, "", 0);
    if (field && !absolute)
        buf_append_slice(&wanted, r->prefix);
    buf_append_slice(&wanted, absolute ? slice_from(detail, 1) : detail);
    json_print(object, &body);
    client_send(r->f, &c, request, "application/json", request[1] == 'A' ? "application/merge-patch+json" : NULL,
                buf_slice(&body));
    if (!meets(r, &c, outcome, buf_slice(&wanted))) {
        print_error("line %zu: wanted %.*s %s, got %s\n", r->line, SLICE_ARGS(outcome), wanted.data, c.answer.data);
        r->failures++;
    }
    if (r->record != NULL)
        assert_true(fprintf(r->record, "%zu\t%s\t%s\t%.*s\t%s\n", r->line, request, body.data, SLICE_ARGS(outcome),
                            wanted.data) > 0);
    client_release(&c);
    buf_release(&body);
    buf_release(&wanted);
    mem_free(request);
}

static void run_case(struct replay *r, struct slice subresource, struct slice rest)
{
    const struct slice verb = slice_cut(&subresource, '/');
    const char *arrow = rest.size == 0 ? NULL : memmem(rest.data, rest.size, " => ", 4);
    const size_t size = arrow == NULL ? rest.size : (size_t)(arrow - rest.data);
    const struct slice wanted = arrow == NULL ? SLICE("ok") : slice_from(rest, size + 4);
    const struct json *patch = parse_part(r, r->template, slice_of(rest.data, size));
    if (slice_is(verb, "create")) {
        expect(r, mem_printf("POST %.*s?dryRun=All", SLICE_ARGS(r->collection)), patch_merge(r->d, r->base, patch),
               wanted);
        return;
    }
    if (!r->stored)
        expect(r, mem_printf("POST %.*s", SLICE_ARGS(r->collection)), r->base, SLICE("ok"));
    r->stored = true;
    expect(r,
           mem_printf("PATCH %.*s/%.*s%s%.*s%s", SLICE_ARGS(r->collection),
                      SLICE_ARGS(json_string_at(r->base, "metadata.name")), subresource.size > 0 ? "/" : "",
                      (int)subresource.size, subresource.size > 0 ? subresource.data : "",
                      slice_is(verb, "set") ? "" : "?dryRun=All"),
           patch, wanted);
}

static void begin_object(struct replay *r, struct slice collection, struct slice base)
{
    char *name = mem_printf("line-%zu", r->line);
    r->collection = collection;
    r->base = parse_part(r, SLICE("@"), base);
    if (json_at(r->base, "metadata.name") == NULL)
        json_set_str(r->d, json_ensure_object(r->d, r->base, "metadata"), "name", name);
    r->stored = false;
    r->prefix = SLICE("");
    r->template = SLICE("{@}");
    mem_free(name);
}

static void test_cases(void **state)
{
    struct replay r = {.f = *state,
                       .d = json_doc_new(),
                       .record = getenv("RULE_CASES") == NULL ? NULL : fopen(getenv("RULE_CASES"), "w")};
    static char text[128 * 1024];
    FILE *file = fopen("tests/differential/rules.txt", "r");
    assert_non_null(file);
    struct slice all = slice_of(text, fread(text, 1, sizeof text - 1, file));
    assert_true(feof(file));
    assert_ok(fclose(file));
    for (r.line = 1; all.size > 0; r.line++) {
        struct slice rest = slice_cut(&all, '\n');
        if (rest.size == 0 || rest.data[0] == '#')
            continue;
        const struct slice word = slice_cut(&rest, ' ');
        if (word.data[0] == '/') {
            begin_object(&r, word, rest);
        } else if (slice_is(word, "in")) {
            r.prefix = slice_cut(&rest, ' ');
            r.template = rest;
        } else {
            run_case(&r, word, rest);
        }
    }
    if (r.record != NULL)
        assert_ok(fclose(r.record));
    json_doc_free(r.d);
    assert_int_equal(r.failures, 0);
}

#define PODS "/api/v1/namespaces/default/pods"

/* Requests that rules.txt cannot express. The differential tests `run` and `rights` send their like. */
static void test_other_requests(void **state)
{
    static const struct {
        const char *request, *body;
        int status;
        const char *text;
    } rows[] = {
        {"POST " PODS, "[]", 400, "is unrecognized (must be of type Pod)"},
        {"POST /api/v1/namespaces/default/serviceaccounts", "{\"metadata\":{\"name\":\"a\"}}", 201, ""},
        {"POST " PODS,
         "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"serviceAccountName\":\"a\",\"nodeName\":\"n\","
         "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}",
         201, ""},
        {"POST " PODS "/p/binding", "{\"metadata\":{\"name\":\"p\"},\"target\":{\"name\":\"m\"}}", 409,
         "\"kind\":\"pods/binding\""},
        {"POST " PODS "/p/binding", "{\"metadata\":{\"name\":\"p\"},\"target\":{\"name\":\"Bad_Name/../x\"}}", 422,
         "\"field\":\"target.name\""},
        {"POST /api/v1/namespaces/default/services",
         "{\"metadata\":{\"name\":\"s\"},\"spec\":{\"type\":\"LoadBalancer\",\"externalTrafficPolicy\":\"Local\","
         "\"healthCheckNodePort\":30001,\"ports\":[{\"port\":1,\"nodePort\":30001}]}}",
         500, "HealthCheck NodePort 30001: provided port is already allocated"},
        {"GET /apis/resource.k8s.io/v1/resourceslices?fieldSelector=spec.pool.name%3Dp", "", 200, ""},
        {"POST " PODS "/p/eviction", "{\"metadata\":{\"name\":\"q\"}}", 400, "name in Eviction object\""},
        {"DELETE " PODS "/p", "{\"preconditions\":{\"uid\":\"x\"}}", 409, "\"kind\":\"Pod\""},
        {"POST " PODS "/p/exec?command=a&dryRun=All", "", 400, "dryRun is not supported"},
        {"DELETE " PODS "/p/proxy/?dryRun=All", "", 400, "dryRun is not supported"},
        {"PUT /api/v1/nodes/n/proxy/?dryRun=", "", 400, "dryRun is not supported"},
        {"GET /api/v1/namespaces/default/services/kubernetes", "", 200, "f:ipFamilyPolicy"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct client c = {.status = 0};
        client_send(*state, &c, rows[i].request, "application/json", NULL, slice_str(rows[i].body));
        if (c.status != rows[i].status || strstr(c.answer.data, rows[i].text) == NULL)
            fail_msg("%s: %d %s", rows[i].request, c.status, c.answer.data);
        client_release(&c);
    }
}

static void test_only_the_effective_class_is_marked(void **state)
{
    static const char *const names[] = {"first", "second"};
    struct fixture *f = *state;
    SCOPED(client_release) struct client table = {.status = 0};
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        SCOPED(client_release) struct client c = {.status = 0};
        SCOPED_TEXT char *body = mem_printf("{\"provisioner\":\"a.b/c\",\"metadata\":{\"name\":\"%s\",\"annotations\":"
                                            "{\"storageclass.kubernetes.io/is-default-class\":\"true\"}}}",
                                            names[i]);
        direct_run_ms(&f->d, 2000);
        client_send(f, &c, "POST /apis/storage.k8s.io/v1/storageclasses", "application/json", NULL, slice_str(body));
        assert_int_equal(c.status, 201);
    }

    client_send(f, &table, "GET /apis/storage.k8s.io/v1/storageclasses", "application/json;as=Table;v=v1;g=meta.k8s.io",
                NULL, SLICE(""));
    assert_true(contains(&table.answer, SLICE("\"cells\":[\"first\",")));
    assert_true(contains(&table.answer, SLICE("\"cells\":[\"second (default)\",")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_cases, setup, teardown),
        cmocka_unit_test_setup_teardown(test_other_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(test_only_the_effective_class_is_marked, setup, teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
