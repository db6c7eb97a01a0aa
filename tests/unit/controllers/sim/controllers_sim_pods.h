/* Pods that nobody needs any more: of finished ones only the oldest beyond the threshold go, and of those on a node
 * whose agent is silent only such as will never be heard of again. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_PODS_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_PODS_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#define FINISHED_MAX 12    /* pods of all subjects together */
#define BEHIND_US 30000000 /* so old may be what a controller knows: its watch was cut, and it reads anew */

/* A node that never says a word, with a pod that somebody has asked to go, and one that nobody has. */
static void lose_node(struct world *w)
{
    char body[256];
    post(w, "/api/v1/nodes", "{'metadata':{'name':'away-%u'}}", w->round);
    for (unsigned i = 0; i < 2; i++) {
        (void)snprintf(body, sizeof body,
                       "{'metadata':{'name':'%s-%u'},'spec':{'nodeName':'away-%u','containers':[{'name':'c','image':"
                       "'i:1'}]}}",
                       i == 0 ? "stuck" : "left", w->round, w->round);
        (void)try(w, body, "POST " CORE "/pods");
    }
    (void)try(w, "", "DELETE " CORE "/pods/stuck-%u", w->round);
}

/* Its owner says that it is gone, or that it is out of service. */
static void give_node_up(struct world *w, unsigned round)
{
    if (chance(w, 2))
        (void)try(w, "", "DELETE /api/v1/nodes/away-%u", round);
    else
        (void)try(w, "{'spec':{'taints':[{'key':'node.kubernetes.io/out-of-service','effect':'NoExecute'}]}}",
                  "PATCH /api/v1/nodes/away-%u", round);
}

static void pods_change(struct world *w)
{
    for (unsigned i = 0; i < 6; i++)
        post(w, CORE "/pods",
             "{'metadata':{'name':'task-%u-%u','labels':{'task':'%s','of':'pods'}},'spec':{'restartPolicy':'Never',"
             "'nodeSelector':{'steady':'yes'},'containers':[{'name':'c','image':'i:1'}]}}",
             w->round, i, chance(w, 3) ? "long" : "short");
    if (w->round > 0)
        give_node_up(w, w->round - 1);
    lose_node(w);
}

static void pods_finish(struct world *w)
{
    for (unsigned i = 0; i < w->round; i++)
        (void)try(w, "", "DELETE /api/v1/nodes/away-%u", i);
}

static bool stays_finished(const struct seen *pod) { return !pod->gone && pod->going == 0 && has_ended(pod); }

/* Keeps for each pod until when it was among the oldest beyond the threshold. Those of one second have no order. */
static void note_surplus(struct world *w)
{
    struct seen *one, *other;
    size_t count = 0;
    for (size_t at = 0; (one = next(w, PODS, &at)) != NULL;)
        count += stays_finished(one);
    for (size_t at = 0; (one = next(w, PODS, &at)) != NULL;) {
        size_t older = 0;
        for (size_t i = 0; count > FINISHED_MAX && stays_finished(one) && (other = next(w, PODS, &i)) != NULL;)
            older += stays_finished(other) && other->created_us < one->created_us;
        if (count > FINISHED_MAX && stays_finished(one) && older < count - FINISHED_MAX)
            one->surplus_until_us = INT64_MAX;
        else if (one->surplus_until_us == INT64_MAX)
            one->surplus_until_us = now_us(w);
    }
}

static bool is_out_of_service(const struct seen *node)
{
    struct json_iterator i = json_iterate(json_at(node->tree, "spec.taints"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "key"), "node.kubernetes.io/out-of-service"))
            return true;
    return false;
}

static void pods_judge(struct world *w, enum kind kind, const struct seen *o)
{
    struct slice name = name_of(o);
    const bool goes = o->gone || o->going == w->version;
    if (kind != PODS)
        return;
    if (goes && slice_is(label_of(o, "of"), "pods")) {
        if (!has_ended(o))
            broken(&w->sim, "%.*s goes, and is not finished", SLICE_ARGS(name));
        if (o->surplus_until_us < now_us(w) - BEHIND_US)
            broken(&w->sim, "%.*s goes, and is none of the oldest beyond %d", SLICE_ARGS(name), FINISHED_MAX);
    }
    if (o->gone && slice_has_prefix(name, SLICE("stuck-"))) {
        const struct seen *node = find(w, MEMBERS, "%.*s", SLICE_ARGS(json_string_at(o->tree, "spec.nodeName")));
        if (node != NULL && !is_out_of_service(node))
            broken(&w->sim, "%.*s is gone, and nobody can know that it has ended", SLICE_ARGS(name));
    }
    if (goes || (has_ended(o) && (o->before == NULL || !ended_in(o->before))))
        note_surplus(w);
}

/* Those on nodes that are gone are looked for by controllers_sim_nodes.h. */
static const char *pods_left(struct world *w)
{
    struct seen *o;
    size_t count = 0;
    for (size_t at = 0; (o = next(w, PODS, &at)) != NULL;)
        count += stays_finished(o);
    return count > FINISHED_MAX ? because(w, "%zu finished pods are left, not %d", count, FINISHED_MAX) : NULL;
}

static const struct subject subject_pods = {
    .change = pods_change, .judge = pods_judge, .finish = pods_finish, .left = pods_left};

#endif
