/* Turns a revision's events into changes, and encodes them; see change.h. */
#include "common/base.h"
#include "raftstore/archive/change.h"

#include <inttypes.h>

#include "common/encoding/json.h"
#include "common/env/clock.h"
#include "common/map.h"

#define LEASES "/registry/leases/"

enum { FLAG_DELETE = 1, FLAG_DELIBERATE = 2, FLAG_UNDO = 4, FLAG_DIFFERENCE = 8, FLAGS_END = 16 };

/* --- authors --- */

void author_print(const struct author *a, struct buf *out)
{
    struct slice user = slice_of(a->user.data, MIN(a->user.size, (size_t)AUTHOR_USER_BYTES_MAX));
    while (user.size > 0 && !json_utf8(user))
        user.size--;
    buf_append_str(out, "{\"time\":");
    buf_append_int(out, a->time_ms);
    buf_append_str(out, ",\"user\":");
    json_print_string(user, out);
    buf_append_str(out, a->is_deliberate ? "" : ",\"automatic\":true");
    buf_append_str(out, a->is_undo ? ",\"undo\":true}" : "}");
}

/* Any client of the store can write the key, so another value means no author. */
static struct author author_parse(struct slice text, struct arena *arena)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *v;
    struct author a = {0};
    if (json_parse(d, text, &v, NULL) == 0 && json_string_at(v, "user").size <= AUTHOR_USER_BYTES_MAX)
        a = (struct author){.time_ms = json_int_at(v, "time", 0),
                            .user = arena_slice(arena, json_string_at(v, "user")),
                            .is_deliberate = json_get(v, "user") != NULL && !json_bool_at(v, "automatic", false),
                            .is_undo = json_bool_at(v, "undo", false)};
    return a;
}

struct author_mark author_mark_of(const struct kv_range_result *found)
{
    if (found->kv_count == 0)
        return (struct author_mark){0};

    const struct kv *kv = &found->kvs[0];
    return (struct author_mark){kv->create_revision, (int64_t)(hash_bytes(kv->value) >> 1) ^ kv->mod_revision};
}

/* --- rules --- */

bool change_key_is_archived(const struct kv *kv)
{
    static const struct slice left_out[] = {
        SLICE("/registry/events/"),       SLICE("/registry/keelson.io/_decisions/"),
        SLICE("/registry/masterleases/"), SLICE("/registry/leasemarkers/"),
        SLICE("/registry/turns/"),
    };
    for (size_t i = 0; i < ARRAY_LEN(left_out); i++)
        if (slice_has_prefix(kv->key, left_out[i]))
            return false;
    return kv->lease == 0 && !slice_is(kv->key, AUTHOR_KEY) && !slice_is(kv->key, "keelson/reverse-tunnel") &&
           !slice_is(kv->key, "keelson/probe");
}

bool change_key_is_renewed(struct slice key) { return slice_has_prefix(key, SLICE(LEASES)); }

static struct json *lease_parse(struct json_doc *d, struct slice value, int64_t *ret_renewed_us)
{
    struct json *lease;
    if (json_parse(d, value, &lease, NULL) != 0 || json_type(json_get(lease, "spec")) != JSON_OBJECT ||
        json_type(json_get(lease, "metadata")) != JSON_OBJECT)
        return NULL;
    (void)time_parse(json_string_at(lease, "spec.renewTime"), ret_renewed_us); /* it may have none */
    (void)json_remove(json_get(lease, "spec"), "renewTime");
    (void)json_remove(json_get(lease, "metadata"), "managedFields");
    return lease;
}

/* Every update of an encrypted Lease counts as a renewal. */
static bool is_renewal(const struct kv_event *e, int64_t *ret_renewed_us)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int64_t former_us = 0;
    const struct json *now = lease_parse(d, e->kv.value, ret_renewed_us),
                      *before = lease_parse(d, e->prev.value, &former_us);
    if (*ret_renewed_us == former_us) /* another field has changed, at an unknown time */
        *ret_renewed_us = 0;

    return now == NULL || before == NULL || json_same(now, before);
}

/* A time beyond the limit is known to be wrong, but the right one may be anywhere since the last. */
static int64_t disorder_ms(const struct change_clock *c, int64_t time_ms)
{
    if (time_ms - CLOCK_TOLERANCE_MS > c->limit_ms)
        return time_ms - c->now_ms;
    return time_ms > 0 && time_ms < c->now_ms - CLOCK_TOLERANCE_MS ? c->now_ms - time_ms : 0;
}

static void clock_see(struct change_clock *c, int64_t time_ms)
{
    const bool is_wrong =
        time_ms > 0 && (time_ms < c->now_ms - CLOCKS_APART_MS || time_ms - CLOCKS_APART_MS > c->limit_ms);
    if (is_wrong && c->trusted_ms == 0)
        c->trusted_ms = c->now_ms;

    /* The time between two samples hides a part of a jump. The doubling also makes the error grow only a few times. */
    const int64_t seen_ms = MIN(disorder_ms(c, time_ms), (int64_t)CLOCKS_APART_MS);
    if (seen_ms > 0 && seen_ms + CLOCK_TOLERANCE_MS > c->error_ms)
        c->error_ms = 2 * seen_ms;
    c->now_ms = MIN(MAX(c->now_ms, time_ms), c->limit_ms);
}

int change_clock_check(const struct change_clock *c, struct err *reterr)
{
    if (c->error_ms == 0 || c->asked_ms == 0 || imaxabs(c->nearest_ms - c->asked_ms) > c->error_ms)
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "that time is ambiguous, because a clock has jumped or the masters' clocks differ: give a revision "
                   "instead");
}

/* The leaders renew their Leases about once a second on a master, which dates the writes that have no author. */
static bool skips_renewal(const struct kv_event *e, struct change_clock *clock)
{
    int64_t renewed_us = 0;
    if (e->is_delete || !e->has_prev || !change_key_is_renewed(e->kv.key))
        return false;
    const bool skips = is_renewal(e, &renewed_us);
    if (slice_is(e->kv.key, LEASES "kube-system/kube-controller-manager") ||
        slice_is(e->kv.key, LEASES "kube-system/kube-scheduler"))
        clock_see(clock, renewed_us / 1000);
    return skips;
}

/* A key that gets a lease leaves the archive, like one that is deleted. */
static bool change_of_event(const struct kv_event *e, const struct author *author, struct change *ret)
{
    const bool was = e->has_prev ? change_key_is_archived(&e->prev) : e->is_delete && change_key_is_archived(&e->kv);
    const bool is = !e->is_delete && change_key_is_archived(&e->kv);
    *ret = (struct change){.kv = is ? e->kv : (struct kv){.key = e->kv.key, .mod_revision = e->kv.mod_revision},
                           .author = *author,
                           .is_delete = !is};
    if (was && e->has_prev && (!is || author->is_deliberate))
        ret->previous = e->prev.value;
    if (was && is && !change_key_is_renewed(e->kv.key))
        ret->replaced = e->prev.value;
    return was || is;
}

size_t changes_of_revision(const struct kv_event *events, size_t n, struct change_clock *clock, struct arena *arena,
                           struct change **ret)
{
    struct author author = {0};
    size_t count = 0;
    for (size_t i = 0; i < n; i++)
        if (!events[i].is_delete && slice_is(events[i].kv.key, AUTHOR_KEY))
            author = author_parse(events[i].kv.value, arena);
    clock_see(clock, author.time_ms);
    *ret = arena_alloc(arena, (n + 1) * sizeof **ret);
    for (size_t i = 0; i < n; i++)
        count += !skips_renewal(&events[i], clock) && change_of_event(&events[i], &author, &(*ret)[count]);
    for (size_t i = 0; i < count; i++)
        (*ret)[i].author.time_ms = clock->now_ms;
    if (count > 0 && imaxabs(clock->now_ms - clock->asked_ms) < imaxabs(clock->nearest_ms - clock->asked_ms))
        clock->nearest_ms = clock->now_ms;
    return count;
}

/* --- records --- */

void change_pack(const struct change *c, struct buf *out)
{
    pack_uint(out, (c->is_delete ? FLAG_DELETE : 0u) | (c->author.is_deliberate ? FLAG_DELIBERATE : 0u) |
                       (c->author.is_undo ? FLAG_UNDO : 0u) | (c->is_difference ? FLAG_DIFFERENCE : 0u));
    pack_int(out, c->kv.mod_revision);
    pack_int(out, c->kv.create_revision);
    pack_int(out, c->kv.version);
    pack_int(out, c->author.time_ms);
    pack_bytes(out, c->author.user);
    pack_bytes(out, c->kv.key);
    pack_bytes(out, c->kv.value);
    pack_bytes(out, c->previous);
}

bool change_unpack(struct unpack *u, struct change *ret)
{
    const uint64_t flags = unpack_below(u, FLAGS_END);
    *ret = (struct change){
        .is_delete = (flags & FLAG_DELETE) != 0,
        .is_difference = (flags & FLAG_DIFFERENCE) != 0,
        .author = {.is_deliberate = (flags & FLAG_DELIBERATE) != 0, .is_undo = (flags & FLAG_UNDO) != 0}};
    struct kv *kv = &ret->kv;
    kv->mod_revision = unpack_int(u);
    kv->create_revision = unpack_int(u);
    kv->version = unpack_int(u);
    ret->author.time_ms = unpack_int(u);
    ret->author.user = unpack_bytes(u);
    kv->key = unpack_bytes(u);
    kv->value = unpack_bytes(u);
    ret->previous = unpack_bytes(u);
    if (u->bad || kv->key.size == 0 || kv->mod_revision < 1 || ret->author.time_ms < 0 ||
        ret->author.time_ms > CHANGE_TIME_MS_MAX || !json_utf8(ret->author.user))
        return false;
    return ret->is_delete ? kv->version == 0 && kv->value.size == 0
                          : kv->version > 0 && kv->create_revision > 0 && kv->create_revision <= kv->mod_revision;
}
