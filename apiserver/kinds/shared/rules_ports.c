/* Validates the container ports, probes, lifecycle hooks and DNS settings of a pod. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#include <ctype.h>
#include <stdio.h>

#define NAMESERVERS_MAX 3
#define SEARCHES_MAX 32
#define SEARCH_BYTES_MAX 2048

void check_container_port(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    else
        check_port(c, v);
}

void check_port_or_name(struct check *c, const struct json *v)
{
    if (json_type(v) == JSON_STRING)
        check_port_name(c, v);
    else
        check_port(c, v);
}

/* The path names the list. */
void check_http_header(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name");
        bool good = name.size > 0;
        for (size_t k = 0; k < name.size; k++)
            good &= isalnum((unsigned char)name.data[k]) || name.data[k] == '-';
        if (!good)
            check_fail_text(
                c, CHECK_INVALID, name.data == NULL ? SLICE("") : name,
                "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex "
                "used for validation is '[-A-Za-z0-9]+')");
    }
}

void check_readiness(struct check *c, const struct json *v)
{
    const struct json *grace = json_get(v, "terminationGracePeriodSeconds");
    if (grace != NULL)
        check_fail_at(c, "terminationGracePeriodSeconds", CHECK_INVALID, grace, "must not be set for readinessProbes");
}

void check_sleep(struct check *c, const struct json *v)
{
    int64_t seconds = json_int_at(v, "seconds", 0),
            grace = json_int_at(c->pod_spec, "terminationGracePeriodSeconds", 30);
    char shown[24];
    (void)snprintf(shown, sizeof shown, "%lld", (long long)seconds); /* fits */
    if (seconds < 0 || seconds > grace)
        check_fail_shown(c, "", CHECK_INVALID, shown,
                         "must be non-negative and less than terminationGracePeriodSeconds (%lld)", (long long)grace);
}

/* --- names --- */

/* A label that may have underscores inside, and one in front. */
static bool is_search_label(struct slice label)
{
    if (slice_has_prefix(label, SLICE("_")))
        label = slice_from(label, 1);
    bool good = label.size > 0;
    for (size_t i = 0; i < label.size; i++) {
        const unsigned char one = (unsigned char)label.data[i];
        good &= islower(one) || isdigit(one) || ((one == '-' || one == '_') && i > 0 && i + 1 < label.size);
    }
    return good;
}

void check_search_domain(struct check *c, const struct json *v)
{
    struct slice name = json_string(v);
    bool good = true;
    if (slice_is(name, "."))
        return;
    if (slice_has_suffix(name, SLICE(".")))
        name.size--;
    for (struct slice rest = name; rest.data != NULL;)
        good &= is_search_label(slice_cut(&rest, '.'));
    if (name.size > NAME_SUBDOMAIN_MAX)
        check_fail_text(c, CHECK_INVALID, name, "must be no more than %d characters", NAME_SUBDOMAIN_MAX);
    if (!good)
        check_fail_text(c, CHECK_INVALID, name,
                        "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' "
                        "or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used "
                        "for validation is '_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*')");
}

void check_dns_option(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        if (json_string_at(i.value, "name").size == 0)
            check_fail(c, CHECK_REQUIRED, NULL, "must not be empty");
        check_leave(c, mark);
    }
}

void check_pod_dns(struct check *c, const struct json *spec)
{
    const struct json *config = json_get(spec, "dnsConfig"), *servers = json_get(config, "nameservers"),
                      *searches = json_get(config, "searches");
    size_t bytes = json_size(searches) == 0 ? 0 : json_size(searches) - 1;
    struct json_iterator i = json_iterate(searches);
    while (json_next(&i))
        bytes += json_string(i.value).size;
    if (slice_is(json_string_at(spec, "dnsPolicy"), "None") && config == NULL)
        check_fail_at(c, "dnsConfig", CHECK_REQUIRED, NULL, "must provide `dnsConfig` when `dnsPolicy` is None");
    else if (slice_is(json_string_at(spec, "dnsPolicy"), "None") && json_size(servers) == 0)
        check_fail_at(c, "dnsConfig.nameservers", CHECK_REQUIRED, NULL,
                      "must provide at least one DNS nameserver when `dnsPolicy` is None");
    if (json_size(servers) > NAMESERVERS_MAX)
        check_fail_at(c, "dnsConfig.nameservers", CHECK_INVALID, servers, "must not have more than %d nameservers",
                      NAMESERVERS_MAX);
    if (json_size(searches) > SEARCHES_MAX)
        check_fail_at(c, "dnsConfig.searches", CHECK_INVALID, searches, "must not have more than %d search paths",
                      SEARCHES_MAX);
    if (bytes > SEARCH_BYTES_MAX)
        check_fail_at(c, "dnsConfig.searches", CHECK_INVALID, searches,
                      "must not have more than %d characters (including spaces) in the search list", SEARCH_BYTES_MAX);
}

/* --- ports of the node --- */

/* Containers that run at the same time cannot share a host port. */
static void check_host_ports(struct check *c, const struct json *container, struct seen *seen)
{
    struct json_iterator i = json_iterate(json_get(container, "ports"));
    SCOPED(buf_release) struct buf text = {0};
    while (json_next(&i)) {
        int64_t port = json_int_at(i.value, "hostPort", 0);
        if (port == 0)
            continue;
        size_t mark = check_enter(c, "ports");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        buf_reset(&text);
        buf_printf(&text, "%.*s/%.*s/%lld", SLICE_ARGS(json_string_at(i.value, "protocol")),
                   SLICE_ARGS(json_string_at(i.value, "hostIP")), (long long)port);
        if (seen_text_before(seen, buf_slice(&text)))
            check_fail_text_at(c, "hostPort", CHECK_DUPLICATE, buf_slice(&text), "%s", "");
        check_leave(c, mark);
    }
}

static void check_same_ports(struct check *c, const struct json *container)
{
    struct json_iterator i = json_iterate(json_get(container, "ports"));
    while (json_next(&i)) {
        const struct json *host = json_get(i.value, "hostPort");
        size_t mark = check_enter(c, "ports");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (json_int_or(host, 0) != 0 && json_int_or(host, 0) != json_int_at(i.value, "containerPort", 0))
            check_fail_at(c, "hostPort", CHECK_INVALID, host, "must match `containerPort` when `hostNetwork` is true");
        check_leave(c, mark);
    }
}

void check_pod_ports(struct check *c, const struct json *spec)
{
    struct seen together = {0};
    struct json_iterator i = json_iterate(json_get(spec, "containers"));
    while (json_next(&i)) {
        size_t mark = check_enter(c, "containers");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        check_host_ports(c, i.value, &together);
        if (json_bool_at(spec, "hostNetwork", false))
            check_same_ports(c, i.value);
        check_leave(c, mark);
    }
    seen_release(&together);
    i = json_iterate(json_get(spec, "initContainers"));
    while (json_next(&i)) { /* they run one after the other */
        struct seen alone = {0};
        size_t mark = check_enter(c, "initContainers[0]"); /* Kubernetes always reports index 0 */
        check_host_ports(c, i.value, &alone);
        check_leave(c, mark);
        seen_release(&alone);
    }
}
