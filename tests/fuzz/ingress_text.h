/* Generates HAProxy's files from a list of objects, and checks them against the grammar of what the controller means to
 * write. Text of a user that added a line or a word would break that grammar. Used by the fuzz target `ingress` and by
 * awkward_text_test.c. */
#ifndef TESTS_FUZZ_INGRESS_TEXT_H
#define TESTS_FUZZ_INGRESS_TEXT_H

#include "common/base.h"
#include "netproxy/ingress/config.h"

#define HAPROXY_WORDS_MAX 64
#define HAPROXY_MAP_LINE_MAX 16000
#define HAPROXY_LIST_LINE_MAX 65000

struct ingress_text {
    struct buf main, maps[CONFIG_MAPS];
    size_t route_count, match_count;
};

/* --- objects in --- */

struct ingress_objects {
    struct map services, slices; /* "namespace/service" → const struct json * */
};

static const struct json *objects_service(void *arg, struct slice key)
{
    return map_get(&((struct ingress_objects *)arg)->services, key);
}

static const struct json *objects_slice(void *arg, struct slice key, size_t *at)
{
    return (*at)++ == 0 ? map_get(&((struct ingress_objects *)arg)->slices, key) : NULL;
}

static int objects_certificate(void *arg, struct slice key, struct err *reterr)
{
    (void)arg;
    return slice_has_suffix(key, SLICE("/tls")) ? 0 : err_set(reterr, ERR_NOT_FOUND, "no such Secret");
}

/* The API server validates the metadata of every kind, and nothing else here is taken for granted. */
static bool has_valid_name(const struct json *object)
{
    const struct slice name = json_string_at(object, "metadata.name");
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    return model_is_host(name) && model_is_host(namespace) && name.data[0] != '*' && namespace.data[0] != '*';
}

static void objects_put(struct map *m, const struct json *object)
{
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(json_string_at(object, "metadata.namespace")),
                           SLICE_ARGS(json_string_at(object, "metadata.name")));
    map_put(m, slice_str(key), (void *)(uintptr_t)object);
    mem_free(key);
}

/* An EndpointSlice belongs to the Service of its name. All classes are ours. */
static void ingress_text_make(const struct json *list, const char *directory, struct ingress_text *ret)
{
    static const char *const kinds[] = {"Ingress", "Gateway", "HTTPRoute"};
    const struct config_options options = {.directory = directory,
                                           .address = "127.0.0.1",
                                           .http_port = 80,
                                           .https_port = 443,
                                           .header_bytes = 32768,
                                           .proxies = "",
                                           .proxy_protocol = "",
                                           .access_log = "",
                                           .metrics = ""};
    struct json_doc *d = json_doc_new();
    struct ingress_objects objects = {0};
    struct slots slots = {0};
    struct json *class = NULL;
    struct model m;
    struct gateways g;
    const struct json **of[ARRAY_LEN(kinds)];
    size_t counts[ARRAY_LEN(kinds)] = {0};
    for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
        of[k] = mem_alloc(json_size(list) * sizeof(struct json *));
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice kind = has_valid_name(i.value) ? json_string_at(i.value, "kind") : SLICE("");
        for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
            if (slice_is(kind, kinds[k]))
                of[k][counts[k]++] = i.value;
        if (slice_is(kind, "Service") || slice_is(kind, "EndpointSlice"))
            objects_put(slice_is(kind, "Service") ? &objects.services : &objects.slices, i.value);
    }
    const int rv = json_parse(d,
                              SLICE("{\"metadata\":{\"name\":\"c\"},\"spec\":{\"controller\":\"" INGRESS_CONTROLLER
                                    "\",\"controllerName\":\"" INGRESS_CONTROLLER "\"}}"),
                              &class, NULL);
    ASSERT(rv == 0);
    const struct json *classes[] = {class};
    const struct view view = {objects_service, objects_slice, objects_certificate, &objects};
    model_make(&(struct model_input){of[0], classes, counts[0], 1, view, NULL}, &m);
    gateways_make(&(struct gateway_input){classes, of[1], of[2], 1, counts[1], counts[2], NULL, 80, 443, .view = view},
                  &m, d, &g);
    *ret = (struct ingress_text){.route_count = m.route_count, .match_count = g.match_count};
    slots_lay(&slots, &m.backends);
    config_main(&m, &g, &options, &slots, &ret->main);
    for (int i = 0; i < CONFIG_MAPS; i++)
        config_map(&m, (enum config_map)i, &ret->maps[i]);
    slots_release(&slots);
    gateways_release(&g);
    model_release(&m);
    map_release(&objects.services);
    map_release(&objects.slices);
    for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
        mem_free((void *)of[k]);
    json_doc_free(d);
}

static void ingress_text_release(struct ingress_text *t)
{
    buf_release(&t->main);
    for (int i = 0; i < CONFIG_MAPS; i++)
        buf_release(&t->maps[i]);
}

/* --- text out --- */

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define NEW_URL "%[var(txn.port)]%[var(txn.new)]%[var(txn.query)] code $"

/* Lines that depend on objects. '$' is a name or a number, '&' an address, '~' one quoted word, '*' a condition,
 * '^' a file, '`' an asterisk. */
static const char *const main_lines[] = {
    "backend $",
    "    balance $",
    "    hash-type consistent",
    "    default-server $",
    "    default-server proto h2",
    "    default-server proto h2 $",
    "    default-server ssl verify none sni var(txn.host)",
    "    default-server ssl verify none sni var(txn.host) $",
    "    timeout server $",
    "    server $ &",
    "    server $ 0.0.0.0:1 disabled",
    "    acl $ var(txn.host) -m $ -- $",
    "    acl $ $ -m str -- ~",
    "    acl $ var(txn.prefix) -m beg -- ~",
    "    acl $ req.fhdr($) -m str -- ~",
    "    acl $ url_param($),url_dec -m str -- ~",
    "    acl owned var(txn.owner) -m found",
    "    acl $ var(txn.owner) -m sub ` /$/ @$@",
    "    http-request set-var(txn.owner) var(txn.host),map_str(^)",
    "    http-request set-var(txn.owner) var($),$(^) unless owned",
    "    http-request set-var(txn.owner) str(`),map_str(^,`) unless owned",
    "    http-request set-var(txn.path) str(/..)",
    ("    http-request set-var(txn.path) path,url_dec,regsub(//+,/,g) unless { path,url_dec,concat(/) -m sub /./ /../ "
     "}"),
    "    http-request set-var(txn.path) var(txn.path),lower",
    "    http-request set-var(txn.path) path",
    "    http-request set-var(txn.prefix) var(txn.path),concat(/)",
    "    http-request set-var(txn.prefix) path,concat(/)",
    "    http-request set-var(txn.backend) var($),concat(,$),$(^) unless found",
    "    http-request set-var(txn.backend) var($),$(^) unless found",
    "    http-request set-var(txn.backend) str(`),map_str(^) unless found",
    "    http-request set-var(txn.forbidden) bool(1) if { var(txn.backend) -m str forbidden }",
    "    http-request set-var(txn.backend) str(forbidden) if { var(txn.forbidden) -m found } *",
    "    http-request unset-var(txn.backend)",
    "    http-request set-var(txn.dice) $($) if !found *",
    "    http-request set-var(txn.backend) str($) if !found *",
    "    http-$ set-header $ ~",
    "    http-$ add-header $ ~",
    "    http-$ del-header $",
    "    http-request set-header host $",
    "    http-request set-var-fmt(txn.new) ~",
    "    http-request set-var-fmt(txn.new) ~%[path,bytes($)]",
    "    http-request set-var(txn.new) str(/) if !{ var(txn.new) -m len 1: }",
    "    http-request set-var(txn.new) path",
    "    http-request set-path %[var(txn.new)]",
    "    http-request set-var(txn.port) str(:$)",
    "    http-request set-var-fmt(txn.port) :%[dst_port] if !{ dst_port 80 443 }",
    "    http-request set-var-fmt(txn.query) ?%[query] if { query -m found }",
    ("    http-request redirect location $://$" NEW_URL),
    ("    http-request redirect location $://%[var(txn.host)]" NEW_URL),
    ("    http-request redirect location %[req.hdr(x-forwarded-proto)]://$" NEW_URL),
    ("    http-request redirect location %[req.hdr(x-forwarded-proto)]://%[var(txn.host)]" NEW_URL),
};

static size_t run_of(struct slice text, const char *bytes)
{
    size_t n = 0;
    while (n < text.size && text.data[n] != '\0' && strchr(bytes, text.data[n]) != NULL)
        n++;
    return n;
}

/* Nothing is special between single quotes, and a quote itself is written as '\''. Returns 0 if it does not end. */
static size_t quoted_size(struct slice text)
{
    size_t n = 0;
    while (n < text.size && text.data[n] == '\'') {
        n += 1 + slice_find(slice_from(text, n + 1), '\'');
        if (n++ == text.size)
            return 0;
        if (!slice_has_prefix(slice_from(text, n), SLICE("\\'")))
            return n;
        n += 2;
    }
    return 0;
}

static bool line_matches(struct slice line, const char *pattern)
{
    for (; *pattern != '\0'; pattern++) {
        const size_t n = *pattern == '$'   ? run_of(line, NAME_BYTES)
                         : *pattern == '&' ? run_of(line, "0123456789abcdefABCDEF.:[]")
                         : *pattern == '*' ? run_of(line, NAME_BYTES " !{}()")
                         : *pattern == '^' ? run_of(line, NAME_BYTES "/")
                         : *pattern == '`' ? slice_has_prefix(line, SLICE("*"))
                         : *pattern == '~' ? quoted_size(line)
                                           : line.size > 0 && line.data[0] == *pattern;
        if (n == 0)
            return false;
        line = slice_from(line, n);
    }
    return line.size == 0;
}

static size_t count_words(struct slice line)
{
    size_t n = 0;
    while (line.size > 0)
        n += slice_cut(&line, ' ').size > 0;
    return n;
}

static bool is_printable_line(struct slice line)
{
    for (size_t i = 0; i < line.size; i++)
        if ((unsigned char)line.data[i] < ' ' || line.data[i] == 0x7f)
            return false;
    return true;
}

/* `fixed`: the rest of the configuration without objects. Its lines come in their order, each once. */
static bool is_main_line(struct slice line, struct slice *fixed)
{
    struct slice after = *fixed;
    if (fixed->size > 0 && slice_equal(line, slice_cut(&after, '\n'))) {
        *fixed = after;
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(main_lines); i++)
        if (line_matches(line, main_lines[i]))
            return strchr(main_lines[i], '*') == NULL || count_words(line) < HAPROXY_WORDS_MAX;
    return false;
}

static bool is_map_line(struct slice line, enum config_map which)
{
    if (which == CONFIG_CERTIFICATES)
        return line.size < HAPROXY_LIST_LINE_MAX && run_of(line, NAME_BYTES " *") == line.size &&
               count_words(line) < 2048 && slice_has_suffix(slice_of(line.data, slice_find(line, ' ')), SLICE(".pem"));
    const size_t size = line.size;
    const struct slice key = slice_cut(&line, ' ');
    const bool is_owner = which == CONFIG_OWNERS || which == CONFIG_SUFFIX_OWNERS;
    return size < HAPROXY_MAP_LINE_MAX && key.size > 0 && key.data[0] != '#' && line.size > 0 &&
           run_of(line, is_owner ? NAME_BYTES "*/@!" : NAME_BYTES) == line.size;
}

/* The first line that is not what the controller means to write. NULL data if there is none. */
static struct slice ingress_text_fault(const struct ingress_text *t, const struct ingress_text *without_objects)
{
    struct slice fixed = buf_slice(&without_objects->main);
    size_t routes = 0;
    for (struct slice rest = buf_slice(&t->main); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        if (!is_printable_line(line) || !is_main_line(line, &fixed))
            return line;
    }
    for (int i = 0; i < CONFIG_MAPS; i++)
        for (struct slice rest = buf_slice(&t->maps[i]); rest.size > 0; routes += i <= CONFIG_DEFAULTS) {
            const struct slice line = slice_cut(&rest, '\n');
            if (!is_printable_line(line) || !is_map_line(line, (enum config_map)i))
                return line;
        }
    return fixed.size > 0             ? fixed
           : routes != t->route_count ? SLICE("the maps do not have one line for each route")
                                      : (struct slice){NULL, 0};
}

/* --- objects with places for text --- */

/* A template is JSON with a '~' at the end of each string that a user writes, and '@' for the number of the copy. */
static size_t template_places(const char *template)
{
    size_t n = 0;
    for (; *template != '\0'; template ++)
        n += *template == '~';
    return n;
}

/* Appends a copy with `text` at one place: behind the string that is there, or instead of it. */
static void template_fill(const char *template, size_t number, size_t place, struct slice text, bool replaces,
                          struct buf *out)
{
    size_t string = out->size;
    for (; *template != '\0'; template ++) {
        if (*template == '@')
            buf_printf(out, "%zu", number);
        else if (*template != '~')
            buf_append_char(out, *template == '\'' ? '"' : *template);
        if (*template == '\'')
            string = out->size;
        if (*template != '~' || place-- != 0)
            continue;
        out->size = replaces ? string : out->size;
        for (size_t i = 0; i < text.size; i++)
            if ((unsigned char)text.data[i] < ' ' || text.data[i] == '"' || text.data[i] == '\\')
                buf_printf(out, "\\u%04x", (unsigned)text.data[i]);
            else
                buf_append_char(out, text.data[i]);
    }
}

#define META(kind, name) "{'kind':'" kind "','metadata':{'namespace':'n','name':'" name "'"
#define TO(service) "{'service':{'name':'" service "','port':{'number':80}}}"

/* The others refer to the first. Each is a list of objects without its brackets. */
static const char *const ingress_templates[] = {
    (META("Service", "web") "},'spec':{'ports':[{'name':'http','port':80}]}}," META(
        "Gateway", "main") "},'spec':{'gatewayClassName':'c','listeners':[{'name':'l','port':80,'protocol':'HTTP'}]}}"),
    (META("Ingress", "i@") "},'spec':{'ingressClassName':'c','defaultBackend':" TO(
        "web~") ",'tls':[{'hosts':['t@.example~'],'secretName':'tls~'}],'rules':[{'host':'h@.example~','http':{'paths':"
                "["
                "{'path':'/a~','pathType':'Exact~','backend':{'service':{'name':'web','port':{'name':'http~'}}}},"
                "{'path':'/b~','pathType':'Prefix','backend':" TO("web") "}]}}]}}"),
    (META("Service",
          "s@") ",'annotations':{'keelson.io/proxy-protocol':'v2~','keelson.io/response-timeout':'5s~'}},"
                "'spec':{'ports':[{'name':'http~','port':80,'appProtocol':'https~'}]}}," META(
                    "EndpointSlice",
                    "s@") "},'addressType':'IPv4','ports':[{'name':'http','port':8080}],'endpoints':[{'addresses':['10."
                          "0.0.1~']}]}," META("Ingress", "i@") "},'spec':{'ingressClassName':'c','rules':[{'host':'h@."
                                                               "example'}],'defaultBackend':" TO("s@") "}}"),
    (META("Ingress", "i@") ",'annotations':{'haproxy.org/"
                           "allow-list':'a~'}},'spec':{'ingressClassName':'c','rules':[{'host':'h@.example~','http':{'"
                           "paths':[{'path':'/a~'}]}}]}}"),
    (META("Gateway", "g@") "},'spec':{'gatewayClassName':'c','listeners':[{'port':80,'protocol':'HTTP'},{'port':80,'"
                           "protocol':'HTTP','hostname':'g@.example~'}]}}"),
    (META("Gateway", "g@") "},'spec':{'gatewayClassName':'c','listeners':[{'name':'l~','port':443,'protocol':'HTTPS',"
                           "'hostname':'*.g@.example~','tls':{'certificateRefs':[{'name':'tls~'}]}}]}}," META(
                               "HTTPRoute", "r@") "},'spec':{'parentRefs':[{'name':'g@'}],'rules':[{'backendRefs':[{'"
                                                  "name':'web','port':80}]}]}}"),
    (META("HTTPRoute",
          "r@") "},'spec':{'parentRefs':[{'name':'main'}],'hostnames':['r@.example~'],'rules':[{'matches':["
                "{'path':{'type':'PathPrefix','value':'/a~'},'method':'GET~','headers':[{'name':'A~','value':'a~'}],"
                "'queryParams':[{'name':'b~','value':'b~'}]},{'path':{'type':'Exact','value':'/b~'}}],"
                "'backendRefs':[{'name':'web~','port':80,'weight':2},{'name':'web','port':80}]}]}}"),
    (META("HTTPRoute",
          "r@") "},'spec':{'parentRefs':[{'name':'main'}],'hostnames':['r@.example'],'rules':[{'filters':["
                "{'type':'RequestHeaderModifier','requestHeaderModifier':{'set':[{'name':'A~','value':'a~'}],'remove':["
                "'C~']}},"
                "{'type':'ResponseHeaderModifier','responseHeaderModifier':{'add':[{'name':'B~','value':'b~'}]}},"
                "{'type':'URLRewrite','urlRewrite':{'hostname':'in.example~','path':{'type':'ReplacePrefixMatch',"
                "'replacePrefixMatch':'/"
                "c~'}}}],'backendRefs':[{'name':'web','port':80}]},{'filters':[{'type':'RequestRedirect',"
                "'requestRedirect':{'scheme':'https~','hostname':'to.example~','port':8443,'path':{'type':'"
                "ReplaceFullPath',"
                "'replaceFullPath':'/d~'}}}]}]}}"),
};

#undef META
#undef TO

/* Appends a JSON list in which `text` is at every place of every template once. */
static void ingress_objects_with(struct slice text, bool replaces, struct buf *out)
{
    size_t number = 0;
    buf_append_char(out, '[');
    template_fill(ingress_templates[0], 0, SIZE_MAX, text, false, out);
    for (size_t i = 1; i < ARRAY_LEN(ingress_templates); i++)
        for (size_t place = 0; place < template_places(ingress_templates[i]); place++) {
            buf_append_char(out, ',');
            template_fill(ingress_templates[i], ++number, place, text, replaces, out);
        }
    buf_append_char(out, ']');
}

#endif
