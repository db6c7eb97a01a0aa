/* keelson ingress: starts or stops this host's ingress controller. Its user must be bound to a role that reads
 * Secrets. A master creates the binding itself; another host prints the command for an administrator. After `ingress
 * off`, HAProxy exits once its requests in flight are complete. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/cmd/ingress_check.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/kubelets.h"

#include <stdio.h>
#include <unistd.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "common/kube/ingress_names.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define BINDINGS "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
#define ROLE "keelson:ingress"
#define READY_TRIES 100
#define READY_TRY_MS 100

/* The prefix of the ingress' user name. */
static const char *user_prefix(const struct cluster *c) { return c->own_identities ? HOST_INGRESS : "system:node"; }

/* Does nothing on a host that is not a master, which lacks the permission. */
static int bind_role(const struct cluster *c, bool on, struct err *reterr)
{
    if (!cluster_has_master(c))
        return 0;
    struct api *a = cluster_api(c, "admin", NULL, 0, reterr);
    if (a == NULL)
        return ERR_TLS;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response;
    int rv = 0;
    if (on) {
        SCOPED_TEXT char *body =
            mem_printf("{\"metadata\":{\"name\":\"" ROLE ":%s\"},\"roleRef\":{\"apiGroup\":"
                       "\"rbac.authorization.k8s.io\",\"kind\":\"ClusterRole\",\"name\":\"" ROLE "\"},"
                       "\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":\"User\",\"name\":"
                       "\"%s:%s\"}]}",
                       c->host.name, user_prefix(c), c->host.name);
        rv = api_make(a, BINDINGS, body, reterr);
    } else {
        SCOPED_TEXT char *path = kube_path(BINDINGS "/" ROLE ":%s", c->host.name);
        const struct api_deletion evidence = {.exception =
                                                  "the command revokes this host's binding, whatever it holds"};
        const int status = api_delete(a, path, evidence, d, &response, reterr);
        rv = status == 404 ? 0 : api_result(status, reterr);
    }
    api_close(a);
    return rv;
}

static int await_ready(const struct member *m, struct err *reterr)
{
    int status = 0;
    for (int i = 0; status != 200 && status != ERR_CANCELED && i < READY_TRIES; i++) {
        sleep_ms(i == 0 ? 0 : READY_TRY_MS);
        status = api_probe(api_open_plain(m->address, 10254, 0), "/readyz", NULL, reterr);
    }
    return status == 200 ? 0 : err_wrap(reterr, ERR_TIMEOUT, "ingress is not ready (keelson logs ingress)");
}

/* The HTTP status of a list of Ingresses by the user of the ingress, or an error. */
static int try_list(const struct cluster *c, struct err *reterr)
{
    struct api *a = cluster_api(c, c->own_identities ? "ingress" : "node", NULL, 0, reterr);
    return api_probe(a, "/apis/networking.k8s.io/v1/ingresses?limit=1", NULL, reterr);
}

static int turn_on(struct cluster *c, const struct member *m, struct api *a, struct err *reterr)
{
    int rv = bind_role(c, true, reterr);
    if (rv == 0)
        rv = node_label_set(a, c->host.name, INGRESS_NODE_LABEL, true, reterr);
    c->ingress = true;
    if (rv == 0)
        rv = cluster_save(c, reterr);
    if (rv == 0)
        rv = member_start(c, m, reterr);
    const int status = rv != 0 ? 0 : try_list(c, reterr);
    if (status == 403)
        (void)printf("The ingress controller on this host lacks permissions. Grant them as an administrator:\n  "
                     "kubectl create clusterrolebinding " ROLE ":%s --clusterrole=" ROLE " --user=%s:%s\n",
                     c->host.name, user_prefix(c), c->host.name);
    else if (rv == 0)
        rv = status < 0 ? status : await_ready(m, reterr);
    if (rv == 0 && status == 200)
        (void)printf("serving Ingresses at %s, ports 80 and 443\n", m->address);
    return rv;
}

static int turn_off(struct cluster *c, const struct member *m, struct api *a, struct err *reterr)
{
    int rv = process_end(c, m, "ingress", reterr);
    if (rv != 0)
        return rv;
    haproxies_end(c, m, -1);
    char *state = mem_printf("%s/data/%s/ingress/last-good.pem", c->directory, m->name);
    (void)unlink(state); /* a later `ingress on` must not serve its routes; it may not exist */
    mem_free(state);
    c->ingress = false;
    rv = cluster_save(c, reterr);
    if (rv == 0)
        rv = node_label_set(a, c->host.name, INGRESS_NODE_LABEL, false, reterr);
    if (rv == 0)
        rv = bind_role(c, false, reterr);
    if (rv == 0 && !cluster_has_master(c))
        (void)printf("Revoke its permissions as an administrator:\n  kubectl delete clusterrolebinding " ROLE ":%s\n",
                     c->host.name);
    return rv;
}

static int turn(const char *what, const char *directory)
{
    struct cluster c = {0};
    struct err err;
    if (cluster_check_choice(directory, &err) != 0)
        return complain_flags(&err);

    const int loaded = cluster_load(directory, &c, &err);
    if ((loaded == ERR_NOT_FOUND || (loaded == 0 && c.installed && c.nodes == 0)) && kubelet_is_here()) {
        (void)fputs("keelson: a kubelet runs this host's pods, but keelson's ingress controller needs keelson's agent. "
                    "Run another controller in pods, or replace the kubelet: " AFTER_THE_MOVE "\n",
                    stderr);
        return 1;
    }
    if (loaded < 0)
        return complain(&err);
    cluster_warn(&c);
    const bool on = strcmp(what, "on") == 0;
    const struct member *m = plan_find(&c, "node");
    if (!c.installed || m == NULL) {
        (void)fprintf(
            stderr,
            c.installed
                ? "keelson: the ingress controller needs a host that runs pods, and this one does not\n"
                : "keelson: this command is for installed hosts: create a local cluster with keelson up --ingress\n");
        return 1;
    }
    struct api *api = cluster_api(&c, "node", NULL, 0, &err);
    if (api == NULL)
        return complain(&err);
    const int rv = on ? turn_on(&c, m, api, &err) : turn_off(&c, m, api, &err);
    api_close(api);
    return rv == 0 ? 0 : complain(&err);
}

int keelson_ingress(struct keelson_args a)
{
    struct ingress_check_options o = {0};
    const struct flag flags[] = {
        {.name = "dir", .type = FLAG_TEXT, .target = &o.directory, .help = "directory of the cluster"},
        {.name = "kubeconfig",
         .type = FLAG_TEXT,
         .target = &o.kubeconfig,
         .help = "check: the kubeconfig of any cluster; default: KUBECONFIG, the administrator's of this host, or "
                 "~/.kube/config"},
        {.name = "token",
         .type = FLAG_TEXT,
         .target = &o.token,
         .environment = "KEELSON_TOKEN",
         .help = "check: bearer token to use instead of the kubeconfig's credentials"},
        {0},
    };
    struct flags_result given;
    struct err err;
    if (take_flags(a, flags, &given, &err) < 0)
        return complain_flags(&err);
    const size_t count = given.argument_count;
    const char *what = count > 0 ? given.arguments[0] : "";
    o.path = count == 2 ? given.arguments[1] : NULL;
    flags_release(&given);
    if (strcmp(what, "check") == 0 && (count == 1 || (count == 2 && o.kubeconfig == NULL && o.directory == NULL)))
        return ingress_check(&o);
    if (count != 1 || o.kubeconfig != NULL || (strcmp(what, "on") != 0 && strcmp(what, "off") != 0))
        return complain_usage(KEELSON_INGRESS_USAGE);
    return turn(what, o.directory != NULL ? o.directory : cluster_directory());
}
