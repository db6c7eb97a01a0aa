/* Prints a finite number as Go does: with the fewest digits that read back as the same number. */
#ifndef COMMON_ENCODING_GO_FLOAT_H
#define COMMON_ENCODING_GO_FLOAT_H

#include "common/buf.h"

void go_float(double value, struct buf *out); /* as encoding/json: 100000000, 1e+21, 1e-7 */
/* As strconv's format 'g': 1e+08, 1e-07. `bits` is 32 or 64. */
void go_float_general(double value, int bits, struct buf *out);

#endif
