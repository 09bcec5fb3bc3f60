#  Alert rules of zgrid for Prometheus. `manual` names the section of the manual that says what to do. The job is called
#  zgrid, as in doc/monitoring.md. `make doc` generates the marked expressions from src/core/cluster/health/finding.def, so
#  every fault that `zgrid check` can report raises an alert.
#  SPDX-License-Identifier: MPL-2.0
groups:
  - name: zgrid
    rules:
      - alert: ZgridMemberDown
        expr: up{job="zgrid"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          manual: doc/troubleshooting.md#zgridmemberdown
      - alert: ZgridNotReady
        expr: zgrid_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not serve"
          manual: doc/troubleshooting.md#zgridnotready
      - alert: ZgridNotSafe
        #  <!-- table unsafefaults -->
        expr: >-
          max by (job) (zgrid_findings{name=~"gone|replaying|waiting for quorum|waiting for cluster|no coordinator|electing|silent|silent voter|quarantined|quarantined as slow|quarantined as stuck|stalled|slow quorum|stopping|lost|undecided|unavailable|awaited|unusable|no primary|short|voters change|no lease|disk|stuck thread|commit waiting|replicas differ|replication link|late members"}) > 0
        #  <!-- end of table -->
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One more failure may cost data or the quorum"
          manual: doc/troubleshooting.md#zgridnotsafe
      - alert: ZgridMigrationSlow
        #  Adding or draining a member is routine, and can take hours. Missing replicas raise ZgridNotSafe instead
        expr: max by (job) (zgrid_findings{name=~"moving|leaving"}) > 0
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "Rebalancing or a drain has been running for over a day"
          manual: doc/troubleshooting.md#zgridmigrationslow
      - alert: ZgridPartitionsLost
        expr: max by (job) (zgrid_partitions_lost) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no reachable replica"
          manual: doc/troubleshooting.md#zgridpartitionslost
      - alert: ZgridMemoryFull
        #  A cache is always full, so this waits until less than a tenth of the data can be evicted
        expr: >-
          ((zgrid_used_bytes + zgrid_index_bytes
          + (zgrid_lock_bytes + zgrid_fence_bytes + zgrid_session_bytes or 0 * zgrid_used_bytes))
          / zgrid_memory_limit_bytes > 0.9
          or zgrid_process_resident_memory_bytes / zgrid_memory_process_limit_bytes > 0.9
          or zgrid_entries / zgrid_memory_entries_limit > 0.9)
          unless zgrid_evictable_bytes > 0.1 * zgrid_used_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of a memory limit"
          manual: doc/troubleshooting.md#zgridmemoryfull
      - alert: ZgridWritesRefused
        expr: rate(zgrid_nomem_total[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes for lack of memory"
          manual: doc/troubleshooting.md#zgridwritesrefused
      - alert: ZgridDiskFilling
        #  Compaction writes new snapshots before it deletes the old files, so it needs about as much space again
        expr: >-
          zgrid_storage_free_bytes < zgrid_storage_snapshot_bytes + zgrid_storage_log_bytes
          or predict_linear(zgrid_storage_free_bytes[6h], 24 * 3600) < 0
          and zgrid_storage_free_bytes offset 1h
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} is almost full, or will be within a day"
          manual: doc/troubleshooting.md#zgriddiskfilling
      - alert: ZgridDiskFailed
        expr: max by (job) (zgrid_findings{name="disk"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A member rejects writes because its disk is full, hung or broken"
          manual: doc/troubleshooting.md#zgriddiskfailed
      - alert: ZgridBackupOld
        #  One day between backups, and two hours to make one. ZgridBackupMissing covers the time before the first one
        expr: time() - max by (job) (zgrid_last_backup_timestamp_seconds{backup!="none"}) > 26 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          manual: doc/troubleshooting.md#zgridbackupold
      - alert: ZgridBackupMissing
        #  A job that cannot even log in leaves no trace in the cluster, so this expects a backup of every cluster
        #  whose memory.policy does not evict. Give the targets of any other that needs none the label backup="none"
        expr: >-
          max by (job) (zgrid_partitions{backup!="none"}) and on (job) max_over_time(zgrid_partitions[1d] offset 26h)
          unless on (job) last_over_time(zgrid_last_backup_timestamp_seconds[26h])
          unless on (job) zgrid_evicting == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has run for over a day, and no backup has succeeded"
          manual: doc/troubleshooting.md#zgridbackupmissing
      - alert: ZgridCertificateExpiring
        #  Tools such as certbot and cert-manager renew a certificate when it has 30 days left
        expr: zgrid_tls_certificate_expiry_timestamp_seconds - time() < 21 * 24 * 3600 > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A {{ $labels.role }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          manual: doc/troubleshooting.md#zgridcertificateexpiring
      - alert: ZgridCertificateExpired
        #  Prometheus rejects an expired certificate too, so the last value is used when scrapes fail
        expr: >-
          zgrid_tls_certificate_expiry_timestamp_seconds <= time()
          or last_over_time(zgrid_tls_certificate_expiry_timestamp_seconds[1d]) <= time()
          and on (job, instance) up == 0
        labels: {severity: critical}
        annotations:
          summary: "A {{ $labels.role }} certificate of {{ $labels.instance }} has expired"
          manual: doc/troubleshooting.md#zgridcertificateexpired
      - alert: ZgridSlowClients
        expr: increase(zgrid_muted_total[15m]) + increase(zgrid_gateway_slow_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Clients of {{ $labels.instance }} do not read their replies"
          manual: doc/troubleshooting.md#zgridslowclients
      - alert: ZgridWatcherBehind
        expr: >-
          max by (job, map) (zgrid_watcher_lag_seconds{state="behind"}) > 60
          or max by (job, map) (zgrid_watcher_expiry_percent{state="behind"}) > 75
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A watcher of the map {{ $labels.map }} is falling behind"
          manual: doc/troubleshooting.md#zgridwatcherbehind
      - alert: ZgridWatchExpired
        expr: sum by (job) (increase(zgrid_watch_expired_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A watcher's cursor has expired"
          manual: doc/troubleshooting.md#zgridwatcherbehind
      - alert: ZgridFault
        #  <!-- table otherfaults -->
        expr: >-
          max by (job, name) (zgrid_findings{name=~"diverged and unreachable|slow|memory missing|few members|restoring|another cluster|too small|gateway.map|memory.limit|memory.entries|map full|limits.maps|no memory|copy refused|clock|unreached|min_sync|slow disk|damaged|diverged|blocked port|locked keys|certificate expired"}) > 0
        #  <!-- end of table -->
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "zgrid check reports: {{ $labels.name }}"
          manual: doc/troubleshooting.md#zgridfault
