/* Groups of similar pods; see groups.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/cycle/snapshot.h"

#include <stdio.h>

#define LABEL_WORK 64 /* cost of finding the terms that require a label */

/* --- crowds --- */

void crowd_join(struct crowd *c, struct placed_pod *p, unsigned seat)
{
    if (c->count == c->capacity) {
        c->capacity = MAX(c->capacity * 2, (size_t)4);
        c->slots = mem_realloc(c->slots, c->capacity * sizeof c->slots[0]);
        c->pods = mem_realloc(c->pods, c->capacity * sizeof(struct placed_pod *));
    }
    p->seats[seat] = (uint32_t)c->count;
    c->slots[c->count] = p->node->slot;
    c->pods[c->count++] = p;
    c->deleting += p->deleting;
    c->nominated += p->nominated;
}

/* The last pod moves into the free position. */
void crowd_leave(struct crowd *c, struct placed_pod *p, unsigned seat)
{
    const size_t at = p->seats[seat];
    ASSERT(at < c->count && c->pods[at] == p);
    c->count--;
    c->deleting -= p->deleting;
    c->nominated -= p->nominated;
    c->slots[at] = c->slots[c->count];
    c->pods[at] = c->pods[c->count];
    c->pods[at]->seats[seat] = (uint32_t)at;
}

void crowd_release(struct crowd *c)
{
    mem_free(c->slots);
    mem_free(c->pods);
}

/* --- lists of groups by a label --- */

struct group_list {
    struct listed {
        const struct pod_group *group;
        const struct pod_term *term; /* in lists of terms */
    } *all;
    size_t count, capacity;
    const struct pod_group *taken; /* the group whose entries were removed last; NULL after an addition */
};

static void list_add(struct map *lists, struct slice label, struct listed one)
{
    struct group_list *l = map_get(lists, label);
    if (l == NULL) {
        l = NEW(struct group_list);
        (void)map_put(lists, label, l); /* it was not there */
    }
    ARRAY_GROW(l->all, l->count, l->capacity, 2);
    l->all[l->count++] = one;
    l->taken = NULL;
}

static void list_free(struct group_list *l)
{
    mem_free(l->all);
    mem_free(l);
}

/* Takes all entries of the group at once, since it may have many terms with one label. */
static void list_take(struct map *lists, struct slice label, struct listed one)
{
    struct group_list *l = map_get(lists, label);
    if (l == NULL || l->taken == one.group)
        return;
    l->taken = one.group;
    for (size_t i = l->count; i-- > 0;)
        if (l->all[i].group == one.group)
            l->all[i] = l->all[--l->count];
    if (l->count == 0)
        list_free(map_remove(lists, label));
}

/* Prints "app=web" for a term that requires exactly this value, and nothing for any other term. */
static void demanded(const struct selector_term *t, struct buf *ret)
{
    buf_reset(ret);
    if ((t->operator == SELECTOR_EQUAL || t->operator == SELECTOR_IN) && t->value_count == 1)
        buf_printf(ret, "%s=%s", t->key, t->values[0]);
}

typedef void change_fn(struct map *lists, struct slice label, struct listed one);

static void lists_free(struct map *lists)
{
    MAP_RELEASE_WITH(lists, list_free);
    mem_free(lists);
}

static void change_crossing(struct groups *g, struct slice label, struct listed one, change_fn *change)
{
    struct map *lists = map_get(&g->crossing, label);
    if (lists == NULL) {
        lists = NEW(struct map);
        (void)map_put(&g->crossing, label, lists); /* it was not there */
    }
    change(lists, one.group->namespace, one);
    if (lists->size == 0)
        lists_free(map_remove(&g->crossing, label));
}

static void change_lists(struct groups *g, const struct pod_group *group, change_fn *change)
{
    SCOPED(buf_release) struct buf label = {0}, key = {0};
    struct json_iterator i = json_iterate(group->labels);
    while (json_next(&i)) {
        buf_reset(&label);
        buf_printf(&label, "%.*s=%.*s", SLICE_ARGS(i.key), SLICE_ARGS(json_string(i.value)));
        change(&g->labelled, buf_slice(&label), (struct listed){group, NULL});
    }
    for (size_t t = 0; t < group->terms.count; t++) {
        const struct selector *pods = &group->terms.all[t].pods;
        buf_reset(&label);
        for (size_t n = 0; n < pods->count && label.size == 0; n++)
            demanded(&pods->terms[n], &label);
        const struct listed one = {group, &group->terms.all[t]};
        buf_reset(&key);
        buf_printf(&key, "%.*s/%s", SLICE_ARGS(group->namespace), label.size == 0 ? "" : label.data);
        change(&g->requesting, buf_slice(&key), one);
        if (pod_term_crosses_namespaces(one.term))
            change_crossing(g, slice_from(buf_slice(&key), group->namespace.size + 1), one, change);
    }
}

/* --- groups --- */

static void print_member(const char *name, const struct json *value, struct buf *out)
{
    if (value == NULL)
        return;
    buf_append_str(out, name);
    json_print(value, out);
}

/* What the pods of a group have in common. It is parsed, because a parsed document takes half the memory of a built one. */
static const struct json *shared_part(const struct json *pod, struct json_doc *d)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *part = NULL;
    buf_append_str(&text, "{\"metadata\":{\"namespace\":");
    json_print_string(json_string_at(pod, "metadata.namespace"), &text);
    print_member(",\"labels\":", json_at(pod, "metadata.labels"), &text);
    buf_append_str(&text, "},\"spec\":{");
    print_member("\"affinity\":", json_at(pod, "spec.affinity"), &text);
    buf_append_str(&text, "}}");
    const int code = json_parse(d, buf_slice(&text), &part, NULL);
    ASSERT(code == 0); /* it is no deeper than the pod */
    return part;
}

struct pod_group *groups_find(struct groups *g, const char *key, const struct json *tree)
{
    struct pod_group *group = map_get(&g->all, slice_str(key));
    if (group != NULL)
        return group;
    group = NEW(struct pod_group);
    group->key = mem_strdup(key);
    group->doc = json_doc_new();
    const struct json *own = shared_part(tree, group->doc);
    group->labels = json_at(own, "metadata.labels");
    group->namespace = json_string_at(own, "metadata.namespace");
    group->terms = pod_terms_read(own);
    (void)map_put(&g->all, slice_str(key), group); /* it was not there */
    change_lists(g, group, list_add);
    return group;
}

static void group_free(struct pod_group *group)
{
    crowd_release(&group->crowd);
    pod_terms_release(&group->terms);
    json_doc_free(group->doc);
    mem_free(group->key);
    mem_free(group);
}

void groups_drop_empty(struct groups *g, struct pod_group *group)
{
    if (group->crowd.count > 0)
        return;
    change_lists(g, group, list_take);
    group_free(map_remove(&g->all, slice_str(group->key)));
}

void groups_release(struct groups *g)
{
    MAP_RELEASE_WITH(&g->all, group_free);
    MAP_RELEASE_WITH(&g->labelled, list_free);
    MAP_RELEASE_WITH(&g->requesting, list_free);
    MAP_RELEASE_WITH(&g->crossing, lists_free);
}

/* Finds the shortest list that contains all of the selector's matches. NULL means that nothing can match. */
static bool shortest(const struct groups *g, const struct selector *s, const struct group_list **ret)
{
    SCOPED(buf_release) struct buf label = {0};
    bool any = false;
    *ret = NULL;
    for (size_t i = 0; i < s->count; i++) {
        demanded(&s->terms[i], &label);
        if (label.size == 0)
            continue;
        const struct group_list *l = map_get(&g->labelled, buf_slice(&label));
        if (!any || l == NULL || (*ret != NULL && l->count < (*ret)->count))
            *ret = l;
        any = true;
        if (l == NULL)
            break;
    }
    return any;
}

void groups_matching(const struct groups *g, const struct selector *s, struct work_budget *budget, groups_each_fn *each,
                     void *arg)
{
    const size_t work = pod_selector_work(s);
    const struct group_list *some;
    struct map_entry *e;
    if (shortest(g, s, &some)) {
        for (size_t i = 0; some != NULL && i < some->count && work_budget_spend(budget, work, 0); i++)
            if (selector_matches_json(s, some->all[i].group->labels))
                each(arg, some->all[i].group);
        return;
    }
    for (size_t at = 0; (e = map_next(&g->all, &at)) != NULL && work_budget_spend(budget, work, 0);)
        if (selector_matches_json(s, ((const struct pod_group *)e->value)->labels))
            each(arg, e->value);
}

struct visit {
    struct groups *groups;
    struct slice namespace;
    struct work_budget *budget;
    struct map shares; /* another namespace → struct work_budget * */
    groups_each_term_fn *each;
    void *arg;
};

static void visit_list(const struct visit *v, const struct group_list *l, struct work_budget *budget)
{
    for (size_t i = 0; l != NULL && i < l->count; i++) {
        if (!work_budget_spend(budget, pod_term_work(l->all[i].term) + l->all[i].group->crowd.count, 0))
            return;
        v->each(v->arg, l->all[i].group, l->all[i].term);
    }
}

static void visit_foreign(struct visit *v, struct slice namespace, const struct group_list *l)
{
    struct work_budget *share = map_get(&v->shares, namespace);
    if (share == NULL) {
        share = NEW(struct work_budget);
        share->work = GROUPS_FOREIGN_WORK;
        (void)map_put(&v->shares, namespace, share); /* it was not there */
    }
    visit_list(v, l, share);
    if (share->exceeded)
        (void)snprintf(v->groups->overrun, sizeof v->groups->overrun, "%.*s", SLICE_ARGS(namespace));
}

/* `key` is one of `requesting`. */
static void visit_label(struct visit *v, struct slice key)
{
    const struct map *lists = map_get(&v->groups->crossing, slice_from(key, v->namespace.size + 1));
    struct map_entry *e;
    visit_list(v, map_get(&v->groups->requesting, key), v->budget);
    for (size_t at = 0; lists != NULL && (e = map_next(lists, &at)) != NULL;)
        if (!slice_equal(map_key(e), v->namespace))
            visit_foreign(v, map_key(e), e->value);
}

void groups_requesting(struct groups *g, struct slice namespace, const struct json *labels, struct work_budget *budget,
                       groups_each_term_fn *each, void *arg)
{
    struct visit v = {.groups = g, .namespace = namespace, .budget = budget, .each = each, .arg = arg};
    struct buf key = {0};
    if (g->requesting.size == 0)
        return;
    buf_append_slice(&key, namespace);
    buf_append_char(&key, '/');
    visit_label(&v, buf_slice(&key));
    for (struct json_iterator i = json_iterate(labels); json_next(&i) && work_budget_spend(budget, LABEL_WORK, 0);) {
        key.size = namespace.size + 1;
        buf_printf(&key, "%.*s=%.*s", SLICE_ARGS(i.key), SLICE_ARGS(json_string(i.value)));
        visit_label(&v, buf_slice(&key));
    }
    buf_release(&key);
    MAP_RELEASE_WITH(&v.shares, mem_free);
}

bool groups_have_foreign_room(const struct groups *g, struct slice namespace, const struct pod_terms *more)
{
    size_t work = 0;
    for (size_t i = 0; i < more->count; i++)
        work += pod_term_crosses_namespaces(&more->all[i]) ? pod_term_work(&more->all[i]) + 1 : 0;
    if (work == 0)
        return true;

    const struct map_entry *e;
    for (size_t at = 0; work <= GROUPS_FOREIGN_WORK && (e = map_next(&g->crossing, &at)) != NULL;) {
        const struct group_list *l = map_get(e->value, namespace);
        for (size_t i = 0; l != NULL && i < l->count && work <= GROUPS_FOREIGN_WORK; i++)
            work += pod_term_work(l->all[i].term) + l->all[i].group->crowd.count;
    }
    return work <= GROUPS_FOREIGN_WORK;
}
