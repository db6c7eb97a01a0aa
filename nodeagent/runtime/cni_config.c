/* Builds the built-in network, keeps its file, and chooses the network of new pods; see cni_config.h. */
#include "common/base.h"
#include "nodeagent/runtime/cni_config.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"

#define FILE_BYTES_MAX ((size_t)1024 * 1024)
#define STALE_FILE "cni/stale.json" /* in the node's directory: the name and modification time of each stale file */

/* --- the built-in network --- */

static struct json *bridge_of(const struct netns_options *o, struct json_doc *d)
{
    struct json *conf = json_new_object(d), *ranges = json_new_array(d), *routes = json_new_array(d);
    SCOPED_TEXT char *directory = mem_printf("%s/cni", o->root);
    json_set_str(d, conf, "type", "bridge");
    json_set_str(d, conf, "bridge", HOST_POD_BRIDGE);
    json_set_bool(d, conf, "isGateway", true);
    json_set_bool(d, conf, "hairpinMode", true);
    json_set_bool(d, conf, "ipMasq", false);
    if (o->mtu > 0)
        json_set_int(d, conf, "mtu", o->mtu);
    struct json *ipam = json_ensure_object(d, conf, "ipam");
    json_set_str(d, ipam, "type", "host-local");
    json_set_str(d, ipam, "dataDir", directory);
    for (struct slice rest = slice_str(o->pod_cidr); rest.size > 0;) {
        const struct slice cidr = slice_cut(&rest, ',');
        struct json *range = json_new_array(d), *subnet = json_new_object(d), *route = json_new_object(d);
        json_set_string(d, subnet, "subnet", cidr);
        json_append(range, subnet);
        json_append(ranges, range);
        json_set_str(d, route, "dst", slice_find(cidr, ':') < cidr.size ? "::/0" : "0.0.0.0/0");
        json_append(routes, route);
    }
    json_set(d, ipam, "ranges", ranges);
    json_set(d, ipam, "routes", routes);
    return conf;
}

struct json *cni_config_builtin(const struct netns_options *o, struct json_doc *d)
{
    struct json *list = json_new_object(d), *plugins = json_new_array(d), *bandwidth = json_new_object(d);
    json_set_str(d, bandwidth, "type", "bandwidth");
    json_set_bool(d, json_ensure_object(d, bandwidth, "capabilities"), "bandwidth", true);
    json_append(plugins, bridge_of(o, d));
    json_append(plugins, bandwidth);
    json_set_str(d, list, "cniVersion", "0.4.0");
    json_set_str(d, list, "name", "keelson");
    json_set(d, list, "plugins", plugins);
    return list;
}

struct json *cni_config_updated(const struct netns_options *o, struct slice stored, struct json_doc *d)
{
    struct json *old = NULL, *new = cni_config_builtin(o, d), *plugins = json_get(new, "plugins");
    if (json_parse(d, stored, &old, NULL) != 0)
        return new;
    const size_t own_count = json_size(plugins);
    for (struct json_iterator i = json_iterate(json_get(old, "plugins")); json_next(&i);) {
        bool own = slice_is(json_string_at(i.value, "type"), "portmap"); /* release 1.2.0 has written it */
        for (size_t k = 0; k < own_count; k++)
            own |= slice_equal(json_string_at(json_element(plugins, k), "type"), json_string_at(i.value, "type"));
        if (!own)
            json_append(plugins, json_copy(d, i.value));
    }
    return slice_equal(json_string_at(old, "name"), json_string_at(new, "name")) && !json_equal(old, new) ? new : NULL;
}

/* --- the files of the directory --- */

struct listing {
    const char *directory;
    struct json_doc *doc;
    struct json *files; /* by name, in order: the modification time */
};

static void on_file(void *arg, const char *name)
{
    static const struct slice kinds[] = {SLICE(".conf"), SLICE(".conflist"), SLICE(".json")};
    const struct listing *l = arg;
    struct host_stat st;
    SCOPED_TEXT char *path = mem_printf("%s/%s", l->directory, name);
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (slice_has_suffix(slice_str(name), kinds[i]) && host_stat(path, &st) == 0 && !st.is_folder)
            json_set_int(l->doc, l->files, name, st.modified_ns);
}

static struct json *files_of(const char *directory, struct json_doc *d)
{
    struct listing l = {directory, d, json_new_object(d)};
    (void)host_list(directory, on_file, &l, NULL); /* it may not exist yet */
    return l.files;
}

/* NULL: none are recorded. */
static struct json *stale_read(const struct netns_options *o, struct json_doc *d)
{
    struct json *stale = NULL;
    SCOPED_TEXT char *path = mem_printf("%s/" STALE_FILE, o->root);
    const int rv = host_json_read(path, FILE_BYTES_MAX, d, &stale, NULL);
    return rv == 0 ? stale : NULL;
}

/* The first name that is not stale; empty: there is none. */
static struct slice first_of(const struct json *files, const struct json *stale)
{
    for (struct json_iterator i = json_iterate(files); json_next(&i);)
        if (json_get_slice(stale, i.key) == NULL || !json_equal(json_get_slice(stale, i.key), i.value))
            return i.key;
    return (struct slice){0};
}

/* --- the node's file --- */

static int own_write(const char *directory, const struct json *network, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf("%s/" CNI_CONFIG_FILE, directory);
    json_print_pretty(network, &text);
    int rv = host_mkdirs(directory, 0755, reterr);
    if (rv == 0)
        rv = host_write_file(path, buf_slice(&text), 0644, reterr);
    return rv;
}

int cni_config_restore(const struct netns_options *o, const char *directory, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const bool is_wanted = o->conf_dir == NULL && first_of(files_of(directory, d), stale_read(o, d)).size == 0;
    return is_wanted ? own_write(directory, cni_config_builtin(o, d), reterr) : 0;
}

/* The file outlives the node's pod CIDR, MTU, data directory and release. */
static int own_update(const struct netns_options *o, const char *directory, struct json_doc *d, struct err *reterr)
{
    SCOPED(buf_release) struct buf stored = {0};
    SCOPED_TEXT char *path = mem_printf("%s/" CNI_CONFIG_FILE, directory);
    const bool exists = host_read_file(path, 0, FILE_BYTES_MAX, &stored, NULL) == 0;
    const struct json *updated = exists ? cni_config_updated(o, buf_slice(&stored), d) : NULL;
    return updated != NULL ? own_write(directory, updated, reterr) : cni_config_restore(o, directory, reterr);
}

/* A file that stores its addresses elsewhere belongs to another node, or to the administrator. */
static int own_remove(const struct netns_options *o, const char *directory, struct json_doc *d, struct err *reterr)
{
    struct json *stored = NULL;
    SCOPED_TEXT char *path = mem_printf("%s/" CNI_CONFIG_FILE, directory), *addresses = mem_printf("%s/cni", o->root);
    const bool is_own =
        host_json_read(path, FILE_BYTES_MAX, d, &stored, NULL) == 0 &&
        slice_is(json_string_at(json_element(json_get(stored, "plugins"), 0), "ipam.dataDir"), addresses);
    return is_own ? host_remove_empty(path, reterr) : 0;
}

static int stale_record(const struct netns_options *o, const char *directory, bool skips_stale, struct json_doc *d,
                        struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/" STALE_FILE, o->root), *parent = mem_printf("%s/cni", o->root);
    int rv = skips_stale ? host_mkdirs(parent, 0755, reterr) : host_remove_empty(path, reterr);
    if (rv == 0 && skips_stale && stale_read(o, d) == NULL) {
        struct json *files = files_of(directory, d);
        (void)json_remove(files, CNI_CONFIG_FILE); /* usually absent */
        rv = host_json_replace(path, files, 0644, FILE_WRITE_SOON, reterr);
    }
    return rv;
}

static void order_report(const struct netns_options *o, const char *directory, struct json_doc *d, struct log *log)
{
    const struct json *files = files_of(directory, d);
    const struct slice first = first_of(files, NULL), used = first_of(files, stale_read(o, d));
    if (!slice_equal(first, used))
        log_warn(log, "ignoring a CNI configuration that is older than this node's: remove it, or touch it to use it",
                 "file=%s/%.*s", directory, SLICE_ARGS(first));
    if (used.size > 0 && !slice_is(used, CNI_CONFIG_FILE))
        log_warn(log, "new pods get the network of another program's CNI configuration", "file=%s/%.*s", directory,
                 SLICE_ARGS(used));
}

int cni_config_prepare(const struct netns_options *o, const char *directory, bool skips_stale, struct log *log,
                       struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const bool is_builtin = o->conf_dir == NULL;
    int rv = stale_record(o, directory, skips_stale && is_builtin, d, reterr);
    if (rv == 0)
        rv = is_builtin ? own_update(o, directory, d, reterr) : own_remove(o, directory, d, reterr);
    if (rv == 0 && is_builtin)
        order_report(o, directory, d, log);
    return rv;
}

/* --- the network of a new pod --- */

static int file_load(const char *path, struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct json *conf = NULL;
    if (host_json_read(path, FILE_BYTES_MAX, d, &conf, reterr) != 0)
        return err_wrap(reterr, ERR_UNAVAILABLE, "%s", path);
    if (json_get(conf, "plugins") == NULL && json_string_at(conf, "type").size > 0) { /* a single plugin */
        struct json *plugins = json_new_array(d);
        json_append(plugins, json_copy(d, conf));
        json_set(d, conf, "plugins", plugins);
    }
    if (json_element(json_get(conf, "plugins"), 0) == NULL || json_string_at(conf, "name").size == 0)
        return err_set(reterr, ERR_UNAVAILABLE, "%s: the CNI configuration must have a name and plugins", path);
    *ret = conf;
    return 0;
}

int cni_config_load(const struct netns_options *o, struct json_doc *d, struct json **ret, struct err *reterr)
{
    const char *directory = o->conf_dir != NULL ? o->conf_dir : o->builtin_dir;
    const struct slice name = directory == NULL ? SLICE("") : first_of(files_of(directory, d), stale_read(o, d));
    if (name.size == 0 && o->conf_dir != NULL)
        return err_set(reterr, ERR_UNAVAILABLE, "no CNI network is configured in %s yet", directory);
    if (name.size == 0) {
        if (directory != NULL)
            (void)cni_config_restore(o, directory, NULL); /* the pod does not need the file */
        *ret = cni_config_builtin(o, d);
        return 0;
    }
    SCOPED_TEXT char *path = mem_printf("%s/%.*s", directory, SLICE_ARGS(name));
    return file_load(path, d, ret, reterr);
}
