/* The table of commands. main and shell completion read it. */
#ifndef TOOLS_KEELSON_H
#define TOOLS_KEELSON_H

#include "tools/keelson/caller/cli.h"

/* A row without a name is a heading for the rows that follow. The last row is all zero. */
struct keelson_verb {
    const char *name;
    int (*run)(struct keelson_args a);
    const char *summary; /* its one line in the list of commands */
    const char *usage, *about, *example;
};

extern const struct keelson_verb keelson_verbs[];

/* Collects a command's help and flags without running it. The caller releases ret->help. */
void verb_describe(const struct keelson_verb *v, struct command_description *ret);

#define KEELSON_COMPLETION_USAGE "completion bash|zsh"
int keelson_completion(struct keelson_args a);

#endif
