/* Converts Ingresses to routes; see model.h. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "netproxy/ingress/model/model_parts.h"

#include <stdlib.h>

#define HASHING_US_MAX 4000000 /* at each start of HAProxy; a namespace may have as much as is still free */

void *model_grown(void *array, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? mem_realloc(array, MAX(count * 2, (size_t)1) * size) : array;
}

void model_problem(struct model *m, const struct json *object, const char *reason, const char *message)
{
    m->problems = model_grown(m->problems, m->problem_count, sizeof *m->problems);
    m->problems[m->problem_count++] = (struct problem){object, reason, message};
}

bool model_charge(struct model *m, struct shares *s, const struct json *object, size_t amount)
{
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    struct fair_claim *claim = map_get(&s->claims, namespace);
    if (claim == NULL) {
        claim = arena_alloc(&m->arena, sizeof *claim);
        fair_join(&s->pool, namespace, FAIR_HALF, claim);
        map_put(&s->claims, namespace, claim);
    }
    return fair_grow(claim, amount);
}

const char *model_file(struct model *m, struct slice pem)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(pem, hash);
    const char *name = arena_printf(&m->arena, "%s.pem", hash);
    if (map_get(&m->files, slice_str(name)) == NULL)
        map_put(&m->files, slice_str(name), arena_strdup(&m->arena, pem));
    return name;
}

const char *model_excludes(struct model *m, const struct map *excluded, const struct json *object)
{
    const char *reason = excluded == NULL ? NULL : map_get(excluded, json_string_at(object, "metadata.uid"));
    if (reason == NULL)
        return NULL;
    const char *message = arena_printf(&m->arena, "not served: %s", reason);
    model_problem(m, object, "Refused", message);
    return message;
}

bool model_is_host(struct slice s)
{
    const struct slice name = slice_has_prefix(s, SLICE("*.")) ? slice_from(s, 2) : s;
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] == '\0' || strchr("abcdefghijklmnopqrstuvwxyz0123456789-.", name.data[i]) == NULL)
            return false;
    return name.size > 0 && s.size <= 253;
}

/* The API validates hosts, but a restore or an import can bring any object. */
bool model_host_is_usable(struct work *w, const struct json *ingress, struct slice host)
{
    if (host.size == 0 || model_is_host(host))
        return true;
    model_problem(
        w->out, ingress, "InvalidHost",
        arena_printf(&w->out->arena, "\"%.*s\" is not a host name", (int)MIN(host.size, (size_t)100), host.data));
    return false;
}

/* --- IngressClasses --- */

static struct slice class_of(const struct json *ingress)
{
    const struct slice name = json_string_at(ingress, "spec.ingressClassName");
    return name.size > 0
               ? name
               : json_string(json_get(json_at(ingress, "metadata.annotations"), "kubernetes.io/ingress.class"));
}

/* An Ingress without a class may predate the current default class. */
static const struct json *find_class(const struct work *w, const struct json *ingress)
{
    const struct slice name = class_of(ingress);
    for (size_t i = 0; i < w->in->class_count; i++) {
        const struct json *class = w->in->classes[i];
        const struct slice usual = json_string(
            json_get(json_at(class, "metadata.annotations"), "ingressclass.kubernetes.io/is-default-class"));
        if (name.size == 0 ? slice_is(usual, "true") : slice_equal(json_string_at(class, "metadata.name"), name))
            return class;
    }
    return NULL;
}

bool model_is_our_class(const struct json *class)
{
    return slice_is(json_string_at(class, "spec.controller"), INGRESS_CONTROLLER) || nginx_is_served(class);
}

int model_by_age(const void *a, const void *b)
{
    static const char *const paths[] = {"metadata.creationTimestamp", "metadata.namespace", "metadata.name"};
    int order = 0;
    for (size_t i = 0; order == 0 && i < ARRAY_LEN(paths); i++)
        order = slice_compare(json_string_at(*(const struct json *const *)a, paths[i]),
                              json_string_at(*(const struct json *const *)b, paths[i]));
    return order;
}

bool model_is_older(const struct json *a, const struct json *b)
{
    return slice_compare(json_string_at(a, "metadata.creationTimestamp"),
                         json_string_at(b, "metadata.creationTimestamp")) < 0;
}

bool model_same_namespace(const struct json *a, const struct json *b)
{
    return slice_equal(json_string_at(a, "metadata.namespace"), json_string_at(b, "metadata.namespace"));
}

/* --- hosts --- */

const char *model_host_pattern(struct work *w, struct slice host)
{
    return arena_strdup(&w->out->arena, slice_has_prefix(host, SLICE("*.")) ? slice_from(host, 1) : host);
}

const char *model_name_of(struct work *w, const struct json *object)
{
    return arena_printf(&w->out->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(object, "metadata.namespace")),
                        SLICE_ARGS(json_string_at(object, "metadata.name")));
}

struct slice model_tenant_key(struct model *m, struct slice host, const struct json *object)
{
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    return slice_str(arena_printf(&m->arena, "%.*s %.*s", SLICE_ARGS(host), SLICE_ARGS(namespace)));
}

/* All namespaces share the rules without a host. */
bool model_is_barred(const struct model *m, const char *host, const struct json *ingress)
{
    const struct host_claim claim = host_claim_of(OWNER_INGRESS, ingress, slice_str(host));
    return host[0] != '\0' && host_owners_judge(m->owners, &claim) != HOST_SERVED;
}

void model_report_host(struct model *m, const struct host_claim *c)
{
    model_problem(m, c->object, host_owners_judge(m->owners, c) == HOST_TAKEN ? "Taken" : "NotRecorded",
                  host_owners_explain(m->owners, c, &m->arena));
}

void model_report_barred(struct work *w, const struct annotated *a, const char *host)
{
    const struct host_claim claim = host_claim_of(OWNER_INGRESS, a->ingress, slice_str(host));
    if (model_is_barred(w->out, host, a->ingress))
        model_report_host(w->out, &claim);
}

static struct slice note_key(enum host_note note, const char *host, const struct json *within, struct buf *out)
{
    buf_append_char(out, (char)('0' + note));
    buf_append_str(out, host);
    buf_append_char(out, within == NULL ? '*' : ' ');
    buf_append_slice(out, json_string_at(within, "metadata.namespace"));
    return buf_slice(out);
}

const struct annotated *model_noted(struct work *w, enum host_note note, const char *host, const struct json *within)
{
    buf_reset(&w->key);
    return map_get(&w->notes, note_key(note, host, within, &w->key));
}

void model_note(struct work *w, enum host_note note, const char *host, const struct annotated *a)
{
    if (!model_is_barred(w->out, host, a->ingress) && model_noted(w, note, host, NULL) == NULL)
        map_put(&w->notes, buf_slice(&w->key), (void *)(uintptr_t)a);
    if (note != NOTE_USED && model_noted(w, note, host, a->ingress) == NULL)
        map_put(&w->notes, buf_slice(&w->key), (void *)(uintptr_t)a);
}

static void note_hosts(struct work *w, const struct annotated *a)
{
    const bool is_guarded = a->strictest >= INGRESS_ANNOTATION_GUARDS_PATHS || a->closed_status != 0 ||
                            (a->access != NULL && (a->has_login || !annotation_is_on(a, "ssl-passthrough", false)));
    for (struct json_iterator rule = json_iterate(json_at(a->ingress, "spec.rules")); json_next(&rule);) {
        const char *host = model_host_pattern(w, json_string_at(rule.value, "host"));
        model_note(w, NOTE_USED, host, a);
        if (a->strictest == INGRESS_ANNOTATION_GUARDS_HOSTS)
            model_note(w, NOTE_REFUSED, host, a);
        if (is_guarded)
            model_note(w, NOTE_GUARDED, host, a);
        if (a->client != NULL)
            model_note(w, NOTE_CLIENT, host, a);
        for (struct json_iterator path = json_iterate(json_at(rule.value, "http.paths")); json_next(&path);)
            if (a->values != NULL && nginx_path_is_regex(a->values, json_string_at(path.value, "path")))
                model_note(w, NOTE_PATTERNS, host, a);
    }
}

/* --- served Ingresses --- */

static void warn_of_annotations(struct work *w, const struct json *ingress)
{
    static const char redirect[] = "keelson.io/ssl-redirect";
    struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations"));
    while (json_next(&i)) {
        const struct slice value = json_string(i.value);
        const struct ingress_verdict verdict = ingress_annotation_judge(ingress, i.key, value);
        if (verdict.class >= INGRESS_ANNOTATION_GUARDS_PATHS)
            model_problem(w->out, ingress, "Refused",
                          arena_printf(&w->out->arena, "not served: the annotation %.*s may restrict access, and %s",
                                       SLICE_ARGS(i.key), verdict.reason));
        else if (verdict.class > INGRESS_ANNOTATION_HONORED)
            model_problem(w->out, ingress, "NotSupported",
                          arena_printf(&w->out->arena, "the annotation %.*s has no effect: %s", SLICE_ARGS(i.key),
                                       verdict.reason));
        else if (slice_is(i.key, redirect) && !slice_is(value, "false") && !slice_is(value, "true"))
            model_problem(
                w->out, ingress, "NotSupported",
                arena_printf(&w->out->arena, "%s: '%.*s' is ignored: use true or false", redirect, SLICE_ARGS(value)));
    }
}

/* Nothing of an omitted Ingress may reach HAProxy's configuration, so its annotations are read into a scratch model.
 * That also keeps its Secrets watched. */
static void read_omitted(struct work *w, struct annotated *a)
{
    struct model scratch = {.doc = json_doc_new(), .backends.arena = &scratch.arena};
    struct work trial = {.in = w->in, .out = &scratch, .hashing_us.pool.capacity = HASHING_US_MAX};
    struct annotated read = *a;

    nginx_read_policy(&trial, &read);
    if (read.access != NULL)
        a->closed_status = 403;
    if (read.client != NULL)
        a->client = arena_alloc(&w->out->arena, sizeof *a->client); /* without a CA it closes the host */

    MAP_RELEASE_WITH(&trial.hashing_us.claims, fair_leave);
    model_release(&scratch);
}

static bool is_unchecked(const struct work *w, const struct json *ingress)
{
    const struct map *excluded = w->in->excluded;
    const char *reason = excluded == NULL ? NULL : map_get(excluded, json_string_at(ingress, "metadata.uid"));
    return reason != NULL && reason[0] == '\0';
}

static void read_ingress(struct work *w, const struct json *ingress, struct annotated *ret)
{
    *ret = (struct annotated){.ingress = ingress,
                              .values = nginx_values(w->out->doc, ingress),
                              .strictest = ingress_annotations_strictest(ingress),
                              .is_nginx = nginx_is_served(find_class(w, ingress))};
    ret->is_canary = annotation_is_on(ret, "canary", false);
    w->has_canaries |= ret->is_canary;
    warn_of_annotations(w, ingress);

    ret->is_omitted = model_excludes(w->out, w->in->excluded, ingress) != NULL;
    if (ret->is_omitted)
        read_omitted(w, ret);
    else
        nginx_read_policy(w, ret);

    if (!ret->is_canary)
        note_hosts(w, ret);
}

static void add_ingresses(struct work *w)
{
    struct model *m = w->out;
    struct annotated *all = arena_alloc(&m->arena, (m->served_count + 1) * sizeof *all);
    size_t count = 0;
    for (size_t i = 0; i < m->served_count; i++)
        if (!is_unchecked(w, m->served[i]))
            read_ingress(w, m->served[i], &all[count++]);
    for (size_t i = 0; i < count; i++) {
        if (!all[i].is_canary)
            model_add_rules(w, &all[i]);
        if (!all[i].is_omitted)
            model_add_certificates(w, all[i].ingress);
    }
    for (size_t i = 0; i < count; i++)
        if (!all[i].is_omitted)
            model_add_implied_certificates(w, &all[i]);
    for (size_t i = 0; i < count; i++)
        if (all[i].is_canary && !all[i].is_omitted)
            nginx_add_canary(w, &all[i]);
    nginx_add_hosts(w, all, count);
    model_settle_clients(w);
}

static void work_release(struct work *w)
{
    struct map *const maps[] = {&w->taken, &w->mains, &w->secrets, &w->notes, &w->patterns};
    for (size_t i = 0; i < ARRAY_LEN(maps); i++)
        map_release(maps[i]);
    MAP_RELEASE_WITH(&w->hashing_us.claims, fair_leave);
    buf_release(&w->key);
}

/* --- orphans: Ingresses that have lost their class --- */

static bool has_our_address(const struct work *w, const struct json *addresses)
{
    for (struct json_iterator i = json_iterate(addresses); json_next(&i);)
        for (struct json_iterator own = json_iterate(w->in->addresses); json_next(&own);)
            if (json_equal(i.value, own.value))
                return true;
    return false;
}

/* Other controllers serve Ingresses without an IngressClass too, by the annotation or by default, and their leftovers
 * keep their address. Only ingress-nginx shares a class with this controller, and may have written the address last. */
static bool is_orphan(const struct work *w, const struct json *ingress)
{
    if (find_class(w, ingress) != NULL || json_at(ingress, "metadata.deletionTimestamp") != NULL)
        return false;

    const struct json *addresses = json_at(ingress, "status.loadBalancer.ingress");
    const struct slice name = json_string_at(ingress, "spec.ingressClassName");
    if (json_size(addresses) == 0)
        return name.size > 0 || slice_is(class_of(ingress), "nginx");
    return slice_is(name, "nginx") || has_our_address(w, addresses);
}

/* A served Ingress has no guard here. It adds its aliases, and its paths if an orphan guards their whole host. */
static struct annotated read_for_orphans(struct work *w, struct work *trial, const struct json *ingress)
{
    const struct json *class = find_class(w, ingress);
    struct annotated a = {.ingress = ingress, .values = nginx_values(trial->out->doc, ingress), .is_omitted = true};

    a.is_nginx = class == NULL ? !slice_is(class_of(ingress), "keelson") : nginx_is_served(class);
    a.is_canary = annotation_is_on(&a, "canary", false);
    if (class != NULL || a.is_canary)
        return a;

    a.strictest = ingress_annotations_strictest(ingress);
    read_omitted(trial, &a);
    if (a.closed_status != 0 || a.client != NULL || a.strictest >= INGRESS_ANNOTATION_GUARDS_PATHS)
        model_problem(w->out, ingress, "NoClass",
                      "not served: its IngressClass does not exist. Other Ingresses and routes of this namespace "
                      "respond with 403 on its guarded paths: restore the class, or change or delete this Ingress");
    return a;
}

void model_keep_orphan(struct model *m, const struct route *r)
{
    m->orphans = model_grown(m->orphans, m->orphan_count, sizeof *m->orphans);
    m->orphans[m->orphan_count++] = (struct route){.sort = r->sort,
                                                   .host = arena_strdup(&m->arena, slice_str(r->host)),
                                                   .path = arena_strdup(&m->arena, slice_str(r->path)),
                                                   .rank = r->rank,
                                                   .ingress = r->ingress};
}

/* The orphans and the served Ingresses of one namespace. */
struct tenant {
    const struct json **ingresses;
    size_t count, capacity;
};

/* Each namespace has a scratch model, so an orphan claims no host or path, and changes nothing for other namespaces. */
static void add_orphans_of(struct work *w, struct tenant *t)
{
    struct model scratch = {.doc = json_doc_new(), .backends.arena = &scratch.arena};
    struct work trial = {.in = w->in, .out = &scratch};
    struct annotated *all = arena_alloc(&scratch.arena, t->count * sizeof *all);
    size_t count = 0;

    qsort(t->ingresses, t->count, sizeof *t->ingresses, model_by_age);
    for (size_t i = 0; i < t->count; i++) {
        all[count] = read_for_orphans(w, &trial, t->ingresses[i]);
        if (!all[count].is_canary)
            note_hosts(&trial, &all[count++]);
    }
    for (size_t i = 0; i < count; i++)
        model_add_rules(&trial, &all[i]);
    nginx_add_hosts(&trial, all, count);

    for (size_t i = 0; i < scratch.route_count; i++)
        model_keep_orphan(w->out, &scratch.routes[i]);
    work_release(&trial);
    model_release(&scratch);
}

static void join_tenant(struct model *m, const struct map *tenants, const struct json *ingress)
{
    struct tenant *t = map_get(tenants, json_string_at(ingress, "metadata.namespace"));
    if (t == NULL)
        return;
    ARENA_GROW(&m->arena, t->ingresses, t->count, t->capacity, 4);
    t->ingresses[t->count++] = ingress;
}

static void add_orphans(struct work *w)
{
    struct model *m = w->out;
    SCOPED(map_release) struct map tenants = {0}; /* namespace with orphans → struct tenant * */
    struct map_entry *e;

    for (size_t i = 0; i < w->in->ingress_count; i++) {
        const struct json *ingress = w->in->ingresses[i];
        if (!is_orphan(w, ingress))
            continue;
        const struct slice namespace = json_string_at(ingress, "metadata.namespace");
        if (map_get(&tenants, namespace) == NULL)
            map_put(&tenants, namespace, arena_alloc(&m->arena, sizeof(struct tenant)));
        join_tenant(m, &tenants, ingress);
    }
    for (size_t i = 0; tenants.size > 0 && i < m->served_count; i++)
        join_tenant(m, &tenants, m->served[i]);

    for (size_t at = 0; (e = map_next(&tenants, &at)) != NULL;)
        add_orphans_of(w, e->value);
}

/* --- all --- */

static void begin(struct work *w)
{
    const struct model_input *in = w->in;
    struct model *m = w->out;

    *m = (struct model){.doc = json_doc_new(), .owners = in->owners};
    m->backends.arena = &m->arena;

    for (size_t i = 0; i < in->ingress_count; i++)
        if (model_is_our_class(find_class(w, in->ingresses[i])) &&
            json_at(in->ingresses[i], "metadata.deletionTimestamp") == NULL) {
            m->served = model_grown(m->served, m->served_count, sizeof *m->served);
            m->served[m->served_count++] = in->ingresses[i];
        }
    if (m->served_count > 0)
        qsort(m->served, m->served_count, sizeof *m->served, model_by_age);
}

static void add_claim(struct work *w, struct host_owners *o, struct host_claim c, struct slice host)
{
    c.pattern = slice_str(model_host_pattern(w, host));
    if (model_is_host(host))
        host_owners_add(o, c);
}

static void add_claims(struct work *w, struct host_owners *o, const struct json *ingress, bool is_idle)
{
    const struct annotated a = {.ingress = ingress, .values = nginx_values(w->out->doc, ingress)};
    struct slice aliases = annotation(&a, "server-alias");
    struct host_claim c = host_claim_of(OWNER_INGRESS, ingress, SLICE(""));
    c.is_idle = is_idle;

    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);) {
        const struct slice host = json_string_at(rule.value, "host");
        add_claim(w, o, c, host);
        if (host.size > 0 && annotation_is_on(&a, "from-to-www-redirect", false))
            add_claim(w, o, c, nginx_www_twin(&w->out->arena, host));
    }
    for (struct slice alias; (alias = nginx_next_item(&aliases)).size > 0;)
        add_claim(w, o, c, json_string(rule_lower(w->out->doc, alias)));

    /* A certificate for a single name needs no line, because it follows the owner of that host. */
    c.kind = OWNER_CERTIFICATE;
    for (struct json_iterator tls = json_iterate(json_at(ingress, "spec.tls")); json_next(&tls);)
        for (struct json_iterator i = json_iterate(json_get(tls.value, "hosts")); json_next(&i);)
            if (slice_has_prefix(json_string(i.value), SLICE("*")))
                add_claim(w, o, c, json_string(i.value));
}

void model_add_claims(const struct model_input *in, struct host_owners *o)
{
    SCOPED(model_release) struct model scratch = {};
    struct work w = {.in = in, .out = &scratch};

    begin(&w);
    for (size_t i = 0; i < scratch.served_count; i++)
        add_claims(&w, o, scratch.served[i], false);
    for (size_t i = 0; i < in->ingress_count; i++)
        if (is_orphan(&w, in->ingresses[i]))
            add_claims(&w, o, in->ingresses[i], true);
}

static bool turns_off(const struct json *class, const char *annotation)
{
    return slice_is(json_string(json_get(json_at(class, "metadata.annotations"), annotation)), "false");
}

static void check_class(struct model *m, const struct json *class)
{
    if (json_at(class, "spec.parameters") != NULL)
        model_problem(m, class, "NotSupported", "spec.parameters has no effect: this controller takes no parameters");
    if (turns_off(class, INGRESS_ISOLATES_ANNOTATION))
        model_problem(m, class, "NotSupported",
                      INGRESS_ISOLATES_ANNOTATION " has no effect: give a host's owner " OWNER_SHARES_ANNOTATION);
    if (turns_off(class, BACKEND_BUFFERING_ANNOTATION))
        model_problem(m, class, "NotSupported",
                      BACKEND_BUFFERING_ANNOTATION " has no effect here: give it to a Service");
}

void model_make(const struct model_input *in, struct model *ret)
{
    struct work w = {.in = in, .out = ret, .hashing_us.pool.capacity = HASHING_US_MAX};

    begin(&w);
    for (size_t i = 0; i < in->class_count; i++)
        if (model_is_our_class(in->classes[i]))
            check_class(ret, in->classes[i]);
    add_ingresses(&w);
    add_orphans(&w);
    work_release(&w);
}

void model_release(struct model *m)
{
    mem_free(m->routes);
    mem_free(m->orphans);
    mem_free(m->certificates);
    mem_free(m->served);
    mem_free(m->problems);
    backends_release(&m->backends);
    route_map_release(&m->table);
    route_map_release(&m->guards);
    json_doc_free(m->doc);
    map_release(&m->tls_hosts);
    map_release(&m->secure);
    map_release(&m->plain);
    map_release(&m->exceptions);
    map_release(&m->excepted);
    map_release(&m->clients);
    map_release(&m->files);
    map_release(&m->passwords);
    arena_clear(&m->arena);
    *m = (struct model){.arena = {.blocks = NULL}};
}
