#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "actor/message/dead_letter.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/pubsub/pubsub_stats.h"
#include "cluster/workers/worker_pools.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/shard_census.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/lag_monitor.h"
#include "server/http/metrics.h"
#include "server/http/metrics_text.h"

namespace troupe {
namespace {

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
    const MetricsText::Labels name = {{"name", row.name}};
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
  const auto add = [&](const std::string& name, const char* help, const auto& value, MetricsText::Labels labels = {}) {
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
  add("troupe_virtual_idle_waiters", "Status calls that wait for actors in the shards that this node leads.",
      stats.idle_waiters);
  add("troupe_virtual_commits_total", "Commits of durable actors. Several turns may share one.", stats.commits);
  add("troupe_virtual_failed_commits_total", "Commits that failed or had an unknown outcome.", stats.failed_commits);
  add("troupe_virtual_duplicates_total", "Retried calls and deliveries that were not applied again.", stats.duplicates);
  add("troupe_virtual_delivered_total", "Messages delivered from outboxes.", stats.delivered);
  add("troupe_virtual_dropped_tells_total", "Tells from handlers that no target acknowledged.", stats.dropped_tells);
  add("troupe_virtual_reminders_total", "Reminders that fired.", stats.reminders);
  add("troupe_virtual_dead_letters_total", "Messages that became dead letters.", stats.dead_letters);
  seconds("troupe_virtual_queue_seconds", "Time from sending a message until it leaves the inbox, in seconds.",
          stats.queue_millis, absl::Milliseconds(1));
}

// A node counts only in the shards that it leads, so the sum over all nodes is the cluster's.
void AddDurableTypes(VirtualRuntime& runtime, MetricsText& page) {
  const durable::HostDirectory& hosts = runtime.hosts();
  std::map<std::string, durable::pb::TypeCounts> types;
  for (const auto& [type, declaration] : hosts.catalog().All()) types[type];
  for (const std::string& type : hosts.LocalTypes()) {
    if (hosts.FindLocal(type)->durable && !IsReservedActorType(type)) types[type];
  }
  const durable::pb::NodeCounts counts = runtime.owners().Counts();
  for (const durable::pb::ShardCounts& shard : counts.shards()) durable::AddShardCounts(shard, types);
  for (const auto& [type, sum] : types) {
    const MetricsText::Labels labels = {{"type", type}};
    const size_t here = hosts.FindLocal(type) != nullptr ? 1 : hosts.workers().ConnectionsOf(type).size();
    page.Gauge("troupe_virtual_hosts",
               "SDK workers of a durable type that are connected to this node, or 1 if it is built in.", labels,
               static_cast<double>(here));
    page.Gauge("troupe_virtual_backlog",
               "Messages in inboxes, and overdue reminders, in the shards that this node leads.", labels,
               static_cast<double>(sum.backlog()));
    page.Gauge("troupe_virtual_stored_dead_letters", "Dead letters in the shards that this node leads.", labels,
               static_cast<double>(sum.dead_letters()));
    page.Gauge("troupe_virtual_suspended_actors",
               "Actors whose state no host can read, in the shards that this node leads.", labels,
               static_cast<double>(sum.suspended()));
    page.Gauge("troupe_virtual_blocked_inboxes",
               "Actors whose first queued message cannot proceed, in the shards that this node leads.", labels,
               static_cast<double>(sum.blocked()));
    page.Gauge("troupe_virtual_retrying_messages",
               "Messages that have been failing or put off for five minutes, in the shards that this node leads.",
               labels, static_cast<double>(sum.retrying()));
    page.Gauge("troupe_virtual_unschedulable_reminders",
               "Reminders whose next time cannot be computed, in the shards that this node leads.", labels,
               static_cast<double>(sum.unschedulable_reminders()));
  }
}

// A workflow has its series before its first run ends, so that Prometheus sees that run as an increase.
void AddEndedRuns(VirtualRuntime& runtime, MetricsText& page) {
  const auto add = [&](const std::string& type, const char* status, uint64_t runs) {
    page.Counter("troupe_workflow_ended_runs_total",
                 "Runs that have ended in the shards that this node leads: completed, failed or cancelled.",
                 {{"type", type}, {"status", status}}, static_cast<double>(runs));
  };
  std::map<std::string, std::array<uint64_t, 3>> ended;
  for (const auto& [type, declaration] : runtime.hosts().catalog().All()) {
    if (declaration.workflow_keep_ms() != 0) ended[type] = {};
  }
  for (const auto& [type, stats] : runtime.stats().All()) {
    const std::array<uint64_t, 3> runs = {stats->completed_runs, stats->failed_runs, stats->cancelled_runs};
    if (std::ranges::max(runs) > 0) ended[type] = runs;
  }
  for (const auto& [type, runs] : ended) {
    const auto [completed, failed, cancelled] = runs;
    add(type, "completed", completed);
    add(type, "failed", failed);
    add(type, "cancelled", cancelled);
  }
}

void AddStalledWorkers(VirtualRuntime& runtime, MetricsText& page) {
  std::map<std::string, double> by_type;
  for (const auto& [type, stats] : runtime.stats().All()) by_type[type] = 0;
  for (const durable::pb::StalledWorker& worker : runtime.hosts().workers().Stalled()) {
    for (const std::string& type : worker.types()) ++by_type[type];
  }
  for (const auto& [type, workers] : by_type) {
    page.Gauge("troupe_virtual_stalled_workers",
               "SDK workers on this node whose concurrency slots have all been held by cancelled handlers for 30 s.",
               {{"type", type}}, workers);
  }
}

void AddTopicConsumers(const LagReport& report, MetricsText& page) {
  page.Gauge("troupe_topic_consumers", "Consumers of the durable topics in the shards that this node leads.", {},
             static_cast<double>(report.consumers));
  for (const ConsumerLag& consumer : report.listed) {
    const MetricsText::Labels labels = {{"topic", consumer.topic}, {"consumer", consumer.consumer}};
    page.Gauge("troupe_topic_consumer_lag", "Stored messages from the consumer's cursor on.", labels,
               static_cast<double>(consumer.lag));
    page.Gauge("troupe_topic_consumer_lost_messages",
               "Messages from the consumer's cursor on that retention has deleted.", labels,
               static_cast<double>(consumer.lost));
    page.Gauge("troupe_topic_consumer_near_retention",
               "1 if the consumer's unread messages have reached 80% of a retention limit.", labels,
               consumer.near == ConsumerLag::Limit::kNone ? 0 : 1);
  }
}

void AddExecutor(const ThreadExecutor& executor, const ActorSystemStats& actors, MetricsText& page) {
  const size_t parked = executor.workers().count_asleep();
  constexpr char kWorkers[] = "troupe_executor_workers", kHelp[] = "Worker threads, busy or parked.";
  page.Gauge(kWorkers, kHelp, {{"state", "parked"}}, static_cast<double>(parked));
  page.Gauge(kWorkers, kHelp, {{"state", "busy"}}, static_cast<double>(executor.workers().count() - parked));
  page.Counter("troupe_executor_stalls_total", "Handlers that held a worker thread for over 100 ms.", {},
               static_cast<double>(actors.stalls));
}

void AddWorkerPools(const WorkerPoolStats& stats, MetricsText& page) {
  page.Gauge("troupe_pool_workers", "Pool workers connected to this node.", {}, static_cast<double>(stats.workers));
  page.Gauge("troupe_pool_tasks_queued", "Tasks submitted to this node that wait for a pool worker.", {},
             static_cast<double>(stats.queued));
  page.Gauge("troupe_pool_tasks_running", "Tasks that this node's pool workers hold.", {},
             static_cast<double>(stats.running));
  page.Counter("troupe_pool_tasks_completed_total", "Results from this node's pool workers, including errors.", {},
               static_cast<double>(stats.completed));
  page.Counter("troupe_pool_tasks_redelivered_total", "Tasks given to this node's pool workers after another was lost.",
               {}, static_cast<double>(stats.redelivered));
  page.Counter("troupe_pool_submits_rejected_total", "Submits that found a queue on this node full.", {},
               static_cast<double>(stats.rejected));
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

}  // namespace

void AddActorMetrics(const NodeParts& parts, MetricsText& page) {
  AddActors(parts.node.system().Metrics(), page);
  for (const auto& [type, stats] : parts.node.virtual_actors().stats().All()) AddVirtualType(type, *stats, page);
  AddDurableTypes(parts.node.virtual_actors(), page);
  AddEndedRuns(parts.node.virtual_actors(), page);
  AddStalledWorkers(parts.node.virtual_actors(), page);
  AddTopicConsumers(parts.node.lag_monitor().Report(), page);
  AddExecutor(parts.executor, parts.node.system().stats(), page);
  AddWorkerPools(parts.node.worker_pools().stats(), page);
  AddPubSub(parts.node.pubsub().stats(), page);
}

}  // namespace troupe
