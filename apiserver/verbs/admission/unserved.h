/* What is stored and has no effect yet: whoever writes it is told, in a Warning header. Nothing is ignored in silence.
 * Pure. */
#ifndef APISERVER_UNSERVED_H
#define APISERVER_UNSERVED_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "common/base.h"
#include "common/encoding/json.h"

/* Notes in `notes` what of `object` has no effect; `old` (NULL: there was none): what it said already is not told
 * again. */
/* Where objects of this kind describe their pods; NULL: they do not, or nobody makes them. */
const char *unserved_pod_spec(const struct kind *k);

void unserved_note(const struct kind *k, const struct json *object, const struct json *old, struct strict *notes);

#endif
