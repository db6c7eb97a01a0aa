/* Parses URLs for url() and the format "uri": an absolute URL, or a path that begins with '/'. */
#ifndef COMMON_CEL_URL_H
#define COMMON_CEL_URL_H

#include "common/base.h"

struct url {
    struct slice scheme; /* as written */
    struct slice host;   /* with its port; an IPv6 address in brackets */
    struct slice path;   /* as written */
    struct slice query;
    struct slice whole; /* only in a value of url() */
};

/* Returns NULL, or the reason why the URL is invalid. The parts point into `text`. */
const char *url_parse(struct slice text, struct url *ret);

#endif
