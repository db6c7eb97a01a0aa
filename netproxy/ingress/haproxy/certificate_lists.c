/* Compares lists of certificates; see certificate_lists.h. A line is "FILE [OPTIONS] HOST…", and the first one is the
 * default. Certificates are stored before lines name them, and a host's new line is added before its old one is deleted.
 *
 * HAProxy reports the outcome of "commit ssl cert" and "add ssl crt-list" without a severity, so "show" commands check
 * their effects. */
#include "common/base.h"

#include "netproxy/ingress/haproxy/certificate_lists.h"

#include "common/mem.h"
#include "netproxy/ingress/haproxy/last_good.h"

#define PAYLOAD_BYTES_MAX 16000 /* with its command it fits into HAProxy's smallest buffer (config.c) */
#define REPEATED SIZE_MAX       /* as the number of a line that a list has more than once */
#define SHOW_TRANSACTION "show ssl cert *"
#define SHOW_LIST "show ssl crt-list -n "

struct certificate_list {
    size_t last;
    struct map numbers; /* line → its number */
};

struct change {
    const char *directory;
    struct buf additions, deletions;
};

static bool is_list(const struct map_entry *file) { return slice_has_suffix(map_key(file), SLICE(".list")); }

static struct slice file_of(struct slice line) { return slice_cut(&line, ' '); }

static struct slice first_line(const struct buf *text)
{
    struct slice rest = buf_slice(text);
    return slice_cut(&rest, '\n');
}

static void put_number(struct map *numbers, struct slice line, size_t number)
{
    map_put(numbers, line, (void *)(uintptr_t)(map_get(numbers, line) == NULL ? number : REPEATED));
}

static void list_free(struct certificate_list *list)
{
    map_release(&list->numbers);
    mem_free(list);
}

void certificate_lists_release(struct certificate_lists *c) { MAP_RELEASE_WITH(&c->by_name, list_free); }

void certificate_lists_lay(struct certificate_lists *c, const struct map *files)
{
    struct map_entry *e;
    certificate_lists_release(c);
    for (size_t at = 0; (e = map_next(files, &at)) != NULL;) {
        if (!is_list(e))
            continue;
        struct certificate_list *list = NEW(struct certificate_list);
        for (struct slice rest = buf_slice(e->value); rest.size > 0;)
            put_number(&list->numbers, slice_cut(&rest, '\n'), ++list->last);
        map_put(&c->by_name, map_key(e), list);
    }
}

/* The names of the files that the lines have, which are those that HAProxy stores. */
static struct map listed_files(const struct certificate_lists *c)
{
    struct map names = {0};
    struct map_entry *list, *line;
    for (size_t at = 0; (list = map_next(&c->by_name, &at)) != NULL;)
        for (size_t i = 0; (line = map_next(&((struct certificate_list *)list->value)->numbers, &i)) != NULL;)
            map_put(&names, file_of(map_key(line)), list);
    return names;
}

/* Options name CAs, which HAProxy reads only at its start. */
static bool can_change(struct slice line)
{
    return line.size <= PAYLOAD_BYTES_MAX && slice_find(line, '[') == line.size;
}

static bool change_list(struct change *to, struct certificate_list *list, const char *name, struct slice text)
{
    SCOPED(map_release) struct map wanted = {0};
    struct map_entry *e;
    bool is_possible = true;
    const size_t last = list->last;
    while (text.size > 0) {
        const struct slice line = slice_cut(&text, '\n');
        map_put(&wanted, line, list);
        if (map_get(&list->numbers, line) != NULL)
            continue;
        is_possible &= can_change(line);
        put_number(&list->numbers, line, ++list->last);
        buf_printf(&to->additions, "add ssl crt-list %s/%s <<\n%s/%.*s\n\n", to->directory, name, to->directory,
                   SLICE_ARGS(line));
    }
    if (list->last > last)
        buf_printf(&to->additions, SHOW_LIST "%s/%s\n", to->directory, name);

    for (size_t at = 0; (e = map_next(&list->numbers, &at)) != NULL;) {
        if (map_get(&wanted, map_key(e)) != NULL)
            continue;
        is_possible &= can_change(map_key(e)) && (uintptr_t)e->value != REPEATED;
        buf_printf(&to->deletions, "del ssl crt-list %s/%s %s/%.*s:%zu\n", to->directory, name, to->directory,
                   SLICE_ARGS(file_of(map_key(e))), (size_t)(uintptr_t)e->value);
        (void)map_remove(&list->numbers, map_key(e));
    }
    return is_possible;
}

static bool change_lists(struct change *to, struct certificate_lists *c, const struct map *old, const struct map *new)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(new, &at)) != NULL;) {
        if (!is_list(e) || files_have(old, map_key(e), buf_slice(e->value)))
            continue;
        struct certificate_list *list = map_get(&c->by_name, map_key(e));
        const struct buf *before = map_get(old, map_key(e));
        if (list == NULL || before == NULL || !slice_equal(first_line(before), first_line(e->value)) ||
            !change_list(to, list, e->key, buf_slice(e->value)))
            return false;
    }
    return true;
}

static bool store(const char *directory, const struct map_entry *file, bool is_new, struct buf *out)
{
    const struct buf *pem = file->value;
    SCOPED_TEXT char *path = mem_printf("%s/%s", directory, file->key);
    if (is_new)
        buf_printf(out, "new ssl cert %s\n", path);
    buf_printf(out, "set ssl cert %s <<\n%s\n", path, pem->data);
    buf_printf(out, SHOW_TRANSACTION "%s;commit ssl cert %s;show ssl cert %s\n", path, path, path);
    return pem->size <= PAYLOAD_BYTES_MAX;
}

bool certificate_lists_change(struct certificate_lists *c, const struct map *old, const struct map *new,
                              const char *directory, struct buf *commands)
{
    struct map_entry *e;
    bool is_same = true;
    for (size_t at = 0; is_same && (e = map_next(new, &at)) != NULL;)
        is_same = files_have(old, map_key(e), buf_slice(e->value));
    if (is_same)
        return true;
    struct change to = {.directory = directory};
    struct map before = listed_files(c);
    /* These characters have a meaning in the commands. */
    bool is_possible = strpbrk(directory, ":;") == NULL && change_lists(&to, c, old, new);
    struct map after = listed_files(c);
    for (size_t at = 0; is_possible && (e = map_next(new, &at)) != NULL;) {
        const bool is_listed = map_get(&after, map_key(e)) != NULL;
        const bool is_new = is_listed && map_get(&before, map_key(e)) == NULL;
        if (is_new || (!is_list(e) && !files_have(old, map_key(e), buf_slice(e->value))))
            is_possible = is_listed && store(directory, e, is_new, commands);
    }
    buf_append_slice(commands, buf_slice(&to.additions));
    buf_append_slice(commands, buf_slice(&to.deletions));
    for (size_t at = 0; (e = map_next(&before, &at)) != NULL;)
        if (map_get(&after, map_key(e)) == NULL)
            buf_printf(commands, "del ssl cert %s/%s\n", directory, e->key);
    map_release(&before);
    map_release(&after);
    buf_release(&to.additions);
    buf_release(&to.deletions);
    return is_possible;
}

/* The response describes the transaction, and then the certificate that is in use. */
static bool is_committed(struct slice response)
{
    struct slice first = {};
    while (response.size > 0) {
        const struct slice line = slice_cut(&response, '\n');
        if (!slice_has_prefix(line, SLICE("SHA1 FingerPrint:")))
            continue;
        if (first.size > 0)
            return slice_equal(first, line);
        first = line;
    }
    return false;
}

/* Only a line that was added takes a number, so the last number stands for all. */
static bool has_last_line(const struct certificate_list *list, struct slice response)
{
    SCOPED_TEXT char *number = mem_printf(":%zu", list->last);
    while (response.size > 0)
        if (slice_has_suffix(file_of(slice_cut(&response, '\n')), slice_str(number)))
            return true;
    return false;
}

bool certificate_lists_confirms(const struct certificate_lists *c, struct slice line, struct slice response)
{
    if (slice_has_prefix(line, SLICE(SHOW_TRANSACTION)))
        return is_committed(response);
    if (!slice_has_prefix(line, SLICE(SHOW_LIST)))
        return true;

    const char *slash = memrchr(line.data, '/', line.size);
    return has_last_line(map_get(&c->by_name, slice_from(line, (size_t)(slash + 1 - line.data))), response);
}
