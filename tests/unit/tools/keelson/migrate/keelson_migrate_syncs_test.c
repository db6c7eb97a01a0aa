/* A power loss undoes no step of a move from kubeadm that its record calls done. */
#include "tests/support/synced_files.h"
#include "tests/support/unlinked.h"

#include "tools/keelson/migrate/host.h"

/* The host's directories are in the test's own. */
#undef KEELSON_STATE_DIR
#define KEELSON_STATE_DIR "state"
#undef KUBEADM_MANIFESTS
#define KUBEADM_MANIFESTS "manifests"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/migrate/after.c"
#include "tools/keelson/migrate/etcd.c"
#include "tools/keelson/migrate/kubeadm_pods.c"
#include "tools/keelson/migrate/master.c"
#include "tools/keelson/migrate/phases.c"
#include "tools/keelson/migrate/regroup.c"
#include "tools/keelson/migrate/static_pod.c"
#include "tools/keelson/settings/settings.c"
#include "tools/keelson/state/file_write.c"
#include "tools/keelson/state/files.c"
#include "tools/keelson/state/unfinished.c"

#undef LOOK_MS /* kubeadm_pods.c has one too */
#include "tools/keelson/migrate/records.c"
/* NOLINTEND(bugprone-suspicious-include) */

UNLINKED(api_close, api_list_metadata, api_open, api_probe, api_text, ask_to_continue, backup_key_take,
         certificates_issue, config_is_from_kubeadm, kubelets_warn_of_skew, handover_take, handover_take_settings,
         install_await_vote, install_begin, install_clear_rsctl_env, install_publish_permissions, install_start,
         members_do, members_fetch_confirmed, migration_lead, migration_open, migration_reach, migration_regroup,
         migration_survey, monotonic_ms, phase_step_applies, move_record_version, plan_api_address, plan_domain,
         plan_endpoint, plan_kubeconfig, plan_parse, plan_print, plan_ranges, plan_rsctl_env, plan_store_address,
         move_note_additions, plan_warnings, sleep_ms, source_admit, source_close, source_open, source_restore,
         unit_end_quickly, unit_start_quickly);

#define NEW_ETCD "etcd-keelson-2"

static struct move_host master;

/* Of these programs, only `find -exec sync` syncs anything. */
int host_run(struct err *reterr, const char *program, ...)
{
    if (strcmp(program, "install") == 0)
        return file_write(MOVE_ETCDUTL, SLICE("program"), 0700, reterr);
    if (strcmp(program, MOVE_ETCDUTL) == 0)
        return directory_make(NEW_ETCD ".part", 0700, reterr);
    if (strcmp(program, "find") == 0)
        return file_sync(NEW_ETCD ".part", reterr);
    if (strcmp(program, "bin/keelson") == 0)
        unfinished_end(&master.cluster);
    return 0;
}

static void place_manifest(enum component which)
{
    const char *text = arena_printf(&master.memory,
                                    "spec: {volumes: [{name: v, hostPath: {path: %s/etcd}}], containers: [{"
                                    "command: [%s, --data-dir=/data], volumeMounts: [{name: v, mountPath: /data}]}]}",
                                    synced.directory, component_names[which]);
    assert_ok(file_write(kubeadm_manifest(&master, KUBEADM_MANIFESTS, which), slice_str(text), 0600, NULL));
}

static int make_master(void **state)
{
    assert_ok(synced_setup(state));
    master = (struct move_host){
        .doc = json_doc_new(), .cluster = {.directory = KEELSON_STATE_DIR, .programs = "bin"}, .record.turn = 2};
    master.plan = json_new_object(master.doc);

    assert_ok(mkdir(KEELSON_STATE_DIR, 0700));
    assert_ok(mkdir(MOVE_DIRECTORY, 0700));
    assert_ok(mkdir(KUBEADM_MANIFESTS, 0700));
    for (enum component c = 0; c < COMPONENTS; c++)
        place_manifest(c);
    return kubeadm_read(&master, KUBEADM_MANIFESTS, NULL);
}

static int free_master(void **state)
{
    move_host_release(&master);
    return synced_teardown(state);
}

static void the_plan_the_record_and_the_confirmation(UNUSED void **state)
{
    assert_ok(move_plan_write(&master, NULL));
    assert_durable(MOVE_PLAN);

    assert_ok(move_record_write(&master, &(struct move_record){.turn = 3}, NULL));
    assert_durable(MOVE_RECORD);

    assert_ok(write_confirmed_settings(&master, NULL));
    assert_durable(MOVE_CONFIRMED);
}

static void another_master_leads_once_the_first_has_left(UNUSED void **state)
{
    struct move_host *h = &master;
    const struct move_record joining = {"a", PHASE_JOIN, .turn = 2, .done = 2}, joined = {"a", PHASE_JOIN, 2, 3};
    assert_ok(file_write(MOVE_PLAN, SLICE("{self: c, masters: [{name: a}, {name: b}, {name: c}]}"), 0600, NULL));

    h->record = joining;
    assert_ok(move_regroup_durably(h, "[\"a\",\"b\",\"c\"]", NULL));
    assert_int_equal(move_regroup_durably(h, "[\"c\",\"b\"]", NULL), ERR_CONFLICT);
    h->record = joined;
    assert_int_equal(move_regroup_durably(h, "[\"c\",\"stranger\"]", NULL), ERR_CONFLICT);
    h->record = joined;
    assert_int_equal(move_regroup_durably(h, "[\"b\"]", NULL), ERR_CONFLICT);

    h->record = joined;
    assert_ok(move_regroup_durably(h, "[\"c\",\"b\"]", NULL));
    assert_durable(MOVE_PLAN);
    assert_durable(MOVE_RECORD);
    h->record = (struct move_record){0};
    assert_ok(read_record(h, NULL));
    assert_ok(move_plan_read(h, NULL));
    assert_true(move_is_first(h));
    assert_string_equal(move_json_text(h, json_get(h->plan, "masters")), "[{\"name\":\"c\"},{\"name\":\"b\"}]");
}

static void what_the_way_back_needs(UNUSED void **state)
{
    assert_ok(kubeadm_save(&master, NULL));
    for (enum component c = 0; c < COMPONENTS; c++)
        assert_durable(kubeadm_manifest(&master, MOVE_DIRECTORY, c));

    assert_ok(etcd_keep_tool(&master, NULL));
    assert_durable(MOVE_ETCDUTL);
}

static void a_manifest_that_is_removed_and_put_back(UNUSED void **state)
{
    assert_ok(remove_manifest(&master, KUBE_ETCD, NULL));
    assert_content_synced(KUBEADM_MANIFESTS);

    assert_ok(kubeadm_start(&master, KUBE_ETCD, master.pods[KUBE_ETCD].text, NULL));
    assert_durable(KUBEADM_MANIFESTS "/etcd.yaml");
}

static void the_restored_directory_of_etcd(UNUSED void **state)
{
    assert_ok(etcd_restore(&master, NULL));
    assert_durable(NEW_ETCD);
}

static void a_restore_that_was_killed_after_its_rename(UNUSED void **state)
{
    assert_ok(mkdir(NEW_ETCD, 0700));
    assert_ok(file_sync(NEW_ETCD, NULL));

    assert_ok(etcd_restore(&master, NULL));
    assert_durable(NEW_ETCD);
}

static void etcd_does_not_start_without_its_log(UNUSED void **state)
{
    assert_ok(mkdir(NEW_ETCD, 0700));
    assert_ok(remove_manifest(&master, KUBE_ETCD, NULL));

    const int rv = etcd_start_new(&master, NULL);
    assert_true(path_is_absent(KUBEADM_MANIFESTS "/etcd.yaml"));
    assert_int_equal(rv, ERR_NOT_FOUND);
}

static void the_removal_of_keelsons_files(UNUSED void **state)
{
    assert_ok(file_write(KEELSON_STATE_DIR "/unfinished", SLICE("down"), 0600, NULL));

    assert_ok(master_uninstall(&master, NULL));
    assert_true(path_is_absent(KEELSON_STATE_DIR "/unfinished"));
    assert_content_synced(KEELSON_STATE_DIR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_plan_the_record_and_the_confirmation, make_master, free_master),
        cmocka_unit_test_setup_teardown(another_master_leads_once_the_first_has_left, make_master, free_master),
        cmocka_unit_test_setup_teardown(what_the_way_back_needs, make_master, free_master),
        cmocka_unit_test_setup_teardown(a_manifest_that_is_removed_and_put_back, make_master, free_master),
        cmocka_unit_test_setup_teardown(the_restored_directory_of_etcd, make_master, free_master),
        cmocka_unit_test_setup_teardown(a_restore_that_was_killed_after_its_rename, make_master, free_master),
        cmocka_unit_test_setup_teardown(etcd_does_not_start_without_its_log, make_master, free_master),
        cmocka_unit_test_setup_teardown(the_removal_of_keelsons_files, make_master, free_master),
    };
    return RUN_TESTS(tests);
}
