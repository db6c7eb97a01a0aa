/* The simulated cluster that samples are written to: an apiserver in virtual time with the objects of cluster.txt.
 * Included by the programs that use it. */
#ifndef TESTS_SAMPLES_CLUSTER_H
#define TESTS_SAMPLES_CLUSTER_H

#define FIXTURE_TOKENS true
#include "tests/support/api/sim_leaders.h"

#include "apiserver/fields/patch/patch.h"
#include "tests/samples/node.h"
#include "tests/samples/samples.h"

#define MERGE_PATCH "application/merge-patch+json"

struct response {
    int status;
    struct buf body; /* release it */
};

static struct response send_text(struct sim *s, const char *line, const char *accept, const char *type,
                                 struct slice body)
{
    struct client c = {.status = 0};
    client_hand(s->f->api, &c, line, accept, type, body);
    for (const uint64_t until = s->f->d.now_ms + 60000; !c.ended;)
        if (!direct_step(&s->f->d, until))
            broken(s, "%s: no response", line);
    const struct response r = {c.status, c.answer};
    c.answer = (struct buf){0};
    client_release(&c);
    return r;
}

static struct response send_object(struct sim *s, const char *method, const char *path, const struct json *object)
{
    struct buf body = {0};
    char *line = mem_printf("%s %s", method, path);
    json_print(object, &body);
    const struct response r =
        send_text(s, line, NULL, strcmp(method, "PATCH") == 0 ? MERGE_PATCH : NULL, buf_slice(&body));
    mem_free(line);
    buf_release(&body);
    return r;
}

/* NULL: there is no such object. */
static struct json *get_object(struct sim *s, struct json_doc *d, const char *path)
{
    struct json *object = NULL;
    char *line = mem_printf("GET %s", path);
    struct response r = send_text(s, line, NULL, NULL, SLICE(""));
    if (r.status == 200)
        assert_ok(json_parse(d, buf_slice(&r.body), &object, NULL));
    buf_release(&r.body);
    mem_free(line);
    return object;
}

/* Merges `patch` into a stored object without validation, as if an earlier release had accepted the result. */
static void store_unchecked(struct sim *s, const char *path, const struct json *patch)
{
    struct json_doc *d = json_doc_new();
    struct json *object = patch_merge(d, get_object(s, d, path), patch);
    const struct kind *k = sample_kind(object);
    struct buf key = {0}, value = {0};
    assert_non_null(k);
    buf_printf(&key, "/registry/%s/", k->storage_prefix);
    if (k->namespaced)
        buf_printf(&key, "%.*s/", SLICE_ARGS(json_string_at(object, "metadata.namespace")));
    buf_append_slice(&key, json_string_at(object, "metadata.name"));
    (void)json_remove(json_get(object, "metadata"), "resourceVersion");
    json_set_int(d, json_get(object, "metadata"), "generation", json_int_at(object, "metadata.generation", 0) + 1);
    json_print(object, &value);
    direct_put(&s->f->d, buf_slice(&key), buf_slice(&value));
    direct_run_ms(&s->f->d, 20);
    buf_release(&key);
    buf_release(&value);
    json_doc_free(d);
}

/* With `count` repetitions. Returns false if a request meets a limit, and fails the test for any other refusal. */
static UNUSED bool send_requests(struct sim *s, const struct sample_request *r, unsigned count)
{
    bool limited = false;
    for (; r != NULL && !limited; r = r->next) {
        struct json_doc *d = json_doc_new();
        const struct json *body = sample_expand(d, r->body, 1, count);
        if (strcmp(r->method, "MANY") == 0) { /* one POST for each element */
            for (struct json_iterator i = json_iterate(body); json_next(&i);)
                limited |= !send_requests(s, &(struct sample_request){"POST", r->path, i.value, NULL}, 1);
            json_doc_free(d);
            continue;
        }
        if (strcmp(r->method, "STORE") == 0) {
            store_unchecked(s, r->path, body);
            json_doc_free(d);
            continue;
        }
        struct response response = send_object(s, r->method, r->path, body);
        limited = response.status == 422 && strstr(response.body.data, "FieldValueTooMany") != NULL;
        if (response.status >= 300 && !limited)
            broken(s, "%s %s: %.600s", r->method, r->path, response.body.data);
        direct_run_ms(&s->f->d, 20);
        buf_release(&response.body);
        json_doc_free(d);
    }
    return !limited;
}

static UNUSED void stop_node(struct sim *s, struct sample_node *node)
{
    for (int i = 0; !sample_node_stop(node); i++) {
        if (i == 100)
            broken(s, "the node agent or netproxy does not close");
        direct_run_ms(&s->f->d, 100);
    }
}

/* What the sample_feed functions take. */
static UNUSED struct json *list_cluster(struct sim *s, struct json_doc *d)
{
    static const char *const paths[] = {
        "/api/v1/configmaps",
        "/api/v1/namespaces",
        "/api/v1/nodes",
        "/api/v1/pods",
        "/api/v1/secrets",
        "/api/v1/services",
        "/apis/discovery.k8s.io/v1/endpointslices",
        "/apis/gateway.networking.k8s.io/v1/gatewayclasses",
        "/apis/gateway.networking.k8s.io/v1/gateways",
        "/apis/gateway.networking.k8s.io/v1/httproutes",
        "/apis/networking.k8s.io/v1/ingressclasses",
        "/apis/networking.k8s.io/v1/ingresses",
        "/apis/networking.k8s.io/v1/networkpolicies",
    };
    struct json *cluster = json_new_object(d);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const struct json *list = get_object(s, d, paths[i]);
        assert_true(list != NULL || strstr(paths[i], "gateway") != NULL); /* the mutator changes CRDs */
        if (list != NULL)
            json_set(d, cluster, strrchr(paths[i], '/') + 1, json_alias(d, json_get(list, "items")));
    }
    return cluster;
}

#endif
