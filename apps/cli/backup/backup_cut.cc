#include "apps/cli/backup/backup_cut.h"

#include <algorithm>
#include <cstddef>
#include <random>

#include "apps/cli/backup/backup_parallel.h"

namespace troupe {
namespace {

constexpr absl::Duration kDeliveryPause = absl::Seconds(10);
// A shard without a leader must not keep all others paused for long.
constexpr absl::Duration kMaxPausedCall = absl::Seconds(4);

}  // namespace

absl::StatusOr<std::vector<BackupApi::HeldShard>> OpenActorCut(BackupApi& api, uint32_t shards,
                                                               absl::Duration timeout) {
  timeout = std::min(timeout, kMaxPausedCall);
  std::random_device random;
  const uint64_t token = std::uniform_int_distribution<uint64_t>(1)(random);
  std::vector<BackupApi::HeldShard> cut(shards);
  absl::Status status = api.PauseDelivery(token, kDeliveryPause, timeout);
  if (status.ok()) {
    status = CallInParallel(shards, [&](size_t shard) {
      const auto held = api.HoldShard(static_cast<uint32_t>(shard), timeout);
      if (held.ok()) cut[shard] = *held;
      return held.status();
    });
  }
  // Even a pause that failed may have reached some shards.
  status.Update(api.ResumeDelivery(token, timeout));
  // A node died with one of these calls. None of them writes anything, so that is no reason to stop.
  if (absl::IsUnknown(status)) return absl::AbortedError(status.message());
  if (!status.ok()) return status;
  return cut;
}

}  // namespace troupe
