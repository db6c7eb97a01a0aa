/* Pods that are wrong in one place: Kubernetes 1.32 refuses each, naming the field, before it hangs on a node. */
#include "tests/support/api/api_fixture.h"

#include "tests/support/api/rule_rows.h"

#define PODS "POST /api/v1/namespaces/default/pods"
#define PORTS "must be between 1 and 65535, inclusive"
#define SUBDOMAIN "a lowercase RFC 1123 subdomain must consist of"
#define LABEL "a lowercase RFC 1123 label must consist of"
#define NAME_PART "name part must consist of alphanumeric characters"

#define C "spec.containers[0]."

static const struct rule_row environment[] = {
    {"'env':[{'name':'A','valueFrom':{'secretKeyRef':{'key':'k'}}}]", "Invalid", C "env[0].valueFrom.secretKeyRef.name",
     SUBDOMAIN},
    {"'env':[{'name':'A','valueFrom':{'secretKeyRef':{'key':'k','name':'A_b'}}}]", "Invalid",
     C "env[0].valueFrom.secretKeyRef.name", "Invalid value: \"A_b\": " SUBDOMAIN},
    {"'env':[{'name':'A','valueFrom':{'secretKeyRef':{'name':'a'}}}]", "Required",
     C "env[0].valueFrom.secretKeyRef.key", ""},
    {"'env':[{'name':'A','valueFrom':{'secretKeyRef':{'name':'a','key':'a b'}}}]", "Invalid",
     C "env[0].valueFrom.secretKeyRef.key", "a valid config key must consist of"},
    {"'env':[{'name':'A','valueFrom':{'secretKeyRef':{'name':'a','key':'k','optional':true}}}]", NULL, NULL, NULL},
    {"'env':[{'name':'A','valueFrom':{'configMapKeyRef':{'key':'k'}}}]", "Invalid",
     C "env[0].valueFrom.configMapKeyRef.name", SUBDOMAIN},
    {"'env':[{'name':'A','valueFrom':{'configMapKeyRef':{'name':'a.b','key':'k.x'}}}]", NULL, NULL, NULL},
    {"'env':[{'name':'A','valueFrom':{'configMapKeyRef':{'name':'a','key':'..'}}}]", "Invalid",
     C "env[0].valueFrom.configMapKeyRef.key", ""},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'metadata.labels'}}}]", "NotSupported",
     C "env[0].valueFrom.fieldRef.fieldPath",
     "Unsupported value: \"metadata.labels\": supported values: \"metadata.name\", \"metadata.namespace\", "
     "\"metadata.uid\", "
     "\"spec.nodeName\", \"spec.serviceAccountName\", \"status.hostIP\", \"status.hostIPs\", \"status.podIP\", "
     "\"status.podIPs\""},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'status.phase'}}}]", "NotSupported",
     C "env[0].valueFrom.fieldRef.fieldPath", "Unsupported value"},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'status.zork'}}}]", "Invalid",
     C "env[0].valueFrom.fieldRef.fieldPath", "error converting fieldPath: field label not supported: status.zork"},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'metadata.labels[`a b`]'}}}]", "Invalid",
     C "env[0].valueFrom.fieldRef", NAME_PART},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'metadata.annotations[`Example.com/A`]'}}}]", NULL, NULL,
     NULL},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'metadata.labels[`app`]'}}}]", NULL, NULL, NULL},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'status.hostIPs'}}}]", NULL, NULL, NULL},
    {"'resizePolicy':[{'resourceName':'zork','restartPolicy':'NotRequired'}]", "NotSupported", C "resizePolicy",
     "supported values: \"cpu\", \"memory\""},
    {"'resizePolicy':[{'resourceName':'cpu','restartPolicy':'Always'}]", "NotSupported", C "resizePolicy",
     "supported values: \"NotRequired\", \"RestartContainer\""},
    {"'resizePolicy':[{'resourceName':'cpu','restartPolicy':'RestartContainer'}]", NULL, NULL, NULL},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'limits.zork'}}}]", "NotSupported",
     C "env[0].valueFrom.resourceFieldRef.resource",
     "supported values: \"limits.cpu\", \"limits.ephemeral-storage\", \"limits.memory\", \"requests.cpu\", "
     "\"requests.ephemeral-storage\", "
     "\"requests.memory\""},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'limits.cpu','divisor':'3'}}}]", "Invalid",
     C "env[0].valueFrom.resourceFieldRef.divisor",
     "Invalid value: \"limits.cpu\": only divisor's values 1m and 1 are supported with the cpu resource"},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'limits.memory','divisor':'1m'}}}]", "Invalid",
     C "env[0].valueFrom.resourceFieldRef.divisor", "are supported with the memory resource"},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'requests.ephemeral-storage','divisor':'2Gi'}}}]",
     "Invalid", C "env[0].valueFrom.resourceFieldRef.divisor",
     "are supported with the local ephemeral storage resource"},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'limits.memory','divisor':'1Mi'}}}]", NULL, NULL,
     NULL},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'limits.cpu','divisor':'1m'}}}]", NULL, NULL,
     NULL},
    {"'env':[{'name':'A','valueFrom':{'resourceFieldRef':{'resource':'requests.hugepages-2Mi'}}}]", NULL, NULL, NULL},
    {"'env':[{'name':'A','valueFrom':{}}]", "Invalid", C "env[0].valueFrom", "must specify one of: `fieldRef`"},
    {"'env':[{'name':'A','valueFrom':{'fieldRef':{'fieldPath':'metadata.name'},'configMapKeyRef':{'name':'a','key':'k'}"
     "}}]",
     "Invalid", C "env[0].valueFrom", "may not have more than one field specified at a time"},
    {"'envFrom':[{}]", "Invalid", C "envFrom",
     "Invalid value: \"\": must specify one of: `configMapRef` or `secretRef`"},
    {"'envFrom':[{'secretRef':{}}]", "Required", C "envFrom[0].secretRef.name", "Required value"},
    {"'envFrom':[{'configMapRef':{}}]", "Required", C "envFrom[0].configMapRef.name", "Required value"},
    {"'envFrom':[{'configMapRef':{'name':'A_b'}}]", "Invalid", C "envFrom[0].configMapRef.name", SUBDOMAIN},
    {"'envFrom':[{'secretRef':{'name':'A_b'}}]", "Invalid", C "envFrom[0].secretRef.name", SUBDOMAIN},
    {"'envFrom':[{'secretRef':{'name':'a'},'configMapRef':{'name':'a'}}]", "Invalid", C "envFrom",
     "may not have more than one field specified at a time"},
    {"'envFrom':[{'prefix':'A=','secretRef':{'name':'a'}}]", "Invalid", C "envFrom[0].prefix", ""},
    {"'envFrom':[{'prefix':'A_','secretRef':{'name':'a','optional':true}}]", NULL, NULL, NULL},
};

static const struct rule_row probes[] = {
    {"'livenessProbe':{'httpGet':{'path':'/'}}", "Invalid", C "livenessProbe.httpGet.port", "Invalid value: 0: " PORTS},
    {"'readinessProbe':{'httpGet':{'path':'/','port':'8080'}}", "Invalid", C "readinessProbe.httpGet.port",
     "Invalid value: \"8080\": must contain at least one letter"},
    {"'readinessProbe':{'httpGet':{'path':'/','port':'a-name-that-is-long'}}", "Invalid",
     C "readinessProbe.httpGet.port", "must be no more than 15 characters"},
    {"'readinessProbe':{'httpGet':{'port':70000}}", "Invalid", C "readinessProbe.httpGet.port",
     "Invalid value: 70000: " PORTS},
    {"'readinessProbe':{'httpGet':{'port':'http'}}", NULL, NULL, NULL},
    {"'readinessProbe':{'httpGet':{'port':80,'httpHeaders':[{'name':'X-A'}]}}", NULL, NULL, NULL},
    {"'readinessProbe':{'httpGet':{'port':80,'httpHeaders':[{'name':'X A','value':'1'}]}}", "Invalid",
     C "readinessProbe.httpGet.httpHeaders", "a valid HTTP header must consist of alphanumeric characters or '-'"},
    {"'readinessProbe':{'httpGet':{'port':80,'scheme':'FTP'}}", "NotSupported", C "readinessProbe.httpGet.scheme",
     "\"HTTP\", \"HTTPS\""},
    {"'livenessProbe':{'tcpSocket':{}}", "Invalid", C "livenessProbe.tcpSocket.port", PORTS},
    {"'livenessProbe':{'tcpSocket':{'port':0}}", "Invalid", C "livenessProbe.tcpSocket.port", PORTS},
    {"'livenessProbe':{'tcpSocket':{'port':'_'}}", "Invalid", C "livenessProbe.tcpSocket.port", ""},
    {"'livenessProbe':{'grpc':{}}", "Invalid", C "livenessProbe.grpc.port", PORTS},
    {"'livenessProbe':{'grpc':{'port':90}}", NULL, NULL, NULL},
    {"'livenessProbe':{'exec':{}}", "Required", C "livenessProbe.exec.command", "Required value"},
    {"'livenessProbe':{'exec':{'command':['a']},'successThreshold':2}", "Invalid", C "livenessProbe.successThreshold",
     "must be 1"},
    {"'startupProbe':{'exec':{'command':['a']},'periodSeconds':-1}", "Invalid", C "startupProbe.periodSeconds",
     "must be greater than or equal to 0"},
    {"'readinessProbe':{'exec':{'command':['a']},'terminationGracePeriodSeconds':5}", "Invalid",
     C "readinessProbe.terminationGracePeriodSeconds", "must not be set for readinessProbes"},
    {"'livenessProbe':{'exec':{'command':['a']},'terminationGracePeriodSeconds':0}", "Invalid",
     C "livenessProbe.terminationGracePeriodSeconds", "must be greater than 0"},
    {"'livenessProbe':{}", "Required", C "livenessProbe", "must specify a handler type"},
    {"'lifecycle':{'preStop':{'httpGet':{'path':'/x'}}}", "Invalid", C "lifecycle.preStop.httpGet.port", PORTS},
    {"'lifecycle':{'postStart':{'httpGet':{'port':'80'}}}", "Invalid", C "lifecycle.postStart.httpGet.port",
     "at least one letter"},
    {"'lifecycle':{'preStop':{'sleep':{'seconds':31}}}", "Invalid", C "lifecycle.preStop.sleep",
     "must be non-negative and less than terminationGracePeriodSeconds (30)"},
    {"'lifecycle':{'preStop':{'sleep':{'seconds':0}}}", NULL, NULL, NULL},
    {"'lifecycle':{'preStop':{'sleep':{'seconds':30}}}", NULL, NULL, NULL},
    {"'lifecycle':{'preStop':{}}", "Required", C "lifecycle.preStop", "must specify a handler type"},
};

static const struct rule_row containers[] = {
    {"'ports':[{'containerPort':0}]", "Required", C "ports[0].containerPort", "Required value"},
    {"'ports':[{'containerPort':65536}]", "Invalid", C "ports[0].containerPort", PORTS},
    {"'ports':[{'containerPort':1,'hostPort':-1}]", "Invalid", C "ports[0].hostPort", PORTS},
    {"'ports':[{'containerPort':1,'protocol':'tcp'}]", "NotSupported", C "ports[0].protocol",
     "\"SCTP\", \"TCP\", \"UDP\""},
    {"'ports':[{'containerPort':1,'hostPort':9},{'containerPort':2,'hostPort':9}]", "Duplicate", C "ports[1].hostPort",
     "Duplicate value: \"TCP//9\""},
    {"'ports':[{'containerPort':1,'hostPort':9},{'containerPort':2,'hostPort':9,'protocol':'UDP'}]", NULL, NULL, NULL},
    {"'ports':[{'containerPort':1,'hostPort':9},{'containerPort':2,'hostPort':9,'hostIP':'10.0.0.1'}]", NULL, NULL,
     NULL},
    {"'ports':[{'containerPort':1,'name':'a'},{'containerPort':2,'name':'a'}]", "Duplicate", C "ports[1].name",
     "\"a\""},
    {"'securityContext':{'runAsUser':-1}", "Invalid", C "securityContext.runAsUser",
     "Invalid value: -1: must be between 0 and 2147483647, inclusive"},
    {"'securityContext':{'runAsUser':2147483648}", "Invalid", C "securityContext.runAsUser",
     "must be between 0 and 2147483647"},
    {"'securityContext':{'runAsGroup':-1}", "Invalid", C "securityContext.runAsGroup",
     "must be between 0 and 2147483647"},
    {"'securityContext':{'runAsUser':0,'runAsGroup':2147483647}", NULL, NULL, NULL},
    {"'securityContext':{'privileged':true,'allowPrivilegeEscalation':false}", "Invalid", C "securityContext",
     "cannot set `allowPrivilegeEscalation` to false and `privileged` to true"},
    {"'securityContext':{'allowPrivilegeEscalation':false,'capabilities':{'add':['CAP_SYS_ADMIN']}}", "Invalid",
     C "securityContext", "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN"},
    {"'securityContext':{'allowPrivilegeEscalation':false,'capabilities':{'add':['SYS_ADMIN'],'drop':['ALL']}}", NULL,
     NULL, NULL},
    {"'securityContext':{'seccompProfile':{'type':'Localhost'}}", "Required",
     C "securityContext.seccompProfile.localhostProfile", "must be set when seccomp type is Localhost"},
    {"'securityContext':{'seccompProfile':{'type':'Localhost','localhostProfile':'/x'}}", "Invalid",
     C "securityContext.seccompProfile.localhostProfile", "must be a relative path"},
    {"'securityContext':{'seccompProfile':{'type':'Localhost','localhostProfile':'a/../x'}}", "Invalid",
     C "securityContext.seccompProfile.localhostProfile", "must not contain '..'"},
    {"'securityContext':{'seccompProfile':{'type':'RuntimeDefault','localhostProfile':'x'}}", "Invalid",
     C "securityContext.seccompProfile.localhostProfile", "can only be set when seccomp type is Localhost"},
    {"'securityContext':{'seccompProfile':{}}", "Required", C "securityContext.seccompProfile.type",
     "type is required when seccompProfile is set"},
    {"'securityContext':{'seccompProfile':{'type':'x'}}", "NotSupported", C "securityContext.seccompProfile.type",
     "\"Localhost\", \"RuntimeDefault\", \"Unconfined\""},
    {"'securityContext':{'seccompProfile':{'type':'Localhost','localhostProfile':'profiles/a.json'}}", NULL, NULL,
     NULL},
    {"'securityContext':{'appArmorProfile':{'type':'Localhost'}}", "Required",
     C "securityContext.appArmorProfile.localhostProfile", "must be set when AppArmor type is Localhost"},
    {"'securityContext':{'appArmorProfile':{'type':'Localhost','localhostProfile':' a'}}", "Invalid",
     C "securityContext.appArmorProfile.localhostProfile", "must not be padded with whitespace"},
    {"'securityContext':{'appArmorProfile':{'type':'Unconfined','localhostProfile':'a'}}", "Invalid",
     C "securityContext.appArmorProfile.localhostProfile", "can only be set when AppArmor type is Localhost"},
    {"'securityContext':{'appArmorProfile':{'type':'x'}}", "NotSupported", C "securityContext.appArmorProfile.type",
     "\"Localhost\""},
    {"'resources':{'requests':{'nvidia.com/gpu':1}}", "Required", C "resources.limits",
     "Limit must be set for non overcommitable resources"},
    {"'resources':{'limits':{'nvidia.com/gpu':'0.5'}}", "Invalid", C "resources.limits[nvidia.com/gpu]",
     "must be an integer"},
    {"'resources':{'limits':{'nvidia.com/gpu':2},'requests':{'nvidia.com/gpu':1}}", "Invalid", C "resources.requests",
     "Invalid value: \"1\": must be equal to nvidia.com/gpu limit of 2"},
    {"'resources':{'limits':{'nvidia.com/gpu':2}}", NULL, NULL, NULL},
    {"'resources':{'limits':{'nvidia.com/gpu':'2'},'requests':{'nvidia.com/gpu':2}}", NULL, NULL, NULL},
    {"'resources':{'limits':{'hugepages-2Mi':'2Mi'}}", "Forbidden", C "resources", "HugePages require cpu or memory"},
    {"'resources':{'limits':{'hugepages-2Mi':'2Mi','memory':'1Mi'}}", NULL, NULL, NULL},
    {"'resources':{'limits':{'hugepages-2Mi':'4Mi','memory':'1Mi'},'requests':{'hugepages-2Mi':'2Mi'}}", "Invalid",
     C "resources.requests", "must be equal to hugepages-2Mi limit of 4Mi"},
    {"'resources':{'limits':{'cpu':1},'requests':{'cpu':2}}", "Invalid", C "resources.requests",
     "must be less than or equal to cpu limit of 1"},
    {"'resources':{'limits':{'memory':-1}}", "Invalid", C "resources.limits[memory]",
     "must be greater than or equal to 0"},
    {"'resources':{'limits':{'gpu':1}}", "Invalid", C "resources.limits[gpu]",
     "must be a standard resource type or fully qualified"},
    {"'restartPolicy':'Always'", NULL, NULL, NULL},
    {"'volumeDevices':[{'name':'x','devicePath':'/dev/x'}]", "NotFound", C "volumeDevices[0].name", "Not found: \"x\""},
    {"'volumeDevices':[{'name':'e','devicePath':'/dev/x'}]", "Invalid", C "volumeDevices[0].name",
     "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode"},
    {"'volumeDevices':[{'name':'p','devicePath':'/dev/x'}]", NULL, NULL, NULL},
    {"'volumeDevices':[{'name':'p','devicePath':'/dev/x'},{'name':'p','devicePath':'/dev/y'}]", "Invalid",
     C "volumeDevices[1].name", "must be unique"},
    {"'volumeDevices':[{'name':'p','devicePath':'/dev/x'}],'volumeMounts':[{'name':'p','mountPath':'/x'}]", "Invalid",
     C "volumeMounts[0].name", "must not already exist in volumeDevices"},
    {"'volumeMounts':[{'name':'e','mountPath':'/x','mountPropagation':'Bidirectional'}]", "Forbidden",
     C "volumeMounts.mountPropagation", "Bidirectional mount propagation is available only to privileged containers"},
    {"'volumeMounts':[{'name':'e','mountPath':'/"
     "x','mountPropagation':'Bidirectional'}],'securityContext':{'privileged':true}",
     NULL, NULL, NULL},
    {"'volumeMounts':[{'name':'e','mountPath':'/x','recursiveReadOnly':'x'}]", "NotSupported",
     C "volumeMounts.recursiveReadOnly", "\"Disabled\", \"Enabled\", \"IfPossible\""},
    {"'volumeMounts':[{'name':'e','mountPath':'/x'},{'name':'p','mountPath':'/x'}]", "Invalid",
     C "volumeMounts[1].mountPath", "must be unique"},
    {"'imagePullPolicy':'Sometimes'", "NotSupported", C "imagePullPolicy", "\"Always\", \"IfNotPresent\", \"Never\""},
    {"'terminationMessagePolicy':'x'", "NotSupported", C "terminationMessagePolicy", ""},
};

static const struct rule_row specs[] = {
    {"'securityContext':{'runAsUser':-1}", "Invalid", "spec.securityContext.runAsUser",
     "must be between 0 and 2147483647"},
    {"'securityContext':{'fsGroup':3000000000}", "Invalid", "spec.securityContext.fsGroup",
     "Invalid value: 3000000000: must be between 0 and 2147483647, inclusive"},
    {"'securityContext':{'supplementalGroups':[1,-5]}", "Invalid", "spec.securityContext.supplementalGroups[1]",
     "Invalid value: -5: must be between 0 and 2147483647"},
    {"'securityContext':{'fsGroupChangePolicy':'x'}", "NotSupported", "spec.securityContext.fsGroupChangePolicy",
     "\"Always\", \"OnRootMismatch\""},
    {"'securityContext':{'fsGroupChangePolicy':''}", "NotSupported", "spec.securityContext.fsGroupChangePolicy",
     "Unsupported value: \"\""},
    {"'securityContext':{'sysctls':[{'name':'A','value':'1'}]}", "Invalid", "spec.securityContext.sysctls[0].name",
     "must have at most 253 characters and match regex "
     "^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$"},
    {"'securityContext':{'sysctls':[{'name':'a..b','value':'1'}]}", "Invalid", "spec.securityContext.sysctls[0].name",
     "match regex"},
    {"'securityContext':{'sysctls':[{'name':'a.b-','value':'1'}]}", "Invalid", "spec.securityContext.sysctls[0].name",
     "match regex"},
    {"'securityContext':{'sysctls':[{'name':'a.b','value':'1'},{'name':'a.b','value':'2'}]}", "Duplicate",
     "spec.securityContext.sysctls[1].name", "Duplicate value: \"a.b\""},
    {"'securityContext':{'sysctls':[{'name':'net.core.somaxconn','value':'1'}]},'hostNetwork':true", "Invalid",
     "spec.securityContext.sysctls[0].name", "may not be specified when 'hostNetwork' is true"},
    {"'securityContext':{'sysctls':[{'name':'kernel.shmmax','value':'1'}]},'hostIPC':true", "Invalid",
     "spec.securityContext.sysctls[0].name", "may not be specified when 'hostIPC' is true"},
    {"'securityContext':{'sysctls':[{'name':'net.ipv4.conf/eth0.1/x_y','value':'1'}]}", NULL, NULL, NULL},
    {"'securityContext':{'seccompProfile':{'type':'Localhost'}}", "Required",
     "spec.securityContext.seccompProfile.localhostProfile", ""},
    {"'tolerations':[{'key':'a b','operator':'Exists'}]", "Invalid", "spec.tolerations[0].key", NAME_PART},
    {"'tolerations':[{'key':'a','value':'a b'}]", "Invalid", "spec.tolerations[0].operator",
     "Invalid value: \"a b\": a valid label must be"},
    {"'tolerations':[{'key':'a','operator':'Exists','value':'b'}]", "Invalid", "spec.tolerations[0].operator",
     "Invalid value: \"b\": value must be empty when `operator` is 'Exists'"},
    {"'tolerations':[{'operator':'Equal'}]", "Invalid", "spec.tolerations[0].operator",
     "operator must be Exists when `key` is empty"},
    {"'tolerations':[{'key':'a','operator':'Like'}]", "NotSupported", "spec.tolerations[0].operator",
     "\"Equal\", \"Exists\""},
    {"'tolerations':[{'key':'a','effect':'No'}]", "NotSupported", "spec.tolerations[0].effect",
     "\"NoSchedule\", \"PreferNoSchedule\", \"NoExecute\""},
    {"'tolerations':[{'key':'a','effect':'NoSchedule','tolerationSeconds':1}]", "Invalid", "spec.tolerations[0].effect",
     "effect must be 'NoExecute' when `tolerationSeconds` is set"},
    {"'tolerations':[{'operator':'Exists'},{'key':'x.y/z','value':'v','effect':'NoExecute','tolerationSeconds':0}]",
     NULL, NULL, NULL},
    {"'hostNetwork':true,'containers':[{'name':'a','image':'i','ports':[{'containerPort':80,'hostPort':81}]}]",
     "Invalid", "spec.containers[0].ports[0].hostPort",
     "Invalid value: 81: must match `containerPort` when `hostNetwork` is true"},
    {"'hostNetwork':true,'containers':[{'name':'a','image':'i','ports':[{'containerPort':80}]}]", NULL, NULL, NULL},
    {"'containers':[{'name':'a','image':'i','ports':[{'containerPort':80,'hostPort':80}]},{'name':'b','image':'i','"
     "ports':[{"
     "'containerPort':81,'hostPort':80}]}]",
     "Duplicate", "spec.containers[1].ports[0].hostPort", "Duplicate value: \"TCP//80\""},
    {"'dnsPolicy':'None'", "Required", "spec.dnsConfig", "must provide `dnsConfig` when `dnsPolicy` is None"},
    {"'dnsPolicy':'None','dnsConfig':{}", "Required", "spec.dnsConfig.nameservers",
     "must provide at least one DNS nameserver when `dnsPolicy` is None"},
    {"'dnsPolicy':'None','dnsConfig':{'nameservers':['1.1.1.1'],'searches':['a.b.'],'options':[{'name':'ndots','value':"
     "'2'}]}",
     NULL, NULL, NULL},
    {"'dnsPolicy':'x'", "NotSupported", "spec.dnsPolicy",
     "\"ClusterFirstWithHostNet\", \"ClusterFirst\", \"Default\", \"None\""},
    {"'dnsConfig':{'nameservers':['x']}", "Invalid", "spec.dnsConfig.nameservers[0]", "must be a valid IP address"},
    {"'dnsConfig':{'nameservers':['1.1.1.1','1.1.1.2','1.1.1.3','1.1.1.4']}", "Invalid", "spec.dnsConfig.nameservers",
     "must not have more than 3 nameservers"},
    {"'dnsConfig':{'searches':['A']}", "Invalid", "spec.dnsConfig.searches[0]", SUBDOMAIN},
    {"'dnsConfig':{'options':[{'value':'1'}]}", "Required", "spec.dnsConfig.options[0]", "must not be empty"},
    {"'hostAliases':[{'ip':'x'}]", "Invalid", "spec.hostAliases[0].ip", "must be a valid IP address"},
    {"'hostAliases':[{'ip':'1.1.1.1','hostnames':['a','A b']}]", "Invalid", "spec.hostAliases[0].hostnames[1]",
     SUBDOMAIN},
    {"'hostUsers':false,'hostNetwork':true", "Forbidden", "spec.hostNetwork", "when `hostUsers` is false"},
    {"'hostUsers':false,'hostIPC':true", "Forbidden", "spec.HostIPC", "when `hostUsers` is false"},
    {"'hostUsers':false", NULL, NULL, NULL},
    {"'volumes':[{'name':'v','image':{'pullPolicy':'Always'}}]", "Required", "spec.volumes[0].image.reference", ""},
    {"'volumes':[{'name':'v','image':{'reference':'a','pullPolicy':'x'}}]", "NotSupported",
     "spec.volumes[0].image.pullPolicy", "\"Always\", \"IfNotPresent\", \"Never\""},
    {"'volumes':[{'name':'v','image':{'reference':'a'}}]", NULL, NULL, NULL},
    {"'hostPID':true,'shareProcessNamespace':true", "Invalid", "spec.shareProcessNamespace",
     "ShareProcessNamespace and HostPID cannot both be enabled"},
    {"'ephemeralContainers':[{'name':'e','image':'i'}]", "Forbidden", "spec.ephemeralContainers",
     "cannot be set on create"},
    {"'nodeName':'n','schedulingGates':[{'name':'a'}]", "Forbidden", "spec.nodeName",
     "cannot be set until all schedulingGates have been cleared"},
    {"'schedulingGates':[{'name':'a b'}]", "Invalid", "spec.schedulingGates[0]", NAME_PART},
    {"'readinessGates':[{'conditionType':'a b'}]", "Invalid", "spec.readinessGates[0].conditionType", NAME_PART},
    {"'restartPolicy':'x'", "NotSupported", "spec.restartPolicy", "\"Always\", \"OnFailure\", \"Never\""},
    {"'activeDeadlineSeconds':0", "Invalid", "spec.activeDeadlineSeconds",
     "must be between 1 and 2147483647, inclusive"},
    {"'initContainers':[{'name':'i','image':'i','readinessProbe':{'exec':{'command':['a']}}}]", "Forbidden",
     "spec.initContainers[0].readinessProbe", "may not be set for init containers without restartPolicy=Always"},
    {"'initContainers':[{'name':'i','image':'i','lifecycle':{'preStop':{'exec':{'command':['a']}}}}]", "Forbidden",
     "spec.initContainers[0].lifecycle", "may not be set for init containers without restartPolicy=Always"},
    {"'initContainers':[{'name':'i','image':'i','restartPolicy':'Always','readinessProbe':{'exec':{'command':['a']}}}]",
     NULL, NULL, NULL},
    {"'initContainers':[{'name':'i','image':'i','restartPolicy':'Zork'}]", "NotSupported",
     "spec.initContainers[0].restartPolicy", "Unsupported value: \"Zork\": supported values: \"Always\", \"Never\""},
    {"'containers':[{'name':'a','image':'i '}]", "Invalid", "spec.containers[0].image",
     "must not have leading or trailing whitespace"},
};

#define NODES "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
#define NEAR "spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0]."
#define NODE(term)                                                                                                     \
    "'affinity':{'nodeAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':{'nodeSelectorTerms':[" term "]}}}"
#define POD(term) "'affinity':{'podAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{" term "}]}}"
#define SPREAD(rest) "'topologySpreadConstraints':[{" rest "}]"
#define ZONE "'topologyKey':'zone','whenUnsatisfiable':'DoNotSchedule','maxSkew':1"

static const struct rule_row placement[] = {
    {NODE("{'matchExpressions':[{'key':'a b','operator':'Exists'}]}"), "Invalid", NODES "[0].matchExpressions[0].key",
     NAME_PART},
    {NODE("{'matchExpressions':[{'key':'a','operator':'Like'}]}"), "Invalid", NODES "[0].matchExpressions[0].operator",
     "not a valid selector operator"},
    {NODE("{'matchExpressions':[{'key':'a','operator':'In'}]}"), "Required", NODES "[0].matchExpressions[0].values",
     "must be specified when `operator` is 'In' or 'NotIn'"},
    {NODE("{'matchExpressions':[{'key':'a','operator':'Gt','values':['1','2']}]}"), "Required",
     NODES "[0].matchExpressions[0].values", "must be specified single value when `operator` is 'Lt' or 'Gt'"},
    {NODE("{'matchExpressions':[{'key':'a','operator':'Exists','values':['1']}]}"), "Forbidden",
     NODES "[0].matchExpressions[0].values", ""},
    {NODE("{'matchFields':[{'key':'metadata.uid','operator':'In','values':['a']}]}"), "Invalid",
     NODES "[0].matchFields[0].key", "not a valid field selector key"},
    {NODE("{'matchFields':[{'key':'metadata.name','operator':'In','values':['a','b']}]}"), "Required",
     NODES "[0].matchFields[0].values",
     "must be only one value when `operator` is 'In' or 'NotIn' for node field selector"},
    {NODE("{'matchFields':[{'key':'metadata.name','operator':'Exists'}]}"), "Invalid",
     NODES "[0].matchFields[0].operator", "not a valid selector operator"},
    {NODE("{'matchFields':[{'key':'metadata.name','operator':'In','values':['a']}]}"), NULL, NULL, NULL},
    {NODE(""), "Required", NODES, "must have at least one node selector term"},
    {POD("'topologyKey':'a b'"), "Invalid", NEAR "topologyKey", NAME_PART},
    {POD("'labelSelector':{}"), "Required", NEAR "topologyKey", "can not be empty"},
    {POD("'topologyKey':'a','namespaces':['A_b']"), "Invalid", NEAR "namespace", "Invalid value: \"A_b\": " LABEL},
    {POD("'topologyKey':'a','labelSelector':{'matchLabels':{'a b':'c'}}"), "Invalid", NEAR "labelSelector.matchLabels",
     NAME_PART},
    {POD("'topologyKey':'a','labelSelector':{'matchExpressions':[{'key':'a b','operator':'Exists'}]}"), "Invalid",
     NEAR "labelSelector.matchExpressions[0].key", NAME_PART},
    {POD("'topologyKey':'a','labelSelector':{'matchExpressions':[{'key':'a','operator':'In','values':['b c']}]}"),
     "Invalid", NEAR "labelSelector.matchExpressions[0].values[0]", "a valid label must be"},
    {POD("'topologyKey':'a','matchLabelKeys':['x']"), "Forbidden", NEAR "matchLabelKeys",
     "must not be specified when labelSelector is not set"},
    {POD("'topologyKey':'a','labelSelector':{},'matchLabelKeys':['x'],'mismatchLabelKeys':['x']"), "Invalid",
     NEAR "matchLabelKeys[0]", "exists in both matchLabelKeys and mismatchLabelKeys"},
    {POD("'topologyKey':'kubernetes.io/hostname','labelSelector':{'matchLabels':{'a':'b'}},'namespaces':['x']"), NULL,
     NULL, NULL},
    {"'affinity':{'podAntiAffinity':{'preferredDuringSchedulingIgnoredDuringExecution':[{'weight':101,'podAffinityTerm'"
     ":{'topologyKey':'a'}}]}}",
     "Invalid", "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].weight",
     "must be in the range 1-100"},
    {"'affinity':{'podAntiAffinity':{'preferredDuringSchedulingIgnoredDuringExecution':[{'weight':1,'podAffinityTerm':{"
     "'topologyKey':'a b'}}]}}",
     "Invalid",
     "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].podAffinityTerm.topologyKey",
     NAME_PART},
    {SPREAD("'topologyKey':'zone','whenUnsatisfiable':'DoNotSchedule','maxSkew':0"), "Invalid",
     "spec.topologySpreadConstraints[0].maxSkew", "Invalid value: 0: must be greater than zero"},
    {SPREAD("'topologyKey':'zone','whenUnsatisfiable':'DoNotSchedule'"), "Invalid",
     "spec.topologySpreadConstraints[0].maxSkew", "Invalid value: 0: must be greater than zero"},
    {SPREAD("'topologyKey':'zone','maxSkew':1"), "NotSupported", "spec.topologySpreadConstraints[0].whenUnsatisfiable",
     "Unsupported value: \"\": supported values: \"DoNotSchedule\", \"ScheduleAnyway\""},
    {SPREAD("'maxSkew':1,'whenUnsatisfiable':'DoNotSchedule'"), "Required",
     "spec.topologySpreadConstraints[0].topologyKey", "can not be empty"},
    {SPREAD(ZONE "},{" ZONE), "Duplicate", "spec.topologySpreadConstraints[0].{topologyKey, whenUnsatisfiable}",
     "Duplicate value: \"{zone, DoNotSchedule}\""},
    {SPREAD(ZONE "},{'topologyKey':'zone','whenUnsatisfiable':'ScheduleAnyway','maxSkew':1"), NULL, NULL, NULL},
    {SPREAD(ZONE ",'minDomains':0"), "Invalid", "spec.topologySpreadConstraints[0].minDomains",
     "must be greater than zero"},
    {SPREAD("'topologyKey':'zone','whenUnsatisfiable':'ScheduleAnyway','maxSkew':1,'minDomains':2"), "Invalid",
     "spec.topologySpreadConstraints[0].minDomains",
     "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ScheduleAnyway"},
    {SPREAD(ZONE ",'nodeTaintsPolicy':'x'"), "NotSupported", "spec.topologySpreadConstraints[0].nodeTaintsPolicy",
     "\"Honor\", \"Ignore\""},
    {SPREAD(ZONE ",'nodeAffinityPolicy':'x'"), "NotSupported", "spec.topologySpreadConstraints[0].nodeAffinityPolicy",
     ""},
    {SPREAD(ZONE ",'matchLabelKeys':['a']"), "Forbidden", "spec.topologySpreadConstraints[0].matchLabelKeys", ""},
    {SPREAD(ZONE ",'labelSelector':{'matchLabels':{'a':'b'},'matchExpressions':[{'key':'a','operator':'Exists'}]},'"
                 "matchLabelKeys':['a']"),
     "Invalid", "spec.topologySpreadConstraints[0][0]", "exists in both matchLabelKeys and labelSelector"},
    {SPREAD(ZONE ",'labelSelector':{'matchLabels':{'a':'b'}},'matchLabelKeys':['pod-template-hash'],'minDomains':1"),
     NULL, NULL, NULL},
};

#define V "spec.volumes[0]."

static const struct rule_row volumes[] = {
    {"'configMap':{}", "Required", V "configMap.name", "Required value"},
    {"'secret':{}", "Required", V "secret.secretName", "Required value"},
    {"'configMap':{'name':'a'}", NULL, NULL, NULL},
    {"'secret':{'secretName':'a','items':[{'key':'k','path':'a/b'}]}", NULL, NULL, NULL},
    {"'configMap':{'name':'a','items':[{'key':'k','path':'../x'}]}", "Invalid", V "configMap.items[0].path",
     "must not contain '..'"},
    {"'configMap':{'name':'a','items':[{'key':'k','path':'/x'}]}", "Invalid", V "configMap.items[0].path",
     "must be a relative path"},
    {"'secret':{'secretName':'a','items':[{'key':'k','path':'..x'}]}", "Invalid", V "secret.items[0].path",
     "must not start with '..'"},
    {"'secret':{'secretName':'a','items':[{'path':'x'}]}", "Required", V "secret.items[0].key", "Required value"},
    {"'secret':{'secretName':'a','items':[{'key':'x'}]}", "Required", V "secret.items[0].path", "Required value"},
    {"'secret':{'secretName':'a','defaultMode':512}", "Invalid", V "secret.defaultMode",
     "must be a number between 0 and 0777 (octal), both inclusive"},
    {"'configMap':{'name':'a','items':[{'key':'k','path':'x','mode':-1}]}", "Invalid", V "configMap.items[0].mode",
     "0777"},
    {"'projected':{'sources':[{'secret':{'name':'a'},'configMap':{'name':'a'}}]}", "Forbidden",
     V "projected.sources[0]", "may not specify more than 1 volume type per source"},
    {"'projected':{'sources':[{'secret':{}}]}", "Required", V "projected.sources[0].secret.name", "Required value"},
    {"'projected':{'sources':[{'configMap':{}}]}", "Required", V "projected.sources[0].configMap.name",
     "Required value"},
    {"'projected':{'sources':[{'configMap':{'name':'a','items':[{'key':'k','path':'a/../b'}]}}]}", "Invalid",
     V "projected.sources[0].configMap.items[0].path", "must not contain '..'"},
    {"'projected':{'sources':[{'serviceAccountToken':{'path':'t','expirationSeconds':599}}]}", "Invalid",
     V "projected.sources[0].serviceAccountToken.expirationSeconds", "may not specify a duration less than 10 minutes"},
    {"'projected':{'sources':[{'serviceAccountToken':{'path':'t','expirationSeconds':4294967297}}]}", "Invalid",
     V "projected.sources[0].serviceAccountToken.expirationSeconds",
     "may not specify a duration larger than 2^32 seconds"},
    {"'projected':{'sources':[{'secret':{'name':'a'}},{'configMap':{'name':'a'}},{'downwardAPI':{'items':[{'path':'l','"
     "fieldRef':{"
     "'fieldPath':'metadata.labels'}}]}}]}",
     NULL, NULL, NULL},
    {"'hostPath':{'path':'/x','type':'dir'}", "NotSupported", V "hostPath.type",
     "Unsupported value: \"dir\": supported values: \"\", \"BlockDevice\", \"CharDevice\", \"Directory\", "
     "\"DirectoryOrCreate\", \"File\", "
     "\"FileOrCreate\", \"Socket\""},
    {"'hostPath':{'path':'/a/../b'}", "Invalid", V "hostPath.path", "must not contain '..'"},
    {"'hostPath':{}", "Required", V "hostPath.path", "Required value"},
    {"'hostPath':{'path':'/a..b','type':''}", NULL, NULL, NULL},
    {"'hostPath':{'path':'/a','type':'DirectoryOrCreate'}", NULL, NULL, NULL},
    {"'nfs':{'server':'s','path':'x'}", "Invalid", V "nfs.path", "must be an absolute path"},
    {"'nfs':{'path':'/x'}", "Required", V "nfs.server", "Required value"},
    {"'downwardAPI':{'items':[{'path':'x'}]}", "Required", V "downwardAPI",
     "one of fieldRef and resourceFieldRef is required"},
    {"'downwardAPI':{'items':[{'path':'x','fieldRef':{'fieldPath':'status.podIP'}}]}", "NotSupported",
     V "downwardAPI.fieldRef.fieldPath",
     "supported values: \"metadata.annotations\", \"metadata.labels\", \"metadata.name\", \"metadata.namespace\", "
     "\"metadata.uid\""},
    {"'downwardAPI':{'items':[{'path':'x','resourceFieldRef':{'resource':'limits.cpu'}}]}", "Required",
     V "downwardAPI.resourceFieldRef.containerName", "Required value"},
    {"'downwardAPI':{'items':[{'path':'x','resourceFieldRef':{'containerName':'c','resource':'limits.cpu'}}]}", NULL,
     NULL, NULL},
    {"'downwardAPI':{'items':[{'path':'/x','fieldRef':{'fieldPath':'metadata.name'}}]}", "Invalid",
     V "downwardAPI.path", "must be a relative path"},
    {"'persistentVolumeClaim':{}", "Required", V "persistentVolumeClaim.claimName", "Required value"},
    {"'gcePersistentDisk':{'pdName':'a','partition':256}", "Invalid", V "persistentDisk.partition",
     "must be between 1 and 255"},
    {"'iscsi':{'targetPortal':'a','iqn':'iqn.2001-04.com.example:x','lun':256}", "Invalid", V "iscsi.lun",
     "must be between 0 and 255"},
    {"'fc':{'lun':1}", "Required", V "fc.targetWWNs", "must specify either targetWWNs or wwids, but not both"},
    {"'fc':{'targetWWNs':['a']}", "Required", V "fc.lun", "lun is required if targetWWNs is specified"},
    {"'emptyDir':{},'hostPath':{'path':'/x'}", "Forbidden", V "hostPath", "may not specify more than 1 volume type"},
    {"'ephemeral':{}", "Required", V "ephemeral.volumeClaimTemplate", "Required value"},
};

static void test_containers(void **state)
{
    static const char body[] =
        "{'metadata':{'name':'p'},'spec':{'volumes':[{'name':'e','emptyDir':{}},{'name':'p','persistentVolumeClaim':"
        "{'claimName':'p'}}],'containers':[{'name':'c','image':'i:1',@}]}}";
    rules_run(*state, PODS, body, environment, ARRAY_LEN(environment));
    rules_run(*state, PODS, body, probes, ARRAY_LEN(probes));
    rules_run(*state, PODS, body, containers, ARRAY_LEN(containers));
}

static void test_specs(void **state)
{
    static const char body[] = "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i:1'}],@}}";
    rules_run(*state, PODS, body, specs, ARRAY_LEN(specs));
    rules_run(*state, PODS, body, placement, ARRAY_LEN(placement));
}

static void test_volumes(void **state)
{
    rules_run(*state, PODS,
              "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i:1'}],'volumes':[{'name':'v',@}]}}",
              volumes, ARRAY_LEN(volumes));
}

/* A template is looked at as its pods will be, but for what only pods are asked. */
static void test_templates(void **state)
{
    static const struct rule_row rows[] = {
        {"'containers':[{'name':'c','image':'i '}]", NULL, NULL, NULL},
        {"'containers':[{'name':'c','image':'i','env':[{'name':'A','valueFrom':{'secretKeyRef':{'key':'k'}}}]}]",
         "Invalid", "spec.template.spec.containers[0].env[0].valueFrom.secretKeyRef.name", SUBDOMAIN},
        {"'containers':[{'name':'c','image':'i'}],'ephemeralContainers':[{'name':'e','image':'i'}]", "Forbidden",
         "spec.template.spec.ephemeralContainers", "ephemeral containers not allowed in pod template"},
        {"'hostNetwork':true,'containers':[{'name':'c','image':'i','ports':[{'containerPort':1,'hostPort':2}]}]",
         "Invalid", "spec.template.spec.containers[0].ports[0].hostPort",
         "must match `containerPort` when `hostNetwork` is true"},
    };
    rules_run(*state, "POST /apis/apps/v1/namespaces/default/deployments",
              "{'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':{"
              "'a':'b'}},'spec':{@}}}}",
              rows, ARRAY_LEN(rows));
}

/* The responses below are those of kube-apiserver 1.34. */
#define POD_P "PATCH /api/v1/namespaces/default/pods/p"
#define MIRROR "kubernetes.io/config.mirror"
#define ARMOR "container.apparmor.security.beta.kubernetes.io/"
#define NOTE(key) "metadata.annotations[" key "]"

static void create_pod(struct fixture *f, const char *annotations)
{
    struct buf body =
        filled("{'metadata':{'name':'p','annotations':{@}},'spec':{'nodeName':'n','volumes':[{'name':'v',"
               "'emptyDir':{}}],'initContainers':[{'name':'i','image':'i'}],'containers':[{'name':'c','image':'i'}]}}",
               annotations);
    assert_int_equal(ask(f, PODS, body.data, NULL, NULL), 201);
    buf_release(&body);
}

static void test_ephemeral_containers(void **state)
{
#define E "spec.ephemeralContainers[0]."
#define NOT_HERE "cannot be set for an Ephemeral Container"
#define NAMED "'name':'e','image':'i',"
    static const struct rule_row rows[] = {
        {"'name':'c','image':'i'", "Duplicate", E "name", "Duplicate value: \"c\""},
        {"'name':'i','image':'i'", "Duplicate", E "name", "Duplicate value: \"i\""},
        {"'name':'e'", "Required", E "image", "Required value"},
        {"'name':'e','image':' i'", "Invalid", E "image", "must not have leading or trailing whitespace"},
        {NAMED "'targetContainerName':'x'", "NotFound", E "targetContainerName", "Not found: \"x\""},
        {NAMED "'targetContainerName':'e'", "NotFound", E "targetContainerName", "Not found: \"e\""},
        {NAMED "'targetContainerName':'i','resources':{},'volumeMounts':[{'name':'v','mountPath':'/a'}]", NULL, NULL,
         NULL},
        {NAMED "'volumeMounts':[{'name':'v','mountPath':'/a','subPath':'a'}]", "Forbidden", E "volumeMounts[0].subPath",
         NOT_HERE},
        {NAMED "'volumeMounts':[{'name':'v','mountPath':'/a','subPathExpr':'a'}]", "Forbidden",
         E "volumeMounts[0].subPathExpr", NOT_HERE},
        {NAMED "'volumeMounts':[{'name':'x','mountPath':'/a'}]", "NotFound", E "volumeMounts[0].name",
         "Not found: \"x\""},
        {NAMED "'volumeDevices':[{'name':'x','devicePath':'/a'}]", "NotFound", E "volumeDevices[0].name",
         "Not found: \"x\""},
        {NAMED "'ports':[{'containerPort':1}]", "Forbidden", E "ports", NOT_HERE},
        {NAMED "'livenessProbe':{'exec':{'command':['a']}}", "Forbidden", E "livenessProbe", NOT_HERE},
        {NAMED "'startupProbe':{'exec':{'command':['a']}}", "Forbidden", E "startupProbe", NOT_HERE},
        {NAMED "'resources':{'limits':{'cpu':'1'}}", "Forbidden", E "resources", NOT_HERE},
        {NAMED "'lifecycle':{}", "Forbidden", E "lifecycle", NOT_HERE},
        {NAMED "'resizePolicy':[{'resourceName':'cpu','restartPolicy':'NotRequired'}]", "Forbidden", E "resizePolicy",
         NOT_HERE},
        {NAMED "'imagePullPolicy':'x'", "NotSupported", E "imagePullPolicy", "\"Always\", \"IfNotPresent\", \"Never\""},
        {NAMED "'terminationMessagePolicy':'x'", "NotSupported", E "terminationMessagePolicy",
         "Unsupported value: \"x\""},
    };
    create_pod(*state, "");
    rules_run(*state, POD_P "/ephemeralcontainers", "{'spec':{'ephemeralContainers':[{@}]}}", rows, ARRAY_LEN(rows));
}

static void test_annotations_at_creation(void **state)
{
    static const struct rule_row rows[] = {
        {"'" MIRROR "':''", "Invalid", NOTE(MIRROR), "must set spec.nodeName if mirror pod annotation is set"},
        {"'" ARMOR "x':'unconfined'", "Invalid", NOTE(ARMOR "x"), "Invalid value: \"x\": container not found"},
        {"'" ARMOR "c':'zork'", "Invalid", NOTE(ARMOR "c"), "invalid AppArmor profile name: \"zork\""},
        {"'" ARMOR "c':''", NULL, NULL, NULL},
    };
    static const struct rule_row template = {"'" MIRROR "':'x'", "Invalid", "template.annotations[" MIRROR "]",
                                             "must set spec.nodeName"};
    rules_run(*state, PODS,
              "{'metadata':{'name':'p','annotations':{@}},'spec':{'containers':[{'name':'c','image':'i'}]}}", rows,
              ARRAY_LEN(rows));
    rules_run(*state, "POST /api/v1/namespaces/default/podtemplates",
              "{'metadata':{'name':'t'},'template':{'metadata':{'annotations':{@}},'spec':{'containers':[{'name':'c','"
              "image':'i'}]}}}",
              &template, 1);
}

static void change_annotations(struct fixture *f, const struct rule_row *rows, size_t n)
{
    rules_run(f, POD_P, "{'metadata':{'annotations':{@}}}", rows, n);
    rules_run(f, POD_P "/status", "{'metadata':{'annotations':{@}}}", rows, n);
}

static void test_annotations_cannot_be_added(void **state)
{
    static const struct rule_row rows[] = {
        {"'" MIRROR "':'x'", "Forbidden", NOTE(MIRROR), "may not add mirror pod annotation"},
        {"'" ARMOR "i':'unconfined'", "Forbidden", NOTE(ARMOR "i"), "may not add AppArmor annotations"},
        {"'a':'b'", NULL, NULL, NULL},
    };
    create_pod(*state, "");
    change_annotations(*state, rows, ARRAY_LEN(rows));
    /* Kubernetes accepts this Binding. */
    assert_int_equal(ask(*state, PODS,
                         "{\"metadata\":{\"name\":\"b\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}",
                         NULL, NULL),
                     201);
    assert_int_equal(ask(*state, PODS "/b/binding",
                         "{\"metadata\":{\"name\":\"b\",\"annotations\":{\"" MIRROR
                         "\":\"x\"}},\"target\":{\"name\":\"n\"}}",
                         NULL, NULL),
                     422);
}

static void test_annotations_cannot_change(void **state)
{
    static const struct rule_row rows[] = {
        {"'" MIRROR "':'y'", "Forbidden", NOTE(MIRROR), "may not remove or update mirror pod annotation"},
        {"'" MIRROR "':null", "Forbidden", NOTE(MIRROR), "may not remove or update mirror pod annotation"},
        {"'" ARMOR "c':'unconfined'", "Forbidden", NOTE(ARMOR "c"), "may not remove or update AppArmor annotations"},
        {"'" ARMOR "c':null", "Forbidden", NOTE(ARMOR "c"), "may not remove or update AppArmor annotations"},
        {"'a':'b'", NULL, NULL, NULL},
    };
    create_pod(*state, "'" MIRROR "':'x','" ARMOR "c':'runtime/default'");
    change_annotations(*state, rows, ARRAY_LEN(rows));
}

static void test_operating_systems(void **state)
{
#define WINDOWS "'os':{'name':'windows'},"
#define WITH(context) "'containers':[{'name':'c','image':'i','securityContext':{" context "}}]"
#define NOT_WINDOWS "cannot be set for a windows pod"
    static const struct rule_row rows[] = {
        {WINDOWS WITH("'capabilities':{'add':['SYS_ADMIN']}"), "Forbidden", C "securityContext.capabilities",
         NOT_WINDOWS},
        {WINDOWS WITH("'privileged':false"), "Forbidden", C "securityContext.privileged", NOT_WINDOWS},
        {WINDOWS WITH("'seccompProfile':{'type':'Unconfined'}"), "Forbidden", C "securityContext.seccompProfile",
         NOT_WINDOWS},
        {WINDOWS "'hostPID':true," WITH(""), "Forbidden", "spec.hostPID", NOT_WINDOWS},
        {WINDOWS "'securityContext':{'runAsUser':0}," WITH(""), "Forbidden", "spec.securityContext.runAsUser",
         NOT_WINDOWS},
        {WINDOWS "'hostPID':false," WITH("'runAsNonRoot':true,'windowsOptions':{}"), NULL, NULL, NULL},
        {"'os':{'name':'linux'}," WITH("'windowsOptions':{}"), "Forbidden", C "securityContext.windowsOptions",
         "windows options cannot be set for a linux pod"},
    };
    rules_run(*state, PODS, "{'metadata':{'name':'p'},'spec':{@}}", rows, ARRAY_LEN(rows));
}

/* A grace period of any length ends in the future, and a shorter one still counts from the first deletion. */
static void test_huge_grace_period(void **state)
{
    struct json_doc *d = json_doc_new();
    struct json *pod = NULL;
    create_pod(*state, "");
    assert_int_equal(ask(*state, "DELETE /api/v1/namespaces/default/pods/p",
                         "{\"gracePeriodSeconds\":9223372036854775807}", d, &pod),
                     200);
    assert_true(slice_has_prefix(json_string_at(pod, "metadata.deletionTimestamp"), SLICE("2318-")));
    assert_int_equal(ask(*state, "DELETE /api/v1/namespaces/default/pods/p", "{\"gracePeriodSeconds\":3600}", d, &pod),
                     200);
    assert_true(slice_has_prefix(json_string_at(pod, "metadata.deletionTimestamp"), SLICE("2025-11-21T01:00:")));
    json_doc_free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_containers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_specs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_volumes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_templates, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ephemeral_containers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_annotations_at_creation, setup, teardown),
        cmocka_unit_test_setup_teardown(test_annotations_cannot_be_added, setup, teardown),
        cmocka_unit_test_setup_teardown(test_annotations_cannot_change, setup, teardown),
        cmocka_unit_test_setup_teardown(test_operating_systems, setup, teardown),
        cmocka_unit_test_setup_teardown(test_huge_grace_period, setup, teardown),
    };
    return RUN_TESTS(tests);
}
