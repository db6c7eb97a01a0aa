/* Checks the flags of the signing CA; see signer.h. */
#include "common/base.h"

#include "common/duration.h"
#include "common/crypto/pki.h"
#include "controllers/framework/signer.h"

#define DURATION_S_MIN 60
#define DURATION_S_MAX (100 * 365 * INT64_C(86400))

int signer_init(struct signer *s, const char *certificate_file, const char *key_file, const char *duration,
                struct err *reterr)
{
    if (certificate_file == NULL || key_file == NULL)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--cluster-signing-cert-file and --cluster-signing-key-file must be given together");
    struct signer read = {certificate_file, key_file, duration_parse_s(duration, DURATION_S_MAX)};
    if (read.duration_s < DURATION_S_MIN)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--cluster-signing-duration must be a duration from 1m to 100 years, such as 8760h, not '%s'",
                       duration);
    int code = pki_check_authority(certificate_file, key_file, reterr);
    if (code == 0)
        *s = read;
    return code;
}
