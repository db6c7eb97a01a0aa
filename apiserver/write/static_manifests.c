/* Parses and validates static admission manifests. One mistake refuses the whole directory. */
#include "common/base.h"

#include "apiserver/write/static_manifests.h"
#include "apiserver/verbs/admission/admission_policy.h"
#include "apiserver/verbs/verbs.h"
#include "common/encoding/json_threads.h"
#include "common/encoding/utf8.h"
#include "common/encoding/yaml.h"
#include "common/kube/config_directory.h"
#include "common/kube/config_file.h"

#include <stdlib.h>

#define API_VERSION "admissionregistration.k8s.io/v1"

struct static_manifests {
    unsigned references;
    struct json_doc *doc;
    struct arena memory;
    struct objects {
        const struct kind *kind; /* NULL: webhooks have no bindings */
        const struct json **trees;
        size_t count, capacity;
    } of[2];
};

static struct slice name_of(const struct json *o) { return json_string_at(o, "metadata.name"); }

static bool has_name(const struct objects *all, struct slice name)
{
    for (size_t i = 0; i < all->count; i++)
        if (slice_equal(name_of(all->trees[i]), name))
            return true;
    return false;
}

/* These objects must work before the API does, so they cannot depend on its objects. */
static void check_independent(struct check *c, const struct json *o)
{
    static const char *const params[] = {"spec.paramKind", "spec.paramRef"};
    for (size_t i = 0; i < ARRAY_LEN(params); i++)
        if (json_at(o, params[i]) != NULL)
            check_fail_at(c, params[i], CHECK_FORBIDDEN, NULL, "is not supported for static manifests");

    for (struct json_iterator i = json_iterate(json_get(o, "webhooks")); json_next(&i);) {
        SCOPED_TEXT char *path = mem_printf("webhooks[%zu].clientConfig.service", i.position - 1);
        if (json_at(i.value, "clientConfig.service") != NULL)
            check_fail_at(c, path, CHECK_FORBIDDEN, NULL, "is not supported for static manifests; use url instead");
    }
}

/* Applies the API's rules for a new object, and those of files. */
static int admit(struct json_doc *d, const struct objects *all, const struct json *body, struct json **ret,
                 struct failure *f)
{
    SCOPED(strict_release) struct strict unknown = {.count = 0};
    const struct verb_facts facts = {.kind = all->kind, .strict = &unknown};
    struct verb_result result = {.draft = NULL};
    const struct slice name = name_of(body);
    if (!slice_has_suffix(name, SLICE(STATIC_SUFFIX)))
        return failure_set(f, ERR_INVALID, "\"%.*s\" must have a name ending with \"" STATIC_SUFFIX "\"",
                           SLICE_ARGS(name));
    if (has_name(all, name))
        return failure_set(f, ERR_INVALID, "duplicate name \"%.*s\"", SLICE_ARGS(name));

    const int code = verb_create(&facts, d, body, &result, f);
    buf_release(&result.bytes);
    if (unknown.count > 0) { /* a misspelled field would weaken the guard */
        SCOPED(buf_release) struct buf text = {0};
        strict_message(&unknown, &text);
        failure_release(f);
        return failure_set(f, ERR_INVALID, "\"%.*s\": %s", SLICE_ARGS(name), text.data);
    }
    if (code != 0)
        return code;

    *ret = json_copy(d, result.object);
    (void)json_remove(json_get(*ret, "metadata"), "uid"); /* it may be absent */
    admission_check_expressions(&f->check, all->kind, *ret);
    check_independent(&f->check, *ret);
    return f->check.count == 0 ? 0 : failure_invalid(f, all->kind, name);
}

static int add_object(struct static_manifests *m, struct objects *all, const struct json *body, struct err *reterr)
{
    SCOPED(failure_release) struct failure f = {.code = 0};
    struct json *o = NULL;
    if (admit(m->doc, all, body, &o, &f) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "%s", f.message.data);

    json_freeze(o);
    ARENA_GROW(&m->memory, all->trees, all->count, all->capacity, 4);
    all->trees[all->count++] = o;
    return 0;
}

/* A document is an object, a list of one kind, or a List of such documents. */
static int add_document(struct static_manifests *m, const struct json *document, struct err *reterr)
{
    const struct slice kind = json_string_at(document, "kind"), version = json_string_at(document, "apiVersion");
    int code = 0;
    const bool is_list = slice_has_suffix(kind, SLICE("List"));
    if (is_list && json_type(json_get(document, "items")) != JSON_ARRAY)
        return err_set(reterr, ERR_BAD_REQUEST, "items: must be a list");
    if (slice_is(kind, "List") && slice_is(version, "v1")) {
        for (struct json_iterator i = json_iterate(json_get(document, "items")); code == 0 && json_next(&i);)
            code = add_document(m, i.value, reterr);
        return code;
    }

    const struct slice item = slice_of(kind.data, kind.size - (is_list ? strlen("List") : 0));
    struct objects *all = m->of[1].kind != NULL && slice_is(item, m->of[1].kind->name) ? &m->of[1] : &m->of[0];
    if (!slice_is(item, all->kind->name) || !slice_is(version, API_VERSION))
        return err_set(reterr, ERR_BAD_REQUEST, "unsupported kind \"%.*s\" of \"%.*s\": this directory is for %s of %s",
                       SLICE_ARGS(kind), SLICE_ARGS(version), all->kind->name, API_VERSION);
    if (!is_list)
        return add_object(m, all, document, reterr);
    for (struct json_iterator i = json_iterate(json_get(document, "items")); code == 0 && json_next(&i);)
        code = add_object(m, all, i.value, reterr);
    return code;
}

static int add_file(struct static_manifests *m, struct slice text, struct err *reterr)
{
    SCOPED(buf_release) struct buf json = {0};
    struct json *root = NULL;
    text = utf8_without_mark(text);
    if (json_parse(m->doc, text, &root, NULL) == 0) /* YAML 1.1 lacks some of JSON's escapes */
        return add_document(m, root, reterr);

    int code = yaml_documents_to_json(text, &json, reterr);
    code = code != 0 ? code : json_parse(m->doc, buf_slice(&json), &root, reterr);
    for (struct json_iterator i = json_iterate(root); code == 0 && json_next(&i);)
        if (json_type(i.value) != JSON_NULL)
            code = add_document(m, i.value, reterr);
    return code;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(name_of(*(const struct json *const *)a), name_of(*(const struct json *const *)b));
}

static int add_files(struct static_manifests *m, const char *directory, struct err *reterr)
{
    SCOPED(config_directory_release) struct config_directory c = {0};
    const int code = config_directory_read(directory, &c, reterr);
    if (code != 0)
        return code;
    for (size_t i = 0; i < c.count; i++)
        if (add_file(m, c.files[i].text, reterr) != 0)
            return err_wrap(reterr, ERR_BAD_REQUEST, "%s", c.files[i].path);

    for (size_t i = 0; i < m->of[1].count; i++) {
        const struct slice policy = json_string_at(m->of[1].trees[i], "spec.policyName");
        if (!has_name(&m->of[0], policy))
            return err_set(reterr, ERR_BAD_REQUEST, "binding \"%.*s\" references policy \"%.*s\", which is not in %s",
                           SLICE_ARGS(name_of(m->of[1].trees[i])), SLICE_ARGS(policy), directory);
    }
    for (size_t i = 0; i < ARRAY_LEN(m->of); i++)
        if (m->of[i].count > 0)
            qsort((void *)m->of[i].trees, m->of[i].count, sizeof(struct json *), by_name);
    return 0;
}

int static_manifests_read(const char *directory, const struct kind *kind, const struct kind *binding,
                          struct static_manifests **ret, struct err *reterr)
{
    struct static_manifests *m = NEW(struct static_manifests);
    *m = (struct static_manifests){.references = 1, .doc = json_doc_new(), .of = {{.kind = kind}, {.kind = binding}}};
    const int code = add_files(m, directory, reterr);
    if (code == 0)
        *ret = m;
    else
        static_manifests_unref(m);
    return code;
}

struct static_manifests *static_manifests_ref(struct static_manifests *m)
{
    if (m != NULL)
        m->references++;
    return m;
}

void static_manifests_unref(struct static_manifests *m)
{
    if (m == NULL || --m->references > 0)
        return;
    json_doc_free(m->doc);
    arena_clear(&m->memory);
    mem_free(m);
}

size_t static_manifests_of(const struct static_manifests *m, const struct kind *k, const struct json *const **ret)
{
    for (size_t i = 0; m != NULL && i < ARRAY_LEN(m->of); i++) {
        if (m->of[i].kind == k) {
            *ret = m->of[i].trees;
            return m->of[i].count;
        }
    }
    return 0;
}
