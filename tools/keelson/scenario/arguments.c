/* The command line of a scenario. */
#include "common/base.h"
#include "tools/keelson/scenario/campaign.h"

#include "tools/keelson/settings/settings.h"

#define CLUSTER_FLAGS "--dir --inventory --ssh-user --ssh-options --remote-dir"
#define OTHER_FLAGS "--scenario --runs --jobs --seed --out --yes --allow-damage"

static struct slice flag_name(const char *word) { return slice_of(word, strcspn(word, "=")); }

bool campaign_is_asked(struct keelson_args a)
{
    for (int i = 1; a.description == NULL && i < a.argc; i++) {
        const bool is_value = i > 1 && a.argv[i - 1][0] == '-' && strchr(a.argv[i - 1], '=') == NULL &&
                              strcmp(a.argv[i - 1], "--yes") != 0;
        if (slice_is(flag_name(a.argv[i]), "--scenario") || (strcmp(a.argv[i], "replay") == 0 && !is_value))
            return true;
    }
    return false;
}

int campaign_take_arguments(struct keelson_args a, const struct flag *flags, struct campaign_options *o,
                            struct err *reterr)
{
    SCOPED(flags_release) struct flags_result words = {};
    const int rv = take_flags(a, flags, &words, reterr);
    if (rv != 0)
        return rv;

    const bool runs = o->file != NULL && words.argument_count == 1 && strcmp(words.arguments[0], "run") == 0;
    o->replays = o->file == NULL && words.argument_count == 2 && strcmp(words.arguments[0], "replay") == 0;
    if (!runs && !o->replays)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "usage: keelson chaos run --scenario FILE, or keelson chaos replay REPORT");
    if (o->replays)
        o->file = words.arguments[1];

    for (int i = 1; i < a.argc; i++) {
        const struct slice name = flag_name(a.argv[i]);
        o->names_seed |= slice_is(name, "--seed");
        o->names_cluster |= list_has(CLUSTER_FLAGS, name);
        if (slice_has_prefix(name, SLICE("--")) && name.size > 2 && !list_has(CLUSTER_FLAGS " " OTHER_FLAGS, name))
            return err_set(reterr, ERR_BAD_REQUEST, "%.*s has no effect on a scenario, whose file has such settings",
                           SLICE_ARGS(name));
    }
    return 0;
}
