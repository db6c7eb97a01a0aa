/* The command line and the volumes of a static pod; see static_pod.h. */
#include "common/base.h"
#include "tools/keelson/migrate/static_pod.h"

#include "common/kube/config_file.h"
#include "common/kube/fields.h"

const char *const component_names[COMPONENTS] = {"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"};

static struct slice keep(struct json_doc *d, struct slice text) { return json_string(json_new_string(d, text)); }

static int add_word(struct static_pod *p, struct slice word, struct err *reterr)
{
    if (word.size > 0 && p->program == NULL) {
        p->program = word.data;
        return 0;
    }
    if (!slice_has_prefix(word, SLICE("--")) || strstr(word.data, "$(") != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "the argument \"%.*s\" must have the form --NAME=VALUE, without $(…)",
                       SLICE_ARGS(word));

    struct slice value = slice_from(word, 2);
    const struct slice name = keep(p->doc, slice_cut(&value, '='));
    p->flags[p->flag_count++] = (struct pod_flag){name.data, value.data == NULL ? "true" : value.data};
    return 0;
}

static int read_command(struct static_pod *p, enum component which, struct err *reterr)
{
    const struct json *lists[] = {json_get(p->container, "command"), json_get(p->container, "args")};
    const struct slice program = json_string(json_element(lists[0], 0));
    if (!slice_has_suffix(program, slice_str(component_names[which])))
        return err_set(reterr, ERR_BAD_REQUEST, "its command must begin with %s", component_names[which]);

    int rv = 0;
    p->flags = json_doc_alloc(p->doc, (json_size(lists[0]) + json_size(lists[1])) * sizeof *p->flags);
    for (size_t n = 0; n < ARRAY_LEN(lists); n++)
        for (struct json_iterator i = json_iterate(lists[n]); rv == 0 && json_next(&i);)
            rv = add_word(p, json_string(i.value), reterr);
    return rv;
}

int static_pod_parse(struct json_doc *d, enum component which, struct slice text, struct static_pod *ret,
                     struct err *reterr)
{
    struct json *pod;
    int rv = config_file_parse(d, text, &pod, reterr);
    if (rv != 0)
        return rv;

    struct static_pod p = {.doc = d, .text = keep(d, text), .spec = json_get(pod, "spec")};
    if (json_size(json_get(p.spec, "containers")) != 1 || json_size(json_get(p.spec, "initContainers")) > 0)
        return err_set(reterr, ERR_BAD_REQUEST, "it must have one container: give the others a pod of their own");

    p.container = json_element(json_get(p.spec, "containers"), 0);
    rv = read_command(&p, which, reterr);
    if (rv == 0)
        *ret = p;
    return rv;
}

const char *static_pod_flag(const struct static_pod *p, const char *name)
{
    for (size_t i = p->flag_count; i > 0; i--)
        if (strcmp(p->flags[i - 1].name, name) == 0)
            return p->flags[i - 1].value;
    return "";
}

static struct slice directory_at(const struct json *object, const char *path)
{
    struct slice directory = json_string_at(object, path);
    while (slice_has_suffix(directory, SLICE("/")))
        directory.size--;
    return directory;
}

static const struct json *innermost_mount(const struct static_pod *p, const char *path)
{
    const struct json *found = NULL;
    for (struct json_iterator i = json_iterate(json_get(p->container, "volumeMounts")); json_next(&i);) {
        const struct slice at = directory_at(i.value, "mountPath");
        const bool contains = slice_has_prefix(slice_str(path), at) && (path[at.size] == '/' || path[at.size] == '\0');
        if (contains && at.size > directory_at(found, "mountPath").size)
            found = i.value;
    }
    return found;
}

const char *static_pod_path(const struct static_pod *p, const char *path)
{
    const struct json *mount = innermost_mount(p, path);
    const struct json *volume = json_find(json_get(p->spec, "volumes"), "name", json_string_at(mount, "name"));
    if (mount == NULL || json_get(volume, "hostPath") == NULL)
        return "";

    SCOPED(buf_release) struct buf text = {0};
    buf_append_slice(&text, directory_at(volume, "hostPath.path"));
    if (directory_at(mount, "subPath").size > 0)
        buf_printf(&text, "/%.*s", SLICE_ARGS(directory_at(mount, "subPath")));
    buf_append_str(&text, path + directory_at(mount, "mountPath").size);

    const struct slice on_host = keep(p->doc, buf_slice(&text));
    return on_host.data;
}

const char *static_pod_file(const struct static_pod *p, const char *flag)
{
    return static_pod_path(p, static_pod_flag(p, flag));
}

void path_replace(struct slice text, const char *from, const char *to, struct buf *out)
{
    const size_t size = strlen(from);
    ASSERT(size > 0);

    for (size_t at = 0; at < text.size;) {
        const bool begins = at > 0 && strchr("= \"'", text.data[at - 1]) != NULL;
        const bool ends = at + size >= text.size || strchr("\r\n \"',]}", text.data[at + size]) != NULL;

        if (begins && ends && slice_has_prefix(slice_from(text, at), slice_of(from, size))) {
            buf_append_str(out, to);
            at += size;
        } else {
            buf_append_char(out, text.data[at++]);
        }
    }
}
