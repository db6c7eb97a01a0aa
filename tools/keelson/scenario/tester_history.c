/* Follows the store, which has every revision in order and with its author, and checks `always` at each. A watch of
 * the API would give neither the order between resources nor the author. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <inttypes.h>

#include "common/crypto/tls.h"
#include "raftstore/archive.h"
#include "tools/keelson/api/discovery.h"
#include "tools/keelson/state/files.h"

#define OBJECTS_PREFIX "/registry/"
#define OBJECTS_END "/registry0"

static bool resolve_resources(struct tester *t)
{
    struct discovery discovery = {.api = t->api, .d = t->doc, .responses = t->discovered};
    struct discovered all;
    struct err why;
    if (discovery_list(&discovery, &all, &why) != 0)
        return tester_give_up(t, 0, "cannot list the API's resources: %s", why.message);

    for (size_t i = 0; i < t->scenario->resource_count; i++) {
        const struct scenario_resource *r = &t->scenario->resources[i];
        const struct json *found = discovery_named(&all, r->name);
        struct slice group = json_string_at(found, "fullName");
        const struct slice plural = slice_cut(&group, '.');
        if (found == NULL)
            return tester_give_up(t, r->line, "the API has no resource %s: check the name, or apply its CRD in setup",
                                  r->name);
        if (!slice_is(plural, r->plural))
            return tester_give_up(t, r->line, "write %.*s instead of %s", SLICE_ARGS(plural), r->plural);

        /* The store has an Event of either group as one of the core group. */
        t->world.resources[i].group = slice_is(group, "events.k8s.io") ? SLICE("") : group;
        t->world.resources[i].kind = json_string_at(found, "kind");
    }
    return true;
}

static void check_invariants(struct tester *t, const struct world_write *write, const char *description)
{
    const struct scenario_invariants *all = &t->scenario->always;
    for (size_t i = 0; i < all->count && !tester_has_result(t); i++) {
        struct err why;
        if (world_satisfies(&t->world, all->of[i].rule, write, &why))
            continue;

        struct json *cause = tester_fail(t, "always", all->of[i].line, "the invariant \"%s\" %s at %s", all->of[i].name,
                                         why.message, t->last_write.data);
        json_set_int(t->doc, cause, "revision", t->revision);
        json_set_str(t->doc, cause, "write", description);
        json_set_string(t->doc, cause, "author", write->author);
    }
}

static void see_write(struct tester *t, const struct world_write *write)
{
    SCOPED(buf_release) struct buf description = {};
    world_write_describe(write, &description);
    buf_reset(&t->last_write);
    buf_printf(&t->last_write, "revision %" PRId64 ": %s, by %.*s", t->revision, description.data,
               SLICE_ARGS(write->author));

    struct json *changed = json_element(json_at(t->result, "survey.changed"), t->step);
    if (changed != NULL)
        json_set_bool(t->doc, changed, write->resource, true);

    t->changed_revision = t->revision;
    if (strcmp(write->resource, "leases") != 0) { /* they never come to rest */
        tester_touch(t);
        tester_note(t, "writes", tester_now(t), "%s", t->last_write.data);
    }
    check_invariants(t, write, description.data);
}

/* The API server records no author for Events, Lease renewals and a long burst of status updates. */
static struct slice author_of(struct json_doc *d, const struct kv_event *events, size_t n)
{
    struct json *author;
    for (size_t i = 0; i < n; i++)
        if (slice_is(events[i].kv.key, AUTHOR_KEY) && json_parse(d, events[i].kv.value, &author, NULL) == 0)
            return json_string_at(author, "user");
    return SLICE("an unrecorded author");
}

static void on_revision(struct store_watch *w, int64_t revision, const struct kv_event *events, size_t n)
{
    struct tester *t = w->data;
    if (t->is_ending)
        return;

    /* No state lies between the writes of one revision. */
    struct world_write *writes = mem_zalloc(n * sizeof *writes);
    struct err why;
    t->revision = revision;
    for (size_t i = 0; i < n; i++)
        if (slice_has_prefix(events[i].kv.key, SLICE(OBJECTS_PREFIX)) &&
            world_apply(&t->world, &events[i], &writes[i], &why) != 0)
            (void)tester_give_up(t, 0, "%s", why.message);

    for (size_t i = 0; i < n; i++) {
        if (writes[i].verb == NULL)
            continue;

        SCOPED_DOC struct json_doc *d = json_doc_new();
        writes[i].author = author_of(d, events, n);
        see_write(t, &writes[i]);
        world_write_release(&writes[i]);
    }
    mem_free(writes);
}

static void on_history_progress(struct store_watch *w, int64_t revision)
{
    struct tester *t = w->data;
    t->revision = MAX(t->revision, revision);
}

static void on_history_closed(struct store_watch *w, int status, UNUSED int64_t compacted, const struct err *why)
{
    if (status != ERR_CANCELED)
        (void)tester_give_up(w->data, 0, "not every revision could be checked: %s", why->message);
}

/* --- reads --- */

struct history_read {
    struct store_call call;
    struct tester *tester;
    int64_t revision; /* 0 until it is done; then negative after an error */
};

static void on_objects(struct store_call *call, const struct kv *kvs, size_t n)
{
    struct tester *t = container_of(call, struct history_read, call)->tester;
    for (size_t i = 0; i < n; i++) {
        SCOPED(world_write_release) struct world_write write;
        struct err why;
        if (world_apply(&t->world, &(struct kv_event){.kv = kvs[i]}, &write, &why) != 0)
            (void)tester_give_up(t, 0, "%s", why.message);
    }
}

static void on_range(struct store_call *call, int status, const struct err *why)
{
    struct history_read *r = container_of(call, struct history_read, call);
    r->revision = status == 0 ? call->header.revision : status;
    if (status == 0)
        on_objects(call, call->range.kvs, call->range.kv_count);
    else
        (void)tester_give_up(r->tester, 0, "cannot read the store: %s", why->message);
}

static int64_t read_range(struct tester *t, const struct kv_range *range)
{
    struct history_read r = {.call = {.done = on_range, .part = on_objects}, .tester = t};
    store_range(t->store, &r.call, range, t->scenario->timeout_ms);
    while (r.revision == 0)
        (void)tester_pause(t, 1); /* the call has its own timeout */
    return r.revision;
}

static bool connect_to_store(struct tester *t)
{
    struct err why;
    struct tls *tls = cluster_identity(&t->cluster, "store-ca", "store-client", &why);
    if (tls == NULL)
        return tester_give_up(t, 0, "%s", why.message);

    char addresses[KEELSON_MASTERS_MAX][80];
    const char *endpoints[KEELSON_MASTERS_MAX];
    for (size_t i = 0; i < t->cluster.masters; i++) {
        plan_store_address(&t->cluster.members[i], addresses[i], sizeof addresses[i]);
        endpoints[i] = addresses[i];
    }

    t->store = store_client_new(t->env, &(struct store_client_options){
                                            .endpoints = endpoints, .endpoint_count = t->cluster.masters, .tls = tls});
    tls_unref(tls);
    return true;
}

bool tester_follow(struct tester *t)
{
    if (!resolve_resources(t) || !connect_to_store(t))
        return false;

    const struct kv_range range = {.span = {SLICE(OBJECTS_PREFIX), SLICE(OBJECTS_END)}};
    t->first_revision = t->revision = read_range(t, &range);
    if (tester_has_result(t))
        return false;

    buf_printf(&t->last_write, "revision %" PRId64 ", the end of setup", t->revision);
    check_invariants(t, &(struct world_write){}, "");

    t->watch = (struct store_watch){
        .on_events = on_revision, .on_progress = on_history_progress, .on_closed = on_history_closed, .data = t};
    store_watch_start(t->store, &t->watch,
                      &(struct store_watch_options){.span = {SLICE(OBJECTS_PREFIX), SLICE(AUTHOR_KEY "0")},
                                                    .start_revision = t->revision + 1,
                                                    .require_leader = true});
    return !tester_has_result(t);
}

bool tester_catch_up(struct tester *t)
{
    const int64_t latest = read_range(t, &(struct kv_range){.span = {SLICE(AUTHOR_KEY), {}}, .count_only = true});
    const uint64_t deadline_ms = tester_now(t) + t->scenario->timeout_ms;
    if (t->revision < latest)
        store_watch_progress(t->store, &t->watch);

    while (t->revision < latest && tester_pause(t, 1))
        if (tester_now(t) >= deadline_ms)
            return tester_give_up(t, 0, "the store has not delivered its history up to revision %" PRId64, latest);
    return !tester_has_result(t);
}

static void on_store_closed(void *t) { ((struct tester *)t)->store = NULL; }

void tester_unfollow(struct tester *t)
{
    if (t->store != NULL)
        store_client_close(t->store, on_store_closed, t);
    while (t->store != NULL)
        (void)tester_pause(t, 1);

    world_release(&t->world);
    buf_release(&t->last_write);
}
