/* Remembers removed custom kinds; see removed_kinds.h. */
#include "common/base.h"

#include "common/mem.h"
#include "controllers/framework/removed_kinds.h"

struct removed_kind {
    char *definition;
    int64_t removed_us;
    bool namespaced;
};

static void removed_kind_free(struct removed_kind *kind)
{
    if (kind != NULL)
        mem_free(kind->definition);
    mem_free(kind);
}

/* A reference may name any version of its owner. */
static char *key_of(struct slice api_version, struct slice kind)
{
    const struct slice group = slice_cut(&api_version, '/');
    return mem_printf("%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(kind));
}

void removed_kinds_add(struct removed_kinds *k, const struct resource *r, int64_t wall_us)
{
    SCOPED_TEXT char *key = key_of(slice_str(r->api_version), slice_str(r->kind));
    struct removed_kind *kind = NEW(struct removed_kind);
    *kind = (struct removed_kind){mem_strdup(r->name), wall_us, r->namespaced};
    removed_kind_free(map_put(&k->by_kind, slice_str(key), kind));
}

void removed_kinds_forget(struct removed_kinds *k, const struct resource *r)
{
    SCOPED_TEXT char *key = key_of(slice_str(r->api_version), slice_str(r->kind));
    removed_kind_free(map_remove(&k->by_kind, slice_str(key)));
}

void removed_kinds_expire(struct removed_kinds *k, int64_t before_us)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&k->by_kind, &at)) != NULL;)
        if (((const struct removed_kind *)e->value)->removed_us < before_us)
            removed_kind_free(map_remove(&k->by_kind, map_key(e)));
}

void removed_kinds_release(struct removed_kinds *k) { MAP_RELEASE_WITH(&k->by_kind, removed_kind_free); }

const char *removed_kinds_definition(const struct removed_kinds *k, const struct object *dependent,
                                     const struct object_owner *owner)
{
    if (k == NULL || k->by_kind.size == 0)
        return NULL;
    SCOPED_TEXT char *key = key_of(owner->api_version, owner->kind);
    const struct removed_kind *kind = map_get(&k->by_kind, slice_str(key));
    if (kind == NULL || dependent->created_us > kind->removed_us)
        return NULL;
    return kind->namespaced && dependent->namespace.size == 0 ? NULL : kind->definition; /* an invalid reference */
}
