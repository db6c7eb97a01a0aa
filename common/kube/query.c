/* Query parameters; see query.h. */
#include "common/base.h"

#include "common/env/http.h"
#include "common/kube/query.h"

#include <strings.h>

bool query_bool(struct slice query, const char *name)
{
    struct buf scratch = {0};
    struct slice value;
    const bool is_true = http_query_get(query, name, &scratch, &value) && !slice_is(value, "0") &&
                         !(value.size == 5 && strncasecmp(value.data, "false", 5) == 0);
    buf_release(&scratch);
    return is_true;
}
