/* Asks a registry for the digest of a manifest with a HEAD request, which registries do not count as a pull. skopeo has
 * no such command, so curl sends it; both follow the proxy variables. image_pull.c calls this and falls back to skopeo
 * after any failure. image_fetch.c downloads blobs in the same way, with GET.
 *
 *   HEAD ──401 Basic──▶ HEAD with the login
 *     └───401 Bearer──▶ GET a token ──▶ HEAD with the token */
#ifndef NODEAGENT_IMAGE_IMAGE_HEAD_H
#define NODEAGENT_IMAGE_IMAGE_HEAD_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"
#include "nodeagent/image/image_ref.h"

/* The caller embeds it, sets the first group of fields and zeroes the rest. They are borrowed until `done`. */
struct image_head {
    struct env *env;
    const char *url;                                        /* location of the manifest */
    const struct json *login;                               /* from credentials_lookup; NULL: anonymous */
    bool insecure;                                          /* accept any certificate */
    const char *output;                                     /* NULL: HEAD; else `url` is downloaded to this file */
    void (*done)(struct image_head *h, const char *digest); /* never inside a call; NULL: not known */

    int http_status, curl_status; /* results of the last request for `url`; 0: there was no response; curl succeeded */
    struct proc_run run;
    const char *argv[32];
    struct buf headers, token_url;
    bool authorized;
};

void image_head_start(struct image_head *h);
void image_head_cancel(struct image_head *h); /* `done` follows */

#endif
