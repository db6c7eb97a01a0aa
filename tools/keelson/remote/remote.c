/* Lists the cluster's hosts, and runs commands on them; see remote.h. */
#include "common/base.h"
#include "tools/keelson/remote/remote.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/carried.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"

#define OUTPUT_BYTES_MAX (1024 * 1024)
#define QUOTED_BYTES_MAX 450
#define SSH_FAILED 255

bool remote_has_flags(const struct inventory_access *access)
{
    return access->user != NULL || access->options != NULL || access->directory != NULL;
}

int remote_check(const struct cluster *c, const struct inventory_access *access, struct err *reterr)
{
    if (access->directory != NULL && access->directory[0] != '/')
        return err_set(reterr, ERR_BAD_REQUEST, "--remote-dir %s: must be an absolute path", access->directory);
    if (c->installed && !cluster_has_master(c))
        return err_set(reterr, ERR_BAD_REQUEST, "this host is not a master: run this command on a master");
    return 0;
}

int remote_hosts(const struct cluster *c, bool masters_suffice, struct json_doc *d, struct inventory *ret,
                 struct err *reterr)
{
    struct members_state masters;
    struct json *nodes = NULL;
    int rv = members_fetch(c, &masters, reterr);
    if (rv != 0)
        return rv;
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    rv = a == NULL ? ERR_TLS : api_get(a, "/api/v1/nodes", d, &nodes, reterr);
    if (rv != 0 && masters_suffice) {
        (void)fprintf(stderr,
                      "keelson: cannot list the nodes, so only masters are healed; run this again afterwards\n");
        rv = 0;
    }
    if (rv == 0)
        rv = inventory_of_hosts(c, &masters, json_get(nodes, "items"), d, ret, reterr);
    return rv;
}

/* --- calls --- */

/* ssh joins its arguments into one line for the login shell. */
static const char *quote(struct arena *memory, const char *word)
{
    SCOPED(buf_release) struct buf text = {0};
    unfinished_append(&text, word);

    return word[0] == '\0' ? "''" : arena_strdup(memory, buf_slice(&text));
}

/* sudo's PATH may lack the archive's programs. */
static const char **words_of(const struct remote_call *r, struct arena *memory)
{
    static const char *const shell[] = {"sh", "-c", "PATH=$PATH:/usr/local/bin:" CARRIED_PROGRAMS "; exec \"$@\"",
                                        "sh"};
    struct buf ssh = {0};
    if (!r->host->is_self)
        inventory_ssh(r->access, r->host, &ssh);

    const char **words = arena_alloc(memory, ssh.size * sizeof *words + sizeof shell + sizeof r->argv);
    size_t count = 0;
    for (struct slice rest = buf_slice(&ssh); rest.size > 0;)
        words[count++] = arena_strdup(memory, slice_cut(&rest, '\0'));
    buf_release(&ssh);

    memcpy(words + count, shell, sizeof shell);
    memcpy(words + count + ARRAY_LEN(shell), r->argv, sizeof r->argv);
    for (const char **at = words + count; !r->host->is_self && *at != NULL; at++)
        *at = quote(memory, *at);
    return words;
}

static int open_input(const struct remote_call *r)
{
    if (r->input_file != NULL)
        return open(r->input_file, O_RDONLY | O_CLOEXEC);

    const int fd = memfd_create("input", MFD_CLOEXEC);
    return fd >= 0 && fd_write_all(fd, r->input) == 0 && lseek(fd, 0, SEEK_SET) == 0 ? fd : -1;
}

static _Noreturn void become(const struct remote_call *r)
{
    struct arena memory = {0};
    const char **words = words_of(r, &memory);
    const int input_fd = open_input(r);

    (void)setsid(); /* keeps the terminal's signals away; a new process can always do that */
    if (input_fd >= 0 && dup2(input_fd, 0) >= 0 && dup2(r->output_fd, 1) >= 0 && dup2(r->errors_fd, 2) >= 0)
        (void)execvp(words[0], (char *const *)words);

    (void)dprintf(r->errors_fd, "%s: %s\n", input_fd < 0 ? "open the command's input" : words[0], strerror(errno));
    _exit(1);
}

/* The output goes to files, because ssh's shared connection would keep a pipe open. */
void remote_start(struct remote_call *r)
{
    ASSERT(r->argv[0] != NULL);
    ASSERT(r->argv[REMOTE_WORDS_MAX - 1] == NULL);
    r->pid = -1;
    r->output_fd = memfd_create("output", MFD_CLOEXEC);
    r->errors_fd = memfd_create("errors", MFD_CLOEXEC);
    if (!r->host->is_self && directory_make(SSH_SOCKETS, 0700, &r->failure) != 0)
        return;

    if (r->output_fd >= 0 && r->errors_fd >= 0)
        r->pid = fork();
    if (r->pid == 0)
        become(r);
    if (r->pid < 0)
        (void)err_set_errno(&r->failure, errno, "run %s", r->argv[0]);
}

static void collect(int fd, struct buf *out)
{
    if (fd < 0)
        return;

    if (out != NULL && lseek(fd, 0, SEEK_SET) == 0)
        (void)fd_read_all(fd, OUTPUT_BYTES_MAX, out); /* the file is in memory */
    (void)close(fd);
}

static struct slice without_last_break(struct slice text)
{
    while (text.size > 0 && strchr("\r\n", text.data[text.size - 1]) != NULL)
        text.size--;
    return text;
}

static int describe_exit(const struct remote_call *r, int status, struct slice errors, struct err *reterr)
{
    const bool is_lost = !r->host->is_self && (WIFSIGNALED(status) || WEXITSTATUS(status) == SSH_FAILED);
    const int code = is_lost ? ERR_CONNECT : ERR_IO;

    errors = slice_from(errors, errors.size - MIN(errors.size, (size_t)QUOTED_BYTES_MAX));
    if (errors.size > 0)
        return err_set(reterr, code, "%.*s", SLICE_ARGS(errors));
    if (is_lost)
        return err_set(reterr, code, "the connection was lost");
    if (WIFSIGNALED(status))
        return err_set(reterr, code, "the command was killed by signal %d", WTERMSIG(status));
    return err_set(reterr, code, "the command exited with %d", WEXITSTATUS(status));
}

int remote_wait(struct remote_call *r, struct err *reterr)
{
    SCOPED(buf_release) struct buf errors = {0};
    int status = 0, rv = 0;
    if (r->pid < 0)
        rv = err_set(reterr, r->failure.code, "%s", r->failure.message);
    else if (TEMP_FAILURE_RETRY(waitpid(r->pid, &status, 0)) < 0)
        rv = err_set_errno(reterr, errno, "wait for %s", r->argv[0]);

    r->exit_code = WEXITSTATUS(status);
    collect(r->output_fd, r->output);
    collect(r->errors_fd, &errors);
    if (rv == 0 && status != 0)
        rv = describe_exit(r, status, without_last_break(buf_slice(&errors)), reterr);

    return rv;
}

int remote_run(struct remote_call r, struct err *reterr)
{
    remote_start(&r);
    return remote_wait(&r, reterr);
}

int remote_reach(const struct inventory_access *access, const struct inventory_host *h, struct err *reterr)
{
    SCOPED(buf_release) struct buf output = {0};
    struct err why;
    int rv = remote_run((struct remote_call){access, h, {"id", "-u"}, .output = &output}, &why);
    if (rv == 0 && !slice_is(remote_last_line(&output), "0"))
        rv = err_set(&why, ERR_PERMISSION, "the user's ID is %.*s", SLICE_ARGS(remote_last_line(&output)));

    if (rv == 0)
        return 0;
    return err_set(reterr, ERR_CONNECT,
                   "cannot run commands as root on %s (%s): %.250s\nThis host must know its host key, and log in there "
                   "without a prompt. See --ssh-user and --ssh-options.",
                   h->name, h->address, why.message);
}

struct slice remote_last_line(const struct buf *output)
{
    struct slice line = SLICE("");
    for (struct slice rest = without_last_break(buf_slice(output)); rest.size > 0;)
        line = slice_cut(&rest, '\n');
    return line;
}
