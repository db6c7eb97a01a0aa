# What is there already, charged to the quotas of admission.yaml.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Pod, metadata: {name: there, namespace: counts}, spec: {containers: [{name: c, image: "x:1"}]}}
- {apiVersion: v1, kind: Service, metadata: {name: there, namespace: counts}, spec: {type: NodePort, ports: [{port: 80}]}}
- {apiVersion: v1, kind: Service, metadata: {name: inner, namespace: counts}, spec: {ports: [{port: 80}]}}
- {apiVersion: v1, kind: Secret, metadata: {name: there, namespace: counts}}
- {apiVersion: example.com/v1, kind: Widget, metadata: {name: there, namespace: counts}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: there, namespace: counts}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: there, namespace: sums}
  spec: {containers: [{name: c, image: "x:1", resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {cpu: "1", memory: 1Gi}}}]}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: there, namespace: sums}
  spec: {storageClassName: usual, accessModes: [ReadWriteOnce], resources: {requests: {storage: 7Gi}}}
- {apiVersion: v1, kind: Pod, metadata: {name: there, namespace: plain}, spec: {nodeName: n1, containers: [{name: c, image: "x:1", securityContext: {privileged: true}}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: limited, namespace: plain}, spec: {serviceAccountName: limited, containers: [{name: c, image: "x:1"}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: elsewhere, namespace: plain}, spec: {nodeName: n2, containers: [{name: c, image: "x:1"}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: there, namespace: baseline}, spec: {containers: [{name: c, image: "x:1"}]}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: there, namespace: plain}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: there, namespace: ending, finalizers: [example.com/wait]}}
# volumes that claims have
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: growing}
  spec: {storageClassName: gold, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /growing}, claimRef: {namespace: plain, name: growing}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: growing, namespace: plain}
  spec: {storageClassName: gold, volumeName: growing, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: fixed}
  spec: {storageClassName: usual, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /fixed}, claimRef: {namespace: plain, name: fixed}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: fixed, namespace: plain}
  spec: {storageClassName: usual, volumeName: fixed, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: waiting, namespace: plain}
  spec: {storageClassName: gold, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
