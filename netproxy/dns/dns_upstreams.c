/* Follows resolv.conf; see dns_upstreams.h. */
#include "common/base.h"
#include "netproxy/dns/dns_upstreams.h"

#include "common/text_file.h"

static int servers_read(const char *path, struct dns_servers *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    const int rv = text_file_read(path, &text, reterr);
    ret->count = dns_upstreams_read(buf_slice(&text), ret->addresses);
    return rv;
}

int dns_upstreams_init(struct dns_upstreams *u, const char *path, struct slice list, struct err *reterr)
{
    *u = (struct dns_upstreams){0};
    int rv = dns_upstreams_parse(list, u->servers.addresses, &u->servers.count, reterr);
    if (rv < 0 || u->servers.count > 0 || slice_str(path).size == 0)
        return rv;

    u->path = path;
    rv = servers_read(path, &u->servers, reterr);
    return rv < 0 ? err_wrap(reterr, rv, "--resolv-conf") : 0;
}

bool dns_upstreams_refresh(struct dns_upstreams *u)
{
    struct dns_servers now = {0};
    if (u->path == NULL || servers_read(u->path, &now, NULL) < 0 || now.count == 0)
        return false;

    bool has_changed = now.count != u->servers.count;
    for (size_t i = 0; i < now.count; i++)
        has_changed |= strcmp(now.addresses[i], u->servers.addresses[i]) != 0;
    u->servers = now;
    return has_changed;
}
