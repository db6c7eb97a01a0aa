/* Who is behind a Service, how many pods there are, and how many may be disturbed: what is written says what pods are,
 * no address is given twice, and evictions leave as many pods as a budget asks for. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_SERVICES_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_SERVICES_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#define BALANCED 5 /* Services that may want an address */
#define ADDRESSES 3
#define GUARDED 5
#define GUARDED_MIN 3
#define BUSY_MIN 2
#define BUSY_MAX 8
#define BUSY_MILLI 100 /* that each pod of `busy` shall use */
#define TEMPLATE(app, labels, spec)                                                                                    \
    "'template':{'metadata':{'labels':{'app':'" app "'" labels "}},'spec':{" spec                                      \
    "'containers':[{'name':'c','image':'i:1','resources':{'requests':{'cpu':'100m'}}}]}}"
#define SET(app, replicas, spec)                                                                                       \
    "{'metadata':{'name':'" app "'},'spec':{'replicas':" replicas ",'selector':{'matchLabels':{'app':'" app            \
    "'}}," TEMPLATE(app, "", spec) "}}"

static void services_begin(struct world *w)
{
    post(w, CORE "/replicationcontrollers",
         "{'metadata':{'name':'old'},'spec':{'replicas':4,'selector':{'app':'old'}," TEMPLATE("old", ",'flips':'yes'",
                                                                                              "") "}}");
    post(w, CORE "/services", "{'metadata':{'name':'old'},'spec':{'selector':{'app':'old'},'ports':[{'port':80}]}}");
    post(w, CORE "/services", "{'metadata':{'name':'outside'},'spec':{'ports':[{'port':80}]}}");
    post(w, CORE "/endpoints", "{'metadata':{'name':'outside'}}");
    post(w, APPS "/deployments", SET("guard", "5", "'nodeSelector':{'steady':'yes'},"));
    post(w, "/apis/policy/v1/namespaces/default/poddisruptionbudgets",
         "{'metadata':{'name':'guard'},'spec':{'minAvailable':%d,'selector':{'matchLabels':{'app':'guard'}}}}",
         GUARDED_MIN);
    post(w, APPS "/deployments", SET("busy", "2", "'nodeSelector':{'steady':'yes'},"));
    post(w, "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers",
         "{'metadata':{'name':'busy'},'spec':{'scaleTargetRef':{'apiVersion':'apps/"
         "v1','kind':'Deployment','name':'busy'},'minReplicas':%d,"
         "'maxReplicas':%d,'behavior':{'scaleDown':{'stabilizationWindowSeconds':0}},'metrics':[{'type':'Resource','"
         "resource':{'name':'cpu',"
         "'target':{'type':'AverageValue','averageValue':'%dm'}}}]}}",
         BUSY_MIN, BUSY_MAX, BUSY_MILLI);
}

static void change_balanced(struct world *w)
{
    const unsigned n = (unsigned)below(&w->sim, BALANCED);
    char body[128];
    (void)snprintf(body, sizeof body,
                   "{'metadata':{'name':'lb-%u'},'spec':{'type':'LoadBalancer','ports':[{'port':80}]}}", n);
    if (try(w, body, "POST " CORE "/services") == 201)
        return;
    if (chance(w, 2))
        (void)try(w, "", "DELETE " CORE "/services/lb-%u", n);
    else
        (void)try(w, chance(w, 2) ? "{'spec':{'type':'ClusterIP'}}" : "{'spec':{'type':'LoadBalancer'}}",
                  "PATCH " CORE "/services/lb-%u", n);
}

static void services_change(struct world *w)
{
    char body[256];
    (void)snprintf(body, sizeof body, "{'spec':{'replicas':%u}}", 2 + (unsigned)below(&w->sim, 5));
    (void)try(w, body, "PATCH " CORE "/replicationcontrollers/old");
    if (chance(w, 3))
        (void)try(w, "", "DELETE " CORE "/services/old");
    (void)try(w, "{'metadata':{'name':'old'},'spec':{'selector':{'app':'old'},'ports':[{'port':80}]}}",
              "POST " CORE "/services");
    (void)snprintf(body, sizeof body,
                   "{'subsets':[{'addresses':[{'ip':'192.0.2.%u'},{'ip':'192.0.2.%u'}],'ports':[{'port':%u}]}]}",
                   (unsigned)below(&w->sim, 9) + 1, (unsigned)below(&w->sim, 9) + 10, (unsigned)below(&w->sim, 3) + 80);
    (void)try(w, body, "PATCH " CORE "/endpoints/outside");
    for (int i = 0; i < 4; i++)
        change_balanced(w);
    w->load = 50 + (unsigned)below(&w->sim, 1000);
}

static bool has_app(const struct seen *pod, const char *app) { return slice_is(label_of(pod, "app"), app); }

/* One of the pods is not ready from now on. */
static void services_finish(struct world *w)
{
    char name[80] = "";
    struct seen *pod;
    for (size_t at = 0; (pod = next(w, PODS, &at)) != NULL;)
        if (has_app(pod, "old") && is_ready(pod))
            (void)snprintf(name, sizeof name, "%.*s", SLICE_ARGS(name_of(pod)));
    if (name[0] == '\0') /* the pods change their readiness at random */
        return;
    (void)try(w, "{'status':{'conditions':[{'type':'Ready','status':'False'}]}}", "PATCH " CORE "/pods/%s/status",
              name);
}

/* --- evictions --- */

static unsigned count_ready(struct world *w, const char *app)
{
    struct seen *pod;
    unsigned n = 0;
    for (size_t at = 0; (pod = next(w, PODS, &at)) != NULL;)
        n += has_app(pod, app) && is_ready(pod) && !pod->gone;
    return n;
}

/* Somebody wants all of them to go at once. */
static void services_live(struct world *w)
{
    struct seen *pod;
    char names[GUARDED * 2][80];
    size_t n = 0;
    if (w->finished || !chance(w, 200))
        return;
    for (size_t at = 0; n < ARRAY_LEN(names) && (pod = next(w, PODS, &at)) != NULL;)
        if (has_app(pod, "guard"))
            (void)snprintf(names[n++], sizeof names[0], "%.*s", SLICE_ARGS(name_of(pod)));
    while (n > 0)
        (void)try(w, "{}", "POST " CORE "/pods/%s/eviction", names[--n]);
}

/* --- judging --- */

/* A deleted Service that others hold has let go of it with the annotation. */
static struct slice address_of(const struct seen *service)
{
    const bool has = service->going == 0 || annotation_of(service, "keelson.io/load-balancer-node").data != NULL;
    return json_string_at(json_element(has ? json_at(service->tree, "status.loadBalancer.ingress") : NULL, 0), "ip");
}

static void services_judge(struct world *w, enum kind kind, const struct seen *o)
{
    struct seen *other;
    for (size_t at = 0;
         kind == SERVICES && !o->gone && address_of(o).size > 0 && (other = next(w, SERVICES, &at)) != NULL;)
        if (other != o && slice_equal(address_of(other), address_of(o)))
            broken(&w->sim, "%.*s and %.*s have one address", SLICE_ARGS(name_of(o)), SLICE_ARGS(name_of(other)));
    if (kind == PODS && has_app(o, "guard")) {
        const unsigned ready = count_ready(w, "guard");
        w->guarded |= ready == GUARDED;
        if (w->guarded && ready < GUARDED_MIN)
            broken(&w->sim, "evictions leave %u pods, not %u", ready, GUARDED_MIN);
    }
    if (kind == DEPLOYMENTS && slice_is(name_of(o), "busy")) {
        const int64_t wanted = json_int_at(o->tree, "spec.replicas", 0);
        if (wanted < BUSY_MIN || wanted > BUSY_MAX)
            broken(&w->sim, "the autoscaler wants %lld pods", (long long)wanted);
    }
}

/* Addresses, each with + or - for ready or not, in their order. */
struct addresses {
    char *list[32];
    size_t count;
};

static void add_address(struct addresses *a, struct slice ip, bool ready)
{
    assert_true(a->count < ARRAY_LEN(a->list));
    a->list[a->count++] = mem_printf("%.*s%c ", SLICE_ARGS(ip), ready ? '+' : '-');
}

static int by_text(const void *x, const void *y) { return strcmp(*(char *const *)x, *(char *const *)y); }

static void print_addresses(struct addresses *a, char ret[512])
{
    qsort(a->list, a->count, sizeof a->list[0], by_text);
    ret[0] = '\0';
    for (size_t i = 0; i < a->count; i++) {
        (void)strncat(ret, a->list[i], 511 - strlen(ret));
        mem_free(a->list[i]);
    }
}

static void addresses_of_pods(struct world *w, const char *app, char ret[512])
{
    struct addresses a = {.count = 0};
    struct seen *pod;
    for (size_t at = 0; (pod = next(w, PODS, &at)) != NULL;)
        if (has_app(pod, app) && json_at(pod->tree, "status.podIP") != NULL && pod->going == 0)
            add_address(&a, json_string_at(pod->tree, "status.podIP"), is_ready(pod));
    print_addresses(&a, ret);
}

static void addresses_of_slices(struct world *w, const char *service, char ret[512])
{
    struct addresses a = {.count = 0};
    struct seen *slice;
    for (size_t at = 0; (slice = next(w, SLICES, &at)) != NULL;) {
        struct json_iterator i = json_iterate(json_at(slice->tree, "endpoints"));
        while (slice_is(label_of(slice, "kubernetes.io/service-name"), service) && json_next(&i))
            add_address(&a, json_string(json_element(json_at(i.value, "addresses"), 0)),
                        json_bool_at(i.value, "conditions.ready", true));
    }
    print_addresses(&a, ret);
}

static void addresses_of_endpoints(struct world *w, const char *name, char ret[512])
{
    static const char *const lists[] = {"addresses", "notReadyAddresses"};
    struct addresses a = {.count = 0};
    const struct seen *endpoints = find(w, ENDPOINTS, "default/%s", name);
    struct json_iterator i = json_iterate(endpoints == NULL ? NULL : json_at(endpoints->tree, "subsets"));
    while (json_next(&i))
        for (size_t k = 0; k < ARRAY_LEN(lists); k++) {
            struct json_iterator one = json_iterate(json_get(i.value, lists[k]));
            while (json_next(&one))
                add_address(&a, json_string_at(one.value, "ip"), k == 0);
        }
    print_addresses(&a, ret);
}

static const char *balanced_left(struct world *w)
{
    struct seen *o;
    unsigned wants = 0, has = 0;
    for (size_t at = 0; (o = next(w, SERVICES, &at)) != NULL;) {
        const bool balanced = slice_is(json_string_at(o->tree, "spec.type"), "LoadBalancer");
        wants += balanced;
        has += address_of(o).size > 0;
        if (!balanced && address_of(o).size > 0)
            return because(w, "%.*s keeps an address", SLICE_ARGS(name_of(o)));
    }
    return has == MIN(wants, (unsigned)ADDRESSES) ? NULL : because(w, "%u of %u Services have an address", has, wants);
}

static const char *budget_left(struct world *w)
{
    static const char *const counts[] = {"currentHealthy", "desiredHealthy", "expectedPods", "disruptionsAllowed"};
    const int64_t is[] = {GUARDED, GUARDED_MIN, GUARDED, GUARDED - GUARDED_MIN};
    const struct json *status = json_at(find(w, BUDGETS, "default/guard")->tree, "status");
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        if (json_int_at(status, counts[i], -1) != is[i])
            return because(w, "%s of the budget is %lld", counts[i], (long long)json_int_at(status, counts[i], -1));
    return NULL;
}

/* A tenth more or less than each pod shall use moves nothing. */
static const char *autoscaler_left(struct world *w)
{
    const int64_t pods = json_int_at(find(w, DEPLOYMENTS, "default/busy")->tree, "spec.replicas", 0);
    const int64_t needed = ((int64_t)w->load + BUSY_MILLI - 1) / BUSY_MILLI, each = w->load / MAX(pods, INT64_C(1));
    const int64_t wanted = MIN(MAX(needed, (int64_t)BUSY_MIN), (int64_t)BUSY_MAX);
    const bool tolerable = each * 10 <= BUSY_MILLI * 11 && each * 10 >= BUSY_MILLI * 9;
    return pods == wanted || tolerable
               ? NULL
               : because(w, "%lld pods share a load of %u: %.*s", (long long)pods, w->load,
                         SLICE_ARGS(json_string_at(
                             condition_in(find(w, AUTOSCALERS, "default/busy")->tree, "ScalingActive"), "message")));
}

static const char *services_left(struct world *w)
{
    char pods[512], is[512];
    const struct json *old = find(w, REPLICATIONS, "default/old")->tree;
    addresses_of_pods(w, "old", pods);
    addresses_of_slices(w, "old", is);
    if (strcmp(pods, is) != 0)
        return because(w, "the slices have %.200s, the pods are %.200s", is, pods);
    addresses_of_endpoints(w, "old", is);
    if (strcmp(pods, is) != 0)
        return because(w, "the Endpoints have %.200s, the pods are %.200s", is, pods);
    addresses_of_endpoints(w, "outside", pods);
    addresses_of_slices(w, "outside", is);
    if (strcmp(pods, is) != 0)
        return because(w, "the mirrored slices have %.200s, the Endpoints %.200s", is, pods);
    if (json_int_at(old, "status.replicas", 0) != json_int_at(old, "spec.replicas", -1) ||
        json_int_at(old, "status.readyReplicas", 0) != count_ready(w, "old"))
        return "the replication controller does not say what it has";
    const char *why = balanced_left(w);
    why = why != NULL ? why : budget_left(w);
    return why != NULL ? why : autoscaler_left(w);
}

static const struct subject subject_services = {.begin = services_begin,
                                                .change = services_change,
                                                .live = services_live,
                                                .judge = services_judge,
                                                .finish = services_finish,
                                                .left = services_left};

/* --- what the agents say of `busy` when the apiserver asks them --- */

struct summary {
    struct world *w;
    struct http_call *call;
    struct timer timer;
};

static void summary_answer(struct timer *t)
{
    struct summary *s = container_of(t, struct summary, timer);
    struct world *w = s->w;
    struct http_call *call = s->call;
    const unsigned pods = MAX(count_ready(w, "busy"), 1U);
    char now[TIME_TEXT_MAX], node[32];
    struct seen *pod;
    const char *separator = "";
    time_format(now_us(w), 0, now);
    (void)snprintf(node, sizeof node, "n%ld", strtol(strstr(call->url, "10.0.0.") + 7, NULL, 10) - 1);
    buf_append_str(&call->response, "{\"node\":{\"nodeName\":\"n\"},\"pods\":[");
    for (size_t at = 0; (pod = next(w, PODS, &at)) != NULL;) {
        if (!has_app(pod, "busy") || !slice_is(json_string_at(pod->tree, "spec.nodeName"), node))
            continue;
        buf_printf(&call->response,
                   "%s{\"podRef\":{\"name\":\"%.*s\",\"namespace\":\"default\"},\"containers\":[{\"name\":\"c\","
                   "\"cpu\":{\"time\":\"%s\","
                   "\"usageNanoCores\":%u000000,\"windowMilliseconds\":15000},\"memory\":{\"workingSetBytes\":2048}}]}",
                   separator, SLICE_ARGS(name_of(pod)), now, w->load / pods);
        separator = ",";
    }
    buf_append_str(&call->response, "]}");
    mem_free(s);
    call->impl = NULL;
    call->http_status = 200;
    call->done(call, 0, NULL);
}

static bool is_for_agent(const struct http_call *call) { return strstr(call->url, ":10250/") != NULL; }

static void agents_start(void *impl, struct http_call *call)
{
    struct world *w = impl;
    if (!is_for_agent(call)) {
        direct_http_start(&w->sim.http, call);
        return;
    }
    struct summary *s = NEW(struct summary);
    *s = (struct summary){.w = w, .call = call};
    call->impl = s;
    timer_init(&s->timer, summary_answer);
    loop_timer_start(&w->sim.f->d.env.loop, &s->timer, 1);
}

/* An agent's answer is on its way. */
static void agents_cancel(void *impl, struct http_call *call)
{
    if (!is_for_agent(call))
        direct_http_cancel(&((struct world *)impl)->sim.http, call);
}

static const struct http_client_ops agents_ops = {agents_start, agents_cancel};

#endif
