/* One pass over the manifests: read them, publish what they declare, apply, prune. A master publishes before it reads
 * the other masters' declarations, so of two masters that drop an object at once, at least one sees that and prunes it.
 * A cut, empty or unmounted file looks like an edit, so nothing is pruned without the user's confirmation.
 *
 * REPORT_MANIFESTS_FILE keeps the state between passes. The list of objects to prune is only there, because the
 * permission to write a ConfigMap must not be enough to have an object deleted.
 *
 *   report.objects    for the ID of each declared object: the hash of its content, and the time of its file
 *   report.needed     the hashes of their namespaces, and of their kinds (hash_kind)
 *   report.started    for the ID of each object that runs once: the hash of its last run (hash_run)
 *   report.problems   texts for keelson status
 *   applied           for each ID: its reference (objects.h), "hash" if it is current, "missing": since when,
 *                     "confirmed" if the user wants it pruned, "goesInUse": false when its use is reported and true
 *                     once that is confirmed, and for a CRD "defines": hash_kind
 *   files             the hash of the directory's listing
 *   full, retry       when all objects were last applied; when a pass last left work */
#include "common/base.h"
#include "tools/keelson/manifests/manifests.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/map.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/manifests/declaration.h"
#include "tools/keelson/manifests/directory.h"
#include "tools/keelson/manifests/documents.h"
#include "tools/keelson/manifests/objects.h"
#include "tools/keelson/membership/clocks.h"
#include "tools/keelson/pki/backup_key.h"

#define LOOK_S 3
#define QUIET_S 2        /* a file that has changed more recently may be incomplete */
#define FULL_S 60        /* between two applies of an unchanged object */
#define RETRY_S 10       /* also how long an object must be missing before it is pruned */
#define OBJECTS_MAX 2000 /* the reports of all masters must fit one ConfigMap */
#define STARTS_KEPT 500
#define PROBLEMS_MAX 20
#define ID_SIZE 17
#define CONFIRMATION "manifests.confirm" /* outside the directory, which may be read-only or unmounted */

struct declared {
    const struct json *object;
    const char *path;
    char *name;
    char id[ID_SIZE], hash[ID_SIZE];
    int64_t modified_s;
};

struct pass {
    const struct cluster *c;
    struct json_doc *d;
    struct json *state, *applied, *problems;
    size_t problem_count;
    struct map declared;    /* ID → struct declared, in the order of the files */
    struct json *others;    /* for each other master's name, its report */
    struct json *reports;   /* for each present or former master's ID, its whole report; null: unreadable */
    const char *unreported; /* a master whose declarations are unknown; NULL: none */
    struct objects objects;
    uint8_t key[SEALED_KEY_SIZE];
    int64_t now_s;
    bool is_full, leaves_work, has_confirmation;
};

static void problem(struct pass *p, const char *path, const char *name, const char *text)
{
    SCOPED(buf_release) struct buf line = {0};
    buf_printf(&line, "%s: %s%s%s", path, name, name[0] == '\0' ? "" : ": ", text);
    line.size = MIN(line.size, (size_t)1000);
    while (!json_utf8(buf_slice(&line))) /* a message may have been cut inside a character */
        line.size--;
    if (++p->problem_count <= PROBLEMS_MAX)
        json_append(p->problems, json_new_string(p->d, buf_slice(&line)));
}

/* With the cluster's key, because the readers of the report must not guess a Secret's value. */
static void hash_text(const struct pass *p, struct slice text, char ret[ID_SIZE])
{
    SCOPED(buf_release) struct buf keyed = {0};
    char hash[TLS_SHA256_TEXT];
    buf_append(&keyed, (const char *)p->key, sizeof p->key);
    buf_append_slice(&keyed, text);
    tls_sha256_text(buf_slice(&keyed), hash);
    memcpy(ret, hash, ID_SIZE - 1);
    ret[ID_SIZE - 1] = '\0';
}

static void hash_json(const struct pass *p, const struct json *value, char ret[ID_SIZE])
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(value, &text);
    hash_text(p, buf_slice(&text), ret);
}

static void hash_kind(const struct pass *p, struct slice group, struct slice kind, char ret[ID_SIZE])
{
    SCOPED_TEXT char *text = mem_printf("%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(kind));
    hash_text(p, slice_str(text), ret);
}

/* --- reading --- */

static void declared_free(struct declared *o)
{
    mem_free(o->name);
    mem_free(o);
}

static void declare(struct pass *p, const struct json *file, const struct json *object)
{
    struct declared *o = NEW(struct declared);
    struct buf name = {0};
    documents_name(object, &name);
    *o = (struct declared){.object = object,
                           .path = json_string_at(file, "path").data,
                           .name = name.data,
                           .modified_s = json_int_at(file, "modified", 0)};
    hash_text(p, buf_slice(&name), o->id);
    hash_json(p, object, o->hash);
    const struct declared *first = map_get(&p->declared, slice_str(o->id));
    if (first == NULL && p->declared.size < OBJECTS_MAX) {
        map_put(&p->declared, slice_str(o->id), o);
        return;
    }
    SCOPED_TEXT char *text = first == NULL ? mem_printf("the manifests have more than %d objects", OBJECTS_MAX)
                                           : mem_printf("it differs from the one in %s, which is applied", first->path);
    if (first == NULL || strcmp(first->hash, o->hash) != 0) /* projects often repeat a Namespace */
        problem(p, o->path, o->name, text);
    declared_free(o);
}

static void read_file(struct pass *p, const struct json *file)
{
    const char *path = json_string_at(file, "path").data;
    struct json *objects = NULL;
    SCOPED(buf_release) struct buf text = {0};
    struct err why;
    if (json_get(file, "error") != NULL) {
        problem(p, path, "", json_string_at(file, "error").data);
    } else if (directory_read(path, json_string_at(file, "version").data, &text, &why) != 0) {
        problem(p, path, "", why.message);
        p->leaves_work = true; /* the listing does not show that a writer has closed it */
    } else if (documents_parse(p->d, buf_slice(&text), &objects, &why) != 0) {
        problem(p, path, "", why.message);
    } else {
        for (struct json_iterator i = json_iterate(objects); json_next(&i);)
            declare(p, file, i.value);
    }
}

/* --- confirmations --- */

/* A confirmation counts once, and only for the objects that are missing now. */
static bool take_confirmation(const struct pass *p)
{
    SCOPED_TEXT char *path = mem_printf("%s/" CONFIRMATION, p->c->directory);
    return p->has_confirmation && unlink(path) == 0;
}

static bool awaits_confirmation(const struct json *missing) { return !json_bool_at(missing, "confirmed", false); }

static void confirm_missing(struct pass *p, bool confirms)
{
    for (struct json_iterator i = json_iterate(p->applied); json_next(&i);) {
        if (map_get(&p->declared, i.key) != NULL || json_string_at(i.value, "uid").size == 0)
            continue;
        if (confirms && json_get(i.value, "goesInUse") != NULL)
            json_set_bool(p->d, i.value, "goesInUse", true);
        if (!json_bool_at(i.value, "goesInUse", false)) /* it counts only while each pass reports it */
            (void)json_remove(i.value, "goesInUse");
        if (confirms)
            json_set_bool(p->d, i.value, "confirmed", true);
    }
}

/* --- the other masters --- */

static int save(struct pass *p, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(p->state, &text);
    const int rv = state_write(p->c, REPORT_MANIFESTS_FILE, buf_slice(&text), reterr);
    return rv == 0 ? report_run(p->c, reterr) : rv;
}

static void add_needs(const struct pass *p, const struct json *object, struct slice namespace, struct json *needed)
{
    char id[ID_SIZE];
    hash_kind(p, documents_group(object), json_string_at(object, "kind"), id);
    json_set_int(p->d, needed, id, 1);

    hash_text(p, namespace, id);
    json_set_int(p->d, needed, id, 1);
}

/* A file that cannot be read may still have its earlier objects, so they stay declared. */
static int publish_declared(struct pass *p, struct err *reterr)
{
    struct json *report = json_ensure_object(p->d, p->state, "report"), *before = json_get(report, "objects");
    struct json *objects = json_new_object(p->d), *needed = json_new_object(p->d);
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&p->declared, &i)) != NULL;) {
        const struct declared *o = e->value;
        char text[ID_SIZE + DECIMAL_TEXT_SIZE];
        (void)snprintf(text, sizeof text, "%s %" PRId64, o->hash, o->modified_s); /* fits */
        json_add_slice(p->d, objects, map_key(e), json_new_str(p->d, text));
        add_needs(p, o->object, json_string_at(o->object, "metadata.namespace"), needed);
    }
    for (struct json_iterator i = json_iterate(p->applied); json_next(&i);)
        if (map_get(&p->declared, i.key) == NULL && awaits_confirmation(i.value))
            add_needs(p, i.value, json_string_at(i.value, "namespace"), needed);

    for (struct json_iterator i = json_iterate(before); p->problem_count > 0 && json_next(&i);)
        if (map_get(&p->declared, i.key) == NULL && json_size(objects) < OBJECTS_MAX)
            json_add_slice(p->d, objects, i.key, json_share(p->d, i.value));
    for (struct json_iterator i = json_iterate(json_get(report, "needed")); p->problem_count > 0 && json_next(&i);)
        if (json_size(needed) < OBJECTS_MAX)
            json_set_int(p->d, needed, i.key.data, 1);

    if (json_same(before, objects) && json_same(json_get(report, "needed"), needed))
        return report_run(p->c, reterr); /* an earlier attempt may have failed */
    json_set(p->d, report, "objects", objects);
    json_set(p->d, report, "needed", needed);
    return save(p, reterr);
}

/* A store that has lost its log once has another ID than its master's report. NULL: there is no readable report. */
static const struct json *report_of(const struct pass *p, const struct member_state *m)
{
    char id[ID_SIZE];
    (void)snprintf(id, sizeof id, "%016" PRIx64, m->id);
    const struct json *own = json_get(p->reports, id);
    if (own != NULL)
        return json_type(own) == JSON_NULL ? NULL : own;

    for (struct json_iterator i = json_iterate(p->reports); json_next(&i);)
        if (json_type(i.value) != JSON_NULL && slice_is(json_string_at(i.value, "host"), m->name))
            return i.value;
    return NULL;
}

static void parse_reports(struct pass *p, const struct json *texts)
{
    for (struct json_iterator i = json_iterate(texts); json_next(&i);) {
        struct json *report;
        const bool is_readable = json_parse(p->d, json_string(i.value), &report, NULL) == 0;
        json_add_slice(p->d, p->reports, i.key, is_readable ? json_share(p->d, report) : json_new_null(p->d));
    }
}

/* A restored cluster has reports of masters that are no members. */
static int fetch_others(struct pass *p, struct err *reterr)
{
    struct members_state masters;
    struct json *map;
    int rv = members_fetch_confirmed(p->c, &masters, reterr);
    if (rv != 0)
        return rv;
    const int status = api_request(p->objects.api, "GET", REPORTS_PATH, NULL, p->d, &map, reterr);
    parse_reports(p, json_get(map, "data"));
    for (const struct member_state *m = masters.list; m < masters.list + masters.count; m++) {
        if (m->witness || strcmp(m->name, p->c->host.name) == 0)
            continue;
        const struct json *report = report_of(p, m);
        if (report == NULL)
            p->unreported = json_string(json_new_str(p->d, m->name)).data;
        else if (json_at(report, "manifests.objects") != NULL)
            json_set(p->d, p->others, m->name, json_share(p->d, json_get(report, "manifests")));
    }
    return status == 404 ? 0 : api_result(status, reterr);
}

/* Returns the master whose different version of the object wins, or NULL. */
static const char *newer_master(const struct pass *p, const struct declared *o)
{
    for (struct json_iterator i = json_iterate(p->others); json_next(&i);) {
        struct slice rest = json_string(json_get(json_get(i.value, "objects"), o->id));
        const struct slice hash = slice_cut(&rest, ' ');
        if (rest.size == 0 || slice_is(hash, o->hash))
            continue;
        const int64_t modified_s = strtoll(rest.data, NULL, 10);
        if (modified_s > o->modified_s || (modified_s == o->modified_s && strcmp(i.key.data, p->c->host.name) < 0))
            return i.key.data;
    }
    return NULL;
}

static bool is_declared_elsewhere(const struct pass *p, struct slice id)
{
    for (struct json_iterator i = json_iterate(p->others); json_next(&i);)
        if (json_get_slice(json_get(i.value, "objects"), id) != NULL)
            return true;
    return false;
}

/* --- writing --- */

static void fail(struct pass *p, const char *path, const char *name, const struct err *why)
{
    problem(p, path, name, why->message);
    p->leaves_work = true;
}

/* A run's results end with its namespace, so a new namespace of that name needs another run. */
static int hash_run(struct pass *p, const struct declared *o, char ret[ID_SIZE], struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_append_str(&text, o->hash);
    const int rv = objects_namespace_uid(&p->objects, o->object, &text, reterr);

    hash_text(p, buf_slice(&text), ret);
    return rv;
}

static bool reports_start(const struct json *report, const char *id, const char *run)
{
    return slice_is(json_string(json_get(json_get(report, "started"), id)), run);
}

/* Reports of former masters count too, because a restored cluster has only those. */
static bool has_started(const struct pass *p, const char *id, const char *run)
{
    for (struct json_iterator i = json_iterate(p->reports); json_next(&i);)
        if (reports_start(json_get(i.value, "manifests"), id, run))
            return true;
    return false;
}

/* The record is saved at once, because the rest of the pass may fail. */
static int apply_once(struct pass *p, const struct declared *o, const struct json *object, struct json *entry,
                      struct err *reterr)
{
    char run[ID_SIZE];
    int rv = hash_run(p, o, run, reterr);
    if (rv != 0 || reports_start(json_get(p->state, "report"), o->id, run))
        return rv;

    rv = has_started(p, o->id, run) ? 0 : objects_apply(&p->objects, object, entry, reterr);
    if (rv != 0)
        return rv;
    json_set_str(p->d, json_ensure_object(p->d, p->state, "report.started"), o->id, run);
    return save(p, reterr);
}

static int apply_declaration(struct pass *p, const struct declared *o, struct json *entry, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *object = declaration_of(d, o->object);
    return declaration_runs_once(object) ? apply_once(p, o, object, entry, reterr)
                                         : objects_apply(&p->objects, object, entry, reterr);
}

/* A file that is missing for a while must not repeat its Jobs, so only pruning and the limit end a record. */
static void forget_starts(struct pass *p)
{
    struct json *started = json_at(p->state, "report.started");
    for (struct json_iterator i = json_iterate(started); json_size(started) > STARTS_KEPT && json_next(&i);)
        if (map_get(&p->declared, i.key) == NULL)
            json_iterator_remove(&i);
}

static void apply(struct pass *p, const struct declared *o)
{
    struct json *entry = json_ensure_object(p->d, p->applied, o->id);
    const char *winner = newer_master(p, o);
    struct err why;
    (void)json_remove(entry, "missing");
    (void)json_remove(entry, "confirmed");
    (void)json_remove(entry, "goesInUse");

    if (documents_is_crd(o->object)) {
        char kind[ID_SIZE];
        hash_kind(p, json_string_at(o->object, "spec.group"), json_string_at(o->object, "spec.names.kind"), kind);
        json_set_str(p->d, entry, "defines", kind);
    }

    if (winner == NULL && !p->is_full && slice_is(json_string_at(entry, "hash"), o->hash))
        return;
    (void)json_remove(entry, "hash");
    if (winner != NULL)
        (void)err_set(&why, ERR_CONFLICT, "the master %s has a newer, different version: copy its file here", winner);
    if (winner != NULL || apply_declaration(p, o, entry, &why) != 0)
        fail(p, o->path, o->name, &why);
    else
        json_set_str(p->d, entry, "hash", o->hash);
}

static void apply_all(struct pass *p, bool first)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&p->declared, &i)) != NULL;)
        if (documents_comes_first(((const struct declared *)e->value)->object) == first)
            apply(p, e->value);
}

/* An object without a namespace gets another ID when its file names one. */
static bool is_declared_by_uid(const struct pass *p, struct slice uid)
{
    for (struct json_iterator i = json_iterate(p->applied); json_next(&i);)
        if (slice_equal(json_string_at(i.value, "uid"), uid) && map_get(&p->declared, i.key) != NULL)
            return true;
    return false;
}

/* Returns a master that needs this Namespace or CRD, or NULL. */
static const char *find_user(const struct pass *p, const struct json *entry)
{
    char name[ID_SIZE];
    hash_text(p, json_string_at(entry, "name"), name);
    const struct slice key =
        documents_is_kind(entry, "", "Namespace") ? slice_str(name) : json_string_at(entry, "defines");
    if (key.size == 0)
        return NULL;

    for (struct json_iterator i = json_iterate(p->others); json_next(&i);)
        if (json_get_slice(json_get(i.value, "needed"), key) != NULL)
            return i.key.data;
    return json_get_slice(json_at(p->state, "report.needed"), key) != NULL ? p->c->host.name : NULL;
}

/* Returns as objects_delete does. */
static int delete_unused(struct pass *p, struct json *entry, struct err *reterr)
{
    if (p->unreported != NULL)
        return err_set(reterr, ERR_UNAVAILABLE, "the master %s has not reported its manifests: start or remove it",
                       p->unreported);

    const char *user = find_user(p, entry);
    if (user == NULL ? !awaits_confirmation(entry) : json_bool_at(entry, "goesInUse", false))
        return objects_delete(&p->objects, entry, reterr);

    const int exists = objects_exist(&p->objects, entry, reterr); /* the user or another master may have deleted it */
    if (exists <= 0)
        return exists;
    if (user == NULL)
        return err_set(reterr, ERR_CONFLICT,
                       "it has left the files. To delete the missing objects, run: touch %s/" CONFIRMATION,
                       p->c->directory);

    json_set_bool(p->d, entry, "goesInUse", false);
    return err_set(reterr, ERR_CONFLICT,
                   "%s has applied other objects that may go with it. To delete them too, run: touch %s/" CONFIRMATION,
                   user, p->c->directory);
}

/* Returns true if the entry of an object that has left the files is no longer needed. */
static bool prune(struct pass *p, struct slice id, struct json *entry)
{
    const struct slice uid = json_string_at(entry, "uid");
    struct err why;
    if (!p->c->prune_manifests || uid.size == 0 || is_declared_elsewhere(p, id) || is_declared_by_uid(p, uid))
        return true;
    if (json_get(entry, "missing") == NULL)
        json_set_int(p->d, entry, "missing", p->now_s);
    if (time_is_recent(json_int_at(entry, "missing", 0), p->now_s, RETRY_S)) {
        p->leaves_work = true;
        return false;
    }
    SCOPED_TEXT char *name =
        mem_printf("%s %s", json_string_at(entry, "kind").data, json_string_at(entry, "name").data);
    const int rv = delete_unused(p, entry, &why);
    if (rv == 1)
        (void)fprintf(stderr, "pruned %s, which has left the manifests\n", name);
    else if (rv < 0)
        fail(p, "pruning", name, &why);
    return rv >= 0;
}

static void prune_all(struct pass *p)
{
    struct json *started = json_at(p->state, "report.started");
    for (struct json_iterator i = json_iterate(p->applied); json_next(&i);) {
        if (map_get(&p->declared, i.key) != NULL || !prune(p, i.key, i.value))
            continue;

        if (p->c->prune_manifests && started != NULL) /* an add-on that returns needs its Jobs again */
            (void)json_remove(started, i.key.data);
        json_iterator_remove(&i);
    }
}

/* --- the task --- */

static int converge(struct pass *p, const struct json *files, struct err *reterr)
{
    const bool confirms = take_confirmation(p);
    for (struct json_iterator i = json_iterate(files); json_next(&i);)
        read_file(p, i.value);
    if (files != NULL && p->c->prune_manifests)
        confirm_missing(p, confirms && p->problem_count == 0);

    int rv = publish_declared(p, reterr);
    if (rv != 0 || (rv = fetch_others(p, reterr)) != 0)
        return rv;
    apply_all(p, true);
    apply_all(p, false);
    forget_starts(p);
    if (files == NULL) /* a directory that is gone may only be unmounted */
        json_set(p->d, p->state, "applied", json_new_object(p->d));
    else if (p->problem_count == 0)
        prune_all(p);
    if (p->objects.is_down)
        return err_set(reterr, ERR_UNAVAILABLE, "the API does not respond");
    char *more = mem_printf("and %zu more objects or files", p->problem_count - PROBLEMS_MAX);
    if (p->problem_count > PROBLEMS_MAX)
        json_append(p->problems, json_new_str(p->d, more));
    mem_free(more);
    json_set(p->d, json_get(p->state, "report"), "problems", p->problems);
    json_set_int(p->d, p->state, "retry", p->leaves_work ? p->now_s : 0);
    if (p->is_full)
        json_set_int(p->d, p->state, "full", p->now_s);
    return 0;
}

static bool is_being_written(const struct json *files, int64_t now_s)
{
    for (struct json_iterator i = json_iterate(files); json_next(&i);) {
        const int64_t age_s = now_s - json_int_at(i.value, "changed", 0);
        if (age_s >= 0 && age_s < QUIET_S)
            return true;
    }
    return false;
}

static int run_if_due(struct pass *p, const struct json *files, struct err *reterr)
{
    const int64_t retry_s = json_int_at(p->state, "retry", 0);
    char listing[ID_SIZE] = "";
    if (files != NULL)
        hash_json(p, files, listing);
    p->is_full = json_size(files) > 0 && !time_is_recent(json_int_at(p->state, "full", 0), p->now_s, FULL_S);
    if (!p->is_full && !p->has_confirmation && slice_is(json_string_at(p->state, "files"), listing) &&
        (retry_s == 0 || time_is_recent(retry_s, p->now_s, RETRY_S)))
        return 0;
    p->objects = (struct objects){cluster_admin(p->c, reterr), p->d, json_new_object(p->d), false};
    int rv = p->objects.api == NULL ? ERR_TLS : converge(p, files, reterr);
    json_set_str(p->d, p->state, "files", listing);
    if (rv == 0)
        rv = save(p, reterr);
    api_close(p->objects.api);
    return rv;
}

int64_t manifests_due_s(const struct cluster *c) { return cluster_has_master(c) ? time(NULL) + LOOK_S : 0; }

int manifests_run(const struct cluster *c, struct err *reterr)
{
    struct pass p = {.c = c, .d = json_doc_new(), .now_s = time(NULL)};
    SCOPED_TEXT char *directory = mem_printf("%s/" MANIFESTS_DIRECTORY, c->directory);
    p.has_confirmation = state_exists(c, CONFIRMATION); /* before the listing, which must show what it confirms */
    const struct json *files = directory_list(p.d, directory);
    p.state = report_manifests_state(c, p.d);
    p.applied = json_ensure_object(p.d, p.state, "applied");
    p.problems = json_new_array(p.d);
    p.others = json_new_object(p.d);
    p.reports = json_new_object(p.d);
    int rv = 0;
    const bool is_used = files != NULL || json_string_at(p.state, "files").size > 0;
    if (is_used && !is_being_written(files, p.now_s) && (rv = backup_key_bytes(c, p.key, reterr)) == 0)
        rv = run_if_due(&p, files, reterr);
    const bool is_idle = files == NULL; /* its creation wakes the task, but a change in a subdirectory would not */
    MAP_RELEASE_WITH(&p.declared, declared_free);
    json_doc_free(p.d);
    return rv < 0 ? err_wrap(reterr, rv, "apply the manifests") : is_idle ? 0 : TASK_PENDING;
}
