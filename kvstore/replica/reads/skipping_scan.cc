#include "kvstore/replica/reads/skipping_scan.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

constexpr size_t kSkippingStepBytes = 256 << 10;
// Reading a row costs about as much as this many bytes of it.
constexpr size_t kSkippedRowOverhead = 64;

bool LacksField(std::string_view message, std::span<const uint32_t> path) {
  google::protobuf::UnknownFieldSet fields;
  if (path.empty() || !fields.ParseFromArray(message.data(), static_cast<int>(message.size()))) return false;
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (std::cmp_not_equal(field.number(), path.front())) continue;
    const bool nested = field.type() == google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED;
    if (!nested || !LacksField(field.length_delimited(), path.subspan(1))) return false;
  }
  return true;
}

bool MaySkip(const KeyRecord& row, const SkipHint& skip) {
  return std::ranges::any_of(skip.key_prefixes,
                             [&](const std::string& prefix) { return row.key.starts_with(prefix); }) ||
         (row.left_out_bytes == 0 && LacksField(row.record.value, skip.required_field));
}

}  // namespace

absl::StatusOr<ScanResult> ScanSkipping(StateView& view, SlotRange slots, const ScanRequest& request,
                                        const SkipHint& skip) {
  if (skip.key_prefixes.empty() && skip.required_field.empty()) return view.Scan(slots, request);
  ScanResult result{.revision = view.applied().revision, .more = true, .clock = view.applied().clock};
  ScanRequest step = request;
  size_t bytes = 0, skipped_bytes = 0;
  do {
    absl::StatusOr<ScanResult> rows = view.Scan(slots, step);
    if (!rows.ok()) return rows;
    for (KeyRecord& row : rows->entries) {
      step.after = row.key;
      const size_t size = row.key.size() + row.record.value.size();
      if (MaySkip(row, skip)) {
        skipped_bytes += kSkippedRowOverhead + size + row.left_out_bytes;
        if (skipped_bytes < kMaxSkippedBytes) continue;
      }
      bytes += size;
      if (result.entries.size() == request.max_entries) return result;
      if (!result.entries.empty() && bytes > request.max_bytes) return result;
      result.entries.push_back(std::move(row));
      if (skipped_bytes >= kMaxSkippedBytes) return result;
    }
    result.more = rows->more;
    step.max_entries = std::min(2 * step.max_entries, kMaxPageEntries);
    step.max_bytes = kSkippingStepBytes;
  } while (result.more && skipped_bytes > 0);
  return result;
}

}  // namespace troupe
