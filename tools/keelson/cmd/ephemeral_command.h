/* The command of `keelson up --ephemeral -- COMMAND`. A warden process stands between keelson and the command. It
 * adopts the command's orphans, and kills all descendants when the command exits or keelson dies. */
#ifndef TOOLS_KEELSON_CMD_EPHEMERAL_COMMAND_H
#define TOOLS_KEELSON_CMD_EPHEMERAL_COMMAND_H

#include "common/base.h"
#include "common/err.h"

#include <sys/signalfd.h>

struct warden {
    int pid;
    int leash; /* the warden ends when this pipe is closed */
};

/* `output` becomes the command's standard output. The caller has blocked the signals that it passes on. */
int warden_start(char *const *command, const char *directory, int output, struct warden *ret, struct err *reterr);
/* Passes a signal on to the command, unless the terminal has sent it there too. */
void warden_signal(const struct warden *w, const struct signalfd_siginfo *signal);
/* Kills what still runs, and returns the command's exit code as a shell would. */
int warden_end(const struct warden *w);

#endif
