/* Reviews: questions about users and access. A body comes, its status is filled in, nothing is stored. */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/auth/authn/authn.h"
#include "apiserver/auth/auth.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/write/write.h"
#include "apiserver/write/write_parts.h"
#include "common/env/clock.h"
#include "common/kube/selector.h"
#include "common/separated.h"

/* Kinds that only ask about the caller need no more than a name. */
static struct slice text_at(const struct json *o, const char *path)
{
    struct slice s = json_string_at(o, path);
    return s.data == NULL ? SLICE("") : s;
}

static void user_json(struct json_doc *d, const struct user *u, struct json *out)
{
    json_set_string(d, out, "username", u->name);
    if (u->uid.size > 0)
        json_set_string(d, out, "uid", u->uid);
    json_set(d, out, "groups", user_groups(u, d));
    if (u->extra != NULL)
        json_set(d, out, "extra", json_copy(d, u->extra));
}

/* An unknown operator is allowed, because the client may be newer. */
static void check_selector_term(struct check *c, const struct json *v)
{
    const struct slice op = json_string_at(v, "operator");
    const bool values = json_size(json_get(v, "values")) > 0;
    if (json_string_at(v, "key").size == 0)
        check_fail_at(c, "key", CHECK_REQUIRED, NULL, "must be specified");
    if ((slice_is(op, "In") || slice_is(op, "NotIn")) && !values)
        check_fail_at(c, "values", CHECK_REQUIRED, NULL, "must be specified when `operator` is 'In' or 'NotIn'");
    if ((slice_is(op, "Exists") || slice_is(op, "DoesNotExist")) && values)
        check_fail_at(c, "values", CHECK_FORBIDDEN, NULL,
                      "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
}

static void check_selector_attributes(struct check *c, const struct json *v)
{
    const struct json *raw = json_get(v, "rawSelector");
    if (raw != NULL && json_size(json_get(v, "requirements")) > 0)
        check_fail_at(c, "rawSelector", CHECK_INVALID, raw, "may not specified at the same time as requirements");
    if (raw == NULL && json_size(json_get(v, "requirements")) == 0)
        check_fail_at(c, "requirements", CHECK_REQUIRED, NULL, "requirements or rawSelector is required");
    for (struct json_iterator i = json_iterate(json_get(v, "requirements")); json_next(&i);) {
        const size_t mark = check_enter_item(c, "requirements", i.position - 1);
        check_selector_term(c, i.value);
        check_leave(c, mark);
    }
}

/* A review is not stored, so its metadata would be lost. */
static void check_review_metadata(struct check *c, const struct json *metadata, bool local)
{
    for (struct json_iterator i = json_iterate(metadata); json_next(&i);) {
        if (json_type(i.value) == JSON_NULL || slice_is(i.key, "managedFields") || slice_is(i.key, "namespace"))
            continue;
        check_fail_shown(c, "metadata", CHECK_INVALID, "v1.ObjectMeta", "must be empty%s", local ? " except for namespace" : "");
        return;
    }
}

static void check_review(struct check *c, const struct json *o, bool local)
{
    const struct json *path = json_at(o, "spec.nonResourceAttributes");
    if ((path == NULL) == (json_at(o, "spec.resourceAttributes") == NULL))
        check_fail_at(c, "spec", CHECK_INVALID, path,
                      "exactly one of nonResourceAttributes or resourceAttributes must be specified");
    if (path != NULL && local)
        check_fail_at(c, "spec.nonResourceAttributes", CHECK_INVALID, path, "disallowed on this kind of request");
    check_review_metadata(c, json_get(o, "metadata"), local);
    check_member(c, o, "spec.resourceAttributes.fieldSelector", check_selector_attributes);
    check_member(c, o, "spec.resourceAttributes.labelSelector", check_selector_attributes);
}

/* Both questions are checked before either is answered; only the first error ends the review of a self review. */
static void spec_attributes(struct api_request *r, const struct json *o, struct attributes *ret)
{
    const struct json *resource = json_at(o, "spec.resourceAttributes"),
                      *path = json_at(o, "spec.nonResourceAttributes");
    check_review(&r->failure.check, o, r->route.kind == &kind_localsubjectaccessreview);
    *ret = (struct attributes){.is_resource = resource != NULL};
    if (resource == NULL) {
        ret->verb = text_at(path, "verb");
        ret->path = text_at(path, "path");
        return;
    }
    ret->verb = text_at(resource, "verb");
    ret->group = text_at(resource, "group");
    ret->version = text_at(resource, "version").size > 0 ? text_at(resource, "version") : SLICE("*");
    ret->resource = text_at(resource, "resource");
    ret->subresource = text_at(resource, "subresource");
    ret->namespace = text_at(resource, "namespace");
    ret->name = text_at(resource, "name");
}

static void spec_user(struct api_request *r, const struct json *o, struct user *ret)
{
    *ret = (struct user){
        .name = text_at(o, "spec.user"), .uid = text_at(o, "spec.uid"), .extra = json_at(o, "spec.extra"), .asked = &r->asked,
        .basis = &r->basis};
    struct json_iterator i = json_iterate(json_at(o, "spec.groups"));
    while (json_next(&i))
        user_add_group(ret, r->doc, json_string(i.value));
    if (json_size(json_at(o, "spec.groups")) > USER_GROUPS_MAX)
        check_fail_at(&r->failure.check, "spec.groups", CHECK_INVALID, NULL, "must have at most %d items", USER_GROUPS_MAX);
    if (ret->name.size == 0 && ret->group_count == 0)
        check_fail_shown(&r->failure.check, "spec.user", CHECK_INVALID, "\"\"",
                         "at least one of user or group must be specified");
}

static void print_field_term(const struct json *term, struct buf *out)
{
    const struct slice how = json_string_at(term, "operator"), key = json_string_at(term, "key");
    const struct slice value = json_string(json_element(json_get(term, "values"), 0));
    if (json_size(json_get(term, "values")) != 1 || !(slice_is(how, "In") || slice_is(how, "NotIn")) ||
        strcspn(key.data, ",=!\\") < key.size)
        return;

    buf_printf(out, "%s%s%s", out->size > 0 ? "," : "", key.data, slice_is(how, "In") ? "=" : "!=");
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == ',' || value.data[i] == '=' || value.data[i] == '\\')
            buf_append_char(out, '\\');
        buf_append_char(out, value.data[i]);
    }
}

static void print_label_term(const struct json *term, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *alone = json_new_object(d);
    struct selector s = {0};
    member_append(d, alone, "matchExpressions", json_copy(d, term));
    if (selector_from_json(alone, &s, NULL) == 0) {
        buf_append_str(out, out->size > 0 ? "," : "");
        selector_print(&s, out);
    }
    selector_release(&s);
    json_doc_free(d);
}

/* An invalid selector or term is left out, which only widens the question. The caller releases `ret`. */
static void spec_selector(const struct json *attributes, const char *member, struct selector *ret)
{
    const struct json *given = json_get(attributes, member);
    const bool of_fields = strcmp(member, "fieldSelector") == 0;
    struct buf text = {0};
    buf_append_slice(&text, json_string_at(given, "rawSelector"));
    for (struct json_iterator i = json_iterate(json_get(given, "requirements")); json_next(&i);)
        (of_fields ? print_field_term : print_label_term)(i.value, &text);

    *ret = (struct selector){0};
    if (text.size > 0 && text.size <= SELECTOR_BYTES_MAX)
        (void)(of_fields ? selector_parse_fields : selector_parse_labels)(buf_slice(&text), ret, NULL); /* else it stays empty */
    buf_release(&text);
}

static enum decision decide_with_selectors(struct api_request *r, const struct json *o, const struct user *u,
                                           struct attributes a, struct ruling *ruling)
{
    struct selector fields, labels;
    spec_selector(json_at(o, "spec.resourceAttributes"), "fieldSelector", &fields);
    spec_selector(json_at(o, "spec.resourceAttributes"), "labelSelector", &labels);
    const char *node = selector_required(&fields, "spec.nodeName");
    a.fields = &fields;
    a.labels = &labels;
    if (node != NULL && separated_has(SLICE("list,watch,deletecollection"), ',', a.verb))
        a.selected_node = slice_str(node);

    const enum decision decision = modes_decide(r->api->authorizer, u, &a, ruling);
    selector_release(&fields);
    selector_release(&labels);
    return decision;
}

static int access_review(struct api_request *r, struct json *o)
{
    struct attributes a;
    struct user named, *u = &r->user;
    struct ruling ruling = {.brief = false};
    spec_attributes(r, o, &a);
    if (r->route.kind != &kind_selfsubjectaccessreview) {
        u = &named;
        spec_user(r, o, &named);
    }
    if (r->route.kind == &kind_localsubjectaccessreview && !slice_equal(a.namespace, r->route.namespace))
        check_fail_at(&r->failure.check, "spec.resourceAttributes.namespace", CHECK_INVALID,
                      json_at(o, "spec.resourceAttributes.namespace"), "must match metadata.namespace");
    if (r->failure.check.count > 0)
        return failure_invalid(&r->failure, r->route.kind, json_string_at(o, "metadata.name"));
    enum decision decision = decide_with_selectors(r, o, u, a, &ruling);
    struct json *status = json_new_object(r->doc);
    json_set_bool(r->doc, status, "allowed", decision == DECISION_YES);
    if (decision == DECISION_NO)
        json_set_bool(r->doc, status, "denied", true);
    if (ruling.reason.size > 0)
        json_set_string(r->doc, status, "reason", buf_slice(&ruling.reason));
    if (ruling.error.size > 0)
        json_set_string(r->doc, status, "evaluationError", buf_slice(&ruling.error));
    json_set(r->doc, o, "status", status);
    ruling_release(&ruling);
    return 0;
}

struct rules_lists {
    struct json_doc *doc;
    struct json *resources, *paths;
};

static void add_rule(void *arg, const struct json *rule)
{
    struct rules_lists *l = arg;
    json_append(json_size(json_get(rule, "nonResourceURLs")) > 0 ? l->paths : l->resources, json_copy(l->doc, rule));
}

static int rules_review(struct api_request *r, struct json *o)
{
    struct rules_lists l = {r->doc, json_new_array(r->doc), json_new_array(r->doc)};
    struct json *status = json_new_object(r->doc);
    if (text_at(o, "spec.namespace").size == 0)
        return failure_set(&r->failure, ERR_BAD_REQUEST, "no namespace on request");
    rbac_rules(r->api->authorizer->rbac, &r->user, text_at(o, "spec.namespace"), add_rule, &l);
    json_set(r->doc, status, "resourceRules", l.resources);
    json_set(r->doc, status, "nonResourceRules", l.paths);
    bool asks = modes_have(&r->api->authorizer->modes, "Webhook"); /* single questions only */
    json_set_bool(r->doc, status, "incomplete", asks);
    if (asks)
        json_set_str(r->doc, status, "evaluationError", "webhook authorizer does not support user rule resolution");
    json_set(r->doc, o, "spec", json_new_object(r->doc)); /* the answer does not repeat it */
    json_set(r->doc, o, "status", status);
    return 0;
}

static int self_review(struct api_request *r, struct json *o)
{
    char now[TIME_TEXT_MAX];
    time_format(clock_wall_ms(&r->api->env->clock) * 1000, 0, now);
    json_set_str(r->doc, json_ensure_object(r->doc, o, "metadata"), "creationTimestamp", now);
    user_json(r->doc, &r->user, json_ensure_object(r->doc, o, "status.userInfo"));
    return 0;
}

static int token_review(struct api_request *r, struct json *o)
{
    struct user u;
    if (json_string_at(o, "spec.token").size == 0)
        return failure_set(&r->failure, ERR_BAD_REQUEST, "token is required for TokenReview in authentication");
    struct err why;
    struct json *status = json_new_object(r->doc);
    int code = authn_token(r, json_string_at(o, "spec.token"), json_at(o, "spec.audiences"), &u, &why);
    if (code != 0) {
        json_set_str(r->doc, status, "error", why.message);
        json_set(r->doc, o, "status", status);
        return 0;
    }
    audit_credential(r, &u);
    json_set_bool(r->doc, status, "authenticated", true);
    user_json(r->doc, &u, json_ensure_object(r->doc, status, "user"));
    json_set(r->doc, status, "audiences", authn_common_audiences(r, u.audiences, json_at(o, "spec.audiences")));
    json_set(r->doc, o, "status", status);
    return 0;
}

static int review(struct api_request *r, struct json *o)
{
    const struct kind *k = r->route.kind;
    if (k == &kind_selfsubjectrulesreview)
        return rules_review(r, o);
    if (k == &kind_selfsubjectreview)
        return self_review(r, o);
    if (k == &kind_tokenreview)
        return token_review(r, o);
    return access_review(r, o);
}

static void review_admitted(struct api_request *r)
{
    const struct kind *k = r->route.kind;
    struct json *o = unstored_object(r), *answer = NULL;
    struct err why;
    struct buf out = {0};
    int code = review(r, o);
    if (code == 0 && request_decides_again(r))
        return;
    if (code != 0) {
        request_fail(r);
        return;
    }
    if (schema_decode(r->doc, k->type, o, NULL, &answer, &why) != 0) {
        (void)decode_failure(&r->failure, k, &why); /* answered on the next line */
        request_fail(r);
        return;
    }
    json_print(answer, &out);
    buf_append_char(&out, '\n');
    request_answer(r, 201, "application/json", buf_slice(&out));
    buf_release(&out);
}

void review_begin(struct api_request *r)
{
    if (unstored_parse(r, r->route.kind) != 0)
        request_fail(r);
    else
        unstored_admit(r, review_admitted);
}
