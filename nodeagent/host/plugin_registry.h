/* The kubelet's plugin registration. A plugin creates a socket in plugins_registry, on which it reports its type, name
 * and endpoint. It is unregistered when the socket disappears. The agent owns the registry; CSI drivers, device
 * plugins and DRA drivers each add their type. */
#ifndef NODEAGENT_HOST_PLUGIN_REGISTRY_H
#define NODEAGENT_HOST_PLUGIN_REGISTRY_H

#include "common/base.h"
#include "nodeagent/host/grpc_query.h"

struct plugin {
    char *name, *endpoint;
    void *data; /* for the handler of its plugin type */
};

struct plugin_type {
    const char *name; /* "CSIPlugin" */
    /* Must lead to plugin_decide, in this call or later, unless `lost` comes first. */
    void (*found)(void *arg, struct plugin *p, const struct json *versions);
    void (*lost)(void *arg, struct plugin *p); /* not for a refused plugin */
    /* After each scan of the directory; may be NULL. `is_settled`: no registration is in progress. */
    void (*scanned)(void *arg, bool is_settled);
    void *arg;
};

struct plugin_registry;

struct plugin_registry *plugin_registry_new(struct env *env, const char *directory); /* which may be missing */
void plugin_registry_add(struct plugin_registry *r, const struct plugin_type *type); /* copies it */
void plugin_decide(struct plugin *p, const char *refusal);                           /* NULL: it is accepted */
/* No callback follows. Close the types after this, and then free the registry. `closed` may run inside the call. */
void plugin_registry_close(struct plugin_registry *r, void (*closed)(void *arg), void *arg);
void plugin_registry_free(struct plugin_registry *r);

extern const struct grpc_method plugin_info, plugin_status;

#endif
