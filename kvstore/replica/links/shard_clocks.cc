#include "kvstore/replica/links/shard_clocks.h"

#include <optional>
#include <utility>

#include "kvstore/replica/links/raft_frame.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

// In milliseconds, more than a power failure can lose. A directory has an older checkpoint, or none, if
// release 0.2 has written it last.
constexpr uint64_t kMaxCheckpointAge = 90'000;

}  // namespace

ShardClocks::ShardClocks(std::shared_ptr<ClusterClock> node_clock, const LogStore& logs)
    : node_clock_(std::move(node_clock)) {
  const std::optional<std::string> bytes = logs.SavedShardClocks();
  internal::v1::ShardClockCheckpoint checkpoint;
  if (bytes.has_value() && (bytes->empty() || !checkpoint.ParseFromString(*bytes))) return;
  if (!bytes.has_value() || logs.clock() > checkpoint.cluster_clock() + kMaxCheckpointAge) {
    for (const auto& [shard, replica] : logs.Copies()) saved_[shard] = ClockReading::OfLegacyDirectory(logs.clock());
    return;
  }
  for (const auto& row : checkpoint.rows()) saved_[static_cast<ShardId>(row.shard())] = DecodeReading(row.reading());
}

std::shared_ptr<ShardClock> ShardClocks::Of(ShardId shard, Instant now) {
  std::shared_ptr<ShardClock>& clock = clocks_[shard];
  if (clock == nullptr) clock = std::make_shared<ShardClock>(node_clock_, saved_[shard], node_clock_->Uptime(now));
  return clock;
}

std::string ShardClocks::Checkpoint(Instant now) const {
  internal::v1::ShardClockCheckpoint checkpoint;
  checkpoint.set_cluster_clock(node_clock_->Now(now));
  for (const auto& [shard, clock] : clocks_) {
    auto& row = *checkpoint.add_rows();
    row.set_shard(shard);
    EncodeReading(clock->Read(now), *row.mutable_reading());
  }
  return checkpoint.SerializeAsString();
}

}  // namespace troupe
