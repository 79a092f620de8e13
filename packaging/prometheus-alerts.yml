# Alert rules for Prometheus. Name this file under rule_files, and scrape every process in a job named terrane.
# docs/reference/metrics.md describes the metrics.
groups:
  - name: terrane
    rules:
      - alert: TerraneProcessDown
        expr: up{job="terrane"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Run terrane status."
      - alert: TerraneGroupHasNoLeader
        expr: max by (job, group) (terrane_raft_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} has no leader. Run terrane status."
      - alert: TerraneMetadataServiceDown
        expr: count by (job) (up{job="terrane"}) unless on (job) terrane_cluster_problems
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No leader of the metadata service answers. Run terrane status."
      - alert: TerraneChunksUnavailable
        expr: max by (job) (terrane_cluster_unavailable_chunks) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} chunks cannot be read or written. Run terrane status."
      - alert: TerraneRequestsFail
        expr: sum by (job) (increase(terrane_proxy_failed_requests_total[2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Applications keep getting errors that are not their fault. Run terrane status."
      - alert: TerraneProofFailed
        expr: max by (job) (terrane_cluster_failed_proofs) > 0
        labels: {severity: critical}
        annotations:
          summary: "A move was aborted because its copy differed from its source. terrane status names it."
      - alert: TerraneDataLost
        expr: max by (job) (terrane_cluster_losses) > 0
        labels: {severity: critical}
        annotations:
          summary: "Data was lost with a shard. terrane status says what, and how to end this alarm."
      - alert: TerraneHasProblems
        expr: max by (job) (terrane_cluster_problems) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "terrane status reports problems, with what to do."
      - alert: TerraneElectsOften
        expr: max by (job, group) (delta(terrane_raft_term[10m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} elects often. Check the CPUs, disks and network of its members."
      - alert: TerraneReplicaSilent
        expr: max by (job, group, address) (terrane_raft_member_silence_seconds) > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.group }} does not hear {{ $labels.address }}. Check its process and network."
      - alert: TerraneReplicaLags
        expr: max by (job, group, address) (terrane_raft_member_lag_seconds) > 15
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.address }} lags behind {{ $labels.group }}. Check its disk, CPU and network."
      - alert: TerraneReplicaLacksData
        expr: terrane_replica_lacks_state == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs a whole copy of {{ $labels.group }}. Keep the other replicas running."
      - alert: TerraneCopyWaits
        expr: terrane_replica_copy_waiting == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The whole copy to {{ $labels.instance }} makes no progress. terrane status says why."
      - alert: TerraneFileDamaged
        expr: terrane_replica_damaged == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair a damaged file. terrane status names it."
      - alert: TerraneDiskDamagesData
        expr: max by (job, instance) (terrane_replica_recent_damage) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged data in the last hour. Check its disk."
      - alert: TerraneNameServerFails
        expr: max by (job, instance) (terrane_replica_name_server_fails) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot look up host names, and uses the addresses that it knows. Check DNS."
      - alert: TerraneDiskSlow
        expr: terrane_replica_sync_delay_seconds >= 0.3 or terrane_replica_store_wait_seconds >= 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow. Check its load and limits."
      - alert: TerraneDiskHangs
        expr: terrane_replica_sync_delay_seconds >= 10 or terrane_replica_store_wait_seconds >= 10
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} hangs. Check it, or replace the machine."
      - alert: TerraneDiskFills
        expr: terrane_replica_disk_free_bytes / terrane_replica_disk_size_bytes < 0.3
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 70 % full. Add a shard."
      - alert: TerraneDiskAlmostFull
        expr: terrane_replica_disk_free_bytes / terrane_replica_disk_size_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 90 % full. Make room, or move chunks away."
      - alert: TerraneClockWrong
        expr: >-
          terrane_clock_suspect == 1 or abs(terrane_clock_offset_seconds) >= 1
          or abs(terrane_clock_machine_seconds - timestamp(terrane_clock_machine_seconds)) >= 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong. Check its time service."
      - alert: TerraneBackupOld
        expr: max by (job) (terrane_cluster_backup_age_seconds) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is over 26 hours old."
      - alert: TerraneBackupStopped
        expr: max by (job, place) (terrane_cluster_backup_overdue) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The continuous backup in {{ $labels.place }} has missed several rounds. Run terrane job list."
      - alert: TerraneBackupDamaged
        expr: max by (job, place) (terrane_cluster_backup_damaged) > 0
        labels: {severity: warning}
        annotations:
          summary: "The backup in {{ $labels.place }} is damaged. Run terrane job list."
      - alert: TerraneCertificateExpires
        expr: terrane_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 14 days. Run terrane certificates renew."
