/* Registers plugins; see plugin_registry.h. Each socket in the directory has these states:
 *
 *   GET_INFO ──▶ CHECKING ──accepted──▶ NOTIFY ──▶ KNOWN
 *      │            └───────refused───▶ NOTIFY ──▶ RESTING ──(after a delay)──▶ GET_INFO
 *      └──(no response, as after a crash)────────▶ RESTING
 *
 * A socket that is replaced counts as a new one. */
#include "common/base.h"
#include "nodeagent/host/plugin_registry.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"

#define TYPES_MAX 3
#define DEPTH_MAX 3 /* subdirectories; a link may lead back */
#define SCAN_MS 1000
#define CALL_TIMEOUT_MS 10000
#define REST_MAX_MS 60000

GRPC_EMPTY_MESSAGE(nothing);
GRPC_MESSAGE(info_message, "PluginInfo", GRPC_STRING(1, "type"), GRPC_STRING(2, "name"), GRPC_STRING(3, "endpoint"),
             GRPC_STRINGS(4, "supported_versions"));
GRPC_MESSAGE(status_message, "RegistrationStatus", GRPC_BOOL(1, "plugin_registered"), GRPC_STRING(2, "error"));
const struct grpc_method plugin_info = {.path = "/pluginregistration.Registration/GetInfo",
                                        .request = &nothing,
                                        .response = &info_message,
                                        .response_max = 65536};
const struct grpc_method plugin_status = {.path = "/pluginregistration.Registration/NotifyRegistrationStatus",
                                          .request = &status_message,
                                          .response = &nothing};

enum state { GET_INFO, CHECKING, NOTIFY, KNOWN, RESTING, STATE_COUNT };

static const bool moves[STATE_COUNT][STATE_COUNT] = {
    [GET_INFO] = {[CHECKING] = true, [RESTING] = true},
    [CHECKING] = {[NOTIFY] = true},
    [NOTIFY] = {[KNOWN] = true, [RESTING] = true},
    [RESTING] = {[GET_INFO] = true},
};

struct entry {
    struct plugin plugin;
    struct plugin_registry *registry;
    struct list link;
    char *path;
    uint64_t inode;
    int64_t changed_ns; /* a new socket may get the old one's inode */
    enum state state;
    const struct plugin_type *type; /* from `found` until it is refused or lost */
    bool seen, gone;                /* in the current scan; a gone one is freed after its call */
    struct grpc_query query;
    struct err why; /* why it was refused */
    uint64_t rest_ms, again_at_ms;
};

struct plugin_registry {
    struct env *env;
    char *directory;
    struct plugin_type types[TYPES_MAX];
    size_t type_count, calls;
    struct list entries;
    struct timer timer;
    struct closing close;
};

static bool is_calling(const struct entry *e) { return e->state == GET_INFO || e->state == NOTIFY; }

static void move(struct entry *e, enum state to)
{
    ASSERT(moves[e->state][to]);
    e->state = to;
}

static void entry_free(struct entry *e)
{
    list_remove(&e->link);
    mem_free(e->plugin.name);
    mem_free(e->plugin.endpoint);
    mem_free(e->path);
    mem_free(e);
}

static void lose(struct entry *e)
{
    const struct plugin_type *type = e->type;
    e->type = NULL;
    if (type != NULL)
        type->lost(type->arg, &e->plugin);
}

/* --- requests --- */

static void rest(struct entry *e)
{
    struct env *env = e->registry->env;
    lose(e);
    e->rest_ms = backoff_next_ms(e->rest_ms, SCAN_MS, REST_MAX_MS);
    e->again_at_ms = clock_monotonic_ms(&env->clock) + e->rest_ms;
    log_warn(env->log, "cannot register a plugin; retrying later", "socket=%s why=%s", e->path, e->why.message);
    move(e, RESTING);
}

static void info_take(struct entry *e, const struct json *info)
{
    const struct plugin_registry *r = e->registry;
    const struct slice endpoint = json_string_at(info, "endpoint");
    mem_free(e->plugin.name);
    mem_free(e->plugin.endpoint);
    e->plugin = (struct plugin){.name = mem_slice_dup(json_string_at(info, "name")),
                                .endpoint = endpoint.size > 0 ? mem_slice_dup(endpoint) : mem_strdup(e->path)};
    move(e, CHECKING);
    for (size_t i = 0; i < r->type_count; i++)
        if (slice_is(json_string_at(info, "type"), r->types[i].name))
            e->type = &r->types[i];
    if (e->type == NULL)
        plugin_decide(&e->plugin, "only plugins of the types CSIPlugin, DevicePlugin and DRAPlugin are supported");
    else
        e->type->found(e->type->arg, &e->plugin, json_get(info, "supported_versions"));
}

static void on_response(struct grpc_query *q, int status, const struct err *why)
{
    struct entry *e = q->data;
    struct plugin_registry *r = e->registry;
    r->calls--;
    if (r->close.begun) {
        if (r->calls == 0)
            closing_end(r->close);
    } else if (e->gone) {
        entry_free(e);
    } else if (status == 0 && e->state == GET_INFO) {
        info_take(e, q->response);
    } else if (status == 0 && e->type != NULL) {
        log_info(r->env->log, "registered a plugin", "type=%s name=%s socket=%s", e->type->name, e->plugin.name,
                 e->plugin.endpoint);
        e->rest_ms = 0;
        move(e, KNOWN);
    } else {
        if (status < 0 && e->why.code == 0)
            e->why = *why;
        rest(e);
    }
}

static void query(struct entry *e, const struct grpc_method *method, const struct json *request)
{
    e->registry->calls++;
    e->query = (struct grpc_query){.done = on_response, .data = e};
    grpc_query_start(e->registry->env, &e->query, e->path, method, request, CALL_TIMEOUT_MS);
}

void plugin_decide(struct plugin *p, const char *refusal)
{
    struct entry *e = container_of(p, struct entry, plugin);
    if (e->registry->close.begun)
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d);
    if (refusal != NULL) {
        (void)err_set(&e->why, ERR_INVALID, "%s", refusal);
        e->type = NULL;
    }
    json_set_bool(d, request, "plugin_registered", refusal == NULL);
    json_set_str(d, request, "error", e->why.message);
    move(e, NOTIFY);
    query(e, &plugin_status, request);
}

/* --- scanning the directory --- */

static struct entry *entry_find(struct plugin_registry *r, const char *path, const struct host_stat *st)
{
    LIST_FOR_EACH(link, &r->entries)
    {
        struct entry *e = container_of(link, struct entry, link);
        if (!e->gone && e->inode == st->inode && e->changed_ns == st->changed_ns && strcmp(e->path, path) == 0)
            return e;
    }
    return NULL;
}

struct listing {
    struct plugin_registry *registry;
    const char *directory;
    unsigned depth;
};

static void see(void *arg, const char *file)
{
    const struct listing *l = arg;
    struct plugin_registry *r = l->registry;
    struct host_stat st = {0};
    SCOPED_TEXT char *path = mem_printf("%s/%s", l->directory, file);
    const bool is_socket = file[0] != '.' && host_stat(path, &st) == 0 && st.is_socket;
    struct entry *e = is_socket ? entry_find(r, path, &st) : NULL;
    if (is_socket && e == NULL) {
        e = NEW(struct entry);
        *e = (struct entry){
            .registry = r, .path = mem_strdup(path), .inode = st.inode, .changed_ns = st.changed_ns, .state = RESTING};
        list_push_back(&r->entries, &e->link);
    }
    if (st.is_folder && l->depth < DEPTH_MAX)
        (void)host_list(path, see, &(struct listing){r, path, l->depth + 1}, NULL); /* it may have just gone */
    if (e != NULL)
        e->seen = true;
}

/* False: its registration is in progress. */
static bool entry_step(struct entry *e)
{
    if (!e->seen && !e->gone) {
        lose(e);
        e->gone = true;
        if (is_calling(e))
            grpc_query_cancel(&e->query);
        else
            entry_free(e);
        return true;
    }
    e->seen = false;
    if (e->state == RESTING && clock_monotonic_ms(&e->registry->env->clock) >= e->again_at_ms) {
        e->why = (struct err){0};
        move(e, GET_INFO);
        query(e, &plugin_info, NULL);
    }
    return e->state == KNOWN || e->state == RESTING;
}

static void scan(struct timer *t)
{
    struct plugin_registry *r = container_of(t, struct plugin_registry, timer);
    bool is_settled = true;
    struct listing top = {r, r->directory, 0};
    (void)host_list(r->directory, see, &top, NULL); /* missing until a plugin has registered */
    LIST_FOR_EACH(link, &r->entries)
    is_settled &= entry_step(container_of(link, struct entry, link));
    loop_timer_start(&r->env->loop, &r->timer, SCAN_MS);
    for (size_t i = 0; i < r->type_count; i++)
        if (r->types[i].scanned != NULL)
            r->types[i].scanned(r->types[i].arg, is_settled);
}

/* --- life cycle --- */

struct plugin_registry *plugin_registry_new(struct env *env, const char *directory)
{
    struct plugin_registry *r = NEW(struct plugin_registry);
    r->env = env;
    r->directory = mem_strdup(directory);
    list_init(&r->entries);
    timer_init(&r->timer, scan);
    loop_timer_start(&env->loop, &r->timer, 0);
    return r;
}

void plugin_registry_add(struct plugin_registry *r, const struct plugin_type *type)
{
    ASSERT(r->type_count < TYPES_MAX);
    r->types[r->type_count++] = *type;
}

void plugin_registry_close(struct plugin_registry *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->env->loop, &r->timer);
    LIST_FOR_EACH(link, &r->entries)
    {
        struct entry *e = container_of(link, struct entry, link);
        if (is_calling(e))
            grpc_query_cancel(&e->query);
    }
    if (r->calls == 0)
        closing_end(r->close);
}

void plugin_registry_free(struct plugin_registry *r)
{
    if (r == NULL)
        return;
    ASSERT(r->calls == 0);
    LIST_FOR_EACH(link, &r->entries)
    entry_free(container_of(link, struct entry, link));
    mem_free(r->directory);
    mem_free(r);
}
