/* keelson config: checks a configuration file, prints the effective settings, or applies a file to an installed host.
 * A setting that the file leaves out keeps its value. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>
#include <signal.h>

#include "tools/keelson/caller/environment.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/upgrade/reconfigure.h"
#include "tools/keelson/upgrade/review.h"
#include "tools/keelson/balancer/address.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/encrypted_values.h"
#include "tools/keelson/install/ingress_objects.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/install/ranges.h"
#include "tools/keelson/state/unfinished.h"

#define LOCK_TRIES 40 /* each try takes three seconds */

/* --- a host that is not installed --- */

static bool is_ipv6_only(const struct config *g)
{
    const char *address = config_value(g, setting_find("address")),
               *pods = config_value(g, setting_find("clusterCIDR")),
               *services = config_value(g, setting_find("serviceCIDR"));
    const char *telling = address != NULL ? address : pods != NULL ? pods : services;
    return telling != NULL && strchr(telling, ':') != NULL && strchr(telling, ',') == NULL;
}

/* Plans a first master with pods, on which every setting has an effect. */
static int plan_any_host(const struct config *g, const char *directory, struct cluster *c, struct err *reterr)
{
    struct err why;
    *c = (struct cluster){.ipv6 = is_ipv6_only(g)};
    plan_host(c, true, true, "", 0);
    (void)snprintf(c->directory, sizeof c->directory, "%s", directory);
    config_overlay(g, c);
    int rv = programs_find(c, reterr);
    if (rv == 0)
        rv = configure_check(g, c, reterr);
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->scope == SCOPE_IDENTITY && config_value(g, s) != NULL && s->type == SETTING_TEXT)
            setting_set(s, c, slice_str(config_value(g, s)));
    if (rv == 0 && ranges_overlap_host(c, &why) != OVERLAP_NONE)
        (void)fprintf(stderr, "keelson: warning: %s\n", why.message);
    return rv;
}

/* --- an installed host --- */

static bool is_same_identity(const struct setting *s, const char *given, const struct cluster *c)
{
    struct ip one, other;
    if (s->type == SETTING_BOOL)
        return !cluster_has_master(c) || setting_is_true(slice_str(given)) == (c->nodes > 0);
    if (strcmp(s->key, "dataDir") == 0) {
        char *real = realpath(given, NULL);
        const bool is = real != NULL && strcmp(real, c->directory) == 0;
        free(real);
        return is;
    }
    if (ip_read(slice_str(given), &one) && ip_read(slice_str(setting_field(s, c)), &other))
        return ip_order(&one, &other) == 0;
    return strcasecmp(given, setting_field(s, c)) == 0;
}

static int refuse_fixed(const struct config *g, const struct cluster *c, const struct cluster *wanted,
                        struct err *reterr)
{
    for (const struct setting *s = settings; s->key != NULL; s++) {
        const char *given = config_value(g, s);
        struct buf has = {0};
        if (given == NULL || !s->fixed ||
            (s->scope == SCOPE_IDENTITY ? is_same_identity(s, given, c) : !setting_differs(s, c, wanted)))
            continue;
        setting_get(s, c, &has);
        (void)err_set(reterr, ERR_CONFLICT, "is %s, and cannot change %s", has.data,
                      s->scope == SCOPE_CLUSTER ? "on a running cluster: that needs a new cluster"
                      : strcmp(s->key, "address") == 0
                          ? "this way: run keelson join with --address"
                          : "on an installed host: run keelson down, and install it again");
        buf_release(&has);
        return config_blame(g, s, NULL, reterr);
    }
    return 0;
}

static int check_nginx(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : nginx_try_class(a, reterr);
}

static int plan_change(const struct config *g, const struct cluster *c, struct cluster *wanted, struct err *reterr)
{
    *wanted = *c;
    config_overlay(g, wanted);
    int rv = refuse_fixed(g, c, wanted, reterr);
    if (rv == 0)
        rv = configure_check(g, wanted, reterr);
    if (rv == 0 && wanted->virtual_address[0] != '\0' && strcmp(wanted->virtual_address, c->virtual_address) != 0 &&
        virtual_address_is_free(wanted->virtual_address, reterr) != 0)
        rv = config_blame(g, setting_find("virtualAddress"), NULL, reterr);
    if (rv == 0 && wanted->ingress_nginx && !c->ingress_nginx && cluster_has_master(c))
        rv = check_nginx(c, reterr);
    return rv;
}

static int refuse_dropped_flags(const struct config *g, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {0}, flags = {0};
    const bool is_read = handover_encryption(c, &text, NULL) == 0 && text.size > 0;
    const int rv =
        config_check_dropped(g, c, is_read ? handover_parse_encryption(d, buf_slice(&text)) : NULL, &flags, reterr);
    if (flags.size > 0)
        (void)fprintf(stderr, "keelson: the file drops these flags: %s\n", flags.data);

    return rv;
}

static bool reads_plaintext(const struct json *entry)
{
    for (struct json_iterator i = json_iterate(json_get(entry, "providers")); json_next(&i);)
        if (json_get(i.value, "identity") != NULL)
            return true;
    return false;
}

static void warn_of_first_encryption(const struct cluster *c, const struct cluster *wanted)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf before = {0}, after = {0};
    const bool is_first = handover_encryption(c, &before, NULL) == 0 && before.size == 0 &&
                          handover_encryption(wanted, &after, NULL) == 0 && after.size > 0;
    const struct json *entries =
        is_first ? json_get(handover_parse_encryption(d, buf_slice(&after)), "resources") : NULL;

    bool refuses = false;
    for (struct json_iterator i = json_iterate(entries); json_next(&i);)
        refuses |= !reads_plaintext(i.value);
    if (refuses)
        (void)fprintf(stderr, "keelson: warning: an entry of the encryption configuration lacks the provider identity, "
                              "so its existing objects can become unreadable. Add it until you have rewritten them\n");
}

/* A change saves today's defaults, and restarts processes with the installed programs. */
static int refuse_unreviewed_upgrade(const struct config *g, const struct cluster *c, struct err *reterr)
{
    if (g->file == NULL || !reconfigure_runs_other_release(c, "apiserver") || !review_print_affected(c, g))
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "the installed programs are new, so this change would begin the upgrade: see \"What the dry run "
                   "finds\" in docs/upgrade.md");
}

static int refuse_losses(const struct config *g, const struct cluster *c, const struct cluster *wanted,
                         struct err *reterr)
{
    if (refuse_dropped_flags(g, c, reterr) == 0 && encrypted_values_check(c, wanted, reterr) == 0 &&
        kubelets_check_network(c, wanted, reterr) == 0 && refuse_unreviewed_upgrade(g, c, reterr) == 0)
        return 0;
    const struct err why = *reterr;
    return err_set(reterr, why.code, "%s. To continue in spite of this, add --accept-changes", why.message);
}

/* Values are left out, because they may hold passwords. */
static void print_changes(const struct cluster *c, const struct cluster *wanted, bool with_restarts)
{
    SCOPED(buf_release) struct buf keys = {0}, names = {0}, text = {0};
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (setting_differs(s, c, wanted))
            buf_printf(&keys, "%s%s", keys.size > 0 ? ", " : "", s->key);
    (void)printf("changes on this host: %s\n", keys.size > 0 ? keys.data : "none");
    reconfigure_processes(c, wanted, &names);
    list_join(names.size > 0 ? names.data : "", ", ", &text);
    if (with_restarts)
        (void)printf("restarts on this host: %s\n", text.size > 0 ? text.data : "none");
    if (strcmp(c->pod_network, wanted->pod_network) != 0)
        (void)printf("all hosts need the same podNetwork: apply it on every node, too\n");
    if (c->no_default_apparmor != wanted->no_default_apparmor)
        (void)printf("nodes take defaultAppArmor only when they join: apply it on every existing node, too\n");
}

/* --- the command --- */

/* Before an upgrade its defaults are not in effect, and applying the output must not count as choosing them. */
static int print_settings(const struct config *g, const struct cluster *c, bool is_installed, struct err *reterr)
{
    SCOPED(buf_release) struct buf omitted = {}, text = {};
    const int rv =
        is_installed && reconfigure_runs_other_release(c, "apiserver") ? review_unchosen(c, g, &omitted, reterr) : 0;
    if (rv != 0)
        return rv;

    config_print(c, omitted.data, &text);
    (void)fputs(text.data, stdout);
    return 0;
}

/* Waits for a change that is in progress: the supervisor's, or that of a command that has lost its terminal. */
static int lock(const struct cluster *c, struct err *reterr)
{
    int rv = cluster_lock(c->directory, reterr);
    for (unsigned i = 0; rv == ERR_BUSY && i < LOCK_TRIES && (i > 0 || state_exists(c, UNFINISHED_APPLY)); i++) {
        if (i == 0)
            (void)fprintf(stderr, "waiting for an earlier change of this host's settings\n");
        rv = cluster_lock(c->directory, reterr);
    }
    return rv;
}

static int load(const char *verb, const char *directory, struct cluster *c, struct err *reterr)
{
    int rv = cluster_load(directory, c, reterr);
    if (rv == 0 && !c->installed)
        return err_set(reterr, ERR_BAD_REQUEST, "%s holds a cluster of keelson up, whose settings are its flags",
                       c->directory);
    if (rv == 0 && strcmp(verb, "apply") == 0) {
        rv = geteuid() == 0 ? lock(c, reterr)
                            : err_set(reterr, ERR_PERMISSION, "run this as root: it restarts this host's services");
        if (rv == 0) /* the supervisor may have changed it before the lock */
            rv = cluster_load(directory, c, reterr);
        if (rv == 0)
            rv = unfinished_refuse(c, "", reterr);
    }
    if (rv == 0)
        cluster_warn(c);
    return rv;
}

/* Returns 1 if the same command was interrupted before. */
static int record_command(const struct cluster *c, const struct config *g, struct err *reterr)
{
    SCOPED(buf_release) struct buf arguments = {0}, earlier = {0};
    char *file = realpath(g->file, NULL);
    buf_append_str(&arguments, "config apply");
    unfinished_append(&arguments, file != NULL ? file : g->file);
    int rv = state_read(c, UNFINISHED_APPLY, &earlier) && slice_equal(buf_slice(&earlier), buf_slice(&arguments));
    if (rv == 0 && earlier.size > 0)
        (void)fprintf(stderr, "keelson: warning: keelson %s was interrupted: run it again if you still want it\n",
                      earlier.data);
    if (rv == 0) {
        rollout_forget(c);
        rv = state_write(c, UNFINISHED_APPLY, buf_slice(&arguments), reterr);
    }
    free(file);
    return rv;
}

/* A failure is reported to the user, so it leaves only the record of an earlier interruption that is not undone. */
static int apply(struct cluster *c, const struct config *g, struct err *reterr)
{
    struct err why;
    (void)signal(SIGHUP, SIG_IGN); /* a lost terminal must not leave a change half done */
    const int resumes = record_command(c, g, reterr);
    if (resumes < 0)
        return resumes;
    if (rollout_undo(c, &why) != 0) /* this change may repair the host */
        (void)fprintf(stderr, "keelson: warning: %s\n", why.message);
    struct cluster wanted = *c;
    config_overlay(g, &wanted);
    print_changes(c, &wanted, false);
    const int rv = rollout_apply(c, g, reterr);
    if (rv == 0 || rv == ERR_INVALID || (rv != ERR_CANCELED && !resumes))
        state_remove(c, UNFINISHED_APPLY);
    return rv;
}

static int run(const char *verb, const struct config *g, const char *directory, bool accepts_changes,
               struct err *reterr)
{
    struct cluster c, wanted;
    const bool shows = strcmp(verb, "show") == 0, applies = strcmp(verb, "apply") == 0;
    int rv = load(verb, directory, &c, reterr);
    const bool is_installed = rv == 0;
    if (rv == ERR_NOT_FOUND && !applies && (shows || g->file != NULL))
        rv = plan_any_host(g, directory, &wanted, reterr);
    else if (rv == 0 && shows && g->file == NULL)
        wanted = c;
    else if (rv == 0)
        rv = plan_change(g, &c, &wanted, reterr);
    if (rv == 0 && is_installed && !shows)
        warn_of_first_encryption(&c, &wanted);
    if (rv == 0 && is_installed && !shows && !accepts_changes)
        rv = refuse_losses(g, &c, &wanted, reterr);
    if (rv != 0)
        return rv;
    if (shows)
        return print_settings(g, &wanted, is_installed, reterr);
    if (is_installed && g->file != NULL && !applies)
        print_changes(&c, &wanted, true);
    rv = applies ? apply(&c, g, reterr) : 0;
    if (rv == 0)
        (void)printf("%s is %s\n", g->file == NULL ? "cluster.json" : g->file, applies ? "applied" : "valid");
    return rv;
}

/* An installed host is found without dataDir, so that another dataDir is refused by name. */
static const char *choose_directory(const char *flag, const struct config *g)
{
    const char *given = config_value(g, setting_find("dataDir"));
    return flag != NULL                                                            ? flag
           : given != NULL && access(KEELSON_STATE_DIR "/cluster.json", F_OK) != 0 ? given
                                                                                   : KEELSON_STATE_DIR;
}

int keelson_config(struct keelson_args a)
{
    const char *directory = NULL;
    bool accepts_changes = false;
    const struct flag flags[] = {
        {.name = "accept-changes",
         .type = FLAG_BOOL,
         .target = &accepts_changes,
         .help = "continue although the file drops needed flags, replaces the kubelets' network, or begins an upgrade"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = setting_find("dataDir")->help},
        {0}};
    struct flags_result result;
    struct config g = {0};
    struct err err;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain_flags(&err);
    const size_t count = result.argument_count;
    const char *verb = count > 0 ? result.arguments[0] : "", *file = count > 1 ? result.arguments[1] : NULL;
    flags_release(&result);
    if (count > 2 || !list_has(file == NULL ? "check show" : "check show apply", slice_str(verb)))
        return complain_usage(KEELSON_CONFIG_USAGE);
    int rv = file == NULL ? 0 : configure_read(file, &g, &err);
    if (rv == 0)
        rv = run(verb, &g, choose_directory(directory ?: environment_directory_or(NULL), &g), accepts_changes, &err);
    config_release(&g);
    return rv == 0 ? 0 : complain(&err);
}
