#include "kvstore/replica/commands/lock_table.h"

#include <glog/logging.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/judge.h"
#include "support/invariants.h"

namespace troupe::replica {

size_t IntentBytes(const WriteKeys& lock) {
  constexpr size_t kBytesPerStep = 256;
  return PayloadBytesOf(lock) + lock.writes.size() * kBytesPerStep;
}

absl::StatusOr<LockTable> LockTable::Restore(const std::vector<KeyRecord>& rows, uint64_t revision, uint64_t clock) {
  LockTable table;
  table.clock_ = clock;
  table.last_delete_.fill(revision);
  for (const KeyRecord& row : rows) {
    if (TxnRows::IsDecision(row.key)) table.decisions_.insert(TxnRows::AttemptIn(row.key));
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

bool LockTable::AdmitsReaders(const RowLock& lock, uint64_t clock) {
  const uint64_t until = lock.holder->shares_until;
  return lock.shared && (until == 0 || clock < until);
}

bool LockTable::Blocks(const WriteKeys& request) const {
  return AnyBlocker(request, [](const Intent&) { return true; });
}

bool LockTable::AnyBlocker(const WriteKeys& request, absl::FunctionRef<bool(const Intent&)> matches) const {
  return !rows_.empty() && std::ranges::any_of(request.writes, [&](const WriteKey& step) {
    const bool shares = CanShare(request, step);
    return NamesAny(step, rows_, [&](const RowLock& lock) {
      return !lock.holder->released && !(shares && AdmitsReaders(lock, clock_)) && matches(*lock.holder);
    });
  });
}

bool LockTable::DefersExpiry(const std::string& key) const {
  return NamesAny({.key = key}, rows_, [](const RowLock& lock) { return !lock.holder->released; });
}

bool LockTable::HasSpaceFor(size_t intents, size_t bytes, LimitScale scale) const {
  return holders_.size() + intents <= kMaxIntents * scale.requests && bytes_ + bytes <= kMaxIntentBytes * scale.memory;
}

void LockTable::Add(Intent intent, uint64_t revision) {
  Holder& holder = holders_[intent.lock.part->attempt];
  holder = {std::move(intent), revision, ++changes_};
  bytes_ += IntentBytes(holder.lock);
  for (const WriteKey& step : holder.lock.writes) {
    rows_.emplace(RowKey(step.key, step.kind), RowLock{&holder, CanShare(holder.lock, step)});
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
      while (next != end && next->second.holder != &node.mapped()) ++next;
      if (next != end) rows_.erase(next);
    }
  }
  for (const KeyWrite& write : writes) {
    if (write.kind == SystemKind::kNone && !write.value.has_value()) {
      last_delete_[std::hash<std::string>()(write.key) % kDeleteCells] = write.revision;
    }
    if (write.kind != SystemKind::kTxn || !TxnRows::IsDecision(write.key)) continue;
    if (write.value.has_value()) {
      decisions_.insert(TxnRows::AttemptIn(write.key));
    } else {
      decisions_.erase(TxnRows::AttemptIn(write.key));
    }
  }
}

bool LockTable::DelaysRead(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const {
  return Delays(kind, bounds, horizon, clock_);
}

bool LockTable::DelaysScan(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const {
  return Delays(kind, bounds, horizon, kAfterAllTtls);
}

LockTable::Blockers LockTable::BlockersOfRead(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const {
  return BlockersOf(kind, bounds, horizon, clock_);
}

LockTable::Blockers LockTable::BlockersOfScan(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const {
  return BlockersOf(kind, bounds, horizon, kAfterAllTtls);
}

bool LockTable::BlocksReader(const RowLock& lock, uint64_t horizon, uint64_t clock) {
  return lock.holder->serial <= horizon && !AdmitsReaders(lock, clock) && !lock.holder->lock.part->only_reads;
}

bool LockTable::Delays(SystemKind kind, const KeyBounds& bounds, uint64_t horizon, uint64_t clock) const {
  for (auto next = rows_.lower_bound({bounds.begin, kind}); next != rows_.end(); ++next) {
    const auto& [row, lock] = *next;
    if (row.kind != kind || !bounds.EndsAfter(row.key)) break;
    if (BlocksReader(lock, horizon, clock)) return true;
  }
  return false;
}

LockTable::Blockers LockTable::BlockersOf(SystemKind kind, const KeyBounds& bounds, uint64_t horizon,
                                          uint64_t clock) const {
  Blockers blockers;
  for (auto next = rows_.lower_bound({bounds.begin, kind}); next != rows_.end(); ++next) {
    const auto& [row, lock] = *next;
    if (row.kind != kind || !bounds.EndsAfter(row.key)) break;
    if (BlocksReader(lock, horizon, clock)) blockers.emplace(lock.holder->serial, lock.holder);
  }
  return blockers;
}

uint64_t LockTable::MissingSince(const RowKey& key) const {
  uint64_t since = last_delete_[std::hash<std::string>()(key.key) % kDeleteCells];
  // Under a lock, the deletes of other keys with the same hash do not count.
  for (auto [next, end] = rows_.equal_range(key); next != end; ++next) {
    const Holder& holder = *next->second.holder;
    if (holder.lock.part->only_reads) since = std::min(since, holder.revision);
  }
  return since;
}

std::vector<UnfinishedAttempt> LockTable::Unfinished() const {
  std::vector<UnfinishedAttempt> unfinished;
  unfinished.reserve(holders_.size() + decisions_.size());
  for (const auto& [attempt, holder] : holders_) unfinished.push_back({attempt, holder.lock.part->age.coordinator});
  for (const std::string& attempt : decisions_) unfinished.push_back({.name = attempt, .decided = true});
  return unfinished;
}

bool LockTable::HasForeignIntents(ShardId home) const {
  return std::ranges::any_of(holders_,
                             [home](const auto& each) { return TxnAttempt::Parse(each.first).value().home != home; });
}

std::vector<const Intent*> LockTable::YoungerThan(const TxnAge& age) const {
  std::vector<const Intent*> younger;
  for (const auto& [attempt, holder] : holders_) {
    if (holder.lock.part->age > age) younger.push_back(&holder);
  }
  std::ranges::sort(younger, [](const Intent* a, const Intent* b) { return a->lock.part->age > b->lock.part->age; });
  return younger;
}

const LockTable::Holder* LockTable::Oldest() const {
  const auto oldest = std::ranges::min_element(holders_, {}, [](const auto& each) { return each.second.clock; });
  return oldest == holders_.end() ? nullptr : &oldest->second;
}

void LockTable::CheckInvariants() const {
  if (rows_.size() > Invariants::kMaxRecounted) return;
  size_t bytes = 0, steps = 0;
  for (const auto& [attempt, holder] : holders_) {
    CHECK(!holder.released && holder.serial <= changes_);
    bytes += IntentBytes(holder.lock);
    steps += holder.lock.writes.size();
  }
  for (const Holders::node_type& node : released_) steps += node.mapped().lock.writes.size();
  CHECK_EQ(bytes_, bytes);
  CHECK_EQ(rows_.size(), steps) << "each step of an intent locks its row, and nothing else does";
  for (const auto& [row, lock] : rows_) {
    if (lock.shared || lock.holder->released) continue;
    for (auto [next, end] = rows_.equal_range(row); next != end; ++next) {
      CHECK(next->second.holder == lock.holder || next->second.holder->released) << "an exclusive lock has one holder";
    }
  }
}

}  // namespace troupe::replica
