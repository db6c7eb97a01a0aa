/* References between objects; see references.h. */
#include "common/base.h"

#include "controllers/framework/references.h"

#include "common/encoding/json_scan.h"
#include "common/kube/fields.h"
#include "common/kube/resource_claim.h"

#include <stdlib.h>

static bool mentions(const struct object *o, const char *text) { return strstr(o->json->data, text) != NULL; }

bool pod_has_resource_claims(const struct object *pod) { return mentions(pod, "esourceClaim"); }

struct listing {
    const struct object *pod;
    struct buf *out;
};

static void put(struct listing *l, enum reference sort, struct slice name)
{
    if (name.size > 0)
        buf_printf(l->out, "%c%.*s/%.*s\n", sort, SLICE_ARGS(l->pod->namespace), SLICE_ARGS(name));
}

static void put_reference(void *arg, const struct claim_reference *r)
{
    put(arg, TO_CLAIM, r->name);
    put(arg, TO_TEMPLATE, r->template);
}

void references_of_pod(const struct object *o, struct buf *out)
{
    if (!pod_has_resource_claims(o))
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *pod = object_tree(o, d);
    struct listing l = {o, out};
    resource_claim_references(pod, put_reference, &l);
    put(&l, TO_CLAIM, resource_claim_extended(pod));
}

char *result_pool(const struct json *result)
{
    return mem_printf("%.*s/%.*s", SLICE_ARGS(json_string_at(result, "driver")),
                      SLICE_ARGS(json_string_at(result, "pool")));
}

void references_of_claim(const struct object *o, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *status = json_get(object_tree(o, d), "status");
    for (struct json_iterator i = json_iterate(json_get(status, "reservedFor")); json_next(&i);)
        buf_printf(out, "%c%.*s\n", TO_CONSUMER, SLICE_ARGS(json_string_at(i.value, "uid")));
    for (struct json_iterator i = json_iterate(json_at(status, "allocation.devices.results")); json_next(&i);) {
        SCOPED_TEXT char *pool = result_pool(i.value);
        buf_printf(out, "%c%s\n", TO_POOL, pool);
    }
}

static struct slice text_at(const struct object *o, const char *path)
{
    struct slice text = {0};
    (void)json_pick(bytes_slice(o->json), &path, 1, &text, NULL); /* the cache has checked it */
    return text;
}

char *slice_pool(const struct object *slice)
{
    return mem_printf("%.*s/%.*s", SLICE_ARGS(json_unquoted(text_at(slice, "spec.driver"))),
                      SLICE_ARGS(json_unquoted(text_at(slice, "spec.pool.name"))));
}

int64_t slice_generation(const struct object *slice)
{
    const struct slice text = text_at(slice, "spec.pool.generation");
    return text.size == 0 ? 0 : strtoll(text.data, NULL, 10);
}

void references_of_slice(const struct object *o, struct buf *out)
{
    SCOPED_TEXT char *pool = slice_pool(o);
    buf_printf(out, "%c%s\n", TO_POOL, pool);
    if (mentions(o, "\"NoExecute\""))
        buf_printf(out, "%c%s\n", TO_TAINTED_POOL, pool);
}

/* NULL: the rule does not name both a driver and a pool. */
static char *rule_pool(const struct object *rule)
{
    const struct slice driver = json_unquoted(text_at(rule, "spec.deviceSelector.driver"));
    const struct slice pool = json_unquoted(text_at(rule, "spec.deviceSelector.pool"));
    return driver.size == 0 || pool.size == 0 ? NULL : mem_printf("%.*s/%.*s", SLICE_ARGS(driver), SLICE_ARGS(pool));
}

void references_of_rule(const struct object *o, struct buf *out)
{
    SCOPED_TEXT char *pool = rule_pool(o);
    if (slice_is(json_unquoted(text_at(o, "spec.taint.effect")), "NoExecute"))
        buf_printf(out, "%c%s\n", TO_TAINTED_POOL, pool != NULL ? pool : ANY_POOL);
}

void rule_each_in_pools(const struct view *v, const struct object *rule, const char *resource, cache_each_fn *each,
                        void *arg)
{
    SCOPED_TEXT char *pool = rule_pool(rule);
    if (pool != NULL)
        view_referring(v, resource, TO_POOL, pool, each, arg);
    else
        view_each(v, resource, each, arg);
}

bool storage_has_attributes_class(const struct object *o) { return mentions(o, "AttributesClassName\":"); }

char *volume_disk(const struct object *volume)
{
    const struct slice driver = json_unquoted(text_at(volume, "spec.csi.driver"));
    if (driver.size == 0)
        return NULL;
    const struct slice handle = json_unquoted(text_at(volume, "spec.csi.volumeHandle"));
    return mem_printf("%.*s^%.*s", SLICE_ARGS(driver), SLICE_ARGS(handle));
}

void references_of_storage(const struct object *o, struct buf *out)
{
    static const char *const paths[] = {"spec.volumeAttributesClassName", "status.currentVolumeAttributesClassName",
                                        "status.modifyVolumeStatus.targetVolumeAttributesClassName"};
    for (size_t i = 0; i < ARRAY_LEN(paths) && storage_has_attributes_class(o); i++) {
        const struct slice name = json_unquoted(text_at(o, paths[i]));
        if (name.size > 0)
            buf_printf(out, "%c%.*s\n", TO_ATTRIBUTES, SLICE_ARGS(name));
    }

    SCOPED_TEXT char *disk = volume_disk(o);
    if (disk != NULL)
        buf_printf(out, "%c%s\n", TO_DISK, disk);
}

void view_referring(const struct view *v, const char *resource, enum reference sort, const char *name,
                    cache_each_fn *each, void *arg)
{
    const struct cache *c = v->cache(v, resource);
    if (c == NULL || c->objects.size == 0)
        return;
    SCOPED_TEXT char *reference = mem_printf("%c%s", sort, name);
    cache_referring(c, slice_str(reference), each, arg);
}

void pod_each_resource_claim(const struct view *v, const struct object *pod, cache_each_fn *each, void *arg)
{
    SCOPED(buf_release) struct buf all = {0};
    references_of_pod(pod, &all);
    for (struct slice rest = buf_slice(&all); rest.size > 0;) {
        const struct slice one = slice_cut(&rest, '\n');
        struct object *claim =
            one.size > 0 && one.data[0] == TO_CLAIM ? view_get(v, RESOURCE_CLAIMS, slice_from(one, 1)) : NULL;
        if (claim != NULL)
            each(arg, claim);
    }
}

bool pod_may_use_claim(const struct object *pod, const struct object *claim)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const bool named =
        json_find(json_at(object_tree(pod, d), "spec.resourceClaims"), "resourceClaimName", claim->name) != NULL;
    return named || (claim->controller_uid != NULL && strcmp(claim->controller_uid, pod->uid) == 0);
}
