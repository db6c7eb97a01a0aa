/* Embeds and joins the router's modules; see router_script.h. */
#include "common/base.h"

#include "netproxy/ingress/router/router_script.h"

/* ccache:disable, because it does not notice that an embedded file has changed. */
/* clang-format off */
static const struct {
    const char *name;
    const unsigned char *text;
} modules[] = {
    {"access", (const unsigned char[]){
#embed "access.lua" suffix(, 0)
    }},
    {"body", (const unsigned char[]){
#embed "body.lua" suffix(, 0)
    }},
    {"buffering", (const unsigned char[]){
#embed "buffering.lua" suffix(, 0)
    }},
    {"filters", (const unsigned char[]){
#embed "filters.lua" suffix(, 0)
    }},
    {"guards", (const unsigned char[]){
#embed "guards.lua" suffix(, 0)
    }},
    {"main", (const unsigned char[]){
#embed "main.lua" suffix(, 0)
    }},
    {"matching", (const unsigned char[]){
#embed "matching.lua" suffix(, 0)
    }},
    {"meter", (const unsigned char[]){
#embed "meter.lua" suffix(, 0)
    }},
    {"passwords", (const unsigned char[]){
#embed "passwords.lua" suffix(, 0)
    }},
    {"pattern", (const unsigned char[]){
#embed "pattern.lua" suffix(, 0)
    }},
    {"relay", (const unsigned char[]){
#embed "relay.lua" suffix(, 0)
    }},
    {"request", (const unsigned char[]){
#embed "request.lua" suffix(, 0)
    }},
    {"retarget", (const unsigned char[]){
#embed "retarget.lua" suffix(, 0)
    }},
    {"sites", (const unsigned char[]){
#embed "sites.lua" suffix(, 0)
    }},
    {"spool", (const unsigned char[]){
#embed "spool.lua" suffix(, 0)
    }},
    {"subrequest", (const unsigned char[]){
#embed "subrequest.lua" suffix(, 0)
    }},
    {"successor", (const unsigned char[]){
#embed "successor.lua" suffix(, 0)
    }},
    {"targets", (const unsigned char[]){
#embed "targets.lua" suffix(, 0)
    }},
};
/* clang-format on */

void router_script_print(struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(modules); i++)
        buf_printf(out, "package.preload[\"%s\"] = function()\n%send\n", modules[i].name, modules[i].text);
    buf_append_str(out, "require(\"main\")\n");
}
