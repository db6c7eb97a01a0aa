/* Controls the systemd units of an installed host, for keelson_host.c. Each process has a unit,
 * keelson-NAME.service, which runs `keelson run NAME`. A started unit also starts after a boot. One that `keelson
 * stop` stopped stays stopped until `keelson start`. */
#include "common/base.h"
#include "tools/keelson/cluster/keelson_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_sandbox.h"

#define UNIT_SIZE 64

static void unit_name(const char *process, char text[UNIT_SIZE])
{
    (void)snprintf(text, UNIT_SIZE, "keelson-%s.service", process);
}

bool units_wanted(const char *directory)
{
    struct buf text = {0};
    if (strcmp(directory, KEELSON_STATE_DIR) != 0 || access("/run/systemd/system", F_OK) != 0)
        return false;
    bool there = host_output(&text, NULL, "systemctl", "show", "-p", "LoadState", "--value",
                             "keelson-raftstore.service", NULL) == 0 &&
                 slice_has_prefix(buf_slice(&text), SLICE("loaded"));
    buf_release(&text);
    return there;
}

/* "ActiveState=active\nMainPID=17\n…"; a property that is missing is "". */
static struct slice property(const struct buf *all, const char *name)
{
    struct slice rest = buf_slice(all);
    while (rest.size > 0) {
        struct slice line = slice_cut(&rest, '\n'), value = line;
        if (slice_is(slice_cut(&value, '='), name))
            return value;
    }
    return (struct slice){0};
}

enum process_state unit_state(const char *process, int *ret_pid, unsigned *ret_restarts)
{
    char unit[UNIT_SIZE];
    struct buf all = {0};
    enum process_state state = PROCESS_STOPPED;
    unit_name(process, unit);
    if (host_output(&all, NULL, "systemctl", "show", "-p", "ActiveState,MainPID,NRestarts", unit, NULL) == 0) {
        int pid = (int)strtol(property(&all, "MainPID").data, NULL, 10); /* strtol stops at the newline */
        state = pid > 0                                               ? PROCESS_RUNNING
                : slice_is(property(&all, "ActiveState"), "inactive") ? PROCESS_STOPPED
                                                                      : PROCESS_DIED;
        if (ret_pid != NULL)
            *ret_pid = pid;
        if (ret_restarts != NULL)
            *ret_restarts = (unsigned)strtoul(property(&all, "NRestarts").data, NULL, 10);
    }
    buf_release(&all);
    return state;
}

/* Does not block: systemd would wait until the process is ready, which the caller checks itself. */
int unit_start(const char *process, struct err *reterr)
{
    char unit[UNIT_SIZE];
    unit_name(process, unit);
    int rv = sandbox_install(process, reterr);
    if (rv == 0)
        rv = host_run(reterr, "systemctl", "-q", "enable", unit, NULL);
    return rv == 0 ? host_run(reterr, "systemctl", "--no-block", "start", unit, NULL) : rv;
}

int unit_end(const char *process, bool kill, struct err *reterr)
{
    char unit[UNIT_SIZE];
    unit_name(process, unit);
    if (kill) /* it may not be running */
        (void)host_run(NULL, "systemctl", "kill", "--kill-who=main", "--signal=KILL", unit, NULL);
    int rv = host_run(reterr, "systemctl", "stop", unit, NULL);
    if (rv == 0)
        sandbox_remove(process);
    if (kill) /* otherwise it stays in the list of failed units */
        (void)host_run(NULL, "systemctl", "reset-failed", unit, NULL);
    return rv == 0 ? host_run(reterr, "systemctl", "-q", "disable", unit, NULL) : rv;
}

void unit_log(const char *process, unsigned lines, struct buf *out)
{
    char unit[UNIT_SIZE], count[16];
    unit_name(process, unit);
    (void)snprintf(count, sizeof count, "%u", lines);
    (void)host_output(out, NULL, "journalctl", "-q", "--no-pager", "-o", "cat", "-n", count, "-u", unit, NULL);
}
