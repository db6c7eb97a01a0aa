/* keelson completion: describes the commands and flags to the shell function of common/process/completion.h. */
#include "common/base.h"
#include "tools/keelson/keelson.h"

#include <stdio.h>

#include "common/process/completion.h"
#include "common/mem.h"

#define VERBS_MAX 64

/* The values of the placeholders in a usage line. */
static const struct {
    const char *word, *names;
} named[] = {
    {"PROCESS",
     " | raftstore | apiserver | controllers | scheduler | balance | nodeagent | netproxy | ingress | keeper"},
    {"MEMBER", " | master | node | balance | master-1 | master-2 | master-3 | node-1 | node-2"},
};

static void put_values(const char *verb, const char *flag, struct buf *out)
{
    (void)verb;
    if (strcmp(flag, "output") == 0)
        buf_append_str(out, "json");
    if (strcmp(flag, "masters") == 0)
        buf_append_str(out, "1 3 5");
}

/* Returns the usage after the command's name, up to an alternative that repeats the name. */
static char *arguments_of(const struct keelson_verb *v)
{
    const char *rest = v->usage + strlen(v->name), *more = "";
    for (size_t i = 0; i < ARRAY_LEN(named); i++)
        if (strncmp(rest + strspn(rest, " "), named[i].word, strlen(named[i].word)) == 0)
            more = named[i].names;
    SCOPED_TEXT char *again = mem_printf("| %s ", v->name);
    const char *end = strstr(rest, again);
    return mem_printf("%.*s%s", end == NULL ? (int)strlen(rest) : (int)(end - rest), rest, more);
}

static void print(bool zsh)
{
    static const struct flag none[] = {{0}};
    struct command_description *description = mem_zalloc(VERBS_MAX * sizeof *description);
    struct completion_verb verbs[VERBS_MAX] = {0};
    char *arguments[VERBS_MAX];
    struct buf out = {0};
    size_t n = 0;
    for (const struct keelson_verb *v = keelson_verbs; v->about != NULL; v++) {
        if (v->name == NULL)
            continue;
        ASSERT(n + 1 < VERBS_MAX);
        verb_describe(v, &description[n]);
        buf_release(&description[n].help);
        arguments[n] = arguments_of(v);
        verbs[n] = (struct completion_verb){v->name, arguments[n], description[n].flags};
        n++;
    }
    completion_print(&(struct completion){.program = "keelson", .verbs = verbs, .flags = none, .values = put_values},
                     zsh, &out);
    (void)fwrite(out.data, 1, out.size, stdout);
    buf_release(&out);
    while (n > 0)
        mem_free(arguments[--n]);
    mem_free(description);
}

int keelson_completion(struct keelson_args a)
{
    static const struct flag flags[] = {{0}};
    struct flags_result result;
    struct err err;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain_flags(&err);
    const char *shell = result.argument_count == 1 ? result.arguments[0] : "";
    const bool zsh = strcmp(shell, "zsh") == 0, known = zsh || strcmp(shell, "bash") == 0;
    flags_release(&result);
    if (!known)
        return complain_usage(KEELSON_COMPLETION_USAGE);
    print(zsh);
    return 0;
}
