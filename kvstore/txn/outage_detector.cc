#include "kvstore/txn/outage_detector.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kvstore/keyspace/split_error.h"

namespace troupe::txn {
namespace {

constexpr Duration kProbePeriod = absl::Milliseconds(200);
// Followers give up on a leader after as long.
constexpr Duration kProbeTimeout = absl::Seconds(1);

}  // namespace

void OutageDetector::Watch() {
  {
    MutexLock lock(mutex_);
    if (std::exchange(probing_, true)) return;
  }
  (void)runner_.Start(ProbeWhileAttemptsRun(), router_.executor().Now() + absl::Hours(24));
}

bool OutageDetector::StopIfIdle() {
  MutexLock lock(mutex_);
  probing_ = !attempts_.empty();
  return !probing_;
}

Task<absl::Status> OutageDetector::ProbeWhileAttemptsRun() {
  do {
    co_await SleepUntil(router_.executor(), router_.executor().Now() + kProbePeriod);
    std::map<ShardId, Future<ShardState>> probes;
    for (const ShardId shard : attempts_.ShardsOfSlowAttempts())
      probes.emplace(shard, router_.State(shard, kProbeTimeout));
    for (auto& probe : probes) {
      const absl::StatusOr<ShardState> state = co_await std::move(probe.second);
      if (!Record(probe.first, state.status())) continue;
      attempts_.YieldIf([shard = probe.first](const AttemptTable::Locking& each) {
        return each.yields_in_outage && std::ranges::binary_search(each.shards, shard);
      });
    }
  } while (!StopIfIdle());
  co_return absl::OkStatus();
}

bool OutageDetector::Record(ShardId shard, const absl::Status& probe) {
  MutexLock lock(mutex_);
  silent_.erase(shard);
  return !probe.ok() && !absl::IsResourceExhausted(probe) && !IsSplit(probe) && silent_.insert(shard).second;
}

std::optional<ShardId> OutageDetector::FindSilent(const std::vector<ShardSteps>& parts) const {
  MutexLock lock(mutex_);
  for (const ShardSteps& part : parts) {
    if (silent_.contains(part.shard)) return part.shard;
  }
  return std::nullopt;
}

Task<absl::Status> OutageDetector::AwaitLeader(ShardId shard, Instant deadline) {
  const absl::StatusOr<ShardState> state = co_await router_.State(shard, deadline - router_.executor().Now());
  co_return Record(shard, state.status()) ? state.status() : absl::OkStatus();
}

}  // namespace troupe::txn
