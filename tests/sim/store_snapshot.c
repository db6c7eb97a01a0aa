/* The limits of the state machine in a history, and the check that a snapshot which was written under them can be
 * loaded. Called by store_node.c and store_load.c. */
#include "common/base.h"

#include "tests/sim/store_sim.h"

#include "raftstore/log/snapfile.h"
#include "raftstore/state/session.h"

bool store_limits_scaled(const struct sim *s) { return s->options.scenario == NULL && s->options.seed % 2 == 1; }

struct apply *store_apply_new(const struct sim *s, struct apply_options o)
{
    static const struct session_limits small = {.count = SIM_CLIENTS_MAX, .result_bytes = 512, .total_bytes = 768};
    if (store_limits_scaled(s)) {
        o.session_limits = &small;
        o.piece_bytes = 1024;
    }
    return apply_new(&o);
}

static int load(struct sim_node *n, const struct snapfile_info *info, struct err *reterr)
{
    char name[SNAPFILE_NAME_MAX];
    struct snapfile_reader *reader;
    snapfile_name(info->index, info->term, name);
    int rv = snapfile_open(&n->env, name, info->cluster_id, &reader, reterr);
    if (rv != 0)
        return rv;
    struct apply *loaded = store_apply_new(n->sim, (struct apply_options){0});
    rv = snapfile_restore(reader, apply_machine(loaded), reterr); /* compares the hash */
    apply_free(loaded);
    snapfile_close(reader);
    return rv;
}

void store_check_snapshot(struct sim_node *n)
{
    struct store_truth *t = store_sim_truth(n->sim);
    const struct snapfile_info *info = &n->driver->snapshot;
    struct err why;
    if (t == NULL || info->index == 0 ||
        map_put(&t->snapshots, slice_of(&info->file_id, sizeof info->file_id), t) != NULL)
        return;
    if (load(n, info, &why) != 0)
        sim_violation(n->sim, "member %zu wrote a snapshot that cannot be loaded: %s", n->index, why.message);
}
