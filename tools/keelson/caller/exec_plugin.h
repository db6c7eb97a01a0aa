/* Runs the credential plugin that a kubeconfig's user names in `exec`. It blocks, and the plugin may use the terminal. */
#ifndef TOOLS_KEELSON_CALLER_EXEC_PLUGIN_H
#define TOOLS_KEELSON_CALLER_EXEC_PLUGIN_H

#include "common/base.h"
#include "common/kube/kubeconfig.h"

/* `ca_file` is the cluster's, or NULL. No error quotes the plugin's output. */
int exec_plugin_run(const struct kubeconfig_context *c, const char *ca_file, struct kubeconfig_user *ret,
                    struct err *reterr);

#endif
