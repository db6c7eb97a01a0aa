/* Reads the user from a front proxy's request headers. */
#include "common/base.h"

#include "apiserver/auth/authn/front_proxy.h"
#include "common/encoding/json.h"

#include <strings.h>

static bool same_name(struct slice a, struct slice b)
{
    return a.size == b.size && strncasecmp(a.data, b.data, a.size) == 0;
}

static bool allowed(const struct front_proxy *p, const char *name)
{
    struct slice rest = slice_str(p->allowed_names);
    bool found = rest.size == 0;
    while (rest.size > 0 && !found)
        found = slice_is(slice_cut(&rest, ','), name);
    return found;
}

static bool is_listed(const char *list, struct slice header, bool by_prefix)
{
    for (struct slice rest = slice_str(list); rest.size > 0;) {
        const struct slice name = slice_trim(slice_cut(&rest, ','));
        const struct slice compared = by_prefix ? slice_of(header.data, MIN(header.size, name.size)) : header;
        if (name.size > 0 && same_name(name, compared))
            return true;
    }
    return false;
}

bool front_proxy_uid_headers_fit(const struct front_proxy *p)
{
    return slice_str(p->uid_headers).size == 0 || is_listed(p->uid_headers, SLICE("X-Remote-Uid"), false);
}

bool front_proxy_names_user(const struct front_proxy *p, struct slice header)
{
    return is_listed(p->group_headers, header, false) || is_listed(p->user_headers, header, false) ||
           is_listed(p->uid_headers, header, false) || is_listed(p->extra_prefixes, header, true);
}

/* The first header of the list that has a value. */
static struct slice first_value(const char *headers, const struct http_request *q)
{
    for (struct slice rest = slice_str(headers); rest.size > 0;) {
        struct slice name = slice_trim(slice_cut(&rest, ','));
        for (size_t i = 0; i < q->header_count; i++) {
            if (same_name(q->headers[i].name, name) && q->headers[i].value.size > 0)
                return q->headers[i].value;
        }
    }
    return (struct slice){NULL, 0};
}

static int add_groups(const struct front_proxy *p, const struct http_request *q, struct json_doc *d, struct user *u,
                      struct err *reterr)
{
    for (struct slice rest = slice_str(p->group_headers); rest.size > 0;) {
        struct slice name = slice_trim(slice_cut(&rest, ','));
        for (size_t i = 0; i < q->header_count; i++) {
            if (!same_name(q->headers[i].name, name) || q->headers[i].value.size == 0)
                continue;
            if (u->group_count == USER_GROUPS_MAX - 1)
                return err_set(reterr, ERR_UNAUTHORIZED, "the user has more than %d groups", USER_GROUPS_MAX - 1);
            user_add_group(u, d, q->headers[i].value);
        }
    }
    return 0;
}

static const struct json *extra_of(const struct front_proxy *p, const struct http_request *q, struct json_doc *d)
{
    struct json *extra = json_new_object(d);
    for (struct slice rest = slice_str(p->extra_prefixes); rest.size > 0;) {
        struct slice prefix = slice_trim(slice_cut(&rest, ','));
        for (size_t i = 0; i < q->header_count; i++) {
            struct slice name = q->headers[i].name;
            if (name.size > prefix.size && strncasecmp(name.data, prefix.data, prefix.size) == 0)
                (void)user_add_extra(d, extra, slice_from(name, prefix.size), q->headers[i].value); /* key unused */
        }
    }
    return json_size(extra) > 0 ? extra : NULL;
}

int front_proxy_user(const struct front_proxy *p, const struct http_request *q, struct json_doc *d, struct user *ret,
                     struct err *reterr)
{
    const char *proxy = q->peer == NULL ? NULL : q->peer->proxy;
    if (proxy == NULL)
        return ERR_NOT_FOUND;
    if (!allowed(p, proxy))
        return err_set(reterr, ERR_UNAUTHORIZED, "x509: subject with cn=%s is not in the allowed list", proxy);
    struct user u = {.name = first_value(p->user_headers, q), .uid = first_value(p->uid_headers, q)};
    if (u.name.size == 0)
        return ERR_NOT_FOUND;
    int code = add_groups(p, q, d, &u, reterr);
    if (code != 0)
        return code;
    u.extra = extra_of(p, q, d);
    *ret = u;
    return 0;
}
