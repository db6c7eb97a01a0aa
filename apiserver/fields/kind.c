/* Lookups in the row of one kind. */
#include "common/base.h"

#include "apiserver/fields/kind.h"
#include "apiserver/fields/names.h"
#include "common/buf.h"

#include <ctype.h>

const struct kind *kinds_stored(const struct kind *k) { return k->stored_as == NULL ? k : k->stored_as; }

const struct subresource *kinds_subresource(const struct kind *k, struct slice name)
{
    for (const struct subresource *s = k->subresources; s != NULL && s->name != NULL; s++) {
        if (slice_is(name, s->name))
            return s;
    }
    return NULL;
}

bool kinds_has_verb(const char *verbs, const char *verb)
{
    struct slice rest = slice_str(verbs);
    while (rest.data != NULL) {
        if (slice_is(slice_cut(&rest, ','), verb))
            return true;
    }
    return false;
}

const char *kinds_api_version(const struct kind *k, char text[API_VERSION_MAX])
{
    const size_t group = strlen(k->group), version = strlen(k->version);
    ASSERT(group + version + 2 <= API_VERSION_MAX);
    char *at = mempcpy(text, k->group, group);
    if (group > 0)
        *at++ = '/';
    memcpy(at, k->version, version + 1);
    return text;
}

int kind_name_check(struct slice name, struct err *reterr)
{
    SCOPED(buf_release) struct buf lower = {0};
    struct err why;
    for (size_t i = 0; i < name.size; i++)
        buf_append_char(&lower, (char)tolower((unsigned char)name.data[i]));
    const int code = name_check_label1035(buf_slice(&lower), &why);
    return code == 0 ? 0 : err_set(reterr, code, "may have mixed case, but should otherwise match: %s", why.message);
}
