/* Creates and closes the authorization modes, webhook clients and OIDC issuers. */
#include "common/base.h"

#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/servers.h"
#include "apiserver/auth/settings.h"
#include "apiserver/auth/remote/webhook.h"
#include "apiserver/request/request.h"
#include "common/mem.h"

static void auth_idle(void *arg)
{
    struct apiserver *a = arg;
    loop_defer(&a->env->loop, &a->finish);
}

void auth_make(struct apiserver *a, const struct auth_settings *s)
{
    struct authorizer *z = a->authorizer;
    if (s == NULL) {
        (void)modes_parse(NULL, &z->modes, NULL); /* the default is well formed */
        return;
    }
    struct webhook_options access = {.name = "authorization",
                                     .endpoint = &s->access_webhook,
                                     .says_yes = "status.allowed",
                                     .yes_ms = s->authorized_ms,
                                     .no_ms = s->unauthorized_ms,
                                     .metrics = a->metrics,
                                     .idle = auth_idle,
                                     .arg = a};
    struct webhook_options token = access;
    token.name = "authentication";
    token.endpoint = &s->token_webhook;
    token.says_yes = "status.authenticated";
    token.yes_ms = token.no_ms = s->token_ms;
    a->auth = s;
    z->modes = s->modes;
    z->webhook_version = s->access_webhook_version;
    z->webhook = s->access_webhook.url == NULL ? NULL : webhook_new(a->env, &access);
    a->token_webhook = s->token_webhook.url == NULL ? NULL : webhook_new(a->env, &token);
    a->issuers = mem_zalloc((s->issuer_count + 1) * sizeof a->issuers[0]);
    for (; a->issuer_count < s->issuer_count; a->issuer_count++)
        a->issuers[a->issuer_count] = oidc_new(a->env, &s->issuers[a->issuer_count], auth_idle, a);
}

bool auth_open(const struct apiserver *a)
{
    bool open = webhook_open(a->authorizer->webhook) || webhook_open(a->token_webhook);
    for (size_t i = 0; i < a->issuer_count; i++)
        open |= oidc_open(a->issuers[i]);
    return open;
}

void auth_close(struct apiserver *a)
{
    webhook_close(a->authorizer->webhook);
    webhook_close(a->token_webhook);
    for (size_t i = 0; i < a->issuer_count; i++)
        oidc_close(a->issuers[i]);
}

void auth_free(struct apiserver *a)
{
    webhook_free(a->authorizer->webhook);
    webhook_free(a->token_webhook);
    for (size_t i = 0; i < a->issuer_count; i++)
        oidc_free(a->issuers[i]);
    mem_free(a->issuers);
}
