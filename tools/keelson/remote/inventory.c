/* The inventory of a cluster; see inventory.h. */
#include "common/base.h"
#include "tools/keelson/remote/inventory.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
/* After the user's options, because ssh takes the first value of each. */
#define SSH_DEFAULTS                                                                                                   \
    "-oBatchMode=yes -oConnectTimeout=10 -oServerAliveInterval=5 -oServerAliveCountMax=3 -oLogLevel=ERROR "            \
    "-oControlMaster=auto -oControlPersist=30 -oControlPath=" SSH_SOCKETS "/ssh-%C -T"

static bool is_one_of(char c, const char *set) { return c != '\0' && strchr(set, c) != NULL; }

static void put(struct buf *out, const char *before, struct slice text)
{
    buf_append_str(out, before);
    for (size_t i = 0; i < text.size; i++) {
        if (is_one_of(text.data[i], ALPHANUMERIC "/._-=:@"))
            buf_append_char(out, text.data[i]);
        else
            buf_printf(out, "%%%02X", (unsigned char)text.data[i]);
    }
}

static void put_credentials(struct buf *out, const struct cluster *c)
{
    static const char *const pieces[][2] = {{"tls=", "store-ca.crt"},  {",", "store-client.crt"},
                                            {",", "store-client.key"}, {"\nkube=", "ca.crt"},
                                            {",", "admin.crt"},        {",", "admin.key"}};
    buf_append_str(out, "encoding=percent\n");
    for (size_t i = 0; i < ARRAY_LEN(pieces); i++) {
        put(out, pieces[i][0], slice_str(c->directory));
        buf_printf(out, "/pki/%s", pieces[i][1]);
    }
    buf_append_char(out, '\n');
}

/* Every copy of the inventory names the same state, so each frontend sees the faults of the others. */
static void put_places(struct buf *out, const struct cluster *c)
{
    put(out, c->installed ? "state=" : "cluster=", slice_str(c->directory));
    buf_append_str(out, c->installed ? "/" INJECTED_OF_INSTALLED "\n" : "\n");
    put(out, "keelson=", slice_str(c->programs));
    buf_append_str(out, "/keelson\n");
}

static void put_agent(struct buf *out, const char *directory, const char *member)
{
    put(out, " agent=", slice_str(directory));
    buf_printf(out, "/pids/%s.nodeagent", member);
}

static void put_shared_addresses(struct buf *out, const struct cluster *c)
{
    char endpoint[80];
    plan_endpoint(c, endpoint, sizeof endpoint);
    buf_printf(out, "balancer=https://%s\n", endpoint);
    if (c->virtual_address[0] == '\0')
        return;

    ip_host_port(slice_str(c->virtual_address), 6443, endpoint, sizeof endpoint);
    buf_printf(out, "virtual=https://%s\n", endpoint);
}

/* Ends the line, because start= takes the rest of it. */
static void put_store(struct buf *out, const struct cluster *c, const char *directory, const char *member)
{
    put(out, " keeper=yes pid=", slice_str(directory));
    buf_printf(out, "/pids/%s.raftstore", member);
    put(out, " data=", slice_str(directory));
    buf_printf(out, "/data/%s/store", member);
    put(out, " start=", slice_str(c->programs));
    buf_printf(out, "/keelson start %s", member);
    put(out, " --dir ", slice_str(directory));
    buf_append_char(out, '\n');
}

/* --- a cluster of keelson up --- */

static void put_local_network(struct buf *out, const struct cluster *c, const struct member *m)
{
    char netns[64], address6[64], pods6[64];
    plan_netns(c, m, netns, sizeof netns);
    plan_address6(c, m, address6, sizeof address6);
    plan_pods6(m, pods6, sizeof pods6);
    buf_printf(out, " netns=%s", netns);
    if (m->kind != MEMBER_NODE)
        return;
    if (c->ipv6)
        buf_printf(out, " networks=%s", pods6);
    else
        buf_printf(out, " networks=10.244.%u.0/24", plan_pod_subnet(m));
    if (c->dual_stack)
        buf_printf(out, ",%s,%s", address6, pods6);
}

void inventory_of_local(const struct cluster *c, struct buf *out)
{
    put_credentials(out, c);
    put_places(out, c);
    put_shared_addresses(out, c);
    if (!c->local.networked) {
        put(out, "loopback=", slice_str(c->directory));
        buf_append_str(out, "/pids/faults\n");
    }
    for (const struct member *m = c->members; m < c->members + c->member_count; m++) {
        const unsigned base = m->port_base;
        const char *node_role = c->local.networked ? "node" : "simulated";
        if (m->kind == MEMBER_BALANCE)
            continue;
        buf_printf(out, "name=%s role=%s address=%s", m->name, m->kind == MEMBER_NODE ? node_role : "master",
                   m->address);
        put(out, " timers=", slice_str(c->directory));
        buf_append_str(out, "/pids/timers");
        if (c->local.networked)
            put_local_network(out, c, m);
        if (m->kind == MEMBER_NODE) {
            put_agent(out, c->directory, m->name);
            buf_append_str(out, " keeper=yes peer=10250\n");
            continue;
        }
        if (base != 0)
            buf_printf(out, " device=lo api=%u peer=%u client=%u", base, base + 1, base + 2);
        buf_printf(out, " http=127.0.0.1:%u", base == 0 ? 2381 : base + 3);
        put_store(out, c, c->directory, m->name);
    }
}

/* --- installed hosts --- */

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (!is_one_of(name.data[i], i == 0 ? ALPHANUMERIC : ALPHANUMERIC "._-"))
            return false;
    return name.size > 0;
}

static struct slice without_port(const char *address)
{
    const char *colon = strrchr(address, ':');
    const size_t size = colon == NULL ? 0 : (size_t)(colon - address);
    return address[0] == '[' && size >= 2 ? slice_of(address + 1, size - 2) : slice_of(address, size);
}

static struct slice node_name(const struct json *node) { return json_string_at(node, "metadata.name"); }

static bool is_internal(const struct json *address) { return slice_is(json_string_at(address, "type"), "InternalIP"); }

static struct slice node_address(const struct json *node)
{
    for (struct json_iterator i = json_iterate(json_at(node, "status.addresses")); json_next(&i);)
        if (is_internal(i.value))
            return json_string_at(i.value, "address");
    return (struct slice){0};
}

int inventory_host_of(struct slice name, struct slice address, struct inventory_host *ret, struct err *reterr)
{
    struct ip ip;
    if (!is_name(name) || name.size >= sizeof ret->name)
        return err_set(reterr, ERR_INVALID,
                       "a host's name is empty, or has other characters than letters, digits, '.', '_' and '-': see "
                       "keelson master list");
    if (!ip_read(address, &ip))
        return err_set(reterr, ERR_INVALID, "the address of %.*s is not an IP address: see keelson doctor there",
                       SLICE_ARGS(name));

    *ret = (struct inventory_host){.kind = MEMBER_NODE};
    memcpy(ret->name, name.data, name.size);
    ip_print(&ip, ret->address);
    return 0;
}

int inventory_host_of_node(const struct json *node, struct inventory_host *ret, struct err *reterr)
{
    const int rv = inventory_host_of(node_name(node), node_address(node), ret, reterr);
    if (rv == 0)
        ret->node = node;
    return rv;
}

static int host_of_member(const struct member_state *m, const struct json *nodes, struct inventory_host *ret,
                          struct err *reterr)
{
    const int rv = inventory_host_of(slice_str(m->name), without_port(m->address), ret, reterr);
    if (rv != 0)
        return rv;

    ret->kind = m->witness ? MEMBER_WITNESS : MEMBER_MASTER;
    for (struct json_iterator i = json_iterate(nodes); json_next(&i);)
        if (!m->witness && slice_is(node_name(i.value), m->name))
            ret->node = i.value;
    return 0;
}

static bool is_member(const struct members_state *masters, struct slice name)
{
    for (size_t i = 0; i < masters->count; i++)
        if (slice_is(name, masters->list[i].name))
            return true;
    return false;
}

int inventory_of_hosts(const struct cluster *c, const struct members_state *masters, const struct json *nodes,
                       struct json_doc *d, struct inventory *ret, struct err *reterr)
{
    struct inventory all = {.hosts = json_doc_alloc(d, (masters->count + json_size(nodes)) * sizeof *all.hosts)};
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < masters->count; i++)
        rv = host_of_member(&masters->list[i], nodes, &all.hosts[all.count++], reterr);
    for (struct json_iterator i = json_iterate(nodes); rv == 0 && json_next(&i);)
        if (!is_member(masters, node_name(i.value)) && node_address(i.value).size > 0) /* or it has never run */
            rv = inventory_host_of_node(i.value, &all.hosts[all.count++], reterr);
    if (rv != 0)
        return rv;

    for (struct inventory_host *h = all.hosts; h < all.hosts + all.count; h++)
        h->is_self = strcmp(h->name, c->host.name) == 0;
    *ret = all;
    return 0;
}

static void add_words(struct buf *out, const char *words)
{
    for (struct slice rest = slice_str(words); rest.size > 0;) {
        const struct slice word = slice_cut(&rest, ' ');
        buf_append_slice(out, word);
        if (word.size > 0)
            buf_append_char(out, '\0');
    }
}

void inventory_ssh(const struct inventory_access *access, const struct inventory_host *h, struct buf *out)
{
    const char *user = access->user == NULL ? "root" : access->user;

    add_words(out, "ssh");
    add_words(out, access->options);
    add_words(out, SSH_DEFAULTS " -l");
    buf_append(out, user, strlen(user) + 1);
    add_words(out, h->address);
    if (strcmp(user, "root") != 0)
        add_words(out, "sudo -n");
}

void inventory_directory(const struct cluster *c, const struct inventory_access *access, const struct inventory_host *h,
                         struct buf *out)
{
    static const char place[] = "{host}";
    if (access->directory == NULL || h->is_self) {
        buf_append_str(out, c->directory);
        return;
    }

    const char *rest = access->directory;
    for (const char *at; (at = strstr(rest, place)) != NULL; rest = at + strlen(place))
        buf_printf(out, "%.*s%s", (int)(at - rest), rest, h->name);
    buf_append_str(out, rest);
}

/* --- installed hosts as text --- */

/* The node's other addresses and its pods' ranges, which a partition cuts too. */
static void put_networks(struct buf *out, const struct json *node, const char *own)
{
    const char *before = " networks=";
    char text[IP_NETWORK_TEXT_MAX];
    struct ip_range range;
    struct ip ip;
    for (struct json_iterator i = json_iterate(json_at(node, "spec.podCIDRs")); json_next(&i);)
        if (ip_network_read(json_string(i.value), &range)) {
            ip_network_print(&range, text);
            buf_printf(out, "%s%s", before, text);
            before = ",";
        }
    for (struct json_iterator i = json_iterate(json_at(node, "status.addresses")); json_next(&i);)
        if (is_internal(i.value) && ip_read(json_string_at(i.value, "address"), &ip)) {
            ip_print(&ip, text);
            if (strcmp(text, own) == 0)
                continue;
            buf_printf(out, "%s%s", before, text);
            before = ",";
        }
}

static const char *const members[] = {[MEMBER_MASTER] = "master", [MEMBER_NODE] = "node", [MEMBER_WITNESS] = "witness"};

static void put_host(struct buf *out, const struct inventory_access *access, const struct inventory_host *h)
{
    const bool has_both = h->kind == MEMBER_MASTER && h->node != NULL;
    buf_printf(out, "name=%s role=%s address=%s", h->name, has_both ? "master,node" : members[h->kind], h->address);
    put_networks(out, h->node, h->address);

    SCOPED(buf_release) struct buf ssh = {0};
    if (h->is_self)
        buf_append_str(out, " self=yes");
    else
        inventory_ssh(access, h, &ssh);
    for (size_t at = 0; at < ssh.size; at += strlen(ssh.data + at) + 1)
        put(out, at == 0 ? " via=" : "+", slice_str(ssh.data + at));
}

static void put_member(struct buf *out, const struct cluster *c, const struct inventory_access *access,
                       const struct inventory_host *h)
{
    SCOPED(buf_release) struct buf directory = {0};
    inventory_directory(c, access, h, &directory);

    const bool has_units = strcmp(directory.data, KEELSON_STATE_DIR) == 0 || c->host.units;
    if (h->node != NULL)
        put_agent(out, directory.data, "node");
    if (h->kind == MEMBER_NODE) {
        buf_printf(out, "%s keeper=yes peer=10250\n", has_units ? " unit=keelson-nodeagent.service" : "");
        return;
    }

    buf_printf(out, " http=127.0.0.1:2381%s", has_units ? " unit=keelson-raftstore.service" : "");
    put_store(out, c, directory.data, members[h->kind]);
}

void inventory_print(const struct cluster *c, const struct inventory_access *access, const struct inventory *all,
                     struct buf *out)
{
    put_credentials(out, c);
    put_places(out, c);
    put_shared_addresses(out, c);

    for (const struct inventory_host *h = all->hosts; h < all->hosts + all->count; h++) {
        put_host(out, access, h);
        put_member(out, c, access, h);
    }
}
