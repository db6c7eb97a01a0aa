/* Explains decisions; see why.h. */
#include "common/base.h"

#include "common/encoding/utf8.h"
#include "common/mem.h"
#include "scheduler/cycle/plugins/plugins.h"
#include "scheduler/cycle/preemption.h"
#include "scheduler/cycle/why.h"

#include <stdlib.h>

#define SORTS_MAX 8     /* kinds of refusal, by the set of refusing plugins */
#define CLOSEST_MAX 4   /* entries for each sort */
#define NAMES_MAX 3     /* names listed of equivalent nodes, and of pods */
#define CHANGES_MAX 4   /* that are reported */
#define EVICTIONS_MAX 3 /* nodes on which evictions are simulated */
#define WORDS_MAX 400   /* bytes of the explanation for one node */

/* Nodes with the same explanation. */
struct alike {
    uint32_t plugins; /* a set of places */
    uint64_t same;
    int64_t miss;
    size_t count;
    const struct node_info *nodes[NAMES_MAX];
};

struct sort {
    uint32_t plugins;
    size_t count;
    struct alike closest[CLOSEST_MAX]; /* the closest first */
};

struct looking {
    struct cycle *c;
    struct sort sorts[SORTS_MAX];
    size_t sort_count;
    struct alike *all[SORTS_MAX * CLOSEST_MAX]; /* those that are reported, the closest first */
    size_t count;
};

_Static_assert(PLUGINS_MAX <= 32, "a set of plugins is 32 bits");

/* --- a node was found --- */

struct choice *choice_of(struct cycle *c, const struct node_info *best)
{
    const struct plugin *const *plugins = scheduler_plugins();
    const struct node_info *nodes[LEADERS_MAX] = {best};
    size_t count = 1, size = strlen(best->name) + 1;
    for (size_t i = 0; i < c->leader_count && count < LEADERS_MAX; i++) {
        const struct node_info *node = c->snapshot->by_slot[c->leaders[i]];
        if (node == best)
            continue;
        size += strlen(node->name) + 1;
        nodes[count++] = node;
    }
    struct choice *ret = mem_zalloc(sizeof *ret + size);
    char *name = ret->names;
    ret->nodes = c->snapshot->known;
    ret->count = count;
    for (size_t i = 0; i < count; i++) {
        for (size_t place = 0; plugins[place] != NULL; place++)
            if (plugins[place]->rate != NULL || plugins[place]->rate_all != NULL)
                ret->by[i][place] = cycle_score_by(c, place, nodes[i]);
        name = stpcpy(name, nodes[i]->name) + 1;
    }
    return ret;
}

void why_there(const struct choice *c, struct buf *out)
{
    const char *name = c->names;
    buf_printf(out, "{\"nodes\":%zu,\"scores\":[", c->nodes);
    for (size_t i = 0; i < c->count; i++, name += strlen(name) + 1) {
        int32_t sum = 0;
        buf_append_str(out, i == 0 ? "{\"node\":" : ",{\"node\":");
        json_print_string(slice_str(name), out);
        buf_append_str(out, ",\"by\":{");
        for (size_t place = 0; scheduler_plugins()[place] != NULL; place++) {
            if (c->by[i][place] == 0)
                continue;
            buf_printf(out, "%s\"%s\":%d", sum == 0 ? "" : ",", scheduler_plugins()[place]->name, c->by[i][place]);
            sum += c->by[i][place];
        }
        buf_printf(out, "},\"score\":%d}", sum);
    }
    buf_append_str(out, "]}");
}

/* --- none was --- */

/* The cycle ran the node-only plugins first, in order, and stopped at the first refusal. */
static bool refuses(struct cycle *c, size_t place, const struct node_info *node)
{
    const size_t first = c->verdicts[node->slot] - 1u;
    const bool passed = scheduler_plugins()[place]->of_node && (place < first || !scheduler_plugins()[first]->of_node);
    return place == first || (!passed && cycle_refuses(c, place, node));
}

static struct alike ask_all(struct cycle *c, const struct node_info *node)
{
    struct alike ret = {.count = 1, .nodes = {node}};
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        if (!refuses(c, i, node))
            continue;
        const char *why[WHY_MAX] = {p->reason};
        ret.plugins |= UINT32_C(1) << i;
        ret.same = ret.same * 31 + i;
        if (p->miss != NULL) {
            ret.miss += p->miss(c, c->state[i], node, &ret.same);
            continue;
        }
        if (p->reason == NULL)
            (void)p->why(c, c->state[i], node, why); /* there is one, or the plugin would not refuse */
        ret.same = ret.same * 31 + hash_bytes(slice_str(why[0]));
        ret.miss += MISS_UNKNOWN;
    }
    return ret;
}

/* Adds a node to its equivalents, or ranks it among the closest. An entry that was displaced never returns, because
 * all remaining ones are at least as close, so the counts are exact. */
static void keep(struct sort *sort, const struct alike *one)
{
    size_t at = 0;
    sort->count++;
    for (; at < CLOSEST_MAX && sort->closest[at].count > 0; at++) {
        struct alike *a = &sort->closest[at];
        if (a->same != one->same || a->miss != one->miss)
            continue;
        if (a->count < NAMES_MAX)
            a->nodes[a->count] = one->nodes[0];
        a->count++;
        return;
    }
    if (at == CLOSEST_MAX && sort->closest[--at].miss <= one->miss)
        return;
    for (; at > 0 && sort->closest[at - 1].miss > one->miss; at--)
        sort->closest[at] = sort->closest[at - 1];
    sort->closest[at] = *one;
}

static void look(struct looking *l)
{
    for (uint32_t i = 0; i < l->c->table->used; i++) {
        const struct node_info *node = l->c->snapshot->by_slot[i];
        if (node == NULL || !node->known)
            continue;
        if (!cycle_spend_on_node(l->c->pod, node))
            return; /* the other nodes are counted with the rest */
        const struct alike one = ask_all(l->c, node);
        size_t at = 0;
        while (at < l->sort_count && l->sorts[at].plugins != one.plugins)
            at++;
        if (at == SORTS_MAX)
            continue; /* counted with the rest */
        if (at == l->sort_count)
            l->sorts[l->sort_count++].plugins = one.plugins;
        keep(&l->sorts[at], &one);
    }
}

static int by_miss(const void *a, const void *b)
{
    const struct alike *x = *(struct alike *const *)a, *y = *(struct alike *const *)b;
    return x->miss != y->miss ? (x->miss < y->miss ? -1 : 1)
                              : slice_compare(slice_str(x->nodes[0]->name), slice_str(y->nodes[0]->name));
}

static void sort_them(struct looking *l)
{
    for (size_t i = 0; i < l->sort_count; i++)
        for (size_t n = 0; n < CLOSEST_MAX && l->sorts[i].closest[n].count > 0; n++)
            l->all[l->count++] = &l->sorts[i].closest[n];
    if (l->count > 1)
        qsort(l->all, l->count, sizeof(struct alike *), by_miss);
}

/* Collects the reasons of all plugins that refuse the node. The suggested change is empty if one of them has none. */
static void put_into_words(struct cycle *c, const struct alike *a, struct refusal *ret)
{
    bool all = true;
    ret->of_pod = true;
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        struct refusal one = {0};
        const char *why[WHY_MAX] = {p->reason};
        if ((a->plugins & UINT32_C(1) << i) == 0)
            continue;
        if (p->explain != NULL)
            p->explain(c, c->state[i], a->nodes[0], &one);
        else if (p->reason == NULL)
            (void)p->why(c, c->state[i], a->nodes[0], why); /* as above */
        if (p->explain == NULL)
            buf_append_str(&one.says, why[0]);
        if (one.says.size == 0)
            continue;
        buf_printf(&ret->says, "%s%s", ret->says.size > 0 ? "; " : "", one.says.data);
        if (one.change.size > 0)
            buf_printf(&ret->change, "%s%s", ret->change.size > 0 ? " and " : "", one.change.data);
        all &= one.change.size > 0;
        ret->of_pod &= one.of_pod;
        buf_release(&one.says);
        buf_release(&one.change);
    }
    if (!all)
        buf_reset(&ret->change);
}

/* "node-1, node-2 or node-3", "one of 12 nodes: node-1, node-2, node-3 …" */
static void print_nodes(const struct alike *a, struct buf *out)
{
    if (a->count > NAMES_MAX)
        buf_printf(out, "one of %zu nodes: ", a->count);
    for (size_t i = 0; i < MIN(a->count, (size_t)NAMES_MAX); i++)
        buf_printf(out, "%s%s", i == 0 ? "" : i + 1 == a->count ? " or " : ", ", a->nodes[i]->name);
    if (a->count > NAMES_MAX)
        buf_append_str(out, " …");
}

static void print_refused(const struct alike *a, const struct buf *says, struct buf *out)
{
    const char *comma = "";
    buf_printf(out, "{\"count\":%zu,\"nodes\":[", a->count);
    for (size_t i = 0; i < MIN(a->count, (size_t)NAMES_MAX); i++, comma = ",") {
        buf_append_str(out, comma);
        json_print_string(slice_str(a->nodes[i]->name), out);
    }
    comma = "";
    buf_append_str(out, "],\"by\":[");
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        if ((a->plugins & UINT32_C(1) << i) == 0)
            continue;
        buf_printf(out, "%s\"%s\"", comma, scheduler_plugins()[i]->name);
        comma = ",";
    }
    buf_append_str(out, "],\"why\":");
    json_print_string(buf_slice(says), out);
    buf_append_char(out, '}');
}

static void print_pods(const struct pod_info *of, struct placed_pod *const *pods, size_t count, struct buf *out)
{
    for (size_t i = 0; i < MIN(count, (size_t)NAMES_MAX); i++)
        buf_printf(out, "%s%s", i == 0 ? "" : ", ", placed_pod_shown(pods[i], of));
    if (count > NAMES_MAX)
        buf_append_str(out, " …");
}

static bool evictions_help(const struct alike *a)
{
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++)
        if ((a->plugins & UINT32_C(1) << i) != 0 && !scheduler_plugins()[i]->eviction_helps)
            return false;
    return true;
}

/* Reports which pods would have to be evicted, ignoring priorities, on the node that needs the fewest. */
static void try_evictions(struct looking *l, struct buf *ret)
{
    const size_t most = cycle_minds_pods(l->c) ? 1 : EVICTIONS_MAX;
    struct preemption fewest = {.node = NULL}, one;
    l->c->pod->priority = INT64_MAX;
    for (size_t i = 0, tried = 0; i < l->count && tried < most; i++) {
        if (!evictions_help(l->all[i]))
            continue;
        tried++;
        preemption_on(l->c, l->all[i]->nodes[0], &one);
        if (one.node != NULL && (fewest.node == NULL || one.count < fewest.count))
            fewest = one;
    }
    if (fewest.node == NULL)
        return;
    buf_printf(ret, "%zu pod%s gone from %s: ", fewest.count, fewest.count == 1 ? "" : "s", fewest.node->name);
    print_pods(l->c->pod, fewest.victims, fewest.count, ret);
}

static void clip(struct buf *words)
{
    if (words->size <= WORDS_MAX)
        return;
    words->size = utf8_cut(buf_slice(words), WORDS_MAX);
    buf_append_str(words, "…");
}

/* A change that would help, and its nodes. */
struct change {
    struct buf what;
    bool of_pod;
    struct alike at;
};

/* Merges the same change on different nodes. One change is reported for each kind of refusal. */
static void keep_change(struct change all[CHANGES_MAX], size_t *count, struct refusal *words, const struct alike *a)
{
    for (size_t i = 0; i < *count; i++) {
        struct alike *at = &all[i].at;
        if (at->plugins != a->plugins)
            continue;
        for (size_t n = 0; slice_equal(buf_slice(&all[i].what), buf_slice(&words->change)) && n < a->count; n++) {
            if (at->count < NAMES_MAX)
                at->nodes[at->count] = a->nodes[n];
            at->count++;
        }
        return;
    }
    if (*count == CHANGES_MAX || words->change.size == 0)
        return;
    all[(*count)++] = (struct change){words->change, words->of_pod, *a};
    words->change = (struct buf){0};
}

static void print_change(struct buf *change, struct buf *changes)
{
    clip(change);
    buf_append_str(changes, changes->size > 0 ? "," : "");
    json_print_string(buf_slice(change), changes);
    buf_release(change);
}

/* Prints what each node lacks, up to the size limit, and the changes that would help. */
static void print_nodes_and_changes(struct looking *l, bool frees_capacity, struct buf *out)
{
    struct buf line = {0}, evictions = {0}, changes = {0};
    struct change all[CHANGES_MAX];
    size_t reported = 0, count = 0;
    buf_append_str(out, ",\"refused\":[");
    for (size_t i = 0; i < l->count; i++) {
        struct refusal words = {0};
        put_into_words(l->c, l->all[i], &words);
        keep_change(all, &count, &words, l->all[i]);
        clip(&words.says);
        buf_reset(&line);
        print_refused(l->all[i], &words.says, &line);
        if (out->size + line.size < WHY_BYTES_MAX / 2) {
            buf_printf(out, "%s%s", reported == 0 ? "" : ",", line.data);
            reported += l->all[i]->count;
        }
        buf_release(&words.says);
        buf_release(&words.change);
    }
    for (size_t i = 0; i < count; i++) {
        buf_append_str(&all[i].what, all[i].of_pod ? " for " : " on ");
        print_nodes(&all[i].at, &all[i].what);
        print_change(&all[i].what, &changes);
    }
    if (!frees_capacity)
        try_evictions(l, &evictions);
    if (evictions.size > 0)
        print_change(&evictions, &changes);
    buf_printf(out, "],\"others\":%zu,\"changes\":[%s]", l->c->snapshot->known - reported,
               changes.size > 0 ? changes.data : "");
    buf_release(&changes);
    buf_release(&line);
}

void why_nowhere(struct snapshot *s, const struct object *pod, const struct json *tree, const struct decision *d,
                 struct buf *out)
{
    struct pod_info info;
    struct cycle c = {.obstacle = d->obstacle};
    struct looking *l = NEW(struct looking);
    pod_info_read(s, &info, pod, tree);
    if (c.obstacle == NULL)
        (void)cycle_filter(&c, s, &info); /* it fits nowhere, as before */
    l->c = &c;
    buf_printf(out, "{\"nodes\":%zu", s->known);
    if (c.obstacle != NULL) {
        buf_append_str(out, ",\"obstacle\":");
        json_print_string(slice_str(c.obstacle), out);
    } else {
        look(l);
        sort_them(l);
        print_nodes_and_changes(l, d->nominated != NULL, out);
    }
    if (d->nominated != NULL) {
        SCOPED(buf_release) struct buf leaving = {0};
        print_pods(&info, d->victims, d->victim_count, &leaving);
        clip(&leaving);
        buf_append_str(out, ",\"makesRoom\":{\"node\":");
        json_print_string(slice_str(d->nominated), out);
        buf_printf(out, ",\"count\":%zu,\"pods\":", d->victim_count);
        json_print_string(buf_slice(&leaving), out);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
    cycle_release(&c);
    pod_info_release(&info);
    mem_free(l);
}

void why_teller_release(struct why_teller *t) { buf_release(&t->last); }

const char *why_tell(struct why_teller *t, const struct object *pod, const struct pod_info *info,
                     const struct decision *d, uint64_t now_ms)
{
    const uint64_t like = (hash_bytes(slice_str(info->group)) * 31 + info->shape) * 31 + d->refused_by;
    const bool own =
        info->claim_count + info->port_count > 0 || info->devices != NULL || d->nominated != NULL; /* not in the hash */
    if (!own && t->last.size > 0 && t->like == like && now_ms - t->at_ms < WHY_SAME_MS)
        return t->last.data;
    buf_reset(&t->last);
    why_nowhere(t->snapshot, pod, info->tree, d, &t->last);
    t->like = own ? 0 : like;
    t->at_ms = now_ms;
    return t->last.data;
}
