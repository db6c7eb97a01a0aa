/* rsctl export: saves the whole store to a file that etcd can restore. */
#include "common/base.h"
#include "tools/rsctl/rsctl_etcd.h"

/* The TTL of a lease needs a leader, here and in etcd, and no permission for a key. So that request fails over to a
 * member that is current. */
static int download_current(struct rsctl *r, const char *file, uint64_t *ret_bytes)
{
    struct buf response = {0};
    struct err err;
    const int status = rsctl_ask_etcd(r, "/etcdserverpb.Lease/LeaseTimeToLive", SLICE(""), &response, &err);
    const char *chosen = r->endpoints[0];
    buf_release(&response);
    const int code = status == ERR_CANCELED ? rsctl_complain(status, err.message) : rsctl_download(r, file, ret_bytes);
    if (code == RSCTL_OK && (status != 0 || r->endpoints[0] != chosen))
        rsctl_warn("%s did not confirm that it has a leader, so its data may be old", r->endpoints[0]);
    return code;
}

int rsctl_export(struct rsctl *r)
{
    uint64_t bytes = 0;
    if (r->argument_count != 1)
        return rsctl_usage("export requires a FILE");
    const char *file = r->arguments[0];
    int code = rsctl_authenticate(r);
    if (code == RSCTL_OK)
        code = download_current(r, file, &bytes);
    if (code != RSCTL_OK)
        return code;
    if (r->format == RSCTL_JSON) {
        buf_printf(&r->out, "{\"size\":%llu}\n", (unsigned long long)bytes);
        return code;
    }
    buf_printf(&r->out,
               "Exported %llu bytes to %s. Run this on each etcd machine, with its own name and address:\n  etcdutl "
               "snapshot restore %s --data-dir /var/lib/etcd --name NAME \\\n      --initial-cluster "
               "NAME=https://HOST:2380,… --initial-advertise-peer-urls https://HOST:2380\n(before etcd 3.5: etcdctl "
               "snapshot restore), then start etcd with the same flags. Writes after the export are not in the file.\n",
               (unsigned long long)bytes, file, file);
    return code;
}
