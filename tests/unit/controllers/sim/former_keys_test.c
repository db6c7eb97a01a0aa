/* A change also wakes the controllers of what the object referred to before it. */
#include "tests/support/api/sim_leaders.h"

#define CLAIMS_PATH "/api/v1/namespaces/default/persistentvolumeclaims"
#define MODES "'accessModes':['ReadWriteOnce'],'storageClassName':''"
#define AT_ONCE_MS 1000

static void assert_phase(struct sim *s, const char *phase)
{
    struct json_doc *d = json_doc_new();
    struct json *claim = NULL;
    must(s, ask(s->f, "GET " CLAIMS_PATH "/first", "", d, &claim), "the claim");
    assert_string_equal(json_string_at(claim, "status.phase").data, phase);
    json_doc_free(d);
}

/* A volume populator hands a volume over in this way. */
static void a_claim_is_lost_when_its_volume_passes_to_another(void **state)
{
    struct sim s;
    sim_init(&s, *state, 1);
    begin_leaders(&s);
    must(&s,
         tell(&s, "POST /api/v1/persistentvolumes",
              "{'metadata':{'name':'v'},'spec':{" MODES ",'capacity':{'storage':'1'},'hostPath':{'path':'/v'}}}"),
         "the volume");
    must(&s,
         tell(&s, "POST " CLAIMS_PATH,
              "{'metadata':{'name':'first'},'spec':{" MODES ",'resources':{'requests':{'storage':'1'}}}}"),
         "the claim");
    direct_run_ms(&s.f->d, 10 * AT_ONCE_MS);
    assert_phase(&s, "Bound");

    must(&s, tell(&s, "PATCH /api/v1/persistentvolumes/v", "{'spec':{'claimRef':{'name':'second','uid':null}}}"),
         "the handover");
    direct_run_ms(&s.f->d, AT_ONCE_MS);
    assert_phase(&s, "Lost");
    check_resync(&s);
    end_leaders(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_claim_is_lost_when_its_volume_passes_to_another, setup, teardown)};
    return RUN_TESTS(tests);
}
