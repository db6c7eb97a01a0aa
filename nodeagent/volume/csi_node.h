/* Publishes this node's CSI drivers: in its CSINode, and as an annotation and topology labels on its Node. csi.c
 * owns this. */
#ifndef NODEAGENT_VOLUME_CSI_NODE_H
#define NODEAGENT_VOLUME_CSI_NODE_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "nodeagent/volume/csi_drivers.h"

#define CSI_NODE_RETRY_MS 2000
#define CSI_NODE_RENEW_MS 300000 /* deleting a Node also deletes its CSINode */
#define CSI_NODE_IDS "csi.volume.kubernetes.io/nodeid"

/* Pure. `drivers` is spec.drivers; `labels` the Node's. */
struct json *csi_node_drivers(struct json_doc *doc, const struct csi_drivers *d);
struct json *csi_node_metadata(struct json_doc *doc, const struct csi_drivers *d);

struct csi_node;

struct csi_node *csi_node_new(struct env *env, struct kube_client *client, const char *name,
                              const struct csi_drivers *d);
void csi_node_changed(struct csi_node *n);                                     /* the list of drivers has changed */
void csi_node_close(struct csi_node *n, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
