/* One pull of one image. image.c starts it and adds the result to the node's layout.
 *
 * The credential providers run first. Then,
 *   for each login:  HEAD ──other digest, or failure──▶ RESOLVE ──other digest──▶ COPY
 *                     └─ same digest: unchanged           ├─ same digest: unchanged
 *                                                         └─ failure: the next login
 *
 * RESOLVE downloads the manifest, because a copy into an OCI layout does not report the registry's digest. It is
 * repeated for each level of an index. FETCH replaces COPY for a manifest that skopeo cannot copy. */
#ifndef NODEAGENT_IMAGE_IMAGE_PULL_H
#define NODEAGENT_IMAGE_IMAGE_PULL_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/image/image_fetch.h"

enum image_pull_state { IMAGE_PULL_PROVIDERS, IMAGE_PULL_HEAD, IMAGE_PULL_RESOLVE, IMAGE_PULL_COPY, IMAGE_PULL_FETCH };

/* The caller embeds it, sets the first group of fields and zeroes the rest. They are borrowed until `done`. */
struct image_pull {
    struct env *env;
    const char *self; /* the agent's executable, for helpers (host.h) */
    const char *architecture;
    const char *layout; /* a new directory: gets the index and the blobs */
    bool insecure;
    const char *registries_conf; /* NULL: skopeo's own */
    unsigned stall_ms;           /* the pull fails after this long without progress */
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

    char url[1024];                 /* location of the manifest. The caller passes that of the last pull, or "" */
    char digest[IMAGE_DIGEST_SIZE]; /* the registry's; "": not known */
    bool unchanged;                 /* nothing was copied */
    const struct json *proofs;      /* credentials_proofs_of the login that worked; valid inside callbacks */
    struct err err;

    enum image_pull_state state;
    struct credential_query query;
    struct image_head head;
    struct image_fetch fetch;
    const char *chosen;          /* the digest of the index entry for this platform; NULL: there is no index */
    const struct json *manifest; /* the last that RESOLVE returned; NULL: it is not of schema 2 */
    unsigned depth;
    struct proc_run run;
    const char *argv[21];
    struct arena arena;
    struct json_doc *doc;
    struct json *logins;
    size_t login_index;
    int authfile;
    struct timer timer, layers_timer;
    struct deferred deferred;
    uint64_t progress, progress_at_ms;
    bool canceled, stalled;
    int status;
};

void image_pull_start(struct image_pull *p);
void image_pull_cancel(struct image_pull *p); /* `done` follows, usually with ERR_CANCELED */

/* The reason in what skopeo wrote to standard error. */
struct slice image_pull_reason(struct slice errors);

#endif
