/* Orders the claims to hosts by their record; see claim_order.h. */
#include "common/base.h"

#include "netproxy/ingress/model/claim_order.h"

#include "netproxy/ingress/model/model.h"

#include <stdlib.h>

static struct slice namespace_of(const struct json *object) { return json_string_at(object, "metadata.namespace"); }

/* Ingresses and routes have the same lines, so a namespace keeps its host when it replaces one by the other. But a
 * route's wildcard covers more hosts than an Ingress's. */
static struct slice line_of(struct arena *arena, const struct json *object, enum owner_kind kind, struct slice pattern)
{
    static const char *const uses[] = {[OWNER_INGRESS] = "serves",
                                       [OWNER_ROUTE] = "serves",
                                       [OWNER_LISTENER] = "listens",
                                       [OWNER_CERTIFICATE] = "secures"};
    const char *use = kind == OWNER_ROUTE && pattern.data[0] == '*' ? "routes" : uses[kind];

    return slice_str(arena_printf(arena, "%.*s %s %s%.*s", SLICE_ARGS(namespace_of(object)), use,
                                  pattern.data[0] == '.' ? "*" : "", SLICE_ARGS(pattern)));
}

/* The reverse of line_of. A claim from any other text matches no line, and thus has no effect. */
static void note_line(struct host_owners *o, struct json_doc *d, struct slice line)
{
    const struct slice namespace = slice_cut(&line, ' '), use = slice_cut(&line, ' ');
    if (!model_is_host(line) || slice_is(use, "secures"))
        return;

    const struct json *object = host_owner_stand_in(d, namespace);
    const enum owner_kind kind = slice_is(use, "listens") ? OWNER_LISTENER : OWNER_ROUTE;
    const bool is_one_label = slice_is(use, "serves") && line.data[0] == '*';
    host_owners_note(o, is_one_label ? slice_from(line, 1) : line,
                     (struct host_owner){kind, object, .gateway = object, .state = CLAIM_UNSEEN});
}

void claim_order_note_lines(struct host_owners *o, struct json_doc *d, struct slice record)
{
    while (record.size > 0)
        note_line(o, d, slice_trim(slice_cut(&record, '\n')));
}

static struct slice inherited_line(struct arena *arena, const struct host_claim *c)
{
    const struct json *route = c->claimant.object;
    return slice_str(arena_printf(arena, "%.*s inherits %.*s %.*s %.*s", SLICE_ARGS(namespace_of(route)),
                                  SLICE_ARGS(c->pattern), SLICE_ARGS(json_string_at(route, "metadata.name")),
                                  SLICE_ARGS(namespace_of(c->claimant.gateway))));
}

static void note_orphan(struct host_owners *o, struct json_doc *d, struct slice namespace, struct slice rest)
{
    const struct slice host = slice_cut(&rest, ' '), name = slice_cut(&rest, ' ');
    const char *key = arena_printf(o->arena, "%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    const struct json *route = map_get(&o->orphans, slice_str(key));
    if (route != NULL && model_is_host(host) && rest.size > 0)
        host_owners_note(
            o, host, (struct host_owner){OWNER_ROUTE, route, host_owner_stand_in(d, rest), .state = CLAIM_ORPHANED});
}

void claim_order_note_orphans(struct host_owners *o, struct json_doc *d, struct slice record)
{
    struct map lines = {0};
    while (record.size > 0) {
        const struct slice line = slice_trim(slice_cut(&record, '\n'));
        struct slice rest = line;
        const struct slice namespace = slice_cut(&rest, ' ');
        if (slice_is(slice_cut(&rest, ' '), "inherits")) {
            map_put(&lines, line, o);
            note_orphan(o, d, namespace, rest);
        }
    }

    /* A detached route keeps these lines too, because its parent may go next. */
    for (size_t i = 0; lines.size > 0 && i < o->claim_count; i++) {
        struct host_claim *c = &o->claims[i];
        const bool is_detached = c->claimant.kind == OWNER_ROUTE && c->claimant.state == CLAIM_DETACHED;
        if (is_detached && map_get(&lines, inherited_line(o->arena, c)) != NULL)
            c->claimant.state = CLAIM_ORPHANED;
    }
    map_release(&lines);
}

/* --- settling --- */

static int compare_sizes(size_t a, size_t b) { return (a > b) - (a < b); }

static struct slice creation_of(const struct host_claim *c)
{
    return json_string_at(c->claimant.object, "metadata.creationTimestamp");
}

static int by_precedence(const void *x, const void *y)
{
    const struct host_claim *a = x, *b = y;
    int order = compare_sizes(a->recorded_at, b->recorded_at);

    if (order == 0)
        order = compare_sizes(a->claimant.state, b->claimant.state);
    if (order == 0) /* a further Gateway must not end the sharing of a host */
        order = compare_sizes(a->claimant.precedes_listener, b->claimant.precedes_listener);
    if (order == 0)
        order = slice_compare(creation_of(a), creation_of(b));
    if (order == 0)
        order = compare_sizes(a->claimant.kind == OWNER_CERTIFICATE, b->claimant.kind == OWNER_CERTIFICATE);
    return order != 0 ? order : compare_sizes(a->claimant.rank, b->claimant.rank);
}

static size_t offset_of(const struct map *lines, struct slice record, struct slice line)
{
    const char *place = map_get(lines, line);
    return place == NULL ? SIZE_MAX : (size_t)(place - record.data);
}

static void find_in_record(struct host_owners *o, struct slice record)
{
    struct map lines = {0}; /* line → its first place in the record */

    for (struct slice rest = record; rest.size > 0;) {
        const struct slice line = slice_trim(slice_cut(&rest, '\n'));
        if (line.size > 0 && map_get(&lines, line) == NULL)
            map_put(&lines, line, (void *)(uintptr_t)line.data);
    }

    for (size_t i = 0; i < o->claim_count; i++) {
        struct host_claim *c = &o->claims[i];
        c->line = line_of(o->arena, c->claimant.object, c->claimant.kind, c->pattern);
        c->recorded_at = offset_of(&lines, record, c->line);
        c->claimant.rank = i;

        /* A wildcard that moves to its namespace's own Gateway would take the hosts of its former neighbours. */
        if (c->claimant.listener.size > 0 &&
            (c->pattern.data[0] != '*' ||
             !slice_equal(namespace_of(c->claimant.object), namespace_of(c->claimant.gateway)))) {
            const struct slice line = line_of(o->arena, c->claimant.gateway, OWNER_LISTENER, c->claimant.listener);
            c->claimant.precedes_listener = c->recorded_at < offset_of(&lines, record, line);
        }
    }
    map_release(&lines);
}

/* A route that yields to a listener has no line. With one, an Ingress or a detached route of its namespace could later
 * take the host from the listener's routes. */
static void settle_claim(struct host_owners *o, struct host_claim *c)
{
    const enum owner_kind kind = c->claimant.kind;
    const struct host_owner *winner = kind == OWNER_CERTIFICATE ? NULL : host_owners_claim(o, c->pattern, c->claimant);

    if (kind == OWNER_ROUTE && winner != NULL && winner->kind == OWNER_LISTENER)
        return;
    if (map_get(&o->by_line, c->line) == NULL)
        map_put(&o->by_line, c->line, c);
}

void claim_order_settle(struct host_owners *o, struct slice record)
{
    ASSERT(o->notes_claims);
    o->notes_claims = false;
    map_release(&o->by_pattern);

    find_in_record(o, record);
    if (o->claim_count > 0)
        qsort(o->claims, o->claim_count, sizeof *o->claims, by_precedence);

    for (size_t i = 0; i < o->claim_count; i++) {
        struct host_claim *c = &o->claims[i];
        c->claimant.rank = i;
        if (c->claimant.state != CLAIM_SERVED && c->recorded_at == SIZE_MAX)
            continue;

        const bool is_first_of_line = i == 0 || c[-1].recorded_at != c->recorded_at;
        if (c->claimant.state < CLAIM_ORPHANED || is_first_of_line)
            settle_claim(o, c);
    }
}

static size_t rank_of(const struct host_owners *o, const struct json *object, enum owner_kind kind,
                      struct slice pattern)
{
    if (pattern.size == 0)
        return SIZE_MAX;

    const struct host_claim *c = map_get(&o->by_line, line_of(o->arena, object, kind, pattern));
    return c == NULL ? SIZE_MAX : c->claimant.rank;
}

size_t claim_order_tls_rank(const struct host_owners *o, const struct json *object, struct slice pattern)
{
    const size_t listener = rank_of(o, object, OWNER_LISTENER, pattern);
    const size_t certificate = rank_of(o, object, OWNER_CERTIFICATE, pattern);
    return MIN(listener, certificate);
}

/* --- printing --- */

/* Only a Gateway that has admitted the route counts. */
static bool is_inherited(const struct host_claim *c)
{
    if (c->claimant.kind != OWNER_ROUTE || c->claimant.state > CLAIM_ORPHANED)
        return false;

    for (struct json_iterator i = json_iterate(json_at(c->claimant.object, "spec.hostnames")); json_next(&i);)
        if (slice_equal(json_string(i.value), c->pattern))
            return false;
    return true;
}

static int by_text(const void *x, const void *y)
{
    return slice_compare(*(const struct slice *)x, *(const struct slice *)y);
}

/* The lines are sorted, so that a node that refuses a route prints the same record. An empty line ends them. */
static struct slice *inherited_lines(const struct host_owners *o)
{
    struct slice *lines = arena_alloc(o->arena, (o->claim_count + 1) * sizeof *lines);
    size_t count = 0;

    for (size_t i = 0; i < o->claim_count; i++) {
        const struct host_claim *c = &o->claims[i];
        if (is_inherited(c) && map_get(&o->by_line, c->line) != NULL)
            lines[count++] = inherited_line(o->arena, c);
    }
    qsort(lines, count, sizeof *lines, by_text);
    lines[count] = SLICE("");
    return lines;
}

/* `sizes`: namespace → size_t *, the bytes of its lines. Returns false if the line exceeds its namespace's share. */
static bool print_line(struct slice line, struct map *sizes, size_t share_bytes, struct buf *out)
{
    const struct slice namespace = slice_of(line.data, slice_find(line, ' '));
    if (map_get(sizes, namespace) == NULL)
        map_put(sizes, namespace, NEW(size_t));

    size_t *size = map_get(sizes, namespace);
    *size += line.size + 1;
    if (*size <= share_bytes)
        buf_printf(out, "%.*s\n", SLICE_ARGS(line));
    return *size <= share_bytes;
}

static void print_within(const struct host_owners *o, const struct slice *inherited, size_t share_bytes,
                         struct buf *out, struct map *omitted)
{
    struct map sizes = {0};

    for (size_t i = 0; i < o->claim_count; i++) {
        const struct host_claim *c = &o->claims[i];
        const struct slice namespace = namespace_of(c->claimant.object);
        if (map_get(&o->by_line, c->line) != c)
            continue;

        if (!print_line(c->line, &sizes, share_bytes, out) && map_get(omitted, namespace) == NULL)
            map_put(omitted, namespace, (void *)(uintptr_t)c->claimant.object);
    }

    for (const struct slice *line = inherited; line->size > 0; line++)
        if (!slice_equal(line[0], line[1]))
            (void)print_line(*line, &sizes, share_bytes, out); /* a served route does not need it */
    MAP_RELEASE_WITH(&sizes, mem_free);
}

void claim_order_print(const struct host_owners *o, struct buf *out, struct map *ret_omitted)
{
    const struct slice *inherited = inherited_lines(o);
    size_t share_bytes = CLAIMS_BYTES_MAX;

    do {
        buf_reset(out);
        map_release(ret_omitted);
        print_within(o, inherited, share_bytes, out, ret_omitted);
        share_bytes /= 2;
    } while (out->size > CLAIMS_BYTES_MAX);
}
