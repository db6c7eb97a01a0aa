/* The metadata of a write: what clients may say in it, what must agree with the URL, and what is the server's alone. */
#include "common/base.h"

#include "common/kube/names.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/verbs/verbs_parts.h"
#include "common/env/clock.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>


void meta_set_type(const struct verb_facts *v, struct json_doc *d, struct json *o)
{
    char version[API_VERSION_MAX];
    json_set_str(d, o, "kind", verb_stored_kind(v)->name);
    json_set_str(d, o, "apiVersion", kinds_api_version(verb_stored_kind(v), version));
}

/* A base that ends with '-' becomes a name with what is appended. */
static int generated_base_check(int (*rule)(struct slice, struct err *), struct slice base, struct err *reterr)
{
    struct buf name = {0};
    buf_append_slice(&name, base);
    if (name.data[name.size - 1] == '-')
        name.data[name.size - 1] = 'a';
    int code = rule(buf_slice(&name), reterr);
    buf_release(&name);
    return code;
}

/* Kubernetes decides this by API group. It validates the metadata of an Event only in events.k8s.io. */
static bool takes_any_finalizer(const struct kind *k)
{
    const char *const *groups = WORDS("admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io",
                                      "coordination.k8s.io", "node.k8s.io", "policy");
    return k->type->rules != NULL || is_one_of(slice_str(k->group), groups) ||
           (k->group[0] == '\0' && strcmp(k->name, "Event") == 0);
}

void meta_check_finalizers(const struct verb_facts *v, struct check *c, const struct json *o)
{
    if (takes_any_finalizer(v->kind))
        return;
    for (struct json_iterator i = json_iterate(json_at(o, "metadata.finalizers")); json_next(&i);) {
        const struct slice name = json_string(i.value);
        const bool has_domain = text_has(name, "/") || text_has(name, "."); /* resources-finalizer.argocd.argoproj.io */
        if (has_domain || is_one_of(name, WORDS("kubernetes", "orphan", "foregroundDeletion")))
            continue;
        const size_t mark = check_enter_item(c, "metadata.finalizers", i.position - 1);
        check_fail(c, CHECK_INVALID, i.value, "name is neither a standard finalizer name nor is it fully qualified");
        check_leave(c, mark);
    }
}

void meta_check(const struct verb_facts *v, struct check *c, const struct json *o)
{
    struct slice name = json_string_at(o, "metadata.name");
    struct err why;
    int (*rule)(struct slice, struct err *) = v->kind->check_name == NULL ? name_check_subdomain : v->kind->check_name;
    struct slice base = json_string_at(o, "metadata.generateName");
    if (base.size > 0 && generated_base_check(rule, base, &why) != 0)
        check_fail_at(c, "metadata.generateName", CHECK_INVALID, json_at(o, "metadata.generateName"), "%s",
                      why.message);
    if (json_int_at(o, "metadata.generation", 0) < 0) /* of a kind that does not count it */
        check_fail_at(c, "metadata.generation", CHECK_INVALID, json_at(o, "metadata.generation"),
                      "must be greater than or equal to 0");
    if (name.size == 0)
        check_fail_at(c, "metadata.name", CHECK_REQUIRED, NULL, "name or generateName is required");
    else if (rule(name, &why) != 0)
        check_fail_at(c, "metadata.name", CHECK_INVALID, json_at(o, "metadata.name"), "%s", why.message);
    meta_check_finalizers(v, c, o);
}

int meta_namespace_agrees(const struct verb_facts *v, struct json_doc *d, struct json *o, struct failure *f)
{
    struct json *meta = json_ensure_object(d, o, "metadata");
    struct slice own = json_string_at(meta, "namespace");
    if (!v->kind->namespaced) {
        (void)json_remove(meta, "namespace"); /* it lies in none, whatever the client says */
        return 0;
    }
    if (own.size > 0 && !slice_equal(own, v->namespace))
        return failure_set(f, ERR_BAD_REQUEST,
                           "the namespace of the provided object does not match the namespace sent on the request");
    json_set_string(d, meta, "namespace", v->namespace);
    return 0;
}

int meta_names_agree(const struct verb_facts *v, struct json_doc *d, struct json *o, struct failure *f)
{
    struct slice name = json_string_at(o, "metadata.name");
    if (name.size == 0)
        return failure_set(f, ERR_BAD_REQUEST,
                           "the name of the object (%.*s based on URL) was undeterminable: name must be provided",
                           SLICE_ARGS(v->name));
    if (!slice_equal(name, v->name))
        return failure_set(f, ERR_BAD_REQUEST,
                           "the name of the object (%.*s) does not match the name on the URL (%.*s)", SLICE_ARGS(name),
                           SLICE_ARGS(v->name));
    json_set_string(d, json_ensure_object(d, o, "metadata"), "name", v->name);
    return meta_namespace_agrees(v, d, o, f);
}

void meta_generate_name(const struct verb_facts *v, struct json_doc *d, struct json *meta)
{
    struct slice base = json_string_at(meta, "generateName");
    char name[NAME_BASE_MAX + 8];
    if (json_string_at(meta, "name").size > 0 || base.size == 0)
        return;
    (void)snprintf(name, sizeof name, "%.*s%.5s", (int)MIN(base.size, (size_t)NAME_BASE_MAX), base.data,
                   v->suffix); /* fits */
    json_set_str(d, meta, "name", name);
}

void meta_clear_new(struct json *meta)
{
    static const char *const cleared[] = {"selfLink", "resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds",
                                          "uid", "creationTimestamp"};
    for (size_t i = 0; i < ARRAY_LEN(cleared); i++)
        (void)json_remove(meta, cleared[i]); /* absent is as good */
}

void meta_stamp_new(const struct verb_facts *v, struct json_doc *d, struct json *meta)
{
    char now[TIME_TEXT_MAX];
    meta_clear_new(meta);
    time_format(v->now_us, 0, now);
    json_set_str(d, meta, "uid", v->uid);
    json_set_str(d, meta, "creationTimestamp", now);
    if (!v->kind->no_generation)
        json_set_int(d, meta, "generation", 1);
}

void meta_drop_repeated_owners(const struct verb_facts *v, struct json_doc *d, struct json *o, bool late)
{
    struct json *meta = json_get(o, "metadata");
    const struct json *owners = json_get(meta, "ownerReferences");
    if (json_size(owners) < 2)
        return;

    struct json *distinct = json_new_array(d);
    struct seen seen = {0};
    struct buf uids = {0};
    for (struct json_iterator i = json_iterate(owners); json_next(&i);) {
        if (seen_before(&seen, i.value))
            buf_printf(&uids, ", %.*s", SLICE_ARGS(json_string_at(i.value, "uid")));
        else
            json_append(distinct, json_share(d, i.value));
    }
    seen_release(&seen);

    if (uids.size > 0)
        json_set(d, meta, "ownerReferences", distinct);
    if (uids.size > 0 && v->notes != NULL)
        strict_note(v->notes,
                    mem_printf(".metadata.ownerReferences contains duplicate entries%s; API server dedups owner "
                               "references in 1.20+, and may reject such requests as early as 1.24; please fix your "
                               "requests; duplicate UID(s) observed: %s",
                               late ? " after mutating admission happens" : "", uids.data + strlen(", ")));
    buf_release(&uids);
}

/* Clients may leave it out, but who wants an object gone deletes it. */
int meta_no_new_deletion(const struct verb_facts *v, const struct json *o, const struct json *old, struct failure *f)
{
    struct slice now = json_string_at(o, "metadata.deletionTimestamp"), was = json_string_at(old, "metadata.deletionTimestamp");
    if (now.size <= 10 || was.size > 0) /* meta_keep restores it */
        return 0;
    check_fail_text_at(&f->check, "metadata.deletionTimestamp", CHECK_INVALID, now, "field is immutable");
    return failure_invalid(f, v->kind, v->name);
}

/* What only the server writes in metadata stays as it was. */
void meta_keep(struct json_doc *d, struct json *o, const struct json *old)
{
    static const char *const kept[] = {
        "uid", "creationTimestamp", "generation", "deletionTimestamp", "deletionGracePeriodSeconds", "generateName"};
    static const char *const cleared[] = {"selfLink", "resourceVersion"};
    struct json *meta = json_ensure_object(d, o, "metadata");
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        member_keep(d, meta, json_get(old, "metadata"), kept[i]);
    for (size_t i = 0; i < ARRAY_LEN(cleared); i++)
        (void)json_remove(meta, cleared[i]); /* absent is as good */
}

struct slice verb_revision_of(const struct json *o)
{
    const struct slice revision = json_string_at(o, "metadata.resourceVersion");
    return slice_is(revision, "0") ? SLICE("") : revision;
}

int verb_preconditions(const struct verb_facts *v, const struct json *old, int64_t old_revision, struct slice uid,
                       struct slice revision, struct failure *f)
{
    struct slice name = old == NULL ? v->name : json_string_at(old, "metadata.name"), own = json_string_at(old, "metadata.uid");
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRId64, old_revision); /* fits */
    if (uid.size > 0 && !slice_equal(uid, own))
        return failure_conflict_with(
            f, v->kind, name,
            ": StorageError: invalid object, Code: 4, Key: /registry/%s/%.*s%s%.*s, ResourceVersion: 0, "
            "AdditionalErrorMsg: Precondition failed: UID in precondition: %.*s, UID in object meta: %.*s",
            v->kind->storage_prefix, SLICE_ARGS(v->kind->namespaced ? v->namespace : SLICE("")),
            v->kind->namespaced ? "/" : "", SLICE_ARGS(name), SLICE_ARGS(uid), SLICE_ARGS(own));
    if (revision.size > 0 && !slice_is(revision, text))
        return failure_conflict(f, v->kind, name);
    return 0;
}

int meta_no_new_finalizers(const struct verb_facts *v, const struct json *o, const struct json *old, struct failure *f)
{
    if (json_at(old, "metadata.deletionTimestamp") == NULL)
        return 0;
    struct buf added = {0};
    struct values before;
    struct json_iterator i = json_iterate(json_at(o, "metadata.finalizers"));
    values_init(&before, json_at(old, "metadata.finalizers"));
    while (json_next(&i)) {
        if (values_have(&before, i.value))
            continue;
        buf_append_str(&added, added.size == 0 ? "" : ", ");
        json_print_string(json_string(i.value), &added);
    }
    values_release(&before);
    if (added.size > 0)
        check_fail_at(
            &f->check, "metadata.finalizers", CHECK_FORBIDDEN, NULL,
            "no new finalizers can be added if the object is being deleted, found new finalizers []string{%s}",
            added.data);
    buf_release(&added);
    return f->check.count == 0 ? 0 : failure_invalid(f, v->kind, v->name);
}
