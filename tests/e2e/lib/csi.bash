# A cluster with the driver of tests/csi/driver.c, and functions that create its volumes and their pods. Sourced after lib.sh.
# shellcheck shell=bash disable=SC2154 # lib.sh sets the variables
needs containers
tools/images.sh build/images >/dev/null || fail "tools/images.sh"
step "up"
out=$(keelson up --masters 1 --nodes 1 2>&1) || fail "keelson up: $out"
driver=story.example
mkdir -m 0777 "$work/data" || fail "mkdir"
phase_is() { [ "$(kubectl get "$1" -o 'jsonpath={.status.phase}')" = "$2" ]; }
told() { kubectl get events --no-headers | grep -E "$1"; }
calls() { cut -d' ' -f1,2 "$work/data/calls" 2>/dev/null | tr '\n' ' '; }
called() { grep -qE "$1" <<<"$(calls)"; }

step "a driver registers"
kubectl apply -f - >"$work/said" 2>&1 <<YAML || fail "apply the driver: $(cat "$work/said")"
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: $driver}
spec: {attachRequired: false, podInfoOnMount: true, fsGroupPolicy: File, tokenRequests: [{audience: shelves}], serviceAccountTokenInSecrets: false, volumeLifecycleModes: [Persistent, Ephemeral]}
---
apiVersion: v1
kind: Pod
metadata: {name: driver}
spec:
  terminationGracePeriodSeconds: 0
  volumes:
  - {name: kubelet, hostPath: {path: /var/lib/kubelet, type: Directory}}
  - {name: data, hostPath: {path: $work/data}}
  - {name: dev, hostPath: {path: /dev}}
  - {name: program, hostPath: {path: $(dirname "$(readlink -f "$bin")")}}
  - {name: lib, hostPath: {path: /lib}}
  - {name: lib64, hostPath: {path: /lib64}}
  containers:
  - name: driver
    image: keelson/demo:1
    command: [/program/csi-driver, $driver, /data, /var/lib/kubelet/plugins/$driver.sock, /var/lib/kubelet/plugins_registry/$driver-reg.sock]
    securityContext: {privileged: true}
    volumeMounts:
    - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
    - {name: data, mountPath: /data}
    - {name: dev, mountPath: /dev}
    - {name: program, mountPath: /program}
    - {name: lib, mountPath: /lib}
    - {name: lib64, mountPath: /lib64}
YAML
refuse_output "what is said of the driver" Warning cat "$work/said"
is_registered() { [ "$(kubectl get csinode node-1 -o 'jsonpath={.spec.drivers[*].name} {.spec.drivers[*].nodeID} {.spec.drivers[*].allocatable.count}')" = "$driver here 7" ]; }
until_true 20 "it is known" is_registered
until_output 10 "the node's annotation" "\"$driver\":\"here\"" kubectl get node node-1 -o yaml
expect "the node's label" "^a$" "$(kubectl get node node-1 -o 'jsonpath={.metadata.labels.story\.example/zone}')"

volume() { # name, further members of its source; its mode. `access` may name its access mode.
    kubectl apply -f - >"$work/said" 2>&1 <<YAML || fail "apply the volume $1: $(cat "$work/said")"
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 1Gi}
  accessModes: [${access:-ReadWriteMany}]
  storageClassName: by-hand
  volumeMode: ${3:-Filesystem}
  csi: {driver: $driver, volumeHandle: handle-$1${2:+, $2}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $1}
spec: {accessModes: [${access:-ReadWriteMany}], storageClassName: by-hand, volumeMode: ${3:-Filesystem}, volumeName: $1, resources: {requests: {storage: 1Gi}}}
YAML
    refuse_output "what is said of the volume $1" Warning cat "$work/said"
}
pod() { # name, source of its volume, script
    kubectl apply -f - >"$work/said" 2>&1 <<YAML || fail "apply the pod $1: $(cat "$work/said")"
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 0
  securityContext: {fsGroup: 3000}
  volumes: [{name: data, $2}]
  containers:
  - {name: main, image: "keelson/demo:1", command: [sh, -c, "$3"], securityContext: {runAsUser: 1000}, volumeMounts: [{name: data, mountPath: /data}]}
YAML
    refuse_output "what is said of $1" Warning cat "$work/said"
}
