/* Prints and parses the stored settings: cluster.json, and the object that other masters and backups get. Two tables
 * have the keys: the settings, and `facts` below. 1.2.0 reads both forms after a rollback. Pure. */
#include "common/base.h"
#include "tools/keelson/settings/settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/encoding/utf8.h"
#include "common/encoding/yaml.h"
#include "common/mem.h"
#include "tools/keelson/settings/older_forms.h"

#define INSTALLED "installed."
#define FACT(path, type, name, required)                                                                               \
    {(path), (type), offsetof(struct cluster, name), sizeof((struct cluster *)NULL)->name, (required)}

/* What keelson itself records. An optional key is written only if it has a value. */
static const struct fact {
    const char *path;
    enum json_type type;
    size_t offset, size;
    bool always; /* it is always written, and a string must be present */
} facts[] = {
    FACT("folder", JSON_STRING, directory, true),
    FACT("programs", JSON_STRING, programs, true),
    FACT("images", JSON_STRING, images, true),
    FACT("id", JSON_STRING, id, true),
    FACT("storeRoles", JSON_STRING, local.store_roles, false),
    FACT("networked", JSON_BOOL, local.networked, true),
    FACT("kept", JSON_BOOL, kept, true),
    FACT("loadBalancer", JSON_BOOL, local.balances, false),
    FACT("dnsRelay", JSON_BOOL, local.dns_relay, false),
    FACT("staticMasters", JSON_BOOL, local.static_masters, false),
    FACT("ipv6", JSON_BOOL, ipv6, false),
    FACT("ingress", JSON_BOOL, ingress, false),
    FACT("subnet", JSON_NUMBER, local.subnet, true),
    FACT("masters", JSON_NUMBER, masters, true),
    FACT("nodes", JSON_NUMBER, nodes, true),
    FACT(INSTALLED "host", JSON_STRING, host.name, true),
    FACT(INSTALLED "apiservers", JSON_STRING, host.apiservers, true),
    FACT(INSTALLED "stores", JSON_STRING, host.stores, true),
    FACT(INSTALLED "podCIDR", JSON_STRING, host.pod_cidr, true),
    FACT(INSTALLED "exists", JSON_BOOL, exists, true),
    FACT(INSTALLED "units", JSON_BOOL, host.units, true),
    FACT(INSTALLED "witness", JSON_BOOL, host.witness, false),
    FACT(INSTALLED "encryptionKey", JSON_BOOL, has_encryption_key, false),
    FACT(INSTALLED "trial", JSON_BOOL, host.trial, false),
    FACT(INSTALLED "generation", JSON_NUMBER, host.generation, false),
};

static bool belongs_to(const struct cluster *c, const char *path)
{
    return path != NULL && (c->installed || strncmp(path, INSTALLED, strlen(INSTALLED)) != 0);
}

/* --- printing --- */

static void put(struct json_doc *d, struct json *all, const char *path, struct json *value, bool always)
{
    const char *dot = strchr(path, '.');
    if (always || json_bool(value, false) || json_int_or(value, 0) != 0 || json_string(value).size > 0)
        json_set(d, dot == NULL ? all : json_ensure_object(d, all, "installed"), dot == NULL ? path : dot + 1, value);
}

static struct json *fact_to_json(const struct fact *f, const struct cluster *c, struct json_doc *d)
{
    const void *field = (const char *)c + f->offset;
    return f->type == JSON_BOOL     ? json_new_bool(d, *(const bool *)field)
           : f->type == JSON_NUMBER ? json_new_int(d, *(const unsigned *)field)
                                    : json_new_str(d, field);
}

void plan_print(const struct cluster *c, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d), *members = json_new_array(d);
    json_set_int(d, all, "format", 1);
    for (const struct fact *f = facts; f < facts + ARRAY_LEN(facts); f++)
        if (belongs_to(c, f->path))
            put(d, all, f->path, fact_to_json(f, c, d), f->always);
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (belongs_to(c, s->stored))
            put(d, all, s->stored, setting_to_json(s, c, d), s->is_on || s->type == SETTING_DURATION);
    for (size_t i = 0; i < c->member_count; i++) {
        struct json *m = json_new_object(d);
        json_set_str(d, m, "name", c->members[i].name);
        json_set_str(d, m, "address", c->members[i].address);
        json_set_str(d, m, "storeId", c->members[i].store_id);
        json_set_int(d, m, "portBase", c->members[i].port_base);
        json_append(members, m);
    }
    json_set(d, all, "members", members);
    json_print_pretty(all, out);
}

/* --- parsing --- */

static int at_key(struct slice text, const char *path, struct err *reterr)
{
    return err_wrap(reterr, ERR_CORRUPT, "line %u: %s", MAX(yaml_line_of(text, path), 1u), path);
}

/* People look for a line, and the parser reports a byte. */
static int parse_json(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    static const char prefix[] = "invalid JSON at byte ";
    struct err why;
    if (json_parse(d, text, ret, &why) == 0)
        return 0;
    if (strncmp(why.message, prefix, strlen(prefix)) != 0)
        return err_set(reterr, ERR_CORRUPT, "%s", why.message);
    char *reason;
    const size_t offset = strtoul(why.message + strlen(prefix), &reason, 10);
    unsigned line = 1;
    for (size_t i = 0; i < MIN(offset, text.size); i++)
        line += text.data[i] == '\n';
    return err_set(reterr, ERR_CORRUPT, "line %u: invalid JSON%s", line, reason);
}

static int take_text(const struct json *value, char *ret, size_t size, struct err *reterr)
{
    const struct slice text = json_string(value);
    if (text.data == NULL || text.size >= size)
        return err_set(reterr, ERR_CORRUPT, "%s a string of at most %zu bytes",
                       value == NULL ? "is missing, and must be" : "must be", size - 1);
    memcpy(ret, text.data, text.size + 1);
    return 0;
}

static int take_fact(const struct fact *f, const struct json *value, struct cluster *c, struct err *reterr)
{
    void *field = (char *)c + f->offset;
    if (f->type == JSON_BOOL)
        *(bool *)field = json_bool(value, false);
    else if (f->type == JSON_NUMBER)
        *(unsigned *)field = (unsigned)json_int_or(value, 0);
    else if (value != NULL || f->always)
        return take_text(value, field, f->size, reterr);
    return 0;
}

/* A number or a boolean of another type is only warned of. */
static bool is_ignored(enum json_type wanted, const struct json *value)
{
    return wanted != JSON_STRING && json_type(value) != wanted;
}

static int take_members(struct slice text, const struct json *list, struct cluster *c, struct err *reterr)
{
    if (json_size(list) != c->member_count) {
        (void)err_set(reterr, ERR_CORRUPT, "must have %zu entries, to agree with masters and nodes", c->member_count);
        return at_key(text, "members", reterr);
    }
    for (size_t i = 0; i < c->member_count; i++) {
        const struct json *entry = json_element(list, i);
        struct member *m = &c->members[i];
        const char *key = "name";
        char path[64];
        int rv =
            slice_is(json_string_at(entry, key), m->name) ? 0 : err_set(reterr, ERR_CORRUPT, "must be %s", m->name);
        if (rv == 0)
            rv = take_text(json_get(entry, key = "address"), m->address, sizeof m->address, reterr);
        if (rv == 0)
            rv = take_text(json_get(entry, key = "storeId"), m->store_id, sizeof m->store_id, reterr);
        m->port_base = (unsigned)json_int_at(entry, "portBase", 0);
        (void)snprintf(path, sizeof path, "members.%zu.%s", i, key);
        if (rv != 0)
            return at_key(text, path, reterr);
    }
    return 0;
}

static int take_all(struct slice text, const struct json *all, struct cluster *c, struct err *reterr)
{
    const uint64_t ids[KEELSON_MASTERS_MAX + 2] = {0};
    if (json_int_at(all, "format", 0) != 1) {
        (void)err_set(reterr, ERR_FORMAT, "must be 1: this release of keelson reads no other format");
        return at_key(text, "format", reterr);
    }
    c->installed = json_get(all, "installed") != NULL;
    for (const struct fact *f = facts; f < facts + ARRAY_LEN(facts); f++)
        if (belongs_to(c, f->path) && take_fact(f, json_at(all, f->path), c, reterr) != 0)
            return at_key(text, f->path, reterr);
    char id[sizeof c->id];
    memcpy(id, c->id, sizeof id); /* plan_members makes a new one */
    if (c->installed)
        plan_host(c, cluster_has_master(c), c->nodes != 0, "", 0);
    else if (plan_members(c, c->masters, c->nodes, ids, reterr) != 0)
        return at_key(text, c->nodes > KEELSON_NODES_MAX ? "nodes" : "masters", reterr);
    memcpy(c->id, id, sizeof id);
    for (const struct setting *s = settings; s->key != NULL; s++) {
        const struct json *value = belongs_to(c, s->stored) ? json_at(all, s->stored) : NULL;
        if (value != NULL && !is_ignored(setting_json_type(s), value) && older_forms_take(s, value, c, reterr) != 0)
            return at_key(text, s->stored, reterr);
    }
    older_forms_convert(c);
    plan_tag(c->directory, c->tag);
    return take_members(text, json_get(all, "members"), c, reterr);
}

int plan_parse(struct slice text, struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all;
    text = utf8_without_mark(text);
    *c = (struct cluster){0};
    int rv = parse_json(d, text, &all, reterr);
    if (rv == 0)
        rv = take_all(text, all, c, reterr);
    return rv == 0 ? 0 : ERR_CORRUPT;
}

/* --- the cluster's settings --- */

void shared_settings_print(const struct cluster *c, struct json_doc *d, struct json *object)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->scope == SCOPE_CLUSTER)
            json_set(d, object, setting_shared_name(s), setting_to_json(s, c, d));
    json_set_bool(d, object, FALSE_IS_CHOSEN, true);
    json_set_bool(d, object, "encryptionKey", c->has_encryption_key);
    json_set_int(d, object, "generation", c->host.generation);
    /* By cluster ID, because a restored store holds the settings that the original has published. */
    json_set_bool(d, json_ensure_object(d, object, "trial"), c->id, c->host.trial);
}

int shared_settings_take(const struct json *object, struct cluster *c, struct err *reterr)
{
    for (const struct setting *s = settings; s->key != NULL; s++) {
        const struct json *value = older_forms_shared(object, s);
        if (value != NULL && older_forms_take(s, value, c, reterr) != 0)
            return err_wrap(reterr, ERR_CORRUPT, "the cluster's setting %s", s->key);
    }

    c->has_encryption_key = json_bool_at(object, "encryptionKey", c->has_encryption_key);
    c->host.trial = json_bool(json_get(json_get(object, "trial"), c->id), c->host.trial);
    c->host.generation = (unsigned)json_int_at(object, "generation", c->host.generation);
    older_forms_convert(c);
    return 0;
}

/* --- warnings --- */

static const struct setting *stored_setting(const char *path)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->stored != NULL && strcmp(s->stored, path) == 0)
            return s;
    return NULL;
}

/* JSON_NONE: the key is unknown. */
static enum json_type type_at(const char *path)
{
    for (const struct fact *f = facts; f < facts + ARRAY_LEN(facts); f++)
        if (strcmp(f->path, path) == 0)
            return f->type;
    return stored_setting(path) == NULL ? JSON_NONE : setting_json_type(stored_setting(path));
}

static void warn_of(struct slice text, const char *path, const struct json *value, struct buf *out)
{
    const bool is_inner = strncmp(path, INSTALLED, strlen(INSTALLED)) == 0;
    SCOPED_TEXT char *other = is_inner ? mem_strdup(path + strlen(INSTALLED)) : mem_printf(INSTALLED "%s", path);
    const struct setting *s = stored_setting(path);
    const enum json_type type = type_at(path);
    struct err why = {0};
    if (type == JSON_NONE && type_at(other) != JSON_NONE)
        (void)err_set(&why, ERR_BAD_REQUEST, "has no effect here: it belongs %s",
                      is_inner ? "at the top level" : "in \"installed\"");
    else if (type == JSON_NONE)
        (void)err_set(&why, ERR_BAD_REQUEST, "is unknown and has no effect: keelson config show lists the settings");
    else if (is_ignored(type, value))
        (void)err_set(&why, ERR_BAD_REQUEST, "has no effect: it must be %s, without quotes",
                      type == JSON_BOOL ? "true or false"
                      : s != NULL       ? "a number of seconds"
                                        : "a number");
    else if (s != NULL)
        (void)setting_from_json(s, value, &(struct cluster){}, &why); /* plan_parse accepts some of these */
    if (why.code != 0)
        buf_printf(out, "line %u: %s %s\n", MAX(yaml_line_of(text, path), 1u), path, why.message);
}

void plan_warnings(struct slice text, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL;
    SCOPED(buf_release) struct buf path = {0};
    text = utf8_without_mark(text);
    (void)json_parse(d, text, &all, NULL); /* plan_parse reports that */
    if (json_duplicate(all, &path))
        buf_printf(out, "line %u: %s is there twice, and only one counts\n", yaml_line_of(text, path.data), path.data);
    for (struct json_iterator i = json_iterate(all); json_next(&i);)
        if (!list_has("format members installed", i.key))
            warn_of(text, i.key.data, i.value, out);
    for (struct json_iterator i = json_iterate(json_get(all, "installed")); json_next(&i);) {
        buf_reset(&path);
        buf_printf(&path, INSTALLED "%.*s", SLICE_ARGS(i.key));
        warn_of(text, path.data, i.value, out);
    }
}
