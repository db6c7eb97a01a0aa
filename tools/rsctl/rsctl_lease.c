/* rsctl lease: grant, revoke, timetolive, list, keep-alive. Ids are hexadecimal, as etcdctl's. */
#include "common/base.h"

#include "tools/rsctl/rsctl.h"

#include "common/encoding/base64.h"
#include "tools/rsctl/rsctl_words.h"

/* etcdctl has the header's fields at the top. rsctl's own format, which is stable, has "header". */
static void begin_json(struct rsctl *r, struct store_call *call)
{
    buf_append_char(&r->out, '{');
    print_header_members(&r->out, &call->header);
    buf_append_str(&r->out, ",\"header\":");
    print_header_json(&r->out, &call->header);
}

static void print_times_json(struct rsctl *r, int64_t id, int64_t granted_s, int64_t remaining_s)
{
    buf_printf(&r->out, ",\"id\":%lld,\"granted-ttl\":%lld,\"ttl\":%lld", (long long)id, (long long)granted_s, (long long)remaining_s);
}

static void print_lease_fields(struct rsctl *r, struct store_call *call, int64_t id, int64_t granted_s, int64_t remaining_s)
{
    print_header_fields(r, &call->header);
    print_lease_field(r, "", "ID", id);
    buf_printf(&r->out, "\"TTL\" : %lld\n\"GrantedTTL\" : %lld\n", (long long)remaining_s, (long long)granted_s);
}

/* A lease that was granted or renewed; `granted_s` 0: it is gone. `more` are further members of the JSON. */
static void print_fresh_lease(struct rsctl *r, struct store_call *call, int64_t id, int64_t granted_s, const char *more)
{
    const int64_t remaining_s = granted_s > 0 ? granted_s : -1;
    if (r->format == RSCTL_FIELDS) {
        print_lease_fields(r, call, id, granted_s, remaining_s);
        return;
    }
    begin_json(r, call);
    buf_printf(&r->out, ",\"ID\":%lld,\"TTL\":%lld%s", (long long)id, (long long)granted_s, more);
    print_times_json(r, id, granted_s, remaining_s);
    buf_append_str(&r->out, "}\n");
}

/* `l` NULL: it is gone. */
static void print_lease(struct rsctl *r, struct store_call *call, int64_t id, const struct store_lease *l)
{
    const int64_t granted_s = l != NULL ? l->granted_s : 0, remaining_s = l != NULL ? (int64_t)(l->remaining_ms / 1000) : -1;
    const bool has_keys = l != NULL && r->flags.keys;
    if (r->format == RSCTL_FIELDS) {
        print_lease_fields(r, call, id, granted_s, remaining_s);
        for (size_t i = 0; has_keys && i < l->key_count; i++) {
            buf_append_str(&r->out, "\"Key\" : ");
            words_quote(&r->out, l->keys[i]);
            buf_append_char(&r->out, '\n');
        }
        return;
    }

    begin_json(r, call);
    print_times_json(r, id, granted_s, remaining_s);
    buf_append_str(&r->out, has_keys ? ",\"keys\":[" : ",\"keys\":null");
    for (size_t i = 0; has_keys && i < l->key_count; i++) {
        buf_append_str(&r->out, i == 0 ? "\"" : ",\"");
        base64_append(&r->out, l->keys[i]);
        buf_append_char(&r->out, '"');
    }
    buf_append_str(&r->out, has_keys ? "]}\n" : "}\n");
}

static int64_t asked_id(const struct rsctl *r)
{
    int64_t id = 0;
    (void)rsctl_lease_id(r->arguments[1], &id); /* it was parsed before */
    return id;
}

static void print_grant(struct rsctl *r, struct store_call *call)
{
    const struct store_lease *l = call->leases.leases;
    if (r->format == RSCTL_SIMPLE)
        buf_printf(&r->out, "lease %016llx granted with TTL(%llds)\n", (unsigned long long)l->id, (long long)l->granted_s);
    else
        print_fresh_lease(r, call, l->id, l->granted_s, ",\"Error\":\"\"");
}

static void print_revoke(struct rsctl *r, struct store_call *call)
{
    if (r->format == RSCTL_SIMPLE) {
        buf_printf(&r->out, "lease %016llx revoked\n", (unsigned long long)asked_id(r));
    } else if (r->format == RSCTL_FIELDS) {
        print_header_fields(r, &call->header);
    } else {
        buf_append_str(&r->out, "{\"header\":");
        print_header_json(&r->out, &call->header);
        buf_append_str(&r->out, "}\n");
    }
}

static void print_keys(struct rsctl *r, const struct store_lease *l)
{
    buf_append_str(&r->out, ", attached keys([");
    for (size_t i = 0; i < l->key_count; i++)
        buf_printf(&r->out, "%s%.*s", i == 0 ? "" : " ", SLICE_ARGS(l->keys[i]));
    buf_append_str(&r->out, "])");
}

static void print_time_to_live(struct rsctl *r, struct store_call *call)
{
    const struct store_lease *l = call->leases.leases;
    if (r->format != RSCTL_SIMPLE) {
        print_lease(r, call, asked_id(r), call->leases.count > 0 ? l : NULL);
    } else if (call->leases.count == 0) {
        buf_printf(&r->out, "lease %016llx already expired\n", (unsigned long long)asked_id(r));
    } else {
        buf_printf(&r->out, "lease %016llx granted with TTL(%llds), remaining(%llds)", (unsigned long long)l->id,
                   (long long)l->granted_s, (long long)(l->remaining_ms / 1000));
        if (r->flags.keys)
            print_keys(r, l);
        buf_append_char(&r->out, '\n');
    }
}

static void print_list(struct rsctl *r, struct store_call *call)
{
    const struct store_leases_result *list = &call->leases;
    if (r->format == RSCTL_JSON) {
        begin_json(r, call);
        buf_append_str(&r->out, ",\"leases\":[");
    } else if (r->format == RSCTL_FIELDS) {
        print_header_fields(r, &call->header);
    } else {
        buf_printf(&r->out, "found %zu leases\n", list->count);
    }
    for (size_t i = 0; i < list->count; i++)
        if (r->format == RSCTL_JSON)
            buf_printf(&r->out, "%s{\"id\":%lld}", i == 0 ? "" : ",", (long long)list->leases[i].id);
        else if (r->format == RSCTL_FIELDS)
            print_lease_field(r, "", "ID", list->leases[i].id);
        else
            buf_printf(&r->out, "%016llx\n", (unsigned long long)list->leases[i].id);
    buf_append_str(&r->out, r->format == RSCTL_JSON ? "]}\n" : "");
}

static void print_keep_alive(struct rsctl *r, struct store_call *call)
{
    const struct store_lease *l = call->leases.leases;
    bool there = call->leases.count > 0;
    r->lease_ttl_s = there ? l->granted_s : 0;
    if (r->format != RSCTL_SIMPLE)
        print_fresh_lease(r, call, asked_id(r), r->lease_ttl_s, "");
    else if (there)
        buf_printf(&r->out, "lease %016llx keepalived with TTL(%lld)\n", (unsigned long long)l->id, (long long)l->granted_s);
    else
        buf_printf(&r->out, "lease %016llx expired or revoked.\n", (unsigned long long)asked_id(r));
}

static int run_grant(struct rsctl *r)
{
    struct rsctl_call call;
    int64_t ttl_s;
    if (!rsctl_number(r->arguments[1], &ttl_s))
        return rsctl_usage("\"%s\" is not a time to live in seconds", r->arguments[1]);
    rsctl_call_init(&call, r, print_grant);
    store_lease_grant(rsctl_client(r), &call.call, 0, ttl_s, r->flags.timeout_ms);
    return rsctl_finish(&call);
}

/* Retries until `expiry_ms`, after which the lease may be gone and the caller's script must learn of that. */
static int renew(struct rsctl *r, int64_t id, uint64_t expiry_ms)
{
    unsigned timeout_ms = r->flags.timeout_ms;
    for (bool first = true;; first = false) {
        struct rsctl_call call;
        rsctl_call_init(&call, r, print_keep_alive);
        store_lease_keepalive(rsctl_client(r), &call.call, &id, 1, timeout_ms);
        rsctl_wait(&call);
        const uint64_t now = clock_monotonic_ms(&r->env->clock);
        if ((call.status != ERR_TIMEOUT && call.status != ERR_OUTCOME_UNKNOWN) || now >= expiry_ms)
            return rsctl_finish(&call);
        if (first)
            rsctl_warn("lease %016llx was not renewed, retrying for %llu s: %s", (unsigned long long)id,
                       (unsigned long long)(expiry_ms - now + 999) / 1000, call.why.message);
        timeout_ms = (unsigned)MIN(expiry_ms - now, (uint64_t)RSCTL_TIMEOUT_MS);
    }
}

/* Renews at a third of the time to live, until the lease is gone. */
static int run_keep_alive(struct rsctl *r, int64_t id)
{
    for (uint64_t expiry_ms = 0;;) {
        int rv = renew(r, id, expiry_ms);
        rsctl_flush(r);
        if (rv == RSCTL_OK && r->flags.once && r->lease_ttl_s == 0) {
            rsctl_note("%s", store_error_row(STORE_LEASE_NOT_FOUND)->text);
            return RSCTL_CONNECTION; /* etcdctl's code */
        }
        if (rv != RSCTL_OK || r->flags.once || r->lease_ttl_s == 0)
            return rv;
        expiry_ms = clock_monotonic_ms(&r->env->clock) + (uint64_t)r->lease_ttl_s * 1000;
        rsctl_pause(r, (uint64_t)r->lease_ttl_s * 1000 / 3 + 1);
    }
}

static int run_list(struct rsctl *r)
{
    struct rsctl_call call;
    struct kv_header chosen;
    int code = rsctl_choose_current(r, &chosen);
    if (code != RSCTL_OK)
        return code;
    rsctl_call_init(&call, r, print_list);
    store_lease_list(rsctl_client(r), &call.call, 0, false, r->flags.timeout_ms);
    code = rsctl_finish(&call);
    if (code == RSCTL_OK)
        rsctl_check_source(&chosen, &call.call.header);
    return code;
}

static int run_with_id(struct rsctl *r, const char *what)
{
    struct rsctl_call call;
    int64_t id;
    if (!rsctl_lease_id(r->arguments[1], &id))
        return rsctl_usage("\"%s\" is not a lease ID: use the hexadecimal digits that lease grant prints", r->arguments[1]);
    if (strcmp(what, "keep-alive") == 0)
        return run_keep_alive(r, id);
    if (strcmp(what, "revoke") == 0) {
        rsctl_call_init(&call, r, print_revoke);
        store_lease_revoke(rsctl_client(r), &call.call, id, r->flags.timeout_ms);
    } else {
        rsctl_call_init(&call, r, print_time_to_live);
        store_lease_list(rsctl_client(r), &call.call, id, r->flags.keys, r->flags.timeout_ms);
    }
    return rsctl_finish(&call);
}

int rsctl_lease(struct rsctl *r)
{
    const char *what = r->argument_count > 0 ? r->arguments[0] : "";
    if (strcmp(what, "list") == 0 && r->argument_count == 1)
        return run_list(r);
    if (r->argument_count != 2)
        return rsctl_usage("lease requires grant TTL, revoke ID, timetolive ID, keep-alive ID or list");
    if (strcmp(what, "grant") == 0)
        return run_grant(r);
    if (strcmp(what, "revoke") == 0 || strcmp(what, "timetolive") == 0 || strcmp(what, "keep-alive") == 0)
        return run_with_id(r, what);
    return rsctl_usage("lease requires grant, revoke, timetolive, keep-alive or list, not \"%s\"", what);
}
