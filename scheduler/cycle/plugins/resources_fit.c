/* NodeResourcesFit: what the pod requests must be free; the emptier node is better (LeastAllocated). */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

#include <inttypes.h>

/* Who requests nothing fits where too much is taken already. */
static bool lacks(const struct cycle *c, const struct node_info *node, const struct need *want)
{
    return want->value > 0 && want->value > table_free(c->table, node->slot, want->kind) &&
           !pod_gets_devices(c->pod, (size_t)(want - c->pod->requests.all), c->table, node->slot);
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    for (size_t i = 0; i < c->pod->requests.count; i++)
        if (lacks(c, node, &c->pod->requests.all[i]))
            return false;
    return true;
}

static size_t why(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX])
{
    (void)state;
    size_t n = 0;
    for (size_t i = 0; i < c->pod->requests.count && n < WHY_MAX; i++)
        if (lacks(c, node, &c->pod->requests.all[i]))
            ret[n++] = table_lacks(c->table, c->pod->requests.all[i].kind);
    return n;
}

static int64_t miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same)
{
    (void)state;
    int64_t sum = 0;
    for (size_t i = 0; i < c->pod->requests.count; i++) {
        const struct need *want = &c->pod->requests.all[i];
        if (!lacks(c, node, want))
            continue;
        const int64_t free = table_free(c->table, node->slot, want->kind);
        const double share = (double)(want->value - free) * MISS_ONE / (double)want->value;
        sum += MAX((int64_t)MIN(share, (double)INT32_MAX * MISS_ONE), (int64_t)1);
        *same = (*same * 31 + want->kind) * 31 + (uint64_t)free;
    }
    return sum;
}

/* "2.5" or "800m" of CPU, "1.5Gi" of bytes, else a number. Free room is rounded down, all else up. */
static void print_amount(const struct table *t, uint32_t kind, int64_t value, bool up, struct buf *out)
{
    const char *name = table_name(t, kind);
    const bool bytes = kind == RESOURCE_MEMORY || kind == RESOURCE_EPHEMERAL || strncmp(name, "hugepages-", 10) == 0;
    static const char units[] = "KMGTPE";
    int64_t unit = 1024;
    size_t n = 0;
    if (kind == RESOURCE_CPU && (value % 1000 == 0 || value > 1000)) {
        buf_printf(out, "%g", (double)value / 1000);
        return;
    }
    if (!bytes || value < unit) {
        buf_printf(out, "%" PRId64 "%s", value, kind == RESOURCE_CPU ? "m" : "");
        return;
    }
    while (n < strlen(units) - 1 && value / unit >= 1024) {
        unit *= 1024;
        n++;
    }
    const int64_t whole = value / unit, tenths = (value % unit / 16 * 10 + (up ? unit / 16 - 1 : 0)) / (unit / 16);
    buf_printf(out, "%" PRId64, whole + tenths / 10);
    if (tenths % 10 > 0)
        buf_printf(out, ".%" PRId64, tenths % 10);
    buf_printf(out, "%ci", units[n]);
}

static const char *spoken(const struct table *t, uint32_t kind)
{
    return kind == RESOURCE_CPU ? "CPU" : kind == RESOURCE_EPHEMERAL ? "ephemeral storage" : table_name(t, kind);
}

static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)state;
    for (size_t i = 0; i < c->pod->requests.count; i++) {
        const struct need *want = &c->pod->requests.all[i];
        const int64_t free = table_free(c->table, node->slot, want->kind);
        if (!lacks(c, node, want))
            continue;
        buf_append_str(&ret->says, ret->says.size > 0 ? "; " : "");
        buf_append_str(&ret->change, ret->change.size > 0 ? " and " : "");
        if (want->kind == RESOURCE_PODS) {
            const int64_t room = c->table->room[RESOURCE_PODS] == NULL ? 0 : c->table->room[RESOURCE_PODS][node->slot];
            buf_printf(&ret->says, "has %" PRId64 " of %" PRId64 " pods", room - free, room);
            buf_append_str(&ret->change, "capacity for 1 more pod");
            continue;
        }
        buf_append_str(&ret->says, "needs ");
        print_amount(c->table, want->kind, want->value, true, &ret->says);
        buf_printf(&ret->says, " %s, ", spoken(c->table, want->kind));
        print_amount(c->table, want->kind, MAX(free, (int64_t)0), false, &ret->says);
        buf_append_str(&ret->says, " free");
        print_amount(c->table, want->kind, want->value - free, true, &ret->change);
        buf_printf(&ret->change, " more %s", spoken(c->table, want->kind));
    }
}

/* The free share of CPU and of memory after placing, or the taken one where nodes are to be filled. */
static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    const bool packs = c->pod->profile != NULL && c->pod->profile->packs;
    int32_t sum = 0, kinds = 0;
    for (uint32_t k = 0; k < 2; k++) {
        const __int128 room = table_room(c->table, node->slot, k);
        if (room <= 0 || (c->pod->profile != NULL && c->pod->profile->ignores[k]))
            continue;
        const __int128 taken = MIN(c->table->felt[k][node->slot] + c->pod->felt[k], room);
        sum += (int32_t)((packs ? taken : room - taken) * 100 / room);
        kinds++;
    }
    return kinds == 0 ? 0 : sum / kinds;
}

static bool is_too_small(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    for (size_t i = 0; i < c->pod->requests.count; i++) {
        const struct need *want = &c->pod->requests.all[i];
        if (want->kind != RESOURCE_PODS && want->value > table_room(c->table, node->slot, want->kind) && lacks(c, node, want))
            return true;
    }
    return false;
}

const struct plugin plugin_resources_fit = {
    .name = "NodeResourcesFit",
    .of_node = true,
    .fits = fits,
    .why = why,
    .miss = miss,
    .explain = explain,
    .rate = rate,
    .weight = 1,
    .eviction_helps = true,
    .is_final = is_too_small,
};
