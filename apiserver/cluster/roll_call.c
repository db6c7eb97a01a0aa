/* Removes the standby's annotation from a leader's Lease, for masters.c and the watches. */
#include "common/base.h"

#include "apiserver/cluster/roll_call.h"
#include "apiserver/request/request.h"
#include "common/kube/standby.h"

static const struct {
    const char *lease, *user;
} components[ROLL_CALL_LEASES] = {
    {"kube-controller-manager", "system:kube-controller-manager"},
    {"kube-scheduler", "system:kube-scheduler"},
};

/* After a failure, the Lease still expires. */
static void responded(struct self_call *call, int http_status, struct slice body)
{
    struct roll_call *c = container_of(call, struct roll_call, call);
    (void)http_status, (void)body;
    if (c->repeats)
        roll_call_start(c);
}

/* Without a standby the patch changes nothing or fails, so nothing is written. */
void roll_call_start(struct roll_call *c)
{
    c->repeats = c->call.open;
    if (!c->call.open && !c->call.api->closing)
        self_send(&c->call, "PATCH");
}

static void roll_call_init(struct roll_call *c, struct apiserver *a, const char *lease, const char *type,
                           const char *patch)
{
    self_init(&c->call, a, responded);
    c->call.content_type = type;
    buf_printf(&c->call.path, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/%s", lease);
    buf_append_str(&c->call.body, patch);
}

void roll_calls_init(struct roll_calls *all, struct apiserver *a)
{
    for (size_t i = 0; i < ROLL_CALL_LEASES; i++) {
        roll_call_init(&all->of[i], a, components[i].lease, "application/merge-patch+json",
                       "{\"metadata\":{\"annotations\":{\"" STANDBY_ANNOTATION "\":null}}}");
        roll_call_init(&all->of_standby[i], a, components[i].lease, "application/json-patch+json",
                       "[{\"op\":\"remove\",\"path\":\"" STANDBY_POINTER "\"},"
                       "{\"op\":\"copy\",\"from\":\"/spec/holderIdentity\",\"path\":\"" STANDBY_POINTER "\"}]");
    }
}

void roll_calls_release(struct roll_calls *all)
{
    for (size_t i = 0; i < ROLL_CALL_LEASES; i++) {
        self_release(&all->of[i].call);
        self_release(&all->of_standby[i].call);
    }
}

struct roll_call *roll_call_of_watch(const struct api_request *r, const struct selection *s)
{
    if (r->route.kind != &kind_lease || !slice_is(s->namespace, "kube-system"))
        return NULL;
    struct roll_calls *all = masters_roll_calls(r->api);
    const char *name = selector_required(&s->fields, "metadata.name");
    for (size_t i = 0; all != NULL && name != NULL && i < ROLL_CALL_LEASES; i++)
        if (strcmp(name, components[i].lease) == 0 && slice_is(r->user.name, components[i].user))
            return &all->of[i];
    return NULL;
}
