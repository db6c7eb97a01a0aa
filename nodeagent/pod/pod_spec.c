#include "common/base.h"
#include "nodeagent/pod/pod_spec.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/buf.h"
#include "common/kube/list_limits.h"
#include "common/kube/quantity.h"
#include "common/map.h"
#include "nodeagent/pod/pod_support.h"
#include "common/map.h"
#include "common/kube/fields.h"

#define GRACE_DEFAULT_MS 30000
#define SECONDS_MAX 1000000 /* of every setting in seconds */
#define TOKEN_DEFAULT_S 3600
#define TOKEN_LEAST_S 600
#define FILE_MODE_DEFAULT 0644
#define FOLDER_MODE_DEFAULT 0755
#define POD_HOST_PORTS_MAX 64
#define POD_CERTIFICATES_MAX 64
#define HOSTNAME_MAX 63
#define EXPANDED_MAX (1024 * 1024)
#define PROBE_GROWTH_MAX (256 * 1024) /* bytes that variables add to the commands of a container's probes */

/* --- quantities --- */

/* More than any node has, and little enough that CFS quotas and sums over a pod's containers do not overflow. */
#define CPU_MILLI_MAX ((int64_t)1000000 * 1000)
#define BYTES_MAX ((int64_t)1 << 56)

/* False: it is absent, negative or no quantity. A static pod may have a number. */
static bool amount_read(const struct json *value, struct quantity *ret)
{
    const struct slice text = json_type(value) == JSON_NUMBER ? json_number_text(value) : json_string(value);
    return quantity_parse(text, ret, NULL) == 0 && ret->nano >= 0;
}

/* -1: none. */
static int64_t bytes_read(const struct json *value)
{
    struct quantity q;
    return amount_read(value, &q) ? MIN(quantity_value(q), BYTES_MAX) : -1;
}

static int64_t resource_bytes(const struct json *resources, const char *kind, const char *name)
{
    return bytes_read(json_get(json_get(resources, kind), name));
}

static int64_t cpu_milli(const struct json *resources, const char *kind)
{
    struct quantity q;
    return amount_read(json_get(json_get(resources, kind), "cpu"), &q) ? MIN(quantity_milli(q), CPU_MILLI_MAX) : -1;
}

struct pod_resources pod_resources_read(const struct json *resources)
{
    return (struct pod_resources){
        .cpu_request_milli = cpu_milli(resources, "requests"),
        .cpu_limit_milli = cpu_milli(resources, "limits"),
        .memory_request_bytes = resource_bytes(resources, "requests", "memory"),
        .memory_limit_bytes = resource_bytes(resources, "limits", "memory"),
        .tree = resources,
    };
}

int64_t pod_resources_storage(const struct pod_resources *r, const char *kind) { return resource_bytes(r->tree, kind, "ephemeral-storage"); }

/* --- pieces --- */

static const char *text_of(struct pod *p, const struct json *v)
{
    struct slice s = json_string(v);
    return s.data == NULL ? NULL : arena_strdup(&p->arena, s);
}

static const char *text_or(struct pod *p, const struct json *v, const char *fallback)
{
    const char *text = text_of(p, v);
    return text == NULL || *text == '\0' ? fallback : text;
}

static const char **texts_of(struct pod *p, const struct json *array)
{
    size_t n = json_size(array), i = 0;
    if (n == 0)
        return NULL;
    const char **texts = arena_alloc(&p->arena, (n + 1) * sizeof *texts);
    struct json_iterator at = json_iterate(array);
    while (json_next(&at))
        texts[i++] = text_or(p, at.value, "");
    return texts;
}

static void mark(struct pod *p, const char **target, const char *format, const char *a, const char *b)
{
    if (*target == NULL)
        *target = arena_printf(&p->arena, format, a, b);
}

static struct pod_resource_field resource_field(struct pod *p, const struct json *from)
{
    const struct json *divisor = json_get(from, "divisor");
    struct slice text = json_type(divisor) == JSON_NUMBER ? json_number_text(divisor) : json_string(divisor);
    return (struct pod_resource_field){text_or(p, json_get(from, "containerName"), NULL),
                                       text_or(p, json_get(from, "resource"), ""), text.size == 0 ? SLICE("1") : text};
}

static void parse_env_source(struct pod *p, const struct pod_container *c, struct pod_env *e, const struct json *from)
{
    const struct json *map = json_get(from, "configMapKeyRef"), *secret = json_get(from, "secretKeyRef");
    const struct json *object = map != NULL ? map : secret;
    if (object != NULL) {
        e->from = map != NULL ? POD_ENV_CONFIG_MAP : POD_ENV_SECRET;
        e->object = text_or(p, json_get(object, "name"), "");
        e->key = text_or(p, json_get(object, "key"), "");
        e->optional = json_bool(json_get(object, "optional"), false);
    } else if (json_get(from, "fieldRef") != NULL) {
        e->from = POD_ENV_FIELD;
        e->field = text_or(p, json_at(from, "fieldRef.fieldPath"), "");
    } else if (json_get(from, "resourceFieldRef") != NULL) {
        e->from = POD_ENV_RESOURCE;
        e->resource = resource_field(p, json_get(from, "resourceFieldRef"));
    } else if (json_get(from, "fileKeyRef") != NULL) {
        e->from = POD_ENV_FILE;
        e->object = text_or(p, json_at(from, "fileKeyRef.volumeName"), "");
        e->path = text_or(p, json_at(from, "fileKeyRef.path"), "");
        e->key = text_or(p, json_at(from, "fileKeyRef.key"), "");
        e->optional = json_bool_at(from, "fileKeyRef.optional", false);
    } else {
        mark(p, &p->unsupported, "environment variable %s of container %s has an unsupported source",
             e->name, c->name);
    }
}

static void parse_env(struct pod *p, struct pod_container *c, const struct json *container)
{
    const struct json *env = json_get(container, "env"), *all = json_get(container, "envFrom");
    c->env = arena_alloc(&p->arena, (json_size(env) + 1) * sizeof *c->env);
    struct json_iterator at = json_iterate(env);
    while (json_next(&at)) {
        struct pod_env *e = &c->env[c->env_count++];
        e->name = text_or(p, json_get(at.value, "name"), "");
        e->value = text_or(p, json_get(at.value, "value"), "");
        if (json_get(at.value, "valueFrom") != NULL)
            parse_env_source(p, c, e, json_get(at.value, "valueFrom"));
    }
    c->env_all = arena_alloc(&p->arena, (json_size(all) + 1) * sizeof *c->env_all);
    at = json_iterate(all);
    while (json_next(&at)) {
        struct pod_env_all *e = &c->env_all[c->env_all_count++];
        const struct json *map = json_get(at.value, "configMapRef"), *secret = json_get(at.value, "secretRef");
        const struct json *object = map != NULL ? map : secret;
        e->secret = map == NULL;
        e->prefix = text_or(p, json_get(at.value, "prefix"), "");
        e->object = text_or(p, json_get(object, "name"), "");
        e->optional = json_bool(json_get(object, "optional"), false);
    }
}

bool pod_path_descends(const char *path)
{
    struct slice rest = slice_str(path);
    if (path[0] == '/')
        return false;
    while (rest.size > 0)
        if (slice_is(slice_cut(&rest, '/'), ".."))
            return false;
    return true;
}

const char *pod_path_clean(struct arena *arena, struct slice path)
{
    char *clean = arena_alloc(arena, path.size + 2);
    size_t size = 0;
    while (path.size > 0) {
        const struct slice part = slice_cut(&path, '/');
        if (slice_is(part, "..")) {
            while (size > 0 && clean[--size] != '/')
                ;
        } else if (part.size > 0 && !slice_is(part, ".")) {
            clean[size++] = '/';
            memcpy(clean + size, part.data, part.size);
            size += part.size;
        }
    }
    clean[size] = '\0';
    return size == 0 ? "/" : clean;
}

static void parse_mounts(struct pod *p, struct pod_container *c, const struct json *container)
{
    const struct json *mounts = json_get(container, "volumeMounts");
    c->mounts = arena_alloc(&p->arena, (json_size(mounts) + 1) * sizeof *c->mounts);
    struct json_iterator at = json_iterate(mounts);
    while (json_next(&at)) {
        struct pod_mount *m = &c->mounts[c->mount_count++];
        m->volume = text_or(p, json_get(at.value, "name"), "");
        m->given_path = text_or(p, json_get(at.value, "mountPath"), "/");
        m->path = pod_path_clean(&p->arena, slice_str(m->given_path));
        m->sub_path = text_of(p, json_get(at.value, "subPath"));
        m->read_only = json_bool(json_get(at.value, "readOnly"), false);
        const struct slice recursive = json_string(json_get(at.value, "recursiveReadOnly"));
        m->recursive = slice_is(recursive, "Enabled") ? POD_RECURSIVE_ALWAYS : slice_is(recursive, "IfPossible") ? POD_RECURSIVE_IF_POSSIBLE : POD_RECURSIVE_NEVER;
        struct slice propagation = json_string(json_get(at.value, "mountPropagation"));
        m->propagation = slice_is(propagation, "HostToContainer") ? POD_MOUNTS_FROM_NODE
                         : slice_is(propagation, "Bidirectional") ? POD_MOUNTS_SHARED
                                                                  : POD_MOUNTS_PRIVATE;
        if (m->propagation == POD_MOUNTS_SHARED && !c->privileged)
            mark(p, &p->unsupported, "mountPropagation Bidirectional of volume mount %s requires a privileged container, but %s is not privileged",
                 m->volume, c->name);
        m->expand = json_string(json_get(at.value, "subPathExpr")).size > 0;
        if (m->expand)
            m->sub_path = text_of(p, json_get(at.value, "subPathExpr"));
        if (m->sub_path != NULL && !pod_path_descends(m->sub_path))
            mark(p, &p->unsupported, "subPath of volume mount %s in container %s must be a relative path without '..'",
                 m->volume, c->name);
    }
}

static void parse_devices(struct pod *p, struct pod_container *c, const struct json *container)
{
    const struct json *devices = json_get(container, "volumeDevices");
    c->devices = arena_alloc(&p->arena, (json_size(devices) + 1) * sizeof *c->devices);
    struct json_iterator at = json_iterate(devices);
    while (json_next(&at))
        c->devices[c->device_count++] = (struct pod_device){text_or(p, json_get(at.value, "name"), ""),
                                                            text_or(p, json_get(at.value, "devicePath"), "")};
}

static int64_t id_of(const struct json *container, const struct json *pod_context, const char *key)
{
    const struct json *own = json_at(container, "securityContext");
    return json_int_or(json_get(own, key), json_int_or(json_get(pod_context, key), -1));
}

static enum pod_pull pull_of(struct slice policy, const char *image)
{
    if (slice_is(policy, "Always"))
        return POD_PULL_ALWAYS;
    if (slice_is(policy, "Never"))
        return POD_PULL_NEVER;
    const char *slash = strrchr(image, '/'), *colon = strrchr(image, ':');
    bool tagged = colon != NULL && (slash == NULL || colon > slash) && strcmp(colon, ":latest") != 0;
    return policy.size > 0 || tagged ? POD_PULL_IF_NOT_PRESENT : POD_PULL_ALWAYS;
}

/* --- probes and hooks --- */

/* A number, or the name of one of the container's ports; 0 where it is neither. */
static int port_of(const struct json *port, const struct json *container)
{
    int64_t number = 0;
    struct slice name = json_string(port);
    if (name.data == NULL && !json_int(port, &number))
        return 0;
    struct json_iterator at = json_iterate(json_get(container, "ports"));
    while (name.data != NULL && json_next(&at))
        if (slice_equal(json_string(json_get(at.value, "name")), name))
            number = json_int_at(at.value, "containerPort", 0);
    return number > 0 && number < 65536 ? (int)number : 0;
}

static struct pod_handler handler_of(struct pod *p, const struct json *from, const struct json *container)
{
    const struct json *exec = json_get(from, "exec"), *http = json_get(from, "httpGet"), *tcp = json_get(from, "tcpSocket");
    const struct json *grpc = json_get(from, "grpc");
    struct pod_handler h = {0};
    if (exec != NULL) {
        h.kind = POD_HANDLER_EXEC;
        h.command = texts_of(p, json_get(exec, "command"));
    } else if (http != NULL || tcp != NULL) {
        const struct json *where = http != NULL ? http : tcp;
        h.kind = http != NULL ? POD_HANDLER_HTTP : POD_HANDLER_TCP;
        h.host = text_or(p, json_get(where, "host"), NULL);
        h.port = port_of(json_get(where, "port"), container);
        h.path = text_or(p, json_get(where, "path"), "/");
        h.https = slice_is(json_string(json_get(where, "scheme")), "HTTPS");
        h.headers = json_get(where, "httpHeaders");
    } else if (grpc != NULL) {
        h.kind = POD_HANDLER_GRPC;
        h.port = port_of(json_get(grpc, "port"), container);
        h.service = text_or(p, json_get(grpc, "service"), "");
    } else if (json_get(from, "sleep") != NULL) {
        h.kind = POD_HANDLER_SLEEP;
        h.sleep_s = (unsigned)MIN(MAX(json_int_at(from, "sleep.seconds", 0), 0), SECONDS_MAX);
    }
    return h;
}

static unsigned seconds_of(const struct json *probe, const char *key, int64_t fallback)
{
    const int64_t given = json_int_at(probe, key, 0); /* the API reads 0 as unset, but has not seen a static pod */
    const int64_t least = fallback > 0 ? 1 : 0;
    return (unsigned)MIN(MAX(given == 0 ? fallback : given, least), SECONDS_MAX);
}

/* As under a kubelet, a probe knows only the literal values of `env`, and the other names in it as empty. */
struct literals {
    const struct pod_container *container;
    struct map values; /* filled at the first lookup: most probes have no variable */
};

static const char *literal_value(void *arg, struct slice name)
{
    struct literals *l = arg;
    for (size_t i = 0, count = l->values.size == 0 ? l->container->env_count : 0; i < count; i++)
        (void)map_put(&l->values, slice_str(l->container->env[i].name), &l->container->env[i]);
    const struct pod_env *env = map_get(&l->values, name);
    return env == NULL ? NULL : env->value;
}

/* A small pod could otherwise take all of the agent's memory, each time that it is parsed. */
static void probe_expand(struct pod *p, struct pod_container *c, const char **command, size_t *grown_bytes)
{
    struct literals literals = {.container = c};
    for (const char **word = command; word != NULL && *word != NULL && p->unsupported == NULL; word++) {
        const size_t before = strlen(*word);
        *word = pod_expand(&p->arena, *word, literal_value, &literals);
        *grown_bytes += MAX(strlen(*word), before) - before;
        if (*grown_bytes > PROBE_GROWTH_MAX)
            mark(p, &p->unsupported, "variable expansion adds more than %s to the probes of container %s", "256 KiB", c->name);
    }
    map_release(&literals.values);
}

static void parse_probes(struct pod *p, struct pod_container *c, const struct json *container)
{
    static const char *const keys[] = {"startupProbe", "livenessProbe", "readinessProbe"};
    size_t grown_bytes = 0;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        const struct json *from = json_get(container, keys[i]);
        if (from == NULL)
            continue;
        int64_t grace = json_int_at(from, "terminationGracePeriodSeconds", -1);
        c->probes[i] = (struct pod_probe){
            .handler = handler_of(p, from, container),
            .delay_s = seconds_of(from, "initialDelaySeconds", 0),
            .period_s = seconds_of(from, "periodSeconds", 10),
            .timeout_s = seconds_of(from, "timeoutSeconds", 1),
            .success_threshold = seconds_of(from, "successThreshold", 1),
            .failure_threshold = seconds_of(from, "failureThreshold", 3),
            .grace_ms = grace < 0 ? -1 : MIN(grace, SECONDS_MAX) * 1000,
        };
        probe_expand(p, c, c->probes[i].handler.command, &grown_bytes);
        if (c->probes[i].handler.kind == POD_HANDLER_NONE || c->probes[i].handler.kind == POD_HANDLER_SLEEP) {
            c->probes[i].handler.kind = POD_HANDLER_NONE;
            mark(p, &p->unserved, "%s of container %s has an unsupported handler type", keys[i], c->name);
        }
    }
    c->post_start = handler_of(p, json_at(container, "lifecycle.postStart"), container);
    c->pre_stop = handler_of(p, json_at(container, "lifecycle.preStop"), container);
}

static void parse_host_ports(struct pod *p, const struct json *container)
{
    struct json_iterator at = json_iterate(json_get(container, "ports"));
    while (json_next(&at)) {
        int64_t host = json_int_at(at.value, "hostPort", 0), own = json_int_at(at.value, "containerPort", 0);
        const char *protocol = text_or(p, json_get(at.value, "protocol"), "TCP");
        const char *lower = strcmp(protocol, "UDP") == 0 ? "udp" : strcmp(protocol, "SCTP") == 0 ? "sctp" : "tcp";
        if (host == 0 || p->host_network) /* in the node's network every port is the node's */
            continue;
        if (host < 1 || host > 65535 || own < 1 || own > 65535 || p->port_count == POD_HOST_PORTS_MAX)
            mark(p, &p->unsupported, "a hostPort%s%s is out of range, or the pod has too many", "", "");
        else
            p->ports[p->port_count++] = (struct pod_host_port){(int)host, (int)own, lower, text_or(p, json_get(at.value, "hostIP"), "")};
        if (strcmp(lower, "tcp") == 0 && strcmp(protocol, "TCP") != 0)
            mark(p, &p->unsupported, "hostPort of protocol %s%s is not supported", protocol, "");
    }
}

/* A privileged container has no filter. */
static void parse_seccomp(struct pod *p, struct pod_container *c, const struct json *context, const struct json *pod_context)
{
    const struct json *profile = json_get(json_get(context, "seccompProfile") != NULL ? context : pod_context, "seccompProfile");
    const struct slice type = json_string(json_get(profile, "type"));
    if (json_bool(json_get(context, "privileged"), false))
        return;
    c->seccomp_unset = type.size == 0;
    c->seccomp = slice_is(type, "RuntimeDefault");
    if (slice_is(type, "Localhost"))
        c->seccomp_file = text_or(p, json_get(profile, "localhostProfile"), "");
}

/* Older objects have it as an annotation. */
static void parse_apparmor(struct pod *p, struct pod_container *c, const struct json *context, const struct json *pod_context)
{
    const struct json *profile = json_get(json_get(context, "appArmorProfile") != NULL ? context : pod_context, "appArmorProfile");
    const struct slice type = json_string(json_get(profile, "type"));
    const char *key = arena_printf(&p->arena, "container.apparmor.security.beta.kubernetes.io/%s", c->name);
    const struct slice old = profile != NULL ? (struct slice){0} : json_string(json_get(json_at(p->tree, "metadata.annotations"), key));
    c->apparmor_unconfined = slice_is(type, "Unconfined") || slice_is(old, "unconfined");
    if (slice_is(type, "RuntimeDefault") || slice_is(old, "runtime/default"))
        c->apparmor = "";
    else if (slice_is(type, "Localhost"))
        c->apparmor = text_or(p, json_get(profile, "localhostProfile"), "");
    else if (slice_has_prefix(old, SLICE("localhost/")))
        c->apparmor = arena_strdup(&p->arena, slice_from(old, strlen("localhost/")));
}

static void parse_resize_policy(struct pod_container *c, const struct json *policies)
{
    struct json_iterator at = json_iterate(policies);
    while (json_next(&at)) {
        const struct slice resource = json_string(json_get(at.value, "resourceName"));
        const bool restarts = slice_is(json_string(json_get(at.value, "restartPolicy")), "RestartContainer");
        c->resize_restarts_cpu |= restarts && slice_is(resource, "cpu");
        c->resize_restarts_memory |= restarts && slice_is(resource, "memory");
    }
}

static enum pod_restart restart_of(const struct json *owner, enum pod_restart fallback)
{
    const struct slice policy = json_string(json_get(owner, "restartPolicy"));
    return slice_is(policy, "Never")       ? POD_RESTART_NEVER
           : slice_is(policy, "OnFailure") ? POD_RESTART_ON_FAILURE
           : slice_is(policy, "Always")    ? POD_RESTART_ALWAYS
                                           : fallback;
}

static int parse_container(struct pod *p, const struct json *container, bool init, struct err *reterr)
{
    struct pod_container *c = &p->containers[p->container_count++];
    const struct json *context = json_get(container, "securityContext");
    const struct json *pod_context = json_at(p->tree, "spec.securityContext");
    c->init = init;
    c->pod = p;
    c->restart = restart_of(container, p->restart);
    c->restart_rules = json_get(container, "restartPolicyRules");
    c->unmasked_proc = slice_is(json_string(json_get(context, "procMount")), "Unmasked");
    c->name = text_or(p, json_get(container, "name"), NULL);
    if (c->name == NULL)
        return err_set(reterr, ERR_INVALID, "a container has no name");
    c->image = text_or(p, json_get(container, "image"), "");
    c->pull = pull_of(json_string(json_get(container, "imagePullPolicy")), c->image);
    c->command = texts_of(p, json_get(container, "command"));
    c->args = texts_of(p, json_get(container, "args"));
    c->working_dir = text_or(p, json_get(container, "workingDir"), NULL);
    c->message_path = text_or(p, json_get(container, "terminationMessagePath"), "/dev/termination-log");
    c->message_from_log = slice_is(json_string(json_get(container, "terminationMessagePolicy")), "FallbackToLogsOnError");
    c->has_stdin = json_bool_at(container, "stdin", false);
    c->stdin_once = json_bool_at(container, "stdinOnce", false);
    c->tty = json_bool_at(container, "tty", false);
    c->wanted = c->has = pod_resources_read(json_get(container, "resources"));
    for (struct json_iterator at = json_iterate(json_get(c->wanted.tree, "limits")); json_next(&at);)
        p->wants_devices |= slice_find(at.key, '/') < at.key.size;
    parse_resize_policy(c, json_get(container, "resizePolicy"));
    c->run_as_user = id_of(container, pod_context, "runAsUser");
    c->run_as_group = id_of(container, pod_context, "runAsGroup");
    c->groups = json_get(pod_context, "supplementalGroups");
    parse_seccomp(p, c, context, pod_context);
    parse_apparmor(p, c, context, pod_context);
    c->selinux = json_size(json_get(context, "seLinuxOptions")) + json_size(json_get(pod_context, "seLinuxOptions")) > 0;
    c->sidecar = init && slice_is(json_string(json_get(container, "restartPolicy")), "Always");
    c->non_root = json_bool(json_get(context, "runAsNonRoot"), json_bool(json_get(pod_context, "runAsNonRoot"), false));
    c->read_only_root = json_bool(json_get(context, "readOnlyRootFilesystem"), false);
    c->privileged = json_bool(json_get(context, "privileged"), false);
    c->no_new_privileges = !json_bool(json_get(context, "allowPrivilegeEscalation"), true);
    c->capabilities_add = texts_of(p, json_at(context, "capabilities.add"));
    c->capabilities_drop = texts_of(p, json_at(context, "capabilities.drop"));
    parse_env(p, c, container);
    parse_mounts(p, c, container);
    parse_devices(p, c, container);
    parse_probes(p, c, container);
    if (!init || c->sidecar) /* the scheduler reserves no port for other init containers */
        parse_host_ports(p, container);
    return 0;
}

/* --- volumes --- */

/* Adds what one source (of a projected volume, or a volume that is one) says; false when it is of another kind. */
static bool parse_source(struct pod *p, struct pod_volume *v, const struct json *from)
{
    static const char *const members[] = {
        [POD_SOURCE_CONFIG_MAP] = "configMap",            [POD_SOURCE_SECRET] = "secret",
        [POD_SOURCE_DOWNWARD] = "downwardAPI",            [POD_SOURCE_TOKEN] = "serviceAccountToken",
        [POD_SOURCE_TRUST_BUNDLE] = "clusterTrustBundle", [POD_SOURCE_CERTIFICATE] = "podCertificate"};
    size_t kind = 0;
    while (kind < ARRAY_LEN(members) && json_get(from, members[kind]) == NULL)
        kind++;
    if (kind == ARRAY_LEN(members))
        return false;

    const struct json *object = json_get(from, members[kind]);
    struct pod_source *s = &v->sources[v->source_count++];
    s->kind = (enum pod_source_kind)kind;
    s->spec = object;
    s->object = text_or(p, json_get(object, "name"), text_or(p, json_get(object, "secretName"), ""));
    s->optional = json_bool(json_get(object, "optional"), false);
    s->items = json_get(object, "items");
    s->path = text_or(p, json_get(object, "path"), "");
    s->audience = text_or(p, json_get(object, "audience"), NULL);
    s->expiration_s = MIN(MAX(json_int_at(object, "expirationSeconds", TOKEN_DEFAULT_S), TOKEN_LEAST_S), SECONDS_MAX * 1000);
    return true;
}

/* The API leaves one in place of a source whose feature is off. A static pod's may have null members. */
static bool is_empty_source(const struct json *source)
{
    for (struct json_iterator at = json_iterate(source); json_next(&at);)
        if (json_type(at.value) != JSON_NULL)
            return false;
    return true;
}

static bool parse_files(struct pod *p, struct pod_volume *v, const struct json *volume)
{
    const struct json *projected = json_get(volume, "projected"), *sources = json_get(projected, "sources");
    const struct json *own = projected;
    static const char *const kinds[] = {"configMap", "secret", "downwardAPI"};
    for (size_t i = 0; i < ARRAY_LEN(kinds) && own == NULL; i++)
        own = json_get(volume, kinds[i]);
    if (own == NULL)
        return false;
    v->kind = POD_VOLUME_FILES;
    v->is_projected = projected != NULL;
    v->is_config_map = json_get(volume, "configMap") != NULL;
    v->default_mode = (unsigned)(json_int_at(own, "defaultMode", FILE_MODE_DEFAULT) & 0777);
    v->sources = arena_alloc(&p->arena, (json_size(sources) + 1) * sizeof *v->sources);
    if (projected == NULL)
        (void)parse_source(p, v, volume);
    struct json_iterator at = json_iterate(sources);
    while (json_next(&at))
        if (!is_empty_source(at.value) && !parse_source(p, v, at.value))
            mark(p, &p->unsupported, "a source of projected volume %s%s is not supported yet", v->name, "");
    p->has_files = p->has_sources = true;
    return true;
}

static bool parse_empty_dir(struct pod *p, struct pod_volume *v, const struct json *empty)
{
    if (empty == NULL)
        return false;
    v->kind = POD_VOLUME_EMPTY_DIR;
    const struct slice medium = json_string(json_get(empty, "medium"));
    v->huge_medium = slice_has_prefix(medium, SLICE("HugePages")) ? medium.data : NULL;
    v->in_memory = slice_is(medium, "Memory") || v->huge_medium != NULL;
    p->has_sources |= v->huge_medium != NULL;
    v->size_limit_bytes = bytes_read(json_get(empty, "sizeLimit"));
    return true;
}

static const char *text_at(const struct json *object, const char *key, const char *fallback)
{
    struct slice text = json_string(json_get(object, key));
    return text.size == 0 ? fallback : text.data;
}

bool pod_volume_source(const struct json *from, struct arena *arena, struct pod_volume *ret)
{
    if (json_get(from, "csi") != NULL) {
        ret->kind = POD_VOLUME_CSI;
        ret->spec = from;
        ret->spec_name = ret->name; /* until a claim says otherwise */
        return true;
    }
    const struct json *host = json_get(from, "hostPath"), *local = json_get(from, "local"), *nfs = json_get(from, "nfs");
    if (host == NULL && local == NULL && nfs == NULL)
        return false;
    ret->kind = host != NULL ? POD_VOLUME_HOST_PATH : local != NULL ? POD_VOLUME_LOCAL : POD_VOLUME_NFS;
    ret->path = text_at(host != NULL ? host : local, "path", "/");
    ret->path_type = host != NULL ? text_at(host, "type", "") : "Directory";
    ret->default_mode = FOLDER_MODE_DEFAULT;
    if (ret->kind == POD_VOLUME_LOCAL) {
        ret->fs_type = text_at(local, "fsType", "");
        ret->options = "";
    }
    if (ret->kind == POD_VOLUME_NFS) {
        ret->path = arena_printf(arena, "%s:%s", text_at(nfs, "server", ""), text_at(nfs, "path", "/"));
        ret->read_only |= json_bool_at(nfs, "readOnly", false);
        ret->options = "";
    }
    return true;
}

static bool parse_claim(struct pod *p, struct pod_volume *v, const struct json *volume)
{
    const struct json *claim = json_get(volume, "persistentVolumeClaim"), *ephemeral = json_get(volume, "ephemeral");
    if (claim == NULL && ephemeral == NULL)
        return false;
    v->kind = POD_VOLUME_CLAIM;
    v->ephemeral = claim == NULL;
    v->claim = claim != NULL ? text_at(claim, "claimName", "") : arena_printf(&p->arena, "%s-%s", p->name, v->name);
    v->read_only = json_bool_at(claim, "readOnly", false);
    p->has_sources = true;
    return true;
}

static bool parse_image(struct pod *p, struct pod_volume *v, const struct json *image)
{
    if (image == NULL)
        return false;
    v->kind = POD_VOLUME_IMAGE;
    v->path = text_at(image, "reference", "");
    v->pull = pull_of(json_string(json_get(image, "pullPolicy")), v->path);
    v->read_only = true;
    p->has_sources = true;
    return true;
}

static void parse_volume(struct pod *p, const struct json *volume)
{
    struct pod_volume *v = &p->volumes[p->volume_count++];
    v->name = text_or(p, json_get(volume, "name"), "");
    if (strchr(v->name, '/') != NULL || v->name[0] == '.')
        mark(p, &p->unsupported, "volume name %s%s is invalid", v->name, "");
    if (parse_empty_dir(p, v, json_get(volume, "emptyDir")) || parse_files(p, v, volume) || parse_claim(p, v, volume) ||
        parse_image(p, v, json_get(volume, "image")))
        return;
    if (pod_volume_source(volume, &p->arena, v)) {
        p->has_sources |= v->kind == POD_VOLUME_CSI || *v->path_type != '\0';
        return;
    }
    v->what = "nothing";
    struct json_iterator at = json_iterate(volume);
    while (json_next(&at))
        if (!slice_is(at.key, "name"))
            v->what = arena_strdup(&p->arena, at.key);
    mark(p, &p->unsupported, "volume %s of type %s is not supported yet", v->name, v->what);
}

static void check_count(struct pod *p, const char **target, size_t count, int most, const char *what)
{
    if (count > (size_t)most && *target == NULL)
        *target = arena_printf(&p->arena, "pod %s/%s has %zu %s, but the limit is %d: re-create it with fewer", p->namespace,
                               p->name, count, what, most);
}

static void check_volume(struct pod *p, const struct map *volumes, const char **target, const struct pod_container *c,
                         const char *volume, bool as_device)
{
    struct pod_volume *v = map_get(volumes, slice_str(volume));
    if (v != NULL && !v->is_mounted && !v->is_device)
        v->first_user = (size_t)(c - p->containers);
    if (v == NULL)
        mark(p, target, "container %s mounts volume %s, which the pod does not have", c->name, volume);
    else
        *(as_device ? &v->is_device : &v->is_mounted) = true;
}

/* Setting up volumes compares them with all mounts, and those with each other, so the API's limits hold here too. */
static void check_mounts(struct pod *p)
{
    struct map volumes = {0};
    check_count(p, &p->unsupported, p->volume_count, POD_VOLUMES_MAX, "volumes");
    for (size_t i = 0; i < p->volume_count; i++)
        (void)map_put(&volumes, slice_str(p->volumes[i].name), &p->volumes[i]);
    for (size_t i = 0; i < p->container_count; i++) {
        struct pod_container *c = &p->containers[i];
        const char **target = i < p->own_count ? &p->unsupported : &c->unsupported;
        check_count(p, target, c->mount_count, CONTAINER_MOUNTS_MAX, "volumeMounts in one container");
        check_count(p, target, c->device_count, CONTAINER_MOUNTS_MAX, "volumeDevices in one container");
        for (size_t j = 0; j < c->mount_count; j++)
            check_volume(p, &volumes, target, c, c->mounts[j].volume, false);
        for (size_t j = 0; j < c->device_count; j++)
            check_volume(p, &volumes, target, c, c->devices[j].volume, true);
    }
    map_release(&volumes);
}

/* For each one the node makes a key, creates a request and polls it, all at the same time. */
static void check_certificates(struct pod *p)
{
    size_t count = 0;
    for (const struct pod_volume *v = p->volumes; v < p->volumes + p->volume_count; v++)
        for (size_t i = 0; i < v->source_count; i++)
            count += v->sources[i].kind == POD_SOURCE_CERTIFICATE;
    check_count(p, &p->unsupported, count, POD_CERTIFICATES_MAX, "podCertificate sources");
}

static bool asks_for_any(const struct pod_resources *r)
{
    return r->cpu_request_milli > 0 || r->cpu_limit_milli > 0 || r->memory_request_bytes > 0 || r->memory_limit_bytes > 0;
}

static bool is_guaranteed(const struct pod_resources *r)
{
    return r->cpu_limit_milli > 0 && r->memory_limit_bytes > 0 &&
           (r->cpu_request_milli < 0 || r->cpu_request_milli == r->cpu_limit_milli) &&
           (r->memory_request_bytes < 0 || r->memory_request_bytes == r->memory_limit_bytes);
}

/* Guaranteed: every container has limits for both, equal to its requests; BestEffort: nobody asks for anything. */
static enum pod_qos qos_of(const struct pod *p)
{
    /* The class cannot change, and API servers before 1.34 stored spec.resources without counting it. */
    for (enum pod_qos qos = POD_QOS_GUARANTEED; p->has.tree != NULL && qos <= POD_QOS_BEST_EFFORT; qos++)
        if (slice_is(json_string_at(p->tree, "status.qosClass"), pod_qos_text(qos)))
            return qos;
    if (asks_for_any(&p->has))
        return is_guaranteed(&p->has) ? POD_QOS_GUARANTEED : POD_QOS_BURSTABLE;
    bool any = false, all = true;
    for (size_t i = 0; i < p->own_count; i++) {
        any |= asks_for_any(&p->containers[i].has);
        all &= is_guaranteed(&p->containers[i].has);
    }
    return !any ? POD_QOS_BEST_EFFORT : all ? POD_QOS_GUARANTEED : POD_QOS_BURSTABLE;
}

/* The kernel takes 64 characters, DNS 63, and no label ends in '-' or '.'. */
static const char *hostname_of(struct pod *p, const char *name)
{
    struct slice host = slice_str(name);
    if (host.size <= HOSTNAME_MAX)
        return name;
    host.size = HOSTNAME_MAX;
    while (host.size > 0 && strchr("-.", host.data[host.size - 1]) != NULL)
        host.size--;
    return arena_strdup(&p->arena, host);
}

/* sysctl.d(5): where the first separator is a slash, slashes and dots change places. */
const char *pod_sysctl_name(struct arena *arena, struct slice given)
{
    char *name = arena_strdup(arena, given);
    const bool has_slashes = name[strcspn(name, "./")] == '/';
    for (char *c = name; has_slashes && *c != '\0'; c++)
        *c = (char)(*c == '/' ? '.' : *c == '.' ? '/' : *c);
    return name;
}

static void parse_sysctls(struct pod *p, const struct json *sysctls)
{
    p->sysctls = arena_alloc(&p->arena, json_size(sysctls) * sizeof *p->sysctls);
    for (struct json_iterator at = json_iterate(sysctls); json_next(&at);)
        p->sysctls[p->sysctl_count++] = (struct pod_sysctl){pod_sysctl_name(&p->arena, json_string(json_get(at.value, "name"))),
                                                            text_or(p, json_get(at.value, "value"), "")};
}

static void parse_meta(struct pod *p)
{
    const struct json *meta = json_get(p->tree, "metadata"), *spec = json_get(p->tree, "spec");
    const char *override = text_or(p, json_get(spec, "hostnameOverride"), NULL);
    p->namespace = text_or(p, json_get(meta, "namespace"), "default");
    p->name = text_or(p, json_get(meta, "name"), NULL);
    p->uid = text_or(p, json_get(meta, "uid"), NULL);
    p->generation = json_int_at(meta, "generation", 0);
    p->hostname = hostname_of(p, override != NULL ? override : text_or(p, json_get(spec, "hostname"), p->name));
    p->subdomain = override != NULL ? NULL : text_or(p, json_get(spec, "subdomain"), NULL);
    p->wanted = p->has = pod_resources_read(json_get(spec, "resources"));
    p->node_name = text_or(p, json_get(spec, "nodeName"), "");
    p->service_account = text_or(p, json_get(spec, "serviceAccountName"), "default");
    p->runtime_class = text_or(p, json_get(spec, "runtimeClassName"), NULL);
    p->overhead_cpu_milli = MAX(cpu_milli(spec, "overhead"), 0);
    p->overhead_memory_bytes = MAX(resource_bytes(spec, "overhead", "memory"), 0);
    p->restart = restart_of(spec, POD_RESTART_ALWAYS);
    p->deleting = json_get(meta, "deletionTimestamp") != NULL;
    int64_t seconds = json_int_at(spec, "terminationGracePeriodSeconds", GRACE_DEFAULT_MS / 1000);
    if (p->deleting)
        seconds = json_int_at(meta, "deletionGracePeriodSeconds", seconds);
    p->grace_ms = MIN(MAX(seconds, 0), 1000000000) * 1000;
    int64_t deadline_s = json_int_at(spec, "activeDeadlineSeconds", -1);
    p->deadline_ms = deadline_s < 0 ? -1 : MIN(deadline_s, 1000000000) * 1000;
    p->service_links = json_bool(json_get(spec, "enableServiceLinks"), true);
    p->host_network = json_bool(json_get(spec, "hostNetwork"), false);
    p->host_pid = json_bool(json_get(spec, "hostPID"), false);
    p->host_ipc = json_bool(json_get(spec, "hostIPC"), false);
    p->own_users = !json_bool(json_get(spec, "hostUsers"), true);
    p->share_pid = json_bool(json_get(spec, "shareProcessNamespace"), false);
    p->fs_group = json_int_or(json_at(spec, "securityContext.fsGroup"), -1);
    p->strict_groups = slice_is(json_string_at(spec, "securityContext.supplementalGroupsPolicy"), "Strict");
    parse_sysctls(p, json_at(spec, "securityContext.sysctls"));
    p->wants_devices = json_size(json_get(spec, "resourceClaims")) > 0 || json_at(p->tree, "status.extendedResourceClaimStatus") != NULL;
    p->gates = json_get(spec, "readinessGates");
    const struct json *secrets = json_get(spec, "imagePullSecrets");
    p->pull_secrets = arena_alloc(&p->arena, (json_size(secrets) + 1) * sizeof *p->pull_secrets);
    struct json_iterator at = json_iterate(secrets);
    while (json_next(&at))
        if (json_string(json_get(at.value, "name")).size > 0)
            p->pull_secrets[p->pull_secret_count++] = arena_strdup(&p->arena, json_string(json_get(at.value, "name")));
}

/* Names that become folder names: the API's rules exclude these already. */
static bool is_path_safe(const char *name)
{
    return name != NULL && *name != '\0' && *name != '.' && strchr(name, '/') == NULL && strlen(name) <= 253;
}

/* What one of them asks for and cannot have is its own trouble, not the pod's. */
static int parse_ephemeral(struct pod *p, const struct json *containers, struct err *reterr)
{
    struct json_iterator at = json_iterate(containers);
    const char *of_pod = p->unsupported;
    while (json_next(&at)) {
        if (p->container_count == POD_CONTAINERS_MAX) {
            mark(p, &p->unserved, "a pod can have at most 64 containers on this node: further ephemeral containers are ignored%s%s", "", "");
            break;
        }
        struct pod_container *c = &p->containers[p->container_count];
        p->unsupported = NULL;
        int rv = parse_container(p, at.value, false, reterr);
        if (rv < 0)
            return rv;
        c->ephemeral = true;
        c->target = text_or(p, json_get(at.value, "targetContainerName"), NULL);
        c->unsupported = p->unsupported;
        if (!is_path_safe(c->name))
            return err_set(reterr, ERR_INVALID, "container name %s is invalid", c->name);
    }
    p->unsupported = of_pod;
    return 0;
}

static size_t ports_of(const struct json *containers)
{
    struct json_iterator at = json_iterate(containers);
    size_t n = 0;
    while (json_next(&at))
        n += json_size(json_get(at.value, "ports"));
    return n;
}

static int parse_containers(struct pod *p, struct err *reterr)
{
    const struct json *spec = json_get(p->tree, "spec");
    const struct json *inits = json_get(spec, "initContainers"), *containers = json_get(spec, "containers");
    const struct json *ephemeral = json_get(spec, "ephemeralContainers");
    size_t count = json_size(inits) + json_size(containers);
    if (json_size(containers) == 0 || count > POD_CONTAINERS_MAX)
        return err_set(reterr, ERR_INVALID, "spec.containers must have 1 to %d containers, but has %zu",
                       POD_CONTAINERS_MAX, count);
    p->containers = arena_alloc(&p->arena, (count + json_size(ephemeral)) * sizeof *p->containers);
    p->ports = arena_alloc(&p->arena, (ports_of(inits) + ports_of(containers) + ports_of(ephemeral)) * sizeof *p->ports);
    p->init_count = json_size(inits);
    p->own_count = count;
    for (size_t i = 0; i < count; i++) {
        bool init = i < p->init_count;
        int rv = parse_container(p, init ? json_element(inits, i) : json_element(containers, i - p->init_count), init, reterr);
        if (rv < 0)
            return rv;
        if (!is_path_safe(p->containers[i].name))
            return err_set(reterr, ERR_INVALID, "container name %s is invalid", p->containers[i].name);
    }
    return parse_ephemeral(p, ephemeral, reterr);
}

int pod_parse(struct slice object_json, struct pod **ret, struct err *reterr)
{
    struct pod *p = NEW(struct pod);
    struct json *tree;
    p->doc = json_doc_new();
    int rv = json_parse(p->doc, object_json, &tree, reterr);
    if (rv < 0)
        goto err;
    p->tree = tree;
    parse_meta(p);
    rv = ERR_INVALID;
    if (!is_path_safe(p->name) || !is_path_safe(p->uid) || !is_path_safe(p->namespace)) {
        rv = err_set(reterr, ERR_INVALID, "the pod's namespace, name or UID is missing or invalid");
        goto err;
    }
    rv = parse_containers(p, reterr);
    if (rv < 0) {
        (void)err_wrap(reterr, rv, "pod %s/%s", p->namespace, p->name);
        goto err;
    }
    const struct json *volumes = json_at(tree, "spec.volumes");
    p->volumes = arena_alloc(&p->arena, (json_size(volumes) + 1) * sizeof *p->volumes);
    struct json_iterator at = json_iterate(volumes);
    while (json_next(&at))
        parse_volume(p, at.value);
    check_mounts(p);
    check_certificates(p);
    pod_support_check(p);
    p->qos = qos_of(p);
    *ret = p;
    return 0;
err:
    pod_free(p);
    return rv;
}

struct pod *pod_order_like(struct pod *p, const struct pod *known)
{
    if (known->container_count == known->own_count)
        return p;
    struct json *spec = json_get(p->tree, "spec"), *given = json_get(spec, "ephemeralContainers"), *list = json_new_array(p->doc);
    struct map placed = {0};
    struct buf text = {0};
    struct pod *ordered = NULL;
    for (size_t i = known->own_count; i < known->container_count; i++) {
        const struct json *c = json_find(given, "name", slice_str(known->containers[i].name));
        if (c != NULL && map_put(&placed, slice_str(known->containers[i].name), list) == NULL)
            json_append(list, json_copy(p->doc, c));
    }
    for (struct json_iterator at = json_iterate(given); json_next(&at);)
        if (map_get(&placed, json_string_at(at.value, "name")) == NULL)
            json_append(list, json_copy(p->doc, at.value));
    map_release(&placed);
    if (given == NULL || json_equal(given, list))
        return p;
    json_set(p->doc, spec, "ephemeralContainers", list);
    json_print(p->tree, &text);
    const int rv = pod_parse(buf_slice(&text), &ordered, NULL); /* again, because the order decides which exceed POD_CONTAINERS_MAX */
    buf_release(&text);
    if (rv < 0)
        return p;
    if (p->unsupported != NULL) /* the caller may have set it */
        ordered->unsupported = arena_strdup(&ordered->arena, slice_str(p->unsupported));
    pod_free(p);
    return ordered;
}

void pod_free(struct pod *p)
{
    if (p == NULL)
        return;
    json_doc_free(p->doc);
    arena_clear(&p->arena);
    mem_free(p);
}

const char *pod_qos_text(enum pod_qos qos)
{
    static const char *const texts[] = {"Guaranteed", "Burstable", "BestEffort"};
    return texts[qos];
}

const char *pod_probe_text(enum pod_probe_kind kind)
{
    static const char *const texts[] = {"Startup", "Liveness", "Readiness"};
    ASSERT((size_t)kind < ARRAY_LEN(texts));
    return texts[kind];
}

char *pod_expand(struct arena *arena, const char *text, const char *(*lookup)(void *arg, struct slice name), void *arg)
{
    struct buf out = {0};
    const char *last = strrchr(text, ')'); /* without it, each "$(" of a text would be searched to the end */
    for (const char *at = text; *at != '\0' && out.size < EXPANDED_MAX;) {
        const char *close = at[0] == '$' && at[1] == '(' && last != NULL && last > at ? strchr(at + 2, ')') : NULL;
        const char *value = close == NULL ? NULL : lookup(arg, slice_of(at + 2, (size_t)(close - at - 2)));
        if (at[0] == '$' && at[1] == '$') {
            buf_append_char(&out, '$');
            at += 2;
        } else if (value != NULL) {
            buf_append_str(&out, value);
            at = close + 1;
        } else if (close != NULL) { /* an unknown reference stays whole, with any "$(" inside it */
            buf_append(&out, at, (size_t)(close + 1 - at));
            at = close + 1;
        } else {
            buf_append_char(&out, *at++);
        }
    }
    char *expanded = arena_strdup(arena, buf_slice(&out));
    buf_release(&out);
    return expanded;
}
