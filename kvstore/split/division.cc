#include "kvstore/split/division.h"

#include <utility>

#include "kvstore/keyspace/system_kind.h"

namespace troupe::split {

std::string Inheritance::WithOwnTag(std::string key) const {
  const size_t open = key.find('{'), close = key.find('}', open);
  if (close != std::string::npos) key.replace(open, close + 1 - open, tag_);
  return key;
}

std::optional<std::string> Inheritance::KeyOf(SystemKind kind, const std::string& key) const {
  if (kind == SystemKind::kTxn && key.starts_with(kIntentRowPrefix)) return std::nullopt;
  if (kind == SystemKind::kHistory) return WithOwnTag(key);
  if (kind == SystemKind::kLease && key.starts_with(kParticipantRowPrefix)) return WithOwnTag(key);
  return child_.slots.Contains(SlotOf(key)) ? std::optional(key) : std::nullopt;
}

StateChange Inheritance::ShareOf(const StateChange& change) const {
  StateChange share{.layout = change.layout};
  for (const KeyWrite& write : change.writes) {
    if (auto key = KeyOf(write.kind, write.key)) share.writes.emplace_back(write).key = *std::move(key);
  }
  for (const Expiry& expiry : change.drop_expiries) {
    if (child_.slots.Contains(SlotOf(expiry.key))) share.drop_expiries.push_back(expiry);
  }
  if (const std::optional<RowKey>& end = change.drop_system_rows_before; end.has_value()) {
    share.drop_system_rows_before = RowKey(WithOwnTag(end->key), end->kind);
  }
  return share;
}

AppliedPoint Inheritance::FirstPoint(const AppliedPoint& parent) const {
  AppliedPoint first = parent;
  first.point = parent.sealed.value_or(parent.point);
  first.sealed.reset();
  first.shard = child_.shard;
  first.history.bytes_since_mark = 0;  // the child has a lower limit, but must not trim at once
  return first;
}

}  // namespace troupe::split
