# Velero's node agent backs up the files of a local-path claim and of an emptyDir to S3, and restores them after their namespace was deleted.
# needs: velero rclone
velero() { on 1 timeout "$((300 * patience))" "$addons/velero" --kubeconfig "$KUBECONFIG" --namespace velero "$@"; }
mkdir -p "$work/s3/backups"
# It ends with host 4.
on 4 "$addons/rclone" serve s3 "$work/s3" --addr "$network.4:9000" --auth-key ann,sesame-sesame >"$work/rclone.log" 2>&1 &
until_true 20 "the S3 server" on 1 curl -s --noproxy '*' "http://$network.4:9000/"
printf '[default]\naws_access_key_id=ann\naws_secret_access_key=sesame-sesame\n' >"$work/s3.credentials"
plugin=$(jq -r '.manifests[].annotations["org.opencontainers.image.ref.name"]' "$addons/images/index.json" | grep velero-plugin-for-aws)
out=$(velero install --provider aws --plugins "$plugin" --bucket backups --secret-file "$work/s3.credentials" --use-node-agent \
    --use-volume-snapshots=false --backup-location-config "region=test,s3ForcePathStyle=true,s3Url=http://$network.4:9000" 2>&1) ||
    fail "velero install: $out"
rolled_out velero deployment/velero daemonset/node-agent
until_output 90 "the bucket is available" '^Available$' kubectl -n velero get backupstoragelocation default -o 'jsonpath={.status.phase}'

apply <<'YAML'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: shop, labels: {app: shop}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: keelson/demo:1
      volumeMounts: [{name: data, mountPath: /data}, {name: scratch, mountPath: /scratch}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: scratch, emptyDir: {}}]
YAML
until_true 60 "the pod runs" running app=shop 1
sums=$(kubectl exec shop -- sh -ec 'for d in data scratch; do head -c 1000000 /dev/urandom >/$d/file; done; sha256sum /data/file /scratch/file') ||
    fail "cannot write the files"
volume=$(field pvc/data .spec.volumeName)

expect "the backup" 'status: Completed' "$(velero backup create one --include-namespaces "$ns" --default-volumes-to-fs-backup --wait 2>&1)"
kubectl delete namespace "$ns" --timeout "$((60 * patience))s" >/dev/null || fail "the namespace stays"
until_true 60 "the volume is deleted" is_gone "pv/$volume"
expect "the restore" 'status: Completed' "$(velero restore create --from-backup one --wait 2>&1)"
until_true 60 "the restored pod runs" running app=shop 1
restored=$(kubectl exec shop -c main -- sha256sum /data/file /scratch/file 2>&1)
[ "$restored" = "$sums" ] || fail "the restored files: wanted $sums, got: $restored"
