/* Tracks device plugins and their devices; see device_plugins.h. The connection to each plugin has these states:
 *
 *   RESTING ──(registered, or after a delay)──▶ GET_OPTIONS ──▶ WATCHING
 *      ▲─────────────(the call ended)────────────────┴─────────────┘
 *
 * A restarted agent removes the plugins' sockets, which makes them register again. It awaits the resources that its
 * predecessor knew, so that no pod starts without its devices meanwhile.
 *
 * During a rollout two plugins serve one resource, and either may end first. So a lost connection tries the other. */
#include "common/base.h"
#include "nodeagent/device/device_plugins.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"
#include "nodeagent/device/device_messages.h"
#include "nodeagent/device/device_records.h"
#include "nodeagent/device/device_rules.h"
#include "nodeagent/host/grpc_listener.h"
#include "nodeagent/host/host.h"

#define VERSION "v1beta1"
#define NAMES_FILE "resources"
#define RESOURCES_MAX 256
#define ID_BYTES_MAX 512
#define OPTIONS_TIMEOUT_MS 10000
#define RETRY_FIRST_MS 250
#define RETRY_MAX_MS 10000
#define EXPIRY_MS (5 * 60 * 1000)

enum state { RESTING, GET_OPTIONS, WATCHING, STATE_COUNT };

static const bool moves[STATE_COUNT][STATE_COUNT] = {
    [RESTING] = {[GET_OPTIONS] = true},
    [GET_OPTIONS] = {[WATCHING] = true, [RESTING] = true},
    [WATCHING] = {[RESTING] = true},
};

struct entry {
    struct device_plugin plugin;
    struct device_plugins *all;
    const struct plugin *registered; /* if it came through the registry */
    const struct plugin *other_registered;
    char *other_socket;   /* NULL: no second plugin has registered */
    struct json_doc *doc; /* holds the devices */
    enum state state;
    bool is_stale; /* the call in flight is being canceled */
    struct grpc_query query;
    struct timer retry, expiry;
    uint64_t retry_ms;
};

struct device_plugins {
    const struct devices_options *o;
    void (*changed)(void *arg);
    void *arg;
    struct grpc_listener *listener; /* NULL: it could not be opened */
    struct map entries;
    struct closing close;
    size_t open; /* while closing: calls, and the listener */
};

static void move(struct entry *e, enum state to)
{
    ASSERT(moves[e->state][to]);
    e->state = to;
}

const struct device_plugin *device_plugins_find(const struct device_plugins *all, struct slice resource)
{
    const struct entry *e = map_get(&all->entries, resource);
    return e == NULL ? NULL : &e->plugin;
}

const struct device_plugin *device_plugins_next(const struct device_plugins *all, size_t *index)
{
    const struct map_entry *e = map_next(&all->entries, index);
    return e == NULL ? NULL : &((const struct entry *)e->value)->plugin;
}

bool device_is_healthy(const struct json *device) { return slice_is(json_string_at(device, "health"), "Healthy"); }

static void names_write(const struct device_plugins *all)
{
    const struct device_plugin *p;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *names = json_new_array(d);
    for (size_t i = 0; (p = device_plugins_next(all, &i)) != NULL;)
        if (p->presence != DEVICE_PLUGIN_EXPIRED)
            json_append(names, json_new_str(d, p->resource));
    device_names_write(all->o->root, NAMES_FILE, names, all->o->env->log);
}

/* --- the connection --- */

static void devices_forget(struct entry *e)
{
    map_release(&e->plugin.devices);
    json_doc_free(e->doc);
    e->doc = NULL;
    e->plugin.healthy = NULL;
}

static void await(struct entry *e)
{
    e->plugin.presence = DEVICE_PLUGIN_AWAITED;
    e->plugin.healthy = NULL;
    loop_timer_start(&e->all->o->env->loop, &e->expiry, EXPIRY_MS);
    e->all->changed(e->all->arg);
}

static void swap_plugins(struct entry *e)
{
    const struct plugin *registered = e->registered;
    char *socket = e->plugin.socket;
    e->registered = e->other_registered;
    e->plugin.socket = e->other_socket;
    e->other_registered = registered;
    e->other_socket = socket;
}

static void forget_other(struct entry *e)
{
    mem_free(e->other_socket);
    e->other_socket = NULL;
    e->other_registered = NULL;
}

/* `socket` NULL: none is known. */
static void reconnect(struct entry *e, const char *socket)
{
    char *copy = mem_strdup(socket);
    mem_free(e->plugin.socket);
    e->plugin.socket = copy;
    e->retry_ms = 0;
    e->is_stale = e->state != RESTING;
    if (e->is_stale)
        grpc_query_cancel(&e->query);
    else
        loop_timer_start(&e->all->o->env->loop, &e->retry, 0);
}

static void on_expiry(struct timer *t)
{
    struct entry *e = container_of(t, struct entry, expiry);
    log_warn(e->all->o->env->log, "a device plugin has not returned; its capacity is now 0", "resource=%s",
             e->plugin.resource);
    e->plugin.presence = DEVICE_PLUGIN_EXPIRED;
    devices_forget(e);
    forget_other(e);
    if (e->state == RESTING)
        reconnect(e, NULL);
    names_write(e->all);
    e->all->changed(e->all->arg);
}

/* Among devices with the same ID the first counts. */
static void on_listed(struct grpc_query *q)
{
    struct entry *e = q->data;
    struct device_plugin *p = &e->plugin;
    const enum device_plugin_presence before = p->presence;
    devices_forget(e);
    e->doc = json_doc_new();
    p->healthy = json_new_array(e->doc);
    for (struct json_iterator at = json_iterate(json_get(q->response, "devices")); json_next(&at);) {
        const struct slice id = json_string_at(at.value, "ID");
        if (id.size == 0 || id.size > ID_BYTES_MAX || map_get(&p->devices, id) != NULL)
            continue;
        (void)map_put(&p->devices, id, json_copy(e->doc, at.value));
        if (device_is_healthy(at.value))
            json_append(p->healthy, json_new_string(e->doc, id));
    }
    p->presence = DEVICE_PLUGIN_PRESENT;
    loop_timer_stop(&e->all->o->env->loop, &e->expiry);
    if (before == DEVICE_PLUGIN_EXPIRED)
        names_write(e->all);
    if (before != DEVICE_PLUGIN_PRESENT)
        log_info(e->all->o->env->log, "a device plugin has listed its devices", "resource=%s devices=%zu healthy=%zu",
                 p->resource, p->devices.size, json_size(p->healthy));
    e->all->changed(e->all->arg);
}

static void on_part_closed(void *arg);

static void on_done(struct grpc_query *q, int status, const struct err *why)
{
    struct entry *e = q->data;
    struct env *env = e->all->o->env;
    if (e->all->close.begun) {
        on_part_closed(e->all);
        return;
    }
    if (status == 0 && e->state == GET_OPTIONS && !e->is_stale) {
        e->plugin.wants_pre_start = json_bool_at(q->response, "pre_start_required", false);
        e->plugin.has_preference = json_bool_at(q->response, "get_preferred_allocation_available", false);
        move(e, WATCHING);
        e->query = (struct grpc_query){.on_message = on_listed, .done = on_done, .data = e};
        grpc_query_start(env, &e->query, e->plugin.socket, &device_watch, NULL, 0);
        return;
    }
    const bool was_present = e->plugin.presence == DEVICE_PLUGIN_PRESENT;
    if (!e->is_stale && (was_present || e->retry_ms == 0))
        log_warn(env->log, "lost the connection to a device plugin; retrying", "resource=%s why=%s", e->plugin.resource,
                 status < 0 ? why->message : "it ended the stream");
    move(e, RESTING);
    if (was_present)
        await(e);
    if (!e->is_stale && e->other_socket != NULL)
        swap_plugins(e);
    e->retry_ms = e->is_stale ? 0 : backoff_next_ms(e->retry_ms, RETRY_FIRST_MS, RETRY_MAX_MS);
    e->is_stale = false;
    if (e->plugin.presence != DEVICE_PLUGIN_EXPIRED)
        loop_timer_start(&env->loop, &e->retry, e->retry_ms);
}

static void on_retry(struct timer *t)
{
    struct entry *e = container_of(t, struct entry, retry);
    if (e->plugin.socket == NULL)
        return;
    move(e, GET_OPTIONS);
    e->query = (struct grpc_query){.done = on_done, .data = e};
    grpc_query_start(e->all->o->env, &e->query, e->plugin.socket, &device_options, NULL, OPTIONS_TIMEOUT_MS);
}

/* --- registration --- */

static bool is_extended_resource(struct slice name)
{
    return slice_find(name, '/') < name.size &&
           memmem(name.data, name.size, "kubernetes.io/", strlen("kubernetes.io/")) == NULL &&
           !slice_has_prefix(name, SLICE("requests.")) && name_check_qualified(name, NULL) == 0;
}

/* NULL: it is refused. */
static struct entry *entry_ensure(struct device_plugins *all, struct slice resource, struct err *reterr)
{
    struct entry *e = map_get(&all->entries, resource);
    if (!is_extended_resource(resource)) {
        (void)err_set(reterr, ERR_INVALID, "the ResourceName \"%.*s\" is invalid", SLICE_ARGS(resource));
    } else if (e == NULL && all->entries.size == RESOURCES_MAX) {
        (void)err_set(reterr, ERR_INVALID, "the node already has %d resources of device plugins", RESOURCES_MAX);
    } else if (e == NULL) {
        e = NEW(struct entry);
        *e = (struct entry){.all = all, .plugin = {.resource = mem_slice_dup(resource)}};
        timer_init(&e->retry, on_retry);
        timer_init(&e->expiry, on_expiry);
        (void)map_put(&all->entries, resource, e);
        await(e);
    }
    return e;
}

static int plugin_add(struct device_plugins *all, struct slice resource, const char *socket,
                      const struct plugin *registered, struct err *reterr)
{
    struct entry *e = entry_ensure(all, resource, reterr);
    if (e == NULL)
        return ERR_INVALID;

    if (e->plugin.socket != NULL && strcmp(e->plugin.socket, socket) != 0)
        swap_plugins(e);
    e->registered = registered;
    await(e);
    reconnect(e, socket);
    names_write(all);
    return 0;
}

static int on_register(void *arg, const struct json *request, struct json_doc *d, struct json *response,
                       struct err *reterr)
{
    const char *version = device_text(request, "version"), *endpoint = device_text(request, "endpoint");
    (void)d;
    (void)response;
    if (strcmp(version, VERSION) != 0)
        return err_set(reterr, ERR_INVALID,
                       "requested API version \"%.64s\" is not supported by kubelet. Supported version is [\"" VERSION
                       "\"]",
                       version);
    if (*endpoint == '\0' || !pod_path_descends(endpoint + strspn(endpoint, "/")))
        return err_set(reterr, ERR_INVALID, "the endpoint \"%.200s\" must name a socket in " HOST_DEVICE_PLUGINS,
                       endpoint);
    SCOPED_TEXT char *socket = mem_printf(HOST_DEVICE_PLUGINS "/%s", endpoint);
    return plugin_add(arg, json_string_at(request, "resource_name"), socket, NULL, reterr);
}

static void on_found(void *arg, struct plugin *p, const struct json *versions)
{
    struct err err;
    const int rv =
        json_has(versions, VERSION)
            ? plugin_add(arg, slice_str(p->name), p->endpoint, p, &err)
            : err_set(&err, ERR_INVALID, "manager version, " VERSION ", is not among plugin supported versions");
    plugin_decide(p, rv == 0 ? NULL : err.message);
}

static void on_lost(void *arg, struct plugin *p)
{
    struct entry *e = map_get(&((struct device_plugins *)arg)->entries, slice_str(p->name));
    if (e->other_registered == p)
        forget_other(e);
    if (e->registered != p) /* a successor has registered */
        return;

    swap_plugins(e);
    forget_other(e);
    if (e->plugin.presence == DEVICE_PLUGIN_PRESENT)
        await(e);
    reconnect(e, e->plugin.socket);
}

/* --- life cycle --- */

struct device_plugins *device_plugins_new(const struct devices_options *o, void (*changed)(void *arg), void *arg)
{
    static const struct grpc_handler handlers[] = {{.method = &device_register, .handle = on_register}, {0}};
    struct device_plugins *all = NEW(struct device_plugins);
    struct json_doc *d = json_doc_new();
    struct err err;
    *all = (struct device_plugins){.o = o, .changed = changed, .arg = arg};
    for (struct json_iterator at = json_iterate(device_names_read(o->root, NAMES_FILE, d)); json_next(&at);)
        (void)entry_ensure(all, json_string(at.value), NULL); /* an invalid name is dropped */
    json_doc_free(d);
    plugin_registry_add(o->registry,
                        &(struct plugin_type){.name = "DevicePlugin", .found = on_found, .lost = on_lost, .arg = all});
    const struct grpc_listener_options listener = {
        .env = o->env, .directory = HOST_DEVICE_PLUGINS, .file = "kubelet.sock", .handlers = handlers, .arg = all};
    if (grpc_listener_new(&listener, &all->listener, &err) < 0)
        log_warn(o->env->log, "device plugins cannot register until the agent restarts", "why=%s", err.message);
    return all;
}

static void entry_free(struct entry *e)
{
    devices_forget(e);
    loop_timer_stop(&e->all->o->env->loop, &e->retry);
    loop_timer_stop(&e->all->o->env->loop, &e->expiry);
    mem_free(e->plugin.resource);
    mem_free(e->plugin.socket);
    mem_free(e->other_socket);
    mem_free(e);
}

static void on_part_closed(void *arg)
{
    struct device_plugins *all = arg;
    if (--all->open > 0)
        return;
    MAP_RELEASE_WITH(&all->entries, entry_free);
    closing_free(all->close, all);
}

void device_plugins_close(struct device_plugins *all, void (*closed)(void *arg), void *arg)
{
    struct map_entry *at;
    closing_begin(&all->close, closed, arg);
    all->open = 1;
    for (size_t i = 0; (at = map_next(&all->entries, &i)) != NULL;) {
        struct entry *e = at->value;
        all->open += e->state != RESTING;
        reconnect(e, NULL);
    }
    grpc_listener_close(all->listener, on_part_closed, all);
}
