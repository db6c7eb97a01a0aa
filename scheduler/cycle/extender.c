/* Consults extenders; see extender.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/extender.h"
#include "scheduler/cycle/extender_call.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/preemption.h"

#include <inttypes.h>

#define SCORE_MOST 10 /* an extender's highest score; plugins score up to 100 */

/*  filter of the first extender ─▶ its prioritize ─▶ filter of the second … ─▶ done
 *  preempt of the first extender ─▶ preempt of the second … ─▶ done
 *  Verbs that an extender does not have are skipped. */
enum stage { FILTER, PRIORITIZE, PREEMPT };

struct consultation {
    struct consultations *all;
    struct snapshot *snapshot;
    char *pod; /* key */
    struct json_doc *doc;
    const struct json *tree; /* the pod, in doc */
    struct json *nodes;      /* name → the Node or null, in doc: the remaining candidates */
    struct json *victims;    /* as in struct advice, so far */
    struct advice *advice;
    size_t extender;
    bool minds[EXTENDERS_MAX];
    enum stage stage;
    bool canceled, ended;
    struct extender_call call;
    struct deferred over;
    struct err why; /* code 0: it went well */
    struct list link;
};

void advice_free(struct advice *a)
{
    if (a == NULL)
        return;
    MAP_RELEASE_WITH(&a->reasons, mem_free);
    map_release(&a->scores);
    json_doc_free(a->doc);
    mem_free(a);
}

bool extender_minds(const struct extender *e, const struct table *t, const struct pod_info *pod)
{
    struct json_iterator i = json_iterate(e->resources);
    while (json_next(&i))
        for (size_t n = 0; n < pod->requests.count; n++)
            if (slice_is(json_string_at(i.value, "name"), table_name(t, pod->requests.all[n].kind)))
                return true;
    return e->resources == NULL;
}

bool extenders_want_pods(const struct extender *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (all[i].preempt != NULL && !all[i].by_name)
            return true;
    return false;
}

bool extenders_count_alone(const struct extender *all, size_t count, const char *resource)
{
    for (size_t i = 0; i < count; i++) {
        struct json_iterator r = json_iterate(all[i].resources);
        while (json_next(&r))
            if (json_bool_at(r.value, "ignoredByScheduler", false) &&
                slice_is(json_string_at(r.value, "name"), resource))
                return true;
    }
    return false;
}

/* --- one consultation --- */

static void free_consultation(struct consultation *c)
{
    struct consultations *all = c->all;
    list_remove(&c->link);
    advice_free(c->advice);
    json_doc_free(c->doc);
    extender_call_release(&c->call);
    mem_free(c->pod);
    mem_free(c);
    if (list_empty(&all->open))
        all->idle(all->arg);
}

static void over(struct deferred *d)
{
    struct consultation *c = container_of(d, struct consultation, over);
    struct advice *advice = c->why.code == 0 ? c->advice : NULL;
    if (advice != NULL)
        c->advice = NULL;
    if (!c->canceled)
        c->all->done(c->all->arg, c->pod, advice, &c->why);
    else
        advice_free(advice);
    free_consultation(c);
}

static void end(struct consultation *c, int code, const char *text)
{
    const struct extender *e = &c->all->extenders[c->extender];
    if (code != 0)
        (void)err_set(&c->why, code, "extender %s: %s", e->url, text);
    c->ended = true;
    loop_defer(&c->all->env->loop, &c->over);
}

static void go_on(struct consultation *c);

static int64_t number(const struct json *v)
{
    int64_t ret;
    return json_int(v, &ret) ? ret : 0;
}

/* Drops the nodes that are not in the response, which may give the reasons. */
static void take_filter(struct consultation *c, const struct json *response)
{
    const struct json *names = extender_member(response, "NodeNames"),
                      *items = json_get(extender_member(response, "Nodes"), "items"),
                      *failed = extender_member(response, "FailedNodes"),
                      *hopeless = extender_member(response, "FailedAndUnresolvableNodes");
    struct json *stay = json_new_object(c->doc);
    struct json_iterator i = json_iterate(json_type(names) == JSON_ARRAY ? names : items);
    while (json_next(&i)) {
        struct slice name =
            json_type(names) == JSON_ARRAY ? json_string(i.value) : json_string_at(i.value, "metadata.name");
        const struct json *node = json_get_slice(c->nodes, name);
        if (node != NULL)
            json_set_slice(c->doc, stay, name, json_share(c->doc, node));
    }
    i = json_iterate(c->nodes);
    while (json_next(&i)) {
        if (json_get_slice(stay, i.key) != NULL)
            continue;
        struct slice why = json_string(json_get_slice(hopeless, i.key));
        if (why.size == 0)
            why = json_string(json_get_slice(failed, i.key));
        (void)map_remove(&c->advice->scores, i.key);
        mem_free(map_put(&c->advice->reasons, i.key,
                         mem_slice_dup(why.size > 0 ? why : SLICE("node(s) didn't satisfy an extender"))));
    }
    c->nodes = stay;
}

static void take_scores(struct consultation *c, const struct json *response)
{
    const struct extender *e = &c->all->extenders[c->extender];
    struct json_iterator i = json_iterate(response);
    while (json_next(&i)) {
        struct slice host = json_string(extender_member(i.value, "Host"));
        const uintptr_t before = (uintptr_t)map_get(&c->advice->scores, host);
        const int64_t score = MIN(MAX(number(extender_member(i.value, "Score")), (int64_t)0), (int64_t)SCORE_MOST);
        if (before > 0)
            (void)map_put(&c->advice->scores, host,
                          (void *)(before + (uintptr_t)(score * 100 / SCORE_MOST * e->weight)));
    }
}

static const struct placed_pod *pod_on(const struct snapshot *s, struct slice node, struct slice uid)
{
    const struct node_info *n = map_get(&s->nodes, node);
    if (n == NULL)
        return NULL;
    LIST_FOR_EACH(at, &n->pods)
    {
        const struct placed_pod *p = container_of(at, struct placed_pod, link);
        if (slice_is(uid, p->uid))
            return p;
    }
    return NULL;
}

/* Each remaining node must have victims, and they must exist. */
static int take_victims(struct consultation *c, const struct json *response, struct err *reterr)
{
    struct json *left = json_new_object(c->doc);
    struct json_iterator i = json_iterate(extender_member(response, "NodeNameToMetaVictims"));
    while (json_next(&i)) {
        struct json *victims = json_new_object(c->doc), *pods = json_new_array(c->doc);
        struct json_iterator p = json_iterate(extender_member(i.value, "Pods"));
        while (json_next(&p)) {
            struct slice uid = json_string(extender_member(p.value, "UID"));
            if (pod_on(c->snapshot, i.key, uid) == NULL)
                return err_set(reterr, ERR_UNAVAILABLE, "no pod with uid %.*s is on node %.*s", SLICE_ARGS(uid),
                               SLICE_ARGS(i.key));
            struct json *one = json_new_object(c->doc);
            json_set_string(c->doc, one, "UID", uid);
            json_append(pods, one);
        }
        if (json_size(pods) == 0)
            return err_set(reterr, ERR_UNAVAILABLE, "it names no victim on node %.*s", SLICE_ARGS(i.key));
        json_set(c->doc, victims, "Pods", pods);
        json_set_int(c->doc, victims, "NumPDBViolations", number(extender_member(i.value, "NumPDBViolations")));
        json_set_slice(c->doc, left, i.key, victims);
    }
    c->victims = left;
    return 0;
}

static void pass_on(struct consultation *c)
{
    if (c->stage == PREEMPT) {
        c->extender++;
        return;
    }
    c->extender += c->stage == PRIORITIZE;
    c->stage = c->stage == PRIORITIZE ? FILTER : PRIORITIZE;
}

static void responded(struct extender_call *call, int status, const struct json *response, const struct err *why)
{
    struct consultation *c = container_of(call, struct consultation, call);
    const struct extender *e = &c->all->extenders[c->extender];
    struct err own = *why;
    if (status == 0 && c->stage == FILTER)
        take_filter(c, response);
    else if (status == 0 && c->stage == PRIORITIZE)
        take_scores(c, response);
    else if (status == 0)
        status = take_victims(c, response, &own);
    if (c->canceled || (status != 0 && !e->ignorable && c->stage != PRIORITIZE)) {
        end(c, status != 0 ? status : ERR_CANCELED, own.message);
        return;
    }
    pass_on(c);
    go_on(c);
}

static void put_nodes(struct consultation *c, const struct extender *e, struct buf *out)
{
    buf_append_str(out, e->by_name ? ",\"Nodes\":null,\"NodeNames\":[" : ",\"Nodes\":{\"metadata\":{},\"items\":[");
    struct json_iterator i = json_iterate(c->nodes);
    while (json_next(&i)) {
        buf_append_str(out, i.position > 1 ? "," : "");
        if (e->by_name)
            json_print_string(i.key, out);
        else
            json_print(i.value, out);
    }
    buf_append_str(out, e->by_name ? "]}" : "]},\"NodeNames\":null}");
}

/* Sends whole pods, for an extender without its own cache. */
static void put_pods(const struct consultation *c, struct slice node, const struct json *victims, struct buf *out)
{
    const char *comma = "";
    buf_append_str(out, "{\"Pods\":[");
    struct json_iterator i = json_iterate(json_get(victims, "Pods"));
    while (json_next(&i)) {
        const struct placed_pod *p = pod_on(c->snapshot, node, json_string_at(i.value, "UID"));
        const struct object *o = p == NULL ? NULL : map_get(c->all->pods, slice_str(p->key));
        if (o == NULL)
            continue; /* it was deleted meanwhile */
        buf_append_str(out, comma);
        buf_append_slice(out, bytes_slice(o->json));
        comma = ",";
    }
    buf_printf(out, "],\"NumPDBViolations\":%" PRId64 "}", json_int_at(victims, "NumPDBViolations", 0));
}

static void put_victims(struct consultation *c, const struct extender *e, struct buf *out)
{
    buf_append_str(out, e->by_name ? ",\"NodeNameToVictims\":null,\"NodeNameToMetaVictims\":{"
                                   : ",\"NodeNameToMetaVictims\":null,\"NodeNameToVictims\":{");
    struct json_iterator i = json_iterate(c->victims);
    while (json_next(&i)) {
        buf_append_str(out, i.position > 1 ? "," : "");
        json_print_string(i.key, out);
        buf_append_char(out, ':');
        if (e->by_name)
            json_print(i.value, out);
        else
            put_pods(c, i.key, i.value, out);
    }
    buf_append_str(out, "}}");
}

static void ask(struct consultation *c, const struct extender *e, const char *verb)
{
    struct buf *body = &c->call.body;
    buf_reset(body);
    buf_append_str(body, "{\"Pod\":");
    json_print(c->tree, body);
    (c->stage == PREEMPT ? put_victims : put_nodes)(c, e, body);
    c->call.done = responded;
    extender_call_start(c->all->env, &c->call, e, verb);
}

static void go_on(struct consultation *c)
{
    for (; c->extender < c->all->count; pass_on(c)) {
        const struct extender *e = &c->all->extenders[c->extender];
        const char *const verbs[] = {[FILTER] = e->filter, [PRIORITIZE] = e->prioritize, [PREEMPT] = e->preempt};
        if (verbs[c->stage] != NULL && c->minds[c->extender] &&
            json_size(c->stage == PREEMPT ? c->victims : c->nodes) > 0) {
            ask(c, e, verbs[c->stage]);
            return;
        }
    }
    if (c->stage == PREEMPT) {
        c->advice->doc = json_doc_new();
        c->advice->victims = json_copy(c->advice->doc, c->victims);
    }
    end(c, 0, NULL);
}

/* The nodes that pass all built-in filters. */
static void find_nodes(struct consultation *c, struct snapshot *s, struct pod_info *pod)
{
    struct cycle cycle;
    (void)cycle_filter(&cycle, s, pod);
    for (uint32_t i = 0; cycle.obstacle == NULL && i < s->table.used; i++) {
        const struct node_info *node = s->by_slot[i];
        if (node == NULL || !cycle_stands(&cycle, node))
            continue;
        json_set(c->doc, c->nodes, node->name, object_tree(node->object, c->doc));
        (void)map_put(&c->advice->scores, slice_str(node->name), (void *)(uintptr_t)1);
    }
    cycle_release(&cycle);
}

static struct consultation *begin(struct consultations *all, struct snapshot *s, const struct pod_info *pod,
                                  struct advice *advice)
{
    struct consultation *c = NEW(struct consultation);
    c->all = all;
    c->snapshot = s;
    c->pod = mem_strdup(pod->key);
    c->doc = json_doc_new();
    c->tree = json_copy(c->doc, pod->tree);
    c->nodes = json_new_object(c->doc);
    c->victims = json_new_object(c->doc);
    c->advice = advice;
    for (size_t i = 0; i < all->count; i++)
        c->minds[i] = extender_minds(&all->extenders[i], &s->table, pod);
    deferred_init(&c->over, over);
    list_push_back(&all->open, &c->link);
    return c;
}

bool consult(struct consultations *all, struct snapshot *s, struct pod_info *pod)
{
    bool any = false;
    for (size_t i = 0; i < all->count; i++)
        any |= extender_minds(&all->extenders[i], &s->table, pod);
    if (!any)
        return false;
    struct consultation *c = begin(all, s, pod, NEW(struct advice));
    find_nodes(c, s, pod);
    go_on(c);
    return true;
}

static void add_candidate(void *arg, const struct preemption *candidate)
{
    struct consultation *c = arg;
    struct json *victims = json_new_object(c->doc), *pods = json_new_array(c->doc);
    for (size_t i = 0; i < candidate->count; i++) {
        struct json *one = json_new_object(c->doc);
        json_set_str(c->doc, one, "UID", candidate->victims[i]->uid);
        json_append(pods, one);
    }
    json_set(c->doc, victims, "Pods", pods);
    json_set_int(c->doc, victims, "NumPDBViolations", candidate->violations);
    json_set(c->doc, c->victims, candidate->node->name, victims);
}

bool consult_victims(struct consultations *all, struct snapshot *s, struct pod_info *pod, struct advice *advice)
{
    struct preemption best;
    struct cycle cycle;
    bool any = false;
    for (size_t i = 0; i < all->count; i++)
        any |= all->extenders[i].preempt != NULL && extender_minds(&all->extenders[i], &s->table, pod);
    if (!any)
        return false;
    struct consultation *c = begin(all, s, pod, advice);
    c->stage = PREEMPT;
    if (!cycle_filter(&cycle, s, pod) && cycle.obstacle == NULL)
        preemption_find(&cycle, &best, add_candidate, c);
    cycle_release(&cycle);
    go_on(c);
    return true;
}

void consultations_cancel(struct consultations *all)
{
    LIST_FOR_EACH(node, &all->open)
    {
        struct consultation *c = container_of(node, struct consultation, link);
        c->canceled = true;
        if (!c->ended)
            http_call_cancel(&all->env->http, &c->call.http);
    }
}

/* --- the plugin: what they said counts as one more filter and score --- */

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    (void)ret_why;
    *ret_state = c->pod;
    return c->pod->advice == NULL ? PRE_FILTER_SKIP : PRE_FILTER_LOOK;
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    return c->anew || map_get(&c->pod->advice->scores, slice_str(node->name)) != NULL;
}

/* A node that became feasible after the consultation waits for the next attempt. */
static size_t why(struct cycle *c, void *state, const struct node_info *node, const char *ret[WHY_MAX])
{
    (void)state;
    const char *reason = map_get(&c->pod->advice->reasons, slice_str(node->name));
    ret[0] = reason != NULL ? reason : "node(s) were not known to an extender yet";
    return 1;
}

static bool has_rates(const void *pod) { return ((const struct pod_info *)pod)->advice != NULL; }

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    const uintptr_t score = (uintptr_t)map_get(&c->pod->advice->scores, slice_str(node->name));
    return score == 0 ? 0 : (int32_t)(score - 1);
}

const struct plugin plugin_extender = {
    .name = "Extender",
    .pre_filter = pre_filter,
    .fits = fits,
    .why = why,
    .has_rates = has_rates,
    .rate = rate,
    .weight = 1,
    .newcomers_help = true, /* it may count what pods use */
};
