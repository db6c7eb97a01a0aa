/* Creating, replacing, patching and applying: the order in which an object is decoded, filled, admitted and judged. */
#include "common/base.h"

#include "apiserver/fields/convert.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/limits.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/patch/patch.h"
#include "apiserver/fields/quantity_spelling.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/verbs/managed/apply.h"
#include "apiserver/verbs/release.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/verbs/verbs_parts.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

int decode_failure(struct failure *f, const struct kind *k, const struct err *why)
{
    return failure_set(f, ERR_BAD_REQUEST, "%s in version \"%s\" cannot be handled as a %s: %s", k->name, k->version,
                       k->name, why->message);
}

static void check_in_version(const struct verb_facts *v, struct check *c, const struct json *o)
{
    schema_check(c, v->kind->type, o);
    meta_check_finalizers(v, c, o);
}

/* An object in another version of a built-in kind is defaulted and validated in that version, then converted. All later steps see the result. */
static int as_stored(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old, struct failure *f)
{
    struct check before = {0};
    struct json *was = NULL;
    if (verb_stored_kind(v) == v->kind)
        return 0;
    schema_default(d, v->kind->type, o);
    if (v->subresource == NULL)
        check_in_version(v, &f->check, o);
    if (old != NULL && f->check.count > 0 && convert_from_stored(v->kind, d, old, &was, NULL) == 0)
        check_in_version(v, &before, was);
    check_forgive(&f->check, &before); /* as in forgive_old */
    check_clear(&before);
    convert_to_stored(v->kind, d, o);
    return f->check.count == 0 ? 0 : failure_invalid(f, verb_stored_kind(v), json_string_at(o, "metadata.name"));
}

/* The canonical form has null for an empty list that Go always prints. To send [] is a change, which has an owner. */
static void keep_empty_lists(struct json_doc *d, struct json *o, const struct json *body)
{
    for (struct json_iterator i = json_iterate(body); json_next(&i);)
        if (json_type(i.value) == JSON_ARRAY && json_type(json_get_slice(o, i.key)) == JSON_NULL)
            json_set_slice(d, o, i.key, json_new_array(d));
}

/* Decodes what a person sent into canonical shape. */
static int decode(const struct verb_facts *v, struct json_doc *d, const struct json *body, const struct json *old,
                  struct json **ret, struct failure *f)
{
    struct err why;
    int code = schema_decode_next(d, v->kind->type, verb_stored_kind(v) == v->kind ? old : NULL, body, v->strict, ret, &why);
    if (code != 0)
        return decode_failure(f, v->kind, &why);
    keep_empty_lists(d, *ret, body);
    meta_drop_repeated_owners(v, d, *ret, false);
    return as_stored(v, d, *ret, old, f);
}

/* What the version that was asked in, which is not the one that is stored, says of a change. */
static int validate_version(const struct verb_facts *v, const struct json *o, const struct json *old, struct failure *f)
{
    if (v->kind == verb_stored_kind(v) || v->kind->check_update == NULL || v->subresource != NULL)
        return 0;
    struct json_doc *d = json_doc_new();
    struct json *now = NULL, *was = NULL;
    struct err why;
    int code = convert_from_stored(v->kind, d, o, &now, &why);
    if (code == 0)
        code = convert_from_stored(v->kind, d, old, &was, &why);
    if (code == 0)
        v->kind->check_update(&f->check, now, was);
    json_doc_free(d);
    return code == 0 ? 0 : decode_failure(f, v->kind, &why);
}

static bool writes_status_alone(const struct verb_facts *v)
{
    return v->subresource != NULL && strcmp(v->subresource, "status") == 0 && verb_stored_kind(v)->keep == NULL;
}

static void check_object(const struct verb_facts *v, struct check *c, const struct json *o, const struct json *old)
{
    meta_check(v, c, o);
    if (v->kind->type->rules != NULL) {
        v->kind->type->rules->check(v->kind->type, c, o, old);
    } else if (writes_status_alone(v)) { /* all else was judged when it was written */
        schema_check_member(c, verb_stored_kind(v)->type, "metadata", o);
        schema_check_member(c, verb_stored_kind(v)->type, "status", o);
    } else {
        schema_check(c, verb_stored_kind(v)->type, o);
    }
}

/* Stored objects, also those of Kubernetes, may have values that are refused now: they may stay, and what is beside them may change. */
static void forgive_old(const struct verb_facts *v, struct check *c, const struct json *old)
{
    struct check before = {.custom = v->kind->type->rules != NULL};
    if (before.custom) { /* its schema decides what may stay, and a transition rule forgives nothing */
        meta_check(v, &before, old);
        schema_check_member(&before, v->kind->type, "metadata", old);
    } else {
        check_object(v, &before, old, old);
    }
    check_forgive(c, &before);
    check_clear(&before);
}

static int validate(const struct verb_facts *v, const struct json *o, const struct json *old, struct failure *f)
{
    check_object(v, &f->check, o, old);
    if (old != NULL && f->check.count > 0)
        forgive_old(v, &f->check, old);
    admission_admin_access(v, &f->check, o, old);
    if (old == NULL && verb_stored_kind(v)->check_create != NULL)
        verb_stored_kind(v)->check_create(&f->check, o);
    if (old != NULL && verb_stored_kind(v)->check_update != NULL &&
        (v->subresource == NULL || verb_stored_kind(v)->keep != NULL))
        verb_stored_kind(v)->check_update(&f->check, o, old);
    if (old != NULL)
        subresource_check(v, &f->check, o, old);
    scale_check_object(v->kind, &f->check, o, old);
    if (f->check.count == 0 && v->kind->type->rules != NULL && v->notes != NULL)
        v->kind->type->rules->warn(v->kind->type, v->notes, o, old);
    int code = old == NULL ? 0 : validate_version(v, o, old, f);
    if (code != 0)
        return code;
    if (f->check.count == 0)
        return 0;
    check_drop_superseded(&f->check);
    cause_paths_rename(verb_stored_kind(v), &f->check);
    return failure_invalid(f, verb_stored_kind(v), json_string_at(o, "metadata.name"));
}

static int allocate(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
                    struct failure *f)
{
    const struct kind *k = verb_stored_kind(v);
    struct err why;
    if (k->allocate == NULL || v->allocator == NULL)
        return 0;
    if (v->allocator->asked != NULL)
        k->claim(v->allocator->networks, o, v->allocator->asked);
    if (k->allocate(d, o, old, v->allocator, &f->check, &why) != 0)
        return failure_set(f, ERR_INTERNAL, "Internal error occurred: %s", why.message);
    return f->check.count == 0 ? 0 : failure_invalid(f, verb_stored_kind(v), json_string_at(o, "metadata.name"));
}

static struct managed_writer writer_of(const struct verb_facts *v)
{
    return (struct managed_writer){v->kind, verb_stored_kind(v), v->manager, v->subresource, v->now_us, v->versions};
}

static int record(const struct verb_facts *v, struct json_doc *d, const struct json *live, struct json *o,
                  struct failure *f)
{
    struct managed_writer w = writer_of(v);
    managed_record(d, &w, live, o);
    return versions_wait(v->versions) ? failure_set(f, ERR_UNAVAILABLE, "the object is being converted") : 0;
}

static bool is_custom(const struct verb_facts *v) { return v->kind->type->rules != NULL; }

/* Only its own subresource writes it. */
static void drop_new_status(const struct verb_facts *v, struct json *o)
{
    if (kinds_subresource(v->kind, SLICE("status")) != NULL && !v->kind->create_keeps_status)
        (void)json_remove(o, "status"); /* absent is as good */
}

int verb_mutated(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
                 struct failure *f)
{
    if (old == NULL) {
        drop_new_status(v, o);
    } else {
        meta_keep(d, o, old);
        subresource_keep(v, d, o, old);
    }
    meta_drop_repeated_owners(v, d, o, true);
    int code = old == NULL ? 0 : meta_no_new_finalizers(v, o, old, f);
    if (code == 0)
        code = admission_change(&(struct admission){v, d, o, old}, f);
    if (code != 0 || is_custom(v)) /* which has got the defaults of the webhook's version */
        return code;
    schema_default(d, verb_stored_kind(v)->type, o);
    release_default(v, d, o, old);
    return 0;
}

UNUSED static bool has_defaults(struct json_doc *d, const struct type *t, const struct json *o)
{
    struct json *filled = json_share(d, o);
    schema_default(d, t, filled);
    return json_equal(filled, o);
}

/* What our own plugins add to a pod comes with its defaults, except for the request that follows from a limit. */
static int admit(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
                 struct failure *f)
{
    const int code = admission_change(&(struct admission){v, d, o, old}, f);
    if (code != 0 || old != NULL || !v->kind->create_needs_account)
        return code;
    v->kind->type->fill(d, o);
    ASSERT_SLOW(has_defaults(d, v->kind->type, o));
    return 0;
}

/* What the server fills in comes after mutating admission, which may set the name, and has no manager. */
static void prepare_new(const struct verb_facts *v, struct json_doc *d, struct json *o, struct verb_result *ret)
{
    const struct kind *k = verb_stored_kind(v);
    struct json *meta = json_ensure_object(d, o, "metadata");
    ret->name_generated = json_string_at(meta, "name").size == 0;
    meta_generate_name(v, d, meta);
    if (ret->name_generated && k->type->fill != NULL) /* a default may follow from the name */
        k->type->fill(d, o);
    meta_stamp_new(v, d, meta);
    if (k->stamp_user != NULL && v->user != NULL)
        k->stamp_user(d, o, v->user);
    if (k->prepare_create != NULL)
        k->prepare_create(d, o);
}

static void prepare_change(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old)
{
    const bool finalize = v->subresource != NULL && strcmp(v->subresource, "finalize") == 0;
    if (verb_stored_kind(v)->prepare_update != NULL && !finalize)
        verb_stored_kind(v)->prepare_update(d, o, old);
    subresource_prepare(v, d, o, old);
}

int verb_finish(const struct verb_facts *v, struct json_doc *d, const struct json *old, struct verb_result *ret,
                struct failure *f)
{
    struct json *o = ret->draft;
    if (old == NULL)
        prepare_new(v, d, o, ret);
    else
        prepare_change(v, d, o, old);
    if (verb_stored_kind(v)->complete != NULL)
        verb_stored_kind(v)->complete(d, o, old, v->now_us);
    release_hold_back(v, &f->check, o, old);
    release_keep_nulls(v, d, o, old);
    f->check.subresource = v->subresource;
    const bool aligns = old != NULL && !writes_status_alone(v);
    int code = validate(v, o, aligns ? quantity_spelling_align(d, verb_stored_kind(v)->type, old, o) : old, f);
    if (code == 0 && (old == NULL || v->subresource == NULL))
        code = allocate(v, d, o, old, f);
    if (code == 0) /* of what will be there */
        code = admission_validate(&(struct admission){v, d, o, old}, f);
    if (code != 0)
        return code;
    return old == NULL ? verb_store_new(v, d, o, ret, f) : verb_store(v, d, o, old, ret, f);
}

static int end(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
               struct verb_result *ret, struct failure *f)
{
    ret->draft = o;
    return v->drafts ? 0 : verb_finish(v, d, old, ret, f);
}

/* `o` is decoded; `applied`: its managedFields are done. */
static int create_object(const struct verb_facts *v, struct json_doc *d, struct json *o, bool applied,
                         struct verb_result *ret, struct failure *f)
{
    meta_set_type(v, d, o);
    struct json *meta = json_ensure_object(d, o, "metadata");
    ret->applied = applied;
    ret->had_version |= v->name.size == 0 && verb_revision_of(o).size > 0;
    int code = v->name.size > 0 ? meta_names_agree(v, d, o, f) : meta_namespace_agrees(v, d, o, f);
    if (code != 0)
        return code;
    meta_clear_new(meta);
    drop_new_status(v, o);
    schema_default(d, verb_stored_kind(v)->type, o);
    if (is_custom(v)) /* the default of its status is set when it is read */
        drop_new_status(v, o);
    release_default(v, d, o, NULL);
    code = applied ? 0 : record(v, d, NULL, o, f);
    if (code == 0)
        code = admit(v, d, o, NULL, f);
    return code == 0 ? end(v, d, o, NULL, ret, f) : code;
}

int verb_create(const struct verb_facts *v, struct json_doc *d, const struct json *body, struct verb_result *ret,
                struct failure *f)
{
    struct json *o = NULL;
    int code = decode(v, d, body, NULL, &o, f);
    if (code == 0 && v->name.size > 0) /* a late PUT must not bring a deleted object back */
        code = verb_preconditions(v, NULL, 0, json_string_at(o, "metadata.uid"), SLICE(""), f);
    return code == 0 ? create_object(v, d, o, false, ret, f) : code;
}

int verb_replace(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                 struct json *o, bool applied, struct verb_result *ret, struct failure *f)
{
    meta_set_type(v, d, o);
    ret->applied = applied;
    int code = meta_names_agree(v, d, o, f);
    if (code == 0)
        code = verb_preconditions(v, old, old_revision, json_string_at(o, "metadata.uid"), verb_revision_of(o), f);
    if (code != 0)
        return code;
    if (is_custom(v) && !applied) /* what is kept of `old` gets no defaults of the client's version */
        schema_default(d, v->kind->type, o);
    const bool is_bare = json_string_at(o, "metadata.creationTimestamp").size == 0 &&
                         json_string_at(old, "metadata.creationTimestamp").size > 0;
    code = meta_no_new_deletion(v, o, old, f);
    meta_keep(d, o, old);
    ret->labels = v->subresource == NULL ? NULL : json_share(d, json_at(o, "metadata.labels"));
    if (is_bare)
        subresource_complete(v, d, o, old);
    subresource_keep(v, d, o, old);
    if (code == 0)
        code = meta_no_new_finalizers(v, o, old, f);
    if (code != 0)
        return code;
    if (!is_custom(v) && writes_status_alone(v)) /* all else has its defaults */
        schema_default_member(d, verb_stored_kind(v)->type, "status", o);
    else if (!is_custom(v))
        schema_default(d, verb_stored_kind(v)->type, o);
    release_keep_nulls(v, d, o, old);
    release_default(v, d, o, old);
    code = applied ? 0 : record(v, d, old, o, f);
    if (code == 0)
        code = admit(v, d, o, old, f);
    return code == 0 ? end(v, d, o, old, ret, f) : code;
}

int verb_update(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                const struct json *body, struct verb_result *ret, struct failure *f)
{
    struct json *o = NULL;
    int code = decode(v, d, body, old, &o, f);
    if (code != 0)
        return code;
    if (v->kind->update_needs_version && verb_revision_of(o).size == 0) {
        check_fail_shown(&f->check, "metadata.resourceVersion", CHECK_INVALID, "0",
                         "must be specified for an update");
        return failure_invalid_resource(f, v->kind, v->name);
    }
    return verb_replace(v, d, old, old_revision, o, false, ret, f);
}

int patch_failure(struct failure *f, enum patch_type type, const struct json *bad, const char *text)
{
    struct buf whole = {0}, shown = {0};
    if (type == PATCH_TYPE_STRATEGIC)
        go_text(bad, &whole);
    else
        json_print(bad, &whole);
    json_print_string(buf_slice(&whole), &shown);
    check_fail_shown(&f->check, "patch", CHECK_INVALID, shown.data, "%s", text);
    buf_release(&whole);
    buf_release(&shown);
    f->code = ERR_INVALID;
    f->bare_details = true;
    buf_reset(&f->message);
    buf_append_str(&f->message, " \"\" is invalid: "); /* of no kind and no name */
    check_message(&f->check, &f->message);
    return f->code;
}

int patch_tree(struct json_doc *d, enum patch_type type, const struct type *t, const struct json *target,
               const struct json *patch, struct json **ret, struct failure *f)
{
    struct err why;
    int code = 0;
    if (type == PATCH_TYPE_JSON)
        code = patch_json(d, target, patch, ret, &why);
    else if (type == PATCH_TYPE_STRATEGIC)
        code = patch_strategic(d, t, target, patch, ret, &why);
    else if (json_type(patch) == JSON_OBJECT)
        *ret = patch_merge(d, target, patch);
    else
        code = patch_wrong_type(patch, "map[string]interface {}", &why);
    if (code == ERR_INVALID)
        return failure_generic(f, ERR_INVALID);
    if (code == ERR_TOO_LARGE)
        failure_limit(f, LIMIT_PATCH);
    return code == 0 ? 0 : failure_set(f, code, "%s", why.message);
}

int verb_patch(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
               enum patch_type type, const struct json *patch, struct verb_result *ret, struct failure *f)
{
    struct json *target = object_shallow_copy(d, old), *patched = NULL, *o = NULL;
    struct err why;
    char revision[24];
    if (verb_stored_kind(v) != v->kind && convert_from_stored(v->kind, d, old, &target, &why) != 0)
        return failure_from(f, &why);
    (void)snprintf(revision, sizeof revision, "%" PRId64, old_revision); /* fits */
    json_set_str(d, json_ensure_object(d, target, "metadata"), "resourceVersion", revision);
    patch = strict_once(v->strict, d, patch);
    int code = patch_tree(d, type, v->kind->type, target, patch, &patched, f);
    if (code == 0 && schema_decode_next(d, v->kind->type, target, patched, v->strict, &o, &why) != 0)
        code = patch_failure(f, type, type == PATCH_TYPE_STRATEGIC ? patch : patched, why.message);
    if (code != 0)
        return code;
    meta_drop_repeated_owners(v, d, o, true);
    code = as_stored(v, d, o, old, f);
    return code != 0 ? code : verb_replace(v, d, old, old_revision, o, false, ret, f);
}

static int write_applied(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                         struct json *o, struct verb_result *ret, struct failure *f)
{
    struct slice uid = json_string_at(o, "metadata.uid");
    if (old == NULL && uid.size > 0)
        return failure_conflict_with(
            f, v->kind, v->name,
            ": uid mismatch: the provided object specified uid %.*s, and no existing object was found",
            SLICE_ARGS(uid));
    return old == NULL ? create_object(v, d, o, true, ret, f) : verb_replace(v, d, old, old_revision, o, true, ret, f);
}

int verb_apply(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
               const struct json *config, bool force, struct verb_result *ret, struct failure *f)
{
    struct apply_options options = {.writer = writer_of(v), .namespace = v->namespace, .name = v->name, .force = force};
    struct json *o = NULL;
    int code = apply_config(&options, d, old, strict_once(v->strict, d, config), &o, f);
    return code != 0 ? code : write_applied(v, d, old, old_revision, o, ret, f);
}
