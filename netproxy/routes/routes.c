/* Lists and changes the host's routes; see routes.h.
 *
 *   listing ──▶ idle ──▶ changing ──▶ listing
 *
 * The listing shows what the host has, whichever program created it. The change then corrects all differences. The
 * listing is repeated after the kernel has reported a change, because a link that goes down loses its routes. */
#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/informer.h"
#include "common/kube/host_names.h"
#include "common/kube/path.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/transition.h"
#include "netproxy/services/model.h"
#include "netproxy/routes/routes.h"
#include "netproxy/routes/tunnel_guard.h"
#include "netproxy/routes/wireguard.h"

#include <stdio.h>

#define COMMAND_WAIT_MS 30000
#define SETTLE_MS 100 /* batches bursts of Nodes */
#define EARLY_MS 500
#define EARLY_DENIALS_MAX 60
#define RETRY_MS 5000
#define CHANGES_MAX 5 /* without a Node update; then another program reverts them, or we misread them */

/* Set on nodes whose mode is not auto. All nodes must use the same mode. */
#define MODE_ANNOTATION HOST_POD_NETWORK_ANNOTATION

/* Masters without pods have no Node. Each publishes "auto", "vxlan" or "wireguard KEY" here, under its address. */
#define MASTERS_NAME "keelson-masters"
#define CONFIG_MAPS "/api/v1/namespaces/kube-system/configmaps"

enum routes_state { ROUTES_NEW, ROUTES_LISTING, ROUTES_IDLE, ROUTES_CHANGING };

struct routes {
    struct env *env;
    char *node_name; /* "" on a master without pods */
    struct nft_keeper *keeper;
    void (*repairs)(void *arg, const char *what);
    void *arg;
    const struct informer *nodes;
    struct informer *masters;
    bool removed;    /* this master's entry was deleted, which `keelson master remove` does */
    bool settled;    /* the routes have matched at least once */
    struct err last; /* error of the last command that failed */
    struct route_self self;
    char master_key[IP_TEXT_MAX]; /* this master's key in the ConfigMap of masters */
    struct route_table has;
    struct kube_client *client;
    struct kube_call publish;
    bool publishes;
    unsigned denials; /* how often `publish` was forbidden */
    bool agreed;      /* the routes matched when the listing's hash was agreed_sum */
    uint64_t agreed_sum;
    uint64_t odd_since_ms; /* since when a node has another mode; 0: none has */
    bool warned;
    enum routes_state state;
    struct proc_run command;
    struct commands commands; /* the steps of the listing or change in progress */
    bool links_changed;       /* since the last listing */
    struct timer settle;
    unsigned changes; /* since the last Node update */
    unsigned open;    /* informer, command and API call */
    struct deferred end;
    struct closing close;
};

/* --- Nodes --- */

static struct slice internal_address(const struct json *node)
{
    struct json_iterator i = json_iterate(json_at(node, "status.addresses"));
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), "InternalIP"))
            return json_string_at(i.value, "address");
    return (struct slice){0};
}

/* The IPv6 pod CIDR of an IPv4 node, as `ip` prints it, or "". */
static void read_pods6(const struct json *node, char ret[IP_NETWORK_TEXT_MAX])
{
    struct ip_range network;
    ret[0] = '\0';
    if (ip_network_read(json_string(json_element(json_at(node, "spec.podCIDRs"), 1)), &network) &&
        ip_family(&network.first) == IP_V6)
        ip_network_print(&network, ret);
}

/* The first IPv6 InternalIP of an IPv4 node, as `ip` prints it. It may have none. */
static struct slice internal_address6(const struct json *node, char text[IP_TEXT_MAX])
{
    struct json_iterator i = json_iterate(json_at(node, "status.addresses"));
    while (!route_is_ipv6(internal_address(node)) && json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), "InternalIP") &&
            model_is_of(json_string_at(i.value, "address"), IP_V6, text))
            return slice_str(text);
    return (struct slice){0};
}

/* True once a node has an address and a first pod CIDR, of the same family. */
static bool is_routable(struct slice address, struct slice pods)
{
    struct ip_range network;
    struct ip its;
    return ip_read(address, &its) && ip_network_read(pods, &network) && ip_family(&its) == ip_family(&network.first);
}

static struct slice annotation(const struct json *node, const char *name)
{
    return json_string(json_get(json_at(node, "metadata.annotations"), name));
}

static const char *own_mode(const struct routes *r) /* as published; "": the default */
{
    return r->self.mode == ROUTE_MODE_AUTO ? "" : route_mode_name(r->self.mode);
}

/* Updates r->self from this node's Node. False: it has no address or pod CIDR yet. */
static bool know_self(struct routes *r)
{
    if (r->self.master)
        return true;
    const struct object *o = informer_get(r->nodes, slice_str(r->node_name));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *node = o == NULL ? NULL : object_tree(o, d);
    struct slice pods = json_string_at(node, "spec.podCIDR"), address = internal_address(node);
    const bool known = is_routable(address, pods) && pods.size < sizeof r->self.pods;
    if (known) {
        struct route_self now = r->self;
        (void)snprintf(now.address, sizeof now.address, "%.*s", SLICE_ARGS(address));
        (void)snprintf(now.pods, sizeof now.pods, "%.*s", SLICE_ARGS(pods));
        read_pods6(node, now.pods6);
        const bool same = strcmp(now.address, r->self.address) == 0 && strcmp(now.pods, r->self.pods) == 0;
        if (!same && r->state == ROUTES_IDLE)
            r->state = ROUTES_NEW;
        r->self = now;
    }
    return known;
}

/* Warns only after a delay, because a new node has not published its mode yet. */
static void compare_modes(struct routes *r, const char *odd, struct slice mode)
{
    const uint64_t now_ms = clock_monotonic_ms(&r->env->clock);
    if (odd[0] == '\0') {
        r->odd_since_ms = 0;
        r->warned = false;
    } else if (r->odd_since_ms == 0) {
        r->odd_since_ms = now_ms;
    } else if (!r->warned && now_ms - r->odd_since_ms >= ROUTES_INSPECT_MS) {
        log_warn(r->env->log, "cannot reach the pods of a node that has a different --pod-network",
                 "node=%s its=%.*s own=%s", odd, SLICE_ARGS(mode), route_mode_name(r->self.mode));
        r->warned = true;
    }
}

static const struct json *masters_data(const struct routes *r, struct json_doc *d)
{
    const struct object *o = informer_get(r->masters, SLICE("kube-system/" MASTERS_NAME));
    return o == NULL ? NULL : json_get(object_tree(o, d), "data");
}

/* The entry of a former master must not compete with the node that has its address now. */
static void collect_masters(struct routes *r, struct tunnel_guard *guard, struct route_table *ret)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (struct json_iterator i = json_iterate(masters_data(r, d)); json_next(&i);) {
        struct slice key = json_string(i.value);
        (void)slice_cut(&key, ' '); /* the mode */
        char text[IP_TEXT_MAX], address[IP_TEXT_MAX];
        host_key_convert(i.key, '-', ':', text, sizeof text);
        if (!model_is_of(slice_str(text), route_is_ipv6(slice_str(r->self.address)) ? IP_V6 : IP_V4, address) ||
            map_get(&guard->nodes, slice_str(address)) != NULL)
            continue;
        route_table_want_master(&r->self, &r->has, slice_str(address), key, ret);
        map_put(&guard->masters, slice_str(address), r);
    }
}

static void collect(struct routes *r, struct tunnel_guard *guard, struct route_table *ret)
{
    char odd[256] = "", its[16] = "", text[IP_TEXT_MAX];
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(informer_objects(r->nodes), &at)) != NULL;) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        const struct json *node = object_tree(e->value, d);
        struct slice pods = json_string_at(node, "spec.podCIDR"), address = internal_address(node);
        const struct slice address6 = internal_address6(node, text);
        if (address.size > 0)
            map_put(&guard->nodes, address, r);
        if (address6.size > 0)
            map_put(&guard->nodes, address6, r);
        if (slice_is(json_string_at(node, "metadata.name"), r->node_name)) {
            for (struct json_iterator i = json_iterate(json_at(node, "spec.podCIDRs")); json_next(&i);)
                map_put(&guard->own_pods, json_string(i.value), r);
        } else if (!slice_is(address, r->self.address) && is_routable(address, pods)) {
            const struct slice key = annotation(node, WIREGUARD_ANNOTATION);
            const struct slice second = json_string(json_element(json_at(node, "spec.podCIDRs"), 1));
            route_table_want(&r->self, &r->has, &(struct route_node){pods, address, .key = key}, ret);
            if (second.size > 0)
                route_table_want(&r->self, &r->has, &(struct route_node){second, address, key, address6}, ret);
            const struct slice mode = annotation(node, MODE_ANNOTATION);
            if (odd[0] == '\0' && !slice_is(mode, own_mode(r))) {
                (void)snprintf(odd, sizeof odd, "%.*s", SLICE_ARGS(json_string_at(node, "metadata.name")));
                (void)snprintf(its, sizeof its, "%.*s", SLICE_ARGS(mode));
            }
        }
    }
    if (!r->self.master)
        collect_masters(r, guard, ret);
    compare_modes(r, odd, its[0] == '\0' ? SLICE("auto") : slice_str(its));
}

static void end(struct deferred *d)
{
    struct routes *r = container_of(d, struct routes, end);
    route_table_release(&r->has);
    commands_release(&r->commands);
    mem_free(r->node_name);
    nft_keeper_unref(r->keeper);
    closing_free(r->close, r);
}

static void part_closed(struct routes *r)
{
    if (--r->open == 0 && r->close.begun)
        loop_defer(&r->env->loop, &r->end);
}

static void settle_in(struct routes *r, unsigned ms)
{
    if (!r->close.begun && !timer_armed(&r->settle))
        loop_timer_start(&r->env->loop, &r->settle, ms);
}

static void command_start(struct routes *r);

static void commands_finish(struct routes *r, bool good)
{
    const bool listed = good && r->state == ROUTES_LISTING;
    if (listed)
        route_table_read(&r->self, buf_slice(&r->commands.output), &r->has);
    commands_release(&r->commands);
    /* A change is followed by a listing, because parts may have failed, or another program may have interfered. */
    TRANSITION(r->state, FROM(ROUTES_LISTING, ROUTES_CHANGING), listed ? ROUTES_IDLE : ROUTES_NEW);
    if (!listed || !r->agreed || r->has.sum != r->agreed_sum)
        settle_in(r, good ? 0 : RETRY_MS);
    part_closed(r);
}

static void on_command(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct routes *r = run->data;
    const char *why = commands_current(&r->commands)->failure;
    const bool succeeded = status == 0 && exit->code == 0 && exit->signal == 0;
    const bool good = !r->close.begun && commands_advance(&r->commands, succeeded, buf_slice(&run->output));
    if (!good && !r->close.begun) {
        if (why == NULL)
            why = status != 0 ? run->err.message : run->errors.data;
        (void)err_set(&r->last, ERR_IO, "%.200s", why == NULL ? "" : why);
        log_error(r->env->log, "cannot list or change the routes to the pods of other nodes",
                  "reason=\"%s\" retry_ms=%d", r->last.message, RETRY_MS);
    }
    if (run->output.size > 0) /* it may be a private key */
        explicit_bzero(run->output.data, run->output.size);
    buf_release(&run->output);
    buf_release(&run->errors);
    if (good && commands_current(&r->commands) != NULL)
        command_start(r);
    else
        commands_finish(r, good);
}

static void command_start(struct routes *r)
{
    const struct command *c = commands_current(&r->commands);
    r->command = (struct proc_run){.argv = c->argv,
                                   .input = c->input,
                                   .stdout_fd = -1,
                                   .stderr_fd = -1,
                                   .timeout_ms = COMMAND_WAIT_MS,
                                   .done = on_command,
                                   .data = r};
    proc_run(&r->env->proc, &r->command);
}

static void commands_start(struct routes *r, enum routes_state state)
{
    TRANSITION(r->state, FROM(ROUTES_NEW, ROUTES_IDLE), state);
    r->open++;
    command_start(r);
}

/* The guard comes first, so that a new tunnel is never open. */
static int want_guarded(struct routes *r, struct route_table *ret, struct err *reterr)
{
    struct tunnel_guard guard = {};
    route_table_begin(&r->self, &r->has, ret);
    collect(r, &guard, ret);

    guard.has_vxlan = r->has.devices[TUNNEL_VXLAN].exists || ret->devices[TUNNEL_VXLAN].exists;
    const int rv = tunnel_guard_put(r->keeper, &r->self, &guard, reterr);
    tunnel_guard_release(&guard);
    return rv;
}

static void list_later(struct routes *r)
{
    TRANSITION(r->state, FROM(ROUTES_IDLE), ROUTES_NEW);
    r->agreed = false;
    settle_in(r, RETRY_MS);
}

static void change(struct routes *r)
{
    struct route_table wanted;
    if (r->has.link[0] == '\0') {
        log_error(r->env->log, "no network interface has this node's address", "address=%s retry_ms=%d",
                  r->self.address, RETRY_MS);
        list_later(r);
        return;
    }
    if (want_guarded(r, &wanted, &r->last) != 0) {
        log_error(r->env->log, "cannot guard the tunnels", "reason=\"%s\" retry_ms=%d", r->last.message, RETRY_MS);
        route_table_release(&wanted);
        list_later(r);
        return;
    }

    if (r->self.mode == ROUTE_MODE_WIREGUARD)
        wireguard_difference(&r->self, &r->has, &wanted, &r->commands);
    route_table_difference(&r->self, &r->has, &wanted, &r->commands);
    if (r->agreed && r->commands.count > 0)
        r->repairs(r->arg, "routes and tunnels");

    r->agreed = r->commands.count == 0 && (r->odd_since_ms == 0 || r->warned);
    r->agreed_sum = r->has.sum;
    r->settled = r->settled || r->commands.count == 0;
    if (r->commands.count > 0 && ++r->changes > CHANGES_MAX) {
        log_error(r->env->log, "the routes to the pods of other nodes keep changing back", "retry_ms=%d",
                  ROUTES_INSPECT_MS);
    } else if (r->commands.count > 0) {
        log_info(r->env->log, "changing the routes to the pods of other nodes", "routes=%zu tunnels=%u none=%u",
                 wanted.routes.size - wanted.tunnels, wanted.tunnels, wanted.none);
        commands_start(r, ROUTES_CHANGING);
    }
    route_table_release(&wanted);
}

static void published(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct routes *r = call->data;
    (void)body;
    /* Another master has just created the ConfigMap, or a new cluster has no kube-system or no Role for it yet. */
    const bool lacks_role = status == ERR_FORBIDDEN && r->denials++ < EARLY_DENIALS_MAX;
    const bool early = r->self.master && (status == ERR_EXISTS || status == ERR_NOT_FOUND || lacks_role);
    if (early)
        settle_in(r, EARLY_MS);
    if (status != 0 && !early && !r->close.begun) /* it is retried soon */
        log_error(r->env->log, "cannot publish this host's pod network mode and WireGuard key", "reason=\"%s\"",
                  why->message);
    r->agreed = r->agreed && status == 0;
    r->publishes = false;
    part_closed(r);
}

static void put_annotation(const char *name, const char *value, struct buf *out)
{
    const char *quote = value[0] == '\0' ? "" : "\"";
    buf_printf(out, "\"%s\":%s%s%s", name, quote, value[0] == '\0' ? "null" : value, quote);
}

/* Publishes the mode and the WireGuard key. A key lives as long as its device, so it changes at each boot. */
static void publish(struct routes *r)
{
    const struct object *o = informer_get(r->nodes, slice_str(r->node_name));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *node = object_tree(o, d);
    const char *mode = own_mode(r), *key = r->self.mode == ROUTE_MODE_WIREGUARD ? r->has.key : "";
    if (!r->publishes && (!slice_is(annotation(node, MODE_ANNOTATION), mode) ||
                          !slice_is(annotation(node, WIREGUARD_ANNOTATION), key))) {
        SCOPED(buf_release) struct buf body = {0};
        SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", r->node_name);
        buf_append_str(&body, "{\"metadata\":{\"annotations\":{");
        put_annotation(MODE_ANNOTATION, mode, &body);
        buf_append_char(&body, ',');
        put_annotation(WIREGUARD_ANNOTATION, key, &body);
        buf_append_str(&body, "}}}");
        r->publish = (struct kube_call){.done = published, .data = r};
        r->publishes = true;
        r->open++;
        kube_patch(r->client, &r->publish, path, KUBE_PATCH_MERGE, buf_slice(&body));
    }
}

/* Two masters may create the ConfigMap at once. The loser sees it arrive, and patches it. */
static void publish_master(struct routes *r)
{
    char entry[16 + WIREGUARD_KEY_SIZE] = ""; /* plain routes need no return route, so no entry */
    if (r->self.mode == ROUTE_MODE_WIREGUARD)
        (void)snprintf(entry, sizeof entry, "wireguard %s", r->has.key);
    else if (r->self.mode != ROUTE_MODE_ROUTES)
        (void)snprintf(entry, sizeof entry, "%s", route_mode_name(r->self.mode));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (!r->publishes && !r->removed && !slice_is(json_string(json_get(masters_data(r, d), r->master_key)), entry)) {
        SCOPED(buf_release) struct buf body = {0};
        buf_append_str(&body, "{\"metadata\":{\"name\":\"" MASTERS_NAME "\"},\"data\":{");
        put_annotation(r->master_key, entry, &body);
        buf_append_str(&body, "}}");
        r->publish = (struct kube_call){.done = published, .data = r};
        r->publishes = true;
        r->open++;
        if (informer_objects(r->masters)->size == 0)
            kube_create(r->client, &r->publish, CONFIG_MAPS, buf_slice(&body));
        else
            kube_patch(r->client, &r->publish, CONFIG_MAPS "/" MASTERS_NAME, KUBE_PATCH_MERGE, buf_slice(&body));
    }
}

/* Without the masters' entries, a restart would briefly remove their routes and WireGuard sessions. */
static bool is_synced(const struct routes *r) { return informer_synced(r->nodes) && informer_synced(r->masters); }

static void settle(struct timer *t)
{
    struct routes *r = container_of(t, struct routes, settle);
    if (r->state == ROUTES_LISTING || r->state == ROUTES_CHANGING || !is_synced(r) || !know_self(r))
        return; /* the awaited event calls this again */
    commands_release(&r->commands);
    if (r->state == ROUTES_IDLE) {
        (r->self.master ? publish_master : publish)(r);
        change(r);
        return;
    }
    route_table_release(&r->has);
    r->links_changed = false;
    route_table_query(&r->self, &r->commands);
    if (r->self.mode == ROUTE_MODE_WIREGUARD)
        wireguard_query(&r->commands);
    commands_start(r, ROUTES_LISTING);
}

void routes_inspect(struct routes *r, bool links_changed)
{
    r->changes = 0;
    r->links_changed = r->links_changed || links_changed;
    /* The kernel does not report changes of WireGuard's peers. */
    if (r->state == ROUTES_IDLE && (r->links_changed || !r->agreed || r->self.mode == ROUTE_MODE_WIREGUARD))
        r->state = ROUTES_NEW;
    if (r->state == ROUTES_NEW)
        settle_in(r, 0);
}

/* A server without netproxy's view also sends the frequent status updates that do not affect routes. */
static bool affects_routes(const struct object *old, const struct object *new)
{
    static const char *const paths[] = {"spec", "status", "metadata.annotations"};
    struct slice a[ARRAY_LEN(paths)], b[ARRAY_LEN(paths)];
    return json_pick(bytes_slice(old->json), paths, ARRAY_LEN(paths), a, NULL) != 0 ||
           json_pick(bytes_slice(new->json), paths, ARRAY_LEN(paths), b, NULL) != 0 || !slice_equal(a[0], b[0]) ||
           !slice_equal(a[1], b[1]) || !slice_equal(a[2], b[2]);
}

void routes_node_changed(struct routes *r, const struct object *old, const struct object *new)
{
    if (old != NULL && new != NULL && !affects_routes(old, new))
        return;
    r->changes = 0;
    r->agreed = false;
    settle_in(r, SETTLE_MS);
}

static bool has_own_entry(const struct routes *r, const struct object *masters)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return json_get(json_get(object_tree(masters, d), "data"), r->master_key) != NULL;
}

/* A removed master may still reach the API. It must not write its entry again. */
static void masters_changed(void *arg, struct object *old, struct object *new)
{
    struct routes *r = arg;
    if (new == NULL || old == NULL || strcmp(old->uid, new->uid) != 0) {
        r->removed = false;
    } else if (r->self.master && r->self.mode != ROUTE_MODE_ROUTES && has_own_entry(r, old) && !has_own_entry(r, new)) {
        r->removed = true;
        log_warn(r->env->log, "this master's entry was removed; netproxy writes it again only after a restart",
                 "configmap=kube-system/%s", MASTERS_NAME);
    }
    routes_node_changed(r, NULL, NULL);
}

static void synced(void *arg) { settle_in(arg, 0); }
void routes_nodes_synced(struct routes *r) { settle_in(r, 0); }

/* --- life cycle --- */

static void informer_closed(void *arg) { part_closed(arg); }

static void read_networks(const char *cluster_cidr, struct route_self *self)
{
    struct ip_range network;
    for (struct slice rest = slice_str(cluster_cidr); rest.size > 0;)
        if (ip_network_read(slice_trim(slice_cut(&rest, ',')), &network))
            ip_network_print(&network, self->all_pods[ip_family(&network.first)]);
}

struct routes *routes_new(const struct routes_options *o)
{
    ASSERT((o->node_name == NULL) != (o->master_address == NULL));
    struct routes *r = NEW(struct routes);
    r->env = o->env;
    r->node_name = mem_strdup(o->node_name == NULL ? "" : o->node_name);
    r->keeper = nft_keeper_ref(o->keeper);
    r->repairs = o->repairs;
    r->arg = o->arg;
    r->self = (struct route_self){
        .mode = o->mode, .master = o->master_address != NULL, .dual_stack = strchr(o->cluster_cidr, ',') != NULL};
    read_networks(o->cluster_cidr, &r->self);
    if (r->self.master) {
        const enum ip_family family = route_is_ipv6(slice_str(o->master_address)) ? IP_V6 : IP_V4;
        char tunnel_address[IP_TEXT_MAX];
        (void)snprintf(r->self.address, sizeof r->self.address, "%s", o->master_address);
        host_key_convert(slice_str(o->master_address), ':', '-', r->master_key, sizeof r->master_key);
        route_master_address(slice_str(o->master_address), family, tunnel_address);
        (void)snprintf(r->self.pods, sizeof r->self.pods, "%s/%d", tunnel_address, family == IP_V6 ? 128 : 32);
    }
    if (tunnel_guard_begin(r->keeper, &r->self, &r->last) != 0) /* it is written again before any route */
        log_error(r->env->log, "cannot guard the tunnels", "reason=\"%s\"", r->last.message);

    r->client = o->client;
    timer_init(&r->settle, settle);
    deferred_init(&r->end, end);
    r->nodes = o->nodes;
    r->open = 1;
    r->masters = informer_new(o->client, &(struct informer_options){.path = CONFIG_MAPS,
                                                                    .field_selector = "metadata.name=" MASTERS_NAME,
                                                                    .changed = masters_changed,
                                                                    .synced = synced,
                                                                    .arg = r});
    return r;
}

bool routes_ready(const struct routes *r, struct buf *why)
{
    if (!r->settled && why != NULL && !is_synced(r))
        buf_append_str(why, "Nodes have not been listed yet");
    else if (!r->settled && why != NULL)
        buf_printf(why, "the routes to pods are not in the kernel yet%s%s", r->last.code == 0 ? "" : ": ",
                   r->last.message);
    return r->settled;
}

size_t routes_held(const struct routes *r) { return r->has.routes.size; }
size_t routes_tunnels(const struct routes *r) { return r->has.tunnels; }

void routes_close(struct routes *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->env->loop, &r->settle);
    if (r->publishes)
        kube_cancel(r->client, &r->publish);
    if (r->state == ROUTES_LISTING || r->state == ROUTES_CHANGING)
        proc_run_kill(&r->env->proc, &r->command);
    informer_close(r->masters, informer_closed, r);
}
