/* Work grows with an object's size and no faster. Each sample (tests/samples) goes through all components with n and
 * with 10 n elements, and the steps of each phase are compared. A phase fails if
 *   - it takes more than 20 times the steps or the allocated bytes, or
 *   - one place in the code takes 40 times the steps and many for each element. This finds a loop in a loop while it is
 *     still small beside the linear work.
 * The samples of products.txt ask for a product, so only a budget can limit them. They have absolute limits instead.
 * Each run is a child process of the prepared cluster, so all begin in the same state.
 *
 *   build/cost/cost [-v] [-p] [TEXT...]   the samples whose name has one of the texts
 *     -v prints refusals and all counts. With -p, the objects of neighbours.txt grow too. */
#include "tests/samples/cluster.h"

#include "apiserver/kinds/kinds.h"
#include "tests/cost/steps.h"

#include <inttypes.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define FEW 64        /* more than the sizes up to which lists are searched without an index */
#define FEW_AGAIN 260 /* some code begins above 128 or 256 elements, which looks like growth from FEW on */
#define RATIO_MAX 20
#define SITE_RATIO_MAX 40
#define SITE_STEPS_MIN 100            /* for each element */
#define STORED_PERCENT_MIN 80         /* the other samples meet a limit or are invalid, and test the apiserver alone */
#define BYTES_FREE (1 << 20)          /* small objects fit into blocks that are already there */
#define PRODUCT_BYTES_MAX (160 << 20) /* held at once */
#define PRODUCT_STEPS_MAX 3000000000u
#define RUN_SECONDS_MAX 60 /* of CPU time; it ends a reconcile that repeats without end */
#define SETTLE_MS 1500
#define TABLE "application/json;as=Table;g=meta.k8s.io;v=v1"

struct run {
    struct sim *sim;
    const struct sample *sample;
    const struct sample_request *neighbours;
    unsigned few, count; /* `count` is `few`, or ten times that */
    struct json_doc *doc;
    struct json *object, *other; /* `other` shares half of the elements */
    const char *path;            /* of the object */
    struct json *cluster;
    struct steps *steps; /* of the current phase */
    int status;          /* of the request that stores the grown field */
    bool verbose, quiet;
};

/* --- the phases --- */

static int request(struct run *r, const char *method, const char *path, const char *query, const char *type,
                   struct slice body)
{
    char *line = mem_printf("%s %s%s", method, path, query);
    steps_begin(r->steps);
    struct response response = send_text(r->sim, line, strcmp(method, "GET") == 0 ? TABLE : NULL, type, body);
    direct_run_ms(&r->sim->f->d, 20); /* caches, and the apiserver's own controllers */
    steps_end();
    if (r->verbose && r->status < 300 && response.status >= 300 && strchr(query, '?') == NULL &&
        strcmp(method, "PUT") != 0 && strcmp(method, "GET") != 0)
        printf("    %u: %s: %.330s\n", r->count, line, strstr(response.body.data, "\"message\""));
    buf_release(&response.body);
    mem_free(line);
    return response.status;
}

static int send_json(struct run *r, const char *method, const char *path, const char *query, const char *type,
                     const struct json *object)
{
    struct buf body = {0};
    json_print(object, &body);
    const int status = request(r, method, path, query, type, buf_slice(&body));
    buf_release(&body);
    return status;
}

/* Where the grown field is written, if not at the object itself. */
static const char *subresource_of(const struct run *r)
{
    const struct kind *k = r->sample->kind;
    if (k == &kind_pod && json_at(r->object, "spec.ephemeralContainers") != NULL)
        return "/ephemeralcontainers";
    return k != NULL && json_get(r->object, "status") != NULL && kinds_subresource(k, SLICE("status")) != NULL
               ? "/status"
               : "";
}

static void create_yaml(struct run *r)
{
    struct buf body = {0};
    sample_print_yaml(r->object, &body);
    if (request(r, "POST", r->sample->collection, "?dryRun=All", "application/yaml", buf_slice(&body)) == 400)
        fail_msg("%s: its YAML is not understood", r->sample->name);
    buf_release(&body);
}

static void create_protobuf(struct run *r)
{
    struct buf body = {0};
    if (r->sample->kind == NULL)
        return;
    sample_print_protobuf(r->sample->kind, r->object, &body);
    if (request(r, "POST", r->sample->collection, "?dryRun=All", "application/vnd.kubernetes.protobuf",
                buf_slice(&body)) == 400)
        fail_msg("%s: its protobuf is not understood", r->sample->name);
    buf_release(&body);
}

/* The object is created with one element, and grown in the store. */
static void create_unchecked(struct run *r)
{
    const struct json *small = sample_expand(r->doc, r->sample->template, 1, 1);
    r->status = send_json(r, "POST", r->sample->collection, "", NULL, small);
    assert_int_equal(r->status, 201);
    steps_begin(r->steps);
    store_unchecked(r->sim, r->path, r->object);
    steps_end();
}

static void create_json(struct run *r)
{
    if (slice_has_prefix(slice_str(r->sample->name), SLICE("stored-"))) {
        create_unchecked(r);
        return;
    }
    struct json *first = json_copy(r->doc, r->object);
    if (r->sample->kind == &kind_pod)
        (void)json_remove(json_get(first, "spec"), "ephemeralContainers"); /* most have none */
    r->status = send_json(r, "POST", r->sample->collection, "", NULL, first);
    if (r->status < 300 && subresource_of(r)[0] != '\0')
        r->status = send_json(r, "PATCH", r->path, subresource_of(r), MERGE_PATCH, r->object);
}

static void get_table(struct run *r) { (void)request(r, "GET", r->path, "", NULL, SLICE("")); }

/* No term ends the match early, and the object's labels may have grown as well. */
static void select_by_labels(struct run *r)
{
    struct buf query = {0};
    buf_append_str(&query, "?labelSelector=!z");
    for (unsigned i = 0; i < r->count / 2; i++)
        buf_printf(&query, ",!z%u", i);
    assert_int_equal(request(r, "GET", r->sample->collection, query.data, NULL, SLICE("")), 200);
    buf_release(&query);
}

static void update(struct run *r)
{
    struct json *stored = get_object(r->sim, r->doc, r->path);
    json_set_str(r->doc, json_ensure_object(r->doc, stored, "metadata.labels"), "updated", "yes");
    (void)send_json(r, "PUT", r->path, "", NULL, stored);
}

static void change(struct run *r, const char *query, const char *type, const struct json *body)
{
    char *rest = mem_printf("%s?%s", subresource_of(r), query);
    (void)send_json(r, "PATCH", r->path, rest, type, body); /* the field may be immutable */
    mem_free(rest);
}

static void merge_patch(struct run *r) { change(r, "dryRun=All", MERGE_PATCH, r->other); }
static void strategic_patch(struct run *r)
{
    change(r, "dryRun=All", "application/strategic-merge-patch+json", r->other);
}

static void json_patch(struct run *r)
{
    struct json *operations = json_new_array(r->doc);
    for (struct json_iterator i = json_iterate(r->other); json_next(&i);) {
        struct json *one = json_new_object(r->doc);
        char *path = mem_printf("/%.*s", SLICE_ARGS(i.key));
        json_set_str(r->doc, one, "op", "add");
        json_set_str(r->doc, one, "path", path);
        json_set(r->doc, one, "value", json_copy(r->doc, i.value));
        json_append(operations, one);
        mem_free(path);
    }
    change(r, "dryRun=All", "application/json-patch+json", operations);
}

/* The first shares the fields with their creator; the second drops half of them and adds as many. */
static void apply(struct run *r)
{
    change(r, "fieldManager=applier", "application/apply-patch+yaml", r->object);
    change(r, "fieldManager=applier&force=true&dryRun=All", "application/apply-patch+yaml", r->other);
}

static void list_for_components(struct run *r)
{
    steps_begin(r->steps);
    r->cluster = list_cluster(r->sim, r->doc);
    steps_end();
}

static void feed(struct run *r, void (*component)(const struct json *cluster))
{
    steps_begin(r->steps);
    component(r->cluster);
    steps_end();
}

static void nodeagent(struct run *r) { feed(r, sample_feed_nodeagent); }
static void netproxy(struct run *r) { feed(r, sample_feed_netproxy); }
static void ingress(struct run *r) { feed(r, sample_feed_ingress); }

static void settle(struct run *r)
{
    steps_begin(r->steps);
    direct_run_ms(&r->sim->f->d, SETTLE_MS);
    steps_end();
}

/* This phase and the following ones include the apiserver's work for the component's requests. */
static void scheduler(struct run *r)
{
    struct sim *s = r->sim;
    scheduler_config_default(&s->scheduling, "default-scheduler");
    s->scheduler = scheduler_session_new(&s->f->d.env, client_of(s, "https://system:kube-scheduler"), &s->scheduling);
    settle(r);
}

static void controllers(struct run *r)
{
    struct sim *s = r->sim;
    struct kube_client *client = client_of(s, "https://system:kube-controller-manager");
    s->controllers = controller_runtime_new(
        &s->f->d.env, &(struct controller_runtime_options){.client = client, .root_ca = SLICE("PEM")});
    settle(r);
}

static void change_under_controllers(struct run *r)
{
    change(r, "fieldManager=other", MERGE_PATCH, r->other);
    settle(r);
}

static void delete_under_controllers(struct run *r)
{
    (void)request(r, "DELETE", r->path, "?propagationPolicy=Foreground", NULL, SLICE(""));
    settle(r);
}

/* A loop in a loop, for the test of this test. */
static void planted(struct run *r)
{
    struct json *list = json_new_array(r->doc);
    steps_begin(r->steps);
    for (unsigned i = 0; i < r->count; i++) {
        json_append(list, json_new_null(r->doc));
        assert_non_null(json_element(list, i));
    }
    steps_end();
}

static void planted_memory(struct run *r)
{
    steps_begin(r->steps);
    mem_free(mem_alloc((size_t)r->count * r->count * 16));
    steps_end();
}

struct phase {
    const char *name;
    void (*run)(struct run *r);
    bool needs_object; /* it must be stored */
};

static const struct phase planted_phases[][2] = {{{"planted loop", planted, false}},
                                                 {{"planted allocation", planted_memory, false}}};
static const struct phase phases[] = {
    {"create from YAML", create_yaml, false},
    {"create from protobuf", create_protobuf, false},
    {"create from JSON", create_json, false},
    {"get as a table", get_table, true},
    {"list by a long selector", select_by_labels, true},
    {"update", update, true},
    {"merge patch", merge_patch, true},
    {"strategic merge patch", strategic_patch, true},
    {"JSON patch", json_patch, true},
    {"apply", apply, true},
    {"list", list_for_components, true},
    {"node agent", nodeagent, true},
    {"netproxy", netproxy, true},
    {"ingress", ingress, true},
    {"scheduler", scheduler, true},
    {"controllers", controllers, true},
    {"change under controllers", change_under_controllers, true},
    {"delete under controllers", delete_under_controllers, true},
    {0},
};

/* --- comparing --- */

/* Shared between the processes. */
struct results {
    struct steps few[ARRAY_LEN(phases)];
    bool shown[STEPS_SITES]; /* its callers have been printed */
    int status;              /* of the last run */
    uint64_t worst;          /* ratio of all totals so far, in percent */
};

static size_t worst_site(const struct steps *few, const struct steps *many, unsigned count)
{
    size_t worst = STEPS_SITES;
    for (size_t i = 0; i < STEPS_SITES; i++)
        if (many->at[i] >= SITE_STEPS_MIN * count && many->at[i] / SITE_RATIO_MAX > few->at[i] &&
            (worst == STEPS_SITES || many->at[i] > many->at[worst]))
            worst = i;
    return worst;
}

/* Each subset becomes an EndpointSlice, and each write reads its namespace, which is one of the neighbours. */
static bool is_product(const struct run *r)
{
    const struct slice name = slice_str(r->sample->name);
    return slice_has_prefix(name, SLICE("product-")) ||
           (r->neighbours != NULL && slice_is(name, "v1/Endpoints subsets"));
}

static bool compare(const struct run *r, const struct phase *p, const struct steps *few, const struct steps *many,
                    bool *shown)
{
    const size_t site = is_product(r) ? STEPS_SITES : worst_site(few, many, r->count);
    const bool good = is_product(r)
                          ? many->total <= PRODUCT_STEPS_MAX && many->peak <= PRODUCT_BYTES_MAX
                          : many->total <= RATIO_MAX * few->total &&
                                many->allocated <= RATIO_MAX * few->allocated + BYTES_FREE && site == STEPS_SITES;
    if (r->quiet)
        return good;
    if (!good || r->verbose)
        printf("%s %s: %s: %" PRIu64 " steps for %u elements, %" PRIu64 " for %u; %" PRId64 " and %" PRId64
               " KiB allocated, at most %" PRId64 " held\n",
               good ? "ok  " : "FAIL", r->sample->name, p->name, few->total, r->few, many->total, r->count,
               few->allocated >> 10, many->allocated >> 10, many->peak >> 10);
    if (site != STEPS_SITES && !shown[site]) {
        shown[site] = true;
        printf("    one place takes %" PRIu32 " and %" PRIu32 " of them:\n", few->at[site], many->at[site]);
        steps_print_callers(site);
    }
    return good;
}

static bool run_phases(struct run *r, const struct phase *all, struct results *results)
{
    static struct steps steps;
    bool good = true, stored = false;
    r->doc = json_doc_new();
    r->object = sample_expand(r->doc, r->sample->template, 1, r->count);
    r->other = sample_expand(r->doc, r->sample->template, 1 + r->count / 2, r->count);
    r->path = mem_printf("%s/%.*s", r->sample->collection, SLICE_ARGS(json_string_at(r->object, "metadata.name")));
    r->steps = &steps;
    results->status = 422;
    if (!send_requests(r->sim, r->neighbours, r->count) || !send_requests(r->sim, r->sample->before, r->count))
        return true;
    for (size_t i = 0; all[i].name != NULL; i++) {
        stored = stored || (all[i].needs_object && r->status < 300 && get_object(r->sim, r->doc, r->path) != NULL);
        if (all[i].needs_object && !stored)
            break;
        if (is_product(r) && (all[i].run == create_yaml || all[i].run == create_protobuf))
            continue; /* they would spend the same budget again */
        memset(&steps, 0, sizeof steps);
        all[i].run(r);
        if (r->count == r->few) {
            results->few[i] = steps;
            continue;
        }
        good &= compare(r, &all[i], &results->few[i], &steps, results->shown);
        if (all == phases && !is_product(r) && results->few[i].total > 0)
            results->worst = MAX(results->worst, steps.total * 100 / results->few[i].total);
    }
    results->status = r->status;
    return good;
}

static bool run_in_child(struct run *r, const struct phase *all, struct results *results)
{
    int status;
    const pid_t child = fork();
    ASSERT(child >= 0);
    if (child == 0) {
        ASSERT(setrlimit(RLIMIT_CPU, &(struct rlimit){RUN_SECONDS_MAX, RUN_SECONDS_MAX}) == 0);
        _exit(run_phases(r, all, results) ? 0 : 1);
    }
    ASSERT(waitpid(child, &status, 0) == child);
    if (!WIFEXITED(status) || WEXITSTATUS(status) > 1)
        printf("FAIL %s: the run with %u elements ended with wait status %d\n", r->sample->name, r->count, status);
    return status == 0;
}

static bool measure_from(struct run r, unsigned few, const struct phase *all, struct results *results)
{
    r.few = r.count = few;
    const bool good = run_in_child(&r, all, results);
    r.count = 10 * few;
    return good && run_in_child(&r, all, results);
}

/* A failure is confirmed at a larger size. If a limit refuses that size, the failure stands. */
static bool measure(struct run r, const struct phase *all, struct results *results)
{
    struct run first = r;
    if (is_product(&r))
        return measure_from(r, FEW, all, results);
    first.quiet = !r.verbose || r.quiet;
    if (measure_from(first, FEW, all, results))
        return true;
    return measure_from(r, FEW_AGAIN, all, results) && (results->status < 300 || measure_from(r, FEW, all, results));
}

static bool is_wanted(const char *name, char **texts)
{
    for (char **text = texts; *text != NULL; text++)
        if (strstr(name, *text) != NULL)
            return true;
    return *texts == NULL;
}

/* The store begins to compress after its first megabyte, which would look like growth. */
static void fill_store(struct sim *s)
{
    static const char value[64 * 1024];
    for (int i = 0; i < 20; i++)
        direct_put(&s->f->d, SLICE("/filler"), slice_of(value, sizeof value));
}

int main(int argc, char **argv)
{
    struct results *results = mmap(NULL, sizeof *results, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    struct sim sim;
    struct samples samples;
    struct run r = {.sim = &sim, .verbose = argc > 1 && strcmp(argv[1], "-v") == 0};
    char **texts = argv + 1 + r.verbose;
    size_t measured = 0, failed = 0, stored = 0;
    void *fixture = NULL;
    ASSERT(results != MAP_FAILED);
    setlinebuf(stdout);
    samples_load(&samples);
    if (*texts != NULL && strcmp(*texts, "-p") == 0) {
        r.neighbours = samples.neighbours;
        texts++;
    } else {
        samples_load_products(&samples);
    }
    assert_ok(setup(&fixture));
    sim_init(&sim, fixture, 1);
    sim.f->d.log.level = LOG_ERROR;
    fill_store(&sim);
    assert_true(send_requests(&sim, samples.cluster, 1));
    direct_run_ms(&sim.f->d, 10000); /* what the apiserver does after its start is not part of any phase */
    for (size_t i = 0; i < ARRAY_LEN(planted_phases); i++)
        if (measure((struct run){.sim = &sim, .sample = samples.all, .quiet = true}, planted_phases[i], results))
            fail_msg("the %s was not found: is this a build with CONFIG=cost?", planted_phases[i]->name);
    for (r.sample = samples.all; r.sample < samples.all + samples.count; r.sample++) {
        if (!is_wanted(r.sample->name, texts))
            continue;
        measured++;
        failed += !measure(r, phases, results);
        stored += results->status < 300;
        if (r.verbose && results->status >= 300)
            printf("refused %s\n", r.sample->name);
    }
    printf("%zu samples, %zu accepted with %d elements, %zu failed; at most %.1f times the steps\n", measured, stored,
           10 * FEW, failed, (double)results->worst / 100);
    const bool enough = *texts != NULL || stored * 100 >= measured * STORED_PERCENT_MIN;
    if (!enough)
        printf("FAIL too few samples are valid: see tests/samples/values.txt and the output of -v\n");
    return measured > 0 && failed == 0 && enough ? 0 : 1;
}
