/* What all commands share: parsing their flags, loading the cluster, and printing errors. */
#ifndef TOOLS_KEELSON_CALLER_CLI_H
#define TOOLS_KEELSON_CALLER_CLI_H

#include "common/process/flags.h"
#include "tools/keelson/settings/plan.h"

#define KEELSON_FLAGS_MAX 32 /* flags per command */

/* A command's description of itself, for help, the manual page and shell completion. */
struct command_description {
    const char *text; /* printed above the flags */
    struct buf help;
    struct flag flags[KEELSON_FLAGS_MAX]; /* without targets */
};

struct keelson_args {
    int argc;
    char **argv;                             /* argv[0] is the command */
    struct command_description *description; /* NULL: run the command; otherwise only fill this in */
};

/* Every command parses its flags with this before it does anything else. With `a.description` it only fills that in,
 * and returns ERR_CANCELED. */
int take_flags(struct keelson_args a, const struct flag *flags, struct flags_result *ret, struct err *reterr);
/* Parses the flags, among which --dir sets `*directory`, and one argument (none if `ret_argument` is NULL). Then
 * loads the cluster. Returns an exit code, or a negative number if the command should continue. */
int cluster_open(struct keelson_args a, const struct flag *flags, const char *usage, const char *const *directory,
                 struct cluster *ret, const char **ret_argument);
/* cluster_open for a command whose only flag is --dir. `directory` is its default. */
int cluster_args(struct keelson_args a, const char *usage, const char *directory, struct cluster *ret,
                 const char **ret_argument);
#define DIRECTORY_VARIABLE "KEELSON_DIR"
/* The default of --dir: DIRECTORY_VARIABLE, or else the directory of an installed host, or ".cluster". If these two
 * exist, it is a placeholder that cluster_check_choice refuses. */
const char *cluster_directory(void);
/* The same for a command that changes nothing, or that a unit runs. If both exist, it is the installed host's. */
const char *cluster_directory_to_read(void);
/* cluster_open calls this. ERR_BAD_REQUEST: the user must choose with --dir. */
int cluster_check_choice(const char *directory, struct err *reterr);

/* Asks on the terminal, unless `yes` is set. ERR_CANCELED: the user has declined, or there is no terminal. */
int ask_to_continue(bool yes, struct err *reterr);

/* These print "keelson: …" on standard error and return an exit code. */
int complain(const struct err *err);       /* returns 1; prints nothing if the error's code is 0 */
int complain_flags(const struct err *err); /* the same for a wrong command line: returns 2 */
int complain_usage(const char *usage);     /* returns 2 */

#endif
