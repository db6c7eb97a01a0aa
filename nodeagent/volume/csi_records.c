/* The records of mounted CSI volumes; see csi_records.h. */
#include "common/base.h"
#include "nodeagent/volume/csi_records.h"

#include "common/crypto/tls.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"

#define RECORD_BYTES_MAX 65536
#define RECORD_FILE "vol_data.json"
#define DEVICES "/plugins/kubernetes.io/csi/volumeDevices/"

/* --- paths --- */

static char *directory_of(struct arena *arena, const char *directory, const char *uid, const char *volume)
{
    return arena_printf(arena, "%s/pods/%s/volumes/kubernetes.io~csi/%s", directory, uid, volume);
}

char *csi_records_target(struct arena *arena, const char *directory, const char *uid, const char *volume)
{
    return arena_printf(arena, "%s/mount", directory_of(arena, directory, uid, volume));
}

char *csi_records_staging(struct arena *arena, const char *directory, const char *driver, const char *handle)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(slice_str(handle), hash);
    return arena_printf(arena, "%s/plugins/kubernetes.io/csi/%s/%s/globalmount", directory, driver, hash);
}

char *csi_records_follow(struct arena *arena, char *path)
{
    SCOPED(buf_release) struct buf target = {0};
    if (host_entry_at(path) == HOST_ENTRY_PLAIN && host_read_link(path, &target) == 0 &&
        strstr(target.data, DEVICES) != NULL) /* a driver may publish a link of its own */
        path = arena_strdup(arena, buf_slice(&target));
    return path;
}

static char *parent_of(struct arena *arena, const char *path)
{
    return arena_strdup(arena, slice_of(path, (size_t)(strrchr(path, '/') - path)));
}

/* --- in memory --- */

static void record_free(struct csi_record *record)
{
    list_remove(&record->link);
    mem_free(record->uid);
    mem_free(record->volume);
    mem_free(record->driver);
    mem_free(record->handle);
    mem_free(record->attachment);
    mem_free(record);
}

struct csi_record *csi_records_find(const struct csi_records *r, const char *uid, const char *volume)
{
    LIST_FOR_EACH(at, (struct list *)&r->all)
    {
        struct csi_record *record = container_of(at, struct csi_record, link);
        if (strcmp(record->uid, uid) == 0 && (volume == NULL ? !record->released : strcmp(record->volume, volume) == 0))
            return record;
    }
    return NULL;
}

static void keep(struct csi_records *r, const struct csi_record *texts)
{
    struct csi_record *record = NEW(struct csi_record);
    record->uid = mem_strdup(texts->uid);
    record->volume = mem_strdup(texts->volume);
    record->driver = mem_strdup(texts->driver);
    record->handle = mem_strdup(texts->handle);
    record->attachment = mem_strdup(texts->attachment);
    record->ephemeral = texts->ephemeral;
    record->staged = texts->staged;
    record->publication = texts->publication;
    record->notes_refusal = texts->notes_refusal;
    list_push_back(&r->all, &record->link);
}

struct csi_record *csi_records_of(const struct csi_records *r, const char *uid)
{
    return csi_records_find(r, uid, NULL);
}

size_t csi_records_users(const struct csi_records *r, const char *driver, const char *handle, bool *ret_staged)
{
    size_t count = 0;
    bool staged = false;
    LIST_FOR_EACH(at, (struct list *)&r->all)
    {
        const struct csi_record *record = container_of(at, struct csi_record, link);
        bool is_user = strcmp(record->driver, driver) == 0 && strcmp(record->handle, handle) == 0;
        count += is_user;
        staged |= is_user && record->staged;
    }
    if (ret_staged != NULL)
        *ret_staged = staged;
    return count;
}

/* --- on disk --- */

static int record_write(const struct csi_records *r, const struct csi_record *texts, bool refused, struct err *reterr)
{
    struct arena arena = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *o = json_new_object(d);
    json_set_str(d, o, "specVolID", texts->volume);
    json_set_str(d, o, "volumeHandle", texts->handle);
    json_set_str(d, o, "driverName", texts->driver);
    json_set_str(d, o, "attachmentID", texts->attachment);
    json_set_str(d, o, "volumeLifecycleMode", texts->ephemeral ? "Ephemeral" : "Persistent");
    if (refused)
        json_set_str(d, o, "publication", "Refused"); /* a kubelet reads only strings here */

    const char *directory = directory_of(&arena, r->directory, texts->uid, texts->volume);
    const int rv =
        host_json_replace(arena_printf(&arena, "%s/" RECORD_FILE, directory), o, 0600, FILE_WRITE_SOON, reterr);
    arena_clear(&arena);
    return rv;
}

int csi_records_note_refusal(const struct csi_records *r, struct csi_record *record, bool refused, struct err *reterr)
{
    const int rv = record->notes_refusal == refused ? 0 : record_write(r, record, refused, reterr);
    if (rv == 0)
        record->notes_refusal = refused;
    return rv;
}

int csi_records_add(struct csi_records *r, const struct csi_record *texts, struct err *reterr)
{
    struct arena arena = {0};
    struct csi_record *known = csi_records_find(r, texts->uid, texts->volume);
    if (known != NULL) {
        known->staged = texts->staged;
        known->released = false;
        return 0;
    }
    const char *directory = directory_of(&arena, r->directory, texts->uid, texts->volume);
    int rv = host_mkdirs(arena_printf(&arena, "%s/pods/%s/volumes/kubernetes.io~csi", r->directory, texts->uid), 0750,
                         reterr);
    if (rv == 0)
        rv = host_mkdirs(directory, 0750, reterr);
    if (rv == 0)
        rv = record_write(r, texts, false, reterr);
    if (rv == 0)
        keep(r, texts);
    arena_clear(&arena);
    return rv;
}

static int link_make(struct arena *arena, char *path, const char *target, struct err *reterr)
{
    int rv = host_mkdirs(parent_of(arena, path), 0750, reterr);
    if (rv == 0 && host_entry_at(path) == HOST_ENTRY_ABSENT)
        rv = host_symlink(target, path, reterr);
    return rv < 0 ? rv : host_mkdirs(parent_of(arena, csi_records_follow(arena, path)), 0750, reterr);
}

int csi_records_link_device(const struct csi_records *r, const struct csi_record *record, bool stages,
                            struct err *reterr)
{
    struct arena arena = {0};
    const char *target = arena_printf(&arena, "%s" DEVICES "publish/%s/%s", r->directory, record->volume, record->uid);
    const char *staging = arena_printf(&arena, "%s" DEVICES "staging/%s", r->directory, record->volume);

    int rv = link_make(&arena, csi_records_target(&arena, r->directory, record->uid, record->volume), target, reterr);
    if (rv == 0 && stages)
        rv = link_make(&arena, csi_records_staging(&arena, r->directory, record->driver, record->handle), staging,
                       reterr);
    arena_clear(&arena);
    return rv;
}

static int target_remove(struct arena *arena, char *path, struct err *reterr)
{
    const char *real = csi_records_follow(arena, path);
    const int rv = host_remove_empty(real, reterr);
    if (rv < 0 || real == path)
        return rv;

    (void)host_remove_empty(parent_of(arena, real), NULL); /* other pods may have the device */
    return host_remove_empty(path, reterr);
}

/* The record's file is removed last, so that after a crash the next agent still knows the volume. */
int csi_records_remove(struct csi_records *r, struct csi_record *record, struct err *reterr)
{
    struct arena arena = {0};
    const char *directory = directory_of(&arena, r->directory, record->uid, record->volume);
    int rv = target_remove(&arena, arena_printf(&arena, "%s/mount", directory), reterr);
    if (rv == 0)
        rv = host_remove_empty(arena_printf(&arena, "%s/" RECORD_FILE, directory), reterr);
    if (rv == 0)
        rv = host_remove_empty(directory, reterr);
    if (rv == 0) {
        char *pod = arena_printf(&arena, "%s/pods/%s", r->directory, record->uid);
        record_free(record);
        /* This fails if the pod has other volumes. */
        (void)host_remove_empty(arena_printf(&arena, "%s/volumes/kubernetes.io~csi", pod), NULL);
        (void)host_remove_empty(arena_printf(&arena, "%s/volumes", pod), NULL);
        (void)host_remove_empty(pod, NULL);
    }
    arena_clear(&arena);
    return rv;
}

int csi_records_unstaged(const struct csi_records *r, const char *driver, const char *handle, struct err *reterr)
{
    struct arena arena = {0};
    char *directory = csi_records_staging(&arena, r->directory, driver, handle);
    const char *real = csi_records_follow(&arena, directory);
    int rv = host_remove_empty(real, reterr);
    if (real != directory && host_entry_at(real) != HOST_ENTRY_MOUNT) /* a block volume's driver may leave files */
        rv = host_remove_empty(directory, reterr);
    if (rv == 0)
        rv = host_remove_empty(parent_of(&arena, directory), reterr);
    arena_clear(&arena);
    return rv;
}

/* --- records of an earlier agent --- */

struct reading {
    struct csi_records *records;
    struct arena arena;
    const char *uid;
    void (*odd)(void *arg, const char *path);
    void *arg;
};

static bool record_read(struct reading *r, struct json_doc *d, const char *path, const char *volume)
{
    struct json *o = NULL;
    bool read = host_json_read(path, RECORD_BYTES_MAX, d, &o, NULL) == 0;
    const char *driver = json_string_at(o, "driverName").data, *handle = json_string_at(o, "volumeHandle").data;
    const char *attachment = json_string_at(o, "attachmentID").data;
    const bool notes_refusal = slice_is(json_string_at(o, "publication"), "Refused");
    /* A target that exists counts more than the note, because a published volume must be unpublished. */
    char *target = csi_records_target(&r->arena, r->records->directory, r->uid, volume);
    const bool refused = notes_refusal && host_entry_at(csi_records_follow(&r->arena, target)) == HOST_ENTRY_ABSENT;
    struct csi_record record = {.uid = (char *)r->uid,
                                .volume = (char *)volume,
                                .driver = (char *)driver,
                                .handle = (char *)handle,
                                .attachment = (char *)(attachment == NULL ? "" : attachment),
                                .publication = refused ? CSI_UNPUBLISHED : CSI_PUBLISHED,
                                .notes_refusal = notes_refusal,
                                .ephemeral = slice_is(json_string_at(o, "volumeLifecycleMode"), "Ephemeral")};
    if (!read || driver == NULL || handle == NULL || strchr(driver, '/') != NULL)
        return false;
    keep(r->records, &record);
    return true;
}

/* A power cut has emptied the record, and has ended the mount. A mount point that is in use cannot be removed. */
static bool discard_if_emptied(struct reading *r, const char *directory, const char *path)
{
    struct host_stat st;
    if (host_stat(path, &st) != 0 || st.size_bytes > 0)
        return false;

    return target_remove(&r->arena, arena_printf(&r->arena, "%s/mount", directory), NULL) == 0 &&
           host_remove_empty(path, NULL) == 0 && host_remove_empty(directory, NULL) == 0;
}

static void read_volume(void *arg, const char *name)
{
    struct reading *r = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const char *directory = directory_of(&r->arena, r->records->directory, r->uid, name);
    const char *path = arena_printf(&r->arena, "%s/" RECORD_FILE, directory);
    if (!record_read(r, d, path, name) && !discard_if_emptied(r, directory, path))
        r->odd(r->arg, path);
}

static void read_pod(void *arg, const char *name)
{
    struct reading *r = arg;
    r->uid = name;
    /* Most pods have none. */
    (void)host_list(arena_printf(&r->arena, "%s/pods/%s/volumes/kubernetes.io~csi", r->records->directory, name),
                    read_volume, r, NULL);
}

void csi_records_init(struct csi_records *r, const char *directory, void (*odd)(void *arg, const char *path), void *arg)
{
    struct reading reading = {.records = r, .odd = odd, .arg = arg};
    r->directory = mem_strdup(directory);
    list_init(&r->all);
    (void)host_list(arena_printf(&reading.arena, "%s/pods", directory), read_pod, &reading,
                    NULL); /* missing: nothing is mounted */
    arena_clear(&reading.arena);
}

void csi_records_release(struct csi_records *r)
{
    LIST_FOR_EACH(at, &r->all)
    record_free(container_of(at, struct csi_record, link));
    mem_free(r->directory);
}
