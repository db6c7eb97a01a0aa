/* Converts image archives; see image_import.h. Every file of the input is first stored in the result under its digest,
 * and read only there. */
#include "common/base.h"
#include "nodeagent/image/image_import.h"

#include <stdio.h>

#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image.h"
#include "nodeagent/image/image_layout.h"

#define OCI_TYPE "application/vnd.oci.image."

struct import {
    const struct image_import_options *o;
    struct json_doc *d;
    struct arena arena;
    const char *input;   /* a directory */
    bool is_extracted;   /* a temporary copy: files are linked, not copied */
    struct map stored;   /* path in the input → struct host_blob */
    struct json *images; /* descriptors with `name`, "" if they have none, and `source` */
    struct err *err;
};

/* --- blobs --- */

static int file_store(struct import *im, const char *path, const struct host_blob **ret)
{
    struct host_blob *blob = map_get(&im->stored, slice_str(path));
    int rv = 0;
    if (blob == NULL) {
        blob = arena_alloc(&im->arena, sizeof *blob);
        rv = host_blob_store(im->input, path, im->is_extracted, im->o->layout, blob, im->err);
    }
    if (rv == 0)
        (void)map_put(&im->stored, slice_str(path), blob);
    *ret = blob;
    return rv;
}

static int blob_store(struct import *im, struct slice digest)
{
    const struct host_blob *blob;
    if (!image_digest_valid(digest))
        return err_set(im->err, ERR_CORRUPT, "the archive refers to a blob without a sha256 digest");
    int rv = file_store(im, arena_printf(&im->arena, "blobs/sha256/%s", digest.data + strlen("sha256:")), &blob);
    if (rv == 0 && !slice_is(digest, blob->digest))
        return err_set(im->err, ERR_CORRUPT, "blob %s is corrupt: its digest is %s", digest.data, blob->digest);
    return rv;
}

static int json_read(struct import *im, const char *what, struct slice digest, struct json **ret)
{
    return image_layout_blob(im->o->layout, digest, im->d, ret, NULL) == 0
               ? 0
               : err_set(im->err, ERR_CORRUPT, "%.200s is not valid JSON, or is larger than 4 MiB", what);
}

static int blob_read(struct import *im, struct slice digest, struct json **ret)
{
    const int rv = blob_store(im, digest);
    return rv < 0 ? rv : json_read(im, digest.data, digest, ret);
}

static int file_read(struct import *im, const char *path, const struct host_blob **ret_blob, struct json **ret)
{
    const int rv = file_store(im, path, ret_blob);
    return rv < 0 ? rv : json_read(im, path, slice_str((*ret_blob)->digest), ret);
}

static struct json *descriptor_new(struct import *im, const char *type, const struct host_blob *blob)
{
    struct json *descriptor = json_new_object(im->d);
    json_set_str(im->d, descriptor, "mediaType", type);
    json_set_str(im->d, descriptor, "digest", blob->digest);
    json_set_int(im->d, descriptor, "size", (int64_t)blob->size_bytes);
    return descriptor;
}

static int json_write(struct import *im, const char *directory, const char *name, const struct json *value)
{
    return host_json_write(arena_printf(&im->arena, "%s/%s", directory, name), value, 0644, im->err);
}

/* --- images --- */

static int image_check(struct import *im, const struct json *config, const struct json *layers)
{
    const char *os = json_string_at(config, "os").data, *architecture = json_string_at(config, "architecture").data;
    if (os == NULL || architecture == NULL)
        return err_set(im->err, ERR_FORMAT, "not a container image: its configuration has no platform");
    if (strcmp(os, "linux") != 0 || strcmp(architecture, im->o->architecture) != 0)
        return err_set(im->err, ERR_FORMAT, "the image is for %.30s/%.30s, but this host is linux/%s", os, architecture,
                       im->o->architecture);
    if (json_type(layers) != JSON_ARRAY || json_size(layers) == 0 || json_size(layers) > IMAGE_LAYERS_MAX)
        return err_set(im->err, ERR_FORMAT, "the image has %zu layers; 1 to %d are supported", json_size(layers),
                       IMAGE_LAYERS_MAX);
    if (json_size(json_at(config, "rootfs.diff_ids")) != json_size(layers))
        return err_set(im->err, ERR_CORRUPT, "the image's manifest and configuration have different numbers of layers");
    return 0;
}

static int image_add(struct import *im, const struct json *descriptor, struct slice name, struct slice source)
{
    if (json_size(im->images) == IMAGE_IMPORT_NAMES_MAX)
        return err_set(im->err, ERR_TOO_LARGE, "at most %d names can be imported at once", IMAGE_IMPORT_NAMES_MAX);
    struct json *image = json_copy(im->d, descriptor);
    json_set_string(im->d, image, "name", name.size == 0 ? SLICE("") : name);
    json_set_string(im->d, image, "source", source);
    json_append(im->images, image);
    return 0;
}

static int image_failed(struct import *im, int status, struct slice name)
{
    return status == 0 || name.size == 0 ? status : err_wrap(im->err, status, "image %.200s", name.data);
}

/* --- OCI layouts, which `docker save` writes since Docker 25 --- */

static int oci_image_read(struct import *im, const struct json *entry)
{
    const struct json *descriptor = entry;
    struct json *manifest = NULL, *config = NULL;
    int rv = blob_read(im, image_layout_digest(descriptor), &manifest);
    for (int depth = 1; rv == 0 && json_get(manifest, "manifests") != NULL; depth++) {
        descriptor = depth < IMAGE_INDEX_DEPTH_MAX ? image_index_platform(manifest, im->o->architecture) : NULL;
        if (descriptor == NULL)
            return err_set(im->err, ERR_FORMAT, "the index has no image for linux/%s", im->o->architecture);
        rv = blob_read(im, image_layout_digest(descriptor), &manifest);
    }
    if (rv == 0)
        rv = blob_read(im, image_layout_digest(json_get(manifest, "config")), &config);
    if (rv == 0)
        rv = image_check(im, config, json_get(manifest, "layers"));
    for (struct json_iterator at = json_iterate(json_get(manifest, "layers")); rv == 0 && json_next(&at);)
        rv = blob_store(im, image_layout_digest(at.value));
    return rv < 0 ? rv : image_add(im, descriptor, image_layout_name(entry), image_layout_digest(entry));
}

/* Among the CPU variants with one name, only the lowest is imported. */
static bool is_chosen(const struct json *index, const struct json *entry, const char *architecture)
{
    bool chosen = image_entry_is_for(entry, architecture);
    for (struct json_iterator at = json_iterate(json_get(index, "manifests")); chosen && json_next(&at);)
        chosen = !(image_entry_is_for(at.value, architecture) && image_entry_needs_less(at.value, entry) &&
                   slice_equal(image_layout_name(at.value), image_layout_name(entry)));
    return chosen;
}

static int oci_read(struct import *im, const struct json *index)
{
    int rv = 0;
    for (struct json_iterator at = json_iterate(json_get(index, "manifests")); rv == 0 && json_next(&at);)
        if (json_get(at.value, "platform") == NULL || is_chosen(index, at.value, im->o->architecture))
            rv = image_failed(im, oci_image_read(im, at.value), image_layout_name(at.value));
    if (rv == 0 && json_size(im->images) == 0)
        return err_set(im->err, ERR_FORMAT, "the archive has no image for linux/%s", im->o->architecture);
    return rv;
}

/* --- the older format of `docker save`: manifest.json names files, and there are no manifests --- */

static int docker_layer_read(struct import *im, struct slice path, struct slice diff_id, struct json *layers)
{
    const struct host_blob *blob;
    const int rv = file_store(im, path.size == 0 ? "" : path.data, &blob);
    if (rv < 0)
        return rv;
    if (blob->compression == NULL &&
        !slice_is(diff_id, blob->digest)) /* a diff ID is the digest of the uncompressed layer */
        return err_set(im->err, ERR_CORRUPT, "layer %.200s is corrupt: its digest is %s", path.data, blob->digest);
    const char *type = blob->compression == NULL
                           ? OCI_TYPE "layer.v1.tar"
                           : arena_printf(&im->arena, OCI_TYPE "layer.v1.tar+%s", blob->compression);
    json_append(layers, descriptor_new(im, type, blob));
    return 0;
}

static int docker_image_read(struct import *im, const struct json *entry)
{
    const struct slice config_path = json_string(json_get(entry, "Config"));
    const struct host_blob *config_blob;
    struct host_blob blob;
    struct json *config = NULL, *manifest = json_new_object(im->d), *layers = json_new_array(im->d);
    int rv = config_path.size == 0 ? err_set(im->err, ERR_FORMAT, "manifest.json names no configuration") : 0;
    if (rv < 0 || (rv = file_read(im, config_path.data, &config_blob, &config)) < 0)
        return rv;
    rv = image_check(im, config, json_get(entry, "Layers"));
    for (struct json_iterator at = json_iterate(json_get(entry, "Layers")); rv == 0 && json_next(&at);)
        rv = docker_layer_read(im, json_string(at.value),
                               json_string(json_element(json_at(config, "rootfs.diff_ids"), at.position - 1)), layers);
    json_set_int(im->d, manifest, "schemaVersion", 2);
    json_set_str(im->d, manifest, "mediaType", OCI_TYPE "manifest.v1+json");
    json_set(im->d, manifest, "config", descriptor_new(im, OCI_TYPE "config.v1+json", config_blob));
    json_set(im->d, manifest, "layers", layers);
    if (rv == 0)
        rv = json_write(im, im->o->scratch, "manifest", manifest);
    if (rv == 0)
        rv = host_blob_store(im->o->scratch, "manifest", true, im->o->layout, &blob, im->err);
    const struct json *tags = json_get(entry, "RepoTags");
    for (size_t i = 0; rv == 0 && i < MAX(json_size(tags), (size_t)1); i++)
        rv = image_add(im, descriptor_new(im, OCI_TYPE "manifest.v1+json", &blob), json_string(json_element(tags, i)),
                       slice_str(blob.digest));
    return rv;
}

static int docker_read(struct import *im, const struct json *list)
{
    int rv = json_size(list) == 0 ? err_set(im->err, ERR_FORMAT, "the archive has no images") : 0;
    for (struct json_iterator at = json_iterate(list); rv == 0 && json_next(&at);)
        rv = image_failed(im, docker_image_read(im, at.value),
                          json_string(json_element(json_get(at.value, "RepoTags"), 0)));
    return rv;
}

static bool input_has(struct import *im, const char *name)
{
    struct host_stat st;
    return host_stat(arena_printf(&im->arena, "%s/%s", im->input, name), &st) == 0;
}

static int input_read(struct import *im)
{
    const struct host_blob *blob;
    struct json *list = NULL;
    int rv = input_has(im, "index.json") ? file_read(im, "index.json", &blob, &list) : 0;
    if (rv < 0 || json_size(json_get(list, "manifests")) > 0)
        return rv < 0 ? rv : oci_read(im, list);
    if (!input_has(im, "manifest.json"))
        return err_set(im->err, ERR_FORMAT,
                       list != NULL ? "the archive has no images"
                                    : "the archive has neither index.json nor manifest.json; use an OCI layout or the "
                                      "output of `docker save` (not `docker export`)");
    rv = file_read(im, "manifest.json", &blob, &list);
    return rv < 0 ? rv : docker_read(im, list);
}

/* --- names --- */

static bool is_bare(struct slice name)
{
    return slice_find(name, '/') == name.size && slice_find(name, ':') == name.size;
}

static bool is_one_image(const struct json *images)
{
    for (struct json_iterator at = json_iterate(images); json_next(&at);)
        if (!slice_equal(image_layout_digest(at.value), image_layout_digest(json_element(images, 0))))
            return false;
    return true;
}

/* An OCI layout often names its images by tags alone. */
static int name_choose(struct import *im, const struct json *image, bool is_alone, struct image_ref *ret)
{
    const struct slice own = json_string(json_get(image, "name"));
    const char *given = im->o->name;
    if (given == NULL && is_bare(own))
        return err_set(im->err, ERR_INVALID, "an image in the archive has no name%s%.128s: set one with --name",
                       own.size == 0 ? "" : ", only the tag ", own.data);
    const char *slash = given == NULL ? NULL : strrchr(given, '/');
    const bool takes_tag =
        given != NULL && strchr(slash == NULL ? given : slash, ':') == NULL && own.size > 0 && is_bare(own);
    if (given != NULL && !takes_tag && !is_alone)
        return err_set(im->err, ERR_INVALID, "--name cannot be used with an archive of several images");
    int rv = image_ref_parse(takes_tag       ? arena_printf(&im->arena, "%s:%s", given, own.data)
                             : given != NULL ? given
                                             : own.data,
                             ret, im->err);
    if (rv == 0 && ret->digest[0] != '\0' && !slice_is(json_string(json_get(image, "source")), ret->digest) &&
        !slice_is(image_layout_digest(image), ret->digest))
        return err_set(im->err, ERR_INVALID, "%s is not the digest of the image in the archive", ret->digest);
    return rv;
}

/* If two images have the same name, the last one wins. */
static int index_make(struct import *im, struct json **ret)
{
    static const char *const kept[] = {"mediaType", "digest", "size", "source"};
    struct json *index = json_new_object(im->d), *by_name = json_new_object(im->d), *version = json_new_object(im->d);
    const bool is_alone = is_one_image(im->images);
    for (struct json_iterator at = json_iterate(im->images); json_next(&at);) {
        struct image_ref ref;
        struct json *entry = json_new_object(im->d);
        const int rv = name_choose(im, at.value, is_alone, &ref);
        if (rv < 0)
            return rv;
        for (size_t i = 0; i < ARRAY_LEN(kept); i++)
            if (json_get(at.value, kept[i]) != NULL)
                json_set(im->d, entry, kept[i], json_copy(im->d, json_get(at.value, kept[i])));
        json_set_str(im->d, json_ensure_object(im->d, entry, "annotations"), IMAGE_FULL_NAME_KEY, ref.canonical);
        json_set(im->d, by_name, ref.canonical, entry);
    }
    *ret = json_new_array(im->d);
    for (struct json_iterator at = json_iterate(by_name); json_next(&at);)
        json_append(*ret, json_copy(im->d, at.value));
    json_set_int(im->d, index, "schemaVersion", 2);
    json_set(im->d, index, "manifests", *ret);
    json_set_str(im->d, version, "imageLayoutVersion", "1.0.0");
    const int rv = json_write(im, im->o->layout, "index.json", index);
    return rv < 0 ? rv : json_write(im, im->o->layout, "oci-layout", version);
}

static int input_open(struct import *im)
{
    const struct image_import_options *o = im->o;
    struct host_stat st;
    im->input = o->source;
    if (strcmp(o->source, "-") != 0 && host_stat(o->source, &st) == 0 && st.is_folder)
        return 0;
    im->input = arena_printf(&im->arena, "%s/extracted", o->scratch);
    im->is_extracted = true;
    return host_program_run((const char *[]){o->self, "unpack", o->source, im->input, o->scratch, "", NULL}, NULL,
                            im->err);
}

int image_import(const struct image_import_options *o, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct import im = {.o = o, .d = d, .images = json_new_array(d), .err = reterr};
    int rv = input_open(&im);
    if (rv == 0)
        rv = input_read(&im);
    if (rv == 0)
        rv = index_make(&im, ret);
    map_release(&im.stored);
    arena_clear(&im.arena);
    return rv < 0 ? err_wrap(reterr, rv, "cannot import %.200s",
                             strcmp(o->source, "-") == 0 ? "standard input" : o->source)
                  : 0;
}
