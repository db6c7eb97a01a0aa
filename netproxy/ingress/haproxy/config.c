/* Prints HAProxy's configuration; see config.h. Which backend gets a request is left to the router (router/).
 *
 *   client ──▶ [frontend tls ──▶ a TCP backend, or] frontend requests ──▶ backend
 *
 * These reach their backend through the frontend `subrequests`:
 *
 *   the router's own requests
 *   backend buffered ──▶ spool ──▶ paced   a body of unknown length, which gets one
 *   backend counted                        such a body that is streamed, and has a limit
 *   backend successor                      any other request of a process that a reload has replaced */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "common/ip.h"
#include "netproxy/ingress/haproxy/config.h"
#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/router/router_script.h"
#include "netproxy/ingress/model/rule_parts.h"
#include "netproxy/ingress/tables/sites.h"

#include <inttypes.h>
#include <stdio.h>

#define LINE_HOSTS_MAX 128 /* HAProxy limits a line of a certificate list to 2048 words and 64 KiB */
#define HEADERS_MAX 1000
#define HEADER_OVERHEAD 8 /* the bytes that HAProxy's buffer needs for a header besides its text */

/* Any local process can see and reach an abstract socket, so only the second half of the secret proves anything. */
#define SOCKET "abns@keelson-%.32s-"
#define PROOF(o) ((o)->secret + 32)
#define UNLIMITED "24d" /* BACKEND_TIMEOUT_MS_MAX */
#define IDEMPOTENT "{ method GET HEAD OPTIONS PUT DELETE }"
#define ORIGIN "%[so_name],%[var(txn.host),url_enc],%[ssl_fc],%[var(txn.rule)]" /* for router/retarget.lua */
#define OWN_NETWORKS "127.0.0.0/8 0.0.0.0/8 169.254.0.0/16 ::1 :: fe80::/10"

static const char version_check[] =
    ".if version_before(3.0)\n"
    "    .alert \"keelson needs HAProxy 3.0 or later: remove the flag --haproxy to use the one that it brings\"\n"
    ".endif\n";

/* The part of a buffer that HAProxy reads into. */
static unsigned read_bytes(const struct config_options *o) { return o->header_bytes + HEADERS_MAX * HEADER_OVERHEAD; }

/* The window and one read of HAProxy together do not fill a buffer (router/relay.lua). */
static void put_environment(const struct config_options *o, struct buf *out)
{
    char network[IP_NETWORK_TEXT_MAX];
    buf_printf(out,
               "    setenv KEELSON_HTTPS_PORT %u\n"
               "    setenv KEELSON_SUBREQUESTS " SOCKET "subrequests\n"
               "    setenv KEELSON_SECRET %s\n"
               "    setenv KEELSON_SPOOL %s/" CONFIG_SPOOL "\n"
               "    setenv KEELSON_SPOOL_BYTES %" PRIu64 "\n"
               "    setenv KEELSON_PACED " SOCKET "paced\n"
               "    setenv KEELSON_WINDOW_BYTES %u\n"
               "    setenv KEELSON_READ_BYTES %u\n"
               "    setenv KEELSON_PROXIES ,",
               o->https_port, o->secret, PROOF(o), o->directory, o->buffered_bytes, o->secret, o->header_bytes - 1024,
               read_bytes(o));
    for (struct slice rest = slice_str(o->proxies); rest.size > 0;)
        if (rule_network(slice_cut(&rest, ' '), network))
            buf_printf(out, "%s,", network);
    buf_printf(out, "\n    lua-load-per-thread %s/" ROUTER_SCRIPT_FILE "\n", o->directory);
}

/* After a reload, requests in flight, such as WebSockets, are closed after an hour at the latest. A body fills the
 * buffer up to `maxrewrite`, which must therefore hold all headers that a login service may return. */
static void put_global(const struct model *m, const struct config_options *o, struct buf *out)
{
    buf_printf(out,
               "global\n"
               "    stats socket %s/" CONFIG_SOCKET " mode 600 level admin expose-fd listeners\n"
               "    hard-stop-after 1h\n"
               "    ssl-default-bind-options ssl-min-ver TLSv1.2\n"
               "    crt-base %s\n"
               "    default-path origin %s\n"              /* for the map and CA files */
               "    tune.lua.service-timeout 0\n"          /* it would limit the CPU time of a whole upload */
               "    tune.h2.initial-window-size 1048576\n" /* an upload sends this much in one round trip */
               "    tune.bufsize %u\n"
               "    tune.maxrewrite %u\n"
               "    tune.http.maxhdr %d\n",
               o->directory, o->directory, o->directory, read_bytes(o) + o->header_bytes, o->header_bytes, HEADERS_MAX);
    put_environment(o, out);
    if (m->clients.size > 0) /* a session that one host's CA has verified could be resumed for another host */
        buf_append_str(out, "    tune.ssl.cachesize 0\n    ssl-default-bind-options no-tls-tickets\n");
    if (o->user != NULL)
        buf_printf(out, "    user %s\n", o->user);
    /* HAProxy opens a log socket after it has changed its root directory. */
    if (o->user != NULL && o->chroot != NULL && strchr(o->access_log, '/') == NULL)
        buf_printf(out, "    chroot %s\n", o->chroot);
    if (o->access_log[0] != '\0')
        buf_printf(out, "    log %s local0\n", o->access_log);
}

/* A deleted pod may still be listed as ready for a moment, so another pod is tried. Non-idempotent requests are
 * retried only if the first pod cannot have received them. After a reload, each idle connection gets one more
 * response, which closes it. */
static void put_defaults(const struct config_options *o, struct buf *out)
{
    buf_append_str(out, "defaults\n"
                        "    mode http\n"
                        "    timeout connect 2s\n"
                        "    timeout client 60s\n"
                        "    timeout server 60s\n"
                        "    timeout http-request 30s\n"
                        "    timeout http-keep-alive 60s\n"
                        "    timeout tunnel 1h\n"
                        "    retries 3\n"
                        "    retry-on conn-failure empty-response\n"
                        "    option redispatch 1\n"
                        "    option idle-close-on-response\n");
    if (o->access_log[0] != '\0')
        buf_append_str(out, "    log global\n    option httplog\n");
}

/* CGI and its successors read X_Real_IP, and PHP also X.Real.IP, as X-Real-IP. */
static const char other_spellings[] =
    "    http-request del-header "
    "'^(?=.*[^a-z0-9-])(x.(forwarded..+|real.ip|scheme|original.(forwarded..+|ur[il]|method))"
    "|ssl.client..+)$' -m reg\n";

/* Behind a trusted proxy, the router finds the client's address and sets it. */
static void put_headers(const struct config_options *o, struct buf *out)
{
    const char *unless = "";
    buf_append_str(out, other_spellings);
    if (o->proxies[0] != '\0') {
        buf_printf(out, "    acl proxied src %s\n    http-request set-var(txn.proxied) bool(1) if proxied\n",
                   o->proxies);
        buf_append_str(out, "    http-request del-header x-original-forwarded-host\n"
                            "    http-request set-header x-original-forwarded-host %[req.fhdr(x-forwarded-host)] "
                            "if proxied { req.hdr(x-forwarded-host) -m found }\n");
        unless = " unless proxied";
    }

    buf_printf(
        out,
        "    http-request del-header '^(forwarded|x-forwarded-(proto|host|port)|x-original-forwarded-(for|host))$' "
        "-m reg%s\n"
        "    http-request set-header x-forwarded-for %%[src,regsub(^::ffff:,)]%s\n"
        "    http-request replace-header x-real-ip .* %%[req.hdr(x-forwarded-for)]%s\n",
        unless, unless, unless);
    if (o->proxy_protocol[0] != '\0') /* the load balancer has terminated TLS */
        buf_append_str(out, "    http-request set-header x-forwarded-proto https "
                            "if { fc_rcvd_proxy } { dst_port 443 } !{ req.hdr(x-forwarded-proto) -m found }\n");
    buf_append_str(out, "    http-request set-header x-forwarded-proto %[ssl_fc,iif(https,http)] "
                        "unless { req.hdr(x-forwarded-proto) -m found }\n"
                        "    http-request set-header x-forwarded-host %[req.hdr(host)] "
                        "unless { req.hdr(x-forwarded-host) -m found }\n"
                        "    http-request set-header x-forwarded-port %[var(txn.port)] "
                        "unless { req.hdr(x-forwarded-port) -m found }\n");
}

/* --- frontends --- */

/* A socket's name is DOOR-PORT, with the port that the client has used, or 0 if that is the socket's own. */
struct door {
    char name[32], list[48], address[64];
    bool has_http, has_https, has_passthrough;
};

static void list_name(unsigned door, char ret[48])
{
    (void)snprintf(ret, 48, door == 0 ? "certificates.list" : "certificates-%u.list", door);
}

/* The shared ports come first. */
static struct door door_at(const struct model *m, const struct gateways *g, const struct config_options *o, size_t at)
{
    struct door d = {.name = SHARED_DOOR "-0", .has_http = at == 0, .has_https = at == 1};
    const struct gateway_door *own = at < 2 ? NULL : &g->doors[at - 2];
    d.has_passthrough = at == 1 && gateways_pass_through(g, m);
    if (own != NULL) {
        d = (struct door){
            .has_http = own->has_http, .has_https = own->has_https, .has_passthrough = own->has_passthrough};
        (void)snprintf(d.name, sizeof d.name, "%u-%u", own->port, own->listener_port);
    }
    list_name(own == NULL ? 0 : own->port, d.list);
    ip_host_port(slice_str(o->address),
                 own != NULL ? own->port
                 : at == 0   ? o->http_port
                             : o->https_port,
                 d.address, sizeof d.address);
    return d;
}

static void put_proxy_protocol(const struct config_options *o, struct buf *out)
{
    if (o->proxy_protocol[0] != '\0')
        buf_printf(out, "    tcp-request connection expect-proxy layer4 if { src %s }\n", o->proxy_protocol);
}

/* The router judges a client's certificate, so that a bad one gets a response. */
static void put_binds(const struct model *m, const struct gateways *g, const struct config_options *o, struct buf *out)
{
    bool has_inner = false;
    for (size_t at = 0; at < g->door_count + 2; at++) {
        const struct door d = door_at(m, g, o, at);
        has_inner |= d.has_https && d.has_passthrough;
        if (d.has_https && d.has_passthrough)
            buf_printf(out, "    bind " SOCKET "%s name %s-inner accept-proxy", o->secret, d.name, d.name);
        else if (!d.has_passthrough)
            buf_printf(out, "    bind %s name %s", d.address, d.name);
        if (d.has_https)
            buf_printf(out, " ssl crt-list %s/%s alpn h2,http/1.1%s", o->directory, d.list,
                       at == 1 && m->clients.size > 0 ? " crt-ignore-err all ca-ignore-err all" : "");
        if (d.has_http || d.has_https)
            buf_append_char(out, '\n');
    }
    put_proxy_protocol(o, out);
    if (has_inner)
        buf_printf(out, "    tcp-request session reject if { so_name -m end inner } !{ fc_pp_unique_id -m str %s }\n",
                   PROOF(o));
}

static const char limits[] = "    acl limited var(txn.limited) -m found\n"
                             "    http-request track-sc0 var(txn.key_open) table limits if limited\n"
                             "    http-request return status 503 if limited { sc_conn_cur(0),sub(txn.open_max) gt 0 }\n"
                             "    http-request track-sc1 var(txn.key_second) table limits if limited\n"
                             "    http-request sc-set-gpt0(1) var(txn.empty_second) if limited { sc_tracked(1) }\n"
                             "    http-request track-sc2 var(txn.key_minute) table limits if limited\n"
                             "    http-request sc-set-gpt0(2) var(txn.empty_minute) if limited { sc_tracked(2) }\n"
                             "    http-request lua.admit if limited\n";

/* What nginx does to every request and response, as far as no header of the router is involved. */
static const char like_nginx[] =
    "    acl nginx var(txn.is_nginx) -m found\n"
    "    http-request wait-for-body time 60s at-least 1 if nginx { req.hdr(expect) -m found } { fc_http_major 1 }\n"
    "    http-request del-header '^(proxy|expect|keep-alive)$' -m reg if nginx\n"
    "    http-request del-header te if nginx !{ var(txn.is_grpc) -m found }\n"
    "    http-request del-header connection if nginx !{ req.hdr(upgrade) -m found }\n"
    "    http-request set-uri %[pathq] if nginx !{ url_beg / } { fc_http_major 1 } { path_beg / }\n"
    "    http-response del-header '^(server|keep-alive|x-pad|x-accel-(expires|limit-rate|buffering|charset))$' "
    "-m reg if nginx\n"
    "    http-response del-header content-type if nginx { status 204 } { fc_http_major 2 }\n"
    "    http-after-response set-header date %[date,http_date] if nginx !{ res.hdr(date) -m found }\n"
    "    http-after-response set-header strict-transport-security \"max-age=31536000; includeSubDomains\" "
    "if nginx { ssl_fc }\n";

/* In HTTP/2 no header announces a body. A POST is not awaited, because its client may wait for the response first. */
static const char detours[] =
    "    acl http2 fc_http_major 2\n"
    "    acl sized req.hdr(content-length) -m found\n"
    "    acl chunked req.hdr(transfer-encoding) -m found\n"
    "    acl streams var(txn.streams) -m found\n"
    "    acl counts var(txn.body_max) -m found\n"
    "    http-request wait-for-body time 60s at-least 1 if http2 !METH_POST !sized !streams || "
    "http2 !METH_POST counts\n"
    "    http-request set-var(txn.unsized) bool(1) if chunked || http2 !sized METH_POST || "
    "http2 !sized { req.body_len gt 0 }\n"
    "    use_backend buffered if { var(txn.unsized) -m found } !streams\n"
    "    use_backend counted if { var(txn.unsized) -m found } counts\n"
    "    use_backend successor if { var(txn.has_successor) -m found }\n";

/* HTTP/2 has no Upgrade, and a server may ignore the offer (RFC 9110, 7.8). A WebSocket gets a connection with HTTP/1. */
static const char upgrades[] =
    "    http-request del-header '^(connection|upgrade|http2-settings)$' -m reg if { var(txn.is_grpc) -m found } "
    "{ fc_http_major 1 } !{ req.hdr(upgrade) -i websocket }\n";

static const char has_pods[] = "    acl has_pods var(txn.backend),nbsrv gt 0\n"
                               "    acl has_pods var(txn.backend),map(" ROUTE_MAP_FILE "),nbsrv gt 0\n";

/* Only the last process knows the backends. */
static const char retarget[] =
    "    http-request set-var-fmt(txn.origin) " ORIGIN " unless has_pods || { var(txn.has_successor) -m found }\n"
    "    http-request lua.retarget if { var(txn.origin) -m found }\n";

/* An internal socket may belong to a newer process, so only the last frontend looks for a spare (servers.h). */
static const char use_backend[] = "    use_backend %[var(txn.backend),map(" ROUTE_MAP_FILE
                                  ")] if { var(txn.backend),map(" ROUTE_MAP_FILE ") -m found }\n"
                                  "    use_backend %[var(txn.backend)]\n";

/* The router clears the variable when it has made all changes. */
static const char responses[] =
    "    http-response lua.respond if { var(txn.responds) -m bool }\n"
    "    http-response return status 502 content-type text/plain "
    "string \"the response's headers do not fit into the proxy's buffer\" if { var(txn.responds) -m bool }\n"
    "    http-after-response replace-header set-cookie ^" BACKEND_COOKIE "=([^;]*).* "
    "%[var(txn.cookie_name)]=\\1%[var(txn.cookie_rest)] if { var(txn.cookie_name) -m found }\n";

/* HAProxy's HTTP format, with the last backend of a detour. The host and the client behind proxies follow it. */
static const char access_log[] =
    "    log-format '%ci:%cp [%tr] %ft %[var(txn.server)] %TR/%Tw/%Tc/%Tr/%Ta %ST %B %CC %CS %tsc %ac/%fc/%bc/%sc/%rc "
    "%sq/%bq %{+Q}r host=%{+Q,+E}[var(txn.host)] client=%[var(txn.client)]'\n"
    "    http-request set-log-level silent if { var(txn.silent) -m found }\n"
    "    http-request set-var-fmt(txn.server) %[var(txn.backend)]/<NOSRV>\n"
    "    http-after-response set-var-fmt(txn.server) %b/%s unless { be_name buffered counted successor }\n"
    "    http-after-response set-var(txn.server) res.fhdr(x-keelson-server) if { be_name buffered counted successor }\n"
    "    http-after-response del-header x-keelson-server\n";

/* A pod may read another name than HAProxy in a host such as "a:80,b". */
static void put_frontend(const struct model *m, const struct gateways *g, const struct config_options *o,
                         struct buf *out)
{
    buf_append_str(out, "frontend requests\n");
    put_binds(m, g, o, out);
    buf_append_str(out, "    http-request set-var(txn.host) req.hdr(host),field(1,:),rtrim(.),lower\n"
                        "    http-request deny deny_status 400 if { req.fhdr(host) -m sub / , ? @ '#' }\n"
                        "    http-request set-var(txn.port) so_name,field(2,-)\n"
                        "    http-request set-var(txn.port) dst_port if { var(txn.port) -m str 0 }\n"
                        "    http-request disable-l7-retry unless " IDEMPOTENT "\n");
    put_headers(o, out);
    if (o->access_log[0] != '\0')
        buf_append_str(out, "    http-request set-var(txn.client) src,regsub(^::ffff:,)\n");
    buf_append_str(out, "    http-request lua.route\n");
    buf_append_str(out, limits);
    if (o->access_log[0] != '\0')
        buf_append_str(out, access_log);
    buf_append_str(out, "    http-request return status 500 unless { var(txn.backend) -m found }\n"
                        "    http-request set-pathq %[var(txn.uri)] if { var(txn.uri) -m found }\n"
                        "    http-request wait-for-body time 60s if { var(txn.mirrors) -m found }\n"
                        "    http-request lua.mirror if { var(txn.mirrors) -m found }\n");
    buf_append_str(out, like_nginx);
    buf_append_str(out, upgrades);
    buf_append_str(out, has_pods);
    buf_append_str(out, retarget);
    buf_append_str(out, detours);
    buf_append_str(out, use_backend);
    buf_append_str(out, responses);
}

/* For the processes that this one has replaced; see router/successor.lua. Only release 1.2.0 asks for "backends". */
static const char lookups[] =
    "    http-request lua.exchange_counts if { var(txn.backend) -m str relays }\n"
    "    http-request return status 200 content-type text/plain string ok "
    "hdr x-entry %[var(txn.offered)] if { var(txn.backend) -m str relays }\n"
    "    http-request return status 200 content-type text/plain string ok "
    "hdr x-entry %[query,url_dec,map(" GUARD_MAP_FILE ",none)] if { var(txn.backend) -m str guards }\n"
    "    http-request return status 200 content-type text/plain string ok "
    "hdr x-entry %[query,url_dec,map(" ROUTE_MAP_FILE ",none)] if { var(txn.backend) -m str routes }\n"
    "    http-request return status 200 content-type text/plain string ok hdr x-entry found "
    "if { var(txn.backend) -m str backends } { query,nbsrv ge 0 } || "
    "{ var(txn.backend) -m str backends } { query,map(" ROUTE_MAP_FILE ") -m found }\n";

/* The first frontend has the timeouts for the client. */
static void put_subrequests(const struct config_options *o, struct buf *out)
{
    buf_printf(out,
               "frontend subrequests\n"
               "    bind " SOCKET "subrequests\n"
               "    bind " SOCKET "counted accept-proxy\n"
               "    no log\n"
               "    option accept-invalid-http-request\n" /* a target from HTTP/2 may have any byte */
               "    timeout client " UNLIMITED "\n"
               "    http-request deny unless { req.fhdr(x-keelson-to),field(1,|) -m str %s }\n"
               "    http-request set-var(txn.backend) req.fhdr(x-keelson-to),field(2,|)\n"
               "    http-request set-var(txn.to_host) req.fhdr(x-keelson-to),field(3,|)\n"
               "    http-request set-var(txn.to_port) req.fhdr(x-keelson-to),field(4,|)\n"
               "    http-request set-var(txn.hash) req.fhdr(x-keelson-to),field(5,|),b64dec\n"
               "    http-request set-var(txn.to_timeout) req.fhdr(x-keelson-to),field(6,|)\n"
               "    http-request set-var(txn.origin) req.fhdr(x-keelson-to),field(7,|)\n"
               "    http-request del-header x-keelson-to\n"
               "    http-request set-var(txn.host) req.hdr(host),field(1,:),lower\n"
               "    http-request disable-l7-retry unless " IDEMPOTENT "\n",
               o->secret, o->secret, PROOF(o));
    if (o->access_log[0] != '\0')
        buf_append_str(out, "    http-after-response set-header x-keelson-server %b/%s\n");
    buf_append_str(out, lookups);
    buf_append_str(out, has_pods);
    buf_append_str(out, "    http-request lua.retarget unless has_pods\n");
    buf_append_str(out, use_backend);
}

/* --- backends --- */

/* The rule's backend has the timeouts. */
static void put_detour(const struct config_options *o, const char *name, struct buf *out)
{
    buf_printf(out,
               "backend %s\n"
               "    timeout server " UNLIMITED "\n"
               "    timeout tunnel " UNLIMITED "\n"
               "    retry-on conn-failure\n"
               "    http-request set-header x-keelson-to %s|%%[var(txn.backend)]|%%[var(txn.to_host)]|"
               "%%[var(txn.to_port)]|%%[var(txn.hash),base64]|%%[var(txn.to_timeout)]|%s|%%[var(txn.body_max)]\n",
               name, PROOF(o), ORIGIN);
}

/* A backend with HTTP/2 is reached with that protocol, which its trailers and its streams in both directions need.
 * No connection is reused, because the process at its end may have been replaced. */
static void put_inner_servers(const struct config_options *o, struct buf *out)
{
    buf_printf(out,
               "    use-server grpc if { var(txn.is_grpc) -m found }\n"
               "    server inner " SOCKET "counted send-proxy-v2\n"
               "    server grpc " SOCKET "counted send-proxy-v2 proto h2 weight 0 max-reuse 0\n"
               "    option http-server-close\n",
               o->secret, o->secret);
}

/* A filter slows every request of its proxy, so only bodies of unknown length pass one. */
static void put_detours(const struct config_options *o, struct buf *out)
{
    put_detour(o, "successor", out);
    put_inner_servers(o, out);

    put_detour(o, "counted", out);
    buf_append_str(
        out, "    filter lua.count\n"
             "    http-error status 400 content-type text/plain string \"the request's body is too large or invalid\"\n"
             "    http-after-response set-status 413 if { var(txn.too_large) -m found }\n");
    put_inner_servers(o, out);

    put_detour(o, "buffered", out);
    buf_printf(out,
               "    option http-server-close\n"
               "    http-request wait-for-body time 60s at-least 1 if { req.hdr(expect) -m found }\n"
               "    http-request del-header upgrade\n" /* the service relays no tunnel */
               "    server spool " SOCKET "spool send-proxy\n",
               o->secret);
}

/* See router/buffering.lua and router/relay.lua. */
static void put_spool(const struct config_options *o, struct buf *out)
{
    buf_printf(out,
               "listen spool\n"
               "    bind " SOCKET "spool\n"
               "    timeout client " UNLIMITED "\n"
               "    timeout server " UNLIMITED "\n"
               "    filter lua.release\n"
               "    tcp-request content use-service lua.buffer\n"
               "listen paced\n"
               "    bind " SOCKET "paced\n"
               "    timeout client " UNLIMITED "\n"
               "    timeout server " UNLIMITED "\n"
               "    timeout server-fin 1s\n"
               "    filter lua.pace\n"
               "    server inner " SOCKET "counted\n",
               o->secret, o->secret, o->secret);
}

/* The address is checked after the name is resolved, so no name can lead to this node's own services. */
static void put_outside(struct buf *out)
{
    static const char *const backends[][2] = {{"outside", ""},
                                              {"outside-tls", " ssl verify none sni var(txn.to_host)"}};
    buf_append_str(out, "resolvers system\n    parse-resolv-conf\n");
    for (size_t i = 0; i < ARRAY_LEN(backends); i++)
        buf_printf(
            out,
            "backend %s\n"
            "    http-request set-var(txn.to_ip) var(txn.to_host),ipmask(32,128)\n"
            "    http-request do-resolve(txn.to_ip,system,ipv4) var(txn.to_host) unless { var(txn.to_ip) -m found }\n"
            "    http-request return status 502 unless { var(txn.to_ip) -m found }\n"
            "    http-request return status 502 if { var(txn.to_ip) -m ip " OWN_NETWORKS " }\n"
            "    http-request set-dst var(txn.to_ip)\n"
            "    http-request set-dst-port var(txn.to_port)\n"
            "    http-request set-timeout server var(txn.to_timeout) if { var(txn.to_timeout) -m int gt 0 }\n"
            "    server any 0.0.0.0:0%s\n",
            backends[i][0], backends[i][1]);
}

static void put_backends(const struct model *m, const struct servers *servers, bool tcp, struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; servers != NULL && (e = map_next(&m->backends.by_name, &at)) != NULL;) {
        const struct backend *b = e->value;
        if (b->is_tcp == tcp)
            servers_print(b, out);
    }
}

static void put_passwords(const struct model *m, struct buf *out)
{
    struct map_entry *e;
    buf_append_str(out, "userlist passwords\n");
    for (size_t at = 0; (e = map_next(&m->passwords, &at)) != NULL;)
        buf_printf(out, "    user %s password %s\n", e->key, (const char *)e->value);
}

/* --- TLS passthrough --- */

static void put_passthrough(const struct model *m, const struct gateways *g, const struct config_options *o,
                            struct buf *out)
{
    SCOPED(buf_release) struct buf binds = {0};
    buf_append_str(out, "defaults\n"
                        "    mode tcp\n"
                        "    timeout connect 2s\n"
                        "    timeout client 1h\n"
                        "    timeout server 1h\n"
                        "    retries 3\n"
                        "    option redispatch 1\n"
                        "backend closed\n");
    for (size_t at = 0; at < g->door_count + 2; at++) {
        const struct door d = door_at(m, g, o, at);
        if (d.has_passthrough)
            buf_printf(&binds, "    bind %s name %s\n", d.address, d.name);
        if (d.has_passthrough && d.has_https)
            buf_printf(out,
                       "backend inner-%s\n    server inner " SOCKET "%s send-proxy-v2 proxy-v2-options unique-id\n",
                       d.name, o->secret, d.name);
    }
    if (binds.size > 0) {
        buf_printf(out, "frontend tls\n%s    unique-id-format %s\n", binds.data, PROOF(o));
        put_proxy_protocol(o, out);
        buf_append_str(out, "    tcp-request inspect-delay 10s\n"
                            "    tcp-request content lua.pass if { req.ssl_hello_type 1 }\n"
                            "    use_backend %[var(txn.backend)] if { var(txn.backend) -m found }\n"
                            "    use_backend inner-%[so_name]\n");
    }
}

void config_main(const struct model *m, const struct gateways *g, const struct config_options *o,
                 const struct servers *servers, struct buf *out)
{
    buf_append_str(out, version_check);
    put_global(m, o, out);
    put_passwords(m, out);
    put_defaults(o, out);
    if (o->metrics[0] != '\0')
        buf_printf(out, "frontend metrics\n    bind %s\n    http-request use-service prometheus-exporter\n",
                   o->metrics);
    put_frontend(m, g, o, out);
    put_subrequests(o, out);
    put_detours(o, out);
    buf_append_str(out, "backend unavailable\n"
                        "backend limits\n"
                        "    stick-table type string len 80 size 100k expire 1h store gpt0,conn_cur\n");
    if (m->reaches_outside)
        put_outside(out);
    put_backends(m, servers, false, out);
    if (servers != NULL)
        servers_print_spares(servers, out);
    put_passthrough(m, g, o, out);
    put_spool(o, out);
    put_backends(m, servers, true, out);
}

/* --- other files --- */

static const struct client_check *client_of(const struct model *m, const struct certificate_use *use, const char *host)
{
    return use->door != 0 || m->clients.size == 0 ? NULL : map_get(&m->clients, slice_str(host + (host[0] == '*')));
}

static const struct wildcard_exceptions *exceptions_of(const struct model *m, unsigned door, const char *host)
{
    return door != 0 ? NULL : map_get(&m->exceptions, slice_str(host + (host[0] == '*')));
}

static void put_exceptions(const struct wildcard_exceptions *list, struct buf *out)
{
    for (size_t i = 0; list != NULL && i < list->count; i++)
        buf_printf(out, " !%s", list->hosts[i]);
}

static void put_use(const struct model *m, const struct certificate_use *use, struct map *covered, struct buf *out)
{
    size_t in_line = 0;
    for (size_t i = 0; i < use->host_count; i++) {
        const char *host = use->hosts[i];
        const struct client_check *client = client_of(m, use, host);
        const struct wildcard_exceptions *exceptions = exceptions_of(m, use->door, host);
        const bool is_alone = client != NULL || exceptions != NULL;
        if (is_alone || in_line % LINE_HOSTS_MAX == 0) {
            buf_append_char(out, '\n');
            config_certificate_name(slice_str(use->secret), out);
        }
        if (client != NULL) {
            buf_printf(out, " [%s]", client->options);
            map_put(covered, slice_str(host + (host[0] == '*')), out);
        }
        buf_printf(out, " %s", host);
        put_exceptions(exceptions, out);
        in_line = is_alone ? 0 : in_line + 1;
    }
}

/* The first line serves the clients that match no other. A host without a certificate may still ask for the client's. */
static void put_certificates(const struct model *m, unsigned door, struct buf *out)
{
    const struct certificate_use *usual = NULL;
    SCOPED(map_release) struct map covered = {0};
    struct map_entry *e;
    for (size_t i = 0; usual == NULL && i < m->certificate_count; i++)
        if (m->certificates[i].is_default && m->certificates[i].door == door)
            usual = &m->certificates[i];
    if (usual != NULL)
        config_certificate_name(slice_str(usual->secret), out);
    else
        buf_append_str(out, CONFIG_DEFAULT_CERTIFICATE);
    buf_append_str(out, " *"); /* without a filter, its own names would compete with the other lines */
    for (size_t i = 0; i < m->certificate_count; i++)
        if (m->certificates[i].door == door)
            put_use(m, &m->certificates[i], &covered, out);
    for (size_t at = 0; door == 0 && (e = map_next(&m->clients, &at)) != NULL;)
        if (map_get(&covered, map_key(e)) == NULL) {
            buf_printf(out, "\n" CONFIG_DEFAULT_CERTIFICATE " [%s] %s%s",
                       ((const struct client_check *)e->value)->options, e->key[0] == '.' ? "*" : "", e->key);
            put_exceptions(exceptions_of(m, door, e->key), out);
        }
    buf_append_char(out, '\n');
}

void config_files(const struct model *m, const struct gateways *g, struct map *ret)
{
    struct map_entry *e;
    char name[48];
    router_script_print(files_add(ret, SLICE(ROUTER_SCRIPT_FILE)));
    for (size_t i = 0; i <= g->door_count; i++) {
        const unsigned door = i == 0 ? 0 : g->doors[i - 1].port;
        list_name(door, name);
        if (door == 0 || g->doors[i - 1].has_https)
            put_certificates(m, door, files_add(ret, slice_str(name)));
    }
    for (size_t at = 0; (e = map_next(&m->files, &at)) != NULL;)
        buf_append_str(files_add(ret, map_key(e)), e->value);
}

void config_certificate_name(struct slice secret, struct buf *out)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(secret, hash);
    buf_printf(out, "%s.pem", hash);
}
