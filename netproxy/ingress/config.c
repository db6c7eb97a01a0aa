/* Prints HAProxy's configuration; see config.h. */
#include "common/base.h"

#include "common/ip.h"
#include "common/crypto/tls.h"
#include "netproxy/ingress/config.h"

#include <stdio.h>

#define LINE_HOSTS_MAX 128 /* HAProxy limits a line of a certificate list to 2048 words and 64 KiB */
#define HEADERS_MAX 1000
#define HEADER_OVERHEAD 8  /* the bytes that HAProxy's buffer needs for a header besides its text */
#define REWRITE_BYTES 4096 /* room for the headers that HAProxy and HTTPRoutes add */

const char *const config_map_names[CONFIG_MAPS] = {[CONFIG_EXACT] = "exact.map",
                                                   [CONFIG_PREFIXES] = "prefixes.map",
                                                   [CONFIG_DEFAULTS] = "defaults.map",
                                                   [CONFIG_SECURE] = "secure.map",
                                                   [CONFIG_CERTIFICATES] = "certificates.list",
                                                   [CONFIG_OWNERS] = "owners.map",
                                                   [CONFIG_SUFFIX_OWNERS] = "suffix-owners.map"};

/* After a reload, requests in flight, such as WebSockets, are closed after an hour at the latest. */
static void put_global(const struct config_options *o, struct buf *out)
{
    buf_printf(out,
               "global\n"
               "    stats socket %s/" CONFIG_SOCKET " mode 600 level admin expose-fd listeners\n"
               "    hard-stop-after 1h\n"
               "    ssl-default-bind-options ssl-min-ver TLSv1.2\n"
               "    crt-base %s\n"
               "    tune.bufsize %u\n"
               "    tune.maxrewrite %d\n"
               "    tune.http.maxhdr %d\n",
               o->directory, o->directory, o->header_bytes + HEADERS_MAX * HEADER_OVERHEAD + REWRITE_BYTES,
               REWRITE_BYTES, HEADERS_MAX);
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
                        "    option idle-close-on-response\n"
                        "    option forwardfor\n");
    if (o->access_log[0] != '\0')
        buf_append_str(out, "    log global\n    option httplog\n");
}

static void put_headers(const struct config_options *o, struct buf *out)
{
    const char *unless = "";
    if (o->proxies[0] != '\0') {
        buf_printf(out, "    acl proxied src %s\n", o->proxies);
        unless = " unless proxied";
    }
    buf_printf(out,
               "    http-request del-header x-forwarded-for%s\n"
               "    http-request del-header x-forwarded-proto%s\n"
               "    http-request del-header x-forwarded-host%s\n"
               "    http-request del-header x-forwarded-port%s\n",
               unless, unless, unless, unless);
    buf_append_str(out, "    http-request set-header x-forwarded-proto %[ssl_fc,iif(https,http)] "
                        "unless { req.hdr(x-forwarded-proto) -m found }\n"
                        "    http-request set-header x-forwarded-host %[req.hdr(host)] "
                        "unless { req.hdr(x-forwarded-host) -m found }\n"
                        "    http-request set-header x-forwarded-port %[dst_port] "
                        "unless { req.hdr(x-forwarded-port) -m found }\n");
}

/* Rules for the exact host come first, then those for "*.example.com", then those without a host. Within each, exact
 * paths come before the longest prefix. Other requests go to a default backend, chosen in the same order. */
static void put_lookups(const struct config_options *o, struct buf *out)
{
    static const struct {
        const char *key;
        enum config_map map;
    } lookups[] = {
        {"var(txn.host),concat(,txn.path)", CONFIG_EXACT},
        {"var(txn.host),concat(,txn.prefix)", CONFIG_PREFIXES},
        {"var(txn.domain),concat(,txn.path)", CONFIG_EXACT},
        {"var(txn.domain),concat(,txn.prefix)", CONFIG_PREFIXES},
        {"var(txn.path)", CONFIG_EXACT},
        {"var(txn.prefix)", CONFIG_PREFIXES},
        {"var(txn.host)", CONFIG_DEFAULTS},
        {"var(txn.domain)", CONFIG_DEFAULTS},
        {"str(*)", CONFIG_DEFAULTS},
    };
    for (size_t i = 0; i < ARRAY_LEN(lookups); i++)
        buf_printf(out, "    http-request set-var(txn.backend) %s,%s(%s/%s) unless found\n", lookups[i].key,
                   lookups[i].map == CONFIG_PREFIXES ? "map_beg" : "map_str", o->directory,
                   config_map_names[lookups[i].map]);
}

static void put_owner(const struct config_options *o, struct buf *out)
{
    const char *const exact = config_map_names[CONFIG_OWNERS];
    buf_printf(out,
               "    acl owned var(txn.owner) -m found\n"
               "    http-request set-var(txn.owner) var(txn.host),map_str(%s/%s)\n"
               "    http-request set-var(txn.owner) var(txn.domain),map_str(%s/%s) unless owned\n"
               "    http-request set-var(txn.owner) var(txn.host),map_end(%s/%s) unless owned\n"
               "    http-request set-var(txn.owner) str(*),map_str(%s/%s," OWNER_NONE ") unless owned\n",
               o->directory, exact, o->directory, exact, o->directory, config_map_names[CONFIG_SUFFIX_OWNERS],
               o->directory, exact);
}

static bool forbids_any(const struct model *m)
{
    for (size_t i = 0; i < m->route_count; i++)
        if (strcmp(m->routes[i].backend, BACKEND_FORBIDDEN) == 0)
            return true;
    return false;
}

/* A wider rule may have the same backend, which takes "//admin" or "/%61dmin" for "/admin". So the lookups first run
 * with the normalized path, and again in lower case. They leave only `txn.forbidden`. */
static void put_forbidden_lookups(const struct config_options *o, struct buf *out)
{
    buf_append_str(out, "    http-request set-var(txn.path) str(" INGRESS_AMBIGUOUS_PATH ")\n"
                        "    http-request set-var(txn.path) path,url_dec,regsub(//+,/,g) unless { "
                        "path,url_dec,concat(/) -m sub /./ /../ }\n");
    for (int lower = 0; lower < 2; lower++) {
        if (lower)
            buf_append_str(out, "    http-request set-var(txn.path) var(txn.path),lower\n");
        buf_append_str(out, "    http-request set-var(txn.prefix) var(txn.path),concat(/)\n");
        put_lookups(o, out);
        buf_append_str(out,
                       "    http-request set-var(txn.forbidden) bool(1) if { var(txn.backend) -m str " BACKEND_FORBIDDEN
                       " }\n"
                       "    http-request unset-var(txn.backend)\n");
    }
    buf_append_str(out, "    http-request set-var(txn.path) path\n"
                        "    http-request set-var(txn.prefix) path,concat(/)\n");
}

static void put_forbid(const char *condition, struct buf *out)
{
    buf_printf(
        out, "    http-request set-var(txn.backend) str(" BACKEND_FORBIDDEN ") if { var(txn.forbidden) -m found } %s\n",
        condition);
}

static void put_redirect(const struct config_options *o, struct buf *out)
{
    const char *const map = config_map_names[CONFIG_SECURE];
    char port[16] = "";
    if (o->https_port != 443)
        (void)snprintf(port, sizeof port, ":%u", o->https_port);
    buf_printf(out,
               "    acl secure var(txn.host),map_str(%s/%s) -m found\n"
               "    acl secure var(txn.domain),map_str(%s/%s) -m found\n"
               "    http-request redirect prefix https://%%[var(txn.host)]%s code 308 if secure !found "
               "{ req.hdr(x-forwarded-proto) http } !{ path_beg /.well-known/acme-challenge/ }\n",
               o->directory, map, o->directory, map, port);
}

/* The first match wins. One of its backends is chosen at random, by weight. */
static void put_matches(const struct gateways *g, bool fallbacks, struct buf *out)
{
    for (size_t i = 0; i < g->match_count; i++) {
        const struct gateway_match *m = &g->matches[i];
        unsigned total = 0, below = 0;
        if (m->fallback != fallbacks)
            continue;
        buf_append_str(out, m->tests);
        for (size_t k = 0; k < m->choice_count; k++)
            total += m->choices[k].weight;
        if (m->choice_count > 1)
            buf_printf(out,
                       "    http-request set-var(txn.dice) "
                       "rand(%u) if !found%s\n",
                       total, m->condition);
        for (size_t k = 0; k < m->choice_count; k++) {
            below += m->choices[k].weight;
            buf_printf(out, "    http-request set-var(txn.backend) str(%s) if !found%s", m->choices[k].backend,
                       m->condition);
            if (k + 1 < m->choice_count)
                buf_printf(out, " { var(txn.dice) -m int lt %u }", below);
            buf_append_char(out, '\n');
        }
    }
}

static void put_routing(const struct model *m, const struct gateways *g, const struct config_options *o,
                        struct buf *out)
{
    const bool forbids = forbids_any(m);
    if (forbids)
        put_forbidden_lookups(o, out);
    if (g->match_count > 0) {
        put_owner(o, out);
        if (forbids)
            put_forbid("{ var(txn.owner) -m end " OWNER_GUARDED " }", out);
        buf_append_slice(out, buf_slice(&g->listener_tests));
        put_matches(g, false, out);
    }
    if (forbids)
        put_forbid("!found", out);
    put_redirect(o, out);
    put_lookups(o, out);
    put_matches(g, true, out);
}

static void put_frontend(const struct model *m, const struct gateways *g, const struct config_options *o,
                         struct buf *out)
{
    char http[64], https[64];
    ip_host_port(slice_str(o->address), o->http_port, http, sizeof http);
    ip_host_port(slice_str(o->address), o->https_port, https, sizeof https);
    buf_printf(out,
               "frontend requests\n"
               "    bind %s\n"
               "    bind %s ssl crt-list %s/%s alpn h2,http/1.1\n",
               http, https, o->directory, config_map_names[CONFIG_CERTIFICATES]);
    if (o->proxy_protocol[0] != '\0')
        buf_printf(out, "    tcp-request connection expect-proxy layer4 if { src %s }\n", o->proxy_protocol);
    buf_append_str(out, "    http-request set-var(txn.host) req.hdr(host),field(1,:),rtrim(.),lower\n"
                        /* The keys of maps join the host and the path. */
                        "    http-request deny deny_status 400 if { var(txn.host) -m sub / }\n"
                        "    http-request set-var(txn.domain) var(txn.host),regsub(^[^.]*,)\n"
                        "    http-request set-var(txn.path) path\n"
                        "    http-request set-var(txn.prefix) path,concat(/)\n"
                        "    http-request disable-l7-retry unless { method GET HEAD OPTIONS }\n");
    put_headers(o, out);
    buf_append_str(out, "    acl found var(txn.backend) -m found\n");
    put_routing(m, g, o, out);
    buf_append_str(out, "    http-request return status 404 content-type text/plain string \"no rule has this host and "
                        "path\\n\" unless found\n"
                        "    use_backend %[var(txn.backend)]\n");
}

static void put_backend(const struct backend *b, const struct slots *slots, struct buf *out)
{
    static const char *const protocols[] = {
        [BACKEND_HTTP] = "",
        [BACKEND_HTTPS] = " ssl verify none sni var(txn.host)", /* pods' certificates are not signed by a known CA */
        [BACKEND_HTTP2] = " proto h2"};
    buf_printf(out, "backend %s\n", b->name);
    buf_append_str(out, b->sticky ? "    balance source\n    hash-type consistent\n" : "    balance roundrobin\n");
    if (b->protocol != BACKEND_HTTP || b->proxy_protocol != 0)
        buf_printf(out, "    default-server%s%s\n", protocols[b->protocol],
                   b->proxy_protocol == 1   ? " send-proxy"
                   : b->proxy_protocol == 2 ? " send-proxy-v2"
                                            : "");
    if (b->timeout_s > 0)
        buf_printf(out, "    timeout server %us\n", b->timeout_s);
    if (b->lines != NULL)
        buf_append_str(out, b->lines);
    if (slots != NULL)
        slots_print(slots, slice_str(b->name), out);
}

void config_main(const struct model *m, const struct gateways *g, const struct config_options *o,
                 const struct slots *slots, struct buf *out)
{
    struct map_entry *e;
    put_global(o, out);
    put_defaults(o, out);
    if (o->metrics[0] != '\0')
        buf_printf(out, "frontend metrics\n    bind %s\n    http-request use-service prometheus-exporter\n",
                   o->metrics);
    put_frontend(m, g, o, out);
    buf_append_str(out, "backend " BACKEND_UNAVAILABLE "\n"
                        "backend " BACKEND_FORBIDDEN "\n"
                        "    http-request return status 403 content-type text/plain string \"the access restrictions "
                        "of this Ingress are not supported\\n\"\n"
                        "backend " BACKEND_INVALID "\n"
                        "    http-request return status 500 content-type text/plain string \"the HTTPRoute leads to no "
                        "Service\\n\"\n");
    for (size_t at = 0; (e = map_next(&m->backends.by_name, &at)) != NULL;)
        put_backend(e->value, slots, out);
}

static void put_certificates(const struct model *m, struct buf *out)
{
    buf_append_str(out, CONFIG_DEFAULT_CERTIFICATE "\n"); /* the first one serves clients that match no other */
    for (size_t i = 0; i < m->certificate_count; i++) {
        config_certificate_name(slice_str(m->certificates[i].secret), out);
        for (size_t j = 0; j < m->certificates[i].host_count; j++) {
            if (j > 0 && j % LINE_HOSTS_MAX == 0) {
                buf_append_char(out, '\n');
                config_certificate_name(slice_str(m->certificates[i].secret), out);
            }
            buf_printf(out, " %s", m->certificates[i].hosts[j]);
        }
        buf_append_char(out, '\n');
    }
}

void config_map(const struct model *m, enum config_map which, struct buf *out)
{
    static const enum route_sort sorts[] = {
        [CONFIG_EXACT] = ROUTE_EXACT, [CONFIG_PREFIXES] = ROUTE_PREFIX, [CONFIG_DEFAULTS] = ROUTE_DEFAULT};
    buf_append_str(out, "");
    if (which == CONFIG_CERTIFICATES)
        put_certificates(m, out);
    if (which == CONFIG_OWNERS || which == CONFIG_SUFFIX_OWNERS)
        host_owners_print(&m->owners, which == CONFIG_SUFFIX_OWNERS, out);
    for (size_t i = 0; which == CONFIG_SECURE && i < m->secure_count; i++)
        buf_printf(out, "%s yes\n", m->secure[i]);
    for (size_t i = 0; which <= CONFIG_DEFAULTS && i < m->route_count; i++) {
        const struct route *r = &m->routes[i];
        if (r->sort == sorts[which])
            buf_printf(out, "%s%s %s\n", r->host[0] == '\0' && r->sort == ROUTE_DEFAULT ? "*" : r->host, r->path,
                       r->backend);
    }
}

void config_certificate_name(struct slice secret, struct buf *out)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(secret, hash);
    buf_printf(out, "%s.pem", hash);
}
