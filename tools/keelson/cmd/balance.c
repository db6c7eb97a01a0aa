/* keelson balance: runs the API load balancer. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <stdio.h>

#include "common/process/health.h"
#include "tools/keelson/balancer/balancer.h"

int keelson_balance(struct keelson_args a)
{
    struct balancer_options o = {.listen_http = "", .targets = ""};
    const struct flag flags[] = {
        {.name = "listen",
         .type = FLAG_TEXT,
         .target = &o.listen,
         .help = "HOST:PORT to listen on; further ones, after commas, may be addresses that this machine does not "
                 "have yet"},
        {.name = "listen-http",
         .type = FLAG_TEXT,
         .target = &o.listen_http,
         .environment = HEALTH_ADDRESS_VARIABLE,
         .help = "HOST:PORT on which to serve /livez, /readyz and /metrics without TLS; if empty, there is no such "
                 "listener"},
        {.name = "targets",
         .type = FLAG_TEXT,
         .target = &o.targets,
         .help = "API servers as HOST:PORT, separated by commas"},
        {.name = "learned",
         .type = FLAG_TEXT,
         .target = &o.learned,
         .help = "file that caches the masters' addresses; it is read at startup and updated from the API"},
        {.name = "resting",
         .type = FLAG_TEXT,
         .target = &o.resting,
         .help = "file that, while it exists, names an API server that gets no new connections"},
        {.name = "one-master",
         .type = FLAG_BOOL,
         .target = &o.one_master,
         .environment = "KEELSON_BALANCE_ONE_MASTER",
         .help = "send all connections to one ready API server, and check the others at least once a minute"},
        {.name = "ca", .type = FLAG_TEXT, .target = &o.ca, .help = "CA certificate of the cluster (PEM)"},
        {.name = "cert", .type = FLAG_TEXT, .target = &o.cert, .help = "client certificate for checking /readyz (PEM)"},
        {.name = "key", .type = FLAG_TEXT, .target = &o.key, .help = "private key of --cert (PEM)"},
        {0},
    };
    struct flags_result result;
    struct err err;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain_flags(&err);
    flags_release(&result);
    if (o.listen == NULL || o.ca == NULL) {
        (void)fprintf(stderr, "keelson: balance needs --listen, --targets and --ca: see keelson --help\n");
        return 2;
    }
    return balancer_run(&o, &err) < 0 ? complain(&err) : 0;
}
