/* Starts, updates and stops slices through systemd's private socket, as systemctl does for root; see slices.h. */
#include "common/base.h"
#include "nodeagent/host/slices.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <systemd/sd-bus.h>

#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#define SOCKET "/run/systemd/private"
#define SYSTEMD "org.freedesktop.systemd1"
#define MANAGER SYSTEMD, "/org/freedesktop/systemd1", SYSTEMD ".Manager"
#define JOB_TIMEOUT_MS 30000
#define JOB_LOOK_MS 2
#define QUOTA_STEP_US 10000 /* systemd stores a quota in whole percent */

struct manager {
    sd_bus *bus;
    sd_bus_error error; /* set by the last call */
};

struct slice_unit {
    const char *name;
    int64_t cpu_weight, cpu_quota_us, memory_bytes, pids;
};

/* --- the connection --- */

static int manager_open(struct manager *m, struct err *reterr)
{
    int rv = sd_bus_new(&m->bus);
    if (rv >= 0)
        rv = sd_bus_set_address(m->bus, "unix:path=" SOCKET);
    if (rv >= 0)
        rv = sd_bus_start(m->bus);
    return rv >= 0 ? 0
                   : err_set(reterr, ERR_UNAVAILABLE,
                             "the container runtime has the systemd cgroup driver, but " SOCKET " is unreachable: %s",
                             strerror(-rv));
}

static void manager_close(struct manager *m)
{
    if (m->bus == NULL)
        return;
    sd_bus_error_free(&m->error);
    (void)sd_bus_close_unref(m->bus);
}

static int refusal(const struct manager *m, int rv, const char *verb, const char *name, struct err *reterr)
{
    return err_set(reterr, ERR_UNAVAILABLE, "systemd cannot %s %s: %s", verb, name,
                   m->error.message != NULL ? m->error.message : strerror(-rv));
}

/* `reply` names a job, whose object exists until it has finished. */
static int job_await(struct manager *m, sd_bus_message *reply)
{
    const struct timespec pause = {0, JOB_LOOK_MS * 1000000L};
    const int64_t until_ms = monotonic_ms() + JOB_TIMEOUT_MS;
    const char *job = NULL;
    int rv = sd_bus_message_read(reply, "o", &job);
    while (rv >= 0 && sd_bus_call_method(m->bus, SYSTEMD, job, "org.freedesktop.DBus.Properties", "Get", NULL, NULL,
                                         "ss", SYSTEMD ".Job", "State") >= 0) {
        rv = monotonic_ms() < until_ms ? 0 : -ETIMEDOUT;
        (void)nanosleep(&pause, NULL);
    }
    (void)sd_bus_message_unref(reply);
    return rv;
}

static int job_run(struct manager *m, const char *method, const char *name)
{
    sd_bus_message *reply = NULL;
    sd_bus_error_free(&m->error);
    const int rv = sd_bus_call_method(m->bus, MANAGER, method, &m->error, &reply, "ss", name, "replace");
    return rv < 0 ? rv : job_await(m, reply);
}

/* --- starting and updating --- */

static int properties_append(sd_bus_message *call, const struct slice_unit *u)
{
    const bool v2 = host_cgroup_version() == 2;
    const struct {
        const char *name;
        int64_t value;
    } limits[] = {{v2 ? "CPUWeight" : "CPUShares", u->cpu_weight},
                  {"CPUQuotaPerSecUSec", (u->cpu_quota_us + QUOTA_STEP_US - 1) / QUOTA_STEP_US * QUOTA_STEP_US},
                  {v2 ? "MemoryMax" : "MemoryLimit", u->memory_bytes},
                  {"TasksMax", u->pids}};
    int rv = sd_bus_message_open_container(call, 'a', "(sv)");
    if (rv >= 0) /* without accounting, systemd removes the controller from the cgroup */
        rv = sd_bus_message_append(call, "(sv)(sv)", "MemoryAccounting", "b", 1, "TasksAccounting", "b", 1);
    if (rv >= 0 && !v2)
        rv = sd_bus_message_append(call, "(sv)", "CPUAccounting", "b", 1);
    for (size_t i = 0; i < ARRAY_LEN(limits) && rv >= 0; i++)
        if (limits[i].value > 0)
            rv = sd_bus_message_append(call, "(sv)", limits[i].name, "t", (uint64_t)limits[i].value);
    return rv < 0 ? rv : sd_bus_message_close_container(call);
}

/* A transient unit leaves no files behind when it stops. */
static int unit_configure(struct manager *m, const struct slice_unit *u, bool is_new)
{
    sd_bus_message *call = NULL, *reply = NULL;
    sd_bus_error_free(&m->error);
    int rv =
        sd_bus_message_new_method_call(m->bus, &call, MANAGER, is_new ? "StartTransientUnit" : "SetUnitProperties");
    if (rv >= 0)
        rv = is_new ? sd_bus_message_append(call, "ss", u->name, "replace")
                    : sd_bus_message_append(call, "sb", u->name, 1);
    if (rv >= 0)
        rv = properties_append(call, u);
    if (rv >= 0 && is_new)
        rv = sd_bus_message_append(call, "a(sa(sv))", 0);
    if (rv >= 0)
        rv = sd_bus_call(m->bus, call, 0, &m->error, is_new ? &reply : NULL);
    (void)sd_bus_message_unref(call);
    return rv < 0 ? rv : is_new ? job_await(m, reply) : job_run(m, "StartUnit", u->name);
}

static const char *unit_of(const char *cgroup)
{
    const char *slash = strrchr(cgroup, '/');
    return slash == NULL ? cgroup : slash + 1;
}

static int slice_start(struct manager *m, char **arguments, struct err *reterr)
{
    const struct slice_unit u = {unit_of(arguments[0]), strtoll(arguments[1], NULL, 10),
                                 strtoll(arguments[2], NULL, 10), strtoll(arguments[3], NULL, 10),
                                 strtoll(arguments[4], NULL, 10)};
    int rv = unit_configure(m, &u, true);
    if (rv < 0 && m->error.name != NULL && strcmp(m->error.name, SYSTEMD ".UnitExists") == 0)
        rv = unit_configure(m, &u, false);
    return rv < 0 ? refusal(m, rv, "start", u.name, reterr) : 0;
}

int host_slices_main(int argc, char **argv)
{
    struct manager m = {0};
    struct err err;
    if ((argc - 1) % HOST_SLICE_ARGUMENTS != 0)
        return 2;
    int rv = manager_open(&m, &err);
    for (int i = 1; i < argc && rv == 0; i += HOST_SLICE_ARGUMENTS)
        rv = slice_start(&m, argv + i, &err);
    manager_close(&m);
    if (rv < 0)
        (void)fprintf(stderr, "%s\n", err.message);
    return rv < 0;
}

/* --- stopping --- */

int host_slice_stop(const char *cgroup, struct err *reterr)
{
    struct manager m = {0};
    int rv = manager_open(&m, reterr);
    const int stopped = rv < 0 ? 0 : job_run(&m, "StopUnit", unit_of(cgroup));
    if (stopped < 0 && (m.error.name == NULL || strcmp(m.error.name, SYSTEMD ".NoSuchUnit") != 0))
        rv = refusal(&m, stopped, "stop", unit_of(cgroup), reterr);
    manager_close(&m);
    return rv;
}

void host_slices_leave(const char *root)
{
    SCOPED(buf_release) struct buf cgroup = {0};
    char *file SCOPED_TEXT = mem_printf("%s/" HOST_SLICE_FILE, root);
    if (host_read_file(file, 0, PATH_MAX, &cgroup, NULL) == 0 && cgroup.size > 0 && host_is_slice(cgroup.data)) {
        host_cgroup_kill(cgroup.data);
        (void)host_slice_stop(cgroup.data, NULL); /* an empty slice ends with the next boot */
        host_cgroup_remove(cgroup.data);
    }
}
