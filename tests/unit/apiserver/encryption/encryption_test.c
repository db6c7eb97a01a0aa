/* What the apiservers encrypt, with which key, and what opens again: Kubernetes' EncryptionConfiguration and its bytes.
 */
#include "tests/test.h"

#include "apiserver/cache/stored.h"
#include "apiserver/encryption/providers.h"
#include "apiserver/encryption/vault.h"
#include "common/crypto/cipher.h"
#include "common/process/config_watch.h"
#include "tests/support/api/direct_store.h"

#include <stdio.h>
#include <unistd.h>

#define HEAD "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n"
#define KEY1 "{name: one, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}"
#define KEY2 "{name: two, secret: ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA=}"
#define GCM(keys) "{aesgcm: {keys: [" keys "]}}"
#define CBC(keys) "{aescbc: {keys: [" keys "]}}"
#define BOX(keys) "{secretbox: {keys: [" keys "]}}"
#define FIRST "resources[0].providers[0]"
#define SECRETS(providers) HEAD "- {resources: [secrets], providers: [" providers "]}\n"

static const uint8_t nonce[PROVIDERS_NONCE_SIZE] = "0123456789abcde";

static struct providers *parse(const char *text)
{
    struct providers *p = NULL;
    struct err why;
    if (providers_parse(slice_str(text), &p, &why) != 0)
        fail_msg("%s: %s", text, why.message);
    return p;
}

static void test_configuration(void **state)
{
    static const struct {
        const char *text, *why;
    } bad[] = {
        {"{}", "the file must be an EncryptionConfiguration of apiserver.config.k8s.io/v1"},
        {HEAD, "resources: 1 to 32"},
        {HEAD "- {resources: [secrets]}", "resources[0].resources: each entry needs providers and 1 to 256 resources"},
        {HEAD "- {resources: [secret], providers: [{identity: {}}]}",
         "resources[0].resources: the core group has no resource \"secret\""},
        {SECRETS("{kms: {name: x}}"),
         FIRST ".kms.apiVersion: must be v2: KMS v1, which is the default, is not supported"},
        {SECRETS("{kms: {apiVersion: v2, name: x}}"), FIRST ".kms.endpoint: Required value"},
        {SECRETS("{kms: {apiVersion: v2, cachesize: 5}}"),
         FIRST ".kms.cachesize: is not supported: it belongs to KMS v1"},
        {SECRETS("{kms: {apiVersion: v2, name: x, endpoint: /a}}"),
         FIRST ".kms.endpoint: must be unix:///PATH with a path of at most 107 bytes"},
        {SECRETS("{secretbox: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}"),
         FIRST ".secretbox.keys[0].secret: must be 32 bytes in base64"},
        {SECRETS("{}"), FIRST ": must be exactly one of aesgcm, aescbc, secretbox, kms and identity"},
        {SECRETS("{aesgcm: {keys: []}}"), FIRST ".aesgcm.keys: Required value"},
        {SECRETS(GCM("{name: a, secret: c2hvcnQ=}")),
         FIRST ".aesgcm.keys[0].secret: must be 16, 24 or 32 bytes in base64"},
        {SECRETS(GCM("{name: 'a:b', secret: c2hvcnQ=}")),
         FIRST ".aesgcm.keys[0].name: must be a string without ':' that is not empty"},
        {SECRETS(GCM(KEY1 ", " KEY1)), FIRST ".aesgcm.keys[1].name: Duplicate value"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        struct providers *p;
        struct err why;
        assert_int_equal(providers_parse(slice_str(bad[i].text), &p, &why), ERR_BAD_REQUEST);
        assert_string_equal(why.message, bad[i].why);
    }
}

static void test_which(void **state)
{
    static const struct {
        const char *resources, *key;
        bool sealed;
    } cases[] = {
        {"secrets", "/registry/secrets/default/a", true},
        {"secrets", "/registry/configmaps/default/a", false},
        {"secrets", "/registry/secretsx/default/a", false},
        {"secrets", "/registry/masterleases/10.0.0.1", false},
        {"'*.'", "/registry/configmaps/default/a", true},
        {"'*.'", "/registry/deployments/default/a", false},
        {"deployments.apps", "/registry/deployments/default/a", true},
        {"deployments.apps", "/registry/replicasets/default/a", false},
        {"'*.apps'", "/registry/replicasets/default/a", true},
        {"'*.*'", "/registry/replicasets/default/a", true},
        {"services", "/registry/services/specs/default/a", true},
        {"endpoints", "/registry/services/specs/default/a", false},
        {"endpoints", "/registry/services/endpoints/default/a", true},
        {"'*.*'", "/registry/ranges/serviceips/10.96.0.1", false},
        {"'*.*'", "/other/secrets/a", false},
        {"widgets.example.com", "/registry/example.com/widgets/default/a", true},
        {"widgets.example.com", "/registry/example.com/gadgets/default/a", false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf text = {0}, out = {0};
        buf_printf(&text, HEAD "- {resources: [%s], providers: [" GCM(KEY1) "]}", cases[i].resources);
        struct providers *p = parse(text.data);
        bool sealed = providers_seal(p, slice_str(cases[i].key), SLICE("{}"), nonce, &out);
        if (sealed != cases[i].sealed)
            fail_msg("%s, %s: %d", cases[i].resources, cases[i].key, sealed);
        providers_free(p);
        buf_release(&text);
        buf_release(&out);
    }
}

/* What one configuration has written, under another one. */
static void test_rotation(void **state)
{
    static const struct {
        const char *writes, *reads;
        enum opened opened;
        bool outdated;
    } cases[] = {
        {"{identity: {}}", "{identity: {}}", OPENED_AS_IT_IS, false},
        {"{identity: {}}", GCM(KEY1), OPENED_AS_IT_IS, true},
        {GCM(KEY1), GCM(KEY1), OPENED, false},
        {GCM(KEY1), GCM(KEY2 ", " KEY1), OPENED, true},
        {GCM(KEY1), GCM(KEY2) ", " GCM(KEY1), OPENED, true},
        {GCM(KEY2), GCM(KEY1), OPENED_NOT, false},
        {GCM(KEY1), "{identity: {}}", OPENED_NOT, false},
        {GCM(KEY1), "{identity: {}}, " GCM(KEY1), OPENED, true},
        {BOX(KEY1), BOX(KEY1), OPENED, false},
        {BOX(KEY1), GCM(KEY1) ", " BOX(KEY1), OPENED, true},
        {BOX(KEY1), BOX("{name: one, secret: ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA=}"), OPENED_NOT, false},
        {CBC(KEY1), CBC(KEY1), OPENED, false},
        {CBC(KEY1), GCM(KEY1) ", " CBC(KEY1), OPENED, true},
        {CBC(KEY1), GCM(KEY1), OPENED_NOT, false},
    };
    struct slice key = SLICE("/registry/secrets/default/a"), value = SLICE("{\"kind\":\"Secret\"}");
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf text = {0}, stored = {0}, out = {0};
        bool outdated = false;
        buf_printf(&text, HEAD "- {resources: [secrets], providers: [%s]}", cases[i].writes);
        struct providers *p = parse(text.data);
        if (!providers_seal(p, key, value, nonce, &stored))
            buf_append_slice(&stored, value);
        providers_free(p);
        buf_reset(&text);
        buf_printf(&text, HEAD "- {resources: [secrets], providers: [%s]}", cases[i].reads);
        p = parse(text.data);
        assert_int_equal(providers_open(p, key, buf_slice(&stored), &out, &outdated), cases[i].opened);
        assert_int_equal(outdated, cases[i].outdated);
        if (cases[i].opened == OPENED)
            assert_true(slice_equal(buf_slice(&out), value));
        else
            assert_int_equal(out.size, 0);
        providers_free(p);
        buf_release(&text);
        buf_release(&stored);
        buf_release(&out);
    }
}

static void test_key_of_a_later_entry(void **state UNUSED)
{
    const struct slice key = SLICE("/registry/secrets/default/a");
    struct providers *writer = parse(SECRETS(GCM(KEY1)));
    struct providers *reader = parse(SECRETS(GCM(KEY2)) "- {resources: [secrets], providers: [" GCM(KEY1) "]}");
    struct buf stored = {0}, out = {0};
    bool outdated = false;

    assert_true(providers_seal(writer, key, SLICE("{}"), nonce, &stored));
    assert_int_equal(providers_open(reader, key, buf_slice(&stored), &out, &outdated), OPENED);
    assert_true(outdated);

    providers_free(writer);
    providers_free(reader);
    buf_release(&stored);
    buf_release(&out);
}

static void test_names_without_effect(void **state UNUSED)
{
    static const struct {
        const char *first, *second;
        size_t warnings;
    } cases[] = {
        {"secrets", "'*.*'", 0},    {"secrets", "secrets", 0},
        {"'*.apps'", "secrets", 0}, {"'*.'", "'*.*'", 0},
        {"'*.'", "secrets", 1},     {"'*.*'", "secrets, '*.apps'", 2},
        {"pods", "Jobs.batch", 1},  {"ingresses.extensions", "events.events.k8s.io", 2},
    };
    struct direct d;
    direct_init(&d);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *text = mem_printf(HEAD "- {resources: [%s], providers: [{identity: {}}]}\n"
                                     "- {resources: [%s], providers: [" GCM(KEY1) "]}",
                                cases[i].first, cases[i].second);
        struct providers *p = parse(text);
        assert_int_equal(providers_warn(p, d.env.log), cases[i].warnings);
        providers_free(p);
        mem_free(text);
    }
    direct_release(&d);
}

static void test_wrong_cbc_key(void **state UNUSED)
{
    const struct slice key = SLICE("/registry/secrets/default/a");
    struct providers *right = parse(SECRETS(CBC(KEY1)));
    struct providers *wrong = parse(SECRETS(CBC("{name: one, secret: MDEyMzQ1Njc4OWFiY2RlZg==}")));

    for (int i = 0; i < 4096; i++) {
        struct buf value = {0}, stored = {0};
        bool outdated = false;
        buf_printf(&value, "{\"kind\":\"Secret\",\"n\":%d}", i);
        assert_true(providers_seal(right, key, buf_slice(&value), nonce, &stored));
        buf_reset(&value);
        assert_int_equal(providers_open(wrong, key, buf_slice(&stored), &value, &outdated), OPENED_NOT);
        buf_release(&value);
        buf_release(&stored);
    }

    providers_free(right);
    providers_free(wrong);
}

/* A value that was moved to another key of the store, cut, or changed in one bit does not open. */
static void test_tampering(void **state)
{
    struct slice key = SLICE("/registry/secrets/default/a"), value = SLICE("{\"kind\":\"Secret\"}");
    struct providers *p = parse(SECRETS(GCM(KEY1)));
    struct buf stored = {0}, out = {0};
    bool outdated = false;
    (void)state;
    assert_true(providers_seal(p, key, value, nonce, &stored));
    assert_memory_equal(stored.data, "k8s:enc:aesgcm:v1:one:0123456789ab", 34);
    assert_int_equal(stored.size, 34 + value.size + CIPHER_GCM_TAG_SIZE);
    assert_int_equal(providers_open(p, SLICE("/registry/secrets/default/b"), buf_slice(&stored), &out, &outdated),
                     OPENED_NOT);
    for (size_t size = 8; size < stored.size; size++)
        assert_int_equal(providers_open(p, key, slice_of(stored.data, size), &out, &outdated), OPENED_NOT);
    for (size_t i = 22; i < stored.size; i++) {
        stored.data[i] ^= 1;
        assert_int_equal(providers_open(p, key, buf_slice(&stored), &out, &outdated), OPENED_NOT);
        stored.data[i] ^= 1;
    }
    assert_int_equal(providers_open(p, key, buf_slice(&stored), &out, &outdated), OPENED);
    providers_free(p);
    buf_release(&stored);
    buf_release(&out);
}

/* NIST's first case of AES-256-GCM with text, and of AES-128-CBC (SP 800-38A, F.2.1, its first block). */
static void test_known_answers(void **state)
{
    static const uint8_t gcm[] = {0xce, 0xa7, 0x40, 0x3d, 0x4d, 0x60, 0x6b, 0x6e, 0x07, 0x4e, 0xc5,
                                  0xd3, 0xba, 0xf3, 0x9d, 0x18, 0xd0, 0xd1, 0xc8, 0xa7, 0x99, 0x99,
                                  0x6b, 0xf0, 0x26, 0x5b, 0x98, 0xb5, 0xd4, 0x8a, 0xb9, 0x19};
    static const uint8_t key[] = {0x2b, 0x7e, 0x15, 0x16, 0x28, 0xae, 0xd2, 0xa6,
                                  0xab, 0xf7, 0x15, 0x88, 0x09, 0xcf, 0x4f, 0x3c};
    static const uint8_t iv[] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
    static const uint8_t plain[] = {0x6b, 0xc1, 0xbe, 0xe2, 0x2e, 0x40, 0x9f, 0x96,
                                    0xe9, 0x3d, 0x7e, 0x11, 0x73, 0x93, 0x17, 0x2a};
    static const uint8_t cbc[] = {0x76, 0x49, 0xab, 0xac, 0x81, 0x19, 0xb2, 0x46,
                                  0xce, 0xe9, 0x8e, 0x9b, 0x12, 0xe9, 0x19, 0x7d};
    static const uint8_t zeros[32] = {0};
    struct buf out = {0};
    (void)state;
    cipher_gcm_seal(slice_of(zeros, 32), zeros, (struct slice){NULL, 0}, slice_of(zeros, 16), &out);
    assert_int_equal(out.size, sizeof gcm);
    assert_memory_equal(out.data, gcm, sizeof gcm);
    buf_reset(&out);
    cipher_cbc_seal(slice_of(key, sizeof key), iv, slice_of(plain, sizeof plain), &out);
    assert_int_equal(out.size, 32); /* and a block of padding */
    assert_memory_equal(out.data, cbc, sizeof cbc);
    buf_release(&out);
}

/* No prefix of an envelope and no changed bit of its data opens, and neither does another key of the store. */
static void test_envelope(void **state)
{
    const struct slice key = SLICE("/registry/secrets/default/a"), seed = SLICE("0123456789abcdef0123456789abcdef");
    struct buf trailer = {0}, stored = {0}, out = {0};
    struct envelope e;
    (void)state;
    assert_true(envelope_trailer(SLICE("\x0a\x01w\x12\x01k"), &trailer));
    envelope_seal(buf_slice(&trailer), seed, nonce, key, SLICE("{}"), &stored);
    for (size_t size = 0; size < stored.size; size++)
        assert_true(!envelope_read(slice_of(stored.data, size), &e) || envelope_open(&e, seed, key, &out) != 0);
    for (size_t i = 0; i < stored.size - trailer.size; i++) {
        stored.data[i] ^= 1;
        assert_true(!envelope_read(buf_slice(&stored), &e) || envelope_open(&e, seed, key, &out) != 0);
        stored.data[i] ^= 1;
    }
    assert_true(envelope_read(buf_slice(&stored), &e));
    assert_int_equal(envelope_open(&e, seed, SLICE("/registry/secrets/default/b"), &out), ERR_CORRUPT);
    assert_int_equal(envelope_open(&e, SLICE("short"), key, &out), ERR_CORRUPT);
    assert_ok(envelope_open(&e, seed, key, &out));
    assert_true(slice_is(buf_slice(&out), "{}"));
    buf_release(&trailer);
    buf_release(&stored);
    buf_release(&out);
}

static void write_file(const char *name, const char *text)
{
    char fresh[80];
    (void)snprintf(fresh, sizeof fresh, "%s.new", name);
    FILE *f = fopen(fresh, "we");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(rename(fresh, name), 0);
}

/* The file changes while the apiserver runs; one that cannot be read leaves the old keys. */
static void test_file_changes(void **state)
{
    static const struct {
        const char *text, *writes;
    } steps[] = {{SECRETS(GCM(KEY2 ", " KEY1)), "k8s:enc:aesgcm:v1:two:"},
                 {"nonsense", "k8s:enc:aesgcm:v1:two:"},
                 {SECRETS(CBC(KEY1) ", " GCM(KEY2 ", " KEY1)), "k8s:enc:aescbc:v1:one:"}};
    struct slice key = SLICE("/registry/secrets/default/a"), value = SLICE("{}");
    struct direct d;
    struct vault *v = NULL;
    struct arena arena = {0};
    char name[64];
    (void)state;
    (void)snprintf(name, sizeof name, "/tmp/encryption-test-%d", (int)getpid());
    direct_init(&d);
    write_file(name, SECRETS(GCM(KEY1)));
    assert_ok(vault_new(&d.env, name, true, &v, NULL));
    const struct store_codec *codec = vault_codec(v);
    struct slice first = codec->seal(codec->data, key, value, &arena);
    assert_true(slice_has_prefix(first, SLICE("k8s:enc:aesgcm:v1:one:")));
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        bool outdated = false;
        write_file(name, steps[i].text);
        direct_run_ms(&d, CONFIG_WATCH_MS + 2);
        assert_true(slice_has_prefix(codec->seal(codec->data, key, value, &arena), slice_str(steps[i].writes)));
        assert_true(slice_equal(codec->open(codec->data, key, first, &arena, &outdated), value));
        assert_true(outdated);
    }
    /* A key that is missed, and comes back. */
    bool outdated = false;
    write_file(name, SECRETS(GCM(KEY2)));
    direct_run_ms(&d, CONFIG_WATCH_MS + 2);
    assert_true(slice_equal(codec->open(codec->data, key, first, &arena, &outdated), first));
    write_file(name, SECRETS(GCM(KEY2 ", " KEY1)));
    direct_run_ms(&d, CONFIG_WATCH_MS + 2);
    assert_true(slice_equal(codec->open(codec->data, key, first, &arena, &outdated), value));
    assert_int_equal(unlink(name), 0);
    vault_close(v, NULL, NULL);
    arena_clear(&arena);
    direct_release(&d);
}

/* Otherwise a migration would succeed with the former key. */
static void test_changed_file_without_reloads(void **state UNUSED)
{
    struct direct d;
    struct vault *v = NULL;
    SCOPED_TEXT char *name = mem_printf("/tmp/encryption-test-%d", (int)getpid());
    direct_init(&d);
    write_file(name, SECRETS(GCM(KEY1)));
    assert_ok(vault_new(&d.env, name, false, &v, NULL));
    assert_true(vault_is_current(v));

    write_file(name, SECRETS(GCM(KEY2 ", " KEY1)));
    direct_run_ms(&d, CONFIG_WATCH_MS + 2);
    assert_false(vault_is_current(v));

    assert_int_equal(unlink(name), 0);
    vault_close(v, NULL, NULL);
    direct_release(&d);
}

static void test_plaintext_without_identity(void **state UNUSED)
{
    static const char *const keys[] = {"/registry/secrets/default/a", "/registry/secrets/default/b",
                                       "/registry/configmaps/default/a", "/registry/pods/default/a"};
    struct direct d;
    struct vault *v = NULL;
    struct metrics *m = metrics_new();
    struct buf figures = {0};
    char *name = mem_printf("/tmp/encryption-test-%d", (int)getpid());
    direct_init(&d);
    write_file(name, HEAD "- {resources: [secrets, configmaps], providers: [" GCM(
                         KEY1) "]}\n"
                               "- {resources: [configmaps], providers: [{identity: {}}]}");
    assert_ok(vault_new(&d.env, name, false, &v, NULL));
    vault_metrics(v, m);

    const struct store_codec *codec = vault_codec(v);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        assert_int_equal(
            stored_is_encrypted(codec->open(codec->data, slice_str(keys[i]), SLICE("{}"), NULL, &(bool){false})),
            i < 2);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        assert_int_equal(vault_requires_encryption(v, slice_str(keys[i])), i < 2);

    vault_accept_plaintext(v, true);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        assert_slice_equal(codec->open(codec->data, slice_str(keys[i]), SLICE("{}"), NULL, &(bool){false}), "{}");

    metrics_print(m, &figures);
    assert_non_null(strstr(figures.data, "transformer_prefix=\"unknown\"} 4\n"));
    assert_null(strstr(figures.data, "configmaps"));

    assert_int_equal(unlink(name), 0);
    vault_close(v, NULL, NULL);
    direct_release(&d);
    metrics_free(m);
    buf_release(&figures);
    mem_free(name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_configuration),
                                       cmocka_unit_test(test_which),
                                       cmocka_unit_test(test_rotation),
                                       cmocka_unit_test(test_tampering),
                                       cmocka_unit_test(test_key_of_a_later_entry),
                                       cmocka_unit_test(test_names_without_effect),
                                       cmocka_unit_test(test_wrong_cbc_key),
                                       cmocka_unit_test(test_known_answers),
                                       cmocka_unit_test(test_file_changes),
                                       cmocka_unit_test(test_changed_file_without_reloads),
                                       cmocka_unit_test(test_plaintext_without_identity),
                                       cmocka_unit_test(test_envelope)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
