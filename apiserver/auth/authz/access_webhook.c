/* Builds SubjectAccessReviews and reads their status. */
#include "common/base.h"

#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/remote/webhook.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/json.h"
#include "common/kube/selector.h"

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

void access_review_make(const char *version, const struct user *u, const struct attributes *a, struct buf *out)
{
    struct json_doc *d = json_doc_new();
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
    json_print(review, out);
    json_doc_free(d);
}

enum decision access_review_read(struct slice answer, struct ruling *r)
{
    struct json_doc *d = json_doc_new();
    struct json *review = NULL;
    enum decision decision = DECISION_NONE;
    if (json_parse(d, answer, &review, NULL) == 0) { /* validated on arrival */
        bool allowed = json_bool_at(review, "status.allowed", false),
             denied = json_bool_at(review, "status.denied", false);
        if (allowed && denied)
            buf_append_str(&r->error, "webhook subject access review returned both allow and deny response");
        else
            decision = allowed ? DECISION_YES : denied ? DECISION_NO : DECISION_NONE;
        ruling_reason(r, json_string_at(review, "status.reason"));
    }
    json_doc_free(d);
    return decision;
}

enum decision access_webhook(struct webhook *w, const char *version, const struct user *u, const struct attributes *a,
                             struct ruling *r)
{
    struct buf review = {0};
    access_review_make(version, u, a, &review);
    const struct answer *answer = webhook_ask(w, buf_slice(&review), u->asked);
    buf_release(&review);
    if (answer == NULL)
        return DECISION_LATER;
    if (answer->text.size > 0)
        return access_review_read(buf_slice(&answer->text), r);
    buf_append_slice(&r->error, buf_slice(&answer->why));
    return DECISION_NONE;
}
