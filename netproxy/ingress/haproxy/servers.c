/* Adds, enables and disables HAProxy's servers; see servers.h. */
#include "common/base.h"

#include "netproxy/ingress/haproxy/servers.h"

#include "netproxy/ingress/model/route_map.h"

#define SPARE_BACKENDS_MIN 4 /* for one section */
#define SPARE_BACKENDS_MAX 64

struct servers_row {
    char *name, *section;         /* the name is that of a spare backend, if the row began as one */
    struct map enabled, disabled; /* their keys are addresses, such as "10.244.1.2:8080" */
};

static void free_row(struct servers_row *r)
{
    map_release(&r->enabled);
    map_release(&r->disabled);
    mem_free(r->name);
    mem_free(r->section);
    mem_free(r);
}

void servers_release(struct servers *s)
{
    MAP_RELEASE_WITH(&s->rows, free_row);
    MAP_RELEASE_WITH(&s->spares, free_row);
    *s = (struct servers){};
}

/* A name may not have the brackets of an IPv6 address. */
static void put_name(struct slice address, struct buf *out)
{
    for (size_t i = 0; i < address.size; i++)
        if (address.data[i] != '[' && address.data[i] != ']')
            buf_append_char(out, address.data[i]);
}

/* --- a new process --- */

static struct servers_row *add_row(struct map *rows, const char *name, const char *section)
{
    struct servers_row *r = NEW(struct servers_row);
    r->name = mem_strdup(name);
    r->section = mem_strdup(section);
    map_put(rows, slice_str(name), r);
    return r;
}

/* A new backend is likely to have settings that a quarter of the others have. No other name lacks an underscore. */
static void lay_spares(struct servers *s, const struct backends *b)
{
    SCOPED(map_release) struct map uses = {};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        const struct backend *one = e->value;
        if (!one->is_tcp)
            map_count(&uses, slice_str(one->section), true);
    }

    for (size_t at = 0; (e = map_next(&uses, &at)) != NULL;) {
        const size_t count = map_counted(&uses, map_key(e));
        const size_t wanted = MIN(SPARE_BACKENDS_MIN + count / 16, (size_t)SPARE_BACKENDS_MAX);
        for (size_t i = 0; count * 4 >= b->by_name.size && i < wanted; i++) {
            SCOPED_TEXT char *name = mem_printf("spare-%zu", s->spares.size + 1);
            (void)add_row(&s->spares, name, e->key);
        }
    }
}

void servers_lay(struct servers *s, const struct backends *b)
{
    struct map_entry *e;
    servers_release(s);
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        const struct backend *one = e->value;
        struct servers_row *r = add_row(&s->rows, one->name, one->section);
        for (size_t i = 0; i < one->server_count; i++)
            map_put(&r->enabled, slice_str(one->servers[i]), r);
    }
    lay_spares(s, b);
}

void servers_print(const struct backend *b, struct buf *out)
{
    buf_printf(out, "backend %s\n%s", b->name, b->section);
    if (b->has_certificate && b->server_count == 0) /* HAProxy reads only the files of its first servers */
        buf_append_str(out, "    server none 0.0.0.0:1 disabled\n");

    for (size_t i = 0; i < b->server_count; i++) {
        buf_append_str(out, "    server ");
        put_name(slice_str(b->servers[i]), out);
        buf_printf(out, " %s\n", b->servers[i]);
    }
}

void servers_print_spares(const struct servers *s, struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->spares, &at)) != NULL;) {
        const struct servers_row *r = e->value;
        buf_printf(out, "backend %s\n%s", r->name, r->section);
    }
}

/* --- changes --- */

/* `options` are those of a new server, or else NULL. */
static void command(const char *verb, const struct servers_row *r, struct slice address, const char *options,
                    struct buf *out)
{
    SCOPED(buf_release) struct buf text = {};
    buf_printf(&text, "%s server %s/", verb, r->name);
    put_name(address, &text);
    if (options != NULL)
        buf_printf(&text, " %.*s%s", SLICE_ARGS(address), options);
    command_lines_append(out, text.data);
}

static void enable_row(struct servers_row *r, const struct backend *b, struct buf *commands)
{
    for (size_t i = 0; i < b->server_count; i++) {
        const struct slice address = slice_str(b->servers[i]);
        if (map_get(&r->enabled, address) != NULL)
            continue;

        if (map_remove(&r->disabled, address) == NULL)
            command("add", r, address, b->server_options, commands);
        command("enable", r, address, NULL, commands);
        map_put(&r->enabled, address, r);
    }
}

static struct servers_row *take_spare(struct servers *s, const struct backend *b, struct buf *commands)
{
    struct map_entry *e;
    for (size_t at = 0; !b->is_tcp && (e = map_next(&s->spares, &at)) != NULL;) {
        struct servers_row *r = e->value;
        if (strcmp(r->section, b->section) != 0)
            continue;

        (void)map_remove(&s->spares, slice_str(r->name));
        map_put(&s->rows, slice_str(b->name), r);
        route_map_alias(b->name, r->name, commands);
        return r;
    }
    return NULL;
}

bool servers_enable(struct servers *s, const struct backends *b, struct buf *commands)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        const struct backend *one = e->value;
        struct servers_row *r = map_get(&s->rows, map_key(e));
        if (r == NULL)
            r = take_spare(s, one, commands);
        if (r == NULL || strcmp(r->section, one->section) != 0)
            return false;
        enable_row(r, one, commands);
    }
    return true;
}

/* Nobody follows the pods of a backend that no rule has any more, so `b` is NULL and it keeps none. */
static void disable_row(struct servers_row *r, const struct backend *b, struct buf *commands)
{
    const size_t count = b == NULL ? 0 : b->server_count;
    if (r->enabled.size == count) /* servers_enable has added all of them */
        return;

    SCOPED(map_release) struct map former = r->enabled;
    r->enabled = (struct map){};
    for (size_t i = 0; i < count; i++) {
        map_put(&r->enabled, slice_str(b->servers[i]), r);
        (void)map_remove(&former, slice_str(b->servers[i]));
    }

    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&former, &at)) != NULL;) {
        command("disable", r, map_key(e), NULL, commands);
        map_put(&r->disabled, map_key(e), r);
    }
}

bool servers_disable(struct servers *s, const struct backends *b, struct buf *commands)
{
    size_t enabled = 0, disabled = 0;
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->rows, &at)) != NULL;) {
        struct servers_row *r = e->value;
        disable_row(r, map_get(&b->by_name, map_key(e)), commands);
        enabled += r->enabled.size;
        disabled += r->disabled.size;
    }
    return disabled <= enabled + SERVERS_DISABLED_MAX;
}
