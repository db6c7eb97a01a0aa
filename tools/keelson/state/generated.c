/* Writes the files that follow from the settings; see generated.h. */
#include "common/base.h"
#include "tools/keelson/state/generated.h"

#include "common/crypto/sha256.h"
#include "common/encoding/yaml.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"

/* Takes `path`. */
static int write_durably(char *path, struct slice text, struct err *reterr)
{
    int rv = file_write_durably(path, text, 0600, reterr);
    mem_free(path);
    return rv;
}

/* --- encryption at rest --- */

static int first_encryption(const struct cluster *c, struct buf *out, struct err *reterr)
{
    SCOPED(buf_release) struct buf secret = {0};
    uint8_t key[SHA256_SIZE];
    const int rv = pki_read(c, "service-account.key", &secret, reterr);
    if (rv == 0) {
        struct sha256 *hash = sha256_new();
        sha256_add(hash, SLICE("keelson: encryption at rest\n"));
        sha256_add(hash, buf_slice(&secret));
        sha256_end(hash, key);
        buf_append_str(out, "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: "
                            "[{resources: [secrets], providers: [{aesgcm: {keys: [{name: key1, secret: \"");
        base64_append(out, slice_of(key, sizeof key));
        buf_append_str(out, "\"}]}}]}]}");
    }
    return rv;
}

/* The first provider writes, and all read. */
static void place_identity(struct json_doc *d, struct json *providers, bool first)
{
    for (struct json_iterator i = json_iterate(providers); json_next(&i);)
        if (json_get(i.value, "identity") != NULL)
            json_iterator_remove(&i);
    struct json *identity = json_new_object(d);
    json_set(d, identity, "identity", json_new_object(d));
    json_insert(providers, first ? 0 : json_size(providers), identity);
}

static int write_encryption(const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf(KEELSON_ENCRYPTION_FILE, c->directory);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL;
    SCOPED(buf_release) struct buf yaml = {0}, text = {0};
    int rv = path_is_absent(path) ? first_encryption(c, &yaml, reterr) : text_file_read(path, &yaml, reterr);
    if (rv == 0 &&
        (yaml_to_json(buf_slice(&yaml), &text, reterr) != 0 || json_parse(d, buf_slice(&text), &all, reterr) != 0))
        rv = err_wrap(reterr, ERR_CORRUPT, "%s", path);
    for (struct json_iterator i = json_iterate(json_get(all, "resources")); json_next(&i);)
        if (json_type(json_get(i.value, "providers")) == JSON_ARRAY)
            place_identity(d, json_get(i.value, "providers"), !c->encrypt_secrets);
    if (rv == 0) {
        buf_reset(&text);
        json_print_pretty(all, &text);
        rv = write_durably(mem_strdup(path), buf_slice(&text), reterr);
    }
    return rv;
}

/* --- audit --- */

/* Health checks and the renewals of Leases would be nearly all of the log. Credentials never reach it. */
static void print_audit_policy(const struct cluster *c, struct buf *out)
{
    buf_printf(out,
               "{\"apiVersion\": \"audit.k8s.io/v1\", \"kind\": \"Policy\", \"omitStages\": [\"RequestReceived\"], "
               "\"rules\": [\n"
               " {\"level\": \"None\", \"nonResourceURLs\": [\"/healthz*\", \"/livez*\", \"/readyz*\"]},\n"
               " {\"level\": \"None\", \"verbs\": [\"get\", \"update\"],\n"
               "  \"resources\": [{\"group\": \"coordination.k8s.io\", \"resources\": [\"leases\"]}]},\n"
               " {\"level\": \"Metadata\", \"resources\": [\n"
               "  {\"group\": \"\", \"resources\": [\"secrets\", \"configmaps\", \"serviceaccounts/token\"]},\n"
               "  {\"group\": \"authentication.k8s.io\", \"resources\": [\"tokenreviews\"]}]},\n"
               " {\"level\": \"%s\"}]}\n",
               c->audit);
}

/* --- registries --- */

/* containerd's URL for a project of Harbor is https://HOST/v2/PROJECT. A pull adds the API's prefix itself. */
static struct slice mirror_project(struct slice path)
{
    return slice_is(path, "/v2") || slice_has_prefix(path, SLICE("/v2/")) ? slice_from(path, strlen("/v2")) : path;
}

static void print_registry(const struct cluster *c, const char *name, struct buf *out)
{
    SCOPED(buf_release) struct buf item = {0};
    buf_printf(out, "\n[[registry]]\nlocation = \"%s\"\ninsecure = %s\n", name,
               list_has(c->insecure_registries, slice_str(name)) ? "true" : "false");
    for (struct slice rest = slice_str(c->mirrors); list_next(&rest, &item);) {
        struct slice url = buf_slice(&item);
        if (!slice_is(slice_cut(&url, '='), name))
            continue;
        const struct slice location = mirror_location(url), host = slice_of(location.data, slice_find(location, '/'));
        const struct slice project = mirror_project(slice_from(location, host.size));
        const bool is_plain = slice_has_prefix(url, SLICE("http://"));
        buf_printf(out, "[[registry.mirror]]\nlocation = \"%.*s%.*s\"\ninsecure = %s\n%s", SLICE_ARGS(host),
                   SLICE_ARGS(project), is_plain || list_has(c->insecure_registries, host) ? "true" : "false",
                   is_plain ? "plain-http = true\n" : "");
    }
}

/* See containers-registries.conf(5). The settings' rules allow no character that TOML would have to escape. */
static void print_registries(const struct cluster *c, struct buf *out)
{
    SCOPED(buf_release) struct buf all = {0}, item = {0}, done = {0};
    buf_append_str(out, "# Written by keelson from the setting \"registries\".\n");
    buf_printf(&all, "%s %s", c->mirrors, c->insecure_registries);
    for (struct slice rest = buf_slice(&all); list_next(&rest, &item);) {
        item.data[strcspn(item.data, "=")] = '\0';
        if (done.size == 0 || !list_has(done.data, slice_str(item.data)))
            print_registry(c, item.data, out);
        list_append(&done, slice_str(item.data));
    }
}

int generated_write(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = cluster_has_master(c) && c->has_encryption_key ? write_encryption(c, reterr) : 0;
    if (rv == 0 && cluster_has_master(c) && audit_is_on(c)) {
        print_audit_policy(c, &text);
        rv = write_durably(mem_printf(KEELSON_AUDIT_POLICY_FILE, c->directory), buf_slice(&text), reterr);
    }
    if (rv == 0 && (c->mirrors[0] != '\0' || c->insecure_registries[0] != '\0')) {
        buf_reset(&text);
        print_registries(c, &text);
        rv = write_durably(mem_printf(KEELSON_REGISTRIES_FILE, c->directory), buf_slice(&text), reterr);
    }
    return rv;
}
