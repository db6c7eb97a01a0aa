#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/env/clock.h"
#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/mem.h"
#include "common/table_hash.h"
#include "scheduler/cycle/extender.h"
#include "scheduler/cycle/snapshot.h"

#include <stdio.h>
#include <stdlib.h>

/* Containers that say nothing count a little for scores, so that they spread as well. */
static const struct little {
    const char *name, *text;
    int64_t value;
} little[2] = {{"cpu", "100m", 100}, {"memory", "200Mi", 200 * 1024 * 1024}};

static void fill_in_requests(struct json_doc *d, struct json *containers)
{
    for (struct json_iterator i = json_iterate(containers); json_next(&i);) {
        struct json *requests = json_ensure_object(d, i.value, "resources.requests");
        for (size_t k = 0; k < ARRAY_LEN(little); k++)
            if (json_get(requests, little[k].name) == NULL)
                json_set_str(d, requests, little[k].name, little[k].text);
    }
}

/* The pod's requests with those defaults. Without init containers they are a plain sum, which needs no copy. */
static void read_felt(struct snapshot *s, struct pod_info *ret)
{
    if (json_size(json_at(ret->tree, "spec.initContainers")) == 0) {
        for (uint32_t k = 0; k < ARRAY_LEN(little); k++) {
            ret->felt[k] = needs_of(&ret->requests, k);
            for (struct json_iterator i = json_iterate(json_at(ret->tree, "spec.containers")); json_next(&i);)
                if (json_get(json_at(i.value, "resources.requests"), little[k].name) == NULL)
                    ret->felt[k] += little[k].value;
        }
        return;
    }

    struct json_doc *d = json_doc_new();
    struct json *copy = json_copy(d, ret->tree);
    fill_in_requests(d, json_at(copy, "spec.containers"));
    fill_in_requests(d, json_at(copy, "spec.initContainers"));

    struct arena memory = {0};
    struct needs needs;
    const struct amounts all = pod_takes(&memory, copy);
    needs_read(&s->table, &all, &needs);
    for (uint32_t k = 0; k < ARRAY_LEN(little); k++)
        ret->felt[k] = needs_of(&needs, k);
    arena_clear(&memory);
    json_doc_free(d);
}

static void read_requests(struct snapshot *s, struct pod_info *ret)
{
    struct arena memory = {0};
    struct amounts all = pod_takes(&memory, ret->tree);
    amounts_set(&all, SLICE("pods"), (struct quantity){.nano = 1000000000});
    needs_read(&s->table, &all, &ret->requests);
    for (size_t i = 0; s->extender_count > 0 && i < ret->requests.count; i++) {
        struct need *need = &ret->requests.all[i];
        if (extenders_count_alone(s->extenders, s->extender_count, table_name(&s->table, need->kind)))
            need->value = 0;
    }
    for (size_t i = 0; s->devices.served && i < ret->requests.count; i++)
        if (ret->requests.all[i].kind >= RESOURCE_OTHERS && ret->requests.all[i].value > 0 &&
            devices_class_of_resource(&s->devices, all.list[i].name) != NULL)
            ret->device_backed |= UINT32_C(1) << i;
    arena_clear(&memory);
    const bool of_pod = json_size(json_at(ret->tree, "spec.resources.requests")) > 0;
    read_felt(s, ret);
    for (uint32_t k = 0; of_pod && k < ARRAY_LEN(little); k++)
        if (needs_of(&ret->requests, k) > 0) /* its containers share what the pod requests */
            ret->felt[k] = needs_of(&ret->requests, k);
}

static struct node_info *node_of(struct snapshot *s, struct slice name)
{
    struct node_info *n = map_get(&s->nodes, name);
    if (n != NULL)
        return n;
    n = NEW(struct node_info);
    n->name = mem_slice_dup(name);
    list_init(&n->pods);
    map_put(&s->nodes, name, n);
    const uint32_t capacity = s->table.capacity;
    n->slot = table_add(&s->table);
    if (s->table.capacity > capacity)
        s->by_slot = mem_realloc(s->by_slot, s->table.capacity * sizeof(struct node_info *));
    s->by_slot[n->slot] = n;
    return n;
}

static void node_free(struct node_info *n)
{
    object_unref(n->object);
    json_doc_free(n->doc);
    mem_free(n->name);
    mem_free(n);
}

static void drop_if_unused(struct snapshot *s, struct node_info *n)
{
    if (n->known || !list_empty(&n->pods))
        return;
    map_remove(&s->nodes, slice_str(n->name));
    table_drop(&s->table, n->slot);
    s->by_slot[n->slot] = NULL;
    node_free(n);
}

static size_t read_ports(const struct json *container, struct host_port ports[HOST_PORTS_MAX], size_t n)
{
    struct json_iterator i = json_iterate(json_get(container, "ports"));
    while (json_next(&i) && n < HOST_PORTS_MAX) {
        struct slice protocol = json_string_at(i.value, "protocol"), ip = json_string_at(i.value, "hostIP");
        int64_t port = json_int_at(i.value, "hostPort", 0);
        if (port <= 0)
            continue;
        struct host_port *p = &ports[n++];
        p->port = port;
        (void)snprintf(p->protocol, sizeof p->protocol, "%.*s", SLICE_ARGS(protocol.size == 0 ? SLICE("TCP") : protocol));
        (void)snprintf(p->ip, sizeof p->ip, "%.*s", SLICE_ARGS(ip)); /* validated addresses fit */
    }
    return n;
}

size_t host_ports_read(const struct json *pod, struct host_port ports[HOST_PORTS_MAX])
{
    size_t n = 0;
    struct json_iterator i = json_iterate(json_at(pod, "spec.containers"));
    while (json_next(&i))
        n = read_ports(i.value, ports, n);
    i = json_iterate(json_at(pod, "spec.initContainers"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "restartPolicy"), "Always"))
            n = read_ports(i.value, ports, n);
    return n;
}

/* Heartbeats, images and the like help nobody. */
static bool takes_more(const struct node_info *now, const struct node_info *before)
{
    return !before->known || (before->unschedulable && !now->unschedulable) || now->restarts_all > before->restarts_all ||
           !json_equal(now->labels, before->labels) || !json_equal(now->taints, before->taints);
}

/* Small numbers side by side must not make up for each other: whoever has the same hash counts as alike. */
static uint64_t mix(uint64_t sum, uint64_t value)
{
    sum = (sum ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return sum ^ sum >> 32;
}

/* Of the values at these paths of an object's text; 0: it cannot be read. */
static uint64_t content_at(const struct object *o, const char *const *paths, size_t n)
{
    struct slice v[JSON_PICK_MAX];
    uint64_t sum = 1;
    if (json_pick(bytes_slice(o->json), paths, n, v, NULL) != 0)
        return 0;
    for (size_t i = 0; i < n; i++)
        sum = mix(sum, v[i].size > 0 ? table_hash(v[i]) : 1);
    return sum;
}

static const char *const node_paths[] = {"metadata.labels", "spec.taints", "spec.unschedulable", "status.allocatable",
                                         "status.images", "status.declaredFeatures"};

/* A tree of these values alone, by the last part of their paths: nodes tell much that nobody asks for here.
 * The cordon's taint is parsed with them, because a parsed document has its exact size and an addition would triple it. */
static struct json *node_tree(const struct object *node, struct json_doc *d)
{
    struct slice v[ARRAY_LEN(node_paths)] = {{NULL, 0}};
    struct buf text = {0};
    struct json *tree = NULL;
    (void)json_pick(bytes_slice(node->json), node_paths, ARRAY_LEN(node_paths), v, NULL); /* it was read before */
    buf_append_str(&text, "{\"cordon\":{\"key\":\"node.kubernetes.io/unschedulable\",\"effect\":\"NoSchedule\"}");
    for (size_t i = 0; i < ARRAY_LEN(node_paths); i++)
        if (v[i].size > 0)
            buf_printf(&text, ",\"%s\":%.*s", strchr(node_paths[i], '.') + 1, SLICE_ARGS(v[i]));
    buf_append_char(&text, '}');
    (void)json_parse(d, buf_slice(&text), &tree, NULL); /* made of JSON */
    buf_release(&text);
    return tree;
}

bool snapshot_set_node(struct snapshot *s, struct object *node)
{
    struct node_info *n = node_of(s, node->name);
    const uint64_t content = content_at(node, node_paths, ARRAY_LEN(node_paths));
    object_unref(n->object);
    n->object = object_ref(node);
    if (n->known && content != 0 && content == n->content)
        return false; /* most changes of a node are heartbeats */
    const struct node_info before = *n;
    n->content = content;
    n->doc = json_doc_new();
    const struct json *tree = node_tree(node, n->doc);
    n->labels = json_get(tree, "labels");
    n->taints = json_get(tree, "taints");
    n->images = json_get(tree, "images");
    image_counts_change(&s->images, n->images, true);
    image_counts_change(&s->images, before.images, false);
    n->known = true;
    n->restarts_all = json_has(json_get(tree, "declaredFeatures"), FEATURE_RESTART_ALL);
    n->changed_at = ++s->devices.clock;
    s->known += !before.known;
    n->cordon = json_get(tree, "cordon");
    n->unschedulable = json_bool(json_get(tree, "unschedulable"), false);
    struct arena memory = {0};
    const struct amounts allocatable = amounts_from_json(&memory, json_get(tree, "allocatable"));
    bool more = takes_more(n, &before);
    more |= table_set_room(&s->table, n->slot, &allocatable);
    arena_clear(&memory);
    s->table.there[n->slot] = 1;
    shapes_forget(&s->shapes, n->slot);
    domains_set_node(s, n);
    json_doc_free(before.doc);
    return more;
}

void snapshot_remove_node(struct snapshot *s, struct slice name)
{
    struct node_info *n = map_get(&s->nodes, name);
    if (n == NULL)
        return;
    s->known -= n->known;
    n->known = false;
    image_counts_change(&s->images, n->images, false);
    n->images = NULL;
    object_unref(n->object);
    n->object = NULL;
    s->table.there[n->slot] = 0;
    shapes_forget(&s->shapes, n->slot);
    domains_set_node(s, n);
    drop_if_unused(s, n);
}

size_t snapshot_claim_users(const struct snapshot *s, const char *claim)
{
    return (size_t)(uintptr_t)map_get(&s->claim_users, slice_str(claim));
}

static void count_claims(struct snapshot *s, const struct placed_pod *p, bool more)
{
    for (size_t i = 0; i < p->claim_count; i++) {
        size_t users = snapshot_claim_users(s, p->claims[i]) + (more ? 1 : (size_t)-1);
        if (users > 0)
            map_put(&s->claim_users, slice_str(p->claims[i]), (void *)(uintptr_t)users);
        else
            map_remove(&s->claim_users, slice_str(p->claims[i]));
    }
}

static void placed_free(struct placed_pod *p)
{
    list_remove(&p->link);
    for (size_t i = 0; i < p->claim_count; i++)
        mem_free(p->claims[i]);
    mem_free(p->claims);
    mem_free(p);
}

/* Of a pod's text what its room is counted from: it seldom changes, and most events of a pod are about its status. */
static uint64_t content_of(const struct object *pod)
{
    static const char *const paths[] = {
        "metadata.labels",     "metadata.ownerReferences", "spec.affinity", "spec.containers",
        "spec.initContainers", "spec.overhead",            "spec.volumes", "spec.resources", "metadata.generation",
        "status.resize", "status.conditions", "status.containerStatuses", "status.initContainerStatuses", "status.resources",
        "status.allocatedResources",
    };
    return content_at(pod, paths, ARRAY_LEN(paths)) * 2 + pod->deleting;
}

static struct slice owner_key(const uint64_t *owner) { return slice_of((const char *)owner, sizeof *owner); }

const struct crowd *snapshot_owned(const struct snapshot *s, uint64_t owner)
{
    return owner == 0 ? NULL : map_get(&s->owners, owner_key(&owner));
}

static void join_crowds(struct snapshot *s, struct placed_pod *p)
{
    struct crowd *owned = map_get(&s->owners, owner_key(&p->owner));
    crowd_join(&p->group->crowd, p, SEAT_GROUP);
    if (p->owner == 0)
        return;
    if (owned == NULL) {
        owned = NEW(struct crowd);
        (void)map_put(&s->owners, owner_key(&p->owner), owned); /* it was not there */
    }
    crowd_join(owned, p, SEAT_OWNER);
}

static void leave_crowds(struct snapshot *s, struct placed_pod *p)
{
    crowd_leave(&p->group->crowd, p, SEAT_GROUP);
    if (p->owner != 0)
        crowd_leave(map_get(&s->owners, owner_key(&p->owner)), p, SEAT_OWNER);
}

/* After the pod has left them. */
static void drop_empty_crowds(struct snapshot *s, const struct placed_pod *p)
{
    struct crowd *owned = p->owner == 0 ? NULL : map_get(&s->owners, owner_key(&p->owner));
    groups_drop_empty(&s->groups, p->group);
    if (owned == NULL || owned->count > 0)
        return;
    crowd_release(owned);
    mem_free(map_remove(&s->owners, owner_key(&p->owner)));
}

static void take(struct snapshot *s, const struct placed_pod *p, int sign)
{
    table_take(&s->table, p->node->slot, p->load->requests, p->load->request_count, sign);
    for (size_t k = 0; k < 2; k++)
        s->table.felt[k][p->node->slot] += sign * p->load->felt[k];
}

void snapshot_lift(struct snapshot *s, struct placed_pod *p)
{
    ASSERT(!p->lifted);
    p->lifted = true;
    take(s, p, -1);
    leave_crowds(s, p);
    count_claims(s, p, false);
}

void snapshot_put_back(struct snapshot *s, struct placed_pod *p)
{
    ASSERT(p->lifted);
    p->lifted = false;
    take(s, p, 1);
    join_crowds(s, p);
    count_claims(s, p, true);
}

void snapshot_hide_nominees(struct snapshot *s, int64_t priority, bool hidden)
{
    for (size_t i = 0; priority > s->nominees_floor && i < s->nominees.count; i++) {
        struct placed_pod *p = s->nominees.pods[i];
        if (p->priority >= priority || p->lifted == hidden)
            continue;
        (hidden ? snapshot_lift : snapshot_put_back)(s, p);
        shapes_forget(&s->shapes, p->node->slot);
    }
}

enum standing { BOUND, ASSUMED, NOMINATED };

static struct placed_pod *place(struct snapshot *s, const struct pod_info *pod, struct slice node_name, enum standing is)
{
    struct node_info *n = node_of(s, node_name);
    const size_t key_bytes = strlen(pod->key) + 1, uid_bytes = strlen(pod->uid) + 1;
    struct placed_pod *p = mem_zalloc(sizeof *p + key_bytes + uid_bytes);
    p->key = memcpy(p->names, pod->key, key_bytes);
    p->uid = memcpy(p->names + key_bytes, pod->uid, uid_bytes);
    p->node = n;
    p->load = pod_requests_ref(&s->loads, &pod->requests, pod->felt, pod->ports, pod->port_count);
    p->version = pod->version;
    p->generation = pod->generation;
    p->owner = pod->owner;
    p->priority = pod->priority;
    s->placed_floor = MIN(s->placed_floor, pod->priority);
    p->started_us = INT64_MAX;
    p->assumed = is != BOUND;
    p->nominated = is == NOMINATED;
    if (pod->claim_count > 0)
        p->claims = mem_alloc(pod->claim_count * sizeof p->claims[0]);
    for (size_t i = 0; i < pod->claim_count; i++)
        p->claims[p->claim_count++] = mem_strdup(pod->claims[i].key);
    count_claims(s, p, true);
    list_push_back(&n->pods, &p->link);
    p->deleting = pod->deleting;
    p->group = groups_find(&s->groups, pod->group, pod->tree);
    join_crowds(s, p);
    take(s, p, 1);
    shapes_forget(&s->shapes, n->slot);
    map_put_borrowed(&s->placed, slice_str(p->key), p);
    return p;
}

void snapshot_remove_pod(struct snapshot *s, struct slice key)
{
    struct placed_pod *p = map_remove(&s->placed, key);
    if (p == NULL)
        return;
    struct node_info *n = p->node;
    take(s, p, -1);
    shapes_forget(&s->shapes, n->slot);
    count_claims(s, p, false);
    leave_crowds(s, p);
    if (p->nominated)
        crowd_leave(&s->nominees, p, SEAT_NOMINEE);
    drop_empty_crowds(s, p);
    pod_requests_unref(&s->loads, p->load);
    placed_free(p);
    drop_if_unused(s, n);
}

static struct pod_claim *claims_of(const struct object *pod, const struct json *tree, size_t *ret_count)
{
    struct pod_claim *claims = NULL;
    struct json_iterator i = json_iterate(json_at(tree, "spec.volumes"));
    *ret_count = 0;
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "persistentVolumeClaim.claimName");
        const bool ephemeral = json_get(i.value, "ephemeral") != NULL;
        if (name.size == 0 && !ephemeral)
            continue;
        if (claims == NULL)
            claims = mem_zalloc((json_size(i.container) - i.position + 1) * sizeof claims[0]);
        struct slice volume = json_string_at(i.value, "name");
        claims[*ret_count].ephemeral = ephemeral;
        claims[*ret_count].key =
            ephemeral ? mem_printf("%s-%.*s", pod->key, SLICE_ARGS(volume))
                      : mem_printf("%.*s/%.*s", SLICE_ARGS(pod->namespace), SLICE_ARGS(name));
        ++*ret_count;
    }
    return claims;
}

/* "Only on the node of that name", as the one thing asked of nodes by their fields. */
static struct slice only_node(const struct json *required)
{
    const struct json *terms = json_get(required, "nodeSelectorTerms"), *term = json_element(terms, 0),
                      *fields = json_get(term, "matchFields"), *field = json_element(fields, 0),
                      *values = json_get(field, "values");
    const bool one = json_size(terms) == 1 && json_size(fields) == 1 && json_size(values) == 1 &&
                     slice_is(json_string_at(field, "key"), "metadata.name") &&
                     slice_is(json_string_at(field, "operator"), "In");
    return one ? json_string(json_element(values, 0)) : (struct slice){NULL, 0};
}

/* Over all that plugins look at which are of_node. */
static uint64_t shape_of(const struct snapshot *s, const struct pod_info *pod, const struct object *o)
{
    static const char *const paths[] = {"spec.tolerations", "spec.nodeSelector", "spec.affinity.nodeAffinity",
                                        "spec.nodeName"};
    uint64_t sum = content_at(o, paths, ARRAY_LEN(paths));
    for (size_t i = 0; i < pod->images.count; i++) {
        sum = mix(mix(sum, table_hash(slice_str(pod->images.all[i].name))), pod->images.all[i].nodes);
        sum = mix(mix(sum, s->known), pod->images.users);
    }
    for (size_t r = 0; r < pod->requests.count; r++)
        sum = mix(mix(sum, pod->requests.all[r].kind), (uint64_t)pod->requests.all[r].value);
    sum = mix(sum, (uint64_t)pod->device_backed * 2 + pod->restarts_all);
    return mix(mix(sum, (uint64_t)pod->felt[0]), (uint64_t)pod->felt[1]);
}

static char *group_of(const struct object *pod)
{
    static const char *const paths[] = {"metadata.labels", "spec.affinity.podAffinity", "spec.affinity.podAntiAffinity"};
    struct slice v[ARRAY_LEN(paths)] = {{NULL, 0}};
    (void)json_pick(bytes_slice(pod->json), paths, ARRAY_LEN(paths), v, NULL); /* it was read before */
    return mem_printf("%.*s\n%.*s\n%.*s\n%.*s", SLICE_ARGS(pod->namespace), SLICE_ARGS(v[0]), SLICE_ARGS(v[1]),
                      SLICE_ARGS(v[2]));
}

static bool is_replica(const struct object *pod)
{
    for (size_t i = 0; i < pod->owner_count; i++) {
        const struct object_owner *o = &pod->owners[i];
        if (o->controller && slice_is(o->api_version, "apps/v1"))
            return slice_is(o->kind, "ReplicaSet") || slice_is(o->kind, "StatefulSet");
        if (o->controller)
            return slice_is(o->api_version, "v1") && slice_is(o->kind, "ReplicationController");
    }
    return false;
}

static bool restarts_all(const struct json *containers)
{
    for (struct json_iterator i = json_iterate(containers); json_next(&i);)
        if (json_find(json_get(i.value, "restartPolicyRules"), "action", SLICE("RestartAllContainers")) != NULL)
            return true;
    return false;
}

/* What the pod occupies, which is all that the cache keeps of one with a node. */
static void read_occupant(struct snapshot *s, struct pod_info *ret, const struct object *pod, const struct json *tree)
{
    const struct json *metadata = json_get(tree, "metadata"), *spec = json_get(tree, "spec");
    *ret = (struct pod_info){
        .tree = tree,
        .key = pod->key,
        .uid = pod->uid,
        .version = strtoull(pod->resource_version, NULL, 10),
        .owner = pod->controller_uid == NULL ? 0 : hash_bytes(slice_str(pod->controller_uid)),
        .namespace = pod->namespace,
        .labels = json_get(metadata, "labels"),
        .generation = json_int_or(json_get(metadata, "generation"), 0),
        .group = group_of(pod),
        .deleting = pod->deleting,
        .priority = json_int_or(json_get(spec, "priority"), 0),
    };
    read_requests(s, ret);
    ret->port_count = host_ports_read(tree, ret->ports);
    ret->claims = claims_of(pod, tree, &ret->claim_count);
}

void pod_info_read(struct snapshot *s, struct pod_info *ret, const struct object *pod, const struct json *tree)
{
    const struct json *spec = json_get(tree, "spec");
    read_occupant(s, ret, pod, tree);
    ret->tolerations = json_get(spec, "tolerations");
    ret->node_selector = json_get(spec, "nodeSelector");
    ret->node_name = json_string(json_get(spec, "nodeName"));
    ret->resource_claims = json_get(spec, "resourceClaims");
    ret->restarts_all = restarts_all(json_get(spec, "containers")) || restarts_all(json_get(spec, "initContainers"));
    const struct json *affinity = json_at(spec, "affinity.nodeAffinity");
    ret->required_affinity = json_get(affinity, "requiredDuringSchedulingIgnoredDuringExecution");
    ret->preferred_affinity = json_get(affinity, "preferredDuringSchedulingIgnoredDuringExecution");
    ret->only_node = only_node(ret->required_affinity);
    ret->is_replica = is_replica(pod);
    ret->images = wanted_images_read(&s->images, spec);
    ret->shape = shape_of(s, ret, pod);

    const struct node_info *nominated = map_get(&s->nodes, json_string_at(tree, "status.nominatedNodeName"));
    ret->nominated = nominated != NULL && nominated->known ? nominated : NULL;
}

void pod_devices_free(struct pod_devices *p)
{
    if (p == NULL)
        return;
    json_doc_free(p->doc);
    arena_clear(&p->memory);
    mem_free(p);
}

void pod_info_release(struct pod_info *pod)
{
    pod_devices_free(pod->devices);
    wanted_images_release(&pod->images);
    for (size_t i = 0; i < pod->claim_count; i++) {
        mem_free(pod->claims[i].key);
        mem_free(pod->claims[i].fits);
    }
    mem_free(pod->claims);
    mem_free(pod->group);
    mem_free(pod->obstacle);
    mem_free(pod->awaited_claim);
    mem_free(pod->choice);
    json_doc_free(pod->doc);
}

static int64_t start_of(const struct object *pod)
{
    int64_t us;
    return time_parse(storage_text(pod, "status.startTime"), &us) == 0 ? us : INT64_MAX;
}

static bool is_preempted(const struct json *pod)
{
    const struct json *condition = condition_find(json_get(pod, "status"), "DisruptionTarget");
    return slice_is(json_string_at(condition, "status"), "True") &&
           slice_is(json_string_at(condition, "reason"), "PreemptionByScheduler");
}

void snapshot_set_pod(struct snapshot *s, const struct object *pod)
{
    struct placed_pod *before = map_get(&s->placed, slice_str(pod->key));
    const bool takes_room = pod->node.size > 0 && !pod->ended;
    const uint64_t content = takes_room ? content_of(pod) : 0;
    if (before != NULL && pod->node.size == 0 && before->assumed && strcmp(before->uid, pod->uid) == 0)
        return; /* older than the binding */
    if (before != NULL && takes_room && before->content == content && slice_is(pod->node, before->node->name) &&
        strcmp(before->uid, pod->uid) == 0) {
        before->assumed = false;
        before->version = strtoull(pod->resource_version, NULL, 10);
        if (before->started_us == INT64_MAX)
            before->started_us = start_of(pod);
        return;
    }
    const bool was_preempted = before != NULL && before->preempted && strcmp(before->uid, pod->uid) == 0;
    snapshot_remove_pod(s, slice_str(pod->key));
    if (!takes_room)
        return;
    struct json_doc *d = json_doc_new();
    struct pod_info info;
    read_occupant(s, &info, pod, object_tree(pod, d));
    struct placed_pod *p = place(s, &info, pod->node, BOUND);
    p->content = content;
    p->started_us = start_of(pod);
    p->preempted = was_preempted || (pod->deleting && is_preempted(info.tree));
    pod_info_release(&info);
    json_doc_free(d);
}

void snapshot_assume(struct snapshot *s, const struct pod_info *pod, const char *node_name)
{
    snapshot_remove_pod(s, slice_str(pod->key));
    (void)place(s, pod, slice_str(node_name), ASSUMED);
}

void snapshot_nominate(struct snapshot *s, const struct pod_info *pod, const char *node_name)
{
    snapshot_remove_pod(s, slice_str(pod->key));
    s->nominees_floor = s->nominees.count == 0 ? pod->priority : MIN(s->nominees_floor, pod->priority);
    crowd_join(&s->nominees, place(s, pod, slice_str(node_name), NOMINATED), SEAT_NOMINEE);
}

void snapshot_forget(struct snapshot *s, struct slice key)
{
    struct placed_pod *p = map_get(&s->placed, key);
    if (p != NULL && p->assumed)
        snapshot_remove_pod(s, key);
}

void snapshot_release(struct snapshot *s)
{
    struct map_entry *e;
    MAP_RELEASE_WITH(&s->placed, placed_free);
    MAP_RELEASE_WITH(&s->nodes, node_free);
    for (size_t at = 0; (e = map_next(&s->owners, &at)) != NULL;) {
        crowd_release(e->value);
        mem_free(e->value);
    }
    map_release(&s->owners);
    crowd_release(&s->nominees);
    map_release(&s->images);
    service_selectors_release(&s->services);
    groups_release(&s->groups);
    pod_requests_pool_release(&s->loads);
    domains_release(&s->domains);
    budgets_release(&s->budgets);
    map_release(&s->claim_users);
    storage_release(&s->storage);
    devices_release(&s->devices);
    shapes_release(&s->shapes);
    table_release(&s->table);
    mem_free(s->by_slot);
}

const char *placed_pod_shown(const struct placed_pod *other, const struct pod_info *pod)
{
    return strncmp(other->key, pod->key, strcspn(pod->key, "/") + 1) == 0 ? other->key : "a pod of another namespace";
}
