/* Query parameters; see query.h. */
#include "common/base.h"

#include "common/env/http.h"
#include "common/kube/query.h"

#include <strings.h>

bool query_bool(struct slice query, const char *name)
{
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice value;
    return http_query_get(query, name, &scratch, &value) && !slice_is(value, "0") &&
           !(value.size == 5 && strncasecmp(value.data, "false", 5) == 0);
}
