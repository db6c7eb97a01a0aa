/* The procedure (process/procedure.h) of `keelson pki rotate-ca`. Its record is the ConfigMap of rotation.h. Pure.
 *
 * Invariants, of the masters and of the Ready nodes with keelson's agent:
 * - No host presents a certificate of the new CAs before all trust them.
 * - No host stops trusting the old CAs before all have new certificates, except with --force.
 * - The Secret exists as long as a host may need it, and the record outlasts it. */
#ifndef TOOLS_KEELSON_PKI_ROTATION_PHASES_H
#define TOOLS_KEELSON_PKI_ROTATION_PHASES_H

#include "common/base.h"
#include "tools/keelson/process/procedure.h"

enum { ROTATE_RENEW = 1, ROTATE_FINISH };

/* The first three take an enum rotation_step. */
enum rotation_action {
    ROTATE_ANNOUNCE = 1,
    ROTATE_ADVANCE_MASTERS,
    ROTATE_ADVANCE_NODES,
    ROTATE_CREATE_SECRET,
    ROTATE_CREATE_RECORD,
    ROTATE_PUBLISH_CA,
    ROTATE_NOTE_TIME,
    ROTATE_CHECK_RENEWED,
    ROTATE_CLEAR_WITNESSES,
    ROTATE_DELETE_SECRET,
    ROTATE_DELETE_RECORD,
};

enum { ROTATE_HAS_RECORD = 1 << 0, ROTATE_HAS_TIME = 1 << 1 };

extern const struct procedure_phase rotation_phases[];

#endif
