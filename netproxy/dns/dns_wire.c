#include "common/base.h"

#include "common/err.h"
#include "netproxy/dns/dns_wire.h"
#include "common/ip.h"

#include <ctype.h>
#include <ldns/ldns.h>
#include <stdio.h>
#include <stdlib.h>

#define FLAG_RESPONSE 0x80
#define FLAG_RECURSION 0x01
#define FLAG_CUT 0x02
#define FLAG_AUTHORITATIVE 0x04
#define FLAG_RECURSIVE 0x80 /* of the next byte: we ask others */
#define OPERATION_BITS 0x78
#define CLASS_IN 1
#define TYPE_EDNS 41
#define LABEL_BYTES_MAX 63
#define ANSWER_BYTES_MAX 65535
#define ANSWER_COUNT_AT 6     /* the counts of the other two sections follow */
#define COMPRESSED 0xc0       /* a name goes on where the next bytes say */
#define QUESTION_TAIL_BYTES 4 /* type and class */
#define RECORD_FIXED_BYTES 10 /* type, class, time, size of what follows */
#define RECORD_BYTES_MIN 13   /* a name by reference and one byte of data */
#define EDNS_RECORD_BYTES 11  /* ours has no options */

/* --- questions, by hand: each is read by every client's every look-up --- */

/* Behind the name at `at`; 0 when it does not end within the message. */
static size_t skip_name(struct slice m, size_t at)
{
    while (at < m.size) {
        const uint8_t size = (uint8_t)m.data[at];
        if (size == 0)
            return at + 1;
        if (size >= COMPRESSED)
            return at + 2 <= m.size ? at + 2 : 0;
        if (size > LABEL_BYTES_MAX)
            return 0;
        at += 1 + (size_t)size;
    }
    return 0;
}

/* What names of the cluster cannot have is written so that it is no letter of theirs, and no dot. */
static bool read_letter(uint8_t c, char *out, size_t *size)
{
    if (c >= 'A' && c <= 'Z')
        c = (uint8_t)(c + 32);
    if (c > ' ' && c < 127 && c != '.' && c != '\\') {
        if (*size + 1 >= DNS_NAME_MAX)
            return false;
        out[(*size)++] = (char)c;
        return true;
    }
    if (*size + 4 >= DNS_NAME_MAX)
        return false;
    (void)snprintf(out + *size, 5, "\\%03u", c);
    *size += 4;
    return true;
}

/* Of the question, which has nothing before it that it could refer to. */
static bool read_name(struct slice m, char out[DNS_NAME_MAX], size_t *ret_end)
{
    size_t at = DNS_HEADER_BYTES, size = 0;
    while (at < m.size && m.data[at] != 0) {
        const size_t end = at + 1 + (uint8_t)m.data[at];
        if ((uint8_t)m.data[at] > LABEL_BYTES_MAX || end >= m.size)
            return false;
        if (size > 0)
            out[size++] = '.'; /* there is room: read_letter leaves one byte */
        while (++at < end)
            if (!read_letter((uint8_t)m.data[at], out, &size))
                return false;
    }
    out[size] = '\0';
    *ret_end = at + 1 + QUESTION_TAIL_BYTES;
    return at < m.size && *ret_end <= m.size;
}

/* What a client takes in one datagram, which stands in a record behind the question; 0: it does not say. */
static bool read_offer(struct slice m, size_t at, size_t *ret)
{
    unsigned records = 0;
    *ret = 0;
    for (size_t count = ANSWER_COUNT_AT; count < DNS_HEADER_BYTES; count += 2)
        records += be16_at(m.data + count);
    for (; records > 0; records--) {
        at = skip_name(m, at);
        if (at == 0 || at + RECORD_FIXED_BYTES > m.size)
            return false;
        if (be16_at(m.data + at) == TYPE_EDNS)
            *ret = MAX((size_t)be16_at(m.data + at + 2), (size_t)1);
        at += RECORD_FIXED_BYTES + be16_at(m.data + at + RECORD_FIXED_BYTES - 2);
        if (at > m.size)
            return false;
    }
    return true;
}

int dns_wire_parse(struct slice packet, struct dns_question *ret, enum dns_code *ret_code)
{
    size_t end, offered;
    *ret_code = DNS_BAD_FORMAT;
    if (packet.size < DNS_HEADER_BYTES || ((uint8_t)packet.data[2] & FLAG_RESPONSE) != 0)
        return ERR_BAD_REQUEST; /* an answer to an answer would go round for ever */
    if (((uint8_t)packet.data[2] & OPERATION_BITS) != 0) {
        *ret_code = DNS_NOT_IMPLEMENTED;
        return ERR_INVALID;
    }
    if (be16_at(packet.data + 4) != 1 || !read_name(packet, ret->name, &end) || !read_offer(packet, end, &offered))
        return ERR_INVALID;
    ret->type = be16_at(packet.data + end - 4);
    ret->class = be16_at(packet.data + end - 2);
    ret->recursion_desired = ((uint8_t)packet.data[2] & FLAG_RECURSION) != 0;
    ret->answer_bytes = MIN(MAX(offered, (size_t)DNS_PLAIN_BYTES), (size_t)DNS_EDNS_BYTES);
    return 0;
}

/* --- answers --- */

struct answer {
    struct buf *out;
    char question[DNS_NAME_MAX]; /* begins behind the header; "" where its letters are not its bytes */
};

static void put_16(struct buf *out, unsigned v)
{
    const char bytes[] = {(char)(v >> 8), (char)v};
    buf_append(out, bytes, sizeof bytes);
}

/* Ends of names that the question has, too, are a reference to it: a letter stands there as far behind its beginning as
 * in the text. */
static void put_name(struct answer *a, const char *name, bool compressed)
{
    const size_t asked = strlen(a->question);
    size_t left = strlen(name);
    while (left > 0) {
        const size_t label = strcspn(name, "."), at = asked - left;
        if (compressed && left <= asked && (at == 0 || a->question[at - 1] == '.') &&
            memcmp(a->question + at, name, left) == 0) {
            put_16(a->out, COMPRESSED << 8 | (unsigned)(DNS_HEADER_BYTES + at));
            return;
        }
        buf_append_char(a->out, (char)label);
        buf_append(a->out, name, label);
        const size_t taken = MIN(label + 1, left);
        name += taken;
        left -= taken;
    }
    buf_append_char(a->out, '\0');
}

static const char *put_numbers(struct buf *out, const char *text, unsigned count, bool large)
{
    for (; count > 0; count--) {
        char *end;
        const unsigned long v = strtoul(text, &end, 10);
        if (large)
            put_16(out, (unsigned)(v >> 16));
        put_16(out, (unsigned)v);
        text = end + (*end == ' ');
    }
    return text;
}

/* "server mailbox serial refresh retry expire minimum" */
static void put_start(struct answer *a, const char *text)
{
    struct slice rest = slice_str(text);
    for (unsigned i = 0; i < 2; i++) {
        char name[DNS_NAME_MAX];
        struct slice one = slice_cut(&rest, ' ');
        (void)snprintf(name, sizeof name, "%.*s", SLICE_ARGS(one));
        put_name(a, name, true);
    }
    (void)put_numbers(a->out, rest.data, 5, true);
}

static bool put_data(struct answer *a, const struct dns_record *r)
{
    struct ip address;
    switch (r->type) {
    case DNS_A:
    case DNS_AAAA:
        if (!ip_read(slice_str(r->data), &address) || (ip_family(&address) == IP_V6) != (r->type == DNS_AAAA))
            return false;
        buf_append(a->out, address.bytes, address.size);
        return true;
    case DNS_NS:
    case DNS_CNAME:
    case DNS_PTR: put_name(a, r->data, true); return true;
    case DNS_SRV: put_name(a, put_numbers(a->out, r->data, 3, false), false); return true; /* RFC 2782 */
    case DNS_SOA: put_start(a, r->data); return true;
    case DNS_TXT: /* it stands in quotes */
        buf_append_char(a->out, (char)(strlen(r->data) - 2));
        buf_append(a->out, r->data + 1, strlen(r->data) - 2);
        return true;
    default: return false;
    }
}

static bool put_record(struct answer *a, const struct dns_record *r)
{
    static const char time[] = {0, 0, 0, DNS_TTL_S};
    struct buf *out = a->out;
    put_name(a, r->name, true);
    put_16(out, r->type);
    put_16(out, CLASS_IN);
    buf_append(out, time, sizeof time);
    const size_t at = out->size;
    put_16(out, 0);
    if (!put_data(a, r))
        return false;
    const size_t size = out->size - at - 2;
    out->data[at] = (char)(size >> 8);
    out->data[at + 1] = (char)size;
    return true;
}

int dns_wire_answer(struct slice packet, enum dns_code code, const struct dns_record *const *answers, size_t count,
                    const struct dns_record *authority, size_t bytes_max, struct buf *out)
{
    static const char edns[EDNS_RECORD_BYTES] = {0, 0, TYPE_EDNS, DNS_EDNS_BYTES >> 8, (char)(DNS_EDNS_BYTES & 255)};
    struct answer a = {.out = out};
    size_t end, offered, kept = 0;
    if (packet.size < DNS_HEADER_BYTES || be16_at(packet.data + 4) != 1 || !read_name(packet, a.question, &end) ||
        !read_offer(packet, end, &offered))
        return ERR_BAD_REQUEST;
    if (strchr(a.question, '\\') != NULL)
        a.question[0] = '\0';
    buf_reset(out);
    buf_reserve(out, DNS_PLAIN_BYTES);
    buf_append(out, packet.data, end);
    const size_t room = MIN(bytes_max, (size_t)ANSWER_BYTES_MAX) - (offered > 0 ? sizeof edns : 0);
    for (; kept < count; kept++) {
        const size_t before = out->size;
        if (!put_record(&a, answers[kept]))
            return ERR_INTERNAL;
        if (out->size > room) { /* whole ones only, and the mark that there are more */
            out->size = before;
            break;
        }
    }
    const size_t answered = out->size;
    bool has_authority = authority != NULL && kept == count;
    if (has_authority && !put_record(&a, authority))
        return ERR_INTERNAL;
    if (out->size > room) {
        out->size = answered;
        has_authority = false;
    }
    if (offered > 0)
        buf_append(out, edns, sizeof edns);
    out->data[2] = (char)(FLAG_RESPONSE | FLAG_AUTHORITATIVE | ((uint8_t)packet.data[2] & FLAG_RECURSION) |
                          (kept < count ? FLAG_CUT : 0));
    out->data[3] = (char)(FLAG_RECURSIVE | code);
    const char counts[] = {(char)(kept >> 8), (char)kept, 0, has_authority, 0, offered > 0};
    memcpy(out->data + ANSWER_COUNT_AT, counts, sizeof counts);
    return 0;
}

void dns_wire_add(const struct dns_record *const *records, size_t count, size_t bytes_max, struct buf *answer)
{
    struct answer a = {.out = answer};
    char edns[EDNS_RECORD_BYTES];
    size_t end, added = be16_at(answer->data + DNS_HEADER_BYTES - 2);
    if (count == 0 || ((uint8_t)answer->data[2] & FLAG_CUT) != 0 || !read_name(buf_slice(answer), a.question, &end))
        return;
    if (strchr(a.question, '\\') != NULL)
        a.question[0] = '\0';
    const size_t edns_bytes = added * sizeof edns; /* it stays last */
    ASSERT(added <= 1);
    answer->size -= edns_bytes;
    memcpy(edns, answer->data + answer->size, edns_bytes);
    for (size_t i = 0; i < count; i++, added++) {
        const size_t before = answer->size;
        if (!put_record(&a, records[i]) || answer->size + edns_bytes > MIN(bytes_max, (size_t)ANSWER_BYTES_MAX)) {
            answer->size = before;
            break;
        }
    }
    buf_append(answer, edns, edns_bytes);
    answer->data[DNS_HEADER_BYTES - 2] = (char)(added >> 8);
    answer->data[DNS_HEADER_BYTES - 1] = (char)added;
}

/* --- answers of others --- */

#define SECTIONS 3 /* answers, whose zone it is, and what else may help */

/* `each` gets a record's section, and where what follows its name stands. False: the message does not hold what it
 * says. */
static bool each_record(struct slice m, void (*each)(void *arg, unsigned section, size_t at), void *arg)
{
    size_t at = DNS_HEADER_BYTES;
    if (m.size < DNS_HEADER_BYTES)
        return false;
    for (unsigned questions = be16_at(m.data + 4); questions > 0; questions--) {
        at = skip_name(m, at);
        at = at == 0 ? m.size : at + QUESTION_TAIL_BYTES;
        if (at > m.size)
            return false;
    }
    for (unsigned section = 0; section < SECTIONS; section++)
        for (unsigned n = be16_at(m.data + ANSWER_COUNT_AT + (size_t)2 * section); n > 0; n--) {
            at = skip_name(m, at);
            if (at == 0 || at + RECORD_FIXED_BYTES > m.size)
                return false;
            const size_t next = at + RECORD_FIXED_BYTES + be16_at(m.data + at + RECORD_FIXED_BYTES - 2);
            if (next > m.size)
                return false;
            each(arg, section, at);
            at = next;
        }
    return true;
}

struct lifetime {
    struct slice message;
    uint32_t answers, nothing; /* UINT32_MAX: none says it */
    unsigned type;             /* of the question */
    bool has_type;
};

/* The last number of a zone's SOA is how long nothing may be kept. */
static void take_lifetime(void *arg, unsigned section, size_t at)
{
    struct lifetime *l = arg;
    const char *record = l->message.data + at;
    const uint32_t own = be32_at(record + 4) > INT32_MAX ? 0 : be32_at(record + 4); /* RFC 2181, 8 */
    const size_t size = be16_at(record + RECORD_FIXED_BYTES - 2);
    l->has_type |= section == 0 && (be16_at(record) == l->type || l->type == DNS_ANY);
    if (section == 0)
        l->answers = MIN(l->answers, own);
    else if (section == 1 && be16_at(record) == DNS_SOA && size >= 4)
        l->nothing = MIN(own, be32_at(record + RECORD_FIXED_BYTES + size - 4));
}

bool dns_wire_is_nothing(struct slice answer)
{
    return (answer.data[3] & 15) == DNS_NXDOMAIN || be16_at(answer.data + ANSWER_COUNT_AT) == 0;
}

/* Aliases that end without a record of the type are a negative response (RFC 2308, 2.2). */
unsigned dns_wire_lifetime(struct slice answer)
{
    const size_t name_end = skip_name(answer, DNS_HEADER_BYTES);
    if (name_end == 0 || name_end + QUESTION_TAIL_BYTES > answer.size)
        return 0;

    struct lifetime l = {answer, UINT32_MAX, UINT32_MAX, .type = be16_at(answer.data + name_end)};
    const unsigned code = answer.data[3] & 15;
    if (!each_record(answer, take_lifetime, &l) || ((uint8_t)answer.data[2] & FLAG_CUT) != 0)
        return 0;
    if (code == DNS_SERVER_FAILED || code == DNS_NOT_IMPLEMENTED)
        return DNS_FAILURE_TTL_S;
    if (code == DNS_OK && l.has_type)
        return l.answers;
    return (code != DNS_OK && code != DNS_NXDOMAIN) || l.nothing == UINT32_MAX ? 0 : MIN(l.nothing, l.answers);
}

struct aging {
    struct buf *message;
    unsigned seconds;
};

static void age(void *arg, unsigned section, size_t at)
{
    const struct aging *a = arg;
    char *record = a->message->data + at;
    (void)section;
    if (be16_at(record) == TYPE_EDNS) /* its time is none */
        return;
    const uint32_t had = be32_at(record + 4), left = had - MIN(had, (uint32_t)a->seconds);
    const char bytes[] = {(char)(left >> 24), (char)(left >> 16), (char)(left >> 8), (char)left};
    memcpy(record + 4, bytes, sizeof bytes);
}

void dns_wire_age(struct buf *answer, unsigned seconds)
{
    (void)each_record(buf_slice(answer), age, &(struct aging){answer, seconds}); /* it was whole when it was kept */
}

/* --- responses that are checked or joined to an alias: over ldns --- */

static ldns_pkt *parse(struct slice packet)
{
    ldns_pkt *p = NULL;
    if (packet.size < DNS_HEADER_BYTES || packet.size > ANSWER_BYTES_MAX)
        return NULL;
    return ldns_wire2pkt(&p, (const uint8_t *)packet.data, packet.size) == LDNS_STATUS_OK ? p : NULL;
}

static bool has_question(struct slice response, struct slice query, size_t end)
{
    if (be16_at(response.data + 4) != 1 || response.size < end)
        return false;
    for (size_t at = DNS_HEADER_BYTES; at < end - QUESTION_TAIL_BYTES; at++)
        if (tolower((uint8_t)response.data[at]) != tolower((uint8_t)query.data[at]))
            return false;
    return memcmp(response.data + end - QUESTION_TAIL_BYTES, query.data + end - QUESTION_TAIL_BYTES, QUESTION_TAIL_BYTES) == 0;
}

/* A server without recursion refers to others, which a pod's resolver would take for the absence of records. */
static bool is_declined(const ldns_pkt *p)
{
    const unsigned code = ldns_pkt_get_rcode(p);
    if (code != DNS_OK)
        return code == DNS_BAD_FORMAT || code == DNS_SERVER_FAILED || code == DNS_NOT_IMPLEMENTED || code == DNS_REFUSED;

    bool has_start = false;
    for (size_t i = 0; i < ldns_rr_list_rr_count(ldns_pkt_authority(p)); i++)
        has_start |= ldns_rr_get_type(ldns_rr_list_rr(ldns_pkt_authority(p), i)) == LDNS_RR_TYPE_SOA;
    return ldns_pkt_ancount(p) == 0 && !has_start && !ldns_pkt_aa(p) && !ldns_pkt_ra(p) && !ldns_pkt_tc(p);
}

static void skip_record(UNUSED void *arg, UNUSED unsigned section, UNUSED size_t at) {}

enum dns_verdict dns_wire_judge(struct slice query, struct slice response, bool is_datagram)
{
    const size_t end = skip_name(query, DNS_HEADER_BYTES) + QUESTION_TAIL_BYTES;
    size_t offered;
    if (response.size < DNS_HEADER_BYTES || memcmp(response.data, query.data, 2) != 0)
        return DNS_UNRELATED;
    if (((uint8_t)response.data[2] & FLAG_RESPONSE) == 0 || !has_question(response, query, end))
        return DNS_MISMATCHED;

    (void)read_offer(query, end, &offered); /* it has been read before */
    if (is_datagram && response.size > MAX(offered, (size_t)DNS_PLAIN_BYTES))
        return DNS_CUT;

    ldns_pkt *p = each_record(response, skip_record, NULL) ? parse(response) : NULL;
    if (p == NULL) /* some servers truncate within a record */
        return is_datagram && ((uint8_t)response.data[2] & FLAG_CUT) != 0 ? DNS_CUT : DNS_MALFORMED;

    const enum dns_verdict verdict = is_declined(p) ? DNS_DECLINED : DNS_USABLE;
    ldns_pkt_free(p);
    return verdict;
}

void dns_wire_cut(struct slice response, struct buf *out)
{
    buf_reset(out);
    buf_append(out, response.data, skip_name(response, DNS_HEADER_BYTES) + QUESTION_TAIL_BYTES);
    out->data[2] = (char)((uint8_t)out->data[2] | FLAG_CUT);
    memset(out->data + ANSWER_COUNT_AT, 0, DNS_HEADER_BYTES - ANSWER_COUNT_AT);
}

static bool push(ldns_pkt *p, ldns_pkt_section section, const struct dns_record *r)
{
    static const struct {
        enum dns_type type;
        const char *name;
    } types[] = {{DNS_A, "A"},     {DNS_NS, "NS"},   {DNS_CNAME, "CNAME"}, {DNS_SOA, "SOA"},
                 {DNS_PTR, "PTR"}, {DNS_TXT, "TXT"}, {DNS_SRV, "SRV"}};
    const char *type = NULL;
    char text[3 * DNS_NAME_MAX];
    ldns_rr *rr = NULL;
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (types[i].type == r->type)
            type = types[i].name;
    if (type == NULL ||
        snprintf(text, sizeof text, "%s %d IN %s %s", r->name, DNS_TTL_S, type, r->data) >= (int)sizeof text ||
        ldns_rr_new_frm_str(&rr, text, DNS_TTL_S, NULL, NULL) != LDNS_STATUS_OK)
        return false;
    if (!ldns_pkt_push_rr(p, section, rr)) {
        ldns_rr_free(rr);
        return false;
    }
    return true;
}

/* The beginning of every answer: same identity, same question in the client's spelling. */
static ldns_pkt *answer_to(const ldns_pkt *query, enum dns_code code)
{
    ldns_pkt *p = ldns_pkt_new();
    if (p == NULL)
        return NULL;
    ldns_pkt_set_id(p, ldns_pkt_id(query));
    ldns_pkt_set_qr(p, true);
    ldns_pkt_set_aa(p, true);
    ldns_pkt_set_ra(p, true);
    ldns_pkt_set_rd(p, ldns_pkt_rd(query));
    ldns_pkt_set_rcode(p, (uint8_t)code);
    if (ldns_pkt_edns(query))
        ldns_pkt_set_edns_udp_size(p, DNS_EDNS_BYTES);
    ldns_rr *question = ldns_rr_clone(ldns_rr_list_rr(ldns_pkt_question(query), 0));
    if (question == NULL || !ldns_pkt_push_rr(p, LDNS_SECTION_QUESTION, question)) {
        ldns_rr_free(question);
        ldns_pkt_free(p);
        return NULL;
    }
    return p;
}

static int print(const ldns_pkt *p, struct buf *out)
{
    uint8_t *wire = NULL;
    size_t size = 0;
    if (ldns_pkt2wire(&wire, p, &size) != LDNS_STATUS_OK)
        return ERR_INTERNAL;
    buf_reset(out);
    buf_append(out, wire, size);
    LDNS_FREE(wire);
    return 0;
}

/* Behind the name at `at`; `size` when it does not end within the message. */
static size_t name_end(const uint8_t *wire, size_t size, size_t at)
{
    while (at < size) {
        if (wire[at] == 0)
            return at + 1;
        if (wire[at] >= COMPRESSED)
            return MIN(at + 2, size);
        at += 1 + (size_t)wire[at];
    }
    return size;
}

/* Too large: the records of the answer that fit, whole ones from the first on, with the mark that there are more. Names
 * are compressed by reference to what stands before them, so that any number of first records is good without the rest.
 */
static int cut(struct buf *message, size_t edns_bytes, size_t bytes_max)
{
    const uint8_t *wire = (const uint8_t *)message->data;
    size_t size = message->size, answers = be16_at(message->data + ANSWER_COUNT_AT), kept = 0;
    size_t end = name_end(wire, size, DNS_HEADER_BYTES) + QUESTION_TAIL_BYTES;
    for (; kept < answers; kept++) {
        size_t fixed = name_end(wire, size, end);
        if (fixed + RECORD_FIXED_BYTES > size)
            return ERR_INTERNAL;
        size_t next = fixed + RECORD_FIXED_BYTES + be16_at(message->data + fixed + RECORD_FIXED_BYTES - 2);
        if (next + edns_bytes > bytes_max)
            break;
        end = next;
    }
    if (end + edns_bytes > size)
        return ERR_INTERNAL;
    message->data[2] = (char)((uint8_t)message->data[2] | FLAG_CUT);
    const char counts[] = {(char)(kept >> 8), (char)kept, 0, 0, 0, edns_bytes > 0};
    memcpy(message->data + ANSWER_COUNT_AT, counts, sizeof counts);
    memmove(message->data + end, message->data + size - edns_bytes, edns_bytes); /* it stands last */
    message->size = end + edns_bytes;
    return 0;
}

static int print_bounded(const ldns_pkt *p, size_t bytes_max, struct buf *out)
{
    int rv = print(p, out);
    bytes_max = MIN(bytes_max, (size_t)ANSWER_BYTES_MAX);
    if (rv != 0 || out->size <= bytes_max)
        return rv;
    return cut(out, ldns_pkt_edns(p) ? EDNS_RECORD_BYTES : 0, bytes_max);
}

void dns_wire_refuse(struct slice packet, enum dns_code code, struct buf *out)
{
    ASSERT(packet.size >= DNS_HEADER_BYTES);
    char header[DNS_HEADER_BYTES] = {packet.data[0], packet.data[1]};
    header[2] = (char)(FLAG_RESPONSE | ((uint8_t)packet.data[2] & (0x78 | FLAG_RECURSION)));
    header[3] = (char)code;
    buf_reset(out);
    buf_append(out, header, sizeof header);
}

int dns_wire_follow(struct slice packet, const char *target, struct buf *out)
{
    ldns_pkt *query = parse(packet), *p = NULL;
    ldns_rdf *name = query == NULL ? NULL : ldns_dname_new_frm_str(target);
    int rv = ERR_BAD_REQUEST;
    if (name != NULL) {
        const ldns_rr *question = ldns_rr_list_rr(ldns_pkt_question(query), 0);
        p = ldns_pkt_query_new(name, ldns_rr_get_type(question), LDNS_RR_CLASS_IN, LDNS_RD); /* takes the name */
    }
    if (p != NULL) {
        ldns_pkt_set_id(p, ldns_pkt_id(query));
        if (ldns_pkt_edns(query)) /* a server may lack EDNS, and only the client knows to do without it */
            ldns_pkt_set_edns_udp_size(p, DNS_EDNS_BYTES);
        rv = print(p, out);
    }
    ldns_pkt_free(p);
    ldns_pkt_free(query);
    return rv;
}

int dns_wire_join(struct slice packet, const struct dns_record *const *answers, size_t count, struct slice followed,
                  size_t bytes_max, struct buf *out)
{
    ldns_pkt *query = parse(packet), *rest = parse(followed);
    bool no_name = rest != NULL && ldns_pkt_get_rcode(rest) == LDNS_RCODE_NXDOMAIN;
    enum dns_code code = no_name ? DNS_NXDOMAIN : DNS_OK; /* other failures are not the alias's */
    ldns_pkt *p = query == NULL ? NULL : answer_to(query, code);
    int rv = p == NULL ? ERR_BAD_REQUEST : 0;
    for (size_t i = 0; rv == 0 && i < count; i++)
        if (!push(p, LDNS_SECTION_ANSWER, answers[i]))
            rv = ERR_INTERNAL;
    const ldns_rr_list *theirs = rest == NULL ? NULL : ldns_pkt_answer(rest);
    for (size_t i = 0; rv == 0 && theirs != NULL && i < ldns_rr_list_rr_count(theirs); i++) {
        ldns_rr *rr = ldns_rr_clone(ldns_rr_list_rr(theirs, i));
        if (rr == NULL || !ldns_pkt_push_rr(p, LDNS_SECTION_ANSWER, rr)) {
            ldns_rr_free(rr);
            rv = ERR_INTERNAL;
        }
    }
    if (rv == 0 && rest != NULL && ldns_pkt_tc(rest))
        ldns_pkt_set_tc(p, true);
    if (rv == 0)
        rv = print_bounded(p, bytes_max, out);
    ldns_pkt_free(p);
    ldns_pkt_free(rest);
    ldns_pkt_free(query);
    return rv;
}
