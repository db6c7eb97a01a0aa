# Rewrites all Secrets, as after a change of the encryption key. Each `kubectl create` starts a new migration.
apiVersion: storagemigration.k8s.io/v1
kind: StorageVersionMigration
metadata:
  generateName: secrets-
spec:
  resource: {group: "", resource: secrets}
