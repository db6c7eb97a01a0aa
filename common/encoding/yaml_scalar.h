/* The type and value of a plain YAML scalar, as Kubernetes' YAML 1.1 reader resolves it. yaml.c calls this. */
#ifndef COMMON_ENCODING_YAML_SCALAR_H
#define COMMON_ENCODING_YAML_SCALAR_H

#include "common/buf.h"

enum scalar_type { SCALAR_STRING, SCALAR_NULL, SCALAR_BOOL, SCALAR_INT, SCALAR_FLOAT };

struct scalar {
    enum scalar_type type;
    bool is_negative;   /* for an integer */
    uint64_t magnitude; /* for an integer; 1 for true */
    double real;        /* for an integer or a float; it may be infinite or NaN */
};

struct scalar scalar_resolve(struct slice text); /* `text` is terminated */
/* Prints anything but a string as JSON, and a key in quotes. False: Kubernetes cannot convert it to JSON. */
bool scalar_print(const struct scalar *s, bool is_key, struct buf *out);

#endif
