/* The table of fields without effect. tools/docs.sh copies `rows` into docs/compatibility.md. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/pod_security.h"
#include "apiserver/verbs/admission/unsupported_fields.h"
#include "common/mem.h"

/* Conditions on a value. */
typedef bool condition_fn(const struct json *v);

static bool is_true(const struct json *v) { return json_bool(v, false); }
static bool is_not_linux(const struct json *v) { return !slice_is(json_string(v), "linux"); }

static bool is_unknown_medium(const struct json *v)
{
    return !slice_is(json_string(v), "Memory") && !slice_has_prefix(json_string(v), SLICE("HugePages"));
}

/* If the first separator of a name is '/', then '/' and '.' are swapped (sysctl.d(5)). */
static bool is_unsafe_sysctl(const struct json *v)
{
    SCOPED_TEXT char *name = mem_slice_dup(json_string(v));
    const bool swapped = name[strcspn(name, "./")] == '/';
    for (char *c = name; swapped && *c != '\0'; c++)
        if (*c == '/' || *c == '.')
            *c = *c == '/' ? '.' : '/';
    const bool safe = security_sysctl_is_safe(slice_str(name), SECURITY_LATEST);
    return !safe;
}

static bool lacks_supported_source(const struct json *v)
{
    static const char *const sources[] = {"projected", "configMap",   "secret",    "emptyDir", "persistentVolumeClaim",
                                          "hostPath",  "downwardAPI", "ephemeral", "csi",      "nfs",
                                          "image",     "local"};
    for (size_t i = 0; i < ARRAY_LEN(sources); i++)
        if (json_get(v, sources[i]) != NULL)
            return false;
    return true;
}

#define PATH_LISTS_MAX 2

struct row {
    const struct kind *kind; /* NULL: the spec of every pod and pod template */
    const char *path;        /* "volumes[].emptyDir", with at most PATH_LISTS_MAX lists */
    condition_fn *when;      /* NULL: whenever the field is set and not empty */
    const char *text;        /* follows the path */
};

static const struct row rows[] = {
    {&kind_csidriver, "spec.seLinuxMount", is_true,
     "SELinux mount options are not supported: volumes are mounted without an SELinux context"},
    {&kind_persistentvolume, "spec", lacks_supported_source,
     "this volume type is not supported: a pod that uses it does not start (supported: csi, hostPath, local, nfs)"},
    {NULL, "os.name", is_not_linux, "nodes run only Linux: the pod does not start"},
    {NULL, "securityContext.windowsOptions", NULL, "nodes run only Linux: the pod runs without these options"},
    {NULL, "securityContext.sysctls[].name", is_unsafe_sysctl,
     "this sysctl is unsafe: the pod starts only on a node whose --allowed-unsafe-sysctls names it"},
    {NULL, "containers[].securityContext.windowsOptions", NULL,
     "nodes run only Linux: the pod runs without these options"},
    {NULL, "initContainers[].securityContext.windowsOptions", NULL,
     "nodes run only Linux: the pod runs without these options"},
    {NULL, "volumes[]", lacks_supported_source,
     "this volume type is not supported: the pod does not start (supported: configMap, csi, downwardAPI, emptyDir, "
     "ephemeral, hostPath, image, nfs, persistentVolumeClaim, projected, secret)"},
    {NULL, "volumes[].emptyDir.medium", is_unknown_medium,
     "media other than Memory and HugePages are not supported: the pod does not start"},
};

static bool is_set(const struct json *v)
{
    enum json_type type = json_type(v);
    return type == JSON_STRING ? json_string(v).size > 0 : type == JSON_BOOL || type == JSON_NUMBER || json_size(v) > 0;
}

/* A walk along one row's path. Every write of a pod makes one for each row, so it allocates only for a match. */
struct walk {
    const struct row *row;
    const char *prefix; /* where the row's path begins: the object, or the pod spec */
    size_t indexes[PATH_LISTS_MAX];
    struct strict *notes;
};

static void warn(const struct walk *w)
{
    SCOPED(buf_release) struct buf text = {0};
    const size_t *index = w->indexes;
    buf_printf(&text, "%s%s", w->prefix, *w->prefix == '\0' ? "" : ".");
    for (const char *c = w->row->path; *c != '\0'; c++) {
        buf_append_char(&text, *c);
        if (*c == '[')
            buf_printf(&text, "%zu", *index++);
    }
    strict_note(w->notes, mem_printf("%s: %s", text.data, w->row->text));
}

/* `old` is the value at the same path in the old object, or NULL. `lists` counts the lists above `v`. */
static void walk_path(struct walk *w, const struct json *v, const struct json *old, const char *path, size_t lists)
{
    while (v != NULL && *path != '\0' && *path != '[') {
        path += *path == '.';
        const struct slice key = slice_of(path, strcspn(path, ".["));
        v = json_get_slice(v, key);
        old = old == NULL ? NULL : json_get_slice(old, key);
        path += key.size;
    }
    if (v == NULL)
        return;
    if (*path == '[') {
        ASSERT(lists < PATH_LISTS_MAX);
        struct json_iterator now = json_iterate(v), was = json_iterate(old);
        for (w->indexes[lists] = 0; json_next(&now); w->indexes[lists]++)
            walk_path(w, now.value, json_next(&was) ? was.value : NULL, path + strlen("[]"), lists + 1);
        return;
    }
    const bool matches = is_set(v) && (w->row->when == NULL || w->row->when(v));
    if (matches && (old == NULL || !json_equal(v, old)))
        warn(w);
}

/* Adjacent rows that begin with the same member of the spec share its lookup. */
static void check_pod_rows(const char *prefix, const struct json *spec, const struct json *old_spec,
                           struct strict *notes)
{
    struct walk w = {.prefix = prefix, .notes = notes};
    struct slice key = {0};
    const struct json *member = NULL;
    for (w.row = rows; w.row < rows + ARRAY_LEN(rows); w.row++) {
        if (w.row->kind != NULL)
            continue;
        const struct slice first = slice_of(w.row->path, strcspn(w.row->path, ".["));
        if (!slice_equal(first, key)) {
            key = first;
            member = json_get_slice(spec, key);
        }
        if (member != NULL)
            walk_path(&w, member, json_get_slice(old_spec, key), w.row->path + key.size, 0);
    }
}

void unsupported_fields_note(const struct kind *k, const struct json *object, const struct json *old,
                             struct strict *notes)
{
    for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++)
        if (row->kind == k)
            walk_path(&(struct walk){.row = row, .prefix = "", .notes = notes}, object, old, row->path, 0);
    if (k->pod_spec != NULL)
        check_pod_rows(k->pod_spec, json_at(object, k->pod_spec), json_at(old, k->pod_spec), notes);
}
