/* The CRI configuration of sandboxes and containers; see config.h. */
#include "common/base.h"
#include "nodeagent/cri/config.h"

#include <stdio.h>
#include <strings.h>

#include "common/kube/amounts.h"
#include "common/kube/fields.h"
#include "nodeagent/host/host.h"
#include "nodeagent/cri/messages.h"
#include "nodeagent/pod/huge_pages.h"
#include "nodeagent/pod/resources.h"
#include "nodeagent/volume/volume_claim.h"

int cri_config_check(const struct pod *p, struct err *reterr)
{
    return !p->own_users ? 0
                         : err_set(reterr, ERR_INVALID,
                                   "hostUsers false: only the node agent's built-in runtime supports user namespaces");
}

int cri_config_check_volumes(const struct pod *p, const char *runtime, struct err *reterr)
{
    for (size_t i = 0; i < p->volume_count && strcmp(runtime, "containerd") != 0; i++)
        if (p->volumes[i].kind == POD_VOLUME_IMAGE)
            return err_set(reterr, ERR_INVALID,
                           "MountVolume.SetUp failed for volume \"%s\" : only the node agent's built-in runtime "
                           "and containerd support image volumes",
                           p->volumes[i].name);
    return 0;
}

bool cri_config_is_containerd_1(const char *version)
{
    return slice_has_prefix(slice_str(version), SLICE("containerd://1.")) ||
           slice_has_prefix(slice_str(version), SLICE("containerd://v1."));
}

/* A missing key says nothing: the documented default of that version applies. */
bool cri_config_has_cdi(const char *version, const struct json *settings)
{
    return json_bool_at(settings, "enableCDI", !cri_config_is_containerd_1(version));
}

/* A plugin that exports no root has the directory TYPE.ID. */
const char *cri_config_snapshotter(const struct json *plugins, const char *image_directory)
{
    for (struct json_iterator at = json_iterate(json_get(plugins, "plugins")); json_next(&at);) {
        const struct slice type = json_string_at(at.value, "type"), id = json_string_at(at.value, "id");
        if (!slice_is(type, "io.containerd.snapshotter.v1") || id.size == 0)
            continue;

        char *usual SCOPED_TEXT = mem_printf("/%s.%s", type.data, id.data);
        if (slice_is(json_string_at(at.value, "exports.root"), image_directory) ||
            slice_has_suffix(slice_str(image_directory), slice_str(usual)))
            return id.data;
    }
    return NULL;
}

static struct json *number(struct json_doc *d, int64_t value)
{
    struct json *n = json_new_object(d);
    json_set_int(d, n, "value", value);
    return n;
}

static void put_labels(struct json_doc *d, struct json *object, const struct cri_config_options *o)
{
    const struct json *own = json_at(o->pod->tree, "metadata.labels"); /* a static pod's may be null */
    struct json *labels =
        json_type(own) != JSON_OBJECT || o->container != NULL ? json_new_object(d) : json_copy(d, own);
    json_set_str(d, labels, CRI_POD_NAME, o->pod->name);
    json_set_str(d, labels, CRI_POD_NAMESPACE, o->pod->namespace);
    json_set_str(d, labels, CRI_POD_UID, o->pod->uid);
    json_set_str(d, labels, CRI_NODE, o->node);
    if (o->container != NULL)
        json_set_str(d, labels, CRI_CONTAINER_NAME, o->container->name);
    json_set(d, object, "labels", labels);
}

static struct json *namespaces(struct json_doc *d, const struct cri_config_options *o)
{
    const struct pod *p = o->pod;
    struct json *n = json_new_object(d);
    json_set_int(d, n, "network", p->host_network ? CRI_NAMESPACE_NODE : CRI_NAMESPACE_POD);
    json_set_int(d, n, "ipc", p->host_ipc ? CRI_NAMESPACE_NODE : CRI_NAMESPACE_POD);
    json_set_int(d, n, "pid",
                 p->host_pid         ? CRI_NAMESPACE_NODE
                 : p->share_pid      ? CRI_NAMESPACE_POD
                 : o->target != NULL ? CRI_NAMESPACE_TARGET
                                     : CRI_NAMESPACE_CONTAINER);
    if (o->target != NULL && !p->host_pid && !p->share_pid)
        json_set_str(d, n, "target_id", o->target);
    return n;
}

/* --- the sandbox --- */

/* "search a b" on a line of resolv.conf → ["a", "b"] */
static void put_resolver(struct json_doc *d, struct json *config, struct slice file)
{
    static const char *const keys[][2] = {{"nameserver", "servers"}, {"search", "searches"}, {"options", "options"}};
    struct json *dns = json_ensure_object(d, config, "dns_config");
    while (file.size > 0) {
        struct slice line = slice_cut(&file, '\n'), key = slice_cut(&line, ' ');
        for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
            if (!slice_is(key, keys[i][0]))
                continue;
            if (json_get(dns, keys[i][1]) == NULL)
                json_set(d, dns, keys[i][1], json_new_array(d));
            while (line.size > 0)
                json_append(json_get(dns, keys[i][1]), json_new_string(d, slice_cut(&line, ' ')));
        }
    }
}

static void put_ports(struct json_doc *d, struct json *config, const struct pod *p)
{
    static const char *const protocols[] = {"tcp", "udp", "sctp"}; /* indexed by CRI's enum */
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < p->port_count; i++) {
        struct json *port = json_new_object(d);
        for (int k = 0; k < (int)ARRAY_LEN(protocols); k++)
            if (strcmp(p->ports[i].protocol, protocols[k]) == 0)
                json_set_int(d, port, "protocol", k);
        json_set_int(d, port, "container_port", p->ports[i].container_port);
        json_set_int(d, port, "host_port", p->ports[i].host_port);
        json_set_str(d, port, "host_ip", p->ports[i].host_ip);
        json_append(list, port);
    }
    json_set(d, config, "port_mappings", list);
}

static bool has_privileged(const struct pod *p)
{
    for (size_t i = 0; i < p->container_count; i++)
        if (p->containers[i].privileged)
            return true;
    return false;
}

static struct json *limits_of(struct json_doc *d, const struct pod_resources *has)
{
    struct json *r = json_new_object(d);
    json_set_int(d, r, "cpu_period", OCI_CPU_PERIOD_US);
    json_set_int(d, r, "cpu_shares",
                 oci_cpu_shares(has->cpu_request_milli < 0 ? has->cpu_limit_milli : has->cpu_request_milli));
    if (has->cpu_limit_milli > 0)
        json_set_int(d, r, "cpu_quota", oci_cpu_quota_us(has->cpu_limit_milli));
    if (has->memory_limit_bytes > 0)
        json_set_int(d, r, "memory_limit_in_bytes", has->memory_limit_bytes);
    return r;
}

/* Kata sizes its virtual machine by these. Unlike the pod's cgroup, they count the limits of only some containers. */
static void put_totals(struct json_doc *d, struct json *platform, const struct pod *p)
{
    static const char *const kinds[] = {"requests", "limits"};
    struct arena arena = {0};
    struct json *sums = json_new_object(d);
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        const struct amounts sum = pod_amounts(&arena, json_get(p->tree, "spec"), kinds[i], false);
        json_set(d, sums, kinds[i], amounts_to_json(&sum, d));
    }

    const struct pod_resources totals = pod_resources_read(sums);
    const struct pod_resources overhead = {.cpu_request_milli = p->overhead_cpu_milli,
                                           .cpu_limit_milli = p->overhead_cpu_milli,
                                           .memory_limit_bytes = p->overhead_memory_bytes};
    json_set(d, platform, "resources", limits_of(d, &totals));
    if (json_at(p->tree, "spec.overhead") != NULL)
        json_set(d, platform, "overhead", limits_of(d, &overhead));
    arena_clear(&arena);
}

struct json *cri_config_sandbox(struct json_doc *d, const struct cri_config_options *o)
{
    const struct pod *p = o->pod;
    struct json *config = json_new_object(d), *meta = json_ensure_object(d, config, "metadata");
    const struct json *annotations = json_at(p->tree, "metadata.annotations");
    json_set_str(d, meta, "name", p->name);
    json_set_str(d, meta, "namespace", p->namespace);
    json_set_str(d, meta, "uid", p->uid);
    if (!p->host_network)
        json_set_str(d, config, "hostname", o->hostname);
    json_set_str(d, config, "log_directory", o->logs);
    put_resolver(d, config, o->resolver);
    put_ports(d, config, p);
    put_labels(d, config, o);
    if (annotations != NULL)
        json_set(d, config, "annotations", json_copy(d, annotations));
    struct json *platform = json_ensure_object(d, config, "linux");
    json_set_str(d, platform, "cgroup_parent", o->cgroup);
    put_totals(d, platform, p);
    for (size_t i = 0; i < p->sysctl_count; i++)
        json_set_str(d, json_ensure_object(d, platform, "sysctls"), p->sysctls[i].name, p->sysctls[i].value);
    struct json *security = json_ensure_object(d, platform, "security_context");
    json_set(d, security, "namespace_options", namespaces(d, o));
    json_set_bool(d, security, "privileged", has_privileged(p));
    json_set_int(d, json_ensure_object(d, security, "seccomp"), "profile_type", CRI_PROFILE_DEFAULT);
    return config;
}

/* --- a container --- */

static int put_process(struct json_doc *d, struct json *config, const struct cri_config_options *o,
                       struct environment *e, struct err *reterr)
{
    const struct pod_container *c = o->container;
    const char *const *const words[] = {c->command, c->args};
    static const char *const keys[] = {"command", "args"};
    struct json *variables = json_new_array(d);
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        struct json *list = json_new_array(d);
        for (const char *const *at = words[i]; at != NULL && *at != NULL; at++)
            json_append(list, json_new_str(d, environment_expand(e, *at)));
        json_set(d, config, keys[i], list);
    }
    if (c->working_dir != NULL)
        json_set_str(d, config, "working_dir", c->working_dir);
    const int rv = environment_complete(e, NULL, NULL, o->facts.edits, reterr);
    for (size_t i = 0; i < e->count; i++) {
        struct json *variable = json_new_object(d);
        json_set_str(d, variable, "key", e->names[i]);
        json_set_str(d, variable, "value", e->values[i]);
        json_append(variables, variable);
    }
    json_set(d, config, "envs", variables);
    json_set_bool(d, config, "stdin", c->has_stdin);
    json_set_bool(d, config, "stdin_once", c->stdin_once);
    json_set_bool(d, config, "tty", c->tty);
    return rv;
}

/* With "readonly", runc drops the restrictions of the source's mount. Without it, runc 1.1 keeps all options, but
 * runc 1.4 drops them all, even `ro`. So it is omitted only where the file system itself refuses writes. */
bool cri_config_is_read_only(const struct oci_bind *b)
{
    return b->read_only && !(b->read_only_filesystem && b->restrictions != 0);
}

static void put_mounts(struct json_doc *d, struct json *config, const struct cri_config_options *o)
{
    static const int propagation[] = {
        [POD_MOUNTS_PRIVATE] = 0, [POD_MOUNTS_FROM_NODE] = 1, [POD_MOUNTS_SHARED] = 2}; /* CRI's numbers */
    struct json *mounts = json_new_array(d), *devices = json_new_array(d);
    for (size_t i = 0; i < o->bind_count; i++) {
        struct json *mount = json_new_object(d);
        json_set_str(d, mount, "container_path", o->binds[i].target);
        json_set_str(d, mount, "host_path", o->binds[i].source);
        json_set_bool(d, mount, "readonly", cri_config_is_read_only(&o->binds[i]));
        json_set_bool(d, mount, "recursive_read_only", o->binds[i].recursive);
        json_set_int(d, mount, "propagation", propagation[o->binds[i].propagation]);
        json_append(mounts, mount);
    }
    for (size_t i = 0; i < o->device_count; i++) {
        struct json *device = json_new_object(d);
        json_set_str(d, device, "container_path", o->devices[i].path);
        json_set_str(d, device, "host_path", o->devices[i].source);
        json_set_str(d, device, "permissions", o->devices[i].access);
        json_append(devices, device);
    }
    json_set(d, config, "mounts", mounts);
    json_set(d, config, "devices", devices);
}

static void put_device_names(struct json_doc *d, struct json *config, const struct json *edits)
{
    for (struct json_iterator at = json_iterate(json_get(edits, "cdi_devices")); json_next(&at);) {
        struct json *device = json_new_object(d);
        json_set_string(d, device, "name", json_string(at.value));
        json_append(json_ensure_array(d, config, "CDI_devices"), device);
    }
    if (json_get(edits, "annotations") != NULL)
        json_set(d, config, "annotations", json_copy(d, json_get(edits, "annotations")));
}

/* The API accepts names with or without the prefix CAP_. CRI wants them without. */
static struct json *capabilities(struct json_doc *d, const char *const *names)
{
    struct json *list = json_new_array(d);
    for (; names != NULL && *names != NULL; names++)
        json_append(list, json_new_str(d, strncasecmp(*names, "CAP_", 4) == 0 ? *names + 4 : *names));
    return list;
}

/* The image supplies what the pod does not set. CRI rejects a group without a user. */
static int put_user(struct json_doc *d, struct json *security, const struct cri_config_options *o, struct err *reterr)
{
    const struct pod_container *c = o->container;
    const struct slice name = json_string(json_get(o->image, "username"));
    const bool by_name = c->run_as_user < 0 && json_get(o->image, "uid") == NULL && name.size > 0;
    const int64_t uid = c->run_as_user >= 0 ? c->run_as_user : json_int_at(o->image, "uid.value", 0);
    char room[DECIMAL_TEXT_SIZE];
    int rv = oci_user_check(o->pod, c, by_name ? name : decimal_text(uid, room), reterr);
    if (by_name)
        json_set_string(d, security, "run_as_username", name);
    else
        json_set(d, security, "run_as_user", number(d, uid));
    if (c->run_as_group >= 0)
        json_set(d, security, "run_as_group", number(d, c->run_as_group));
    struct json *groups = json_new_array(d);
    struct json_iterator at = json_iterate(c->groups);
    while (json_next(&at))
        json_append(groups, json_new_int(d, json_int_or(at.value, 0)));
    if (o->pod->fs_group >= 0)
        json_append(groups, json_new_int(d, o->pod->fs_group));
    volume_claim_groups_append(d, groups, o->pod, o->data);
    oci_device_groups_append(d, groups, o->facts.edits);
    json_set(d, security, "supplemental_groups", groups);
    json_set_int(d, security, "supplemental_groups_policy", o->pod->strict_groups);
    return rv;
}

static int put_seccomp(struct json_doc *d, struct json *security, const struct cri_config_options *o,
                       struct err *reterr)
{
    const struct pod_container *c = o->container;
    struct json *profile = json_ensure_object(d, security, "seccomp");
    json_set_int(d, profile, "profile_type",
                 c->seccomp_file != NULL ? CRI_PROFILE_LOCAL
                 : c->seccomp            ? CRI_PROFILE_DEFAULT
                                         : CRI_PROFILE_NONE);
    if (c->seccomp_file == NULL)
        return 0;
    if (!pod_path_descends(c->seccomp_file))
        return err_set(reterr, ERR_INVALID, "seccomp profile \"%s\" is outside the node's profile directory",
                       c->seccomp_file);
    json_set_str(d, profile, "localhost_ref", o->seccomp_path);
    return 0;
}

/* Without a profile the container gets the runtime's default. */
static int put_apparmor(struct json_doc *d, struct json *security, const struct cri_config_options *o,
                        struct err *reterr)
{
    const char *name = o->container->apparmor;
    if (o->container->apparmor_unconfined)
        json_set_int(d, json_ensure_object(d, security, "apparmor"), "profile_type", CRI_PROFILE_NONE);
    if (name == NULL)
        return 0;
    struct json *profile = json_ensure_object(d, security, "apparmor");
    json_set_int(d, profile, "profile_type", *name == '\0' ? CRI_PROFILE_DEFAULT : CRI_PROFILE_LOCAL);
    if (*name != '\0')
        json_set_str(d, profile, "localhost_ref", name);
    return oci_apparmor_check(o->container, o->host->apparmor, reterr);
}

static int put_security(struct json_doc *d, struct json *security, const struct cri_config_options *o,
                        struct err *reterr)
{
    const struct pod_container *c = o->container;
    json_set(d, json_ensure_object(d, security, "capabilities"), "add_capabilities",
             capabilities(d, c->capabilities_add));
    json_set(d, json_ensure_object(d, security, "capabilities"), "drop_capabilities",
             capabilities(d, c->capabilities_drop));
    json_set_bool(d, security, "privileged", c->privileged);
    json_set(d, security, "namespace_options", namespaces(d, o));
    json_set_bool(d, security, "readonly_rootfs", c->read_only_root);
    json_set_bool(d, security, "no_new_privs", c->no_new_privileges);
    if (!c->privileged) {
        json_set(d, security, "masked_paths", oci_masked_paths(d, o->host));
        json_set(d, security, "readonly_paths", oci_read_only_paths(d));
    }
    int rv = oci_labels_check(c, o->host->selinux, reterr);
    if (rv == 0)
        rv = put_user(d, security, o, reterr);
    if (rv == 0)
        rv = put_apparmor(d, security, o, reterr);
    return rv < 0 ? rv : put_seccomp(d, security, o, reterr);
}

struct json *cri_config_resources(struct json_doc *d, const struct pod *p, const struct pod_container *c,
                                  const struct host_facts *host)
{
    const struct pod_resources has = pod_container_limits(c);
    struct json *r = limits_of(d, &has);
    if (oci_swap_limit(c, host) > 0)
        json_set_int(d, r, "memory_swap_limit_in_bytes", oci_swap_limit(c, host));
    if (host->cgroup_v2)
        json_set(d, r, "unified", oci_unified(d, c, host));
    struct json *pages = huge_pages_limits(d, c, host, "page_size");
    if (pages != NULL)
        json_set(d, r, "hugepage_limits", pages);
    json_set_int(d, r, "oom_score_adj", oci_oom_score(p, c, host->memory_bytes, oci_may_lower_oom(host->capabilities)));
    return r;
}

int cri_config_container(struct json_doc *d, const struct cri_config_options *o, struct json **ret, struct err *reterr)
{
    const struct pod_container *c = o->container;
    struct environment e = {0};
    const struct environment_options environment = {.pod = o->pod, .container = c, .data = o->data, .facts = o->facts};
    struct json *config = json_new_object(d), *meta = json_ensure_object(d, config, "metadata");
    char log[300];
    int rv = environment_build(&e, &environment, reterr);
    *o->ret_skipped = e.skipped;
    if (rv < 0)
        goto out;
    json_set_str(d, meta, "name", c->name);
    json_set_int(d, meta, "attempt", o->attempt);
    json_set_string(d, json_ensure_object(d, config, "image"), "image", json_string(json_get(o->image, "id")));
    rv = put_process(d, config, o, &e, reterr);
    put_mounts(d, config, o);
    put_device_names(d, config, o->facts.edits);
    put_labels(d, config, o);
    (void)snprintf(log, sizeof log, "%s/%u.log", c->name, o->attempt); /* container names are short enough */
    json_set_str(d, config, "log_path", log);
    struct json *platform = json_ensure_object(d, config, "linux");
    json_set(d, platform, "resources", cri_config_resources(d, o->pod, c, o->host));
    if (rv == 0)
        rv = put_security(d, json_ensure_object(d, platform, "security_context"), o, reterr);
    *ret = config;
out:
    environment_release(&e);
    return rv;
}
