/* Finds injected faults; see injected.h. */
#include "common/base.h"
#include "tools/keelson/health/injected.h"

#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/text_file.h"
#include "tools/keelson/remote/inventory.h"

#define TIMERS "/run/keelson-chaos"
#define TIMED " --for "
#define REMEDY "keelson chaos heal ends it"

static glob_t state_files(const struct cluster *c, const char *names)
{
    SCOPED_TEXT char *pattern =
        mem_printf("%s/%s/%s", c->directory, c->installed ? INJECTED_OF_INSTALLED : INJECTED_OF_LOCAL, names);
    glob_t found = {0};
    (void)glob(pattern, GLOB_BRACE, NULL, &found); /* none is the usual case */
    return found;
}

static struct slice file_name(const char *path) { return slice_str(strrchr(path, '/') + 1); }

/* Reads "active WORDS" or "starting WORDS". False: the file is gone, or the fault's timers have healed it. */
static bool active_read(const char *path, struct buf *out)
{
    struct stat st;
    if (stat(path, &st) != 0 || text_file_read(path, out, NULL) != 0 || out->size == 0)
        return false;

    const char *timed = strstr(out->data, TIMED);
    return timed == NULL || time(NULL) <= st.st_mtime + strtol(timed + strlen(TIMED), NULL, 10);
}

/* A timer's name is HOST@FAULT@UNIQUE.timer. */
static size_t timers_report(const struct cluster *c, void (*report)(void *, const char *, const char *), void *arg)
{
    SCOPED_TEXT char *pattern = mem_printf(TIMERS "/%.150s@*.timer", c->host.name);
    SCOPED(globfree) glob_t found = {0};
    (void)glob(pattern, 0, NULL, &found); /* none is the usual case */

    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct slice name = file_name(found.gl_pathv[i]);
        (void)slice_cut(&name, '@'); /* the host */
        const struct slice fault = slice_cut(&name, '@');
        SCOPED_TEXT char *problem =
            mem_printf("another host has injected a fault into %s: %.*s", c->host.name, SLICE_ARGS(fault));
        report(arg, "on a master: " REMEDY, problem);
    }
    return found.gl_pathc;
}

size_t injected_report(const struct cluster *c, void (*report)(void *arg, const char *remedy, const char *problem),
                       void *arg)
{
    SCOPED(globfree) glob_t found = state_files(c, "*.active");
    size_t count = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        SCOPED(buf_release) struct buf text = {0};
        if (!active_read(found.gl_pathv[i], &text))
            continue;

        struct slice name = file_name(found.gl_pathv[i]), words = slice_trim(buf_slice(&text));
        name.size = strcspn(name.data, "@.");
        (void)slice_cut(&words, ' '); /* "active" */
        SCOPED_TEXT char *problem =
            mem_printf("an injected fault is active: %.*s %.*s", SLICE_ARGS(name), SLICE_ARGS(words));
        report(arg, REMEDY, problem);
        count++;
    }
    return count == 0 && c->installed ? timers_report(c, report, arg) : count;
}

bool injected_holds_processes(const struct cluster *c)
{
    SCOPED(globfree) glob_t found = state_files(c, "*.active");
    for (size_t i = 0; !c->installed && i < found.gl_pathc; i++) {
        SCOPED(buf_release) struct buf text = {0};
        if (active_read(found.gl_pathv[i], &text) && strstr(text.data, TIMED) == NULL)
            return true;
    }
    return false;
}

void injected_forget(const struct cluster *c)
{
    SCOPED(globfree) glob_t found = state_files(c, "*.{active,claims}");
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)unlink(found.gl_pathv[i]); /* otherwise keelson status names it */
}
