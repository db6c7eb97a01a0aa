/* The classes that an object may be given one of, from the cache. */
#include "common/base.h"

#include "apiserver/verbs/admission/admission.h"
#include "apiserver/write/write_parts.h"
#include "common/mem.h"

void classes_find(struct api_request *r, struct verb_facts *v)
{
    const struct kind *k = admission_class_kind(r->route.kind);
    struct selection everything = {.namespace = {NULL, 0}};
    struct cache_page page;
    if (k == NULL)
        return;
    basis_list(&r->basis, api_cache_of(r->api, k), &everything, &page);
    const size_t n = page.count;
    const struct json **trees = mem_alloc((n + 1) * sizeof *trees);
    for (size_t i = 0; i < n; i++)
        trees[i] = cached_parse(page.objects[i], r->doc);
    cache_page_release(&page);
    mem_free(r->write->classes);
    v->classes = r->write->classes = trees;
    v->class_count = n;
}
