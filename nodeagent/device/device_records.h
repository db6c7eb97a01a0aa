/* What the devices keep on disk, in ROOT/devices. pods/UID is the record of what one pod holds:
 *
 *   "assignments": [{"container", "resource", "ids": [], "preStart", "response": ContainerAllocateResponse}]
 *   "claims":      [{"uid", "name", "namespace", "drivers": [], "devices": [Device of dra/v1, with "driver_name"]}]
 *
 * A claim is recorded before its drivers are called, and gets "devices" when all have prepared it. */
#ifndef NODEAGENT_DEVICE_DEVICE_RECORDS_H
#define NODEAGENT_DEVICE_DEVICE_RECORDS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/env/log.h"
#include "common/map.h"

struct device_records {
    char *directory;
    struct log *log;
    struct map all; /* by the pod's UID */
};

void device_records_init(struct device_records *r, const char *root, struct log *log); /* reads them */
void device_records_release(struct device_records *r);

/* A record is valid until the next change of it. NULL: there is none. */
const struct json *device_records_get(const struct device_records *r, const char *uid);
const struct json *device_records_next(const struct device_records *r, size_t *index, const char **ret_uid);
/* Sets the member "assignments" or "claims" to a copy of `list`. An empty record is removed. After an error nothing
 * has changed. */
int device_records_set(struct device_records *r, const char *uid, const char *member, const struct json *list,
                       struct err *reterr);

/* ROOT/devices/FILE is a list of names that outlive the agent. A failure to write it is logged. */
struct json *device_names_read(const char *root, const char *file, struct json_doc *d); /* NULL: none */
void device_names_write(const char *root, const char *file, const struct json *names, struct log *log);

#endif
