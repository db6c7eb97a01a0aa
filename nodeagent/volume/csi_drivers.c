/* Registers CSI drivers; see csi_drivers.h. Each socket in the directory is a plugin with these states:
 *
 *   GET_INFO ──▶ GET_NODE ──▶ GET_CAPABILITIES ──▶ NOTIFY ──▶ KNOWN ──(the socket is replaced)──▶ GET_INFO
 *      └────────────┴──────────(rejected)────────▶ NOTIFY ──▶ RESTING ──(after a delay)─────────▶ GET_INFO
 *
 * A socket that does not respond, such as one left by a crash, skips NOTIFY and is retried with a back-off. A driver
 * with nodeAllocatableUpdatePeriodSeconds goes from KNOWN to GET_LIMIT and back. */
#include "common/base.h"
#include "nodeagent/volume/csi_drivers.h"

#include "common/closing.h"
#include "common/mem.h"
#include "nodeagent/volume/csi_messages.h"
#include "nodeagent/host/host.h"

#define CALL_TIMEOUT_MS 10000
#define REST_MAX_MS 60000
#define DRIVER_NAME_MAX 63

enum plugin_state { GET_INFO, GET_NODE, GET_CAPABILITIES, GET_LIMIT, NOTIFY, KNOWN, RESTING, PLUGIN_STATE_COUNT };

static const bool moves[PLUGIN_STATE_COUNT][PLUGIN_STATE_COUNT] = {
    [GET_INFO] = {[GET_NODE] = true, [NOTIFY] = true, [RESTING] = true},
    [GET_NODE] = {[GET_CAPABILITIES] = true, [NOTIFY] = true},
    [GET_CAPABILITIES] = {[NOTIFY] = true},
    [NOTIFY] = {[KNOWN] = true, [RESTING] = true},
    [KNOWN] = {[GET_INFO] = true, [GET_LIMIT] = true},
    [GET_LIMIT] = {[KNOWN] = true},
    [RESTING] = {[GET_INFO] = true},
};

struct plugin {
    struct csi_drivers *all;
    struct list link;
    char *file;
    uint64_t inode;
    enum plugin_state state;
    struct csi_driver driver;
    struct json_doc *doc; /* holds the driver's topology */
    bool usable;          /* the driver's description is complete */
    bool seen, gone;      /* in the current scan; a gone plugin is freed after its call */
    struct grpc_query query;
    struct err why; /* why it was rejected */
    uint64_t rest_ms, again_at_ms;
    uint64_t limit_at_ms; /* when it was last asked for its volume limit */
};

struct csi_drivers {
    struct env *env;
    char *directory;
    void (*changed)(void *arg);
    uint64_t (*update_period_ms)(void *arg, const char *driver);
    void *arg;
    struct list plugins;
    size_t count;
    struct timer timer;
    bool notified_first;
    struct closing close;
};

static bool is_querying(const struct plugin *p) { return p->state <= NOTIFY; }

static void move(struct plugin *p, enum plugin_state to)
{
    ASSERT(moves[p->state][to]);
    p->state = to;
}

/* --- what is known --- */

const struct csi_driver *csi_drivers_next(const struct csi_drivers *d, size_t *index)
{
    size_t at = 0;
    LIST_FOR_EACH(link, (struct list *)&d->plugins)
    {
        const struct plugin *p = container_of(link, struct plugin, link);
        if (at++ < *index || !p->usable)
            continue;
        *index = at;
        return &p->driver;
    }
    return NULL;
}

const struct csi_driver *csi_drivers_find(const struct csi_drivers *d, struct slice name)
{
    const struct csi_driver *driver;
    for (size_t i = 0; (driver = csi_drivers_next(d, &i)) != NULL;)
        if (slice_is(name, driver->name))
            return driver;
    return NULL;
}

static void driver_forget(struct plugin *p)
{
    mem_free(p->driver.name);
    mem_free(p->driver.socket);
    mem_free(p->driver.node_id);
    json_doc_free(p->doc);
    p->driver = (struct csi_driver){0};
    p->doc = NULL;
    p->usable = false;
}

static void plugin_free(struct plugin *p)
{
    struct csi_drivers *d = p->all;
    bool was_usable = p->usable;
    list_remove(&p->link);
    d->count--;
    driver_forget(p);
    mem_free(p->file);
    mem_free(p);
    if (was_usable && !d->close.begun)
        d->changed(d->arg);
}

static void check_closed(struct csi_drivers *d)
{
    if (!d->close.begun || !list_empty(&d->plugins))
        return;
    mem_free(d->directory);
    closing_free(d->close, d);
}

/* --- requests --- */

static void query(struct plugin *p);

static void refuse(struct plugin *p, const char *why)
{
    (void)err_set(&p->why, ERR_INVALID, "%s", why);
    move(p, NOTIFY);
}

static bool name_is_good(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-", name.data[i]) == NULL)
            return false;
    return name.size > 0 && name.size <= DRIVER_NAME_MAX && name.data[0] != '.';
}

static bool has_our_version(const struct json *versions)
{
    struct json_iterator at = json_iterate(versions);
    while (json_next(&at)) {
        struct slice text = json_string(at.value);
        if (slice_has_prefix(text, SLICE("1.")) || slice_has_prefix(text, SLICE("v1.")))
            return true;
    }
    return false;
}

static void info_take(struct plugin *p, const struct json *info)
{
    struct slice name = json_string_at(info, "name"), endpoint = json_string_at(info, "endpoint");
    const struct csi_driver *other = csi_drivers_find(p->all, name);
    if (!slice_is(json_string_at(info, "type"), "CSIPlugin"))
        refuse(p, "only plugins of type CSIPlugin are supported");
    else if (!name_is_good(name))
        refuse(p, "the plugin's name is not a valid CSI driver name");
    else if (!has_our_version(json_get(info, "supported_versions")))
        refuse(p, "the driver does not support CSI version 1");
    else if (other != NULL)
        refuse(p, "another driver is registered with the same name");
    else {
        p->driver.name = mem_slice_dup(name);
        p->driver.socket =
            endpoint.size > 0 ? mem_slice_dup(endpoint) : mem_printf("%s/%s", p->all->directory, p->file);
        move(p, GET_NODE);
    }
}

static void node_take(struct plugin *p, const struct json *info)
{
    const struct json *segments = json_at(info, "accessible_topology.segments");
    if (json_string_at(info, "node_id").size == 0) {
        refuse(p, "the driver returned no node ID");
        return;
    }
    p->doc = json_doc_new();
    p->driver.node_id = mem_slice_dup(json_string_at(info, "node_id"));
    p->driver.volumes_max = MAX(json_int_at(info, "max_volumes_per_node", 0), (int64_t)0);
    p->driver.topology = json_copy(p->doc, segments);
    move(p, GET_CAPABILITIES);
}

/* After a failure the previous limit stays. */
static void limit_take(struct plugin *p, const struct json *info, const struct err *why)
{
    const int64_t most = MAX(json_int_at(info, "max_volumes_per_node", 0), (int64_t)0);
    move(p, KNOWN);
    if (why != NULL)
        log_warn(p->all->env->log, "cannot update the volume limit of a CSI driver", "name=%s why=%s", p->driver.name,
                 why->message);
    if (why != NULL || most == p->driver.volumes_max)
        return;
    p->driver.volumes_max = most;
    p->all->changed(p->all->arg);
}

static void abilities_take(struct plugin *p, const struct json *response)
{
    struct json_iterator at = json_iterate(json_get(response, "capabilities"));
    while (json_next(&at)) {
        int64_t ability = json_int_at(at.value, "rpc.type", 0);
        if (ability > 0 && ability <= CSI_ABILITY_MAX)
            p->driver.abilities |= (uint32_t)1 << ability;
    }
    p->usable = true;
    move(p, NOTIFY);
}

static void rest(struct plugin *p)
{
    struct csi_drivers *d = p->all;
    driver_forget(p);
    p->rest_ms = MIN(MAX(p->rest_ms * 2, (uint64_t)CSI_SCAN_MS), (uint64_t)REST_MAX_MS);
    p->again_at_ms = clock_monotonic_ms(&d->env->clock) + p->rest_ms;
    log_warn(d->env->log, "cannot register a CSI driver; retrying later", "socket=%s why=%s", p->file, p->why.message);
    move(p, RESTING);
    d->changed(d->arg); /* it may have been registered before */
}

static void notified(struct plugin *p, int status, const struct err *why)
{
    if (status == 0 && p->usable) {
        struct csi_drivers *d = p->all;
        p->rest_ms = 0;
        log_info(d->env->log, "registered a CSI driver", "name=%s socket=%s node_id=%s", p->driver.name,
                 p->driver.socket, p->driver.node_id);
        move(p, KNOWN);
        d->changed(d->arg);
        return;
    }
    if (status < 0 && p->why.code == 0)
        p->why = *why;
    rest(p);
}

static void on_response(struct grpc_query *a, int status, const struct err *why)
{
    struct plugin *p = a->data;
    struct csi_drivers *d = p->all;
    if (p->gone) {
        plugin_free(p);
        check_closed(d);
        return;
    }
    if (p->state == GET_LIMIT) {
        limit_take(p, a->response, status < 0 ? why : NULL);
        return;
    }
    if (p->state == NOTIFY) {
        notified(p, status, why);
        return;
    }
    if (status < 0 && p->state == GET_INFO) { /* no plugin is listening, so there is none to notify */
        p->why = *why;
        rest(p);
        return;
    }
    if (status < 0)
        refuse(p, why->message);
    else if (p->state == GET_INFO)
        info_take(p, a->response);
    else if (p->state == GET_NODE)
        node_take(p, a->response);
    else
        abilities_take(p, a->response);
    query(p);
}

static void query(struct plugin *p)
{
    static const struct grpc_method *const methods[] = {
        [GET_INFO] = &csi_registration_info,         [GET_NODE] = &csi_node_info,         [GET_LIMIT] = &csi_node_info,
        [GET_CAPABILITIES] = &csi_node_capabilities, [NOTIFY] = &csi_registration_status,
    };
    struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d);
    bool of_driver = p->state == GET_NODE || p->state == GET_CAPABILITIES || p->state == GET_LIMIT;
    char *registration = mem_printf("%s/%s", p->all->directory, p->file);
    ASSERT(is_querying(p));
    if (methods[p->state] == &csi_node_info)
        p->limit_at_ms = clock_monotonic_ms(&p->all->env->clock);
    if (p->state == NOTIFY) {
        json_set_bool(d, request, "plugin_registered", p->usable);
        json_set_str(d, request, "error", p->why.message);
    }
    p->query = (struct grpc_query){.done = on_response, .data = p};
    grpc_query_start(p->all->env, &p->query, of_driver ? p->driver.socket : registration, methods[p->state], request,
                     CALL_TIMEOUT_MS);
    mem_free(registration);
    json_doc_free(d);
}

static void begin(struct plugin *p)
{
    driver_forget(p);
    p->why = (struct err){0};
    if (p->state != GET_INFO) /* otherwise it is new */
        move(p, GET_INFO);
    query(p);
}

/* --- scanning the directory --- */

static struct plugin *plugin_named(struct csi_drivers *d, const char *file)
{
    LIST_FOR_EACH(link, &d->plugins)
    if (strcmp(container_of(link, struct plugin, link)->file, file) == 0)
        return container_of(link, struct plugin, link);
    return NULL;
}

static bool limit_is_due(const struct plugin *p)
{
    const struct csi_drivers *d = p->all;
    const uint64_t period_ms = d->update_period_ms == NULL ? 0 : d->update_period_ms(d->arg, p->driver.name);
    return period_ms > 0 && clock_monotonic_ms(&d->env->clock) - p->limit_at_ms >= period_ms;
}

static void see(void *arg, const char *file)
{
    struct csi_drivers *d = arg;
    struct host_stat st;
    char *path = mem_printf("%s/%s", d->directory, file);
    bool is_one = file[0] != '.' && host_stat(path, &st) == 0 && st.is_socket;
    struct plugin *p = is_one ? plugin_named(d, file) : NULL;
    mem_free(path);
    if (!is_one || (p == NULL && d->count == CSI_DRIVERS_MAX))
        return;
    if (p == NULL) {
        p = NEW(struct plugin);
        p->all = d;
        p->file = mem_strdup(file);
        list_push_back(&d->plugins, &p->link);
        d->count++;
        p->inode = st.inode;
        begin(p);
    }
    p->seen = true;
    bool is_new = p->inode != st.inode, is_due = clock_monotonic_ms(&d->env->clock) >= p->again_at_ms;
    if (!is_querying(p) && (is_new || (p->state == RESTING && is_due))) {
        p->inode = st.inode;
        begin(p);
    } else if (p->state == KNOWN && limit_is_due(p)) {
        move(p, GET_LIMIT);
        query(p);
    }
}

static void plugin_drop(struct plugin *p)
{
    if (is_querying(p)) {
        p->gone = true;
        grpc_query_cancel(&p->query);
    } else {
        plugin_free(p);
    }
}

static void scan(struct timer *t)
{
    struct csi_drivers *d = container_of(t, struct csi_drivers, timer);
    bool requesting = false;
    LIST_FOR_EACH(link, &d->plugins)
    container_of(link, struct plugin, link)->seen = false;
    (void)host_list(d->directory, see, d, NULL); /* missing until a driver has registered */
    LIST_FOR_EACH(link, &d->plugins)
    {
        struct plugin *p = container_of(link, struct plugin, link);
        requesting |= is_querying(p);
        if (!p->seen && !p->gone)
            plugin_drop(p);
    }
    loop_timer_start(&d->env->loop, &d->timer, CSI_SCAN_MS);
    if (!requesting && !d->notified_first) {
        d->notified_first = true;
        d->changed(d->arg);
    }
}

struct csi_drivers *csi_drivers_new(const struct csi_drivers_options *o)
{
    struct csi_drivers *d = NEW(struct csi_drivers);
    d->env = o->env;
    d->directory = mem_strdup(o->directory);
    d->changed = o->changed;
    d->update_period_ms = o->update_period_ms;
    d->arg = o->arg;
    list_init(&d->plugins);
    timer_init(&d->timer, scan);
    loop_timer_start(&d->env->loop, &d->timer, 0);
    return d;
}

void csi_drivers_close(struct csi_drivers *d, void (*closed)(void *arg), void *arg)
{
    closing_begin(&d->close, closed, arg);
    loop_timer_stop(&d->env->loop, &d->timer);
    LIST_FOR_EACH(link, &d->plugins)
    {
        struct plugin *p = container_of(link, struct plugin, link);
        if (!p->gone)
            plugin_drop(p);
    }
    check_closed(d);
}
