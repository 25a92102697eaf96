# Alerts for a Troupe cluster. Each says what is wrong and what to do first. The nodes are expected as targets of a job
# with "troupe" in its name, as in docs/monitoring.md.
groups:
  - name: troupe
    rules:
      - alert: TroupeNodeDown
        expr: up{job=~".*troupe.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The node at {{ $labels.instance }} is unreachable."
          description: "A three-node cluster tolerates one failed node. Restart this one on its data directory."
      - alert: TroupeMembersMissing
        expr: max(troupe_members{state=~"suspect|dead"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} members are suspect or dead."
          description: "Run troupe members. Restart or replace the node, or run troupe forget NAME if it is gone for good."
      - alert: TroupeShardsWithoutLeader
        expr: sum(troupe_raft_leaders) < max(troupe_shards)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Only {{ $value }} shards have a reachable leader."
          description: "The other shards are unavailable. Run troupe status to see which nodes are missing."
      - alert: TroupeProblem
        expr: max(troupe_problems) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node reports {{ $value }} problems."
          description: "Run troupe status for each problem and its remedy."
      - alert: TroupeCallsFail
        expr: >
          sum(rate(troupe_kv_requests_total{code=~"UNAVAILABLE|DEADLINE_EXCEEDED|RESOURCE_EXHAUSTED|INTERNAL|UNKNOWN|DATA_LOSS"}[5m]))
          > 0.01 * sum(rate(troupe_kv_requests_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanize }} requests per second are failing, more than 1%."
          description: "Check troupe events and the node logs."
      - alert: TroupeWritesSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(troupe_kv_request_seconds_bucket{op="set"}[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 latency of set is {{ $value | humanizeDuration }}."
          description: "Compare troupe_log_round_seconds across nodes to find a slow disk."
      - alert: TroupeCopyBehind
        expr: max by (shard) (troupe_raft_entries_behind) > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A replica of shard {{ $labels.shard }} lags by {{ $value }} log entries."
          description: "Run troupe shards {{ $labels.shard }}. Until the replica catches up, the shard tolerates no further failure."
      - alert: TroupeActorsCrash
        expr: sum by (instance) (increase(troupe_actor_restarts_total[10m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "Actors on {{ $labels.instance }} restarted {{ $value | humanize }} times in ten minutes."
          description: "Run troupe tree for the reason of each actor's last restart."
