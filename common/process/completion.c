/* One function for both shells; zsh runs it through its bash compatibility. */
#include "common/base.h"

#include "common/process/completion.h"

#define FLAGS_MAX 256 /* distinct flags of a program */

/* PROGRAM stands for the program's name. */
static const char function_begin[] =
    "_PROGRAM() {\n"
    "    local word prev verb='' list='' before='' n=0 i\n"
    "    word=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]}\n"
    "    if [[ $word == = ]]; then word=''; elif [[ $prev == = ]]; then prev=${COMP_WORDS[COMP_CWORD-2]}; fi\n"
    /* one word in zsh, three in bash */
    "    if [[ $word == --*=* ]]; then prev=${word%%=*} before=${word%%=*}= word=${word#*=}; fi\n"
    "    for ((i = 1; i < COMP_CWORD; i++)); do\n"
    "        case ${COMP_WORDS[i]} in\n";
/* The flags that take a value go between these two parts. */
static const char function_count[] =
    ") [[ ${COMP_WORDS[i+1]} == = ]] && i=$((i + 1)); i=$((i + 1)) ;;\n"
    "        -* | =) ;;\n"
    "        *) if [[ -z $verb ]]; then verb=${COMP_WORDS[i]}; else n=$((n + 1)); fi ;;\n"
    "        esac\n"
    "    done\n"
    "    case $prev in\n";
static const char function_end[] = "            esac\n        fi ;;\n    esac\n"
                                   "    COMPREPLY=($(compgen -P \"$before\" -W \"$list\" -- \"$word\"))\n}\n"
                                   "complete -o default -F _PROGRAM PROGRAM\n";
static const char zsh_begin[] = "#compdef PROGRAM\n"
                                "whence compdef >/dev/null || { autoload -U compinit && compinit; }\n"
                                "autoload -U +X bashcompinit && bashcompinit\n";
/* In a directory of functions, zsh first reads the script when the user presses Tab, so it must also complete at
 * once. */
static const char zsh_end[] = "[[ ${funcstack[1]} != _PROGRAM ]] || _bash_complete -o default -F _PROGRAM\n";

static void put_text(struct buf *out, const char *text, const char *program)
{
    static const char name[] = "PROGRAM";
    for (const char *at; (at = strstr(text, name)) != NULL; text = at + strlen(name)) {
        buf_append(out, text, (size_t)(at - text));
        buf_append_str(out, program);
    }
    buf_append_str(out, text);
}

/* --- flags that take a value --- */

/* If two verbs have a flag of the same name and only one takes a value, the flag counts as taking none. */
static size_t add_flags(const struct flag *flags, const struct flag *all[FLAGS_MAX], size_t count)
{
    for (const struct flag *f = flags; f->name != NULL; f++) {
        size_t i = 0;
        while (i < count && strcmp(all[i]->name, f->name) != 0)
            i++;
        ASSERT(i < FLAGS_MAX);
        if (i == count || f->type == FLAG_BOOL)
            all[i] = f;
        count = MAX(count, i + 1);
    }
    return count;
}

static size_t value_flags(const struct completion *c, const struct flag *all[FLAGS_MAX])
{
    size_t kept = 0, count = add_flags(c->flags, all, 0);
    for (const struct completion_verb *v = c->verbs; v->name != NULL; v++)
        count = add_flags(v->flags, all, count);
    for (size_t i = 0; i < count; i++)
        if (all[i]->type != FLAG_BOOL)
            all[kept++] = all[i];
    return kept;
}

/* A pattern: --name, and -n where there is a letter. */
static void put_flag(struct buf *out, const struct flag *f)
{
    buf_printf(out, "--%s", f->name);
    if (f->letter != '\0')
        buf_printf(out, " | -%c", f->letter);
}

/* Prints a flag's values, with a separate row for each verb whose values differ. True if any values are known. */
static bool put_values(struct buf *out, const struct completion *c, const struct flag *f)
{
    SCOPED(buf_release) struct buf usual = {0}, own = {0}, rows = {0};
    c->values("", f->name, &usual);
    for (const struct completion_verb *v = c->verbs; v->name != NULL; v++) {
        buf_reset(&own);
        c->values(v->name, f->name, &own);
        if (!slice_equal(buf_slice(&own), buf_slice(&usual)))
            buf_printf(&rows, "        %s) list='%.*s' ;;\n", v->name, SLICE_ARGS(buf_slice(&own)));
    }
    const bool known = usual.size + rows.size > 0;
    if (known) {
        buf_append_str(out, "    ");
        put_flag(out, f);
        buf_printf(out, ")\n        case $verb in\n%.*s        *) list='%.*s' ;;\n        esac ;;\n",
                   SLICE_ARGS(buf_slice(&rows)), SLICE_ARGS(buf_slice(&usual)));
    }
    return known;
}

static void put_all_values(struct buf *out, const struct completion *c, const struct flag *all[FLAGS_MAX], size_t count)
{
    bool first = true;
    SCOPED(buf_release) struct buf others = {0};
    for (size_t i = 0; i < count; i++) {
        if (put_values(out, c, all[i]))
            continue;
        buf_append_str(&others, first ? "    " : " | ");
        put_flag(&others, all[i]);
        first = false;
    }
    if (!first)
        buf_printf(out, "%.*s) COMPREPLY=(); return ;;\n", SLICE_ARGS(buf_slice(&others)));
}

/* --- words --- */

static void put_flag_names(struct buf *out, const char *verb, const struct flag *flags)
{
    buf_printf(out, "            %s) list='--help", verb);
    for (const struct flag *f = flags; f->name != NULL; f++)
        buf_printf(out, " --%s", f->name);
    buf_append_str(out, "' ;;\n");
}

/* The words at the start of the usage and after each '|'. */
static void put_first_words(struct buf *out, const char *arguments)
{
    static const char small[] = "abcdefghijklmnopqrstuvwxyz0123456789-";
    const char *between = "";
    for (const char *word = arguments + strspn(arguments, " "); *word != '\0';) {
        const size_t size = strcspn(word, " |");
        if (size > 0 && word[0] != '-' && strspn(word, small) == size) {
            buf_printf(out, "%s%.*s", between, (int)size, word);
            between = " ";
        }
        word += strcspn(word, "|");
        word += strspn(word, "| ");
    }
}

static void put_words(struct buf *out, const struct completion *c)
{
    buf_append_str(out, "    *)\n        if [[ $word == -* ]]; then\n            case $verb in\n");
    for (const struct completion_verb *v = c->verbs; v->name != NULL; v++)
        put_flag_names(out, v->name, v->flags);
    put_flag_names(out, "*", c->flags);
    buf_append_str(out, "            esac\n"
                        "        elif [[ -z $verb || ($verb == help && $n == 0) ]]; then\n            list='");
    for (const struct completion_verb *v = c->verbs; v->name != NULL; v++)
        buf_printf(out, "%s ", v->name);
    buf_append_str(out, "help'\n        elif [[ $n == 0 ]]; then\n            case $verb in\n");
    for (const struct completion_verb *v = c->verbs; v->name != NULL; v++) {
        buf_printf(out, "            %s) list='", v->name);
        put_first_words(out, v->arguments);
        buf_append_str(out, "' ;;\n");
    }
}

void completion_print(const struct completion *c, bool zsh, struct buf *out)
{
    const struct flag *all[FLAGS_MAX];
    const size_t count = value_flags(c, all);
    ASSERT(count > 0); /* else the script would have an empty pattern */
    if (zsh)
        put_text(out, zsh_begin, c->program);
    put_text(out, function_begin, c->program);
    for (size_t i = 0; i < count; i++) {
        buf_append_str(out, i == 0 ? "        " : " | ");
        put_flag(out, all[i]);
    }
    buf_append_str(out, function_count);
    put_all_values(out, c, all, count);
    put_words(out, c);
    put_text(out, function_end, c->program);
    if (zsh)
        put_text(out, zsh_end, c->program);
}
