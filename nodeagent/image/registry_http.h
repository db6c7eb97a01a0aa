/* Writes curl's configuration, and reads a registry's headers. Pure. registry_client.c calls this. */
#ifndef NODEAGENT_IMAGE_REGISTRY_HTTP_H
#define NODEAGENT_IMAGE_REGISTRY_HTTP_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

#define REGISTRY_HTTP_ANY_SCHEME "proto = \"=http,https\"\n" /* also for redirects */
/* curl writes the headers to its output, and the last URL after its errors, where no server's text can follow it. */
#define REGISTRY_HTTP_REPORT "dump-header = \"-\"\nwrite-out = \"%{stderr}%{url_effective}\"\n"

/* These append lines of curl's configuration. No value can add a line, an option or a header. */
void registry_http_option(struct buf *out, const char *name, const char *prefix, struct slice value);
void registry_http_basic(struct buf *out, const struct json *login);
/* The request for a token that may pull from the repository `path`. `login` may be NULL. With `needs_tls`, it
 * uses only HTTPS, even if the challenge names a URL with plain HTTP. `path` NULL: only the challenge's scope. */
void registry_http_token_request(struct buf *out, struct slice challenge, const char *path, const struct json *login,
                                 bool needs_tls);

struct registry_response {
    int code; /* 0: there was none */
    struct slice digest;
    struct slice challenge;       /* empty after a redirect to another server, which must not get the login */
    struct slice other_challenge; /* that server's Bearer challenge */
    struct slice last_url;        /* where the redirects led; empty if curl was killed */
    unsigned retry_after_s;
};

/* Reads the last of the responses whose headers are in the terminated text. `url` is the one at the registry.
 * `headers` and `errors` are curl's output with REGISTRY_HTTP_REPORT. */
struct registry_response registry_http_response(struct slice headers, struct slice errors, struct slice url);
bool registry_http_is_bearer(struct slice challenge);

#endif
