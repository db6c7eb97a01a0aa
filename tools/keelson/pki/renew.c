/* Renews an installed host's certificates after two thirds of their validity; the supervisor calls it. A master
 * signs its own, and a node requests new ones with its current certificate. Processes reload the new files
 * themselves. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"

#define LOOK_AGAIN_S 3600 /* at the latest, in case the files were replaced or the clock was set */

int64_t certificate_due_s(const struct validity *v) { return v->since_s + (v->until_s - v->since_s) / 3 * 2; }

int64_t certificate_late_s(const struct validity *v)
{
    return certificate_due_s(v) + (v->until_s - certificate_due_s(v)) / 2;
}

/* A certificate that is not valid yet is due at once. But if the CA is not valid yet either, the clock is behind now. */
static int64_t renew_at_s(const struct cluster *c, const struct validity *v, int64_t now_s)
{
    struct validity ca;
    const bool was_ahead = validity_is_future(v, now_s) && certificate_validity(c, "ca", &ca, NULL) == 0 &&
                           !validity_is_future(&ca, now_s);
    return was_ahead ? now_s : certificate_due_s(v);
}

/* Lists the host's CAs and the certificates that they signed. */
static size_t files_of(const struct cluster *c, struct leaf leaves[LEAVES_MAX], const char *ret[LEAVES_MAX + 3])
{
    static const char *const authorities[] = {"ca", "store-ca", "front-proxy-ca"};
    size_t n = 0;
    for (size_t i = 0; i < (cluster_has_master(c) ? ARRAY_LEN(authorities) : c->host.witness ? 2 : 1); i++)
        ret[n++] = authorities[i];
    for (size_t i = 0, count = leaves_of(c, leaves); i < count; i++)
        ret[n++] = leaves[i].file;
    return n;
}

int64_t renewal_due_s(const struct cluster *c)
{
    struct leaf leaves[LEAVES_MAX];
    const int64_t now_s = time(NULL);
    const char *files[LEAVES_MAX + 3];
    int64_t first_s = now_s + LOOK_AGAIN_S;
    for (size_t i = 0, count = files_of(c, leaves, files); i < count; i++)
        if (pair_is_interrupted(c, files[i]))
            return now_s;
    for (size_t i = 0, count = leaves_of(c, leaves); i < count; i++) {
        struct validity validity;
        const bool good = certificate_validity(c, leaves[i].file, &validity, NULL) == 0 &&
                          (!cluster_has_master(c) || leaf_is_current(c, &leaves[i])); /* a node cannot sign it itself */
        first_s = MIN(first_s, good ? renew_at_s(c, &validity, now_s) : now_s);
    }
    return first_s;
}

/* --- a node --- */

static int ask(const struct cluster *c, const struct leaf *l, struct err *reterr)
{
    struct validity validity;
    int64_t since_s;
    if (certificate_validity(c, "node", &validity, reterr) != 0 || validity.until_s <= time(NULL))
        return err_set(reterr, ERR_UNAUTHORIZED,
                       "this node's certificate has expired by this host's clock. If that is right, run keelson token "
                       "on a master, and join again with the command that it prints");
    if (validity_is_future(&validity, time(NULL)))
        return err_set(reterr, ERR_UNAUTHORIZED,
                       "this node's certificate is not valid yet by this host's clock. If that is right, run keelson "
                       "token on a master, and join again with the command that it prints");
    SCOPED_API struct api *a = cluster_api(c, "node", NULL, 0, reterr);
    return a == NULL ? ERR_TLS : node_certificate(a, c, l->file, l->server, &since_s, reterr);
}

/* --- both --- */

int certificates_lock(const struct cluster *c, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    const char *files[LEAVES_MAX + 3];
    SCOPED_TEXT char *path = mem_printf("%s/pki", c->directory);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) != 0) {
        (void)err_set_errno(reterr, errno, "lock %s", path);
        if (fd >= 0)
            (void)close(fd);
        fd = -1;
    }
    for (size_t i = 0, count = files_of(c, leaves, files); fd >= 0 && i < count; i++)
        pair_finish(c, files[i]);
    return fd;
}

/* True if a process died after it had renewed the administrator's certificate. */
static bool kubeconfig_is_stale(const struct cluster *c)
{
    struct stat certificate, kubeconfig;
    SCOPED_TEXT char *certificate_path = mem_printf("%s/pki/admin.crt", c->directory);
    SCOPED_TEXT char *kubeconfig_path = mem_printf("%s/admin.kubeconfig", c->directory);
    return stat(certificate_path, &certificate) == 0 && stat(kubeconfig_path, &kubeconfig) == 0 &&
           kubeconfig.st_mtime < certificate.st_mtime;
}

int renewal_run(const struct cluster *c, struct err *reterr)
{
    const int fd = certificates_lock(c, reterr);
    if (fd < 0)
        return ERR_IO;
    int rv = certificates_renew(c, cluster_has_master(c), reterr);
    (void)close(fd);
    return rv;
}

int certificates_renew(const struct cluster *c, bool rotated, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    bool admin = false;
    int rv = 0;
    struct err pending = {0};
    for (size_t i = 0, count = leaves_of(c, leaves); !cluster_has_master(c) && i < count; i++)
        if (!leaves[i].server)
            node_certificate_fall_back(c, leaves[i].file);
    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++) {
        const struct leaf *l = &leaves[i];
        struct validity validity;
        char until[TIME_TEXT_MAX];
        const int64_t now_s = time(NULL);
        if (certificate_validity(c, l->file, &validity, NULL) == 0 && renew_at_s(c, &validity, now_s) > now_s &&
            (!rotated || leaf_is_current(c, l)))
            continue;
        rv = cluster_has_store(c) ? leaf_issue(c, l, reterr) : ask(c, l, reterr);
        if (rv == ERR_TIMEOUT && l->server) { /* it may wait for an administrator; the other certificates must not */
            pending = *reterr;
            rv = 0;
            continue;
        }
        if (rv == 0)
            rv = certificate_validity(c, l->file, &validity, reterr);
        if (rv != 0)
            return err_wrap(reterr, rv, "renew the certificate %s", l->file);
        time_format(validity.until_s * 1000000, 0, until);
        (void)fprintf(stderr, "renewed the certificate %s: valid until %s\n", l->file, until);
        admin |= strcmp(l->file, "admin") == 0;
    }
    if (pending.code != 0)
        return err_set(reterr, ERR_TIMEOUT, "%s", pending.message);
    return rv == 0 && (admin || kubeconfig_is_stale(c)) ? kubeconfig_make(c, reterr) : rv;
}

/* --- as text --- */

static void validity_print(const struct cluster *c, const char *file, struct buf *out)
{
    struct validity validity;
    struct err why;
    const int64_t now_s = time(NULL);
    if (certificate_validity(c, file, &validity, &why) != 0) {
        buf_printf(out, "%-28s %s\n", file, why.message);
        return;
    }
    const int64_t left_s = validity.until_s - now_s;
    const bool late = now_s >= certificate_late_s(&validity), early = validity_is_future(&validity, now_s);
    char until[TIME_TEXT_MAX], left[32];
    time_format(validity.until_s * 1000000, 0, until);
    if (left_s >= 2 * 86400 || left_s <= 0)
        (void)snprintf(left, sizeof left, "%lld", (long long)(MAX(left_s, (int64_t)0) / 86400));
    else
        (void)snprintf(left, sizeof left, "%.2f", (double)left_s / 86400);
    if (c->installed || late || early)
        buf_printf(out, "%-28s %-10s %s%s\n", file, left, until,
                   left_s <= 0 ? "  EXPIRED"
                   : early     ? "  NOT VALID YET"
                   : late      ? "  EXPIRES SOON"
                               : "");
}

void certificates_each(const struct cluster *c, void (*see)(void *arg, const char *file, int64_t until_s), void *arg)
{
    struct leaf leaves[LEAVES_MAX];
    const char *files[LEAVES_MAX + 3];
    struct validity validity;
    for (size_t i = 0, count = files_of(c, leaves, files); i < count; i++)
        if (certificate_validity(c, files[i], &validity, NULL) == 0)
            see(arg, files[i], validity.until_s);
}

void certificates_print(const struct cluster *c, struct buf *out)
{
    struct leaf leaves[LEAVES_MAX];
    const char *files[LEAVES_MAX + 3];
    SCOPED(buf_release) struct buf lines = {0};
    for (size_t i = 0, count = files_of(c, leaves, files); i < count; i++)
        validity_print(c, files[i], &lines);
    if (lines.size > 0)
        buf_printf(out, "%-28s %-10s %s\n%s", "CERTIFICATE", "DAYS LEFT", "VALID UNTIL", lines.data);
}
