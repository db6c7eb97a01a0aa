/* Prepares the environment for the archive's programs and libraries; see bundled_environment.h. */
#include "common/base.h"
#include "tools/keelson/process/bundled_environment.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/carried.h"
#include "common/mem.h"

/* The carried OpenSSL and libcurl know only Debian's place. The rows are for Debian and Arch, Fedora and its relatives,
 * and SUSE. */
static const char *const ca_bundles[] = {"/etc/ssl/certs/ca-certificates.crt",
                                         "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem"};

void bundled_environment_enter(void)
{
    if (access(CARRIED_PROGRAMS, X_OK) != 0)
        return;
    const char *path = getenv("PATH");
    if (path == NULL || strstr(path, CARRIED_PROGRAMS) == NULL) {
        SCOPED_TEXT char *longer =
            mem_printf("%s:/usr/sbin:/sbin:" CARRIED_PROGRAMS, path == NULL ? "/usr/bin:/bin" : path);
        (void)setenv("PATH", longer, 1);
    }
    for (size_t i = 0; i < ARRAY_LEN(ca_bundles); i++)
        if (access(ca_bundles[i], R_OK) == 0)
            (void)setenv("SSL_CERT_FILE", ca_bundles[i], 0); /* the user's value, or else the first, stays */
}
