/* The kinds of dynamic resource allocation, resource.k8s.io/v1, for the table in kinds.c. */
#ifndef APISERVER_KINDS_RESOURCE_RESOURCE_H
#define APISERVER_KINDS_RESOURCE_RESOURCE_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_deviceclass, kind_devicetaintrule, kind_resourceclaim, kind_resourceclaimtemplate,
    kind_resourceslice;

#endif
