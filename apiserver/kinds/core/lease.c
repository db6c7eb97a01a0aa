/* Lease, coordination.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_lease_spec[] = {
    {.name = "holderIdentity", .type = FIELD_STRING, .proto = 1, .flags = FIELD_POINTER, .doc = "Identity of the holder."},
    {.name = "leaseDurationSeconds",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_POINTER,
     .check = check_positive,
     .doc = "Seconds without renewal after which the Lease expires."},
    {.name = "acquireTime", .type = FIELD_MICRO_TIME, .proto = 3, .doc = "When the Lease was acquired."},
    {.name = "renewTime", .type = FIELD_MICRO_TIME, .proto = 4, .doc = "When it was last renewed."},
    {.name = "leaseTransitions",
     .type = FIELD_INT32,
     .proto = 5,
     .flags = FIELD_POINTER,
     .check = check_not_negative,
     .doc = "Number of changes of holder."},
    {.name = "strategy",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_POINTER,
     .doc = "Strategy of coordinated leader election."},
    {.name = "preferredHolder",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_POINTER,
     .doc = "Preferred next holder."},
    {.name = NULL},
};
static const struct type type_lease_spec = {
    .name = "LeaseSpec", .doc = "Holder and duration of a Lease.", .fields = fields_lease_spec};

static const struct field fields_lease[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_lease_spec, FIELD_ALWAYS),
    {.name = NULL},
};
static const struct type type_lease = {
    .name = "Lease", .doc = "A time-limited lock with one holder.", .fields = fields_lease};

/* The gate CoordinatedLeaderElection is off. A Lease that has such a field keeps it. */
static void complete(UNUSED struct json_doc *d, struct json *v, const struct json *old, UNUSED int64_t now_us)
{
    static const char *const fields[] = {"strategy", "preferredHolder"};
    struct json *spec = json_get(v, "spec");
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (json_get(spec, fields[i]) != NULL && json_get(json_get(old, "spec"), fields[i]) == NULL)
            (void)json_remove(spec, fields[i]); /* it exists */
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Holder", .type = "string", .doc = "Identity of the holder."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "spec.holderIdentity"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_lease = {
    .group = "coordination.k8s.io",
    .version = "v1",
    .name = "Lease",
    .plural = "leases",
    .singular = "lease",
    .namespaced = true,
    .storage_prefix = "leases",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_lease,
    .columns = columns,
    .row = row,
    .complete = complete,
    .update_needs_version = true,
    .update_creates = true,
    .no_generation = true,
};
