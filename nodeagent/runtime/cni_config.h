/* The directory of CNI configurations, for both runtimes. Its first file by name is the network of new pods. The node
 * keeps the built-in network there as CNI_CONFIG_FILE, so that other programs can wrap it or add plugins to it. With
 * `conf_dir` in the options, the node has no built-in network.
 *
 * Files that were there before the built-in runtime first wrote its own are stale: they were left by podman or by
 * another cluster, and no pod of this node has used them. That runtime skips them until they are modified. */
#ifndef NODEAGENT_RUNTIME_CNI_CONFIG_H
#define NODEAGENT_RUNTIME_CNI_CONFIG_H

#include "common/base.h"
#include "nodeagent/runtime/netns.h"

#define CNI_CONFIG_FILE "10-keelson.conflist"
/* A kubelet's message while containerd has no configuration. */
#define CNI_CONFIG_MISSING                                                                                             \
    "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin "     \
    "returns error: cni plugin not initialized"

struct json *cni_config_builtin(const struct netns_options *o, struct json_doc *d);
/* Returns what must replace CNI_CONFIG_FILE, whose content is `stored`. Plugins that other programs have added stay.
 * NULL: it is up to date, or names another network. Pure. */
struct json *cni_config_updated(const struct netns_options *o, struct slice stored, struct json_doc *d);

/* When the agent starts: creates, updates or removes CNI_CONFIG_FILE, and warns if pods get another network.
 * `skips_stale`: the agent calls the plugins itself. */
int cni_config_prepare(const struct netns_options *o, const char *directory, bool skips_stale, struct log *log,
                       struct err *reterr);
/* Creates CNI_CONFIG_FILE if the node has the built-in network and no file is usable. Programs such as Cilium's agent
 * rename the files of others, so it is not restored beside theirs. */
int cni_config_restore(const struct netns_options *o, const char *directory, struct err *reterr);

/* For the built-in runtime: the network of a new pod, as a list of plugins. ERR_UNAVAILABLE. */
int cni_config_load(const struct netns_options *o, struct json_doc *d, struct json **ret, struct err *reterr);

#endif
