/* Reads the manifests of kubeadm's control plane. Pure. */
#ifndef TOOLS_KEELSON_MIGRATE_STATIC_POD_H
#define TOOLS_KEELSON_MIGRATE_STATIC_POD_H

#include "common/base.h"
#include "common/encoding/json.h"

enum component { KUBE_APISERVER, KUBE_CONTROLLERS, KUBE_SCHEDULER, KUBE_ETCD, COMPONENTS };
extern const char *const component_names[COMPONENTS]; /* the program, the pod and its file share them */

/* All texts live in `doc`, also those that the functions return. */
struct static_pod {
    struct json_doc *doc;
    struct slice text;
    const struct json *spec, *container;
    const char *program;
    struct pod_flag {
        const char *name, *value; /* the name has no dashes */
    } *flags;
    size_t flag_count;
};

/* ERR_BAD_REQUEST unless the pod has one container, which runs that component with flags like --NAME=VALUE. */
int static_pod_parse(struct json_doc *d, enum component which, struct slice text, struct static_pod *ret,
                     struct err *reterr);

const char *static_pod_flag(const struct static_pod *p, const char *name); /* its last value, or "" */
/* Where the host has a path of the container, or that of a flag. "": it is in no hostPath volume. */
const char *static_pod_path(const struct static_pod *p, const char *path);
const char *static_pod_file(const struct static_pod *p, const char *flag);

/* Appends a YAML text with `to` wherever `from` is a whole value, or the whole value of a flag. */
void path_replace(struct slice text, const char *from, const char *to, struct buf *out);

#endif
