/* Parses and validates IP addresses and CIDRs, for the field tables of several kinds. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/types.h"

#include <arpa/inet.h>

size_t ip_parse(struct slice text, unsigned char ret[IP_BYTES_MAX])
{
    char copy[INET6_ADDRSTRLEN];
    if (text.size >= sizeof copy)
        return 0;
    memcpy(copy, text.data == NULL ? "" : text.data, text.size);
    copy[text.size] = '\0';
    return inet_pton(AF_INET, copy, ret) == 1 ? 4 : inet_pton(AF_INET6, copy, ret) == 1 ? 16 : 0;
}

void check_ip(struct check *c, const struct json *v)
{
    unsigned char address[IP_BYTES_MAX];
    if (ip_parse(json_string(v), address) == 0)
        check_fail_text(c, CHECK_INVALID, v == NULL ? SLICE("") : json_string(v),
                        "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)");
}

/* "10.0.0.0/8". Bits behind the mask may be set, as Go's parser allows. */
bool network_parse(struct slice text, struct network *ret)
{
    struct slice rest = text, address = slice_cut(&rest, '/');
    ret->bits = 0;
    ret->size = ip_parse(address, ret->bytes);
    if (ret->size == 0 || rest.size == 0 || rest.size > 3 || (rest.size > 1 && rest.data[0] == '0'))
        return false;
    for (size_t i = 0; i < rest.size; i++) {
        if (rest.data[i] < '0' || rest.data[i] > '9')
            return false;
        ret->bits = ret->bits * 10 + (size_t)(rest.data[i] - '0');
    }
    return ret->bits <= ret->size * 8;
}

void check_cidr(struct check *c, const struct json *v)
{
    struct network n;
    if (!network_parse(slice_trim(json_string(v)), &n))
        check_fail(c, CHECK_INVALID, v, NO_NETWORK);
}
