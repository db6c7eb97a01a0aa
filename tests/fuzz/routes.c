/* URL routes, the Accept header, and the links of proxied pages. The input is "METHOD PATH?QUERY", a line break, and a
 * text that serves as header, address and page. */
#include "tests/fuzz/fuzz.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/proxy/html_links.h"
#include "apiserver/proxy/proxy_headers.h"
#include "apiserver/proxy/proxy_target.h"
#include "apiserver/request/route.h"

#define PREFIX "/api/v1/namespaces/a/pods/b/proxy"

static bool is_segment(struct slice s) { return slice_find(s, '/') == s.size; }

static bool follows(struct slice path, const char *before, struct slice segment)
{
    struct buf text = {0};
    buf_append_str(&text, before);
    buf_append_slice(&text, segment);
    const bool found = memmem(path.data, path.size, text.data, text.size) != NULL;
    buf_release(&text);
    return found;
}

/* Authorization and the store's keys rely on this: no part has a '/', and a namespace comes only from its place. */
static void check_route(const struct http_request *q)
{
    struct route r;
    struct proxy_name name;
    route_parse(q, &r);
    ASSERT(route_verb_name(&r) != NULL);
    ASSERT(is_segment(r.group) && is_segment(r.version) && is_segment(r.resource));
    ASSERT(is_segment(r.namespace) && is_segment(r.name));
    ASSERT(r.is_resource || r.resource.size + r.namespace.size + r.name.size + r.subresource.size == 0);
    ASSERT(r.namespace.size == 0 || follows(q->path, "/namespaces/", r.namespace));
    ASSERT(r.namespace.size == 0 || r.nested ||
           (slice_is(r.resource, "namespaces") && slice_equal(r.name, r.namespace)));
    route_set_kind(&r, r.is_resource ? kinds_find(r.group, r.version, r.resource) : NULL);
    ASSERT(r.sub == NULL || slice_is(r.subresource, r.sub->name));
    ASSERT(r.behind.size == 0 || (r.sub->connects == CONNECTS_PROXY && r.behind.data[0] == '/'));
    ASSERT(r.behind.size == 0 || slice_has_suffix(q->path, r.behind));
    if (proxy_name_parse(r.name, &name))
        ASSERT(slice_find(name.name, ':') == name.name.size);
}

/* The proxy's request line has no space or control character, and its path decodes to the original. */
static void check_target(const struct http_request *q)
{
    struct buf target = {0}, decoded = {0};
    proxy_encode_path(q->path, &target);
    ASSERT(slice_find(buf_slice(&target), '?') == target.size);
    if (http_percent_decode(buf_slice(&target), false, &decoded) == 0)
        ASSERT(slice_equal(buf_slice(&decoded), q->path));
    proxy_encode_query(q->query, &target);
    for (size_t i = 0; i < target.size; i++)
        ASSERT(target.data[i] > ' ' && target.data[i] != 127);
    buf_release(&target);
    buf_release(&decoded);
}

static void check_accept(struct slice header, struct slice include)
{
    struct accepted accepted;
    struct failure f = {0};
    const char *version = NULL;
    if (accept_parse(header, include, false, &accepted, &f) == 0)
        ASSERT(!accepted.table);
    failure_release(&f);
    (void)accept_parse(header, include, true, &accepted, &f); /* any result will do */
    failure_release(&f);
    ASSERT(!accept_protobuf(header, false, &accepted) || accepted.format == EVENT_PARTIAL);
    ASSERT(accept_aggregated(header, &version) == (version != NULL));
}

static void rewrite(struct slice page, size_t piece, struct slice prefix, struct buf *out)
{
    struct html_links h = {.prefix = prefix, .hosts = {SLICE("10.0.0.1:80"), SLICE("api.example")}};
    for (size_t at = 0; at < page.size; at += piece)
        html_links_write(&h, slice_of(page.data + at, MIN(piece, page.size - at)), out);
    html_links_end(&h, out);
    html_links_release(&h);
}

/* The result does not depend on how the page arrives. An address stays as it is, or leads below the prefix. */
static void check_page(struct slice page)
{
    const struct html_links h = {.prefix = SLICE(PREFIX), .hosts = {SLICE("10.0.0.1:80")}};
    struct buf whole = {0}, pieces = {0}, link = {0};
    rewrite(page, page.size + 1, SLICE(PREFIX), &whole);
    rewrite(page, 1 + page.size % 7, SLICE(PREFIX), &pieces);
    ASSERT(slice_equal(buf_slice(&whole), buf_slice(&pieces)));
    link_rewrite(&h, page, &link);
    ASSERT(slice_equal(buf_slice(&link), page) || slice_has_prefix(buf_slice(&link), SLICE(PREFIX)));
    buf_release(&whole);
    buf_release(&pieces);
    buf_release(&link);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_of(data, size), query = slice_cut(&text, '\n');
    struct http_request q = {.method = slice_cut(&query, ' ')};
    q.path = slice_cut(&query, '?');
    q.query = query;
    check_route(&q);
    check_target(&q);
    check_accept(text, query);
    check_page(text);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const char *const seeds[][2] = {
        {"list",
         "GET /apis/apps/v1/namespaces/a/deployments?watch=1\napplication/json;as=Table;v=v1;g=meta.k8s.io, */*"},
        {"namespace", "PUT /api/v1/namespaces/a/finalize\napplication/yaml"},
        {"nested", "POST /api/v1/namespaces/a/namespaces/b\n"},
        {"old-watch",
         "GET /api/v1/watch/namespaces/a/pods/b\napplication/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"},
        {"changes", "GET /keelson.io/v1/changes/api/v1/nodes/n?limit=1\nhttp://10.0.0.1/a?b"},
        {"metadata", "GET /keelson.io/v1/metadata?watch=true\n//api.example"},
        {"proxy",
         "OPTIONS /api/v1/namespaces/a/services/https:b:80/proxy/c d/%?e=f g\n<a href=/x src='//api.example/y'>"
         "<!-- <a href=\"/z\"> --><script>'<a href=/s>'</script><img src=\"" PREFIX "/i\"/> 1 < 2 <b"},
    };
    for (size_t i = 0; i < ARRAY_LEN(seeds); i++)
        add(arg, seeds[i][0], slice_str(seeds[i][1]));
}
