/* The protocol by which an API server reaches a node agent over a connection that the node opens.
 *
 * 1. The agent keeps a stream open to any API server: GET REVERSE_TUNNEL_PATH NODE. Its lines look like watch events.
 * 2. An API server that needs a connection writes a request to the store. The one that has the stream passes it on:
 *    {"type":"DIAL","object":{"master":"IP:PORT","id":NUMBER}}. Other types only keep the stream alive.
 * 3. The agent upgrades POST REVERSE_TUNNEL_PATH NODE/NUMBER at that master, and joins the connection to its own port.
 *
 * The API server's TLS session with the agent runs inside, so both authenticate as on a direct connection. The agent's
 * bytes are framed (common/http/tunnel_frames.h). */
#ifndef COMMON_KUBE_REVERSE_TUNNEL_H
#define COMMON_KUBE_REVERSE_TUNNEL_H

#include "common/base.h"

#define REVERSE_TUNNEL_PATH "/keelson.io/v1/tunnels/"
#define REVERSE_TUNNEL_PROTOCOL "reverse-tunnel.keelson.io"
#define REVERSE_TUNNEL_DIAL "DIAL"

/* The agent's annotation of its Node, and its values. Without it the node opens no tunnels. */
#define REVERSE_TUNNEL_ANNOTATION "keelson.io/reverse-tunnel"
#define REVERSE_TUNNEL_FALLBACK "fallback"
#define REVERSE_TUNNEL_ALWAYS "always"
#define REVERSE_TUNNEL_NEVER "never"

/* The NODE of a path below REVERSE_TUNNEL_PATH, or an empty slice. `ret_id` gets what follows it. */
static inline struct slice reverse_tunnel_node(struct slice path, struct slice *ret_id)
{
    const struct slice prefix = SLICE(REVERSE_TUNNEL_PATH);
    *ret_id = slice_has_prefix(path, prefix) ? slice_from(path, prefix.size) : SLICE("");
    return slice_cut(ret_id, '/');
}

#endif
