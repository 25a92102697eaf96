#include "durable/actors/rows/row_cache.h"

namespace troupe::durable {
namespace {

// With its node in the map.
size_t BytesOfCachedRow(const std::string& value) { return value.size() + 96; }

}  // namespace

void RowCache::Follow(const internal::v1::TurnBatch& batch) {
  if (batch.state_after() == state_) return;
  if (batch.has_load() || batch.state_before() != state_) Clear();
  state_ = batch.state_after();
}

const std::string* RowCache::Find(uint64_t row) const {
  const auto found = rows_.find(row);
  return found == rows_.end() ? nullptr : &found->second;
}

void RowCache::Put(uint64_t row, const std::string& value) {
  Erase(row);
  if (bytes_ + BytesOfCachedRow(value) > kMaxBytes) Clear();
  rows_.emplace(row, value);
  bytes_ += BytesOfCachedRow(value);
}

void RowCache::Erase(uint64_t row) {
  if (const auto erased = rows_.extract(row)) bytes_ -= BytesOfCachedRow(erased.mapped());
}

void RowCache::Clear() {
  rows_.clear();
  bytes_ = 0;
}

}  // namespace troupe::durable
