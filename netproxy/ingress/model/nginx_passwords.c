/* Reads the users of basic authentication. HAProxy computes each hash of crypt(3) when it starts and at a login, and
 * cannot be interrupted meanwhile. So their cost is estimated and limited. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "common/encoding/base64.h"
#include "netproxy/ingress/model/model_parts.h"

#define USERS_MAX 10000
#define HASH_BYTES_MAX 160
#define COST_US_MAX 70000 /* bcrypt at cost 10 */
#define CRYPT_ALPHABET "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

static bool begins(const char *hash, const char *prefix)
{
    return slice_has_prefix(slice_str(hash), slice_str(prefix));
}

/* Microseconds for a hash of crypt(3); -1: it is none that is supported. */
static int64_t crypt_cost_us(const char *hash)
{
    const size_t size = strlen(hash);
    if (size == 13 && strspn(hash, CRYPT_ALPHABET) == size)
        return 10;
    if (strspn(hash, CRYPT_ALPHABET "$=") != size)
        return -1;
    if (size == 60 && (begins(hash, "$2a$") || begins(hash, "$2b$") || begins(hash, "$2y$"))) {
        const int64_t cost = nginx_number(slice_of(hash + 4, 2));
        return cost < 4 || cost > 31 || hash[6] != '$' || strspn(hash + 7, CRYPT_ALPHABET) != 53 ? -1
                                                                                                 : INT64_C(60) << cost;
    }
    if (begins(hash, "$5$rounds=") || begins(hash, "$6$rounds=")) {
        const int64_t rounds = nginx_number(slice_of(hash + 10, strcspn(hash + 10, "$")));
        return rounds < 1000 || hash[10] == '0' ? -1 : rounds;
    }
    return begins(hash, "$5$") || begins(hash, "$6$") ? 5000 : begins(hash, "$1$") ? 200 : -1;
}

/* Returns why the user is omitted, or NULL. */
static const char *add_user(struct work *w, const struct annotated *a, struct slice name, const char *hash,
                            struct json *users)
{
    struct model *m = w->out;
    const bool is_fast = begins(hash, "{SHA}") || begins(hash, "{SSHA}") || begins(hash, "{PLAIN}");
    const bool is_routers = is_fast || begins(hash, "$apr1$");
    const int64_t cost_us = is_fast ? 0 : is_routers ? 3000 : crypt_cost_us(hash);
    char id[TLS_SHA256_TEXT];
    if (cost_us < 0 || strlen(hash) > HASH_BYTES_MAX)
        return "has a kind of hash that is not supported";
    if (cost_us > COST_US_MAX)
        return "has a hash that takes too long: use bcrypt with a cost of at most 10";
    if (json_size(users) == USERS_MAX)
        return "is beyond the limit of 10000";
    tls_sha256_text(slice_str(hash), id);
    const struct slice listed_as = slice_of(id, 32);
    if (!is_routers && map_get(&m->passwords, listed_as) == NULL) {
        if (!model_charge(m, &w->hashing_us, a->ingress, (size_t)cost_us))
            return "exceeds the namespace's share of costly hashes: use htpasswd's default";
        map_put(&m->passwords, listed_as, (void *)(uintptr_t)hash);
    }
    struct json *user = json_new_object(m->doc);
    json_set_string(m->doc, user, "name", name);
    json_set_string(m->doc, user, is_routers ? "hash" : "listed_as", is_routers ? slice_str(hash) : listed_as);
    json_set_int(m->doc, user, "cost_us", cost_us);
    json_append(users, user);
    return NULL;
}

struct json *nginx_users(struct work *w, const struct annotated *a, const struct json *data)
{
    struct arena *arena = &w->out->arena;
    const bool is_map = slice_is(annotation(a, "auth-secret-type"), "auth-map");
    struct json *users = json_new_array(w->out->doc);
    SCOPED(buf_release) struct buf file = {0};
    bool is_reported = false;
    for (struct json_iterator i = json_iterate(data); json_next(&i);) {
        if (is_map)
            buf_printf(&file, "\n%.*s:", SLICE_ARGS(i.key));
        if (is_map || slice_is(i.key, "auth"))
            (void)base64_decode(json_string(i.value), &file); /* the API has checked it */
    }
    for (struct slice rest = buf_slice(&file); rest.size > 0;) {
        struct slice line = slice_trim(slice_cut(&rest, '\n'));
        const struct slice name = slice_cut(&line, ':'), hash = slice_cut(&line, ':');
        if (name.size == 0 || name.data[0] == '#' || hash.size == 0 || !json_utf8(name))
            continue;
        const char *why = add_user(w, a, name, arena_strdup(arena, hash), users);
        if (why != NULL && !is_reported)
            model_problem(w->out, a->ingress, "NotSupported",
                          arena_printf(arena, "auth-secret: a user cannot log in, because the entry %s", why));
        is_reported |= why != NULL;
    }
    return users;
}
