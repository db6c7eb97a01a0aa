/* Aggregated API servers: a version of a group that is served behind a Service, as its APIService says. Reading that,
 * judging it by what the cluster has, and reading what its server tells are pure; who keeps them up to date is
 * cluster/extensions.c. */
#ifndef APISERVER_EXTENSION_H
#define APISERVER_EXTENSION_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct tls;

struct extension {
    char *name;                  /* of the APIService: "v1.example.com" */
    struct slice group, version; /* in it */
    char *namespace, *service;
    int port;
    struct buf authorities; /* PEM; empty: those that this machine trusts */
    bool insecure;          /* any certificate will do */
    int64_t group_rank, version_rank;
    bool available;        /* as its condition says, whoever wrote that */
    char *server_name;     /* that its certificate carries */
    struct tls *tls;       /* NULL: what it says cannot be used */
    struct buf resources;  /* what it serves, as the elements of aggregated discovery; empty: it has not told */
    struct buf openapi;    /* where its document is: "/openapi/v3/apis/example.com/v1?hash=1"; empty: nowhere */
    struct buf openapi_v2; /* what OpenAPI 2 says of it: paths, definitions, parameters; empty: nothing */
    uint64_t openapi_v2_hash;
};

/* False: it is served here. Core and apiregistration.k8s.io always are, or nobody could mend them. */
bool extension_read(const struct json *api_service, struct extension *ret);
void extension_release(struct extension *e);
/* Is it in charge of this path? */
bool extension_has(const struct extension *e, struct slice path);

/* The condition Available. */
struct verdict {
    bool available;
    const char *reason;
    char message[512];
};
void verdict_set(struct verdict *v, const char *reason, const char *format, ...) PRINTF_ARGS(3, 4);
/* Before anybody is asked: true when there is an endpoint, of the port of this name. `service` NULL: there is none. */
bool extension_judge(const struct extension *e, const struct json *service, const struct json *const *slices, size_t n,
                     struct slice *ret_port, struct verdict *ret);
/* The object's conditions with this one in its place; NULL: it says so already. */
struct json *verdict_conditions(struct json_doc *d, const struct json *api_service, const struct verdict *v,
                                int64_t wall_ms);

/* Its answers: an APIResourceList, and the index of its OpenAPI documents. ERR_FORMAT: they are none. */
int extension_take_resources(struct extension *e, struct slice answer);
int extension_take_openapi(struct extension *e, struct slice answer);

#endif
