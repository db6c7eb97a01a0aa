/* keelson init makes this host the first master of a new cluster, and resumes if it is run again after an
 * interruption. keelson token prints the command that joins another host. */
#include "common/base.h"
#include "tools/keelson/balancer/address.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/pki/backup_key.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/token.h"

#include <stdio.h>

#include "common/process/flags.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/generated.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/membership/clocks.h"

static int create(struct cluster *c, struct err *reterr)
{
    int rv = c->virtual_address[0] == '\0' ? 0 : virtual_address_is_free(c->virtual_address, reterr);
    if (rv == 0)
        rv = backup_key_retire(c, reterr);
    if (rv != 0)
        return rv;
    ip_host_port(slice_str(c->members[0].address), 6443, c->host.apiservers, sizeof c->host.apiservers);
    (void)printf("creating the cluster's CAs\n");
    rv = certificates_make(c, reterr);
    if (rv == 0)
        rv = front_proxy_make(c, reterr);
    if (rv == 0)
        rv = generated_write(c, reterr);
    return rv == 0 ? files_make(c, reterr) : rv;
}

static int init(const struct install_options *o, struct err *reterr)
{
    struct cluster c = {0};
    int rv = install_begin(o, &c, reterr);
    if (rv == 1 && (!cluster_has_master(&c) || c.host.stores[0] != '\0'))
        return err_set(reterr, ERR_EXISTS, "this host has already joined a cluster (%s)", c.directory);
    if (rv == 1)
        (void)printf("resuming the installation in %s\n", c.directory);
    if (rv == 0 && config_value(o->config, setting_find("nodeLoadBalancer")) == NULL)
        c.node_load_balancer = true; /* it opens ports, so it is off in a cluster that nobody has set it for */
    if (rv == 0)
        rv = create(&c, reterr);
    if (rv >= 0)
        rv = install_start(&c, reterr);
    return rv == 0 ? install_finish(&c, false, reterr) : rv;
}

int keelson_init(struct keelson_args a)
{
    static const struct flag none[] = {{0}};
    struct install_options o = {.master = true};
    struct config given = {0};
    struct flags_result result;
    struct err err;
    if (configure_take_flags(a, none, &given, &o, &result, &err) < 0)
        return complain_flags(&err);
    const int code = result.argument_count > 0 ? complain_usage(KEELSON_INIT_USAGE)
                     : init(&o, &err) != 0     ? complain(&err)
                                               : 0;
    flags_release(&result);
    config_release(&given);
    return code;
}

int keelson_token(struct keelson_args a)
{
    const char *directory = environment_directory_or(KEELSON_STATE_DIR);
    bool master = false;
    unsigned valid_ms = FLAG_MS_NONE;
    const struct flag flags[] = {
        {.name = "master",
         .type = FLAG_BOOL,
         .target = &master,
         .help = "create a token for a master or a witness instead of a node"},
        {.name = "valid",
         .type = FLAG_MS,
         .target = &valid_ms,
         .help = "validity of the token; default: 24h for a node, 1h for a master"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "state directory of this host"},
        {0},
    };
    struct cluster c = {0};
    struct err err;
    int rv = cluster_open(a, flags, KEELSON_TOKEN_USAGE, &directory, &c, NULL);
    if (rv >= 0)
        return rv;
    clocks_warn(&c);
    struct api *api = c.installed && cluster_has_master(&c) ? cluster_admin(&c, NULL) : NULL;
    rv = api == NULL ? err_set(&err, ERR_BAD_REQUEST,
                               "run keelson token on a master that was installed with keelson init or join --master")
                     : install_print_join(api, &c, master,
                                          valid_ms > 0 && valid_ms != FLAG_MS_NONE ? valid_ms / 1000
                                          : master                                 ? TOKEN_MASTER_S
                                                                                   : TOKEN_NODE_S,
                                          &err);
    api_close(api);
    return rv == 0 ? 0 : complain(&err);
}
