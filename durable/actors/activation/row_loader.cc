#include "durable/actors/activation/row_loader.h"

#include <algorithm>
#include <utility>

namespace troupe::durable {
namespace {

// A shard lets 1,024 reads wait, and other actors and clients share them.
constexpr size_t kMaxDataReads = 32;

}  // namespace

void RowLoader::Need(std::vector<uint64_t> rows) {
  for (const uint64_t row : needed_) {
    if (!std::ranges::binary_search(rows, row)) record_.Forget(record_.keys().Data(row));
  }
  needed_ = std::move(rows);
  requested_ = 0;
  loaded_ = 0;
  values_ = needed_.empty() ? nullptr : std::make_unique<pb::RowValues>();
}

bool RowLoader::Advance() {
  for (; loading(); ++loaded_) {
    for (; requested_ < std::min(needed_.size(), loaded_ + kMaxDataReads); ++requested_) {
      record_.FetchData(needed_[requested_]);
    }
    const ActorRecord::Row* const row = record_.FetchData(needed_[loaded_]);
    if (row == nullptr) return false;
    (*values_->mutable_values())[needed_[loaded_]] = row->value_or("");
  }
  return true;
}

void RowLoader::MoveInto(pb::TurnBatch& batch) {
  if (values_ != nullptr) batch.set_allocated_rows(values_.release());
}

}  // namespace troupe::durable
