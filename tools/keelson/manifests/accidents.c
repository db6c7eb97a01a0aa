/* Compares where a missing object came from with what is there now; see accidents.h. */
#include "common/base.h"
#include "tools/keelson/manifests/accidents.h"

#include "tools/keelson/state/files.h"
#include "tools/keelson/manifests/directory.h"
#include "tools/keelson/manifests/documents.h"
#include "tools/keelson/settings/settings.h"

struct manifest_scan manifest_scan_begin(struct json_doc *d, const char *directory, const struct json *applied)
{
    return (struct manifest_scan){
        d, directory, applied, directory_mounts(d), json_new_object(d), json_new_object(d), json_new_object(d)};
}

/* Each line of a text counts, because a cut may fall into a block scalar. The parser limits the depth. */
static int64_t count_values(const struct json *v)
{
    const struct slice text = json_string(v);
    int64_t count = 1;
    for (size_t i = 0; i < text.size; i++)
        count += text.data[i] == '\n';
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        count += count_values(i.value);
    return count;
}

/* A cut between an object's name and its namespace gives it another ID, whose entry stays empty while the cut is
 * reported. NULL: the object is new. */
static const struct json *earlier_entry(const struct manifest_scan *r, const char *path, const struct json *object,
                                        const char *id)
{
    const struct json *entry = json_get(r->applied, id);
    if (json_get(entry, "values") != NULL || json_string_at(object, "metadata.namespace").size > 0)
        return entry;

    for (struct json_iterator i = json_iterate(r->applied); json_next(&i);)
        if (slice_is(json_string_at(i.value, "source.path"), path) &&
            json_same(json_get(i.value, "kind"), json_get(object, "kind")) &&
            json_same(json_get(i.value, "name"), json_at(object, "metadata.name")) &&
            json_int_at(i.value, "values", 0) > json_int_at(entry, "values", 0))
            entry = i.value;
    return entry;
}

static int64_t count_of(const struct json *ids, const char *id)
{
    int64_t count = 0;
    for (struct json_iterator i = json_iterate(ids); json_next(&i);)
        count += slice_is(json_string(i.value), id);
    return count;
}

void manifest_scan_add(struct manifest_scan *r, const struct json *listed, struct slice text,
                       const struct json *objects, struct json *ids)
{
    const char *path = json_string_at(listed, "path").data;
    if (json_size(objects) == 0) {
        json_set_bool(r->d, r->empty, path, slice_find(text, '#') == text.size);
        return;
    }

    const struct json *last = json_element(objects, json_size(objects) - 1);
    const char *last_id = json_string(json_element(ids, json_size(ids) - 1)).data;
    struct json *file = json_new_object(r->d), *source = json_ensure_object(r->d, file, "source");
    json_set_str(r->d, source, "path", path);
    json_set_string(r->d, source, "mount", directory_mount_of(r->mounts, path));
    json_set(r->d, source, "parents", json_copy(r->d, json_get(listed, "parents")));
    json_set_int(r->d, source, "size", (int64_t)text.size);
    json_set_str(r->d, source, "last", last_id);
    json_set_int(r->d, source, "lastCount", count_of(ids, last_id));
    json_set_bool(r->d, source, "isJSON", json_check(text, NULL) == 0);
    json_set_bool(r->d, source, "newline", slice_has_suffix(text, SLICE("\n")));

    json_set(r->d, file, "ids", ids);
    json_set_bool(r->d, file, "lastIsBare", json_size(last) == 3); /* apiVersion, kind and metadata */
    json_set_bool(r->d, file, "lastHasShrunk",
                  count_values(last) < json_int_at(earlier_entry(r, path, last, last_id), "values", 0));
    json_set(r->d, r->files, path, file);
}

void manifest_scan_record(const struct manifest_scan *r, const char *path, const struct json *object,
                          struct json *entry)
{
    const struct json *source = json_get(json_get(r->files, path), "source");
    ASSERT(source != NULL);
    json_set(r->d, entry, "source", json_copy(r->d, source));
    json_set_int(r->d, entry, "values", count_values(object));
    (void)json_remove(entry, "mayHaveMoved");
}

bool is_safe_to_prune(const struct json *entry)
{
    static const struct {
        const char *group, *kinds;
    } rows[] = {
        {"", "ConfigMap Service ServiceAccount"},
        {"apps", "DaemonSet Deployment ReplicaSet"},
        {"autoscaling", "HorizontalPodAutoscaler"},
        {"batch", "CronJob Job"},
        {"rbac.authorization.k8s.io", "ClusterRole ClusterRoleBinding Role RoleBinding"}, /* they only permit */
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (slice_is(documents_group(entry), rows[i].group))
            return list_has(rows[i].kinds, json_string_at(entry, "kind"));
    return false;
}

/* Upgraded clusters rely on this list, so it does not grow. */
bool may_hold_or_guard_data(const struct json *entry)
{
    const struct slice group = documents_group(entry);
    if (slice_find(group, '.') < group.size && !slice_has_suffix(group, SLICE(".k8s.io")))
        return true;
    return list_has("Namespace CustomResourceDefinition PersistentVolumeClaim PersistentVolume StatefulSet Secret "
                    "Ingress NetworkPolicy AdminNetworkPolicy BaselineAdminNetworkPolicy Bucket BucketClaim "
                    "VolumeSnapshot VolumeSnapshotContent VolumeGroupSnapshot VolumeGroupSnapshotContent",
                    json_string_at(entry, "kind"));
}

/* An object that is cut inside its metadata may have the ID of a later one. */
static bool still_has(const struct json *file, const struct json *id)
{
    if (json_same(json_at(file, "source.last"), id))
        return !json_bool_at(file, "lastIsBare", false) || !json_bool_at(file, "lastHasShrunk", false);
    return json_string(id).size > 0 && count_of(json_get(file, "ids"), json_string(id).data) > 0;
}

/* The size shows nothing, because a cut file may be a longer version. A stream of JSON may be cut to a single value. */
static bool shows_its_end(const struct json *file, const struct json *entry)
{
    if (json_bool_at(file, "source.isJSON", false) && json_bool_at(entry, "source.isJSON", false))
        return true;
    return json_same(json_at(file, "source.last"), json_at(entry, "source.last")) &&
           json_same(json_at(file, "source.lastCount"), json_at(entry, "source.lastCount"));
}

/* A file without objects and comments is what a failed generator leaves, so it counts in every pass. */
static bool may_be_cut(const struct manifest_scan *r, const struct json *earlier_files, struct slice path)
{
    const struct json *file = json_get_slice(r->files, path);
    if (json_bool(json_get_slice(r->empty, path), false))
        return true;
    return file != NULL && !shows_its_end(file, json_get_slice(earlier_files, path));
}

/* Whether one of the objects of `earlier` is now only in other files. `file` may be NULL. */
static bool has_handed_over(const struct json *earlier, const struct json *file, const struct map *declared)
{
    struct map kept = {0};
    for (struct json_iterator i = json_iterate(json_get(file, "ids")); json_next(&i);)
        (void)map_put(&kept, json_string(i.value), i.value);

    bool has = false;
    for (struct json_iterator i = json_iterate(json_get(earlier, "ids")); !has && json_next(&i);)
        has = map_get(declared, json_string(i.value)) != NULL && map_get(&kept, json_string(i.value)) == NULL;
    map_release(&kept);
    return has;
}

void manifest_scan_note_moves(const struct manifest_scan *r, const struct json *earlier_files,
                              const struct map *declared)
{
    size_t cuts = 0;
    for (struct json_iterator i = json_iterate(r->files); json_next(&i);)
        cuts += may_be_cut(r, earlier_files, i.key);
    for (struct json_iterator i = json_iterate(r->empty); json_next(&i);)
        cuts += may_be_cut(r, earlier_files, i.key);

    bool has_moves = false; /* the file that got the objects may precede this edit */
    for (struct json_iterator i = json_iterate(earlier_files); !has_moves && json_next(&i);)
        has_moves = has_handed_over(i.value, json_get_slice(r->files, i.key), declared);

    for (struct json_iterator i = json_iterate(r->applied); json_next(&i);) {
        const struct slice path = json_string_at(i.value, "source.path");
        if (path.size == 0 || map_get(declared, i.key) != NULL)
            continue;

        const size_t other_cuts = cuts - may_be_cut(r, earlier_files, path);
        if (other_cuts > 0 || has_moves)
            json_set_bool(r->d, i.value, "mayHaveMoved", true);
    }
}

bool manifest_scan_may_have_cut_off(const struct manifest_scan *r, const struct json *entry)
{
    const struct slice path = json_string_at(entry, "source.path");
    const struct json *file = path.size == 0 ? NULL : json_get_slice(r->files, path);
    return json_bool_at(entry, "mayHaveMoved", false) || (file != NULL && !shows_its_end(file, entry));
}

static bool is_truncated(const struct json *file, const struct json *entry)
{
    const bool lost_its_end = !still_has(file, json_at(entry, "source.last")) &&
                              json_int_at(file, "source.size", 0) < json_int_at(entry, "source.size", 0);
    const bool lost_newline =
        json_bool_at(entry, "source.newline", false) && !json_bool_at(file, "source.newline", false);
    return lost_its_end && !json_bool_at(file, "source.isJSON", false) &&
           (lost_newline || json_bool_at(file, "lastHasShrunk", false));
}

static bool has_files_in(const struct manifest_scan *r, struct slice directory)
{
    for (struct json_iterator i = json_iterate(r->files); json_next(&i);)
        if (directory_contains(directory, i.key))
            return true;
    return false;
}

static bool was_parent(const struct json *entry, const char *directory)
{
    const int64_t identity = directory_identity(directory);
    int64_t recorded;
    for (struct json_iterator i = json_iterate(json_at(entry, "source.parents")); identity != 0 && json_next(&i);)
        if (json_int(i.value, &recorded) && recorded == identity)
            return true;
    return false;
}

/* The outermost directory above `path` that has no manifests. */
static struct slice emptied_tree(const struct manifest_scan *r, struct slice path)
{
    size_t size = MIN(strlen(r->directory), path.size);
    while (size < path.size && (path.data[size] != '/' || has_files_in(r, slice_of(path.data, size))))
        size++;
    return slice_of(path.data, size);
}

/* A directory without any manifest may prune only its last file, and only if applying it again would repair that. */
static bool exceeds_limit_of_empty_directory(const struct manifest_scan *r, const struct json *entry,
                                             const struct json *missing)
{
    const struct slice path = json_string_at(entry, "source.path"), tree = emptied_tree(r, path);
    for (struct json_iterator i = json_iterate(missing); json_next(&i);) {
        const struct slice other = json_string_at(i.value, "source.path");
        if (directory_contains(tree, other) && !slice_equal(other, path))
            return true;
    }
    return may_hold_or_guard_data(entry);
}

static void check_removed_file(struct manifest_scan *r, const struct json *entry, const struct json *missing)
{
    const char *path = json_string_at(entry, "source.path").data;
    struct buf parent = {0};
    directory_nearest(path, &parent);
    if (!has_files_in(r, buf_slice(&parent)) &&
        (!was_parent(entry, parent.data) || exceeds_limit_of_empty_directory(r, entry, missing)))
        json_set_str(r->d, r->accidents, parent.data, "the directory has no manifests");
    else if (!path_is_absent(path))
        json_set_str(r->d, r->accidents, path, "it exists, but was not read");
    buf_release(&parent);
}

static void check_entry(struct manifest_scan *r, const struct json *entry, const struct json *missing)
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
        check_removed_file(r, entry, missing);
}

void manifest_scan_find_cuts(struct manifest_scan *r, const struct json *missing)
{
    for (struct json_iterator i = json_iterate(missing); json_next(&i);) {
        const struct slice path = json_string_at(i.value, "source.path");
        const struct json *file = path.size == 0 ? NULL : json_get_slice(r->files, path);
        if (file != NULL && is_truncated(file, i.value))
            json_set_str(r->d, r->accidents, path.data, "the file has lost its end");
    }
}

void manifest_scan_find_accidents(struct manifest_scan *r, const struct json *missing, const struct json *placeholders)
{
    for (struct json_iterator i = json_iterate(missing); json_next(&i);)
        check_entry(r, i.value, missing);

    /* A new file may have been meant to take over the missing objects. */
    for (struct json_iterator i = json_iterate(r->empty); json_size(missing) > 0 && json_next(&i);)
        if (json_get_slice(placeholders, i.key) == NULL)
            json_set_str(r->d, r->accidents, i.key.data, "the file has no objects");
}
