#include "common/base.h"
#include "nodeagent/pod/pod_support.h"

enum allowed {
    ABSENT,  /* or empty */
    ONE_OF,  /* or absent */
    MEDIUM,  /* like ONE_OF, or huge pages of any size */
};

struct setting {
    const char *path;
    enum allowed allowed;
    const char *values; /* of ONE_OF, with ',' */
    bool told;          /* only told: the pod runs without */
};

static const struct setting of_pod[] = {
    {"os.name", ONE_OF, "linux", false},
    {.path = "securityContext.windowsOptions", .told = true},
};
static const struct setting of_container[] = {
    {.path = "lifecycle.stopSignal"},
    {.path = "securityContext.windowsOptions", .told = true},
    {"securityContext.procMount", ONE_OF, "Default,Unmasked", false},
};
static const struct setting of_volume[] = {
    {"emptyDir.medium", MEDIUM, "Memory", false},
};

static bool is_listed(const char *list, struct slice value)
{
    struct slice rest = slice_str(list);
    while (rest.size > 0)
        if (slice_equal(slice_cut(&rest, ','), value))
            return true;
    return false;
}

static bool is_empty(const struct json *v)
{
    enum json_type type = json_type(v);
    bool holds = type == JSON_OBJECT || type == JSON_ARRAY;
    return v == NULL || type == JSON_NULL || (holds ? json_size(v) == 0 : type == JSON_STRING && json_string(v).size == 0);
}

static bool is_allowed(const struct setting *s, const struct json *v)
{
    switch (s->allowed) {
    case ONE_OF: return is_empty(v) || is_listed(s->values, json_string(v));
    case MEDIUM: return is_empty(v) || is_listed(s->values, json_string(v)) || slice_has_prefix(json_string(v), SLICE("HugePages"));
    default: return is_empty(v);
    }
}

/* `what` and `name` say whose setting it is: "container main". */
static void check(struct pod *p, const struct setting *settings, size_t count, const struct json *object, const char *what,
                  const char *name)
{
    for (size_t i = 0; i < count; i++) {
        const struct setting *s = &settings[i];
        const struct json *v = json_at(object, s->path);
        const char **target = s->told ? &p->unserved : &p->unsupported;
        if (*target != NULL || is_allowed(s, v))
            continue;
        struct slice value = json_string(v);
        *target = arena_printf(&p->arena, "%s%s%s of %s%s%.200s is not supported%s", s->path, value.size > 0 ? " " : "",
                               value.size > 0 ? arena_strdup(&p->arena, value) : "", what, *name == '\0' ? "" : " ", name,
                               s->told ? ": the pod runs without it" : "");
    }
}

static const char *name_of(struct pod *p, const struct json *object)
{
    struct slice name = json_string(json_get(object, "name"));
    return name.data == NULL ? "" : arena_strdup(&p->arena, name);
}

static void check_each(struct pod *p, const struct setting *settings, size_t count, const struct json *array, const char *what)
{
    struct json_iterator at = json_iterate(array);
    while (json_next(&at))
        check(p, settings, count, at.value, what, name_of(p, at.value));
}

/* Without a user namespace, an unmasked /proc would let the container's root change the host's kernel. */
static void check_proc(struct pod *p)
{
    for (size_t i = 0; i < p->container_count && !p->own_users; i++) {
        struct pod_container *c = &p->containers[i];
        const char **target = c->ephemeral ? &c->unsupported : &p->unsupported;
        if (c->unmasked_proc && *target == NULL)
            *target = arena_printf(&p->arena, "securityContext.procMount Unmasked of container %s requires hostUsers false", c->name);
    }
}

/* --- sysctls --- */

#define SAFE_SYSCTLS                                                                                                   \
    "kernel.shm_rmid_forced,net.ipv4.ip_local_port_range,net.ipv4.tcp_syncookies,net.ipv4.ping_group_range,"           \
    "net.ipv4.ip_unprivileged_port_start,net.ipv4.ip_local_reserved_ports,net.ipv4.tcp_keepalive_time,"                \
    "net.ipv4.tcp_fin_timeout,net.ipv4.tcp_keepalive_intvl,net.ipv4.tcp_keepalive_probes,net.ipv4.tcp_rmem,"           \
    "net.ipv4.tcp_wmem,net.ipv4.tcp_slow_start_after_idle,net.ipv4.tcp_notsent_lowat"

static bool is_of_network(struct slice name) { return slice_has_prefix(name, SLICE("net.")); }

/* The names without a suffix are the beginnings of patterns. */
static bool is_of_ipc(struct slice name)
{
    return slice_has_prefix(name, SLICE("fs.mqueue.")) ||
           is_listed("kernel.sem,kernel.shm,kernel.shmall,kernel.shmmax,kernel.shmmni,kernel.shm_rmid_forced,"
                     "kernel.msg,kernel.msgmax,kernel.msgmnb,kernel.msgmni", name);
}

/* Takes the next pattern from a list. Returns it with dots and without its '*'. */
static struct slice pattern_next(struct slice *rest, struct arena *arena, bool *ret_is_prefix)
{
    struct slice pattern = slice_str(pod_sysctl_name(arena, slice_cut(rest, ',')));
    *ret_is_prefix = slice_has_suffix(pattern, SLICE("*"));
    pattern.size -= *ret_is_prefix ? 1 : 0;
    return pattern;
}

int pod_sysctls_allowlist_check(const char *allowed, struct err *reterr)
{
    struct arena arena = {0};
    int rv = 0;
    for (struct slice rest = slice_str(allowed); rest.size > 0 && rv == 0;) {
        bool is_prefix;
        const struct slice name = pattern_next(&rest, &arena, &is_prefix);
        if (strspn(name.data, "abcdefghijklmnopqrstuvwxyz0123456789-_./") != name.size)
            rv = err_set(reterr, ERR_BAD_REQUEST, "--allowed-unsafe-sysctls: \"%s\" must be a sysctl name, or the beginning of one and '*'", name.data);
        else if (!is_of_network(name) && !is_of_ipc(name))
            rv = err_set(reterr, ERR_BAD_REQUEST, "--allowed-unsafe-sysctls: the sysctls \"%.*s\" are not known to be namespaced", SLICE_ARGS(name));
    }
    arena_clear(&arena);
    return rv;
}

static bool is_allowlisted(struct slice name, const char *allowed)
{
    struct arena arena = {0};
    bool found = is_listed(SAFE_SYSCTLS, name);
    for (struct slice rest = slice_str(allowed); rest.size > 0 && !found;) {
        bool is_prefix;
        const struct slice pattern = pattern_next(&rest, &arena, &is_prefix);
        found = is_prefix ? slice_has_prefix(name, pattern) : slice_equal(name, pattern);
    }
    arena_clear(&arena);
    return found;
}

const char *pod_sysctls_refusal(const struct pod *p, const char *allowed, struct arena *arena)
{
    for (size_t i = 0; i < p->sysctl_count; i++) {
        const struct slice name = slice_str(p->sysctls[i].name);
        const char *why = !is_allowlisted(name, allowed)           ? "not allowlisted"
                          : is_of_network(name) && p->host_network ? "not allowed with host net enabled"
                          : !is_of_network(name) && p->host_ipc    ? "not allowed with host ipc enabled"
                                                                   : NULL;
        if (why != NULL)
            return arena_printf(arena, "forbidden sysctl: \"%.253s\" %s", name.data, why);
    }
    return NULL;
}

/* --- the whole pod --- */

/* As in pod_spec.c: each for itself. */
static void check_ephemeral(struct pod *p, const struct json *containers)
{
    const char *the_pods = p->unsupported;
    for (size_t i = p->own_count; i < p->container_count; i++) {
        const struct json *container = json_element(containers, i - p->own_count);
        p->unsupported = p->containers[i].unsupported;
        check(p, of_container, ARRAY_LEN(of_container), container, "container", p->containers[i].name);
        p->containers[i].unsupported = p->unsupported;
    }
    p->unsupported = the_pods;
}

void pod_support_check(struct pod *p)
{
    const struct json *spec = json_get(p->tree, "spec");
    check(p, of_pod, ARRAY_LEN(of_pod), spec, "the pod", "");
    check_each(p, of_container, ARRAY_LEN(of_container), json_get(spec, "initContainers"), "container");
    check_each(p, of_container, ARRAY_LEN(of_container), json_get(spec, "containers"), "container");
    check_each(p, of_volume, ARRAY_LEN(of_volume), json_get(spec, "volumes"), "volume");
    check_proc(p);
    if (p->own_users && (p->host_network || p->host_pid || p->host_ipc) && p->unsupported == NULL) /* of a static pod: the API refuses it */
        p->unsupported = "hostUsers false is not supported with hostNetwork, hostPID or hostIPC";
    check_ephemeral(p, json_get(spec, "ephemeralContainers"));
}
