/* Validates the authentication and authorization flags, and reads their files. */
#include "common/base.h"

#include "apiserver/auth/authentication_config.h"
#include "apiserver/auth/authorization_config.h"
#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/settings.h"
#include "apiserver/auth/authn/token_file.h"
#include "common/text_file.h"
#include "common/crypto/tls.h"

void auth_flags_default(struct auth_flags *f)
{
    *f = (struct auth_flags){.authorization_webhook_version = "v1beta1",
                             .authorized_ttl = ACCESS_AUTHORIZED_MS,
                             .unauthorized_ttl = ACCESS_UNAUTHORIZED_MS,
                             .token_webhook_version = "v1beta1",
                             .token_ttl = 2 * 60 * 1000,
                             .oidc_username_claim = "sub",
                             .oidc_algorithms = "RS256",
                             .anonymous = true};
}

static int review_version(const char *flag, const char *version, struct err *reterr)
{
    return strcmp(version, "v1") == 0 || strcmp(version, "v1beta1") == 0
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "--%s: v1 or v1beta1", flag);
}

static int read_authorization_config(const struct auth_flags *f, struct auth_settings *s, struct err *reterr)
{
    struct auth_flags defaults;
    auth_flags_default(&defaults);
    if (f->authorization_mode != NULL || f->authorization_webhook_file != NULL ||
        strcmp(f->authorization_webhook_version, defaults.authorization_webhook_version) != 0 ||
        f->authorized_ttl != defaults.authorized_ttl || f->unauthorized_ttl != defaults.unauthorized_ttl)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--authorization-config can not be specified when --authorization-mode or "
                       "--authorization-webhook-* flags are defined");
    s->authorization_file = (struct auth_file){f->authorization_config, file_stamp(f->authorization_config)};
    return authorization_config_read(f->authorization_config, &s->modes, reterr);
}

static int read_authorization(const struct auth_flags *f, struct auth_settings *s, struct err *reterr)
{
    const char *file = f->authorization_webhook_file;
    int code = modes_parse(f->authorization_mode, &s->modes, reterr);
    if (code != 0)
        return code;
    bool asks = modes_have(&s->modes, "Webhook");
    if (asks && file == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "authorization-mode Webhook's authorization config file not passed");
    if (!asks && file != NULL)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "cannot specify --authorization-webhook-config-file without mode Webhook");
    code = review_version("authorization-webhook-version", f->authorization_webhook_version, reterr);
    for (size_t i = 0; code == 0 && i < s->modes.count; i++) {
        struct access_webhook *w = s->modes.of[i].webhook;
        if (w == NULL)
            continue;
        *w = (struct access_webhook){.name = "authorization",
                                     .version = f->authorization_webhook_version,
                                     .timeout_ms = WEBHOOK_CALL_MS,
                                     .authorized_ms = f->authorized_ttl,
                                     .unauthorized_ms = f->unauthorized_ttl};
        code = endpoint_read(file, &w->endpoint, reterr);
    }
    return code;
}

static int read_tokens(const struct auth_flags *f, struct auth_settings *s, struct err *reterr)
{
    struct buf text = {0};
    s->bootstrap_tokens = f->bootstrap_tokens;
    if (f->token_file == NULL)
        return 0;
    int code = text_file_read(f->token_file, &text, reterr);
    if (code == 0 && (code = token_file_parse(buf_slice(&text), &s->tokens, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", f->token_file); /* returns the same code */
    buf_release(&text);
    return code;
}

static int read_proxies(const struct auth_flags *f, struct auth_settings *s, struct err *reterr)
{
    const struct front_proxy *p = &f->front_proxy;
    s->front_proxy = *p;
    bool any = p->user_headers != NULL || p->group_headers != NULL || p->extra_prefixes != NULL ||
               p->allowed_names != NULL || p->uid_headers != NULL;
    if (f->proxy_ca == NULL)
        return any ? err_set(reterr, ERR_BAD_REQUEST,
                             "the --requestheader-* flags require --requestheader-client-ca-file")
                   : 0;
    if (p->user_headers == NULL)
        return err_set(
            reterr, ERR_BAD_REQUEST,
            "--requestheader-client-ca-file requires --requestheader-username-headers, such as X-Remote-User");
    if (!front_proxy_uid_headers_fit(p))
        return err_set(reterr, ERR_BAD_REQUEST, "--requestheader-uid-headers must contain X-Remote-Uid");
    return tls_new(&(struct tls_options){.ca_file = f->proxy_ca, .verify = TLS_VERIFY_IF_GIVEN}, &s->proxies, reterr);
}

static int read_required(const char *text, struct oidc_issuer *to, struct err *reterr)
{
    for (struct slice rest = slice_str(text); rest.size > 0;) {
        struct slice value = slice_cut(&rest, ','), name = slice_cut(&value, '=');
        if (name.size == 0 || value.data == NULL || to->required_count == OIDC_LIST_MAX)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "--oidc-required-claim must be a comma-separated list of at most %d claim=value pairs",
                           OIDC_LIST_MAX);
        to->required[to->required_count].name = name;
        to->required[to->required_count++].value = value;
    }
    return 0;
}

/* "-" means no prefix. By default, names other than email addresses get the issuer as a prefix, so that they cannot
 * collide with other users. */
static struct slice username_prefix(const struct auth_flags *f, struct auth_settings *s)
{
    if (f->oidc_username_prefix != NULL)
        return strcmp(f->oidc_username_prefix, "-") == 0 ? SLICE("") : slice_str(f->oidc_username_prefix);
    if (strcmp(f->oidc_username_claim, "email") == 0)
        return SLICE("");
    return slice_str(arena_printf(&s->memory, "%s#", f->oidc_issuer));
}

static int read_issuer(const struct auth_flags *f, struct auth_settings *s, struct err *reterr)
{
    bool any = f->oidc_issuer != NULL || f->oidc_client != NULL || f->oidc_ca != NULL ||
               f->oidc_username_prefix != NULL || f->oidc_groups_claim != NULL || f->oidc_groups_prefix != NULL ||
               f->oidc_required != NULL;
    if (!any)
        return 0;
    if (f->authentication_config != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "authentication-config file and oidc-* flags are mutually exclusive");
    if (f->oidc_issuer == NULL || f->oidc_client == NULL)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "oidc-issuer-url and oidc-client-id must be specified together when any oidc-* flags are set");
    if (strncmp(f->oidc_issuer, "https://", 8) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "oidc-issuer-url: URL scheme must be https");
    for (struct slice rest = slice_str(f->oidc_algorithms); rest.size > 0;) {
        struct slice name = slice_cut(&rest, ',');
        if (!slice_is(name, "RS256") && !slice_is(name, "ES256"))
            return err_set(reterr, ERR_BAD_REQUEST, "--oidc-signing-algs supports only RS256 and ES256");
    }
    struct oidc_issuer *to = s->authentication.issuers = NEW(struct oidc_issuer);
    s->authentication.issuer_count = 1;
    *to = (struct oidc_issuer){
        .url = f->oidc_issuer,
        .algorithms = f->oidc_algorithms,
        .audiences = {slice_str(f->oidc_client)},
        .audience_count = 1,
        .username = {.name = slice_str(f->oidc_username_claim), .prefix = username_prefix(f, s)},
        .groups = {.name = slice_str(f->oidc_groups_claim), .prefix = slice_str(f->oidc_groups_prefix)}};
    int code = read_required(f->oidc_required, to, reterr);
    if (code != 0 || f->oidc_ca == NULL)
        return code;
    return tls_new(&(struct tls_options){.ca_file = f->oidc_ca, .verify = TLS_VERIFY_PEER}, &to->tls, reterr);
}

static int read_token_webhook(const struct auth_flags *f, struct auth_settings *s, struct err *reterr)
{
    s->token_webhook_version = f->token_webhook_version;
    s->token_ms = f->token_ttl;
    int code = review_version("authentication-token-webhook-version", f->token_webhook_version, reterr);
    return code != 0 || f->token_webhook_file == NULL ? code
                                                      : endpoint_read(f->token_webhook_file, &s->token_webhook, reterr);
}

int auth_settings_read(const struct auth_flags *f, struct auth_settings *ret, struct err *reterr)
{
    struct auth_settings *s = ret;
    *s = (struct auth_settings){.anonymous = f->anonymous};
    int code =
        f->authorization_config != NULL ? read_authorization_config(f, s, reterr) : read_authorization(f, s, reterr);
    code = code != 0 ? code : read_tokens(f, s, reterr);
    code = code != 0 ? code : read_proxies(f, s, reterr);
    code = code != 0 ? code : read_issuer(f, s, reterr);
    code = code != 0 ? code : read_token_webhook(f, s, reterr);
    if (code == 0 && f->authentication_config != NULL) {
        s->authentication_file = (struct auth_file){f->authentication_config, file_stamp(f->authentication_config)};
        code = authentication_config_read(f->authentication_config, &s->authentication, reterr);
    }
    if (code != 0)
        auth_settings_release(s);
    return code;
}

void auth_settings_release(struct auth_settings *s)
{
    modes_release(&s->modes);
    authentication_release(&s->authentication);
    endpoint_release(&s->token_webhook);
    token_file_free(s->tokens);
    tls_unref(s->proxies);
    arena_clear(&s->memory);
    *s = (struct auth_settings){.anonymous = false};
}
