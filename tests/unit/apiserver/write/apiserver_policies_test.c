/* Rules of people's own: admission policies as expressions, and webhooks, whose answers a script gives here. */
#define FIXTURE_TOKENS true
#include "tests/support/api/api_expect.h"

#include "apiserver/request/request.h"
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

        MAKE(MAPS_RULE ",'variables':[{'name':'a','expression':'object.data.a'},{'name':'b','expression':'variables.?a."
                       "orValue(~~)'}],'validations':[{'expression':'has(variables.b) && variables.b == ~1~'}]"),
        BIND(""),
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {DRY, MAP("m", "'b':'1'"), 422, "no such key: a"},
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

        /* errors outside the validations deny, whatever the actions are */
        MAKE(MAPS_RULE ",'paramKind':{'apiVersion':'v1','kind':'Secret'},'auditAnnotations':[{'key':'k','"
                       "valueExpression':'string(object.data.a)'}]"),
        {"POST " BINDINGS, "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Warn']}}", 201, ""},
        {DRY, MAP("m", "'a':'1'"), 201, ""},
        {DRY, MAP("m", "'b':'1'"), 422, "no such key: a"},
        {"PATCH " BINDINGS "/b", "{'spec':{'paramRef':{'name':'absent','parameterNotFoundAction':'Deny'}}}", 200, ""},
        {DRY, MAP("m", "'a':'1'"), 422, "no params found"},
        DROP,
        MAKE(MAPS_RULE
             ",'matchConditions':[{'name':'c','expression':'object.data.a'}],'validations':[{'expression':'true'}]"),
        BIND(""),
        {DRY, MAP("m", "'a':'true'"), 422, "must evaluate to bool"},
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
    unsigned timeout_ms; /* of the last call */
    char url[200];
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
        {"/move", "'allowed':true,'patchType':'JSONPatch'", "[{'op':'add','path':'/metadata/namespace','value':'x'}]"},
        {"/uid", "'allowed':true,'patchType':'JSONPatch'", "[{'op':'add','path':'/metadata/uid','value':'x'}]"},
        {"/causes",
         "'allowed':false,'status':{'code':422,'details':{'name':'m','causes':[{'message':'odd','field':'data.a'}]}}",
         NULL},
        {"/exists", "'allowed':false,'status':{'code':409,'reason':'AlreadyExists'}", NULL},
        {"/no-with-bad-patch", "'allowed':false,'patchType':'JSONPatch'", "["},
        {"/no-list", "'allowed':true,'patchType':'JSONPatch'", "{}"},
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
    if (strncmp(path, "/beta", 5) == 0 && slice_is(json_string_at(review, "apiVersion"), "admission.k8s.io/v1beta1")) {
        c->http_status = 200;
        buf_append_str(&c->response, "{\"response\":{\"allowed\":true,\"patch\":\"");
        base64_append(&c->response, SLICE("[{\"op\":\"add\",\"path\":\"/data/by\",\"value\":\"beta\"}]"));
        buf_append_str(&c->response, "\"}}");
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
    int code = strncmp(path, "/slow", 5) == 0 || strncmp(path, "/dark", 5) == 0 ? ERR_TIMEOUT : ERR_CONNECT;
    (void)err_set(&why, code, "POST %s: connect: connection refused", c->url);
    c->done(c, code, &why);
}

static void answer_all(struct deferred *turn)
{
    struct script *s = container_of(turn, struct script, answer);
    size_t n = s->count;
    s->count = 0;
    for (size_t i = 0; i < n; i++) {
        if (strstr(s->calls[i]->url, "/slow") != NULL) /* "/dark" times out earlier, while it connects */
            s->d->now_ms += s->calls[i]->timeout_ms;
        respond(s->calls[i]);
    }
}

static void start(void *impl, struct http_call *c)
{
    struct script *s = impl;
    assert_true(s->count < ARRAY_LEN(s->calls));
    s->calls[s->count++] = c;
    s->asked++;
    s->timeout_ms = c->timeout_ms;
    (void)snprintf(s->url, sizeof s->url, "%s", c->url);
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
        {"POST " NS "/services",
         "{'metadata':{'name':'hook'},'spec':{'selector':{'app':'hook'},'ports':[{'port':443}]}}", 201, ""},
        {"POST " NS "/pods", POD("old", "'app':'hook'"), 201, ""},
        {"POST " JUDGES,
         "{'metadata':{'name':'w'},'webhooks':[{'name':'no.example.com','admissionReviewVersions':['v1'],'sideEffects':"
         "'None',"
         "'clientConfig':{'service':{'namespace':'default','name':'hook','path':'/"
         "no'}},'rules':[{'apiGroups':[''],'apiVersions':["
         "'v1'],'operations':['*'],'resources':['pods','pods/status']}]}]}",
         201, ""},
        /* A label makes no pod exempt. The webhook's configuration can still be changed. */
        {"POST " NS "/pods", POD("own", "'app':'hook'"), 500, "no endpoints available for service \\'hook\\'"},
        {"PATCH " NS "/pods/old/status", "{'status':{'phase':'Running'}}", 500, "no endpoints available"},
        {"GET /metrics", "", 200,
         "failed_call_timestamp_seconds{configuration='validatingwebhookconfiguration/w',webhook='no.example.com'}"},
        {"PATCH " JUDGES "/w", "{'metadata':{'labels':{'repaired':'yes'}}}", 200, "repaired"},
        {"POST " SLICES, ENDPOINT("false"), 201, ""},
        {"DELETE " NS "/pods/old", "", 500, "no endpoints available"},
        {"POST " NS "/pods", POD("own", "'app':'hook'"), 500, "no endpoints available"},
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

#define RUN(f, ...)                                                                                                    \
    do {                                                                                                               \
        static const struct expectation table[] = {__VA_ARGS__};                                                       \
        run(f, table, ARRAY_LEN(table));                                                                               \
    } while (0)

#define HOOK_FOR(version, path, resource, more)                                                                        \
    "{'name':'h.example.com','admissionReviewVersions':['" version                                                     \
    "'],'sideEffects':'None','clientConfig':{'url':'https://10.0.0.9" path                                             \
    "'},'rules':[{'apiGroups':[''],'apiVersions':['v1'],'operations':['*'],'resources':['" resource "']}]" more "}"

static void script_begin(struct fixture *f, struct script *s)
{
    static const struct http_client_ops ops = {start, cancel};
    *s = (struct script){.d = &f->d};
    f->d.env.http = (struct http_client){&ops, s};
    deferred_init(&s->answer, answer_all);
}

static void responses_of_webhooks(void **state)
{
    struct script s;
    script_begin(*state, &s);
    RUN(*state, MAKE_CHANGERS(HOOK_FOR("v1beta1", "/beta", "configmaps", "")),
        {DRY, MAP("m", "'a':'1'"), 201, "'by':'beta'"}, DROP_CHANGERS, MAKE_JUDGES(HOOK("causes", "/causes", "")),
        {DRY, MAP("m", ""), 422,
         "'details':{'name':'m','kind':'ConfigMap','causes':[{'message':'odd','field':'data.a'}]}"},
        DROP_JUDGES, MAKE_JUDGES(HOOK("exists", "/exists", "")), {DRY, MAP("m", ""), 409, "'reason':'AlreadyExists'"},
        DROP_JUDGES, MAKE_JUDGES(HOOK("label", "/label", "")),
        {DRY, MAP("m", ""), 500, "validating webhook may not return response.patch"}, DROP_JUDGES,
        MAKE_CHANGERS(HOOK("no", "/no-with-bad-patch", ",'failurePolicy':'Ignore'")),
        {DRY, MAP("m", ""), 400, "denied the request"}, DROP_CHANGERS,
        MAKE_CHANGERS(HOOK("odd", "/no-list", ",'failurePolicy':'Ignore'")), {DRY, MAP("m", ""), 201, ""},
        DROP_CHANGERS);
}

#define EVICT "POST " NS "/pods/p/eviction", "{'apiVersion':'policy/v1','kind':'Eviction','metadata':{'name':'p'}}"
#define PLAIN_POD "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i'}]}}"

static void webhooks_see_bindings_and_blocked_evictions(void **state)
{
    struct script s;
    script_begin(*state, &s);
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""}, MAKE_CHANGERS(HOOK_FOR("v1", "/label", "pods/binding", "")),
        {"POST " NS "/pods/p/binding", "{'metadata':{'name':'p'},'target':{'name':'n'}}", 201, ""},
        {"GET " NS "/pods/p", "", 200, "'labels':{'a':'b'}"},
        {"PATCH " NS "/pods/p/status", "{'status':{'phase':'Running','conditions':[{'type':'Ready','status':'True'}]}}",
         200, ""},
        {"POST /apis/policy/v1/namespaces/default/poddisruptionbudgets",
         "{'metadata':{'name':'b'},'spec':{'selector':{},'maxUnavailable':0}}", 201, ""},
        MAKE_JUDGES(HOOK_FOR("v1", "/yes", "pods/eviction", "")), {EVICT, 429, "disruption budget"}, DROP_JUDGES,
        MAKE_JUDGES(HOOK_FOR("v1", "/why", "pods/eviction", "")), {EVICT, 403, "not on my watch"});
}

static void a_webhook_is_called_again_after_the_plugins(void **state)
{
    struct script s;
    script_begin(*state, &s);
    /* This webhook is not idempotent, so its second call shows. */
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        MAKE_CHANGERS(HOOK_FOR("v1", "/inject", "pods", ",'reinvocationPolicy':'IfNeeded'")),
        {"POST " NS "/pods", PLAIN_POD, 422, "Duplicate value"}, DROP_CHANGERS,
        MAKE_CHANGERS(HOOK_FOR("v1", "/label", "pods", ",'reinvocationPolicy':'IfNeeded'")),
        {"POST " NS "/pods", PLAIN_POD, 201, ""});
    assert_int_equal(s.asked, 3);
}

static void a_status_cannot_take_a_namespace_out_of_a_selector(void **state)
{
    struct script s;
    script_begin(*state, &s);
    RUN(*state, {"PATCH " NS, "{'metadata':{'labels':{'a':'b'}}}", 200, ""},
        MAKE_JUDGES(HOOK_FOR("v1", "/why", "namespaces/status", ",'namespaceSelector':{'matchLabels':{'a':'b'}}")),
        {"PATCH " NS "/status", "{'metadata':{'labels':{'a':null}}}", 403, "not on my watch"});
}

#define MUTATORS REG "/mutatingadmissionpolicies"
#define MUTATOR_BINDINGS REG "/mutatingadmissionpolicybindings"
#define MERGE(text) "{'patchType':'ApplyConfiguration','applyConfiguration':{'expression':'" text "'}}"
#define PATCH(text) "{'patchType':'JSONPatch','jsonPatch':{'expression':'" text "'}}"
#define ANY_RULE(resource)                                                                                             \
    "'matchConstraints':{'resourceRules':[{'apiGroups':['*'],'apiVersions':['v1'],'operations':['*'],'resources':["    \
    "'" resource "']}]}"
#define MUTATOR(name, rule, again, mutations, more)                                                                    \
    "{'metadata':{'name':'" name "'},'spec':{" rule ",'reinvocationPolicy':'" again "','mutations':[" mutations        \
    "]" more "}}"
#define MUTATE_WITH(name, rule, again, mutations, more, binding)                                                       \
    {"POST " MUTATORS, MUTATOR(name, rule, again, mutations, more), 201, ""},                                          \
        {"POST " MUTATOR_BINDINGS, "{'metadata':{'name':'" name "'},'spec':{'policyName':'" name "'" binding "}}",     \
         201, ""}
#define MUTATE(resource, mutations, more) MUTATE_WITH("p", ANY_RULE(resource), "Never", mutations, more, "")
#define DROP_MUTATORS {"DELETE " MUTATOR_BINDINGS, "", 200, ""}, {"DELETE " MUTATORS, "", 200, ""}
#define REFUSED(mutations, text) {"POST " MUTATORS, MUTATOR("x", MAPS_RULE, "Never", mutations, ""), 422, text}
#define APPEND(text) PATCH("[JSONPatch{op: ~replace~, path: ~/data/a~, value: object.data.a + ~" text "~}]")
#define DRY_POD "POST " NS "/pods?dryRun=All"
#define POD_WITH(container) "{'metadata':{'name':'m'},'spec':{'containers':[{'name':'c','image':'i'" container "}]}}"

static void mutating_policies_are_validated(void **state)
{
    RUN(*state, REFUSED("", "spec.mutations: Required value: mutations must contain at least one item"),
        REFUSED(MERGE("1"),
                "applyConfiguration.expression: Invalid value: \\'1\\': must evaluate to Object but got int"),
        REFUSED(MERGE("Object.spec{}"), "must evaluate to Object but got Object.spec"),
        REFUSED(MERGE(" "), "spec.mutations[0].applyConfiguration.expression: Required value"),
        REFUSED(PATCH("[Object{}]"), "must evaluate to list(JSONPatch) but got list(Object)"),
        REFUSED(PATCH("[JSONPatch{op: 1}]"), "expected type of field ~op~ is ~string~ but provided type is ~int~"),
        REFUSED("{'patchType':'JSONPatch'}",
                "jsonPatch: Required value: must be specified when patchType is JSONPatch"),
        {"POST " MUTATORS, MUTATOR("x", MAPS_RULE, "", MERGE("Object{}"), ""), 422,
         "spec.reinvocationPolicy: Required value"},
        {"POST " MUTATORS,
         MUTATOR("x", "'matchConstraints':{" RULE("'DELETE'", "pods") "}", "Never", MERGE("Object{}"), ""), 422,
         "spec.matchConstraints.resourceRules.operations: Unsupported value: \\'DELETE\\'"});
}

#define COUNT_ONCE MERGE("Object{data: {~b~: variables.n}}")
#define COUNT_AGAIN MERGE("Object{data: {~c~: variables.n}, ?immutable: optional.none()}")
#define LABEL                                                                                                          \
    PATCH("[JSONPatch{op: ~add~, path: ~/metadata/labels~, value: {}},"                                                \
          " JSONPatch{op: ~add~, path: ~/metadata/labels/~ + jsonpatch.escapeKey(~a.b/c~), value: ~d~}]")
#define FAILED_TEST                                                                                                    \
    PATCH("[JSONPatch{op: ~remove~, path: ~/data/a~}, JSONPatch{op: ~test~, path: ~/data/b~, value: ~no~}]")
#define ADD_SIDECAR MERGE("Object{spec: Object.spec{containers: [Object.spec.containers{name: ~s~, image: ~s:1~}]}}")
#define SHOW_DEFAULTS                                                                                                  \
    MERGE("Object{spec: Object.spec{hostname:"                                                                         \
          " object.spec.containers.map(c, c.name + c.imagePullPolicy).join().lowerAscii()}}")

static void policies_mutate(void **state)
{
    RUN(*state,
        /* each mutation sees the result of the one before, and so do the variables */
        MUTATE("configmaps", COUNT_ONCE "," COUNT_AGAIN "," LABEL "," FAILED_TEST,
               ",'variables':[{'name':'n','expression':'string(size(object.data))'}],"
               "'matchConditions':[{'name':'c','expression':'request.name != ~free~'}]"),
        {DRY, MAP("m", "'a':'1'"), 201, "'data':{'a':'1','b':'1','c':'2'}"},
        {DRY, MAP("free", "'a':'1'"), 201, "'data':{'a':'1'}"},
        {"POST " MAPS, MAP("m", "'a':'1'"), 201, "'labels':{'a.b/c':'d'}"},
        {"PATCH " MAPS "/m", "{'data':{'z':'1'}}", 200, "'data':{'a':'1','b':'4','c':'4','z':'1'}"},
        {"DELETE " MAPS "/m", "", 200, ""}, DROP_MUTATORS,

        /* a keyed list is merged, and what is added gets its defaults */
        {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        MUTATE("pods", ADD_SIDECAR "," SHOW_DEFAULTS, ""),
        {DRY_POD, POD_WITH(""), 201, "'hostname':'calwayssifnotpresent'"}, DROP_MUTATORS,
        MUTATE("pods", MERGE("Object{spec: Object.spec{containers: [Object.spec.containers{name: ~c~, args: [~a~]}]}}"),
               ""),
        {DRY_POD, POD_WITH(""), 403,
         "policy ~p~ with binding ~p~ denied request: error applying patch: invalid "
         "ApplyConfiguration: may not mutate atomic arrays, maps or structs: .spec.containers[0].args"},
        DROP_MUTATORS,

        /* errors */
        MUTATE("configmaps", MERGE("Object{metadata: Object.spec{}}"), ""),
        {DRY, MAP("m", ""), 403, "unexpected type name \\'Object.spec\\', expected \\'Object.metadata\\'"},
        DROP_MUTATORS, MUTATE("configmaps", MERGE("Object{zork: 1}") "," APPEND("x"), ""),
        {DRY, MAP("m", "'a':'1'"), 403, ".zork: field not declared in schema"},
        {"PATCH " MUTATORS "/p", "{'spec':{'failurePolicy':'Ignore'}}", 200, ""},
        {DRY, MAP("m", "'a':'1'"), 201, "'data':{'a':'1x'}"}, DROP_MUTATORS,
        MUTATE("configmaps", PATCH("[JSONPatch{op: ~add~, path: ~/zork~, value: 1}]"), ""),
        {DRY, MAP("m", ""), 500, "strict decoding error: unknown field \\'zork\\'"}, DROP_MUTATORS,
#define COSTLY(name) "{'name':'" name "','expression':'size(lists.range(900000)) > 0'}"
        MUTATE("configmaps", APPEND("x"), ",'matchConditions':[" COSTLY("a") "," COSTLY("b") "," COSTLY("c") "]"),
        {DRY, MAP("m", "'a':'1'"), 403, "running out of cost budget"}, DROP_MUTATORS,

        /* reinvocation */
        MUTATE_WITH("p", MAPS_RULE, "IfNeeded", APPEND("p"), "", ""),
        MUTATE_WITH("q", MAPS_RULE, "Never", APPEND("q"), "", ""),
        {DRY, MAP("m", "'a':'1'"), 201, "'data':{'a':'1pqp'}"}, DROP_MUTATORS,

        /* the scale subresource */
        {"POST /apis/apps/v1/namespaces/default/replicasets",
         "{'metadata':{'name':'r'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{'a':'"
         "b'}},"
         "'spec':{'containers':[{'name':'c','image':'i'}]}}}}",
         201, ""},
        MUTATE("replicasets/scale", MERGE("Object{spec: Object.spec{replicas: object.spec.replicas * 2}}"), ""),
        {"PATCH /apis/apps/v1/namespaces/default/replicasets/r/scale", "{'spec':{'replicas':3}}", 200, "'replicas':6"},
        DROP_MUTATORS);
}

#define WIDGET_VERSION(name, storage)                                                                                  \
    "{'name':'" name "','served':true,'storage':" storage                                                              \
    ",'schema':{'openAPIV3Schema':{'type':'object','properties':{"                                                     \
    "'a':{'type':'string'},'b':{'type':'string'}}}}}"
#define WIDGETS(plural, kind, more)                                                                                    \
    "{'metadata':{'name':'" plural                                                                                     \
    ".example.com'},'spec':{'group':'example.com','scope':'Cluster','names':{'plural':'" plural "','kind':'" kind      \
    "'},'versions':[" more "]}}"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

static void policies_mutate_custom_resources_with_parameters(void **state)
{
    RUN(*state,
        {"POST " DEFINITIONS,
         WIDGETS("widgets", "Widget", WIDGET_VERSION("v1", "true") "," WIDGET_VERSION("v2", "false")), 201, ""},
        {"POST " DEFINITIONS, WIDGETS("knobs", "Knob", WIDGET_VERSION("v1", "true")), 201, ""},
        MUTATE_WITH("p", ANY_RULE("widgets"), "Never", MERGE("Object{b: object.apiVersion + params.a}"),
                    ",'paramKind':{'apiVersion':'example.com/v1','kind':'Knob'}",
                    ",'paramRef':{'name':'k','parameterNotFoundAction':'Deny'}"),
#define WIDGET                                                                                                         \
    "POST /apis/example.com/v2/widgets?dryRun=All",                                                                    \
        "{'apiVersion':'example.com/v2','kind':'Widget','metadata':{'name':'w'}}"
        {WIDGET, 403, "no params found for policy binding"},
        {"POST /apis/example.com/v1/knobs",
         "{'apiVersion':'example.com/v1','kind':'Knob','metadata':{'name':'k'},'a':'!'}", 201, ""},
        {WIDGET, 201, "'b':'example.com/v1!'"}, {WIDGET, 201, "'apiVersion':'example.com/v2'"});
}

#define ADD_REQUESTING_SIDECAR                                                                                         \
    PATCH("[JSONPatch{op: ~add~, path: ~/spec/containers/-~, value: Object.spec.containers{name: ~s~, image: ~s~,"     \
          " resources: Object.spec.containers.resources{requests: {~cpu~: ~50m~}}}}]")

static void derived_values_follow_mutations(void **state)
{
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        MUTATE("pods", ADD_REQUESTING_SIDECAR, ""),
        {DRY_POD,
         "{'metadata':{'name':'m'},'spec':{'resources':{'limits':{'cpu':'1'}},"
         "'containers':[{'name':'c','image':'i','resources':{'requests':{'cpu':'100m'}}}]}}",
         201, "'resources':{'limits':{'cpu':'1'},'requests':{'cpu':'150m'}}"},
        {DRY_POD, POD_WITH(""), 201, "'qosClass':'Burstable'"}, DROP_MUTATORS,
        MUTATE("persistentvolumeclaims", PATCH("[JSONPatch{op: ~replace~, path: ~/spec/dataSource/name~, value: ~b~}]"),
               ""),
        {"POST " NS "/persistentvolumeclaims",
         "{'metadata':{'name':'c'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1'}},"
         "'dataSource':{'kind':'PersistentVolumeClaim','name':'a'}}}",
         201, "'dataSourceRef':{'kind':'PersistentVolumeClaim','name':'b'}"});
}

/* The webhook sees the policy's result, and is called again after the policy's second run. */
static void policies_and_webhooks_take_turns(void **state)
{
    struct fixture *f = *state;
    static const struct http_client_ops ops = {start, cancel};
    struct script s = {.d = &f->d};
    f->d.env.http = (struct http_client){&ops, &s};
    deferred_init(&s.answer, answer_all);
    RUN(f, MUTATE_WITH("p", MAPS_RULE, "IfNeeded", APPEND("p"), "", ""),
        MAKE_CHANGERS(HOOK("yes", "/yes",
                           ",'reinvocationPolicy':'IfNeeded','matchConditions':[{'name':'c','expression':"
                           "'object.data.a.startsWith(~1p~)'}]")),
        {DRY, MAP("m", "'a':'1'"), 201, "'data':{'a':'1pp'}"});
    assert_int_equal(s.asked, 2);
}

static void newer_functions_wait_for_all_masters(void **state)
{
    struct fixture *f = *state;
#define SORTED "'validations':[{'expression':'[1].sort() == [1]'}]"
    RUN(f, MAKE(MAPS_RULE "," SORTED));
    f->api->release.held_at = 32;
    RUN(f, {"PATCH " POLICIES "/p", "{'spec':{'failurePolicy':'Ignore'}}", 200, ""},
        {"POST " POLICIES, "{'metadata':{'name':'x'},'spec':{" MAPS_RULE "," SORTED "}}", 422,
         "spec.validations[0].expression: Forbidden: uses a CEL function of Kubernetes 1.35"},
        {"POST " DEFINITIONS,
         WIDGETS("widgets", "Widget",
                 "{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':"
                 "{'type':'object','x-kubernetes-validations':[{'rule':'isSemver(~1~)'}]}}}"),
         422, "CEL function of Kubernetes 1.34"});
}

#define SECURE(level, version)                                                                                         \
    {"PATCH " NS,                                                                                                      \
     "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'" level                                             \
     "','pod-security.kubernetes.io/enforce-version':'" version "'}}}",                                                \
     200, ""}
#define PROBING POD_WITH(",'livenessProbe':{'tcpSocket':{'host':'192.0.2.1','port':1}}")
#define UNMASKED                                                                                                       \
    "{'metadata':{'name':'m'},'spec':{'hostUsers':false,'containers':[{'name':'c','image':'i','securityContext':"      \
    "{'procMount':'Unmasked','runAsUser':0,'allowPrivilegeEscalation':false,'capabilities':{'drop':['ALL']},"          \
    "'seccompProfile':{'type':'RuntimeDefault'}}}]}}"
#define TUNED                                                                                                          \
    "{'metadata':{'name':'m'},'spec':{'securityContext':{'sysctls':[{'name':'net.ipv4.tcp_notsent_lowat','value':'1'}" \
    "]},"                                                                                                              \
    "'containers':[{'name':'c','image':'i'}]}}"

static void pod_security_versions(void **state)
{
    struct fixture *f = *state;
    RUN(f, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""}, SECURE("baseline", "v1.33"),
        {DRY_POD, PROBING, 201, ""}, SECURE("baseline", "v1.34"), {DRY_POD, UNMASKED, 403, "procMount"},
        SECURE("restricted", "v1.34"), {DRY_POD, UNMASKED, 403, "runAsUser=0"}, SECURE("restricted", "v1.35"),
        {DRY_POD, UNMASKED, 403,
         "v1.35\\': procMount (container \\'c\\' must not set securityContext.procMount to \\'Unmasked\\')'"},
        SECURE("baseline", "v1.36"), {DRY_POD, TUNED, 403, "forbidden sysctls"}, SECURE("baseline", "latest"),
        {DRY_POD, TUNED, 201, ""}, {DRY_POD, UNMASKED, 201, ""},
        {DRY_POD, PROBING, 403,
         "probe or lifecycle host (container \\'c\\' uses probe or lifecycle host \\'192.0.2.1\\')"});
}

static void policies_guard_webhook_configurations(void **state)
{
    struct fixture *f = *state;
    RUN(f, {"POST " REG "/validatingwebhookconfigurations", "{'metadata':{'name':'w'}}", 201, ""},
        MAKE("'matchConstraints':{'resourceRules':[{'apiGroups':['*'],'apiVersions':['*'],'operations':['*'],"
             "'resources':['*']}]},'validations':[{'expression':'false'}]"),
        BIND(""), {"DELETE " REG "/validatingwebhookconfigurations/w", "", 422, "denied request"},
        {"POST " REG "/mutatingwebhookconfigurations", "{'metadata':{'name':'w'}}", 422, "denied request"});
}

#define ON_PODS(operation, resource, rule)                                                                             \
    MAKE("'matchConstraints':{" RULE("'" operation "'", resource) "},'validations':[{'expression':'" rule "'}]"),      \
        BIND("")

static void policies_see_what_the_client_has_omitted(void **state)
{
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""},
        ON_PODS("CREATE", "pods/*",
                "object.metadata.namespace == ~default~ && object.kind == request.kind.kind && "
                "object.apiVersion.endsWith(~v1~)"),
        {"POST " NS "/pods/p/binding", "{'metadata':{'name':'p'},'target':{'name':'n'}}", 201, ""},
        {"POST " NS "/pods/p/eviction?dryRun=All", "{'metadata':{'name':'p'}}", 201, ""}, DROP,

        ON_PODS("CONNECT", "pods/portforward", "object.ports != [80, 81, 82]"),
        {"POST " NS "/pods/p/portforward?ports=80%2C81&p%6Frts=82", "", 422, "failed expression"}, DROP,

        ON_PODS("DELETE", "pods", "request.options.gracePeriodSeconds == 30"),
        {"DELETE " NS "/pods/p?gracePeriodSeconds=0", "", 422, "failed expression"},
        {"DELETE " NS "/pods/p", "", 200, ""});
}

#define TO_NODE "{'metadata':{'name':'p'},'target':{'name':'n'}}"
#define SET(path, value) PATCH("[JSONPatch{op: ~add~, path: ~" path "~, value: " value "}]")
#define LABEL_WITH_NODE MERGE("Object{metadata: Object.metadata{labels: {~node~: object.target.name}}}")

static void policies_mutate_bindings(void **state)
{
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""}, MUTATE("pods/binding", SET("/target/name", "object.absent"), ""),
        {"POST " NS "/pods/p/binding", TO_NODE, 403, "denied request"}, DROP_MUTATORS,
        MUTATE("pods/binding", SET("/metadata/name", "~other~"), ""),
        {"POST " NS "/pods/p/binding", TO_NODE, 400, "name in URL does not match"}, DROP_MUTATORS,

        MUTATE("pods/binding", SET("/target/name", "~m~") "," LABEL_WITH_NODE, ""),
        ON_PODS("CREATE", "pods/binding", "object.target.name == ~m~"),
        {"POST " NS "/pods/p/binding", TO_NODE, 201, ""}, {"GET " NS "/pods/p", "", 200, "'nodeName':'m'"},
        {"GET " NS "/pods/p", "", 200, "'labels':{'node':'m'}"}, DROP_MUTATORS, DROP,

        {"DELETE " NS "/pods/p?gracePeriodSeconds=0", "", 200, ""}, {"POST " NS "/pods", PLAIN_POD, 201, ""},
        MUTATE("bindings", SET("/target/name", "~o~"), ""), {"POST " NS "/bindings", TO_NODE, 201, ""},
        {"GET " NS "/pods/p", "", 200, "'nodeName':'o'"});
}

#define EVICT_WITH(options)                                                                                            \
    "POST " NS "/pods/p/eviction",                                                                                     \
        "{'apiVersion':'policy/v1','kind':'Eviction','metadata':{'name':'p'},'deleteOptions':{" options "}}"

static void policies_and_webhooks_mutate_evictions(void **state)
{
    struct script s;
    script_begin(*state, &s);
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""}, {"POST " NS "/pods/p/binding", TO_NODE, 201, ""},
        MAKE_CHANGERS(HOOK_FOR("v1", "/rename", "pods/eviction", "")), {EVICT, 400, "name in URL does not match"},
        DROP_CHANGERS, MUTATE("pods/eviction", SET("/deleteOptions", "{~preconditions~: {~uid~: ~x~}}"), ""),
        {EVICT, 409, "the UID in the precondition (x)"}, DROP_MUTATORS, MUTATE("pods/eviction", SET("/odd", "1"), ""),
        {EVICT, 500, "unknown field"}, DROP_MUTATORS,

        /* A dry run stays one, and a deletion has no object to mutate. */
        MUTATE("pods/*", SET("/deleteOptions", "{~gracePeriodSeconds~: 77}"), ""),
        {EVICT_WITH("'dryRun':['All'],'gracePeriodSeconds':0"), 201, ""},
        {"DELETE " NS "/pods/p?dryRun=All", "", 200, "'deletionGracePeriodSeconds':30"},
        {EVICT_WITH("'gracePeriodSeconds':0"), 201, ""},
        {"GET " NS "/pods/p", "", 200, "'deletionGracePeriodSeconds':77"});
}

#define NAMED_LEASE(name) LEASES "/" name, LEASE(name)
#define REFUSED_BY_HOOK 500, "failed calling webhook"

static void webhooks_miss_only_the_components_own_leases(void **state)
{
    static const struct expectation rows[] = {
        {"POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
         "{'metadata':{'name':'all'},'roleRef':{'kind':'ClusterRole','name':'cluster-admin'},"
         "'subjects':[{'kind':'Group','name':'system:authenticated'}]}",
         201, ""},
        MAKE_JUDGES("{'name':'gone.example.com','admissionReviewVersions':['v1'],'sideEffects':'None','clientConfig':"
                    "{'url':'https://10.0.0.9/gone'},'rules':[{'apiGroups':['*'],'apiVersions':['*'],'operations':"
                    "['*'],'resources':['*']}]}"),
        {"system:kube-scheduler POST " LEASES, LEASE("kube-scheduler"), 201, ""},
        {"system:kube-scheduler PATCH " NAMED_LEASE("kube-scheduler"), 200, ""},
        {"system:kube-controller-manager PUT " NAMED_LEASE("kube-controller-manager"), 201, ""},
        {"POST " LEASES, LEASE("keelson-virtual-address"), 201, ""},

        {"system:kube-scheduler POST " LEASES, LEASE("other"), REFUSED_BY_HOOK},
        {"system:kube-scheduler PATCH " NAMED_LEASE("kube-controller-manager"), REFUSED_BY_HOOK},
        {"system:kube-scheduler POST /apis/coordination.k8s.io/v1/namespaces/default/leases", LEASE("kube-scheduler"),
         REFUSED_BY_HOOK},
        {"ann PATCH " NAMED_LEASE("kube-scheduler"), REFUSED_BY_HOOK},
        {"ann PATCH " NAMED_LEASE("keelson-virtual-address"), REFUSED_BY_HOOK},
        {"PATCH " NAMED_LEASE("kube-scheduler"), REFUSED_BY_HOOK},
        {"DELETE " LEASES "/kube-scheduler", "", REFUSED_BY_HOOK},
        {"DELETE " LEASES "/keelson-virtual-address", "", REFUSED_BY_HOOK},
        {"POST /api/v1/namespaces/kube-system/configmaps", MAP("keelson-reports", ""), REFUSED_BY_HOOK},
    };
    static struct script s;
    script_begin(*state, &s);
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void bindings_are_a_resource_of_their_own(void **state)
{
    struct fixture *f = *state;
    RUN(f, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""}, ON_PODS("CREATE", "pods/binding", "false"),
        {"POST " NS "/bindings?dryRun=All", TO_NODE, 201, ""}, DROP,

        ON_PODS("CREATE", "bindings", "false"), {"POST " NS "/pods/p/binding?dryRun=All", TO_NODE, 201, ""},
        {"POST " NS "/bindings", TO_NODE, 422, "bindings \\'p\\' is forbidden"});
}

static void policies_see_the_body_that_takes_effect(void **state)
{
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""}, ON_PODS("CREATE", "pods/binding", "object.target.name == ~good~"),
        {"POST " NS "/pods/p/binding", "{'metadata':{'name':'p'},'target':{'name':'good','name':'bad'}}", 422,
         "denied"},
        DROP,

        ON_PODS("CREATE", "pods/eviction", "object.deleteOptions.gracePeriodSeconds > 0"),
        {"POST " NS "/pods/p/eviction",
         "{'metadata':{'name':'p'},'deleteOptions':{'gracePeriodSeconds':9,'gracePeriodSeconds':0}}", 422, "denied"});
}

static void policies_see_the_name_in_the_url(void **state)
{
#define NOT_P "object.?metadata.?name != optional.of(~p~)"
    RUN(*state, {"POST " NS "/serviceaccounts", "{'metadata':{'name':'default'}}", 201, ""},
        {"POST " NS "/pods", PLAIN_POD, 201, ""}, ON_PODS("CREATE", "pods/eviction", NOT_P),
        {"POST " NS "/pods/p/eviction", "{}", 422, "failed expression"}, DROP,

        ON_PODS("CREATE", "pods/binding", NOT_P),
        {"POST " NS "/pods/p/binding", "{'target':{'name':'n'}}", 422, "failed expression"}, DROP,

        ON_PODS("CREATE", "bindings", NOT_P),
        {"POST " NS "/bindings", "{'metadata':{'name':'p','name':''},'target':{'name':'n'}}", 422,
         "failed expression"});
}

static void a_patch_must_keep_the_identity(void **state)
{
    struct fixture *f = *state;
    static const struct http_client_ops ops = {start, cancel};
    struct script s = {.d = &f->d};
    f->d.env.http = (struct http_client){&ops, &s};
    deferred_init(&s.answer, answer_all);
    RUN(f, MAKE_CHANGERS(HOOK("uid", "/uid", "")), {"POST " MAPS, MAP("m", ""), 201, ""},
        {"PUT " MAPS "/m", MAP("m", ""), 422, "metadata.uid: Invalid value"}, DROP_CHANGERS,
        MAKE_CHANGERS(HOOK("move", "/move", "")), {DRY, MAP("n", ""), 400, "does not match the namespace"},
        DROP_CHANGERS, MAKE_CHANGERS(HOOK("rename", "/rename", "")),
        {"PUT " MAPS "/m", MAP("m", ""), 422, "metadata.name: Invalid value"});
}

static void a_refusal_has_the_warnings_of_admission(void **state)
{
    struct fixture *f = *state;
    static const struct http_client_ops ops = {start, cancel};
    struct script s = {.d = &f->d};
    f->d.env.http = (struct http_client){&ops, &s};
    deferred_init(&s.answer, answer_all);
    RUN(f, {"POST " MAPS, MAP("m", ""), 201, ""}, MAKE_JUDGES(HOOK("warn", "/warn", "") "," HOOK("no", "/no", "")),
        {"PUT " MAPS "/m", MAP("m", "'a':'1'"), 400, "Warning: think twice"}, DROP_JUDGES,

        MAKE(MAPS_RULE ",'validations':[{'expression':'false'}]"),
        {"POST " BINDINGS, "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Warn']}}", 201, ""},
        {"POST " MAPS, MAP("m", ""), 409, "Warning: Validation failed"});
}

#define IGNORED ",'failurePolicy':'Ignore'"

static void a_requests_timeout_ends_its_webhooks(void **state)
{
    struct script s;
    script_begin(*state, &s);
    RUN(*state, MAKE_JUDGES(HOOK("slow", "/slow", ",'timeoutSeconds':3")),
        {DRY "&timeout=4s", MAP("m", "'a':'1'"), 500, "context deadline exceeded"});
    assert_int_equal(s.timeout_ms, 3000);
    RUN(*state, {DRY "&timeout=2s", MAP("m", "'a':'1'"), 504, "request did not complete within requested timeout"});
    assert_in_range(s.timeout_ms, 1900, 2000);
    assert_string_equal(s.url, "https://10.0.0.9/slow?timeout=2s");

    /* A client must not skip a webhook that way. */
    RUN(*state, DROP_JUDGES, MAKE_JUDGES(HOOK("slow", "/slow", IGNORED)),
        {DRY "&timeout=11s", MAP("m", "'a':'1'"), 201, ""},
        {DRY "&timeout=2s", MAP("m", "'a':'1'"), 504, "requested timeout"},
        {DRY "&timeout=1ns", MAP("m", "'a':'1'"), 504, "requested timeout"}, DROP_JUDGES,
        MAKE_JUDGES(HOOK("gone", "/gone", IGNORED)), {DRY "&timeout=2s", MAP("m", "'a':'1'"), 201, ""});
    RUN(*state, DROP_JUDGES, MAKE_JUDGES(HOOK("dark", "/dark", IGNORED)),
        {DRY "&timeout=5s", MAP("m", "'a':'1'"), 201, ""});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(policies, setup, teardown),
        cmocka_unit_test_setup_teardown(a_requests_timeout_ends_its_webhooks, setup, teardown),
        cmocka_unit_test_setup_teardown(webhooks, setup, teardown),
        cmocka_unit_test_setup_teardown(responses_of_webhooks, setup, teardown),
        cmocka_unit_test_setup_teardown(webhooks_see_bindings_and_blocked_evictions, setup, teardown),
        cmocka_unit_test_setup_teardown(a_webhook_is_called_again_after_the_plugins, setup, teardown),
        cmocka_unit_test_setup_teardown(a_status_cannot_take_a_namespace_out_of_a_selector, setup, teardown),
        cmocka_unit_test_setup_teardown(mutating_policies_are_validated, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_mutate, setup, teardown),
        cmocka_unit_test_setup_teardown(derived_values_follow_mutations, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_mutate_custom_resources_with_parameters, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_and_webhooks_take_turns, setup, teardown),
        cmocka_unit_test_setup_teardown(newer_functions_wait_for_all_masters, setup, teardown),
        cmocka_unit_test_setup_teardown(pod_security_versions, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_guard_webhook_configurations, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_see_what_the_client_has_omitted, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_mutate_bindings, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_and_webhooks_mutate_evictions, setup, teardown),
        cmocka_unit_test_setup_teardown(webhooks_miss_only_the_components_own_leases, setup, teardown),
        cmocka_unit_test_setup_teardown(bindings_are_a_resource_of_their_own, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_see_the_body_that_takes_effect, setup, teardown),
        cmocka_unit_test_setup_teardown(policies_see_the_name_in_the_url, setup, teardown),
        cmocka_unit_test_setup_teardown(a_patch_must_keep_the_identity, setup, teardown),
        cmocka_unit_test_setup_teardown(a_refusal_has_the_warnings_of_admission, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
