/* Reads Ingresses, and prints the verdicts on their annotations and paths; see ingress_check.h. */
#include "common/base.h"
#include "tools/keelson/cmd/ingress_check.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/kube/ingress_nginx.h"
#include "common/text_file.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/caller/user_api.h"
#include "tools/keelson/manifests/directory.h"
#include "tools/keelson/manifests/documents.h"

#define EXIT_PROBLEMS 3

enum outcome { WORKS, DIFFERS, REFUSED, OUTCOMES };

struct tally {
    size_t of[OUTCOMES], unreadable, global_guards;
};

/* tests/ingress/differential.py accepts only these topics. */
static const char common_differences[] =
    "All Ingresses differ from ingress-nginx in:\n"
    "  header names: pods and clients get them in lower case\n"
    "  header sizes: all headers of a message share --max-header-bytes, so larger ones pass\n"
    "  unencoded targets: over HTTP/1, a non-ASCII byte in a path or query gives 400\n"
    "  forwarded headers: only --proxies may send Forwarded, and X-Forwarded-Host does not replace Host\n"
    "  HTTP/1.0: the pod gets that version too, and GET, HEAD or DELETE with a body gives 413\n"
    "  uploads: one with Content-Length reaches the pod as it arrives, and may break off; an empty one may stay "
    "chunked\n"
    "  X-Accel-Redirect: it reaches the client, and is not followed\n"
    "  shared hosts: a host's oldest Ingress must list other namespaces in keelson.io/share-hosts\n";

/* --- one Ingress --- */

static enum outcome judge_annotations(const struct json *ingress, struct buf *works, struct buf *lines)
{
    enum outcome worst = WORKS;
    for (struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations")); json_next(&i);) {
        const bool is_text = json_type(i.value) == JSON_STRING || json_type(i.value) == JSON_NULL;
        const struct ingress_verdict v =
            ingress_annotation_judge(ingress, i.key, is_text ? json_string(i.value) : SLICE("?"));
        const struct slice name =
            slice_from(i.key, slice_has_prefix(i.key, SLICE(NGINX_PREFIX)) ? strlen(NGINX_PREFIX) : 0);
        if (v.class == INGRESS_ANNOTATION_UNRELATED || !nginx_is_text(name))
            continue;
        const enum outcome one = !is_text || v.class >= INGRESS_ANNOTATION_GUARDS_PATHS ? REFUSED
                                 : v.class == INGRESS_ANNOTATION_IGNORED                ? DIFFERS
                                                                                        : WORKS;
        if (is_text && v.class == INGRESS_ANNOTATION_HONORED)
            buf_printf(works, "%s%.*s", works->size == 0 ? "  works: " : ", ", SLICE_ARGS(name));
        else
            buf_printf(lines, "  %s: %.*s: %s\n",
                       one == REFUSED   ? "refused"
                       : one == DIFFERS ? "differs"
                                        : "needless",
                       SLICE_ARGS(name), is_text ? v.reason : "the API takes only quoted values");
        worst = MAX(worst, one);
    }
    return worst;
}

static enum outcome judge_paths(const struct json *ingress, struct buf *lines)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *values = nginx_values(d, ingress);
    const size_t before = lines->size;
    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);)
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);) {
            const struct slice path = json_string_at(i.value, "path");
            const char *why = json_at(i.value, "backend.resource") != NULL ? "its backend is not a Service"
                              : path.size > 0 && nginx_path_is_regex(values, path) && !nginx_is_regex(path)
                                  ? "it is not a supported regular expression"
                                  : NULL;
            if (why != NULL)
                buf_printf(lines, "  differs: the path %.*s: %s\n", SLICE_ARGS(nginx_is_text(path) ? path : SLICE("")),
                           why);
        }
    return lines->size > before ? DIFFERS : WORKS;
}

/* `file` may be NULL. */
static void judge(const struct json *ingress, const char *file, struct tally *t)
{
    static const char *const words[] = {"works", "differs", "refused"};
    const struct slice namespace = json_string_at(ingress, "metadata.namespace");
    SCOPED(buf_release) struct buf works = {0}, lines = {0};
    const enum outcome annotations = judge_annotations(ingress, &works, &lines), paths = judge_paths(ingress, &lines);
    enum outcome outcome = MAX(annotations, paths);
    if (file != NULL && !slice_is(json_string_at(ingress, "apiVersion"), "networking.k8s.io/v1")) {
        buf_append_str(&lines, "  refused: apiVersion: only networking.k8s.io/v1 is served\n");
        outcome = REFUSED;
    }
    buf_append_str(&works, works.size > 0 ? "\n" : "");
    buf_append_slice(&works, buf_slice(&lines));
    (void)printf("%s%s%.*s%s%.*s: %s\n%s", file == NULL ? "" : file, file == NULL ? "" : ": ", SLICE_ARGS(namespace),
                 namespace.size > 0 ? "/" : "", SLICE_ARGS(json_string_at(ingress, "metadata.name")), words[outcome],
                 works.data);
    t->of[outcome]++;
}

/* --- ingress-nginx's ConfigMap --- */

/* Its name is configurable, so it is known by its keys. No value is printed, because a URL may have a password. */
static void judge_config_map(const struct json *map, const char *file, struct tally *t)
{
    const struct slice namespace = json_string_at(map, "metadata.namespace");

    for (struct json_iterator i = json_iterate(json_get(map, "data")); json_next(&i);) {
        if (!nginx_is_global_guard(i.key, json_string(i.value)))
            continue;
        if (file != NULL)
            (void)printf("%s: ", file);
        (void)printf("ConfigMap %.*s%s%.*s: not enforced: %.*s may restrict access to all Ingresses: "
                     "annotate each Ingress instead\n",
                     SLICE_ARGS(namespace), namespace.size > 0 ? "/" : "",
                     SLICE_ARGS(json_string_at(map, "metadata.name")), SLICE_ARGS(i.key));
        t->global_guards++;
    }
}

/* --- sources --- */

/* The YAML parser quotes the value that it refuses. */
static void hide_quotation(struct err *why)
{
    struct slice rest = slice_str(why->message);
    if (!slice_is(slice_cut(&rest, ':'), "yaml"))
        return;

    const struct slice place = slice_cut(&rest, ':');
    SCOPED_TEXT char *line = mem_slice_dup(slice_has_prefix(place, SLICE(" line ")) ? place : SLICE(" a value"));
    (void)err_set(why, why->code, "yaml:%s is invalid, and is not shown because the file may have a Secret", line);
}

static void report_unreadable(const char *file, const char *why, struct tally *t)
{
    (void)printf("%s: not read: %s\n", file, why);
    t->unreadable++;
}

/* A directory also holds values, kustomizations and templates, which matter only if they may have an Ingress. */
static void check_file(const char *file, bool is_named, struct tally *t)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *objects = NULL;
    SCOPED(buf_release) struct buf text = {0};
    struct err why;
    const int error = strcmp(file, "-") == 0 ? fd_read_all(STDIN_FILENO, (size_t)DIRECTORY_BYTES_MAX, &text) : 0;
    const int rv = error != 0               ? err_set_errno(&why, error, "read")
                   : strcmp(file, "-") == 0 ? 0
                                            : directory_read(file, NULL, &text, &why);
    if (rv != 0 || (documents_parse(d, buf_slice(&text), &objects, &why) != 0 &&
                    (is_named || memmem(text.data, text.size, "Ingress", strlen("Ingress")) != NULL))) {
        if (text.size > 0 && memmem(text.data, text.size, "Secret", strlen("Secret")) != NULL)
            hide_quotation(&why);
        report_unreadable(file, why.message, t);
    }

    const char *name = strcmp(file, "-") == 0 ? "standard input" : file;
    for (struct json_iterator i = json_iterate(objects); json_next(&i);)
        if (slice_is(json_string_at(i.value, "kind"), "Ingress"))
            judge(i.value, name, t);
        else if (slice_is(json_string_at(i.value, "kind"), "ConfigMap"))
            judge_config_map(i.value, name, t);
}

static void check_path(const char *path, struct tally *t)
{
    struct stat s;
    if (strcmp(path, "-") == 0 || stat(path, &s) != 0 || !S_ISDIR(s.st_mode)) {
        check_file(path, true, t);
        return;
    }
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (struct json_iterator i = json_iterate(directory_list(d, path)); json_next(&i);)
        if (json_get(i.value, "error") != NULL)
            report_unreadable(json_string_at(i.value, "path").data, json_string_at(i.value, "error").data, t);
        else
            check_file(json_string_at(i.value, "path").data, false, t);
}

static int see_ingress(void *tally, const struct json *ingress, UNUSED struct err *why)
{
    judge(ingress, NULL, tally);
    return 0;
}

static int see_config_map(void *tally, const struct json *map, UNUSED struct err *why)
{
    judge_config_map(map, NULL, tally);
    return 0;
}

/* A user who may list only Ingresses still gets their verdicts. */
static int check_cluster(const struct ingress_check_options *o, struct tally *t, struct err *reterr)
{
    struct user_api u;
    struct err why;
    const struct user_api_options access = {.kubeconfig = o->kubeconfig, .directory = o->directory, .token = o->token};

    int rv = user_api_open(&access, &u, reterr);
    if (rv == 0)
        rv = api_each(u.api, "/apis/networking.k8s.io/v1/ingresses?limit=200", see_ingress, t, reterr);
    if (rv == 0 && api_each(u.api, "/api/v1/configmaps?limit=20", see_config_map, t, &why) != 0)
        (void)printf("ConfigMaps: not read, so ingress-nginx's global restrictions are unknown: %s\n", why.message);

    user_api_close(&u);
    return rv;
}

int ingress_check(const struct ingress_check_options *o)
{
    struct tally t = {0};
    struct err err;
    if (o->path != NULL)
        check_path(o->path, &t);
    else if (check_cluster(o, &t, &err) != 0)
        return complain(&err);
    if (t.of[WORKS] + t.of[DIFFERS] > 0)
        (void)fputs(common_differences, stdout);
    (void)printf("Ingresses that work: %zu; that differ: %zu; that are refused: %zu\n", t.of[WORKS], t.of[DIFFERS],
                 t.of[REFUSED]);
    if (t.unreadable > 0)
        return 1;
    return t.of[DIFFERS] + t.of[REFUSED] + t.global_guards > 0 ? EXIT_PROBLEMS : 0;
}
