/* Compares where a missing object came from with what is there now; see accidents.h. */
#include "common/base.h"
#include "tools/keelson/manifests/accidents.h"

#include "tools/keelson/manifests/directory.h"
#include "tools/keelson/pki/keys.h"
#include "tools/keelson/settings/settings.h"

struct reading reading_begin(struct json_doc *d, const char *directory)
{
    return (struct reading){
        d, directory, directory_mounts(d), json_new_object(d), json_new_object(d), json_new_object(d)};
}

void reading_add(struct reading *r, const char *path, struct slice text, const char *last_id, bool last_has_changed)
{
    if (last_id == NULL) {
        json_set_bool(r->d, r->empty, path, true);
        return;
    }

    struct json *file = json_new_object(r->d), *source = json_ensure_object(r->d, file, "source");
    json_set_str(r->d, source, "path", path);
    json_set_string(r->d, source, "mount", directory_mount_of(r->mounts, path));
    json_set_int(r->d, source, "size", (int64_t)text.size);
    json_set_str(r->d, source, "last", last_id);

    json_set_bool(r->d, file, "isJSON", json_check(text, NULL) == 0);
    json_set_bool(r->d, file, "endsAbruptly", last_has_changed || !slice_has_suffix(text, SLICE("\n")));
    json_set(r->d, r->files, path, file);
}

void reading_record(const struct reading *r, const char *path, struct json *entry)
{
    const struct json *source = json_get(json_get(r->files, path), "source");
    ASSERT(source != NULL);
    json_set(r->d, entry, "source", json_copy(r->d, source));
}

/* Applying the complete file again would not bring back what these held. A custom resource may be a database. */
static bool may_hold_data(const struct json *entry)
{
    struct slice version = json_string_at(entry, "apiVersion");
    const struct slice group = slice_cut(&version, '/');
    if (slice_find(group, '.') < group.size && !slice_has_suffix(group, SLICE(".k8s.io")))
        return true;
    return list_has("Namespace CustomResourceDefinition PersistentVolumeClaim PersistentVolume StatefulSet Secret "
                    "VolumeSnapshot VolumeSnapshotContent",
                    json_string_at(entry, "kind"));
}

/* YAML that is cut between two documents looks like an edit, so that counts only if data is at stake. */
static bool is_truncated(const struct json *file, const struct json *entry, const struct json *missing)
{
    const bool lost_its_end = json_get_slice(missing, json_string_at(entry, "source.last")) != NULL &&
                              json_int_at(file, "source.size", 0) < json_int_at(entry, "source.size", 0);
    return lost_its_end && !json_bool_at(file, "isJSON", false) &&
           (json_bool_at(file, "endsAbruptly", false) || may_hold_data(entry));
}

static bool has_files_in(const struct reading *r, struct slice directory)
{
    for (struct json_iterator i = json_iterate(r->files); json_next(&i);)
        if (directory_contains(directory, i.key))
            return true;
    return false;
}

static void check_removed_file(struct reading *r, const char *path)
{
    struct buf parent = {0};
    directory_nearest(path, &parent);
    if (!has_files_in(r, buf_slice(&parent)))
        json_set_str(r->d, r->accidents, parent.data, "the directory has no manifests");
    else if (!path_is_absent(path))
        json_set_str(r->d, r->accidents, path, "it exists, but was not read");
    buf_release(&parent);
}

static void check_entry(struct reading *r, const struct json *entry, const struct json *missing)
{
    const struct slice path = json_string_at(entry, "source.path"), mount = json_string_at(entry, "source.mount");
    const struct json *file = path.size == 0 ? NULL : json_get_slice(r->files, path);

    if (path.size == 0)
        json_set_str(r->d, r->accidents, r->directory, "an object is missing that an earlier release has applied");
    else if (mount.size > 0 && json_get_slice(r->mounts, mount) == NULL)
        json_set_str(r->d, r->accidents, mount.data, "it is no longer mounted");
    else if (json_get_slice(r->empty, path) != NULL)
        json_set_str(r->d, r->accidents, path.data, "the file has no objects");
    else if (file == NULL)
        check_removed_file(r, path.data);
    else if (is_truncated(file, entry, missing))
        json_set_str(r->d, r->accidents, path.data, "the file has lost its end");
}

void reading_find_accidents(struct reading *r, const struct json *missing, const struct json *placeholders)
{
    for (struct json_iterator i = json_iterate(missing); json_next(&i);)
        check_entry(r, i.value, missing);

    /* A new file may have been meant to take over the missing objects. */
    for (struct json_iterator i = json_iterate(r->empty); json_size(missing) > 0 && json_next(&i);)
        if (json_get_slice(placeholders, i.key) == NULL)
            json_set_str(r->d, r->accidents, i.key.data, "the file has no objects");
}
