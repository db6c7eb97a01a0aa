/* The parsed admission configuration: policies, their bindings, webhook configurations, PriorityClasses and
 * RuntimeClasses. All writes share one snapshot until one of these objects changes. It is immutable, so jobs read it on
 * any thread; only the loop counts its references. write_view.c calls this. */
#ifndef APISERVER_WRITE_SNAPSHOT_H
#define APISERVER_WRITE_SNAPSHOT_H

#include "apiserver/fields/kind.h"
#include "common/map.h"

struct apiserver;
struct expressions;
struct snapshot;
struct watch_cache;

/* The objects of one kind: those from static manifests, and then those of the API, each ordered by name. */
struct snapshot_kind {
    size_t count, static_count;
    const struct json **trees;
    struct map by_name; /* those of the API */
    struct watch_cache *cache;
    int64_t as_of; /* the cache's revision; 0: the objects are unknown */
    unsigned bit;  /* distinct for each kind */
};

struct snapshot *snapshot_current(struct apiserver *a); /* borrowed until the next call */
struct snapshot *snapshot_ref(struct snapshot *s);
void snapshot_unref(struct snapshot *s); /* accepts NULL */

const struct snapshot_kind *snapshot_of(const struct snapshot *s, const struct kind *k); /* NULL: not such a kind */
const struct json *snapshot_get(const struct snapshot_kind *all, struct slice name);     /* NULL: there is none */
int64_t snapshot_revision(const struct snapshot_kind *all, struct slice name);           /* 0: there is none */
struct expressions *snapshot_expressions(const struct snapshot *s);

#endif
