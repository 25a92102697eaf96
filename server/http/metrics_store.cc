#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kvstore/admin/placement_health.h"
#include "kvstore/admin/placement_warnings.h"
#include "kvstore/admin/space_report.h"
#include "kvstore/admin/split_report.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/placement/planner.h"
#include "kvstore/service/request_stats.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/layout_conversion.h"
#include "kvstore/store/store_health.h"
#include "kvstore/txn/txn_service.h"
#include "kvstore/watch/watch_service.h"
#include "server/http/metrics.h"
#include "server/http/metrics_text.h"
#include "server/rpc/method_stats.h"
#include "support/text.h"

namespace troupe {
namespace {

using States = std::vector<std::optional<ShardState>>;

// rate() misses the first burst of a series that does not start at 0. These are OK and the codes of TroupeCallsFail.
constexpr absl::StatusCode kCodesFromZero[] = {absl::StatusCode::kOk,
                                               absl::StatusCode::kUnavailable,
                                               absl::StatusCode::kDeadlineExceeded,
                                               absl::StatusCode::kResourceExhausted,
                                               absl::StatusCode::kInternal,
                                               absl::StatusCode::kUnknown,
                                               absl::StatusCode::kDataLoss};

void AddRequests(const RequestStats& stats, MetricsText& page) {
  for (size_t i = 0; i < kOperations; ++i) {
    const auto operation = static_cast<Operation>(i);
    const std::string name(NameOf(operation));
    for (size_t code = 0; code < RequestStats::kCodes; ++code) {
      const auto status = static_cast<absl::StatusCode>(code);
      const uint64_t count = stats.CountOf(operation, status);
      if (count == 0 && std::ranges::count(kCodesFromZero, status) == 0) continue;
      page.Counter("troupe_kv_requests_total", "Client requests that this node completed or rejected.",
                   {{"op", name}, {"code", absl::StatusCodeToString(status)}}, static_cast<double>(count));
    }
    if (operation == Operation::kSession) continue;
    CoarseHistogram micros;
    stats.AddMicros(operation, micros);
    page.Seconds("troupe_kv_request_seconds", "Latency of client requests, in seconds.", {{"op", name}}, micros);
  }
}

void AddEtcdRequests(const MethodStats& stats, MetricsText& page) {
  for (const auto& [path, method] : stats.by_path()) {
    const std::string name = path.substr(path.rfind('/') + 1);
    for (size_t code = 0; code < method.by_code.size(); ++code) {
      const auto status = static_cast<absl::StatusCode>(code);
      const uint64_t count = method.by_code[code];
      if (count == 0 && std::ranges::count(kCodesFromZero, status) == 0) continue;
      page.Counter("troupe_etcd_requests_total", "Calls and streams of etcd's API that have ended, over gRPC or JSON.",
                   {{"method", name}, {"code", absl::StatusCodeToString(status)}}, static_cast<double>(count));
    }
    if (!method.timed) continue;
    CoarseHistogram micros;
    method.micros.AddTo(micros);
    page.Seconds("troupe_etcd_request_seconds", "Latency of etcd's API, without streams, Lock and Campaign.",
                 {{"method", name}}, micros);
  }
}

void AddCoordination(const WatchStats& watch, const LeaseCounters& leases, size_t lock_waiters, MetricsText& page) {
  page.Gauge("troupe_watchers", "Open watches on this node, including those of waiting lock calls.", {},
             static_cast<double>(watch.watchers));
  page.Gauge("troupe_watchers_lagging", "Watches that load their initial state or catch up from the history.", {},
             static_cast<double>(watch.lagging_watchers));
  page.Gauge("troupe_watch_queued_bytes", "Bytes of events that wait for their watchers.", {},
             static_cast<double>(watch.queued_bytes));
  page.Counter("troupe_watch_events_total", "Events sent to watchers.", {}, static_cast<double>(watch.events_sent));
  page.Counter("troupe_watch_compacted_total", "Watches that ended because their cursor was older than the history.",
               {}, static_cast<double>(watch.compacted_cursors));
  page.Gauge("troupe_leases", "Leases in the shards that this node leads.", {}, static_cast<double>(leases.led_here));
  page.Counter("troupe_leases_expired_total", "Leases that this node expired because they were not renewed.", {},
               static_cast<double>(leases.expired));
  page.Gauge("troupe_lock_waiters", "Calls that wait on this node to acquire or observe a lock.", {},
             static_cast<double>(lock_waiters));
}

// A node that leads no shard knows of no backup.
void AddBackup(const States& states, MetricsText& page) {
  std::optional<BackupProgress> latest;
  for (const std::optional<ShardState>& state : states) {
    if (!state.has_value() || !state->backup.has_value()) continue;
    if (!latest.has_value() || state->backup->age_ms < latest->age_ms) latest = state->backup;
  }
  if (!latest.has_value()) return;
  page.Gauge("troupe_backup_age_seconds",
             "Age of the newest restore point, or of a continuous backup that has none yet.", {},
             static_cast<double>(latest->age_ms) / 1000);
  if (latest->interval_ms == 0) return;
  page.Gauge("troupe_backup_interval_seconds", "Interval of the continuous backup, if there is one.", {},
             static_cast<double>(latest->interval_ms) / 1000);
}

void AddTransactions(const TxnCounters& counters, const States& states, MetricsText& page) {
  uint64_t intents = 0, waiters = 0, oldest_ms = 0;
  for (const std::optional<ShardState>& state : states) {
    if (!state.has_value()) continue;
    intents += state->intents;
    waiters += state->lock_waiters;
    oldest_ms = std::max(oldest_ms, state->oldest_intent_ms);
  }
  page.Gauge("troupe_txn_locks",
             "Transactions across shards that hold locks, once for each shard that this node leads.", {},
             static_cast<double>(intents));
  page.Gauge("troupe_txn_waiting_requests", "Requests that wait for those locks.", {}, static_cast<double>(waiters));
  page.Gauge("troupe_txn_oldest_lock_seconds", "Age of the oldest of those locks; 0 if there is none.", {},
             static_cast<double>(oldest_ms) / 1000);
  page.Counter("troupe_txn_committed_total",
               "Transactions across shards that this node has committed, whichever branch ran.", {},
               static_cast<double>(counters.committed));
  page.Counter("troupe_txn_retries_total",
               "Further attempts to lock the keys of a transaction or atomic read, after a conflict or failure.", {},
               static_cast<double>(counters.retries));
  page.Counter("troupe_txn_resolved_total",
               "Times that this node finished or aborted a transaction that its coordinator had left for a second.", {},
               static_cast<double>(counters.resolved));
  page.Counter("troupe_cluster_snapshots_total", "Read snapshots of the whole cluster that this node has taken.", {},
               static_cast<double>(counters.snapshots));
}

void AddRaft(const States& states, const LogWriter& log, const EventLog& events, MetricsText& page) {
  size_t led = 0;
  for (const std::optional<ShardState>& state : states) {
    if (!state.has_value()) continue;
    ++led;
    const MetricsText::Labels shard = {{"shard", absl::StrCat(state->shard)}};
    uint64_t behind = 0;
    for (const CopyState& copy : state->copies) behind = std::max(behind, copy.entries_behind);
    page.Gauge("troupe_raft_term", "Raft term of each shard that this node leads.", shard,
               static_cast<double>(state->term));
    page.Gauge("troupe_raft_entries_behind",
               "Lag of the slowest replica, in log entries, for each shard that this node leads.", shard,
               static_cast<double>(behind));
    page.Counter("troupe_shard_reads_total", "Reads served by the leader of the shard.", shard,
                 static_cast<double>(state->reads));
    page.Counter("troupe_shard_writes_total", "Writes to the shard since the cluster was bootstrapped.", shard,
                 static_cast<double>(state->revision));
  }
  page.Gauge("troupe_shards", "Number of shards in the cluster.", {}, static_cast<double>(states.size()));
  page.Gauge("troupe_raft_leaders", "Number of shards that this node leads.", {}, static_cast<double>(led));
  const auto count = [&events](NodeEvent::Kind kind) { return static_cast<double>(events.CountOf(kind)); };
  page.Counter("troupe_raft_elections_won_total", "Leader elections won by replicas on this node.", {},
               count(NodeEvent::Kind::kElection));
  page.Counter("troupe_raft_snapshots_fetched_total", "Raft snapshots received from other nodes.", {},
               count(NodeEvent::Kind::kSnapshot));
  const LogWriter::Rounds rounds = log.rounds();
  page.Seconds("troupe_log_round_seconds", "Time to write and sync one batch to the Raft logs, in seconds.", {},
               rounds.micros);
  page.Counter("troupe_log_entries_total", "Entries written to the Raft logs.", {},
               static_cast<double>(rounds.entries));
}

void AddSplit(const PlacementSnapshot& snapshot, MetricsText& page) {
  using cluster::v1::ShardSplit;
  page.Gauge("troupe_shards_wanted", "Number of shards when all splits are done.", {}, snapshot.map.ShardsPlanned());
  const ShardSplit::State current = ReportSplit(snapshot).value_or(ShardSplit()).state();
  for (const auto& [state, reason] : {std::pair{ShardSplit::PAUSED, "pause"},
                                      {ShardSplit::WAITING_FOR_MOVE, "move"},
                                      {ShardSplit::WAITING_FOR_DISK, "disk"},
                                      {ShardSplit::WAITING_FOR_QUORUM, "quorum"}}) {
    page.Gauge("troupe_split_waiting", "1 while a split waits for this reason. Only its leader knows of disk space.",
               {{"reason", reason}}, state == current ? 1 : 0);
  }
}

// Hundreds of shards may wait for one node, so only the largest shortage of each kind of work gets a series.
void AddSpaceWaits(const PlacementSnapshot& snapshot, MetricsText& page) {
  std::map<MetricsText::Labels, uint64_t> largest;
  for (const cluster::v1::SpaceWait& wait : SpaceWaits(snapshot)) {
    const std::string work = absl::AsciiStrToLower(cluster::v1::SpaceWait::Work_Name(wait.work()));
    uint64_t& missing = largest[{{"member", wait.node()}, {"work", work}}];
    missing = std::max(missing, wait.missing_bytes());
  }
  for (const auto& [labels, missing] : largest) {
    page.Gauge("troupe_placement_missing_bytes", "Disk space that a node lacks for the largest work that waits for it.",
               labels, static_cast<double>(missing));
  }
}

void AddSpace(const NodeSpace& space, MetricsText& page) {
  for (const auto& [shard, size] : space.replicas) {
    const MetricsText::Labels labels = {{"shard", absl::StrCat(shard)}};
    page.Gauge("troupe_replica_size_bytes", "Estimated disk space of each replica on this node that has data.", labels,
               static_cast<double>(size.bytes));
    if (size.history_bytes == 0) continue;
    page.Gauge("troupe_replica_history_bytes",
               "The part of a replica's size that is past changes for watches and backups, if any.", labels,
               static_cast<double>(size.history_bytes));
  }
  page.Gauge("troupe_disk_reserved_bytes", "Space that running snapshot transfers, splits and restores have reserved.",
             {}, static_cast<double>(space.reserved_bytes));
  if (!space.spare_bytes.has_value()) return;
  page.Gauge("troupe_disk_spare_bytes", "Space that the node can write before it reaches its reserve; may be negative.",
             {}, static_cast<double>(*space.spare_bytes));
}

void AddPacing(const Health& health, MetricsText& page) {
  for (const auto& [subject, warning] : health.Warnings()) {
    if (!subject.starts_with(kPacingSubject)) continue;
    page.Gauge("troupe_raft_paced_follower",
               "1 for each node whose lagging replica makes a leader here slow its writes.",
               {{"member", subject.substr(std::string_view(kPacingSubject).size())}}, 1);
  }
}

// `led` has the states of this node's leaders. No other node is asked.
void AddPlacement(TroupeNode& node, const States& led, MetricsText& page) {
  const PlacementSnapshot snapshot = node.placement_observer().ObserveLocally(led);
  const ClusterMap& map = snapshot.map;
  if (map.epoch == 0) return;
  const ClusterMap::Node* self = map.Find(node.identity().id);
  const auto is_here = [self](const auto& entry) {
    return self != nullptr && entry.first != kMapShard && entry.second.ReplicaOn(self->number) != raft::kNobody;
  };
  const auto gauge = [&page](const char* name, const char* help, auto value, const MetricsText::Labels& labels = {}) {
    page.Gauge(name, help, labels, static_cast<double>(value));
  };
  gauge("troupe_replicas", "Shard replicas on this node, including those that are moving.",
        std::ranges::count_if(map.groups, is_here));
  constexpr char kMoves[] = "troupe_replica_moves";
  constexpr char kMovesHelp[] = "Replica moves in the cluster, active or planned.";
  gauge(kMoves, kMovesHelp, RunningMoves(map, snapshot.conditions).size(), {{"state", "active"}});
  const std::vector<ReplicaMove> planned = PlanMoves(map, snapshot.conditions);
  gauge(kMoves, kMovesHelp, planned.size(), {{"state", "planned"}});
  const ReplicationHealth replication = AssessReplication(snapshot);
  gauge("troupe_under_replicated_shards", "Shards with too few in-sync replicas, as seen by this node.",
        replication.under_replicated.size());
  const std::vector<PlacementWarning> warnings = PlacementWarnings(snapshot, replication, LayoutAfter(map, planned));
  for (const std::string_view kind : PlacementWarning::kKinds) {
    const auto counts = [kind](const PlacementWarning& warning) { return warning.kind == kind && !warning.expected; };
    gauge("troupe_placement_warnings", "Risks in the cluster's layout that no replica move can remove.",
          std::ranges::count_if(warnings, counts), {{"kind", std::string(kind)}});
  }
  gauge("troupe_stalled_shards", "Shards whose leader cannot commit or apply its entries.", snapshot.stalled.size());
  for (const ShardId shard : snapshot.stalled) {
    gauge("troupe_shard_stalled", "1 for each shard whose leader cannot commit or apply its entries.", 1,
          {{"shard", shard == kMapShard ? "map" : absl::StrCat(shard)}});
  }
  gauge("troupe_rebalancing_paused", "1 if an operator has paused rebalancing.", map.paused);
  gauge("troupe_restore_unfinished", "1 while an unfinished restore keeps applications out.", map.restoring);
  gauge("troupe_replication_factor", "The configured replication factor.", map.replication_factor);
  gauge("troupe_cluster_version", "The cluster version in force.", map.version);
  gauge("troupe_cluster_map_epoch", "Epoch of this node's cluster map, which grows with each change.", map.epoch);
  AddSplit(snapshot, page);
  AddSpaceWaits(snapshot, page);
}

void AddKeyspaces(etcd::EtcdService& service, MetricsText& page) {
  const etcd::EtcdCounters counts = service.counters();
  page.Gauge("troupe_etcd_watch_streams", "Open watch streams of etcd's API.", {},
             static_cast<double>(counts.watch_streams));
  page.Gauge("troupe_etcd_watches", "Open watches of etcd's API.", {}, static_cast<double>(counts.watches));
  page.Counter("troupe_etcd_watch_events_total", "Events sent to watches of etcd's API.", {},
               static_cast<double>(counts.events_sent));
  page.Counter("troupe_etcd_watch_scanned_events_total", "Events that leaders scanned for this node's lagging watches.",
               {}, static_cast<double>(counts.events_scanned));
  uint64_t unsent = 0;
  for (const etcd::SnapshotProgress& each : service.snapshots()) unsent += each.total_bytes - each.sent_bytes;
  page.Gauge("troupe_etcd_snapshot_remaining_bytes",
             "Bytes that running etcd snapshots have measured, and not yet sent.", {}, static_cast<double>(unsent));
  for (const etcd::OwnedKeyspace& owned : service.host().Owned()) {
    const auto gauge = [&](const char* name, const char* help, uint64_t value) {
      page.Gauge(name, help, {{"keyspace", owned.name}, {"shard", absl::StrCat(owned.shard)}},
                 static_cast<double>(value));
    };
    const etcd::EtcdHead& head = owned.head;
    gauge("troupe_keyspace_revision", "Revision of each etcd keyspace whose shard this node leads.", head.revision());
    gauge("troupe_keyspace_bytes", "Size of a keyspace with its history.", head.bytes());
    gauge("troupe_keyspace_quota_bytes", "Size beyond which a keyspace rejects puts.", head.quota_bytes());
    gauge("troupe_keyspace_leases", "Leases in a keyspace.", head.leases());
    gauge("troupe_keyspace_closed", "1 while a keyspace is restored, imported or deleted.",
          head.closed() == etcd::EtcdHead::OPEN ? 0 : 1);
  }
}

const char* RocksDbHelp(const std::string& ticker) {
  static constexpr std::pair<const char*, const char*> kTickers[] = {
      {"keys_read", "Point lookups."},
      {"keys_written", "Rows written."},
      {"bytes_read", "Bytes returned by point lookups."},
      {"bytes_written", "Bytes written."},
      {"memtable_hits", "Lookups answered from a memtable."},
      {"row_cache_hits", "Reads answered from the state store's cache of small records, without a lookup."},
      {"block_cache_hits", "Block cache hits."},
      {"block_cache_misses", "Block cache misses."},
      {"bloom_filter_useful", "Table reads that a Bloom filter avoided."},
      {"log_syncs", "Syncs of the write-ahead log."},
      {"log_bytes", "Bytes written to the write-ahead log."},
      {"flush_bytes_written", "Bytes written by memtable flushes."},
      {"compaction_bytes_read", "Bytes read by compactions."},
      {"compaction_bytes_written", "Bytes written by compactions."},
      {"stall_micros", "Time in write stalls, in seconds."}};
  for (const auto& [name, help] : kTickers) {
    if (ticker == name) return help;
  }
  return "RocksDB statistics counter.";
}

void AddRocksDb(const EngineCounts& counts, const std::string& store, MetricsText& page) {
  for (const auto& [name, count] : counts) {
    const bool micros = absl::EndsWith(name, "_micros");
    const std::string unit = micros ? absl::StrReplaceAll(name, {{"_micros", "_seconds"}}) : name;
    page.Counter(absl::StrCat("troupe_rocksdb_", unit, "_total"), RocksDbHelp(name), {{"store", store}},
                 static_cast<double>(count) / (micros ? 1e6 : 1));
  }
}

void AddDisk(const DiskReport& disk, MetricsText& page) {
  page.Counter("troupe_disk_repairs_total",
               "Times that the node rewrote data files that were deleted, replaced or truncated.", {},
               static_cast<double>(disk.repairs));
  for (const Volume& volume : disk.volumes) {
    const std::string directory = IsUtf8(volume.directory) ? volume.directory : Escaped(volume.directory);
    page.Gauge("troupe_disk_volume_free_bytes", "Space that the node may still use on each of its volumes.",
               {{"directory", directory}}, static_cast<double>(volume.use.free));
    page.Gauge("troupe_disk_volume_reserve_bytes", "Free space below which a volume counts as full.",
               {{"directory", directory}}, static_cast<double>(volume.reserved_bytes));
  }
  const DiskUse use = disk.FullestUse();
  if (use.total == 0) return;
  page.Gauge("troupe_disk_free_bytes", "Space that the node may still use on the fullest volume of its data directory.",
             {}, static_cast<double>(use.free));
  page.Gauge("troupe_disk_size_bytes", "Size of the fullest volume of the data directory.", {},
             static_cast<double>(use.total));
}

}  // namespace

void AddStoreMetrics(const NodeParts& parts, const std::vector<std::optional<ShardState>>& states, MetricsText& page) {
  AddRequests(parts.node.kv().stats(), page);
  AddCoordination(parts.node.watch().stats(), parts.node.leases().counters(), parts.node.locks().waiters(), page);
  AddTransactions(parts.node.transactions().counters(), states, page);
  AddRaft(states, parts.disk.writer, parts.node.health().events(), page);
  AddBackup(states, page);
  AddPacing(parts.node.health(), page);
  AddPlacement(parts.node, states, page);
  if (parts.etcd_requests != nullptr) AddEtcdRequests(*parts.etcd_requests, page);
  AddKeyspaces(parts.node.etcd(), page);
  AddRocksDb(parts.disk.logs.counts(), "log", page);
  AddRocksDb(parts.disk.states.counts(), "state", page);
  page.Gauge("troupe_replicas_unconverted", "Replicas here that are not yet converted to the ordered row layout.", {},
             static_cast<double>(UnconvertedShards(parts.disk.logs, parts.disk.states).size()));
  AddDisk(parts.disk_report(), page);
  AddSpace(parts.disk.space->Report(), page);
  page.Gauge("troupe_backup_limited_bytes",
             "Durable actors, topics and keyspaces in the shards led here, estimated every minute.", {},
             static_cast<double>(parts.backup_limited_bytes()));
}

}  // namespace troupe
