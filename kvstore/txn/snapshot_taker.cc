#include "kvstore/txn/snapshot_taker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/service/snapshot_keeper.h"
#include "kvstore/store/fan_in.h"

namespace troupe::txn {
namespace {

// The barrier has lapsed by then.
constexpr Duration kStepTimeout = absl::Milliseconds(600);
constexpr uint64_t kMinPauseMs = 50;

}  // namespace

Task<ClusterSnapshot> SnapshotTaker::Take(Instant deadline) {
  using Kind = BarrierStep::Kind;
  Executor& executor = router_.executor();
  const auto shards = static_cast<size_t>(router_.map().size());
  absl::Status failure;
  while (true) {
    ClusterSnapshot snapshot{.token = random_.Next() | 1, .shards = std::vector<ScanResult>(shards)};
    absl::Status status = co_await Step(Kind::kDrain, 0, 1, snapshot, deadline);
    const bool admitted = !absl::IsResourceExhausted(status);
    if (status.ok()) status = co_await Step(Kind::kDrain, 1, shards, snapshot, deadline);
    if (status.ok()) status = co_await Step(Kind::kHold, 0, shards, snapshot, deadline);
    if (status.ok()) status = co_await Step(Kind::kResume, 0, shards, snapshot, deadline);
    if (status.ok()) {
      ++taken_;
      co_return std::move(snapshot);
    }
    if (admitted) DropSnapshot(router_, snapshot);
    // The wait for a turn says less than why an earlier turn failed.
    if (admitted || failure.ok()) failure = status;
    const Instant retry = executor.Now() + absl::Milliseconds(kMinPauseMs + random_.Below(kMinPauseMs));
    if (retry >= deadline) break;
    co_await SleepUntil(executor, retry);
  }
  co_return absl::UnavailableError(
      absl::StrCat("no snapshot could be taken in time (", failure.message(),
                   "); it needs all shards, and a cluster takes one per second; try again"));
}

Task<absl::Status> SnapshotTaker::Step(BarrierStep::Kind kind, size_t first, size_t end, ClusterSnapshot& snapshot,
                                       Instant deadline) {
  const Duration timeout = std::min(kStepTimeout, deadline - router_.executor().Now());
  std::vector<Future<ScanResult>> sent;
  sent.reserve(end - first);
  for (size_t shard = first; shard < end; ++shard) {
    sent.push_back(
        router_.Barrier(static_cast<ShardId>(shard), {kind, snapshot.token}, snapshot.shards[shard].view, timeout));
  }
  const auto answers = co_await AllOf(std::move(sent));
  if (!answers.ok()) co_return answers.status();
  absl::Status status;
  for (size_t shard = first; shard < end; ++shard) {
    const absl::StatusOr<ScanResult>& answer = (*answers)[shard - first];
    status.Update(answer.status());
    if (answer.ok() && kind == BarrierStep::Kind::kHold) snapshot.shards[shard] = *answer;
  }
  co_return status;
}

}  // namespace troupe::txn
