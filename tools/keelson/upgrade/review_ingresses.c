/* Finds the hosts that Ingresses have under 1.2.0 without isolation, and lose with the upgrade; see review.h. The
 * ingress controller's own code decides the owners. Pure. */
#include "common/base.h"
#include "tools/keelson/upgrade/review.h"

#include "common/kube/object.h"
#include "netproxy/ingress/gateway/gateway.h"

/* --- the model's lookups: no host depends on a Service, and every certificate counts as usable --- */

static const struct json *no_service(UNUSED void *arg, UNUSED struct slice key) { return NULL; }
static const struct json *no_slice(UNUSED void *arg, UNUSED struct slice key, UNUSED size_t *at) { return NULL; }
static int any_certificate(UNUSED void *arg, UNUSED struct slice key, UNUSED struct err *reterr) { return 0; }

static int no_reference(UNUSED void *arg, UNUSED enum reference_kind kind, UNUSED struct slice key,
                        UNUSED struct reference *ret, struct err *reterr)
{
    return err_set(reterr, ERR_NOT_FOUND, "not read");
}

static struct gateway_objects objects_of(const struct json *lists, const char *resource, struct arena *arena)
{
    const struct json *list = json_get(lists, resource),
                      **all = arena_alloc(arena, (json_size(list) + 1) * sizeof *all);
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        all[i.position - 1] = i.value;
    return (struct gateway_objects){all, json_size(list)};
}

static void index_namespaces(const struct json *list, struct map *ret)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        SCOPED(buf_release) struct buf text = {};
        struct object *o = NULL;
        json_print(i.value, &text);
        if (object_new(buf_slice(&text), &o, NULL) == 0)
            object_unref(map_put(ret, o->name, o));
    }
}

/* --- hosts --- */

static bool any_isolates(const struct json *classes)
{
    for (struct json_iterator i = json_iterate(classes); json_next(&i);)
        if (model_is_our_class(i.value) &&
            slice_is(json_string(json_get(json_at(i.value, "metadata.annotations"), INGRESS_ISOLATES_ANNOTATION)),
                     "true"))
            return true;
    return false;
}

static void print_losses(struct host_owners *o, struct buf *out)
{
    SCOPED(map_release) struct map printed = {}; /* several rules can name one host */

    for (const struct host_claim *c = o->claims; c < o->claims + o->claim_count; c++) {
        if (c->kind != OWNER_INGRESS || c->is_idle || host_owners_judge(o, c) == HOST_SERVED)
            continue;
        const char *line =
            arena_printf(&o->arena, "Ingress %.*s/%.*s: after the upgrade, %s\n", SLICE_ARGS(c->namespace),
                         SLICE_ARGS(json_string_at(c->object, "metadata.name")), host_owners_explain(o, c, &o->arena));
        if (map_put(&printed, slice_str(line), out) == NULL)
            buf_append_str(out, line);
    }
}

void review_ingresses(const struct json *lists, const struct json *record, struct buf *out)
{
    if (any_isolates(json_get(lists, "ingressclasses")))
        return;

    SCOPED(arena_clear) struct arena arena = {};
    struct map namespaces = {};
    const struct view view = {no_service, no_slice, any_certificate, NULL, no_reference};
    const struct gateway_objects all = objects_of(lists, "ingresses", &arena),
                                 classes = objects_of(lists, "ingressclasses", &arena);
    const struct model_input ingresses = {all.all, classes.all, all.count, classes.count, .view = view};
    struct gateway_input gateways = {.http_port = 80, .https_port = 443, .view = view, .namespaces = &namespaces};
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        gateways.of[k] = objects_of(lists, gateway_names[k].resource, &arena);
    index_namespaces(json_get(lists, "namespaces"), &namespaces);

    struct host_owners owners;
    gateways_settle_hosts(&ingresses, &gateways, &(struct host_record){.data = json_get(record, "data")}, &owners);
    host_owners_assume_written(&owners);
    print_losses(&owners, out);
    host_owners_release(&owners);
    MAP_RELEASE_WITH(&namespaces, object_unref);
}
