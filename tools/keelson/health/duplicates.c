/* Compares the members' names, and reads the history of Nodes; see duplicates.h. Each of two agents writes its own
 * address into their Node within ten seconds, while a single one writes only every five minutes. */
#include "common/base.h"
#include "tools/keelson/health/duplicates.h"

#include "common/env/clock.h"
#include "common/kube/path.h"
#include "common/mem.h"

#define RECENT_S 30   /* for the last change */
#define TURNS_S 90    /* for the one that it has reverted */
#define NODES_MAX 500 /* a tenth of the Nodes have a recent status */

static bool is_recent(const struct health_probe *f, const struct json *object, const char *path, int64_t age_s)
{
    int64_t us;
    return time_parse(json_string_at(object, path), &us) == 0 && f->now_s - us / 1000000 < age_s;
}

void duplicates_collect(struct api *a, struct health_probe *f)
{
    int status = 0;
    f->node_changes = json_new_object(f->d);
    for (struct json_iterator i = json_iterate(f->nodes); status >= 0 && json_next(&i);) {
        if (!is_recent(f, condition_of(i.value, "Ready"), "lastHeartbeatTime", RECENT_S) ||
            json_size(f->node_changes) == NODES_MAX)
            continue;

        struct json *changes;
        const char *name = json_string_at(i.value, "metadata.name").data;
        SCOPED_TEXT char *path = kube_path("/keelson.io/v1/changes/api/v1/nodes/%s?limit=10", name);
        status = api_request(a, "GET", path, NULL, f->d, &changes, &(struct err){0}); /* other checks report the API */
        if (status == 200)
            json_set(f->d, f->node_changes, name, changes);
    }
}

/* The address that the change has added or removed; empty if it has not. */
static struct slice address_of(const struct json *change, const char *side)
{
    for (struct json_iterator i = json_iterate(json_get(change, "fields")); json_next(&i);) {
        const struct slice field = json_string_at(i.value, "field");
        if (slice_has_prefix(field, SLICE(".status.addresses")) && json_string_at(i.value, side).size > 0)
            return json_string_at(i.value, side);
    }
    return SLICE("");
}

/* Takes ownership of both texts. */
static void report(const struct verdict *v, char *problem, char *remedy)
{
    v->report(v->arg, remedy, problem);
    mem_free(problem);
    mem_free(remedy);
}

/* A host that moves leaves its address once. Two hosts return to an address that the Node has just had. */
static void judge_node(const struct health_probe *f, struct slice name, const struct json *changes,
                       const struct verdict *v)
{
    struct slice from = {0}, to = {0};
    for (struct json_iterator i = json_iterate(json_get(changes, "items")); json_next(&i);) {
        if (to.size == 0 && is_recent(f, i.value, "time", RECENT_S)) {
            from = address_of(i.value, "from");
            to = address_of(i.value, "to");
        } else if (to.size > 0 && from.size > 0 && is_recent(f, i.value, "time", TURNS_S) &&
                   slice_equal(address_of(i.value, "from"), to)) {
            report(v,
                   mem_printf("the hosts at %.*s and %.*s both run as the node %.*s, so both run its pods",
                              SLICE_ARGS(from), SLICE_ARGS(to), SLICE_ARGS(name)),
                   mem_strdup("run keelson down on one of them, and join it again with another --host"));
            return;
        }
    }
}

void duplicates_judge(const struct health_probe *f, const struct verdict *v)
{
    const struct member_state *end = f->masters.list + f->masters.count;
    for (const struct member_state *m = f->masters.list; m < end; m++)
        for (const struct member_state *other = m + 1; other < end; other++)
            if (m->name[0] != '\0' && strcmp(m->name, other->name) == 0 && strcmp(m->address, other->address) != 0)
                report(v, mem_printf("the masters at %s and %s are both named %s", m->address, other->address, m->name),
                       mem_strdup("run keelson down on one of them, and join it again with another --host"));

    for (struct json_iterator i = json_iterate(f->node_changes); json_next(&i);)
        judge_node(f, i.key, i.value, v);
}
