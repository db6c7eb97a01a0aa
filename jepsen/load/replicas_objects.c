/* Writes, lists and watches Secrets for the workload replicas. Each Secret is created, updated and deleted once, so its
 * name and its step identify the write that a list or an event shows. */
#include "common/base.h"

#include "jepsen/load/replicas.h"

#define SECRETS "/api/v1/namespaces/default/secrets"
#define PAGE SECRETS "?limit=4"
#define LIST_ITEMS_MAX 100000
#define WATCH_POLL_MS 100

static const struct edn nil;

static int64_t version_of(const struct json *object)
{
    return load_number(json_string_at(object, "metadata.resourceVersion"));
}

/* Keeps the first two fields of the invocation. */
static void succeed(struct process *p, struct edn third, struct edn fourth)
{
    const struct edn *sent = p->operation.value.items;
    load_complete(p, OPERATION_OK, replicas_value(p, sent[0], sent[1], third, fourth), NULL);
}

static struct edn *add_item(struct process *p, const struct json *object, bool deleted)
{
    struct replica_client *c = p->own;
    const int64_t number = load_number(json_string_at(object, "metadata.name"));
    const int64_t step = deleted ? STEP_DELETE : load_number(json_string_at(object, "metadata.labels.step"));
    ARRAY_GROW(c->items, c->count, c->capacity, 64);
    c->items[c->count] =
        replicas_value(p, edn_int(number), edn_int(step), edn_int(version_of(object)), edn_int(load_now_ms(p->load)));
    return &c->items[c->count++];
}

/* --- writes --- */

static void on_write(struct process *p, const struct json *body, const char *error)
{
    struct replicas *s = p->load->shared;
    const struct replica_client *c = p->own;
    if (error != NULL) {
        load_complete(p, OPERATION_INFO, p->operation.value, error);
        return;
    }
    s->last_write_ms[c->server] = c->sent_ms;
    s->newest_version = MAX(s->newest_version, version_of(body));
    succeed(p, edn_int(c->server), edn_int(version_of(body)));
}

bool replicas_write(struct process *p)
{
    static const char *const methods[STEP_COUNT] = {"POST", "PATCH", "DELETE"};
    struct replicas *s = p->load->shared;
    struct replica_client *c = p->own;
    const size_t i = (size_t)load_below(p->load, ARRAY_LEN(c->objects));
    const enum object_step step = c->objects[i].step;
    c->objects[i].step = (step + 1) % STEP_COUNT;
    if (step == STEP_CREATE)
        c->objects[i].number = s->objects++;
    const long long number = c->objects[i].number;
    struct replica_request r = {.method = methods[step], .path = SECRETS};
    if (step != STEP_CREATE)
        r.path = arena_printf(&p->arena, SECRETS "/%lld", number);
    if (step != STEP_DELETE)
        r.body = arena_printf(&p->arena, "{\"metadata\":{\"name\":\"%lld\",\"labels\":{\"step\":\"%d\"}}}", number,
                              (int)step);
    load_invoke(p, "write", replicas_value(p, edn_int(number), edn_int(step), edn_int(replicas_own_server(p)), nil));
    replicas_send(p, replicas_own_server(p), &r, on_write);
    return true;
}

/* --- lists --- */

static void on_page(struct process *p, const struct json *body, const char *error)
{
    struct replica_client *c = p->own;
    if (error != NULL) {
        load_complete(p, OPERATION_FAIL, p->operation.value, error);
        return;
    }
    if (c->version == 0)
        c->version = version_of(body);
    for (struct json_iterator i = json_iterate(json_get(body, "items")); json_next(&i);)
        add_item(p, i.value, false)->count = 3; /* without the time */
    const struct slice next = json_string_at(body, "metadata.continue");
    if (next.size == 0 || c->count > LIST_ITEMS_MAX) {
        succeed(p, edn_int(c->version), edn_vector(c->items, c->count));
        return;
    }
    const char *path = arena_printf(&p->arena, PAGE "&continue=%.*s", SLICE_ARGS(next));
    replicas_send(p, replicas_own_server(p), &(struct replica_request){.method = "GET", .path = path}, on_page);
}

static bool list(struct process *p, enum list_mode mode)
{
    static const char *const paths[LIST_MODE_COUNT] = {
        [LIST_CONSISTENT] = SECRETS, [LIST_CACHED] = SECRETS "?resourceVersion=0", [LIST_PAGED] = PAGE};
    struct replica_client *c = p->own;
    int64_t server = replicas_own_server(p);
    c->version = 0;
    c->count = 0;
    load_invoke(p, "list", replicas_value(p, edn_keyword(list_mode_names[mode]), edn_int(server), nil, nil));
    /* The own server then has to continue at a version that it may not have reached. */
    if (mode == LIST_PAGED && load_below(p->load, 2) == 0)
        server = replicas_other_server(p);
    replicas_send(p, server, &(struct replica_request){.method = "GET", .path = paths[mode]}, on_page);
    return true;
}

bool replicas_list(struct process *p) { return list(p, load_below(p->load, 2) == 0 ? LIST_CONSISTENT : LIST_PAGED); }
bool replicas_list_cached(struct process *p) { return list(p, LIST_CACHED); }

/* --- watches --- */

static void on_event(struct process *p, const struct json *event)
{
    struct replica_client *c = p->own;
    const struct slice type = json_string_at(event, "type");
    const struct json *object = json_get(event, "object");
    if (!slice_is(type, "ERROR"))
        c->version = version_of(object);
    else if (json_int_at(object, "code", 0) == 410)
        c->version = 0;
    if (!slice_is(type, "ERROR") && !slice_is(type, "BOOKMARK"))
        add_item(p, object, slice_is(type, "DELETED"));
}

static bool note_opened(struct process *p)
{
    struct replica_client *c = p->own;
    if (c->opened_ms < 0 && c->call.http_status == 200)
        c->opened_ms = load_now_ms(p->load);
    return c->opened_ms >= 0;
}

static void on_watch_data(struct http_call *call, struct slice bytes)
{
    struct process *p = call->data;
    struct replica_client *c = p->own;
    if (!note_opened(p))
        return;
    buf_append_slice(&c->line, bytes);
    for (size_t end; (end = slice_find(buf_slice(&c->line), '\n')) < c->line.size; buf_consume(&c->line, end + 1)) {
        struct json_doc *d = json_doc_new();
        struct json *event;
        if (json_parse(d, slice_of(c->line.data, end), &event, NULL) == 0)
            on_event(p, event);
        json_doc_free(d);
    }
}

static void on_watch_end(struct http_call *call, int status, const struct err *why)
{
    struct process *p = call->data;
    struct replica_client *c = p->own;
    loop_timer_stop(&p->load->env->loop, &p->wait);
    if (call->http_status == 410)
        c->version = 0;
    if (note_opened(p))
        succeed(p, edn_int(c->opened_ms), edn_vector(c->items, c->count));
    else
        load_complete(p, OPERATION_FAIL, p->operation.value,
                      status != 0 ? why->message : arena_printf(&p->arena, "%d", call->http_status));
}

/* An open watch has no timeout, because ending a silent one is the server's job. */
static void poll_watch(struct timer *t)
{
    struct process *p = container_of(t, struct process, wait);
    struct replica_client *c = p->own;
    if (p->load->finishing || (!note_opened(p) && load_now_ms(p->load) - c->sent_ms > load_timeout_ms(p)))
        http_call_cancel(&p->load->env->http, &c->call);
    else
        loop_timer_start(&p->load->env->loop, t, WATCH_POLL_MS);
}

/* Resumes where the previous watch ended, as an informer does. */
static bool watch(struct process *p, int64_t server)
{
    const struct replicas *s = p->load->shared;
    struct replica_client *c = p->own;
    if (c->version == 0)
        c->version = s->newest_version;
    if (c->version == 0)
        return false;
    c->count = 0;
    c->opened_ms = -1;
    buf_reset(&c->line);
    load_invoke(p, "watch", replicas_value(p, edn_int(server), edn_int(c->version), nil, nil));
    const char *path = arena_printf(&p->arena, SECRETS "?watch=1&allowWatchBookmarks=true&resourceVersion=%lld",
                                    (long long)c->version);
    replicas_prepare_call(p, server, &(struct replica_request){.method = "GET", .path = path});
    c->call.on_data = on_watch_data;
    c->call.done = on_watch_end;
    http_call_start(&p->load->env->http, &c->call);
    timer_init(&p->wait, poll_watch);
    loop_timer_start(&p->load->env->loop, &p->wait, WATCH_POLL_MS);
    return true;
}

bool replicas_watch_directly(struct process *p) { return watch(p, replicas_own_server(p)); }
bool replicas_watch_balancer(struct process *p) { return watch(p, REPLICAS_BALANCER); }
