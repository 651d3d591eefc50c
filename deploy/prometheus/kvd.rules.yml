# Alerts on kvd for Prometheus. Name this file under rule_files in prometheus.yml.
#
# Each cluster is a scrape job of its own, and the job's name begins with "kvd".
# `runbook` names a section of the documentation: what the alert means, and what to do.
groups:
  - name: kvd
    rules:
      - alert: KvdNoLeader
        # The second part is for a cluster of which no node answers.
        expr: |
          (max by (job) (kvd_leader) or 0 * max by (job) (up{job=~"kvd.*"})) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader"
          description: "No write and no linearizable read is answered."
          runbook: docs/operations/alerts.md#kvdnoleader

      - alert: KvdNoNodes
        # A pending pod is no target, so it has not even the series `up`. The second part is for a
        # first cluster that has never started; a job with another name does not raise it.
        expr: |
          (
            group by (job) (last_over_time(up{job=~"kvd.*"}[1d]))
            unless on (job) up{job=~"kvd.*"}
          ) or (absent_over_time(up{job=~"kvd.*"}[1d]) and absent(kvd_leader))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus finds no node of {{ or $labels.job "kvd" }}'
          description: "All pods are pending or gone. No other alert can fire for this cluster."
          runbook: docs/operations/alerts.md#kvdnonodes

      - alert: KvdNoVoterToSpare
        # Voters that the leader reaches, less the majority. A single node never has one to spare.
        expr: |
          min by (job) (
            sum by (job, instance) (kvd_member_connected{role="voter"})
              - floor(count by (job, instance) (kvd_member_connected{role="voter"}) / 2) - 1
            and on (job, instance) count by (job, instance) (kvd_member_connected{role="voter"}) > 1
            and on (job, instance) kvd_leader == 1
          ) <= 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} stops when one more voter fails"
          description: "The leader reaches no more voters than the majority that it needs."
          runbook: docs/operations/alerts.md#kvdnovotertospare

      - alert: KvdVoterAway
        expr: |
          max by (job, node_id) (
            kvd_member_connected{role="voter"} and on (job, instance) kvd_leader == 1
          ) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} of {{ $labels.job }} is away"
          description: "The leader has had no connection with this voter for 5 minutes."
          runbook: docs/operations/alerts.md#kvdvoteraway

      - alert: KvdEvenVoters
        expr: |
          max by (job) (
            count by (job, instance) (kvd_member_connected{role="voter"})
            and on (job, instance) kvd_leader == 1
          ) % 2 == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has an even number of voters"
          description: "An even number of voters survives no more failures than one voter fewer."
          runbook: docs/operations/alerts.md#kvdevenvoters

      - alert: KvdStandbyNotPromoted
        # Up to the setting `voters` standbys are promoted by themselves. One with --stay is an
        # observer. Nodes before 0.6.0 have no setting: it was five.
        expr: |
          max by (job) (
            count by (job, instance) (kvd_member_connected{role!="observer"})
              - count by (job, instance) (kvd_member_connected{role="voter"})
            and on (job, instance) (
              count by (job, instance) (kvd_member_connected{role="voter"})
                < on (job, instance) (kvd_voters_max or on (job, instance) 0 * kvd_leader + 5)
            )
            and on (job, instance) kvd_leader == 1
          ) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} standbys of {{ $labels.job }} have not become voters"
          description: "They wait for another node, for data, or for space on their disks."
          runbook: docs/operations/alerts.md#kvdstandbynotpromoted

      - alert: KvdCorrupt
        expr: |
          kvd_state{state="corrupt"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from that of the majority"
          description: "The node has stopped serving."
          runbook: docs/operations/alerts.md#kvdcorrupt

      - alert: KvdDataDirectoryGone
        expr: |
          kvd_warnings{kind="data-directory-gone"} > 0
        labels: {severity: critical}
        annotations:
          summary: "The data directory of {{ $labels.instance }} is gone"
          description: "The node has stopped serving. Save a backup before you stop it."
          runbook: docs/operations/alerts.md#kvddatadirectorygone

      - alert: KvdDiskStalled
        expr: |
          kvd_disk_stalled == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is stalled"
          description: "The node stores nothing, and does not count for a quorum."
          runbook: docs/operations/alerts.md#kvddiskstalled

      - alert: KvdStoreFull
        expr: |
          max by (job) (kvd_warnings{kind="store-full"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.job }} is full"
          description: "Writes that exceed the data limit fail with NO_SPACE."
          runbook: docs/operations/alerts.md#kvdstorefull

      - alert: KvdStoreNearlyFull
        expr: |
          max by (job) (kvd_warnings{kind="store-nearly-full"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.job }} has reached 80 % of its data limit"
          description: "At the limit, writes that add data fail with NO_SPACE."
          runbook: docs/operations/alerts.md#kvdstorenearlyfull

      - alert: KvdDataLimitAboveMemory
        expr: |
          kvd_warnings{kind="data-limit-above-memory"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data limit is more than the memory of {{ $labels.instance }} holds"
          description: "The node runs out of memory before the store is full."
          runbook: docs/operations/alerts.md#kvddatalimitabovememory

      - alert: KvdDiskLow
        expr: |
          kvd_disk_free_bytes < 2 * kvd_disk_reserve_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
          description: "With half of that the node refuses writes that need space."
          runbook: docs/operations/alerts.md#kvddisklow

      - alert: KvdSlowSyncs
        expr: |
          histogram_quantile(
            0.99, sum by (job, instance, le) (rate(kvd_wal_sync_duration_seconds_bucket[5m]))
          ) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs of {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "One sync of the log in a hundred takes that long, and writes wait for it."
          runbook: docs/operations/alerts.md#kvdslowsyncs

      - alert: KvdRequestsRefused
        expr: |
          sum by (job) (rate(kvd_replies_total{code=~"BUSY|NO_SPACE"}[5m]))
            / sum by (job) (rate(kvd_replies_total[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} refuses {{ $value | humanizePercentage }} of the requests"
          description: "The answers are BUSY or NO_SPACE."
          runbook: docs/operations/alerts.md#kvdrequestsrefused

      - alert: KvdLeaderChanges
        # Each leader has a term of its own.
        expr: |
          max by (job) (changes(kvd_raft_term[1h])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changed {{ $value }} times in an hour"
          description: "Requests wait during each election."
          runbook: docs/operations/alerts.md#kvdleaderchanges

      - alert: KvdVersionsMixed
        # Different programs, or a machine version that has not risen.
        expr: |
          count by (job) (count by (job, version) (kvd_build_info)) > 1
          or max by (job) (kvd_machine_version) > min by (job) (kvd_active_machine_version)
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The upgrade of {{ $labels.job }} is unfinished"
          description: "Nodes run different versions, or the machine version has not risen."
          runbook: docs/operations/alerts.md#kvdversionsmixed

      - alert: KvdNoBackup
        # 25 hours in all. In a new cluster the age is infinite, and the first backup has 2 hours.
        expr: |
          min by (job) (kvd_backup_age_seconds) > 23 * 3600
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has had no backup for a day"
          description: "No backup was saved, or its check or its copy has failed."
          runbook: docs/operations/alerts.md#kvdnobackup

      - alert: KvdUnrelatedBackups
        # Each backup renews the report, and there is one a day at least.
        expr: |
          min by (job) (kvd_unrelated_backup_age_seconds) < 25 * 3600
        labels: {severity: warning}
        annotations:
          summary: "The backups of {{ $labels.job }} lie beside those of an unrelated cluster"
          description: "The cluster may have lost all volumes, and begun empty."
          runbook: docs/operations/alerts.md#kvdunrelatedbackups

      - alert: KvdStandbyBehind
        # A standby reports every 30 seconds. Without one the lag is infinite.
        expr: |
          min by (job) (kvd_standby_lag_seconds) > 120 < +Inf
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "The standby of {{ $labels.job }} is {{ $value | humanizeDuration }} behind"
          description: "A failover to the other region would lose the writes of that time."
          runbook: docs/operations/alerts.md#kvdstandbybehind

      - alert: KvdCertificateExpires
        # Tools renew with a third of the lifetime left; the alert gives them some time.
        expr: |
          kvd_tls_expiry_seconds < kvd_tls_lifetime_seconds / 4
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
          description: "When it has expired, {{ $labels.for }} make no new connection with this node."
          runbook: docs/operations/alerts.md#kvdcertificateexpires

      - alert: KvdTlsFilesStale
        expr: |
          kvd_tls_reload_failed == 1 or kvd_tls_crl_expiry_seconds < 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses old TLS files for {{ $labels.for }}"
          description: "A reload has failed, or a CRL has expired. New revocations have no effect."
          runbook: docs/operations/alerts.md#kvdtlsfilesstale

      - alert: KvdQuotaNearlyFull
        # All nodes report the same amounts.
        expr: |
          max by (job, prefix, what) (kvd_quota_used / kvd_quota_limit) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '"{{ $labels.prefix }}" has {{ $value | humanizePercentage }} of its {{ $labels.what }}'
          description: "Writes beyond the quota fail with QUOTA."
          runbook: docs/operations/alerts.md#kvdquotanearlyfull

      - alert: KvdAuditLinesLost
        expr: |
          increase(kvd_audit_lost_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost lines of its audit log"
          description: "The file is too slow, or cannot be written."
          runbook: docs/operations/alerts.md#kvdauditlineslost

      - alert: KvdShardNeedsRepair
        expr: |
          max by (job) (kvd_shard_needs_repair) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} was restored or replaced, and serves nothing"
          description: "A restored shard needs kvctl shard repair. A replaced one must be stopped."
          runbook: docs/operations/alerts.md#kvdshardneedsrepair

      - alert: KvdShardSlotsPaused
        expr: |
          min by (job) (kvd_shard_slots{state="fenced"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots of {{ $labels.job }} wait for the end of their move"
          description: "Their keys may be unavailable."
          runbook: docs/operations/alerts.md#kvdshardslotspaused

      - alert: KvdShardMoveSlow
        expr: |
          max by (job) (kvd_shard_slots{state="leaving"}) > 0
          and max by (job) (changes(kvd_shard_slots{state="owned"}[15m])) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has been moving {{ $value }} slots for half an hour"
          description: "The slots are served, but other moves and flushes wait."
          runbook: docs/operations/alerts.md#kvdshardmoveslow

      - alert: KvdNoShardController
        expr: |
          max by (job) (kvd_shard_controller_age_seconds) > 60
          and max by (job) (kvd_shards) > 1 and max by (job) (kvd_shard) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "No shard controller has reported to {{ $labels.job }} for {{ $value | humanizeDuration }}"
          description: "Redis clients may be sent to a dead leader, and an abandoned move stays open."
          runbook: docs/operations/alerts.md#kvdnoshardcontroller

      - alert: KvdShardLinkBroken
        expr: |
          kvd_shard_broken_links > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $value }} shard(s)"
          description: "Its Redis subscribers get no messages of these shards."
          runbook: docs/operations/alerts.md#kvdshardlinkbroken
