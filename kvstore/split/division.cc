#include "kvstore/split/division.h"

#include <utility>

#include "kvstore/keyspace/system_kind.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::split {
namespace {

// Reads skip the changes of other slots. With their values, each split would double the size of the history.
void DropForeignValue(SlotRange slots, std::string& history_row) {
  internal::v1::ShardChange change;
  if (!change.ParseFromString(history_row) || slots.Contains(SlotOf(change.key()))) return;
  change.clear_value();
  history_row = change.SerializeAsString();
}

// Even a note without rows stays, because each note names the one before it.
void DropForeignRows(SlotRange slots, std::string& note_row) {
  internal::v1::ShardChangeNote all;
  if (!all.ParseFromString(note_row) || all.kinds_size() != all.keys_size() || all.versions_size() != all.keys_size())
    return;
  internal::v1::ShardChangeNote own = all;
  own.clear_kinds();
  own.clear_keys();
  own.clear_versions();
  for (int i = 0; i < all.keys_size(); ++i) {
    if (!slots.Contains(SlotOf(all.keys(i)))) continue;
    own.add_kinds(all.kinds(i));
    own.add_keys(all.keys(i));
    own.add_versions(all.versions(i));
  }
  note_row = own.SerializeAsString();
}

}  // namespace

std::string Inheritance::WithOwnTag(std::string key) const {
  const size_t open = key.find('{'), close = key.find('}', open);
  if (close != std::string::npos) key.replace(open, close + 1 - open, tag_);
  return key;
}

std::optional<std::string> Inheritance::KeyOf(SystemKind kind, const std::string& key) const {
  if (kind == SystemKind::kTxn && key.starts_with(kIntentRowPrefix)) return std::nullopt;
  if (kind == SystemKind::kHistory || kind == SystemKind::kChangeNote) return WithOwnTag(key);
  if (kind == SystemKind::kLease && key.starts_with(kParticipantRowPrefix)) return WithOwnTag(key);
  return child_.slots.Contains(SlotOf(key)) ? std::optional(key) : std::nullopt;
}

StateChange Inheritance::ShareOf(const StateChange& change) const {
  StateChange share{.layout = change.layout};
  for (const KeyWrite& write : change.writes) {
    std::optional<std::string> key = KeyOf(write.kind, write.key);
    if (!key.has_value()) continue;
    KeyWrite& inherited = share.writes.emplace_back(write);
    inherited.key = *std::move(key);
    if (!inherited.value.has_value()) continue;
    if (write.kind == SystemKind::kHistory) DropForeignValue(child_.slots, *inherited.value);
    if (write.kind == SystemKind::kChangeNote) DropForeignRows(child_.slots, *inherited.value);
  }
  for (const Expiry& expiry : change.drop_expiries) {
    if (child_.slots.Contains(SlotOf(expiry.key))) share.drop_expiries.push_back(expiry);
  }
  for (const auto& [kind, end] : change.drop_system_rows_before) share.drop_system_rows_before[kind] = WithOwnTag(end);
  return share;
}

AppliedPoint Inheritance::FirstPoint(const AppliedPoint& parent) const {
  AppliedPoint first = parent;
  first.point = parent.sealed.value_or(parent.point);
  first.sealed.reset();
  first.split_attempt = 0;
  first.cleanup = {};
  first.shard = child_.shard;
  first.history.bytes_since_mark = 0;  // the child has a lower limit, but must not trim at once
  return first;
}

}  // namespace troupe::split
