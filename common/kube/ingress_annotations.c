/* The table of other controllers' annotations; see ingress_annotations.h. */
#include "common/base.h"

#include "common/kube/ingress_annotations.h"

#include "common/kube/ingress_nginx.h"
#include "common/separated.h"

#include <ctype.h>

#define KEY_BYTES_MAX 320 /* a qualified name is shorter */

#define CONTROLLERS                                                                                                    \
    "ingress nginx haproxy traefik konghq.com projectcontour.io contour.heptio.com apisix higress.io zalando.org "     \
    "pomerium f5.com citrix.com ngrok.com getambassador.io networking.gke.io bunkerweb.io"

/* Columns hold words, one of which must be part of the key's prefix or name. NULL matches all. The first row that
 * matches decides. Words also catch annotations that a controller adds later. */
static const struct row {
    const char *prefixes, *names;
    enum ingress_annotation class;
    const char *open_values; /* with these it restricts nothing */
} rows[] = {
    {"keelson.io cert-manager.io", NULL, INGRESS_ANNOTATION_UNRELATED, NULL},
    {"kubernetes.io", "ingress.allow-http", INGRESS_ANNOTATION_GUARDS_PATHS, "true"},
    {CONTROLLERS, "cors limit-whitelist limit-allowlist auth-realm", INGRESS_ANNOTATION_IGNORED, NULL},
    /* ingress-nginx's prefix can be configured. cert-manager's challenges allow all sources explicitly. */
    {NULL, "whitelist allowlist white-list allow-list", INGRESS_ANNOTATION_GUARDS_PATHS, "0.0.0.0/0 ::/0"},
    {NULL, "auth-tls server-snippet", INGRESS_ANNOTATION_GUARDS_HOSTS, "off"},
    {NULL,
     "denylist blacklist blocklist deny-list source-range auth-type auth-secret auth-url basic-auth "
     "configuration-snippet modsecurity",
     INGRESS_ANNOTATION_GUARDS_PATHS, "false none"},
    {"pomerium bunkerweb.io appprotect", NULL, INGRESS_ANNOTATION_GUARDS_PATHS, NULL},
    {"alb.ingress", "scheme", INGRESS_ANNOTATION_GUARDS_PATHS, "internet-facing"},
    /* Traefik's chart exposes only the first two. The others are their usual names in its version 1. */
    {"traefik", "entrypoints entry-points", INGRESS_ANNOTATION_GUARDS_PATHS, "web websecure http https"},
    {CONTROLLERS, "inbound-cidrs", INGRESS_ANNOTATION_GUARDS_PATHS, "0.0.0.0/0 ::/0"},
    {CONTROLLERS, "ssl-policy lb-policy referrer-policy content-security-policy", INGRESS_ANNOTATION_IGNORED, NULL},
    /* Authentication, sources and firewalls. */
    {CONTROLLERS,
     "auth jwt oidc mtls client-ca client-crl client-cert verify-client tls.options deny block allowed allow-methods "
     "acl access-control security-group private internal waf owasp csrf",
     INGRESS_ANNOTATION_GUARDS_PATHS, "false off none"},
    /* Configuration that may do any of that. */
    {CONTROLLERS,
     "snippet config plugin middleware modules polic filter predicate skipper-routes conditions. cr-backend",
     INGRESS_ANNOTATION_GUARDS_PATHS, NULL},
    {"konghq.com", "methods headers. snis override", INGRESS_ANNOTATION_GUARDS_PATHS, NULL},
    {CONTROLLERS, NULL, INGRESS_ANNOTATION_IGNORED, NULL},
};

static bool contains_any(struct slice text, const char *words)
{
    for (struct slice rest = slice_str(words); rest.size > 0 && text.size > 0;) {
        const struct slice word = slice_cut(&rest, ' ');
        if (memmem(text.data, text.size, word.data, word.size) != NULL)
            return true;
    }
    return false;
}

static bool is_open(const struct row *r, struct slice value)
{
    bool open = value.size == 0;
    while (value.size > 0) {
        const struct slice one = slice_trim(slice_cut(&value, ','));
        if (!separated_has(slice_str(r->open_values), ' ', one))
            return false;
        open |= !slice_is(one, "::/0"); /* alone, it excludes all IPv4 clients */
    }
    return open;
}

enum ingress_annotation ingress_annotation_guess(struct slice key, struct slice value)
{
    char lower[KEY_BYTES_MAX];
    struct slice name = {lower, MIN(key.size, sizeof lower)};
    for (size_t i = 0; i < name.size; i++)
        lower[i] = (char)(key.data[i] == '_' ? '-' : tolower((unsigned char)key.data[i]));
    const struct slice prefix = slice_cut(&name, '/');
    if (name.size == 0) /* as in traefik.frontend.auth.basic */
        name = prefix;
    for (const struct row *r = rows; r < rows + ARRAY_LEN(rows); r++)
        if ((r->prefixes == NULL || contains_any(prefix, r->prefixes)) &&
            (r->names == NULL || contains_any(name, r->names)))
            return r->class > INGRESS_ANNOTATION_IGNORED && is_open(r, value) ? INGRESS_ANNOTATION_IGNORED : r->class;
    return INGRESS_ANNOTATION_UNRELATED;
}

struct ingress_verdict ingress_annotation_judge(const struct json *ingress, struct slice key, struct slice value)
{
    struct ingress_verdict verdict;
    if (slice_has_prefix(key, SLICE(NGINX_PREFIX)) &&
        nginx_judge(ingress, slice_from(key, strlen(NGINX_PREFIX)), value, &verdict))
        return verdict;
    const enum ingress_annotation class = ingress_annotation_guess(key, value);
    if (class == INGRESS_ANNOTATION_IGNORED && nginx_ignores(key))
        return (struct ingress_verdict){INGRESS_ANNOTATION_NEEDLESS, "ingress-nginx ignores it too"};
    const bool is_snippet = slice_has_suffix(key, SLICE("snippet"));
    return (struct ingress_verdict){class, is_snippet ? "snippets are never interpreted" : "it is not supported"};
}

enum ingress_annotation ingress_annotations_strictest(const struct json *ingress)
{
    enum ingress_annotation strictest = INGRESS_ANNOTATION_UNRELATED;
    for (struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations")); json_next(&i);) {
        const enum ingress_annotation class = ingress_annotation_judge(ingress, i.key, json_string(i.value)).class;
        strictest = MAX(strictest, class);
    }
    return strictest;
}
