/* Server-side apply (KEP-555): a configuration that its manager owns, over the live object. Pure.
 *
 *   live + config → merged → without what the manager gave up → compared with live → conflicts, or the new object
 */
#ifndef APISERVER_APPLY_H
#define APISERVER_APPLY_H

#include "apiserver/fields/status.h"
#include "apiserver/verbs/managed/managed.h"

struct apply_options {
    struct managed_writer writer;
    struct slice namespace, name; /* of the URL, for messages */
    bool force;                   /* takes fields of others instead of a conflict */
};

/* `live` is canonical, NULL when there is none; no name stands twice in `config` (strict_once). *ret is the object to
 * write, canonical but for defaults, its managedFields done. ERR_CONFLICT with one cause per field; ERR_UNEXPLAINED:
 * the configuration does not fit the type.
 */
int apply_config(const struct apply_options *o, struct json_doc *d, const struct json *live, const struct json *config,
                 struct json **ret, struct failure *f);

/* The second half of an apply in a version that a webhook converts. `object` is the result of apply_config in version
 * `applied_as`, converted to the stored version that `o` names. Finds the conflicts with managers whose fields are
 * recorded in the stored version, and updates the object's managedFields. */
int apply_converted(const struct apply_options *o, const struct kind *applied_as, struct json_doc *d,
                    const struct json *live, struct json *object, struct failure *f);

#endif
