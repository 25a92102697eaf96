#include "apps/cli/backup/restore_splits.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

// The policy splits no shard of this size, so smaller restores need not ask.
constexpr uint64_t kMaxUnsplitRestoreBytes = 256 << 20;

absl::Status AwaitOrderedSplits(CommandCall call, Patience& patience) {
  uint32_t shards = 0;
  return patience.Try([&] {
    const absl::StatusOr<cluster::v1::Placement> placement = call.placement.GetPlacement(patience.left());
    if (!placement.ok()) return placement.status();
    if (!placement->auto_split() || placement->paused() || !placement->has_split()) return absl::OkStatus();
    // Splits that are only planned wait for the restore.
    if (placement->split().state() == cluster::v1::ShardSplit::PLANNED) return absl::OkStatus();
    if (shards == 0) call.print.Note(absl::StrCat("splitting into ", placement->wanted_shards(), " shards first"));
    if (placement->shards() > shards) {
      shards = placement->shards();
      patience.Renew();
    }
    return absl::UnavailableError(placement->split().description());
  });
}

}  // namespace

void SplitBeforeRestore(CommandCall call, uint64_t bytes, Patience& patience) {
  if (bytes <= kMaxUnsplitRestoreBytes) return;
  cluster::v1::ConfigurePlacementRequest request;
  request.set_expected_bytes(bytes);
  absl::Status status = patience.Try([&] { return call.placement.ConfigurePlacement(request, patience.left()); });
  if (status.ok()) status = AwaitOrderedSplits(call, patience);
  if (status.ok() || patience.stopped()) return;
  call.print.Note("note: restoring without waiting for more shards: " + Harmless(std::string(status.message())));
}

}  // namespace troupe
