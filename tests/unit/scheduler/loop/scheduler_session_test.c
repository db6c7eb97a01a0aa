/* The scheduler beside an apiserver, in virtual time. The test plays the controllers of volumes. */
#include "tests/support/api/direct_http.h"

#include "apiserver/cache/registry.h"
#include "apiserver/request/request.h"
#include "common/kube/client/client.h"
#include "common/kube/decision.h"
#include "controllers/engine/runtime.h"
#include "scheduler/loop/backlog.h"
#include "scheduler/loop/report.h"
#include "scheduler/scheduler.h"
#include "scheduler/loop/session.h"
#include "tests/support/api/fake_http.h"

#define CLAIMS "/api/v1/namespaces/default/persistentvolumeclaims"
#define PODS "/api/v1/namespaces/default/pods"
#define VOLUMES "/api/v1/persistentvolumes"

struct world {
    struct fixture *f;
    struct direct_http http;
    struct kube_client *client;
    const char *config; /* of the scheduler; NULL: the defaults */
    struct scheduler_config scheduling;
    struct http_client apiserver; /* who answers what is not for the extender */
    struct fake_http extender;
    struct buf asked;    /* the last question to the extender */
    const char *victims; /* its answer about them */
    struct scheduler_session *scheduler;
    unsigned open;
    const char *refused; /* requests whose path ends so get 403; NULL: none */
};

static void make(struct fixture *f, const char *line, const char *format, ...)
{
    va_list args;
    char text[2048];
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    int status = ask(f, line, text, NULL, NULL);
    if (status != 200 && status != 201)
        fail_msg("%s: %d", line, status);
}

/* --- an extender that wants no pod on n1, and likes n3 --- */

#define EXTENDER "http://extender"

static int extend(void *arg, const struct http_call *c, struct buf *out)
{
    struct world *w = arg;
    if (strstr(c->url, "/api/v1/") != NULL) {
        buf_append_str(out, "{\"kind\":\"Status\",\"status\":\"Failure\",\"reason\":\"Forbidden\",\"code\":403}");
        return 403;
    }
    if (strstr(c->url, "/down/") != NULL)
        return ERR_UNAVAILABLE;
    buf_reset(&w->asked);
    buf_append_slice(&w->asked, c->body);
    if (strstr(c->url, "/bind") != NULL) {
        buf_append_str(out, "{}");
        return 200;
    }
    if (strstr(c->url, "/preempt") != NULL) {
        buf_append_str(out, w->victims);
        return 200;
    }
    assert_non_null(memmem(c->body.data, c->body.size, "\"name\":\"p\"", 10));
    if (strstr(c->url, "/filter") != NULL) /* as Go writes it */
        buf_append_str(out, "{\"Nodes\":null,\"NodeNames\":[\"n2\",\"n3\"],\"FailedNodes\":{\"n1\":\"too hot\"}}");
    else
        buf_append_str(out, "[{\"host\":\"n2\",\"score\":1},{\"host\":\"n3\",\"score\":10}]");
    return 200;
}

static bool is_mocked(const struct world *w, const struct http_call *c)
{
    const struct slice path = slice_of(c->url, strcspn(c->url, "?"));
    return (w->refused != NULL && slice_has_suffix(path, slice_str(w->refused))) ||
           strncmp(c->url, EXTENDER, strlen(EXTENDER)) == 0;
}

static void route(void *impl, struct http_call *c)
{
    struct world *w = impl;
    if (is_mocked(w, c))
        fake_start(&w->extender, c);
    else
        http_call_start(&w->apiserver, c);
}

static void route_cancel(void *impl, struct http_call *c)
{
    struct world *w = impl;
    if (is_mocked(w, c))
        fake_cancel(&w->extender, c);
    else
        http_call_cancel(&w->apiserver, c);
}

static const struct http_client_ops router = {route, route_cancel};

static void start(struct world *w)
{
    const char *endpoint = "https://system:kube-scheduler";
    direct_http_init(&w->http, w->f);
    w->apiserver = w->f->d.env.http;
    w->extender = (struct fake_http){.loop = &w->f->d.env.loop, .answer = extend, .arg = w};
    w->f->d.env.http = (struct http_client){&router, w};
    w->client = kube_client_new(
        &w->f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    if (w->config != NULL)
        assert_ok(scheduler_config_read(slice_str(w->config), &w->scheduling, NULL));
    else
        scheduler_config_default(&w->scheduling, "default-scheduler");
    w->scheduler = scheduler_session_new(&w->f->d.env, w->client, &w->scheduling);
    direct_run_ms(&w->f->d, 500);
}

static void closed(void *arg) { ((struct world *)arg)->open--; }

static void stop(struct world *w)
{
    w->open = 2;
    scheduler_session_close(w->scheduler, closed, w);
    direct_run_ms(&w->f->d, 100);
    assert_int_equal(w->open, 1);
    scheduler_config_release(&w->scheduling);
    kube_client_close(w->client, closed, w);
    direct_run_ms(&w->f->d, 100);
    assert_int_equal(w->open, 0);
    buf_release(&w->asked);
}

/* A new node is tainted until the controllers see it ready. */
static void add_node(struct fixture *f, const char *name)
{
    char line[128];
    make(f, "POST /api/v1/nodes",
         "{'metadata':{'name':'%s','labels':{'host':'%s'}},'status':{'allocatable':{'cpu':'4','memory':'4Gi',"
         "'pods':'9'}}}",
         name, name);
    (void)snprintf(line, sizeof line, "PATCH /api/v1/nodes/%s", name);
    make(f, line, "{'spec':{'taints':null}}");
}

static void add_volume(struct fixture *f, const char *name, const char *node)
{
    char line[128];
    make(f, "POST " VOLUMES,
         "{'metadata':{'name':'%s'},'spec':{'capacity':{'storage':'1Gi'},'accessModes':['ReadWriteOnce'],"
         "'storageClassName':'local','local':{'path':'/x'},'nodeAffinity':{'required':{'nodeSelectorTerms':["
         "{'matchExpressions':[{'key':'host','operator':'In','values':['%s']}]}]}}}}",
         name, node);
    (void)snprintf(line, sizeof line, "PATCH " VOLUMES "/%s/status", name);
    make(f, line, "{'status':{'phase':'Available'}}");
}

static void add_claim(struct fixture *f, const char *name)
{
    make(f, "POST " CLAIMS,
         "{'metadata':{'name':'%s'},'spec':{'storageClassName':'local','accessModes':['ReadWriteOnce'],"
         "'resources':{'requests':{'storage':'1Gi'}}}}",
         name);
}

static void add_pod(struct fixture *f, const char *name, const char *claim)
{
    make(f, "POST " PODS,
         "{'metadata':{'name':'%s'},'spec':{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'v',"
         "'persistentVolumeClaim':{'claimName':'%s'}}]}}",
         name, claim);
}

static void add_class(struct fixture *f, const char *provisioner)
{
    make(f, "POST /apis/storage.k8s.io/v1/storageclasses",
         "{'metadata':{'name':'local'},'provisioner':'%s','volumeBindingMode':'WaitForFirstConsumer'}", provisioner);
}

/* What the controllers do when they see a volume's claimRef. */
static void bind_claim(struct fixture *f, const char *claim, const char *volume)
{
    char line[128];
    (void)snprintf(line, sizeof line, "PATCH " CLAIMS "/%s", claim);
    make(f, line, "{'spec':{'volumeName':'%s'}}", volume);
    (void)snprintf(line, sizeof line, "PATCH " CLAIMS "/%s/status", claim);
    make(f, line, "{'status':{'phase':'Bound'}}");
}

static void assert_at(struct fixture *f, const char *object, const char *path, const char *expected)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    char line[256];
    (void)snprintf(line, sizeof line, "GET %s", object);
    assert_int_equal(ask(f, line, "", d, &v), 200);
    struct slice got = json_string_at(v, path);
    if (!slice_is(got, expected))
        fail_msg("%s %s: '%.*s', not '%s'", object, path, SLICE_ARGS(got), expected);
    json_doc_free(d);
}

static void begin(struct world *w, void **state, const char *provisioner)
{
    *w = (struct world){.f = *state};
    add_node(w->f, "n1");
    add_node(w->f, "n2");
    add_class(w->f, provisioner);
}

static void two_pods_want_one_volume(void **state)
{
    struct world w;
    begin(&w, state, "kubernetes.io/no-provisioner");
    add_volume(w.f, "v", "n2");
    add_claim(w.f, "a");
    add_claim(w.f, "b");
    start(&w);
    add_pod(w.f, "first", "a");
    add_pod(w.f, "second", "b");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, VOLUMES "/v", "spec.claimRef.name", "a");
    assert_at(w.f, PODS "/first", "spec.nodeName", "");
    /* Nobody waits for a pod that waits. */
    make(w.f, "POST " PODS, "{'metadata':{'name':'plain'},'spec':{'containers':[{'name':'c','image':'i:1'}]}}");
    direct_run_ms(&w.f->d, 100);
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    assert_int_equal(ask(w.f, "GET " PODS "/plain", "", d, &v), 200);
    assert_true(json_string_at(v, "spec.nodeName").size > 0);
    json_doc_free(d);
    bind_claim(w.f, "a", "v");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, PODS "/first", "spec.nodeName", "n2");
    assert_at(w.f, PODS "/second", "spec.nodeName", "");
    add_volume(w.f, "w", "n1");
    direct_run_ms(&w.f->d, 2000);
    assert_at(w.f, VOLUMES "/w", "spec.claimRef.name", "b");
    bind_claim(w.f, "b", "w");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, PODS "/second", "spec.nodeName", "n1");
    stop(&w);
}

/* Whoever comes next finds what was written, and goes on with it. */
static void a_scheduler_ends_between_its_write_and_the_binding(void **state)
{
    struct world w;
    begin(&w, state, "kubernetes.io/no-provisioner");
    add_volume(w.f, "v", "n2");
    add_claim(w.f, "a");
    start(&w);
    add_pod(w.f, "p", "a");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, VOLUMES "/v", "spec.claimRef.name", "a");
    stop(&w);
    add_volume(w.f, "another", "n1");
    start(&w);
    assert_at(w.f, PODS "/p", "spec.nodeName", "");
    bind_claim(w.f, "a", "v");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, PODS "/p", "spec.nodeName", "n2");
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    assert_int_equal(ask(w.f, "GET " VOLUMES "/another", "", d, &v), 200);
    assert_null(json_at(v, "spec.claimRef"));
    json_doc_free(d);
    stop(&w);
}

#define SELECTED "volume.kubernetes.io/selected-node"

static bool selected(struct fixture *f, const char *node)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    assert_int_equal(ask(f, "GET " CLAIMS "/a", "", d, &v), 200);
    bool is = slice_is(json_string(json_get(json_at(v, "metadata.annotations"), SELECTED)), node);
    json_doc_free(d);
    return is;
}

static void a_provisioner_cannot_make_a_volume_there(void **state)
{
    struct world w;
    begin(&w, state, "example.com/disk");
    add_claim(w.f, "a");
    start(&w);
    add_pod(w.f, "p", "a");
    direct_run_ms(&w.f->d, 100);
    const char *first = selected(w.f, "n1") ? "n1" : "n2", *other = first[1] == '1' ? "n2" : "n1";
    assert_true(selected(w.f, first));
    char line[64];
    (void)snprintf(line, sizeof line, "PATCH /api/v1/nodes/%s", first);
    make(w.f, line, "{'spec':{'unschedulable':true}}");
    make(w.f, "PATCH " CLAIMS "/a", "{'metadata':{'annotations':{'" SELECTED "':null}}}");
    direct_run_ms(&w.f->d, 2000);
    assert_true(selected(w.f, other));
    /* Ten minutes are enough, and the claim stays where it is. */
    direct_run_ms(&w.f->d, 602000);
    assert_at(w.f, PODS "/p", "spec.nodeName", "");
    assert_true(selected(w.f, other));
    /* A pod that goes waits for nothing. */
    assert_int_equal(ask(w.f, "DELETE " PODS "/p?gracePeriodSeconds=0", "", NULL, NULL), 200);
    direct_run_ms(&w.f->d, 100);
    stop(&w);
}

#define CONFIG(more)                                                                                                   \
    "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, extenders: [" more "]}"
#define ASKED "filterVerb: filter, prioritizeVerb: prioritize, weight: 5, nodeCacheCapable: true"

static void place_one(void **state, const char *config, const char *path, const char *expected)
{
    struct world w = {.f = *state, .config = config};
    add_node(w.f, "n1");
    add_node(w.f, "n2");
    add_node(w.f, "n3");
    start(&w);
    make(w.f, "POST " PODS, "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i:1'}]}}");
    direct_run_ms(&w.f->d, 500);
    assert_at(w.f, PODS "/p", path, expected);
    stop(&w);
}

static void an_extender_chooses(void **state)
{
    place_one(state, CONFIG("{urlPrefix: '" EXTENDER "', " ASKED "}"), "spec.nodeName", "n3");
}

static void an_extender_that_is_not_needed_is_down(void **state)
{
    place_one(
        state,
        CONFIG("{urlPrefix: '" EXTENDER "/down', ignorable: true, " ASKED "}, {urlPrefix: '" EXTENDER "', " ASKED "}"),
        "spec.nodeName", "n3");
}

static void an_extender_that_is_needed_is_down(void **state)
{
    place_one(state, CONFIG("{urlPrefix: '" EXTENDER "/down', " ASKED "}"), "spec.nodeName", "");
}

static void an_extender_of_another_resource(void **state)
{
    place_one(state,
              CONFIG("{urlPrefix: '" EXTENDER "/down', managedResources: [{name: example.com/gpu}], " ASKED "}, "
                     "{urlPrefix: '" EXTENDER "', " ASKED "}"),
              "spec.nodeName", "n3");
}

/* No node has the resource that only the extender counts. */
static void an_extender_counts_alone(void **state)
{
    struct world w = {.f = *state,
                      .config = CONFIG("{urlPrefix: '" EXTENDER "', managedResources: [{name: example.com/gpu, "
                                       "ignoredByScheduler: true}], " ASKED "}")};
    add_node(w.f, "n2");
    add_node(w.f, "n3");
    start(&w);
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i:1','resources':{'limits':{"
         "'example.com/gpu':'1'}}}]}}");
    direct_run_ms(&w.f->d, 500);
    assert_at(w.f, PODS "/p", "spec.nodeName", "n3");
    stop(&w);
}

#define BINDS "nodeCacheCapable: true, bindVerb: bind"

static void an_extender_binds(void **state)
{
    struct world w = {.f = *state, .config = CONFIG("{urlPrefix: '" EXTENDER "/', " BINDS "}")};
    add_node(w.f, "n1");
    start(&w);
    make(w.f, "POST " PODS, "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i:1'}]}}");
    direct_run_ms(&w.f->d, 500);
    assert_at(w.f, PODS "/p", "spec.nodeName", ""); /* this one only says so */
    assert_non_null(strstr(w.asked.data, "{\"PodName\":\"p\",\"PodNamespace\":\"default\",\"PodUID\":\""));
    assert_non_null(strstr(w.asked.data, "\",\"Node\":\"n1\"}"));
    make(w.f, "POST " PODS "/p/binding", "{'target':{'kind':'Node','name':'n1'}}");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, PODS "/p", "spec.nodeName", "n1");
    stop(&w);
}

/* Does a pod of that name get a node? */
static void place_another(void **state, const char *name, const char *config, bool expected)
{
    struct world w = {.f = *state, .config = config};
    struct json_doc *d = json_doc_new();
    struct json *pod = NULL;
    char line[64];
    start(&w);
    make(w.f, "POST " PODS, "{'metadata':{'name':'%s'},'spec':{'containers':[{'name':'c','image':'i:1'}]}}", name);
    direct_run_ms(&w.f->d, 500);
    (void)snprintf(line, sizeof line, "GET " PODS "/%s", name);
    assert_int_equal(ask(w.f, line, "", d, &pod), 200);
    assert_int_equal(json_string_at(pod, "spec.nodeName").size > 0, expected);
    json_doc_free(d);
    stop(&w);
}

static void an_extender_that_may_fail_does_not_bind(void **state)
{
    add_node(*state, "n1");
    place_another(state, "q", CONFIG("{urlPrefix: '" EXTENDER "/down', ignorable: true, " BINDS "}"), true);
    place_another(state, "r", CONFIG("{urlPrefix: '" EXTENDER "/down', " BINDS "}"), false);
}

static void take_uid(struct fixture *f, const char *pod, char ret[64])
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    char line[64];
    (void)snprintf(line, sizeof line, "GET " PODS "/%s", pod);
    assert_int_equal(ask(f, line, "", d, &v), 200);
    (void)snprintf(ret, 64, "%.*s", SLICE_ARGS(json_string_at(v, "metadata.uid")));
    json_doc_free(d);
}

static bool is_leaving(struct fixture *f, const char *pod)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    char line[64];
    (void)snprintf(line, sizeof line, "GET " PODS "/%s", pod);
    const int status = ask(f, line, "", d, &v);
    const bool leaves = status == 404 || json_at(v, "metadata.deletionTimestamp") != NULL;
    json_doc_free(d);
    return leaves;
}

static void preempt(void **state, const char *config, const char *names, const char *expected)
{
    struct world w = {.f = *state, .config = config};
    char uid[64], answer[256];
    add_node(w.f, "n1");
    add_node(w.f, "n2");
    make(w.f, "POST /apis/scheduling.k8s.io/v1/priorityclasses", "{'metadata':{'name':'high'},'value':100}");
    for (int i = 1; i <= 2; i++)
        make(w.f, "POST " PODS,
             "{'metadata':{'name':'low-%d'},'spec':{'nodeName':'n%d','containers':[{'name':'c','image':'i:1',"
             "'resources':{'requests':{'cpu':'3'}}}]}}",
             i, i);
    take_uid(w.f, names, uid);
    (void)snprintf(answer, sizeof answer, "{\"NodeNameToMetaVictims\":{\"n%c\":{\"Pods\":[{\"UID\":\"%s\"}]}}}",
                   names[4], uid);
    w.victims = answer;
    start(&w);
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'p'},'spec':{'priorityClassName':'high','containers':[{'name':'c','image':'i:1',"
         "'resources':{'requests':{'cpu':'2'}}}]}}");
    direct_run_ms(&w.f->d, 500);
    assert_non_null(strstr(w.asked.data, expected));
    assert_int_equal(is_leaving(w.f, "low-1"), strcmp(names, "low-1") == 0);
    assert_int_equal(is_leaving(w.f, "low-2"), strcmp(names, "low-2") == 0);
    assert_at(w.f, PODS "/p", "status.nominatedNodeName", names[4] == '1' ? "n1" : "n2");
    stop(&w);
}

static void add_pod_with_cpus(struct fixture *f, const char *name, const char *fields, int cpus)
{
    make(f, "POST " PODS,
         "{'metadata':{'name':'%s'},'spec':{%s'containers':[{'name':'c','image':'i:1',"
         "'resources':{'requests':{'cpu':'%d'}}}]}}",
         name, fields, cpus);
    direct_run_ms(&f->d, 500);
}

/* The first victim's end gives the preemptor another cycle, in which it does not fit yet. */
static void a_preemptor_keeps_its_capacity_while_victims_terminate(void **state)
{
    struct world w = {.f = *state};
    add_node(w.f, "n1");
    make(w.f, "POST /apis/scheduling.k8s.io/v1/priorityclasses", "{'metadata':{'name':'high'},'value':100}");
    add_pod_with_cpus(w.f, "low-1", "'nodeName':'n1',", 2);
    add_pod_with_cpus(w.f, "low-2", "'nodeName':'n1',", 2);
    start(&w);
    add_pod_with_cpus(w.f, "p", "'priorityClassName':'high',", 4);
    assert_true(is_leaving(w.f, "low-1") && is_leaving(w.f, "low-2"));
    make(w.f, "DELETE " PODS "/low-1", "{'gracePeriodSeconds':0}");
    direct_run_ms(&w.f->d, 15000);
    add_pod_with_cpus(w.f, "replacement", "", 2);
    assert_at(w.f, PODS "/replacement", "spec.nodeName", "");
    make(w.f, "DELETE " PODS "/low-2", "{'gracePeriodSeconds':0}");
    direct_run_ms(&w.f->d, 15000);
    assert_at(w.f, PODS "/p", "spec.nodeName", "n1");
    stop(&w);
}

#define PREEMPTS CONFIG("{urlPrefix: '" EXTENDER "', preemptVerb: preempt, nodeCacheCapable: true}")

static void an_extender_names_the_first(void **state)
{
    preempt(state, PREEMPTS, "low-1", "\"NodeNameToMetaVictims\":{\"n1\":{\"Pods\":[{\"UID\":\"");
}

static void an_extender_names_the_second(void **state)
{
    preempt(state, PREEMPTS, "low-2", "\"NodeNameToVictims\":null");
}

/* One that knows no pods is told all of them. */
static void an_extender_is_shown_the_victims(void **state)
{
    preempt(state, CONFIG("{urlPrefix: '" EXTENDER "', preemptVerb: preempt}"), "low-2", "\"image\":\"i:1\"");
}

/* The one event of that pod, and how many there are. */
static size_t event_of(struct fixture *f, const char *pod, struct json_doc *d, struct json **ret)
{
    struct json *list = NULL;
    char line[256];
    (void)snprintf(line, sizeof line, "GET /api/v1/namespaces/default/events?fieldSelector=involvedObject.name%%3D%s",
                   pod);
    assert_int_equal(ask(f, line, "", d, &list), 200);
    *ret = json_element(json_get(list, "items"), 0);
    return json_size(json_get(list, "items"));
}

static void assert_told(struct fixture *f, const char *pod, int64_t count, const char *words)
{
    struct json_doc *d = json_doc_new();
    struct json *event = NULL;
    assert_int_equal(event_of(f, pod, d, &event), 1);
    assert_int_equal(json_int_at(event, "count", 0), count);
    assert_null(json_at(event, "metadata.annotations"));
    char *line = mem_printf("GET " SCHEDULER_DECISION_PATH "/api/v1/namespaces/default/events/%.*s",
                            SLICE_ARGS(json_string_at(event, "metadata.name")));
    struct json *decision = NULL;
    struct buf text = {0};
    assert_int_equal(ask(f, line, "", d, &decision), 200);
    json_print(decision, &text);
    if (strstr(text.data, words) == NULL)
        fail_msg("'%s' is not in %s", words, text.data);
    buf_release(&text);
    mem_free(line);
    json_doc_free(d);
}

/* What is said of pods that have their nodes waits for its turn, and is said. */
static void each_of_many_pods_is_told_its_node(void **state)
{
    enum { MANY = 4 * REPORT_PATIENT_MAX };
    struct world w;
    begin(&w, state, "kubernetes.io/no-provisioner");
    start(&w);
    for (int i = 0; i < MANY; i++)
        make(w.f, "POST " PODS, "{'metadata':{'name':'p%d'},'spec':{'containers':[{'name':'c','image':'i:1'}]}}", i);
    direct_run_ms(&w.f->d, 1000);
    for (int i = 0; i < MANY; i++) {
        struct json_doc *d = json_doc_new();
        struct json *event = NULL;
        char name[16];
        (void)snprintf(name, sizeof name, "p%d", i);
        assert_int_equal(event_of(w.f, name, d, &event), 1);
        assert_true(slice_is(json_string_at(event, "reason"), "Scheduled"));
        json_doc_free(d);
    }
    stop(&w);
}

/* A pod that waits has one event, which tells what is so now and stays for as long as it waits. */
static void a_decision_is_kept_up_to_date(void **state)
{
    struct world w;
    begin(&w, state, "kubernetes.io/no-provisioner");
    make(w.f, "PATCH /api/v1/nodes/n1/status", "{'status':{'allocatable':{'cpu':'2'}}}");
    make(w.f, "PATCH /api/v1/nodes/n2/status", "{'status':{'allocatable':{'cpu':'1'}}}");
    start(&w);
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'big'},'spec':{'containers':[{'name':'c','image':'i:1',"
         "'resources':{'requests':{'cpu':'4'}}}]}}");
    direct_run_ms(&w.f->d, 100);
    assert_told(w.f, "big", 1, "needs 4 CPU, 2 free");
    make(w.f, "PATCH /api/v1/nodes/n1/status", "{'status':{'allocatable':{'cpu':'3'}}}");
    direct_run_ms(&w.f->d, 5000);
    assert_told(w.f, "big", 1, "needs 4 CPU, 2 free"); /* not at once, whatever changes how often */
    direct_run_ms(&w.f->d, 300000);
    assert_told(w.f, "big", 2, "needs 4 CPU, 3 free");
    direct_run_ms(&w.f->d, 900000);
    assert_told(w.f, "big", 2, "needs 4 CPU, 3 free"); /* nothing new, nothing written */
    direct_run_ms(&w.f->d, 7200000);
    struct json_doc *d = json_doc_new();
    struct json *event = NULL;
    assert_int_equal(event_of(w.f, "big", d, &event), 1); /* events go after an hour */
    char *line =
        mem_printf("DELETE /api/v1/namespaces/default/events/%.*s", SLICE_ARGS(json_string_at(event, "metadata.name")));
    assert_int_equal(ask(w.f, line, "", NULL, NULL), 200);
    direct_run_ms(&w.f->d, 2400000);
    assert_int_equal(event_of(w.f, "big", d, &event), 1);
    mem_free(line);
    json_doc_free(d);
    make(w.f, "PATCH /api/v1/nodes/n1/status", "{'status':{'allocatable':{'cpu':'4'}}}");
    direct_run_ms(&w.f->d, 20000);
    assert_at(w.f, PODS "/big", "spec.nodeName", "n1");
    stop(&w);
}

static void assert_metric(const struct world *w, const char *line)
{
    struct buf text = {0};
    scheduler_session_metrics(w->scheduler, &text);
    if (strstr(text.data, line) == NULL)
        fail_msg("no line '%s' in\n%s", line, text.data);
    buf_release(&text);
}

static void what_dashboards_ask_for(void **state)
{
    struct world w;
    begin(&w, state, "kubernetes.io/no-provisioner");
    start(&w);
    add_pod(w.f, "lacks-a-claim", "nowhere");
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'gated'},'spec':{'schedulingGates':[{'name':'a.b/c'}],'containers':["
         "{'name':'c','image':'i:1'}]}}");
    make(w.f, "POST " PODS, "{'metadata':{'name':'plain'},'spec':{'containers':[{'name':'c','image':'i:1'}]}}");
    direct_run_ms(&w.f->d, 100);
    assert_metric(&w, "scheduler_pending_pods{queue=\"active\"} 0\n");
    assert_metric(&w, "scheduler_pending_pods{queue=\"gated\"} 1\n");
    assert_metric(&w, "scheduler_pending_pods{queue=\"unschedulable\"} 1\n");
    assert_metric(&w, "scheduler_unschedulable_pods{plugin=\"VolumeBinding\",profile=\"default-scheduler\"} 1\n");
    assert_metric(&w, "scheduler_unschedulable_pods{plugin=\"SchedulingGates\",profile=\"default-scheduler\"} 1\n");
    assert_metric(&w, "scheduler_schedule_attempts_total{profile=\"default-scheduler\",result=\"scheduled\"} 1\n");
    assert_metric(&w, "scheduler_schedule_attempts_total{profile=\"default-scheduler\",result=\"unschedulable\"} 1\n");
    assert_metric(&w, "scheduler_pod_scheduling_sli_duration_seconds_count{attempts=\"1\"} 1\n");
    assert_metric(&w, "scheduler_pod_scheduling_attempts_bucket{le=\"1\"} 1\n");
    assert_metric(&w, "scheduler_preemption_attempts_total 1\n");
    make(w.f, "PATCH " PODS "/gated", "{'spec':{'schedulingGates':null}}");
    direct_run_ms(&w.f->d, 100);
    assert_metric(&w, "scheduler_pending_pods{queue=\"gated\"} 0\n");
    assert_metric(&w, "scheduler_pod_scheduling_attempts_count 2\n");
    assert_int_equal(ask(w.f, "DELETE " PODS "/lacks-a-claim?gracePeriodSeconds=0", "", NULL, NULL), 200);
    direct_run_ms(&w.f->d, 100);
    assert_metric(&w, "scheduler_pending_pods{queue=\"unschedulable\"} 0\n");
    stop(&w);
}

#define DRA "/apis/resource.k8s.io/v1"

static void add_user(struct fixture *f, const char *name, const char *devices)
{
    make(f, "POST " DRA "/namespaces/default/resourceclaims", "{'metadata':{'name':'%s'},'spec':{'devices':{%s}}}",
         name, devices);
    make(f, "POST " PODS,
         "{'metadata':{'name':'%s'},'spec':{'containers':[{'name':'c','image':'i:1'}],'resourceClaims':[{'name':'a','"
         "resourceClaimName':'%s'}]}}",
         name, name);
}

static void assert_refused(struct fixture *f, const char *line, const char *words)
{
    struct json_doc *d = json_doc_new();
    struct json *pod = NULL;
    assert_int_equal(ask(f, line, "", d, &pod), 200);
    const struct slice message = json_string_at(json_element(json_at(pod, "status.conditions"), 0), "message");
    if (message.size == 0 || strstr(message.data, words) == NULL)
        fail_msg("%s: %.*s", line, SLICE_ARGS(message));
    json_doc_free(d);
}

static void devices_come_late_and_a_hard_claim_stops_no_other(void **state)
{
    struct world w;
    struct buf devices = {0};
    begin(&w, state, "none");
    registry_serve_up_to(w.f->api->registry, 32);
    assert_int_equal(ask(w.f, "GET " DRA "/resourceslices", "", NULL, NULL), 404);
    start(&w);
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'plain'},'spec':{'nodeSelector':{'host':'n2'},'containers':[{'name':'c','image':'i:1'}]}"
         "}");
    direct_run_ms(&w.f->d, 100);
    assert_at(w.f, PODS "/plain", "spec.nodeName", "n2");
    registry_serve_up_to(w.f->api->registry, 36);
    for (int i = 0; i < 36; i++)
        buf_printf(&devices, "%s{'name':'d%d','attributes':{'g':{'int':%d}}}", i == 0 ? "" : ",", i, i / 3);
    make(w.f, "POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'}}");
    make(w.f, "POST " DRA "/resourceslices",
         "{'metadata':{'name':'s'},'spec':{'driver':'a.com','nodeName':'n1','pool':{'name':'p','resourceSliceCount':1},"
         "'devices':[%s]}}",
         devices.data);
    add_user(w.f, "hard",
             "'requests':[{'name':'r','exactly':{'deviceClassName':'gpu','count':13}}],'constraints':[{'"
             "distinctAttribute':'a.com/g'}]");
    /* Without looking ahead, the first request would try all combinations that include d0. */
    add_user(w.f, "easy",
             "'requests':[{'name':'r','exactly':{'deviceClassName':'gpu','count':15}},{'name':'s','exactly':{'"
             "deviceClassName':'gpu','count':3,"
             "'selectors':[{'cel':{'expression':'device.attributes[device.driver].g == 0'}}]}}]");
    direct_run_ms(&w.f->d, 8000);
    assert_at(w.f, PODS "/easy", "spec.nodeName", "n1");
    assert_refused(w.f, "GET " PODS "/hard", "1 timed out trying to allocate devices");
    buf_release(&devices);
    stop(&w);
}

static void controllers_work_before_and_after_claims_are_served(void **state)
{
    const char *endpoint = "https://system:kube-controller-manager";
    struct world w;
    begin(&w, state, "none");
    registry_serve_up_to(w.f->api->registry, 32);
    start(&w);
    struct kube_client *client = kube_client_new(
        &w.f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    struct controller_runtime *controllers =
        controller_runtime_new(&w.f->d.env, &(struct controller_runtime_options){.client = client});
    make(w.f, "POST /api/v1/namespaces", "{'metadata':{'name':'old'}}");
    make(w.f, "DELETE /api/v1/namespaces/old", "%s", "");
    direct_run_ms(&w.f->d, 6000 + 5000); /* a deleted namespace first keeps its content */
    assert_int_equal(ask(w.f, "GET /api/v1/namespaces/old", "", NULL, NULL), 404);
    registry_serve_up_to(w.f->api->registry, 36);
    make(w.f, "POST " DRA "/namespaces/default/resourceclaims",
         "{'metadata':{'name':'c','ownerReferences':[{'apiVersion':'v1','kind':'Pod','name':'gone','uid':'u'}]},'spec':"
         "{}}");
    direct_run_ms(&w.f->d, 7000);
    assert_int_equal(ask(w.f, "GET " DRA "/namespaces/default/resourceclaims/c", "", NULL, NULL), 404);
    controller_runtime_close(controllers, closed, &w);
    direct_run_ms(&w.f->d, 200);
    kube_client_close(client, closed, &w);
    direct_run_ms(&w.f->d, 200);
    stop(&w);
}

static void nodes_must_have_the_pods_features_and_resources(void **state)
{
    struct world w;
    begin(&w, state, "none");
    start(&w);
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'a'},'spec':{'resources':{'requests':{'cpu':'3'}},'containers':[{'name':'c','image':'i:1'"
         ",'restartPolicy':'Never',"
         "'restartPolicyRules':[{'action':'RestartAllContainers','exitCodes':{'operator':'In','values':[1]}}]}]}}");
    direct_run_ms(&w.f->d, 100);
    assert_refused(w.f, "GET " PODS "/a", "2 node(s) didn't match Pod's required features");
    make(w.f, "PATCH /api/v1/nodes/n2/status",
         "{'status':{'declaredFeatures':['RestartAllContainersOnContainerExits']}}");
    direct_run_ms(&w.f->d, 2000);
    assert_at(w.f, PODS "/a", "spec.nodeName", "n2");
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'b'},'spec':{'nodeSelector':{'host':'n2'},'resources':{'requests':{'cpu':'2'}},'"
         "containers':[{'name':'c','image':'i:1'}]}}");
    direct_run_ms(&w.f->d, 100);
    assert_refused(w.f, "GET " PODS "/b", "1 Insufficient cpu");
    stop(&w);
}

/* --- what allocations contain --- */

#define CLAIM(name) DRA "/namespaces/default/resourceclaims/" name
#define WANTS(more) "'requests':[{'name':'r','exactly':{'deviceClassName':'gpu'" more "}}]"
#define ON_HOST(name)                                                                                                  \
    "'nodeSelector':{'nodeSelectorTerms':[{'matchExpressions':[{'key':'host','operator':'In','values':['" name "']}]}" \
    "]}"
#define ON_NODE(name)                                                                                                  \
    "'nodeSelector':{'nodeSelectorTerms':[{'matchFields':[{'key':'metadata.name','operator':'In','values':['" name     \
    "']}]}]}"

static void assert_text(struct fixture *f, const char *object, const char *words, bool has)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    struct buf text = {0};
    char *line = mem_printf("GET %s", object);
    direct_run_ms(&f->d, 11000); /* the longest back-off */
    assert_int_equal(ask(f, line, "", d, &v), 200);
    json_remove(json_get(v, "metadata"), "managedFields");
    json_print(v, &text);
    for (char *c = strchr(text.data, '"'); c != NULL; c = strchr(c, '"'))
        *c = '\'';
    if ((strstr(text.data, words) != NULL) != has)
        fail_msg("%s %s: %s", has ? "no" : "still", words, text.data);
    mem_free(line);
    buf_release(&text);
    json_doc_free(d);
}

static void assert_has(struct fixture *f, const char *object, const char *words)
{
    assert_text(f, object, words, true);
}

static void add_slice(struct fixture *f, const char *name, const char *pool, int slices, const char *rest)
{
    make(f, "POST " DRA "/resourceslices",
         "{'metadata':{'name':'%s'},'spec':{'driver':'a.com','pool':{'name':'%s','resourceSliceCount':%d},%s}}", name,
         pool, slices, rest);
}

static void begin_devices(struct world *w, void **state, const char *class)
{
    begin(w, state, "none");
    make(w->f, "POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'},'spec':{%s}}", class);
    start(w);
}

static void admin_access_neither_takes_nor_needs_a_free_device(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    make(w.f, "PATCH /api/v1/namespaces/default",
         "{'metadata':{'labels':{'resource.kubernetes.io/admin-access':'true'}}}");
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'}]");
    add_user(w.f, "before", WANTS(",'adminAccess':true"));
    assert_has(w.f, CLAIM("before"), "'device':'d','adminAccess':true");
    add_user(w.f, "user", WANTS(""));
    assert_has(w.f, CLAIM("user"), "'device':'d'}");
    add_user(w.f, "after", WANTS(",'adminAccess':true,'allocationMode':'All'"));
    assert_has(w.f, CLAIM("after"), "'device':'d','adminAccess':true");
    add_user(w.f, "second", WANTS(""));
    assert_has(w.f, PODS "/second", "2 cannot allocate all claims");
    stop(&w);
}

#define OPAQUE(n) "'opaque':{'driver':'a.com','parameters':{'n':" n "}}"

static void the_configuration_of_chosen_requests_is_copied(void **state)
{
    struct world w;
    begin_devices(&w, state, "'config':[{" OPAQUE("1") "}]");
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'}]");
    add_user(w.f, "a",
             "'requests':[{'name':'r','firstAvailable':[{'name':'two','deviceClassName':'gpu','count':2},{'name':'one',"
             "'deviceClassName':'gpu'}]}],"
             "'config':[{'requests':['r/two']," OPAQUE("2") "},{'requests':['r']," OPAQUE("3") "},{" OPAQUE("4") "}]");
    assert_has(w.f, CLAIM("a"),
               "'config':[{'source':'FromClass'," OPAQUE("1") "},{'source':'FromClaim'," OPAQUE(
                   "3") "},{'source':'FromClaim'," OPAQUE("4") "}]");

    add_slice(w.f, "t", "q", 1, "'nodeName':'n1','devices':[{'name':'e'},{'name':'f'}]");
    add_user(w.f, "b",
             "'requests':[{'name':'r','exactly':{'deviceClassName':'gpu'}},{'name':'s','exactly':{'deviceClassName':'"
             "gpu'}}],"
             "'config':[{'requests':['s']," OPAQUE("2") "}]");
    assert_has(w.f, CLAIM("b"), "{'source':'FromClass'," OPAQUE("1") "},{'source':'FromClaim','requests':['s'],");
    stop(&w);
}

static void an_allocation_reaches_as_far_as_its_devices(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "selected", "p", 1, ON_HOST("n2") ",'devices':[{'name':'d'}]");
    add_user(w.f, "a", WANTS(""));
    assert_has(w.f, CLAIM("a"), ON_HOST("n2"));
    assert_at(w.f, PODS "/a", "spec.nodeName", "n2");
    add_slice(w.f, "each", "q", 1,
              "'perDeviceNodeSelection':true,'devices':[{'name':'far','nodeName':'n9'},{'name':'near','nodeName':'n1'},"
              "{'name':'any','allNodes':true}]");
    add_user(w.f, "b", WANTS(",'count':2"));
    assert_has(w.f, CLAIM("b"), "'device':'any'}]}," ON_NODE("n1"));
    assert_at(w.f, PODS "/b", "spec.nodeName", "n1");
    add_slice(w.f, "all", "r", 1, "'allNodes':true,'devices':[{'name':'e'}]");
    add_user(w.f, "c", WANTS(""));
    assert_has(w.f, CLAIM("c"), "'device':'e'}]},'allocationTimestamp'");
    stop(&w);
}

static void incomplete_and_invalid_pools_give_no_devices(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "first", "p", 2, "'nodeName':'n1','devices':[{'name':'d'}]");
    add_user(w.f, "a", WANTS(""));
    assert_has(w.f, PODS "/a", "2 cannot allocate all claims");
    add_slice(w.f, "second", "p", 2, "'nodeName':'n1','devices':[{'name':'d'}]");
    assert_has(w.f, PODS "/a", "1 invalid resource pools were encountered");
    add_slice(w.f, "sound", "q", 1, "'nodeName':'n1','devices':[{'name':'x'},{'name':'y'}]");
    assert_has(w.f, CLAIM("a"), "'pool':'q','device':'x'");
    make(w.f, "PATCH " DRA "/resourceslices/second", "{'spec':{'devices':[{'name':'e'}]}}");
    add_user(w.f, "b", WANTS(",'count':3"));
    assert_has(w.f, CLAIM("b"), "'pool':'p','device':'e'");
    stop(&w);
}

static void a_tainted_device_needs_a_toleration(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "s", "p", 1,
              "'nodeName':'n1','devices':[{'name':'d','taints':[{'key':'k','value':'v','effect':'NoSchedule'}]}]");
    add_user(w.f, "other", WANTS(",'tolerations':[{'key':'k','value':'w'}]"));
    assert_has(w.f, PODS "/other", "2 cannot allocate all claims");
    add_user(w.f, "a", WANTS(",'tolerations':[{'key':'k','value':'v'}]"));
    assert_has(w.f, CLAIM("a"), "'device':'d','tolerations':[{'key':'k'");
    add_slice(w.f, "noted", "q", 1, "'nodeName':'n1','devices':[{'name':'e','taints':[{'key':'k','effect':'None'}]}]");
    assert_has(w.f, CLAIM("other"), "'device':'e'");
    stop(&w);
}

static void add_rule(struct fixture *f, const char *name, const char *selector, const char *effect)
{
    make(f, "POST " DRA "/devicetaintrules", "{'metadata':{'name':'%s'},'spec':{%s'taint':{'key':'%s','effect':'%s'}}}",
         name, selector, name, effect);
    direct_run_ms(&f->d, 100);
}

static void a_rule_taints_the_devices_that_it_selects(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_rule(w.f, "none", "", "NoSchedule");
    add_rule(w.f, "note", "'deviceSelector':{},", "None");
    add_rule(w.f, "other", "'deviceSelector':{'driver':'b.com'},", "NoSchedule");
    add_rule(w.f, "one", "'deviceSelector':{'pool':'p','device':'d'},", "NoExecute");
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'},{'name':'e'},{'name':'f'}]");
    add_user(w.f, "a", WANTS(""));
    assert_has(w.f, CLAIM("a"), "'device':'e'");

    add_rule(w.f, "all", "'deviceSelector':{},", "NoSchedule");
    add_user(w.f, "b", WANTS(""));
    assert_has(w.f, PODS "/b", "2 cannot allocate all claims");
    add_user(w.f, "c", WANTS(",'tolerations':[{'key':'all','operator':'Exists'}]"));
    assert_has(w.f, CLAIM("c"), "'device':'f'");

    make(w.f, "DELETE " DRA "/devicetaintrules/all", "%s", "");
    make(w.f, "PATCH " DRA "/devicetaintrules/one", "{'spec':{'taint':{'effect':'None'}}}");
    assert_has(w.f, CLAIM("b"), "'device':'d'");
    stop(&w);
}

static void devices_are_allocated_while_rules_are_not_served(void **state)
{
    struct world w;
    begin(&w, state, "none");
    registry_serve_up_to(w.f->api->registry, 36);
    make(w.f, "POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'}}");
    start(&w);
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'},{'name':'e'},{'name':'f'}]");
    add_user(w.f, "a", WANTS(""));
    assert_has(w.f, CLAIM("a"), "'device':'d'");

    registry_serve_up_to(w.f->api->registry, 37);
    add_rule(w.f, "one", "'deviceSelector':{'device':'e'},", "NoSchedule");
    direct_run_ms(&w.f->d, 8000);
    add_user(w.f, "b", WANTS(""));
    assert_has(w.f, CLAIM("b"), "'device':'f'");
    stop(&w);
}

static void a_rounded_share_has_the_format_of_its_step(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "s", "p", 1,
              "'nodeName':'n1','devices':[{'name':'d','allowMultipleAllocations':true,'capacity':{'rate':{'value':'8G',"
              "'requestPolicy':{'default':'1G','validRange':{'min':'1G','step':'1G'}}}}}]");
    add_user(w.f, "a", WANTS(",'capacity':{'requests':{'rate':'1500M'}}"));
    assert_has(w.f, CLAIM("a"), "'consumedCapacity':{'rate':'2G'}");
    stop(&w);
}

static void all_includes_a_device_that_is_full(void **state)
{
#define SHARED(name, rate)                                                                                             \
    "{'name':'" name "','allowMultipleAllocations':true,'capacity':{'rate':{'value':'" rate "'}}}"
#define RATE(amount) ",'capacity':{'requests':{'rate':'" amount "'}}"
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "s", "p", 1,
              "'nodeName':'n1','devices':[" SHARED("d", "8") "," SHARED("e", "8") "," SHARED("f", "1") "]");
    add_user(w.f, "a", WANTS(RATE("6")));
    assert_has(w.f, CLAIM("a"), "'device':'d'");
    add_user(w.f, "much", WANTS(",'allocationMode':'All'" RATE("4")));
    assert_has(w.f, PODS "/much", "2 cannot allocate all claims");
    add_user(w.f, "little", WANTS(",'allocationMode':'All'" RATE("2")));
    assert_has(w.f, CLAIM("little"), "'device':'d'");
    assert_text(w.f, CLAIM("little"), "'device':'f'", false);
    stop(&w);
}

static void a_device_that_does_not_become_ready_is_given_back(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "slow", "p", 1,
              "'nodeName':'n1','devices':[{'name':'d','bindingConditions':['Attached'],'bindingFailureConditions':['"
              "Failed']}]");
    add_user(w.f, "a", WANTS(""));
    assert_has(w.f, CLAIM("a"), "'device':'d'");
    add_slice(w.f, "quick", "q", 1, "'nodeName':'n1','devices':[{'name':'e'}]");
    direct_run_ms(&w.f->d, 570000);
    assert_text(w.f, PODS "/a", "'nodeName'", false);
    direct_run_ms(&w.f->d, 30000);
    assert_has(w.f, CLAIM("a"), "'device':'e'");
    assert_at(w.f, PODS "/a", "spec.nodeName", "n1");
    stop(&w);
}

static void add_sharer(struct fixture *f, const char *name, const char *more)
{
    make(f, "POST " PODS,
         "{'metadata':{'name':'%s'},'spec':{%s'containers':[{'name':'c','image':'i:1'}],'resourceClaims':[{'name':'a','"
         "resourceClaimName':'a'}]}}",
         name, more);
}

/* Replaces the claim's consumers by so many that are not pods. */
static void reserve_for_others(struct fixture *f, int count)
{
    struct buf text = {0};
    buf_append_str(&text, "{\"status\":{\"reservedFor\":[");
    for (int i = 0; i < count; i++)
        buf_printf(&text, "%s{\"resource\":\"things\",\"name\":\"t%d\",\"uid\":\"u%d\"}", i == 0 ? "" : ",", i, i);
    buf_append_str(&text, "]}}");
    assert_int_equal(ask(f, "PATCH " CLAIM("a") "/status", text.data, NULL, NULL), 200);
    buf_release(&text);
}

static void a_claim_has_at_most_256_consumers(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'}]");
    add_user(w.f, "a", WANTS(""));
    assert_has(w.f, PODS "/a", "'nodeName':'n1'");
    reserve_for_others(w.f, 255);
    add_sharer(w.f, "last", "");
    add_sharer(w.f, "surplus", "");
    assert_has(w.f, PODS "/last", "'nodeName':'n1'");
    assert_has(w.f, PODS "/surplus", "resourceclaim in use");
    reserve_for_others(w.f, 255);
    assert_has(w.f, PODS "/surplus", "'nodeName':'n1'");
    stop(&w);
}

static void a_pod_that_names_its_node_gets_its_reservation(void **state)
{
    const char *endpoint = "https://system:kube-controller-manager";
    struct world w;
    begin_devices(&w, state, "");
    struct kube_client *client = kube_client_new(
        &w.f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'}]");
    add_user(w.f, "a", WANTS(""));
    add_sharer(w.f, "bound", "'nodeName':'n1',");
    assert_text(w.f, CLAIM("a"), "'name':'bound'", false);
    struct controller_runtime *controllers =
        controller_runtime_new(&w.f->d.env, &(struct controller_runtime_options){.client = client});
    assert_has(w.f, CLAIM("a"), "'resource':'pods','name':'bound'");
    controller_runtime_close(controllers, closed, &w);
    direct_run_ms(&w.f->d, 200);
    kube_client_close(client, closed, &w);
    direct_run_ms(&w.f->d, 200);
    stop(&w);
}

#define USING(name, count) "{'name':'" name "','image':'i:1','resources':{'limits':{'a.com/gpu':'" count "'}}"
#define MAPS(name, n)                                                                                                  \
    "{'containerName':'" name "','resourceName':'a.com/gpu','requestName':'container-" n "-request-0'}"

/* The sidecar and the container need one each. The init container between them borrows one, and needs two more. */
static void init_containers_borrow_extended_resources(void **state)
{
    struct world w;
    begin_devices(&w, state, "'extendedResourceName':'a.com/gpu'");
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'a'},{'name':'b'},{'name':'c'},{'name':'d'}]");
    make(w.f, "POST " PODS,
         "{'metadata':{'name':'p'},'spec':{'initContainers':[" USING("side", "1") ",'restartPolicy':'Always'}," USING(
             "init", "3") "}],"
                          "'containers':[" USING("main", "1") "}]}}");
    assert_has(w.f, PODS "/p", MAPS("side", "0") "," MAPS("main", "2") "," MAPS("init", "2") "," MAPS("init", "1"));
    assert_at(w.f, PODS "/p", "spec.nodeName", "n1");
    assert_has(
        w.f, DRA "/resourceclaims",
        "'name':'container-1-request-0','exactly':{'deviceClassName':'gpu','allocationMode':'ExactCount','count':2}");
    stop(&w);
}

static void huge_pages_are_counted_by_size(void **state)
{
    static const char *const specs[][2] = {
        {"own",
         "'resources':{'limits':{'memory':'1Mi','hugepages-2Mi':'6Mi'}},'containers':[{'name':'c','image':'i:1'}]"},
        {"more",
         "'containers':[{'name':'c','image':'i:1','resources':{'limits':{'memory':'1Mi','hugepages-2Mi':'4Mi'}}}]"},
        {"large",
         "'containers':[{'name':'c','image':'i:1','resources':{'limits':{'memory':'1Mi','hugepages-1Gi':'1Gi'}}}]"},
    };
    struct world w;
    begin_devices(&w, state, "");
    make(w.f, "PATCH /api/v1/nodes/n2/status", "{'status':{'allocatable':{'hugepages-2Mi':'8Mi'}}}");
    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        direct_run_ms(&w.f->d, 100);
        make(w.f, "POST " PODS, "{'metadata':{'name':'%s'},'spec':{%s}}", specs[i][0], specs[i][1]);
    }
    assert_has(w.f, PODS "/own", "'nodeName':'n2'");
    assert_has(w.f, PODS "/more", "2 Insufficient hugepages-2Mi");
    assert_has(w.f, PODS "/large", "2 Insufficient hugepages-1Gi");
    stop(&w);
}

static void a_volume_must_have_the_claims_attributes(void **state)
{
    struct world w;
    begin(&w, state, "kubernetes.io/no-provisioner");
    add_volume(w.f, "plain", "n1");
    start(&w);
    make(w.f, "POST " CLAIMS,
         "{'metadata':{'name':'c'},'spec':{'storageClassName':'local','volumeAttributesClassName':'gold','accessModes':"
         "['ReadWriteOnce'],"
         "'resources':{'requests':{'storage':'1Gi'}}}}");
    add_pod(w.f, "p", "c");
    assert_has(w.f, PODS "/p", "2 node(s) didn't find available persistent volumes");
    stop(&w);
}

static void a_pod_waits_in_silence_for_its_claim(void **state)
{
    struct world w;
    begin_devices(&w, state, "");
    add_sharer(w.f, "p", "");
    assert_text(w.f, PODS "/p", "PodScheduled", false);
    assert_text(w.f, "/api/v1/events", "FailedScheduling", false);
    assert_metric(&w, "scheduler_pending_pods{queue=\"gated\"} 1\n");
    add_user(w.f, "a", "");
    assert_has(w.f, PODS "/p", "'nodeName'");
    stop(&w);
}

#define PLAIN(metadata, spec) "{'metadata':{" metadata "},'spec':{" spec ",'containers':[{'name':'c','image':'i:1'}]}}"
#define OF_TIER(tier) "'topologyKey':'host','labelSelector':{'matchLabels':{'tier':'" tier "'}}"
#define TERM(sort, tier)                                                                                               \
    "'affinity':{'" sort "':{'requiredDuringSchedulingIgnoredDuringExecution':[{" OF_TIER(tier) "}]}}"
#define SPREAD "'topologySpreadConstraints':[{'maxSkew':1,'whenUnsatisfiable':'DoNotSchedule'," OF_TIER("web") "}]"
#define RELABEL "PATCH " PODS "/other", "{'metadata':{'labels':{'tier':'db'}}}"

static void a_change_of_another_object_wakes_a_pod(void **state)
{
    static const char *const rows[][3] = {
        {TERM("podAffinity", "db"), RELABEL},  {TERM("podAntiAffinity", "web"), RELABEL}, {SPREAD, RELABEL},
        {SPREAD, "DELETE " PODS "/other", ""}, {SPREAD, "DELETE /api/v1/nodes/n2", ""},
    };
    struct world w;
    begin_devices(&w, state, "");
    make(w.f, "PATCH /api/v1/nodes/n2", "{'spec':{'unschedulable':true}}");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        make(w.f, "POST " PODS, PLAIN("'name':'other','labels':{'tier':'web'}", "'nodeName':'n1'"));
        make(w.f, "POST " PODS, PLAIN("'name':'p','labels':{'tier':'web'}", "%s"), rows[i][0]);
        assert_has(w.f, PODS "/p", "Unschedulable");
        make(w.f, rows[i][1], "%s", rows[i][2]);
        assert_has(w.f, PODS "/p", "'nodeName':'n1'");
        make(w.f, "DELETE " PODS "?gracePeriodSeconds=0", "%s", "");
    }
    stop(&w);
}

static long version_of(struct fixture *f, const char *line)
{
    struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    assert_int_equal(ask(f, line, "", d, &o), 200);
    const long version = strtol(json_string_at(o, "metadata.resourceVersion").data, NULL, 10);
    json_doc_free(d);
    return version;
}

static void other_namespaces_overtake_costly_pods(void **state)
{
    struct world w;
    begin(&w, state, "none");
    make(w.f, "POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'}}");
    add_slice(w.f, "s", "p", 1, "'nodeName':'n1','devices':[{'name':'d'}]");
    add_user(w.f, "costly",
             WANTS(",'selectors':[{'cel':{'expression':'device.driver.matches(r\\'\\\\pL{900}\\' + \\'\\')'}}]"));
    make(w.f, "POST " PODS, PLAIN("'name':'next'", "'priority':0"));
    make(w.f, "POST /api/v1/namespaces/kube-system/pods", PLAIN("'name':'other'", "'priority':0"));
    start(&w);
    assert_has(w.f, PODS "/next", "'nodeName'");
    assert_has(w.f, "/api/v1/namespaces/kube-system/pods/other", "'nodeName'");
    assert_true(version_of(w.f, "GET /api/v1/namespaces/kube-system/pods/other") <
                version_of(w.f, "GET " PODS "/next"));
    stop(&w);
}

/* --- competing pods --- */

#define ON(node) "'nodeName':'" node "',"
#define HIGH "'priorityClassName':'high',"
#define MIDDLE "'priorityClassName':'middle',"
#define AT_ONCE "{'gracePeriodSeconds':0}"
#define BUDGETS "/apis/policy/v1/namespaces/default/poddisruptionbudgets"

static void begin_contest(struct world *w, void **state, int nodes)
{
    *w = (struct world){.f = *state};
    for (int i = 1; i <= nodes; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "n%d", i);
        add_node(w->f, name);
    }
    make(w->f, "POST /apis/scheduling.k8s.io/v1/priorityclasses", "{'metadata':{'name':'high'},'value':100}");
    make(w->f, "POST /apis/scheduling.k8s.io/v1/priorityclasses", "{'metadata':{'name':'middle'},'value':50}");
    start(w);
}

/* p preempts `low` on n1. The pod on n2 is more important. */
static void begin_preemption(struct world *w, void **state)
{
    begin_contest(w, state, 2);
    add_pod_with_cpus(w->f, "low", ON("n1"), 3);
    add_pod_with_cpus(w->f, "other", ON("n2") MIDDLE, 3);
    add_pod_with_cpus(w->f, "p", HIGH, 3);
    assert_at(w->f, PODS "/p", "status.nominatedNodeName", "n1");
    assert_true(is_leaving(w->f, "low") && !is_leaving(w->f, "other"));
}

static void waiting_pods_precede_a_new_one(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_pod_with_cpus(w.f, "first", "", 4);
    add_pod_with_cpus(w.f, "second", "", 4);
    add_pod_with_cpus(w.f, "third", "", 4);
    assert_refused(w.f, "GET " PODS "/third", "1 No preemption victims found");

    make(w.f, "DELETE " PODS "/first", AT_ONCE);
    add_pod_with_cpus(w.f, "new", "", 4);
    assert_at(w.f, PODS "/second", "spec.nodeName", "n1");
    make(w.f, "DELETE " PODS "/second", AT_ONCE);
    add_pod_with_cpus(w.f, "newer", "", 4);
    assert_at(w.f, PODS "/third", "spec.nodeName", "n1");
    stop(&w);
}

/* How many of 100 waiting pods skip their backoff. */
static size_t early_retries(struct fixture *f, uint64_t cycle_ms)
{
    struct backlog b = {0};
    struct workqueue *q = workqueue_new(&f->d.env, 1, NULL, NULL);
    for (int i = 0; i < 100; i++) {
        char *key = mem_printf("default/p%d", i);
        backlog_note_cycle(&b, key, cycle_ms * 1000000);
        backlog_put(&b, key, "full", &(struct decision){0}, &(struct pod_info){0}, 0);
        mem_free(key);
    }

    backlog_wake(&b, true, q, 0);
    const size_t ready = workqueue_stats(q)->depth;
    workqueue_free(q);
    backlog_release(&b);
    return ready;
}

static void slow_retries_keep_their_backoff(void **state)
{
    assert_int_equal(early_retries(*state, 1), 100);
    assert_int_equal(early_retries(*state, 25), 50);
}

static void a_preemptor_leaves_a_failed_node(void **state)
{
    struct world w;
    begin_preemption(&w, state);
    assert_text(w.f, PODS "/p", "No preemption victims", false);
    make(w.f, "PATCH /api/v1/nodes/n1", "{'spec':{'taints':[{'key':'dead','effect':'NoSchedule'}]}}");
    assert_has(w.f, PODS "/p", "'nominatedNodeName':'n2'");
    assert_true(is_leaving(w.f, "other"));
    make(w.f, "DELETE /api/v1/nodes/n2", "{}");
    assert_text(w.f, PODS "/p", "nominatedNodeName", false);
    stop(&w);
}

static void a_new_leader_keeps_a_nomination(void **state)
{
    struct world w;
    begin_preemption(&w, state);
    stop(&w);
    make(w.f, "DELETE " PODS "/low", AT_ONCE);
    add_pod_with_cpus(w.f, "a-rival", HIGH "'nodeSelector':{'host':'n1'},", 3);
    make(w.f, "PATCH /api/v1/nodes/n2/status", "{'status':{'allocatable':{'cpu':'64'}}}");
    start(&w);
    assert_at(w.f, PODS "/p", "spec.nodeName", "n1");
    stop(&w);
}

static void a_nominee_is_no_neighbour(void **state)
{
    struct world w;
    begin_preemption(&w, state);
    make(w.f, "PATCH " PODS "/p", "{'metadata':{'labels':{'tier':'db'}}}");
    assert_has(w.f, PODS "/p", "not eligible due to a terminating pod");
    add_pod_with_cpus(w.f, "client", TERM("podAffinity", "db") ",", 0);
    assert_at(w.f, PODS "/client", "spec.nodeName", "");
    make(w.f, "DELETE " PODS "/low", AT_ONCE);
    assert_has(w.f, PODS "/client", "'nodeName':'n1'");
    stop(&w);
}

static void a_nominee_yields_to_a_more_important_pod(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_pod_with_cpus(w.f, "low", ON("n1"), 2);
    add_pod_with_cpus(w.f, "p", MIDDLE, 4);
    add_pod_with_cpus(w.f, "urgent", HIGH, 2);
    assert_at(w.f, PODS "/urgent", "spec.nodeName", "n1");
    assert_text(w.f, PODS "/p", "nominatedNodeName", false);
    stop(&w);
}

static void a_terminating_victim_has_its_price(void **state)
{
    struct world w;
    begin_contest(&w, state, 2);
    add_pod_with_cpus(w.f, "slow", ON("n1") MIDDLE, 4);
    add_pod_with_cpus(w.f, "low", ON("n2"), 4);
    make(w.f, "DELETE " PODS "/slow", "{'gracePeriodSeconds':3600}");
    add_pod_with_cpus(w.f, "p", HIGH, 4);
    assert_true(is_leaving(w.f, "low"));
    stop(&w);
}

static void the_pod_that_started_last_is_the_victim(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_pod_with_cpus(w.f, "a", ON("n1"), 2);
    add_pod_with_cpus(w.f, "b", ON("n1"), 2);
    make(w.f, "PATCH " PODS "/a/status", "{'status':{'startTime':'2021-01-01T00:00:00Z'}}");
    make(w.f, "PATCH " PODS "/b/status", "{'status':{'startTime':'2020-01-01T00:00:00Z'}}");
    add_pod_with_cpus(w.f, "p", HIGH, 2);
    assert_true(is_leaving(w.f, "a") && !is_leaving(w.f, "b"));
    stop(&w);
}

static void protect(struct fixture *f, const char *status)
{
    make(f, "POST " BUDGETS, "{'metadata':{'name':'b'},'spec':{'selector':{'matchLabels':{'safe':'y'}}}}");
    make(f, "PATCH " BUDGETS "/b/status", "{'status':{%s}}", status);
    direct_run_ms(&f->d, 100);
}

static void preempt_beside_budget(void **state, const char *status, bool spared)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_pod_with_cpus(w.f, "safe", ON("n1"), 2);
    add_pod_with_cpus(w.f, "other", ON("n1") MIDDLE, 2);
    make(w.f, "PATCH " PODS "/safe", "{'metadata':{'labels':{'safe':'y'}}}");
    protect(w.f, status);
    add_pod_with_cpus(w.f, "p", HIGH, 2);
    assert_int_equal(is_leaving(w.f, "safe"), !spared);
    assert_int_equal(is_leaving(w.f, "other"), spared);
    stop(&w);
}

static void protected_pods_are_spared_first(void **state) { preempt_beside_budget(state, "", true); }

static void a_budget_is_charged_once_for_a_pod(void **state)
{
    preempt_beside_budget(state, "'disruptedPods':{'safe':'2020-01-01T00:00:00Z'}", false);
}

static void preemption_searches_until_no_budget_is_violated(void **state)
{
    enum { NODES = 120 };
    struct world w;
    begin_contest(&w, state, NODES);
    for (int i = 1; i <= NODES; i++)
        make(w.f, "POST " PODS, PLAIN("'name':'v%d','labels':{'tier':'web','safe':'%c'}", "'nodeName':'n%d'"), i,
             i < NODES ? 'y' : 'n', i);
    protect(w.f, "");
    add_pod_with_cpus(w.f, "p", HIGH TERM("podAntiAffinity", "web") ",", 0);
    assert_at(w.f, PODS "/p", "status.nominatedNodeName", "n120");
    stop(&w);
}

static void a_victim_in_pre_bind_is_not_deleted(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_class(w.f, "example.com/disk");
    add_claim(w.f, "a");
    add_pod_with_cpus(w.f, "low", "'volumes':[{'name':'v','persistentVolumeClaim':{'claimName':'a'}}],", 4);
    assert_has(w.f, PODS "/low", "'nominatedNodeName':'n1'");
    add_pod_with_cpus(w.f, "p", HIGH, 4);
    assert_has(w.f, PODS "/p", "'nodeName':'n1'");
    assert_has(w.f, PODS "/low", "Insufficient cpu");
    stop(&w);
}

static void refused_writes_are_repeated(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_pod_with_cpus(w.f, "low", ON("n1"), 4);
    w.refused = "/pods/low";
    add_pod_with_cpus(w.f, "p", HIGH, 4);
    assert_text(w.f, PODS "/low", "deletionTimestamp", false);

    w.refused = "/pods/q/status";
    assert_has(w.f, PODS "/low", "deletionTimestamp");
    add_pod_with_cpus(w.f, "q", "", 9);
    assert_text(w.f, PODS "/q", "Unschedulable", false);

    w.refused = "/binding";
    assert_has(w.f, PODS "/q", "Unschedulable");
    make(w.f, "DELETE " PODS "/low", AT_ONCE);
    assert_has(w.f, PODS "/p", "SchedulerError");
    direct_run_ms(&w.f->d, 200000);
    w.refused = NULL;
    assert_has(w.f, PODS "/p", "'nodeName':'n1'");
    stop(&w);
}

static void a_new_reason_is_no_transition(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    add_pod_with_cpus(w.f, "p", "", 9);
    make(w.f, "PATCH " PODS "/p/status",
         "{'status':{'conditions':[{'type':'PodScheduled','status':'False',"
         "'lastTransitionTime':'2020-01-01T00:00:00Z'}]}}");
    add_node(w.f, "n2");
    assert_has(w.f, PODS "/p", "2 Insufficient cpu");
    assert_has(w.f, PODS "/p", "2020-01-01");
    stop(&w);
}

static void anti_affinity_outlasts_a_change_of_labels(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    make(w.f, "POST " PODS,
         PLAIN("'name':'other','labels':{'tier':'web'}",
               ON("n1") "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':["
                        "{'topologyKey':'host','labelSelector':{},'matchLabelKeys':['tier']}]}}"));
    make(w.f, RELABEL);
    make(w.f, "POST " PODS, PLAIN("'name':'p','labels':{'tier':'web'}", "'priority':0"));
    assert_has(w.f, PODS "/p", "existing pods anti-affinity");
    stop(&w);
}

static void an_attachment_without_a_pod_counts(void **state)
{
    struct world w;
    begin_contest(&w, state, 1);
    make(w.f, "POST /apis/storage.k8s.io/v1/csinodes",
         "{'metadata':{'name':'n1'},'spec':{'drivers':[{'name':'a.com','nodeID':'1','allocatable':{'count':1}}]}}");
    make(w.f, "POST " VOLUMES,
         "{'metadata':{'name':'v'},'spec':{'capacity':{'storage':'1Gi'},'accessModes':['ReadWriteOnce'],"
         "'csi':{'driver':'a.com','volumeHandle':'h'}}}");
    make(w.f, "POST /apis/storage.k8s.io/v1/volumeattachments",
         "{'metadata':{'name':'x'},'spec':{'attacher':'a.com','nodeName':'n1','source':{'persistentVolumeName':'v'}}}");
    add_class(w.f, "a.com");
    add_claim(w.f, "a");
    add_pod(w.f, "p", "a");
    assert_has(w.f, PODS "/p", "exceed max volume count");
    make(w.f, "DELETE /apis/storage.k8s.io/v1/volumeattachments/x", "{}");
    assert_has(w.f, CLAIMS "/a", SELECTED);
    stop(&w);
}

static void a_deleted_pod_makes_an_extender_decide_again(void **state)
{
    struct world w = {.f = *state, .config = CONFIG("{urlPrefix: '" EXTENDER "', " ASKED "}")};
    add_node(w.f, "n1");
    start(&w);
    add_pod_with_cpus(w.f, "other", ON("n1"), 1);
    add_pod_with_cpus(w.f, "p", "", 1);
    assert_has(w.f, PODS "/p", "too hot");
    buf_reset(&w.asked);
    make(w.f, "DELETE " PODS "/other", AT_ONCE);
    direct_run_ms(&w.f->d, 2000);
    assert_true(w.asked.size > 0);
    stop(&w);
}

static void events_name_the_profile(void **state)
{
    struct world w = {
        .f = *state,
        .config = "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, "
                  "profiles: [{schedulerName: own, plugins: {multiPoint: {enabled: [{name: PrioritySort}]}}}]}"};
    start(&w);
    add_pod_with_cpus(w.f, "p", "'schedulerName':'own',", 1);
    assert_has(w.f, "/api/v1/events", "'component':'own'");
    stop(&w);
}

/* --- spreading --- */

#define REPLICA                                                                                                        \
    "'ownerReferences':[{'apiVersion':'apps/v1','kind':'ReplicaSet','name':'r','uid':'r','controller':true}]"
#define WEB "'labels':{'tier':'web'}"

/* n1 has a sibling of p, and n2 is fuller. Only n1 has a zone. */
static void place_sibling(struct fixture *f, const char *metadata, const char *spec, const char *expected)
{
    make(f, "POST " PODS, PLAIN("'name':'sibling',%s", "'nodeName':'n1'"), metadata);
    add_pod_with_cpus(f, "other", ON("n2"), 1);
    make(f, "POST " PODS, PLAIN("'name':'p',%s", "%s'priority':0"), metadata, spec);
    direct_run_ms(&f->d, 500);
    assert_at(f, PODS "/p", "spec.nodeName", expected);
    make(f, "DELETE " PODS "?gracePeriodSeconds=0", "%s", "");
}

static void spreading_weighs_as_in_kubernetes(void **state)
{
    struct world w;
    begin_contest(&w, state, 2);
    make(w.f, "PATCH /api/v1/nodes/n1", "{'metadata':{'labels':{'kubernetes.io/hostname':'n1','zone':'a'}}}");
    make(w.f, "PATCH /api/v1/nodes/n2", "{'metadata':{'labels':{'kubernetes.io/hostname':'n2'}}}");
    place_sibling(w.f, REPLICA, "", "n2");
    place_sibling(w.f, REPLICA,
                  "'affinity':{'nodeAffinity':{'preferredDuringSchedulingIgnoredDuringExecution':["
                  "{'weight':50,'preference':{'matchExpressions':[{'key':'host','operator':'Exists'}]}},"
                  "{'weight':50,'preference':{'matchExpressions':[{'key':'zone','operator':'Exists'}]}}]}},",
                  "n1");

    place_sibling(w.f, WEB, "", "n1");
    make(w.f, "POST /api/v1/namespaces/default/services",
         "{'metadata':{'name':'s'},'spec':{'clusterIP':'None','selector':{'tier':'web'}}}");
    place_sibling(w.f, WEB, "", "n2");
    make(w.f, "PATCH /api/v1/namespaces/default/services/s", "{'spec':{'selector':{'x':'y'}}}");
    place_sibling(w.f, WEB, "", "n1");

    make(w.f, "POST " PODS, PLAIN("'name':'second'," WEB, "'nodeName':'n1'"));
    place_sibling(w.f, WEB,
                  "'topologySpreadConstraints':[{'maxSkew':1,'whenUnsatisfiable':'ScheduleAnyway',"
                  "'topologyKey':'zone','labelSelector':{'matchLabels':{'tier':'web'}}}],",
                  "n1");
    stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(waiting_pods_precede_a_new_one, setup, teardown),
        cmocka_unit_test_setup_teardown(slow_retries_keep_their_backoff, setup, teardown),
        cmocka_unit_test_setup_teardown(a_preemptor_leaves_a_failed_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_keeps_a_nomination, setup, teardown),
        cmocka_unit_test_setup_teardown(a_nominee_is_no_neighbour, setup, teardown),
        cmocka_unit_test_setup_teardown(a_nominee_yields_to_a_more_important_pod, setup, teardown),
        cmocka_unit_test_setup_teardown(a_terminating_victim_has_its_price, setup, teardown),
        cmocka_unit_test_setup_teardown(the_pod_that_started_last_is_the_victim, setup, teardown),
        cmocka_unit_test_setup_teardown(protected_pods_are_spared_first, setup, teardown),
        cmocka_unit_test_setup_teardown(a_budget_is_charged_once_for_a_pod, setup, teardown),
        cmocka_unit_test_setup_teardown(preemption_searches_until_no_budget_is_violated, setup, teardown),
        cmocka_unit_test_setup_teardown(a_victim_in_pre_bind_is_not_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(refused_writes_are_repeated, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_reason_is_no_transition, setup, teardown),
        cmocka_unit_test_setup_teardown(anti_affinity_outlasts_a_change_of_labels, setup, teardown),
        cmocka_unit_test_setup_teardown(an_attachment_without_a_pod_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(a_deleted_pod_makes_an_extender_decide_again, setup, teardown),
        cmocka_unit_test_setup_teardown(events_name_the_profile, setup, teardown),
        cmocka_unit_test_setup_teardown(spreading_weighs_as_in_kubernetes, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pod_waits_in_silence_for_its_claim, setup, teardown),
        cmocka_unit_test_setup_teardown(a_change_of_another_object_wakes_a_pod, setup, teardown),
        cmocka_unit_test_setup_teardown(other_namespaces_overtake_costly_pods, setup, teardown),
        cmocka_unit_test_setup_teardown(two_pods_want_one_volume, setup, teardown),
        cmocka_unit_test_setup_teardown(controllers_work_before_and_after_claims_are_served, setup, teardown),
        cmocka_unit_test_setup_teardown(devices_come_late_and_a_hard_claim_stops_no_other, setup, teardown),
        cmocka_unit_test_setup_teardown(nodes_must_have_the_pods_features_and_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(a_scheduler_ends_between_its_write_and_the_binding, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_chooses, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_that_is_not_needed_is_down, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_that_is_needed_is_down, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_of_another_resource, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_counts_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_binds, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_that_may_fail_does_not_bind, setup, teardown),
        cmocka_unit_test_setup_teardown(a_preemptor_keeps_its_capacity_while_victims_terminate, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_names_the_first, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_names_the_second, setup, teardown),
        cmocka_unit_test_setup_teardown(an_extender_is_shown_the_victims, setup, teardown),
        cmocka_unit_test_setup_teardown(a_provisioner_cannot_make_a_volume_there, setup, teardown),
        cmocka_unit_test_setup_teardown(each_of_many_pods_is_told_its_node, setup, teardown),
        cmocka_unit_test_setup_teardown(a_decision_is_kept_up_to_date, setup, teardown),
        cmocka_unit_test_setup_teardown(what_dashboards_ask_for, setup, teardown),
        cmocka_unit_test_setup_teardown(admin_access_neither_takes_nor_needs_a_free_device, setup, teardown),
        cmocka_unit_test_setup_teardown(the_configuration_of_chosen_requests_is_copied, setup, teardown),
        cmocka_unit_test_setup_teardown(an_allocation_reaches_as_far_as_its_devices, setup, teardown),
        cmocka_unit_test_setup_teardown(incomplete_and_invalid_pools_give_no_devices, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rule_taints_the_devices_that_it_selects, setup, teardown),
        cmocka_unit_test_setup_teardown(devices_are_allocated_while_rules_are_not_served, setup, teardown),
        cmocka_unit_test_setup_teardown(all_includes_a_device_that_is_full, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rounded_share_has_the_format_of_its_step, setup, teardown),
        cmocka_unit_test_setup_teardown(a_tainted_device_needs_a_toleration, setup, teardown),
        cmocka_unit_test_setup_teardown(a_device_that_does_not_become_ready_is_given_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_claim_has_at_most_256_consumers, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pod_that_names_its_node_gets_its_reservation, setup, teardown),
        cmocka_unit_test_setup_teardown(init_containers_borrow_extended_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(huge_pages_are_counted_by_size, setup, teardown),
        cmocka_unit_test_setup_teardown(a_volume_must_have_the_claims_attributes, setup, teardown),
    };
    return RUN_TESTS(tests);
}
