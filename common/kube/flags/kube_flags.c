/* Sorts a command line into a component's own flags and those of Kubernetes, and translates the latter; see
 * kube_flags.h. */
#include "common/base.h"
#include "common/kube/flags/kube_flags.h"

#include "common/decimal.h"
#include "common/ip.h"

#define DEBUG_VERBOSITY 4 /* Kubernetes' convention */

static const struct flag *find_own(const struct flag *flags, struct slice name)
{
    for (const struct flag *f = flags; f->name != NULL; f++)
        if (slice_is(name, f->name))
            return f;
    return NULL;
}

/* Errors name the flag as it was given. A text target points into `memory` afterwards. */
static int set_flag(struct flag f, const char *name, const char *value, struct arena *memory, struct err *reterr)
{
    f.name = name;
    const struct flag flags[] = {f, {0}};
    char *argv[] = {NULL, arena_printf(memory, "--%s=%s", name, value)};
    struct flags_result result = {0};

    const int rv = flags_parse(flags, ARRAY_LEN(argv), argv, NULL, &result, reterr);
    flags_release(&result);
    return rv;
}

/* --- flags without an effect --- */

static int read_boolean(const char *name, struct slice text, bool *ret, struct err *reterr)
{
    struct arena memory = {0};
    const struct flag f = {.type = FLAG_BOOL, .target = ret};
    const int rv = set_flag(f, name, arena_strdup(&memory, text), &memory, reterr);
    arena_clear(&memory);
    return rv;
}

/* A gate that the table lacks counts as on, because Kubernetes removes the gates of stable features. */
static int check_gates(const struct kube_flag *given, struct err *reterr)
{
    for (struct slice rest = slice_str(given->value); rest.size > 0;) {
        struct slice value = slice_cut(&rest, ',');
        struct slice gate = slice_trim(slice_cut(&value, '='));
        if (slice_has_prefix(gate, SLICE("kube:")))
            gate = slice_from(gate, strlen("kube:"));

        bool wanted = false;
        if (read_boolean(given->name, slice_trim(value), &wanted, NULL) != 0)
            return err_set(reterr, ERR_BAD_REQUEST, "--%s: %.*s needs =true or =false", given->name, SLICE_ARGS(gate));

        const bool is_on = !flag_table_field("feature-gates", gate, &(struct flag_row){0});
        if (wanted != is_on || slice_is(gate, "AllBeta")) /* some beta gates are on, and some are off */
            return err_set(reterr, ERR_BAD_REQUEST, "--%s: %.*s cannot be turned %s: %.*s", given->name,
                           SLICE_ARGS(gate), wanted ? "on" : "off", SLICE_ARGS(given->row.reason));
    }
    return 0;
}

int kube_flag_check(const struct kube_flag *given, struct err *reterr)
{
    const struct flag_row *row = &given->row;
    if (row->support == SUPPORT_FULL)
        return 0;
    if (slice_is(row->form, "gates"))
        return check_gates(given, reterr);

    struct slice value = slice_str(given->value);
    if (row->is_boolean) {
        bool is_true = false;
        if (read_boolean(given->name, value, &is_true, reterr) != 0)
            return ERR_BAD_REQUEST;
        value = slice_str(is_true ? "true" : "false");
    }

    if (row->values.size > 0 && !flag_row_lists(row, value))
        return err_set(reterr, ERR_BAD_REQUEST, "--%s can only be %.*s: %.*s", given->name, SLICE_ARGS(row->values),
                       SLICE_ARGS(row->reason));
    if (row->values.size == 0 && row->support == SUPPORT_ABSENT && value.size > 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--%s: %.*s; remove the flag", given->name, SLICE_ARGS(row->reason));
    return 0;
}

/* --- values in another form; each function returns NULL for an invalid one --- */

struct conversion {
    struct arena *memory;
    const char *value;
    const char *current;          /* our flag's value */
    struct slice default_address; /* only of a listener that can be disabled */
};

static const char *address_of(const struct conversion *c)
{
    return slice_str(c->current).size > 0 ? c->current : arena_strdup(c->memory, c->default_address);
}

static const char *from_host(const struct conversion *c)
{
    struct ip host;
    const char *port = strrchr(address_of(c), ':');
    if (port == NULL || !ip_read(slice_str(c->value), &host))
        return NULL;
    if (c->current != NULL && c->current[0] == '\0') /* it stays disabled */
        return "";
    return arena_printf(c->memory, ip_family(&host) == IP_V6 ? "[%s]%s" : "%s%s", c->value, port);
}

static const char *from_port(const struct conversion *c)
{
    const char *address = address_of(c), *colon = strrchr(address, ':');
    const int64_t port = decimal_parse(slice_str(c->value), UINT16_MAX);
    if (colon == NULL || port < 0)
        return NULL;
    if (port == 0 && c->default_address.size > 0)
        return "";
    return arena_printf(c->memory, "%.*s:%d", (int)(colon - address), address, (int)port);
}

static const char *from_address(const struct conversion *c)
{
    return ip_read(slice_str(c->value), &(struct ip){0}) ? from_host(c) : c->value;
}

static const char *from_urls(const struct conversion *c)
{
    const char *all = "";
    for (struct slice rest = slice_str(c->value); rest.size > 0;) {
        struct slice url = slice_cut(&rest, ',');
        if (slice_has_prefix(url, SLICE("http://")) || slice_has_prefix(url, SLICE("https://")))
            url = slice_from(url, slice_find(url, '/') + 2);

        const struct slice address = slice_cut(&url, '/');
        all = arena_printf(c->memory, "%s%s%.*s", all, all[0] == '\0' ? "" : ",", SLICE_ARGS(address));
    }
    return all[0] == '\0' ? NULL : all;
}

static const char *from_verbosity(const struct conversion *c)
{
    const int64_t level = decimal_parse(slice_str(c->value), INT32_MAX);
    if (level < 0)
        return NULL;
    return level >= DEBUG_VERBOSITY ? "debug" : "info";
}

static const struct form {
    const char *name, *wanted;
    const char *(*convert)(const struct conversion *c);
} forms[] = {
    {"host", "an IP address", from_host},      {"port", "a port", from_port},
    {"address", "HOST:PORT", from_address},    {"urls", "a list of URLs", from_urls},
    {"verbosity", "a number", from_verbosity},
};

static int translate(struct kube_flags *k, const struct kube_flag *given, const struct flag *ours, struct err *reterr)
{
    ASSERT(ours != NULL);
    const char *value = given->value;

    for (const struct form *f = forms; f < forms + ARRAY_LEN(forms); f++) {
        if (!slice_is(given->row.form, f->name))
            continue;

        ASSERT(ours->type == FLAG_TEXT);
        value = f->convert(&(struct conversion){&k->memory, value, *(const char **)ours->target, given->row.values});
        if (value == NULL)
            return err_set(reterr, ERR_BAD_REQUEST, "flag --%s is \"%s\", but must be %s", given->name, given->value,
                           f->wanted);
    }
    return set_flag(*ours, given->name, value, &k->memory, reterr);
}

/* --- the command line --- */

struct sorting {
    struct kube_flags *k;
    const struct flag *flags;
    char **own; /* the words for flags_parse */
    int own_count;
};

static bool is_own(const struct flag_row *row) { return slice_equal(row->ours, row->flag) && row->form.size == 0; }

static int refuse_unknown(const char *program, const char *word, struct slice name, struct err *reterr)
{
    const char *owner = flag_table_owner(name);
    if (owner != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "unknown flag %s: it is a flag of %s", word, owner);
    return err_set(reterr, ERR_BAD_REQUEST, "unknown flag %s: %s does not list it either; see --help", word, program);
}

/* `next` is NULL after the last word. Returns how many words the flag has, or an error. */
static int sort_flag(struct sorting *s, char *word, char *next, struct err *reterr)
{
    struct slice value = slice_str(word + (word[1] == '-' ? 2 : 1));
    const struct slice name = slice_cut(&value, '=');
    const struct flag *own = find_own(s->flags, name);
    struct flag_row row = {0};
    const bool is_listed = flag_table_flag(s->k->program, name, &row);
    if (own == NULL && !is_listed)
        return refuse_unknown(s->k->program, word, name, reterr);

    const bool is_boolean = own != NULL ? own->type == FLAG_BOOL : row.is_boolean;
    const bool takes_next = value.data == NULL && !is_boolean;
    if (!is_listed || is_own(&row)) {
        s->own[s->own_count++] = word;
        if (takes_next && next != NULL)
            s->own[s->own_count++] = next;
    } else if (takes_next && next == NULL) {
        return err_set(reterr, ERR_BAD_REQUEST, "flag %s needs a value after it", word);
    }

    if (value.data == NULL)
        value = slice_str(is_boolean ? "true" : next);
    if (is_listed)
        s->k->all[s->k->count++] = (struct kube_flag){arena_strdup(&s->k->memory, name), value.data, row};
    return 1 + takes_next;
}

static int sort_words(struct sorting *s, int argc, char **argv, struct err *reterr)
{
    bool has_flags = s->k->program != NULL;
    for (int i = 1; i < argc;) {
        has_flags &= strcmp(argv[i], "--") != 0;
        if (!has_flags || argv[i][0] != '-' || argv[i][1] == '\0' || strcmp(argv[i], "-h") == 0) {
            s->own[s->own_count++] = argv[i++];
            continue;
        }

        const int count = sort_flag(s, argv[i], i + 1 < argc ? argv[i + 1] : NULL, reterr);
        if (count < 0)
            return count;
        i += count;
    }
    return 0;
}

int kube_flags_parse(struct kube_flags *k, const struct flag *flags, int argc, char **argv,
                     char *(*lookup)(const char *name), struct flags_result *ret, struct err *reterr)
{
    const size_t words_max = (size_t)argc + 1;
    struct sorting s = {k, flags, arena_alloc(&k->memory, words_max * sizeof *s.own), 1};
    k->all = arena_alloc(&k->memory, words_max * sizeof *k->all);
    k->count = 0;

    struct flags_result result = {0};
    int rv = sort_words(&s, argc, argv, reterr);
    if (rv == 0)
        rv = flags_parse(flags, s.own_count, s.own, lookup, &result, reterr);

    for (const struct kube_flag *given = k->all; rv == 0 && given < k->all + k->count; given++) {
        if (given->row.support != SUPPORT_FULL)
            rv = kube_flag_check(given, reterr);
        else if (!is_own(&given->row))
            rv = translate(k, given, find_own(flags, given->row.ours), reterr);
    }

    if (rv == 0)
        *ret = result;
    else
        flags_release(&result);
    return rv;
}

void kube_flags_release(struct kube_flags *k)
{
    arena_clear(&k->memory);
    k->count = 0;
}

const char *kube_flags_joined(struct kube_flags *k, const char *name)
{
    const char *all = NULL;
    for (const struct kube_flag *given = k->all; given < k->all + k->count; given++)
        if (strcmp(given->name, name) == 0 && given->value[0] != '\0')
            all = all == NULL ? given->value : arena_printf(&k->memory, "%s,%s", all, given->value);
    return all;
}

void kube_flags_warn(const struct kube_flags *k, struct log *log)
{
    for (const struct kube_flag *given = k->all; given < k->all + k->count; given++)
        if (given->row.reason.size > 0)
            log_warn(log,
                     given->row.support == SUPPORT_FULL ? "a flag differs from Kubernetes" : "a flag has no effect",
                     "flag=--%s why=\"%.*s\"", given->name, SLICE_ARGS(given->row.reason));
}
