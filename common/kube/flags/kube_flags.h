/* Parses the command line of a component that also takes the flags of its counterpart in Kubernetes (flag_table.h).
 * Where two names set one value, Kubernetes' name wins, because keelson's own command lines use the other. Pure. */
#ifndef COMMON_KUBE_FLAGS_KUBE_FLAGS_H
#define COMMON_KUBE_FLAGS_KUBE_FLAGS_H

#include "common/base.h"
#include "common/env/log.h"
#include "common/kube/flags/flag_table.h"
#include "common/mem.h"
#include "common/process/flags.h"

/* Zero-initialise it, and set `program`. It must outlive the flags' targets, which may point into it. */
struct kube_flags {
    const char *program; /* "kube-apiserver"; NULL: the component has no counterpart */
    struct kube_flag {
        const char *name, *value;
        struct flag_row row;
    } *all; /* the given flags that the table has, in their order */
    size_t count;
    struct arena memory;
};

/* As flags_parse. An absent flag's error has the table's reason. */
int kube_flags_parse(struct kube_flags *k, const struct flag *flags, int argc, char **argv,
                     char *(*lookup)(const char *name), struct flags_result *ret, struct err *reterr);
void kube_flags_release(struct kube_flags *k);

/* ERR_BAD_REQUEST: the value asks for something that keelson does not do. A supported flag always passes. */
int kube_flag_check(const struct kube_flag *given, struct err *reterr);
/* The values of a flag that may be repeated, with commas. NULL: it has none. */
const char *kube_flags_joined(struct kube_flags *k, const char *name);
void kube_flags_warn(const struct kube_flags *k, struct log *log); /* logs the reasons of the given flags */

#endif
