/* Counts and exports the etcd frontend's limit hits; see limits.h. */
#include "common/base.h"
#include "raftstore/etcd/limits.h"

static void print(const char *const *names, const uint64_t *hits, size_t n, struct buf *out)
{
    for (size_t i = 0; i < n; i++)
        if (names[i] != NULL)
            buf_printf(out, "raftstore_limit_hits_total{limit=\"%s\"} %llu\n", names[i], (unsigned long long)hits[i]);
}

void etcd_limits_print(const struct etcd_limits *l, struct buf *out)
{
    static const char *const own[ETCD_LIMIT_COUNT] = {[ETCD_LIMIT_MESSAGE_BYTES] = "message_bytes",
                                                      [ETCD_LIMIT_BROKEN_MESSAGE] = "broken_message",
                                                      [ETCD_LIMIT_SLOW_WATCH] = "slow_watch",
                                                      [ETCD_LIMIT_PLAIN_CLIENT] = "plain_client"};
    /* The names are the apiserver's. There are no tunnels. */
    static const char *const http1[HTTP_LIMIT_HTTP2] = {
        [HTTP_LIMIT_BODY_BYTES] = "body_bytes",  [HTTP_LIMIT_HEADER_BYTES] = "header_bytes",
        [HTTP_LIMIT_HEADERS] = "headers",        [HTTP_LIMIT_CONNECTIONS] = "connections",
        [HTTP_LIMIT_SLOW_HEAD] = "slow_head",    [HTTP_LIMIT_SLOW_BODY] = "slow_body",
        [HTTP_LIMIT_SLOW_READER] = "slow_reader"};
#define X(limit, name) name,
    static const char *const http2[] = {HTTP2_LIMITS(X)};
#undef X
    buf_append_str(out, "# TYPE raftstore_limit_hits_total counter\n");
    print(own, l->own, ARRAY_LEN(own), out);
    print(http1, l->http, ARRAY_LEN(http1), out);
    print(http2, l->http + HTTP_LIMIT_HTTP2, ARRAY_LEN(http2), out);
}
