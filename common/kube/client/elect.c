#include "common/base.h"

#include "common/kube/client/elect.h"
#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/env/beat.h"
#include "common/kube/client/elect_signs.h"
#include "common/kube/client/informer.h"
#include "common/kube/client/adaptive_timeout.h"
#include "common/kube/path.h"
#include "common/kube/standby.h"
#include "common/mem.h"
#include "common/saturate.h"

#include <stdlib.h>

#define NEW_CLUSTER_MS 100
#define ROLL_CALL_MS 400   /* in which a live leader responds, also if it must first resume its watch */
#define ROLL_CALL_REQUESTS 8 /* or in the time of so many of the standby's own requests, if that is longer */
#define ROLL_CALL_PAUSE_WRITES 12 /* the time of so many writes passes between two roll calls of the standby */
#define LENIENT_ROLL_CALL_MS 6000 /* replaces ROLL_CALL_MS after one slow holder has followed another */
#define LENIENT_MS 30000          /* until the Lease has had its usual duration for so long */
#define BUSY_WRITES_PER_S 10
#define BUSY_MS 6000 /* a holder counts as busy for so long after such work, and may then be silent for as long */
#define POLL_MS 100  /* leaves time for the read and the renewal within ROLL_CALL_MS */
#define NEXT_SERVER_MS 100
#define WRITE_ATTEMPTS 4
/* Reads rather get lost than take long, and a long timeout delays the return from a partition. */
#define LOST_READS_PER_DOUBLING 6
#define HEAD_START_MS 1000 /* of the standby over the other candidates, for the Lease and for its own place */
#define PERIOD_FACTOR_MAX 4  /* slow renewals still reach a standby that knows only quick writes in time */
#define OVERDUE_MS_MAX 20000 /* for which a holder waits to learn whether the Lease is still its own */
#define BLIND_MS_MAX 20000 /* longer than informers need to move to another server */

/*  looking ──▶ holding (renews every retry_ms) ──▶ looking, when the term is over
 *                  ▲└──▶ overdue, when renewals failed for renew_ms ──▶ looking, also after OVERDUE_MS_MAX
 *                  └────────┘ a renewal succeeds
 *
 * Slow writes delay a successor too. So an overdue holder only pauses, and keeps its term if its renewal comes first.
 *
 * A term is one holder and one acquireTime. Another process may have led between two terms, so each has its own
 * `started` and `stopped`.
 *
 * One of those that look is the standby. It and the holder also watch the Lease: to see a roll call at once, and so that
 * an API server notices when their process exits.
 *
 * While writes are slow, the holder multiplies lease_ms and renew_ms by the same factor. The Lease's duration tells the
 * other candidates. The holder alone may be slow, as behind a lossy link. So a standby whose own writes are quick then starts
 * roll calls, which compare their speeds. It spares a holder that says that it is busy. If the successor is slow too, a
 * holder's work is the cause all the same, and another change would only add to it.
 *
 * A watch may lag. So the holder also polls the Lease while roll calls are likely, or its watch is known to be behind.
 *
 * A candidate whose host is cut off from the store (own_server.h) releases the Lease, and takes it only as a last resort. */
struct elector {
    struct kube_client *client;
    struct env *env;
    struct elector_options options;
    char *path, *cached_path, *collection, *identity;
    bool leads, stands_by, busy;
    bool is_overdue;      /* only while it leads */
    bool hurries;         /* the Lease has changed during the call in flight, so the next look follows at once */
    bool is_last_resort;  /* its host has been cut off since before it acquired the Lease */
    bool is_named;        /* the record names us as the standby */
    uint64_t roll_call_ms, roll_call_end_ms; /* the holder must renew between them; an end of 0: no roll call is open */
    uint64_t next_roll_call_ms; /* the standby starts none before */
    uint64_t lenient_until_ms;
    int64_t transitions; /* of the last Lease that we saw or renewed, and whether that was lengthened */
    bool is_lengthened;
    bool has_busy_holder;
    uint64_t counted_writes, counted_ms, busy_until_ms; /* of this process's work */
    bool has_rival;          /* it has seen a standby, so there may be roll calls */
    uint64_t doubt_until_ms; /* after an interruption of our watch, which starts a roll call */
    uint64_t held_version;   /* of our last write */
    bool is_polling;         /* `poll` is in flight */
    uint64_t claim_ms;    /* from then on we may take the standby's vacant place; 0: it is not vacant */
    uint64_t term_version;
    struct informer *watch; /* NULL unless it leads or stands by */
    unsigned watches;     /* with those that are closing */
    bool follows; /* another one holds it beyond the next look, which may therefore be served from the cache */
    uint64_t observed_ms; /* monotonic: when the record last changed before our eyes */
    uint64_t sent_ms;     /* of the last renewal or acquisition */
    unsigned sent_factor; /* of the duration in it */
    char sent_time[TIME_TEXT_MAX]; /* its renewTime */
    bool is_confirmed;    /* the watch has shown it before its response */
    uint64_t called_ms;   /* the start of the call in flight */
    uint64_t deadline_ms;
    struct adaptive_timeout reads, writes;
    unsigned lost_reads; /* in a row */
    uint64_t sighted_ms;  /* when most informers last worked */
    char *since;          /* acquireTime of our last term */
    char *seen;           /* resourceVersion of the record at the last look */
    struct buf seen_spec;
    struct buf patch;     /* the update in flight as a JSON patch; empty: none */
    struct buf held;      /* the Lease as we wrote it last, renewed without a look; empty: look first */
    uint64_t seen_lease_ms;
    struct kube_call call, poll;
    struct timer next_poll;
    struct timer next, deadline; /* look or renew; lead no longer than this without a renewal */
    struct deferred closed_turn;
    struct closing close;
};

static void end_if_closing(struct elector *e)
{
    if (e->close.begun && !e->busy && !e->is_polling && e->watches == 0)
        loop_defer(&e->env->loop, &e->closed_turn);
}

static void watch_closed(void *arg)
{
    struct elector *e = arg;
    e->watches--;
    end_if_closing(e);
}

static void lease_changed(void *arg, struct object *old, struct object *new);

static void watch_refused(void *arg) { (void)arg; /* the looks remain */ }

static void poll_soon(struct elector *e)
{
    if (!e->close.begun)
        loop_timer_start(&e->env->loop, &e->next_poll, POLL_MS);
}

static void watch_interrupted(void *arg)
{
    struct elector *e = arg;
    e->doubt_until_ms = clock_monotonic_ms(&e->env->clock) + e->options.retry_ms;
    poll_soon(e);
}

static uint64_t version_of(const struct json *lease)
{
    const struct slice version = json_string_at(lease, "metadata.resourceVersion");
    return version.size == 0 ? 0 : strtoull(version.data, NULL, 10);
}

static void update_watch(struct elector *e)
{
    const bool wanted = e->options.standing_by != NULL && (e->leads || e->stands_by);
    if (wanted && e->watch == NULL) {
        char *selector = mem_printf("metadata.name=%s", e->options.name);
        e->watches++;
        e->watch = informer_new(e->client, &(struct informer_options){.path = e->collection, .field_selector = selector, .optional = true,
                                                                      .changed = lease_changed, .absent = watch_refused, .arg = e});
        informer_on_interruption(e->watch, watch_interrupted);
        mem_free(selector);
    } else if (!wanted && e->watch != NULL) {
        informer_close(e->watch, watch_closed, e);
        e->watch = NULL;
    }
}

static void set_standing_by(struct elector *e, bool stands_by)
{
    if (e->stands_by == stands_by)
        return;
    e->stands_by = stands_by;
    if (!e->leads)
        log_info(e->env->log, stands_by ? "standing by with warm caches" : "no longer standing by", "lease=%s/%s identity=%s",
                 e->options.namespace, e->options.name, e->identity);
    update_watch(e);
    e->options.standing_by(e->options.arg, stands_by);
}

static void set_leading(struct elector *e, bool leads)
{
    if (e->leads == leads)
        return;
    e->leads = leads;
    e->is_overdue = false;
    log_info(e->env->log, leads ? "leading" : "no longer leading", "lease=%s/%s identity=%s", e->options.namespace,
             e->options.name, e->identity);
    e->sighted_ms = clock_monotonic_ms(&e->env->clock);
    update_watch(e);
    if (leads)
        e->options.started(e->options.arg);
    else
        e->options.stopped(e->options.arg);
}

/* Leads in the term of the Lease that was just written. */
static void lead(struct elector *e)
{
    static const char *const paths[] = {"spec.acquireTime", "metadata.resourceVersion"};
    struct slice v[ARRAY_LEN(paths)];
    const bool valid = json_pick(buf_slice(&e->held), paths, ARRAY_LEN(paths), v, NULL) == 0;
    const struct slice since = valid ? json_unquoted(v[0]) : (struct slice){0};
    if (e->leads && slice_is(since, e->since))
        return;
    set_leading(e, false);
    e->term_version = valid && v[1].size > 2 ? strtoull(v[1].data + 1, NULL, 10) : 0;
    if (e->term_version == 0)
        set_standing_by(e, false); /* its caches have nothing to catch up with */
    mem_free(e->since);
    e->since = mem_slice_dup(since);
    e->is_last_resort = kube_client_is_cut_off(e->client);
    kube_client_lead(e->client, e->options.namespace, e->options.name, e->identity, since);
    set_leading(e, true);
    set_standing_by(e, false);
}

static void again(struct elector *e, unsigned delay_ms)
{
    if (!e->close.begun)
        loop_timer_start(&e->env->loop, &e->next, e->hurries ? 0 : delay_ms);
}

/* An apiserver that takes a request and is silent leaves time to ask another one. */
static struct kube_call new_call(struct elector *e, const struct adaptive_timeout *p,
                                 void (*done)(struct kube_call *call, int status, struct slice body, const struct err *why))
{
    e->busy = true;
    e->called_ms = clock_monotonic_ms(&e->env->clock);
    return (struct kube_call){.done = done, .data = e, .timeout_ms = adaptive_timeout_ms(p), .gives_up = true, .is_urgent = true};
}

/* An API server repeats a write when a guard has changed. So writes that stay rather slow get the first doubling early. */
static void note_write(struct elector *e, uint64_t took_ms)
{
    const uint64_t lasting_ms = adaptive_timeout_lasting_ms(&e->writes, took_ms);
    adaptive_timeout_responded(&e->writes, MAX(took_ms, MIN(WRITE_ATTEMPTS * lasting_ms, (uint64_t)e->writes.base_ms)));
    e->next_roll_call_ms = e->called_ms + MAX(ROLL_CALL_PAUSE_WRITES * lasting_ms, (uint64_t)e->options.retry_ms);
}

static void call_ended(struct elector *e, struct adaptive_timeout *p, int status)
{
    const uint64_t took_ms = clock_monotonic_ms(&e->env->clock) - e->called_ms;
    e->busy = false;

    if (status == 0) {
        e->lost_reads = 0;
        if (p == &e->writes)
            note_write(e, took_ms);
        else
            adaptive_timeout_responded(p, took_ms);
    } else if (status == ERR_TIMEOUT && took_ms > adaptive_timeout_ms(p) * 3 / 4) { /* an earlier one is that of a connect */
        if (p == &e->writes || e->lost_reads++ % LOST_READS_PER_DOUBLING == 0)
            adaptive_timeout_expired(p, adaptive_timeout_factor(p));
    }

    /* An earlier read may have waited for the dead leader's API server. An earlier write has started the roll call. */
    if (e->roll_call_end_ms != 0 && (e->called_ms >= e->roll_call_ms || p == &e->writes))
        e->roll_call_end_ms = MAX(e->roll_call_end_ms, e->roll_call_ms + ROLL_CALL_REQUESTS * took_ms);
}

static void set_overdue(struct elector *e, bool is_overdue)
{
    e->is_overdue = is_overdue;
    log_info(e->env->log, is_overdue ? "pausing until the Lease is renewed" : "resuming with the renewed Lease", "lease=%s/%s",
             e->options.namespace, e->options.name);
    e->options.overdue(e->options.arg, is_overdue);
}

static void set_deadline(struct elector *e, uint64_t deadline_ms)
{
    const uint64_t now = clock_monotonic_ms(&e->env->clock);
    e->deadline_ms = deadline_ms;
    if (e->is_overdue && deadline_ms > now)
        set_overdue(e, false);
    loop_timer_start(&e->env->loop, &e->deadline, MAX(deadline_ms + (e->is_overdue ? OVERDUE_MS_MAX : 0), now) - now);
}

static uint64_t deadline_of_sent(const struct elector *e) { return e->sent_ms + (uint64_t)e->options.renew_ms * e->sent_factor; }

static struct slice standby_of(const struct json *lease);

static void note_own_write(struct elector *e, struct slice text)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *lease = NULL;
    (void)json_parse(d, text, &lease, NULL); /* it then has no version */
    e->held_version = version_of(lease);
    e->has_rival |= standby_of(lease).size > 0;
    poll_soon(e);
}

static void hold(struct elector *e, struct slice lease)
{
    const uint64_t now = clock_monotonic_ms(&e->env->clock);
    const unsigned factor = adaptive_timeout_factor(&e->writes);
    buf_append_slice(&e->held, lease);
    note_own_write(e, lease);
    set_deadline(e, deadline_of_sent(e));
    if (now < e->deadline_ms)
        lead(e);

    if (factor != e->sent_factor) {
        log_info(e->env->log, "adapting the Lease's duration to the speed of writes", "lease=%s/%s write_ms=%u duration_ms=%u",
                 e->options.namespace, e->options.name, (unsigned)(now - e->sent_ms), e->options.lease_ms * factor);
        again(e, 0);
        return;
    }

    const bool is_slow = now - e->sent_ms > e->options.retry_ms / 2 && now >= e->busy_until_ms; /* else BUSY_MS binds it */
    const unsigned period_ms = e->options.retry_ms * (is_slow ? MIN(factor, (unsigned)PERIOD_FACTOR_MAX) : 1);
    again(e, now - e->sent_ms >= period_ms ? 0 : beat_delay_ms(&e->env->clock, period_ms, 0));
}

/* Another one may take the lease soon: stop acting before it does, whatever a call under way is doing. */
static void too_late(struct timer *t)
{
    struct elector *e = container_of(t, struct elector, deadline);
    if (!e->leads || e->is_overdue || e->options.overdue == NULL) {
        set_leading(e, false);
        return;
    }
    loop_timer_start(&e->env->loop, t, OVERDUE_MS_MAX);
    set_overdue(e, true);
}

static void written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct elector *e = call->data;
    call_ended(e, &e->writes, status);
    if (status == ERR_TIMEOUT && e->is_confirmed && e->leads) {
        again(e, 0);
        return;
    }
    buf_reset(&e->held);
    if (e->close.begun) {
        end_if_closing(e);
        return;
    }
    if (status == ERR_CONFLICT && e->patch.size > 0) {
        e->call = new_call(e, &e->writes, written);
        kube_patch(e->client, &e->call, e->path, KUBE_PATCH_JSON, buf_slice(&e->patch));
        buf_reset(&e->patch);
        return;
    }
    if (status == 0) {
        hold(e, body);
        return;
    }
    const bool spec_changed = status == ERR_INVALID && e->patch.size == 0;
    if (status != ERR_CONFLICT && status != ERR_EXISTS && !spec_changed)
        log_warn(e->env->log, "cannot write the lease", "reason=\"%s\"", why->message);
    if (status == ERR_NOT_FOUND) /* a cluster that begins has no namespace for it yet */
        again(e, NEW_CLUSTER_MS);
    else
        again(e, e->options.retry_ms / (e->leads ? 4 : 1));
}

static int64_t duration_s(const struct elector *e, unsigned factor) { return (e->options.lease_ms * factor + 999) / 1000; }

static void set_times(struct elector *e, struct json_doc *d, struct json *spec, bool acquired)
{
    time_format(clock_wall_ms(&e->env->clock) * 1000, 6, e->sent_time);
    json_set_str(d, spec, "renewTime", e->sent_time);
    if (acquired)
        json_set_str(d, spec, "acquireTime", e->sent_time);
    json_set_str(d, spec, "holderIdentity", e->identity);
    json_set_int(d, spec, "leaseDurationSeconds", duration_s(e, adaptive_timeout_factor(&e->writes)));
}

/* Empty if there is none. An acquisition by a patch leaves the annotation, which then names the holder. */
static struct slice standby_of(const struct json *lease)
{
    const struct slice standby = json_string(json_get(json_at(lease, "metadata.annotations"), STANDBY_ANNOTATION));
    return slice_equal(standby, json_string_at(lease, "spec.holderIdentity")) ? SLICE("") : standby;
}

static bool names_term(const struct json *lease, const char *annotation)
{
    const struct slice term = json_string(json_get(json_at(lease, "metadata.annotations"), annotation));
    return term.size > 0 && slice_equal(term, json_string_at(lease, "spec.acquireTime"));
}

static bool has_fenced_holder(const struct json *lease) { return names_term(lease, FENCED_TERM_ANNOTATION); }

static bool is_slow_and_busy(struct elector *e)
{
    const uint64_t now = clock_monotonic_ms(&e->env->clock), writes = kube_client_writes(e->client);
    if (now - e->counted_ms >= 1000) {
        if ((writes - e->counted_writes) * 1000 >= BUSY_WRITES_PER_S * (now - e->counted_ms))
            e->busy_until_ms = now + BUSY_MS;
        e->counted_writes = writes;
        e->counted_ms = now;
    }
    return e->options.standing_by != NULL && now < e->busy_until_ms && adaptive_timeout_factor(&e->writes) > 1;
}

/* The patch carries a change too, because a standby's roll calls may make every update conflict. */
static void mark_busy(struct elector *e, struct json_doc *d, struct json *lease)
{
    const bool is_busy = is_slow_and_busy(e);
    if (is_busy == names_term(lease, BUSY_TERM_ANNOTATION))
        return;

    const struct slice term = is_busy ? json_string_at(lease, "spec.acquireTime") : SLICE("");
    json_set_string(d, json_ensure_object(d, lease, "metadata.annotations"), BUSY_TERM_ANNOTATION, term);
    buf_append_str(&e->patch, ",{\"op\":\"add\",\"path\":\"" BUSY_TERM_POINTER "\",\"value\":");
    json_print_string(term, &e->patch);
    buf_append_char(&e->patch, '}');
}

/* A standby that has not won is probably gone. If it is not, it takes its place again. */
static void annotate(const struct elector *e, struct json_doc *d, struct json *lease, bool acquires)
{
    if (e->options.standing_by == NULL)
        return;
    struct json *annotations = json_ensure_object(d, lease, "metadata.annotations");
    json_set_string(d, annotations, FENCED_TERM_ANNOTATION, json_string_at(lease, "spec.acquireTime"));
    if (acquires || standby_of(lease).size == 0)
        (void)json_remove(annotations, STANDBY_ANNOTATION); /* it may be absent */
}

static void note_duration(struct elector *e, const struct json *lease)
{
    const uint64_t now = clock_monotonic_ms(&e->env->clock);
    const int64_t transitions = json_int_at(lease, "spec.leaseTransitions", 0);
    const bool follows_slow_holder = e->is_lengthened && transitions != e->transitions;

    e->transitions = transitions;
    e->is_lengthened = has_fenced_holder(lease) && json_int_at(lease, "spec.leaseDurationSeconds", 0) > duration_s(e, 1);
    if (follows_slow_holder || (e->is_lengthened && now < e->lenient_until_ms))
        e->lenient_until_ms = now + LENIENT_MS;
}

static void send(struct elector *e, const struct json *lease, bool create)
{
    struct buf text = {0};
    if (e->leads)
        note_duration(e, lease);
    json_print(lease, &text);
    e->sent_ms = clock_monotonic_ms(&e->env->clock);
    e->sent_factor = adaptive_timeout_factor(&e->writes);
    e->is_confirmed = false;
    if (e->leads && deadline_of_sent(e) < e->deadline_ms) /* a shorter duration applies even if the response is lost */
        set_deadline(e, deadline_of_sent(e));
    e->call = new_call(e, &e->writes, written);
    if (create)
        kube_create(e->client, &e->call, e->collection, buf_slice(&text));
    else
        kube_update(e->client, &e->call, e->path, buf_slice(&text));
    buf_release(&text);
}

/* An update also conflicts with a change of the Lease's metadata. The patch that follows it depends only on the spec. */
static void update(struct elector *e, struct json_doc *d, struct json *lease, bool acquires)
{
    struct json *spec = json_ensure_object(d, lease, "spec");
    buf_reset(&e->patch);
    buf_append_str(&e->patch, "[{\"op\":\"test\",\"path\":\"/spec\",\"value\":");
    json_print(spec, &e->patch);
    if (!slice_is(json_string_at(spec, "holderIdentity"), e->identity))
        json_set_int(d, spec, "leaseTransitions", saturate_int32(json_int_at(spec, "leaseTransitions", 0) + 1));
    set_times(e, d, spec, acquires);
    buf_append_str(&e->patch, "},{\"op\":\"replace\",\"path\":\"/spec\",\"value\":");
    json_print(spec, &e->patch);
    buf_append_char(&e->patch, '}');
    mark_busy(e, d, lease);
    buf_append_char(&e->patch, ']');
    annotate(e, d, lease, acquires);
    send(e, lease, false);
}

static void create(struct elector *e)
{
    buf_reset(&e->patch);
    struct json_doc *d = json_doc_new();
    struct json *lease = json_new_object(d);
    json_set_str(d, lease, "apiVersion", "coordination.k8s.io/v1");
    json_set_str(d, lease, "kind", "Lease");
    struct json *metadata = json_ensure_object(d, lease, "metadata");
    json_set_str(d, metadata, "name", e->options.name);
    json_set_str(d, metadata, "namespace", e->options.namespace);
    struct json *spec = json_ensure_object(d, lease, "spec");
    set_times(e, d, spec, true);
    json_set_int(d, spec, "leaseTransitions", 0);
    annotate(e, d, lease, true);
    send(e, lease, true);
    json_doc_free(d);
}

/* Notes when the record changed, by our own monotonic clock. */
static void observe(struct elector *e, const struct json *lease)
{
    struct slice version = json_string_at(lease, "metadata.resourceVersion");
    uint64_t now = clock_monotonic_ms(&e->env->clock);
    struct buf spec = {0};
    json_print(json_get(lease, "spec"), &spec);
    const bool renewed = !slice_equal(buf_slice(&spec), buf_slice(&e->seen_spec)); /* a new label is no sign of life */
    buf_release(&e->seen_spec);
    e->seen_spec = spec;
    mem_free(e->seen);
    e->seen = mem_slice_dup(version);
    if (renewed) {
        e->observed_ms = now;
        e->seen_lease_ms = (uint64_t)MAX(json_int_at(lease, "spec.leaseDurationSeconds", 1), (int64_t)1) * 1000;
        e->roll_call_end_ms = 0;
    }
    note_duration(e, lease);
    const struct slice standby = standby_of(lease);
    const bool asks_holder = json_get(json_at(lease, "metadata.annotations"), STANDBY_ANNOTATION) == NULL && now >= e->doubt_until_ms;
    e->has_busy_holder = names_term(lease, BUSY_TERM_ANNOTATION);
    if (!renewed && e->is_named && asks_holder && e->roll_call_end_ms == 0) {
        e->roll_call_ms = now;
        e->roll_call_end_ms = now + (e->is_lengthened && now < e->lenient_until_ms ? LENIENT_ROLL_CALL_MS : ROLL_CALL_MS);
    }
    e->is_named = slice_is(standby, e->identity);
    if (standby.size > 0 || e->leads)
        e->claim_ms = 0;
    else if (e->claim_ms == 0) /* slow writes also delay the standby's return to its place */
        e->claim_ms = now + (e->is_lengthened ? e->seen_lease_ms / 2 : HEAD_START_MS);
    else if (!e->is_lengthened)
        e->claim_ms = MIN(e->claim_ms, now + HEAD_START_MS);
}

/* The time until we may take the Lease from another holder, or from none. A fenced holder can do no harm, so the standby
 * waits only until that holder must have stopped by itself, or has missed a roll call. */
static uint64_t expires_in(const struct elector *e, const struct json *lease, bool defers)
{
    const uint64_t now = clock_monotonic_ms(&e->env->clock);
    uint64_t end = e->observed_ms + (json_string_at(lease, "spec.holderIdentity").size > 0 ? e->seen_lease_ms + 1 : 0);
    if (kube_client_is_cut_off(e->client)) {
        end += e->options.lease_ms;
    } else if (defers) {
        end += HEAD_START_MS;
    } else if (e->stands_by && has_fenced_holder(lease)) {
        end = MIN(end, e->observed_ms + e->seen_lease_ms * e->options.renew_ms / e->options.lease_ms);
        end = e->roll_call_end_ms != 0 ? MIN(end, e->roll_call_end_ms) : end;
    }
    return end > now ? end - now : 0;
}

static void hurry(struct elector *e)
{
    e->follows = false;
    e->hurries = true;
    if (!e->busy)
        again(e, 0);
}

static bool shows_sent(const struct elector *e, const struct json *spec)
{
    return slice_is(json_string_at(spec, "holderIdentity"), e->identity) && slice_is(json_string_at(spec, "acquireTime"), e->since) &&
           slice_is(json_string_at(spec, "renewTime"), e->sent_time) &&
           json_int_at(spec, "leaseDurationSeconds", 0) == duration_s(e, e->sent_factor);
}

/* When writes suddenly become slow, a renewal can take effect although its call times out. */
static void confirm(struct elector *e, const struct json *lease)
{
    if (deadline_of_sent(e) <= e->deadline_ms || !shows_sent(e, json_get(lease, "spec")))
        return;

    set_deadline(e, deadline_of_sent(e));
    e->is_confirmed = true;
    buf_reset(&e->held);
    json_print(lease, &e->held);
    if (!e->busy)
        again(e, 0);
}

/* Another candidate's write may be a roll call, although the standby has taken its place again since. */
static void polled(struct kube_call *call, int status, struct slice body, UNUSED const struct err *why)
{
    struct elector *e = call->data;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *lease = NULL;
    e->is_polling = false;
    end_if_closing(e);
    poll_soon(e);
    if (status != 0 || !e->leads || e->busy || json_parse(d, body, &lease, NULL) != 0 ||
        version_of(lease) <= MAX(e->held_version, informer_version(e->watch)))
        return;

    buf_reset(&e->held);
    if (shows_sent(e, json_get(lease, "spec")))
        buf_append_slice(&e->held, body);
    hurry(e);
}

/* A renewal in flight answers a roll call anyway, and the polls continue after it. */
static void poll_lease(struct timer *t)
{
    struct elector *e = container_of(t, struct elector, next_poll);
    if (!e->leads || e->watch == NULL || !e->has_rival || e->busy || e->is_polling)
        return;
    if (e->sent_factor == 1 && clock_monotonic_ms(&e->env->clock) >= e->doubt_until_ms && informer_version(e->watch) >= e->held_version)
        return;

    e->is_polling = true;
    e->poll = (struct kube_call){.done = polled, .data = e, .is_urgent = true, .attempts_max = 1};
    kube_get(e->client, &e->poll, e->path);
}

static bool is_roll_call_due(const struct elector *e);

/* Times count from our own requests, so a stale event decides nothing. */
static void lease_changed(void *arg, struct object *old, struct object *new)
{
    struct elector *e = arg;
    struct json_doc *d = json_doc_new();
    const struct json *lease = new == NULL ? NULL : object_tree(new, d);
    if (e->leads) {
        e->has_rival |= standby_of(lease).size > 0;
        confirm(e, lease);
        if (old != NULL && standby_of(lease).size == 0 && standby_of(object_tree(old, d)).size > 0)
            hurry(e);
    } else if (new != NULL && strtoull(new->resource_version, NULL, 10) > (e->seen == NULL ? 0 : strtoull(e->seen, NULL, 10))) {
        observe(e, lease);
        const bool must_time_write = !e->is_lengthened && is_roll_call_due(e); /* the next look may be too late for that */
        if (!e->is_named || json_string_at(lease, "spec.holderIdentity").size == 0 || must_time_write)
            hurry(e);
    }
    json_doc_free(d);
}

/* After a write that acquires nothing. The next look shows its effect. */
static void patched(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct elector *e = call->data;
    (void)body;
    call_ended(e, &e->writes, status);
    if (status != 0 && status != ERR_CONFLICT && status != ERR_CANCELED)
        log_warn(e->env->log, "cannot write the lease", "reason=\"%s\"", why->message);
    again(e, status == 0 ? 0 : status == ERR_CONFLICT ? ROLL_CALL_MS / 3 : e->options.retry_ms);
    end_if_closing(e);
}

/* Claims the place, or vacates it as a roll call. The version makes sure that only one candidate succeeds. */
static void write_standby(struct elector *e, const struct json *lease, bool claims)
{
    struct buf patch = {0};
    buf_append_str(&patch, "{\"metadata\":{\"resourceVersion\":");
    json_print_string(json_string_at(lease, "metadata.resourceVersion"), &patch);
    buf_append_str(&patch, ",\"annotations\":{\"" STANDBY_ANNOTATION "\":");
    if (claims)
        json_print_string(slice_str(e->identity), &patch);
    else
        buf_append_str(&patch, "null");
    buf_append_str(&patch, "}}}");
    e->claim_ms = 0;
    e->call = new_call(e, &e->writes, patched);
    kube_patch(e->client, &e->call, e->path, KUBE_PATCH_MERGE, buf_slice(&patch));
    buf_release(&patch);
}

/* The value must change, or the write would not reach the store. */
static void time_a_write(struct elector *e)
{
    char now[TIME_TEXT_MAX];
    time_format(clock_wall_ms(&e->env->clock) * 1000, 6, now);
    char *patch = mem_printf("{\"metadata\":{\"annotations\":{\"" TIMED_WRITE_ANNOTATION "\":\"%s\"}}}", now);
    e->call = new_call(e, &e->writes, patched);
    kube_patch(e->client, &e->call, e->path, KUBE_PATCH_MERGE, slice_str(patch));
    mem_free(patch);
}

/* A later write of a candidate would conflict with the next renewal, which may have no time for a second attempt. */
static bool is_just_renewed(const struct elector *e)
{
    return clock_monotonic_ms(&e->env->clock) - e->observed_ms < e->options.retry_ms / 2;
}

static bool may_become_standby(const struct elector *e)
{
    return e->claim_ms != 0 && clock_monotonic_ms(&e->env->clock) >= e->claim_ms && is_just_renewed(e);
}

/* A standby that was slow must learn of its recovery before the next holder becomes slow. */
static bool is_roll_call_due(const struct elector *e)
{
    const uint64_t now = clock_monotonic_ms(&e->env->clock);
    const bool is_spared = e->has_busy_holder && now - e->observed_ms < BUSY_MS;
    const bool is_slow = (e->is_lengthened && !is_spared) || (adaptive_timeout_factor(&e->writes) > 1 && is_just_renewed(e));
    return e->is_named && is_slow && e->roll_call_end_ms == 0 && now >= MAX(e->next_roll_call_ms, e->doubt_until_ms);
}

static void release(struct elector *e);

static void consider(struct elector *e, struct json_doc *d, struct json *lease)
{
    struct json *spec = json_ensure_object(d, lease, "spec");
    struct slice holder = json_string_at(spec, "holderIdentity");
    bool ours = slice_is(holder, e->identity);
    observe(e, lease);
    if (e->leads && (!ours || !slice_is(json_string_at(spec, "acquireTime"), e->since)))
        set_leading(e, false);
    const bool is_candidate = e->options.standing_by != NULL && !e->leads, is_vacant = standby_of(lease).size == 0;
    if (is_candidate && !is_vacant)
        set_standing_by(e, e->is_named);
    const bool defers = is_candidate && !is_vacant && !e->is_named;
    const bool yields = !e->leads && kube_client_is_cut_off(e->client), may_stand_by = is_candidate && !yields;
    if (ours && (defers || yields)) { /* we are cut off, or have lost our caches while the standby has not */
        release(e);
        return;
    }
    const uint64_t left = ours ? 0 : expires_in(e, lease, defers);
    if (left > 0 && may_stand_by && is_vacant && (e->stands_by || may_become_standby(e))) {
        write_standby(e, lease, true);
        return;
    }
    if (left > 0 && may_stand_by && is_roll_call_due(e)) {
        if (adaptive_timeout_factor(&e->writes) == 1)
            write_standby(e, lease, false);
        else /* it would lengthen the Lease too, and could lose its place in a roll call */
            time_a_write(e);
        return;
    }
    if (left > 0) {
        const unsigned period_ms = e->options.retry_ms / (yields ? 4 : 1); /* after an outage of the store, all yield */
        const unsigned look_ms = beat_delay_ms(&e->env->clock, period_ms, e->options.retry_ms / 20); /* just after its renewal */
        e->follows = left > look_ms && !(is_candidate && is_vacant); /* a claim needs the newest version */
        again(e, (unsigned)MIN(left, (uint64_t)look_ms)); /* nobody leads after its end */
        return;
    }
    update(e, d, lease, !e->leads); /* one of ours may have died: what it sent is not ours */
}

static void got(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct elector *e = call->data;
    struct json_doc *d = json_doc_new();
    struct json *lease = NULL;
    call_ended(e, &e->reads, status);
    if (e->close.begun) {
        end_if_closing(e);
    } else if (status == ERR_NOT_FOUND) {
        set_leading(e, false);
        create(e);
    } else if (status != 0 || json_parse(d, body, &lease, NULL) != 0) {
        log_warn(e->env->log, "cannot read the lease", "reason=\"%s\"", why == NULL ? "no JSON" : why->message);
        again(e, status == ERR_TIMEOUT ? NEXT_SERVER_MS : e->options.retry_ms);
    } else {
        consider(e, d, lease);
    }
    json_doc_free(d);
}

/* A standby changes the Lease's metadata. The conflict with that would cost time that slow writes need. */
static struct json *newest_of(struct elector *e, struct json_doc *d, struct json *held)
{
    if (e->watch == NULL)
        return held;

    char *key = mem_printf("%s/%s", e->options.namespace, e->options.name);
    struct object *object = informer_get(e->watch, slice_str(key));
    mem_free(key);

    struct json *watched = object == NULL ? NULL : object_tree(object, d);
    return shows_sent(e, json_get(watched, "spec")) && version_of(watched) >= version_of(held) ? watched : held;
}

/* One write, as long as nobody else has written: its version guards it. */
static bool renew(struct elector *e)
{
    struct json_doc *d = json_doc_new();
    struct json *lease = NULL;
    bool known = e->leads && e->held.size > 0 && json_parse(d, buf_slice(&e->held), &lease, NULL) == 0;
    if (known)
        update(e, d, newest_of(e, d, lease), false);
    json_doc_free(d);
    return known;
}

/* The Lease itself shows whether the term is over. */
static void on_fenced(void *arg)
{
    struct elector *e = arg;
    if (!e->leads || e->busy)
        return;
    buf_reset(&e->held);
    again(e, 0);
}

/* A few failing informers point to their resources, which would fail for any other leader too. */
static bool is_blind(struct elector *e)
{
    const struct kube_informer_counts *informers = kube_client_informers(e->client);
    const uint64_t now = clock_monotonic_ms(&e->env->clock);
    if (informers->failing * 2 <= informers->all)
        e->sighted_ms = now;
    return now - e->sighted_ms >= BLIND_MS_MAX;
}

static void look(struct timer *t)
{
    struct elector *e = container_of(t, struct elector, next);
    e->hurries = false;
    if (e->leads && is_blind(e)) {
        log_warn(e->env->log, "giving up the Lease: most watches keep failing", "lease=%s/%s", e->options.namespace, e->options.name);
        set_leading(e, false);
        again(e, (e->sent_factor + 1) * e->options.lease_ms); /* it expires, and a standby has time to take it */
        return;
    }
    e->is_last_resort &= kube_client_is_cut_off(e->client);
    if (e->leads && kube_client_is_cut_off(e->client) && !e->is_last_resort) {
        log_warn(e->env->log, "giving up the Lease: this host's API server has lost the store", "lease=%s/%s", e->options.namespace, e->options.name);
        set_leading(e, false);
        release(e);
        return;
    }
    if (renew(e))
        return;
    e->call = new_call(e, &e->reads, got);
    mem_free(e->cached_path);
    e->cached_path = e->follows ? mem_printf("%s?resourceVersion=%s", e->path, e->seen) : NULL; /* not older than that */
    kube_get(e->client, &e->call, e->follows ? e->cached_path : e->path);
    e->follows = false;
}

#define ELECTOR_RELEASE_MS 1000 /* what the Lease's end would bring anyway is not worth waiting for longer */

static void give_up_release(struct timer *t)
{
    struct elector *e = container_of(t, struct elector, deadline);
    if (e->busy)
        kube_cancel(e->client, &e->call);
}

static void elector_free(struct deferred *d)
{
    struct elector *e = container_of(d, struct elector, closed_turn);
    loop_timer_stop(&e->env->loop, &e->deadline);
    mem_free(e->path);
    mem_free(e->cached_path);
    mem_free(e->collection);
    mem_free(e->identity);
    mem_free(e->seen);
    mem_free(e->since);
    buf_release(&e->seen_spec);
    buf_release(&e->patch);
    buf_release(&e->held);
    closing_free(e->close, e);
}

struct elector *elector_new(struct kube_client *c, const struct elector_options *o)
{
    struct elector *e = NEW(struct elector);
    e->client = c;
    e->env = kube_client_env(c);
    e->options = *o;
    if (o->lease_ms == 0) {
        e->options.lease_ms = 15000;
        e->options.renew_ms = 10000;
        e->options.retry_ms = 2000;
    }
    e->reads = e->writes = (struct adaptive_timeout){.base_ms = e->options.renew_ms / 2};
    e->identity = mem_strdup(o->identity);
    e->collection = kube_path("/apis/coordination.k8s.io/v1/namespaces/%s/leases", o->namespace);
    e->path = kube_path("/apis/coordination.k8s.io/v1/namespaces/%s/leases/%s", o->namespace, o->name);
    kube_client_on_fenced(c, on_fenced, e);
    timer_init(&e->next, look);
    timer_init(&e->next_poll, poll_lease);
    timer_init(&e->deadline, too_late);
    deferred_init(&e->closed_turn, elector_free);
    loop_timer_start(&e->env->loop, &e->next, 0);
    return e;
}

uint64_t elector_deadline_ms(const struct elector *e) { return e->deadline_ms; }

bool elector_leads(const struct elector *e) { return e->leads; }
bool elector_is_overdue(const struct elector *e) { return e->is_overdue; }
bool elector_stands_by(const struct elector *e) { return e->stands_by; }
uint64_t elector_term_version(const struct elector *e) { return e->term_version; }

/* Gives the lease back by a patch that only applies while we hold it: a test of holderIdentity comes first. */
static void release(struct elector *e)
{
    struct buf patch = {0};
    buf_append_str(&patch, "[{\"op\":\"test\",\"path\":\"/spec/holderIdentity\",\"value\":");
    json_print_string(slice_str(e->identity), &patch);
    buf_append_str(&patch, "},{\"op\":\"replace\",\"path\":\"/spec/holderIdentity\",\"value\":\"\"}]");
    e->call = new_call(e, &e->writes, patched);
    kube_patch(e->client, &e->call, e->path, KUBE_PATCH_JSON, buf_slice(&patch));
    buf_release(&patch);
}

void elector_close(struct elector *e, void (*closed)(void *arg), void *arg)
{
    bool led = e->leads;
    kube_client_on_fenced(e->client, NULL, NULL);
    loop_timer_stop(&e->env->loop, &e->next);
    loop_timer_stop(&e->env->loop, &e->next_poll);
    loop_timer_stop(&e->env->loop, &e->deadline);
    set_leading(e, false);
    set_standing_by(e, false);
    closing_begin(&e->close, closed, arg);
    if (e->is_polling)
        kube_cancel(e->client, &e->poll);
    if (led && !e->busy)
        release(e);
    timer_init(&e->deadline, give_up_release);
    loop_timer_start(&e->env->loop, &e->deadline, ELECTOR_RELEASE_MS);
    end_if_closing(e);
}
