/* Asks a registry for a manifest's digest; see image_head.h. */
#include "common/base.h"
#include "nodeagent/image/image_head.h"

#include <stdlib.h>
#include <strings.h>

#include "common/env/http.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"

#define TIMEOUT_MS 15000
#define ACCEPT                                                                                                         \
    "Accept: application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "                    \
    "application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json"

static void head_send(struct image_head *h);

static void run_release(struct image_head *h)
{
    buf_release(&h->run.output);
    buf_release(&h->run.errors);
}

static void finish(struct image_head *h, struct slice digest)
{
    char text[IMAGE_DIGEST_SIZE] = "";
    if (image_digest_valid(digest))
        memcpy(text, digest.data, digest.size);
    run_release(h);
    buf_release(&h->headers);
    buf_release(&h->token_url);
    h->done(h, text[0] == '\0' ? NULL : text);
}

/* Headers go through standard input, because every user of the machine can read arguments. */
static void curl_run(struct image_head *h, const char *url, const char *const *more,
                     void (*done)(struct proc_run *run, int status, const struct proc_exit *exit))
{
    const char *protocols = strncmp(h->url, "https:", 6) == 0 ? "=https" : "=http,https";
    const char *argv[] = {"curl",    "--disable", "--silent", "--globoff", "--location", "--max-redirs", "5", "--proto",
                          protocols, "--header",  "@-",       "--url",     url};
    size_t n = ARRAY_LEN(argv);
    memcpy(h->argv, argv, sizeof argv);
    if (h->insecure)
        h->argv[n++] = "--insecure";
    for (; *more != NULL; more++)
        h->argv[n++] = *more;
    ASSERT(n < ARRAY_LEN(h->argv));
    h->argv[n] = NULL;
    run_release(h);
    h->run = (struct proc_run){.argv = h->argv,
                               .input = buf_slice(&h->headers),
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = h->output != NULL && url == h->url ? 0 : TIMEOUT_MS,
                               .done = done,
                               .data = h};
    proc_run(&h->env->proc, &h->run);
}

static bool succeeded(const struct proc_run *run, int status, const struct proc_exit *exit)
{
    return status == 0 && exit->code == 0 && exit->signal == 0 && !run->is_unwanted;
}

static void basic_set(struct image_head *h)
{
    buf_reset(&h->headers);
    buf_append_str(&h->headers, "Authorization: Basic ");
    credentials_basic(h->login, &h->headers);
}

/* --- the token --- */

static bool is_header_value(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    return text.size > 0;
}

static void on_token(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_head *h = run->data;
    struct json_doc *d = json_doc_new();
    struct json *response = NULL;
    if (succeeded(run, status, exit))
        (void)json_parse(d, buf_slice(&run->output), &response, NULL); /* then it has no token */
    const struct json *token = json_get(response, json_get(response, "token") != NULL ? "token" : "access_token");
    if (is_header_value(json_string(token))) {
        buf_reset(&h->headers);
        buf_printf(&h->headers, "Authorization: Bearer %s", json_string(token).data);
        head_send(h);
    } else {
        finish(h, (struct slice){0});
    }
    json_doc_free(d);
}

/* Returns one parameter of `Bearer realm="…",service="…",scope="…"`. */
static struct slice parameter(struct slice challenge, const char *name)
{
    (void)slice_cut(&challenge, ' ');
    while (challenge.size > 0) {
        const struct slice key = slice_trim(slice_cut(&challenge, '='));
        (void)slice_cut(&challenge, '"');
        const struct slice value = slice_cut(&challenge, '"');
        if (slice_is(key, name))
            return value;
        (void)slice_cut(&challenge, ',');
    }
    return (struct slice){0};
}

static void token_ask(struct image_head *h, struct slice challenge)
{
    static const char *const names[] = {"service", "scope"}, *const more[] = {"--fail", "--max-filesize", "1M", NULL};
    buf_append_slice(&h->token_url, parameter(challenge, "realm"));
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        buf_printf(&h->token_url, "%c%s=", slice_find(buf_slice(&h->token_url), '?') < h->token_url.size ? '&' : '?',
                   names[i]);
        http_percent_encode(parameter(challenge, names[i]), &h->token_url);
    }
    if (h->login != NULL)
        basic_set(h);
    curl_run(h, h->token_url.data, more, on_token);
}

/* --- the manifest --- */

static bool has_scheme(struct slice challenge, const char *scheme)
{
    return challenge.size >= strlen(scheme) && strncasecmp(challenge.data, scheme, strlen(scheme)) == 0;
}

static void on_head(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct image_head *h = run->data;
    struct slice rest = succeeded(run, status, exit) ? buf_slice(&run->output) : (struct slice){0};
    const struct slice code = slice_cut(&rest, '\n'), digest = slice_cut(&rest, '\n'), challenge = rest;
    const bool may_log_in = slice_is(code, "401") && !h->authorized;
    h->http_status = code.size == 0 ? 0 : (int)strtol(code.data, NULL, 10);
    h->curl_status = status < 0 ? status : exit->code;
    h->authorized = true;
    if (may_log_in && has_scheme(challenge, "Bearer ") && parameter(challenge, "realm").size > 0) {
        token_ask(h, challenge);
    } else if (may_log_in && has_scheme(challenge, "Basic") && h->login != NULL) {
        basic_set(h);
        head_send(h);
    } else {
        finish(h, slice_is(code, "200") ? digest : (struct slice){0});
    }
}

static void head_send(struct image_head *h)
{
    static const char accept[] = ACCEPT;
    static const char result[] = "%{http_code}\n%header{docker-content-digest}\n%header{www-authenticate}";
    const char *const head[] = {"--head", "--header", accept, "--output", "/dev/null", "--write-out", result, NULL};
    /* The pull detects a stall. curl's own limit ends a download that has outlived the agent. */
    const char *const get[] = {"--speed-time", "600", "--output", h->output, "--write-out", result, NULL};
    curl_run(h, h->url, h->output == NULL ? head : get, on_head);
}

void image_head_start(struct image_head *h) { head_send(h); }
void image_head_cancel(struct image_head *h) { proc_run_kill(&h->env->proc, &h->run); }
