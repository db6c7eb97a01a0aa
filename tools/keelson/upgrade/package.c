/* Reads packages, and installs them on hosts; see package.h. */
#include "common/base.h"
#include "tools/keelson/upgrade/package.h"

#include <stdio.h>

#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define STAGING "/run/keelson-upgrade"

/* --- files --- */

/* Its first entry is keelson-VERSION-linux-ARCHITECTURE/. */
static bool read_archive(struct package *p)
{
    SCOPED(buf_release) struct buf names = {0};
    const bool is_listed = host_output(&names, NULL, "tar", "-tzf", p->file, NULL) == 0 && names.size > 0;
    char *system = is_listed ? strstr(names.data, "-linux-") : NULL;
    if (system != NULL)
        *system = ' ';

    const bool is =
        system != NULL && sscanf(names.data, "keelson-%63s linux-%15[a-z0-9]", p->version, p->architecture) == 2;
    (void)snprintf(p->format, sizeof p->format, "archive");
    return is;
}

static bool read_deb(struct package *p)
{
    struct buf fields = {0};
    const int rv = host_output(&fields, NULL, "dpkg-deb", "--show",
                               "--showformat=${Package}: ${Version} ${Architecture}", p->file, NULL);
    const bool is = rv == 0 && sscanf(fields.data, "keelson: %63s %15s", p->version, p->architecture) == 2;
    buf_release(&fields);

    for (char *tilde; (tilde = strchr(p->version, '~')) != NULL;)
        *tilde = '-';
    (void)snprintf(p->format, sizeof p->format, "deb");
    return is;
}

int package_read(const char *file, struct package *ret, struct err *reterr)
{
    struct package p = {.file = file};
    if (path_is_absent(file))
        return err_set(reterr, ERR_BAD_REQUEST, "--package %s: no such file", file);
    if (!read_archive(&p) && !read_deb(&p))
        return err_set(reterr, ERR_BAD_REQUEST, "--package %s: not a package or tarball of keelson", file);

    SCOPED(buf_release) struct buf sum = {0};
    const int rv = host_output(&sum, reterr, "sha256sum", "--zero", "--", file, NULL);
    if (rv == 0) {
        (void)snprintf(p.sha256, sizeof p.sha256, "%.64s", sum.data);
        *ret = p;
    }
    return rv;
}

int package_unpack(const struct package *p, const char *directory, struct err *reterr)
{
    SCOPED_TEXT char *prefix = mem_printf("%s/usr", directory),
                     *probe = mem_printf("%s/" PACKAGE_PROGRAMS "/apiserver", directory);
    int rv = directory_make(prefix, 0700, reterr);
    if (rv == 0 && strcmp(p->format, "deb") == 0)
        rv = host_run(reterr, "dpkg-deb", "--extract", "--", p->file, directory, NULL);
    else if (rv == 0)
        rv = host_run(reterr, "tar", "-C", prefix, "--strip-components=1", "-xzf", p->file, NULL);
    if (rv == 0)
        rv = host_run(reterr, probe, "--help", NULL);

    return rv;
}

/* A pre-release, such as 1.1.0-rc1, comes before its release. */
bool version_is_older(const char *version, const char *other)
{
    const size_t size = strcspn(version, "-");
    const bool same_release = size == strcspn(other, "-") && strncmp(version, other, size) == 0;

    if (same_release && version[size] != other[size])
        return version[size] == '-';
    return strverscmp(version, other) < 0;
}

/* --- hosts --- */

struct remote_call package_question(struct remote_call on, const char *directory)
{
    static const char script[] =
        "[ -f \"$1/cluster.json\" ] || { echo \"it has no cluster in $1: see --remote-dir\" >&2; exit 1; }; "
        "for p in flock setsid curl sha256sum; do "
        "command -v $p || { echo \"it has no program $p: install it there\" >&2; exit 1; }; done; "
        "echo; tr -d '\\r\\n' <\"$1/cluster.json\"; echo; "
        "echo \"$(curl -fs --noproxy '*' -m 10 http://127.0.0.1:10242/metrics | "
        "sed -n 's/^keelson_build_info{version=\"\\([^\"]*\\).*/\\1/p')\"; "
        "format=source; [ -e /usr/lib/keelson/keelson ] && format=deb; "
        "[ -e /usr/local/lib/keelson/files ] && format=archive; "
        "echo $format $(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')";

    return (struct remote_call){on.access, on.host, .argv = {"sh", "-c", script, "sh", directory}};
}

static int send_package(const struct package *p, struct remote_call on, const char *path, struct err *reterr)
{
    static const char script[] = "install -d -m 755 " STAGING " && cat >\"$1.new\"";
    const struct remote_call call = {on.access, on.host, {"sh", "-c", script, "sh", path}, .input_file = p->file};

    const int rv = remote_run(call, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s did not receive the package", on.host->name);
}

/* The arguments are the directory, and the package with its checksum if there is one. The cluster has been reviewed
 * already. That is said by a variable, because 1.2.0 would refuse the flag. */
static const char install_script[] =
    "exec >\"$1/pids/upgrade.log\" 2>&1; set -e; "
    "if [ $# = 3 ]; then "
    "mv \"$2.new\" \"$2\"; tree=$(mktemp -d \"$1/pids/package.XXXXXX\"); trap 'rm -rf \"$tree\" \"$2\"' EXIT; "
    "echo \"$3  $2\" | sha256sum -c --quiet; "
    "case $2 in "
    "*.deb) DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=300 --no-install-recommends "
    "--no-remove --allow-downgrades install \"$2\" ;; "
    "*) tar -C \"$tree\" -xzf \"$2\"; sh \"$tree\"/*/install.sh ;; "
    "esac; fi; "
    "KEELSON_UPGRADE_FORCE=true PATH=/usr/local/bin:/usr/bin:$PATH keelson upgrade --dir \"$1\"";

/* The script has its own session and writes to a file, so it finishes if the connection is lost. A second one waits. */
static int run_script(struct remote_call on, const char *directory, const char *path, const char *sum,
                      struct err *reterr)
{
    SCOPED_TEXT char *lock = mem_printf("%s/pids/upgrade.lock", directory);
    const struct remote_call call = {
        on.access, on.host,
        .argv = {"setsid", "-w", "flock", "-o", lock, "sh", "-c", install_script, "sh", directory, path, sum}};

    const int rv = remote_run(call, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s has failed, or its connection was lost", on.host->name);
}

static void fetch_log(struct remote_call on, const char *directory, struct buf *out)
{
    SCOPED_TEXT char *log = mem_printf("%s/pids/upgrade.log", directory);
    const struct remote_call call = {on.access, on.host, {"tail", "-n", "20", log}, .output = out};

    (void)remote_run(call, NULL); /* it only explains an error */
}

int package_install(const struct package *p, struct remote_call on, const char *directory, struct buf *log,
                    struct err *reterr)
{
    SCOPED_TEXT char *path = p == NULL ? NULL : mem_printf(STAGING "/%s.%s", on.host->name, p->format);
    int rv = p == NULL ? 0 : send_package(p, on, path, reterr);

    if (rv == 0) {
        rv = run_script(on, directory, path, p == NULL ? NULL : p->sha256, reterr);
        if (rv == ERR_IO)
            fetch_log(on, directory, log);
    }
    return rv;
}
