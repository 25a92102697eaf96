#include "tests/progress/progress_trial.h"

#include <glog/logging.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/store/fan_in.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

using absl::FormatDuration;
using absl::Milliseconds;
using absl::Seconds;

class ProgressTrial {
 public:
  ProgressTrial(uint64_t seed, const Environment& environment, const Workload& workload)
      : env_(environment), workload_(workload), cluster_(seed) {
    cluster_.shards = static_cast<ShardId>(env_.shards);
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
    // FairTime counts round trips and syncs, and has no term for the throughput of a link.
    cluster_.network().model().burst_gap_micros = 2;
    cluster_.max_log_bytes = env_.small_limits ? 16 << 10 : 64 << 20;
    if (env_.small_limits) cluster_.budget = {.uncommitted_bytes = 64 << 10, .listings = 2, .scans = 2};
    for (int i = 0; i <= env_.callers; ++i) callers_.emplace_back(cluster_, executor_, env_, i);
  }
  // Calls in flight end while their callers exist.
  ~ProgressTrial() {
    for (const char* node : kNodes) cluster_.Kill(node);
  }

  absl::Status Run() {
    for (const auto phase : {&ProgressTrial::Boot, &ProgressTrial::Disturb, &ProgressTrial::RunCalm,
                             &ProgressTrial::RunAlone, &ProgressTrial::AwaitQuiescence}) {
      if (violation_.ok()) (this->*phase)();
    }
    return violation_;
  }

 private:
  enum class Phase { kDisturbed, kSettling, kCalm, kStopping };
  static constexpr const char* kNodes[] = {"n1", "n2", "n3", "n4"};
  static constexpr uint32_t kCallersMachine = 9;

  void Boot() {
    for (int i = 0; i < 3; ++i) cluster_.Start(kNodes[i]);
    AwaitBalance(3);
    cluster_.SetRoundTrip(Milliseconds(env_.round_trip_ms));
    cluster_.SetDistance("n3", Milliseconds(env_.distance_ms));
    for (const char* node : kNodes) cluster_.sync_times[node] = Milliseconds(env_.sync_ms);
    cluster_.sync_times["n2"] += Milliseconds(env_.slow_sync_ms);
  }

  // All callers begin at once, so that the fault meets full queues.
  void Disturb() {
    for (int i = 0; i < env_.callers; ++i) Spawn(Repeat(callers_[i], workload_.each));
    if (workload_.rival.run != nullptr) Spawn(Repeat(callers_.back(), workload_.rival));
    if (env_.adds_node) cluster_.Start("n4");
    cluster_.RequestShards(env_.shards + env_.splits);
    Random random = simulator().StreamFor("faults");
    simulator().RunFor(env_.Step() * random.Below(600) / 100);
    const std::string victim = kNodes[random.Below(3)];
    const Duration length = Milliseconds(random.Below(3000));
    const uint64_t fault = random.Below(3);
    if (fault == 0) cluster_.Kill(victim);
    if (fault == 1) cluster_.Isolate(victim);
    if (fault == 2) cluster_.Freeze(victim, length);
    simulator().RunFor(length);
    cluster_.Heal();
    cluster_.Start(victim);
    simulator().RunFor(Seconds(5));
    Await("the splits do not finish under load", absl::Minutes(2),
          [this] { return router().map().size() >= env_.shards + env_.splits; });
    AwaitBalance(env_.adds_node ? 4 : 3);
  }

  void RunCalm() {
    // Only operations that begin in this phase are checked, so an earlier one of the rival could starve unnoticed.
    phase_ = Phase::kSettling;
    Await("the rival does not finish", 2 * (FairTime() + env_.Timeout()), [this] { return !rival_is_busy_; });
    const uint64_t entries_before = CountEntries();
    const Instant began = Now();
    const int least = env_.callers + 30, most = least + 500;
    phase_ = Phase::kCalm;
    calm_.clear();
    // Fast callers go on while others may be starving.
    Await("the callers complete too little", Seconds(10) + most * env_.Step() * workload_.each.steps,
          [&] { return completed_ >= most || (completed_ >= least && std::cmp_equal(served_.size(), running_)); });
    time_per_operation_ = (Now() - began) / std::max(completed_, 1);
    phase_ = Phase::kStopping;
    Await("accepted work does not end", 2 * (FairTime() + env_.Timeout()), [this] { return running_ == 0; });
    const uint64_t entries = CountEntries() - entries_before - cluster_.shard_map().size();
    if (violation_.ok() && entries > 2 * needed_entries_)
      Fail(absl::StrCat("the logs grew by ", entries, " entries, where ", needed_entries_, " would do"));
  }

  void RunAlone() {
    if (env_.callers == 1) return;
    constexpr int kOperations = 12;
    const Instant began = Now();
    for (int i = 0; i < kOperations; ++i) {
      Caller& caller = callers_[i % env_.callers];
      Spawn(workload_.each.run(caller));
      Await("a single caller does not finish", 2 * env_.Timeout(), [this] { return running_ == 0; });
    }
    const Duration alone = (Now() - began) / kOperations;
    if (time_per_operation_ > 2 * alone) {
      Fail(absl::StrCat("an operation completes every ", FormatDuration(time_per_operation_),
                        ", and for one caller every ", FormatDuration(alone)));
    }
  }

  void AwaitQuiescence() {
    if (const std::string wrong = cluster_.FinishSplits(); !wrong.empty()) return Fail(wrong);
    // The map group never becomes quiescent. A view that a fault has orphaned lasts a minute.
    constexpr uint64_t kBytesOfMapGroup = 8000;
    Await("the cluster does not become quiescent", Seconds(70), [this] {
      const uint64_t before = cluster_.network().bytes_sent(Lane::kRaft);
      simulator().RunFor(Seconds(1));
      return cluster_.network().bytes_sent(Lane::kRaft) - before < kBytesOfMapGroup;
    });
    for (const std::optional<ShardState>& state : Get(router().States(Seconds(5)))) {
      if (!state.has_value() || state->intents + state->lock_waiters > 0) Fail("locks or waiters are left");
    }
  }

  Task<absl::Status> Repeat(Caller& caller, const Activity& activity) {
    const bool is_rival = &activity == &workload_.rival;
    const int all_shards = env_.shards + env_.splits;
    const int shards = is_rival ? all_shards : std::min(env_.width, all_shards);
    while (phase_ != Phase::kStopping) {
      if (phase_ == Phase::kSettling) (co_await PauseUntilCalm(absl::Hours(1))).IgnoreError();
      const Instant began = Now();
      const bool calm = phase_ == Phase::kCalm;
      if (is_rival) rival_is_busy_ = true;
      const absl::Status status = co_await activity.run(caller);
      if (is_rival) rival_is_busy_ = false;
      const std::vector<absl::Status> errors = caller.TakeErrors();
      if (calm) {
        served_.insert(&caller);
        CheckOperation(status, errors, Now() - began, is_rival);
      }
      if (phase_ == Phase::kSettling) continue;
      if (phase_ == Phase::kDisturbed) {
        // This phase is long, and so its load is light.
        const Duration pause = Milliseconds(is_rival ? 3000 : 300 * env_.callers + env_.width);
        (co_await PauseUntilCalm(pause)).IgnoreError();
        continue;
      }
      needed_entries_ += (1 + errors.size()) * (activity.entries + activity.entries_per_shard * shards);
      if (!is_rival) ++completed_;
      if (is_rival) co_await caller.Sleep(std::min(4 * (Now() - began), env_.Timeout()));
    }
    co_return absl::OkStatus();
  }

  Future<void> PauseUntilCalm(Duration limit) {
    auto [future, reply] = MakeFuture<void>(executor_, Now() + limit);
    calm_.push_back(std::move(reply));
    return std::move(future);
  }

  // An operation's own steps and the rival's, those of the operations before it, and one more turn for a yield.
  Duration FairTime() const {
    const int turns = (workload_.takes_turns ? env_.callers : 1) + 1;
    return env_.Step() * (turns * workload_.each.steps + workload_.rival.steps);
  }

  void CheckOperation(const absl::Status& status, const std::vector<absl::Status>& errors, Duration took,
                      bool is_rival) {
    const char* const who = is_rival ? "the rival" : "a caller";
    // An atomic read may queue for each of its first two passes, and a snapshot may wait a second for its turn.
    const Duration fair = is_rival ? 2 * FairTime() + Milliseconds(1100) : FairTime() + Milliseconds(100);
    const bool overloaded = workload_.takes_turns && fair > env_.Timeout() * 2 / 3;
    if (!status.ok()) Fail(absl::StrCat(who, " failed: ", status.ToString()));
    for (const absl::Status& error : errors) {
      const bool definite = absl::IsResourceExhausted(error) || absl::IsUnavailable(error);
      if (!overloaded || !definite) Fail(absl::StrCat(who, " got ", error.ToString()));
    }
    if (errors.empty() && took > fair)
      Fail(absl::StrCat(who, " took ", FormatDuration(took), ", where a fair queue needs ", FormatDuration(fair)));
  }

  void AwaitBalance(int nodes) {
    Await("the cluster does not recover and balance itself", absl::Minutes(2), [&] {
      simulator().RunFor(Milliseconds(500));
      if (!std::all_of(kNodes, kNodes + nodes, [this](const char* node) { return cluster_.ready(node); })) return false;
      auto [future, reply] = MakeFuture<cluster::v1::Placement>();
      cluster_.node("n1")->placement_service().GetPlacement({}, Seconds(5), std::move(reply));
      const cluster::v1::Placement placement = Get(std::move(future));
      return placement.balanced() && placement.nodes_size() == nodes && cluster_.NodesMayFail("n1") == 1;
    });
  }

  // This adds one to each log.
  uint64_t CountEntries() {
    std::vector<Future<uint64_t>> marks;
    marks.reserve(cluster_.shard_map().size());
    for (const ShardId shard : cluster_.shard_map().shards()) marks.push_back(router().Mark(shard, Seconds(5)));
    uint64_t entries = 0;
    for (const absl::StatusOr<uint64_t>& index : Get(AllOf(std::move(marks)))) {
      violation_.Update(index.status());
      entries += index.value_or(0);
    }
    return entries;
  }

  void Spawn(Task<absl::Status> task) {
    ++running_;
    runner_.Start(std::move(task), Now() + absl::Hours(10)).Then([this](const absl::Status& status) {
      violation_.Update(status);
      --running_;
    });
  }

  // An error gives an empty result.
  template <typename R>
  R Get(Future<R> future) {
    std::optional<R> result;
    std::move(future).Then([&](absl::StatusOr<R> outcome) { result = std::move(outcome).value_or(R()); });
    CHECK(simulator().RunUntil([&] { return result.has_value(); }, absl::Minutes(1)));
    return *std::move(result);
  }

  template <typename Condition>
  void Await(const char* otherwise, Duration limit, Condition condition) {
    if (!simulator().RunUntil([&] { return !violation_.ok() || condition(); }, limit)) Fail(otherwise);
  }

  void Fail(const std::string& what) { violation_.Update(absl::InternalError(what)); }
  Simulator& simulator() { return cluster_.simulator(); }
  Instant Now() { return simulator().Now(); }
  Router& router() { return cluster_.node("n1")->kv().router(); }

  const Environment& env_;
  const Workload& workload_;
  absl::Status violation_;
  Phase phase_ = Phase::kDisturbed;
  int running_ = 0;
  bool rival_is_busy_ = false;
  // These are about the calm phase.
  int completed_ = 0;
  uint64_t needed_entries_ = 0;
  Duration time_per_operation_;
  std::set<const Caller*> served_;

  SimCluster cluster_;
  DeterministicExecutor executor_{cluster_.simulator(), kCallersMachine};
  std::deque<Caller> callers_;  // the last is the rival
  ActorSystem system_{executor_};
  const TaskRunner runner_{system_, /*capacity=*/1024};
  std::vector<Reply<void>> calm_;  // dropping these wakes the callers
};

}  // namespace

absl::Status CheckProgress(uint64_t seed, const Environment& environment, const Workload& workload) {
  return ProgressTrial(seed, environment, workload).Run();
}

}  // namespace troupe::sim
