/* The table of authorization modes. */
#include "common/base.h"

#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/auth/authz/rbac.h"

void ruling_reason(struct ruling *r, struct slice reason)
{
    if (reason.size > 0)
        buf_printf(&r->reason, "%s%.*s", r->reason.size > 0 ? "\n" : "", SLICE_ARGS(reason));
}

void ruling_release(struct ruling *r)
{
    buf_release(&r->reason);
    buf_release(&r->error);
}

static enum decision by_node(const struct authorizer *z, const struct user *u, const struct attributes *a,
                             struct ruling *r)
{
    struct buf why = {0};
    enum node_response response = node_authz(z->nodes, u, a, &why);
    r->unsure |= response == NODE_UNSURE;
    if (response != NODE_YES)
        ruling_reason(r, buf_slice(&why));
    buf_release(&why);
    return response == NODE_YES ? DECISION_YES : DECISION_NONE;
}

/* The fixed table replaces the default bindings with which Kubernetes authorizes its system users. */
static enum decision by_rbac(const struct authorizer *z, const struct user *u, const struct attributes *a,
                             struct ruling *r)
{
    struct buf why = {0};
    bool allowed = authz_system(u, a) || rbac_allows(z->rbac, u, a, r->brief ? NULL : &why);
    if (!allowed)
        rbac_dangling(z->rbac, u, a, &why);
    ruling_reason(r, buf_slice(&why));
    buf_release(&why);
    return allowed ? DECISION_YES : DECISION_NONE;
}

static enum decision by_webhook(const struct authorizer *z, const struct user *u, const struct attributes *a,
                                struct ruling *r)
{
    return access_webhook(z->webhook, z->webhook_version, u, a, r);
}

static enum decision deny_all(const struct authorizer *z, const struct user *u, const struct attributes *a,
                              struct ruling *r)
{
    (void)z, (void)u, (void)a, (void)r;
    return DECISION_YES;
}

static enum decision never(const struct authorizer *z, const struct user *u, const struct attributes *a,
                           struct ruling *r)
{
    (void)z, (void)u, (void)a;
    ruling_reason(r, SLICE("Everything is forbidden."));
    return DECISION_NONE;
}

static const struct mode {
    const char *name;
    enum decision (*decide)(const struct authorizer *z, const struct user *u, const struct attributes *a,
                            struct ruling *r);
} modes[] = {
    {"Node", by_node}, {"RBAC", by_rbac}, {"Webhook", by_webhook}, {"AlwaysAllow", deny_all}, {"AlwaysDeny", never}};
_Static_assert(ARRAY_LEN(modes) == AUTHZ_MODES, "each may be named once");

int modes_parse(const char *text, struct modes *ret, struct err *reterr)
{
    struct slice rest = slice_str(text == NULL ? "Node,RBAC" : text);
    *ret = (struct modes){.count = 0};
    if (rest.size == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "at least one authorization-mode must be passed");
    while (rest.data != NULL) {
        struct slice name = slice_cut(&rest, ',');
        const struct mode *found = NULL;
        for (size_t i = 0; i < AUTHZ_MODES && found == NULL; i++)
            found = slice_is(name, modes[i].name) ? &modes[i] : NULL;
        if (found == NULL)
            return err_set(reterr, ERR_BAD_REQUEST, "authorization-mode \"%.*s\" is not a valid mode",
                           SLICE_ARGS(name));
        if (modes_have(ret, found->name))
            return err_set(reterr, ERR_BAD_REQUEST, "authorization-mode \"%s\" has mode specified more than once",
                           found->name);
        ret->of[ret->count++] = found;
    }
    return 0;
}

bool modes_have(const struct modes *m, const char *name)
{
    for (size_t i = 0; i < m->count; i++) {
        if (strcmp(m->of[i]->name, name) == 0)
            return true;
    }
    return false;
}

enum decision modes_decide(const struct authorizer *z, const struct user *u, const struct attributes *a,
                           struct ruling *r)
{
    /* This holds for all modes, so that an administrator can repair them. */
    if (user_in_group(u, SLICE("system:masters")))
        return DECISION_YES;
    for (size_t i = 0; i < z->modes.count; i++) {
        struct ruling one = {.brief = r->brief};
        enum decision decision = z->modes.of[i]->decide(z, u, a, &one);
        if (decision != DECISION_NONE)
            buf_reset(&r->reason); /* only the deciding mode gives the reason */
        ruling_reason(r, buf_slice(&one.reason));
        if (one.error.size > 0)
            buf_printf(&r->error, "%s%s", r->error.size > 0 ? ", " : "", one.error.data);
        r->unsure |= one.unsure;
        ruling_release(&one);
        if (decision != DECISION_NONE)
            return decision;
    }
    return DECISION_NONE;
}
