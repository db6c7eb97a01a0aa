/* The histories of `cluster-sim --undo`: an application, a mistake, and the real keelson undo. */
#ifndef TESTS_SIM_CLUSTER_UNDO_H
#define TESTS_SIM_CLUSTER_UNDO_H

#include "tests/sim/cluster/objects.h"

#define SHOP "/api/v1/namespaces/shop"
#define SHOP_APPS "/apis/apps/v1/namespaces/shop"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

/* --- undo_history.c --- */

void undo_script_draw(struct script *s, uint64_t seed);
void undo_history_run(void);
bool undo_report_reach(const struct outcome *sums); /* false: some outcome has never occurred */

/* --- undo_users.c --- */

struct mistake {
    const char *kind, *name; /* of the one object that it has changed; NULL: there are several */
    bool is_in_shop;         /* all of it */
    bool is_shared;          /* Bob works in what it has created, so --force would delete his objects */
};

void application_create(void); /* and starts its operator */
void application_roll(void);   /* leaves some rollouts unfinished */
bool application_is_ready(void);
struct mistake mistake_make(void); /* as Ann */

void gitops_set(bool is_running); /* it creates the application's missing objects */
void bob_start(bool works_in_shop);
void bob_stop(void);

/* --- undo_judge.c: it reads the store's commits, and shares no code with the undo --- */

void undo_judge_remember(void); /* the state before the mistake */
void undo_judge_write(const struct object_write *w);
uint64_t undo_judge_writes(void); /* of the undo so far */
int64_t undo_judge_mistake(void); /* the revision of its first change */

struct unnamed {
    const struct record *record; /* NULL: there is none */
    const char *what;
};

/* A difference to the remembered state that `report` does not name. An empty report also promises the same pods. */
struct unnamed undo_judge_unnamed(const char *report);

#endif
