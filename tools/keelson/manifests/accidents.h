/* Tells an accident from the deliberate removal of an object from the manifests: an empty or truncated file, and an
 * empty or unmounted directory. manifests.c asks before it prunes. */
#ifndef TOOLS_KEELSON_MANIFESTS_ACCIDENTS_H
#define TOOLS_KEELSON_MANIFESTS_ACCIDENTS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* What one pass has read. */
struct manifest_scan {
    struct json_doc *d;
    const char *directory;
    const struct json *applied; /* the entries of the earlier passes, by ID */
    const struct json *mounts;  /* from directory_mounts */
    struct json *files;         /* for the path of each file that has objects: what manifest_scan_add has seen */
    struct json *empty;         /* for the path of each file without objects: whether it lacks a comment too */
    struct json *accidents;     /* for the path of each suspect file or directory: the cause */
};

struct manifest_scan manifest_scan_begin(struct json_doc *d, const char *directory, const struct json *applied);
/* `listed` is from directory_list. `ids` is an array with the ID of each of the file's objects. */
void manifest_scan_add(struct manifest_scan *r, const struct json *listed, struct slice text,
                       const struct json *objects, struct json *ids);
/* Records in an applied object's entry where it comes from, for the time when it is missing. */
void manifest_scan_record(const struct manifest_scan *r, const char *path, const struct json *object,
                          struct json *entry);
/* Adds the truncated files to `accidents`. `missing` has the entries of the objects that would be pruned, by ID. */
void manifest_scan_find_cuts(struct manifest_scan *r, const struct json *missing);
/* Adds the other accidents, and requires that all files were read. The files in `placeholders`
 * were already empty while no object was missing. */
void manifest_scan_find_accidents(struct manifest_scan *r, const struct json *missing, const struct json *placeholders);
/* True for the few kinds that neither hold nor guard data. An object of any other kind waits for a confirmation. */
bool is_safe_to_prune(const struct json *entry);

/* --- only for clusters without manifests.confirmData --- */

/* Applying the complete file again would not bring back what these held. A custom resource may be a database.
 * An Ingress or a NetworkPolicy may guard the pods that stay. */
bool may_hold_or_guard_data(const struct json *entry);
/* Marks the entries of the missing objects that may have moved into the lost end of another file. `earlier_files` is
 * the last pass's `files`. The keys of `declared` are the IDs of the objects in the files. */
void manifest_scan_note_moves(const struct manifest_scan *r, const struct json *earlier_files,
                              const struct map *declared);
/* True if the missing object may have followed a cut between two documents. That is the same text as an edit that
 * removes the later ones, so it is no accident that stops other work. */
bool manifest_scan_may_have_cut_off(const struct manifest_scan *r, const struct json *entry);

#endif
