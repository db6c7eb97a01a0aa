/* Bearer tokens, into the authenticators of an apiserver on an in-process store. Each input serves as a token, as the
 * claims of a correctly signed token, as the claims of an OpenID Connect token, and as a JSON Web Key. */
#include "apiserver/apiserver.h"
#include "apiserver/auth/auth.h"
#include "tests/fuzz/fuzz.h"

#include "apiserver/auth/authn/oidc_claims.h"
#include "apiserver/auth/settings.h"
#include "apiserver/auth/authn/token_file.h"
#include "apiserver/request/request.h"
#include "common/encoding/base64.h"
#include "common/crypto/jwt.h"
#include "common/crypto/pki.h"
#include "tests/support/api/direct_store.h"

#include <stdlib.h>
#include <unistd.h>

#define FILE_TOKEN "of-the-file"
#define BOOTSTRAP_TOKEN "abcdef.0123456789abcdef"
#define ACCOUNT "system:serviceaccount:default:a"

/* Created once. No input changes it. */
static struct {
    struct direct store;
    struct jwt_key *key;
    struct auth_settings settings;
    struct apiserver *api;
} world;

static struct jwt_key *key_make(void)
{
    char file[] = "/tmp/keelson-fuzz-key-XXXXXX";
    struct jwt_key *key = NULL;
    const int fd = mkstemp(file);
    ASSERT(fd >= 0);
    (void)close(fd); /* nothing was written */
    const int code = pki_make_key(file, NULL) == 0 ? jwt_key_load(file, &key, NULL) : ERR_IO;
    (void)unlink(file); /* a leftover is a key that signs nothing */
    ASSERT(code == 0);
    return key;
}

static void world_make(void)
{
    static const char *const objects[][2] = {
        {"/registry/serviceaccounts/default/a",
         "{\"metadata\":{\"name\":\"a\",\"namespace\":\"default\",\"uid\":\"1\"}}"},
        {"/registry/pods/default/p", "{\"metadata\":{\"name\":\"p\",\"namespace\":\"default\",\"uid\":\"2\"}}"},
        {"/registry/secrets/kube-system/bootstrap-token-abcdef",
         "{\"metadata\":{\"name\":\"bootstrap-token-abcdef\",\"namespace\":\"kube-system\",\"uid\":\"3\"},"
         "\"type\":\"bootstrap.kubernetes.io/token\",\"data\":{\"token-id\":\"YWJjZGVm\","
         "\"token-secret\":\"MDEyMzQ1Njc4OWFiY2RlZg==\",\"usage-bootstrap-authentication\":\"dHJ1ZQ==\"}}"}};
    (void)direct_release; /* the store lives until the exit */
    direct_init(&world.store);
    world.key = key_make();
    const struct apiserver_options o = {
        .store = (struct store_client *)&world.store, .token_key = world.key, .issuer = "i"};
    int code = apiserver_new(&world.store.env, &o, &world.api, NULL);
    ASSERT(code == 0);
    code = token_file_parse(SLICE(FILE_TOKEN ",file-user,1\n"), &world.settings.tokens, NULL);
    ASSERT(code == 0);
    direct_run_ms(&world.store, 100);
    for (size_t i = 0; i < ARRAY_LEN(objects); i++)
        direct_put(&world.store, slice_str(objects[i][0]), slice_str(objects[i][1]));
    direct_run_ms(&world.store, 100);
    world.settings.bootstrap_tokens = true;
    world.api->auth = &world.settings;
}

/* Returns whether the token is accepted. It may be accepted only as `user`; NULL: not at all. */
static bool authenticates(struct slice token, const char *user)
{
    struct api_request r = {.api = world.api, .doc = json_doc_new()};
    struct user u;
    const int code = authn_token(&r, token, NULL, &u, NULL);
    ASSERT(code == ERR_UNAUTHORIZED || (code == 0 && user != NULL && slice_is(u.name, user)));
    basis_release(&r.basis);
    json_doc_free(r.doc);
    return code == 0;
}

/* The key is new in each process, so no input is a token that it has signed. */
static void as_token(struct slice token)
{
    struct buf head = {0}, claims = {0};
    const char *user = slice_is(token, FILE_TOKEN)        ? "file-user"
                       : slice_is(token, BOOTSTRAP_TOKEN) ? "system:bootstrap:abcdef"
                                                          : NULL;
    const bool accepted = authenticates(token, user);
    ASSERT(accepted == (user != NULL));
    (void)jwt_look(token, &head, &claims); /* any result will do */
    buf_release(&head);
    buf_release(&claims);
}

static bool as_signed_claims(struct slice claims)
{
    struct buf token = {0}, verified = {0};
    int code = jwt_sign(world.key, claims, &token, NULL);
    ASSERT(code == 0);
    code = jwt_verify(world.key, buf_slice(&token), &verified, NULL);
    ASSERT(code == 0 ? slice_equal(buf_slice(&verified), claims) : claims.size == 0 || token.size > JWT_BYTES_MAX);
    const bool accepted = authenticates(buf_slice(&token), ACCOUNT);
    if (accepted) {
        token.data[slice_find(buf_slice(&token), '.') + 1 + claims.size / 2] ^= 1;
        (void)authenticates(buf_slice(&token), NULL); /* it asserts */
    }
    buf_release(&token);
    buf_release(&verified);
    return accepted;
}

static void as_oidc_claims(struct json_doc *d, const struct json *claims)
{
    const struct oidc_issuer issuer = {.url = "i",
                                       .audiences = {SLICE("i")},
                                       .audience_count = 1,
                                       .username = {SLICE("email"), SLICE("oidc:"), {0}},
                                       .groups = {SLICE("groups"), SLICE("oidc:"), {0}},
                                       .uid = {SLICE("sub"), SLICE(""), {0}}};
    struct user u = {.group_count = 0};
    if (oidc_user(&issuer, claims, 1000, d, &u, NULL) != 0)
        return;
    ASSERT(json_int_at(claims, "exp", 0) > 1000);
    ASSERT(slice_has_prefix(u.name, SLICE("oidc:")));
    for (size_t i = 0; i < u.group_count; i++)
        ASSERT(slice_has_prefix(u.groups[i], SLICE("oidc:")));
}

static void as_web_key(const struct json *jwk)
{
    struct jwt_key *key = NULL;
    struct buf token = {0}, claims = {0};
    if (jwt_key_read(jwk, &key, NULL) != 0)
        return;
    int code = jwt_sign(world.key, SLICE("{}"), &token, NULL);
    ASSERT(code == 0);
    code = jwt_verify(key, buf_slice(&token), &claims, NULL);
    ASSERT(code == ERR_UNAUTHORIZED);
    code = jwt_verify(key, json_string_at(jwk, "token"), &claims, NULL);
    ASSERT(code == 0 || code == ERR_UNAUTHORIZED);
    jwt_key_free(key);
    buf_release(&token);
    buf_release(&claims);
}

#define BOUND_CLAIMS                                                                                                   \
    "{\"iss\":\"i\",\"aud\":[\"i\"],\"exp\":9223372036854775807,\"nbf\":1,\"jti\":\"j\",\"kubernetes.io\":{"           \
    "\"namespace\":\"default\",\"serviceaccount\":{\"name\":\"a\",\"uid\":\"1\"},\"pod\":{\"name\":\"p\",\"uid\":"     \
    "\"2\"}}}"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice input = slice_of(data, size);
    struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    if (world.api == NULL)
        world_make();
    as_token(input);
    const bool accepted = as_signed_claims(input);
    ASSERT(accepted || !slice_is(input, BOUND_CLAIMS)); /* else the fuzzer would never get past the checks */
    if (json_parse(d, input, &tree, NULL) == 0) {
        as_oidc_claims(d, tree);
        as_web_key(tree);
    }
    json_doc_free(d);
    return 0;
}

static void add_key_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    struct jwt_key *other = key_make();
    struct buf token = {0}, key = {0};
    char modulus[256];
    int code = jwt_sign(other, SLICE(BOUND_CLAIMS), &token, NULL);
    code = code == 0 ? jwt_key_public(other, &key, NULL) : code;
    ASSERT(code == 0);
    add(arg, "foreign-token", buf_slice(&token));
    key.size--; /* the closing brace */
    buf_printf(&key, ",\"token\":\"%s\"}", token.data);
    add(arg, "p256-key", buf_slice(&key));
    memset(modulus, 0xc5, sizeof modulus);
    buf_reset(&key);
    buf_append_str(&key, "{\"kty\":\"RSA\",\"e\":\"AQAB\",\"token\":\"eyJhbGciOiJSUzI1NiJ9.e30.AAAA\",\"n\":\"");
    base64url_append(&key, slice_of(modulus, sizeof modulus));
    buf_append_str(&key, "\"}");
    add(arg, "rsa-key", buf_slice(&key));
    jwt_key_free(other);
    buf_release(&token);
    buf_release(&key);
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    add(arg, "file", SLICE(FILE_TOKEN));
    add(arg, "bootstrap", SLICE(BOOTSTRAP_TOKEN));
    add(arg, "unsigned", SLICE("eyJhbGciOiJub25lIn0.e30."));
    add(arg, "bound", SLICE(BOUND_CLAIMS));
    add(arg, "of-a-secret",
        SLICE("{\"iss\":\"kubernetes/serviceaccount\",\"kubernetes.io/serviceaccount/namespace\":\"kube-system\","
              "\"kubernetes.io/serviceaccount/secret.name\":\"bootstrap-token-abcdef\"}"));
    add(arg, "oidc",
        SLICE("{\"iss\":\"i\",\"aud\":\"i\",\"exp\":2000,\"sub\":\"s\",\"email\":\"a@example.com\","
              "\"email_verified\":true,\"groups\":[\"g\"]}"));
    add_key_seeds(add, arg);
}
