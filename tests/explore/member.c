/* One member: the real consensus, with a model of the driver and the disk around it. libraft's state cannot be copied,
 * so a state is rebuilt from the inputs since its last start. The tables last until the process exits. */
#include "common/base.h"

#include "tests/explore/explore.h"

#include "common/map.h"
#include "common/mem.h"
#include "raftstore/consensus/peer_wire.h"

#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

struct packet {
    struct message message;
    struct log_entry entries[LOG_MAX]; /* by index: those of an append, or all that a snapshot covers */
};

struct state {
    struct member_view view;
    uint32_t parent;
    struct input input; /* that led here from `parent` */
};

struct running {
    uint8_t id;
    uint64_t now_ms;
    struct consensus *consensus;
    struct member_view view;
    struct input held[OUTPUTS_MAX]; /* its messages; they wait while its term or vote is not durable */
    size_t held_count;
    const char *violation;
};

static struct {
    struct state **states;
    struct packet *packets;
    size_t state_count, state_capacity, packet_count, packet_capacity;
    struct map state_numbers, packet_numbers, transitions;
} tables;

/* The number of `key`, which is `next` if it is new. Releases `key`. */
static uint32_t number_of(struct map *numbers, struct buf *key, size_t next)
{
    const XXH128_hash_t hash = XXH3_128bits(key->data, key->size);
    const uintptr_t known = (uintptr_t)map_get(numbers, slice_of(&hash, sizeof hash));
    if (known == 0)
        map_put(numbers, slice_of(&hash, sizeof hash), (void *)(uintptr_t)(next + 1));
    buf_release(key);
    return (uint32_t)(known == 0 ? next : known - 1);
}

/* --- conversions --- */

static struct configuration configuration_of(struct roster roster)
{
    struct configuration c = {0};
    for (; c.count < IDS && roster.ids[c.count] != 0; c.count++) {
        c.members[c.count].id = roster.ids[c.count];
        c.members[c.count].voter = (roster.voters >> roster.ids[c.count] & 1) != 0;
    }
    return c;
}

static struct roster roster_of(const struct configuration *c)
{
    struct roster roster = {0};
    for (size_t i = 0; i < c->count; i++) {
        roster.ids[i] = (uint8_t)c->members[i].id;
        roster.voters |= (uint8_t)(c->members[i].voter << c->members[i].id);
    }
    return roster;
}

static void entries_make(const struct log_entry *from, size_t count, struct entry *to)
{
    for (size_t i = 0; i < count; i++) {
        struct buf data = {0};
        if (from[i].kind == ENTRY_CHANGE) {
            const struct configuration c = configuration_of(from[i].roster);
            configuration_encode(&c, &data);
        }
        to[i] = (struct entry){from[i].term, from[i].kind, bytes_new(buf_slice(&data))};
        buf_release(&data);
    }
}

static void entries_release(struct entry *entries, size_t count)
{
    for (size_t i = 0; i < count; i++)
        bytes_unref(entries[i].data);
}

static uint64_t change_index(const struct log_state *log, uint64_t index)
{
    while (index > 0 && log->entries[index].kind != ENTRY_CHANGE)
        index--;
    return index;
}

/* --- the driver --- */

static void hold(struct running *r, const struct message *m)
{
    struct packet p = {.message = *m};
    struct peer_message head = {.kind = PEER_CONSENSUS, .consensus = *m};
    struct buf key = {0};
    const uint64_t first = m->kind == MESSAGE_APPEND ? m->append.prev_index + 1 : 0;
    const uint64_t count = m->kind == MESSAGE_INSTALL_SNAPSHOT ? m->install_snapshot.last_index + 1 : m->entry_count;
    if (m->to > MEMBERS || r->held_count == OUTPUTS_MAX)
        return; /* lost */
    memcpy(p.entries + first, r->view.memory.entries + first, count * sizeof *p.entries);
    head.consensus.entry_count = 0;
    peer_message_encode(&head, &key);
    buf_append(&key, p.entries, sizeof p.entries);
    const uint32_t number = number_of(&tables.packet_numbers, &key, tables.packet_count);
    if (number == tables.packet_count) {
        ARRAY_GROW(tables.packets, tables.packet_count, tables.packet_capacity, 1024);
        tables.packets[tables.packet_count++] = p;
    }
    r->held[r->held_count++] = (struct input){INPUT_MESSAGE, (uint8_t)m->to, r->id, number};
}

static void carry_out(struct running *r, struct consensus_update *u)
{
    struct log_state *log = &r->view.memory;
    struct configuration c;
    if (u->stop != NULL)
        r->violation = mem_strdup(u->stop->message);
    if (u->hard_state) {
        log->term = (uint8_t)u->term;
        log->vote = (uint8_t)u->vote;
    }
    for (size_t i = 0; i < u->entry_count; i++) {
        const struct entry *e = &u->entries[i];
        const bool change = e->kind == ENTRY_CHANGE && configuration_decode(bytes_slice(e->data), &c, NULL) == 0;
        log->last = (uint8_t)(u->entries_index + i);
        ASSERT(log->last < LOG_MAX);
        memset(log->entries + log->last, 0, (size_t)(LOG_MAX - log->last) * sizeof *log->entries);
        log->entries[log->last] = (struct log_entry){(uint8_t)e->term, (uint8_t)e->kind,
                                                     change ? roster_of(&c) : log->entries[log->last - 1].roster};
    }
    entries_release(u->entries, u->entry_count);
    r->view.unsynced |= u->hard_state || u->entry_count > 0 || u->install;
    for (size_t i = 0; i < u->message_count; i++)
        hold(r, &u->messages[i]);
}

static int start(struct running *r, struct consensus_update *u)
{
    const struct log_state *log = &r->view.disk;
    struct entry entries[LOG_MAX];
    const struct consensus_start s = {.now_ms = 1000,
                                      .term = log->term,
                                      .vote = log->vote,
                                      .snapshot_index = log->snapshot,
                                      .snapshot_term = log->entries[log->snapshot].term,
                                      .configuration = configuration_of(log->entries[log->snapshot].roster),
                                      .configuration_index = change_index(log, log->snapshot),
                                      .first_index = log->snapshot + 1u,
                                      .entries = entries,
                                      .entry_count = (size_t)(log->last - log->snapshot)};
    r->now_ms = s.now_ms;
    r->view.memory = *log;
    r->consensus = consensus_new(
        &(struct consensus_options){.id = r->id, .election_timeout_ms = ELECTION_MS, .heartbeat_ms = HEARTBEAT_MS});
    entries_make(log->entries + s.first_index, s.entry_count, entries);
    const int rv = consensus_start(r->consensus, &s, u, NULL);
    entries_release(entries, s.entry_count);
    return rv;
}

static int receive(struct running *r, struct input input, struct consensus_update *u)
{
    const struct packet *p = &tables.packets[input.message];
    struct message m = p->message;
    struct entry entries[LOG_MAX];
    m.from = input.other;
    m.to = r->id;
    m.entries = entries;
    if (m.kind == MESSAGE_INSTALL_SNAPSHOT &&
        (consensus_installing(r->consensus) || m.install_snapshot.last_index <= r->view.memory.snapshot))
        return 0; /* as driver_snapshot.c ignores it */
    if (m.kind == MESSAGE_APPEND)
        entries_make(p->entries + m.append.prev_index + 1, m.entry_count, entries);
    const int rv = consensus_receive(r->consensus, r->now_ms, &m, u);
    if (m.kind == MESSAGE_APPEND)
        entries_release(entries, m.entry_count);
    if (u->install) {
        memcpy(r->view.memory.entries, p->entries, sizeof p->entries);
        r->view.memory.last = r->view.memory.snapshot = (uint8_t)u->install_index;
    }
    return rv;
}

static int sync_disk(struct running *r, struct consensus_update *u)
{
    const struct log_state *log = &r->view.memory;
    r->view.disk = *log;
    r->view.unsynced = false;
    if (!consensus_installing(r->consensus))
        return consensus_persisted(r->consensus, r->now_ms, log->last, u);
    const struct configuration c = configuration_of(log->entries[log->last].roster);
    return consensus_installed(r->consensus, r->now_ms, log->last, log->entries[log->last].term, &c,
                               change_index(log, log->last), u);
}

static int take_snapshot(struct running *r, struct consensus_update *u)
{
    struct log_state *log = &r->view.memory;
    const uint64_t index = consensus_commit_index(r->consensus);
    if (r->view.unsynced || index <= log->snapshot)
        return 0;
    const struct configuration c = configuration_of(log->entries[index].roster);
    log->snapshot = r->view.disk.snapshot = (uint8_t)index;
    return consensus_snapshot_taken(r->consensus, r->now_ms, index, 0, &c, change_index(log, index), u);
}

static bool derive(struct configuration *c, struct input input)
{
    const struct member *named = configuration_member(c, input.other);
    struct member added = {
        .id = input.kind == INPUT_ADD ? input.other : IDS, .replaces = input.other, .peer_address = "host:1"};
    switch (input.kind) {
    case INPUT_ADD: return named == NULL && member_add(c, &added, NULL) == 0;
    case INPUT_PROMOTE: return member_promote(c, input.other, true, NULL) == 0;
    case INPUT_REMOVE: return member_remove(c, input.other, NULL) == 0;
    case INPUT_REPLACE: return named != NULL && !named->voter && member_add(c, &added, NULL) == 0;
    default: return true;
    }
}

static void submit(struct running *r, struct input input, struct consensus_update *u)
{
    struct configuration c = *consensus_newest(r->consensus, NULL);
    struct entry e;
    if (!derive(&c, input))
        return;
    entries_make(&(struct log_entry){r->view.memory.term, input.kind == INPUT_WRITE ? ENTRY_COMMAND : ENTRY_CHANGE,
                                     roster_of(&c)},
                 1, &e);
    (void)consensus_submit(r->consensus, r->now_ms, &e, 1, u); /* a refusal changes nothing */
    entries_release(&e, 1);
}

/* Returns how many of r->held have left. */
static size_t run(struct running *r, struct input input)
{
    struct consensus_update u = {0};
    int rv = 0;
    switch (input.kind) {
    case INPUT_MESSAGE: rv = receive(r, input, &u); break;
    case INPUT_SYNC: rv = sync_disk(r, &u); break;
    case INPUT_TIMEOUT:
        r->now_ms = consensus_next_timeout_ms(r->consensus);
        rv = consensus_tick(r->consensus, r->now_ms, &u);
        break;
    case INPUT_RESTART: rv = start(r, &u); break;
    case INPUT_PEER_RESTARTED: rv = consensus_restarted(r->consensus, r->now_ms, input.other, &u); break;
    case INPUT_SNAPSHOT: rv = take_snapshot(r, &u); break;
    case INPUT_TRANSFER: (void)consensus_transfer(r->consensus, r->now_ms, input.other, &u); break;
    default: submit(r, input, &u);
    }
    if (rv != 0)
        r->violation = "a member refuses an input as inconsistent";
    carry_out(r, &u);
    const bool waits = r->view.memory.term != r->view.disk.term || r->view.memory.vote != r->view.disk.vote;
    const size_t sent = waits ? 0 : r->held_count;
    r->held_count -= sent;
    return sent;
}

/* --- states --- */

static size_t replay(struct running *r, uint32_t state, struct input input)
{
    const struct state *s = tables.states[state];
    if (input.kind == INPUT_RESTART)
        r->view.disk = s->view.disk;
    else
        (void)replay(r, s->parent, s->input);
    return run(r, input);
}

static uint32_t add_state(const struct state *s)
{
    ARRAY_GROW(tables.states, tables.state_count, tables.state_capacity, 1024);
    tables.states[tables.state_count] = NEW(struct state);
    *tables.states[tables.state_count] = *s;
    return (uint32_t)tables.state_count++;
}

static uint32_t observe(struct running *r, uint32_t parent, struct input input)
{
    const struct configuration newest = configuration_of(r->view.memory.entries[r->view.memory.last].roster);
    struct buf key = {0};
    if (r->violation == NULL && !consensus_installing(r->consensus) && !consensus_core_has(r->consensus, &newest))
        r->violation = "libraft's configuration is not the newest in the log";
    r->view.leads = consensus_role(r->consensus) == ROLE_LEADER;
    r->view.commit = (uint8_t)consensus_commit_index(r->consensus);
    for (uint64_t id = 1; id <= IDS; id++)
        r->view.match[id] = (uint8_t)consensus_match(r->consensus, id);
    buf_append(&key, &r->id, 1);
    buf_append(&key, &r->view, sizeof r->view);
    consensus_fingerprint(r->consensus, &key);
    buf_append(&key, r->held, r->held_count * sizeof *r->held);
    const uint32_t number = number_of(&tables.state_numbers, &key, tables.state_count);
    return number < tables.state_count ? number : add_state(&(struct state){r->view, parent, input});
}

uint32_t member_found(uint8_t id, struct roster founders)
{
    struct state s = {0};
    if ((founders.voters >> id & 1) != 0)
        s.view.disk.entries[0].roster = founders;
    return add_state(&s);
}

const struct transition *member_step(uint32_t state, struct input input)
{
    const struct {
        uint32_t state;
        struct input input;
    } key = {state, input};
    struct transition *t = map_get(&tables.transitions, slice_of(&key, sizeof key));
    if (t != NULL)
        return t;
    struct running r = {.id = input.to};
    const size_t sent = replay(&r, state, input);
    t = mem_alloc(sizeof *t + sent * sizeof *t->outputs);
    t->state = observe(&r, state, input);
    t->violation = r.violation;
    t->count = sent;
    memcpy(t->outputs, r.held, sent * sizeof *t->outputs);
    consensus_free(r.consensus);
    map_put(&tables.transitions, slice_of(&key, sizeof key), t);
    return t;
}

const struct member_view *member_view(uint32_t state) { return &tables.states[state]->view; }
size_t member_state_count(void) { return tables.state_count; }

void input_print(struct input input)
{
    static const char *const inputs[] = {"message from", "sync",        "timeout", "restart", "restart of", "write",
                                         "snapshot",     "transfer to", "add",     "promote", "remove",     "replace"};
    static const char *const messages[] = {"",         "vote request", "vote result", "append", "append result",
                                           "snapshot", "timeout now"};
    printf("member %u: %s %.0u", input.to, inputs[input.kind], input.other);
    if (input.kind == INPUT_MESSAGE) {
        const struct message *m = &tables.packets[input.message].message;
        printf(": %s, term %" PRIu64 ", %zu entries", messages[m->kind], m->append.term, m->entry_count);
    }
    putchar('\n');
}
