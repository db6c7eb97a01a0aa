/* Ports and fault libraries of the loopback cluster; see loopback.h. */
#include "common/base.h"
#include "tools/keelson/cluster/loopback.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/state/files.h"

#define PORT_FIRST 16400
#define PORT_END 60000
#define PORTS_PER_MEMBER 10
#define PORTS_PER_CLUSTER 100
#define FIRST_RANGES 32 /* above 20000 are the ports of common servers, and those of the tests */

/* --- ports --- */

/* Returns a socket, or -1 if the port is in use. */
static int port_bind(unsigned port, bool is_exclusive)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;

    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){!is_exclusive}, sizeof(int));
    if (bind(fd, (const struct sockaddr *)&address, sizeof address) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

/* The last port stays bound until this process exits, which keeps out a cluster that starts at the same time. */
static bool range_reserve(unsigned first)
{
    const unsigned last = first + PORTS_PER_CLUSTER - 1;
    const int reservation = port_bind(last, true);
    if (reservation < 0)
        return false;

    for (unsigned port = first; port < last; port++) {
        const int fd = port_bind(port, false);
        if (fd < 0) {
            (void)close(reservation);
            return false;
        }
        (void)close(fd);
    }
    return true;
}

/* A stopped cluster holds no port. So the search begins at a range that depends on the directory, as for a subnet. */
int loopback_ports_choose(struct cluster *c, struct err *reterr)
{
    unsigned first = PORT_FIRST + (unsigned)(strtoul(c->tag, NULL, 16) % FIRST_RANGES) * PORTS_PER_CLUSTER;
    while (first < PORT_END && !range_reserve(first))
        first += PORTS_PER_CLUSTER;
    if (first >= PORT_END)
        return err_set(reterr, ERR_ADDRESS_IN_USE, "no free ports on 127.0.0.1");

    for (unsigned i = 0, used = 0; i < c->member_count; i++)
        if (c->members[i].kind != MEMBER_NODE) /* a simulated node needs no fixed port */
            c->members[i].port_base = first + used++ * PORTS_PER_MEMBER;
    return 0;
}

/* Only the masters' first ports count: a member does not use all of its ports, and a load balancer shares its own. */
int loopback_ports_check(const struct cluster *c, struct err *reterr)
{
    for (const struct member *m = c->members; m < c->members + c->member_count; m++) {
        if (m->kind != MEMBER_MASTER || m->port_base == 0)
            continue;

        const int fd = port_bind(m->port_base, false);
        if (fd < 0)
            return err_set(reterr, ERR_ADDRESS_IN_USE,
                           "the port 127.0.0.1:%u of %s is in use, perhaps by a newer cluster: stop that one first",
                           m->port_base, m->name);
        (void)close(fd);
    }
    return 0;
}

/* --- faults --- */

static bool has_faults(const struct cluster *c)
{
    return !c->installed && !c->local.networked && c->local.inherited == NULL;
}

/* Returns NULL if they are not installed. The cluster runs, and the fault scripts name what is missing. */
static const char *libraries_find(const struct cluster *c, struct arena *a)
{
    static const char *const places[] = {"jepsen/faults", "../faults"}; /* in a package, and in a build */
    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (access(arena_printf(a, "%s/%s/cuts.so", c->programs, places[i]), R_OK) == 0)
            return arena_printf(a, "%s/%s", c->programs, places[i]);
    return NULL;
}

static void variable_append(const char *name, const char *value, struct arena *a)
{
    const char *before = getenv(name);
    (void)setenv(name, before == NULL || before[0] == '\0' ? value : arena_printf(a, "%s:%s", before, value), 1);
}

static void preload_cuts(const struct cluster *c, const struct member *m, struct arena *a)
{
    const char *ports = "";
    for (unsigned i = 0; i < c->masters; i++)
        ports = arena_printf(a, "%s%s%u", ports, i == 0 ? "" : ",", c->members[i].port_base);

    variable_append("LD_PRELOAD", "cuts.so", a);
    (void)setenv("NEMESIS_PORTS", ports, 1);
    (void)setenv("NEMESIS_MEMBER", arena_printf(a, "%u", m->number), 1);
    (void)setenv("NEMESIS_CUTS", arena_printf(a, "%s/pids/faults/cuts", c->directory), 1);
}

/* A caller that preloads the library itself keeps its own control file. */
static void preload_disk(const struct cluster *c, const struct member *m, struct arena *a)
{
    variable_append("LD_PRELOAD", "disk.so", a);
    (void)setenv("NEMESIS_FOLDER", arena_printf(a, "%s/data/%s/store", c->directory, m->name), 0);
    (void)setenv("NEMESIS_CONTROL", arena_printf(a, "%s/pids/faults/control.%s", c->directory, m->name), 0);
}

void loopback_faults_preload(const struct cluster *c, const struct member *m, const char *process)
{
    if (!has_faults(c) || m->kind != MEMBER_MASTER)
        return;

    struct arena a = {0};
    const char *libraries = libraries_find(c, &a);
    if (libraries != NULL) {
        variable_append("LD_LIBRARY_PATH", libraries, &a); /* a path in LD_PRELOAD could not contain a space */
        preload_cuts(c, m, &a);
        if (strcmp(process, "raftstore") == 0)
            preload_disk(c, m, &a);
    }
    arena_clear(&a);
}

void loopback_faults_remove(const struct cluster *c)
{
    if (!has_faults(c))
        return;

    SCOPED_TEXT char *path = mem_printf("%s/pids/faults", c->directory);
    directory_remove(path);
}
