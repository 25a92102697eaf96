#include "kvstore/etcd/model/reply_meter.h"

#include <algorithm>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/pages.h"

namespace troupe::etcd {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;

// No reply has more. Measuring holds up the keyspace's other writes, so filtered live keys count too.
constexpr size_t kMaxMeasuredKeys = WorkLimits().reply_bytes / kItemOverheadBytes;

bool KeepsKeyOrder(const RangeRequest& range) {
  return range.sort_target() == RangeRequest::KEY && range.sort_order() != RangeRequest::DESCEND;
}

// One item beyond the limit decides `more`, and sorting collects twice the limit.
size_t MostItemsHeld(const RangeRequest& range) {
  if (range.count_only()) return 0;
  if (range.range_end().empty()) return 1;
  const size_t limit = range.limit() > 0 ? std::min<size_t>(range.limit(), kMaxMeasuredKeys) : kMaxMeasuredKeys;
  return (KeepsKeyOrder(range) ? limit : 2 * limit) + 1;
}

size_t MostItemsHeld(const RequestOp& operation) {
  if (operation.has_request_range()) return MostItemsHeld(operation.request_range());
  if (!operation.request_put().prev_kv() && !operation.request_delete_range().prev_kv()) return 0;
  return operation.request_delete_range().range_end().empty() ? 1 : kMaxMeasuredKeys;
}

size_t BytesHeld(const RangeRequest& range, const RangeTally& tally) {
  return std::min(tally.bytes, MostItemsHeld(range) * tally.largest_item);
}

}  // namespace

bool ReplyMeter::IsNeeded(const std::vector<const RequestOp*>& path, const RowDraft& draft) {
  const auto ranges = std::ranges::count_if(path, &RequestOp::has_request_range);
  if (ranges == 0 || ranges == std::ssize(path)) return false;
  size_t all_keys = draft.head().bytes(), reply = 0;
  for (const RequestOp* operation : path) {
    all_keys += ChangeBytes(operation->request_put().key().size(), operation->request_put().value().size());
  }
  for (const RequestOp* operation : path) reply += std::min(all_keys, MostItemsHeld(*operation) * kMaxRowValueBytes);
  return reply > draft.limits().reply_bytes;
}

absl::StatusOr<size_t> ReplyMeter::Measure(const RangeRequest& range) {
  if (MostItemsHeld(range) == 0) return 0;
  return range.revision() > 0 ? MeasurePast(range) : MeasureCurrent(range);
}

absl::StatusOr<size_t> ReplyMeter::MeasureCurrent(const RangeRequest& range) {
  const EtcdHead& head = draft_.head();
  const KeyBounds bounds = BoundsOfRange(range.key(), range.range_end());
  const KeyBounds staged{head.staged().next_key(), head.staged().end()};
  RangeTally tally;
  current_.VisitLiveKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
    if (current_.visited().live > kMaxMeasuredKeys) return false;
    return (head.has_staged() && InBounds(staged, key)) || Add(range, key, latest, tally);
  });
  if (!current_.status().ok()) return current_.status();
  if (current_.visited().live > kMaxMeasuredKeys) return kRequestTooLarge();
  return BytesHeld(range, tally);
}

absl::StatusOr<size_t> ReplyMeter::MeasurePast(const RangeRequest& range) {
  RangeTally& tally =
      tallies_.try_emplace(range.SerializeAsString(), RangeTally{.next_key = range.key()}).first->second;
  if (!tally.next_key.has_value()) return BytesHeld(range, tally);
  if (draft_.IsUncommitted(range.revision())) return StillMeasuring();
  KeyBounds bounds = BoundsOfRange(range.key(), range.range_end());
  bounds.begin = *std::exchange(tally.next_key, std::nullopt);
  stored_.VisitKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
    if (++past_keys_ > draft_.limits().read_rows) {
      tally.next_key = key;
      return false;
    }
    return Add(range, key, stored_.MetadataBefore(key, latest, Position::After(range.revision())), tally);
  });
  if (!stored_.status().ok()) return stored_.status();
  if (tally.next_key.has_value()) return StillMeasuring();
  return BytesHeld(range, tally);
}

bool ReplyMeter::Add(const RangeRequest& range, std::string_view key, const KeyMetadata& metadata,
                     RangeTally& tally) const {
  if (!metadata.live() || !PassesFilters(range, metadata)) return true;
  const bool with_value = !range.keys_only() || range.sort_target() == RangeRequest::VALUE;
  const size_t bytes = key.size() + (with_value ? metadata.value_bytes : 0) + kItemOverheadBytes;
  ++tally.items;
  tally.bytes += bytes;
  tally.largest_item = std::max(tally.largest_item, bytes);
  if (BytesHeld(range, tally) > draft_.limits().reply_bytes) return false;
  return tally.items < MostItemsHeld(range) || !KeepsKeyOrder(range);
}

}  // namespace troupe::etcd
