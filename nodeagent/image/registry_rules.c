/* Validates and applies registries.conf; see registry_rules.h. */
#include "common/base.h"
#include "nodeagent/image/registry_rules.h"

#include "common/mem.h"
#include "nodeagent/image/toml_json.h"

static struct slice place_of(const struct json *table, const char *key)
{
    struct slice place = json_string(json_get(table, key));
    while (slice_has_suffix(place, SLICE("/")))
        place.size--;
    return place;
}

static struct slice prefix_of(const struct json *table)
{
    return place_of(table, place_of(table, "prefix").size > 0 ? "prefix" : "location");
}

static bool is_wildcard(struct slice prefix) { return slice_has_prefix(prefix, SLICE("*.")); }
static bool is_blocked(const struct json *table) { return json_bool_at(table, "blocked", false); }

/* --- validation --- */

/* A value of another type must not count as absent, because it may be meant to block a registry. */
static int types_check(const struct json *table, struct err *reterr)
{
    static const struct {
        const char *path;
        enum json_type type;
    } fields[] = {{"registry", JSON_ARRAY},
                  {"mirror", JSON_ARRAY},
                  {"credential-helpers", JSON_ARRAY},
                  {"registries.block", JSON_OBJECT},
                  {"registries.block.registries", JSON_ARRAY},
                  {"registries.insecure.registries", JSON_ARRAY},
                  {"prefix", JSON_STRING},
                  {"location", JSON_STRING},
                  {"pull-from-mirror", JSON_STRING},
                  {"insecure", JSON_BOOL},
                  {"blocked", JSON_BOOL},
                  {"mirror-by-digest-only", JSON_BOOL}};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (json_at(table, fields[i].path) != NULL && json_type(json_at(table, fields[i].path)) != fields[i].type)
            return err_set(reterr, ERR_INVALID, "\"%s\" has the wrong type", fields[i].path);
    return 0;
}

static int place_check(struct slice place, struct err *reterr)
{
    if (place.size == 0)
        return err_set(reterr, ERR_INVALID, "a registry or mirror has no location");
    if (memmem(place.data, place.size, "://", 3) != NULL)
        return err_set(reterr, ERR_INVALID, "remove the scheme from \"%.*s\"", SLICE_ARGS(place));
    if (is_wildcard(place) && strcspn(place.data, "/:@") < place.size)
        return err_set(reterr, ERR_INVALID, "the wildcard \"%.*s\" cannot have a port or a path", SLICE_ARGS(place));
    return 0;
}

static int mirror_check(const struct json *mirror, struct err *reterr)
{
    const struct slice use = json_string_at(mirror, "pull-from-mirror");
    if (use.size > 0 && !slice_is(use, "all") && !slice_is(use, "digest-only") && !slice_is(use, "tag-only"))
        return err_set(reterr, ERR_INVALID, "pull-from-mirror must be all, digest-only or tag-only");

    const int rv = types_check(mirror, reterr);
    return rv < 0 ? rv : place_check(place_of(mirror, "location"), reterr);
}

static int table_add(struct json_doc *d, struct json *by_prefix, const struct json *table, struct err *reterr)
{
    int rv = types_check(table, reterr);
    if (rv == 0)
        rv = place_check(prefix_of(table), reterr);
    for (struct json_iterator at = json_iterate(json_get(table, "mirror")); rv == 0 && json_next(&at);)
        rv = mirror_check(at.value, reterr);

    if (rv == 0 && (json_get_slice(by_prefix, prefix_of(table)) == NULL || is_blocked(table)))
        json_set_slice(d, by_prefix, prefix_of(table), json_copy(d, table));
    return rv;
}

/* Version 1 of the format has a list of locations for each flag. */
static int list_add(struct json_doc *d, struct json *by_prefix, const struct json *list, const char *flag,
                    struct err *reterr)
{
    int rv = 0;
    for (struct json_iterator at = json_iterate(list); rv == 0 && json_next(&at);) {
        struct json *table = json_new_object(d);
        json_set(d, table, "prefix", json_copy(d, at.value));
        json_set_bool(d, table, flag, true);
        rv = table_add(d, by_prefix, table, reterr);
    }
    return rv;
}

static void text_append(void *out, const char *bytes, size_t size) { buf_append_slice(out, slice_of(bytes, size)); }

static int toml_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf json = {};
    const size_t line = toml_to_json(text.data, text.size, text_append, &json);
    return line > 0 ? err_set(reterr, ERR_INVALID, "line %zu is not valid TOML", line)
                    : json_parse(d, buf_slice(&json), ret, reterr);
}

int registry_rules_add(struct registry_rules *r, struct slice text, struct err *reterr)
{
    struct json *file = NULL, *added = json_new_object(r->doc);
    int rv = toml_parse(r->doc, text, &file, reterr);
    if (rv == 0)
        rv = types_check(file, reterr);
    for (struct json_iterator at = json_iterate(json_get(file, "registry")); rv == 0 && json_next(&at);)
        rv = table_add(r->doc, added, at.value, reterr);
    if (rv == 0)
        rv = list_add(r->doc, added, json_at(file, "registries.insecure.registries"), "insecure", reterr);
    if (rv == 0)
        rv = list_add(r->doc, added, json_at(file, "registries.block.registries"), "blocked", reterr);
    if (rv < 0)
        return rv;

    if (r->by_prefix == NULL)
        r->by_prefix = json_new_object(r->doc);
    for (struct json_iterator at = json_iterate(added); json_next(&at);)
        json_set_slice(r->doc, r->by_prefix, at.key, json_copy(r->doc, at.value));
    if (json_size(json_get(file, "credential-helpers")) > 0)
        r->helpers = json_get(file, "credential-helpers");
    return 0;
}

/* --- sources --- */

/* Returns how many bytes of the name the prefix covers, or 0. A host also matches with any port. */
static size_t covered(struct slice prefix, const char *name)
{
    const struct slice host = slice_of(name, strcspn(name, ":/"));
    if (is_wildcard(prefix))
        return slice_has_suffix(host, slice_from(prefix, 1)) ? host.size : 0;
    return slice_has_prefix(slice_str(name), prefix) && strchr(":/@", name[prefix.size]) != NULL ? prefix.size : 0;
}

static const struct json *table_for(const struct registry_rules *r, const char *name)
{
    const struct json *best = NULL;
    for (struct json_iterator at = json_iterate(r->by_prefix); json_next(&at);)
        if (covered(at.key, name) > 0 && at.key.size > prefix_of(best).size)
            best = at.value;
    return best;
}

static bool mirror_serves(const struct json *table, const struct json *mirror, const struct image_ref *ref)
{
    const struct slice use = json_string_at(mirror, "pull-from-mirror");
    if (ref->digest[0] != '\0')
        return !slice_is(use, "tag-only");
    return !slice_is(use, "digest-only") && !json_bool_at(table, "mirror-by-digest-only", false);
}

static int relocate(struct image_ref *ref, struct slice prefix, struct slice location, struct err *reterr)
{
    if (location.size == 0)
        return 0;

    SCOPED_TEXT char *name =
        mem_printf("%.*s%s", SLICE_ARGS(location), ref->canonical + covered(prefix, ref->canonical));
    int rv = image_ref_parse(name, ref, NULL);
    if (rv < 0 || strcmp(ref->canonical, name) != 0) /* a short name would lead to Docker Hub */
        rv = err_set(reterr, ERR_INVALID, "registries.conf maps it to \"%s\", which is not a full image name", name);
    return rv;
}

/* The mirrors of a blocked registry are used. That is how a host is kept from contacting the registry itself. */
int registry_rules_sources(const struct registry_rules *r, const struct image_ref *ref, struct registry_source **ret,
                           struct err *reterr)
{
    const struct json *table = table_for(r, ref->canonical), *mirrors = json_get(table, "mirror");
    struct registry_source **last = ret;
    *ret = NULL;

    for (size_t i = 0; i <= json_size(mirrors); i++) {
        const struct json *place = i < json_size(mirrors) ? json_element(mirrors, i) : table;
        if (place == table ? is_blocked(table) : !mirror_serves(table, place, ref))
            continue;

        struct registry_source *source = json_doc_alloc(r->doc, sizeof *source);
        *source = (struct registry_source){.ref = *ref, .insecure = json_bool_at(place, "insecure", false)};
        source->is_plain = source->insecure && json_bool_at(place, "plain-http", false);
        const int rv = relocate(&source->ref, prefix_of(table), place_of(place, "location"), reterr);
        if (rv < 0)
            return rv;
        if (!is_blocked(table_for(r, source->ref.repository))) {
            *last = source;
            last = &source->next;
        }
    }
    return *ret != NULL ? 0 : err_set(reterr, ERR_FORBIDDEN, "its registry is blocked in registries.conf");
}
