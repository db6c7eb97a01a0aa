/* The rules for the paths of volumes; see volume_check.h. It touches only the agent's own directory. */
#include "common/base.h"
#include "nodeagent/volume/volume_check.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"

/* --- provisioned directories --- */

static const char *mark_of(const struct volumes *v, const struct pod_volume *real)
{
    const char *slash = strrchr(real->path, '/');
    return arena_printf(v->arena, "%s/" VOLUMES_MADE "/%s", v->root, slash == NULL ? real->path : slash + 1);
}

static bool is_marked(const struct volumes *v, const struct pod_volume *real)
{
    struct host_stat st;
    return host_stat(mark_of(v, real), &st) != ERR_NOT_FOUND;
}

/* True if the volume was provisioned for an earlier installation of this node. */
static bool is_of_lost_disk(const struct volumes *v, const struct pod_volume *real)
{
    char own[17];
    return real->volumes_id != NULL && (!volumes_id_read(v->root, own) || strcmp(own, real->volumes_id) != 0);
}

static int provisioned_judge(const struct volumes *v, const struct pod_volume *real, bool exists, struct err *reterr)
{
    if (is_marked(v, real))
        return exists ? 0 : err_set(reterr, ERR_UNAVAILABLE, "%s is missing: is its disk mounted?", real->path);
    if (!exists)
        return err_set(reterr, ERR_UNAVAILABLE,
                       "%s is missing, because this node has been set up again: restore that directory, or create it "
                       "to start with an empty volume",
                       real->path);

    const int rv = host_mkdirs(arena_printf(v->arena, "%s/" VOLUMES_MADE, v->root), 0700, reterr);
    return rv < 0 ? rv : host_write_file(mark_of(v, real), (struct slice){0}, 0600, reterr);
}

/* --- the command --- */

static bool is_mounted_in_sandbox(const struct volumes *v, const struct volume_check *c)
{
    return c->is_set_up && (c->real.kind == POD_VOLUME_NFS || volumes_is_disk(v, &c->real));
}

static bool has_node_path(const struct volumes *v, const struct volume_check *c)
{
    return (c->real.kind == POD_VOLUME_HOST_PATH || c->real.kind == POD_VOLUME_LOCAL) && !is_mounted_in_sandbox(v, c);
}

/* A hostPath without a type is created, as runtimes create missing bind sources. */
static const char *creation_of(const struct volumes *v, const struct pod_volume *real)
{
    if (real->is_provisioned)
        return is_marked(v, real) || is_of_lost_disk(v, real) ? "old-volume" : "volume";
    if (*real->path_type == '\0' || strcmp(real->path_type, "DirectoryOrCreate") == 0)
        return "directory";
    return strcmp(real->path_type, "FileOrCreate") == 0 ? "file" : "nothing";
}

size_t volume_check_arguments(const struct volumes *v, struct volume_check *c, const char **argv)
{
    const bool of_node = has_node_path(v, c), in_sandbox = is_mounted_in_sandbox(v, c);
    if (!of_node && !in_sandbox && !c->covers_etc && !(c->is_set_up && c->real.kind == POD_VOLUME_CSI))
        return 0;
    c->path = of_node ? c->real.path : volumes_data(v, &c->real);

    /* Each pod may get a new provisioned volume, so the creations in one directory share their key. */
    const char *creation = of_node ? creation_of(v, &c->real) : "nothing";
    const char *slash = strcmp(creation, "volume") == 0 ? strrchr(c->path, '/') : NULL;
    const char *key = slash == NULL ? c->path : arena_strdup(v->arena, slice_of(c->path, (size_t)(slash - c->path)));
    size_t n = host_guard_arguments(v->root, key, argv);
    argv[n++] = "inspect";
    argv[n++] = arena_printf(v->arena, "%d", in_sandbox ? v->sandbox : 0);
    argv[n++] = c->path;
    argv[n++] = creation;
    argv[n++] = arena_printf(v->arena, "%o", c->real.default_mode);

    static const char *const names[] = VOLUMES_ETC_FILES;
    for (size_t i = 0; c->covers_etc && i < ARRAY_LEN(names); i++)
        argv[n++] = names[i];
    ASSERT(n <= VOLUME_CHECK_ARGV_MAX);
    return n;
}

/* --- the result --- */

static int type_judge(const struct pod_volume *real, struct slice type, struct err *reterr)
{
    static const char *const texts[][2] = {{"Directory", "directory"},
                                           {"File", "file"},
                                           {"Socket", "socket file"},
                                           {"CharDevice", "character device"},
                                           {"BlockDevice", "block device"}};
    if (type.size == 0 && real->kind == POD_VOLUME_LOCAL)
        return err_set(reterr, ERR_NOT_FOUND, "%s does not exist", real->path);

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        if (!slice_has_prefix(slice_str(real->path_type), slice_str(texts[i][0])) || slice_is(type, texts[i][0]))
            continue;
        if (type.size == 0)
            return err_set(reterr, ERR_INVALID,
                           "hostPath type check failed, %s is not a %s, unable to determine its type: "
                           "path \"%s\" does not exist",
                           real->path, texts[i][1], real->path);
        return err_set(reterr, ERR_INVALID, "hostPath type check failed: %s is not a %s, it's a %.*s", real->path,
                       texts[i][1], SLICE_ARGS(type));
    }
    return 0;
}

/* The type becomes part of a program's name. */
static int disk_judge(const struct volumes *v, const struct pod_volume *real, struct err *reterr)
{
    if (strspn(real->fs_type, "abcdefghijklmnopqrstuvwxyz0123456789") != strlen(real->fs_type))
        return err_set(reterr, ERR_INVALID, "fsType must consist of lowercase letters and digits");
    return volumes_is_disk(v, real) ? 0 : host_mkdirs(volumes_own_directory(v, real), 0755, reterr);
}

int volume_check_judge(const struct volumes *v, const struct volume_check *c, const struct json *found,
                       struct err *reterr)
{
    const struct pod_volume *real = &c->real;
    const struct slice type = json_string_at(found, "type");
    if (!has_node_path(v, c))
        return 0;
    if (!c->is_set_up && real->kind == POD_VOLUME_LOCAL && !real->is_block && slice_is(type, "BlockDevice"))
        return disk_judge(v, real, reterr);

    const int rv =
        real->is_provisioned ? provisioned_judge(v, real, type.size > 0, reterr) : type_judge(real, type, reterr);
    const bool was_disk = rv == 0 && volumes_is_disk(v, real); /* at an earlier check */
    return was_disk ? host_remove_empty(volumes_own_directory(v, real), reterr) : rv;
}
