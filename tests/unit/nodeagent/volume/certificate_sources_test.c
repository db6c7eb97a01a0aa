/* The projected sources clusterTrustBundle and podCertificate, with a simulated API server. */
#include "tests/test.h"

#include "common/encoding/pem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/volume/volume_files.h"
#include "nodeagent/worker/certificate_request.h"
#include "tests/support/api/direct_store.h"
#include "tests/support/api/fake_http.h"

#define BLOCK(digits) "-----BEGIN CERTIFICATE-----\\n" digits "\\n-----END CERTIFICATE-----\\n"
#define BUNDLE(use, pem) "{'metadata':{'labels':{'use':'" use "'}},'spec':{'trustBundle':'" pem "'}}"
#define CERTIFICATE "{'podCertificate':{'signerName':'a.b/c','keyType':'ED25519','credentialBundlePath':'b'}}"

struct fixture {
    struct direct d;
    struct fake_http http;
    struct kube_client *client;
    struct shared_objects objects;
    struct map services;
    struct pod_keys keys;
    struct pod *pod;
    struct pod_data *data;

    int status;        /* the response to each request for certificate kinds; 0: success */
    const char *items; /* the response to their lists */
    int requests, creates, delays, decisions;
    struct err err;
};

static void append_quoted(struct buf *out, const char *text)
{
    for (; *text != '\0'; text++)
        buf_append_char(out, *text == '\'' ? '"' : *text);
}

static int respond(void *arg, const struct http_call *c, struct buf *out)
{
    struct fixture *f = arg;
    f->requests++;
    if (strstr(c->url, "/certificates.k8s.io/") == NULL) {
        append_quoted(out, "{'metadata':{'uid':'x'},'items':[]}");
        return 200;
    }
    if (f->status != 0) {
        append_quoted(out, f->status == 404 ? "{'reason':'NotFound'}" : "{'reason':'Forbidden'}");
        return f->status;
    }

    f->creates += strchr(c->url, '?') == NULL;
    append_quoted(out, "{'metadata':{'name':'req-1'},'items':[");
    append_quoted(out, f->items);
    append_quoted(out, "]}");
    return 200;
}

static int setup(void **state)
{
    static const char *const endpoints[] = {"http://apiserver"};
    struct fixture *f = *state = NEW(struct fixture);
    direct_init(&f->d);
    f->http = (struct fake_http){.loop = &f->d.env.loop, .answer = respond, .arg = f};
    f->d.env.http = (struct http_client){&fake_http_ops, &f->http};
    f->client = f->objects.client = kube_client_new(
        &f->d.env, &(struct kube_client_options){.endpoints = endpoints, .endpoint_count = 1, .user_agent = "test"});
    pod_keys_init(&f->keys, &f->d.env);
    f->items = "";
    return 0;
}

static void closed(void *arg) { (void)arg; }

static int teardown(void **state)
{
    struct fixture *f = *state;
    pod_keys_release(&f->keys);
    kube_client_close(f->client, closed, NULL);
    direct_run_ms(&f->d, 100);
    direct_release(&f->d);
    pod_data_free(f->data);
    pod_free(f->pod);
    MAP_RELEASE_WITH(&f->services, mem_free);
    mem_free(f);
    return 0;
}

static void use_pod(struct fixture *f, const char *uid, const char *source)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *pod =
        mem_printf("{'metadata':{'namespace':'n','name':'p','uid':'%s'},'spec':{'nodeName':'h','containers':[{'name':"
                   "'c','image':'i'}],'volumes':[{'name':'v','projected':{'sources':[%s]}}]}}",
                   uid, source);
    append_quoted(&text, pod);
    pod_data_free(f->data);
    pod_free(f->pod);
    f->data = NULL;
    assert_ok(pod_parse(buf_slice(&text), &f->pod, NULL));
}

static void on_fetched(struct pod_fetch *fetch) { fetch->data = fetch; }

static void fetch(struct fixture *f)
{
    struct pod_fetch call = {.done = on_fetched, .services = &f->services};
    struct pod_data *wanted;
    assert_ok(pod_data_new(f->pod, &wanted, NULL));
    pod_fetch_start(&call, &f->d.env, &f->objects, f->pod, wanted, f->data);
    direct_run_ms(&f->d, 100);
    assert_non_null(call.data);
    pod_data_free(f->data);
    f->data = wanted;
}

/* The volume's one file, or NULL after an error. */
static char *build(struct fixture *f)
{
    SCOPED(volume_files_release) struct volume_files v = {0};
    if (volume_files_build(&v, f->pod, &f->pod->volumes[0], f->data, &(struct environment_facts){0}, &f->err) < 0)
        return NULL;

    assert_int_equal(v.count, 1);
    return mem_slice_dup(v.files[0].content);
}

/* --- bundles --- */

/* The first byte of each certificate in the file, or "error". */
static char *anchors(struct fixture *f, const char *uid, const char *fields)
{
    SCOPED_TEXT char *source = mem_printf("{'clusterTrustBundle':{'path':'f',%s}}", fields);
    use_pod(f, uid, source);
    fetch(f);

    SCOPED_TEXT char *file = build(f);
    SCOPED(pem_block_release) struct pem_block block = {0};
    struct buf letters = {0};
    buf_append_str(&letters, file == NULL ? "error" : "");
    for (struct slice rest = slice_str(file); pem_next(&rest, &block);)
        buf_append_char(&letters, block.bytes.data[0]);
    return letters.data;
}

static void bundles_are_selected_and_merged(void **state)
{
    static const struct {
        const char *fields, *wanted;
    } rows[] = {
        {"'signerName':'a.b/c','labelSelector':{}", "abc"},
        {"'signerName':'a.b/c','labelSelector':{'matchLabels':{'use':'live'}}", "ab"},
        {"'signerName':'a.b/c','labelSelector':{'matchLabels':{'use':'none'}}", "error"},
        {"'signerName':'a.b/c','labelSelector':{'matchLabels':{'use':'none'}},'optional':true", ""},
        {"'signerName':'a.b/c'", "error"},
        {"'signerName':'a.b/c','optional':true", ""},
    };
    struct fixture *f = *state;
    f->items =
        BUNDLE("live", BLOCK("YQ==")) "," BUNDLE("live", BLOCK("Yg==") BLOCK("YQ==")) "," BUNDLE("dead", BLOCK("Yw=="));

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED_TEXT char *got = anchors(f, "u", rows[i].fields);
        assert_int_equal(strlen(got), strlen(rows[i].wanted));
        assert_int_equal(strspn(rows[i].wanted, got), strlen(got));
    }

    SCOPED_TEXT char *first = anchors(f, "u", rows[0].fields), *again = anchors(f, "u", rows[0].fields);
    bool differs = false;
    for (char uid[] = "a"; uid[0] < 'h'; uid[0]++) {
        SCOPED_TEXT char *other = anchors(f, uid, rows[0].fields);
        differs |= strcmp(first, other) != 0;
    }
    assert_string_equal(first, again);
    assert_true(differs);
}

/* After a rollback the kind is not served. An optional file must not become empty then. */
static void an_error_is_not_an_absent_bundle(void **state)
{
    static const int statuses[] = {0, 403, 404};
    struct fixture *f = *state;
    for (size_t i = 0; i < ARRAY_LEN(statuses); i++) {
        f->status = statuses[i];
        SCOPED_TEXT char *got = anchors(f, "u", "'name':'x','optional':true");
        assert_string_equal(got, statuses[i] == 0 ? "" : "error");
    }
}

/* --- certificates --- */

static void on_delayed(void *arg, const struct err *why) { ((struct fixture *)arg)->delays += why->code != 0; }

static void on_decided(void *arg, const struct json *object, struct slice key)
{
    assert_non_null(json_at(object, "status.conditions"));
    assert_true(slice_has_prefix(key, SLICE("-----BEGIN PRIVATE KEY-----\n")));
    ((struct fixture *)arg)->decisions++;
}

static struct certificate_request *request(struct fixture *f)
{
    return certificate_request_new(&(struct certificate_request_options){
        f->client, &f->keys, f->pod, f->pod->volumes[0].sources[0].spec, on_delayed, on_decided, f});
}

static void a_request_outlasts_refusals_and_its_deletion(void **state)
{
    struct fixture *f = *state;
    use_pod(f, "u", CERTIFICATE);
    f->status = 404;
    (void)request(f);
    direct_run_ms(&f->d, 60000);
    assert_in_range(f->delays, 5, 15);

    f->status = 0;
    f->items = "{}";
    direct_run_ms(&f->d, 60000);
    assert_int_equal(f->creates, 1);

    f->requests = 0;
    direct_run_ms(&f->d, 60000);
    assert_in_range(f->requests, 5, 7);

    f->items = "";
    while (f->creates == 1 && f->requests < 20)
        direct_run_ms(&f->d, 10);
    f->items = "{'status':{'conditions':[{}]}}";
    direct_run_ms(&f->d, 1000);
    assert_int_equal(f->creates, 2);
    assert_int_equal(f->decisions, 1);
}

static void a_canceled_request_is_silent(void **state)
{
    struct fixture *f = *state;
    use_pod(f, "u", CERTIFICATE);
    f->items = "{}";
    for (unsigned ms = 0; ms < 70; ms++) {
        struct certificate_request *first = request(f), *queued = request(f);
        if (ms > 0)
            direct_run_ms(&f->d, ms);
        certificate_request_cancel(queued);
        certificate_request_cancel(first);

        direct_run_ms(&f->d, 10);
        f->requests = 0;
        direct_run_ms(&f->d, 1000);
        assert_int_equal(f->requests + f->decisions + f->delays, 0);
    }
}

static void the_next_agent_finds_the_credential(void **state)
{
    struct fixture *f = *state;
    char memory[] = "/tmp/keelson-certificates-XXXXXX";
    struct pod_certificate before = {.credential = {.renew_at_ms = 1, .renew_by_ms = 2, .expires_at_ms = 3}};
    struct pod_certificate after = {0};
    struct pod_certificates all = {0};
    assert_non_null(mkdtemp(memory));
    buf_append_str(&before.credential.key, "key\n");
    buf_append_str(&before.credential.chain, "chain\n");
    use_pod(f, "u", CERTIFICATE);
    fetch(f);
    f->data->certificates = &all;

    (void)map_put(&all.by_name, SLICE("v.0"), &before);
    pod_certificates_keep(&all, memory);
    (void)map_put(&all.by_name, SLICE("v.0"), &after);
    assert_null(build(f));
    assert_string_equal(f->err.message, "credential bundle is not issued yet");

    pod_certificates_keep(&all, memory);
    SCOPED_TEXT char *file = build(f);
    assert_string_equal(file, "key\nchain\n");
    assert_int_equal(after.credential.renew_at_ms, 1);
    assert_int_equal(after.credential.renew_by_ms, 2);
    assert_int_equal(after.credential.expires_at_ms, 3);

    pod_credential_release(&before.credential);
    pod_credential_release(&after.credential);
    map_release(&all.by_name);
    assert_ok(host_remove_tree(memory, NULL));
}

/* The worker requests nothing for an unsupported pod. */
static void a_pod_has_at_most_64_certificates(void **state)
{
    struct fixture *f = *state;
    SCOPED(buf_release) struct buf sources = {0};
    buf_append_str(&sources, "{'configMap':{'name':'bystander'}}");
    for (int i = 0; i < 64; i++)
        buf_append_str(&sources, "," CERTIFICATE);
    use_pod(f, "u", sources.data);
    assert_null(f->pod->unsupported);

    buf_append_str(&sources, "]}},{'name':'w','projected':{'sources':[" CERTIFICATE);
    use_pod(f, "u", sources.data);
    assert_non_null(f->pod->unsupported);
    assert_string_equal(f->pod->unsupported,
                        "pod n/p has 65 podCertificate sources, but the limit is 64: re-create it with fewer");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(bundles_are_selected_and_merged),
        CASE(an_error_is_not_an_absent_bundle),
        CASE(a_request_outlasts_refusals_and_its_deletion),
        CASE(a_canceled_request_is_silent),
        CASE(the_next_agent_finds_the_credential),
        CASE(a_pod_has_at_most_64_certificates),
    };
    return RUN_TESTS(tests);
}
