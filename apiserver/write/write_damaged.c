/* Writes that meet a damaged object: as their target, or as a part of admission. write.c calls it. */
#include "common/base.h"

#include "apiserver/auth/auth.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/cache/stored.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/fields.h"

static void respond_deleted(struct api_request *r)
{
    SCOPED(buf_release) struct buf text = {0};
    status_deleted(r->route.kind, buf_slice(&r->write->name), SLICE(""), &text);
    request_answer(r, 200, "application/json", buf_slice(&text));
}

static void deleted(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    if (status != 0)
        request_fail_store(r, status, why);
    else if (call->txn.succeeded)
        respond_deleted(r);
    else if (write_tries_again(r)) /* it may have been repaired */
        write_load_from_store(r);
}

static int check_unsafe_delete(struct api_request *r)
{
    struct ruling ruling = {.brief = true};
    failure_release(&r->failure);
    const int code = authorize_verb(r->api->authorizer, &r->user, &r->route, &r->x->request,
                                    "unsafe-delete-ignore-read-errors", &ruling, &r->failure);
    ruling_release(&ruling);
    return code;
}

static void delete_target(struct api_request *r)
{
    const struct write *w = r->write;
    const struct kv_span span = {buf_slice(&w->key), {NULL, 0}};
    struct kv_compare same = {.span = span, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = w->revision};
    struct kv_op op = {.kind = KV_OP_DELETE, .delete = {.span = span}};
    const struct kv_txn txn = {.compares = &same, .compare_count = 1, .success = &op, .success_count = 1};
    store_txn(r->api->store, &request_op(r, deleted)->call, &txn, STORE_TIMEOUT_MS);
}

void write_damaged_target(struct api_request *r, int64_t revision)
{
    struct write *w = r->write;
    w->revision = revision;
    if (!w->ignores_read_error || check_unsafe_delete(r) != 0)
        request_fail(r);
    else
        request_confirm(r, w->dry_run ? respond_deleted : delete_target);
}

void write_refuse_readable(struct api_request *r)
{
    if (r->write->from_cache) { /* the store may have another value */
        write_load_from_store(r);
        return;
    }

    SCOPED(buf_release) struct buf resource = {0};
    const struct slice name = buf_slice(&r->write->name);
    kind_resource_text(r->route.kind, &resource);
    if (check_unsafe_delete(r) == 0) {
        failure_about(&r->failure, r->route.kind, name);
        r->failure.details_kind = r->route.kind->plural;
        failure_set(&r->failure, ERR_CONFLICT,
                    "Operation cannot be fulfilled on %s \"%.*s\": unsafe deletion is not allowed because the object "
                    "is decodable from storage",
                    resource.data, SLICE_ARGS(name));
    }
    request_fail(r);
}

bool write_namespace_is_damaged(const struct api_request *r)
{
    return map_get(watch_cache_damaged(api_cache_of(r->api, &kind_namespace)), r->route.namespace) != NULL;
}

/* The cluster must keep running, and an administrator must be able to repair it. */
static bool is_exempt(const struct api_request *r, const struct kind *guard)
{
    const struct kind *k = r->route.kind;
    const bool is_component = slice_has_prefix(r->user.name, SLICE("system:")) &&
                              !slice_has_prefix(r->user.name, SLICE("system:serviceaccount:"));
    if (k == &kind_pod && r->write->creating)
        return false;
    if (guard->namespaced && r->write->kind == WRITE_DELETE)
        return true;
    return is_component || k == &kind_lease || k->never_stored || strcmp(k->group, "admissionregistration.k8s.io") == 0;
}

static bool applies(const struct api_request *r, const struct kind *guard, struct slice key)
{
    if (!guard->namespaced && guard != &kind_namespace)
        return true;
    return r->route.kind->namespaced && slice_equal(slice_cut(&key, '/'), r->route.namespace);
}

/* Sets r->failure and returns true if a damaged object of `k` matters. */
static bool refuse_for(struct api_request *r, const struct kind *k,
                       bool (*matters)(const struct api_request *r, const struct kind *k, struct slice key))
{
    const struct map *all = watch_cache_damaged(api_cache_of(r->api, k));
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(all, &at)) != NULL;) {
        if (!matters(r, k, bytes_slice(e->value)))
            continue;
        SCOPED_TEXT char *text = stored_key_text(k, bytes_slice(e->value));
        failure_set(&r->failure, ERR_CORRUPT,
                    "admission needs the stored object %s, which is corrupt; repair or delete it", text);
        basis_range(&r->basis, api_cache_of(r->api, k), SLICE(""), BASIS_WIDE);
        return true;
    }
    return false;
}

bool write_lacks_budget(struct api_request *r) { return refuse_for(r, &kind_poddisruptionbudget, applies); }

enum stage_end write_check_guards(struct api_request *r)
{
    static const struct kind *const guards[] = {
        &kind_namespace,
        &kind_resourcequota,
        &kind_limitrange,
        &kind_mutatingwebhookconfiguration,
        &kind_validatingwebhookconfiguration,
        &kind_mutatingadmissionpolicy,
        &kind_mutatingadmissionpolicybinding,
        &kind_validatingadmissionpolicy,
        &kind_validatingadmissionpolicybinding,
    };
    const struct map **damaged = r->api->damaged_guards;
    _Static_assert(ARRAY_LEN(guards) == ARRAY_LEN(r->api->damaged_guards), "one for each");
    for (size_t i = 0; i < ARRAY_LEN(guards); i++) {
        if (damaged[i] == NULL)
            damaged[i] = watch_cache_damaged(api_cache_of(r->api, guards[i]));
        if (damaged[i]->size > 0 && !is_exempt(r, guards[i]) && refuse_for(r, guards[i], applies))
            return STAGE_REFUSED;
    }
    return STAGE_DONE;
}

static bool anywhere(const struct api_request *r, const struct kind *holder, struct slice key)
{
    (void)r;
    (void)holder;
    (void)key;
    return true;
}

static bool assigns(const struct write *w, const char *path)
{
    const struct json *old = json_at(w->tree, path), *now = json_at(w->result.object, path);
    return json_size(now) > 0 && (old == NULL || !json_same(old, now));
}

static bool unprotects_claim(const struct write *w)
{
    static const char finalizer[] = "kubernetes.io/pvc-protection";
    return json_has(json_at(w->tree, "metadata.finalizers"), finalizer) &&
           !json_has(json_at(w->result.object, "metadata.finalizers"), finalizer);
}

enum stage_end write_check_holders(struct api_request *r)
{
    const struct kind *k = r->route.kind;
    const struct write *w = r->write;
    bool refused = false;
    if (w->kind == WRITE_DELETE || w->creating)
        return STAGE_DONE;
    if (k == &kind_persistentvolumeclaim)
        refused = unprotects_claim(w) && refuse_for(r, &kind_pod, applies);
    else if (k == &kind_service)
        refused = assigns(w, "status.loadBalancer.ingress") && refuse_for(r, k, anywhere);
    else if (k == &kind_node)
        refused = assigns(w, "spec.podCIDRs") && refuse_for(r, k, anywhere);
    return refused ? STAGE_REFUSED : STAGE_DONE;
}
