/* Runs the stages of a write. core.c starts it.
 *
 *   load ─▶ change ─▶ webhooks ─▶ validate ─▶ admit ─▶ webhooks ─▶ convert ─▶ reserve ─▶ commit ─▶ respond
 *     ▲       │ rejected on a cached copy: load from the store                             │ conflict
 *     └───────┴────────────────────────────────────────────────────────────────────────────┘
 *
 * Each stage completes, waits or responds. The decisions are pure (verbs.h, admission.h). The first attempt uses the
 * cached object, but a rejection is always confirmed by the store. The preconditions of the transaction are a list of
 * conditions (write_commit.c), each of which handles its own failure. A custom resource is in the client's version from
 * `load` to `convert`.
 *
 * A row of pure stages runs as one job (request/job.h) if it is heavy. A pure stage changes only the request, and reads
 * the cluster through its view. */
#include "common/base.h"

#include "apiserver/audit/audit.h"
#include "apiserver/auth/auth.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/explain/explain.h"
#include "apiserver/fields/convert.h"
#include "apiserver/request/damaged.h"
#include "apiserver/request/encrypted.h"
#include "apiserver/verbs/admission/object_warnings.h"
#include "apiserver/verbs/admission/unsupported_fields.h"
#include "apiserver/write/device_rights.h"
#include "apiserver/write/write.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/storage_migration.h"
#include "common/kube/names.h"
#include "common/mem.h"

void write_free(struct write *w)
{
    if (w == NULL)
        return;
    expiry_leave(w);
    quota_leave(w);
    versions_release(&w->versions);
    view_release(w);
    buf_release(&w->unread);
    buf_release(&w->key);
    buf_release(&w->old);
    buf_release(&w->name);
    buf_release(&w->manager);
    buf_release(&w->start);
    buf_release(&w->next_page);
    buf_release(&w->budget.key);
    buf_release(&w->budget.bytes);
    buf_release(&w->result.bytes);
    if (w->claims != NULL)
        map_release(&w->claims->taken);
    mem_free(w->claims);
    mem_free(w->classes);
    for (size_t i = 0; i < w->target_count; i++)
        cached_unref(w->targets[i]);
    mem_free(w->targets);
    arena_clear(&w->memory);
    json_doc_free(w->mutated);
    selection_release(&w->selection);
    mem_free(w);
}

void write_interrupt(struct api_request *r)
{
    write_attempt_release(r);
    if (r->write != NULL && r->write->target_next > 0) {
        versions_release(&r->write->versions); /* its CRD may have changed */
        return;
    }
    write_free(r->write);
    r->write = NULL;
}

static void facts_make(struct api_request *r)
{
    struct verb_facts *v = &r->write->facts;
    struct random *random = &r->api->env->random;
    char uid[UUID_TEXT_SIZE];
    random_uuid(random, uid);
    *v = (struct verb_facts){
        .release = r->api->release,
        .kind = r->route.kind,
        .stored = kind_hub(r->route.kind),
        .versions = &r->write->versions,
        .subresource = r->route.sub == NULL ? NULL : r->route.sub->name,
        .namespace = r->route.namespace,
        .name = r->write->kind == WRITE_CREATE ? r->route.name : buf_slice(&r->write->name),
        .manager = r->write->manager.data,
        .now_us = clock_wall_ms(&r->api->env->clock) * 1000,
        .strict = &r->strict,
        .user = &r->user,
        .drafts = true,
        .view = &r->write->view,
        .notes = &r->notes,
        .remarks = audit_remarks(r),
    };
    if (r->write->claims != NULL) {
        struct service_networks *n = &r->write->claims->networks;
        service_cidrs_consult(r);
        *n = r->api->service_networks;
        n->more = arena_dup(&r->write->memory, n->more, n->more_count * sizeof *n->more);
        r->write->allocator = (struct allocator){.networks = n,
                                                 .seed = random_u64(random),
                                                 .taken = claim_is_taken,
                                                 .data = r->write,
                                                 .asked = &r->write->claims->asked};
        r->write->claims->asked.count = 0;
        v->allocator = &r->write->allocator;
    }
    memcpy(v->uid, uid, sizeof uid);
    name_suffix(random, v->suffix);
    if (r->same_identity != NULL) {
        memcpy(v->uid, r->same_identity->uid, sizeof v->uid);
        memcpy(v->suffix, r->same_identity->suffix, sizeof v->suffix);
        r->same_identity = NULL;
    }
}

static void load_done(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    r->write->outdated = status == 0 && call->outdated;
    if (status != 0)
        request_fail_store(r, status, why);
    else if (call->range.kv_count == 0)
        write_decide(r, (struct slice){NULL, 0}, 0);
    else
        write_decide(r, call->range.kvs[0].value, call->range.kvs[0].mod_revision);
}

/* A write that leaves the cached object as it is need not be decided again if the store has that very object. */
static void no_op_checked(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    const struct write *w = r->write;
    const struct kv *stored = status == 0 && call->range.kv_count > 0 ? call->range.kvs : NULL;
    if (stored != NULL && !call->outdated && stored->mod_revision == w->revision &&
        slice_equal(stored->value, buf_slice(&w->result.bytes)))
        write_reserve_again(r);
    else
        load_done(r, call, status, why);
}

static void read_stored(struct api_request *r,
                        void (*done)(struct api_request *r, struct store_call *call, int status, const struct err *why))
{
    struct kv_range range = {.span = {buf_slice(&r->write->key), {NULL, 0}}};
    r->write->from_cache = false;
    struct store_op *op = request_op(r, done);
    op->is_current = true;
    store_range(r->api->store, &op->call, &range, STORE_TIMEOUT_MS);
}

void write_load_from_store(struct api_request *r) { read_stored(r, load_done); }

void write_load_fresh(struct api_request *r, int status)
{
    if (status != 0)
        request_fail_wait(r, status);
    else
        request_confirm(r, write_load_from_store);
}

struct slice write_cache_key(const struct api_request *r)
{
    return slice_from(buf_slice(&r->write->key), strlen("/registry/") + strlen(r->route.kind->storage_prefix) + 1);
}

void write_load(struct api_request *r)
{
    struct watch_cache *c = stored_cache(r);
    /* The cache has converted and defaulted a custom resource, which is no start for another version. */
    const bool fits = kind_hub(r->route.kind) == kinds_stored(r->route.kind);
    struct cached *o;
    /* A dry run has no transaction that would show the object to be stale. */
    if (!fits || r->write->dry_run || !watch_cache_synced(c) ||
        watch_cache_get(c, write_cache_key(r), &o) != CACHE_FOUND) {
        write_load_from_store(r);
        return;
    }
    SCOPED(buf_release) struct buf stored = {0};
    unsplice_revision(bytes_slice(o->json), &stored);
    r->write->from_cache = true;
    write_decide(r, buf_slice(&stored), o->revision);
}

/* A rejection is final only if the object came from the store, not from the cache. */
static void refuse(struct api_request *r)
{
    if (conversion_waits(r) || view_waits(r))
        return;
    if (!r->write->from_cache) {
        request_fail(r);
        return;
    }
    failure_release(&r->failure);
    write_load_from_store(r);
}

static bool add_strict_failure(struct api_request *r)
{
    if (!r->write->strict || r->strict.count == 0)
        return false;
    SCOPED(buf_release) struct buf text = {0};
    const struct kind *k = r->route.kind;
    strict_message(&r->strict, &text);
    if (r->write->kind == WRITE_PATCH) { /* unknown fields came with the patch, but are reported for its result */
        SCOPED(buf_release) struct buf whole = {0};
        buf_printf(&whole, "strict decoding error: %s", text.data);
        patch_failure(&r->failure, r->write->patch, r->write->body, whole.data);
        return true;
    }
    failure_set(&r->failure, ERR_BAD_REQUEST,
                "%s in version \"%s\" cannot be handled as a %s: strict decoding error: %s", k->name, k->version,
                k->name, text.data);
    return true;
}

/* Decoding errors take precedence over validation errors. */
static bool refused(struct api_request *r, int code)
{
    if (r->write->strict && r->strict.count > 0)
        failure_release(&r->failure);
    return add_strict_failure(r) || code != 0;
}

static void respond_scale(struct api_request *r, int64_t revision)
{
    struct json *scale;
    SCOPED(buf_release) struct buf text = {0};
    scale_of(r->write->result.object, r->route.kind, revision, r->doc, &scale);
    json_print(scale, &text);
    request_answer(r, 200, "application/json", buf_slice(&text));
}

/* System components write what others asked for, so warnings would only fill their logs. */
static bool gets_warnings(const struct api_request *r)
{
    return !slice_has_prefix(r->user.name, SLICE("system:")) ||
           slice_has_prefix(r->user.name, SLICE("system:serviceaccount:"));
}

static void respond_explained(struct api_request *r) { write_response(r, r->write->answered); }

/* A deletion that leaves its object in place is explained with warnings. */
static bool wants_explanation(const struct api_request *r)
{
    const struct write *w = r->write;
    return w->kind == WRITE_DELETE && !w->evicting && !w->explained && w->result.action != VERB_DELETE &&
           gets_warnings(r);
}

void write_response(struct api_request *r, int64_t revision)
{
    struct write *w = r->write;
    if (w->collection) {
        collection_next(r);
        return;
    }
    if (wants_explanation(r)) {
        w->explained = true;
        w->answered = revision;
        blockers_warn(r, w->result.object, json_at(w->tree, "metadata.deletionTimestamp") != NULL, respond_explained);
        return;
    }
    if (w->kind == WRITE_BIND || w->evicting) {
        request_answer(
            r, 201, "application/json",
            SLICE("{\"kind\":\"Status\",\"apiVersion\":\"v1\",\"metadata\":{},\"status\":\"Success\",\"code\":201}\n"));
    } else if (w->kind == WRITE_SCALE || w->kind == WRITE_SCALE_PATCH) {
        respond_scale(r, revision);
    } else if (w->kind == WRITE_DELETE && w->result.answer_status) {
        SCOPED(buf_release) struct buf text = {0};
        status_deleted(r->route.kind, buf_slice(&w->name), slice_str(w->result.uid), &text);
        request_answer(r, 200, "application/json", buf_slice(&text));
    } else {
        bool pending = w->kind == WRITE_DELETE && w->options.cascades && w->result.action != VERB_DELETE;
        request_answer_object(r,
                              w->creating ? 201
                              : pending   ? 202
                                          : 200,
                              r->route.kind, buf_slice(&w->result.bytes), revision);
    }
}

/* NamespaceLifecycle, for a new object. */
static enum stage_end check_namespace(struct api_request *r, const struct json *object)
{
    if (!r->route.kind->namespaced)
        return STAGE_DONE;
    const struct cached *namespace = view_namespace(r);
    if (namespace != NULL ? !namespace->deleting : write_namespace_is_damaged(r))
        return STAGE_DONE;

    if (namespace == NULL) {
        failure_not_found(&r->failure, &kind_namespace, r->route.namespace);
    } else {
        const struct slice name = json_string_at(object, "metadata.name");
        r->failure.cause_reason = "NamespaceTerminating";
        r->failure.cause_message = "namespace is being terminated";
        r->failure.cause_field = "metadata.namespace";
        failure_forbidden(&r->failure, r->route.kind,
                          name.size > 0 ? name : json_string_at(object, "metadata.generateName"),
                          "unable to create new content in namespace %.*s because it is being terminated",
                          SLICE_ARGS(r->route.namespace));
    }
    request_fail(r);
    return STAGE_OVER;
}

/* Adds Kubernetes' warnings that apply to `object` but not to `old`. */
static void note_new_warnings(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct kind *kind = kinds_stored(r->route.kind);
    struct strict now = {.count = 0}, was = {.count = 0};
    object_warnings(kind, object, &now);
    if (now.count > 0 && old != NULL)
        object_warnings(kind, old, &was);
    for (size_t i = 0; i < now.count; i++) {
        bool warned = false;
        for (size_t k = 0; k < was.count && !warned; k++) /* both lists are short */
            warned = strcmp(now.texts[i], was.texts[k]) == 0;
        if (!warned)
            strict_note(&r->notes, mem_strdup(now.texts[i]));
    }
    strict_release(&now);
    strict_release(&was);
}

static void note(struct api_request *r, const struct json *old)
{
    const struct write *w = r->write;
    const struct json *object = w->result.object;
    if (!gets_warnings(r) || w->result.action != VERB_PUT || r->route.sub != NULL || w->kind == WRITE_DELETE)
        return;
    /* A create uses the body as it was sent, because defaulting corrects some of these settings. */
    note_new_warnings(r, w->kind == WRITE_CREATE ? w->body : object, old);
    unsupported_fields_note(kinds_stored(r->route.kind), object, old, &r->notes);
    token_note(r);
}

/* The admission checks that depend on the user. */
static int check_writer(struct api_request *r, const struct json *old)
{
    const struct json *now = r->write->result.object;
    int code = node_restriction_check(r, r->write->kind == WRITE_DELETE ? NULL : now, old);
    code = code == 0 ? signers_check(r, now, old) : code;
    code = code == 0 ? device_rights_check(r, now, old) : code;
    if (code != 0 || r->write->result.action != VERB_PUT)
        return code;
    if (r->write->kind != WRITE_DELETE) /* which only marks an object that has finalizers */
        code = escalation_check(r, now, old);
    code = code == 0 ? policy_rights_check(r, now, old) : code;
    return code == 0 ? owners_check(r, now, old) : code;
}

static bool is_new(const struct write *w) { return !w->exists; }

/* An Eviction is parsed again, because w->options may be those of its last mutation. */
static int evict_or_bind(struct api_request *r, const struct json *body)
{
    struct write *w = r->write;
    if (!w->evicting)
        return verb_bind(&w->facts, r->doc, w->tree, w->revision, body, &w->result, &r->failure);
    const int code = write_parse_eviction(r, body);
    return code != 0 ? code
                     : verb_delete(&w->facts, r->doc, w->tree, w->revision, &w->options, &w->result, &r->failure);
}

void write_change_again(struct api_request *r)
{
    buf_reset(&r->write->result.bytes);
    r->write->result.answer_status = false;
    (void)evict_or_bind(r, r->write->patched_body); /* an error is recorded */
}

static int change_old(struct api_request *r)
{
    struct write *w = r->write;
    const struct verb_facts *v = &w->facts;
    const struct json *old = w->tree;
    if (w->evicting || w->kind == WRITE_BIND)
        return evict_or_bind(r, w->body);
    switch (w->kind) {
    case WRITE_UPDATE: return verb_update(v, r->doc, old, w->revision, w->body, &w->result, &r->failure);
    case WRITE_PATCH:
        if (w->patch == PATCH_TYPE_APPLY)
            return verb_apply(v, r->doc, old, w->revision, w->body, w->force, &w->result, &r->failure);
        return verb_patch(v, r->doc, old, w->revision, w->patch, w->body, &w->result, &r->failure);
    case WRITE_DELETE: return verb_delete(v, r->doc, old, w->revision, &w->options, &w->result, &r->failure);
    case WRITE_SCALE: return verb_scale(v, r->doc, old, w->revision, w->body, &w->result, &r->failure);
    default: return verb_scale_patch(v, r->doc, old, w->revision, w->patch, w->body, w->force, &w->result, &r->failure);
    }
}

static int change_nothing(struct api_request *r)
{
    struct write *w = r->write;
    if (w->kind == WRITE_PATCH)
        return verb_apply(&w->facts, r->doc, NULL, 0, w->body, w->force, &w->result, &r->failure);
    return verb_create(&w->facts, r->doc, w->body, &w->result, &r->failure);
}

static bool makes(const struct api_request *r)
{
    const struct write *w = r->write;
    return w->kind == WRITE_CREATE ||
           (r->route.sub == NULL && w->kind == WRITE_UPDATE && r->route.kind->update_creates) ||
           (r->route.sub == NULL && w->kind == WRITE_PATCH && w->patch == PATCH_TYPE_APPLY);
}

int write_authorize_create(struct api_request *r)
{
    struct ruling ruling = {.brief = true};
    int code = authorize_verb(r->api->authorizer, &r->user, &r->route, &r->x->request, "create", &ruling, &r->failure);
    ruling_release(&ruling);
    return code;
}

/* The object does not exist, and the verb does not create it. */
static enum stage_end miss(struct api_request *r)
{
    if (r->write->collection) {
        collection_next(r); /* gone already */
        return STAGE_OVER;
    }
    failure_not_found(&r->failure, r->route.kind, buf_slice(&r->write->name));
    return STAGE_REFUSED;
}

/* Gathers the facts of an attempt. */
static enum stage_end prepare(struct api_request *r)
{
    struct write *w = r->write;
    view_forget(r);
    facts_make(r);
    strict_release(&r->strict);
    strict_release(&r->notes);
    strict_release(&r->advice);
    w->hooks = NULL;
    w->creating = is_new(w);
    if (is_new(w) && !makes(r))
        return miss(r);
    /* An apply or a PUT was authorized as patch or update, which does not include creating the object. */
    if (is_new(w) && w->kind != WRITE_CREATE && write_authorize_create(r) != 0)
        return STAGE_REFUSED;
    /* First of all plugins: clients wait or give up on this error, and no webhook may act on such an object. */
    if (is_new(w) && check_namespace(r, w->body) != STAGE_DONE)
        return STAGE_OVER;
    /* The class of an existing PVC decides whether it may grow. */
    if (is_new(w) || (r->route.kind->update_needs_classes && r->route.sub == NULL && w->kind != WRITE_DELETE))
        classes_find(r, &w->facts);
    if (is_new(w) && r->route.kind->create_needs_account) {
        account_find(r, &w->facts);
        if (account_waits(r, &w->facts))
            return STAGE_WAITS;
    }
    return STAGE_DONE;
}

static int read_old(struct api_request *r)
{
    struct write *w = r->write;
    struct json *tree = NULL;
    struct err why;
    const struct kind *hub = kind_hub(r->route.kind);
    int code = json_parse(r->doc, buf_slice(&w->unread), &tree, &why);
    if (code == 0 && w->unread_is_stored && convert_reads(hub))
        code = convert_from_stored(hub, r->doc, tree, &tree, &why);
    buf_release(&w->unread);
    if (code != 0)
        return failure_set(&r->failure, ERR_CORRUPT, "the stored object %.*s is corrupt: %s",
                           SLICE_ARGS(buf_slice(&w->key)), why.message);
    w->tree = tree;
    return 0;
}

static enum stage_end change(struct api_request *r)
{
    struct write *w = r->write;
    if (w->exists && w->tree == NULL && read_old(r) != 0)
        return STAGE_REFUSED;
    strict_release(&r->strict); /* a conversion repeats this stage */
    strict_release(&r->notes);
    strict_release(&r->advice);
    buf_reset(&w->result.bytes);
    w->result.answer_status = false;
    w->result.draft = NULL;
    return refused(r, is_new(w) ? change_nothing(r) : change_old(r)) ? STAGE_REFUSED : STAGE_DONE;
}

/* Finishes the draft that the verb left open for mutating webhooks. */
static enum stage_end validate(struct api_request *r)
{
    struct write *w = r->write;
    if (w->result.draft == NULL)
        return STAGE_DONE;
    if (verb_finish(&w->facts, r->doc, w->tree, &w->result, &r->failure) != 0)
        return STAGE_REFUSED;
    w->result.draft = NULL;
    return STAGE_DONE;
}

/* The deletion of the CRD was admitted. As in Kubernetes, nothing else is asked: its operator is often gone already. */
static bool skips_admission(const struct api_request *r) { return r->write->clears_definition; }

static enum stage_end mutate(struct api_request *r)
{
    return skips_admission(r) ? STAGE_DONE : webhooks_decide(r, true);
}

static enum stage_end find_validating_webhooks(struct api_request *r)
{
    return skips_admission(r) ? STAGE_DONE : webhooks_decide(r, false);
}

/* The final name of a created object is known only now. */
static void take_created_name(struct api_request *r)
{
    struct write *w = r->write;
    buf_reset(&w->name);
    buf_append_slice(&w->name, json_string_at(w->result.object, "metadata.name"));
    request_key(r, buf_slice(&w->name), &w->key);
}

static enum stage_end admit_writer(struct api_request *r)
{
    struct write *w = r->write;
    if (w->creating && r->entry->ending) {
        failure_forbidden(&r->failure, r->route.kind, json_string_at(w->result.object, "metadata.name"),
                          "create not allowed while custom resource definition is terminating");
        return STAGE_REFUSED;
    }
    /* It could move the object to a former key. */
    const bool migrates = w->facts.manager != NULL && strcmp(w->facts.manager, STORAGE_MIGRATOR) == 0;
    const char *doubt = migrates ? masters_doubt_keys(r->api, INT64_MAX) : NULL;
    if (doubt != NULL) {
        failure_set(&r->failure, ERR_UNAVAILABLE, "%s", doubt);
        return STAGE_REFUSED;
    }
    return check_writer(r, w->tree) == 0 ? STAGE_DONE : STAGE_REFUSED;
}

static enum stage_end evaluate_policies(struct api_request *r)
{
    return skips_admission(r) || policies_check(r) == 0 ? STAGE_DONE : STAGE_REFUSED;
}

static enum stage_end warn(struct api_request *r)
{
    note(r, r->write->tree);
    return STAGE_DONE;
}

static enum stage_end finish_admission(struct api_request *r)
{
    struct write *w = r->write;
    token_fill(r);
    if (!w->creating)
        return STAGE_DONE;
    take_created_name(r);
    return check_namespace(r, w->result.object); /* again, because webhooks take time */
}

/* After all admission, because operators learn from their webhook of an eviction that their budget blocks. */
static enum stage_end spend_budget(struct api_request *r)
{
    return !r->write->evicting || evict_decide(r, r->write->tree) == 0 ? STAGE_DONE : STAGE_REFUSED;
}

static enum stage_end convert(struct api_request *r)
{
    struct write *w = r->write;
    if (r->route.kind->versions == NULL || w->result.action == VERB_DELETE)
        return STAGE_DONE;
    return verb_store_converted(&w->facts, r->doc, buf_slice(&w->old), &w->result, &r->failure) == 0 ? STAGE_DONE
                                                                                                     : STAGE_REFUSED;
}

/* Can the write respond without a transaction? */
static bool changes_nothing(const struct write *w)
{
    return !w->creating && (w->result.action == VERB_NOTHING || (w->dry_run && w->claims == NULL));
}

static enum stage_end reserve(struct api_request *r)
{
    /* In Kubernetes the storage refuses this, so validation and admission come first, and a dry run passes. */
    if (r->write->result.had_version && !r->write->dry_run) {
        (void)failure_set(&r->failure, ERR_UNEXPLAINED, "resourceVersion should not be set on objects to be created");
        return STAGE_REFUSED;
    }
    if (r->write->result.action == VERB_NOTHING && r->write->from_cache) {
        read_stored(r, no_op_checked); /* a no-op must not return a stale object */
        return STAGE_OVER;
    }
    if (r->write->result.action == VERB_NOTHING && r->write->outdated && r->write->kind != WRITE_DELETE &&
        !r->write->dry_run)
        r->write->result.action = VERB_PUT; /* rewrites the unchanged object with the current encryption key */
    if (r->write->result.action == VERB_NOTHING && r->write->decision.size > 0)
        r->write->result.action = VERB_PUT; /* the event is the same, but its decision may differ */
    if (r->write->result.action == VERB_NOTHING)
        return STAGE_DONE;
    return expiry_join(r) ? quota_reserve(r) : STAGE_WAITS;
}

static enum stage_end commit(struct api_request *r)
{
    if (changes_nothing(r->write)) {
        write_response(r, r->write->revision);
        return STAGE_OVER;
    }
    write_commit(r);
    return STAGE_WAITS;
}

static enum stage_end connect(struct api_request *r)
{
    request_confirm(r, r->write->connect);
    return STAGE_OVER;
}

struct stage {
    enum stage_end (*run)(struct api_request *r);
    size_t (*weight)(struct api_request *r); /* NULL: it is not pure */
    void (*prefetch)(struct api_request *r); /* before a job; may be NULL */
};

/* Loading is not in this list: it has several paths, which all lead to write_decide. write_response responds. The last
 * stage never returns STAGE_DONE, because a callback continues the write. */
static const struct stage stages[] = {
    {.run = prepare},
    {.run = write_check_guards},
    {.run = change, .weight = weight_of_change},
    {.run = mutate, .weight = weight_of_mutation, .prefetch = mutations_prefetch},
    {.run = webhooks_call},
    {.run = validate, .weight = weight_of_validation},
    {.run = admit_writer},
    {.run = evaluate_policies, .weight = weight_of_policies, .prefetch = policies_prefetch},
    {.run = warn, .weight = weight_of_warnings},
    {.run = write_check_holders},
    {.run = finish_admission},
    {.run = find_validating_webhooks, .weight = weight_of_webhooks},
    {.run = webhooks_call},
    {.run = convert, .weight = weight_of_conversion},
    {.run = spend_budget},
    {.run = reserve},
    {.run = commit},
};
#define STAGE_RESERVE (ARRAY_LEN(stages) - 2)

/* For a connection, or an object that is not stored. */
static const struct stage connection_stages[] = {
    {.run = write_check_guards},
    {.run = mutate, .weight = weight_of_mutation, .prefetch = mutations_prefetch},
    {.run = webhooks_call},
    {.run = evaluate_policies, .weight = weight_of_policies, .prefetch = policies_prefetch},
    {.run = find_validating_webhooks, .weight = weight_of_webhooks},
    {.run = webhooks_call},
    {.run = connect},
};

static const struct stage *stage_now(const struct write *w)
{
    return (w->connect != NULL ? connection_stages : stages) + w->stage;
}

/* Most writes call no webhook, so a row of pure stages may continue past that stage. */
static bool is_in_row(const struct stage *s) { return s->weight != NULL || s->run == webhooks_call; }

static size_t row_weight(struct api_request *r)
{
    size_t weight = 0;
    for (const struct stage *s = stage_now(r->write); is_in_row(s); s++)
        weight += s->weight == NULL ? 0 : s->weight(r);
    return weight;
}

/* STAGE_AGAIN: w->stage is the next one, which needs the loop. */
static enum stage_end run_row(struct api_request *r)
{
    struct write *w = r->write;
    enum stage_end end = STAGE_AGAIN;
    write_cost_begin(r);
    for (const struct stage *s = stage_now(w); is_in_row(s); s++, w->stage++) {
        if (s->weight == NULL && w->hooks != NULL)
            break;
        if (s->weight != NULL && (s->run(r) == STAGE_REFUSED || w->left.exceeded)) {
            end = STAGE_REFUSED;
            break;
        }
    }
    write_cost_end(r);
    return end;
}

static void row_start(struct api_request *r, void *data)
{
    struct write *w = r->write;
    (void)data;
    request_detach(r, false);
    w->facts.namespace = r->route.namespace;
    if (w->kind == WRITE_CREATE)
        w->facts.name = r->route.name;
    view_refresh(r); /* the job may have waited for long */
    view_prefetch(r);
    for (const struct stage *s = stage_now(w); is_in_row(s); s++)
        if (s->prefetch != NULL)
            s->prefetch(r);
}

static void row_run(struct api_request *r, void *data)
{
    (void)data;
    r->write->job_end = run_row(r);
}

/* The result of a job is void if its CRD has changed or is gone. The request then starts again. */
static bool restarts(struct api_request *r)
{
    if (!r->entry->is_replaced)
        return false;
    r->api->hooks->restart(&r->answer_wait);
    return true;
}

static enum stage_end await_authorizer(struct api_request *r)
{
    if (r->asked.is_cut || r->api->closing) {
        failure_release(&r->failure);
        request_fail_with(r, ERR_UNAVAILABLE,
                          "the authorization webhook could not be asked; a request may make %d calls",
                          PENDING_WEBHOOKS_MAX);
        return STAGE_OVER;
    }
    /* A check of a generated name would otherwise be a new one each time. */
    r->same_identity = memcpy(json_doc_alloc(request_lasting_doc(r), sizeof r->write->facts), &r->write->facts,
                              sizeof r->write->facts);
    if (!request_decides_again(r)) /* the response has arrived during a job */
        r->api->hooks->restart(&r->answer_wait);
    return STAGE_OVER;
}

/* A stage has neither admitted nor refused if it lacked an authorization webhook's response or exceeded its budget. */
static enum stage_end verify_stage(struct api_request *r, enum stage_end end)
{
    struct write *w = r->write;
    if (end == STAGE_WAITS || end == STAGE_OVER)
        return end;
    if (r->asked.missing != NULL || r->asked.is_cut)
        return await_authorizer(r);
    if (!w->left.exceeded)
        return end;
    if (!write_cost_allows_more(r))
        return STAGE_OVER;
    if (stage_now(w)->run != evaluate_policies) /* that one leaves the object as it is */
        w->stage = 0;
    w->hooks = NULL;
    view_refresh(r);
    return STAGE_AGAIN;
}

static void run_stages(struct api_request *r);

static void row_done(struct api_request *r, void *data)
{
    (void)data;
    const enum stage_end end = restarts(r) ? STAGE_OVER : verify_stage(r, r->write->job_end);
    if (end == STAGE_REFUSED)
        refuse(r);
    else if (end != STAGE_OVER)
        run_stages(r);
}

static enum stage_end run_or_lend_row(struct api_request *r)
{
    static const struct job_ops ops = {.start = row_start, .run = row_run, .done = row_done};
    const size_t weight = write_cost_plan(r, row_weight(r));
    if (!request_wants_job(r, weight))
        return run_row(r);
    request_lend(r, &ops, NULL, weight);
    return STAGE_WAITS;
}

static void run_stages(struct api_request *r)
{
    struct write *w = r->write;
    enum stage_end end;
    view_refresh(r);
    do {
        end = verify_stage(r, stage_now(w)->weight != NULL ? run_or_lend_row(r) : stage_now(w)->run(r));
        if (end == STAGE_DONE)
            w->stage++;
    } while (end == STAGE_DONE || end == STAGE_AGAIN);
    if (end == STAGE_REFUSED)
        refuse(r);
}

void write_connect(struct api_request *r) { run_stages(r); }
void write_repeat(struct api_request *r) { run_stages(r); }

void write_reserve_again(struct api_request *r)
{
    r->write->stage = STAGE_RESERVE;
    run_stages(r);
}

void write_decide_again(struct api_request *r)
{
    r->write->stage = 0;
    run_stages(r);
}

/* `as_read`: a custom resource has been pruned, defaulted and converted to the client's version. */
static void decide_on(struct api_request *r, struct slice old, int64_t revision, bool as_read)
{
    struct write *w = r->write;
    if (w->collection && collection_skips(r, old, revision, as_read))
        return;
    if (w->ignores_read_error && old.data != NULL) {
        write_refuse_readable(r);
        return;
    }
    w->exists = old.data != NULL;
    w->old_bytes = old.size;
    w->unread_is_stored = !as_read;
    buf_reset(&w->unread);
    if (w->exists)
        buf_append_slice(&w->unread, old);
    if (revision != w->revision)
        versions_release(&w->versions);
    w->tree = NULL;
    w->revision = revision;
    write_decide_again(r);
}

static void decide_on_converted(struct api_request *r, const struct kv *objects, size_t count)
{
    ASSERT(count == 1);
    decide_on(r, objects->value, objects->mod_revision, true);
}

void write_decide(struct api_request *r, struct slice old, int64_t revision)
{
    struct write *w = r->write;
    if (w->stage > 0)
        write_attempt_renew(r);
    if (!w->ignores_read_error &&
        encrypted_defers(r, &(struct kv){.key = buf_slice(&w->key), .value = old, .mod_revision = revision}))
        return;
    if (revision != 0 && !w->from_cache && damaged_check(r, buf_slice(&w->key), revision, &old) != 0) {
        write_damaged_target(r, revision);
        return;
    }
    buf_reset(&w->old);
    if (r->route.kind->versions != NULL)
        buf_append_slice(&w->old, old);
    if (old.data != NULL && convert_needs_webhook(r->route.kind, old))
        request_convert(r, &(struct kv){.value = old, .mod_revision = revision}, 1, decide_on_converted);
    else
        decide_on(r, old, revision, w->from_cache);
}

/* POST /bindings is the older spelling of POST /pods/NAME/binding. */
static void redirect_binding(struct api_request *r)
{
    request_set_kind(r, &kind_pod);
    r->route.sub = kinds_subresource(&kind_pod, SLICE("binding"));
    r->write->kind = WRITE_BIND;
    buf_append_slice(&r->write->name, json_string_at(r->write->body, "metadata.name"));
}

static void parse_start(struct api_request *r, void *data)
{
    (void)data;
    request_detach(r, true);
}

static void parse_run(struct api_request *r, void *data)
{
    (void)data;
    r->write->job_end = write_parse(r) == 0 ? STAGE_DONE : STAGE_REFUSED;
}

static void begin_parsed(struct api_request *r)
{
    struct write *w = r->write;
    if (w->job_end == STAGE_REFUSED) {
        request_fail(r);
        return;
    }
    decision_take(r);
    buf_append_slice(&w->name, r->route.name);
    if (r->route.kind == &kind_binding)
        redirect_binding(r);
    if (w->collection) {
        request_confirm(r, collection_begin);
        return;
    }
    if (w->kind == WRITE_CREATE) {
        write_decide(r, (struct slice){NULL, 0}, 0);
        return;
    }
    request_key(r, buf_slice(&w->name), &w->key);
    if (w->evicting && evict_cache(r) != NULL)
        request_wait_fresh(r, evict_cache(r), write_load_fresh);
    else
        write_load(r);
}

static void parse_done(struct api_request *r, void *data)
{
    (void)data;
    if (!restarts(r))
        begin_parsed(r);
}

void write_begin(struct api_request *r)
{
    static const struct job_ops ops = {.start = parse_start, .run = parse_run, .done = parse_done};
    if (r->write != NULL) { /* a deletecollection that was authorized again */
        r->write->authorized_reads = r->basis.count;
        write_load(r);
        return;
    }
    struct write *w = NEW(struct write);
    r->write = w;
    w->began_ms = r->began_ms;
    w->authorized_reads = r->basis.count;
    w->body_bytes = r->x->request.body.size;
    view_make(r);
    if (r->route.kind->claim != NULL)
        w->claims = write_claims_new();
    const size_t weight = weight_of_parsing(r);
    if (request_wants_job(r, weight)) {
        request_lend(r, &ops, NULL, weight);
        return;
    }
    parse_run(r, NULL);
    begin_parsed(r);
}
