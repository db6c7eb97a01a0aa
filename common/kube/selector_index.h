/* A selector with its terms merged by key, so that a match costs one lookup for each key, however many terms there are.
 * The API server uses it for long selectors of lists and watches. Pure. */
#ifndef COMMON_KUBE_SELECTOR_INDEX_H
#define COMMON_KUBE_SELECTOR_INDEX_H

#include "common/kube/selector.h"

struct selector_index;

struct selector_index *selector_index_new(const struct selector *s); /* borrows the terms */
void selector_index_free(struct selector_index *x);                  /* accepts NULL */
size_t selector_index_keys(const struct selector_index *x);

/* The same result as selector_matches. */
bool selector_index_matches(const struct selector_index *x, struct slice (*get)(void *arg, struct slice key),
                            void *arg);
/* The same for an object with fewer labels than the selector has keys. `at` returns the value of a label, and its key. */
bool selector_index_matches_each(const struct selector_index *x, size_t count,
                                 struct slice (*at)(void *arg, size_t index, struct slice *ret_key), void *arg);

#endif
