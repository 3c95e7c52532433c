"""Shrunk rounds that found a fault of Penumbra. Few seeds reach these, so each is played by name."""

import pytest
from runner.rounds import PROGRAM, play, script_flags

# The seed, the features and the steps.
ROUNDS = {
    "a_follower_forwards_until_its_routes_follow": (
        401,
        "fleet from_5_0 automatic_failover uuid_tenants counters conditions batches cursors reads_over_tenants "
        "client_timestamps concurrent_clients",
        "etcd_flaky:833240 create_first:178673 run:797641 etcd_flaky:970931",
    ),
    "a_copy_does_not_write_a_list_above_a_deletion": (
        42,
        "distance key_only_tables collections concurrent_clients",
        "create_first:470808 cluster_snapshot:217579 run:582419 link_outage:568445 run:331949 link_outage:210603 "
        "writes_refused:462613 run:465233",
    ),
    "a_replayed_batch_does_not_double_a_list": (
        285,
        "replicas collections shared_tables batches reads_over_tenants concurrent_clients",
        "create_first:424712 rollout:848364 complete:296987 writes_fail:184487 replica_fault:962096",
    ),
    "an_expired_write_is_not_replayed_on_the_primary": (
        349,
        "ttls concurrent_clients",
        "create_first:849649 create:116196 run:54128 link_outage:878286 copy:191816",
    ),
    "a_resynced_rejection_is_at_risk_after_a_failover": (
        2176,
        "key_only_tables",
        "create_first:513001 rollout:814758 writes_refused:143213 outage_swaps:388732 rejected_resync:919802 "
        "outage_swaps:766681 outage_swaps:835787 failover:126108",
    ),
    "undo_keeps_rows_of_an_earlier_attempt": (
        1185,
        "shared_tables",
        "create_first:122676 follow_advice:292104 switch:449644 run:172730 undo_restore:839974",
    ),
    "undo_keeps_counters_of_an_earlier_attempt": (
        2181,
        "collections counters",
        "create_first:959715 run:969577 cancel:207011 truncate:324966 run:279612 undo_restore:890475",
    ),
}


@pytest.mark.parametrize("name", ROUNDS)
def test_the_round_is_clean(name):
    seed, features, steps = ROUNDS[name]
    report = play(PROGRAM, seed, *script_flags(features.split(), steps.split()))
    assert not report.kind, report.text
    assert report.figures["reads judged"] > 0
