/* keelson ingress check: tells how keelson would serve the Ingresses of a cluster or of manifests. ingress.c calls
 * this. */
#ifndef TOOLS_KEELSON_CMD_INGRESS_CHECK_H
#define TOOLS_KEELSON_CMD_INGRESS_CHECK_H

#include "common/base.h"

struct ingress_check_options {
    const char *path; /* a file, a directory or "-"; NULL: the cluster of the kubeconfig */
    const char *kubeconfig, *token, *directory;
};

int ingress_check(const struct ingress_check_options *o); /* returns the exit code */

#endif
