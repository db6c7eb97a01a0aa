# The objects of admission.txt, each named "asked". What has several values is asked for with each of them.
def object($kind; $version; x): {apiVersion: $version, kind: $kind, metadata: {name: "asked"}} * x;
def pod(spec): object("Pod"; "v1"; {spec: ({containers: [{name: "c", image: "x:1"}]} * spec)});
def box(fields): fields as $f | pod({containers: [{name: "c", image: "x:1"} * $f]}); # its only container
def safe(fields): {runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: ["ALL"]}, seccompProfile: {type: "RuntimeDefault"}} * fields;
def amounts($text): $text / " " | map(select(. != "") / "=" | {(.[0]): .[1]}) | add // {};
def uses($requests; $limits): {resources: {requests: amounts($requests), limits: amounts($limits)}};
def sized($requests; $limits): box(uses($requests; $limits));
def claim($storage; spec): object("PersistentVolumeClaim"; "v1"; {spec: ({accessModes: ["ReadWriteOnce"], resources: {requests: {storage: $storage}}} * spec)});
def workload($kind; spec; $pod): object($kind; "apps/v1"; {spec: ({selector: {matchLabels: {a: "b"}}, template: {metadata: {labels: {a: "b"}}, spec: $pod.spec}} * spec)});
def deployment($replicas): workload("Deployment"; {replicas: $replicas}; pod({}));
def service(spec): object("Service"; "v1"; {spec: ({ports: [{port: 80}]} * spec)});
def ingress(x): object("Ingress"; "networking.k8s.io/v1"; {spec: {defaultBackend: {service: {name: "s", port: {number: 80}}}}} * x);
def settings(data): object("ConfigMap"; "v1"; {data: data});
def labelled(labels): {metadata: {labels: labels}};
def mirror(spec): pod({nodeName: "n1"} * spec) * {metadata: {annotations: {"kubernetes.io/config.mirror": "x"}, ownerReferences: [{apiVersion: "v1", kind: "Node", name: "n1", uid: "$uid_n1", controller: true}]}};
def limited(spec): pod({serviceAccountName: "limited"} * spec);
def secret_env($name): {name: "e", image: "x:1", env: [{name: "A", valueFrom: {secretKeyRef: {name: $name, key: "k"}}}]};
def secret_env_from($name): {name: "e", image: "x:1", envFrom: [{secretRef: {name: $name}}]};
def csr($signer; $request): object("CertificateSigningRequest"; "certificates.k8s.io/v1"; {spec: {request: $request, signerName: $signer, usages: ["client auth"]}});
def condition($type): {status: {conditions: [{type: $type, status: "True", reason: "Asked", message: "asked"}]}};
def enforce($level): {metadata: {labels: {"pod-security.kubernetes.io/enforce": $level}}};

# Definitions of custom resources, whose spec has these properties and rules.
def custom($schema): object("CustomResourceDefinition"; "apiextensions.k8s.io/v1"; {metadata: {name: "things.example.com"}, spec: {group: "example.com", scope: "Namespaced",
    names: {plural: "things", kind: "Thing"}, versions: [{name: "v1", served: true, storage: true, schema: {openAPIV3Schema: $schema}}]}});
def ruled(schema; rule): schema as $s | [rule] as $rules | $s + {"x-kubernetes-validations": ($rules | map(if type == "string" then {rule: .} else . end))};
def thing($properties; rule): custom({type: "object", properties: {spec: ruled({type: "object", properties: $properties}; rule)}});
def text: {type: "string"};
def text($longest): text + {maxLength: $longest};
def list(item): {type: "array", items: item};
def list(item; $longest): list(item) + {maxItems: $longest};
def map_of(value): {type: "object", additionalProperties: value};
def map_of(value; $most): map_of(value) + {maxProperties: $most};
def int: {type: "integer"};
