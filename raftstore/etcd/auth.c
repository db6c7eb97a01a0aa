/* etcd's Auth service. A change is an ordinary write. Passwords are hashed first, so the log never contains one. */
#include "common/base.h"
#include "common/encoding/base64.h"
#include "raftstore/etcd/messages.h"
#include "raftstore/etcd/methods.h"
#include "raftstore/state/auth.h"

static struct etcd_call *of_caller(struct caller *c) { return container_of(c, struct etcd_call, caller); }

/* --- changes --- */

static void change(struct etcd_call *c, const struct auth_change *what)
{
    struct etcd_front *f = etcd_of(c);
    buf_reset(&f->body);
    auth_change_encode(&f->body, what);
    etcd_write(c, COMMAND_AUTH);
}

void etcd_auth_enable(struct etcd_call *c, struct slice message)
{
    uint8_t key[AUTH_KEY_BYTES];
    if (!etcd_take_nothing(c, message))
        return;
    random_fill(&etcd_of(c)->env->random, key, sizeof key);
    change(c, &(struct auth_change){.verb = AUTH_ENABLE, .secret = slice_of(key, sizeof key)});
}

void etcd_auth_disable(struct etcd_call *c, struct slice message)
{
    if (!etcd_take_nothing(c, message))
        return;
    change(c, &(struct auth_change){.verb = AUTH_DISABLE});
}

/* For messages whose first two fields are strings: a user and a role, in this order if both are present. */
static void change_names(struct etcd_call *c, struct slice message, enum auth_verb verb)
{
    struct etcd_fields fields;
    const bool is_role = verb == AUTH_ROLE_ADD || verb == AUTH_ROLE_DELETE;
    if (etcd_take_fields(c, message, &fields))
        change(c, &(struct auth_change){.verb = verb,
                                        .user = is_role ? SLICE("") : fields.text[1],
                                        .role = is_role ? fields.text[1] : fields.text[2]});
}

void etcd_user_delete(struct etcd_call *c, struct slice message) { change_names(c, message, AUTH_USER_DELETE); }
void etcd_user_grant(struct etcd_call *c, struct slice message) { change_names(c, message, AUTH_USER_GRANT); }
void etcd_user_revoke(struct etcd_call *c, struct slice message) { change_names(c, message, AUTH_USER_REVOKE); }
void etcd_role_add(struct etcd_call *c, struct slice message) { change_names(c, message, AUTH_ROLE_ADD); }
void etcd_role_delete(struct etcd_call *c, struct slice message) { change_names(c, message, AUTH_ROLE_DELETE); }

/* etcd 3.5 rejects a range that can never hold a key. The check is not in the state machine, which must apply a stored
 * log as before. */
static bool holds_some(const struct kv_span *span)
{
    const bool open = span->end.size == 0 || slice_equal(span->end, SLICE("\0"));
    return span->key.size > 0 && (open || slice_compare(span->key, span->end) < 0);
}

void etcd_role_grant(struct etcd_call *c, struct slice message)
{
    static const unsigned rights[] = {AUTH_READ, AUTH_WRITE, AUTH_READ | AUTH_WRITE};
    struct etcd_fields fields, permission;
    struct err why;
    if (!etcd_read_fields(message, &fields) || !etcd_read_fields(fields.text[2], &permission) ||
        permission.number[1] >= ARRAY_LEN(rights)) {
        etcd_malformed(c);
        return;
    }
    const struct kv_span span = {permission.text[2], permission.text[3]};
    if (fields.text[2].data != NULL && !holds_some(&span)) {
        if (caller_root(&c->caller, 0))
            caller_error(&c->caller, 0, store_err(&why, STORE_INVALID_AUTH_MGMT, "%s", ""), why.message);
        return;
    }
    change(c, &(struct auth_change){.verb = AUTH_ROLE_GRANT,
                                    .role = fields.text[1],
                                    .rights = fields.text[2].data == NULL ? 0 : rights[permission.number[1]],
                                    .span = span});
}

void etcd_role_revoke(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (etcd_take_fields(c, message, &fields))
        change(c, &(struct auth_change){
                      .verb = AUTH_ROLE_REVOKE, .role = fields.text[1], .span = {fields.text[2], fields.text[3]}});
}

/* --- a new user or a new password; the two messages differ only in their last fields --- */

struct credentials {
    struct slice name, password, ready; /* ready: an existing hash, in base64 as in etcd */
    bool no_password;
};

static bool read_credentials(const struct etcd_call *c, struct slice message, struct credentials *ret)
{
    struct etcd_fields fields, options = {0};
    const bool is_new = c->method->message == etcd_user_add;
    if (!etcd_read_fields(message, &fields) || (is_new && !etcd_read_fields(fields.text[3], &options)))
        return false;
    *ret = (struct credentials){.name = fields.text[1],
                                .password = fields.text[2],
                                .ready = fields.text[is_new ? 4 : 3],
                                .no_password = is_new && options.number[1] != 0};
    return true;
}

static void change_credentials(struct etcd_call *c, const struct credentials *of, struct slice hash)
{
    change(c, &(struct auth_change){.verb = c->method->message == etcd_user_add ? AUTH_USER_ADD : AUTH_USER_PASSWORD,
                                    .user = of->name,
                                    .secret = hash,
                                    .no_password = of->no_password});
}

void etcd_user_add(struct etcd_call *c, struct slice message)
{
    struct credentials of;
    SCOPED(buf_release) struct buf hash = {0};
    if (!read_credentials(c, message, &of)) {
        etcd_malformed(c);
    } else if (of.no_password) {
        change_credentials(c, &of, SLICE(""));
    } else if (of.password.size == 0 && of.ready.size > 0) {
        if (base64_decode(of.ready, &hash) == 0)
            change_credentials(c, &of, buf_slice(&hash));
        else
            etcd_malformed(c);
    } else {
        buf_append_slice(&c->kept, message);
        serve_hash_password(&c->caller, 0, of.password);
    }
}

void etcd_user_password(struct etcd_call *c, struct slice message) { etcd_user_add(c, message); }

void etcd_hashed(struct caller *caller, uint64_t id, struct slice hash)
{
    struct etcd_call *c = of_caller(caller);
    struct credentials of;
    (void)id;
    const bool good = read_credentials(c, buf_slice(&c->kept), &of);
    ASSERT(good); /* it was parsed before */
    change_credentials(c, &of, hash);
    explicit_bzero(c->kept.data, c->kept.size);
}

/* --- queries --- */

void etcd_authenticate(struct etcd_call *c, struct slice message)
{
    struct etcd_fields fields;
    if (etcd_take_fields(c, message, &fields))
        serve_authenticate(&c->caller, 0, fields.text[1], fields.text[2]);
}

void etcd_token(struct caller *caller, uint64_t id, const struct kv_header *h, struct slice token)
{
    struct etcd_call *c = of_caller(caller);
    size_t mark;
    (void)id;
    proto_put_bytes(etcd_response_begin(c, h, &mark), 2, token);
    etcd_response_end(c, mark);
}

static void ask(struct etcd_call *c, struct slice message, enum users_ask what)
{
    struct etcd_fields fields;
    if (etcd_take_fields(c, message, &fields))
        serve_users(&c->caller, 0, what, fields.text[1]);
}

void etcd_auth_status(struct etcd_call *c, struct slice message) { ask(c, message, USERS_STATUS); }
void etcd_user_get(struct etcd_call *c, struct slice message) { ask(c, message, USERS_ONE); }
void etcd_user_list(struct etcd_call *c, struct slice message) { ask(c, message, USERS_ALL); }
void etcd_role_get(struct etcd_call *c, struct slice message) { ask(c, message, USERS_ROLE); }
void etcd_role_list(struct etcd_call *c, struct slice message) { ask(c, message, USERS_ALL); }

static void put_permission(struct buf *out, const struct auth_permission *p)
{
    const size_t mark = proto_begin(out, 2);
    proto_put_uint(out, 1, p->rights == AUTH_READ ? 0 : p->rights == AUTH_WRITE ? 1 : 2);
    proto_put_bytes(out, 2, p->span.key);
    proto_put_bytes(out, 3, p->span.end);
    proto_end(out, mark);
}

static void put_role(struct buf *out, const struct auth_role *r)
{
    static const struct auth_permission all = {{SLICE(""), SLICE("\0")}, AUTH_READ | AUTH_WRITE};
    const bool is_root = slice_is(r->name, AUTH_ROOT);
    for (size_t i = 0; i < r->count && !is_root; i++)
        put_permission(out, &r->permissions[i]);
    if (is_root)
        put_permission(out, &all);
}

static void put_names(struct etcd_call *c, struct buf *out, const struct auth *a)
{
    struct arena *arena = &etcd_of(c)->arena;
    if (c->method->message == etcd_user_list) {
        const struct auth_user **users = auth_users(a, arena);
        for (size_t i = 0; i < a->users.size; i++)
            proto_add_bytes(out, 2, users[i]->name);
    } else {
        const struct auth_role **roles = auth_roles(a, arena);
        for (size_t i = 0; i < a->roles.size; i++)
            proto_add_bytes(out, 2, roles[i]->name);
    }
    arena_clear(arena);
}

void etcd_users(struct caller *caller, uint64_t id, const struct kv_header *h, const struct auth *a, struct slice name)
{
    struct etcd_call *c = of_caller(caller);
    void (*const method)(struct etcd_call *c, struct slice message) = c->method->message;
    const struct auth_user *user = method == etcd_user_get ? auth_user(a, name) : NULL;
    const struct auth_role *role = method == etcd_role_get ? auth_role(a, name) : NULL;
    size_t mark;
    (void)id;
    if ((method == etcd_user_get && user == NULL) || (method == etcd_role_get && role == NULL)) {
        etcd_fail(c, ERR_NOT_FOUND,
                  store_error_row(method == etcd_user_get ? STORE_USER_NOT_FOUND : STORE_ROLE_NOT_FOUND)->text);
        return;
    }
    struct buf *out = etcd_response_begin(c, h, &mark);
    if (method == etcd_auth_status) {
        proto_put_uint(out, 2, a->enabled);
        proto_put_uint(out, 3, a->revision);
    }
    for (size_t i = 0; user != NULL && i < user->role_count; i++)
        proto_add_bytes(out, 2, user->roles[i]);
    if (role != NULL)
        put_role(out, role);
    if (method == etcd_user_list || method == etcd_role_list)
        put_names(c, out, a);
    etcd_response_end(c, mark);
}
