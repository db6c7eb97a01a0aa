/* keelson pki rotate-ca: rotates a cluster's CAs without downtime (pki/rotation.h). This process only publishes
 * the step that each host should take, and waits for it: one master at a time, then all nodes. The progress is
 * stored in the cluster, so the command can be resumed at any time on any master. pki/rotation_phases.c has the order. */
#include "common/base.h"
#include "tools/keelson/pki/rotation.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/process/flags.h"
#include "common/mem.h"
#include "common/crypto/pki.h"
#include "common/crypto/pki_request.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/pki/rotation_phases.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/cluster/keelson_host.h"

#define RBAC_PUBLIC "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-public/"
#define KUBELETS_SECTION "see \"Clusters with kubelets\" in docs/security.md"
#define NAMED_MAX 200
#define LOOKS 4 /* retries for masters that do not respond */

static const char role[] =
    "{\"metadata\":{\"name\":\"keelson:authorities\"},\"rules\":[{\"apiGroups\":[\"\"],\"resources\":[\"configmaps\"],"
    "\"resourceNames\":[\"" ROTATION_NAME "\"],\"verbs\":[\"get\"]}]}";
static const char binding[] =
    "{\"metadata\":{\"name\":\"keelson:authorities\"},\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
    "\"Role\",\"name\":\"keelson:authorities\"},\"subjects\":[{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
    "\"Group\",\"name\":\"system:nodes\"}]}";

struct rotation {
    struct procedure procedure;
    const struct cluster *c;
    struct api *api;
    struct members_state masters;
    struct json_doc *d;
    struct json *data; /* the ConfigMap's data, as last read; NULL: there is none */
    bool force;

    size_t master;  /* the one that takes the current step */
    bool has_asked; /* it; a witness's report takes the place of its instructions */
    unsigned nodes_done;

    struct json_doc *judged;   /* the objects that the last step deletes, as they were before it */
    struct json *secret, *map; /* NULL: absent */
};

/* --- the ConfigMap --- */

static int read_data(struct rotation *e, struct err *reterr)
{
    struct json *map;
    json_doc_free(e->d);
    e->d = json_doc_new();
    e->data = NULL;
    int status = api_request(e->api, "GET", ROTATION_MAPS "/" ROTATION_NAME, NULL, e->d, &map, reterr);
    if (status == 200)
        e->data = json_ensure_object(e->d, map, "data");
    return status == 404 ? 0 : api_result(status, reterr);
}

static int set_data(const struct rotation *e, const char *key, const char *value, struct err *reterr)
{
    return api_result(api_patch_key(e->api, ROTATION_MAPS "/" ROTATION_NAME, "data", key, slice_str(value), reterr),
                      reterr);
}

static bool is_master(const struct rotation *e, struct slice host)
{
    for (size_t i = 0; i < e->masters.count; i++)
        if (slice_is(host, e->masters.list[i].name))
            return true;
    return false;
}

/* --- new CAs --- */

static int make_one(const struct cluster *c, size_t at, struct json_doc *d, struct json *all, struct err *reterr)
{
    const char *name, *file = rotation_ca(at, &name);
    struct json *one = json_ensure_object(d, all, file);
    SCOPED(buf_release) struct buf text = {0}, cross = {0};
    char files[4][64], other[64], title[96];
    (void)snprintf(files[0], sizeof files[0], "%s.crt", file);
    (void)snprintf(other, sizeof other, "%s.made", file);
    (void)snprintf(files[1], sizeof files[1], "%s.made.crt", file);
    (void)snprintf(files[2], sizeof files[2], "%s.made.key", file);
    /* The name must differ from the old CA's, because some clients look a CA up by name alone. */
    (void)snprintf(title, sizeof title, "%s %llx", name, (unsigned long long)time(NULL));
    SCOPED_TEXT char *certificate = mem_printf("%s/pki/%s.crt", c->directory, file),
                     *key = mem_printf("%s/pki/%s.key", c->directory, file);
    int rv = ca_make_successor(c, file, other, title, reterr);
    if (rv == 0)
        rv = pki_read(c, files[0], &text, reterr);
    json_set_string(d, one, "old", buf_slice(&text));
    buf_reset(&text);
    if (rv == 0)
        rv = pki_read(c, files[1], &text, reterr);
    json_set_string(d, one, "new", buf_slice(&text));
    if (rv == 0)
        rv = pki_cross_sign(certificate, key, buf_slice(&text), &cross, reterr);
    json_set_string(d, one, "cross", buf_slice(&cross));
    buf_reset(&text);
    if (rv == 0)
        rv = pki_read(c, files[2], &text, reterr);
    json_set_string(d, one, "key", buf_slice(&text));
    for (size_t i = 1; i < 3; i++) { /* from now on they are stored only in the cluster */
        SCOPED_TEXT char *path = mem_printf("%s/pki/%s", c->directory, files[i]);
        (void)unlink(path);
    }
    return rv;
}

/* The Secret is created first and only once. A rerun continues with the existing one. */
static int create_secret(struct rotation *e, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d), *secret = json_new_object(d), *response;
    SCOPED(buf_release) struct buf sealed = {0};
    int rv = 0;
    (void)printf("creating new CAs\n");
    for (size_t i = 0; rv == 0 && rotation_ca(i, NULL) != NULL; i++)
        rv = make_one(e->c, i, d, all, reterr);
    if (rv == 0)
        rv = rotation_seal(e->c, d, all, &sealed, reterr);
    if (rv == 0) {
        json_set_str(d, json_ensure_object(d, secret, "metadata"), "name", ROTATION_NAME);
        json_set_string(d, json_ensure_object(d, secret, "data"), "sealed", buf_slice(&sealed));
        int status = api_request(e->api, "POST", ROTATION_SECRETS, secret, d, &response, reterr);
        rv = status == 409 ? 0 : api_result(status, reterr);
    }
    return rv;
}

static int create_record(struct rotation *e, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL, *map = json_new_object(d), *data = json_ensure_object(d, map, "data"), *response;
    char hash[PKI_HASH_TEXT];
    int rv = rotation_fetch(e->api, e->c, d, &all, reterr);
    if (rv == 0)
        rv = pki_key_hash(json_string_at(json_get(all, "ca"), "new"), hash, reterr);
    if (rv == 0) {
        json_set_str(d, json_ensure_object(d, map, "metadata"), "name", ROTATION_NAME);
        json_set_string(d, data, "id", slice_of(hash, ROTATION_ID_DIGITS));
        json_set_string(d, data, "old", json_string_at(json_get(all, "ca"), "old"));
        json_set_string(d, data, "new", json_string_at(json_get(all, "ca"), "new"));
        rv = api_make(e->api, RBAC_PUBLIC "roles", role, reterr);
    }
    if (rv == 0)
        rv = api_make(e->api, RBAC_PUBLIC "rolebindings", binding, reterr);
    if (rv == 0)
        rv = api_result(api_request(e->api, "POST", ROTATION_MAPS, map, d, &response, reterr), reterr);
    return rv == 0 ? read_data(e, reterr) : rv;
}

/* --- masters --- */

static enum rotation_step step_at(const struct rotation *e, const char *prefix, const char *host)
{
    SCOPED_TEXT char *key = mem_printf("%s%s", prefix, host);
    return rotation_step_of(json_string(json_get(e->data, key)));
}

static int set_step(const struct rotation *e, const char *prefix, const char *host, enum rotation_step step,
                    struct err *reterr)
{
    SCOPED_TEXT char *key = mem_printf("%s%s", prefix, host);
    return set_data(e, key, rotation_step_name(step), reterr);
}

/* A witness can reach only the store, so its instructions are written there. */
static int ask_witness(struct rotation *e, const char *host, enum rotation_step step, struct err *reterr)
{
    static const char *const parts[] = {"old", "new", "cross", "sealed"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = NULL, *made = json_new_object(d), *store = json_ensure_object(d, made, "store-ca");
    SCOPED(buf_release) struct buf text = {0};
    int rv = rotation_fetch(e->api, e->c, d, &all, reterr);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        json_set_string(d, store, parts[i], json_string(json_get(json_get(all, "store-ca"), parts[i])));
    for (size_t i = 0; i < 2; i++)
        json_set_string(d, made, parts[i], json_string_at(e->data, parts[i]));
    json_set_string(d, made, "id", json_string_at(e->data, "id"));
    json_set_str(d, made, "step", rotation_step_name(step));
    json_print(made, &text);
    if (rv == 0)
        rv = rotation_witness_put(e->c, host, buf_slice(&text), reterr);
    return rv;
}

static int poll_witness(const struct rotation *e, const char *host, enum rotation_step step, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = rotation_witness_get(e->c, host, &text, reterr);
    struct slice at = buf_slice(&text);
    if (rv == 0 && slice_equal(slice_cut(&at, ' '), json_string_at(e->data, "id")) && rotation_step_of(at) == step)
        rv = set_step(e, "done.", host, step, reterr);
    return rv;
}

static int ask_master(struct rotation *e, const struct member_state *m, enum rotation_step step, struct err *reterr)
{
    int rv = 0;
    if (m->witness)
        rv = ask_witness(e, m->name, step, reterr);
    else if (step_at(e, "master.", m->name) < step)
        rv = set_step(e, "master.", m->name, step, reterr);
    return rv == 0 && strcmp(m->name, e->c->host.name) == 0 ? rotation_follow(e->c, reterr) : rv;
}

static int advance_masters(struct rotation *e, enum rotation_step step, struct err *reterr)
{
    const struct member_state *m = &e->masters.list[e->master];
    if (step_at(e, "done.", m->name) >= step) {
        if (e->has_asked)
            (void)printf("  %s\n", m->name);
        e->has_asked = false;
        return ++e->master < e->masters.count ? STEP_ADVANCES : 0;
    }

    int rv = e->has_asked ? 0 : ask_master(e, m, step, reterr);
    e->has_asked = true;
    if (rv == 0 && m->witness)
        rv = poll_witness(e, m->name, step, reterr);
    if (rv == 0)
        rv = read_data(e, reterr);
    if (rv != 0 || step_at(e, "done.", m->name) >= step)
        return rv != 0 ? rv : STEP_ADVANCES;

    (void)err_set(reterr, ERR_TIMEOUT,
                  "the master %s has not completed this step after %d minutes: check keelson logs keeper there, "
                  "then run this command again to resume",
                  m->name, ROTATION_WAIT_S / 60);
    return STEP_WAITS;
}

/* --- nodes --- */

struct nodes_seen {
    unsigned done, away; /* away: not Ready, and has not completed the step */
    unsigned behind;     /* Ready */
    char names[NAMED_MAX];
    char kubelets[NAMED_MAX / 2]; /* they take no step, and are not counted */
};

static void add_name(char *names, size_t size, struct slice name)
{
    const size_t used = strlen(names);
    (void)snprintf(names + used, size - used, "%s%.*s", used > 0 ? ", " : "", SLICE_ARGS(name));
}

static int look_at_nodes(const struct rotation *e, enum rotation_step step, struct nodes_seen *ret, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list;
    int status = api_request(e->api, "GET", "/api/v1/nodes", NULL, d, &list, reterr);
    struct json_iterator i = json_iterate(json_get(list, "items"));
    *ret = (struct nodes_seen){.done = 0};
    while (status == 200 && json_next(&i)) {
        struct slice name = json_string_at(i.value, "metadata.name"),
                     note = json_string(json_get(json_at(i.value, "metadata.annotations"), ROTATION_ANNOTATION));
        if (node_has_kubelet(i.value))
            add_name(ret->kubelets, sizeof ret->kubelets, name);
        if (node_has_kubelet(i.value) || is_master(e, name))
            continue;
        const bool same = slice_equal(slice_cut(&note, ' '), json_string_at(e->data, "id"));
        if (same && rotation_step_of(note) >= step) {
            ret->done++;
            continue;
        }
        ret->away += !node_is_ready(i.value);
        ret->behind += node_is_ready(i.value);
        add_name(ret->names, sizeof ret->names, name);
    }
    return api_result(status, reterr);
}

static int advance_nodes(struct rotation *e, enum rotation_step step, struct err *reterr)
{
    struct nodes_seen now;
    int rv = 0;
    if (rotation_step_of(json_string_at(e->data, "nodes")) < step) {
        rv = set_data(e, "nodes", rotation_step_name(step), reterr);
        json_set_str(e->d, e->data, "nodes", rotation_step_name(step));
    }
    if (rv == 0)
        rv = look_at_nodes(e, step, &now, reterr);
    if (rv == 0 && now.done > e->nodes_done) {
        (void)printf("  %u of %u nodes\n", now.done, now.done + now.behind + now.away);
        e->nodes_done = now.done;
        if (now.behind > 0)
            return STEP_ADVANCES | STEP_WAITS; /* the list of all Nodes may be large */
    }
    if (rv == 0 && now.behind > 0) {
        (void)err_set(reterr, ERR_TIMEOUT,
                      "these nodes have not completed this step after %d minutes: %s. Check keelson logs keeper "
                      "there, then run this command again to resume",
                      ROTATION_WAIT_S / 60, now.names);
        return STEP_WAITS;
    }

    if (rv == 0 && now.away > 0 && step != ROTATION_ALONE)
        (void)printf("  not Ready, and will catch up when they return: %s\n", now.names);
    else if (rv == 0 && now.away > 0)
        (void)printf("  not Ready, and still trust the old CA: %s\n", now.names);
    if (rv == 0 && step == ROTATION_ALONE && (rv = look_at_nodes(e, ROTATION_ISSUE, &now, reterr)) == 0 && now.away > 0)
        (void)printf("  without new certificates, and must join again with a command of keelson token: %s\n",
                     now.names);
    return rv;
}

/* --- kubelets --- */

static bool may_have_issued(const struct rotation *e)
{
    for (struct json_iterator i = json_iterate(e->data); json_next(&i);)
        if (rotation_step_of(json_string(i.value)) >= ROTATION_ISSUE)
            return true;
    return false;
}

/* Once a master has replaced the old CAs' keys, a rotation can only continue. Only its last step locks kubelets out. */
static int check_kubelets(const struct rotation *e, bool finishes, bool force, struct err *reterr)
{
    struct nodes_seen now;
    if (may_have_issued(e) && (!finishes || force))
        return 0;
    const int rv = look_at_nodes(e, ROTATION_NONE, &now, reterr);
    if (rv != 0 || now.kubelets[0] == '\0')
        return rv;

    const char *remedy = "Replace the kubelets with keelson's agent first, and delete the Nodes of hosts that are gone";
    if (may_have_issued(e))
        remedy =
            "They work while both CAs are trusted. Give them new certificates, and then add --force: " KUBELETS_SECTION;
    else if (e->data != NULL)
        remedy = "The new CAs have signed nothing yet, so abandon this rotation: " KUBELETS_SECTION;
    return err_set(reterr, ERR_CONFLICT, "a CA rotation would lock out the kubelets of these Nodes: %s. %s",
                   now.kubelets, remedy);
}

/* --- steps --- */

static void announce(struct rotation *e, enum rotation_step step)
{
    static const char *const titles[] = {[ROTATION_TRUST] = "1 of 3: hosts trust both the old and the new CAs",
                                         [ROTATION_ISSUE] = "2 of 3: hosts get certificates from the new CAs",
                                         [ROTATION_ALONE] = "3 of 3: hosts trust only the new CAs"};
    e->master = e->nodes_done = 0;
    (void)printf("%s\n", titles[step]);
}

static int note_time(struct rotation *e, struct err *reterr)
{
    char now[TIME_TEXT_MAX];
    time_format((int64_t)time(NULL) * 1000000, 0, now);
    const int rv = set_data(e, "since", now, reterr);
    return rv == 0 ? read_data(e, reterr) : rv;
}

static void print_next_steps(const struct rotation *e)
{
    const struct slice since = json_string_at(e->data, "since");
    (void)printf(
        "every host that is up has new certificates, and the old ones are still valid\n\nThe last step invalidates the "
        "following, "
        "so replace them first:\n  users' kubeconfigs created before %.*s: keelson kubeconfig [--user NAME --group "
        "GROUP]\n  copies of a master's admin.kubeconfig: copy it again\n  unused join commands: keelson token "
        "[--master]\nServiceAccount tokens stay valid. Then run on a master:\n  keelson pki rotate-ca --finish\n",
        SLICE_ARGS(since));
}

static int may_finish(const struct rotation *e, bool force, struct err *reterr)
{
    struct nodes_seen now;
    if (e->data == NULL || json_get(e->data, "since") == NULL)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "not every host has new certificates yet: run keelson pki rotate-ca without --finish first, and "
                       "follow its instructions");
    int rv = look_at_nodes(e, ROTATION_ISSUE, &now, reterr);
    if (rv == 0 && now.away + now.behind > 0 && !force)
        rv = err_set(reterr, ERR_BAD_REQUEST,
                     "these nodes have no new certificates yet, and would have to join again: %s. Start them and run "
                     "keelson pki rotate-ca, or remove them (kubectl delete node), or add --force",
                     now.names);
    for (size_t i = 0; rv == 0 && i < e->masters.count; i++)
        if (step_at(e, "done.", e->masters.list[i].name) < ROTATION_ISSUE)
            rv =
                err_set(reterr, ERR_BAD_REQUEST, "the master %s has no new certificates yet: run keelson pki rotate-ca",
                        e->masters.list[i].name);
    return rv;
}

/* An object with another UID belongs to a later rotation, and stays. */
static int drop(const struct rotation *e, const char *path, const struct json *judged, struct err *reterr)
{
    const struct api_deletion evidence = {judged, .exception = "the hosts still report their progress"};
    struct json *response;
    if (judged == NULL)
        return 0;

    const int status = api_delete(e->api, path, evidence, e->d, &response, reterr);
    return status == 404 ? 0 : api_result(status, reterr);
}

static int check_renewed(struct rotation *e, struct err *reterr)
{
    int rv = api_get_optional(e->api, ROTATION_SECRETS "/" ROTATION_NAME, e->judged, &e->secret, reterr);
    if (rv == 0)
        rv = api_get_optional(e->api, ROTATION_MAPS "/" ROTATION_NAME, e->judged, &e->map, reterr);
    return rv == 0 ? may_finish(e, e->force, reterr) : rv;
}

static int act(struct procedure *p, const struct phase_step *step, struct err *reterr)
{
    struct rotation *e = container_of(p, struct rotation, procedure);
    switch ((enum rotation_action)step->action) {
    case ROTATE_ANNOUNCE: announce(e, step->parameter); break;
    case ROTATE_ADVANCE_MASTERS: return advance_masters(e, step->parameter, reterr);
    case ROTATE_ADVANCE_NODES: return advance_nodes(e, step->parameter, reterr);
    case ROTATE_CREATE_SECRET: return create_secret(e, reterr);
    case ROTATE_CREATE_RECORD: return create_record(e, reterr);
    case ROTATE_PUBLISH_CA: return install_publish_ca(e->api, e->c, reterr);
    case ROTATE_NOTE_TIME: return note_time(e, reterr);
    case ROTATE_CHECK_RENEWED: return check_renewed(e, reterr);
    case ROTATE_CLEAR_WITNESSES: return rotation_witness_clear(e->c, reterr);
    case ROTATE_DELETE_SECRET: return drop(e, ROTATION_SECRETS "/" ROTATION_NAME, e->secret, reterr);
    case ROTATE_DELETE_RECORD: return drop(e, ROTATION_MAPS "/" ROTATION_NAME, e->map, reterr);
    }
    return 0;
}

static unsigned facts(const struct procedure *p)
{
    const struct json *data = container_of(p, struct rotation, procedure)->data;
    return (data != NULL ? ROTATE_HAS_RECORD : 0u) | (json_get(data, "since") != NULL ? ROTATE_HAS_TIME : 0u);
}

/* Retries, because a busy master may miss a request, and a new one has yet to publish the name that steps go to. */
static int find_masters(struct rotation *e, struct err *reterr)
{
    for (unsigned left = LOOKS;; left--) {
        const char *silent = NULL;
        int rv = members_fetch(e->c, &e->masters, reterr);
        for (const struct member_state *m = e->masters.list; rv == 0 && m < e->masters.list + e->masters.count; m++)
            if (!m->responds || m->name[0] == '\0')
                silent = m->name[0] != '\0' ? m->name : m->address;
        if (rv != 0)
            return rv;
        if (silent == NULL)
            return members_fetch_confirmed(e->c, &e->masters, reterr);
        if (left == 0)
            return err_set(
                reterr, ERR_UNAVAILABLE,
                "the master %s does not respond: start it, or remove it permanently with keelson master remove",
                silent);
        sleep_ms(1000);
    }
}

static int rotate(const struct cluster *c, bool finishes, bool force, struct err *reterr)
{
    struct rotation e = {.procedure = {.phases = rotation_phases, .act = act, .facts = facts},
                         .c = c,
                         .api = cluster_admin(c, reterr),
                         .force = force,
                         .judged = json_doc_new()};
    int rv = e.api == NULL ? ERR_TLS : find_masters(&e, reterr);
    if (rv == 0)
        rv = read_data(&e, reterr);
    if (rv == 0)
        rv = check_kubelets(&e, finishes, force, reterr);
    if (rv == 0)
        rv = procedure_run(&e.procedure, finishes ? ROTATE_FINISH : ROTATE_RENEW, reterr);

    if (rv == 0 && finishes)
        (void)printf("the CAs are rotated: certificates signed by the old CAs are no longer valid\n"
                     "A new backup follows within a minute, unless backups are disabled. Older backups hold the keys "
                     "of the old CAs, and a restore of one makes those CAs valid again.\n");
    else if (rv == 0)
        print_next_steps(&e);
    json_doc_free(e.judged);
    json_doc_free(e.d);
    api_close(e.api);
    return rv;
}

int keelson_pki(struct keelson_args a)
{
    const char *directory = environment_directory_or(KEELSON_STATE_DIR);
    bool finishes = false, force = false;
    const struct flag flags[] = {
        {.name = "finish",
         .type = FLAG_BOOL,
         .target = &finishes,
         .help = "run the last step: stop trusting the old CAs"},
        {.name = "force",
         .type = FLAG_BOOL,
         .target = &force,
         .help = "with --finish: continue even if some nodes have no new certificates; they must then join again"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "state directory of this host"},
        {0},
    };
    struct cluster c = {0};
    struct err err;
    const char *verb = NULL;
    int rv = cluster_open(a, flags, KEELSON_PKI_USAGE, &directory, &c, &verb);
    if (rv >= 0)
        return rv;
    if (strcmp(verb, "rotate-ca") != 0 || (force && !finishes))
        return complain_usage(KEELSON_PKI_USAGE);
    rv = !c.installed || !cluster_has_master(&c)
             ? err_set(&err, ERR_BAD_REQUEST,
                       "run keelson pki rotate-ca on a master that was installed with keelson init or join --master")
             : rotate(&c, finishes, force, &err);
    return rv == 0 ? 0 : complain(&err);
}
