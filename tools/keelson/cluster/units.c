/* Controls the systemd units of an installed host, for keelson_host.c. Each process has a unit,
 * keelson-NAME.service, which runs `keelson run NAME`. A started unit also starts after a boot. One that `keelson
 * stop` stopped stays stopped until `keelson start`. */
#include "common/base.h"
#include "tools/keelson/cluster/keelson_host.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/sandbox.h"

#define UNIT_SIZE 64
#define LOCAL_UNITS "/etc/systemd/system"
#define ENABLED_UNITS LOCAL_UNITS "/multi-user.target.wants"
#define DROP_INS LOCAL_UNITS "/keelson-.service.d" /* applies to all units */
#define MOUNT_DROP_IN DROP_INS "/data-directory.conf"

static void unit_name(const char *process, char text[UNIT_SIZE])
{
    (void)snprintf(text, UNIT_SIZE, "keelson-%s.service", process);
}

/* --- the directory --- */

static bool is_same_file(const char *a, const char *b)
{
    struct stat one, other;
    return stat(a, &one) == 0 && stat(b, &other) == 0 && one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

/* The units' sandboxes hide these directories or make them read-only, or they do not survive a boot. */
static const char *hidden_parent(const char *directory)
{
    static const char *const parents[] = {"/home", "/root", "/tmp", "/var/tmp", "/run",
                                          "/dev",  "/usr",  "/etc", "/boot"};
    for (size_t i = 0; i < ARRAY_LEN(parents); i++) {
        const size_t size = strlen(parents[i]);
        if (strncmp(directory, parents[i], size) == 0 && (directory[size] == '/' || directory[size] == '\0'))
            return parents[i];
    }
    return NULL;
}

/* True if the link would hide nothing. */
static bool default_is_free(void)
{
    DIR *directory = opendir(KEELSON_STATE_DIR);
    bool is_empty = true;
    for (const struct dirent *e; is_empty && directory != NULL && (e = readdir(directory)) != NULL;)
        is_empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0;
    if (directory != NULL)
        (void)closedir(directory);
    return is_empty;
}

static bool units_are_installed(void)
{
    SCOPED(buf_release) struct buf text = {0};
    return host_output(&text, NULL, "systemctl", "show", "-p", "LoadState", "--value", "keelson-raftstore.service",
                       NULL) == 0 &&
           slice_has_prefix(buf_slice(&text), SLICE("loaded"));
}

bool units_possible(const char *directory, struct err *why)
{
    const bool elsewhere = strcmp(directory, KEELSON_STATE_DIR) != 0;
    int rv = 0;
    if (access("/run/systemd/system", F_OK) != 0)
        rv = err_set(why, ERR_NOT_FOUND, "systemd does not run on this host");
    else if (!units_are_installed())
        rv = err_set(why, ERR_NOT_FOUND, "systemd does not find keelson's units (install them in /usr or /usr/local)");
    else if (elsewhere && hidden_parent(directory) != NULL)
        rv = err_set(why, ERR_BAD_REQUEST, "the units cannot use a directory in %s", hidden_parent(directory));
    else if (elsewhere && !is_same_file("/proc/self/ns/net", "/proc/1/ns/net"))
        rv = err_set(why, ERR_BAD_REQUEST, "this command runs in another network namespace than systemd");
    else if (!is_same_file(directory, KEELSON_STATE_DIR) && !default_is_free())
        rv = err_set(why, ERR_EXISTS, "the units need a link at " KEELSON_STATE_DIR ", which holds other files");
    return rv == 0;
}

int units_link(const struct cluster *c, struct err *reterr)
{
    if (strcmp(c->directory, KEELSON_STATE_DIR) == 0)
        return 0;
    if (!is_same_file(c->directory, KEELSON_STATE_DIR) &&
        ((default_is_free() && remove(KEELSON_STATE_DIR) != 0 && errno != ENOENT) ||
         symlink(c->directory, KEELSON_STATE_DIR) != 0))
        return err_set_errno(reterr, errno, "make " KEELSON_STATE_DIR " a link to %s", c->directory);
    if (access(MOUNT_DROP_IN, F_OK) == 0)
        return 0;
    SCOPED(buf_release) struct buf text = {0};
    buf_append_str(&text, "# Written by keelson. The units wait for the file system of the data directory.\n"
                          "[Unit]\nRequiresMountsFor=");
    for (const char *at = c->directory; *at != '\0'; at++) /* systemd expands %, and removes a backslash */
        buf_printf(&text, *at == '%' || *at == '\\' ? "%1$c%1$c" : "%c", *at);
    buf_append_char(&text, '\n');
    int rv = directories_make_for(MOUNT_DROP_IN, 0755, reterr);
    if (rv == 0)
        rv = file_write_durably(MOUNT_DROP_IN, buf_slice(&text), 0644, reterr);
    return rv;
}

void units_unlink(const struct cluster *c)
{
    if (!c->host.units || strcmp(c->directory, KEELSON_STATE_DIR) == 0)
        return;
    if (unlink(MOUNT_DROP_IN) == 0)
        (void)rmdir(DROP_INS); /* it may have other files */
    if (default_is_free())
        (void)unlink(KEELSON_STATE_DIR); /* this fails for a directory, such as a mount point */
}

/* --- units --- */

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
    SCOPED(buf_release) struct buf all = {0};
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
    return state;
}

/* systemctl does not sync its links, so a power cut could undo the change. It creates their directory with the first
 * link, and removes it with the last. */
static int set_enabled(const char *unit, bool enabled, bool reloads, struct err *reterr)
{
    int rv =
        host_run(reterr, "systemctl", "-q", enabled ? "enable" : "disable", unit, reloads ? NULL : "--no-reload", NULL);
    if (rv == 0 && !path_is_absent(ENABLED_UNITS))
        rv = file_sync(ENABLED_UNITS, reterr);

    return rv == 0 ? file_sync(LOCAL_UNITS, reterr) : rv;
}

/* Does not block: systemd would wait until a process is ready, which the caller checks itself. */
static int start(const char *const *processes, size_t count, bool reloads, struct err *reterr)
{
    char unit[UNIT_SIZE];
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        unit_name(processes[i], unit);
        rv = sandbox_install(processes[i], reterr);
        if (rv == 0)
            rv = set_enabled(unit, true, reloads && i + 1 == count, reterr);
    }

    for (size_t i = 0; rv == 0 && i < count; i++) {
        unit_name(processes[i], unit);
        rv = host_run(reterr, "systemctl", "--no-block", "start", unit, NULL);
    }
    return rv;
}

int units_start(const char *const *processes, size_t count, struct err *reterr)
{
    return start(processes, count, true, reterr);
}

int unit_start_quickly(const char *process, struct err *reterr) { return start(&process, 1, false, reterr); }

int unit_stop(const char *process, struct err *reterr)
{
    char unit[UNIT_SIZE];
    unit_name(process, unit);

    const int rv = host_run(reterr, "systemctl", "stop", unit, NULL);
    if (rv == 0)
        sandbox_remove(process);
    return rv;
}

static int end(const char *process, bool kill, bool reloads, struct err *reterr)
{
    char unit[UNIT_SIZE];
    unit_name(process, unit);
    if (kill) /* it may not be running */
        (void)host_run(NULL, "systemctl", "kill", "--kill-who=main", "--signal=KILL", unit, NULL);
    int rv = unit_stop(process, reterr);
    if (kill) /* otherwise it stays in the list of failed units */
        (void)host_run(NULL, "systemctl", "reset-failed", unit, NULL);
    return rv == 0 ? set_enabled(unit, false, reloads, reterr) : rv;
}

static bool is_enabled(const char *process)
{
    char link[sizeof ENABLED_UNITS + UNIT_SIZE] = ENABLED_UNITS "/";
    unit_name(process, link + sizeof ENABLED_UNITS);
    return !path_is_absent(link);
}

int unit_end(const char *process, bool kill, struct err *reterr)
{
    return end(process, kill, is_enabled(process), reterr);
}

int unit_end_quickly(const char *process, bool kill, struct err *reterr) { return end(process, kill, false, reterr); }

void unit_log(const char *process, unsigned lines, struct buf *out)
{
    char unit[UNIT_SIZE], count[16];
    unit_name(process, unit);
    (void)snprintf(count, sizeof count, "%u", lines);
    (void)host_output(out, NULL, "journalctl", "-q", "--no-pager", "-o", "cat", "-n", count, "-u", unit, NULL);
}
