/* Wires the parts: peers feed the driver, the driver feeds the state machine, whose results and events reach the front. */
#include "common/base.h"

#include "raftstore/raftstore.h"

#include "common/closing.h"
#include "common/process/health.h"
#include "common/mem.h"
#include "common/metrics.h"
#include "common/crypto/tls.h"
#include "common/hex.h"
#include "raftstore/api/store_errors.h"
#include "raftstore/etcd/front.h"
#include "raftstore/begin.h"
#include "raftstore/consensus/peer.h"
#include "raftstore/founding.h"
#include "raftstore/introduce.h"
#include "raftstore/server/http_keys.h"
#include "raftstore/state/witness.h"

/*   joining ──added by a leader──▶ running ──raftstore_close──▶ closing
 *      ▲                             ▲
 *      └── folder empty or damaged ──┴── folder good ── raftstore_new
 *
 *   running ──its log must not be used──▶ retiring ──parts closed, new identity saved──▶ joining, or the process exits */
struct raftstore {
    struct env *env;
    struct raftstore_options options;
    struct identity identity;    /* who this member is */
    struct configuration others; /* that it was told of when it joined; its own log says more as soon as it has one */
    struct rejoin *rejoin;       /* while it joins */
    struct file_save save;       /* of the members, for the day when the log can no longer be read */
    bool saving, save_again;
    struct founding founding;
    struct err retiring;         /* why; code 0: it is not. ERR_CONFLICT: the process then exits */
    struct deferred retire_turn;
    bool parts_closing;
    struct apply *apply;         /* of a witness: empty, for the server, which answers about the member */
    struct witness witness;
    struct peer *peer;
    struct driver *driver;
    struct server *server;
    struct etcd_front *etcd;
    struct introduction introduction;
    struct http_keys_options keys;
    struct metrics *metrics;
    uint64_t last_leader, leader_changes;
    struct closing close;
};

/* --- options --- */

static bool parse_id(struct slice text, uint64_t *ret)
{
    uint8_t bytes[8];
    if (!hex_parse(text, bytes, sizeof bytes))
        return false;
    *ret = be64_at(bytes);
    return *ret != 0;
}

int raftstore_parse_ids(struct raftstore_options *o, const char *member_id, const char *cluster_id, struct err *reterr)
{
    if (member_id != NULL && !parse_id(slice_str(member_id), &o->member_id))
        return err_set(reterr, ERR_BAD_REQUEST, "--member-id must be 16 hexadecimal digits, not all zero");
    if (cluster_id == NULL || !hex_parse(slice_str(cluster_id), o->cluster_id, STORE_ID_BYTES))
        return err_set(reterr, ERR_BAD_REQUEST, "--cluster-id must be 32 hexadecimal digits");
    return 0;
}

static struct member *find_member(struct raftstore_options *o, uint64_t id)
{
    for (size_t i = 0; i < o->members.count; i++)
        if (o->members.members[i].id == id)
            return &o->members.members[i];
    return NULL;
}

/* One "HEX16=HOST:PORT"; members are made by --members and only looked up by --clients. */
static int parse_member(struct raftstore_options *o, struct slice item, const char *flag, bool make, struct err *reterr)
{
    struct slice address = item, id_text = slice_cut(&address, '=');
    char text[MEMBER_TEXT_MAX];
    uint64_t id;
    if (!parse_id(id_text, &id) || slice_find(address, ':') == address.size || !member_text(text, address))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: \"%.*s\" is not HEX16=HOST:PORT", flag, SLICE_ARGS(item));
    struct member *m = find_member(o, id);
    if (make && (m != NULL || o->members.count == CONSENSUS_MEMBERS_MAX))
        return err_set(reterr, ERR_BAD_REQUEST, m != NULL ? "%s: member %.*s appears twice" : "%s: too many members at %.*s",
                       flag, SLICE_ARGS(id_text));
    if (make)
        m = &o->members.members[o->members.count++];
    if (m == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s: member %.*s is not in --members", flag, SLICE_ARGS(id_text));
    m->id = id;
    m->voter = true;
    memcpy(make ? m->peer_address : m->client_address, text, sizeof text);
    return 0;
}

static int parse_list(struct raftstore_options *o, const char *text, const char *flag, bool make, struct err *reterr)
{
    struct slice rest = slice_str(text == NULL ? "" : text);
    int status = rest.size > 0 ? 0 : err_set(reterr, ERR_BAD_REQUEST, "%s is required: HEX16=HOST:PORT,…", flag);
    while (status == 0 && rest.size > 0)
        status = parse_member(o, slice_cut(&rest, ','), flag, make, reterr);
    return status;
}

static int parse_join(struct raftstore_options *o, const char *text, struct err *reterr)
{
    struct slice rest = slice_str(text);
    while (rest.size > 0) {
        struct slice item = slice_cut(&rest, ',');
        if (o->join_count == REJOIN_ENDPOINTS_MAX || slice_find(item, ':') == item.size || !member_text(o->join[o->join_count++], item))
            return err_set(reterr, ERR_BAD_REQUEST, "--join: \"%.*s\" is not HOST:PORT, or there are too many addresses", SLICE_ARGS(item));
    }
    return o->join_count > 0 ? 0 : err_set(reterr, ERR_BAD_REQUEST, "--join requires client addresses of members: HOST:PORT,…");
}

int raftstore_parse_members(struct raftstore_options *o, const char *members, const char *clients, const char *join,
                            struct err *reterr)
{
    int status = join == NULL ? 0 : parse_join(o, join, reterr);
    if (status != 0 || (join != NULL && members == NULL && clients == NULL))
        return status;
    status = parse_list(o, members, "--members", true, reterr);
    if (status == 0)
        status = parse_list(o, clients, "--clients", false, reterr);
    if (status == 0 && o->member_id == 0)
        status = err_set(reterr, ERR_BAD_REQUEST, "--member-id is required: 16 hexadecimal digits");
    if (status == 0 && find_member(o, o->member_id) == NULL)
        status = err_set(reterr, ERR_BAD_REQUEST, "--members does not contain this member's ID %016llx",
                         (unsigned long long)o->member_id);
    return status;
}

/* --- wires --- */

static void close_next(struct raftstore *r);

static bool is_stopping(const struct raftstore *r) { return r->close.begun || r->retiring.code != 0; }

/* Gives up this member's ID and keeps its files. The caller is one of the parts that this closes. */
static void retire(struct raftstore *r, const struct err *why)
{
    r->retiring = *why;
    loop_defer(&r->env->loop, &r->retire_turn);
}

static uint32_t mark_of(void *arg, uint64_t member) { return roster_mark_of(&((struct raftstore *)arg)->founding.roster, member); }

static bool on_expected(void *arg, uint64_t member, uint32_t own_mark)
{
    struct raftstore *r = arg;
    struct driver_status s;
    if (is_stopping(r))
        return false;
    driver_status(r->driver, &s);
    if (!roster_proves_loss(&r->founding.roster, own_mark, s.last_index > 0))
        return true;
    if (founding_is_stranger(&r->founding, member, r->driver)) {
        log_warn(r->env->log, "refused a member of an earlier cluster with the same ID", "member=%016llx", (unsigned long long)member);
        return false;
    }

    const struct err why = {ERR_IDENTITY, "this member has run before, and its log is gone: it must rejoin under a new ID"};
    log_error(r->env->log, why.message, "member=%016llx known_to=%016llx", (unsigned long long)s.member_id, (unsigned long long)member);
    retire(r, &why);
    return false;
}

static bool on_mark(void *arg, uint64_t member, uint32_t mark)
{
    struct raftstore *r = arg;
    founding_see(&r->founding, member, mark, r->driver);
    return !roster_contradicts(&r->founding.roster, member, mark);
}

static void roster_saved(struct founding *f, int status, const struct err *why)
{
    struct raftstore *r = container_of(f, struct raftstore, founding);
    if (is_stopping(r))
        close_next(r);
    else if (status != 0 && founding_is_durable(f)) /* on a full disk, the log can still have space */
        founding_save_later(f, why);
    else if (status != 0)
        r->options.failed(r->options.arg, why);
    else if (r->peer != NULL)
        peer_dial(r->peer);
}

static void on_message(void *arg, uint64_t from, struct slice message)
{
    struct raftstore *r = arg;
    struct err why;
    if (r->driver == NULL || is_stopping(r) || !founding_remembers(&r->founding, from))
        return; /* the sender repeats what matters */
    if (r->server != NULL)
        server_heard_peer(r->server);
    if (driver_receive(r->driver, from, message, &why) != 0)
        log_warn(r->env->log, "refused a member's message", "member=%016llx why=\"%s\"", (unsigned long long)from, why.message);
}

static void on_started(void *arg, uint64_t member)
{
    struct raftstore *r = arg;
    if (r->driver != NULL && !is_stopping(r))
        driver_peer_started(r->driver, member);
}

static void on_lost(void *arg, uint64_t member)
{
    struct raftstore *r = arg;
    if (r->driver != NULL && !is_stopping(r))
        driver_peer_lost(r->driver, member);
    if (r->server != NULL && !is_stopping(r))
        server_peer_lost(r->server, member);
}

static void on_sending(void *arg, uint64_t member)
{
    struct raftstore *r = arg;
    if (r->driver != NULL && !is_stopping(r))
        driver_peer_sending(r->driver, member);
}

static uint64_t round_trip_ms(void *arg, uint64_t member)
{
    const struct raftstore *r = arg;
    return r->driver == NULL ? 0 : driver_round_trip_ms(r->driver, member);
}

static void on_events(void *arg, int64_t revision, const struct kv_event *events, size_t n)
{
    struct raftstore *r = arg;
    if (r->server != NULL)
        server_events(r->server, revision, events, n);
}

static void on_result(void *arg, const struct store_command *c, struct slice result)
{
    struct raftstore *r = arg;
    if (r->server != NULL)
        server_result(r->server, c, result);
}

static void on_entry(void *arg, uint64_t index)
{
    struct raftstore *r = arg;
    if (r->server != NULL)
        server_entry(r->server, index);
}

static void on_restored(void *arg)
{
    struct raftstore *r = arg;
    if (r->server != NULL)
        server_restored(r->server);
}

static void on_passed(void *arg, uint64_t from, struct slice bytes)
{
    struct raftstore *r = arg;
    if (r->server != NULL)
        server_passed(r->server, from, bytes);
}

static void on_changed(void *arg)
{
    struct raftstore *r = arg;
    struct driver_status s;
    if (r->driver == NULL || is_stopping(r))
        return;
    driver_status(r->driver, &s);
    log_info(r->env->log, s.role == ROLE_LEADER ? "became leader" : s.role == ROLE_CANDIDATE ? "became candidate" : "became follower",
             "term=%llu leader=%016llx", (unsigned long long)s.term, (unsigned long long)s.leader);
    if (s.leader != 0 && s.leader != r->last_leader) {
        r->last_leader = s.leader;
        r->leader_changes++;
    }
    if (r->server != NULL)
        server_changed(r->server);
}

static void on_state_damaged(void *arg, const struct err *why)
{
    struct raftstore *r = arg;
    if (r->server != NULL)
        server_quarantine(r->server, why->message);
}

static void on_failed(void *arg, const struct err *why)
{
    struct raftstore *r = arg;
    if (why->code == ERR_CONFLICT) /* after a plain restart, the leader would overwrite the only copy */
        retire(r, why);
    else
        r->options.failed(r->options.arg, why);
}

static void save_members(struct raftstore *r);

static void members_saved(struct file_save *s, int status, const struct err *why)
{
    struct raftstore *r = container_of(s, struct raftstore, save);
    r->saving = false;
    if (status != 0 && status != ERR_CANCELED) /* it is a hint for a bad day; the command line is another */
        log_warn(r->env->log, "cannot save the list of members", "why=\"%s\"", why->message);
    if (is_stopping(r))
        close_next(r);
    else if (r->save_again)
        save_members(r);
}

/* The newest configuration, because after a restart the committed one is old or empty until a leader is heard. */
static void save_members(struct raftstore *r)
{
    const struct configuration *newest = driver_newest(r->driver, NULL);
    r->save_again = r->saving;
    if (r->saving || newest->count == 0)
        return;
    r->saving = true;
    r->save.done = members_saved;
    identity_members_save(&r->save, &r->env->disk, newest);
}

static void on_removed(void *arg)
{
    struct raftstore *r = arg;
    struct err why;
    err_set(&why, ERR_IDENTITY, "this member (%016llx) was removed from the cluster; to add this machine again, start it with an empty data directory and --join", (unsigned long long)r->identity.member_id);
    log_error(r->env->log, "removed from the cluster", "member=%016llx", (unsigned long long)r->identity.member_id);
    r->options.failed(r->options.arg, &why);
}

/* The members that peers must know: those of both configurations, and while there is none those who added us. */
static size_t peers_of(struct raftstore *r, struct peer_member out[2 * CONSENSUS_MEMBERS_MAX], uint64_t *ret_index, uint64_t *ret_committed)
{
    const struct configuration *all[] = {driver_newest(r->driver, ret_index), driver_certain(r->driver, ret_committed)};
    size_t n = 0;
    if (all[0]->count == 0)
        all[0] = &r->others;
    for (size_t k = 0; k < ARRAY_LEN(all); k++)
        for (size_t i = 0; i < all[k]->count; i++)
            if (k == 0 || configuration_member(all[0], all[k]->members[i].id) == NULL)
                out[n++] = (struct peer_member){all[k]->members[i].id, all[k]->members[i].peer_address};
    return n;
}

static void on_configured(void *arg)
{
    struct raftstore *r = arg;
    struct peer_member members[2 * CONSENSUS_MEMBERS_MAX];
    uint64_t index, committed;
    if (r->driver == NULL || is_stopping(r))
        return;
    size_t n = peers_of(r, members, &index, &committed);
    if (r->peer != NULL)
        peer_configure(r->peer, members, n, index, committed);
    save_members(r);
}

static void on_refused(void *arg, uint64_t member, uint64_t committed_index)
{
    struct raftstore *r = arg;
    if (r->driver == NULL || is_stopping(r))
        return;
    log_warn(r->env->log, "a member refused this member's connection", "member=%016llx why=\"%s\"", (unsigned long long)member,
             "it is not a member of this cluster's committed configuration");
    driver_peer_refused(r->driver, committed_index);
}

static const struct configuration *get_configuration(void *impl, bool newest)
{
    struct raftstore *r = impl;
    return newest ? driver_newest(r->driver, NULL) : driver_configuration(r->driver, NULL);
}

static void propose_configuration(void *impl, struct proposal *p, const struct configuration *c)
{
    driver_propose_configuration(((struct raftstore *)impl)->driver, p, c);
}

static bool outpaced(void *impl, uint64_t member) { return driver_outpaced(((struct raftstore *)impl)->driver, member); }
static bool in_sync(void *impl, uint64_t member) { return driver_in_sync(((struct raftstore *)impl)->driver, member); }
static bool can_lose(void *impl, uint64_t member) { return driver_can_lose(((struct raftstore *)impl)->driver, member); }
static bool live(void *impl, uint64_t member) { return driver_live(((struct raftstore *)impl)->driver, member); }
static bool was_removed(void *impl, uint64_t member) { return driver_was_removed(((struct raftstore *)impl)->driver, member); }
static bool settled(void *impl) { return driver_settled(((struct raftstore *)impl)->driver); }
static bool transferring(void *impl) { return driver_transferring(((struct raftstore *)impl)->driver); }
static int transfer(void *impl, uint64_t to, struct err *reterr) { return driver_transfer(((struct raftstore *)impl)->driver, to, reterr); }
static bool pass(void *impl, uint64_t to, struct slice bytes, bool bulk) { return driver_pass(((struct raftstore *)impl)->driver, to, bytes, bulk); }
static unsigned peer_reads(void *impl, uint64_t member)
{
    const struct raftstore *r = impl;
    return r->peer == NULL ? 0 : peer_formats(r->peer, member);
}

static bool peer_segments(void *impl, uint64_t member, struct net_segments *ret)
{
    const struct raftstore *r = impl;
    return r->peer != NULL && peer_transport(r->peer).ops->segments(r->peer, member, ret);
}

static unsigned formats(void *impl, uint64_t member)
{
    const struct raftstore *r = impl;
    return member == 0 ? driver_formats(r->driver) : peer_reads(impl, member);
}
static unsigned formats_logged(void *impl) { return driver_formats_logged(((struct raftstore *)impl)->driver); }
static void distrust(void *impl) { driver_distrust(((struct raftstore *)impl)->driver); }
static void reclaim(void *impl, bool is_short, uint64_t spare_bytes)
{
    driver_reclaim(((struct raftstore *)impl)->driver, is_short, spare_bytes);
}
static void propose(void *impl, struct proposal *p) { driver_propose(((struct raftstore *)impl)->driver, p); }
static void read_round(void *impl, struct read_index *r) { driver_read_index(((struct raftstore *)impl)->driver, r); }
static void get_status(void *impl, struct driver_status *ret) { driver_status(((struct raftstore *)impl)->driver, ret); }

static bool http_quarantined(void *arg)
{
    const struct raftstore *r = arg;
    return r->server != NULL && server_quarantined(r->server);
}

static struct mvcc *http_store(void *arg) { return apply_mvcc(((struct raftstore *)arg)->apply); }
static void http_round(void *arg, struct read_index *round) { driver_read_index(((struct raftstore *)arg)->driver, round); }

/* --- life --- */

/* The driver speaks through this, for it is opened first: whether the log can be read decides who this member is. */
static void peer_send(void *impl, uint64_t to, struct slice message, bool bulk)
{
    struct raftstore *r = impl;
    struct transport t = r->peer == NULL ? (struct transport){0} : peer_transport(r->peer);
    if (t.ops != NULL)
        t.ops->send(t.impl, to, message, bulk);
}

static size_t peer_window(void *impl, uint64_t to, bool bulk)
{
    struct raftstore *r = impl;
    struct transport t = r->peer == NULL ? (struct transport){0} : peer_transport(r->peer);
    return t.ops == NULL ? 0 : t.ops->window(t.impl, to, bulk);
}

static const char *advertised_peer(const struct raftstore *r)
{
    return r->options.advertised_peer != NULL ? r->options.advertised_peer : r->options.peer_address;
}

static const char *advertised_client(const struct raftstore *r)
{
    return r->options.advertised_client != NULL ? r->options.advertised_client : r->options.client_address;
}

static int start_peer(struct raftstore *r, struct err *reterr)
{
    struct peer_member members[2 * CONSENSUS_MEMBERS_MAX];
    struct peer_options o = {.member_id = r->identity.member_id, .listen_address = r->options.peer_address, .members = members,
                             .advertised_address = advertised_peer(r), .certificate_name = r->options.peer_name,
                             .tls = r->options.peer_tls, .formats = FORMATS_READ, .on_started = on_started, .on_lost = on_lost, .on_refused = on_refused,
                             .mark = r->founding.roster.mark, .waits = !founding_is_durable(&r->founding), .put_padding = server_put_padding,
                             .mark_of = mark_of, .on_expected = on_expected, .on_mark = on_mark, .on_sending = on_sending, .round_trip_ms = round_trip_ms};
    memcpy(o.cluster_id, r->options.cluster_id, sizeof o.cluster_id);
    o.member_count = peers_of(r, members, &o.configuration_index, &o.committed_index);
    return peer_new(r->env, &o, on_message, r, &r->peer, reterr);
}

static int start_driver(struct raftstore *r, bool founder, struct err *reterr)
{
    static const struct transport_ops ops = {peer_send, peer_window, peer_reads, peer_segments};
    struct driver_options o = {.member_id = r->identity.member_id, .joined_term = r->identity.joined_term, .segment_bytes = r->options.segment_bytes,
                               .snapshot_log_bytes = r->options.snapshot_log_bytes,
                               .trailing_bytes = r->options.snapshot_log_bytes / 4, .witness = r->options.witness, .failed = on_failed,
                               .changed = on_changed, .configured = on_configured, .removed = on_removed, .passed = on_passed, .arg = r,
                               .state_damaged = on_state_damaged,
                               .sync_seconds = metrics_histogram(r->metrics, "etcd_disk_wal_fsync_duration_seconds",
                                                                 "Time until a batch of the log is synced to disk.")};
    memcpy(o.cluster_id, r->options.cluster_id, sizeof o.cluster_id);
    const struct configuration flags = founder ? r->options.members : (struct configuration){0};
    int status = founding_load(&r->founding, &flags, &o, reterr);
    if (status != 0)
        return status;

    r->apply = apply_new(&(struct apply_options){
        .on_events = on_events, .on_result = on_result, .on_entry = on_entry, .on_restored = on_restored, .arg = r,
        .overflow = r->options.overflow});
    struct machine machine = apply_machine(r->apply);
    if (r->options.witness)
        machine = witness_machine(&r->witness, machine.ops);
    status = driver_new(r->env, &o, machine, (struct transport){&ops, r}, &r->driver, reterr);
    if (status != 0) {
        apply_free(r->apply);
        r->apply = NULL;
        return status;
    }
    founding_begin(&r->founding, &flags, r->driver);
    return 0;
}

static int start_server(struct raftstore *r, struct err *reterr)
{
    struct server_options o = {.member_id = r->identity.member_id, .address = r->options.client_address, .tls = r->options.tls,
                               .apply = r->apply, .witness = r->options.witness, .roles = r->options.roles, .space_floor_bytes = r->options.space_floor_bytes,
                               .quota_bytes = r->options.quota_bytes, .compact_age_ms = r->options.compact_age_ms,
                               .memory_bytes = r->options.memory_bytes, .awaits_archiver = r->options.awaits_archiver, .trim_heap = r->options.trim_heap,
                               .compact_revisions = r->options.compact_revisions, .compact_bytes = r->options.compact_bytes,
                               .consensus = {.propose = propose, .read_index = read_round, .status = get_status,
                                             .configuration = get_configuration, .propose_configuration = propose_configuration,
                                             .in_sync = in_sync, .outpaced = outpaced, .can_lose = can_lose, .live = live, .settled = settled, .transfer = transfer,
                                             .transferring = transferring, .was_removed = was_removed, .pass = pass, .formats = formats, .formats_logged = formats_logged,
                                             .distrust = distrust, .reclaim = reclaim, .impl = r}};
    memcpy(o.cluster_id, r->options.cluster_id, sizeof o.cluster_id);
    if (r->etcd == NULL)
        r->etcd = etcd_front_new(r->env, r->options.tls != NULL, r->options.plain_etcd_clients, &r->options.client_http);
    o.guests = etcd_front_guests(r->etcd);
    int status = server_new(r->env, &o, &r->server, reterr);
    if (status == 0)
        etcd_front_serve(r->etcd, r->server);
    return status;
}

/* Behind an open log. */
static int start_front(struct raftstore *r, struct err *reterr)
{
    int status = start_peer(r, reterr);
    if (status == 0)
        status = start_server(r, reterr);
    if (status != 0)
        return status;
    on_configured(r); /* what the driver said before there were peers */
    struct member self = {.id = r->identity.member_id};
    if (r->options.name != NULL && member_text(self.name, slice_str(r->options.name)))
        introduction_begin(&r->introduction, r->env, r->server, &self);
    return 0;
}

/* --- joining --- */

static struct begin_options begin_options(struct raftstore *r)
{
    struct begin_options o = {.member_id = r->options.member_id, .members = &r->options.members, .join = r->options.join,
                              .join_count = r->options.join_count, .existing = r->options.existing, .witness = r->options.witness, .client_address = advertised_client(r)};
    memcpy(o.cluster_id, r->options.cluster_id, sizeof o.cluster_id);
    return o;
}

static void joined(void *arg, int status, const struct identity *identity, const struct configuration *members, const struct err *why)
{
    struct raftstore *r = arg;
    struct err err = {0};
    r->rejoin = NULL;
    if (status == 0) {
        r->identity = *identity;
        r->others = *members;
        status = start_driver(r, false, &err);
        why = &err;
    }
    if (status == 0)
        status = start_front(r, &err);
    if (status != 0)
        r->options.failed(r->options.arg, why);
}

static int join(struct raftstore *r, struct err *reterr)
{
    struct rejoin_options o = {.identity = r->identity, .automatic = !r->options.learner, .name = r->options.name,
                               .peer_address = advertised_peer(r), .client_address = advertised_client(r),
                               .tls = r->options.tls, .done = joined, .arg = r};
    struct begin_options begin = begin_options(r);
    begin_endpoints(&r->env->disk, &begin, &r->identity, &o);
    if (o.endpoint_count == 0)
        return err_set(reterr, ERR_IDENTITY, "no other member is known: specify their addresses with --join");
    log_info(r->env->log, "joining the cluster as a new member", "member=%016llx replaces=%016llx",
             (unsigned long long)r->identity.member_id, (unsigned long long)r->identity.replaces);
    r->rejoin = rejoin_new(r->env, &o);
    return 0;
}

/* With nobody to get everything from, a person must decide. */
static int rejoin_damaged(struct raftstore *r, struct err *reterr)
{
    struct err why = *reterr;
    uint64_t was = r->identity.member_id;
    int status = begin_damaged(&r->identity, &r->env->random, &why, reterr);
    if (status != 0)
        return status;
    log_error(r->env->log, "the log is damaged: setting it aside and rejoining the cluster", "member=%016llx why=\"%s\"",
              (unsigned long long)was, why.message);
    if (join(r, reterr) != 0)
        return err_set(reterr, why.code, "%s; no other member is known to recover from: restore a snapshot", why.message);
    return 0;
}

static int begin(struct raftstore *r, struct err *reterr)
{
    struct begin_options o = begin_options(r);
    enum begin_how how;
    int status = consensus_check_library(reterr);
    if (status == 0)
        status = begin_look(&r->env->disk, &o, &r->env->random, &r->identity, &how, reterr);
    if (status != 0)
        return status;
    if (how == BEGIN_JOIN)
        return join(r, reterr);
    status = start_driver(r, how == BEGIN_FOUND, reterr);
    if (status == ERR_CORRUPT)
        return rejoin_damaged(r, reterr);
    return status != 0 ? status : start_front(r, reterr);
}

/* --- retiring --- */

static void close_parts(struct raftstore *r);

static void retire_turn(struct deferred *d) { close_parts(container_of(d, struct raftstore, retire_turn)); }

static void retired(struct file_save *s, int status, const struct err *why)
{
    struct raftstore *r = container_of(s, struct raftstore, save);
    const struct err cause = r->retiring;
    struct err err;
    r->saving = false;
    r->retiring = (struct err){0};
    if (r->close.begun) {
        close_next(r);
        return;
    }

    r->parts_closing = false;
    if (status != 0)
        err_set(&err, status, "%s; copy the data directory before the next start: %s", cause.message, why->message);
    else if (cause.code == ERR_CONFLICT)
        err_set(&err, cause.code, "%s; the other members have lost acknowledged writes. The next start keeps this log as " DAMAGED_PREFIX "%u-* and rejoins",
                cause.message, r->identity.damaged);
    else if (join(r, &err) == 0)
        return;
    r->options.failed(r->options.arg, &err);
}

static void save_retirement(struct raftstore *r)
{
    begin_set_aside(&r->identity, &r->env->random);
    r->saving = true;
    r->save.done = retired;
    identity_save(&r->save, &r->env->disk, &r->identity);
}

int raftstore_new(struct env *env, const struct raftstore_options *o, struct raftstore **ret, struct err *reterr)
{
    struct raftstore *r = *ret = NEW(struct raftstore);
    r->env = env;
    r->metrics = metrics_new();
    founding_init(&r->founding, env, roster_saved);
    deferred_init(&r->retire_turn, retire_turn);
    r->keys = (struct http_keys_options){http_store, http_round, r, http_quarantined};
    r->options = *o;
    r->options.tls = o->tls == NULL ? NULL : tls_ref(o->tls);
    r->options.peer_tls = o->peer_tls != NULL ? tls_ref(o->peer_tls) : o->tls == NULL ? NULL : tls_ref(o->tls);
    return begin(r, reterr);
}

/* Front and driver first, because the front waits for what the driver owes it; then peers; then memory. */
static void peer_is_closed(void *arg)
{
    struct raftstore *r = arg;
    r->peer = NULL;
    close_next(r);
}

static void driver_is_closed(void *arg)
{
    struct raftstore *r = arg;
    r->driver = NULL;
    close_next(r);
}

static void rejoin_is_closed(void *arg)
{
    struct raftstore *r = arg;
    r->rejoin = NULL;
    close_next(r);
}

static void server_is_closed(void *arg)
{
    struct raftstore *r = arg;
    r->server = NULL;
    close_next(r);
}

static void close_next(struct raftstore *r)
{
    if (r->driver != NULL || r->server != NULL || r->rejoin != NULL || r->saving || r->founding.saving)
        return;
    if (r->peer != NULL) {
        peer_close(r->peer, peer_is_closed, r);
        return;
    }
    apply_free(r->apply);
    r->apply = NULL;
    if (r->retiring.code != 0) {
        save_retirement(r);
        return;
    }
    etcd_front_free(r->etcd);
    tls_unref(r->options.tls);
    tls_unref(r->options.peer_tls);
    metrics_free(r->metrics);
    closing_free(r->close, r);
}

void raftstore_close(struct raftstore *r, void (*closed)(void *arg), void *arg)
{
    ASSERT(!r->close.begun);
    closing_begin(&r->close, closed, arg);
    loop_undefer(&r->env->loop, &r->retire_turn);
    if (!r->parts_closing)
        close_parts(r);
}

static void close_parts(struct raftstore *r)
{
    r->parts_closing = true;
    introduction_end(&r->introduction);
    founding_stop(&r->founding);
    if (r->server != NULL)
        server_close(r->server, server_is_closed, r);
    if (r->driver != NULL)
        driver_close(r->driver, driver_is_closed, r);
    if (r->rejoin != NULL)
        rejoin_close(r->rejoin, rejoin_is_closed, r);
    if (r->driver == NULL && r->server == NULL && r->rejoin == NULL)
        close_next(r);
}

/* --- http --- */

static const char *role_name(enum role role)
{
    return role == ROLE_LEADER ? "leader" : role == ROLE_CANDIDATE ? "candidate" : "follower";
}

/* As etcd names them: "To" and "From" are members. */
static void put_peers(struct raftstore *r, struct buf *out)
{
    const struct configuration *c = driver_newest(r->driver, NULL);
    for (int received = 0; received < 2; received++) {
        const char *name = received ? "etcd_network_peer_received_bytes_total" : "etcd_network_peer_sent_bytes_total";
        buf_printf(out, "# TYPE %s counter\n", name);
        for (size_t i = 0; i < c->count; i++) {
            uint64_t bytes[2];
            peer_traffic(r->peer, c->members[i].id, &bytes[0], &bytes[1]);
            if (c->members[i].id != r->identity.member_id)
                buf_printf(out, "%s{%s=\"%016llx\"} %llu\n", name, received ? "From" : "To", (unsigned long long)c->members[i].id,
                           (unsigned long long)bytes[received]);
        }
    }
    buf_append_str(out, "# TYPE etcd_network_peer_sent_failures_total counter\n");
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].id != r->identity.member_id)
            buf_printf(out, "etcd_network_peer_sent_failures_total{To=\"%016llx\"} %llu\n", (unsigned long long)c->members[i].id,
                       (unsigned long long)peer_failures(r->peer, c->members[i].id));
    buf_append_str(out, "# TYPE raftstore_peer_round_trip_milliseconds gauge\n");
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].id != r->identity.member_id)
            buf_printf(out, "raftstore_peer_round_trip_milliseconds{To=\"%016llx\"} %llu\n", (unsigned long long)c->members[i].id,
                       (unsigned long long)driver_round_trip_ms(r->driver, c->members[i].id));
}

static void put_metrics(struct raftstore *r, const struct driver_status *d, struct buf *out)
{
    struct server_metrics m;
    struct mvcc *store = apply_mvcc(r->apply);
    server_metrics(r->server, &m);
    const struct loop_turns turns = r->env->loop.turns == NULL ? (struct loop_turns){0} : *r->env->loop.turns;
    const struct {
        const char *name, *type;
        uint64_t value;
    } rows[] = {
        {"raftstore_is_leader", "gauge", d->role == ROLE_LEADER},
        {"raftstore_has_leader", "gauge", d->leader != 0},
        {"raftstore_term", "gauge", d->term},
        {"raftstore_commit_index", "gauge", d->commit_index},
        {"raftstore_applied_index", "gauge", d->applied_index},
        {"raftstore_log_bytes", "gauge", d->log_bytes},
        {"raftstore_revision", "gauge", (uint64_t)mvcc_revision(store)},
        {"raftstore_compact_revision", "gauge", (uint64_t)mvcc_compact_revision(store)},
        {"raftstore_state_bytes", "gauge", mvcc_bytes(store)},
        {"raftstore_memory_budget_bytes", "gauge", m.memory_budget_bytes},
        {"raftstore_memory_data_bytes", "gauge", m.data_bytes},
        {"raftstore_memory_history_bytes", "gauge", mvcc_history_bytes(store, MVCC_HELD, 0)},
        {"raftstore_memory_overflow_bytes", "gauge", mvcc_overflow_bytes(store)},
        {"raftstore_memory_delays_total", "counter", m.delayed_total},
        {"raftstore_connections", "gauge", m.connections},
        {"raftstore_watches", "gauge", m.watches},
        {"raftstore_writes_waiting", "gauge", m.writes_waiting},
        {"raftstore_requests_total", "counter", m.requests_total},
        {"raftstore_entries_proposed_total", "counter", m.entries_proposed},
        {"raftstore_watch_events_total", "counter", m.events_sent},
        {"raftstore_slow_clients_closed_total", "counter", m.slow_closed},
        {"raftstore_disk_low", "gauge", m.space_low},
        {"raftstore_disk_sync_milliseconds", "gauge", driver_sync_ms(r->driver)},
        {"raftstore_no_space_refusals_total", "counter", m.no_space_total},
        {"raftstore_hash_mismatches_total", "counter", m.hash_mismatches_total},
        {"raftstore_scrubs_total", "counter", m.scrubs},
        {"raftstore_scrub_failures_total", "counter", m.scrub_failures},
        {"raftstore_quarantined", "gauge", m.quarantined},
        {"raftstore_formats", "gauge", m.formats},
        {"raftstore_formats_read", "gauge", FORMATS_READ},
        {"raftstore_formats_logged", "gauge", driver_formats_logged(r->driver)},
        {"raftstore_witness", "gauge", d->witness},
        {"raftstore_witness_log_needed", "gauge", d->lacking != 0},
        {"raftstore_member_needed", "gauge", d->needed != 0},
        {"etcd_server_has_leader", "gauge", d->leader != 0},
        {"etcd_server_is_leader", "gauge", d->role == ROLE_LEADER},
        {"etcd_server_leader_changes_seen_total", "counter", r->leader_changes},
        {"etcd_server_proposals_committed_total", "gauge", d->commit_index},
        {"etcd_server_proposals_applied_total", "gauge", d->applied_index},
        {"etcd_server_proposals_pending", "gauge", m.writes_waiting},
        {"etcd_mvcc_db_total_size_in_bytes", "gauge", mvcc_bytes(store)},
        {"etcd_mvcc_db_total_size_in_use_in_bytes", "gauge", mvcc_bytes(store)},
        {"etcd_debugging_mvcc_watcher_total", "gauge", m.watches},
        {"raftstore_loop_longest_turn_milliseconds", "gauge", turns.longest_ms},
        {"raftstore_loop_longest_turn_cpu_milliseconds", "gauge", turns.longest_cpu_ms},
        {"raftstore_loop_long_turns_total", "counter", turns.long_count},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        buf_printf(out, "# TYPE %s %s\n%s %llu\n", rows[i].name, rows[i].type, rows[i].name, (unsigned long long)rows[i].value);
    metrics_print(r->metrics, out);
    put_peers(r, out);
    etcd_limits_print(etcd_front_limits(r->etcd), out);
}

static void put_state(struct raftstore *r, const struct driver_status *d, struct buf *out)
{
    buf_printf(out, "member %016llx role %s leader %016llx term %llu commit %llu applied %llu last %llu first %llu snapshot %llu client %s\n",
               (unsigned long long)d->member_id, role_name(d->role), (unsigned long long)d->leader, (unsigned long long)d->term,
               (unsigned long long)d->commit_index, (unsigned long long)d->applied_index, (unsigned long long)d->last_index,
               (unsigned long long)d->first_index, (unsigned long long)d->snapshot_index, advertised_client(r));
    const struct configuration *c = driver_newest(r->driver, NULL);
    for (size_t i = 0; i < c->count; i++)
        buf_printf(out, "peer %016llx %s %s connected %d\n", (unsigned long long)c->members[i].id, c->members[i].peer_address,
                   c->members[i].witness ? "witness" : c->members[i].voter ? "voter" : "learner", peer_connected(r->peer, c->members[i].id));
}

/* Keys are for whoever may be a client; over a plain connection nobody can tell, so a flag has to say so. */
static void serve_keys(struct raftstore *r, bool up, bool catching_up, struct http_exchange *x)
{
    static const struct http_header json = {{"Content-Type", 12}, {"application/json", 16}};
    struct buf out = {0};
    int status = 0;
    if (!up)
        status = http_keys_error(&out, 503, 300, "Raft Internal Error", SLICE("the member is starting or stopping"), 0);
    else if (r->options.witness)
        status = http_keys_error(&out, 503, 300, "Raft Internal Error", SLICE("this member is a witness and holds no keys: use another member"), 0);
    else if (catching_up)
        status = http_keys_error(&out, 503, 300, "Raft Internal Error", SLICE(SERVER_CATCHING_UP_TEXT), 0);
    else if (r->options.http_tls && x->request.peer == NULL)
        status = http_keys_error(&out, 401, 110, "The request requires user authentication", SLICE("a client certificate is required"), 0);
    else if (!r->options.http_tls && !r->options.http_plain_keys)
        status = http_keys_error(&out, 401, 110, "The request requires user authentication",
                                 SLICE("this listener has no TLS: use --http-tls, or --http-plain-keys on loopback"), 0);
    else if (r->options.http_tls && !roles_allow(r->options.roles, x->request.peer, ROLE_READ, &(struct kv_span){SLICE("\0"), SLICE("\0")}))
        status = http_keys_error(&out, 401, 110, "The request requires user authentication",
                                 SLICE("this view requires permission to read all keys, which this certificate lacks"), 0);
    else if (auth_allow(apply_auth(r->apply), slice_str(x->request.peer == NULL ? "" : x->request.peer->common_name), AUTH_READ,
                        &(struct kv_span){SLICE("\0"), SLICE("\0")}, NULL) != 0)
        status = http_keys_error(&out, 401, 110, "The request requires user authentication",
                                 SLICE("this view requires permission to read all keys, which this certificate's user lacks"), 0);
    if (status == 0)
        http_keys(&r->keys, x);
    else
        http_respond(x, status, &json, 1, buf_slice(&out), NULL);
    buf_release(&out);
}

static bool is_up(const struct raftstore *r) { return !is_stopping(r) && r->driver != NULL && r->server != NULL; }

bool raftstore_ready(const struct raftstore *r)
{
    struct driver_status d = {0};
    if (is_up(r))
        driver_status(r->driver, &d);
    return d.leader != 0 && !d.catching_up && d.needed == 0 && d.stalled_ms == 0 && !d.disk_hangs && !d.is_lossy &&
           !server_quarantined(r->server);
}

void raftstore_metrics(void *core, struct buf *out)
{
    struct raftstore *r = core;
    struct driver_status d;
    if (!is_up(r))
        return;
    driver_status(r->driver, &d);
    put_metrics(r, &d, out);
}

static const char *why_not_ready(const struct raftstore *r, const struct driver_status *d)
{
    if (r->rejoin != NULL)
        return "joining the cluster";
    if (is_up(r) && server_quarantined(r->server))
        return "quarantined: the state is damaged or differs from the others'; restart";
    if (d->needed != 0)
        return "waiting for a member that is down and alone has the latest entries";
    if (d->disk_hangs)
        return STORE_DISK_HANGS_TEXT;
    if (d->is_lossy)
        return STORE_LOSSY_TEXT;
    if (d->leader == 0)
        return "no leader";
    return d->catching_up ? "catching up with the leader" : STORE_STALLED_TEXT;
}

void raftstore_http(void *core, struct http_exchange *x)
{
    static const struct http_header text = {{"Content-Type", 12}, {"text/plain", 10}};
    struct raftstore *r = core;
    struct buf out = {0};
    struct driver_status d = {0};
    struct slice path = x->request.path;
    bool up = is_up(r);
    int status = 200;
    if (up)
        driver_status(r->driver, &d);
    if (http_keys_path(path)) {
        serve_keys(r, up, d.catching_up, x);
        return;
    }
    if (slice_is(path, "/healthz") || slice_is(path, "/livez")) {
        buf_append_str(&out, "ok\n");
    } else if (slice_is(path, "/readyz") || slice_is(path, "/health")) {
        const bool ready = raftstore_ready(r);
        status = ready ? 200 : 503;
        if (slice_is(path, "/health"))
            buf_printf(&out, "{\"health\":\"%s\"}\n", ready ? "true" : "false");
        else
            buf_printf(&out, "%s\n", ready ? "ok" : why_not_ready(r, &d));
    } else if (up && slice_is(path, "/metrics")) {
        put_metrics(r, &d, &out);
        health_process_metrics(&out);
    } else if (up && slice_is(path, "/debug/state")) {
        put_state(r, &d, &out);
    } else {
        status = 404;
        buf_append_str(&out, "known: /healthz /livez /readyz /health /metrics /debug/state /v2/keys\n");
    }
    http_respond(x, status, &text, 1, buf_slice(&out), NULL);
    buf_release(&out);
}

void raftstore_client_http_limit(void *core, enum http_server_limit which)
{
    struct raftstore *r = core;
    etcd_front_limits(r->etcd)->http[which]++; /* its connections come through that front */
}

static void serve_json(struct raftstore *r, struct http_exchange *x)
{
    static const struct http_header json = {SLICE("Content-Type"), SLICE("application/json")};
    if (x->request.peer == NULL || etcd_front_admits(r->etcd, x->request.peer)) { /* the gateway refuses who has no peer */
        etcd_front_json(r->etcd, x);
        return;
    }
    etcd_front_limits(r->etcd)->own[ETCD_LIMIT_PLAIN_CLIENT]++;
    http_respond(x, 403, &json, 1, SLICE("{\"error\":\"" ETCD_PLAIN_REFUSAL "\",\"message\":\"" ETCD_PLAIN_REFUSAL "\",\"code\":7}"), NULL);
}

void raftstore_client_http(void *core, struct http_exchange *x)
{
    static const struct http_header json = {SLICE("Content-Type"), SLICE("application/json")};
    static const struct http_header text = {SLICE("Content-Type"), SLICE("text/plain; charset=utf-8")};
    struct raftstore *r = core;
    const struct slice path = x->request.path;
    if ((slice_has_prefix(path, SLICE("/v3/")) || slice_has_prefix(path, SLICE("/v3beta/"))) && is_up(r))
        serve_json(r, x);
    else if (slice_is(path, "/version"))
        http_respond(x, 200, &json, 1, SLICE("{\"etcdserver\":\"" ETCD_API_VERSION "\",\"etcdcluster\":\"" ETCD_CLUSTER_VERSION "\",\"storage\":\"" ETCD_STORAGE_VERSION "\"}"), NULL);
    else if (slice_is(path, "/health") || slice_is(path, "/metrics"))
        raftstore_http(core, x);
    else
        http_respond(x, 404, &text, 1, SLICE("404 page not found\n"), NULL);
}
