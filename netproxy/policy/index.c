/* The index of pods and NetworkPolicies; see index.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/selector.h"
#include "common/mem.h"
#include "netproxy/services/model.h"
#include "netproxy/policy/index.h"

#include <stdio.h>
#include <stdlib.h>

#define SET_NAME_BYTES 24
#define CHAIN_NAME_BYTES 128

/* A set of selected pods, or of the addresses and numbers of a named port. */
struct named_set {
    struct list link;    /* in its namespace's sets, or in the index's */
    struct space *space; /* only this namespace; NULL: `namespaces` selects */
    struct selector namespaces, pods;
    uint8_t protocol;
    char *port; /* NULL: it holds pods */
    char *key;  /* in set_names; nft(8) shows it as the comment */
    char name[SET_NAME_BYTES];
    unsigned uses;  /* by policies */
    bool has_class; /* temporary, while a class joins sets: it is already a member */
};

struct member {
    struct named_set *set;
    uint16_t port;
};

/* A pod class: pods that no selector can distinguish. */
struct pod_class {
    struct list link; /* in its namespace's list */
    struct space *space;
    struct object *like; /* any of them; NULL: their labels are unknown */
    char *key;
    struct list pods;
    struct member *members;
    size_t member_count;
    struct {
        struct entry **places; /* NULL: free */
        size_t count, taken;
    } requested[POLICY_DIRECTIONS];
};

struct pod {
    struct list link;
    struct pod_class *pod_class;
    struct ip address;
    bool local;  /* on this node */
    bool known;  /* it owns its address */
    bool claims; /* it is from policy_index_claim */
};

struct space {
    char *name;
    struct object *object; /* NULL: the Namespace has not been seen */
    struct list classes, entries, sets;
};

struct chain {
    enum policy_direction direction;
    char name[CHAIN_NAME_BYTES];
    struct policy_match *rules;
    size_t count;
};

/* An active policy. */
struct entry {
    struct list link; /* entry in its namespace */
    struct space *space;
    char *spec; /* the original text */
    struct selector pods;
    const char *asks[POLICY_DIRECTIONS]; /* its chain; NULL: the policy does not cover that direction */
    struct chain **chains;               /* each after those that it jumps to */
    size_t chain_count;
    struct named_set **sets;
    size_t set_count;
};

/* --- emitting changes --- */

static void ask(struct policy_index *b, const struct pod *p, enum policy_direction direction, size_t place,
                const struct entry *before, const struct entry *after)
{
    if (p->pod_class->like == NULL)
        return;
    b->table->ask(b->arg, direction, (unsigned)place, &p->address, before == NULL ? NULL : before->asks[direction],
                  after == NULL ? NULL : after->asks[direction]);
}

/* A pod is isolated only after the chains of all its policies are in place. */
static void emit_pod(struct policy_index *b, const struct pod *p, bool there)
{
    const struct pod_class *s = p->pod_class;
    for (enum policy_direction direction = POLICY_INGRESS; p->local && !there && direction < POLICY_DIRECTIONS;
         direction++)
        if (s->requested[direction].taken > 0)
            b->table->isolate(b->arg, direction, &p->address, false);
    for (size_t i = 0; i < s->member_count; i++)
        b->table->element(b->arg, s->members[i].set->name, &p->address, s->members[i].port, there);
    for (enum policy_direction direction = POLICY_INGRESS; p->local && direction < POLICY_DIRECTIONS; direction++) {
        for (size_t i = 0; i < s->requested[direction].count; i++)
            if (s->requested[direction].places[i] != NULL)
                ask(b, p, direction, i, there ? NULL : s->requested[direction].places[i],
                    there ? s->requested[direction].places[i] : NULL);
        if (there && s->requested[direction].taken > 0)
            b->table->isolate(b->arg, direction, &p->address, true);
    }
}

/* --- namespaces --- */

static struct space *space_of(struct policy_index *b, struct slice name)
{
    struct space *s = map_get(&b->spaces, name);
    if (s == NULL) {
        s = NEW(struct space);
        s->name = mem_slice_dup(name);
        list_init(&s->classes);
        list_init(&s->entries);
        list_init(&s->sets);
        map_put(&b->spaces, name, s);
    }
    return s;
}

static void leave_space(struct policy_index *b, struct space *s)
{
    if (s->object != NULL || !list_empty(&s->classes) || !list_empty(&s->entries) || !list_empty(&s->sets))
        return;
    (void)map_remove(&b->spaces, slice_str(s->name)); /* returns `s` */
    mem_free(s->name);
    mem_free(s);
}

/* --- set membership --- */

static bool has_pods_of(const struct named_set *set, const struct space *space)
{
    return set->space != NULL ? set->space == space
                              : space->object != NULL && object_matches(space->object, &set->namespaces);
}

static void join(struct policy_index *b, struct pod_class *s, struct named_set *set, uint16_t port)
{
    s->members = mem_realloc(s->members, (s->member_count + 1) * sizeof *s->members);
    s->members[s->member_count++] = (struct member){set, port};
    LIST_FOR_EACH(at, &s->pods)
    {
        const struct pod *p = container_of(at, struct pod, link);
        if (p->known)
            b->table->element(b->arg, set->name, &p->address, port, true);
        b->table->whole(b->arg);
    }
}

/* Leaves the sets that no policy uses any more, and those that no longer select the sort's namespace. */
static void leave_sets(struct policy_index *b, struct pod_class *s, bool namespace_changed)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->member_count; i++) {
        const struct member m = s->members[i];
        const bool emits = m.set->uses > 0; /* the set still exists */
        if (emits && (!namespace_changed || m.set->port != NULL || has_pods_of(m.set, s->space))) {
            s->members[kept++] = m;
            continue;
        }
        LIST_FOR_EACH(at, &s->pods)
        {
            const struct pod *p = container_of(at, struct pod, link);
            if (emits && p->known)
                b->table->element(b->arg, m.set->name, &p->address, m.port, false);
            b->table->whole(b->arg);
        }
    }
    s->member_count = kept;
}

/* A reduced pod has them all in its first container. Empty: it has none. */
static struct slice ports_of(const struct object *pod)
{
    static const char *const paths[] = {"ports"};
    struct slice container, ports;
    size_t at = 0;
    const bool found =
        json_pick_element(pod->containers, &at, &container) && json_pick(container, paths, 1, &ports, NULL) == 0;
    return found ? ports : SLICE("");
}

static void join_ports(struct policy_index *b, struct pod_class *s, struct named_set *set)
{
    static const char *const paths[] = {"name", "containerPort", "protocol"};
    const struct slice ports = ports_of(s->like);
    struct slice one, v[ARRAY_LEN(paths)];
    for (size_t at = 0; json_pick_element(ports, &at, &one);) {
        char number[8] = {0};
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || !slice_is(json_unquoted(v[0]), set->port) ||
            policy_protocol(json_unquoted(v[2])) != set->protocol || v[1].size >= sizeof number)
            continue;
        memcpy(number, v[1].data, v[1].size);
        join(b, s, set, (uint16_t)strtoul(number, NULL, 10));
    }
}

static void join_if_fits(struct policy_index *b, struct pod_class *s, struct named_set *set)
{
    if (s->like == NULL)
        return;
    if (set->port != NULL)
        join_ports(b, s, set);
    else if (has_pods_of(set, s->space) && object_matches(s->like, &set->pods))
        join(b, s, set, 0);
}

/* --- the pods that policies select --- */

static void begin_request(struct policy_index *b, struct pod_class *s, enum policy_direction direction, struct entry *e)
{
    size_t place = 0;
    while (place < s->requested[direction].count && s->requested[direction].places[place] != NULL)
        place++;
    if (place == s->requested[direction].count) {
        s->requested[direction].places =
            mem_realloc(s->requested[direction].places, ++s->requested[direction].count * sizeof(struct entry *));
    }
    s->requested[direction].places[place] = e;
    s->requested[direction].taken++;
    LIST_FOR_EACH(at, &s->pods)
    {
        const struct pod *p = container_of(at, struct pod, link);
        if (!p->known || !p->local)
            continue;
        ask(b, p, direction, place, NULL, e);
        if (s->requested[direction].taken == 1)
            b->table->isolate(b->arg, direction, &p->address, true);
        b->table->whole(b->arg);
    }
}

static void end_request(struct policy_index *b, struct pod_class *s, enum policy_direction direction, size_t place)
{
    const struct entry *e = s->requested[direction].places[place];
    s->requested[direction].places[place] = NULL;
    s->requested[direction].taken--;
    LIST_FOR_EACH(at, &s->pods)
    {
        const struct pod *p = container_of(at, struct pod, link);
        if (!p->known || !p->local)
            continue;
        if (s->requested[direction].taken == 0)
            b->table->isolate(b->arg, direction, &p->address, false);
        ask(b, p, direction, place, e, NULL);
        b->table->whole(b->arg);
    }
}

static void ask_newer(struct policy_index *b, struct pod_class *s, enum policy_direction direction, size_t place,
                      struct entry *e)
{
    const struct entry *before = s->requested[direction].places[place];
    s->requested[direction].places[place] = e;
    LIST_FOR_EACH(at, &s->pods)
    {
        const struct pod *p = container_of(at, struct pod, link);
        if (!p->known || !p->local)
            continue;
        ask(b, p, direction, place, before, e);
        b->table->whole(b->arg);
    }
}

/* Replaces the policy `before` with `after` for a class. Either may be NULL. */
static void change_requested(struct policy_index *b, struct pod_class *s, const struct entry *before,
                             struct entry *after)
{
    const bool selected = after != NULL && (s->like == NULL || object_matches(s->like, &after->pods));
    for (enum policy_direction direction = POLICY_INGRESS; direction < POLICY_DIRECTIONS; direction++) {
        const bool is = selected && after->asks[direction] != NULL;
        size_t place = 0;
        while (before != NULL && place < s->requested[direction].count &&
               s->requested[direction].places[place] != before)
            place++;
        const bool was = before != NULL && place < s->requested[direction].count;
        if (was && is)
            ask_newer(b, s, direction, place, after);
        else if (was)
            end_request(b, s, direction, place);
        else if (is)
            begin_request(b, s, direction, after);
    }
}

/* --- pod classes --- */

static void write_sort_key(struct slice namespace, const struct object *pod, struct buf *out)
{
    buf_append_slice(out, namespace);
    if (pod == NULL)
        return;
    for (size_t i = 0; i < pod->label_count; i++)
        buf_printf(out, "\n%.*s=%.*s", SLICE_ARGS(pod->labels[i].key), SLICE_ARGS(pod->labels[i].value));
    buf_append_char(out, '\n');
    buf_append_slice(out, pod->containers);
}

static struct pod_class *sort_of(struct policy_index *b, struct slice namespace, const struct object *pod)
{
    SCOPED(buf_release) struct buf key = {0};
    write_sort_key(namespace, pod, &key);
    struct pod_class *s = map_get(&b->classes, buf_slice(&key));
    if (s == NULL) {
        s = NEW(struct pod_class);
        s->space = space_of(b, namespace);
        s->like = pod == NULL ? NULL : object_ref((struct object *)(uintptr_t)pod);
        s->key = mem_slice_dup(buf_slice(&key));
        list_init(&s->pods);
        list_push_back(&s->space->classes, &s->link);
        map_put(&b->classes, buf_slice(&key), s);
        LIST_FOR_EACH(at, &b->sets)
        join_if_fits(b, s, container_of(at, struct named_set, link));
        LIST_FOR_EACH(at, &s->space->sets)
        join_if_fits(b, s, container_of(at, struct named_set, link));
        LIST_FOR_EACH(at, &s->space->entries)
        change_requested(b, s, NULL, container_of(at, struct entry, link));
    }
    return s;
}

static void free_sort(struct pod_class *s)
{
    for (enum policy_direction direction = POLICY_INGRESS; direction < POLICY_DIRECTIONS; direction++)
        mem_free(s->requested[direction].places);
    list_remove(&s->link);
    object_unref(s->like);
    mem_free(s->members);
    mem_free(s->key);
    mem_free(s);
}

/* --- pods --- */

static struct slice address_key(const struct ip *address) { return slice_of(address, sizeof *address); }

/* False: the pod has no address of this family, or has terminated. */
static bool address_of(const struct policy_index *b, const struct object *pod, struct ip *ret)
{
    return !pod->ended && ((ip_read(pod->ip, ret) && ip_family(ret) == b->family) ||
                           (ip_read(pod->second_ip, ret) && ip_family(ret) == b->family));
}

static void set_known(struct policy_index *b, struct pod *p, bool known)
{
    if (!known)
        emit_pod(b, p, false);
    p->known = known;
    if (known)
        emit_pod(b, p, true);
}

/* The last pod that reports an address owns it, because the previous one may be dead on an unreachable node.
 * Only a claim displaces a claim. */
static void take_address(struct policy_index *b, struct pod *p)
{
    struct pod *other = map_get(&b->addresses, address_key(&p->address));
    b->displaced += other != NULL;
    if (other != NULL && other->claims && !p->claims)
        return;

    if (other != NULL)
        set_known(b, other, false);
    map_put(&b->addresses, address_key(&p->address), p);
    set_known(b, p, true);
}

static struct pod *heir_of(const struct policy_index *b, const struct pod *p)
{
    struct pod *heir = NULL;
    struct map_entry *e;
    for (size_t at = 0; b->displaced > 0 && (e = map_next(&b->pods, &at)) != NULL;) {
        struct pod *other = e->value;
        if (other != p && ip_order(&other->address, &p->address) == 0 && (heir == NULL || other->claims))
            heir = other;
    }
    return heir;
}

static void give_address(struct policy_index *b, struct pod *p)
{
    if (!p->known) {
        b->displaced--;
        return;
    }
    set_known(b, p, false);
    (void)map_remove(&b->addresses, address_key(&p->address)); /* returns `p` */

    struct pod *heir = heir_of(b, p);
    if (heir != NULL) {
        b->displaced--;
        take_address(b, heir);
    }
}

static void free_pod(struct policy_index *b, struct pod *p)
{
    struct pod_class *s = p->pod_class;
    give_address(b, p);
    list_remove(&p->link);
    mem_free(p);
    if (!list_empty(&s->pods))
        return;
    struct space *space = s->space;
    (void)map_remove(&b->classes, slice_str(s->key)); /* it is `s` */
    free_sort(s);
    leave_space(b, space);
}

void policy_index_no_pod(struct policy_index *b, struct slice key)
{
    struct pod *p = map_remove(&b->pods, key);
    if (p == NULL)
        return;
    free_pod(b, p);
    b->table->whole(b->arg);
}

/* Most updates of pods change nothing in the index. */
static void put_pod(struct policy_index *b, struct slice key, const struct pod *like)
{
    struct pod *old = map_get(&b->pods, key);
    if (old != NULL && old->pod_class == like->pod_class && ip_order(&old->address, &like->address) == 0 &&
        old->local == like->local)
        return;
    struct pod *p = mem_dup(like, sizeof *like);
    list_push_back(&p->pod_class->pods, &p->link);
    if (old != NULL) {
        (void)map_remove(&b->pods, key); /* returns `old` */
        free_pod(b, old);
    }
    map_put(&b->pods, key, p);
    take_address(b, p);
    b->table->whole(b->arg); /* not earlier, so that its connections survive */
}

void policy_index_pod(struct policy_index *b, const struct object *pod)
{
    struct pod p = {.local = slice_is(pod->node, b->node_name)};
    if (!address_of(b, pod, &p.address)) {
        policy_index_no_pod(b, slice_str(pod->key));
        return;
    }
    p.pod_class = sort_of(b, pod->namespace, pod);
    put_pod(b, slice_str(pod->key), &p);
}

void policy_index_claim(struct policy_index *b, struct slice key, struct slice namespace, const struct object *pod,
                        const struct ip *address)
{
    put_pod(b, key,
            &(struct pod){.pod_class = sort_of(b, namespace, pod), .address = *address, .local = true, .claims = true});
}

enum policy_owner policy_index_owner(const struct policy_index *b, const struct ip *address, struct slice key)
{
    const struct pod *owner = map_get(&b->addresses, address_key(address));
    if (owner == NULL)
        return POLICY_OWNER_NONE;
    return owner == map_get(&b->pods, key) ? POLICY_OWNER_ITSELF : POLICY_OWNER_OTHER;
}

bool policy_index_isolates(const struct policy_index *b, struct slice key, enum policy_direction direction)
{
    const struct pod *p = map_get(&b->pods, key);
    return p != NULL && p->pod_class->requested[direction].taken > 0;
}

/* --- namespaces' labels --- */

static void mark_sets(struct pod_class *s, bool mark)
{
    for (size_t i = 0; i < s->member_count; i++)
        s->members[i].set->has_class = mark;
}

static void join_sets(struct policy_index *b, struct pod_class *s)
{
    mark_sets(s, true);
    LIST_FOR_EACH(at, &b->sets)
    {
        struct named_set *set = container_of(at, struct named_set, link);
        if (set->port == NULL && !set->has_class)
            join_if_fits(b, s, set);
    }
    mark_sets(s, false);
}

/* A peer that both the old and the new labels allow is never blocked in between. */
static void change_space(struct policy_index *b, struct space *space, struct object *object)
{
    struct object *old = space->object;
    space->object = object;
    if (old == NULL || object == NULL || old->labels_hash != object->labels_hash) {
        LIST_FOR_EACH(at, &space->classes)
        join_sets(b, container_of(at, struct pod_class, link));
        LIST_FOR_EACH(at, &space->classes)
        leave_sets(b, container_of(at, struct pod_class, link), true);
    }
    object_unref(old);
    leave_space(b, space);
}

void policy_index_namespace(struct policy_index *b, const struct object *space)
{
    change_space(b, space_of(b, slice_str(space->key)), object_ref((struct object *)(uintptr_t)space));
}

void policy_index_no_namespace(struct policy_index *b, struct slice name)
{
    struct space *s = map_get(&b->spaces, name);
    if (s != NULL)
        change_space(b, s, NULL);
}

const struct object *policy_index_get_namespace(const struct policy_index *b, struct slice name)
{
    const struct space *s = map_get(&b->spaces, name);
    return s == NULL ? NULL : s->object;
}

/* --- sets --- */

/* Adds all matching classes to a set. */
static void fill_set(struct policy_index *b, struct named_set *set)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&b->spaces, &i)) != NULL;) {
        const struct space *space = e->value;
        if (set->port == NULL && !has_pods_of(set, space))
            continue;
        LIST_FOR_EACH(at, &space->classes)
        join_if_fits(b, container_of(at, struct pod_class, link), set);
    }
}

/* Finds or creates the set that `like` describes. Takes its selectors. */
static struct named_set *use_set(struct policy_index *b, struct entry *e, struct named_set *like, struct buf *key)
{
    struct named_set *set = map_get(&b->set_names, buf_slice(key));
    if (set == NULL) {
        set = mem_dup(like, sizeof *like);
        set->key = mem_slice_dup(buf_slice(key));
        (void)snprintf(set->name, sizeof set->name, "%s-%u", set->port == NULL ? "pods" : "ports", ++b->made);
        map_put(&b->set_names, buf_slice(key), set);
        list_push_back(set->space == NULL ? &b->sets : &set->space->sets, &set->link);
        b->table->set(b->arg, set->name, set->port != NULL, set->key);
        fill_set(b, set);
    } else {
        selector_release(&like->namespaces);
        selector_release(&like->pods);
        mem_free(like->port);
    }
    set->uses++;
    e->sets = mem_realloc(e->sets, (e->set_count + 1) * sizeof(struct named_set *));
    e->sets[e->set_count++] = set;
    buf_release(key);
    return set;
}

static void free_set(struct named_set *set)
{
    list_remove(&set->link);
    selector_release(&set->namespaces);
    selector_release(&set->pods);
    mem_free(set->port);
    mem_free(set->key);
    mem_free(set);
}

static void release_sets(struct policy_index *b, struct entry *e)
{
    struct map_entry *pod_class;
    size_t unused = 0;
    for (size_t i = 0; i < e->set_count; i++)
        if (--e->sets[i]->uses == 0)
            e->sets[unused++] = e->sets[i];
    for (size_t at = 0; unused > 0 && (pod_class = map_next(&b->classes, &at)) != NULL;)
        leave_sets(b, pod_class->value, false);
    for (size_t i = 0; i < unused; i++) {
        b->table->no_set(b->arg, e->sets[i]->name);
        (void)map_remove(&b->set_names, slice_str(e->sets[i]->key)); /* returns that set */
        free_set(e->sets[i]);
    }
}

/* The set's key is readable, and equal for equal peers. */
static struct named_set *peers(struct policy_index *b, struct entry *e, struct policy_peer *peer)
{
    struct named_set like = {
        .space = peer->own_namespace ? e->space : NULL, .namespaces = peer->namespaces, .pods = peer->pods};
    struct buf key = {0};
    if (peer->own_namespace) {
        buf_printf(&key, "namespace %s", e->space->name);
    } else if (peer->namespaces.count == 0) {
        buf_append_str(&key, "all namespaces");
    } else {
        buf_append_str(&key, "namespaces ");
        selector_print(&peer->namespaces, &key);
    }
    buf_append_str(&key, peer->pods.count == 0 ? ": all pods" : ": pods ");
    selector_print(&peer->pods, &key);
    peer->namespaces = peer->pods = (struct selector){0};
    return use_set(b, e, &like, &key);
}

static struct named_set *named_ports(struct policy_index *b, struct entry *e, struct policy_port *port)
{
    struct named_set like = {.protocol = port->protocol, .port = port->name};
    struct buf key = {0};
    buf_printf(&key, "%s ports called %s",
               port->protocol == POLICY_UDP    ? "UDP"
               : port->protocol == POLICY_SCTP ? "SCTP"
                                               : "TCP",
               port->name);
    port->name = NULL;
    return use_set(b, e, &like, &key);
}

/* --- policies --- */

static void add_match(struct chain *c, struct policy_match m)
{
    c->rules = mem_realloc(c->rules, (c->count + 1) * sizeof *c->rules);
    c->rules[c->count++] = m;
}

static void emit_chain(struct policy_index *b, const struct chain *c)
{
    b->table->chain(b->arg, c->direction, c->name, c->rules, c->count);
}

static void end_chain(struct policy_index *b, struct entry *e, enum policy_direction direction, struct chain *c)
{
    e->chains = mem_realloc(e->chains, (e->chain_count + 1) * sizeof(struct chain *));
    e->chains[e->chain_count++] = c;
    c->direction = direction;
    emit_chain(b, c);
}

static const struct policy_match anything = {.last_port = UINT16_MAX};

static void write_peers(struct policy_index *b, struct entry *e, struct policy_rule *r, struct chain *out)
{
    struct policy_match m = anything;
    if (r->everybody)
        add_match(out, m);
    for (size_t i = 0; i < r->address_count; i++) {
        m.addresses = r->addresses[i];
        add_match(out, m);
    }
    for (size_t i = 0; i < r->peer_count; i++) {
        m.peers = peers(b, e, &r->peers[i])->name;
        add_match(out, m);
    }
}

static void write_ports(struct policy_index *b, struct entry *e, struct policy_rule *r, struct chain *out)
{
    if (r->port_count == 0)
        add_match(out, anything);
    for (size_t i = 0; i < r->port_count; i++) {
        struct policy_port *p = &r->ports[i];
        struct policy_match m = {
            .addresses = anything.addresses, .protocol = p->protocol, .first_port = p->first, .last_port = p->last};
        if (p->name != NULL)
            m.ports = named_ports(b, e, p)->name;
        add_match(out, m);
    }
}

/* Writes each peer with each port. With several of both, the ports get their own chain, because a hundred of each
 * would need ten thousand rules. */
static void write_rule(struct policy_index *b, struct entry *e, enum policy_direction direction, struct policy_rule *r,
                       struct chain *out)
{
    struct chain who = {0}, *ports = NEW(struct chain);
    write_peers(b, e, r, &who);
    write_ports(b, e, r, ports);
    const bool apart = who.count > 1 && ports->count > 1;
    for (size_t i = 0; i < who.count; i++)
        for (size_t k = 0; k < (apart ? 1 : ports->count); k++) {
            struct policy_match m = apart ? anything : ports->rules[k];
            m.peers = who.rules[i].peers;
            m.addresses = who.rules[i].addresses;
            m.chain = apart ? ports->name : NULL;
            add_match(out, m);
        }
    mem_free(who.rules);
    if (apart) {
        (void)snprintf(ports->name, sizeof ports->name, "ports-%u", ++b->made);
        end_chain(b, e, direction, ports);
    } else {
        mem_free(ports->rules);
        mem_free(ports);
    }
}

static void write_chains(struct policy_index *b, struct entry *e, struct policy *p, struct slice key)
{
    for (enum policy_direction direction = POLICY_INGRESS; direction < POLICY_DIRECTIONS; direction++) {
        if (!p->directions[direction].applies)
            continue;
        struct chain *c = NEW(struct chain);
        (void)snprintf(c->name, sizeof c->name, "%s-%u-%.*s", direction == POLICY_INGRESS ? "ingress" : "egress",
                       ++b->made, (int)MIN(key.size, (size_t)(CHAIN_NAME_BYTES - 24)), key.data);
        for (size_t i = 0; i < p->directions[direction].count; i++)
            write_rule(b, e, direction, &p->directions[direction].rules[i], c);
        end_chain(b, e, direction, c);
        e->asks[direction] = c->name;
    }
    b->table->whole(b->arg);
}

/* Deletes each chain before the chains that it jumps to, and the sets last. */
static void free_entry(struct policy_index *b, struct entry *e, bool emits)
{
    if (e == NULL)
        return;
    while (e->chain_count > 0) {
        struct chain *c = e->chains[--e->chain_count];
        if (emits)
            b->table->no_chain(b->arg, c->name);
        mem_free(c->rules);
        mem_free(c);
    }
    if (emits)
        release_sets(b, e);
    struct space *space = e->space;
    list_remove(&e->link);
    selector_release(&e->pods);
    mem_free(e->chains);
    mem_free(e->sets);
    mem_free(e->spec);
    mem_free(e);
    if (emits) {
        b->table->whole(b->arg);
        leave_space(b, space);
    }
}

static void replace(struct policy_index *b, struct space *space, struct entry *before, struct entry *after)
{
    LIST_FOR_EACH(at, &space->classes)
    change_requested(b, container_of(at, struct pod_class, link), before, after);
    free_entry(b, before, true);
}

static struct slice spec_of(const struct object *policy)
{
    static const char *const paths[] = {"spec"};
    struct slice spec;
    return json_pick(bytes_slice(policy->json), paths, ARRAY_LEN(paths), &spec, NULL) == 0 ? spec : SLICE("");
}

bool policy_index_has_policy(const struct policy_index *b, const struct object *policy)
{
    const struct entry *e = map_get(&b->policies, slice_str(policy->key));
    return e != NULL && slice_is(spec_of(policy), e->spec);
}

size_t policy_index_count(const struct policy_index *b, struct slice namespace)
{
    const struct space *s = map_get(&b->spaces, namespace);
    size_t count = 0;
    for (const struct list *at = s == NULL ? NULL : s->entries.next; s != NULL && at != &s->entries; at = at->next)
        count++;
    return count;
}

int policy_index_policy(struct policy_index *b, const struct object *policy, struct err *reterr)
{
    const struct slice key = slice_str(policy->key);
    struct entry *old = map_get(&b->policies, key);
    struct policy p;
    if (policy_index_has_policy(b, policy))
        return 0;
    struct json_doc *d = json_doc_new();
    int rv = policy_read(object_tree(policy, d), b->family, &p, reterr);
    json_doc_free(d);
    struct entry *e = NEW(struct entry);
    e->space = space_of(b, policy->namespace);
    e->spec = mem_slice_dup(spec_of(policy));
    e->pods = p.pods;
    p.pods = (struct selector){0};
    list_push_back(&e->space->entries, &e->link);
    write_chains(b, e, &p, key);
    policy_release(&p);
    map_put(&b->policies, key, e);
    replace(b, e->space, old, e);
    return rv;
}

void policy_index_no_policy(struct policy_index *b, struct slice key)
{
    struct entry *e = map_remove(&b->policies, key);
    if (e != NULL)
        replace(b, e->space, e, NULL);
}

/* --- the whole index --- */

void policy_index_all(struct policy_index *b)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->set_names, &at)) != NULL;) {
        const struct named_set *set = e->value;
        b->table->set(b->arg, set->name, set->port != NULL, set->key);
    }
    for (size_t at = 0; (e = map_next(&b->policies, &at)) != NULL;) {
        const struct entry *policy = e->value;
        for (size_t i = 0; i < policy->chain_count; i++)
            emit_chain(b, policy->chains[i]);
        b->table->whole(b->arg);
    }
    for (size_t at = 0; (e = map_next(&b->addresses, &at)) != NULL;) {
        emit_pod(b, e->value, true);
        b->table->whole(b->arg);
    }
}

void policy_index_init(struct policy_index *b, enum ip_family family, const char *node_name,
                       const struct policy_table *table, void *arg)
{
    *b = (struct policy_index){.table = table, .arg = arg, .family = family, .node_name = mem_strdup(node_name)};
    list_init(&b->sets);
}

void policy_index_release(struct policy_index *b)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->pods, &at)) != NULL;)
        mem_free(e->value);
    for (size_t at = 0; (e = map_next(&b->classes, &at)) != NULL;)
        free_sort(e->value);
    for (size_t at = 0; (e = map_next(&b->policies, &at)) != NULL;)
        free_entry(b, e->value, false);
    for (size_t at = 0; (e = map_next(&b->set_names, &at)) != NULL;)
        free_set(e->value);
    for (size_t at = 0; (e = map_next(&b->spaces, &at)) != NULL;) {
        struct space *s = e->value;
        object_unref(s->object);
        mem_free(s->name);
        mem_free(s);
    }
    map_release(&b->pods);
    map_release(&b->addresses);
    map_release(&b->classes);
    map_release(&b->policies);
    map_release(&b->set_names);
    map_release(&b->spaces);
    mem_free(b->node_name);
}
