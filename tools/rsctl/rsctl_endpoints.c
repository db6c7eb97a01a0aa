/* rsctl --endpoints: HOST:PORT,… as etcd's URLs too; names are looked up here, as the client library takes addresses alone. */
#include "common/base.h"

#include "common/ip.h"
#include "common/env/net.h"
#include "tools/rsctl/rsctl.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>

#define HOST_BYTES_MAX 255

static bool numeric(const char *host)
{
    char address[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
}

/* The first IPv4 address of a name, or else the first IPv6 one: what listens on a name's address mostly does so on the former. */
static int look_up(const char *host, char ret[INET6_ADDRSTRLEN])
{
    static const int families[] = {AF_INET, AF_INET6};
    int failure = 0;
    for (size_t i = 0; i < ARRAY_LEN(families); i++) {
        struct addrinfo hints = {.ai_family = families[i], .ai_socktype = SOCK_STREAM}, *found = NULL;
        int rv = getaddrinfo(host, NULL, &hints, &found);
        if (rv == 0)
            rv = getnameinfo(found->ai_addr, found->ai_addrlen, ret, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST);
        if (found != NULL)
            freeaddrinfo(found);
        if (rv == 0)
            return 0;
        failure = failure == 0 ? rv : failure;
    }
    return failure;
}

const char *rsctl_address(struct rsctl *r, const char *text)
{
    if (text == NULL)
        return NULL;
    const char *scheme = strstr(text, "://"), *from = scheme == NULL ? text : scheme + 3;
    from += strspn(from, " \t");
    size_t size = strlen(from);
    while (size > 0 && strchr(" \t/", from[size - 1]) != NULL)
        size--;
    return arena_strdup(&r->endpoint_names, slice_of(from, size));
}

static int add_endpoint(struct rsctl *r, const char *text)
{
    char host[HOST_BYTES_MAX + 1], address[INET6_ADDRSTRLEN];
    const char *colon = strrchr(text, ':');
    size_t size = colon == NULL ? 0 : (size_t)(colon - text);
    int64_t port;
    if (size == 0 || size > HOST_BYTES_MAX || !rsctl_number(colon + 1, &port) || port < 1 || port > UINT16_MAX)
        return rsctl_usage("endpoint \"%s\" is not HOST:PORT", text);
    if (r->endpoint_count == STORE_ENDPOINTS_MAX)
        return rsctl_usage("more than %d endpoints", STORE_ENDPOINTS_MAX);
    bool brackets = text[0] == '[' && colon[-1] == ']';
    size -= brackets ? 2 : 0;
    memcpy(host, text + brackets, size);
    host[size] = '\0';
    if (numeric(host)) {
        r->endpoints[r->endpoint_count++] = text;
        return RSCTL_OK;
    }
    int rv = look_up(host, address);
    if (rv != 0) {
        fprintf(stderr, "rsctl: endpoint %s: %s\n", text, gai_strerror(rv));
        return RSCTL_CONNECTION;
    }
    char found[NET_ADDRESS_MAX];
    ip_host_port(slice_str(address), (unsigned)port, found, sizeof found);
    r->endpoints[r->endpoint_count++] = arena_strdup(&r->endpoint_names, slice_str(found));
    return RSCTL_OK;
}

int rsctl_parse_endpoints(struct rsctl *r)
{
    char *text = arena_strdup(&r->endpoint_names, slice_str(r->flags.endpoints));
    int code = RSCTL_OK;
    for (char *next; text != NULL && code == RSCTL_OK; text = next) {
        next = strchr(text, ',');
        if (next != NULL)
            *next++ = '\0';
        code = add_endpoint(r, rsctl_address(r, text));
    }
    return code;
}

static void take_members(struct rsctl *r, struct store_call *call)
{
    r->endpoint_count = 0;
    for (size_t i = 0; i < call->members.count && r->endpoint_count < STORE_ENDPOINTS_MAX; i++)
        if (call->members.members[i].client_address.size > 0 && /* else it was announced and has not started yet */
            !(r->of_state && call->members.members[i].witness))
            r->endpoints[r->endpoint_count++] = arena_strdup(&r->endpoint_names, call->members.members[i].client_address);
}

int rsctl_endpoints_of_cluster(struct rsctl *r)
{
    struct rsctl_call call;
    int code = rsctl_choose_serializable(r);
    if (code != RSCTL_OK)
        return code;
    rsctl_call_init(&call, r, take_members);
    store_member_list(rsctl_client(r), &call.call, true, r->flags.timeout_ms); /* also when there is no leader to ask */
    code = rsctl_finish(&call);
    return code == RSCTL_OK && r->endpoint_count == 0 ? rsctl_complain(ERR_UNAVAILABLE, "no member has published its client address: specify the addresses with --endpoints") : code;
}
