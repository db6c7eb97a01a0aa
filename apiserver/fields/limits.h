/* Every bound of the apiserver, and the table of those that clients can meet: where one bites, limit_hit() counts it in
 * apiserver_limit_hits_total{limit="…"}; a refused request names its own by failure_limit(). */
#ifndef APISERVER_LIMITS_H
#define APISERVER_LIMITS_H

#include "common/http/http2/limits.h"

#define BODY_BYTES_MAX (3 * 1024 * 1024)
#define OBJECT_BYTES_MAX (1536 * 1024)    /* stored */
#define REQUESTS_MAX 65536                /* open at once, watches included */
#define NODE_STREAMS_MAX 2048             /* logs and proxied requests: half of the HTTP client's connections */
#define READS_MAX 400                     /* under way, where nothing else is said; with fairness the sum of both is shared */
#define MUTATIONS_MAX 200
#define RESPONSE_CHUNK_BYTES (256 * 1024) /* longer answers are streams of such pieces */
#define GZIP_BYTES_MIN (128 * 1024)       /* smaller answers are not worth compressing */
#define STREAM_WINDOW_BYTES (1024 * 1024) /* written to a client and not yet taken: then the stream waits */
#define RING_EVENTS_MAX 16384             /* recent events of one resource; a watcher behind them is cut */
#define RING_BYTES_MAX (20 * 1024 * 1024) /* of states that no object is in any more */
#define RING_BYTES_KEPT (8 * 1024 * 1024) /* beyond that only events of the last RING_FRESH_MS are kept */
#define RING_FRESH_MS 75000               /* a watcher that reconnects within it is never told to list again */
#define PACK_AFTER_MS 2000                    /* an event and its states are compressed */
#define PACK_PAUSE_MS 50                      /* between runs of PACK_EVENTS: two milliseconds each */
#define PACK_EVENTS 500
#define CACHE_PAGE_OBJECTS 100000         /* of the initial list; they come, and are taken in, in much smaller parts */
#define CACHE_LOAD_MS 60000               /* for such a page */
#define CACHE_RETRY_MS 500
#define FRESH_WAIT_MS 10000  /* a consistent read waits so long for its cache */
#define FUTURE_WAIT_MS 3000  /* a resourceVersion from the future is waited for so long */
#define PROGRESS_AGAIN_MS 20 /* between two questions how far the watch has come */
#define STORE_TIMEOUT_MS 10000
#define STORE_PROGRESS_MS 10000
#define BOOKMARK_MS 60000
#define EVENT_TTL_MS 3600000
#define COMPACTION_MS 300000
#define HISTORY_VERSIONS 30000        /* that a small store keeps longer: 9 MB, and hours on a quiet cluster */
#define COMPACTION_VERSION_BYTES 4096 /* small: so much of state for each of them */
#define REPAIR_MS 180000 /* between two comparisons of claims with their objects */
#define WATCH_TIMEOUT_MIN_MS (30 * 60 * 1000)
#define WATCH_TIMEOUT_SPREAD_MS (30 * 60 * 1000)
#define ACCOUNT_WAIT_MS 1500 /* a new pod waits so long for the account `default` of a new namespace */
#define ACCOUNT_TRY_MS 150
#define WRITE_RETRY_MS 34000 /* a write retries after conflicts for so long, as in Kubernetes */
#define GENERATE_ATTEMPTS_MAX 8
#define DELETE_COLLECTION_MAX 100000
#define PATCH_OPERATIONS_MAX 10000
#define SELECTOR_BYTES_MAX (8 * 1024) /* decoded; well below the limit of a head, so that the error names the selector */
#define SELECTOR_TERMS_FEW 8          /* a longer selector gets an index, and its watch a share of the next limit */
#define WATCHED_TERMS_MAX 65536       /* of all watches' selectors, beyond the few of each */
#define WRITE_WORK_MS_MAX 4000        /* counted, not measured */
#define WRITE_BYTES_MAX ((size_t)128 << 20) /* beside a multiple of the object */
#define WARNINGS_MAX 32
#define WARNINGS_BYTES_MAX 4096 /* of all together; when they are more, each is cut */
#define WARNING_CUT_BYTES 256
#define WATCH_SOCKET_MESSAGE_MAX (64 * 1024) /* from a client, which has nothing to say there */
#define CONTINUE_TOKEN_BYTES_MAX 4096        /* far above the longest key, twice */
#define PROXY_HEADERS_MAX 128                /* of a request that is passed on, without those that name its user */
#define PROXY_HEADER_BYTES_MAX (48 * 1024)
#define EXTENSIONS_MAX 200                   /* aggregated versions of groups; more are not served */
#define EXTENSION_OPENAPI_BYTES_MAX (8 * 1024 * 1024)   /* of one server's document; of a longer one nothing is told */
#define EXTENSIONS_OPENAPI_BYTES_MAX (64 * 1024 * 1024) /* of what is kept of all of them */
#define PROXY_TARGET_BYTES_MAX (96 * 1024)
#define HTML_TAG_BYTES_MAX (64 * 1024) /* a page with a longer tag is passed on as it is from there */

/* X(limit, name in /metrics). What it answers stands behind it. */
#define API_LIMITS(X)                                                                                                  \
    X(LIMIT_BODY_BYTES, "body_bytes")               /* BODY_BYTES_MAX: 413 */                                          \
    X(LIMIT_HEADER_BYTES, "header_bytes")           /* HTTP_SERVER_LARGE_HEAD_BYTES_MAX: 431; request line: 414 */     \
    X(LIMIT_HEADERS, "headers")                     /* HTTP_SERVER_LARGE_HEADERS_MAX: 431 */                           \
    X(LIMIT_CONNECTIONS, "connections")             /* connections_max: they wait */                                   \
    X(LIMIT_TUNNELS, "tunnels")                     /* a share of tunnels_max: 429 */                                  \
    X(LIMIT_SLOW_HEAD, "slow_head")                 /* HTTP_SERVER_HEAD_S: cut */                                      \
    X(LIMIT_SLOW_BODY, "slow_body")                 /* HTTP_SERVER_BODY_S: cut */                                      \
    X(LIMIT_SLOW_READER, "slow_reader")             /* HTTP_SERVER_STALL_S: cut */                                     \
    X(LIMIT_BODY_SHARE, "body_share")               /* a caller's share of HTTP_SERVER_BODIES_BYTES: 429 */            \
    X(LIMIT_CONNECTION_SHARE, "connection_share")   /* at connections_max: the largest caller's oldest is closed */    \
    X(LIMIT_REQUESTS, "requests")                   /* a share of REQUESTS_MAX: 429 */                                 \
    X(LIMIT_NODE_STREAMS, "node_streams")           /* a share of NODE_STREAMS_MAX: 429 */                             \
    X(LIMIT_FLOW, "flow")                           /* seats and queues of a priority level, inflight flags: 429 */    \
    X(LIMIT_OBJECT_BYTES, "object_bytes")           /* OBJECT_BYTES_MAX: 413 */                                        \
    X(LIMIT_PATCH, "patch")                         /* PATCH_OPERATIONS_MAX, what they carry: 413 */                   \
    X(LIMIT_SELECTOR_BYTES, "selector_bytes")       /* SELECTOR_BYTES_MAX: 400 */                                      \
    X(LIMIT_WATCHED_TERMS, "watched_terms") /* a share of WATCHED_TERMS_MAX: 429 */ \
    X(LIMIT_WRITE_BUDGET, "write_budget") /* WRITE_WORK_MS_MAX, WRITE_BYTES_MAX: 413 */ \
    X(LIMIT_DELETE_COLLECTION, "delete_collection") /* DELETE_COLLECTION_MAX: 413 */                                   \
    X(LIMIT_WATCH_RING, "watch_ring")               /* RING_*: 410 Expired in the watch, which ends */                 \
    X(LIMIT_UPDATE_ATTEMPTS, "update_attempts")     /* WRITE_RETRY_MS: 504; a quota's attempts: 409 */                 \
    X(LIMIT_GENERATE_ATTEMPTS, "generate_attempts") /* GENERATE_ATTEMPTS_MAX: 409 */                                   \
    X(LIMIT_FRESH_WAIT, "fresh_wait")               /* FUTURE_WAIT_MS: 504; FRESH_WAIT_MS: 503 */                      \
    X(LIMIT_WARNINGS, "warnings")                   /* WARNINGS_*: further ones are left out */

enum limit {
    LIMIT_NONE,
#define X(limit, name) limit,
    API_LIMITS(X)
#undef X
        LIMIT_COUNT
};

struct metrics;
struct metric;
struct limit_metrics {
    struct metric *hits[LIMIT_COUNT];
    struct metric *http2_hits[HTTP2_LIMIT_COUNT]; /* under the same name */
};

void limits_register(struct limit_metrics *l, struct metrics *m); /* all of them, at zero */
void limit_hit(const struct limit_metrics *l, enum limit which);  /* LIMIT_NONE: nothing */
void limit_hit_http2(const struct limit_metrics *l, enum http2_limit which);

#endif
