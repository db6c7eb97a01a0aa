/* Authenticates the server's callers while authentication is enabled (state/auth.h). The user is the one in the
 * token, or otherwise the common name of the certificate. This process itself is root. A read is authorized here,
 * against the state that serves it. A write is authorized when it is applied, so the user's name is added to the
 * command.
 *
 * A token is encrypted with a key of the replicated state, so any member can read it, also after a restart. It
 * contains the user, the revision of the user's credentials, whose change invalidates it, and its creation time.
 * That is wall-clock time, because cluster time stands still while all members are down. A member remembers the
 * tokens in use, and each use extends a token's life on that member.
 *
 *   authenticate ──read index──▶ waiting ──▶ hashing, on the disk's work thread ──▶ token   (serve_authenticate)
 *   a new password ────────────▶ waiting ──▶ hashing ──▶ hash                               (serve_hash_password) */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/crypto/cipher.h"
#include "common/crypto/password.h"
#include "raftstore/server/server_internal.h"

#define TOKEN_BYTES_MAX 4096 /* a longer token is invalid */

static struct auth *auth_of(const struct caller *c) { return apply_auth(c->server->options.apply); }

/* --- tokens --- */

struct token {
    uint64_t since, used_ms;
    struct buf user;
};

static void token_free(struct token *t)
{
    buf_release(&t->user);
    mem_free(t);
}

void tokens_release(struct server *s) { MAP_RELEASE_WITH(&s->tokens.used, token_free); }

/* Proposed again at each tick until it is applied; only the first one takes effect. */
static void propose_key(struct server *s)
{
    uint8_t key[AUTH_KEY_BYTES];
    SCOPED(buf_release) struct buf command = {0};
    random_fill(&s->env->random, key, sizeof key);
    command_encode(&command, &(struct store_command){.kind = COMMAND_AUTH_KEY, .body = slice_of(key, sizeof key)});
    server_batch(s, buf_slice(&command), command_formats(COMMAND_AUTH_KEY));
}

/* Rotates the key when it is due, and forgets tokens that have been idle for too long. */
void tokens_tick(struct server *s)
{
    const uint64_t now = server_now_ms(s);
    struct map_entry *e;
    if (server_leads(s) && auth_key_due(apply_auth(s->options.apply), server_cluster_time_ms(s)))
        propose_key(s);
    if (now - s->tokens.looked_ms < AUTH_TOKEN_MS / 4)
        return;
    s->tokens.looked_ms = now;
    for (size_t at = 0; (e = map_next(&s->tokens.used, &at)) != NULL;) {
        struct token *t = e->value;
        if (now - t->used_ms <= AUTH_TOKEN_MS)
            continue;
        (void)map_remove(&s->tokens.used, map_key(e)); /* is `t` */
        token_free(t);
    }
}

static void token_make(struct server *s, const struct auth_user *u, struct buf *out)
{
    const struct auth *a = apply_auth(s->options.apply);
    SCOPED(buf_release) struct buf plain = {0}, sealed = {0};
    uint8_t nonce[CIPHER_GCM_NONCE_SIZE];
    random_fill(&s->env->random, nonce, sizeof nonce);
    pack_int(&plain, clock_wall_ms(&s->env->clock));
    pack_uint(&plain, u->since);
    pack_bytes(&plain, u->name);
    buf_append(&sealed, nonce, sizeof nonce);
    cipher_gcm_seal(slice_of(a->key, sizeof a->key), nonce, SLICE("token"), buf_slice(&plain), &sealed);
    base64url_append(out, buf_slice(&sealed));
}

static bool unseal(const uint8_t key[AUTH_KEY_BYTES], struct slice sealed, struct buf *out)
{
    return sealed.size > CIPHER_GCM_NONCE_SIZE &&
           cipher_gcm_open(slice_of(key, AUTH_KEY_BYTES), (const uint8_t *)sealed.data, SLICE("token"),
                           slice_from(sealed, CIPHER_GCM_NONCE_SIZE), out) == 0;
}

/* NULL: the token is invalid or expired. */
static struct token *token_open(struct server *s, struct slice text)
{
    const struct auth *a = apply_auth(s->options.apply);
    SCOPED(buf_release) struct buf sealed = {0}, plain = {0};
    struct token *t = NULL;
    if (text.size <= TOKEN_BYTES_MAX && base64_decode(text, &sealed) == 0 &&
        (unseal(a->key, buf_slice(&sealed), &plain) ||
         (a->key_ms != 0 && unseal(a->key_before, buf_slice(&sealed), &plain)))) {
        struct unpack u = unpack_of(buf_slice(&plain));
        const int64_t age_ms = clock_wall_ms(&s->env->clock) - unpack_int(&u);
        const uint64_t since = unpack_uint(&u);
        const struct slice name = unpack_bytes(&u);
        if (unpack_done(&u) && age_ms <= AUTH_TOKEN_MS && age_ms >= -AUTH_TOKEN_MS) { /* clocks differ a little */
            t = NEW(struct token);
            t->since = since;
            buf_append_slice(&t->user, name);
        }
    }
    return t;
}

static bool log_in(struct caller *c, struct slice text)
{
    struct server *s = c->server;
    const struct auth *a = auth_of(c);
    const uint64_t now = server_now_ms(s);
    if (s->tokens.enabled_at != a->enabled_at) { /* re-enabling invalidates older tokens */
        tokens_release(s);
        s->tokens.enabled_at = a->enabled_at;
    }
    struct token *known = map_get(&s->tokens.used, text), *t = known;
    if (t == NULL || now - t->used_ms > AUTH_TOKEN_MS)
        t = token_open(s, text);
    if (t == NULL)
        return false;
    c->user_since = t->since;
    buf_reset(&c->user);
    buf_append_slice(&c->user, buf_slice(&t->user));
    if (t != known && (known != NULL || s->tokens.used.size >= AUTH_TOKENS_MAX)) {
        token_free(t);
        t = known;
    } else if (t != known) {
        (void)map_put(&s->tokens.used, text, t); /* the key is new */
    }
    if (t != NULL)
        t->used_ms = now;
    return true;
}

/* --- authentication, and authorization of reads --- */

/* Returns 0 and an empty name for an anonymous caller. */
static int name_of(struct caller *c, struct slice *ret, struct err *reterr)
{
    if (c->peer == NULL) {
        *ret = SLICE(AUTH_ROOT);
        return 0;
    }
    /* A call keeps the user that it began with, so a stream outlives its token, but not the user's credentials. */
    if (c->user.size == 0 && c->token != NULL && !log_in(c, slice_str(c->token)))
        return store_err(reterr, STORE_INVALID_TOKEN, "%s", "");
    if (c->user.size == 0) {
        *ret = slice_str(c->peer->common_name);
        return 0;
    }
    const struct auth_user *u = auth_user(auth_of(c), buf_slice(&c->user));
    if (u == NULL || u->since != c->user_since)
        return store_err(reterr, STORE_INVALID_TOKEN, "the user's credentials have changed");
    *ret = buf_slice(&c->user);
    return 0;
}

int caller_reads(struct caller *c, const struct kv_span *span, struct err *reterr)
{
    struct slice user;
    if (!auth_of(c)->enabled)
        return 0;
    int status = name_of(c, &user, reterr);
    return status != 0 ? status : auth_allow(auth_of(c), user, AUTH_READ, span, reterr);
}

int caller_reads_txn(struct caller *c, const struct kv_txn *txn, struct err *reterr)
{
    struct slice user;
    if (!auth_of(c)->enabled)
        return 0;
    int status = name_of(c, &user, reterr);
    return status != 0 ? status : auth_allow_txn(auth_of(c), apply_leases(c->server->options.apply), user, txn, reterr);
}

int caller_reads_lease(struct caller *c, int64_t lease, struct err *reterr)
{
    struct slice user;
    if (!auth_of(c)->enabled)
        return 0;
    int status = name_of(c, &user, reterr);
    return status != 0
               ? status
               : auth_allow_lease(auth_of(c), apply_leases(c->server->options.apply), user, AUTH_READ, lease, reterr);
}

int caller_is_root(struct caller *c, struct err *reterr)
{
    struct slice user;
    if (!auth_of(c)->enabled)
        return 0;
    int status = name_of(c, &user, reterr);
    return status != 0 ? status : auth_allow_root(auth_of(c), user, reterr);
}

static bool passes(struct caller *c, uint64_t id, int status, const struct err *why)
{
    if (status != 0)
        caller_error(c, id, status, why->message);
    return status == 0;
}

bool caller_user(struct caller *c, uint64_t id)
{
    struct err why;
    return passes(c, id, caller_reads_lease(c, 0, &why), &why);
}

bool caller_root(struct caller *c, uint64_t id)
{
    struct err why;
    return passes(c, id, caller_is_root(c, &why), &why);
}

/* A renewal keeps the lease's keys alive, so it needs the right to write them. Unlike other writes it is checked before
 * the log, because members of 1.2.0 would apply it in any case. */
static int allow_renewals(struct caller *c, struct slice user, struct slice body, struct err *reterr)
{
    const struct leases *leases = apply_leases(c->server->options.apply);
    struct unpack u = unpack_of(body);
    int status = 0;
    for (uint64_t left = unpack_uint(&u); left > 0 && !u.bad && status == 0; left--)
        status = auth_allow_lease(auth_of(c), leases, user, AUTH_WRITE, unpack_int(&u), reterr);
    return status;
}

int caller_signs(struct caller *c, struct store_command *command, struct buf *body, struct err *reterr)
{
    struct slice user;
    if (command->kind == COMMAND_AS) /* only the server may add a user name */
        return err_set(reterr, ERR_INVALID, "unknown command %d", (int)command->kind);
    if (!auth_of(c)->enabled)
        return 0;
    int status = name_of(c, &user, reterr);
    if (status == 0 && user.size == 0) /* anonymous writes must not reach the log */
        status = store_err(reterr, STORE_USER_EMPTY, "%s", "");
    if (status == 0 && command->kind == COMMAND_LEASE_KEEPALIVE)
        status = allow_renewals(c, user, command->body, reterr);
    if (status == 0 && command->kind != COMMAND_SESSION_OPEN)
        *command = command_as(command, user, body);
    return status;
}

/* --- passwords --- */

struct password {
    struct server *server;
    struct caller *caller; /* NULL: it has disconnected */
    struct list link;      /* in server->passwords; the first is being hashed */
    uint64_t id, since;
    struct buf text, user; /* user: whose password to verify; empty: hash a new password */
    struct buf known;      /* the user's stored hash */
    uint8_t salt[PASSWORD_SALT_BYTES];
    char hash[PASSWORD_HASH_BYTES + 1];
    bool fits;
    struct disk_job job;
};

static int work(struct disk_job *job)
{
    struct password *p = container_of(job, struct password, job);
    if (p->user.size == 0)
        return password_hash(buf_slice(&p->text), p->salt, p->hash, &job->err);
    p->fits = password_fits(buf_slice(&p->text), buf_slice(&p->known));
    return 0;
}

static void password_free(struct password *p)
{
    list_remove(&p->link);
    if (p->text.size > 0)
        explicit_bzero(p->text.data, p->text.size);
    buf_release(&p->text);
    buf_release(&p->user);
    buf_release(&p->known);
    mem_free(p);
}

static void respond_token(struct password *p)
{
    struct caller *c = p->caller;
    const struct auth_user *u = auth_user(auth_of(c), buf_slice(&p->user));
    struct kv_header h = server_header(p->server);
    struct buf token = {0};
    if (!p->fits)
        log_warn(p->server->env->log, "authentication failed: wrong password", "user=\"%.*s\" address=%s",
                 SLICE_ARGS(buf_slice(&p->user)), c->peer == NULL ? "" : c->peer->address);
    if (!p->fits || u == NULL || u->since != p->since || !auth_of(c)->enabled) {
        caller_refuse(c, p->id, STORE_AUTH_FAILED, "");
        return;
    }
    token_make(p->server, u, &token);
    c->user_since = u->since;
    buf_reset(&c->user);
    buf_append_slice(&c->user, u->name);
    c->front->token(c, p->id, &h, buf_slice(&token));
    buf_release(&token);
}

static void next_password(struct server *s);

static void worked(struct disk_job *job, int status, const struct err *why)
{
    struct password *p = container_of(job, struct password, job);
    struct server *s = p->server;
    if (p->caller == NULL || s->close.begun)
        ;
    else if (status != 0)
        caller_error(p->caller, p->id, status, why->message);
    else if (p->user.size > 0)
        respond_token(p);
    else
        p->caller->front->hashed(p->caller, p->id, slice_str(p->hash));
    password_free(p);
    s->hashing = false;
    next_password(s);
    server_finish_close(s);
}

/* One at a time, so that a password whose caller has gone is not hashed. This is no bulk job: on a busy machine, the
 * bulk thread's low priority makes a login take longer than the two seconds that etcdctl waits. */
static void next_password(struct server *s)
{
    struct password *p;
    while (!s->hashing && (p = LIST_FIRST(&s->passwords, struct password, link)) != NULL) {
        if (p->caller == NULL || s->close.begun) {
            password_free(p);
            continue;
        }
        s->hashing = true;
        p->job = (struct disk_job){.kind = DISK_WORK, .name = "", .prepare = work, .done = worked};
        disk_submit(&s->env->disk, &p->job);
    }
}

void passwords_forget(const struct caller *c)
{
    LIST_FOR_EACH(node, &c->server->passwords)
    {
        struct password *p = container_of(node, struct password, link);
        if (p->caller == c)
            p->caller = NULL;
    }
}

static struct password *password_new(struct caller *c, uint64_t id, struct slice text)
{
    struct server *s = c->server;
    size_t waiting = 0;
    LIST_FOR_EACH(node, &s->passwords)
    waiting++;
    if (waiting >= AUTH_PASSWORDS_MAX) {
        caller_refuse(c, id, STORE_TOO_MANY_REQUESTS, "too many passwords are waiting to be hashed on this member");
        return NULL;
    }
    struct password *p = NEW(struct password);
    p->server = s;
    p->caller = c;
    p->id = id;
    buf_append_slice(&p->text, text);
    list_push_back(&s->passwords, &p->link);
    return p;
}

void serve_hash_password(struct caller *c, uint64_t id, struct slice text)
{
    if (!caller_served(c, id) || !caller_admits(c, id, ROLE_MAINTENANCE) || !caller_root(c, id))
        return;
    struct password *p = password_new(c, id, text);
    if (p == NULL)
        return;
    random_fill(&c->server->env->random, p->salt, sizeof p->salt);
    next_password(c->server);
}

/* --- linearizable requests --- */

struct auth_query {
    enum users_ask ask;
    struct slice name, password;
};

static void authenticate(struct read *r)
{
    const struct auth_query *q = r->data;
    struct caller *c = r->caller;
    const struct auth *a = auth_of(c);
    const struct auth_user *u = auth_user(a, q->name);
    if (!a->enabled || u == NULL || u->no_password || u->secret.size == 0) {
        caller_refuse(c, r->id,
                      !a->enabled                    ? STORE_AUTH_NOT_ENABLED
                      : u == NULL || !u->no_password ? STORE_AUTH_FAILED
                                                     : STORE_NO_PASSWORD_USER,
                      "");
        return;
    }
    struct password *p = password_new(c, r->id, q->password);
    if (p == NULL)
        return;
    p->since = u->since;
    buf_append_slice(&p->user, u->name);
    buf_append_slice(&p->known, u->secret);
    next_password(c->server);
}

/* Every user may read their own record and their own roles. */
static int authorize_query(struct caller *c, const struct auth_query *q, struct err *reterr)
{
    struct slice user;
    const struct auth *a = auth_of(c);
    if (!a->enabled || q->ask == USERS_STATUS)
        return 0;
    int status = name_of(c, &user, reterr);
    const struct auth_user *u = status != 0 ? NULL : auth_user(a, user);
    if (u != NULL &&
        ((q->ask == USERS_ONE && slice_equal(user, q->name)) || (q->ask == USERS_ROLE && auth_has_role(u, q->name))))
        return 0;
    return status != 0 ? status : auth_allow_root(a, user, reterr);
}

static void respond_users(struct read *r)
{
    const struct auth_query *q = r->data;
    struct kv_header h = server_header(r->server);
    struct err why;
    int status = authorize_query(r->caller, q, &why);
    if (status != 0)
        caller_error(r->caller, r->id, status, why.message);
    else
        r->caller->front->users(r->caller, r->id, &h, auth_of(r->caller), q->name);
}

static void ask(struct caller *c, uint64_t id, const struct auth_query *q, void (*proved)(struct read *r))
{
    if (!caller_served(c, id) || !caller_admits(c, id, 0))
        return;
    struct read *r = read_new(c, id, proved);
    struct auth_query *own = r->data = arena_dup(&r->arena, q, sizeof *q);
    own->name = arena_slice(&r->arena, q->name);
    own->password = arena_slice(&r->arena, q->password);
    read_start(r);
}

void serve_authenticate(struct caller *c, uint64_t id, struct slice name, struct slice password)
{
    ask(c, id, &(struct auth_query){.name = name, .password = password}, authenticate);
}

void serve_users(struct caller *c, uint64_t id, enum users_ask what, struct slice name)
{
    ask(c, id, &(struct auth_query){.ask = what, .name = name, .password = SLICE("")}, respond_users);
}

/* --- before the first user or role --- */

/* An entry about users commits the cluster to versions that can read it. So only changes that create a user or role
 * are logged; all others are evaluated against an empty state. */
static void respond_from_empty_state(struct read *r)
{
    const struct store_command *command = r->data;
    struct caller *c = r->caller;
    struct kv_header h = server_header(r->server);
    struct auth_change change;
    struct auth empty;
    struct err why;
    struct buf result = {0};
    if (auth_of(c)->known) { /* by now */
        serve_write(c, r->id, command);
        return;
    }
    const bool good = auth_change_decode(command->body, &change);
    ASSERT(good); /* it was decoded before */
    auth_init(&empty);
    int status = auth_apply(&empty, &change, &why);
    auth_release(&empty);
    if (status == 0)
        result_begin(&result, h.revision, RESULT_NONE);
    else
        result_error(&result, h.revision, status, why.message);
    c->front->written(c, r->id, &h, buf_slice(&result));
    buf_release(&result);
}

bool caller_changes_nobody(struct caller *c, uint64_t id, const struct store_command *command)
{
    struct auth_change change;
    if (auth_of(c)->known || !auth_change_decode(command->body, &change) ||
        (change.verb == AUTH_USER_ADD && change.user.size > 0) ||
        (change.verb == AUTH_ROLE_ADD && change.role.size > 0))
        return false;
    struct read *r = read_new(c, id, respond_from_empty_state);
    struct store_command *own = r->data = arena_dup(&r->arena, command, sizeof *command);
    own->body = arena_slice(&r->arena, command->body);
    read_start(r);
    return true;
}
