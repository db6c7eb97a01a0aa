/* Creates a cluster's CAs and issues certificates with them; see certificates.h. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/pki.h"
#include "common/crypto/pki_csr.h"
#include "common/crypto/pki_request.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/keys.h"
#include "common/kube/host_names.h"
#include "tools/keelson/settings/settings.h"

#define PATH_SIZE 600

static void path_of(const struct cluster *c, const char *file, const char *ending, char text[PATH_SIZE])
{
    (void)snprintf(text, PATH_SIZE, "%s/pki/%s.%s", c->directory, file, ending);
}

static int64_t now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
    return now.tv_sec;
}

/* --- the list of certificates --- */

static void member_leaves(const struct cluster *c, const struct member *m, struct leaf *ret, size_t *count)
{
    struct leaf *first = &ret[*count], *second = &ret[*count + 1];
    if (m->kind == MEMBER_BALANCE)
        return;
    if (m->kind == MEMBER_WITNESS) {
        *count += 1;
        *first = (struct leaf){.file = "store-witness",
                               .organization = "keelson:store-members",
                               .address = m->address,
                               .ca_file = "store-ca",
                               .server = true,
                               .client = true};
        (void)snprintf(first->common_name, sizeof first->common_name, "%s", plan_title(c, m));
        return;
    }
    *count += 2;
    if (m->kind == MEMBER_MASTER) {
        *first = (struct leaf){.common_name = "kube-apiserver", .address = m->address, .ca_file = "ca", .server = true};
        (void)snprintf(first->file, sizeof first->file, "apiserver-%s", m->name);
        *second = (struct leaf){.organization = "keelson:store-members",
                                .address = m->address,
                                .ca_file = "store-ca",
                                .server = true,
                                .client = true};
        (void)snprintf(second->file, sizeof second->file, "store-%s", m->name);
        (void)snprintf(second->common_name, sizeof second->common_name, "%s", plan_title(c, m));
        if (!plan_has_node(c, m))
            return;
        first = &ret[*count];
        second = &ret[*count + 1];
        *count += 2;
    }
    *first = (struct leaf){.organization = "system:nodes", .ca_file = "ca", .client = true};
    *second = (struct leaf){.organization = "system:nodes", .address = m->address, .ca_file = "ca", .server = true};
    (void)snprintf(first->file, sizeof first->file, "%s", m->name);
    (void)snprintf(second->file, sizeof second->file, "kubelet-%s", m->name);
    for (size_t i = 0; i < 2; i++)
        (void)snprintf(first[i].common_name, sizeof first->common_name, "system:node:%s", plan_title(c, m));
}

static void component_leaf(const struct cluster *c, const char *file, const char *group, struct leaf *ret)
{
    *ret = (struct leaf){.organization = group, .ca_file = "ca", .client = true};
    (void)snprintf(ret->file, sizeof ret->file, "%s", file);
    (void)snprintf(ret->common_name, sizeof ret->common_name, "keelson:%s:%s", file, c->host.name);
}

/* For a member of `keelson up`. */
static void netproxy_leaf(const struct member *m, struct leaf *ret)
{
    *ret = (struct leaf){.organization = HOST_NETPROXY, .ca_file = "ca", .client = true};
    (void)snprintf(ret->file, sizeof ret->file, "netproxy-%s", m->name);
    (void)snprintf(ret->common_name, sizeof ret->common_name, HOST_NETPROXY ":%s", m->name);
}

size_t leaves_of(const struct cluster *c, struct leaf ret[LEAVES_MAX])
{
    static const struct leaf clients[] = {
        {"admin", "kubernetes-admin", "system:masters", NULL, "ca", false, true},
        {"controller-manager", "system:kube-controller-manager", NULL, NULL, "ca", false, true},
        {"scheduler", "system:kube-scheduler", NULL, NULL, "ca", false, true},
        {"kube-proxy", "system:kube-proxy", "system:node-proxier", NULL, "ca", false, true},
        {"balance", "keelson-balance", NULL, NULL, "ca", false, true},
        {"apiserver-kubelet-client", "kube-apiserver-kubelet-client", "system:masters", NULL, "ca", false, true},
        {"store-client", "keelson-store-client", "keelson:store-clients", NULL, "store-ca", false, true},
        {"front-proxy-client", "front-proxy-client", NULL, NULL, "front-proxy-ca", false, true},
        {"ingress", "keelson-ingress", NULL, NULL, "ca", false, true}, /* an installed host has its own */
    };
    size_t count = 0;
    if (cluster_has_master(c)) { /* other hosts do not need them */
        memcpy(ret, clients, sizeof clients);
        count = ARRAY_LEN(clients) - c->installed;
    }
    for (size_t i = 0; i < c->member_count; i++)
        member_leaves(c, &c->members[i], ret, &count);
    for (size_t i = 0; !c->installed && c->own_identities && i < c->member_count; i++)
        if (plan_has_node(c, &c->members[i]))
            netproxy_leaf(&c->members[i], &ret[count++]);
    if (c->installed && c->nodes > 0 && (cluster_has_master(c) || c->own_identities)) {
        if (!cluster_has_master(c))
            component_leaf(c, "balance", HOST_BALANCE, &ret[count++]);
        component_leaf(c, "ingress", HOST_INGRESS, &ret[count++]);
        component_leaf(c, "netproxy", HOST_NETPROXY, &ret[count++]);
    } else if (c->installed && cluster_has_master(c)) {
        component_leaf(c, "netproxy", IDENTITIES_MASTER_NETPROXY, &ret[count++]);
    }
    return count;
}

/* --- files --- */

int pair_install(const struct cluster *c, const char *file, struct err *reterr)
{
    static const char *const endings[][2] = {{"key.next", "key"}, {"crt.next", "crt"}};
    char from[PATH_SIZE], to[PATH_SIZE];
    int rv = 0;
    for (size_t i = 0; c->installed && rv == 0 && i < ARRAY_LEN(endings); i++) {
        path_of(c, file, endings[i][0], from);
        rv = file_sync(from, reterr);
    }
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(endings); i++) {
        path_of(c, file, endings[i][0], from);
        path_of(c, file, endings[i][1], to);
        if (c->installed)
            rv = file_rename(from, to, reterr);
        else if (rename(from, to) != 0)
            rv = err_set_errno(reterr, errno, "write %s", to);
    }
    return rv;
}

bool pair_is_interrupted(const struct cluster *c, const char *file)
{
    SCOPED(buf_release) struct buf certificate = {0}, key = {0};
    char next_certificate[PATH_SIZE], next_key[PATH_SIZE], current_key[PATH_SIZE];
    path_of(c, file, "crt.next", next_certificate);
    path_of(c, file, "key.next", next_key);
    path_of(c, file, "key", current_key);
    /* A certificate that was written before its key does not match the installed key. */
    return access(next_key, F_OK) != 0 && text_file_read(next_certificate, &certificate, NULL) == 0 &&
           text_file_read(current_key, &key, NULL) == 0 &&
           pki_check_pair(buf_slice(&certificate), buf_slice(&key), NULL) == 0;
}

void pair_finish(const struct cluster *c, const char *file)
{
    char from[PATH_SIZE], to[PATH_SIZE];
    path_of(c, file, "crt.next", from);
    path_of(c, file, "crt", to);
    if (pair_is_interrupted(c, file))
        (void)rename(from, to); /* the next holder of the lock tries again */
}

int certificate_validity(const struct cluster *c, const char *file, struct validity *ret, struct err *reterr)
{
    char path[PATH_SIZE];
    SCOPED(buf_release) struct buf pem = {0};
    path_of(c, file, "crt", path);
    int rv = text_file_read(path, &pem, reterr);
    if (rv == 0)
        rv = pki_certificate_since(buf_slice(&pem), &ret->since_s, reterr);
    if (rv == 0)
        rv = pki_certificate_until(buf_slice(&pem), &ret->until_s, reterr);
    return rv;
}

/* --- signing --- */

static bool is_api(const struct leaf *l) { return l->server && strncmp(l->file, "apiserver-", 10) == 0; }

/* Every host's API load balancer listens on loopback, so a node's certificate must not be valid there. */
static bool is_kubelet(const struct leaf *l) { return l->server && strncmp(l->file, "kubelet-", 8) == 0; }

/* After a CA rotation, some clients trust only the old CA, such as pods that read it at startup. So the cross
 * certificate, in which the old CA signs the new one, is appended. */
static int chain_append(const struct cluster *c, const char *ca_file, const char *certificate, struct err *reterr)
{
    struct buf text = {0};
    char path[PATH_SIZE];
    path_of(c, ca_file, "cross", path);
    if (access(path, F_OK) != 0)
        return 0;
    int rv = text_file_read(certificate, &text, reterr);
    if (rv == 0)
        rv = text_file_read(path, &text, reterr);
    if (rv == 0)
        rv = file_write(certificate, buf_slice(&text), 0644, reterr);
    buf_release(&text);
    return rv;
}

/* The subject alternative names of a certificate. Both lists end with NULL. */
struct alternatives {
    const char *names[LIST_ITEMS_MAX + 16], *addresses[LIST_ITEMS_MAX + 16];
    size_t name_count, address_count;
    struct arena memory;
};

static void alternatives_add(struct alternatives *a, const char *list)
{
    SCOPED(buf_release) struct buf item = {0};
    struct ip address;
    for (struct slice rest = slice_str(list); list_next(&rest, &item);) {
        const char *host = arena_strdup(&a->memory, buf_slice(&item));
        ASSERT(a->name_count + a->address_count + 1 < ARRAY_LEN(a->names));
        if (ip_read(buf_slice(&item), &address))
            a->addresses[a->address_count++] = host;
        else
            a->names[a->name_count++] = host;
    }
}

static void alternatives_of(const struct cluster *c, const struct leaf *l, struct alternatives *a)
{
    if (!l->server)
        return;
    if (!is_kubelet(l))
        alternatives_add(a, "127.0.0.1");
    alternatives_add(a, l->address);
    if (!is_api(l))
        return;

    char service[IP_TEXT_MAX];
    alternatives_add(a, plan_find(c, "balance")->address);
    alternatives_add(a, plan_service_address(c, SERVICE_API, service));
    alternatives_add(a, "kubernetes kubernetes.default kubernetes.default.svc");
    alternatives_add(a, arena_printf(&a->memory, "kubernetes.default.svc.%s localhost", plan_domain(c)));

    SCOPED(buf_release) struct buf shared = {0};
    api_names(c, &shared);
    alternatives_add(a, shared.data);
}

int leaf_issue(const struct cluster *c, const struct leaf *l, struct err *reterr)
{
    const char *const organizations[] = {l->organization, NULL};
    struct alternatives hosts = {0};
    alternatives_of(c, l, &hosts);
    char ca[PATH_SIZE], ca_key[PATH_SIZE], certificate[PATH_SIZE], key[PATH_SIZE];
    path_of(c, l->ca_file, "crt", ca);
    path_of(c, l->ca_file, "key", ca_key);
    path_of(c, l->file, "crt.next", certificate);
    path_of(c, l->file, "key.next", key);
    const struct pki_request r = {
        .ca_certificate_file = ca,
        .ca_key_file = ca_key,
        .common_name = l->common_name,
        .organizations = organizations,
        .dns_names = hosts.names,
        .addresses = hosts.addresses,
        .server = l->server,
        .client = l->client,
        .now_s = now_s(),
        /* Only an installed host renews its certificates. */
        .seconds = !c->installed ? (int64_t)CA_DAYS * 86400 : c->certificate_s,
        .certificate_file = certificate,
        .key_file = key,
    };
    int rv = pki_issue(&r, reterr);
    arena_clear(&hosts.memory);
    if (rv == 0)
        rv = chain_append(c, l->ca_file, certificate, reterr);
    return rv == 0 ? pair_install(c, l->file, reterr) : rv;
}

/* A stored certificate of an early release omits `certificate_names`, and has an address as a DNS name. */
static bool has_api_names(const struct cluster *c, struct slice pem)
{
    SCOPED(buf_release) struct buf all = {0}, item = {0};
    struct ip address;
    bool has = true;

    api_names(c, &all);
    for (struct slice rest = buf_slice(&all); has && list_next(&rest, &item);)
        has = ip_read(buf_slice(&item), &address) ? pki_has_address(pem, item.data)
                                                  : pki_certificate_covers(pem, item.data);

    return has;
}

bool leaf_is_current(const struct cluster *c, const struct leaf *l)
{
    SCOPED(buf_release) struct buf leaf = {0}, ca_file = {0};
    char path[PATH_SIZE];
    path_of(c, l->file, "crt", path);
    bool is = text_file_read(path, &leaf, NULL) == 0;
    path_of(c, l->ca_file, "crt", path);
    is = is && text_file_read(path, &ca_file, NULL) == 0 && pki_is_signed_by(buf_slice(&leaf), buf_slice(&ca_file)) &&
         (!is_api(l) || has_api_names(c, buf_slice(&leaf))) &&
         (!is_kubelet(l) || !pki_has_address(buf_slice(&leaf), "127.0.0.1")); /* as in an early one that is stored */
    return is;
}

static int ca_make_since(const struct cluster *c, const char *file, const char *name, int64_t since_s,
                         struct err *reterr)
{
    char certificate[PATH_SIZE], key[PATH_SIZE];
    path_of(c, file, "crt", certificate);
    path_of(c, file, "key", key);
    return pki_make_ca(name, since_s, CA_DAYS + (unsigned)((now_s() - since_s) / 86400), certificate, key, reterr);
}

int ca_make_successor(const struct cluster *c, const char *old, const char *file, const char *name, struct err *reterr)
{
    struct validity validity;
    const int rv = certificate_validity(c, old, &validity, reterr);
    return rv == 0 ? ca_make_since(c, file, name, MIN(validity.since_s, now_s()), reterr) : rv;
}

/* Aggregated API servers authenticate the apiservers by this certificate. An older cluster gets it when it is
 * restarted. */
int front_proxy_make(const struct cluster *c, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    char path[PATH_SIZE];
    path_of(c, "front-proxy-client", "crt", path);
    if (access(path, F_OK) == 0)
        return 0;
    int rv = keys_ensure_front_proxy(c, reterr);
    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++)
        if (strcmp(leaves[i].ca_file, "front-proxy-ca") == 0)
            rv = leaf_issue(c, &leaves[i], reterr);
    return rv;
}

int certificates_issue(const struct cluster *c, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    int rv = 0;
    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++)
        rv = leaf_issue(c, &leaves[i], reterr);
    return rv;
}

int kubelet_certificates_update(const struct cluster *c, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    int rv = 0;
    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++)
        if (is_kubelet(&leaves[i]) && !leaf_is_current(c, &leaves[i]))
            rv = leaf_issue(c, &leaves[i], reterr);
    return rv;
}

int netproxy_certificates_update(struct cluster *c, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < c->member_count; i++) {
        struct leaf l;
        netproxy_leaf(&c->members[i], &l);
        if (plan_has_node(c, &c->members[i]) && !leaf_is_current(c, &l))
            rv = leaf_issue(c, &l, reterr);
    }
    c->own_identities = cluster_has_identities(c);
    return rv;
}

int certificates_make(const struct cluster *c, struct err *reterr)
{
    const int rv = keys_ensure_all(c, reterr);
    return rv == 0 ? certificates_issue(c, reterr) : rv;
}

int user_certificate_issue(const struct cluster *c, const char *user, const char *const *groups, int64_t seconds,
                           struct buf *ret_certificate, struct buf *ret_key, struct err *reterr)
{
    char ca[PATH_SIZE], ca_key[PATH_SIZE], certificate[PATH_SIZE], key[PATH_SIZE], file[64];
    (void)snprintf(file, sizeof file, "person-%d", (int)getpid()); /* unique, and deleted below */
    path_of(c, "ca", "crt", ca);
    path_of(c, "ca", "key", ca_key);
    path_of(c, file, "crt.next", certificate);
    path_of(c, file, "key.next", key);
    const struct pki_request r = {
        .ca_certificate_file = ca,
        .ca_key_file = ca_key,
        .common_name = user,
        .organizations = groups,
        .client = true,
        .now_s = now_s(),
        .seconds = seconds,
        .certificate_file = certificate,
        .key_file = key,
    };
    int rv = pki_issue(&r, reterr);
    if (rv == 0)
        rv = text_file_read(certificate, ret_certificate, reterr);
    if (rv == 0)
        rv = text_file_read(key, ret_key, reterr);
    (void)unlink(certificate);
    (void)unlink(key);
    return rv;
}
