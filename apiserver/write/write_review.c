/* Presents a write to policies and webhooks, and evaluates the policies. write.c and webhooks.c call it. */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/verbs/admission/admission_policy.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/write/snapshot.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define CHECK_WORK (WORK_PER_MS / 4) /* a worker waits for the loop */

/* --- the user --- */

static struct json *user_of(struct api_request *r, struct json_doc *d)
{
    const struct user *u = &r->user;
    struct json *o = json_new_object(d);
    json_set_string(d, o, "username", u->name);
    if (u->uid.size > 0)
        json_set_string(d, o, "uid", u->uid);
    json_set(d, o, "groups", user_groups(u, d));
    if (u->extra != NULL)
        json_set(d, o, "extra", json_copy(d, u->extra));
    return o;
}

struct question {
    const struct api_request *request;
    const struct user *user;
    const struct attributes *attributes;
    enum decision decision;
    struct ruling ruling;
};

static void ask_authorizer(void *arg)
{
    struct question *q = arg;
    q->decision = modes_decide(q->request->api->authorizer, q->user, q->attributes, &q->ruling);
}

/* Authorizes a CEL check for the request's user or for a ServiceAccount. An invalid selector is ignored, as in a list. */
static void decide(void *impl, const struct cel_access *access, struct cel_decision *ret)
{
    struct api_request *r = impl;
    SCOPED(buf_release) struct buf name = {0}, group = {0};
    struct user account = {.asked = &r->asked, .basis = &r->basis};
    struct selector fields = {0}, labels = {0};
    const struct user *who = &r->user;
    struct attributes a = {.is_resource = access->path.size == 0,
                           .verb = access->verb,
                           .group = access->group,
                           .version = SLICE("*"),
                           .resource = access->resource,
                           .subresource = access->subresource,
                           .namespace = access->namespace,
                           .name = access->name,
                           .path = access->path};
    if (access->account_name.size > 0) {
        buf_printf(&name, "system:serviceaccount:%.*s:%.*s", SLICE_ARGS(access->account_namespace),
                   SLICE_ARGS(access->account_name));
        buf_printf(&group, "system:serviceaccounts:%.*s", SLICE_ARGS(access->account_namespace));
        account.name = buf_slice(&name);
        user_add_group(&account, r->doc, SLICE("system:serviceaccounts"));
        user_add_group(&account, r->doc, buf_slice(&group));
        user_add_group(&account, r->doc, SLICE("system:authenticated"));
        who = &account;
    }
    if (access->field_selector.size > 0 && selector_parse_fields(access->field_selector, &fields, NULL) == 0)
        a.fields = &fields;
    if (access->label_selector.size > 0 && selector_parse_labels(access->label_selector, &labels, NULL) == 0)
        a.labels = &labels;
    struct question q = {.request = r, .user = who, .attributes = &a};
    if (work_budget_spend(work_budget_current(), CHECK_WORK, 0))
        request_on_loop(r, ask_authorizer, &q);
    ret->allowed = q.decision == DECISION_YES;
    ret->reason = q.ruling.reason.size == 0 ? NULL : arena_strdup(&r->write->memory, buf_slice(&q.ruling.reason));
    ret->error = q.ruling.error.size == 0 ? NULL : arena_strdup(&r->write->memory, buf_slice(&q.ruling.error));
    ruling_release(&q.ruling);
    selector_release(&fields);
    selector_release(&labels);
}

/* --- the write --- */

static void add_delete_options(struct api_request *r, struct json_doc *d, struct json *o)
{
    static const char *const policies[] = {
        [PROPAGATE_BACKGROUND] = "Background", [PROPAGATE_FOREGROUND] = "Foreground", [PROPAGATE_ORPHAN] = "Orphan"};
    const struct delete_options *options = &r->write->options;
    const struct kind *k = r->route.kind;
    const int64_t grace =
        k->grace_seconds == NULL ? options->grace_seconds : k->grace_seconds(r->write->tree, options->grace_seconds);
    if (grace >= 0)
        json_set_int(d, o, "gracePeriodSeconds", grace);
    if (options->uid.size > 0)
        json_set_string(d, json_ensure_object(d, o, "preconditions"), "uid", options->uid);
    if (options->resource_version.size > 0)
        json_set_string(d, json_ensure_object(d, o, "preconditions"), "resourceVersion", options->resource_version);
    if (options->propagation != PROPAGATE_DEFAULT)
        json_set_str(d, o, "propagationPolicy", policies[options->propagation]);
}

static struct json *options_of(struct api_request *r, struct json_doc *d, const char *kind)
{
    static const char *const of_query[] = {"fieldManager", "fieldValidation"};
    const bool deletes = strcmp(kind, "DeleteOptions") == 0;
    struct json *o = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    json_set_str(d, o, "kind", kind);
    json_set_str(d, o, "apiVersion", "meta.k8s.io/v1");
    if (r->write->dry_run)
        member_append(d, o, "dryRun", json_new_str(d, "All"));
    if (deletes)
        add_delete_options(r, d, o);
    for (size_t i = 0; !deletes && i < ARRAY_LEN(of_query); i++)
        if (request_query(r, of_query[i], &text))
            member_set_nonempty(d, o, of_query[i], buf_slice(&text));
    return o;
}

/* The object with its resourceVersion, as clients see it. */
static const struct json *versioned(struct api_request *r, struct json_doc *d, const struct json *o)
{
    char text[24];
    if (o == NULL || r->write->revision == 0)
        return o;
    struct json *shown = json_share(d, o);
    (void)snprintf(text, sizeof text, "%" PRId64, r->write->revision); /* fits */
    json_set_str(d, json_ensure_object(d, shown, "metadata"), "resourceVersion", text);
    return shown;
}

static const struct json *scale_shown(struct api_request *r, struct json_doc *d, const struct json *o)
{
    struct json *scale = NULL;
    return o != NULL && scale_of(o, r->route.kind, r->write->revision, d, &scale) == 0 ? scale : NULL;
}

const struct type *review_body_type(const struct write *w)
{
    if (w->evicting)
        return kind_eviction.type;
    return w->kind == WRITE_BIND ? kind_binding.type : w->options_type;
}

static const struct json *body_of(const struct write *w) { return w->patched_body != NULL ? w->patched_body : w->body; }

/* A Binding or an Eviction as the verb decodes it, with what the URL implies. */
static const struct json *body_shown(const struct api_request *r, struct json_doc *d)
{
    const struct write *w = r->write;
    const struct json *body = body_of(w);
    struct json *shown = NULL;
    if (schema_decode(d, review_body_type(w), body, NULL, &shown, NULL) != 0)
        shown = json_share(d, body); /* the verb refuses it */
    json_set_str(d, shown, "kind", w->evicting ? "Eviction" : "Binding");
    if (json_string_at(shown, "apiVersion").size == 0)
        json_set_str(d, shown, "apiVersion", w->evicting ? "policy/v1" : "v1");
    struct json *metadata = json_ensure_object(d, shown, "metadata");
    json_set_string(d, metadata, "name", buf_slice(&w->name)); /* the body may omit it */
    json_set_string(d, metadata, "namespace", r->route.namespace);
    return shown;
}

/* A subresource with its own body shows that body. */
static void show_objects(struct api_request *r, struct review *q)
{
    const struct write *w = r->write;
    struct json_doc *d = q->d;
    const struct json *now = w->result.draft != NULL ? w->result.draft : w->result.object;
    if (w->kind == WRITE_CONNECT) {
        q->operation = "CONNECT";
        q->object = body_of(w);
        q->body = w->options_kind;
    } else if (w->kind == WRITE_UNSTORED) {
        q->operation = "CREATE";
        q->object = now;
        q->body = w->unstored == &kind_tokenrequest ? "authentication.k8s.io/v1 TokenRequest" : NULL;
        q->options = options_of(r, d, "CreateOptions");
    } else if (w->kind == WRITE_BIND || w->evicting) {
        q->operation = "CREATE";
        q->object = body_shown(r, d);
        q->body = w->evicting ? "policy/v1 Eviction" : "v1 Binding";
        q->options = options_of(r, d, "CreateOptions");
    } else if (w->kind == WRITE_DELETE) {
        q->operation = "DELETE";
        q->old = versioned(r, d, w->tree);
        q->options = options_of(r, d, "DeleteOptions");
    } else if (w->kind == WRITE_SCALE || w->kind == WRITE_SCALE_PATCH) {
        q->operation = "UPDATE";
        q->object = scale_shown(r, d, now);
        q->old = scale_shown(r, d, w->tree);
        q->body = "autoscaling/v1 Scale";
        q->options = options_of(r, d, "UpdateOptions");
    } else {
        q->operation = w->creating ? "CREATE" : "UPDATE";
        q->object = versioned(r, d, now);
        q->old = versioned(r, d, w->tree);
        q->options = options_of(r, d, w->creating ? "CreateOptions" : "UpdateOptions"); /* also of a patch */
    }
}

/* The write itself is that of pods/binding. */
bool review_is_of_bindings(const struct api_request *r)
{
    return r->write->kind == WRITE_BIND && slice_is(r->route.resource, kind_binding.plural);
}

void review_make(struct api_request *r, struct json_doc *d, struct review *ret)
{
    struct write *w = r->write;
    const bool is_of_bindings = review_is_of_bindings(r);
    w->asks = (struct cel_authorizer){decide, r};
    *ret = (struct review){
        .kind = is_of_bindings ? &kind_binding : r->route.kind,
        .subresource = r->route.sub == NULL || is_of_bindings ? NULL : r->route.sub->name,
        .namespace = r->route.kind->namespaced ? r->route.namespace : SLICE(""),
        .dry_run = w->dry_run,
        .user = user_of(r, d),
        .versions = &w->versions,
        .view = &w->view,
        .authorizer = &w->asks,
        .expressions = snapshot_expressions(view_snapshot(r)),
        .d = d,
    };
    show_objects(r, ret);
    ret->name = w->creating ? json_string_at(ret->object, "metadata.name") : buf_slice(&w->name);
}

bool policies_possible(const struct api_request *r)
{
    return view_has(r, &kind_validatingadmissionpolicybinding) &&
           r->write->unstored != r->route.kind && /* reviews are exempt */
           admission_plugin_runs(r->api->plugins, "ValidatingAdmissionPolicy");
}

int policies_check(struct api_request *r)
{
    struct review q;
    if (!policies_possible(r))
        return 0;
    review_make(r, r->doc, &q);
    const struct remarks remarks = audit_remarks(r);
    struct strict notes = {.count = 0}; /* kept apart, because the stage may be repeated */
    const int code = admission_policies(&q, &notes, &remarks, &r->failure);

    const bool waits = versions_wait(&r->write->versions) || r->write->lacks != NULL || r->write->left.exceeded;
    for (size_t i = 0; !waits && i < notes.count; i++)
        request_advise(r, slice_str(notes.texts[i]));
    r->notes.dropped += waits ? 0 : notes.dropped;
    strict_release(&notes);
    return waits ? ERR_UNAVAILABLE : code;
}
