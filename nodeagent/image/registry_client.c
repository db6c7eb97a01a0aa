/* Runs curl for the requests to a registry; see registry_client.h. */
#include "common/base.h"
#include "nodeagent/image/registry_client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/http/http_route.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/registry_files.h"
#include "nodeagent/image/registry_http.h"

#define LOGIN_TIMEOUT_MS 60000
#define RETRIES_MAX 3 /* without a new byte */
#define PAUSE_MS 250U /* doubles with each of those */
#define RETRY_AFTER_MAX_S 30U
#define ERROR_BYTES_MAX 4096
#define ACCEPT                                                                                                         \
    "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "                            \
    "application/vnd.docker.distribution.manifest.list.v2+json, "                                                      \
    "application/vnd.docker.distribution.manifest.v2+json, application/vnd.docker.distribution.manifest.v1+prettyjws"

enum { CURL_HTTP_ERROR = 22, CURL_WRITE_ERROR = 23, CURL_NO_RANGES = 33, CURL_NO_TLS = 35, CURL_UNTRUSTED = 60 };

static void request_send(struct registry_request *r);
static void log_in(struct registry_request *r);
static void step_run(struct registry_request *r, enum registry_step step);

/* --- the client --- */

static const char *host_of(const struct registry_client *c)
{
    return strcmp(c->ref->registry, "docker.io") == 0 ? "registry-1.docker.io" : c->ref->registry;
}

static const char *path_of(const struct registry_client *c)
{
    return c->ref->repository + strlen(c->ref->registry) + 1;
}

static int file_option(struct registry_client *c, const char *name, struct slice content, struct err *reterr)
{
    char path[64];
    if (content.size == 0)
        return 0;

    ASSERT(c->file_count < ARRAY_LEN(c->files));
    const int rv = host_secret_file(content, path, &c->files[c->file_count++], reterr);
    registry_http_option(&c->options, name, "", slice_str(path));
    return rv;
}

/* curl knows neither ports nor "*." in no_proxy, and its older releases know no CIDRs. */
static void proxy_exceptions_add(struct registry_client *c, const struct http_target *registry)
{
    struct slice rest = slice_str(getenv(getenv("NO_PROXY") != NULL ? "NO_PROXY" : "no_proxy"));
    struct buf list = {0};
    bool has_all = false;
    buf_printf(&list, "localhost,127.0.0.1,%s", http_route_is_direct(registry, rest) ? registry->host : "::1");
    while (rest.size > 0) {
        const struct slice entry = slice_trim(slice_cut(&rest, ','));
        has_all |= slice_is(entry, "*");
        buf_append_char(&list, ',');
        buf_append_slice(&list, slice_from(entry, slice_has_prefix(entry, SLICE("*."))));
    }
    registry_http_option(&c->options, "noproxy", "", has_all ? SLICE("*") : buf_slice(&list));
    buf_release(&list);
}

int registry_client_init(struct registry_client *c, struct err *reterr)
{
    struct buf cas = {0}, certificate = {0};
    struct http_target target;
    char *url = mem_printf("https://%s/", host_of(c));
    int rv = http_target_parse(url, &target) ? registry_files_certificates(c->ref->registry, &cas, &certificate, reterr)
                                             : err_set(reterr, ERR_INVALID, "%s is not a valid URL", url);
    if (rv == 0)
        rv = file_option(c, "cacert", buf_slice(&cas), reterr);
    if (rv == 0)
        rv = file_option(c, "cert", buf_slice(&certificate), reterr);

    if (rv == 0) {
        const bool is_loopback = http_route_is_direct(&target, SLICE(""));
        c->insecure |= is_loopback && cas.size == 0;
        proxy_exceptions_add(c, &target);
        buf_printf(&c->options,
                   "silent\nshow-error\ngloboff\nlocation\nmax-redirs = 10\n"
                   "connect-timeout = 30\nsuppress-connect-headers\nuser-agent = keelson\n%s",
                   c->insecure ? "insecure\n" : "");
    }
    buf_release(&cas);
    buf_release(&certificate);
    mem_free(url);
    return rv;
}

void registry_client_release(struct registry_client *c)
{
    while (c->file_count > 0)
        host_secret_file_close(c->files[--c->file_count]);
    buf_release(&c->options);
    buf_release(&c->authorization);
}

/* --- results --- */

static void finish(struct registry_request *r, int status)
{
    if (status < 0)
        (void)err_wrap(&r->err, status, "%s", r->url.data);

    struct buf *all[] = {&r->run.output, &r->run.errors, &r->url,       &r->input,
                         &r->challenge,  &r->helper,     &r->other_url, &r->other_authorization};
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        buf_release(all[i]);
    r->done(r, status);
}

static bool is_at_limit(const struct registry_request *r)
{
    struct host_stat st;
    return r->bytes_max > 0 && host_stat(r->output, &st) == 0 && st.size_bytes >= r->bytes_max;
}

/* A registry that is reached over TLS must not have the login sent in clear. */
static bool login_needs_tls(const struct registry_client *c) { return !c->insecure && json_size(c->login) > 0; }

static int curl_error(struct registry_request *r, int code)
{
    struct slice errors = r->run.errors.size == 0 ? SLICE("curl was killed") : buf_slice(&r->run.errors);
    const struct slice line = slice_cut(&errors, '\n');
    const char *remedy = "";
    if (code == CURL_WRITE_ERROR && is_at_limit(r))
        return err_set(&r->err, ERR_TOO_LARGE, "the response has more than %" PRIu64 " bytes", r->bytes_max);
    if (code == CURL_WRITE_ERROR) /* curl does not report errno */
        return err_set(&r->err, ERR_NO_SPACE, "write the download: no space left on device, or the disk has failed");
    if (code == CURL_UNTRUSTED)
        remedy = " (put a private CA into /etc/containers/certs.d)";
    if (code == CURL_NO_TLS && !r->client->insecure)
        remedy = " (for plain HTTP, add the registry to registries.insecure)";
    return err_set(&r->err, ERR_CONNECT, "%.*s%s", SLICE_ARGS(line), remedy);
}

static const char *status_words(int code)
{
    static const int errors[] = {ERR_UNAUTHORIZED, ERR_FORBIDDEN, ERR_NOT_FOUND, ERR_BUSY};
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        if (err_http(errors[i]) == code)
            return err_text(errors[i]);
    return "unexpected status";
}

/* Only a registry's form of errors is shown, because a pod can name any server that the node reaches. */
static int http_error(struct registry_request *r, int code)
{
    struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    if (r->output != NULL && !r->is_blob)
        (void)host_json_read(r->output, ERROR_BYTES_MAX, d, &body, NULL); /* then the status must do */

    const struct json *error = json_element(json_get(body, "errors"), 0);
    const char *message = json_string_at(error, json_get(error, "message") != NULL ? "message" : "code").data;
    const int rv = err_set(&r->err, code == 401 ? ERR_UNAUTHORIZED : ERR_UNAVAILABLE, "%d %s%s%s", code,
                           status_words(code), message == NULL ? "" : ": ", message == NULL ? "" : message);
    json_doc_free(d);
    return rv;
}

/* --- steps --- */

static void bearer_send(struct registry_request *r, struct slice token)
{
    struct buf *authorization = r->other_url.size > 0 ? &r->other_authorization : &r->client->authorization;
    buf_reset(authorization);
    registry_http_option(authorization, "header", "Authorization: Bearer ", token);
    request_send(r);
}

/* A project's own registry name often only redirects to a public registry. That server gets no login, and curl would
 * not take its token along a redirect. */
static void other_token_get(struct registry_request *r, const struct registry_response *response)
{
    buf_append_slice(&r->other_url, response->last_url);
    buf_reset(&r->input);
    buf_append_str(&r->input, "fail\n");
    registry_http_token_request(&r->input, response->other_challenge, NULL, NULL, false);
    step_run(r, REGISTRY_TOKEN);
}

static void on_token(struct registry_request *r, int code)
{
    struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    (void)json_parse(d, buf_slice(&r->run.output), &body, NULL); /* then it has no token */
    const struct slice token = json_string_at(body, json_string_at(body, "token").size > 0 ? "token" : "access_token");

    if (code != 0) {
        (void)curl_error(r, code);
        finish(r,
               err_wrap(&r->err, ERR_UNAUTHORIZED, "get a token%s", login_needs_tls(r->client) ? " over HTTPS" : ""));
    } else if (token.size == 0) {
        finish(r, err_set(&r->err, ERR_UNAUTHORIZED, "the token service returned no token"));
    } else {
        bearer_send(r, token);
    }
    json_doc_free(d);
}

static void on_helper(struct registry_request *r, int code)
{
    struct json_doc *d = r->client->doc;
    struct json *body = NULL, *login = NULL;
    const bool has_none = slice_has_prefix(buf_slice(&r->run.output), SLICE("credentials not found"));
    if (!has_none && (code != 0 || json_parse(d, buf_slice(&r->run.output), &body, NULL) < 0)) {
        finish(r, err_set(&r->err, ERR_UNAUTHORIZED, "%s returned no login: exit code %d", r->helper.data, code));
        return;
    }

    const struct slice user = json_string_at(body, "Username"), secret = json_string_at(body, "Secret");
    if (user.size > 0 && secret.size > 0) {
        login = json_new_object(d);
        json_set_string(d, login, "username", user);
        json_set_string(d, login, slice_is(user, "<token>") ? "identity_token" : "password", secret);
    }
    r->client->login = login;
    log_in(r);
}

/* Returns whether another attempt follows. */
static bool retry(struct registry_request *r, const struct registry_response *response, int code)
{
    struct host_stat st;
    const bool may_pass = response->code >= 500 || (code != 0 && code != CURL_HTTP_ERROR && code != CURL_WRITE_ERROR);
    if (response->code != 429 && !(r->is_blob && may_pass))
        return false;

    if (r->is_blob && host_stat(r->output, &st) == 0 && st.size_bytes > r->received_bytes) {
        r->received_bytes = st.size_bytes;
        r->failures = 0;
    } else if (++r->failures > RETRIES_MAX || response->retry_after_s > RETRY_AFTER_MAX_S) {
        return false;
    }

    r->lacks_ranges |= code == CURL_NO_RANGES;
    r->has_logged_in = false; /* the token may expire meanwhile */
    buf_reset(&r->other_url);
    r->step = REGISTRY_PAUSE;
    loop_timer_start(&r->client->env->loop, &r->pause,
                     MAX(PAUSE_MS << r->failures, 1000 * MIN(response->retry_after_s, RETRY_AFTER_MAX_S)));
    return true;
}

static void on_response(struct registry_request *r, int code)
{
    struct registry_client *c = r->client;
    const struct registry_response response =
        registry_http_response(buf_slice(&r->run.output), buf_slice(&r->run.errors), buf_slice(&r->url));
    const bool had_all_bytes = response.code == 416 && r->received_bytes > 0;
    const bool wants_other_token = response.other_challenge.size > 0 && response.last_url.size > 0;
    c->has_responded |= response.code != 0;

    if (had_all_bytes || (code == 0 && response.code / 100 == 2)) {
        if (image_digest_valid(response.digest))
            memcpy(r->digest, response.digest.data, response.digest.size);
        finish(r, 0);
    } else if (response.code == 401 && wants_other_token && r->other_url.size == 0) {
        other_token_get(r, &response);
    } else if (response.code == 401 && response.challenge.size > 0 && !r->has_logged_in && r->other_url.size == 0) {
        buf_reset(&r->challenge);
        buf_append_slice(&r->challenge, response.challenge);
        log_in(r);
    } else if (c->insecure && !c->is_plain && !c->has_responded) {
        c->is_plain = true;
        request_send(r);
    } else if (!retry(r, &response, code)) {
        finish(r, code == 0 || response.code >= 400 ? http_error(r, response.code) : curl_error(r, code));
    }
}

static void on_ended(struct proc_run *run, int status, const struct proc_exit *exit)
{
    static void (*const next[])(struct registry_request *, int) = {
        [REGISTRY_SEND] = on_response, [REGISTRY_HELPER] = on_helper, [REGISTRY_TOKEN] = on_token};
    struct registry_request *r = container_of(run, struct registry_request, run);
    ASSERT(r->step != REGISTRY_PAUSE);

    if (r->canceled)
        finish(r, err_set(&r->err, ERR_CANCELED, "canceled"));
    else if (status < 0)
        finish(r, err_set(&r->err, ERR_IO, "%s", run->err.message));
    else
        next[r->step](r, exit->signal != 0 ? 128 + exit->signal : exit->code);
}

/* Everything goes through standard input, because every user of the machine can read arguments. The program ends with
 * the agent, so that it does not race with the next one. */
static void step_run(struct registry_request *r, enum registry_step step)
{
    /* Before release 8.4, curl's own limit ignores a body without Content-Length. */
    (void)snprintf(r->limit, sizeof r->limit, "%" PRIu64, r->bytes_max);
    const char *curl[ARRAY_LEN(r->argv)] = {HOST_RUNNING_PROGRAM, "limited",  r->limit, "curl",
                                            "--disable",          "--config", "-"};
    const char *helper[ARRAY_LEN(r->argv)] = {r->client->self, "with-agent", r->helper.data, "get"};
    memcpy(r->argv, step == REGISTRY_HELPER ? helper : curl, sizeof r->argv);
    if (step != REGISTRY_HELPER)
        buf_append_slice(&r->input, buf_slice(&r->client->options));

    buf_release(&r->run.output);
    buf_release(&r->run.errors);
    r->step = step;
    r->run = (struct proc_run){.argv = r->argv,
                               .input = buf_slice(&r->input),
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = step == REGISTRY_SEND ? 0 : LOGIN_TIMEOUT_MS, /* the pull sees stalls */
                               .done = on_ended};
    proc_run(&r->client->env->proc, &r->run);
}

static void log_in(struct registry_request *r)
{
    struct registry_client *c = r->client;
    r->has_logged_in = true;
    buf_reset(&r->input);

    if (json_type(c->login) == JSON_STRING) {
        buf_printf(&r->helper, "docker-credential-%s", json_string(c->login).data);
        buf_append_str(&r->input, c->ref->registry);
        step_run(r, REGISTRY_HELPER);
    } else if (json_get(c->login, "registry_token") != NULL && json_size(c->login) == 1) {
        bearer_send(r, json_string_at(c->login, "registry_token"));
    } else if (registry_http_is_bearer(buf_slice(&r->challenge))) {
        buf_append_str(&r->input, "fail\n");
        registry_http_token_request(&r->input, buf_slice(&r->challenge), path_of(c), c->login, login_needs_tls(c));
        step_run(r, REGISTRY_TOKEN);
    } else if (json_size(c->login) > 0) {
        buf_reset(&c->authorization);
        registry_http_basic(&c->authorization, c->login);
        request_send(r);
    } else {
        finish(r, http_error(r, 401));
    }
}

static void request_send(struct registry_request *r)
{
    const struct registry_client *c = r->client;
    buf_reset(&r->url);
    buf_printf(&r->url, "%s://%s/v2/%s/%s/%s", c->is_plain ? "http" : "https", host_of(c), path_of(c),
               r->is_blob ? "blobs" : "manifests", r->name);

    const bool is_elsewhere = r->other_url.size > 0;
    buf_reset(&r->input);
    buf_append_slice(&r->input, buf_slice(is_elsewhere ? &r->other_authorization : &c->authorization));
    buf_append_str(&r->input, REGISTRY_HTTP_ANY_SCHEME);
    registry_http_option(&r->input, "url", "", buf_slice(is_elsewhere ? &r->other_url : &r->url));
    buf_append_str(&r->input, REGISTRY_HTTP_REPORT);
    registry_http_option(&r->input, "output", "", slice_str(r->output == NULL ? "/dev/null" : r->output));
    if (r->is_blob) /* "fail" keeps the body of an error out of the file */
        buf_printf(&r->input, "fail\nno-buffer\n%s", r->lacks_ranges ? "" : "continue-at = \"-\"\n");
    else
        buf_printf(&r->input, "header = \"Accept: " ACCEPT "\"\n%s", r->output == NULL ? "head\n" : "");
    step_run(r, REGISTRY_SEND);
}

static void on_pause_over(struct timer *t)
{
    struct registry_request *r = container_of(t, struct registry_request, pause);
    if (r->canceled)
        finish(r, err_set(&r->err, ERR_CANCELED, "canceled"));
    else
        request_send(r);
}

void registry_request_start(struct registry_request *r)
{
    ASSERT(r->output != NULL || (!r->is_blob && r->bytes_max == 0));
    timer_init(&r->pause, on_pause_over);
    request_send(r);
}

void registry_request_cancel(struct registry_request *r)
{
    r->canceled = true;
    if (r->step == REGISTRY_PAUSE)
        loop_timer_start(&r->client->env->loop, &r->pause, 0);
    else
        proc_run_kill(&r->client->env->proc, &r->run);
}
