/* What the files that convert Ingresses share: model.c, model_*.c and nginx_*.c. */
#ifndef NETPROXY_INGRESS_MODEL_MODEL_PARTS_H
#define NETPROXY_INGRESS_MODEL_MODEL_PARTS_H

#include "common/base.h"
#include "common/kube/ingress_nginx.h"
#include "netproxy/ingress/model/model.h"
#include "netproxy/ingress/model/rule_parts.h"

/* An Ingress with the meaning of its annotations. */
struct annotated {
    const struct json *ingress;
    const struct json *values; /* the result of nginx_values */
    enum ingress_annotation strictest;
    bool is_nginx, is_canary, has_variables;
    bool is_omitted;             /* HAProxy refuses it, so only its guards count */
    int closed_status;           /* an object that its guard needs is missing; 0: none is */
    struct json *policy;         /* shared; NULL: it has none */
    struct json *access;         /* shared: the sources and logins that may pass, or NULL */
    bool has_login;              /* a password or an external service */
    struct client_check *client; /* may be NULL */
    struct backend_variant variant;
};

/* What one Ingress sets for the other Ingresses of its host. */
enum host_note { NOTE_USED, NOTE_REFUSED, NOTE_GUARDED, NOTE_PATTERNS, NOTE_CLIENT };

struct work {
    const struct model_input *in;
    struct model *out;
    struct map taken;    /* "sort host path" → size_t *, its index in the routes */
    struct map mains;    /* "namespace host type path" → struct main_route *, for canaries */
    struct map secrets;  /* "host namespace" → "namespace/name" of its Secret */
    struct map notes;    /* "note host" and "note host namespace" → the oldest struct annotated * */
    struct map patterns; /* "host namespace" → their count */
    struct buf key;      /* the last one of `notes` */
    bool has_canaries;   /* otherwise `mains` stays empty */
    struct shares hashing_us;
};

struct main_route {
    size_t index;
    const struct annotated *of;
};

static inline struct slice annotation(const struct annotated *a, const char *name)
{
    return json_string(json_get(a->values, name));
}

static inline bool annotation_is_on(const struct annotated *a, const char *name, bool otherwise)
{
    return annotation(a, name).size == 0 ? otherwise : nginx_is_true(annotation(a, name));
}

/* model.c */
bool model_same_namespace(const struct json *a, const struct json *b);
const char *model_name_of(struct work *w, const struct json *object); /* "shop/web" */
const char *model_host_pattern(struct work *w, struct slice host);    /* "*.example.com" → ".example.com" */
struct slice model_tenant_key(struct model *m, struct slice host, const struct json *object); /* "host namespace" */
/* True if another namespace has the host, or the record lacks it. */
bool model_is_barred(const struct model *m, const char *host, const struct json *ingress);
void model_report_barred(struct work *w, const struct annotated *a, const char *host); /* if it is */
void model_keep_orphan(struct model *m, const struct route *r);
bool model_host_is_usable(struct work *w, const struct json *ingress, struct slice host);
/* The oldest Ingress that has set the note for the host: in the namespace of `within`, or in any if that is NULL. */
const struct annotated *model_noted(struct work *w, enum host_note note, const char *host, const struct json *within);
void model_note(struct work *w, enum host_note note, const char *host, const struct annotated *a);

/* model_rules.c */
void model_add_rules(struct work *w, const struct annotated *a);
void model_add_route(struct work *w, struct route r);
void model_close_route(struct work *w, struct route *r, int status);
struct slice model_main_key(struct work *w, const struct json *ingress, const char *host, const struct json *path);

/* model_tls.c */
void model_add_certificates(struct work *w, const struct json *ingress);
void model_add_implied_certificates(struct work *w, const struct annotated *a); /* after those of all Ingresses */
struct certificate_use model_use_for(struct model *m, const struct json *object, const char *secret, struct slice host);
void model_add_alias_certificate(struct work *w, const struct json *ingress, struct slice host, struct slice alias);
/* Leaves a host out of its wildcard's certificate and CA. False: the wildcard has too many exceptions. */
bool model_except_host(struct model *m, const struct json *of, struct slice host);
void model_settle_clients(struct work *w);

/* nginx_policy.c: sets the members of `a` that follow `is_canary`. */
void nginx_read_policy(struct work *w, struct annotated *a);
/* Looks up the object that an annotation names. False: it is not set, or the object is missing and reported. */
bool nginx_reference(struct work *w, const struct annotated *a, const char *name, enum reference_kind kind,
                     struct reference *ret);
/* Sets `url`, and `service` if the URL names a Service. */
void nginx_set_url(struct work *w, const struct annotated *a, struct json *object, struct slice url);

/* nginx_access.c */
void nginx_read_access(struct work *w, struct annotated *a, struct json *policy);

/* nginx_passwords.c: the router's list of users, from a Secret's data. */
struct json *nginx_users(struct work *w, const struct annotated *a, const struct json *data);

/* nginx_targets.c. `a` has the backend, and `like` the settings. `path` is that of the rule. */
struct json *nginx_target(struct work *w, const struct annotated *a, const struct annotated *like,
                          const struct json *backend, struct slice path);
const struct service_port *nginx_cluster_port(struct work *w, struct slice host, int64_t port); /* or NULL */

/* nginx_hosts.c: these run when all other Ingresses have their routes. */
void nginx_add_canary(struct work *w, const struct annotated *a);
void nginx_add_hosts(struct work *w, const struct annotated *all, size_t count);
struct slice nginx_www_twin(struct arena *arena, struct slice host); /* the host with or without "www." */

#endif
