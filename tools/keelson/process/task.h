/* What a task of the supervisor (supervisor/tasks.h) may rely on. Its function returns an error, 0 or TASK_PENDING. */
#ifndef TOOLS_KEELSON_PROCESS_TASK_H
#define TOOLS_KEELSON_PROCESS_TASK_H

#define TASK_PENDING 1     /* no error, but it must run at its next interval even if none of its inputs changes */
#define TASK_SKIPPED_S 600 /* after 0, it runs again at the latest after this time */

#endif
