/* Relates a host to the CAs of a cluster; see lineage.h. */
#include "common/base.h"
#include "tools/keelson/pki/lineage.h"

#include <stdio.h>

#include "common/crypto/pki.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/certificates.h"

#define FIRST_FILE "pki/ca.first"

void lineage_read(const struct cluster *c, char ret[PKI_HASH_TEXT])
{
    SCOPED(buf_release) struct buf text = {0};
    if (state_read(c, FIRST_FILE, &text))
        (void)snprintf(ret, PKI_HASH_TEXT, "%s", text.data);
    else if (pki_read(c, "ca.crt", &text, NULL) != 0 || pki_key_hash(buf_slice(&text), ret, NULL) != 0)
        ret[0] = '\0';
}

int lineage_save(const struct cluster *c, struct slice hash, struct err *reterr)
{
    if (hash.size == PKI_HASH_TEXT - 1)
        return state_write(c, FIRST_FILE, hash, reterr);
    state_remove(c, FIRST_FILE);
    return 0;
}

bool lineage_next_ca(struct slice *rest, struct slice *ret)
{
    static const char begin[] = "-----BEGIN";
    if (rest->size == 0)
        return false;
    const char *next = memmem(rest->data + 1, rest->size - 1, begin, strlen(begin));
    *ret = next == NULL ? *rest : slice_of(rest->data, (size_t)(next - rest->data));
    *rest = slice_from(*rest, ret->size);
    return true;
}

static bool is_revoked(const struct cluster *c, const char *file, struct slice trusted)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *name = mem_printf("%s.crt", file);
    bool is = pki_read(c, name, &text, NULL) == 0;
    for (struct slice ca; is && lineage_next_ca(&trusted, &ca);)
        is = !pki_is_signed_by(buf_slice(&text), ca);
    return is;
}

bool lineage_is_revoked(const struct cluster *c, struct slice trusted)
{
    struct leaf leaves[LEAVES_MAX];
    for (size_t i = 0, count = leaves_of(c, leaves); i < count; i++)
        if (strcmp(leaves[i].ca_file, "ca") == 0 && is_revoked(c, leaves[i].file, trusted))
            return true;
    return c->host.witness &&
           is_revoked(c, "ca", trusted); /* it has no certificate for the API, and a CA signs itself */
}
