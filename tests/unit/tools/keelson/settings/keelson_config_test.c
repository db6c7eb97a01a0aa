/* The configuration file, cluster.json and the command lines that follow from them.
 * tests/long/operations/configuration.sh runs real hosts with such settings. */
#include "tests/test.h"

/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/model/cluster.c"
#include "tools/keelson/settings/cluster_json.c"
#include "tools/keelson/settings/config.c"
#include "tools/keelson/settings/older_forms.c"
#include "tools/keelson/settings/plan.c"
#include "tools/keelson/settings/settings.c"
/* NOLINTEND(bugprone-suspicious-include) */

/* Every setting that is not of SCOPE_IDENTITY, and has several values, differs from its default. */
static const char everything[] =
    "clusterCIDR: 172.20.0.0/14,fd01::/56\n"
    "serviceCIDR: 192.168.64.0/20\n"
    "clusterDomain: shop.internal\n"
    "dualStack: yes\n"
    "podNetwork: wireguard\n"
    "name: k8s.example.com\n"
    "virtualAddress: 10.0.0.10\n"
    "certificateNames: [203.0.113.7, '*.example.com']\n"
    "listenAddresses: [203.0.113.7]\n"
    "nodePortRange: 80-32767\n"
    "failover: {nodeGrace: 20s, podToleration: 0s}\n"
    "certificatesValid: 90d\n"
    "encryptSecrets: true\n"
    "strictRules: true\n"
    "nodeLoadBalancer: true\n"
    "policiesCoverNode: false\n"
    "defaultAppArmor: false\n"
    "ingress: {nginx: true, gatewayAPI: true}\n"
    "disable: {dns: true, serviceProxy: true, networkPolicy: true}\n"
    "audit: Request\n"
    "manifests: {prune: true, confirmData: true}\n"
    "archive: {keep: 2d, size: 1Gi, every: 5s, copy: false, differences: false}\n"
    "backup:\n"
    "  every: 1d\n"
    "  command: 'cp {} \"/mnt/a b\" # no comment'\n"
    "node:\n"
    "  labels: {tier: 1.10, gpu: yes, topology.kubernetes.io/zone: a, empty: }\n"
    "  taints: ['gpu=yes:NoSchedule', 'spot:NoExecute']\n"
    "  runtimeHandlers: {fast: /opt/bin/crun}\n"
    "  defaultRuntimeHandler: fast\n"
    "registries:\n"
    "  mirrors:\n"
    "    docker.io: ['https://one.example', 'http://two.example:5000/hub/']\n"
    "  insecure: ['10.0.0.5:5000']\n"
    "proxy: {http: 'http://a:3128', https: 'http://ann:pw@b:3128', except: [.example.com]}\n"
    "arguments:\n"
    "  apiserver: [--oidc-groups-prefix, 'our team: ']\n"
    "  controllers: [--log-level=debug]\n"
    "  scheduler: [--config=/etc/my scheduler.yaml]\n"
    "  store: [--segment-bytes=8m]\n"
    "  nodeagent: [--max-pods, 0250]\n"
    "  netproxy: [--proxy-mode=iptables]\n"
    "  ingress: [--log-level=warn]\n";

static void plan_plain_host(struct cluster *c)
{
    *c = (struct cluster){.directory = KEELSON_STATE_DIR, .programs = "/p", .host.name = "alpha", .ingress = true};
    plan_host(c, true, true, "10.0.0.11", 0xb1);
}

static int configure(struct cluster *c, struct slice yaml, struct err *reterr)
{
    struct config g = {.file = "f"};
    buf_append_slice(&g.source, yaml);
    int rv = config_parse(&g, reterr);
    if (rv == 0) {
        config_overlay(&g, c);
        rv = config_check_together(&g, c, reterr);
    }
    config_release(&g);
    return rv;
}

static void plan_configured_host(struct cluster *c, const char *yaml)
{
    struct err err;
    plan_plain_host(c);
    if (configure(c, slice_str(yaml), &err) != 0)
        fail_msg("%s", err.message);
}

static void assert_same_settings(const struct cluster *a, const struct cluster *b)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (setting_differs(s, a, b))
            fail_msg("%s differs", s->key);
    assert_int_equal(a->has_encryption_key, b->has_encryption_key);
}

static void assert_contains(const char *text, const char *part)
{
    if (text == NULL || strstr(text, part) == NULL)
        fail_msg("wanted <%s> in <%s>", part, text);
}

/* Appends the variables and arguments of a process, each followed by '|'. */
static void command_of(const struct cluster *c, const char *process, struct buf *out)
{
    buf_reset(out);
    for (size_t i = 0; i < c->member_count; i++) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        for (size_t j = 0, count = plan_processes(c, &c->members[i], plans); j < count; j++) {
            for (size_t k = 0; strcmp(plans[j].name, process) == 0 && k < plans[j].variable_count + plans[j].argc; k++)
                buf_printf(out, "%s|",
                           k < plans[j].variable_count ? plans[j].variables[k]
                                                       : plans[j].argv[k - plans[j].variable_count]);
            plan_release(&plans[j]);
        }
    }
}

static void settings_reach_the_command_lines(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"apiserver", "|--service-cluster-ip-range|192.168.64.0/20,fd00:10:96::/112|"},
        {"apiserver", "|--service-account-issuer=https://kubernetes.default.svc.shop.internal|"},
        {"apiserver", "|--encryption-provider-config=/var/lib/keelson/pki/encryption.json|"},
        {"apiserver", "|--audit-log-path=/var/lib/keelson/logs/audit.log|"},
        {"apiserver", "|--oidc-groups-prefix|our team: |"},
        {"apiserver", "|HTTPS_PROXY=http://ann:pw@b:3128|"},
        {"nodeagent", "|KEELSON_APPARMOR_DEFAULT=false|"},
        {"controllers", "|--cluster-cidr|172.20.0.0/14,fd01::/56|--log-level=debug|"},
        {"scheduler", "|--config=/etc/my scheduler.yaml|"},
        {"scheduler", "KEELSON_OWN_APISERVER=https://10.0.0.11:6443|"},
        {"raftstore", "|--segment-bytes=8m|"},
        {"nodeagent", "|--cluster-dns|192.168.64.10|"},
        {"nodeagent", "|--cluster-domain=shop.internal|"},
        {"nodeagent", "|--node-labels=tier=1.10,gpu=yes,topology.kubernetes.io/zone=a,empty=|"},
        {"nodeagent", "|--register-with-taints=gpu=yes:NoSchedule,spot:NoExecute|"},
        {"nodeagent", "|--max-pods|0250|"},
        {"nodeagent", "no_proxy=.example.com,localhost,127.0.0.1,.svc,.shop.internal,172.20.0.0/14,"},
        {"netproxy", "|--cluster-cidr|172.20.0.0/14,fd01::/56|"},
        {"netproxy", "|--dns-address|192.168.64.10|"},
        {"netproxy", "|--cluster-domain=shop.internal|"},
        {"netproxy", "|--proxy-mode=iptables|"},
        {"ingress", "|--log-level=warn|"},
    };
    struct cluster c;
    struct buf command = {0};
    plan_configured_host(&c, everything);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        command_of(&c, rows[i][0], &command);
        assert_contains(command.data, rows[i][1]);
    }
    assert_int_equal(c.backup_s, 86400);
    buf_release(&command);
}

/* Labels and taints are on the agent's command line only for a Node that is deleted later. */
static void a_changed_command_line_is_restarted(void **state)
{
    (void)state;
    struct cluster all, changed;
    struct buf value = {0}, name = {0}, before = {0}, after = {0};
    plan_configured_host(&all, everything);
    for (const struct setting *s = settings; s->key != NULL; s++) {
        if (s->scope == SCOPE_IDENTITY || s->size == 0)
            continue;
        plan_plain_host(&changed);
        assert_true(setting_differs(s, &all, &changed));
        buf_reset(&value);
        setting_get(s, &changed, &value);
        changed = all;
        setting_set(s, &changed, buf_slice(&value));
        struct slice rest =
            SLICE("raftstore apiserver controllers scheduler balance keeper nodeagent netproxy ingress");
        while (!s->fixed && strncmp(s->key, "node.", 5) != 0 && list_next(&rest, &name)) {
            command_of(&all, name.data, &before);
            command_of(&changed, name.data, &after);
            if (strcmp(before.data, after.data) != 0 &&
                (s->restarts == NULL || !list_has(s->restarts, buf_slice(&name))))
                fail_msg("%s must restart %s", s->key, name.data);
        }
    }
    buf_release(&value);
    buf_release(&name);
    buf_release(&before);
    buf_release(&after);
}

/* The first issuer signs, so keelson's must not precede the user's. */
static void an_own_issuer_replaces_the_generated_one(void **state)
{
    (void)state;
    struct cluster c;
    struct buf command = {0};
    plan_configured_host(&c, "clusterDomain: shop.internal\narguments: {apiserver: [--service-account-issuer, mine]}");
    command_of(&c, "apiserver", &command);
    assert_null(strstr(command.data, "svc.shop.internal"));
    buf_release(&command);
}

static void every_form_keeps_the_settings(void **state)
{
    (void)state;
    struct cluster c, back;
    struct buf text = {0};
    struct json_doc *d = json_doc_new();
    for (int plain = 0; plain < 2; plain++) {
        plan_configured_host(&c, plain ? "" : everything);
        buf_reset(&text);
        config_print(&c, "", &text);
        plan_configured_host(&back, text.data);
        assert_same_settings(&c, &back);
        buf_reset(&text);
        plan_print(&c, &text);
        assert_ok(plan_parse(buf_slice(&text), &back, NULL));
        assert_same_settings(&c, &back);
        struct buf warnings = {0};
        plan_warnings(buf_slice(&text), &warnings);
        assert_int_equal(warnings.size, 0);
    }
    struct json *shared = json_new_object(d);
    plan_configured_host(&c, everything);
    shared_settings_print(&c, d, shared);
    assert_ok(shared_settings_take(shared, &back, NULL));
    for (const struct setting *s = settings; s->key != NULL; s++)
        assert_int_equal(setting_differs(s, &c, &back), s->scope == SCOPE_HOST);
    json_doc_free(d);
    buf_release(&text);
}

static void files_of_other_editors_mean_the_same(void **state)
{
    (void)state;
    struct cluster c, other;
    struct buf text = {0};
    buf_append_str(&text, "\xef\xbb\xbf# a comment\r\n---\r\n\r\n");
    for (struct slice rest = SLICE(everything); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        buf_printf(&text, "%.*s  # why\r\n", SLICE_ARGS(line));
    }
    buf_append_str(&text, "---\r\n");
    plan_configured_host(&c, everything);
    plan_configured_host(&other, text.data);
    assert_same_settings(&c, &other);
    buf_release(&text);
}

static void mistakes_name_line_key_and_values(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"audit: None\npodNetwork: wiregaurd", "f: line 2: podNetwork: \"wiregaurd\" must be auto, routes, vxlan,"},
        {"\xef\xbb\xbf# a\r\n\r\naudit: true\r\n", "line 3: audit: \"true\" must be None, Metadata, Request or"},
        {"clusterCidr: 10.1.0.0/16", "line 1: clusterCidr: unknown key; the keys here are clusterCIDR, serviceCIDR,"},
        {"backup:\n  command: a {}\n  evry: 1h", "line 3: backup.evry: unknown key; the keys here are every, command"},
        {"node:\n  runtimeHandlers: {fast: crun}\n  defaultRuntimeHandler: nvidia",
         "line 3: node.defaultRuntimeHandler: nvidia must be crun, runc or"},
        {"backup: 1h", "line 1: backup: must be a map with the keys every, command"},
        {"backup:\n  every: 5s", "line 2: backup.every: \"5s\" must be a duration from 10s to one year"},
        {"backup:\n  every:", "line 2: backup.every: \"\" must be a duration"},
        {"backup.every: 1h\nbackup: {every: 2h}", "line 2: backup.every: the key is there twice"},
        {"audit: None\nname: a\naudit: Request", "line 3: audit: the key is there twice"},
        {"audit: None\n---\nname: a", "f: line 3: only one document is allowed"},
        {"audit: None\n  name: a", "f: line 2: mapping values are not allowed"},
        {"backup:\n\tevery: 1h", "line 2: found character that cannot start any token: indent with spaces"},
        {"- audit", "f: line 1: the file must be a map"},
        {"encryptSecrets: maybe", "encryptSecrets: \"maybe\" must be true or false"},
        {"strictRules: false", "line 1: strictRules: \"false\" must be true, because every cluster enforces these"},
        {"manifests: {confirmData: no}", "needs a confirmation: remove this setting"},
        {"name: [a]", "line 1: name: a single value is needed"},
        {"clusterCIDR: 10.1.2.0/16", "clusterCIDR: \"10.1.2.0/16\" must be a unicast network"},
        {"clusterCIDR: 10.1.2.0/25", "from /8 to /24"},
        {"clusterCIDR: 127.0.0.0/16", "must be a unicast network"},
        {"clusterCIDR: fd01::/48,10.1.0.0/16", "both in that order"},
        {"serviceCIDR: 10.0.0.0/8", "from /12 to /28"},
        {"name: a\nserviceCIDR: 10.244.8.0/24",
         "line 2: serviceCIDR: the pod range 10.244.0.0/16 and the Service range"},
        {"clusterCIDR: 10.0.0.0/8", "line 1: clusterCIDR: the pod range 10.0.0.0/8 and the Service range 10.96.0.0/16"},
        {"clusterCIDR: fd01::/48", "has an IPv6 range, but the cluster is IPv4-only"},
        {"dualStack: false\nclusterCIDR: 10.1.0.0/16,fd01::/48", "line 2: clusterCIDR: has an IPv6 range"},
        {"clusterDomain: a b", "must be a DNS name in lower case"},
        {"node:\n  labels:\n    a.b/c: d\n    e.f/g: h,i", "line 4: node.labels: \"e.f/g=h,i\" must be a label"},
        {"node: {labels: {node-role.kubernetes.io/worker: ''}}", "set others with kubectl label"},
        {"node:\n  taints:\n  - a:NoSchedule\n  - b:Never",
         "line 4: node.taints: \"b:Never\" must be KEY=VALUE:EFFECT"},
        {"registries: {mirrors: {docker.io: 'a\"b'}}", "must be a registry with the URLs of its mirrors"},
        {"registries: {insecure: ['http://a']}", "without a scheme"},
        {"proxy: {https: 'a:3128'}", "must be a URL such as"},
        {"arguments:\n  store: --a --b", "line 2: arguments.store: must be a list"},
        {"arguments: {store: [\"--a=b\\nc\"]}", "must not contain tabs, line breaks"},
        {"arguments: {store: ['']}", "must not be empty"},
        {"arguments: {netproxy: [--cluster-cidr=10.1.0.0/16]}", "reserved for keelson: use the setting clusterCIDR"},
        {"encryptSecrets: true\narguments: {apiserver: [--encryption-provider-config, /a]}", "cannot be combined"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct cluster c;
        struct err err = {0};
        plan_plain_host(&c);
        const int rv = configure(&c, slice_str(rows[i][0]), &err);
        assert_contains(err.message, rows[i][1]);
        assert_int_equal(rv, ERR_BAD_REQUEST);
    }
}

static void a_list_that_is_too_long_is_refused(void **state)
{
    (void)state;
    struct cluster c;
    struct err err;
    char *yaml = mem_printf("arguments: {store: [--roles=%0300d]}", 0);
    plan_plain_host(&c);
    assert_int_equal(configure(&c, slice_str(yaml), &err), ERR_BAD_REQUEST);
    assert_contains(err.message, "arguments.store: must have at most 255 bytes");
    mem_free(yaml);
}

static void a_flag_overrides_the_file(void **state)
{
    (void)state;
    struct config g = {.file = "f"};
    struct err err;
    buf_append_str(&g.source, "node: {labels: {c: d}}\naudit: Request");
    assert_ok(config_give_flag(&g, setting_find("node.labels"), "a=1,b=2", NULL));
    assert_ok(config_parse(&g, NULL));
    assert_string_equal(config_value(&g, setting_find("node.labels")), "a=1 b=2");
    assert_string_equal(config_value(&g, setting_find("audit")), "Request");
    assert_int_equal(config_give_flag(&g, setting_find("backup.every"), "1w", &err), ERR_BAD_REQUEST);
    assert_contains(err.message, "--backup-every: \"1w\" must be a duration");
    config_release(&g);
}

/* --- cluster.json --- */

/* As the release 15142c97 writes it, with one line to vary. */
static char *released_file(const char *line)
{
    return mem_printf(
        "{\"format\": 1, \"folder\": \"/d\", \"programs\": \"/p\", \"images\": \"\", \"id\": \"7\",\r\n"
        "\"apiserverArguments\": \"--event-ttl  10m\", \"masters\": 1, \"nodes\": 0, \"installed\": {\n"
        "\t\"host\": \"a\", \"publicName\": \"\", \"apiservers\": \"\", \"stores\": \"\", \"podCIDR\": \"\",\n"
        "%s\n"
        "}, \"members\": [{\"name\": \"master\", \"address\": \"10.0.0.1\", \"storeId\": \"1\"},\n"
        "{\"name\": \"balance\", \"address\": \"127.0.0.1\", \"storeId\": \"\"}]}",
        line);
}

static void mistakes_in_cluster_json(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        bool refused;
        const char *message;
    } rows[] = {
        {"\"units\": true,", true, "invalid JSON"},
        {"\"units\" true", true, "line 4: invalid JSON"},
        {"\"podNetwork\": \"wiregaurd\"", true, "line 4: installed.podNetwork: must be auto, routes, vxlan, wireguard"},
        {"\"backupSeconds\": 5", true, "line 4: installed.backupSeconds: must be a duration from 10s to one year"},
        {"\"backupCommand\": [\"cp\"]", true, "line 4: installed.backupCommand: must be a string"},
        {"\"backupSecond\": 50", false, "line 4: installed.backupSecond is unknown"},
        {"\"backupSeconds\": \"1h\"", false, "line 4: installed.backupSeconds has no effect: it must be a number of"},
        {"\"apiserverArguments\": \"--a\"", false,
         "line 4: installed.apiserverArguments has no effect here: it belongs at"},
        {"\"virtualAddress\": \"ten\"", false, "line 4: installed.virtualAddress must be an IP address"},
        {"\"strictRules\": false", false, "line 4: installed.strictRules must be true, because"},
        {"\"host\": \"b\"", false, "line 4: installed.host is there twice"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *text = released_file(rows[i].line), *with_bom = mem_printf("\xef\xbb\xbf%s", text);
        struct cluster c;
        struct buf warnings = {0};
        struct err err = {0};
        assert_int_equal(plan_parse(slice_str(with_bom), &c, &err), rows[i].refused ? ERR_CORRUPT : 0);
        plan_warnings(slice_str(with_bom), &warnings);
        assert_contains(rows[i].refused ? err.message : warnings.data, rows[i].message);
        assert_null(strstr(err.message, "remove"));
        assert_true(rows[i].refused || (c.backup_s == BACKUP_S_DEFAULT && strcmp(c.id, "7") == 0));
        buf_release(&warnings);
        mem_free(text);
        mem_free(with_bom);
    }
}

static const char *const safe_keys[] = {"policiesCoverNode",   "defaultAppArmor", "archive.copy",
                                        "archive.differences", "strictRules",     "manifests.confirmData"};

/* 1.2.0 takes an absent key for false, so cluster.json must say it. */
static void assert_is_safe(const struct cluster *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {};
    struct json *all;
    plan_print(c, &text);
    assert_ok(json_parse(d, buf_slice(&text), &all, NULL));
    for (size_t i = 0; i < ARRAY_LEN(safe_keys); i++)
        assert_true(json_bool_at(all, setting_find(safe_keys[i])->stored, false));
    assert_false(c->node_load_balancer);

    command_of(c, "apiserver", &text);
    assert_null(strstr(text.data, "=false"));
}

static void an_older_file_means_the_safe_values(UNUSED void **state)
{
    SCOPED_TEXT char *text = released_file("\"backupCommand\": \"cp {} /b\", \"strictRules\": false");
    SCOPED(buf_release) struct buf changes = {}, saved = {};
    struct cluster c;
    assert_ok(plan_parse(slice_str(text), &c, NULL));
    assert_is_safe(&c);

    assert_ok(older_forms_changes(slice_str(text), false, &changes, NULL));
    plan_print(&c, &saved);
    assert_ok(older_forms_changes(buf_slice(&saved), true, &changes, NULL));
    assert_int_equal(changes.size, 0);

    assert_ok(older_forms_changes(slice_str(text), true, &changes, NULL));
    assert_contains(changes.data, "policiesCoverNode: becomes true");
    assert_contains(changes.data, "archive.copy: becomes true");
    assert_null(strstr(changes.data, "defaultAppArmor")); /* this master has no pods */
}

static void stored_arguments_lose_what_is_generated_or_refused(UNUSED void **state)
{
    SCOPED(buf_release) struct buf text = {}, changes = {};
    struct cluster c;
    plan_configured_host(&c, "encryptSecrets: true");
    setting_set(setting_find("arguments.apiserver"), &c,
                SLICE("--encryption-provider-config=/var/lib/keelson/pki/encryption.json --strict-data=false "
                      "--strict-rules --event-ttl 10m"));
    plan_print(&c, &text);
    assert_ok(plan_parse(buf_slice(&text), &c, NULL));
    assert_string_equal(c.apiserver_arguments, "--strict-rules --event-ttl 10m");

    assert_ok(older_forms_changes(buf_slice(&text), true, &changes, NULL));
    assert_contains(changes.data, "arguments.apiserver: --strict-data=false is dropped");
}

/* The backups and published settings of 1.2.0 have false for each setting that their cluster is too old for. */
static void only_a_chosen_false_turns_a_shared_setting_off(UNUSED void **state)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *shared;
    struct cluster c;
    assert_ok(json_parse(d,
                         SLICE("{\"policiesCoverNode\":false,\"defaultAppArmor\":false,\"archiveCopy\":false,"
                               "\"archiveDifferences\":false,\"strictRules\":false,\"confirmPrunedData\":false,"
                               "\"nodeLoadBalancer\":false,\"apiserverArguments\":\"--strict-rules=false\"}"),
                         &shared, NULL));
    plan_plain_host(&c);
    assert_false(older_forms_lost_choice(shared, &c));
    assert_ok(shared_settings_take(shared, &c, NULL));
    assert_is_safe(&c);

    struct cluster chooser;
    plan_configured_host(&chooser, "archive: {copy: false}");
    shared_settings_print(&chooser, d, shared);
    assert_true(older_forms_lost_choice(shared, &c));
    assert_ok(shared_settings_take(shared, &c, NULL));
    assert_true(c.no_archive_copy && !c.policies_spare_node);
    assert_false(older_forms_lost_choice(shared, &c));
}

#define KUBEADM "--enable-bootstrap-token-auth=true --requestheader-username-headers=a"
#define ENCRYPTS "--encryption-provider-config=/e"

static void a_list_that_drops_needed_flags_is_refused(UNUSED void **state)
{
    static const struct {
        const char *before, *after, *providers, *dropped; /* dropped NULL: it is accepted */
    } rows[] = {
        {KUBEADM, "--a", NULL, "--enable-bootstrap-token-auth --requestheader-username-headers"},
        {KUBEADM, "", NULL, "--enable-bootstrap-token-auth --requestheader-username-headers"},
        {KUBEADM " --a --b c", "--enable-bootstrap-token-auth, --requestheader-username-headers, b, --d", NULL, NULL},
        {"--emulated-version=1.34", "--a", NULL, "--emulated-version"},
        {"--emulated-version=1.34", "", NULL, NULL},
        {"--a --b", "--c", NULL, NULL},
        {ENCRYPTS " --a", "--a", "{\"aescbc\":{}},{\"identity\":{}}", "--encryption-provider-config"},
        {ENCRYPTS, "", NULL, "--encryption-provider-config"},
        {ENCRYPTS, "", "{\"identity\":{}},{\"aescbc\":{}}", NULL},
        {ENCRYPTS, "--encryption-provider-config, /f", "{\"aescbc\":{}}", NULL},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct cluster c;
        struct config g = {.file = "f"};
        struct buf text = {0}, dropped = {0};
        struct json_doc *d = json_doc_new();
        struct json *encryption = NULL;
        struct err why;

        plan_plain_host(&c);
        setting_set(setting_find("arguments.apiserver"), &c, slice_str(rows[i].before));
        buf_printf(&g.source, "arguments: {apiserver: [%s]}", rows[i].after);
        assert_ok(config_parse(&g, &why));
        if (rows[i].providers != NULL) {
            buf_printf(&text, "{\"resources\":[{\"providers\":[%s]}]}", rows[i].providers);
            assert_ok(json_parse(d, buf_slice(&text), &encryption, &why));
        }

        const bool is_refused = config_check_dropped(&g, &c, encryption, &dropped, &why) != 0;
        if (is_refused != (rows[i].dropped != NULL) || (is_refused && strcmp(dropped.data, rows[i].dropped) != 0))
            fail_msg("from \"%s\" to \"%s\"", rows[i].before, rows[i].after);
        buf_release(&text);
        buf_release(&dropped);
        json_doc_free(d);
        config_release(&g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_reach_the_command_lines),
        cmocka_unit_test(a_changed_command_line_is_restarted),
        cmocka_unit_test(an_own_issuer_replaces_the_generated_one),
        cmocka_unit_test(every_form_keeps_the_settings),
        cmocka_unit_test(files_of_other_editors_mean_the_same),
        cmocka_unit_test(mistakes_name_line_key_and_values),
        cmocka_unit_test(a_list_that_is_too_long_is_refused),
        cmocka_unit_test(a_flag_overrides_the_file),
        cmocka_unit_test(mistakes_in_cluster_json),
        cmocka_unit_test(an_older_file_means_the_safe_values),
        cmocka_unit_test(stored_arguments_lose_what_is_generated_or_refused),
        cmocka_unit_test(only_a_chosen_false_turns_a_shared_setting_off),
        cmocka_unit_test(a_list_that_drops_needed_flags_is_refused),
    };
    return RUN_TESTS(tests);
}
