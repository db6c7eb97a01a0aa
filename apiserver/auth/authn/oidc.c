/* Fetches an issuer's keys, and verifies tokens with them.
 *
 *   discovery ──▶ keys ──▶ idle ──refresh, or an unknown key──▶ keys
 *       ▲           │
 *       └──pause────┘ a failed fetch is retried, and the previous keys stay in use */
#include "common/base.h"

#include "apiserver/auth/authn/oidc.h"
#include "apiserver/auth/remote/webhook.h"
#include "common/crypto/jwt.h"
#include "common/crypto/tls.h"
#include "common/mem.h"

#include <stdio.h>

#define CLAIMS_KEPT_MS 10000 /* as long as Kubernetes caches a token's user */

struct oidc {
    struct env *env;
    const struct oidc_issuer *issuer;
    void (*idle)(void *arg);
    void *arg;
    char key[RESPONSE_KEY_MAX];         /* identifies its fetches in a request's struct pending_webhooks */
    char *configuration_url, *keys_url; /* keys_url: NULL until the configuration was read */
    struct jwt_key *keys[OIDC_KEYS_MAX];
    char *ids[OIDC_KEYS_MAX];
    size_t key_count;
    struct http_call http;
    struct answer *fetch; /* in flight, or scheduled because a request waits for it; NULL: neither */
    bool requesting;
    struct timer next;
    uint64_t fetched_ms; /* when the last fetch completed */
    bool closing;
    struct endpoint sources_ca;
    struct webhook *sources; /* the endpoints of distributed claims */
};

static void fetch(struct oidc *o);
static void due(struct timer *t) { fetch(container_of(t, struct oidc, next)); }

struct oidc *oidc_new(struct env *env, struct metrics *metrics, const struct oidc_issuer *issuer,
                      void (*idle)(void *arg), void *arg)
{
    struct oidc *o = NEW(struct oidc);
    size_t size = strlen(issuer->url);
    size -= size > 0 && issuer->url[size - 1] == '/';
    o->env = env;
    o->issuer = issuer;
    o->idle = idle;
    o->arg = arg;
    (void)snprintf(o->key, sizeof o->key, "oidc %p", (void *)o); /* fits */
    o->configuration_url = issuer->discovery != NULL
                               ? mem_strdup(issuer->discovery)
                               : mem_printf("%.*s/.well-known/openid-configuration", (int)size, issuer->url);
    o->sources_ca.tls = issuer->tls;
    o->sources = webhook_new(env, &(struct webhook_options){.name = "oidc-claims",
                                                            .endpoint = &o->sources_ca,
                                                            .only_fetches = true,
                                                            .yes_ms = CLAIMS_KEPT_MS,
                                                            .timeout_ms = OIDC_CALL_MS,
                                                            .metrics = metrics,
                                                            .idle = idle,
                                                            .arg = arg});
    timer_init(&o->next, due);
    loop_timer_start(&env->loop, &o->next, 0);
    return o;
}

static void keys_drop(struct oidc *o)
{
    for (size_t i = 0; i < o->key_count; i++) {
        jwt_key_free(o->keys[i]);
        mem_free(o->ids[i]);
    }
    o->key_count = 0;
}

static struct slice ca_of(const struct oidc *o)
{
    return o->issuer->tls == NULL ? SLICE("") : tls_files(o->issuer->tls)->authorities;
}

void oidc_inherit(struct oidc *o, struct oidc *old)
{
    if (strcmp(o->issuer->url, old->issuer->url) != 0 || strcmp(o->configuration_url, old->configuration_url) != 0 ||
        !slice_equal(ca_of(o), ca_of(old)))
        return;
    ASSERT(o->key_count == 0);
    memcpy((void *)o->keys, (const void *)old->keys, sizeof o->keys);
    memcpy((void *)o->ids, (const void *)old->ids, sizeof o->ids);
    o->key_count = old->key_count;
    old->key_count = 0;
}

bool oidc_open(const struct oidc *o) { return o->fetch != NULL || webhook_open(o->sources); }

void oidc_free(struct oidc *o)
{
    ASSERT(o->fetch == NULL);
    webhook_free(o->sources);
    keys_drop(o);
    mem_free(o->configuration_url);
    mem_free(o->keys_url);
    mem_free(o);
}

static void ask(struct oidc *o);

static void fetch_over(struct oidc *o, const struct err *why)
{
    struct answer *a = o->fetch;
    o->fetch = NULL;
    o->requesting = false;
    o->fetched_ms = clock_monotonic_ms(&o->env->clock);
    if (why != NULL && !o->closing)
        log_warn(o->env->log, "cannot fetch the keys of an OIDC issuer", "issuer=%s why=\"%s\"", o->issuer->url,
                 why->message);
    if (!o->closing)
        loop_timer_start(&o->env->loop, &o->next, why == NULL ? OIDC_REFRESH_MS : OIDC_AGAIN_MS);
    answer_come(a);
    answer_unref(a);
    if (o->closing)
        o->idle(o->arg);
}

static int take_configuration(struct oidc *o, const struct json *answer, struct err *reterr)
{
    struct slice url = json_string_at(answer, "jwks_uri");
    if (!slice_is(json_string_at(answer, "issuer"), o->issuer->url))
        return err_set(reterr, ERR_BAD_REQUEST, "%s names a different issuer", o->configuration_url);
    if (!slice_has_prefix(url, SLICE("https://")))
        return err_set(reterr, ERR_BAD_REQUEST, "%s has no https jwks_uri", o->configuration_url);
    o->keys_url = mem_slice_dup(url);
    return 0;
}

static bool is_wanted(const struct oidc *o, const struct jwt_key *key)
{
    const char *wanted = o->issuer->algorithms;
    return wanted == NULL || http_token_listed(slice_str(wanted), jwt_key_algorithm(key));
}

/* Ignores keys of other algorithms, so tokens that they signed are rejected. */
static int take_keys(struct oidc *o, const struct json *answer, struct err *reterr)
{
    struct json_iterator i = json_iterate(json_get(answer, "keys"));
    if (json_type(json_get(answer, "keys")) != JSON_ARRAY)
        return err_set(reterr, ERR_BAD_REQUEST, "%s has no keys", o->keys_url);
    keys_drop(o);
    while (json_next(&i) && o->key_count < OIDC_KEYS_MAX) {
        struct jwt_key *key = NULL;
        if (jwt_key_read(i.value, &key, NULL) != 0)
            continue;
        if (is_wanted(o, key)) {
            o->keys[o->key_count] = key;
            o->ids[o->key_count++] = mem_slice_dup(json_string_at(i.value, "kid"));
        } else {
            jwt_key_free(key);
        }
    }
    return 0;
}

static void responded(struct http_call *c, int status, const struct err *why)
{
    struct oidc *o = container_of(c, struct oidc, http);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *answer = NULL;
    struct err reason = {.code = 0};
    bool keys = o->keys_url != NULL;
    int code = status;
    if (status != 0)
        reason = *why;
    else if (c->http_status != 200)
        code = err_set(&reason, ERR_UNAVAILABLE, "%s responded with status %d", c->url, c->http_status);
    else if ((code = json_parse(d, buf_slice(&c->response), &answer, &reason)) == 0)
        code = keys ? take_keys(o, answer, &reason) : take_configuration(o, answer, &reason);
    buf_release(&c->response);
    buf_release(&c->content_type);
    if (code != 0 || keys || o->closing)
        fetch_over(o, code == 0 ? NULL : &reason);
    else
        ask(o);
}

static void ask(struct oidc *o)
{
    o->http = (struct http_call){.method = "GET",
                                 .url = o->keys_url != NULL ? o->keys_url : o->configuration_url,
                                 .tls = o->issuer->tls,
                                 .external = true,
                                 .timeout_ms = OIDC_CALL_MS,
                                 .body_bytes_max = OIDC_RESPONSE_BYTES_MAX,
                                 .done = responded};
    http_call_start(&o->env->http, &o->http);
}

static void fetch(struct oidc *o)
{
    if (o->requesting || o->closing)
        return;
    if (o->fetch == NULL)
        o->fetch = answer_new(o->key);
    o->requesting = true;
    ask(o);
}

void oidc_close(struct oidc *o)
{
    o->closing = true;
    webhook_close(o->sources);
    loop_timer_stop(&o->env->loop, &o->next);
    if (o->requesting)
        http_call_cancel(&o->env->http, &o->http);
    else if (o->fetch != NULL)
        fetch_over(o, NULL);
}

/* Returns the claims of a token that one of the keys signed. The key ID is optional. */
static bool verify(const struct oidc *o, struct slice token, struct slice id, struct buf *claims)
{
    for (size_t i = 0; i < o->key_count; i++) {
        buf_reset(claims);
        if ((id.size == 0 || slice_is(id, o->ids[i])) && jwt_verify(o->keys[i], token, claims, NULL) == 0)
            return true;
    }
    return false;
}

/* Keys rotate, so a request with an unknown key waits once for the next fetch. Such fetches are OIDC_PAUSE_MS apart. */
static void want_keys(struct oidc *o, struct pending_webhooks *asked)
{
    if (asked == NULL || o->closing || pending_webhooks_find(asked, o->key) != NULL)
        return;
    if (o->fetch == NULL) {
        uint64_t now = clock_monotonic_ms(&o->env->clock),
                 from = o->fetched_ms == 0 ? now : o->fetched_ms + OIDC_PAUSE_MS;
        o->fetch = answer_new(o->key);
        loop_timer_start(&o->env->loop, &o->next, from > now ? from - now : 0);
    }
    (void)pending_webhooks_add(asked, o->fetch); /* if the list is full, the token is rejected */
}

/* ERR_NOT_FOUND: it is no token of this issuer. */
static int read_claims(struct oidc *o, struct slice token, struct pending_webhooks *asked, struct json_doc *d,
                       struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf head = {0}, claims = {0};
    struct json *head_tree = NULL, *tree = NULL;
    int code = jwt_look(token, &head, &claims) == 0 && json_parse(d, buf_slice(&head), &head_tree, NULL) == 0 &&
                       json_parse(d, buf_slice(&claims), &tree, NULL) == 0 && oidc_is_from(o->issuer, tree)
                   ? 0
                   : ERR_NOT_FOUND;
    if (code == 0 && !verify(o, token, json_string_at(head_tree, "kid"), &claims)) {
        want_keys(o, asked);
        code = err_set(reterr, ERR_UNAUTHORIZED, "oidc: the token is not signed by any of the issuer's keys");
    }
    if (code == 0)
        code = json_parse(d, buf_slice(&claims), &tree, reterr) != 0
                   ? err_set(reterr, ERR_UNAUTHORIZED, "oidc: malformed claims")
                   : oidc_check_validity(o->issuer, tree, clock_wall_ms(&o->env->clock) / 1000, reterr);
    *ret = tree;
    return code;
}

/* OpenID Connect Core, 5.6.2: the token names an endpoint, which returns another token with the groups. */
static int add_distributed_groups(struct oidc *o, struct json *claims, struct pending_webhooks *asked,
                                  struct json_doc *d, struct err *reterr)
{
    const struct slice name = o->issuer->groups.name;
    const struct json *source_name = name.size == 0 ? NULL : json_get_slice(json_get(claims, "_claim_names"), name);
    if (source_name == NULL || json_get_slice(claims, name) != NULL)
        return 0;
    const struct json *source = json_get_slice(json_get(claims, "_claim_sources"), json_string(source_name));
    const struct slice url = json_string_at(source, "endpoint"), secret = json_string_at(source, "access_token");
    if (source != NULL && url.size == 0) /* an aggregated claim, which Kubernetes ignores too */
        return 0;
    if (!slice_has_prefix(url, SLICE("https://")))
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: the distributed groups have no https endpoint");
    struct buf call = {0};
    struct json *more = NULL;
    buf_append(&call, url.data, strlen(url.data) + 1);
    if (secret.size > 0)
        buf_printf(&call, "Bearer %s", secret.data);
    const struct answer *response = webhook_ask(o->sources, buf_slice(&call), asked);
    buf_release(&call);
    if (response == NULL || read_claims(o, slice_trim(buf_slice(&response->text)), asked, d, &more, NULL) != 0 ||
        json_get_slice(more, name) == NULL)
        return err_set(reterr, ERR_UNAUTHORIZED, "oidc: %s returned no valid token of this issuer with the groups",
                       url.data);
    json_set_slice(d, claims, name, json_share(d, json_get_slice(more, name)));
    return 0;
}

int oidc_token(struct oidc *o, struct slice token, struct pending_webhooks *asked, struct json_doc *d, struct user *ret,
               struct err *reterr)
{
    struct json *claims = NULL;
    int code = read_claims(o, token, asked, d, &claims, reterr);
    code = code == 0 ? add_distributed_groups(o, claims, asked, d, reterr) : code;
    return code == 0 ? oidc_user(o->issuer, claims, clock_wall_ms(&o->env->clock) / 1000, d, ret, reterr) : code;
}
