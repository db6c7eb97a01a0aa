/* The rules of a PodCertificateRequest's status. As in Kubernetes, the first group of rules that fails ends the check. */
#include "common/base.h"

#include "apiserver/kinds/auth/certificate_status.h"
#include "apiserver/kinds/shared/types.h"
#include "common/crypto/pki_pod.h"
#include "common/encoding/base64.h"
#include "common/encoding/pem.h"
#include "common/env/clock.h"
#include "common/kube/condition.h"

#define CHAIN "status.certificateChain"
#define CHAIN_BYTES_MAX (100 * 1024)
#define SKEW_S 300
#define REFRESH_MARGIN_S 600
#define LIFETIME_MIN_S 3600

static void check_decisions(struct check *c, const struct json *conditions)
{
    static const char *const types[] = {"Issued", "Denied", "Failed", NULL}, *const only_true[] = {"True", NULL};
    size_t count = 0;
    for (struct json_iterator i = json_iterate(conditions); json_next(&i);) {
        SCOPED_TEXT char *place = mem_printf("[%zu]", i.position - 1); /* Kubernetes has a dot before the index */
        const size_t mark = check_enter(c, place);
        const bool is_known = is_one_of(json_string_at(i.value, "type"), types);

        if (!is_known)
            check_fail_one_of_at(c, "type", json_get(i.value, "type"), types);
        if (is_known && ++count > 1)
            check_fail_at(c, "type", CHECK_INVALID, json_get(i.value, "type"),
                          "There may be at most one condition with type \"Issued\", \"Denied\", or \"Failed\"");
        if (is_known && !is_one_of(json_string_at(i.value, "status"), only_true))
            check_fail_one_of_at(c, "status", json_get(i.value, "status"), only_true);
        check_leave(c, mark);
    }
    check_conditions_fully(c, conditions);
}

/* --- an issued certificate --- */

static bool is_email_address(struct slice text)
{
    const struct slice local = slice_cut(&text, '@');
    return local.size > 0 && text.size > 0 && !text_has(text, "@") && !text_has(text, " ");
}

static void check_name(void *arg, bool is_email, struct slice name)
{
    struct check *c = arg;
    if (is_email) {
        if (!is_email_address(name))
            check_fail_text_at(c, CHAIN, CHECK_INVALID, name,
                               "leaf certificate should not contain invalid EmailAddress");
        return;
    }

    if (name.size == 0)
        check_fail_text_at(c, CHAIN, CHECK_INVALID, name, "leaf certificate should not contain empty DNSName");
    if (text_has(name, ".."))
        check_fail_text_at(c, CHAIN, CHECK_INVALID, name, "leaf certificate's DNSName should not contain '..'");
    if (slice_has_prefix(name, SLICE(".")) || slice_has_suffix(name, SLICE(".")))
        check_fail_text_at(c, CHAIN, CHECK_INVALID, name,
                           "leaf certificate's DNSName should not start or end with '.'");
}

static void refuse_chain(struct check *c, const struct json *object, const char *text)
{
    check_fail_text_at(c, CHAIN, CHECK_INVALID, json_string_at(object, CHAIN), "%s", text);
}

/* Takes the leaf off `chain`. False: it is not a certificate for the requested key. */
static bool check_leaf(struct check *c, const struct json *object, struct slice *chain, struct pki_facts *ret)
{
    SCOPED(pem_block_release) struct pem_block leaf = {0};
    SCOPED(buf_release) struct buf request = {0};
    (void)base64_decode(json_string_at(object, "spec.stubPKCS10Request"), &request); /* decoding has checked it */

    if (!pem_next(chain, &leaf))
        refuse_chain(c, object, "issued certificate chain must contain at least one certificate");
    else if (!slice_is(leaf.type, PEM_CERTIFICATE))
        refuse_chain(c, object, "issued certificate chain must consist entirely of CERTIFICATE PEM blocks");
    else if (!pki_facts_read(buf_slice(&leaf.bytes), ret))
        refuse_chain(c, object, "leaf certificate does not parse as valid X.509");
    if (c->count > 0)
        return false;

    pki_text_names(buf_slice(&leaf.bytes), check_name, c);
    if (pki_has_requested_key(buf_slice(&leaf.bytes), buf_slice(&request)))
        return true;

    refuse_chain(c, object, "leaf certificate was not issued to the requested public key");
    return false;
}

static int64_t seconds_at(struct check *c, const struct json *object, const char *path, const char *rule)
{
    int64_t us = 0;
    if (time_parse(json_string_at(object, path), &us) != 0)
        check_fail_at(c, path, CHECK_REQUIRED, NULL, "must be present and %s", rule);
    return us / 1000000;
}

static void refuse_time(struct check *c, const struct json *object, const char *path, const char *text)
{
    check_fail_at(c, path, CHECK_INVALID, json_at(object, path), "%s", text);
}

static void check_times(struct check *c, const struct json *object, const struct pki_facts *leaf, int64_t now_s)
{
    const int64_t from = seconds_at(c, object, "status.notBefore", "consistent with the issued certificate");
    const int64_t until = seconds_at(c, object, "status.notAfter", "consistent with the issued certificate");
    const int64_t refresh =
        seconds_at(c, object, "status.beginRefreshAt", "in the range [notbefore+10min, notafter-10min]");
    if (c->count > 0)
        return;

    const int64_t most = json_int_at(object, "spec.maxExpirationSeconds", 0);
    SCOPED_TEXT char *nanoseconds = mem_printf("%lld000000000", (long long)(until - from));
    if (from != leaf->from_s)
        refuse_time(c, object, "status.notBefore", "must be set to the NotBefore time encoded in the leaf certificate");
    else if (from <= now_s - SKEW_S || from > now_s + SKEW_S)
        refuse_time(c, object, "status.notBefore", "must be set to within 5 minutes of kube-apiserver's current time");
    else if (until != leaf->until_s)
        refuse_time(c, object, "status.notAfter", "must be set to the NotAfter time encoded in the leaf certificate");
    else if (until - from < LIFETIME_MIN_S)
        check_fail_shown(c, CHAIN, CHECK_INVALID, nanoseconds, "leaf certificate lifetime must be >= 1 hour");
    else if (until - from > most)
        check_fail_shown(c, CHAIN, CHECK_INVALID, nanoseconds,
                         "leaf certificate lifetime must be <= spec.maxExpirationSeconds (%lld)", (long long)most);
    else if (refresh < from + REFRESH_MARGIN_S)
        refuse_time(c, object, "status.beginRefreshAt", "must be at least 10 minutes after status.notBefore");
    else if (refresh > until - REFRESH_MARGIN_S)
        refuse_time(c, object, "status.beginRefreshAt", "must be at least 10 minutes before status.notAfter");
}

static void check_intermediates(struct check *c, const struct json *object, struct slice chain)
{
    SCOPED(pem_block_release) struct pem_block block = {0};
    struct pki_facts facts;
    while (c->count == 0 && pem_next(&chain, &block)) {
        if (!slice_is(block.type, PEM_CERTIFICATE)) /* with Kubernetes' spelling */
            refuse_chain(c, object, "issued certificate chain must consist entirely of CERTFICATE PEM blocks");
        else if (!pki_facts_read(buf_slice(&block.bytes), &facts))
            refuse_chain(c, object, "intermediate certificate does not parse as valid X.509");
    }
}

static void check_issued(struct check *c, const struct json *object, int64_t now_s)
{
    struct slice chain = json_string_at(object, CHAIN);
    struct pki_facts leaf = {0};

    check_text_size(c, object, CHAIN, CHAIN_BYTES_MAX);
    if (c->count == 0 && check_leaf(c, object, &chain, &leaf))
        check_times(c, object, &leaf, now_s);
    check_intermediates(c, object, chain);
}

/* --- the transition --- */

static bool has_certificate_fields(const struct json *status)
{
    static const char *const fields[] = {"certificateChain", "notBefore", "beginRefreshAt", "notAfter"};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (json_string_at(status, fields[i]).size > 0)
            return true;
    return false;
}

void check_certificate_status(struct check *c, const struct json *object, const struct json *old, int64_t now_us)
{
    const struct json *status = json_get(object, "status");
    const char *refusal = NULL;
    check_member(c, object, "status.conditions", check_decisions);
    if (c->count > 0)
        return;

    if (json_size(json_at(old, "status.conditions")) > 0)
        refusal = "immutable after PodCertificateRequest is issued, denied, or failed";
    else if (condition_find(status, "Issued") != NULL)
        check_issued(c, object, now_us / 1000000);
    else if (has_certificate_fields(status) && json_size(json_get(status, "conditions")) > 0)
        refusal = "non-condition status fields must be empty when denying or failing the PodCertificateRequest";
    else if (has_certificate_fields(status))
        refusal = "status is immutable unless transitioning to \"Issued\", \"Denied\", or \"Failed\"";

    if (refusal != NULL)
        check_fail_shown(c, "status", CHECK_INVALID, NULL, "%s", refusal);
}
