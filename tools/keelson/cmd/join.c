/* keelson join: makes this host a node, a master or a witness.
 *
 *   fetch the CA and ─┬─▶ node: request certificates with the token ────────────────┬─▶ get a pod CIDR ──▶ start
 *   check its hash    ├─▶ master: decrypt the CAs with the token, sign its own ─────┤   (if it runs pods)
 *                     └─▶ witness: like a master, but keep only the store CA's key ─┘
 *
 * With its first credentials, the host claims its name (install/claim.h), and checks that no other host has it. A
 * failure before cluster.json is written releases the claim, and removes the keys.
 *
 * An installed host uses its own credentials instead (install/rejoin.c), unless they are of no use: a node's have
 * expired or are from another CA, or a master is obsolete or removed. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/install/claim.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/current_keys.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/install/names.h"
#include "tools/keelson/install/rejoin.h"
#include "tools/keelson/pki/rotation.h"
#include "tools/keelson/membership/retirement.h"
#include "tools/keelson/install/token.h"
#include "tools/keelson/state/unfinished.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/encoding/base64.h"
#include "common/process/flags.h"
#include "common/mem.h"
#include "common/crypto/pki_request.h"
#include "common/encoding/yaml.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/backup_key.h"
#include "tools/keelson/pki/keys.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/membership/clocks.h"
#include "tools/keelson/pki/lineage.h"
#include "tools/keelson/membership/reserved.h"

#define MASTERS_MS 15000 /* for a master that is starting */
#define PROBE_MS 3000
#define AGAIN_MS 500

struct joining {
    struct cluster *c;
    char address[320]; /* a master's HOST:PORT; "": the command has none, and no token */
    uint64_t epoch;    /* as that master reports it */
    char from[64];     /* the former address of an installed host that moves; otherwise "" */
    const char *hash;
    struct join_token token;
    struct buf ca;
    char first_ca[PKI_HASH_TEXT]; /* pki/lineage.h; "": cluster-info does not name it */
    bool is_revoked;              /* `ca` has not signed the certificates of this installed host */
    struct config given;
    struct api *api;     /* as the node or an administrator; NULL: the host has no credentials yet */
    uint64_t claimed_ms; /* by the monotonic clock */
    struct json_doc *d;
    struct json *handover; /* what a master's token carries */
    struct buf new_files;  /* a list of the paths that a failure removes */
};

/* --- the name --- */

static int take_name(struct joining *j, struct err *reterr)
{
    j->claimed_ms = monotonic_ms();
    int rv = claim_take(j->api, j->c, reterr);
    if (rv == 0)
        rv = names_check_node(j->api, j->c, reterr);
    return rv == 0 && cluster_has_store(j->c) ? names_check_master(j->c, reterr) : rv;
}

/* The processes must start before the claim expires. */
static int check_claim_age(const struct joining *j, struct err *reterr)
{
    if (monotonic_ms() - j->claimed_ms < CLAIM_S * 1000 / 2)
        return 0;
    return err_set(reterr, ERR_TIMEOUT, "the join has taken too long to keep the name %s: run it again",
                   j->c->host.name);
}

/* --- the CA --- */

/* Finds the certificate with the wanted hash. During a CA rotation there are two, and it may be either. */
static bool find_hashed(const struct joining *j, const struct buf *all, struct slice *ret)
{
    char hash[PKI_HASH_TEXT];
    for (struct slice rest = buf_slice(all); lineage_next_ca(&rest, ret);)
        if (pki_key_hash(*ret, hash, NULL) == 0 && strcmp(hash, j->hash) == 0)
            return true;
    return false;
}

/* Sets j->ca. `trusted` is the PEM of a CA; NULL: the server is not verified. */
static int fetch_cas(struct joining *j, const char *trusted, struct err *reterr)
{
    SCOPED_API struct api *a = api_open(&(struct api_options){.address = j->address, .ca = trusted});
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map, *config = NULL;
    SCOPED(buf_release) struct buf text = {0};
    int rv = api_get(a, "/api/v1/namespaces/kube-public/configmaps/cluster-info", d, &map, reterr);
    if (rv == 0 && yaml_to_json(json_string_at(map, "data.kubeconfig"), &text, NULL) == 0)
        (void)json_parse(d, buf_slice(&text), &config, NULL); /* invalid JSON has no CA */
    const struct json *cluster = json_get(json_element(json_get(config, "clusters"), 0), "cluster");
    const struct slice first = json_string(json_get(json_at(map, "metadata.annotations"), LINEAGE_ANNOTATION));
    (void)snprintf(j->first_ca, sizeof j->first_ca, "%s", first.size > 0 ? first.data : "");
    buf_reset(&j->ca);
    if (rv == 0 &&
        (base64_decode(json_string(json_get(cluster, "certificate-authority-data")), &j->ca) != 0 || j->ca.size == 0))
        rv = err_set(reterr, ERR_CORRUPT, "%s does not publish its CA certificate", j->address);
    return rv;
}

/* The hash vouches for one certificate. Others are trusted only if a server that this one verifies sends them. */
static int find_ca(struct joining *j, struct err *reterr)
{
    struct slice hashed = {0};
    int rv = fetch_cas(j, NULL, reterr);
    if (rv == 0 && !find_hashed(j, &j->ca, &hashed))
        rv = err_set(reterr, ERR_IDENTITY, "--ca-hash does not match the CA of the cluster at %s", j->address);
    SCOPED_TEXT char *trusted = mem_slice_dup(hashed);
    if (rv == 0 && hashed.size < j->ca.size)
        rv = fetch_cas(j, trusted, reterr);
    return rv;
}

static int save_ca(const struct joining *j, struct err *reterr)
{
    const int rv = keys_receive(j->c, "ca.crt", buf_slice(&j->ca), 0644, reterr);
    return rv == 0 ? lineage_save(j->c, slice_str(j->first_ca), reterr) : rv;
}

/* --- a node --- */

/* True for a node whose certificate has expired, or is not valid yet. */
static bool is_locked_out(const struct cluster *c)
{
    struct validity validity;
    return !cluster_has_store(c) &&
           (certificate_validity(c, "node", &validity, NULL) != 0 || !validity_covers(&validity, time(NULL)));
}

static int join_node(struct joining *j, struct err *reterr)
{
    struct buf text = {0};
    int64_t since_s = 0;
    token_print(&j->token, &text);
    struct api *a = api_open(&(struct api_options){.address = j->address, .ca = j->ca.data, .token = text.data});
    (void)printf("requesting this node's certificates\n");
    int rv = clocks_compare(a, reterr);
    if (rv >= 0)
        rv = configure_join(a, &j->given, j->c, reterr);
    if (rv == 0)
        rv = node_certificate(a, j->c, "node", false, &since_s, reterr);
    api_close(a);
    buf_release(&text);
    a = j->api = rv == 0 ? cluster_api(j->c, "node", j->address, 0, reterr) : NULL;
    if (a == NULL)
        return rv != 0 ? rv : ERR_TLS;
    rv = take_name(j, reterr);
    if (rv == 0)
        rv = install_learn_masters(a, j->c, reterr);
    if (rv == 0)
        rv = rejoin_pod_range(a, j->c, reterr);
    if (rv == 0)
        rv = rejoin_serving_certificate(j->c, a, reterr);
    if (rv == 0)
        identities_join(a, j->c);
    j->c->host.stores[0] = '\0';
    return rv;
}

/* --- a master or a witness --- */

static int take_cas(struct joining *j, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    struct join_token plain = j->token;
    plain.key[0] = '\0'; /* the key is never sent */
    token_print(&plain, &text);
    struct api *a = api_open(&(struct api_options){.address = j->address, .ca = j->ca.data, .token = text.data});
    (void)printf("fetching the cluster's CAs\n");
    int rv = clocks_compare(a, reterr);
    if (rv >= 0)
        rv = token_open(a, &j->token, j->d, &j->handover, reterr);
    if (rv == 0)
        rv = handover_take_cas(j->handover, j->c, reterr);
    api_close(a);
    return rv == 0 ? certificates_issue(j->c, reterr) : rv;
}

/* Takes `path`. */
static void note_if_new(struct joining *j, char *path)
{
    if (path[0] != '\0' && path_is_absent(path))
        list_append(&j->new_files, slice_str(path));
    mem_free(path);
}

static int take_keys(struct joining *j, struct err *reterr)
{
    note_if_new(j, mem_printf("%s/backup.key", j->c->directory));
    note_if_new(j, mem_printf(KEELSON_ENCRYPTION_FILE, j->c->directory));
    note_if_new(j, mem_slice_dup(json_string_at(j->handover, "encryption.path")));

    const int rv = handover_take_encryption(j->handover, j->c, reterr);
    return rv == 0 ? backup_key_take(j->handover, j->c, reterr) : rv;
}

/* The settings and the keys may have changed since the token was made. */
static int check_files(const struct joining *j, struct err *reterr)
{
    const int rv = handover_check_needed_files(j->c, reterr);
    return rv == 0 ? current_keys_check(j->c, json_string_at(j->handover, "encryption.text"), reterr) : rv;
}

static int check_with_masters(struct joining *j, struct api *a, struct err *reterr)
{
    if (epoch_of(slice_str(j->c->id)) < j->epoch)
        return err_set(reterr, ERR_CONFLICT,
                       "--token is from before the cluster was recovered or restored: create a new one with keelson "
                       "token --master");
    int rv = install_learn_masters(a, j->c, reterr);
    if (rv == 0)
        rv = take_name(j, reterr);
    if (rv == 0 && !j->c->host.witness)
        rv = take_keys(j, reterr);
    if (rv == 0)
        rv = configure_join(a, &j->given, j->c, reterr);
    if (rv == 0 && !j->c->host.witness)
        rv = check_files(j, reterr);
    return rv == 0 ? rotation_join(a, j->c, buf_slice(&j->ca), reterr) : rv;
}

/* Keeps the data of a retired store, under a name that no store uses. Its successor needs a new ID. */
static int set_store_aside(struct cluster *c, struct err *reterr)
{
    uint64_t id;
    SCOPED_TEXT char *store = own_store_path(c), *aside = mem_printf("%s.retired.%s", store, c->members[0].store_id);
    int rv = random_bytes(&id, sizeof id, reterr);
    if (rv == 0)
        rv = rejoin_stop(c, reterr);
    if (rv == 0 && access(store, F_OK) == 0) {
        rv = file_rename(store, aside, reterr);
        if (rv == 0)
            (void)printf("the previous store is kept in %s (remove it once you have checked that no data is missing)\n",
                         aside);
    }
    if (rv == 0)
        (void)snprintf(c->members[0].store_id, sizeof c->members[0].store_id, "%016" PRIx64, id);
    return rv;
}

static int prepare_master(struct joining *j, struct api *a, struct err *reterr)
{
    char own[80], *others = mem_strdup(j->c->host.apiservers);
    ip_host_port(slice_str(j->c->members[0].address), 6443, own, sizeof own);
    (void)snprintf(j->c->host.apiservers, sizeof j->c->host.apiservers, "%s,%s", own, others); /* it will serve soon */
    mem_free(others);
    int rv = front_proxy_make(j->c, reterr);
    if (rv == 0 && j->c->nodes > 0)
        rv = rejoin_pod_range(a, j->c, reterr);
    return rv;
}

/* Only an administrator may read the masters' addresses. A witness deletes those credentials right afterwards. */
static int join_store(struct joining *j, bool is_retired, struct err *reterr)
{
    static const struct leaf admin = {"admin", "kubernetes-admin", "system:masters", NULL, "ca", false, true};
    struct cluster *c = j->c;
    int rv = take_cas(j, reterr);
    if (rv == 0 && c->host.witness)
        rv = leaf_issue(c, &admin, reterr);
    struct api *a = j->api = rv == 0 ? cluster_api(c, "admin", j->address, 0, reterr) : NULL;
    if (rv == 0)
        rv = a == NULL ? ERR_TLS : check_with_masters(j, a, reterr);
    if (rv == 0 && !is_retired)
        rv = install_check_proxy_port(c, reterr);
    if (rv == 0)
        rv = c->host.witness ? reserved_publish(a, c, reterr) : prepare_master(j, a, reterr);
    if (rv == 0 && is_retired)
        rv = set_store_aside(c, reterr);
    if (c->host.witness) {
        state_remove(c, "pki/ca.key");
        state_remove(c, "pki/admin.crt");
        state_remove(c, "pki/admin.key");
    }
    return rv;
}

/* Only once cluster.json exists, because a reserved address keeps the host from joining as a node.
 * The supervisor publishes the same until it succeeds. */
static int publish_master(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    const int rv = a == NULL ? ERR_TLS : install_warn_of_refusal(permissions_publish(a, c, reterr), reterr);
    if (rv == 0)
        kubelets_advise(a, c);
    return rv;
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

/* After one rotation, the cross certificate shows it too, also to a host that has no record of the first CA. */
static int check_origin(struct joining *j, const struct buf *own_ca, struct err *reterr)
{
    char first[PKI_HASH_TEXT];
    lineage_read(j->c, first);
    if (first[0] != '\0' && strcmp(first, j->first_ca) == 0)
        return 0;

    const int rv = fetch_cas(j, own_ca->data, reterr);
    if (rv != ERR_TLS) /* a timeout says nothing about the cluster */
        return rv;
    return err_set(reterr, ERR_EXISTS,
                   "this host belongs to another cluster: keelson down removes it from there and deletes its data");
}

/* Sets j->ca and j->is_revoked. */
static int same_cluster(struct joining *j, struct err *reterr)
{
    SCOPED(buf_release) struct buf own = {0};
    struct slice unused;
    int rv = pki_read(j->c, "ca.crt", &own, reterr);
    const bool knows_ca = rv == 0 && find_hashed(j, &own, &unused);
    if (rv == 0)
        rv = knows_ca ? fetch_cas(j, own.data, reterr) : find_ca(j, reterr);
    if (!knows_ca && rv == 0)
        rv = check_origin(j, &own, reterr);
    j->is_revoked = rv == 0 && lineage_is_revoked(j->c, buf_slice(&j->ca));
    if (knows_ca && rv != 0) { /* a master without a quorum cannot read cluster-info */
        buf_reset(&j->ca);
        buf_append_slice(&j->ca, buf_slice(&own));
        rv = 0;
    }
    return rv;
}

static int check_epoch(struct joining *j, struct slice ca, struct err *reterr)
{
    struct api *a = api_open(&(struct api_options){.address = j->address, .ca = ca.data});
    SCOPED(buf_release) struct buf id = {0};
    const int status = api_probe(a, "/readyz?store-id", &id, reterr);
    const bool is_known = status == 200 && id.size == sizeof j->c->id - 1;
    const uint64_t own = cluster_has_store(j->c) ? epoch_of(slice_str(j->c->id)) : 0;
    int rv = MIN(status, 0);
    j->epoch = is_known ? epoch_of(buf_slice(&id)) : 0;
    const uint64_t newest = MAX(own, epoch_seen(j->c));
    if (is_known && j->epoch < newest && !epoch_corrects(j->epoch, newest))
        rv = err_set(reterr, ERR_CONFLICT,
                     "the master at %s is obsolete: this host knows a later recovery or restore of the cluster. Use "
                     "the command that keelson token prints on a current master",
                     j->address);
    return rv;
}

static int refuse_keys_on_node(const struct cluster *c, struct err *reterr)
{
    const char *key = cluster_has_store(c) ? NULL : keys_find_private(c);
    if (key == NULL)
        return 0;
    return err_set(reterr, ERR_EXISTS, "a node must not have %s/pki/%s: move it away, and run this again", c->directory,
                   key);
}

/* If a key cannot be removed, the record of the command stays for keelson down. */
static void abandon(const struct joining *j, bool owns_leaves)
{
    const struct cluster *c = j->c;
    SCOPED(buf_release) struct buf path = {0};
    for (struct slice rest = buf_slice(&j->new_files); list_next(&rest, &path);)
        (void)unlink(path.data); /* it may not have been written */

    const int rv = owns_leaves ? keys_remove_issued(c, NULL) : 0;
    if (keys_remove_provisional(c, NULL) == 0 && rv == 0)
        unfinished_end(c);
}

static int with_token(struct joining *j, bool is_installed, struct err *reterr)
{
    struct cluster *c = j->c;
    const bool has_placed_keys = keys_find_private(c) != NULL;
    int rv = is_installed ? 0 : refuse_keys_on_node(c, reterr);
    if (rv == 0)
        rv = find_ca(j, reterr);
    if (rv == 0)
        rv = check_epoch(j, buf_slice(&j->ca), reterr);
    if (rv == 0 && !is_installed) /* so that keelson down finds the keys */
        rv = unfinished_begin(c, "join", reterr);
    if (rv == 0)
        rv = save_ca(j, reterr);
    const bool owns_leaves = rv == 0 || !has_placed_keys;
    if (rv == 0 && !is_installed) /* an interrupted join may have had another role */
        rv = keys_remove_issued(c, reterr);
    if (rv == 0 && is_installed && !cluster_has_store(c))
        rv = rejoin_stop(c, reterr);
    if (rv == 0)
        rv = cluster_has_store(c) ? join_store(j, is_installed, reterr) : join_node(j, reterr);
    if (rv == 0)
        rv = check_claim_age(j, reterr);
    if (rv != 0 && j->api != NULL)
        claim_release(j->api, c);
    if (rv != 0 && !is_installed)
        abandon(j, owns_leaves);
    if (rv == 0)
        rv = unfinished_begin(c, "join", reterr);
    if (rv == 0)
        rv = cluster_has_master(c) ? files_make(c, reterr) : cluster_save(c, reterr);
    if (rv == 0)
        rv = install_reset_balancer(c, j->epoch, reterr);
    if (rv == 0)
        rv = install_start(c, reterr);
    return rv == 0 && cluster_has_master(c) ? publish_master(c, reterr) : rv;
}

static int take_new_address(const struct install_options *o, struct joining *j, struct err *reterr)
{
    const char *old = j->c->members[0].address;
    if (o->address == NULL && !install_has_address(old))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "this host no longer has its address %s: give the new one with --address", old);
    (void)snprintf(j->from, sizeof j->from, "%s", old);
    const int rv = o->address == NULL ? 0 : install_set_address(j->c, o->address, reterr);
    if (rv != 1)
        j->from[0] = '\0';
    return MIN(rv, 0);
}

static int check_master(struct joining *j, struct err *reterr)
{
    struct cluster *c = j->c;
    const uint64_t own = epoch_of(slice_str(c->id));
    int rv = same_cluster(j, reterr);
    if (rv == 0)
        rv = check_epoch(j, buf_slice(&j->ca), reterr);
    if (rv != 0 || !cluster_has_store(c))
        return rv;
    if (j->epoch > own || epoch_corrects(j->epoch, own))
        retirement_record(c, RETIREMENT_OBSOLETE);
    else if (j->is_revoked) /* a rotation includes all members */
        retirement_record(c, RETIREMENT_REMOVED);
    return rv;
}

/* Sets j->api to the master of the command, or else to a ready one that the interrupted join has learned. */
static int find_master(struct joining *j, struct err *reterr)
{
    const char *identity = cluster_has_master(j->c) ? "admin" : "node",
               *all = j->address[0] != '\0' ? j->address : j->c->host.apiservers;
    for (const uint64_t end_ms = monotonic_ms() + MASTERS_MS; monotonic_ms() < end_ms; sleep_ms(AGAIN_MS)) {
        for (struct slice rest = slice_str(all); rest.size > 0;) {
            SCOPED_TEXT char *address = mem_slice_dup(slice_cut(&rest, ','));
            if (api_probe(cluster_api(j->c, identity, address, PROBE_MS, reterr), "/readyz", NULL, reterr) == 200)
                j->api = cluster_api(j->c, identity, address, 0, reterr);
            if (j->api != NULL)
                return 0;
        }
    }
    return err_set(reterr, ERR_UNAVAILABLE,
                   "no master is ready at %.200s: use the command that keelson token prints on one that is", all);
}

/* Since the interruption, another host may have taken the name, and the keys may have changed. A store that has been a
 * member is not held up, because the quorum may need it. */
static int check_resumed(struct joining *j, struct err *reterr)
{
    struct cluster *c = j->c;
    struct own_store own = {0};
    if (cluster_has_store(c))
        own_store_read(c, &own);
    if (c->exists || !unfinished_is(c, "join") || install_is_founder(c) || own.members.count > 0 || j->from[0] != '\0')
        return 0;
    if (c->host.witness) /* it has no credentials for the API */
        return names_check_master(c, reterr);

    int rv = find_master(j, reterr);
    if (rv == 0 && c->nodes > 0) /* so that only another host can renew the Node's Lease */
        rv = member_end(c, plan_find(c, "node"), SIGTERM, false, reterr);
    if (rv == 0)
        rv = take_name(j, reterr);
    if (rv == 0 && cluster_has_master(c))
        rv = current_keys_check(c, SLICE(""), reterr);
    if (rv != 0 && j->api != NULL)
        claim_release(j->api, c);
    return rv;
}

static int resume(struct joining *j, struct err *reterr)
{
    const struct rejoin_options o = {j->address[0] != '\0' ? j->address : NULL, j->epoch,
                                     j->from[0] != '\0' ? j->from : NULL};
    (void)printf("this host has already joined\n");
    const int rv = check_resumed(j, reterr);
    return rv == 0 ? rejoin(j->c, &o, reterr) : rv;
}

/* A join that was interrupted after its store became a member still has its claim. */
static void release_name(struct joining *j)
{
    if (j->api == NULL && cluster_has_master(j->c) && !j->c->exists)
        j->api = cluster_admin(j->c, NULL);
    if (j->api != NULL)
        claim_release(j->api, j->c);
}

static int join_installed(const struct install_options *o, struct joining *j, struct err *reterr)
{
    struct cluster *c = j->c;
    const bool has_token = j->address[0] != '\0', locked_out = is_locked_out(c);
    int rv = retirement_known(c) == RETIREMENT_NONE ? unfinished_refuse(c, "join", reterr) : 0;
    if (rv == 0)
        rv = take_new_address(o, j, reterr);
    if (rv == 0 && has_token && !locked_out)
        rv = check_master(j, reterr);
    if (rv != 0)
        return rv;
    const enum retirement standing = retirement_check(c);
    if (standing == RETIREMENT_NONE && !locked_out && !j->is_revoked)
        return resume(j, reterr);

    const char *why = standing != RETIREMENT_NONE ? retirement_text(standing)
                      : locked_out ? "has already joined, but its certificates have expired or are not valid yet"
                                   : "has already joined, but the cluster no longer trusts the CA of its certificates";
    if (!has_token)
        return err_set(reterr, ERR_CONFLICT, "this host %s: use the command that keelson token%s prints on a master",
                       why, locked_out ? "" : " --master");
    (void)printf("this host %s\n", why);
    return with_token(j, true, reterr);
}

static int join(const struct install_options *o, struct joining *j, struct err *reterr)
{
    struct cluster *c = j->c;
    int rv = install_begin(o, c, reterr);
    if (rv >= 0)
        rv = rv == 1 ? join_installed(o, j, reterr) : with_token(j, false, reterr);
    if (rv != 0)
        return rv;

    release_name(j);
    c->exists |= !install_is_founder(c); /* only keelson init completes a founder */
    rv = cluster_save(c, reterr);
    if (rv == 0)
        unfinished_end(c);
    return rv;
}

static int take_token(const char *text, const struct install_options *o, struct joining *j, struct err *reterr)
{
    const int rv = token_parse(text, &j->token, reterr);
    if (rv != 0 || (o->master || o->witness) == (j->token.key[0] != '\0'))
        return rv;
    return err_set(reterr, ERR_BAD_REQUEST,
                   o->master || o->witness
                       ? "--token is a node's token: create one for a master with keelson token --master"
                       : "--token is a master's token: add --master or --witness, or use a node's token");
}

static bool has_cluster(const char *directory)
{
    struct cluster c = {0};
    return cluster_load(directory, &c, NULL) != ERR_NOT_FOUND;
}

int keelson_join(struct keelson_args a)
{
    struct install_options o = {.moves = true};
    struct cluster c = {0};
    struct joining j = {.c = &c, .hash = "", .given = {.joins = true}};
    const char *token = "";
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
        {0},
    };
    struct flags_result result;
    struct err err;
    if (configure_take_flags(a, flags, &j.given, &o, &result, &err) < 0)
        return complain_flags(&err);
    const bool pods = o.node;
    const bool one = result.argument_count == 1 && strncmp(j.hash, "sha256:", 7) == 0;
    const bool none = result.argument_count == 0 && token[0] == '\0' && j.hash[0] == '\0' && has_cluster(o.directory);
    int rv = one ? take_url(result.arguments[0], j.address, sizeof j.address, &err) : 0;
    flags_release(&result);
    if (!one && !none)
        return complain_usage(KEELSON_JOIN_USAGE);
    j.hash += one ? 7 : 0;
    o.master |= none && pods;
    o.node = pods || (one && !o.master && !o.witness);
    o.ipv6 = j.address[0] == '[';
    if (rv == 0 && o.witness && (o.master || pods))
        rv = err_set(&err, ERR_BAD_REQUEST, "--witness cannot be combined with --master or --pods");
    if (rv == 0 && one)
        rv = take_token(token, &o, &j, &err);
    j.d = json_doc_new();
    if (rv == 0)
        rv = join(&o, &j, &err);
    api_close(j.api);
    json_doc_free(j.d);
    buf_release(&j.new_files);
    buf_release(&j.ca);
    config_release(&j.given);
    if (rv != 0)
        return complain(&err);
    (void)printf("joined: %s is a %s\n", c.host.name,
                 c.host.witness            ? "witness"
                 : !cluster_has_master(&c) ? "node"
                 : c.nodes == 0            ? "master"
                                           : "master that runs pods");
    return 0;
}
