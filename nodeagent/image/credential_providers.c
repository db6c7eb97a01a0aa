/* Runs image credential providers; see credential_providers.h. A query asks the providers that match its image, in
 * their order:
 *
 *   cached ──▶ the next provider
 *   another query runs the plugin for this image ──▶ WAITS for that response
 *   otherwise ──▶ RUNS the plugin */
#include "common/base.h"
#include "nodeagent/image/credential_providers.h"

#include <unistd.h>

#include "common/map.h"
#include "common/text_file.h"
#include "common/transition.h"
#include "nodeagent/image/credential_plugin.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/host/host.h"

#define STDERR_LOGGED_MAX 500

struct credential_providers {
    struct env *env;
    char *directory;
    struct json_doc *doc;
    struct json *list;
    struct map cache;    /* cache_key → struct cached */
    struct list queries; /* running and waiting queries */
};

struct cached {
    uint64_t until_ms; /* monotonic */
    struct json_doc *doc;
    const struct json *auth;
};

/* --- cache --- */

static char *cache_key(const struct credential_query *q, enum credential_scope scope)
{
    const char *const names[CREDENTIAL_SCOPES] = {q->ref.repository, q->ref.registry, ""};
    return mem_printf("%zu %s %d %s", q->index, q->identity.key, (int)scope, names[scope]);
}

static void cached_free(struct cached *c)
{
    if (c != NULL)
        json_doc_free(c->doc);
    mem_free(c);
}

/* Removes the responses that have expired, and the oldest ones beyond `keep`. */
static void cache_trim(struct credential_providers *p, size_t keep)
{
    const uint64_t now_ms = clock_monotonic_ms(&p->env->clock);
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&p->cache, &i)) != NULL;)
        if (p->cache.size > keep || ((struct cached *)e->value)->until_ms <= now_ms)
            cached_free(map_remove(&p->cache, map_key(e)));
}

static const struct cached *cache_get(const struct credential_query *q)
{
    const uint64_t now_ms = clock_monotonic_ms(&q->env->clock);
    for (enum credential_scope scope = 0; scope < CREDENTIAL_SCOPES; scope++) {
        SCOPED_TEXT char *key = cache_key(q, scope);
        const struct cached *c = map_get(&q->providers->cache, slice_str(key));
        if (c != NULL && c->until_ms > now_ms)
            return c;
    }
    return NULL;
}

static void cache_put(const struct credential_query *q, const struct credential_response *r)
{
    struct cached *c = NEW(struct cached);
    SCOPED_TEXT char *key = cache_key(q, r->scope);
    c->until_ms = clock_monotonic_ms(&q->env->clock) + (uint64_t)r->cache_ms;
    c->doc = json_doc_new();
    c->auth = json_copy(c->doc, r->auth);
    cache_trim(q->providers, CREDENTIAL_CACHE_MAX - 1);
    cached_free(map_put(&q->providers->cache, slice_str(key), c));
}

/* --- a query --- */

static const struct json *provider_of(const struct credential_query *q)
{
    return q->providers == NULL ? NULL : json_element(q->providers->list, q->index);
}

static const char *name_of(const struct json *provider) { return json_string_at(provider, "name").data; }

static bool is_same_query(const struct credential_query *a, const struct credential_query *b)
{
    return a->index == b->index && strcmp(a->ref.repository, b->ref.repository) == 0 &&
           strcmp(a->identity.key, b->identity.key) == 0;
}

/* Continues the query in the next event-loop iteration, so that the list of queries does not change during a walk. */
static void resume(struct credential_query *q)
{
    list_remove(&q->link);
    TRANSITION(q->state, FROM(CREDENTIAL_QUERY_RUNS, CREDENTIAL_QUERY_WAITS), CREDENTIAL_QUERY_IDLE);
    loop_defer(&q->env->loop, &q->deferred);
}

/* `r` NULL: the plugin failed. */
static void response_take(struct credential_query *q, const struct credential_response *r)
{
    if (r == NULL)
        q->failed = name_of(provider_of(q));
    else
        credentials_add_provided(&q->keyring, r->auth, q->identity.token.size > 0);
    q->index++;
}

static int response_of(const struct credential_query *q, const struct proc_exit *exit, struct json_doc *d,
                       struct credential_response *ret, struct err *reterr)
{
    const struct buf *errors = &q->run.errors;
    if (exit->signal != 0)
        return err_set(reterr, ERR_IO, "the plugin was killed by signal %d; its timeout is %d s", exit->signal,
                       CREDENTIAL_PLUGIN_TIMEOUT_MS / 1000);
    if (exit->code != 0)
        return err_set(reterr, ERR_IO, "exit code %d: %.*s", exit->code,
                       (int)MIN(errors->size, (size_t)STDERR_LOGGED_MAX), errors->size == 0 ? "" : errors->data);
    const int rv = credential_plugin_response(provider_of(q), buf_slice(&q->run.output), d, ret, reterr);
    return rv < 0 ? rv : credential_plugin_check_token(provider_of(q), ret, q->identity.token, reterr);
}

static void on_exit_of_plugin(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct credential_query *q = run->data;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct credential_response response = {0};
    struct err why = run->err;
    const int rv = status < 0 ? status : response_of(q, exit, d, &response, &why);
    const bool was_killed = rv < 0 && q->canceled; /* then a waiting query runs the plugin itself */
    if (rv < 0 && !was_killed)
        log_error(q->env->log, "an image credential provider failed", "provider=%s image=%s why=%s",
                  name_of(provider_of(q)), q->ref.repository, why.message);
    if (rv == 0 && response.cache_ms > 0)
        cache_put(q, &response);
    LIST_FOR_EACH(at, &q->providers->queries)
    {
        struct credential_query *other = container_of(at, struct credential_query, link);
        if (other == q || !is_same_query(other, q))
            continue;
        if (!was_killed)
            response_take(other, rv == 0 ? &response : NULL);
        resume(other);
    }
    if (!was_killed)
        response_take(q, rv == 0 ? &response : NULL);
    resume(q);
    buf_release(&run->output);
    buf_release(&run->errors);
    arena_clear(&q->arena);
}

/* The agent's variables, overridden by the provider's. */
static const char *const *environment_of(const struct json *provider, struct arena *arena)
{
    SCOPED(map_release) struct map variables = {0};
    struct map_entry *e;
    for (char **at = environ; *at != NULL; at++)
        (void)map_put(&variables, slice_of(*at, strcspn(*at, "=")), *at);
    for (struct json_iterator i = json_iterate(json_get(provider, "env")); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name"), value = json_string_at(i.value, "value");
        (void)map_put(&variables, name, arena_printf(arena, "%s=%s", name.data, value.size == 0 ? "" : value.data));
    }
    const char **list = arena_alloc(arena, (variables.size + 1) * sizeof *list), **next = list;
    for (size_t i = 0; (e = map_next(&variables, &i)) != NULL;)
        *next++ = e->value;
    *next = NULL;
    return list;
}

static void plugin_run(struct credential_query *q, const struct json *provider)
{
    const struct json *args = json_get(provider, "args");
    const char **argv = arena_alloc(&q->arena, (json_size(args) + 2) * sizeof *argv), **next = argv;
    *next++ = arena_printf(&q->arena, "%s/%s", q->providers->directory, name_of(provider));
    for (struct json_iterator i = json_iterate(args); json_next(&i);)
        *next++ = json_string(i.value).data;
    *next = NULL;
    SCOPED(buf_release) struct buf request = {0};
    credential_plugin_request(provider, q->ref.repository, &q->identity, &request);
    q->run = (struct proc_run){.argv = argv,
                               .environment = environment_of(provider, &q->arena),
                               .input = arena_slice(&q->arena, buf_slice(&request)),
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = CREDENTIAL_PLUGIN_TIMEOUT_MS,
                               .done = on_exit_of_plugin,
                               .data = q};
    proc_run(&q->env->proc, &q->run);
}

static void plugin_query(struct credential_query *q, const struct json *provider)
{
    TRANSITION(q->state, FROM(CREDENTIAL_QUERY_IDLE), CREDENTIAL_QUERY_RUNS);
    LIST_FOR_EACH(at, &q->providers->queries)
    {
        if (is_same_query(container_of(at, struct credential_query, link), q))
            q->state = CREDENTIAL_QUERY_WAITS;
    }
    list_push_back(&q->providers->queries, &q->link);
    if (q->state == CREDENTIAL_QUERY_RUNS)
        plugin_run(q, provider);
}

/* False: the provider is skipped. */
static bool identity_take(struct credential_query *q, const struct json *provider)
{
    struct err why;
    if (q->doc == NULL)
        q->doc = json_doc_new();
    const int rv = credential_plugin_identity(provider, credentials_account(q->doc, buf_slice(&q->keyring)), q->doc,
                                              &q->identity, &why);
    if (rv < 0 && rv != ERR_NOT_FOUND) {
        log_error(q->env->log, "an image credential provider failed", "provider=%s image=%s why=%s", name_of(provider),
                  q->ref.repository, why.message);
        q->failed = name_of(provider);
    }
    return rv == 0;
}

static void on_resumed(struct deferred *d)
{
    struct credential_query *q = container_of(d, struct credential_query, deferred);
    for (const struct json *provider; !q->canceled && (provider = provider_of(q)) != NULL; q->index++) {
        if (!credential_plugin_matches(provider, q->ref.repository) || !identity_take(q, provider))
            continue;
        const struct cached *c = cache_get(q);
        if (c == NULL) {
            plugin_query(q, provider);
            return;
        }
        credentials_add_provided(&q->keyring, c->auth, q->identity.token.size > 0);
    }
    json_doc_free(q->doc);
    q->doc = NULL;
    q->done(q);
}

void credential_query_start(struct credential_query *q)
{
    deferred_init(&q->deferred, on_resumed);
    loop_defer(&q->env->loop, &q->deferred);
}

void credential_query_cancel(struct credential_query *q)
{
    q->canceled = true;
    if (q->state == CREDENTIAL_QUERY_RUNS)
        proc_run_kill(&q->env->proc, &q->run);
    else if (q->state == CREDENTIAL_QUERY_WAITS)
        resume(q);
}

void credential_query_explain(const struct credential_query *q, struct err *pull_error)
{
    if (q->ignored[0] != '\0')
        credentials_note(pull_error, q->ignored);
    if (q->failed == NULL)
        return;
    SCOPED_TEXT char *note = mem_printf("the credential provider %.60s failed: see the node agent's log", q->failed);
    credentials_note(pull_error, note);
}

/* --- ServiceAccounts --- */

static bool matches_image(const struct json *provider, const char *image)
{
    struct image_ref ref;
    return image_ref_parse(image, &ref, NULL) == 0 && credential_plugin_matches(provider, ref.repository);
}

static bool matches_pod(const struct json *provider, const struct pod *pod)
{
    for (size_t i = 0; i < pod->container_count; i++)
        if (matches_image(provider, pod->containers[i].image))
            return true;
    for (size_t i = 0; i < pod->volume_count; i++)
        if (pod->volumes[i].kind == POD_VOLUME_IMAGE && matches_image(provider, pod->volumes[i].path))
            return true;
    return false;
}

bool credential_providers_want(const struct credential_providers *p, const struct pod *pod, struct pod_data *wanted)
{
    bool any = false;
    if (p == NULL || pod->is_static || json_string_at(pod->tree, "spec.serviceAccountName").size == 0)
        return false;
    for (struct json_iterator i = json_iterate(p->list); json_next(&i);) {
        const struct slice audience = json_string_at(i.value, "tokenAttributes.serviceAccountTokenAudience");
        if (audience.size == 0 || !matches_pod(i.value, pod))
            continue;
        any = true;
        if (wanted != NULL)
            pod_data_add_account(wanted, pod, audience.data);
    }
    return any;
}

/* --- configuration --- */

struct loading {
    struct credential_providers *providers;
    const char *directory;
    int status;
    struct err *err;
};

static int file_load(struct credential_providers *p, const char *path, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = text_file_read(path, &text, reterr);
    if (rv == 0 && (rv = credential_plugin_config_add(p->doc, buf_slice(&text), p->list, reterr)) != 0)
        (void)err_wrap(reterr, rv, "%s", path);
    return rv;
}

static void on_entry(void *arg, const char *name)
{
    struct loading *l = arg;
    const char *ending = strrchr(name, '.');
    if (l->status != 0 || ending == NULL ||
        (strcmp(ending, ".json") != 0 && strcmp(ending, ".yaml") != 0 && strcmp(ending, ".yml") != 0))
        return;
    SCOPED_TEXT char *path = mem_printf("%s/%s", l->directory, name);
    l->status = file_load(l->providers, path, l->err);
}

static int config_load(struct credential_providers *p, const char *config, struct err *reterr)
{
    struct host_stat st;
    struct loading l = {.providers = p, .directory = config, .err = reterr};
    int rv = host_stat(config, &st) == 0 && st.is_folder ? host_list(config, on_entry, &l, reterr)
                                                         : file_load(p, config, reterr);
    if (rv == 0)
        rv = l.status;
    if (rv == 0 && json_size(p->list) == 0)
        rv = err_set(reterr, ERR_BAD_REQUEST, "%s lists no provider", config);
    for (struct json_iterator i = json_iterate(p->list); rv == 0 && json_next(&i);) {
        SCOPED_TEXT char *path = mem_printf("%s/%s", p->directory, name_of(i.value));
        if (host_stat(path, &st) != 0 || st.is_folder || (st.mode & 0111) == 0)
            rv = err_set(reterr, ERR_BAD_REQUEST, "the plugin %s is missing or not executable", path);
    }
    return rv;
}

int credential_providers_new(struct env *env, const char *config, const char *directory,
                             struct credential_providers **ret, struct err *reterr)
{
    struct credential_providers *p = NEW(struct credential_providers);
    p->env = env;
    p->directory = mem_strdup(directory);
    p->doc = json_doc_new();
    p->list = json_new_array(p->doc);
    list_init(&p->queries);
    const int rv = config_load(p, config, reterr);
    if (rv != 0) {
        credential_providers_free(p);
        return err_wrap(reterr, rv, "image credential providers");
    }
    *ret = p;
    return 0;
}

void credential_providers_free(struct credential_providers *p)
{
    if (p == NULL)
        return;
    ASSERT(list_empty(&p->queries));
    cache_trim(p, 0);
    map_release(&p->cache);
    json_doc_free(p->doc);
    mem_free(p->directory);
    mem_free(p);
}
