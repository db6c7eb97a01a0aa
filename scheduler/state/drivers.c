/* Volume limits and storage capacities of CSI drivers; see drivers.h. */
#include "common/base.h"
#include "scheduler/state/drivers.h"

#include "common/kube/quantity.h"
#include "common/kube/selector.h"
#include "common/list.h"
#include "common/mem.h"
#include "scheduler/state/storage.h"

struct capacity {
    struct list link; /* in its shelf */
    char *shelf;
    struct selector nodes;
    int64_t bytes;      /* size of the largest volume that can be created */
    int64_t free_bytes; /* 0: the driver does not say */
};

/* --- limits --- */

static char *limit_key(struct slice node, struct slice driver)
{
    return mem_printf("%.*s\n%.*s", SLICE_ARGS(node), SLICE_ARGS(driver));
}

/* Returns a hash of the CSINode's drivers and limits. */
static uint64_t limits_set(struct drivers *s, const struct object *node, bool present)
{
    if (node == NULL)
        return 0;
    uint64_t hash = 0;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json_iterator at = json_iterate(json_at(object_tree(node, d), "spec.drivers"));
    while (json_next(&at)) {
        const int64_t count = json_int_at(at.value, "allocatable.count", -1);
        SCOPED_TEXT char *key = limit_key(node->name, json_string_at(at.value, "name"));
        hash = hash * 31 + hash_bytes(slice_str(key)) + (uint64_t)count;
        (void)map_remove(&s->installed, slice_str(key));
        (void)map_remove(&s->limits, slice_str(key));
        if (present)
            (void)map_put(&s->installed, slice_str(key), s);
        if (present && count >= 0)
            (void)map_put(&s->limits, slice_str(key), (void *)(uintptr_t)(count + 1));
    }
    return hash;
}

bool drivers_node_changed(struct drivers *s, const struct object *old, const struct object *new)
{
    const uint64_t before = limits_set(s, old, false);
    return limits_set(s, new, true) != before;
}

int64_t drivers_limit(const struct drivers *s, const char *node, struct slice driver)
{
    SCOPED_TEXT char *key = limit_key(slice_str(node), driver);
    return (int64_t)(uintptr_t)map_get(&s->limits, slice_str(key)) - 1;
}

const char *drivers_miss(const struct drivers *s, const char *node, struct slice driver)
{
    const char *reason = map_get(&s->required, driver);
    if (reason == NULL)
        return NULL;
    SCOPED_TEXT char *key = limit_key(slice_str(node), driver);
    return map_get(&s->installed, slice_str(key)) == NULL ? reason : NULL;
}

static void volumes_free(struct map *volumes)
{
    map_release(volumes);
    mem_free(volumes);
}

static void count_attachment(struct drivers *s, const struct object *attachment, bool up)
{
    const struct slice node = storage_text(attachment, "spec.nodeName");
    const struct slice volume = storage_text(attachment, "spec.source.persistentVolumeName");
    if (volume.size == 0)
        return;

    struct map *volumes = map_get(&s->attached, node);
    if (volumes == NULL) {
        volumes = NEW(struct map);
        map_put(&s->attached, node, volumes);
    }
    map_count(volumes, volume, up);
    if (volumes->size == 0)
        volumes_free(map_remove(&s->attached, node));
}

void drivers_attachment_changed(struct drivers *s, const struct object *old, const struct object *new)
{
    count_attachment(s, new, true);
    count_attachment(s, old, false);
}

/* --- capacities --- */

void drivers_driver_changed(struct drivers *s, const struct object *old, const struct object *new)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct slice name = (new != NULL ? new : old)->name;
    const struct json *spec = new == NULL ? NULL : json_get(object_tree(new, d), "spec");
    (void)map_remove(&s->tracking, name);
    mem_free(map_remove(&s->required, name));
    if (json_bool_at(spec, "storageCapacity", false))
        (void)map_put(&s->tracking, name, s);
    if (json_bool_at(spec, "preventPodSchedulingIfMissing", false))
        (void)map_put(&s->required, name, mem_printf("%.*s CSI driver is not installed on the node", SLICE_ARGS(name)));
}

bool drivers_track_capacity(const struct drivers *s, struct slice driver)
{
    return map_get(&s->tracking, driver) != NULL;
}

/* Drivers report one capacity for each node, so a search through all of them would be quadratic. */
static char *shelf_key(struct slice class, struct slice label, struct slice value)
{
    return mem_printf("%.*s\n%.*s\n%.*s", SLICE_ARGS(class), SLICE_ARGS(label), SLICE_ARGS(value));
}

static void capacity_remove(struct drivers *s, struct capacity *c)
{
    if (c == NULL)
        return;
    list_remove(&c->link);
    if (list_empty(map_get(&s->shelves, slice_str(c->shelf))))
        mem_free(map_remove(&s->shelves, slice_str(c->shelf)));
    selector_release(&c->nodes);
    mem_free(c->shelf);
    mem_free(c);
}

/* A capacity without a size or a topology serves no node. */
static void capacity_add(struct drivers *s, const char *key, const struct json *tree)
{
    struct quantity size;
    struct selector nodes = {0};
    const struct json *largest = json_get(tree, "maximumVolumeSize");
    if (quantity_parse(json_string(largest != NULL ? largest : json_get(tree, "capacity")), &size, NULL) != 0 ||
        selector_from_json(json_get(tree, "nodeTopology"), &nodes, NULL) != 0)
        return;
    struct json_iterator first = json_iterate(json_at(tree, "nodeTopology.matchLabels"));
    const bool has_label = json_next(&first);
    struct capacity *c = NEW(struct capacity);
    c->nodes = nodes;
    c->bytes = quantity_value(size);
    c->free_bytes =
        quantity_parse(json_string_at(tree, "capacity"), &size, NULL) == 0 ? MAX(quantity_value(size), (int64_t)0) : 0;
    c->shelf = shelf_key(json_string_at(tree, "storageClassName"), has_label ? first.key : SLICE(""),
                         has_label ? json_string(first.value) : SLICE(""));
    struct list *shelf = map_get(&s->shelves, slice_str(c->shelf));
    if (shelf == NULL) {
        shelf = NEW(struct list);
        list_init(shelf);
        (void)map_put(&s->shelves, slice_str(c->shelf), shelf);
    }
    list_push_back(shelf, &c->link);
    (void)map_put(&s->capacities, slice_str(key), c);
}

void drivers_capacity_changed(struct drivers *s, const struct object *old, const struct object *new)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (old != NULL)
        capacity_remove(s, map_remove(&s->capacities, slice_str(old->key)));
    if (new != NULL)
        capacity_add(s, new->key, object_tree(new, d));
}

/* Frees `key`. */
static int64_t shelf_room(const struct drivers *s, char *key, const struct json *labels, int64_t bytes)
{
    struct list *shelf = map_get(&s->shelves, slice_str(key));
    mem_free(key);
    if (shelf == NULL)
        return -1;
    LIST_FOR_EACH(at, shelf)
    {
        const struct capacity *c = container_of(at, struct capacity, link);
        if (c->bytes >= bytes && selector_matches_json(&c->nodes, labels))
            return c->free_bytes;
    }
    return -1;
}

int64_t drivers_room(const struct drivers *s, struct slice class, const struct json *labels, int64_t bytes)
{
    int64_t room = -1;
    for (struct json_iterator at = json_iterate(labels); room < 0 && json_next(&at);)
        room = shelf_room(s, shelf_key(class, at.key, json_string(at.value)), labels, bytes);
    return room >= 0 ? room : shelf_room(s, shelf_key(class, SLICE(""), SLICE("")), labels, bytes);
}

void drivers_release(struct drivers *s)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->capacities, &at)) != NULL;)
        capacity_remove(s, e->value);
    map_release(&s->capacities);
    map_release(&s->shelves);
    map_release(&s->tracking);
    map_release(&s->limits);
    map_release(&s->installed);
    MAP_RELEASE_WITH(&s->required, mem_free);
    MAP_RELEASE_WITH(&s->attached, volumes_free);
}
