/* keelson migrate on the first master, which leads all masters through the phases of phases.h. */
#ifndef TOOLS_KEELSON_MIGRATE_MIGRATE_H
#define TOOLS_KEELSON_MIGRATE_MIGRATE_H

#include "tools/keelson/remote/remote.h"
#include "tools/keelson/migrate/host.h"

#define MIGRATE_REFUSED ERR_INVALID /* the obstacles have been printed, and nothing was changed */

struct migration {
    bool yes, is_dry_run, accepts_changes;
    struct inventory_access access;

    struct move_host self;
    struct inventory_host hosts[MOVE_MASTERS_MAX]; /* this one comes first */
    struct move_view views[MOVE_MASTERS_MAX];
    size_t count;
    struct json *left; /* the names of `hosts`, if the store has confirmed them; otherwise NULL */
};

int migrate_take_over(struct migration *m, struct err *reterr);
int migrate_confirm(struct migration *m, struct err *reterr);
int migrate_back(struct migration *m, struct err *reterr);

/* --- lead.c --- */

/* Keeps other runs out, and reads the record. Unless the phase is PHASE_KUBEADM, also reads the plan and `hosts`.
 * With the `goal` PHASE_KUBEADM, those lack the masters that have left the cluster. */
int migration_open(struct migration *m, enum move_phase goal, struct err *reterr);
int migration_regroup(struct migration *m, struct err *reterr); /* tells all masters which ones are left */
int migration_reach(struct migration *m, struct err *reterr);   /* reads all `views` */
/* Prints the notes and refusals of all masters. `ret` gets their responses. */
int migration_survey(struct migration *m, const char *verb, const char *argument, struct json **ret,
                     struct err *reterr);
/* Runs steps until one control plane runs everywhere. It is an error if that is not the one of `goal`. */
int migration_lead(struct migration *m, enum move_phase goal, struct err *reterr);

#endif
