/* Builds SubjectAccessReviews, evaluates match conditions over them, and reads their status. */
#include "common/base.h"

#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/json.h"
#include "common/kube/selector.h"

#define OBJECT_TYPE(type_name, members)                                                                                \
    {.kind = CEL_OBJECT, .name = (type_name), .fields = (members), .fields_count = ARRAY_LEN(members)}
#define TEXT(member) {(member), NULL, &cel_configured_string}

static const struct cel_field requirement_members[] = {
    TEXT("key"), TEXT("operator"), {"values", NULL, &cel_configured_strings}};
static const struct cel_type requirement_type = OBJECT_TYPE("kubernetes.SelectorRequirement", requirement_members);
static const struct cel_type requirements_type = {.kind = CEL_LIST, .parameters = {&requirement_type}};
static const struct cel_field selector_members[] = {TEXT("rawSelector"), {"requirements", NULL, &requirements_type}};
static const struct cel_type fields_type = OBJECT_TYPE("kubernetes.FieldSelectorAttributes", selector_members);
static const struct cel_type labels_type = OBJECT_TYPE("kubernetes.LabelSelectorAttributes", selector_members);
static const struct cel_field resource_members[] = {TEXT("namespace"),
                                                    TEXT("verb"),
                                                    TEXT("group"),
                                                    TEXT("version"),
                                                    TEXT("resource"),
                                                    TEXT("subresource"),
                                                    TEXT("name"),
                                                    {"fieldSelector", NULL, &fields_type},
                                                    {"labelSelector", NULL, &labels_type}};
static const struct cel_type resource_type = OBJECT_TYPE("kubernetes.ResourceAttributes", resource_members);
static const struct cel_field path_members[] = {TEXT("path"), TEXT("verb")};
static const struct cel_type path_type = OBJECT_TYPE("kubernetes.NonResourceAttributes", path_members);
static const struct cel_field request_members[] = {
    {"resourceAttributes", NULL, &resource_type}, {"nonResourceAttributes", NULL, &path_type}, TEXT("user"),
    {"groups", NULL, &cel_configured_strings},    {"extra", NULL, &cel_configured_extra},      TEXT("uid")};
static const struct cel_type request_type = OBJECT_TYPE("kubernetes.SubjectAccessReviewSpec", request_members);
const struct cel_configured_options access_condition = {{"request", &request_type}, true};

/* NULL: a review has no such operator. Omitting the term only widens the selection. */
static const char *operator_name(enum selector_operator o)
{
    switch (o) {
    case SELECTOR_IN:
    case SELECTOR_EQUAL: return "In";
    case SELECTOR_NOT_IN:
    case SELECTOR_NOT_EQUAL: return "NotIn";
    case SELECTOR_EXISTS: return "Exists";
    case SELECTOR_NOT_EXISTS: return "DoesNotExist";
    default: return NULL;
    }
}

static void set_selector(struct json_doc *d, struct json *about, const char *name, const struct selector *s)
{
    struct json *terms = json_new_array(d);
    for (size_t i = 0; s != NULL && i < s->count; i++) {
        const struct selector_term *t = &s->terms[i];
        const char *how = operator_name(t->operator);
        struct json *term = json_new_object(d), *values = json_new_array(d);
        if (how == NULL)
            continue;
        json_set_str(d, term, "key", t->key);
        json_set_str(d, term, "operator", how);
        for (size_t k = 0; k < t->value_count; k++)
            json_append(values, json_new_str(d, t->values[k]));
        if (t->value_count > 0)
            json_set(d, term, "values", values);
        json_append(terms, term);
    }
    if (json_size(terms) > 0)
        json_set(d, json_ensure_object(d, about, name), "requirements", terms);
}

static struct json *review_make(struct json_doc *d, const char *version, const struct user *u,
                                const struct attributes *a)
{
    struct json *review = json_new_object(d), *spec = json_new_object(d), *about = json_new_object(d);
    bool is_v1 = strcmp(version, "v1") == 0;
    json_set_str(d, review, "kind", "SubjectAccessReview");
    json_set_str(d, review, "apiVersion", is_v1 ? "authorization.k8s.io/v1" : "authorization.k8s.io/v1beta1");
    if (a->is_resource) {
        member_set_nonempty(d, about, "namespace", a->namespace);
        member_set_nonempty(d, about, "verb", a->verb);
        member_set_nonempty(d, about, "group", a->group);
        member_set_nonempty(d, about, "version", a->version);
        member_set_nonempty(d, about, "resource", a->resource);
        member_set_nonempty(d, about, "subresource", a->subresource);
        member_set_nonempty(d, about, "name", a->name);
        set_selector(d, about, "fieldSelector", a->fields);
        set_selector(d, about, "labelSelector", a->labels);
    } else {
        member_set_nonempty(d, about, "path", a->path);
        member_set_nonempty(d, about, "verb", a->verb);
    }
    json_set(d, spec, a->is_resource ? "resourceAttributes" : "nonResourceAttributes", about);
    member_set_nonempty(d, spec, "user", u->name);
    if (u->group_count > 0)
        json_set(d, spec, is_v1 ? "groups" : "group", user_groups(u, d));
    if (json_size(u->extra) > 0)
        json_set(d, spec, "extra", json_copy(d, u->extra));
    member_set_nonempty(d, spec, "uid", u->uid);
    json_set(d, review, "spec", spec);
    return review;
}

/* A condition sees every string, list and map of its type, also the empty ones that a review omits. */
static void fill_empty(struct json_doc *d, struct json *v, const struct cel_type *type)
{
    for (struct json_iterator i = json_iterate(v); type->kind == CEL_LIST && json_next(&i);)
        fill_empty(d, i.value, type->parameters[0]);
    for (size_t i = 0; i < type->fields_count; i++) {
        const struct cel_field *f = &type->fields[i];
        struct json *member = json_get(v, f->name);
        if (member != NULL)
            fill_empty(d, member, f->type);
        else if (f->type->kind == CEL_STRING && type->fields != selector_members) /* rawSelector is never set */
            json_set_str(d, v, f->name, "");
        else if (f->type->kind == CEL_LIST || f->type->kind == CEL_MAP)
            json_set(d, v, f->name, f->type->kind == CEL_LIST ? json_new_array(d) : json_new_object(d));
    }
}

/* One false condition excludes the request, also if another has an error. Otherwise `error` gets the first error. */
static bool matches(const struct access_webhook *w, struct json_doc *d, const struct user *u,
                    const struct attributes *a, struct buf *error)
{
    struct json *spec = json_get(review_make(d, "v1", u, a), "spec");
    struct arena arena = {0};
    struct cel_run run;
    bool excluded = false;
    fill_empty(d, spec, &request_type);
    cel_run_begin(&run, &arena, CEL_COST_MAX);
    const struct cel_value request = cel_from_json(&run, spec, cel_type_plain(CEL_DYN));
    for (size_t i = 0; i < w->conditions.count && !excluded; i++) {
        const struct cel_configured *c = &w->conditions.of[i];
        const struct cel_value v = cel_eval(&run, c->program, &request);
        const struct slice why = v.kind == CEL_ERROR ? v.text : SLICE("the result is not a bool");
        excluded = v.kind == CEL_BOOL && !v.boolean;
        if (v.kind != CEL_BOOL && error->size == 0)
            buf_printf(error, "cel evaluation error: expression '%.*s' resulted in error: %.*s", SLICE_ARGS(c->text),
                       SLICE_ARGS(why));
    }
    cel_run_end(&run);
    arena_clear(&arena);
    if (excluded)
        buf_reset(error);
    return !excluded && error->size == 0;
}

static enum decision review_read(struct json_doc *d, struct slice answer, struct ruling *r)
{
    struct json *review = NULL;
    if (json_parse(d, answer, &review, NULL) != 0) /* validated on arrival */
        return DECISION_NONE;
    const bool allowed = json_bool_at(review, "status.allowed", false),
               denied = json_bool_at(review, "status.denied", false);
    if (allowed && denied)
        buf_append_str(&r->error, "webhook subject access review returned both allow and deny response");
    ruling_reason(r, json_string_at(review, "status.reason"));
    return denied ? DECISION_NO : allowed ? DECISION_YES : DECISION_NONE;
}

static enum decision ask(const struct access_webhook *w, struct json_doc *d, const struct user *u,
                         const struct attributes *a, struct ruling *r)
{
    struct buf review = {0};
    json_print(review_make(d, w->version, u, a), &review);
    const struct answer *answer = webhook_ask(w->client, buf_slice(&review), u->asked);
    buf_release(&review);
    if (answer == NULL)
        return DECISION_LATER;
    if (answer->text.size > 0)
        return review_read(d, buf_slice(&answer->text), r);
    buf_append_slice(&r->error, buf_slice(&answer->why));
    return DECISION_NONE;
}

enum decision access_webhook_decide(const struct access_webhook *w, const struct user *u, const struct attributes *a,
                                    struct ruling *r)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const bool is_asked = w->conditions.count == 0 || matches(w, d, u, a, &r->error);
    const enum decision decision = is_asked ? ask(w, d, u, a, r) : DECISION_NONE;
    return r->error.size > 0 && w->denies_on_error ? DECISION_NO : decision;
}
