/* Reads an etcd snapshot or database into a struct state_import; see etcdfile.h. */
#include "common/base.h"
#include "common/encoding/bolt/reader.h"
#include "common/mem.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "raftstore/log/etcdfile.h"

#define REVISION_BYTES 17
#define ALIGNED_BYTES 512 /* a database's size is a multiple of this; any remainder is the checksum */
#define SUM_BYTES (1024u * 1024)

struct reading {
    struct env *env;
    const char *name;
    struct bolt bolt;
    const struct etcdfile_change *change;
    struct state_import *into;
    uint8_t sum[SHA256_SIZE]; /* checksum of the database, if has_sum */
    bool has_sum;
};

static int read_exact(void *arg, uint64_t offset, void *bytes, size_t size, struct err *reterr)
{
    const struct reading *r = arg;
    size_t got = 0;
    int status = disk_read(&r->env->disk, r->name, offset, bytes, size, &got, reterr);
    if (status == 0 && got != size)
        return err_set(reterr, ERR_CORRUPT, "it is truncated at byte %llu", (unsigned long long)(offset + got));
    return status;
}

bool etcdfile_is(struct env *env, const char *name)
{
    struct reading r = {.env = env, .name = name};
    struct bolt_source source = {.read = read_exact, .arg = &r};
    return disk_size(&env->disk, name, &source.size, NULL) == 0 && bolt_open(&r.bolt, &source, NULL) != ERR_FORMAT;
}

/* --- the checksum --- */

static int make_sum(struct reading *r, uint64_t size, uint8_t ret[SHA256_SIZE], struct err *reterr)
{
    struct sha256 *s = sha256_new();
    SCOPED_TEXT char *bytes = mem_alloc(SUM_BYTES);
    int status = 0;
    for (uint64_t at = 0; status == 0 && at < size;) {
        const size_t n = (size_t)MIN(size - at, (uint64_t)SUM_BYTES);
        status = read_exact(r, at, bytes, n, reterr);
        if (status == 0)
            sha256_add(s, slice_of(bytes, n));
        at += n;
    }
    sha256_end(s, ret);
    return status;
}

static int check_sum(struct reading *r, uint64_t size, struct err *reterr)
{
    uint8_t given[SHA256_SIZE];
    int status = read_exact(r, size, given, sizeof given, reterr);
    if (status == 0)
        status = make_sum(r, size, r->sum, reterr);
    r->has_sum = status == 0;
#ifndef FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION /* fuzzing accepts every checksum */
    if (status == 0 && memcmp(r->sum, given, sizeof given) != 0)
        return err_set(reterr, ERR_CORRUPT, "its checksum is wrong: it is damaged or truncated");
#endif
    return status;
}

/* --- buckets --- */

/* Visits each key of a bucket. A missing bucket counts as empty. */
static int each(struct reading *r, const char *bucket,
                int (*take)(struct reading *r, struct slice key, struct slice value, struct err *reterr),
                struct err *reterr)
{
    struct bolt_cursor c;
    struct slice key, value;
    int found = bolt_bucket(&r->bolt, slice_str(bucket), &c, reterr);
    while (found == 1 && (found = bolt_next(&c, &key, &value, reterr)) == 1) {
        int status = take(r, key, value, reterr);
        found = status == 0 ? 1 : status;
    }
    bolt_cursor_release(&c);
    return found == 0 ? 0 : err_wrap(reterr, found, "bucket %s", bucket);
}

static bool revision_of(struct slice key, int64_t *ret)
{
    if (key.size < REVISION_BYTES || key.data[8] != '_')
        return false;
    *ret = (int64_t)be64_at(key.data);
    return *ret >= 1 && *ret < INT64_MAX / 2;
}

/* Decodes a version in etcd's format; ret->version 0: the key was deleted. */
static bool read_version(struct slice key, struct slice value, struct kv *ret)
{
    struct proto_reader r = proto_reader(value);
    struct proto_field f;
    const bool deleted = key.size == REVISION_BYTES + 1 && key.data[REVISION_BYTES] == 't';
    *ret = (struct kv){0};
    while (proto_next(&r, &f))
        switch (f.number) {
        case 1: ret->key = f.bytes; break;
        case 2: ret->create_revision = (int64_t)f.value; break;
        case 4: ret->version = (int64_t)f.value; break;
        case 5: ret->value = f.bytes; break;
        case 6: ret->lease = (int64_t)f.value; break;
        default: break; /* field 3 is also in the key */
        }
    if (deleted)
        *ret = (struct kv){.key = ret->key};
    return !r.bad && (deleted || ret->version > 0) && revision_of(key, &ret->mod_revision);
}

static int take_version(struct reading *r, struct slice key, struct slice value, struct err *reterr)
{
    struct kv kv;
    if (!read_version(key, value, &kv))
        return err_set(reterr, ERR_CORRUPT, "the record is not a valid version of a key");
    int status = r->change == NULL ? 0 : r->change->run(r->change->arg, &kv, reterr);
    if (status == 1)
        state_import_pass(r->into, kv.mod_revision);
    return status == 0 ? state_import_version(r->into, &kv, reterr) : MIN(status, 0);
}

static int take_lease(struct reading *r, struct slice key, struct slice value, struct err *reterr)
{
    struct proto_reader in = proto_reader(value);
    struct proto_field f;
    int64_t id = 0, seconds = 0;
    (void)key; /* the key repeats the ID */
    while (proto_next(&in, &f))
        if (f.number == 1)
            id = (int64_t)f.value;
        else if (f.number == 2)
            seconds = (int64_t)f.value;
    if (in.bad)
        return err_set(reterr, ERR_CORRUPT, "the record is not a valid lease");
    return state_import_lease(r->into, id, seconds, reterr);
}

static int change_auth(struct reading *r, const struct auth_change *c, struct err *reterr)
{
    return auth_import(&r->into->auth, c, reterr);
}

static int take_permission(struct reading *r, struct slice role, struct slice permission, struct err *reterr)
{
    struct auth_change c = {.verb = AUTH_ROLE_GRANT, .role = role, .rights = AUTH_READ};
    struct proto_reader in = proto_reader(permission);
    struct proto_field f;
    while (proto_next(&in, &f))
        switch (f.number) {
        case 1: c.rights = (unsigned)f.value + 1; break; /* read, write, both */
        case 2: c.span.key = f.bytes; break;
        case 3: c.span.end = f.bytes; break;
        default: break;
        }
    if (in.bad || c.rights == 0 || c.rights >= AUTH_RIGHTS_END)
        return err_set(reterr, ERR_CORRUPT, "the record is not a valid role");
    return change_auth(r, &c, reterr);
}

static int take_role(struct reading *r, struct slice key, struct slice value, struct err *reterr)
{
    struct proto_reader in = proto_reader(value);
    struct proto_field f;
    int status = change_auth(r, &(struct auth_change){.verb = AUTH_ROLE_ADD, .role = key}, reterr);
    while (status == 0 && proto_next(&in, &f))
        if (f.number == 2)
            status = take_permission(r, key, f.bytes, reterr);
    return status != 0 || !in.bad ? status : err_set(reterr, ERR_CORRUPT, "the record is not a valid role");
}

static int take_user(struct reading *r, struct slice key, struct slice value, struct err *reterr)
{
    struct auth_change c = {.verb = AUTH_USER_ADD, .user = key};
    struct proto_reader in = proto_reader(value);
    struct proto_field f;
    while (proto_next(&in, &f)) {
        struct proto_reader options = proto_reader(f.number == 4 ? f.bytes : SLICE(""));
        if (f.number == 2)
            c.secret = f.bytes;
        while (proto_next(&options, &f))
            c.no_password |= f.number == 1 && f.value != 0;
    }
    int status = in.bad ? err_set(reterr, ERR_CORRUPT, "the record is not a valid user") : change_auth(r, &c, reterr);
    for (in = proto_reader(value); status == 0 && proto_next(&in, &f);)
        if (f.number == 3)
            status =
                change_auth(r, &(struct auth_change){.verb = AUTH_USER_GRANT, .user = key, .role = f.bytes}, reterr);
    return status;
}

/* The token key must be the same on all members, whose data directories may be created one by one. It must also be
 * unknown to any party that does not have all the data. */
static int enable_auth(struct reading *r, struct err *reterr)
{
    uint8_t key[SHA256_SIZE];
    struct sha256 *s = sha256_new();
    int status = r->has_sum ? 0 : make_sum(r, r->bolt.source.size, r->sum, reterr);
    sha256_add(s, SLICE("tokens of users"));
    sha256_add(s, slice_of(r->sum, sizeof r->sum));
    sha256_end(s, key);
    _Static_assert(AUTH_KEY_BYTES == SHA256_SIZE, "it is a key");
    return status != 0 ? status
                       : change_auth(r, &(struct auth_change){.verb = AUTH_ENABLE, .secret = slice_of(key, sizeof key)},
                                     reterr);
}

/* Comes after users and roles. */
static int take_auth(struct reading *r, struct slice key, struct slice value, struct err *reterr)
{
    struct auth *a = &r->into->auth;
    if (slice_is(key, "authRevision") && value.size == 8) {
        r->into->auth_revision = be64_at(value.data);
        a->revision = a->known ? MAX(a->revision, r->into->auth_revision) : a->revision;
    }
    return slice_is(key, "authEnabled") && value.size == 1 && value.data[0] != 0 ? enable_auth(r, reterr) : 0;
}

/* A compaction in progress counts as done, because etcd resumes it when it starts. */
static int take_meta(struct reading *r, struct slice key, struct slice value, struct err *reterr)
{
    int64_t revision;
    if (!slice_is(key, "finishedCompactRev") && !slice_is(key, "scheduledCompactRev"))
        return 0;
    if (!revision_of(value, &revision))
        return err_set(reterr, ERR_CORRUPT, "%.*s is not a revision", SLICE_ARGS(key));
    state_import_settle(r->into, 0, revision);
    return 0;
}

static int read_all(struct reading *r, struct err *reterr)
{
    static const struct {
        const char *name;
        int (*take)(struct reading *r, struct slice key, struct slice value, struct err *reterr);
    } buckets[] = {{"key", take_version},    {"lease", take_lease}, {"authRoles", take_role},
                   {"authUsers", take_user}, {"auth", take_auth},   {"meta", take_meta}};
    for (size_t i = 0; i < ARRAY_LEN(buckets); i++) {
        int status = each(r, buckets[i].name, buckets[i].take, reterr);
        if (status != 0)
            return status;
    }
    return 0;
}

/* Checks the checksum of *source, which afterwards ends before it. */
static int check_end(struct reading *r, struct bolt_source *source, bool unchecked, struct err *reterr)
{
    int status = disk_size(&r->env->disk, r->name, &source->size, reterr);
    const bool has_sum = source->size % ALIGNED_BYTES == SHA256_SIZE;
    source->size -= has_sum ? SHA256_SIZE : 0;
    if (status != 0 || unchecked)
        return status;
    if (has_sum)
        return check_sum(r, source->size, reterr);
    return err_set(reterr, ERR_INVALID,
                   "it has no checksum, so it was copied from a member's data directory or is truncated: "
                   "--skip-hash-check accepts it anyway");
}

int etcdfile_check(struct env *env, const char *name, struct err *reterr)
{
    struct reading r = {.env = env, .name = name};
    struct bolt_source source = {0};
    int status = check_end(&r, &source, false, reterr);
    return status == 0 ? 0 : err_wrap(reterr, status, "snapshot %s", name);
}

int etcdfile_read(struct env *env, const char *name, bool unchecked, const struct etcdfile_change *change,
                  struct state_import *t, struct err *reterr)
{
    struct reading r = {.env = env, .name = name, .change = change, .into = t};
    struct bolt_source source = {.read = read_exact, .arg = &r};
    int status = check_end(&r, &source, unchecked, reterr);
    if (status == 0)
        status = bolt_open(&r.bolt, &source, reterr);
    if (status == 0)
        status = read_all(&r, reterr);
    return status == 0 ? 0 : err_wrap(reterr, status, "snapshot %s", name);
}
