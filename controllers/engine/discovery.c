/* Discovers resources; see discovery.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "controllers/engine/discovery.h"

#define LOOK_SOON_MS 50 /* CRDs usually arrive in batches */
#define LOOK_AGAIN_MS 2000
#define LOOK_SILENT_MS                                                                                                 \
    5000              /* while a server is down: the API server may see its return later than its APIService shows */
#define ROWS_PER_MS 2 /* each look reads all rows, so with many the looks are rarer */
#define DISCOVERED_MAX 5000

static const struct resource_seen metadata = {.metadata_only = true};

struct resource_discovery {
    struct env *env;
    struct kube_client *client;
    struct resource_discovery_hooks hooks;
    struct kube_call call;
    struct timer soon;
    struct deferred end;
    struct discovered_rows rows;
    bool requesting, again;
    /* Requests are numbered: the latest, the latest that succeeded, and the first after the last refresh. The values
     * of `resources.awaiting` are such numbers too. */
    uintptr_t sent, succeeded, due;
    uint64_t next_ms; /* no look before it */
    bool patient;     /* `soon` is set for a server that is down */
    struct closing close;
};

void discovered_free(struct discovered *l)
{
    arena_clear(&l->names);
    mem_free(l);
}

static const char *api_path(struct arena *arena, struct slice group, struct slice version)
{
    SCOPED_TEXT char *path = kube_path("/apis/%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(version));
    return arena_strdup(arena, slice_str(path));
}

static struct discovered *discovered_new(struct slice group, struct slice version, const struct json *resource)
{
    struct discovered *l = NEW(struct discovered);
    struct slice plural = json_string_at(resource, "resource");
    l->resource = (struct resource){
        .name = arena_printf(&l->names, "%.*s.%.*s", SLICE_ARGS(plural), SLICE_ARGS(group)),
        .api = api_path(&l->names, group, version),
        .plural = arena_strdup(&l->names, plural),
        .api_version = arena_printf(&l->names, "%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(version)),
        .kind = arena_strdup(&l->names, json_string_at(resource, "responseKind.kind")),
        .namespaced = slice_is(json_string_at(resource, "scope"), "Namespaced"),
        .seen = &metadata,
    };
    return l;
}

/* While a document is read, a name may have two rows: this one, and an outgoing one of another version. */
static void add(struct discovered_rows *rows, struct discovered *l)
{
    ARRAY_GROW(rows->list, rows->count, rows->capacity, 16);
    rows->list[rows->count++] = l;
    rows->resources.discovered = (const struct resource *const *)(void *)rows->list;
    rows->resources.count = rows->count;
    (void)map_put(&rows->resources.by_name, slice_str(l->resource.name), l);
}

/* An alias of "events". Events have no owners, and outnumber all other objects. */
static bool is_known_otherwise(const char *name) { return strcmp(name, "events.events.k8s.io") == 0; }

static void add_unwatched(struct discovered_rows *rows, struct discovered *l)
{
    const struct slice name = slice_str(l->resource.name);
    l->resource.seen = NULL;
    if (l->resource.namespaced && map_get(&rows->resources.unwatched, name) == NULL)
        (void)map_put(&rows->resources.unwatched, name, l); /* it is new */
    else
        discovered_free(l);
}

static void clear_unwatched(struct discovered_rows *rows)
{
    MAP_RELEASE_WITH(&rows->resources.unwatched, discovered_free);
    rows->resources.unwatched = (struct map){0};
}

/* Takes a resource in the first version that has it, which is the preferred one. Skips resources that cannot be
 * listed and deleted. */
static void read_resource(struct discovered_rows *rows, struct slice group, struct slice version,
                          const struct json *resource, const struct resource_discovery_hooks *hooks)
{
    const struct json *verbs = json_get(resource, "verbs");
    if (!json_has(verbs, "list") || !json_has(verbs, "delete"))
        return;
    struct discovered *l = discovered_new(group, version, resource);
    struct discovered *known = map_get(&rows->resources.by_name, slice_str(l->resource.name));
    if (resource_find(l->resource.name) != NULL || is_known_otherwise(l->resource.name) ||
        (known != NULL && known->served)) {
        discovered_free(l);
        return;
    }
    if (!json_has(verbs, "watch")) {
        add_unwatched(rows, l);
        return;
    }
    bool same = known != NULL && strcmp(known->resource.api, l->resource.api) == 0 &&
                known->resource.namespaced == l->resource.namespaced &&
                strcmp(known->resource.kind, l->resource.kind) == 0;
    if (same) {
        known->served = true;
        discovered_free(l);
        return;
    }
    if (rows->count >= DISCOVERED_MAX) {
        rows->left_out++;
        add_unwatched(rows, l);
        return;
    }
    l->served = true; /* another row of that name stays unmarked and is removed */
    add(rows, l);
    hooks->added(hooks->arg, l);
}

/* The version's server is down. Its known resources stay, and no new ones are added. */
static void keep_version(struct discovered_rows *rows, struct slice group, struct slice version)
{
    SCOPED_TEXT char *api_version = mem_printf("%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(version));
    for (size_t i = 0; i < rows->count; i++)
        if (strcmp(rows->list[i]->resource.api_version, api_version) == 0)
            rows->list[i]->served = true;
    buf_printf(&rows->silent, "%s%s\n", rows->silent.size == 0 ? "\n" : "", api_version);
}

static void read_version(struct discovered_rows *rows, struct slice group, const struct json *version,
                         const struct resource_discovery_hooks *hooks)
{
    struct slice name = json_string_at(version, "version");
    struct json_iterator resource = json_iterate(json_get(version, "resources"));
    if (slice_is(json_string_at(version, "freshness"), "Stale"))
        keep_version(rows, group, name);
    else
        while (json_next(&resource))
            read_resource(rows, group, name, resource.value, hooks);
}

/* The most preferred version that responds. If none does, requests to the first report why. */
static const char *custom_metrics_version(const struct json *groups)
{
    static const char *const known[] = {"v1beta2", "v1beta1"};
    const char *stale = NULL;
    const struct json *group = json_find(groups, "metadata.name", SLICE("custom.metrics.k8s.io"));
    for (struct json_iterator i = json_iterate(json_get(group, "versions")); json_next(&i);)
        for (size_t k = 0; k < ARRAY_LEN(known); k++) {
            if (!slice_is(json_string_at(i.value, "version"), known[k]))
                continue;
            if (!slice_is(json_string_at(i.value, "freshness"), "Stale"))
                return known[k];
            stale = stale != NULL ? stale : known[k];
        }
    return stale;
}

static void drop_unserved(struct discovered_rows *rows, const struct resource_discovery_hooks *hooks)
{
    size_t n = 0;
    for (size_t i = 0; i < rows->count; i++) {
        struct discovered *l = rows->list[i];
        const struct slice name = slice_str(l->resource.name);
        if (l->served) {
            rows->list[n++] = l;
            continue;
        }
        if (map_get(&rows->resources.by_name, name) == l)
            (void)map_remove(&rows->resources.by_name, name);
        hooks->removed(hooks->arg, l);
    }
    rows->count = rows->resources.count = n;
}

int discovered_read(struct discovered_rows *rows, struct slice document, const struct resource_discovery_hooks *hooks)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    int code = json_parse(d, document, &tree, NULL);
    if (code == 0 && !slice_is(json_string_at(tree, "kind"), "APIGroupDiscoveryList"))
        code = ERR_BAD_REQUEST;
    for (size_t i = 0; code == 0 && i < rows->count; i++)
        rows->list[i]->served = false;
    rows->left_out = 0;
    if (code == 0) {
        buf_reset(&rows->silent);
        clear_unwatched(rows);
    }
    struct json_iterator group = json_iterate(json_get(tree, "items"));
    while (code == 0 && json_next(&group)) {
        struct json_iterator version = json_iterate(json_get(group.value, "versions"));
        while (json_next(&version))
            read_version(rows, json_string_at(group.value, "metadata.name"), version.value, hooks);
    }
    if (code == 0) {
        rows->loaded = true;
        drop_unserved(rows, hooks);
        rows->resources.custom_metrics = custom_metrics_version(json_get(tree, "items"));
        rows->resources.silent = rows->silent.size > 0 ? rows->silent.data : NULL;
    }
    return code;
}

static uint64_t soon_ms(const struct resource_discovery *l)
{
    const uint64_t now_ms = clock_monotonic_ms(&l->env->clock);
    return MAX(l->next_ms, now_ms + LOOK_SOON_MS) - now_ms;
}

static void release_covered(struct resource_discovery *l)
{
    struct map *awaiting = &l->rows.resources.awaiting;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(awaiting, &at)) != NULL;) {
        if ((uintptr_t)e->value > l->succeeded)
            continue;
        l->hooks.covered(l->hooks.arg, map_key(e));
        (void)map_remove(awaiting, map_key(e));
    }
}

static void responded(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct resource_discovery *l = call->data;
    l->requesting = false;
    if (l->close.begun) {
        loop_defer(&l->env->loop, &l->end);
        return;
    }
    if (status == 0)
        status = discovered_read(&l->rows, body, &l->hooks);
    if (status == 0) {
        l->succeeded = l->sent;
        release_covered(l);
    } else {
        log_warn(l->env->log, "resource discovery failed", "why=\"%s\"", why == NULL ? err_text(status) : why->message);
    }
    if (l->rows.left_out > 0)
        log_warn(l->env->log, "too many custom resources to watch: garbage collection ignores the rest",
                 "watched=%d others=%zu", DISCOVERED_MAX, l->rows.left_out);
    l->next_ms = clock_monotonic_ms(&l->env->clock) + l->rows.count / ROWS_PER_MS;
    if (status != 0 || l->again)
        loop_timer_start(&l->env->loop, &l->soon, status != 0 ? LOOK_AGAIN_MS : soon_ms(l));
    else if ((l->patient = l->rows.resources.silent != NULL))
        loop_timer_start(&l->env->loop, &l->soon, LOOK_SILENT_MS);
    l->again = false;
}

static void ask(struct timer *t)
{
    struct resource_discovery *l = container_of(t, struct resource_discovery, soon);
    l->sent++;
    l->requesting = true;
    l->patient = false;
    l->call = (struct kube_call){
        .done = responded, .data = l, .accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"};
    kube_get(l->client, &l->call, "/apis");
}

static void ask_soon(struct resource_discovery *l)
{
    if (l->requesting)
        l->again = true;
    else if (!timer_armed(&l->soon) || l->patient) {
        l->patient = false;
        loop_timer_start(&l->env->loop, &l->soon, soon_ms(l));
    }
}

void resource_discovery_refresh(struct resource_discovery *l)
{
    l->due = l->sent + 1;
    ask_soon(l);
}

void resource_discovery_cover(struct resource_discovery *l, struct slice namespace)
{
    (void)map_put(&l->rows.resources.awaiting, namespace, (void *)(l->sent + 1));
    ask_soon(l);
}

bool resource_discovery_is_due(const struct resource_discovery *l) { return l->succeeded < l->due; }

static void ended(struct deferred *d)
{
    struct resource_discovery *l = container_of(d, struct resource_discovery, end);
    closing_end(l->close);
}

struct resource_discovery *resource_discovery_new(struct env *env, struct kube_client *client,
                                                  const struct resource_discovery_hooks *hooks)
{
    struct resource_discovery *l = NEW(struct resource_discovery);
    l->env = env;
    l->client = client;
    l->hooks = *hooks;
    timer_init(&l->soon, ask);
    deferred_init(&l->end, ended);
    resource_discovery_refresh(l);
    return l;
}

const struct discovered_rows *resource_discovery_rows(const struct resource_discovery *l) { return &l->rows; }

void resource_discovery_close(struct resource_discovery *l, void (*closed)(void *arg), void *arg)
{
    closing_begin(&l->close, closed, arg);
    l->rows.count = l->rows.resources.count = 0;
    map_release(&l->rows.resources.by_name);
    loop_timer_stop(&l->env->loop, &l->soon);
    if (l->requesting)
        kube_cancel(l->client, &l->call);
    else
        loop_defer(&l->env->loop, &l->end);
}

void resource_discovery_free(struct resource_discovery *l)
{
    mem_free(l->rows.list);
    clear_unwatched(&l->rows);
    map_release(&l->rows.resources.awaiting);
    buf_release(&l->rows.silent);
    mem_free(l);
}
