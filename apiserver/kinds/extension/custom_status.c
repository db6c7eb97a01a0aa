/* Computes the accepted names and conditions of a CRD. */
#include "common/base.h"

#include "apiserver/kinds/extension/custom_status.h"
#include "common/crypto/pki_csr.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "common/kube/condition.h"

bool custom_condition(const struct json *definition, const char *type)
{
    return slice_is(json_string_at(condition_find(json_get(definition, "status"), type), "status"), "True");
}

bool custom_has_invalid_ca_bundle(const struct json *o)
{
    const struct slice bundle = json_string_at(o, "spec.conversion.webhook.clientConfig.caBundle");
    SCOPED(buf_release) struct buf pem = {0};
    int64_t until;
    bool invalid = bundle.size > 0 && base64_decode(bundle, &pem) == 0;
    const char *first =
        invalid ? memmem(pem.data, pem.size, "-----BEGIN CERTIFICATE-----", strlen("-----BEGIN CERTIFICATE-----"))
                : NULL;
    if (first != NULL) /* the parser takes less than a whole bundle */
        invalid = pki_certificate_until(
                      slice_of(first, MIN(pem.size - (size_t)(first - pem.data), (size_t)PKI_CSR_BYTES_MAX)), &until,
                      NULL) != 0;
    return invalid;
}

const struct json *custom_served_names(const struct json *definition)
{
    const struct json *accepted = condition_find(json_get(definition, "status"), "NamesAccepted");
    const bool refused = slice_is(json_string_at(accepted, "status"), "False");
    const struct json *kept = refused ? json_at(definition, "status.acceptedNames") : NULL;
    return kept != NULL ? kept : json_at(definition, "spec.names");
}

static bool is_url(struct slice text)
{
    const char *colon = text.size == 0 ? NULL : memmem(text.data, text.size, "://", 3);
    return colon != NULL && colon > text.data && colon + 3 < text.data + text.size && colon[3] != '/';
}

enum custom_approval custom_approval(const struct json *definition, struct slice *ret_text)
{
    const struct slice group = json_string_at(definition, "spec.group");
    *ret_text = json_string(json_get(json_at(definition, "metadata.annotations"), APPROVAL_ANNOTATION));
    if (!slice_is(group, "k8s.io") && !slice_is(group, "kubernetes.io") && !slice_has_suffix(group, SLICE(".k8s.io")) &&
        !slice_has_suffix(group, SLICE(".kubernetes.io")))
        return APPROVAL_NEEDLESS;
    if (slice_has_prefix(*ret_text, SLICE("unapproved")))
        return APPROVAL_BYPASSED;
    return is_url(*ret_text) ? APPROVAL_GIVEN : APPROVAL_LACKING;
}

struct status {
    struct json_doc *d;
    const struct json *definition;
    struct json *conditions, *accepted;
    const struct custom_taken *taken;
    int64_t wall_us, generation; /* generation 0: it is not reported */
    const char *conflict;        /* reason; NULL: there is none */
    struct buf message;
};

/* lastTransitionTime changes only with the status. */
static void set_condition(struct status *s, const char *type, bool holds, const char *reason, const char *message)
{
    const struct json *was = condition_find(json_get(s->definition, "status"), type);
    struct json *made = json_new_object(s->d);
    char now[TIME_TEXT_MAX];
    bool same = slice_is(json_string_at(was, "status"), holds ? "True" : "False") &&
                json_string_at(was, "lastTransitionTime").size > 0;
    time_format(s->wall_us, 0, now);
    json_set_str(s->d, made, "type", type);
    json_set_str(s->d, made, "status", holds ? "True" : "False");
    json_set_string(s->d, made, "lastTransitionTime",
                    same ? json_string_at(was, "lastTransitionTime") : slice_str(now));
    json_set_str(s->d, made, "reason", reason);
    json_set_str(s->d, made, "message", message);
    if (s->generation > 0)
        json_set_int(s->d, made, "observedGeneration", s->generation);
    struct json_iterator i = json_iterate(s->conditions);
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), type)) {
            json_replace_element(s->conditions, i.position - 1, made);
            return;
        }
    json_append(s->conditions, made);
}

static void take(struct status *s, const char *field, struct slice name, bool of_kind, const char *reason)
{
    if (name.size == 0 || !(of_kind ? s->taken->kind : s->taken->resource)(s->taken->arg, name)) {
        if (name.size > 0 && field != NULL)
            json_set_string(s->d, s->accepted, field, name);
        return;
    }
    s->conflict = reason;
    buf_printf(&s->message, "%s\"%.*s\" is already in use", s->message.size == 0 ? "" : ", ", SLICE_ARGS(name));
}

/* The status is sent as a merge patch, in which null removes a member. */
static void take_list(struct status *s, const struct json *names, const char *field)
{
    if (json_size(json_get(names, field)) > 0)
        json_set(s->d, s->accepted, field, json_copy(s->d, json_get(names, field)));
    else if (json_size(json_get(s->accepted, field)) > 0)
        json_set(s->d, s->accepted, field, json_new_null(s->d));
}

static void take_names(struct status *s)
{
    const struct json *names = json_at(s->definition, "spec.names");
    const char *conflict = NULL;
    take(s, "plural", json_string_at(names, "plural"), false, "PluralConflict");
    take(s, "singular", json_string_at(names, "singular"), false, "SingularConflict");
    conflict = s->conflict;
    struct json_iterator i = json_iterate(json_get(names, "shortNames"));
    while (json_next(&i))
        take(s, NULL, json_string(i.value), false, "ShortNamesConflict");
    if (s->conflict == conflict)
        take_list(s, names, "shortNames");
    take(s, "kind", json_string_at(names, "kind"), true, "KindConflict");
    take(s, "listKind", json_string_at(names, "listKind"), true, "ListKindConflict");
    take_list(s, names, "categories");
}

/* Validation refuses a CRD that lacks the annotation. */
static void set_approval(struct status *s)
{
    struct slice text;
    struct buf message = {0};
    const enum custom_approval approval = custom_approval(s->definition, &text);
    if (approval != APPROVAL_GIVEN && approval != APPROVAL_BYPASSED)
        return;

    const bool given = approval == APPROVAL_GIVEN;
    buf_append_str(&message, given ? "approved in " : "not approved: ");
    if (given)
        buf_append_slice(&message, text);
    else
        json_print_string(text, &message);
    set_condition(s, "KubernetesAPIApprovalPolicyConformant", given,
                  given ? "ApprovedAnnotation" : "UnapprovedAnnotation", message.data);
    buf_release(&message);
}

static struct json *copy_or(struct json_doc *d, const struct json *v, struct json *otherwise)
{
    return v == NULL || json_type(v) == JSON_NULL ? otherwise : json_copy(d, v);
}

struct json *custom_status(struct json_doc *d, const struct json *definition, const struct custom_taken *taken,
                           bool with_generation, int64_t wall_us)
{
    const struct json *old = json_get(definition, "status");
    struct status s = {.d = d, .definition = definition, .taken = taken, .wall_us = wall_us};
    struct json *status = copy_or(d, old, json_new_object(d));
    if (with_generation || json_get(old, "observedGeneration") != NULL)
        s.generation = json_int_at(definition, "metadata.generation", 0);
    if (s.generation > 0)
        json_set_int(d, status, "observedGeneration", s.generation);
    s.conditions = copy_or(d, json_get(old, "conditions"), json_new_array(d));
    s.accepted = copy_or(d, json_get(old, "acceptedNames"), json_new_object(d));
    if (json_at(definition, "metadata.deletionTimestamp") != NULL) {
        set_condition(&s, "Terminating", true, "InstanceDeletionInProgress", "CustomResource deletion is in progress");
    } else {
        take_names(&s);
        set_condition(&s, "NamesAccepted", s.conflict == NULL, s.conflict == NULL ? "NoConflicts" : s.conflict,
                      s.conflict == NULL ? "no conflicts found" : s.message.data);
        if (s.conflict == NULL && !custom_condition(definition, "Established") &&
            custom_has_invalid_ca_bundle(definition))
            set_condition(&s, "Established", false, "InvalidCABundle", "The conversion webhook CABundle is invalid");
        else if (s.conflict == NULL)
            set_condition(&s, "Established", true, "InitialNamesAccepted", "the initial names have been accepted");
        else if (!custom_condition(definition, "Established")) /* an established CRD stays established */
            set_condition(&s, "Established", false, "NotAccepted", "not all names are accepted");
        set_approval(&s);
    }
    buf_release(&s.message);
    json_set(d, status, "conditions", s.conditions);
    json_set(d, status, "acceptedNames", s.accepted);
    return old != NULL && json_equal(old, status) ? NULL : status;
}
