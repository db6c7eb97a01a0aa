/* The settings of the admission plugin DefaultTolerationSeconds. */
#ifndef APISERVER_DEFAULT_TOLERATIONS_H
#define APISERVER_DEFAULT_TOLERATIONS_H

#include "common/base.h"

#define TOLERATION_SECONDS 300

struct default_tolerations {
    int64_t not_ready_s, unreachable_s;
};

#endif
