/* Publishes what other hosts need to join: permissions, the CA and tokens. init, token, recover, restore and CA
 * rotation call it. */
#include "common/base.h"
#include "tools/keelson/install/install.h"

#include <stdio.h>
#include <time.h>

#include "common/crypto/pki_request.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/install/token.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/install/names.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/pki/lineage.h"

#define VIRTUAL_ADDRESS_WAIT_MS 60000 /* longer than its longest Lease */
#define RBAC "/apis/rbac.authorization.k8s.io/v1/"
#define ROLE_OF "\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"ClusterRole\",\"name\":"
#define GROUP "\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"Group\",\"name\":"
#define BINDING(name, role, group)                                                                                     \
    {RBAC "clusterrolebindings",                                                                                       \
     "{\"metadata\":{\"name\":\"" name "\"}," ROLE_OF "\"" role "\"}," GROUP "\"" group "\"}]}"}

/* The permissions of joining hosts, and of nodes afterwards. */
static const struct permission {
    const char *path, *object;
} permissions[] = {
    BINDING("keelson:nodes-ask-for-certificates", "system:node-bootstrapper", "system:bootstrappers:keelson:nodes"),
    BINDING("keelson:nodes-get-certificates", "system:certificates.k8s.io:certificatesigningrequests:nodeclient",
            "system:bootstrappers:keelson:nodes"),
    {RBAC "clusterroles", "{\"metadata\":{\"name\":\"keelson:node-server\"},\"rules\":[{\"apiGroups\":["
                          "\"certificates.k8s.io\"],\"resources\":[\"certificatesigningrequests/selfnodeserver\"],"
                          "\"verbs\":[\"create\"]}]}"},
    BINDING("keelson:nodes-serve", "keelson:node-server", "system:nodes"),
    /* Each host's API load balancer reads the masters' addresses. */
    {RBAC "namespaces/default/roles",
     "{\"metadata\":{\"name\":\"keelson:masters\"},\"rules\":[{\"apiGroups\":[\"\"],"
     "\"resources\":[\"endpoints\"],\"resourceNames\":[\"kubernetes\"],\"verbs\":[\"get\"]}]}"},
    {RBAC "namespaces/default/rolebindings",
     "{\"metadata\":{\"name\":\"keelson:masters\"},\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
     "\"Role\",\"name\":\"keelson:masters\"},\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
     "\"User\",\"name\":\"keelson-balance\"}]}"},
};

/* An administrator may withdraw these two. A move from kubeadm omits them, because that cluster has its own. */
static const struct permission renewal =
    BINDING("keelson:nodes-renew-certificates", "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient",
            "system:nodes");
static const struct permission discovery[] = {
    {RBAC "namespaces/kube-public/roles",
     "{\"metadata\":{\"name\":\"keelson:cluster-info\"},\"rules\":[{\"apiGroups\":["
     "\"\"],\"resources\":[\"configmaps\"],\"resourceNames\":[\"cluster-info\"],"
     "\"verbs\":[\"get\"]}]}"},
    {RBAC "namespaces/kube-public/rolebindings",
     "{\"metadata\":{\"name\":\"keelson:cluster-info\"},\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\","
     "\"kind\":"
     "\"Role\",\"name\":\"keelson:cluster-info\"},\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
     "\"User\",\"name\":\"system:anonymous\"}]}"},
};

/* Joining hosts read the CA from cluster-info without credentials, as with kubeadm. */
int install_publish_ca(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map = json_new_object(d);
    SCOPED(buf_release) struct buf ca = {0}, kubeconfig = {0};
    char address[320];
    plan_public_endpoint(c, address, sizeof address);
    int rv = pki_read(c, "ca.crt", &ca, reterr);
    buf_printf(&kubeconfig,
               "apiVersion: v1\nkind: Config\nclusters:\n- name: \"\"\n  cluster:\n    server: https://%s\n", address);
    if (rv == 0)
        plan_ca_line(buf_slice(&ca), &kubeconfig);
    json_set_str(d, json_ensure_object(d, map, "metadata"), "name", "cluster-info");
    json_set_string(d, json_ensure_object(d, map, "data"), "kubeconfig", buf_slice(&kubeconfig));
    char first[PKI_HASH_TEXT];
    lineage_read(c, first);
    json_set_str(d, json_ensure_object(d, map, "metadata.annotations"), LINEAGE_ANNOTATION, first);
    if (rv == 0)
        rv = api_ensure(a, "/api/v1/namespaces/kube-public/configmaps", map, reterr);
    return rv;
}

static void warn_of_grant(const struct json *created)
{
    const struct slice namespace = json_string_at(created, "metadata.namespace");
    const struct slice subject = json_string_at(json_element(json_get(created, "subjects"), 0), "name");
    (void)fprintf(stderr, "keelson: warning: the new %.*s %.*s%s%.*s grants %s what joining hosts need\n",
                  SLICE_ARGS(json_string_at(created, "kind")), SLICE_ARGS(namespace), namespace.size > 0 ? "/" : "",
                  SLICE_ARGS(json_string_at(created, "metadata.name")),
                  subject.size > 0 ? subject.data : "its subjects");
}

/* `warns`: an administrator may have withdrawn the permission. */
static int grant(struct api *a, const struct permission *p, bool warns, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object, *created = NULL;
    int status = json_parse(d, slice_str(p->object), &object, reterr);
    if (status == 0)
        status = api_create(a, p->path, object, d, &created, reterr);

    if (status == 201 && warns)
        warn_of_grant(created);
    return status == 409 ? 0 : api_result(status, reterr);
}

static int grant_to_nodes(struct api *a, const struct cluster *c, bool warns, struct err *reterr)
{
    int rv = permissions_publish(a, c, reterr); /* before nodes may ask for server certificates */
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(permissions); i++)
        rv = grant(a, &permissions[i], warns, reterr);
    return rv;
}

int install_publish_permissions(struct api *a, const struct cluster *c, struct err *reterr)
{
    return grant_to_nodes(a, c, false, reterr);
}

int install_print_join(struct api *a, const struct cluster *c, bool master, unsigned valid_s, struct err *reterr)
{
    struct join_token token;
    SCOPED(buf_release) struct buf ca = {0}, text = {0};
    char hash[PKI_HASH_TEXT], address[320];
    plan_public_endpoint(c, address, sizeof address);
    int rv = pki_read(c, "ca.crt", &ca, reterr);
    if (rv == 0)
        rv = pki_key_hash(buf_slice(&ca), hash, reterr);
    if (rv == 0)
        rv = token_create(a, c, master, valid_s, &token, reterr);
    if (rv == 0) {
        token_print(&token, &text);
        const bool implied = master || strcmp(c->pod_network, POD_NETWORK_DEFAULT) ==
                                           0; /* a master takes the mode from the existing masters */
        (void)printf("  keelson join https://%s --token %s --ca-hash sha256:%s%s%s%s\n", address, text.data, hash,
                     implied ? "" : " --pod-network ", implied ? "" : c->pod_network, master ? " --master" : "");
    }
    return rv;
}

/* The join commands name the virtual address. After a restore or a recovery, this master takes it only when the Lease
 * of a lost one has expired. The cluster works without it, so a timeout is only a warning. */
static int await_virtual_address(const struct cluster *c, struct err *reterr)
{
    struct err why;
    (void)printf("waiting for the virtual address\n");
    (void)fflush(stdout);

    const int rv = wait_virtual_address(c, VIRTUAL_ADDRESS_WAIT_MS, &why);
    if (rv == 0)
        return 0;
    if (rv == ERR_CANCELED)
        return err_set(reterr, rv, "%s", why.message);

    (void)fprintf(stderr, "keelson: warning: the virtual address does not respond (see keelson logs keeper): %s\n",
                  why.message);
    return 0;
}

/* A cluster that was set up before, as after a restore, gets only what the next joins need. The role that tells it from
 * a new one is one that no cluster can do without. `renewal` precedes it, because the setup may be interrupted. */
static int publish_all_permissions(struct api *a, const struct cluster *c, struct err *reterr)
{
    const int status = api_text(a, RBAC "namespaces/default/roles/keelson:masters", NULL, reterr);
    const bool is_new = status == 404;
    int rv = is_new ? grant(a, &renewal, false, reterr) : api_result(status, reterr);

    if (rv == 0)
        rv = grant_to_nodes(a, c, !is_new, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(discovery); i++)
        rv = grant(a, &discovery[i], !is_new, reterr);
    return rv;
}

static int publish_cluster(struct api *a, const struct cluster *c, bool is_repair, struct err *reterr)
{
    int rv = is_repair ? names_free_former(a, c, reterr) : 0;
    const bool awaits_join = rv == ERR_EXISTS; /* which may need the other writes */
    if (rv == 0 || awaits_join)
        rv = publish_all_permissions(a, c, reterr);
    if (rv == 0)
        rv = install_publish_ca(a, c, reterr);
    if (rv == 0 && awaits_join)
        rv =
            err_set(reterr, ERR_UNAVAILABLE, "a former master's names stay reserved while a host joins under its name");
    if (rv == 0)
        state_remove(c, UNPUBLISHED_FILE);
    return rv;
}

/* The pods of a webhook may wait for the node that the rest of the command starts. */
static int publish_or_defer(struct api *a, const struct cluster *c, bool is_repair, struct err *reterr)
{
    const int rv = publish_cluster(a, c, is_repair, reterr);
    if (rv == 0 || !is_repair || install_warn_of_refusal(rv, reterr) != 0)
        return rv;

    (void)fprintf(stderr,
                  "It then also creates the bindings for cluster-info and for new nodes' certificates again, if "
                  "you had deleted them\n");
    return state_write(c, UNPUBLISHED_FILE, SLICE(""), reterr);
}

/* A further recovery must first read the names that this task removes. */
int64_t install_unpublished_due_s(const struct cluster *c)
{
    return state_exists(c, UNPUBLISHED_FILE) && !unfinished_is(c, "recover") ? time(NULL) : 0;
}

int install_unpublished_run(const struct cluster *c, struct err *reterr)
{
    if (install_unpublished_due_s(c) == 0) /* a retry does not ask for that */
        return 0;

    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : publish_cluster(a, c, true, reterr);
}

/* A webhook whose pods cannot run yet refuses the tokens, but the repaired cluster works without them. */
static int print_joins(struct api *a, const struct cluster *c, bool is_repair, struct err *reterr)
{
    (void)printf("With three masters, the cluster survives the loss of one. To add a master, run this on it within an "
                 "hour:\n");
    int rv = install_print_join(a, c, true, TOKEN_MASTER_S, reterr);
    if (rv == 0) {
        (void)printf("To add a node, run this on it within a day:\n");
        rv = install_print_join(a, c, false, TOKEN_NODE_S, reterr);
    }
    if (rv != ERR_UNAVAILABLE || !is_repair) /* the code of a refusal */
        return rv;

    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "keelson: warning: the cluster runs, but has refused a token: %s\n"
                  "Once it accepts one, keelson token --master and keelson token print the commands\n",
                  reterr->message);
    return 0;
}

int install_finish(struct cluster *c, bool is_repair, struct err *reterr)
{
    const bool first = !c->exists;
    char key[SEALED_KEY_TEXT];
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    int rv = a == NULL ? ERR_TLS : publish_or_defer(a, c, is_repair, reterr);
    if (rv == 0)
        rv = install_await_masters(a, reterr);
    if (rv == 0 && c->nodes > 0 && c->host.pod_cidr[0] == '\0') {
        rv = install_claim_pods(a, c, reterr);
        if (rv == 0)
            rv = cluster_save(c, reterr);
        if (rv == 0)
            rv = install_start_node(c, reterr);
    }
    if (rv == 0 && c->virtual_address[0] != '\0' && !c->host.trial)
        rv = await_virtual_address(c, reterr);
    if (rv == 0)
        rv = backup_key_make(c, key, reterr);
    if (rv == 0) {
        char own[80];
        ip_host_port(slice_str(c->members[0].address), 6443, own, sizeof own);
        (void)printf("ready: https://%s\nexport KUBECONFIG=%s/admin.kubeconfig\n\n", own, c->directory);
        if (first)
            (void)printf("Restoring a backup requires this key, which is in %s/backup.key but in no backup. Keep a "
                         "copy off this host:\n  %s\n\n",
                         c->directory, key);
        (void)fflush(stdout); /* once `exists` is saved, no run prints the key again */
        c->exists = true;
        rv = cluster_save(c, reterr);
    }
    if (rv == 0)
        rv = print_joins(a, c, is_repair, reterr);
    if (rv == 0)
        kubelets_advise(a, c);
    return rv;
}
