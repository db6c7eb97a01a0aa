/* Carries what clients say to one port of this machine to others, and back: TCP connections, each half until its own
 * end, or UDP packets, as long as a client and who answers it go on. Whoever owns it chooses for each new client. */
#ifndef COMMON_UV_UV_CARRY_H
#define COMMON_UV_UV_CARRY_H

#include "common/base.h"
#include "common/err.h"

struct uv_env;
struct uv_carry;

#define CARRY_CONNECT_MS 1000 /* then another one is chosen */

/* IPv4, in host order. */
struct carry_address {
    uint32_t address;
    uint16_t port;
};

struct carry_options {
    bool udp;
    /* `failed`: so many that were chosen for this client did not answer. False: nobody is there for it; a connection is
     * reset. */
    bool (*choose)(void *arg, struct carry_address client, unsigned failed, struct carry_address *ret);
    void *arg;
};

/* Listens at all addresses, at a free port. ERR_IO. */
int uv_carry_new(struct uv_env *uv, const struct carry_options *o, struct uv_carry **ret, uint16_t *ret_port,
                 struct err *reterr);
/* Nobody answers there any more: UDP clients choose anew. Connections end by themselves. */
void uv_carry_forget(struct uv_carry *c, struct carry_address gone);
/* At once: what is under way is cut. `choose` is not called after it. */
void uv_carry_free(struct uv_carry *c);

#endif
