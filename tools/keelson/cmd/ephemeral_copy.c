/* Makes an ephemeral cluster a copy of a backup, and gives it simulated nodes. ephemeral.c calls this.
 *
 * The copy has CAs and a token key of its own, so no credential is valid in both clusters. Its API server is isolated:
 * it connects to nothing but its store. The other processes connect only to that API server. */
#include "common/base.h"
#include "tools/keelson/cmd/ephemeral_copy.h"

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/state/files.h"

#define NODE_READY_MS 120000

/* The Nodes are silent until the report is done. The user's arguments come last, so they count. */
static int plan_rehearsal(const struct source *s, struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *given = mem_strdup(c->apiserver_arguments);
    const int size =
        snprintf(c->apiserver_arguments, sizeof c->apiserver_arguments, "--emulated-version=1.%u %s", s->minor, given);

    (void)snprintf(c->node_grace, sizeof c->node_grace, "1h");
    return (size_t)size < sizeof c->apiserver_arguments
               ? 0
               : err_set(reterr, ERR_TOO_LARGE, "the API server's arguments are too long");
}

int copy_plan(const struct source *s, struct cluster *c, struct err *reterr)
{
    static const char *const taken[] = {"clusterCIDR", "serviceCIDR", "clusterDomain", "dualStack", "nodePortRange"};
    struct cluster *original = NEW(struct cluster);
    const int rv = handover_take_settings(s->handover, original, reterr);
    for (size_t i = 0; i < ARRAY_LEN(taken); i++) {
        const struct setting *setting = setting_find(taken[i]);
        memcpy(setting_field(setting, c), setting_field(setting, original), setting->size);
    }
    mem_free(original);
    c->ipv6 = json_bool_at(s->handover, "ipv6", false);
    c->has_encryption_key = json_string_at(s->handover, "encryption.text").size > 0;
    c->local.is_copy = true;
    return rv == 0 && s->foreign ? plan_rehearsal(s, c, reterr) : rv;
}

int copy_restore(struct source *s, const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *keys = mem_printf(KEELSON_ENCRYPTION_FILE, c->directory),
                     *store = mem_printf("%s/data/%s/store", c->directory, c->members[0].name);
    int rv = c->has_encryption_key ? file_write(keys, json_string_at(s->handover, "encryption.text"), 0600, reterr) : 0;
    if (rv == 0)
        rv = source_restore(s, c, store, reterr);
    if (rv == 0)
        (void)printf(
            "this copy simulates its nodes, skips admission webhooks, and connects to nothing outside itself\n");
    return rv;
}

static int list_name(void *names, const struct json *node, UNUSED struct err *why)
{
    buf_printf(names, "%.*s\n", SLICE_ARGS(json_string_at(node, "metadata.name")));
    return 0;
}

int copy_list_nodes(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    SCOPED(buf_release) struct buf names = {0};
    int rv = a == NULL ? ERR_TLS : api_each(a, "/api/v1/nodes?limit=500", list_name, &names, reterr);
    if (rv == 0)
        rv = state_write(c, KEELSON_ADOPTED_FILE, buf_slice(&names), reterr);
    return rv;
}

/* They register in the order of their numbers. */
int simulated_nodes_await(const struct cluster *c, struct err *reterr)
{
    char room[DECIMAL_TEXT_SIZE];
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    SCOPED_TEXT char *name =
                         mem_printf(KEELSON_SIMULATED_PREFIX "-%s", decimal_text(c->local.simulated - 1, room).data),
                     *path = kube_path("/api/v1/nodes/%s", name);
    return a == NULL ? ERR_TLS : api_await(a, path, node_is_ready, NODE_READY_MS, NULL, NULL, reterr);
}
