/* TokenRequests and reviews are not stored, but they pass admission as a CREATE, as in Kubernetes. */
#include "common/base.h"

#include "apiserver/write/write_parts.h"

int unstored_parse(struct api_request *r, const struct kind *k)
{
    struct write *w = r->write = NEW(struct write);
    struct json *body = NULL;
    struct err why;
    char version[API_VERSION_MAX];
    w->kind = WRITE_UNSTORED;
    w->unstored = k;
    w->body_bytes = r->x->request.body.size;
    buf_append_slice(&w->name, r->route.name);
    view_make(r);
    int code = request_parse_body(r, k, &body);
    if (code != 0)
        return code;
    if (schema_decode(r->doc, k->type, body, NULL, &w->result.draft, &why) != 0)
        return decode_failure(&r->failure, k, &why);
    json_set_str(r->doc, w->result.draft, "kind", k->name);
    json_set_str(r->doc, w->result.draft, "apiVersion", kinds_api_version(k, version));
    return 0;
}

struct json *unstored_object(const struct api_request *r) { return r->write->result.draft; }

void unstored_admit(struct api_request *r, void (*next)(struct api_request *r))
{
    r->write->connect = next;
    write_connect(r);
}
