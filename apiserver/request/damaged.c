/* Reports unreadable stored objects to clients; see damaged.h. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/cache/stored_scan.h"
#include "apiserver/request/damaged.h"

static int fail_corrupt(struct api_request *r, const struct kind *k, struct slice key, const char *detail)
{
    SCOPED_TEXT char *text = stored_key_text(k, key);
    return failure_set(&r->failure, ERR_CORRUPT, "the stored object %s is corrupt: %s", text, detail);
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
    SCOPED_TEXT char *name = mem_printf("%.*s.%.*s", SLICE_ARGS(r->route.resource), SLICE_ARGS(r->route.group));
    const struct bytes *key = map_get(watch_cache_damaged(api_cache_of(r->api, k)), slice_str(name));
    return key == NULL ? 0 : fail_corrupt(r, k, bytes_slice(key), "run keelson doctor");
}

int damaged_check_key(struct api_request *r, const struct selection *s, struct slice key)
{
    const char *only = selector_required(&s->fields, "metadata.name"); /* the user may not see other names */
    struct slice name = key;
    const struct slice namespace = r->route.kind->namespaced ? slice_cut(&name, '/') : SLICE("");
    if ((s->namespace.size > 0 && !slice_equal(namespace, s->namespace)) || (only != NULL && !slice_is(name, only)))
        return 0;
    return fail_corrupt(r, r->route.kind, key, "run keelson doctor");
}

int damaged_check_list(struct api_request *r, const struct selection *s)
{
    const struct map *all = watch_cache_damaged(request_cache(r));
    const struct map_entry *e;
    int code = 0;
    for (size_t at = 0; code == 0 && (e = map_next(all, &at)) != NULL;)
        code = damaged_check_key(r, s, bytes_slice(e->value));
    return code;
}
