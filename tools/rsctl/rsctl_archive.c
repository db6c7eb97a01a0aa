/* rsctl archive: prints what an archive can restore, and verifies its files, also against the store. */
#include "common/base.h"
#include "tools/rsctl/rsctl_past.h"

#include <inttypes.h>
#include <stdlib.h>

#define SAMPLES_MAX 100000

/* --- comparisons with the store --- */

struct comparison {
    struct rsctl_call call;
    struct archive_state state;
    size_t differences;
};

/* The archive has a Lease as it was before its renewals. */
static bool is_same(const struct kv *stored, const struct kv *archived)
{
    return archived != NULL && stored->create_revision == archived->create_revision &&
           (change_key_is_renewed(stored->key) ||
            (stored->mod_revision == archived->mod_revision && stored->version == archived->version &&
             slice_equal(stored->value, archived->value)));
}

static void compare(struct rsctl *r, struct store_call *call)
{
    struct comparison *c = container_of(call, struct comparison, call.call);
    size_t count = 0;
    for (const struct kv *kv = call->range.kvs; kv < call->range.kvs + call->range.kv_count; kv++) {
        if (!change_key_is_archived(kv))
            continue;
        count++;
        if (is_same(kv, map_get(&c->state.versions, kv->key)))
            continue;
        c->differences++;
        buf_printf(&r->out, "DIFFERENT at revision %" PRId64 ": %.*s\n", c->state.revision, SLICE_ARGS(kv->key));
    }
    if (count == c->state.versions.size)
        return;
    c->differences++;
    buf_printf(&r->out, "DIFFERENT at revision %" PRId64 ": the store has %zu keys, and the archive %zu\n",
               c->state.revision, count, c->state.versions.size);
}

static int ascending(const void *a, const void *b)
{
    return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

/* Returns how many revisions above `floor` can be restored. Sets *ret to the one with that number, if it exists. */
static int64_t count_restorable(const struct archive_index *x, int64_t floor, int64_t number, int64_t *ret)
{
    struct archive_span s;
    int64_t count = 0;
    for (size_t at = 0; archive_span_next(x, &at, &s);) {
        const int64_t first = MAX(s.first, floor + 1), size = MAX(s.last - first + 1, (int64_t)0);
        if (number >= count && number < count + size)
            *ret = first + number - count;
        count += size;
    }
    return count;
}

static int compare_at(struct rsctl *r, const struct archive *a, const int64_t *revisions, size_t n)
{
    const struct kv_span all = {SLICE("\0"), SLICE("\0")};
    struct comparison c = {0};
    struct err why;
    int code = RSCTL_OK;
    for (size_t i = 0; code == RSCTL_OK && c.differences == 0 && i < n; i++) {
        if (archive_state_load(a, &all, revisions[i], &c.state, &why) != 0)
            return rsctl_complain(why.code, why.message);
        rsctl_call_init(&c.call, r, compare);
        store_range(rsctl_client(r), &c.call.call, &(struct kv_range){.span = all, .revision = revisions[i]},
                    r->flags.timeout_ms);
        code = rsctl_finish(&c.call);
    }
    archive_state_release(&c.state);
    if (code == RSCTL_OK && c.differences == 0)
        buf_printf(&r->out, "the keys equal the store's at %zu random revisions from %" PRId64 " to %" PRId64 "\n", n,
                   revisions[0], revisions[n - 1]);
    return c.differences > 0 ? RSCTL_ERROR : code;
}

static int compare_samples(struct rsctl *r, const struct archive *a, size_t n)
{
    struct rsctl_call status;
    int64_t unused;
    rsctl_call_init(&status, r, NULL);
    store_status(rsctl_client(r), &status.call, r->flags.timeout_ms);
    int code = rsctl_finish(&status);
    if (code != RSCTL_OK)
        return code;
    const int64_t floor = status.call.status.compact_revision, count = count_restorable(&a->index, floor, -1, &unused);
    if (count == 0)
        return rsctl_complain(ERR_COMPACTED, "the store has compacted all revisions that the archive can restore");
    int64_t *revisions = mem_zalloc(n * sizeof *revisions);
    for (size_t i = 0; i < n; i++)
        (void)count_restorable(&a->index, floor, (int64_t)(random_u64(&r->env->random) % (uint64_t)count),
                               &revisions[i]);
    qsort(revisions, n, sizeof *revisions, ascending);
    code = compare_at(r, a, revisions, n);
    mem_free(revisions);
    return code;
}

/* --- the command --- */

static size_t count_damaged(struct rsctl *r, const struct archive *a)
{
    size_t damaged = 0;
    for (size_t i = 0; i < a->index.count; i++) {
        struct err why;
        SCOPED_TEXT char *path = archive_entry_path(&a->index, &a->index.entries[i]);
        if (archive_file_check(path, &a->index.entries[i], &a->key, &why) != 0) {
            buf_printf(&r->out, "DAMAGED: %s\n", why.message);
            damaged++;
        }
    }
    buf_printf(&r->out, "%zu of %zu files are intact\n", a->index.count - damaged, a->index.count);
    return damaged;
}

int rsctl_archive(struct rsctl *r)
{
    const bool verifies = r->argument_count == 1 && strcmp(r->arguments[0], "verify") == 0;
    struct archive *a;
    if (!verifies && (r->argument_count != 1 || strcmp(r->arguments[0], "status") != 0))
        return rsctl_usage("archive requires status or verify");
    if (r->flags.samples < 0 || r->flags.samples > SAMPLES_MAX ||
        (r->flags.samples > 0 && (!verifies || r->is_offline)))
        return rsctl_usage("--samples must be at most %d, and needs verify and the store's --endpoints", SAMPLES_MAX);
    int code = rsctl_past_open(r, NULL, &a);
    if (code != RSCTL_OK || a == NULL)
        return code != RSCTL_OK
                   ? code
                   : rsctl_complain(ERR_NOT_FOUND, "there is no archive: give its directory with --archive");
    archive_steps_print(a, "", &r->out);
    const size_t gaps = archive_spans_print(&a->index, "", &r->out);
    if (a->index.total > a->index.count)
        buf_printf(&r->out, "%zu files belong to other timelines or clusters\n", a->index.total - a->index.count);
    if (!verifies)
        return RSCTL_OK;
    const size_t damaged = count_damaged(r, a);
    if (r->flags.samples > 0)
        code = compare_samples(r, a, (size_t)r->flags.samples);
    return code == RSCTL_OK && gaps + damaged > 0 ? RSCTL_ERROR : code;
}
