/* Each master records its names and addresses, so that the controllers approve no node's certificate for them. The
 * entry stays while the master is down. Entries with other keys are the administrator's. */
#include "common/base.h"

#include "common/mem.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/pki/serving_certificates.h"
#include "tools/keelson/membership/reserved.h"
#include "tools/keelson/settings/settings.h"

#define MAPS "/api/v1/namespaces/kube-system/configmaps"

int reserved_set(struct api *a, const char *host, struct slice names, struct err *reterr)
{
    SCOPED_TEXT char *key = mem_printf(HOST_RESERVED_MASTER "%s", host);
    return api_ensure_key(a, HOST_RESERVED_NAMES, key, names, reterr);
}

int reserved_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    const struct ip_range four = plan_range(c, RANGE_SERVICES, IP_V4), six = plan_range(c, RANGE_SERVICES, IP_V6);
    char services[IP_FAMILIES][IP_NETWORK_TEXT_MAX];
    ip_network_print(&four, services[IP_V4]);
    ip_network_print(&six, services[IP_V6]);
    const char *const words[] = {c->host.name,         c->virtual_address, c->public_name,
                                 c->certificate_names, services[IP_V4],    services[IP_V6]};
    SCOPED(buf_release) struct buf names = {0};
    buf_append_str(&names, c->members[0].address);
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (words[i][0] != '\0')
            buf_printf(&names, " %s", words[i]);
    const int rv = reserved_set(a, c->host.name, buf_slice(&names), reterr);
    if (rv == 0)
        serving_certificates_warn(a, c);
    return rv;
}

int reserved_addresses(struct api *a, struct store_addresses *all, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map;
    const int status = api_request(a, "GET", MAPS "/" HOST_RESERVED_NAMES, NULL, d, &map, reterr);
    for (struct json_iterator i = json_iterate(json_get(map, "data")); status == 200 && json_next(&i);) {
        struct slice words = json_string(i.value);
        char address[80];
        ip_host_port(slice_cut(&words, ' '), 2379, address, sizeof address);
        if (slice_has_prefix(i.key, SLICE(HOST_RESERVED_MASTER)))
            store_addresses_add(all, slice_str(address));
    }
    return status == 404 ? 0 : api_result(status, reterr);
}

/* A store that has just started may not know a name yet, which could then be any. */
static bool may_be_member(const struct members_state *s, struct slice host)
{
    for (const struct member_state *m = s->list; m < s->list + s->count; m++)
        if (slice_is(host, m->name) || (m->name[0] == '\0' && s->count > 1))
            return true;
    return false;
}

int reserved_list_former(struct api *a, const struct cluster *c, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct members_state s;
    struct json *map;
    const int rv = members_fetch_confirmed(c, &s, reterr);
    if (rv != 0)
        return rv;

    const int status = api_request(a, "GET", MAPS "/" HOST_RESERVED_NAMES, NULL, d, &map, reterr);
    for (struct json_iterator i = json_iterate(json_get(map, "data")); status == 200 && json_next(&i);) {
        if (!slice_has_prefix(i.key, SLICE(HOST_RESERVED_MASTER)))
            continue;
        const struct slice name = slice_from(i.key, strlen(HOST_RESERVED_MASTER));
        if (!may_be_member(&s, name))
            list_append(out, name);
    }
    return status == 404 ? 0 : api_result(status, reterr);
}

int reserved_remove(struct api *a, const char *host, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *key = mem_printf(HOST_RESERVED_MASTER "%s", host);
    struct json *patch = json_new_object(d), *map;
    json_set(d, json_ensure_object(d, patch, "data"), key, json_new_null(d));

    int status = api_request(a, "GET", MAPS "/" HOST_RESERVED_NAMES, NULL, d, &map, reterr);
    if (status == 200 && json_get(json_get(map, "data"), key) != NULL)
        status = api_request(a, "PATCH", MAPS "/" HOST_RESERVED_NAMES, patch, d, &map, reterr);
    return status == 404 ? 0 : api_result(status, reterr);
}

int reserved_remove_if_former(struct api *a, const struct cluster *c, const char *host, struct err *reterr)
{
    struct members_state s;
    const int rv = members_fetch_confirmed(c, &s, reterr);
    return rv != 0 || may_be_member(&s, slice_str(host)) ? rv : reserved_remove(a, host, reterr);
}
