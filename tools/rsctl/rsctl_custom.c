/* Resolves --kind PLURAL.GROUP of a custom resource, from its stored CRD. */
#include "common/base.h"
#include "common/encoding/json.h"
#include "tools/rsctl/rsctl_kinds.h"
#include "tools/rsctl/rsctl_past.h"

#include <ctype.h>

struct lookup {
    struct rsctl_call call;
    enum { CRD_ABSENT, CRD_UNREADABLE, CRD_NAMESPACED, CRD_CLUSTER } result;
};

static void read_scope(struct rsctl *r, struct store_call *call)
{
    struct lookup *l = container_of(call, struct lookup, call.call);
    struct json *crd;
    (void)r;
    if (call->range.kv_count == 0)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct slice scope =
        json_parse(d, call->range.kvs[0].value, &crd, NULL) == 0 ? json_string_at(crd, "spec.scope") : SLICE("");
    l->result = slice_is(scope, "Namespaced") ? CRD_NAMESPACED
                : slice_is(scope, "Cluster")  ? CRD_CLUSTER
                                              : CRD_UNREADABLE;
}

/* Leaves `ret` as it is if there is no such CRD. */
static int look_up(struct rsctl *r, const struct rsctl_flags *f, struct arena *a, struct rsctl_kind *ret)
{
    struct lookup l = {.result = CRD_ABSENT};
    char *name = arena_strdup(a, slice_str(f->kind));
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    const int dot = (int)strcspn(name, ".");
    const char *prefix = arena_printf(a, "%s/%.*s", name + dot + 1, dot, name);
    struct kv_range range = {
        .span.key = slice_str(arena_printf(a, "/registry/apiextensions.k8s.io/customresourcedefinitions/%s", name))};
    int code = rsctl_serializable(f, &range.serializable);
    if (code != RSCTL_OK)
        return code;
    rsctl_call_init(&l.call, r, read_scope);
    range.revision = f->rev;
    if (f->rev != 0) /* the CRD may have been deleted since */
        rsctl_read_quietly(&l.call, &range);
    range.revision = r->is_offline ? f->rev : 0;
    rsctl_call_init(&l.call, r, read_scope);
    if (l.result == CRD_ABSENT)
        code = rsctl_read(&l.call, &range);
    if (l.result == CRD_UNREADABLE)
        return rsctl_complain(
            ERR_CORRUPT,
            arena_printf(a, "the CRD %s is encrypted or damaged: use the keys below /registry/%s/ instead of --kind",
                         name, prefix));
    if (l.result != CRD_ABSENT)
        *ret = (struct rsctl_kind){.plural = name, .prefix = prefix, .namespaced = l.result == CRD_NAMESPACED};
    return code;
}

int rsctl_resolve(struct rsctl *r, const struct rsctl_flags *f, const char *const *arguments, size_t n,
                  struct rsctl_target *ret)
{
    const struct rsctl_kind *built_in;
    struct rsctl_kind custom = {0};
    struct arena a = {0};
    int code = RSCTL_OK;
    /* The group of a CRD contains a dot, so its name has at least two. */
    if (f->kind != NULL && strchr(f->kind, '.') != strrchr(f->kind, '.') &&
        rsctl_kind_find(f->kind, &built_in, NULL) != 0)
        code = look_up(r, f, &a, &custom);
    if (code == RSCTL_OK)
        code = custom.plural != NULL ? rsctl_kind_target(f, &custom, arguments, n, ret)
                                     : rsctl_target(f, arguments, n, ret);
    arena_clear(&a);
    return code;
}
