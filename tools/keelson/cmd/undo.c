/* keelson undo: takes back changes in a running cluster, through the API and with the caller's permissions.
 *
 *   scope ──▶ read the changes and the objects ──▶ print the plan ──▶ ask ──▶ write ──▶ print how to undo that */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/process/moment.h"
#include "tools/keelson/cluster/unfinished.h"
#include "tools/keelson/cluster/user_api.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/undo/objects.h"
#include "tools/keelson/undo/session.h"

#define EXIT_CONFLICTS 3
#define AGE_WITHOUT_UNIT_MAX 86400 /* a larger number is taken for a revision */

struct undo_options {
    const char *kind, *name; /* NULL: no object is named */
    const char *namespace, *user, *since, *until, *kubeconfig, *token, *directory;
    int64_t revision;
    unsigned wait_ms;
    bool yes, dry_run, force;
};

/* --- the scope --- */

static int parse_moment(const char *flag, const char *text, struct moment *ret, struct err *reterr)
{
    char understood[MOMENT_TEXT_MAX];
    struct timespec now;
    if (text == NULL)
        return 0;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (moment_parse(text, now.tv_sec * 1000 + now.tv_nsec / 1000000, ret, reterr) != 0)
        return err_wrap(reterr, ERR_BAD_REQUEST, "--%s", flag);
    if (ret->revision == 0)
        (void)printf("--%s %s is %s\n", flag, text, moment_time_text(ret->time_ms, understood));
    else
        (void)printf("--%s %s is a revision, not a time\n", flag, text);
    return 0;
}

/* A namespace without an object stands for itself and its contents. */
static int parse_object(struct undo_session *s, const struct undo_options *o, const char *default_namespace,
                        struct undo_scope *ret, struct err *reterr)
{
    bool is_namespaced = o->namespace != NULL;
    if (o->kind == NULL && o->namespace == NULL)
        return 0;
    ret->resource = NAMESPACES;
    ret->name = o->kind == NULL ? o->namespace : o->name;
    const int rv = o->kind == NULL ? 0 : undo_find_resource(s, o->kind, &ret->resource, &is_namespaced, reterr);
    ret->has_contents = strcmp(ret->resource, NAMESPACES) == 0 && o->revision == FLAG_INT_NONE;
    if (o->kind != NULL && is_namespaced)
        ret->namespace = o->namespace != NULL ? o->namespace : default_namespace;
    return rv;
}

static int parse_scope(struct undo_session *s, const struct undo_options *o, const char *default_namespace,
                       struct undo_scope *ret, struct err *reterr)
{
    *ret = (struct undo_scope){"", "", "", o->user == NULL ? "" : o->user, .until = INT64_MAX, .until_ms = INT64_MAX};
    struct moment since = {0}, until = {.revision = INT64_MAX};
    int rv = parse_moment("since", o->since, &since, reterr);
    if (rv == 0)
        rv = parse_moment("until", o->until, &until, reterr);

    ret->after = since.revision;
    ret->since_ms = since.time_ms;
    ret->age_ms = since.age_ms;
    if (until.revision != 0)
        ret->until = until.revision;
    else
        ret->until_ms = until.time_ms;

    if (rv == 0)
        rv = parse_object(s, o, default_namespace, ret, reterr);
    if (o->revision != FLAG_INT_NONE) {
        ret->after = o->revision - 1;
        ret->until = o->revision;
    } else if (rv == 0 && o->since == NULL) {
        rv = undo_find_last_change(s, ret, reterr);
    }
    return rv;
}

/* --- the plan --- */

struct tally {
    size_t actions, conflicts, impossible;
    size_t refused; /* the conflicts that --force does not override */
    bool deletes_data;
};

static struct tally print_plan(const struct undo_session *s, struct undo_object **steps, size_t count)
{
    struct tally t = {0};
    struct buf text = {0};
    for (size_t i = 0; i < count; i++) {
        const bool acts = steps[i]->action != UNDO_NOTHING, is_held = undo_step_is_held(steps[i], s->overwrites);
        undo_step_print(steps[i], &text);
        t.actions += acts && !is_held;
        t.conflicts += acts && is_held;
        t.refused += acts && steps[i]->is_refused;
        t.impossible += steps[i]->unavailable != NULL;
        t.deletes_data |=
            steps[i]->action == UNDO_DELETE &&
            list_has(NAMESPACES " " CRDS " " CLAIMS " " VOLUMES " " STATEFULSETS, slice_str(steps[i]->resource));
    }
    if (s->plan.skips_undo)
        buf_append_str(&text, "the writes of an earlier undo stay: to continue it, give an earlier --since; to revert "
                              "it, use the command that it printed\n");
    if (s->gaps.size > 0)
        buf_printf(&text, "GAP: the plan may be incomplete, because %s", s->gaps.data);
    if (t.refused > 0)
        buf_printf(&text,
                   "a time never overrides an earlier undo. If you mean to, give a revision: --since %" PRId64 "\n",
                   s->plan.first_revision - 1);
    if (t.conflicts > t.refused)
        buf_printf(&text, "objects with a conflict are left as they are, unless you add --force: %zu\n",
                   t.conflicts - t.refused);
    if (text.size > 0)
        (void)fputs(text.data, stdout);
    (void)fflush(stdout); /* a refusal on stderr comes after the plan */
    buf_release(&text);
    return t;
}

static bool is_confirmed(size_t actions, const char *server)
{
    char line[16] = "";
    (void)printf("Write %zu %s to %s? [y/N] ", actions, actions == 1 ? "object" : "objects", server);
    (void)fflush(stdout);
    const bool has_line = fgets(line, sizeof line, stdin) != NULL;
    if (!has_line || isatty(STDIN_FILENO) != 1)
        (void)printf("\n");
    line[strcspn(line, "\r\n")] = '\0';
    return strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0;
}

static void print_way_back(struct undo_session *s, int64_t before)
{
    struct json_doc *d = s->plan.doc;
    struct json *review = json_new_object(d), *response = NULL;
    struct buf command = {0};
    struct err why;
    json_set_str(d, review, "apiVersion", "authentication.k8s.io/v1");
    json_set_str(d, review, "kind", "SelfSubjectReview");
    (void)api_request(s->api, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", review, d, &response, &why);
    const struct slice user = json_string_at(response, "status.userInfo.username");
    const int64_t after = undo_current_revision(s);
    if (user.size == 0 || before == 0 || after == 0)
        return;
    unfinished_append(&command, user.data);
    (void)printf("to undo this: keelson undo --user%s --since %" PRId64 " --until %" PRId64 "\n", command.data, before,
                 after);
    buf_release(&command);
}

static int exit_code(size_t failures, size_t conflicts)
{
    return failures > 0 ? 1 : conflicts > 0 ? EXIT_CONFLICTS : 0;
}

/* An age without its unit is a revision from the cluster's first minutes, and would undo all that came after. */
static int check_bare_number(struct undo_session *s, const struct undo_scope *scope, struct tally t, struct err *reterr)
{
    if (scope->after == 0 || scope->after > AGE_WITHOUT_UNIT_MAX || scope->until != INT64_MAX)
        return 0;

    const int64_t current = undo_current_revision(s);
    if (current == 0)
        return err_set(reterr, ERR_UNAVAILABLE, "the store's revision cannot be read");
    if (!t.deletes_data && scope->after > current / 2)
        return 0;
    return err_set(reterr, ERR_BAD_REQUEST,
                   "--since %" PRId64 " may lack its unit. For an age, write %" PRId64 "m or %" PRId64
                   "s. For the revision, add --until %" PRId64,
                   scope->after, scope->after, scope->after, current);
}

/* Objects may have been created while the question was open. */
static int check_again(struct undo_session *s, struct err *reterr)
{
    const bool has_accepted_failures = s->neighbors.failures.size > 0;
    s->resources = NULL;
    const int rv = undo_list_neighbors(s, reterr);
    if (rv != 0 || has_accepted_failures || s->neighbors.failures.size == 0)
        return rv;
    return err_set(reterr, ERR_UNAVAILABLE, "%.*s", SLICE_ARGS(slice_trim(buf_slice(&s->neighbors.failures))));
}

/* An age would select another span in the next run. */
static void print_how_to_continue(const struct undo_scope *scope)
{
    char since[TIME_TEXT_MAX];
    time_format(scope->since_ms * 1000, 3, since);
    if (scope->since_ms > 0)
        (void)printf("when you run this again, use --since %s\n", since);
}

static int carry_out(struct undo_session *s, const struct undo_options *o, const struct undo_scope *scope,
                     const char *server)
{
    struct undo_object **steps;
    const size_t count = undo_plan_steps(&s->plan, &steps);
    const struct tally t = print_plan(s, steps, count);
    if (t.actions + t.conflicts + t.impossible == 0)
        (void)printf("nothing to undo\n");
    if (t.actions == 0 || o->dry_run)
        return exit_code(t.impossible + (s->gaps.size > 0), t.conflicts);
    if (o->yes ? s->gaps.size > 0 && !o->force : !is_confirmed(t.actions, server)) {
        (void)fprintf(stderr, "keelson: nothing was written%s\n", o->yes ? ": add --force to accept the gap" : "");
        return 1;
    }

    struct err why;
    if ((o->yes ? check_bare_number(s, scope, t, &why) : check_again(s, &why)) != 0) {
        (void)fprintf(stderr, "keelson: nothing was written: %s\n", why.message);
        return 1;
    }

    const int64_t before = undo_current_revision(s);
    const struct undo_outcome out = undo_write(s, steps, count);
    (void)printf("%zu of %zu written%s\n", out.written, t.actions,
                 out.failures > 0 ? ": run this again to continue" : "");
    if (out.failures > 0)
        print_how_to_continue(scope);
    if (out.written > 0)
        print_way_back(s, before);
    return exit_code(out.failures + t.impossible, out.conflicts + t.conflicts);
}

/* --- the command --- */

static int undo(const struct undo_options *o)
{
    struct undo_session s = {.overwrites = o->force};
    struct undo_scope scope;
    struct user_api u;
    struct err err;
    char *kubeconfig = user_api_find_kubeconfig(o->kubeconfig, o->directory);
    undo_plan_init(&s.plan);
    int rv = user_api_open(kubeconfig, slice_str(o->token).size > 0 ? o->token : NULL, &u, &err);
    s.api = u.api;
    if (rv == 0)
        rv = parse_scope(&s, o, u.namespace, &scope, &err);
    if (rv == 0 && (rv = undo_read(&s, &scope, o->wait_ms, &err)) != 0)
        print_how_to_continue(&scope);
    const int code = rv == 0 ? carry_out(&s, o, &scope, u.server) : complain(&err);
    undo_plan_release(&s.plan);
    undo_neighbors_release(&s.neighbors);
    buf_release(&s.gaps);
    user_api_close(&u);
    mem_free(kubeconfig);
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
    struct undo_options o = {.revision = FLAG_INT_NONE, .wait_ms = 120000};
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
         .help = "also write objects that have a conflict; with --yes, accept a gap in the archive"},
        {.name = "wait",
         .type = FLAG_MS,
         .target = &o.wait_ms,
         .help = "how long to wait for a deletion that is in progress"},
        {.name = "kubeconfig",
         .type = FLAG_TEXT,
         .target = &o.kubeconfig,
         .help = "your kubeconfig; default: KUBECONFIG, the administrator's of this host, or ~/.kube/config"},
        {.name = "token",
         .type = FLAG_TEXT,
         .target = &o.token,
         .environment = "KEELSON_TOKEN",
         .help = "bearer token to use instead of the kubeconfig's credentials"},
        {.name = "dir",
         .type = FLAG_TEXT,
         .target = &o.directory,
         .help = "act as the administrator of the cluster in this directory"},
        {0},
    };
    struct flags_result given;
    struct err err;
    if (take_flags(a, flags, &given, &err) < 0)
        return complain(&err) + 1;
    const size_t count = given.argument_count;
    char *kind = count > 0 ? mem_strdup(given.arguments[0]) : NULL, *slash = count == 1 ? strchr(kind, '/') : NULL;
    if (slash != NULL)
        *slash = '\0';
    o.kind = kind;
    o.name = slash != NULL ? slash + 1 : count == 2 ? given.arguments[1] : NULL;
    flags_release(&given);
    const int code = is_complete(&o) ? undo(&o) : complain_usage(KEELSON_UNDO_USAGE);
    mem_free(kind);
    return code;
}
