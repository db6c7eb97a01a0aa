/* Parses image references as container runtimes do, for pod defaults: [host[:port]/]path[:tag][@digest]. */
#include "common/base.h"

#include "apiserver/kinds/shared/types.h"

#include <ctype.h>

#define TAG_MAX 128
#define REPOSITORY_MAX 255

/* Lower-case letters and digits, separated by one '.', one or two '_', or any number of '-'. */
static bool is_path_part(struct slice s)
{
    size_t i = 0;
    while (i < s.size) {
        size_t begin = i;
        while (i < s.size && (islower((unsigned char)s.data[i]) || isdigit((unsigned char)s.data[i])))
            i++;
        if (i == begin)
            return false;
        if (i == s.size)
            return true;
        char separator = s.data[i];
        size_t most = separator == '.' ? 1 : separator == '_' ? 2 : separator == '-' ? s.size : 0, n = 0;
        for (; i < s.size && s.data[i] == separator; i++)
            n++;
        if (n > most || i == s.size)
            return false;
    }
    return false;
}

static bool is_host(struct slice s)
{
    struct slice port = s, rest = slice_cut(&port, ':');
    for (size_t i = 0; i < port.size; i++)
        if (!isdigit((unsigned char)port.data[i]))
            return false;
    while (rest.data != NULL) {
        struct slice word = slice_cut(&rest, '.');
        for (size_t i = 0; i < word.size; i++)
            if (!isalnum((unsigned char)word.data[i]) && (word.data[i] != '-' || i == 0 || i + 1 == word.size))
                return false;
        if (word.size == 0)
            return false;
    }
    return port.data == NULL || port.size > 0;
}

/* The first component is a host if it has capitals, a dot or a port. Otherwise it is a path in the default registry. */
static bool begins_with_host(struct slice first)
{
    for (size_t i = 0; i < first.size; i++)
        if (isupper((unsigned char)first.data[i]) || first.data[i] == '.' || first.data[i] == ':')
            return true;
    return slice_is(first, "localhost");
}

static bool is_tag(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (!isalnum((unsigned char)s.data[i]) && s.data[i] != '_' &&
            (i == 0 || (s.data[i] != '.' && s.data[i] != '-')))
            return false;
    return s.size > 0 && s.size <= TAG_MAX;
}

bool image_is_latest(struct slice image)
{
    struct slice digest = image, name = slice_cut(&digest, '@'), rest = name, first = slice_cut(&rest, '/');
    if (rest.data != NULL && begins_with_host(first)) {
        if (!is_host(first))
            return false;
        name = rest;
    }
    if (slice_find(name, ':') > REPOSITORY_MAX)
        return false;
    for (struct slice part; name.data != NULL;) {
        part = slice_cut(&name, '/');
        struct slice tag = part, word = name.data == NULL ? slice_cut(&tag, ':') : part;
        if (!is_path_part(word))
            return false;
        if (name.data == NULL && tag.data != NULL)
            return is_tag(tag) && slice_is(tag, "latest");
    }
    return digest.data == NULL;
}
