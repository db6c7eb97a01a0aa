/* Image references as people write them: pure. */
#ifndef NODEAGENT_IMAGE_REF_H
#define NODEAGENT_IMAGE_REF_H

#include "common/base.h"
#include "common/err.h"

#define IMAGE_REF_MAX 512

#define IMAGE_REPOSITORY_MAX 255
#define IMAGE_DIGEST_SIZE 72                                            /* "sha256:…", terminated */
#define IMAGE_DIGEST_REF_SIZE (IMAGE_REPOSITORY_MAX + 1 + IMAGE_DIGEST_SIZE) /* "REPOSITORY@sha256:…" */

struct image_ref {
    char name[IMAGE_REF_MAX];                  /* as written, with ":latest" where it has neither tag nor digest */
    char canonical[IMAGE_REF_MAX];             /* the repository with the digest if there is one, else with the tag */
    char repository[IMAGE_REPOSITORY_MAX + 1]; /* "docker.io/library/nginx" */
    char registry[IMAGE_REPOSITORY_MAX + 1];   /* "docker.io" where the name has none */
    char digest[IMAGE_DIGEST_SIZE];            /* "": none */
};

/* ERR_INVALID when it is none: "couldn't parse image name …". */
int image_ref_parse(const char *text, struct image_ref *ret, struct err *reterr);

#endif
