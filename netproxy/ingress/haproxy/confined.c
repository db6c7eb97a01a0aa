/* Confines HAProxy with Landlock; see confined.h. */
#include "common/base.h"
#include "netproxy/ingress/haproxy/confined.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/uv/uv_confine.h"
#include "netproxy/ingress/haproxy/config.h"
#include "netproxy/ingress/haproxy/launcher.h"

int confined_main(int argc, char **argv)
{
    struct err err;
    int rv = argc < 5 ? err_set(&err, ERR_BAD_REQUEST, CONFINED_FLAG " is an internal flag of the controller") : 0;
    char launcher[PATH_MAX];
    if (rv == 0)
        rv = launcher_path(".", launcher, &err);
    if (rv == 0) {
        char spool[PATH_MAX];
        (void)snprintf(spool, sizeof spool, "%s/" CONFIG_SPOOL, argv[2]);
        (void)mkdir(spool, 0700); /* without it, the router buffers in memory */

        /* It is often a link into /run, and a rule applies to the link's target. */
        const char *resolver = access("/etc/resolv.conf", R_OK) == 0 ? "/etc/resolv.conf" : "/etc";
        const struct confine_path paths[] = {
            {"/usr", CONFINE_READ},         {"/bin", CONFINE_READ},
            {"/sbin", CONFINE_READ},        {"/lib", CONFINE_READ},
            {"/lib64", CONFINE_READ},       {"/etc", CONFINE_READ},
            {resolver, CONFINE_READ},       {"/sys/devices/system", CONFINE_READ}, /* the number of CPUs */
            {"/dev/urandom", CONFINE_READ}, {"/dev/null", CONFINE_DEVICE},
            {argv[2], CONFINE_SOCKETS},     {argv[4], CONFINE_READ},
            {spool, CONFINE_FILES},         {launcher, CONFINE_READ},
        };
        rv = uv_confine_files(paths, ARRAY_LEN(paths), argv[3], &err);
    }
    if (rv == 0) {
        (void)execvp(argv[4], argv + 4);
        (void)err_set_errno(&err, errno, "run %s", argv[4]);
    }
    (void)fprintf(stderr, "[ALERT] %s\n", err.message); /* the engine reports lines in this format of HAProxy */
    return 1;
}
