/* explore BOUND [START]: visits every state within BOUND deviations of each starting point, and checks it.
 *
 * Without a deviation, messages and syncs happen in the order in which they arose. A deviation, at any step, is a
 * timeout, a crash, a write, a membership change, a transfer, a snapshot, cutting off or reconnecting a member, or
 * losing, repeating, delaying or advancing a message. Syncs are delayed and advanced too. */
#include "common/base.h"

#include "tests/explore/explore.h"

#include "common/mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#define PENDING_MAX 64
#define TERMS_MAX 16
#define BOUND_MAX 7
#define DEPTH_MAX 2000

struct cluster {
    uint32_t states[MEMBERS + 1];
    uint8_t committed[LOG_MAX], leaders[TERMS_MAX]; /* the term of each entry; the leader of each term */
    uint8_t commit, cut;                            /* cut: a bit for each member that is cut off */
    uint8_t delayed, count;                         /* the first `delayed` of `pending` wait for a deviation */
    struct input pending[PENDING_MAX];
};

enum move_kind { MOVE_END, MOVE_INPUT, MOVE_DELIVER, MOVE_LOSE, MOVE_REPEAT, MOVE_DELAY, MOVE_CUT };

struct move {
    enum move_kind kind;
    struct input input;
    unsigned at; /* of `pending` */
};

static struct {
    uint64_t *seen; /* hashes of states; the low bits are the most deviations that were left there */
    size_t count, capacity;
    struct move path[DEPTH_MAX];
    size_t depth, depth_max;
} search;

static void require(bool holds, const char *violation)
{
    static const char *const moves[] = {"", "", "", "lose: ", "repeat: ", "delay: "};
    if (holds)
        return;
    for (const struct move *m = search.path; m < search.path + search.depth; m++)
        if (m->kind == MOVE_CUT) {
            printf("member %u is cut off or reconnected\n", m->input.to);
        } else {
            fputs(moves[m->kind], stdout);
            input_print(m->input);
        }
    printf("VIOLATION %s\n", violation);
    exit(1);
}

/* --- invariants --- */

static bool has_stored(const struct cluster *c, unsigned id, const struct log_state *log, unsigned index)
{
    return id <= MEMBERS && member_view(c->states[id])->disk.entries[index].term == log->entries[index].term;
}

static void check_leader(struct cluster *c, uint8_t id, const struct member_view *v)
{
    const struct log_state *log = &v->memory;
    ASSERT(log->term < TERMS_MAX);
    require(c->leaders[log->term] == 0 || c->leaders[log->term] == id, "two leaders in one term");
    c->leaders[log->term] = id;
    require(c->committed[c->commit] > log->term || log->entries[c->commit].term == c->committed[c->commit],
            "a leader lacks a committed entry");
    for (unsigned other = 1; other <= IDS; other++)
        require(v->match[other] == 0 || has_stored(c, other, log, v->match[other]) ||
                    (other <= MEMBERS && member_view(c->states[other])->disk.term > log->term),
                "a leader's record of a member exceeds what that member stored");
}

static void check(struct cluster *c, uint8_t id)
{
    const struct member_view *v = member_view(c->states[id]);
    const struct log_state *log = &v->memory;
    for (unsigned i = 1; i <= v->commit; i++) {
        require(i > c->commit || c->committed[i] == log->entries[i].term, "two entries are committed at one index");
        c->committed[i] = log->entries[i].term;
    }
    if (v->commit > c->commit) {
        const unsigned voters = log->entries[log->last].roster.voters;
        int copies = 0;
        for (unsigned other = 1; other <= IDS; other++)
            copies += (voters >> other & 1) != 0 && has_stored(c, other, log, v->commit);
        require(copies > __builtin_popcount(voters) / 2, "an entry is committed, but not durable on a majority");
        c->commit = v->commit;
    }
    if (v->leads)
        check_leader(c, id, v);
}

/* --- moves --- */

static void push(struct cluster *c, struct input input)
{
    ASSERT(c->count < PENDING_MAX);
    c->pending[c->count++] = input;
}

static void drop(struct cluster *c, unsigned at)
{
    c->count--;
    if (at < c->delayed)
        c->delayed--;
    memmove(c->pending + at, c->pending + at + 1, (c->count - at) * sizeof *c->pending);
}

static void feed(struct cluster *c, struct input input)
{
    const bool restart = input.kind == INPUT_RESTART;
    const bool sync_pending = member_view(c->states[input.to])->unsynced && !restart && input.kind != INPUT_SYNC;
    const struct transition *t = member_step(c->states[input.to], input);
    require(t->violation == NULL, t->violation);
    c->states[input.to] = t->state;
    for (unsigned i = c->count; restart && i-- > 0;) /* R13: nothing of the earlier run arrives after this */
        if ((c->pending[i].kind == INPUT_SYNC ? c->pending[i].to : c->pending[i].other) == input.to)
            drop(c, i);
    for (uint8_t id = 1; restart && id <= MEMBERS; id++)
        if (id != input.to && member_view(c->states[id])->leads)
            feed(c, (struct input){.kind = INPUT_PEER_RESTARTED, .to = id, .other = input.to});
    for (size_t i = 0; i < t->count; i++)
        if ((c->cut & (1u << input.to | 1u << t->outputs[i].to)) == 0)
            push(c, t->outputs[i]);
    if (member_view(t->state)->unsynced && !sync_pending)
        push(c, (struct input){.kind = INPUT_SYNC, .to = input.to});
    check(c, input.to);
}

static void make(struct cluster *c, struct move m)
{
    require(search.depth < DEPTH_MAX, "messages cause each other without end");
    search.path[search.depth++] = m;
    search.depth_max = MAX(search.depth_max, search.depth);
    if (m.kind == MOVE_DELIVER || m.kind == MOVE_LOSE)
        drop(c, m.at);
    if (m.kind == MOVE_DELIVER || m.kind == MOVE_INPUT)
        feed(c, m.input);
    else if (m.kind == MOVE_REPEAT)
        push(c, m.input);
    else if (m.kind == MOVE_DELAY)
        c->delayed++;
    else if (m.kind == MOVE_CUT)
        c->cut ^= (uint8_t)(1u << m.input.to);
}

static struct move pending(const struct cluster *c, enum move_kind kind, unsigned at)
{
    return (struct move){kind, c->pending[at], at};
}

/* --- the search --- */

static uint64_t *slot_of(uint64_t hash)
{
    size_t at = (size_t)(hash >> 8) & (search.capacity - 1);
    while (search.seen[at] != 0 && (search.seen[at] ^ hash) > BOUND_MAX)
        at = (at + 1) & (search.capacity - 1);
    return &search.seen[at];
}

static void grow(void)
{
    uint64_t *old = search.seen;
    const size_t capacity = search.capacity;
    search.capacity = MAX(capacity * 2, (size_t)1 << 16);
    search.seen = mem_zalloc(search.capacity * sizeof *old);
    for (size_t i = 0; i < capacity; i++)
        if (old[i] != 0)
            *slot_of(old[i]) = old[i];
    mem_free(old);
}

static bool is_new(const struct cluster *c, unsigned left)
{
    const size_t size = offsetof(struct cluster, pending) + c->count * sizeof *c->pending;
    const uint64_t entry = (XXH3_64bits(c, size) & ~(uint64_t)BOUND_MAX) | left;
    if (search.count * 4 >= search.capacity * 3)
        grow();
    uint64_t *slot = slot_of(entry);
    if (*slot >= entry)
        return false;
    search.count += *slot == 0;
    *slot = entry;
    return true;
}

static void visit(const struct cluster *c, unsigned left);

static void attempt(const struct cluster *c, struct move m, unsigned left)
{
    struct cluster next = *c;
    make(&next, m);
    visit(&next, left);
    search.depth--;
}

#define INPUT(name, id, named)                                                                                         \
    {                                                                                                                  \
        .kind = MOVE_INPUT, .input = {.kind = (name), .to = (id), .other = (named) }                                   \
    }
#define CUT(id) {.kind = MOVE_CUT, .input.to = (id)}

static void deviate_member(const struct cluster *c, uint8_t id, unsigned left)
{
    const struct member_view *v = member_view(c->states[id]);
    const struct move moves[] = {INPUT(INPUT_TIMEOUT, id, 0), INPUT(INPUT_RESTART, id, 0), INPUT(INPUT_SNAPSHOT, id, 0),
                                 CUT(id)};
    for (size_t i = 0; i < ARRAY_LEN(moves) && v->memory.last + v->memory.entries[0].roster.voters > 0; i++)
        attempt(c, moves[i], left);
    if (!v->leads)
        return;
    attempt(c, (struct move)INPUT(INPUT_WRITE, id, 0), left);
    for (uint8_t kind = INPUT_TRANSFER; kind <= INPUT_REPLACE; kind++)
        for (uint16_t other = 1; other <= (kind < INPUT_REMOVE ? MEMBERS : IDS); other++)
            attempt(c, (struct move)INPUT(kind, id, other), left);
}

static void visit(const struct cluster *c, unsigned left)
{
    const unsigned next = c->delayed;
    if (!is_new(c, left))
        return;
    if (next < c->count)
        attempt(c, pending(c, MOVE_DELIVER, next), left);
    if (left-- == 0)
        return;
    for (unsigned i = 0; i < c->count; i++)
        attempt(c, pending(c, i == next ? MOVE_DELAY : MOVE_DELIVER, i), left);
    if (next < c->count && c->pending[next].kind == INPUT_MESSAGE) {
        attempt(c, pending(c, MOVE_LOSE, next), left);
        attempt(c, pending(c, MOVE_REPEAT, next), left);
    }
    for (uint8_t id = 1; id <= MEMBERS; id++)
        deviate_member(c, id, left);
}

/* --- starting points: each move is followed by all that it causes --- */

#define TIMEOUT(id) INPUT(INPUT_TIMEOUT, id, 0)
#define JOIN(id) INPUT(INPUT_ADD, 1, id), INPUT(INPUT_PROMOTE, 1, id)
#define ONE {{1}, 1 << 1}
#define THREE {{1, 2, 3}, 7 << 1}

static const struct start {
    const char *name;
    struct roster founders;
    uint8_t commit; /* proves that the moves had their effect */
    struct move moves[12];
} starts[] = {
    {"founded", THREE, 0, {{0}}},
    {"elected", THREE, 1, {TIMEOUT(1), TIMEOUT(1)}},
    {"growing", ONE, 2, {INPUT(INPUT_ADD, 1, 2)}},
    {"learner", ONE, 7, {INPUT(INPUT_ADD, 1, 5), JOIN(2), JOIN(3), INPUT(INPUT_TRANSFER, 1, 2)}},
    {"lagging",
     THREE,
     2,
     {TIMEOUT(1), TIMEOUT(1), CUT(3), INPUT(INPUT_WRITE, 1, 0), INPUT(INPUT_SNAPSHOT, 1, 0), CUT(3)}},
    {"deposed", ONE, 6, {JOIN(2), JOIN(3), CUT(1), INPUT(INPUT_REMOVE, 1, 3), TIMEOUT(3), TIMEOUT(2), CUT(1)}},
};

static void settle(struct cluster *c, struct move m)
{
    make(c, m);
    while (c->count > 0)
        make(c, pending(c, MOVE_DELIVER, 0));
}

static void explore(const struct start *start, unsigned bound)
{
    struct cluster c = {0};
    for (uint8_t id = 1; id <= MEMBERS; id++)
        c.states[id] = member_found(id, start->founders);
    for (uint8_t id = 1; id <= MEMBERS; id++)
        settle(&c, (struct move)INPUT(INPUT_RESTART, id, 0));
    for (const struct move *m = start->moves; m->kind != MOVE_END; m++)
        settle(&c, *m);
    require(c.commit == start->commit, "the starting point was not reached");
    visit(&c, bound);
    printf("%s: %zu states, up to %zu steps\n", start->name, search.count, search.depth_max);
}

int main(int argc, char **argv)
{
    const unsigned bound = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 0;
    size_t states = 0;
    for (size_t i = 0; i < ARRAY_LEN(starts) && bound > 0 && bound <= BOUND_MAX; i++) {
        if (argc > 2 && strcmp(argv[2], starts[i].name) != 0)
            continue;
        explore(&starts[i], bound);
        states += search.count;
        mem_free(search.seen);
        memset(&search, 0, sizeof search);
    }
    if (states == 0)
        fprintf(stderr, "usage: explore BOUND [START], with a BOUND from 1 to %d\n", BOUND_MAX);
    else
        printf("bound %u: %zu states of the cluster, %zu of a member, no violation\n", bound, states,
               member_state_count());
    return states == 0 ? 2 : 0;
}
