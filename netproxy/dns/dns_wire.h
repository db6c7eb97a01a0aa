/* DNS messages as bytes (RFC 1035, EDNS of RFC 6891), over ldns, whose only home dns_wire.c is. Pure. */
#ifndef NETPROXY_DNS_WIRE_H
#define NETPROXY_DNS_WIRE_H

#include "common/base.h"
#include "common/buf.h"
#include "netproxy/dns/dns_zone.h"

#define DNS_HEADER_BYTES 12
#define DNS_PLAIN_BYTES 512 /* of a UDP answer to a client without EDNS */
#define DNS_EDNS_BYTES 1232 /* the most we send in one datagram: fits any path without fragments */

enum dns_code {
    DNS_OK = 0,
    DNS_BAD_FORMAT = 1,
    DNS_SERVER_FAILED = 2,
    DNS_NXDOMAIN = 3,
    DNS_NOT_IMPLEMENTED = 4,
    DNS_REFUSED = 5
};

struct dns_question {
    char name[DNS_NAME_MAX]; /* lower-case, without the last dot; "" is the root */
    unsigned type, class;
    bool recursion_desired;
    size_t answer_bytes; /* most the client takes in a datagram, within our bound */
};

/* ERR_BAD_REQUEST: no query at all, not to be answered. ERR_INVALID: a query that we answer with `*ret_code`. */
int dns_wire_parse(struct slice packet, struct dns_question *ret, enum dns_code *ret_code);

/* The answer to `packet`, which dns_wire_parse has taken. Larger than `bytes_max`: as many of the first records as
 * fit, with the mark that sends the client to TCP for all of them. `authority` may be NULL. */
int dns_wire_answer(struct slice packet, enum dns_code code, const struct dns_record *const *answers, size_t count,
                    const struct dns_record *authority, size_t bytes_max, struct buf *out);

/* Adds to the additional section of what dns_wire_answer has written as many of the first records as fit. A client can
 * ask for the others, so the response is not marked as truncated (RFC 2181, 9). */
void dns_wire_add(const struct dns_record *const *records, size_t count, size_t bytes_max, struct buf *answer);

#define DNS_FAILURE_TTL_S 5 /* as in CoreDNS' cache */

enum dns_verdict {
    DNS_UNRELATED, /* it is no response to this query */
    DNS_USABLE,
    DNS_CUT,      /* the client must ask again over TCP */
    DNS_DECLINED, /* the server reports a failure, or does not resolve the name */
    DNS_MISMATCHED,
    DNS_MALFORMED,
};

/* What another server's message means for `query`, which dns_wire_parse has taken. */
enum dns_verdict dns_wire_judge(struct slice query, struct slice response, bool is_datagram);
void dns_wire_cut(struct slice response, struct buf *out); /* one that is DNS_CUT, without its records */

/* For how many seconds an answer of somebody else may be kept: the least that its records say, or where there is nothing
 * what the zone says of that (RFC 2308). SERVFAIL and NOTIMP have DNS_FAILURE_TTL_S. 0: not at all. */
unsigned dns_wire_lifetime(struct slice answer);
bool dns_wire_is_nothing(struct slice answer);         /* no such name, or no records of the type */
void dns_wire_age(struct buf *answer, unsigned seconds); /* its records may be kept so much shorter */

/* An answer without records to anything with a header, also when it does not parse. */
void dns_wire_refuse(struct slice packet, enum dns_code code, struct buf *out);

/* A query for what an alias points at, in place of the question of `packet`; and the answer to `packet` from the answer
 * to that query, with the alias's own records before it. */
int dns_wire_follow(struct slice packet, const char *target, struct buf *out);
int dns_wire_join(struct slice packet, const struct dns_record *const *answers, size_t count, struct slice followed,
                  size_t bytes_max, struct buf *out);

#endif
