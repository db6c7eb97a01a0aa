/* Removes possible parts of Secrets from HAProxy's messages; see redact.h. */
#include "common/base.h"

#include "netproxy/ingress/haproxy/redact.h"

#include <ctype.h>

#define MESSAGE_BYTES_MAX 1024
#define ENCODED_BYTES_MIN 13 /* the shortest hash of crypt(3) */

static bool is_among(char c, const char *bytes) { return c != '\0' && strchr(bytes, c) != NULL; }

/* Hashes have "$", a map's values have braces or quotes, and PEM has long runs with capitals and may end with "=". */
static bool may_be_secret(struct slice word)
{
    size_t run = 0, capitals = 0;

    for (size_t i = 0; i < word.size; i++) {
        const char c = word.data[i];
        const bool is_encoded = isalnum((unsigned char)c) || is_among(c, "+/.");
        run = is_encoded ? run + 1 : 0;
        capitals = is_encoded ? capitals + (isupper((unsigned char)c) != 0) : 0;
        if (is_among(c, "${}\"%=") || (run >= ENCODED_BYTES_MIN && capitals > 0))
            return true;
    }
    return false;
}

static bool is_process_id(struct slice word)
{
    return word.size > 2 && word.data[0] == '(' && isdigit((unsigned char)word.data[1]) &&
           word.data[word.size - 1] == ')';
}

void redact_message(struct slice message, struct buf *out)
{
    const size_t start = out->size;

    while (message.size > 0)
        for (struct slice line = slice_cut(&message, '\n'); line.size > 0;) {
            const struct slice word = slice_cut(&line, ' ');
            if (out->size - start > MESSAGE_BYTES_MAX)
                return;
            if (word.size == 0 || is_process_id(word))
                continue;

            if (out->size > start)
                buf_append_char(out, ' ');
            buf_append_slice(out, may_be_secret(word) ? SLICE("[redacted]") : word);
        }
}
