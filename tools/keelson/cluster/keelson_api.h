/* Requests to the API one after the other, for verbs that wait for each answer. */
#ifndef TOOLS_KEELSON_API_H
#define TOOLS_KEELSON_API_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct api;
struct tls;

struct api_options {
    const char *address; /* HOST:PORT; copied, as the token is */
    struct tls *tls;     /* borrowed; NULL: whoever answers is believed, until the authority is known */
    const char *ca;      /* PEM of that authority, for who has no certificate yet; borrowed; NULL: none */
    const char *token;   /* NULL: none */
    bool plain;          /* HTTP without TLS: the health of a process */
    unsigned timeout_ms; /* of each request; 0: 10 s */
};

struct api *api_open(const struct api_options *o);
void api_close(struct api *a); /* NULL is fine */

/* PATCH is a merge patch. The answer's HTTP status, or ERR_* when there was none. *ret, in `d`, is its JSON; NULL: it
 * is none. `why` is set unless it is 2xx. */
int api_request(struct api *a, const char *method, const char *path, const struct json *body, struct json_doc *d,
                struct json **ret, struct err *why);
/* Turns the result of api_request into 0 for 2xx, or an error. */
static inline int api_result(int status, const struct err *why)
{
    return status < 0 ? status : status < 300 ? 0 : why->code;
}
/* POST of an object that may be there already: 0, or an error. */
int api_make(struct api *a, const char *path, const char *body, struct err *why);
char *api_object_path(const char *collection, const struct json *object); /* the caller frees it */
/* Creates the object, or merges it into the one that exists: 0, or an error. */
int api_ensure(struct api *a, const char *path, const struct json *object, struct err *why);
/* Sets a label with an empty value, or removes it. */
int node_label_set(struct api *a, const char *node, const char *label, bool on, struct err *why);

/* Asks again every 250 ms until `is` says so of the answer. ERR_TIMEOUT, with the last reason. */
int api_await(struct api *a, const char *path, bool (*is)(const struct json *response), unsigned timeout_ms,
              struct json_doc *d, struct json **ret, struct err *why);

/* What an object says of itself under status.conditions; NULL: nothing of that type. */
const struct json *condition_of(const struct json *object, const char *type);
bool node_is_ready(const struct json *node);

#endif
