/* The CSI drivers that plugin_registry.c finds; see csi_drivers.h. Each has these states:
 *
 *   GET_NODE ──▶ GET_CAPABILITIES ──▶ KNOWN ◀──▶ GET_LIMIT (with nodeAllocatableUpdatePeriodSeconds) */
#include "common/base.h"
#include "nodeagent/volume/csi_drivers.h"

#include "common/closing.h"
#include "common/mem.h"
#include "nodeagent/volume/csi_messages.h"

#define CALL_TIMEOUT_MS 120000 /* the kubelet's */
#define DRIVER_NAME_MAX 63

enum state { GET_NODE, GET_CAPABILITIES, GET_LIMIT, KNOWN, STATE_COUNT };

static const bool moves[STATE_COUNT][STATE_COUNT] = {
    [GET_NODE] = {[GET_CAPABILITIES] = true},
    [GET_CAPABILITIES] = {[KNOWN] = true},
    [KNOWN] = {[GET_LIMIT] = true},
    [GET_LIMIT] = {[KNOWN] = true},
};

struct entry {
    struct csi_drivers *all;
    struct list link;
    struct plugin *plugin; /* NULL: it is gone, and is freed after its call */
    enum state state;
    struct csi_driver driver;
    struct json_doc *doc; /* holds the driver's topology */
    struct grpc_query query;
    uint64_t limit_at_ms; /* when it was last asked for its volume limit */
};

struct csi_drivers {
    struct csi_drivers_options o;
    struct list entries;
    bool notified_first;
    struct closing close;
};

static bool is_usable(const struct entry *e) { return e->plugin != NULL && e->state >= GET_LIMIT; }

static void move(struct entry *e, enum state to)
{
    ASSERT(moves[e->state][to]);
    e->state = to;
}

/* --- registered drivers --- */

const struct csi_driver *csi_drivers_next(const struct csi_drivers *d, size_t *index)
{
    size_t at = 0;
    LIST_FOR_EACH(link, (struct list *)&d->entries)
    {
        const struct entry *e = container_of(link, struct entry, link);
        if (at++ < *index || !is_usable(e))
            continue;
        *index = at;
        return &e->driver;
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

static void entry_free(struct entry *e)
{
    list_remove(&e->link);
    mem_free(e->driver.name);
    mem_free(e->driver.socket);
    mem_free(e->driver.node_id);
    json_doc_free(e->doc);
    mem_free(e);
}

static void entry_drop(struct entry *e)
{
    e->plugin = NULL;
    if (e->state == KNOWN)
        entry_free(e);
    else
        grpc_query_cancel(&e->query);
}

static void check_closed(struct csi_drivers *d)
{
    if (d->close.begun && list_empty(&d->entries))
        closing_free(d->close, d);
}

/* --- requests --- */

static void query(struct entry *e);

static void refuse(struct entry *e, const char *why)
{
    plugin_decide(e->plugin, why);
    entry_free(e);
}

static void node_take(struct entry *e, const struct json *info)
{
    if (json_string_at(info, "node_id").size == 0) {
        refuse(e, "the driver returned no node ID");
        return;
    }
    e->doc = json_doc_new();
    e->driver.node_id = mem_slice_dup(json_string_at(info, "node_id"));
    e->driver.volumes_max = MAX(json_int_at(info, "max_volumes_per_node", 0), (int64_t)0);
    e->driver.topology = json_copy(e->doc, json_at(info, "accessible_topology.segments"));
    move(e, GET_CAPABILITIES);
    query(e);
}

/* After a failure the previous limit stays. */
static void limit_take(struct entry *e, const struct json *info, const struct err *why)
{
    const struct csi_drivers_options *o = &e->all->o;
    const int64_t most = MAX(json_int_at(info, "max_volumes_per_node", 0), (int64_t)0);
    move(e, KNOWN);
    if (why != NULL)
        log_warn(o->env->log, "cannot update the volume limit of a CSI driver", "name=%s why=%s", e->driver.name,
                 why->message);
    if (why != NULL || most == e->driver.volumes_max)
        return;
    e->driver.volumes_max = most;
    o->changed(o->arg);
}

static int labels_check(const struct csi_driver *driver, const struct json *labels, struct err *reterr)
{
    for (struct json_iterator at = json_iterate(driver->topology); json_next(&at);) {
        const struct json *present = json_get_slice(labels, at.key);
        if (present != NULL && !json_equal(present, at.value))
            return err_set(reterr, ERR_CONFLICT,
                           "topology value collision: the driver reports %.*s=%.*s, but the Node's label is %.*s",
                           SLICE_ARGS(at.key), SLICE_ARGS(json_string(at.value)), SLICE_ARGS(json_string(present)));
    }
    return 0;
}

/* The labels of the other drivers may not have reached the Node yet. */
static int topology_check(const struct entry *e, struct err *reterr)
{
    const struct csi_driver *other;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = labels_check(&e->driver, json_at(e->all->o.node_object(e->all->o.arg, d), "metadata.labels"), reterr);
    for (size_t i = 0; rv == 0 && (other = csi_drivers_next(e->all, &i)) != NULL;)
        rv = labels_check(&e->driver, other->topology, reterr);
    return rv;
}

static void abilities_take(struct entry *e, const struct json *response)
{
    struct err err;
    if (topology_check(e, &err) < 0) {
        refuse(e, err.message);
        return;
    }
    struct json_iterator at = json_iterate(json_get(response, "capabilities"));
    while (json_next(&at)) {
        int64_t ability = json_int_at(at.value, "rpc.type", 0);
        if (ability > 0 && ability <= CSI_ABILITY_MAX)
            e->driver.abilities |= (uint32_t)1 << ability;
    }
    move(e, KNOWN);
    plugin_decide(e->plugin, NULL);
    e->all->o.changed(e->all->o.arg);
}

static void on_response(struct grpc_query *a, int status, const struct err *why)
{
    struct entry *e = a->data;
    struct csi_drivers *d = e->all;
    if (e->plugin == NULL) {
        entry_free(e);
        check_closed(d);
    } else if (e->state == GET_LIMIT) {
        limit_take(e, a->response, status < 0 ? why : NULL);
    } else if (status < 0) {
        refuse(e, why->message);
    } else if (e->state == GET_NODE) {
        node_take(e, a->response);
    } else {
        abilities_take(e, a->response);
    }
}

static void query(struct entry *e)
{
    struct env *env = e->all->o.env;
    e->limit_at_ms = clock_monotonic_ms(&env->clock);
    e->query = (struct grpc_query){.done = on_response, .data = e};
    grpc_query_start(env, &e->query, e->driver.socket,
                     e->state == GET_CAPABILITIES ? &csi_node_capabilities : &csi_node_info, NULL, CALL_TIMEOUT_MS);
}

/* --- the registry --- */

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

static void on_found(void *arg, struct plugin *p, const struct json *versions)
{
    struct csi_drivers *d = arg;
    if (!name_is_good(slice_str(p->name))) {
        plugin_decide(p, "the plugin's name is not a valid CSI driver name");
    } else if (!has_our_version(versions)) {
        plugin_decide(p, "the driver does not support CSI version 1");
    } else if (csi_drivers_find(d, slice_str(p->name)) != NULL) {
        plugin_decide(p, "another driver is registered with the same name");
    } else {
        struct entry *e = NEW(struct entry);
        *e = (struct entry){
            .all = d, .plugin = p, .driver = {.name = mem_strdup(p->name), .socket = mem_strdup(p->endpoint)}};
        p->data = e;
        list_push_back(&d->entries, &e->link);
        query(e);
    }
}

static void on_lost(void *arg, struct plugin *p)
{
    const struct csi_drivers *d = arg;
    entry_drop(p->data);
    d->o.changed(d->o.arg);
}

static bool limit_is_due(const struct entry *e)
{
    const struct csi_drivers_options *o = &e->all->o;
    const uint64_t period_ms = o->update_period_ms == NULL ? 0 : o->update_period_ms(o->arg, e->driver.name);
    return period_ms > 0 && clock_monotonic_ms(&o->env->clock) - e->limit_at_ms >= period_ms;
}

void csi_drivers_update_limit(const struct csi_driver *driver)
{
    struct entry *e = container_of(driver, struct entry, driver);
    if (e->state != KNOWN)
        return;
    move(e, GET_LIMIT);
    query(e);
}

static void on_scanned(void *arg, bool is_settled)
{
    struct csi_drivers *d = arg;
    LIST_FOR_EACH(link, &d->entries)
    {
        struct entry *e = container_of(link, struct entry, link);
        if (e->state == KNOWN && limit_is_due(e))
            csi_drivers_update_limit(&e->driver);
    }
    if (is_settled && !d->notified_first) {
        d->notified_first = true;
        d->o.changed(d->o.arg);
    }
}

struct csi_drivers *csi_drivers_new(const struct csi_drivers_options *o)
{
    struct csi_drivers *d = NEW(struct csi_drivers);
    const struct plugin_type type = {
        .name = "CSIPlugin", .found = on_found, .lost = on_lost, .scanned = on_scanned, .arg = d};
    d->o = *o;
    list_init(&d->entries);
    plugin_registry_add(o->registry, &type);
    return d;
}

void csi_drivers_close(struct csi_drivers *d, void (*closed)(void *arg), void *arg)
{
    closing_begin(&d->close, closed, arg);
    LIST_FOR_EACH(link, &d->entries)
    entry_drop(container_of(link, struct entry, link));
    check_closed(d);
}
