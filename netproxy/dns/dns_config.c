/* Parses and watches the configuration of the DNS; see dns_config.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/kube/client/informer.h"
#include "common/mem.h"
#include "netproxy/dns/dns_config.h"
#include "netproxy/dns/dns_records.h"
#include "netproxy/services/warnings.h"

#include <ctype.h>
#include <stdio.h>

#define NAME "kube-dns"
#define SHOWN_MAX 100 /* length of a user's text in a message */
#define SHOWN(s) (int)MIN((s).size, (size_t)SHOWN_MAX), (s).size == 0 ? "" : (s).data

struct dns_config {
    struct env *env;
    struct informer *informer;
    struct buf data;
    void (*configured)(void *arg);
    void *arg;
    const char *domain;
    char own[NET_ADDRESS_MAX];
    bool is_invalid;
    struct warnings warnings;
    unsigned open;
    struct deferred end;
    struct closing close;
};

/* --- reading --- */

static int read_servers(const struct json *list, const char *own, struct dns_servers *ret, struct err *reterr)
{
    if (json_type(list) != JSON_ARRAY || json_size(list) > DNS_UPSTREAMS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "must be a list of at most %d servers, such as [\"10.0.0.2\"]",
                       DNS_UPSTREAMS_MAX);
    for (struct json_iterator i = json_iterate(list); json_next(&i); ret->count++) {
        const struct slice text = json_string(i.value);
        if (!dns_server_parse(text, ret->addresses[ret->count]))
            return err_set(reterr, ERR_BAD_REQUEST,
                           "'%.*s' is not an address such as 10.0.0.2, 10.0.0.2:5353 or [fd00::2]:5353", SHOWN(text));
        if (strcmp(ret->addresses[ret->count], own) == 0)
            return err_set(reterr, ERR_BAD_REQUEST, "%s is the cluster DNS itself", own);
    }
    return 0;
}

static int read_stub(struct slice key, const struct json *list, const char *domain, const char *own,
                     struct dns_forwarding *ret, struct err *reterr)
{
    char name[DNS_NAME_MAX] = "";
    key.size -= slice_has_suffix(key, SLICE("."));
    for (size_t i = 0; i < MIN(key.size, sizeof name - 1); i++)
        name[i] = (char)tolower((unsigned char)key.data[i]);
    if (strlen(name) != key.size || !dns_name_valid(slice_str(name)))
        return err_set(reterr, ERR_BAD_REQUEST, "not a valid domain name");
    if (dns_name_within(name, domain))
        return err_set(reterr, ERR_BAD_REQUEST, "names in %s are never forwarded", domain);
    if (map_get(&ret->stubs, slice_str(name)) != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "the domain is listed twice");
    struct dns_servers *servers = NEW(struct dns_servers);
    map_put(&ret->stubs, slice_str(name), servers);
    int rv = read_servers(list, own, servers, reterr);
    return rv == 0 && servers->count == 0 ? err_set(reterr, ERR_BAD_REQUEST, "the domain has no server") : rv;
}

static int read_stubs(const struct json *stubs, const char *domain, const char *own, struct dns_forwarding *ret,
                      struct err *reterr)
{
    if (json_type(stubs) != JSON_OBJECT || json_size(stubs) > DNS_STUB_DOMAINS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "must be a map of at most %d domains, such as {\"corp.example\": [\"10.0.0.2\"]}",
                       DNS_STUB_DOMAINS_MAX);
    for (struct json_iterator i = json_iterate(stubs); json_next(&i);)
        if (read_stub(i.key, i.value, domain, own, ret, reterr) != 0)
            return err_wrap(reterr, ERR_BAD_REQUEST, "'%.*s'", SHOWN(i.key));
    return 0;
}

int dns_config_parse(const struct json *data, const char *domain, const char *own, struct dns_forwarding *ret,
                     struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = 0;
    *ret = (struct dns_forwarding){.upstreams.count = 0};
    for (struct json_iterator i = json_iterate(data); rv == 0 && json_next(&i);) {
        const bool stubs = slice_is(i.key, "stubDomains");
        const struct slice text = slice_trim(json_string(i.value));
        struct json *value;
        if (slice_is(i.key, "hosts") || slice_is(i.key, "aliases"))
            continue;
        if (!stubs && !slice_is(i.key, "upstreamNameservers"))
            rv = err_set(reterr, ERR_BAD_REQUEST,
                         "unknown key; the keys are stubDomains, upstreamNameservers, hosts and aliases");
        else if (text.size > 0 && (rv = json_parse(d, text, &value, reterr)) == 0)
            rv =
                stubs ? read_stubs(value, domain, own, ret, reterr) : read_servers(value, own, &ret->upstreams, reterr);
        if (rv != 0)
            rv = err_wrap(reterr, ERR_BAD_REQUEST, "%.*s", SHOWN(i.key));
    }
    if (rv != 0)
        dns_forwarding_release(ret);
    return rv;
}

/* --- watching --- */

static void part_closed(void *arg)
{
    struct dns_config *c = arg;
    if (--c->open == 0)
        loop_defer(&c->env->loop, &c->end);
}

/* A message quotes the user's text, which may be truncated in the middle of a character. */
static void keep_printable(char *text)
{
    for (; *text != '\0'; text++)
        if (*text < ' ' || *text > '~')
            *text = '?';
}

static void report(struct dns_config *c, const struct object *o, const char *consequence, struct err *why)
{
    keep_printable(why->message);
    SCOPED_TEXT char *message = mem_printf("%s: %s", consequence, why->message);
    log_error(c->env->log, "the ConfigMap kube-system/" NAME " is invalid", "reason=\"%s\"", message);
    warnings_post(&c->warnings, o, &(struct warning){"v1", "ConfigMap", "InvalidDNSConfig", message});
}

static void check_records(struct dns_config *c, const struct object *o, const struct json *data)
{
    struct dns_records records = {0};
    struct err why;
    c->is_invalid = dns_records_parse(&records, data, c->domain, &why) != 0;
    if (c->is_invalid)
        report(c, o, "The cluster DNS serves the other records", &why);
    dns_records_release(&records);
}

static void apply(struct dns_config *c)
{
    const struct object *o = informer_get(c->informer, SLICE("kube-system/" NAME));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *map = o == NULL ? NULL : object_tree(o, d);
    struct dns_forwarding forwarding;
    struct err why;
    c->is_invalid = dns_config_parse(json_get(map, "data"), c->domain, c->own, &forwarding, &why) != 0;
    if (!c->is_invalid) {
        log_info(c->env->log, "DNS forwarding is configured", "stub_domains=%zu upstreams=%zu", forwarding.stubs.size,
                 forwarding.upstreams.count);
        dns_forwarding_release(&forwarding);
        buf_reset(&c->data);
        if (json_get(map, "data") != NULL)
            json_print(json_get(map, "data"), &c->data);
        c->configured(c->arg);
        check_records(c, o, json_get(map, "data"));
    } else {
        report(c, o, "The cluster DNS keeps its last valid configuration", &why);
    }
}

static void changed(void *arg, struct object *old, struct object *new)
{
    (void)old, (void)new;
    apply(arg);
}

static void end(struct deferred *d)
{
    struct dns_config *c = container_of(d, struct dns_config, end);
    buf_release(&c->data);
    closing_free(c->close, c);
}

struct dns_config *dns_config_new(struct kube_client *client, const char *domain, const char *own,
                                  void (*configured)(void *arg), void *arg)
{
    struct dns_config *c = NEW(struct dns_config);
    *c = (struct dns_config){
        .env = kube_client_env(client), .configured = configured, .arg = arg, .domain = domain, .open = 2};
    (void)snprintf(c->own, sizeof c->own, "%s", own);
    deferred_init(&c->end, end);
    warnings_init(&c->warnings, c->env, client);
    c->informer = informer_new(client, &(struct informer_options){.path = "/api/v1/namespaces/kube-system/configmaps",
                                                                  .field_selector = "metadata.name=" NAME,
                                                                  .changed = changed,
                                                                  .arg = c});
    return c;
}

struct slice dns_config_data(const struct dns_config *c) { return buf_slice(&c->data); }

void dns_config_metrics(const struct dns_config *c, struct buf *out)
{
    buf_printf(out, "# TYPE keelson_dns_config_invalid gauge\nkeelson_dns_config_invalid %d\n", c->is_invalid);
}

void dns_config_close(struct dns_config *c, void (*closed)(void *arg), void *arg)
{
    closing_begin(&c->close, closed, arg);
    warnings_close(&c->warnings, part_closed, c);
    informer_close(c->informer, part_closed, c);
}
