/* A power loss takes no file that keelson has reported as written. e2e/durable_files traces the common commands; these
 * files are written by the supervisor's tasks, or only in rare cases. */
#include "tests/support/json_text.h"
#include "tests/support/synced_files.h"
#include "tests/support/unlinked.h"
#include "tests/support/permissions.h"

#include <sched.h>
#include <sys/mount.h>

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/backup/handover.c"
#include "tools/keelson/state/file_write.c"
#include "tools/keelson/state/files.c"
#include "tools/keelson/state/generated.c"
#include "tools/keelson/cluster/sandbox.c"
#include "tools/keelson/cluster/units.c"
#include "tools/keelson/cluster/uplink.c"
#include "tools/keelson/membership/membership.c"
#include "tools/keelson/model/cluster.c"
#include "tools/keelson/pki/csr.c"
#include "tools/keelson/pki/keys.c"
#include "tools/keelson/pki/pki.c"
#include "tools/keelson/pki/rotation.c"
#include "tools/keelson/settings/older_forms.c"
#include "tools/keelson/settings/plan.c"
#include "tools/keelson/settings/settings.c"

/* The next files have private names that those above have too. */
#undef ASK_MS
#define lacks retirement_lacks
#define put cluster_json_put
#define take_all cluster_json_take_all
#include "tools/keelson/membership/retirement.c"
#include "tools/keelson/settings/cluster_json.c"
/* NOLINTEND(bugprone-suspicious-include) */

UNLINKED(api_await, api_close, api_get, api_open, api_patch_key, api_request, backup_key_bytes, certificate_due_s,
         certificate_late_s, certificates_lock, certificates_renew, epoch_of, epoch_seen, haproxies_end, host_output,
         install_advice, lineage_read, lineage_save, member_end, member_is, members_ask, members_do, members_fetch,
         members_fetch_at, members_move, members_remove, membership_can_lose, membership_host, membership_own,
         monotonic_ms, obsolete_masters_notify, obsolete_masters_successor, process_state, random_bytes,
         reserved_remove, reserved_set, sleep_ms, store_addresses_add, store_addresses_add_own, store_files_read,
         unfinished_is, unfinished_refuse);

static const struct cluster master = {.directory = ".",
                                      .installed = true,
                                      .masters = 1,
                                      .members = {{.name = "master"}, {.name = "balance"}},
                                      .member_count = 2};

/* Writes files without a sync. Their names are separated by spaces. */
static void place(const char *names)
{
    assert_ok(directory_make("pki", 0700, NULL));
    for (struct slice rest = slice_str(names); rest.size > 0;)
        assert_ok(file_write(arena_strdup(&synced.memory, slice_cut(&rest, ' ')), SLICE("placed"), 0600, NULL));
}

static void the_keys_of_a_new_cluster(UNUSED void **state)
{
    place("pki/ca.crt pki/ca.key pki/admin.crt pki/admin.key");
    assert_ok(files_make(&master, NULL));
    assert_durable("pki/ca.key");
    assert_durable("admin.kubeconfig");
    assert_durable("rsctl.env");
    assert_durable("cluster.json");
}

static void a_renewed_certificate_and_the_previous_one(UNUSED void **state)
{
    place("pki/node.key pki/node.crt pki/node.key.next pki/node.crt.next");
    keep_previous(&master, "node");
    assert_durable("pki/node.previous.key");
    assert_durable("pki/node.previous.crt");

    assert_ok(pair_install(&master, "node", NULL));
    assert_durable("pki/node.key");
    assert_durable("pki/node.crt");
}

static void a_step_of_a_ca_rotation(UNUSED void **state)
{
    struct json_doc *d = json_doc_new();
    place("pki/ca.crt");
    assert_ok(take_public(&master, parse(d, "{\"old\":\"a\",\"new\":\"b\"}"), ROTATION_TRUST, NULL));
    assert_durable("pki/ca.crt");

    assert_ok(follow(&master, NULL, parse(d, "{\"id\":\"1\"}"), NULL));
    assert_durable(MARK_FILE);
    json_doc_free(d);
}

static void the_files_of_a_token_or_backup(UNUSED void **state)
{
    struct json_doc *d = json_doc_new();
    struct json *all = parse(d, "{\"id\":\"0123456789abcdef0123456789abcdef\","
                                "\"encryption\":{\"path\":\"chosen/keys.yaml\",\"text\":\"keys\"}}");
    for (size_t i = 0; i < ARRAY_LEN(authorities); i++)
        json_set_str(d, json_ensure_object(d, all, "files"), authorities[i], "text");

    struct cluster c = master;
    place("");
    assert_ok(handover_take(all, &c, NULL));
    for (size_t i = 0; i < ARRAY_LEN(authorities); i++)
        assert_durable(arena_printf(&synced.memory, "pki/%s", authorities[i]));
    assert_durable("pki/ca.key" MARK);
    assert_durable("chosen/keys.yaml");
    json_doc_free(d);
}

static void the_encryption_keys_of_a_retired_store(UNUSED void **state)
{
    place("cluster.json pki/" KEYS_ENCRYPTION);
    assert_ok(keys_receive(&master, KEYS_ENCRYPTION, SLICE("other keys"), 0600, NULL));
    assert_durable("pki/" KEYS_ENCRYPTION ".retired.");
}

static void the_records_of_the_supervisor(UNUSED void **state)
{
    assert_ok(directory_make("pids", 0700, NULL));
    assert_ok(membership_follow(&master, &(struct members_state){.list = {{.id = 1}}, .count = 1}, NULL));
    assert_durable("pids/members");

    retirement_record(&master, RETIREMENT_REMOVED);
    assert_durable("retired");

    assert_ok(state_write(&master, "record", SLICE("text"), NULL));
    assert_durable("record");
}

static void cover_host(void)
{
    skip_unless_permitted(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0, "mounts");
    assert_ok(mount("none", "/var/lib", "tmpfs", 0, NULL));
    assert_ok(mount("none", "/etc", "tmpfs", 0, NULL));
    assert_ok(directories_make_for(DROP_INS, 0755, NULL));
}

static void uncover_host(void)
{
    assert_ok(umount("/etc"));
    assert_ok(umount("/var/lib"));
}

static void the_mount_that_the_units_wait_for(UNUSED void **state)
{
    cover_host();
    assert_ok(units_link(&master, NULL));
    assert_durable(MOUNT_DROP_IN);
    uncover_host();
}

static void a_drop_in(UNUSED void **state)
{
    cover_host();
    assert_int_equal(add_drop_in("scheduler", ROOT_DROP_IN, "text", NULL), 1);
    assert_durable(LOCAL_UNITS "/keelson-scheduler.service.d/" ROOT_DROP_IN);
    uncover_host();
}

/* `systemctl enable`, for a host's first unit. */
int host_run(UNUSED struct err *reterr, const char *program, ...)
{
    assert_string_equal(program, "systemctl");
    assert_ok(mkdir(ENABLED_UNITS, 0755));
    return symlink("../unit", ENABLED_UNITS "/unit");
}

static void the_link_of_an_enabled_unit(UNUSED void **state)
{
    cover_host();
    assert_ok(set_enabled("unit", true, true, NULL));
    assert_durable(ENABLED_UNITS);
    uncover_host();
}

static void a_file_that_is_generated_from_the_settings(UNUSED void **state)
{
    static const struct cluster node = {.directory = ".", .insecure_registries = "r.example"};
    assert_ok(directory_make("data", 0700, NULL));
    assert_ok(generated_write(&node, NULL));
    assert_durable("data/registries.conf");
}

static void the_machines_former_forwarding_settings(UNUSED void **state)
{
    assert_ok(settings_save("forwarding", NULL));
    assert_durable("forwarding");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SYNCED_TEST(a_file_that_is_generated_from_the_settings),
        SYNCED_TEST(the_machines_former_forwarding_settings),
        SYNCED_TEST(the_keys_of_a_new_cluster),
        SYNCED_TEST(a_renewed_certificate_and_the_previous_one),
        SYNCED_TEST(a_step_of_a_ca_rotation),
        SYNCED_TEST(the_files_of_a_token_or_backup),
        SYNCED_TEST(the_encryption_keys_of_a_retired_store),
        SYNCED_TEST(the_records_of_the_supervisor),
        SYNCED_TEST(the_mount_that_the_units_wait_for),
        SYNCED_TEST(a_drop_in),
        SYNCED_TEST(the_link_of_an_enabled_unit),
    };
    return RUN_TESTS(tests);
}
