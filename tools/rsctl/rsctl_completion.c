/* rsctl completion: describes the commands and flags to the shell function of common/process/completion.h. */
#include "common/base.h"

#include "tools/rsctl/rsctl_kinds.h"

#include "common/process/completion.h"
#include "common/process/flags.h"

#define VERBS_MAX 64

static void put_values(const char *verb, const char *flag, struct buf *out)
{
    static const struct {
        const char *flag, *words;
    } values[] = {
        {"order", "ASCEND DESCEND"},
        {"sort-by", "KEY VERSION CREATE MODIFY VALUE"},
        {"consistency", "l s"},
        {"load", "s m l xl"},
    };
    const char *formats = "simple json fields table";
    for (const struct rsctl_verb *v = rsctl_verbs; v->name != NULL; v++)
        formats = strcmp(v->name, verb) == 0 ? v->formats : formats;
    if (strcmp(flag, "write-out") == 0)
        buf_append_str(out, formats);
    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        if (strcmp(values[i].flag, flag) == 0)
            buf_append_str(out, values[i].words);
    for (const struct rsctl_kind *k = rsctl_kinds; strcmp(flag, "kind") == 0 && k->plural != NULL; k++)
        buf_printf(out, "%s%s", k == rsctl_kinds ? "" : " ", k->plural);
}

int rsctl_completion(struct rsctl *r)
{
    struct flag all[RSCTL_FLAGS_MAX], common[RSCTL_FLAGS_MAX];
    struct completion_verb verbs[VERBS_MAX] = {0};
    struct flag(*own)[RSCTL_FLAGS_MAX] = mem_zalloc(VERBS_MAX * sizeof own[0]);
    const char *shell = r->argument_count == 1 ? r->arguments[0] : "";
    const bool zsh = strcmp(shell, "zsh") == 0;
    if (zsh || strcmp(shell, "bash") == 0) {
        rsctl_flag_table(&r->flags, all);
        rsctl_flags_of(&(struct rsctl_verb){.name = "", .flags = ""}, all, common);
        for (size_t i = 0; rsctl_verbs[i].name != NULL; i++) {
            ASSERT(i + 1 < VERBS_MAX);
            rsctl_flags_of(&rsctl_verbs[i], all, own[i]);
            verbs[i] = (struct completion_verb){rsctl_verbs[i].name, rsctl_verbs[i].arguments, own[i]};
        }
        const struct completion c = {.program = "rsctl", .verbs = verbs, .flags = common, .values = put_values};
        completion_print(&c, zsh, &r->out);
    }
    mem_free(own);
    return r->out.size > 0 ? RSCTL_OK : rsctl_usage("completion requires bash or zsh");
}
