/* Accesses a node's images from outside the agent; see image_node.h. */
#include "common/base.h"
#include "nodeagent/runtime/image_node.h"

#include "common/map.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/host/backing_disk.h"
#include "common/mem.h"

#define DESCRIPTION "image-store" /* .json, in the node's directory */
#define STATE_BYTES_MAX ((size_t)4 * 1024 * 1024)

int image_node_describe(const char *root, const char *endpoint, const char *preloaded, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *description = json_new_object(d);
    SCOPED_TEXT char *path = mem_printf("%s/" DESCRIPTION ".json", root);
    if (endpoint != NULL)
        json_set_str(d, description, "endpoint", endpoint);
    else if (preloaded != NULL)
        json_set_str(d, description, "preloaded", preloaded);
    return host_json_write(path, description, 0640, reterr);
}

static const char *path_of(struct image_node *n, const char *name)
{
    return arena_printf(&n->arena, "%s/%s", n->root, name);
}

/* NULL if the file is missing or corrupt. */
static const struct json *state_read(struct image_node *n, const char *directory, const char *name)
{
    struct json *value = NULL;
    return host_list_read(directory, name, STATE_BYTES_MAX, n->doc, &value, NULL) == 0 ? value : NULL;
}

int image_node_open(struct image_node *n, bool changes, struct err *reterr)
{
    struct json *description = NULL;
    n->doc = json_doc_new();
    n->lock = -1;
    int rv = host_list_read(n->root, DESCRIPTION, STATE_BYTES_MAX, n->doc, &description, reterr);
    if (rv == 0 && description == NULL)
        return err_set(reterr, ERR_NOT_FOUND,
                       "the node agent has not run with this release yet: see keelson start and keelson upgrade");
    n->endpoint = json_string_at(description, "endpoint").data;
    n->preloaded = json_string_at(description, "preloaded").data;
    if (rv < 0 || !changes)
        return rv;
    rv = host_mkdirs(path_of(n, IMAGE_IMPORTED "/blobs"), 0700, reterr);
    if (rv == 0)
        n->lock =
            host_lock(path_of(n, IMAGE_IMPORTED "/blobs"), reterr); /* the layout's own lock is held only briefly */
    return rv < 0 ? rv : MIN(n->lock, 0);
}

void image_node_release(struct image_node *n)
{
    if (n->doc != NULL)
        host_unlock(n->lock);
    json_doc_free(n->doc);
    arena_clear(&n->arena);
}

static const char *text_of(struct image_node *n, struct slice text) { return arena_strdup(&n->arena, text); }

/* "": not a valid image name. */
static const char *canonical(struct image_node *n, struct slice name)
{
    struct image_ref ref;
    return image_ref_parse(text_of(n, name), &ref, NULL) == 0 ? text_of(n, slice_str(ref.canonical)) : "";
}

static const char *size_text(struct image_node *n, double bytes)
{
    return arena_printf(&n->arena, "%.1f MiB", bytes / 1048576);
}

static void row_add(struct image_node *n, struct image_row row)
{
    row.next = n->rows;
    if (row.name[0] != '\0')
        n->rows = arena_dup(&n->arena, &row, sizeof row);
}

bool image_row_matches(const struct image_row *row, const struct image_ref *ref)
{
    const size_t size = strlen(ref->repository);
    const bool has_repository =
        strncmp(row->name, ref->repository, size) == 0 && (row->name[size] == ':' || row->name[size] == '@');
    return strcmp(row->name, ref->canonical) == 0 ||
           (has_repository && ref->digest[0] != '\0' && strcmp(row->source, ref->digest) == 0);
}

/* --- the agent's layouts --- */

static void layout_read(struct image_node *n, const char *layout, enum image_origin origin)
{
    struct json *index = NULL;
    if (layout != NULL)
        (void)image_layout_index(layout, n->doc, &index, NULL); /* as in image_layout_find */
    for (struct json_iterator at = json_iterate(json_get(index, "manifests")); json_next(&at);) {
        struct json *manifest = NULL;
        (void)image_layout_manifest(layout, image_layout_digest(at.value), n->architecture, n->doc, &manifest,
                                    NULL); /* on failure the ID is unknown */
        row_add(n, (struct image_row){.name = canonical(n, image_layout_name(at.value)),
                                      .id = text_of(n, json_string_at(manifest, "config.digest")),
                                      .source = text_of(n, image_layout_source(at.value)),
                                      .size = size_text(n, (double)image_manifest_size(manifest)),
                                      .origin = origin});
    }
}

struct sweep {
    struct image_node *n;
    struct map needed;
};

static void blob_sweep(void *arg, const char *name)
{
    struct sweep *s = arg;
    if (map_get(&s->needed, slice_str(arena_printf(&s->n->arena, "sha256:%s", name))) == NULL)
        (void)host_remove_empty(arena_printf(&s->n->arena, "%s/" IMAGE_IMPORTED "/blobs/sha256/%s", s->n->root, name),
                                NULL); /* the next sweep retries */
}

/* Only the agent removes unpacked layers and pulled blobs, because only it knows which are in use. */
static int unneeded_remove(struct image_node *n, bool notifies_agent, struct err *reterr)
{
    struct sweep s = {.n = n};
    struct json *index = NULL;
    const char *layout = path_of(n, IMAGE_IMPORTED);
    const int rv = image_layout_index(layout, n->doc, &index, NULL);
    if ((rv == 0 || rv == ERR_NOT_FOUND) && image_layout_needs(layout, index, (struct slice){0}, n->doc, &s.needed))
        (void)host_list(path_of(n, IMAGE_IMPORTED "/blobs/sha256"), blob_sweep, &s, NULL); /* nothing was imported */
    map_release(&s.needed);
    return notifies_agent ? host_write_file(path_of(n, IMAGE_COLLECT_WANTED), (struct slice){0}, 0644, reterr) : 0;
}

/* The blobs' contents are synced. Their names must be too, before the index refers to them. */
static int blob_names_sync(struct image_node *n, struct err *reterr)
{
    static const char *const directories[] = {IMAGE_IMPORTED "/blobs/sha256", IMAGE_IMPORTED "/blobs", IMAGE_IMPORTED,
                                              "."};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(directories); i++)
        rv = host_sync_directory(path_of(n, directories[i]), reterr);
    return rv;
}

static int blobs_link(struct image_node *n, const char *layout, struct err *reterr)
{
    struct json *index = NULL;
    SCOPED(map_release) struct map needed = {0};
    struct map_entry *e;
    struct host_blob blob;
    int rv = image_layout_index(layout, n->doc, &index, reterr);
    if (rv == 0 && !image_layout_needs(layout, index, (struct slice){0}, n->doc, &needed))
        rv = err_set(reterr, ERR_IO, "cannot read a manifest in %s", layout);
    for (size_t i = 0; rv == 0 && (e = map_next(&needed, &i)) != NULL;)
        rv = host_blob_store(layout, arena_printf(&n->arena, "blobs/sha256/%s", e->key + strlen("sha256:")), true,
                             path_of(n, IMAGE_IMPORTED), &blob, reterr);
    return rv < 0 ? rv : blob_names_sync(n, reterr);
}

/* --- containerd --- */

/* The CRI plugin adds a name that is the image's ID, with the same target as its other names. */
static int containerd_read(struct image_node *n, struct err *reterr)
{
    SCOPED(map_release) struct map ids = {}, images = {}; /* by target; by ID */
    struct json *names = NULL, *sizes = NULL;
    struct image_ref ref;
    int rv = n->list(n, IMAGE_LIST_NAMES, &names, reterr);
    if (rv == 0)
        rv = n->list(n, IMAGE_LIST_SIZES, &sizes, reterr);

    for (struct json_iterator at = json_iterate(sizes); json_next(&at);)
        (void)map_put(&images, json_string_at(at.value, "id"), at.value);
    for (struct json_iterator at = json_iterate(names); json_next(&at);)
        if (image_digest_valid(json_string_at(at.value, "name")))
            (void)map_put(&ids, json_string_at(at.value, "target.digest"), json_get(at.value, "name"));

    for (struct json_iterator at = json_iterate(names); json_next(&at);) {
        const struct slice name = json_string_at(at.value, "name"), target = json_string_at(at.value, "target.digest");
        const struct slice id = json_string(map_get(&ids, target));
        if (image_digest_valid(name) || image_ref_parse(text_of(n, name), &ref, NULL) != 0)
            continue;

        const bool is_pinned = image_layout_find(path_of(n, IMAGE_PINNED), &ref, n->doc) != NULL;
        row_add(n, (struct image_row){.name = text_of(n, name),
                                      .id = text_of(n, id),
                                      .source = text_of(n, target),
                                      .size = size_text(n, (double)json_int_at(map_get(&images, id), "size", 0)),
                                      .origin = is_pinned ? IMAGE_WAS_IMPORTED : IMAGE_PULLED});
    }
    return rv;
}

/* Checks for sandboxes, and for containers that the agent did not create. */
static int containerd_check_unused(struct image_node *n, const struct image_ref *ref, struct err *reterr)
{
    struct json *containers = NULL;
    const int rv = n->list(n, IMAGE_LIST_CONTAINERS, &containers, reterr);
    for (struct json_iterator at = json_iterate(containers); json_next(&at);)
        if (slice_is(json_string_at(at.value, "image"), ref->canonical))
            return err_set(reterr, ERR_CONFLICT, "%s is in use by container %.12s of containerd", ref->canonical,
                           text_of(n, json_string_at(at.value, "id")));
    return rv;
}

static int ctr_import(struct image_node *n, const char *layout, struct err *reterr)
{
    static const char script[] =
        "tar -C \"$1\" -cf - oci-layout index.json blobs | ctr --address \"$2\" --namespace k8s.io images import -";
    const int rv = host_mkdirs(path_of(n, IMAGE_PINNED), 0755, reterr);
    return rv < 0
               ? rv
               : host_program_run((const char *[]){"sh", "-c", script, "sh", layout, n->endpoint, NULL}, NULL, reterr);
}

/* --- the images that pods use --- */

struct search {
    struct image_node *n;
    const char *pod, *directory;
};

static void use_add(const struct search *s, const struct json *note)
{
    struct image_node *n = s->n;
    const struct image_use use = {s->pod, canonical(n, json_string_at(note, "name")),
                                  text_of(n, json_string_at(note, "image")), n->uses};
    n->uses = arena_dup(&n->arena, &use, sizeof use);
}

static void on_attempt(void *arg, const char *name)
{
    const struct search *s = arg;
    use_add(s, state_read(s->n, arena_printf(&s->n->arena, "%s/%s", s->directory, name), "meta"));
}

static void on_container(void *arg, const char *name)
{
    struct search s = *(struct search *)arg;
    s.directory = arena_printf(&s.n->arena, "%s/%s", s.directory, name);
    (void)host_list(s.directory, on_attempt, &s, NULL); /* it has just been removed */
}

static void on_pod(void *arg, const char *uid)
{
    const struct search *all = arg;
    struct image_node *n = all->n;
    const char *directory = arena_printf(&n->arena, "%s/%s", all->directory, uid);
    const struct json *pod = state_read(n, directory, "pod");
    struct search s = {n,
                       arena_printf(&n->arena, "%s/%s", text_of(n, json_string_at(pod, "namespace")),
                                    text_of(n, json_string_at(pod, "name"))),
                       arena_printf(&n->arena, "%s/containers", directory)};
    (void)host_list(s.directory, on_container, &s, NULL); /* none started yet */
    const struct json *volumes = state_read(n, arena_printf(&n->arena, "%s/sandbox", directory), HOST_IMAGES);
    for (struct json_iterator at = json_iterate(volumes); json_next(&at);) {
        use_add(&s, at.value);
        n->uses->name = ""; /* that was the volume's name */
    }
}

int image_node_read(struct image_node *n, struct err *reterr)
{
    char *run = host_mounts_run_directory(n->root);
    (void)host_list(run, on_pod, &(struct search){.n = n, .directory = run}, NULL); /* no pod yet */
    mem_free(run);

    if (n->endpoint != NULL)
        return containerd_read(n, reterr);
    layout_read(n, n->preloaded, IMAGE_PRELOADED);
    layout_read(n, path_of(n, "images"), IMAGE_PULLED);
    layout_read(n, path_of(n, IMAGE_IMPORTED), IMAGE_WAS_IMPORTED);
    return 0;
}

/* --- changes --- */

int image_node_add(struct image_node *n, const char *layout, const struct json *entries, int64_t now_ms,
                   struct err *reterr)
{
    const char *index = path_of(n, n->endpoint != NULL ? IMAGE_PINNED : IMAGE_IMPORTED);
    bool replaces = false;
    int rv = n->endpoint != NULL ? ctr_import(n, layout, reterr) : blobs_link(n, layout, reterr);
    for (struct json_iterator at = json_iterate(entries); rv == 0 && json_next(&at);) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct json *entry = json_copy(d, at.value);
        struct image_ref ref;
        struct image_layout_addition a = {entry, image_layout_name(at.value).data,
                                          json_string_at(at.value, "source").data, now_ms, FILE_DURABLE};
        (void)json_remove(entry, "source");
        if (image_ref_parse(a.name, &ref, NULL) == 0) {
            replaces |= image_layout_find(index, &ref, d) != NULL;
            a.now_ms = image_layout_later_ms(path_of(n, "images"), &ref, now_ms);
        }
        rv = image_layout_add(index, &a, reterr);
    }
    const int swept = n->endpoint != NULL ? 0 : unneeded_remove(n, replaces, rv == 0 ? reterr : NULL);
    return rv < 0 ? rv : swept;
}

/* containerd's references by digest exist only for the sake of the tags. */
static bool keeps_a_name(const struct image_node *n, const char *id, const struct image_ref *removed)
{
    for (const struct image_row *row = n->rows; row != NULL; row = row->next)
        if (strcmp(row->id, id) == 0 && (row->origin == IMAGE_PRELOADED || !image_row_matches(row, removed)) &&
            (n->endpoint == NULL || row->origin == IMAGE_WAS_IMPORTED || strchr(row->name, '@') == NULL))
            return true;
    return false;
}

int image_node_may_remove(struct image_node *n, const struct image_ref *ref, struct err *reterr)
{
    bool is_removable = false, is_preloaded = false;
    for (const struct image_row *row = n->rows; row != NULL; row = row->next) {
        if (!image_row_matches(row, ref))
            continue;
        *(row->origin == IMAGE_PRELOADED ? &is_preloaded : &is_removable) = true;
        const bool is_last = row->id[0] != '\0' && !keeps_a_name(n, row->id, ref);
        for (const struct image_use *use = n->uses; use != NULL && row->origin != IMAGE_PRELOADED; use = use->next)
            if (strcmp(use->name, row->name) == 0 || strcmp(use->name, ref->canonical) == 0 ||
                (strcmp(use->id, row->id) == 0 && row->id[0] != '\0' && (is_last || use->name[0] == '\0')))
                return err_set(reterr, ERR_CONFLICT, "%s is in use by pod %s: delete the pod first", row->name,
                               use->pod);
    }
    if (is_removable)
        return n->endpoint == NULL ? 0 : containerd_check_unused(n, ref, reterr);
    return is_preloaded ? err_set(reterr, ERR_FORBIDDEN, "%s is preloaded from %s and cannot be removed",
                                  ref->canonical, n->preloaded)
                        : err_set(reterr, ERR_NOT_FOUND, "image %s not found: see keelson image list", ref->canonical);
}

static int ctr_remove_one(struct image_node *n, const char *name, struct err *reterr)
{
    const char *argv[] = {"ctr",    "--address", n->endpoint, "--namespace", "k8s.io",
                          "images", "remove",    "--sync",    name,          NULL};
    return host_program_run(argv, NULL, reterr);
}

/* containerd frees an image once its id and its references by digest are gone, too. */
static int ctr_remove(struct image_node *n, const struct image_ref *ref, struct err *reterr)
{
    const char *id = "";
    int rv = 0;
    for (const struct image_row *row = n->rows; row != NULL; row = row->next)
        if (image_row_matches(row, ref) && !keeps_a_name(n, row->id, ref))
            id = row->id;
    for (const struct image_row *row = n->rows; row != NULL && rv == 0; row = row->next)
        if (image_row_matches(row, ref) || (id[0] != '\0' && strcmp(row->id, id) == 0))
            rv = ctr_remove_one(n, row->name, reterr);
    return rv < 0 || id[0] == '\0' ? rv : ctr_remove_one(n, id, reterr);
}

int image_node_remove(struct image_node *n, const struct image_ref *ref, struct err *reterr)
{
    /* The agent's loop takes the lock of the first, so no sync may hold that. */
    static const struct {
        const char *name;
        enum file_durability durability;
    } layouts[] = {{"images", FILE_WRITE_SOON}, {IMAGE_IMPORTED, FILE_DURABLE}, {IMAGE_PINNED, FILE_DURABLE}};
    int rv = n->endpoint == NULL ? 0 : ctr_remove(n, ref, reterr);
    for (size_t i = 0; i < ARRAY_LEN(layouts) && rv == 0; i++)
        if (image_layout_find(path_of(n, layouts[i].name), ref, n->doc) != NULL)
            rv = image_layout_untag(path_of(n, layouts[i].name), ref, layouts[i].durability, reterr);
    return rv < 0 ? rv : unneeded_remove(n, true, reterr);
}
