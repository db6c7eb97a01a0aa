/* Extends a record of early removals; see early_removals.h. */
#include "common/base.h"
#include "common/kube/early_removals.h"

#include "common/encoding/json.h"

void early_removals_add(struct buf *content, int64_t now_s, const char *text)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL, *entry = json_new_object(d);
    if (json_parse(d, buf_slice(content), &list, NULL) != 0 || json_type(list) != JSON_ARRAY)
        list = json_new_array(d);

    json_set_int(d, entry, "time", now_s);
    json_set_str(d, entry, "text", text);
    json_append(list, entry);
    while (json_size(list) > EARLY_REMOVALS_MAX)
        json_remove_element(list, 0);

    buf_reset(content);
    json_print(list, content);
}
