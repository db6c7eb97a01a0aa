/* Resolves CDI devices; see cdi.h. The format is that of the CDI specification, versions 0.3.0 to 1.1.0. */
#include "common/base.h"
#include "nodeagent/host/cdi.h"

#include "common/encoding/yaml.h"
#include "common/kube/fields.h"

struct match {
    const char *file;    /* NULL: none yet */
    struct json *edits;  /* containerEdits of the device */
    struct json *common; /* {"edits"} of the whole spec, shared by its devices */
    int priority;
    bool conflicts;
};

/* --- validation --- */

struct member {
    const char *name;
    bool (*is_valid)(const struct json *v); /* checks the value, or each element */
    bool is_list, is_required;
    const struct member *members; /* instead of `is_valid`, for objects; ends with {0} */
};

static bool is_one_of(const struct json *v, const char *words)
{
    for (struct slice rest = slice_str(words); rest.size > 0;)
        if (slice_equal(slice_cut(&rest, ' '), json_string(v)))
            return true;
    return false;
}

static bool is_any(const struct json *v) { return v != NULL; }
static bool is_text(const struct json *v)
{
    return json_type(v) == JSON_STRING && strlen(json_string(v).data) == json_string(v).size;
}
static bool is_filled(const struct json *v) { return is_text(v) && json_string(v).size > 0; }
static bool is_number(const struct json *v) { return json_int_or(v, -1) >= 0 && json_int_or(v, -1) < UINT32_MAX; }
static bool is_variable(const struct json *v)
{
    return is_text(v) && strchr(json_string(v).data, '=') != NULL && json_string(v).data[0] != '=';
}
static bool is_type(const struct json *v) { return is_text(v) && (!is_filled(v) || is_one_of(v, "b c u p")); }
static bool is_access(const struct json *v)
{
    return is_text(v) && (is_one_of(v, "none") || strspn(json_string(v).data, "rwm") == json_string(v).size);
}
static bool is_hook_name(const struct json *v)
{
    return is_one_of(v, "prestart createRuntime createContainer startContainer poststart poststop");
}
static bool is_version(const struct json *v) { return is_one_of(v, "0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0 1.0.0 1.1.0"); }
static bool is_kind(const struct json *v) { return is_text(v) && strchr(json_string(v).data, '/') != NULL; }
static bool is_name(const struct json *v) { return is_filled(v) || json_type(v) == JSON_NUMBER; } /* YAML's `name: 0` */

static const struct member node_members[] = {
    {.name = "path", .is_valid = is_filled, .is_required = true},
    {.name = "hostPath", .is_valid = is_text},
    {.name = "type", .is_valid = is_type},
    {.name = "major", .is_valid = is_number},
    {.name = "minor", .is_valid = is_number},
    {.name = "fileMode", .is_valid = is_number},
    {.name = "permissions", .is_valid = is_access},
    {.name = "uid", .is_valid = is_number},
    {.name = "gid", .is_valid = is_number},
    {0},
};
static const struct member mount_members[] = {
    {.name = "hostPath", .is_valid = is_filled, .is_required = true},
    {.name = "containerPath", .is_valid = is_filled, .is_required = true},
    {.name = "options", .is_valid = is_text, .is_list = true},
    {.name = "type", .is_valid = is_text},
    {0},
};
static const struct member hook_members[] = {
    {.name = "hookName", .is_valid = is_hook_name, .is_required = true},
    {.name = "path", .is_valid = is_filled, .is_required = true},
    {.name = "args", .is_valid = is_text, .is_list = true},
    {.name = "env", .is_valid = is_variable, .is_list = true},
    {.name = "timeout", .is_valid = is_number},
    {0},
};
static const struct member edit_members[] = {
    {.name = "env", .is_valid = is_variable, .is_list = true},
    {.name = "deviceNodes", .is_list = true, .members = node_members},
    {.name = "mounts", .is_list = true, .members = mount_members},
    {.name = "hooks", .is_list = true, .members = hook_members},
    {.name = "additionalGids", .is_valid = is_number, .is_list = true},
    {.name = "netDevices", .is_valid = is_any, .is_list = true},
    {.name = "intelRdt", .is_valid = is_any},
    {0},
};
static const struct member device_members[] = {
    {.name = "name", .is_valid = is_name, .is_required = true},
    {.name = "annotations", .is_valid = is_any},
    {.name = "containerEdits", .members = edit_members},
    {0},
};
static const struct member spec_members[] = {
    {.name = "cdiVersion", .is_valid = is_version, .is_required = true},
    {.name = "kind", .is_valid = is_kind, .is_required = true},
    {.name = "annotations", .is_valid = is_any},
    {.name = "devices", .is_list = true, .is_required = true, .members = device_members},
    {.name = "containerEdits", .members = edit_members},
    {0},
};

static int object_check(const struct member *members, struct json *object, struct err *reterr);

static int value_check(const struct member *m, struct json *v, struct err *reterr)
{
    if (m->members == NULL)
        return m->is_valid(v) ? 0 : err_set(reterr, ERR_INVALID, "%s has an invalid value", m->name);
    const int rv = object_check(m->members, v, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s", m->name);
}

static int member_check(const struct member *m, struct json *v, struct err *reterr)
{
    if (!m->is_list)
        return value_check(m, v, reterr);
    int rv = json_type(v) == JSON_ARRAY ? 0 : err_set(reterr, ERR_INVALID, "%s must be a list", m->name);
    for (struct json_iterator at = json_iterate(v); rv == 0 && json_next(&at);)
        rv = value_check(m, at.value, reterr);
    return rv;
}

/* Removes members that are null. */
static int object_check(const struct member *members, struct json *object, struct err *reterr)
{
    int rv = json_type(object) == JSON_OBJECT ? 0 : err_set(reterr, ERR_INVALID, "an object is expected");
    for (struct json_iterator at = json_iterate(object); rv == 0 && json_next(&at);) {
        const struct member *m = members;
        while (m->name != NULL && !slice_is(at.key, m->name))
            m++;
        if (m->name == NULL)
            rv = err_set(reterr, ERR_INVALID, "unknown field \"%.64s\"", at.key.data);
        else if (json_type(at.value) == JSON_NULL)
            json_iterator_remove(&at);
        else
            rv = member_check(m, at.value, reterr);
    }
    for (const struct member *m = members; rv == 0 && m->name != NULL; m++)
        if (m->is_required && json_get(object, m->name) == NULL)
            rv = err_set(reterr, ERR_INVALID, "%s is missing", m->name);
    return rv;
}

static int spec_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf converted = {0};
    int rv = json_parse(d, text, ret, NULL);
    if (rv < 0 && (rv = yaml_to_json(text, &converted, reterr)) == 0)
        rv = json_parse(d, buf_slice(&converted), ret, reterr);
    return rv < 0 ? rv : object_check(spec_members, *ret, reterr);
}

/* --- the search --- */

void cdi_search_want(struct cdi_search *s, const char *name)
{
    if (s->doc == NULL)
        s->doc = json_doc_new();
    if (map_get(&s->wanted, slice_str(name)) == NULL)
        (void)map_put(&s->wanted, slice_str(name), json_doc_alloc(s->doc, sizeof(struct match)));
}

static bool mentions_wanted_kind(const struct cdi_search *s, struct slice text)
{
    struct map_entry *e;
    for (size_t i = 0; text.size > 0 && (e = map_next(&s->wanted, &i)) != NULL;)
        if (memmem(text.data, text.size, e->key, strcspn(e->key, "=")) != NULL)
            return true;
    return false;
}

static void devices_add(struct cdi_search *s, const char *file, const struct json *spec, int priority)
{
    struct json *common = NULL;
    for (struct json_iterator at = json_iterate(json_get(spec, "devices")); json_next(&at);) {
        const struct json *given = json_get(at.value, "name");
        const struct slice own = json_type(given) == JSON_NUMBER ? json_number_text(given) : json_string(given);
        SCOPED_TEXT char *name = mem_printf("%.*s=%.*s", SLICE_ARGS(json_string_at(spec, "kind")), SLICE_ARGS(own));
        struct match *m = map_get(&s->wanted, slice_str(name));
        if (m != NULL && m->file != NULL && m->priority == priority) {
            m->conflicts = true;
            (void)err_set(&s->problem, ERR_INVALID, "%s is defined in both %s and %s", name, m->file, file);
        } else if (m != NULL && (m->file == NULL || m->priority < priority)) {
            if (common == NULL && json_get(spec, "containerEdits") != NULL) {
                common = json_new_object(s->doc);
                json_set(s->doc, common, "edits", json_copy(s->doc, json_get(spec, "containerEdits")));
            }
            *m = (struct match){.file = json_string(json_new_str(s->doc, file)).data,
                                .edits = json_copy(s->doc, json_get(at.value, "containerEdits")),
                                .common = common,
                                .priority = priority};
        }
    }
}

void cdi_search_add(struct cdi_search *s, const char *file, struct slice text, int priority)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *spec = NULL;
    struct err err;
    if (spec_parse(d, text, &spec, &err) == 0)
        devices_add(s, file, spec, priority);
    else if (mentions_wanted_kind(s, text))
        (void)err_set(&s->problem, ERR_INVALID, "%s is invalid: %s", file, err.message);
}

static void edits_append(struct json_doc *d, struct json *all, const struct json *edits)
{
    for (struct json_iterator member = json_iterate(edits); json_next(&member);) {
        if (json_type(member.value) != JSON_ARRAY)
            json_set_slice(d, all, member.key, json_copy(d, member.value));
        else
            for (struct json_iterator at = json_iterate(member.value); json_next(&at);)
                json_append(json_ensure_array(d, all, member.key.data), json_copy(d, at.value));
    }
}

int cdi_search_result(struct cdi_search *s, struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf missing = {0};
    struct map_entry *e;
    ASSERT(s->doc != NULL);
    struct json *all = json_new_object(s->doc);
    for (size_t i = 0; (e = map_next(&s->wanted, &i)) != NULL;) {
        const struct match *m = e->value;
        if (m->file == NULL || m->conflicts)
            buf_printf(&missing, "%s%s", missing.size > 0 ? ", " : "", e->key);
        edits_append(s->doc, all, json_get(m->common, "edits"));
        if (m->common != NULL) /* they apply once */
            (void)json_remove(m->common, "edits");
        edits_append(s->doc, all, m->edits);
    }
    const int rv = missing.size == 0 ? 0
                                     : err_set(reterr, ERR_NOT_FOUND, "unresolvable CDI devices %.200s%s%s",
                                               missing.data, s->problem.code == 0 ? "" : ": ", s->problem.message);
    if (rv == 0)
        *ret = all;
    return rv;
}

void cdi_search_release(struct cdi_search *s)
{
    map_release(&s->wanted);
    json_doc_free(s->doc);
}
