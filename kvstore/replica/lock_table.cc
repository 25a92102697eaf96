#include "kvstore/replica/lock_table.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/judge.h"
#include "kvstore/replica/mutants.h"

namespace troupe::replica {
namespace {

size_t IntentBytes(const WriteKeys& lock) {
  constexpr size_t kBytesPerStep = 256;
  return PayloadBytesOf(lock) + lock.writes.size() * kBytesPerStep;
}

bool IsHeld(const LockTable::Holder* holder) { return !holder->released; }

}  // namespace

absl::StatusOr<LockTable> LockTable::Restore(const std::vector<KeyRecord>& rows, uint64_t revision) {
  LockTable table;
  table.last_delete_.fill(revision);
  for (const KeyRecord& row : rows) {
    if (TxnRows::IsDecision(row.key)) table.decisions_[TxnRows::AttemptIn(row.key)] = ++table.changes_;
    if (!TxnRows::IsIntent(row.key)) continue;
    std::optional<Intent> intent = DecodeIntent(row.record.value);
    if (!intent.has_value()) return absl::DataLossError("the intent of a transaction is malformed");
    table.Add(*std::move(intent), row.record.version);
  }
  return table;
}

const LockTable::Holder* LockTable::Find(const std::string& attempt) const {
  const auto found = holders_.find(attempt);
  return found == holders_.end() ? nullptr : &found->second;
}

bool LockTable::Blocks(const WriteKeys& request) const {
  return !rows_.empty() && std::ranges::any_of(request.writes, [this](const WriteKey& step) {
    if (Planted(ReplicaMutant::kBlindWriteIgnoresLocks) && !NeedsRecord(step)) return false;
    return NamesAny(step, rows_, IsHeld);
  });
}

bool LockTable::DefersExpiry(const std::string& key) const {
  return !Planted(ReplicaMutant::kExpiresLockedKey) && NamesAny({.key = key}, rows_, IsHeld);
}

bool LockTable::HasSpaceFor(const WriteKeys& lock) const {
  return holders_.size() < kMaxIntents && bytes_ + IntentBytes(lock) <= kMaxIntentBytes;
}

void LockTable::Add(Intent intent, uint64_t revision) {
  Holder& holder = holders_[intent.lock.part->attempt];
  holder = {std::move(intent), revision, ++changes_};
  bytes_ += IntentBytes(holder.lock);
  for (const WriteKey& step : holder.lock.writes) {
    if (Planted(ReplicaMutant::kDoesNotLockComparedKey) && step.step.role == TxnStep::Role::kCompare) continue;
    if (Planted(ReplicaMutant::kDoesNotLockGuard) && step.step.role == TxnStep::Role::kGuard) continue;
    rows_.emplace(RowKey(step.key, step.kind), &holder);
  }
}

void LockTable::Release(const std::string& attempt) {
  Holder& holder = released_.emplace_back(holders_.extract(attempt)).mapped();
  holder.released = true;
  bytes_ -= IntentBytes(holder.lock);
}

void LockTable::OnWritten(const std::vector<KeyWrite>& writes) {
  for (const Holders::node_type& node : std::exchange(released_, {})) {
    ++changes_;
    for (const WriteKey& step : node.mapped().lock.writes) {
      auto [next, end] = rows_.equal_range({step.key, step.kind});
      while (next != end && next->second != &node.mapped()) ++next;
      if (next != end) rows_.erase(next);
    }
  }
  for (const KeyWrite& write : writes) {
    if (write.kind == SystemKind::kNone && !write.value.has_value()) {
      last_delete_[std::hash<std::string>()(write.key) % kDeleteCells] = write.revision;
    }
    if (write.kind != SystemKind::kTxn || !TxnRows::IsDecision(write.key)) continue;
    if (write.value.has_value()) {
      decisions_[TxnRows::AttemptIn(write.key)] = ++changes_;
    } else {
      decisions_.erase(TxnRows::AttemptIn(write.key));
    }
  }
}

bool LockTable::DelaysRead(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const {
  if (Planted(ReplicaMutant::kReadIgnoresLocks)) return false;
  for (auto next = rows_.lower_bound({bounds.begin, kind}); next != rows_.end(); ++next) {
    const auto& [row, holder] = *next;
    if (row.kind != kind || !bounds.EndsAfter(row.key)) break;
    if (Planted(ReplicaMutant::kShowsReleaseBeforeWrite) && holder->released) continue;
    if (holder->serial <= horizon && !holder->lock.part->only_reads) return true;
  }
  return false;
}

uint64_t LockTable::MissingSince(const RowKey& key) const {
  uint64_t since = last_delete_[std::hash<std::string>()(key.key) % kDeleteCells];
  // Under a lock, the deletes of other keys with the same hash do not count.
  for (auto [next, end] = rows_.equal_range(key); next != end; ++next) {
    const Holder& holder = *next->second;
    if (holder.lock.part->only_reads) since = std::min(since, holder.revision);
  }
  return since;
}

std::vector<LockTable::Unfinished> LockTable::UnfinishedSince(uint64_t horizon) const {
  std::vector<Unfinished> unfinished;
  for (const auto& [attempt, holder] : holders_) {
    if (holder.serial <= horizon) unfinished.push_back({attempt});
  }
  for (const auto& [attempt, serial] : decisions_) {
    if (serial <= horizon) unfinished.push_back({attempt, /*decided=*/true});
  }
  return unfinished;
}

const LockTable::Holder* LockTable::Oldest() const {
  const auto oldest = std::ranges::min_element(holders_, {}, [](const auto& each) { return each.second.clock; });
  return oldest == holders_.end() ? nullptr : &oldest->second;
}

}  // namespace troupe::replica
