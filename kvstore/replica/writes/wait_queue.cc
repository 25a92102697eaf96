#include "kvstore/replica/writes/wait_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/writes/proposal_queue.h"
#include "support/invariants.h"

namespace troupe::replica {

void WaitQueue::Insert(const Entry& waiter) {
  entries_.insert(waiter);
  bytes_ += RequestBytes(waiter->request);
  for (const WriteKey& step : waiter->request.writes) {
    if (step.step.action == TxnStep::Action::kDeletePrefix) prefix_deletes_.insert(waiter);
    RowWaiters& row = rows_[{step.key, step.kind}];
    (CanShare(waiter->request, step) ? row.shared : row.exclusive).insert(waiter);
  }
}

void WaitQueue::Erase(const Entry& waiter) {
  if (entries_.erase(waiter) == 0) return;
  bytes_ -= RequestBytes(waiter->request);
  prefix_deletes_.erase(waiter);
  for (const WriteKey& step : waiter->request.writes) {
    const auto row = rows_.find({step.key, step.kind});
    if (row == rows_.end()) continue;
    row->second.shared.erase(waiter);
    row->second.exclusive.erase(waiter);
    if (row->second.shared.empty() && row->second.exclusive.empty()) rows_.erase(row);
  }
  if (!entries_.empty()) return;
  turns_.clear();
  pace_ = absl::ZeroDuration();
}

WaitQueue::Entry WaitQueue::Ahead(const Entry& lock) const {
  Entry ahead;
  if (entries_.empty()) return ahead;
  const auto consider = [&](const Entry& other) {
    if (OldestFirst()(other, lock) && (ahead == nullptr || OldestFirst()(ahead, other))) ahead = other;
  };
  const auto search = [&](const Entries& others) {
    if (const auto next = others.lower_bound(lock); next != others.begin()) consider(*std::prev(next));
  };
  for (const WriteKey& step : lock->request.writes) {
    if (const auto row = rows_.find({step.key, step.kind}); row != rows_.end()) {
      search(row->second.exclusive);
      if (!CanShare(lock->request, step)) search(row->second.shared);
    }
    const auto covers = [&step](const WriteKey& range) {
      return range.step.action == TxnStep::Action::kDeletePrefix && step.key.starts_with(range.key);
    };
    for (const Entry& other : prefix_deletes_) {
      if (std::ranges::any_of(other->request.writes, covers)) consider(other);
    }
  }
  return ahead;
}

// The median ignores a failover or a snapshot. If rows differ, the fast ones have more turns, and so decide.
void WaitQueue::RecordTurn(Duration duration) {
  constexpr size_t kMinTurns = 3, kMaxTurns = 15;
  if (entries_.empty()) return;
  turns_.push_back(duration);
  if (turns_.size() > kMaxTurns) turns_.pop_front();
  if (turns_.size() < kMinTurns) return;
  std::vector<Duration> sorted(turns_.begin(), turns_.end());
  std::sort(sorted.begin(), sorted.end());
  pace_ = sorted[(sorted.size() - 1) / 2];
}

// It is an eighth too long. So a waiter that was admitted gains slack as it advances, and rarely leaves near the front,
// where other shards may have given it its turn already.
Duration WaitQueue::ExpectedWait(size_t position) const { return pace_ * (position + 1) * 9 / 8; }

bool WaitQueue::Overflows(LimitScale scale) const {
  return entries_.size() > kMaxWaitingWrites * scale.requests || bytes_ > kMaxWaitingWriteBytes * scale.memory;
}

void WaitQueue::CheckInvariants() const {
  if (std::max(entries_.size(), rows_.size()) > Invariants::kMaxRecounted) return;
  size_t bytes = 0;
  for (const Entry& waiter : entries_) {
    bytes += RequestBytes(waiter->request);
    if (const Entry ahead = waiter->behind.lock()) {
      CHECK(entries_.contains(ahead) && OldestFirst()(ahead, waiter)) << "waiters form no cycle";
    }
  }
  CHECK_EQ(bytes_, bytes);
  const auto all_wait = [this](const Entries& indexed) {
    return std::ranges::all_of(indexed, [this](const Entry& each) { return entries_.contains(each); });
  };
  CHECK(all_wait(prefix_deletes_));
  for (const auto& [row, waiters] : rows_) CHECK(all_wait(waiters.shared) && all_wait(waiters.exclusive));
}

}  // namespace troupe::replica
