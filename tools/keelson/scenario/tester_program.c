/* The program under test: local replicas behind the proxy, which are restarted like containers, or pods. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <glob.h>
#include <signal.h>
#include <unistd.h>

#include "common/crypto/pki.h"
#include "common/crypto/tls.h"
#include "common/kube/path.h"
#include "tools/keelson/scenario/reader.h"
#include "tools/keelson/state/files.h"

#define RESTART_MS 200
#define EXITS_MAX 5
#define GENERATIONS_MAX 8

/* --- credentials, which are worth nothing outside of this run's proxy --- */

static const char *credential(struct tester *t, const char *name, const char *suffix)
{
    return scenario_printf(t->doc, "%s/proxy/%s.%s", t->directory, name, suffix);
}

static int issue(struct tester *t, const char *name, bool is_server, struct err *reterr)
{
    static const char *const addresses[] = {"127.0.0.1", NULL};
    const struct pki_request request = {.ca_certificate_file = credential(t, "ca", "crt"),
                                        .ca_key_file = credential(t, "ca", "key"),
                                        .common_name = name,
                                        .addresses = is_server ? addresses : NULL,
                                        .server = is_server,
                                        .client = !is_server,
                                        .now_s = clock_wall_ms(&t->env->clock) / 1000,
                                        .days = 30,
                                        .certificate_file = credential(t, name, "crt"),
                                        .key_file = credential(t, name, "key")};
    return pki_issue(&request, reterr);
}

static int open_proxy(struct tester *t, struct err *reterr)
{
    const struct tls_options tls = {.certificate_file = credential(t, "proxy", "crt"),
                                    .key_file = credential(t, "proxy", "key"),
                                    .ca_file = credential(t, "ca", "crt"),
                                    .http2 = TLS_HTTP2};
    int rv = directory_make(tester_path(t, "proxy"), 0700, reterr);
    if (rv == 0)
        rv = pki_make_ca("keelson-scenario", clock_wall_ms(&t->env->clock) / 1000, 30, tls.ca_file,
                         credential(t, "ca", "key"), reterr);
    if (rv == 0)
        rv = issue(t, "proxy", true, reterr);
    if (rv == 0)
        rv = tls_new(&tls, &t->proxy_tls, reterr);
    if (rv != 0)
        return rv;

    const struct fault_proxy_options options = {.upstream = t->endpoint,
                                                .upstream_tls = t->admin,
                                                .tls = t->proxy_tls,
                                                .client_count = t->scenario->replicas,
                                                .hooks = &injection_hooks,
                                                .owner = t};
    return fault_proxy_new(t->uv, &options, &t->proxy, reterr);
}

/* It is JSON, so that a program without a YAML library can read it too. */
static int write_kubeconfig(struct tester *t, const char *user, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {};
    buf_printf(&text,
               "{\"apiVersion\":\"v1\",\"kind\":\"Config\",\"current-context\":\"keelson\",\"contexts\":[{\"name\":"
               "\"keelson\",\"context\":{\"cluster\":\"keelson\",\"user\":\"%s\",\"namespace\":\"%s\"}}],\"clusters\":"
               "[{\"name\":\"keelson\",\"cluster\":{\"server\":\"https://127.0.0.1:%d\",\"certificate-authority\":",
               user, scenario_namespace(t->scenario), fault_proxy_port(t->proxy));
    json_print_string(slice_str(credential(t, "ca", "crt")), &text);

    buf_printf(&text, "}}],\"users\":[{\"name\":\"%s\",\"user\":{\"client-certificate\":", user);
    json_print_string(slice_str(credential(t, user, "crt")), &text);
    buf_append_str(&text, ",\"client-key\":");
    json_print_string(slice_str(credential(t, user, "key")), &text);
    buf_append_str(&text, "}}]}\n");
    return file_write(credential(t, user, "kubeconfig"), buf_slice(&text), 0600, reterr);
}

/* --- replicas --- */

static bool start_replicas(struct tester *t)
{
    struct err why;
    if (open_proxy(t, &why) != 0)
        return tester_give_up(t, 0, "cannot start the proxy: %s", why.message);

    for (unsigned i = 0; i < t->scenario->replicas; i++) {
        struct tester_replica *r = &t->replicas[i];
        const char *user = scenario_printf(t->doc, FAULT_PROXY_USER_PREFIX "%u", i + 1);
        if (issue(t, user, false, &why) != 0 || write_kubeconfig(t, user, &why) != 0)
            return tester_give_up(t, 0, "%s", why.message);
        if ((r->log = tester_open_log(t, scenario_printf(t->doc, "%s.log", user))) < 0)
            return false;
        r->variable = scenario_printf(t->doc, "KUBECONFIG=%s", credential(t, user, "kubeconfig"));
    }

    program_tick(t);
    return true;
}

static void see_exit(struct tester *t, unsigned index)
{
    struct tester_replica *r = &t->replicas[index];
    r->has_ended = true;
    t->leader = t->leader == (int)index ? TESTER_NOBODY : t->leader;
    if (r->is_killed)
        return;

    tester_note(t, "program", tester_now(t), "program-%u exits with %d", index + 1, r->process.code);
    r->may_start_ms = tester_now(t) + (RESTART_MS << MIN(r->exits, 3u));
    r->exits++;

    const bool is_broken = r->starts == 1 && !r->has_asked;
    if (is_broken || (r->exits >= EXITS_MAX && injections_are_idle(t)))
        (void)tester_conclude(t, t->order->faults.count == 0 || is_broken ? "undecided" : "failed", "exit",
                              t->scenario->program_line, "the program has exited with %d %s%s", r->process.code,
                              is_broken ? "before its first request" : "again and again", tester_log_tail(t, r->log));
}

void program_tick(struct tester *t)
{
    for (unsigned i = 0; i < t->scenario->replicas; i++) {
        struct tester_replica *r = &t->replicas[i];
        if (r->variable == NULL || r->process.is_running)
            continue;
        if (r->starts > 0 && !r->has_ended)
            see_exit(t, i);
        if (tester_has_result(t) || tester_now(t) < r->may_start_ms || (injections_down(t) & 1u << i) != 0)
            continue;

        r->starts++;
        r->has_asked = r->is_killed = r->has_ended = false;
        tester_note(t, "program", tester_now(t), "program-%u starts", i + 1);
        tester_spawn_command(t, &r->process, r->variable, t->scenario->command, r->log, 0);
    }
}

void program_kill(struct tester *t, unsigned replicas)
{
    for (unsigned i = 0; i < t->scenario->replicas; i++) {
        if ((replicas & 1u << i) == 0)
            continue;

        t->replicas[i].is_killed = true;
        t->leader = t->leader == (int)i ? TESTER_NOBODY : t->leader;
        tester_signal(&t->replicas[i].process, SIGKILL);
    }
}

bool program_is_up(struct tester *t)
{
    for (unsigned i = 0; i < t->scenario->replicas; i++)
        if (!t->replicas[i].process.is_running || !t->replicas[i].has_asked || t->replicas[i].is_killed)
            return false;
    return !t->scenario->elects_leader || t->leader != TESTER_NOBODY;
}

static bool is_runnable(struct slice pid, unsigned generation);

/* A thread that has just ended has no files, and is not runnable. */
static bool is_thread_runnable(const char *directory, unsigned generation)
{
    SCOPED(buf_release) struct buf stat = {}, children = {};
    SCOPED_TEXT char *stat_path = mem_printf("%s/stat", directory),
                     *children_path = mem_printf("%s/children", directory);
    const char *name_end = text_file_read(stat_path, &stat, NULL) == 0 ? strrchr(stat.data, ')') : NULL;
    if (name_end != NULL && slice_has_prefix(slice_str(name_end), SLICE(") R")))
        return true;

    (void)text_file_read(children_path, &children, NULL);
    for (struct slice rest = buf_slice(&children); rest.size > 0 && generation < GENERATIONS_MAX;)
        if (is_runnable(slice_cut(&rest, ' '), generation + 1))
            return true;
    return false;
}

static bool is_runnable(struct slice pid, unsigned generation)
{
    SCOPED_TEXT char *pattern = mem_printf("/proc/%.*s/task/*", SLICE_ARGS(pid));
    SCOPED(globfree) glob_t threads = {};
    (void)glob(pattern, GLOB_NOSORT, NULL, &threads);

    for (size_t i = 0; i < threads.gl_pathc; i++)
        if (is_thread_runnable(threads.gl_pathv[i], generation))
            return true;
    return false;
}

/* On a busy machine, silence alone does not show that the program has nothing to do. */
bool program_is_busy(const struct tester *t)
{
    if (t->proxy != NULL && fault_proxy_is_busy(t->proxy))
        return true;

    for (unsigned i = 0; i < t->scenario->replicas; i++) {
        char room[DECIMAL_TEXT_SIZE];
        const struct tester_process *p = &t->replicas[i].process;
        if (p->is_running && is_runnable(decimal_text(p->run.pid, room), 0))
            return true;
    }
    return false;
}

/* --- pods --- */

static const struct json *list_pods(struct tester *t, struct json_doc *d, struct err *reterr)
{
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%s/pods?labelSelector=%s", scenario_namespace(t->scenario), t->scenario->pods);
    struct json *list = NULL;
    return api_get(t->api, path, d, &list, reterr) == 0 ? json_get(list, "items") : NULL;
}

static bool await_pods(struct tester *t)
{
    const uint64_t deadline_ms = tester_now(t) + t->scenario->timeout_ms;
    do {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct err why = {};
        const struct json *pods = list_pods(t, d, &why);
        size_t ready = 0;
        for (struct json_iterator i = json_iterate(pods); json_next(&i);)
            ready += slice_is(json_string_at(condition_of(i.value, "Ready"), "status"), "True");

        if (why.code != 0)
            return tester_give_up(t, t->scenario->program_line, "cannot list the pods: %s", why.message);
        if (ready > 0 && ready == json_size(pods))
            return true;
        if (tester_now(t) >= deadline_ms)
            return tester_give_up(t, t->scenario->program_line,
                                  "%zu pods in the namespace %s match %s, and %zu are ready", json_size(pods),
                                  scenario_namespace(t->scenario), t->scenario->pods, ready);
    } while (tester_pause(t, RESTART_MS));
    return false;
}

/* A container without a log, or on a node that is gone, must not change the result. */
static void save_container_log(struct tester *t, const char *pod, const char *container, bool is_previous)
{
    SCOPED(buf_release) struct buf text = {};
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%s/pods/%s/log?container=%s&previous=%s&tailLines=5000",
                                       scenario_namespace(t->scenario), pod, container, is_previous ? "true" : "false");
    const char *name = scenario_printf(t->doc, "pod-%s.%s%s.log", pod, container, is_previous ? ".previous" : "");
    struct err why;
    if (api_text(t->api, path, &text, &why) == 200)
        (void)file_write(tester_path(t, name), buf_slice(&text), 0600, NULL);
}

void program_save_logs(struct tester *t)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct err why;
    for (struct json_iterator pod = json_iterate(list_pods(t, d, &why)); json_next(&pod);)
        for (struct json_iterator i = json_iterate(json_at(pod.value, "status.containerStatuses")); json_next(&i);) {
            const char *name = json_string_at(pod.value, "metadata.name").data;
            save_container_log(t, name, json_string_at(i.value, "name").data, false);
            if (json_int_at(i.value, "restartCount", 0) > 0)
                save_container_log(t, name, json_string_at(i.value, "name").data, true);
        }
}

/* --- either --- */

bool program_start(struct tester *t)
{
    if (t->scenario->pods != NULL)
        return await_pods(t);
    return t->scenario->command == NULL || start_replicas(t);
}

static void on_proxy_closed(void *t) { ((struct tester *)t)->proxy = NULL; }

void program_stop(struct tester *t)
{
    for (unsigned i = 0; i < t->scenario->replicas; i++) {
        t->replicas[i].variable = NULL;
        program_kill(t, 1u << i);
        tester_reap(&t->replicas[i].process);
        if (t->replicas[i].log > 0)
            (void)close(t->replicas[i].log);
    }

    if (t->proxy != NULL)
        fault_proxy_close(t->proxy, on_proxy_closed, t);
    while (t->proxy != NULL)
        (void)tester_pause(t, 1);
    tls_unref(t->proxy_tls);
    directory_remove(tester_path(t, "proxy"));
}
