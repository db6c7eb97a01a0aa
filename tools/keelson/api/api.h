/* A blocking client of the Kubernetes API, for commands and supervisor tasks that send one request at a time. */
#ifndef TOOLS_KEELSON_API_API_H
#define TOOLS_KEELSON_API_API_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct api;
struct clock;
struct env;
struct http_header;
struct tls;

/* What a kubeconfig adds to each request. */
struct api_user {
    struct http_header *headers; /* credentials and impersonation */
    size_t header_count;
    const char *dialed;                /* HOST:PORT to connect to; NULL: the address */
    bool uses_proxy;                   /* that of HTTPS_PROXY */
    bool (*renew)(struct api_user *u); /* after a 401. True: the headers have new credentials. May be NULL */
};

/* An event loop that the caller runs. */
struct api_loop {
    struct env *env;
    bool (*pass)(unsigned ms); /* runs it for that long; false: the command is interrupted */
};

struct api_options {
    const char *address; /* HOST:PORT; copied, like the token */
    struct tls *tls;     /* gets a reference; NULL: the server is verified against `ca`, or not at all */
    const char *ca;      /* PEM of the cluster's CA, for a host without a certificate; borrowed; may be NULL */
    const char *token;   /* a join token; NULL: none */
    bool plain;          /* HTTP without TLS, for health checks */
    unsigned timeout_ms; /* duration of each request; 0: 65 s, or 10 s of silence for a read */

    struct api_user *user;       /* borrowed; may be NULL */
    const struct api_loop *loop; /* borrowed; NULL: the client has its own */
};

struct api *api_open(const struct api_options *o);
struct api *api_open_plain(const char *host, unsigned port, unsigned timeout_ms); /* for a health port */
void api_lengthen_timeout(struct api *a, unsigned timeout_ms);                    /* to at least this */
void api_close(struct api *a);                                                    /* NULL is fine */
static inline void scoped_api_close(struct api **a) { api_close(*a); }
#define SCOPED_API SCOPED(scoped_api_close)
struct clock *api_clock(struct api *a);
void api_sleep(struct api *a, unsigned ms);

/* Returns the HTTP status, or ERR_* if there was no response. PATCH is a merge patch. *ret is the response's JSON,
 * allocated in `d`, or NULL if the body is not JSON. `why` is set unless the status is 2xx. The refusal of a
 * write to a Secret never quotes its values. The method is not DELETE: use api_delete. */
int api_request(struct api *a, const char *method, const char *path, const struct json *body, struct json_doc *d,
                struct json **ret, struct err *why);
/* The same for a server-side apply, which takes over other managers' fields and refuses unknown ones. */
int api_apply(struct api *a, const char *path, const char *manager, const struct json *object, struct json_doc *d,
              struct json **ret, struct err *why);
/* The same for a list of which only the items' metadata is needed. */
int api_list_metadata(struct api *a, const char *path, struct json_doc *d, struct json **ret, struct err *why);

/* The evidence for a deletion. At least one of the first two members is set. */
struct api_deletion {
    const struct json *judged; /* the object as it was read; its UID and resourceVersion are the preconditions */
    const char *exception;     /* why any version may be deleted; the UID of `judged` still counts */
    bool orphans;              /* its dependents stay */
    bool is_dry_run;
};

/* Every deletion goes through this function. It returns what api_request does: 409 if a precondition has failed.
 * Dependents are deleted in the background, as with kubectl. */
int api_delete(struct api *a, const char *path, struct api_deletion evidence, struct json_doc *d, struct json **ret,
               struct err *why);

/* A GET whose response is plain text, which is appended to `out` unless that is NULL. */
int api_text(struct api *a, const char *path, struct buf *out, struct err *why);
/* The same with a new client, which it closes. ERR_TLS: `a` is NULL, because its certificate cannot be read. */
int api_probe(struct api *a, const char *path, struct buf *out, struct err *why);
/* Turns the result of api_request into 0 for 2xx, or an error. */
static inline int api_result(int status, const struct err *why)
{
    return status < 0 ? status : status < 300 ? 0 : why->code;
}
/* api_result of a GET. ERR_NOT_FOUND only for a 404. */
int api_get(struct api *a, const char *path, struct json_doc *d, struct json **ret, struct err *why);
int api_get_optional(struct api *a, const char *path, struct json_doc *d, struct json **ret,
                     struct err *why); /* 404: NULL */
/* api_request for a caller that does not read the response. */
int api_send(struct api *a, const char *method, const char *path, const struct json *body, struct err *why);
/* Patches one key of a map such as "data". A value without data removes it. Returns what api_request does. */
int api_patch_key(struct api *a, const char *path, const char *map, const char *key, struct slice value,
                  struct err *why);
/* Sets one key of a ConfigMap in kube-system, which it creates if necessary: 0, or an error. */
int api_ensure_key(struct api *a, const char *name, const char *key, struct slice value, struct err *why);
/* Calls `see` for the items of all pages, until it returns an error. `path` ends with a query that has a limit. */
int api_each(struct api *a, const char *path, int (*see)(void *arg, const struct json *item, struct err *why),
             void *arg, struct err *why);
char *api_object_path(const char *collection, const struct json *object); /* the caller frees it */

/* The next four read first, and send no needless write, which a policy or a webhook that is down could refuse. */
/* Returns what api_request does: 409 if the object exists. */
int api_create(struct api *a, const char *collection, const struct json *object, struct json_doc *d, struct json **ret,
               struct err *why);
/* Returns 0 if the object was created or already exists. */
int api_make(struct api *a, const char *path, const char *body, struct err *why);
/* Creates the object, or merges it into the one that exists. `query` is empty or begins with "?". Returns what
 * api_request does. */
int api_merge(struct api *a, const char *collection, const char *query, const struct json *object, struct err *why);
/* The same without a query: 0, or an error. */
int api_ensure(struct api *a, const char *path, const struct json *object, struct err *why);

/* Sets a label with an empty value, or removes it. */
int node_label_set(struct api *a, const char *node, const char *label, bool on, struct err *why);

/* Polls `path` every 250 ms until `is` accepts the response, or without `is` until it is 200. `d` and `ret` may both
 * be NULL. ERR_TIMEOUT includes the last failure. */
int api_await(struct api *a, const char *path, bool (*is)(const struct json *response), unsigned timeout_ms,
              struct json_doc *d, struct json **ret, struct err *why);

/* Returns the object's condition of this type, or NULL. */
const struct json *condition_of(const struct json *object, const char *type);
bool node_has_kubelet(const struct json *node); /* it has reported the version of another agent than keelson's */
bool node_is_ready(const struct json *node);
/* It is Ready, or only waits for the user to install a pod network. */
bool node_has_started(const struct json *node);

#endif
