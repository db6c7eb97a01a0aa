/* Placed pods that are alike: of one namespace, with the same labels, asking the same of their neighbours, as the pods
 * of one template do. Whom a selector means is asked of a group once, and where its pods are stands side by side. */
#ifndef SCHEDULER_CYCLE_GROUPS_H
#define SCHEDULER_CYCLE_GROUPS_H

#include "common/base.h"
#include "scheduler/state/terms.h"

struct placed_pod;

/* Pods that are counted together. Each knows its seat, so that it goes without a search. */
struct crowd {
    uint32_t *slots; /* where each of them is */
    struct placed_pod **pods;
    size_t count, capacity, deleting; /* deleting: so many of them are on their way out */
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
    struct map all;      /* key → struct pod_group * */
    struct map labelled; /* "app=web" → a list of the groups with that label */
    struct map asking;   /* terms of groups, by a label that pods must have whom the term means; "": any */
};

void groups_release(struct groups *g);
/* The group of a pod with that tree, whose key is `key`; made when there is none. */
struct pod_group *groups_find(struct groups *g, const char *key, const struct json *tree);
void groups_drop_empty(struct groups *g, struct pod_group *group);

typedef void groups_each_fn(void *arg, const struct pod_group *group);
/* Groups whose labels the selector matches, of whatever namespace. */
void groups_matching(const struct groups *g, const struct selector *s, groups_each_fn *each, void *arg);
/* Terms of groups that may mean pods with these labels. */
typedef void groups_each_term_fn(void *arg, const struct pod_group *group, const struct pod_term *term);
void groups_asking_for(const struct groups *g, const struct json *labels, groups_each_term_fn *each, void *arg);

#endif
