/* What the controller of StorageVersionMigrations and the API server agree on. */
#ifndef COMMON_KUBE_STORAGE_MIGRATION_H
#define COMMON_KUBE_STORAGE_MIGRATION_H

/* The field manager of its patches, as in Kubernetes. They get 503 while the masters' encryption keys differ. */
#define STORAGE_MIGRATOR "storage-version-migrator-controller"

#endif
