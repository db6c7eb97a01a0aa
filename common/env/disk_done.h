/* How every implementation of disk.h ends a job. */
#ifndef COMMON_ENV_DISK_DONE_H
#define COMMON_ENV_DISK_DONE_H

#include "common/env/disk.h"

/* The error is a copy, because `done` may free or reuse the job before it reads the error. */
static inline void disk_job_done(struct disk_job *job)
{
    if (job->status == 0) {
        job->done(job, 0, NULL);
        return;
    }
    const struct err why = job->err;
    job->done(job, job->status, &why);
}

#endif
