/* Validates and stores TLS Secrets; see certificates.h. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/buf.h"
#include "common/mem.h"
#include "common/crypto/server_names.h"
#include "common/crypto/tls.h"
#include "netproxy/ingress/model/certificates.h"

struct certificate {
    unsigned references;
    struct buf pem, names;
    struct err why; /* code 0: it is valid */
};

static void free_certificate(struct certificate *c)
{
    if (c == NULL || --c->references > 0)
        return;
    buf_release(&c->pem);
    buf_release(&c->names);
    mem_free(c);
}

static int decode(const struct json *secret, const char *name, struct buf *out, struct err *reterr)
{
    const struct slice text = json_string(json_get(json_get(secret, "data"), name));
    if (text.size == 0)
        return err_set(reterr, ERR_TLS, "the Secret has no %s", name);
    return base64_decode(text, out) == 0 ? 0 : err_set(reterr, ERR_TLS, "%s is not base64", name);
}

void certificates_put(struct certificates *c, struct slice key, const struct json *secret)
{
    SCOPED(buf_release) struct buf chain = {0}, private = {0};
    struct certificate *one = secret == NULL ? NULL : NEW(struct certificate);
    if (one != NULL)
        one->references = 1;
    if (one != NULL && decode(secret, "tls.crt", &chain, &one->why) == 0 &&
        decode(secret, "tls.key", &private, &one->why) == 0)
        (void)tls_check_own(buf_slice(&chain), buf_slice(&private), &one->pem, &one->why); /* `why` has the result */
    if (one != NULL && one->why.code == 0)
        server_names_read(buf_slice(&one->pem), &one->names);
    free_certificate(one == NULL ? map_remove(&c->by_secret, key) : map_put(&c->by_secret, key, one));
}

int certificates_check(const struct certificates *c, struct slice key, struct err *reterr)
{
    const struct certificate *one = map_get(&c->by_secret, key);
    if (one == NULL)
        return err_set(reterr, ERR_NOT_FOUND, "not found");
    if (one->why.code != 0 && reterr != NULL)
        *reterr = one->why;
    return one->why.code;
}

struct slice certificates_pem(const struct certificates *c, struct slice key)
{
    const struct certificate *one = map_get(&c->by_secret, key);
    return one == NULL || one->why.code != 0 ? (struct slice){NULL, 0} : buf_slice(&one->pem);
}

struct slice certificates_names(const struct certificates *c, struct slice key)
{
    const struct certificate *one = map_get(&c->by_secret, key);
    return one == NULL ? (struct slice){NULL, 0} : buf_slice(&one->names);
}

void certificates_copy(const struct certificates *c, struct certificates *ret)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->by_secret, &at)) != NULL;) {
        ((struct certificate *)e->value)->references++;
        map_put(&ret->by_secret, map_key(e), e->value);
    }
}

void certificates_release(struct certificates *c)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&c->by_secret, &at)) != NULL;)
        free_certificate(e->value);
    map_release(&c->by_secret);
}
