/* Rules of people's own: admission policies as expressions, and webhooks, whose answers a script gives here. */
#define FIXTURE_TOKENS true
#include "tests/support/api/api_expect.h"

#include "common/encoding/base64.h"

#define NS "/api/v1/namespaces/default"
#define REG "/apis/admissionregistration.k8s.io/v1"
#define POLICIES REG "/validatingadmissionpolicies"
#define BINDINGS REG "/validatingadmissionpolicybindings"
#define MAPS NS "/configmaps"
#define MAP(name, data) "{'metadata':{'name':'" name "'},'data':{" data "}}"
#define RULE(operations, resource)                                                                                     \
    "'resourceRules':[{'apiGroups':[''],'apiVersions':['v1'],'operations':[" operations "],'resources':['" resource    \
    "']}]"
#define MAPS_RULE "'matchConstraints':{" RULE("'CREATE','UPDATE'", "configmaps") "}"
#define MAKE(spec) {"POST " POLICIES, "{'metadata':{'name':'p'},'spec':{" spec "}}", 201, ""}
#define BIND(spec)                                                                                                     \
    {"POST " BINDINGS, "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Deny']" spec "}}",     \
     201, ""}
#define DROP {"DELETE " POLICIES "/p", "", 200, ""}, {"DELETE " BINDINGS "/b", "", 200, ""}
#define DRY "POST " MAPS "?dryRun=All"
#define DENIED "configmaps \\'m\\' is forbidden: ValidatingAdmissionPolicy ~p~ with binding ~b~ denied request: "

#define HOOK(name, path, more)                                                                                         \
    "{'name':'" name ".example.com','admissionReviewVersions':['v1'],'sideEffects':'None','clientConfig':{'url':"      \
    "'https://10.0.0.9" path                                                                                           \
    "'},'rules':[{'apiGroups':[''],'apiVersions':['v1'],'operations':['CREATE','UPDATE','DELETE'],"                    \
    "'resources':['configmaps']}]" more "}"

#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
#define LEASE(name) "{'metadata':{'name':'" name "'},'spec':{'holderIdentity':'me','leaseDurationSeconds':5}}"

/* '~' for the quotes that the texts of policies have. */
static void run(struct fixture *f, const struct expectation *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct client c = {.status = 0};
        char *body = quoted(rows[i].body), *text = quoted(rows[i].text);
        for (char *at = body; *at != '\0'; at++)
            *at = *at == '~' ? '\'' : *at;
        for (char *at = text; *at != '\0'; at++)
            *at = *at == '~' ? '\'' : *at;
        client_send(f, &c, rows[i].line, "application/json",
                    strncmp(rows[i].line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL, slice_str(body));
        direct_run_ms(&f->d, 50);
        bool warns = strncmp(text, "Warning: ", 9) == 0;
        const char *seen = !warns ? c.answer.data : c.warnings.size == 0 ? "" : c.warnings.data;
        if (c.status != rows[i].status || strstr(seen, warns ? text + 9 : text) == NULL)
            fail_msg("row %zu: %s %s\n  wanted %d %s\n  got %d %s %s", i, rows[i].line, body, rows[i].status, text,
                     c.status, c.answer.data, c.warnings.size == 0 ? "" : c.warnings.data);
        client_release(&c);
        mem_free(body);
        mem_free(text);
    }
}

static void policies(void **state)
{
    static const struct expectation rows[] = {
        MAKE(MAPS_RULE ",'validations':[{'expression':'size(object.data) <= 1'}]"),
        {DRY, MAP("m", "'a':'1','b':'2'"), 201, ""}, /* it is bound to nothing */
        BIND(""),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {DRY, MAP("m", "'a':'1','b':'2'"), 422, DENIED "failed expression: size(object.data) <= 1"},
        {"POST " NS "/secrets?dryRun=All", "{'metadata':{'name':'m'},'stringData':{'a':'1','b':'2'}}", 201, ""},
        {"POST " MAPS, MAP("m", "'a':'1'"), 201, ""},
        {"PATCH " MAPS "/m", "{'data':{'b':'2'}}", 422, "failed expression"},
        {"DELETE " MAPS "/m", "", 200, ""},
        DROP,

        /* what does not compile is not taken */
        {"POST " POLICIES,
         "{'metadata':{'name':'x'},'spec':{" MAPS_RULE ",'validations':[{'expression':'object.data +'}]}}", 422,
         "spec.validations[0].expression: Invalid value: \\'object.data +\\': compilation failed: ERROR: <input>:1:"},
        {"POST " POLICIES,
         "{'metadata':{'name':'x'},'spec':{" MAPS_RULE
         ",'variables':[{'name':'n','expression':'1'}],'validations':[{'expression':'variables.m == 1'}]}}",
         422, "undefined field "},
        {"POST " POLICIES,
         "{'metadata':{'name':'x'},'spec':{" MAPS_RULE
         ",'variables':[{'name':'n','expression':'1'}],'validations':[{'expression':'variables.n == true'}]}}",
         422, "found no matching overload for "},
        {"POST " POLICIES,
         "{'metadata':{'name':'x'},'spec':{" MAPS_RULE ",'validations':[{'expression':'params.x == 1'}]}}", 422,
         "undeclared reference to "},
        {"POST " POLICIES, "{'metadata':{'name':'x'},'spec':{" MAPS_RULE ",'validations':[{'expression':'1 + 1'}]}}",
         422, "must evaluate to bool but got int"},
        {"POST " REG "/validatingwebhookconfigurations",
         "{'metadata':{'name':'x'},'webhooks':[" HOOK("x", "/x",
                                                      ",'matchConditions':[{'name':'c','expression':'nobody'}]") "]}",
         422, "webhooks[0].matchConditions[0].expression: Invalid value: \\'nobody\\': compilation failed"},

        /* texts and reasons */
        MAKE(MAPS_RULE ",'validations':[{'expression':'has(object.data.owner)','message':'say whose it is','reason':"
                       "'Forbidden'}]"),
        BIND(""),
        {DRY, MAP("m", "'a':'1'"), 403, DENIED "say whose it is"},
        DROP,
        MAKE(MAPS_RULE ",'variables':[{'name':'n','expression':'size(object.data)'}],'validations':[{'expression':"
                       "'variables.n < 2','messageExpression':'~too many: ~ + string(variables.n)'}]"),
        BIND(""),
        {DRY, MAP("m", "'a':'1','b':'2','c':'3'"), 422, DENIED "too many: 3"},
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        DROP,

        /* conditions, and what is known of the request */
        MAKE(MAPS_RULE ",'matchConditions':[{'name':'one','expression':'request.name != ~free~'}],'validations':[{"
                       "'expression':'request.userInfo.username == ~nobody~'}]"),
        BIND(""),
        {DRY, MAP("free", "'a':'1'"), 201, ""},
        {DRY, MAP("m", "'a':'1'"), 422, "failed expression"},
        DROP,
        MAKE(MAPS_RULE ",'validations':[{'expression':'namespaceObject.metadata.name == ~default~ && request.operation "
                       "== ~CREATE~ && oldObject == null && authorizer.group(~~).resource(~pods~).namespace(~default~)."
                       "check(~create~).allowed()'}]"),
        BIND(""),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        DROP,

        /* errors */
        MAKE(MAPS_RULE ",'validations':[{'expression':'object.data.missing == ~x~'}]"),
        BIND(""),
        {DRY, MAP("m", "'a':'1'"), 422,
         DENIED "expression ~object.data.missing == ~x~~ resulted in error: no such key: missing"},
        {"PATCH " POLICIES "/p", "{'spec':{'failurePolicy':'Ignore'}}", 200, ""},
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        DROP,

        /* actions */
        MAKE(MAPS_RULE ",'validations':[{'expression':'false','message':'no'}]"),
        {"POST " BINDINGS, "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Warn','Audit']}}",
         201, ""},
        {DRY, MAP("m", "'a':'1'"), 201,
         "Warning: 299 - 'Validation failed for ValidatingAdmissionPolicy ~p~ with binding ~b~: no"},
        DROP,

        /* what a binding is about */
        MAKE(MAPS_RULE ",'validations':[{'expression':'false'}]"),
        BIND(",'matchResources':{'objectSelector':{'matchLabels':{'strict':'yes'}}}"),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {DRY, "{'metadata':{'name':'m','labels':{'strict':'yes'}}}", 422, "failed expression"},
        {"DELETE " BINDINGS "/b", "", 200, ""},
        BIND(",'matchResources':{'namespaceSelector':{'matchLabels':{'strict':'yes'}}}"),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {"PATCH /api/v1/namespaces/default", "{'metadata':{'labels':{'strict':'yes'}}}", 200, ""},
        {DRY, MAP("m", "'a':'1'"), 422, "failed expression"},
        DROP,

        /* parameters */
        MAKE(MAPS_RULE
             ",'paramKind':{'apiVersion':'v1','kind':'Secret'},'validations':[{'expression':'size(object.data) "
             "<= int(params.metadata.labels.most)'}]"),
        BIND(",'paramRef':{'name':'limits','namespace':'default','parameterNotFoundAction':'Deny'}"),
        {DRY, MAP("m", "'a':'1'"), 422, "no params found for policy binding with `Deny` parameterNotFoundAction"},
        {"POST " NS "/secrets", "{'metadata':{'name':'limits','labels':{'most':'1'}}}", 201, ""},
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {DRY, MAP("m", "'a':'1','b':'2'"), 422, "failed expression"},
        DROP,

        /* a connection that is allowed goes on: here to the complaint that nobody wants an upgrade */
        MAKE("'matchConstraints':{" RULE("'CONNECT'",
                                         "pods/exec") "},'validations':[{'expression':'object.command[0] == "
                                                      "~ls~'}]"),
        BIND(""),
        {"POST " NS "/pods/x/exec?command=ls&command=-l", "", 400, "Upgrade request required"},
        {"POST " NS "/pods/x/exec?command=rm", "", 422, "failed expression: object.command[0] == ~ls~"},
        DROP,

        /* deletions, scales, connections; and policies never judge policies */
        MAKE("'matchConstraints':{" RULE("'*'",
                                         "*/*") "},'validations':[{'expression':'request.operation != ~DELETE~ && "
                                                "request.operation != ~CONNECT~'}]"),
        BIND(""),
        {"POST " MAPS, MAP("m", "'a':'1'"), 201, ""},
        {"DELETE " MAPS "/m", "", 422, "failed expression"},
        {"POST " NS "/pods/x/exec?command=ls", "", 422, "failed expression"},
        DROP,
        {"DELETE " MAPS "/m", "", 200, ""},
    };
    run(*state, rows, ARRAY_LEN(rows));
}

/* --- webhooks --- */

/* The path of the URL says what the webhook does. */
struct script {
    struct direct *d;
    struct http_call *calls[16];
    size_t count, asked;
    struct deferred answer;
};

static void respond(struct http_call *c)
{
    static const struct {
        const char *path, *response, *patch;
    } answers[] = {
        {"/yes", "'allowed':true", NULL},
        {"/no", "'allowed':false", NULL},
        {"/why", "'allowed':false,'status':{'code':403,'message':'not on my watch'}", NULL},
        {"/warn", "'allowed':true,'warnings':['think twice']", NULL},
        {"/label", "'allowed':true,'patchType':'JSONPatch'",
         "[{'op':'add','path':'/metadata/labels','value':{'a':'b'}}]"},
        {"/count", "'allowed':true,'patchType':'JSONPatch'", "[{'op':'add','path':'/data/seen','value':'%d'}]"},
        {"/inject", "'allowed':true,'patchType':'JSONPatch'",
         "[{'op':'add','path':'/spec/containers/-','value':{'name':'side','image':'s'}}]"},
        {"/bad", "'allowed':true,'patchType':'JSONPatch'", "[{'op':'remove','path':'/nothing'}]"},
        {"/rename", "'allowed':true,'patchType':'JSONPatch'", "[{'op':'replace','path':'/metadata/name','value':'x'}]"},
    };
    struct json_doc *d = json_doc_new();
    struct json *review = NULL;
    struct err why;
    assert_ok(json_parse(d, c->body, &review, NULL));
    struct slice uid = json_string_at(review, "request.uid");
    const char *path = strchr(strstr(c->url, "//") + 2, '/');
    size_t size = strcspn(path, "?");
    for (size_t i = 0; i < ARRAY_LEN(answers); i++) {
        if (strlen(answers[i].path) != size || strncmp(path, answers[i].path, size) != 0)
            continue;
        struct buf patch = {0};
        buf_append(&patch, "", 0);
        if (answers[i].patch != NULL) {
            char *text = quoted(answers[i].patch);
            char *number = strstr(text, "%d");
            if (number != NULL) { /* how many members it has been shown */
                number[0] = ' ';
                number[1] = (char)('0' + json_size(json_at(review, "request.object.data")));
            }
            buf_append_str(&patch, ",\"patch\":\"");
            base64_append(&patch, slice_str(text));
            buf_append_char(&patch, '"');
            mem_free(text);
        }
        char *rest = quoted(answers[i].response);
        buf_printf(&c->response,
                   "{\"kind\":\"AdmissionReview\",\"apiVersion\":\"admission.k8s.io/"
                   "v1\",\"response\":{\"uid\":\"%.*s\",%s%s}}",
                   SLICE_ARGS(uid), rest, patch.data);
        mem_free(rest);
        buf_release(&patch);
        c->http_status = 200;
    }
    json_doc_free(d);
    if (c->http_status == 0 && strncmp(path, "/garbage", 8) == 0) {
        c->http_status = 200;
        buf_append_str(&c->response, "{}");
    }
    if (c->http_status != 0) {
        c->done(c, 0, NULL);
        return;
    }
    int code = strncmp(path, "/slow", 5) == 0 ? ERR_TIMEOUT : ERR_CONNECT;
    (void)err_set(&why, code, "POST %s: connect: connection refused", c->url);
    c->done(c, code, &why);
}

static void answer_all(struct deferred *turn)
{
    struct script *s = container_of(turn, struct script, answer);
    size_t n = s->count;
    s->count = 0;
    for (size_t i = 0; i < n; i++)
        respond(s->calls[i]);
}

static void start(void *impl, struct http_call *c)
{
    struct script *s = impl;
    assert_true(s->count < ARRAY_LEN(s->calls));
    s->calls[s->count++] = c;
    s->asked++;
    loop_defer(&s->d->env.loop, &s->answer);
}

static void cancel(void *impl, struct http_call *c) { (void)impl, (void)c; }

#define JUDGES REG "/validatingwebhookconfigurations"
#define CHANGERS REG "/mutatingwebhookconfigurations"
#define MAKE_JUDGES(hooks) {"POST " JUDGES, "{'metadata':{'name':'w'},'webhooks':[" hooks "]}", 201, ""}
#define MAKE_CHANGERS(hooks) {"POST " CHANGERS, "{'metadata':{'name':'w'},'webhooks':[" hooks "]}", 201, ""}
#define DROP_JUDGES {"DELETE " JUDGES "/w", "", 200, ""}
#define DROP_CHANGERS {"DELETE " CHANGERS "/w", "", 200, ""}

static void webhooks(void **state)
{
    struct fixture *f = *state;
    static const struct http_client_ops ops = {start, cancel};
    struct script s = {.d = &f->d};
    static const struct expectation rows[] = {
        MAKE_JUDGES(HOOK("yes", "/yes", "") "," HOOK("warn", "/warn", "")),
        {DRY, MAP("m", "'a':'1'"), 201, "Warning: 299 - 'think twice'"},
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("no", "/no", "")),
        {DRY, MAP("m", "'a':'1'"), 400,
         "admission webhook \\'no.example.com\\' denied the request without explanation"},
        {"POST " NS "/secrets?dryRun=All", "{'metadata':{'name':'m'}}", 201, ""},
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("yes", "/yes", "") "," HOOK("why", "/why", "")),
        {DRY, MAP("m", "'a':'1'"), 403, "admission webhook \\'why.example.com\\' denied the request: not on my watch"},
        DROP_JUDGES,

        /* who does not answer, or talks nonsense */
        MAKE_JUDGES(HOOK("gone", "/gone", "")),
        {DRY, MAP("m", "'a':'1'"), 500,
         "Internal error occurred: failed calling webhook \\'gone.example.com\\': failed to call webhook: "
         "Post \\'https://10.0.0.9/gone?timeout=10s\\': connect: connection refused"},
        {"PATCH " JUDGES "/w", "{'metadata':{'labels':{'a':'b'}}}", 200, ""}, /* it can be repaired */
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("slow", "/slow", ",'timeoutSeconds':3")),
        {DRY, MAP("m", "'a':'1'"), 500, "Post \\'https://10.0.0.9/slow?timeout=3s\\': context deadline exceeded"},
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("gone", "/gone", ",'failurePolicy':'Ignore'")),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("garbage", "/garbage", "")),
        {DRY, MAP("m", "'a':'1'"), 500, "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview"},
        DROP_JUDGES,

        /* who leads asks no webhook; whoever else has a Lease does */
        {"POST " JUDGES,
         "{'metadata':{'name':'w'},'webhooks':[{'name':'gone.example.com','admissionReviewVersions':['v1'],'"
         "sideEffects':"
         "'None','clientConfig':{'url':'https://10.0.0.9/gone'},'rules':[{'apiGroups':['*'],'apiVersions':['*'],"
         "'operations':['*'],'resources':['*']}]}]}",
         201, ""},
        {"PUT " LEASES "/kube-scheduler?dryRun=All", LEASE("kube-scheduler"), 201, ""},
        {"PUT " LEASES "/mine?dryRun=All", LEASE("mine"), 500, "failed calling webhook"},
        DROP_JUDGES,

        /* whom it is about */
        MAKE_JUDGES(
            HOOK("no", "/no", ",'matchConditions':[{'name':'c','expression':'object.metadata.name != ~free~'}]")),
        {DRY, MAP("free", "'a':'1'"), 201, ""},
        {DRY, MAP("m", "'a':'1'"), 400, "denied the request"},
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("no", "/no", ",'objectSelector':{'matchLabels':{'a':'b'}}")),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {DRY, "{'metadata':{'name':'m','labels':{'a':'b'}}}", 400, "denied the request"},
        DROP_JUDGES,
        MAKE_JUDGES(HOOK("no", "/no", ",'namespaceSelector':{'matchLabels':{'a':'b'}}")),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        DROP_JUDGES,

        /* those that change */
        MAKE_CHANGERS(HOOK("label", "/label", "")),
        {"POST " MAPS, MAP("m", "'a':'1'"), 201, "'labels':{'a':'b'}"},
        {"GET " MAPS "/m", "", 200, "'labels':{'a':'b'}"},
        {"DELETE " MAPS "/m", "", 200, ""},
        DROP_CHANGERS,
        MAKE_CHANGERS(HOOK("bad", "/bad", "")),
        {DRY, MAP("m", "'a':'1'"), 500, "failed calling webhook \\'bad.example.com\\': cannot apply its patch"},
        DROP_CHANGERS,
        MAKE_CHANGERS(HOOK("rename", "/rename", "")),
        {DRY, MAP("m", "'a':'1'"), 201, "'name':'x'"},
        DROP_CHANGERS,
        MAKE_CHANGERS(HOOK("count", "/count", "") "," HOOK("label", "/label", "")),
        {DRY, MAP("m", "'a':'1'"), 201, "'seen':' 1'"},
        DROP_CHANGERS,
        MAKE_CHANGERS(HOOK("count", "/count", ",'reinvocationPolicy':'IfNeeded'") "," HOOK("label", "/label", "")),
        {DRY, MAP("m", "'a':'1'"), 201, "'seen':' 2'"}, /* once more after the second changed it */
        DROP_CHANGERS,
    };
    static const struct expectation injected[] = {
        {"POST " CHANGERS,
         "{'metadata':{'name':'w'},'webhooks':[{'name':'inject.example.com','admissionReviewVersions':['v1'],'"
         "sideEffects':"
         "'None','clientConfig':{'url':'https://10.0.0.9/inject'},'rules':[{'apiGroups':[''],'apiVersions':['v1'],"
         "'operations':['CREATE'],'resources':['pods']}]}]}",
         201, ""},
        /* the container gets what all get: defaults, and the account's token from the one volume there is */
        {"POST " NS "/pods", "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i'}]}}", 201,
         "{'name':'side','image':'s','resources':{},'volumeMounts':[{'name':'kube-api-access-"},
        DROP_CHANGERS,
    };
    /* What a webhook changes has no manager: ownership is noted before admission, as Kubernetes does since 1.18. */
    static const struct expectation owners[] = {
        MAKE_CHANGERS(HOOK("label", "/label", "")),
        {"POST " MAPS "?fieldManager=ann", MAP("owned", "'k':'1'"), 201,
         "'fieldsV1':{'f:data':{'.':{},'f:k':{}}}}]},'data'"},
        {"GET " MAPS "/owned", "", 200, "'labels':{'a':'b'}"},
        {"PATCH " MAPS "/owned?fieldManager=bob", "{'data':{'l':'2'}}", 200,
         "'fieldsV1':{'f:data':{'f:l':{}}}}]},'data'"},
        DROP_CHANGERS,
    };
#define POD(name, labels)                                                                                              \
    "{'metadata':{'name':'" name "','labels':{" labels "}},'spec':{'containers':[{'name':'c','image':'i'}]}}"
#define ENDPOINT(ready)                                                                                                \
    "{'addressType':'IPv4','metadata':{'name':'hook','labels':{'kubernetes.io/"                                        \
    "service-name':'hook'}},'ports':[{'name':'',"                                                                      \
    "'port':8443}],'endpoints':[{'addresses':['10.0.0.9'],'conditions':{'ready':" ready "}}]}"
#define SLICES "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
    static const struct expectation own_pods[] = {
        {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST /api/v1/namespaces", "{'metadata':{'name':'other'}}", 201, ""},
        {"POST /api/v1/namespaces/other/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/services",
         "{'metadata':{'name':'hook'},'spec':{'selector':{'app':'hook'},'ports':[{'port':443}]}}", 201, ""},
        {"POST " NS "/pods", POD("plain", "'app':'web'"), 201, ""},
        {"POST " JUDGES,
         "{'metadata':{'name':'w'},'webhooks':[{'name':'no.example.com','admissionReviewVersions':['v1'],'sideEffects':"
         "'None',"
         "'clientConfig':{'service':{'namespace':'default','name':'hook','path':'/"
         "no'}},'rules':[{'apiGroups':[''],'apiVersions':["
         "'v1'],'operations':['*'],'resources':['pods','pods/status']}]}]}",
         201, ""},
        /* nobody is there to judge: the webhook's own pods may come, and nobody else */
        {"POST " NS "/pods", POD("own", "'app':'hook','x':'y'"), 201,
         "Warning: 299 - 'webhook \\'no.example.com\\' was skipped: "},
        {"PATCH " NS "/pods/own/status", "{'status':{'phase':'Running'}}", 200, "Running"},
        {"POST " NS "/pods", POD("else", "'app':'web'"), 500, "no endpoints available for service \\'hook\\'"},
        {"POST /api/v1/namespaces/other/pods", POD("own", "'app':'hook'"), 500, "no endpoints available"},
        /* who would become one of them by the change that is to be judged is none yet */
        {"PATCH " NS "/pods/plain", "{'metadata':{'labels':{'app':'hook'}}}", 500, "no endpoints available"},
        {"PATCH " JUDGES "/w", "{'metadata':{'labels':{'repaired':'yes'}}}", 200, "repaired"},
        {"POST " SLICES, ENDPOINT("false"), 201, ""},
        {"DELETE " NS "/pods/own", "", 200, ""},
        {"POST " NS "/pods", POD("own", "'app':'hook'"), 201, ""},
        {"PUT " SLICES "/hook", ENDPOINT("true"), 200, ""},
        {"POST " NS "/pods", POD("own2", "'app':'hook'"), 400,
         "admission webhook \\'no.example.com\\' denied the request"},
        DROP_JUDGES,
    };
    f->d.env.http = (struct http_client){&ops, &s};
    deferred_init(&s.answer, answer_all);
    run(f, own_pods, ARRAY_LEN(own_pods));
    run(f, owners, ARRAY_LEN(owners));
    run(f, rows, ARRAY_LEN(rows));
    run(f, injected, ARRAY_LEN(injected));
    assert_true(s.asked > 15);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(policies, setup, teardown),
        cmocka_unit_test_setup_teardown(webhooks, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
