/* Runs the steps of one image pull; see image_pull.h. */
#include "common/base.h"
#include "nodeagent/image/image_pull.h"

#include <stdio.h>

#include "common/transition.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/registry_files.h"

#define LAYERS_CHECK_MS 50

static void attempt_start(struct image_pull *p);

static void on_finished(struct deferred *d)
{
    struct image_pull *p = container_of(d, struct image_pull, deferred);
    SCOPED_DOC struct json_doc *doc = p->doc; /* `done` may free the pull */
    buf_release(&p->job);
    buf_release(&p->query.keyring);
    if (p->err.code < 0)
        credential_query_explain(&p->query, &p->err);
    p->done(p, p->err.code);
}

/* Some codes mean an invalid name or an absent image to the caller, so no step's own code is passed on. */
static void finish(struct image_pull *p, int status)
{
    if (p->canceled)
        (void)err_set(&p->err, ERR_CANCELED, "the pull of image \"%s\" was canceled", p->ref->name);
    else if (status < 0)
        (void)err_wrap(&p->err, status == ERR_TIMEOUT ? status : ERR_UNAVAILABLE, "failed to pull image \"%s\"",
                       p->ref->name);
    else
        p->err = (struct err){0};

    ASSERT(p->state != IMAGE_PULL_OVER);
    p->state = IMAGE_PULL_OVER;
    loop_timer_stop(&p->env->loop, &p->layers_timer);
    loop_defer(&p->env->loop, &p->deferred);
}

/* The latest failure comes first, because the message may be cut. Those of the mirrors follow. */
static void failure_add(struct image_pull *p, const struct err *why)
{
    const struct err earlier = p->err;
    if (strstr(earlier.message, why->message) == NULL)
        (void)err_set(&p->err, ERR_UNAVAILABLE, "%s%s%s", why->message, earlier.code < 0 ? "; " : "", earlier.message);
}

static void source_next(struct image_pull *p, const struct err *why)
{
    if (p->canceled || p->source->next == NULL) {
        finish(p, why->code);
        return;
    }

    log_warn(p->env->log, "cannot pull from a mirror; trying the next source", "image=%s why=\"%s\"", p->ref->name,
             why->message);
    p->source = p->source->next;
    p->login_index = 0;
    attempt_start(p);
}

/* --- the pull's process --- */

/* The program ends with the agent, so that it does not race with the next one. `resolved` may be NULL. */
static void step_run(struct image_pull *p, const struct json *resolved,
                     void (*done)(struct proc_run *run, int status, const struct proc_exit *exit))
{
    struct json *job = json_new_object(p->doc);
    json_set_str(p->doc, job, "image", p->source->ref.canonical);
    json_set_bool(p->doc, job, "insecure", p->insecure || p->source->insecure);
    json_set_bool(p->doc, job, "plainHttp", p->source->is_plain);
    json_set_bool(p->doc, job, "isLast", p->source->next == NULL);
    json_set_str(p->doc, job, "layout", p->layout);
    json_set_int(p->doc, job, "stallMs", p->stall_ms);
    json_set_str(p->doc, job, "architecture", p->architecture);
    json_set_str(p->doc, job, "knownDigest", p->known_digest);
    if (p->login_index < json_size(p->logins))
        json_set(p->doc, job, "login", json_copy(p->doc, json_element(p->logins, p->login_index)));
    if (resolved != NULL)
        json_set(p->doc, job, "resolved", json_copy(p->doc, resolved));
    buf_reset(&p->job);
    json_print(job, &p->job);

    const char *argv[ARRAY_LEN(p->argv)] = {HOST_RUNNING_PROGRAM, "with-agent", p->program, "pull"};
    memcpy(p->argv, argv, sizeof argv);
    p->run =
        (struct proc_run){.argv = p->argv, .input = buf_slice(&p->job), .stdout_fd = -1, .stderr_fd = -1, .done = done};
    proc_run(&p->env->proc, &p->run);
}

/* `*ret` stays NULL if the program did not get as far as a result. */
static int result_read(struct image_pull *p, int status, const struct proc_exit *exit, struct json **ret,
                       struct err *reterr)
{
    SCOPED(buf_release) struct buf output = p->run.output;
    SCOPED(buf_release) struct buf errors = p->run.errors;
    struct slice rest = buf_slice(&errors);
    const struct slice line = slice_cut(&rest, '\n');
    if (p->canceled)
        return err_set(reterr, ERR_CANCELED, "canceled");
    if (status < 0)
        return err_set(reterr, ERR_IO, "%s", p->run.err.message);
    if (json_parse(p->doc, buf_slice(&output), ret, NULL) < 0)
        return err_set(reterr, ERR_IO, IMAGE_PULL_PROGRAM " ended with code %d and signal %d: %.*s", exit->code,
                       exit->signal, SLICE_ARGS(line));

    const int code = (int)json_int_at(*ret, "code", 0);
    return code == 0 ? 0 : err_set(reterr, code, "%s", json_string_at(*ret, "error").data);
}

/* --- FETCH --- */

static void layers_report(struct image_pull *p, void (*report)(struct image_pull *p, const char *layer))
{
    for (struct json_iterator at = json_iterate(p->blobs); json_next(&at);)
        if (at.position > 1) /* the first is the configuration */
            report(p, image_layout_digest(at.value).data + strlen("sha256:"));
}

static void on_layers_check(struct timer *t)
{
    struct image_pull *p = container_of(t, struct image_pull, layers_timer);
    layers_report(p, p->on_layer);
    loop_timer_start(&p->env->loop, t, LAYERS_CHECK_MS);
}

/* A mirror may have a manifest without its blobs. */
static void on_fetched(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_pull *p = container_of(run, struct image_pull, run);
    struct json *result = NULL;
    struct err why;
    const int rv = result_read(p, status, exit, &result, &why);
    if (rv < 0)
        failure_add(p, &why);
    if (rv == 0 || rv == ERR_NO_SPACE || p->canceled || p->source->next == NULL) {
        finish(p, rv);
        return;
    }

    layers_report(p, p->on_layer); /* while `proofs` are those of this source */
    loop_timer_stop(&p->env->loop, &p->layers_timer);
    p->abandoned_fetches++;
    source_next(p, &why);
}

static void fetch(struct image_pull *p, const struct json *resolved)
{
    TRANSITION(p->state, FROM(IMAGE_PULL_RESOLVE), IMAGE_PULL_FETCH);
    p->blobs = json_get(resolved, "blobs");
    layers_report(p, p->on_needed);
    loop_timer_start(&p->env->loop, &p->layers_timer, LAYERS_CHECK_MS);
    step_run(p, resolved, on_fetched);
}

/* --- RESOLVE --- */

static void on_resolved(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_pull *p = container_of(run, struct image_pull, run);
    struct json *result = NULL;
    struct err why;
    if (result_read(p, status, exit, &result, &why) < 0) {
        failure_add(p, &why);
        if (why.code != ERR_TIMEOUT && json_bool_at(result, "responded", false) &&
            ++p->login_index < json_size(p->logins))
            attempt_start(p);
        else
            source_next(p, &why);
        return;
    }

    (void)snprintf(p->digest, sizeof p->digest, "%s", json_string_at(result, "digest").data);
    p->entry = json_get(result, "entry");
    p->unchanged = p->entry == NULL;
    if (p->unchanged)
        finish(p, 0);
    else
        fetch(p, result);
}

static void attempt_start(struct image_pull *p)
{
    const struct image_ref *ref = &p->source->ref;
    p->state = IMAGE_PULL_RESOLVE;
    if (p->login_index == 0) /* a mirror gets only those for its own name */
        p->logins = registry_files_logins(p->doc, &p->query, ref, &p->rules);
    p->proofs =
        credentials_proofs_of(p->doc, buf_slice(&p->query.keyring), ref, json_element(p->logins, p->login_index));
    step_run(p, NULL, on_resolved);
}

static void on_provided(struct credential_query *q)
{
    struct image_pull *p = container_of(q, struct image_pull, query);
    SCOPED_TEXT char *blobs = mem_printf("%s/blobs/sha256", p->layout);
    int rv = p->canceled ? ERR_CANCELED : registry_files_rules(p->registries_conf, &p->rules, &p->err);
    if (rv == 0)
        rv = registry_rules_sources(&p->rules, p->ref, &p->source, &p->err);
    if (rv == 0)
        rv = host_mkdirs(blobs, 0700, &p->err);

    if (rv < 0)
        finish(p, rv);
    else
        attempt_start(p);
}

void image_pull_start(struct image_pull *p)
{
    p->rules.doc = p->doc = json_doc_new();
    timer_init(&p->layers_timer, on_layers_check);
    deferred_init(&p->deferred, on_finished);
    p->state = IMAGE_PULL_PROVIDERS;
    p->query = (struct credential_query){.env = p->env, .providers = p->providers, .ref = *p->ref, .done = on_provided};
    buf_append_slice(&p->query.keyring, p->credentials);
    credential_query_start(&p->query);
}

void image_pull_cancel(struct image_pull *p)
{
    p->canceled = true;
    if (p->state == IMAGE_PULL_PROVIDERS)
        credential_query_cancel(&p->query);
    else if (p->state != IMAGE_PULL_OVER)
        proc_run_kill(&p->env->proc, &p->run);
}
