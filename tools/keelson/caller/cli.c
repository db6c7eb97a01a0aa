/* What all commands share; see cli.h. */
#include "common/base.h"
#include "tools/keelson/caller/cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "tools/keelson/caller/environment.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"

int complain(const struct err *err)
{
    if (err->code != 0)
        (void)fprintf(stderr, "keelson: %s\n", err->message);
    return 1;
}

int complain_flags(const struct err *err)
{
    (void)complain(err); /* only its exit code differs */
    return 2;
}

int complain_usage(const char *usage)
{
    (void)fprintf(stderr, "keelson: usage: keelson %s\n", usage);
    return 2;
}

int ask_to_continue(bool yes, struct err *reterr)
{
    char line[16] = "";
    (void)fflush(stdout);
    if (yes)
        return 0;
    if (isatty(STDIN_FILENO) != 1)
        return err_set(reterr, ERR_CANCELED, "nothing was done: there is no terminal to confirm this on; add --yes");

    (void)fputs("Continue? [y/N] ", stderr);
    if (fgets(line, sizeof line, stdin) != NULL && (strcasecmp(line, "y\n") == 0 || strcasecmp(line, "yes\n") == 0))
        return 0;
    return err_set(reterr, ERR_CANCELED, "nothing was done");
}

/* A default is recognized by its address, because the user may give the same text. */
static const char installed[] = KEELSON_STATE_DIR, local[] = ".cluster", undecided[] = "";

/* A host that has not finished its join or its restore has no cluster.json yet. */
static bool is_installed(void)
{
    return !path_is_absent(KEELSON_STATE_DIR "/cluster.json") || !path_is_absent(KEELSON_STATE_DIR "/" UNFINISHED_FILE);
}

static bool has_both(void) { return is_installed() && access(".cluster/cluster.json", F_OK) == 0; }

const char *cluster_directory_to_read(void) { return environment_directory_or(is_installed() ? installed : local); }

const char *cluster_directory(void)
{
    return environment_directory_or(has_both() ? undecided : cluster_directory_to_read());
}

int cluster_check_choice(const char *directory, struct err *reterr)
{
    if (directory == undecided)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "nothing was done, because there are two clusters: add --dir .cluster for the local one, or "
                       "--dir " KEELSON_STATE_DIR " for the installed one");
    if (directory == installed && has_both())
        (void)fputs("keelson: using the installed cluster; for the local one, add --dir .cluster\n", stderr);
    return 0;
}

static bool is_default(const char *directory)
{
    return directory == installed || directory == local || directory == undecided ||
           (directory != NULL && directory == environment_directory_or(NULL));
}

int take_flags(struct keelson_args a, const struct flag *flags, struct flags_result *ret, struct err *reterr)
{
    if (a.description == NULL)
        return flags_parse(flags, a.argc, a.argv, getenv, ret, reterr);
    for (const struct flag *f = flags; f->name != NULL; f++) /* the help is the same on every host */
        if (strcmp(f->name, "dir") == 0 && is_default(*(const char **)f->target))
            *(const char **)f->target = KEELSON_STATE_DIR " on an installed host, otherwise .cluster";
    flags_help(flags, a.description->text, &a.description->help);
    for (size_t i = 0; flags[i].name != NULL; i++) {
        ASSERT(i + 1 < KEELSON_FLAGS_MAX);
        a.description->flags[i] = flags[i];
        a.description->flags[i].target = NULL;
    }
    *reterr = (struct err){0};
    return ERR_CANCELED;
}

int cluster_open(struct keelson_args a, const struct flag *flags, const char *usage, const char *const *directory,
                 struct cluster *ret, const char **ret_argument)
{
    struct flags_result result;
    struct err err;
    size_t want = ret_argument == NULL ? 0 : 1;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain_flags(&err);
    bool fits = result.argument_count == want;
    if (fits && want == 1)
        *ret_argument = result.arguments[0];
    flags_release(&result);
    if (!fits)
        return complain_usage(usage);
    if (cluster_check_choice(*directory, &err) != 0)
        return complain_flags(&err);
    if (cluster_load(*directory, ret, &err) < 0)
        return complain(&err);
    cluster_warn(ret);
    return -1;
}

int cluster_args(struct keelson_args a, const char *usage, const char *directory, struct cluster *ret,
                 const char **ret_argument)
{
    const struct flag flags[] = {
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"}, {0}};
    return cluster_open(a, flags, usage, &directory, ret, ret_argument);
}
