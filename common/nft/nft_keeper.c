/* Records, copies and compares tables; see nft_keeper.h. The kernel counts transactions, so a count that our own do not
 * explain means that another program has written. */
#include "common/base.h"

#include "common/mem.h"
#include "common/nft/nft_keeper.h"
#include "common/nft/nft_ledger.h"
#include "common/nft/nft_socket.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdio.h>

#define PREFIX "kube-"
#define LOCKED_PREFIX PREFIX "locked-"
#define READINGS_MAX 10
#define PARTS_PER_PAUSE 1000 /* reading them takes a few milliseconds */
#define NAME_OFFSET (sizeof(struct nlmsghdr) + sizeof(struct nfgenmsg))

enum table_state { TABLE_AGREES, TABLE_SUSPECTED, TABLE_DAMAGED };

struct table {
    unsigned protocol;
    char name[NFT_NAME_BYTES];
    bool exists, has_copy;
    bool will_have_copy; /* at the current message of a transaction that is not sent yet */
    struct nft_ledger ledger;
    struct buf whole; /* the messages of the last nft_keeper_put, until a batch changes the table */
    enum table_state state;
    size_t pause; /* calls of nft_keeper_inspect until its next comparison */
};

struct nft_keeper {
    unsigned references;
    struct nft_socket socket;
    uint32_t generation; /* the kernel's, after all that we know of */
    struct table *tables;
    size_t count, capacity;
};

static struct table *table_find(const struct nft_keeper *k, unsigned protocol, struct slice name)
{
    for (size_t i = 0; i < k->count; i++)
        if (k->tables[i].protocol == protocol && slice_is(name, k->tables[i].name))
            return &k->tables[i];
    return NULL;
}

/* NULL for a locked copy. */
static struct table *table_named(struct nft_keeper *k, unsigned protocol, struct slice name)
{
    struct table *t = table_find(k, protocol, name);
    if (t != NULL || slice_has_prefix(name, SLICE(LOCKED_PREFIX)))
        return t;

    ARRAY_GROW(k->tables, k->count, k->capacity, 8);
    t = &k->tables[k->count++];
    *t = (struct table){.protocol = protocol};
    (void)snprintf(t->name, sizeof t->name, "%.*s", SLICE_ARGS(name));
    return t;
}

static struct table *table_of(struct nft_keeper *k, const struct nlmsghdr *m)
{
    const struct nfgenmsg *general = mnl_nlmsg_get_payload(m);
    return table_named(k, general->nfgen_family, nft_message_text(m, NFTA_TABLE_NAME));
}

/* --- other programs' transactions --- */

static void read_generation(const struct nlmsghdr *m, void *ret)
{
    *(uint32_t *)ret = nft_message_number(m, NFTA_GEN_ID);
}

/* 0: unknown. */
static uint32_t generation(struct nft_keeper *k)
{
    uint32_t number = 0;
    (void)nft_socket_ask(&k->socket, &(struct nft_question){.type = NFT_MSG_GETGEN}, read_generation, &number);
    return number;
}

static void notice_others(struct nft_keeper *k, uint32_t own_max)
{
    const uint32_t now = generation(k);
    for (size_t i = 0; i < k->count && (now == 0 || now - k->generation > own_max); i++)
        if (k->tables[i].state == TABLE_AGREES)
            k->tables[i].state = TABLE_SUSPECTED;
    k->generation = now;
}

/* --- writing --- */

void nft_locked_name(const char *table, char ret[NFT_NAME_BYTES])
{
    ASSERT(slice_has_prefix(slice_str(table), SLICE(PREFIX)));
    (void)snprintf(ret, NFT_NAME_BYTES, LOCKED_PREFIX "%.100s ", table + strlen(PREFIX));
}

uint32_t nft_copy_owner(const struct nlmsghdr *table)
{
    const struct slice name = nft_message_text(table, NFTA_TABLE_NAME);
    const bool is_copy = slice_has_prefix(name, SLICE(LOCKED_PREFIX)) && name.data[name.size - 1] == ' ';
    return is_copy ? nft_message_number(table, NFTA_TABLE_OWNER) : 0;
}

static const struct nlmsghdr *next_message(struct slice *messages)
{
    const struct nlmsghdr *m = (const void *)messages->data;
    if (messages->size == 0)
        return NULL;
    *messages = slice_from(*messages, m->nlmsg_len);
    return m;
}

static bool is_of_type(const struct nlmsghdr *m, unsigned type) { return NFNL_MSG_TYPE(m->nlmsg_type) == type; }

static bool creates_guard(const struct nlmsghdr *m)
{
    return is_of_type(m, NFT_MSG_NEWTABLE) && nft_message_number(m, NFTA_TABLE_FLAGS) == NFT_TABLE_F_OWNER;
}

static void append_renamed(const struct nlmsghdr *m, const char *table, struct buf *out)
{
    const struct nlattr *old = mnl_nlmsg_get_payload_offset(m, sizeof(struct nfgenmsg));
    const size_t begin = out->size;
    char name[NFT_NAME_BYTES] = {};
    (void)snprintf(name, sizeof name, "%s", table); /* the zeros are its padding */
    const struct nlattr new = {.nla_len = (uint16_t)(sizeof new + strlen(name) + 1), .nla_type = NFTA_TABLE_NAME};

    buf_append(out, m, NAME_OFFSET);
    buf_append(out, &new, sizeof new);
    buf_append(out, name, nft_padded((uint32_t)strlen(name) + 1));
    buf_append_slice(out, slice_from(slice_of(m, m->nlmsg_len), NAME_OFFSET + nft_padded(old->nla_len)));
    memcpy(out->data + begin, &(uint32_t){(uint32_t)(out->size - begin)}, sizeof m->nlmsg_len);
}

/* A guard's flags are its last attribute, and only the copy keeps them. */
static void append_with_copy(struct table *t, const struct nlmsghdr *m, struct buf *out)
{
    char copy[NFT_NAME_BYTES];
    buf_append(out, m, m->nlmsg_len);
    if (t == NULL)
        return;

    if (creates_guard(m)) {
        memset(out->data + out->size - sizeof(uint32_t), 0, sizeof(uint32_t));
        t->will_have_copy = true;
    }
    if (t->will_have_copy) {
        nft_locked_name(t->name, copy);
        append_renamed(m, copy, out);
    }
    if (is_of_type(m, NFT_MSG_DELTABLE))
        t->will_have_copy = false;
}

static void record(struct table *t, const struct nlmsghdr *m)
{
    if (is_of_type(m, NFT_MSG_DELTABLE)) {
        nft_ledger_release(&t->ledger);
        t->state = TABLE_AGREES;
        t->pause = 0;
    }
    t->exists = !is_of_type(m, NFT_MSG_DELTABLE);
    t->has_copy = t->will_have_copy;
    nft_ledger_take(&t->ledger, m);
    buf_release(&t->whole);
}

int nft_keeper_transact(struct nft_keeper *k, struct slice messages)
{
    const struct nlmsghdr *m;
    struct buf out = {};
    for (size_t i = 0; i < k->count; i++)
        k->tables[i].will_have_copy = k->tables[i].has_copy;
    for (struct slice rest = messages; (m = next_message(&rest)) != NULL;)
        append_with_copy(table_of(k, m), m, &out);

    notice_others(k, 0);
    const int rv = nft_socket_transact(&k->socket, buf_slice(&out));
    buf_release(&out);

    for (struct slice rest = messages; rv == 0 && (m = next_message(&rest)) != NULL;) {
        struct table *t = table_of(k, m);
        if (t != NULL)
            record(t, m);
    }
    notice_others(k, rv == 0);
    return rv;
}

/* --- comparing --- */

struct listing {
    const char *table;
    struct nft_ledger ledger;
    bool exists;
    uint32_t flags;
    size_t parts;
    int error;
    struct buf *messages; /* gets the chains, rules, sets and elements; may be NULL */
};

static void list_message(const struct nlmsghdr *m, void *arg)
{
    struct listing *l = arg;
    l->parts++;
    if (!slice_is(nft_message_text(m, NFTA_TABLE_NAME), l->table)) /* a dump of chains has those of all tables */
        return;

    if (is_of_type(m, NFT_MSG_NEWTABLE)) {
        l->exists = true;
        l->flags = nft_message_number(m, NFTA_TABLE_FLAGS);
    } else if (l->messages != NULL) {
        nft_message_to_request(m, l->messages);
    }
    nft_ledger_take(&l->ledger, m);
}

static void list(struct nft_keeper *k, const struct table *t, struct nft_question q, struct listing *l)
{
    q.protocol = t->protocol;
    q.table = l->table;
    const int rv = nft_socket_ask(&k->socket, &q, list_message, l);
    if (rv != 0 && rv != ENOENT)
        l->error = rv;
}

/* In the order in which a transaction must create them. */
static void list_content(struct nft_keeper *k, const struct table *t, struct listing *l)
{
    const struct map_entry *e;
    list(k, t, (struct nft_question){NFT_MSG_GETCHAIN, .dumps = true}, l);
    list(k, t, (struct nft_question){NFT_MSG_GETSET, .dumps = true}, l);

    for (size_t at = 0; (e = map_next(&l->ledger.sets, &at)) != NULL;) {
        const struct nft_question elements = {NFT_MSG_GETSETELEM, .set = e->key, .dumps = true};
        if (l->messages != NULL || map_get(&t->ledger.sets, map_key(e)) != NULL)
            list(k, t, elements, l);
        l->parts += ((const struct map *)e->value)->size;
    }
    list(k, t, (struct nft_question){NFT_MSG_GETRULE, .dumps = true}, l);
}

static enum table_state compare(struct nft_keeper *k, struct table *t, bool with_content)
{
    struct listing l = {.table = t->name};
    list(k, t, (struct nft_question){.type = NFT_MSG_GETTABLE}, &l);
    if (l.error != 0)
        return TABLE_SUSPECTED;
    if (l.exists != t->exists || l.flags != 0)
        return TABLE_DAMAGED;
    if (!l.exists)
        return TABLE_AGREES;
    if (!with_content)
        return TABLE_SUSPECTED;

    list_content(k, t, &l);
    const bool agrees = nft_ledger_sum(&l.ledger) == nft_ledger_sum(&t->ledger);
    nft_ledger_release(&l.ledger);
    t->pause = l.parts / PARTS_PER_PAUSE;
    if (l.error != 0)
        return TABLE_SUSPECTED;
    return agrees ? TABLE_AGREES : TABLE_DAMAGED;
}

void nft_keeper_inspect(struct nft_keeper *k)
{
    notice_others(k, 0);
    for (size_t i = 0; i < k->count; i++) {
        struct table *t = &k->tables[i];
        const bool is_due = t->pause == 0;
        t->pause -= !is_due;
        if (t->state != TABLE_SUSPECTED)
            continue;

        t->state = compare(k, t, is_due);
        if (t->state == TABLE_DAMAGED) /* a dump misses elements while the kernel resizes their set */
            t->state = compare(k, t, is_due);
    }
}

bool nft_keeper_is_damaged(const struct nft_keeper *k, const struct nft_batch *b)
{
    const struct table *t = table_find(k, nft_batch_protocol(b), slice_str(b->table));
    return t != NULL && t->state == TABLE_DAMAGED;
}

/* --- whole tables --- */

/* Those messages name no other table, so `t` stays where it is. */
static int write_whole(struct nft_keeper *k, struct table *t, struct err *reterr)
{
    const struct buf whole = t->whole;
    t->whole = (struct buf){};
    const int rv = nft_keeper_transact(k, buf_slice(&whole));
    t->whole = whole;
    if (rv == 0)
        return 0;
    t->state = TABLE_DAMAGED;
    return err_set_errno(reterr, rv, "nf_tables refused a change of the table %s", t->name);
}

int nft_keeper_put(struct nft_batch *b, struct err *reterr)
{
    struct table *t = table_named(b->keeper, nft_batch_protocol(b), slice_str(b->table));
    const bool is_so = t->state != TABLE_DAMAGED && slice_equal(buf_slice(&t->whole), buf_slice(&b->messages));
    buf_reset(&t->whole);
    buf_append_slice(&t->whole, buf_slice(&b->messages));
    nft_batch_release(b);
    return is_so ? 0 : write_whole(b->keeper, t, reterr);
}

int nft_keeper_restore(struct nft_keeper *k, const char **ret_table, struct err *reterr)
{
    *ret_table = NULL;
    for (size_t i = 0; i < k->count; i++) {
        struct table *t = &k->tables[i];
        if (t->state == TABLE_DAMAGED && t->whole.size > 0) {
            *ret_table = t->name;
            return write_whole(k, t, reterr);
        }
    }
    return 0;
}

bool nft_keeper_finds(const struct nft_batch *b)
{
    const struct nft_question q = {NFT_MSG_GETTABLE, .protocol = nft_batch_protocol(b), .table = b->table};
    return nft_socket_ask(&b->keeper->socket, &q, NULL, NULL) == 0;
}

/* --- the tables of an earlier netproxy --- */

/* A dump fails if a transaction interrupts it, and misses elements while the kernel resizes their set. So two must agree. */
static bool read_steadily(struct nft_keeper *k, const struct table *t, const char *source, struct buf *out)
{
    uint64_t former_sum = 0;
    for (int i = 0; i < READINGS_MAX; i++) {
        struct listing l = {.table = source, .messages = out};
        buf_reset(out);
        list_content(k, t, &l);
        const uint64_t sum = l.error == 0 ? nft_ledger_sum(&l.ledger) : 0;
        nft_ledger_release(&l.ledger);
        if (l.error == 0 && i > 0 && sum == former_sum)
            return true;
        former_sum = sum;
    }
    return false;
}

static int adopt(struct nft_keeper *k, struct table *t, struct err *reterr)
{
    SCOPED(buf_release) struct buf content = {};
    char copy[NFT_NAME_BYTES];
    const struct nlmsghdr *m;
    nft_locked_name(t->name, copy);
    if (!read_steadily(k, t, t->has_copy ? copy : t->name, &content))
        return err_set(reterr, ERR_IO, "cannot read the table %s", t->name);

    struct nft_batch b = {.table = t->name,
                          .family = t->protocol == NFPROTO_IPV6 ? IP_V6 : IP_V4,
                          .inet = t->protocol == NFPROTO_INET,
                          .bridge = t->protocol == NFPROTO_BRIDGE,
                          .keeper = k};
    nft_replace_guard_table(&b, "kept from an earlier netproxy until the API responds");
    for (struct slice rest = buf_slice(&content); (m = next_message(&rest)) != NULL;)
        append_renamed(m, t->name, &b.messages);

    const int rv = nft_keeper_put(&b, reterr);
    if (rv != 0) /* another program owns it; retries would hold up the repair of other tables */
        buf_release(&t->whole);
    return rv;
}

static void note_copy(const struct nlmsghdr *m, void *arg)
{
    struct nft_keeper *k = arg;
    const struct nfgenmsg *general = mnl_nlmsg_get_payload(m);
    if (nft_copy_owner(m) != nft_socket_port(&k->socket))
        return;

    const struct slice rest = slice_trim(slice_from(nft_message_text(m, NFTA_TABLE_NAME), strlen(LOCKED_PREFIX)));
    SCOPED_TEXT char *name = mem_printf(PREFIX "%.*s", SLICE_ARGS(rest));
    table_named(k, general->nfgen_family, slice_str(name))->has_copy = true;
}

static void note_guard(const struct nlmsghdr *m, void *arg)
{
    if (slice_has_prefix(nft_message_text(m, NFTA_TABLE_NAME), SLICE(PREFIX)) &&
        slice_has_prefix(nft_message_comment(m), SLICE(NFT_GUARD_MARK)))
        (void)table_of(arg, m); /* that records it */
}

int nft_keeper_adopt(struct nft_keeper *k, int socket, struct err *reterr)
{
    int error = nft_socket_share(&k->socket, socket);
    if (error == 0)
        error = nft_socket_tables(&k->socket, note_copy, k);
    if (error == 0 && k->count == 0)
        error = nft_socket_tables(&k->socket, note_guard, k);

    int rv = error == 0 ? 0 : err_set_errno(reterr, error, "list the tables of nftables");
    for (size_t i = 0; i < k->count; i++)
        if (adopt(k, &k->tables[i], reterr) != 0)
            rv = ERR_IO;
    return rv;
}

/* --- life cycle --- */

struct nft_keeper *nft_keeper_new(void) { return nft_keeper_ref(NEW(struct nft_keeper)); }

struct nft_keeper *nft_keeper_ref(struct nft_keeper *k)
{
    k->references++;
    return k;
}

void nft_keeper_unref(struct nft_keeper *k)
{
    if (k == NULL || --k->references > 0)
        return;

    for (size_t i = 0; i < k->count; i++) {
        nft_ledger_release(&k->tables[i].ledger);
        buf_release(&k->tables[i].whole);
    }
    nft_socket_release(&k->socket);
    mem_free(k->tables);
    mem_free(k);
}
