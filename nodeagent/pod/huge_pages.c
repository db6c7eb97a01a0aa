/* Computes a pod's huge pages; see huge_pages.h. The API requires a request of huge pages to equal its limit, so only
 * limits are read. */
#include "common/base.h"
#include "nodeagent/pod/huge_pages.h"

#include <stdio.h>

#include "common/kube/amounts.h"

#define RESOURCE_PREFIX "hugepages-"

bool huge_pages_are_limited(const struct host_facts *host, const struct host_pages *pool)
{
    return host->hugetlb && pool->count > 0;
}

void huge_pages_cgroup_name(uint64_t page_bytes, char ret[HUGE_PAGES_NAME_SIZE])
{
    const unsigned shift = page_bytes >= 1 << 30 ? 30 : page_bytes >= 1 << 20 ? 20 : 10;
    (void)snprintf(ret, HUGE_PAGES_NAME_SIZE, "%llu%cB", (unsigned long long)(page_bytes >> shift), " KMG"[shift / 10]);
}

/* The size that follows `prefix` in `name`; 0: there is none. */
static uint64_t size_after(struct slice prefix, struct slice name)
{
    struct quantity q;
    if (!slice_has_prefix(name, prefix) || quantity_parse(slice_from(name, prefix.size), &q, NULL) < 0)
        return 0;
    return (uint64_t)MAX(quantity_value(q), 0);
}

static int64_t amount_of(const struct amounts *a, uint64_t page_bytes, int64_t fallback)
{
    for (size_t i = 0; i < a->count; i++)
        if (size_after(SLICE(RESOURCE_PREFIX), a->list[i].name) == page_bytes)
            return MAX(quantity_value(a->list[i].is), 0);
    return fallback;
}

static struct amounts limits_of(struct arena *arena, const struct pod *p)
{
    return pod_amounts(arena, json_get(p->tree, "spec"), "limits", true);
}

int64_t huge_pages_of_pod(const struct pod *p, uint64_t page_bytes)
{
    struct arena arena = {0};
    const struct amounts limits = limits_of(&arena, p);
    const int64_t bytes = amount_of(&limits, page_bytes, 0);
    arena_clear(&arena);
    return bytes;
}

int64_t huge_pages_of_container(const struct pod_container *c, uint64_t page_bytes)
{
    struct arena arena = {0};
    const struct amounts own = amounts_from_json(&arena, json_get(c->wanted.tree, "limits"));
    const struct amounts whole = amounts_from_json(&arena, json_get(c->pod->wanted.tree, "limits"));
    const int64_t bytes = amount_of(&own, page_bytes, amount_of(&whole, page_bytes, 0));
    arena_clear(&arena);
    return bytes;
}

struct json *huge_pages_limits(struct json_doc *d, const struct pod_container *c, const struct host_facts *host,
                               const char *size_key)
{
    struct json *list = json_new_array(d);
    for (const struct host_pages *pool = host->pages; pool < host->pages + host->page_size_count; pool++) {
        char name[HUGE_PAGES_NAME_SIZE];
        if (!huge_pages_are_limited(host, pool))
            continue;
        struct json *limit = json_new_object(d);
        huge_pages_cgroup_name(pool->page_bytes, name);
        json_set_str(d, limit, size_key, name);
        json_set_int(d, limit, "limit", huge_pages_of_container(c, pool->page_bytes));
        json_append(list, limit);
    }
    return json_size(list) > 0 ? list : NULL;
}

int huge_pages_of_medium(const struct pod *p, const char *medium, uint64_t *ret_page_bytes, struct err *reterr)
{
    struct arena arena = {0};
    const struct amounts limits = limits_of(&arena, p);
    const bool takes_any = strcmp(medium, "HugePages") == 0;
    const uint64_t named = size_after(SLICE("HugePages-"), slice_str(medium));
    uint64_t found = 0;
    bool is_ambiguous = false;
    for (size_t i = 0; i < limits.count; i++) {
        const uint64_t size = size_after(SLICE(RESOURCE_PREFIX), limits.list[i].name);
        if (size == 0 || (!takes_any && size != named))
            continue;
        is_ambiguous |= found != 0 && found != size;
        found = size;
    }
    arena_clear(&arena);
    if (is_ambiguous)
        return err_set(reterr, ERR_INVALID, "medium: %s can't be used if container requests multiple huge page sizes",
                       medium);
    if (found == 0)
        return err_set(reterr, ERR_INVALID,
                       "medium %.100s: hugePages storage requested, but there is no resource request for huge pages",
                       medium);
    *ret_page_bytes = found;
    return 0;
}
