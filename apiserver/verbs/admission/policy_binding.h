/* Resolves the binding of a validating or a mutating admission policy for one request. Pure. */
#ifndef APISERVER_VERBS_ADMISSION_POLICY_BINDING_H
#define APISERVER_VERBS_ADMISSION_POLICY_BINDING_H

#include "apiserver/verbs/admission/review.h"

/* The bindings of that kind that may apply to the request: the static ones, and then those of the API. */
size_t policy_bindings(const struct review *q, const struct kind *binding_kind, const struct json *const **ret);
/* The policy of such a binding; NULL: there is none. A static policy has only static bindings, and the reverse. */
const struct json *policy_of(const struct admission_view *view, const struct kind *policy_kind,
                             const struct json *binding, bool is_static);

/* True if the policy (may be NULL) and its binding both match. *ret_as is the version that the policy names. */
bool policy_matches(const struct review *q, const struct json *policy, const struct json *binding,
                    const struct kind **ret_as);

/* Calls `each` for every parameter object, or once with NULL if there are no parameters. Returns NULL, or the message
 * of an error that the policy's failurePolicy handles. */
const char *policy_each_params(const struct review *q, const struct json *policy, const struct json *binding,
                               void (*each)(void *arg, const struct json *params), void *arg);

static inline bool policy_ignores_errors(const struct json *policy)
{
    return slice_is(json_string_at(policy, "spec.failurePolicy"), "Ignore");
}

#endif
