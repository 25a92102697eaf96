#include "server/http/metrics.h"

#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "actor/message/dead_letter.h"
#include "cluster/app/app_host.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/pubsub/pubsub_stats.h"
#include "cluster/tls/tls_context.h"
#include "cluster/tracing/tracer.h"
#include "cluster/workers/worker_pools.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/admin/placement_health.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/placement/planner.h"
#include "kvstore/service/request_stats.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/layout_conversion.h"
#include "kvstore/txn/txn_service.h"
#include "kvstore/watch/watch_service.h"
#include "server/access/audit_log.h"
#include "server/http/process_stats.h"
#include "server/otlp/otlp_stats.h"
#include "server/websocket/websocket_server.h"
#include "support/version.h"

namespace troupe {
namespace {

using Labels = std::map<std::string, std::string>;
using States = std::vector<std::optional<ShardState>>;

constexpr Duration kReplicaStatesTimeout = absl::Milliseconds(500);

// Microseconds, from a read out of memory to a write that waits for an election.
constexpr uint64_t kBounds[] = {50,     100,    200,     500,     1'000,   2'000,     5'000,     10'000,
                                20'000, 50'000, 100'000, 200'000, 500'000, 1'000'000, 2'000'000, 5'000'000};

// rate() misses the first burst of a series that does not start at 0. These are OK and the codes of TroupeCallsFail.
constexpr absl::StatusCode kCodesFromZero[] = {absl::StatusCode::kOk,
                                               absl::StatusCode::kUnavailable,
                                               absl::StatusCode::kDeadlineExceeded,
                                               absl::StatusCode::kResourceExhausted,
                                               absl::StatusCode::kInternal,
                                               absl::StatusCode::kUnknown,
                                               absl::StatusCode::kDataLoss};

class MetricsText {
 public:
  void Gauge(const std::string& name, const std::string& help, const Labels& labels, double value) {
    auto& family = gauges_[name];
    if (family == nullptr) family = &prometheus::BuildGauge().Name(name).Help(help).Register(registry_);
    family->Add(labels).Set(value);
  }
  void Counter(const std::string& name, const std::string& help, const Labels& labels, double value) {
    auto& family = counters_[name];
    if (family == nullptr) family = &prometheus::BuildCounter().Name(name).Help(help).Register(registry_);
    family->Add(labels).Increment(value);
  }
  void Seconds(const std::string& name, const std::string& help, const Labels& labels, const CoarseHistogram& times,
               Duration unit = absl::Microseconds(1)) {
    std::vector<double> bounds, counts;
    uint64_t before = 0;
    for (const uint64_t bound : kBounds) {
      const uint64_t until = times.CountUpTo(static_cast<uint64_t>(absl::Microseconds(bound) / unit));
      bounds.push_back(static_cast<double>(bound) / 1e6);
      counts.push_back(static_cast<double>(until - before));
      before = until;
    }
    counts.push_back(static_cast<double>(times.count() - before));
    prometheus::BuildHistogram()
        .Name(name)
        .Help(help)
        .Register(registry_)
        .Add(labels, bounds)
        .ObserveMultiple(counts, times.Sum() / absl::FDivDuration(absl::Seconds(1), unit));
  }
  std::string Text() const { return prometheus::TextSerializer().Serialize(registry_.Collect()); }

 private:
  prometheus::Registry registry_;
  std::map<std::string, prometheus::Family<prometheus::Gauge>*> gauges_;
  std::map<std::string, prometheus::Family<prometheus::Counter>*> counters_;
};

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
  page.Counter("troupe_cluster_snapshots_total", "Snapshots of the whole cluster that this node has taken.", {},
               static_cast<double>(counters.snapshots));
}

void AddWebSockets(const WebSocketStats& stats, MetricsText& page) {
  page.Gauge("troupe_websocket_connections", "Open WebSocket connections.", {}, static_cast<double>(stats.connections));
  page.Gauge("troupe_websocket_open_calls", "Calls and streams in progress on WebSockets.", {},
             static_cast<double>(stats.open_calls));
  page.Gauge("troupe_websocket_queued_bytes", "Bytes of responses that wait for WebSocket clients.", {},
             static_cast<double>(stats.queued_bytes));
  page.Counter("troupe_websocket_calls_total", "Calls that WebSocket clients started, even if rejected.", {},
               static_cast<double>(stats.calls));
  for (const auto& [direction, bytes] :
       {std::pair("received", stats.received_bytes.load()), std::pair("sent", stats.sent_bytes.load())}) {
    page.Counter("troupe_websocket_bytes_total", "Bytes received and sent on WebSockets, without TLS.",
                 {{"direction", direction}}, static_cast<double>(bytes));
  }
  for (size_t i = 0; i < kWebSocketFaultNames.size(); ++i) {
    page.Counter("troupe_websocket_rejected_total",
                 "Connections refused or closed: origin, access, protocol, timeout or overload.",
                 {{"reason", kWebSocketFaultNames[i]}}, static_cast<double>(stats.faults[i]));
  }
}

void AddTracing(const Tracer& tracer, const OtlpStats& stats, MetricsText& page) {
  page.Counter("troupe_spans_recorded_total", "Spans that have ended on this node.", {},
               static_cast<double>(tracer.recorded()));
  page.Counter("troupe_spans_exported_total", "Spans that the OTLP collector has accepted.", {},
               static_cast<double>(stats.exported));
  for (const auto& [reason, count] :
       {std::pair("overflow", stats.evicted.load()), std::pair("rejected", stats.rejected.load())}) {
    page.Counter("troupe_spans_dropped_total", "Spans that will never reach the OTLP collector.", {{"reason", reason}},
                 static_cast<double>(count));
  }
  page.Counter("troupe_span_export_failures_total", "Failed requests to the OTLP collector, even if retried.", {},
               static_cast<double>(stats.failed_requests));
}

void AddPubSub(const PubSubStats& stats, MetricsText& page) {
  page.Gauge("troupe_pubsub_subscriptions", "Subscriptions of this node's clients.", {},
             static_cast<double>(stats.subscriptions));
  page.Gauge("troupe_pubsub_queued_bytes", "Bytes of messages that wait for this node's subscribers.", {},
             static_cast<double>(stats.queued_bytes));
  page.Counter("troupe_pubsub_published_total", "Messages published through this node, without retries.", {},
               static_cast<double>(stats.published));
  page.Counter("troupe_pubsub_delivered_total", "Messages sent to this node's subscribers, once for each.", {},
               static_cast<double>(stats.delivered));
  for (const auto& [reason, count] : {std::pair("slow_subscriber", stats.dropped_for_subscribers.load()),
                                      std::pair("link", stats.dropped_for_links.load())}) {
    page.Counter("troupe_pubsub_dropped_total", "Deliveries that this node replaced with gap notices.",
                 {{"reason", reason}}, static_cast<double>(count));
  }
}

void AddRaft(const States& states, const LogWriter& log, const EventLog& events, MetricsText& page) {
  size_t led = 0;
  for (const std::optional<ShardState>& state : states) {
    if (!state.has_value()) continue;
    ++led;
    const Labels shard = {{"shard", absl::StrCat(state->shard)}};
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
  page.Counter("troupe_raft_snapshots_fetched_total", "Snapshots received from other nodes.", {},
               count(NodeEvent::Kind::kSnapshot));
  const LogWriter::Rounds rounds = log.rounds();
  page.Seconds("troupe_log_round_seconds", "Time to write and sync one batch to the Raft logs, in seconds.", {},
               rounds.micros);
  page.Counter("troupe_log_entries_total", "Entries written to the Raft logs.", {},
               static_cast<double>(rounds.entries));
}

// `led` has the states of this node's leaders. No other node is asked.
void AddPlacement(TroupeNode& node, States led, MetricsText& page) {
  PlacementSnapshot snapshot = node.placement_observer().ObserveLocally();
  const ClusterMap& map = snapshot.map;
  if (map.epoch == 0) return;
  snapshot.shards = std::move(led);
  const ClusterMap::Node* self = map.Find(node.identity().id);
  const auto is_here = [self](const auto& entry) {
    return self != nullptr && entry.first != kMapShard && entry.second.ReplicaOn(self->number) != raft::kNobody;
  };
  const auto gauge = [&page](const char* name, const char* help, auto value, const Labels& labels = {}) {
    page.Gauge(name, help, labels, static_cast<double>(value));
  };
  gauge("troupe_replicas", "Shard replicas on this node, including those that are moving.",
        std::ranges::count_if(map.groups, is_here));
  constexpr char kMoves[] = "troupe_replica_moves";
  constexpr char kMovesHelp[] = "Replica moves in the cluster, active or planned.";
  gauge(kMoves, kMovesHelp, RunningMoves(map, snapshot.conditions).size(), {{"state", "active"}});
  gauge(kMoves, kMovesHelp, PlanMoves(map, snapshot.conditions).size(), {{"state", "planned"}});
  gauge("troupe_under_replicated_shards", "Shards with too few in-sync replicas, as seen by this node.",
        AssessReplication(snapshot).under_replicated.size());
  gauge("troupe_stalled_shards", "Shards whose leader cannot commit or apply its entries.", snapshot.stalled.size());
  for (const ShardId shard : snapshot.stalled) {
    gauge("troupe_shard_stalled", "1 for each shard whose leader cannot commit or apply its entries.", 1,
          {{"shard", shard == kMapShard ? "map" : absl::StrCat(shard)}});
  }
  gauge("troupe_rebalancing_paused", "1 if an operator has paused rebalancing.", map.paused);
  gauge("troupe_replication_factor", "The configured replication factor.", map.replication_factor);
  gauge("troupe_cluster_version", "The cluster version in force.", map.version);
  gauge("troupe_cluster_map_epoch", "Epoch of this node's cluster map, which grows with each change.", map.epoch);
}

void AddMembers(Cluster& cluster, const Routes& routes, MetricsText& page) {
  std::map<swim::State, int> by_state = {{swim::State::kDead, static_cast<int>(routes.UnknownNodes().size())}};
  for (const swim::Member& member : cluster.Members()) ++by_state[member.state];
  for (const auto& [state, name] : {std::pair{swim::State::kAlive, "alive"},
                                    {swim::State::kSuspect, "suspect"},
                                    {swim::State::kDead, "dead"},
                                    {swim::State::kLeft, "left"}}) {
    page.Gauge("troupe_members", "Cluster members by state, as seen by this node.", {{"state", name}}, by_state[state]);
  }
  for (const auto& [member, time] : cluster.RoundTrips()) {
    page.Gauge("troupe_swim_round_trip_seconds", "Round-trip time of the last probe of a member, in seconds.",
               {{"member", member}}, absl::ToDoubleSeconds(time));
  }
}

void AddHealth(const Health& health, MetricsText& page) {
  const std::map<std::string, Problem> problems = health.Problems();
  page.Gauge("troupe_problems", "Number of active health problems known to this node.", {},
             static_cast<double>(problems.size()));
  for (const auto& [subject, problem] : problems) {
    page.Gauge("troupe_problem_active", "1 for each active health problem known to this node.", {{"subject", subject}},
               1);
  }
  page.Gauge("troupe_executor_hung", "1 while the worker threads run no actors.", {}, health.workers().hung());
}

void AddLanes(const TcpTransport& transport, MetricsText& page) {
  for (const auto& [lane, name] : {std::pair{Lane::kControl, "control"},
                                   {Lane::kRaft, "raft"},
                                   {Lane::kActors, "actors"},
                                   {Lane::kBulk, "bulk"},
                                   {Lane::kBeats, "beats"}}) {
    const LaneStats stats = transport.Stats(lane);
    const auto count = [&page, lane = name](const std::string& what, const std::string& help, const std::string& label,
                                            const std::string& value, uint64_t number) {
      page.Counter(what, help, {{"lane", lane}, {label, value}}, static_cast<double>(number));
    };
    constexpr char kFrames[] = "troupe_lane_frames_total", kFramesHelp[] = "Frames exchanged with peers, in or out.";
    constexpr char kBytes[] = "troupe_lane_bytes_total", kBytesHelp[] = "Bytes exchanged with peers, in or out.";
    constexpr char kDropped[] = "troupe_lane_dropped_frames_total";
    constexpr char kDroppedHelp[] = "Outgoing frames dropped because the queue was full or they were late.";
    count(kFrames, kFramesHelp, "direction", "in", stats.frames_in);
    count(kFrames, kFramesHelp, "direction", "out", stats.frames_out);
    count(kBytes, kBytesHelp, "direction", "in", stats.bytes_in);
    count(kBytes, kBytesHelp, "direction", "out", stats.bytes_out);
    count(kDropped, kDroppedHelp, "reason", "full", stats.dropped_full);
    count(kDropped, kDroppedHelp, "reason", "late", stats.dropped_late);
    for (const auto& [protocol, open] :
         {std::pair{"grpc", stats.grpc_connections}, {"tcp", stats.connections - stats.grpc_connections}}) {
      page.Gauge("troupe_lane_connections", "Open connections to other nodes, by grpc or tcp.",
                 {{"lane", name}, {"protocol", protocol}}, static_cast<double>(open));
    }
  }
}

void AddActors(const SystemMetrics& metrics, MetricsText& page) {
  std::vector<ActorMetrics> rows;
  ActorMetrics other{.name = "other"};
  std::map<std::string, size_t> places;  // two actors may have had one name
  for (const ActorMetrics& row : metrics.by_name) {
    const auto [place, is_new] = places.try_emplace(row.name, rows.size());
    if (!is_new) {
      rows[place->second].Add(row);
    } else if (rows.size() < kMaxActorNames) {
      rows.push_back(row);
    } else {
      places.erase(place);
      other.Add(row);
    }
  }
  if (metrics.by_name.size() > kMaxActorNames) rows.push_back(std::move(other));
  for (const ActorMetrics& row : rows) {
    const Labels name = {{"name", row.name}};
    page.Gauge("troupe_actor_alive", "Live actors with this name.", name, static_cast<double>(row.alive));
    page.Gauge("troupe_actor_mailbox_depth", "Messages queued in mailboxes.", name,
               static_cast<double>(row.mailbox_depth));
    page.Gauge("troupe_actor_mailbox_high_mark", "Highest mailbox depth seen at the start of a turn.", name,
               static_cast<double>(row.mailbox_high_mark));
    page.Counter("troupe_actor_handled_total", "Messages handled.", name, static_cast<double>(row.handled));
    page.Counter("troupe_actor_restarts_total", "Actor restarts after failures.", name,
                 static_cast<double>(row.restarts));
    for (size_t i = 0; i < row.dead_letters.size(); ++i) {
      if (row.dead_letters[i] == 0) continue;
      const std::string reason(DeadLetterReasonName(static_cast<DeadLetterReason>(i)));
      page.Counter("troupe_actor_dead_letters_total", "Messages that could not be delivered.",
                   {{"name", row.name}, {"reason", reason}}, static_cast<double>(row.dead_letters[i]));
    }
  }
}

void AddVirtualType(const std::string& type, const durable::TypeStats& stats, MetricsText& page) {
  const auto add = [&](const std::string& name, const char* help, const auto& value, Labels labels = {}) {
    labels["type"] = type;
    if (name.ends_with("_total")) return page.Counter(name, help, labels, static_cast<double>(value.load()));
    page.Gauge(name, help, labels, static_cast<double>(value.load()));
  };
  const auto seconds = [&](const char* name, const char* help, const AtomicHistogram& recorded, Duration unit) {
    CoarseHistogram times;
    recorded.AddTo(times);
    page.Seconds(name, help, {{"type", type}}, times, unit);
  };
  add("troupe_virtual_active", "Virtual actors in this node's memory.", stats.active);
  add("troupe_virtual_active_bytes", "Memory of active actors, as counted in their budget.", stats.active_bytes);
  add("troupe_virtual_activations_total", "Virtual actors activated on this node.", stats.activations);
  constexpr char kPassivations[] = "troupe_virtual_passivations_total";
  constexpr char kPassivationsHelp[] = "Virtual actors removed from this node's memory.";
  add(kPassivations, kPassivationsHelp, stats.idle_passivations, {{"reason", "idle"}});
  add(kPassivations, kPassivationsHelp, stats.memory_passivations, {{"reason", "memory"}});
  add(kPassivations, kPassivationsHelp, stats.other_passivations, {{"reason", "other"}});
  add("troupe_virtual_turns_total", "Handlers that this node ran, including retries.", stats.turns);
  add("troupe_virtual_failed_turns_total", "Handlers that returned an error or failed.", stats.failed_turns);
  add("troupe_virtual_suspensions_total", "Attempts for which no host could decode the state.", stats.suspensions);
  seconds("troupe_virtual_turn_seconds", "Time in handlers, without the commit, in seconds.", stats.turn_nanos,
          absl::Nanoseconds(1));

  constexpr char kQueued[] = "troupe_virtual_queued_messages";
  constexpr char kQueuedHelp[] = "Messages in the inbox or outbox of the durable actors that this node has loaded.";
  add(kQueued, kQueuedHelp, stats.inbox_messages, {{"queue", "inbox"}});
  add(kQueued, kQueuedHelp, stats.outbox_messages, {{"queue", "outbox"}});
  add("troupe_virtual_commits_total", "Commits of durable actors. Several turns may share one.", stats.commits);
  add("troupe_virtual_failed_commits_total", "Commits that failed or had an unknown outcome.", stats.failed_commits);
  add("troupe_virtual_duplicates_total", "Retried calls and deliveries that were not applied again.", stats.duplicates);
  add("troupe_virtual_delivered_total", "Messages delivered from outboxes.", stats.delivered);
  add("troupe_virtual_reminders_total", "Reminders that fired.", stats.reminders);
  add("troupe_virtual_dead_letters_total", "Messages that became dead letters.", stats.dead_letters);
  seconds("troupe_virtual_queue_seconds", "Time from sending a message until it leaves the inbox, in seconds.",
          stats.queue_millis, absl::Milliseconds(1));
}

void AddExecutor(const ThreadExecutor& executor, const ActorSystemStats& actors, MetricsText& page) {
  const size_t parked = executor.workers().count_asleep();
  constexpr char kWorkers[] = "troupe_executor_workers", kHelp[] = "Worker threads, busy or parked.";
  page.Gauge(kWorkers, kHelp, {{"state", "parked"}}, static_cast<double>(parked));
  page.Gauge(kWorkers, kHelp, {{"state", "busy"}}, static_cast<double>(executor.workers().count() - parked));
  page.Counter("troupe_executor_stalls_total", "Handlers that held a worker thread for over 100 ms.", {},
               static_cast<double>(actors.stalls));
}

const char* RocksDbHelp(const std::string& ticker) {
  static constexpr std::pair<const char*, const char*> kTickers[] = {
      {"keys_read", "Point lookups."},
      {"keys_written", "Rows written."},
      {"bytes_read", "Bytes returned by point lookups."},
      {"bytes_written", "Bytes written."},
      {"memtable_hits", "Lookups answered from a memtable."},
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

void AddDiskSpace(const DiskUse& use, MetricsText& page) {
  if (use.total == 0) return;
  page.Gauge("troupe_disk_free_bytes", "Space that the node may still use on its data directory's file system.", {},
             static_cast<double>(use.free));
  page.Gauge("troupe_disk_size_bytes", "Size of the data directory's file system.", {}, static_cast<double>(use.total));
}

void AddTls(const TlsState& state, MetricsText& page) {
  page.Gauge("troupe_tls_certificate_expiry_timestamp_seconds",
             "When the node's certificate or one of its intermediates expires, in Unix time.", {},
             static_cast<double>(absl::ToUnixSeconds(state.certificate_expires)));
  page.Gauge("troupe_tls_ca_expiry_timestamp_seconds", "When the CA of the node's certificate expires, in Unix time.",
             {}, static_cast<double>(absl::ToUnixSeconds(state.ca_expires)));
  page.Gauge("troupe_tls_last_reload_successful",
             "0 while the TLS files on disk are invalid and older ones are in use.", {}, state.reload_error.ok());
  page.Counter("troupe_tls_reloads_total", "Times that changed TLS files were loaded.", {},
               static_cast<double>(state.reloads));
  page.Counter("troupe_tls_failed_handshakes_total", "Incoming TLS handshakes that failed or timed out.", {},
               static_cast<double>(state.failed_handshakes));
}

void AddAudit(const AuditLog::Counts& counts, MetricsText& page) {
  for (const auto& [code, count] :
       {std::pair{"UNAUTHENTICATED", counts.unauthenticated}, {"PERMISSION_DENIED", counts.permission_denied}}) {
    page.Counter("troupe_access_denials_total", "Requests denied as UNAUTHENTICATED or PERMISSION_DENIED.",
                 {{"code", code}}, static_cast<double>(count));
  }
  page.Counter("troupe_audit_actions_total", "Administrative actions that were audited.", {},
               static_cast<double>(counts.actions));
  page.Counter("troupe_audit_suppressed_lines_total", "Audit lines that the rate limits left out.", {},
               static_cast<double>(counts.suppressed));
}

void AddWorkerPools(const WorkerPoolStats& stats, MetricsText& page) {
  page.Gauge("troupe_pool_workers", "Workers connected to this node.", {}, static_cast<double>(stats.workers));
  page.Gauge("troupe_pool_tasks_queued", "Tasks submitted to this node that wait for a worker.", {},
             static_cast<double>(stats.queued));
  page.Gauge("troupe_pool_tasks_running", "Tasks that this node's workers hold.", {},
             static_cast<double>(stats.running));
  page.Counter("troupe_pool_tasks_completed_total", "Results from this node's workers, including errors.", {},
               static_cast<double>(stats.completed));
  page.Counter("troupe_pool_tasks_redelivered_total", "Tasks given to this node's workers after another was lost.", {},
               static_cast<double>(stats.redelivered));
  page.Counter("troupe_pool_submits_rejected_total", "Submits that found a queue on this node full.", {},
               static_cast<double>(stats.rejected));
}

void AddProcess(const App& app, MetricsText& page) {
  const std::optional<ProcessStats> stats = ReadProcessStats();
  if (!stats.has_value()) return;
  const auto add = [&](const std::string& name, const char* help, auto value) {
    // Only the prefix troupe_ is reserved, so an application may export these names itself.
    if (std::ranges::count(app.metrics(), name, &App::MetricSpec::name) > 0) return;
    if (name.ends_with("_total")) return page.Counter(name, help, {}, static_cast<double>(value));
    page.Gauge(name, help, {}, static_cast<double>(value));
  };
  add("process_cpu_seconds_total", "User and system CPU time, in seconds.", stats->cpu_seconds);
  add("process_start_time_seconds", "When the process started, in Unix time.", stats->start_time_seconds);
  add("process_resident_memory_bytes", "Resident memory, in bytes.", stats->resident_bytes);
  add("process_virtual_memory_bytes", "Virtual memory, in bytes.", stats->virtual_bytes);
  add("process_threads", "Threads in the process.", stats->threads);
  add("process_open_fds", "Open file descriptors.", stats->open_fds);
  add("process_max_fds", "The limit on open file descriptors.", stats->max_fds);
}

void AddApp(const App& app, MetricsText& page) {
  for (const App::MetricSpec& metric : app.metrics()) {
    if (metric.counter) {
      page.Counter(metric.name, metric.help, {}, metric.read());
    } else {
      page.Gauge(metric.name, metric.help, {}, metric.read());
    }
  }
}

}  // namespace

void AnswerMetrics(const NodeParts& parts, HttpServer::Respond respond) {
  parts.node.kv()
      .router()
      .StatesHere(kReplicaStatesTimeout)
      .Then([parts, respond = std::move(respond)](absl::StatusOr<States> states) {
        respond([parts, states = std::move(states)] {
          MetricsText page;
          page.Gauge("troupe_build_info", "Always 1; the label holds the Troupe version.",
                     {{"version", kProductVersion}}, 1);
          AddRequests(parts.node.kv().stats(), page);
          AddCoordination(parts.node.watch().stats(), parts.node.leases().counters(), parts.node.locks().waiters(),
                          page);
          AddTransactions(parts.node.transactions().counters(), states.ok() ? *states : States(), page);
          AddPubSub(parts.pubsub.stats(), page);
          AddWebSockets(parts.websocket.stats(), page);
          AddTracing(parts.node.cluster().tracer(), parts.otlp, page);
          AddRaft(states.ok() ? *states : States(), parts.disk.writer, parts.node.health().events(), page);
          AddPlacement(parts.node, states.ok() ? *states : States(), page);
          AddMembers(parts.node.cluster(), parts.node.kv().router().routes(), page);
          AddHealth(parts.node.health(), page);
          AddLanes(parts.transport, page);
          AddActors(parts.node.system().Metrics(), page);
          for (const auto& [type, stats] : parts.node.virtual_actors().stats().All())
            AddVirtualType(type, *stats, page);
          AddWorkerPools(parts.worker_pools.stats(), page);
          AddExecutor(parts.executor, parts.node.system().stats(), page);
          AddRocksDb(parts.disk.logs.counts(), "log", page);
          AddRocksDb(parts.disk.states.counts(), "state", page);
          page.Gauge("troupe_replicas_unconverted",
                     "Replicas here that are not yet converted to the ordered row layout.", {},
                     static_cast<double>(UnconvertedShards(parts.disk.logs, parts.disk.states).size()));
          AddDiskSpace(UseOfDisk(parts.data_dir), page);
          if (parts.tls != nullptr) AddTls(parts.tls->state(), page);
          AddAudit(parts.audit.counts(), page);
          AddProcess(parts.node.app_host().app(), page);
          AddApp(parts.node.app_host().app(), page);
          return HttpAnswer{200, page.Text(), {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}}};
        });
      });
}

}  // namespace troupe
