/* Feeds odd objects of every kind to an apiserver with running controllers, scheduler, node agent and netproxy
 * (tests/samples/node.h), and what it stores to the pure code of the last two and of the ingress controller. The
 * sanitizers and assertions find the faults. At the end an ordinary ReplicaSet in another namespace must still get a
 * running pod, and the kernel must have accepted all of netproxy's rules.
 *
 * SEED=n repeats one history, SEEDS=n runs n of them, SECONDS_LONG=n runs histories for n seconds, and TRACE=1 prints
 * the requests. */
#include "tests/samples/cluster.h"
#include "tests/support/permissions.h"

#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"

#include <time.h>

#define WRITES 150     /* of one history */
#define FEED_EVERY 15  /* writes */
#define STEPS_MAX 3000 /* after each write: a controller may never come to rest, as with two billion replicas */

struct mutator {
    struct sim sim;
    struct sample_node *node;
    const struct samples *samples;
    struct json_doc *doc; /* of the current write */
    const struct sample *sample;
    unsigned stored;
    bool trace;
};

#define PICK(m, list) ((list)[below(&(m)->sim, ARRAY_LEN(list))])

static bool chance(struct mutator *m, uint64_t one_in) { return below(&m->sim, one_in) == 0; }

/* --- odd values --- */

static const int64_t numbers[] = {
    0,         1,        2, -1, 100, 65535, 65536, INT32_MAX - 1, INT32_MAX, INT32_MIN, 1000000000000, INT64_MAX - 1,
    INT64_MAX, INT64_MIN};
static const char *const quantities[] = {"0",   "1",  "1n",    "-1", "1Gi", "9223372036854775807",
                                         "8Ei", "9E", "1e100", "-9E"};
static const char *const percentages[] = {"0%", "1%", "100%", "2147483647%", "9223372036854775807%", "p1"};
static const char *const times[] = {"0001-01-01T00:00:01Z", "1970-01-01T00:00:00Z", "2025-11-21T00:00:00Z",
                                    "9999-12-31T23:59:59Z"};
static const char *const texts[] = {
    "",
    "x",
    "s",
    "s1",
    "n1",
    "c",
    "v",
    "running",
    "scaled",
    "default",
    "a/b",
    "..",
    "-a",
    "a b",
    "a?b",
    "a\nb",
    "\"\\",
    "%s%n",
    "$(E1)",
    "*",
    "ä",
    "0",
    "-1",
    "9223372036854775807",
    "-9223372036854775808",
    "-5,0-9223372036854775807",
    "1@9223372036854775807",
    "true",
    "True",
    "False",
    "None",
    "Ready",
    "Running",
    "Failed",
    "Succeeded",
    "Complete",
    "Bound",
    "Pod",
    "Node",
    "Deployment",
    "ReplicaSet",
    "apps/v1",
    "cpu",
    "NoExecute",
    "10.244.0.2",
    "0.0.0.0/0",
    "255.255.255.255/32",
    "::/0",
    "fd00::1",
    "@every 1ns",
    "0 0 30 2 *",
    "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
};
/* Labels, annotations and resources whose values a component interprets. */
static const char *const keys[] = {
    "app",
    "cpu",
    "memory",
    "pods",
    "storage",
    "ephemeral-storage",
    "hugepages-2Mi",
    "example.com/r1",
    "deployment.kubernetes.io/revision",
    "deployment.kubernetes.io/desired-replicas",
    "deployment.kubernetes.io/max-replicas",
    "deprecated.daemonset.template.generation",
    "controller.kubernetes.io/pod-deletion-cost",
    "controller-revision-hash",
    "batch.kubernetes.io/job-completion-index",
    "batch.kubernetes.io/job-index-failure-count",
    "kubernetes.io/service-name",
    "kubernetes.io/service-account.name",
    "volume.kubernetes.io/selected-node",
    "topology.kubernetes.io/zone",
    "service.kubernetes.io/topology-mode",
};

static struct json *odd_scalar(struct mutator *m, const struct field *f)
{
    size_t choices = 0;
    while (f->one_of != NULL && f->one_of[choices] != NULL)
        choices++;
    const int64_t number = PICK(m, numbers);
    struct json *small = json_new_int(m->doc, MIN(MAX(number, (int64_t)INT32_MIN), (int64_t)INT32_MAX));
    switch (f->type) {
    case FIELD_STRING: return json_new_str(m->doc, choices > 0 ? f->one_of[below(&m->sim, choices)] : PICK(m, texts));
    case FIELD_BOOL: return json_new_bool(m->doc, chance(m, 2));
    case FIELD_INT32: return small;
    case FIELD_INT_OR_STRING: return chance(m, 2) ? small : json_new_str(m->doc, PICK(m, percentages));
    case FIELD_QUANTITY: return json_new_str(m->doc, PICK(m, quantities));
    case FIELD_TIME: return json_new_str(m->doc, PICK(m, times));
    case FIELD_MICRO_TIME: return json_new_str(m->doc, "9999-12-31T23:59:59.999999Z");
    case FIELD_BYTES: return json_new_str(m->doc, chance(m, 2) ? "" : "AAoA");
    default: return json_new_int(m->doc, number);
    }
}

/* --- mutations --- */

/* Prefers what the object has, and numbers. A status is written through its own subresource. */
static uint64_t weight_of(const struct field *f, const struct json *object)
{
    const bool is_number =
        f->type == FIELD_INT32 || f->type == FIELD_INT64 || f->type == FIELD_INT_OR_STRING || f->type == FIELD_QUANTITY;
    const bool is_root = json_get(object, "apiVersion") != NULL && json_get(object, "metadata") != NULL;
    if (is_root &&
        (strcmp(f->name, "kind") == 0 || strcmp(f->name, "apiVersion") == 0 || strcmp(f->name, "status") == 0))
        return 0;
    if (strcmp(f->name, "metadata") == 0)
        return 4;
    if (json_size(json_get(object, f->name)) > 0 || (f->flags & FIELD_INLINE))
        return 16;
    return is_number || f->shape == FIELD_MAP ? 8 : f->type == FIELD_OBJECT ? 3 : 1;
}

static const struct field *pick_field(struct mutator *m, const struct type *t, const struct json *object)
{
    const struct field *chosen = NULL;
    uint64_t total = 0;
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        const uint64_t weight = weight_of(f, object);
        total += weight;
        if (weight > 0 && below(&m->sim, total) < weight)
            chosen = f;
    }
    return chosen;
}

static void mutate(struct mutator *m, const struct type *t, struct json *object, unsigned depth)
{
    const struct field *f = json_type(object) == JSON_OBJECT && depth < 16 ? pick_field(m, t, object) : NULL;
    if (f == NULL)
        return;
    if (f->flags & FIELD_INLINE) {
        mutate(m, f->object, object, depth + 1);
        return;
    }
    if (depth > 0 && chance(m, 16) && json_remove(object, f->name))
        return;
    if (f->shape == FIELD_ONE && f->type != FIELD_OBJECT) {
        json_set(m->doc, object, f->name, odd_scalar(m, f));
        return;
    }
    if (json_size(json_get(object, f->name)) == 0) /* one element for a list: nothing, for a map */
        json_set(m->doc, object, f->name,
                 sample_expand(m->doc, sample_field(m->samples, m->doc, t, f), 1, f->shape == FIELD_LIST));
    struct json *value = json_get(object, f->name);
    const size_t at = below(&m->sim, MAX(json_size(value), (size_t)1));
    if (f->shape == FIELD_ONE)
        mutate(m, f->object, value, depth + 1);
    else if (f->shape == FIELD_MAP && json_type(value) == JSON_OBJECT)
        json_set(m->doc, value, PICK(m, keys), odd_scalar(m, f));
    else if (json_element(value, at) != NULL && chance(m, 8))
        json_append(value, json_copy(m->doc, json_element(value, at)));
    else if (json_element(value, at) != NULL && f->type != FIELD_OBJECT)
        json_replace_element(value, at, odd_scalar(m, f));
    else if (f->type == FIELD_OBJECT)
        mutate(m, f->object, json_element(value, at), depth + 1);
}

/* --- writes --- */

static bool write_object(struct mutator *m, const char *method, const char *path, const struct json *object)
{
    struct buf text = {0};
    json_print(object, &text);
    if (m->trace)
        print_message("%s %s %s\n", method, path, text.data);
    struct response r = send_object(&m->sim, method, path, object);
    if (m->trace)
        print_message("    %d\n", r.status);
    buf_release(&r.body);
    buf_release(&text);
    return r.status < 300;
}

/* Keeps each mutation that the apiserver accepts, so that odd values add up in objects that reach the components. */
static void write_mutated(struct mutator *m, const char *method, const char *path, struct json *object, bool of_status)
{
    char *dry = mem_printf("%s?dryRun=All", path);
    const struct type *t = m->sample->kind->type;
    for (uint64_t n = 1 + below(&m->sim, 8); n > 0; n--) {
        struct json *changed = json_copy(m->doc, object);
        const struct field *status = of_status ? schema_field(t, SLICE("status")) : NULL;
        mutate(m, status != NULL ? status->object : t,
               status != NULL ? json_ensure_object(m->doc, changed, "status") : changed, 0);
        if (write_object(m, method, dry, changed))
            object = changed;
    }
    m->stored += write_object(m, method, path, object);
    mem_free(dry);
}

/* Also objects that controllers have made. False: there is none. */
static bool change_one(struct mutator *m)
{
    const struct json *items = json_get(get_object(&m->sim, m->doc, m->sample->collection), "items");
    if (json_size(items) == 0)
        return false;
    struct json *object = json_element(items, below(&m->sim, json_size(items)));
    if (slice_is(json_string_at(object, "metadata.name"), "quota"))
        return false; /* it keeps a workload with two billion replicas small */
    const bool deletes = chance(m, 6),
               of_status = !deletes && kinds_subresource(m->sample->kind, SLICE("status")) != NULL && chance(m, 2);
    char *path = mem_printf("%s/%.*s%s", m->sample->collection, SLICE_ARGS(json_string_at(object, "metadata.name")),
                            of_status ? "/status" : "");
    struct json *options = json_new_object(m->doc);
    (void)json_remove(json_get(object, "metadata"), "managedFields"); /* absent: they stay as they are */
    if (deletes) {
        mutate(m, &type_delete_options, options, 0);
        (void)write_object(m, "DELETE", path, options);
    } else {
        write_mutated(m, "PUT", path, object, of_status);
    }
    mem_free(path);
    return true;
}

static void create_one(struct mutator *m)
{
    static const char *const names[] = {"x", "s", "s1", "s2", "s3", "c", "c1", "0", "x-0", "n2"};
    struct json *object = sample_expand(m->doc, m->sample->template, 1, 1 + (unsigned)below(&m->sim, 3));
    if (slice_is(json_string_at(object, "metadata.name"), "x"))
        json_set_str(m->doc, json_get(object, "metadata"), "name", PICK(m, names));
    write_mutated(m, "POST", m->sample->collection, object, false);
}

/* These kinds decide who may write, or make the apiserver call others. An administrator can stop a cluster with them.
 */
static bool configures_apiserver(const struct kind *k)
{
    return strstr(k->group, "admissionregistration") != NULL || strstr(k->group, "apiregistration") != NULL ||
           strstr(k->group, "flowcontrol") != NULL;
}

/* Half of the writes go to the kinds that most code reads. */
static const struct sample *pick_sample(struct mutator *m)
{
    static const struct kind *const busy[] = {&kind_pod,
                                              &kind_pod,
                                              &kind_node,
                                              &kind_service,
                                              &kind_deployment,
                                              &kind_replicaset,
                                              &kind_statefulset,
                                              &kind_daemonset,
                                              &kind_job,
                                              &kind_cronjob,
                                              &kind_horizontalpodautoscaler};
    const struct sample *chosen = NULL;
    size_t kinds = 0, seen = 0;
    while (kinds_all()[kinds] != NULL)
        kinds++;
    const struct kind *k = chance(m, 2) ? PICK(m, busy) : kinds_all()[below(&m->sim, kinds)];
    for (const struct sample *s = m->samples->all; s < m->samples->all + m->samples->count; s++)
        if (s->kind == k && below(&m->sim, ++seen) == 0)
            chosen = s;
    return chosen != NULL ? chosen : pick_sample(m);
}

static void write_one(struct mutator *m)
{
    m->sample = pick_sample(m);
    if (configures_apiserver(m->sample->kind)) {
        char *dry = mem_printf("%s?dryRun=All", m->sample->collection);
        struct json *object = sample_expand(m->doc, m->sample->template, 1, 2);
        mutate(m, m->sample->kind->type, object, 0);
        (void)write_object(m, "POST", dry, object);
        mem_free(dry);
    } else if (chance(m, 2) || !change_one(m)) {
        create_one(m);
    }
}

/* --- a history --- */

static void run_for_a_while(struct mutator *m)
{
    struct direct *d = &m->sim.f->d;
    const uint64_t until = d->now_ms + (chance(m, 30) ? 60000 : 200);
    for (unsigned steps = 0; steps < STEPS_MAX && direct_step(d, until);)
        steps++;
}

static void feed_components(struct mutator *m)
{
    const struct json *cluster = list_cluster(&m->sim, m->doc);
    sample_feed_nodeagent(cluster);
    sample_feed_netproxy(cluster);
    sample_feed_ingress(cluster);
}

static void others_are_served(struct mutator *m)
{
    struct sim *s = &m->sim;
    bool runs = false;
    sample_node_set_faults(m->node, false);
    must(s, tell(s, "POST /api/v1/namespaces", "{'metadata':{'name':'other'}}"), "the namespace");
    must(s,
         tell(s, "POST /apis/apps/v1/namespaces/other/replicasets",
              "{'metadata':{'name':'r'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{"
              "'a':'b'}},"
              "'spec':{'nodeName':'n1','tolerations':[{'operator':'Exists'}],'containers':[{'name':'c','image':'i'}]}}}"
              "}"),
         "the ReplicaSet");
    for (int i = 0; i < 100 && !runs; i++) {
        struct json_doc *d = json_doc_new();
        run_for_a_while(m);
        const struct json *list =
            get_object(s, d, "/api/v1/namespaces/other/pods?fieldSelector=status.phase%3DRunning");
        runs = json_size(json_get(list, "items")) > 0;
        json_doc_free(d);
    }
    if (!runs)
        broken(s, "a ReplicaSet in another namespace gets no running pod");
    struct buf why = {0};
    if (!sample_node_proxy_works(m->node, &why))
        broken(s, "netproxy: %s", why.data);
    buf_release(&why);
}

static unsigned one_history(struct fixture *f, uint64_t seed)
{
    static const char *const proxy_modes[] = {"ipvs", "nftables", "iptables", "nftables"};
    struct samples samples;
    struct mutator m = {.samples = &samples, .trace = getenv("TRACE") != NULL};
    samples_load(&samples);
    sim_init(&m.sim, f, seed);
    f->d.log.level = LOG_ERROR;
    m.sim.http.delay_ms = 5;           /* so that virtual time passes while a controller is busy */
    print_message("%s\n", m.sim.name); /* a sanitizer does not name it */
    assert_true(send_requests(&m.sim, samples.cluster, 1));
    begin_leaders(&m.sim);
    m.node = sample_node_start(&f->d.env, proxy_modes[seed % ARRAY_LEN(proxy_modes)]);
    sample_node_set_faults(m.node, true);
    for (unsigned i = 1; i <= WRITES; i++) {
        m.doc = json_doc_new();
        write_one(&m);
        run_for_a_while(&m);
        if (i % FEED_EVERY == 0)
            feed_components(&m);
        json_doc_free(m.doc);
    }
    others_are_served(&m);
    stop_node(&m.sim, m.node);
    end_leaders(&m.sim);
    samples_release(&samples);
    return m.stored;
}

static void histories(void **state)
{
    const char *seconds = getenv("SECONDS_LONG"), *first = getenv("SEED");
    const time_t until = time(NULL) + (seconds == NULL ? 0 : strtol(seconds, NULL, 10));
    skip_unless_permitted(sample_node_isolate(), "namespaces and mounts");
    if (seconds == NULL)
        assert_true(run_seeds(one_history, 2) >= WRITES / 4);
    for (uint64_t seed = first == NULL ? 1 : strtoull(first, NULL, 10); time(NULL) < until; seed++) {
        assert_ok(setup(state));
        (void)one_history(*state, seed);
        assert_ok(teardown(state));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(histories)};
    return RUN_TESTS(tests);
}
