/* A webhook for pods can block its own pods from starting, and then cannot recover. It is therefore skipped for pods
 * that its Service selects while that Service has no ready endpoint. Each skip appears in the audit log, the log and
 * the response. Its configuration can always be changed (webhooks.c). */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/proxy/service_target.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

#define REMARK "webhook.admission.keelson.io/not-asked"

/* The existing or new pod; NULL: the request is not about a pod. */
static const struct json *pod_of(struct api_request *r)
{
    const struct write *w = r->write;
    if (kinds_stored(r->route.kind) != &kind_pod)
        return NULL;
    if (w->tree != NULL || w->kind != WRITE_CONNECT)
        return w->tree != NULL ? w->tree : w->result.draft != NULL ? w->result.draft : w->result.object;
    return request_find_tree(r, &kind_pod, r->route.namespace, r->route.name);
}

static bool selects(const struct json *service, const struct json *pod)
{
    const struct json *selector = json_at(service, "spec.selector"), *labels = json_at(pod, "metadata.labels");
    struct json_iterator i = json_iterate(selector);
    while (json_next(&i)) {
        struct slice value = json_string(json_get_slice(labels, i.key));
        if (value.data == NULL || !slice_equal(value, json_string(i.value)))
            return false;
    }
    return json_size(selector) > 0;
}

/* On any port: a ready endpoint shows that the webhook is running. */
static bool has_ready_endpoint(struct api_request *r, struct slice namespace, struct slice name)
{
    const struct json **slices = NULL;
    size_t n = service_slices(r->api, &r->basis, r->doc, namespace, name, &slices);
    bool ready = false;
    for (size_t i = 0; i < n; i++) {
        struct json_iterator e = json_iterate(json_get(slices[i], "endpoints"));
        while (json_next(&e))
            ready |= json_bool_at(e.value, "conditions.ready", true);
    }
    mem_free(slices);
    return ready;
}

static void report_skip(struct api_request *r, struct slice webhook, struct slice namespace, struct slice name)
{
    const struct remarks remarks = audit_remarks(r);
    struct buf text = {0}, all = {0};
    buf_printf(&text,
               "webhook \"%.*s\" was skipped: this pod is one of its backends, and its Service %.*s/%.*s has no ready "
               "endpoint",
               SLICE_ARGS(webhook), SLICE_ARGS(namespace), SLICE_ARGS(name));
    struct slice before = json_string(json_get(remarks.all, REMARK)); /* there may be several */
    buf_printf(&all, "%.*s%s%s", SLICE_ARGS(before), before.size > 0 ? "; " : "", text.data);
    if (before.size == 0 || memmem(before.data, before.size, text.data, text.size) ==
                                NULL) /* otherwise this is a retry of the same write */
        remark(&remarks, REMARK, buf_slice(&all));
    log_warn(r->api->env->log, "skipped a webhook for one of its own pods",
             "webhook=%.*s service=%.*s/%.*s pod=%.*s user=%.*s", SLICE_ARGS(webhook), SLICE_ARGS(namespace),
             SLICE_ARGS(name), SLICE_ARGS(buf_slice(&r->write->name)), SLICE_ARGS(r->user.name));
    strict_note(&r->notes, mem_slice_dup(buf_slice(&text)));
    buf_release(&text);
    buf_release(&all);
}

bool webhook_spares_own_pod(struct api_request *r, const struct json *webhook)
{
    const struct json *where = json_at(webhook, "clientConfig.service");
    struct slice namespace = json_string_at(where, "namespace"), name = json_string_at(where, "name");
    const struct json *pod = where == NULL || !slice_equal(namespace, r->route.namespace) ? NULL : pod_of(r);
    if (pod == NULL)
        return false;
    const struct json *service = request_find_tree(r, &kind_service, namespace, name);
    if (!selects(service, pod) || has_ready_endpoint(r, namespace, name))
        return false;
    report_skip(r, json_string_at(webhook, "name"), namespace, name);
    return true;
}
