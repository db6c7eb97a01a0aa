/* Encodes the router's rules, and compares two tables; see route_map.h. */
#include "common/base.h"

#include "netproxy/ingress/model/route_map.h"

#include "common/crypto/tls.h"
#include "netproxy/ingress/model/command_lines.h"

#include <ctype.h>

#define INLINE_BYTES_MAX 512
#define PIECE_BYTES 7000 /* with its command it fits into COMMAND_LINE_BYTES_MAX */
#define ID_DIGITS 32
#define ENCODED "@" /* the only key of an object that stands for encoded text */
#define VERSION SLICE("version")

/* --- values --- */

static bool is_plain(char c) { return isalnum((unsigned char)c) || (c != '\0' && strchr("/._:*@!|+~-", c) != NULL); }

static void encode_string(struct slice text, struct buf *out)
{
    size_t plain = 0;
    while (plain < text.size && is_plain(text.data[plain]))
        plain++;
    buf_append_str(out, plain == text.size ? "\"" : "S\"");
    buf_append(out, text.data, plain);
    for (size_t i = plain; i < text.size; i++)
        if (is_plain(text.data[i]))
            buf_append_char(out, text.data[i]);
        else
            buf_printf(out, "%%%02X", (unsigned char)text.data[i]);
    buf_append_char(out, '"');
}

static void encode(const struct json *value, struct buf *out)
{
    const enum json_type type = json_type(value);
    if (type == JSON_STRING) {
        encode_string(json_string(value), out);
    } else if (type == JSON_BOOL) {
        buf_append_str(out, json_bool(value, false) ? "true" : "false");
    } else if (type == JSON_NUMBER) {
        buf_append_int(out, json_int_or(value, 0));
    } else if (json_size(value) == 1 && json_get(value, ENCODED) != NULL) {
        buf_append_slice(out, json_string(json_get(value, ENCODED)));
    } else {
        buf_append_char(out, '{');
        for (struct json_iterator i = json_iterate(value); json_next(&i);) {
            if (i.position > 1)
                buf_append_char(out, ',');
            buf_append_slice(out, i.key); /* keys are never users' text */
            if (i.key.size > 0)
                buf_append_char(out, '=');
            encode(i.value, out);
        }
        buf_append_char(out, '}');
    }
}

size_t route_map_size_of(const struct json *value)
{
    SCOPED(buf_release) struct buf text = {0};
    encode(value, &text);
    const size_t size = text.size;
    return size;
}

/* The hash is cryptographic, so that no namespace can replace another's value. */
static void encode_shared(struct route_map *t, const struct json *value, struct buf *out)
{
    char id[TLS_SHA256_TEXT];
    size_t count = 0;
    encode(value, out);
    if (out->size <= INLINE_BYTES_MAX)
        return;
    tls_sha256_text(buf_slice(out), id);
    for (size_t at = 0; at < out->size; at += PIECE_BYTES) {
        const struct slice key = slice_str(arena_printf(&t->arena, "=%.*s.%zu", ID_DIGITS, id, ++count));
        if (map_get(&t->entries, key) == NULL)
            map_put(&t->entries, key,
                    arena_strdup(&t->arena, slice_of(out->data + at, MIN(out->size - at, (size_t)PIECE_BYTES))));
    }
    buf_reset(out);
    buf_printf(out, "R(\"%.*s\",%zu)", ID_DIGITS, id, count);
}

struct json *route_map_share(struct route_map *t, struct json_doc *d, const struct json *value)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *shared = json_new_object(d);
    encode_shared(t, value, &text);
    json_set_string(d, shared, ENCODED, buf_slice(&text));
    return shared;
}

/* --- entries --- */

void route_map_put(struct route_map *t, struct slice key, const struct json *site)
{
    SCOPED(buf_release) struct buf text = {0};
    encode_shared(t, site, &text);
    map_put(&t->entries, key, arena_strdup(&t->arena, buf_slice(&text)));
}

void route_map_print(const struct route_map *t, struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&t->entries, &at)) != NULL;) {
        buf_append_slice(out, map_key(e));
        buf_append_char(out, ' ');
        buf_append_str(out, e->value);
        buf_append_char(out, '\n');
    }
}

void route_map_finish(struct route_map *t)
{
    char hash[TLS_SHA256_TEXT];
    SCOPED(buf_release) struct buf text = {0};
    route_map_print(t, &text);
    tls_sha256_text(buf_slice(&text), hash);
    map_put(&t->entries, VERSION, arena_strdup(&t->arena, slice_of(hash, ID_DIGITS)));
}

void route_map_release(struct route_map *t)
{
    map_release(&t->entries);
    arena_clear(&t->arena);
    *t = (struct route_map){.entries = {.entries = NULL}};
}

bool route_map_is_same(const struct route_map *a, const struct route_map *b)
{
    const char *version = map_get(&a->entries, VERSION);
    return version != NULL && slice_is(slice_str(map_get(&b->entries, VERSION)), version);
}

void route_map_copy(const struct route_map *from, struct route_map *to)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&from->entries, &at)) != NULL;)
        map_put(&to->entries, map_key(e), arena_strdup(&to->arena, slice_str(e->value)));
}

void route_map_move(struct route_map *from, struct route_map *to)
{
    route_map_release(to);
    *to = *from;
    *from = (struct route_map){.entries = {.entries = NULL}};
}

/* --- changes --- */

static void command(const char *verb, const char *file, struct slice key, const char *value, struct buf *out)
{
    SCOPED_TEXT char *text = mem_printf("%s map %s %.*s %s", verb, file, SLICE_ARGS(key), value);
    command_lines_append(out, text);
}

void route_map_alias(const char *backend, const char *spare, struct buf *commands)
{
    command("add", ROUTE_MAP_FILE, slice_str(backend), spare, commands);
}

static void remove_missing(const char *file, const struct route_map *old, const struct route_map *new, bool pieces,
                           struct buf *out)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&old->entries, &at)) != NULL;)
        if ((e->key[0] == '=') == pieces && map_get(&new->entries, map_key(e)) == NULL)
            command("del", file, map_key(e), "", out);
}

/* A piece precedes the sites that use it, and is removed only when the router has seen the new version. */
void route_map_changes(const char *file, const struct route_map *old, const struct route_map *new, struct buf *commands)
{
    const char *version = map_get(&new->entries, VERSION);
    struct map_entry *e;
    if (route_map_is_same(old, new))
        return;
    for (size_t at = 0; (e = map_next(&new->entries, &at)) != NULL;) {
        const char *before = map_get(&old->entries, map_key(e));
        if (e->value != version && (before == NULL || strcmp(before, e->value) != 0))
            command(before == NULL ? "add" : "set", file, map_key(e), e->value, commands);
    }
    remove_missing(file, old, new, false, commands);
    command("set", file, VERSION, version, commands);
    remove_missing(file, old, new, true, commands);
}

/* "add" duplicates a key that exists, and "set" then changes both copies. The version is the last entry. */
void route_map_overwrite(const char *file, const struct route_map *known, const struct route_map *new,
                         struct buf *commands)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&new->entries, &at)) != NULL;) {
        const char *before = map_get(&known->entries, map_key(e));
        if (before == NULL)
            command("add", file, map_key(e), e->value, commands);
        if (e->key[0] != '=' && (before == NULL || strcmp(before, e->value) != 0))
            command("set", file, map_key(e), e->value, commands);
    }
}
