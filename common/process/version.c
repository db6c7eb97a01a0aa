/* Prints the version; see version.h. */
#include "common/base.h"

#include "common/process/version.h"

#include <stdio.h>

const char keelson_version[] = KEELSON_VERSION;
/* The Makefile gives the programs the real one, so that a commit does not link every test again. */
__attribute__((weak)) const char keelson_commit[] = "unknown";

bool version_is_asked(const char *program, int argc, char **argv)
{
    if (argc != 2 || strcmp(argv[1], "--version") != 0)
        return false;
    (void)printf("%s %s (commit %s)\n", program, keelson_version, keelson_commit);
    return true;
}

void version_log(struct log *log)
{
    log_info(log, "starting", "version=%s commit=%s", keelson_version, keelson_commit);
}
