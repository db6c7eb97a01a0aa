/* The rules and the encoding of a roster; roster.h has the contract. */
#include "common/base.h"

#include "raftstore/log/roster.h"

#define MARK_ADOPTED (1u << (MARK_BITS - 1))
#define HEAD_BYTES 13
#define SEEN_BYTES 12

uint32_t roster_new_mark(struct random *random, bool adopted)
{
    const uint32_t mark = MARK_RAN + 1 + (uint32_t)random_below(random, MARK_ADOPTED - MARK_RAN - 1);
    return adopted ? mark | MARK_ADOPTED : mark;
}

static size_t find(const struct roster *r, uint64_t member)
{
    size_t i = 0;
    while (i < r->seen_count && r->seen[i].member != member)
        i++;
    return i;
}

uint32_t roster_mark_of(const struct roster *r, uint64_t member)
{
    const size_t i = find(r, member);
    return i < r->seen_count ? r->seen[i].mark : MARK_NONE;
}

static size_t take_slot(struct roster *r, const struct configuration *current)
{
    if (r->seen_count < ARRAY_LEN(r->seen))
        return r->seen_count++;

    size_t i = 0;
    while (i + 1 < r->seen_count && configuration_member(current, r->seen[i].member) != NULL)
        i++;
    return i;
}

bool roster_see(struct roster *r, uint64_t member, uint32_t mark, const struct configuration *current)
{
    const size_t i = find(r, member);
    if (i == r->seen_count) {
        r->seen[take_slot(r, current)] = (struct roster_seen){member, MAX(mark, MARK_RAN)};
        return true;
    }

    /* Only an adopted log can be the one that ran without a mark. */
    if (r->seen[i].mark != MARK_RAN || (mark & MARK_ADOPTED) == 0)
        return false;
    r->seen[i].mark = mark;
    return true;
}

/* An adopted log is older than its mark, so another mark shows only that the roster was lost. */
static bool is_from_creation(uint32_t mark) { return mark > MARK_RAN && (mark & MARK_ADOPTED) == 0; }

static bool is_another_log(uint32_t mark, uint32_t expected)
{
    return is_from_creation(mark) && expected > MARK_RAN && mark != expected;
}

bool roster_contradicts(const struct roster *r, uint64_t member, uint32_t mark)
{
    return is_another_log(mark, roster_mark_of(r, member));
}

bool roster_proves_loss(const struct roster *r, uint32_t expected, bool has_entries)
{
    /* A log with entries may have run beside that peer before the peer was upgraded. */
    if (expected == MARK_RAN)
        return is_from_creation(r->mark) && !has_entries;
    return is_another_log(r->mark, expected);
}

struct configuration roster_readdress(const struct configuration *stored, const struct configuration *flags)
{
    struct configuration c = *stored;
    for (size_t i = 0; i < c.count; i++) {
        const struct member *m = configuration_member(flags, c.members[i].id);
        if (m != NULL)
            c.members[i] = *m;
    }
    return c;
}

void roster_encode(const struct roster *r, struct buf *out)
{
    buf_append_be64(out, r->member_id);
    buf_append_be32(out, r->mark);
    buf_append_char(out, (char)r->seen_count);
    for (size_t i = 0; i < r->seen_count; i++) {
        buf_append_be64(out, r->seen[i].member);
        buf_append_be32(out, r->seen[i].mark);
    }
    configuration_encode(&r->founders, out);
}

bool roster_decode(struct slice bytes, struct roster *ret)
{
    if (bytes.size < HEAD_BYTES)
        return false;
    const size_t count = (uint8_t)bytes.data[12], end = HEAD_BYTES + count * SEEN_BYTES;
    if (count > ARRAY_LEN(ret->seen) || bytes.size < end)
        return false;

    *ret = (struct roster){.member_id = be64_at(bytes.data), .mark = be32_at(bytes.data + 8), .seen_count = count};
    for (size_t i = 0; i < count; i++) {
        const char *at = bytes.data + HEAD_BYTES + i * SEEN_BYTES;
        ret->seen[i] = (struct roster_seen){be64_at(at), be32_at(at + 8)};
    }
    return configuration_decode(slice_from(bytes, end), &ret->founders, NULL) == 0;
}
