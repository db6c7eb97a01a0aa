/* Records the command that is changing this host; see unfinished.h. */
#include "common/base.h"
#include "tools/keelson/state/unfinished.h"

#include "tools/keelson/state/files.h"

int unfinished_begin(const struct cluster *c, const char *arguments, struct err *reterr)
{
    return state_write_public(c, UNFINISHED_FILE, slice_str(arguments), reterr);
}

void unfinished_end(const struct cluster *c) { state_remove(c, UNFINISHED_FILE); }

bool unfinished_read(const struct cluster *c, struct buf *out)
{
    const size_t before = out->size;
    return state_read(c, UNFINISHED_FILE, out) && out->size > before;
}

bool unfinished_is(const struct cluster *c, const char *command)
{
    SCOPED(buf_release) struct buf text = {0};
    const bool found = unfinished_read(c, &text);
    struct slice rest = buf_slice(&text);
    return found && slice_is(slice_cut(&rest, ' '), command);
}

int unfinished_refuse(const struct cluster *c, const char *command, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    return unfinished_read(c, &text) && !unfinished_is(c, command)
               ? err_set(reterr, ERR_CONFLICT, "an earlier command has not finished on this host: run keelson %s first",
                         text.data)
               : 0;
}

void unfinished_changes(const struct cluster *c, void (*see)(void *arg, const char *arguments), void *arg)
{
    static const char *const files[] = {UNFINISHED_UPGRADE, UNFINISHED_APPLY};
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        SCOPED(buf_release) struct buf text = {0};
        if (state_read(c, files[i], &text) && text.size > 0) {
            text.data[strcspn(text.data, "\n")] = '\0';
            see(arg, text.data);
        }
    }
}

void unfinished_append(struct buf *out, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._:-";
    const bool quoted = word[strspn(word, plain)] != '\0';
    buf_append_str(out, quoted ? " '" : " ");
    for (const char *at = word; *at != '\0'; at++)
        if (*at == '\'')
            buf_append_str(out, "'\\''");
        else
            buf_append_char(out, *at);
    buf_append_str(out, quoted ? "'" : "");
}
