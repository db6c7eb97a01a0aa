/* A bounded table from pods' addresses to those of their node agents. */
#include "common/base.h"
#include "apiserver/proxy/pod_routes.h"

#include "apiserver/proxy/pod_target.h"
#include "common/mem.h"

#define ROUTES_MAX 4096 /* as many as the HTTP client has connections */

static bool has_same_host(const char *a, const char *b)
{
    return strncmp(a, b, (size_t)(strrchr(b, ':') - b) + 1) == 0;
}

void pod_routes_note(const struct apiserver *a, const char *address, struct slice node)
{
    struct pod_routes *r = a->pod_routes;
    char agent[POD_TARGET_ADDRESS_MAX];
    if (r == NULL)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct basis read = {.count = 0};
    const struct json *tree = node.size == 0 ? NULL : cached_parse(api_find(a, &read, &kind_node, SLICE(""), node), d);
    mem_free(map_remove(&r->agents, slice_str(address)));
    if (r->agents.size == ROUTES_MAX)
        mem_free(map_remove(&r->agents, map_key(map_next(&r->agents, &(size_t){0}))));
    if (pod_target_agent(tree, agent) && !has_same_host(address, agent)) /* a hostNetwork pod needs no tunnel */
        map_put(&r->agents, slice_str(address), mem_strdup(agent));
    basis_release(&read);
}

const char *pod_routes_find(const struct pod_routes *r, const char *address)
{
    return map_get(&r->agents, slice_str(address));
}

void pod_routes_release(struct pod_routes *r) { MAP_RELEASE_WITH(&r->agents, mem_free); }
