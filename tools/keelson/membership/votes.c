/* Decides about members of the store without I/O; see membership.h. */
#include "common/base.h"
#include "tools/keelson/membership/membership.h"

#include <inttypes.h>
#include <stdio.h>

const struct member_state *membership_own(const struct members_state *s, const struct own_store *own)
{
    const struct member_state *replaced = NULL;
    for (const struct member_state *m = s->list; m < s->list + s->count; m++) {
        if (m->id == own->id)
            return m;
        if (m->id == own->replaces)
            replaced = m;
    }
    return replaced;
}

struct slice membership_host(struct slice address)
{
    if (address.size == 0 || address.data[0] != '[')
        return slice_cut(&address, ':');
    address = slice_from(address, 1);
    return slice_cut(&address, ']');
}

static bool is_called(const struct member_state *m, const char *word)
{
    char id[17];
    (void)snprintf(id, sizeof id, "%016" PRIx64, m->id);
    return strcmp(word, m->name) == 0 || strcmp(word, id) == 0 || strcmp(word, m->address) == 0 ||
           slice_is(membership_host(slice_str(m->address)), word);
}

int membership_find(const struct members_state *s, const char *word, const struct member_state **ret,
                    struct err *reterr)
{
    const struct member_state *found = NULL;
    SCOPED(buf_release) struct buf all = {0};
    size_t count = 0;
    for (const struct member_state *m = s->list; word[0] != '\0' && m < s->list + s->count; m++)
        if (is_called(m, word)) {
            buf_printf(&all, "%s%016" PRIx64 " (%s, %s)", count++ > 0 ? ", " : "", m->id, m->address,
                       m->responds ? "responds" : "does not respond");
            found = m;
        }
    const int rv = count == 0  ? err_set(reterr, ERR_NOT_FOUND,
                                         "there is no master %s: keelson master list shows the masters", word)
                   : count > 1 ? err_set(reterr, ERR_CONFLICT, "%zu masters are called %s, so give the ID of one: %s",
                                         count, word, all.data)
                               : 0;
    if (rv == 0)
        *ret = found;
    return rv;
}

bool membership_is_last(const struct members_state *s, const struct member_state *m)
{
    for (const struct member_state *other = s->list; other < s->list + s->count; other++)
        if (other != m && !other->witness)
            return false;
    return true;
}

int membership_can_lose(const struct members_state *s, const struct member_state *m, struct err *reterr)
{
    size_t voters = 0, responding = 0;
    for (const struct member_state *one = s->list; one < s->list + s->count; one++) {
        voters += !one->is_learner;
        responding += !one->is_learner && one->responds;
    }
    if (responding <= voters / 2)
        return err_set(reterr, ERR_UNAVAILABLE,
                       "the store has no quorum, so its members cannot change: %zu of %zu masters respond, and %zu are "
                       "needed. Start the others, or run keelson recover if they are permanently lost",
                       responding, voters, voters / 2 + 1);
    voters -= !m->is_learner;
    responding -= !m->is_learner && m->responds;
    if (responding <= voters / 2)
        return err_set(reterr, ERR_CONFLICT,
                       "without %s the store would have no quorum: %zu of the other %zu masters respond, and %zu are "
                       "needed. Start the others, or remove lost ones first with keelson master remove",
                       m->name, responding, voters, voters / 2 + 1);
    return 0;
}

int membership_name_is_free(const struct members_state *s, const char *name, const char *host, struct err *reterr)
{
    for (const struct member_state *m = s->list; m < s->list + s->count; m++) {
        if (strcmp(m->name, name) != 0 || slice_is(membership_host(slice_str(m->address)), host))
            continue;
        if (m->responds)
            return err_set(reterr, ERR_EXISTS, "a master named %s is running at %s: choose another name with --host",
                           name, m->address);
        return err_set(reterr, ERR_EXISTS,
                       "the cluster has a master named %s at %s, which does not respond: if this host replaces it, "
                       "first run keelson master remove %016" PRIx64 " on a master; otherwise choose another --host",
                       name, m->address, m->id);
    }
    return 0;
}
