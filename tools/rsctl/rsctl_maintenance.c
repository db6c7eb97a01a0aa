/* rsctl alarm and defrag. They call etcd's Maintenance service on each endpoint. */
#include "common/base.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "raftstore/etcd/messages.h"
#include "tools/rsctl/rsctl_etcd.h"

#define ALARM_NOSPACE 1

typedef void print_response(struct rsctl *r, const char *address, struct slice response);

static int call_each(struct rsctl *r, const char *method, print_response *print)
{
    r->of_state = true;
    int code = r->flags.cluster ? rsctl_endpoints_of_cluster(r) : RSCTL_OK;
    if (code == RSCTL_OK)
        code = rsctl_authenticate(r);
    if (code != RSCTL_OK)
        return code;
    for (size_t i = 0; i < r->endpoint_count; i++) {
        SCOPED(buf_release) struct buf response = {0};
        struct err err;
        const int status = rsctl_ask_endpoint(r, r->endpoints[i], method, &response, &err);
        if (status == 0) {
            print(r, r->endpoints[i], buf_slice(&response));
        } else {
            rsctl_note("%s: %s", r->endpoints[i], err.message);
            code = rsctl_exit_of(status);
        }
        if (status == ERR_CANCELED)
            break;
    }
    return code;
}

static void print_alarms(struct rsctl *r, const char *address, struct slice response)
{
    size_t *count = r->verb_data;
    struct proto_field f;
    struct etcd_fields alarm;
    (void)address;
    for (struct proto_reader in = proto_reader(response); proto_next(&in, &f);) {
        if (f.number != 2 || !etcd_read_fields(f.bytes, &alarm))
            continue;
        const unsigned long long member = alarm.number[1], type = alarm.number[2];
        if (r->format == RSCTL_JSON)
            buf_printf(&r->out, "%s{\"memberID\":%llu,\"alarm\":%llu}", *count > 0 ? "," : "", member, type);
        else
            buf_printf(&r->out, "memberID:%llu alarm:%s\n", member, type == ALARM_NOSPACE ? "NOSPACE" : "CORRUPT");
        ++*count;
    }
}

int rsctl_alarm(struct rsctl *r)
{
    size_t count = 0;
    if (r->argument_count != 1 || !rsctl_has_word("list disarm", r->arguments[0]))
        return rsctl_usage("alarm requires list or disarm");
    r->verb_data = &count;
    buf_append_str(&r->out, r->format == RSCTL_JSON ? "{\"alarms\":[" : "");
    const int code = call_each(r, "/etcdserverpb.Maintenance/Alarm", print_alarms);
    buf_append_str(&r->out, r->format == RSCTL_JSON ? "]}\n" : "");
    r->verb_data = NULL;
    if (count > 0 && strcmp(r->arguments[0], "disarm") == 0)
        return rsctl_complain(
            ERR_CONFLICT,
            "an alarm lasts as long as its cause: free disk space for NOSPACE, or replace the member for CORRUPT");
    return code;
}

static void print_defragmented(struct rsctl *r, const char *address, struct slice response)
{
    (void)response;
    buf_printf(&r->out, "Member %s needs no defragmentation: compaction frees its space\n", address);
}

int rsctl_defrag(struct rsctl *r)
{
    if (r->argument_count > 0)
        return rsctl_usage("defrag takes no arguments, got \"%s\"", r->arguments[0]);
    return call_each(r, "/etcdserverpb.Maintenance/Defragment", print_defragmented);
}
