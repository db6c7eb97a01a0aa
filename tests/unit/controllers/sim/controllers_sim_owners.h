/* What goes with its owner or its namespace, and what a quota counts: nothing goes whose owner lives, nothing stays
 * behind, and no charge is given back twice. */
#ifndef TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_OWNERS_H
#define TESTS_UNIT_CONTROLLERS_SIM_CONTROLLERS_SIM_OWNERS_H

#include "tests/unit/controllers/sim/controllers_sim.h"

#define CONFIGMAPS_MAX 6 /* in the namespace `tight` */
#define PODS_MAX 3
#define OWNER "{'apiVersion':'v1','kind':'ConfigMap','name':'%s','uid':'%.*s','blockOwnerDeletion':true}"

static void owners_begin(struct world *w)
{
    post(w, CORE "/configmaps", "{'metadata':{'name':'keeper'}}");
    post(w, "/api/v1/namespaces", "{'metadata':{'name':'tight'}}");
}

/* Two that belong to it; the second one has another owner, too. */
static void make_family(struct world *w, const char *name)
{
    static const char *const ends[] = {"Background", "Foreground", "Orphan"};
    const char *end = ends[below(&w->sim, ARRAY_LEN(ends))];
    post(w, CORE "/configmaps", "{'metadata':{'name':'%s','labels':{'end':'%s'}}}", name, end);
    read_history(w);
    struct slice uid = uid_of(find(w, CONFIGMAPS, "default/%s", name)),
                 other = uid_of(find(w, CONFIGMAPS, "default/keeper"));
    post(w, CORE "/configmaps", "{'metadata':{'name':'first-%u','labels':{'of':'%s'},'ownerReferences':[" OWNER "]}}",
         w->round, end, name, SLICE_ARGS(uid));
    post(w, CORE "/configmaps",
         "{'metadata':{'name':'second-%u','labels':{'of':'%s'},'ownerReferences':[" OWNER "," OWNER "]}}", w->round,
         end, name, SLICE_ARGS(uid), "keeper", SLICE_ARGS(other));
}

static void change_family(struct world *w)
{
    char name[16], body[64];
    (void)snprintf(name, sizeof name, "own-%u", w->round % 3);
    const struct seen *owner = find(w, CONFIGMAPS, "default/%s", name);
    if (owner == NULL) {
        make_family(w, name);
    } else {
        (void)snprintf(body, sizeof body, "{'propagationPolicy':'%.*s'}", SLICE_ARGS(label_of(owner, "end")));
        (void)try(w, body, "DELETE " CORE "/configmaps/%s", name);
    }
}

static void free_held(struct world *w)
{
    (void)try(w, "{'metadata':{'finalizers':null}}", "PATCH /api/v1/namespaces/temp/configmaps/held");
}

/* It is made, filled, and deleted, and comes again under its name. */
static void change_namespace(struct world *w)
{
    const struct seen *temp = find(w, NAMESPACES, "temp");
    if (temp == NULL) {
        post(w, "/api/v1/namespaces", "{'metadata':{'name':'temp'}}");
        post(w, "/api/v1/namespaces/temp/configmaps", "{'metadata':{'name':'mine'}}");
        post(w, "/api/v1/namespaces/temp/configmaps", "{'metadata':{'name':'held','finalizers':['example.com/held']}}");
        post(w, "/api/v1/namespaces/temp/replicationcontrollers",
             "{'metadata':{'name':'t'},'spec':{'replicas':2,'selector':{'app':'t'},'template':{'metadata':{'labels':{'"
             "app':'t'}},'spec':{"
             "'containers':[{'name':'c','image':'i:1'}]}}}}");
    } else if (temp->going == 0) {
        (void)try(w, "", "DELETE /api/v1/namespaces/temp");
    } else {
        free_held(w);
    }
}

static void change_usage(struct world *w)
{
    const struct seen *quota = find(w, QUOTAS, "tight/all");
    if (quota == NULL)
        post(w, "/api/v1/namespaces/tight/resourcequotas",
             "{'metadata':{'name':'all'},'spec':{'hard':{'configmaps':'%d','pods':'%d'}}}", CONFIGMAPS_MAX, PODS_MAX);
    if (quota == NULL || json_at(quota->tree, "status.hard") == NULL)
        return; /* it is in force once the controller has counted */
    for (unsigned i = 0; i < 8; i++) {
        char body[256];
        (void)snprintf(body, sizeof body, "{'metadata':{'name':'c-%u'}}", (unsigned)below(&w->sim, 9));
        (void)try(w, body, "POST /api/v1/namespaces/tight/configmaps");
        if (chance(w, 2))
            (void)try(w, "", "DELETE /api/v1/namespaces/tight/configmaps/c-%u", (unsigned)below(&w->sim, 9));
        (void)snprintf(body, sizeof body,
                       "{'metadata':{'name':'p-%u-%u','labels':{'task':'short'}},'spec':{'restartPolicy':'Never','"
                       "containers':[{'name':'c',"
                       "'image':'i:1'}]}}",
                       w->round, i);
        (void)try(w, body, "POST /api/v1/namespaces/tight/pods");
    }
}

static void owners_change(struct world *w)
{
    change_family(w);
    change_namespace(w);
    change_usage(w);
}

static void owners_finish(struct world *w)
{
    (void)try(w, "", "DELETE /api/v1/namespaces/temp");
    free_held(w);
}

static unsigned count_in_tight(struct world *w, enum kind kind)
{
    struct seen *o;
    unsigned n = 0;
    for (size_t at = 0; (o = next(w, kind, &at)) != NULL;)
        n += slice_is(namespace_of(o), "tight") && (kind != PODS || !has_ended(o));
    return n;
}

/* The owner that a reference names and that nobody has asked to go; NULL: there is none. */
static const struct seen *living_owner(struct world *w, const struct json *reference)
{
    const struct seen *owner = find(w, CONFIGMAPS, "default/%.*s", SLICE_ARGS(json_string_at(reference, "name")));
    return owner != NULL && owner->going == 0 && slice_equal(uid_of(owner), json_string_at(reference, "uid")) ? owner
                                                                                                              : NULL;
}

static void judge_dependent(struct world *w, const struct seen *o)
{
    struct json_iterator i = json_iterate(json_at(o->tree, "metadata.ownerReferences"));
    if (slice_is(label_of(o, "of"), "Orphan"))
        broken(&w->sim, "%.*s goes, and should outlive its owner", SLICE_ARGS(name_of(o)));
    while (json_next(&i))
        if (living_owner(w, i.value) != NULL)
            broken(&w->sim, "%.*s goes before its owner", SLICE_ARGS(name_of(o)));
}

static void owners_judge(struct world *w, enum kind kind, const struct seen *o)
{
    const bool goes = o->gone || (o->going == w->version);
    if (kind == CONFIGMAPS && goes && label_of(o, "of").size > 0)
        judge_dependent(w, o);
    if (kind == CONFIGMAPS && goes && slice_is(name_of(o), "mine") && find(w, NAMESPACES, "temp")->going == 0)
        broken(&w->sim, "the new namespace loses what it has");
    if ((kind == CONFIGMAPS || kind == PODS) && o->before == NULL && find(w, QUOTAS, "tight/all") != NULL &&
        (count_in_tight(w, CONFIGMAPS) > CONFIGMAPS_MAX || count_in_tight(w, PODS) > PODS_MAX))
        broken(&w->sim, "more than the quota allows: %u configmaps, %u pods", count_in_tight(w, CONFIGMAPS),
               count_in_tight(w, PODS));
    for (size_t k = 0; kind == NAMESPACES && o->gone && k < KINDS; k++) {
        struct seen *left;
        for (size_t at = 0; (left = next(w, (enum kind)k, &at)) != NULL;)
            if (slice_equal(namespace_of(left), name_of(o)))
                broken(&w->sim, "the namespace is gone, and has %s/%.*s", paths[k], SLICE_ARGS(name_of(left)));
    }
}

/* An object all of whose owners are gone; NULL: none. */
static const struct seen *find_orphan(struct world *w)
{
    struct map uids = {0};
    struct seen *o, *found = NULL;
    for (size_t k = 0; k < KINDS; k++)
        for (size_t at = 0; (o = next(w, (enum kind)k, &at)) != NULL;)
            (void)map_put(&uids, uid_of(o), o);
    for (size_t k = 0; k < KINDS; k++)
        for (size_t at = 0; (o = next(w, (enum kind)k, &at)) != NULL;) {
            struct json_iterator i = json_iterate(json_at(o->tree, "metadata.ownerReferences"));
            bool owned = json_size(json_at(o->tree, "metadata.ownerReferences")) == 0;
            while (json_next(&i))
                owned = owned || map_get(&uids, json_string_at(i.value, "uid")) != NULL;
            found = owned ? found : o;
        }
    map_release(&uids);
    return found;
}

static const char *owners_left(struct world *w)
{
    static const struct {
        const char *name;
        enum kind kind;
    } counted[] = {{"configmaps", CONFIGMAPS}, {"pods", PODS}};
    const struct seen *orphan = find_orphan(w), *quota = find(w, QUOTAS, "tight/all");
    struct seen *o;
    if (orphan != NULL)
        return because(w, "%.*s has outlived its owners", SLICE_ARGS(name_of(orphan)));
    for (size_t at = 0; (o = next(w, CONFIGMAPS, &at)) != NULL;)
        if (o->going > 0)
            return because(w, "%.*s never goes", SLICE_ARGS(name_of(o)));
    if (find(w, NAMESPACES, "temp") != NULL)
        return "the namespace is still there";
    for (size_t i = 0; i < ARRAY_LEN(counted); i++) {
        struct slice used = json_string(json_get(json_at(quota->tree, "status.used"), counted[i].name));
        char is[16];
        (void)snprintf(is, sizeof is, "%u", count_in_tight(w, counted[i].kind));
        if (!slice_is(used, is))
            return because(w, "the quota counts %.*s %s, not %s", SLICE_ARGS(used), counted[i].name, is);
    }
    return NULL;
}

static const struct subject subject_owners = {.begin = owners_begin,
                                              .change = owners_change,
                                              .judge = owners_judge,
                                              .finish = owners_finish,
                                              .left = owners_left};

#endif
