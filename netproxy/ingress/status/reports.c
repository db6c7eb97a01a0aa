/* Builds the statuses and Events of a pass; see reports.h. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/event.h"
#include "common/kube/ingress_annotations.h"
#include "common/kube/object.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "netproxy/ingress/model/host_record.h"
#include "netproxy/ingress/status/reports.h"

#define GATEWAY_CLASS_PATH "/apis/" GATEWAY_GROUP "/v1/gatewayclasses"
#define DEDICATED_CLASS "keelson-dedicated"

static void write_event(const struct findings *f, struct json_doc *d, const struct problem *p)
{
    const struct event_facts facts = {.component = "ingress",
                                      .host = f->node_name,
                                      .type = "Warning",
                                      .reason = p->reason,
                                      .message = p->message,
                                      .wall_us = clock_wall_ms(&f->env->clock) * 1000,
                                      .salt = random_below(&f->env->random, 1000)};
    const struct json *event = event_new(d, p->object, &facts);
    SCOPED(buf_release) struct buf body = {0};
    json_print(event, &body);
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%.*s/events", SLICE_ARGS(json_string_at(event, "metadata.namespace")));
    SCOPED_TEXT char *id =
        mem_printf("event %.*s %s", SLICE_ARGS(json_string_at(p->object, "metadata.uid")), p->message);
    status_writer_add(f->writer, &(struct note){.id = id, .path = path, .body = buf_slice(&body), .is_event = true});
}

static bool awaits_record(const struct model *m, const struct json *ingress)
{
    for (size_t i = 0; i < m->problem_count; i++)
        if (m->problems[i].object == ingress && strcmp(m->problems[i].reason, "NotRecorded") == 0)
            return true;
    return false;
}

/* An Ingress that gains a host keeps its address meanwhile, because the DNS of its other hosts may follow that. */
static void write_addresses(const struct findings *f, const struct json *ingress, const struct json *wanted)
{
    const struct json *has = json_at(ingress, "status.loadBalancer.ingress");
    if (ingress_annotations_strictest(ingress) >= INGRESS_ANNOTATION_GUARDS_PATHS ||
        (json_size(has) == 0 && awaits_record(f->model, ingress)))
        wanted = NULL;
    if (json_size(has) == json_size(wanted) && (json_size(has) == 0 || json_equal(has, wanted)))
        return;
    SCOPED_TEXT char *path = kube_path("/apis/networking.k8s.io/v1/namespaces/%.*s/ingresses/%.*s/status",
                                       SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                                       SLICE_ARGS(json_string_at(ingress, "metadata.name")));
    SCOPED_TEXT char *body =
        mem_printf("{\"status\":{\"loadBalancer\":{\"ingress\":%s}}}", wanted == NULL ? "[]" : f->addresses);
    SCOPED_TEXT char *id = mem_printf("%.*s %s", SLICE_ARGS(json_string_at(ingress, "metadata.uid")), body);
    status_writer_add(f->writer, &(struct note){.id = id, .path = path, .body = slice_str(body), .patch = true});
}

static bool any_is_ours(const struct map *classes)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(classes, &at)) != NULL;) {
        const struct slice json = bytes_slice(((struct object *)e->value)->json);
        if (memmem(json.data, json.size, "\"" INGRESS_CONTROLLER "\"", strlen(INGRESS_CONTROLLER) + 2) != NULL)
            return true;
    }
    return false;
}

static void write_gateway_class(const struct findings *f, const char *name, const char *annotations)
{
    SCOPED_TEXT char *body = mem_printf("{\"apiVersion\":\"" GATEWAY_GROUP
                                        "/v1\",\"kind\":\"GatewayClass\",\"metadata\":{\"name\":\"%s\"%s},"
                                        "\"spec\":{\"controllerName\":\"" INGRESS_CONTROLLER "\"}}",
                                        name, annotations);
    status_writer_add(f->writer, &(struct note){.id = name, .path = GATEWAY_CLASS_PATH, .body = slice_str(body)});
}

/* The dedicated class waits for the other, whose absence it would otherwise hide. */
static void write_gateway_classes(const struct findings *f)
{
    if (!any_is_ours(f->gateway_classes))
        write_gateway_class(f, "keelson", "");
    else if (map_get(f->gateway_classes, SLICE("keelson")) != NULL &&
             map_get(f->gateway_classes, SLICE(DEDICATED_CLASS)) == NULL)
        write_gateway_class(f, DEDICATED_CLASS, ",\"annotations\":{\"" GATEWAY_DEDICATED_ANNOTATION "\":\"true\"}");
}

static void write_object(const struct findings *f, const struct gateway_write *w)
{
    SCOPED(buf_release) struct buf body = {0};
    const struct slice name = w->exists ? json_string_at(w->object, "metadata.name") : SLICE("");
    const struct slice namespace = json_string_at(w->object, "metadata.namespace");
    SCOPED_TEXT char *collection =
        w->is_service ? kube_path("/api/v1/namespaces/%.*s/services", SLICE_ARGS(namespace))
                      : kube_path("/apis/discovery.k8s.io/v1/namespaces/%.*s/endpointslices", SLICE_ARGS(namespace));
    SCOPED_TEXT char *path =
        mem_printf("%s%s%.*s", collection, w->exists ? "/" : "", SLICE_ARGS(name)); /* the name is a DNS label */
    json_print(w->object, &body);
    SCOPED_TEXT char *id = mem_printf("%s %s", path, body.data);
    status_writer_add(f->writer, &(struct note){.id = id, .path = path, .body = buf_slice(&body), .patch = w->exists});
}

/* Creates our IngressClass if there is none, because no Ingress could use this controller. It is the default if no
 * other class exists. Its annotations keep the hosts isolated and the uploads buffered after a rollback to 1.2.0. */
static void write_class(const struct findings *f)
{
    if (any_is_ours(f->classes))
        return;
    SCOPED_TEXT char *body =
        mem_printf("{\"apiVersion\":\"networking.k8s.io/v1\",\"kind\":\"IngressClass\",\"metadata\":{\"name\":"
                   "\"keelson\",\"annotations\":{\"" INGRESS_ISOLATES_ANNOTATION "\":\"true\","
                   "\"" BACKEND_BUFFERING_ANNOTATION "\":\"true\"%s}},"
                   "\"spec\":{\"controller\":\"" INGRESS_CONTROLLER "\"}}",
                   f->classes->size > 0 ? "" : ",\"ingressclass.kubernetes.io/is-default-class\":\"true\"");
    status_writer_add(f->writer, &(struct note){.id = "class", .path = INGRESS_CLASSES, .body = slice_str(body)});
}

/* RBAC can limit a creation to one name only if it is an apply. A node with 1.2.0 brings its queue back, so haste would
 * make the two write in turns without a pause. */
static void write_claims(const struct findings *f)
{
    const char *path = CLAIMS_COLLECTION "/" INGRESS_CLAIMS_NAME "?fieldManager=ingress";
    const enum kube_patch type = json_get(f->claims_record, "data") == NULL ? KUBE_PATCH_APPLY : KUBE_PATCH_MERGE;
    SCOPED(buf_release) struct buf body = {0};

    json_print(f->claims_record, &body);
    status_writer_add(f->writer, &(struct note){.id = body.data,
                                                .path = path,
                                                .body = buf_slice(&body),
                                                .patch = true,
                                                .type = type,
                                                .is_urgent = !f->replaces_queue});
}

static void write_status(const struct findings *f, struct json_doc *d, const struct gateway_status *s)
{
    char now[TIME_TEXT_MAX];
    SCOPED(buf_release) struct buf id = {0}, body = {0};
    const struct slice namespace = json_string_at(s->object, "metadata.namespace");
    time_format(clock_wall_ms(&f->env->clock) * 1000, 0, now);
    buf_printf(&id, "%.*s ", SLICE_ARGS(json_string_at(s->object, "metadata.uid")));
    json_print(s->status, &id); /* still without timestamps */
    if (gateway_status_differs(d, s->status, json_get(s->object, "status"), now)) {
        const struct slice name = json_string_at(s->object, "metadata.name");
        struct slice version = json_string_at(s->object, "apiVersion");
        (void)slice_cut(&version, '/');
        SCOPED_TEXT char *path =
            namespace.size > 0 ? kube_path("/apis/" GATEWAY_GROUP "/%.*s/namespaces/%.*s/%s/%.*s/status",
                                           SLICE_ARGS(version), SLICE_ARGS(namespace), s->resource, SLICE_ARGS(name))
                               : kube_path("/apis/" GATEWAY_GROUP "/%.*s/%s/%.*s/status", SLICE_ARGS(version),
                                           s->resource, SLICE_ARGS(name));
        buf_append_str(&body, "{\"status\":");
        json_print(s->status, &body);
        buf_append_char(&body, '}');
        status_writer_add(f->writer,
                          &(struct note){.id = id.data, .path = path, .body = buf_slice(&body), .patch = true});
    }
}

void reports_write(const struct findings *f, struct json_doc *d)
{
    struct json *addresses = NULL;
    const int rv = json_parse(d, slice_str(f->addresses), &addresses, NULL);
    ASSERT(rv == 0); /* we printed it ourselves */
    status_writer_begin(f->writer, f->rank);
    write_class(f);
    if (f->claims_record != NULL)
        write_claims(f);
    if (f->gateway_classes != NULL)
        write_gateway_classes(f);
    for (size_t i = 0; i < f->gateways->write_count; i++)
        write_object(f, &f->gateways->writes[i]);
    for (size_t i = 0; i < f->gateways->status_count; i++)
        write_status(f, d, &f->gateways->statuses[i]);
    for (size_t i = 0; i < f->model->served_count; i++)
        write_addresses(f, f->model->served[i], addresses);
    for (size_t i = 0; i < f->model->problem_count; i++)
        write_event(f, d, &f->model->problems[i]);
    status_writer_end(f->writer);
}
