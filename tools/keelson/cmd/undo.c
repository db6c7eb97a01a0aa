/* keelson undo: takes back changes in a running cluster, through the API and with the caller's permissions. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include "tools/keelson/caller/user_api.h"
#include "tools/keelson/undo/undo.h"

static int undo(struct undo_options o, const struct user_api_options *access)
{
    struct user_api u;
    struct err err;
    const int rv = user_api_open(access, &u, &err);
    o.kubeconfig = access->kubeconfig;
    o.context = access->context;
    o.directory = access->directory;
    o.server = u.server;
    o.default_namespace = u.namespace;
    if (o.revision == FLAG_INT_NONE)
        o.revision = 0;

    const int code = rv == 0 ? undo_run(u.api, &o) : complain(&err);
    user_api_close(&u);
    return code;
}

static bool is_complete(const struct undo_options *o)
{
    const bool has_object = o->kind != NULL || o->namespace != NULL, has_revision = o->revision != FLAG_INT_NONE;
    if ((o->kind != NULL && (slice_str(o->name).size == 0 || o->kind[0] == '\0')) ||
        (o->namespace != NULL && o->namespace[0] == '\0') || (o->user != NULL && o->user[0] == '\0'))
        return false;
    if (has_revision)
        return o->revision > 1 && o->since == NULL && o->until == NULL;
    return o->since != NULL ? has_object || o->user != NULL : has_object && o->until == NULL;
}

int keelson_undo(struct keelson_args a)
{
    struct undo_options o = {
        .revision = FLAG_INT_NONE, .wait_ms = 120000, .in = stdin, .out = stdout, .errors = stderr};
    struct user_api_options access = {0};
    const struct flag flags[] = {
        {.name = "namespace",
         .letter = 'n',
         .type = FLAG_TEXT,
         .target = &o.namespace,
         .help = "namespace of the object; without an object, the namespace and all that is in it"},
        {.name = "user", .type = FLAG_TEXT, .target = &o.user, .help = "undo only this user's changes"},
        {.name = "since",
         .type = FLAG_TEXT,
         .target = &o.since,
         .help =
             "undo all changes after this time, such as 10m, 14:05 or 2026-03-01T14:05:00Z, or after this revision"},
        {.name = "until",
         .type = FLAG_TEXT,
         .target = &o.until,
         .help = "with --since: only the changes up to this time or revision"},
        {.name = "revision", .type = FLAG_INT, .target = &o.revision, .help = "undo the change that has this revision"},
        {.name = "yes", .letter = 'y', .type = FLAG_BOOL, .target = &o.yes, .help = "write without asking"},
        {.name = "dry-run", .type = FLAG_BOOL, .target = &o.dry_run, .help = "only print the plan"},
        {.name = "force",
         .type = FLAG_BOOL,
         .target = &o.force,
         .help = "also write or replace objects that have a conflict; with --yes, accept a gap in the archive"},
        {.name = "delete-data",
         .type = FLAG_BOOL,
         .target = &o.delete_data,
         .help = "also delete namespaces, CRDs and claims that the command does not name"},
        {.name = "wait",
         .type = FLAG_MS,
         .target = &o.wait_ms,
         .help = "how long to wait for deletions in progress, and for the controllers after the writes"},
        {.name = "kubeconfig",
         .type = FLAG_TEXT,
         .target = &access.kubeconfig,
         .help = "your kubeconfig; default: KUBECONFIG, the administrator's of this host, or ~/.kube/config"},
        {.name = "context",
         .type = FLAG_TEXT,
         .target = &access.context,
         .help = "context of the kubeconfig; default: its current one"},
        {.name = "token",
         .type = FLAG_TEXT,
         .target = &access.token,
         .environment = "KEELSON_TOKEN",
         .help = "bearer token to use instead of the kubeconfig's credentials"},
        {.name = "dir",
         .type = FLAG_TEXT,
         .target = &access.directory,
         .help = "act as the administrator of the cluster in this directory"},
        {0},
    };
    struct flags_result given;
    struct err err;
    if (take_flags(a, flags, &given, &err) < 0)
        return complain_flags(&err);
    const size_t count = given.argument_count;
    char *kind = count > 0 ? mem_strdup(given.arguments[0]) : NULL, *slash = count == 1 ? strchr(kind, '/') : NULL;
    if (slash != NULL)
        *slash = '\0';
    o.kind = kind;
    o.name = slash != NULL ? slash + 1 : count == 2 ? given.arguments[1] : NULL;
    flags_release(&given);
    const int code = is_complete(&o) ? undo(o, &access) : complain_usage(KEELSON_UNDO_USAGE);
    mem_free(kind);
    return code;
}
