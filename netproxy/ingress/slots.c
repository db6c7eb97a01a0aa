/* Assigns pods to HAProxy's server slots; see slots.h. */
#include "common/base.h"

#include "netproxy/ingress/slots.h"

#define SPARE_MIN 2

struct slots_row {
    size_t count;
    char *addresses[]; /* "10.244.1.2:8080"; NULL: free */
};

static void free_row(struct slots_row *r)
{
    for (size_t i = 0; r != NULL && i < r->count; i++)
        mem_free(r->addresses[i]);
    mem_free(r);
}

void slots_release(struct slots *s)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->rows, &at)) != NULL;)
        free_row(e->value);
    map_release(&s->rows);
    *s = (struct slots){.rows = {.entries = NULL}};
}

/* A rolling update temporarily adds a quarter more pods. */
static size_t capacity_for(size_t servers) { return (servers + MAX(servers / 4, (size_t)SPARE_MIN) + 3) / 4 * 4; }

void slots_lay(struct slots *s, const struct backends *b)
{
    struct map_entry *e;
    slots_release(s);
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        const struct backend *one = e->value;
        const size_t count = capacity_for(one->server_count);
        struct slots_row *r = mem_zalloc(sizeof *r + count * sizeof r->addresses[0]);
        r->count = count;
        for (size_t i = 0; i < one->server_count; i++)
            r->addresses[i] = mem_strdup(one->servers[i]);
        map_put(&s->rows, map_key(e), r);
    }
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

static void command(struct buf *out, size_t *line, const char *text)
{
    const size_t size = strlen(text);
    if (out->size > 0 && out->size - *line + size + 2 > SLOTS_LINE_MAX) {
        buf_append_char(out, '\n');
        *line = out->size;
    }
    buf_printf(out, "%s%s", out->size == *line ? "" : ";", text);
}

/* Adds new servers before it removes old ones, so that the backend is never empty while it has pods. */
static bool change_row(struct slots_row *r, const struct backend *b, struct buf *out, size_t *line)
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
        char *text = mem_printf("set server %s/%zu addr %.*s port %.*s;set server %s/%zu state ready", b->name,
                                next + 1, SLICE_ARGS(address), SLICE_ARGS(port), b->name, next + 1);
        command(out, line, text);
        mem_free(text);
    }
    map_release(&slotted);
    struct map servers = set_of(b->servers, b->server_count);
    for (size_t i = 0; i < r->count; i++) {
        if (r->addresses[i] == NULL || map_get(&servers, slice_str(r->addresses[i])) != NULL)
            continue;
        mem_free(r->addresses[i]);
        r->addresses[i] = NULL;
        char *text = mem_printf("set server %s/%zu state maint", b->name, i + 1);
        command(out, line, text);
        mem_free(text);
    }
    map_release(&servers);
    return true;
}

bool slots_change(struct slots *s, const struct backends *b, struct buf *commands)
{
    struct map_entry *e;
    size_t line = commands->size;
    for (size_t at = 0; (e = map_next(&b->by_name, &at)) != NULL;) {
        struct slots_row *r = map_get(&s->rows, map_key(e));
        if (r == NULL || !change_row(r, e->value, commands, &line))
            return false;
    }
    return true;
}

void slots_print(const struct slots *s, struct slice backend, struct buf *out)
{
    const struct slots_row *r = map_get(&s->rows, backend);
    for (size_t i = 0; r != NULL && i < r->count; i++)
        buf_printf(out, r->addresses[i] != NULL ? "    server %zu %s\n" : "    server %zu 0.0.0.0:1 disabled\n", i + 1,
                   r->addresses[i]);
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
