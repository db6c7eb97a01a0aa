/* Migrates stored data; see migration.h. A pass runs after the bootstrap, and then every minute:
 *
 *   objects ───the record is current──▶ rest
 *      └──▶ scan the keys ◀──▶ read an object ──plaintext──▶ rewrite it
 *                └──the last key──▶ settle ──▶ mark the record ──▶ rest
 *
 * Clusters from before 1.2 have read plaintext even without the provider `identity`. The mark "strictData" in RELEASE_KEY
 * ends that on all API servers, including those of 1.2.0. Those also need "created", or they only warn of newer rules. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/cluster/migration.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/kinds/apps/apps.h"
#include "apiserver/kinds/internal_keys.h"
#include "apiserver/kinds/stored_text.h"
#include "apiserver/request/request.h"
#include "common/env/beat.h"
#include "common/kube/fields.h"
#include "common/kube/host_names.h"
#include "common/kube/version.h"
#include "common/mem.h"

#define PASS_MS 60000
#define SETTLE_MS 10000 /* for lists that have begun at a revision with plaintext */
#define PAGE_KEYS 500
#define FIRST_KEY "/registry/"
#define END_KEY "/registry0" /* '0' follows '/' */
#define NODE_USER "system:node:"

struct migration {
    struct apiserver *api;
    bool refuses_plaintext;
    struct timer pass, step;

    struct buf record;
    int64_t revision;
    bool lacks_mark, may_have_plaintext;

    bool is_busy;       /* a call of the scan is in flight, or `step` is armed */
    struct buf next;    /* the key at which the scan continues; empty: it is complete */
    struct buf current; /* the key that is being rewritten */
    bool reads_value;   /* it reads `next` alone, because a response has one `outdated` for all values */
    bool needs_settling;
};

typedef void call_done(struct apiserver *a, struct store_call *call, int status, const struct err *why);

/* Executes `op` unless the key has changed since `revision`. */
static void change(struct apiserver *a, struct slice key, int64_t revision, struct kv_op op, call_done *done)
{
    const struct kv_compare same = {.span.key = key, .target = KV_COMPARE_MOD, .result = KV_EQUAL, .number = revision};
    const struct kv_txn txn = {.compares = &same, .compare_count = 1, .success = &op, .success_count = 1};
    store_txn(a->store, &own_op(a, done)->call, &txn, STORE_TIMEOUT_MS);
}

static struct kv_op put_of(struct slice key, struct slice value, int64_t lease)
{
    return (struct kv_op){.kind = KV_OP_PUT, .put = {.key = key, .value = value, .lease = lease}};
}

static void warn_of_failure(struct apiserver *a, UNUSED struct store_call *call, int status, const struct err *why)
{
    if (status != 0)
        log_warn(a->env->log, "cannot migrate the data of an older release; retrying later", "why=\"%s\"",
                 why == NULL ? err_text(status) : why->message);
}

/* --- bindings --- */

bool migration_is_obsolete_binding(const struct json *binding)
{
    const struct json *metadata = json_get(binding, "metadata");
    const struct slice name = json_string_at(metadata, "name");
    return json_get(json_get(metadata, "annotations"), "keelson.io/only-for-older-releases") != NULL ||
           slice_is(name, "keelson:nodes-forward") || slice_is(name, "keelson:older-nodes");
}

/* An ingress once used its node's credentials, and its role reads all Secrets. Returns true if it has changed a subject. */
static bool bind_ingresses(struct json_doc *d, struct json *binding)
{
    if (!slice_is(json_string_at(binding, "roleRef.name"), HOST_INGRESS))
        return false;

    struct json *subjects = json_new_array(d);
    bool has_changed = false;
    for (struct json_iterator i = json_iterate(json_get(binding, "subjects")); json_next(&i);) {
        struct json *subject = json_copy(d, i.value);
        const struct slice name = json_string_at(subject, "name");
        if (slice_is(json_string_at(subject, "kind"), "User") && slice_has_prefix(name, SLICE(NODE_USER))) {
            SCOPED_TEXT char *own = mem_printf(HOST_INGRESS ":%s", name.data + strlen(NODE_USER));
            json_set_str(d, subject, "name", own);
            has_changed = true;
        }
        if (!json_equal(json_find(subjects, "name", json_string_at(subject, "name")), subject))
            json_append(subjects, subject);
    }
    json_set(d, binding, "subjects", subjects);
    return has_changed;
}

static void migrate_binding(struct apiserver *a, const struct kind *k, const struct cached *o)
{
    const struct slice text = bytes_slice(o->json);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf key = {0}, value = {0};
    struct json *binding;
    if (memmem(text.data, text.size, "keelson", strlen("keelson")) == NULL || json_parse(d, text, &binding, NULL) != 0)
        return;

    store_key(k, o->namespace, o->name, &key);
    if (migration_is_obsolete_binding(binding)) {
        log_info(a->env->log, "deleting a binding of an older release", "key=%s", key.data);
        change(a, buf_slice(&key), o->revision,
               (struct kv_op){.kind = KV_OP_DELETE, .delete.span.key = buf_slice(&key)}, warn_of_failure);
    } else if (k == &kind_clusterrolebinding && bind_ingresses(d, binding)) {
        log_info(a->env->log, "binding the ingress of a host in place of its node", "key=%s", key.data);
        (void)json_remove(json_get(binding, "metadata"), "resourceVersion"); /* the store keeps it separately */
        stored_text_print(k, binding, &value);
        change(a, buf_slice(&key), o->revision, put_of(buf_slice(&key), buf_slice(&value), 0), warn_of_failure);
    }
}

static void migrate_bindings(struct apiserver *a, const struct kind *k, struct slice namespace)
{
    struct cache_page page;
    if (!watch_cache_page(api_cache_of(a, k), &(struct selection){.namespace = namespace}, SLICE(""), 0, &page))
        return; /* the next pass sees them */

    for (size_t i = 0; i < page.count; i++)
        migrate_binding(a, k, page.objects[i]);
    cache_page_release(&page);
}

/* --- ControllerRevisions --- */

/* Release 1.0 stored them without Go's escapes. The cache adds those, but a kube-apiserver reads an export as it is. */
static void migrate_revisions(struct apiserver *a)
{
    const struct kind *k = &kind_controllerrevision;
    struct cache_page page;
    if (!watch_cache_select(api_cache_of(a, k), &(struct selection){0}, SLICE(""), 0, &page))
        return; /* the next pass sees them */

    for (size_t i = 0; i < page.count; i++) {
        const struct cached *o = page.objects[i];
        SCOPED(buf_release) struct buf key = {0}, value = {0};
        if (o->verbatim)
            continue;

        store_key(k, o->namespace, o->name, &key);
        struct bytes *json = cached_json(o);
        if (stored_normalize(k, stored_short_key(k, buf_slice(&key)), bytes_slice(json), &value, NULL) == 0)
            change(a, buf_slice(&key), o->revision, put_of(buf_slice(&key), buf_slice(&value), 0), warn_of_failure);
        bytes_unref(json);
    }
    cache_page_release(&page);
}

/* --- the record --- */

/* A damaged record does not pass for an old one. */
void migration_observe(struct migration *m, struct slice record, int64_t revision)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    const bool parses = json_parse(d, record, &tree, NULL) == 0 && json_type(tree) == JSON_OBJECT;
    buf_reset(&m->record);
    buf_append_slice(&m->record, record);
    m->revision = revision;

    m->may_have_plaintext = parses && !json_bool_at(tree, "strictData", false);
    m->lacks_mark = m->may_have_plaintext || (parses && json_int_at(tree, "created", 0) == 0);
    vault_accept_plaintext(m->api->vault, m->may_have_plaintext && !m->refuses_plaintext);
}

static void marked_record(const struct migration *m, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    const int rv = json_parse(d, buf_slice(&m->record), &tree, NULL);
    ASSERT(rv == 0); /* lacks_mark */

    json_set_int(d, tree, "created", KUBE_MINOR_NUMBER);
    json_set_bool(d, tree, "strictData", true);
    json_print(tree, out);
}

static void record_read(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    a->migration->is_busy = false;
    warn_of_failure(a, call, status, why);
    if (status == 0 && call->range.kv_count > 0)
        migration_observe(a->migration, call->range.kvs[0].value, call->range.kvs[0].mod_revision);
}

/* Another API server may have been first. */
static void marked(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    warn_of_failure(a, call, status, why);
    store_range(a->store, &own_op(a, record_read)->call, &(struct kv_range){.span.key = SLICE(RELEASE_KEY)},
                STORE_TIMEOUT_MS);
}

/* --- plaintext --- */

static void continue_at(struct migration *m, struct slice key, bool is_behind)
{
    buf_reset(&m->next);
    buf_append_slice(&m->next, key);
    if (is_behind)
        buf_append_char(&m->next, '\0');
    loop_timer_start(&m->api->env->loop, &m->step, 0);
}

static void pause_scan(struct apiserver *a, int status, const struct err *why)
{
    warn_of_failure(a, NULL, status, why);
    a->migration->is_busy = false;
}

/* After a conflict the key is read again, although a concurrent write has usually encrypted it. */
static void rewritten(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    if (status != 0)
        pause_scan(a, status, why);
    else
        continue_at(a->migration, buf_slice(&a->migration->current), call->txn.succeeded);
}

/* The codec seals the value. An object under a former key is outdated too, and a rewrite does it no harm. */
static void see_object(struct migration *m, const struct kv *kv, bool is_outdated)
{
    struct err why;
    m->needs_settling = true;
    if (slice_is(kv->value, STORED_REFUSED_PLAINTEXT)) { /* the mark would lock it out on all API servers */
        pause_scan(m->api, err_set(&why, ERR_FORBIDDEN, "%.*s is not encrypted", SLICE_ARGS(kv->key)), &why);
    } else if (!is_outdated || stored_is_encrypted(kv->value)) {
        continue_at(m, kv->key, true);
    } else {
        log_info(m->api->env->log, "encrypting an object of an older release", "key=%.*s", SLICE_ARGS(kv->key));
        buf_reset(&m->current);
        buf_append_slice(&m->current, kv->key);
        change(m->api, kv->key, kv->mod_revision, put_of(kv->key, kv->value, kv->lease), rewritten);
    }
}

static void listed(struct apiserver *a, struct store_call *call, int status, const struct err *why)
{
    struct migration *m = a->migration;
    if (status != 0) {
        pause_scan(a, status, why);
        return;
    }
    if (call->range.kv_count == 0) {
        buf_reset(&m->next);
        loop_timer_start(&a->env->loop, &m->step, m->needs_settling ? SETTLE_MS : 0);
        return;
    }

    const struct kv *kv = call->range.kvs, *last = kv + call->range.kv_count - 1;
    while (kv < last && !vault_requires_encryption(a->vault, kv->key))
        kv++;
    const bool has_value = m->reads_value;
    m->reads_value = vault_requires_encryption(a->vault, kv->key);
    if (m->reads_value && has_value)
        see_object(m, kv, call->outdated);
    else
        continue_at(m, kv->key, !m->reads_value);
}

/* --- passes --- */

static void step(struct timer *t)
{
    struct migration *m = container_of(t, struct migration, step);
    struct apiserver *a = m->api;
    SCOPED(buf_release) struct buf record = {0};
    if (!m->lacks_mark) {
        m->is_busy = false;
    } else if (m->may_have_plaintext && a->vault != NULL && m->next.size > 0) {
        const struct kv_range range = {.span = {buf_slice(&m->next), SLICE(END_KEY)},
                                       .limit = m->reads_value ? 1 : PAGE_KEYS,
                                       .keys_only = !m->reads_value};
        store_range(a->store, &own_op(a, listed)->call, &range, STORE_TIMEOUT_MS);
    } else {
        buf_reset(&m->next);
        buf_append_str(&m->next, FIRST_KEY); /* for a store that is restored later */
        marked_record(m, &record);
        change(a, SLICE(RELEASE_KEY), m->revision, put_of(SLICE(RELEASE_KEY), buf_slice(&record), 0), marked);
    }
}

static void pass(struct timer *t)
{
    struct migration *m = container_of(t, struct migration, pass);
    migrate_bindings(m->api, &kind_clusterrolebinding, SLICE(""));
    migrate_bindings(m->api, &kind_rolebinding, SLICE("kube-system"));
    migrate_revisions(m->api);
    if (!m->is_busy) {
        m->is_busy = true;
        step(&m->step);
    }
    loop_timer_start(&m->api->env->loop, &m->pass, beat_delay_ms(&m->api->env->clock, PASS_MS, 0));
}

struct migration *migration_new(struct apiserver *a, bool refuses_plaintext)
{
    struct migration *m = NEW(struct migration);
    *m = (struct migration){.api = a, .refuses_plaintext = refuses_plaintext};
    buf_append_str(&m->next, FIRST_KEY);
    timer_init(&m->pass, pass);
    timer_init(&m->step, step);
    return m;
}

void migration_start(struct migration *m) { loop_timer_start(&m->api->env->loop, &m->pass, 0); }

void migration_stop(struct migration *m)
{
    loop_timer_stop(&m->api->env->loop, &m->pass);
    loop_timer_stop(&m->api->env->loop, &m->step);
}

void migration_free(struct migration *m)
{
    buf_release(&m->record);
    buf_release(&m->next);
    buf_release(&m->current);
    mem_free(m);
}
