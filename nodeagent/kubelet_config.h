/* Translates between a KubeletConfiguration and the agent's flags. Pure. options.c calls it for --config, and for the
 * response to /configz. */
#ifndef NODEAGENT_KUBELET_CONFIG_H
#define NODEAGENT_KUBELET_CONFIG_H

#include "common/base.h"
#include "common/mem.h"
#include "common/process/flags.h"

struct kubelet_config {
    const char **argv; /* a program name, then "--flag=value" */
    int argc;
    const char *ignored; /* the settings without effect, separated by ", "; NULL: none */
};

/* `text` is YAML or JSON. The result is in `arena`. ERR_BAD_REQUEST names the setting. */
int kubelet_config_read(struct slice text, struct arena *arena, struct kubelet_config *ret, struct err *reterr);
/* Appends {"kubeletconfig": {…}} with the values that the flags' targets have. */
void kubelet_config_print(const struct flag *flags, struct buf *out);

#endif
