/* Cluster IDs with an epoch, and the file that keeps the newest one. Called by recover, restore and the load balancer.
 */
#include "common/base.h"
#include "tools/keelson/membership/epoch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/membership/clocks.h"

#define EPOCH_DIGITS 12
#define EPOCH_MARK "0e90c4ed"
#define ID_DIGITS 32

uint64_t epoch_of(struct slice cluster_id)
{
    char digits[EPOCH_DIGITS + 1] = "";
    if (cluster_id.size != ID_DIGITS || !slice_is(slice_from(cluster_id, ID_DIGITS - strlen(EPOCH_MARK)), EPOCH_MARK))
        return 0;
    memcpy(digits, cluster_id.data, EPOCH_DIGITS);
    return strtoull(digits, NULL, 16);
}

bool epoch_corrects(uint64_t epoch, uint64_t known)
{
    return epoch > 0 && !time_is_future((int64_t)(epoch / 1000), time(NULL)) &&
           time_is_future((int64_t)(known / 1000), time(NULL));
}

int epoch_advance(struct cluster *c, struct err *reterr)
{
    const uint64_t mask = (1ULL << 4 * EPOCH_DIGITS) - 1;
    struct timespec now;
    uint64_t noise;
    const int rv = random_bytes(&noise, sizeof noise, reterr);
    if (rv != 0)
        return rv;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* this clock always exists */
    /* A counter would not do: one backup may be restored twice. */
    const uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    const uint64_t epoch = MAX(now_ms, epoch_of(slice_str(c->id)) + 1);
    (void)snprintf(c->id, sizeof c->id, "%012" PRIx64 "%012" PRIx64 EPOCH_MARK, epoch & mask, noise & mask);
    return 0;
}

uint64_t epoch_load(const char *masters_file)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf(EPOCH_FILE, masters_file);
    return text_file_read(path, &text, NULL) == 0 ? strtoull(text.data, NULL, 10) : 0;
}

uint64_t epoch_seen(const struct cluster *c)
{
    SCOPED_TEXT char *masters = mem_printf("%s/apiservers", c->directory);
    return epoch_load(masters);
}

int epoch_save(const char *masters_file, uint64_t epoch, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf(EPOCH_FILE, masters_file), *text = mem_printf("%" PRIu64 "\n", epoch);
    return file_write_durably(path, slice_str(text), 0644, reterr);
}
