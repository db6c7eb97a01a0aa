/* Converts a cluster's keys and settings to and from JSON; see keelson_handover.h. */
#include "common/base.h"
#include "tools/keelson/install/keelson_handover.h"

#include <stdio.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_files.h"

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
    "ca.cross", /* exists only after a CA rotation */
};
#define OPTIONAL 1 /* the number of optional files at the end */

static bool is_optional(size_t at) { return at >= ARRAY_LEN(authorities) - OPTIONAL; }
#define WITNESS_FILES 4 /* a witness gets only the first files, and deletes ca.key after it has joined */

/* Finds the path of the API servers' encryption configuration; "" if they have none. */
static void encryption_file(const char *words, char *ret, size_t size)
{
    struct slice rest = slice_str(words);
    ret[0] = '\0';
    while (rest.size > 0) {
        struct slice value = slice_cut(&rest, ' '), name = slice_cut(&value, '=');
        if (!slice_is(name, ENCRYPTION_FLAG))
            continue;
        if (value.size == 0)
            value = slice_cut(&rest, ' ');
        (void)snprintf(ret, size, "%.*s", SLICE_ARGS(value));
    }
}

int handover_print(const struct cluster *c, struct json_doc *d, struct json *all, struct err *reterr)
{
    struct json *files = json_ensure_object(d, all, "files"), *encryption;
    struct buf text = {0};
    char path[600];
    int rv = 0;
    json_set_str(d, all, "id", c->id);
    json_set_str(d, all, "publicName", c->public_name);
    json_set_str(d, all, "virtualAddress", c->virtual_address);
    json_set_str(d, all, "podNetwork", c->pod_network);
    json_set_bool(d, all, "dualStack", c->dual_stack);
    json_set_bool(d, all, "ipv6", c->ipv6);
    json_set_int(d, all, "certificateSeconds", c->certificate_s);
    json_set_int(d, all, "backupSeconds", c->backup_s);
    json_set_str(d, all, "backupCommand", c->backup_command);
    json_set_str(d, all, "apiserverArguments", c->apiserver_arguments);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(authorities); i++) {
        (void)snprintf(path, sizeof path, "%s/pki/%s", c->directory, authorities[i]);
        if (is_optional(i) && access(path, F_OK) != 0)
            continue;
        buf_reset(&text);
        rv = text_file_read(path, &text, reterr);
        json_set_string(d, files, authorities[i], buf_slice(&text));
    }
    encryption_file(c->apiserver_arguments, path, sizeof path);
    if (rv == 0 && path[0] != '\0') {
        buf_reset(&text);
        rv = text_file_read(path, &text, reterr);
        encryption = json_ensure_object(d, all, "encryption");
        json_set_str(d, encryption, "path", path);
        json_set_string(d, encryption, "text", buf_slice(&text));
    }
    buf_release(&text);
    return rv;
}

static bool take_text(const struct json *all, const char *key, char *ret, size_t size)
{
    struct slice text = json_string(json_get(all, key));
    (void)snprintf(ret, size, "%.*s", SLICE_ARGS(text));
    return text.size < size;
}

int handover_take(const struct json *all, struct cluster *c, struct err *reterr)
{
    struct slice path = json_string_at(all, "encryption.path"), pod_network = json_string_at(all, "podNetwork");
    int rv = json_string_at(all, "id").size == sizeof c->id - 1 && take_text(all, "id", c->id, sizeof c->id) &&
                     take_text(all, "publicName", c->public_name, sizeof c->public_name) &&
                     take_text(all, "virtualAddress", c->virtual_address, sizeof c->virtual_address) &&
                     take_text(all, "backupCommand", c->backup_command, sizeof c->backup_command) &&
                     take_text(all, "apiserverArguments", c->apiserver_arguments, sizeof c->apiserver_arguments)
                 ? 0
                 : err_set(reterr, ERR_CORRUPT, "the cluster settings in the token or backup are invalid");
    if (rv == 0 && pod_network.size > 0 && !take_text(all, "podNetwork", c->pod_network, sizeof c->pod_network))
        rv = err_set(reterr, ERR_CORRUPT, "the cluster settings in the token or backup have an invalid podNetwork");
    if (rv == 0 && json_bool_at(all, "ipv6", false) != c->ipv6) /* the cluster's Services use that IP family */
        rv = err_set(reterr, ERR_BAD_REQUEST,
                     "the masters use IPv%c, but this host's address is %s: choose another one with --address",
                     c->ipv6 ? '4' : '6', c->members[0].address);
    c->dual_stack = json_bool_at(all, "dualStack", false);
    c->certificate_s = (unsigned)json_int_at(all, "certificateSeconds", CERTIFICATE_S_DEFAULT);
    c->backup_s = (unsigned)json_int_at(all, "backupSeconds", BACKUP_S_DEFAULT);
    for (size_t i = 0; rv == 0 && i < (c->witness ? WITNESS_FILES : ARRAY_LEN(authorities)); i++) {
        struct slice text = json_string(json_get(json_get(all, "files"), authorities[i]));
        if (is_optional(i) && text.size == 0)
            continue;
        char *file = mem_printf("%s/pki/%s", c->directory, authorities[i]);
        rv = text.size == 0 ? err_set(reterr, ERR_CORRUPT, "the token or backup lacks the file %s", authorities[i])
                            : file_write(file, text, 0600, reterr);
        mem_free(file);
    }
    if (rv == 0 && path.size > 0 && !c->witness &&
        access(path.data, F_OK) != 0) /* an administrator may have copied it already */
        rv = file_write(path.data, json_string_at(all, "encryption.text"), 0600, reterr);
    return rv;
}
