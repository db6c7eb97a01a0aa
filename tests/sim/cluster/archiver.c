/* Runs the archive's task as the supervisor does. The files are real, in memory. */
#include "common/base.h"

#include "tests/sim/cluster/archiver.h"

#include "raftstore/archive.h"
#include "tests/sim/cluster/commits.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/synced_files.h"
#include "tests/sim/cluster/timeline.h"

#include <sys/stat.h>

#define PERIOD_US (10 * SECOND)
#define CHECKS_PER_SPAN 4
#define INVARIANT "the archive equals the history"

struct archiver {
    struct process *process;
    struct archive archive;
    struct archive_append append;
};

static struct {
    int64_t revision;
    size_t gaps;
} reported[MASTERS_MAX];

static const char *directory_of(const struct host *h) { return TEXT("%s/%s", world.run->directory, h->name); }

static void read_index(const struct host *h, struct archive *a)
{
    archive_index_release(&a->index);
    const int rv = archive_index_read(directory_of(h), CLUSTER_ID, &a->index, NULL);
    ASSERT(rv == 0);
    archive_index_measure(&a->index);
}

void archiver_lose_power(struct host *h)
{
    if (h->processes[PROGRAM_ARCHIVER] == NULL)
        return;

    synced_files_lose_power(directory_of(h));
    archiver_check(h);
}

/* --- the task --- */

static void append(void *archiver);

static struct archiver *archiver_of(struct archive_append *a) { return container_of(a, struct archiver, append); }

static int publish(struct archive_append *a, const struct archive_entry *e, const char *from, const char *to,
                   struct err *reterr)
{
    const int rv = synced_files_rename(from, to, reterr);
    if (rv == 0 && e->last > reported[archiver_of(a)->process->host->index].revision)
        reported[archiver_of(a)->process->host->index].revision = e->last;
    return rv;
}

static void on_gap(struct archive_append *a, UNUSED int64_t first, UNUSED int64_t last)
{
    reported[archiver_of(a)->process->host->index].gaps++;
}

static void rest(void *archiver) { process_later(((struct archiver *)archiver)->process, PERIOD_US, append, archiver); }

static void on_done(struct archive_append *a)
{
    if (a->failure.code != 0)
        log_warn(a->env->log, "cannot append to the archive", "why=\"%s\"", err_text(a->failure.code));
    store_client_close(a->client, rest, archiver_of(a));
}

static void append(void *archiver)
{
    struct archiver *a = archiver;
    read_index(a->process->host, &a->archive);
    a->append = (struct archive_append){
        .env = &a->process->node->env,
        .client = program_store_client(a->process),
        .archive = &a->archive,
        .cluster = CLUSTER_ID,
        .head = SLICE("{}"),
        .limits = {.keep_ms = 20 * MINUTE / MS, .bytes_max = UINT64_MAX},
        .room_bytes = a->process->host->full_disks > 0 ? 0 : UINT64_MAX,
        .publish = publish,
        .on_gap = on_gap,
        .done = on_done,
    };
    archive_append_start(&a->append);
}

void archiver_start(struct process *p)
{
    struct archiver *a = LASTING(struct archiver);
    a->process = p;
    (void)mkdir(directory_of(p->host), 0700); /* it exists after a restart */
    rest(a);
}

/* --- checks --- */

bool archiver_has_reached(const struct host *h, int64_t revision) { return reported[h->index].revision >= revision; }

static void compare(const struct host *h, const struct archive *a, struct archive_state *state, int64_t revision)
{
    struct err why;
    if (archive_state_load(a, &(struct kv_span){SLICE("\0"), SLICE("\0")}, revision, state, &why) != 0)
        timeline_violation(INVARIANT, "", "%s", why.message);

    uint64_t sum = 0;
    const struct map_entry *e;
    for (size_t i = 0; (e = map_next(&state->versions, &i)) != NULL;)
        sum += commits_hash(e->value);
    if (sum != commits_archived_sum(revision))
        timeline_violation(INVARIANT, "", "that of %s differs at revision %lld", h->name, (long long)revision);
}

void archiver_check(const struct host *h)
{
    struct archive a = {0};
    struct archive_state state = {0};
    struct archive_span span = {0};
    size_t spans = 0;
    read_index(h, &a);

    for (size_t at = 0; archive_span_next(&a.index, &at, &span); spans++)
        for (int64_t i = 0; i <= CHECKS_PER_SPAN; i++)
            compare(h, &a, &state, span.first + (span.last - span.first) * i / CHECKS_PER_SPAN);

    const struct archive_entry *newest = archive_index_newest(&a.index);
    if ((newest == NULL ? 0 : newest->last) < reported[h->index].revision || spans > reported[h->index].gaps + 1)
        timeline_violation(INVARIANT, "", "that of %s has lost revisions", h->name);

    archive_state_release(&state);
    archive_index_release(&a.index);
}
