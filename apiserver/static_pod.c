/* Validates a static pod as a creation of its mirror would. */
#include "common/base.h"
#include "apiserver/static_pod.h"

#include "apiserver/fields/schema.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "common/kube/names.h"

static void name_check(struct check *c, const struct json *pod, const char *field,
                       int (*rule)(struct slice name, struct err *reterr))
{
    struct err why;
    if (rule(json_string_at(pod, field), &why) != 0)
        check_fail_at(c, field, CHECK_INVALID, json_at(pod, field), "%s", why.message);
}

int static_pod_check(const struct json *given, struct err *reterr)
{
    struct json_doc *d SCOPED_DOC = json_doc_new();
    struct json *pod = NULL;
    struct err why;
    if (schema_decode(d, kind_pod.type, given, NULL, &pod, &why) != 0)
        return err_set(reterr, ERR_INVALID, "invalid pod: %s", why.message);
    schema_default(d, kind_pod.type, pod);
    kind_pod.prepare_create(d, pod);
    kind_pod.complete(d, pod, NULL, 0);

    struct check c SCOPED(check_clear) = {0};
    name_check(&c, pod, "metadata.name", name_check_subdomain);
    name_check(&c, pod, "metadata.namespace", name_check_label);
    schema_check(&c, kind_pod.type, pod);
    kind_pod.check_create(&c, pod);
    if (c.count > 0) {
        struct buf message SCOPED(buf_release) = {0};
        check_drop_superseded(&c);
        check_message(&c, &message);
        return err_set(reterr, ERR_INVALID, "invalid pod: %s", message.data);
    }

    const char *used = pod_uses_any(pod);
    return used == NULL ? 0 : err_set(reterr, ERR_INVALID, "static pods may not reference %s", used);
}
