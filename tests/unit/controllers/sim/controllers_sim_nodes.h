/* Nodes that fall silent or are gone, and their pods: only such nodes are tainted, only their pods have to go, and only
 * when their time is over. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_NODES_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_NODES_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#define LAST "n3"
#define SOFT_S 10 /* so long the pod `soft` stays on a silent node */
#define ON(node, tolerations)                                                                                          \
    "{'metadata':{'name':'%s'},'spec':{'nodeName':'" node "'," tolerations "'containers':[{'name':'c','image':'i:1'}]" \
    "}}"

static void nodes_begin(struct world *w)
{
    post(w, CORE "/pods", ON("n0", ""), "calm");
    post(w, CORE "/pods", ON(LAST, "'tolerations':[{'operator':'Exists'}],"), "firm");
}

static void nodes_change(struct world *w)
{
    if (w->sim.f->d.now_ms >= w->silent_until_ms && chance(w, 2))
        w->silent_until_ms = w->sim.f->d.now_ms + 45000 + below(&w->sim, 60000);
    if (find(w, PODS, "default/soft") == NULL)
        post(w, CORE "/pods",
             ON(LAST, "'tolerations':[{'operator':'Exists','effect':'NoExecute','tolerationSeconds':10}],"), "soft");
    if (find(w, MEMBERS, "brief") == NULL) {
        post(w, "/api/v1/nodes", "{'metadata':{'name':'brief'}}");
        char body[256];
        (void)snprintf(body, sizeof body, ON("brief", ""), "ghost");
        (void)try(w, body, "POST " CORE "/pods");
    } else {
        (void)try(w, "", "DELETE /api/v1/nodes/brief");
    }
}

static void nodes_finish(struct world *w) { (void)try(w, "", "DELETE /api/v1/nodes/brief"); }

/* Since when the node evicts; 0: it does not. */
static int64_t evicts_since_us(const struct seen *node)
{
    struct json_iterator i = json_iterate(json_at(node->tree, "spec.taints"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "effect"), "NoExecute"))
            return time_at(i.value, "timeAdded");
    return 0;
}

static void nodes_judge(struct world *w, enum kind kind, const struct seen *o)
{
    struct slice name = name_of(o);
    const bool goes = o->gone || o->going == w->version;
    if (kind == MEMBERS && name.size == 2 && !slice_is(name, LAST) &&
        (!holds_condition(o->tree, "Ready") || evicts_since_us(o) > 0))
        broken(&w->sim, "%.*s speaks, and is given up", SLICE_ARGS(name));
    if (kind != PODS || !goes)
        return;
    if (slice_is(name, "calm") || slice_is(name, "firm"))
        broken(&w->sim, "%.*s has to go", SLICE_ARGS(name));
    if (slice_is(name, "ghost") && find(w, MEMBERS, "brief") != NULL && w->sim.f->d.now_ms < 300000)
        broken(&w->sim, "a pod goes before its node");
    if (slice_is(name, "soft") && !o->gone) {
        const int64_t since_us = evicts_since_us(find(w, MEMBERS, LAST));
        if (since_us == 0 || now_us(w) < since_us + SOFT_S * 1000000)
            broken(&w->sim, "a pod goes before its time");
    }
}

static const char *nodes_left(struct world *w)
{
    struct seen *o;
    for (size_t at = 0; (o = next(w, MEMBERS, &at)) != NULL;)
        if (!holds_condition(o->tree, "Ready") || json_size(json_at(o->tree, "spec.taints")) > 0)
            return because(w, "%.*s is given up", SLICE_ARGS(name_of(o)));
    for (size_t at = 0; (o = next(w, PODS, &at)) != NULL;)
        if (o->placed > 0 && find(w, MEMBERS, "%.*s", SLICE_ARGS(json_string_at(o->tree, "spec.nodeName"))) == NULL)
            return because(w, "%.*s is there, and its node is not", SLICE_ARGS(name_of(o)));
    return NULL;
}

static const struct subject subject_nodes = {
    .begin = nodes_begin, .change = nodes_change, .judge = nodes_judge, .finish = nodes_finish, .left = nodes_left};

#endif
