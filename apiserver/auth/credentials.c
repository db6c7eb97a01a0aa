/* Authenticates a request in Kubernetes' order: front proxy, client certificate, bearer token. Each token
 * authenticator runs until one recognizes the token. A rejected credential gets 401. A request without one is
 * system:anonymous. */
#include "common/base.h"

#include "apiserver/auth/auth.h"
#include "apiserver/auth/authn/authn.h"
#include "apiserver/auth/authn/bootstrap_token.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/servers.h"
#include "apiserver/auth/settings.h"
#include "apiserver/auth/authn/token_file.h"
#include "apiserver/auth/authn/token_webhook.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/request/request.h"
#include "common/mem.h"

#include <strings.h>

/* Anyone can send invalid tokens, and must not fill the disk with them. */
#define REJECTION_LINES_BURST 100
#define REJECTION_LINE_EVERY_MS 1000

struct token_question {
    struct api_request *r;
    const struct auth_settings *settings; /* NULL: the defaults */
    struct slice token;
    const struct json *audiences;
    bool is_ours; /* this apiserver is among the audiences; most tokens name none and are valid only for it */
};

static int of_file(const struct token_question *q, struct user *ret, struct err *why)
{
    const struct token_file *file = q->settings == NULL ? NULL : q->settings->tokens;
    (void)why;
    return file != NULL && q->is_ours && token_file_user(file, q->token, q->r->doc, ret) ? 0 : ERR_NOT_FOUND;
}

static int of_account(const struct token_question *q, struct user *ret, struct err *why)
{
    return account_token(q->r, q->token, q->audiences, ret, why);
}

static int of_bootstrap(const struct token_question *q, struct user *ret, struct err *why)
{
    struct api_request *r = q->r;
    if (q->settings == NULL || !q->settings->bootstrap_tokens || !q->is_ours || !bootstrap_token_shaped(q->token))
        return ERR_NOT_FOUND;
    SCOPED_TEXT char *name = mem_printf("bootstrap-token-%.*s", BOOTSTRAP_ID_SIZE, q->token.data);
    const struct json *secret = request_find_tree(r, &kind_secret, SLICE("kube-system"), slice_str(name));
    return bootstrap_token_user(secret, q->token, clock_wall_ms(&r->api->env->clock) * 1000, r->doc, ret, why);
}

static int of_issuers(const struct token_question *q, struct user *ret, struct err *why)
{
    int code = ERR_NOT_FOUND;
    const size_t count = auth_authentication(q->r->api)->issuer_count;
    for (size_t i = 0; i < count && q->is_ours && code == ERR_NOT_FOUND; i++)
        code = oidc_token(auth_issuer(q->r->api, i), q->token, &q->r->asked, q->r->doc, ret, why);
    return code;
}

static int of_webhook(const struct token_question *q, struct user *ret, struct err *why)
{
    struct apiserver *a = q->r->api;
    const struct token_audiences audiences = {a->audiences, q->audiences};
    if (a->token_webhook == NULL)
        return ERR_NOT_FOUND;
    return token_webhook(a->token_webhook, q->settings->token_webhook_version, q->token, audiences, &q->r->asked,
                         q->r->doc, ret, why);
}

/* Each returns 0, ERR_NOT_FOUND (not its type of token) or ERR_UNAUTHORIZED with the reason. */
static int (*const sorts[])(const struct token_question *q, struct user *ret,
                            struct err *why) = {of_file, of_account, of_bootstrap, of_issuers, of_webhook};

/* A front proxy passes its anonymous clients on under that name, and they must stay unauthenticated. */
static void user_finish(struct api_request *r, struct user *u)
{
    if (!slice_is(u->name, "system:anonymous") && !user_in_group(u, SLICE("system:unauthenticated")) &&
        !user_in_group(u, SLICE("system:authenticated")))
        user_add_group(u, r->doc, SLICE("system:authenticated"));
    u->asked = &r->asked;
    u->basis = &r->basis;
}

int authn_token(struct api_request *r, struct slice token, const struct json *audiences, struct user *ret,
                struct err *reterr)
{
    struct token_question q = {.r = r,
                               .settings = r->api->auth,
                               .token = token,
                               .audiences = audiences,
                               .is_ours = json_size(audiences) == 0 ||
                                          json_size(authn_common_audiences(r, NULL, audiences)) > 0};
    struct err why = {.message = "invalid bearer token: no authenticator recognizes it"};
    for (size_t i = 0; i < ARRAY_LEN(sorts); i++) {
        struct user u = {.group_count = 0};
        if (sorts[i](&q, &u, &why) == 0) {
            user_finish(r, &u);
            *ret = u;
            return 0;
        }
        if (r->asked.missing != NULL) /* the later ones run after this one has responded */
            break;
    }
    return err_set(reterr, ERR_UNAUTHORIZED, "%s", why.message);
}

/* "Bearer TOKEN" in any case; empty when there is none. */
static struct slice bearer(const struct http_request *q)
{
    struct slice rest = slice_trim(http_header_get(q->headers, q->header_count, "Authorization"));
    struct slice scheme = slice_cut(&rest, ' ');
    bool is_bearer = scheme.size == 6 && strncasecmp(scheme.data, "Bearer", 6) == 0;
    return is_bearer ? slice_cut(&rest, ' ') : (struct slice){NULL, 0};
}

static bool may_be_anonymous(const struct apiserver *a, struct slice path)
{
    const struct authentication *file = auth_authentication(a);
    if (modes_have(&a->authorizer->modes, "AlwaysAllow")) /* any client could do everything */
        return false;
    if (!file->has_anonymous)
        return a->auth == NULL || a->auth->anonymous;
    return file->anonymous &&
           (json_size(file->anonymous_conditions) == 0 || json_find(file->anonymous_conditions, "path", path) != NULL);
}

int authn_request(struct api_request *r)
{
    const struct http_request *q = &r->x->request;
    const struct auth_settings *s = r->api->auth;
    browser_token_take(&r->browser_token, &r->x->request);
    struct slice token = bearer(q);
    struct err why;
    bool named = q->peer != NULL && q->peer->common_name[0] != '\0';
    int proxy = s == NULL ? ERR_NOT_FOUND : front_proxy_user(&s->front_proxy, q, r->doc, &r->user, &why);
    if (proxy == 0) {
        user_finish(r, &r->user);
        return 0;
    }
    user_from_peer(q->peer, r->doc, &r->user);
    if (named && q->remote_address != NULL) /* copied: the write may outlive the connection */
        r->user.address = json_string(json_new_str(r->doc, q->remote_address));
    user_finish(r, &r->user);
    if (named)
        return 0;
    if (token.size > 0 && !r->browser_token.bad) {
        if (authn_token(r, token, NULL, &r->user, &why) == 0)
            return 0;
        r->token_rejection = json_string(json_new_str(r->doc, why.message));
    }
    if (q->peer != NULL && q->peer->refusal != NULL)
        return failure_set(&r->failure, ERR_UNAUTHORIZED, "Unauthorized: %s", q->peer->refusal);
    /* A proxy's certificate is not a credential by itself. */
    bool bad = token.size > 0 || r->browser_token.bad || (q->peer != NULL && q->peer->proxy != NULL);
    return !bad && may_be_anonymous(r->api, q->path) ? 0 : failure_set(&r->failure, ERR_UNAUTHORIZED, "Unauthorized");
}

void authn_log_rejection(struct api_request *r)
{
    struct apiserver *a = r->api;
    if (r->token_rejection.size == 0)
        return;
    if (!rate_limit_take(&a->rejection_lines, clock_monotonic_ms(&a->env->clock), REJECTION_LINE_EVERY_MS,
                         REJECTION_LINES_BURST)) {
        a->unlogged_rejections++;
        return;
    }

    const char *address = r->x == NULL ? NULL : r->x->request.remote_address;
    SCOPED(buf_release) struct buf why = {0};
    json_print_string(r->token_rejection, &why); /* it can quote a claim */
    log_warn(a->env->log, "rejected a bearer token", "client=%s why=%s unlogged=%zu", address == NULL ? "-" : address,
             why.data, a->unlogged_rejections);
    a->unlogged_rejections = 0;
}
