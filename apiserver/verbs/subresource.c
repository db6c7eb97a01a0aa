#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/patch/patch.h"
#include "apiserver/fields/user.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/verbs/managed/apply.h"
#include "apiserver/verbs/resize.h"
#include "apiserver/verbs/subresource.h"
#include "common/env/clock.h"
#include "common/kube/selector.h"

#include <inttypes.h>
#include <stdio.h>

enum part_metadata {
    METADATA_NEW,  /* as on the object itself */
    METADATA_KEPT, /* see keep_metadata */
    METADATA_OLD,  /* all of it stays */
};

/* An endpoint that writes a part of the object. */
struct part {
    const char *subresource;
    const char *const *paths; /* what it writes; ends with NULL */
    enum part_metadata metadata;
    bool counts; /* metadata.generation */
    void (*take)(struct json_doc *d, struct json *to,
                 const struct json *from); /* what paths cannot say; NULL: nothing */
    void (*check)(struct check *c, const struct json *o, const struct json *old);
};

/* ---- ephemeral containers ---- */

static void check_ephemeral(struct check *c, const struct json *o, const struct json *old)
{
    struct json_iterator i = json_iterate(json_at(old, "spec.ephemeralContainers"));
    struct elements asked;
    if (json_get(json_at(old, "metadata.annotations"), "kubernetes.io/config.mirror") != NULL)
        check_fail(c, CHECK_FORBIDDEN, NULL, "static pods do not support ephemeral containers");
    elements_init(&asked, json_at(o, "spec.ephemeralContainers"), "name");
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name");
        const struct json *now = elements_get(&asked, name);
        if (now == NULL || !json_equal(now, i.value))
            check_fail_at(c, "spec.ephemeralContainers", CHECK_FORBIDDEN, NULL,
                          "existing ephemeral containers \"%.*s\" may not be %s\n", SLICE_ARGS(name),
                          now == NULL ? "removed" : "changed");
    }
    elements_release(&asked);
}

/* ---- the table ---- */

static const char *const status_paths[] = {"status", NULL};
static const char *const spec_paths[] = {"spec", NULL};
static const char *const ephemeral_paths[] = {"spec.ephemeralContainers", NULL};
static const char *const no_paths[] = {NULL};

static const struct part parts[] = {
    {"status", status_paths, METADATA_KEPT, false, NULL, NULL},
    {"finalize", spec_paths, METADATA_NEW, false, NULL, NULL},
    {"ephemeralcontainers", ephemeral_paths, METADATA_OLD, true, NULL, check_ephemeral},
    {"resize", no_paths, METADATA_OLD, true, resize_take, resize_check},
};

static const struct part *part_of(const struct verb_facts *v)
{
    for (size_t i = 0; i < ARRAY_LEN(parts) && v->subresource != NULL; i++)
        if (strcmp(parts[i].subresource, v->subresource) == 0)
            return &parts[i];
    return NULL;
}

static void take_path(struct json_doc *d, struct json *to, const struct json *from, const char *path)
{
    const char *dot = strrchr(path, '.');
    char parent[64] = "";
    if (dot != NULL)
        (void)snprintf(parent, sizeof parent, "%.*s", (int)(dot - path), path); /* the table's are short */
    struct json *into = dot == NULL ? to : json_ensure_object(d, to, parent);
    member_keep(d, into, dot == NULL ? from : json_at(from, parent), dot == NULL ? path : dot + 1);
}

static const struct {
    enum kept_metadata flag;
    const char *name;
} keepable[] = {{KEPT_LABELS, "labels"}, {KEPT_OWNERS, "ownerReferences"}, {KEPT_FINALIZERS, "finalizers"}};

static void keep_metadata(const struct kind *k, struct json_doc *d, struct json *o, const struct json *old)
{
    for (size_t i = 0; i < ARRAY_LEN(keepable); i++)
        if (k->status_keeps & keepable[i].flag)
            member_keep(d, json_get(o, "metadata"), json_get(old, "metadata"), keepable[i].name);
    if (k->status_keeps == KEPT_ALL)
        member_keep(d, json_get(o, "metadata"), json_get(old, "metadata"), "annotations");
}

void subresource_complete(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old)
{
    const struct part *p = part_of(v);
    struct json *metadata = json_get(o, "metadata");
    if (v->subresource == NULL || (p != NULL && p->metadata != METADATA_KEPT))
        return;

    for (size_t i = 0; i < ARRAY_LEN(keepable); i++)
        if (json_get(metadata, keepable[i].name) == NULL)
            member_keep(d, metadata, json_get(old, "metadata"), keepable[i].name);
}

/* The root of a schema may take members that no table has. */
static void keep_members(struct json_doc *d, struct json *o, const struct json *made)
{
    struct json_iterator i = json_iterate(o);
    while (json_next(&i))
        if (json_get_slice(made, i.key) == NULL)
            json_iterator_remove(&i);
    i = json_iterate(made);
    while (json_next(&i))
        if (!slice_is(i.key, "metadata"))
            json_set_slice(d, o, i.key, json_share(d, i.value));
}

/* Is it one whole member of the object that is written? Then the others are taken from the old one, and that is all. */
static bool writes_a_member(const struct part *p, const struct kind *stored)
{
    return p->take == NULL && stored->type->rules == NULL && p->paths[0] != NULL && p->paths[1] == NULL &&
           strchr(p->paths[0], '.') == NULL;
}

void subresource_keep(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old)
{
    const struct part *p = part_of(v);
    const struct kind *stored = v->stored == NULL ? v->kind : v->stored;
    if (v->subresource != NULL && stored->keep != NULL) { /* the kind knows better */
        char now[TIME_TEXT_MAX];
        time_format(v->now_us, 0, now);
        stored->keep(d, o, old, v->subresource, now);
        keep_metadata(stored, d, o, old);
        return;
    }
    if (p == NULL) {
        if (kinds_subresource(v->kind, SLICE("status")) != NULL)
            member_keep(d, o, old, "status");
        return;
    }
    struct json *made = writes_a_member(p, stored) ? NULL : json_share(d, old);
    for (size_t i = 0; made != NULL && p->paths[i] != NULL; i++)
        take_path(d, made, o, p->paths[i]);
    if (p->take != NULL)
        p->take(d, made, o);
    for (const struct field *f = type_fields(stored->type); f->name != NULL; f++)
        if (strcmp(f->name, "metadata") != 0 && (made != NULL || strcmp(f->name, p->paths[0]) != 0))
            member_keep(d, o, made != NULL ? made : old, f->name);
    if (stored->type->rules != NULL)
        keep_members(d, o, made);
    if (p->metadata == METADATA_OLD || stored->type->rules != NULL) {
        const struct json *given = json_share(d, json_get(o, "metadata")); /* its managedFields may be done */
        member_keep(d, o, old, "metadata");
        member_keep(d, json_get(o, "metadata"), given, "managedFields");
    }
    if (p->metadata == METADATA_KEPT)
        keep_metadata(stored, d, o, old);
}

/* A list can still be emptied with []. The scheduler withdraws its own claim if the pod gets a node that needs none. */
static void keep_claim_statuses(const struct user *u, struct json_doc *d, struct json *status, const struct json *old)
{
    member_keep_omitted(d, status, old, "resourceClaimStatuses");
    if (json_size(json_get(status, "resourceClaimStatuses")) == 0)
        (void)json_remove(status, "resourceClaimStatuses"); /* absent is as good */
    if (u == NULL || !slice_is(u->name, "system:kube-scheduler"))
        member_keep_omitted(d, status, old, "extendedResourceClaimStatus");
}

void subresource_prepare(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old)
{
    const struct part *p = v->kind == &kind_pod ? part_of(v) : NULL;
    if (p != NULL && p->paths == status_paths)
        keep_claim_statuses(v->user, d, json_ensure_object(d, o, "status"), json_get(old, "status"));
    if (p != NULL && p->take == resize_take)
        fill_pod_resources(d, json_get(o, "spec"));
}

/* Nodes and the controllers have no other status to send. Refusing it would freeze the object. */
static bool reports_facts(const struct user *u)
{
    return u != NULL && (slice_has_prefix(u->name, SLICE("system:node:")) || slice_is(u->name, "system:kube-controller-manager"));
}

/* An error that the stored status already has does not count. */
static void check_status(const struct kind *k, struct check *c, const struct json *o, const struct json *old)
{
    struct check now = {0}, before = {0};
    k->check_status(&now, o, old);
    if (now.count > 0)
        k->check_status(&before, old, old);
    check_forgive(&now, &before);
    check_take(c, &now);
    check_clear(&now);
    check_clear(&before);
}

void subresource_check(const struct verb_facts *v, struct check *c, const struct json *o, const struct json *old)
{
    const struct part *p = part_of(v);
    if (p != NULL && p->check != NULL)
        p->check(c, o, old);
    if (v->kind->check_status != NULL && p != NULL && p->paths == status_paths && !reports_facts(v->user))
        check_status(v->kind, c, o, old);
    if (v->kind->check_subresource_metadata != NULL && p != NULL && p->metadata != METADATA_OLD)
        v->kind->check_subresource_metadata(c, o, old);
}

bool subresource_counts(const struct verb_facts *v)
{
    const struct part *p = part_of(v);
    bool own = v->kind->keep != NULL && v->subresource != NULL && strcmp(v->subresource, "scale") != 0;
    bool binds = v->subresource != NULL && strcmp(v->subresource, "binding") == 0;
    return p == NULL ? !own && !binds : p->counts;
}

/* ---- binding ---- */

static void set_scheduled(const struct verb_facts *v, struct json_doc *d, struct json *o)
{
    struct json *status = json_ensure_object(d, o, "status"), *conditions = json_get(status, "conditions");
    char now[TIME_TEXT_MAX];
    time_format(v->now_us, 0, now);
    (void)json_remove(status, "nominatedNodeName"); /* most pods have none */
    if (conditions == NULL) {
        json_set(d, status, "conditions", json_new_array(d));
        conditions = json_get(status, "conditions");
    }
    struct json *made = json_new_object(d);
    json_set_str(d, made, "type", "PodScheduled");
    json_set_str(d, made, "status", "True");
    json_set_str(d, made, "lastTransitionTime", now);
    struct json_iterator i = json_iterate(conditions);
    while (json_next(&i)) {
        if (slice_is(json_string_at(i.value, "type"), "PodScheduled")) {
            json_replace_element(conditions, i.position - 1, made);
            return;
        }
    }
    json_append(conditions, made);
}

static void take_metadata(struct json_doc *d, struct json *pod, const struct json *binding)
{
    static const char *const maps[] = {"annotations", "labels"};
    struct json *metadata = json_ensure_object(d, pod, "metadata");
    for (size_t i = 0; i < ARRAY_LEN(maps); i++) {
        const struct json *given = json_get(json_get(binding, "metadata"), maps[i]);
        if (json_size(given) > 0)
            json_set(d, metadata, maps[i], patch_merge(d, json_get(metadata, maps[i]), given));
    }
}

/* The conflict names the subresource. `why` follows the pod's name. */
static int refuse_binding(const struct verb_facts *v, struct failure *f, const char *why)
{
    f->details_kind = "pods/binding";
    failure_about(f, v->kind, v->name);
    return failure_set(f, ERR_CONFLICT, "Operation cannot be fulfilled on pods/binding \"%.*s\": pod %.*s %s",
                       SLICE_ARGS(v->name), SLICE_ARGS(v->name), why);
}

static int check_bindable(const struct verb_facts *v, const struct json *pod, struct failure *f)
{
    const struct slice bound = json_string_at(pod, "spec.nodeName");
    if (json_at(pod, "metadata.deletionTimestamp") != NULL)
        return refuse_binding(v, f, "is being deleted, cannot be assigned to a host");
    if (json_size(json_at(pod, "spec.schedulingGates")) > 0)
        return refuse_binding(v, f, "has non-empty .spec.schedulingGates");
    if (bound.size == 0)
        return 0;

    char *why = mem_printf("is already assigned to node \"%.*s\"", SLICE_ARGS(bound));
    const int code = refuse_binding(v, f, why);
    mem_free(why);
    return code;
}

/* A scheduler names the pod that it has decided on. */
static int binding_preconditions(const struct verb_facts *v, const struct json *binding, const struct json *pod,
                                 int64_t revision, struct failure *f)
{
    const struct slice name = json_string_at(binding, "metadata.name"), uid = json_string_at(binding, "metadata.uid"),
                       version = json_string_at(binding, "metadata.resourceVersion");
    if (name.size > 0 && !slice_equal(name, v->name))
        return failure_set(f, ERR_BAD_REQUEST, "name in URL does not match name in Binding object");
    if (uid.size > 0 && !slice_equal(uid, json_string_at(pod, "metadata.uid")))
        return failure_conflict_with(f, v->kind, v->name,
                                     ": Precondition failed: UID in precondition: %.*s, UID in object meta: %.*s",
                                     SLICE_ARGS(uid), SLICE_ARGS(json_string_at(pod, "metadata.uid")));
    return version.size == 0 ? 0 : verb_preconditions(v, pod, revision, SLICE(""), version, f);
}

int verb_bind(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
              const struct json *body, struct verb_result *ret, struct failure *f)
{
    struct json *binding = NULL;
    struct err why;
    if (schema_decode(d, kind_binding.type, body, v->strict, &binding, &why) != 0)
        return decode_failure(f, &kind_binding, &why);
    schema_check(&f->check, kind_binding.type, binding);
    if (f->check.count > 0)
        return failure_invalid(f, &kind_binding, v->name);
    int code = binding_preconditions(v, binding, old, old_revision, f);
    if (code == 0)
        code = check_bindable(v, old, f);
    if (code != 0)
        return code;

    const struct slice node = json_string_at(binding, "target.name");
    struct json *o = json_share(d, old);
    json_set_string(d, json_ensure_object(d, o, "spec"), "nodeName", node);
    admission_binding(v, d, binding);
    take_metadata(d, o, binding);
    v->kind->check_subresource_metadata(&f->check, o, old); /* Kubernetes omits this, but the effect on a node is the same */
    if (f->check.count > 0)
        return failure_invalid(f, &kind_binding, v->name);
    set_scheduled(v, d, o);
    return verb_store(v, d, o, old, ret, f);
}

/* ---- scale ---- */

static const struct scale_paths usual_paths = {"spec.replicas", "status.replicas", "spec.selector"};
static const struct scale_paths *paths_of(const struct kind *k) { return k->scale == NULL ? &usual_paths : k->scale; }

/* A selector is a text, a bare map of labels (its row says so) or a label selector. */
static void selector_of(const struct json *object, const struct kind *k, struct json_doc *d, struct buf *out)
{
    const char *path = paths_of(k)->selector;
    const struct json *own = path == NULL ? NULL : json_at(object, path);
    const struct type *t = k->type;
    const struct field *f = NULL;
    struct selector parsed = {0};
    if (json_type(own) == JSON_STRING) {
        buf_append_slice(out, json_string(own));
        return;
    }
    for (struct slice rest = slice_str(path); rest.data != NULL && t != NULL;) {
        f = schema_field(t, slice_cut(&rest, '.'));
        t = f == NULL ? NULL : f->object;
    }
    struct json *wrapped = json_share(d, own);
    if (own != NULL && f != NULL && f->shape == FIELD_MAP) {
        wrapped = json_new_object(d);
        json_set(d, wrapped, "matchLabels", json_share(d, own));
    }
    if (selector_from_json(wrapped, &parsed, NULL) == 0)
        selector_print(&parsed, out);
    selector_release(&parsed);
}

int scale_of(const struct json *object, const struct kind *k, int64_t revision, struct json_doc *d, struct json **ret)
{
    static const char *const copied[] = {"name", "namespace", "uid", "creationTimestamp"};
    const struct scale_paths *paths = paths_of(k);
    struct json *s = json_new_object(d);
    char text[24];
    struct buf selector = {0};
    json_set_str(d, s, "kind", "Scale");
    json_set_str(d, s, "apiVersion", "autoscaling/v1");
    struct json *meta = json_ensure_object(d, s, "metadata");
    for (size_t i = 0; i < ARRAY_LEN(copied); i++)
        member_keep(d, meta, json_get(object, "metadata"), copied[i]);
    (void)snprintf(text, sizeof text, "%" PRId64, revision); /* fits */
    json_set_str(d, meta, "resourceVersion", text);
    json_set_int(d, json_ensure_object(d, s, "spec"), "replicas",
                 json_int_at(object, paths->replicas, k->scale == NULL ? 1 : 0));
    json_set_int(d, json_ensure_object(d, s, "status"), "replicas", json_int_at(object, paths->status_replicas, 0));
    selector_of(object, k, d, &selector);
    if (selector.size > 0)
        json_set_string(d, json_ensure_object(d, s, "status"), "selector", buf_slice(&selector));
    buf_release(&selector);
    *ret = s;
    return 0;
}

void scale_set_replicas(struct json_doc *d, struct json *o, const struct kind *k, int64_t replicas)
{
    const char *path = paths_of(k)->replicas, *dot = strrchr(path, '.');
    char parent[256] = "";
    if (dot != NULL)
        (void)snprintf(parent, sizeof parent, "%.*s", (int)(dot - path), path); /* a longer path is no table's */
    json_set_int(d, dot == NULL ? o : json_ensure_object(d, o, parent), dot == NULL ? path : dot + 1, replicas);
}

bool scale_lacks_replicas(const struct json *object, const struct kind *k)
{
    return k->scale != NULL && k->versions != NULL && json_at(object, k->scale->replicas) == NULL;
}

static void check_count(struct check *c, const char *path, const struct json *o, const struct json *old)
{
    const struct json *v = json_at(o, path);
    int64_t count = 0;
    if (v == NULL || json_equal(v, json_at(old, path)))
        return;
    char *field = mem_printf(".%s", path);
    struct buf text = {0};
    go_text(v, &text);
    if (!json_int(v, &count))
        check_fail_shown(c, field, CHECK_INVALID, "0", "%s accessor error: %.*s is of the type %s, expected int64", field,
                         SLICE_ARGS(buf_slice(&text)), json_type(v) == JSON_NUMBER ? "float64" : go_type_word(v));
    else if (count < 0)
        check_fail_at(c, field, CHECK_INVALID, v, "should be a non-negative integer");
    else if (count > INT32_MAX)
        check_fail_at(c, field, CHECK_INVALID, v, "should be less than or equal to %d", INT32_MAX);
    buf_release(&text);
    mem_free(field);
}

void scale_check_object(const struct kind *k, struct check *c, const struct json *o, const struct json *old)
{
    if (k->scale == NULL || k->versions == NULL)
        return;
    check_count(c, k->scale->replicas, o, old);
    check_count(c, k->scale->status_replicas, o, old);
}

static int read_scale(const struct verb_facts *v, struct json_doc *d, const struct json *scale, struct json **ret,
                      struct failure *f)
{
    struct err why;
    if (schema_decode(d, kind_scale.type, scale, v->strict, ret, &why) != 0)
        return decode_failure(f, &kind_scale, &why);
    schema_check_member(&f->check, kind_scale.type, "spec", *ret); /* its metadata is not stored */
    if (f->check.count > 0)
        return failure_invalid(f, &kind_scale, v->name);
    struct slice name = json_string_at(*ret, "metadata.name");
    if (name.size > 0 && !slice_equal(name, v->name))
        return failure_set(f, ERR_BAD_REQUEST,
                           "the name of the object (%.*s) does not match the name on the URL (%.*s)", SLICE_ARGS(name),
                           SLICE_ARGS(v->name));
    return 0;
}

/* Go leaves out a count of zero, so it has no owner. */
static void drop_zero_replicas(struct json *scale)
{
    if (json_int_at(scale, "spec.replicas", 0) == 0)
        (void)json_remove(json_get(scale, "spec"), "replicas"); /* absent is as good */
}

/* The Scale of `old` with the owners of its replicas. */
static struct json *tracked_scale(const struct verb_facts *v, struct json_doc *d, const struct json *old,
                                  int64_t old_revision)
{
    struct json *scale = NULL, *list = managed_of_scale(d, json_at(old, "metadata.managedFields"), v->kind);
    scale_of(old, v->kind, old_revision, d, &scale);
    drop_zero_replicas(scale);
    if (list != NULL)
        json_set(d, json_get(scale, "metadata"), "managedFields", list);
    return scale;
}

static struct managed_writer scale_writer(const struct verb_facts *v)
{
    return (struct managed_writer){&kind_scale, &kind_scale, v->manager, v->subresource, v->now_us, NULL};
}

/* `applied`: the managedFields of `scale` are done. */
static int write_scale(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                       const struct json *scale, bool applied, struct verb_result *ret, struct failure *f)
{
    struct json *s = NULL;
    int code = read_scale(v, d, scale, &s, f);
    if (code == 0 && json_string_at(s, "metadata.name").size == 0)
        return failure_set(f, ERR_BAD_REQUEST,
                           "the name of the object (%.*s based on URL) was undeterminable: name must be provided",
                           SLICE_ARGS(v->name));
    if (code == 0)
        code = verb_preconditions(v, old, old_revision, json_string_at(s, "metadata.uid"), verb_revision_of(s), f);
    if (code != 0)
        return code;
    const struct json *live = tracked_scale(v, d, old, old_revision);
    const struct managed_writer w = scale_writer(v);
    const int64_t replicas = json_int_at(s, "spec.replicas", 0);
    drop_zero_replicas(s);
    if (!applied)
        managed_record(d, &w, live, s);
    struct json *o = json_share(d, old), *metadata = json_ensure_object(d, o, "metadata");
    struct json *list = managed_from_scale(d, json_get(metadata, "managedFields"), v->kind,
                                           json_at(s, "metadata.managedFields"),
                                           replicas != json_int_at(live, "spec.replicas", 0));
    (void)json_remove(metadata, "managedFields"); /* absent is as good */
    if (list != NULL)
        json_set(d, metadata, "managedFields", list);
    scale_set_replicas(d, o, v->kind, replicas);
    return verb_replace(v, d, old, old_revision, o, true, ret, f);
}

int verb_scale(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
               const struct json *scale, struct verb_result *ret, struct failure *f)
{
    return write_scale(v, d, old, old_revision, scale, false, ret, f);
}

int verb_scale_patch(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                     enum patch_type type, const struct json *patch, bool force, struct verb_result *ret,
                     struct failure *f)
{
    const struct apply_options options = {scale_writer(v), v->namespace, v->name, force};
    const bool lacked = scale_lacks_replicas(old, v->kind);
    struct json *scale = NULL, *patched = NULL;
    int code;
    patch = strict_once(v->strict, d, patch);
    if (type == PATCH_TYPE_APPLY) {
        code = apply_config(&options, d, tracked_scale(v, d, old, old_revision), patch, &patched, f);
    } else {
        scale_of(old, v->kind, old_revision, d, &scale);
        if (lacked)
            json_set_int(d, json_get(scale, "spec"), "replicas", INT32_MIN); /* shows whether the patch sets them */
        code = patch_tree(d, type, kind_scale.type, scale, patch, &patched, f);
    }
    if (code == 0 && lacked && json_int_at(patched, "spec.replicas", INT32_MIN) == INT32_MIN)
        return failure_set(f, ERR_BAD_REQUEST, "the spec replicas field \".%s\" cannot be empty",
                           v->kind->scale->replicas);
    return code != 0 ? code : write_scale(v, d, old, old_revision, patched, type == PATCH_TYPE_APPLY, ret, f);
}
