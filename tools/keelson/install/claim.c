/* Takes and releases the claim on a host's name; see claim.h. */
#include "common/base.h"
#include "tools/keelson/install/claim.h"

#include <stdlib.h>
#include <time.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/membership/clocks.h"

#define ANNOTATION "keelson.io/joining"
#define CONFLICTS_MAX 10 /* a running agent renews the Lease */

/* One version of the Lease. */
struct claim {
    struct json_doc *d;
    struct json *lease; /* NULL: it does not exist */
    const char *path;
    const char *address; /* NULL: there is no claim */
    int64_t since_s;
};

static int claim_read(struct api *a, struct claim *x, struct err *reterr)
{
    const int status = api_request(a, "GET", x->path, NULL, x->d, &x->lease, reterr);
    if (status != 200)
        x->lease = NULL;

    struct slice rest = json_string(json_get(json_at(x->lease, "metadata.annotations"), ANNOTATION));
    const struct slice address = slice_cut(&rest, ' ');
    x->address = rest.size > 0 ? json_string(json_new_string(x->d, address)).data : NULL;
    x->since_s = rest.size > 0 ? strtoll(rest.data, NULL, 10) : 0;
    return status == 404 ? 0 : api_result(status, reterr);
}

/* Returns what api_request does: 404 or 409 if the Lease has changed since it was read. */
static int claim_write(struct api *a, const struct cluster *c, const struct claim *x, struct json *value,
                       struct err *reterr)
{
    struct json *change = json_new_object(x->d), *metadata = json_ensure_object(x->d, change, "metadata");
    json_set_str(x->d, metadata, "name", c->host.name);
    json_set(x->d, json_ensure_object(x->d, metadata, "annotations"), ANNOTATION, value);
    if (x->lease == NULL)
        return api_send(a, "POST", NODE_LEASES, change, reterr);

    json_set_string(x->d, metadata, "resourceVersion", json_string_at(x->lease, "metadata.resourceVersion"));
    return api_send(a, "PATCH", x->path, change, reterr);
}

static int try_take(struct api *a, const struct cluster *c, struct claim *x, struct err *reterr)
{
    const int64_t now_s = time(NULL);
    if (x->address != NULL && !install_has_address(x->address) && time_is_recent(x->since_s, now_s, CLAIM_S))
        return err_set(reterr, ERR_EXISTS,
                       "another host is joining as %s, at %.64s: choose another name with --host. If that join was "
                       "given up, wait %d minutes, or run kubectl -n kube-node-lease delete lease %s",
                       c->host.name, x->address, CLAIM_S / 60, c->host.name);

    SCOPED_TEXT char *text = mem_printf("%s %lld", c->members[0].address, (long long)now_s);
    const int status = claim_write(a, c, x, json_new_str(x->d, text), reterr);
    if (status >= 300)
        (void)err_wrap(reterr, reterr->code, "claim the name %s", c->host.name); /* the status decides on a retry */
    return status;
}

/* A Lease that no agent has renewed was created for the claim. */
static int try_release(struct api *a, const struct cluster *c, struct claim *x, struct err *reterr)
{
    struct json *response;
    if (x->address == NULL || !install_has_address(x->address))
        return 200;
    if (json_at(x->lease, "spec.renewTime") == NULL &&
        api_delete(a, x->path, (struct api_deletion){.judged = x->lease}, x->d, &response, reterr) == 200)
        return 200;
    return claim_write(a, c, x, json_new_null(x->d), reterr);
}

static int update(struct api *a, const struct cluster *c,
                  int (*attempt)(struct api *, const struct cluster *, struct claim *, struct err *),
                  struct err *reterr)
{
    SCOPED_TEXT char *path = kube_path(NODE_LEASES "/%s", c->host.name);
    struct claim x = {.d = json_doc_new(), .path = path};
    int status = 409;
    for (int i = 0; (status == 404 || status == 409) && i < CONFLICTS_MAX; i++) {
        status = claim_read(a, &x, reterr);
        if (status == 0)
            status = attempt(a, c, &x, reterr);
    }

    json_doc_free(x.d);
    return api_result(status, reterr);
}

int claim_take(struct api *a, const struct cluster *c, struct err *reterr) { return update(a, c, try_take, reterr); }

void claim_release(struct api *a, const struct cluster *c) { (void)update(a, c, try_release, &(struct err){0}); }
