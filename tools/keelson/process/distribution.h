/* What keelson's advice must know about the host's distribution. */
#ifndef TOOLS_KEELSON_PROCESS_DISTRIBUTION_H
#define TOOLS_KEELSON_PROCESS_DISTRIBUTION_H

#include "common/base.h"

#define INSTALL_ADVICE_MAX 96

/* Prints the command that installs a package, which is given by its name in Debian. Both return `ret`. */
const char *install_advice(const char *package, char ret[INSTALL_ADVICE_MAX]);
const char *install_advice_for(struct slice os_release, const char *package, char ret[INSTALL_ADVICE_MAX]); /* pure */

bool selinux_is_enforcing(void);

#endif
