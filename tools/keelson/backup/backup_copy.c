/* Runs the backup command, and is the task that passes the periodic backups to it; see backup.h. */
#include "common/base.h"
#include "tools/keelson/backup/backup.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/state/files.h"

/* Each file has one writer, because the two tasks run side by side. */
#define WANTED_FILE "pids/backup-wanted"   /* JSON: the newest periodic backup's `file`, and `since` when one waits */
#define SENT_FILE "pids/backup-sent"       /* the path of the last backup that the command has copied */
#define FAILURE_FILE "pids/backup-failure" /* the command's error, until it succeeds */

#define VARIABLE "KEELSON_BACKUP_SCRIPT"

/* The command may have a password. Every user can read a process's arguments, and an error is published in the API. So
 * the shell gets the command in its environment, and the error repeats only the output. */
static int run_privately(const char *script, const char *path, struct err *reterr)
{
    if (setenv(VARIABLE, script, 1) != 0)
        return err_set_errno(reterr, errno, "prepare the backup command");

    struct err why;
    const int rv =
        host_run(&why, "sh", "-c", "eval \"unset " VARIABLE "; $" VARIABLE "\"", "backup-command", path, NULL);
    (void)unsetenv(VARIABLE); /* the name is valid */
    if (rv == 0)
        return 0;

    const char *output = strstr(why.message, " failed: ");
    return err_set(reterr, rv, "the backup command failed: %s",
                   output != NULL ? output + strlen(" failed: ") : why.message);
}

/* The file name is passed as the shell's first parameter, so that it stays one word whatever it contains. */
int backup_command_run(const struct cluster *c, const char *path, struct err *reterr)
{
    SCOPED(buf_release) struct buf script = {0};
    struct slice rest = slice_str(c->backup_command);
    for (const char *at; rest.size > 0; rest = slice_from(rest, (size_t)(at - rest.data) + 2)) {
        at = memmem(rest.data, rest.size, "{}", 2);
        if (at == NULL)
            break;
        buf_printf(&script, "%.*s\"$1\"", (int)(at - rest.data), rest.data);
    }
    buf_append_slice(&script, rest);

    task_step(file_stamp(path).size, "the backup command for %s", strrchr(path, '/') + 1);
    return run_privately(script.data, path, reterr);
}

/* --- the backup that waits --- */

static bool is_copied(const struct cluster *c)
{
    return cluster_has_master(c) && c->backup_command[0] != '\0' && !c->host.trial;
}

/* NULL: none waits. A newer backup takes the place of one that is not copied yet, and inherits its age. */
static const struct json *unsent(const struct cluster *c, struct json_doc *d)
{
    const struct json *wanted = is_copied(c) ? state_read_json(c, WANTED_FILE, d) : NULL;
    return wanted == NULL || state_holds(c, SENT_FILE, json_string_at(wanted, "file")) ? NULL : wanted;
}

int backup_copy_mark(const struct cluster *c, const char *path, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *wanted = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    json_set_str(d, wanted, "file", path);
    json_set_int(d, wanted, "since", json_int_at(unsent(c, d), "since", time(NULL)));
    json_print(wanted, &text);

    const bool is_marked = slice_is(json_string_at(state_read_json(c, WANTED_FILE, d), "file"), path);
    return is_copied(c) && !is_marked ? state_write(c, WANTED_FILE, buf_slice(&text), reterr) : 0;
}

static bool has_unsent(const struct cluster *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return unsent(c, d) != NULL;
}

void backup_copy_describe(const struct cluster *c, struct buf *out)
{
    if (c->backup_command[0] != '\0' && c->host.trial)
        buf_append_str(out, "a trial runs no backup command");
    else if (has_unsent(c) && !state_read(c, FAILURE_FILE, out))
        buf_append_str(out, "the backup command runs");
}

/* --- the task --- */

int64_t backup_copy_due_s(const struct cluster *c) { return has_unsent(c) ? time(NULL) + 1 : 0; }

/* Over a slow link, each backup may be taken while the previous one is still being copied. */
static int64_t last_copy_s(const struct cluster *c)
{
    struct stat sent;
    SCOPED_TEXT char *path = mem_printf("%s/" SENT_FILE, c->directory);
    return stat(path, &sent) == 0 ? sent.st_mtime : 0;
}

/* A backup whose file is gone is replaced by a new one. */
static int send_backup(const struct cluster *c, const struct json *wanted, struct err *reterr)
{
    const struct slice path = json_string_at(wanted, "file");
    task_waits_since(MAX(json_int_at(wanted, "since", 0), last_copy_s(c)));
    const int rv = path.size == 0 || path_is_absent(path.data) ? 0 : backup_command_run(c, path.data, reterr);
    return rv == 0 ? state_write(c, SENT_FILE, path, reterr) : rv;
}

int backup_copy_run(const struct cluster *c, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    const struct json *wanted = unsent(c, d);
    const int rv = wanted == NULL ? 0 : send_backup(c, wanted, reterr);
    json_doc_free(d);

    if (rv == 0) {
        task_waits_since(0);
        state_remove(c, FAILURE_FILE);
    } else {
        (void)state_write(c, FAILURE_FILE, slice_str(reterr->message), NULL); /* the log has the error too */
    }

    backup_note_copy(c);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "copy a backup");
}
