/* Turns the flags of kubeadm's control plane into keelson's settings. Pure.
 *
 * Every flag is kept, replaced by keelson's own, dropped with a note, or refused. */
#ifndef TOOLS_KEELSON_MIGRATE_TRANSLATE_H
#define TOOLS_KEELSON_MIGRATE_TRANSLATE_H

#include "tools/keelson/migrate/static_pod.h"
#include "tools/keelson/settings/settings.h"

#define EMULATED_VERSION_FLAG "--emulated-version="

struct translation {
    const struct static_pod *pods; /* by enum component */
    unsigned minor;                /* the minor version that they serve */
    bool has_former_token_keys;    /* tokens are verified with further keys than the one that signs */

    struct cluster *cluster;       /* a planned master, which gets the settings */
    struct json *notes, *refusals; /* arrays in the pods' document, which get a sentence for each */
};

void translate(struct translation *t);
void translation_add(const struct translation *t, struct json *list, const char *format, ...) PRINTF_ARGS(3, 4);

#endif
