/* keelson logs: prints the log of a process on this machine. */
#include "common/base.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/commands.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "common/process/flags.h"
#include "common/mem.h"

/* Finds the log file or unit of the first process with that name. "master-2.apiserver" selects one of several. */
static bool find(const struct cluster *c, const char *wanted, char **ret_place)
{
    for (struct process_iterator i = plan_iterate(c, NULL); plan_next(&i);) {
        SCOPED_TEXT char *whole = mem_printf("%s.%s", i.member->name, i.name);
        const bool is_wanted = strcmp(wanted, i.name) == 0 || strcmp(wanted, whole) == 0;
        if (is_wanted) {
            *ret_place = c->host.units ? mem_printf("keelson-%s", i.name) : process_log_path(c, i.member, i.name);
            return true;
        }
    }
    return false;
}

int keelson_logs(struct keelson_args a)
{
    const char *directory = cluster_directory_to_read();
    bool follows = false;
    int64_t lines = 100;
    const struct flag flags[] = {
        {.name = "follow", .letter = 'f', .type = FLAG_BOOL, .target = &follows, .help = "keep printing new lines"},
        {.name = "lines",
         .letter = 'n',
         .type = FLAG_INT,
         .target = &lines,
         .help = "number of most recent lines to print"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"},
        {0},
    };
    struct cluster c = {0};
    const char *wanted = NULL;
    char number[24], *place = NULL;
    int rv = cluster_open(a, flags, KEELSON_LOGS_USAGE, &directory, &c, &wanted);
    if (rv >= 0)
        return rv;
    if (lines < 0)
        return complain_usage(KEELSON_LOGS_USAGE);
    if (!find(&c, wanted, &place)) {
        (void)fprintf(stderr, "keelson: this machine has no process named %s: keelson status lists the processes\n",
                      wanted);
        return 1;
    }
    (void)snprintf(number, sizeof number, "%lld", (long long)lines);
    if (c.host.units)
        (void)execlp("journalctl", "journalctl", "-q", "-o", "cat", "-u", place, "-n", number,
                     follows ? "--follow" : "--no-pager", (char *)NULL);
    else
        (void)execlp("tail", "tail", "-n", number, follows ? "-F" : "--", place, (char *)NULL);
    (void)fprintf(stderr, "keelson: %s: %s\n", c.host.units ? "journalctl" : "tail", strerror(errno));
    mem_free(place);
    return 1;
}
