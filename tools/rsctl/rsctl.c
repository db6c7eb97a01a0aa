/* rsctl: a client of raftstore for people and scripts, in the manner of etcdctl. */
#include "common/base.h"

#include "tools/rsctl/rsctl.h"

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "common/process/version.h"
#include "tools/rsctl/rsctl_past.h"
#include "tools/rsctl/rsctl_words.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int run_version(struct rsctl *r)
{
    if (r->argument_count > 0)
        return rsctl_usage("version takes no arguments, got \"%s\"", r->arguments[0]);
    if (r->format == RSCTL_JSON)
        buf_printf(&r->out, "{\"rsctlVersion\":\"%s\",\"apiVersion\":\"%s\"}\n", keelson_version, RSCTL_API_VERSION);
    else
        buf_printf(&r->out, "rsctl version: %s\nAPI version: %s\n", keelson_version, RSCTL_API_VERSION);
    return RSCTL_OK;
}

static int run_shell(struct rsctl *r);

const struct rsctl_verb rsctl_verbs[] = {
    {"get", "KEY [END]", "get keys and their values", rsctl_get,
     "kind namespace all-namespaces pretty prefix from-key keys-only count-only print-value-only limit order sort-by rev consistency min-mod-rev max-mod-rev "
     "min-create-rev max-create-rev stream at archive backup-key",
     "  rsctl get greeting\n  rsctl get --prefix --keys-only /registry/pods/\n  rsctl get greeting --rev 7 -w json\n"
     "  rsctl get -k pods -n default web-0\n  rsctl get -k deploy web --at 14:05\n  rsctl get -k deployments --all-namespaces --keys-only\n", "simple json fields table", 0},
    {"put", "KEY [VALUE]", "set a key; without VALUE, the value is read from standard input", rsctl_put,
     "prev-kv ignore-value ignore-lease lease force encryption-config", "  rsctl put greeting hello\n  rsctl put big <file\n", "simple json fields", 0},
    {"del", "KEY [END]", "delete keys", rsctl_del, "kind namespace prefix from-key prev-kv range", "  rsctl del greeting\n  rsctl del --prefix old/\n  rsctl del -k leases -n kube-node-lease n1\n", "simple json fields", 0},
    {"txn", "", "run a transaction from standard input: comparisons, then the operations on success and on failure", rsctl_txn, "interactive",
     "  printf 'version(\"lock\") = \"0\"\\n\\nput lock me\\n\\nget lock\\n\\n' | rsctl txn\n", "simple json fields", 0},
    {"watch", "KEY [END] [-- CMD…]", "print changes as they happen, and run CMD for each", rsctl_watch, "kind namespace all-namespaces pretty prefix from-key rev prev-kv progress-notify print-value-only",
     "  rsctl watch --prefix /registry/pods/ -w lines\n  rsctl watch -k pods --all-namespaces\n  rsctl watch greeting --rev 7 -w json\n", "simple json fields lines", 0},
    {"compact", "REVISION", "discard the history before a revision", rsctl_compact, "physical", "  rsctl compact 1000\n", "simple json", 0},
    {"compaction", "REVISION", "alias of compact", rsctl_compact, "physical", "  rsctl compaction 1000\n", "simple json", 0},
    {"endpoint", "status|health|hashkv", "show the status, health or hash of each member in --endpoints", rsctl_endpoint, "cluster", "  rsctl endpoint status --cluster -w table\n", "simple json fields table", 0},
    {"member", "list|add NAME|promote ID|remove ID|update ID", "list or change the members of the cluster", rsctl_member,
     "consistency peer-urls client-urls learner force", "  rsctl member list\n  rsctl member add m4 --peer-urls 10.0.0.4:2380\n", "simple json fields table", 0},
    {"alarm", "list|disarm", "show the alarms of each member in --endpoints; disarm fails while one lasts", rsctl_alarm, "cluster", "  rsctl alarm list --cluster\n", "simple json fields", 0},
    {"defrag", "", "only check that the members respond, for scripts of etcdctl: the store needs no defragmentation", rsctl_defrag, "cluster", "  rsctl defrag --cluster\n", "simple", 0},
    {"move-leader", "ID", "transfer leadership to another voter", rsctl_move_leader, "", "  rsctl move-leader 00000000000000a2\n", "simple json", 0},
    {"lease", "grant TTL|revoke ID|timetolive ID|keep-alive ID|list", "manage leases, whose keys are deleted unless the lease is renewed", rsctl_lease, "keys once",
     "  rsctl lease grant 60\n  rsctl lease timetolive 32695410dcc0ca06 --keys\n", "simple json fields", 0},
    {"lock", "NAME [CMD…]", "hold a lock while CMD runs, or until interrupted", rsctl_lock, "ttl",
     "  rsctl lock jobs/nightly ./nightly.sh --all\n  rsctl lock jobs/nightly --ttl 30\n", "simple json fields table", 2},
    {"elect", "NAME PROPOSAL", "campaign in an election and lead until interrupted, or observe the leader", rsctl_elect, "ttl listen",
     "  rsctl elect region/eu host-7\n  rsctl elect region/eu --listen\n", "simple json fields table", 0},
    {"check", "perf", "benchmark writes for a minute with the load of a small, medium or large cluster, and report pass or fail", rsctl_check,
     "load check:prefix duration auto-compact", "  rsctl check perf\n  rsctl check perf --load m --duration 30s --auto-compact\n", "simple json", 0},
    {"top", "", "show a live view of the members with their roles, lag and latency", rsctl_top, "interval once",
     "  rsctl top\n  rsctl top --once -w json\n", "simple json", 0},
    {"snapshot", "save FILE|status FILE|verify FILE|survey FILE|restore FILE", "save the store to a file, inspect such a file, or restore a new cluster from it", rsctl_snapshot,
     "data-dir cluster-id member-id members clients bump-revision mark-compacted skip-hash-check kubernetes encryption-config at archive backup-key",
     "  rsctl snapshot save backup\n  rsctl snapshot status backup -w table\n", "simple json fields table", 0},
    {"import", "", "copy a running etcd, with revisions and leases, into the data directories of a new cluster", rsctl_import,
     "data-dir members clients kubernetes encryption-config",
     "  rsctl import --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert client.crt --key client.key --data-dir new \\\n"
     "      --members 00000000000000b1=10.0.0.1:2480 --clients 00000000000000b1=10.0.0.1:2479\n", "simple json", 0},
    {"export", "FILE", "save the store to a file that etcd can restore", rsctl_export, "", "  rsctl export to-etcd.db\n", "simple json", 0},
    {"recover", "", "create a new cluster from one member's data directory, after quorum is permanently lost", rsctl_recover,
     "data-dir cluster-id bump-revision mark-compacted dry-run",
     "  rsctl recover --data-dir /var/lib/m1 --dry-run\n  rsctl recover --data-dir /var/lib/m1\n", "simple json", 0},
    {"tree", "[PREFIX]", "show the keys under /registry or PREFIX as a tree, with counts and sizes", rsctl_tree, "depth consistency rev at archive backup-key",
     "  rsctl tree\n  rsctl tree /registry/pods --depth 2\n", "simple json", 0},
    {"diff", "FROM TO [PREFIX]", "show the keys added (+), removed (-) and changed (~) between two revisions or times", rsctl_diff, "archive backup-key",
     "  rsctl diff 1200 1300\n  rsctl diff 1200 1300 /registry/deployments -w json\n  rsctl diff 1h 0s /registry/services\n", "simple json", 0},
    {"history", "KEY", "show each version of a key that the archive or the store has, and what changed", rsctl_history, "kind namespace since until archive backup-key",
     "  rsctl history /registry/pods/default/web-0\n  rsctl history -k deploy web\n", "simple json", 0},
    {"archive", "status|verify", "show which times the archive can restore; verify also reads every file, and fails at damage or a gap", rsctl_archive,
     "archive backup-key samples", "  rsctl archive status\n  rsctl archive verify --archive ./shipped --backup-key backup.key\n", "simple", 0},
    {"shell", "", "run commands from standard input, one per line, over one connection", run_shell, "*", "  echo put a 1 | rsctl shell\n", "simple json fields table", 0},
    {"completion", "bash|zsh", "print a shell completion script", rsctl_completion, "", "  . <(rsctl completion bash)\n", "simple", 0},
    {"version", "", "print the version of rsctl and of its protocol", run_version, "", "  rsctl version\n", "simple json", 0},
    {0},
};

static const struct rsctl_verb *find_verb(const char *name)
{
    for (const struct rsctl_verb *v = rsctl_verbs; v->name != NULL; v++)
        if (strcmp(v->name, name) == 0)
            return v;
    return NULL;
}

#define SHELL_WORDS_MAX 16

/* The words of one line. Its flags are those of the command line. */
static int run_words(struct rsctl *r, const char **words, size_t n)
{
    const struct rsctl_verb *verb = find_verb(words[0]);
    if (verb == NULL || verb->run == run_shell)
        return rsctl_usage("unknown command \"%s\"", words[0]);
    for (size_t i = 1; i < n && verb->own_words == 0; i++)
        if (strncmp(words[i], "--", 2) == 0)
            rsctl_warn("%s is taken as an argument: give flags to rsctl shell itself", words[i]);
    r->trailing_count = 0;
    r->arguments = words + 1;
    r->argument_count = n - 1;
    int code = verb->run(r);
    rsctl_past_close(r); /* the next command sees newer files */
    rsctl_flush(r);
    return code;
}

/* Splits the line as `rsctl txn` does. */
static int run_line(struct rsctl *r, struct slice line)
{
    struct arena arena = {0};
    const char *words[SHELL_WORDS_MAX];
    size_t n = 0;
    int code = RSCTL_OK;
    for (struct words w = {line, WORDS_ETCDCTL, &arena}; code == RSCTL_OK && words_more(&w); n++) {
        struct slice word;
        if (n == SHELL_WORDS_MAX)
            code = rsctl_usage("a line may have at most %d words: quote a value that contains spaces", SHELL_WORDS_MAX);
        else if (!words_next(&w, "", &word))
            code = rsctl_usage("word %zu of a line has an unclosed quote or an invalid escape", n + 1);
        else if (strlen(word.data) != word.size)
            code = rsctl_usage("word %zu of a line contains a zero byte: use rsctl txn or standard input", n + 1);
        else
            words[n] = word.data;
    }
    if (code == RSCTL_OK && n > 0)
        code = run_words(r, words, n);
    arena_clear(&arena);
    return code;
}

static int run_shell(struct rsctl *r)
{
    char *line = NULL;
    size_t capacity = 0;
    int code = RSCTL_OK;
    if (r->argument_count > 0)
        return rsctl_usage("shell takes no arguments, got \"%s\"", r->arguments[0]);
    for (ssize_t size; (size = getline(&line, &capacity, stdin)) > 0;) {
        struct err why;
        if (r->tls != NULL && tls_refresh(r->tls, &why) < 0) /* a shell may live longer than its certificates */
            (void)rsctl_complain(why.code, why.message);
        int one = run_line(r, slice_of(line, (size_t)size));
        code = one != RSCTL_OK ? one : code;
    }
    free(line);
    return code;
}

static void print_verb_help(const struct rsctl_verb *verb, const struct flag *all)
{
    struct flag flags[RSCTL_FLAGS_MAX];
    struct buf text = {0}, usage = {0};
    rsctl_flags_of(verb, all, flags);
    buf_printf(&usage, "Usage: rsctl %s%s%s [flags]\n\n%s\n\nWrites (-w): %s\n\nExamples:\n%s", verb->name, verb->arguments[0] != '\0' ? " " : "",
               verb->arguments, verb->help, verb->formats, verb->examples);
    usage.data[--usage.size] = '\0';
    flags_help(flags, usage.data, &text);
    fwrite(text.data, 1, text.size, stdout);
    buf_release(&text);
    buf_release(&usage);
}

static void print_help(const struct flag *flags)
{
    struct flag common[RSCTL_FLAGS_MAX];
    struct buf text = {0}, usage = {0};
    rsctl_flags_of(&(struct rsctl_verb){.name = "", .flags = ""}, flags, common);
    buf_append_str(&usage, "rsctl: inspect and administer the store of a cluster\nusage: rsctl [flags] COMMAND [arguments]\n\nCommands; \"rsctl help COMMAND\" shows details:\n");
    for (const struct rsctl_verb *v = rsctl_verbs; v->name != NULL; v++)
        buf_printf(&usage, "  %-13s%s\n", v->name, v->help);
    usage.data[--usage.size] = '\0';
    flags_help(common, usage.data, &text);
    fwrite(text.data, 1, text.size, stdout);
    buf_release(&text);
    buf_release(&usage);
}

static PRINTF_ARGS(1, 0) void print_message(const char *format, va_list args)
{
    char text[ERR_MESSAGE_MAX];
    vsnprintf(text, sizeof text, format, args);
    fprintf(stderr, "rsctl: %s\n", text);
}

int rsctl_usage(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    print_message(format, args);
    va_end(args);
    return RSCTL_USAGE;
}

void rsctl_note(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    print_message(format, args);
    va_end(args);
}

int rsctl_exit_of(int status)
{
    switch (status) {
    case ERR_TIMEOUT:
    case ERR_CONNECT:
    case ERR_TLS:
    case ERR_UNAVAILABLE: return RSCTL_CONNECTION;
    case ERR_INVALID: return RSCTL_INPUT;
    default: return RSCTL_ERROR;
    }
}

int rsctl_complain(int status, const char *message)
{
    fprintf(stderr, "rsctl: %s\n", message[0] != '\0' ? message : err_text(status));
    return rsctl_exit_of(status);
}

void rsctl_flush(struct rsctl *r)
{
    if (r->out.size == 0)
        return; /* and no bytes either */
    if (fwrite(r->out.data, 1, r->out.size, stdout) != r->out.size || fflush(stdout) != 0) {
        const bool reader_left = errno == EPIPE; /* as `head` does */
        if (r->exit_code == RSCTL_OK && !reader_left) /* once */
            fprintf(stderr, "rsctl: cannot write to standard output\n");
        r->exit_code = reader_left ? RSCTL_PIPE : RSCTL_ERROR;
    }
    buf_reset(&r->out);
}

bool rsctl_read_input(struct buf *out, size_t bytes_max)
{
    size_t n;
    do {
        buf_reserve(out, 64 * 1024);
        n = fread(out->data + out->size, 1, 64 * 1024, stdin);
        out->size += n;
        out->data[out->size] = '\0';
    } while (n > 0 && out->size <= bytes_max);
    return out->size <= bytes_max && !ferror(stdin);
}

static struct store_client *client_new(struct rsctl *r, const char *const *endpoints, size_t n, bool pinned)
{
    return store_client_new(r->env, &(struct store_client_options){.endpoints = endpoints, .endpoint_count = n, .pinned = pinned, .tls = r->tls,
                                                                   .user = r->user, .password = r->password,
                                                                   .connect_timeout_ms = r->flags.dial_timeout_ms});
}

struct store_client *rsctl_client(struct rsctl *r)
{
    if (r->client == NULL)
        r->client = client_new(r, r->endpoints, r->endpoint_count, false);
    return r->client;
}

struct store_client *rsctl_pinned_client(struct rsctl *r, const char *address) { return client_new(r, &address, 1, true); }

struct pause {
    struct timer timer;
    struct uv_env *uv;
};

static void pause_over(struct timer *t) { uv_env_stop(container_of(t, struct pause, timer)->uv); }

void rsctl_pause(struct rsctl *r, uint64_t delay_ms)
{
    struct pause p = {.uv = r->uv};
    timer_init(&p.timer, pause_over);
    loop_timer_start(&r->env->loop, &p.timer, delay_ms);
    uv_env_run(r->uv, NULL, NULL);
    loop_timer_stop(&r->env->loop, &p.timer);
}

static void call_done(struct store_call *call, int status, const struct err *why)
{
    struct rsctl_call *c = container_of(call, struct rsctl_call, call);
    c->done = true;
    c->status = status;
    if (why != NULL)
        c->why = *why;
    if (status == 0 && c->print != NULL)
        c->print(c->r, call);
    uv_env_stop(c->r->uv);
}

void rsctl_call_init(struct rsctl_call *c, struct rsctl *r, void (*print)(struct rsctl *r, struct store_call *call))
{
    *c = (struct rsctl_call){.call = {.done = call_done}, .r = r, .print = print};
}

void rsctl_wait(struct rsctl_call *c)
{
    while (!c->done)
        uv_env_run(c->r->uv, NULL, NULL);
}

int rsctl_finish(struct rsctl_call *c)
{
    rsctl_wait(c);
    return c->status == 0 ? RSCTL_OK : rsctl_complain(c->status, c->why.message);
}

int rsctl_reach(struct rsctl *r)
{
    struct rsctl_call c;
    rsctl_call_init(&c, r, NULL);
    store_member_list(rsctl_client(r), &c.call, true, r->flags.timeout_ms); /* serializable: a watch needs no leader either */
    return rsctl_finish(&c);
}

/* A person who watches gets lines, unless the flags ask for what only the simple form has. */
static enum rsctl_format default_format(const struct rsctl *r, const struct rsctl_verb *verb)
{
    bool lines = verb->run == rsctl_watch && isatty(STDOUT_FILENO) && !r->flags.value_only && !r->flags.hex && !r->flags.prev_kv;
    return lines ? RSCTL_LINES : RSCTL_SIMPLE;
}

static int parse_format(struct rsctl *r, const struct rsctl_verb *verb)
{
    static const char *const names[] = {"simple", "json", "fields", "table", "lines"};
    if (r->flags.write_out == NULL) {
        r->format = default_format(r, verb);
        return RSCTL_OK;
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(r->flags.write_out, names[i]) == 0 && rsctl_has_word(verb->formats, names[i])) {
            r->format = (enum rsctl_format)i;
            return RSCTL_OK;
        }
    return rsctl_usage("--write-out is \"%s\", but %s supports %s", r->flags.write_out, verb->name, verb->formats);
}

/* An empty variable of the environment is as good as none. */
static bool given(const char *text) { return text != NULL && text[0] != '\0'; }

static int load_tls(struct rsctl *r, const struct rsctl_verb *verb)
{
    struct err err;
    bool speaks_grpc = verb->run == rsctl_import || verb->run == rsctl_export; /* its endpoints may be etcd's */
    bool ca = given(r->flags.ca), cert = given(r->flags.cert), key = given(r->flags.key);
    if (!ca && !cert && !key && (!speaks_grpc || strstr(r->flags.endpoints, "https://") == NULL))
        return RSCTL_OK;
    if (speaks_grpc ? cert != key : !ca || !cert || !key)
        return rsctl_usage(speaks_grpc ? "--cert and --key must be given together"
                                             : "--cacert, --cert and --key (or RSCTL_CACERT, RSCTL_CERT and RSCTL_KEY) must be given together");
    const struct tls_options o = {.certificate_file = cert ? r->flags.cert : NULL, .key_file = key ? r->flags.key : NULL,
                                  .ca_file = ca ? r->flags.ca : NULL, .system_authorities = !ca};
    return tls_new(&o, &r->tls, &err) == 0 ? RSCTL_OK : rsctl_complain(err.code, err.message);
}

/* Without a password behind it, it is asked for where nobody else reads along. */
static int read_user(struct rsctl *r)
{
    if (!given(r->flags.user))
        return RSCTL_OK;
    struct slice password = slice_str(r->flags.user), name = slice_cut(&password, ':');
    if (name.size == 0)
        return rsctl_usage("--user is \"%s\", but must be NAME[:PASSWORD]", r->flags.user);
    r->user = mem_slice_dup(name);
    r->password = strchr(r->flags.user, ':') != NULL ? mem_slice_dup(password) : mem_strdup(getpass("Password: "));
    return r->password != NULL ? RSCTL_OK : rsctl_usage("--user %s: no password was given", r->user);
}

static void client_closed(void *arg)
{
    struct rsctl *r = arg;
    r->client = NULL;
    uv_env_stop(r->uv);
}

static const char default_endpoints[] = "127.0.0.1:2379";

/* etcdctl's variables often describe another store, such as the etcd that is being replaced, so they are not used. */
static void hint_at_variable(const char *name, const char *flag, bool has_own)
{
    char variable[32];
    (void)snprintf(variable, sizeof variable, "ETCDCTL_%s", name);
    if (!has_own && given(getenv(variable)))
        rsctl_warn("%s is ignored: set RSCTL_%s or --%s", variable, name, flag);
}

static int run_verb(struct rsctl *r, const struct rsctl_verb *verb)
{
    const bool has_endpoints = r->flags.endpoints != default_endpoints;
    const bool has_store = has_endpoints || given(r->flags.ca) || given(r->flags.cert) || given(r->flags.key);
    r->is_offline = !has_store && given(r->flags.archive);
    if (!has_store && !r->is_offline)
        rsctl_use_host(r);
    if (!rsctl_has_word("version completion recover", verb->name)) {
        hint_at_variable("ENDPOINTS", "endpoints", has_endpoints);
        hint_at_variable("CACERT", "cacert", given(r->flags.ca));
        hint_at_variable("CERT", "cert", given(r->flags.cert));
        hint_at_variable("KEY", "key", given(r->flags.key));
        hint_at_variable("USER", "user", given(r->flags.user));
    }
    if (r->flags.dial_timeout_ms != 0 && rsctl_has_word("alarm defrag import export", verb->name))
        rsctl_warn("--dial-timeout has no effect on %s: use --command-timeout", verb->name);
    int code = parse_format(r, verb);
    if (code == RSCTL_OK)
        code = rsctl_parse_endpoints(r);
    if (code == RSCTL_OK)
        code = load_tls(r, verb);
    if (code == RSCTL_OK)
        code = read_user(r);
    r->uv = uv_env_new("rsctl", LOG_ERROR);
    r->env = uv_env_env(r->uv);
    if (code == RSCTL_OK)
        code = verb->run(r);
    rsctl_past_close(r);
    if (r->client != NULL)
        store_client_close(r->client, client_closed, r);
    while (r->client != NULL)
        uv_env_run(r->uv, NULL, NULL);
    if (r->out.size > 0)
        rsctl_flush(r);
    uv_env_free(r->uv);
    tls_unref(r->tls);
    mem_free(r->user);
    mem_free(r->token);
    mem_free(r->password);
    buf_release(&r->out);
    arena_clear(&r->endpoint_names);
    return code != RSCTL_OK ? code : r->exit_code;
}

/* The command that the line names, or its help. */
static int run_command(struct rsctl *r, int argc, char **argv, const struct flag *all, const char *name, bool help)
{
    const struct rsctl_verb *verb = find_verb(name);
    struct flags_result parsed;
    if (verb == NULL)
        return rsctl_usage("unknown command \"%s\"; rsctl --help lists the commands", name);
    int code = help ? RSCTL_OK : rsctl_parse_command(verb, all, argc, argv, &parsed);
    if (code != RSCTL_OK)
        return code;
    if (help || parsed.help) {
        print_verb_help(verb, all);
    } else {
        r->arguments = parsed.arguments + 1;
        r->argument_count = parsed.argument_count - 1;
        r->trailing_count = MIN(rsctl_trailing_count(all, argc, argv), r->argument_count);
        code = rsctl_read_lease(&r->flags);
        if (code == RSCTL_OK)
            code = run_verb(r, verb);
    }
    if (!help)
        flags_release(&parsed);
    return code;
}

/* A line without a command. */
static int run_bare(const struct flag *all, int argc, char **argv, bool asked)
{
    struct flag common[RSCTL_FLAGS_MAX];
    struct flags_result parsed;
    struct err err;
    rsctl_flags_of(&(struct rsctl_verb){.name = "", .flags = ""}, all, common);
    if (flags_parse(common, argc, argv, getenv, &parsed, &err) != 0)
        return rsctl_usage("%s", err.message);
    asked |= parsed.help;
    flags_release(&parsed);
    print_help(all);
    return asked ? RSCTL_OK : RSCTL_USAGE;
}

int main(int argc, char **argv)
{
    if (version_is_asked("rsctl", argc, argv))
        return 0;
    struct rsctl r = {.flags = {.endpoints = default_endpoints, .timeout_ms = RSCTL_TIMEOUT_MS, .consistency = "l",
                               .bump_revision = 1000000000, .mark_compacted = true, .ttl = 10, .load = "s",
                               .check_prefix = "/rsctl-check-perf/", .duration_ms = 60000, .interval_ms = 1000,
                               .pretty = isatty(STDOUT_FILENO) == 1}};
    struct flag all[RSCTL_FLAGS_MAX];
    rsctl_flag_table(&r.flags, all);
    int at = rsctl_find_word(all, argc, argv, 0);
    bool help = at < argc && strcmp(argv[at], "help") == 0;
    if (help)
        at = rsctl_find_word(all, argc, argv, 1);
    return at == argc ? run_bare(all, argc, argv, help) : run_command(&r, argc, argv, all, argv[at], help);
}
