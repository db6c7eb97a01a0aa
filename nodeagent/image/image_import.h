/* Converts an archive of `docker save` or an OCI layout into a new layout with only this host's platform, and
 * verifies every blob. It blocks, so only `nodeagent image` (image_command.c) calls it. */
#ifndef NODEAGENT_IMAGE_IMAGE_IMPORT_H
#define NODEAGENT_IMAGE_IMAGE_IMPORT_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define IMAGE_IMPORT_NAMES_MAX 1024

struct image_import_options {
    const char *source;  /* a directory, a tar file in any compression that layers may have, a pipe, or "-" */
    const char *name;    /* replaces the archive's names; NULL: keeps them */
    const char *scratch; /* an empty directory; the caller removes it */
    const char *layout;  /* in `scratch`: the result */
    const char *self;    /* the agent's executable, for helpers (host.h) */
    const char *architecture;
};

/* `*ret` is the `manifests` of the result's index, in `d`, with one entry for each name. An entry's member `source`
 * is the image's digest in the input. For a multi-platform image that is the digest of its index. */
int image_import(const struct image_import_options *o, struct json_doc *d, struct json **ret, struct err *reterr);

#endif
