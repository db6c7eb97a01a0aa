#include "common/base.h"

#include "apiserver/proxy/proxy_headers.h"
#include "apiserver/request/route.h"
#include "common/encoding/json.h"

#include <strings.h>

static bool is_named(const struct http_header *h, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (http_header_is(h, names[i]))
            return true;
    return false;
}

bool proxy_is_hop(const struct http_header *h, const struct http_header *all, size_t count)
{
    static const char *const hops[] = {
        "Connection", "Keep-Alive",        "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authorization", "TE",
        "Trailer",    "Transfer-Encoding", "Upgrade",          "Content-Length"};
    if (is_named(h, hops, ARRAY_LEN(hops)))
        return true;
    for (size_t i = 0; i < count; i++) {
        struct slice list = http_header_is(&all[i], "Connection") ? all[i].value : (struct slice){NULL, 0};
        while (list.data != NULL) {
            struct slice word = slice_trim(slice_cut(&list, ','));
            if (word.size == h->name.size && strncasecmp(word.data, h->name.data, word.size) == 0)
                return true;
        }
    }
    return false;
}

/* Nothing that would end a line. */
static bool is_text(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (((unsigned char)s.data[i] < ' ' && s.data[i] != '\t') || s.data[i] == 127)
            return false;
    return true;
}

static bool names_user(const struct http_header *h, const struct front_proxy *front)
{
    static const struct front_proxy usual = {.user_headers = "Authorization,X-Remote-User",
                                             .group_headers = "X-Remote-Group",
                                             .uid_headers = "X-Remote-Uid",
                                             .extra_prefixes = "Impersonate-,X-Remote-Extra-"};
    return front_proxy_names_user(&usual, h->name) || (front != NULL && front_proxy_names_user(front, h->name));
}

bool proxy_request_headers(const struct http_request *q, const struct front_proxy *front,
                           struct http_header ret[PROXY_HEADERS_MAX], size_t *ret_count)
{
    static const char *const own[] = {
        "Host", "Expect", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Forwarded-Uri"};
    struct http_header others[PROXY_HEADERS_MAX]; /* each is compared with all, so they must be few */
    size_t count = 0, bytes = 0;
    for (size_t i = 0; i < q->header_count; i++) {
        if (names_user(&q->headers[i], front))
            continue;
        bytes += q->headers[i].name.size + q->headers[i].value.size;
        if (count == PROXY_HEADERS_MAX || bytes > PROXY_HEADER_BYTES_MAX)
            return false;
        others[count++] = q->headers[i];
    }

    /* Pages are rewritten, so they have to come as they are. */
    const bool page = accept_names(http_header_get(q->headers, q->header_count, "Accept"), "text/html");
    *ret_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct http_header *h = &others[i];
        if (!proxy_is_hop(h, others, count) && !is_named(h, own, ARRAY_LEN(own)) && is_text(h->value) &&
            !(page && http_header_is(h, "Accept-Encoding")))
            ret[(*ret_count)++] = *h;
    }
    return true;
}

size_t proxy_user_header_count(const struct user *u)
{
    size_t count = 2 + u->group_count;
    for (struct json_iterator key = json_iterate(u->extra); json_next(&key);)
        count += json_size(key.value);
    return count;
}

/* Some servers take an underscore in a header's name for a dash. */
static bool says_who(struct slice name)
{
    static const char prefix[] = "x-remote-";
    if (name.size < strlen(prefix))
        return false;
    for (size_t i = 0; i < strlen(prefix); i++) {
        char c = name.data[i] == '_' ? '-' : name.data[i];
        if (c != prefix[i] && (c < 'A' || c > 'Z' || c - 'A' + 'a' != prefix[i]))
            return false;
    }
    return true;
}

struct saying {
    struct http_header *headers;
    size_t max, count;
    bool good;
};

static void say(struct saying *s, struct slice name, struct slice value)
{
    s->good = s->good && s->count < s->max && is_text(value);
    if (s->good)
        s->headers[s->count++] = (struct http_header){name, value};
}

static void say_extra(struct saying *s, struct json_doc *d, const struct json *extra)
{
    struct json_iterator key = json_iterate(extra);
    struct buf name = {0};
    while (json_next(&key)) {
        buf_reset(&name);
        buf_append_str(&name, "X-Remote-Extra-");
        http_percent_encode(key.key, &name);
        struct slice kept = json_string(json_new_string(d, buf_slice(&name)));
        struct json_iterator value = json_iterate(key.value);
        while (json_next(&value))
            say(s, kept, json_string(value.value));
    }
    buf_release(&name);
}

bool proxy_add_user(const struct user *u, struct json_doc *d, struct http_header *headers, size_t max, size_t *count)
{
    struct saying s = {.headers = headers, .max = max, .good = true};
    for (size_t i = 0; i < *count; i++)
        if (!says_who(headers[i].name))
            headers[s.count++] = headers[i];
    say(&s, SLICE("X-Remote-User"), u->name);
    if (u->uid.size > 0)
        say(&s, SLICE("X-Remote-Uid"), u->uid);
    for (size_t i = 0; i < u->group_count; i++)
        say(&s, SLICE("X-Remote-Group"), u->groups[i]);
    say_extra(&s, d, u->extra);
    *count = s.count;
    return s.good;
}

void proxy_encode_path(struct slice decoded, struct buf *out)
{
    for (size_t i = 0; i < decoded.size; i++) {
        if (decoded.data[i] != '\0' && strchr("/:@!$&'()*+,;=", decoded.data[i]) != NULL)
            buf_append_char(out, decoded.data[i]);
        else
            http_percent_encode(slice_of(decoded.data + i, 1), out);
    }
}

void proxy_encode_query(struct slice raw, struct buf *out)
{
    for (size_t i = 0; i < raw.size; i++) {
        unsigned char c = (unsigned char)raw.data[i];
        if (c <= ' ' || c >= 127)
            http_percent_encode(slice_of(raw.data + i, 1), out);
        else
            buf_append_char(out, (char)c);
    }
}
