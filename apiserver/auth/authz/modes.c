/* The table of authorization modes. */
#include "common/base.h"

#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/cache/basis.h"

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
    SCOPED(buf_release) struct buf why = {0};
    const bool allowed = node_authz(z->nodes, u, a, &why);
    if (!allowed)
        ruling_reason(r, buf_slice(&why));
    return allowed ? DECISION_YES : DECISION_NONE;
}

/* The fixed table replaces the default bindings with which Kubernetes authorizes its system users. */
static enum decision by_rbac(const struct authorizer *z, const struct user *u, const struct attributes *a,
                             struct ruling *r)
{
    SCOPED(buf_release) struct buf why = {0};
    bool allowed = authz_system(u, a) || rbac_allows(z->rbac, u, a, r->brief ? NULL : &why);
    if (!allowed)
        rbac_dangling(z->rbac, u, a, &why);
    ruling_reason(r, buf_slice(&why));
    return allowed ? DECISION_YES : DECISION_NONE;
}

static enum decision always(const struct authorizer *z, const struct user *u, const struct attributes *a,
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

static const struct mode_type {
    const char *name, *label; /* the label is its name in an AuthorizationConfiguration */
    /* NULL: the mode's webhook decides. */
    enum decision (*decide)(const struct authorizer *z, const struct user *u, const struct attributes *a,
                            struct ruling *r);
} types[] = {{"Node", "node", by_node},
             {"RBAC", "rbac", by_rbac},
             {"Webhook", "default", NULL},
             {"AlwaysAllow", "alwaysallow", always},
             {"AlwaysDeny", "alwaysdeny", never}};

struct mode *modes_add(struct modes *m, struct slice type)
{
    for (size_t i = 0; i < ARRAY_LEN(types) && m->count < AUTHZ_MODES_MAX; i++) {
        if (slice_is(type, types[i].name)) {
            m->of[m->count] = (struct mode){&types[i], types[i].decide == NULL ? NEW(struct access_webhook) : NULL};
            return &m->of[m->count++];
        }
    }
    return NULL;
}

void modes_release(struct modes *m)
{
    for (size_t i = 0; i < m->count; i++) {
        struct access_webhook *w = m->of[i].webhook;
        if (w == NULL)
            continue;
        endpoint_release(&w->endpoint);
        cel_configured_release(&w->conditions);
        mem_free(w);
    }
    json_doc_free(m->doc);
    *m = (struct modes){.count = 0};
}

int modes_parse(const char *text, struct modes *ret, struct err *reterr)
{
    struct slice rest = slice_str(text == NULL ? "Node,RBAC" : text);
    int code = rest.size > 0 ? 0 : err_set(reterr, ERR_BAD_REQUEST, "at least one authorization-mode must be passed");
    *ret = (struct modes){.count = 0};
    while (code == 0 && rest.data != NULL) {
        SCOPED_TEXT char *name = mem_slice_dup(slice_cut(&rest, ','));
        if (modes_have(ret, name))
            code =
                err_set(reterr, ERR_BAD_REQUEST, "authorization-mode \"%s\" has mode specified more than once", name);
        else if (modes_add(ret, slice_str(name)) == NULL)
            code = err_set(reterr, ERR_BAD_REQUEST, "authorization-mode \"%s\" is not a valid mode", name);
    }
    if (code != 0)
        modes_release(ret);
    return code;
}

const char *modes_difference(const struct modes *a, const struct modes *b)
{
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (types[i].decide != NULL && modes_have(a, types[i].name) != modes_have(b, types[i].name))
            return types[i].name;
    return NULL;
}

bool modes_have(const struct modes *m, const char *name)
{
    for (size_t i = 0; i < m->count; i++) {
        if (strcmp(m->of[i].type->name, name) == 0)
            return true;
    }
    return false;
}

static const char *label_of(const struct mode *m)
{
    return m->webhook != NULL && m->webhook->name != NULL ? m->webhook->name : m->type->label;
}

enum decision modes_decide(const struct authorizer *z, const struct user *u, const struct attributes *a,
                           struct ruling *r)
{
    /* This holds for all modes, so that an administrator can repair them. */
    if (user_in_group(u, SLICE("system:masters")))
        return DECISION_YES;
    const size_t first_read = u->basis->count;
    for (size_t i = 0; i < z->modes.count; i++) {
        const size_t own_read = u->basis->count;
        struct ruling one = {.brief = r->brief};
        const struct mode *m = &z->modes.of[i];
        const enum decision decision =
            m->webhook != NULL ? access_webhook_decide(m->webhook, u, a, &one) : m->type->decide(z, u, a, &one);
        if (decision == DECISION_YES) /* the earlier modes that read caches can only allow it too */
            basis_forget(u->basis, first_read, own_read);
        if (decision != DECISION_NONE) { /* only the deciding mode gives the reason and the error */
            buf_reset(&r->reason);
            buf_reset(&r->error);
        }
        if (decision == DECISION_NONE && one.reason.size > 0) {
            SCOPED_TEXT char *named = mem_printf("%s: %s", label_of(m), one.reason.data);
            ruling_reason(r, slice_str(named));
        } else {
            ruling_reason(r, buf_slice(&one.reason));
        }
        if (one.error.size > 0)
            buf_printf(&r->error, "%s%s", r->error.size > 0 ? ", " : "", one.error.data);
        ruling_release(&one);
        if (decision != DECISION_NONE)
            return decision;
    }
    return DECISION_NONE;
}
