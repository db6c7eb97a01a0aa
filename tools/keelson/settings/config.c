/* Parses, checks and prints a configuration; see config.h. */
#include "common/base.h"
#include "tools/keelson/settings/config.h"

#include <ctype.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/encoding/yaml.h"
#include "common/encoding/yaml_hint.h"
#include "common/kube/flags/flag_table.h"
#include "common/mem.h"
#include "common/text_file.h"

#define SHOWN_MAX 100 /* bytes of a user's text in an error */

const char *config_value(const struct config *g, const struct setting *s)
{
    const struct config_value *v = &g->values[s - settings];
    return v->given == GIVEN_NOT ? NULL : v->text.size == 0 ? "" : v->text.data;
}

void config_release(struct config *g)
{
    for (size_t i = 0; i < SETTINGS_MAX; i++)
        buf_release(&g->values[i].text);
    buf_release(&g->source);
}

/* --- errors --- */

static int at_line(const struct config *g, const char *key, const char *below, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s.%s", key, below == NULL ? "" : below);
    const unsigned line = MAX(yaml_line_of(buf_slice(&g->source), path), 1u);
    return err_wrap(reterr, ERR_BAD_REQUEST, "%s: line %u: %.*s", g->file, line, SHOWN_MAX, key);
}

int config_blame(const struct config *g, const struct setting *s, const char *below, struct err *reterr)
{
    if (g->values[s - settings].given == GIVEN_IN_FILE)
        return at_line(g, s->key, below, reterr);
    if (g->values[s - settings].given == GIVEN_AS_FLAG)
        return err_wrap(reterr, ERR_BAD_REQUEST, "--%s", s->flag);
    return err_wrap(reterr, ERR_BAD_REQUEST, "%s", s->key);
}

/* --- values --- */

static int add_item(const struct setting *s, struct slice item, struct buf *out, struct err *reterr)
{
    struct err why;
    if (setting_check_item(s, item, &why) != 0) {
        SCOPED(buf_release) struct buf quoted = {0};
        json_print_string(slice_of(item.data, MIN(item.size, (size_t)SHOWN_MAX)), &quoted);
        (void)err_set(reterr, ERR_BAD_REQUEST, "%s %s", quoted.data, why.message);
        return ERR_BAD_REQUEST;
    }
    if (setting_is_list(s))
        list_append(out, item);
    else
        buf_append_slice(out, item);
    return 0;
}

int config_give_flag(struct config *g, const struct setting *s, const char *text, struct err *reterr)
{
    struct config_value *v = &g->values[s - settings];
    int rv = setting_is_list(s) ? 0 : add_item(s, slice_str(text), &v->text, reterr);
    for (struct slice rest = slice_str(text); rv == 0 && setting_is_list(s) && rest.size > 0;)
        rv = add_item(s, slice_cut(&rest, ','), &v->text, reterr);
    if (rv == 0)
        rv = setting_check(s, buf_slice(&v->text), reterr);
    v->given = GIVEN_AS_FLAG;
    return rv == 0 ? 0 : config_blame(g, s, NULL, reterr);
}

/* `key` is that of a map's member, or empty. */
static int add_scalar(const struct setting *s, struct slice key, const struct json *value, struct buf *out,
                      struct err *reterr)
{
    if (json_type(value) == JSON_ARRAY || json_type(value) == JSON_OBJECT)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "a single value is needed here: put text with {, [ or \": \" in quotes");
    SCOPED(buf_release) struct buf item = {0};
    if (key.size > 0)
        buf_printf(&item, "%.*s=", SLICE_ARGS(key));
    buf_append_slice(&item, json_type(value) == JSON_STRING ? json_string(value) : SLICE(""));
    return add_item(s, item.size == 0 ? SLICE("") : buf_slice(&item), out, reterr);
}

static int add_member(const struct setting *s, const struct json_iterator *i, struct buf *out, struct err *reterr)
{
    if (s->type != SETTING_MULTIMAP || json_type(i->value) != JSON_ARRAY)
        return add_scalar(s, i->key, i->value, out, reterr);
    int rv = 0;
    for (struct json_iterator one = json_iterate(i->value); rv == 0 && json_next(&one);)
        rv = add_scalar(s, i->key, one.value, out, reterr);
    return rv;
}

/* A map may also be written as a list of KEY=VALUE, like its flag. */
static int read_value(const struct config *g, const struct setting *s, const struct json *value, struct buf *out,
                      struct err *reterr)
{
    const enum json_type type = json_type(value);
    int rv = 0;
    if (!setting_is_list(s))
        rv = add_scalar(s, (struct slice){0}, value, out, reterr);
    else if (type == JSON_STRING || (type == JSON_OBJECT && s->type == SETTING_LIST))
        rv = err_set(reterr, ERR_BAD_REQUEST, "must be %s",
                     s->type == SETTING_LIST ? "a list, such as [first, second]" : "a map, such as {key: value}");
    for (struct json_iterator i = json_iterate(value); rv == 0 && json_next(&i);) {
        char room[DECIMAL_TEXT_SIZE];
        if (add_member(s, &i, out, reterr) != 0)
            return at_line(g, s->key, i.key.size > 0 ? i.key.data : decimal_text((int64_t)i.position - 1, room).data,
                           reterr);
    }
    if (rv == 0)
        rv = setting_check(s, buf_slice(out), reterr);
    return rv == 0 ? 0 : at_line(g, s->key, NULL, reterr);
}

/* --- keys --- */

/* Appends the keys that may follow `prefix`, which is "" or a group with its dot. */
static void keys_below(const char *prefix, struct buf *out)
{
    struct slice last = {0};
    for (const struct setting *s = settings; s->key != NULL; s++) {
        if (strncmp(s->key, prefix, strlen(prefix)) != 0)
            continue;
        struct slice rest = slice_str(s->key + strlen(prefix));
        const struct slice name = slice_cut(&rest, '.');
        if (!slice_equal(name, last))
            buf_printf(out, "%s%.*s", out->size > 0 ? ", " : "", SLICE_ARGS(name));
        last = name;
    }
}

static int read_setting(struct config *g, const struct setting *s, const struct json *value, struct err *reterr)
{
    struct config_value *v = &g->values[s - settings];
    struct buf overridden = {0};
    if (v->given == GIVEN_IN_FILE) { /* once with a dot, and once in its group */
        (void)err_set(reterr, ERR_BAD_REQUEST, "the key is there twice");
        return at_line(g, s->key, NULL, reterr);
    }
    const int rv = read_value(g, s, value, v->given == GIVEN_AS_FLAG ? &overridden : &v->text, reterr);
    if (v->given == GIVEN_NOT)
        v->given = GIVEN_IN_FILE;
    buf_release(&overridden);
    return rv;
}

static int read_group(struct config *g, const char *prefix, const struct json *group, struct err *reterr)
{
    int rv = 0;
    for (struct json_iterator i = json_iterate(group); rv == 0 && json_next(&i);) {
        SCOPED_TEXT char *key = mem_printf("%s%.*s", prefix, SLICE_ARGS(i.key)), *inner = mem_printf("%s.", key);
        SCOPED(buf_release) struct buf allowed = {0};
        keys_below(inner, &allowed);
        if (setting_find(key) != NULL) {
            rv = read_setting(g, setting_find(key), i.value, reterr);
        } else if (allowed.size == 0) {
            keys_below(prefix, &allowed);
            (void)err_set(reterr, ERR_BAD_REQUEST, "unknown key; the keys here are %s", allowed.data);
            rv = at_line(g, key, NULL, reterr);
        } else if (json_type(i.value) == JSON_OBJECT || json_type(i.value) == JSON_NULL) {
            rv = read_group(g, inner, i.value, reterr);
        } else {
            (void)err_set(reterr, ERR_BAD_REQUEST, "must be a map with the keys %s", allowed.data);
            rv = at_line(g, key, NULL, reterr);
        }
    }
    return rv;
}

static int parse_yaml(const struct config *g, struct json_doc *d, struct json **ret, struct err *reterr)
{
    static const char prefix[] = "yaml: ";
    struct buf json = {0};
    struct err why;
    int rv = g->source.size > (size_t)CONFIG_BYTES_MAX
                 ? err_set(&why, ERR_TOO_LARGE, "the file is larger than %d bytes", CONFIG_BYTES_MAX)
                 : yaml_to_json_texts(buf_slice(&g->source), &json, &why);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&json), ret, &why);
    buf_release(&json);
    if (rv == 0)
        return 0;
    const bool may_be_tab = strstr(why.message, "cannot start any token") != NULL;
    return err_set(reterr, ERR_BAD_REQUEST, "%s: %s%s", g->file,
                   why.message + (strncmp(why.message, prefix, strlen(prefix)) == 0 ? strlen(prefix) : 0),
                   may_be_tab ? ": indent with spaces, not tabs, and quote a value that begins with @, % or `" : "");
}

int config_parse(struct config *g, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL;
    SCOPED(buf_release) struct buf twice = {0};
    int rv = parse_yaml(g, d, &all, reterr);
    if (rv == 0 && json_type(all) != JSON_OBJECT && json_type(all) != JSON_NULL)
        rv = err_set(reterr, ERR_BAD_REQUEST,
                     "%s: line 1: the file must be a map, with lines such as \"audit: Metadata\"", g->file);
    if (rv == 0 && json_duplicate(all, &twice)) {
        (void)err_set(reterr, ERR_BAD_REQUEST, "the key is there twice");
        rv = at_line(g, twice.data, NULL, reterr);
    }
    if (rv == 0)
        rv = read_group(g, "", all, reterr);
    if (rv != 0 && all != NULL)
        yaml_hint(buf_slice(&g->source), reterr);
    return rv;
}

/* --- the settings together --- */

static bool has_two_ranges(const struct cluster *c)
{
    return strchr(c->cluster_cidr, ',') != NULL || strchr(c->service_cidr, ',') != NULL;
}

static bool is_taken(const struct config *g, const struct setting *s, const struct cluster *c)
{
    if (g->joins && s->scope == SCOPE_CLUSTER && (s->fixed || host_roles(c) != ON_NODE))
        return false;
    return s->scope != SCOPE_IDENTITY && (s->roles & host_roles(c)) != 0;
}

void config_overlay(const struct config *g, struct cluster *c)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (config_value(g, s) != NULL && is_taken(g, s, c))
            setting_set(s, c, slice_str(config_value(g, s)));
    if (config_value(g, setting_find("dualStack")) == NULL || !cluster_has_master(c))
        c->dual_stack |= has_two_ranges(c);
    c->has_encryption_key |= c->encrypt_secrets;
    c->host.trial &= !g->ends_trial;
}

static int refuse(const struct config *g, const char *key, struct err *reterr, const char *format, ...)
    PRINTF_ARGS(4, 5);
static int refuse(const struct config *g, const char *key, struct err *reterr, const char *format, ...)
{
    char text[ERR_MESSAGE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* a long message is cut */
    va_end(arguments);
    (void)err_set(reterr, ERR_BAD_REQUEST, "%s", text);
    return config_blame(g, setting_find(key), NULL, reterr);
}

static int check_ranges(const struct config *g, const struct cluster *c, struct err *reterr)
{
    static const char *const keys[] = {[RANGE_PODS] = "clusterCIDR", [RANGE_SERVICES] = "serviceCIDR"};
    struct ip_range range;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        for (struct slice rest = slice_str(setting_field(setting_find(keys[i]), c)); rest.size > 0;)
            if (ip_network_read(slice_trim(slice_cut(&rest, ',')), &range) &&
                !plan_has_family(c, ip_family(&range.first)))
                return refuse(g, keys[i], reterr, "has an %s range, but the cluster is %s",
                              ip_family_name(ip_family(&range.first)),
                              c->ipv6 ? "IPv6-only" : "IPv4-only: set dualStack to true");
    for (enum ip_family family = IP_V4; family < IP_FAMILIES; family++) {
        const struct ip_range pods = plan_range(c, RANGE_PODS, family),
                              services = plan_range(c, RANGE_SERVICES, family);
        char texts[2][IP_NETWORK_TEXT_MAX];
        ip_network_print(&pods, texts[0]);
        ip_network_print(&services, texts[1]);
        if (ranges_overlap(&pods, &services))
            return refuse(g, keys[c->service_cidr[0] != '\0'], reterr,
                          "the pod range %s and the Service range %s must not overlap", texts[0], texts[1]);
    }
    return 0;
}

static int check_ipv6(const struct config *g, const struct cluster *c, struct err *reterr)
{
    if (c->ipv6 && c->dual_stack)
        return refuse(g, "dualStack", reterr,
                      "dual-stack needs a host with an IPv4 address, but this host's address is %s",
                      c->members[0].address);
    if (c->virtual_address[0] != '\0' && (strchr(c->virtual_address, ':') != NULL) != c->ipv6)
        return refuse(g, "virtualAddress", reterr, "must be an IPv%c address, like those of the masters",
                      c->ipv6 ? '6' : '4');
    return 0;
}

/* Appends our flags that these arguments set, by either name. keelson reaches a health port on 127.0.0.1, so the port
 * may still be opened to all addresses. */
static void own_flags(const char *process, const char *arguments, struct buf *out)
{
    SCOPED(buf_release) struct buf item = {0};
    buf_printf(out, "%s", arguments);

    for (struct slice rest = slice_str(arguments); list_next(&rest, &item);) {
        struct slice value = slice_from(buf_slice(&item), strspn(item.data, "-")), following = rest;
        struct flag_row row;
        if (item.data[0] != '-' || !flag_table_flag(flag_table_counterpart(process), slice_cut(&value, '='), &row))
            continue;

        if (value.data == NULL)
            value = slice_cut(&following, ' ');
        if (!slice_is(row.ours, "listen-http") || !list_has("0.0.0.0 :: 127.0.0.1", value))
            buf_printf(out, " --%.*s", SLICE_ARGS(row.ours));
    }
}

/* Other hosts and keelson's commands rely on the values that keelson gives these flags. */
static int check_reserved_flags(const struct config *g, const struct setting *s, struct err *reterr)
{
    static const struct {
        const char *flags, *key; /* key NULL: no setting changes them */
    } rows[] = {
        {"cluster-cidr pod-cidr", "clusterCIDR"},
        {"service-cluster-ip-range cluster-dns dns-address", "serviceCIDR"},
        {"cluster-domain", "clusterDomain"},
        {"node-labels", "node.labels"},
        {"runtime-handlers", "node.runtimeHandlers"},
        {"register-with-taints", "node.taints"},
        {"pod-network", "podNetwork"},
        {"name node-name", "host"},
        {"advertise-address", "address"},
        {"root data state", "dataDir"},
        {"listen listen-http listen-peer listen-client member-id cluster-id members join cleanup help", NULL},
    };
    SCOPED(buf_release) struct buf flag = {0}, given = {0};
    own_flags(s->restarts, config_value(g, s), &given);
    int rv = 0;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        for (struct slice rest = slice_str(rows[i].flags); rv == 0 && list_next(&rest, &flag);)
            if (list_has_flag(given.data, flag.data))
                rv = refuse(g, s->key, reterr, "--%s is reserved for keelson%s%s%s", flag.data,
                            list_has_flag(config_value(g, s), flag.data) ? "" : ", also under Kubernetes' names for it",
                            rows[i].key == NULL ? "" : ": use the setting ", rows[i].key == NULL ? "" : rows[i].key);
    return rv;
}

static int check_apiserver(const struct config *g, const struct cluster *c, struct err *reterr)
{
    struct buf all = {0};
    plan_encryption_arguments(c, &all);
    plan_audit_arguments(c, &all);
    buf_append_str(&all, c->apiserver_arguments);
    const int fits = setting_check(setting_find("arguments.apiserver"), buf_slice(&all), reterr);
    buf_release(&all);
    if (fits != 0)
        return refuse(g, "arguments.apiserver", reterr, "is too long together with the flags of encryption and audit");
    if (c->has_encryption_key && list_has_flag(c->apiserver_arguments, "encryption-provider-config"))
        return refuse(g, "encryptSecrets", reterr,
                      "cannot be combined with --encryption-provider-config in arguments.apiserver, also after it was "
                      "turned off: stored Secrets may need the keys of either file");
    if (audit_is_on(c) && list_has_flag(c->apiserver_arguments, "audit-policy-file"))
        return refuse(g, "audit", reterr, "must be None with --audit-policy-file in arguments.apiserver");
    return 0;
}

/* Whether the node agent gets this variable: from a drop-in of its unit, or from us on a host without systemd. */
static bool agent_has_variable(const char *name)
{
    glob_t found = {0};
    SCOPED(buf_release) struct buf text = {0};
    (void)glob("/etc/systemd/system/keelson-nodeagent.service.d/*.conf", 0, NULL, &found); /* usually none */
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)text_file_read(found.gl_pathv[i], &text, NULL); /* systemd ignores an unreadable one, too */
    const bool has = getenv(name) != NULL || (text.size > 0 && strstr(text.data, name) != NULL);
    globfree(&found);
    return has;
}

/* The agent itself checks the handlers of a CRI runtime, and those that a variable adds. */
static int check_default_handler(const struct config *g, const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf item = {0};
    const char *name = c->default_runtime_handler;
    bool is_known = *name == '\0' || list_has("crun runc", slice_str(name));
    for (struct slice rest = slice_str(c->runtime_handlers); !is_known && list_next(&rest, &item);) {
        struct slice entry = buf_slice(&item);
        is_known = slice_is(slice_cut(&entry, '='), name);
    }
    if (is_known || list_has_flag(c->nodeagent_arguments, "container-runtime-endpoint") ||
        list_has_flag(c->nodeagent_arguments, "config") || agent_has_variable("KEELSON_CONTAINER_RUNTIME_ENDPOINT") ||
        agent_has_variable("KEELSON_KUBELET_CONFIG") || agent_has_variable("KEELSON_RUNTIME_HANDLERS"))
        return 0;
    return refuse(g, "node.defaultRuntimeHandler", reterr,
                  "%s must be crun, runc or a handler of node.runtimeHandlers, unless the node uses containerd", name);
}

int config_check_together(const struct config *g, const struct cluster *c, struct err *reterr)
{
    int rv = check_ipv6(g, c, reterr);
    if (rv == 0 && cluster_has_master(c)) /* a node takes the cluster's ranges */
        rv = check_ranges(g, c, reterr);
    if (rv == 0)
        rv = check_apiserver(g, c, reterr);
    if (rv == 0)
        rv = check_default_handler(g, c, reterr);
    for (const struct setting *s = settings; rv == 0 && s->key != NULL; s++)
        if (s->is_arguments && config_value(g, s) != NULL)
            rv = check_reserved_flags(g, s, reterr);
    if (rv == 0 && (c->mirrors[0] != '\0' || c->insecure_registries[0] != '\0') &&
        list_has_flag(c->nodeagent_arguments, "container-runtime-endpoint"))
        return refuse(g, c->mirrors[0] != '\0' ? "registries.mirrors" : "registries.insecure", reterr,
                      "has no effect with --container-runtime-endpoint: set it in that runtime's configuration");
    return rv;
}

/* --- dropped arguments --- */

bool config_is_from_kubeadm(const struct cluster *c)
{
    return list_has_flag(c->apiserver_arguments, "enable-bootstrap-token-auth") &&
           list_has_flag(c->apiserver_arguments, "requestheader-username-headers");
}

/* Appends the flags that `after` lacks. An edit keeps at least half of the flags, or removes the only one. */
static bool is_replaced(const char *before, const char *after, struct buf *out)
{
    SCOPED(buf_release) struct buf item = {0};
    unsigned kept = 0, dropped = 0;
    for (struct slice rest = slice_str(before); list_next(&rest, &item);) {
        if (item.data[0] != '-')
            continue;

        item.data[strcspn(item.data, "=")] = '\0';
        if (list_has_flag(after, item.data + strspn(item.data, "-")))
            kept++;
        else
            buf_printf(out, "%s%s", dropped++ > 0 ? " " : "", item.data);
    }
    return dropped > kept && (dropped > 1 || after[0] != '\0');
}

/* Kubernetes' way to end the encryption puts `identity` first, and then rewrites the objects. */
static bool writes_plaintext(const struct json *encryption)
{
    for (struct json_iterator i = json_iterate(json_get(encryption, "resources")); json_next(&i);)
        if (json_get(json_element(json_get(i.value, "providers"), 0), "identity") == NULL)
            return false;
    return encryption != NULL;
}

int config_check_dropped(const struct config *g, const struct cluster *c, const struct json *encryption,
                         struct buf *out_flags, struct err *reterr)
{
    static const char flag[] = "encryption-provider-config";
    const bool is_imported = config_is_from_kubeadm(c) || list_has_flag(c->apiserver_arguments, "emulated-version");
    for (const struct setting *s = settings; s->key != NULL; s++) {
        const char *before = setting_field(s, c), *after = config_value(g, s);
        if (!s->is_arguments || s->scope != SCOPE_CLUSTER || after == NULL || !is_taken(g, s, c))
            continue;

        const bool replaces = is_replaced(before, after, out_flags) && is_imported &&
                              (before == c->apiserver_arguments || config_is_from_kubeadm(c)),
                   loses_keys = list_flag_value(before, flag).size > 0 && list_flag_value(after, flag).size == 0 &&
                                !writes_plaintext(encryption);
        if (replaces || loses_keys)
            return refuse(g, s->key, reterr,
                          "%s. A list replaces the previous one, so start from the one that keelson config show prints",
                          loses_keys ? "without --encryption-provider-config, encrypted objects become unreadable"
                                     : "this drops flags that the cluster has kept from its former control plane");
        buf_reset(out_flags);
    }
    return 0;
}

/* --- printing --- */

static void put_scalar(struct slice text, struct buf *out)
{
    bool plain = text.size > 0 && !list_has("- null Null NULL", text);
    for (size_t i = 0; i < text.size; i++)
        plain = plain && (isalnum((unsigned char)text.data[i]) || strchr("./_-=", text.data[i]) != NULL);
    if (plain)
        buf_append_slice(out, text);
    else
        json_print_string(text.size == 0 ? SLICE("") : text, out);
}

static void put_items(const struct setting *s, struct slice list, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map = json_new_object(d);
    SCOPED(buf_release) struct buf item = {0};
    if (list.size == 0)
        buf_append_str(out, s->type == SETTING_LIST ? " []" : " {}");
    while (list_next(&list, &item)) {
        struct slice value = buf_slice(&item);
        if (s->type == SETTING_LIST) {
            buf_append_str(out, "\n    - ");
            put_scalar(value, out);
            continue;
        }
        const struct slice key = slice_cut(&value, '=');
        if (s->type == SETTING_MAP || json_get_slice(map, key) == NULL)
            json_set_slice(d, map, key, s->type == SETTING_MAP ? json_new_string(d, value) : json_new_array(d));
        if (s->type == SETTING_MULTIMAP)
            json_append(json_get_slice(map, key), json_new_string(d, value));
    }
    for (struct json_iterator i = json_iterate(map); json_next(&i);) {
        buf_append_str(out, "\n    ");
        put_scalar(i.key, out);
        buf_append_str(out, ": ");
        json_print(i.value, out);
    }
}

void config_print(const struct cluster *c, const char *omitted, struct buf *out)
{
    struct slice last_group = {0};
    SCOPED(buf_release) struct buf value = {0};
    for (const struct setting *s = settings; s->key != NULL; s++) {
        struct slice name = slice_str(s->key);
        const struct slice group = strchr(s->key, '.') == NULL ? SLICE("") : slice_cut(&name, '.');
        buf_reset(&value);
        setting_get(s, c, &value);
        if (s->size == 0 || (s->roles & host_roles(c)) == 0 || (s->scope == SCOPE_IDENTITY && value.size == 0) ||
            list_has(omitted, slice_str(s->key)))
            continue;
        if (group.size > 0 && !slice_equal(group, last_group))
            buf_printf(out, "%.*s:\n", SLICE_ARGS(group));
        last_group = group;
        buf_printf(out, "%s%.*s:%s", group.size > 0 ? "  " : "", SLICE_ARGS(name), setting_is_list(s) ? "" : " ");
        if (setting_is_list(s))
            put_items(s, buf_slice(&value), out);
        else
            put_scalar(buf_slice(&value), out);
        buf_append_char(out, '\n');
    }
}
