/* Admission of a connection to a pod, Service or node. It changes no object, but policies and webhooks can match the
 * operation CONNECT, whose object is the connection's options, and mutate these. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/query.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdlib.h>

#define KIND_ROWS                                                                                                      \
    {.name = "kind", .type = FIELD_STRING}, { .name = "apiVersion", .type = FIELD_STRING }
#define STREAM_ROWS                                                                                                    \
    {.name = "stdin", .type = FIELD_BOOL}, {.name = "stdout", .type = FIELD_BOOL},                                     \
        {.name = "stderr", .type = FIELD_BOOL}, {.name = "tty", .type = FIELD_BOOL},                                   \
    {                                                                                                                  \
        .name = "container", .type = FIELD_STRING                                                                      \
    }

static const struct field exec_fields[] = {
    KIND_ROWS, STREAM_ROWS, {.name = "command", .type = FIELD_STRING, .shape = FIELD_LIST}, {.name = NULL}};
static const struct field attach_fields[] = {KIND_ROWS, STREAM_ROWS, {.name = NULL}};
static const struct field forward_fields[] = {
    KIND_ROWS, {.name = "ports", .type = FIELD_INT32, .shape = FIELD_LIST}, {.name = NULL}};
static const struct field proxy_fields[] = {KIND_ROWS, {.name = "path", .type = FIELD_STRING}, {.name = NULL}};

#define OPTIONS(NAME, FIELDS)                                                                                          \
    "v1 " NAME, { .name = NAME, .fields = FIELDS }

static const struct options_kind {
    const char *resource, *subresource, *kind;
    struct type type;
} kinds[] = {{"pods", "exec", OPTIONS("PodExecOptions", exec_fields)},
             {"pods", "attach", OPTIONS("PodAttachOptions", attach_fields)},
             {"pods", "portforward", OPTIONS("PodPortForwardOptions", forward_fields)},
             {"pods", "proxy", OPTIONS("PodProxyOptions", proxy_fields)},
             {"services", "proxy", OPTIONS("ServiceProxyOptions", proxy_fields)},
             {"nodes", "proxy", OPTIONS("NodeProxyOptions", proxy_fields)}};

static const char *const flags[] = {"stdin", "stdout", "stderr", "tty"};

/* `list` is "80,443". The node refuses anything but numbers. */
static void add_ports(struct json_doc *d, struct json *o, struct slice list)
{
    while (list.size > 0) {
        SCOPED_TEXT char *port = mem_slice_dup(slice_cut(&list, ','));
        member_append(d, o, "ports", json_new_int(d, strtol(port, NULL, 10)));
    }
}

/* Converts the query to Kubernetes' options object. */
static struct json *options_of(struct api_request *r, const char *kind)
{
    struct json *o = json_new_object(r->doc), *command = json_new_array(r->doc);
    struct buf text = {0}, one = {0};
    json_set_str(r->doc, o, "kind", kind);
    json_set_str(r->doc, o, "apiVersion", "v1");
    if (r->route.sub->connects == CONNECTS_PROXY) {
        json_set_string(r->doc, o, "path", r->route.behind);
        return o;
    }
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (query_bool(r->x->request.query, flags[i]))
            json_set_bool(r->doc, o, flags[i], true);
    if (request_query(r, "container", &text) && text.size > 0)
        json_set_string(r->doc, o, "container", buf_slice(&text));
    for (struct slice rest = r->x->request.query; rest.size > 0;) {
        struct slice value = slice_cut(&rest, '&'), key = slice_cut(&value, '=');
        buf_reset(&one);
        if (http_query_key_is(key, "command") && http_percent_decode(value, true, &one) == 0)
            json_append(command, json_new_string(r->doc, buf_slice(&one)));
        if (http_query_key_is(key, "ports") && http_percent_decode(value, true, &one) == 0)
            add_ports(r->doc, o, buf_slice(&one));
    }
    if (json_size(command) > 0)
        json_set(r->doc, o, "command", command);
    buf_release(&text);
    buf_release(&one);
    return o;
}

/* The reverse of options_of. */
static void query_print(const struct json *options, struct buf *out)
{
    buf_append_str(out, "container=");
    http_percent_encode(json_string_at(options, "container"), out);
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (json_bool_at(options, flags[i], false))
            buf_printf(out, "&%s=true", flags[i]);
    for (struct json_iterator i = json_iterate(json_get(options, "command")); json_next(&i);) {
        buf_append_str(out, "&command=");
        http_percent_encode(json_string(i.value), out);
    }
    for (struct json_iterator i = json_iterate(json_get(options, "ports")); json_next(&i);)
        buf_printf(out, "%s%" PRId64, i.position == 1 ? "&ports=" : ",", json_int_or(i.value, 0));
}

static void path_print(const struct json *options, struct buf *out)
{
    const struct slice path = json_string_at(options, "path");
    buf_append_str(out, slice_has_prefix(path, SLICE("/")) ? "" : "/");
    buf_append_slice(out, path);
}

static const struct options_kind *kind_of(const struct api_request *r)
{
    size_t i = 0;
    while (strcmp(kinds[i].resource, r->route.kind->plural) != 0 ||
           strcmp(kinds[i].subresource, r->route.sub->name) != 0)
        if (++i == ARRAY_LEN(kinds))
            PANIC("no options for %s/%s", r->route.kind->plural, r->route.sub->name);
    return &kinds[i];
}

/* A WebSocket begins with a GET, but exec, attach and port-forward do more than read. */
static int authorize_stream(struct api_request *r)
{
    const struct route *o = &r->route;
    if (o->sub->connects != CONNECTS_NODE || o->verb == ROUTE_CREATE || write_authorize_create(r) == 0)
        return 0;
    return r->failure.code;
}

/* The target of a connection would carry the request out. */
static int refuse_dry_run(struct api_request *r)
{
    SCOPED(buf_release) struct buf value = {0};
    const bool dry_run = request_query(r, "dryRun", &value);
    return dry_run ? failure_set(&r->failure, ERR_BAD_REQUEST, "dryRun is not supported") : 0;
}

static void open_admitted(struct api_request *r)
{
    const struct write *w = r->write;
    const bool is_proxy = r->route.sub->connects == CONNECTS_PROXY;
    if (w->patched_body == NULL) {
        w->open(r, is_proxy ? r->route.behind : r->x->request.query);
        return;
    }

    SCOPED(buf_release) struct buf text = {0};
    (is_proxy ? path_print : query_print)(w->patched_body, &text);
    const struct slice options = json_string(json_new_string(r->doc, buf_slice(&text)));
    w->open(r, options);
}

void admit_connection(struct api_request *r, void (*next)(struct api_request *r, struct slice options))
{
    if (refuse_dry_run(r) != 0 || authorize_stream(r) != 0) {
        request_fail(r);
        return;
    }
    struct write *w = NEW(struct write);
    r->write = w;
    w->kind = WRITE_CONNECT;
    w->connect = open_admitted;
    w->open = next;
    w->options_kind = kind_of(r)->kind;
    w->options_type = &kind_of(r)->type;
    w->body = options_of(r, w->options_type->name);
    buf_append_slice(&w->name, r->route.name);
    view_make(r);
    write_connect(r);
}
