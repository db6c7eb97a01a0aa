/* The objects of a watch cache as JSON trees, by namespace. A namespace is parsed when it is first asked for. After a
 * change only the changed objects are parsed again. */
#ifndef APISERVER_PARSED_CACHE_H
#define APISERVER_PARSED_CACHE_H

#include "apiserver/cache/watch_cache.h"
#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* Zero-initialised but for `cache`, which is borrowed. */
struct parsed_cache {
    struct watch_cache *cache;
    struct map namespaces; /* name → struct parsed_namespace */
    size_t sweep_at;       /* size of `namespaces` at which the emptied ones are dropped */
};

/* Sorted by name. Valid until the watch cache changes. */
struct parsed_list {
    const struct json *const *trees;
    struct cached *const *sources;
    size_t count;
};

/* `namespace` is empty for a cluster-scoped kind, and only then. The list is empty if it is unknown, so the caller adds
 * what it uses to its basis (cache/basis.h). */
struct parsed_list parsed_cache_list(struct parsed_cache *c, struct slice namespace);
/* The index of the object with this name; list.count if there is none. */
size_t parsed_list_find(struct parsed_list list, struct slice name);
void parsed_cache_release(struct parsed_cache *c);

#endif
