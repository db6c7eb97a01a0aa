/* Takes the masters that have left the cluster out of a move, so that the others can go back without them.
 *
 * Such a master has no manifest of kubeadm and no member of the store, so neither control plane can run there. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <stdio.h>

#include "common/kube/fields.h"

bool move_regroup(struct move_host *h, const struct json *names)
{
    const struct json *former = json_get(h->plan, "masters");
    const struct slice first = json_string(json_element(names, 0));
    struct json *left = json_new_array(h->doc);
    for (struct json_iterator i = json_iterate(names); json_next(&i);) {
        const struct json *master = json_find(former, "name", json_string(i.value));
        if (master != NULL)
            json_append(left, json_copy(h->doc, master));
    }

    const bool changes = !json_equal(left, former) || !slice_is(first, h->record.first);
    json_set(h->doc, h->plan, "masters", left);
    (void)snprintf(h->record.first, sizeof h->record.first, "%.*s", SLICE_ARGS(first));
    return changes;
}

/* Each run of keelson migrate back repeats this on all masters, so it may be interrupted between the two files. */
int move_regroup_durably(struct move_host *h, const char *names, struct err *reterr)
{
    struct json *list = NULL;
    int rv = move_plan_read(h, reterr);
    if (rv == 0)
        rv = json_parse(h->doc, slice_str(names), &list, reterr);
    if (rv != 0 || !move_regroup(h, list))
        return rv;

    const struct json *masters = json_get(h->plan, "masters");
    if (json_size(masters) != json_size(list) || json_find(masters, "name", json_string_at(h->plan, "self")) == NULL)
        return err_set(reterr, ERR_CONFLICT, "this master's plan does not fit the masters %s", names);
    if (!move_record_is_settled(&h->record))
        return err_set(reterr, ERR_CONFLICT, "this master has not finished an earlier run of keelson migrate");

    rv = move_plan_write(h, reterr);
    return rv == 0 ? move_record_write(h, &h->record, reterr) : rv;
}
