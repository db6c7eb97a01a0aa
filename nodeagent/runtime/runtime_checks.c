/* Checks the paths of a call's volumes, one helper process after the other; see runtime_work_check. */
#include "common/base.h"
#include "nodeagent/runtime/runtime_work.h"

#define CHECK_TIMEOUT_MS 120000 /* as long as a kubelet waits for a pod's volumes */

static void check_next(struct runtime_work *w);

static bool container_uses(const struct pod_container *c, const struct pod_volume *volume)
{
    bool uses = false;
    for (size_t i = 0; i < c->mount_count; i++)
        uses |= strcmp(c->mounts[i].volume, volume->name) == 0;
    for (size_t i = 0; i < c->device_count; i++)
        uses |= strcmp(c->devices[i].volume, volume->name) == 0;
    return uses;
}

static bool covers_etc(const struct pod_container *c, const struct pod_volume *real)
{
    for (size_t i = 0; i < c->mount_count; i++)
        if (strcmp(c->mounts[i].volume, real->name) == 0 && strcmp(c->mounts[i].path, "/etc") == 0)
            return binds_is_read_only(&c->mounts[i], real);
    return false;
}

/* A disk is mounted only in the pods' namespaces, so its group is taken from the other pod. */
static void group_compare(struct runtime_work *w, const struct pod_volume *real, const struct json *found)
{
    const struct runtime_call *r = w->request;
    const bool is_directory = slice_is(json_string_at(found, "type"), "Directory");
    const int64_t group = is_directory ? json_int_at(found, "gid", 0) : real->shared_group;
    if (group == r->pod->fs_group || r->warn == NULL)
        return;

    struct err why;
    (void)err_set(&why, ERR_CONFLICT,
                  "The requested fsGroup is %lld, but the volume %s has GID %lld. The volume may not be shareable.",
                  (long long)r->pod->fs_group, real->spec_name, (long long)group);
    (void)r->warn(r->data, "AlreadyMountedVolume", &why);
}

static void on_inspected(struct runtime_work *w, int status)
{
    const struct volumes v = runtime_work_volumes(w);
    const struct volume_check *c = &w->check;
    struct json *found = NULL;
    int rv = status < 0 ? status : json_parse(w->found_doc, w->output, &found, &w->err);
    if (rv == 0)
        rv = volume_check_judge(&v, c, found, &w->err);
    if (rv < 0) {
        w->checked(w, c->is_set_up ? rv : volumes_failed(&c->real, rv, &w->err));
        return;
    }

    json_set(w->found_doc, w->found, c->real.name, found);
    if (!c->is_set_up && c->real.is_shared)
        group_compare(w, &c->real, found);
    check_next(w);
}

/* volumes_prepare or binds_build reports a volume that cannot be resolved. */
static size_t check_prepare(struct runtime_work *w, const struct volumes *v, const struct pod_volume *volume)
{
    struct volume_check *c = &w->check;
    *c = (struct volume_check){.is_set_up = w->request->verb == RUNTIME_CONTAINER_START};
    const bool is_due =
        c->is_set_up ? container_uses(runtime_work_container(w), volume) : volumes_needs_setup(v, volume);
    if (!is_due || volumes_resolve(v, volume, &c->real, NULL) < 0)
        return 0;

    c->covers_etc = c->is_set_up && covers_etc(runtime_work_container(w), &c->real);
    _Static_assert(ARRAY_LEN(w->argv) > VOLUME_CHECK_ARGV_MAX, "w->argv must hold the arguments");
    return volume_check_arguments(v, c, w->argv);
}

static void check_next(struct runtime_work *w)
{
    const struct volumes v = runtime_work_volumes(w);
    size_t count = 0;
    while (count == 0 && w->next_volume < v.pod->volume_count)
        count = check_prepare(w, &v, &v.pod->volumes[w->next_volume++]);

    if (count == 0)
        w->checked(w, 0);
    else
        runtime_work_help_volume(w, count, w->check.path, CHECK_TIMEOUT_MS, on_inspected);
}

void runtime_work_check(struct runtime_work *w, int status)
{
    ASSERT(w->found_doc == NULL);
    w->found_doc = json_doc_new();
    w->found = json_new_object(w->found_doc);
    w->next_volume = 0;

    if (status < 0)
        w->checked(w, status);
    else
        check_next(w);
}
