/* The pod template: PodSpec with containers, probes, security contexts and scheduling, as pods, replica sets and
 * deployments share it. */
#include "common/base.h"

#include "apiserver/kinds/shared/disabled_types.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const char *const protocols[] = {"SCTP", "TCP", "UDP", NULL};

static const struct field fields_container_port[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_port_name,
     .doc = "Name by which Services and probes find it."},
    {.name = "hostPort",
     .type = FIELD_INT32,
     .proto = 2,
     .check = check_port,
     .doc = "Node's port that is forwarded to this port."},
    {.name = "containerPort",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     
     .check = check_container_port, .doc = "Number of the port."},
    {.name = "protocol",
     .type = FIELD_STRING,
     .proto = 4,
     .fallback = "\"TCP\"",
     .one_of = protocols,
     .doc = "TCP, UDP or SCTP."},
    {.name = "hostIP", .type = FIELD_STRING, .proto = 5, .doc = "Address of the node that the host port is bound to."},
    {.name = NULL},
};
static const struct type type_container_port = {
    .name = "ContainerPort", .doc = "A port that a container listens on.", .fields = fields_container_port};

static const struct field fields_key_selector[] = {
    {.name = "", .type = FIELD_OBJECT, .object = &type_judged_reference, .proto = 1, .flags = FIELD_INLINE},
    {.name = "key", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED, .check = check_config_key, .doc = "The key."},
    {.name = "optional", .type = FIELD_BOOL, .proto = 3, .flags = FIELD_POINTER, .doc = "Whether it may be missing."},
    {.name = NULL},
};
static const struct type type_config_map_key_selector = {
    .name = "ConfigMapKeySelector",
    .doc = "A key of a ConfigMap.",
    .fields = fields_key_selector,
    .atomic = true,
};

static const struct type type_secret_key_selector = {
    .name = "SecretKeySelector",
    .doc = "A key of a Secret.",
    .fields = fields_key_selector,
    .atomic = true,
};

static const struct field fields_file_key_selector[] = {
    {.name = "volumeName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_dns_label,
     .doc = "Name of the emptyDir volume."},
    {.name = "path",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_no_way_up,
     .doc = "Path of the file in the volume."},
    {.name = "key", .type = FIELD_STRING, .proto = 3, .flags = FIELD_REQUIRED, .check = check_env_name, .doc = "The key."},
    {.name = "optional",
     .type = FIELD_BOOL,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .doc = "Whether the file or the key may be missing."},
    {.name = NULL},
};
static const struct type type_file_key_selector = {
    .name = "FileKeySelector",
    .doc = "A key of a file with lines of the form KEY='value'.",
    .atomic = true,
    .fields = fields_file_key_selector};

static const struct field fields_env_var_source[] = {
    {.name = "fieldRef",
     .type = FIELD_OBJECT,
     .object = &type_object_field_selector,
     .proto = 1,
     .check = check_env_field, .doc = "A field of the pod."},
    {.name = "resourceFieldRef",
     .type = FIELD_OBJECT,
     .object = &type_resource_field_selector,
     .proto = 2,
     .check = check_env_resource, .doc = "A request or limit of a container."},
    {.name = "configMapKeyRef",
     .type = FIELD_OBJECT,
     .object = &type_config_map_key_selector,
     .proto = 3,
     .doc = "A key of a ConfigMap."},
    {.name = "secretKeyRef",
     .type = FIELD_OBJECT,
     .object = &type_secret_key_selector,
     .proto = 4,
     .doc = "A key of a Secret."},
    {.name = "fileKeyRef",
     .type = FIELD_OBJECT,
     .object = &type_file_key_selector,
     .proto = 5,
     .since = 35,
     .doc = "A key of a file in an emptyDir volume."},
    {.name = NULL},
};
static const struct type type_env_var_source = {
    .name = "EnvVarSource",
    .doc = "Source of an environment variable; one member is set.",
    .fields = fields_env_var_source};

static const struct field fields_env_var[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_env_name,
     .doc = "Name of the variable."},
    {.name = "value", .type = FIELD_STRING, .proto = 2, .doc = "Value; $(NAME) expands to an earlier variable."},
    {.name = "valueFrom",
     .type = FIELD_OBJECT,
     .object = &type_env_var_source,
     .proto = 3,
     .doc = "Where its value comes from. Excludes `value`."},
    {.name = NULL},
};
static const struct type type_env_var = {
    .name = "EnvVar", .doc = "An environment variable.", .fields = fields_env_var, .check = check_env_var};

static const char *const propagations[] = {"Bidirectional", "HostToContainer", "None", NULL};

static const char *const recursive_policies[] = {"Disabled", "Enabled", "IfPossible", NULL};

static const struct field fields_volume_mount[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the volume."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 2, .doc = "Whether it is read-only."},
    {.name = "mountPath", .type = FIELD_STRING, .proto = 3, .flags = FIELD_REQUIRED, .doc = "Where it is mounted."},
    {.name = "subPath",
     .type = FIELD_STRING,
     .proto = 4,
     .check = check_inner_path,
     .doc = "Path in the volume to mount. Default: the root."},
    {.name = "mountPropagation",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .one_of = propagations,
     .doc = "Mount propagation: None, HostToContainer or Bidirectional."},
    {.name = "subPathExpr",
     .type = FIELD_STRING,
     .proto = 6,
     .check = check_inner_path,
     .doc = "Like subPath, with $(NAME) for environment variables."},
    {.name = "recursiveReadOnly",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_POINTER,
     .one_of = recursive_policies, .doc = "Whether submounts are read-only too: Disabled, IfPossible or Enabled."},
    {.name = "bindMountOptions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 8,
     .list = LIST_SET,
     .since = SINCE_DISABLED,
     .doc = "Options of the bind mount. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_volume_mount = {
    .name = "VolumeMount", .doc = "A volume in a container's file system.", .fields = fields_volume_mount, .check = check_volume_mount};

static const struct field fields_exec_action[] = {
    {.name = "command",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .doc = "Command and arguments, run without a shell."},
    {.name = NULL},
};
static const struct type type_exec_action = {
    .name = "ExecAction", .doc = "Runs a command in the container.", .fields = fields_exec_action};

static const struct field fields_http_header[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Name of the header."},
    {.name = "value", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "Value of the header."},
    {.name = NULL},
};
static const struct type type_http_header = {
    .name = "HTTPHeader", .doc = "A header of a request.", .fields = fields_http_header};

static const char *const schemes[] = {"HTTP", "HTTPS", NULL};

static const struct field fields_http_get_action[] = {
    {.name = "path", .type = FIELD_STRING, .proto = 1, .fallback = "\"/\"", .doc = "Path of the request."},
    {.name = "port",
     .type = FIELD_INT_OR_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_JUDGED,
      .check = check_port_or_name, .doc = "Number or name of the port."},
    {.name = "host", .type = FIELD_STRING, .proto = 3, .doc = "Host name. Default: the pod's IP."},
    {.name = "scheme",
     .type = FIELD_STRING,
     .proto = 4,
     .fallback = "\"HTTP\"",
     .one_of = schemes,
     .doc = "HTTP or HTTPS."},
    {.name = "httpHeaders",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_http_header,
     .proto = 5,
     .check = check_http_header, .doc = "Additional headers."},
    {.name = "protocol",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .published = WORDS("HTTP1", "HTTP2"),
     .doc = "HTTP version of the request. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_http_get_action = {
    .name = "HTTPGetAction", .doc = "Sends an HTTP GET request.", .fields = fields_http_get_action};

static const struct field fields_tcp_socket_action[] = {
    {.name = "port",
     .type = FIELD_INT_OR_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_JUDGED,
      .check = check_port_or_name, .doc = "Number or name of the port."},
    {.name = "host", .type = FIELD_STRING, .proto = 2, .doc = "Host name. Default: the pod's IP."},
    {.name = NULL},
};
static const struct type type_tcp_socket_action = {
    .name = "TCPSocketAction", .doc = "Opens a TCP connection.", .fields = fields_tcp_socket_action};

static const struct field fields_grpc_action[] = {
    {.name = "port", .type = FIELD_INT32, .proto = 1, .flags = FIELD_ZERO | FIELD_JUDGED,  .check = check_port_or_name, .doc = "Number of the port."},
    {.name = "service",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "\"\"",
     .doc = "Service name in the health check request."},
    {.name = "mode",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .published = WORDS("Plaintext", "TLS"),
     .doc = "Whether the connection uses TLS. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_grpc_action = {
    .name = "GRPCAction", .doc = "Calls the gRPC health service.", .fields = fields_grpc_action};

static const struct field fields_probe_handler[] = {
    {.name = "exec",
     .type = FIELD_OBJECT,
     .object = &type_exec_action,
     .proto = 1,
     .doc = "Runs a command; exit code 0 is success."},
    {.name = "httpGet",
     .type = FIELD_OBJECT,
     .object = &type_http_get_action,
     .proto = 2,
     .doc = "Sends an HTTP GET request; 200 to 399 is success."},
    {.name = "tcpSocket",
     .type = FIELD_OBJECT,
     .object = &type_tcp_socket_action,
     .proto = 3,
     .doc = "Opens a connection."},
    {.name = "grpc",
     .type = FIELD_OBJECT,
     .object = &type_grpc_action,
     .proto = 4,
     .doc = "Calls the gRPC health service."},
    {.name = NULL},
};
static const struct type type_probe_handler = {
    .name = "ProbeHandler",
    .doc = "How a container is probed; one member is set.",
    .fields = fields_probe_handler,
    .check = check_handler,
};

static const struct field fields_probe[] = {
    {.name = "", .type = FIELD_OBJECT, .object = &type_probe_handler, .proto = 1, .flags = FIELD_INLINE},
    {.name = "initialDelaySeconds",
     .type = FIELD_INT32,
     .proto = 2,
     .check = check_not_negative,
     .doc = "Seconds after the start before the first probe."},
    {.name = "timeoutSeconds",
     .type = FIELD_INT32,
     .proto = 3,
     .fallback = "1",
     .check = check_not_negative,
     .doc = "Seconds a probe may take."},
    {.name = "periodSeconds",
     .type = FIELD_INT32,
     .proto = 4,
     .fallback = "10",
     .check = check_not_negative,
     .doc = "Seconds between probes."},
    {.name = "successThreshold",
     .type = FIELD_INT32,
     .proto = 5,
     .fallback = "1",
     .check = check_not_negative,
     .doc = "Consecutive successes after which the probe passes."},
    {.name = "failureThreshold",
     .type = FIELD_INT32,
     .proto = 6,
     .fallback = "3",
     .check = check_not_negative,
     .doc = "Consecutive failures after which the probe fails."},
    {.name = "terminationGracePeriodSeconds",
     .type = FIELD_INT64,
     .proto = 7,
     .flags = FIELD_POINTER,
     .check = check_positive,
     .doc = "Grace period in seconds when this probe fails. Default: the pod's."},
    {.name = NULL},
};
static const struct type type_probe = {.name = "Probe", .doc = "A health check of a container.", .fields = fields_probe};

static const struct field fields_sleep_action[] = {
    {.name = "seconds", .type = FIELD_INT64, .proto = 1, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "Seconds to wait."},
    {.name = NULL},
};
static const struct type type_sleep_action = {.name = "SleepAction", .doc = "Waits.", .fields = fields_sleep_action};

static const struct field fields_lifecycle_handler[] = {
    {.name = "exec",
     .type = FIELD_OBJECT,
     .object = &type_exec_action,
     .proto = 1,
     .doc = "Runs a command in the container."},
    {.name = "httpGet", .type = FIELD_OBJECT, .object = &type_http_get_action, .proto = 2, .doc = "Sends an HTTP GET request."},
    {.name = "tcpSocket",
     .type = FIELD_OBJECT,
     .object = &type_tcp_socket_action,
     .proto = 3,
     .doc = "No longer used."},
    {.name = "sleep", .type = FIELD_OBJECT, .object = &type_sleep_action, .proto = 4, .check = check_sleep, .doc = "Waits."},
    {.name = NULL},
};
static const struct type type_lifecycle_handler = {
    .name = "LifecycleHandler",
    .doc = "Action of a lifecycle hook; one member is set.",
    .fields = fields_lifecycle_handler,
    .check = check_handler,
};

static const struct field fields_lifecycle[] = {
    {.name = "postStart",
     .type = FIELD_OBJECT,
     .object = &type_lifecycle_handler,
     .proto = 1,
     .doc = "Runs right after the container starts."},
    {.name = "preStop",
     .type = FIELD_OBJECT,
     .object = &type_lifecycle_handler,
     .proto = 2,
     .doc = "Runs before the container is stopped."},
    {.name = "stopSignal",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Signal that stops the container. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_lifecycle = {.name = "Lifecycle",
                                           .doc = "Hooks that run after a container starts and before it stops.",
                                           .fields = fields_lifecycle};

static const struct field fields_capabilities[] = {
    {.name = "add", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 1, .doc = "Capabilities to add."},
    {.name = "drop",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .doc = "Capabilities to drop; ALL for all."},
    {.name = NULL},
};
static const struct type type_capabilities = {
    .name = "Capabilities", .doc = "Linux capabilities.", .fields = fields_capabilities};

static const struct field fields_se_linux_options[] = {
    {.name = "user", .type = FIELD_STRING, .proto = 1, .doc = "User label."},
    {.name = "role", .type = FIELD_STRING, .proto = 2, .doc = "Role label."},
    {.name = "type", .type = FIELD_STRING, .proto = 3, .doc = "Type label."},
    {.name = "level", .type = FIELD_STRING, .proto = 4, .doc = "Level label."},
    {.name = NULL},
};
static const struct type type_se_linux_options = {
    .name = "SELinuxOptions", .doc = "SELinux context.", .fields = fields_se_linux_options};

static const struct field fields_windows_security_context_options[] = {
    {.name = "gmsaCredentialSpecName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Name of a credential specification."},
    {.name = "gmsaCredentialSpec",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "A credential specification itself."},
    {.name = "runAsUserName", .type = FIELD_STRING, .proto = 3, .flags = FIELD_POINTER, .doc = "Name of the user."},
    {.name = "hostProcess",
     .type = FIELD_BOOL,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "Whether it runs as a process of the host."},
    {.name = NULL},
};
static const struct type type_windows_security_context_options = {
    .name = "WindowsSecurityContextOptions",
    .doc = "Settings for Windows.",
    .fields = fields_windows_security_context_options,
    .check = check_windows_options,
};

static const char *const seccomp_types[] = {"Localhost", "RuntimeDefault", "Unconfined", NULL};

static const struct field fields_seccomp_profile[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .one_of = seccomp_types,
     .required = "type is required when seccompProfile is set", .doc = "RuntimeDefault, Localhost or Unconfined."},
    {.name = "localhostProfile",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "File of the profile on the node. Only for Localhost."},
    {.name = NULL},
};
const struct type type_seccomp_profile = {
    .name = "SeccompProfile", .doc = "Which system calls are allowed.", .fields = fields_seccomp_profile, .check = check_seccomp};

static const struct field fields_app_armor_profile[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .required = "type is required when appArmorProfile is set", .one_of = seccomp_types, .doc = "RuntimeDefault, Localhost or Unconfined."},
    {.name = "localhostProfile",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Name of the profile on the node. Only for Localhost."},
    {.name = NULL},
};
static const struct type type_app_armor_profile = {
    .name = "AppArmorProfile", .doc = "Which AppArmor profile applies.", .fields = fields_app_armor_profile, .check = check_app_armor};

static const char *const proc_mounts[] = {"Default", "Unmasked", NULL};
static const struct field fields_security_context[] = {
    {.name = "capabilities",
     .type = FIELD_OBJECT,
     .object = &type_capabilities,
     .proto = 1,
     .doc = "Capabilities to add or drop."},
    {.name = "privileged",
     .type = FIELD_BOOL,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Whether it has all privileges of root on the node."},
    {.name = "seLinuxOptions",
     .type = FIELD_OBJECT,
     .object = &type_se_linux_options,
     .proto = 3,
     .doc = "SELinux context."},
    {.name = "runAsUser", .type = FIELD_INT64, .proto = 4, .flags = FIELD_POINTER, .check = check_id, .doc = "ID of the user."},
    {.name = "runAsNonRoot",
     .type = FIELD_BOOL,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "Whether running as root is refused."},
    {.name = "readOnlyRootFilesystem",
     .type = FIELD_BOOL,
     .proto = 6,
     .flags = FIELD_POINTER,
     .doc = "Whether its root file system is read-only."},
    {.name = "allowPrivilegeEscalation",
     .type = FIELD_BOOL,
     .proto = 7,
     .flags = FIELD_POINTER,
     .doc = "Whether a process may gain more privileges than its parent."},
    {.name = "runAsGroup", .type = FIELD_INT64, .proto = 8, .flags = FIELD_POINTER, .check = check_id, .doc = "ID of the primary group."},
    {.name = "procMount",
     .type = FIELD_STRING,
     .proto = 9,
     .flags = FIELD_POINTER,
     .one_of = proc_mounts, .doc = "How /proc is mounted: Default or Unmasked."},
    {.name = "windowsOptions",
     .type = FIELD_OBJECT,
     .object = &type_windows_security_context_options,
     .proto = 10,
     .doc = "Settings for Windows."},
    {.name = "seccompProfile",
     .type = FIELD_OBJECT,
     .object = &type_seccomp_profile,
     .proto = 11,
     .doc = "Which system calls are allowed."},
    {.name = "appArmorProfile",
     .type = FIELD_OBJECT,
     .object = &type_app_armor_profile,
     .proto = 12,
     .doc = "Which AppArmor profile applies."},
    {.name = NULL},
};
const struct type type_security_context = {.name = "SecurityContext",
                                                  .doc =
                                                      "Security settings of a container; they override the pod's.",
                                                  .fields = fields_security_context, .check = check_rights};

static const struct field fields_env_source[] = {
    {.name = "", .type = FIELD_OBJECT, .object = &type_needed_object_reference, .proto = 1, .flags = FIELD_INLINE},
    {.name = "optional", .type = FIELD_BOOL, .proto = 2, .flags = FIELD_POINTER, .doc = "Whether it may be missing."},
    {.name = NULL},
};
static const struct type type_config_map_env_source = {
    .name = "ConfigMapEnvSource",
    .doc = "All keys of a ConfigMap as environment variables.",
    .fields = fields_env_source,
};

static const struct type type_secret_env_source = {.name = "SecretEnvSource",
                                                   .doc = "All keys of a Secret as environment variables.",
                                                   .fields = fields_env_source};

static const struct field fields_env_from_source[] = {
    {.name = "prefix", .type = FIELD_STRING, .proto = 1, .check = check_env_name, .doc = "Prefix for each variable name."},
    {.name = "configMapRef",
     .type = FIELD_OBJECT,
     .object = &type_config_map_env_source,
     .proto = 2,
     .doc = "A ConfigMap."},
    {.name = "secretRef", .type = FIELD_OBJECT, .object = &type_secret_env_source, .proto = 3, .doc = "A Secret."},
    {.name = NULL},
};
static const struct type type_env_from_source = {.name = "EnvFromSource",
                                                 .doc = "Environment variables from all keys of an object.",
                                                 .fields = fields_env_from_source};

static const struct field fields_volume_device[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the PVC volume in the pod."},
    {.name = "devicePath",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_device_path, .doc = "Path of the device in the container."},
    {.name = NULL},
};
static const struct type type_volume_device = {
    .name = "VolumeDevice", .doc = "A raw block device in a container.", .fields = fields_volume_device};

static const char *const resizable[] = {"cpu", "memory", NULL};
static const char *const resize_policies[] = {"NotRequired", "RestartContainer", NULL};

static const struct field fields_container_resize_policy[] = {
    {.name = "resourceName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .one_of = resizable,
     .doc = "Name of the resource: cpu or memory."},
    {.name = "restartPolicy",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .one_of = resize_policies,
     .doc = "NotRequired or RestartContainer."},
    {.name = NULL},
};
static const struct type type_container_resize_policy = {
    .name = "ContainerResizePolicy",
    .doc = "Whether an in-place resize restarts the container.",
    .fields = fields_container_resize_policy,
};

static const char *const pull_policies[] = {"Always", "IfNotPresent", "Never", NULL};

static const char *const message_policies[] = {"File", "FallbackToLogsOnError", NULL};

static const struct field fields_container_restart_rule_on_exit_codes[] = {
    {.name = "operator", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_TOLD, .doc = "In or NotIn."},
    {.name = "values", .type = FIELD_INT32, .shape = FIELD_LIST, .proto = 2, .list = LIST_SET, .doc = "Exit codes."},
    {.name = NULL},
};
static const struct type type_container_restart_rule_on_exit_codes = {
    .name = "ContainerRestartRuleOnExitCodes",
    .doc = "A condition on the exit code.",
    .fields = fields_container_restart_rule_on_exit_codes};

static const struct field fields_container_restart_rule[] = {
    {.name = "action",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Restart or RestartAllContainers."},
    {.name = "exitCodes",
     .type = FIELD_OBJECT,
     .object = &type_container_restart_rule_on_exit_codes,
     .proto = 2,
     .doc = "Exit codes that match."},
    {.name = NULL},
};
static const struct type type_container_restart_rule = {
    .name = "ContainerRestartRule",
    .doc = "What happens when a container exits in a certain way.",
    .fields = fields_container_restart_rule,
    .check = check_restart_rule};

/* The rows of Container and EphemeralContainer. NOTE ends the description of each field that the latter may not set. */
#define CONTAINER_ROWS(READINESS_CHECK, NOTE) \
    {.name = "name", \
     .type = FIELD_STRING, \
     .proto = 1, \
     .flags = FIELD_REQUIRED, \
     .check = check_dns_label, \
     .doc = "Name of the container, unique in the pod."}, \
    {.name = "image", .type = FIELD_STRING, .proto = 2, .doc = "Image that it runs."}, \
    {.name = "command", \
     .type = FIELD_STRING, \
     .shape = FIELD_LIST, \
     .proto = 3, \
     .doc = "Command instead of the image's entry point."}, \
    {.name = "args", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 4, .doc = "Arguments instead of the image's."}, \
    {.name = "workingDir", .type = FIELD_STRING, .proto = 5, .doc = "Working directory."}, \
    {.name = "ports", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_container_port, \
     .proto = 6, \
     .list = LIST_MAP, \
     .list_keys = "containerPort,protocol", \
     .patch = PATCH_MERGE, \
     .merge_key = "containerPort", \
     .doc = "Ports that it listens on." NOTE}, \
    {.name = "env", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_env_var, \
     .proto = 7, \
     .list = LIST_MAP, \
     .list_keys = "name", \
     .patch = PATCH_MERGE, \
     .merge_key = "name", \
     .flags = FIELD_REPEATS, \
     .doc = "Environment variables."}, \
    {.name = "resources", \
     .type = FIELD_OBJECT, \
     .object = &type_resource_requirements, \
     .proto = 8, \
     .flags = FIELD_ALWAYS, \
     .doc = "Resource requests and limits." NOTE}, \
    {.name = "volumeMounts", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_volume_mount, \
     .proto = 9, \
     .list = LIST_MAP, \
     .list_keys = "mountPath", \
     .patch = PATCH_MERGE, \
     .merge_key = "mountPath", \
     .doc = "Volumes in its file system."}, \
    {.name = "livenessProbe", \
     .type = FIELD_OBJECT, \
     .object = &type_probe, \
     .proto = 10, \
     .check = check_liveness, \
     .doc = "Liveness probe; a failure restarts the container." NOTE}, \
    {.name = "readinessProbe", \
     .type = FIELD_OBJECT, \
     .object = &type_probe, \
     .proto = 11, \
     .check = READINESS_CHECK, .doc = "Readiness probe; a failure removes the pod from Services." NOTE}, \
    {.name = "lifecycle", \
     .type = FIELD_OBJECT, \
     .object = &type_lifecycle, \
     .proto = 12, \
     .doc = "Hooks that run after a container starts and before it stops." NOTE}, \
    {.name = "terminationMessagePath", \
     .type = FIELD_STRING, \
     .proto = 13, \
     .fallback = "\"/dev/termination-log\"", \
     .doc = "File for the termination message."}, \
    {.name = "imagePullPolicy", \
     .type = FIELD_STRING, \
     .proto = 14, \
     .one_of = pull_policies, \
     .doc = "Always, IfNotPresent or Never; by default Always for the tag latest."}, \
    {.name = "securityContext", \
     .type = FIELD_OBJECT, \
     .object = &type_security_context, \
     .proto = 15, \
     .doc = "Security settings."}, \
    {.name = "stdin", .type = FIELD_BOOL, .proto = 16, .doc = "Whether its standard input stays open."}, \
    {.name = "stdinOnce", \
     .type = FIELD_BOOL, \
     .proto = 17, \
     .doc = "Whether standard input closes after the first client."}, \
    {.name = "tty", .type = FIELD_BOOL, .proto = 18, .doc = "Whether it has a terminal."}, \
    {.name = "envFrom", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_env_from_source, \
     .proto = 19, \
     .check = check_env_from, .doc = "Environment variables from all keys of objects."}, \
    {.name = "terminationMessagePolicy", \
     .type = FIELD_STRING, \
     .proto = 20, \
     .fallback = "\"File\"", \
     .one_of = message_policies, \
     .doc = "Source of the termination message: File, or FallbackToLogsOnError to use the log's end."}, \
    {.name = "volumeDevices", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_volume_device, \
     .proto = 21, \
     .list = LIST_MAP, \
     .list_keys = "devicePath", \
     .patch = PATCH_MERGE, \
     .merge_key = "devicePath", \
     .doc = "Raw block devices."}, \
    {.name = "startupProbe", \
     .type = FIELD_OBJECT, \
     .object = &type_probe, \
     .proto = 22, \
     .check = check_liveness, \
     .doc = "Startup probe; other probes wait until it succeeds." NOTE}, \
    {.name = "resizePolicy", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_container_resize_policy, \
     .proto = 23, \
     .doc = "Whether an in-place resize restarts the container." NOTE}, \
    {.name = "restartPolicy", \
     .type = FIELD_STRING, \
     .proto = 24, \
     .flags = FIELD_POINTER, \
     .doc = "Replaces the policy of the pod. Always makes an init container a sidecar." NOTE}, \
    {.name = "restartPolicyRules", \
     .type = FIELD_OBJECT, \
     .shape = FIELD_LIST, \
     .object = &type_container_restart_rule, \
     .proto = 25, \
     .since = 35, \
     .doc = "Rules that decide by the exit code whether it restarts. The first match applies." NOTE}

static const struct field fields_container[] = {
    CONTAINER_ROWS(check_readiness, ""),
    {.name = NULL},
};
static const struct type type_container = {
    .name = "Container",
    .doc = "A container of a pod.",
    .fields = fields_container,
    .fill = fill_container,
    .check = check_container,
};

static const struct field fields_sysctl[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the parameter."},
    {.name = "value", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "Its value."},
    {.name = NULL},
};
static const struct type type_sysctl = {.name = "Sysctl", .doc = "A kernel parameter.", .fields = fields_sysctl};

static const char *const change_policies[] = {"Always", "OnRootMismatch", NULL};

static const char *const group_policies[] = {"Merge", "Strict", NULL};
static const char *const relabel_policies[] = {"MountOption", "Recursive", NULL};
static const struct field fields_pod_security_context[] = {
    {.name = "seLinuxOptions",
     .type = FIELD_OBJECT,
     .object = &type_se_linux_options,
     .proto = 1,
     .doc = "SELinux context."},
    {.name = "runAsUser", .type = FIELD_INT64, .proto = 2, .flags = FIELD_POINTER, .check = check_id, .doc = "ID of the user."},
    {.name = "runAsNonRoot",
     .type = FIELD_BOOL,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Whether running as root is refused."},
    {.name = "supplementalGroups",
     .type = FIELD_INT64,
     .shape = FIELD_LIST,
     .proto = 4,
     .each = check_id, .doc = "IDs of supplemental groups."},
    {.name = "fsGroup",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .check = check_id, .doc = "ID of the group that volumes belong to."},
    {.name = "runAsGroup", .type = FIELD_INT64, .proto = 6, .flags = FIELD_POINTER, .check = check_id, .doc = "ID of the primary group."},
    {.name = "sysctls",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_sysctl,
     .proto = 7,
     .check = check_sysctls, .doc = "Kernel parameters."},
    {.name = "windowsOptions",
     .type = FIELD_OBJECT,
     .object = &type_windows_security_context_options,
     .proto = 8,
     .doc = "Settings for Windows."},
    {.name = "fsGroupChangePolicy",
     .type = FIELD_STRING,
     .proto = 9,
     .flags = FIELD_POINTER,
     .one_of = change_policies, .doc = "When volume ownership is changed: Always or OnRootMismatch."},
    {.name = "seccompProfile",
     .type = FIELD_OBJECT,
     .object = &type_seccomp_profile,
     .proto = 10,
     .doc = "Which system calls are allowed."},
    {.name = "appArmorProfile",
     .type = FIELD_OBJECT,
     .object = &type_app_armor_profile,
     .proto = 11,
     .doc = "Which AppArmor profile applies."},
    {.name = "supplementalGroupsPolicy",
     .type = FIELD_STRING,
     .proto = 12,
     .flags = FIELD_POINTER,
     .one_of = group_policies, .doc = "Merge adds the groups from the image. Strict does not."},
    {.name = "seLinuxChangePolicy",
     .type = FIELD_STRING,
     .proto = 13,
     .flags = FIELD_POINTER,
     .one_of = relabel_policies, .doc = "How volumes get their SELinux label: MountOption or Recursive."},
    {.name = NULL},
};
static const struct type type_pod_security_context = {
    .name = "PodSecurityContext",
    .doc = "Security settings of all containers of the pod.",
    .fields = fields_pod_security_context,
};

static const struct field fields_preferred_scheduling_term[] = {
    {.name = "weight",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_weight,
     .doc = "Weight, 1 to 100."},
    {.name = "preference",
     .type = FIELD_OBJECT,
     .object = &type_node_selector_term,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The nodes."},
    {.name = NULL},
};
static const struct type type_preferred_scheduling_term = {
    .name = "PreferredSchedulingTerm",
    .doc = "Preferred nodes, with a weight.",
    .fields = fields_preferred_scheduling_term,
};

static const struct field fields_node_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     .type = FIELD_OBJECT,
     .object = &type_node_selector,
     .proto = 1,
     .doc = "Required nodes."},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_preferred_scheduling_term,
     .proto = 2,
     .doc = "Preferred nodes."},
    {.name = NULL},
};
static const struct type type_node_affinity = {
    .name = "NodeAffinity", .doc = "Required and preferred nodes of a pod.", .fields = fields_node_affinity};

static const struct field fields_pod_affinity_term[] = {
    {.name = "labelSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 1,
     .doc = "Labels of the pods."},
    {.name = "namespaces",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .doc = "Namespaces of the pods. Default: the pod's own."},
    {.name = "topologyKey",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .required = "can not be empty", .check = check_qualified, .doc = "Node label that defines the topology domain."},
    {.name = "namespaceSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 4,
     .doc = "Labels of the pods' namespaces; empty for all."},
    {.name = "matchLabelKeys",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 5,
     .each = check_qualified, .doc = "Labels whose values must equal the pod's own."},
    {.name = "mismatchLabelKeys",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 6,
     .each = check_qualified, .doc = "Labels whose values must not equal the pod's own."},
    {.name = NULL},
};
static const struct type type_pod_affinity_term = {
    .name = "PodAffinityTerm", .doc = "A set of pods and a topology domain.", .fields = fields_pod_affinity_term, .check = check_affinity_term};

static const struct field fields_weighted_pod_affinity_term[] = {
    {.name = "weight",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_weight,
     .doc = "Weight, 1 to 100."},
    {.name = "podAffinityTerm",
     .type = FIELD_OBJECT,
     .object = &type_pod_affinity_term,
     .proto = 2,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "The pods."},
    {.name = NULL},
};
static const struct type type_weighted_pod_affinity_term = {
    .name = "WeightedPodAffinityTerm",
    .doc = "A pod affinity term with a weight.",
    .fields = fields_weighted_pod_affinity_term,
};

static const struct field fields_pod_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_affinity_term,
     .proto = 1,
     .doc = "Pods that it must be co-located with."},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_weighted_pod_affinity_term,
     .proto = 2,
     .doc = "Pods that it should be co-located with."},
    {.name = NULL},
};
static const struct type type_pod_affinity = {
    .name = "PodAffinity", .doc = "Rules for co-locating a pod with others.", .fields = fields_pod_affinity};

static const struct field fields_pod_anti_affinity[] = {
    {.name = "requiredDuringSchedulingIgnoredDuringExecution",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_affinity_term,
     .proto = 1,
     .doc = "Pods that it must not be co-located with."},
    {.name = "preferredDuringSchedulingIgnoredDuringExecution",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_weighted_pod_affinity_term,
     .proto = 2,
     .doc = "Pods that it should not be co-located with."},
    {.name = NULL},
};
static const struct type type_pod_anti_affinity = {.name = "PodAntiAffinity",
                                                   .doc = "Rules for separating a pod from others.",
                                                   .fields = fields_pod_anti_affinity};

static const struct field fields_affinity[] = {
    {.name = "nodeAffinity",
     .type = FIELD_OBJECT,
     .object = &type_node_affinity,
     .proto = 1,
     .doc = "Affinity to nodes, by label."},
    {.name = "podAffinity",
     .type = FIELD_OBJECT,
     .object = &type_pod_affinity,
     .proto = 2,
     .doc = "Affinity to other pods."},
    {.name = "podAntiAffinity",
     .type = FIELD_OBJECT,
     .object = &type_pod_anti_affinity,
     .proto = 3,
     .doc = "Anti-affinity to other pods."},
    {.name = NULL},
};
static const struct type type_affinity = {
    .name = "Affinity", .doc = "Affinity rules for scheduling.", .fields = fields_affinity};

static const struct field fields_host_alias[] = {
    {.name = "ip", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_JUDGED, .check = check_ip, .doc = "The address."},
    {.name = "hostnames", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 2, .each = check_dns_subdomain, .doc = "The names."},
    {.name = NULL},
};
static const struct type type_host_alias = {
    .name = "HostAlias", .doc = "Names of an address in /etc/hosts.", .fields = fields_host_alias};

static const struct field fields_pod_dns_config_option[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .doc = "Name of the option."},
    {.name = "value", .type = FIELD_STRING, .proto = 2, .flags = FIELD_POINTER, .doc = "Value of the option."},
    {.name = NULL},
};
static const struct type type_pod_dns_config_option = {
    .name = "PodDNSConfigOption",
    .doc = "An option of the resolver.",
    .fields = fields_pod_dns_config_option,
};

static const struct field fields_pod_dns_config[] = {
    {.name = "nameservers", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 1, .each = check_ip, .doc = "IPs of DNS servers."},
    {.name = "searches",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .each = check_search_domain, .doc = "DNS search domains."},
    {.name = "options",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_dns_config_option,
     .proto = 3,
     .check = check_dns_option, .doc = "Options of the resolver."},
    {.name = NULL},
};
static const struct type type_pod_dns_config = {.name = "PodDNSConfig",
                                                .doc = "DNS settings in addition to those of dnsPolicy.",
                                                .fields = fields_pod_dns_config};

static const struct field fields_pod_readiness_gate[] = {
    {.name = "conditionType",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .check = check_qualified, .doc = "Type of the condition."},
    {.name = NULL},
};
static const struct type type_pod_readiness_gate = {.name = "PodReadinessGate",
                                                    .doc = "A condition without which a pod is not ready.",
                                                    .fields = fields_pod_readiness_gate};

static const char *const unsatisfiable_actions[] = {"DoNotSchedule", "ScheduleAnyway", NULL};

static const char *const node_policies[] = {"Honor", "Ignore", NULL};

static const struct field fields_topology_spread_constraint[] = {
    {.name = "maxSkew",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
      .check = check_skew, .doc = "Maximum difference in pod count between a domain and the emptiest one."},
    {.name = "topologyKey",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .required = "can not be empty", .doc = "Node label that defines the topology domains."},
    {.name = "whenUnsatisfiable",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .one_of = unsatisfiable_actions,
     .doc = "DoNotSchedule keeps the pod pending. ScheduleAnyway is a preference."},
    {.name = "labelSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 4,
     .doc = "Labels of the pods that are counted."},
    {.name = "minDomains",
     .type = FIELD_INT32,
     .proto = 5,
     .flags = FIELD_POINTER,
     .check = check_skew, .doc = "Minimum number of domains."},
    {.name = "nodeAffinityPolicy",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_POINTER,
     .one_of = node_policies, .doc = "Whether node affinity excludes nodes: Honor or Ignore."},
    {.name = "nodeTaintsPolicy",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_POINTER,
     .one_of = node_policies, .doc = "Whether taints exclude nodes: Honor or Ignore."},
    {.name = "matchLabelKeys",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 8,
     .each = check_qualified, .doc = "Labels whose values must equal the pod's own."},
    {.name = NULL},
};
static const struct type type_topology_spread_constraint = {
    .name = "TopologySpreadConstraint",
    .doc = "How pods are spread over topology domains.",
    .fields = fields_topology_spread_constraint, .check = check_spread,
};

static const struct field fields_ephemeral_container_common[] = {
    CONTAINER_ROWS(NULL, " Not allowed in an ephemeral container."),
    {.name = NULL},
};
static const struct type type_ephemeral_container_common = {
    .name = "EphemeralContainerCommon",
    .doc = "A container added to a running pod for debugging.",
    .fields = fields_ephemeral_container_common,
    .fill = fill_container,
    .check = check_container,
};

static const struct field fields_ephemeral_container[] = {
    {.name = "", .type = FIELD_OBJECT, .object = &type_ephemeral_container_common, .proto = 1, .flags = FIELD_INLINE},
    {.name = "targetContainerName", .type = FIELD_STRING, .proto = 2, .doc = "Container whose process namespace it shares."},
    {.name = NULL},
};
static const struct type type_ephemeral_container = {
    .name = "EphemeralContainer",
    .doc = "A container added to a running pod for debugging.",
    .fields = fields_ephemeral_container,
};

static const char *const os_names[] = {"linux", "windows", NULL};

static const struct field fields_pod_os[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .one_of = os_names,
     .doc = "linux or windows."},
    {.name = NULL},
};
static const struct type type_pod_os = {
    .name = "PodOS", .doc = "Operating system of a pod's containers.", .fields = fields_pod_os};

static const struct field fields_pod_scheduling_gate[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_JUDGED, .check = check_qualified, .doc = "Name of the gate."},
    {.name = NULL},
};
static const struct type type_pod_scheduling_gate = {
    .name = "PodSchedulingGate",
    .doc = "Blocks the scheduling of a pod.",
    .fields = fields_pod_scheduling_gate,
};

static const struct field fields_pod_resource_claim[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .check = check_dns_label, .doc = "Name of the claim in the pod."},
    {.name = "resourceClaimName",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_dns_subdomain,
     .doc = "Name of the ResourceClaim."},
    {.name = "resourceClaimTemplateName",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .check = check_dns_subdomain,
     .doc = "Name of a template that a claim is made from."},
    {.name = NULL},
};
const struct type type_pod_resource_claim = {.name = "PodResourceClaim",
                                                    .doc = "A resource claim that the pod's containers may use.",
                                                    .fields = fields_pod_resource_claim, .check = check_pod_claim};

static const char *const restart_policies[] = {"Always", "OnFailure", "Never", NULL};

static const char *const dns_policies[] = {"ClusterFirstWithHostNet", "ClusterFirst", "Default", "None", NULL};

static const char *const preemption_policies[] = {"Never", "PreemptLowerPriority", NULL};

static const struct field fields_pod_scheduling_group[] = {
    {.name = "podGroupName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_POINTER, .doc = "Name of the PodGroup."},
    {.name = NULL},
};
static const struct type type_pod_scheduling_group = {
    .name = "PodSchedulingGroup",
    .doc = "The group that a pod is scheduled with.",
    .fields = fields_pod_scheduling_group};

static const struct field fields_pod_spec[] = {
    {.name = "volumes",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_volume,
     .proto = 1,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE | PATCH_RETAIN_KEYS,
     .merge_key = "name",
     .doc = "Volumes that containers may mount."},
    {.name = "containers",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Containers; at least one."},
    {.name = "restartPolicy",
     .type = FIELD_STRING,
     .proto = 3,
     .fallback = "\"Always\"",
     .one_of = restart_policies,
     .doc = "When exited containers restart: Always, OnFailure or Never."},
    {.name = "terminationGracePeriodSeconds",
     .type = FIELD_INT64,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "30", /* less than 0 is 1 in pods: fill_pod */
     .doc = "Seconds to terminate before the pod is killed."},
    {.name = "activeDeadlineSeconds",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .check = check_deadline,
     .doc = "Seconds after which a running pod fails."},
    {.name = "dnsPolicy",
     .type = FIELD_STRING,
     .proto = 6,
     .fallback = "\"ClusterFirst\"",
     .one_of = dns_policies,
     .doc = "DNS policy: ClusterFirst, ClusterFirstWithHostNet, Default or None."},
    {.name = "nodeSelector",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 7,
     .check = check_labels,
     .flags = FIELD_ATOMIC,
     .doc = "Labels of the nodes it may run on."},
    {.name = "serviceAccountName",
     .type = FIELD_STRING,
     .proto = 8,
     .check = check_dns_subdomain,
     .doc = "ServiceAccount that it runs as."},
    {.name = "serviceAccount", .type = FIELD_STRING, .proto = 9, .doc = "Deprecated alias of serviceAccountName."},
    {.name = "nodeName",
     .type = FIELD_STRING,
     .proto = 10,
     .check = check_dns_subdomain,
     .doc = "Node it runs on; set by the scheduler."},
    {.name = "hostNetwork", .type = FIELD_BOOL, .proto = 11, .doc = "Whether it shares the node's network."},
    {.name = "hostPID", .type = FIELD_BOOL, .proto = 12, .doc = "Whether it shares the node's PID namespace."},
    {.name = "hostIPC", .type = FIELD_BOOL, .proto = 13, .doc = "Whether it shares the node's IPC."},
    {.name = "securityContext",
     .type = FIELD_OBJECT,
     .object = &type_pod_security_context,
     .proto = 14,
     .fallback = "{}",
     .doc = "Security settings of all containers of the pod."},
    {.name = "imagePullSecrets",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_local_object_reference,
     .proto = 15,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .flags = FIELD_REPEATS,
     .doc = "Secrets to pull its images with."},
    {.name = "hostname",
     .type = FIELD_STRING,
     .proto = 16,
     .check = check_dns_label,
     .doc = "Host name. Default: the pod's name."},
    {.name = "subdomain",
     .type = FIELD_STRING,
     .proto = 17,
     .check = check_dns_label,
     .doc = "Subdomain of its host, with a headless Service of that name."},
    {.name = "affinity",
     .type = FIELD_OBJECT,
     .object = &type_affinity,
     .proto = 18,
     .doc = "Affinity rules for scheduling."},
    {.name = "schedulerName",
     .type = FIELD_STRING,
     .proto = 19,
     .fallback = "\"default-scheduler\"",
     .doc = "Scheduler that schedules the pod."},
    {.name = "initContainers",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container,
     .proto = 20,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Containers that run in order before the others start."},
    {.name = "automountServiceAccountToken",
     .type = FIELD_BOOL,
     .proto = 21,
     .flags = FIELD_POINTER,
     .doc = "Whether its ServiceAccount's token is mounted."},
    {.name = "tolerations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_toleration,
     .proto = 22,
     .doc = "Taints that it tolerates."},
    {.name = "hostAliases",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_host_alias,
     .proto = 23,
     .list = LIST_MAP,
     .list_keys = "ip",
     .patch = PATCH_MERGE,
     .merge_key = "ip",
     .doc = "Additional entries of /etc/hosts."},
    {.name = "priorityClassName",
     .type = FIELD_STRING,
     .proto = 24,
     .check = check_dns_subdomain,
     .doc = "Name of its PriorityClass."},
    {.name = "priority",
     .type = FIELD_INT32,
     .proto = 25,
     .flags = FIELD_POINTER,
     .doc = "Its priority; set from the class."},
    {.name = "dnsConfig",
     .type = FIELD_OBJECT,
     .object = &type_pod_dns_config,
     .proto = 26,
     .doc = "Settings of the resolver."},
    {.name = "shareProcessNamespace",
     .type = FIELD_BOOL,
     .proto = 27,
     .flags = FIELD_POINTER,
     .doc = "Whether its containers see each other's processes."},
    {.name = "readinessGates",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_readiness_gate,
     .proto = 28,
     .doc = "Conditions without which it is not ready."},
    {.name = "runtimeClassName",
     .type = FIELD_STRING,
     .proto = 29,
     .flags = FIELD_POINTER,
     .check = check_dns_subdomain, .doc = "Name of its RuntimeClass."},
    {.name = "enableServiceLinks",
     .type = FIELD_BOOL,
     .proto = 30,
     .flags = FIELD_POINTER,
     .doc = "Whether Services are added to its environment variables."},
    {.name = "preemptionPolicy",
     .type = FIELD_STRING,
     .proto = 31,
     .flags = FIELD_POINTER,
     .one_of = preemption_policies,
     .doc = "Whether it may preempt other pods: PreemptLowerPriority or Never."},
    {.name = "overhead",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 32,
     .check = check_overhead, .doc = "Resources used in addition to the containers; set from the RuntimeClass."},
    {.name = "topologySpreadConstraints",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_topology_spread_constraint,
     .proto = 33,
     .list = LIST_MAP,
     .list_keys = "topologyKey,whenUnsatisfiable",
     .patch = PATCH_MERGE,
     .merge_key = "topologyKey",
     .check = check_spreads, .doc = "How pods are spread over topology domains."},
    {.name = "ephemeralContainers",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_ephemeral_container,
     .proto = 34,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Debug containers, added through the ephemeralcontainers subresource."},
    {.name = "setHostnameAsFQDN",
     .type = FIELD_BOOL,
     .proto = 35,
     .flags = FIELD_POINTER,
     .doc = "Whether its host name is the FQDN."},
    {.name = "os",
     .type = FIELD_OBJECT,
     .object = &type_pod_os,
     .proto = 36,
     .doc = "Operating system of its containers."},
    {.name = "hostUsers",
     .type = FIELD_BOOL,
     .proto = 37,
     .flags = FIELD_POINTER,
     .doc = "Whether it uses the node's user namespace; false gives it its own."},
    {.name = "schedulingGates",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_scheduling_gate,
     .proto = 38,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .doc = "Gates that block scheduling until they are removed."},
    {.name = "resourceClaims",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_pod_resource_claim,
     .proto = 39,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE | PATCH_RETAIN_KEYS,
     .merge_key = "name",
     .doc = "Resource claims for devices."},
    {.name = "resources",
     .type = FIELD_OBJECT,
     .object = &type_resource_requirements,
     .proto = 40,
     .doc = "Resources of the whole pod."},
    {.name = "hostnameOverride",
     .type = FIELD_STRING,
     .proto = 41,
     .flags = FIELD_POINTER,
     .since = 35,
     .doc = "Host name that its processes see. It has no effect on DNS."},
    {.name = "schedulingGroup",
     .type = FIELD_OBJECT,
     .object = &type_pod_scheduling_group,
     .proto = 43,
     .since = SINCE_DISABLED,
     .doc = "Group of pods that are scheduled together. The feature is disabled."},
    {.name = "evictionResponders",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_eviction_responder,
     .proto = 44,
     .list = LIST_MAP,
     .list_keys = "name",
     .patch = PATCH_MERGE,
     .merge_key = "name",
     .since = SINCE_DISABLED,
     .doc = "Programs that handle its eviction. The feature is disabled."},
    {.name = NULL},
};
const struct type type_pod_spec = {
    .name = "PodSpec",
    .doc = "What a pod runs, and how.",
    .fields = fields_pod_spec,
    .fill = fill_pod_spec,
    .check = check_pod_spec,
    .begin = begin_pod_spec,
};

static const struct field fields_pod_template_spec[] = {
    {.name = "metadata",
     .type = FIELD_OBJECT,
     .object = &type_object_meta,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "Object metadata: name, namespace, labels and annotations."},
    SPEC_ROW(type_pod_spec, FIELD_ALWAYS),
    {.name = NULL},
};
const struct type type_pod_template_spec = {
    .name = "PodTemplateSpec", .doc = "Template from which pods are created.", .fields = fields_pod_template_spec,
    .check = check_template_annotations};
