/* Lists whose items are separated by one character, as in the values of flags. */
#ifndef COMMON_SEPARATED_H
#define COMMON_SEPARATED_H

#include "common/base.h"

static inline bool separated_has(struct slice list, char separator, struct slice item)
{
    while (list.size > 0)
        if (slice_equal(slice_cut(&list, separator), item))
            return true;
    return false;
}

#endif
