#include "apps/cli/backup/restore_splits.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

// The policy splits no shard of this size, so smaller restores need not ask.
constexpr uint64_t kMaxUnsplitRestoreBytes = 256 << 20;

// Each request orders at most one split, so that none begins after a node has failed.
absl::Status RunPlannedSplits(CommandCall call, uint64_t bytes, uint32_t source_shards, Patience& patience) {
  cluster::v1::ConfigurePlacementRequest request;
  request.set_expected_bytes(bytes);
  request.set_expected_max_shards(source_shards);
  uint32_t shards = 0;
  bool finished = false;
  const auto advance = [&]() -> absl::Status {
    if (absl::Status asked = call.placement.ConfigurePlacement(request, patience.left()); !asked.ok()) return asked;
    const absl::StatusOr<cluster::v1::Placement> placement = call.placement.GetPlacement(patience.left());
    if (!placement.ok()) return placement.status();
    finished = !placement->auto_split() || placement->paused() || !placement->has_split();
    if (finished) return absl::OkStatus();
    if (placement->shards() <= shards) return absl::UnavailableError(placement->split().description());
    if (shards == 0) call.print.Note(absl::StrCat("splitting into ", placement->wanted_shards(), " shards first"));
    shards = placement->shards();
    return absl::OkStatus();
  };
  absl::Status status;
  while (status.ok() && !finished && !patience.stopped()) status = patience.Try(advance);
  return status;
}

}  // namespace

void SplitBeforeRestore(CommandCall call, uint64_t bytes, uint32_t source_shards, Patience& patience) {
  if (bytes <= kMaxUnsplitRestoreBytes) return;
  const absl::Status status = RunPlannedSplits(call, bytes, source_shards, patience);
  if (status.ok() || patience.stopped()) return;
  call.print.Note("note: restoring without waiting for more shards: " + Harmless(std::string(status.message())));
}

}  // namespace troupe
