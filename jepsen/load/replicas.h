/* What the parts of the workload replicas share. history/replicas.h describes its operations. */
#ifndef JEPSEN_LOAD_REPLICAS_H
#define JEPSEN_LOAD_REPLICAS_H

#include "common/base.h"
#include "jepsen/history/replicas.h"
#include "jepsen/load/load.h"

#define REPLICAS_AUTHORIZATION_MAX 4096
#define REPLICAS_OBJECTS_EACH 3 /* that one writer works on */

enum identity { AS_ADMINISTRATOR, AS_USER, AS_TOKEN };

struct replica_request {
    const char *method, *path, *body;
    enum identity identity;
};

enum guard_effect { EFFECT_NONE, EFFECT_ADMITS, EFFECT_REFUSES };

/* In the paths and bodies of a script, '@' stands for the guard's name and an apostrophe for a quotation mark. */
struct guard_script {
    struct replica_request probe;
    struct guard_step {
        enum guard_effect effect;
        struct replica_request request;
    } steps[6]; /* the first without a method is the end; a GET is repeated until its CRD is established */
};
extern const struct guard_script guard_scripts[GUARD_KIND_COUNT];

struct guard {
    enum guard_kind kind;
    int64_t number;
    char authorization[REPLICAS_AUTHORIZATION_MAX]; /* the header of AS_TOKEN */
};

struct standing_guard {
    enum { STANDING_MISSING, STANDING_BUILDING, STANDING_READY } state;
    enum guard_effect effect;
    struct guard guard;
};

struct replicas {
    struct standing_guard standing[2 * GUARD_KIND_COUNT];
    int64_t guards, objects, newest_version;
    size_t next_kind;
    int64_t last_write_ms[STORE_ENDPOINTS_MAX]; /* when a server's newest acknowledged write was sent */
};

/* `error` is NULL after a 2xx response. `body` is NULL unless the response was JSON. */
typedef void replica_response_fn(struct process *p, const struct json *body, const char *error);

struct replica_client {
    struct http_call call;
    struct http_header headers[2];
    replica_response_fn *done;
    int64_t server, sent_ms;

    struct guard guard;
    const struct guard_step *step;
    struct standing_guard *building; /* NULL: the script runs to its end */

    struct {
        int64_t number;
        enum object_step step;
    } objects[REPLICAS_OBJECTS_EACH];

    int64_t version, opened_ms; /* for a list or a watch */
    struct edn *items;
    size_t count, capacity;
    struct buf line;
};

/* Unlike kube_client, these never retry or fail over, so each response is known to come from `server`.
 * The strings of `r` must live until the response. */
void replicas_send(struct process *p, int64_t server, const struct replica_request *r, replica_response_fn *done);
void replicas_prepare_call(struct process *p, int64_t server, const struct replica_request *r);
static inline int64_t replicas_own_server(const struct process *p) { return (int64_t)p->seat.endpoint; }
int64_t replicas_other_server(const struct process *p); /* the one that is most likely to respond promptly */
struct edn replicas_value(struct process *p, struct edn a, struct edn b, struct edn c, struct edn d);

/* The roles of the processes, as `workload.begin`. */
bool replicas_change_guard(struct process *p);
bool replicas_recheck_guard(struct process *p);
bool replicas_write(struct process *p);
bool replicas_list(struct process *p); /* consistent or paged */
bool replicas_list_cached(struct process *p);
bool replicas_watch_directly(struct process *p);
bool replicas_watch_balancer(struct process *p);

#endif
