/* What a registry or an image's author controls, one part a line: the reference, an index, a manifest, the image's
 * configuration, a pull secret, and as the rest /etc/passwd and /etc/group. */
#include "tests/fuzz/fuzz.h"

#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/image/image_schema1.h"
#include "nodeagent/image/registry_rules.h"
#include "nodeagent/host/oci_image.h"
#include "nodeagent/pull/token.h"
#include "nodeagent/runtime/oci_spec.h"

static struct json *line_parse(struct json_doc *d, struct slice *rest)
{
    struct json *value = NULL;
    const struct slice line = slice_cut(rest, '\n');
    return line.size > 0 && json_parse(d, line, &value, NULL) == 0 ? value : NULL;
}

/* A reference becomes part of a URL, and its canonical form means the same image. */
static void reference_check(const struct image_ref *ref)
{
    struct image_ref again;
    ASSERT(ref->canonical[0] != '-' && strpbrk(ref->canonical, " \t\r\n?#") == NULL);
    ASSERT(ref->digest[0] == '\0' || image_digest_valid(slice_str(ref->digest)));
    ASSERT(image_ref_parse(ref->canonical, &again, NULL) == 0 && strcmp(again.canonical, ref->canonical) == 0);
}

static void index_read(const struct json *index, const struct image_ref *ref)
{
    (void)image_index_platform(index, "amd64");
    for (struct json_iterator at = json_iterate(json_get(index, "manifests")); json_next(&at);) {
        const struct slice source = image_layout_source(at.value);
        ASSERT(source.size == 0 || image_digest_valid(source));
        (void)image_layout_matches(at.value, ref);
        (void)image_layout_added_ms(at.value);
    }
}

static void process_build(struct json_doc *d, const struct json *config, struct slice accounts)
{
    static const struct host_facts host = {.open_files_max = 1024, .memory_bytes = 1 << 30};
    struct pod *p;
    struct buf text = {0};
    struct json *user;
    struct err err;
    ASSERT(
        pod_parse(SLICE("{\"metadata\":{\"name\":\"p\",\"uid\":\"u\"},\"spec\":{\"containers\":[{\"name\":\"a\"}]}}"),
                  &p, NULL) == 0);
    const struct oci_spec_options o = {
        .pod = p, .container = &p->containers[0], .image = config, .cgroup = "/c", .hostname = "h", .host = &host};
    (void)oci_spec_build(&o, &text, &err);
    const struct json *wanted = oci_user_wanted(d, p, o.container, config);
    const struct oci_user_query q = {.user = json_string_at(wanted, "user"),
                                     .group = json_string_at(wanted, "group"),
                                     .passwd_file = accounts,
                                     .group_file = accounts};
    if (oci_user_resolve(&q, d, &user, &err) == 0)
        ASSERT(json_int_at(user, "uid", -1) >= 0 && json_int_at(user, "gid", -1) >= 0);
    const int signal = oci_signal_parse(json_string_at(config, "config.StopSignal"));
    ASSERT(signal >= 0 && signal <= 64);
    buf_release(&text);
    pod_free(p);
}

static void secret_read(struct json_doc *d, struct slice file, const struct image_ref *ref)
{
    struct buf keyring = {0};
    credentials_build(NULL, NULL, file, &keyring);
    const struct json *logins = credentials_lookup(d, buf_slice(&keyring), ref);
    struct token_request request = token_request_make(file, ref->repository, json_element(logins, 0), true);
    buf_release(&keyring);
    token_request_release(&request);
}

/* The same text as registries.conf, and as a manifest of schema 1. */
static void registry_texts_read(struct json_doc *d, struct slice text, const struct image_ref *ref)
{
    struct registry_rules rules = {.doc = d};
    struct registry_source *sources;
    struct buf copy = {0};
    if (registry_rules_add(&rules, text, NULL) == 0 && registry_rules_sources(&rules, ref, &sources, NULL) == 0)
        reference_check(&sources->ref);

    buf_append_slice(&copy, text);
    const struct json *manifest = line_parse(d, &text);
    image_schema1_strip(d, manifest, &copy);
    (void)image_schema1_convert(d, manifest, &copy);
    buf_release(&copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_of(data, size);
    struct image_ref ref;
    char *name = mem_slice_dup(slice_cut(&rest, '\n'));
    if (image_ref_parse(name, &ref, NULL) == 0) {
        struct json_doc *d = json_doc_new();
        reference_check(&ref);
        registry_texts_read(d, rest, &ref);
        index_read(line_parse(d, &rest), &ref);
        ASSERT(image_manifest_size(line_parse(d, &rest)) >= 0);
        const struct json *config = line_parse(d, &rest);
        secret_read(d, slice_cut(&rest, '\n'), &ref);
        process_build(d, config, rest);
        json_doc_free(d);
    }
    mem_free(name);
    return 0;
}

#define DIGEST "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const char *const seeds[][2] = {{"short", "nginx"}, {"long", "r.example:5000/a/b_c:1.0@" DIGEST}};
    for (size_t i = 0; i < ARRAY_LEN(seeds); i++) {
        char *text = mem_printf(
            "%s\n{\"manifests\":[{\"digest\":\"" DIGEST "\",\"platform\":{\"os\":\"linux\",\"architecture\":\"amd64\"},"
            "\"annotations\":{\"org.opencontainers.image.ref.name\":\"%s\",\"io.keelson.image.added-ms\":\"1\"}}]}\n"
            "{\"config\":{\"digest\":\"" DIGEST "\"},\"layers\":[{\"digest\":\"" DIGEST "\",\"size\":9}]}\n"
            "{\"config\":{\"User\":\"app:staff\",\"Env\":[\"A=b\"],\"Entrypoint\":[\"e\"],\"Cmd\":[\"c\"],"
            "\"WorkingDir\":\"/w\",\"StopSignal\":\"SIGRTMIN+3\"}}\n"
            "{\"auths\":{\"https://*.example:5000/v2/"
            "a\":{\"auth\":\"dTpw\"},\"index.docker.io\":{\"identitytoken\":\"t\"}}}\n"
            "app:x:999:998::/:/bin/sh\nstaff:x:50:other,app\n",
            seeds[i][1], seeds[i][1]);
        add(arg, seeds[i][0], slice_str(text));
        mem_free(text);
    }
}
