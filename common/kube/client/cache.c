/* Stores and indexes the objects of one resource; see cache.h. An index is a set of objects with something in common.
 * Each object has a `place`, which lists its sets. A set's key is a letter for its type, followed by NUL-terminated
 * parts.
 *
 * Invariants:
 * - The cache holds one reference to each object. An object has a place exactly while it is in an indexed cache.
 * - No set is empty, and no object is in a set twice.
 * - Objects are immutable, so `leave` computes the same keys as `enter` did, and a place need not store them.
 * - A selector is in exactly one set, so cache_selecting visits its object at most once.
 * - The keys of labels and selectors contain the namespace, because a Kubernetes selector applies only within it. */
#include "common/base.h"

#include "common/kube/client/cache.h"
#include "common/kube/selector.h"
#include "common/list.h"
#include "common/mem.h"

struct cache_set {
    struct list members;
    size_t count;
};

struct membership {
    struct list link;
    struct place *place; /* NULL: it is in no set */
};

struct place {
    struct object *object;
    struct selector selector;
    bool selects;
    size_t term;         /* the selector term that indexes it; the number of terms if none does */
    size_t count, plain; /* the sets from `plain` on are those of references */
    struct membership in[] COUNTED_BY(count);
};

static struct slice key_of(struct buf *scratch, char sort, struct slice a, struct slice b, struct slice c)
{
    const struct slice parts[] = {a, b, c};
    buf_reset(scratch);
    buf_append_char(scratch, sort);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        buf_append_slice(scratch, parts[i]);
        buf_append_char(scratch, '\0');
    }
    return buf_slice(scratch);
}

static const struct slice none = {0};

#define SORT_OWNER 'o'
#define SORT_NAMESPACE 'n'
#define SORT_NODE 'h'
#define SORT_CLAIM 'c'
#define SORT_REFERENCE 'r'
#define SORT_LABEL 'l'
#define SORT_SELECTOR 's' /* indexed by a label that it requires */
#define SORT_VAGUE 'v'    /* a selector that requires no label value */

/* The one label value that a term requires. data is NULL if the term allows several. */
static struct slice demanded(const struct selector_term *t)
{
    bool one = t->operator == SELECTOR_EQUAL || (t->operator == SELECTOR_IN && t->value_count == 1);
    return one ? slice_str(t->values[0]) : none;
}

static struct slice selector_key(struct cache *c, const struct place *p)
{
    const struct selector *s = &p->selector;
    if (p->term == s->count)
        return key_of(&c->scratch, SORT_VAGUE, p->object->namespace, none, none);
    const struct selector_term *t = &s->terms[p->term];
    return key_of(&c->scratch, SORT_SELECTOR, p->object->namespace, slice_str(t->key), demanded(t));
}

static bool same_claim(const struct object_claim *a, const struct object_claim *b)
{
    return slice_equal(a->namespace, b->namespace) && slice_equal(a->name, b->name);
}

/* Those of the namespace, the node and, if the resource has one, the selector. */
static size_t common_sets(const struct cache *c) { return c->selects == CACHE_SELECTS_NOTHING ? 2 : 3; }

/* The key of the object's nth set. False after the last one. An empty key is to be skipped. */
static bool nth_key(struct cache *c, const struct place *p, size_t n, struct slice *ret)
{
    const struct object *o = p->object;
    *ret = none;
    if (n < o->owner_count) {
        *ret = key_of(&c->scratch, SORT_OWNER, o->owners[n].uid, none, none);
        return true;
    }
    n -= o->owner_count;
    if (n < o->label_count) {
        if (o->labels[n].value.data != NULL)
            *ret = key_of(&c->scratch, SORT_LABEL, o->namespace, o->labels[n].key, o->labels[n].value);
        return true;
    }
    n -= o->label_count;
    if (n < o->claim_count) {
        *ret = key_of(&c->scratch, SORT_CLAIM, o->claims[n].namespace, o->claims[n].name, none);
        return true;
    }
    n -= o->claim_count;
    if (n == 0)
        *ret = key_of(&c->scratch, SORT_NAMESPACE, o->namespace, none, none);
    else if (n == 1 && o->node.size > 0)
        *ret = key_of(&c->scratch, SORT_NODE, o->node, none, none);
    else if (n == 2 && p->selects)
        *ret = selector_key(c, p);
    return n < common_sets(c);
}

static size_t set_size(const struct cache *c, struct slice key)
{
    const struct cache_set *set = map_get(&c->sets, key);
    return set == NULL ? 0 : set->count;
}

static void join(struct cache *c, struct place *p, size_t n, struct slice key)
{
    struct cache_set *set = map_get(&c->sets, key);
    if (set == NULL) {
        set = NEW(struct cache_set);
        list_init(&set->members);
        map_put(&c->sets, key, set);
    } else if (container_of(set->members.prev, struct membership, link)->place == p) {
        return; /* it names an owner or a claim twice */
    }
    set->count++;
    p->in[n].place = p;
    list_push_back(&set->members, &p->in[n].link);
}

/* An empty map of labels selects nothing. An empty LabelSelector selects everything. */
static void read_selector(const struct cache *c, struct place *p)
{
    struct slice text = p->object->selector;
    if (c->selects == CACHE_SELECTS_NOTHING || text.size == 0)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *selector = NULL, *whole = json_new_object(d);
    int rv = json_parse(d, text, &selector, NULL);
    bool by_map = c->selects == CACHE_SELECTS_BY_MAP;
    if (rv == 0 && by_map)
        json_set(d, whole, "matchLabels", selector);
    bool empty = by_map && json_size(selector) == 0;
    p->selects = rv == 0 && !empty && selector_from_json(by_map ? whole : selector, &p->selector, NULL) == 0;
}

/* Chooses the label with the fewest indexed selectors, so that a label common to all does not slow lookups. */
static void choose_term(struct cache *c, struct place *p)
{
    size_t least = SIZE_MAX, best = p->selector.count;
    for (size_t i = 0; i < p->selector.count; i++) {
        if (demanded(&p->selector.terms[i]).data == NULL)
            continue;
        p->term = i;
        size_t others = set_size(c, selector_key(c, p));
        if (others < least) {
            least = others;
            best = i;
        }
    }
    p->term = best;
}

static struct buf references_of(const struct cache *c, const struct object *o)
{
    struct buf all = {0};
    if (c->references != NULL)
        c->references(o, &all);
    return all;
}

static void enter(struct cache *c, struct object *o)
{
    const size_t plain = (size_t)o->owner_count + o->label_count + o->claim_count + common_sets(c);
    SCOPED(buf_release) struct buf references = references_of(c, o);
    size_t count = plain;
    for (struct slice rest = buf_slice(&references); rest.size > 0; count++)
        (void)slice_cut(&rest, '\n');
    struct place *p = mem_zalloc(sizeof *p + count * sizeof p->in[0]);
    struct slice key;
    p->object = o;
    p->count = count;
    read_selector(c, p);
    if (p->selects)
        choose_term(c, p);
    for (size_t n = 0; nth_key(c, p, n, &key); n++)
        if (key.size > 0)
            join(c, p, n, key);
    struct slice rest = buf_slice(&references);
    for (size_t n = p->plain = plain; n < count; n++)
        join(c, p, n, key_of(&c->scratch, SORT_REFERENCE, slice_cut(&rest, '\n'), none, none));
    o->place = p;
}

static void leave_set(struct cache *c, struct membership *m, struct slice key)
{
    if (m->place == NULL)
        return;
    struct cache_set *set = map_get(&c->sets, key);
    list_remove(&m->link);
    if (--set->count == 0) {
        map_remove(&c->sets, key);
        mem_free(set);
    }
}

static void leave(struct cache *c, struct object *o)
{
    struct place *p = o->place;
    struct slice key;
    SCOPED(buf_release) struct buf references = p->count > p->plain ? references_of(c, o) : (struct buf){0};
    struct slice rest = buf_slice(&references);
    for (size_t n = 0; nth_key(c, p, n, &key); n++)
        leave_set(c, &p->in[n], key);
    for (size_t n = p->plain; n < p->count; n++)
        leave_set(c, &p->in[n], key_of(&c->scratch, SORT_REFERENCE, slice_cut(&rest, '\n'), none, none));
    selector_release(&p->selector);
    mem_free(p);
    o->place = NULL;
}

static bool same_sets(const struct object *a, const struct object *b)
{
    if (a->owner_count != b->owner_count || a->label_count != b->label_count || a->claim_count != b->claim_count ||
        !slice_equal(a->node, b->node) || !slice_equal(a->selector, b->selector))
        return false;
    for (size_t i = 0; i < a->claim_count; i++)
        if (!same_claim(&a->claims[i], &b->claims[i]))
            return false;
    for (size_t i = 0; i < a->owner_count; i++)
        if (!slice_equal(a->owners[i].uid, b->owners[i].uid))
            return false;
    for (size_t i = 0; i < a->label_count; i++)
        if (!slice_equal(a->labels[i].key, b->labels[i].key) || !slice_equal(a->labels[i].value, b->labels[i].value) ||
            (a->labels[i].value.data == NULL) != (b->labels[i].value.data == NULL))
            return false;
    return true;
}

static bool same_references(const struct cache *c, const struct object *old, const struct object *new)
{
    const struct place *p = old->place;
    SCOPED(buf_release) struct buf before = p->count > p->plain ? references_of(c, old) : (struct buf){0};
    SCOPED(buf_release) struct buf now = references_of(c, new);
    return slice_equal(buf_slice(&before), buf_slice(&now));
}

struct object *cache_get(const struct cache *c, struct slice key) { return map_get(&c->objects, key); }

struct object *cache_put(struct cache *c, struct object *o)
{
    ASSERT(o->place == NULL);
    struct object *old = map_put_borrowed(&c->objects, slice_str(o->key), o);
    if (!c->indexed)
        return old;
    if (old != NULL && same_sets(old, o) && same_references(c, old, o)) {
        struct place *p = old->place;
        p->object = o;
        o->place = p;
        old->place = NULL;
        return old;
    }
    if (old != NULL)
        leave(c, old);
    enter(c, o);
    return old;
}

struct object *cache_remove(struct cache *c, struct slice key)
{
    struct object *old = map_remove(&c->objects, key);
    if (old != NULL && c->indexed)
        leave(c, old);
    return old;
}

void cache_release(struct cache *c)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->objects, &at)) != NULL;) {
        if (c->indexed)
            leave(c, e->value);
        object_unref(e->value);
    }
    map_release(&c->objects);
    map_release(&c->sets);
    buf_release(&c->scratch);
}

void cache_each(const struct cache *c, cache_each_fn *each, void *arg)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->objects, &at)) != NULL;)
        each(arg, e->value);
}

/* Visits all members of a set, or those that the selector matches. */
static void each_member(const struct cache *c, struct slice key, const struct selector *s, cache_each_fn *each,
                        void *arg)
{
    ASSERT(c->indexed);
    const struct cache_set *set = map_get(&c->sets, key);
    struct object_match last = {0};
    if (set == NULL)
        return;
    LIST_FOR_EACH(node, &set->members)
    {
        struct object *o = container_of(node, struct membership, link)->place->object;
        if (s == NULL || object_matches_next(o, s, &last))
            each(arg, o);
    }
}

static void each_of(const struct cache *c, char sort, struct slice what, cache_each_fn *each, void *arg)
{
    SCOPED(buf_release) struct buf key = {0};
    each_member(c, key_of(&key, sort, what, none, none), NULL, each, arg);
}

/* Owners are found by UID, because a re-created owner with the same name does not own the old dependents. */
void cache_owned(const struct cache *c, struct slice uid, cache_each_fn *each, void *arg)
{
    each_of(c, SORT_OWNER, uid, each, arg);
}
void cache_in(const struct cache *c, struct slice namespace, cache_each_fn *each, void *arg)
{
    each_of(c, SORT_NAMESPACE, namespace, each, arg);
}
void cache_on_node(const struct cache *c, struct slice node, cache_each_fn *each, void *arg)
{
    each_of(c, SORT_NODE, node, each, arg);
}

void cache_referring(const struct cache *c, struct slice reference, cache_each_fn *each, void *arg)
{
    each_of(c, SORT_REFERENCE, reference, each, arg);
}

void cache_claiming(const struct cache *c, struct slice namespace, struct slice claim, cache_each_fn *each, void *arg)
{
    SCOPED(buf_release) struct buf key = {0};
    each_member(c, key_of(&key, SORT_CLAIM, namespace, claim, none), NULL, each, arg);
}

size_t cache_count_in(const struct cache *c, struct slice namespace)
{
    SCOPED(buf_release) struct buf key = {0};
    return set_size(c, key_of(&key, SORT_NAMESPACE, namespace, none, none));
}

bool cache_owns_any(const struct cache *c, struct slice uid, bool (*is)(void *arg, struct object *o), void *arg)
{
    struct buf key = {0};
    const struct cache_set *set = map_get(&c->sets, key_of(&key, SORT_OWNER, uid, none, none));
    bool found = false;
    buf_release(&key);
    if (set == NULL)
        return false;
    for (const struct list *node = set->members.next; !found && node != &set->members; node = node->next)
        found = is(arg, container_of(node, struct membership, link)->place->object);
    return found;
}

/* Scans the smallest set that contains all matches. */
void cache_matching(const struct cache *c, struct slice namespace, const struct selector *s, cache_each_fn *each,
                    void *arg)
{
    SCOPED(buf_release) struct buf key = {0};
    size_t best = s->count, least = SIZE_MAX;
    for (size_t i = 0; i < s->count; i++) {
        struct slice value = demanded(&s->terms[i]);
        if (value.data == NULL)
            continue;
        size_t size = set_size(c, key_of(&key, SORT_LABEL, namespace, slice_str(s->terms[i].key), value));
        if (size < least) {
            least = size;
            best = i;
        }
    }
    const struct selector_term *t = &s->terms[best];
    each_member(c,
                best == s->count ? key_of(&key, SORT_NAMESPACE, namespace, none, none)
                                 : key_of(&key, SORT_LABEL, namespace, slice_str(t->key), demanded(t)),
                s, each, arg);
}

static void each_selecting(const struct cache *c, struct slice key, const struct object *labelled, cache_each_fn *each,
                           void *arg)
{
    const struct cache_set *set = map_get(&c->sets, key);
    if (set == NULL)
        return;
    LIST_FOR_EACH(node, &set->members)
    {
        const struct place *p = container_of(node, struct membership, link)->place;
        if (object_matches(labelled, &p->selector))
            each(arg, p->object);
    }
}

void cache_selecting(const struct cache *c, const struct object *labelled, cache_each_fn *each, void *arg)
{
    ASSERT(c->indexed);
    SCOPED(buf_release) struct buf key = {0};
    each_selecting(c, key_of(&key, SORT_VAGUE, labelled->namespace, none, none), labelled, each, arg);
    for (size_t i = 0; i < labelled->label_count; i++) {
        const struct object_label *l = &labelled->labels[i];
        if (l->value.data != NULL)
            each_selecting(c, key_of(&key, SORT_SELECTOR, labelled->namespace, l->key, l->value), labelled, each, arg);
    }
}

const struct selector *cache_selector(const struct object *o)
{
    const struct place *p = o->place;
    return p == NULL || !p->selects ? NULL : &p->selector;
}
