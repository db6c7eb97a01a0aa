/* Groups scheduled pods that have the same namespace, labels and affinity terms, such as the pods of one template.
 * The spread and affinity plugins match a selector once for each group, and read its pods' nodes from one array. */
#ifndef SCHEDULER_CYCLE_GROUPS_H
#define SCHEDULER_CYCLE_GROUPS_H

#include "common/base.h"
#include "scheduler/state/terms.h"

struct placed_pod;

/* Pods that are counted together. Each knows its position, so removal needs no search. */
struct crowd {
    uint32_t *slots; /* the node of each pod */
    struct placed_pod **pods;
    size_t count, capacity, deleting; /* deleting: the number of terminating pods */
};
enum { SEAT_GROUP, SEAT_OWNER, SEATS };
void crowd_join(struct crowd *c, struct placed_pod *p, unsigned seat);
void crowd_leave(struct crowd *c, struct placed_pod *p, unsigned seat);
void crowd_release(struct crowd *c);

struct pod_group {
    struct crowd crowd;
    char *key;
    struct json_doc *doc;
    const struct json *labels; /* in doc */
    struct slice namespace;    /* in doc */
    struct pod_terms terms;
};

/* Zero-initialised is empty. */
struct groups {
    struct map all;        /* key → struct pod_group * */
    struct map labelled;   /* "app=web" → a list of the groups with that label */
    struct map requesting; /* the groups' terms, by a label that the term requires; "": any */
};

void groups_release(struct groups *g);
/* The group for the pod with this tree and `key`. It is created if it does not exist. */
struct pod_group *groups_find(struct groups *g, const char *key, const struct json *tree);
void groups_drop_empty(struct groups *g, struct pod_group *group);

typedef void groups_each_fn(void *arg, const struct pod_group *group);
/* Visits the groups whose labels match the selector, in all namespaces. */
void groups_matching(const struct groups *g, const struct selector *s, groups_each_fn *each, void *arg);
/* Visits the groups' terms that may match pods with these labels. */
typedef void groups_each_term_fn(void *arg, const struct pod_group *group, const struct pod_term *term);
void groups_requesting(const struct groups *g, const struct json *labels, groups_each_term_fn *each, void *arg);

#endif
