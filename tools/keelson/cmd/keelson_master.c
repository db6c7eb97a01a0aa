/* keelson master: lists the masters, or removes one permanently. */
#include "common/base.h"
#include "tools/keelson/install/keelson_identities.h"
#include "tools/keelson/install/keelson_install.h"
#include "tools/keelson/cluster/keelson_members.h"

#include <stdio.h>

#include "common/crypto/tls.h"
#include "tools/keelson/cmd/keelson_commands.h"

void members_print(const struct members_state *s)
{
    size_t width = 22;
    for (size_t i = 0; i < s->count; i++)
        width = MAX(width, strlen(s->list[i].address)); /* IPv6 addresses are longer */
    (void)printf("%-20s %-*s %-10s %8s\n", "MASTER", (int)width, "STORE", "ROLE", "BEHIND");
    for (size_t i = 0; i < s->count; i++) {
        const struct member_state *m = &s->list[i];
        char lag[24] = "-";
        if (m->responds)
            (void)snprintf(lag, sizeof lag, "%llu", (unsigned long long)m->lag);
        (void)printf("%-20s %-*s %-10s %8s\n", m->name, (int)width, m->address, member_role(m), lag);
    }
    if (member_needed(s) != NULL)
        (void)printf("writes are blocked until %s is back: only that master has the latest entries\n",
                     member_needed(s));
}

/* Users know masters by their host names. Only the member ID distinguishes two with the same name. */
static const struct member_state *find(const struct members_state *s, const char *name)
{
    for (size_t i = 0; i < s->count; i++)
        if (strcmp(s->list[i].name, name) == 0)
            return &s->list[i];
    return NULL;
}

/* Nodes keep a tunnel to each master in this ConfigMap (netproxy/routes/routes.c). The keys are IPv4 addresses. */
static void remove_tunnel(const struct cluster *c, const struct member_state *m)
{
    char address[sizeof m->address];
    struct tls *tls;
    struct err err;
    struct api *a = install_admin(c, &tls, &err);
    struct json_doc *d = json_doc_new();
    struct json *patch = json_new_object(d), *response;
    (void)snprintf(address, sizeof address, "%.*s", (int)strcspn(m->address, ":"), m->address);
    json_set(d, json_ensure_object(d, patch, "data"), address, json_new_null(d));
    const int status = a == NULL ? ERR_TLS
                                 : api_request(a, "PATCH", "/api/v1/namespaces/kube-system/configmaps/keelson-masters",
                                               patch, d, &response, &err);
    if (status != 200 && status != 404)
        (void)fprintf(stderr,
                      "keelson: cannot remove %s from the ConfigMap kube-system/keelson-masters, so nodes keep their "
                      "tunnel to it: %s\n",
                      address, err.message);
    json_doc_free(d);
    api_close(a);
    tls_unref(tls);
}

/* Otherwise the host could not join again as a node. */
static void release_address(const struct cluster *c, const char *name)
{
    struct tls *tls;
    struct err err;
    struct api *a = install_admin(c, &tls, &err);
    if (a == NULL || reserved_remove(a, name, &err) != 0)
        (void)fprintf(stderr, "keelson: cannot remove %s from the ConfigMap kube-system/" HOST_RESERVED_NAMES ": %s\n",
                      name, err.message);
    api_close(a);
    tls_unref(tls);
}

static int remove_one(const struct cluster *c, const struct members_state *s, const char *name)
{
    const struct member_state *m = find(s, name);
    struct err err;
    if (m == NULL) {
        (void)fprintf(stderr, "keelson: there is no master %s: keelson master list shows the masters\n", name);
        return 1;
    }
    if (strcmp(name, c->host) == 0) {
        (void)fprintf(
            stderr, "keelson: %s is this host: run this command on another master, then run keelson down here\n", name);
        return 1;
    }
    if (members_remove(c, m->id, &err) != 0)
        return complain(&err);
    if (c->installed && !c->ipv6 && !m->witness)
        remove_tunnel(c, m);
    if (c->installed)
        release_address(c, m->name);
    (void)printf("%s is no longer a master%s\n", name, m->responds ? ": run keelson down there" : "");
    return 0;
}

int keelson_master(struct keelson_args a)
{
    const bool lists = a.argc > 1 && strcmp(a.argv[1], "list") == 0,
               removes = a.argc > 1 && strcmp(a.argv[1], "remove") == 0;
    struct cluster c = {0};
    struct members_state s;
    const char *name = NULL;
    struct err err;
    if (!lists && !removes && a.description == NULL)
        return complain_usage(KEELSON_MASTER_USAGE);
    int rv = cluster_args((struct keelson_args){a.argc - 1, a.argv + 1, a.description}, KEELSON_MASTER_USAGE, &c,
                          removes ? &name : NULL);
    if (rv >= 0)
        return rv;
    if (c.masters == 0 && !(c.witness && lists)) {
        (void)fprintf(stderr, "keelson: this host is not a master: run this command on a master\n");
        return 1;
    }
    if (members_fetch(&c, &s, &err) != 0)
        return complain(&err);
    if (removes)
        return remove_one(&c, &s, name);
    members_print(&s);
    return 0;
}
