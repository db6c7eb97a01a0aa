/* One pull of one image. image.c starts it and adds the result to the node's layout.
 *
 *   PROVIDERS ──▶ RESOLVE ──a digest that the node lacks──▶ FETCH ──▶ OVER
 *
 * RESOLVE and FETCH are each a run of IMAGE_PULL_PROGRAM (pull/pull.h). RESOLVE is tried with each login of each
 * mirror, and then of the registry, until one succeeds. After a failed FETCH, the next mirror or the registry is
 * tried. */
#ifndef NODEAGENT_IMAGE_IMAGE_PULL_H
#define NODEAGENT_IMAGE_IMAGE_PULL_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/image/registry_rules.h"

#define IMAGE_PULL_PROGRAM "nodeagent-pull" /* beside the agent's */

enum image_pull_state { IMAGE_PULL_PROVIDERS, IMAGE_PULL_RESOLVE, IMAGE_PULL_FETCH, IMAGE_PULL_OVER };

/* The caller embeds it, sets the first group of fields and zeroes the rest. They are borrowed until `done`. */
struct image_pull {
    struct env *env;
    const char *program; /* a path of IMAGE_PULL_PROGRAM */
    const char *architecture;
    const char *layout; /* a new directory: gets the blobs */
    bool insecure;
    const char *registries_conf; /* NULL: the host's */
    unsigned stall_ms;           /* a transfer fails after this long without progress */
    const struct image_ref *ref;
    struct slice credentials;               /* a keyring of credentials.h */
    struct credential_providers *providers; /* NULL: none */
    const char *known_digest;               /* the registry's digest of the copy that the node has; "": none */
    /* Called before the download with the hexadecimal digest of each layer. No blob that exists in `layout` then is
     * downloaded. */
    void (*on_needed)(struct image_pull *p, const char *layer);
    /* Called repeatedly for each layer during the download. Its blob appears once it is complete and verified. */
    void (*on_layer)(struct image_pull *p, const char *layer);
    void (*done)(struct image_pull *p, int status); /* never inside a call; `err` has the reason */
    void *data;

    const struct json *entry;       /* for an index, unless it is unchanged; valid inside `done` */
    char digest[IMAGE_DIGEST_SIZE]; /* the registry's */
    bool unchanged;                 /* nothing was copied */
    const struct json *proofs;      /* credentials_proofs_of the login that worked; valid inside callbacks */
    unsigned abandoned_fetches;     /* whose partial downloads stay in `layout` */
    struct err err;

    enum image_pull_state state;
    struct credential_query query;
    struct registry_rules rules;
    struct registry_source *source;
    struct proc_run run;
    const char *argv[5];
    struct buf job;
    const struct json *blobs; /* from RESOLVE */
    struct json_doc *doc;
    struct json *logins;
    size_t login_index;
    struct timer layers_timer;
    struct deferred deferred;
    bool canceled;
};

void image_pull_start(struct image_pull *p);
void image_pull_cancel(struct image_pull *p); /* `done` follows, usually with ERR_CANCELED */

#endif
