/* The archiver as one more client of the simulated store, under the same faults. Its files are real. At the end, the
 * archived keys must equal the reference state at every revision that can be restored. */
#include "common/base.h"
#include "tests/sim/store_sim.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "raftstore/archive.h"
#include "raftstore/client/client_internal.h"
#include "tests/support/scratch_archive.h"

#define CLUSTER "c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1c1"
#define END_MS 60000

struct archive_sim {
    struct sim_node *host;
    struct archive archive;
    struct archive_append append;
    struct store_client *client; /* NULL: no run is in progress, or it is being killed */
    struct timer next, kill;
    bool is_running, is_ending, has_failed;
    uint64_t gaps; /* that the archiver has named */
};

/* --- runs --- */

static void reread(struct archive_sim *a)
{
    char *directory = mem_strdup(a->archive.index.directory);
    archive_index_release(&a->archive.index);
    const int rv = archive_index_read(directory, CLUSTER, &a->archive.index, NULL);
    ASSERT(rv == 0);
    archive_index_measure(&a->archive.index);
    mem_free(directory);
}

static int publish(struct archive_append *append, const struct archive_entry *e, const char *from, const char *to,
                   struct err *reterr)
{
    struct archive_sim *a = container_of(append, struct archive_sim, append);
    (void)e;
    if (!a->is_ending && sim_chance(a->host->sim, 50))
        return err_set(reterr, ERR_NO_SPACE, "a simulated full disk");
    return rename(from, to) == 0 ? 0 : err_set_errno(reterr, errno, "rename %s", from);
}

static void on_gap(struct archive_append *append, int64_t first, int64_t last)
{
    struct archive_sim *a = container_of(append, struct archive_sim, append);
    a->gaps++;
    if (last > store_sim_truth(a->host->sim)->compacted)
        sim_violation(a->host->sim, "the archiver skips the revisions %lld to %lld, which are not compacted",
                      (long long)first, (long long)last);
}

static void on_closed(void *arg) { (void)arg; }

static void close_client(struct timer *t)
{
    struct archive_sim *a = container_of(t, struct archive_sim, kill);
    struct store_client *client = a->client;
    a->client = NULL;
    loop_timer_stop(&a->host->env.loop, &a->kill);
    if (client != NULL)
        store_client_close(client, on_closed, NULL);
}

static void on_done(struct archive_append *append)
{
    struct archive_sim *a = container_of(append, struct archive_sim, append);
    a->is_running = false;
    a->has_failed = append->failure.code != 0;
    close_client(&a->kill);
    if (!a->is_ending)
        loop_timer_start(&a->host->env.loop, &a->next, sim_below(a->host->sim, 200));
}

static void run(struct timer *t)
{
    struct archive_sim *a = container_of(t, struct archive_sim, next);
    struct sim *s = a->host->sim;
    reread(a);
    a->client = store_load_client(a->host);
    a->append =
        (struct archive_append){&a->host->env,      a->client,  &a->archive,        CLUSTER,          SLICE("{}"),
                                {4000, UINT64_MAX}, UINT64_MAX, .publish = publish, .on_gap = on_gap, .done = on_done};
    a->is_running = true;
    if (!a->is_ending && sim_chance(s, 100))
        loop_timer_start(&a->host->env.loop, &a->kill, sim_below(s, 30));
    archive_append_start(&a->append);
}

void store_archive_start(struct sim *s)
{
    struct archive_sim *a = s->archive = NEW(struct archive_sim);
    a->host = sim_host_add(s);
    scratch_archive_make(&a->archive);
    timer_init(&a->next, run);
    timer_init(&a->kill, close_client);
    loop_timer_start(&a->host->env.loop, &a->next, 0);
}

/* --- the verdict --- */

static bool is_same(const struct truth_version *v, const struct kv *kv)
{
    if (v == NULL || v->lease != 0)
        return kv == NULL;
    return kv != NULL && slice_is(kv->value, v->value) && kv->mod_revision == v->mod &&
           kv->create_revision == v->create && kv->version == v->version;
}

static void compare(struct sim *s, struct archive_state *state, int64_t revision)
{
    const struct map_entry *e;
    struct err why;
    size_t count = 0;
    if (archive_state_load(&s->archive->archive, &(struct kv_span){SLICE("\0"), SLICE("\0")}, revision, state, &why) !=
        0)
        sim_violation(s, "the archive lists revision %lld, but: %s", (long long)revision, why.message);
    for (size_t at = 0; (e = map_next(&store_sim_truth(s)->keys, &at)) != NULL;) {
        const struct truth_key *k = e->value;
        const struct kv *kv = map_get(&state->versions, slice_str(k->key));
        count += kv != NULL;
        if (!is_same(truth_at(k, revision), kv))
            sim_violation(s, "the archive has another %s at revision %lld", k->key, (long long)revision);
    }
    if (count != state->versions.size)
        sim_violation(s, "the archive has a key at revision %lld that nobody wrote", (long long)revision);
    s->archived++;
}

static void compare_all(struct sim *s)
{
    struct archive_state state = {0};
    struct archive_span span = {0};
    size_t spans = 0;
    for (size_t at = 0; archive_span_next(&s->archive->archive.index, &at, &span); spans++)
        for (int64_t revision = span.first; revision <= span.last && s->violation[0] == '\0'; revision++)
            compare(s, &state, revision);
    archive_state_release(&state);
    if (span.last != store_sim_truth(s)->newest || spans > s->archive->gaps + 1)
        sim_violation(s, "the archive has %zu spans up to revision %lld, with %llu named gaps; the store is at %lld",
                      spans, (long long)span.last, (unsigned long long)s->archive->gaps,
                      (long long)store_sim_truth(s)->newest);
}

static bool ignore_change(struct archive_scan *scan, const struct change *c, struct slice head)
{
    (void)scan, (void)c, (void)head;
    return true;
}

static void plant_gap(struct sim *s)
{
    struct archive *a = &s->archive->archive;
    const struct archive_entry e = a->index.entries[sim_below(s, a->index.count)];
    if (e.last == e.after || e.last == archive_index_newest(&a->index)->last)
        return;
    char *path = archive_entry_path(&a->index, &e);
    const int rv = unlink(path);
    ASSERT(rv == 0);
    mem_free(path);
    reread(s->archive);
    if (archive_scan(a, &(struct archive_scan){e.after, e.last, .on_change = ignore_change}, NULL) != ERR_COMPACTED)
        sim_violation(s, "a planted gap of the revisions %lld to %lld is not found", (long long)e.after + 1,
                      (long long)e.last);
    s->gaps_found++;
}

static void await_run(struct sim *s)
{
    for (const uint64_t end = s->now_us + END_MS * MS;
         s->archive->is_running && s->now_us < end && s->violation[0] == '\0';)
        sim_run_until(s, s->now_us + 20 * MS);
}

static bool knows_a_member(struct sim *s, const struct store_client *client)
{
    const struct configuration *c = causes_committed(s);
    for (const struct member *m = c->members; m < c->members + c->count; m++)
        for (size_t i = 0; i < client->endpoint_count; i++)
            if (strcmp(m->client_address, client->endpoints[i]) == 0)
                return true;
    return false;
}

void store_archive_finish(struct sim *s)
{
    struct archive_sim *a = s->archive;
    a->is_ending = true;
    loop_timer_stop(&a->host->env.loop, &a->next);
    if (a->client != NULL && !knows_a_member(s, a->client)) { /* it would wait ten minutes for a base */
        close_client(&a->kill);
        sim_node_drain(a->host);
    }
    await_run(s);
    if (!a->is_running) {
        sim_run_until(s, s->now_us + 2000 * MS); /* after which a file is due without a change */
        run(&a->next);
        sim_node_drain(a->host);
        await_run(s);
    }
    if (a->is_running || a->has_failed)
        sim_violation(s, "the archiver does not finish after the faults ended: %s", a->append.failure.message);
    if (s->violation[0] != '\0')
        return;
    reread(a);
    compare_all(s);
    if (s->violation[0] == '\0')
        plant_gap(s);
}

void store_archive_release(struct sim *s)
{
    struct archive_sim *a = s->archive;
    a->is_ending = true;
    loop_timer_stop(&a->host->env.loop, &a->next);
    close_client(&a->kill);
    sim_node_drain(a->host);
    ASSERT(!a->is_running && heap_min(&a->host->loop.timers) == NULL);
    fake_disk_release(&a->host->disk);
    heap_release(&a->host->loop.timers);
    scratch_archive_remove(&a->archive);
    mem_free(a);
    s->archive = NULL;
}
