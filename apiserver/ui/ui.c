/* Embeds and serves the files of the web UI. */
#include "common/base.h"

#include "apiserver/ui/ui.h"
#include "common/map.h"

#define ROOT "/ui"

/* ccache:disable, because it does not notice that an embedded file has changed. */
static const unsigned char page_html[] = {
#embed "page.html"
};
static const unsigned char page_css[] = {
#embed "page.css"
};
static const unsigned char page_js[] = {
#embed "page.js"
};
static const unsigned char api_js[] = {
#embed "api.js"
};
static const unsigned char dom_js[] = {
#embed "dom.js"
};
static const unsigned char kinds_js[] = {
#embed "kinds.js"
};
static const unsigned char detail_js[] = {
#embed "detail.js"
};
static const unsigned char changes_js[] = {
#embed "changes.js"
};
static const unsigned char icon_svg[] = {
#embed "icon.svg"
};

/* Allows only these files and this server's API, and forbids framing. */
static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

static const struct file {
    const char *path, *type;
    const unsigned char *bytes;
    size_t size;
} files[] = {
    {ROOT "/", "text/html; charset=utf-8", page_html, sizeof page_html},
    {ROOT "/page.css", "text/css; charset=utf-8", page_css, sizeof page_css},
    {ROOT "/page.js", "text/javascript; charset=utf-8", page_js, sizeof page_js},
    {ROOT "/api.js", "text/javascript; charset=utf-8", api_js, sizeof api_js},
    {ROOT "/dom.js", "text/javascript; charset=utf-8", dom_js, sizeof dom_js},
    {ROOT "/kinds.js", "text/javascript; charset=utf-8", kinds_js, sizeof kinds_js},
    {ROOT "/detail.js", "text/javascript; charset=utf-8", detail_js, sizeof detail_js},
    {ROOT "/changes.js", "text/javascript; charset=utf-8", changes_js, sizeof changes_js},
    {ROOT "/icon.svg", "image/svg+xml", icon_svg, sizeof icon_svg},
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
        struct slice bytes = slice_of(files[i].bytes, files[i].size);
        r->cache.control = "no-cache";
        r->cache.policy = policy;
        request_answer_tagged(r, files[i].type, bytes, hash_bytes(bytes));
        return true;
    }
    return false;
}
