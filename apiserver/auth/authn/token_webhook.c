/* Builds TokenReviews and reads their status. */
#include "common/base.h"

#include "apiserver/auth/authn/token_webhook.h"
#include "apiserver/auth/remote/webhook.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/json.h"
#include "common/separated.h"

void token_review_make(const char *version, struct slice token, struct token_audiences audiences, struct buf *out)
{
    buf_printf(out,
               "{\"kind\":\"TokenReview\",\"apiVersion\":\"authentication.k8s.io/%s\",\"spec\":{\"token\":", version);
    json_print_string(token, out);
    buf_append_str(out, ",\"audiences\":");
    if (json_size(audiences.wanted) > 0) {
        json_print(audiences.wanted, out);
        buf_append_str(out, "}}");
        return;
    }

    buf_append_char(out, '[');
    for (struct slice rest = slice_str(audiences.own); rest.size > 0;) {
        json_print_string(slice_cut(&rest, ','), out);
        buf_append_str(out, rest.size > 0 ? "," : "");
    }
    buf_append_str(out, "]}}");
}

/* A server that returns no audiences is not aware of them, and speaks only for ours. */
static bool is_for(const struct json *returned, struct token_audiences audiences)
{
    const bool is_aware = json_size(returned) > 0, names_some = json_size(audiences.wanted) > 0;
    for (struct json_iterator i = json_iterate(is_aware ? returned : audiences.wanted); json_next(&i);)
        if (is_aware && names_some ? json_has_slice(audiences.wanted, json_string(i.value))
                                   : separated_has(slice_str(audiences.own), ',', json_string(i.value)))
            return true;
    return !is_aware && !names_some;
}

int token_review_read(struct slice answer, struct token_audiences audiences, struct json_doc *d, struct user *ret,
                      struct err *reterr)
{
    struct json *review = NULL;
    if (json_parse(d, answer, &review, NULL) != 0) /* validated on arrival */
        return ERR_NOT_FOUND;
    const struct json *about = json_at(review, "status.user"), *extra = json_get(about, "extra");
    struct slice error = json_string_at(review, "status.error");
    if (!json_bool_at(review, "status.authenticated", false))
        return error.size == 0 ? ERR_NOT_FOUND : err_set(reterr, ERR_UNAUTHORIZED, "%.*s", SLICE_ARGS(error));
    const struct json *returned = json_at(review, "status.audiences");
    if (!is_for(returned, audiences))
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: it is for another audience");
    struct user u = {.name = json_string_at(about, "username"),
                     .uid = json_string_at(about, "uid"),
                     .audiences = json_size(returned) > 0 ? returned : NULL,
                     .extra = json_type(extra) == JSON_OBJECT && json_size(extra) > 0 ? extra : NULL};
    if (u.name.size == 0)
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: the webhook returned no user name");
    struct json_iterator i = json_iterate(json_get(about, "groups"));
    while (json_next(&i)) {
        if (u.group_count == USER_GROUPS_MAX - 1) /* every user gets one more group */
            return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: more than %d groups", USER_GROUPS_MAX - 1);
        user_add_group(&u, d, json_string(i.value));
    }
    *ret = u;
    return 0;
}

int token_webhook(struct webhook *w, const char *version, struct slice token, struct token_audiences audiences,
                  struct pending_webhooks *asked, struct json_doc *d, struct user *ret, struct err *reterr)
{
    struct buf review = {0};
    token_review_make(version, token, audiences, &review);
    const struct answer *answer = webhook_ask(w, buf_slice(&review), asked);
    buf_release(&review);
    if (answer == NULL)
        return err_set(reterr, ERR_UNAUTHORIZED, "invalid bearer token: the webhook was not called");
    if (answer->text.size == 0)
        return err_set(reterr, ERR_UNAUTHORIZED, "%s", answer->why.data);
    return token_review_read(buf_slice(&answer->text), audiences, d, ret, reterr);
}
