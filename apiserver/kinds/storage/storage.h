/* The storage kinds, for the table in kinds.c, and the types and hooks that they share. */
#ifndef APISERVER_KINDS_STORAGE_STORAGE_H
#define APISERVER_KINDS_STORAGE_STORAGE_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_csidriver, kind_csinode, kind_csistoragecapacity, kind_persistentvolume,
    kind_persistentvolumeclaim, kind_storageclass, kind_volumeattachment, kind_volumeattributesclass;

/* storageclass.c */
void check_parameters(struct check *c, const struct json *v);
void check_provisioner(struct check *c, const struct json *v);

/* persistentvolume.c */
extern const struct type type_inline_volume_spec;
void access_modes_cell(const struct json *list, struct cells *out);
void storage_class_cell(const struct json *o, struct cells *out);

#endif
