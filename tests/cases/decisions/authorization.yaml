# Who is bound to what, for authorization.txt. $ns is the namespace, $other a second one.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: $other}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: robot, namespace: $ns}}
- {apiVersion: v1, kind: Secret, metadata: {name: mine, namespace: $ns}}
- {apiVersion: v1, kind: Secret, metadata: {name: theirs, namespace: $ns}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: $ns}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: others, namespace: $ns}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data, namespace: $ns}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: web, namespace: $ns}
  spec:
    nodeName: $ns-node
    serviceAccountName: robot
    containers: [{name: c, image: "x:1", envFrom: [{secretRef: {name: mine}}, {configMapRef: {name: settings}}]}]
    volumes:
    - {name: data, persistentVolumeClaim: {claimName: data}}
    - {name: own, persistentVolumeClaim: {claimName: own}}
    - {name: foreign, persistentVolumeClaim: {claimName: foreign}}
- apiVersion: v1
  kind: Pod
  metadata: {name: mirror, namespace: $ns, annotations: {kubernetes.io/config.mirror: x}}
  spec: {nodeName: $ns-node, containers: [{name: c, image: "x:1", envFrom: [{configMapRef: {name: mirrored}}]}]}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: $ns-own}
  spec:
    capacity: {storage: 1Gi}
    accessModes: [ReadWriteOnce]
    claimRef: {namespace: $ns, name: own}
    csi: {driver: decisions.example, volumeHandle: own, nodeStageSecretRef: {namespace: $other, name: own-key}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: own, namespace: $ns}
  spec: {volumeName: $ns-own, storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
# a claim that names the volume of another namespace
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: $ns-foreign}
  spec:
    capacity: {storage: 1Gi}
    accessModes: [ReadWriteOnce]
    claimRef: {namespace: $other, name: foreign}
    csi: {driver: decisions.example, volumeHandle: foreign, nodeStageSecretRef: {namespace: $other, name: foreign-key}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: foreign, namespace: $ns}
  spec: {volumeName: $ns-foreign, storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}

- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: viewer, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: viewer}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: editor, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: editor}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: owner, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: admin}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: owner}]
# cluster-admin, in one namespace only
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: king, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: king}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: $ns-auditor}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: $ns-auditors}]
# all accounts of $ns see the other namespace
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: neighbours, namespace: $other}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:serviceaccounts:$ns"}]

- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: robot, namespace: $ns}
  rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [settings, state], verbs: [get, update, create, list]}
  - {apiGroups: [""], resources: [pods/log], verbs: ["*"]}
  - {apiGroups: ["*"], resources: ["*/scale"], verbs: [patch]}
  - {apiGroups: [example.com], resources: ["*"], verbs: [get]}
  - {apiGroups: [apps], resources: ["deployments/*"], verbs: [get]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: robot, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: robot}
  subjects: [{kind: ServiceAccount, name: robot, namespace: $ns}]

- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: $ns-prober}
  rules:
  - {nonResourceURLs: [/metrics, "/logs/*", /debug*], verbs: [get]}
  - {nonResourceURLs: [/reset], verbs: ["*"]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: $ns-prober}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: $ns-prober}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: prober}]
# paths cannot be given within a namespace
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: local-prober, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: $ns-prober}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: local-prober}]
# a role that is not there, and a user whose name is a group's
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: ghost, namespace: $ns}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ghost}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: ghost}]
