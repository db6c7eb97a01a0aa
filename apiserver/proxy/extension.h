/* An aggregated API server: one group version that is served behind a Service, as its APIService describes. These
 * functions are pure. cluster/extensions.c keeps the state up to date. */
#ifndef APISERVER_EXTENSION_H
#define APISERVER_EXTENSION_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct tls;

struct extension {
    char *name;                  /* name of the APIService: "v1.example.com" */
    struct slice group, version; /* in it */
    char *namespace, *service;
    int port;
    struct buf ca_bundle; /* CAs in PEM; empty: the system's */
    bool insecure;        /* the certificate is not verified */
    int64_t group_rank, version_rank;
    bool available;           /* the Available condition, which any replica may have written */
    char *server_name;        /* the name that its certificate must have */
    struct tls *tls;          /* NULL: its TLS settings are invalid */
    struct buf resources;     /* its resources in the form of aggregated discovery; empty: not known yet */
    struct buf openapi;       /* the URL of its document: "/openapi/v3/apis/example.com/v1?hash=1"; empty: none */
    struct bytes *openapi_v2; /* its OpenAPI 2 paths, definitions and parameters; NULL: none */
    uint64_t openapi_v2_hash;
};

/* False: this server serves the group. That always holds for core and apiregistration.k8s.io, so that a broken
 * APIService can be repaired. */
bool extension_read(const struct json *api_service, struct extension *ret);
void extension_release(struct extension *e);
/* Does it serve this path? */
bool extension_has(const struct extension *e, struct slice path);

/* The condition Available. */
struct verdict {
    bool available;
    const char *reason;
    char message[512];
};
void verdict_set(struct verdict *v, const char *reason, const char *format, ...) PRINTF_ARGS(3, 4);
/* The check before any call: true if the Service has an endpoint with this port. `service` is NULL if it does not
 * exist. */
bool extension_check_endpoints(const struct extension *e, const struct json *service, const struct json *const *slices,
                               size_t n, struct slice *ret_port, struct verdict *ret);
/* The object's conditions with this one set; NULL: it is unchanged. */
struct json *verdict_conditions(struct json_doc *d, const struct json *api_service, const struct verdict *v,
                                int64_t wall_ms);

/* Parse the server's APIResourceList and its OpenAPI index. ERR_FORMAT: an invalid document. */
int extension_take_resources(struct extension *e, struct slice answer);
int extension_take_openapi(struct extension *e, struct slice answer);

#endif
