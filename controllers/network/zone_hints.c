/* Topology-aware hints; see zone_hints.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/object.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "common/saturate.h"
#include "controllers/network/zone_hints.h"

#include <stdlib.h>

#define ZONE_LABEL SLICE("topology.kubernetes.io/zone")
#define WHOLE 1000          /* one endpoint; shares are counted in thousandths */
#define OVERLOAD_PERCENT 20 /* the load above its share that an endpoint may get */

struct zone {
    struct slice name;
    int64_t processors; /* in thousandths */
    int64_t wanted;     /* endpoints, in thousandths */
    int64_t has;        /* the endpoints that serve it, in thousandths */
    size_t gives, gets; /* endpoints */
};

struct zones {
    struct zone *list;
    size_t count;
    int64_t processors;
    bool unclear; /* a node has no zone or no CPU figure */
};

bool zone_hints_wanted(const struct json *service)
{
    static const char *const names[] = {"service.kubernetes.io/topology-mode",
                                        "service.kubernetes.io/topology-aware-hints"};
    const struct json *annotations = json_at(service, "metadata.annotations");
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const struct slice mode = json_string(json_get(annotations, names[i]));
        if (mode.size > 0)
            return slice_is(mode, "Auto") || slice_is(mode, "auto");
    }
    return false;
}

static struct slice processors_of(const struct object *node)
{
    static const char *const paths[] = {"status.allocatable.cpu"};
    struct slice cpu;
    return json_pick(bytes_slice(node->json), paths, 1, &cpu, NULL) == 0 ? json_unquoted(cpu) : (struct slice){0};
}

static struct zone *zone_named(struct zones *z, struct slice name)
{
    for (size_t i = 0; i < z->count; i++)
        if (slice_equal(z->list[i].name, name))
            return &z->list[i];
    return NULL;
}

/* Masters are not counted, because they run no client pods. */
static bool is_counted(const struct object *node)
{
    return node->ready == OBJECT_READY &&
           object_label(node, SLICE("node-role.kubernetes.io/control-plane")).data == NULL &&
           object_label(node, SLICE("node-role.kubernetes.io/master")).data == NULL;
}

static void add_node(void *arg, struct object *node)
{
    struct zones *z = arg;
    const struct slice name = object_label(node, ZONE_LABEL);
    struct quantity cpu = {.nano = 0};
    if (!is_counted(node))
        return;
    if (name.size == 0 || quantity_parse(processors_of(node), &cpu, NULL) != 0 || cpu.nano <= 0) {
        z->unclear = true;
        return;
    }
    struct zone *one = zone_named(z, name);
    if (one == NULL) {
        z->list = mem_realloc(z->list, (z->count + 1) * sizeof *z->list);
        one = &z->list[z->count++];
        *one = (struct zone){.name = name};
    }
    const int64_t milli = saturate_int32(quantity_milli(cpu));
    one->processors += milli;
    z->processors += milli;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct zone *)a)->name, ((const struct zone *)b)->name);
}

/* With fewer endpoints than this, each would be overloaded. */
static int64_t least_of(int64_t wanted) { return (wanted * 100 / (100 + OVERLOAD_PERCENT) + WHOLE - 1) / WHOLE; }

static const char *set_wanted(struct zones *z, size_t endpoints)
{
    int64_t least = 0;
    if (z->unclear)
        return "a node has no zone label or reports no allocatable CPU";
    if (z->count < 2)
        return "the ready nodes are in one zone";
    if (endpoints < z->count)
        return "there are fewer endpoints than zones";
    for (size_t i = 0; i < z->count; i++) {
        z->list[i].wanted = (int64_t)((__int128)endpoints * WHOLE * z->list[i].processors / z->processors);
        const int64_t its_least = least_of(z->list[i].wanted);
        z->list[i].wanted = MAX(z->list[i].wanted, its_least * WHOLE);
        least += its_least;
    }
    return least > (int64_t)endpoints ? "the endpoints of a zone would be overloaded" : NULL;
}

static int64_t lacks(const struct zone *z)
{
    return z->wanted - z->has - (int64_t)z->gets * WHOLE + (int64_t)z->gives * WHOLE;
}

/* Moves endpoints one at a time from the zone with the largest surplus to the one with the largest deficit, while
 * the difference is more than half an endpoint. */
static void balance(struct zones *z)
{
    for (;;) {
        struct zone *from = &z->list[0], *to = &z->list[0];
        for (size_t i = 1; i < z->count; i++) {
            from = lacks(&z->list[i]) < lacks(from) ? &z->list[i] : from;
            to = lacks(&z->list[i]) > lacks(to) ? &z->list[i] : to;
        }
        const int64_t most = -lacks(from), need = lacks(to);
        if (most < WHOLE / 2 || need < WHOLE / 2 || (most < WHOLE && need < WHOLE))
            return;
        from->gives++;
        to->gets++;
    }
}

const char *zone_hints_share(const struct view *v, struct zone_hint *endpoints, size_t count)
{
    struct zones z = {.list = NULL};
    view_each(v, "nodes", add_node, &z);
    if (z.count > 1)
        qsort(z.list, z.count, sizeof *z.list, by_name);
    const char *why = set_wanted(&z, count);
    for (size_t i = 0; why == NULL && i < count; i++) {
        struct zone *own = zone_named(&z, endpoints[i].zone);
        if (endpoints[i].zone.size == 0)
            why = "an endpoint has no zone";
        else if (own != NULL)
            own->has += WHOLE;
    }
    if (why == NULL)
        balance(&z);
    size_t getting = 0;
    for (size_t i = count; why == NULL && i > 0; i--) { /* from the end, so that a change moves few other endpoints */
        struct zone_hint *e = &endpoints[i - 1];
        struct zone *own = zone_named(&z, e->zone);
        e->hint = e->zone;
        if (own != NULL && own->gives == 0)
            continue;
        while (getting < z.count && z.list[getting].gets == 0)
            getting++;
        if (getting == z.count)
            continue;
        z.list[getting].gets--;
        e->hint = z.list[getting].name;
        if (own != NULL)
            own->gives--;
    }
    mem_free(z.list);
    return why;
}
