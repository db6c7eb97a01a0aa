/* Reads the configuration files of Kubernetes' API server: YAML or JSON with a kind and an apiVersion. A table of
 * fields gives the shape of each kind. Errors are ERR_BAD_REQUEST in the form "path.to[0].field: cause". */
#ifndef COMMON_KUBE_CONFIG_FILE_H
#define COMMON_KUBE_CONFIG_FILE_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"

#define CONFIG_GROUP "apiserver.config.k8s.io"
#define CONFIG_VERSIONS CONFIG_GROUP "/v1, " CONFIG_GROUP "/v1beta1, " CONFIG_GROUP "/v1alpha1"

enum config_type {
    CONFIG_TEXT,
    CONFIG_BOOL,
    CONFIG_DURATION, /* as in Go, and not negative */
    CONFIG_OBJECT,
    CONFIG_TEXTS, /* a list of strings that are not empty */
    CONFIG_OBJECTS,
    CONFIG_REFUSED, /* Kubernetes has it, but here it must be empty */
};

/* A table ends with a row without a name. */
struct config_field {
    const char *name;
    enum config_type type;
    bool required;                     /* and not empty, unless it is an object */
    const char *values;                /* that a text may have, such as "v1, v1beta1"; NULL: any */
    const char *why;                   /* for a refusal */
    const struct config_field *fields; /* for objects; NULL: any */
};

struct config_kind {
    const char *name, *versions; /* "group/v1, group/v1beta1" */
    const struct config_field *fields;
};

int config_file_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr);
/* Also the errors of text_file_read. Every message names the file. */
int config_file_read(struct json_doc *d, const char *file, struct json **ret, struct err *reterr);

/* Refuses another kind, and unknown, repeated or malformed fields. Removes the members that are null. */
int config_file_check(const struct config_kind *k, struct json *root, struct err *reterr);
int config_check_fields(const struct config_field *fields, struct json *object, struct err *reterr);

/* Puts the path of the enclosing object before an error's field. Returns `code`, and does nothing if that is 0. */
int config_inside(struct err *reterr, int code, const char *format, ...) PRINTF_ARGS(3, 4);

/* A checked duration, rounded up. As in Kubernetes, an absent one and "0s" are `fallback`. */
unsigned config_ms(const struct json *duration, unsigned fallback);
/* Resolves `path` against the directory of `file`. The result lives in `d`. */
const char *config_path(struct json_doc *d, const char *file, struct slice path);

#endif
