/* The protocol client.authentication.k8s.io: an ExecCredential goes in through the environment, and one comes out on
 * the standard output; see exec_plugin.h. */
#include "common/base.h"
#include "tools/keelson/caller/exec_plugin.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/encoding/base64.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/text_file.h"

#define GROUP "client.authentication.k8s.io"
#define EXIT_NOT_STARTED 127

struct plugin {
    struct json_doc *d;
    const struct json *settings;
    const char *command;
    bool is_interactive;
    struct buf input, output;
};

static void set_base64(struct json_doc *d, struct json *object, const char *name, struct slice bytes)
{
    SCOPED(buf_release) struct buf text = {0};
    base64_append(&text, bytes);
    if (bytes.size > 0)
        json_set_string(d, object, name, buf_slice(&text));
}

/* --- the input --- */

static int describe_cluster(struct json_doc *d, const struct json *cluster, const char *ca_file, struct json *out,
                            struct err *reterr)
{
    static const char *const members[] = {"server", "tls-server-name", "insecure-skip-tls-verify", "proxy-url",
                                          "disable-compression"};
    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        if (json_get(cluster, members[i]) != NULL)
            json_set(d, out, members[i], json_copy(d, json_get(cluster, members[i])));

    const struct json *config =
        json_get(json_find(json_get(cluster, "extensions"), "name", SLICE(GROUP "/exec")), "extension");
    json_set(d, out, "config", config != NULL ? json_copy(d, config) : json_new_null(d));

    SCOPED(buf_release) struct buf ca = {0};
    const int rv = ca_file != NULL ? text_file_read(ca_file, &ca, reterr) : 0;
    set_base64(d, out, "certificate-authority-data", buf_slice(&ca));
    return rv;
}

static int prepare(struct plugin *p, const struct kubeconfig_context *c, const char *ca_file, struct err *reterr)
{
    const struct slice version = json_string_at(p->settings, "apiVersion"),
                       command = json_string_at(p->settings, "command"),
                       mode = json_string_at(p->settings, "interactiveMode");
    if (command.size == 0 || (!slice_is(version, GROUP "/v1") && !slice_is(version, GROUP "/v1beta1")))
        return err_set(reterr, ERR_BAD_REQUEST, "it needs a command, and the apiVersion " GROUP "/v1 or v1beta1");

    p->command = slice_find(command, '/') < command.size ? config_path(p->d, c->user.file, command) : command.data;
    p->is_interactive = !slice_is(mode, "Never") && isatty(STDIN_FILENO) == 1;
    if (slice_is(mode, "Always") && !p->is_interactive)
        return err_set(reterr, ERR_BAD_REQUEST, "%s needs a terminal as the standard input", p->command);

    struct json *input = json_new_object(p->d);
    json_set_str(p->d, input, "kind", "ExecCredential");
    json_set_string(p->d, input, "apiVersion", version);
    json_set_bool(p->d, json_ensure_object(p->d, input, "spec"), "interactive", p->is_interactive);

    int rv = 0;
    if (json_bool_at(p->settings, "provideClusterInfo", false))
        rv = describe_cluster(p->d, c->cluster.json, ca_file, json_ensure_object(p->d, input, "spec.cluster"), reterr);
    json_print(input, &p->input);
    return rv;
}

/* --- the process --- */

static void become_plugin(const struct plugin *p, int output_fd)
{
    const struct json *arguments = json_get(p->settings, "args");
    char **argv = mem_zalloc((json_size(arguments) + 2) * sizeof *argv);
    argv[0] = mem_strdup(p->command);
    for (struct json_iterator i = json_iterate(arguments); json_next(&i);)
        argv[i.position] = mem_slice_dup(json_string(i.value));

    bool is_ready = dup2(output_fd, STDOUT_FILENO) >= 0;
    if (!p->is_interactive)
        is_ready &= dup2(open("/dev/null", O_RDONLY), STDIN_FILENO) >= 0;
    for (struct json_iterator i = json_iterate(json_get(p->settings, "env")); json_next(&i);)
        is_ready &= setenv(mem_slice_dup(json_string_at(i.value, "name")),
                           mem_slice_dup(json_string_at(i.value, "value")), 1) == 0;

    if (is_ready && setenv("KUBERNETES_EXEC_INFO", p->input.data, 1) == 0)
        execvp(argv[0], argv);
    perror(argv[0]);
    _exit(EXIT_NOT_STARTED);
}

static int execute(struct plugin *p, struct err *reterr)
{
    int ends[2], status = 0;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "pipe");

    const pid_t pid = fork();
    if (pid == 0)
        become_plugin(p, ends[1]);
    int number = pid < 0 ? errno : 0;
    (void)close(ends[1]);

    if (number == 0)
        number = fd_read_all(ends[0], TEXT_FILE_BYTES_MAX, &p->output);
    (void)close(ends[0]);
    if (pid > 0 && waitpid(pid, &status, 0) != pid)
        number = errno;

    if (number != 0)
        return err_set_errno(reterr, number, "run %s", p->command);
    if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_NOT_STARTED)
        return err_set(reterr, ERR_NOT_FOUND, "%s does not start. %.*s", p->command,
                       SLICE_ARGS(json_string_at(p->settings, "installHint")));
    return status == 0 ? 0 : err_set(reterr, ERR_UNAUTHORIZED, "%s has failed", p->command);
}

/* --- the output --- */

static int take_output(struct plugin *p, struct kubeconfig_user *ret, struct err *reterr)
{
    struct json *output = NULL;
    struct err unquoted;
    if (config_file_parse(p->d, buf_slice(&p->output), &output, &unquoted) != 0 ||
        !json_same(json_get(output, "apiVersion"), json_get(p->settings, "apiVersion")))
        return err_set(reterr, ERR_BAD_REQUEST, "%s has printed no ExecCredential of its apiVersion", p->command);

    struct json *user = json_new_object(p->d);
    set_base64(p->d, user, "client-certificate-data", json_string_at(output, "status.clientCertificateData"));
    set_base64(p->d, user, "client-key-data", json_string_at(output, "status.clientKeyData"));
    if (json_string_at(output, "status.token").size > 0)
        json_set_string(p->d, user, "token", json_string_at(output, "status.token"));

    if (json_size(user) == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "%s has printed neither a token nor a certificate", p->command);
    return kubeconfig_user_take(ret, user, "", reterr);
}

int exec_plugin_run(const struct kubeconfig_context *c, const char *ca_file, struct kubeconfig_user *ret,
                    struct err *reterr)
{
    struct plugin p = {.d = json_doc_new(), .settings = json_get(c->user.json, "exec")};
    int rv = prepare(&p, c, ca_file, reterr);
    if (rv == 0)
        rv = execute(&p, reterr);
    if (rv == 0)
        rv = take_output(&p, ret, reterr);

    buf_release(&p.input);
    buf_release(&p.output);
    json_doc_free(p.d);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "user.exec");
}
