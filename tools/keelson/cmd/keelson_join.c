/* keelson join: makes this host a node, a master or a witness. It resumes if it is run again after an interruption.
 *
 *   fetch the CA and ─┬─▶ node: request certificates with the token ────────────────┬─▶ get a pod CIDR ──▶ start
 *   check its hash    ├─▶ master: decrypt the CAs with the token, sign its own ─────┤   (if it runs pods)
 *                     └─▶ witness: like a master, but keep only the store CA's key ─┘ */
#include "common/base.h"
#include "tools/keelson/pki/keelson_certificates.h"
#include "tools/keelson/install/keelson_identities.h"
#include "tools/keelson/install/keelson_install.h"
#include "tools/keelson/install/keelson_token.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/encoding/base64.h"
#include "common/process/flags.h"
#include "common/mem.h"
#include "common/crypto/pki_request.h"
#include "common/crypto/tls.h"
#include "common/encoding/yaml.h"
#include "tools/keelson/cluster/keelson_files.h"
#include "tools/keelson/cmd/keelson_commands.h"

#define CLOCK_S 60 /* tolerated difference between the clocks */

struct joining {
    struct cluster *c;
    char address[320]; /* of a master, HOST:PORT */
    const char *hash;
    struct join_token token;
    struct buf ca;
};

/* --- the CA --- */

static int take_ca(struct joining *j, const struct json *map, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    struct buf text = {0};
    char hash[PKI_HASH_TEXT];
    const struct json *cluster = NULL;
    if (yaml_to_json(json_string_at(map, "data.kubeconfig"), &text, NULL) == 0 &&
        json_parse(d, buf_slice(&text), &config, NULL) == 0)
        cluster = json_get(json_element(json_get(config, "clusters"), 0), "cluster");
    int rv = base64_decode(json_string(json_get(cluster, "certificate-authority-data")), &j->ca) == 0 && j->ca.size > 0
                 ? pki_key_hash(buf_slice(&j->ca), hash, reterr)
                 : err_set(reterr, ERR_CORRUPT, "%s does not publish its CA certificate", j->address);
    if (rv == 0 && strcmp(hash, j->hash) != 0)
        rv = err_set(reterr, ERR_IDENTITY, "--ca-hash does not match the CA of the cluster at %s", j->address);
    buf_release(&text);
    json_doc_free(d);
    return rv;
}

/* Fetches the CA without verifying the server, and trusts it only if its hash matches. */
static int find_ca(struct joining *j, struct err *reterr)
{
    struct api *a = api_open(&(struct api_options){.address = j->address});
    struct json_doc *d = json_doc_new();
    struct json *map;
    int status = api_request(a, "GET", "/api/v1/namespaces/kube-public/configmaps/cluster-info", NULL, d, &map, reterr);
    int rv = status < 0 ? status : status != 200 ? reterr->code : take_ca(j, map, reterr);
    if (rv == 0) {
        char *path = mem_printf("%s/pki/ca.crt", j->c->directory);
        rv = file_write(path, buf_slice(&j->ca), 0644, reterr);
        mem_free(path);
    }
    json_doc_free(d);
    api_close(a);
    return rv;
}

/* --- a node --- */

static int check_clock(int64_t since_s, struct err *reterr)
{
    const int64_t late = since_s - time(NULL);
    return llabs(late) <= CLOCK_S
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST,
                         "the clock of this host is %lld minutes %s the cluster's: set it (timedatectl set-ntp true), "
                         "and run this again",
                         (llabs(late) + 30) / 60, late > 0 ? "behind" : "ahead of");
}

/* True for a node that was off until its certificates expired. */
static bool is_locked_out(const struct cluster *c)
{
    struct validity validity;
    return c->masters == 0 && !c->witness &&
           (certificate_validity(c, "node", &validity, NULL) != 0 || validity.until_s <= time(NULL));
}

/* The approver compares the address with the request's source, which a load balancer such as the virtual address
 * would replace. So the request goes straight to an apiserver, and to `balancer` only if none is reachable. */
static int serving_certificate(const struct cluster *c, struct tls *tls, struct api *balancer, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *health;
    struct api *direct = NULL;
    int64_t since_s;
    for (struct slice rest = slice_str(c->apiservers); direct == NULL && rest.size > 0;) {
        char *address = mem_slice_dup(slice_cut(&rest, ','));
        direct = api_open(&(struct api_options){.address = address, .tls = tls});
        if (api_request(direct, "GET", "/readyz", NULL, d, &health, reterr) != 200) {
            api_close(direct);
            direct = NULL;
        }
        mem_free(address);
    }
    const int rv = node_certificate(direct != NULL ? direct : balancer, c, "kubelet-node", true, &since_s, reterr);
    api_close(direct);
    json_doc_free(d);
    return rv;
}

static int join_node(struct joining *j, struct err *reterr)
{
    struct buf text = {0};
    int64_t since_s = 0;
    token_print(&j->token, &text);
    struct api *a = api_open(&(struct api_options){.address = j->address, .ca = j->ca.data, .token = text.data});
    (void)printf("requesting this node's certificates\n");
    int rv = node_certificate(a, j->c, "node", false, &since_s, reterr);
    if (rv == 0)
        rv = check_clock(since_s, reterr);
    api_close(a);
    buf_release(&text);
    struct tls *tls = rv == 0 ? cluster_identity(j->c, "ca", "node", reterr) : NULL;
    if (tls == NULL)
        return rv != 0 ? rv : ERR_TLS;
    a = api_open(&(struct api_options){.address = j->address, .tls = tls});
    rv = install_learn_masters(a, j->c, reterr);
    if (rv == 0)
        rv = install_claim_pods(a, j->c, reterr);
    if (rv == 0)
        rv = serving_certificate(j->c, tls, a, reterr);
    if (rv == 0)
        identities_join(a, j->c);
    j->c->stores[0] = '\0';
    api_close(a);
    tls_unref(tls);
    return rv;
}

/* --- a master or a witness --- */

static int take_cas(struct joining *j, struct err *reterr)
{
    struct buf text = {0};
    struct join_token plain = j->token;
    plain.key[0] = '\0'; /* the key is never sent */
    token_print(&plain, &text);
    struct api *a = api_open(&(struct api_options){.address = j->address, .ca = j->ca.data, .token = text.data});
    (void)printf("fetching the cluster's CAs\n");
    int rv = token_take_cas(a, &j->token, j->c, reterr);
    api_close(a);
    buf_release(&text);
    return rv == 0 ? certificates_issue(j->c, reterr) : rv;
}

static void remove_pki(const struct cluster *c, const char *file)
{
    char *path = mem_printf("%s/pki/%s", c->directory, file);
    (void)unlink(path); /* it may not exist */
    mem_free(path);
}

/* Only an administrator may read the masters' addresses. The witness deletes those credentials right afterwards. */
static int join_witness(struct joining *j, struct err *reterr)
{
    static const struct leaf admin = {"admin", "kubernetes-admin", "system:masters", NULL, "ca", false, true};
    int rv = take_cas(j, reterr);
    if (rv == 0)
        rv = leaf_issue(j->c, &admin, reterr);
    struct tls *tls = rv == 0 ? cluster_identity(j->c, "ca", "admin", reterr) : NULL;
    if (rv == 0 && tls == NULL)
        rv = ERR_TLS;
    if (rv == 0) {
        struct api *a = api_open(&(struct api_options){.address = j->address, .tls = tls});
        rv = install_learn_masters(a, j->c, reterr);
        if (rv == 0)
            rv = reserved_publish(a, j->c, reterr);
        api_close(a);
    }
    tls_unref(tls);
    static const char *const files[] = {"ca.key", "admin.crt", "admin.key"};
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        remove_pki(j->c, files[i]);
    return rv;
}

static int join_master(struct joining *j, struct err *reterr)
{
    int rv = take_cas(j, reterr);
    if (rv == 0)
        rv = front_proxy_make(j->c, reterr);
    struct tls *tls = rv == 0 ? cluster_identity(j->c, "ca", "admin", reterr) : NULL;
    if (tls == NULL)
        return rv != 0 ? rv : ERR_TLS;
    struct api *a = api_open(&(struct api_options){.address = j->address, .tls = tls});
    rv = install_learn_masters(a, j->c, reterr);
    if (rv == 0) { /* add its own address, which will serve soon */
        char own[80], *others = mem_strdup(j->c->apiservers);
        ip_host_port(slice_str(j->c->members[0].address), 6443, own, sizeof own);
        (void)snprintf(j->c->apiservers, sizeof j->c->apiservers, "%s,%s", own, others);
        mem_free(others);
    }
    if (rv == 0)
        rv = permissions_publish(a, j->c, reterr);
    if (rv == 0 && j->c->nodes > 0)
        rv = install_claim_pods(a, j->c, reterr);
    api_close(a);
    tls_unref(tls);
    return rv == 0 ? files_make(j->c, reterr) : rv;
}

/* --- the command --- */

static int take_url(const char *url, char *ret, size_t size, struct err *reterr)
{
    static const char scheme[] = "https://";
    struct slice rest = slice_str(url);
    if (slice_has_prefix(rest, SLICE(scheme)))
        rest = slice_from(rest, sizeof scheme - 1);
    while (rest.size > 0 && rest.data[rest.size - 1] == '/')
        rest.size--;
    if (rest.size == 0 || rest.size > size - 6 || memchr(rest.data, '/', rest.size) != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s is not a master's address, such as https://10.0.0.11:6443", url);
    const bool has_port = rest.data[0] == '[' ? rest.data[rest.size - 1] != ']' : slice_find(rest, ':') < rest.size;
    (void)snprintf(ret, size, "%.*s%s", SLICE_ARGS(rest), has_port ? "" : ":6443");
    return 0;
}

/* An earlier installation is resumed only if it was for the same cluster. */
static int same_cluster(const struct joining *j, struct err *reterr)
{
    struct buf ca = {0};
    char hash[PKI_HASH_TEXT] = "";
    int rv = pki_read(j->c, "ca.crt", &ca, reterr);
    if (rv == 0)
        rv = pki_key_hash(buf_slice(&ca), hash, reterr);
    if (rv == 0 && strcmp(hash, j->hash) != 0)
        rv = err_set(reterr, ERR_EXISTS,
                     "this host belongs to another cluster: keelson down removes it from there and deletes its data");
    buf_release(&ca);
    return rv == 0 ? 1 : rv;
}

static int join(const struct install_options *o, struct joining *j, struct err *reterr)
{
    int rv = install_begin(o, j->c, reterr);
    if (rv == 1 && is_locked_out(j->c)) {
        (void)printf("this host has already joined, but its certificates have expired\n");
        rv = 0;
    }
    if (rv == 1)
        rv = same_cluster(j, reterr);
    if (rv == 1)
        (void)printf("this host has already joined: starting its stopped processes\n");
    if (rv == 0) {
        rv = find_ca(j, reterr);
        if (rv == 0)
            rv = o->master ? join_master(j, reterr) : o->witness ? join_witness(j, reterr) : join_node(j, reterr);
        if (rv == 0)
            rv = cluster_save(j->c, reterr);
    }
    if (rv >= 0)
        rv = install_start(j->c, reterr);
    if (rv == 0) {
        j->c->exists = true;
        rv = cluster_save(j->c, reterr);
    }
    return rv;
}

int keelson_join(struct keelson_args a)
{
    struct install_options o = {.directory = KEELSON_STATE_DIR};
    struct cluster c = {0};
    struct joining j = {.c = &c, .hash = ""};
    const char *token = "";
    bool pods = false;
    const struct flag flags[] = {
        {.name = "token",
         .type = FLAG_TEXT,
         .target = &token,
         .help = "join token, as printed by keelson init or keelson token"},
        {.name = "ca-hash", .type = FLAG_TEXT, .target = &j.hash, .help = "hash of the cluster's CA, as sha256:…"},
        {.name = "master", .type = FLAG_BOOL, .target = &o.master, .help = "join as a master"},
        {.name = "witness",
         .type = FLAG_BOOL,
         .target = &o.witness,
         .help = "join as a witness: the third vote for two masters, which needs only a small host"},
        {.name = "pods", .type = FLAG_BOOL, .target = &pods, .help = "also run pods on this master"},
        {.name = "address",
         .type = FLAG_TEXT,
         .target = &o.address,
         .help = "IP address at which other hosts reach this host"},
        {.name = "host",
         .type = FLAG_TEXT,
         .target = &o.host,
         .help = "name of this host's Node; default: the hostname"},
        {.name = "pod-network", .type = FLAG_TEXT, .target = &o.pod_network, .help = POD_NETWORK_HELP},
        {.name = "dir", .type = FLAG_TEXT, .target = &o.directory, .help = "state directory of this host"},
        {0},
    };
    struct flags_result result;
    struct err err;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain(&err) + 1;
    const bool one = result.argument_count == 1 && strncmp(j.hash, "sha256:", 7) == 0;
    int rv = one ? take_url(result.arguments[0], j.address, sizeof j.address, &err) : 0;
    flags_release(&result);
    if (!one)
        return complain_usage(KEELSON_JOIN_USAGE);
    j.hash += 7;
    o.node = pods || (!o.master && !o.witness);
    o.ipv6 = j.address[0] == '[';
    if (rv == 0 && o.witness && (o.master || pods))
        rv = err_set(&err, ERR_BAD_REQUEST, "--witness cannot be combined with --master or --pods");
    if (rv == 0 && (o.master || o.witness) && o.pod_network != NULL)
        rv = err_set(&err, ERR_BAD_REQUEST,
                     "--pod-network is only for nodes: a master or a witness uses the setting of the existing masters");
    if (rv == 0)
        rv = token_parse(token, &j.token, &err);
    if (rv == 0 && (o.master || o.witness) != (j.token.key[0] != '\0'))
        rv = err_set(&err, ERR_BAD_REQUEST,
                     o.master || o.witness
                         ? "--token is a node's token: create one for a master with keelson token --master"
                         : "--token is a master's token: add --master or --witness, or use a node's token");
    if (rv == 0)
        rv = join(&o, &j, &err);
    buf_release(&j.ca);
    if (rv != 0)
        return complain(&err);
    (void)printf("joined: %s is a %s\n", c.host,
                 c.witness        ? "witness"
                 : c.masters == 0 ? "node"
                 : c.nodes == 0   ? "master"
                                  : "master that runs pods");
    return 0;
}
