/* The application in the namespace shop, and the clients that write around an undo. They see the store's commits, and
 * write through the API under their own names. */
#include "common/base.h"

#include "tests/sim/cluster/undo.h"

#include "common/env/http_client.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"

#define PARTS_MAX 20
#define ANY(...) ((const char *[]){__VA_ARGS__}[world_below(sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))])

#define CLAIM "'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}"
#define POD(more) "'spec':{'terminationGracePeriodSeconds':1,'containers':[{'name':'c','image':'i:1'}]" more "}"
#define WITH_FILES ",'volumes':[{'name':'v','persistentVolumeClaim':{'claimName':'files'}}]"
#define WORKLOAD(app, more)                                                                                            \
    "'selector':{'matchLabels':{'app':'" app "'}},'template':{'metadata':{'labels':{'app':'" app "'}}," POD(more) "}"
#define ROUND(n) "'template':{'metadata':{'annotations':{'round':'" n "'}}}"
#define SERVICE "'spec':{'type':'%s','selector':{'app':'web'},'ports':[{'port':80}]}"

static struct part {
    const char *kind, *collection, *name, *members;
} parts[PARTS_MAX];
static size_t part_count;

static bool gitops_runs, bob_runs, bob_works_in_shop;

/* --- requests --- */

struct sent {
    struct http_call call;
    struct http_header headers[3];
    bool is_done;
};

static struct process *desk(void) { return &world.processes[world.process_count - 1]; }

static void on_done(struct http_call *call, UNUSED int status, UNUSED const struct err *why)
{
    container_of(call, struct sent, call)->is_done = true;
}

static void start(void *call) { http_call_start(&desk()->node->env.http, call); }

/* A body has ' for ". */
static const struct sent *send_as(const char *user, const char *method, const char *path, const char *body)
{
    char *json = TEXT("%s", body);
    for (char *c = json; (c = strchr(c, '\'')) != NULL;)
        *c = '"';

    const char *type = strcmp(method, "PATCH") == 0 ? "application/merge-patch+json" : "application/json";
    struct sent *s = LASTING(struct sent);
    s->headers[0] = (struct http_header){SLICE("Content-Type"), slice_str(type)};
    s->headers[1] = (struct http_header){SLICE("Impersonate-User"), slice_str(user)};
    s->headers[2] = (struct http_header){SLICE("Impersonate-Group"), SLICE("system:masters")};
    s->call = (struct http_call){
        .method = method,
        .url = TEXT("https://%s:" API_PORT "%s?fieldManager=%s", world_master(world_below(3))->ip, path, user),
        .headers = s->headers,
        .header_count = ARRAY_LEN(s->headers),
        .body = slice_str(json),
        .tls = world.tls,
        .timeout_ms = 5000,
        .done = on_done,
    };
    process_later(desk(), 0, start, &s->call);
    return s;
}

/* Only while no fault is in force. */
static void perform(const char *user, const char *method, const char *path, const char *body)
{
    timeline_add(user, "%s %s %.100s", method, path, body);
    const struct sent *s = send_as(user, method, path, body);
    while (!s->is_done && world_pass(MS))
        continue;

    if (s->call.http_status / 100 != 2)
        timeline_violation("the users' requests succeed", "", "%s: %.*s", path,
                           SLICE_ARGS(buf_slice(&s->call.response)));
}

static const char *named(const char *name, const char *members)
{
    return TEXT("{'metadata':{'name':'%s'}%s%s}", name, members[0] != '\0' ? "," : "", members);
}

static const struct record *in_shop(const char *kind, const char *name)
{
    const struct record *r = record_named(kind, "shop", slice_str(name));
    return r != NULL ? r : record_named(kind, "", slice_str(name));
}

static bool is_present(const struct record *r) { return r != NULL && !is_terminating(r->json); }

/* --- the loops --- */

/* It generates a password for the Widget. */
static void operate(void *arg)
{
    const struct record *widget = in_shop("Widget", "one");
    if (is_present(widget) && in_shop("Secret", "password") == NULL)
        send_as("operator", "POST", SHOP "/secrets",
                TEXT("{'metadata':{'name':'password','ownerReferences':[{'apiVersion':'example.com/v1','kind':'Widget',"
                     "'name':'one','uid':'%s','controller':true}]},'immutable':%s,'stringData':{'p':'%llu'}}",
                     widget->uid, ANY("true", "false"), (unsigned long long)world_now()));
    world_later(world_below(SECOND), operate, arg);
}

static void synchronize(void *arg)
{
    for (const struct part *p = parts; gitops_runs && p < parts + part_count; p++)
        if (in_shop(p->kind, p->name) == NULL && (p == parts || is_present(in_shop("Namespace", "shop"))))
            send_as("gitops", "POST", p->collection, named(p->name, p->members));
    world_later(world_below(SECOND), synchronize, arg);
}

void gitops_set(bool is_running) { gitops_runs = is_running; }

/* His Service may get an address that the mistake has freed. */
static void bob_work(void *arg)
{
    const char *home = bob_works_in_shop && world_below(2) == 0 ? SHOP : "/api/v1/namespaces/default";
    const char *data = TEXT("'data':{'at':'%llu'}", (unsigned long long)world_now());
    if (!bob_runs)
        return;

    if (world_below(12) == 0)
        send_as("bob", "POST", TEXT("%s/services", home), named("bobs", TEXT(SERVICE, "LoadBalancer")));
    else if (world_below(2) == 0)
        send_as("bob", "POST", TEXT("%s/configmaps", home), named("bobs", data));
    else
        send_as("bob", "PATCH", TEXT("%s/configmaps/bobs", home), named("bobs", data));
    world_later(world_below(2 * SECOND), bob_work, arg);
}

void bob_start(bool works_in_shop)
{
    bob_runs = true;
    bob_works_in_shop = works_in_shop;
    bob_work(NULL);
}

void bob_stop(void) { bob_runs = false; }

/* --- the application --- */

static void add(const char *kind, const char *collection, const char *name, const char *members)
{
    ASSERT(part_count < PARTS_MAX);
    parts[part_count++] = (struct part){kind, collection, name, members};
}

static void add_database(void)
{
    const char *when_deleted = ANY("Delete", "Retain");
    const char *when_scaled = ANY("Delete", "Retain");
    add("StatefulSet", SHOP_APPS "/statefulsets", "db",
        TEXT("'spec':{'replicas':2,'podManagementPolicy':'%s','volumeClaimTemplates':[{'metadata':{'name':'v'},%s}],"
             "'persistentVolumeClaimRetentionPolicy':{'whenDeleted':'%s','whenScaled':'%s'},%s}",
             ANY("Parallel", "OrderedReady"), CLAIM, when_deleted, when_scaled, WORKLOAD("db", "")));
}

static void add_web(void)
{
    add("Deployment", SHOP_APPS "/deployments", "web", "'spec':{" WORKLOAD("web", "") "}");
    add("Service", SHOP "/services", "web", TEXT(SERVICE, ANY("LoadBalancer", "ClusterIP")));
    add("Service", SHOP "/services", "admin", TEXT(SERVICE, ANY("LoadBalancer", "NodePort")));
}

static void add_files(void)
{
    add("PersistentVolumeClaim", SHOP "/persistentvolumeclaims", "files", CLAIM);
    if (world_below(2) == 0)
        add("Pod", SHOP "/pods", "bare", POD(WITH_FILES));
    else
        add("Deployment", SHOP_APPS "/deployments", "files", "'spec':{" WORKLOAD("files", WITH_FILES) "}");
}

static void add_external(void)
{
    add("Service", SHOP "/services", "external", "'spec':{'ports':[{'port':80}]}");
    add("Endpoints", SHOP "/endpoints", "external",
        "'subsets':[{'addresses':[{'ip':'203.0.113.1'}],'ports':[{'port':80}]}]");
}

static void add_widget(void)
{
    add("CustomResourceDefinition", DEFINITIONS, "widgets.example.com",
        "'spec':{'group':'example.com','scope':'Namespaced','names':{'plural':'widgets','kind':'Widget'},"
        "'versions':[{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{'type':'object'}}}]}");
    add("Widget", "/apis/example.com/v1/namespaces/shop/widgets", "one",
        "'apiVersion':'example.com/v1','kind':'Widget'");
}

void application_create(void)
{
    static void (*const options[])(void) = {add_database, add_web, add_files, add_external, add_widget};
    add("Namespace", "/api/v1/namespaces", "shop", "");
    add("ConfigMap", SHOP "/configmaps", "settings", "'data':{'color':'red'}");
    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        if (world_below(2) == 0)
            options[i]();

    gitops_set(true);
    synchronize(NULL);
    operate(NULL);
}

/* The GitOps loop would create the new version in half of the histories, and the old one in the others. */
static void roll(const char *kind, const char *name, const char *patch)
{
    struct part *p = parts;
    while (strcmp(p->kind, kind) != 0 || strcmp(p->name, name) != 0)
        p++;
    perform("dev", "PATCH", TEXT("%s/%s", p->collection, name), patch);

    struct buf spec = {0};
    json_print(json_get(in_shop(kind, name)->json, "spec"), &spec);
    if (world_below(2) == 0)
        p->members = TEXT("'spec':%s", spec.data);
    buf_release(&spec);
}

void application_roll(void)
{
    gitops_set(false);
    if (world_below(2) == 0)
        perform("dev", "PATCH", SHOP "/serviceaccounts/default", "{'imagePullSecrets':[{'name':'registry'}]}");
    if (in_shop("Deployment", "web") != NULL && world_below(2) == 0)
        roll("Deployment", "web", "{'spec':{'paused':true," ROUND("2") "}}");
    if (in_shop("StatefulSet", "db") != NULL && world_below(2) == 0)
        roll("StatefulSet", "db", "{'spec':{'updateStrategy':{'rollingUpdate':{'partition':1}}," ROUND("2") "}}");
}

bool application_is_ready(void)
{
    for (const struct part *p = parts; p < parts + part_count; p++) {
        const struct record *r = in_shop(p->kind, p->name);
        if (r == NULL || json_int_at(r->json, "status.readyReplicas", 0) != json_int_at(r->json, "spec.replicas", 0))
            return false;
        if (json_int_at(r->json, "status.observedGeneration", INT64_MAX) <
            json_int_at(r->json, "metadata.generation", 0))
            return false;
    }

    FOR_EACH(pod, "Pod")
    {
        if (!is_serving_pod(pod->json))
            return false;
    }
    return in_shop("Widget", "one") == NULL || in_shop("Secret", "password") != NULL;
}

/* --- mistakes; each returns false if the application lacks its object --- */

static bool change(struct mistake *m, const struct part *p, const char *method, const char *body)
{
    if (!is_present(in_shop(p->kind, p->name)))
        return false;

    perform("ann", method, TEXT("%s/%s", p->collection, p->name), body);
    m->kind = p->kind;
    m->name = p->name;
    m->is_in_shop &= strcmp(p->collection, DEFINITIONS) != 0;
    return true;
}

static bool delete_namespace(struct mistake *m) { return change(m, &parts[0], "DELETE", "{}"); }

static bool delete_part(struct mistake *m)
{
    const struct part *p = &parts[1 + world_below(part_count - 1)];
    return change(m, p, "DELETE",
                  TEXT("{'propagationPolicy':'%s'}", ANY("Background", "Background", "Foreground", "Orphan")));
}

static bool delete_generated(struct mistake *m)
{
    static const struct part generated[] = {{"Secret", SHOP "/secrets", "password", ""},
                                            {"PersistentVolumeClaim", SHOP "/persistentvolumeclaims", "v-db-0", ""}};
    return change(m, &generated[world_below(2)], "DELETE", "{}");
}

static bool harm_database(struct mistake *m)
{
    static const struct part database = {"StatefulSet", SHOP_APPS "/statefulsets", "db", ""};
    if (world_below(3) == 0)
        return change(m, &database, "DELETE", "{}");
    return change(m, &database, "PATCH",
                  ANY("{'spec':{'replicas':0}}", "{'spec':{'replicas':1}}", "{'spec':{" ROUND("bad") "}}"));
}

static bool edit_settings(struct mistake *m)
{
    return change(m, &parts[1], "PATCH", "{'data':{'color':'blue','size':'1'}}");
}

static bool create_namespace(struct mistake *m)
{
    if (in_shop("Namespace", "anns") != NULL)
        return false;

    perform("ann", "POST", "/api/v1/namespaces", named("anns", ""));
    perform("ann", "POST", "/api/v1/namespaces/anns/configmaps", named("anns", ""));
    *m = (struct mistake){.is_shared = world_below(2) == 0};
    if (m->is_shared)
        perform("bob", "POST", "/api/v1/namespaces/anns/secrets", named("bobs", ""));
    return true;
}

/* A second mistake comes first, because the objects of a deletion vanish at any time. */
struct mistake mistake_make(void)
{
    static bool (*const mistakes[])(struct mistake *m) = {
        edit_settings, create_namespace, delete_generated, harm_database,    harm_database,   delete_part,
        delete_part,   delete_part,      delete_namespace, delete_namespace, delete_namespace};

    struct mistake m = {.is_in_shop = true};
    const bool has_two = world_below(3) == 0 && mistakes[world_below(3)](&m);
    while (!mistakes[world_below(ARRAY_LEN(mistakes))](&m))
        continue;

    if (has_two)
        m.kind = NULL;
    return m;
}
