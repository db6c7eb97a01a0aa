/* Runs a test once for every history of its accidents. The test's model calls `step_survives` around each effect, and
 * runs each command with `command_run`. Procedures (tools/keelson/process/procedure.h) own no memory, so a kill is a
 * long jump. */
#ifndef TESTS_SUPPORT_HISTORIES_H
#define TESTS_SUPPORT_HISTORIES_H

#include "tests/test.h"

#include "tools/keelson/process/procedure.h"

#define HISTORY_CHOICES_MAX 1024
#define COMMAND_KILLED 1

static struct {
    struct {
        unsigned taken, count;
    } choices[HISTORY_CHOICES_MAX];
    size_t at, length;
    unsigned accidents_left;
    jmp_buf *command; /* the innermost */
} history;

static unsigned history_choose(unsigned count)
{
    assert_true(history.at < HISTORY_CHOICES_MAX);
    if (history.at == history.length)
        history.choices[history.length++].taken = 0;
    history.choices[history.at].count = count;
    return history.choices[history.at++].taken;
}

/* Returns the number of histories. */
static size_t histories_run(void (*test)(void), unsigned accidents)
{
    size_t count = 0;
    history.length = 0;
    do {
        history.at = 0;
        history.accidents_left = accidents;
        test();
        count++;

        while (history.length > 0 &&
               ++history.choices[history.length - 1].taken == history.choices[history.length - 1].count)
            history.length--;
    } while (history.length > 0);
    return count;
}

/* The command may be killed here. False: the step fails, which only one that `can_fail` does. */
static bool step_survives(bool can_fail)
{
    enum { NOTHING, KILL, FAILURE };
    const unsigned accident = history.accidents_left == 0 ? NOTHING : history_choose(can_fail ? 3 : 2);
    history.accidents_left -= accident != NOTHING;
    if (accident == KILL)
        longjmp(*history.command, 1);
    return accident == NOTHING;
}

/* Returns the command's result, or COMMAND_KILLED. */
static int command_run(int (*command)(void *arg), void *arg)
{
    jmp_buf here, *const outer = history.command;
    volatile int rv = COMMAND_KILLED;
    history.command = &here;
    if (setjmp(here) == 0)
        rv = command(arg);
    history.command = outer;
    return rv;
}

#endif
