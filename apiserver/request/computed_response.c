/* Responds with computed objects and lists. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/request/computed_response.h"

static void whole(const struct kind *k, struct slice members, struct buf *out)
{
    char version[API_VERSION_MAX];
    buf_printf(out, "{\"kind\":\"%s\",\"apiVersion\":\"%s\",%.*s}", k->name, kinds_api_version(k, version),
               SLICE_ARGS(members));
}

void computed_respond(struct api_request *r, struct slice members)
{
    SCOPED(buf_release) struct buf json = {0}, out = {0};
    whole(r->route.kind, members, &json);
    format_object(r->route.kind, r->accept.format, buf_slice(&json), clock_wall_ms(&r->api->env->clock), true, &out);
    request_answer(r, 200, "application/json", buf_slice(&out));
}

void computed_list_begin(struct computed_list *l, struct api_request *r)
{
    const struct kind *k = r->route.kind;
    char version[API_VERSION_MAX];
    *l = (struct computed_list){.request = r};
    if (r->accept.table)
        buf_append_str(&l->out, "{\"kind\":\"Table\"");
    else if (r->accept.format == EVENT_PARTIAL)
        buf_append_str(&l->out, "{\"kind\":\"PartialObjectMetadataList\"");
    else
        buf_printf(&l->out, "{\"kind\":\"%s%s\"", KIND_LIST_ARGS(k));
    buf_printf(&l->out, ",\"apiVersion\":\"%s\",\"metadata\":{}",
               r->accept.format == EVENT_JSON ? kinds_api_version(k, version) : "meta.k8s.io/v1");
    if (r->accept.table) {
        buf_append_str(&l->out, ",\"columnDefinitions\":");
        columns_definitions(k, &l->out);
    }
    buf_append_str(&l->out, r->accept.table ? ",\"rows\":[" : ",\"items\":[");
}

void computed_list_add(struct computed_list *l, struct slice members)
{
    const struct api_request *r = l->request;
    struct buf json = {0};
    if (l->any)
        buf_append_char(&l->out, ',');
    l->any = true;
    if (r->accept.format == EVENT_JSON) { /* the list's kind implies that of its items */
        buf_printf(&l->out, "{%.*s}", SLICE_ARGS(members));
        return;
    }
    whole(r->route.kind, members, &json);
    if (r->accept.table)
        format_row(r->route.kind, r->accept.format, buf_slice(&json),
                   (struct column_now){.wall_ms = clock_wall_ms(&r->api->env->clock)}, &l->out);
    else
        format_object(r->route.kind, r->accept.format, buf_slice(&json), 0, false, &l->out);
    buf_release(&json);
}

void computed_list_respond(struct computed_list *l)
{
    buf_append_str(&l->out, "]}\n");
    request_answer(l->request, 200, "application/json", buf_slice(&l->out));
    buf_release(&l->out);
}
