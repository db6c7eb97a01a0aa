/* Prints the script that sets the limits of connection tracking; see conntrack_limits.h. */
#include "common/base.h"

#include "netproxy/services/conntrack_limits.h"

#define SCALED_MAX 1048576 /* as in kube-proxy, for machines with very many CPUs */

static void put_timeout(const char *state, unsigned ms, struct buf *out)
{
    if (ms > 0)
        buf_printf(out, "echo %u >nf_conntrack_tcp_timeout_%s\n", MAX(ms / 1000, 1u), state);
}

void conntrack_limits_script(const struct conntrack_limits *l, const char *directory, struct buf *out)
{
    if (l->per_core == 0 && l->established_ms == 0 && l->close_wait_ms == 0)
        return;
    /* The files need the module. Under systemd, the unit loads it. */
    buf_printf(out, "set -e\n[ -e '%1$s/nf_conntrack_max' ] || modprobe -q nf_conntrack\ncd '%1$s'\n", directory);
    put_timeout("established", l->established_ms, out);
    put_timeout("close_wait", l->close_wait_ms, out);
    if (l->per_core > 0)
        buf_printf(out,
                   "raise() { [ \"$(stat -c %%a $1)\" = 444 ] || [ \"$(cat $1)\" -ge $2 ] || echo $2 >$1; }\n"
                   "max=$(($(getconf _NPROCESSORS_ONLN) * %lld))\n"
                   "max=$((max < %d ? max : %d))\n"
                   "max=$((max > %lld ? max : %lld))\n"
                   "raise nf_conntrack_max $max\n"
                   "raise nf_conntrack_buckets $((max / 4))\n",
                   (long long)l->per_core, SCALED_MAX, SCALED_MAX, (long long)l->min, (long long)l->min);
}
