/* Adds the token of a kubernetes.io/service-account-token Secret within the token controller's write. The signing key
 * thus stays with the apiservers, and a client gets the token only by reading the Secret. */
#include "common/base.h"

#include "apiserver/auth/authn/secret_token.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/write/write_parts.h"
#include "common/encoding/base64.h"
#include "common/mem.h"

static bool lacks_token(const struct json *secret)
{
    return slice_is(json_string_at(secret, "type"), "kubernetes.io/service-account-token") &&
           json_string_at(secret, "data.token").size == 0;
}

/* The response contains the token. The controller may run as any user, so it is recognized by the permission that its
 * cache needs: a client that may list all Secrets learns nothing new. */
static bool is_controller_write(const struct api_request *r)
{
    const struct write *w = r->write;
    return (w->kind == WRITE_PATCH || w->kind == WRITE_UPDATE) && !w->creating && !w->dry_run &&
           !json_bool_at(w->tree, "immutable", false) &&
           authorizer_may_read(r->api->authorizer, &r->user, "list", &kind_secret, SLICE(""), SLICE(""));
}

void token_fill(struct api_request *r)
{
    struct verb_result *result = &r->write->result;
    SCOPED(buf_release) struct buf token = {0}, text = {0};
    struct json *whole = NULL;
    if (r->route.kind == &kind_secret && result->action != VERB_DELETE && lacks_token(result->object) &&
        is_controller_write(r) && secret_token_make(r, result->object, &token)) {
        struct json *secret = json_share(r->doc, result->object);
        base64_append(&text, buf_slice(&token));
        json_set_string(r->doc, json_ensure_object(r->doc, secret, "data"), "token", buf_slice(&text));
        int code = schema_decode(r->doc, kind_secret.type, secret, NULL, &whole, NULL);
        ASSERT(code == 0); /* it was canonical before */
        buf_reset(&result->bytes);
        json_print(whole, &result->bytes);
        result->object = whole;
        result->action = VERB_PUT;
    }
}

void token_note(struct api_request *r)
{
    if (r->api->token_key == NULL && r->write->creating &&
        slice_is(json_string_at(r->write->result.object, "type"), "kubernetes.io/service-account-token"))
        strict_note(&r->notes,
                    mem_strdup("type: no token is generated: this apiserver has no --service-account-key-file"));
}
