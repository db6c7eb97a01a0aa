/* Verifies a bootstrap token against its Secret. */
#include "common/base.h"

#include "apiserver/auth/authn/bootstrap_token.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"

#define GROUP "system:bootstrappers"

static bool small(struct slice s)
{
    for (size_t i = 0; i < s.size; i++) {
        if (!(s.data[i] >= 'a' && s.data[i] <= 'z') && !(s.data[i] >= '0' && s.data[i] <= '9'))
            return false;
    }
    return true;
}

bool bootstrap_token_shaped(struct slice token)
{
    struct slice secret = token, id = slice_cut(&secret, '.');
    return id.size == BOOTSTRAP_ID_SIZE && secret.size == BOOTSTRAP_SECRET_SIZE && small(id) && small(secret);
}

/* Compares in constant time. */
static bool same_secret(struct slice a, struct slice b)
{
    unsigned char differs = a.size != b.size;
    for (size_t i = 0; i < a.size && i < b.size; i++)
        differs |= (unsigned char)(a.data[i] ^ b.data[i]);
    return differs == 0;
}

/* A value of the Secret's data, decoded into `d`; empty if it is missing. */
static struct slice field(const struct json *secret, const char *name, struct json_doc *d)
{
    SCOPED(buf_release) struct buf text = {0};
    struct slice value = {NULL, 0};
    if (base64_decode(json_string(json_get(json_get(secret, "data"), name)), &text) == 0 && text.size > 0)
        value = json_string(json_new_string(d, buf_slice(&text)));
    return value;
}

/* system:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9] */
static bool group_fits(struct slice group)
{
    static const struct slice prefix = SLICE(GROUP ":");
    if (!slice_has_prefix(group, prefix) || group.size == prefix.size || group.size > prefix.size + 256)
        return false;
    struct slice rest = slice_from(group, prefix.size);
    for (size_t i = 0; i < rest.size; i++) {
        bool inner = (rest.data[i] == ':' || rest.data[i] == '-') && i + 1 < rest.size;
        if (!inner && !small(slice_of(rest.data + i, 1)))
            return false;
    }
    return true;
}

static int add_groups(struct slice list, struct json_doc *d, struct user *u, struct err *reterr)
{
    user_add_group(u, d, SLICE(GROUP));
    while (list.size > 0) {
        struct slice group = slice_cut(&list, ',');
        if (!group_fits(group) || u->group_count == USER_GROUPS_MAX - 1)
            return err_set(reterr, ERR_UNAUTHORIZED,
                           "invalid bearer token: auth-extra-groups in its Secret has an invalid group");
        if (!user_in_group(u, group))
            user_add_group(u, d, group);
    }
    return 0;
}

int bootstrap_token_user(const struct json *secret, struct slice token, int64_t now_us, struct json_doc *d,
                         struct user *ret, struct err *reterr)
{
    struct slice given = token, id = slice_cut(&given, '.');
    if (secret == NULL || json_get(json_get(secret, "metadata"), "deletionTimestamp") != NULL ||
        !slice_is(json_string_at(secret, "type"), "bootstrap.kubernetes.io/token"))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: there is no such bootstrap token");
    if (!same_secret(field(secret, "token-secret", d), given) || !slice_equal(field(secret, "token-id", d), id))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it does not match its Secret");
    int64_t until_us = 0;
    struct slice until = field(secret, "expiration", d);
    if (until.size > 0 && (time_parse(until, &until_us) != 0 || until_us <= now_us))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it has expired");
    if (!slice_is(field(secret, "usage-bootstrap-authentication", d), "true"))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: its Secret does not allow authentication");
    struct buf name = {0};
    buf_printf(&name, "system:bootstrap:%.*s", SLICE_ARGS(id));
    struct user u = {.name = json_string(json_new_string(d, buf_slice(&name)))};
    buf_release(&name);
    int code = add_groups(field(secret, "auth-extra-groups", d), d, &u, reterr);
    if (code == 0)
        *ret = u;
    return code;
}
