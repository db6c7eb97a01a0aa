#include "common/base.h"
#include "nodeagent/volume/volume_files.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/buf.h"
#include "common/map.h"
#include "nodeagent/host/host.h"
#include "nodeagent/volume/trust_anchors.h"

#define PAGE_BYTES 4096  /* a tmpfs stores whole pages */
#define INODE_BYTES 1024 /* of each part of a path */
#define INODE_WORK 4096
#define SOURCE_WORK 4096
#define MOUNT_WORK 16  /* of comparing two mount paths */
#define CONVERT_WORK 4 /* for each byte that is decoded or printed */

/* --- which there are --- */

static int spend(struct volume_files *v, size_t work, size_t bytes, struct err *reterr)
{
    v->bytes += bytes;
    if (work_budget_spend(v->budget, work, bytes))
        return 0;
    return err_set(reterr, ERR_TOO_LARGE, "the pod's ConfigMaps, Secrets and volume files exceed its budget of %zu MiB; use fewer or smaller files",
                   POD_BUDGET_BYTES >> 20);
}

static int path_spend(struct volume_files *v, const char *path, struct err *reterr)
{
    size_t parts = 1;
    for (; *path != '\0'; path++)
        parts += *path == '/';
    return spend(v, parts * INODE_WORK, parts * INODE_BYTES, reterr);
}

/* Without "." and repeated or trailing slashes. NULL: it names no file in the volume. */
static const char *path_clean(struct volume_files *v, const char *given)
{
    const char *path = pod_path_clean(&v->arena, slice_str(given)) + 1;
    struct slice rest = slice_str(path);
    if (!pod_path_descends(given) || rest.size == 0 || rest.size > 4000 || slice_has_prefix(rest, SLICE("..")))
        return NULL;
    while (rest.size > 0)
        if (slice_cut(&rest, '/').size > 255)
            return NULL;
    return path;
}

static bool value_of(struct volume_files *v, const struct pod_ref *r, struct slice key, struct slice *ret)
{
    const size_t before = v->arena.total;
    const bool found = pod_data_value(r, key, &v->arena, ret);
    (void)spend(v, (v->arena.total - before) * CONVERT_WORK, 0, NULL); /* put reports it */
    return found;
}

/* A later one of the same path takes the place of the earlier. */
static int put(struct volume_files *v, const char *given, struct slice content, unsigned mode, struct err *reterr)
{
    const char *path = path_clean(v, given);
    if (path == NULL)
        return err_set(reterr, ERR_INVALID, "file path %s must be a relative path without '..'", given);
    if (path_spend(v, path, reterr) < 0 || spend(v, content.size, (content.size + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES, reterr) < 0)
        return ERR_TOO_LARGE;
    struct volume_file *file = map_get(&v->by_path, slice_str(path));
    if (file == NULL && v->count == VOLUME_FILES_MAX)
        return err_set(reterr, ERR_TOO_LARGE, "the volume has more than %d files", VOLUME_FILES_MAX);
    if (file == NULL)
        (void)map_put(&v->by_path, slice_str(path), file = &v->files[v->count++]); /* it was not there */
    *file = (struct volume_file){path, content, mode | (v->gid < 0 ? 0 : 0440), 0};
    return 0;
}

static unsigned mode_of(const struct json *item, const struct pod_volume *volume)
{
    return (unsigned)(json_int_at(item, "mode", volume->default_mode) & 0777);
}

static int put_every_key(struct volume_files *v, const struct pod_volume *volume, const struct pod_ref *r, struct err *reterr)
{
    static const char *const maps[] = {"data", "binaryData"};
    int rv = 0;
    for (size_t i = 0; i < ARRAY_LEN(maps); i++) {
        struct json_iterator at = json_iterate(json_get(r->tree, maps[i]));
        while (rv == 0 && json_next(&at)) {
            struct slice content;
            if (!value_of(v, r, at.key, &content))
                return err_set(reterr, ERR_INVALID, "key %.*s of %s is not base64", SLICE_ARGS(at.key), r->name);
            rv = put(v, arena_strdup(&v->arena, at.key), content, volume->default_mode, reterr);
        }
    }
    return rv;
}

static int put_object(struct volume_files *v, const struct pod_volume *volume, const struct pod_source *s,
                      const struct pod_data *data, struct err *reterr)
{
    enum pod_ref_kind kind = s->kind == POD_SOURCE_SECRET ? POD_REF_SECRET : POD_REF_CONFIG_MAP;
    int rv = pod_data_check(data, kind, s->object, reterr);
    if (rv == ERR_NOT_FOUND && s->optional)
        return 0;
    if (rv < 0)
        return rv;
    const struct pod_ref *r = pod_data_find(data, kind, s->object);
    if (json_size(s->items) == 0)
        return put_every_key(v, volume, r, reterr);
    struct json_iterator at = json_iterate(s->items);
    while (rv == 0 && json_next(&at)) {
        struct slice key = json_string(json_get(at.value, "key")), content;
        if (value_of(v, r, key, &content))
            rv = put(v, arena_strdup(&v->arena, json_string(json_get(at.value, "path"))), content, mode_of(at.value, volume), reterr);
        else if (!s->optional)
            rv = err_set(reterr, ERR_INVALID, "%s key: %.*s",
                         kind == POD_REF_SECRET ? "references non-existent secret" : "configmap references non-existent config", SLICE_ARGS(key));
    }
    return rv;
}

static int put_downward(struct volume_files *v, const struct pod *p, const struct pod_volume *volume, const struct pod_source *s,
                        const struct environment_facts *facts, struct err *reterr)
{
    int rv = 0;
    struct json_iterator at = json_iterate(s->items);
    while (rv == 0 && json_next(&at)) {
        const struct json *resource = json_get(at.value, "resourceFieldRef"), *divisor = json_get(resource, "divisor");
        const char *text = NULL;
        const size_t before = v->arena.total;
        if (resource != NULL) {
            struct slice by = json_type(divisor) == JSON_NUMBER ? json_number_text(divisor) : json_string(divisor);
            struct pod_resource_field f = {json_string(json_get(resource, "containerName")).data,
                                           arena_strdup(&v->arena, json_string(json_get(resource, "resource"))),
                                           by.size == 0 ? SLICE("1") : by};
            int64_t number;
            rv = downward_resource(p, NULL, facts, &f, &number, reterr);
            if (rv == 0)
                text = arena_printf(&v->arena, "%lld", (long long)number);
        } else {
            const char *field = arena_strdup(&v->arena, json_string_at(at.value, "fieldRef.fieldPath"));
            text = downward_field(p, facts, field, &v->arena);
            if (text == NULL)
                rv = err_set(reterr, ERR_INVALID, "field %s cannot be read", field);
        }
        if (rv == 0)
            rv = spend(v, (v->arena.total - before) * CONVERT_WORK, 0, reterr);
        if (rv == 0)
            rv = put(v, arena_strdup(&v->arena, json_string(json_get(at.value, "path"))), slice_str(text), mode_of(at.value, volume), reterr);
    }
    return rv;
}

/* The runAsUser that all containers have; -1: there is none. */
static int64_t common_user(const struct pod *p)
{
    for (size_t i = 1; i < p->own_count; i++)
        if (p->containers[i].run_as_user != p->containers[0].run_as_user)
            return -1;
    return p->containers[0].run_as_user;
}

/* Where the pod names the user or group that reads the file, no other can. */
static int put_private(struct volume_files *v, const struct pod *p, const struct pod_volume *volume, const char *path, struct slice content,
                       struct err *reterr)
{
    const int64_t uid = common_user(p);
    const int rv = put(v, path, arena_slice(&v->arena, content), uid >= 0 || v->gid >= 0 ? 0600 : volume->default_mode, reterr);
    if (rv == 0)
        ((struct volume_file *)map_get(&v->by_path, slice_str(path_clean(v, path))))->uid = MAX(uid, 0);
    return rv;
}

static int put_token(struct volume_files *v, const struct pod *p, const struct pod_volume *volume, const struct pod_source *s,
                     const struct pod_data *data, struct err *reterr)
{
    struct slice token;
    const int rv = pod_data_token(data, s, &token, reterr);
    if (rv < 0)
        return err_wrap(reterr, rv, "failed to fetch token");
    if (token.size == 0)
        return err_set(reterr, ERR_INVALID, "failed to fetch token: the response contains no token");
    return put_private(v, p, volume, s->path, token, reterr);
}

static int put_trust_anchors(struct volume_files *v, const struct pod *p, const struct pod_volume *volume, const struct pod_source *s,
                             const struct pod_data *data, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    const struct json *bundles = NULL;
    size_t bytes = 0;

    int rv = pod_data_bundles(data, s, &bundles, &bytes, reterr);
    if (rv == 0)
        rv = spend(v, bytes * CONVERT_WORK, 0, reterr);
    if (rv == 0)
        rv = trust_anchors_print(s->spec, bundles, p->uid, &text, reterr);
    return rv < 0 ? rv : put_private(v, p, volume, s->path, buf_slice(&text), reterr);
}

static int put_certificate(struct volume_files *v, const struct pod *p, const struct pod_volume *volume, size_t index,
                           const struct pod_data *data, struct err *reterr)
{
    const struct pod_credential *c;
    int rv = pod_certificates_get(data == NULL ? NULL : data->certificates, volume->name, index, &c, reterr);
    if (rv < 0)
        return rv;

    SCOPED_TEXT char *both = mem_printf("%.*s%.*s", SLICE_ARGS(buf_slice(&c->key)), SLICE_ARGS(buf_slice(&c->chain)));
    const struct {
        const char *field;
        struct slice content;
    } files[] = {{"credentialBundlePath", slice_str(both)}, {"keyPath", buf_slice(&c->key)}, {"certificateChainPath", buf_slice(&c->chain)}};
    for (size_t i = 0; i < ARRAY_LEN(files) && rv == 0; i++) {
        const struct slice path = json_string_at(volume->sources[index].spec, files[i].field);
        if (path.size > 0)
            rv = put_private(v, p, volume, path.data, files[i].content, reterr);
    }
    return rv;
}

/* The mount points of volumes inside this one are inodes of its tmpfs too (HOST_MOUNT_POINTS). */
static void mount_points_spend(struct volume_files *v, const struct pod *p, const struct pod_volume *volume)
{
    for (const struct pod_container *c = p->containers; c < p->containers + p->container_count; c++)
        for (const struct pod_mount *outer = c->mounts; outer < c->mounts + c->mount_count; outer++) {
            const size_t size = strlen(outer->path);
            if (strcmp(outer->volume, volume->name) != 0)
                continue;
            for (const struct pod_mount *m = c->mounts; m < c->mounts + c->mount_count && spend(v, MOUNT_WORK, 0, NULL) == 0; m++)
                if (strncmp(m->path, outer->path, size) == 0 && m->path[size] == '/')
                    (void)path_spend(v, m->path + size + 1, NULL); /* the caller's next `spend` reports it */
        }
}

int volume_files_build(struct volume_files *v, const struct pod *p, const struct pod_volume *volume, const struct pod_data *data,
                       const struct environment_facts *facts, struct err *reterr)
{
    struct work_budget whole = pod_data_budget(data), *given = v->budget;
    v->budget = given != NULL ? given : &whole;
    v->mode = volume->is_config_map ? 0777 : 01777; /* a kubelet keeps the one on disk, the others in a tmpfs each */
    v->gid = p->fs_group;
    mount_points_spend(v, p, volume);
    int rv = spend(v, volume->source_count * SOURCE_WORK, 0, reterr);
    v->files = arena_alloc(&v->arena, VOLUME_FILES_MAX * sizeof *v->files);
    for (size_t i = 0; i < volume->source_count && rv == 0; i++) {
        const struct pod_source *s = &volume->sources[i];
        if (s->kind == POD_SOURCE_DOWNWARD)
            rv = put_downward(v, p, volume, s, facts, reterr);
        else if (s->kind == POD_SOURCE_TOKEN)
            rv = put_token(v, p, volume, s, data, reterr);
        else if (s->kind == POD_SOURCE_TRUST_BUNDLE)
            rv = put_trust_anchors(v, p, volume, s, data, reterr);
        else if (s->kind == POD_SOURCE_CERTIFICATE)
            rv = put_certificate(v, p, volume, i, data, reterr);
        else
            rv = put_object(v, volume, s, data, reterr);
    }
    v->budget = given;
    return rv;
}

void volume_files_release(struct volume_files *v)
{
    map_release(&v->by_path);
    arena_clear(&v->arena);
}

/* --- how they come into place --- */

static uint64_t digest_of(const struct volume_files *v)
{
    struct buf all = {0};
    for (size_t i = 0; i < v->count; i++) {
        buf_printf(&all, "%zu %s %o %zu ", strlen(v->files[i].path), v->files[i].path, v->files[i].mode, v->files[i].content.size);
        buf_append_slice(&all, v->files[i].content);
    }
    uint64_t digest = hash_bytes(buf_slice(&all));
    buf_release(&all);
    return digest;
}

static int write_below(const struct volume_files *v, const char *folder, struct err *reterr)
{
    int rv = host_mkdirs(folder, 0755, reterr);
    for (size_t i = 0; i < v->count && rv == 0; i++) {
        char *path = mem_printf("%s/%s", folder, v->files[i].path), *slash = strrchr(path, '/');
        *slash = '\0';
        rv = host_mkdirs(path, 0755, reterr);
        *slash = '/';
        if (rv == 0)
            rv = host_write_file(path, v->files[i].content, v->files[i].mode, reterr);
        if (rv == 0 && v->files[i].uid > 0)
            rv = host_give_user(path, v->files[i].uid, reterr);
        mem_free(path);
    }
    return rv;
}

struct sweep {
    struct map heads; /* the first part of each path */
    const char *folder, *current;
    int status;
    struct err *reterr;
};

static void heads_collect(const struct volume_files *v, struct map *heads)
{
    for (size_t i = 0; i < v->count; i++) {
        struct slice rest = slice_str(v->files[i].path);
        (void)map_put(heads, slice_cut(&rest, '/'), heads);
    }
}

static void sweep_one(void *arg, const char *name)
{
    struct sweep *s = arg;
    struct buf target = {0};
    char *path = mem_printf("%s/%s", s->folder, name);
    /* Anything but our links and directories is a mount point. Removing it would unmount a volume of a running container. */
    const bool is_ours = strncmp(name, "..", 2) == 0 || host_read_link(path, &target) == 0;
    const bool keep = !is_ours || strcmp(name, "..data") == 0 || strcmp(name, s->current) == 0 || map_get(&s->heads, slice_str(name)) != NULL;
    buf_release(&target);
    if (!keep && s->status == 0)
        s->status = host_remove_tree(path, s->reterr);
    mem_free(path);
}

/* What users see: NAME → ..data/NAME for the first part of every path; made before what is no longer there goes. */
static int link_heads(const struct volume_files *v, const char *folder, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; i < v->count && rv == 0; i++) {
        struct slice rest = slice_str(v->files[i].path), head = slice_cut(&rest, '/');
        char *to = mem_printf("..data/%.*s", SLICE_ARGS(head)), *path = mem_printf("%s/%.*s", folder, SLICE_ARGS(head));
        struct buf target = {0};
        struct host_stat st;
        if (host_read_link(path, &target) != 0 && host_stat(path, &st) != 0) /* else ours, or a mount point: it stays */
            rv = host_symlink(to, path, reterr);
        buf_release(&target);
        mem_free(to);
        mem_free(path);
    }
    return rv;
}

static int names_update(const struct volume_files *v, const char *folder, const char *current, struct err *reterr)
{
    struct sweep sweep = {.folder = folder, .current = current, .reterr = reterr};
    heads_collect(v, &sweep.heads);

    int rv = link_heads(v, folder, reterr);
    if (rv == 0)
        rv = host_list(folder, sweep_one, &sweep, reterr);
    map_release(&sweep.heads);
    return rv < 0 ? rv : sweep.status;
}

/* The directory's name is ..STAMP_BYTES.DIGEST. */
size_t volume_files_held(const char *folder)
{
    struct buf name = {0};
    char *data = mem_printf("%s/..data", folder);
    const char *mark = host_read_link(data, &name) == 0 ? strrchr(name.data, '_') : NULL;
    const size_t bytes = mark == NULL ? 0 : strtoul(mark + 1, NULL, 10);
    buf_release(&name);
    mem_free(data);
    return MIN(bytes, POD_BUDGET_BYTES);
}

int volume_files_write(const struct volume_files *v, const char *folder, const char *stamp, struct err *reterr)
{
    char suffix[32];
    struct buf now = {0};
    (void)snprintf(suffix, sizeof suffix, ".%016llx", (unsigned long long)digest_of(v));
    char *data = mem_printf("%s/..data", folder), *name = mem_printf("..%s_%zu%s", stamp, v->bytes, suffix);
    char *fresh = mem_printf("%s/%s", folder, name);
    int rv = host_mkdirs(folder, v->mode, reterr);
    if (rv == 0 && v->gid >= 0) /* first, so that the links inherit it */
        rv = host_give_group(folder, v->gid, false, reterr);
    bool same = rv == 0 && host_read_link(data, &now) == 0 && slice_has_suffix(buf_slice(&now), slice_str(suffix));
    if (rv == 0 && !same) {
        rv = write_below(v, fresh, reterr);
        if (rv == 0 && v->gid >= 0)
            rv = host_give_group(fresh, v->gid, true, reterr);
        if (rv == 0)
            rv = host_symlink(name, data, reterr);
        if (rv < 0) /* otherwise each retry would leave a copy */
            (void)host_remove_tree(fresh, NULL);
    }
    if (rv == 0) /* also if the files are current: an agent may have died after it switched ..data */
        rv = names_update(v, folder, same ? now.data : name, reterr);
    buf_release(&now);
    mem_free(data);
    mem_free(name);
    mem_free(fresh);
    return rv;
}
