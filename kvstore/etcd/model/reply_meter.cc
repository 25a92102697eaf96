#include "kvstore/etcd/model/reply_meter.h"

#include <algorithm>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/pages.h"

namespace troupe::etcd {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;

// No reply has more. Measuring holds up the keyspace's other writes, so keys that are filtered out count too.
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
  const size_t most_items = MostItemsHeld(range);
  if (most_items == 0) return 0;
  const bool with_values = !range.keys_only() || range.sort_target() == RangeRequest::VALUE;
  size_t items = 0, total = 0, largest = 0;
  const auto held = [&] { return std::min(total, most_items * largest); };
  const auto add = [&](std::string_view key, const KeyMetadata& metadata) {
    if (++visited_keys_ > kMaxMeasuredKeys) return false;
    if (!metadata.live() || !PassesFilters(range, metadata)) return true;
    const size_t bytes = key.size() + (with_values ? metadata.value_bytes : 0) + kItemOverheadBytes;
    total += bytes;
    largest = std::max(largest, bytes);
    return held() <= draft_.limits().reply_bytes && (++items < most_items || !KeepsKeyOrder(range));
  };
  const KeyBounds bounds = BoundsOfRange(range.key(), range.range_end());
  const EtcdHead& head = draft_.head();
  if (range.revision() > 0) {
    stored_.VisitKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
      return add(key, stored_.MetadataBefore(key, latest, Position::After(range.revision())));
    });
  } else {
    const KeyBounds staged{head.staged().next_key(), head.staged().end()};
    current_.VisitLiveKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
      return add(key, head.has_staged() && InBounds(staged, key) ? KeyMetadata() : latest);
    });
  }
  if (!stored_.status().ok()) return stored_.status();
  if (!current_.status().ok()) return current_.status();
  if (visited_keys_ > kMaxMeasuredKeys) return kRequestTooLarge();
  return held();
}

}  // namespace troupe::etcd
