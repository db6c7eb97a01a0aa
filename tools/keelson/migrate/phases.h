/* Chooses the next step of a move from the masters' durable records. Pure.
 *
 *   KUBEADM ──▶ ENTER ──▶ JOIN ──▶ KEELSON ──▶ LEAVE ──▶ RETURN ──▶ KUBEADM
 *      ▲          │        │          ▲         │ ▲
 *      └─ RETREAT ◀┘       │          └─ STAY ◀─┘ │        downwards: after a failure
 *                          └──────────────────────┘
 *
 * The table is that of process/procedure.h, but each master records its place in it. Only the first master, on which
 * the move began, changes the phase: it writes its own record with a higher turn. A master refuses the steps of earlier
 * turns. While keelson runs, masters can leave the cluster. If the first one has, another takes its place (regroup.c).
 *
 * Invariants:
 * - ENTER and LEAVE start no API server, so they can be abandoned without copying data.
 * - They end only when every master has done every step, so the former API servers stay off, also after a boot. */
#ifndef TOOLS_KEELSON_MIGRATE_PHASES_H
#define TOOLS_KEELSON_MIGRATE_PHASES_H

#include "common/base.h"

#define MOVE_MASTERS_MAX 5

/* Records hold these numbers. */
enum move_phase {
    PHASE_KUBEADM,
    PHASE_ENTER,
    PHASE_RETREAT,
    PHASE_JOIN,
    PHASE_KEELSON,
    PHASE_LEAVE,
    PHASE_STAY,
    PHASE_RETURN,
    PHASES
};

enum move_action {
    MOVE_PREPARE = 1,
    MOVE_STOP_KUBE_API,
    MOVE_SAVE_ETCD,
    MOVE_STOP_ETCD,
    MOVE_IMPORT,
    MOVE_START_STORE,
    MOVE_START_KEELSON,
    MOVE_STOP_KEELSON,
    MOVE_EXPORT,
    MOVE_RESTORE_ETCD,
    MOVE_STOP_STORE,
    MOVE_START_OLD_ETCD,
    MOVE_START_NEW_ETCD,
    MOVE_START_KUBE_API,
    MOVE_TIDY,
    MOVE_UNINSTALL,
    MOVE_ACTIONS
};

/* All zero on a host that has never moved. */
struct move_record {
    char first[64]; /* the name of the first master */
    enum move_phase phase;
    int64_t turn;
    unsigned done; /* the number of the last step that this master has finished, from 1 */
};

/* What a run of the command knows of a master. */
struct move_view {
    struct move_record record;
    bool has_kube_api; /* kube-apiserver's manifest is in place */
    bool is_lost;      /* those two could not be read */
    bool has_failed;   /* in the current turn */
};

struct move_next {
    enum {
        NEXT_STEP,     /* `masters` do the step that gives them `record` */
        NEXT_PHASE,    /* the first master takes the phase of `record` */
        NEXT_REST,     /* one control plane runs on all masters */
        NEXT_STUCK,    /* a master needs a repair */
        NEXT_CONFLICT, /* `masters` have kube-apiserver's manifest, although keelson has the newest data */
    } kind;
    struct move_record record;
    unsigned masters; /* one bit for each */
};

struct move_next move_phase_next(const struct move_view *masters, size_t count); /* the first master comes first */
/* The phase with which a command starts. `goal` is PHASE_KUBEADM or PHASE_KEELSON. */
enum move_phase move_phase_towards(enum move_phase current, enum move_phase goal);

unsigned move_phase_length(enum move_phase c);
enum move_action move_phase_action(const struct move_record *step); /* `done` is from 1 to move_phase_length */
bool move_record_is_free(const struct move_record *r);    /* its master is in no move, and does not run keelson */
bool move_record_is_settled(const struct move_record *r); /* its master runs keelson, and has no step left */

enum move_admission { STEP_IS_DUE, STEP_IS_DONE, STEP_IS_STALE };
enum move_admission move_phase_admit(const struct move_record *own, const struct move_record *step);

#endif
