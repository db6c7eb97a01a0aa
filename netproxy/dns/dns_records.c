/* Parses the users' own DNS records; see dns_records.h. */
#include "common/base.h"
#include "netproxy/dns/dns_records.h"

#include <ctype.h>

#define LINES_NAMED_MAX 3
#define SHOWN(s) (int)MIN((s).size, (size_t)60), (s).data

struct parser {
    struct dns_records *records;
    const char *domain;
    struct map pairs; /* "name data": a repeated one counts once */
    size_t errors;
    struct buf message;
};

/* Empty at the end of the line. */
static struct slice next_word(struct slice *line)
{
    size_t size = 0;
    while (line->size > 0 && isspace((unsigned char)line->data[0]))
        *line = slice_from(*line, 1);
    while (size < line->size && !isspace((unsigned char)line->data[size]))
        size++;
    const struct slice word = slice_of(line->data, size);
    if (size > 0)
        *line = slice_from(*line, size);
    return word;
}

static int read_name(struct slice word, char ret[DNS_NAME_MAX], struct err *reterr)
{
    const size_t size = word.size - slice_has_suffix(word, SLICE("."));
    struct ip address;
    for (size_t i = 0; i < MIN(size, (size_t)DNS_NAME_MAX - 1); i++)
        ret[i] = (char)tolower((unsigned char)word.data[i]);
    ret[MIN(size, (size_t)DNS_NAME_MAX - 1)] = '\0';
    if (strlen(ret) != size || !dns_name_valid(slice_str(ret)) || ip_read(slice_str(ret), &address))
        return err_set(reterr, ERR_BAD_REQUEST, "'%.*s' is not a DNS name", SHOWN(word));
    return 0;
}

static int read_own_name(const struct parser *p, struct slice word, char ret[DNS_NAME_MAX], struct err *reterr)
{
    const int rv = read_name(word, ret, reterr);
    return rv == 0 && dns_name_within(ret, p->domain)
               ? err_set(reterr, ERR_BAD_REQUEST, "names in %s belong to Services", p->domain)
               : rv;
}

static void append(struct dns_records *r, struct map *lists, struct slice key, enum dns_type type, const char *data)
{
    struct dns_record_list *one = arena_alloc(&r->arena, sizeof *one), *first = map_get(lists, key);
    *one = (struct dns_record_list){.type = type, .data = arena_strdup(&r->arena, slice_str(data)), .last = one};
    if (first == NULL) {
        map_put(lists, key, one);
        return;
    }
    first->last->next = one;
    first->last = one;
}

static bool is_new(struct parser *p, const char *name, const char *data)
{
    SCOPED_TEXT char *pair = mem_printf("%s %s", name, data);
    return map_put(&p->pairs, slice_str(pair), p) == NULL;
}

static int check_capacity(const struct parser *p, size_t more, struct err *reterr)
{
    return p->pairs.size + more <= DNS_RECORDS_MAX
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "there are more than %d records", DNS_RECORDS_MAX);
}

/* ADDRESS NAME…, as in /etc/hosts. The whole line is checked before a name is added. */
static int read_host(struct parser *p, struct slice first, struct slice rest, struct err *reterr)
{
    char name[DNS_NAME_MAX], text[IP_TEXT_MAX];
    struct ip address;
    size_t count = 0;
    if (!ip_read(first, &address))
        return err_set(reterr, ERR_BAD_REQUEST, "'%.*s' is not an IP address", SHOWN(first));
    for (struct slice names = rest, word; (word = next_word(&names)).size > 0;)
        if (read_own_name(p, word, name, reterr) != 0 || check_capacity(p, ++count, reterr) != 0)
            return ERR_BAD_REQUEST;
    if (count == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "a name must follow the address");
    ip_print(&address, text);
    for (struct slice word; (word = next_word(&rest)).size > 0 && read_name(word, name, NULL) == 0;) {
        if (!is_new(p, name, text))
            continue;
        append(p->records, &p->records->names, slice_str(name), ip_family(&address) == IP_V6 ? DNS_AAAA : DNS_A, text);
        append(p->records, &p->records->addresses, slice_of(address.bytes, address.size), DNS_PTR, name);
    }
    return 0;
}

/* NAME TARGET. A name with a CNAME may have no other record. */
static int read_alias(struct parser *p, struct slice first, struct slice rest, struct err *reterr)
{
    char name[DNS_NAME_MAX], target[DNS_NAME_MAX];
    const struct slice second = next_word(&rest);
    if (second.size == 0 || next_word(&rest).size > 0)
        return err_set(reterr, ERR_BAD_REQUEST, "a line must have a name and its target");
    if (read_own_name(p, first, name, reterr) != 0 || read_name(second, target, reterr) != 0 ||
        check_capacity(p, 1, reterr) != 0)
        return ERR_BAD_REQUEST;
    if (map_get(&p->records->names, slice_str(name)) != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "'%.*s' already has a record", SHOWN(first));
    if (is_new(p, name, target))
        append(p->records, &p->records->names, slice_str(name), DNS_CNAME, target);
    return 0;
}

static void read_lines(struct parser *p, const struct json *data, const char *key,
                       int (*read)(struct parser *p, struct slice first, struct slice rest, struct err *reterr))
{
    struct slice text = json_string(json_get(data, key));
    for (size_t number = 1; text.size > 0; number++) {
        struct slice whole = slice_cut(&text, '\n'), line = slice_cut(&whole, '#');
        const struct slice first = next_word(&line);
        struct err why;
        if (first.size > 0 && read(p, first, line, &why) != 0 && p->errors++ < LINES_NAMED_MAX)
            buf_printf(&p->message, "%s%s, line %zu: %s", p->errors > 1 ? "; " : "", key, number, why.message);
    }
}

int dns_records_parse(struct dns_records *r, const struct json *data, const char *domain, struct err *reterr)
{
    struct parser p = {.records = r, .domain = domain};
    read_lines(&p, data, "hosts", read_host);
    read_lines(&p, data, "aliases", read_alias);
    const int rv = p.errors == 0 ? 0
                                 : err_set(reterr, ERR_BAD_REQUEST, "%zu invalid line%s: %s", p.errors,
                                           p.errors == 1 ? "" : "s", p.message.data);
    map_release(&p.pairs);
    buf_release(&p.message);
    return rv;
}

void dns_records_release(struct dns_records *r)
{
    map_release(&r->names);
    map_release(&r->addresses);
    arena_clear(&r->arena);
}
