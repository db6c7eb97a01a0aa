/* What the checks of keelson doctor share. keelson_doctor.c has their table. */
#ifndef TOOLS_KEELSON_DOCTOR_H
#define TOOLS_KEELSON_DOCTOR_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_api.h"

struct doctor {
    const struct cluster *c;
    struct api *api; /* NULL: the API is unreachable */
    unsigned found;
};

/* Prints each step of a remedy (keelson_verdict.h) as an indented line. */
void remedy_print(const char *remedy);
/* Prints a problem and its remedy. */
void doctor_report(struct doctor *d, const char *remedy, const char *format, ...) PRINTF_ARGS(3, 4);
/* Prints a note and advice. It does not change the exit code. */
void doctor_note(const char *advice, const char *format, ...) PRINTF_ARGS(2, 3);

/* keelson_doctor_standing.c. Returns how much is still worth checking; each scope includes the one before it. */
enum doctor_scope { DOCTOR_MACHINE, DOCTOR_CLUSTER, DOCTOR_ALL };
enum doctor_scope doctor_standing(struct doctor *d);

/* keelson_doctor_network.c */
void doctor_firewalls(struct doctor *d);
void doctor_mtu(struct doctor *d);
void doctor_ranges(struct doctor *d);

/* keelson_doctor_release.c */
void doctor_release(struct doctor *d);

#endif
