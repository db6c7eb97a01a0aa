/* All controllers and the scheduler beside an apiserver in virtual time, while requests and answers are lost, watches
 * are cut, others write to the same objects, and leaders crash. The test plays the nodes. Whatever happens meanwhile is
 * judged by the history of pods as a watch tells it; of each binding too whether the node had room for it. */
#include "tests/support/api/sim_leaders.h"

#include "common/env/clock.h"
#include "common/map.h"
#include "tests/support/placement.h"

#define NODES 5
#define CPUS 6 /* of each: enough for all that matters, and not for the idle ones beside it */
#define DB 4   /* members of the StatefulSet */
#define WEB 10 /* replicas of the Deployment: at most 13 at once, at least 8 that serve */
#define COMPLETIONS 12

#define PODS "/api/v1/namespaces/default/pods"
#define APPS "/apis/apps/v1/namespaces/default"

struct seen_pod {
    char name[80], uid[64], node[16];
    const char *set; /* "db", "web", "logs", "sum", "idle"; "": another */
    bool ready, deleting, over, succeeded;
    bool ended; /* as the test knows, who is its node */
    struct json_doc *doc;
    const struct json *tree; /* as the watch told last */
};

struct world {
    struct sim sim;
    struct client watch; /* of pods */
    size_t read;         /* of its answer */
    struct map pods;     /* name → struct seen_pod * */
    uint64_t heartbeat_ms;
    unsigned successes, preempted;
    bool db_settled, web_settled; /* all of them have served at once */
    struct json_doc *doc;
    const struct json *nodes[NODES]; /* in doc */
};

/* --- what the history of pods must never show --- */

struct counts {
    unsigned there, serving;
};

static struct counts count(struct world *w, const char *set)
{
    struct counts n = {0};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&w->pods, &at)) != NULL;) {
        const struct seen_pod *p = e->value;
        if (strcmp(p->set, set) != 0 || p->over || p->deleting)
            continue;
        n.there++;
        n.serving += p->ready;
    }
    return n;
}

static void judge_counts(struct world *w)
{
    const struct counts db = count(w, "db"), web = count(w, "web");
    w->db_settled |= db.serving == DB;
    w->web_settled |= web.serving == WEB;
    if (w->db_settled && db.serving + 1 < DB)
        broken(&w->sim, "an update leaves %u of %u members of the StatefulSet", db.serving, DB);
    if (web.there > WEB + 3)
        broken(&w->sim, "the Deployment has %u pods, not at most %u", web.there, WEB + 3);
    if (w->web_settled && web.serving < WEB - 2)
        broken(&w->sim, "%u pods of the Deployment serve, not at least %u", web.serving, WEB - 2);
}

static void judge_new(struct world *w, const struct seen_pod *p)
{
    for (int i = 0, n = (int)strtol(p->name + 3, NULL, 10); strcmp(p->set, "db") == 0 && i < n; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "db-%d", i);
        const struct seen_pod *lower = map_get(&w->pods, slice_str(name));
        if (lower == NULL || !lower->ready)
            broken(&w->sim, "%s comes before %s serves", p->name, name);
    }
}

static void judge_gone(struct world *w, const struct seen_pod *p)
{
    if (p->node[0] != '\0' && !p->ended)
        broken(&w->sim, "%s is gone, and still runs on %s", p->name, p->node);
}

static const struct json *node_of(struct world *w, const struct seen_pod *p)
{
    return p->node[0] == '\0' ? NULL : w->nodes[strtol(p->node + 1, NULL, 10)];
}

/* The node must have had room for it beside all that was really there, and nobody who may not be beside it. How evenly
 * pods are spread may change while a binding is under way. */
static void judge_binding(struct world *w, const struct seen_pod *bound)
{
    struct placement there = {.nodes = w->nodes, .node_count = NODES};
    struct placement_reasons why;
    struct map_entry *e;
    there.pods = mem_alloc((w->pods.size + 1) * sizeof there.pods[0]);
    for (size_t at = 0; (e = map_next(&w->pods, &at)) != NULL;) {
        const struct seen_pod *p = e->value;
        if (p != bound && p->node[0] != '\0' && !p->over)
            there.pods[there.pod_count++] = (struct placement_pod){p->tree, node_of(w, p)};
    }
    if (!placement_fits(&there, bound->tree, node_of(w, bound), &why) && strstr(why.texts[0], "spread") == NULL)
        broken(&w->sim, "%s was bound to %s: %s", bound->name, bound->node, why.texts[0]);
    mem_free(there.pods);
}

/* --- the history --- */

static const char *set_of(struct slice name)
{
    static const char *const sets[] = {"db-", "web-", "logs-", "sum-", "idle-"}, *const names[] = {"db", "web", "logs",
                                                                                                   "sum", "idle"};
    for (size_t i = 0; i < ARRAY_LEN(sets); i++)
        if (slice_has_prefix(name, slice_str(sets[i])))
            return names[i];
    return "";
}

static bool is_ready(const struct json *pod)
{
    struct json_iterator i = json_iterate(json_at(pod, "status.conditions"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), "Ready"))
            return slice_is(json_string_at(i.value, "status"), "True");
    return false;
}

/* Only idle ones may have to go for others. */
static bool was_preempted(struct world *w, const struct seen_pod *p)
{
    struct json_iterator i = json_iterate(json_at(p->tree, "status.conditions"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "reason"), "PreemptionByScheduler")) {
            if (strcmp(p->set, "idle") != 0)
                broken(&w->sim, "%s had to go for another pod", p->name);
            return true;
        }
    return false;
}

static void seen_pod_free(struct seen_pod *p)
{
    json_doc_free(p->doc);
    mem_free(p);
}

static void read_event(void *arg, const struct json *event)
{
    struct world *w = arg;
    const struct json *pod = json_get(event, "object");
    struct slice name = json_string_at(pod, "metadata.name"), phase = json_string_at(pod, "status.phase");
    struct slice type = json_string_at(event, "type");
    struct seen_pod *p = map_get(&w->pods, name);
    if (slice_is(type, "DELETED")) {
        judge_gone(w, p);
        seen_pod_free(map_remove(&w->pods, name));
        judge_counts(w);
        return;
    }
    const bool is_new = p == NULL;
    if (is_new) {
        p = NEW(struct seen_pod);
        (void)snprintf(p->name, sizeof p->name, "%.*s", SLICE_ARGS(name));
        (void)snprintf(p->uid, sizeof p->uid, "%.*s", SLICE_ARGS(json_string_at(pod, "metadata.uid")));
        p->set = set_of(name);
        map_put(&w->pods, name, p);
        judge_new(w, p);
    }
    const bool is_bound = p->node[0] == '\0' && json_string_at(pod, "spec.nodeName").size > 0;
    json_doc_free(p->doc);
    p->doc = json_doc_new();
    p->tree = json_copy(p->doc, pod);
    (void)snprintf(p->node, sizeof p->node, "%.*s", SLICE_ARGS(json_string_at(pod, "spec.nodeName")));
    if (is_bound)
        judge_binding(w, p);
    w->preempted += !p->deleting && json_at(pod, "metadata.deletionTimestamp") != NULL && was_preempted(w, p);
    p->succeeded = slice_is(phase, "Succeeded");
    p->over = p->succeeded || slice_is(phase, "Failed");
    p->deleting = json_at(pod, "metadata.deletionTimestamp") != NULL;
    p->ready = is_ready(pod) && !p->deleting;
    judge_counts(w);
}

static void read_history(struct world *w) { read_events(&w->watch, &w->read, read_event, w); }

/* --- nodes --- */

static void pod_says(struct world *w, const struct seen_pod *p, const char *status)
{
    char line[128];
    (void)snprintf(line, sizeof line, "PATCH " PODS "/%s/status", p->name);
    (void)tell(&w->sim, line, "{'metadata':{'uid':'%s'},'status':%s}", p->uid, status); /* it may be gone */
}

static void end_pod(struct world *w, struct seen_pod *p)
{
    char line[192];
    if (!p->over && strcmp(p->set, "sum") == 0)
        pod_says(w, p, "{'phase':'Failed'}");
    p->ended = true;
    (void)snprintf(line, sizeof line, "DELETE " PODS "/%s", p->name);
    const int status =
        tell(&w->sim, line,
             "{'apiVersion':'v1','kind':'DeleteOptions','gracePeriodSeconds':0,'preconditions':{'uid':'%s'}}", p->uid);
    if (status != 200 && status != 404)
        broken(&w->sim, "%s: %d", line, status);
}

static void tend(struct world *w, struct seen_pod *p)
{
    const bool task = p->set[0] == '\0' || strcmp(p->set, "sum") == 0;
    if (p->node[0] == '\0' || below(&w->sim, 3) > 0)
        return;
    if (p->deleting) {
        end_pod(w, p);
    } else if (!p->over && task && p->ready) {
        const bool well = below(&w->sim, 8) > 0;
        w->successes += well && strcmp(p->set, "sum") == 0;
        p->over = true;
        pod_says(w, p, well ? "{'phase':'Succeeded','conditions':null}" : "{'phase':'Failed','conditions':null}");
    } else if (!p->over && !p->ready) {
        pod_says(w, p, "{'phase':'Running','conditions':[{'type':'Ready','status':'True'}]}");
    }
}

static void beat(struct world *w)
{
    for (int i = 0; i < NODES && w->sim.f->d.now_ms >= w->heartbeat_ms; i++) {
        char line[128], now[TIME_TEXT_MAX];
        time_format((int64_t)clock_wall_ms(&w->sim.f->d.env.clock) * 1000, 6, now);
        (void)snprintf(line, sizeof line, "PATCH /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n%d",
                       i);
        must(&w->sim, tell(&w->sim, line, "{'spec':{'renewTime':'%s'}}", now), "heartbeat");
    }
    if (w->sim.f->d.now_ms >= w->heartbeat_ms)
        w->heartbeat_ms = w->sim.f->d.now_ms + 10000;
}

/* The world goes on, and its nodes with it. */
static void run(struct world *w, uint64_t ms)
{
    const uint64_t until = w->sim.f->d.now_ms + ms;
    while (w->sim.f->d.now_ms < until) {
        struct map_entry *e;
        char *names[256];
        size_t n = 0;
        direct_run_ms(&w->sim.f->d, 20);
        read_history(w);
        beat(w);
        for (size_t at = 0; n < ARRAY_LEN(names) && (e = map_next(&w->pods, &at)) != NULL;)
            names[n++] = mem_strdup(e->key);
        while (n > 0) {
            struct seen_pod *p = map_get(&w->pods, slice_str(names[--n]));
            if (p != NULL)
                tend(w, p);
            read_history(w);
            mem_free(names[n]);
        }
    }
}

/* --- the user --- */

#define SELECTOR(app) "{'matchLabels':{'app':'" app "'}}"
#define ASKS(cpu) "'containers':[{'name':'c','image':'i:1','resources':{'requests':{'cpu':'" cpu "'}}}]"
#define SELECTS(app, spec)                                                                                             \
    "'selector':" SELECTOR(app) ",'template':{'metadata':{'labels':{'app':'" app "'}},'spec':{" spec "}}"
/* One a node, for two reasons. */
#define APART                                                                                                          \
    "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{'labelSelector':" SELECTOR(     \
        "db") ",'topologyKey':'kubernetes.io/hostname'}]}},'containers':[{'name':'c','image':'i:1','ports':[{"         \
              "'containerPort':5432,'hostPort':5432}],'resources':{'requests':{'cpu':'1'}}}]"
#define EVENLY                                                                                                         \
    "'topologySpreadConstraints':[{'maxSkew':2,'topologyKey':'kubernetes.io/hostname','whenUnsatisfiable':"            \
    "'DoNotSchedule','labelSelector':" SELECTOR("web") "}],"

static void apply_all(struct world *w)
{
    w->doc = json_doc_new();
    for (int i = 0; i < NODES; i++) {
        must(&w->sim,
             tell(&w->sim, "POST /api/v1/nodes",
                  "{'metadata':{'name':'n%d','labels':{'kubernetes.io/hostname':'n%d'}},'status':{'allocatable':{"
                  "'cpu':'%d','memory':'9Gi','pods':'99'},'conditions':[{'type':'Ready','status':'True'}]}}",
                  i, i, CPUS),
             "node");
        must(&w->sim,
             tell(&w->sim, "POST /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
                  "{'metadata':{'name':'n%d'},'spec':{'holderIdentity':'n%d','leaseDurationSeconds':40}}", i, i),
             "lease");
        char line[64];
        struct json *node = NULL;
        (void)snprintf(line, sizeof line, "GET /api/v1/nodes/n%d", i);
        must(&w->sim, ask(w->sim.f, line, "", w->doc, &node), line);
        json_remove(json_get(node, "spec"), "taints"); /* they come and go */
        w->nodes[i] = node;
    }
    must(&w->sim,
         tell(&w->sim, "POST /apis/scheduling.k8s.io/v1/priorityclasses", "{'metadata':{'name':'idle'},'value':-10}"),
         "idle");
    must(&w->sim,
         tell(&w->sim, "POST " APPS "/deployments",
              "{'metadata':{'name':'idle'},'spec':{'replicas':10," SELECTS(
                  "idle", "'priorityClassName':'idle'," ASKS("2")) "}}"),
         "idle");
    must(&w->sim,
         tell(&w->sim, "POST " APPS "/statefulsets",
              "{'metadata':{'name':'db'},'spec':{'replicas':%d," SELECTS("db", APART) "}}", DB),
         "db");
    must(&w->sim,
         tell(&w->sim, "POST " APPS "/deployments",
              "{'metadata':{'name':'web'},'spec':{'replicas':%d," SELECTS("web", EVENLY ASKS("1")) "}}", WEB),
         "web");
    must(&w->sim,
         tell(&w->sim, "POST " APPS "/daemonsets",
              "{'metadata':{'name':'logs'},'spec':{" SELECTS("logs", ASKS("500m")) "}}"),
         "logs");
    must(&w->sim,
         tell(&w->sim, "POST /apis/batch/v1/namespaces/default/jobs",
              "{'metadata':{'name':'sum'},'spec':{'completions':%d,'parallelism':4,'backoffLimit':1000,'template':"
              "{'spec':{'restartPolicy':'Never'," ASKS("1") "}}}}",
              COMPLETIONS),
         "sum");
}

static void change_something(struct world *w)
{
    static const char *const sets[] = {"deployments/web", "statefulsets/db", "daemonsets/logs"};
    char line[128];
    (void)snprintf(line, sizeof line, "PATCH " APPS "/%s", sets[below(&w->sim, ARRAY_LEN(sets))]);
    must(&w->sim,
         tell(&w->sim, line, "{'spec':{'template':{'metadata':{'annotations':{'round':'%llu'}}}}}",
              (unsigned long long)below(&w->sim, 1000)),
         "a new template");
    /* Somebody else writes what a controller may be about to write. */
    (void)snprintf(line, sizeof line, "PATCH " APPS "/%s", sets[below(&w->sim, ARRAY_LEN(sets))]);
    must(&w->sim,
         tell(&w->sim, line, "{'metadata':{'annotations':{'seen':'%llu'}}}", (unsigned long long)below(&w->sim, 1000)),
         "a note");
}

/* --- the end --- */

static int64_t number(struct world *w, const char *path, const char *member)
{
    struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    int64_t n = 0;
    char line[128];
    (void)snprintf(line, sizeof line, "GET %s", path);
    must(&w->sim, ask(w->sim.f, line, "", d, &o), path);
    (void)json_int(json_at(o, member), &n);
    json_doc_free(d);
    return n;
}

static void show(struct world *w)
{
    static const char *const objects[] = {APPS "/deployments/web", APPS "/statefulsets/db", APPS "/daemonsets/logs",
                                          "/apis/batch/v1/namespaces/default/jobs/sum", PODS};
    for (size_t i = 0; i < ARRAY_LEN(objects); i++) {
        struct client c = {.status = 0};
        char line[128];
        (void)snprintf(line, sizeof line, "GET %s", objects[i]);
        client_send(w->sim.f, &c, line, "application/json", NULL, SLICE(""));
        (void)fprintf(stderr, "%s\n", c.answer.data);
        client_release(&c);
    }
}

static bool shows(struct world *w, const char *set, const char *const counts[3], int64_t wanted)
{
    bool all = number(w, set, "status.observedGeneration") == number(w, set, "metadata.generation");
    for (size_t i = 0; i < 3; i++)
        all = all && number(w, set, counts[i]) == wanted;
    return all;
}

static bool is_over(struct world *w)
{
    static const char *const web[] = {"status.replicas", "status.updatedReplicas", "status.availableReplicas"},
                             *const db[] = {"status.replicas", "status.updatedReplicas", "status.readyReplicas"},
                             *const logs[] = {"status.desiredNumberScheduled", "status.updatedNumberScheduled",
                                              "status.numberAvailable"};
    return shows(w, APPS "/deployments/web", web, WEB) && shows(w, APPS "/statefulsets/db", db, DB) &&
           shows(w, APPS "/daemonsets/logs", logs, NODES) &&
           number(w, "/apis/batch/v1/namespaces/default/jobs/sum", "status.succeeded") == COMPLETIONS;
}

/* How many pods were preempted. */
static unsigned one_history(struct fixture *f, uint64_t seed)
{
    struct world w = {.read = 0};
    struct map_entry *e;
    sim_init(&w.sim, f, seed);
    client_hand(f->api, &w.watch, "GET " PODS "?watch=true", "application/json", NULL, SLICE(""));
    apply_all(&w);
    begin_leaders(&w.sim);
    w.sim.http.delay_ms = 20;
    w.sim.http.refuses = w.sim.http.swallows = w.sim.http.cuts = 20 + (unsigned)below(&w.sim, 100);
    for (int round = 0; round < 6; round++) {
        const bool is_warm = (seed + (uint64_t)round) % 2 == 0;
        if (is_warm)
            begin_standbys(&w.sim);
        run(&w, 500 + below(&w.sim, 6000));
        check_resync(&w.sim);
        change_something(&w);
        if (is_warm) {
            direct_run_ms(&f->d, below(&w.sim, 100));
            w.sim.http.standby_lags = true;
            run(&w, below(&w.sim, 1000));
            promote_standbys(&w.sim);
        } else if (below(&w.sim, 2) > 0) {
            run(&w, below(&w.sim, 1000));
            end_leaders(&w.sim);
            begin_leaders(&w.sim);
        } else if (below(&w.sim, 2) > 0) {
            run(&w, below(&w.sim, 1000));
            change_scheduler(&w.sim);
        }
    }
    w.sim.http.refuses = w.sim.http.swallows = w.sim.http.cuts = 0;
    bool over = false;
    for (int minutes = 0; minutes < 30 && !(over = is_over(&w)); minutes++)
        run(&w, 60000);
    if (!over) {
        show(&w);
        broken(&w.sim, "half an hour without faults, and the workloads are not as they should be");
    }
    check_resync(&w.sim);
    if (w.successes != COMPLETIONS)
        broken(&w.sim, "%u pods of the Job succeeded, for %u completions", w.successes, COMPLETIONS);
    end_leaders(&w.sim);
    for (size_t at = 0; (e = map_next(&w.pods, &at)) != NULL;)
        seen_pod_free(e->value);
    map_release(&w.pods);
    json_doc_free(w.doc);
    end_watch(&w.watch);
    return w.preempted;
}

static void histories(void **state)
{
    const unsigned preempted = run_seeds(one_history, 8);
    (void)state;
    print_message("%u pods were preempted\n", preempted);
    assert_true(getenv("SEED") != NULL || preempted > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(histories)};
    return RUN_TESTS(tests);
}
