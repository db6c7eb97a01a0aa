/* Admission of a connection to a pod, Service or node. It changes no object, but policies and webhooks can match the
 * operation CONNECT, whose object is the connection's options. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/verbs/release.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/query.h"
#include "common/mem.h"

#include <stdlib.h>

/* `list` is "80,443". The node refuses anything but numbers. */
static void add_ports(struct json_doc *d, struct json *o, struct slice list)
{
    while (list.size > 0) {
        char *port = mem_slice_dup(slice_cut(&list, ','));
        member_append(d, o, "ports", json_new_int(d, strtol(port, NULL, 10)));
        mem_free(port);
    }
}

/* Converts the query to Kubernetes' options object. */
static struct json *options_of(struct api_request *r, const char *kind)
{
    static const char *const flags[] = {"stdin", "stdout", "stderr", "tty"};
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

static const char *kind_of(const struct api_request *r)
{
    static const struct {
        const char *resource, *subresource, *kind;
    } kinds[] = {{"pods", "exec", "v1 PodExecOptions"},
                 {"pods", "attach", "v1 PodAttachOptions"},
                 {"pods", "portforward", "v1 PodPortForwardOptions"},
                 {"pods", "proxy", "v1 PodProxyOptions"},
                 {"services", "proxy", "v1 ServiceProxyOptions"},
                 {"nodes", "proxy", "v1 NodeProxyOptions"}};
    size_t i = 0;
    while (strcmp(kinds[i].resource, r->route.kind->plural) != 0 ||
           strcmp(kinds[i].subresource, r->route.sub->name) != 0)
        if (++i == ARRAY_LEN(kinds))
            PANIC("no options for %s/%s", r->route.kind->plural, r->route.sub->name);
    return kinds[i].kind;
}

/* A WebSocket begins with a GET, but exec, attach and port-forward do more than read. */
static int authorize_stream(struct api_request *r)
{
    const struct route *o = &r->route;
    if (o->sub->connects != CONNECTS_NODE || o->verb == ROUTE_CREATE || write_authorize_create(r) == 0)
        return 0;
    if (!r->api->release.lenient || r->asked.missing != NULL)
        return r->failure.code;
    failure_release(&r->failure);
    strict_note(&r->notes, mem_printf("pods/%s needs the verb create " RELEASE_LENIENT_NOTE, o->sub->name));
    log_warn(r->api->env->log, "allowed a connection without the verb create, because strictRules is off",
             "subresource=pods/%s namespace=%.*s user=\"%.*s\"", o->sub->name, SLICE_ARGS(o->namespace),
             SLICE_ARGS(r->user.name));
    return 0;
}

/* The target of a connection would carry the request out. */
static int refuse_dry_run(struct api_request *r)
{
    struct buf value = {0};
    const bool dry_run = request_query(r, "dryRun", &value);
    buf_release(&value);
    return dry_run ? failure_set(&r->failure, ERR_BAD_REQUEST, "dryRun is not supported") : 0;
}

void admit_connection(struct api_request *r, void (*next)(struct api_request *r))
{
    if (refuse_dry_run(r) != 0 || authorize_stream(r) != 0) {
        request_fail(r);
        return;
    }
    struct write *w = NEW(struct write);
    r->write = w;
    w->kind = WRITE_CONNECT;
    w->connect = next;
    w->options_kind = kind_of(r);
    w->body = options_of(r, strchr(w->options_kind, ' ') + 1);
    buf_append_slice(&w->name, r->route.name);
    view_make(r);
    write_connect(r);
}
