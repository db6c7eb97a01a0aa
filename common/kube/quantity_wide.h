/* Quantities beyond the range of int64, which CEL computes with. quantity.c implements it. */
#ifndef COMMON_KUBE_QUANTITY_WIDE_H
#define COMMON_KUBE_QUANTITY_WIDE_H

#include "common/kube/quantity.h"

#define QUANTITY_WIDE_NANO_MAX ((__int128)1000000000000000000 * 1000000000000000000 * 10) /* 10²⁸ units */

/* As quantity_parse, but only a value with a binary suffix is capped at 2⁶³-1, and others at the limit above. */
int quantity_parse_wide(struct slice text, struct quantity *ret, struct err *reterr);

#endif
