# Input for `promtool test rules`. Every series is healthy for 30 minutes, and then shows the
# problem of one alert.
rule_files: [../../../docs/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="conclave"}', values: "1x30 0x30" }
      - { series: "conclave_serving", values: "0 1x29 0x30" }
      - { series: "conclave_has_leader", values: "1x30 0x30" }
      - { series: "conclave_leader_changes_total", values: "1x20 2x9 3+1x30" }
      - { series: "conclave_replica_up", values: "1x30 0x30" }
      - { series: 'conclave_events_total{event="thread_failed"}', values: "0x55 1x5" }
      - { series: 'conclave_events_total{event="files_repaired"}', values: "0x55 1x5" }
      - { series: "conclave_replica_lag_entries", values: "50x30 5000x30" }
      - { series: "conclave_peer_up", values: "1x30 0x30" }
      - { series: 'conclave_commit_duration_seconds_bucket{le="0.1"}', values: "0+10x30 300x30" }
      - { series: 'conclave_commit_duration_seconds_bucket{le="1"}', values: "0+10x61" }
      - { series: 'conclave_commit_duration_seconds_bucket{le="+Inf"}', values: "0+10x61" }
      - { series: 'conclave_fsync_duration_seconds_bucket{le="0.1"}', values: "0+10x30 300x30" }
      - { series: 'conclave_fsync_duration_seconds_bucket{le="1"}', values: "0+10x61" }
      - { series: 'conclave_fsync_duration_seconds_bucket{le="+Inf"}', values: "0+10x61" }
      - { series: 'conclave_commands_total{command="set"}', values: "0+100x61" }
      - { series: 'conclave_command_errors_total{code="ERR"}', values: "0+50x61" }
      - { series: 'conclave_command_errors_total{code="OOM"}', values: "0x30 0+5x30" }
      - { series: "conclave_memory_limit_bytes", values: "100x61" }
      - { series: "conclave_memory_used_bytes", values: "50x30 95x30" }
      - { series: "conclave_disk_reserve_bytes", values: "100x61" }
      - { series: "conclave_disk_free_bytes", values: "900x30 150x30" }
      - { series: "conclave_peer_clock_offset_seconds", values: "0.01x30 -2x30" }
      - { series: "conclave_certificate_expiry_timestamp_seconds", values: "1212000x61" }
      - { series: 'conclave_durable_failed_instances{instance="a"}', values: "0x30 2x30" }
      - { series: 'conclave_durable_failed_instances{instance="b"}', values: "0x30 2x30" }
      - { series: 'conclave_durable_suspended_instances{instance="a"}', values: "0x30 2x30" }
      - { series: 'conclave_durable_suspended_instances{instance="b"}', values: "0x30 2x30" }
      - { series: 'conclave_durable_retrying_instances{machine="a"}', values: "0x10 1x5 0x13 2x30" }
      - { series: 'conclave_durable_set_aside_instances{machine="a"}', values: "0x61" }
      - { series: 'conclave_durable_retrying_instances{machine="b"}', values: "0x61" }
      - { series: 'conclave_durable_set_aside_instances{machine="b"}', values: "0x30 2x30" }
      - { series: 'conclave_durable_waiting_instances{instance="a"}', values: "0x10 1x5 0x13 2x30" }
      - series: 'conclave_durable_retrying_promise_instances{instance="a"}'
        values: "0x10 3x7 0x11 2x30"
      - series: 'conclave_durable_retrying_promise_instances{instance="b"}'
        values: "0x10 3x7 0x11 2x30"
      - { series: 'conclave_durable_overdue_seconds{instance="a"}', values: "2x30 60+60x30" }
      - { series: 'conclave_durable_overdue_seconds{instance="b"}', values: "2x30 60+60x30" }
      - { series: 'conclave_durable_queued_seconds{instance="a"}', values: "300x30 600+60x30" }
      - { series: 'conclave_durable_queued_seconds{instance="b"}', values: "300x30 600+60x30" }
      - { series: 'conclave_system_active{instance="a",version="1"}', values: "1x10 0x50" }
      - { series: 'conclave_system_active{instance="b",version="2"}', values: "0x11 1x18 0x30" }
      - { series: 'conclave_system_actor_up{actor="a"}', values: "1x10 0 1x18 0x30" }
      - { series: 'conclave_system_calls_total{actor="a",outcome="ok"}', values: "0+100x60" }
      - { series: 'conclave_system_calls_total{actor="a",outcome="ignored"}', values: "0+50x60" }
      - {
          series: 'conclave_system_calls_total{actor="a",outcome="unanswered"}',
          values: "0x30 10+10x30",
        }
      - { series: 'conclave_system_failed_members{actor="a"}', values: "0x10 1x3 0x15 2x30" }
      - { series: 'conclave_system_dead_letters{actor="a"}', values: "0x10 1x3 0x15 2x30" }
      - { series: "conclave_system_backlog_bytes", values: "40x30 60x30" }
      - { series: "conclave_system_backlog_limit_bytes", values: "100x60" }
      - { series: 'conclave_system_overdue_seconds{actor="a"}', values: "2x30 60+60x30" }
      - { series: 'conclave_system_retrying_promises{actor="a"}', values: "0x10 3x4 0x14 2x30" }
      - { series: 'conclave_system_waiting_promises{actor="a"}', values: "0x10 9x10 0x8 2x30" }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="ConclaveDown"}', value: 1 }
          - { labels: '{alertname="ConclaveNotServing"}', value: 1 }
          - { labels: '{alertname="ConclaveNoLeader"}', value: 1 }
          - { labels: '{alertname="ConclaveFrequentElections"}', value: 1 }
          - { labels: '{alertname="ConclaveReplicaDown"}', value: 1 }
          - { labels: '{alertname="ConclaveThreadCrashed"}', value: 1 }
          - { labels: '{alertname="ConclaveFilesRepaired"}', value: 1 }
          - { labels: '{alertname="ConclaveReplicaLagging"}', value: 1 }
          - { labels: '{alertname="ConclavePeerUnreachable"}', value: 1 }
          - { labels: '{alertname="ConclaveSlowCommits"}', value: 1 }
          - { labels: '{alertname="ConclaveSlowDisk"}', value: 1 }
          - { labels: '{alertname="ConclaveCommandsFailing"}', value: 1 }
          - { labels: '{alertname="ConclaveMemoryLow"}', value: 1 }
          - { labels: '{alertname="ConclaveDiskLow"}', value: 1 }
          - { labels: '{alertname="ConclaveClockSkew"}', value: 1 }
          - { labels: '{alertname="ConclaveCertificateExpiring"}', value: 1 }
          - { labels: '{alertname="ConclaveStatechartsFailed"}', value: 1 }
          - { labels: '{alertname="ConclaveStatechartsSuspended"}', value: 1 }
          - { labels: '{alertname="ConclaveStatechartsBlocked"}', value: 2 }
          - { labels: '{alertname="ConclaveStatechartsRetryingPromises"}', value: 1 }
          - { labels: '{alertname="ConclaveStatechartsWaiting"}', value: 1 }
          - { labels: '{alertname="ConclaveStatechartsQueued"}', value: 1 }
          - { labels: '{alertname="ConclaveStatechartsOverdue"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemNoActiveServer"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemActorDown"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemCallsFailing"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemMembersFailed"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemDeadLetters"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemBacklogHigh"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemTimersOverdue"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemRetryingPromises"}', value: 1 }
          - { labels: '{alertname="ConclaveSystemWaitingPromises"}', value: 1 }
