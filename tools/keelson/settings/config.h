/* The settings that a user gives, in a configuration file or as flags, with the place of each for errors. init, join
 * and `keelson config` read them here and lay them over a host's plan. Pure. */
#ifndef TOOLS_KEELSON_SETTINGS_CONFIG_H
#define TOOLS_KEELSON_SETTINGS_CONFIG_H

#include "common/base.h"
#include "tools/keelson/settings/settings.h"

#define CONFIG_BYTES_MAX (64 * 1024)

/* Zero-initialised, it gives nothing. */
struct config {
    const char *file;  /* its name, for errors; NULL: there is none */
    struct buf source; /* its text */
    bool joins;        /* they are for a host that joins a cluster */
    bool ends_trial;   /* upgrade/trial.h */
    struct config_value {
        enum { GIVEN_NOT, GIVEN_IN_FILE, GIVEN_AS_FLAG } given;
        struct buf text;
    } values[SETTINGS_MAX]; /* in the order of `settings` */
};

/* All errors are ERR_BAD_REQUEST, and name the line and key or the flag, and the allowed values. */

/* Parses `source`. A setting that a flag has given keeps that value. */
int config_parse(struct config *g, struct err *reterr);
int config_give_flag(struct config *g, const struct setting *s, const char *text, struct err *reterr);
void config_release(struct config *g);

const char *config_value(const struct config *g, const struct setting *s); /* NULL: it is not given */
/* Puts the place of a setting before the message. `below` is the index or key of one item, or NULL. */
int config_blame(const struct config *g, const struct setting *s, const char *below, struct err *reterr);

/* Sets the given settings that have an effect on this host, except those of SCOPE_IDENTITY. A joining host takes
 * the cluster's settings from the masters, so they are left out too, but for a node's podNetwork. */
void config_overlay(const struct config *g, struct cluster *c);
/* Checks the rules that relate settings to each other and to the host's IP family. `c` has been overlaid. */
int config_check_together(const struct config *g, const struct cluster *c, struct err *reterr);
/* True if the API server has the flags that every move from kubeadm writes. Unlike the move's files, they are on every
 * master and in backups. */
bool config_is_from_kubeadm(const struct cluster *c);
/* Refuses a list of arguments that replaces those of an imported cluster instead of editing them, and one that drops
 * an encryption configuration. `encryption` is that of `c`; NULL: it has none, or it is unreadable. */
int config_check_dropped(const struct config *g, const struct cluster *c, const struct json *encryption,
                         struct buf *out_flags, struct err *reterr);
/* Prints the effective settings of this host as a configuration file. */
void config_print(const struct cluster *c, const char *omitted, struct buf *out); /* `omitted` is a list of keys */

#endif
