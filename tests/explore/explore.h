/* A systematic search of small clusters on the real consensus.c and libraft: see tests/sim/README.md.
 *
 * member.c gives each distinct state of one member a number, and runs each input on each state only once. cluster.c
 * combines such numbers, so that a step of the search is a table lookup. */
#ifndef TESTS_EXPLORE_EXPLORE_H
#define TESTS_EXPLORE_EXPLORE_H

#include "common/base.h"
#include "raftstore/consensus/consensus.h"

#define MEMBERS 4 /* that run, with the IDs from 1 */
#define IDS 6     /* the others can only be announced */
#define LOG_MAX 20
#define OUTPUTS_MAX 16
#define ELECTION_MS 300
#define HEARTBEAT_MS 100

/* A configuration. Its order matters to libraft. */
struct roster {
    uint8_t ids[IDS]; /* 0 after the last */
    uint8_t voters;   /* a bit for each ID */
};

struct log_entry {
    uint8_t term, kind;
    struct roster roster; /* that governs from here on */
};

/* Entries stay below the snapshot too, for the checks. Entry 0 has the founding configuration. */
struct log_state {
    uint8_t term, vote, snapshot, last;
    struct log_entry entries[LOG_MAX];
};

enum input_kind {
    INPUT_MESSAGE,
    INPUT_SYNC, /* all that was written becomes durable */
    INPUT_TIMEOUT,
    INPUT_RESTART,
    INPUT_PEER_RESTARTED,
    INPUT_WRITE,
    INPUT_SNAPSHOT,
    INPUT_TRANSFER,
    INPUT_ADD,
    INPUT_PROMOTE,
    INPUT_REMOVE,
    INPUT_REPLACE, /* a learner by the last ID, in one change */
};

struct input {
    uint8_t kind, to;
    uint16_t other;   /* the sender, or the member that a request names */
    uint32_t message; /* its number */
};

struct member_view {
    struct log_state memory, disk;
    uint8_t commit, match[IDS + 1];
    bool leads, unsynced;
};

struct transition {
    uint32_t state;
    const char *violation; /* or NULL */
    size_t count;
    struct input outputs[];
};

uint32_t member_found(uint8_t id, struct roster founders); /* a state that needs an INPUT_RESTART */
const struct transition *member_step(uint32_t state, struct input input);
const struct member_view *member_view(uint32_t state);
size_t member_state_count(void);
void input_print(struct input input);

/* fingerprint.c: appends all that decides its further behaviour, with times relative to its clock. */
void consensus_fingerprint(const struct consensus *c, struct buf *out);

#endif
