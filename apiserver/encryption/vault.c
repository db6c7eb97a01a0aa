/* The store codec, and the reload of its configuration file. */
#include "common/base.h"

#include "apiserver/encryption/providers.h"
#include "apiserver/encryption/vault.h"
#include "common/mem.h"
#include "common/text_file.h"

#define QUIET_MS 10000 /* minimum interval between log lines about undecryptable values */

struct vault {
    struct env *env;
    const char *file;
    struct file_stamp stamp; /* of the file that was last read, whether it was valid or not */
    struct providers *providers;
    struct store_codec codec;
    struct timer look;
    uint64_t quiet_until_ms;
    char *missed[VAULT_MISSED_MAX]; /* prefixes in the registry */
    size_t missed_count;
    void (*again)(void *arg); /* may be NULL */
    void *again_arg;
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

bool vault_misses(const struct vault *v, const char *prefix)
{
    bool found = v != NULL && v->missed_count == VAULT_MISSED_MAX;
    for (size_t i = 0; v != NULL && i < v->missed_count && !found; i++)
        found = strcmp(v->missed[i], prefix) == 0;
    return found;
}

static void miss(struct vault *v, struct slice key)
{
    char *prefix = mem_slice_dup(providers_prefix(key));
    if (vault_misses(v, prefix))
        mem_free(prefix);
    else
        v->missed[v->missed_count++] = prefix;
}

static void forget_missed(struct vault *v)
{
    while (v->missed_count > 0)
        mem_free(v->missed[--v->missed_count]);
}

static struct slice open_value(void *data, struct slice key, struct slice stored, struct arena *arena,
                               bool *ret_outdated)
{
    struct vault *v = data;
    struct buf out = {0};
    uint64_t now = clock_monotonic_ms(&v->env->clock);
    enum opened opened = providers_open(v->providers, key, stored, &out, ret_outdated);
    if (opened == OPENED)
        return in_arena(&out, arena);
    buf_release(&out);
    if (opened == OPENED_NOT)
        miss(v, key);
    if (opened == OPENED_NOT && now >= v->quiet_until_ms) {
        v->quiet_until_ms = now + QUIET_MS;
        log_error(v->env->log, "cannot decrypt a stored value: add its key to the encryption configuration",
                  "key=\"%.*s\" file=%s", SLICE_ARGS(key), v->file);
    }
    return stored;
}

static int load(struct vault *v, struct err *reterr)
{
    struct buf text = {0};
    struct providers *fresh = NULL;
    v->stamp = file_stamp(v->file); /* before the read, so that a concurrent change causes another reload */
    int code = text_file_read(v->file, &text, reterr);
    if (code == 0 && (code = providers_parse(buf_slice(&text), &fresh, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", v->file); /* returns the same code */
    if (text.data != NULL)
        explicit_bzero(text.data, text.size);
    buf_release(&text);
    if (code == 0) {
        providers_free(v->providers);
        v->providers = fresh;
    }
    if (code == 0 && v->missed_count > 0) {
        forget_missed(v);
        if (v->again != NULL)
            v->again(v->again_arg);
    }
    return code;
}

static void look(struct timer *t)
{
    struct vault *v = container_of(t, struct vault, look);
    struct err why;
    loop_timer_start(&v->env->loop, &v->look, VAULT_LOOK_MS);
    if (file_stamp_same(v->stamp, file_stamp(v->file)))
        return;
    if (load(v, &why) == 0)
        log_info(v->env->log, "reloaded the encryption configuration", "file=%s", v->file);
    else
        log_error(v->env->log, "cannot reload the encryption configuration; the previous keys stay in use",
                  "why=\"%s\"", why.message);
}

int vault_new(struct env *env, const char *file, bool reloads, struct vault **ret, struct err *reterr)
{
    struct vault *v = NEW(struct vault);
    *v = (struct vault){.env = env, .file = file, .codec = {seal, open_value, v}};
    timer_init(&v->look, look);
    int code = load(v, reterr);
    if (code != 0) {
        vault_free(v);
        return code;
    }
    if (reloads)
        loop_timer_start(&env->loop, &v->look, VAULT_LOOK_MS);
    *ret = v;
    return 0;
}

void vault_on_keys(struct vault *v, void (*again)(void *arg), void *arg)
{
    if (v == NULL)
        return;
    v->again = again;
    v->again_arg = arg;
}

const struct store_codec *vault_codec(const struct vault *v) { return v == NULL ? NULL : &v->codec; }

void vault_stop(struct vault *v)
{
    if (v != NULL)
        loop_timer_stop(&v->env->loop, &v->look);
}

void vault_free(struct vault *v)
{
    if (v == NULL)
        return;
    forget_missed(v);
    providers_free(v->providers);
    mem_free(v);
}
