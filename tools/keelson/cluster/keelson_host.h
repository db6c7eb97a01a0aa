/* What `keelson` does to this machine: it runs programs, and manages the networks, cgroups and processes of a
 * cluster. The commands and the installer call it. Every function blocks. */
#ifndef TOOLS_KEELSON_HOST_H
#define TOOLS_KEELSON_HOST_H

#include "tools/keelson/process/clock.h"
#include "tools/keelson/settings/plan.h"

enum process_state { PROCESS_STOPPED, PROCESS_RUNNING, PROCESS_DIED };

/* --- keelson_host.c --- */

/* Runs a program and waits for it. The arguments end with NULL. ERR_IO quotes the program's output. */
int host_run(struct err *reterr, const char *program, ...);
int host_output(struct buf *out, struct err *reterr, const char *program, ...);
int host_run_argv(struct buf *out, struct err *reterr, char *const *argv); /* `out` may be NULL */
void host_netproxy_clean_up(const struct cluster *c); /* removes its rules, routes and tunnels from this host */
int random_bytes(void *ret, size_t size, struct err *reterr);

void loopback_raise(void); /* the interface is down in a new network namespace */
int network_make(const struct cluster *c, struct err *reterr);
void network_remove(const struct cluster *c);
const char *cgroups_hierarchy(void); /* the directory in which a cluster's cgroup is created */
void cgroups_remove(const struct cluster *c);
/* Appends one line for each process, device, cgroup or mount of the cluster that still exists. */
void leftovers(const struct cluster *c, struct buf *out);

int process_start(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr);
enum process_state process_state(const struct cluster *c, const struct member *m, const char *process, int *ret_pid);
/* True if the process was started from a file other than `program`, or from one that has been replaced. */
bool process_is_old(int pid, const char *program);
/* Stops one process of a member, as `keelson stop` would. */
int process_end(const struct cluster *c, const struct member *m, const char *process, struct err *reterr);
/* The caller holds the cluster's lock. If it dies meanwhile, the supervisor starts the process. */
int process_restart(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr);
void process_forget(const struct cluster *c, const struct member *m, const char *process);
/* The number of automatic restarts since the cluster was created. restarts_add counts one more and returns the sum. */
unsigned restarts_of(const struct cluster *c, const struct member *m, const char *process);
unsigned restarts_add(const struct cluster *c, const struct member *m, const char *process);

bool member_is(const struct cluster *c, const struct member *m, enum process_state state); /* all its processes */
/* Starts the member's processes that are not running. */
int member_start(const struct cluster *c, const struct member *m, struct err *reterr);
int member_start_one(const struct cluster *c, const struct member *m, const char *process, struct err *reterr);
int members_start(const struct cluster *c, const struct member *const *members, size_t count, struct err *reterr);
/* Stops the member's processes, and its containers too if `all`. Waits up to 10 s and then sends SIGKILL. ERR_TIMEOUT
 * names a member whose processes do not exit. */
int member_end(const struct cluster *c, const struct member *m, int signal, bool all, struct err *reterr);
/* Asks each HAProxy of a user (-1: any) to exit once its requests are complete. */
void haproxies_end(const struct cluster *c, const struct member *m, long uid);

char *process_log_path(const struct cluster *c, const struct member *m, const char *process); /* without systemd */
/* Returns the directory of the logs, or the command that shows them, for messages. */
const char *log_location(const struct cluster *c, char *text, size_t size);
void log_tail(const struct cluster *c, const struct member *m, const char *process, unsigned lines, struct buf *out);

/* --- static.c: masters as static pods --- */

/* Writes a master's manifests and creates its directories. */
int static_write(const struct cluster *c, const struct member *m, struct err *reterr);
/* Labels the masters' Nodes with the control-plane role, which a node may not set itself. */
int static_label(const struct cluster *c, struct err *reterr);
int static_possible(const struct cluster *c, struct err *reterr);

/* --- units.c: the processes of an installed host as systemd units --- */

/* True if systemd can run the processes of a host in `directory`. Otherwise `why` gives the reason. */
bool units_possible(const char *directory, struct err *why);
/* The units know only KEELSON_STATE_DIR, so for another directory that becomes a link. */
int units_link(const struct cluster *c, struct err *reterr);
void units_unlink(const struct cluster *c); /* the link stays while the directory has volumes or backups */
enum process_state unit_state(const char *process, int *ret_pid, unsigned *ret_restarts); /* outputs may be NULL */
int units_start(const char *const *processes, size_t count, struct err *reterr); /* with one reload of systemd */
int unit_stop(const char *process, struct err *reterr); /* unlike unit_end, only until the next boot */
int unit_end(const char *process, bool kill, struct err *reterr);
/* During an outage: these two leave the reload of systemd, which takes most of the time, to a later call. */
int unit_start_quickly(const char *process, struct err *reterr);
int unit_end_quickly(const char *process, bool kill, struct err *reterr);
void unit_log(const char *process, unsigned lines, struct buf *out);

#endif
