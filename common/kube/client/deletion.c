/* Builds the options of a deletion; see deletion.h. */
#include "common/base.h"
#include "common/kube/client/deletion.h"

#include "common/encoding/json_scan.h"

struct json *kube_deletion_options(struct json_doc *d, const struct kube_deletion *deletion)
{
    ASSERT((deletion->uid != NULL && deletion->version != NULL) != (deletion->exception != NULL));

    struct json *options = json_new_object(d);
    json_set_str(d, options, "kind", "DeleteOptions");
    json_set_str(d, options, "apiVersion", "v1");
    if (deletion->propagation != NULL)
        json_set_str(d, options, "propagationPolicy", deletion->propagation);
    if (deletion->without_grace)
        json_set_int(d, options, "gracePeriodSeconds", 0);

    if (deletion->uid != NULL)
        json_set_str(d, json_ensure_object(d, options, "preconditions"), "uid", deletion->uid);
    if (deletion->version != NULL)
        json_set_str(d, json_ensure_object(d, options, "preconditions"), "resourceVersion", deletion->version);
    return options;
}

void kube_deletion_send(struct kube_client *c, struct kube_call *call, const char *path,
                        const struct kube_deletion *deletion)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {0};
    json_print(kube_deletion_options(d, deletion), &text);
    kube_delete(c, call, path, buf_slice(&text));
}

bool kube_proves_absence(int status, struct slice body)
{
    static const char *const paths[] = {"details.name"};
    struct slice name;
    return status == ERR_NOT_FOUND && json_pick(body, paths, 1, &name, NULL) == 0 && json_unquoted(name).size > 0;
}
