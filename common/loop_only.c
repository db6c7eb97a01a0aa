/* The flag that the worker and disk seams set while a thread runs a job. */
#include "common/base.h"

#include "common/loop_only.h"

_Thread_local bool thread_is_in_job;
