#include "kvstore/store/layout_converter.h"

#include <glog/logging.h>

#include <vector>

#include "kvstore/replica/replica.h"
#include "kvstore/storage/layout_conversion.h"

namespace troupe {
namespace {

constexpr Duration kPauseBetweenSteps = absl::Milliseconds(10);
constexpr Duration kPauseBetweenPasses = absl::Seconds(1);
constexpr Duration kStepTimeout = absl::Seconds(30);

}  // namespace

void LayoutConverter::Handle(ConvertNext, Context& context) {
  // Moved rows take space twice until they are compacted.
  if (beats_->own_disk().room != DiskRoom::kEnough) {
    queue_.clear();
  } else if (queue_.empty()) {
    const std::vector<ShardId> shards = UnconvertedShards(disk_.logs, disk_.states);
    queue_.assign(shards.begin(), shards.end());
  }
  if (queue_.empty()) return (void)context.After(kPauseBetweenPasses, ConvertNext{});
  const absl::StatusOr<Address<Replica>> replica = context.system().Lookup<Replica>(ReplicaName(queue_.front(), node_));
  if (!replica.ok()) return OnStep(replica.status(), context);
  context.Then(
      replica->Ask(ConvertLayout{}, kStepTimeout),
      [this, context](const absl::StatusOr<ConversionProgress>& progress) mutable { OnStep(progress, context); });
}

void LayoutConverter::OnStep(const absl::StatusOr<ConversionProgress>& progress, Context& context) {
  const size_t moved = progress.ok() ? progress->keys : 0;
  keys_ += moved;
  // A replica that cannot take a step now is tried again in the next pass. It reports damage by itself.
  if (!progress.ok() || progress->complete) {
    // The map holds none of the user's data.
    LOG_IF(INFO, progress.ok() && keys_ > 0 && queue_.front() != kMapShard)
        << "converted " << ShardName(queue_.front()) << " to the ordered row layout; " << queue_.size() - 1
        << " replicas follow";
    queue_.pop_front();
    keys_ = 0;
  }
  const Duration pause = moved > 0 ? kPauseBetweenSteps : absl::ZeroDuration();
  context.After(queue_.empty() ? kPauseBetweenPasses : pause, ConvertNext{});
}

}  // namespace troupe
