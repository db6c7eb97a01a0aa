/* Executes plans; see executor.h. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/fair_share.h"
#include "common/encoding/json_scan.h"
#include "common/kube/names.h"
#include "common/kube/path.h"
#include "common/kube/client/deletion.h"
#include "common/kube/client/share.h"
#include "common/kube/client/workqueue.h"
#include "common/list.h"
#include "common/crypto/pki_csr.h"
#include "controllers/engine/executor.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/rewrite.h"
#include "common/kube/owner_precondition.h"

#include <stdlib.h>

#define CALLS_MAX 64           /* requests in flight; one namespace gets half */
#define CONTROLLER_PERCENT 300 /* three quarters: more than a namespace, so that one cannot stall a controller */
#define CALLS_MORE 6           /* the growth step: each new connection costs some milliseconds */
#define CALLS_COLD_MS 60000    /* connections may be closed after this idle time */
#define TURN_ACTIONS 16 /* actions of one plan in a row, so that a small set's pods come up and are counted together */
#define CROWD_PLANS 32  /* waiting in one namespace */
#define CREATES_MAX 16  /* attempts of one create, within 12 seconds */
#define CREATE_REST_MAX_MS 2000u
#define CONFLICTS_MAX 3 /* the limit for one action whose preconditions hold */
#define GONE_MAX 4096   /* owners known to be gone */
#define REVIEWS "/apis/authorization.k8s.io/v1/subjectaccessreviews"
#define SETTLE_MS 10000      /* between two looks at caches that do not show a plan's writes */
#define SETTLE_MAX_MS 300000 /* then the plan ends nevertheless, as Kubernetes' expectations expire */

struct executor {
    struct env *env;
    struct kube_client *client;
    struct informer *const *caches;
    struct steady_clock *clock;
    size_t in_flight, warm;                    /* requests now; the number that had open connections */
    struct fair_pool by_tenant, by_controller; /* both count every request */
    uint64_t ended_ms;                         /* the last one */
    struct map gone;                           /* owners that the server confirmed as gone; a uid never returns */
    struct list executions;
    struct map tenants;   /* name → struct tenant * */
    struct list turns;    /* the same, in order */
    struct list settling; /* executions that wait for the caches */
    struct deferred begin, look;
    bool stopped;
};

/* The executions of one namespace that can start another action. It exists while there are any. */
struct tenant {
    char *name;
    struct list turns, link;
    size_t count;
};

/* What a cache must show: at least this version, or that an object is deleted or terminating. */
struct expectation {
    size_t resource;
    uint64_t version;
    const char *key, *uid; /* uid NULL: the version counts */
};

struct action_call {
    struct execution *execution;
    size_t action; /* index: the plan may grow meanwhile */
    size_t looked; /* owners or collections checked so far */
    unsigned sent;
    bool unsure; /* an attempt to create got no response */
    struct timer again;
    const char *name;            /* name of what it creates */
    struct json_iterator listed; /* the rest of a collection that it deletes one by one */
    struct kube_call call;
    struct fair_claim of_tenant, of_controller;
    struct list link;
};

static struct plan_action *action_of(const struct action_call *c) { return &c->execution->plan->actions[c->action]; }

static int64_t wall_us(const struct executor *e) { return steady_clock_ms(e->clock, &e->env->clock) * 1000; }

static void join_turns(struct execution *x)
{
    struct executor *e = x->executor;
    const struct slice name = workqueue_tenant(slice_str(x->key));
    struct tenant *t = map_get(&e->tenants, name);
    if (t == NULL) {
        t = NEW(struct tenant);
        t->name = mem_slice_dup(name);
        list_init(&t->turns);
        list_push_back(&e->turns, &t->link);
        map_put(&e->tenants, name, t);
    }
    list_push_back(&t->turns, &x->turn);
    t->count++;
    x->tenant = t;
    x->begun = 0;
}

static void leave_turns(struct execution *x)
{
    struct tenant *t = x->tenant;
    list_remove(&x->turn);
    x->tenant = NULL;
    if (t == NULL || --t->count > 0)
        return;
    map_remove(&x->executor->tenants, slice_str(t->name));
    list_remove(&t->link);
    mem_free(t->name);
    mem_free(t);
}

/* --- waiting for the caches --- */

static bool is_shown(const struct executor *e, const struct expectation *x)
{
    struct informer *cache = e->caches[x->resource];
    if (cache == NULL)
        return true; /* the resource is not cached */
    if (x->uid == NULL)
        return informer_version(cache) >= x->version;
    const struct object *o = informer_get(cache, slice_str(x->key));
    return o == NULL || o->deleting || strcmp(o->uid, x->uid) != 0;
}

/* An expectation stays met, so each is checked only until then. */
static bool is_settled(struct execution *x)
{
    while (x->expectations_met < x->expectation_count && is_shown(x->executor, &x->expectations[x->expectations_met]))
        x->expectations_met++;
    return x->expectations_met == x->expectation_count;
}

static void end(struct execution *x)
{
    struct loop *loop = &x->executor->env->loop;
    loop_timer_stop(loop, &x->settle);
    list_remove(&x->link);
    leave_turns(x);
    mem_free(x->expectations);
    x->done(x, x->failed);
}

/* A bookmark advances a cache without a change, so only this timer notices it. A cache that has never loaded may be of
 * a resource that is not served. */
static void look_again(struct timer *t)
{
    struct execution *x = container_of(t, struct execution, settle);
    struct executor *e = x->executor;
    if (is_settled(x)) {
        end(x);
        return;
    }

    const size_t resource = x->expectations[x->expectations_met].resource;
    x->waited_ms += SETTLE_MS;
    if (x->waited_ms >= SETTLE_MAX_MS || !informer_synced(e->caches[resource])) {
        log_warn(e->env->log, "timed out waiting for the caches to show a write", "controller=%s key=%s", x->controller,
                 x->key);
        end(x);
        return;
    }

    if (x->waited_ms == SETTLE_MS)
        log_warn(e->env->log, "waiting for a lagging cache to show a write", "controller=%s key=%s resource=%s",
                 x->controller, x->key, resource_at(resource)->name);
    loop_timer_start(&e->env->loop, t, SETTLE_MS);
}

static void look_at_caches(struct deferred *d)
{
    struct executor *e = container_of(d, struct executor, look);
    LIST_FOR_EACH(node, &e->settling)
    {
        struct execution *x = container_of(node, struct execution, turn);
        if (is_settled(x))
            end(x);
    }
}

void executor_caches_moved(struct executor *e) { loop_defer(&e->env->loop, &e->look); }

/* Only the latest version of each resource is kept as an expectation. */
static void expect(struct execution *x, struct expectation e)
{
    for (size_t i = x->expectation_count; e.uid == NULL && i > 0; i--) {
        struct expectation *known = &x->expectations[i - 1];
        if (known->uid == NULL && known->resource == e.resource) {
            known->version = MAX(known->version, e.version);
            return;
        }
    }
    if ((x->expectation_count & (x->expectation_count - 1)) == 0) /* full: its capacity is a power of two */
        x->expectations = mem_realloc(x->expectations, MAX(x->expectation_count * 2, (size_t)1) * sizeof e);
    x->expectations[x->expectation_count++] = e;
}

static void expect_effect(struct execution *x, const struct plan_action *a, struct slice body)
{
    static const char *const paths[] = {"metadata.resourceVersion", "metadata.name"};
    bool cached =
        resource_find(a->resource) != NULL; /* for a discovered resource, the next event repairs any stale plan */
    struct expectation e = {.resource = cached ? resource_index(a->resource) : 0};
    struct slice v[ARRAY_LEN(paths)], name = {0};
    if (a->kind == PLAN_DELETE) {
        e.key = a->key;
        e.uid = a->preconditions.judged->uid;
    } else {
        if (json_pick(body, paths, ARRAY_LEN(paths), v, NULL) != 0 || v[0].size < 2)
            return;
        e.version = strtoull(v[0].data + 1, NULL, 10);
        name = v[1].size < 2 ? name : slice_of(v[1].data + 1, v[1].size - 2);
    }
    if (cached)
        expect(x, e);
    if (a->told != NULL)
        plan_tell(x->plan, a->told, name, NULL, wall_us(x->executor));
}

/* --- one action --- */

static void advance(struct execution *x);

/* True if the object to delete is already gone or was replaced. */
static bool is_gone(const struct plan_action *a, int status)
{
    switch (a->kind) {
    case PLAN_DELETE:
    case PLAN_DELETE_COLLECTION:
    case PLAN_FINALIZE: return status == ERR_NOT_FOUND;
    default: return false;
    }
}

static void fail(struct execution *x, const struct plan_action *a, int status, const struct err *why)
{
    x->failed = true;
    if (status == ERR_FORBIDDEN && strstr(why->message, "because it is being terminated") != NULL)
        return; /* workloads outlive their pods in a terminating namespace */
    if (a->told != NULL && status != ERR_CANCELED)
        plan_tell(x->plan, a->told, (struct slice){0}, why->message, wall_us(x->executor));
    if (status == ERR_CONFLICT || status == ERR_CANCELED)
        return;
    log_warn(x->executor->env->log, "action failed", "controller=%s key=%s reason=\"%s\"", x->controller, x->key,
             why->message);
    if (x->plan->failures.size < PLAN_FAILURES_BYTES_MAX)
        buf_printf(&x->plan->failures, "%s\n", why->message);
}

static struct execution *call_end(struct action_call *c)
{
    struct execution *x = c->execution;
    struct executor *e = x->executor;
    list_remove(&c->link);
    fair_leave(&c->of_tenant);
    fair_leave(&c->of_controller);
    mem_free(c);
    x->in_flight--;
    e->warm = MAX(e->warm, e->in_flight);
    e->in_flight--;
    e->ended_ms = clock_monotonic_ms(&e->env->clock);
    return x;
}

static void action_end(struct action_call *c, int status, struct slice body, const struct err *why)
{
    const struct plan_action a = *action_of(c);
    struct execution *x = call_end(c);
    if (status != 0 && !is_gone(&a, status) && a.kind != PLAN_EVENT)
        fail(x, &a, status, why);
    else if (a.kind != PLAN_EVENT && a.kind != PLAN_DELETE_COLLECTION)
        expect_effect(x, &a, body);
    advance(x);
}

static void action_done(struct kube_call *call, int status, struct slice body, const struct err *why);

/* Puts the certificate into the body. */
static int sign(const struct action_call *c, struct err *reterr)
{
    struct plan_action *a = action_of(c);
    struct json_doc *d = c->execution->plan->doc;
    SCOPED(buf_release) struct buf pem = {0}, text = {0};
    int code = pki_csr_sign(a->signing, wall_us(c->execution->executor) / 1000000, &pem, reterr);
    if (code == 0) {
        base64_append(&text, buf_slice(&pem));
        json_set_string(d, json_ensure_object(d, a->body, "status"), "certificate", buf_slice(&text));
    }
    return code;
}

/* --- creates --- */

static void send(struct action_call *c);

/* Generates the name here, as the server would. Otherwise a create without a response could not be looked up, and
 * its retry would create a duplicate. */
static void name_new(struct action_call *c, const struct plan_action *a)
{
    struct plan *plan = c->execution->plan;
    struct json *metadata = json_get(a->body, "metadata");
    const struct slice base = json_string_at(metadata, "generateName");
    char suffix[NAME_SUFFIX_SIZE + 1];
    if (base.size == 0 && json_string_at(metadata, "name").size == 0)
        return; /* a review, not a stored object */
    name_suffix(&c->execution->executor->env->random, suffix);
    if (c->name == NULL && !a->generates_name)
        c->name = arena_strdup(&plan->arena, json_string_at(metadata, "name"));
    else if (c->name == NULL)
        c->name = arena_printf(&plan->arena, "%.*s%s", (int)MIN(base.size, (size_t)NAME_BASE_MAX), base.data, suffix);
    json_set_str(plan->doc, metadata, "name", c->name); /* the next create may have the same body */
}

static void sent_again(struct timer *t)
{
    struct action_call *c = container_of(t, struct action_call, again);
    struct err why;
    if (!c->execution->executor->stopped) {
        send(c);
        return;
    }
    err_set(&why, ERR_CANCELED, "%s: canceled", action_of(c)->path);
    action_end(c, ERR_CANCELED, (struct slice){0}, &why);
}

static struct slice main_owner(const struct json *object)
{
    const struct json *owners = json_at(object, "metadata.ownerReferences");
    for (struct json_iterator i = json_iterate(owners); json_next(&i);)
        if (json_bool_at(i.value, "controller", false))
            return json_string_at(i.value, "uid");
    return json_string_at(json_element(owners, 0), "uid");
}

/* An object that has another owner was there before, and no change of it would wake the controller. */
static void created_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    struct json *found;
    struct err taken;
    if (status == 0 && json_parse(c->execution->plan->doc, body, &found, NULL) == 0 &&
        !slice_equal(main_owner(found), main_owner(action_of(c)->body))) {
        status = err_set(&taken, ERR_EXISTS, "%s \"%s\" already exists", action_of(c)->resource, c->name);
        why = &taken;
    }
    action_end(c, status, body, why);
}

/* The first attempt may have created the object. Reads it to learn which version the caches must show. */
static void read_created(struct action_call *c)
{
    SCOPED(buf_release) struct buf path = {0};
    buf_append_str(&path, action_of(c)->path);
    kube_path_append(&path, "/%s", c->name);
    c->sent = CREATES_MAX;
    c->call = (struct kube_call){.done = created_seen, .data = c, .accept = KUBE_METADATA};
    kube_get(c->execution->executor->client, &c->call, path.data);
}

static bool says_nothing(int status)
{
    return status == ERR_EOF || status == ERR_TIMEOUT || status == ERR_INTERNAL || status == ERR_CONNECT ||
           status == ERR_UNAVAILABLE || status == ERR_BUSY;
}

/* True if the outcome is unknown and the create is retried with the same name. */
static bool create_again(struct action_call *c, int status)
{
    struct executor *e = c->execution->executor;
    const struct plan_action *a = action_of(c);
    if (a->kind != PLAN_CREATE || e->stopped || c->sent == CREATES_MAX)
        return false;
    c->unsure |= status == ERR_EOF || status == ERR_TIMEOUT || status == ERR_INTERNAL;
    if (status == ERR_EXISTS && c->unsure) {
        read_created(c);
    } else if (status == ERR_EXISTS && a->generates_name) {
        c->name = NULL;
        send(c);
    } else if (c->unsure && says_nothing(status)) {
        loop_timer_start(&e->env->loop, &c->again, MIN(c->sent * c->sent * 10, CREATE_REST_MAX_MS));
    } else {
        return false;
    }
    return true;
}

/* --- conflicts --- */

/* The cache is stale, which is no cause for an event. The key is reconciled again. */
static void end_as_stale(struct action_call *c)
{
    c->execution->failed = true;
    advance(call_end(c));
}

static void read_preconditions(struct action_call *c, const struct preconditions *g, const char *path,
                               void (*done)(struct kube_call *call, int status, struct slice body,
                                            const struct err *why))
{
    c->call =
        (struct kube_call){.done = done, .data = c, .accept = preconditions_are_metadata(g) ? KUBE_METADATA : NULL};
    kube_get(c->execution->executor->client, &c->call, path);
}

/* An object may change faster than a request travels. So the last attempt names no version, and a deletion then rests on
 * the UID and the owners. */
static void send_for_version(struct action_call *c, struct slice version)
{
    const struct plan_action *a = action_of(c);
    struct json_doc *d = c->execution->plan->doc;
    struct json *conditions = json_get(a->body, a->kind == PLAN_DELETE ? "preconditions" : "metadata");

    json_set_str(d, conditions, "uid", a->preconditions.judged->uid);
    if (a->kind == PLAN_DELETE)
        json_set(d, conditions, OWNER_PRECONDITION, owner_precondition_of(d, object_tree(a->preconditions.judged, d)));
    if (c->sent < CONFLICTS_MAX)
        json_set_string(d, conditions, "resourceVersion", version);
    else
        (void)json_remove(conditions, "resourceVersion");
    send(c);
}

static void conflict_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    if (status != 0) {
        action_end(c, status, body, why);
        return;
    }

    SCOPED(buf_release) struct buf version = {0};
    const enum preconditions_verdict verdict = preconditions_check(&action_of(c)->preconditions, body, &version);
    if (verdict == PRECONDITIONS_HOLD && !c->execution->executor->stopped)
        send_for_version(c, buf_slice(&version));
    else if (verdict == PRECONDITIONS_REPLACED && action_of(c)->kind == PLAN_DELETE)
        action_end(c, 0, body, NULL);
    else
        end_as_stale(c);
}

/* --- a collection of an aggregated server without the verb deletecollection --- */

static void delete_next_listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    const struct plan_action *a = action_of(c);
    const bool has_failed = status != 0 && status != ERR_NOT_FOUND;
    bool is_left = false;
    while (!has_failed && !is_left && !c->execution->executor->stopped && json_next(&c->listed))
        is_left = json_at(c->listed.value, "metadata.deletionTimestamp") == NULL;
    if (!is_left) {
        action_end(c, status, body, why);
        return;
    }

    SCOPED(buf_release) struct buf path = {0}, options = {0};
    buf_append(&path, a->path, strcspn(a->path, "?"));
    kube_path_append(&path, "/%.*s", SLICE_ARGS(json_string_at(c->listed.value, "metadata.name")));
    json_print(a->body, &options);
    c->call = (struct kube_call){.done = delete_next_listed, .data = c};
    kube_delete(c->execution->executor->client, &c->call, path.data, buf_slice(&options));
}

static void collection_listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    struct json *list = NULL;
    struct err bad;
    if (status == 0 && (status = json_parse(c->execution->plan->doc, body, &list, &bad)) != 0)
        why = &bad;
    c->listed = json_iterate(json_get(list, "items"));
    delete_next_listed(call, status, body, why);
}

static void list_collection(struct action_call *c)
{
    c->call = (struct kube_call){.done = collection_listed, .data = c, .accept = KUBE_METADATA_LIST};
    kube_get(c->execution->executor->client, &c->call, action_of(c)->path);
}

/* --- a storage migration --- */

static void rewrite_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    struct executor *e = c->execution->executor;
    struct rewrite *w = action_of(c)->rewrite;
    const enum rewrite_next next = e->stopped ? REWRITE_PAUSES : rewrite_take(w, status, body, why, wall_us(e));
    if (next == REWRITE_IS_OVER)
        action_end(c, rewrite_result(w)->code, (struct slice){0}, rewrite_result(w));
    else
        loop_timer_start(&e->env->loop, &c->again, next == REWRITE_PAUSES && !e->stopped ? REWRITE_PAUSE_MS : 0);
}

static void send_rewrite(struct action_call *c)
{
    const struct rewrite_request *q = rewrite_request(action_of(c)->rewrite);
    c->call = (struct kube_call){.done = rewrite_seen, .data = c, .accept = q->accept, .attempts_max = 2};
    if (q->patch.size > 0)
        kube_patch(c->execution->executor->client, &c->call, q->path, KUBE_PATCH_MERGE, q->patch);
    else
        kube_get(c->execution->executor->client, &c->call, q->path);
}

static void action_done(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    const struct plan_action *a = action_of(c);
    const bool may_repeat =
        a->preconditions.judged != NULL && c->sent <= CONFLICTS_MAX && !c->execution->executor->stopped;
    if (status == ERR_CONFLICT && may_repeat)
        read_preconditions(c, &a->preconditions, a->path, conflict_seen);
    else if (status == ERR_METHOD && a->kind == PLAN_DELETE_COLLECTION && !c->execution->executor->stopped)
        list_collection(c);
    else if (!create_again(c, status))
        action_end(c, status, body, why);
}

static void send(struct action_call *c)
{
    struct kube_client *client = c->execution->executor->client;
    struct buf text = {0};
    struct err why;
    const struct plan_action *a = action_of(c);
    int code = a->signing == NULL ? 0 : sign(c, &why);
    if (code != 0) {
        action_end(c, code, (struct slice){0}, &why);
        return;
    }
    if (a->kind == PLAN_CREATE)
        name_new(c, a);
    c->sent++;
    if (a->body != NULL)
        json_print(a->body, &text);
    struct slice body = buf_slice(&text);
    c->call = (struct kube_call){.done = action_done, .data = c};
    switch (a->kind) {
    case PLAN_CREATE:
    case PLAN_EVENT: kube_create(client, &c->call, a->path, body); break;
    case PLAN_FINALIZE:
    case PLAN_UPDATE: kube_update(client, &c->call, a->path, body); break;
    case PLAN_PATCH: kube_patch(client, &c->call, a->path, KUBE_PATCH_MERGE, body); break;
    case PLAN_PATCH_STATUS: kube_patch(client, &c->call, a->path, KUBE_PATCH_STRATEGIC, body); break;
    case PLAN_DELETE:
    case PLAN_DELETE_COLLECTION: kube_delete(client, &c->call, a->path, body); break;
    case PLAN_REWRITE: send_rewrite(c); break;
    }
    buf_release(&text);
}

/* --- looks at the server itself, whatever the caches show --- */

static void look_further(struct action_call *c);

/* Ten thousand pods of one ReplicaSet cause one lookup. The key is the path and the uid, because a reference may be
 * wrong about either. */
static bool known_gone(struct executor *e, const struct plan_owner *owner, bool learn)
{
    if (owner->uid == NULL)
        return false; /* a name may be reused */
    SCOPED_TEXT char *key = mem_printf("%s %s", owner->uid, owner->path);
    bool known = map_get(&e->gone, slice_str(key)) != NULL;
    if (learn && !known) {
        if (e->gone.size >= GONE_MAX)
            map_release(&e->gone);
        map_put(&e->gone, slice_str(key), e);
    }
    return known;
}

static void owner_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    const struct plan_owner *owner = &action_of(c)->owners[c->looked];
    struct object *o = NULL;
    if (status != 0 && !kube_proves_absence(status, body)) {
        fail(c->execution, action_of(c), status, why);
        advance(call_end(c));
        return;
    }
    /* Only another UID proves a deletion. An object that was edited in the store may have none. */
    bool lives = status == 0 && (owner->uid == NULL || object_new(body, &o, NULL) != 0 || o->uid[0] == '\0' ||
                                 strcmp(o->uid, owner->uid) == 0);
    object_unref(o);
    if (lives) {
        c->execution->plan->is_ahead_of_cache = true;
        advance(call_end(c));
        return;
    }
    (void)known_gone(c->execution->executor, owner, true);
    c->looked++;
    look_further(c);
}

/* Without the premise, the actions that are marked `always` are dropped too. */
static void premise_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    struct execution *x = c->execution;
    x->is_confirmed = status == 0 && preconditions_check(&x->plan->premise, body, NULL) == PRECONDITIONS_HOLD;
    if (x->is_confirmed) {
        advance(x);
        look_further(c);
        return;
    }

    if (status != 0 && status != ERR_NOT_FOUND)
        fail(x, action_of(c), status, why);
    x->next = x->plan->count;
    end_as_stale(c);
}

/* A CRD that exists may have its objects in another version by now, which the next discovery brings. */
static void definition_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct action_call *c = call->data;
    if (status == 0) {
        advance(call_end(c)); /* the plan sets the time of the retry */
    } else if (status == ERR_NOT_FOUND) {
        c->looked++;
        look_further(c);
    } else {
        action_end(c, status, body, why);
    }
}

/* `collection` is /apis/GROUP/VERSION/namespaces/NAME/PLURAL, and is not served. */
static void look_for_definition(struct action_call *c, const char *collection)
{
    struct slice rest = slice_from(slice_str(collection), strlen("/apis/"));
    const struct slice group = slice_cut(&rest, '/');
    SCOPED_TEXT char *path = kube_path("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/%s.%.*s",
                                       strrchr(collection, '/') + 1, SLICE_ARGS(group));
    c->call = (struct kube_call){.done = definition_seen, .data = c, .accept = KUBE_METADATA};
    kube_get(c->execution->executor->client, &c->call, path);
}

/* The action is skipped if the server shows an object in the collection. */
static void collection_seen(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    static const char *const paths[] = {"items"};
    struct action_call *c = call->data;
    struct slice items, one;
    size_t at = 0;
    if (status == 0)
        status = json_pick(body, paths, 1, &items, NULL);
    if (status != 0 && status != ERR_NOT_FOUND) {
        struct err bad;
        err_set(&bad, status, "%s: no list", action_of(c)->empty[c->looked]);
        action_end(c, status, body, why != NULL ? why : &bad);
    } else if (status == 0 && json_pick_element(items, &at, &one)) {
        advance(call_end(c)); /* the plan sets the time of the retry */
    } else if (status == ERR_NOT_FOUND && !c->execution->executor->stopped) {
        look_for_definition(c, action_of(c)->empty[c->looked]);
    } else {
        c->looked++;
        look_further(c);
    }
}

/* If the review allows it, sends the action's body. */
static void reviewed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    static const char *const paths[] = {"status.allowed"};
    struct action_call *c = call->data;
    struct plan_action *a = action_of(c);
    struct slice allowed = {0};
    if (status != 0) {
        action_end(c, status, body, why);
    } else if (json_pick(body, paths, 1, &allowed, NULL) == 0 && slice_is(allowed, "true")) {
        a->body = a->reviews[c->looked].body;
        a->reviews = NULL;
        look_further(c);
    } else if (++c->looked < a->review_count) {
        look_further(c);
    } else {
        advance(call_end(c)); /* nothing to be done */
    }
}

static void ask(struct action_call *c)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(action_of(c)->reviews[c->looked].question, &text);
    c->call = (struct kube_call){.done = reviewed, .data = c};
    kube_create(c->execution->executor->client, &c->call, REVIEWS, buf_slice(&text));
}

static void look_further(struct action_call *c)
{
    struct kube_client *client = c->execution->executor->client;
    const struct plan_action *a = action_of(c);
    if (c->execution->executor->stopped) {
        struct err why;
        err_set(&why, ERR_CANCELED, "%s: canceled", a->path);
        action_end(c, ERR_CANCELED, (struct slice){0}, &why);
        return;
    }
    if (!c->execution->is_confirmed) {
        read_preconditions(c, &c->execution->plan->premise, c->execution->plan->premise_path, premise_seen);
        return;
    }
    if (a->reviews != NULL) {
        ask(c);
        return;
    }
    while (a->empty == NULL && c->looked < a->owner_count &&
           known_gone(c->execution->executor, &a->owners[c->looked], false))
        c->looked++;
    c->call = (struct kube_call){.done = a->empty != NULL ? collection_seen : owner_seen, .data = c};
    if (a->empty != NULL && a->empty[c->looked] != NULL) {
        SCOPED_TEXT char *limited = mem_printf("%s?limit=1", a->empty[c->looked]);
        c->call.accept = KUBE_METADATA_LIST;
        kube_get(client, &c->call, limited);
    } else if (a->empty == NULL && c->looked < a->owner_count) {
        c->call.accept = KUBE_METADATA;
        kube_get(client, &c->call, a->owners[c->looked].path);
    } else {
        send(c);
    }
}

/* --- scheduling of plans --- */

/* The next action to begin, or NULL: all have begun, or one waits for the others. */
static const struct plan_action *next_action(struct execution *x)
{
    while (x->next < x->plan->count && x->failed && !x->plan->actions[x->next].always)
        x->next++;
    if (x->executor->stopped || x->next == x->plan->count)
        return NULL;
    const struct plan_action *a = &x->plan->actions[x->next];
    return (a->waits || !x->is_confirmed) && x->in_flight > 0 ? NULL : a;
}

static void begin_action(struct execution *x)
{
    struct action_call *c = NEW(struct action_call);
    c->execution = x;
    c->action = x->next++;
    timer_init(&c->again, sent_again);
    list_push_back(&x->calls, &c->link);
    x->in_flight++;
    x->executor->in_flight++;
    fair_join(&x->executor->by_tenant, workqueue_tenant(slice_str(x->key)), FAIR_HALF, &c->of_tenant);
    fair_join(&x->executor->by_controller, slice_str(x->controller), CONTROLLER_PERCENT, &c->of_controller);
    fair_force(&c->of_tenant, 1);
    fair_force(&c->of_controller, 1);
    look_further(c);
}

static size_t calls_max(struct executor *e)
{
    if (e->in_flight == 0 && clock_monotonic_ms(&e->env->clock) - e->ended_ms > CALLS_COLD_MS)
        e->warm = 0;
    return MIN(e->warm + CALLS_MORE, (size_t)CALLS_MAX);
}

/* A namespace's first call ignores the slow start, which advances only when calls end. */
static bool may_call(struct executor *e, const struct tenant *t)
{
    return e->in_flight < calls_max(e) ? fair_allows(&e->by_tenant, slice_str(t->name), FAIR_HALF, 1)
                                       : fair_held(&e->by_tenant, slice_str(t->name)) == 0;
}

/* The first plan whose controller is within its share, or NULL. Those before it keep their place. */
static struct execution *next_execution(struct executor *e, struct tenant *t)
{
    const char *refused = NULL;
    LIST_FOR_EACH(node, &t->turns)
    {
        struct execution *x = container_of(node, struct execution, turn);
        if (x->controller != refused && fair_allows(&e->by_controller, slice_str(x->controller), CONTROLLER_PERCENT, 1))
            return x;
        refused = x->controller;
    }
    return NULL;
}

/* May free the execution, whose action can fail at once, and its tenant. */
static void take_turn(struct execution *x)
{
    if (next_action(x) == NULL) {
        leave_turns(x); /* all have begun, or it failed or began to wait after it was queued */
        return;
    }
    if (++x->begun == TURN_ACTIONS) {
        x->begun = 0;
        list_remove(&x->turn);
        list_push_back(&x->tenant->turns, &x->turn);
    }
    begin_action(x);
}

/* Namespaces start one action each in turn, and the plans of a namespace TURN_ACTIONS, so that a long plan delays no
 * other. Namespaces beyond their share keep their place. */
static void begin_actions(struct deferred *d)
{
    struct executor *e = container_of(d, struct executor, begin);
    struct share share = share_begin(e->env);
    struct list passed;
    list_init(&passed);
    while (e->in_flight < CALLS_MAX && !list_empty(&e->turns)) {
        struct tenant *t = container_of(e->turns.next, struct tenant, link);
        struct execution *x = may_call(e, t) ? next_execution(e, t) : NULL;
        list_remove(&t->link);
        list_push_back(x == NULL ? &passed : &e->turns, &t->link);
        if (x == NULL)
            continue;
        take_turn(x);
        if (share_is_over(&share)) {
            loop_defer(&e->env->loop, &e->begin);
            break;
        }
    }
    list_splice(&passed, &e->turns);
    list_splice(&e->turns, &passed);
}

static void settle(struct execution *x)
{
    struct executor *e = x->executor;
    leave_turns(x);
    if (e->stopped || is_settled(x)) {
        end(x);
        return;
    }
    list_push_back(&e->settling, &x->turn);
    loop_timer_start(&e->env->loop, &x->settle, SETTLE_MS);
}

static void advance(struct execution *x)
{
    struct executor *e = x->executor;
    const bool goes_on = next_action(x) != NULL;
    if (goes_on && x->tenant == NULL)
        join_turns(x);
    else if (!goes_on && x->in_flight == 0)
        settle(x);
    if (!list_empty(&e->turns))
        loop_defer(&e->env->loop, &e->begin);
}

bool executor_is_crowded(const struct executor *e, struct slice key)
{
    const struct tenant *t = map_get(&e->tenants, workqueue_tenant(key));
    return t != NULL && t->count >= CROWD_PLANS;
}

void executor_run(struct executor *e, struct execution *x)
{
    x->executor = e;
    x->is_confirmed = x->plan->premise.judged == NULL;
    x->plan->is_terse = executor_is_crowded(e, slice_str(x->key));
    timer_init(&x->settle, look_again);
    list_init(&x->calls);
    list_init(&x->turn);
    list_push_back(&e->executions, &x->link);
    advance(x);
}

struct executor *executor_new(struct env *env, struct kube_client *client, struct informer *const *caches,
                              struct steady_clock *clock)
{
    struct executor *e = NEW(struct executor);
    e->env = env;
    e->client = client;
    e->caches = caches;
    e->clock = clock;
    e->by_tenant.capacity = e->by_controller.capacity = CALLS_MAX;
    list_init(&e->executions);
    list_init(&e->turns);
    list_init(&e->settling);
    deferred_init(&e->begin, begin_actions);
    deferred_init(&e->look, look_at_caches);
    return e;
}

void executor_stop(struct executor *e)
{
    e->stopped = true;
    LIST_FOR_EACH(node, &e->executions)
    {
        struct execution *x = container_of(node, struct execution, link);
        LIST_FOR_EACH(call, &x->calls)
        {
            struct action_call *c = container_of(call, struct action_call, link);
            if (timer_armed(&c->again))
                loop_timer_start(&e->env->loop, &c->again, 0);
            else
                kube_cancel(e->client, &c->call);
        }
        if (x->in_flight == 0)
            end(x);
    }
}

void executor_metrics(const struct executor *e, struct buf *out)
{
    size_t waiting = 0;
    LIST_FOR_EACH(node, &e->turns)
    waiting += container_of(node, struct tenant, link)->count;
    buf_printf(out,
               "# TYPE controllers_calls_in_flight gauge\ncontrollers_calls_in_flight %zu\n"
               "# TYPE controllers_plans_waiting gauge\ncontrollers_plans_waiting %zu\n",
               e->in_flight, waiting);
}

bool executor_is_idle(const struct executor *e) { return list_empty(&e->executions); }

void executor_free(struct executor *e)
{
    if (e == NULL)
        return;
    ASSERT(executor_is_idle(e));
    loop_undefer(&e->env->loop, &e->begin);
    loop_undefer(&e->env->loop, &e->look);
    map_release(&e->gone);
    map_release(&e->tenants);
    mem_free(e);
}
