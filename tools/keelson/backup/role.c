/* Reads the Nodes of a restored store; see role.h. Unlike a recorded flag, they are also in the backups of earlier
 * releases, and do not depend on which master took the backup. */
#include "common/base.h"
#include "tools/keelson/backup/role.h"

#include "common/map.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/backup/store_snapshot.h"
#include "tools/keelson/membership/membership.h"

/* Adds the Node's name and addresses, if it has keelson's agent. */
static void add_agent(void *agents, struct slice stored)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node;
    if (json_parse(d, stored, &node, NULL) == 0 && !node_has_kubelet(node)) {
        map_put(agents, json_string_at(node, "metadata.name"), agents);
        for (struct json_iterator i = json_iterate(json_at(node, "status.addresses")); json_next(&i);)
            map_put(agents, json_string_at(i.value, "address"), agents);
    }
}

static bool has_all(const struct map *agents, const struct json *masters)
{
    for (struct json_iterator i = json_iterate(masters); json_next(&i);)
        if (map_get(agents, membership_host(json_string(i.value))) == NULL)
            return false;
    return json_size(masters) > 0;
}

int role_runs_pods(const char *store, const char *host, const struct json *masters, bool *ret, struct err *reterr)
{
    SCOPED(map_release) struct map agents = {0};
    const int rv = store_snapshot_each_node(store, add_agent, &agents, reterr);
    *ret = map_get(&agents, slice_str(host)) != NULL || has_all(&agents, masters);
    return rv;
}
