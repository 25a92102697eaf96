#include "kvstore/storage/layout_conversion.h"

#include <memory>
#include <string>
#include <utility>

namespace troupe {

absl::StatusOr<StateChange> ReadConversionStep(StateStore& states, StateId state, size_t max_bytes) {
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
  if (!view.ok()) return view.status();
  const std::string from = kBucketPlaces + (**view).layout().boundary();
  absl::StatusOr<StateView::Piece> piece = (**view).Read(from, max_bytes);
  if (!piece.ok()) return piece.status();
  const bool more = piece->next.starts_with(kBucketPlaces);
  StateChange step{.layout = more ? RowLayout(piece->next.substr(1)) : RowLayout::Ordered()};
  for (KeyRecord& row : piece->records) {
    if (row.kind != SystemKind::kNone) break;
    step.writes.push_back({std::move(row.key), std::move(row.record.value), row.record.version, row.record.expires});
  }
  if (!step.writes.empty() || (**view).layout() != RowLayout())
    step.replaces = {from, more ? piece->next : SystemPlace()};
  return step;
}

std::vector<ShardId> UnconvertedShards(const LogStore& logs, StateStore& states) {
  std::vector<ShardId> shards;
  for (const auto& [shard, copy] : logs.Copies()) {
    if (!states.IsOrdered(copy.state)) shards.push_back(shard);
  }
  return shards;
}

}  // namespace troupe
