#include "kvstore/txn/snapshot_taker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/service/snapshot_keeper.h"
#include "kvstore/store/fan_in.h"

namespace troupe::txn {
namespace {

// If the coordinator dies, transactions across shards wait for the first, and all writes for the second. Both double
// after each lapse, so that a slow disk can keep up.
constexpr Duration kDrainLapse = absl::Milliseconds(500);
constexpr Duration kHoldLapse = absl::Milliseconds(200);
// Each also gets time for these round trips. A drain waits twice for a whole transaction or atomic read.
constexpr int kDrainRoundTrips = 20;
constexpr int kHoldRoundTrips = 2;
constexpr int kMaxLapseScale = 8;
constexpr uint64_t kMinPauseMs = 50;
// Being told to wait costs one shard a message, whereas other failures may have drained all shards.
constexpr uint64_t kMinPauseForTurnMs = 5;
constexpr Duration kUseCheckPeriod = absl::Milliseconds(100);

void NoteFailedTry(const absl::Status& status, absl::Status& failure) {
  // The wait for a turn says less than why an earlier turn failed.
  if (failure.ok() || !absl::IsResourceExhausted(status)) failure = status;
}

absl::Status NoSnapshotError(const absl::Status& failure) {
  return absl::UnavailableError(absl::StrCat("no read snapshot could be taken in time (", failure.message(),
                                             "); it needs all shards, and a cluster takes one at a time; try again"));
}

}  // namespace

Task<ClusterSnapshot> SnapshotTaker::Take(Instant deadline) {
  absl::Status failure;
  while (true) {
    absl::StatusOr<ClusterSnapshot> snapshot = co_await TryAndAdapt();
    if (snapshot.ok()) co_return std::move(snapshot);
    NoteFailedTry(snapshot.status(), failure);
    const Instant retry = NextTry(snapshot.status());
    if (retry >= deadline) co_return NoSnapshotError(failure);
    co_await SleepUntil(router_.executor(), retry);
  }
}

Task<absl::Status> SnapshotTaker::Share(Instant deadline, Reply<SharedSnapshot> reply) {
  std::shared_ptr<std::deque<Waiter>> waiters = waiters_.lock();
  const bool is_first = waiters == nullptr;
  if (is_first) waiters_ = waiters = std::make_shared<std::deque<Waiter>>();
  if (waiters->size() < kMaxWaiters) {
    waiters->push_back({deadline, std::move(reply), absl::OkStatus()});
  } else {
    reply(absl::ResourceExhaustedError("too many scans wait for a read snapshot on this node; try again in a moment"));
  }
  while (is_first && !waiters->empty()) {
    // A call that arrives during the try may follow a write that the snapshot lacks, so it waits for the next one.
    const size_t in_time = waiters->size();
    const absl::StatusOr<ClusterSnapshot> snapshot = co_await TryAndAdapt();
    if (snapshot.ok()) {
      const SharedSnapshot shared = std::make_shared<ClusterSnapshot>(*snapshot);
      DropWhenUnused(shared, *snapshot);
      for (size_t i = 0; i < in_time; ++i) {
        waiters->front().reply(shared);
        waiters->pop_front();
      }
      continue;
    }
    const Instant retry = NextTry(snapshot.status());
    for (Waiter& waiter : *waiters) {
      NoteFailedTry(snapshot.status(), waiter.failure);
      if (retry >= waiter.deadline) waiter.reply(NoSnapshotError(waiter.failure));
    }
    std::erase_if(*waiters, [](const Waiter& waiter) { return !waiter.reply.awaited(); });
    if (!waiters->empty()) co_await SleepUntil(router_.executor(), retry);
  }
  co_return absl::OkStatus();
}

Task<ClusterSnapshot> SnapshotTaker::TryAndAdapt() {
  absl::StatusOr<ClusterSnapshot> snapshot = co_await TryOnce(scale_);
  if (snapshot.ok()) {
    ++taken_;
    scale_ = std::max(scale_ / 2, 1);
  } else if (absl::IsAborted(snapshot.status()) || absl::IsDeadlineExceeded(snapshot.status())) {
    scale_ = std::min(2 * scale_, kMaxLapseScale);
  }
  co_return std::move(snapshot);
}

Duration SnapshotTaker::LongestRoundTrip() const {
  Duration longest;
  for (const auto& each : cluster_.RoundTrips()) longest = std::max(longest, each.second);
  return longest;
}

Instant SnapshotTaker::NextTry(const absl::Status& failure) {
  // Turns go to whoever asks first. With distant nodes, the one that grants them would get nearly all by asking often.
  const bool asks_often =
      absl::IsResourceExhausted(failure) && LongestRoundTrip() < absl::Milliseconds(kMinPauseForTurnMs);
  const uint64_t pause_ms = asks_often ? kMinPauseForTurnMs : kMinPauseMs;
  return router_.executor().Now() + absl::Milliseconds(pause_ms + random_.Below(pause_ms));
}

// A deleter cannot do this, because a scan's transport may release the last reference after the router has gone.
void SnapshotTaker::DropWhenUnused(const std::weak_ptr<const ClusterSnapshot>& users, const ClusterSnapshot& snapshot) {
  if (users.expired()) return DropSnapshot(router_, snapshot);
  Executor& executor = router_.executor();
  (void)executor.RunAt(executor.Now() + kUseCheckPeriod, [this, users, snapshot] { DropWhenUnused(users, snapshot); });
}

Task<ClusterSnapshot> SnapshotTaker::TryOnce(int scale) {
  using Kind = BarrierStep::Kind;
  const ShardMap map = router_.map();
  const auto shards = static_cast<size_t>(map.size());
  // The other shards would be drained in vain.
  for (const ShardId shard : map.shards()) {
    if (!router_.routes().MissingForQuorum(shard).empty())
      co_return absl::UnavailableError(router_.routes().Describe(shard));
  }
  const Duration round_trip = LongestRoundTrip();
  const Duration drain_lapse = scale * kDrainLapse + kDrainRoundTrips * round_trip;
  const Duration hold_lapse = scale * kHoldLapse + kHoldRoundTrips * round_trip;
  ClusterSnapshot snapshot{.token = random_.Next() | 1, .shards = std::vector<ScanResult>(shards)};
  absl::Status status = co_await Step(Kind::kDrain, 0, 1, snapshot, drain_lapse);
  if (absl::IsResourceExhausted(status)) co_return status;
  if (status.ok()) status = co_await Step(Kind::kDrain, 1, shards, snapshot, drain_lapse);
  if (status.ok()) status = co_await Step(Kind::kHold, 0, shards, snapshot, hold_lapse);
  if (status.ok()) status = co_await Step(Kind::kResume, 0, shards, snapshot, drain_lapse);
  if (status.ok()) co_return std::move(snapshot);
  DropSnapshot(router_, snapshot);
  // A shard that has too many views is busy, which is not the same as waiting for a turn.
  co_return absl::IsResourceExhausted(status) ? absl::UnavailableError(status.message()) : status;
}

Task<absl::Status> SnapshotTaker::Step(BarrierStep::Kind kind, size_t first, size_t end, ClusterSnapshot& snapshot,
                                       Duration timeout) {
  std::vector<Future<ScanResult>> sent;
  sent.reserve(end - first);
  for (size_t i = first; i < end; ++i) {
    sent.push_back(
        router_.Barrier(snapshot.ShardAt(i, router_.map()), {kind, snapshot.token}, snapshot.shards[i].view, timeout));
  }
  const auto answers = co_await AllOf(std::move(sent));
  if (!answers.ok()) co_return answers.status();
  absl::Status status;
  for (size_t i = first; i < end; ++i) {
    const absl::StatusOr<ScanResult>& answer = (*answers)[i - first];
    status.Update(answer.status());
    if (answer.ok() && kind == BarrierStep::Kind::kHold) snapshot.shards[i] = *answer;
  }
  co_return status;
}

}  // namespace troupe::txn
