/* The scheduler's view of storage: claims, classes, free volumes, reserved volumes, and promises to the claims of
 * pods that are being bound. Decisions see a promise at once, long before the caches show its writes. */
#ifndef SCHEDULER_STATE_STORAGE_H
#define SCHEDULER_STATE_STORAGE_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "common/map.h"
#include "scheduler/state/drivers.h"

/* The properties of a claim and a volume that must match. */
struct storage_facts {
    struct slice class, attributes; /* the StorageClass and the VolumeAttributesClass; empty: none */
    int64_t bytes;
    unsigned modes; /* access modes, as a set of bits */
    bool block;     /* a device, not a file system */
};

/* A volume that any matching claim may take. */
struct free_volume {
    const struct object *object;
    struct json_doc *doc;
    const struct json *affinity; /* a NodeSelector; NULL: accessible from every node */
    struct storage_facts facts;
};

/* The volume that a claim will get, from its pod's decision until the pod is bound or the binding fails. */
struct promise {
    char *uid, *volume; /* the claim's uid; volume NULL: one will be provisioned */
    char *node;
    unsigned users;    /* pods whose binding depends on it */
    uint64_t based_on; /* a hash of the version that its write was based on; 0: not written yet */
};

/* Zero-initialised is empty. The caches are the owner's, and may be NULL. */
struct storage {
    const struct map *claims, *volumes, *classes; /* key → struct object * */
    struct map free;                              /* name → struct free_volume * */
    struct map kept;                              /* claim key → struct kept_volume *, reserved for it or bound to it */
    struct map promises;                          /* uid of a claim → struct promise * */
    struct map given;                             /* name of a volume → struct promise * */
    struct drivers drivers;
};

void storage_release(struct storage *s);
/* Call it after each change in the cache of volumes. `old` or `new` may be NULL, as in an informer's callback. */
void storage_volume_changed(struct storage *s, const struct object *old, const struct object *new);

struct object *storage_claim(const struct storage *s,
                             const char *key); /* these three return a borrowed object, or NULL */
struct object *storage_volume(const struct storage *s, struct slice name);
struct object *storage_class(const struct storage *s, struct slice name);
/* The string at `path` in such an object, which may be NULL. Empty: none. */
struct slice storage_text(const struct object *o, const char *path);

/* Volumes whose claimRef names the claim, one by one from *at = NULL; NULL at the end. */
struct kept_volume;
const struct object *storage_kept(const struct storage *s, const char *claim, const struct kept_volume **at);
/* The claim that a volume's claimRef names, "namespace/name"; NULL: none. The caller frees it. */
char *storage_claim_of(const struct object *volume);

struct slice storage_class_name(const struct json *object); /* takes a claim or a volume */
void storage_facts_of_claim(const struct json *claim, struct storage_facts *ret);
void storage_facts_of_volume(const struct json *volume, struct storage_facts *ret);
bool storage_satisfies(const struct storage_facts *volume,
                       const struct storage_facts *claim); /* ignores the StorageClass */

struct promise *storage_promise(const struct storage *s, const char *claim_uid); /* NULL: none */
bool storage_is_given(const struct storage *s, const struct object *volume);
/* If `volume` is NULL, one will be provisioned for that node. If the claim already has a promise, it gets another
 * user. */
struct promise *storage_give(struct storage *s, const char *claim_uid, const struct object *volume, const char *node);
void storage_take_back(struct storage *s, struct promise *p); /* drops one user; the last one ends the promise */

#endif
