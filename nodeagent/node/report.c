/*   FIND ──(not found)──▶ CREATE ──▶ STATUS ◀──▶ REST      STATUS follows a change, and REST lasts at most 5 minutes.
 *     ├──(it differs)───▶ LABEL ───────▲           │        A failure is retried after a second. Only LABEL waits for
 *     ├────────────────────────────────┘           │        the next round, so that it does not hold the status back.
 *     ▲──(the Node may be gone, or LABEL failed)───┘ */
#include "common/base.h"
#include "nodeagent/host/addresses.h"
#include "common/kube/node_cloud.h"
#include "nodeagent/node/report.h"

#include <stdio.h>

#include "common/closing.h"
#include "common/decimal.h"
#include "common/kube/condition.h"
#include "common/kube/host_names.h"
#include "common/kube/merge_patch.h"
#include "common/kube/path.h"
#include "common/kube/quantity.h"
#include "common/kube/reverse_tunnel.h"
#include "common/mem.h"
#include "nodeagent/node/node_changes.h"
#include "nodeagent/runtime/runtime.h"

enum report_state { REPORT_FIND, REPORT_CREATE, REPORT_LABEL, REPORT_STATUS, REPORT_REST, REPORT_STATE_COUNT };

static const bool moves[REPORT_STATE_COUNT][REPORT_STATE_COUNT] = {
    [REPORT_FIND] = {[REPORT_CREATE] = true, [REPORT_LABEL] = true, [REPORT_STATUS] = true},
    [REPORT_CREATE] = {[REPORT_STATUS] = true, [REPORT_FIND] = true},
    [REPORT_LABEL] = {[REPORT_STATUS] = true},
    [REPORT_STATUS] = {[REPORT_REST] = true, [REPORT_FIND] = true},
    [REPORT_REST] = {[REPORT_FIND] = true, [REPORT_STATUS] = true},
};

struct report {
    struct report_options o;
    enum report_state state;
    struct kube_call call;
    bool calling, told;
    struct node_lease *lease; /* NULL once it is closed */
    bool lapsed;       /* the Lease has, since the Node was last looked for */
    bool stale;        /* report_changed came meanwhile */
    bool is_labeled;   /* the Node has had this agent's labels and annotations */
    char node_uid[64]; /* of that Node */
    bool awaits_cidr;       /* the Node has no pod CIDR yet */
    bool cidr_changed;      /* it got one after the last status was made */
    char cidr_trouble[256]; /* why the node may not use its pod CIDR; "": it may */
    struct timer timer;
    char *written; /* the status last accepted */
    struct buf sending;
    uint64_t written_at_ms;
    struct closing close;
    struct buf node;   /* the newest known version, from a response or the watch */
    bool needs_repair; /* another client has changed what the agent has written */
};

/* --- pure --- */

static int put_taint(struct json_doc *d, struct json *taints, struct slice text, struct err *reterr)
{
    struct json *taint = json_new_object(d);
    const size_t colon = slice_find(text, ':');
    struct slice effect = colon < text.size ? slice_from(text, colon + 1) : (struct slice){0}, value = {text.data, colon};
    const struct slice key = slice_cut(&value, '=');
    if (key.size == 0 || (!slice_is(effect, "NoSchedule") && !slice_is(effect, "PreferNoSchedule") && !slice_is(effect, "NoExecute")))
        return err_set(reterr, ERR_BAD_REQUEST, "%.*s is not a valid taint: use key=value:NoSchedule, PreferNoSchedule or NoExecute", SLICE_ARGS(text));
    json_set_string(d, taint, "key", key);
    if (value.size > 0)
        json_set_string(d, taint, "value", value);
    json_set_string(d, taint, "effect", effect);
    json_append(taints, taint);
    return 0;
}

int report_mark(struct json_doc *d, struct json *node, const char *labels, const char *taints, struct err *reterr)
{
    struct slice rest = slice_str(labels == NULL ? "" : labels);
    while (rest.size > 0) {
        struct slice value = slice_cut(&rest, ',');
        const bool pair = slice_find(value, '=') < value.size;
        const struct slice key = slice_cut(&value, '=');
        if (!pair || key.size == 0)
            return err_set(reterr, ERR_BAD_REQUEST, "%.*s is not a valid label: use key=value", SLICE_ARGS(key));
        json_set_slice(d, json_ensure_object(d, node, "metadata.labels"), key, json_new_string(d, value));
    }
    struct json *list = json_new_array(d);
    int rv = 0;
    for (rest = slice_str(taints == NULL ? "" : taints); rv == 0 && rest.size > 0;)
        rv = put_taint(d, list, slice_cut(&rest, ','), reterr);
    if (json_size(list) > 0)
        json_set(d, json_ensure_object(d, node, "spec"), "taints", list);
    return rv;
}

struct json *report_node(struct json_doc *d, const struct report_facts *f)
{
    struct json *node = json_new_object(d), *meta = json_ensure_object(d, node, "metadata");
    struct json *labels = json_ensure_object(d, meta, "labels"), *spec = json_ensure_object(d, node, "spec");
    struct json *cidrs = json_new_array(d);
    json_set_str(d, node, "apiVersion", "v1");
    json_set_str(d, node, "kind", "Node");
    json_set_str(d, meta, "name", f->name);
    json_set_str(d, labels, "beta.kubernetes.io/arch", f->host.architecture);
    json_set_str(d, labels, "beta.kubernetes.io/os", "linux");
    json_set_str(d, labels, "kubernetes.io/arch", f->host.architecture);
    json_set_str(d, labels, "kubernetes.io/hostname", f->name);
    json_set_str(d, labels, "kubernetes.io/os", "linux");
    if (f->volumes_folder != NULL)
        json_set_str(d, json_ensure_object(d, meta, "annotations"), REPORT_VOLUMES_FOLDER, f->volumes_folder);
    if (f->volumes_id != NULL)
        json_set_str(d, json_ensure_object(d, meta, "annotations"), HOST_VOLUMES_ID_ANNOTATION, f->volumes_id);
    if (f->reverse_tunnel != NULL)
        json_set_str(d, json_ensure_object(d, meta, "annotations"), REVERSE_TUNNEL_ANNOTATION, f->reverse_tunnel);
    if (f->requests_pod_cidr) {
        json_set_str(d, json_ensure_object(d, meta, "annotations"), HOST_POD_CIDRS_ANNOTATION, f->pod_cidr);
    } else {
        json_set_string(d, spec, "podCIDR", addresses_first(f->pod_cidr));
        for (struct slice rest = slice_str(f->pod_cidr); rest.size > 0;)
            json_append(cidrs, json_new_string(d, slice_cut(&rest, ',')));
        json_set(d, spec, "podCIDRs", cidrs);
    }
    ASSERT(report_mark(d, node, f->labels, f->taints, NULL) == 0); /* the command line was refused otherwise */
    if (f->provider_id != NULL)
        json_set_str(d, spec, "providerID", f->provider_id);
    if (f->has_cloud_provider)
        node_leave_to_cloud(d, node, f->node_ip);
    return node;
}

int report_reserve(const char *text, struct node_reservation *r, struct err *reterr)
{
    struct slice rest = slice_str(text);
    while (rest.size > 0) {
        struct slice amount = slice_cut(&rest, ','), name = slice_cut(&amount, '=');
        struct quantity q;
        if (quantity_parse(amount, &q, reterr) != 0 || q.nano < 0)
            return err_set(reterr, ERR_BAD_REQUEST, "%.*s=%.*s is not a valid quantity to reserve", SLICE_ARGS(name), SLICE_ARGS(amount));
        if (slice_is(name, "cpu"))
            r->cpu_milli += (uint64_t)quantity_milli(q);
        else if (slice_is(name, "memory"))
            r->memory_bytes += (uint64_t)quantity_value(q);
        else if (slice_is(name, "ephemeral-storage"))
            r->disk_bytes += (uint64_t)quantity_value(q);
        else if (slice_is(name, "pid"))
            r->pids += (uint64_t)quantity_value(q);
        else
            return err_set(reterr, ERR_BAD_REQUEST, "%.*s cannot be reserved: only cpu, memory, ephemeral-storage and pid are supported", SLICE_ARGS(name));
    }
    return 0;
}

static void put_resources(struct json_doc *d, struct json *status, const char *key, const struct node_amounts *amounts, unsigned pods_max)
{
    struct json *r = json_ensure_object(d, status, key);
    const uint64_t cpu_milli = amounts->cpu_milli;
    char text[64];
    if (cpu_milli % 1000 == 0)
        (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(cpu_milli / 1000));
    else
        (void)snprintf(text, sizeof text, "%llum", (unsigned long long)cpu_milli);
    json_set_str(d, r, "cpu", text);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)amounts->disk_bytes);
    json_set_str(d, r, "ephemeral-storage", text);
    (void)snprintf(text, sizeof text, "%lluKi", (unsigned long long)(amounts->memory_bytes / 1024));
    json_set_str(d, r, "memory", text);
    (void)snprintf(text, sizeof text, "%u", pods_max);
    json_set_str(d, r, "pods", text);
}

static void put_huge_pages(struct json_doc *d, struct json *resources, const struct host_facts *host)
{
    for (const struct host_pages *pool = host->pages; pool < host->pages + host->page_size_count; pool++) {
        struct buf name = {0}, amount = {0};
        const __int128 page_nano = (__int128)pool->page_bytes * 1000000000;
        buf_append_str(&name, "hugepages-");
        quantity_print((struct quantity){page_nano, QUANTITY_BINARY}, &name);
        quantity_print((struct quantity){page_nano * pool->count, QUANTITY_BINARY}, &amount);
        json_set_str(d, resources, name.data, amount.data);
        buf_release(&name);
        buf_release(&amount);
    }
}

static unsigned pods_max_of(const struct report_facts *f) { return f->pods_max > 0 ? f->pods_max : REPORT_PODS_MAX; }

void report_put_allocatable(struct json_doc *d, struct json *status, const struct report_facts *f)
{
    const struct node_amounts allocatable = node_allocatable(&f->host, &f->reserved);
    put_resources(d, status, "allocatable", &allocatable, pods_max_of(f));
    put_huge_pages(d, json_get(status, "allocatable"), &f->host);
}

bool report_put_extended(struct json_doc *d, struct json *allocatable, const struct json *node)
{
    const struct json *capacity = json_at(node, "status.capacity"), *stored = json_at(node, "status.allocatable");
    const size_t before = json_size(allocatable);
    for (struct json_iterator at = json_iterate(capacity); json_next(&at);)
        if (slice_find(at.key, '/') < at.key.size && !json_same(at.value, json_get_slice(stored, at.key)))
            json_add_slice(d, allocatable, at.key, json_copy(d, at.value));
    for (struct json_iterator at = json_iterate(stored); json_next(&at);)
        if (slice_find(at.key, '/') < at.key.size && json_get_slice(capacity, at.key) == NULL)
            json_add_slice(d, allocatable, at.key, json_new_null(d));
    return json_size(allocatable) > before;
}

static void put_condition(struct json_doc *d, struct json *conditions, const struct json *previous, const char *type,
                          bool holds, const char *reason, const char *message, const char *now)
{
    struct json *c = json_new_object(d);
    const struct json *before = condition_find(previous, type);
    const char *status = holds ? "True" : "False";
    json_set_str(d, c, "type", type);
    json_set_str(d, c, "status", status);
    json_set_str(d, c, "lastHeartbeatTime", now);
    if (slice_is(json_string(json_get(before, "status")), status) && json_string_at(before, "lastTransitionTime").size > 0)
        json_set_string(d, c, "lastTransitionTime", json_string(json_get(before, "lastTransitionTime")));
    else
        json_set_str(d, c, "lastTransitionTime", now);
    json_set_str(d, c, "reason", reason);
    json_set_str(d, c, "message", message);
    json_append(conditions, c);
}

static void put_conditions(struct json_doc *d, struct json *status, const struct report_facts *f, int64_t now_ms,
                           const struct json *previous)
{
    struct json *conditions = json_new_array(d);
    char now[TIME_TEXT_MAX];
    time_format(now_ms * 1000, 0, now);
    bool memory = f->pressure[EVICTION_MEMORY];
    bool disk = f->pressure[EVICTION_DISK] || f->pressure[EVICTION_INODES];
    bool pids = f->pressure[EVICTION_PIDS];
    put_condition(d, conditions, previous, "MemoryPressure", memory,
                  memory ? "KubeletHasInsufficientMemory" : "KubeletHasSufficientMemory",
                  memory ? "kubelet has insufficient memory available" : "kubelet has sufficient memory available", now);
    put_condition(d, conditions, previous, "DiskPressure", disk, disk ? "KubeletHasDiskPressure" : "KubeletHasNoDiskPressure",
                  disk ? "kubelet has disk pressure" : "kubelet has no disk pressure", now);
    put_condition(d, conditions, previous, "PIDPressure", pids, pids ? "KubeletHasInsufficientPID" : "KubeletHasSufficientPID",
                  pids ? "kubelet has insufficient PID available" : "kubelet has sufficient PID available", now);
    char message[ERR_MESSAGE_MAX + 64] = "kubelet is posting ready status";
    if (f->trouble != NULL) /* the runtime's conditions are in a kubelet's words */
        (void)snprintf(message, sizeof message, "%s%s",
                       slice_has_prefix(slice_str(f->trouble), SLICE("container runtime network")) ? "" : "pods cannot start on this node: ", f->trouble);
    if (f->ends)
        (void)snprintf(message, sizeof message, "node is shutting down");
    const bool ready = f->trouble == NULL && !f->ends;
    put_condition(d, conditions, previous, "Ready", ready, ready ? "KubeletReady" : "KubeletNotReady",
                  message, now);
    json_set(d, status, "conditions", conditions);
}

static void put_address(struct json_doc *d, struct json *addresses, const char *type, struct slice address)
{
    struct json *a = json_new_object(d);
    json_set_str(d, a, "type", type);
    json_set_string(d, a, "address", address);
    json_append(addresses, a);
}

static void put_info(struct json_doc *d, struct json *status, const struct report_facts *f)
{
    struct json *info = json_ensure_object(d, status, "nodeInfo");
    json_set_str(d, info, "machineID", f->host.machine_id);
    json_set_str(d, info, "systemUUID", f->host.system_uuid);
    json_set_str(d, info, "bootID", f->host.boot_id);
    json_set_str(d, info, "kernelVersion", f->host.kernel);
    json_set_str(d, info, "osImage", f->host.os_image);
    json_set_str(d, info, "containerRuntimeVersion", f->runtime_version);
    json_set_str(d, info, "kubeletVersion", f->agent_version);
    json_set_str(d, info, "kubeProxyVersion", "");
    json_set_str(d, info, "operatingSystem", "linux");
    json_set_str(d, info, "architecture", f->host.architecture);
    json_set_bool(d, info, "runningInUserNamespace", f->host.in_user_namespace);
    if (f->host.swap_bytes > 0)
        json_set_int(d, json_ensure_object(d, info, "swap"), "capacity", (int64_t)f->host.swap_bytes);
    else /* the status is merged, and swap may have been turned off */
        json_set(d, info, "swap", json_new_null(d));
}

/* The scheduler and the API server keep pods and resizes that need a feature from nodes that lack it. Sorted. */
static void put_declared_features(struct json_doc *d, struct json *status)
{
    static const char *const names[] = {"ExtendWebSocketsToKubelet", "InPlacePodLevelResourcesVerticalScaling",
                                        "InPlacePodVerticalScalingInitContainers", "RestartAllContainersOnContainerExits"};
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        json_append(list, json_new_str(d, names[i]));
    json_set(d, status, "declaredFeatures", list);
}

struct json *report_status(struct json_doc *d, const struct report_facts *f, int64_t now_ms, struct json *images,
                           const struct json *previous)
{
    struct json *status = json_new_object(d), *addresses = json_new_array(d);
    const struct node_amounts capacity = node_capacity(&f->host);
    put_resources(d, status, "capacity", &capacity, pods_max_of(f));
    put_huge_pages(d, json_get(status, "capacity"), &f->host);
    report_put_allocatable(d, status, f);
    put_conditions(d, status, f, now_ms, previous);
    for (struct slice rest = slice_str(f->node_ip); rest.size > 0;)
        put_address(d, addresses, "InternalIP", slice_cut(&rest, ','));
    put_address(d, addresses, "Hostname", slice_str(f->name));
    json_set(d, status, "addresses", addresses);
    json_set_int(d, json_ensure_object(d, status, "daemonEndpoints.kubeletEndpoint"), "Port", f->port);
    put_info(d, status, f);
    put_declared_features(d, status);
    json_set(d, status, "images", images);
    return status;
}

/* --- driver --- */

static void step(struct report *r);

static void move(struct report *r, enum report_state to)
{
    ASSERT(moves[r->state][to]);
    r->state = to;
}

static void finish_close(struct report *r)
{
    if (r->calling || r->lease != NULL)
        return;
    mem_free(r->written);
    buf_release(&r->sending);
    buf_release(&r->node);
    closing_free(r->close, r);
}

static void status_written(struct report *r)
{
    mem_free(r->written);
    r->written = mem_slice_dup(buf_slice(&r->sending));
    r->written_at_ms = clock_monotonic_ms(&r->o.env->clock);
    if (!r->told)
        log_line(r->o.env->log, r->o.as_node != NULL ? LOG_DEBUG : LOG_INFO, "node is registered", "name=%s",
                 r->o.facts.name); /* who is many nodes tells of all at once */
    r->told = true;
    r->needs_repair = false;
}

static void advance(struct report *r)
{
    if (r->state == REPORT_STATUS) {
        status_written(r);
        move(r, REPORT_REST);
    } else if (r->state == REPORT_FIND && !r->is_labeled) {
        move(r, REPORT_LABEL);
    } else {
        r->is_labeled = true; /* a webhook may have changed them */
        move(r, REPORT_STATUS);
    }
}

static struct json *labels_patch(const struct report *r, struct json_doc *d)
{
    struct json *patch = json_new_object(d), *meta = json_get(report_node(d, &r->o.facts), "metadata");
    (void)json_remove(meta, "name"); /* it is there */
    json_set(d, patch, "metadata", json_copy(d, meta));
    return patch;
}

static void cidr_seen(struct report *r, struct slice given)
{
    const struct slice own = addresses_first(r->o.facts.pod_cidr);
    const bool awaited = r->awaits_cidr;
    r->awaits_cidr = given.size == 0;
    r->cidr_changed = awaited && !r->awaits_cidr;
    r->stale |= r->cidr_changed;
    if (r->awaits_cidr)
        (void)snprintf(r->cidr_trouble, sizeof r->cidr_trouble, "the Node has no pod CIDR yet");
    else if (!slice_equal(given, own))
        (void)snprintf(r->cidr_trouble, sizeof r->cidr_trouble,
                       "its pod CIDR %.*s was not free when its Node was created again; keelson join on this host "
                       "switches to %.*s", SLICE_ARGS(own), SLICE_ARGS(given));
    else
        r->cidr_trouble[0] = '\0';
}

/* NULL before the first response. */
static struct json *known_node(const struct report *r, struct json_doc *d)
{
    struct json *node = NULL;
    return r->node.size > 0 && json_parse(d, buf_slice(&r->node), &node, NULL) == 0 ? node : NULL;
}

static void node_remember(struct report *r, struct json_doc *d, struct json *node)
{
    node_changes_post(r->o.events, known_node(r, d), node);

    (void)json_remove(json_get(node, "metadata"), "managedFields"); /* to save memory */
    buf_reset(&r->node);
    json_print(node, &r->node);
}

static int64_t version_of(const struct json *node)
{
    return decimal_parse(json_string_at(node, "metadata.resourceVersion"), INT64_MAX / 2);
}

/* The comparison is with a response and not with the patch, so that a mutating webhook causes no endless repairs. */
static void follow_watch(struct report *r)
{
    struct json_doc *d = json_doc_new();
    struct json *watched = r->o.node == NULL ? NULL : r->o.node(r->o.arg, d);
    const struct json *known = watched == NULL ? NULL : known_node(r, d);

    if (known != NULL && version_of(watched) > version_of(known)) {
        r->needs_repair |= node_changes_need_repair(known, watched);
        node_remember(r, d, watched);
    }
    json_doc_free(d);
}

static void node_seen(struct report *r, struct slice body)
{
    struct json_doc *d = json_doc_new();
    struct json *node = NULL;
    struct slice uid = json_parse(d, body, &node, NULL) == 0 ? json_string_at(node, "metadata.uid") : (struct slice){0};
    if (r->o.facts.requests_pod_cidr && uid.size > 0)
        cidr_seen(r, json_string_at(node, "spec.podCIDR"));
    if (uid.size > 0)
        node_remember(r, d, node);
    if (uid.size > 0)
        node_lease_set_node(r->lease, uid);
    if (!slice_is(uid, r->node_uid) || !r->is_labeled) /* later changes by users stay */
        r->is_labeled = !metadata_patch_changes(json_get(labels_patch(r, d), "metadata"), json_get(node, "metadata"));
    (void)snprintf(r->node_uid, sizeof r->node_uid, "%.*s", SLICE_ARGS(uid)); /* a UID fits */
    json_doc_free(d);
}

static void on_done(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct report *r = call->data;
    r->calling = false;
    if (r->close.begun) {
        finish_close(r);
        return;
    }
    if (status == 0) {
        node_seen(r, body);
        advance(r);
    } else if (status == ERR_NOT_FOUND && r->state == REPORT_FIND) {
        move(r, REPORT_CREATE);
    } else {
        log_warn(r->o.env->log, "cannot update the Node; retrying", "name=%s why=%s", r->o.facts.name, why->message);
        if (r->state == REPORT_LABEL)
            move(r, REPORT_STATUS);
        else if (r->state == REPORT_CREATE || (r->state == REPORT_STATUS && (status == ERR_NOT_FOUND || r->lapsed)))
            move(r, REPORT_FIND);
        loop_timer_start(&r->o.env->loop, &r->timer, REPORT_RETRY_MS);
        return;
    }
    step(r);
}

static void send(struct report *r, const char *method, const char *path, struct json *body)
{
    r->calling = true;
    r->call = (struct kube_call){.done = on_done, .data = r, .as_node = r->o.as_node};
    buf_reset(&r->sending);
    if (body != NULL)
        json_print(body, &r->sending);
    if (strcmp(method, "GET") == 0)
        kube_get(r->o.client, &r->call, path);
    else if (strcmp(method, "POST") == 0)
        kube_create(r->o.client, &r->call, path, buf_slice(&r->sending));
    else
        kube_patch(r->o.client, &r->call, path, KUBE_PATCH_STRATEGIC, buf_slice(&r->sending));
}

static struct json *plugin_resources(struct report *r, struct json_doc *d)
{
    return r->o.devices == NULL ? NULL : r->o.devices(r->o.arg, d);
}

/* Not the resources of device plugins, whose unhealthy devices are not allocatable. */
static bool extended_follow(struct report *r, struct json_doc *d, struct json *allocatable)
{
    struct json *node = r->o.node == NULL ? NULL : r->o.node(r->o.arg, d);
    for (struct json_iterator list = json_iterate(plugin_resources(r, d)); json_next(&list);) {
        struct json *stored = json_get_slice(json_get(node, "status"), list.key);
        for (struct json_iterator at = json_iterate(list.value); stored != NULL && json_next(&at);)
            (void)json_remove_slice(stored, at.key);
    }
    return report_put_extended(d, allocatable, node);
}

/* Returns whether `status` had other amounts. */
static bool plugin_resources_put(struct report *r, struct json_doc *d, struct json *status)
{
    bool differs = false;
    for (struct json_iterator list = json_iterate(plugin_resources(r, d)); json_next(&list);) {
        struct json *amounts = json_ensure_object(d, status, list.key.data);
        for (struct json_iterator at = json_iterate(list.value); json_next(&at);) {
            differs |= !json_same(json_get_slice(amounts, at.key), at.value);
            json_set_slice(d, amounts, at.key, json_copy(d, at.value));
        }
    }
    return differs;
}

/* A strategic patch would merge the addresses by their type, of which a dual-stack node has two. */
static void addresses_replace(struct json_doc *d, struct json *status)
{
    struct json *directive = json_new_object(d);
    json_set_str(d, directive, "$patch", "replace");
    json_append(json_get(status, "addresses"), directive);
}

/* Another kernel or CPU may lack a size of huge pages. */
static void lost_pages_remove(struct json_doc *d, struct json *status, const struct json *stored)
{
    struct json *capacity = json_get(status, "capacity");
    for (struct json_iterator at = json_iterate(json_get(stored, "capacity")); json_next(&at);) {
        if (!slice_has_prefix(at.key, SLICE("hugepages-")) || slice_find(at.key, '/') < at.key.size ||
            json_get_slice(capacity, at.key) != NULL)
            continue;
        json_set_slice(d, capacity, at.key, json_new_null(d));
        json_set_slice(d, json_get(status, "allocatable"), at.key, json_new_null(d));
    }
}

/* Most DaemonSets select nodes by these labels. */
static void platform_labels_restore(const struct report *r, struct json_doc *d, struct json *body, const struct json *node)
{
    static const char *const keys[] = {"kubernetes.io/os", "kubernetes.io/arch"};
    const struct json *own = json_at(report_node(d, &r->o.facts), "metadata.labels");
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (!json_same(json_get(own, keys[i]), json_get(json_at(node, "metadata.labels"), keys[i])))
            json_set(d, json_ensure_object(d, body, "metadata.labels"), keys[i], json_copy(d, json_get(own, keys[i])));
}

/* A strategic patch, which keeps the conditions of other programs. */
static struct json *status_body(struct report *r, struct json_doc *d)
{
    struct json *before = known_node(r, d), *body = json_new_object(d);
    for (size_t i = 0; r->o.pressure != NULL && i < EVICTION_RESOURCES; i++)
        r->o.facts.pressure[i] = r->o.pressure(r->o.arg, (enum eviction_resource)i);
    if (r->o.ends != NULL)
        r->o.facts.ends = r->o.ends(r->o.arg);
    if (r->o.trouble != NULL)
        r->o.facts.trouble = r->cidr_trouble[0] != '\0' ? r->cidr_trouble : r->o.trouble(r->o.arg);
    json_set(d, body, "status", report_status(d, &r->o.facts, clock_wall_ms(&r->o.env->clock),
                                              r->o.images(r->o.arg, d, REPORT_IMAGES_MAX), json_get(before, "status")));
    if (r->o.facts.has_cloud_provider && json_size(json_at(before, "status.addresses")) > 0)
        (void)json_remove(json_get(body, "status"), "addresses"); /* it is there */
    else
        addresses_replace(d, json_get(body, "status"));
    lost_pages_remove(d, json_get(body, "status"), json_get(before, "status"));
    platform_labels_restore(r, d, body, before);
    (void)extended_follow(r, d, json_at(body, "status.allocatable"));
    (void)plugin_resources_put(r, d, json_get(body, "status"));
    struct json *handlers = r->o.handlers == NULL ? NULL : r->o.handlers(r->o.arg, d);
    if (handlers != NULL)
        json_set(d, json_get(body, "status"), "runtimeHandlers", json_size(handlers) > 0 ? handlers : json_new_null(d));
    const struct runtime_features *features = r->o.features == NULL ? NULL : r->o.features(r->o.arg);
    if (features != NULL)
        json_set_bool(d, json_ensure_object(d, body, "status.features"), "supplementalGroupsPolicy", features->strict_groups);
    struct json *volumes = r->o.volumes_in_use == NULL ? NULL : r->o.volumes_in_use(r->o.arg, d);
    if (r->o.volumes_in_use != NULL)
        json_set(d, json_get(body, "status"), "volumesInUse", json_size(volumes) > 0 ? volumes : json_new_null(d));
    return body;
}

/* With a short grace period, the control plane gives a node up before its Lease lapses. */
static bool is_marked_unknown(const struct report *r, struct json_doc *d)
{
    const struct json *node = r->o.node == NULL ? NULL : r->o.node(r->o.arg, d);
    return slice_is(json_string_at(condition_find(json_get(node, "status"), "Ready"), "status"), "Unknown");
}

/* Has the status changed since the last write? A condition's message implies its status, and its times do not count. */
static bool status_changed(struct report *r)
{
    struct json_doc *d = json_doc_new();
    struct json *before = NULL;
    bool changed = r->needs_repair || r->written == NULL || json_parse(d, slice_str(r->written), &before, NULL) < 0;
    struct json *body = status_body(r, d);
    struct json_iterator at = json_iterate(json_at(body, "status.conditions"));
    while (!changed && json_next(&at)) {
        struct slice type = json_string(json_get(at.value, "type"));
        const struct json *old = condition_find(json_get(before, "status"), type.data);
        changed = !json_same(json_get(old, "message"), json_get(at.value, "message"));
    }
    changed = changed || is_marked_unknown(r, d) || extended_follow(r, d, json_new_object(d)) || plugin_resources_put(r, d, json_get(before, "status")) ||
              !json_equal(json_at(body, "status.images"), json_at(before, "status.images")) ||
              !json_equal(json_at(body, "status.runtimeHandlers"), json_at(before, "status.runtimeHandlers")) ||
              !json_same(json_at(body, "status.features"), json_at(before, "status.features")) ||
              !json_equal(json_at(body, "status.volumesInUse"), json_at(before, "status.volumesInUse"));
    json_doc_free(d);
    return changed;
}

static unsigned rest_ms(const struct report *r)
{
    if (r->stale)
        return 0;
    return r->awaits_cidr ? REPORT_RETRY_MS : node_lease_period_ms(&r->o.env->clock, r->o.every_ms);
}

static void step(struct report *r)
{
    struct json_doc *d = json_doc_new();
    char *node = kube_path("/api/v1/nodes/%s", r->o.facts.name), *status = mem_printf("%s/status", node);
    switch (r->state) {
    case REPORT_FIND:
        r->lapsed = false;
        send(r, "GET", node, NULL);
        break;
    case REPORT_CREATE: send(r, "POST", "/api/v1/nodes", report_node(d, &r->o.facts)); break;
    case REPORT_LABEL: send(r, "PATCH", node, labels_patch(r, d)); break;
    case REPORT_STATUS: send(r, "PATCH", status, status_body(r, d)); break;
    default:
        loop_timer_start(&r->o.env->loop, &r->timer, rest_ms(r));
        r->stale = false;
    }
    json_doc_free(d);
    mem_free(node);
    mem_free(status);
}

static void on_timer(struct timer *t)
{
    struct report *r = container_of(t, struct report, timer);
    follow_watch(r);
    if (r->state == REPORT_REST) {
        uint64_t now = clock_monotonic_ms(&r->o.env->clock);
        if (r->lapsed || !r->is_labeled)
            move(r, REPORT_FIND);
        else if (r->awaits_cidr || r->cidr_changed || now - r->written_at_ms >= REPORT_STATUS_MS || status_changed(r))
            move(r, REPORT_STATUS);
    }
    step(r);
}

static void on_lapsed(void *arg)
{
    struct report *r = arg;
    r->lapsed = true;
    report_changed(r);
}

static void on_lease_closed(void *arg)
{
    struct report *r = arg;
    r->lease = NULL;
    finish_close(r);
}

struct report *report_new(const struct report_options *o)
{
    struct report *r = NEW(struct report);
    r->o = *o;
    r->lease = node_lease_new(&(struct node_lease_options){
        .client = o->client, .name = o->facts.name, .as_node = o->as_node, .every_ms = o->every_ms, .lapsed = on_lapsed, .arg = r});
    r->state = REPORT_FIND;
    timer_init(&r->timer, on_timer);
    step(r);
    return r;
}

void report_changed(struct report *r)
{
    if (r->state == REPORT_REST && !r->close.begun)
        loop_timer_start(&r->o.env->loop, &r->timer, 0);
    else
        r->stale = true;
}

void report_close(struct report *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->o.env->loop, &r->timer);
    if (r->calling)
        kube_cancel(r->o.client, &r->call);
    node_lease_close(r->lease, on_lease_closed, r);
}
