/* Two schedulers beside an apiserver in virtual time: one takes the Lease over, the other does not know it yet and goes
 * on. Every second successor was a standby whose caches lag. Requests and answers are lost, watches are cut, others write to the same pods. At no time may a node have more
 * pods than it has room for, or two that must be apart,
 * and no device may have two claims. SEEDS=n: so many histories; SEED=n: that one alone. */
#include "tests/support/api/direct_http.h"

#include "common/kube/client/client.h"
#include "scheduler/loop/session.h"

#define PODS "/api/v1/namespaces/default/pods"
#define CLAIMS "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims"
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
#define NODES 4
#define CPUS 4
#define ALIVE 24 /* pods at once: more than there is room for */
#define TERMS 6

/* A scheduler, from when it takes the Lease until some time after the next one has. */
struct reign {
    struct kube_client *client;
    struct scheduler_session *session;
    unsigned open;
    bool leads;
};

struct world {
    struct fixture *f;
    struct direct_http http;
    struct scheduler_config scheduling;
    struct reign reigns[2]; /* the newest is reigns[term % 2] */
    uint64_t seed;
    unsigned term, made, bound, rivals; /* rivals: steps in which a pod got its node while two were there */
};

static uint64_t below(struct world *w, uint64_t bound) { return random_below(&w->f->d.env.random, bound); }

static int tell(struct world *w, const char *line, const char *format, ...)
{
    va_list args;
    char text[1024];
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    return ask(w->f, line, text, NULL, NULL);
}

static void closed(void *arg) { ((struct reign *)arg)->open--; }

static void run(struct world *w, uint64_t ms);

static void stand_by(struct world *w, struct reign *r)
{
    (void)snprintf(w->http.standby, sizeof w->http.standby, "term-%u", w->term);
    r->session = scheduler_session_new_standby(&w->f->d.env, r->client, &w->scheduling);
    run(w, 1000);
    w->http.standby_lags = true;
    run(w, 500);
    w->http.standby_lags = false;
}

static uint64_t lease_version(struct world *w)
{
    struct json_doc *d = json_doc_new();
    struct json *lease = NULL;
    assert_int_equal(ask(w->f, "GET " LEASES "/kube-scheduler", "", d, &lease), 200);
    const uint64_t version = strtoull(json_string_at(lease, "metadata.resourceVersion").data, NULL, 10);
    json_doc_free(d);
    return version;
}

static void begin_reign(struct world *w)
{
    char since[32], holder[16], url[64];
    const char *endpoint = url;
    struct reign *r = &w->reigns[++w->term % 2];
    (void)snprintf(url, sizeof url, "https://system:kube-scheduler+term-%u", w->term);
    r->client = kube_client_new(
        &w->f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    if (w->term % 2 == 0)
        stand_by(w, r);
    (void)snprintf(since, sizeof since, "2026-01-01T10:00:%02u.000000Z", w->term);
    if (w->term == 1)
        assert_int_equal(tell(w, "POST " LEASES,
                              "{'metadata':{'name':'kube-scheduler'},'spec':{'holderIdentity':'1','acquireTime':'%s',"
                              "'leaseDurationSeconds':15}}",
                              since),
                         201);
    else
        assert_int_equal(tell(w, "PATCH " LEASES "/kube-scheduler",
                              "{'spec':{'holderIdentity':'%u','acquireTime':'%s'}}", w->term, since),
                         200);
    (void)snprintf(holder, sizeof holder, "%u", w->term);
    kube_client_lead(r->client, "kube-system", "kube-scheduler", holder, slice_str(since));
    w->http.standby[0] = '\0';
    r->leads = true;
    if (r->session != NULL)
        scheduler_session_promote(r->session, lease_version(w));
    else
        r->session = scheduler_session_new(&w->f->d.env, r->client, &w->scheduling);
}

static void end_reign(struct world *w, struct reign *r)
{
    if (r->session == NULL)
        return;
    r->open = 1;
    scheduler_session_close(r->session, closed, r);
    direct_run_ms(&w->f->d, 500);
    assert_int_equal(r->open, 0);
    r->open = 1;
    kube_client_close(r->client, closed, r);
    direct_run_ms(&w->f->d, 500);
    assert_int_equal(r->open, 0);
    *r = (struct reign){.open = 0};
}

/* Of each node what its pods ask for, and which loners it has. */
static unsigned look(struct world *w, char names[ALIVE * 2][16], size_t *ret_count)
{
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    int64_t taken[NODES] = {0};
    unsigned loners[NODES][3] = {{0}}, placed = 0;
    assert_int_equal(ask(w->f, "GET " PODS, "", d, &list), 200);
    struct json_iterator i = json_iterate(json_get(list, "items"));
    *ret_count = 0;
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "metadata.name"), node = json_string_at(i.value, "spec.nodeName"),
                     apart = json_string_at(i.value, "metadata.labels.apart");
        const struct json *container = json_element(json_at(i.value, "spec.containers"), 0);
        assert_true(*ret_count < (size_t)ALIVE * 2);
        (void)snprintf(names[(*ret_count)++], 16, "%.*s", SLICE_ARGS(name));
        if (node.size == 0)
            continue;
        const size_t n = (size_t)(node.data[1] - '0');
        placed++;
        taken[n] += strtoll(json_string_at(container, "resources.requests.cpu").data, NULL, 10);
        if (taken[n] > CPUS)
            fail_msg("SEED=%llu: n%zu has pods for %lld processors", (unsigned long long)w->seed, n,
                     (long long)taken[n]);
        if (apart.size > 0 && loners[n][apart.data[0] - '0']++ > 0)
            fail_msg("SEED=%llu: n%zu has two pods of %.*s, which must be apart", (unsigned long long)w->seed, n,
                     SLICE_ARGS(apart));
    }
    json_doc_free(d);
    return placed;
}

/* Plays the controller, which frees the devices of a deleted pod. */
static void look_at_claims(struct world *w)
{
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    bool taken[NODES] = {false};
    char line[160];
    assert_int_equal(ask(w->f, "GET " CLAIMS, "", d, &list), 200);
    for (struct json_iterator i = json_iterate(json_get(list, "items")); json_next(&i);) {
        const char *name = json_string_at(i.value, "metadata.name").data;
        const struct slice pool =
            json_string_at(json_element(json_at(i.value, "status.allocation.devices.results"), 0), "pool");
        if (pool.size == 0)
            continue;
        if (taken[pool.data[1] - '0'])
            fail_msg("SEED=%llu: the device of %s has two claims", (unsigned long long)w->seed, pool.data);
        taken[pool.data[1] - '0'] = true;
        (void)snprintf(line, sizeof line, "GET " PODS "/%s", name);
        if (tell(w, line, "") != 404)
            continue;
        (void)snprintf(line, sizeof line, "PATCH " CLAIMS "/%s/status", name);
        assert_int_equal(tell(w, line, "{'status':{'allocation':null,'reservedFor':null}}"), 200);
    }
    json_doc_free(d);
}

static void add_pod(struct world *w)
{
    const unsigned template = (unsigned)below(w, 6);
    char apart[256] = "", label[32] = "";
    if (template <3) {
        (void)snprintf(label, sizeof label, "'apart':'%u'", template);
        (void)snprintf(apart, sizeof apart,
                       "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{"
                       "'labelSelector':{'matchLabels':{%s}},'topologyKey':'kubernetes.io/hostname'}]}},",
                       label);
    }
    if (template == 5) {
        (void)snprintf(apart, sizeof apart, "'resourceClaims':[{'name':'a','resourceClaimName':'p%u'}],", w->made);
        assert_int_equal(tell(w, "POST " CLAIMS,
                              "{'metadata':{'name':'p%u'},'spec':{'devices':{'requests':[{'name':'r','exactly':{'"
                              "deviceClassName':'gpu'}}]}}}",
                              w->made),
                         201);
    }
    assert_int_equal(tell(w, "POST " PODS,
                          "{'metadata':{'name':'p%u','labels':{%s}},'spec':{%s'containers':[{'name':'c','image':'i:1',"
                          "'resources':{'requests':{'cpu':'%u'}}}]}}",
                          w->made++, label, apart, 1 + (unsigned)below(w, 2)),
                     201);
}

/* Pods come and go, and are written to by others while they are bound. */
static void run(struct world *w, uint64_t ms)
{
    char names[ALIVE * 2][16], line[64];
    const uint64_t until = w->f->d.now_ms + ms;
    size_t count;
    while (w->f->d.now_ms < until) {
        const unsigned before = look(w, names, &count);
        while (count < ALIVE) {
            add_pod(w);
            count++;
        }
        direct_run_ms(&w->f->d, 5 + below(w, 20));
        const unsigned after = look(w, names, &count);
        look_at_claims(w);
        w->bound += after > before ? after - before : 0;
        w->rivals += after > before && w->reigns[0].leads && w->reigns[1].leads;
        const char *name = names[below(w, count)];
        (void)snprintf(line, sizeof line, "PATCH " PODS "/%s", name);
        assert_int_equal(tell(w, line, "{'metadata':{'annotations':{'at':'%llu'}}}", w->f->d.now_ms), 200);
        (void)snprintf(line, sizeof line, "DELETE " PODS "/%s?gracePeriodSeconds=0", names[below(w, count)]);
        assert_int_equal(tell(w, line, ""), 200);
    }
}

static void one_history(struct world *w)
{
    prng_seed(&w->f->d.prng, w->seed);
    direct_http_init(&w->http, w->f);
    scheduler_config_default(&w->scheduling, "default-scheduler");
    assert_int_equal(tell(w, "POST /apis/resource.k8s.io/v1/deviceclasses", "{'metadata':{'name':'gpu'}}"), 201);
    for (int i = 0; i < NODES; i++) {
        char line[64];
        assert_int_equal(tell(w, "POST /apis/resource.k8s.io/v1/resourceslices",
                              "{'metadata':{'name':'n%d'},'spec':{'driver':'example.com','nodeName':'n%d',"
                              "'pool':{'name':'n%d','resourceSliceCount':1},'devices':[{'name':'d'}]}}",
                              i, i, i),
                         201);
        assert_int_equal(tell(w, "POST /api/v1/nodes",
                              "{'metadata':{'name':'n%d','labels':{'kubernetes.io/hostname':'n%d'}},'status':{"
                              "'allocatable':{'cpu':'%d','memory':'9Gi','pods':'99'}}}",
                              i, i, CPUS),
                         201);
        (void)snprintf(line, sizeof line, "PATCH /api/v1/nodes/n%d", i);
        assert_int_equal(tell(w, line, "{'spec':{'taints':null}}"), 200);
    }
    w->http.delay_ms = 20;
    w->http.refuses = w->http.swallows = w->http.cuts = 20 + (unsigned)below(w, 100);
    while (w->term < TERMS) {
        end_reign(w, &w->reigns[(w->term + 1) % 2]);
        begin_reign(w);
        run(w, 500 + below(w, 2000));
    }
    end_reign(w, &w->reigns[0]);
    end_reign(w, &w->reigns[1]);
    scheduler_config_release(&w->scheduling);
}

static void histories(void **state)
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    const uint64_t first = one == NULL ? 1 : strtoull(one, NULL, 10);
    const uint64_t count = one != NULL ? 1 : many == NULL ? 4 : strtoull(many, NULL, 10);
    unsigned bound = 0, rivals = 0;
    (void)state;
    for (uint64_t seed = first; seed < first + count; seed++) {
        void *f = NULL;
        assert_ok(setup(&f));
        struct world w = {.f = f, .seed = seed};
        one_history(&w);
        bound += w.bound;
        rivals += w.rivals;
        assert_ok(teardown(&f));
    }
    print_message("%u pods were bound, in %u steps with two schedulers\n", bound, rivals);
    assert_true(one != NULL || (bound > 100 && rivals > 10));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(histories)};
    return RUN_TESTS(tests);
}
