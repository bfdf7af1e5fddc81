# Prometheus alert rules for Conclave. ConclaveDown assumes that the scrape job is named conclave.
groups:
  - name: conclave
    rules:
      - alert: ConclaveDown
        expr: up{job="conclave"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
      - alert: ConclaveNotServing
        expr: conclave_serving == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is stuck starting or stopping, or is in conflict with another cluster. Its /readyz says why."
      - alert: ConclaveNoLeader
        expr: conclave_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader of group {{ $labels.group }}."
      - alert: ConclaveFrequentElections
        expr: increase(conclave_leader_changes_total[15m]) > 4
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} keeps changing leaders. Check disks, network and --election."
      - alert: ConclaveReplicaDown
        expr: conclave_replica_up == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.replica }} is down or stalled."
      - alert: ConclaveThreadCrashed
        expr: increase(conclave_events_total{event="thread_failed"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A thread of {{ $labels.instance }} crashed. See its log."
      - alert: ConclaveFilesRepaired
        expr: increase(conclave_events_total{event="files_repaired"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Files of {{ $labels.instance }} went bad. Check its log, its disk and log rotation."
      - alert: ConclaveReplicaLagging
        expr: conclave_replica_lag_entries > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.replica }} is {{ $value }} entries behind."
      - alert: ConclavePeerUnreachable
        expr: conclave_peer_up == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach server {{ $labels.peer }}."
      - alert: ConclaveSlowCommits
        expr: histogram_quantile(0.99, rate(conclave_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 commit latency of group {{ $labels.group }} is above 250 ms."
      - alert: ConclaveSlowDisk
        expr: histogram_quantile(0.99, rate(conclave_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 fsync latency of {{ $labels.replica }} is above 250 ms."
      - alert: ConclaveCommandsFailing
        expr: >-
          sum without (code) (rate(conclave_command_errors_total{code=~"TIMEOUT|TRYAGAIN|CLUSTERDOWN|OOM|DISKFULL|MEMORY_FULL|DISK_FULL"}[5m]))
          > 0.01 * sum without (command) (rate(conclave_commands_total[5m]))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot serve more than 1% of its commands."
      - alert: ConclaveMemoryLow
        expr: >-
          conclave_memory_used_bytes > 0.9 * conclave_memory_limit_bytes
          or conclave_heap_used_bytes > 0.9 * conclave_heap_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} will soon refuse writes. Delete data or raise its memory limit."
      - alert: ConclaveDiskLow
        expr: conclave_disk_free_bytes < 2 * conclave_disk_reserve_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} will soon refuse writes. Free space on its disk."
      - alert: ConclaveClockSkew
        expr: abs(conclave_peer_clock_offset_seconds) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ. Check NTP."
      - alert: ConclaveCertificateExpiring
        expr: conclave_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A certificate in {{ $labels.file }} on {{ $labels.instance }} expires within 14 days."
      # Each server reports the whole cluster, so these rules merge the servers of a job.
      - alert: ConclaveStatechartsFailed
        expr: max without (instance) (conclave_durable_failed_instances) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} instances of {{ $labels.machine }} have failed."
      - alert: ConclaveStatechartsSuspended
        expr: max without (instance) (conclave_durable_suspended_instances) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} instances of {{ $labels.machine }} wait for retry() or skip()."
      - alert: ConclaveStatechartsBlocked
        expr: max without (instance) (conclave_durable_retrying_instances + conclave_durable_set_aside_instances) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} instances of {{ $labels.machine }} cannot handle an event. See `conclave instances list {{ $labels.machine }} --status retrying`, and `--status set-aside`."
      - alert: ConclaveStatechartsWaiting
        expr: max without (instance) (conclave_durable_waiting_instances) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Messages wait for {{ $value }} missing instances of {{ $labels.machine }}. See `conclave instances list {{ $labels.machine }}`."
      # Raise the threshold if some promises are always being retried.
      - alert: ConclaveStatechartsRetryingPromises
        expr: max without (instance) (conclave_durable_retrying_promise_instances) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} instances of {{ $labels.machine }} retry a failed promise. See `conclave instances list {{ $labels.machine }} --retrying-promise`."
      # Raise the threshold if long queues are normal.
      - alert: ConclaveStatechartsQueued
        expr: max without (instance) (conclave_durable_queued_seconds) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A promise of {{ $labels.machine }} has waited {{ $value | humanizeDuration }} for a free slot. Add workers, or look for promises that hang."
      - alert: ConclaveStatechartsOverdue
        expr: max without (instance) (conclave_durable_overdue_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Work of {{ $labels.machine }} has waited {{ $value | humanizeDuration }} for a worker. Start or add workers."
      - alert: ConclaveSystemNoActiveServer
        expr: max without (instance, version) (conclave_system_active) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No server runs the actors. Start a majority of the servers with one version of the module, and read their logs."
      - alert: ConclaveSystemActorDown
        expr: min without (instance) (conclave_system_actor_up) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.actor }} is down. Read lastError of health(), fix the cause, and call restart()."
      - alert: ConclaveSystemCallsFailing
        expr: >-
          sum without (outcome) (rate(conclave_system_calls_total{outcome=~"unanswered|full"}[5m]))
          > 0.01 * sum without (outcome) (rate(conclave_system_calls_total[5m]))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "More than 1% of the calls from {{ $labels.instance }} to {{ $labels.actor }} time out or are refused as full. Check health(), the backlog, the memory and the disk."
      - alert: ConclaveSystemMembersFailed
        expr: max without (instance) (conclave_system_failed_members) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} members of {{ $labels.actor }} have failed. Find them with list({ status: 'failed' }), read inspect(), fix the cause, and call retry()."
      - alert: ConclaveSystemDeadLetters
        expr: max without (instance) (conclave_system_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.actor }} stores {{ $value }} dead letters. Read their errors in deadLetters.list(), and retry or discard them."
      - alert: ConclaveSystemBacklogHigh
        expr: conclave_system_backlog_bytes > 0.5 * conclave_system_backlog_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The backlog is over half full, and a full one refuses calls. Restart or retry the receivers that are down, and discard dead letters."
      - alert: ConclaveSystemTimersOverdue
        expr: max without (instance) (conclave_system_overdue_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A timer of {{ $labels.actor }} is {{ $value | humanizeDuration }} overdue. Look for a full backlog, or for an action that blocks its thread."
      # Raise the threshold if some promises are always being retried. The range bridges a failover.
      - alert: ConclaveSystemRetryingPromises
        expr: max without (instance) (max_over_time(conclave_system_retrying_promises[2m])) > 0
        for: 8m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} promises of {{ $labels.actor }} keep failing. Read the attempt_failed events or a member's inspect(), and repair the service that the error names."
      # Raise the threshold if long queues are normal.
      - alert: ConclaveSystemWaitingPromises
        expr: max without (instance) (conclave_system_waiting_promises) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} promises of {{ $labels.actor }} wait for their start. Raise concurrency, or give promises that hang a timeoutMs."
