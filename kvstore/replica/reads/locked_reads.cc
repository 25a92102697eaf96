#include "kvstore/replica/reads/locked_reads.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/shard_capacities.h"

namespace troupe::replica {

bool LockedReads::MustWait(const ReadKey& read, uint64_t horizon) const {
  return read.freshness.linearizable() && locks_.DelaysRead(read.kind, OnlyKey(read.key), horizon);
}

bool LockedReads::MustWait(const ReadKeyBatch& batch, uint64_t horizon) const {
  return locks_.rows() > 0 &&
         std::ranges::any_of(batch.reads, [&](const ReadKey& read) { return MustWait(read, horizon); });
}

// Whoever deletes a lease's keys checks that the scan's revision follows the write of its participant row, which has
// waited for the lock on that row.
bool LockedReads::MustWait(const ScanShard& scan, uint64_t horizon) const {
  return scan.freshness.linearizable() && scan.view == 0 && scan.lease == 0 &&
         locks_.DelaysScan(scan.request.kind, BoundsOf(scan.request), horizon);
}

bool LockedReads::MustWait(const ConfirmRead& confirm, uint64_t horizon) const {
  return confirm.bounds.has_value() && locks_.DelaysScan(confirm.kind, *confirm.bounds, horizon);
}

void LockedReads::TakeFrom(ReadBatch& batch) {
  constexpr size_t kMaxWaitingScans = 4 * kMaxScans;
  if (locks_.rows() == 0) return;
  RejectIfStuck(batch.key_batches);
  const uint64_t horizon = locks_.changes();
  std::erase_if(batch.key_batches, [&](auto& read) {
    if (read.first.waits_for_locks || !MustWait(read.first, horizon)) return false;
    read.second(LockedError(shard_));
    return true;
  });
  const auto take = [&](auto list, size_t& count, size_t limit) {
    std::erase_if(batch.*list, [&](auto& read) {
      if (!MustWait(read.first, horizon)) return false;
      if (kLockedRequests.IsFull(count, limit * scale_.requests, shard_)) {
        read.second(BusyError(shard_));
      } else {
        ++count;
        (waiting_[horizon].*list).push_back(std::move(read));
      }
      return true;
    });
  };
  take(&ReadBatch::keys, keys_, kMaxWaitingReads);
  take(&ReadBatch::key_batches, keys_, kMaxWaitingReads);
  take(&ReadBatch::scans, scans_, kMaxWaitingScans);
  take(&ReadBatch::confirmations, scans_, kMaxWaitingScans);
}

template <typename Predicate>
ReadBatch LockedReads::Sift(Predicate leaves) {
  ReadBatch unanswered;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto sift = [&](auto list) {
      return std::erase_if(next->second.*list, [&](auto& read) {
        if (read.second.awaited() && !leaves(read, next->first)) return false;
        if (read.second.awaited()) (unanswered.*list).push_back(std::move(read));
        return true;
      });
    };
    keys_ -= sift(&ReadBatch::keys) + sift(&ReadBatch::key_batches);
    scans_ -= sift(&ReadBatch::scans) + sift(&ReadBatch::confirmations);
    next = next->second.empty() ? waiting_.erase(next) : std::next(next);
  }
  return unanswered;
}

ReadBatch LockedReads::TakeUnlocked() {
  if (std::exchange(seen_changes_, locks_.changes()) == locks_.changes()) return {};
  return Sift([this](const auto& read, uint64_t horizon) { return !MustWait(read.first, horizon); });
}

LockTable::Blockers LockedReads::OverdueHolders(Instant now) {
  LockTable::Blockers holders;
  for (auto& [horizon, reads] : waiting_) {
    reads.since = std::min(reads.since, now);
    if (now - reads.since < kPatienceWithHolders) continue;
    reads.since = now;
    const auto add = [&, horizon = horizon](const ReadKey& read) {
      holders.merge(locks_.BlockersOfRead(read.kind, OnlyKey(read.key), horizon));
    };
    for (const auto& [read, reply] : reads.keys) add(read);
    for (const auto& [batch, reply] : reads.key_batches) std::ranges::for_each(batch.reads, add);
    for (const auto& [scan, reply] : reads.scans) {
      holders.merge(locks_.BlockersOfScan(scan.request.kind, BoundsOf(scan.request), horizon));
    }
  }
  return holders;
}

void LockedReads::RejectNearDeadline(Instant now) {
  Sift([&](auto& read, uint64_t) {
    if (!IsNearDeadline(read.second, now)) return false;
    read.second(LockedError(shard_));
    return true;
  });
}

void LockedReads::RejectStuckBatches(Instant now) {
  // A batch that is sent again meets new locks, so it must outwait every holder that yields when it is asked to.
  const Duration stuck_after = 3 * kPatienceWithHolders;
  // Horizons start over when a snapshot replaces the locks.
  if (now - stuck_seen_ > 2 * stuck_after) stuck_horizon_.reset();
  for (auto& [horizon, reads] : waiting_) {
    reads.stuck_from = std::min(reads.stuck_from, now + stuck_after);
    if (now >= reads.stuck_from) {
      stuck_horizon_ = horizon;
      stuck_seen_ = now;
    }
    keys_ -= RejectIfStuck(reads.key_batches);
  }
}

size_t LockedReads::RejectIfStuck(KeyBatchReads& batches) const {
  if (!stuck_horizon_.has_value()) return 0;
  const auto is_stuck = [this, horizon = *stuck_horizon_](const ReadKey& read) { return MustWait(read, horizon); };
  return std::erase_if(batches, [&](auto& batch) {
    const auto stuck = std::ranges::find_if(batch.first.reads, is_stuck);
    if (stuck == batch.first.reads.end()) return false;
    batch.second(StuckLockError(shard_, stuck->key));
    return true;
  });
}

void LockedReads::RejectAll(const absl::Status& error) {
  Sift([&error](auto& read, uint64_t) {
    read.second(error);
    return true;
  });
}

}  // namespace troupe::replica
