/* Logs in at a registry, and repeats requests; see registry.h. */
#include "common/base.h"
#include "nodeagent/pull/registry.h"

#include <pthread.h>
#include <time.h>

#include "common/http/http_route.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/registry_files.h"
#include "nodeagent/pull/token.h"

#define ATTEMPTS_MAX 5      /* as in containerd 2.4 */
#define RESUMPTIONS_MAX 10  /* without a new byte; their pauses take a minute */
#define BROKEN_PAUSE_MS 50U /* containerd's */
#define PAUSE_FIRST_MS 250U /* doubling */
#define PAUSE_MAX_MS 16000U
#define RETRY_AFTER_MAX_S 30U
#define HELPER_TIMEOUT_MS 60000
#define TOKEN_BYTES_MAX (1024 * 1024)
#define ACCEPT                                                                                                         \
    "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "                            \
    "application/vnd.docker.distribution.manifest.list.v2+json, "                                                      \
    "application/vnd.docker.distribution.manifest.v2+json, application/vnd.docker.distribution.manifest.v1+prettyjws"

static const char *host_of(const struct registry *r)
{
    return strcmp(r->ref.registry, "docker.io") == 0 ? "registry-1.docker.io" : r->ref.registry;
}

static const char *path_of(const struct registry *r) { return r->ref.repository + strlen(r->ref.registry) + 1; }

/* --- errors --- */

static const char *status_words(int code)
{
    static const int errors[] = {ERR_UNAUTHORIZED, ERR_FORBIDDEN, ERR_NOT_FOUND, ERR_BUSY, ERR_UNAVAILABLE};
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        if (err_http(errors[i]) == code)
            return err_text(errors[i]);
    return "unexpected status";
}

/* Only the forms of registries and token services are shown, because a pod can name any server that the node reaches. */
static int status_error(const struct transfer *t, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    (void)json_parse(d, buf_slice(&t->body), &body, NULL); /* then the status must do */

    const struct json *first = json_element(json_get(body, "errors"), 0);
    const struct slice messages[] = {json_string_at(first, "message"), json_string_at(first, "code"),
                                     json_string_at(body, "details"), json_string_at(body, "error_description")};
    for (size_t i = 0; i < ARRAY_LEN(messages); i++)
        if (messages[i].size > 0)
            return err_set(reterr, ERR_UNAVAILABLE, "%d %s: %s", t->code, status_words(t->code), messages[i].data);
    return err_set(reterr, ERR_UNAVAILABLE, "%d %s", t->code, status_words(t->code));
}

/* A URL's user and query are omitted, because they may be secret. A long path would push the cause out. */
static int failure(const struct transfer *t, int status, struct err *reterr)
{
    struct http_target at;
    const int rv = status < 0 ? status : status_error(t, reterr);
    if (!http_target_parse(t->last_url.data, &at))
        return err_wrap(reterr, rv, "%.40s", t->last_url.data);

    return err_wrap(reterr, rv, "%s://%.*s%.*s%s", at.secure ? "https" : "http", SLICE_ARGS(at.authority),
                    (int)MIN(slice_find(at.path, '?'), (size_t)200), at.path.data,
                    t->is_elsewhere ? " (after a redirect)" : "");
}

/* --- retries --- */

static bool is_complete(const struct transfer *t, int status)
{
    const bool had_all_bytes = t->code == 416 && t->received_bytes > 0;
    return status == 0 && (t->code / 100 == 2 || had_all_bytes);
}

struct retries {
    unsigned failures; /* since `bytes` grew */
    uint64_t bytes;
};

/* Returns the pause before another attempt, or 0. As in containerd, a source that is broken yields to the next one at
 * once. Unlike there, no later pull continues a download, so one that has begun gets more patience. */
static uint64_t pause_ms(const struct registry *r, const struct transfer *t, int status, struct retries *so_far)
{
    const bool has_begun = t->received_bytes > 0, has_grown = t->received_bytes > so_far->bytes;
    const bool is_broken = status == ERR_EOF || (status == ERR_CONNECT && has_begun) || (status == 0 && t->code >= 500);
    const bool is_busy = status == 0 && (t->code == 408 || t->code == 429);
    so_far->bytes = MAX(so_far->bytes, t->received_bytes);
    so_far->failures = has_grown ? 1 : so_far->failures + 1;

    if (!is_busy && !(is_broken && (r->is_last || has_begun)))
        return 0;
    if (so_far->failures >= (has_begun && r->is_last ? RESUMPTIONS_MAX : ATTEMPTS_MAX) ||
        t->retry_after_s > RETRY_AFTER_MAX_S)
        return 0;
    if (status == ERR_EOF && (!has_begun || has_grown))
        return BROKEN_PAUSE_MS;
    return MAX(MIN(PAUSE_FIRST_MS << (so_far->failures - 1), PAUSE_MAX_MS), 1000 * t->retry_after_s);
}

/* Returns whether another attempt follows, after its pause. */
static bool retry(const struct registry *r, const struct transfer *t, int status, struct retries *so_far)
{
    const uint64_t ms = is_complete(t, status) ? 0 : pause_ms(r, t, status, so_far);
    (void)nanosleep(&(struct timespec){(time_t)(ms / 1000), (long)(ms % 1000) * 1000000}, NULL);
    return ms > 0;
}

/* --- logins --- */

static void on_helper_ended(struct proc_run *run, int status, const struct proc_exit *exit)
{
    if (status == 0 && (exit->code != 0 || exit->signal != 0))
        (void)err_set(&run->err, ERR_UNAUTHORIZED, "exit code %d", exit->signal != 0 ? 128 + exit->signal : exit->code);
    uv_env_stop(run->data);
}

static void helper_run(struct proc_run *run)
{
    static pthread_mutex_t one_loop = PTHREAD_MUTEX_INITIALIZER; /* uv_env_new changes the whole process */
    (void)pthread_mutex_lock(&one_loop);
    struct uv_env *uv = uv_env_new("nodeagent-pull", LOG_ERROR);
    uv_env_add_proc(uv);

    run->data = uv;
    run->done = on_helper_ended;
    proc_run(&uv_env_env(uv)->proc, run);
    uv_env_run(uv, NULL, NULL);
    uv_env_free(uv);
    (void)pthread_mutex_unlock(&one_loop);
}

/* The result is empty if the helper has no login for the registry. */
static int helper_ask(const struct registry *r, struct json_doc *d, struct json *login, struct err *reterr)
{
    SCOPED_TEXT char *program = mem_printf("docker-credential-%s", json_string(r->login).data);
    struct proc_run run = {.argv = (const char *[]){program, "get", NULL},
                           .input = slice_str(r->ref.registry),
                           .stdout_fd = -1,
                           .stderr_fd = -1,
                           .timeout_ms = HELPER_TIMEOUT_MS};
    helper_run(&run);
    buf_release(&run.errors);
    SCOPED(buf_release) struct buf output = run.output;

    struct json *body = NULL;
    if (slice_has_prefix(buf_slice(&output), SLICE("credentials not found")))
        return 0;
    if (run.err.code < 0 || json_parse(d, buf_slice(&output), &body, &run.err) < 0)
        return err_set(reterr, ERR_UNAUTHORIZED, "%s returned no login: %s", program, run.err.message);

    const struct slice user = json_string_at(body, "Username"), secret = json_string_at(body, "Secret");
    if (user.size > 0 && secret.size > 0) {
        json_set_string(d, login, "username", user);
        json_set_string(d, login, slice_is(user, "<token>") ? "identity_token" : "password", secret);
    }
    return 0;
}

static void bearer_set(struct buf *authorization, struct slice token)
{
    buf_reset(authorization);
    buf_append_str(authorization, "Bearer ");
    buf_append_slice(authorization, token);
}

/* `path` and `login` are as for token_request_make. */
static int token_get(struct registry *r, struct slice challenge, const char *path, const struct json *login,
                     struct buf *authorization, struct err *reterr)
{
    const bool needs_tls = !r->client.insecure && json_size(login) > 0; /* then the registry's challenge had TLS */
    SCOPED(token_request_release) struct token_request request = token_request_make(challenge, path, login, needs_tls);
    SCOPED(transfer_release)
    struct transfer t = {.url = request.url.data,
                         .authorization = request.authorization.data,
                         .form = request.form.data,
                         .needs_tls = needs_tls,
                         .bytes_max = TOKEN_BYTES_MAX};
    struct retries so_far = {};
    int rv;
    do
        rv = transfer_run(&r->client, &t, reterr);
    while (retry(r, &t, rv, &so_far));
    if (!is_complete(&t, rv))
        return err_wrap(reterr, failure(&t, rv, reterr), "get a token%s", needs_tls ? " over HTTPS" : "");

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    (void)json_parse(d, buf_slice(&t.body), &body, NULL); /* then it has no token */
    const struct slice token = json_string_at(body, json_string_at(body, "token").size > 0 ? "token" : "access_token");
    if (token.size == 0)
        return failure(&t, err_set(reterr, ERR_UNAUTHORIZED, "the token service returned no token"), reterr);
    bearer_set(authorization, token);
    return 0;
}

static int log_in(struct registry *r, const struct transfer *refused, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const bool has_helper = json_type(r->login) == JSON_STRING;
    struct json *login = has_helper ? json_new_object(d) : json_copy(d, r->login);
    if (has_helper && helper_ask(r, d, login, reterr) < 0)
        return failure(refused, ERR_UNAUTHORIZED, reterr);

    if (json_get(login, "registry_token") != NULL && json_size(login) == 1) {
        bearer_set(&r->authorization, json_string_at(login, "registry_token"));
        return 0;
    }
    if (token_is_wanted(buf_slice(&refused->challenge)))
        return token_get(r, buf_slice(&refused->challenge), path_of(r), login, &r->authorization, reterr);
    if (json_size(login) == 0)
        return failure(refused, 0, reterr);

    buf_reset(&r->authorization);
    buf_append_str(&r->authorization, "Basic ");
    credentials_basic(login, &r->authorization);
    return 0;
}

/* --- requests --- */

static bool is_challenge(const struct transfer *t, int status)
{
    return status == 0 && t->code == 401 && t->challenge.size > 0;
}

static int registry_send(struct registry *r, struct transfer *t, const char *url, struct err *reterr)
{
    t->url = url;
    t->authorization = r->authorization.data;
    const int rv = transfer_run(&r->client, t, reterr);
    r->has_responded |= t->code != 0 || t->is_elsewhere;
    return rv;
}

/* Each attempt may log in once, because a token can expire during a pause. */
static int request(struct registry *r, const char *kind, const char *name, struct transfer *t, struct err *reterr)
{
    SCOPED_TEXT char *url =
        mem_printf("%s://%s/v2/%s/%s/%s", r->is_plain ? "http" : "https", host_of(r), path_of(r), kind, name);
    struct retries so_far = {};
    int rv;
    do {
        rv = registry_send(r, t, url, reterr);
        if (is_challenge(t, rv) && !t->is_elsewhere) {
            if ((rv = log_in(r, t, reterr)) < 0)
                return rv;
            rv = registry_send(r, t, url, reterr);
        }

        /* A project's own registry name often only redirects to a public registry. That server gets no login. */
        if (is_challenge(t, rv) && t->is_elsewhere && token_is_wanted(buf_slice(&t->challenge))) {
            SCOPED(buf_release) struct buf authorization = {};
            SCOPED_TEXT char *other = mem_strdup(t->last_url.data);
            if ((rv = token_get(r, buf_slice(&t->challenge), NULL, NULL, &authorization, reterr)) < 0)
                return rv;
            t->url = other;
            t->authorization = authorization.data;
            rv = transfer_run(&r->client, t, reterr);
        }
    } while (retry(r, t, rv, &so_far));
    return is_complete(t, rv) ? 0 : failure(t, rv, reterr);
}

int registry_digest(struct registry *r, const char *name, char ret[IMAGE_DIGEST_SIZE], struct err *reterr)
{
    SCOPED(transfer_release) struct transfer t = {.accept = ACCEPT, .is_head = true};
    const int rv = request(r, "manifests", name, &t, reterr);
    if (rv == 0)
        memcpy(ret, t.digest, sizeof t.digest);
    return rv;
}

int registry_manifest(struct registry *r, const char *name, struct buf *out, struct err *reterr)
{
    SCOPED(transfer_release) struct transfer t = {.accept = ACCEPT, .bytes_max = IMAGE_JSON_BYTES_MAX};
    const int rv = request(r, "manifests", name, &t, reterr);
    buf_reset(out);
    buf_append_slice(out, buf_slice(&t.body));
    return rv;
}

int registry_blob(struct registry *r, const char *digest, int fd, uint64_t bytes_max, struct err *reterr)
{
    SCOPED(transfer_release) struct transfer t = {.fd = fd, .bytes_max = bytes_max};
    return request(r, "blobs", digest, &t, reterr);
}

/* Returns the response's code for the API's root, or 0. */
static int ping(struct registry *r, const char *scheme)
{
    SCOPED_TEXT char *url = mem_printf("%s://%s/v2/", scheme, host_of(r));
    SCOPED(transfer_release) struct transfer t = {.url = url, .bytes_max = TOKEN_BYTES_MAX};
    (void)transfer_run(&r->client, &t, NULL); /* the request that follows has the error */
    return t.code;
}

static bool is_registry(int code) { return code == 200 || code == 401; }

/* Port 443 of its host may serve another site. */
void registry_choose_scheme(struct registry *r)
{
    if (!r->client.insecure || r->is_plain)
        return;

    const int code = ping(r, "https");
    r->is_plain = code == 0 || (!is_registry(code) && is_registry(ping(r, "http")));
}

/* --- life cycle --- */

int registry_init(struct registry *r, const struct json *job, struct err *reterr)
{
    *r = (struct registry){.login = json_get(job, "login"),
                           .is_last = json_bool_at(job, "isLast", true),
                           .is_plain = json_bool_at(job, "resolved.plainHttp", json_bool_at(job, "plainHttp", false)),
                           .client.stall_ms = (uint64_t)json_int_at(job, "stallMs", 0)};
    buf_append_slice(&r->authorization, json_string_at(job, "resolved.authorization"));
    int rv = image_ref_parse(json_string_at(job, "image").data, &r->ref, reterr);
    if (rv == 0)
        rv = registry_files_certificates(r->ref.registry, &r->client.cas, &r->client.certificate, reterr);
    if (rv < 0)
        return rv;

    struct http_target target;
    SCOPED_TEXT char *url = mem_printf("https://%s/", host_of(r));
    if (!http_target_parse(url, &target))
        return err_set(reterr, ERR_INVALID, "%s is not a valid URL", url);
    const bool is_loopback = http_route_is_direct(&target, SLICE(""));
    r->client.insecure = json_bool_at(job, "insecure", false) || (is_loopback && r->client.cas.size == 0);
    return 0;
}

void registry_release(struct registry *r)
{
    buf_release(&r->authorization);
    transfer_client_release(&r->client);
}
