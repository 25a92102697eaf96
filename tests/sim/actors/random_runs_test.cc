// Random workflow functions on whole nodes, through kills of workers and owners, partitions, splits, full disks, a
// restore, and a conversion from release 0.7. Operators signal, cancel, retry and delete the runs meanwhile.
//
// The checks are these. RunDriver::CheckInvariants adds those that need the owner's memory.
//
//   growth       Between restarts and retries, a committed history only grows, and each entry finishes once.
//   committed    No step starts before its entry is committed.
//   ids          All attempts of a call have one ID, also after a restore. Calls that differ never share an ID.
//   signals      Each accepted signal is unread, or belongs to exactly one wait, and no wait times out before it.
//   withdrawals  A call without `may_have_run` has had no attempt. No cancellation withdraws a compensation, and a
//                plain one withdraws no step.
//   liveness     Once the faults end, every run finishes, and no request or outcome is left.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/virtual_runtime.h"
#include "gtest/gtest.h"
#include "kvstore/service/router.h"
#include "tests/sim/actors/run_worker.h"
#include "tests/sim/actors/worker_fixture.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using actor::v1::GetRunResponse;
using RunView = actor::v1::Run;
using Rows = std::map<std::string, std::string>;

constexpr Duration kLength = absl::Seconds(6);
constexpr Duration kTick = absl::Milliseconds(40);
constexpr absl::Time kOpening = absl::FromUnixSeconds(1'700'000'000);
// How a worker of release 0.7 has declared the workflow.
constexpr char kOldOrder[] = R"(types { name: "order" durable: true methods { name: "signal" } })";

class RunTrial {
 public:
  explicit RunTrial(uint64_t seed) : seed_(seed), random_(seed) {
    world_.on_attempt = [this](const RunWorld::Attempt& attempt) { CheckCommitted(attempt); };
  }
  ~RunTrial() { StopCluster(); }

  // Gives what is wrong.
  std::string Perform(std::map<std::string, int>& coverage) {
    if (!StartCluster(seed_)) return "liveness: three nodes do not become healthy";
    if (seed_ % 3 == 0) StoreOldRuns();
    cluster_->SplitAtRandom(kLength * 3 / 4);
    for (const Instant end = cluster_->Now() + kLength; cluster_->Now() < end; cluster_->RunFor(kTick)) {
      KeepWorkers();
      Disturb();
      Operate();
    }
    Heal();
    if (std::string wrong = cluster_->FinishSplits(); !wrong.empty()) return wrong;
    const Rows backup = seed_ % 4 == 1 ? BackUp() : Rows();
    Conclude(coverage);
    if (!backup.empty() && faults_.empty()) Restore(backup, coverage);
    CheckIds();
    faults_.insert(faults_.end(), world_.faults.begin(), world_.faults.end());
    return absl::StrJoin(faults_, "\n");
  }

 private:
  // What the operators have done to a run. It counts even if its outcome is unknown.
  struct Order {
    bool started = false;  // certainly
    bool withdrawn = false;
    bool deleted = false;
    int retries = 0;
    std::map<std::string, int64_t> signals;  // the accepted ones: when each value was acknowledged
    RunView last_seen;
  };

  void Fault(const char* check, const std::string& run, const std::string& what) {
    faults_.push_back(absl::StrCat(check, ": ", run, " ", what));
  }
  absl::Time WallTime() { return epoch_ + (cluster_->Now() - Instant()); }
  // A child's name has that of its parent.
  Order& RootOf(const std::string& run) {
    const size_t begin = run.rfind("order:");
    return orders_[run.substr(begin, run.find('/') - begin)];
  }
  std::string AnyOf(const std::vector<std::string>& names) { return names[random_.Below(names.size())]; }

  bool StartCluster(uint64_t seed) {
    cluster_ = std::make_unique<ActorCluster>(seed);
    cluster_->shards = 3;
    cluster_->max_log_bytes = 64 << 10;
    if (seed % 5 == 3) cluster_->budget.active_actor_bytes = 16 << 10;
    if (!cluster_->StartThree()) return false;
    for (const std::string& node : cluster_->ReadyNodes()) cluster_->SetWallTime(node, WallTime());
    return true;
  }
  void StopCluster() {
    KillWorkers();
    cluster_ = nullptr;
  }
  void StartNode(const std::string& node) {
    cluster_->Start(node);
    cluster_->SetWallTime(node, WallTime());
  }
  void KillWorkers() {
    for (const auto& [node, worker] : workers_) worker->Kill();
    workers_.clear();
  }
  void KillWorker(const std::string& node) {
    if (const auto worker = workers_.extract(node)) worker.mapped()->Kill();
  }
  // Two nodes have a worker, so some steps run far from their run's owner.
  void KeepWorkers() {
    for (const char* node : {"n1", "n2"}) {
      if (!cluster_->ready(node) || (workers_.contains(node) && workers_[node]->alive())) continue;
      KillWorker(node);
      workers_[node] = std::make_shared<RunWorker>(*cluster_, world_);
      workers_[node]->Connect(node, absl::StrCat(kOrder, kShop), /*concurrency=*/seed_ % 2 == 0 ? 3 : 64);
    }
  }

  void Disturb() {
    const std::string node = AnyOf({"n1", "n2", "n3"});
    if (random_.PerMille(25)) KillWorker(node);
    if (random_.PerMille(10)) {
      KillWorker(node);
      cluster_->Kill(node);
    }
    if (!cluster_->up(node) && random_.PerMille(200)) StartNode(node);
    if (random_.PerMille(5)) cluster_->Isolate(node);
    if (random_.PerMille(5) && cluster_->up(node)) cluster_->Freeze(node, absl::Milliseconds(random_.Below(2000)));
    if (random_.PerMille(10)) cluster_->network().BreakConnections(node + ":7101", AnyOf({"n1", "n2", "n3"}) + ":7101");
    if (random_.PerMille(40)) cluster_->Heal();
    if (seed_ % 6 != 2 || !random_.PerMille(20)) return;
    if (!cluster_->disk_rooms.empty()) return cluster_->disk_rooms.clear();
    for (const char* full : {"n1", "n2", "n3"}) cluster_->disk_rooms[full] = DiskRoom::kLow;
  }
  void Heal() {
    cluster_->Heal();
    cluster_->disk_rooms.clear();
    for (const char* node : {"n1", "n2", "n3"}) {
      if (!cluster_->up(node)) StartNode(node);
    }
    cluster_->Eventually([this] { return cluster_->ReadyNodes().size() == 3; });
  }

  void Send(const std::string& run, const char* method, const std::string& json, Done<actor::v1::Reply> done) {
    cluster_->BeginAsk(AnyOf(cluster_->ReadyNodes()), MethodCall(run, method, json), absl::Seconds(3), std::move(done));
  }
  void Signal(const std::string& run) {
    const std::string value = absl::StrCat(++last_signal_);
    Send(run, "signal", R"({"name":"go","value":)" + value + "}", [=, this](const durable::CallResult& result) {
      if (result.ok() && result->json() == "true") orders_[run].signals[value] = absl::ToUnixMillis(WallTime());
    });
  }
  void BeginReading(const std::string& run, Done<GetRunResponse> done) {
    TroupeNode& node = cluster_->AnyNode();
    actor::v1::GetRunRequest request;
    request.set_actor(run);
    ActorInspector(node.cluster(), node.kv().router(), node.virtual_actors())
        .GetRun(request, absl::Seconds(3), std::move(done));
  }

  void Operate() {
    if (cluster_->ReadyNodes().empty()) return;
    const auto ignore = [](const auto&) {};
    if (names_.empty() || (names_.size() < 24 && random_.PerMille(250))) {
      const std::string run = names_.emplace_back(absl::StrCat("order:", names_.size()));
      // A signal may come before the start.
      if (random_.PerMille(200)) Signal(run);
      Send(run, "start", R"({"input":")" + RandomFunction(random_) + "\"}",
           [=, this](const durable::CallResult& result) { orders_[run].started = result.ok(); });
    }
    // Most calls go to the runs that are still young.
    const std::string run = names_[names_.size() - 1 - random_.Below(std::min<size_t>(names_.size(), 5))];
    Order& order = orders_[run];
    if (random_.PerMille(500)) Signal(run);
    if (random_.PerMille(30)) Send(run, "cancel", "", ignore);
    if (random_.PerMille(40)) {
      order.withdrawn = true;
      Send(run, "cancel", R"({"withdraw":true})", ignore);
    }
    if (random_.PerMille(8)) {
      order.withdrawn = order.deleted = true;
      durable::pb::OwnerCall deletion;
      deletion.set_kind(durable::pb::OwnerCall::DELETE);
      deletion.mutable_call()->set_actor(run);
      cluster_->AnyNode().virtual_actors().router().Route(std::move(deletion), absl::Seconds(3), ignore);
    }
    const std::string other = AnyOf(names_);
    if (orders_[other].last_seen.status() == RunView::FAILED && orders_[other].retries < 2) {
      world_.repaired.insert(other);
      Send(other, "retry", ++orders_[other].retries == 1 ? "" : R"({"from_entry":0})", ignore);
    }
    BeginReading(other, [=, this, before = orders_[other].last_seen](const absl::StatusOr<GetRunResponse>& read) {
      if (!read.ok()) return;
      CheckGrowth(before, read->run());
      orders_[other].last_seen = read->run();
    });
  }

  void WriteRow(SystemKind kind, const std::string& key, const std::string& value) {
    const auto written = cluster_->Await(cluster_->AnyNode().kv().router().Write(
        OneWrite({.key = key, .value = value, .kind = kind}), ActorCluster::kTimeout));
    if (!written.ok()) Fault("liveness", key, written.status().ToString());
  }

  // Each has one signal in its state, and one in its inbox.
  void StoreOldRuns() {
    workers_["n1"] = std::make_shared<RunWorker>(*cluster_, world_);
    workers_["n1"]->Connect("n1", kOldOrder);
    cluster_->RunFor(absl::Seconds(2));
    KillWorkers();
    cluster_->RunFor(absl::Seconds(2));
    for (int i = 0; i < 3; ++i) {
      const std::string run = names_.emplace_back(absl::StrCat("order:", i));
      const int64_t now_ms = absl::ToUnixMillis(WallTime());
      Order& order = orders_[run] = {.started = true, .signals = {}, .last_seen = {}};
      order.signals[absl::StrCat(++last_signal_)] = now_ms;
      durable::pb::ActorHead head;
      head.mutable_state()->set_type(durable::kJsonStateType);
      head.mutable_state()->set_protobuf(
          absl::StrCat(R"({"workflow":1,"status":"running","started_ms":)", now_ms, R"(,"input":"wait )",
                       RandomFunction(random_), R"(","log":[],"signals":[{"name":"go","value":)", last_signal_, "}]}"));
      WriteRow(SystemKind::kActor, durable::ActorKeys(run).Head(), head.SerializeAsString());
      durable::pb::OwnerCall tell;
      tell.set_kind(durable::pb::OwnerCall::TELL);
      *tell.mutable_call() = MethodCall(run, "signal", absl::StrCat(R"({"name":"go","value":)", ++last_signal_, "}"));
      if (cluster_->Route(tell).ok()) order.signals[absl::StrCat(last_signal_)] = absl::ToUnixMillis(WallTime());
    }
  }

  // Empty if a shard cannot be read.
  Rows ReadRows() {
    Rows rows;
    for (const ShardId shard : cluster_->shard_map().shards()) {
      const ScanShard scan{.request = {.max_entries = 1 << 16, .max_bytes = 2 << 20, .kind = SystemKind::kActor}};
      const auto page = cluster_->Await(cluster_->AnyNode().kv().router().Scan(shard, scan, ActorCluster::kTimeout));
      if (!page.ok() || page->more) return {};
      for (const KeyRecord& row : page->entries) rows[row.key] = row.record.value;
    }
    return rows;
  }

  // Without workers, the actors soon stop sending. Their rows are then those of one moment.
  Rows BackUp() {
    KillWorkers();
    Rows rows;
    cluster_->Eventually([&] {
      const Rows before = std::exchange(rows, ReadRows());
      const auto is_sent = [](const auto& row) { return row.first[0] == 'q' && !durable::IsInboxKey(row.first); };
      return rows == before && std::ranges::none_of(rows, is_sent);
    });
    return rows;
  }
  void Restore(const Rows& backup, std::map<std::string, int>& coverage) {
    const absl::Time then = WallTime();
    StopCluster();
    epoch_ = then;
    if (!StartCluster(seed_ + 1'000'000)) return Fault("liveness", "the second cluster", "does not start");
    for (const auto& [key, value] : backup) WriteRow(SystemKind::kActor, key, value);
    for (const auto& [key, value] : backup) {
      durable::pb::ActorHead head;
      if (key[0] != 'h' || !head.ParseFromString(value) || head.due_ms() == 0) continue;
      WriteRow(SystemKind::kActorDue, durable::ActorKeys(*durable::ActorOfKey(key)).Due(head.due_ms()), "");
    }
    ++coverage["restores"];
    Conclude(coverage);
  }

  // No run gets a call here, so a lost wake-up shows.
  void Conclude(std::map<std::string, int>& coverage) {
    std::string unfinished;
    std::vector<std::string> runs;
    cluster_->Eventually(
        [&] {
          KeepWorkers();
          cluster_->RunFor(absl::Milliseconds(500));
          unfinished = FindUnfinished(runs);
          return unfinished.empty();
        },
        absl::Minutes(2));
    if (!unfinished.empty()) return Fault("liveness", unfinished, "");
    for (const auto& [run, order] : orders_) {
      if (order.started && !order.deleted && std::ranges::count(runs, run) == 0) Fault("growth", run, "is lost");
    }
    for (const std::string& run : runs) {
      Pending<GetRunResponse> pending;
      BeginReading(run, ActorCluster::Into(pending));
      const absl::StatusOr<GetRunResponse> read = cluster_->Await(pending);
      if (!read.ok()) return Fault("liveness", run, read.status().ToString());
      CheckSignals(read->run());
      CheckWithdrawals(read->run());
      Count(read->run(), coverage);
    }
  }

  std::string FindUnfinished(std::vector<std::string>& runs) {
    runs.clear();
    const Rows rows = ReadRows();
    for (const auto& [key, value] : rows) {
      const std::string actor = durable::ActorOfKey(key).value_or("");
      durable::pb::ActorHead head;
      if (key[0] == 'q' || key[0] == 'x') return absl::StrCat(actor, " has the row ", key);
      if (key[0] != 'h' || !head.ParseFromString(value)) continue;
      if (head.has_run()) runs.push_back(actor);
      const bool holds_request = head.has_outcomes() || head.has_parent();
      if (head.run().status() != RunView::RUNNING && !head.has_state() && !holds_request) continue;
      head.clear_receipts();
      head.mutable_run()->clear_recent();
      return absl::StrCat(actor, " has not finished: ", head.ShortDebugString());
    }
    return rows.empty() ? "a shard cannot be read" : "";
  }

  void CheckGrowth(const RunView& before, const RunView& after) {
    const Order& order = orders_[after.actor()];
    if (order.deleted || order.retries > 0 || after.epoch() > before.epoch()) return;
    if (after.epoch() < before.epoch() || after.entries_size() < before.entries_size()) {
      return Fault("growth", after.actor(), "has lost entries");
    }
    for (int i = 0; i < before.entries_size(); ++i) {
      const RunView::Entry &then = before.entries(i), &now = after.entries(i);
      const bool has_outcome = then.done_ms() != 0 && !now.replaced();
      if (then.name() != now.name() || (has_outcome && then.SerializeAsString() != now.SerializeAsString())) {
        Fault("growth", after.actor(), absl::StrCat(then.ShortDebugString(), " became ", now.ShortDebugString()));
      }
    }
  }

  void CheckCommitted(const RunWorld::Attempt& attempt) {
    cluster_->After(absl::ZeroDuration(), [=, this] {
      if (cluster_->ReadyNodes().empty()) return;
      BeginReading(attempt.run, [=, this](const absl::StatusOr<GetRunResponse>& read) {
        const Order& order = RootOf(attempt.run);
        if (order.deleted || order.retries > 1 || (!read.ok() && !absl::IsNotFound(read.status()))) return;
        const bool has_entry = read.ok() && std::pair(read->run().epoch(), read->run().entries_size()) >
                                                std::pair(attempt.epoch, static_cast<int>(attempt.entry));
        if (!has_entry) Fault("committed", attempt.actor, "has run without an entry");
      });
    });
  }

  void CheckIds() {
    std::map<std::string, std::set<std::string>> ids_of_step, steps_of_id;
    for (const RunWorld::Attempt& attempt : world_.attempts) {
      const std::string step = absl::StrCat(attempt.run, " ", attempt.epoch, " ", attempt.entry);
      ids_of_step[step].insert(attempt.id);
      steps_of_id[attempt.id].insert(step);
      const size_t allowed = RootOf(attempt.run).retries > 1 ? 2 : 1;
      // A child that starts after a restore has another name each time, and so does a run that starts again.
      if (ids_of_step[step].size() > allowed && !RootOf(attempt.run).deleted) Fault("ids", step, "has too many IDs");
      if (steps_of_id[attempt.id].size() > 1) Fault("ids", step, "shares its ID with another call");
    }
  }

  void CheckSignals(const RunView& run) {
    const Order& order = orders_[run.actor()];
    if (order.deleted) return;
    // Where each signal is: the entry of its wait, before all entries, or after all.
    std::multimap<std::string, int> places;
    for (const auto word : absl::StrSplit(run.input_json(), absl::ByAnyChar("\" "), absl::SkipEmpty())) {
      if (word[0] == '=') places.emplace(word.substr(1), -1);
    }
    for (int i = 0; i < run.entries_size(); ++i) {
      if (run.entries(i).kind() == RunView::Entry::SIGNAL) places.emplace(run.entries(i).result_json(), i);
    }
    for (const RunView::Signal& signal : run.unread_signals()) places.emplace(signal.value_json(), run.entries_size());
    for (const auto& [value, acknowledged_ms] : order.signals) {
      if (places.count(value) != 1) {
        Fault("signals", run.actor(), absl::StrCat("has the signal ", value, " ", places.count(value), " times"));
        continue;
      }
      for (int i = 0; i < places.find(value)->second; ++i) {
        if (!run.entries(i).timed_out() || run.entries(i).until_ms() <= acknowledged_ms) continue;
        Fault("signals", run.actor(), absl::StrCat("has timed out in entry ", i, " despite the signal ", value));
      }
    }
  }

  void CheckWithdrawals(const RunView& run) {
    for (int i = 0; i < run.entries_size(); ++i) {
      const RunView::Entry& entry = run.entries(i);
      if (entry.kind() != RunView::Entry::CALL) continue;
      const bool is_cancelled = entry.error().code() == static_cast<int>(absl::StatusCode::kCancelled);
      if (entry.compensates() && (entry.withdrawn() || is_cancelled)) Fault("withdrawals", run.actor(), "has no undo");
      if (entry.withdrawn() && !RootOf(run.actor()).withdrawn) Fault("withdrawals", run.actor(), "was only cancelled");
      // The attempts before a rewind or a restore were those of another history.
      if (!entry.has_error() || entry.error().may_have_run() || RootOf(run.actor()).retries > 1) continue;
      const auto has_run = [&](const RunWorld::Attempt& each) {
        return each.run == run.actor() && each.epoch == run.epoch() && std::cmp_equal(each.entry, i) && !each.throttled;
      };
      if (epoch_ == kOpening && std::ranges::any_of(world_.attempts, has_run)) {
        Fault("withdrawals", run.actor(), absl::StrCat("denies that entry ", i, " has run"));
      }
    }
  }

  void Count(const RunView& run, std::map<std::string, int>& coverage) {
    ++coverage[RunView::Status_Name(run.status())];
    coverage["restarted"] += run.epoch() > 0;
    coverage["retried"] += orders_[run.actor()].retries > 0 && run.status() == RunView::COMPLETED;
    for (const RunView::Entry& entry : run.entries()) {
      coverage["children"] += entry.kind() == RunView::Entry::CHILD;
      coverage["timeouts"] += entry.timed_out();
      coverage["replaced waits"] += entry.replaced();
      coverage["withdrawn in time"] += entry.withdrawn() && entry.has_error() && !entry.error().may_have_run();
      coverage["withdrawn late"] += entry.withdrawn() && (!entry.has_error() || entry.error().may_have_run());
    }
  }

  const uint64_t seed_;
  Random random_;
  absl::Time epoch_ = kOpening;  // the wall time at which the present cluster's simulation began
  RunWorld world_;
  std::vector<std::string> names_;
  std::map<std::string, Order> orders_;
  int last_signal_ = 0;
  std::vector<std::string> faults_;
  std::map<std::string, std::shared_ptr<RunWorker>> workers_;  // by node
  std::unique_ptr<ActorCluster> cluster_;
};

TEST(RandomRunsTest, RunsKeepTheirPromisesThroughFaults) {
  constexpr uint64_t kDefaultSeeds = 12;
  const std::vector<uint64_t> seeds = SeedsToRun(kDefaultSeeds);
  std::map<std::string, int> coverage;
  for (const uint64_t seed : seeds) EXPECT_EQ(RunTrial(seed).Perform(coverage), "") << ReplayCommand(seed);
  std::cout << seeds.size() << " seeds: " << absl::StrJoin(coverage, ", ", absl::PairFormatter(" ")) << "\n";
  if (seeds.size() < kDefaultSeeds) return;
  for (const char* each : {"COMPLETED", "FAILED", "CANCELLED", "restarted", "retried", "children", "timeouts",
                           "replaced waits", "withdrawn in time", "withdrawn late", "restores"}) {
    EXPECT_GT(coverage[each], 0) << each;
  }
}

}  // namespace
}  // namespace troupe::sim
