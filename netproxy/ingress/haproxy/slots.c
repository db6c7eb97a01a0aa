/* Assigns pods to HAProxy's server slots; see slots.h. */
#include "common/base.h"

#include "netproxy/ingress/haproxy/slots.h"

#include "netproxy/ingress/model/route_map.h"

#define SPARE_MIN 2
#define SPARE_BACKENDS_MIN 4 /* for one section */
#define SPARE_BACKENDS_MAX 64

struct slots_row {
    size_t count;
    const char *sign;     /* before each port */
    char *name, *section; /* the name is that of a spare backend, if the row began as one */
    char *addresses[];    /* "10.244.1.2:8080"; NULL: free */
};

static void free_row(struct slots_row *r)
{
    for (size_t i = 0; i < r->count; i++)
        mem_free(r->addresses[i]);
    mem_free(r->name);
    mem_free(r->section);
    mem_free(r);
}

static void free_rows(struct map *rows)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(rows, &at)) != NULL;)
        free_row(e->value);
    map_release(rows);
}

void slots_release(struct slots *s)
{
    free_rows(&s->rows);
    free_rows(&s->spares);
    *s = (struct slots){.rows = {.entries = NULL}};
}

/* A rolling update temporarily adds a quarter more pods. */
static size_t capacity_for(size_t servers) { return (servers + MAX(servers / 4, (size_t)SPARE_MIN) + 3) / 4 * 4; }

static const char *sign_for(const struct backend *b) { return b->maps_ports ? "+" : ""; }

static struct slots_row *add_row(struct map *rows, const char *name, const char *section, size_t servers)
{
    const size_t count = capacity_for(servers);
    struct slots_row *r = mem_zalloc(sizeof *r + count * sizeof r->addresses[0]);
    r->count = count;
    r->sign = "";
    r->name = mem_strdup(name);
    r->section = mem_strdup(section);
    map_put(rows, slice_str(name), r);
    return r;
}

/* A new backend is likely to have settings that a quarter of the others have. No other name lacks an underscore. */
static void lay_spares(struct slots *s, const struct backends *b)
{
    struct map uses = {0};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        const struct backend *one = e->value;
        const struct slice section = slice_str(one->section);
        if (!one->is_tcp)
            map_put(&uses, section, (void *)((uintptr_t)map_get(&uses, section) + 1));
    }
    for (size_t at = 0; (e = map_next(&uses, &at)) != NULL;) {
        const size_t count = (uintptr_t)e->value;
        const size_t wanted = MIN(SPARE_BACKENDS_MIN + count / 16, (size_t)SPARE_BACKENDS_MAX);
        for (size_t i = 0; count * 4 >= b->by_name.size && i < wanted; i++) {
            char *name = mem_printf("spare-%zu", s->spares.size + 1);
            (void)add_row(&s->spares, name, e->key, 0);
            mem_free(name);
        }
    }
    map_release(&uses);
}

void slots_lay(struct slots *s, const struct backends *b)
{
    struct map_entry *e;
    slots_release(s);
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        const struct backend *one = e->value;
        struct slots_row *r = add_row(&s->rows, one->name, one->section, one->server_count);
        r->sign = sign_for(one);
        for (size_t i = 0; i < one->server_count; i++)
            r->addresses[i] = mem_strdup(one->servers[i]);
    }
    lay_spares(s, b);
}

/* The addresses as keys. */
static struct map set_of(const char *const *addresses, size_t count)
{
    struct map set = {0};
    for (size_t i = 0; i < count; i++)
        if (addresses[i] != NULL)
            (void)map_put(&set, slice_str(addresses[i]),
                          (void *)(uintptr_t)addresses[i]); /* the addresses are unique */
    return set;
}

/* Adds new servers before it removes old ones, so that the backend is never empty while it has pods. */
static bool change_row(struct slots_row *r, const struct backend *b, struct buf *out)
{
    size_t next = 0;
    struct map slotted = set_of((const char *const *)r->addresses, r->count);
    for (size_t i = 0; i < b->server_count; i++) {
        if (map_get(&slotted, slice_str(b->servers[i])) != NULL)
            continue;
        while (next < r->count && r->addresses[next] != NULL)
            next++;
        if (next == r->count) {
            map_release(&slotted);
            return false;
        }
        r->addresses[next] = mem_strdup(b->servers[i]);
        struct slice port = slice_str(b->servers[i]), address;
        if (port.data[0] == '[') { /* "[fd00::2]:8080" */
            port = slice_from(port, 1);
            address = slice_cut(&port, ']');
            port = slice_from(port, 1);
        } else {
            address = slice_cut(&port, ':');
        }
        char *text = mem_printf("set server %s/%zu addr %.*s port %s%.*s;set server %s/%zu state ready", r->name,
                                next + 1, SLICE_ARGS(address), r->sign, SLICE_ARGS(port), r->name, next + 1);
        command_lines_append(out, text);
        mem_free(text);
    }
    map_release(&slotted);
    struct map servers = set_of(b->servers, b->server_count);
    for (size_t i = 0; i < r->count; i++) {
        if (r->addresses[i] == NULL || map_get(&servers, slice_str(r->addresses[i])) != NULL)
            continue;
        mem_free(r->addresses[i]);
        r->addresses[i] = NULL;
        char *text = mem_printf("set server %s/%zu state maint", r->name, i + 1);
        command_lines_append(out, text);
        mem_free(text);
    }
    map_release(&servers);
    return true;
}

static struct slots_row *take_spare(struct slots *s, const struct backend *b, struct buf *commands)
{
    struct map_entry *e;
    for (size_t at = 0; !b->is_tcp && (e = map_next(&s->spares, &at)) != NULL;) {
        struct slots_row *r = e->value;
        if (strcmp(r->section, b->section) != 0)
            continue;
        (void)map_remove(&s->spares, slice_str(r->name));
        r->sign = sign_for(b);
        map_put(&s->rows, slice_str(b->name), r);
        route_map_alias(b->name, r->name, commands);
        return r;
    }
    return NULL;
}

bool slots_change(struct slots *s, const struct backends *b, struct buf *commands)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        struct slots_row *r = map_get(&s->rows, map_key(e));
        const struct backend *one = e->value;
        if (r == NULL)
            r = take_spare(s, one, commands);
        if (r == NULL || strcmp(r->section, one->section) != 0 || !change_row(r, one, commands))
            return false;
    }
    return true;
}

static void print_row(const struct slots_row *r, struct buf *out)
{
    for (size_t i = 0; r != NULL && i < r->count; i++) {
        const char *address = r->addresses[i];
        if (address == NULL) {
            buf_printf(out, "    server %zu 0.0.0.0:1 disabled\n", i + 1);
            continue;
        }

        const char *port = strrchr(address, ':') + 1;
        buf_printf(out, "    server %zu %.*s%s%s\n", i + 1, (int)(port - address), address, r->sign, port);
    }
}

void slots_print(const struct slots *s, struct slice backend, struct buf *out)
{
    print_row(map_get(&s->rows, backend), out);
}

void slots_print_spares(const struct slots *s, struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->spares, &at)) != NULL;) {
        const struct slots_row *r = e->value;
        buf_printf(out, "backend %s\n%s", r->name, r->section);
        print_row(r, out);
    }
}

bool slots_accepted(struct slice response)
{
    while (response.size > 0) {
        const struct slice line = slice_cut(&response, '\n');
        if (line.size > 0 && memmem(line.data, line.size, "changed from", 12) == NULL &&
            memmem(line.data, line.size, "no need to change", 17) == NULL)
            return false;
    }
    return true;
}
