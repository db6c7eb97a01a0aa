/* The status of a CRD: its accepted names, and whether it is established. cluster/definitions.c writes it. Pure. */
#ifndef APISERVER_CUSTOM_STATUS_H
#define APISERVER_CUSTOM_STATUS_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Reports the names that other CRDs of the group use. */
struct custom_taken {
    bool (*resource)(void *arg, struct slice name); /* plural, singular and short names */
    bool (*kind)(void *arg, struct slice name);     /* covers object kinds and list kinds */
    void *arg;
};

/* The desired status, in `d`; NULL: it is up to date. `with_generation`: the cluster serves observedGeneration. */
struct json *custom_status(struct json_doc *d, const struct json *definition, const struct custom_taken *taken,
                           bool with_generation, int64_t wall_us);

bool custom_condition(const struct json *definition, const char *type); /* is it True? */
bool custom_has_invalid_ca_bundle(const struct json *definition);       /* its conversion webhook's */

/* The names in the spec, unless another CRD has one of them. Then those that were last accepted. */
const struct json *custom_served_names(const struct json *definition);

/* A CRD in a group of Kubernetes itself says in this annotation who has approved it. */
#define APPROVAL_ANNOTATION "api-approved.kubernetes.io"
enum custom_approval { APPROVAL_NEEDLESS, APPROVAL_GIVEN, APPROVAL_BYPASSED, APPROVAL_LACKING };
enum custom_approval custom_approval(const struct json *definition, struct slice *ret_text);

#endif
