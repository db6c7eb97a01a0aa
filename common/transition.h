/* The transitions of state machines. A callback that runs twice or too late stops the process here, before it can use
 * what an earlier state has freed. */
#ifndef COMMON_TRANSITION_H
#define COMMON_TRANSITION_H

#include "common/base.h"

#define STATE_BITS_(a, b, c, d, e, f, ...) (1u << (a) | 1u << (b) | 1u << (c) | 1u << (d) | 1u << (e) | 1u << (f))
/* A set of one to six values of an enum, each below 32. */
#define FROM(first, ...) STATE_BITS_(first, ##__VA_ARGS__, first, first, first, first, first, first)

/* TRANSITION(link->state, FROM(LINK_DIALLING), LINK_UP). A transition that the line before it guards, or that is allowed
 * in every state, is a plain assignment. */
#define TRANSITION(state, from, to)                                                                                    \
    do {                                                                                                               \
        if (((from) >> (state) & 1u) == 0)                                                                             \
            PANIC("assertion failed: %s cannot change from %d to %s", #state, (int)(state), #to);                      \
        (state) = (to);                                                                                                \
    } while (0)

#endif
