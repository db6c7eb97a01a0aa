/* Counts the objects that each node's pods use.
 *
 *   waiting ──cache is synced──▶ counting ──last pod──▶ complete
 *      ▲───────────────────cache is reset──────────────────┘
 *
 * The counts always cover exactly the pods whose keys are before `next`. An event of such a pod subtracts its old state
 * and adds the new one. Other events are left to the counting that follows. No state is kept for single pods. */
#include "common/base.h"

#include "apiserver/auth/authz/node_graph.h"
#include "apiserver/kinds/kinds.h"
#include "common/encoding/json_scan.h"
#include "common/map.h"
#include "common/mem.h"

#define PODS_PER_BATCH 100  /* some 3 ms */
#define CACHE_WAIT_MS 60000 /* the wait restarts after this time */

struct node_graph {
    struct env *env;
    struct watch_cache *pods;
    struct cache_watcher watcher;
    struct cache_wait wait;
    struct deferred more;
    struct map nodes; /* name → struct node_uses */
    struct buf next;  /* meaningless once `whole` */
    bool complete;
};

struct node_uses {
    struct map counts; /* use_key → the number of references in the node's pods */
};

/* Adds one pod to the counts (`by` 1) or subtracts it (-1). */
struct counting {
    struct node_uses *node;
    struct slice namespace;
    int by;
};

static void use_key(enum pod_use use, struct slice namespace, struct slice name, struct buf *out)
{
    buf_reset(out);
    buf_append_char(out, (char)('a' + (int)use));
    buf_append_char(out, '/');
    buf_append_slice(out, namespace); /* %.*s would stop at a NUL */
    buf_append_char(out, '/');
    buf_append_slice(out, name);
}

static void count_use(void *arg, enum pod_use use, struct slice name)
{
    const struct counting *c = arg;
    SCOPED(buf_release) struct buf key = {0};
    use_key(use, c->namespace, name, &key);
    map_count(&c->node->counts, buf_slice(&key), c->by > 0);
}

static struct slice node_of(const struct cached *pod) { return cached_field(&kind_pod, pod, SLICE("spec.nodeName")); }

static struct node_uses *uses_of(struct node_graph *g, struct slice node)
{
    struct node_uses *u = map_get(&g->nodes, node);
    if (u == NULL) {
        u = NEW(struct node_uses);
        (void)map_put(&g->nodes, node, u); /* the key is new */
    }
    return u;
}

static void count_claim(struct counting *c, const struct json *reference)
{
    const struct slice name = json_string_at(reference, "resourceClaimName");
    if (name.size > 0)
        count_use(c, NODE_USES_RESOURCE_CLAIM, name);
}

/* The parts of a pod that name objects. Most pod events change other parts of the status. */
enum { PART_SPEC, PART_CLAIM_STATUSES, PART_EXTENDED_CLAIM, PART_MIRROR, PARTS };

struct parts {
    struct bytes *json; /* a reference; NULL: there is no pod, or it has no node */
    struct slice of[PARTS];
};

/* The JSON text of the mirror annotation; empty: there is none. */
static struct slice mirror_of(struct slice annotations)
{
    struct slice name, value;
    for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);)
        if (slice_is(name, "\"kubernetes.io/config.mirror\""))
            return value;
    return (struct slice){0};
}

static struct parts parts_of(const struct cached *pod)
{
    static const char *const paths[PARTS] = {"spec", "status.resourceClaimStatuses",
                                             "status.extendedResourceClaimStatus", "metadata.annotations"};
    struct parts p = {.json = pod == NULL || node_of(pod).size == 0 ? NULL : cached_json(pod)};
    const int code = p.json == NULL ? 0 : json_pick(bytes_slice(p.json), paths, PARTS, p.of, NULL);
    ASSERT(code == 0); /* the cache has validated it */
    p.of[PART_MIRROR] = mirror_of(p.of[PART_MIRROR]);
    return p;
}

static bool same_parts(const struct parts *a, const struct parts *b)
{
    bool same = true;
    for (size_t i = 0; i < PARTS; i++)
        same = same && slice_equal(a->of[i], b->of[i]);
    return same;
}

static struct json *parse_part(struct json_doc *d, struct slice text)
{
    struct json *tree = NULL;
    const int code = text.size == 0 ? 0 : json_parse(d, text, &tree, NULL);
    ASSERT(code == 0); /* the cache has validated it */
    return tree;
}

static void count_pod(struct node_graph *g, const struct cached *pod, const struct parts *parts, int by)
{
    /* A mirror pod grants nothing, because a node can create one in any namespace. */
    if (parts->json == NULL || parts->of[PART_MIRROR].size > 0)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *spec = parse_part(d, parts->of[PART_SPEC]);
    const struct slice node = node_of(pod), account = json_string_at(spec, "serviceAccountName");
    struct counting c = {uses_of(g, node), pod->namespace, by};
    pod_uses(spec, pod->name, count_use, &c);
    for (struct json_iterator i = json_iterate(json_get(spec, "resourceClaims")); json_next(&i);)
        count_claim(&c, i.value);
    for (struct json_iterator i = json_iterate(parse_part(d, parts->of[PART_CLAIM_STATUSES])); json_next(&i);)
        count_claim(&c, i.value);
    count_claim(&c, parse_part(d, parts->of[PART_EXTENDED_CLAIM]));
    if (account.size > 0)
        count_use(&c, POD_USES_ACCOUNT, account);
    if (c.node->counts.size == 0) {
        map_release(&c.node->counts);
        mem_free(map_remove(&g->nodes, node));
    }
}

/* Either state may be NULL. */
static void count_change(struct node_graph *g, const struct cached *before, const struct cached *after)
{
    const struct parts was = parts_of(before), is = parts_of(after);
    if (!same_parts(&was, &is)) {
        count_pod(g, before, &was, -1);
        count_pod(g, after, &is, 1);
    }
    bytes_unref(was.json);
    bytes_unref(is.json);
}

static void forget(struct node_graph *g)
{
    struct map_entry *node;
    for (size_t i = 0; (node = map_next(&g->nodes, &i)) != NULL;) {
        struct node_uses *u = node->value;
        map_release(&u->counts);
        mem_free(u);
    }
    map_release(&g->nodes);
    g->nodes = (struct map){.entries = NULL};
    buf_reset(&g->next);
    g->complete = false;
}

static void follow(struct node_graph *g, const struct cache_event *e)
{
    if (g->complete || slice_compare(cached_key(e->object), buf_slice(&g->next)) < 0)
        count_change(g, e->previous, e->is_delete ? NULL : e->object);
}

static void begin(struct node_graph *g);

static void wake(struct cache_watcher *w)
{
    struct node_graph *g = container_of(w, struct node_graph, watcher);
    struct cache_event *e;
    bool lost = false;
    while ((e = watch_cache_next(g->pods, w, &lost)) != NULL)
        follow(g, e);
    if (lost)
        begin(g);
}

static void on_lost(struct cache_watcher *w, int64_t oldest)
{
    (void)oldest;
    begin(container_of(w, struct node_graph, watcher));
}

static void count_more(struct deferred *d)
{
    struct node_graph *g = container_of(d, struct node_graph, more);
    struct selection all = {.namespace = {NULL, 0}};
    struct cache_page page;
    const bool known = watch_cache_select(g->pods, &all, buf_slice(&g->next), PODS_PER_BATCH, &page);
    ASSERT(known); /* the watcher has joined */
    for (size_t i = 0; i < page.count; i++)
        count_change(g, NULL, page.objects[i]);
    cache_page_release(&page);
    buf_reset(&g->next);
    g->complete = page.next == NULL;
    if (!g->complete) {
        buf_append_slice(&g->next, cached_key(page.next));
        loop_defer(&g->env->loop, &g->more);
    }
}

static void cache_is_there(struct cache_wait *wait, int status)
{
    struct node_graph *g = container_of(wait, struct node_graph, wait);
    if (status == 0 && watch_cache_join(g->pods, &g->watcher, watch_cache_revision(g->pods), NULL) == 0)
        loop_defer(&g->env->loop, &g->more);
    else
        begin(g);
}

static void begin(struct node_graph *g)
{
    node_graph_stop(g);
    forget(g);
    watch_cache_wait(g->pods, &g->wait, 0, CACHE_WAIT_MS);
}

struct node_graph *node_graph_new(struct env *env, struct watch_cache *pods)
{
    struct node_graph *g = NEW(struct node_graph);
    g->env = env;
    g->pods = pods;
    g->watcher = (struct cache_watcher){.wake = wake, .lost = on_lost};
    g->wait.done = cache_is_there;
    list_init(&g->watcher.link);
    deferred_init(&g->more, count_more);
    begin(g);
    return g;
}

void node_graph_stop(struct node_graph *g)
{
    watch_cache_leave(&g->watcher);
    watch_cache_wait_cancel(&g->wait);
    loop_undefer(&g->env->loop, &g->more);
}

void node_graph_free(struct node_graph *g)
{
    if (g == NULL)
        return;
    forget(g);
    buf_release(&g->next);
    mem_free(g);
}

bool node_graph_complete(const struct node_graph *g) { return g->complete; }

bool node_graph_uses(const struct node_graph *g, struct slice node, enum pod_use use, struct slice namespace,
                     struct slice name)
{
    const struct node_uses *u = map_get(&g->nodes, node);
    SCOPED(buf_release) struct buf key = {0};
    use_key(use, namespace, name, &key);
    return u != NULL && map_get(&u->counts, buf_slice(&key)) != NULL;
}

bool node_graph_any(const struct node_graph *g, struct slice node, enum pod_use use,
                    bool (*see)(void *arg, struct slice namespace, struct slice name), void *arg)
{
    const struct node_uses *u = map_get(&g->nodes, node);
    struct map_entry *e;
    bool seen = false;
    for (size_t i = 0; u != NULL && !seen && (e = map_next(&u->counts, &i)) != NULL;) {
        struct slice name = slice_from(map_key(e), 2);
        struct slice namespace = slice_cut(&name, '/');
        seen = e->key[0] == 'a' + (int)use && see(arg, namespace, name);
    }
    return seen;
}
