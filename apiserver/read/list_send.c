/* Writes a list in pieces, as fast as the client reads. The loop copies a piece's items out of the cache, and a job may
 * translate and compress it.
 *
 *   short: one piece, as a whole response
 *   long:  measure the items, if they are in protobuf ──▶ the head ──▶ pieces
 *
 * A protobuf message begins with its length. So the items are translated before the head is sent, unless their sizes
 * are known. Those that cannot be kept (cache/kept_items.h) are translated again for their piece. */
#include "common/base.h"

#include "apiserver/read/list_stream.h"

#include "apiserver/audit/audit.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/flow/flow.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/request/protobuf.h"
#include "apiserver/request/request.h"
#include "apiserver/verbs/admission/admission.h"
#include "common/mem.h"

#include <inttypes.h>

#define REDUCED_BYTES_MAX (1024 * 1024) /* a piece makes the views of so much JSON, in about two milliseconds */
#define MEASURED_OBJECTS_MAX 16384      /* whose known sizes a piece adds up */
#define JSON_END "]}\n"

/* HTTP/2 sends so much in one iteration. Making more in advance would only push it out of the CPU's cache. */
#define PIECE_BYTES (224 * 1024)

struct item {
    struct cached *object; /* a reference */
    enum { FROM_JSON, FROM_VIEW, FROM_KEPT } source;
    struct slice text;   /* in the piece's text, once that is copied */
    size_t encoded_size; /* in protobuf */
};

struct piece {
    struct item *items;
    size_t count, capacity, bytes;
    size_t untranslated_bytes; /* 0: `text` has the format of the response */
    struct bytes *text;
    bool measures; /* it is not sent */
    bool follows, last;
    int64_t now_ms;
    struct buf out;
};

static bool is_partial(const struct api_request *r) { return r->accept.format == EVENT_PARTIAL; }

/* True if the piece's text is sent as it is. */
static bool is_plain(const struct api_request *r, const struct piece *p)
{
    return r->list->begun && p->untranslated_bytes == 0 && r->gzip == NULL && r->pretty == NULL;
}

static const char *content_type(const struct api_request *r)
{
    return r->accept.protobuf ? PROTOBUF_TYPE : "application/json";
}

/* --- the head --- */

static void json_head(const struct api_request *r, struct buf *out)
{
    const struct list_stream *l = r->list;
    char version[API_VERSION_MAX];
    if (r->accept.table)
        buf_append_str(out, "{\"kind\":\"Table\",\"apiVersion\":\"meta.k8s.io/v1\"");
    else if (is_partial(r))
        buf_append_str(out, "{\"kind\":\"PartialObjectMetadataList\",\"apiVersion\":\"meta.k8s.io/v1\"");
    else
        buf_printf(out, "{\"kind\":\"%s%s\",\"apiVersion\":\"%s\"", KIND_LIST_ARGS(r->route.kind),
                   kinds_api_version(r->route.kind, version));

    buf_printf(out, ",\"metadata\":{\"resourceVersion\":\"%" PRId64 "\"", l->revision);
    if (l->continue_token.size > 0)
        buf_printf(out, ",\"continue\":\"%s\"", l->continue_token.data);
    if (l->remaining > 0)
        buf_printf(out, ",\"remainingItemCount\":%" PRId64, l->remaining);
    buf_append_char(out, '}');

    if (r->accept.table) {
        buf_append_str(out, ",\"columnDefinitions\":");
        columns_definitions(r->route.kind, out);
    }
    buf_append_str(out, r->accept.table ? ",\"rows\":[" : ",\"items\":[");
}

static struct buf head_of(const struct api_request *r, size_t item_bytes)
{
    struct buf json = {0}, encoded = {0};
    json_head(r, &json);
    if (!r->accept.protobuf)
        return json;

    buf_append_str(&json, JSON_END);
    protobuf_list_head(buf_slice(&json), item_bytes, &encoded);
    buf_release(&json);
    return encoded;
}

static void begin_long(struct api_request *r)
{
    SCOPED(buf_release) struct buf head = head_of(r, r->list->item_bytes);
    r->list->begun = true;
    request_begin_long(r, content_type(r));

    request_encode(r, buf_slice(&head), false, &head);
    request_write(r, buf_slice(&head));
}

/* --- taking a piece, on the loop --- */

/* Takes the reference. `reduced` is the work of cached_view. */
static void piece_add(const struct api_request *r, struct piece *p, struct cached *o, size_t *reduced)
{
    struct item item = {.object = o, .source = FROM_JSON, .text.size = o->json_size};
    if (r->list->view != NULL) { /* it shows no more than pods/network does, so it needs no further format */
        item.source = FROM_VIEW;
        item.text = bytes_slice(cached_view(o, r->list->view, reduced));
    } else if (r->accept.protobuf && kept_item_exists(o, is_partial(r))) {
        item.source = FROM_KEPT;
        item.text.size = item.encoded_size = kept_item_size(o, is_partial(r));
    } else if (r->accept.protobuf || r->accept.format != EVENT_JSON) {
        p->untranslated_bytes += item.text.size;
    }

    ARRAY_GROW(p->items, p->count, p->capacity, 64);
    p->items[p->count++] = item;
    p->bytes += item.text.size;
}

static void piece_copy_text(const struct api_request *r, struct piece *p)
{
    const bool is_json = !r->accept.protobuf;
    p->text = bytes_alloc(p->bytes + p->count + strlen(JSON_END));
    char *at = p->text->data;

    for (size_t i = 0; i < p->count; i++) {
        struct item *item = &p->items[i];
        if (is_json && (i > 0 || p->follows))
            *at++ = ',';

        switch (item->source) {
        case FROM_JSON: cached_json_copy(item->object, at); break;
        case FROM_VIEW: memcpy(at, item->text.data, item->text.size); break;
        case FROM_KEPT: kept_item_copy(item->object, is_partial(r), at); break;
        }
        item->text.data = at;
        at += item->text.size;
    }

    at = stpcpy(at, is_json && p->last ? JSON_END : "");
    p->text->size = (size_t)(at - p->text->data);
}

static struct piece *piece_to_send(struct api_request *r)
{
    struct list_stream *l = r->list;
    struct piece *p = NEW(struct piece);
    size_t reduced = 0;
    while (l->next < l->count && (!l->begun || (p->bytes < PIECE_BYTES && reduced < REDUCED_BYTES_MAX)))
        piece_add(r, p, l->objects[l->next++], &reduced);

    p->now_ms = clock_wall_ms(&r->api->env->clock);
    p->follows = l->written > 0;
    p->last = l->next == l->count && !l->more;
    l->written += p->count;
    piece_copy_text(r, p);
    return p;
}

/* Adds up the known sizes, and takes the objects that lack one. */
static struct piece *piece_to_measure(struct api_request *r)
{
    struct list_stream *l = r->list;
    struct piece *p = NEW(struct piece);
    const size_t end = MIN(l->count, l->measured + MEASURED_OBJECTS_MAX);
    ASSERT(l->view == NULL);

    while (l->measured < end && p->bytes < PIECE_BYTES) {
        struct cached *o = l->objects[l->measured++];
        const size_t known = kept_item_size(o, is_partial(r));
        l->item_bytes += known;
        if (known == 0)
            piece_add(r, p, cached_ref(o), NULL);
    }

    p->measures = true;
    piece_copy_text(r, p);
    return p;
}

static void piece_free(void *data)
{
    struct piece *p = data;
    for (size_t i = 0; i < p->count; i++)
        cached_unref(p->items[i].object);
    mem_free(p->items);
    bytes_unref(p->text);
    buf_release(&p->out);
    mem_free(p);
}

/* --- making it, perhaps in a job --- */

static size_t piece_weight(const struct api_request *r, const struct piece *p)
{
    const bool follows_paths = r->accept.table && r->route.kind->row == NULL; /* a CRD may have many columns */
    const size_t weight = p->untranslated_bytes / (follows_paths ? 4 : PROTOBUF_BYTES_A_WEIGHT) +
                          request_encoding_weight(r, p->text->size);

    /* Without priority and fairness, only a job lets the loop run between pieces that hardly fill the window. */
    if (weight > 0 && !p->last && !flow_cuts(r))
        return MAX(weight, (size_t)JOB_WEIGHT_MIN);
    return weight;
}

static void print_protobuf(const struct api_request *r, struct piece *p)
{
    for (size_t i = 0; i < p->count; i++) {
        struct item *item = &p->items[i];
        const size_t before = p->out.size;
        if (item->source == FROM_KEPT)
            buf_append_slice(&p->out, item->text);
        else
            protobuf_list_item(r->route.kind, is_partial(r), item->text, &r->list->memo, &p->out);
        item->encoded_size = p->out.size - before;
    }
}

static struct slice default_class(struct json_doc *d, const struct piece *p)
{
    const struct json **classes = mem_alloc(p->count * sizeof *classes);
    for (size_t i = 0; i < p->count; i++) {
        struct json *class = NULL;
        (void)json_parse(d, p->items[i].text, &class, NULL); /* the cache holds only valid objects */
        classes[i] = class;
    }

    const struct json *chosen = admission_default_class(&kind_persistentvolumeclaim, classes, p->count);
    mem_free(classes);
    return json_string_at(chosen, "metadata.name");
}

static void print_json(const struct api_request *r, struct piece *p)
{
    SCOPED_DOC struct json_doc *d = r->accept.table && r->route.kind == &kind_storageclass ? json_doc_new() : NULL;
    const struct column_now now = {p->now_ms, d != NULL ? default_class(d, p) : SLICE("")};
    for (size_t i = 0; i < p->count; i++) {
        if (i > 0 || p->follows)
            buf_append_char(&p->out, ',');
        if (r->accept.table)
            format_row(r->route.kind, r->accept.format, p->items[i].text, now, &p->out);
        else
            format_object(r->route.kind, r->accept.format, p->items[i].text, 0, false, &p->out);
    }

    if (p->last)
        buf_append_str(&p->out, JSON_END);
}

static struct slice body_of(const struct piece *p)
{
    return p->untranslated_bytes > 0 ? buf_slice(&p->out) : bytes_slice(p->text);
}

static void piece_make(struct api_request *r, void *data)
{
    struct piece *p = data;
    if (p->untranslated_bytes > 0) {
        buf_reserve(&p->out, p->text->size);
        (r->accept.protobuf ? print_protobuf : print_json)(r, p);
    }
    if (r->list->begun)
        request_encode(r, body_of(p), p->last, &p->out);
}

/* --- delivering it, on the loop --- */

static void keep_items(struct api_request *r, const struct piece *p)
{
    const char *at = p->out.data;
    for (size_t i = 0; i < p->count; i++) {
        const struct item *item = &p->items[i];
        kept_items_add(&r->api->kept_items, r->route.kind, item->object, is_partial(r),
                       slice_of(at, item->encoded_size));
        at += item->encoded_size;
    }
    r->list->item_bytes += p->out.size;
}

static void audit_in_json(struct api_request *r, const struct piece *p)
{
    SCOPED(buf_release) struct buf list = {0};
    json_head(r, &list);
    for (size_t i = 0; i < p->count; i++) {
        struct bytes *json = cached_json(p->items[i].object);
        buf_append_str(&list, i > 0 ? "," : "");
        format_object(r->route.kind, r->accept.format, bytes_slice(json), 0, false, &list);
        bytes_unref(json);
    }
    buf_append_str(&list, JSON_END);

    audit_response(r, buf_slice(&list));
}

static void respond_whole(struct api_request *r, const struct piece *p)
{
    SCOPED(buf_release) struct buf whole = head_of(r, body_of(p).size);
    ASSERT(p->last);
    if (r->accept.protobuf && audit_wants_response(r))
        audit_in_json(r, p);
    buf_append_slice(&whole, body_of(p));
    request_answer(r, 200, content_type(r), buf_slice(&whole));
}

static void write_piece(struct api_request *r, const struct piece *p)
{
    struct list_stream *l = r->list;
    if (is_plain(r, p) && p->text->size > 0) {
        flow_sends(r, p->text->size);
        http_write(r->x, p->text);
    } else {
        request_write(r, buf_slice(&p->out));
    }

    /* A conversion webhook may return other metadata for the second reading of the history. */
    for (size_t i = 0; i < p->count; i++)
        l->item_bytes -= p->items[i].encoded_size;
    if (p->last)
        request_end_stream(r, l->item_bytes == 0);
}

static void piece_deliver(struct api_request *r, const struct piece *p)
{
    if (p->measures)
        keep_items(r, p);
    else if (r->list->begun)
        write_piece(r, p);
    else
        respond_whole(r, p);
}

/* --- the sequence of pieces --- */

static bool is_long(const struct list_stream *l)
{
    size_t bytes = 0;
    for (size_t i = l->next; i < l->count && bytes < RESPONSE_CHUNK_BYTES; i++)
        bytes += l->objects[i]->json_size;
    return bytes >= RESPONSE_CHUNK_BYTES || l->more || l->rereads;
}

/* The history is not held in memory. After its last page is measured, it is read again from the start. */
static void release_measured_page(struct api_request *r)
{
    struct list_stream *l = r->list;
    while (l->next < l->count)
        cached_unref(l->objects[l->next++]);
    l->next = l->count = l->measured = 0;
    l->rereads = true;
    if (l->more)
        return;

    buf_reset(&l->position);
    l->more = true;
    begin_long(r);
}

/* NULL: the next page of the history is needed. */
static struct piece *next_piece(struct api_request *r)
{
    struct list_stream *l = r->list;
    if (!l->begun && !l->is_whole && is_long(l)) {
        if (r->accept.protobuf && l->measured < l->count)
            return piece_to_measure(r);
        if (r->accept.protobuf && (l->more || l->rereads))
            release_measured_page(r);
        else
            begin_long(r);
    }
    return l->next == l->count && l->more ? NULL : piece_to_send(r);
}

static bool client_takes_more(const struct api_request *r) { return r->x != NULL && r->x->pending_bytes < PIECE_BYTES; }

static void piece_done(struct api_request *r, void *data)
{
    piece_deliver(r, data);
    if (client_takes_more(r))
        flow_work(r, list_pump);
}

/* Pieces take turns with the loop's other work. */
void list_pump(struct api_request *r)
{
    static const struct job_ops ops = {.run = piece_make, .done = piece_done, .release = piece_free};
    while (client_takes_more(r)) {
        struct piece *p = next_piece(r);
        if (p == NULL) {
            list_exact_more(r);
            return;
        }

        const size_t weight = piece_weight(r, p);
        if (request_wants_job(r, weight)) {
            request_lend(r, &ops, p, weight);
            return;
        }

        piece_make(r, p);
        piece_deliver(r, p);
        piece_free(p);
        if (flow_cuts(r) && client_takes_more(r)) {
            flow_work(r, list_pump);
            return;
        }
    }
}
