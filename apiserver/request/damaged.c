/* Reports unreadable stored objects to clients; see damaged.h. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/cache/stored_scan.h"
#include "apiserver/request/damaged.h"

static int fail_corrupt(struct api_request *r, const struct kind *k, struct slice key, const char *detail)
{
    char *text = stored_key_text(k, key);
    const int code = failure_set(&r->failure, ERR_CORRUPT, "the stored object %s is corrupt: %s", text, detail);
    mem_free(text);
    return code;
}

int damaged_check(struct api_request *r, struct slice key, int64_t revision, struct slice *value)
{
    const struct kind *k = r->route.kind;
    const struct watch_cache *cache = r->entry->stored->cache;
    struct buf normal = {0};
    struct err why;
    if (stored_is_encrypted(*value)) {
        stored_explain_encrypted(k, *value, &why);
        return failure_from(&r->failure, &why);
    }
    key = stored_short_key(k, key);
    if ((cache != NULL && watch_cache_has_checked(cache, key, revision)) || stored_is_normal(k, key, *value))
        return 0;
    if (stored_normalize(k, key, *value, &normal, &why) != 0)
        return fail_corrupt(r, k, key, why.message);
    *value = json_string(json_new_string(r->doc, buf_slice(&normal)));
    buf_release(&normal);
    return 0;
}

int damaged_check_crd(struct api_request *r)
{
    const struct kind *k = &kind_customresourcedefinition;
    char *name = mem_printf("%.*s.%.*s", SLICE_ARGS(r->route.resource), SLICE_ARGS(r->route.group));
    const struct bytes *key = map_get(watch_cache_damaged(api_cache_of(r->api, k)), slice_str(name));
    mem_free(name);
    return key == NULL ? 0 : fail_corrupt(r, k, bytes_slice(key), "run keelson doctor");
}

void damaged_warn(struct api_request *r, struct slice key)
{
    char *text = stored_key_text(r->route.kind, key);
    strict_note(&r->notes, mem_printf("the stored object %s is corrupt and was omitted; run keelson doctor", text));
    mem_free(text);
}

int damaged_check_list(struct api_request *r, const struct selection *s)
{
    const struct map *all = watch_cache_damaged(request_cache(r));
    const char *only = selector_required(&s->fields, "metadata.name"); /* the user may not see other names */
    const struct map_entry *e;
    for (size_t at = 0; r->notes.dropped == 0 && (e = map_next(all, &at)) != NULL;) {
        struct slice name = bytes_slice(e->value);
        const struct slice namespace = r->route.kind->namespaced ? slice_cut(&name, '/') : SLICE("");
        const bool same_namespace = slice_equal(namespace, s->namespace);
        if ((s->namespace.size > 0 && !same_namespace) || (only != NULL && !slice_is(name, only)))
            continue;
        if (only != NULL && same_namespace)
            return fail_corrupt(r, r->route.kind, bytes_slice(e->value), "run keelson doctor");
        damaged_warn(r, bytes_slice(e->value));
    }
    return 0;
}
