/* The Pod Security checks, one row each. They are in Kubernetes' reporting order: baseline first, then by name. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/verbs/admission/pod_security.h"
#include "common/kube/version.h"

#include <inttypes.h>
#include <stdlib.h>

static int version_of(int named) { return named == SECURITY_LATEST ? KUBE_MINOR_NUMBER : named; }

/* --- offending containers and values --- */

#define TEXTS_MAX 256 /* names or values in one message; a pod with more is still rejected */

struct texts {
    struct slice list[TEXTS_MAX];
    size_t count;
    size_t seen; /* including those that did not fit */
};

static void note(struct texts *t, struct slice s)
{
    t->seen++;
    if (t->count < TEXTS_MAX)
        t->list[t->count++] = s;
}

static int by_text(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Sorts and removes duplicates. */
static void sort(struct texts *t)
{
    size_t n = 0;
    if (t->count > 0)
        qsort(t->list, t->count, sizeof t->list[0], by_text);
    for (size_t i = 0; i < t->count; i++)
        if (i == 0 || !slice_equal(t->list[i], t->list[n - 1]))
            t->list[n++] = t->list[i];
    t->count = t->seen = n;
}

static void join(const struct texts *t, const char *quote, struct buf *out)
{
    for (size_t i = 0; i < t->count; i++)
        buf_printf(out, "%s%s%.*s%s", i == 0 ? "" : ", ", quote, SLICE_ARGS(t->list[i]), quote);
}

static void containers(const struct texts *t, struct buf *out)
{
    buf_printf(out, "container%s ", t->seen == 1 ? "" : "s");
    join(t, "\"", out);
}

/* Prints the offenders: `pod and containers "a", "b"`. */
static bool print_offenders(bool pod, const struct texts *bad, struct buf *out)
{
    if (!pod && bad->count == 0)
        return false;
    buf_append_str(out, pod ? "pod" : "");
    buf_append_str(out, pod && bad->count > 0 ? " and " : "");
    if (bad->count > 0)
        containers(bad, out);
    return true;
}

struct subject {
    const struct json *metadata, *spec;
    int version;
    bool windows;        /* the Linux restrictions do not apply */
    bool user_namespace; /* root in it is not root on the node */
};

/* All containers of the pod, in Kubernetes' order. */
struct walk {
    const struct json *spec;
    struct json_iterator i;
    size_t list;
};

static const struct json *next(struct walk *w)
{
    static const char *const lists[] = {"initContainers", "containers", "ephemeralContainers"};
    while (w->list == 0 || !json_next(&w->i)) {
        if (w->list == ARRAY_LEN(lists))
            return NULL;
        w->i = json_iterate(json_get(w->spec, lists[w->list++]));
    }
    return w->i.value;
}

static struct slice name_of(const struct json *container) { return json_string_at(container, "name"); }

/* Containers whose securityContext has `true` at a path. */
static void find_true(const struct subject *s, const char *path, struct texts *bad)
{
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;)
        if (json_bool_at(json_get(c, "securityContext"), path, false))
            note(bad, name_of(c));
}

/* --- baseline --- */

static bool has_prefix(struct slice s, const char *prefix) { return slice_has_prefix(s, slice_str(prefix)); }

static bool app_armor(const struct subject *s, struct buf *out)
{
    static const char prefix[] = "container.apparmor.security.beta.kubernetes.io/";
    struct texts bad = {.count = 0}, values = {.count = 0}, notes = {.count = 0};
    struct slice own = json_string_at(s->spec, "securityContext.appArmorProfile.type");
    struct arena memory = {0};
    bool pod = own.size > 0 && !slice_is(own, "RuntimeDefault") && !slice_is(own, "Localhost");
    if (pod)
        note(&values, own);
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        own = json_string_at(c, "securityContext.appArmorProfile.type");
        if (own.size == 0 || slice_is(own, "RuntimeDefault") || slice_is(own, "Localhost"))
            continue;
        note(&bad, name_of(c));
        note(&values, own);
    }
    struct json_iterator i = json_iterate(json_get(s->metadata, "annotations"));
    while (json_next(&i)) {
        struct slice value = json_string(i.value);
        if (has_prefix(i.key, prefix) && value.size > 0 && !slice_is(value, "runtime/default") &&
            !has_prefix(value, "localhost/"))
            note(&notes, slice_str(arena_printf(&memory, "%.*s=\"%.*s\"", SLICE_ARGS(i.key), SLICE_ARGS(value))));
    }
    sort(&values);
    sort(&notes);
    for (size_t n = 0; n < notes.count; n++)
        note(&values, notes.list[n]);
    bool any = pod || bad.count + notes.count > 0;
    if (any) {
        buf_printf(out, "forbidden AppArmor profile%s (", values.count == 1 ? "" : "s");
        bool printed = print_offenders(pod, &bad, out);
        if (notes.count > 0)
            buf_printf(out, "%sannotation%s", printed ? " and " : "", notes.count == 1 ? "" : "s");
        buf_append_str(out, " must not set AppArmor profile type to ");
        join(&values, "\"", out);
    }
    arena_clear(&memory);
    return !any;
}

/* Finds the containers that add capabilities outside the list, and these capabilities. */
static void find_added(const struct subject *s, const char *const *allowed, struct texts *bad, struct texts *values)
{
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        size_t before = values->seen;
        struct json_iterator i = json_iterate(json_at(c, "securityContext.capabilities.add"));
        while (json_next(&i)) {
            const char *const *one = allowed;
            while (*one != NULL && !slice_is(json_string(i.value), *one))
                one++;
            if (*one == NULL)
                note(values, json_string(i.value));
        }
        if (values->seen > before)
            note(bad, name_of(c));
    }
    sort(values);
}

static void print_added(const struct texts *bad, const struct texts *values, struct buf *out)
{
    containers(bad, out);
    buf_append_str(out, " must not include ");
    join(values, "\"", out);
    buf_append_str(out, " in securityContext.capabilities.add");
}

static bool capabilities_baseline(const struct subject *s, struct buf *out)
{
    static const char *const allowed[] = {"AUDIT_WRITE", "CHOWN",  "DAC_OVERRIDE",     "FOWNER",  "FSETID",
                                          "KILL",        "MKNOD",  "NET_BIND_SERVICE", "SETFCAP", "SETGID",
                                          "SETPCAP",     "SETUID", "SYS_CHROOT",       NULL};
    struct texts bad = {.count = 0}, values = {.count = 0};
    find_added(s, allowed, &bad, &values);
    if (bad.count == 0)
        return true;
    buf_append_str(out, "non-default capabilities (");
    print_added(&bad, &values, out);
    return false;
}

static bool host_namespaces(const struct subject *s, struct buf *out)
{
    static const char *const fields[] = {"hostNetwork", "hostPID", "hostIPC"};
    bool any = false;
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        if (!json_bool_at(s->spec, fields[i], false))
            continue;
        buf_printf(out, "%s%s=true", any ? ", " : "host namespaces (", fields[i]);
        any = true;
    }
    return !any;
}

static bool host_paths(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0};
    struct json_iterator i = json_iterate(json_get(s->spec, "volumes"));
    while (json_next(&i))
        if (json_get(i.value, "hostPath") != NULL)
            note(&bad, name_of(i.value));
    if (bad.count == 0)
        return true;
    buf_printf(out, "hostPath volumes (volume%s ", bad.seen == 1 ? "" : "s");
    join(&bad, "\"", out);
    return false;
}

static bool host_ports(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0}, ports = {.count = 0};
    struct arena memory = {0};
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        size_t before = ports.seen;
        struct json_iterator i = json_iterate(json_get(c, "ports"));
        while (json_next(&i)) {
            int64_t port = json_int_at(i.value, "hostPort", 0);
            if (port != 0)
                note(&ports, slice_str(arena_printf(&memory, "%" PRId64, port)));
        }
        if (ports.seen > before)
            note(&bad, name_of(c));
    }
    if (bad.count > 0) {
        sort(&ports);
        buf_append_str(out, "hostPort (");
        containers(&bad, out);
        buf_printf(out, " %s hostPort%s ", bad.seen == 1 ? "uses" : "use", ports.count == 1 ? "" : "s");
        join(&ports, "", out);
    }
    arena_clear(&memory);
    return bad.count == 0;
}

static bool probe_hosts(const struct subject *s, struct buf *out)
{
    static const char *const handlers[] = {"livenessProbe", "readinessProbe", "startupProbe", "lifecycle.postStart",
                                           "lifecycle.preStop"};
    struct texts bad = {.count = 0}, hosts = {.count = 0};
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        const size_t before = hosts.seen;
        for (size_t i = 0; i < 2 * ARRAY_LEN(handlers); i++) {
            const struct slice host =
                json_string_at(json_at(c, handlers[i / 2]), i % 2 ? "httpGet.host" : "tcpSocket.host");
            if (host.size > 0)
                note(&hosts, host);
        }
        if (hosts.seen > before)
            note(&bad, name_of(c));
    }
    if (bad.count == 0)
        return true;
    sort(&bad);
    sort(&hosts);
    buf_append_str(out, "probe or lifecycle host (");
    containers(&bad, out);
    buf_printf(out, " %s probe or lifecycle host%s ", bad.count == 1 ? "uses" : "use", hosts.count == 1 ? "" : "s");
    join(&hosts, "\"", out);
    return false;
}

static bool privileged(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0};
    find_true(s, "privileged", &bad);
    if (bad.count == 0)
        return true;
    buf_append_str(out, "privileged (");
    containers(&bad, out);
    buf_append_str(out, " must not set securityContext.privileged=true");
    return false;
}

static bool proc_mount(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0}, values = {.count = 0};
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        struct slice own = json_string_at(c, "securityContext.procMount");
        if (own.size == 0 || slice_is(own, "Default"))
            continue;
        note(&bad, name_of(c));
        note(&values, own);
    }
    if (bad.count == 0)
        return true;
    sort(&values);
    buf_append_str(out, "procMount (");
    containers(&bad, out);
    buf_append_str(out, " must not set securityContext.procMount to ");
    join(&values, "\"", out);
    return false;
}

static bool proc_mount_baseline(const struct subject *s, struct buf *out)
{
    return s->user_namespace || proc_mount(s, out);
}

struct se_linux {
    struct texts types;
    bool user, role;
};

static bool breaks_se_linux(const struct subject *s, const struct json *context, struct se_linux *found)
{
    static const char *const allowed[] = {"", "container_t", "container_init_t", "container_kvm_t",
                                          "container_engine_t"};
    const struct json *options = json_get(context, "seLinuxOptions");
    struct slice type = json_string_at(options, "type");
    bool user = json_string_at(options, "user").size > 0, role = json_string_at(options, "role").size > 0, good = false;
    for (size_t i = 0; i < ARRAY_LEN(allowed) - (s->version < 31); i++)
        good |= slice_is(type, allowed[i]);
    if (!good)
        note(&found->types, type);
    found->user |= user;
    found->role |= role;
    return !good || user || role;
}

static bool se_linux(const struct subject *s, struct buf *out)
{
    struct se_linux found = {.user = false};
    struct texts bad = {.count = 0};
    bool pod = breaks_se_linux(s, json_get(s->spec, "securityContext"), &found);
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;)
        if (breaks_se_linux(s, json_get(c, "securityContext"), &found))
            note(&bad, name_of(c));
    if (!pod && bad.count == 0)
        return true;
    buf_append_str(out, "seLinuxOptions (");
    (void)print_offenders(pod, &bad, out); /* there is an offender */
    buf_append_str(out, " set forbidden securityContext.seLinuxOptions: ");
    sort(&found.types);
    if (found.types.count > 0) {
        buf_printf(out, "type%s ", found.types.count == 1 ? "" : "s");
        join(&found.types, "\"", out);
    }
    buf_printf(out, "%s%s", found.user && found.types.count > 0 ? "; " : "", found.user ? "user may not be set" : "");
    buf_printf(out, "%s%s", found.role && (found.user || found.types.count > 0) ? "; " : "",
               found.role ? "role may not be set" : "");
    return false;
}

static bool is_seccomp(struct slice type) { return slice_is(type, "RuntimeDefault") || slice_is(type, "Localhost"); }

/* Before 1.19, annotations set the seccomp profile. */
static bool seccomp_annotations(const struct subject *s, struct buf *out)
{
    static const char prefix[] = "container.seccomp.security.alpha.kubernetes.io/",
                      whole[] = "seccomp.security.alpha.kubernetes.io/pod";
    struct texts bad = {.count = 0};
    struct arena memory = {0};
    struct json_iterator i = json_iterate(json_get(s->metadata, "annotations"));
    while (json_next(&i)) {
        struct slice v = json_string(i.value);
        bool about = slice_is(i.key, whole);
        struct walk w = {.spec = s->spec};
        for (const struct json *c; has_prefix(i.key, prefix) && (c = next(&w)) != NULL;)
            about |= slice_equal(slice_from(i.key, strlen(prefix)), name_of(c));
        if (about && !slice_is(v, "runtime/default") && !slice_is(v, "docker/default") && !has_prefix(v, "localhost/"))
            note(&bad, slice_str(arena_printf(&memory, "%.*s=\"%.*s\"", SLICE_ARGS(i.key), SLICE_ARGS(v))));
    }
    if (bad.count > 0) {
        sort(&bad);
        buf_printf(out, "seccompProfile (forbidden annotation%s ", bad.count == 1 ? "" : "s");
        join(&bad, "", out);
    }
    arena_clear(&memory);
    return bad.count == 0;
}

/* `wanted`: the profile must be set. */
static bool seccomp(const struct subject *s, bool wanted, struct buf *out)
{
    struct texts bad = {.count = 0}, silent = {.count = 0}, values = {.count = 0};
    struct slice own = json_string_at(s->spec, "securityContext.seccompProfile.type");
    bool pod = own.size > 0 && !is_seccomp(own), set = own.size > 0 && !pod;
    if (pod)
        note(&values, own);
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        own = json_string_at(c, "securityContext.seccompProfile.type");
        if (own.size == 0 && !set)
            note(&silent, name_of(c));
        if (own.size == 0 || is_seccomp(own))
            continue;
        note(&bad, name_of(c));
        note(&values, own);
    }
    if (pod || bad.count > 0) {
        sort(&values);
        buf_append_str(out, "seccompProfile (");
        (void)print_offenders(pod, &bad, out); /* the condition above ensures that there is one */
        buf_append_str(out, " must not set securityContext.seccompProfile.type to ");
        join(&values, "\"", out);
        return false;
    }
    if (!wanted || silent.count == 0)
        return true;
    buf_append_str(out, "seccompProfile (pod or ");
    containers(&silent, out);
    buf_append_str(out, " must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"");
    return false;
}

static bool seccomp_baseline(const struct subject *s, struct buf *out)
{
    return s->version < 19 ? seccomp_annotations(s, out) : seccomp(s, false, out);
}

bool security_sysctl_is_safe(struct slice name, int version)
{
    static const struct {
        const char *name;
        int since;
    } allowed[] = {
        {"kernel.shm_rmid_forced", 0},
        {"net.ipv4.ip_local_port_range", 0},
        {"net.ipv4.tcp_syncookies", 0},
        {"net.ipv4.ping_group_range", 0},
        {"net.ipv4.ip_unprivileged_port_start", 0},
        {"net.ipv4.ip_local_reserved_ports", 27},
        {"net.ipv4.tcp_keepalive_time", 29},
        {"net.ipv4.tcp_fin_timeout", 29},
        {"net.ipv4.tcp_keepalive_intvl", 29},
        {"net.ipv4.tcp_keepalive_probes", 29},
        {"net.ipv4.tcp_rmem", 32},
        {"net.ipv4.tcp_wmem", 32},
        {"net.ipv4.tcp_slow_start_after_idle", 37},
        {"net.ipv4.tcp_notsent_lowat", 37},
    };
    for (size_t k = 0; k < ARRAY_LEN(allowed); k++)
        if (version_of(version) >= allowed[k].since && slice_is(name, allowed[k].name))
            return true;
    return false;
}

static bool sysctls(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0};
    struct json_iterator i = json_iterate(json_at(s->spec, "securityContext.sysctls"));
    while (json_next(&i))
        if (!security_sysctl_is_safe(name_of(i.value), s->version))
            note(&bad, name_of(i.value));
    if (bad.count == 0)
        return true;
    buf_append_str(out, "forbidden sysctls (");
    join(&bad, "", out);
    return false;
}

static bool host_process(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0};
    bool pod = json_bool_at(s->spec, "securityContext.windowsOptions.hostProcess", false);
    find_true(s, "windowsOptions.hostProcess", &bad);
    if (!pod && bad.count == 0)
        return true;
    buf_append_str(out, "hostProcess (");
    (void)print_offenders(pod, &bad, out); /* the condition above ensures that there is one */
    buf_append_str(out, " must not set securityContext.windowsOptions.hostProcess=true");
    return false;
}

/* --- restricted --- */

static bool escalation(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0};
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;)
        if (json_bool_at(c, "securityContext.allowPrivilegeEscalation", true))
            note(&bad, name_of(c));
    if (s->windows || bad.count == 0)
        return true;
    buf_append_str(out, "allowPrivilegeEscalation != false (");
    containers(&bad, out);
    buf_append_str(out, " must set securityContext.allowPrivilegeEscalation=false");
    return false;
}

static bool capabilities_restricted(const struct subject *s, struct buf *out)
{
    static const char *const allowed[] = {"NET_BIND_SERVICE", NULL};
    struct texts keep = {.count = 0}, bad = {.count = 0}, values = {.count = 0};
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        if (!json_has_slice(json_at(c, "securityContext.capabilities.drop"), SLICE("ALL")))
            note(&keep, name_of(c));
    }
    find_added(s, allowed, &bad, &values);
    if (s->windows || keep.count + bad.count == 0)
        return true;
    buf_append_str(out, "unrestricted capabilities (");
    if (keep.count > 0) {
        containers(&keep, out);
        buf_append_str(out, " must set securityContext.capabilities.drop=[\"ALL\"]");
    }
    buf_append_str(out, keep.count > 0 && bad.count > 0 ? "; " : "");
    if (bad.count > 0)
        print_added(&bad, &values, out);
    return false;
}

static bool volumes(const struct subject *s, struct buf *out)
{
    static const char *const allowed[] = {"configMap", "csi",   "downwardAPI",           "emptyDir",
                                          "ephemeral", "image", "persistentVolumeClaim", "projected",
                                          "secret"};
    struct texts bad = {.count = 0}, types = {.count = 0};
    struct json_iterator i = json_iterate(json_get(s->spec, "volumes"));
    while (json_next(&i)) {
        struct slice type = SLICE("unknown");
        bool good = false;
        struct json_iterator m = json_iterate(i.value);
        while (json_next(&m))
            type = slice_is(m.key, "name") ? type : slice_is(m.key, "storageos") ? SLICE("storageos") : m.key;
        for (size_t k = 0; k < ARRAY_LEN(allowed); k++)
            good |= slice_is(type, allowed[k]);
        if (good)
            continue;
        note(&bad, name_of(i.value));
        note(&types, type);
    }
    if (bad.count == 0)
        return true;
    sort(&types);
    buf_printf(out, "restricted volume types (volume%s ", bad.seen == 1 ? "" : "s");
    join(&bad, "\"", out);
    buf_printf(out, " %s restricted volume type%s ", bad.seen == 1 ? "uses" : "use", types.count == 1 ? "" : "s");
    join(&types, "\"", out);
    return false;
}

static bool non_root(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0}, silent = {.count = 0};
    const struct json *own = json_at(s->spec, "securityContext.runAsNonRoot");
    bool pod = own != NULL && !json_bool(own, true), set = json_bool(own, false);
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;) {
        own = json_at(c, "securityContext.runAsNonRoot");
        if (own == NULL && !set)
            note(&silent, name_of(c));
        if (own != NULL && !json_bool(own, true))
            note(&bad, name_of(c));
    }
    if (s->user_namespace || (!pod && bad.count + silent.count == 0))
        return true;
    buf_append_str(out, "runAsNonRoot != true (");
    if (print_offenders(pod, &bad, out)) {
        buf_append_str(out, " must not set securityContext.runAsNonRoot=false");
    } else {
        buf_append_str(out, "pod or ");
        containers(&silent, out);
        buf_append_str(out, " must set securityContext.runAsNonRoot=true");
    }
    return false;
}

static bool root_user(const struct subject *s, struct buf *out)
{
    struct texts bad = {.count = 0};
    bool pod = json_int_at(s->spec, "securityContext.runAsUser", 1) == 0;
    struct walk w = {.spec = s->spec};
    for (const struct json *c; (c = next(&w)) != NULL;)
        if (json_int_at(c, "securityContext.runAsUser", 1) == 0)
            note(&bad, name_of(c));
    if (s->user_namespace || (!pod && bad.count == 0))
        return true;
    buf_append_str(out, "runAsUser=0 (");
    (void)print_offenders(pod, &bad, out); /* the condition above ensures that there is one */
    buf_append_str(out, " must not set runAsUser=0");
    return false;
}

static bool seccomp_restricted(const struct subject *s, struct buf *out) { return s->windows || seccomp(s, true, out); }

/* --- the table --- */

static const struct {
    enum security_level level;
    int since;
    bool (*check)(const struct subject *s, struct buf *out); /* its message omits the closing parenthesis */
    int until_restricted; /* from this version on, a check of `restricted` replaces it; 0: never */
} checks[] = {
    {SECURITY_BASELINE, 0, app_armor, 0},
    {SECURITY_BASELINE, 0, capabilities_baseline, 22},
    {SECURITY_BASELINE, 0, host_namespaces, 0},
    {SECURITY_BASELINE, 0, host_paths, 1},
    {SECURITY_BASELINE, 0, host_ports, 0},
    {SECURITY_BASELINE, 34, probe_hosts, 0},
    {SECURITY_BASELINE, 0, privileged, 0},
    {SECURITY_BASELINE, 0, proc_mount_baseline, 35},
    {SECURITY_BASELINE, 0, se_linux, 0},
    {SECURITY_BASELINE, 0, seccomp_baseline, 19},
    {SECURITY_BASELINE, 0, sysctls, 0},
    {SECURITY_BASELINE, 0, host_process, 0},
    {SECURITY_RESTRICTED, 8, escalation, 0},
    {SECURITY_RESTRICTED, 22, capabilities_restricted, 0},
    {SECURITY_RESTRICTED, 35, proc_mount, 0},
    {SECURITY_RESTRICTED, 0, volumes, 0},
    {SECURITY_RESTRICTED, 0, non_root, 0},
    {SECURITY_RESTRICTED, 23, root_user, 0},
    {SECURITY_RESTRICTED, 19, seccomp_restricted, 0},
};

bool security_allows(struct security_policy p, const struct json *pod, bool details, struct buf *out)
{
    struct subject s = {
        .metadata = json_get(pod, "metadata"), .spec = json_get(pod, "spec"), .version = version_of(p.version)};
    SCOPED(buf_release) struct buf one = {0};
    bool good = true;
    s.windows = s.version >= 25 && slice_is(json_string_at(s.spec, "os.name"), "windows");
    s.user_namespace = s.version >= 35 && !json_bool_at(s.spec, "hostUsers", true);
    for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
        bool covered =
            p.level == SECURITY_RESTRICTED && checks[i].until_restricted > 0 && s.version >= checks[i].until_restricted;
        if (checks[i].level > p.level || s.version < checks[i].since || covered)
            continue;
        buf_reset(&one);
        if (checks[i].check(&s, &one))
            continue;
        size_t head = slice_find(buf_slice(&one), '(');
        buf_printf(out, "%s%.*s%s", good ? "" : ", ", (int)(details ? one.size : head - 1), one.data,
                   details ? ")" : "");
        good = false;
    }
    return good;
}

/* --- labels --- */

static const char *const levels[] = {"privileged", "baseline", "restricted"};

bool security_level_parse(struct slice text, enum security_level *ret)
{
    *ret = SECURITY_RESTRICTED;
    for (size_t i = 0; i < ARRAY_LEN(levels); i++) {
        if (!slice_is(text, levels[i]))
            continue;
        *ret = (enum security_level)i;
        return true;
    }
    return false;
}

bool security_version_parse(struct slice text, int *ret)
{
    static const char head[] = "v1.";
    size_t digits = text.size - MIN(text.size, strlen(head));
    int version = 0;
    *ret = SECURITY_LATEST;
    if (slice_is(text, "latest"))
        return true;
    if (!has_prefix(text, head) || digits == 0 || digits > 3 || (digits > 1 && text.data[strlen(head)] == '0'))
        return false;
    for (size_t i = strlen(head); i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        version = version * 10 + (text.data[i] - '0');
    }
    *ret = version;
    return true;
}

void security_policy_print(struct security_policy p, struct buf *out)
{
    buf_printf(out, "%s:", levels[p.level]);
    if (p.version == SECURITY_LATEST)
        buf_append_str(out, "latest");
    else
        buf_printf(out, "v1.%d", p.version);
}
