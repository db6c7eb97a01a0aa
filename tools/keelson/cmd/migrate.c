/* keelson migrate: replaces kubeadm's control plane in a running cluster, or brings it back. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <signal.h>
#include <stdio.h>

#include "tools/keelson/migrate/migrate.h"

static const struct verb {
    const char *name;
    int (*run)(struct migration *m, struct err *reterr);
} verbs[] = {{"from-kubeadm", migrate_take_over}, {"confirm", migrate_confirm}, {"back", migrate_back}};

static int exit_code_of(int rv, const struct err *err)
{
    if (rv == 0)
        return 0;

    (void)complain(err);
    if (rv == MIGRATE_REFUSED)
        return 3;
    return rv == ERR_CANCELED ? 2 : 1;
}

/* A step finishes even if its connection is lost. */
static int serve(struct move_host *h, const char *verb, const char *argument)
{
    struct err err;
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);

    const int rv = move_host_init(h, &err);
    return exit_code_of(rv == 0 ? move_host_serve(h, verb, argument, &err) : rv, &err);
}

static int run(struct migration *m, const struct flags_result *given)
{
    if (given->argument_count == 3 && strcmp(given->arguments[0], "host") == 0)
        return serve(&m->self, given->arguments[1], given->arguments[2]);

    for (const struct verb *v = verbs; given->argument_count == 1 && v < verbs + ARRAY_LEN(verbs); v++) {
        struct err err;
        if (strcmp(given->arguments[0], v->name) != 0)
            continue;

        setlinebuf(stdout);
        const int rv = move_host_init(&m->self, &err);
        return exit_code_of(rv == 0 ? v->run(m, &err) : rv, &err);
    }
    return complain_usage(KEELSON_MIGRATE_USAGE);
}

int keelson_migrate(struct keelson_args a)
{
    struct migration m = {0};
    const struct flag flags[] = {
        {"dry-run", FLAG_BOOL, &m.is_dry_run, "run all checks and print the plan, but change nothing", 0, NULL},
        {"yes", FLAG_BOOL, &m.yes, "do not ask for confirmation", 0, NULL},
        {"accept-changes", FLAG_BOOL, &m.accepts_changes,
         "continue although the rehearsal reports changes, or although going back loses settings or newer fields", 0,
         NULL},
        SSH_FLAGS(m.access),
        {0},
    };
    struct flags_result given;
    struct err err;
    if (take_flags(a, flags, &given, &err) < 0)
        return exit_code_of(ERR_CANCELED, &err);

    const int code = run(&m, &given);
    flags_release(&given);
    move_host_release(&m.self);
    return code;
}
