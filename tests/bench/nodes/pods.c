/* The pods of one simulated node. Each runs its profile's scripts: start, refresh and stop. */
#include "common/base.h"

#include "common/mem.h"
#include "tests/bench/nodes/nodes.h"

#include <stdio.h>

#define REFRESH_MS 45000

struct simulated_pod {
    struct pod_facts facts;
    struct script script;
    struct timer refresh;
    struct feed *feed;
    bool started, deleting, stopped, gone;
};

static void forget(struct simulated_pod *p)
{
    struct node *n = p->script.node;
    loop_timer_stop(&n->env->loop, &p->refresh);
    if (p->feed != NULL)
        feed_close(p->feed);
    hollow_address_mark(&n->addresses, slice_str(p->facts.address), false);
    n->totals->pods_removed++;
    mem_free(p->facts.namespace);
    mem_free(p->facts.name);
    mem_free(p->facts.uid);
    mem_free(p->facts.container);
    mem_free(p->facts.image);
    mem_free(p);
}

static void advance(struct script *s)
{
    struct simulated_pod *p = container_of(s, struct simulated_pod, script);
    struct node *n = s->node;
    if (p->gone) {
        forget(p);
    } else if (p->deleting && !p->stopped) {
        p->stopped = true;
        loop_timer_stop(&n->env->loop, &p->refresh);
        script_start(s, n->profile->pod_stop);
    } else if (!p->deleting) {
        n->totals->pods_started += !p->started;
        p->started = true;
        if (n->profile->pod_refresh != NULL)
            loop_timer_start(&n->env->loop, &p->refresh, REFRESH_MS);
    }
}

static void refresh(struct timer *t)
{
    struct simulated_pod *p = container_of(t, struct simulated_pod, refresh);
    script_start(&p->script, p->script.node->profile->pod_refresh);
}

static struct simulated_pod *adopt(struct node *n, const struct object *o)
{
    struct simulated_pod *p = NEW(struct simulated_pod);
    struct json_doc *d = json_doc_new();
    const struct json *tree = object_tree(o, d);
    struct json_iterator containers = json_iterate(json_at(tree, "spec.containers"));
    const bool has_container = json_next(&containers);
    ASSERT(has_container);
    p->facts = (struct pod_facts){.namespace = mem_slice_dup(o->namespace),
                                  .name = mem_slice_dup(o->name),
                                  .uid = mem_strdup(o->uid),
                                  .container = mem_slice_dup(json_string_at(containers.value, "name")),
                                  .image = mem_slice_dup(json_string_at(containers.value, "image")),
                                  .generation = json_int_at(tree, "metadata.generation", 1),
                                  .started_ms = clock_wall_ms(&n->env->clock)};
    json_doc_free(d);
    if (!hollow_address_take(&n->addresses, p->facts.address))
        (void)snprintf(p->facts.address, sizeof p->facts.address, "%s", n->addresses.address);
    p->script = (struct script){.node = n, .pod = &p->facts, .done = advance};
    timer_init(&p->refresh, refresh);
    if (n->profile->pod_feeds != NULL)
        p->feed = feed_new(n, n->profile->pod_feeds, &p->facts);
    script_start(&p->script, n->profile->pod_start);
    return p;
}

static void interrupt(struct simulated_pod *p)
{
    if (p->script.row == NULL)
        advance(&p->script);
    else
        script_cancel(&p->script);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    struct node *n = arg;
    if (old != NULL && (new == NULL || strcmp(old->uid, new->uid) != 0)) {
        struct simulated_pod *p = map_remove(&n->pods, slice_str(old->uid));
        p->gone = true;
        interrupt(p);
    }
    if (new == NULL)
        return;
    struct simulated_pod *p = map_get(&n->pods, slice_str(new->uid));
    if (p == NULL) {
        p = adopt(n, new);
        (void)map_put(&n->pods, slice_str(p->facts.uid), p);
    }
    if (new->deleting && !p->deleting) {
        p->deleting = true;
        p->facts.generation++;
        interrupt(p);
    }
}

void pods_start(struct node *n)
{
    char *selector = mem_printf("spec.nodeName=%s", n->facts.name);
    n->pod_informer = informer_new(
        n->clients[AGENT],
        &(struct informer_options){.path = "/api/v1/pods", .field_selector = selector, .changed = changed, .arg = n});
    mem_free(selector);
}
