/* rsctl's command line: its flags and whose they are, and the keys and ranges that they mean. Pure, but for the words of complaint. */
#include "common/base.h"

#include "tools/rsctl/rsctl.h"

#include "common/process/flags.h"
#include "common/mem.h"

#include <errno.h>
#include <stdlib.h>

void rsctl_flag_table(struct rsctl_flags *f, struct flag out[RSCTL_FLAGS_MAX])
{
    const struct flag table[] = {
        {"endpoints", FLAG_TEXT, &f->endpoints, "client addresses of the members, as HOST:PORT,…", 0, "RSCTL_ENDPOINTS"},
        {"cacert", FLAG_TEXT, &f->ca, "CA certificate of the members", 0, "RSCTL_CACERT"},
        {"cert", FLAG_TEXT, &f->cert, "client certificate", 0, "RSCTL_CERT"},
        {"key", FLAG_TEXT, &f->key, "private key of --cert", 0, "RSCTL_KEY"},
        {"user", FLAG_TEXT, &f->user, "NAME[:PASSWORD] to log in with if authentication is enabled; default: the user in the certificate", 0, "RSCTL_USER"},
        {"command-timeout", FLAG_MS, &f->timeout_ms, "timeout of one request, including failover", 0, NULL},
        {"dial-timeout", FLAG_MS, &f->dial_timeout_ms, "timeout of one attempt to connect; default: 800ms, and more after each failed round", 0, NULL},
        {"write-out", FLAG_TEXT, &f->write_out, "output format; the default is simple, or lines for watch on a terminal", 'w', NULL},
        {"hex", FLAG_BOOL, &f->hex, "print bytes as \\x.., and IDs in hexadecimal with -w fields and member -w json", 0, NULL},
        {"kind", FLAG_TEXT, &f->kind, "select Kubernetes objects of this kind (plural, singular, short name or PLURAL.GROUP) instead of a KEY: one by NAME, or all", 'k', NULL},
        {"namespace", FLAG_TEXT, &f->object_namespace, "with --kind: namespace of the objects; default: default", 'n', NULL},
        {"all-namespaces", FLAG_BOOL, &f->all_namespaces, "with --kind: select objects in all namespaces", 'A', NULL},
        {"pretty", FLAG_BOOL, &f->pretty, "indent JSON values; this is the default on a terminal", 0, NULL},
        {"prefix", FLAG_BOOL, &f->prefix, "select all keys that begin with KEY", 0, NULL},
        {"from-key", FLAG_BOOL, &f->from_key, "select all keys greater than or equal to KEY", 0, NULL},
        {"stream", FLAG_BOOL, &f->stream, "get: accepted for scripts of etcdctl; long responses always arrive in parts", 0, NULL},
        {"keys-only", FLAG_BOOL, &f->keys_only, "get: print only the keys", 0, NULL},
        {"count-only", FLAG_BOOL, &f->count_only, "get: print only the number of keys", 0, NULL},
        {"print-value-only", FLAG_BOOL, &f->value_only, "get: print only the values", 0, NULL},
        {"limit", FLAG_INT, &f->limit, "get: maximum number of keys", 0, NULL},
        {"order", FLAG_TEXT, &f->order, "get: sort order, ASCEND or DESCEND", 0, NULL},
        {"sort-by", FLAG_TEXT, &f->sort_by, "get: sort by KEY, VERSION, CREATE, MODIFY or VALUE", 0, NULL},
        {"rev", FLAG_INT, &f->rev, "get, tree: read at this revision; watch: start at this revision", 0, NULL},
        {"at", FLAG_TEXT, &f->at, "get, tree, snapshot restore: use the state at this time, such as 10m, 14:05, 2026-03-01 or 2026-03-01T14:05:00Z, or at this revision", 0, NULL},
        {"since", FLAG_TEXT, &f->since, "history: only versions after this time or revision", 0, NULL},
        {"until", FLAG_TEXT, &f->until, "history: only versions up to this time or revision", 0, NULL},
        {"archive", FLAG_TEXT, &f->archive, "directory of the archive, for what the store has compacted; without --endpoints, only the archive is read", 0, "RSCTL_ARCHIVE"},
        {"backup-key", FLAG_TEXT, &f->backup_key, "key of --archive: the backup key, or a file that contains it", 0, "RSCTL_BACKUP_KEY"},
        {"samples", FLAG_INT, &f->samples, "archive verify: also compare all keys with the store's at so many random revisions", 0, NULL},
        {"consistency", FLAG_TEXT, &f->consistency, "get, tree, member list: l (linearizable) or s (serializable)", 0, NULL},
        {"min-mod-rev", FLAG_INT, &f->min_mod, "get: minimum modification revision", 0, NULL},
        {"max-mod-rev", FLAG_INT, &f->max_mod, "get: maximum modification revision", 0, NULL},
        {"min-create-rev", FLAG_INT, &f->min_create, "get: minimum creation revision", 0, NULL},
        {"max-create-rev", FLAG_INT, &f->max_create, "get: maximum creation revision", 0, NULL},
        {"prev-kv", FLAG_BOOL, &f->prev_kv, "put, del, watch: also print the previous key and value", 0, NULL},
        {"ignore-value", FLAG_BOOL, &f->ignore_value, "put: keep the current value", 0, NULL},
        {"ignore-lease", FLAG_BOOL, &f->ignore_lease, "put: keep the current lease", 0, NULL},
        {"lease", FLAG_TEXT, &f->lease_text, "put: attach the key to this lease (hexadecimal)", 0, NULL},
        {"keys", FLAG_BOOL, &f->keys, "lease timetolive: show the attached keys", 0, NULL},
        {"once", FLAG_BOOL, &f->once, "lease keep-alive: renew once and exit; top: print one view and exit", 0, NULL},
        {"ttl", FLAG_INT, &f->ttl, "lock, elect: seconds after which the lock or leadership expires if this process stops renewing it", 0, NULL},
        {"listen", FLAG_BOOL, &f->listen, "elect: print the leader whenever it changes", 'l', NULL},
        {"load", FLAG_TEXT, &f->load, "check perf: s, m, l or xl, for 50, 200, 500 or 1000 clients and 150, 1000, 8000 or 15000 puts per second", 0, NULL},
        {"check:prefix", FLAG_TEXT, &f->check_prefix, "check perf: prefix for the check's keys, which must be unused", 0, NULL},
        {"duration", FLAG_MS, &f->duration_ms, "check perf: duration of the check, from 1s to 10m", 0, NULL},
        {"auto-compact", FLAG_BOOL, &f->auto_compact, "check perf: compact the history afterwards", 0, NULL},
        {"interval", FLAG_MS, &f->interval_ms, "top: time between updates", 0, NULL},
        {"cluster", FLAG_BOOL, &f->cluster, "endpoint, alarm, defrag: use all members of the cluster, not only those in --endpoints", 0, NULL},
        {"peer-urls", FLAG_TEXT, &f->peer_urls, "member add, update: HOST:PORT for other members", 0, NULL},
        {"client-urls", FLAG_TEXT, &f->client_urls, "member add, update: HOST:PORT for clients", 0, NULL},
        {"learner", FLAG_BOOL, &f->learner, "member add: keep the member a learner until it is promoted manually", 0, NULL},
        {"force", FLAG_BOOL, &f->force, "member remove: remove it even if too few responding voters remain for a quorum; put: store a value below /registry unchecked", 0, NULL},
        {"range", FLAG_BOOL, &f->range, "del: delete from KEY up to END without a warning", 0, NULL},
        {"interactive", FLAG_BOOL, &f->interactive, "txn: prompt for input on a terminal", 'i', NULL},
        {"depth", FLAG_INT, &f->depth, "tree: number of levels to show; 0 shows all", 0, NULL},
        {"data-dir", FLAG_TEXT, &f->data_dir, "snapshot restore: data directory to create; import: parent of the members' data directories; recover: the surviving data directory", 0, NULL},
        {"cluster-id", FLAG_TEXT, &f->cluster_id, "snapshot restore, recover: ID of the new cluster, 32 hexadecimal digits", 0, NULL},
        {"member-id", FLAG_TEXT, &f->member_id, "snapshot restore: ID of the member to restore, 16 hexadecimal digits", 0, NULL},
        {"members", FLAG_TEXT, &f->members, "snapshot restore, import: peer addresses of the new cluster's members, as ID=HOST:PORT,…", 0, NULL},
        {"clients", FLAG_TEXT, &f->clients, "snapshot restore, import: client addresses of the new cluster's members, as ID=HOST:PORT,…", 0, NULL},
        {"bump-revision", FLAG_INT, &f->bump_revision, "snapshot restore, recover: increase the revision by this amount", 0, NULL},
        {"mark-compacted", FLAG_BOOL, &f->mark_compacted, "snapshot restore, recover: mark all earlier revisions as compacted", 0, NULL},
        {"kubernetes", FLAG_BOOL, &f->kubernetes, "import, snapshot status, verify, restore: the data is from a kube-apiserver's etcd; convert its objects to keelson's storage format", 0, NULL},
        {"encryption-config", FLAG_TEXT, &f->encryption_config, "import, snapshot: the EncryptionConfiguration of the kube-apiserver, to check its encrypted values; put: that of this cluster, by default $RSCTL_ENCRYPTION_CONFIG", 0, NULL},
        {"skip-hash-check", FLAG_BOOL, &f->skip_hash_check, "snapshot status, verify, restore: accept an etcd file without a checksum, such as a copy of member/snap/db", 0, NULL},
        {"dry-run", FLAG_BOOL, &f->dry_run, "recover: only print what the data directory holds", 0, NULL},
        {"progress-notify", FLAG_BOOL, &f->progress_notify, "watch: print the current revision periodically while there are no events", 0, NULL},
        {"physical", FLAG_BOOL, &f->physical, "compact: accepted and ignored; memory is always freed in the background", 0, NULL},
        {0},
    };
    _Static_assert(ARRAY_LEN(table) <= RSCTL_FLAGS_MAX, "the table fits");
    memcpy(out, table, sizeof table);
}

bool rsctl_has_word(const char *words, const char *name)
{
    for (struct slice rest = slice_str(words); rest.size > 0;)
        if (slice_is(slice_cut(&rest, ' '), name))
            return true;
    return false;
}

bool rsctl_flag_applies(const struct rsctl_verb *verb, const char *name)
{
    return rsctl_has_word("endpoints cacert cert key user command-timeout dial-timeout write-out hex", name) || (strcmp(verb->flags, "*") == 0 && strchr(name, ':') == NULL) ||
           rsctl_has_word(verb->flags, name);
}

/* "check:prefix" in the table is check's own --prefix. */
const char *rsctl_flag_name(const struct flag *f)
{
    const char *colon = strchr(f->name, ':');
    return colon == NULL ? f->name : colon + 1;
}

/* The rows of `all` that the verb takes. */
void rsctl_flags_of(const struct rsctl_verb *verb, const struct flag *all, struct flag out[RSCTL_FLAGS_MAX])
{
    size_t n = 0;
    for (const struct flag *f = all; f->name != NULL; f++) {
        if (!rsctl_flag_applies(verb, f->name))
            continue;
        out[n] = *f;
        out[n++].name = rsctl_flag_name(f);
    }
    out[n] = (struct flag){0};
}

int rsctl_read_lease(struct rsctl_flags *f)
{
    if (f->lease_text == NULL || rsctl_lease_id(f->lease_text, &f->lease))
        return RSCTL_OK;
    return rsctl_usage("--lease is \"%s\", but must be a lease ID in hexadecimal", f->lease_text);
}

/* The flag that a word names, by its name or its letter; NULL: none. */
static const struct flag *flag_of(const struct flag *all, const char *word)
{
    if (word[0] != '-')
        return NULL;
    struct slice rest = slice_str(word + (word[1] == '-' ? 2 : 1)), name = slice_cut(&rest, '=');
    for (const struct flag *f = all; f->name != NULL; f++)
        if (slice_is(name, rsctl_flag_name(f)) || (name.size == 1 && name.data[0] == f->letter))
            return f;
    return NULL;
}

/* Does the value of this flag stand in the next word? */
static bool takes_next(const struct flag *all, const char *word)
{
    const struct flag *f = flag_of(all, word);
    return f != NULL && f->type != FLAG_BOOL && strchr(word, '=') == NULL;
}

/* The flag of a word such as -wjson; NULL: the word has another form. */
static const struct flag *joined_flag(const struct flag *all, const char *word)
{
    if (word[0] != '-' || flag_of(all, word) != NULL)
        return NULL;
    const struct flag *f = flag_of(all, (const char[]){'-', word[1], '\0'});
    return f != NULL && f->type != FLAG_BOOL ? f : NULL;
}

/* As flags_parse by `own`, but a value may be joined to its flag's letter. */
static int parse_words(const struct flag *own, const struct flag *all, int argc, char **argv, char *(*lookup)(const char *name),
                       struct flags_result *ret, struct err *reterr)
{
    struct arena a = {0};
    char **words = arena_alloc(&a, (size_t)argc * 2 * sizeof words[0]);
    bool ended = false, is_value = true; /* argv[0] is no flag either */
    int n = 0;
    for (int i = 0; i < argc; i++) {
        const struct flag *joined = ended || is_value ? NULL : joined_flag(all, argv[i]);
        if (joined != NULL)
            words[n++] = arena_printf(&a, "-%c", joined->letter);
        words[n++] = argv[i] + (joined != NULL ? 2 : 0);
        ended |= !is_value && strcmp(argv[i], "--") == 0;
        is_value = !is_value && takes_next(own, argv[i]);
    }
    int code = flags_parse(own, n, words, lookup, ret, reterr);
    arena_clear(&a);
    return code;
}

size_t rsctl_trailing_count(const struct flag *all, int argc, char **argv)
{
    for (int i = 1; i < argc; i += 1 + takes_next(all, argv[i]))
        if (strcmp(argv[i], "--") == 0)
            return (size_t)(argc - i - 1);
    return 0;
}

const char *rsctl_foreign_flag(const char *names, int argc, char **argv)
{
    struct rsctl_flags unused;
    struct flag all[RSCTL_FLAGS_MAX];
    rsctl_flag_table(&unused, all);
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i += 1 + takes_next(all, argv[i])) {
        const struct flag *joined = joined_flag(all, argv[i]), *f = joined != NULL ? joined : flag_of(all, argv[i]);
        if (f != NULL && !rsctl_has_word(names, f->name))
            return argv[i];
    }
    return NULL;
}

int rsctl_parse_flags(struct rsctl_flags *f, int argc, char **argv, const char ***ret_arguments, size_t *ret_count)
{
    struct flag flags[RSCTL_FLAGS_MAX];
    struct flags_result parsed;
    struct err err;
    rsctl_flag_table(f, flags);
    if (parse_words(flags, flags, argc, argv, NULL, &parsed, &err) != 0)
        return rsctl_usage("%s", err.message);
    *ret_arguments = parsed.arguments;
    *ret_count = parsed.argument_count;
    return rsctl_read_lease(f);
}

/* Where the `nth` (from 0) word that is no flag stands, by the flags of a table; argc: there is none. */
int rsctl_find_word(const struct flag *all, int argc, char **argv, size_t nth)
{
    bool flags = true;
    for (int i = 1; i < argc; i++) {
        if (flags && strcmp(argv[i], "--") == 0)
            flags = false;
        else if (flags && argv[i][0] == '-' && argv[i][1] != '\0')
            i += takes_next(all, argv[i]);
        else if (nth-- == 0)
            return i;
    }
    return argc;
}

/* Flags are those of the verb alone. What follows its own words is not looked into: "--" is put before it. */
int rsctl_parse_command(const struct rsctl_verb *verb, const struct flag *all, int argc, char **argv, struct flags_result *ret)
{
    struct flag own[RSCTL_FLAGS_MAX];
    struct err err;
    char end[] = "--", **words = mem_zalloc((size_t)(argc + 2) * sizeof words[0]);
    rsctl_flags_of(verb, all, own);
    int cut = verb->own_words > 0 ? rsctl_find_word(own, argc, argv, verb->own_words) : argc, n = 0;
    bool ended = false;
    for (int i = 0; i < argc; i++) {
        if (i == cut && !ended)
            words[n++] = end;
        words[n++] = argv[i];
        ended |= strcmp(argv[i], end) == 0;
    }
    int code = parse_words(own, all, n, words, getenv, ret, &err);
    mem_free(words);
    if (code == 0)
        return RSCTL_OK;
    return rsctl_usage("%s: %.*s; \"rsctl help %s\" lists its flags", verb->name, (int)strcspn(err.message, ";"), err.message, verb->name);
}

/* --- keys --- */

/* The first key after all that begin with `prefix`; "\0" (no end) when there is none. */
static struct slice prefix_end(struct slice prefix, struct buf *scratch)
{
    buf_reset(scratch);
    buf_append_slice(scratch, prefix);
    while (scratch->size > 0 && (uint8_t)scratch->data[scratch->size - 1] == 0xff)
        scratch->size--;
    if (scratch->size == 0)
        buf_append(scratch, "\0", 1);
    else
        scratch->data[scratch->size - 1]++;
    return buf_slice(scratch);
}

int rsctl_span(const struct rsctl_flags *f, const char *const *arguments, size_t n, struct buf *scratch, struct kv_span *ret)
{
    const struct slice bytes[] = {slice_str(n > 0 ? arguments[0] : ""), slice_str(n > 1 ? arguments[1] : "")};
    return rsctl_span_of(f, bytes, n, scratch, ret);
}

int rsctl_span_of(const struct rsctl_flags *f, const struct slice arguments[2], size_t n, struct buf *scratch, struct kv_span *ret)
{
    bool all = f->prefix || f->from_key;
    if (n < 1 || n > 2)
        return rsctl_usage("expected a KEY and an optional END, got %zu arguments", n);
    if (f->prefix && f->from_key)
        return rsctl_usage("--prefix and --from-key are mutually exclusive");
    if (n == 2 && all)
        return rsctl_usage("END cannot be combined with --prefix or --from-key");
    struct slice key = arguments[0];
    if (key.size == 0 && !all)
        return rsctl_usage("the KEY is empty: add --prefix or --from-key to select all keys");
    *ret = (struct kv_span){.key = key.size == 0 ? slice_of("\0", 1) : key};
    if (n == 2)
        ret->end = arguments[1];
    else if (f->from_key || (f->prefix && key.size == 0))
        ret->end = slice_of("\0", 1);
    else if (f->prefix)
        ret->end = prefix_end(key, scratch);
    return RSCTL_OK;
}

static int parse_order(const struct rsctl_flags *f, struct kv_range *ret)
{
    static const char *const targets[] = {"KEY", "VERSION", "CREATE", "MODIFY", "VALUE"};
    if (f->order != NULL && strcasecmp(f->order, "ASCEND") == 0)
        ret->order = KV_ORDER_ASCEND;
    else if (f->order != NULL && strcasecmp(f->order, "DESCEND") == 0)
        ret->order = KV_ORDER_DESCEND;
    else if (f->order != NULL && f->order[0] != '\0')
        return rsctl_usage("--order is \"%s\", but must be ASCEND or DESCEND", f->order);
    if (f->sort_by == NULL || f->sort_by[0] == '\0')
        return RSCTL_OK;
    for (size_t i = 0; i < ARRAY_LEN(targets); i++) {
        if (strcasecmp(f->sort_by, targets[i]) != 0)
            continue;
        ret->sort = (enum kv_sort_target)i;
        if (ret->order == KV_ORDER_NONE)
            ret->order = KV_ORDER_ASCEND;
        return RSCTL_OK;
    }
    return rsctl_usage("--sort-by is \"%s\", but must be KEY, VERSION, CREATE, MODIFY or VALUE", f->sort_by);
}

int rsctl_serializable(const struct rsctl_flags *f, bool *ret)
{
    const char *text = f->consistency != NULL ? f->consistency : "l"; /* lines of a transaction have none */
    *ret = strcmp(text, "s") == 0;
    if (!*ret && strcmp(text, "l") != 0)
        return rsctl_usage("--consistency is \"%s\", but must be l or s", text);
    return RSCTL_OK;
}

int rsctl_range(const struct rsctl_flags *f, struct kv_span span, struct kv_range *ret)
{
    *ret = (struct kv_range){
        .span = span, .limit = f->limit, .revision = f->rev, .keys_only = f->keys_only, .count_only = f->count_only,
        .min_mod_revision = f->min_mod, .max_mod_revision = f->max_mod,
        .min_create_revision = f->min_create, .max_create_revision = f->max_create,
    };
    int code = rsctl_serializable(f, &ret->serializable);
    if (code != RSCTL_OK)
        return code;
    if (f->keys_only && f->count_only)
        return rsctl_usage("--keys-only and --count-only are mutually exclusive");
    return parse_order(f, ret);
}

bool rsctl_number(const char *text, int64_t *ret)
{
    char *end;
    errno = 0;
    long long v = strtoll(text, &end, 10);
    if (errno != 0 || *text == '\0' || *end != '\0' || *text == ' ' || *text == '+')
        return false;
    *ret = v;
    return true;
}

bool rsctl_lease_id(const char *text, int64_t *ret)
{
    char *end;
    errno = 0;
    unsigned long long id = strtoull(text, &end, 16);
    if (errno != 0 || strspn(text, "0123456789abcdefABCDEF") != strlen(text) || *text == '\0' || id == 0 || id > INT64_MAX)
        return false;
    *ret = (int64_t)id;
    return true;
}
