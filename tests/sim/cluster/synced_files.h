/* Power cuts for real files, which the archive has. */
#ifndef TESTS_SIM_CLUSTER_SYNCED_FILES_H
#define TESTS_SIM_CLUSTER_SYNCED_FILES_H

#include "common/base.h"
#include "common/err.h"

int synced_files_rename(const char *from, const char *to, struct err *reterr); /* as the supervisor does it */
void synced_files_lose_power(const char *directory); /* takes the bytes and names that were not synced */

#endif
