/* The annotations of ingress-nginx that keelson knows, and the syntax of their values. Pure. */
#ifndef COMMON_KUBE_INGRESS_NGINX_H
#define COMMON_KUBE_INGRESS_NGINX_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/ingress_annotations.h"

#define NGINX_PREFIX "nginx.ingress.kubernetes.io/"
#define NGINX_CONTROLLER "k8s.io/ingress-nginx"
/* With this annotation set to "true", keelson serves an IngressClass of that controller. */
#define NGINX_CLASS_ANNOTATION "keelson.io/serve"
/* On such a class: "NAMESPACE/NAME" of the ConfigMap that ingress-nginx reads for it, or "none". */
#define NGINX_MAP_ANNOTATION "keelson.io/nginx-configmap"
#define NGINX_REGEX_BYTES_MAX 1024

/* False: the table lacks this name, which is without its prefix. */
bool nginx_judge(const struct json *ingress, struct slice name, struct slice value, struct ingress_verdict *ret);
/* For a key that the table lacks: whether it only looks like an annotation of ingress-nginx. */
bool nginx_ignores(struct slice key);
/* An object with the honored annotations: name without the prefix → trimmed value. NULL if there is none. */
struct json *nginx_values(struct json_doc *d, const struct json *ingress);
/* Whether this path of an Ingress with these values makes the paths of its host regular expressions. */
bool nginx_path_is_regex(const struct json *values, struct slice path);

bool nginx_is_true(struct slice value);
int64_t nginx_number(struct slice value);  /* -1: it is invalid */
int64_t nginx_size(struct slice value);    /* "8m"; -1: it is invalid */
int64_t nginx_seconds(struct slice value); /* -1: it is invalid */
bool nginx_is_token(struct slice text);    /* a name of a header or cookie */
bool nginx_is_text(struct slice text);     /* it has no control characters */
bool nginx_is_template(struct slice text); /* a text whose variables are all known */
/* A regular expression that PCRE2 compiles, and that stays within a group that is put around it. */
bool nginx_is_regex(struct slice text);
/* The next item of a comma-separated list, trimmed. It is empty at the end. */
struct slice nginx_next_item(struct slice *rest);

/* --- classes and their ConfigMaps --- */

bool nginx_is_served(const struct json *class);         /* one of ingress-nginx that keelson serves; it may be NULL */
struct slice nginx_named_map(const struct json *class); /* empty if the annotation is missing or malformed */
/* False if the class is not served. Any ConfigMap may configure a class that names none. */
bool nginx_may_configure(const struct json *map, const struct json *class);
/* Whether this entry of ingress-nginx's ConfigMap may restrict access to all Ingresses. */
bool nginx_is_global_guard(struct slice key, struct slice value);
/* A line that tells what to do about that key. */
void nginx_print_guard(const struct json *map, struct slice key, const struct json *class, struct buf *out);
/* Such a line for each restriction that serving the class would drop. */
void nginx_print_guards(const struct json *map, const struct json *class, struct buf *out);

#endif
