/* Loads and saves a member's roster; founding.h has the contract. */
#include "common/base.h"

#include "raftstore/founding.h"

#define RETRY_MS 2000

static void save(struct founding *f);

static void saved(struct file_save *s, int status, const struct err *why)
{
    struct founding *f = container_of(s, struct founding, save);
    f->saving = false;
    if (status == 0)
        f->durable = f->writing;
    if (status == 0 && f->changed)
        save(f);
    f->saved(f, status, why);
}

static void save(struct founding *f)
{
    f->changed = f->saving;
    if (f->saving)
        return;

    f->saving = true;
    f->writing = f->roster;
    f->save.done = saved;
    identity_roster_save(&f->save, &f->env->disk, &f->writing);
}

static void retry_due(struct timer *t) { save(container_of(t, struct founding, retry)); }

void founding_init(struct founding *f, struct env *env,
                   void (*on_saved)(struct founding *f, int status, const struct err *why))
{
    *f = (struct founding){.env = env, .saved = on_saved};
    timer_init(&f->retry, retry_due);
}

void founding_save_later(struct founding *f, const struct err *why)
{
    log_warn(f->env->log, "cannot save the roster", "why=\"%s\"", why->message);
    loop_timer_start(&f->env->loop, &f->retry, RETRY_MS);
}

void founding_stop(struct founding *f) { loop_timer_stop(&f->env->loop, &f->retry); }

static bool have_same_ids(const struct configuration *a, const struct configuration *b)
{
    for (size_t i = 0; i < a->count; i++)
        if (configuration_member(b, a->members[i].id) == NULL)
            return false;
    return a->count == b->count;
}

int founding_load(struct founding *f, const struct configuration *flags, struct driver_options *o, struct err *reterr)
{
    struct stored_files files;
    int status = identity_stored_files(&f->env->disk, &files, reterr);
    f->durable = (struct roster){0};
    if (status == 0 && files.log) /* a roster does not outlive its log */
        status = identity_roster_load(&f->env->disk, &f->durable, reterr);
    if (status == ERR_CORRUPT) /* the log may be intact, and the only one */
        return err_set(reterr, ERR_IO, "the file " ROSTER_NAME " in the data directory is damaged: remove it");
    if (status < 0)
        return status;

    if (f->durable.member_id != o->member_id)
        f->durable = (struct roster){0};
    f->roster = f->durable;
    f->roster.member_id = o->member_id;
    f->adopts = files.log && !founding_is_durable(f);

    /* One of several founders has decided nothing before it meets another, so a mistake can still be corrected. */
    const struct configuration *stored = &f->roster.founders;
    const bool is_fixed = stored->count == 1 || (stored->count > 1 && f->roster.seen_count > 0);
    o->bootstrap = is_fixed ? roster_readdress(stored, flags) : *flags;
    if (f->adopts && flags->count > 0) {
        identity_members_load(&f->env->disk, &o->last_known);
        o->last_known = roster_readdress(&o->last_known, flags);
    }
    return 0;
}

/* An earlier release did not record which members have run, so all of them may have. */
static void presume_all_ran(struct founding *f, const struct driver *d)
{
    const struct configuration *c = driver_newest(d, NULL);
    for (size_t i = 0; i < c->count; i++)
        (void)roster_see(&f->roster, c->members[i].id, MARK_NONE, c);
}

void founding_begin(struct founding *f, const struct configuration *flags, const struct driver *d)
{
    uint64_t index;
    const struct configuration *first = driver_configuration(d, &index);
    if (index == 0)
        f->roster.founders = *first;
    if (index == 0 && flags->count > 0 && !have_same_ids(first, flags))
        log_warn(f->env->log, "--members differs from the founding members, and is ignored: add members with --join",
                 "founders=%zu listed=%zu", first->count, flags->count);

    struct driver_status status;
    driver_status(d, &status);
    const bool adopted = f->adopts && status.last_index > 0;
    const bool ran_unmarked = status.last_index > 0 && (f->adopts || founding_is_durable(f));
    if (f->roster.mark == MARK_NONE && flags->count > 0)
        f->roster.mark = roster_new_mark(&f->env->random, ran_unmarked);
    if (adopted)
        presume_all_ran(f, d);
    if (!founding_is_durable(f) || !have_same_ids(&f->roster.founders, &f->durable.founders))
        save(f);
    if (adopted) /* a restart would presume the same, so nothing waits for the file */
        f->durable = f->roster;
}

bool founding_is_durable(const struct founding *f)
{
    return f->durable.member_id == f->roster.member_id && f->durable.mark == f->roster.mark;
}

void founding_see(struct founding *f, uint64_t member, uint32_t mark, const struct driver *d)
{
    if (roster_see(&f->roster, member, mark, driver_newest(d, NULL)))
        save(f);
}

bool founding_is_stranger(const struct founding *f, uint64_t member, const struct driver *d)
{
    const struct configuration *c = driver_newest(d, NULL);
    const bool is_restored = f->roster.founders.count == 0; /* the first configuration came from a snapshot */
    return is_restored && c->count > 1 && configuration_member(c, member) == NULL;
}

bool founding_remembers(const struct founding *f, uint64_t member)
{
    return roster_mark_of(&f->durable, member) != MARK_NONE || roster_mark_of(&f->roster, member) <= MARK_RAN;
}
