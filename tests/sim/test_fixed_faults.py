"""Shrunk rounds that found a fault of Penumbra. Few seeds reach these, so each is played by name."""

import pytest
from runner.known import load_known, new_violations
from runner.rounds import PROGRAM, play, script_flags

# The seed, the features and the steps.
ROUNDS = {
    "a_backdated_write_on_both_clusters_does_not_explain_its_own_loss": (
        22002151,
        "from_5_0 automatic_failover intent_durability client_timestamps concurrent_clients skewed_clocks",
        "create_first:310267 run:85624 switch:968455 proxy_killed:727821 run:53562 cluster_power_loss:174605 "
        "failover:329288 create_table:257064 create_table:119069 wait:752690 proxy_killed:468704 at_risk_drop:433521 "
        "cluster_power_loss:235416 switch:861437",
    ),
    "a_counter_update_that_timed_out_before_a_failover_is_no_lost_write": (
        22002008,
        "replicas distance small_quota automatic_failover deferred_indexes prefixes key_only_tables counters "
        "shared_tables views batches concurrent_clients spare_nodes consistency_levels batch_frames short_lists",
        "create_first:199532 cluster_snapshot:488478 create:508044 follow_advice:576257 follow_advice:920328 "
        "run:38438 cluster_snapshot:562692 cancel:232135 follow_advice:759312 table_used_early:193862 run:482884 "
        "node_restarts:181053 link_outage:483025 failover:707527 large_values:45582 replica_fault:29888 "
        "large_values:329017 node_restarts:789324 create:251223",
    ),
    "one_node_loses_nothing_of_a_keyspace_that_its_cluster_lacks": (
        22001658,
        "replicas routes automatic_failover key_only_tables statics shared_tables ttls concurrent_clients logins "
        "spare_nodes cold_table standby slow_reads live_config",
        "standby_begins:603537 link_reset:916007 node_moves:579318 link_reset:966560 table_option_changes:667432 "
        "default_ttl_changes:722038 foreign_keyspace:290092 node_restarts:684059 password_rotates:95348 "
        "second_datacenter:1809",
    ),
    "no_write_is_within_the_drift_of_a_node_that_drops_a_column": (
        22001971,
        "prefixes key_only_tables batches client_timestamps",
        "create:697217 run:2564 follow_advice:52967 node_clock_drifts:576385 add_or_drop_column:996014 "
        "add_or_drop_column:547860 add_or_drop_column:283358 roles_copy:39525",
    ),
    "a_pending_write_that_has_expired_explains_a_missing_value": (
        23000031,
        "statics conditions logins",
        "standby_begins:395040 role_created:720529 create_table:965671 create_table:825865 cluster_killed:736557 "
        "create_table:778087 cluster_killed:350631 default_ttl_changes:98045 link_reset:837146 role_locked_out:35788 "
        "cluster_killed:489455 outage_swaps:958723",
    ),
    "a_deletion_in_flight_at_a_crash_is_no_sign_of_a_ttl": (
        22001598,
        "replicas distance from_5_0 continuous_verify key_only_tables counters statics shared_tables views batches "
        "cursors client_timestamps concurrent_clients logins batch_frames standby",
        "standby_begins:990899 drop_view:67763 proxy_power_loss:116770",
    ),
    "the_first_copy_of_a_new_leader_keeps_the_ttls_of_locks": (
        22000287,
        "fleet key_only_tables consistency_levels ttl_locks",
        "create_first:727154 create_table:236364 run:872411 proxy_killed:743869 copy:771731 create_table:606784",
    ),
    "a_first_verify_that_is_listed_late_may_find_missing_rows": (
        22003356,
        "fleet collections counters",
        "create_first:363008 worker:149038 etcd_flaky:520848 run:645609",
    ),
    "a_login_goes_to_another_node_if_its_node_stops": (23000156, "replicas logins", "node_restarts:377051"),
    "a_client_with_an_old_password_logs_in_again_right_after_the_source_is_lost": (
        23000154,
        "key_only_tables collections statics views batches old_timestamps logins",
        "create_first:623648 run:510411 run:538699 password_rotates:401048 cluster_rebuilt:87344",
    ),
    "a_missing_function_is_no_sign_of_older_files": (
        21002635,
        "replicas cold_table",
        "standby_begins:560410 rolling_restart:75480 functions_change:721684 cluster_power_loss:78297",
    ),
    "a_proxy_that_has_heard_the_leader_takes_over_first": (
        22000232,
        "fleet cold_table",
        "standby_begins:399070 writes_fail:93314 wait:445576 wait:979967 proxy_isolated:161447 proxy_isolated:985830",
    ),
    "a_takeover_after_an_outage_of_etcd_may_verify_every_row": (
        23001028,
        "fleet cold_table",
        "standby_begins:511983 one_side_truncated:913676 proxy_isolated:531853 worker:949179 wait:2779 worker:416872 "
        "etcd_killed:595953 proxy_isolated:424528",
    ),
    "a_request_outlasts_the_end_of_a_connection_with_an_old_password": (
        14000779,
        "concurrent_clients logins small_capacities tuning",
        "standby_begins:522087 password_rotates:916204",
    ),
    "the_operator_reconnects_the_clients_that_a_gate_names": (
        14003909,
        "logins steady_appends",
        "wait:372580 password_rotates:447509 create:317680",
    ),
    "a_failover_applies_no_unconfirmed_write_to_a_table_that_was_created_again": (
        9600104,
        "fleet replicas distance key_only_tables cursors client_timestamps concurrent_clients spare_nodes "
        "skewed_clocks renamed_keyspaces",
        "create_first:902509 cluster_killed:867258 run:937690 run:207763 create:643557 run:429699 "
        "worker_lost_in_copy:746377 cluster_killed:744921 recreate_table:912719 failover:925174 state_backup:501186",
    ),
    "a_follower_shares_no_table_whose_owner_it_has_not_read": (
        9000246,
        "fleet shared_tables",
        "create_first:905818 proxy_restart:739011 worker:161830 wait:893110 run:173739 run:532497 create:886927 "
        "table_used_early:599911",
    ),
    "no_remedy_brings_back_an_older_default_ttl": (
        20000449,
        "fleet intent_durability uuid_tenants collections conditions cursors client_timestamps concurrent_clients "
        "logins consistency_levels standby live_config",
        "standby_begins:761460 guardrail:580083 create_table:730414 default_ttl_changes:759627 "
        "default_ttl_changes:303111 primary_lost:74945",
    ),
    "a_remedy_gives_no_default_ttl_to_a_table_that_was_created_again": (
        20002280,
        "replicas distance continuous_verify uuid_tenants key_only_tables views conditions ttls concurrent_clients "
        "logins spare_nodes small_capacities standby live_config short_lists",
        "standby_begins:365237 schema_disagrees:105231 schema_disagrees:141555 role_created:241390 "
        "default_ttl_changes:520269 recreate_table:717815 primary_lost:962374",
    ),
    "a_pending_grant_is_no_gained_right": (
        370,
        "logins",
        "create_first:697388 run:773088 run:318153 link_outage:409649 role_created:574281",
    ),
    "a_rejected_deletion_shows_no_ttl": (
        105,
        "key_only_tables collections shared_tables",
        "standby_begins:47546 writes_refused:966306",
    ),
    "a_repair_reports_no_write_that_is_held_back": (
        185,
        "conditions",
        "standby_begins:115692 cluster_killed:525972 cluster_killed:421789",
    ),
    "a_copy_over_tombstones_proves_nothing": (227, "prefixes", "create_first:787630 target_has_tombstones:215752"),
    "nothing_repairs_from_a_primary_with_older_files": (
        254,
        "",
        "create_first:23572 run:923000 run:816494 cluster_snapshot:48722 cluster_older_files:484033",
    ),
    "a_deletion_outlasts_the_power_loss_of_the_primary": (
        25,
        "",
        "standby_begins:450189 tombstones_purged:249757 cluster_power_loss:169934",
    ),
    "a_truncate_of_the_shadow_is_noticed_if_late_writes_restore_the_sampled_rows": (
        23001630,
        "replicas small_quota",
        "standby_begins:411 replica_fault:138545 large_values:246555 target_truncated:707452",
    ),
    "a_truncate_of_the_shadow_leaves_no_late_write_on_a_single_replica": (
        23001632,
        "replicas small_quota",
        "standby_begins:413 replica_fault:138545 large_values:246557 target_truncated:707452",
    ),
    "an_emptied_shadow_is_noticed": (44, "prefixes", "create_first:792364 run:63950 target_truncated:131210"),
    "new_replicas_of_the_shadow_get_their_rows": (
        44,
        "replicas prefixes key_only_tables concurrent_clients consistency_levels",
        "create_first:854402 run:592326 unused_objects_change:67639 replication_lowered:408228 reverse:646598 "
        "replication_raised:472948",
    ),
    "a_lost_state_serves_no_stale_rows": (
        980943,
        "",
        "create_first:964926 run:246853 follow_advice:1 follow_advice:2 state_lost:1",
    ),
    "another_teams_keyspace_stays_theirs": (6, "", "standby_begins:868486 foreign_keyspace:453356"),
    "a_refused_create_gets_its_keyspace": (
        632,
        "",
        "create_first:272120 follow_advice:145146 follow_advice:494114 cluster_rebuilt:762162 failover:788283 "
        "link_outage:744865 adopt:820261 failover_drill:164072 create_table:542696",
    ),
    "a_restarted_node_keeps_the_proof": (
        1545,
        "replicas cold_table",
        "standby_begins:410496 rolling_restart:403778 rolling_restart:82027",
    ),
    "a_restarted_cluster_keeps_the_proof": (
        535,
        "cold_table",
        "standby_begins:889947 proxy_frozen:60871 cluster_power_loss:994348",
    ),
    "a_killed_proxy_keeps_the_proof": (
        2853,
        "cold_table concurrent_clients distance",
        "standby_begins:45345 wait:162578 proxy_killed:498266 wait:162578 proxy_killed:936981",
    ),
    "a_frozen_leader_keeps_the_proof": (
        800090,
        "fleet views cold_table",
        "standby_begins:10854 create_index:831429 proxy_frozen:524670",
    ),
    "a_switch_passes_slow_reads": (250, "views slow_reads", "create_first:682582"),
    "a_switch_passes_steady_timeouts": (865, "distance steady_timeouts", "create_first:842532"),
    "a_switch_passes_steady_appends": (
        3,
        "key_only_tables collections small_capacities steady_appends",
        "create_first:425055",
    ),
    "a_refused_statement_is_kept_past_the_capacity": (
        427,
        "fleet key_only_tables collections small_capacities",
        "create_first:415939 guardrail:149828",
    ),
    "a_user_past_the_capacity_closes_the_gate": (
        57,
        "collections logins ttl_elements small_capacities",
        "create_first:956994 role_created:25457 writes_fail:570813",
    ),
    "a_first_login_waits_for_the_stand_in": (
        731,
        "fleet logins",
        "create_first:490752 run:140284 run:515454 cluster_killed:966914",
    ),
    "a_follower_waits_for_a_slow_login": (128, "fleet distance logins", "standby_begins:423963 role_created:834350"),
    "a_rotated_password_leaves_the_pools": (
        42,
        "concurrent_clients logins small_capacities",
        "role_created:22102 role_created:34249 password_rotates:60224",
    ),
    "a_role_change_is_pending": (
        322,
        "logins",
        "standby_begins:185615 link_outage:487600 role_created:203173 primary_lost:543246",
    ),
    "a_removed_guardrail_closes_no_gate": (1, "tuning", "standby_begins:398799 guardrail:783350"),
    "a_skewed_client_closes_no_gate": (
        54,
        "shared_tables ttls concurrent_clients skewed_clocks",
        "standby_begins:513813 create_table:278583",
    ),
    "a_failover_names_a_missing_role": (
        55,
        "logins",
        "standby_begins:595153 role_created:264940 primary_lost:900451",
    ),
    "a_failover_names_a_refused_statement": (
        134,
        "",
        "standby_begins:7384 guardrail:552643 primary_lost:938398",
    ),
    "a_shadow_without_a_column_is_not_in_step": (
        283,
        "key_only_tables statics reads_over_tenants",
        "create_first:747742 run:247128 column_added_directly:851677",
    ),
    "a_remedy_adds_no_column_to_a_table_that_was_created_again": (
        20000230,
        "fleet small_quota uuid_tenants key_only_tables collections shared_tables ttls batches future_timestamps "
        "batch_frames",
        "create_first:247437 column_added_directly:313117 recreate_table:939564 proxy_disk_lost:82370",
    ),
    "a_switch_knows_the_latest_statement_of_a_follower": (
        251,
        "fleet logins",
        "create_first:943073 proxy_frozen:363840 guardrail:492726 etcd_killed:664612",
    ),
    "locks_expire_under_load": (446, "key_only_tables ttl_locks steady_appends", "create_first:901471"),
    "a_gate_names_elements_that_outlive_their_ttl": (
        16,
        "prefixes collections ttl_elements tuning",
        "standby_begins:455562 column_added_directly:23624",
    ),
    "locks_end_on_a_standby": (
        1004,
        "fleet key_only_tables ttl_locks",
        "standby_begins:567327 cluster_killed:44724 cluster_killed:269093 cluster_killed:115728",
    ),
    "a_skewed_write_outlasts_a_resync": (
        1,
        "fleet key_only_tables collections statics logins skewed_clocks",
        "create:708618 run:222205 proxy_frozen:255215",
    ),
    "a_verify_confirms_no_phase_without_a_renamed_table": (
        1214076,
        "",
        "create_first:279636 run:382491 state_backup:615337 cancel:600973 rename_key:298847 state_restore:501371",
    ),
    "undo_restores_no_future_cell_over_a_truncate": (
        1198949,
        "counters shared_tables future_timestamps",
        "create_first:810628 follow_advice:945352 verify:745842 rollout:4277 link_outage:818379 "
        "cluster_killed:576078 truncate:438556 writes_fail:94157 undo_restore:60851",
    ),
    "the_operator_confirms_the_rest_beside_that_of_a_rollout": (
        4,
        "fleet uuid_tenants shared_tables conditions concurrent_clients",
        "create_first:834481 rollout:447685 wait:931536 cancel:126245 delete:116124 "
        "create_first:913420 run:2 rollout:437535 state_backup:219204 edit:460271 state_restore:943784",
    ),
    "the_older_of_two_rests_owns_their_common_tables": (
        1186374,
        "key_only_tables",
        "create_first:999305 rollout:841929 edit:836263 create:692294",
    ),
    "a_copy_after_a_crash_proves_nothing": (
        1173739,
        "batches concurrent_clients",
        "create_first:551780 create:694849 follow_advice:836822 proxy_killed:948998 proxy_killed:371752",
    ),
    "a_restart_remembers_a_truncate": (
        145,
        "key_only_tables",
        "create_first:214670 run:45129 link_outage:567871 writes_fail:710984 truncate:458589 proxy_restart:710836",
    ),
    "a_resync_after_a_truncate_hides_no_later_write": (
        1164497,
        "key_only_tables collections statics conditions reads_over_tenants future_timestamps concurrent_clients",
        "create_first:666614 wait:3095 run:955300 create:118072 link_outage:351603 undo_restore:535780 "
        "link_outage:355549 truncate:792215 undo_restore:770387 truncate:118880 run:927839 disk_stall:370624 "
        "link_outage:220989 failover:34702",
    ),
    "a_cursor_reads_no_shadow_with_a_rejected_write": (
        1150648,
        "shared_tables cursors",
        "create:481162 rollout:367671 writes_refused:140168 rejected_resync:644403",
    ),
    "a_write_is_in_flight_for_longer_than_its_ttl": (
        1145335,
        "ttls batches concurrent_clients",
        "create_first:767380 proxy_frozen:328594",
    ),
    "a_postdated_write_is_not_replayed_into_a_new_table": (
        1121097,
        "conditions ttls future_timestamps",
        "create_first:781384 run:446790 link_outage:455312 link_outage:537139 proxy_killed:656658 "
        "recreate_table:940094 recreate_table:741662 run:604369",
    ),
    "a_sample_is_not_blamed_for_a_late_write": (
        1112283,
        "collections counters shared_tables ttls batches",
        "create_first:516969 create_table:30392 rollout:829936 writes_fail:691253",
    ),
    "a_stray_row_outlasts_a_rename": (
        1097920,
        "key_only_tables views",
        "create_first:702224 rollout:740601 rollout_pause:416253 bypass:824836 rollout:186766 cancel:509968 "
        "rename_key:749090 run:9652 undo_restore:949394",
    ),
    "a_pending_change_is_not_acknowledged_while_etcd_fails": (
        1070776,
        "fleet key_only_tables statics shared_tables reads_over_tenants",
        "create_first:991927 add_or_drop_column:297317 run:988157 cluster_killed:414169 outage_swaps:54066 "
        "failover:614955 recreate_table:585916 wait:990004 undo_drop:652996 run:538249 cluster_killed:881124 "
        "cluster_killed:999399 etcd_flaky:715073 add_or_drop_column:358256 outage_swaps:887289",
    ),
    "undo_restores_no_part_of_a_write_that_timed_out_before_a_failover": (
        1053680,
        "collections counters cursors concurrent_clients",
        "create_first:356230 rollout:641915 link_outage:920031 failover:784740 link_outage:785773 "
        "link_outage:800823 failover:862359 verify:730831 undo_restore:979593",
    ),
    "a_failed_write_that_is_half_removed_is_at_risk": (
        1044176,
        "replicas from_5_0 automatic_failover collections statics views reads_over_tenants",
        "create_first:650321 proxy_frozen:433361 link_forgotten:361859 proxy_power_loss:528990 "
        "follow_advice:664569 create:22490 run:361664 reverse:404533 run:292844 writes_fail:465624 "
        "cluster_rebuilt:746669 outage_swaps:7148",
    ),
    "a_missing_table_is_the_first_advice": (
        1030729,
        "",
        "create_first:231208 run:497324 cluster_rebuilt:5083 cluster_killed:578114 link_forgotten:331359 "
        "rename_key:413917 link_outage:307897 link_outage:592747 adopt:106291 recreate_table:707872 verify:60451",
    ),
    "a_restored_migration_gives_a_later_table_to_a_complete_tenant": (
        908735,
        "shared_tables",
        "create_first:140526 follow_advice:657200 run:67184 create:876810 complete:565499 run:855931 "
        "state_backup:440773 create_table:866304 edit:846807 create_table:76706 wait:830191 state_restore:402343 "
        "run:93720 cleanup:523541",
    ),
    "a_dry_run_announces_the_repair_that_the_command_waits_for": (
        1021012,
        "",
        "create:507734 run:322116 load_table:597626 cancel:810625",
    ),
    "undo_restores_no_row_that_was_deleted_in_an_earlier_attempt": (
        1010714,
        "key_only_tables shared_tables",
        "create_first:968730 run:147693 writes_refused:498869 complete:81989 rejected_retry:323310 "
        "follow_advice:644401 cancel:955429 run:896623 undo_restore:74849",
    ),
    "a_restored_tenant_is_created_again_without_a_taken_table": (
        1007010,
        "shared_tables",
        "create_first:140526 follow_advice:657200 run:67184 state_backup:44259 create:876810 create_table:76706 "
        "follow_advice:477813 state_restore:334446",
    ),
    "undo_restores_no_refused_batch": (
        950187,
        "key_only_tables counters statics shared_tables conditions batches",
        "create_first:441006 writes_refused:423584 run:451818 cluster_killed:530507 recreate_table:736069 "
        "cancel:479323 follow_advice:231545 writes_refused:321847 writes_refused:307006 undo_restore:895831",
    ),
    "writes_past_the_quota_stay_at_risk_beside_a_reversed_resync": (
        1009228,
        "fleet small_quota",
        "create_first:89409 rollout:134688 cluster_killed:285335 failover:995026 large_values:838941 "
        "proxy_power_loss:168249 rollout:475825 run:869504 link_outage:689610 large_values:787317 "
        "outage_swaps:856548 failover:893392",
    ),
    "a_rejected_write_of_an_abandoned_journal_is_not_replayed": (
        1002543,
        "fleet intent_durability counters reads_over_tenants concurrent_clients",
        "create_first:885578 etcd_killed:71392 rollout:433397 create:482838 writes_refused:526257 "
        "link_outage:977578 wait:611010 rejected_retry:857728 copy:997816 link_outage:872919 "
        "writes_refused:269851 link_outage:169458 writes_refused:199736 state_backup:865638 proxy_killed:40691 "
        "reverse:973271",
    ),
    "undo_restores_no_part_of_a_failed_write": (
        980837,
        "fleet intent_durability prefixes future_timestamps concurrent_clients",
        "create_first:686828 run:249608 worker:194321 create_table:170806 undo_restore:385529 worker:352208 "
        "bypass:433733 wait:279400 writes_fail:151911 worker:422332 undo_restore:758533",
    ),
    "a_failover_to_a_cluster_without_a_table_leaves_a_way_back": (
        972065,
        "",
        "create_first:121916 rollout:772673 follow_advice:970131 link_outage:118339 "
        "drop_where_unused:178964 link_outage:720239 truncate:865492 create_table:8292 link_outage:748396 "
        "failover:644607",
    ),
    "retried_counter_resyncs_end_after_a_drop": (
        1,
        "replicas uuid_tenants counters client_timestamps concurrent_clients",
        "create_first:319642 replica_fault:201363 run:640705 run:528928 link_outage:956688 follow_advice:541897 "
        "wait:427496 create:927312 wait:789907 rollout:626241 writes_refused:793297 rejected_drop:958495 "
        "run:741033 rejected_retry:49088 run:216254 run:46224 replica_fault:53249 rejected_resync:605755 "
        "rollout:726257 writes_refused:80967 rollout:8673 run:7935 writes_refused:437933 run:787443 "
        "replica_fault:788761 run:996123 run:411761 proxy_frozen:139507 follow_advice:813883 rejected_retry:92578 "
        "undo_restore:857186 recreate_table:222354 recreate_table:988088 rollout:598646",
    ),
    "a_restored_migration_is_replaced_without_confirming_it": (
        946929,
        "prefixes collections counters shared_tables",
        "create_first:304648 run:685856 state_backup:551395 cancel:305419 edit:136182 run:317331 run:483147 "
        "follow_advice:142156 state_restore:907012",
    ),
    "the_authority_prepares_for_a_table_that_the_source_lacks": (
        934216,
        "",
        "create_first:587545 state_backup:290937 run:135135 complete:301261 cluster_rebuilt:872306 "
        "outage_swaps:827887 adopt:413349 outage_swaps:701211 link_outage:354946 state_restore:425438",
    ),
    "the_verify_after_a_restore_waits_for_late_writes": (
        921833,
        "counters concurrent_clients",
        "create_first:576288 run:240759 cluster_killed:690236 create_table:104675 cluster_killed:983627 "
        "verify:597419 writes_fail:271831 state_backup:968137 state_backup:652469 create:599937 "
        "state_restore:876420",
    ),
    "a_split_batch_is_not_sent_after_its_timeout": (
        921756,
        "shared_tables batches concurrent_clients",
        "create_first:183744 run:701083 disk_stall:290944 disk_stall:136289 truncate:541186",
    ),
    "a_cleanup_restricts_no_table_without_tenants": (
        902144,
        "shared_tables old_timestamps concurrent_clients",
        "create_first:456782 run:785772 cancel:822222 create:945823 cleanup:311908 rollout:901308",
    ),
    "schema_copy_gives_the_source_an_index_that_a_lost_disk_had_pending": (
        860994,
        "fleet views",
        "create_first:689525 run:923323 writes_fail:642986 link_outage:244219 create_index:913612 "
        "proxy_disk_lost:205067",
    ),
    "a_new_copy_waits_for_late_writes_from_before_a_cancel": (
        850387,
        "",
        "create_first:837174 writes_fail:932873 run:229158 cancel:311605 run:712799",
    ),
    "resyncs_of_a_missing_table_share_one_wait": (
        731073,
        "small_quota",
        "create_first:394919 run:489906 cluster_rebuilt:787838 outage_swaps:796881 cluster_killed:988385 "
        "adopt:262641 cluster_killed:672184 large_values:807142 run:76699 run:465757 create:383661 "
        "undo_restore:689805 wait:769596 create:835496 undo_restore:418123 create:118821",
    ),
    "a_copy_writes_a_list_above_a_late_write": (
        752361,
        "from_5_0 key_only_tables collections shared_tables ttls concurrent_clients",
        "create_first:438296 run:513382 writes_fail:260283 create:419314 copy:962253 link_reset:382739",
    ),
    "a_verify_confirms_no_phase_whose_primary_lacks_a_table": (
        750906,
        "shared_tables views",
        "create_first:492699 create:799721 run:432806 state_backup:686860 run:915021 drop_where_unused:400246 "
        "state_restore:397845",
    ),
    "a_restore_recreates_a_migration_whose_tables_left_the_source": (
        750906,
        "shared_tables views",
        "create:799721 state_backup:686860 create:323891 run:915021 drop_where_unused:400246 state_restore:397845",
    ),
    "a_read_that_waits_for_the_replay_yields_to_a_switch": (
        750260,
        "conditions reads_over_tenants concurrent_clients",
        "create_first:263924 run:701406 complete:751986",
    ),
    "a_sampled_write_is_not_blamed_for_a_crash": (
        2,
        "distance uuid_tenants statics conditions cursors concurrent_clients",
        "create_first:882973 follow_advice:472983 follow_advice:531328 run:589581 switch:973541 run:220107 "
        "proxy_killed:928789 job_pause:174505 job_resume:229689 cancel:194327",
    ),
    "a_new_leader_applies_no_change_before_those_of_a_missing_journal": (
        731292,
        "fleet",
        "create_first:233083 run:591857 link_outage:591036 recreate_table:760256 proxy_killed:371875 "
        "add_or_drop_column:296520",
    ),
    "a_stale_migration_of_a_backup_is_deleted_unconfirmed": (
        732345,
        "replicas",
        "create_first:67162 state_backup:531579 delete:166269 create_first:803757 rollout:942797 "
        "link_forgotten:608973 link_forgotten:952871 state_restore:483393",
    ),
    "undo_restores_no_row_at_the_time_of_a_cleanup": (
        732082,
        "counters batches concurrent_clients",
        "create_first:763303 state_move:309152 run:151400 cancel:469310 etcd_flaky:602485 cleanup:669146 "
        "job_pace:697357 run:731175 undo_restore:52646",
    ),
    "undo_restores_no_replay_of_an_expired_write": (
        720119,
        "replicas small_quota collections shared_tables ttls reads_over_tenants concurrent_clients",
        "create_first:788407 run:519811 replica_fault:418503 outage_swaps:682148 large_values:176705 run:416909 "
        "copy:101448 undo_restore:423776 undo_restore:98719",
    ),
    "a_table_stays_closed_while_its_change_is_in_a_missing_journal": (
        700435,
        "fleet replicas",
        "create_first:354638 worker:950356 run:554781 proxy_frozen:585816 worker:720346 etcd_flaky:419106 "
        "cancel:331822 create_table:550278 replica_fault:833979 proxy_killed:492272 link_outage:195447 "
        "replace_column:896386 replica_fault:55678 proxy_killed:635869",
    ),
    "cleanup_before_a_rename_hides_no_copy": (
        601398,
        "small_quota shared_tables views",
        "create_first:735470 run:276928 load_table:841610 cluster_killed:195332 large_values:740664 create:234826 "
        "cancel:34214 cleanup:494929 rename_key:874023 create:314429",
    ),
    "a_follower_maps_a_later_table_again": (
        411524,
        "fleet replicas collections shared_tables views ttls reads_over_tenants concurrent_clients",
        "create_first:313401 cluster_killed:452604 replica_fault:813569 etcd_flaky:456661 writes_fail:134990 "
        "wait:713913 create:453268 run:880286 complete:536373 create:86231 proxy_frozen:747098 create:594360 "
        "create_table:201588 run:736859",
    ),
    "the_cluster_with_the_column_prepares": (
        500555,
        "fleet concurrent_clients",
        "create_first:548628 rollout:996228 worker:203356 cluster_power_loss:527751 add_or_drop_column:649697 "
        "proxy_disk_lost:326832 undo_restore:471379 wait:299392 create:442695 follow_advice:715241 run:461880",
    ),
    "a_sample_is_not_blamed_for_a_rejected_write": (
        500008,
        "statics",
        "create_first:447144 create:170656 run:184938 writes_refused:668122 run:141818 run:211561 "
        "failover_drill:771745",
    ),
    "a_stale_cell_expires_before_the_verify_ends": (
        401707,
        "ttls cursors",
        "create_first:603819 run:17085 state_backup:925177 wait:6492 proxy_killed:546392 state_restore:370622 "
        "run:337547 cancel:801220 run:176554",
    ),
    "a_follower_forwards_until_its_routes_follow": (
        2,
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
    "a_late_list_write_is_not_doubled": (
        3345,
        "collections counters shared_tables",
        "create_first:155745 create:115671 create_table:993150 run:720792 writes_fail:804301 writes_fail:470930 "
        "complete:538182 create:58835",
    ),
    "a_resync_waits_for_a_deletion_of_unknown_outcome": (
        11065,
        "replicas collections batches reads_over_tenants concurrent_clients",
        "create:74409 run:581264 create:360752 failover_drill:464962 run:531510 link_outage:135398 "
        "outage_swaps:444665 failover_drill:921283 link_outage:851093 outage_swaps:995772 failover:217120",
    ),
    "a_rejected_counter_resync_holds_up_no_other": (
        11098,
        "collections counters",
        "create_first:710363 run:49735 cluster_power_loss:461322 wait:895982 proxy_frozen:853262 wait:919698 "
        "undo_restore:249815 drop_where_unused:33730 follow_advice:839969",
    ),
    "a_restore_drops_no_view_of_the_primary": (
        11054,
        "deferred_indexes views",
        "create_first:921109 state_backup:907546 run:117129 state_restore:644105 schema_copy:417175",
    ),
    "a_refused_write_is_at_risk_after_a_failover": (
        10908,
        "",
        "create_first:936178 run:951246 failover_drill:332333 follow_advice:414338 writes_refused:499774 "
        "failover_drill:880115",
    ),
    "the_dry_run_of_delete_knows_the_rest": (
        3375,
        "",
        "create_first:63166 create:135064 run:822360 delete:493101",
    ),
    "a_refused_write_from_the_future_hides_nothing": (
        10438,
        "small_quota key_only_tables shared_tables conditions reads_over_tenants future_timestamps",
        "create_first:356557 rollout:587018 writes_refused:454245 large_values:961919",
    ),
    "a_follower_forwards_until_its_routes_are_complete": (
        21554,
        "fleet replicas key_only_tables shared_tables views conditions batches",
        "etcd_snapshot:508000 state_rebuild:102766 create_first:706777 etcd_flaky:229107 follow_advice:994250 "
        "replica_fault:685156 run:699389 follow_advice:231442 replica_fault:84433",
    ),
    "a_full_journal_ends_the_handover": (
        22327,
        "fleet small_quota key_only_tables collections batches",
        "create_first:953664 run:98853 verify:943237 proxy_killed:879358 link_outage:95464 large_values:721513",
    ),
    "a_counter_resync_that_a_failover_settled_holds_up_no_other": (
        30808,
        "distance counters",
        "create_first:875645 run:678374 link_outage:322449 link_reset:412385 failover:703645 run:121311 "
        "link_outage:399107 cluster_power_loss:605643 failover:937904",
    ),
    "undo_keeps_truncated_rows": (
        100439,
        "collections statics views",
        "create_first:55887 run:528915 link_outage:806842 truncate:78917 writes_fail:962338 writes_fail:346828 "
        "run:276330 link_outage:140687 retire:495169 outage_swaps:969186 undo_restore:404210",
    ),
    "a_batch_passes_a_table_that_the_source_lacks": (
        101925,
        "key_only_tables conditions batches",
        "create_first:241426 run:735127 create_table:466867 run:912918 drop_where_unused:982425",
    ),
    "a_write_is_not_replayed_into_a_recreated_table": (
        103449,
        "collections conditions batches",
        "create_first:645962 run:953872 recreate_table:360520 writes_fail:67337 writes_fail:588152 "
        "recreate_table:611671 failover_drill:605133",
    ),
    "a_shadow_without_a_table_is_not_in_step": (
        102223,
        "",
        "create_first:470778 state_backup:578821 rollout:107623 drop_where_unused:101163 state_restore:609259",
    ),
    "an_alter_of_a_missing_table_holds_up_no_resync": (
        107096,
        "counters shared_tables",
        "create_first:546520 drop_where_unused:409336 run:606317 drop_where_unused:950232 add_or_drop_column:916783",
    ),
    "a_refused_write_is_journalled_before_its_answer": (
        112823,
        "fleet counters shared_tables conditions concurrent_clients",
        "writes_refused:844855 create_first:806200 run:498608",
    ),
    "a_failover_gets_the_entries_of_a_running_resync": (
        8,
        "etcd_state distance key_only_tables collections conditions cursors future_timestamps concurrent_clients",
        "create_first:944786 etcd_flaky:873235 wait:193812 create:42225 delete:142554 create:934218 run:642445 "
        "etcd_killed:454595 run:969896 run:59386 undo_restore:365382 run:776471 run:489761 link_outage:640938 "
        "failover:616904 run:270876 run:231422 cluster_killed:898185 failover:251497",
    ),
    "a_repair_raises_no_cell_into_the_future": (
        110987,
        "cursors future_timestamps",
        "create_first:533647 run:299667 writes_fail:423069",
    ),
    "a_repair_awaits_the_late_counters_of_the_copy": (
        107307,
        "counters",
        "create_first:609182 writes_fail:944006 run:431831",
    ),
    "a_pending_table_is_behind": (
        107176,
        "etcd_state automatic_failover key_only_tables counters",
        "create_first:184946 etcd_killed:920082 run:151666 run:330598 link_outage:535032 create_table:569028 "
        "create_table:940379",
    ),
    "no_resync_undoes_a_logged_batch": (
        103680,
        "collections statics batches",
        "create_first:779026 run:897279 writes_fail:559642 reverse:114849",
    ),
    "a_failover_keeps_the_age_of_a_write_with_a_ttl": (
        200490,
        "ttls cursors",
        "create_first:471643 run:49278 create:811848 link_outage:726892 outage_swaps:714572 edit:268441 "
        "link_outage:336665 undo_drop:609122 undo_drop:993772 failover:93946",
    ),
    "a_ttl_counts_from_the_write_on_the_primary": (
        5000440,
        "distance key_only_tables views ttls concurrent_clients",
        "standby_begins:773847 proxy_frozen:658913",
    ),
    "the_gates_keep_their_statements_after_a_restore": (
        6000972,
        "",
        "create_first:904979 guardrail:686770 run:44915 state_backup:360922 state_restore:500236 run:822929",
    ),
    "a_repair_does_not_report_a_pending_write": (
        6000751,
        "distance shared_tables old_timestamps table_moves",
        "create_first:342470 rollout:440434 writes_fail:984372",
    ),
    "a_restart_does_not_repeat_a_write_on_the_primary": (
        200629,
        "replicas statics",
        "create_first:950073 run:526228 cluster_killed:289736 failover:909422 outage_swaps:957097 failover:90276 "
        "cancel:894141 replica_fault:748049 recreate_table:861556 proxy_killed:754391",
    ),
    "no_part_of_a_timed_out_batch_reaches_a_new_table": (
        700027,
        "collections statics batches cursors future_timestamps batch_frames small_capacities",
        "schema_copy:406090 create_first:543517 load_table:623154 run:496203 follow_advice:750395 link_outage:284058 "
        "link_outage:644902 link_outage:931339 wait:104674 recreate_table:62974 connections_dropped:960286 "
        "link_outage:627315 recreate_table:932633",
    ),
    "a_refused_write_hides_no_write_of_a_slow_clock": (
        700149,
        "collections shared_tables batches cursors concurrent_clients skewed_clocks batch_frames",
        "create_first:729693 run:432166 writes_refused:73639 reverse:96257 run:196777",
    ),
    "a_statement_without_its_table_is_no_lost_right": (
        8000328,
        "cold_table",
        "create_first:404013 run:186731 drop_where_unused:984539 cluster_killed:382984 failover:511101 "
        "at_risk_drop:250721 cancel:411151 create:105557 guardrail:498828",
    ),
    "a_hint_arrives_soon_after_its_replica_is_healthy": (
        8000225,
        "replicas collections",
        "standby_begins:973175 replication_lowered:425000 replica_fault:305543 primary_lost:86878",
    ),
    "a_pending_lock_out_is_no_lost_right": (
        6000642,
        "logins",
        "create_first:492997 run:429648 role_created:793997 role_created:870219 role_created:568630 "
        "link_outage:171911 role_locked_out:14703 link_outage:594417 role_locked_out:726637",
    ),
    "a_refused_deletion_hides_a_slow_write_on_the_shadow_too": (
        8000301,
        "prefixes key_only_tables collections counters shared_tables ttls batches cursors reads_over_tenants "
        "concurrent_clients skewed_clocks batch_frames table_moves",
        "create_first:520813 run:473594 follow_advice:162528 create:699018 drop_where_unused:472693 run:108500 "
        "follow_advice:276825 wait:674965 writes_refused:843646 create:175334 cleanup:710627",
    ),
    "the_operator_heeds_the_verdict_after_the_loss_of_a_site": (
        9000195,
        "shared_tables",
        "create_first:331924 guardrail:903356 rollout:463856 wait:54746 site_lost:259391",
    ),
    "a_second_copy_replaces_the_ttl_of_a_key_only_row": (
        9500061,
        "fleet key_only_tables statics ttl_locks",
        "create_first:992872 follow_advice:986655 create_table:793645 link_outage:148258 worker:989358 cancel:483473 "
        "link_outage:583227",
    ),
    "a_resync_passes_a_stray_timestamp_on": (
        14003220,
        "counters statics batches reads_over_tenants concurrent_clients skewed_clocks",
        "create_first:8884 run:289700 run:71757 cancel:237735 cleanup:861252 run:146072 follow_advice:630627 "
        "client_clock_jumps:792967 cancel:303427",
    ),
    "the_loss_of_a_site_takes_the_ttls_that_a_gate_has_named": (
        14003617,
        "collections counters concurrent_clients ttl_elements",
        "create_first:968115 run:658106 site_lost:859973 wait:819612",
    ),
    "a_pending_deletion_explains_the_rows_of_older_files": (
        14003459,
        "intent_durability collections shared_tables old_timestamps future_timestamps concurrent_clients "
        "consistency_levels skewed_clocks",
        "create_first:179040 run:28260 proxy_frozen:162147 create:543139 unused_objects_change:598718 "
        "cluster_snapshot:750266 run:712361 run:654990 cluster_older_files:993166",
    ),
    "a_lost_journal_copies_no_expired_lock_back": (
        14000988,
        "fleet key_only_tables logins ttl_locks",
        "create_first:620567 unused_objects_change:625587 worker_lost_in_copy:50497 state_backup:407150 "
        "rollout:444457 link_outage:230557 run:872648 state_restore:365261",
    ),
    "a_copied_lock_ends_after_an_insert_with_an_old_timestamp": (
        18100035,
        "key_only_tables counters shared_tables conditions cursors old_timestamps logins consistency_levels ttl_locks "
        "steady_appends",
        "create_first:501440 target_has_tombstones:23289 create:209582 run:411168 follow_advice:179465 cancel:760746 "
        "state_backup:490684 run:802777 run:40879 follow_advice:259639",
    ),
    "a_crash_keeps_the_ttls_that_were_seen": (
        9000488,
        "key_only_tables collections shared_tables ttl_locks",
        "proxy_killed:939198 create_first:511272 run:560032 follow_advice:224541 create:365544",
    ),
    "a_sample_finds_an_empty_node_that_has_the_first_rows": (
        14000734,
        "replicas uuid_tenants conditions concurrent_clients spare_nodes tuning renamed_keyspaces",
        "standby_begins:960493 node_joins:809240",
    ),
    "a_rejected_write_of_a_witness_shows_no_older_files": (
        14000324,
        "counters cold_table",
        "create_first:133867 rollout:21414 wait:859451 cluster_killed:594746 writes_refused:817387 link_outage:130825",
    ),
    "a_dropped_renewal_of_a_lock_reaches_the_shadow": (
        17000346,
        "key_only_tables ttl_locks",
        "create_first:824627 writes_refused:32551 run:17626 rejected_drop:76189",
    ),
    "a_lock_ends_on_a_shadow_that_has_lost_its_last_insert": (
        19000819,
        "intent_durability key_only_tables collections shared_tables cursors client_timestamps concurrent_clients "
        "ttl_locks",
        "create_first:601982 run:685937 follow_advice:552844 purpose:19275 complete:823384 cluster_snapshot:909221 "
        "switch_after_outage:78258 switch_after_outage:605510 link_outage:494416 switch_after_outage:633645 "
        "cluster_older_files:48713",
    ),
    "a_power_loss_takes_a_deletion_from_before_the_shadowing": (
        18100911,
        "distance deferred_indexes intent_durability uuid_tenants collections counters ttls old_timestamps "
        "concurrent_clients retries tuning",
        "create_first:97403 add_or_drop_column:835913 wait:291620 run:728432 link_outage:787262 run:465172 "
        "create:631947 recreate_table:132082 run:878074 cluster_power_loss:41097",
    ),
    "a_rejected_write_from_before_a_rename_names_its_remedy": (
        18101024,
        "automatic_failover continuous_verify shared_tables batches cursors concurrent_clients logins batch_frames "
        "small_capacities standby renamed_keyspaces",
        "standby_begins:727745 cluster_killed:303974 role_created:458769 rename_key:499970 rename_key:425016 "
        "password_rotates:375239 writes_refused:468051 role_created:905956 primary_lost:20947",
    ),
    "a_slow_clock_dates_a_write_below_a_cleanup": (
        18101805,
        "skewed_clocks",
        "create_first:840768 run:456875 cancel:352545 wait:247046 cleanup:204870 run:898978",
    ),
    "two_power_losses_take_a_deletion_from_both_clusters": (
        18101816,
        "fleet continuous_verify key_only_tables collections cursors reads_over_tenants concurrent_clients logins "
        "skewed_clocks tuning renamed_keyspaces",
        "create_first:519511 run:715064 role_created:536920 default_ttl_changes:150322 create:562455 run:987089 "
        "verify:630191 cluster_power_loss:863675 link_reset:750890 cluster_power_loss:378748",
    ),
    "a_refused_deletion_of_a_copied_row_is_no_expiry": (
        19001006,
        "fleet uuid_tenants key_only_tables collections shared_tables reads_over_tenants consistency_levels retries",
        "create_first:921533 run:301647 follow_advice:953650 create:69939 follow_advice:531282 run:958142 "
        "writes_refused:666332",
    ),
    "a_cluster_that_lacks_a_rename_still_has_the_only_copy": (
        19001429,
        "distance automatic_failover deferred_indexes intent_durability counters shared_tables batches cursors "
        "reads_over_tenants logins steady_timeouts table_moves tuning renamed_keyspaces",
        "create_first:124351 run:96093 create:432649 cancel:955931 cleanup:480014 run:549728 follow_advice:752483 "
        "cluster_power_loss:335513 outage_swaps:345402 failover:581680 rename_key:44258",
    ),
    "the_search_copies_a_row_whose_key_does_not_fit_the_record": (
        19001293,
        "replicas automatic_failover uuid_tenants key_only_tables views ttls batches cursors reads_over_tenants "
        "concurrent_clients spare_nodes consistency_levels batch_frames ttl_locks small_capacities",
        "create_first:979524 proxy_clock_jumps:244839 run:365648 run:899294 run:316835 replica_fault:859925 "
        "undo_restore:338282 run:339537 replica_fault:246290 run:709362 run:277213 regroup:945093 create_first:879455 "
        "node_moves:778708 run:359055 node_moves:398972 undo_restore:854814 rolling_restart:692184 "
        "proxy_clock_jumps:165257 cancel:586271 complete:181773 node_restarts:506856 link_reset:461793 "
        "complete:997790 bypass:583718 cluster_killed:626191 replica_fault:506519",
    ),
    "a_copied_lock_ends_only_while_the_proxy_runs": (
        20003914,
        "key_only_tables counters reads_over_tenants client_timestamps concurrent_clients ttl_locks",
        "create_first:571433 create:935648 follow_advice:444415 run:453451 purpose:808069 proxy_power_loss:549729 "
        "proxy_frozen:622836",
    ),
    "a_rebooted_proxy_dates_its_last_writes_to_its_start": (
        20000345,
        "intent_durability cold_table",
        "create_first:386960 run:112859 proxy_power_loss:194734 proxy_frozen:19015 cluster_killed:860448",
    ),
    "a_lock_that_the_source_may_not_have_synced_counts_as_lost": (
        20000391,
        "key_only_tables batches batch_frames ttl_locks",
        "create_first:974899 rollout:769585 link_outage:354483 cancel:776328 wait:277657 run:314745 "
        "cluster_killed:363268",
    ),
    "a_verify_reports_a_lock_that_the_source_may_not_have_synced": (
        20001866,
        "distance key_only_tables ttl_locks",
        "create_first:405825 run:310505 run:985455 cluster_killed:728663",
    ),
    "a_slow_client_cannot_overwrite_a_list_below_the_guess_of_its_resync": (
        22000436,
        "collections shared_tables batches cursors skewed_clocks",
        "create_first:332417 follow_advice:832699 run:942505",
    ),
    "a_deletion_right_after_a_cancel_is_not_mirrored": (
        20003172,
        "small_quota intent_durability uuid_tenants prefixes statics shared_tables views reads_over_tenants "
        "client_timestamps concurrent_clients skewed_clocks",
        "client_clock_jumps:798273 create_first:991433 delete:152984 create_first:498699 proxy_power_loss:694049 "
        "run:684663 run:300264 cancel:357975 run:198132 create:906386 run:700788",
    ),
    "a_drill_may_time_a_batch_out_if_steady_appends_make_a_cluster_distant": (
        20003014,
        "replicas small_quota automatic_failover intent_durability key_only_tables conditions batches "
        "reads_over_tenants concurrent_clients logins consistency_levels batch_frames ttl_locks steady_appends tuning",
        "create_first:169824 run:128187 complete:96522 complete:678163 failover_drill:9588 run:909984 "
        "undo_restore:969463 failover_drill:731025",
    ),
    "the_operator_creates_two_missing_tables_whose_waits_add_up": (
        20004776,
        "small_quota key_only_tables statics ttls batches cursors reads_over_tenants client_timestamps batch_frames "
        "small_capacities renamed_keyspaces",
        "create_first:34699 create:156940 run:586956 drop_where_unused:646749 state_backup:717389 link_reset:782670 "
        "proxy_restart:325373 drop_where_unused:753381 state_backup:936623",
    ),
    "a_rename_that_the_primary_applied_without_an_answer_reaches_the_other_cluster": (
        22003258,
        "deferred_indexes continuous_verify key_only_tables collections views reads_over_tenants client_timestamps "
        "concurrent_clients logins small_capacities",
        "create_first:915014 wait:342012 rename_key:419124 state_backup:452441 rename_key:283421 link_outage:571703 "
        "state_backup:14889 cluster_killed:652081 outage_swaps:124163 outage_swaps:349513 rename_key:845751",
    ),
}


@pytest.mark.parametrize("name", ROUNDS)
def test_the_round_is_clean(name):
    seed, features, steps = ROUNDS[name]
    report = play(PROGRAM, seed, *script_flags(features.split(), steps.split()))
    assert not new_violations(load_known(), report)
    # A round that skips one of its steps no longer tells its story.
    played = sum(count for figure, count in report.figures.items() if figure.startswith("step "))
    assert played == len(steps.split())
    assert report.figures["reads judged"] > 0
