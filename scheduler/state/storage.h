/* Storage as scheduling sees it: claims, classes and volumes, which volumes nobody has, which are kept for a claim, and
 * what was promised to the claims of pods whose binding is under way. A promise is seen by decisions at once, long
 * before the caches show what was written for it. */
#ifndef SCHEDULER_STATE_STORAGE_H
#define SCHEDULER_STATE_STORAGE_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "common/map.h"

/* What has to fit of a claim and a volume. */
struct storage_facts {
    struct slice class; /* empty: none */
    int64_t bytes;
    unsigned modes; /* of access: a set of bits */
    bool block;     /* a device, not a file system */
};

/* A volume that whoever it fits may have. */
struct free_volume {
    const struct object *object;
    struct json_doc *doc;
    const struct json *affinity; /* a NodeSelector; NULL: every node reaches it */
    struct storage_facts facts;
};

/* What a claim is to get, from the decision about its pod until that pod is bound or given up. */
struct promise {
    char *uid, *volume; /* of the claim; NULL: a volume is to be made */
    char *node;
    unsigned users;    /* pods whose binding counts on it */
    uint64_t based_on; /* hash of the version that the write for it was based on; 0: none was asked for */
};

/* Zero-initialised is empty. The caches are the owner's, and may be NULL. */
struct storage {
    const struct map *claims, *volumes, *classes; /* key → struct object * */
    struct map free;                              /* name → struct free_volume * */
    struct map kept;                              /* claim key → struct kept_volume *, for one claim or bound to it */
    struct map promises;                          /* uid of a claim → struct promise * */
    struct map given;                             /* name of a volume → struct promise * */
};

void storage_release(struct storage *s);
/* After each change of the cache of volumes; `old` or `new` is NULL as informers tell it. */
void storage_volume_changed(struct storage *s, const struct object *old, const struct object *new);

struct object *storage_claim(const struct storage *s, const char *key); /* these three: borrowed; NULL: not there */
struct object *storage_volume(const struct storage *s, struct slice name);
struct object *storage_class(const struct storage *s, struct slice name);

/* Volumes whose claimRef names the claim, one by one from *at = NULL; NULL at the end. */
struct kept_volume;
const struct object *storage_kept(const struct storage *s, const char *claim, const struct kept_volume **at);
/* The claim that a volume's claimRef names, "namespace/name"; NULL: none. The caller frees it. */
char *storage_claim_of(const struct object *volume);

struct slice storage_class_name(const struct json *object); /* of a claim or a volume */
void storage_facts_of_claim(const struct json *claim, struct storage_facts *ret);
void storage_facts_of_volume(const struct json *volume, struct storage_facts *ret);
bool storage_satisfies(const struct storage_facts *volume, const struct storage_facts *claim); /* the class left out */

struct promise *storage_promise(const struct storage *s, const char *claim_uid); /* NULL: none */
bool storage_is_given(const struct storage *s, const struct object *volume);
/* `volume` NULL: one is to be made for that node. One that the claim has already counts another user. */
struct promise *storage_give(struct storage *s, const char *claim_uid, const struct object *volume, const char *node);
void storage_take_back(struct storage *s, struct promise *p); /* one user less; without users it ends */

#endif
