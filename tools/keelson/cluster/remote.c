/* Lists the cluster's hosts, and starts a script that reaches them; see remote.h. */
#include "common/base.h"
#include "tools/keelson/cluster/remote.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "tools/keelson/cluster/api.h"
#include "tools/keelson/cluster/files.h"

bool remote_has_flags(const struct inventory_access *access)
{
    return access->user != NULL || access->options != NULL || access->directory != NULL;
}

int remote_check(const struct cluster *c, const struct inventory_access *access, struct err *reterr)
{
    if (access->directory != NULL && access->directory[0] != '/')
        return err_set(reterr, ERR_BAD_REQUEST, "--remote-dir %s: must be an absolute path", access->directory);
    if (c->installed && c->masters == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "this host is not a master: run this command on a master");
    return 0;
}

int remote_inventory(const struct cluster *c, const struct inventory_access *access, bool masters_suffice,
                     struct buf *out, struct err *reterr)
{
    struct members_state masters;
    struct json *nodes = NULL;
    struct tls *tls = NULL;
    if (!c->installed) {
        inventory_of_local(c, out);
        return 0;
    }
    int rv = members_fetch(c, &masters, reterr);
    if (rv != 0)
        return rv;
    struct json_doc *d = json_doc_new();
    struct api *a = cluster_admin(c, &tls, reterr);
    rv = a == NULL ? ERR_TLS : api_result(api_request(a, "GET", "/api/v1/nodes", NULL, d, &nodes, reterr), reterr);
    if (rv != 0 && masters_suffice) {
        (void)fprintf(stderr,
                      "keelson: cannot list the nodes, so only masters are healed; run this again afterwards\n");
        rv = 0;
    }
    if (rv == 0)
        rv = inventory_of_hosts(c, &masters, json_get(nodes, "items"), access, out, reterr);
    json_doc_free(d);
    api_close(a);
    tls_unref(tls);
    return rv;
}

/* The scripts are next to installed programs, and three levels above those of a build. */
int remote_become(const char **argv, struct err *reterr)
{
    struct cluster own = {0}; /* the cluster may run another release than this command */
    int rv = programs_find(&own, reterr);
    if (rv != 0)
        return rv;
    char *installed = mem_printf("%s/%s", own.programs, argv[0]),
         *built = mem_printf("%s/../../../%s", own.programs, argv[0]);
    argv[0] = access(installed, X_OK) != 0 && access(built, X_OK) == 0 ? built : installed;
    if (setenv("KEELSON_BIN", own.programs, 1) == 0)
        (void)execv(argv[0], (char *const *)argv);
    rv = err_set_errno(reterr, errno, "start %s", argv[0]);
    mem_free(installed);
    mem_free(built);
    return rv;
}
