/* Embeds and joins the router's modules; see router_script.h. */
#include "common/base.h"

#include "netproxy/ingress/router/router_script.h"

/* clang-format off */
#define MODULES(X) \
    X(access) X(body) X(buffering) X(filters) X(guards) X(main) X(matching) X(meter) X(passwords) X(pattern) \
    X(relay) X(request) X(sites) X(spool) X(subrequest) X(successor) X(targets) X(truncation)
/* clang-format on */

/* The Makefile names the files as this object's sources. */
#define EMBED(name)                                                                                                    \
    __asm__(".section .rodata\nrouter_" #name ":\n.incbin \"netproxy/ingress/router/" #name                            \
            ".lua\"\n.byte 0\n.previous\n");                                                                           \
    extern const char router_##name[] __attribute__((visibility("hidden")));
MODULES(EMBED)

void router_script_print(struct buf *out)
{
#define PRINT(name) buf_printf(out, "package.preload[\"" #name "\"] = function()\n%send\n", router_##name);
    MODULES(PRINT)
    buf_append_str(out, "require(\"main\")\n");
}
