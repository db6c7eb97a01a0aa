/* Whether a member is lossy, from counts of segments. It has two voting peers, which claim that it is not needed. */
#include "common/base.h"

#include "raftstore/consensus/loss.h"
#include "tests/test.h"

#define STEP_MS 200

struct fixture {
    struct loss_link links[2];
    struct loss_verdict verdict;
    uint64_t now_ms;
    bool has_no_claims;
};

static const struct net_segments clean = {.delivered = 2}, held_up = {.delivered = 1, .retransmitted = 1};

static struct loss_view view(const struct fixture *f) { return (struct loss_view){f->links, 2, true}; }

static bool step(struct fixture *f, const struct net_segments *first, const struct net_segments *second)
{
    const struct net_segments *const samples[] = {first, second};
    f->now_ms += STEP_MS;
    for (size_t i = 0; i < ARRAY_LEN(f->links); i++) {
        f->links[i].is_voter = true;
        loss_link_note(&f->links[i], samples[i], f->now_ms);
        if (!f->has_no_claims)
            f->links[i].claim_ends_ms = f->now_ms + LOSS_CLAIM_MS;
    }
    f->verdict = loss_decide(f->verdict, view(f), f->now_ms);
    return f->verdict.is_lossy;
}

static struct fixture lossy(void)
{
    struct fixture f = {0};
    assert_false(step(&f, &held_up, &held_up));
    assert_false(step(&f, &held_up, &held_up));
    assert_true(step(&f, &held_up, &clean));
    return f;
}

static void stays_lossy_until_its_links_have_been_clean_for_a_while(void **state UNUSED)
{
    struct fixture f = lossy();
    for (int i = 0; i < 100; i++) /* longer than a history lasts */
        assert_true(step(&f, NULL, NULL));

    const uint64_t healed_ms = f.now_ms;
    while (step(&f, &clean, &clean))
        assert_true(f.now_ms - healed_ms < LOSS_RECOVERY_MS);
    assert_int_equal(f.now_ms - healed_ms, LOSS_RECOVERY_MS);
    assert_false(loss_is_suspected(view(&f)));
}

static void takes_part_when_no_peer_claims_a_majority(void **state UNUSED)
{
    struct fixture f = lossy();
    const uint64_t claimed_ms = f.now_ms;
    f.has_no_claims = true;
    while (step(&f, &held_up, &held_up))
        assert_true(f.now_ms - claimed_ms < LOSS_CLAIM_MS);
    assert_int_equal(f.now_ms - claimed_ms, LOSS_CLAIM_MS);
}

static void one_bad_link_only_ends_a_claim(void **state UNUSED)
{
    struct fixture f = {0};
    assert_false(step(&f, &held_up, &clean));
    assert_true(loss_is_suspected(view(&f)));
    assert_true(loss_has_clean_majority(view(&f), &f.links[1]));

    for (int i = 0; i < 20; i++) {
        assert_false(step(&f, &held_up, &clean));
        assert_true(loss_has_clean_majority(view(&f), &f.links[0]));
        assert_false(loss_has_clean_majority(view(&f), &f.links[1]));
    }
}

static void learners_are_no_part_of_a_majority(void **state UNUSED)
{
    const struct loss_link links[] = {{.is_up = true, .is_voter = true}, {.is_up = true}, {.is_voter = true}};
    assert_true(loss_has_clean_majority((struct loss_view){links, 3, true}, NULL));
    assert_false(loss_has_clean_majority((struct loss_view){links, 3, true}, &links[0]));
    assert_false(loss_has_clean_majority((struct loss_view){links, 3, false}, NULL));
}

static void partitions_and_full_links_are_no_loss(void **state UNUSED)
{
    const struct net_segments stalled = {.retransmitted = 1}, full = {.delivered = 40, .retransmitted = 12};
    const struct net_segments narrow = {.delivered = 9, .retransmitted = 1};
    struct fixture f = {0};

    for (int i = 0; i < 20; i++)
        assert_false(step(&f, &stalled, &stalled));
    assert_false(loss_has_clean_majority(view(&f), NULL));
    for (int i = 0; i < 20; i++)
        assert_false(step(&f, &clean, &clean));
    for (int i = 0; i < 20; i++)
        assert_false(step(&f, &full, &full));
    for (int i = 0; i < 20; i++)
        assert_false(step(&f, &narrow, &narrow));
    assert_true(loss_has_clean_majority(view(&f), &f.links[0]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stays_lossy_until_its_links_have_been_clean_for_a_while),
        cmocka_unit_test(takes_part_when_no_peer_claims_a_majority),
        cmocka_unit_test(one_bad_link_only_ends_a_claim),
        cmocka_unit_test(learners_are_no_part_of_a_majority),
        cmocka_unit_test(partitions_and_full_links_are_no_loss),
    };
    return RUN_TESTS(tests);
}
