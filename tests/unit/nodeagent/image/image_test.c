/* References, credentials, layouts and layers of images; pulls with libcurl from a registry on the
 * loopback interface of a network namespace of the test's own. Needs root. The test binary is its own helper. */
#include "tests/test.h"
#include "tests/support/permissions.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/xattr.h>

#include "common/encoding/base64.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/host/host.h"
#include "nodeagent/image/image.h"
#include "nodeagent/image/image_use.h"
#include "nodeagent/command/image_command.h"
#include "nodeagent/pull/pull.h"
#include "nodeagent/runtime/image_node.h"

#define IMAGES "build/test-images"
#define DIGEST "sha256:0123456789012345678901234567890123456789012345678901234567890123"

static void references(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"nginx", "docker.io/library/nginx:latest"},
        {"index.docker.io/nginx:1", "docker.io/library/nginx:1"},
        {"a/b", "docker.io/a/b:latest"},
        {"[fd00::1]:5000/b", "[fd00::1]:5000/b:latest"},
        {"localhost/b:1", "localhost/b:1"},
        {"r.io:5000/a/b:1@" DIGEST, "r.io:5000/a/b@" DIGEST},
    };
    struct image_ref ref;
    char too_long[300] = {0};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_ok(image_ref_parse(rows[i][0], &ref, NULL));
        assert_string_equal(ref.canonical, rows[i][1]);
    }
    memset(too_long, 'a', 256);
    assert_int_equal(image_ref_parse(too_long, &ref, NULL), ERR_INVALID);
}

/* --- credentials --- */

static void keyring_of(const char *const files[2], const char *node_file, struct buf *out)
{
    struct pod *p;
    struct pod_data *data;
    assert_ok(pod_parse(
        SLICE("{\"metadata\":{\"namespace\":\"n\",\"name\":\"p\",\"uid\":\"11111111-2222-3333-4444-555555555555\"},"
              "\"spec\":{\"imagePullSecrets\":[{\"name\":\"0\"},{\"name\":\"1\"}],"
              "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}"),
        &p, NULL));
    assert_ok(pod_data_new(p, &data, NULL));
    for (size_t i = 0; i < 2; i++) {
        struct pod_ref *r = pod_data_find(data, POD_REF_SECRET, p->pull_secrets[i]);
        struct buf coded = {0};
        base64_append(&coded, slice_str(files[i]));
        r->doc = json_doc_new();
        r->tree = json_new_object(r->doc);
        json_set_str(r->doc, json_ensure_object(r->doc, r->tree, "data"), i == 0 ? ".dockerconfigjson" : ".dockercfg",
                     coded.data);
        buf_release(&coded);
    }
    credentials_build(p, data, slice_str(node_file), out);
    pod_data_free(data);
    pod_free(p);
}

/* The order is that of BasicDockerKeyring.Lookup in Kubernetes 1.34. */
static void logins_are_tried_in_a_kubelets_order(void **state)
{
    (void)state;
    static const char *const files[] = {
        "{\"auths\":{\"https://index.docker.io/v1/\":{\"username\":\"hub\"},\"r.io/\":{\"username\":\"old\"},"
        "\"*.r.io\":{\"username\":\"any\"},\"r.io:5000\":{\"username\":\"no\",\"auth\":\"eDp5\\nOno=\\n\"}}}",
        "{\"https://r.io/v2/\":{\"username\":\"new\"},\"r.io/team\":{\"username\":\"team\"},"
        "\"eu.r.io\":{\"Username\":\"eu\"},\"docker.io/own\":{\"username\":\"own\"}}"};
    static const char *const rows[][2] = {
        {"nginx", "hub: "},
        {"own/x", "own: "},
        {"r.io/x", "old: new: node: "},
        {"r.io/team/x:1@" DIGEST, "team: old: new: node: "},
        {"eu.r.io/x", "eu: any: "},
        {"a.eu.r.io/x", ""},
        {"eu.r.io:5000/x", ""},
        {"r.io:5000/x", "x:y:z "},
        {"other.io/x", ""},
    };
    struct buf keyring = {0};
    keyring_of(files, "{\"auths\":{\"r.io\":{\"username\":\"node\"}},\"credsStore\":\"pass\"}", &keyring);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        struct image_ref ref;
        struct buf text = {0};
        assert_ok(image_ref_parse(rows[i][0], &ref, NULL));
        for (struct json_iterator at = json_iterate(credentials_lookup(d, buf_slice(&keyring), &ref));
             json_next(&at);) {
            const char *password = json_string_at(at.value, "password").data;
            buf_printf(&text, "%s:%s ", json_string_at(at.value, "username").data, password == NULL ? "" : password);
        }
        assert_slice_equal(buf_slice(&text), rows[i][1]);
        buf_release(&text);
        json_doc_free(d);
    }
    assert_non_null(strstr(credentials_warning(buf_slice(&keyring)), "credsStore"));
    buf_reset(&keyring);
    keyring_of(files, "", &keyring);
    assert_null(credentials_warning(buf_slice(&keyring)));
    buf_release(&keyring);
}

/* The two minutes are the kubelet's imageMinimumGCAge, which counts from an image's first detection. */
static void pressure_shortens_the_time_that_an_image_stays(void **state)
{
    (void)state;
    struct image_uses uses = {0};
    image_uses_mark(&uses, SLICE("a"), 1000);
    image_uses_mark(&uses, SLICE("a"), 100000);

    assert_int_equal(image_uses_rank(&uses, SLICE("a"), true, 120999), UINT64_MAX);
    assert_int_equal(image_uses_rank(&uses, SLICE("a"), true, 121000), 100000);
    assert_int_equal(image_uses_rank(&uses, SLICE("a"), false, 699999), UINT64_MAX);
    assert_int_equal(image_uses_rank(&uses, SLICE("a"), false, 700000), 100000);
    image_uses_release(&uses);
}

/* --- a store --- */

struct fixture {
    struct uv_env *uv;
    struct env *env;
    char root[64], self[512];
    struct image_store *images;
    struct proc_run registry;
    struct buf address;
    unsigned sync_ms;
    bool is_secure;
    const char *puller; /* NULL: this program */
    const char *host;   /* of the registry; NULL: 127.0.0.1 */
    char *home, *path;  /* the variables before the test */
    int open, status;
};

static void on_run(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct fixture *f = run->data;
    f->open--;
    f->status = status < 0 ? status : exit->code;
    if (f->status != 0)
        print_message("%.*s\n", (int)run->errors.size, run->errors.data == NULL ? "" : run->errors.data);
    buf_release(&run->errors);
    uv_env_stop(f->uv);
}

static void await(struct fixture *f)
{
    while (f->open > 0)
        uv_env_run(f->uv, NULL, NULL);
}

/* $1 is the store's directory, $2 this program. */
static void shell(struct fixture *f, const char *script, struct buf *out)
{
    const char *argv[] = {"bash", "-ec", script, "bash", f->root, f->self, NULL};
    struct proc_run run = {
        .argv = argv, .stdout_fd = -1, .stderr_fd = -1, .done = on_run, .data = f, .timeout_ms = 120000};
    f->open++;
    proc_run(&f->env->proc, &run);
    await(f);
    assert_int_equal(f->status, 0);
    if (out != NULL)
        buf_append_slice(out, buf_slice(&run.output));
    buf_release(&run.output);
}

static int setup(void **state)
{
    struct fixture *f = NEW(struct fixture);
    f->uv = uv_env_new("test", LOG_WARN);
    uv_env_add_proc(f->uv);
    f->env = uv_env_env(f->uv);
    (void)snprintf(f->root, sizeof f->root, "/tmp/keelson-image-XXXXXX");
    assert_non_null(mkdtemp(f->root));
    assert_ok(host_self_program(f->self, sizeof f->self, NULL));
    shell(f, "ip link set lo up; tools/images.sh " IMAGES "; cp -r " IMAGES " $1/layout", NULL);

    f->home = mem_strdup(getenv("HOME"));
    f->path = mem_strdup(getenv("PATH"));
    char *path = mem_printf("%s:%s", f->root, f->path);
    assert_ok(setenv("HOME", f->root, 1) | setenv("PATH", path, 1) | setenv("NO_PROXY", "*", 1));
    assert_ok(unsetenv("REGISTRY_AUTH_FILE") | unsetenv("DOCKER_CONFIG"));
    mem_free(path);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    if (f->registry.pid > 0) {
        f->open++;
        proc_run_kill(&f->env->proc, &f->registry);
        await(f);
    }
    image_store_free(f->images);
    uv_env_free(f->uv);
    assert_ok(host_remove_tree(f->root, NULL));
    buf_release(&f->registry.output);
    buf_release(&f->address);
    assert_ok(setenv("PATH", f->path, 1) | (f->home == NULL ? unsetenv("HOME") : setenv("HOME", f->home, 1)));
    mem_free(f->home);
    mem_free(f->path);
    mem_free(f);
    return 0;
}

static void store_open(struct fixture *f, bool preloaded, unsigned stall_ms)
{
    char *layout = mem_printf("%s/layout", f->root);
    const struct image_store_options o = {.root = f->root,
                                          .preloaded = preloaded ? layout : NULL,
                                          .self = f->self,
                                          .puller = f->puller == NULL ? f->self : f->puller,
                                          .insecure_registry = !f->is_secure,
                                          .pull_stall_ms = stall_ms,
                                          .sync_ms = f->sync_ms};
    image_store_free(f->images);
    assert_ok(image_store_new(f->env, &o, &f->images, NULL));
    mem_free(layout);
}

/* It hands out tokens for the login ann:sesame. */
static void registry_start(struct fixture *f)
{
    static const char *argv[] = {
        "bash", "-c", "exec python3 tests/support/registry.py $0/layout $1 $0/port ann:sesame $0/requests",
        NULL,   NULL, NULL};
    argv[3] = f->root;
    argv[4] = f->host == NULL ? "127.0.0.1" : f->host;
    buf_append_str(&f->address, argv[4]);
    f->registry = (struct proc_run){.argv = argv, .stdout_fd = -1, .stderr_fd = -1, .done = on_run, .data = f};
    proc_run(&f->env->proc, &f->registry);
    shell(f, "until [ -s $1/port ]; do sleep 0.02; done; printf :%s $(cat $1/port)", &f->address);
}

struct get {
    struct image_request request;
    struct fixture *f;
    char name[IMAGE_REF_MAX];
    struct buf keyring;
    int status;
    struct err err;
    size_t discarded; /* downloads that waited for the collector when the request ended */
};

static void on_layer(void *arg, const char *name)
{
    ((struct get *)arg)->discarded += slice_has_suffix(slice_str(name), SLICE(IMAGE_COLLECT_GONE));
}

static void on_got(struct image_request *r, int status, const struct err *why)
{
    struct get *g = r->data;
    g->status = status;
    assert_ok(host_list(image_store_layers(g->f->images), on_layer, g, NULL));
    if (why != NULL)
        g->err = *why;
    buf_release(&r->layers);
    buf_release(&g->keyring);
    json_doc_free(r->doc);
    g->f->open--;
    uv_env_stop(g->f->uv);
}

/* From the registry, if there is one. `password` NULL: without credentials. */
static void get_start(struct fixture *f, struct get *g, const char *name, const char *password)
{
    const bool pulls = f->address.size > 0;
    *g = (struct get){.f = f};
    (void)snprintf(g->name, sizeof g->name, "%s%s%s", pulls ? f->address.data : "", pulls ? "/" : "", name);
    if (password != NULL) {
        char *file =
            mem_printf("{\"auths\":{\"%s\":{\"username\":\"ann\",\"password\":\"%s\"}}}", f->address.data, password);
        credentials_build(NULL, NULL, slice_str(file), &g->keyring);
        mem_free(file);
    }
    g->request = (struct image_request){.image = g->name,
                                        .credentials = buf_slice(&g->keyring),
                                        .pull = pulls ? POD_PULL_ALWAYS : POD_PULL_NEVER,
                                        .done = on_got,
                                        .data = g};
    f->open++;
    image_ensure(f->images, &g->request);
}

static int get(struct fixture *f, struct get *g, const char *name, const char *password)
{
    get_start(f, g, name, password);
    await(f);
    if (g->status < 0)
        print_message("%s\n", g->err.message);
    return g->status;
}

static void layers_in_every_format(void **state) { shell(*state, "bash tests/support/unpack_formats.sh $2 $1", NULL); }

static void preloaded_images_by_any_name(void **state)
{
    struct fixture *f = *state;
    struct buf digest = {0};
    struct get plain, g;
    shell(f,
          "cd $1/layout; jq -c --arg here $(dpkg --print-architecture) '.manifests[0] | {manifests: [{digest: \"" DIGEST
          "\", "
          "platform: {os: \"linux\", architecture: \"none\"}}, {digest, platform: {os: \"linux\", architecture: "
          "$here}}]}' index.json >all;"
          "sum=$(sha256sum <all | cut -c-64); mv all blobs/sha256/$sum; printf team/multi:7@sha256:$sum;"
          "jq --arg d sha256:$sum '.manifests[0].annotations[] = \"plain\" | .manifests += [{digest: $d, annotations: "
          "{\"io.containerd.image.name\": \"docker.io/team/multi:1\", \"org.opencontainers.image.ref.name\": \"1\"}}]' "
          "index.json >new;"
          "mv new index.json",
          &digest);
    store_open(f, true, 0);
    assert_ok(get(f, &plain, "docker.io/library/plain:latest", NULL));
    const char *names[] = {"team/multi:1", "index.docker.io/team/multi:1", digest.data};
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        assert_ok(get(f, &g, names[i], NULL));
        assert_string_equal(g.request.id, plain.request.id);
    }
    assert_int_equal(get(f, &g, "team/multi:1@" DIGEST, NULL), ERR_NOT_FOUND);
    buf_release(&digest);
}

static void each_request_shows_its_own_credentials(void **state)
{
    struct fixture *f = *state;
    struct get owner, colleague, stranger;
    registry_start(f);
    store_open(f, false, 0);
    get_start(f, &owner, "keelson/pause:1", "sesame");
    get_start(f, &stranger, "keelson/pause:1", NULL);
    get_start(f, &colleague, "keelson/pause:1", "sesame");
    await(f);
    assert_ok(owner.status);
    assert_ok(colleague.status);
    assert_int_equal(stranger.status, ERR_UNAVAILABLE);
    get_start(f, &stranger, "keelson/pause:1", "wrong");
    get_start(f, &owner, "keelson/pause:1", "sesame");
    await(f);
    assert_ok(owner.status);
    assert_int_equal(stranger.status, ERR_UNAVAILABLE);
}

static void an_unchanged_image_costs_no_download(void **state)
{
    struct fixture *f = *state;
    struct get first, g;
    struct buf requests = {0};
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &first, "keelson/demo:1", "sesame"));
    shell(f, ": >$1/requests", NULL);
    assert_ok(get(f, &g, "keelson/demo:1", "sesame"));
    shell(f, "cat $1/requests", &requests);
    assert_string_equal(
        requests.data,
        "HEAD /v2/keelson/demo/manifests/1 401\nGET /token 200\nHEAD /v2/keelson/demo/manifests/1 200\n");
    assert_string_equal(g.request.digest_ref, first.request.digest_ref);
    shell(f, "sed -i 's/demo:1/demo:0/; s/demo:2/demo:1/' $1/layout/index.json", NULL);
    assert_ok(get(f, &g, "keelson/demo:1", "sesame"));
    assert_string_not_equal(g.request.id, first.request.id);
    assert_string_not_equal(g.request.digest_ref, first.request.digest_ref);
    buf_release(&requests);
}

/* The layer of slow/… takes four seconds. */
static void a_pull_ends_only_without_progress(void **state)
{
    struct fixture *f = *state;
    struct get slow, stuck;
    shell(f, "sed -i 's,keelson/pause,slow/pause,; s,keelson/demo,stuck/demo,' $1/layout/index.json", NULL);
    registry_start(f);
    store_open(f, false, 3000);
    image_store_collect(f->images, &(struct image_users){0}, 100, 99);
    get_start(f, &stuck, "stuck/demo:1", "sesame");
    assert_ok(get(f, &slow, "slow/pause:1", "sesame"));
    assert_int_equal(stuck.status, ERR_TIMEOUT);
    assert_non_null(strstr(stuck.err.message, "no progress for 3 s"));
    assert_int_equal(stuck.discarded, 1); /* a helper removes the partial layer, not the event loop */
    shell(
        f,
        "timeout 30 sh -c 'while find $0/layers $0/images/pulls | grep -qE \"[.]gone|pulls/\"; do sleep 0.02; done' $1",
        NULL);
}

/* Adds the image `name` to the registry: keelson/demo:1 and a small layer, whose digest is in the file `small`. */
static void image_extend(struct fixture *f, const char *name)
{
    char *script = mem_printf("cd $1; mkdir -p t/d; echo x >t/d/x; tar -C t -cf t.tar d; umoci raw add-layer --image "
                              "layout:keelson/demo:1 --tag %s t.tar; skopeo inspect --raw oci:layout:%s | "
                              "jq -r '.layers[-1].digest[7:]' >small",
                              name, name);
    shell(f, script, NULL);
    mem_free(script);
}

/* The large layer below the small one never arrives. */
static void layers_are_unpacked_during_the_download(void **state)
{
    struct fixture *f = *state;
    struct get g;
    image_extend(f, "stuck/more:1");
    registry_start(f);
    store_open(f, false, 0);
    get_start(f, &g, "stuck/more:1", "sesame");
    f->open--; /* so that the shell does not wait for the request */
    shell(f,
          "until [ -e $1/layers/$(cat $1/small)/d/x ]; do [ $SECONDS -lt 100 ]; sleep 0.02; done;"
          " [ $(ls $1/layers | wc -l) = 1 ]",
          NULL);
    f->open++;
    image_cancel(f->images, &g.request);
    await(f);
    assert_int_equal(g.status, ERR_CANCELED);
}

/* The registry serves a valid archive of the same size: the gzip header's time differs. */
static void a_layer_with_a_wrong_digest_is_not_unpacked(void **state)
{
    struct fixture *f = *state;
    struct get g;
    image_extend(f, "wrong/more:1");
    shell(f, "printf x | dd of=$1/layout/blobs/sha256/$(cat $1/small) bs=1 seek=4 conv=notrunc status=none", NULL);
    registry_start(f);
    store_open(f, false, 0);
    assert_int_equal(get(f, &g, "wrong/more:1", "sesame"), ERR_UNAVAILABLE);
    assert_non_null(strcasestr(g.err.message, "digest did not match"));
    shell(f, "! ls $1/layers | grep $(cat $1/small)", NULL);
}

static int64_t listed_size(struct fixture *f, size_t index)
{
    struct json_doc *d = json_doc_new();
    const int64_t size = json_int_at(json_element(image_store_list(f->images, d, index + 1), index), "sizeBytes", 0);
    json_doc_free(d);
    return size;
}

static void a_layer_is_stored_and_downloaded_once(void **state)
{
    struct fixture *f = *state;
    struct get g;
    image_extend(f, "keelson/more:1");
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/demo:1", "sesame"));
    shell(f, "[ -z \"$(find $1/images -type f -size +100k)\" ]; ls $1/layers >$1/base; : >$1/requests", NULL);
    assert_ok(get(f, &g, "keelson/more:1", "sesame"));
    shell(f, "grep -q \"GET .*$(cat $1/small)\" $1/requests; ! grep -f $1/base $1/requests", NULL);
    assert_true(listed_size(f, 0) > listed_size(f, 1));
    shell(f, "rm -r $1/layers/*", NULL);
    assert_ok(get(f, &g, "keelson/more:1", "sesame"));
    shell(f, "[ -e $1/layers/$(cat $1/base)/bin/demo ] && [ -e $1/layers/$(cat $1/small)/d/x ]", NULL);
}

/* Damages the layer's files as a power loss could, and makes its mark one of an earlier boot. */
static void crash_host(struct fixture *f, const char *layer)
{
    if (host_layer_state(layer) == HOST_LAYER_UNSYNCED)
        assert_ok(setxattr(layer, HOST_UNSYNCED_ATTRIBUTE, "earlier", strlen("earlier"), XATTR_REPLACE));
    shell(f, ": >$(echo $1/layers/*/bin/demo)", NULL);
}

static void a_layer_that_was_not_synced_before_a_crash_is_pulled_again(void **state)
{
    struct fixture *f = *state;
    struct buf layer = {0};
    struct get g;
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/demo:1", "sesame"));
    shell(f, "printf %s $1/layers/*", &layer);
    store_open(f, false, 0); /* only the agent restarts */
    assert_int_equal(host_layer_state(layer.data), HOST_LAYER_UNSYNCED);
    crash_host(f, layer.data);
    f->sync_ms = 1;
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/demo:1", "sesame"));
    shell(f, "rm -r $1/layers/*" IMAGE_COLLECT_GONE "; [ -s $1/layers/*/bin/demo ]", NULL);
    for (int i = 0; i < 3000 && host_layer_state(layer.data) != HOST_LAYER_SYNCED; i++)
        shell(f, "sleep 0.02", NULL);
    assert_int_equal(host_layer_state(layer.data), HOST_LAYER_SYNCED);
    crash_host(f, layer.data);
    store_open(f, false, 0);
    shell(f, "[ -e $1/layers/*/bin/demo ]", NULL); /* a synced layer is trusted */
    buf_release(&layer);
}

/* Requests the image of the last `get` with the policy IfNotPresent. */
static int get_again(struct fixture *f, struct get *g)
{
    char *file = mem_printf("{\"auths\":{\"%s\":{\"username\":\"ann\",\"password\":\"sesame\"}}}", f->address.data);
    credentials_build(NULL, NULL, slice_str(file), &g->keyring);
    mem_free(file);
    g->request.credentials = buf_slice(&g->keyring);
    g->request.pull = POD_PULL_IF_NOT_PRESENT;

    f->open++;
    image_ensure(f->images, &g->request);
    await(f);
    return g->status;
}

static void a_damaged_store_repairs_itself(void **state)
{
    static const char *const damages[] = {
        ": >$index",
        "truncate -s 40 $index",
        "echo [] >$index",
        ": >$manifest",
        "shred -xzn0 $manifest",
        "truncate -s 40 $config",
        "echo {} >$config",
        "rm -r $1/layers/* $layers",
        "rm -r $1/layers/* $layers; touch $layers",
        "rm -r $1/layers/* $layers; truncate -s 5M $layers",
        "rm -r $1/layers/* $layers; truncate -s 5M $layers $index",
    };
    struct fixture *f = *state;
    struct get g;
    image_extend(f, "keelson/more:1");
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/more:1", "sesame"));

    for (size_t i = 0; i < ARRAY_LEN(damages); i++) {
        char *script = mem_printf("cd $1/images/blobs/sha256; index=../../index.json;"
                                  "manifest=$(jq -r '.manifests[0].digest[7:]' $index);"
                                  "config=$(jq -r '.config.digest[7:]' $manifest);"
                                  "layers=$(jq -r '.layers[].digest[7:]' $manifest); %s",
                                  damages[i]);
        shell(f, script, NULL);
        mem_free(script);

        store_open(f, false, 0);
        if (get_again(f, &g) != 0 || !g.request.pulled)
            fail_msg("not pulled after `%s`: %s", damages[i], g.err.message);
        shell(f, "[ -s $1/layers/*/bin/demo ] && [ -s $1/layers/*/d/x ]", NULL);
    }
    assert_ok(get_again(f, &g));
    assert_false(g.request.pulled);
}

static void on_collected(void *arg)
{
    struct fixture *f = arg;
    f->open--;
    uv_env_stop(f->uv);
}

static void collect(struct fixture *f)
{
    f->open++;
    image_store_collect_now(f->images, on_collected, f);
    await(f);
}

/* One that was pulled goes when it is removed, however empty the disk is. One that was imported stays, however full. */
static void only_commands_remove_imported_images(void **state)
{
    struct fixture *f = *state;
    struct get g;
    registry_start(f);
    store_open(f, false, 0);
    image_store_collect(f->images, &(struct image_users){0}, 100, 99);
    assert_ok(image_node_describe(f->root, NULL, NULL, NULL));
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));
    collect(f);
    shell(f, "ls $1/layers | grep -q .; $2 image remove 127.0.0.1:$(cat $1/port)/keelson/pause:1 '' node $1", NULL);
    collect(f);
    shell(f, "[ -z \"$(find $1/layers $1/images/blobs/sha256 -mindepth 1)\" ]; $2 image import $1/layout '' node $1",
          NULL);
    buf_reset(&f->address);
    store_open(f, false, 0);
    image_store_collect(f->images, &(struct image_users){0}, 0, 0);
    assert_ok(get(f, &g, "keelson/pause:1", NULL));
    collect(f);
    shell(f, "[ -z \"$(ls $1/layers)\" ]", NULL);
    assert_ok(get(f, &g, "keelson/pause:1", NULL));
}

/* A directory in a file's place makes its read fail. */
static void a_failed_read_removes_no_image(void **state)
{
    struct fixture *f = *state;
    struct get g;
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/demo:1", "sesame"));
    image_store_collect(f->images, &(struct image_users){0}, 0, 0);

    shell(f, "cd $1/images; mv index.json saved; mkdir index.json", NULL);
    collect(f);
    shell(f,
          "[ -s $1/layers/*/bin/demo ]; cd $1/images; rmdir index.json; mv saved index.json;"
          "m=blobs/sha256/$(jq -r '.manifests[0].digest[7:]' index.json); rm $m; mkdir $m",
          NULL);
    collect(f);
    shell(f, "[ -s $1/layers/*/bin/demo ]", NULL);
}

/* The teardown frees the store while the collector's helper runs. The sanitizer reports what the helper still borrows. */
static void the_store_may_close_during_a_removal(void **state)
{
    struct fixture *f = *state;
    store_open(f, false, 0);
    image_store_collect(f->images, &(struct image_users){0}, 100, 99);
    shell(f, "mkdir $1/layers/x" IMAGE_COLLECT_GONE, NULL);
    image_store_collect_now(f->images, on_collected, f);
    assert_int_equal(f->open, 0); /* it has not ended yet */
}

static void a_layer_may_be_discarded_twice_before_a_collection(void **state)
{
    struct fixture *f = *state;
    shell(f, "mkdir -p $1/layers/x.new/second $1/layers/x" IMAGE_COLLECT_GONE "/first", NULL);
    store_open(f, false, 0);
    shell(f, "[ ! -e $1/layers/x.new ]", NULL);
}

static void a_manifest_with_a_wrong_digest_is_refused(void **state)
{
    struct fixture *f = *state;
    struct get g;
    struct buf name = {0};
    shell(f,
          "digest=$(jq -r '.manifests[0].digest' $1/layout/index.json); sed -i 's/^{/{ /' "
          "$1/layout/blobs/sha256/${digest#*:}; "
          "printf keelson/demo@$digest",
          &name);
    registry_start(f);
    store_open(f, false, 0);
    assert_int_equal(get(f, &g, name.data, "sesame"), ERR_UNAVAILABLE);
    assert_non_null(strstr(g.err.message, "the manifest does not match the digest"));
    buf_release(&name);
}

/* For a pod whose pull secret has this password; "": it has no secret. */
static int get_for_pod(struct fixture *f, const char *password, enum pod_pull pull)
{
    struct get g = {.f = f};
    char *secret = mem_printf("{\"%s\":{\"username\":\"ann\",\"password\":\"%s\"}}", f->address.data, password);
    if (password[0] != '\0')
        keyring_of((const char *[]){"{}", secret}, "", &g.keyring);
    mem_free(secret);

    (void)snprintf(g.name, sizeof g.name, "%s/keelson/demo:1", f->address.data);
    g.request = (struct image_request){.image = g.name,
                                       .credentials = buf_slice(&g.keyring),
                                       .pull = pull,
                                       .checks_access = true,
                                       .done = on_got,
                                       .data = &g};
    f->open++;
    image_ensure(f->images, &g.request);
    await(f);
    return g.status;
}

static void other_pods_cannot_use_a_private_image_or_its_layers(void **state)
{
    struct fixture *f = *state;
    image_extend(f, "other/more:1");
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get_for_pod(f, "sesame", POD_PULL_ALWAYS));
    assert_ok(get_for_pod(f, "sesame", POD_PULL_NEVER));
    assert_int_equal(get_for_pod(f, "", POD_PULL_NEVER), ERR_NOT_FOUND);

    /* Another repository names the private layer, and cannot serve it. */
    struct get g;
    shell(f, "rm $1/layout/blobs/sha256/$(ls $1/layers)", NULL);
    assert_int_equal(get(f, &g, "other/more:1", "sesame"), ERR_UNAVAILABLE);
}

static void a_download_continues_where_it_broke_off(void **state)
{
    static const char *const rows[][2] = {{"cut", "2\n"}, {"moved", "2\n"}, {"whole", "0\n"}};
    struct fixture *f = *state;
    registry_start(f);
    store_open(f, false, 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct get g;
        struct buf ranges = {0};
        char *name = mem_printf("%s/pause:1", rows[i][0]);
        char *script =
            mem_printf("cd $1; sed -i 's,[a-z]*/pause:1,%s,' layout/index.json; rm -rf layers/* requests", name);
        shell(f, script, NULL);

        assert_ok(get(f, &g, name, "sesame"));
        shell(f, "grep ' 206$' $1/requests | wc -l", &ranges);
        assert_string_equal(ranges.data, rows[i][1]);
        buf_release(&ranges);
        mem_free(script);
        mem_free(name);
    }
}

static void the_target_of_a_redirect_gets_its_own_token(void **state)
{
    struct fixture *f = *state;
    struct get g;
    registry_start(f);
    store_open(f, false, 0);
    shell(f, "sed -i 's,[a-z]*/pause:1,real/pause:1,' $1/layout/index.json", NULL);

    assert_ok(get(f, &g, "alias/pause:1", "sesame"));
    shell(f, "[ $(grep -c 'GET /v2/real/pause/blobs/.* 200' $1/requests) = 2 ]", NULL);
}

static void a_redirect_needs_no_scheme(void **state)
{
    shell(*state, "touch $1/layout/relative", NULL);
    the_target_of_a_redirect_gets_its_own_token(state);
}

static void a_download_stops_at_its_size(void **state)
{
    static const char *const names[] = {"long/pause:1", "long/pause:long"};
    struct fixture *f = *state;
    registry_start(f);
    store_open(f, false, 0);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        struct get g;
        char *script = mem_printf("sed -i 's,[a-z]*/pause:1,%s,' $1/layout/index.json", names[i]);
        shell(f, script, NULL);
        mem_free(script);

        assert_int_equal(get(f, &g, names[i], "sesame"), ERR_UNAVAILABLE);
        assert_non_null(strstr(g.err.message, "the response has more than"));
    }

    struct get g;
    shell(f,
          "cd $1/layout; jq -c '.layers[].size = 0' blobs/sha256/$(jq -r '.manifests[0].digest[7:]' index.json) >new;"
          "sum=$(sha256sum <new | cut -c-64); mv new blobs/sha256/$sum;"
          "jq --arg d sha256:$sum '.manifests[0] |= (.digest = $d | .annotations[] = \"long/pause:2\")' index.json "
          ">new;"
          "mv new index.json",
          NULL);
    assert_true(get(f, &g, "long/pause:2", "sesame") < 0);
    assert_non_null(strstr(g.err.message, "a blob without a size"));
}

static void a_rate_limit_does_not_block_a_present_image(void **state)
{
    struct fixture *f = *state;
    struct get g;
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));

    shell(f, "touch $1/layout/limited", NULL);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));
    shell(f, "[ $(grep -cE 'GET .*/manifests/.* (200|429)' $1/requests) = 1 ]", NULL);
}

static void a_loopback_registry_needs_no_setting(void **state)
{
    struct fixture *f = *state;
    struct get g;
    f->is_secure = true;
    registry_start(f);
    store_open(f, false, 0);
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));
}

static void assert_pull_fails(struct fixture *f, const char *password, const char *reason)
{
    struct get g;
    assert_int_equal(get(f, &g, "keelson/pause:1", password), ERR_UNAVAILABLE);
    assert_non_null(strstr(g.err.message, reason));
}

/* Also empties the node and the registry's log. The text is that of jq. */
static void faults_set(struct fixture *f, const char *faults)
{
    SCOPED_TEXT char *script =
        mem_printf("cd $1; jq -n '[%s]' >layout/faults; rm -rf layers/* images/*; : >requests", faults);
    shell(f, script, NULL);
    store_open(f, false, 0);
}

static void a_passing_error_does_not_fail_a_pull(void **state)
{
    static const char *const rows[] = {
        "{path: \"/manifests/\", code: 503, times: 1}", "{path: \"/manifests/\", code: 0, times: 4}",
        "{path: \"/token\", code: 503, times: 1}",      "{path: \"/token\", code: 429, times: 1}",
        "{path: \"/blobs/\", code: 408, times: 1}",
    };
    struct fixture *f = *state;
    struct get g;
    size_t failures = 0;
    registry_start(f);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        faults_set(f, rows[i]);
        failures += get(f, &g, "keelson/pause:1", "sesame") != 0;
        shell(f, "grep -E ' (0|408|429|503)$' $1/requests", NULL);
    }
    assert_int_equal(failures, 0);

    faults_set(f, "{path: \"/manifests/\", code: 0}");
    assert_pull_fails(f, "sesame", "/manifests/1: ");
    shell(f, "[ $(wc -l <$1/requests) = 5 ]", NULL);
}

static void a_download_outlasts_an_outage(void **state)
{
    struct fixture *f = *state;
    struct get g;
    shell(f, "sed -i s,keelson/pause,cut/pause, $1/layout/index.json", NULL);
    registry_start(f);
    faults_set(f, "{path: \"/blobs/\", resumed: true, code: 503, seconds: 6}");

    assert_ok(get(f, &g, "cut/pause:1", "sesame"));
    shell(f, "[ $(grep -c 'blobs.* 200$' $1/requests) = 2 ] && [ $(grep -c ' 206$' $1/requests) = 2 ]", NULL);
}

static void an_error_names_its_server_and_cause(void **state)
{
    static const char *const rows[][2] = {
        {"{path: \"/token\", code: 403, body: {details: \"the token has expired\"}}",
         "/token: 403 forbidden: the token has expired"},
        {"{path: \"/token\", code: 403, body: {errors: [{message: \"it is locked\"}]}}", "403 forbidden: it is locked"},
        {"{path: \"/blobs/\", code: 307, location: \"http://localhost:PORT/cdn?signature=s\"},"
         "{path: \"/cdn\", code: 403, body: {message: \"private\"}}",
         "/cdn (after a redirect): 403 forbidden"},
    };
    struct fixture *f = *state;
    struct get g;
    size_t failures = 0;
    registry_start(f);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        faults_set(f, rows[i][0]);
        assert_int_equal(get(f, &g, "keelson/pause:1", "sesame"), ERR_UNAVAILABLE);
        failures += !slice_has_suffix(slice_str(g.err.message), slice_str(rows[i][1]));
    }
    assert_int_equal(failures, 0);
    assert_non_null(strstr(g.err.message, "http://localhost:"));
}

static void an_error_names_a_damaged_file_of_logins(void **state)
{
    struct fixture *f = *state;
    shell(f, "mkdir $1/.docker; echo '{\"auths\": {},}' >$1/.docker/config.json", NULL);
    registry_start(f);
    store_open(f, false, 0);
    assert_pull_fails(f, NULL, "/.docker/config.json is ignored: ");
}

static void a_registry_may_ask_for_the_login_after_a_redirect_to_itself(void **state)
{
    struct fixture *f = *state;
    struct get g;
    registry_start(f);
    faults_set(f, "{path: \"/old\", code: 307, location: \"//127.0.0.1:PORT/v2/keelson/pause/manifests/1\"}");
    assert_ok(get(f, &g, "keelson/pause:old", "sesame"));
}

/* A rollback removes the program before it restarts the agent. */
static void pulls_outlive_their_programs_file(void **state)
{
    struct fixture *f = *state;
    struct get g;
    SCOPED_TEXT char *copy = mem_printf("%s/puller", f->root);
    shell(f, "printf '#!/bin/sh\nexec %s pull' $2 >$1/puller; chmod +x $1/puller", NULL);
    f->puller = copy;
    registry_start(f);
    store_open(f, false, 0);
    shell(f, "rm $1/puller", NULL);
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));

    store_open(f, false, 0);
    assert_pull_fails(f, "sesame", "/puller: No such file");
}

/* Its address is in the test's network namespace too, but is not a loopback address. */
static void remote_registry_start(struct fixture *f)
{
    f->is_secure = true;
    f->host = "192.0.2.1";
    shell(f, "ip address replace 192.0.2.1/32 dev lo; mkdir -p $1/.config/containers/registries.conf.d", NULL);
    registry_start(f);
    store_open(f, false, 0);
}

static void certs_d_has_the_ca_and_the_client_certificate(void **state)
{
    struct fixture *f = *state;
    struct get g;
    shell(f,
          "cd $1; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=r -keyout a.key "
          "-out a.cert -addext subjectAltName=IP:192.0.2.1; cat a.cert a.key >layout/server.pem",
          NULL);
    remote_registry_start(f);
    assert_pull_fails(f, "sesame", "certificate");

    shell(f, "install -D -t $1/.config/containers/certs.d/192.0.2.1:$(cat $1/port) $1/a.*", NULL);
    assert_pull_fails(f, "sesame", "certificate");

    shell(f, "cd $1/.config/containers/certs.d/*; cp a.cert ca.crt", NULL);
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));

    /* The port serves only TLS, so a success shows how the login was sent. */
    shell(f, "touch $1/layout/plain", NULL);
    assert_ok(get(f, &g, "keelson/pause:1", "sesame"));
}

/* The pod's Secret has the login for `registry`. */
static int get_mirrored(struct fixture *f, const char *registry, enum pod_pull pull)
{
    struct get g = {.f = f};
    buf_printf(&g.keyring,
               "{\"pod\":[{\"key\":\"%s\",\"source\":\"%s\","
               "\"login\":{\"username\":\"ann\",\"password\":\"%s\"}}]}",
               registry, registry, strcmp(registry, "other") == 0 ? "other" : "sesame");
    g.request = (struct image_request){.image = "127.0.0.1:1/pause:1",
                                       .credentials = buf_slice(&g.keyring),
                                       .pull = pull,
                                       .checks_access = true,
                                       .done = on_got,
                                       .data = &g};

    f->open++;
    image_ensure(f->images, &g.request);
    await(f);
    return g.status;
}

static void mirrors_come_first_and_keep_an_image_private(void **state)
{
    struct fixture *f = *state;
    remote_registry_start(f);
    shell(f,
          "cd $1/layout; jq '.manifests += (.manifests | map(.annotations[] |= sub(\"keelson/\"; \"bare/\")))' "
          "index.json >i;"
          "mv i index.json; at=192.0.2.1:$(cat $1/port); exec >$1/.config/containers/registries.conf;"
          "printf '[[registry]]\nlocation = \"127.0.0.1:1\"\n';"
          "printf '[[registry.mirror]]\nlocation = \"%s\"\ninsecure = true\n' 127.0.0.1:2 $at/{empty,bare,keelson}",
          NULL);
    assert_int_equal(get_mirrored(f, "127.0.0.1:1", POD_PULL_ALWAYS), ERR_UNAVAILABLE);
    assert_ok(get_mirrored(f, f->address.data, POD_PULL_ALWAYS));
    shell(f, "grep 'GET /v2/bare/pause/blobs/.* 404' $1/requests", NULL);
    assert_ok(get_mirrored(f, f->address.data, POD_PULL_NEVER));
    assert_int_equal(get_mirrored(f, "other", POD_PULL_NEVER), ERR_NOT_FOUND);

    assert_pull_fails(f, "sesame", "registries.insecure");
    shell(f, "cd $1/.config/*/*.d; echo 'registry = [{location = \"192.0.2.1\", blocked = true}]' >a.conf", NULL);
    assert_pull_fails(f, "sesame", "is blocked");
    shell(f, "cd $1/.config/*/*.d; echo '[' >a.conf", NULL);
    assert_pull_fails(f, "sesame", "a.conf: line 1");
}

static void another_site_on_port_443_hides_no_plain_registry(void **state)
{
    struct fixture *f = *state;
    shell(f,
          "cd $1/layout; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=r "
          "-keyout port-80 -out port-80",
          NULL);
    remote_registry_start(f);
    shell(f,
          "printf '[[registry]]\nlocation = \"127.0.0.1:1\"\n[[registry.mirror]]\nlocation = \"192.0.2.1/keelson\"\n"
          "insecure = true\n' >$1/.config/containers/registries.conf",
          NULL);
    assert_ok(get_mirrored(f, "192.0.2.1", POD_PULL_ALWAYS));

    shell(f, "cd $1; grep 'other site' requests; : >requests; echo 'plain-http = true' >>.config/*/*.conf", NULL);
    assert_ok(get_mirrored(f, "192.0.2.1", POD_PULL_ALWAYS));
    shell(f, "! grep 'other site' $1/requests", NULL);
}

static void the_agents_user_may_have_the_login(void **state)
{
    static const char *const files[] = {"{auths: {($at): {auth: (\"ann:sesame\" | @base64)}}}",
                                        "{auths: {($at): {auth: (\"0:\" | @base64), identitytoken: \"fresh\"}}}",
                                        "{credHelpers: {($at): \"test\"}}"};
    struct fixture *f = *state;
    struct get g;
    shell(f,
          "cd $1; mkdir .docker; jq -n '{Username: \"ann\", Secret: \"sesame\"}' >login;"
          "printf '#!/bin/sh\ngrep -q 127.0.0.1 && cat ~/login' >docker-credential-test; chmod +x docker-*",
          NULL);
    registry_start(f);
    store_open(f, false, 0);

    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        char *script = mem_printf("jq -n --arg at %s '%s' >$1/.docker/config.json", f->address.data, files[i]);
        shell(f, script, NULL);
        mem_free(script);
        assert_ok(get(f, &g, "keelson/pause:1", NULL));
    }
    assert_int_equal(get(f, &g, "keelson/pause:1", "wrong"), ERR_UNAVAILABLE); /* the node's file replaces them */
    assert_ok(get_for_pod(f, "wrong", POD_PULL_ALWAYS));
}

static void an_image_of_schema_1_is_converted(void **state)
{
    struct fixture *f = *state;
    struct buf name = {0};
    struct get g;
    shell(f,
          "cd $1; skopeo copy -q --format v2s1 oci:layout:keelson/pause:1 dir:old;"
          "d=$(skopeo manifest-digest old/manifest.json); mv old/{manifest.json,${d#*:}}; cp old/* layout/blobs/sha256;"
          "jq -n --arg d $d '{manifests: [{digest: $d, mediaType: \"application/json\"}]}' >layout/index.json;"
          "printf old@$d",
          &name);
    registry_start(f);
    store_open(f, false, 0);

    assert_ok(get(f, &g, name.data, "sesame"));
    shell(f, "find $1/layers -name pause | grep .; grep -rE '(Entrypoint|Cmd)\":.\"[^\"]*pause' $1/images/blobs", NULL);
    buf_release(&name);
}

/* "localhost" is another registry than "127.0.0.1". */
static void a_silent_registry_holds_up_no_other(void **state)
{
    static const char *const names[] = {"stuck/pause:1", "stuck/demo:1", "stuck/demo:2", "stuck/waits:1"};
    struct fixture *f = *state;
    struct get stuck[ARRAY_LEN(names)], g;
    shell(f, "sed -i s,keelson/,stuck/,g $1/layout/index.json; umoci tag --image $1/layout:stuck/pause:1 a/b:1", NULL);
    registry_start(f);
    store_open(f, false, 0);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        get_start(f, &stuck[i], names[i], "sesame");

    f->open = 0; /* so that only the next request is awaited */
    shell(f,
          "until [ $(grep -cs 'stuck.*manifests.* 200' $1/requests) = 3 ]; do sleep 0.02; done;"
          "until [ $(grep -c stuck/pause/blobs $1/requests) = 2 ]; do sleep 0.02; done",
          NULL);
    memcpy(f->address.data, "localhost", strlen("localhost"));
    assert_ok(get(f, &g, "a/b:1", "sesame"));
    assert_ok(get_again(f, &g));
    assert_false(g.request.pulled);

    f->open = ARRAY_LEN(names);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        image_cancel(f->images, &stuck[i].request);
    await(f);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        assert_int_equal(stuck[i].status, ERR_CANCELED);
}

static void a_command_cannot_remove_a_preloaded_image(void **state)
{
    struct fixture *f = *state;
    char *layout = mem_printf("%s/layout", f->root);
    store_open(f, true, 0);
    assert_ok(image_node_describe(f->root, NULL, layout, NULL));
    mem_free(layout);

    shell(f, "! $2 image remove keelson/pause:1 '' node $1 >$1/out 2>&1 && grep 'is preloaded from' $1/out", NULL);
}

int main(int argc, char **argv)
{
    const int helper = host_helper_main(argc, argv);
    if (helper >= 0)
        return helper;
    if (argc > 1 && strcmp(argv[1], "pull") == 0)
        return pull_main();
    if (argc > 1 && strcmp(argv[1], "image") == 0)
        return image_command_main(argc - 1, argv + 1);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(other_pods_cannot_use_a_private_image_or_its_layers, setup, teardown),
        cmocka_unit_test_setup_teardown(a_command_cannot_remove_a_preloaded_image, setup, teardown),
        cmocka_unit_test_setup_teardown(a_manifest_with_a_wrong_digest_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(a_download_continues_where_it_broke_off, setup, teardown),
        cmocka_unit_test_setup_teardown(the_target_of_a_redirect_gets_its_own_token, setup, teardown),
        cmocka_unit_test_setup_teardown(a_redirect_needs_no_scheme, setup, teardown),
        cmocka_unit_test_setup_teardown(a_download_stops_at_its_size, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rate_limit_does_not_block_a_present_image, setup, teardown),
        cmocka_unit_test_setup_teardown(a_loopback_registry_needs_no_setting, setup, teardown),
        cmocka_unit_test_setup_teardown(certs_d_has_the_ca_and_the_client_certificate, setup, teardown),
        cmocka_unit_test_setup_teardown(mirrors_come_first_and_keep_an_image_private, setup, teardown),
        cmocka_unit_test_setup_teardown(the_agents_user_may_have_the_login, setup, teardown),
        cmocka_unit_test_setup_teardown(an_image_of_schema_1_is_converted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_silent_registry_holds_up_no_other, setup, teardown),
        cmocka_unit_test_setup_teardown(a_passing_error_does_not_fail_a_pull, setup, teardown),
        cmocka_unit_test_setup_teardown(a_download_outlasts_an_outage, setup, teardown),
        cmocka_unit_test_setup_teardown(an_error_names_its_server_and_cause, setup, teardown),
        cmocka_unit_test_setup_teardown(an_error_names_a_damaged_file_of_logins, setup, teardown),
        cmocka_unit_test_setup_teardown(a_registry_may_ask_for_the_login_after_a_redirect_to_itself, setup, teardown),
        cmocka_unit_test_setup_teardown(pulls_outlive_their_programs_file, setup, teardown),
        cmocka_unit_test_setup_teardown(another_site_on_port_443_hides_no_plain_registry, setup, teardown),
        cmocka_unit_test(references),
        cmocka_unit_test(pressure_shortens_the_time_that_an_image_stays),
        cmocka_unit_test(logins_are_tried_in_a_kubelets_order),
        cmocka_unit_test_setup_teardown(layers_in_every_format, setup, teardown),
        cmocka_unit_test_setup_teardown(preloaded_images_by_any_name, setup, teardown),
        cmocka_unit_test_setup_teardown(each_request_shows_its_own_credentials, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unchanged_image_costs_no_download, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pull_ends_only_without_progress, setup, teardown),
        cmocka_unit_test_setup_teardown(layers_are_unpacked_during_the_download, setup, teardown),
        cmocka_unit_test_setup_teardown(a_layer_with_a_wrong_digest_is_not_unpacked, setup, teardown),
        cmocka_unit_test_setup_teardown(a_layer_is_stored_and_downloaded_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_layer_that_was_not_synced_before_a_crash_is_pulled_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_damaged_store_repairs_itself, setup, teardown),
        cmocka_unit_test_setup_teardown(a_failed_read_removes_no_image, setup, teardown),
        cmocka_unit_test_setup_teardown(only_commands_remove_imported_images, setup, teardown),
        cmocka_unit_test_setup_teardown(the_store_may_close_during_a_removal, setup, teardown),
        cmocka_unit_test_setup_teardown(a_layer_may_be_discarded_twice_before_a_collection, setup, teardown),
    };
    if (unshare(CLONE_NEWNET) != 0)
        return skip_all_unpermitted(tests, ARRAY_LEN(tests), "namespaces and mounts");
    return RUN_TESTS(tests);
}
