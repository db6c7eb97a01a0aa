/* Brings the given settings (settings/config.h) into an installation, and checks them against this host. init, join,
 * install_begin and `keelson config` call it. */
#ifndef TOOLS_KEELSON_INSTALL_CONFIGURE_H
#define TOOLS_KEELSON_INSTALL_CONFIGURE_H

#include "common/base.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/settings/config.h"
#include "tools/keelson/install/install.h"

/* take_flags for a command that has --config and the settings' flags besides `own`. It reads the file into `g`, and
 * sets the options that come from it. The caller sets g->joins before, and releases `g` after the last use of `o`. */
int configure_take_flags(struct keelson_args a, const struct flag *own, struct config *g, struct install_options *o,
                         struct flags_result *ret, struct err *reterr);
int configure_read(const char *file, struct config *g, struct err *reterr);

/* Checks the overlaid settings, also by asking each program about its arguments. Warns of those without effect. */
int configure_check(const struct config *g, const struct cluster *c, struct err *reterr);
int configure_check_arguments(const struct config *g, const struct cluster *c, struct err *reterr); /* only those */

/* In these three, `g` may be NULL. */

/* Completes the plan of a new host. Says so if it gets no systemd units. */
int configure_plan(const struct config *g, struct cluster *c, struct err *reterr);
/* Takes the cluster's current settings for a joining host, and refuses given ones that differ. `a` has a node's token,
 * or is an administrator. */
int configure_join(struct api *a, const struct config *g, struct cluster *c, struct err *reterr);
/* Refuses a given setting that the installed host does not have. It leaves out those of SCOPE_IDENTITY. */
int configure_compare(const struct config *g, const struct cluster *c, struct err *reterr);

#endif
