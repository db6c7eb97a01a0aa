/* Parses and matches the pod affinity and anti-affinity terms of a pod, for the scheduler's plugins. */
#ifndef SCHEDULER_STATE_TERMS_H
#define SCHEDULER_STATE_TERMS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/selector.h"
#include "common/map.h"
#include "common/work_budget.h"

/* One term: a selector of pods, their namespaces, and a topology key. */
struct pod_term {
    bool apart;       /* anti-affinity */
    int32_t weight;   /* for a preferred term; 0: required */
    struct slice key; /* topologyKey */
    bool nobody;      /* it selects no pods */
    struct selector pods;
    struct slice own_namespace;    /* where the pod with the term is */
    const struct json *namespaces; /* names; NULL or empty: none */
    bool selects_namespaces;
    struct selector of_namespaces; /* matched besides the names */
};

struct pod_terms {
    struct pod_term *all;
    size_t count;
};

/* The result points into `tree`. */
struct pod_terms pod_terms_read(const struct json *tree);
void pod_terms_release(struct pod_terms *t);
/* `namespaces`: name → struct object * of the Namespaces; NULL: none is known. */
bool pod_term_matches(const struct pod_term *t, const struct map *namespaces, struct slice namespace,
                      const struct json *labels);

bool pod_term_crosses_namespaces(const struct pod_term *t);

/* The work of one match, in the units of a budget. */
static inline size_t pod_selector_work(const struct selector *s) { return 16 + 24 * s->count; }
size_t pod_term_work(const struct pod_term *t);

/* Returns the LabelSelector plus the pod's own values of `keys`, as matchLabelKeys defines it. */
const struct json *selector_with_own(const struct json *selector, const struct json *keys, const struct json *labels,
                                     struct json_doc *d);

#endif
