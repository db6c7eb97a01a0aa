/* The course of an undo; see undo.h.
 *
 *   scope ──▶ read ──▶ plan, with dry runs ──▶ print ──▶ ask ──▶ write ──▶ read and plan again: what remains differs */
#include "common/base.h"
#include "tools/keelson/undo/undo.h"

#include <inttypes.h>
#include <strings.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/process/moment.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/undo/session.h"

#define AGE_WITHOUT_UNIT_MAX 86400 /* a larger number is taken for a revision */

/* --- the scope --- */

static int parse_moment(struct undo_session *s, const char *flag, const char *text, struct moment *ret,
                        struct err *reterr)
{
    char understood[MOMENT_TEXT_MAX];
    if (text == NULL)
        return 0;
    if (moment_parse(text, s->plan.now_ms, ret, reterr) != 0)
        return err_wrap(reterr, ERR_BAD_REQUEST, "--%s", flag);

    if (ret->revision == 0) {
        undo_say(s, "--%s %s is %s", flag, text, moment_time_text(ret->time_ms, understood));
        return 0;
    }
    undo_say(s, "--%s %s is a revision, not a time", flag, text);

    int64_t current;
    const int rv = undo_current_revision(s, &current, reterr);
    if (rv != 0 || ret->revision <= current)
        return rv;
    return err_set(reterr, ERR_BAD_REQUEST,
                   "--%s %" PRId64 " is beyond the store's revision %" PRId64 ". For a Unix time, write @%" PRId64,
                   flag, ret->revision, current, ret->revision);
}

static int parse_span(struct undo_session *s, struct undo_scope *scope, struct err *reterr)
{
    struct moment since = {0}, until = {.revision = INT64_MAX};
    int rv = parse_moment(s, "since", s->options->since, &since, reterr);
    if (rv == 0)
        rv = parse_moment(s, "until", s->options->until, &until, reterr);
    if (rv != 0)
        return rv;

    scope->after = since.revision;
    scope->since_ms = since.time_ms;
    scope->age_ms = since.age_ms;
    scope->until = until.revision != 0 ? until.revision : INT64_MAX;
    scope->until_ms = until.revision != 0 ? INT64_MAX : until.time_ms;
    if (scope->until < scope->after || scope->until_ms < scope->since_ms)
        return err_set(reterr, ERR_BAD_REQUEST, "--until is before --since");
    return until.revision == 0 ? undo_locate_end(s, reterr) : 0;
}

/* A full name needs no discovery, because its CRD may be gone. */
static int parse_kind(struct undo_session *s, struct undo_scope *scope, struct err *reterr)
{
    const struct undo_options *o = s->options;
    struct discovered all;
    const int rv = discovery_list(&s->discovery, &all, reterr);
    if (rv != 0)
        return rv;

    const struct json *resource = discovery_named(&all, o->kind);
    scope->name = o->name;
    scope->resource = resource != NULL ? json_string_at(resource, "fullName").data : o->kind;
    if (json_bool_at(resource, "namespaced", o->namespace != NULL))
        scope->namespace = o->namespace != NULL ? o->namespace : o->default_namespace;
    if (resource != NULL || strchr(o->kind, '.') != strrchr(o->kind, '.'))
        return 0;

    struct json_iterator failed = json_iterate(all.failures);
    if (json_next(&failed))
        return err_set(reterr, ERR_UNAVAILABLE, "found no resource \"%.100s\": the discovery of %s has failed: %s",
                       o->kind, failed.key.data, json_string_at(failed.value, "message").data);
    return err_set(reterr, ERR_NOT_FOUND,
                   "the cluster has no resource \"%.100s\": name one whose CRD is deleted as PLURAL.GROUP", o->kind);
}

/* A namespace without an object stands for itself and its contents. */
static int parse_scope(struct undo_session *s, struct err *reterr)
{
    const struct undo_options *o = s->options;
    struct undo_scope *scope = &s->plan.scope;
    *scope = (struct undo_scope){.resource = "", .namespace = "", .name = "", .user = o->user == NULL ? "" : o->user};
    if (o->namespace != NULL) {
        scope->resource = NAMESPACES;
        scope->name = o->namespace;
    }

    int rv = parse_span(s, scope, reterr);
    if (rv == 0 && o->kind != NULL)
        rv = parse_kind(s, scope, reterr);
    scope->has_contents = strcmp(scope->resource, NAMESPACES) == 0 && o->revision == 0;
    if (rv != 0 || o->since != NULL)
        return rv;
    if (o->revision == 0)
        return undo_find_last_change(s, reterr);

    scope->after = o->revision - 1;
    scope->until = o->revision;
    return 0;
}

/* --- the plan --- */

static bool is_paused(const struct json *object)
{
    return json_bool_at(object, "spec.suspend", false) || json_bool_at(object, "spec.paused", false);
}

static bool syncs_itself(const struct json *object)
{
    const struct json *automated = json_at(object, "spec.syncPolicy.automated");
    return automated != NULL && json_type(automated) == JSON_OBJECT && json_bool_at(automated, "enabled", true);
}

/* A span has many changes of flags, so only the fields of Flux, Argo CD and their like count. */
static bool suspends(const struct json *before, const struct json *after)
{
    return before != NULL && after != NULL &&
           ((!is_paused(before) && is_paused(after)) || (syncs_itself(before) && !syncs_itself(after)));
}

/* The revision of the first suspension in the span that the plan ends; 0: there is none. */
static int64_t find_suspension(const struct undo_session *s)
{
    int64_t first = 0;
    UNDO_EACH (o, &s->graph) {
        if (s->options->since == NULL || !resource_is_custom(o->resource) || !suspends(o->step.wanted, o->live))
            continue;
        UNDO_EACH_CHANGE (c, o)
            if (c->cause != 0 && suspends(c->previous, c->object) && (first == 0 || c->revision < first))
                first = c->revision;
    }
    return first;
}

/* What is left is printed before a question, and with the result. */
static struct undo_tally print(struct undo_session *s, bool is_result)
{
    SCOPED(buf_release) struct buf text = {0};
    struct undo_tally t = is_result ? undo_print_differences(&s->plan, &text) : undo_print_plan(&s->plan, &text);
    t.differences += s->left_count;
    if (is_result || !s->options->yes || s->options->dry_run)
        buf_append_slice(&text, buf_slice(&s->left));
    if (text.size > 0)
        undo_say(s, "%.*s", (int)text.size - 1, text.data);
    return t;
}

static void print_advice(const struct undo_session *s, struct undo_tally t)
{
    if (s->mistake.skips_undo)
        undo_say(s,
                 "the writes of an earlier undo stay: to continue it, give an earlier --since; to revert it, use the "
                 "command that it printed");
    if (s->undoes_switch && t.due > 0)
        undo_say(s, "CAUTION: the chosen change only set flags or removed fields. If it suspended a controller, this "
                    "plan resumes that controller, which may then repeat a mistake and delete objects");
    if (find_suspension(s) != 0 && t.due > 0)
        undo_say(s, "CAUTION: this plan resumes a suspended controller, which may then repeat a mistake and delete "
                    "objects");
    if (s->gaps.size > 0)
        undo_say(s, "GAP: the plan may be incomplete, because %s", s->gaps.data);
    if (t.refusals > 0)
        undo_say(s, "a time never overrides an earlier undo. If you mean to, give a revision: --since %" PRId64,
                 s->mistake.first_revision - 1);
    if (t.conflicts > 0)
        undo_say(s, "objects with a conflict are left as they are, unless you add --force: %zu", t.conflicts);
}

/* --- approval --- */

static bool is_confirmed(const struct undo_options *o, size_t count)
{
    char line[16] = "";
    (void)fprintf(o->out, "Write %zu %s to %s? [y/N] ", count, count == 1 ? "object" : "objects", o->server);
    (void)fflush(o->out);

    const bool has_line = fgets(line, sizeof line, o->in) != NULL;
    if (!has_line || isatty(fileno(o->in)) != 1)
        (void)fputc('\n', o->out);
    line[strcspn(line, "\r\n")] = '\0';
    return strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0;
}

/* Objects may be created while the question is open. */
static int ask(struct undo_session *s, size_t count, struct err *reterr)
{
    const size_t accepted_size = s->gaps.size;
    if (!is_confirmed(s->options, count))
        return err_set(reterr, ERR_CANCELED, "the plan is not confirmed");

    undo_forget_discovery(s);
    const int rv = undo_list_surroundings(s, reterr);
    if (rv == 0 && s->gaps.size > accepted_size)
        return err_set(reterr, ERR_UNAVAILABLE, "%s", s->gaps.data + accepted_size);
    undo_check_relations(&s->plan);
    return rv;
}

/* For a command that does not name its change by a revision. */
static int check_choice(const struct undo_session *s, struct err *reterr)
{
    const int64_t suspension = find_suspension(s);
    if (suspension != 0 && !s->options->force)
        return err_set(reterr, ERR_CONFLICT,
                       "the span has a suspension at revision %" PRId64 ". To undo that too, add --force. To undo only "
                       "the changes before it, add --until %" PRId64,
                       suspension, suspension - 1);
    if (s->undoes_switch)
        return err_set(reterr, ERR_CONFLICT,
                       "the last change may be a suspension after a mistake. To undo the mistake, give its --revision. "
                       "To undo the last change, add --revision %" PRId64,
                       s->plan.scope.until);
    if (s->has_doubts && s->options->since == NULL)
        return err_set(reterr, ERR_CONFLICT,
                       "another user's later write is marked as an undo, but may be none. To undo that write, give its "
                       "--revision. To undo the chosen change, add --revision %" PRId64,
                       s->plan.scope.until);
    return 0;
}

static bool deletes_data(const struct undo_graph *g)
{
    UNDO_EACH (o, g)
        if (o->step.action == UNDO_DELETE &&
            list_has(NAMESPACES " " CRDS " " CLAIMS " " VOLUMES " " STATEFULSETS, slice_str(o->resource)))
            return true;
    return false;
}

/* An age without its unit is a revision from the cluster's first minutes, and would undo all that came after. */
static int check_unattended(struct undo_session *s, bool is_open_ended, struct err *reterr)
{
    const int64_t since = s->plan.scope.after, current = s->position;
    if (s->gaps.size > 0 && !s->options->force)
        return err_set(reterr, ERR_CONFLICT, "add --force to accept the gap");
    if (!is_open_ended || since == 0 || since > AGE_WITHOUT_UNIT_MAX ||
        (since > current / 2 && !deletes_data(&s->graph)))
        return 0;
    return err_set(reterr, ERR_BAD_REQUEST,
                   "--since %" PRId64 " may lack its unit. For an age, write %" PRId64 "m or %" PRId64
                   "s. For the revision, add --until %" PRId64,
                   since, since, since, current);
}

/* --- the result --- */

static void print_way_back(struct undo_session *s, int64_t before)
{
    const char *user = undo_caller(s);
    int64_t after;
    if (user[0] == '\0' || undo_current_revision(s, &after, &(struct err){0}) != 0) /* the hint is optional */
        return;

    const struct undo_scope own = {"", "", "", user, .after = before, .until = after, .until_ms = INT64_MAX};
    undo_say(s, "to undo this: %s", undo_command(s, own));
}

static int plan_again(struct undo_session *s, struct err *reterr)
{
    const int rv = undo_read_again(s, reterr);
    if (rv == 0)
        undo_plan_make(&s->plan);
    return rv;
}

static int await_controllers(struct undo_session *s, struct err *reterr)
{
    const uint64_t deadline_ms = undo_deadline(s);
    bool has_waited = false;
    int rv = 0;
    UNDO_EACH (o, &s->graph) {
        for (int polls = 0; rv == 0 && undo_find_pending(&s->plan, o) != NULL; polls++) {
            if (polls > 0 && !undo_pause(s, deadline_ms))
                break;
            if (polls == 4)
                undo_say(s, "waiting for %s: %s", undo_title(&s->graph, o), undo_find_pending(&s->plan, o));

            rv = undo_get(s, o, reterr);
            has_waited = true;
        }
    }
    return rv == 0 && has_waited ? plan_again(s, reterr) : rv;
}

static bool has_written_values(const struct undo_graph *g)
{
    UNDO_EACH (o, g)
        if (list_has("configmaps secrets", slice_str(o->resource)) && o->attempt.result == ATTEMPT_WRITTEN)
            UNDO_EACH_CHANGE (c, o)
                if (c->cause != 0 && c->event <= EVENT_CHANGED && o->step.wanted != NULL &&
                    !object_is_equal(json_get(c->object, "data"), json_get(o->step.wanted, "data")))
                    return true;
    return false;
}

static int write_plan(struct undo_session *s, size_t due, bool is_open_ended, struct err *reterr)
{
    int64_t before;
    int rv = check_choice(s, reterr);
    if (rv == 0)
        rv = s->options->yes ? check_unattended(s, is_open_ended, reterr) : ask(s, due, reterr);
    if (rv == 0)
        rv = undo_current_revision(s, &before, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "nothing was written");

    const size_t written = undo_write(s);
    undo_say(s, "%zu of %zu written", written, due);
    if (written > 0)
        print_way_back(s, before);
    if (has_written_values(&s->graph))
        undo_say(s, "pods may keep the undone values of a ConfigMap or Secret until you restart them");

    buf_reset(&s->gaps); /* the user has accepted them */
    rv = plan_again(s, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "the result is not verified, so run this again");
}

/* Returns the exit code. */
static int conclude(struct undo_session *s, struct undo_tally t)
{
    undo_print_commands(s, t);
    if (t.failures > 0 || s->gaps.size > 0)
        return 1;
    return t.differences > 0 ? UNDO_EXIT_DIFFERENCES : 0;
}

static void print_success(const struct undo_session *s, bool has_written)
{
    if (has_written && s->left.size > 0)
        undo_say(s, "only the plan's objects are as before revision %" PRId64, s->mistake.first_revision);
    else if (has_written)
        undo_say(s, "verified: the objects%s are as before revision %" PRId64,
                 s->is_limited ? " that you may list" : "", s->mistake.first_revision);
    else
        undo_say(s, "nothing to undo%s", s->is_limited ? " among the objects that you may list" : "");
}

/* Returns the exit code, or an error. So does the next function. */
static int verify(struct undo_session *s, bool has_written, struct err *reterr)
{
    int rv = await_controllers(s, reterr);
    if (rv == 0)
        rv = undo_find_remains(s, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "the result is not verified, so run this again");

    const struct undo_tally t = print(s, true);
    if (has_written && s->gaps.size > 0)
        undo_say(s, "GAP: the result is not verified, because %s", s->gaps.data);
    else if (t.differences > 0)
        undo_say(s, "objects that are not as before: %zu", t.differences);
    else
        print_success(s, has_written);
    return conclude(s, t);
}

static int run(struct undo_session *s, struct err *reterr)
{
    int rv = parse_scope(s, reterr);
    const bool is_open_ended = s->plan.scope.until == INT64_MAX;
    if (rv == 0)
        rv = undo_read(s, reterr);
    if (rv != 0)
        return rv;

    s->plan.now_ms = clock_wall_ms(api_clock(s->api));
    undo_rehearse(s);
    rv = s->is_interrupted ? err_set(reterr, ERR_CANCELED, "interrupted") : undo_check_replacements(s, reterr);
    if (rv == 0 && s->options->revision == 0)
        rv = undo_check_hidden_past(s, reterr);
    if (rv == 0)
        rv = undo_find_related(s, reterr);
    if (rv != 0)
        return rv;

    if (undo_scope_is_by_time(&s->plan.scope) || (s->options->since == NULL && s->options->revision == 0))
        undo_find_doubts(s);

    const struct undo_tally t = print(s, false);
    print_advice(s, t);
    if (s->options->dry_run) {
        if (t.due + t.differences == 0)
            print_success(s, false);
        return conclude(s, t);
    }

    rv = t.due > 0 ? write_plan(s, t.due, is_open_ended, reterr) : 0;
    return rv != 0 ? rv : verify(s, t.due > 0, reterr);
}

int undo_run(struct api *api, const struct undo_options *o)
{
    struct undo_session s;
    undo_session_init(&s, api, o);

    struct err err;
    const int result = run(&s, &err);
    if (result < 0 && s.plan.scope.age_ms > 0 && s.places.size > 0)
        undo_say(&s, "the same span again: %s", undo_command(&s, s.plan.scope));
    (void)fflush(o->out);
    if (result < 0)
        (void)fprintf(o->errors, "keelson: %s\n", err.message);

    undo_session_release(&s);
    return result < 0 ? 1 : result;
}
