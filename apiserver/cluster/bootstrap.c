/* Makes what every cluster has from its first moment (bootstrap_objects.h), through the core itself; what is there already is left
 * alone, but for the authorities that extensions are told, which may be others since, and the rules that a role lacks. */
#include "common/base.h"

#include "apiserver/auth/settings.h"
#include "apiserver/cluster/bootstrap_objects.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/release.h"
#include "apiserver/cluster/self.h"
#include "apiserver/request/request.h"
#include "common/mem.h"

#include <stdlib.h>

#define AUTOUPDATE "rbac.authorization.kubernetes.io/autoupdate"
#define SYNC_POLL_MS 50  /* while a cache loads */
#define PORT_UNTOLD 6443 /* when nothing is advertised: tests */

struct bootstrap {
    struct self_call call;
    struct apiserver *api;
    size_t next;
    bool again; /* from the first one, as what it tells has changed */
    struct timer retry;
};

void bootstrap_stop(struct apiserver *a)
{
    if (a->bootstrap != NULL)
        loop_timer_stop(&a->env->loop, &a->bootstrap->retry);
}

bool bootstrap_has(const struct apiserver *a, const char *kind)
{
    struct bootstrap_object o;
    for (size_t at = a->bootstrap == NULL ? 0 : a->bootstrap->next; !a->bootstrapped && bootstrap_object_at(at, &o); at++)
        if (strcmp(o.kind, kind) == 0)
            return false;
    return true;
}

void bootstrap_free(struct bootstrap *b)
{
    if (b == NULL)
        return;
    bootstrap_stop(b->api);
    b->api->bootstrap = NULL;
    self_release(&b->call);
    mem_free(b);
}

static void bootstrap_answered(struct self_call *c, int status, struct slice body)
{
    struct bootstrap *b = container_of(c, struct bootstrap, call);
    bool there = status == 200 || status == 201 || status == 409;
    struct bootstrap_object o;
    if (there)
        b->next++;
    else if (bootstrap_object_at(b->next, &o))
        log_warn(b->api->env->log, "cannot create a bootstrap object; retrying", "kind=%s name=%s status=%d why=\"%.*s\"", o.kind,
                 o.name, status, (int)MIN(body.size, (size_t)200), body.data);
    loop_timer_start(&b->api->env->loop, &b->retry, there ? 0 : CACHE_RETRY_MS);
}

static const struct cached *find(const struct apiserver *a, const struct bootstrap_object *o)
{
    struct route route;
    struct buf key = {0};
    route_parse(&(struct http_request){.method = SLICE("GET"), .path = slice_str(o->path), .query = SLICE("")}, &route);
    route_set_kind(&route, kinds_find(route.group, route.version, route.resource));
    ASSERT(route.kind != NULL); /* the table's own paths */
    if (route.kind->namespaced)
        buf_printf(&key, "%.*s/", SLICE_ARGS(route.namespace));
    buf_append_str(&key, o->name);
    const struct watch_cache *c = a->caches[kinds_index(route.kind)];
    struct cached *found;
    const enum cache_result result = watch_cache_get(c, buf_slice(&key), &found);
    buf_release(&key);
    return result == CACHE_FOUND ? found : NULL; /* the store decides the create that follows */
}

static bool tells(const struct cached *o, const char *authority)
{
    struct buf text = {0};
    if (authority == NULL)
        return true;
    json_print_string(slice_str(authority), &text);
    struct slice json = bytes_slice(o->json);
    bool told = memmem(json.data, json.size, text.data, text.size) != NULL;
    buf_release(&text);
    return told;
}

static bool has_rule(const struct json *rules, const struct json *rule)
{
    for (struct json_iterator i = json_iterate(rules); json_next(&i);)
        if (json_equal(i.value, rule))
            return true;
    return false;
}

/* Replaces `body`, a built-in role, by the stored one with the rules that it lacks. False: it lacks none. As in
 * Kubernetes, no rule is removed, and an annotation protects the role. */
static bool complete_role(const struct cached *found, struct buf *body)
{
    struct json_doc *d = json_doc_new();
    struct json *stored = NULL, *wanted = NULL;
    bool lacks = false;
    if (json_parse(d, bytes_slice(found->json), &stored, NULL) == 0 && json_parse(d, buf_slice(body), &wanted, NULL) == 0 &&
        json_get(stored, "aggregationRule") == NULL &&
        !slice_is(json_string(json_get(json_at(stored, "metadata.annotations"), AUTOUPDATE)), "false")) {
        if (json_type(json_get(stored, "rules")) != JSON_ARRAY)
            json_set(d, stored, "rules", json_new_array(d));
        for (struct json_iterator i = json_iterate(json_get(wanted, "rules")); json_next(&i);)
            if (!has_rule(json_get(stored, "rules"), i.value)) {
                json_append(json_get(stored, "rules"), json_copy(d, i.value));
                lacks = true;
            }
    }
    if (lacks) {
        struct buf text = {0};
        json_print(stored, &text);
        buf_release(body);
        *body = text;
    }
    json_doc_free(d);
    return lacks;
}

static unsigned port_of(const struct apiserver *a)
{
    const char *colon = a->advertise == NULL ? NULL : strrchr(a->advertise, ':');
    return colon == NULL ? PORT_UNTOLD : (unsigned)strtoul(colon + 1, NULL, 10);
}

/* The cache that decides about this object if it is the default StorageClass, and otherwise NULL. That class is only for a
 * cluster without any: as the newest default, it would take the claims of the operator's classes. An imported cluster
 * never gets it, because a kubelet cannot provision its volumes. */
static const struct watch_cache *rivals_of(const struct apiserver *a, const struct bootstrap_object *o)
{
    return strcmp(o->kind, "StorageClass") == 0 ? a->caches[kinds_index(&kind_storageclass)] : NULL;
}

/* Prints the object to write. False: the stored one needs no change. */
static bool body_print(struct bootstrap *b, const struct bootstrap_object *o, const struct cached *found)
{
    const struct apiserver *a = b->api;
    const bool is_role = strcmp(o->kind, "ClusterRole") == 0 || strcmp(o->kind, "Role") == 0;
    const bool is_stale_map =
        found != NULL && strcmp(o->kind, "ConfigMap") == 0 && (!tells(found, a->client_ca) || !tells(found, a->proxy_ca));
    if (found != NULL && !is_role && !is_stale_map)
        return false;
    if (rivals_of(a, o) != NULL && (watch_cache_count(rivals_of(a, o)) > 0 || release_is_imported(a)))
        return false;
    char address[IP_TEXT_MAX];
    masters_service_address(a, address);
    struct bootstrap_facts facts = {.port = port_of(a), .address = address, .client_ca = a->client_ca, .proxy_ca = a->proxy_ca};
    if (a->auth != NULL)
        facts.proxy = a->auth->front_proxy;
    buf_reset(&b->call.body);
    bootstrap_object_print(b->next, &facts, &b->call.body);
    return found == NULL || !is_role || complete_role(found, &b->call.body);
}

static void finish(struct bootstrap *b)
{
    struct apiserver *a = b->api;
    if (!watch_cache_synced(a->caches[kinds_index(&kind_service)])) {
        loop_timer_start(&a->env->loop, &b->retry, SYNC_POLL_MS);
        return;
    }
    if (a->bootstrapped) { /* it was looked at once more */
        bootstrap_free(b);
        return;
    }
    a->bootstrapped = true;
    a->hooks->bootstrapped(a);
    log_info(a->env->log, "bootstrap complete", "objects=%zu", b->next);
    bootstrap_free(b);
}

static void bootstrap_step(struct timer *t)
{
    struct bootstrap *b = container_of(t, struct bootstrap, retry);
    struct bootstrap_object o;
    const struct cached *found = NULL;
    bool more;
    b->next = b->again ? 0 : b->next;
    b->again = false;
    while ((more = bootstrap_object_at(b->next, &o)) && !body_print(b, &o, found = find(b->api, &o)))
        b->next++;
    if (!more) {
        finish(b);
        return;
    }
    if (rivals_of(b->api, &o) != NULL && !watch_cache_synced(rivals_of(b->api, &o))) {
        loop_timer_start(&b->api->env->loop, &b->retry, SYNC_POLL_MS);
        return;
    }
    buf_reset(&b->call.path);
    buf_append_str(&b->call.path, o.path);
    if (found != NULL)
        buf_printf(&b->call.path, "/%s", o.name);
    self_send(&b->call, found != NULL ? "PUT" : "POST");
}

void bootstrap_start(struct apiserver *a)
{
    if (a->bootstrap != NULL) {
        a->bootstrap->again = true;
        return;
    }
    struct bootstrap *b = NEW(struct bootstrap);
    b->api = a;
    self_init(&b->call, a, bootstrap_answered);
    timer_init(&b->retry, bootstrap_step);
    a->bootstrap = b;
    loop_timer_start(&a->env->loop, &b->retry, 0);
}
