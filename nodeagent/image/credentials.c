/* The keyring of registry credentials; see credentials.h. */
#include "common/base.h"
#include "nodeagent/image/credentials.h"

#include <fnmatch.h>
#include <stdio.h>
#include <strings.h>

#include "common/crypto/tls.h"
#include "common/encoding/base64.h"
#include "common/kube/fields.h"
#include "common/map.h"
#include "common/mem.h"

#define BYTES_PER_TEXT_BYTE 32 /* the most that the trees and copies of a Docker configuration take */

/* A keyring is {OWNER: [ENTRY…], "account": {…}, "helpers": true}, an entry {"key": "HOST/PATH", "login": {…}, "source":
 * UID}. Only the pod's own entries have a source: their Secret or ServiceAccount. */
static const char *const owners[] = {"pod", "node", "provided"};

/* "https://HOST/v2/PATH" → "HOST/PATH" */
static struct json *key_of(struct json_doc *d, struct slice text)
{
    static const struct slice schemes[] = {SLICE("https://"), SLICE("http://")};
    for (size_t i = 0; i < ARRAY_LEN(schemes); i++)
        if (slice_has_prefix(text, schemes[i]))
            text = slice_from(text, schemes[i].size);
    const size_t slash = slice_find(text, '/');
    struct slice path = slice_from(text, slash);
    if (slice_has_prefix(path, SLICE("/v1/")) || slice_has_prefix(path, SLICE("/v2/")))
        path = slice_from(path, 3);
    SCOPED_TEXT char *key =
        mem_printf("%.*s%.*s", (int)slash, text.data, path.size > 1 ? (int)path.size : 0, path.data);
    return json_new_str(d, key);
}

/* Go's decoder ignores the case of keys, and some tools write "Username". */
static const struct json *field_of(const struct json *object, const char *name)
{
    const struct json *last = NULL;
    for (struct json_iterator at = json_iterate(object); json_next(&at);)
        if (at.key.size == strlen(name) && strncasecmp(at.key.data, name, at.key.size) == 0)
            last = at.value;
    return last;
}

/* `auth` wins over `username` and `password`. */
static struct json *login_of(struct json_doc *d, const struct json *entry)
{
    static const char *const keys[][2] = {{"username", "username"},
                                          {"password", "password"},
                                          {"identitytoken", "identity_token"},
                                          {"registrytoken", "registry_token"}};
    struct json *login = json_new_object(d);
    SCOPED(buf_release) struct buf auth = {0}, text = {0};
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (json_string(field_of(entry, keys[i][0])).size > 0)
            json_set_string(d, login, keys[i][1], json_string(field_of(entry, keys[i][0])));
    const struct slice coded = json_string(field_of(entry, "auth"));
    for (size_t i = 0; i < coded.size; i++)
        if (coded.data[i] != '\n' && coded.data[i] != '\r') /* base64(1) wraps its lines */
            buf_append_char(&auth, coded.data[i]);
    if (auth.size > 0 && base64_decode(buf_slice(&auth), &text) == 0 && json_utf8(buf_slice(&text))) {
        struct slice password = buf_slice(&text), user = slice_cut(&password, ':');
        if (password.data != NULL) {
            json_set_string(d, login, "username", user);
            json_set_string(d, login, "password", password);
        }
    }
    if (json_get(login, "identity_token") != NULL && json_string(json_get(login, "password")).size == 0)
        (void)json_remove(login, "username"); /* containerd would ignore the token */
    return login;
}

static void entries_add(struct json_doc *d, struct json *entries, const struct json *auths, struct slice source)
{
    struct json_iterator i = json_iterate(auths);
    while (json_next(&i)) {
        struct json *entry = json_new_object(d), *login = login_of(d, i.value);
        if (i.key.size == 0 || json_size(login) == 0)
            continue;
        json_set(d, entry, "key", key_of(d, i.key));
        json_set(d, entry, "login", login);
        if (source.data != NULL)
            json_set_string(d, entry, "source", source);
        json_append(entries, entry);
    }
}

/* Returns the parsed file. */
static struct json *add(struct json_doc *d, struct json *entries, struct slice text, bool wrapped, struct slice source)
{
    struct json *file = NULL;
    if (text.size == 0 || json_parse(d, text, &file, NULL) != 0)
        return NULL;
    entries_add(d, entries, wrapped ? field_of(file, "auths") : file, source);
    return file;
}

static struct slice uid_of(const struct pod_ref *r)
{
    const struct slice uid = json_string_at(r->tree, "metadata.uid");
    return uid.data == NULL ? SLICE("") : uid;
}

static void account_put(struct json_doc *d, struct json *keyring, const struct pod *p, const struct pod_data *fetched)
{
    const struct pod_ref *own = fetched == NULL ? NULL : pod_data_find(fetched, POD_REF_ACCOUNT, p->service_account);
    if (own == NULL)
        return;
    struct json *account = json_ensure_object(d, keyring, "account");
    json_set_string(d, account, "uid", uid_of(own));
    if (json_at(own->tree, "metadata.annotations") != NULL)
        json_set(d, account, "annotations", json_copy(d, json_at(own->tree, "metadata.annotations")));
    for (size_t i = 0; i < fetched->count; i++) {
        const struct pod_ref *r = &fetched->refs[i];
        const bool is_token = r->kind == POD_REF_TOKEN && r->name[0] != '\0';
        if ((is_token || r == own) && r->tree == NULL && json_utf8(slice_str(r->why.message)))
            json_set_str(d, account, "error", r->why.message);
        else if (is_token && json_string_at(r->tree, "status.token").size > 0)
            json_set_string(d, json_ensure_object(d, account, "tokens"), r->name,
                            json_string_at(r->tree, "status.token"));
    }
}

/* False: the last ones exceed the pod's budget, and are left out. */
static bool secrets_add(struct json_doc *d, struct json *entries, const struct pod *p, const struct pod_data *fetched)
{
    struct work_budget budget = pod_data_budget(fetched);
    struct arena arena = {0};
    SCOPED(map_release) struct map seen = {0};
    for (size_t i = 0; i < p->pull_secret_count && !budget.exceeded; i++) {
        if (map_put(&seen, slice_str(p->pull_secrets[i]), entries) != NULL)
            continue;
        const struct pod_ref *r = pod_data_find(fetched, POD_REF_SECRET, p->pull_secrets[i]);
        struct slice text;
        if (r == NULL || r->tree == NULL)
            continue;
        const bool wrapped = pod_data_value(r, SLICE(".dockerconfigjson"), &arena, &text);
        if ((wrapped || pod_data_value(r, SLICE(".dockercfg"), &arena, &text)) &&
            work_budget_spend(&budget, text.size, text.size * BYTES_PER_TEXT_BYTE))
            (void)add(d, entries, text, wrapped, uid_of(r));
    }
    arena_clear(&arena);
    return !budget.exceeded;
}

void credentials_build(const struct pod *p, const struct pod_data *fetched, struct slice node_file, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *keyring = json_new_object(d), *of_pod = json_new_array(d), *of_node = json_new_array(d);
    const bool too_large = fetched != NULL && !secrets_add(d, of_pod, p, fetched);
    const struct json *file = add(d, of_node, node_file, true, (struct slice){0});
    const bool helpers =
        json_size(json_get(file, "credHelpers")) > 0 || json_string(json_get(file, "credsStore")).size > 0;
    const bool invalid = file == NULL && node_file.size > 0;
    json_set(d, keyring, "pod", of_pod);
    json_set(d, keyring, "node", of_node);
    json_set_bool(d, keyring, "helpers", helpers);
    json_set_bool(d, keyring, "invalid", invalid);
    json_set_bool(d, keyring, "tooLarge", too_large);
    account_put(d, keyring, p, fetched);
    if (json_size(of_pod) + json_size(of_node) > 0 || json_get(keyring, "account") != NULL || helpers || invalid ||
        too_large)
        json_print(keyring, out);
}

const char *credentials_missing(const struct pod *p, const struct pod_data *fetched)
{
    for (size_t i = 0; i < p->pull_secret_count; i++) {
        const struct pod_ref *r = fetched == NULL ? NULL : pod_data_find(fetched, POD_REF_SECRET, p->pull_secrets[i]);
        if (r == NULL || r->tree == NULL)
            return p->pull_secrets[i];
    }
    return NULL;
}

static struct json *keyring_parse(struct json_doc *d, struct slice text)
{
    struct json *keyring = NULL;
    return text.size > 0 && json_parse(d, text, &keyring, NULL) == 0 ? keyring : NULL;
}

bool credentials_has_node_file(struct slice keyring)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return json_size(json_get(keyring_parse(d, keyring), "node")) > 0;
}

const struct json *credentials_account(struct json_doc *d, struct slice keyring)
{
    return json_get(keyring_parse(d, keyring), "account");
}

void credentials_add_provided(struct buf *keyring, const struct json *auth, bool of_account)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *k = keyring_parse(d, buf_slice(keyring));
    if (k == NULL)
        k = json_new_object(d);
    entries_add(d, json_ensure_array(d, k, "provided"), auth,
                of_account ? json_string_at(k, "account.uid") : (struct slice){0});
    buf_reset(keyring);
    json_print(k, keyring);
}

const char *credentials_warning(struct slice keyring)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *k = keyring_parse(d, keyring);
    return json_bool_at(k, "tooLarge", false) ? "the pod's imagePullSecrets are too large, so the last ones are ignored"
           : json_bool_at(k, "invalid", false) ? "the node's config.json is not valid JSON and is ignored"
           : json_bool_at(k, "helpers", false) ? "credHelpers and credsStore in the node's config.json are ignored"
                                               : NULL;
}

void credentials_note(struct err *pull_error, const char *note)
{
    ASSERT(strlen(note) + sizeof " ()" <= sizeof pull_error->message);
    const size_t at = MIN(strlen(pull_error->message), sizeof pull_error->message - strlen(note) - sizeof " ()");
    (void)snprintf(pull_error->message + at, sizeof pull_error->message - at, " (%s)", note);
}

/* --- matching --- */

bool credentials_match(struct slice pattern, const char *repository)
{
    struct slice key = pattern, target = slice_str(repository);
    struct slice key_port = slice_cut(&key, '/'), port = slice_cut(&target, '/');
    struct slice globs = slice_cut(&key_port, ':'), labels = slice_cut(&port, ':');
    bool same = slice_equal(key_port, port) && (key.size == 0 || slice_has_prefix(target, key));
    while (same && globs.size > 0 && labels.size > 0) {
        SCOPED_TEXT char *glob = mem_slice_dup(slice_cut(&globs, '.')), *label = mem_slice_dup(slice_cut(&labels, '.'));
        same = strcmp(glob, label) == 0 || fnmatch(glob, label, 0) == 0; /* an IPv6 address is no glob */
    }
    return same && globs.size == 0 && labels.size == 0;
}

static struct slice key_in(const struct json *entry) { return json_string(json_get(entry, "key")); }

/* Keys in reverse order, which puts longer paths first and wildcards last; equal keys in the order of their Secrets. */
static size_t matching(const struct json *entries, const char *repository, const struct json **ret)
{
    size_t count = 0;
    struct json_iterator i = json_iterate(entries);
    while (json_next(&i)) {
        if (!credentials_match(key_in(i.value), repository))
            continue;
        size_t at = count;
        for (; at > 0 && slice_compare(key_in(ret[at - 1]), key_in(i.value)) < 0; at--)
            ret[at] = ret[at - 1];
        ret[at] = i.value;
        count = MIN(count + 1, (size_t)CREDENTIALS_TRIED_MAX);
    }
    return count;
}

/* All entries for the image, in the order in which they are tried. */
struct candidates {
    const struct json *entries[ARRAY_LEN(owners) * CREDENTIALS_TRIED_MAX + 1];
    size_t count;
};

static struct candidates candidates_of(const struct json *keyring, const struct image_ref *ref)
{
    struct candidates c = {0};
    for (size_t o = 0; o < ARRAY_LEN(owners); o++) {
        size_t count = matching(json_get(keyring, owners[o]), ref->repository, c.entries + c.count);
        if (count == 0 && strcmp(ref->registry, "docker.io") == 0) /* the key that `docker login` writes */
            count = matching(json_get(keyring, owners[o]), "index.docker.io/", c.entries + c.count);
        if (count == 0 && strcmp(ref->registry, "docker.io") == 0)
            count = matching(json_get(keyring, owners[o]), "registry-1.docker.io/", c.entries + c.count);
        c.count += count;
    }
    return c;
}

struct json *credentials_lookup(struct json_doc *d, struct slice keyring, const struct image_ref *ref)
{
    const struct candidates c = candidates_of(keyring_parse(d, keyring), ref);
    struct json *logins = json_new_array(d);
    for (size_t i = 0; i < c.count; i++) {
        bool is_new = true;
        for (struct json_iterator at = json_iterate(logins); is_new && json_next(&at);)
            is_new = !json_equal(at.value, json_get(c.entries[i], "login"));
        if (is_new)
            json_append(logins, json_copy(d, json_get(c.entries[i], "login")));
    }
    return logins;
}

/* --- proofs --- */

/* The hash finds the same login in another Secret, and the UID a Secret whose password was rotated. */
static void proofs_add(struct json_doc *d, struct json *proofs, const struct json *entry)
{
    SCOPED(buf_release) struct buf text = {0};
    char hash[TLS_SHA256_TEXT];
    json_print(json_get(entry, "login"), &text);
    tls_sha256_text(buf_slice(&text), hash);
    json_append(proofs, json_new_str(d, hash));
    if (json_string_at(entry, "source").size > 0)
        json_append(proofs, json_copy(d, json_get(entry, "source")));
}

struct json *credentials_proofs_held(struct json_doc *d, struct slice keyring, const struct image_ref *ref)
{
    const struct json *k = keyring_parse(d, keyring);
    const struct candidates c = candidates_of(k, ref);
    struct json *proofs = json_new_array(d);
    for (size_t i = 0; i < c.count; i++)
        if (json_get(c.entries[i], "source") != NULL)
            proofs_add(d, proofs, c.entries[i]);

    struct slice last = {0}; /* any Secret may have had the login of a mirror */
    for (struct json_iterator at = json_iterate(json_get(k, "pod")); json_next(&at);) {
        const struct slice source = json_string_at(at.value, "source");
        if (source.size > 0 && !slice_equal(source, last))
            json_append(proofs, json_new_string(d, source));
        last = source;
    }
    if (json_string_at(k, "account.uid").size > 0)
        json_append(proofs, json_copy(d, json_at(k, "account.uid")));
    return proofs;
}

struct json *credentials_proofs_of(struct json_doc *d, struct slice keyring, const struct image_ref *ref,
                                   const struct json *login)
{
    const struct candidates c = candidates_of(keyring_parse(d, keyring), ref);
    struct json *proofs = json_new_array(d);
    for (size_t i = 0; login != NULL && i < c.count; i++) {
        if (!json_equal(json_get(c.entries[i], "login"), login))
            continue;
        if (json_get(c.entries[i], "source") == NULL)
            return json_new_array(d);
        proofs_add(d, proofs, c.entries[i]);
    }
    return proofs;
}

void credentials_basic(const struct json *login, struct buf *out)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_append_slice(&text, json_string(json_get(login, "username")));
    buf_append_char(&text, ':');
    buf_append_slice(&text, json_string(json_get(login, "password")));
    base64_append(out, buf_slice(&text));
}
