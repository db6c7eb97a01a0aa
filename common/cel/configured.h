/* Lists of CEL expressions over one variable, as the authentication and authorization files have them. */
#ifndef COMMON_CEL_CONFIGURED_H
#define COMMON_CEL_CONFIGURED_H

#include "common/cel/cel.h"

struct cel_configured {
    struct cel_program *program;
    struct slice text, note; /* borrowed; the note is the caller's, such as a message */
};

/* Zero-initialised is empty. */
struct cel_configured_list {
    struct cel_configured *of;
    size_t count;
};

/* For the static types of such variables. */
extern const struct cel_type cel_configured_string, cel_configured_strings, cel_configured_extra;

struct cel_configured_options {
    struct cel_variable variable;
    bool is_condition; /* its result must be a bool */
};

/* Compiles and appends. ERR_BAD_REQUEST with the first error on one line. */
int cel_configured_add(struct cel_configured_list *l, const struct cel_configured_options *o, struct slice text,
                       struct slice note, struct err *reterr);
void cel_configured_release(struct cel_configured_list *l);
bool cel_configured_selects(const struct cel_configured_list *l, const char *variable, const char *field);

#endif
