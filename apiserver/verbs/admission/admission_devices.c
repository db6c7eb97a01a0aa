/* Administrative access reaches devices that other claims hold, so the namespace must opt in with a label. verbs.c
 * calls this as a part of validation. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"

#define ADMIN_LABEL "resource.kubernetes.io/admin-access"
#define RESULTS "status.allocation.devices.results"

/* The position of the first element that has true at `path`, from 1; 0: none. */
static size_t first_with(const struct json *list, const char *path)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        if (json_bool_at(i.value, path, false))
            return i.position;
    return 0;
}

void admission_admin_access(const struct verb_facts *v, struct check *c, const struct json *o, const struct json *old)
{
    const bool template = v->kind == &kind_resourceclaimtemplate;
    size_t position = 0;
    if (v->view == NULL || (!template && v->kind != &kind_resourceclaim))
        return;
    if (old == NULL)
        position = first_with(json_at(o, template ? "spec.spec.devices.requests" : "spec.devices.requests"),
                              "exactly.adminAccess");
    else if (first_with(json_at(old, RESULTS), "adminAccess") == 0)
        position = first_with(json_at(o, RESULTS), "adminAccess");
    if (position == 0 || slice_is(v->view->label(v->view, v->namespace, ADMIN_LABEL), "true"))
        return;
    const size_t mark = check_enter_item(c, old == NULL ? "spec.devices.requests" : RESULTS, position - 1);
    check_fail_at(c, "adminAccess", CHECK_FORBIDDEN, NULL,
                  "admin access to devices requires the `" ADMIN_LABEL ": true` label on the containing namespace");
    check_leave(c, mark);
}
