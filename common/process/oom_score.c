/* Sets OOM scores; see oom_score.h. */
#include "common/base.h"
#include "common/process/oom_score.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/text_file.h"

#define OWN_FILE "/proc/self/oom_score_adj"

int oom_score_set(int pid, int score, struct err *reterr)
{
    char path[64] = OWN_FILE, text[16];
    if (pid != 0)
        (void)snprintf(path, sizeof path, "/proc/%d/oom_score_adj", pid);
    (void)snprintf(text, sizeof text, "%d", score);

    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    const int failure = fd < 0 ? errno : fd_write_all(fd, slice_str(text));
    if (fd >= 0)
        (void)close(fd); /* the write has reported */
    return failure == 0 ? 0 : err_set_errno(reterr, failure, "write %d to %s", score, path);
}

void oom_score_unprotect(void)
{
    SCOPED(buf_release) struct buf text = {0};
    if (text_file_read(OWN_FILE, &text, NULL) == 0 && slice_has_prefix(buf_slice(&text), SLICE("-")))
        (void)oom_score_set(0, 0, NULL); /* raising needs no permission */
}
