/* Counts references to owners by resource; see dependents.h. */
#include "common/base.h"

#include "common/mem.h"
#include "controllers/engine/dependents.h"

/* A list, because an owner has dependents of few kinds. */
struct owned {
    const struct resource *resource;
    size_t references;
    struct owned *next;
};

static void add_reference(struct dependents *d, const struct resource *r, struct slice uid)
{
    struct owned *first = map_get(&d->by_owner, uid), *at = first;
    while (at != NULL && at->resource != r)
        at = at->next;
    if (at == NULL) {
        at = NEW(struct owned);
        *at = (struct owned){.resource = r, .next = first};
        (void)map_put(&d->by_owner, uid, at); /* `first` */
    }
    at->references++;
}

static void remove_reference(struct dependents *d, const struct resource *r, struct slice uid)
{
    struct owned *first = map_get(&d->by_owner, uid), **at = &first;
    while (*at != NULL && (*at)->resource != r)
        at = &(*at)->next;
    struct owned *found = *at;
    ASSERT(found != NULL);
    if (--found->references > 0)
        return;
    *at = found->next;
    mem_free(found);
    if (first == NULL)
        (void)map_remove(&d->by_owner, uid); /* `found` */
    else
        (void)map_put(&d->by_owner, uid, first);
}

void dependents_add(struct dependents *d, const struct resource *r, const struct object *o)
{
    for (size_t i = 0; o != NULL && i < o->owner_count; i++)
        if (o->owners[i].uid.size > 0)
            add_reference(d, r, o->owners[i].uid);
}

void dependents_remove(struct dependents *d, const struct resource *r, const struct object *o)
{
    for (size_t i = 0; o != NULL && i < o->owner_count; i++)
        if (o->owners[i].uid.size > 0)
            remove_reference(d, r, o->owners[i].uid);
}

void dependents_each(const struct dependents *d, struct slice owner_uid,
                     void (*each)(void *arg, const struct resource *r), void *arg)
{
    for (const struct owned *at = map_get(&d->by_owner, owner_uid); at != NULL; at = at->next)
        each(arg, at->resource);
}

static void owned_free(struct owned *first)
{
    for (struct owned *next; first != NULL; first = next) {
        next = first->next;
        mem_free(first);
    }
}

void dependents_release(struct dependents *d) { MAP_RELEASE_WITH(&d->by_owner, owned_free); }
