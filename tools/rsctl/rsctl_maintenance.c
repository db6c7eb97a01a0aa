/* rsctl alarm and defrag. They call etcd's Maintenance service on each endpoint. */
#include "common/base.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "raftstore/etcd/messages.h"
#include "tools/rsctl/rsctl_etcd.h"

#include <inttypes.h>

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

struct alarms {
    size_t count;
    bool has_header; /* that of the first response is printed */
};

static void print_alarm_header(struct rsctl *r, struct slice response)
{
    struct etcd_fields outer, fields;
    if (!etcd_read_fields(response, &outer) || !etcd_read_fields(outer.text[1], &fields))
        fields = (struct etcd_fields){0};

    struct kv_header h = {
        .member_id = fields.number[2], .revision = (int64_t)fields.number[3], .term = fields.number[4]};
    for (size_t i = 0; i < sizeof fields.number[1]; i++)
        h.cluster_id[i] = (uint8_t)(fields.number[1] >> (56 - 8 * i));
    if (r->format == RSCTL_FIELDS)
        print_header_fields(r, &h);
    if (r->format == RSCTL_JSON) {
        buf_append_str(&r->out, "{\"header\":");
        print_header_json(&r->out, &h);
        buf_append_str(&r->out, ",\"alarms\":[");
    }
}

static void print_alarm(struct rsctl *r, uint64_t member, uint64_t type, bool is_first)
{
    const char *name = type == ALARM_NOSPACE ? "NOSPACE" : "CORRUPT";
    if (r->format == RSCTL_JSON) {
        buf_printf(&r->out, "%s{\"memberID\":%" PRIu64 ",\"alarm\":%" PRIu64 "}", is_first ? "" : ",", member, type);
    } else if (r->format == RSCTL_FIELDS) {
        print_id_field(r, "MemberID", member);
        buf_printf(&r->out, "\"AlarmType\" : %s\n\n", name);
    } else {
        buf_printf(&r->out, "memberID:%" PRIu64 " alarm:%s\n", member, name);
    }
}

static void print_alarms(struct rsctl *r, UNUSED const char *address, struct slice response)
{
    struct alarms *all = r->verb_data;
    struct proto_field f;
    struct etcd_fields alarm;
    if (!all->has_header)
        print_alarm_header(r, response);
    all->has_header = true;

    for (struct proto_reader in = proto_reader(response); proto_next(&in, &f);)
        if (f.number == 2 && etcd_read_fields(f.bytes, &alarm))
            print_alarm(r, alarm.number[1], alarm.number[2], all->count++ == 0);
}

int rsctl_alarm(struct rsctl *r)
{
    struct alarms all = {0};
    if (r->argument_count != 1 || !rsctl_has_word("list disarm", r->arguments[0]))
        return rsctl_usage("alarm requires list or disarm");

    r->verb_data = &all;
    const int code = call_each(r, "/etcdserverpb.Maintenance/Alarm", print_alarms);
    r->verb_data = NULL;
    if (r->format == RSCTL_JSON)
        buf_append_str(&r->out, all.has_header ? "]}\n" : "{\"alarms\":[]}\n");

    if (all.count > 0 && strcmp(r->arguments[0], "disarm") == 0)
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
