# Alerts for a Troupe cluster. Each says what is wrong and what to do first. The nodes are expected as targets of a job
# with "troupe" in its name, as in docs/operating/monitoring.md. Each job is one cluster.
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
        expr: max by (job) (troupe_members{state=~"suspect|dead"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} members are suspect or dead."
          description: "Run troupe members. Restart the node, or run troupe decommission NAME if it is gone for good."
      - alert: TroupeShardsWithoutLeader
        expr: sum by (job) (troupe_raft_leaders) < max by (job) (troupe_shards)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Only {{ $value }} shards have a reachable leader."
          description: "The other shards are unavailable. Run troupe status to see which nodes are missing."
      - alert: TroupeShardStalled
        expr: max by (job, shard) (troupe_shard_stalled) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Shard {{ $labels.shard }} has a leader, but completes no writes."
          description: "Run troupe status, and check the disks and logs of the shard's nodes."
      - alert: TroupeTransactionStuck
        expr: troupe_txn_oldest_lock_seconds > 10
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A transaction keeps keys locked on {{ $labels.instance }}."
          description: "Run troupe status, and restore the quorum of the shard that it names, or reduce contention."
      - alert: TroupeWorkersHung
        expr: troupe_executor_hung > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The worker threads of the node at {{ $labels.instance }} hang."
          description: "Restart the node. Its log names the actors that hold the threads."
      - alert: TroupeProblem
        expr: max by (job) (troupe_problems) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node reports {{ $value }} problems."
          description: "Run troupe status for each problem and its remedy."
      - alert: TroupeCallsFail
        expr: >
          sum by (job) (rate(troupe_kv_requests_total{code=~"UNAVAILABLE|DEADLINE_EXCEEDED|RESOURCE_EXHAUSTED|INTERNAL|UNKNOWN|DATA_LOSS"}[5m]))
          > 0.01 * sum by (job) (rate(troupe_kv_requests_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanize }} requests per second are failing, more than 1%."
          description: "Check troupe events and the node logs."
      - alert: TroupeWritesSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(troupe_kv_request_seconds_bucket{op="set"}[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 latency of set is {{ $value | humanizeDuration }}."
          description: "Compare troupe_log_round_seconds across nodes to find a slow disk."
      - alert: TroupeEtcdCallsFail
        # Calls that wait normally end with a deadline or a restart. UNKNOWN is etcd's code for a lost election.
        expr: >
          sum by (job, method) (rate(troupe_etcd_requests_total{method!~"Watch|LeaseKeepAlive|Lock|Campaign|Observe",code=~"UNAVAILABLE|DEADLINE_EXCEEDED|RESOURCE_EXHAUSTED|INTERNAL|DATA_LOSS"}[5m]))
          > 0.01 * sum by (job, method) (rate(troupe_etcd_requests_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 1% of the {{ $labels.method }} calls of etcd's API are failing."
          description: "Run troupe status, and compare sizes and quotas in troupe keyspace list."
      - alert: TroupeEtcdWritesSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(troupe_etcd_request_seconds_bucket{method=~"Put|Txn"}[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 latency of etcd's Put and Txn is {{ $value | humanizeDuration }}."
          description: "Compare troupe_log_round_seconds across nodes to find a slow disk."
      - alert: TroupeKeyspaceNearQuota
        expr: max by (job, keyspace) (troupe_keyspace_bytes / troupe_keyspace_quota_bytes) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} uses {{ $value | humanizePercentage }} of its quota."
          description: "Run troupe keyspace set {{ $labels.keyspace }} --quota=SIZE, or delete keys and compact with etcdctl."
      - alert: TroupeKeyspaceFull
        expr: max by (job, keyspace) (troupe_keyspace_bytes / troupe_keyspace_quota_bytes) >= 1
        labels:
          severity: critical
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has reached its quota, and rejects puts."
          description: "Run troupe keyspace set {{ $labels.keyspace }} --quota=SIZE, or delete keys and compact with etcdctl."
      - alert: TroupeKeyspaceClosed
        expr: max by (job, keyspace) (troupe_keyspace_closed) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} is closed, and serves no clients."
          description: "Unless its restore, import or deletion is still running, repeat that. See troupe status."
      - alert: TroupeCopyBehind
        expr: max by (job, shard) (troupe_raft_entries_behind) > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A replica of shard {{ $labels.shard }} lags by {{ $value }} log entries."
          description: "Run troupe shards {{ $labels.shard }}. Until the replica catches up, the shard tolerates no further failure."
      - alert: TroupeWritesPaced
        expr: max by (job, member) (troupe_raft_paced_follower) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Large writes are slowed, so that a replica on {{ $labels.member }} can catch up."
          description: "Check that node's disk and network, or raise --snapshot-rate. To prefer the writes, run troupe rebalance --pacing=off."
      - alert: TroupeUnderReplicated
        expr: max by (job) (troupe_under_replicated_shards) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} shards have too few in-sync replicas."
          description: "Run troupe rebalance. Start the nodes that are down, or add a node that can take their replicas."
      - alert: TroupePlacementAtRisk
        expr: max by (job, kind) (troupe_placement_warnings{kind=~"replication_factor|zone_quorum|decommission"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The cluster lacks the nodes or zones to place its replicas safely ({{ $labels.kind }})."
          description: "Run troupe status for the cause. Add storage nodes, in three zones or more if you use zones."
      - alert: TroupeMovesStuck
        expr: >
          max by (job) (troupe_replica_moves{state="active"}) > 0
          and max by (job) (changes(troupe_cluster_map_epoch[30m])) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replica moves are running, but none has finished for an hour."
          description: "Run troupe rebalance, and check the disks and logs of the nodes that the moves name."
      - alert: TroupeRebalancingPaused
        expr: max by (job) (troupe_rebalancing_paused) > 0
        for: 24h
        labels:
          severity: warning
        annotations:
          summary: "Rebalancing has been paused for a day."
          description: "Run troupe rebalance resume, unless the pause is still needed."
      - alert: TroupeRestoreUnfinished
        expr: max by (job) (troupe_restore_unfinished) > 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "A restore is unfinished, so the cluster serves no data."
          description: "Unless the restore is still running, repeat it with --again. See troupe status."
      - alert: TroupeSplitWaiting
        expr: max by (job, reason) (troupe_split_waiting) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A split of shards has been waiting for an hour ({{ $labels.reason }})."
          description: "Run troupe rebalance, which names the cause."
      - alert: TroupeWorkWaitsForSpace
        expr: max by (job, member, work) (troupe_placement_missing_bytes) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} lacks {{ $value | humanize }}B of disk space for waiting work ({{ $labels.work }})."
          description: "Run troupe rebalance for the shards. Free space on that node or enlarge its disk, add a node, or delete data."
      - alert: TroupeDiskLow
        expr: troupe_disk_free_bytes / troupe_disk_size_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} has only {{ $value | humanizePercentage }} free."
          description: "Enlarge the disk, delete keys or add nodes. At --disk-reserve, the node rejects writes that add data."
      - alert: TroupeVolumeNearReserve
        expr: troupe_disk_volume_free_bytes < 2 * troupe_disk_volume_reserve_bytes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has less than twice its reserve free."
          description: "Enlarge the volume, or delete data. At --disk-reserve, the node rejects writes that add data."
      - alert: TroupeDataFilesLost
        expr: troupe_problem_active{subject="data files"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The node at {{ $labels.instance }} lacks files that it needs at its next start."
          description: "Run troupe backup DIR, and troupe status for the cause. Do not restart the node before that."
      - alert: TroupeDataFilesRewritten
        expr: increase(troupe_disk_repairs_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Another program deleted, replaced or truncated data files of {{ $labels.instance }}."
          description: "Run troupe status for the file, and keep that program out of the data directory."
      - alert: TroupeCertificateExpiring
        expr: troupe_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: "Replace the files of --tls-cert and --tls-key. The node reloads them without a restart."
      - alert: TroupeCaExpiring
        expr: troupe_tls_ca_expiry_timestamp_seconds - time() < 30 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The CA of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: "Add a new CA to the bundle of every node and client, and then reissue the certificates from it."
      - alert: TroupeClientCredentialsExpiring
        expr: max by (job, subject) (troupe_warning_active{subject=~"client certificates|tokens"}) > 0
        # Credentials that are issued for less than two days never warn for this long.
        for: 12h
        labels:
          severity: warning
        annotations:
          summary: "Some {{ $labels.subject }} in use expire soon."
          description: "Run troupe status for their users, addresses and dates, and give those clients new ones."
      - alert: TroupeTlsReloadFailed
        expr: troupe_tls_last_reload_successful == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot load its changed TLS files, and still uses the old ones."
          description: "Run troupe status for the cause. Repair the files before the node restarts, or it will not start."
      - alert: TroupeNearLimit
        expr: troupe_warning_active{subject=~".* limit"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is running out of capacity ({{ $labels.subject }})."
          description: "Run troupe status for the numbers and the remedy."
      - alert: TroupeBackupLate
        expr: min by (job) (troupe_backup_age_seconds) > 60 + 3 * max by (job) (troupe_backup_interval_seconds)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The continuous backup has stored no restore point for {{ $value | humanizeDuration }}."
          description: "Read the backup's output, or start it again. If it was ended on purpose, run troupe backup forget."
      - alert: TroupeBackupNearLimit
        expr: sum by (job) (troupe_backup_limited_bytes) >= 90 * 2^30 unless on (job) troupe_backup_age_seconds
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Durable actors, topics and keyspaces hold {{ $value | humanize1024 }}B, and archives fail above about 135 GiB."
          description: "Back up to a directory or through rclone, which has no such limit."
      - alert: TroupeActorsCrash
        expr: sum by (job, instance) (increase(troupe_actor_restarts_total[10m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "Actors on {{ $labels.instance }} restarted {{ $value | humanize }} times in ten minutes."
          description: "Run troupe tree for the reason of each actor's last restart."
      - alert: TroupeDeadLetters
        expr: sum by (job, type) (increase(troupe_virtual_dead_letters_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} messages to actors of type {{ $labels.type }} became dead letters in ten minutes."
          description: "Run troupe actor dead-letters {{ $labels.type }}, and fix the cause of the errors."
      - alert: TroupeDeadLettersStored
        expr: sum by (job, type) (troupe_virtual_stored_dead_letters) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} dead letters are stored for actors of type {{ $labels.type }}."
          description: "Fix the errors that troupe actor dead-letters {{ $labels.type }} shows, and run troupe actor replay {{ $labels.type }}."
      - alert: TroupeBacklogWithoutWorker
        expr: sum by (job, type) (troupe_virtual_backlog) > 0 unless sum by (job, type) (troupe_virtual_hosts) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} messages wait for actors of type {{ $labels.type }}, which has no worker."
          description: "Start a worker or node that hosts the type. Run troupe actor list to watch the backlog drain."
      - alert: TroupeWorkerStalled
        expr: sum by (job, type) (troupe_virtual_stalled_workers) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} workers of type {{ $labels.type }} have no usable concurrency slot, because their handlers hang."
          description: "Restart the workers that troupe status names, and give their handlers' blocking calls a timeout."
      - alert: TroupeInboxesBlocked
        expr: sum by (job, type) (troupe_virtual_blocked_inboxes) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} actors of type {{ $labels.type }} have a blocked inbox."
          description: "Fix the errors that troupe actor list {{ $labels.type }} --attention shows. Unless the type is a workflow, troupe actor skip {{ $labels.type }}:ID gives a message up."
      - alert: TroupeMessagesRetrying
        expr: sum by (job, type) (troupe_virtual_retrying_messages) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} messages to actors of type {{ $labels.type }} have been retried for over five minutes."
          description: "Fix the errors that troupe actor list {{ $labels.type }} --attention shows. Unless the type is a workflow, troupe actor skip {{ $labels.type }}:ID gives a message up."
      - alert: TroupeWorkflowRunsFailed
        # A new workflow's runs may fail before its first scrape, where increase() misses them. So a series that is new
        # counts with its whole value.
        expr: >
          sum by (job, type) (
            troupe_workflow_ended_runs_total{status="failed"}
              unless last_over_time(troupe_workflow_ended_runs_total{status="failed"}[1d] offset 10m)
            or increase(troupe_workflow_ended_runs_total{status="failed"}[10m])
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} runs of the workflow {{ $labels.type }} failed in ten minutes."
          description: "Fix the errors that troupe workflow list {{ $labels.type }} --status=failed shows, and continue the runs with troupe workflow retry."
      - alert: TroupeRemindersUnschedulable
        expr: sum by (job, type) (troupe_virtual_unschedulable_reminders) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} reminders of type {{ $labels.type }} cannot be scheduled, and do not fire."
          description: "Run troupe status for the cause. Install a missing time zone on every node, and restart it."
      - alert: TroupeActorsSuspended
        expr: >
          sum by (job, type) (troupe_virtual_suspended_actors) > 0
          or sum by (job, type) (increase(troupe_virtual_suspensions_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Actors of type {{ $labels.type }} cannot decode their stored state, and reject calls."
          description: "Run troupe actor list {{ $labels.type }} --attention for the errors, and deploy a program that reads the state."
      - alert: TroupeConsumerNearRetention
        expr: max by (job, topic, consumer) (troupe_topic_consumer_near_retention) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The backlog of consumer {{ $labels.consumer }} has reached 80% of a retention limit of topic {{ $labels.topic }}."
          description: "Start or speed up the consumer, or raise the limit with troupe topic update. If the consumer is unused, run troupe topic delete-consumer."
      - alert: TroupeConsumerLostMessages
        expr: max by (job, topic, consumer) (troupe_topic_consumer_lost_messages) > 0
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.topic }} has dropped {{ $value }} messages that consumer {{ $labels.consumer }} had not read."
          description: "Start the consumer, or move it on with troupe topic seek. If the consumer is unused, run troupe topic delete-consumer."
