/* keelson init makes this host the first master of a new cluster, and resumes if it is run again after an
 * interruption. keelson token prints the command that joins another host. */
#include "common/base.h"
#include "tools/keelson/install/keelson_address.h"
#include "tools/keelson/pki/keelson_certificates.h"
#include "tools/keelson/install/keelson_install.h"
#include "tools/keelson/install/keelson_token.h"

#include <stdio.h>

#include "common/duration.h"
#include "common/process/flags.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "tools/keelson/cluster/keelson_files.h"
#include "tools/keelson/cmd/keelson_commands.h"

int keelson_init(struct keelson_args a)
{
    struct install_options o = {.directory = KEELSON_STATE_DIR, .master = true};
    const char *name = "", *virtual_address = "";
    const char *valid = "8760h", *every = "6h", *command = "";
    bool dual_stack = false;
    const struct flag flags[] = {
        {.name = "certificates-valid",
         .type = FLAG_TEXT,
         .target = &valid,
         .help = "validity of new certificates, such as 2160h; they are renewed automatically after two thirds of it"},
        {.name = "backup-every",
         .type = FLAG_TEXT,
         .target = &every,
         .help = "interval between backups, such as 1h; 0s disables them"},
        {.name = "backup-command",
         .type = FLAG_TEXT,
         .target = &command,
         .help = "command that copies each backup off the host, such as 'rclone copy {} remote:'; {} is replaced by "
                 "the file"},
        {.name = "name", .type = FLAG_TEXT, .target = &name, .help = "DNS name that resolves to all masters"},
        {.name = "virtual-address",
         .type = FLAG_TEXT,
         .target = &virtual_address,
         .help = "unused IPv4 address in the masters' subnet, which one healthy master holds at a time"},
        {.name = "address",
         .type = FLAG_TEXT,
         .target = &o.address,
         .help = "IP address at which other hosts reach this host"},
        {.name = "host",
         .type = FLAG_TEXT,
         .target = &o.host,
         .help = "name of this host's Node; default: the hostname"},
        {.name = "pods", .type = FLAG_BOOL, .target = &o.node, .help = "also run pods on this master"},
        {.name = "pod-network", .type = FLAG_TEXT, .target = &o.pod_network, .help = POD_NETWORK_HELP},
        {.name = "dual-stack",
         .type = FLAG_BOOL,
         .target = &dual_stack,
         .help = "give Services and pods both IPv4 and IPv6 addresses"},
        {.name = "dir", .type = FLAG_TEXT, .target = &o.directory, .help = "state directory of this host"},
        {0},
    };
    struct flags_result result;
    struct cluster c = {0};
    struct err err;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain(&err) + 1;
    const bool stray = result.argument_count > 0 || strlen(name) >= sizeof c.public_name;
    flags_release(&result);
    if (stray)
        return complain_usage(KEELSON_INIT_USAGE);
    const int64_t valid_s = duration_parse_s(valid, CERTIFICATE_S_MAX);
    if (valid_s < CERTIFICATE_S_MIN) {
        (void)fprintf(stderr,
                      "keelson: --certificates-valid %s: must be a duration from 1m to ten years, such as 8760h\n",
                      valid);
        return 2;
    }
    const int64_t every_s = duration_parse_s(every, BACKUP_S_MAX);
    if (every_s < 0 || (every_s > 0 && every_s < BACKUP_S_MIN)) {
        (void)fprintf(
            stderr, "keelson: --backup-every %s: must be a duration from 10s to one year, such as 6h, or 0s\n", every);
        return 2;
    }
    if (strlen(command) >= sizeof c.backup_command || (command[0] != '\0' && strstr(command, "{}") == NULL)) {
        (void)fprintf(stderr,
                      "keelson: --backup-command must contain {} for the file name, as in 'rclone copy {} remote:', "
                      "and have at most %zu characters\n",
                      sizeof c.backup_command - 1);
        return 2;
    }
    struct cluster known = {0}; /* when the command is run again, this cluster itself holds the address */
    if (virtual_address[0] != '\0' && cluster_load(o.directory, &known, NULL) != 0 &&
        virtual_address_is_free(virtual_address, &err) != 0)
        return complain(&err);
    int rv = install_begin(&o, &c, &err);
    if (rv == 1 && (c.masters == 0 || c.stores[0] != '\0')) {
        (void)fprintf(stderr, "keelson: this host has already joined a cluster (%s)\n", c.directory);
        return 1;
    }
    if (rv == 1)
        (void)printf("resuming the installation in %s\n", c.directory);
    if (rv == 0 && c.ipv6 && (dual_stack || virtual_address[0] != '\0'))
        rv = err_set(&err, ERR_BAD_REQUEST, "%s needs a host with an IPv4 address, but this host's address is %s",
                     dual_stack ? "--dual-stack" : "--virtual-address", c.members[0].address);
    if (rv == 0) {
        (void)snprintf(c.public_name, sizeof c.public_name, "%s", name);
        (void)snprintf(c.virtual_address, sizeof c.virtual_address, "%s", virtual_address);
        ip_host_port(slice_str(c.members[0].address), 6443, c.apiservers, sizeof c.apiservers);
        c.dual_stack = dual_stack;
        c.certificate_s = (unsigned)valid_s;
        c.backup_s = (unsigned)every_s;
        (void)snprintf(c.backup_command, sizeof c.backup_command, "%s", command);
        (void)printf("creating the cluster's CAs\n");
        rv = certificates_make(&c, &err);
        if (rv == 0)
            rv = front_proxy_make(&c, &err);
        if (rv == 0)
            rv = files_make(&c, &err);
    }
    if (rv >= 0)
        rv = install_start(&c, &err);
    if (rv == 0)
        rv = install_finish(&c, &err);
    return rv == 0 ? 0 : complain(&err);
}

int keelson_token(struct keelson_args a)
{
    const char *directory = KEELSON_STATE_DIR;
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
    struct tls *tls = NULL;
    struct api *api = c.installed && c.masters > 0 ? install_admin(&c, &tls, NULL) : NULL;
    rv = api == NULL ? err_set(&err, ERR_BAD_REQUEST,
                               "run keelson token on a master that was installed with keelson init or join --master")
                     : install_print_join(api, &c, master,
                                          valid_ms > 0 && valid_ms != FLAG_MS_NONE ? valid_ms / 1000
                                          : master                                 ? TOKEN_MASTER_S
                                                                                   : TOKEN_NODE_S,
                                          &err);
    api_close(api);
    tls_unref(tls);
    return rv == 0 ? 0 : complain(&err);
}
