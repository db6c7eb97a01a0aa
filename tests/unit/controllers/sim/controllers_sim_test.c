/* All controllers beside an apiserver in virtual time, while answers are lost, watches are cut, others write to the
 * same objects, and leaders crash. tests/sim/cluster judges what becomes of pods; here each subject judges other
 * controllers: always, by the history that watches tell, and in the end, when all has settled. The test plays the user,
 * the nodes and whoever else has a part. */
#include "tests/unit/controllers/sim/controllers_sim.h"
#include "tests/unit/controllers/sim/controllers_sim_access.h"
#include "tests/unit/controllers/sim/controllers_sim_jobs.h"
#include "tests/unit/controllers/sim/controllers_sim_nodes.h"
#include "tests/unit/controllers/sim/controllers_sim_owners.h"
#include "tests/unit/controllers/sim/controllers_sim_pods.h"
#include "tests/unit/controllers/sim/controllers_sim_services.h"
#include "tests/unit/controllers/sim/controllers_sim_volumes.h"

#include "common/crypto/pki.h"
#include "controllers/framework/address_pool.h"
#include "controllers/framework/signer.h"
#include "tests/support/pki_fixture.h"

static const struct subject *const subjects[] = {
    &subject_access, &subject_jobs, &subject_nodes, &subject_owners, &subject_pods, &subject_services, &subject_volumes,
};

#define EACH_SUBJECT(s, hook)                                                                                          \
    for (size_t s##_at = 0; s##_at < ARRAY_LEN(subjects); s##_at++)                                                    \
        if (subjects[s##_at]->hook != NULL)                                                                            \
    subjects[s##_at]->hook

/* --- history --- */

/* One event; those of all kinds are put into the order of their versions. */
struct event {
    uint64_t version;
    size_t position;
    enum kind kind;
    struct json_doc *doc;
    const struct json *told;
};

struct events {
    struct event *list;
    size_t count, capacity;
    enum kind kind; /* being read */
};

static void note_event(void *arg, const struct json *told)
{
    struct events *all = arg;
    struct json_doc *d = json_doc_new();
    if (all->count == all->capacity) {
        all->capacity = MAX((size_t)64, all->capacity * 2);
        all->list = mem_realloc(all->list, all->capacity * sizeof all->list[0]);
    }
    all->list[all->count] = (struct event){
        .version = strtoull(json_string_at(told, "object.metadata.resourceVersion").data, NULL, 10),
        .position = all->count,
        .kind = all->kind,
        .doc = d,
        .told = json_copy(d, told),
    };
    all->count++;
}

static int by_version(const void *x, const void *y)
{
    const struct event *a = x, *b = y;
    return a->version != b->version ? (a->version > b->version) - (a->version < b->version)
                                    : (a->position > b->position) - (a->position < b->position);
}

static void seen_free(struct seen *o)
{
    json_doc_free(o->doc);
    json_doc_free(o->doc_before);
    mem_free(o);
}

/* TRACE=TEXT prints the events of the objects with that text in their names. */
static void trace(const struct world *w, const char *key, const struct event *e)
{
    const char *wanted = getenv("TRACE");
    struct buf text = {0};
    if (wanted == NULL || strstr(key, wanted) == NULL)
        return;
    json_print(e->told, &text);
    printf("%llu ms: %s\n", (unsigned long long)w->sim.f->d.now_ms, text.data);
    buf_release(&text);
}

static void take_event(struct world *w, const struct event *e)
{
    const struct json *object = json_get(e->told, "object");
    struct slice namespace = json_string_at(object, "metadata.namespace"),
                 name = json_string_at(object, "metadata.name");
    char key[256];
    (void)snprintf(key, sizeof key, "%.*s%s%.*s", SLICE_ARGS(namespace), namespace.size > 0 ? "/" : "",
                   SLICE_ARGS(name));
    trace(w, key, e);
    struct seen *o = map_get(&w->objects[e->kind], slice_str(key));
    if (o == NULL) {
        o = NEW(struct seen);
        (void)map_put(&w->objects[e->kind], slice_str(key), o);
    }
    json_doc_free(o->doc_before);
    o->doc_before = o->doc;
    o->before = o->tree;
    o->doc = e->doc;
    o->tree = object;
    o->created_us = time_at(object, "metadata.creationTimestamp");
    o->gone = slice_is(json_string_at(e->told, "type"), "DELETED");
    if (o->placed == 0 && json_string_at(object, "spec.nodeName").size > 0)
        o->placed = e->version;
    if (o->going == 0 && json_at(object, "metadata.deletionTimestamp") != NULL)
        o->going = e->version;
    w->version = e->version;
    EACH_SUBJECT(s, judge)(w, e->kind, o);
    if (o->gone)
        seen_free(map_remove(&w->objects[e->kind], slice_str(key)));
}

static void read_history(struct world *w)
{
    struct events all = {0};
    for (all.kind = 0; all.kind < KINDS; all.kind++)
        read_events(&w->watches[all.kind], &w->read[all.kind], note_event, &all);
    if (all.count > 1)
        qsort(all.list, all.count, sizeof all.list[0], by_version);
    for (size_t i = 0; i < all.count; i++) {
        assert_true(all.list[i].version >= w->version || w->version == 0);
        take_event(w, &all.list[i]);
    }
    mem_free(all.list);
}

/* --- nodes --- */

static bool is_silent(struct world *w, struct slice node)
{
    char last[8];
    (void)snprintf(last, sizeof last, "n%d", NODES - 1);
    return slice_is(node, "brief") || slice_has_prefix(node, SLICE("away-")) ||
           (slice_is(node, last) && w->sim.f->d.now_ms < w->silent_until_ms);
}

static void pod_says(struct world *w, const struct seen *pod, const char *format, ...)
{
    char body[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(body, sizeof body, format, args);
    va_end(args);
    (void)try(w, body, "PATCH /api/v1/namespaces/%.*s/pods/%.*s/status", SLICE_ARGS(namespace_of(pod)),
              SLICE_ARGS(name_of(pod)));
}

static void begin_pod(struct world *w, const struct seen *pod, const char *now)
{
    const unsigned n = ++w->pod_ips;
    char ip[32];
    (void)snprintf(ip, sizeof ip, "10.1.%u.%u", n / 250, n % 250 + 1);
    pod_says(w, pod, "{'status':{'phase':'Running','startTime':'%s','podIP':'%s','podIPs':[{'ip':'%s'}]}}", now, ip,
             ip);
}

static bool stays_unready(struct world *w, const struct seen *pod)
{
    return w->finished && slice_is(label_of(pod, "flips"), "yes") && json_at(pod->tree, "status.podIP") != NULL;
}

static void tend(struct world *w, const struct seen *pod)
{
    char body[256];
    struct slice node = json_string_at(pod->tree, "spec.nodeName"), task = label_of(pod, "task");
    if (node.size == 0 || is_silent(w, node) || find(w, MEMBERS, "%.*s", SLICE_ARGS(node)) == NULL)
        return;
    if (pod->going > 0) {
        (void)snprintf(body, sizeof body, "{'gracePeriodSeconds':0,'preconditions':{'uid':'%.*s'}}",
                       SLICE_ARGS(uid_of(pod)));
        (void)try(w, body, "DELETE /api/v1/namespaces/%.*s/pods/%.*s", SLICE_ARGS(namespace_of(pod)),
                  SLICE_ARGS(name_of(pod)));
    } else if (has_ended(pod) || !may_begin(w, pod) || stays_unready(w, pod)) {
        return;
    } else if (!is_ready(pod)) {
        char now[TIME_TEXT_MAX];
        time_format(now_us(w), 0, now);
        if (json_at(pod->tree, "status.podIP") == NULL)
            begin_pod(w, pod, now);
        pod_says(w, pod, "{'status':{'conditions':[{'type':'Ready','status':'True','lastTransitionTime':'%s'}]}}", now);
    } else if (task.size > 0 && chance(w, slice_is(task, "long") ? 400 : 4)) {
        pod_says(w, pod, "{'status':{'phase':'%s','conditions':null}}", chance(w, 4) ? "Failed" : "Succeeded");
    } else if (slice_is(label_of(pod, "flips"), "yes") && chance(w, 100)) {
        pod_says(w, pod, "{'status':{'conditions':[{'type':'Ready','status':'False'}]}}");
    }
}

/* An agent renews its Lease; one that comes back says first that it is ready. */
static void beat(struct world *w)
{
    if (w->sim.f->d.now_ms < w->heartbeat_ms)
        return;
    w->heartbeat_ms = w->sim.f->d.now_ms + 10000;
    for (int i = 0; i < NODES; i++) {
        char name[16], now[TIME_TEXT_MAX], body[128];
        (void)snprintf(name, sizeof name, "n%d", i);
        if (is_silent(w, slice_str(name)))
            continue;
        if (!holds_condition(find(w, MEMBERS, "%s", name)->tree, "Ready"))
            (void)try(w, "{'status':{'conditions':[{'type':'Ready','status':'True'}]}}",
                      "PATCH /api/v1/nodes/%s/status", name);
        time_format(now_us(w), 6, now);
        (void)snprintf(body, sizeof body, "{'spec':{'renewTime':'%s'}}", now);
        (void)try(w, body, "PATCH /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/%s", name);
    }
}

/* The world goes on, and everybody in it, who looks about every `step_ms`. */
static void run(struct world *w, uint64_t ms, uint64_t step_ms)
{
    const uint64_t until = w->sim.f->d.now_ms + ms;
    while (w->sim.f->d.now_ms < until) {
        direct_run_ms(&w->sim.f->d, MIN(1 + below(&w->sim, step_ms * 2), until - w->sim.f->d.now_ms));
        read_history(w);
        beat(w);
        char *keys[512];
        size_t n = 0;
        struct map_entry *e;
        for (size_t at = 0; n < ARRAY_LEN(keys) && (e = map_next(&w->objects[PODS], &at)) != NULL;)
            if (chance(w, 3))
                keys[n++] = mem_strdup(e->key);
        while (n > 0) {
            struct seen *pod = map_get(&w->objects[PODS], slice_str(keys[--n]));
            if (pod != NULL)
                tend(w, pod);
            read_history(w);
            mem_free(keys[n]);
        }
        EACH_SUBJECT(s, live)(w);
        read_history(w);
    }
}

/* --- the whole --- */

/* By which certificates are signed. */
struct authority {
    struct pki_fixture pki;
    char certificate[160], key[160];
    struct signer signer;
};

static void authority_init(struct authority *a)
{
    pki_fixture_init(&a->pki);
    pki_fixture_path(&a->pki, "ca", ".crt", a->certificate);
    pki_fixture_path(&a->pki, "ca", ".key", a->key);
    assert_ok(pki_make_ca("test", 1763683200, 30, a->certificate, a->key, NULL));
    assert_ok(signer_init(&a->signer, a->certificate, a->key, "24h", NULL));
}

static void begin_world(struct world *w)
{
    for (size_t i = 0; i < KINDS; i++) {
        char line[128];
        (void)snprintf(line, sizeof line, "GET %s?watch=true&timeoutSeconds=99999", paths[i]);
        client_hand(w->sim.f->api, &w->watches[i], line, "application/json", NULL, SLICE(""));
    }
    for (int i = 0; i < NODES; i++) {
        post(
            w, "/api/v1/nodes",
            "{'metadata':{'name':'n%d','labels':{'kubernetes.io/hostname':'n%d','steady':'%s'},'annotations':{"
            "'keelson.io/volumes-folder':'/v'}},'status':{'addresses':[{'type':'InternalIP','address':'10.0.0.%d'}],"
            "'allocatable':{'cpu':'%d','memory':'99Gi','pods':'500'},'conditions':[{'type':'Ready','status':'True'}]}}",
            i, i, i < NODES - 1 ? "yes" : "no", i + 1, NODE_CPUS);
        post(w, "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
             "{'metadata':{'name':'n%d'},'spec':{'holderIdentity':'n%d','leaseDurationSeconds':40}}", i, i);
    }
    begin_leaders(&w->sim);
    run(w, 2000, 50); /* pods need their accounts */
    EACH_SUBJECT(s, begin)(w);
}

static const char *anything_left(struct world *w)
{
    const char *why = NULL;
    for (size_t i = 0; i < ARRAY_LEN(subjects) && why == NULL; i++)
        why = subjects[i]->left(w);
    return why;
}

static void settle(struct world *w, const char *when)
{
    const char *why = "";
    for (int i = 0; i < 360 && why != NULL; i++) {
        run(w, 5000, 500);
        check_resync(&w->sim);
        why = anything_left(w);
    }
    if (why != NULL)
        broken(&w->sim, "half an hour without faults%s, and %s", when, why);
}

static void end_world(struct world *w)
{
    end_leaders(&w->sim);
    for (size_t i = 0; i < KINDS; i++) {
        struct map_entry *e;
        for (size_t at = 0; (e = map_next(&w->objects[i], &at)) != NULL;)
            seen_free(e->value);
        map_release(&w->objects[i]);
        end_watch(&w->watches[i]);
    }
    map_release(&w->runs);
}

/* What the user changed is under way, or what a schedule wants at the full minute. */
static void run_into_work(struct world *w)
{
    if (chance(w, 2))
        run(w, (uint64_t)(60000 - now_us(w) / 1000 % 60000), 100);
    direct_run_ms(&w->sim.f->d, below(&w->sim, 100));
    read_history(w);
}

static unsigned one_history(struct fixture *f, uint64_t seed)
{
    struct authority authority;
    struct address_pool pool;
    struct world *w = NEW(struct world);
    sim_init(&w->sim, f, seed);
    authority_init(&authority);
    w->sim.signer = &authority.signer;
    assert_ok(address_pool_parse(SLICE("10.9.0.1-10.9.0.3"), &pool, NULL));
    w->sim.pool = &pool;
    w->sim.finished_pods = FINISHED_MAX;
    f->d.env.http = (struct http_client){&agents_ops, w};
    begin_world(w);
    w->sim.http.delay_ms = 20;
    w->sim.http.refuses = w->sim.http.swallows = w->sim.http.cuts = 20 + (unsigned)below(&w->sim, 100);
    for (w->round = 0; w->round < 6; w->round++) {
        const bool is_warm = w->round % 3 == 1;
        if (is_warm)
            begin_standbys(&w->sim);
        run(w, 500 + below(&w->sim, 60000), 100);
        check_resync(&w->sim);
        EACH_SUBJECT(s, change)(w);
        if (is_warm) { /* they have seen the changes, but not what the leaders do about them */
            w->sim.http.standby_lags = true;
            run_into_work(w);
            promote_standbys(&w->sim);
        } else if (chance(w, 2)) {
            run_into_work(w);
            end_leaders(&w->sim);
            begin_leaders(&w->sim);
        } else if (chance(w, 2)) {
            change_scheduler(&w->sim);
        }
    }
    w->sim.http.refuses = w->sim.http.swallows = w->sim.http.cuts = 0;
    w->finished = true;
    EACH_SUBJECT(s, finish)(w);
    settle(w, "");
    if (seed % 4 == 1) { /* what was decided is forgotten after an hour; all else stays as it is */
        run(w, 62 * 60000, 2000);
        settle(w, " and an hour later");
    }
    end_world(w);
    pki_fixture_release(&authority.pki);
    mem_free(w);
    return 1;
}

static void histories(void **state)
{
    (void)state;
    assert_true(run_seeds(one_history, 3) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(histories)};
    return RUN_TESTS(tests);
}
