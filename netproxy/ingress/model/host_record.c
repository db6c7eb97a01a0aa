/* Reads and prints the record of the hosts' owners; see host_record.h. */
#include "common/base.h"

#include "netproxy/ingress/model/host_record.h"

#include "common/separated.h"
#include "netproxy/ingress/model/model.h"

#include <ctype.h>

#define NAMESPACES_KEY "namespaces"
#define GATEWAYS_KEY "gateways"
#define QUEUE_KEY "seen"
#define WORDS_MAX 5

struct reading {
    const struct host_record *record;
    struct host_owners *owners;
    struct map uids; /* name → struct slice * */
};

/* Missing words are empty. False: no line is left. */
static bool next_line(struct slice *rest, struct slice ret[WORDS_MAX])
{
    if (rest->size == 0)
        return false;

    struct slice line = slice_cut(rest, '\n');
    for (size_t i = 0; i < WORDS_MAX; i++) {
        line = slice_trim(line);
        ret[i] = slice_of(line.data, 0);
        while (ret[i].size < line.size && !isspace((unsigned char)line.data[ret[i].size]))
            ret[i].size++;
        line = slice_from(line, ret[i].size);
    }
    return true;
}

static struct slice text_of(const struct json *data, const char *key) { return json_string(json_get(data, key)); }

/* --- namespaces --- */

static void read_uids(struct reading *r)
{
    struct slice rest = text_of(r->record->data, NAMESPACES_KEY), words[WORDS_MAX];
    while (next_line(&rest, words))
        if (words[1].size > 0)
            map_put(&r->uids, words[0], arena_dup(&r->owners->arena, &words[1], sizeof words[1]));
}

/* NULL: the namespace that the record means is gone. */
static struct host_tenant *recorded_tenant(const struct reading *r, struct slice name)
{
    struct host_tenant *t = host_owners_tenant(r->owners, name);
    const struct slice *recorded = map_get(&r->uids, name);
    if (t->is_present && (recorded == NULL || slice_equal(*recorded, t->uid)))
        return t;
    if (recorded == NULL && !host_record_is_queue(r->record->data))
        return t; /* an administrator's line: a mistyped name must not release the host */

    const struct slice uid = recorded == NULL ? SLICE("") : *recorded;
    SCOPED_TEXT char *identity = mem_printf("%.*s %.*s", SLICE_ARGS(name), SLICE_ARGS(uid));
    if (r->record->ret_missing != NULL)
        map_put(r->record->ret_missing, slice_str(identity), r->record->ret_missing);
    if (r->record->gone != NULL && map_get(r->record->gone, slice_str(identity)) != NULL)
        return NULL;

    t->uid = uid;
    t->is_present = false;
    return t;
}

/* --- lines --- */

/* A host with a leading dot would be printed with a star, and then need not be a host. */
static bool is_claim(const struct slice words[WORDS_MAX])
{
    return model_is_host(words[0]) && separated_has(SLICE("serves routes listens secures"), ' ', words[1]) &&
           model_is_host(words[2]) && words[2].data[0] != '.';
}

static bool is_remark(struct slice word) { return word.size == 0 || word.data[0] == '#'; }

static struct slice bad_line(const struct json *data)
{
    struct slice words[WORDS_MAX];
    for (struct slice rest = text_of(data, CLAIMS_KEY), line = rest; next_line(&rest, words); line = rest)
        if (!is_remark(words[0]) && !(is_claim(words) && is_remark(words[3])) && !host_record_is_queue(data))
            return slice_trim(slice_cut(&line, '\n'));
    return SLICE("");
}

bool host_record_is_usable(const struct json *data, struct slice *ret_bad)
{
    *ret_bad = bad_line(data);
    return json_get(data, CLAIMS_KEY) != NULL && ret_bad->size == 0;
}

/* False: the line is no claim, or its namespace is gone. */
static bool read_claim(const struct reading *r, const struct slice words[WORDS_MAX], struct host_claim *ret)
{
    struct arena *arena = &r->owners->arena;
    if (!is_claim(words))
        return false;

    *ret = (struct host_claim){OWNER_ROUTE, words[2], words[0], .is_idle = true};
    if (slice_is(words[1], "listens"))
        *ret = (struct host_claim){OWNER_LISTENER, words[2], words[0], .gateway = words[0], .is_idle = true};
    else if (slice_is(words[1], "secures"))
        ret->kind = OWNER_CERTIFICATE;
    else if (slice_is(words[1], "serves"))
        ret->pattern = slice_from(words[2], words[2].data[0] == '*');

    ret->key = host_claim_key(ret, arena);
    return recorded_tenant(r, words[0]) != NULL;
}

/* Sets the Gateway's namespace of a line that has none. */
static void read_gateway(const struct reading *r, struct slice namespace, struct slice host, struct slice gateway)
{
    if (!model_is_host(host) || !model_is_host(gateway))
        return;

    const struct slice key = host_claim_key(&(struct host_claim){OWNER_ROUTE, .pattern = host}, &r->owners->arena);
    struct host_owner *line = map_get(&r->owners->by_key, key);
    if (line != NULL && line->object == NULL && slice_equal(line->tenant->name, namespace))
        line->gateway = recorded_tenant(r, gateway);
}

static void read_record(struct reading *r)
{
    struct slice words[WORDS_MAX];
    struct host_claim c;

    read_uids(r);
    for (struct slice rest = text_of(r->record->data, CLAIMS_KEY); next_line(&rest, words);)
        if (read_claim(r, words, &c))
            (void)host_owners_restore(r->owners, &c, NULL); /* the first of two lines counts */
    for (struct slice rest = text_of(r->record->data, GATEWAYS_KEY); next_line(&rest, words);)
        read_gateway(r, words[0], words[1], words[2]);
}

/* --- the queue of 1.2.0 --- */

bool host_record_is_queue(const struct json *data) { return json_get(data, QUEUE_KEY) != NULL; }

static struct slice line_of(struct arena *arena, const struct host_claim *c)
{
    return slice_str(arena_printf(arena, "%.*s %.*s", SLICE_ARGS(c->namespace), SLICE_ARGS(c->key)));
}

/* 1.2.0 gives no line to a route that yields to a listener. Any route can name a Gateway, so an idle one shares nothing. */
static bool is_refused(const struct host_owners *o, const struct host_claim *c)
{
    const struct host_owner *owner = c->kind == OWNER_CERTIFICATE ? NULL : host_owners_find(o, c->pattern);
    if (owner == NULL || (owner->kind == OWNER_LISTENER && c->kind != OWNER_LISTENER))
        return false;
    return c->is_idle ? !host_tenant_is(owner->tenant, c->namespace) : host_owner_precedes(owner, c);
}

/* A line becomes an owner if one of its claims has the host. */
static void migrate_line(struct host_owners *o, const struct host_claim *bare, const struct host_claim *first,
                         const struct host_claim *const *next)
{
    const struct host_claim *c = first;
    while (c != NULL && is_refused(o, c))
        c = next[c - o->claims];
    if (c == NULL && !is_refused(o, bare))
        c = bare;
    if (c != NULL)
        (void)host_owners_restore(o, c, host_owners_place(o, c)); /* the namespace may only share the host */
}

static void read_queue(struct reading *r)
{
    struct host_owners *o = r->owners;
    const struct host_claim **next = arena_alloc(&o->arena, (o->claim_count + 1) * sizeof *next);
    SCOPED(map_release) struct map first = {}, inherited = {}; /* line → its first claim; its Gateway's namespace */
    const struct slice text = text_of(r->record->data, CLAIMS_KEY);
    struct slice words[WORDS_MAX];
    struct host_claim c;

    for (size_t i = o->claim_count; i-- > 0;)
        next[i] = map_put(&first, line_of(&o->arena, &o->claims[i]), &o->claims[i]);

    /* "NAMESPACE inherits HOST ROUTE GATEWAY_NAMESPACE" is all that a route without its listener has left. */
    for (struct slice rest = text; next_line(&rest, words);) {
        if (!slice_is(words[1], "inherits") || !model_is_host(words[2]))
            continue;
        c = (struct host_claim){OWNER_ROUTE, words[2], .namespace = words[0]};
        c.key = host_claim_key(&c, &o->arena);
        map_put(&inherited, line_of(&o->arena, &c), arena_strdup(&o->arena, words[4]));
    }

    for (struct slice rest = text; next_line(&rest, words);) {
        if (!read_claim(r, words, &c))
            continue;
        const struct slice line = line_of(&o->arena, &c);
        if (map_get(&inherited, line) != NULL)
            c.gateway = slice_str(map_get(&inherited, line));
        migrate_line(o, &c, map_get(&first, line), next);
    }
}

/* --- all --- */

void host_record_settle(const struct host_record *record, struct host_owners *o)
{
    struct reading r = {.record = record, .owners = o};

    host_owners_sort(o);
    if (host_record_is_queue(record->data))
        read_queue(&r);
    else
        read_record(&r);
    host_owners_grant(o);
    map_release(&r.uids);
}

static void print_uid(const struct host_tenant *t, struct map *printed, struct buf *out)
{
    if (t->uid.size > 0 && map_put(printed, t->name, out) == NULL)
        buf_printf(out, "%.*s %.*s\n", SLICE_ARGS(t->name), SLICE_ARGS(t->uid));
}

/* Without room for its Gateway, a host is shared only while its owner has a route for it. */
static bool print_gateway(struct host_owners *o, const struct host_owner *line, const struct map *printed,
                          struct buf *out)
{
    if (line->gateway == NULL || line->kind == OWNER_LISTENER)
        return false;

    SCOPED_TEXT char *text = mem_printf("%.*s %.*s %.*s\n", SLICE_ARGS(line->tenant->name), SLICE_ARGS(line->pattern),
                                        SLICE_ARGS(line->gateway->name));
    const struct host_tenant *g = line->gateway;
    const bool has_uid = g->bytes > 0 || map_get(printed, g->name) != NULL;
    if (!host_owners_charge(o, line->tenant, strlen(text) + (has_uid ? 0 : g->name.size + g->uid.size + 2)))
        return false;
    buf_append_str(out, text);
    return true;
}

static bool set_text(struct json_doc *d, struct json *patch, const char *key, const struct buf *text,
                     const struct json *data)
{
    json_set_str(d, patch, key, text->size == 0 ? "" : text->data);
    return !slice_equal(buf_slice(text), text_of(data, key));
}

struct json *host_record_changes(struct host_owners *o, const struct json *data, struct json_doc *d)
{
    SCOPED(buf_release) struct buf claims = {}, namespaces = {}, gateways = {};
    SCOPED(map_release) struct map printed = {};
    struct json *patch = json_new_object(d);

    LIST_FOR_EACH(at, &o->lines)
    {
        const struct host_owner *line = container_of(at, struct host_owner, link);
        buf_printf(&claims, "%.*s %.*s\n", SLICE_ARGS(line->tenant->name), SLICE_ARGS(line->key));
        print_uid(line->tenant, &printed, &namespaces);
        if (print_gateway(o, line, &printed, &gateways))
            print_uid(line->gateway, &printed, &namespaces);
    }

    bool differs = host_record_is_queue(data);
    json_set(d, patch, QUEUE_KEY, json_new_null(d));
    differs |= set_text(d, patch, CLAIMS_KEY, &claims, data);
    differs |= set_text(d, patch, NAMESPACES_KEY, &namespaces, data);
    differs |= set_text(d, patch, GATEWAYS_KEY, &gateways, data);
    return differs ? patch : NULL;
}
