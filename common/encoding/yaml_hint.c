/* YAML takes a no-break space for a letter, so its own error is often about a later line. */
#include "common/base.h"
#include "common/encoding/yaml_hint.h"

#define NO_BREAK "\xc2\xa0"

static bool contains(struct slice line, const char *text)
{
    return memmem(line.data, line.size, text, strlen(text)) != NULL;
}

static bool has_false_space(struct slice line)
{
    while (line.size > 0 && (line.data[0] == ' ' || line.data[0] == '-'))
        line = slice_from(line, 1);
    line.size = slice_find(line, '#');

    return line.size > 0 &&
           (slice_has_prefix(line, SLICE(NO_BREAK)) || contains(line, ":" NO_BREAK) || contains(line, NO_BREAK ":"));
}

void yaml_hint(struct slice text, struct err *error)
{
    if (error == NULL || text.size == 0 || !contains(text, NO_BREAK))
        return;

    for (unsigned number = 1; text.size > 0; number++) {
        if (!has_false_space(slice_cut(&text, '\n')))
            continue;

        const struct err first = *error;
        (void)err_set(error, first.code,
                      "%.400s; line %u has a no-break space (U+00A0), which YAML does not take for a space",
                      first.message, number);
        return;
    }
}
