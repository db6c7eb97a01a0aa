/* keelson migrate from-kubeadm, up to its first step.
 *
 *   find the masters ──▶ survey each ──▶ merge their settings ──▶ read the keys ──▶ rehearse ──▶ ask */
#include "common/base.h"
#include "tools/keelson/migrate/migrate.h"

#include <stdio.h>
#include <time.h>

#include "common/crypto/pki.h"
#include "common/crypto/pki_request.h"
#include "common/env/clock.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/caller/user_api.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/pki/backup_key.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/rehearsal/rehearsal.h"
#include "tools/keelson/settings/config.h"

struct planning {
    struct migration *m;
    struct move_host *h;
    struct json *nodes, *endpoints, *configuration; /* the last is kubeadm's ClusterConfiguration */
    struct json *masters, *handover;                /* in the plan */
};

/* --- the masters --- */

static int read_cluster(struct planning *p, struct err *reterr)
{
    struct json *map = NULL;
    const struct {
        const char *path;
        struct json **ret;
    } reads[] = {{"/api/v1/nodes?labelSelector=" KEELSON_MASTER_ROLE, &p->nodes},
                 {"/api/v1/namespaces/default/endpoints/kubernetes", &p->endpoints},
                 {KUBEADM_CONFIG, &map}};
    struct user_api admin;

    int rv = user_api_open(&(struct user_api_options){.kubeconfig = KUBEADM_ADMIN_KUBECONFIG}, &admin, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(reads); i++)
        rv = api_get(admin.api, reads[i].path, p->h->doc, reads[i].ret, reterr);
    user_api_close(&admin);

    if (rv == 0)
        rv = config_file_parse(p->h->doc, json_string_at(map, "data.ClusterConfiguration"), &p->configuration, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, ERR_UNAVAILABLE, "read the cluster with " KUBEADM_ADMIN_KUBECONFIG);
}

static int add_host(struct migration *m, const struct json *node, struct err *reterr)
{
    struct inventory_host host;
    if (inventory_host_of_node(node, &host, reterr) != 0)
        return MIGRATE_REFUSED;
    if (m->count == MOVE_MASTERS_MAX)
        return err_set(reterr, MIGRATE_REFUSED, "a cluster with more than %d masters cannot move", MOVE_MASTERS_MAX);
    if (strlen(host.name) >= sizeof m->self.cluster.host.name)
        return err_set(reterr, MIGRATE_REFUSED, "the name %s is too long for a master of keelson", host.name);

    host.is_self = install_has_address(host.address);
    if (host.is_self && m->hosts[0].is_self)
        return err_set(reterr, MIGRATE_REFUSED, "the Nodes %s and %s both have an address of this host",
                       m->hosts[0].name, host.name);

    m->hosts[m->count++] = host.is_self ? m->hosts[0] : host;
    if (host.is_self)
        m->hosts[0] = host;
    return 0;
}

static int find_masters(struct planning *p, struct err *reterr)
{
    struct migration *m = p->m;
    int rv = 0;
    for (struct json_iterator i = json_iterate(json_get(p->nodes, "items")); rv == 0 && json_next(&i);)
        rv = add_host(m, i.value, reterr);

    if (rv == 0 && !m->hosts[0].is_self)
        rv = err_set(reterr, MIGRATE_REFUSED, "no Node with the label " KEELSON_MASTER_ROLE " has this host's address");
    if (rv == 0)
        rv = migration_reach(m, reterr);

    for (size_t i = 0; rv == 0 && i < m->count; i++)
        if (!move_record_is_free(&m->views[i].record))
            rv = err_set(reterr, MIGRATE_REFUSED, "a move has begun on %s: run this there", m->views[i].record.first);
    return rv;
}

/* The host of controlPlaneEndpoint. "": there is none, or it has another port than the masters. */
static const char *endpoint_of(const struct planning *p)
{
    struct slice host = json_string_at(p->configuration, "controlPlaneEndpoint");
    if (slice_has_suffix(host, SLICE(":6443")))
        host.size -= strlen(":6443");
    if (slice_has_prefix(host, SLICE("[")) && slice_has_suffix(host, SLICE("]")))
        host = slice_of(host.data + 1, host.size - 2);

    const bool has_port = slice_find(host, ':') < host.size && !ip_read(host, &(struct ip){0});
    return has_port ? "" : arena_strdup(&p->h->memory, host);
}

static int survey_masters(struct planning *p, struct err *reterr)
{
    struct json *responses[MOVE_MASTERS_MAX];
    const int rv = migration_survey(p->m, "survey", endpoint_of(p), responses, reterr);

    for (size_t i = 0; rv == 0 && i < p->m->count; i++) {
        json_set_str(p->h->doc, responses[i], "name", p->m->hosts[i].name);
        json_set_str(p->h->doc, responses[i], "address", p->m->hosts[i].address);
        json_append(p->masters, responses[i]);
    }
    return rv;
}

/* An API server that nothing stops would write to etcd after the snapshot. */
static int check_strangers(struct planning *p, struct err *reterr)
{
    for (struct json_iterator s = json_iterate(json_get(p->endpoints, "subsets")); json_next(&s);)
        for (struct json_iterator i = json_iterate(json_get(s.value, "addresses")); json_next(&i);)
            if (json_find(p->masters, "apiAddress", json_string_at(i.value, "ip")) == NULL)
                return err_set(reterr, MIGRATE_REFUSED,
                               "the API server at %.*s is on no Node with the label " KEELSON_MASTER_ROLE,
                               SLICE_ARGS(json_string_at(i.value, "ip")));
    return 0;
}

/* --- the settings --- */

/* The first word that the other text lacks, or an empty one. */
static struct slice extra_word(struct slice words, struct slice others)
{
    while (words.size > 0) {
        const struct slice word = slice_cut(&words, ' ');
        bool is_found = false;
        for (struct slice rest = others; !is_found && rest.size > 0;)
            is_found = slice_equal(slice_cut(&rest, ' '), word);
        if (!is_found)
            return word;
    }
    return SLICE("");
}

static int compare_masters(const struct json *one, const struct json *other, struct err *reterr)
{
    struct slice word = extra_word(json_string_at(one, "etcdDirectory"), json_string_at(other, "etcdDirectory"));
    for (struct json_iterator i = json_iterate(json_get(one, "settings")); word.size == 0 && json_next(&i);)
        word = extra_word(json_string(i.value), json_string(json_get_slice(json_get(other, "settings"), i.key)));

    if (word.size == 0)
        return 0;
    return err_set(reterr, MIGRATE_REFUSED,
                   "all masters need the same flags and version, but %s has %.*s, and %s does not",
                   json_string_at(one, "name").data, SLICE_ARGS(word), json_string_at(other, "name").data);
}

static int compare_keys(const struct json *one, const struct json *other, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(json_get(one, "keys")); json_next(&i);)
        if (!json_same(i.value, json_get_slice(json_get(other, "keys"), i.key)))
            return err_set(reterr, MIGRATE_REFUSED,
                           "the files of kube-apiserver --%s differ on %s and %s: make them equal", i.key.data,
                           json_string_at(one, "name").data, json_string_at(other, "name").data);
    return 0;
}

static int check_alike(struct planning *p, struct err *reterr)
{
    const struct json *first = json_element(p->masters, 0);
    for (struct json_iterator i = json_iterate(p->masters); json_next(&i);)
        if (compare_masters(first, i.value, reterr) != 0 || compare_masters(i.value, first, reterr) != 0 ||
            compare_keys(first, i.value, reterr) != 0)
            return MIGRATE_REFUSED;
    return 0;
}

static int compare_encryption(struct planning *p, UNUSED struct err *reterr)
{
    const struct json *first = json_element(p->masters, 0);
    for (struct json_iterator i = json_iterate(p->masters); json_next(&i);)
        if (!json_same(json_get(first, "encryption"), json_get(i.value, "encryption")))
            (void)fprintf(stderr,
                          "keelson: warning: the files of kube-apiserver --encryption-provider-config differ on %s and "
                          "%s. A master cannot read the objects whose key it lacks: finish a key rotation first\n",
                          json_string_at(first, "name").data, json_string_at(i.value, "name").data);
    return 0;
}

static int give(struct planning *p, const char *key, struct slice value, struct err *reterr)
{
    if (setting_check(setting_find(key), value, reterr) != 0)
        return err_wrap(reterr, MIGRATE_REFUSED, "keelson's setting %s", key);

    setting_set(setting_find(key), &p->h->cluster, value);
    return 0;
}

static int give_union(struct planning *p, const char *key, struct err *reterr)
{
    SCOPED(buf_release) struct buf all = {0};
    for (struct json_iterator m = json_iterate(p->masters); json_next(&m);)
        for (struct json_iterator i = json_iterate(json_get(m.value, key)); json_next(&i);)
            if (!list_has(all.data, json_string(i.value)))
                list_append(&all, json_string(i.value));

    return give(p, key, buf_slice(&all), reterr);
}

static int merge_settings(struct planning *p, struct err *reterr)
{
    struct cluster *c = &p->h->cluster;
    plan_host(c, true, false, kubeadm_address(p->h), 0);

    int rv = shared_settings_take(json_get(json_element(p->masters, 0), "settings"), c, reterr);
    if (rv == 0)
        rv = give_union(p, "certificateNames", reterr);
    if (rv == 0)
        rv = give_union(p, "listenAddresses", reterr);
    if (rv == 0)
        rv = give(p, "clusterDomain", json_string_at(p->configuration, "networking.dnsDomain"), reterr);
    if (rv == 0 && strchr(endpoint_of(p), ':') == NULL)
        rv = give(p, "name", slice_str(endpoint_of(p)), reterr);
    if (rv == 0)
        rv = epoch_advance(c, reterr);

    json_set_str(p->h->doc, p->handover, "id", c->id);
    json_set_bool(p->h->doc, p->handover, "ipv6", c->ipv6);
    shared_settings_print(c, p->h->doc, json_ensure_object(p->h->doc, p->handover, "settings"));
    return rv;
}

/* --- the keys --- */

static int add_file(struct planning *p, const char *object, const char *name, const char *path, struct err *reterr)
{
    struct slice text;
    const int rv = move_file_read(p->h, path, &text, reterr);
    if (rv == 0)
        json_set_string(p->h->doc, json_ensure_object(p->h->doc, p->handover, object), name, text);
    return rv;
}

static int add_ca(struct planning *p, const char *name, const char *certificate, const char *key, struct err *reterr)
{
    if (pki_check_authority(certificate, key, reterr) != 0)
        return err_wrap(reterr, MIGRATE_REFUSED, "keelson issues its certificates with %s", certificate);

    const char *file = arena_printf(&p->h->memory, "%s.crt", name);
    const int rv = add_file(p, "files", file, certificate, reterr);
    if (rv == 0 && !pki_is_root_ca(json_string(json_get(json_get(p->handover, "files"), file))))
        return err_set(reterr, MIGRATE_REFUSED, "%s is an intermediate CA, but keelson needs a self-signed one",
                       certificate);

    return rv == 0 ? add_file(p, "files", arena_printf(&p->h->memory, "%s.key", name), key, reterr) : rv;
}

/* The store does not take etcd's CA, so that no kube-apiserver can write to it. */
static int add_store_ca(struct planning *p, struct err *reterr)
{
    static const char certificate[] = MOVE_DIRECTORY "/store-ca.crt", key[] = MOVE_DIRECTORY "/store-ca.key";
    int rv = pki_make_ca("keelson-store-ca", time(NULL), CA_DAYS, certificate, key, reterr);
    if (rv == 0)
        rv = add_ca(p, "store-ca", certificate, key, reterr);

    directory_remove(certificate);
    directory_remove(key);
    return rv;
}

/* No flag names the key of the front proxy's CA. kubeadm keeps it beside the certificate. */
static int add_keys(struct planning *p, struct err *reterr)
{
    const struct static_pod *api = &p->h->pods[KUBE_APISERVER], *controllers = &p->h->pods[KUBE_CONTROLLERS];
    const char *proxy = static_pod_file(api, "requestheader-client-ca-file");
    const char *encryption = static_pod_file(api, "encryption-provider-config");

    int rv = add_ca(p, "ca", static_pod_file(api, "client-ca-file"),
                    static_pod_file(controllers, "cluster-signing-key-file"), reterr);
    if (rv == 0)
        rv = add_ca(p, "front-proxy-ca", proxy, config_path(p->h->doc, proxy, SLICE("front-proxy-ca.key")), reterr);
    if (rv == 0)
        rv = add_file(p, "files", "service-account.key", static_pod_file(api, "service-account-signing-key-file"),
                      reterr);
    if (rv != 0 || encryption[0] == '\0')
        return rv;

    json_set_str(p->h->doc, json_ensure_object(p->h->doc, p->handover, "encryption"), "path", encryption);
    return add_file(p, "encryption", "text", encryption, reterr);
}

/* --- the rehearsal --- */

static int run_rehearsal(struct planning *p, struct err *reterr)
{
    const char *encryption = json_string_at(p->handover, "encryption.path").data, *snapshot = MOVE_SNAPSHOT;
    struct buf report = {0};
    struct remote_call call = {&p->m->access,
                               &p->m->hosts[0],
                               {move_program(p->h, "keelson"), "up", "--ephemeral", "--from", snapshot,
                                encryption == NULL ? NULL : "--encryption-config", encryption},
                               .output = &report};

    remote_start(&call);
    const int rv = remote_wait(&call, reterr);
    for (struct slice rest = buf_slice(&report); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        (void)printf("  %.*s\n", SLICE_ARGS(line));
    }
    buf_release(&report);

    if (call.exit_code != REHEARSAL_UNSAFE)
        return rv == 0 ? 0 : err_wrap(reterr, rv, "the rehearsal");
    if (p->m->accepts_changes)
        return 0;
    return err_set(reterr, MIGRATE_REFUSED,
                   "nothing was changed. To move in spite of this report, add --accept-changes");
}

/* Even with --accept-changes, the import would fail on data that keelson refuses. */
static int rehearse(struct planning *p, struct err *reterr)
{
    (void)printf("Rehearsal with a snapshot of etcd:\n");
    int rv = etcd_save(p->h, reterr);
    if (rv == 0)
        rv = run_rehearsal(p, reterr);
    if (rv == 0 && p->m->accepts_changes)
        rv = master_read_snapshot(p->h, NULL, reterr);

    directory_remove(MOVE_SNAPSHOT);
    return rv;
}

/* --- the command --- */

static void print_settings(const struct cluster *c)
{
    struct cluster usual = {0};
    plan_host(&usual, true, false, c->members[0].address, 0);

    (void)printf("Settings:\n");
    for (const struct setting *s = settings; s->key != NULL; s++) {
        SCOPED(buf_release) struct buf value = {0};
        setting_get(s, c, &value);
        if (s->scope == SCOPE_CLUSTER && setting_differs(s, c, &usual))
            (void)printf("  %s: %s\n", s->key, value.data);
    }
}

static int make_plan(struct migration *m, struct err *reterr)
{
    static int (*const stages[])(struct planning *, struct err *) = {
        read_cluster,       find_masters,   survey_masters, check_strangers, check_alike,
        compare_encryption, merge_settings, add_keys,       add_store_ca,    rehearse};
    struct move_host *h = &m->self;
    h->plan = json_new_object(h->doc);
    struct planning p = {m, h, .masters = json_new_array(h->doc), json_ensure_object(h->doc, h->plan, "handover")};
    json_set(h->doc, h->plan, "masters", p.masters);

    int rv =
        kubeadm_read(h, KUBEADM_MANIFESTS, reterr) == 0 ? 0 : err_wrap(reterr, MIGRATE_REFUSED, "nothing was changed");
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(stages); i++)
        rv = stages[i](&p, reterr);
    if (rv != 0)
        return rv;

    print_settings(&h->cluster);
    (void)printf("keelson replaces etcd, the API server, the controller manager and the scheduler on:");
    for (size_t i = 0; i < m->count; i++)
        (void)printf(" %s", m->hosts[i].name);
    (void)printf("\nThe API is unavailable meanwhile. Pods keep running, and %s stays as it is.\n",
                 static_pod_file(&h->pods[KUBE_ETCD], "data-dir"));
    return 0;
}

static int seal_plan(struct migration *m, struct err *reterr)
{
    struct move_host *h = &m->self;
    char key[SEALED_KEY_TEXT], now[TIME_TEXT_MAX];
    time_format(time(NULL) * 1000000, 0, now);
    json_set_str(h->doc, h->plan, "began", now);
    json_set_str(h->doc, h->plan, "self", m->hosts[0].name);

    struct user_api admin;
    int rv = user_api_open(&(struct user_api_options){.kubeconfig = KUBEADM_ADMIN_KUBECONFIG}, &admin, reterr);
    if (rv == 0)
        rv = move_note_former_roles(h, admin.api, reterr);
    user_api_close(&admin);

    if (rv == 0)
        rv = backup_key_retire(&h->cluster, reterr);
    if (rv == 0)
        rv = backup_key_make(&h->cluster, key, reterr);
    return rv == 0 ? backup_key_print(&h->cluster, h->doc, json_get(h->plan, "handover"), reterr) : rv;
}

int migrate_take_over(struct migration *m, struct err *reterr)
{
    int rv = migration_open(m, PHASE_KEELSON, reterr);
    const enum move_phase phase = m->self.record.phase;
    if (rv == 0 && phase == PHASE_KUBEADM)
        rv = make_plan(m, reterr);
    else if (rv == 0)
        (void)printf(phase == PHASE_KEELSON ? "This cluster has already moved.\n"
                                            : "This continues an interrupted move.\n");
    if (rv != 0 || m->is_dry_run)
        return rv;

    rv = ask_to_continue(m->yes || phase == PHASE_KEELSON, reterr);
    if (rv == 0 && phase == PHASE_KUBEADM)
        rv = seal_plan(m, reterr);
    if (rv == 0)
        rv = migration_lead(m, PHASE_KEELSON, reterr);
    if (rv == 0)
        (void)printf("keelson runs the cluster. Keep a copy of " KEELSON_STATE_DIR "/backup.key off the masters.\n"
                     "Run keelson migrate confirm here to stay, or keelson migrate back to return to kubeadm.\n");
    return rv;
}
