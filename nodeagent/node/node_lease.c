/* The node's Lease; see node_lease.h.
 *
 *   one renewal:  patch the Lease ──(not found)──▶ read the Node ──(it exists)──▶ create the Lease */
#include "common/base.h"
#include "nodeagent/node/node_lease.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/env/beat.h"
#include "common/kube/path.h"
#include "common/mem.h"

#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
#define LEASE_SECONDS 40
#define LAPSE_MS (LEASE_SECONDS * 1000 - NODE_LEASE_RENEW_MS)
#define STEP_MS 500 /* nodes that renew in one step share log entries and syncs of the store */
#define RETRY_MS 1000

struct node_lease {
    struct node_lease_options o;
    struct env *env;
    char *node_uid;
    struct timer timer;
    struct list renewals; /* the oldest first */
    size_t renewal_count;
    uint64_t renewed_ms;  /* the last success */
    uint64_t replaced_ms; /* when the Node's status last had to replace a renewal */
    struct closing close;
};

struct renewal {
    struct node_lease *lease;
    struct kube_call call;
    struct list link;
};

struct json *node_lease_object(struct json_doc *d, const char *name, const char *node_uid, int64_t now_ms)
{
    char now[TIME_TEXT_MAX];
    struct json *lease = json_new_object(d), *meta = json_ensure_object(d, lease, "metadata");
    struct json *spec = json_ensure_object(d, lease, "spec");
    time_format(now_ms * 1000, 6, now);
    json_set_str(d, lease, "apiVersion", "coordination.k8s.io/v1");
    json_set_str(d, lease, "kind", "Lease");
    json_set_str(d, meta, "name", name);
    json_set_str(d, meta, "namespace", "kube-node-lease");
    if (*node_uid != '\0') {
        struct json *owners = json_new_array(d), *owner = json_new_object(d);
        json_set_str(d, owner, "apiVersion", "v1");
        json_set_str(d, owner, "kind", "Node");
        json_set_str(d, owner, "name", name);
        json_set_str(d, owner, "uid", node_uid);
        json_append(owners, owner);
        json_set(d, meta, "ownerReferences", owners);
    }
    json_set_str(d, spec, "holderIdentity", name);
    json_set_int(d, spec, "leaseDurationSeconds", LEASE_SECONDS);
    json_set_str(d, spec, "renewTime", now);
    return lease;
}

/* A node keeps its place in the period, so thousands do not renew at once. */
unsigned node_lease_period_ms(struct clock *c, unsigned every_ms)
{
    return (every_ms > 0 ? every_ms : NODE_LEASE_RENEW_MS) - STEP_MS + beat_delay_ms(c, STEP_MS, 0);
}

static void free_if_closed(struct node_lease *l)
{
    if (!l->close.begun || l->renewal_count > 0)
        return;

    mem_free(l->node_uid);
    closing_free(l->close, l);
}

static void renewal_free(struct renewal *r)
{
    struct node_lease *l = r->lease;
    list_remove(&r->link);
    l->renewal_count--;
    mem_free(r);
    free_if_closed(l);
}

static void note_renewed(struct node_lease *l)
{
    const uint64_t now_ms = clock_monotonic_ms(&l->env->clock);
    const bool has_lapsed = now_ms - l->renewed_ms >= LAPSE_MS;

    l->renewed_ms = now_ms;
    if (has_lapsed)
        l->o.lapsed(l->o.arg);
}

/* A webhook that is down may refuse Leases, but not the Node's status, which also shows that the node is alive. */
static void note_refused(struct node_lease *l)
{
    const uint64_t now_ms = clock_monotonic_ms(&l->env->clock);
    if (l->close.begun || now_ms - MAX(l->renewed_ms, l->replaced_ms) < l->o.every_ms)
        return;

    l->replaced_ms = now_ms;
    l->o.lapsed(l->o.arg);
}

static void on_ended(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct renewal *r = container_of(call, struct renewal, call);
    struct node_lease *l = r->lease;
    (void)body;

    if (status == 0 || status == ERR_EXISTS) {
        note_renewed(l);
    } else if (status != ERR_CANCELED) {
        log_warn(l->env->log, "cannot renew the node's Lease; retrying", "name=%s why=%s", l->o.name, why->message);
        loop_timer_start(&l->env->loop, &l->timer, RETRY_MS);
    }
    if (status == ERR_INTERNAL)
        note_refused(l);
    renewal_free(r);
}

static struct buf lease_text(const struct node_lease *l)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct buf text = {0};
    json_print(node_lease_object(d, l->o.name, l->node_uid, clock_wall_ms(&l->env->clock)), &text);
    return text;
}

static bool is_own_node(const struct node_lease *l, struct slice node)
{
    static const char *const paths[] = {"metadata.uid"};
    struct slice uid;
    return json_pick(node, paths, 1, &uid, NULL) == 0 && slice_is(json_unquoted(uid), l->node_uid);
}

static void on_node_read(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct renewal *r = container_of(call, struct renewal, call);
    struct node_lease *l = r->lease;

    if (status != 0 && status != ERR_NOT_FOUND) {
        on_ended(call, status, body, why);
    } else if (status == 0 && is_own_node(l, body)) {
        SCOPED(buf_release) struct buf text = lease_text(l);
        call->done = on_ended;
        kube_create(l->o.client, call, LEASES, buf_slice(&text));
    } else {
        l->o.lapsed(l->o.arg);
        renewal_free(r);
    }
}

/* A Lease is deleted with its Node. */
static void on_patched(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    const struct node_lease *l = container_of(call, struct renewal, call)->lease;
    if (status != ERR_NOT_FOUND) {
        on_ended(call, status, body, why);
        return;
    }

    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", l->o.name);
    call->done = on_node_read;
    kube_get(l->o.client, call, path);
}

static void renew(struct timer *t)
{
    struct node_lease *l = container_of(t, struct node_lease, timer);
    loop_timer_start(&l->env->loop, t, node_lease_period_ms(&l->env->clock, l->o.every_ms));

    if (l->renewal_count * l->o.every_ms >= (size_t)LEASE_SECONDS * 1000) { /* the oldest has waited that long */
        log_warn(l->env->log, "the renewals of the node's Lease get no response", "name=%s", l->o.name);
        kube_cancel(l->o.client, &container_of(l->renewals.next, struct renewal, link)->call);
    }

    struct renewal *r = NEW(struct renewal);
    r->lease = l;
    r->call = (struct kube_call){.done = on_patched, .is_urgent = true, .as_node = l->o.as_node};
    list_push_back(&l->renewals, &r->link);
    l->renewal_count++;

    SCOPED_TEXT char *path = kube_path(LEASES "/%s", l->o.name);
    SCOPED(buf_release) struct buf text = lease_text(l);
    kube_patch(l->o.client, &r->call, path, KUBE_PATCH_MERGE, buf_slice(&text));
}

struct node_lease *node_lease_new(const struct node_lease_options *o)
{
    struct node_lease *l = NEW(struct node_lease);
    l->o = *o;
    if (o->every_ms == 0 || o->every_ms > NODE_LEASE_RENEW_MS)
        l->o.every_ms = NODE_LEASE_RENEW_MS;
    l->env = kube_client_env(o->client);
    l->node_uid = mem_strdup("");
    timer_init(&l->timer, renew);
    list_init(&l->renewals);
    return l;
}

void node_lease_set_node(struct node_lease *l, struct slice uid)
{
    ASSERT(!l->close.begun);
    if (slice_is(uid, l->node_uid))
        return;

    mem_free(l->node_uid);
    l->node_uid = mem_slice_dup(uid);
    l->renewed_ms = clock_monotonic_ms(&l->env->clock);
    loop_timer_start(&l->env->loop, &l->timer, 0);
}

void node_lease_close(struct node_lease *l, void (*closed)(void *arg), void *arg)
{
    closing_begin(&l->close, closed, arg);
    loop_timer_stop(&l->env->loop, &l->timer);

    LIST_FOR_EACH(node, &l->renewals) { kube_cancel(l->o.client, &container_of(node, struct renewal, link)->call); }
    free_if_closed(l);
}
