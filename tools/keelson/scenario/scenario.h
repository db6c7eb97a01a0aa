/* A scenario file of `keelson chaos` (docs/scenarios.md), checked and with its expressions compiled. Pure. */
#ifndef TOOLS_KEELSON_SCENARIO_SCENARIO_H
#define TOOLS_KEELSON_SCENARIO_SCENARIO_H

#include "common/base.h"
#include "common/encoding/json.h"

#define SCENARIO_BYTES_MAX (256 * 1024)
#define SCENARIO_STEPS_MAX 100 /* in each list; also of invariants */
#define SCENARIO_RESOURCES_MAX 32
#define SCENARIO_FAULTS_MAX 16
#define SCENARIO_FAULT_WORDS_MAX 24
#define SCENARIO_PROBES_MAX 8
#define SCENARIO_REPLICAS_MAX 5

struct cel_program;

enum scenario_action { SCENARIO_APPLY, SCENARIO_PATCH, SCENARIO_DELETE, SCENARIO_RUN, SCENARIO_WAIT };

struct scenario_step {
    enum scenario_action action;
    unsigned line;
    const char *title;
    const char *text;                        /* the file, the command or the expression; NULL: objects in place */
    const char *resource, *name, *namespace; /* the target of a patch or a deletion */
    struct json *value;                      /* the objects to apply, or the patch */
    struct cel_program *condition;
};

struct scenario_steps {
    struct scenario_step *of;
    size_t count;
};

/* Its variables are the scenario's resources in their order, and for `always` then `write`. */
struct scenario_invariant {
    unsigned line;
    const char *name;
    struct cel_program *rule;
};

struct scenario_invariants {
    struct scenario_invariant *of;
    size_t count;
};

struct scenario_resource {
    unsigned line;
    const char *name, *plural; /* PLURAL or PLURAL.GROUP, and its first part */
};

struct scenario_probe {
    unsigned line, outage_ms;
    const char *command;
};

enum scenario_fault_kind {
    SCENARIO_CRASH,
    SCENARIO_LOST_RESPONSE,
    SCENARIO_STALE,
    SCENARIO_STALE_RESTART,
    SCENARIO_MISSED_STATE,
    SCENARIO_LOST_LEASE,
    SCENARIO_CLUSTER, /* a script of jepsen/nemesis */
};

struct scenario_fault {
    enum scenario_fault_kind kind;
    unsigned line;
    const char *name;     /* as in the file: a fault of the client, or a script with its arguments */
    const char *resource; /* a plural; NULL: that of the write, or else all */
    unsigned step;        /* counted from 1; 0: the program's start */
    unsigned write;       /* the program's n-th in that step; 0: it begins before the step */
    unsigned steps;       /* it lasts for so many */
    unsigned after_ms, for_ms;
    unsigned seed; /* chooses a script's targets */
};

struct scenario_faults {
    struct scenario_fault of[SCENARIO_FAULTS_MAX];
    size_t count;
};

/* The order is that of the keys `faults`, `random` and `explore`. */
enum scenario_mode { SCENARIO_GIVEN, SCENARIO_RANDOM, SCENARIO_EXPLORE };

struct scenario {
    struct json_doc *doc; /* owns everything but the compiled expressions */
    struct json *root;

    const char *directory; /* its files and commands are there; relative to the scenario's own */
    const char *namespace; /* NULL: all but those of Kubernetes itself */
    bool uses_existing_cluster;
    unsigned masters, nodes;
    unsigned timeout_ms, settle_ms;

    const char *command, *pods; /* the program under test; at most one is set */
    unsigned program_line, replicas;
    bool elects_leader;

    struct scenario_steps setup, workload, check, cleanup;
    struct scenario_resource resources[SCENARIO_RESOURCES_MAX];
    size_t resource_count;
    const struct json *ignored; /* texts; may be NULL */
    struct scenario_invariants always, eventually;
    struct scenario_probe probes[SCENARIO_PROBES_MAX];
    size_t probe_count;

    enum scenario_mode mode;
    struct scenario_faults faults; /* unless they are given, only their names count */
    bool names_faults;             /* false: it explores those that apply to the program */
};

/* ERR_BAD_REQUEST: "line N: cause". Release `ret` in any case. */
int scenario_parse(struct slice text, struct scenario *ret, struct err *reterr);
void scenario_release(struct scenario *s);

/* Appends a file that has the given faults instead of its own, and whose files are in `directory`. */
void scenario_print(const struct scenario *s, const struct scenario_faults *faults, const char *directory,
                    struct buf *out);
struct json *scenario_fault_json(struct json_doc *d, const struct scenario_fault *f); /* as in a file */
void scenario_fault_describe(const struct scenario_fault *f, struct buf *out);
const struct scenario_resource *scenario_resource_of(const struct scenario *s, struct slice plural); /* NULL: none */

static inline const char *scenario_namespace(const struct scenario *s)
{
    return s->namespace != NULL ? s->namespace : "default";
}

#endif
