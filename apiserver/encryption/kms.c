/* The client of a KMS v2 plugin; see kms.h.
 *
 *   poll:  Status ──another key ID──▶ Encrypt a new seed ──▶ pause, shorter after a failure ──▶ Status …
 *   seed:  queued ──▶ asked ──▶ known
 *            ▲          └──▶ failed ──the next successful poll──┐
 *            └──────────────────────────────────────────────────┘ */
#include "common/base.h"

#include "apiserver/encryption/kms.h"
#include "common/backoff.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/http/grpc.h"
#include "common/map.h"
#include "common/mem.h"

#define SERVICE "/v2.KeyManagementService/"
#define DECRYPTS_MAX 8 /* in flight */
#define RETRY_FIRST_MS 500U
#define RETRY_MAX_MS 10000U
#define SECRET_BYTES_MAX 1024

enum { STATUS_VERSION = 1, STATUS_HEALTHZ, STATUS_KEY_ID };
enum { PLAINTEXT = 1, UID = 2 }; /* in the messages of both Encrypt and Decrypt */

struct seed {
    struct list link;    /* in `queued` or `failed`, or in no list */
    struct buf question; /* until it is known */
    struct buf secret;   /* empty: it is not known */
    bool is_late;        /* nothing waits for it any more */
};

struct call {
    struct grpc_call grpc;
    struct list link;
    struct kms *kms;
    void (*then)(struct call *c, const struct err *why); /* `why` is NULL after a success */
    struct buf request;
    struct seed *seed; /* the seed that a Decrypt call is for */
};

struct kms {
    struct env *env;
    char *name, *address, *refusal;
    unsigned timeout_ms;
    void (*changed)(void *arg), (*closed)(void *arg); /* the second is set while it closes */
    void *arg;
    struct list calls;
    struct deferred finish;

    struct timer poll; /* not armed while a poll is in flight */
    unsigned retry_ms;
    bool healthy;
    struct buf named_key;   /* by the last Status */
    struct err named_fault; /* the error in the last Status response, if its key is usable nevertheless */
    struct {
        struct buf trailer, key_id;
        const struct seed *seed; /* NULL: there is none yet */
        uint64_t until_ms;
    } own;

    struct map seeds; /* by envelope_identify */
    struct list queued, failed;
    size_t decrypts;
    struct timer patience;
    bool is_silent;
};

static void wipe(struct buf *b)
{
    if (b->data != NULL)
        explicit_bzero(b->data, b->size);
    buf_release(b);
}

static struct slice field_of(const struct buf *message, unsigned number)
{
    struct slice found = SLICE("");
    struct proto_reader r = proto_reader(buf_slice(message));
    for (struct proto_field f; proto_next(&r, &f);)
        if (f.number == number && f.wire == PROTO_BYTES)
            found = f.bytes;
    return r.bad ? SLICE("") : found;
}

/* --- calls --- */

static void call_done(struct grpc_call *grpc, int status, const struct err *why)
{
    struct call *c = container_of(grpc, struct call, grpc);
    list_remove(&c->link);
    if (c->kms->closed == NULL)
        c->then(c, status == 0 ? NULL : why);
    else
        loop_defer(&c->kms->env->loop, &c->kms->finish);
    wipe(&c->request);
    wipe(&grpc->response);
    mem_free(c);
}

/* Takes `request`. One that has fields also gets a uid, which the plugin logs. */
static struct call *call_start(struct kms *k, const char *method, struct buf request,
                               void (*then)(struct call *, const struct err *))
{
    struct call *c = NEW(struct call);
    char uid[UUID_TEXT_SIZE];
    random_uuid(&k->env->random, uid);
    if (request.size > 0)
        proto_put_bytes(&request, UID, slice_str(uid));
    *c = (struct call){.kms = k, .then = then, .request = request};
    c->grpc = (struct grpc_call){.address = k->address,
                                 .method = method,
                                 .request = request.size > 0 ? buf_slice(&request) : SLICE(""),
                                 .timeout_ms = k->timeout_ms,
                                 .done = call_done};
    list_push_back(&k->calls, &c->link);
    grpc_call_start(k->env, &c->grpc);
    return c;
}

/* --- seeds --- */

static void seed_free(struct seed *s)
{
    buf_release(&s->question);
    wipe(&s->secret);
    mem_free(s);
}

/* Finds or adds the seed. NULL: there are too many. */
static struct seed *seed_of(struct kms *k, const struct envelope *e, bool is_own)
{
    SCOPED(buf_release) struct buf id = {0};
    envelope_identify(e, &id);
    struct seed *s = map_get(&k->seeds, buf_slice(&id));
    if (s == NULL && (is_own || k->seeds.size < KMS_SEEDS_MAX)) {
        s = NEW(struct seed);
        list_init(&s->link);
        (void)map_put(&k->seeds, buf_slice(&id), s); /* the key is new */
        if (!is_own) {
            envelope_question(e, &s->question);
            list_push_back(&k->queued, &s->link);
        }
    }
    return s;
}

static void decrypted(struct call *c, const struct err *why);

static void decrypt_more(struct kms *k)
{
    while (k->decrypts < DECRYPTS_MAX && !list_empty(&k->queued)) {
        struct seed *s = LIST_FIRST(&k->queued, struct seed, link);
        struct buf request = {0};
        list_remove(&s->link);
        buf_append_slice(&request, buf_slice(&s->question));
        call_start(k, SERVICE "Decrypt", request, decrypted)->seed = s;
        k->decrypts++;
    }
    if (k->decrypts > 0 && !timer_armed(&k->patience) && !k->is_silent)
        loop_timer_start(&k->env->loop, &k->patience, KMS_HOLD_MS);
}

static void decrypted(struct call *c, const struct err *why)
{
    struct kms *k = c->kms;
    struct seed *s = c->seed;
    const struct slice secret = field_of(&c->grpc.response, PLAINTEXT);
    k->decrypts--;
    if (why == NULL && secret.size > 0 && secret.size <= SECRET_BYTES_MAX) {
        buf_append_slice(&s->secret, secret);
        buf_release(&s->question);
        k->is_silent = false;
        loop_timer_stop(&k->env->loop, &k->patience);
    } else {
        log_error(k->env->log, "the KMS plugin cannot decrypt a stored seed", "provider=%s why=\"%s\"", k->name,
                  why == NULL ? "the response has no usable plaintext" : why->message);
        if (!s->is_late && timer_armed(&k->poll))
            loop_timer_start(&k->env->loop, &k->poll, RETRY_FIRST_MS);
        s->is_late = true;
        list_push_back(&k->failed, &s->link);
    }
    decrypt_more(k);
    if (k->decrypts == 0)
        loop_timer_stop(&k->env->loop, &k->patience);
    k->changed(k->arg);
}

static void lose_patience(struct timer *t)
{
    struct kms *k = container_of(t, struct kms, patience);
    k->is_silent = true;
    k->changed(k->arg);
}

bool kms_ready(struct kms *k, struct slice sealed)
{
    struct envelope e;
    const struct seed *s = envelope_read(sealed, &e) ? seed_of(k, &e, false) : NULL;
    decrypt_more(k);
    return s == NULL || s->secret.size > 0 || s->is_late || k->is_silent;
}

bool kms_is_unwrapping(const struct kms *k) { return k->decrypts > 0; }

int kms_open(struct kms *k, struct slice key, struct slice sealed, struct buf *out, bool *ret_outdated)
{
    struct envelope e;
    if (!envelope_read(sealed, &e))
        return ERR_CORRUPT;
    struct seed *s = seed_of(k, &e, false);
    decrypt_more(k);
    if (s == NULL || s->secret.size == 0)
        return ERR_UNAVAILABLE;
    const int code = envelope_open(&e, buf_slice(&s->secret), key, out);
    if (code == 0 && k->own.seed != NULL)
        *ret_outdated |= !e.has_seed || !slice_equal(e.key_id, buf_slice(&k->own.key_id));
    return code;
}

/* --- the poll --- */

static void poll_over(struct kms *k, const struct err *why)
{
    if (why != NULL && (k->healthy || k->retry_ms == RETRY_FIRST_MS || k->retry_ms >= RETRY_MAX_MS))
        log_error(k->env->log, "the KMS plugin is not healthy", "provider=%s socket=%s why=\"%s\"", k->name, k->address,
                  why->message);
    k->healthy = why == NULL;
    const bool is_settled = k->healthy && list_empty(&k->failed) && k->decrypts == 0;
    loop_timer_start(&k->env->loop, &k->poll, is_settled ? KMS_POLL_MS : k->retry_ms);
    k->retry_ms =
        is_settled ? RETRY_FIRST_MS : backoff_next_ms(k->retry_ms, 0, k->healthy ? KMS_POLL_MS : RETRY_MAX_MS);
    if (k->healthy) {
        list_splice(&k->queued, &k->failed);
        decrypt_more(k);
    }
}

static void key_confirmed(struct kms *k)
{
    k->own.until_ms = clock_monotonic_ms(&k->env->clock) + KMS_WRITE_MS;
    poll_over(k, k->named_fault.code == 0 ? NULL : &k->named_fault);
}

static int take_own_seed(struct kms *k, struct slice secret, const struct buf *trailer, struct err *reterr)
{
    struct envelope e;
    if (!envelope_read(buf_slice(trailer), &e))
        return err_set(reterr, ERR_INVALID, "Encrypt returned an empty or oversized ciphertext, key ID or annotation");
    if (!slice_equal(e.key_id, buf_slice(&k->named_key)))
        return err_set(reterr, ERR_INVALID, "Encrypt and Status returned different key IDs");
    struct seed *s = seed_of(k, &e, true);
    if (s->secret.size > 0 || s->question.size > 0) /* values of the two seeds could not be told apart */
        return err_set(reterr, ERR_INVALID, "Encrypt returned the ciphertext of another seed");
    buf_append_slice(&s->secret, secret);
    k->own.seed = s;
    buf_reset(&k->own.trailer);
    buf_append_slice(&k->own.trailer, buf_slice(trailer));
    buf_reset(&k->own.key_id);
    buf_append_slice(&k->own.key_id, e.key_id);
    log_info(k->env->log, "encrypting with a new seed from the KMS plugin", "provider=%s", k->name);
    return 0;
}

static void encrypted(struct call *c, const struct err *why)
{
    SCOPED(buf_release) struct buf trailer = {0};
    struct err bad = {.code = ERR_INVALID, .message = "the response to Encrypt is malformed"};
    if (why == NULL && envelope_trailer(buf_slice(&c->grpc.response), &trailer) &&
        take_own_seed(c->kms, field_of(&c->request, PLAINTEXT), &trailer, &bad) == 0)
        key_confirmed(c->kms);
    else
        poll_over(c->kms, why != NULL ? why : &bad);
}

static void encrypt_new_seed(struct kms *k)
{
    uint8_t secret[ENVELOPE_SEED_SIZE];
    struct buf request = {0};
    random_fill(&k->env->random, secret, sizeof secret);
    buf_reserve(&request, 128); /* growing would leave a copy of the seed behind */
    proto_put_bytes(&request, PLAINTEXT, slice_of(secret, sizeof secret));
    explicit_bzero(secret, sizeof secret);
    (void)call_start(k, SERVICE "Encrypt", request, encrypted); /* it frees itself */
}

/* As in Kubernetes, a plugin that calls itself unhealthy fails the health check, but its key is still used. */
static void status_arrived(struct call *c, const struct err *why)
{
    struct kms *k = c->kms;
    const struct slice version = field_of(&c->grpc.response, STATUS_VERSION),
                       healthz = field_of(&c->grpc.response, STATUS_HEALTHZ),
                       key_id = field_of(&c->grpc.response, STATUS_KEY_ID);
    struct err bad = {.code = 0};
    if (!slice_is(version, "v2") && !slice_is(version, "v2beta1"))
        (void)err_set(&bad, ERR_INVALID, "expected KMSv2 API version v2, got %.*s", SLICE_ARGS(version));
    else if (key_id.size == 0 || key_id.size > ENVELOPE_FIELD_MAX)
        (void)err_set(&bad, ERR_INVALID, "Status returned an empty or oversized key ID");
    if (why != NULL || bad.code != 0) {
        poll_over(k, why != NULL ? why : &bad);
        return;
    }
    k->named_fault.code = 0;
    if (!slice_is(healthz, "ok"))
        (void)err_set(&k->named_fault, ERR_UNAVAILABLE, "got unexpected healthz status: %.*s", SLICE_ARGS(healthz));
    buf_reset(&k->named_key);
    buf_append_slice(&k->named_key, key_id);
    if (slice_equal(key_id, buf_slice(&k->own.key_id)))
        key_confirmed(k);
    else
        encrypt_new_seed(k);
}

static void poll_status(struct timer *t)
{
    (void)call_start(container_of(t, struct kms, poll), SERVICE "Status", (struct buf){0}, status_arrived);
}

bool kms_healthy(const struct kms *k) { return k->healthy; }
struct slice kms_key_id(const struct kms *k) { return k->own.seed == NULL ? SLICE("") : buf_slice(&k->own.key_id); }

const char *kms_refusal(const struct kms *k)
{
    return k->own.seed != NULL && clock_monotonic_ms(&k->env->clock) < k->own.until_ms ? NULL : k->refusal;
}

void kms_seal(const struct kms *k, const uint8_t fresh[ENVELOPE_RANDOM_SIZE], struct slice key, struct slice value,
              struct buf *out)
{
    ASSERT(k->own.seed != NULL);
    envelope_seal(buf_slice(&k->own.trailer), buf_slice(&k->own.seed->secret), fresh, key, value, out);
}

/* --- its life --- */

static void finish(struct deferred *d)
{
    struct kms *k = container_of(d, struct kms, finish);
    if (!list_empty(&k->calls))
        return;
    void (*closed)(void *arg) = k->closed;
    void *arg = k->arg;
    MAP_RELEASE_WITH(&k->seeds, seed_free);
    buf_release(&k->named_key);
    buf_release(&k->own.trailer);
    buf_release(&k->own.key_id);
    mem_free(k->name);
    mem_free(k->address);
    mem_free(k->refusal);
    mem_free(k);
    closed(arg);
}

struct kms *kms_new(struct env *env, const struct kms_settings *s, void (*changed)(void *arg), void *arg)
{
    struct kms *k = NEW(struct kms);
    *k = (struct kms){.env = env,
                      .name = mem_strdup(s->name),
                      .address = mem_printf("unix:%s", s->socket),
                      .refusal = mem_printf("cannot encrypt, because the KMS plugin of the provider %s has not named "
                                            "its key lately; see the apiserver's log",
                                            s->name),
                      .timeout_ms = s->timeout_ms,
                      .changed = changed,
                      .arg = arg,
                      .retry_ms = RETRY_FIRST_MS};
    list_init(&k->calls);
    list_init(&k->queued);
    list_init(&k->failed);
    deferred_init(&k->finish, finish);
    timer_init(&k->poll, poll_status);
    timer_init(&k->patience, lose_patience);
    loop_timer_start(&env->loop, &k->poll, 0);
    return k;
}

bool kms_reconfigure(struct kms *k, const struct kms_settings *s)
{
    if (strcmp(k->name, s->name) != 0 || strcmp(k->address + strlen("unix:"), s->socket) != 0)
        return false;
    k->timeout_ms = s->timeout_ms;
    if (timer_armed(&k->poll))
        loop_timer_start(&k->env->loop, &k->poll, 0);
    return true;
}

void kms_close(struct kms *k, void (*closed)(void *arg))
{
    k->closed = closed;
    loop_timer_stop(&k->env->loop, &k->poll);
    loop_timer_stop(&k->env->loop, &k->patience);
    LIST_FOR_EACH(node, &k->calls)
    grpc_call_cancel(&container_of(node, struct call, link)->grpc);
    loop_defer(&k->env->loop, &k->finish);
}
