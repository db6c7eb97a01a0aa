/* Sends requests to one repository of a registry, with curl. image_pull.c and image_fetch.c call this.
 *
 *   SEND ──401──▶ HELPER, if the login is a helper's name ──▶ TOKEN, for a Bearer challenge ──▶ SEND, once
 *     ├──401 from the target of a redirect──▶ TOKEN, without the login ──▶ SEND to that target, once
 *     ├──no response from an insecure registry──▶ SEND with plain HTTP
 *     └──429, or a blob's download fails──▶ PAUSE ──▶ SEND, for the remaining bytes */
#ifndef NODEAGENT_IMAGE_REGISTRY_CLIENT_H
#define NODEAGENT_IMAGE_REGISTRY_CLIENT_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/image/registry_rules.h"

/* The caller sets the first group of fields and zeroes the rest. They are borrowed until the release. */
struct registry_client {
    struct env *env;
    const char *self; /* the agent's executable */
    struct json_doc *doc;
    const struct image_ref *ref;
    bool insecure;
    const struct json *login; /* from registry_files_logins; NULL: anonymous */

    bool is_plain, has_responded;
    struct buf options, authorization; /* lines of curl's configuration */
    int files[2];                      /* certificates in memory */
    size_t file_count;
};

int registry_client_init(struct registry_client *c, struct err *reterr); /* needs a release even if it fails */
void registry_client_release(struct registry_client *c);

enum registry_step { REGISTRY_SEND, REGISTRY_HELPER, REGISTRY_TOKEN, REGISTRY_PAUSE };

/* The caller sets the first group of fields and zeroes the rest. They are borrowed until `done`. */
struct registry_request {
    struct registry_client *client;
    bool is_blob;                                         /* otherwise a manifest */
    const char *name;                                     /* a tag or digest */
    const char *output;                                   /* gets the body; NULL: the method is HEAD */
    uint64_t bytes_max;                                   /* limits the body; 0: no limit */
    void (*done)(struct registry_request *r, int status); /* never inside a call; `err` has the reason */

    char digest[IMAGE_DIGEST_SIZE]; /* what the registry claims, or "" */
    struct err err;

    enum registry_step step;
    struct proc_run run;
    const char *argv[8];
    char limit[24]; /* an argument */
    struct buf url, input, challenge, helper;
    struct buf other_url, other_authorization; /* the server to which the registry has redirected this request */
    struct timer pause;
    uint64_t received_bytes;
    unsigned failures; /* since `received_bytes` grew */
    bool has_logged_in, lacks_ranges, canceled;
};

void registry_request_start(struct registry_request *r);
void registry_request_cancel(struct registry_request *r); /* `done` follows with ERR_CANCELED */

#endif
