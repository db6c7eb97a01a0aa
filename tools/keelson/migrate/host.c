/* Serves the first master's requests; see host.h. Each response is one line of JSON. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <stdio.h>
#include <unistd.h>

#include "common/process/version.h"
#include "tools/keelson/state/files.h"

static const struct {
    int (*run)(struct move_host *h, struct err *reterr);
    bool is_prepared; /* MOVE_PREPARE has certainly finished, so the plan and the saved manifests are read first */
    const char *text;
} actions[MOVE_ACTIONS] = {
    [MOVE_PREPARE] = {master_prepare, false, "install keelson, and save the manifests"},
    [MOVE_STOP_KUBE_API] = {kubeadm_stop_api, true, "stop kubeadm's API server, controllers and scheduler"},
    [MOVE_SAVE_ETCD] = {etcd_save, true, "take a snapshot of etcd"},
    [MOVE_STOP_ETCD] = {kubeadm_stop_etcd, true, "make sure that etcd is stopped"},
    [MOVE_IMPORT] = {master_import, true, "import the snapshot"},
    [MOVE_START_STORE] = {master_start_store, true, "start keelson's store"},
    [MOVE_START_KEELSON] = {master_start, true, "start keelson's API server, controllers and scheduler"},
    [MOVE_STOP_KEELSON] = {master_stop, true, "stop keelson's API server, controllers and scheduler"},
    [MOVE_EXPORT] = {master_export, true, "export the store"},
    [MOVE_RESTORE_ETCD] = {etcd_restore, true, "create a new directory for etcd"},
    [MOVE_STOP_STORE] = {master_stop_store, false, "stop keelson's store"},
    [MOVE_START_OLD_ETCD] = {kubeadm_start_old_etcd, false, "start etcd with its former directory"},
    [MOVE_START_NEW_ETCD] = {etcd_start_new, true, "start etcd with the new directory"},
    [MOVE_START_KUBE_API] = {kubeadm_start_api, false, "start kubeadm's API server, controllers and scheduler"},
    [MOVE_TIDY] = {move_tidy, true, "update kubeadm-config, and delete keelson's objects"},
    [MOVE_UNINSTALL] = {master_uninstall, false, "remove keelson's state"},
};

const char *move_action_text(enum move_action action) { return actions[action].text; }

static int act(struct move_host *h, enum move_action action, struct err *reterr)
{
    int rv = actions[action].is_prepared ? move_plan_read(h, reterr) : 0;
    if (rv == 0 && actions[action].is_prepared)
        rv = kubeadm_read(h, MOVE_DIRECTORY, reterr);

    return rv == 0 ? actions[action].run(h, reterr) : rv;
}

/* The turn is recorded first, because a step of an earlier one may still be on its way. */
static int do_step(struct move_host *h, const struct move_record *step, struct err *reterr)
{
    const enum move_admission admission = move_phase_admit(&h->record, step);
    if (admission == STEP_IS_STALE)
        return err_set(reterr, ERR_CONFLICT, "this master follows another run, on %s", h->record.first);
    if (admission == STEP_IS_DONE)
        return 0;

    struct move_record begun = *step;
    begun.done = 0;
    int rv = move_phase_admit(&h->record, &begun) == STEP_IS_DUE ? move_record_write(h, &begun, reterr) : 0;
    if (rv == 0)
        rv = act(h, move_phase_action(step), reterr);
    return rv == 0 ? move_record_write(h, step, reterr) : rv;
}

static int serve_step(struct move_host *h, const char *argument, struct err *reterr)
{
    struct json *object;
    struct move_record step;

    if (json_parse(h->doc, slice_str(argument), &object, NULL) != 0 ||
        move_record_from_json(object, &step, NULL) != 0 || step.done == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "%s is not a step", argument);
    return do_step(h, &step, reterr);
}

static int serve(struct move_host *h, const char *verb, const char *argument, struct json *out, struct err *reterr)
{
    if (strcmp(verb, "step") == 0)
        return serve_step(h, argument, reterr);
    if (strcmp(verb, "survey") == 0)
        return survey_for_keelson(h, argument, out, reterr);
    if (strcmp(verb, "survey-back") == 0)
        return survey_for_kubeadm(h, out, reterr);
    if (strcmp(verb, "regroup") == 0)
        return move_regroup_durably(h, argument, reterr);
    if (strcmp(verb, "record") != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "unknown request %s: only keelson migrate itself sends these", verb);

    json_set(h->doc, out, "record", move_record_to_json(h->doc, &h->record));
    json_set_bool(h->doc, out, "hasKubeAPI", !path_is_absent(kubeadm_manifest(h, KUBEADM_MANIFESTS, KUBE_APISERVER)));
    json_set_str(h->doc, out, "version", keelson_version);
    return 0;
}

int move_host_serve(struct move_host *h, const char *verb, const char *argument, struct err *reterr)
{
    struct json *response = json_new_object(h->doc);
    const int lock = move_host_lock(h, reterr);
    if (lock < 0)
        return lock;

    const int rv = serve(h, verb, argument, response, reterr);
    if (rv == 0)
        (void)printf("\n%s\n", move_json_text(h, response));
    (void)close(lock);
    return rv;
}
