/* Objects in the shapes clients ask for: as they are, as a Table, as metadata only. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/print/format.h"
#include "apiserver/fields/print/pod_network.h"
#include "apiserver/fields/print/row_fields.h"
#include "common/encoding/json_member.h"

/* `{"kind":"PartialObjectMetadata",…,"metadata":{…}}` */
static void format_partial(struct slice metadata, struct buf *out)
{
    ASSERT(metadata.size > 0);
    buf_append_str(out, "{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/v1\",\"metadata\":");
    buf_append_slice(out, metadata);
    buf_append_char(out, '}');
}

/* kubectl greys out what is over. */
static void row_conditions(const struct kind *k, const struct json *tree, struct buf *out)
{
    struct slice phase = json_string_at(tree, "status.phase");
    if (strcmp(k->name, "Pod") == 0 && (slice_is(phase, "Succeeded") || slice_is(phase, "Failed")))
        buf_printf(out, ",\"conditions\":[{\"type\":\"Completed\",\"status\":\"True\",\"reason\":\"%.*s\"}]",
                   SLICE_ARGS(phase));
}

void format_row(const struct kind *k, enum event_format format, struct slice json, struct column_now now,
                struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct slice metadata;
    const struct json *tree = row_fields_parse(k, json, d, &metadata);
    buf_append_str(out, "{\"cells\":");
    columns_row(k, tree, &now, out);
    row_conditions(k, tree, out);
    if (format == EVENT_TABLE_OBJECT) {
        buf_append_str(out, ",\"object\":");
        buf_append_slice(out, json);
    } else if (format == EVENT_TABLE) {
        buf_append_str(out, ",\"object\":");
        format_partial(metadata, out);
    } else {
        buf_append_str(out, ",\"object\":null");
    }
    buf_append_char(out, '}');
    json_doc_free(d);
}

static void table_of_one(const struct kind *k, enum event_format format, struct slice json, int64_t wall_ms,
                         bool columns, struct buf *out)
{
    const struct slice version = json_member(json_from_member(json, "metadata"), "resourceVersion");
    buf_append_str(out, "{\"kind\":\"Table\",\"apiVersion\":\"meta.k8s.io/v1\",\"metadata\":{\"resourceVersion\":");
    buf_append_slice(out, version.size > 0 ? version : SLICE("\"\""));
    buf_append_str(out, "},\"columnDefinitions\":");
    if (columns)
        columns_definitions(k, out);
    else
        buf_append_str(out, "null");
    buf_append_str(out, ",\"rows\":[");
    format_row(k, format, json, (struct column_now){.wall_ms = wall_ms}, out);
    buf_append_str(out, "]}");
}

void format_object(const struct kind *k, enum event_format format, struct slice json, int64_t wall_ms, bool columns,
                   struct buf *out)
{
    if (format == EVENT_JSON) {
        buf_append_slice(out, json);
    } else if (format == EVENT_POD_NETWORK) {
        pod_network_print(json, out);
    } else if (format == EVENT_PARTIAL) {
        format_partial(json_member(json, "metadata"), out);
    } else {
        table_of_one(k, format, json, wall_ms, columns, out);
    }
}
