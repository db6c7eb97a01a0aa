/* What the controller of StorageVersionMigrations and the API server agree on. */
#ifndef COMMON_KUBE_STORAGE_MIGRATION_H
#define COMMON_KUBE_STORAGE_MIGRATION_H

/* The field manager of its patches, as in Kubernetes. They get 503 while the masters' encryption keys differ. */
#define STORAGE_MIGRATOR "storage-version-migrator-controller"

/* A list's parameter, with the migration's age in milliseconds. Each page is then read from the store as it is now, and
 * gets 503 unless its objects are under the key with which all masters encrypt. */
#define CHECK_KEYS_PARAMETER "checkKeys"

#endif
