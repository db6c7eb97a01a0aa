/* Generates HAProxy's files from a list of objects, and checks them against the grammar of what the controller means to
 * write. Text of a user that added a line or a word would break that grammar. Used by the fuzz target `ingress` and by
 * awkward_text_test.c. */
#ifndef TESTS_FUZZ_INGRESS_TEXT_H
#define TESTS_FUZZ_INGRESS_TEXT_H

#include "common/base.h"
#include "common/kube/ingress_nginx.h"
#include "netproxy/ingress/haproxy/config.h"
#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/tables/sites.h"

#define HAPROXY_MAP_LINE_MAX 16000
#define HAPROXY_LIST_LINE_MAX 65000

struct ingress_text {
    struct buf main, table, guards;
    struct map files;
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

/* A Secret or ConfigMap has the data of the Service of its name. Its PEM is not valid, so templates omit `ca`. */
static int objects_reference(void *arg, UNUSED enum reference_kind kind, struct slice key, struct reference *ret,
                             struct err *reterr)
{
    *ret = (struct reference){.data = json_get(objects_service(arg, key), "data")};
    ret->authorities = slice_has_suffix(key, SLICE("/ca")) ? key : ret->authorities;
    return ret->data != NULL || ret->authorities.size > 0 ? 0 : err_set(reterr, ERR_NOT_FOUND, "not found");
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
    static const char *const kinds[] = {"Ingress",  "Gateway",        "HTTPRoute",       "GRPCRoute",
                                        "TLSRoute", "ReferenceGrant", "BackendTLSPolicy"};
    const struct config_options options = {.directory = directory,
                                           .address = "127.0.0.1",
                                           .http_port = 80,
                                           .https_port = 443,
                                           .header_bytes = 32768,
                                           .proxies = "",
                                           .proxy_protocol = "",
                                           .access_log = "",
                                           .metrics = "",
                                           .secret = "0123456789abcdef0123456789abcdef0"};
    struct json_doc *d = json_doc_new();
    struct ingress_objects objects = {0};
    struct servers servers = {0};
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
    const struct view view = {objects_service, objects_slice, objects_certificate, &objects, objects_reference};
    struct host_owners owners;
    const struct model_input ingresses = {of[0], classes, counts[0], 1, .view = view, .owners = &owners};
    struct gateway_input in = {{{classes, 1}}, .http_port = 80, .https_port = 443, .view = view};
    for (size_t k = 1; k < GATEWAY_KINDS; k++)
        in.of[k] = (struct gateway_objects){of[k], counts[k]};
    gateways_settle_hosts(&ingresses, &in, &(struct host_record){}, &owners);
    host_owners_assume_written(&owners);
    model_make(&ingresses, &m);
    gateways_make(&in, &m, &g);
    sites_make(&m, &g);
    *ret = (struct ingress_text){.route_count = m.route_count, .match_count = g.match_count};
    servers_lay(&servers, &m.backends);
    config_main(&m, &g, &options, &servers, &ret->main);
    config_files(&m, &g, &ret->files);
    route_map_print(&m.table, &ret->table);
    route_map_print(&m.guards, &ret->guards);
    servers_release(&servers);
    gateways_release(&g);
    model_release(&m);
    host_owners_release(&owners);
    map_release(&objects.services);
    map_release(&objects.slices);
    for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
        mem_free((void *)of[k]);
    json_doc_free(d);
}

static void ingress_text_release(struct ingress_text *t)
{
    buf_release(&t->main);
    buf_release(&t->table);
    buf_release(&t->guards);
    files_release(&t->files);
}

/* --- text out --- */

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

/* Lines that depend on objects. '$' is a name or a number, '&' an address, '*' words, '^' a file or a hash. */
static const char *const main_lines[] = {
    "backend $",
    "    balance $",
    "    balance hash var(txn.hash)",
    "    hash-type consistent",
    "    cookie keelson.server insert indirect dynamic",
    "    dynamic-cookie-key $",
    "    default-server *",
    "    timeout $ $",
    "    retries $",
    "    retry-on *",
    "    server & &",
    "    server $ 0.0.0.0:1 disabled",
    "    user $ password ^",
};

/* The sections that only some objects need have no text of theirs. This list has all of them. */
static const char optional_sections[] =
    "[{\"kind\":\"Ingress\",\"metadata\":{\"namespace\":\"n\",\"name\":\"a\",\"annotations\":{\"" NGINX_PREFIX
    "ssl-passthrough\":\"true\"}},\"spec\":{\"ingressClassName\":\"c\",\"rules\":[{\"host\":\"a\",\"http\":{\"paths\":["
    "{}]}}]}},"
    "{\"kind\":\"Ingress\",\"metadata\":{\"namespace\":\"n\",\"name\":\"b\",\"annotations\":{\"" NGINX_PREFIX
    "auth-url\":\"http://a\",\"" NGINX_PREFIX
    "auth-tls-secret\":\"ca\"}},\"spec\":{\"ingressClassName\":\"c\",\"rules\":["
    "{\"host\":\"b\",\"http\":{\"paths\":[{}]}}]}}]";

static size_t run_of(struct slice text, const char *bytes)
{
    size_t n = 0;
    while (n < text.size && text.data[n] != '\0' && strchr(bytes, text.data[n]) != NULL)
        n++;
    return n;
}

static bool line_matches(struct slice line, const char *pattern)
{
    for (; *pattern != '\0'; pattern++) {
        const size_t n = *pattern == '$'   ? run_of(line, NAME_BYTES)
                         : *pattern == '&' ? run_of(line, "0123456789abcdefABCDEF.:[]")
                         : *pattern == '*' ? run_of(line, NAME_BYTES " ()/")
                         : *pattern == '^' ? run_of(line, NAME_BYTES "/$=")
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

static bool are_server_options(struct slice line)
{
    for (struct slice word; (word = slice_cut(&line, ' ')).size > 0 || line.size > 0;) {
        char *padded = mem_printf(" %.*s ", SLICE_ARGS(word));
        const bool is_known =
            strstr("  default-server ssl verify none required ca-file /etc/ssl/certs sni var(txn.host) "
                   "crt alpn h2 proto send-proxy send-proxy-v2 ws h1 hash-key addr-port ",
                   padded) != NULL;
        mem_free(padded);
        if (!is_known && !line_matches(word, "str($)") && !(word.size == 68 && slice_has_suffix(word, SLICE(".pem"))))
            return false;
    }
    return true;
}

/* The lines without any text of objects. */
static void fixed_lines(const char *directory, struct map *ret)
{
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    const int rv = json_parse(d, SLICE(optional_sections), &list, NULL);
    ASSERT(rv == 0);
    for (unsigned chosen = 0; chosen < 4; chosen++) {
        struct json *some = json_new_array(d);
        struct ingress_text t;
        for (size_t i = 0; i < 2; i++)
            if ((chosen >> i & 1) != 0)
                json_append(some, json_alias(d, json_element(list, i)));
        ingress_text_make(some, directory, &t);
        for (struct slice rest = buf_slice(&t.main); rest.size > 0;)
            map_put(ret, slice_cut(&rest, '\n'), ret);
        ingress_text_release(&t);
    }
    json_doc_free(d);
}

static bool is_main_line(struct slice line, const struct map *fixed)
{
    if (line.size > 0 && map_get(fixed, line) != NULL)
        return true;
    for (size_t i = 0; i < ARRAY_LEN(main_lines); i++)
        if (line_matches(line, main_lines[i]))
            return !slice_has_prefix(line, SLICE("    default-server")) || are_server_options(line);
    return false;
}

static bool is_list_line(struct slice line)
{
    return line.size < HAPROXY_LIST_LINE_MAX && run_of(line, NAME_BYTES " *[]!") == line.size &&
           count_words(line) < 2048 && slice_has_suffix(slice_of(line.data, slice_find(line, ' ')), SLICE(".pem"));
}

/* Outside its strings, a value has only names in lower case, numbers and the two functions. A string may continue in
 * the next piece. */
static bool is_table_line(struct slice line, bool *in_string)
{
    const struct slice key = slice_cut(&line, ' ');
    if (key.size == 0 || run_of(key, NAME_BYTES "=:*") != key.size || line.size == 0 ||
        line.size > HAPROXY_MAP_LINE_MAX || (*in_string && key.data[0] != '='))
        return false;
    for (size_t i = 0; i < line.size; i++)
        if (line.data[i] == '"')
            *in_string = !*in_string;
        else if (run_of(slice_of(line.data + i, 1),
                        *in_string ? NAME_BYTES "/:*@!|+~%" : "abcdefghijklmnopqrstuvwxyz_0123456789-{}=,SR()") == 0)
            return false;
    return true;
}

/* The first line that is not what the controller means to write. NULL data if there is none. */
static struct slice ingress_text_fault(const struct ingress_text *t, const char *directory)
{
    const struct buf *list = map_get(&t->files, SLICE("certificates.list"));
    struct slice fault = {NULL, 0}, line;
    struct map fixed = {0};
    bool in_string = false;
    fixed_lines(directory, &fixed);
    for (struct slice rest = buf_slice(&t->main); fault.data == NULL && rest.size > 0;)
        if (!is_printable_line(line = slice_cut(&rest, '\n')) || !is_main_line(line, &fixed))
            fault = line;
    for (struct slice rest = buf_slice(list); fault.data == NULL && rest.size > 0;)
        if (!is_list_line(line = slice_cut(&rest, '\n')))
            fault = line;
    for (struct slice rest = buf_slice(&t->table); fault.data == NULL && rest.size > 0;)
        if (!is_table_line(line = slice_cut(&rest, '\n'), &in_string))
            fault = line;
    for (struct slice rest = buf_slice(&t->guards); fault.data == NULL && rest.size > 0;)
        if (!is_table_line(line = slice_cut(&rest, '\n'), &in_string))
            fault = line;
    map_release(&fixed);
    return fault;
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
    (META("Ingress", "i@") ",'annotations':{"
                           "'" NGINX_PREFIX "rewrite-target':'/$1~','" NGINX_PREFIX
                           "upstream-vhost':'a~','" NGINX_PREFIX "server-alias':'a@.example~','" NGINX_PREFIX
                           "affinity':'cookie','" NGINX_PREFIX "session-cookie-name':'a~','" NGINX_PREFIX
                           "session-cookie-path':'/~','" NGINX_PREFIX "proxy-next-upstream':'error~','" NGINX_PREFIX
                           "proxy-read-timeout':'1~'"
                           "}},'spec':{'ingressClassName':'c','rules':[{'host':'h@.example','http':{'paths':[{'path':'/"
                           "a~','pathType':'Prefix','backend':" TO("web") "}]}}]}}"),
    (META("Ingress", "i@") ",'annotations':{"
                           "'" NGINX_PREFIX "auth-url':'http://a/~','" NGINX_PREFIX "auth-signin':'/a~','" NGINX_PREFIX
                           "auth-response-headers':'a~','" NGINX_PREFIX
                           "whitelist-source-range':'10.0.0.1~','" NGINX_PREFIX "enable-cors':'true','" NGINX_PREFIX
                           "cors-allow-origin':'a~','" NGINX_PREFIX "backend-protocol':'HTTPS','" NGINX_PREFIX
                           "proxy-ssl-name':'a~'"
                           "}},'spec':{'ingressClassName':'c','rules':[{'host':'h@.example','http':{'paths':[{'path':'/"
                           "a~','pathType':'Prefix','backend':" TO("web") "}]}}]}}"),
    (META("GRPCRoute", "r@") "},'spec':{'parentRefs':[{'name':'main'}],'hostnames':['r@.example'],'rules':[{'matches':["
                             "{'method':{'service':'a~','method':'b~'}}],'backendRefs':[{'name':'s@','port':80}]}]}}"
                             "," META("Service", "s@") "},'spec':{'ports':[{'port':80}]}}," META(
                                 "BackendTLSPolicy",
                                 "p@") "},'spec':{'targetRefs':[{'kind':'Service','name':'s@'}],'validation':{'"
                                       "hostname':'a~','wellKnownCACertificates':'System'}}}"),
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
