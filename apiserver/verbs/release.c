/* Keeps writes compatible with masters of an older Kubernetes version; see release.h. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/release.h"
#include "apiserver/verbs/verbs_parts.h"
#include "common/mem.h"

#define NULL_TIMES_UNTIL 34
#define SCALE_TO_ZERO_SINCE 37
#define MAX_UNAVAILABLE_SINCE 37
#define ROLLING_UPDATE "spec.updateStrategy.rollingUpdate"

struct walk {
    unsigned minor;
    struct check *check; /* NULL: newer fields are only counted */
    size_t found;
};

static void walk_object(struct walk *w, const struct type *t, struct json *v, bool in_status);

static void walk_value(struct walk *w, const struct field *f, struct json *value, bool in_status)
{
    if (f->shape == FIELD_ONE) {
        walk_object(w, f->object, value, in_status);
        return;
    }
    for (struct json_iterator i = json_iterate(value); json_next(&i);) {
        const size_t mark = w->check == NULL ? 0 : check_enter_index(w->check, i.position - 1);
        walk_object(w, f->object, i.value, in_status);
        if (w->check != NULL)
            check_leave(w->check, mark);
    }
}

static void refuse_newer(struct check *c, const char *field, unsigned since, unsigned minor)
{
    check_fail_at(c, field, CHECK_FORBIDDEN, NULL,
                  "needs Kubernetes 1.%u, but the cluster serves 1.%u until all masters are upgraded", since, minor);
}

static bool is_default(const struct field *f, const struct json *value)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(value, &text);
    return f->fallback != NULL && slice_is(buf_slice(&text), f->fallback);
}

static void meet_newer(struct walk *w, const struct field *f, struct json *parent, bool in_status)
{
    w->found++;
    if (w->check != NULL && (in_status || is_default(f, json_get(parent, f->name))))
        (void)json_remove(parent, f->name); /* it is there */
    else if (w->check != NULL)
        refuse_newer(w->check, f->name, f->since, w->minor);
}

static void walk_object(struct walk *w, const struct type *t, struct json *v, bool in_status)
{
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        struct json *value = f->flags & FIELD_INLINE ? v : json_get(v, f->name);
        if (value == NULL || f->since == SINCE_DISABLED)
            continue;
        if (f->since > w->minor) {
            meet_newer(w, f, v, in_status);
        } else if (f->type == FIELD_OBJECT) {
            const size_t mark = w->check == NULL ? 0 : check_enter(w->check, f->name);
            walk_value(w, f, value, in_status || strcmp(f->name, "status") == 0);
            if (w->check != NULL)
                check_leave(w->check, mark);
        }
    }
}

static bool scales_to_zero(const struct json *autoscaler)
{
    return json_int_at(autoscaler, "spec.minReplicas", 1) == 0;
}

void release_hold_back(const struct verb_facts *v, struct check *c, struct json *o, const struct json *old)
{
    const struct type *t = verb_stored_kind(v)->type;
    struct walk before = {.minor = v->release.held_at};
    if (v->release.held_at == 0 || t->rules != NULL)
        return;
    /* An older controller would not start the workload again. */
    if (verb_stored_kind(v) == &kind_horizontalpodautoscaler && !release_serves(&v->release, SCALE_TO_ZERO_SINCE) &&
        scales_to_zero(o) && !scales_to_zero(old))
        refuse_newer(c, "spec.minReplicas", SCALE_TO_ZERO_SINCE, v->release.held_at);

    /* Another replica has already learned that all masters are upgraded, or an older master has returned. */
    if (old != NULL)
        walk_object(&before, t, (struct json *)(uintptr_t)old, false); /* which changes nothing */
    if (before.found == 0)
        walk_object(&(struct walk){.minor = v->release.held_at, .check = c}, t, o, false);
}

/* Returns true if the template has the null. With a document, it gets it. */
static bool visit_template(struct json_doc *d, const struct json *template)
{
    struct json *metadata = json_get(template, "metadata");
    if (d != NULL && json_type(metadata) == JSON_OBJECT && json_get(metadata, "creationTimestamp") == NULL)
        json_set(d, metadata, "creationTimestamp", json_new_null(d));
    return json_type(json_get(metadata, "creationTimestamp")) == JSON_NULL;
}

static bool visit_templates(struct json_doc *d, const struct kind *k, const struct json *o)
{
    static const char *const paths[] = {"template", "spec.template", "spec.jobTemplate",
                                        "spec.jobTemplate.spec.template"};
    bool has = false;
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        has |= visit_template(d, json_at(o, paths[i]));
    for (struct json_iterator i = json_iterate(json_at(o, "spec.volumeClaimTemplates")); json_next(&i);)
        has |= visit_template(d, i.value);
    for (struct json_iterator i = json_iterate(json_get(json_at(o, k->pod_spec), "volumes")); json_next(&i);)
        has |= visit_template(d, json_at(i.value, "ephemeral.volumeClaimTemplate"));
    return has;
}

void release_keep_nulls(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old)
{
    const struct kind *k = verb_stored_kind(v);
    if (k->pod_spec != NULL &&
        (old != NULL ? visit_templates(NULL, k, old) : !release_serves(&v->release, NULL_TIMES_UNTIL)))
        (void)visit_templates(d, k, o); /* which has it now */
}

void release_default(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old)
{
    if (v->kind != &kind_statefulset || !release_serves(&v->release, MAX_UNAVAILABLE_SINCE))
        return;

    struct json *rolling = json_at(o, ROLLING_UPDATE);
    const struct json *was = json_at(old, ROLLING_UPDATE);
    const bool lacked = was != NULL && json_get(was, "maxUnavailable") == NULL;
    if (rolling != NULL && json_get(rolling, "maxUnavailable") == NULL && !lacked &&
        slice_is(json_string_at(o, "spec.updateStrategy.type"), "RollingUpdate") &&
        !slice_is(json_string_at(o, "spec.podManagementPolicy"), "Parallel"))
        json_set_int(d, rolling, "maxUnavailable", 1);
}
