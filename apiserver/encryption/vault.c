/* The store codec, its KMS plugins, and the reload of its configuration file. */
#include "common/base.h"

#include "apiserver/cache/stored.h"
#include "apiserver/encryption/providers.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/kinds/kubernetes_storage.h"
#include "common/closing.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/kube/encryption_digest.h"
#include "common/mem.h"
#include "common/process/config_watch.h"

/* Kubernetes counts its refusal of plaintext in this series. */
#define PLAINTEXT_METRIC                                                                                               \
    "apiserver_storage_transformation_operations_total{resource=\"%s\",status=\"unknown-non-grpc\","                   \
    "transformation_type=\"from_storage\",transformer_prefix=\"unknown\"}"

/* A plugin outlives reloads, and keeps its seeds. */
struct plugin {
    struct list link;
    struct kms *kms;
    bool is_current, is_wanted; /* by the providers in use; by the version of the file that was last read */
};

struct vault {
    struct env *env;
    struct config_watch file;
    struct providers *providers;
    char digest[ENCRYPTION_DIGEST_TEXT]; /* identifies their keys */
    struct store_codec codec;
    struct list plugins;
    size_t plugins_closing;
    bool accepts_plaintext;
    struct map proven;         /* the set of heads, as by head_of, whose key has decrypted a value */
    void (*resume)(void *arg); /* may be NULL */
    void *resume_arg;
    struct closing close;
};

static struct slice in_arena(struct buf *b, struct arena *arena)
{
    struct slice copy = arena_slice(arena, buf_slice(b));
    buf_release(b);
    return copy;
}

static struct slice seal(void *data, struct slice key, struct slice value, struct arena *arena)
{
    struct vault *v = data;
    struct buf out = {0};
    uint8_t nonce[PROVIDERS_NONCE_SIZE];
    random_fill(&v->env->random, nonce, sizeof nonce);
    return providers_seal(v->providers, key, value, nonce, &out) ? in_arena(&out, arena) : value;
}

/* kube-apiserver stores protobuf, or JSON with a final newline. An import cannot convert what is encrypted. */
static void convert_foreign(struct slice key, struct buf *value, bool *ret_outdated)
{
    SCOPED(buf_release) struct buf own = {0};
    const struct slice text = buf_slice(value);
    if ((slice_has_prefix(text, SLICE("k8s\0")) || slice_has_suffix(text, SLICE("\n"))) &&
        kubernetes_stored(key, text, &own, NULL) == KUBERNETES_CHANGED) {
        buf_reset(value);
        buf_append_slice(value, buf_slice(&own));
        *ret_outdated = true;
    }
}

static bool admit_plaintext(struct vault *v, struct slice key)
{
    char *resource = providers_without_identity(v->providers, key);
    if (resource == NULL)
        return true;

    if (v->file.metrics != NULL && strpbrk(resource, "\"\\\n") == NULL) { /* anyone with the store can choose a key */
        SCOPED_TEXT char *name = mem_printf(PLAINTEXT_METRIC, resource);
        metric_add(metrics_counter(v->file.metrics, name, "Reads of plaintext without an identity provider."), 1);
    }
    mem_free(resource);
    return v->accepts_plaintext;
}

/* "k8s:enc:PROVIDER:v1:NAME:". Empty for a KMS, which also fails when its plugin is down. */
static struct slice head_of(struct slice stored, struct slice *ret_name)
{
    struct slice rest = stored;
    for (int i = 0; i < 5; i++)
        *ret_name = slice_cut(&rest, ':');
    if (rest.data == NULL || slice_has_prefix(stored, SLICE("k8s:enc:kms:")))
        return SLICE("");
    return slice_of(stored.data, stored.size - rest.size);
}

static struct slice open_value(void *data, struct slice key, struct slice stored, struct arena *arena,
                               bool *ret_outdated)
{
    struct vault *v = data;
    struct buf out = {0};
    bool is_outdated = false;
    const enum opened opened = providers_open(v->providers, key, stored, &out, &is_outdated);
    *ret_outdated |= is_outdated;
    if (opened == OPENED_AS_IT_IS && is_outdated && !admit_plaintext(v, key))
        return SLICE(STORED_REFUSED_PLAINTEXT);
    if (opened == OPENED_AS_IT_IS)
        return stored;

    struct slice name;
    const struct slice head = head_of(stored, &name);
    const bool is_proven = map_get(&v->proven, head) != NULL;
    if (opened == OPENED) {
        if (!is_proven && head.size > 0)
            (void)map_put(&v->proven, head, v); /* it is new */
        convert_foreign(key, &out, ret_outdated);
        return in_arena(&out, arena);
    }
    buf_release(&out);
    return is_proven ? slice_str(arena_printf(arena, STORED_DAMAGED_CIPHERTEXT "%.*s:", SLICE_ARGS(name))) : stored;
}

/* The providers are not bound to plugins, so they open no value of a KMS. */
static bool open_with_former_keys(struct slice key, struct slice stored, struct slice head, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *parsed = NULL;
    bool opened = false, outdated = false;
    (void)json_parse(d, head, &parsed, NULL); /* it then lists none */
    for (struct json_iterator i = json_iterate(json_get(parsed, "encryption")); !opened && json_next(&i);) {
        struct providers *p = NULL;
        opened = providers_parse(json_string(i.value), &p, NULL) == 0 &&
                 providers_open(p, key, stored, out, &outdated) == OPENED;
        providers_free(p);
    }
    return opened;
}

struct slice vault_open_archived(struct vault *v, struct slice key, struct slice stored, struct slice head,
                                 struct arena *arena, bool *ret_waits)
{
    struct buf out = {0};
    bool outdated = false;
    if (!slice_has_prefix(stored, SLICE("k8s:enc:")))
        return stored;
    *ret_waits |= v != NULL && !providers_ready(v->providers, key, stored);
    if ((v != NULL && providers_open(v->providers, key, stored, &out, &outdated) == OPENED) ||
        (!slice_has_prefix(stored, SLICE("k8s:enc:kms:")) && open_with_former_keys(key, stored, head, &out))) {
        convert_foreign(key, &out, &outdated);
        return in_arena(&out, arena);
    }
    buf_release(&out);
    return stored;
}

static const char *refusal(void *data, struct slice key)
{
    return providers_refusal(((const struct vault *)data)->providers, key);
}

static bool is_ready(void *data, struct slice key, struct slice stored)
{
    return providers_ready(((const struct vault *)data)->providers, key, stored);
}

static void keys_changed(void *arg)
{
    struct vault *v = arg;
    if (v->resume != NULL)
        v->resume(v->resume_arg);
}

/* --- plugins --- */

static struct kms *plugin_for(void *arg, const struct kms_settings *s)
{
    struct vault *v = arg;
    LIST_FOR_EACH(node, &v->plugins)
    {
        struct plugin *p = container_of(node, struct plugin, link);
        if (kms_reconfigure(p->kms, s)) {
            p->is_wanted = true;
            return p->kms;
        }
    }
    struct plugin *p = NEW(struct plugin);
    *p = (struct plugin){.kms = kms_new(v->env, s, keys_changed, v), .is_wanted = true};
    list_push_back(&v->plugins, &p->link);
    return p->kms;
}

static void finish_close(struct vault *v)
{
    if (!v->close.begun || v->plugins_closing > 0)
        return;
    providers_free(v->providers);
    map_release(&v->proven);
    closing_free(v->close, v);
}

static void plugin_closed(void *arg)
{
    struct vault *v = arg;
    v->plugins_closing--;
    finish_close(v);
}

/* Closes the plugins that nothing needs. With `adopts`, the wanted ones replace the current ones. */
static void plugins_settle(struct vault *v, bool adopts)
{
    LIST_FOR_EACH(node, &v->plugins)
    {
        struct plugin *p = container_of(node, struct plugin, link);
        const bool was_wanted = p->is_wanted;
        p->is_current = adopts ? was_wanted : p->is_current;
        p->is_wanted = false;
        if (p->is_current || was_wanted)
            continue;
        v->plugins_closing++;
        kms_close(p->kms, plugin_closed);
        list_remove(&p->link);
        mem_free(p);
    }
}

/* Checks the KMS plugins in use if `current`, and otherwise those that the changed file adds. */
static bool are_healthy(const struct vault *v, bool current)
{
    for (const struct list *node = v->plugins.next; node != &v->plugins; node = node->next) {
        const struct plugin *p = container_of(node, struct plugin, link);
        if ((current ? p->is_current : p->is_wanted && !p->is_current) && !kms_healthy(p->kms))
            return false;
    }
    return true;
}

/* Without reloads nothing watches the file, but it may have been changed for the next start. */
bool vault_is_current(const struct vault *v)
{
    return v == NULL || (config_watch_is_current(&v->file) && file_stamp_same(v->file.stamp, file_stamp(v->file.file)));
}

char *vault_identify_keys(const struct vault *v)
{
    if (v == NULL)
        return mem_strdup("none");

    SCOPED(buf_release) struct buf all = {0};
    char digest[ENCRYPTION_DIGEST_TEXT];
    buf_append_str(&all, v->digest);
    providers_print_kms_keys(v->providers, &all);
    tls_sha256_text(buf_slice(&all), digest);
    return mem_strdup(digest);
}

const char *vault_digest(const struct vault *v) { return v == NULL ? NULL : v->digest; }
bool vault_has_kms(const struct vault *v) { return v != NULL && v->codec.ready != NULL; }
bool vault_healthy(const struct vault *v) { return v == NULL || are_healthy(v, true); }

/* --- the file --- */

static int read_file(const char *file, struct providers **ret, char ret_digest[ENCRYPTION_DIGEST_TEXT],
                     struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int code = text_file_read(file, &text, reterr);
    if (code == 0 && (code = providers_parse(buf_slice(&text), ret, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* returns the same code */
    encryption_digest(buf_slice(&text), ret_digest);
    if (text.data != NULL)
        explicit_bzero(text.data, text.size);
    return code;
}

static int load(struct config_watch *w, struct err *reterr)
{
    struct vault *v = container_of(w, struct vault, file);
    struct providers *fresh = NULL;
    char digest[ENCRYPTION_DIGEST_TEXT];
    int code = read_file(w->file, &fresh, digest, reterr);
    if (code == 0)
        providers_bind(fresh, plugin_for, v);
    if (code == 0 && v->providers != NULL && !are_healthy(v, false))
        code = CONFIG_WATCH_LATER; /* the plugin logs its failures */
    plugins_settle(v, code == 0);
    providers_free(code == 0 ? v->providers : fresh);
    if (code != 0)
        return code;
    v->providers = fresh;
    map_release(&v->proven);
    v->proven = (struct map){0};
    (void)providers_warn(fresh, v->env->log); /* the file applies nevertheless */
    v->codec.refusal = list_empty(&v->plugins) ? NULL : refusal;
    v->codec.ready = list_empty(&v->plugins) ? NULL : is_ready;
    memcpy(v->digest, digest, sizeof digest);
    keys_changed(v);
    return 0;
}

int vault_new(struct env *env, const char *file, bool reloads, struct vault **ret, struct err *reterr)
{
    struct vault *v = NEW(struct vault);
    *v = (struct vault){.env = env,
                        .file = {.file = file, .topic = "encryption", .stamp = file_stamp(file), .reload = load},
                        .codec = {.seal = seal, .open = open_value, .data = v}};
    list_init(&v->plugins);
    const int code = load(&v->file, reterr);
    if (code != 0) {
        mem_free(v);
        return code;
    }
    if (reloads)
        config_watch_start(&v->file, env);
    *ret = v;
    return 0;
}

void vault_on_keys(struct vault *v, void (*resume)(void *arg), void *arg)
{
    if (v == NULL)
        return;
    v->resume = resume;
    v->resume_arg = arg;
}

void vault_accept_plaintext(struct vault *v, bool accepts)
{
    if (v != NULL)
        v->accepts_plaintext = accepts;
}

bool vault_requires_encryption(const struct vault *v, struct slice key)
{
    SCOPED_TEXT char *resource = v == NULL ? NULL : providers_without_identity(v->providers, key);
    return resource != NULL;
}

void vault_metrics(struct vault *v, struct metrics *m)
{
    if (v != NULL)
        v->file.metrics = m;
}

const struct store_codec *vault_codec(const struct vault *v) { return v == NULL ? NULL : &v->codec; }

void vault_close(struct vault *v, void (*closed)(void *arg), void *arg)
{
    if (v == NULL) {
        closed(arg);
        return;
    }
    closing_begin(&v->close, closed, arg);
    config_watch_stop(&v->file);
    plugins_settle(v, true); /* none is wanted */
    finish_close(v);
}
