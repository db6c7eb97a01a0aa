/* Reads which resources the API serves, for commands and tasks that handle objects of any kind. Each resource is an
 * item of an APIResourceList, with "groupVersion" and with PLURAL or PLURAL.GROUP as "fullName". */
#ifndef TOOLS_KEELSON_API_DISCOVERY_H
#define TOOLS_KEELSON_API_DISCOVERY_H

#include "common/base.h"
#include "tools/keelson/api/api.h"

struct discovery {
    struct api *api;
    struct json_doc *d;
    struct json *responses; /* by path; an empty object at first */
    int status;             /* the last request's result, as api_request returns it */
};

/* Finds the resource of an apiVersion whose `member` has that value. ERR_NOT_FOUND only if the API has said so. */
int discovery_find(struct discovery *dc, struct slice version, const char *member, struct slice value,
                   const struct json **ret, struct err *reterr);
/* The same, but then in the group's other versions, because an object outlives the version in which it was written. */
int discovery_find_in_group(struct discovery *dc, struct slice version, const char *member, struct slice value,
                            const struct json **ret, struct err *reterr);

struct discovered {
    struct json *resources; /* each once, in the preferred version if that has it */
    struct json *failures;  /* for each apiVersion that has not responded: "status" and "message" */
};

int discovery_list(struct discovery *dc, struct discovered *ret, struct err *reterr);
/* By any name that kubectl accepts. NULL: none. */
const struct json *discovery_named(const struct discovered *all, const char *word);

/* Appends the path of a collection. `resource` may be a full name, and `namespace` may be empty. */
void discovery_path(struct slice version, struct slice resource, struct slice namespace, struct buf *out);

#endif
