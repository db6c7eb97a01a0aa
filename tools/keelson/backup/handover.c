/* Converts a cluster's keys and settings to and from JSON; see handover.h. */
#include "common/base.h"
#include "tools/keelson/backup/handover.h"

#include <stdio.h>
#include <unistd.h>

#include "common/encoding/yaml.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/keys.h"
#include "tools/keelson/state/generated.h"

#define ENCRYPTION_FLAG "--encryption-provider-config"

/* The files that a master needs to sign its own certificates and to verify the other masters' tokens. */
static const char *const authorities[] = {
    "ca.crt",
    "ca.key",
    "store-ca.crt",
    "store-ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "service-account.key",
    "ca.first", /* pki/lineage.h */
    "ca.cross", /* exists only after a CA rotation */
};
#define OPTIONAL 2 /* the number of optional files at the end */

static bool is_optional(size_t at) { return at >= ARRAY_LEN(authorities) - OPTIONAL; }
#define WITNESS_FILES 4 /* a witness gets only the first files, and deletes ca.key after it has joined */

/* Finds the path of the API servers' encryption configuration; "" if they have none. */
static void encryption_file(struct slice arguments, char *ret, size_t size)
{
    SCOPED(buf_release) struct buf item = {0};
    ret[0] = '\0';
    while (list_next(&arguments, &item)) {
        struct slice value = buf_slice(&item);
        if (!slice_is(slice_cut(&value, '='), ENCRYPTION_FLAG))
            continue;
        if (value.size == 0 && list_next(&arguments, &item))
            value = buf_slice(&item);
        (void)snprintf(ret, size, "%.*s", SLICE_ARGS(value));
    }
}

static bool names_input_file(struct slice flag)
{
    static const char *const endings[] = {"-file", "-config", "-ca", "-cert", "-key"};
    for (size_t i = 0; i < ARRAY_LEN(endings); i++)
        if (slice_has_prefix(flag, SLICE("--")) && slice_has_suffix(flag, slice_str(endings[i])))
            return !slice_is(flag, ENCRYPTION_FLAG);
    return false;
}

static void add_input_files(struct slice arguments, struct buf *out)
{
    SCOPED(buf_release) struct buf item = {0};
    while (list_next(&arguments, &item)) {
        struct slice value = buf_slice(&item);
        if (!names_input_file(slice_cut(&value, '=')))
            continue;
        if (strchr(item.data, '=') == NULL && list_next(&arguments, &item))
            value = buf_slice(&item);
        while (value.size > 0)
            list_append(out, slice_cut(&value, ','));
    }
}

void handover_needed_files(const struct cluster *c, struct buf *out)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->is_arguments && s->scope == SCOPE_CLUSTER)
            add_input_files(slice_str(setting_field(s, c)), out);
}

/* Files in the host's directory may not have been written yet. If one stays missing, its process names it. */
int handover_check_needed_files(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf files = {0}, file = {0}, missing = {0};
    SCOPED_TEXT char *own = mem_printf("%s/", c->directory);
    handover_needed_files(c, &files);
    for (struct slice rest = buf_slice(&files); list_next(&rest, &file);)
        if (file.data[0] == '/' && !slice_has_prefix(buf_slice(&file), slice_str(own)) &&
            strstr(file.data, "{master}") == NULL && access(file.data, F_OK) != 0)
            buf_printf(&missing, "%s%s", missing.size > 0 ? ", " : "", file.data);
    return missing.size == 0 ? 0
                             : err_set(reterr, ERR_NOT_FOUND,
                                       "the cluster's arguments name files that this host lacks: %.350s. Copy them "
                                       "here, and run this again",
                                       missing.data);
}

int handover_encryption(const struct cluster *c, struct buf *out, struct err *reterr)
{
    SCOPED(buf_release) struct buf arguments = {0};
    char path[600];
    plan_encryption_arguments(c, &arguments);
    buf_append_str(&arguments, c->apiserver_arguments);
    encryption_file(buf_slice(&arguments), path, sizeof path);
    return path[0] == '\0' ? 0 : text_file_read(path, out, reterr);
}

int handover_print(const struct cluster *c, struct json_doc *d, struct json *all, struct err *reterr)
{
    struct json *files = json_ensure_object(d, all, "files"), *encryption;
    SCOPED(buf_release) struct buf text = {0};
    char path[600], encryption_path[600];
    int rv = 0;
    json_set_str(d, all, "id", c->id);
    json_set_bool(d, all, "ipv6", c->ipv6);
    shared_settings_print(c, d, json_ensure_object(d, all, "settings"));
    plan_encryption_arguments(c, &text);
    buf_append_str(&text, c->apiserver_arguments);
    encryption_file(buf_slice(&text), encryption_path, sizeof encryption_path);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(authorities); i++) {
        (void)snprintf(path, sizeof path, "%s/pki/%s", c->directory, authorities[i]);
        if (is_optional(i) && path_is_absent(path))
            continue;
        buf_reset(&text);
        rv = text_file_read(path, &text, reterr);
        json_set_string(d, files, authorities[i], buf_slice(&text));
    }
    if (rv == 0 && encryption_path[0] != '\0') {
        buf_reset(&text);
        rv = text_file_read(encryption_path, &text, reterr);
        encryption = json_ensure_object(d, all, "encryption");
        json_set_str(d, encryption, "path", encryption_path);
        json_set_string(d, encryption, "text", buf_slice(&text));
    }
    return rv;
}

/* An empty host lacks the directories that the administrator chose. */
static int write_with_directories(struct slice path, struct slice text, struct err *reterr)
{
    const int rv = directories_make_for(path.data, 0755, reterr);
    return rv == 0 ? file_write_durably(path.data, text, 0600, reterr) : rv;
}

struct json *handover_parse_encryption(struct json_doc *d, struct slice yaml)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *all = NULL;
    if (yaml_to_json(yaml, &text, NULL) == 0)
        (void)json_parse(d, buf_slice(&text), &all, NULL); /* an API server has refused it too */
    return all;
}

/* Formatting and comments do not count. */
static bool has_encryption(const char *path, struct slice text)
{
    SCOPED(buf_release) struct buf present = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *wanted = handover_parse_encryption(d, text);
    return wanted != NULL && text_file_read(path, &present, NULL) == 0 &&
           json_equal(wanted, handover_parse_encryption(d, buf_slice(&present)));
}

/* The administrator's file stays, but it may lack a key that the stored values need. */
static int offer_encryption(const struct json *all, const struct cluster *c, struct err *reterr)
{
    const char *path = json_string_at(all, "encryption.path").data;
    const struct slice text = json_string_at(all, "encryption.text");
    if (c->has_encryption_key || path == NULL || text.size == 0 || has_encryption(path, text))
        return 0;

    SCOPED_TEXT char *offered = mem_printf("%s/pki/cluster-encryption.yaml", c->directory);
    const int rv = write_with_directories(slice_str(offered), text, reterr);
    if (rv == 0)
        (void)fprintf(
            stderr,
            "keelson: warning: %s differs from the cluster's encryption configuration, which is saved as %s. "
            "If it lacks one of those keys or the provider identity, values stay unreadable until you add it\n",
            path, offered);
    return rv;
}

int handover_take_encryption(const struct json *all, const struct cluster *c, struct err *reterr)
{
    const struct slice path = json_string_at(all, "encryption.path"), text = json_string_at(all, "encryption.text");
    if (c->has_encryption_key && text.size > 0)
        return keys_receive(c, KEYS_ENCRYPTION, text, 0600, reterr);
    if (path.size > 0 && path_is_absent(path.data)) /* an administrator may have copied it already */
        return write_with_directories(path, text, reterr);
    return 0;
}

int handover_take_settings(const struct json *all, struct cluster *c, struct err *reterr)
{
    const struct slice id = json_string_at(all, "id");
    if (id.size != sizeof c->id - 1)
        return err_set(reterr, ERR_CORRUPT, "the token or backup is invalid: the cluster's ID is missing");
    memcpy(c->id, id.data, sizeof c->id);
    const int rv = shared_settings_take(json_get(all, "settings") != NULL ? json_get(all, "settings") : all, c, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "the token or backup is invalid");
}

int handover_take_cas(const struct json *all, struct cluster *c, struct err *reterr)
{
    const bool is_foreign = json_bool_at(all, "foreign", false);
    int rv = handover_take_settings(all, c, reterr);
    if (rv != 0)
        return rv;
    if (json_bool_at(all, "ipv6", false) != c->ipv6) /* the cluster's Services use that IP family */
        rv = err_set(reterr, ERR_BAD_REQUEST,
                     "the masters use IPv%c, but this host's address is %s: choose another one with --address",
                     c->ipv6 ? '4' : '6', c->members[0].address);
    if (rv == 0 && !c->host.witness)
        rv = handover_check_needed_files(c, reterr);
    for (size_t i = 0; rv == 0 && i < (c->host.witness ? WITNESS_FILES : ARRAY_LEN(authorities)); i++) {
        struct slice text = json_string(json_get(json_get(all, "files"), authorities[i]));
        SCOPED_TEXT char *file = mem_printf("%s/pki/%s", c->directory, authorities[i]);
        if (is_optional(i) && text.size == 0)
            (void)unlink(file); /* it would belong to other CAs */
        else if (is_optional(i))
            rv = file_write_durably(file, text, 0600, reterr);
        else if (text.size > 0)
            rv = keys_receive(c, authorities[i], text, 0600, reterr);
        else if (!is_foreign)
            rv = err_set(reterr, ERR_CORRUPT, "the token or backup lacks the file %s", authorities[i]);
    }
    return rv;
}

int handover_take(const struct json *all, struct cluster *c, struct err *reterr)
{
    int rv = handover_take_cas(all, c, reterr);
    if (rv == 0)
        rv = handover_take_encryption(all, c, reterr);
    if (rv == 0)
        rv = offer_encryption(all, c, reterr);
    if (rv == 0 && json_bool_at(all, "foreign", false))
        rv = keys_ensure_all(c, reterr);
    return rv == 0 ? generated_write(c, reterr) : rv;
}
