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

}  // namespace

Task<ClusterSnapshot> SnapshotTaker::Take(Instant deadline) {
  Executor& executor = router_.executor();
  absl::Status failure;
  while (true) {
    absl::StatusOr<ClusterSnapshot> snapshot = co_await TryOnce(scale_);
    const absl::Status status = snapshot.status();
    if (status.ok()) {
      ++taken_;
      scale_ = std::max(scale_ / 2, 1);
      co_return std::move(snapshot);
    }
    if (absl::IsAborted(status) || absl::IsDeadlineExceeded(status)) scale_ = std::min(2 * scale_, kMaxLapseScale);
    // The wait for a turn says less than why an earlier turn failed.
    if (failure.ok() || !absl::IsResourceExhausted(status)) failure = status;
    const Instant retry = executor.Now() + absl::Milliseconds(kMinPauseMs + random_.Below(kMinPauseMs));
    if (retry >= deadline) break;
    co_await SleepUntil(executor, retry);
  }
  co_return absl::UnavailableError(
      absl::StrCat("no read snapshot could be taken in time (", failure.message(),
                   "); it needs all shards, and a cluster takes one per second; try again"));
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
  Duration round_trip;
  for (const auto& each : cluster_.RoundTrips()) round_trip = std::max(round_trip, each.second);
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
  co_return status;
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
