/* The first byte of whatever the store writes to disk or says on a connection: the one table of formats.
 * docs/internals/formats.md draws the layouts.
 *
 * Formats come in generations. A program reads all up to FORMATS_READ, and tells so whoever it connects to; who tells
 * nothing reads the first one. What is newer is written only while driver_formats() (members) and server_formats() (and
 * their clients) allow it; and entries that a member does not read are never sent to it (machine.h: entry_formats,
 * state_formats).
 *
 * A newer format is a row here with the generation that brings it, which FORMATS_READ then is. */
#ifndef RAFTSTORE_FORMATS_H
#define RAFTSTORE_FORMATS_H

#include "common/base.h"

#define FORMATS_RELEASED 1u /* read by who tells nothing */
#define FORMATS_WITNESS 2u  /* configurations with a witness, and what members say to it */
#define FORMATS_AUTH 3u     /* users and roles, and commands in somebody's name */
#ifndef FORMATS_READ        /* tests build a store of a release to come */
#define FORMATS_READ 3u     /* the newest generation that this program reads */
#endif

/*      name                  byte  generation */
#define FORMAT_TABLE(X)                                                                                                \
    X(FORMAT_FRAME, 1, 1)      /* of clients, between members' servers, and of log entries */                          \
    X(FORMAT_ENTRY_AUTH, 2, 3) /* of a log entry with a command of FORMATS_AUTH; the others are written as ever */     \
    X(FORMAT_PEER, 1, 1)       /* between members */                                                                   \
    X(FORMAT_CONFIGURATION, 1, 1)                                                                                      \
    X(FORMAT_CONFIGURATION_WITNESS, 2, 2) /* of one with a witness; the others are written as ever */                  \
    X(FORMAT_SEGMENT, 1, 1)               /* of the log, and its batches */                                            \
    X(FORMAT_SNAPSHOT, 2, 1)                                                                                           \
    X(FORMAT_STATE, 2, 1)      /* sessions and leases in a snapshot */                                                 \
    X(FORMAT_STATE_AUTH, 3, 3) /* the same, then users and roles; where there never were any, it is as ever */         \
    X(FORMAT_IDENTITY, 1, 1)

enum format {
#define X(name, byte, generation) name = (byte),
    FORMAT_TABLE(X)
#undef X
};

#define X(name, byte, generation)                                                                                      \
    _Static_assert((generation) >= FORMATS_RELEASED && (generation) <= FORMATS_READ,                                   \
                   #name " belongs to no supported generation");
FORMAT_TABLE(X)
#undef X

#endif
