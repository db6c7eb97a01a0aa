/* Hashes the parts of an EncryptionConfiguration on which all masters must agree; see encryption_digest.h. */
#include "common/base.h"
#include "common/kube/encryption_digest.h"

#include "common/encoding/json.h"
#include "common/encoding/yaml.h"

static void add(struct buf *out, const char *label, struct slice text)
{
    buf_append_str(out, label);
    json_print_string(text, out);
}

/* A provider is an object with one member. Kubernetes' own output has the others as null. */
static void add_provider(struct buf *out, const struct json *provider)
{
    for (struct json_iterator i = json_iterate(provider); json_next(&i);) {
        if (json_type(i.value) == JSON_NULL)
            continue;

        add(out, "provider", i.key);
        add(out, "name", json_string_at(i.value, "name"));
        for (struct json_iterator key = json_iterate(json_get(i.value, "keys")); json_next(&key);) {
            add(out, "key", json_string_at(key.value, "name"));
            add(out, "secret", json_string_at(key.value, "secret"));
        }
    }
}

void encryption_digest(struct slice yaml, char ret[ENCRYPTION_DIGEST_TEXT])
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL;
    SCOPED(buf_release) struct buf text = {0}, parts = {0};
    if (yaml_to_json(yaml, &text, NULL) == 0)
        (void)json_parse(d, buf_slice(&text), &all, NULL); /* an invalid file has no keys */

    for (struct json_iterator rule = json_iterate(json_get(all, "resources")); json_next(&rule);) {
        for (struct json_iterator i = json_iterate(json_get(rule.value, "resources")); json_next(&i);)
            add(&parts, "resource", json_string(i.value));
        for (struct json_iterator i = json_iterate(json_get(rule.value, "providers")); json_next(&i);)
            add_provider(&parts, i.value);
    }
    tls_sha256_text(buf_slice(&parts), ret);
}
