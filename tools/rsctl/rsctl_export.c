/* rsctl export: saves the whole store to a file that etcd can restore. */
#include "common/base.h"
#include "tools/rsctl/rsctl_etcd.h"

int rsctl_export(struct rsctl *r)
{
    uint64_t bytes;
    if (r->argument_count != 1)
        return rsctl_usage("export requires a FILE");
    const char *file = r->arguments[0];
    int code = rsctl_authenticate(r);
    if (code == RSCTL_OK)
        code = rsctl_download(r, file, &bytes);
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
