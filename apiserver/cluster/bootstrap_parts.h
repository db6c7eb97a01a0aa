/* The parts of bootstrap_objects.h that have their own files. Each function takes an index within its part, and the
 * printers append JSON. */
#ifndef APISERVER_BOOTSTRAP_PARTS_H
#define APISERVER_BOOTSTRAP_PARTS_H

#include "common/base.h"
#include "common/buf.h"

/* bootstrap_roles.c: roles of the whole cluster and their bindings; roles of kube-system and kube-public, each with its
 * binding. */
const char *bootstrap_role_name(size_t at); /* NULL: there are no more */
void bootstrap_role_print(size_t at, struct buf *out);
const char *bootstrap_binding_name(size_t at);
void bootstrap_binding_print(size_t at, struct buf *out);
const char *bootstrap_system_role_name(size_t at);
void bootstrap_system_role_print(size_t at, struct buf *out);
const char *bootstrap_system_binding_name(size_t at);
void bootstrap_system_binding_print(size_t at, struct buf *out);
const char *bootstrap_public_role_name(size_t at); /* and of its binding */
void bootstrap_public_role_print(size_t at, struct buf *out);
void bootstrap_public_binding_print(size_t at, struct buf *out);

/* bootstrap_flow.c: Kubernetes' own priority levels and flow schemas. */
const char *bootstrap_level_name(size_t at); /* NULL: there are no more */
void bootstrap_level_print(size_t at, struct buf *out);
const char *bootstrap_schema_name(size_t at);
void bootstrap_schema_print(size_t at, struct buf *out);

/* bootstrap_groups.c: an APIService for each served group and version, with its priority. */
const char *bootstrap_group_name(size_t at);
void bootstrap_group_print(size_t at, struct buf *out);

#endif
