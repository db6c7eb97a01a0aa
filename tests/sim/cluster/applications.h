/* The workloads that users run, each in two namespaces. */
#ifndef TESTS_SIM_CLUSTER_APPLICATIONS_H
#define TESTS_SIM_CLUSTER_APPLICATIONS_H

#include "tests/sim/cluster/world.h"

#define CLAIM_SPEC                                                                                                     \
    "{'storageClassName':'manual','accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}"

struct application {
    const char *name, *kind, *api_version, *resource;
    unsigned replicas_max; /* 0: it cannot be scaled */
    const char *spec;      /* further members, each with its comma */
    const char *pod_spec;

    const char *namespace, *collection, *path, *title;
};

struct application application_of(const struct step *s);
const char *application_manifest(const struct application *a, unsigned replicas);

#endif
