/* TaintNodesByCondition: a new node takes no pods until the controllers have seen that it is ready. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"

int admission_taint(const struct admission *a, struct failure *f)
{
    static const char key[] = "node.kubernetes.io/not-ready", effect[] = "NoSchedule";
    struct json_doc *d = a->d;
    (void)f; /* it rejects nothing */
    if (a->v->kind != &kind_node || a->old != NULL || a->v->subresource != NULL)
        return 0;
    struct json *spec = json_ensure_object(d, a->object, "spec");
    struct json_iterator i = json_iterate(json_get(spec, "taints"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "key"), key) && slice_is(json_string_at(i.value, "effect"), effect))
            return 0;
    struct json *taint = json_new_object(d);
    json_set_str(d, taint, "key", key);
    json_set_str(d, taint, "effect", effect);
    member_append(d, spec, "taints", taint);
    return 0;
}
