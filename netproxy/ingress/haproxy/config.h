/* Prints the model as HAProxy's files. Pure. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_HAPROXY_CONFIG_H
#define NETPROXY_INGRESS_HAPROXY_CONFIG_H

#include "common/base.h"
#include "common/buf.h"
#include "netproxy/ingress/gateway/gateway.h"
#include "netproxy/ingress/model/model.h"
#include "netproxy/ingress/haproxy/servers.h"

struct config_options {
    const char *directory; /* absolute directory of the files */
    const char *address;   /* to listen on: "0.0.0.0" */
    unsigned http_port, https_port;
    unsigned header_bytes;      /* the limit for the headers of a request or response */
    uint64_t buffered_bytes;    /* the limit for all bodies that wait for their end */
    const char *user;           /* the user that HAProxy switches to, or NULL */
    const char *chroot;         /* its root directory as that user; NULL: no chroot */
    const char *proxies;        /* "10.0.0.0/8 192.0.2.1": their X-Forwarded- headers are trusted; "": none */
    const char *proxy_protocol; /* same format: clients that use the PROXY protocol */
    const char *access_log;     /* "/dev/log" or "10.0.0.5:514"; "": none */
    const char *metrics;        /* address of HAProxy's metrics; "": none */
    const char *secret;         /* 64 random digits, by which HAProxy's internal sockets know their own connections */
};

#define CONFIG_MAIN "haproxy.cfg"
#define CONFIG_SOCKET "admin.sock"
#define CONFIG_SPOOL "spool" /* the directory in which a confined HAProxy may write files */
#define CONFIG_DEFAULT_CERTIFICATE "default.pem"

/* Appends the main file. Without `servers` it lacks the backends of Services, which can change without a reload. */
void config_main(const struct model *m, const struct gateways *g, const struct config_options *o,
                 const struct servers *servers, struct buf *out);
/* Adds name → struct buf * for the other files, except the route table and the certificates of Secrets. */
void config_files(const struct model *m, const struct gateways *g, struct map *ret);
/* "namespace/name" of a Secret → the file with its certificate and key. The name is a hash, because the
 * Secret's own may be too long for a file. */
void config_certificate_name(struct slice secret, struct buf *out);

#endif
