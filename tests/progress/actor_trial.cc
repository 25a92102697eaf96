#include "tests/progress/actor_trial.h"

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/virtual_runtime.h"
#include "tests/progress/simulated_worker.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

using absl::FormatDuration;
using absl::Milliseconds;
using absl::Seconds;

class ActorTrial {
 public:
  ActorTrial(uint64_t seed, const ActorEnvironment& environment) : env_(environment), cluster_(seed) {
    cluster_.shards = static_cast<ShardId>(env_.shards);
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
    cluster_.max_log_bytes = 64 << 20;
  }
  // Calls and streams end while the client and the workers exist.
  ~ActorTrial() {
    restarting_ = true;
    for (const char* node : kNodes) KillNode(node);
  }

  absl::Status Run() {
    if (Boot() && RunGraph(/*faults=*/0) && RunGraph(env_.faults)) RunBacklog();
    return findings_.status();
  }

 private:
  using Heads = std::map<std::string, durable::pb::ActorHead>;
  static constexpr const char* kNodes[] = {"n1", "n2", "n3"};
  static constexpr Duration kSampleInterval = Milliseconds(13);

  // The phases return whether the run can go on.
  bool Boot() {
    for (const char* node : kNodes) StartNode(node);
    if (!AwaitHealth()) return false;
    cluster_.SetRoundTrip(Milliseconds(env_.round_trip_ms));
    for (const char* node : kNodes) cluster_.sync_times[node] = Milliseconds(env_.sync_ms);
    for (const WorkerShape& shape : env_.workers) AddWorker(shape);
    findings_.Disturb();
    findings_.set_observer([this] { ObserveLeaders(); });
    Sample();
    return Await("the workers are not accepted, or leaders keep changing", [this] {
      return findings_.CalmSince(Now()) && std::ranges::all_of(workers_, &SimulatedWorker::serving);
    });
  }

  bool RunGraph(int faults) {
    findings_.Note("a graph begins");
    const size_t first = program_.messages().size();
    const std::vector<const PlannedMessage*> calls = program_.AddGraph();
    // Each fault meets a burst of calls.
    const size_t bursts = faults > 0 ? faults : 1 + random_.Below(3);
    for (size_t burst = 0; burst < bursts; ++burst) {
      for (size_t i = burst; i < calls.size(); i += bursts) client_.Begin({*calls[i]});
      RunForUpTo(6 * env_.Step() + 2 * Milliseconds(env_.handler_ms));
      if (faults > 0) InjectFault();
    }
    return AwaitEffects(first);
  }

  bool RunBacklog() {
    findings_.Note("the backlog begins");
    const size_t first = program_.messages().size();
    for (const PlannedMessage* job : program_.AddBacklog()) client_.Begin({*job});
    RunForUpTo(6 * env_.Step() + 2 * env_.JobTime());
    Probe(/*at_least=*/4);
    // After a second crash, suspects would rightly leave places unused.
    if (env_.faults > 0) InjectFault();
    if (random_.PerMille(500)) AddWorker(WorkerShape::Draw(random_, env_.types));
    return AwaitEffects(first);
  }

  void InjectFault() {
    const char* const node = kNodes[random_.Below(3)];
    switch (random_.Below(7)) {
      case 0:
        return AddWorker(WorkerShape::Draw(random_, env_.types));
      case 1:
        return RemoveWorker(&SimulatedWorker::Drain, " drains");
      case 2:
        return RemoveWorker(&SimulatedWorker::Kill, " is killed");
      case 3:
        return Restart(node, /*hands_over=*/false);
      case 4:
        return Restart(node, /*hands_over=*/true);
      case 5:
        return Split();
      default:
        for (const char* each : kNodes) Restart(each, /*hands_over=*/true);
    }
  }

  void Split() {
    findings_.Note("two shards split");
    if (!cluster_.SplitTo(cluster_.shard_map().size() + 2)) findings_.Fail("split", cluster_.CheckSplits());
  }

  void AddWorker(WorkerShape shape) {
    shape.inbox_capacity = env_.inbox_capacity * (workers_.size() % 2 == 0 ? 1 : 2);
    workers_.emplace_back(SimulatedWorker::Env{cluster_, program_, client_, history_, findings_},
                          absl::StrCat("w", workers_.size() + 1), shape);
  }

  // Another takes its place if a type would be left without a worker.
  void RemoveWorker(void (SimulatedWorker::*remove)(), const char* event) {
    // When the newest leaves, its actors return to workers that have hosted them before.
    SimulatedWorker* victim = random_.PerMille(500) ? &workers_.back() : nullptr;
    while (victim == nullptr || victim->leaving()) victim = &workers_[random_.Below(workers_.size())];
    findings_.Note(victim->stream() + event);
    findings_.Disturb();
    (victim->*remove)();
    const auto hosted = [this](char type) {
      return std::ranges::any_of(workers_,
                                 [type](auto& worker) { return !worker.leaving() && worker.shape().Hosts(type); });
    };
    if (std::ranges::all_of(env_.types, hosted)) return;
    RunForUpTo(Seconds(2));
    AddWorker(victim->shape());
    findings_.Disturb();
  }

  void Restart(const std::string& node, bool hands_over) {
    findings_.Note(node + (hands_over ? " stops" : " is killed"));
    findings_.Disturb();
    restarting_ = true;
    client_.set_stopping_node(node);
    if (hands_over) {
      const auto done = std::make_shared<bool>(false);
      cluster_.node(node)->HandOver(Seconds(3)).Then([done](const absl::Status&) { *done = true; });
      Await("a hand-over does not end", [done] { return *done; });
      DisconnectWorkers(node);
      RunForUpTo(2 * env_.Step());
    }
    KillNode(node);
    RunForUpTo(Seconds(2));
    StartNode(node);
    client_.set_stopping_node("");
    AwaitHealth();
    restarting_ = false;
  }

  void StartNode(const std::string& node) {
    cluster_.Start(node);
    cluster_.node(node)->virtual_actors().owners().set_queue_limit(env_.queue_limit);
  }

  void KillNode(const std::string& node) {
    DisconnectWorkers(node);
    cluster_.Kill(node);
  }

  void DisconnectWorkers(const std::string& node) {
    for (SimulatedWorker& worker : workers_) {
      if (worker.node() == node) worker.Disconnect();
    }
  }

  bool AwaitHealth() {
    return Await("the cluster does not become healthy",
                 [this] { return cluster_.ReadyNodes().size() == 3 && cluster_.NodesMayFail("n1") == 1; });
  }

  void ObserveLeaders() {
    uint64_t terms = 0;
    if (!restarting_) {
      for (const char* node : kNodes) {
        auto& routes = cluster_.node(node)->kv().router().routes();
        for (const ShardId shard : routes.shard_map().shards()) terms += routes.LeaderWithTerm(shard).term.value();
      }
    }
    if (std::exchange(terms_, terms) != terms || restarting_) {
      if (Now() >= findings_.calm_from()) findings_.Note("leaders change");
      findings_.Disturb();
    }
  }

  void Sample() {
    ObserveLeaders();
    for (SimulatedWorker& worker : workers_) CheckPlaces(worker);
    cluster_.After(kSampleInterval, [this] { Sample(); });
  }

  // Sums the time for which places are free beside a backlog, less the time that it takes to fill them.
  void CheckPlaces(SimulatedWorker& worker) {
    const Duration excused = worker.TakeInvocationCount() * (2 * env_.Step() + env_.JobTime() / 20);
    Duration& unused = unused_[&worker];
    unused = std::max(unused + worker.free_places() * kSampleInterval - excused, absl::ZeroDuration());
    const size_t waiting = CountWaitingJobs(worker.shape().types);
    if (waiting == 0 || !worker.serving() || !findings_.CalmSince(Now())) unused = absl::ZeroDuration();
    if (unused <= worker.shape().concurrency * (Milliseconds(1500) + 8 * env_.Step())) return;
    findings_.Fail("idle place", waiting, " jobs wait, but the places of ", worker.stream(), " were unused for ",
                   FormatDuration(unused), " in all", DescribeWorkers());
    unused = absl::ZeroDuration();
  }

  size_t CountWaitingJobs(const std::string& types) {
    size_t jobs = 0;
    for (const char type : types) jobs += history_.waiting_jobs(type);
    return jobs;
  }

  // Asks idle actors, one at a time, while the backlog drains.
  void Probe(int at_least) {
    const size_t waiting = CountWaitingJobs(env_.types);
    probing_ = at_least > 0 || waiting > 0;
    if (!probing_) return;
    const PlannedMessage& probe = program_.AddProbe();
    const auto answered = [this, &probe, at_least, began = Now()] {
      const Duration fair = 3 * env_.JobTime() + 10 * env_.Step() + Milliseconds(300);
      if (findings_.CalmSince(began) && Now() - began > fair) {
        findings_.Fail("slow ask", probe.ToString(), ", which was idle, took ", FormatDuration(Now() - began),
                       ", where ", FormatDuration(fair), " would do");
      }
      cluster_.After(Milliseconds(random_.Below(1000)), [this, at_least] { Probe(at_least - 1); });
    };
    client_.Begin({probe, answered});
  }

  // For the messages from `first` on, one at a time. A call may wait for a retry, or for a place to be lent.
  Duration SerialTime(size_t first) const {
    Duration time;
    for (size_t i = first; i < program_.messages().size(); ++i) {
      const PlannedMessage& message = program_.messages()[i];
      time += message.time + 4 * env_.Step();
      if (message.is_ask() || message.kind == PlannedMessage::Kind::kTell) time += ActorClient::kLongestRetryPause / 2;
    }
    return time;
  }

  bool AwaitEffects(size_t first) {
    // A delivery that has failed is retried within 5 s.
    const Duration patience = Seconds(6) + 20 * env_.Step() + Milliseconds(std::max(env_.handler_ms, env_.job_ms));
    const Duration limit = 3 * patience + SerialTime(first);
    const Instant began = Now();
    while (!IsDone()) {
      if (Now() - std::max({began, history_.last_turn(), findings_.calm_from()}) > patience) {
        return FailWithState("stall", "no turn has begun or ended for " + FormatDuration(patience));
      }
      if (Now() - began > limit) return FailWithState("too slow", "work is left after " + FormatDuration(limit));
      cluster_.RunFor(Milliseconds(200));
    }
    return true;
  }

  bool IsDone() {
    const auto draining = [](const SimulatedWorker& worker) { return worker.leaving() && worker.connected(); };
    if (probing_ || !client_.idle() || !history_.all_have_run() || std::ranges::any_of(workers_, draining))
      return false;
    const absl::StatusOr<Heads> heads = ReadHeads();
    return heads.ok() && CheckHeads(*heads).empty() &&
           std::ranges::none_of(*heads, [](const auto& entry) { return HasQueued(entry.second); });
  }

  static bool HasQueued(const durable::pb::ActorHead& head) {
    return head.inbox().size() + head.outbox().size() > 0 || head.has_requests();
  }

  // Returns the messages that have yet to take effect.
  std::vector<const PlannedMessage*> CheckHeads(const Heads& heads) {
    std::map<std::string, TurnNumber> states;
    for (const auto& [actor, head] : heads) {
      states[actor] = std::strtoull(head.state().protobuf().c_str(), nullptr, 10);
      if (head.dead_letters() == 0) continue;
      const auto letters = cluster_.DeadLettersOf(actor);
      findings_.Fail("dead letter", actor, " has ", head.dead_letters(), ": ",
                     letters.ok() && !letters->empty() ? letters->front().ShortDebugString() : "unreadable");
    }
    return history_.CheckEffects(states);
  }

  absl::StatusOr<Heads> ReadHeads() {
    Heads heads;
    const ScanShard scan = durable::ScanOfActorRows(durable::HeadPrefix(""), std::nullopt, env_.actors + env_.jobs + 1);
    for (const ShardId shard : cluster_.shard_map().shards()) {
      const auto rows = cluster_.Await(cluster_.AnyNode().kv().router().Scan(shard, scan, ActorCluster::kTimeout));
      if (!rows.ok()) return rows.status();
      if (rows->more) return absl::OutOfRangeError("the heads do not fit into one scan");
      for (const KeyRecord& row : rows->entries) {
        if (!heads[*durable::ActorOfKey(row.key)].ParseFromString(row.record.value))
          return durable::UnparsableRow(row.key);
      }
    }
    return heads;
  }

  bool FailWithState(const char* check, std::string text) {
    absl::StrAppend(&text, DescribeWorkers(), "\n    ", client_.DescribeOpenCalls());
    findings_.Fail(check, text, DescribeStuckActors());
    return false;
  }

  std::string DescribeWorkers() const {
    std::string text;
    for (const SimulatedWorker& worker : workers_) {
      if (worker.connected()) absl::StrAppend(&text, "\n    ", worker.ToString());
    }
    return text;
  }

  std::string DescribeStuckActors() {
    absl::StatusOr<Heads> heads = ReadHeads();
    if (!heads.ok()) return "\n    " + heads.status().ToString();
    const std::vector<const PlannedMessage*> missing = CheckHeads(*heads);
    std::string text = absl::StrCat("\n    ", missing.size(), " messages have not taken effect");
    if (!missing.empty()) absl::StrAppend(&text, ", such as ", missing.front()->ToString());
    int left = 12;
    for (auto& [actor, head] : *heads) {
      if (!HasQueued(head) || --left < 0) continue;
      head.clear_state();
      head.clear_receipts();
      head.clear_written();
      absl::StrAppend(&text, "\n    ", actor, " on ", cluster_.OwnerOf(actor), ": ", head.ShortDebugString());
    }
    return text;
  }

  bool Await(const char* otherwise, const std::function<bool()>& condition) {
    if (cluster_.Eventually(condition, absl::Minutes(1))) return true;
    findings_.Fail("cluster", otherwise);
    return false;
  }

  void RunForUpTo(Duration longest) { cluster_.RunFor(longest * random_.Below(1000) / 1000); }
  Instant Now() { return cluster_.Now(); }

  const ActorEnvironment& env_;
  ActorCluster cluster_;
  Random random_ = cluster_.simulator().StreamFor("faults");
  Findings findings_{cluster_.simulator(), /*recovery=*/Seconds(3) + 10 * env_.Step()};
  ActorProgram program_{env_, cluster_.simulator().StreamFor("program")};
  TurnHistory history_{program_, findings_};
  ActorClient client_{cluster_, env_, history_, findings_};
  std::deque<SimulatedWorker> workers_;
  std::map<const SimulatedWorker*, Duration> unused_;
  uint64_t terms_ = 0;  // the sum over all nodes and shards
  bool restarting_ = false;
  bool probing_ = false;
};

}  // namespace

absl::Status CheckActorProgress(uint64_t seed, const ActorEnvironment& environment) {
  return ActorTrial(seed, environment).Run();
}

}  // namespace troupe::sim
