# What a cluster has when the requests of admission.txt arrive; admission-used.yaml comes after it, once the quotas count.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: plain}}
- {apiVersion: v1, kind: Namespace, metadata: {name: counts}}
- {apiVersion: v1, kind: Namespace, metadata: {name: sums}}
- {apiVersion: v1, kind: Namespace, metadata: {name: scopes}}
- {apiVersion: v1, kind: Namespace, metadata: {name: limits}}
- {apiVersion: v1, kind: Namespace, metadata: {name: whole-pods}}
- {apiVersion: v1, kind: Namespace, metadata: {name: ending}}
- {apiVersion: v1, kind: Namespace, metadata: {name: judged, labels: {judged: "yes"}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: judged-freely, labels: {judged: "yes", free: "yes"}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: baseline, labels: {pod-security.kubernetes.io/enforce: baseline}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: restricted, labels: {pod-security.kubernetes.io/enforce: restricted}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: restricted-once, labels: {pod-security.kubernetes.io/enforce: restricted, pod-security.kubernetes.io/enforce-version: v1.18}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: warned, labels: {pod-security.kubernetes.io/enforce: privileged, pod-security.kubernetes.io/warn: restricted}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: audited, labels: {pod-security.kubernetes.io/audit: restricted}}}

- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {plural: widgets, singular: widget, kind: Widget}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}

# classes
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: usual}, value: 10, globalDefault: true}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1000}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: patient}, value: 500, preemptionPolicy: Never}
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: light}, handler: light}
- apiVersion: node.k8s.io/v1
  kind: RuntimeClass
  metadata: {name: vm}
  handler: vm
  overhead: {podFixed: {cpu: 250m, memory: 120Mi}}
  scheduling: {nodeSelector: {vm: "yes"}, tolerations: [{key: vm, operator: Exists}]}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: usual, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}, provisioner: example.com/disk}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: gold}, provisioner: example.com/disk, allowVolumeExpansion: true}
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: usual, annotations: {ingressclass.kubernetes.io/is-default-class: "true"}}, spec: {controller: example.com/front}}
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: other}, spec: {controller: example.com/front}}

# quotas
- apiVersion: v1
  kind: ResourceQuota
  metadata: {name: counts, namespace: counts}
  spec:
    hard:
      pods: "1"
      services: "3"
      services.nodeports: "1"
      services.loadbalancers: "0"
      secrets: "1"
      persistentvolumeclaims: "1"
      replicationcontrollers: "0"
      count/deployments.apps: "1"
      count/jobs.batch: "1"
      count/widgets.example.com: "1"
      count/roles.rbac.authorization.k8s.io: "0"
- apiVersion: v1
  kind: ResourceQuota
  metadata: {name: sums, namespace: sums}
  spec:
    hard:
      requests.cpu: "1"
      requests.memory: 1Gi
      limits.cpu: "2"
      limits.memory: 2Gi
      requests.example.com/gpu: "2"
      requests.storage: 10Gi
      gold.storageclass.storage.k8s.io/requests.storage: 2Gi
      gold.storageclass.storage.k8s.io/persistentvolumeclaims: "1"
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: besteffort, namespace: scopes}, spec: {hard: {pods: "0"}, scopes: [BestEffort]}}
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: brief, namespace: scopes}, spec: {hard: {pods: "0"}, scopes: [Terminating, NotBestEffort]}}
- apiVersion: v1
  kind: ResourceQuota
  metadata: {name: high, namespace: scopes}
  spec: {hard: {requests.cpu: "1"}, scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [high]}]}}
- apiVersion: v1
  kind: ResourceQuota
  metadata: {name: across, namespace: scopes}
  spec: {hard: {pods: "0"}, scopeSelector: {matchExpressions: [{scopeName: CrossNamespacePodAffinity, operator: Exists}]}}

# ranges
- apiVersion: v1
  kind: LimitRange
  metadata: {name: limits, namespace: limits}
  spec:
    limits:
    - type: Container
      default: {cpu: 500m, memory: 256Mi}
      defaultRequest: {cpu: 100m, memory: 128Mi}
      min: {cpu: 50m, memory: 32Mi}
      max: {cpu: "1", memory: 1Gi}
      maxLimitRequestRatio: {cpu: "5"}
    - {type: Pod, max: {cpu: 1500m}}
    - {type: PersistentVolumeClaim, min: {storage: 1Gi}, max: {storage: 5Gi}}
- apiVersion: v1
  kind: LimitRange
  metadata: {name: whole, namespace: whole-pods}
  spec: {limits: [{type: Pod, min: {memory: 64Mi}, max: {memory: 1Gi}, maxLimitRequestRatio: {memory: "2"}}]}

# who
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: quiet, namespace: plain}, automountServiceAccountToken: false}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: puller, namespace: plain}, imagePullSecrets: [{name: registry}]}
- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: limited, namespace: plain, annotations: {kubernetes.io/enforce-mountable-secrets: "True"}}
  secrets: [{name: listed}]
  imagePullSecrets: [{name: registry}]
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: unlimited, namespace: plain, annotations: {kubernetes.io/enforce-mountable-secrets: "yes"}}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: approver}
  rules:
  - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/approval, certificatesigningrequests/status], verbs: [update, patch]}
  - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [example.com/mine], verbs: [approve, sign]}
  - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: ["example.org/*"], verbs: [approve]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: approver}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: approver}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: approver}]
# users who write ConfigMaps; the second does not delete them
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: writer}
  rules:
  - {apiGroups: [""], resources: [configmaps], verbs: [create, update, patch, delete]}
  - {apiGroups: [""], resources: [pods/finalizers], verbs: [update]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: writer}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: writer}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: writer}]
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: maker}, rules: [{apiGroups: [""], resources: [configmaps], verbs: [create, patch]}]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: maker}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: maker}
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: maker}]

# nodes and requests for certificates
- {apiVersion: v1, kind: Node, metadata: {name: n1}}
- {apiVersion: v1, kind: Node, metadata: {name: n2}}
- {apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: mine}, spec: {request: $csr_plain, signerName: example.com/mine, usages: [client auth]}}
- {apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: theirs}, spec: {request: $csr_plain, signerName: example.com/theirs, usages: [client auth]}}
- {apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: any}, spec: {request: $csr_plain, signerName: example.org/any, usages: [client auth]}}

# policies, for namespaces with the label judged
- {apiVersion: v1, kind: ConfigMap, metadata: {name: most, namespace: judged, labels: {most: "yes"}}, data: {replicas: "5"}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: fewer, namespace: judged, labels: {most: "yes"}}, data: {replicas: "4"}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: kept, namespace: judged}, data: {keep: "yes"}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: loose, namespace: judged}, data: {size: "1"}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: replicas}
  spec:
    paramKind: {apiVersion: v1, kind: ConfigMap}
    matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments]}]}
    matchConditions: [{name: no-operator, expression: "request.userInfo.username != 'operator'"}]
    variables: [{name: most, expression: int(params.data.replicas)}]
    validations:
    - {expression: object.spec.replicas <= variables.most, messageExpression: "'no more than ' + string(variables.most) + ' replicas'"}
    - {expression: "object.spec.replicas > 0", message: at least one, reason: Invalid}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  metadata: {name: replicas}
  spec:
    policyName: replicas
    validationActions: [Deny]
    paramRef: {selector: {matchLabels: {most: "yes"}}, namespace: judged, parameterNotFoundAction: Deny}
    matchResources: {namespaceSelector: {matchLabels: {judged: "yes"}, matchExpressions: [{key: free, operator: DoesNotExist}]}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  metadata: {name: replicas-unknown}
  spec:
    policyName: replicas
    validationActions: [Deny]
    paramRef: {name: absent, namespace: judged, parameterNotFoundAction: Deny}
    matchResources: {objectSelector: {matchLabels: {param: absent}}, namespaceSelector: {matchLabels: {free: "yes"}}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  metadata: {name: replicas-if-known}
  spec:
    policyName: replicas
    validationActions: [Deny]
    paramRef: {name: absent, namespace: judged, parameterNotFoundAction: Allow}
    matchResources: {objectSelector: {matchLabels: {param: optional}}, namespaceSelector: {matchLabels: {free: "yes"}}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: settings}
  spec:
    matchConstraints:
      resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [configmaps]}]
      excludeResourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps], resourceNames: [excluded]}]
    validations:
    - {expression: "request.operation != 'DELETE' || !('keep' in oldObject.data)", message: it is kept}
    - {expression: "request.operation != 'UPDATE' || object.data.size == oldObject.data.size", message: its size stays}
    - {expression: "request.operation != 'CREATE' || object.data.size != '0'"}
    - {expression: "object == null || !has(object.data.owner) || object.data.owner == namespaceObject.metadata.name"}
    - expression: "object == null || !has(object.data.secret) || authorizer.group('').resource('secrets').namespace(request.namespace).check('get').allowed()"
      message: who reads no secret names none
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  metadata: {name: settings}
  spec: {policyName: settings, validationActions: [Deny, Audit], matchResources: {namespaceSelector: {matchLabels: {judged: "yes"}}}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: named}
  spec:
    failurePolicy: Ignore
    matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets, services]}]}
    validations: [{expression: "object.metadata.labels['team'] == 'a'", message: team a only}]
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  metadata: {name: named}
  spec: {policyName: named, validationActions: [Warn], matchResources: {namespaceSelector: {matchLabels: {judged: "yes"}}, resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]}}
