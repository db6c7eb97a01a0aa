/* Converts and surveys the data of a kube-apiserver; see rsctl_kubernetes.h. */
#include "common/base.h"
#include "tools/rsctl/rsctl_kubernetes.h"

#include "apiserver/custom/custom.h"
#include "apiserver/encryption/providers.h"
#include "apiserver/kinds/internal_keys.h"
#include "apiserver/kinds/kubernetes_storage.h"
#include "common/kube/fields.h"
#include "common/kube/version.h"
#include "common/text_file.h"
#include "tools/rsctl/rsctl.h"

#define ENCRYPTED "k8s:enc:"
#define DEFINITIONS "/registry/apiextensions.k8s.io/customresourcedefinitions/"
#define EXAMPLES_MAX 10
#define NAME_BYTES_MAX ((size_t)60)

int conversion_load_keys(struct conversion *c, const char *configuration_file, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = text_file_read(configuration_file, &text, reterr);
    if (rv == 0)
        rv = providers_parse(buf_slice(&text), &c->providers, reterr);
    if (rv == 0)
        plugins_bind(&c->plugins, c->providers);

    return rv == 0 ? 0 : err_wrap(reterr, rv, "--encryption-config");
}

void conversion_release(struct conversion *c)
{
    providers_free(c->providers);
    plugins_release(&c->plugins);
    buf_release(&c->plain);
    buf_release(&c->value);
    buf_release(&c->lost);
    MAP_RELEASE_WITH(&c->refused, mem_free);
    MAP_RELEASE_WITH(&c->dropped, mem_free);
    MAP_RELEASE_WITH(&c->clues, mem_free);
}

/* --- versions --- */

/* A wrong key of aescbc sometimes gives valid padding. */
static bool is_object(struct slice plain)
{
    return slice_has_prefix(plain, SLICE("k8s\0")) || slice_has_prefix(plain, SLICE("{\""));
}

/* The value is k8s:enc:PROVIDER:VERSION:NAME:CIPHERTEXT. */
static int decrypt(struct conversion *c, const struct kv *kv, struct err *reterr)
{
    struct slice rest = slice_from(kv->value, strlen(ENCRYPTED));
    rest.size = MIN(rest.size, NAME_BYTES_MAX);
    const struct slice provider = slice_cut(&rest, ':');
    const struct slice version = slice_cut(&rest, ':'), name = slice_cut(&rest, ':');

    if (slice_is(provider, "kms") && slice_is(version, "v1"))
        return err_set(reterr, ERR_FORMAT,
                       "it is encrypted by a plugin of KMS v1: rewrite it with one of KMS v2 first");
    if (c->providers == NULL)
        return err_set(reterr, ERR_FORMAT, "it is encrypted: give the source's file with --encryption-config");

    bool outdated = false;
    buf_reset(&c->plain);
    (void)providers_ready(c->providers, kv->key, kv->value); /* it asks a plugin for the value's seed */
    plugins_await_seeds(&c->plugins);
    if (providers_open(c->providers, kv->key, kv->value, &c->plain, &outdated) == OPENED &&
        is_object(buf_slice(&c->plain)))
        return 0;

    if (slice_is(provider, "kms"))
        return err_set(reterr, ERR_FORMAT,
                       "it cannot be decrypted: --encryption-config must name the KMS provider \"%.*s\", and its "
                       "plugin must run here",
                       SLICE_ARGS(name));
    return err_set(reterr, ERR_FORMAT, "it cannot be decrypted: --encryption-config lacks the right %.*s key \"%.*s\"",
                   SLICE_ARGS(provider), SLICE_ARGS(name));
}

static void note_skipped_rules(struct slice definition, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree;
    if (json_parse(d, definition, &tree, NULL) == 0)
        for (struct json_iterator i = json_iterate(json_at(tree, "spec.versions")); json_next(&i);)
            custom_skipped_rules(json_at(i.value, "schema.openAPIV3Schema"), out);
}

/* Returns what kubernetes_stored does. */
static int convert(struct conversion *c, struct kv *kv, struct err *reterr)
{
    const bool is_encrypted = slice_has_prefix(kv->value, SLICE(ENCRYPTED)) && !kubernetes_is_internal(kv->key);
    if (is_encrypted && decrypt(c, kv, reterr) != 0)
        return reterr->code;

    const struct slice plain = is_encrypted ? buf_slice(&c->plain) : kv->value;
    const int what = kubernetes_stored(kv->key, plain, &c->value, reterr);
    if (what == KUBERNETES_UNSERVED)
        buf_printf(&c->lost, "the kind %s", c->value.data);
    if (what == KUBERNETES_CHANGED)
        kubernetes_lost_fields(plain, &c->lost);
    if (slice_has_prefix(kv->key, SLICE(DEFINITIONS)))
        note_skipped_rules(what == KUBERNETES_CHANGED ? buf_slice(&c->value) : plain, &c->lost);

    if (what == KUBERNETES_CHANGED && !is_encrypted)
        kv->value = buf_slice(&c->value);
    return what;
}

/* Each version replaces what was recorded of the one before. */
static void record(struct map *m, struct slice key, struct slice text)
{
    mem_free(text.size > 0 ? map_put(m, key, mem_slice_dup(text)) : map_remove(m, key));
}

bool conversion_take(struct conversion *c, struct kv *kv)
{
    struct err why;
    buf_reset(&c->value);
    buf_reset(&c->lost);
    const int what = convert(c, kv, &why);

    record(&c->refused, kv->key, slice_str(what < 0 ? why.message : ""));
    record(&c->dropped, kv->key, buf_slice(&c->lost));
    if (origin_is_clue(kv->key))
        record(&c->clues, kv->key, what == KUBERNETES_CHANGED ? buf_slice(&c->value) : SLICE(""));

    c->has_gaps |= what < 0;
    return what == KUBERNETES_SAME || what == KUBERNETES_CHANGED;
}

int conversion_check(const struct conversion *c, struct err *reterr)
{
    const struct map_entry *e = map_next(&c->refused, &(size_t){0});
    return e == NULL ? 0 : err_set(reterr, ERR_FORMAT, "%.200s: %s", e->key, (const char *)e->value);
}

/* The record joins the newest revision, because `rsctl import` goes on with the source's next one. */
int conversion_finish(const struct conversion *c, struct state_import *t, struct err *reterr)
{
    const int64_t revision = state_import_revision(t);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf value = {0};
    kubernetes_release_record(json_int_at(origin_describe(&c->clues, d), "minor", KUBE_MINOR_NUMBER), &value);

    const struct kv kv = {.key = SLICE(RELEASE_KEY),
                          .value = buf_slice(&value),
                          .create_revision = revision,
                          .mod_revision = revision,
                          .version = 1};
    const int rv = state_import_version(t, &kv, reterr);
    if (rv == 0 && c->has_gaps)
        state_import_settle(t, revision, revision);

    return rv;
}

/* --- the survey --- */

static void count(struct json_doc *d, struct json *reasons, struct slice reason, struct slice key)
{
    if (json_get_slice(reasons, reason) == NULL)
        json_add_slice(d, reasons, reason, json_new_object(d));

    struct json *group = json_get_slice(reasons, reason), *examples = json_ensure_array(d, group, "examples");
    json_set_int(d, group, "count", json_int_at(group, "count", 0) + 1);
    if (json_size(examples) < EXAMPLES_MAX)
        json_append(examples, json_new_string(d, key));
}

static struct json *by_reason(const struct map *objects, struct json_doc *d)
{
    struct json *reasons = json_new_object(d);
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(objects, &at)) != NULL;)
        for (struct slice lines = slice_str(e->value); lines.size > 0;)
            count(d, reasons, slice_cut(&lines, '\n'), map_key(e));
    return reasons;
}

struct json *conversion_survey(struct conversion *c, struct json_doc *d)
{
    struct json *survey = origin_describe(&c->clues, d);
    json_set(d, survey, "refused", by_reason(&c->refused, d));
    json_set(d, survey, "dropped", by_reason(&c->dropped, d));

    const char *socket = plugins_find_failing(&c->plugins); /* an API server would wait for it */
    if (socket != NULL) {
        SCOPED_TEXT char *reason = mem_printf("the KMS plugin at %s is not healthy: run it on this machine", socket);
        json_set(d, json_get(survey, "refused"), reason, json_new_object(d));
    }
    return survey;
}

void conversion_warn(const struct conversion *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (struct json_iterator i = json_iterate(by_reason(&c->dropped, d)); json_next(&i);)
        rsctl_note("skipping %.*s: keelson does not serve it", SLICE_ARGS(i.key));

    if (c->has_gaps && c->refused.size == 0)
        rsctl_note("skipping the history: some old versions cannot be read");
}
