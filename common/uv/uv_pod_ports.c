/* Reads and writes the aliases of the bridge's ports over rtnetlink; see uv_pod_ports.h. An alias is
 * "keelson NAMESPACE ID MAC ADDRESSES". */
#include "common/base.h"
#include "common/uv/uv_pod_ports.h"

#include <errno.h>
#include <inttypes.h>
#include <libmnl/libmnl.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <linux/net_namespace.h>
#include <linux/rtnetlink.h>

#include "common/map.h"
#include "common/mem.h"

#define REQUEST_BYTES 512
#define RESPONSE_BYTES 32768 /* the kernel fills no larger datagram of a dump */
#define DUMP_TRIES 20
#define LOOPBACK_INDEX 1 /* in every network namespace */
#define ALIAS_MARK "keelson"
#define RESERVED_MACS 0xfffd /* a bit for each 01:80:c2:00:00:0X, except that of pause frames, which a bridge drops */

/* --- owners --- */

void pod_port_id(struct slice name, struct slice uid, char ret[POD_PORT_ID_BYTES])
{
    if (uid.size > 0 && uid.size < POD_PORT_ID_BYTES && slice_find(uid, ' ') == uid.size)
        (void)snprintf(ret, POD_PORT_ID_BYTES, "%.*s", SLICE_ARGS(uid));
    else
        (void)snprintf(ret, POD_PORT_ID_BYTES, "#%016" PRIx64, hash_bytes(uid.size > 0 ? uid : name));
}

void pod_port_owner_init(struct pod_port_owner *o, struct slice namespace, struct slice name, struct slice uid,
                         struct slice addresses)
{
    *o = (struct pod_port_owner){0};
    (void)snprintf(o->namespace, sizeof o->namespace, "%.*s", SLICE_ARGS(namespace));
    pod_port_id(name, uid, o->id);

    for (struct ip address; addresses.size > 0;)
        if (ip_read(slice_cut(&addresses, ','), &address))
            o->addresses[ip_family(&address)] = address;
}

static void alias_print(const struct pod_port_owner *o, const uint8_t mac[POD_PORT_MAC_BYTES], struct buf *out)
{
    buf_printf(out, ALIAS_MARK " %s %s", o->namespace, o->id);
    for (size_t i = 0; i < POD_PORT_MAC_BYTES; i++)
        buf_printf(out, "%c%02x", i == 0 ? ' ' : ':', mac[i]);

    char separator = ' ', text[IP_TEXT_MAX];
    for (const struct ip *a = o->addresses; a < o->addresses + IP_FAMILIES; a++) {
        if (a->size == 0)
            continue;
        ip_print(a, text);
        buf_printf(out, "%c%s", separator, text);
        separator = ',';
    }
}

static bool alias_read(struct slice alias, struct pod_port *ret)
{
    const struct slice mark = slice_cut(&alias, ' '), namespace = slice_cut(&alias, ' ');
    const struct slice id = slice_cut(&alias, ' '), mac = slice_cut(&alias, ' ');
    if (!slice_is(mark, ALIAS_MARK) || mac.size != 3 * POD_PORT_MAC_BYTES - 1 || alias.size == 0)
        return false;

    for (size_t i = 0; i < POD_PORT_MAC_BYTES; i++)
        ret->mac[i] = (uint8_t)strtoul(mac.data + 3 * i, NULL, 16); /* a colon or a space ends it */
    pod_port_owner_init(&ret->owner, namespace, id, id, alias);
    return true;
}

/* --- requests --- */

struct request {
    _Alignas(struct nlmsghdr) char bytes[REQUEST_BYTES];
};

static struct nlmsghdr *request_begin(struct request *r, uint16_t type, uint16_t flags)
{
    struct nlmsghdr *m = mnl_nlmsg_put_header(r->bytes);
    m->nlmsg_type = type;
    m->nlmsg_flags = NLM_F_REQUEST | flags;
    return m;
}

static struct nlmsghdr *link_request(struct request *r, uint16_t type, uint16_t flags, uint32_t index)
{
    struct nlmsghdr *m = request_begin(r, type, flags);
    struct ifinfomsg *link = mnl_nlmsg_put_extra_header(m, sizeof *link);
    link->ifi_index = (int)index;
    if (type == RTM_GETLINK)
        mnl_attr_put_u32(m, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    return m;
}

/* Returns 0 or an errno. Only strict checking makes the kernel apply the filters of a dump. */
static int exchange_once(const struct nlmsghdr *m, mnl_cb_t each, struct buf *ret)
{
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (socket == NULL)
        return errno;

    SCOPED_TEXT char *bytes = mem_alloc(RESPONSE_BYTES);
    int state = MNL_CB_ERROR;
    if (mnl_socket_setsockopt(socket, NETLINK_GET_STRICT_CHK, &(int){1}, sizeof(int)) == 0 &&
        mnl_socket_sendto(socket, m, m->nlmsg_len) >= 0)
        state = MNL_CB_OK;
    while (state == MNL_CB_OK) {
        const ssize_t size = mnl_socket_recvfrom(socket, bytes, RESPONSE_BYTES);
        state = size < 0 ? MNL_CB_ERROR : mnl_cb_run(bytes, (size_t)size, 0, 0, each, ret);
    }

    const int rv = state == MNL_CB_ERROR ? errno : 0;
    (void)mnl_socket_close(socket); /* the kernel has responded */
    return rv;
}

/* `each` appends to `ret`. A dump that another program's change has interrupted is repeated. */
static int exchange(const struct nlmsghdr *m, mnl_cb_t each, struct buf *ret)
{
    int rv = EINTR;
    for (unsigned i = 0; i < DUMP_TRIES && rv == EINTR; i++) {
        buf_reset(ret);
        rv = exchange_once(m, each, ret);
    }
    return rv;
}

static int change(const struct nlmsghdr *m)
{
    SCOPED(buf_release) struct buf nothing = {0};
    return exchange(m, NULL, &nothing);
}

/* --- links and addresses --- */

struct link {
    struct pod_port port; /* without an owner, `mac` is that of the link itself */
    bool has_owner;
    uint32_t peer;
    int32_t peer_namespace; /* negative: this one */
};

struct link_reading {
    struct link link;
    struct slice alias;
};

static int take_link_attribute(const struct nlattr *a, void *arg)
{
    struct link_reading *r = arg;
    const uint16_t type = mnl_attr_get_type(a);
    if (type == IFLA_LINK)
        r->link.peer = mnl_attr_get_u32(a);
    else if (type == IFLA_LINK_NETNSID)
        r->link.peer_namespace = (int32_t)mnl_attr_get_u32(a);
    else if (type == IFLA_IFNAME)
        (void)snprintf(r->link.port.name, sizeof r->link.port.name, "%s", mnl_attr_get_str(a));
    else if (type == IFLA_IFALIAS)
        r->alias = slice_str(mnl_attr_get_str(a));
    else if (type == IFLA_ADDRESS && mnl_attr_get_payload_len(a) == POD_PORT_MAC_BYTES)
        memcpy(r->link.port.mac, mnl_attr_get_payload(a), POD_PORT_MAC_BYTES);
    return MNL_CB_OK;
}

static int take_link(const struct nlmsghdr *m, void *links)
{
    const struct ifinfomsg *header = mnl_nlmsg_get_payload(m);
    struct link_reading r = {.link = {.port.index = (uint32_t)header->ifi_index, .peer_namespace = -1}};
    (void)mnl_attr_parse(m, sizeof *header, take_link_attribute, &r); /* its callback does not fail */
    r.link.has_owner = alias_read(r.alias, &r.link.port);
    buf_append(links, &r.link, sizeof r.link);
    return MNL_CB_OK;
}

static int list_links(struct buf *ret)
{
    struct request r = {0};
    const uint32_t bridge = pod_bridge_index();
    if (bridge == 0)
        return errno == ENODEV ? 0 : errno;

    struct nlmsghdr *m = link_request(&r, RTM_GETLINK, NLM_F_DUMP, 0);
    mnl_attr_put_u32(m, IFLA_MASTER, bridge);
    return exchange(m, take_link, ret);
}

struct address {
    struct ip ip;
    unsigned bits;
};

static int take_address_attribute(const struct nlattr *a, void *arg)
{
    struct ip *ip = arg;
    if (mnl_attr_get_type(a) == IFA_ADDRESS && mnl_attr_get_payload_len(a) <= sizeof ip->bytes) {
        ip->size = (uint8_t)mnl_attr_get_payload_len(a);
        memcpy(ip->bytes, mnl_attr_get_payload(a), ip->size);
    }
    return MNL_CB_OK;
}

static int take_address(const struct nlmsghdr *m, void *addresses)
{
    const struct ifaddrmsg *header = mnl_nlmsg_get_payload(m);
    struct address a = {.bits = header->ifa_prefixlen};
    (void)mnl_attr_parse(m, sizeof *header, take_address_attribute, &a.ip); /* its callback does not fail */
    if (a.ip.size > 0)
        buf_append(addresses, &a, sizeof a);
    return MNL_CB_OK;
}

static int list_addresses(uint32_t index, int32_t namespace, enum ip_family family, struct buf *ret)
{
    struct request r = {0};
    struct nlmsghdr *m = request_begin(&r, RTM_GETADDR, NLM_F_DUMP);
    struct ifaddrmsg *header = mnl_nlmsg_put_extra_header(m, sizeof *header);
    *header = (struct ifaddrmsg){.ifa_family = family == IP_V6 ? AF_INET6 : AF_INET, .ifa_index = index};
    if (namespace >= 0)
        mnl_attr_put_u32(m, IFA_TARGET_NETNSID, (uint32_t)namespace);
    return exchange(m, take_address, ret);
}

#define FOR_EACH_IN(type, item, b)                                                                                     \
    for (const type *item = (const void *)(b).data; (b).size > 0 && (const char *)item < (b).data + (b).size; item++)

/* --- ports --- */

/* ENOENT: it lacks the address. */
static int check_peer(const struct link *l, const struct ip *wanted)
{
    struct buf addresses = {0};
    bool has = false;
    const int rv = list_addresses(l->peer, l->peer_namespace, ip_family(wanted), &addresses);
    FOR_EACH_IN(struct address, a, addresses)
    has |= ip_order(&a->ip, wanted) == 0;
    buf_release(&addresses);

    const bool has_vanished = rv == ENODEV || rv == EINVAL; /* the link or its namespace, since the list */
    if (rv != 0 && !has_vanished)
        return rv;
    return has ? 0 : ENOENT;
}

/* By default, frames to these addresses skip the bridge's filters, and reach the node through the port itself. */
static void bridge_reserved_macs(struct nlmsghdr *m)
{
    struct nlattr *info = mnl_attr_nest_start(m, IFLA_LINKINFO);
    struct nlattr *data = mnl_attr_nest_start(m, IFLA_INFO_SLAVE_DATA);
    mnl_attr_put_u16(m, IFLA_BRPORT_GROUP_FWD_MASK, RESERVED_MACS);
    mnl_attr_nest_end(m, data);
    mnl_attr_nest_end(m, info);
}

static int write_alias(const struct link *l, const struct pod_port_owner *owner)
{
    struct request r = {0};
    SCOPED(buf_release) struct buf peer = {0}, alias = {0};
    struct nlmsghdr *m = link_request(&r, RTM_GETLINK, NLM_F_ACK, l->peer);
    mnl_attr_put_u32(m, IFLA_TARGET_NETNSID, (uint32_t)l->peer_namespace);
    int rv = exchange(m, take_link, &peer);
    if (rv == 0 && peer.size == 0)
        rv = ENODEV;

    if (rv == 0) {
        alias_print(owner, ((const struct link *)(const void *)peer.data)->port.mac, &alias);
        m = link_request(&r, RTM_NEWLINK, NLM_F_ACK, l->port.index);
        bridge_reserved_macs(m);
        mnl_attr_put(m, IFLA_IFALIAS, alias.size, alias.data);
        rv = change(m);
    }
    return rv;
}

static int take_namespace_attribute(const struct nlattr *a, void *id)
{
    if (mnl_attr_get_type(a) == NETNSA_NSID)
        buf_append(id, mnl_attr_get_payload(a), sizeof(int32_t));
    return MNL_CB_OK;
}

static int take_namespace(const struct nlmsghdr *m, void *id)
{
    return mnl_attr_parse(m, sizeof(struct rtgenmsg), take_namespace_attribute, id);
}

/* Negative: the process is gone, or no link leads to its network namespace. */
static int32_t namespace_of(int pid)
{
    struct request r = {0};
    SCOPED(buf_release) struct buf id = {0};
    int32_t number = -1;
    struct nlmsghdr *m = request_begin(&r, RTM_GETNSID, NLM_F_ACK);
    (void)mnl_nlmsg_put_extra_header(m, sizeof(struct rtgenmsg)); /* it is zeroed */
    mnl_attr_put_u32(m, NETNSA_PID, (uint32_t)pid);
    if (pid > 0 && exchange(m, take_namespace, &id) == 0 && id.size == sizeof number)
        memcpy(&number, id.data, sizeof number);
    return number;
}

static const struct link *only_link_to(const struct buf *links, int32_t namespace)
{
    const struct link *found = NULL;
    size_t count = 0;
    FOR_EACH_IN(struct link, l, *links)
    {
        count += l->peer_namespace == namespace;
        found = l->peer_namespace == namespace ? l : found;
    }
    return namespace >= 0 && count == 1 ? found : NULL;
}

/* With Multus, the pod may have a second interface on the bridge, and its status the address of another network. */
static bool has_own_address(const struct link *l, const struct ip *like)
{
    SCOPED(buf_release) struct buf addresses = {0};
    bool has = list_addresses(l->peer, l->peer_namespace, ip_family(like), &addresses) != 0;
    FOR_EACH_IN(struct address, a, addresses)
    has |= a->ip.size == 4 || a->ip.bytes[0] != 0xfe; /* not link-local */
    return has;
}

int pod_ports_assign(const struct pod_port_owner *owner, int sandbox, struct err *reterr)
{
    const struct ip *address = &owner->addresses[owner->addresses[IP_V4].size > 0 ? IP_V4 : IP_V6];
    SCOPED(buf_release) struct buf links = {0};
    bool is_found = false;
    int rv = list_links(&links);

    FOR_EACH_IN(struct link, l, links)
    {
        if (rv != 0 || l->has_owner || l->peer_namespace < 0)
            continue;
        rv = check_peer(l, address);
        is_found |= rv == 0;
        if (rv == 0)
            rv = write_alias(l, owner);
        else if (rv == ENOENT)
            rv = 0;
    }

    const struct link *only = rv == 0 && !is_found ? only_link_to(&links, namespace_of(sandbox)) : NULL;
    if (only != NULL && !only->has_owner && !has_own_address(only, address))
        rv = write_alias(only, owner);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "cannot record the pod at its port of " POD_BRIDGE);
}

static int by_index(const void *a, const void *b)
{
    const uint32_t x = ((const struct link *)a)->port.index, y = ((const struct link *)b)->port.index;
    return (x > y) - (x < y);
}

int pod_ports_list(struct buf *ret, struct err *reterr)
{
    struct buf links = {0};
    const int rv = list_links(&links);
    if (links.size > 0)
        qsort(links.data, links.size / sizeof(struct link), sizeof(struct link), by_index);

    FOR_EACH_IN(struct link, l, links)
    {
        if (rv == 0 && l->has_owner)
            buf_append(ret, &l->port, sizeof l->port);
    }
    buf_release(&links);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "cannot list the ports of " POD_BRIDGE);
}

/* --- the bridge --- */

uint32_t pod_bridge_index(void) { return if_nametoindex(POD_BRIDGE); }

static void append_network(const struct address *a, struct buf *ret)
{
    char address[IP_TEXT_MAX], text[IP_NETWORK_TEXT_MAX];
    struct ip_range network;
    ip_print(&a->ip, address);
    (void)snprintf(text, sizeof text, "%s/%u", address, a->bits);
    if (ip_network_read(slice_str(text), &network))
        buf_append(ret, &network, sizeof network);
}

int pod_bridge_networks(struct buf *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf addresses = {0};
    const uint32_t bridge = pod_bridge_index();
    int rv = bridge == 0 && errno != ENODEV ? errno : 0;

    for (enum ip_family family = 0; rv == 0 && bridge != 0 && family < IP_FAMILIES; family++) {
        rv = list_addresses(bridge, -1, family, &addresses);
        FOR_EACH_IN(struct address, a, addresses)
        append_network(a, ret);
    }
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "cannot list the addresses of " POD_BRIDGE);
}

int pod_bridge_filter(uint32_t index, struct err *reterr)
{
    struct request r = {0};
    struct nlmsghdr *m = link_request(&r, RTM_NEWLINK, NLM_F_ACK, index);
    struct nlattr *info = mnl_attr_nest_start(m, IFLA_LINKINFO);
    mnl_attr_put_strz(m, IFLA_INFO_KIND, "bridge");
    struct nlattr *data = mnl_attr_nest_start(m, IFLA_INFO_DATA);
    mnl_attr_put_u8(m, IFLA_BR_NF_CALL_IPTABLES, 1);
    mnl_attr_put_u8(m, IFLA_BR_NF_CALL_IP6TABLES, 1);
    mnl_attr_nest_end(m, data);
    mnl_attr_nest_end(m, info);

    const int rv = change(m);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "cannot enable filtering on " POD_BRIDGE);
}

/* --- the loopback interface --- */

static int take_alias(const struct nlmsghdr *m, void *out)
{
    struct link_reading r = {0};
    (void)mnl_attr_parse(m, sizeof(struct ifinfomsg), take_link_attribute, &r); /* its callback does not fail */
    buf_append_slice(out, r.alias);
    return MNL_CB_OK;
}

int loopback_alias_read(struct buf *out, struct err *reterr)
{
    struct request r = {0};
    const int rv = exchange(link_request(&r, RTM_GETLINK, NLM_F_ACK, LOOPBACK_INDEX), take_alias, out);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "cannot read the alias of the loopback interface");
}

int loopback_alias_write(const char *alias, struct err *reterr)
{
    struct request r = {0};
    struct nlmsghdr *m = link_request(&r, RTM_NEWLINK, NLM_F_ACK, LOOPBACK_INDEX);
    mnl_attr_put(m, IFLA_IFALIAS, strlen(alias), alias);
    const int rv = change(m);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "cannot write the alias of the loopback interface");
}
