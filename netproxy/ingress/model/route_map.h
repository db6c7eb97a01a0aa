/* The rules that the router (router/) follows, as one of HAProxy's maps, which changes without a reload. Pure.
 *
 *   DOOR:PATTERN  VALUE    a site: the rules for a host, ".domain", "*.suffix" or "*" at a door
 *   =HASH.N       TEXT     a piece of a large or shared value, which R("HASH",PIECES) stands for
 *   BACKEND       SPARE    only in a running HAProxy: the spare backend that stands for a new one (servers.h)
 *   version       HASH     changes with any other entry
 *
 * The table of guards (guards.h) is a second map of this format.
 *
 * A value is a Lua table. Users' text appears only in its strings, and S"…" marks one that is percent-encoded. So a
 * value has no quote, space, semicolon or backslash of a user. */
#ifndef NETPROXY_INGRESS_MODEL_ROUTE_MAP_H
#define NETPROXY_INGRESS_MODEL_ROUTE_MAP_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"

#define ROUTE_MAP_FILE "routes.map"
#define GUARD_MAP_FILE "guards.map"

/* A zeroed struct is empty. */
struct route_map {
    struct arena arena;
    struct map entries; /* key → const char * */
};

/* Returns what stands for `value` in other values. A large one is then stored once. json_alias repeats the result. */
struct json *route_map_share(struct route_map *t, struct json_doc *d, const struct json *value);
void route_map_put(struct route_map *t, struct slice key, const struct json *site);
void route_map_finish(struct route_map *t); /* adds the version */
size_t route_map_size_of(const struct json *value);
void route_map_print(const struct route_map *t, struct buf *out);
/* Appends the commands that turn the map from `old` into `new`, as command_lines_append does. */
void route_map_changes(const char *file, const struct route_map *old, const struct route_map *new,
                       struct buf *commands);
/* The same for a map that may have more entries than `known`. The commands remove nothing. */
void route_map_overwrite(const char *file, const struct route_map *known, const struct route_map *new,
                         struct buf *commands);
bool route_map_is_same(const struct route_map *a, const struct route_map *b); /* false if one is unfinished */
void route_map_copy(const struct route_map *from, struct route_map *to);      /* adds the entries */
void route_map_move(struct route_map *from, struct route_map *to); /* releases `to`, and leaves `from` empty */
void route_map_alias(const char *backend, const char *spare, struct buf *commands);
void route_map_release(struct route_map *t);

#endif
