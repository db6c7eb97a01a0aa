/* Gives the model its view of a snapshot, and prints the result; see pass.h. */
#include "common/base.h"

#include "netproxy/ingress/pass.h"

#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/tables/sites.h"

#define SERVICE_LABEL SLICE("kubernetes.io/service-name")
#define BAD_LINE                                                                                                       \
    "the ConfigMap " CLAIMS_NAMESPACE "/" INGRESS_CLAIMS_NAME " has the line \"%.*s\": write it in lower case, as in " \
    "\"shop serves shop.example.com\""
#define SHOWN_MAX ((size_t)300)

const enum input_kind pass_gateway_kinds[GATEWAY_KINDS] = {
    [GATEWAY_CLASSES] = INPUT_GATEWAY_CLASSES,   [GATEWAY_GATEWAYS] = INPUT_GATEWAYS,
    [GATEWAY_HTTP_ROUTES] = INPUT_HTTP_ROUTES,   [GATEWAY_GRPC_ROUTES] = INPUT_GRPC_ROUTES,
    [GATEWAY_TLS_ROUTES] = INPUT_TLS_ROUTES,     [GATEWAY_GRANTS] = INPUT_GRANTS,
    [GATEWAY_TLS_POLICIES] = INPUT_TLS_POLICIES,
};

/* EndpointSlices of one Service, for one pass. */
struct sliced {
    struct object **slices;
    size_t count;
};

/* --- the model's lookups --- */

static const struct json *view_service(void *arg, struct slice key)
{
    struct pass *p = arg;
    const struct object *o = map_get(&p->snapshot.objects[INPUT_SERVICES], key);
    map_put(&p->referenced, key, p);
    return o == NULL ? NULL : object_tree(o, p->doc);
}

static const struct json *view_slice_next(void *arg, struct slice key, size_t *at)
{
    const struct pass *p = arg;
    const struct sliced *s = map_get(&p->slices, key);
    return s == NULL || *at == s->count ? NULL : object_tree(s->slices[(*at)++], p->doc);
}

/* A Secret may have the same key as a Service, which only causes an extra pass. */
static int view_certificate(void *arg, struct slice key, struct err *reterr)
{
    struct pass *p = arg;
    map_put(&p->referenced, key, p);
    const int rv = certificates_check(&p->snapshot.certificates, key, reterr);
    if (rv == ERR_NOT_FOUND || map_get(&p->referents.watched[REFERENCE_SECRET], key) != NULL)
        referents_want(&p->referents, REFERENCE_SECRET, key); /* it may have another type */
    return rv;
}

static int view_reference(void *arg, enum reference_kind kind, struct slice key, struct reference *ret,
                          struct err *reterr)
{
    struct pass *p = arg;
    map_put(&p->referenced, key, p);
    const int rv = referents_get(&p->referents, kind, key, p->doc, ret, reterr);
    if (rv == 0 && kind == REFERENCE_SECRET)
        ret->own = certificates_pem(&p->snapshot.certificates, key);
    return rv;
}

struct slice pass_service_of(const struct object *slice, struct buf *out)
{
    const struct slice name = slice == NULL ? (struct slice){NULL, 0} : object_label(slice, SERVICE_LABEL);
    buf_reset(out);
    if (name.size > 0)
        buf_printf(out, "%.*s/%.*s", SLICE_ARGS(slice->namespace), SLICE_ARGS(name));
    return buf_slice(out);
}

static void index_slices(struct pass *p)
{
    SCOPED(buf_release) struct buf text = {0};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->snapshot.objects[INPUT_SLICES], &at)) != NULL;) {
        const struct slice key = pass_service_of(e->value, &text);
        struct sliced *s = map_get(&p->slices, key);
        if (key.size == 0)
            continue;
        if (s == NULL) {
            s = NEW(struct sliced);
            map_put(&p->slices, key, s);
        }
        s->slices = model_grown(s->slices, s->count, sizeof(struct object *));
        s->slices[s->count++] = e->value;
    }
}

/* --- the pass --- */

static const struct json **trees_of(const struct map *objects, struct json_doc *d, size_t *ret_count)
{
    const struct json **list = json_doc_alloc(d, (objects->size + 1) * sizeof *list);
    struct map_entry *e;
    *ret_count = 0;
    for (size_t at = 0; (e = map_next(objects, &at)) != NULL;)
        list[(*ret_count)++] = object_tree(e->value, d);
    return list;
}

static struct gateway_input gateway_input_of(struct pass *p, const struct view *view)
{
    struct gateway_input in = {.addresses = p->addresses,
                               .nodes = p->nodes,
                               .http_port = p->config->http_port,
                               .https_port = p->config->https_port,
                               .view = *view,
                               .namespaces = &p->snapshot.objects[INPUT_NAMESPACES],
                               .certificates = &p->snapshot.certificates,
                               .excluded = &p->excluded};
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        in.of[k].all = trees_of(&p->snapshot.objects[pass_gateway_kinds[k]], p->doc, &in.of[k].count);
    return in;
}

static const struct json *tree_or_null(struct pass *p, const struct object *o)
{
    return o == NULL ? NULL : object_tree(o, p->doc);
}

/* The version keeps a node from overwriting a record that it has not seen. So the record is created without data. */
static struct json *claims_patch(struct json_doc *d, const struct json *stored, struct json *data)
{
    struct json *object = json_new_object(d), *metadata = json_ensure_object(d, object, "metadata");

    json_set_str(d, object, "apiVersion", "v1");
    json_set_str(d, object, "kind", "ConfigMap");
    json_set_str(d, metadata, "name", INGRESS_CLAIMS_NAME);
    if (stored == NULL)
        return object;

    json_set_string(d, metadata, "resourceVersion", json_string_at(stored, "metadata.resourceVersion"));
    json_set(d, object, "data", data);
    return object;
}

/* A deleted record is written again. Only the first record, and the one that replaces a queue, need all objects.
 * A record with a bad line is left to its editor, and the former one counts meanwhile. */
static void settle_hosts(struct pass *p, const struct model_input *in, const struct gateway_input *gateways)
{
    const struct json *stored =
        tree_or_null(p, map_get(&p->snapshot.objects[INPUT_CLAIMS], SLICE(CLAIMS_NAMESPACE "/" INGRESS_CLAIMS_NAME)));
    const struct json *data = json_get(stored, "data");
    struct slice bad;
    const struct json *known = host_record_is_usable(data, &bad) ? stored : tree_or_null(p, p->memory.last);
    const struct host_record record = {json_get(known, "data"), &p->memory.gone, &p->missing_namespaces};

    gateways_settle_hosts(in, gateways, &record, &p->owners);
    struct json *changes = host_record_changes(&p->owners, data, p->doc);
    p->replaces_queue = host_record_is_queue(record.data);
    p->lacks_record = known == NULL && changes != NULL;
    if (bad.size > 0) {
        p->bad_record = stored;
        p->lacks_record = known == NULL;
        p->owners.record_fault = arena_printf(&p->owners.arena, BAD_LINE, (int)MIN(bad.size, SHOWN_MAX), bad.data);
    } else if (changes != NULL && !(p->lacks_gateways && (known == NULL || p->replaces_queue))) {
        p->claims_record = claims_patch(p->doc, stored, changes);
    }
}

static void make_files(struct pass *p)
{
    SCOPED(buf_release) struct buf name = {0};
    config_main(&p->model, &p->gateways, p->config, NULL, &p->frame);
    config_files(&p->model, &p->gateways, &p->files);
    for (size_t i = 0; i < p->model.certificate_count; i++) {
        const struct slice secret = slice_str(p->model.certificates[i].secret);
        buf_reset(&name);
        config_certificate_name(secret, &name);
        buf_append_slice(files_add(&p->files, buf_slice(&name)), certificates_pem(&p->snapshot.certificates, secret));
    }
    buf_append_slice(files_add(&p->files, SLICE(CONFIG_DEFAULT_CERTIFICATE)), p->default_certificate);
}

static void sliced_free(struct sliced *s)
{
    mem_free(s->slices);
    mem_free(s);
}

void pass_run(struct pass *p)
{
    struct model_input in = {.view = {view_service, view_slice_next, view_certificate, p, view_reference},
                             .addresses = p->addresses,
                             .excluded = &p->excluded};
    index_slices(p);
    in.ingresses = trees_of(&p->snapshot.objects[INPUT_INGRESSES], p->doc, &in.ingress_count);
    in.classes = trees_of(&p->snapshot.objects[INPUT_INGRESS_CLASSES], p->doc, &in.class_count);
    in.certificates = &p->snapshot.certificates;
    const struct gateway_input gateways = gateway_input_of(p, &in.view);

    settle_hosts(p, &in, &gateways);
    in.owners = &p->owners;
    model_make(&in, &p->model);
    if (p->bad_record != NULL)
        model_problem(&p->model, p->bad_record, "Invalid", p->owners.record_fault);
    gateways_make(&gateways, &p->model, &p->gateways);
    sites_make(&p->model, &p->gateways);
    make_files(p);
    MAP_RELEASE_WITH(&p->slices, sliced_free);
}

void pass_release(struct pass *p)
{
    model_release(&p->model);
    host_owners_release(&p->owners);
    record_memory_release(&p->memory);
    map_release(&p->missing_namespaces);
    gateways_release(&p->gateways);
    files_release(&p->files);
    buf_release(&p->frame);
    map_release(&p->referenced);
    map_release(&p->excluded);
    referents_release(&p->referents);
    snapshot_release(&p->snapshot);
    json_doc_free(p->doc);
}
