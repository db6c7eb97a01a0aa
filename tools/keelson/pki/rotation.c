/* Each host's part of a CA rotation; see rotation.h. */
#include "common/base.h"
#include "tools/keelson/pki/rotation.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/encoding/base64.h"
#include "common/crypto/cipher.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/process/tls_watch.h"
#include "tools/keelson/pki/backup_key.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/cluster/sandbox.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/pki/lineage.h"

#define MARK_FILE "pki/exchange"
/* Polling intervals while no rotation is in progress. There may be thousands of nodes. */
#define LOOK_S 10
#define NODE_LOOK_S 15

static const char *const steps[] = {"", "trust", "issue", "alone"};

enum rotation_step rotation_step_of(struct slice name)
{
    for (size_t i = 1; i < ARRAY_LEN(steps); i++)
        if (slice_is(name, steps[i]))
            return (enum rotation_step)i;
    return ROTATION_NONE;
}

const char *rotation_step_name(enum rotation_step step) { return steps[step]; }

const char *rotation_ca(size_t at, const char **ret_name)
{
    static const struct {
        const char *file, *name;
    } all[] = {{"ca", "keelson-ca"}, {"store-ca", "keelson-store-ca"}, {"front-proxy-ca", "front-proxy-ca"}};
    if (at >= ARRAY_LEN(all))
        return NULL;
    if (ret_name != NULL)
        *ret_name = all[at].name;
    return all[at].file;
}

/* --- encryption --- */

int rotation_encrypt(struct slice key, struct slice text, struct buf *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf sealed = {0};
    uint8_t nonce[CIPHER_GCM_NONCE_SIZE];
    int rv = random_bytes(nonce, sizeof nonce, reterr);
    if (rv == 0) {
        buf_append(&sealed, (const char *)nonce, sizeof nonce);
        cipher_gcm_seal(key, nonce, SLICE(ROTATION_NAME), text, &sealed);
        base64_append(ret, buf_slice(&sealed));
    }
    return rv;
}

bool rotation_decrypt(struct slice key, struct slice base64, struct buf *ret)
{
    SCOPED(buf_release) struct buf sealed = {0};
    return base64_decode(base64, &sealed) == 0 && sealed.size > CIPHER_GCM_NONCE_SIZE &&
           cipher_gcm_open(key, (const uint8_t *)sealed.data, SLICE(ROTATION_NAME),
                           slice_from(buf_slice(&sealed), CIPHER_GCM_NONCE_SIZE), ret) == 0;
}

/* Derives a key from the store CA's key, which only the masters and a witness have. */
static int shared_key(const struct cluster *c, char ret[TLS_SHA256_TEXT], struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = pki_read(c, "store-ca.key", &text, reterr);
    tls_sha256_text(buf_slice(&text), ret);
    return rv;
}

#define SHARED_KEY_SIZE 32 /* digits */

int rotation_seal(const struct cluster *c, struct json_doc *d, struct json *all, struct buf *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0}, sealed = {0};
    struct json *store = json_ensure_object(d, all, "store-ca");
    uint8_t key[SEALED_KEY_SIZE];
    char shared[TLS_SHA256_TEXT];
    int rv = shared_key(c, shared, reterr);
    if (rv == 0)
        rv = rotation_encrypt(slice_of(shared, SHARED_KEY_SIZE), json_string_at(store, "key"), &sealed, reterr);
    json_set_string(d, store, "sealed", buf_slice(&sealed));
    if (rv == 0)
        rv = backup_key_bytes(c, key, reterr);
    json_print(all, &text);
    if (rv == 0)
        rv = rotation_encrypt(slice_of((const char *)key, sizeof key), buf_slice(&text), ret, reterr);
    return rv;
}

int rotation_fetch(struct api *a, const struct cluster *c, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct json *secret;
    SCOPED(buf_release) struct buf text = {0};
    uint8_t key[SEALED_KEY_SIZE];
    int rv = api_get(a, ROTATION_SECRETS "/" ROTATION_NAME, d, &secret, reterr);
    if (rv == 0)
        rv = backup_key_bytes(c, key, reterr);
    if (rv == 0 &&
        !rotation_decrypt(slice_of((const char *)key, sizeof key), json_string_at(secret, "data.sealed"), &text))
        rv = err_set(reterr, ERR_CORRUPT,
                     "cannot decrypt the new CAs with %s/backup.key: copy that file from another master", c->directory);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&text), ret, reterr);
    return rv;
}

/* --- files --- */

static int put(const struct cluster *c, const char *file, struct slice text, unsigned mode, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/pki/%s", c->directory, file);
    return file_write_durably(path, text, mode, reterr);
}

static void both_of(enum rotation_step step, struct slice old, struct slice new, struct buf *out)
{
    buf_append_slice(out, step == ROTATION_TRUST ? old : new); /* the CA that signs comes first */
    if (step != ROTATION_ALONE)
        buf_append_slice(out, step == ROTATION_TRUST ? new : old);
}

/* Installs one CA on a master. Its key and certificate replace the old ones in two consecutive renames. */
static int take_ca(const struct cluster *c, const char *file, const struct json *a, enum rotation_step step,
                   struct err *reterr)
{
    SCOPED(buf_release) struct buf certificates = {0}, key = {0};
    char name[64];
    (void)snprintf(name, sizeof name, "%s.crt", file);
    /* A master that was restored during the rotation starts at the first step, but may have only the new key. */
    if (step == ROTATION_TRUST && pki_read(c, name, &certificates, NULL) == 0 &&
        slice_has_prefix(buf_slice(&certificates), json_string_at(a, "new")))
        step = ROTATION_ISSUE;
    buf_reset(&certificates);
    both_of(step, json_string_at(a, "old"), json_string_at(a, "new"), &certificates);
    int rv = 0;
    (void)snprintf(name, sizeof name, "%s.key", file);
    if (step == ROTATION_TRUST)
        rv = pki_read(c, name, &key, reterr);
    else
        buf_append_slice(&key, json_string_at(a, "key"));
    (void)snprintf(name, sizeof name, "%s.key.next", file);
    if (rv == 0)
        rv = put(c, name, buf_slice(&key), 0600, reterr);
    (void)snprintf(name, sizeof name, "%s.crt.next", file);
    if (rv == 0)
        rv = put(c, name, buf_slice(&certificates), 0644, reterr);
    /* Clients that trust only the old CA need the cross certificate, so it is there before the new CA can sign. */
    (void)snprintf(name, sizeof name, "%s.cross", file);
    if (rv == 0 && step != ROTATION_TRUST)
        rv = put(c, name, json_string_at(a, "cross"), 0644, reterr);
    if (rv == 0)
        rv = pair_install(c, file, reterr);
    return rv;
}

static int take_all(const struct cluster *c, struct api *a, enum rotation_step step, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL;
    const char *file;
    int rv = rotation_fetch(a, c, d, &all, reterr);
    for (size_t i = 0; rv == 0 && (file = rotation_ca(i, NULL)) != NULL; i++)
        rv = take_ca(c, file, json_get(all, file), step, reterr);
    return rv;
}

static int take_public(const struct cluster *c, const struct json *data, enum rotation_step step, struct err *reterr)
{
    SCOPED(buf_release) struct buf certificates = {0};
    both_of(step, json_string_at(data, "old"), json_string_at(data, "new"), &certificates);
    return put(c, "ca.crt", buf_slice(&certificates), 0644, reterr);
}

/* The new key is encrypted with the key that it replaces. After a power loss, it may have replaced that key already. */
static int take_store(const struct cluster *c, const struct json *data, enum rotation_step step, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *a = json_copy(d, json_get(data, "store-ca"));
    SCOPED(buf_release) struct buf certificates = {0}, key = {0};
    char shared[TLS_SHA256_TEXT];
    int rv = pki_read(c, "store-ca.crt", &certificates, reterr);
    if (rv == 0 && slice_has_prefix(buf_slice(&certificates), json_string_at(a, "new")))
        rv = pki_read(c, "store-ca.key", &key, reterr);
    else if (rv == 0 && (rv = shared_key(c, shared, reterr)) == 0 &&
             !rotation_decrypt(slice_of(shared, SHARED_KEY_SIZE), json_string_at(a, "sealed"), &key))
        rv = err_set(reterr, ERR_CORRUPT,
                     "cannot decrypt the key of the store's new CA with the old key: join this witness again");
    json_set_string(d, a, "key", buf_slice(&key));
    if (rv == 0)
        rv = take_ca(c, "store-ca", a, step, reterr);
    return rv;
}

/* --- this host's progress: "ID STEP" in MARK_FILE --- */

bool rotation_is_in_progress(const struct cluster *c) { return state_exists(c, MARK_FILE); }

int64_t rotation_due_s(const struct cluster *c)
{
    const bool in_progress = rotation_is_in_progress(c);
    struct validity validity;
    int64_t pause_s = in_progress ? 1 : cluster_has_store(c) ? LOOK_S : NODE_LOOK_S;
    /* A node with short-lived certificates polls more often, so that it drops the old CA sooner. */
    if (pause_s == NODE_LOOK_S && certificate_validity(c, "node", &validity, NULL) == 0)
        pause_s = MIN(pause_s, (validity.until_s - validity.since_s) / 60);
    return time(NULL) + pause_s;
}

/* A witness reports its progress in the store, and other hosts in the API. */
static int report(const struct cluster *c, struct api *a, const char *mark, enum rotation_step step, struct err *reterr)
{
    if (c->host.witness)
        return rotation_witness_put(c, c->host.name, slice_str(mark), reterr);
    SCOPED_TEXT char *node = kube_path("/api/v1/nodes/%s", c->host.name), *done = mem_printf("done.%s", c->host.name);
    const int status = cluster_has_master(c) ? api_patch_key(a, ROTATION_MAPS "/" ROTATION_NAME, "data", done,
                                                             slice_str(rotation_step_name(step)), reterr)
                                             : api_patch_key(a, node, "metadata.annotations", ROTATION_ANNOTATION,
                                                             slice_str(mark), reterr);
    return api_result(status, reterr);
}

/* --- one step --- */

static int take_step(const struct cluster *c, struct api *a, const struct json *data, enum rotation_step step,
                     struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    char first[PKI_HASH_TEXT];
    lineage_read(c, first);
    int rv = lineage_save(c, slice_str(first), reterr);
    if (rv == 0)
        rv = cluster_has_master(c) ? take_all(c, a, step, reterr) : take_public(c, data, step, reterr);
    if (rv == 0 && c->host.witness)
        rv = take_store(c, data, step, reterr);
    if (rv == 0)
        rv = certificates_renew(c, true, reterr);
    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++)
        if (!leaf_is_current(c, &leaves[i]))
            rv = err_set(reterr, ERR_UNAVAILABLE, "the certificate %s is not signed by the new CA yet", leaves[i].file);
    if (rv == 0 && cluster_has_master(c))
        rv = kubeconfig_make(c, reterr);
    if (rv == 0)
        rv = sandboxes_refresh(c, reterr);
    if (rv == 0) /* processes check their files every second */
        sleep_ms(2 * TLS_WATCH_MS);
    return rv;
}

static int follow(const struct cluster *c, struct api *a, const struct json *data, struct err *reterr)
{
    char mark[64];
    SCOPED_TEXT char *own = mem_printf("master.%s", c->host.name);
    const enum rotation_step step = rotation_step_of(json_string(json_get(data, cluster_has_master(c) ? own
                                                                                : c->host.witness     ? "step"
                                                                                                      : "nodes")));
    const struct slice id = json_string_at(data, "id");
    int rv = 0;
    (void)snprintf(mark, sizeof mark, "%.*s %s", SLICE_ARGS(id), rotation_step_name(step));
    /* A witness's instructions stay in the store until it has reported. */
    if (step != ROTATION_NONE && (c->host.witness || !state_holds(c, MARK_FILE, slice_str(mark)))) {
        rv = take_step(c, a, data, step, reterr);
        if (rv == 0)
            (void)fprintf(stderr, "CA rotation: this host has completed the step \"%s\"\n", rotation_step_name(step));
        if (rv == 0)
            rv = report(c, a, mark, step, reterr);
    }
    if (rv == 0 && !state_holds(c, MARK_FILE, slice_str(mark)))
        rv = state_write_public(c, MARK_FILE, slice_str(mark), reterr);
    return rv;
}

static int follow_api(const struct cluster *c, struct err *reterr)
{
    struct api *a = cluster_api(c, cluster_has_master(c) ? "admin" : "node", NULL, 0, reterr);
    if (a == NULL)
        return ERR_TLS;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map;
    int status = api_request(a, "GET", ROTATION_MAPS "/" ROTATION_NAME, NULL, d, &map, reterr);
    int rv = status < 0 ? TASK_PENDING : status != 200 && status != 404 && status != 403 ? reterr->code : 0;
    if (status == 200)
        rv = follow(c, a, json_get(map, "data"), reterr);
    else if (rv == 0) /* 403: nodes get permission to read it only when a rotation starts */
        state_remove(c, MARK_FILE);
    api_close(a);
    return rv;
}

/* --- a master or a witness that joins --- */

static bool is_finishing(const struct json *data)
{
    for (struct json_iterator i = json_iterate(data); json_next(&i);)
        if (rotation_step_of(json_string(i.value)) == ROTATION_ALONE)
            return true;
    return false;
}

static int check_joining(const struct cluster *c, const struct json *data, struct slice published, struct err *reterr)
{
    SCOPED(buf_release) struct buf ca = {0};
    int rv = pki_read(c, "ca.crt", &ca, reterr);
    if (rv == 0 && data != NULL && (json_get(data, "since") == NULL || is_finishing(data)))
        rv = err_set(reterr, ERR_CONFLICT,
                     "a CA rotation is changing the masters' certificates: complete keelson pki rotate-ca%s on a "
                     "master, and then join with a new command of keelson token --master",
                     is_finishing(data) ? " --finish" : "");
    else if (rv == 0 && (data != NULL ? !slice_has_prefix(buf_slice(&ca), json_string_at(data, "new"))
                                      : ca.size > published.size && slice_has_prefix(buf_slice(&ca), published)))
        rv = err_set(
            reterr, ERR_CONFLICT,
            "--token is from before the last step of a CA rotation: create a new one with keelson token --master");
    return rv;
}

int rotation_join(struct api *a, const struct cluster *c, struct slice published, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map, *patch = json_new_object(d), *steps_of = json_ensure_object(d, patch, "data");
    SCOPED_TEXT char *wanted = mem_printf("master.%s", c->host.name), *done = mem_printf("done.%s", c->host.name);
    const int status = api_request(a, "GET", ROTATION_MAPS "/" ROTATION_NAME, NULL, d, &map, reterr);
    int rv = status == 404 ? 0 : api_result(status, reterr);
    if (rv == 0)
        rv = check_joining(c, status == 200 ? json_get(map, "data") : NULL, published, reterr);
    json_set_str(d, steps_of, wanted, rotation_step_name(ROTATION_ISSUE));
    json_set_str(d, steps_of, done, rotation_step_name(ROTATION_ISSUE));
    if (rv == 0 && status == 200)
        rv = api_result(api_request(a, "PATCH", ROTATION_MAPS "/" ROTATION_NAME, patch, d, &map, reterr), reterr);
    return rv;
}

/* --- a witness, which finds its part in the store --- */

int rotation_witness_put(const struct cluster *c, const char *host, struct slice message, struct err *reterr)
{
    SCOPED_TEXT char *key = mem_printf(ROTATION_KEYS "%s", host);
    const struct kv_op op = {.kind = KV_OP_PUT, .put = {.key = slice_str(key), .value = message}};
    return members_do(c, &op, NULL, reterr);
}

int rotation_witness_get(const struct cluster *c, const char *host, struct buf *ret, struct err *reterr)
{
    SCOPED_TEXT char *key = mem_printf(ROTATION_KEYS "%s", host);
    const struct kv_op op = {.kind = KV_OP_RANGE, .range = {.span = {.key = slice_str(key)}}};
    return members_do(c, &op, ret, reterr);
}

int rotation_witness_clear(const struct cluster *c, struct err *reterr)
{
    static const char after[] = "keelson/exchange0"; /* '0' comes after '/' */
    const struct kv_op op = {.kind = KV_OP_DELETE, .delete = {.span = {SLICE(ROTATION_KEYS), SLICE(after)}}};
    return members_do(c, &op, NULL, reterr);
}

static int follow_store(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf message = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *data;
    int rv = rotation_witness_get(c, c->host.name, &message, reterr);
    if (rv == 0 && message.size == 0)
        state_remove(c, MARK_FILE);
    else if (rv == 0 &&
             json_parse(d, buf_slice(&message), &data, NULL) == 0) /* otherwise the value is this host's own report */
        rv = follow(c, NULL, data, reterr);
    return rv;
}

int rotation_run(const struct cluster *c, struct err *reterr)
{
    const int fd = certificates_lock(c, reterr);
    if (fd < 0)
        return ERR_IO;
    int rv = c->host.witness ? follow_store(c, reterr) : follow_api(c, reterr);
    (void)close(fd);
    return rv;
}

int rotation_follow(const struct cluster *c, struct err *reterr)
{
    const int rv = rotation_run(c, reterr);
    return rv == TASK_PENDING ? 0 : rv;
}
