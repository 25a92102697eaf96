#include "kvstore/storage/rocksdb/sparse_prefixes.h"

#include <algorithm>

namespace troupe {

bool SparsePrefixes::Prefix::Set(const std::string& key, bool exists) {
  constexpr size_t kOverheadBytes = 64;
  if (exists && keys.insert(key).second) bytes += key.size() + kOverheadBytes;
  if (!exists && keys.erase(key) > 0) bytes -= key.size() + kOverheadBytes;
  return prefix.size() + bytes <= kMaxBytesPerPrefix;
}

void SparsePrefixes::Record(StateId state, const StateChange& change) {
  if (change.replaces.has_value() || change.layout.has_value()) return Forget(state);
  if (!change.applied.has_value() && change.writes.empty()) return;
  MutexLock lock(mutex_);
  Tracked& tracked = states_[state];
  // Unless the position advances, it cannot tell the views before this write from those after it.
  if (!change.applied.has_value() || PositionOf(*change.applied) <= tracked.position) {
    states_.erase(state);
    return;
  }
  tracked.position = PositionOf(*change.applied);
  for (auto next = tracked.prefixes.begin(); next != tracked.prefixes.end();) {
    const bool fits = std::ranges::all_of(change.writes, [&next](const KeyWrite& write) {
      const bool matches = write.kind == SystemKind::kNone && write.key.starts_with(next->prefix);
      return !matches || next->Set(write.key, write.value.has_value());
    });
    next = fits ? next + 1 : tracked.prefixes.erase(next);
  }
}

void SparsePrefixes::Forget(StateId state) {
  MutexLock lock(mutex_);
  states_.erase(state);
}

std::vector<SparsePrefixes::Prefix>* SparsePrefixes::PrefixesAt(StateId state, const AppliedPoint& applied) {
  const auto found = states_.find(state);
  return found != states_.end() && found->second.position == PositionOf(applied) ? &found->second.prefixes : nullptr;
}

void SparsePrefixes::Add(StateId state, const AppliedPoint& applied, const std::string& prefix,
                         const std::vector<KeyRecord>& rows) {
  Prefix added{.prefix = prefix};
  for (const KeyRecord& row : rows) {
    if (!added.Set(row.key, /*exists=*/true)) return;
  }
  MutexLock lock(mutex_);
  std::vector<Prefix>* prefixes = PrefixesAt(state, applied);
  if (prefixes == nullptr || std::ranges::find(*prefixes, prefix, &Prefix::prefix) != prefixes->end()) return;
  if (prefixes->size() == kMaxPrefixesPerState) prefixes->erase(prefixes->begin());
  prefixes->push_back(std::move(added));
}

std::optional<std::set<std::string>> SparsePrefixes::KeysOf(StateId state, const AppliedPoint& applied,
                                                            const std::string& prefix) {
  MutexLock lock(mutex_);
  const std::vector<Prefix>* prefixes = PrefixesAt(state, applied);
  if (prefixes == nullptr) return std::nullopt;
  const auto found = std::ranges::find(*prefixes, prefix, &Prefix::prefix);
  return found == prefixes->end() ? std::nullopt : std::optional(found->keys);
}

}  // namespace troupe
