/* The types and rules that the kinds of resource.k8s.io share. Private to this directory. */
#ifndef APISERVER_KINDS_RESOURCE_RESOURCE_PARTS_H
#define APISERVER_KINDS_RESOURCE_RESOURCE_PARTS_H

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/types.h"
#include "common/mem.h"

#define RESOURCE_SINCE 34
#define DEVICE_REQUESTS_MAX 32
#define DEVICE_CONFIGS_MAX 32

extern const struct type type_resource_claim_spec, type_device_selector, type_device_configuration,
    type_device_toleration;                                                /* request_types.c */
extern const struct type type_resource_claim_status;                       /* allocation_types.c */
extern const struct type type_device, type_device_taint, type_counter_set; /* device_types.c */
extern const struct type type_device_capacity;                             /* capacity_types.c */

/* device_rules.c. The rules of single values take NULL as "". */
extern const char *const device_taint_effects[];
void check_short_name(struct check *c, const struct json *v);
void check_device_driver(struct check *c, const struct json *v);
void check_pool_name(struct check *c, const struct json *v);
void check_attribute_name(struct check *c, struct slice name);
void check_driver_data(struct check *c, const struct json *v);
void check_binding_conditions(struct check *c, const struct json *device);
/* The list `list` of `v` has at most `most` elements, which differ in their member `key` (NULL: as a whole). */
void check_device_set(struct check *c, const struct json *v, const char *list, const char *key, size_t most);

/* The names of a claim's requests, and of their alternatives as "request/subrequest". */
struct request_names {
    struct names all;
    struct arena memory;
};
void request_names_init(struct request_names *n, const struct json *requests);
void request_names_release(struct request_names *n);
void check_request_name(struct check *c, const struct json *name, const struct request_names *n);
/* Validates `requests` in each element of the list `list` of `v`, which has at most `most`. */
void check_request_lists(struct check *c, const struct json *v, const char *list, size_t most,
                         const struct request_names *n);

/* request_types.c. These compile expressions, so they run only for new ones: the scheduler updates every claim. */
void check_selector_expressions(struct check *c, const struct json *holder);
void check_claim_expressions(struct check *c, const struct json *spec);
void check_selector_count(struct check *c, const struct json *v);

/* allocation_types.c */
void check_claim_status(struct check *c, const struct json *claim, const struct json *old);
void drop_deallocated_devices(struct json_doc *d, struct json *claim, const struct json *old);

/* device_types.c: the ways to name nodes that a slice or a device uses, as "{`nodeName`, `allNodes`}". */
size_t check_node_choices(struct check *c, const struct json *v, const char *empty_name, struct buf *ret_shown);

#endif
