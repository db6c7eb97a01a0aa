/* Signs and checks netproxy's responses; see policy_gate.h. A body is "TEXT SIGNATURE". */
#include "common/base.h"
#include "common/kube/policy_gate.h"

#include "common/env/http.h"
#include "common/env/random.h"
#include "common/hex.h"
#include "common/mem.h"
#include "common/uv/uv_pod_ports.h"

#include <inttypes.h>

#define ALIAS_MARK "keelson-netproxy "

static char *message_of(struct slice query, int status, struct slice text)
{
    return mem_printf("%d %zu %.*s %.*s", status, text.size, SLICE_ARGS(text), SLICE_ARGS(query));
}

int policy_gate_publish(const struct policy_gate_key *key, struct err *reterr)
{
    uint8_t public_key[SIGNATURE_KEY_SIZE];
    char alias[sizeof ALIAS_MARK + 2 * sizeof public_key] = ALIAS_MARK;
    signature_public_key(key->bytes, public_key);
    hex_print(public_key, sizeof public_key, alias + strlen(ALIAS_MARK));

    SCOPED(buf_release) struct buf present = {0};
    const bool is_there = loopback_alias_read(&present, NULL) == 0 && slice_is(buf_slice(&present), alias);
    return is_there ? 0 : loopback_alias_write(alias, reterr);
}

void policy_gate_withdraw(void)
{
    SCOPED(buf_release) struct buf alias = {0};
    if (loopback_alias_read(&alias, NULL) == 0 && slice_has_prefix(buf_slice(&alias), SLICE(ALIAS_MARK)))
        (void)loopback_alias_write("", NULL); /* without its private key, it confirms nothing */
}

void policy_gate_respond(const struct policy_gate_key *key, struct http_exchange *x, int status, const char *text)
{
    uint8_t signature[SIGNATURE_SIZE];
    char hex[2 * sizeof signature + 1], *message = message_of(x->request.query, status, slice_str(text));
    signature_make(key->bytes, slice_str(message), signature);
    hex_print(signature, sizeof signature, hex);

    SCOPED_TEXT char *body = mem_printf("%s %s", text, hex);
    http_respond(x, status, NULL, 0, slice_str(body), NULL);
    mem_free(message);
}

char *policy_gate_nonce(struct random *random)
{
    uint64_t nonce[2];
    random_fill(random, nonce, sizeof nonce);
    return mem_printf(POLICY_GATE_NONCE "=%016" PRIx64 "%016" PRIx64, nonce[0], nonce[1]);
}

static bool read_public_key(uint8_t ret[SIGNATURE_KEY_SIZE])
{
    SCOPED(buf_release) struct buf alias = {0};
    return loopback_alias_read(&alias, NULL) == 0 && slice_has_prefix(buf_slice(&alias), SLICE(ALIAS_MARK)) &&
           hex_parse(slice_from(buf_slice(&alias), strlen(ALIAS_MARK)), ret, SIGNATURE_KEY_SIZE);
}

bool policy_gate_verify(struct slice query, int status, struct slice body, struct slice *ret_text)
{
    uint8_t public_key[SIGNATURE_KEY_SIZE], signature[SIGNATURE_SIZE];
    *ret_text = slice_cut(&body, ' ');
    if (!hex_parse(body, signature, sizeof signature) || !read_public_key(public_key))
        return false;

    SCOPED_TEXT char *message = message_of(query, status, *ret_text);
    return signature_holds(public_key, slice_str(message), signature);
}
