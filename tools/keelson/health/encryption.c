/* Asks each API server, because each has its own plugin and configuration; see encryption.h. */
#include "common/base.h"
#include "tools/keelson/health/encryption.h"

#include "common/crypto/tls.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"

#define REQUEST_MS 3000
#define MISSING_KEY_REMEDY "keep the objects: they are served again once that key or provider is back"
#define DAMAGED_REMEDY                                                                                                 \
    "unless another key of that name has encrypted it, find a good version with rsctl history KEY, and run: rsctl "    \
    "get KEY --rev N --print-value-only | head -c -1 | rsctl put KEY"

/* Other checks report an API server that does not respond. */
static void ask(struct api *a, struct json_doc *d, struct json *facts)
{
    struct json *report = NULL;
    SCOPED(buf_release) struct buf text = {0};
    struct err why;
    const int status = api_text(a, "/healthz/kms-providers", &text, &why);
    json_set_bool(d, facts, "kmsFails",
                  status == 500 && text.size > 0 && strstr(text.data, "[-]kms-providers") != NULL);

    if (status > 0 && api_request(a, "GET", "/debug/damaged-objects", NULL, d, &report, &why) == 200 && report != NULL)
        json_set(d, facts, "report", report);
}

void encryption_collect(const struct cluster *c, struct health_probe *f)
{
    struct tls *tls = cluster_identity(c, "ca", "admin", NULL);
    struct api_server servers[STORE_MEMBERS_MAX];
    const size_t count = tls == NULL ? 0 : health_probe_api_servers(c, f, servers);
    f->encryption = json_new_object(f->d);

    for (size_t i = 0; i < count; i++) {
        SCOPED_API struct api *a =
            api_open(&(struct api_options){.address = servers[i].address, .tls = tls, .timeout_ms = REQUEST_MS});
        struct json *facts = json_new_object(f->d);
        ask(a, f->d, facts);
        json_set_slice(f->d, f->encryption, slice_str(servers[i].master), facts);
    }
    tls_unref(tls);
}

/* Takes ownership of `problem`. */
static void report(const struct verdict *v, char *problem, const char *remedy)
{
    v->report(v->arg, remedy, problem);
    mem_free(problem);
}

void encryption_judge(const struct health_probe *f, const struct verdict *v)
{
    for (struct json_iterator master = json_iterate(f->encryption); json_next(&master);) {
        if (json_bool_at(master.value, "kmsFails", false))
            report(v, mem_printf("a KMS plugin of %.*s is not healthy", SLICE_ARGS(master.key)),
                   "repair the plugin or its KMS; keelson logs apiserver there shows the error");

        for (struct json_iterator i = json_iterate(json_at(master.value, "report.undecryptable")); json_next(&i);)
            report(v,
                   mem_printf("the API server of %.*s %.*s (first at %.*s)", SLICE_ARGS(master.key),
                              SLICE_ARGS(json_string_at(i.value, "message")),
                              SLICE_ARGS(json_string_at(i.value, "key"))),
                   json_bool_at(i.value, "damaged", false) ? DAMAGED_REMEDY : MISSING_KEY_REMEDY);
    }
}
