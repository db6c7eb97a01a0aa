/* Embeds and serves the files of the web UI. */
#include "common/base.h"

#include "apiserver/ui/ui.h"
#include "common/map.h"

#define ROOT "/ui"

/* A file's bytes as the two symbols NAME and NAME_end; the Makefile names the files as this object's sources. */
#define FILE_BYTES(name, file)                                                                                         \
    __asm__(".section .rodata\n" #name ":\n.incbin \"apiserver/ui/" file "\"\n" #name "_end:\n.byte 0\n.previous\n");  \
    extern const char name[] __attribute__((visibility("hidden"))), name##_end[] __attribute__((visibility("hidden")))

FILE_BYTES(ui_page_html, "page.html");
FILE_BYTES(ui_page_css, "page.css");
FILE_BYTES(ui_page_js, "page.js");
FILE_BYTES(ui_api_js, "api.js");
FILE_BYTES(ui_dom_js, "dom.js");
FILE_BYTES(ui_kinds_js, "kinds.js");
FILE_BYTES(ui_detail_js, "detail.js");
FILE_BYTES(ui_changes_js, "changes.js");
FILE_BYTES(ui_icon_svg, "icon.svg");

/* Allows only these files and this server's API, and forbids framing. */
static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

static const struct file {
    const char *path, *type, *begin, *end;
} files[] = {
    {ROOT "/", "text/html; charset=utf-8", ui_page_html, ui_page_html_end},
    {ROOT "/page.css", "text/css; charset=utf-8", ui_page_css, ui_page_css_end},
    {ROOT "/page.js", "text/javascript; charset=utf-8", ui_page_js, ui_page_js_end},
    {ROOT "/api.js", "text/javascript; charset=utf-8", ui_api_js, ui_api_js_end},
    {ROOT "/dom.js", "text/javascript; charset=utf-8", ui_dom_js, ui_dom_js_end},
    {ROOT "/kinds.js", "text/javascript; charset=utf-8", ui_kinds_js, ui_kinds_js_end},
    {ROOT "/detail.js", "text/javascript; charset=utf-8", ui_detail_js, ui_detail_js_end},
    {ROOT "/changes.js", "text/javascript; charset=utf-8", ui_changes_js, ui_changes_js_end},
    {ROOT "/icon.svg", "image/svg+xml", ui_icon_svg, ui_icon_svg_end},
};

bool ui_answer(struct api_request *r)
{
    struct slice path = r->x->request.path;
    if (r->route.verb != ROUTE_GET || !slice_has_prefix(path, SLICE(ROOT)))
        return false;
    if (slice_is(path, ROOT)) { /* the UI uses relative URLs, so that it also works behind a proxy with a path prefix */
        r->cache.location = "ui/";
        request_answer(r, 307, "text/plain; charset=utf-8", SLICE(""));
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        if (!slice_is(path, files[i].path))
            continue;
        struct slice bytes = slice_of(files[i].begin, (size_t)(files[i].end - files[i].begin));
        r->cache.control = "no-cache";
        r->cache.policy = policy;
        request_answer_tagged(r, files[i].type, bytes, hash_bytes(bytes));
        return true;
    }
    return false;
}
