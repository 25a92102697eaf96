#include "durable/actors/turn_rows.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/rows/actor_rows.h"

namespace troupe::durable {
namespace {

// What a log entry needs for a row besides its key and value.
constexpr size_t kDataRowOverhead = 32;
// That of any value in a shard.
constexpr size_t kMaxDataRowBytes = 1 << 20;
// Bounds what is read for turns that are not next.
constexpr size_t kMaxRowsAhead = 256;

}  // namespace

const std::string& TurnRows::Get(uint64_t row) {
  pb::RowEffects& effects = *effects_.mutable_rows();
  if (const auto own = effects.written().find(row); own != effects.written().end()) return own->second;
  const auto& carried = batch_.rows().values();
  const auto found = carried.find(row);
  if (found == carried.end() && cache_ != nullptr) {
    if (const std::string* const cached = cache_->Find(row)) return *cached;
  }
  effects.add_read(row);
  if (found != carried.end()) return found->second;
  effects.set_lacking(true);
  static const std::string* const kEmpty = new std::string();
  return *kEmpty;
}

void TurnRows::Put(uint64_t row, std::string value) {
  (*effects_.mutable_rows()->mutable_written())[row] = std::move(value);
  if (cache_ != nullptr) cache_->Erase(row);
}

void TurnRows::CacheReads() {
  if (cache_ == nullptr || lacking()) return;
  for (const uint64_t row : effects_.rows().read()) {
    if (!effects_.rows().written().contains(row)) cache_->Put(row, batch_.rows().values().at(row));
  }
}

size_t TurnRows::BytesPerRow() const { return ActorKeys(batch_.actor()).Data(0).size() + kDataRowOverhead; }

size_t TurnRows::WrittenBytes() const {
  size_t bytes = written() * BytesPerRow();
  for (const auto& row : effects_.rows().written()) bytes += row.second.size();
  return bytes;
}

size_t TurnRows::RemainingRows(size_t state_bytes) const {
  const size_t bytes_left = kMaxBytes - std::min(kMaxBytes, WrittenBytes() + state_bytes);
  return std::min(kMaxRows - std::min(kMaxRows, written()), bytes_left / BytesPerRow());
}

absl::Status TurnRows::CheckLimits(size_t state_bytes) const {
  if (written() == 0) return absl::OkStatus();
  for (const auto& row : effects_.rows().written()) {
    if (row.second.size() <= kMaxDataRowBytes) continue;
    return absl::OutOfRangeError(
        absl::StrCat("it would write a row of ", row.second.size(), " bytes, and the limit is ", kMaxDataRowBytes));
  }
  const size_t bytes = WrittenBytes() + state_bytes;
  if (written() <= kMaxRows && bytes <= kMaxBytes) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat("it would rewrite ", written(), " rows with ", bytes,
                                            " bytes, and the limits are ", kMaxRows, " and ", kMaxBytes));
}

bool RowRequests::Defers(const pb::TurnResult& turn) {
  if (needed_.empty() && !turn.rows().lacking()) return false;
  const size_t before = needed_.size();
  needed_.insert(turn.rows().read().begin(), turn.rows().read().end());
  looks_ahead_ = needed_.size() > before && needed_.size() < kMaxRowsAhead;
  return true;
}

void RowRequests::AddTo(pb::TurnResults& results) const {
  if (!needed_.empty()) results.mutable_needed_rows()->Add(needed_.begin(), needed_.end());
}

void ShareWrittenRows(const pb::TurnResult& turn, pb::TurnBatch& batch) {
  if (!turn.has_rows()) return;
  for (const auto& row : turn.rows().written()) (*batch.mutable_rows()->mutable_values())[row.first] = row.second;
}

}  // namespace troupe::durable
