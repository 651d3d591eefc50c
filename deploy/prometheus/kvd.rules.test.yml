# promtool test rules kvd.rules.test.yml: when each alert fires, and when it is silent.
#
# A series "1x20 0x20" has the value 1 at the minutes 0 to 20 and 0 at the next 21. The queries on
# ALERTS name the labels that tell a firing alert from the others.
rule_files: [kvd.rules.yml]
evaluation_interval: 1m

tests:
  - name: KvdNoLeader
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x5 0x10 1x5"}
      - {series: 'kvd_leader{job="kvd", instance="b"}', values: "0x21"}
      # Another cluster, whose leader moves.
      - {series: 'kvd_leader{job="kvd-other", instance="a"}', values: "1x10 0x10"}
      - {series: 'kvd_leader{job="kvd-other", instance="b"}', values: "0x10 1x10"}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertname="KvdNoLeader"}'}
      - eval_time: 7m
        expr: count by (job) (ALERTS{alertname="KvdNoLeader", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 18m, expr: 'ALERTS{alertname="KvdNoLeader"}'}

  - name: "KvdNoLeader: no node answers"
    interval: 1m
    input_series:
      - {series: 'up{job="kvd", instance="a"}', values: "1x5 0x10"}
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x5 stale"}
      - {series: 'up{job="kvd-other", instance="a"}', values: "1x5 0x10"}
      - {series: 'up{job="kvd-other", instance="b"}', values: "1x15"}
      - {series: 'kvd_leader{job="kvd-other", instance="a"}', values: "0x5 stale"}
      - {series: 'kvd_leader{job="kvd-other", instance="b"}', values: "1x15"}
      - {series: 'up{job="web", instance="a"}', values: "0x15"}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertname="KvdNoLeader"}'}
      - eval_time: 10m
        expr: count by (job) (ALERTS{alertname="KvdNoLeader", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]

  - name: "KvdNoNodes: all pods are pending, at first and later"
    interval: 1m
    input_series:
      - {series: 'up{job="kvd", instance="a"}', values: "_x10 1x9 stale _x9 1x9"}
      # Another cluster, of which a target always remains.
      - {series: 'up{job="kvd-other", instance="a"}', values: "_x10 1x9 stale"}
      - {series: 'up{job="kvd-other", instance="b"}', values: "_x10 0x29"}
      - {series: 'up{job="web", instance="a"}', values: "1x19 stale"}
    promql_expr_test:
      - eval_time: 6m
        expr: count by (job) (ALERTS{alertname="KvdNoNodes", alertstate="firing"})
        exp_samples: [{labels: '{}', value: 1}]
      - {eval_time: 11m, expr: 'ALERTS{alertname="KvdNoNodes"}'}
      - {eval_time: 24m, expr: 'ALERTS{alertname="KvdNoNodes", alertstate="firing"}'}
      - eval_time: 26m
        expr: count by (job) (ALERTS{alertname="KvdNoNodes", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 31m, expr: 'ALERTS{alertname="KvdNoNodes"}'}

  - name: "KvdVoterAway, KvdNoVoterToSpare: one of three"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x40"}
      - {series: 'kvd_leader{job="kvd", instance="b"}', values: "0x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="voter"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="3", role="voter"}', values: "1x10 0x10 1x20"}
      # What a follower does not reach counts for nothing.
      - {series: 'kvd_member_connected{job="kvd", instance="b", node_id="1", role="voter"}', values: "0x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="b", node_id="2", role="voter"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="b", node_id="3", role="voter"}', values: "0x40"}
    promql_expr_test:
      - {eval_time: 10m, expr: 'ALERTS{alertname=~"KvdVoterAway|KvdNoVoterToSpare"}'}
      - eval_time: 14m
        expr: count by (alertname) (ALERTS{alertname=~"KvdVoterAway|KvdNoVoterToSpare", alertstate="firing"})
        exp_samples: [{labels: '{alertname="KvdNoVoterToSpare"}', value: 1}]
      - eval_time: 18m
        expr: count by (node_id) (ALERTS{alertname="KvdVoterAway", alertstate="firing"})
        exp_samples: [{labels: '{node_id="3"}', value: 1}]
      - {eval_time: 25m, expr: 'ALERTS{alertname=~"KvdVoterAway|KvdNoVoterToSpare"}'}

  - name: "KvdNoVoterToSpare: five voters bear one loss, and a standby is none"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="voter"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="3", role="voter"}', values: "1x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="4", role="voter"}', values: "1x20 0x20"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="5", role="voter"}', values: "0x40"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="6", role="standby"}', values: "1x40"}
    promql_expr_test:
      - {eval_time: 20m, expr: 'ALERTS{alertname="KvdNoVoterToSpare"}'}
      - eval_time: 24m
        expr: count(ALERTS{alertname="KvdNoVoterToSpare", alertstate="firing"})
        exp_samples: [{labels: "{}", value: 1}]

  - name: "KvdNoVoterToSpare: a single node is meant to be alone"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x20"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x20"}
    promql_expr_test:
      - {eval_time: 20m, expr: 'ALERTS'}

  - name: KvdEvenVoters
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="3", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="4", role="voter"}', values: "_x19 1x100 stale"}
    promql_expr_test:
      - {eval_time: 70m, expr: 'ALERTS{alertname="KvdEvenVoters", alertstate="firing"}'}
      - eval_time: 85m
        expr: count by (job) (ALERTS{alertname="KvdEvenVoters", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 130m, expr: 'ALERTS{alertname="KvdEvenVoters"}'}

  - name: "KvdStandbyNotPromoted: one that waits, one that is promoted, and one that never votes"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="standby"}', values: "_x9 1x90 stale"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="voter"}', values: "_x100 1x100"}
      - {series: 'kvd_leader{job="kvd-stay", instance="a"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd-stay", instance="a", node_id="1", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd-stay", instance="a", node_id="2", role="observer"}', values: "1x200"}
    promql_expr_test:
      - {eval_time: 65m, expr: 'ALERTS{alertname="KvdStandbyNotPromoted", alertstate="firing"}'}
      - eval_time: 75m
        expr: count by (job) (ALERTS{alertname="KvdStandbyNotPromoted", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 110m, expr: 'ALERTS{alertname="KvdStandbyNotPromoted"}'}

  - name: "KvdStandbyNotPromoted: five voters are enough"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="voter"}', values: "1x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="3", role="voter"}', values: "1x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="4", role="voter"}', values: "1x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="5", role="voter"}', values: "1x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="6", role="standby"}', values: "1x100"}
    promql_expr_test:
      - {eval_time: 90m, expr: 'ALERTS'}

  - name: "KvdStandbyNotPromoted: the setting `voters` is 3, and the cluster has as many"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x200"}
      - {series: 'kvd_voters_max{job="kvd", instance="a"}', values: "3x100 5x100"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="1", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="2", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="3", role="voter"}', values: "1x200"}
      - {series: 'kvd_member_connected{job="kvd", instance="a", node_id="4", role="standby"}', values: "1x200"}
    promql_expr_test:
      - {eval_time: 90m, expr: 'ALERTS{alertname="KvdStandbyNotPromoted"}'}
      - eval_time: 170m
        expr: count by (job) (ALERTS{alertname="KvdStandbyNotPromoted", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]

  - name: KvdCorrupt
    interval: 1m
    input_series:
      - {series: 'kvd_state{job="kvd", instance="a", state="corrupt"}', values: "0x5 1x5"}
      - {series: 'kvd_state{job="kvd", instance="a", state="serving"}', values: "1x5 0x5"}
      - {series: 'kvd_state{job="kvd", instance="b", state="corrupt"}', values: "0x10"}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertname="KvdCorrupt"}'}
      - eval_time: 7m
        expr: count by (instance) (ALERTS{alertname="KvdCorrupt", alertstate="firing"})
        exp_samples: [{labels: '{instance="a"}', value: 1}]

  - name: "KvdDataDirectoryGone, KvdDataLimitAboveMemory: each node by itself"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x100"}
      - {series: 'kvd_warnings{job="kvd", instance="a", kind="data-directory-gone"}', values: "0x5 1x15"}
      - {series: 'kvd_warnings{job="kvd", instance="b", kind="data-directory-gone"}', values: "0x21"}
      - {series: 'kvd_warnings{job="kvd", instance="b", kind="data-limit-above-memory"}', values: "0x5 1x10 0x4"}
      - {series: 'kvd_warnings{job="kvd", instance="c", kind="options"}', values: "2x21"}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS'}
      - eval_time: 6m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="KvdDataDirectoryGone", instance="a"}', value: 1}]
      - eval_time: 12m
        expr: count by (instance) (ALERTS{alertname="KvdDataLimitAboveMemory", alertstate="firing"})
        exp_samples: [{labels: '{instance="b"}', value: 1}]
      - {eval_time: 18m, expr: 'ALERTS{alertname="KvdDataLimitAboveMemory"}'}

  - name: "KvdDiskStalled: a stall that lasts, and not a short one"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x100"}
      - {series: 'kvd_disk_stalled{job="kvd", instance="a"}', values: "0x20"}
      - {series: 'kvd_disk_stalled{job="kvd", instance="b"}', values: "0x4 1x5 0x10"}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}'}
      - eval_time: 6m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="KvdDiskStalled", instance="b"}', value: 1}]
      - {eval_time: 12m, expr: 'ALERTS'}

  - name: "KvdStoreNearlyFull, KvdStoreFull: one after the other, and once for all nodes"
    interval: 1m
    input_series:
      - {series: 'kvd_leader{job="kvd", instance="a"}', values: "1x100"}
      - {series: 'kvd_warnings{job="kvd", instance="a", kind="store-nearly-full"}', values: "0x4 1x9 0x15"}
      - {series: 'kvd_warnings{job="kvd", instance="b", kind="store-nearly-full"}', values: "0x4 1x9 0x15"}
      - {series: 'kvd_warnings{job="kvd", instance="a", kind="store-full"}', values: "0x14 1x9 0x5"}
      - {series: 'kvd_warnings{job="kvd", instance="b", kind="store-full"}', values: "0x14 1x9 0x5"}
    promql_expr_test:
      - {eval_time: 8m, expr: 'ALERTS{alertstate="firing"}'}
      - eval_time: 12m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="KvdStoreNearlyFull"}', value: 1}]
      - eval_time: 17m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="KvdStoreFull"}', value: 1}]
      - {eval_time: 27m, expr: 'ALERTS'}

  - name: KvdDiskLow
    interval: 1m
    input_series:
      - {series: 'kvd_disk_reserve_bytes{job="kvd", instance="a"}', values: "100x40"}
      - {series: 'kvd_disk_free_bytes{job="kvd", instance="a"}', values: "200x10 199x10 500x20"}
    promql_expr_test:
      - {eval_time: 10m, expr: 'ALERTS{alertname="KvdDiskLow"}'}
      - eval_time: 18m
        expr: count by (instance) (ALERTS{alertname="KvdDiskLow", alertstate="firing"})
        exp_samples: [{labels: '{instance="a"}', value: 1}]
      - {eval_time: 25m, expr: 'ALERTS{alertname="KvdDiskLow"}'}

  - name: "KvdSlowSyncs: two in a hundred syncs, and fewer than one"
    interval: 1m
    input_series:
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="a", le="0.1"}', values: "0+980x60"}
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="a", le="1"}', values: "0+1000x60"}
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="a", le="+Inf"}', values: "0+1000x60"}
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="b", le="0.1"}', values: "0+995x60"}
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="b", le="1"}', values: "0+1000x60"}
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="b", le="+Inf"}', values: "0+1000x60"}
      # A node without writes.
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="c", le="0.1"}', values: "5x60"}
      - {series: 'kvd_wal_sync_duration_seconds_bucket{job="kvd", instance="c", le="+Inf"}', values: "9x60"}
    promql_expr_test:
      - eval_time: 30m
        expr: count by (instance) (ALERTS{alertname="KvdSlowSyncs", alertstate="firing"})
        exp_samples: [{labels: '{instance="a"}', value: 1}]

  - name: "KvdRequestsRefused: two in a hundred requests, and fewer than one"
    interval: 1m
    input_series:
      - {series: 'kvd_replies_total{job="kvd", instance="a", code="OK"}', values: "0+980x60"}
      - {series: 'kvd_replies_total{job="kvd", instance="a", code="BUSY"}', values: "0x20 0+10x40"}
      - {series: 'kvd_replies_total{job="kvd", instance="a", code="NO_SPACE"}', values: "0x20 0+10x40"}
      - {series: 'kvd_replies_total{job="kvd-other", instance="a", code="OK"}', values: "0+900x60"}
      - {series: 'kvd_replies_total{job="kvd-other", instance="a", code="NOT_FOUND"}', values: "0+95x60"}
      - {series: 'kvd_replies_total{job="kvd-other", instance="a", code="BUSY"}', values: "0+5x60"}
      # A cluster without requests.
      - {series: 'kvd_replies_total{job="kvd-idle", instance="a", code="BUSY"}', values: "5x60"}
    promql_expr_test:
      - {eval_time: 20m, expr: 'ALERTS{alertname="KvdRequestsRefused"}'}
      - eval_time: 40m
        expr: count by (job) (ALERTS{alertname="KvdRequestsRefused", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]

  - name: "KvdLeaderChanges: four in an hour, and three"
    interval: 1m
    input_series:
      - {series: 'kvd_raft_term{job="kvd", instance="a"}', values: "2x9 3x9 4x9 5x9 6x100"}
      - {series: 'kvd_raft_term{job="kvd-other", instance="a"}', values: "2x9 3x9 4x9 5x109"}
    promql_expr_test:
      - {eval_time: 39m, expr: 'ALERTS{alertname="KvdLeaderChanges"}'}
      - eval_time: 45m
        expr: count by (job) (ALERTS{alertname="KvdLeaderChanges", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 110m, expr: 'ALERTS{alertname="KvdLeaderChanges"}'}

  - name: "KvdVersionsMixed: different programs, and a machine version that does not rise"
    interval: 1m
    input_series:
      - {series: 'kvd_build_info{job="kvd", instance="a", version="0.2.0"}', values: "1x2000"}
      - {series: 'kvd_build_info{job="kvd", instance="b", version="0.1.0"}', values: "1x1500 stale"}
      - {series: 'kvd_build_info{job="kvd", instance="b", version="0.2.0"}', values: "_x1500 1x500"}
      - {series: 'kvd_machine_version{job="kvd-held", instance="a"}', values: "3x2000"}
      - {series: 'kvd_active_machine_version{job="kvd-held", instance="a"}', values: "2x2000"}
      - {series: 'kvd_machine_version{job="kvd-same", instance="a"}', values: "3x2000"}
      - {series: 'kvd_active_machine_version{job="kvd-same", instance="a"}', values: "3x2000"}
    promql_expr_test:
      - {eval_time: 23h, expr: 'ALERTS{alertname="KvdVersionsMixed", alertstate="firing"}'}
      - eval_time: 1445m
        expr: count by (job) (ALERTS{alertname="KvdVersionsMixed", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}, {labels: '{job="kvd-held"}', value: 1}]
      - eval_time: 1510m
        expr: count by (job) (ALERTS{alertname="KvdVersionsMixed"})
        exp_samples: [{labels: '{job="kvd-held"}', value: 1}]

  - name: "KvdNoBackup: none for a day, and one each hour"
    interval: 1m
    input_series:
      # One node has not yet heard of the last one.
      - {series: 'kvd_backup_age_seconds{job="kvd", instance="a"}', values: "0+60x1600 0+60x100"}
      - {series: 'kvd_backup_age_seconds{job="kvd", instance="b"}', values: "3600+60x1700"}
      - {series: 'kvd_backup_age_seconds{job="kvd-saved", instance="a"}', values: "3600x1700"}
    promql_expr_test:
      - {eval_time: 1495m, expr: 'ALERTS{alertname="KvdNoBackup", alertstate="firing"}'}
      - eval_time: 1505m
        expr: count by (job) (ALERTS{alertname="KvdNoBackup", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 1610m, expr: 'ALERTS{alertname="KvdNoBackup"}'}

  - name: "KvdNoBackup: there was never one"
    interval: 4m
    input_series:
      - series: 'kvd_backup_age_seconds{job="kvd", instance="a"}'
        values: >-
          +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf
          +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf
          +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf
          +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf
    promql_expr_test:
      - {eval_time: 115m, expr: 'ALERTS{alertname="KvdNoBackup", alertstate="firing"}'}
      - eval_time: 125m
        expr: count by (job) (ALERTS{alertname="KvdNoBackup", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]

  - name: "KvdUnrelatedBackups: reported once, and never"
    interval: 4m
    input_series:
      - {series: 'kvd_unrelated_backup_age_seconds{job="kvd", instance="a"}', values: "+Inf 0+240x400"}
      - {series: 'kvd_unrelated_backup_age_seconds{job="kvd-alone", instance="a"}', values: "+Inf +Inf"}
    promql_expr_test:
      - {eval_time: 3m, expr: 'ALERTS{alertname="KvdUnrelatedBackups"}'}
      - eval_time: 5m
        expr: count by (job) (ALERTS{alertname="KvdUnrelatedBackups", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - eval_time: 1470m
        expr: count by (job) (ALERTS{alertname="KvdUnrelatedBackups", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 1510m, expr: 'ALERTS{alertname="KvdUnrelatedBackups"}'}

  - name: "KvdStandbyBehind: it dies and returns, keeps up, or does not exist"
    interval: 1m
    input_series:
      - {series: 'kvd_standby_lag_seconds{job="kvd", instance="a"}', values: "30+60x8 30x3"}
      - {series: 'kvd_standby_lag_seconds{job="kvd-current", instance="a"}', values: "30x12"}
      # This node is cut off, and hears of no report.
      - {series: 'kvd_standby_lag_seconds{job="kvd-current", instance="b"}', values: "30+60x12"}
      - series: 'kvd_standby_lag_seconds{job="kvd-none", instance="a"}'
        values: "+Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf +Inf"
    promql_expr_test:
      - {eval_time: 4m, expr: 'ALERTS{alertname="KvdStandbyBehind", alertstate="firing"}'}
      - eval_time: 6m
        expr: count by (job) (ALERTS{alertname="KvdStandbyBehind", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 10m, expr: 'ALERTS{alertname="KvdStandbyBehind"}'}

  - name: "KvdCertificateExpires: 40 minutes of lifetime, renewed late"
    interval: 1m
    input_series:
      - {series: 'kvd_tls_expiry_seconds{instance="a", for="peers"}', values: "2400-60x35 2400-60x5"}
      - {series: 'kvd_tls_lifetime_seconds{instance="a", for="peers"}', values: "2400x41"}
    promql_expr_test:
      - {eval_time: 29m, expr: 'ALERTS{alertname="KvdCertificateExpires"}'}
      - eval_time: 32m
        expr: count by (for) (ALERTS{alertname="KvdCertificateExpires", alertstate="firing"})
        exp_samples: [{labels: '{for="peers"}', value: 1}]
      - {eval_time: 38m, expr: 'ALERTS{alertname="KvdCertificateExpires"}'}

  - name: "KvdTlsFilesStale: a failed reload, an expired CRL, and a reload that fails once"
    interval: 1m
    input_series:
      - {series: 'kvd_tls_reload_failed{instance="a", for="clients"}', values: "0 1x10"}
      - {series: 'kvd_tls_crl_expiry_seconds{instance="b", for="clients"}', values: "30-60x11"}
      - {series: 'kvd_tls_reload_failed{instance="c", for="clients"}', values: "0x6 1 0x3"}
    promql_expr_test:
      - eval_time: 7m
        expr: count by (instance) (ALERTS{alertname="KvdTlsFilesStale", alertstate="firing"})
        exp_samples: [{labels: '{instance="a"}', value: 1}, {labels: '{instance="b"}', value: 1}]

  - name: "KvdQuotaNearlyFull: full for long, full for a moment, and without a limit"
    interval: 1m
    input_series:
      - {series: 'kvd_quota_used{instance="a", prefix="ci/", what="keys"}', values: "95x20 50x10"}
      - {series: 'kvd_quota_limit{instance="a", prefix="ci/", what="keys"}', values: "100x31"}
      - {series: 'kvd_quota_used{instance="a", prefix="ci/", what="bytes"}', values: "9999x31"}
      - {series: 'kvd_quota_used{instance="a", prefix="web/", what="keys"}', values: "90x10 100x20"}
      - {series: 'kvd_quota_limit{instance="a", prefix="web/", what="keys"}', values: "100x22 500x8"}
    promql_expr_test:
      - eval_time: 18m
        expr: count by (prefix, what) (ALERTS{alertname="KvdQuotaNearlyFull", alertstate="firing"})
        exp_samples: [{labels: '{prefix="ci/", what="keys"}', value: 1}]
      - {eval_time: 28m, expr: 'ALERTS{alertname="KvdQuotaNearlyFull"}'}

  - name: "KvdAuditLinesLost: now, and long ago"
    interval: 1m
    input_series:
      - {series: 'kvd_audit_lost_total{instance="a"}', values: "0x5 1x30"}
      - {series: 'kvd_audit_lost_total{instance="b"}', values: "700x36"}
    promql_expr_test:
      - {eval_time: 4m, expr: 'ALERTS{alertname="KvdAuditLinesLost"}'}
      - eval_time: 7m
        expr: count by (instance) (ALERTS{alertname="KvdAuditLinesLost", alertstate="firing"})
        exp_samples: [{labels: '{instance="a"}', value: 1}]
      - {eval_time: 25m, expr: 'ALERTS{alertname="KvdAuditLinesLost"}'}

  - name: "KvdShardNeedsRepair: until the repair"
    interval: 1m
    input_series:
      - {series: 'kvd_shard_needs_repair{job="kvd"}', values: "1x5 0x5"}
      - {series: 'kvd_shard_needs_repair{job="kvd-s2"}', values: "0x11"}
    promql_expr_test:
      - eval_time: 3m
        expr: count by (job) (ALERTS{alertname="KvdShardNeedsRepair", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 8m, expr: 'ALERTS{alertname="KvdShardNeedsRepair"}'}

  - name: "KvdShardSlotsPaused: all nodes, and one that lags"
    interval: 1m
    input_series:
      - {series: 'kvd_shard_slots{job="kvd", state="fenced"}', values: "9x5 0x5"}
      - {series: 'kvd_shard_slots{job="kvd-s2", instance="a", state="fenced"}', values: "9x11"}
      - {series: 'kvd_shard_slots{job="kvd-s2", instance="b", state="fenced"}', values: "0x11"}
    promql_expr_test:
      - eval_time: 3m
        expr: count by (job) (ALERTS{alertname="KvdShardSlotsPaused", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 8m, expr: 'ALERTS{alertname="KvdShardSlotsPaused"}'}

  - name: "KvdShardMoveSlow: one move, and many in a row"
    interval: 1m
    input_series:
      - {series: 'kvd_shard_slots{job="kvd", state="leaving"}', values: "0 9x40 0x5"}
      - {series: 'kvd_shard_slots{job="kvd", state="owned"}', values: "99 90x46"}
      - {series: 'kvd_shard_slots{job="kvd-s2", state="leaving"}', values: "9x47"}
      - {series: 'kvd_shard_slots{job="kvd-s2", state="owned"}', values: "999-9x47"}
    promql_expr_test:
      - eval_time: 35m
        expr: count by (job) (ALERTS{alertname="KvdShardMoveSlow", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 45m, expr: 'ALERTS{alertname="KvdShardMoveSlow"}'}

  - name: "KvdNoShardController: a shard, the only one, and a removed one"
    interval: 1m
    input_series:
      - {series: 'kvd_shard_controller_age_seconds{job="kvd"}', values: "0+60x5 5x5"}
      - {series: 'kvd_shards{job="kvd"}', values: "2x11"}
      - {series: 'kvd_shard{job="kvd"}', values: "1x11"}
      - {series: 'kvd_shard_controller_age_seconds{job="kvd-only"}', values: "0+60x11"}
      - {series: 'kvd_shards{job="kvd-only"}', values: "1x11"}
      - {series: 'kvd_shard{job="kvd-only"}', values: "1x11"}
      - {series: 'kvd_shard_controller_age_seconds{job="kvd-s3"}', values: "0+60x11"}
      - {series: 'kvd_shards{job="kvd-s3"}', values: "3x11"}
      - {series: 'kvd_shard{job="kvd-s3"}', values: "0x11"}
    promql_expr_test:
      - eval_time: 4m
        expr: count by (job) (ALERTS{alertname="KvdNoShardController", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 8m, expr: 'ALERTS{alertname="KvdNoShardController"}'}

  - name: "KvdShardLinkBroken: a lasting fault, and a restart"
    interval: 1m
    input_series:
      - {series: 'kvd_shard_broken_links{job="kvd"}', values: "1x7 0x3"}
      - {series: 'kvd_shard_broken_links{job="kvd-s2"}', values: "0x4 1 1 0x4"}
    promql_expr_test:
      - eval_time: 6m
        expr: count by (job) (ALERTS{alertname="KvdShardLinkBroken", alertstate="firing"})
        exp_samples: [{labels: '{job="kvd"}', value: 1}]
      - {eval_time: 9m, expr: 'ALERTS{alertname="KvdShardLinkBroken"}'}
