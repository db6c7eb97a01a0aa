#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"
#include "scheduler/cycle/preemption.h"
#include "scheduler/cycle/why.h"

#include <stdlib.h>

static void count_reason(struct decision *d, const char *text)
{
    size_t i = 0;
    while (i < d->reason_count && d->reasons[i].text != text && strcmp(d->reasons[i].text, text) != 0)
        i++;
    if (i == REASONS_MAX)
        i--;
    if (i == d->reason_count) {
        d->reasons[i].text = text;
        d->reasons[i].nodes = 0;
        d->reason_count++;
    }
    d->reasons[i].nodes++;
}

static void count_reasons(struct cycle *c, struct decision *ret)
{
    const char *why[WHY_MAX];
    for (uint32_t i = 0; i < c->table->used; i++) {
        const struct node_info *node = c->snapshot->by_slot[i];
        const struct plugin *p = cycle_refused_at(c, i);
        if (p == NULL)
            continue;
        ret->refused_by |= UINT32_C(1) << (c->verdicts[i] - 1);
        ret->eviction_helps += cycle_eviction_helps(c, i);
        ret->storage_helps |= p->storage_helps;
        ret->newcomers_help |= p->newcomers_help;
        why[0] = p->reason;
        for (size_t n = p->reason != NULL ? 1 : cycle_why(c, node, why); n > 0; n--)
            count_reason(ret, why[n - 1]);
    }
}

static bool has_victims(const struct node_info *node, const struct pod_info *pod)
{
    LIST_FOR_EACH(at, &node->pods) {
        const struct placed_pod *p = container_of(at, struct placed_pod, link);
        if (p->preempted && p->priority < pod->priority)
            return true;
    }
    return false;
}

/* A pod waits for its victims only while that can help. The node may have failed, or gone to a more important pod. */
static void look_for_victims(struct cycle *c, struct decision *ret)
{
    const struct node_info *nominated = c->pod->nominated;
    struct preemption p = {.node = NULL};
    if (!ret->may_preempt)
        return;
    if (nominated != NULL && cycle_eviction_helps(c, nominated->slot) && has_victims(nominated, c->pod))
        preemption_on(c, nominated, &p);

    if (p.node != NULL)
        ret->awaits = true;
    else if (c->pod->advice != NULL && c->pod->advice->victims != NULL)
        preemption_among(c, c->pod->advice->victims, &p);
    else
        preemption_find(c, &p, NULL, NULL);
    if (p.node == NULL)
        return;
    ret->nominated = p.node->name;
    ret->victims = mem_dup(p.victims, p.count * sizeof(struct placed_pod *));
    ret->victim_count = p.count;
}

void decision_release(struct decision *d)
{
    mem_free(d->victims);
    d->victims = NULL;
}

uint32_t framework_pre_enqueue(const struct snapshot *s, struct pod_info *pod)
{
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++)
        if (scheduler_plugins()[i]->pre_enqueue != NULL && plugin_filters(pod, i) && !scheduler_plugins()[i]->pre_enqueue(s, pod))
            return UINT32_C(1) << i;
    return 0;
}

void schedule_cycle(struct snapshot *s, struct pod_info *pod, uint64_t random, struct decision *ret)
{
    struct cycle c;
    size_t place = 0;
    *ret = (struct decision){.nodes = s->known, .without_preemption = pod->profile != NULL && pod->profile->without_preemption};
    ret->may_preempt = !ret->without_preemption && !slice_is(json_string_at(pod->tree, "spec.preemptionPolicy"), "Never");
    if (cycle_filter(&c, s, pod)) {
        const struct node_info *best = cycle_best(&c, random);
        if (pod->nominated != NULL && cycle_stands(&c, pod->nominated))
            best = pod->nominated; /* its victims have gone for it, or its volumes are being prepared there */
        ret->node = best->name;
        mem_free(pod->choice);
        pod->choice = choice_of(&c, best);
    } else if (c.obstacle != NULL) {
        ret->obstacle = c.obstacle;
        ret->failed = pod->devices != NULL && pod->devices->failed;
        ret->unfinished = pod->unfinished && !ret->failed;
        ret->storage_helps = c.obstacle_of->storage_helps;
        while (scheduler_plugins()[place] != c.obstacle_of)
            place++;
        ret->refused_by = UINT32_C(1) << place;
    } else {
        count_reasons(&c, ret);
        look_for_victims(&c, ret);
        ret->unfinished = pod->unfinished && ret->nominated == NULL;
    }
    cycle_release(&c);
}

/* Kubernetes sorts the reasons as texts, their numbers in front. */
static int by_text(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static void append_sorted(struct buf *out, char **texts, size_t n)
{
    if (n > 1)
        qsort(texts, n, sizeof(char *), by_text);
    for (size_t i = 0; i < n; i++) {
        buf_printf(out, "%s %s", i == 0 ? ":" : ",", texts[i]);
        mem_free(texts[i]);
    }
    buf_append_char(out, '.');
}

void decision_text(const struct decision *d, struct buf *out)
{
    if (d->nodes == 0 || d->failed) {
        buf_append_str(out, d->failed ? d->obstacle : "no nodes available to schedule pods");
        return;
    }
    char *texts[REASONS_MAX];
    const size_t helped = d->eviction_helps;
    size_t n = 0;
    for (size_t i = 0; i < d->reason_count; i++)
        texts[i] = mem_printf("%zu %s", d->reasons[i].nodes, d->reasons[i].text);
    buf_printf(out, "0/%zu nodes are available", d->nodes);
    if (d->obstacle != NULL)
        buf_printf(out, ": %s.", d->obstacle);
    else
        append_sorted(out, texts, d->reason_count);
    if (d->awaits)
        buf_append_str(out, " preemption: not eligible due to a terminating pod on the nominated node.");
    else if (d->nominated != NULL)
        buf_printf(out, " preemption: found a potential placement for pod on node %s, preempting %zu victims", d->nominated,
                   d->victim_count);
    if (d->nominated != NULL || d->without_preemption)
        return;
    if (!d->may_preempt) {
        buf_append_str(out, " preemption: not eligible due to preemptionPolicy=Never.");
        return;
    }
    buf_printf(out, " preemption: 0/%zu nodes are available", d->nodes);
    if (helped > 0)
        texts[n++] = mem_printf("%zu No preemption victims found for incoming pod", helped);
    if (helped < d->nodes)
        texts[n++] = mem_printf("%zu Preemption is not helpful for scheduling", d->nodes - helped);
    append_sorted(out, texts, n);
}

/* --- after the cycle --- */

void api_writes_add(struct api_writes *w, char *path, const struct json *patch)
{
    api_writes_add_as(w, WRITE_MERGE, path, patch);
}

void api_writes_add_as(struct api_writes *w, enum write_verb verb, char *path, const struct json *body)
{
    struct buf text = {0};
    json_print(body, &text);
    w->all = mem_realloc(w->all, (w->count + 1) * sizeof w->all[0]);
    w->all[w->count++] = (struct write){.verb = verb, .path = path, .patch = text.data};
}

void api_writes_release(struct api_writes *w)
{
    for (size_t i = 0; i < w->count; i++) {
        mem_free(w->all[i].path);
        mem_free(w->all[i].patch);
    }
    mem_free(w->all);
    *w = (struct api_writes){0};
}

void framework_post_filter(struct snapshot *s, struct pod_info *pod, struct api_writes *writes)
{
    for (const struct plugin *const *p = scheduler_plugins(); *p != NULL; p++)
        if ((*p)->post_filter != NULL)
            (*p)->post_filter(s, pod, writes);
}

void framework_unreserve(struct snapshot *s, struct pod_info *pod)
{
    const struct plugin *const *first = scheduler_plugins(), *const *p = first;
    while (*p != NULL)
        p++;
    while (p-- != first) /* the last to reserve is the first to give back */
        if ((*p)->unreserve != NULL)
            (*p)->unreserve(s, pod);
}

const char *framework_reserve(struct snapshot *s, struct pod_info *pod, const char *node)
{
    const struct node_info *n = map_get(&s->nodes, slice_str(node));
    for (size_t i = 0; scheduler_plugins()[i] != NULL; i++) {
        const struct plugin *p = scheduler_plugins()[i];
        const char *reason = p->reserve == NULL || !plugin_filters(pod, i) ? NULL : p->reserve(s, pod, n);
        if (reason != NULL) {
            framework_unreserve(s, pod);
            return reason;
        }
    }
    return NULL;
}

enum pre_bind framework_pre_bind(struct snapshot *s, struct pod_info *pod, const char *node, struct api_writes *writes,
                                 struct err *reterr)
{
    enum pre_bind all = PRE_BIND_DONE;
    for (const struct plugin *const *p = scheduler_plugins(); *p != NULL && all == PRE_BIND_DONE; p++) {
        struct err why = {0};
        if ((*p)->pre_bind == NULL)
            continue;
        all = (*p)->pre_bind(s, pod, node, writes, &why);
        if (all == PRE_BIND_FAILED)
            (void)err_set(reterr, why.code, "running PreBind plugin \"%s\": %s", (*p)->name, why.message);
    }
    return all;
}

void framework_post_bind(struct snapshot *s, struct pod_info *pod)
{
    for (const struct plugin *const *p = scheduler_plugins(); *p != NULL; p++)
        if ((*p)->post_bind != NULL)
            (*p)->post_bind(s, pod);
}
