/* Runs commands as root on the cluster's hosts: over ssh, or directly on this one. */
#ifndef TOOLS_KEELSON_REMOTE_REMOTE_H
#define TOOLS_KEELSON_REMOTE_REMOTE_H

#include "common/mem.h"
#include "tools/keelson/remote/inventory.h"

/* Rows of a table of flags, for a struct inventory_access. */
#define SSH_FLAGS(access)                                                                                              \
    {"ssh-user",                                                                                                       \
     FLAG_TEXT,                                                                                                        \
     &(access).user,                                                                                                   \
     "user on the other hosts; by default root, and any other needs sudo without a password",                          \
     0,                                                                                                                \
     NULL},                                                                                                            \
    {                                                                                                                  \
        "ssh-options", FLAG_TEXT, &(access).options,                                                                   \
            "arguments of ssh, separated by spaces, such as \"-i KEY -p 2222\"", 0, NULL                               \
    }
#define REMOTE_FLAGS(access)                                                                                           \
    SSH_FLAGS(access),                                                                                                 \
    {                                                                                                                  \
        "remote-dir", FLAG_TEXT, &(access).directory,                                                                  \
            "keelson's directory on the other hosts, with {host} for a host's name; by default as on this one", 0,     \
            NULL                                                                                                       \
    }

bool remote_has_flags(const struct inventory_access *access);
int remote_check(const struct cluster *c, const struct inventory_access *access,
                 struct err *reterr); /* ERR_BAD_REQUEST */
/* Asks the cluster for its hosts. With `masters_suffice`, an API that does not respond causes only a warning. */
int remote_hosts(const struct cluster *c, bool masters_suffice, struct json_doc *d, struct inventory *ret,
                 struct err *reterr);

#define REMOTE_WORDS_MAX 16

struct remote_call {
    const struct inventory_access *access;
    const struct inventory_host *host;
    const char *argv[REMOTE_WORDS_MAX]; /* without line breaks, which some login shells refuse */
    struct slice input;
    const char *input_file; /* replaces `input`; may be NULL */
    struct buf *output;     /* gets the standard output, also after a failure; may be NULL */
    int exit_code;          /* set by remote_wait if the command has exited */

    int pid, output_fd, errors_fd; /* private from here on */
    struct err failure;
};

/* Several calls may be in progress. Each needs remote_wait, and continues if this process is killed. */
void remote_start(struct remote_call *r);
/* ERR_CONNECT: ssh has failed, so the command may or may not have run. ERR_IO quotes the end of its standard error. */
int remote_wait(struct remote_call *r, struct err *reterr);
int remote_run(struct remote_call r, struct err *reterr); /* both */

/* Checks that commands run as root there. The error names the remedy. */
int remote_reach(const struct inventory_access *access, const struct inventory_host *h, struct err *reterr);
struct slice remote_last_line(const struct buf *output); /* a login script may print something before it */

#endif
