#include "kvstore/placement/disk_model.h"

#include <algorithm>
#include <cmath>

namespace troupe {

DiskModel::DiskModel(const NodeSpace* report) {
  if (report == nullptr || !report->spare_bytes.has_value()) return;
  spare_bytes_ = *report->spare_bytes - static_cast<int64_t>(report->reserved_bytes);
  usable_bytes_ = static_cast<int64_t>(report->capacity_bytes);
}

void DiskModel::Receive(uint64_t bytes) {
  Keep(bytes);
  if (measured()) *spare_bytes_ -= static_cast<int64_t>(PeakBytes(bytes));
}

uint64_t DiskModel::MissingFor(uint64_t bytes) const {
  return NodeSpace{.spare_bytes = spare_bytes_}.MissingFor(PeakBytes(bytes));
}

uint64_t DiskModel::MissingForFill(uint64_t bytes, double fill) const {
  if (!measured()) return 0;
  const auto needed = static_cast<int64_t>(std::ceil(static_cast<double>(planned_bytes_ + bytes) / fill));
  return std::max<int64_t>(needed - usable_bytes_, 0);
}

uint64_t DiskModel::SpareAfterAdding(uint64_t bytes) const {
  return std::max<int64_t>(spare_bytes_.value_or(0) + static_cast<int64_t>(bytes), 0);
}

double DiskModel::Fill(uint64_t added_bytes) const {
  if (!measured()) return 0;
  return static_cast<double>(planned_bytes_ + added_bytes) / static_cast<double>(std::max<int64_t>(usable_bytes_, 1));
}

}  // namespace troupe
