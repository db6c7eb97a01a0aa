/* See begin.h. */
#include "common/base.h"

#include "raftstore/begin.h"

/* Who this member is. *ret_known: the folder says so. */
static int identify(struct disk *disk, const struct begin_options *o, struct identity *ret, bool *ret_known, struct stored_files *ret_files,
                    struct err *reterr)
{
    int known = identity_load(disk, ret, reterr);
    if (known < 0)
        return known;
    *ret_known = known == 1;
    if (known == 1 && memcmp(ret->cluster_id, o->cluster_id, sizeof o->cluster_id) != 0)
        return err_set(reterr, ERR_IDENTITY, "the data directory belongs to a member of another cluster");
    if (known == 1 && o->member_id != 0 && ret->named_id != o->member_id && ret->member_id != o->member_id)
        return err_set(reterr, ERR_IDENTITY, "the data directory belongs to member %016llx, not to %016llx",
                       (unsigned long long)ret->named_id, (unsigned long long)o->member_id);
    if (known == 1 && o->member_id != 0) /* keelson recover changes the flag to the generated ID, and it must outlast that ID */
        ret->named_id = o->member_id;
    if (known == 0) {
        *ret = (struct identity){.member_id = o->member_id, .named_id = o->member_id};
        memcpy(ret->cluster_id, o->cluster_id, sizeof o->cluster_id);
    }
    int status = identity_stored_files(disk, ret_files, reterr);
    ret->damaged = (uint8_t)MAX(ret->damaged, ret_files->damaged); /* after a lost identity file, their names must not be used again */
    return status;
}

/* A folder without an identity is a founding member's. What it holds is of no use to the other kind: a witness's snapshots have no
 * state, and a witness would take no heed of any. */
static int check_kind(const struct begin_options *o, struct identity *identity, bool known, bool has_state, struct err *reterr)
{
    const struct member *founder = configuration_member(o->members, identity->member_id);
    if (!known)
        identity->witness = has_state ? founder != NULL && founder->witness : o->witness;
    if (identity->witness == o->witness)
        return 0;
    return err_set(reterr, ERR_IDENTITY, identity->witness ? "the data directory belongs to a witness and holds no state: use --witness, or another directory"
                                                           : "the data directory belongs to a member with state: a witness needs its own");
}

/* The list of members is saved after the log is created, so a restored directory has neither. */
static bool lost_log(struct disk *disk, struct stored_files files)
{
    struct configuration saved = {0};
    if (!files.log)
        identity_members_load(disk, &saved);
    return saved.count > 1;
}

int begin_look(struct disk *disk, const struct begin_options *o, struct random *random, struct identity *ret, enum begin_how *ret_how,
               struct err *reterr)
{
    struct identity identity;
    struct stored_files files = {0};
    bool known = false, founding = o->members->count > 0 && o->join_count == 0;
    int status = identify(disk, o, &identity, &known, &files, reterr);
    const bool has_state = files.log || files.snapshot;
    if (status == 0 && has_state && identity.member_id == 0)
        status = err_set(reterr, ERR_IDENTITY, "the data directory has no identity file: specify the ID of its member with --member-id");
    if (status == 0)
        status = check_kind(o, &identity, known, has_state, reterr);
    if (status != 0)
        return status;
    if (known && (!has_state || identity.setting_aside)) { /* it had begun to */
        *ret_how = BEGIN_JOIN;
    } else if (lost_log(disk, files)) {
        status = begin_damaged(&identity, random, &(struct err){.code = ERR_CORRUPT, .message = "the log is missing"}, reterr);
        *ret_how = BEGIN_JOIN;
    } else if (!has_state && founding && o->existing) { /* it was there, and its folder is not any more */
        identity_renew(&identity, random);
        *ret_how = BEGIN_JOIN;
    } else if (!has_state && !founding) {
        if (identity.member_id == 0)
            identity_renew(&identity, random);
        *ret_how = BEGIN_JOIN;
    } else {
        *ret_how = founding && !known ? BEGIN_FOUND : BEGIN_ON;
    }
    *ret = identity;
    return status;
}

void begin_set_aside(struct identity *identity, struct random *random)
{
    identity_renew(identity, random);
    identity->damaged++;
    identity->setting_aside = true;
}

/* What this member has acknowledged may be among what is lost, so it may neither vote nor count again under its id. */
int begin_damaged(struct identity *identity, struct random *random, const struct err *why, struct err *reterr)
{
    if (identity->damaged >= DAMAGED_MAX)
        return err_set(reterr, why->code, "%s; the data directory already holds %d damaged logs that were set aside: check the disk, and then empty the directory, so that the member rejoins", why->message, DAMAGED_MAX);
    begin_set_aside(identity, random);
    return 0;
}

static void add_endpoint(struct rejoin_options *o, const char *address)
{
    for (size_t i = 0; i < o->endpoint_count; i++)
        if (strcmp(o->endpoints[i], address) == 0)
            return;
    if (address[0] != '\0' && o->endpoint_count < REJOIN_ENDPOINTS_MAX)
        (void)member_text(o->endpoints[o->endpoint_count++], slice_str(address)); /* it was one before */
}

void begin_endpoints(struct disk *disk, const struct begin_options *o, const struct identity *identity, struct rejoin_options *ret)
{
    struct configuration saved;
    identity_members_load(disk, &saved);
    const struct configuration *all[] = {&saved, o->members};
    for (size_t i = 0; i < o->join_count; i++)
        add_endpoint(ret, o->join[i]);
    for (size_t k = 0; k < ARRAY_LEN(all); k++)
        for (size_t i = 0; i < all[k]->count; i++)
            if (all[k]->members[i].id != identity->member_id && all[k]->members[i].id != identity->replaces &&
                strcmp(all[k]->members[i].client_address, o->client_address) != 0)
                add_endpoint(ret, all[k]->members[i].client_address);
}
