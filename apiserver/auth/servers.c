/* Creates and closes the authorization modes, webhook clients and OIDC issuers.
 *
 * A reload replaces a version as a whole. The old one cancels its calls, and is freed when they have ended. Requests
 * that waited for those calls start again, and are decided by the new version. */
#include "common/base.h"

#include "apiserver/auth/authorization_config.h"
#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/remote/webhook.h"
#include "apiserver/auth/servers.h"
#include "apiserver/auth/settings.h"
#include "apiserver/request/request.h"
#include "common/mem.h"
#include "common/process/config_watch.h"

/* The clients of one version of either file. The settings of the other file are empty. */
struct version {
    struct list link;
    struct authentication authentication;
    struct oidc **issuers;
    struct modes modes;
    bool owns_settings; /* the first version borrows them */
};

struct auth_servers {
    struct apiserver *api;
    struct version *authentication, *authorization;
    struct list replaced;
    struct deferred sweep;
    struct config_watch authentication_file, authorization_file;
    unsigned webhook_count; /* webhooks created so far; the next one's serial number */
};

static void client_idle(void *arg)
{
    struct auth_servers *s = arg;
    loop_defer(&s->api->env->loop, s->api->closing ? &s->api->finish : &s->sweep);
}

static struct webhook *client_new(struct auth_servers *s, struct webhook_options o)
{
    o.serial = s->webhook_count++;
    o.metrics = s->api->metrics;
    o.idle = client_idle;
    o.arg = s;
    return webhook_new(s->api->env, &o);
}

static struct version *authentication_start(struct auth_servers *s, const struct authentication *settings)
{
    struct version *v = NEW(struct version);
    v->authentication = *settings;
    v->issuers = mem_zalloc(settings->issuer_count * sizeof(struct oidc *));
    for (size_t i = 0; i < settings->issuer_count; i++)
        v->issuers[i] = oidc_new(s->api->env, s->api->metrics, &settings->issuers[i], client_idle, s);
    return v;
}

static struct version *authorization_start(struct auth_servers *s, const struct modes *modes)
{
    struct version *v = NEW(struct version);
    v->modes = s->api->authorizer->modes = *modes;
    for (size_t i = 0; i < modes->count; i++) {
        struct access_webhook *w = modes->of[i].webhook;
        if (w != NULL)
            w->client = client_new(s, (struct webhook_options){.name = w->name,
                                                               .endpoint = &w->endpoint,
                                                               .says_yes = "status.allowed",
                                                               .yes_ms = w->authorized_ms,
                                                               .no_ms = w->unauthorized_ms,
                                                               .timeout_ms = w->timeout_ms});
    }
    return v;
}

static struct webhook *client_of(const struct mode *m) { return m->webhook == NULL ? NULL : m->webhook->client; }

static void version_close(struct version *v)
{
    for (size_t i = 0; i < v->authentication.issuer_count; i++)
        oidc_close(v->issuers[i]);
    for (size_t i = 0; i < v->modes.count; i++)
        webhook_close(client_of(&v->modes.of[i]));
}

static bool version_open(const struct version *v)
{
    bool open = false;
    for (size_t i = 0; i < v->authentication.issuer_count; i++)
        open |= oidc_open(v->issuers[i]);
    for (size_t i = 0; i < v->modes.count; i++)
        open |= webhook_open(client_of(&v->modes.of[i]));
    return open;
}

static void version_free(struct version *v)
{
    for (size_t i = 0; i < v->authentication.issuer_count; i++)
        oidc_free(v->issuers[i]);
    for (size_t i = 0; i < v->modes.count; i++)
        webhook_free(client_of(&v->modes.of[i]));
    if (v->owns_settings) {
        authentication_release(&v->authentication);
        modes_release(&v->modes);
    }
    mem_free(v->issuers);
    mem_free(v);
}

static void sweep(struct deferred *d)
{
    struct auth_servers *s = container_of(d, struct auth_servers, sweep);
    LIST_FOR_EACH(node, &s->replaced)
    {
        struct version *v = container_of(node, struct version, link);
        if (!version_open(v)) {
            list_remove(&v->link);
            version_free(v);
        }
    }
}

static void replace(struct auth_servers *s, struct version **current, struct version *fresh)
{
    struct version *old = *current;
    fresh->owns_settings = true;
    *current = fresh;
    list_push_back(&s->replaced, &old->link);
    version_close(old);
    loop_defer(&s->api->env->loop, &s->sweep);
}

static int authentication_reload(struct config_watch *w, struct err *reterr)
{
    struct auth_servers *s = container_of(w, struct auth_servers, authentication_file);
    struct authentication settings;
    const int code = authentication_config_read(w->file, &settings, reterr);
    if (code != 0)
        return code;
    struct version *fresh = authentication_start(s, &settings);
    for (size_t i = 0; i < settings.issuer_count; i++)
        for (size_t k = 0; k < s->authentication->authentication.issuer_count; k++)
            oidc_inherit(fresh->issuers[i], s->authentication->issuers[k]);
    replace(s, &s->authentication, fresh);
    return 0;
}

/* A file that lost RBAC or Node by mistake would stop the cluster at once. */
static int authorization_reload(struct config_watch *w, struct err *reterr)
{
    struct auth_servers *s = container_of(w, struct auth_servers, authorization_file);
    struct modes modes;
    const int code = authorization_config_read(w->file, &modes, reterr);
    if (code != 0)
        return code;
    const char *type = modes_difference(&modes, &s->authorization->modes);
    if (type != NULL) {
        modes_release(&modes);
        return err_set(reterr, ERR_BAD_REQUEST, "%s: authorizers: adding or removing the type %s needs a restart",
                       w->file, type);
    }
    replace(s, &s->authorization, authorization_start(s, &modes));
    return 0;
}

static void follow(struct auth_servers *s, struct config_watch *w, const struct auth_file *f)
{
    w->file = f->path;
    w->stamp = f->stamp;
    w->metrics = s->api->metrics;
    if (f->path != NULL)
        config_watch_start(w, s->api->env);
}

void auth_make(struct apiserver *a, const struct auth_settings *settings)
{
    struct auth_servers *s = a->auth_servers = NEW(struct auth_servers);
    struct auth_settings defaults = {.anonymous = true};
    a->auth = settings;
    if (settings == NULL) {
        (void)modes_parse(NULL, &defaults.modes, NULL); /* the default is well formed, and owns no memory */
        settings = &defaults;
    }
    s->api = a;
    list_init(&s->replaced);
    deferred_init(&s->sweep, sweep);
    s->authentication = authentication_start(s, &settings->authentication);
    s->authorization = authorization_start(s, &settings->modes);
    if (settings->token_webhook.url != NULL)
        a->token_webhook = client_new(s, (struct webhook_options){.name = "authentication",
                                                                  .endpoint = &a->auth->token_webhook,
                                                                  .says_yes = "status.authenticated",
                                                                  .yes_ms = settings->token_ms,
                                                                  .no_ms = settings->token_ms,
                                                                  .timeout_ms = WEBHOOK_CALL_MS});
    s->authentication_file = (struct config_watch){.topic = "authentication", .reload = authentication_reload};
    s->authorization_file = (struct config_watch){.topic = "authorization", .reload = authorization_reload};
    follow(s, &s->authentication_file, &settings->authentication_file);
    follow(s, &s->authorization_file, &settings->authorization_file);
}

const struct authentication *auth_authentication(const struct apiserver *a)
{
    return &a->auth_servers->authentication->authentication;
}

struct oidc *auth_issuer(const struct apiserver *a, size_t index)
{
    ASSERT(index < auth_authentication(a)->issuer_count);
    return a->auth_servers->authentication->issuers[index];
}

bool auth_is_current(const struct apiserver *a)
{
    const struct auth_servers *s = a->auth_servers;
    return config_watch_is_current(&s->authentication_file) && config_watch_is_current(&s->authorization_file);
}

bool auth_open(const struct apiserver *a)
{
    struct auth_servers *s = a->auth_servers;
    bool open = webhook_open(a->token_webhook) || version_open(s->authentication) || version_open(s->authorization);
    LIST_FOR_EACH(node, &s->replaced)
    open |= version_open(container_of(node, struct version, link));
    return open;
}

void auth_close(struct apiserver *a)
{
    struct auth_servers *s = a->auth_servers;
    config_watch_stop(&s->authentication_file);
    config_watch_stop(&s->authorization_file);
    webhook_close(a->token_webhook);
    version_close(s->authentication);
    version_close(s->authorization);
}

void auth_free(struct apiserver *a)
{
    struct auth_servers *s = a->auth_servers;
    loop_undefer(&a->env->loop, &s->sweep);
    sweep(&s->sweep);
    webhook_free(a->token_webhook);
    version_free(s->authentication);
    version_free(s->authorization);
    mem_free(s);
}
