/* Uses, creates and receives a cluster's keys; see keys.h. */
#include "common/base.h"
#include "tools/keelson/pki/keys.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/jwt.h"
#include "common/crypto/pki.h"
#include "common/crypto/pki_request.h"
#include "common/crypto/tls.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/pki/certificates.h"

#define MARK ".provisional"
#define TOKEN_KEY "service-account.key"
#define KUBEADM_TOKEN_KEY "sa.key"

static const struct ca {
    const char *file, *common_name;
} cas[] = {{"front-proxy-ca", "front-proxy-ca"}, {"store-ca", "keelson-store-ca"}, {"ca", "keelson-ca"}};

static const char *const key_files[] = {"ca.key",        "store-ca.key", "front-proxy-ca.key", TOKEN_KEY,
                                        KEYS_ENCRYPTION, "ca.crt",       "store-ca.crt",       "front-proxy-ca.crt"};

/* --- paths --- */

struct pki_path {
    char text[700];
};

static struct pki_path pki_path(const struct cluster *c, const char *name, const char *ending)
{
    struct pki_path path;
    (void)snprintf(path.text, sizeof path.text, "%s/pki/%.63s%s", c->directory, name, ending);
    return path;
}

static bool lacks(const struct cluster *c, const char *name, const char *ending)
{
    return path_is_absent(pki_path(c, name, ending).text);
}

static bool is_new_host(const struct cluster *c) { return state_is_absent(c, "cluster.json"); }

const char *keys_find_private(const struct cluster *c)
{
    for (size_t i = 0; i < ARRAY_LEN(key_files); i++)
        if (!slice_has_suffix(slice_str(key_files[i]), SLICE(".crt")) && !lacks(c, key_files[i], ""))
            return key_files[i];
    return NULL;
}

/* --- provisional files --- */

/* The mark is written before its file. */
static int mark_provisional(const struct cluster *c, const char *name, struct slice text, struct err *reterr)
{
    char hash[TLS_SHA256_TEXT];
    if (!c->installed || !is_new_host(c))
        return 0;

    tls_sha256_text(text, hash);
    return file_write_durably(pki_path(c, name, MARK).text, slice_str(hash), 0600, reterr);
}

/* Returns 1, 0 or an error. The encryption configuration is rewritten from the settings, so its hash does not count. */
static int is_provisional(const struct cluster *c, const char *name, struct err *reterr)
{
    struct buf text = {0}, marked = {0};
    char hash[TLS_SHA256_TEXT];
    if (lacks(c, name, MARK) || lacks(c, name, ""))
        return 0;

    int rv = text_file_read(pki_path(c, name, MARK).text, &marked, reterr);
    if (rv == 0)
        rv = pki_read(c, name, &text, reterr);
    if (rv == 0) {
        tls_sha256_text(buf_slice(&text), hash);
        rv = slice_is(buf_slice(&marked), hash) || strcmp(name, KEYS_ENCRYPTION) == 0;
    }
    buf_release(&text);
    buf_release(&marked);
    return rv;
}

static int remove_if_provisional(const struct cluster *c, const char *name, struct err *reterr)
{
    const struct pki_path path = pki_path(c, name, "");
    const int rv = is_provisional(c, name, reterr);
    if (rv == 1 && unlink(path.text) != 0)
        return err_set_errno(reterr, errno, "remove %s", path.text);
    return MIN(rv, 0);
}

void keys_commit(const struct cluster *c)
{
    for (size_t i = 0; i < ARRAY_LEN(key_files); i++)
        if (!lacks(c, key_files[i], MARK))
            (void)unlink(pki_path(c, key_files[i], MARK).text); /* a mark has no effect beside cluster.json */
}

int keys_remove_provisional(const struct cluster *c, struct err *reterr)
{
    int rv = 0;
    if (!is_new_host(c))
        return err_set(reterr, ERR_IO, "cannot read %s/cluster.json: check its permissions and content", c->directory);

    if (!lacks(c, "ca.crt", MARK)) { /* these two describe that CA */
        state_remove(c, "pki/ca.first");
        state_remove(c, "pki/ca.cross");
    }
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(key_files); i++)
        rv = remove_if_provisional(c, key_files[i], reterr);
    if (rv == 0)
        keys_commit(c);
    return rv;
}

int keys_remove_issued(const struct cluster *c, struct err *reterr)
{
    static const char *const names[] = {"admin",
                                        "controller-manager",
                                        "scheduler",
                                        "kube-proxy",
                                        "apiserver-kubelet-client",
                                        "apiserver-master",
                                        "store-client",
                                        "store-master",
                                        "store-witness",
                                        "front-proxy-client",
                                        "node",
                                        "kubelet-node",
                                        "netproxy",
                                        "ingress",
                                        "balance"};
    static const char *const endings[] = {".key", ".key.next", ".previous.key", ".crt", ".crt.next", ".previous.crt"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        for (size_t k = 0; k < ARRAY_LEN(endings); k++) {
            const struct pki_path path = pki_path(c, names[i], endings[k]);
            if (!path_is_absent(path.text) && unlink(path.text) != 0)
                return err_set_errno(reterr, errno, "remove %s", path.text);
        }
    }
    return 0;
}

int keys_prepare(const struct cluster *c, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    int rv = subdirectories_make(c, reterr);
    if (rv == 0 && is_new_host(c) && unfinished_is(c, "join") && !lacks(c, "ca.crt", MARK))
        rv = keys_remove_issued(c, reterr);
    if (rv == 0)
        rv = keys_remove_provisional(c, reterr);
    if (rv == 0 && chmod(pki_path(c, "", "").text, 0700) != 0) /* the user may have created it */
        rv = err_set_errno(reterr, errno, "restrict access to %s/pki", c->directory);

    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++)
        if (!lacks(c, leaves[i].file, ".key"))
            (void)printf("%s and its certificate will be issued again\n", pki_path(c, leaves[i].file, ".key").text);
    return rv;
}

/* --- keys of a token or a backup --- */

/* An installed master receives keys when it joins its cluster again. Its retired store needs the former ones. */
static int allow_replacement(const struct cluster *c, const char *name, struct slice old, struct err *reterr)
{
    if (is_new_host(c))
        return err_set(reterr, ERR_EXISTS, "%s differs from the cluster's file: move it away, and run this again",
                       pki_path(c, name, "").text);
    if (strcmp(name, KEYS_ENCRYPTION) != 0)
        return 0;

    const struct pki_path kept = pki_path(c, KEYS_ENCRYPTION ".retired.", c->members[0].store_id);
    const int rv = path_is_absent(kept.text) ? file_write_durably(kept.text, old, 0600, reterr) : 0;
    if (rv == 0)
        (void)printf("the previous encryption keys are kept in %s\n", kept.text);
    return rv;
}

/* Returns 1 if the file has this text already, 0 if it may be written, or an error. */
static int compare_existing(const struct cluster *c, const char *name, struct slice text, struct err *reterr)
{
    struct buf old = {0};
    if (lacks(c, name, ""))
        return 0;

    int rv = pki_read(c, name, &old, reterr);
    if (rv == 0)
        rv = slice_equal(buf_slice(&old), text) ? 1 : allow_replacement(c, name, buf_slice(&old), reterr);
    buf_release(&old);
    return rv;
}

int keys_receive(const struct cluster *c, const char *name, struct slice text, unsigned mode, struct err *reterr)
{
    int rv = is_new_host(c) ? remove_if_provisional(c, name, reterr) : 0;
    if (rv == 0)
        rv = compare_existing(c, name, text, reterr);
    if (rv == 0)
        rv = mark_provisional(c, name, text, reterr);
    if (rv == 0)
        rv = (c->installed ? file_write_durably : file_write)(pki_path(c, name, "").text, text, mode, reterr);
    return MIN(rv, 0);
}

/* --- keys of a new cluster --- */

static int check_ca_certificate(const struct cluster *c, const char *file, struct err *reterr)
{
    const struct pki_path path = pki_path(c, file, ".crt");
    struct validity validity;
    struct buf pem = {0};
    int rv = text_file_read(path.text, &pem, reterr);
    if (rv == 0 && !pki_is_root_ca(buf_slice(&pem)))
        rv = err_set(reterr, ERR_TLS, "%s is not a self-signed CA certificate", path.text);
    buf_release(&pem);

    if (rv == 0)
        rv = certificate_validity(c, file, &validity, reterr);
    if (rv == 0 && !validity_covers(&validity, time(NULL)))
        rv = err_set(reterr, ERR_TLS, "%s has expired, or is not valid yet", path.text);
    return rv;
}

/* A file that cannot be read now may be the only copy of a CA. */
static int refuse_placed(const struct err *why, struct err *reterr)
{
    if (why->code != ERR_TLS)
        return err_set(reterr, ERR_INVALID, "%.400s: provide that file, and run this again", why->message);
    return err_set(reterr, ERR_INVALID, "%.400s: correct the files, or move them away to get new ones", why->message);
}

static int check_ca(const struct cluster *c, const char *file, struct err *reterr)
{
    const struct pki_path certificate = pki_path(c, file, ".crt"), key = pki_path(c, file, ".key");
    struct err why;
    if (path_is_absent(certificate.text) && path_is_absent(key.text))
        return 0;

    pair_finish(c, file);
    if (pki_check_authority(certificate.text, key.text, &why) != 0 || check_ca_certificate(c, file, &why) != 0)
        return refuse_placed(&why, reterr);
    (void)printf("using the existing CA %s\n", certificate.text);
    return 0;
}

static int check_token_key(const struct cluster *c, struct err *reterr)
{
    const struct pki_path path = pki_path(c, lacks(c, TOKEN_KEY, "") ? KUBEADM_TOKEN_KEY : TOKEN_KEY, "");
    struct jwt_key *key = NULL;
    struct err why;
    if (path_is_absent(path.text))
        return 0;

    if (jwt_key_load(path.text, &key, &why) != 0)
        return refuse_placed(&why, reterr);
    jwt_key_free(key);
    (void)printf("using the existing ServiceAccount key %s\n", path.text);
    return 0;
}

static int mark_next(const struct cluster *c, const char *file, const char *ending, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *name = mem_printf("%s%s", file, ending);
    int rv = text_file_read(pki_path(c, name, ".next").text, &text, reterr);
    if (rv == 0)
        rv = mark_provisional(c, name, buf_slice(&text), reterr);
    return rv;
}

static int make_missing_ca(const struct cluster *c, const struct ca *ca, struct err *reterr)
{
    if (!lacks(c, ca->file, ".key"))
        return 0;

    int rv = pki_make_ca(ca->common_name, time(NULL), CA_DAYS, pki_path(c, ca->file, ".crt.next").text,
                         pki_path(c, ca->file, ".key.next").text, reterr);
    if (rv == 0)
        rv = mark_next(c, ca->file, ".key", reterr);
    if (rv == 0)
        rv = mark_next(c, ca->file, ".crt", reterr);
    return rv == 0 ? pair_install(c, ca->file, reterr) : rv;
}

static int make_missing_token_key(const struct cluster *c, struct err *reterr)
{
    const struct pki_path next = pki_path(c, TOKEN_KEY, ".next");
    const bool is_placed = !lacks(c, KUBEADM_TOKEN_KEY, "");
    struct buf text = {0};
    if (!lacks(c, TOKEN_KEY, ""))
        return 0;

    int rv = is_placed ? 0 : pki_make_key(next.text, reterr);
    if (rv == 0)
        rv = pki_read(c, is_placed ? KUBEADM_TOKEN_KEY : TOKEN_KEY ".next", &text, reterr);
    if (rv == 0)
        rv = keys_receive(c, TOKEN_KEY, buf_slice(&text), 0600, reterr);
    (void)unlink(next.text); /* it may not exist */
    buf_release(&text);
    return rv;
}

int keys_ensure_front_proxy(const struct cluster *c, struct err *reterr)
{
    const int rv = check_ca(c, cas[0].file, reterr);
    return rv == 0 ? make_missing_ca(c, &cas[0], reterr) : rv;
}

int keys_ensure_all(const struct cluster *c, struct err *reterr)
{
    int rv = check_token_key(c, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(cas); i++)
        rv = check_ca(c, cas[i].file, reterr);

    if (rv == 0 && c->has_encryption_key && lacks(c, KEYS_ENCRYPTION, "")) /* generated_write creates it */
        rv = mark_provisional(c, KEYS_ENCRYPTION, SLICE(""), reterr);
    else if (rv == 0 && c->has_encryption_key && access(pki_path(c, KEYS_ENCRYPTION, "").text, R_OK) != 0)
        rv = err_set_errno(reterr, errno, "cannot read " KEELSON_ENCRYPTION_FILE, c->directory);

    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(cas); i++)
        rv = make_missing_ca(c, &cas[i], reterr);
    return rv == 0 ? make_missing_token_key(c, reterr) : rv;
}
