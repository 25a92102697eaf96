#include "kvstore/txn/attempt_table.h"

#include <glog/logging.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "support/invariants.h"

namespace troupe::txn {

ClientId AttemptTable::NewId() {
  MutexLock lock(mutex_);
  return {process_, ++last_number_};
}

Future<LockAnswers> AttemptTable::Begin(Locking locking) {
  // Each Lock has its own deadline, so the whole needs none.
  auto [answers, reply] = MakeFuture<LockAnswers>();
  const size_t parts = locking.shards.size();
  const ClientId id = locking.attempt.random;
  MutexLock lock(mutex_);
  running_.emplace(id,
                   Running{std::move(locking), LockAnswers(parts, absl::CancelledError()), parts, std::move(reply)});
  return std::move(answers);
}

bool AttemptTable::OnAnswer(const TxnAttempt& attempt, size_t part, absl::StatusOr<Outcomes> answer) {
  const bool refused = !HasProgress(answer, TxnProgress::kLocked) && !HasProgress(answer, TxnProgress::kDone);
  {
    MutexLock lock(mutex_);
    const auto found = running_.find(attempt.random);
    if (found == running_.end() || !found->second.reply.asked()) return false;
    if (Invariants::enabled()) CheckInvariants(found->second);
    found->second.answers[part] = std::move(answer);
    if (--found->second.missing > 0 && !refused) return true;
  }
  StopLocking(attempt);
  return true;
}

void AttemptTable::StopLocking(const TxnAttempt& attempt) {
  ReleasableMutexLock lock(mutex_);
  const auto found = running_.find(attempt.random);
  if (found == running_.end()) return;
  Reply<LockAnswers> reply = std::exchange(found->second.reply, {});
  LockAnswers answers = std::exchange(found->second.answers, {});
  lock.Unlock();
  reply(std::move(answers));
}

void AttemptTable::YieldIf(absl::FunctionRef<bool(const Locking&)> matches) {
  std::vector<TxnAttempt> yielding;
  {
    MutexLock lock(mutex_);
    for (const auto& [id, running] : running_) {
      if (matches(running)) yielding.push_back(running.attempt);
    }
  }
  for (const TxnAttempt& attempt : yielding) StopLocking(attempt);
}

void AttemptTable::End(const TxnAttempt& attempt) {
  MutexLock lock(mutex_);
  running_.erase(attempt.random);
}

void AttemptTable::Abandon(const TxnAttempt& attempt) {
  MutexLock lock(mutex_);
  if (running_.erase(attempt.random) > 0) last_abandoned_ = std::max(last_abandoned_, attempt.random.low);
}

AttemptState AttemptTable::StateOf(const TxnAttempt& attempt) const {
  MutexLock lock(mutex_);
  if (running_.contains(attempt.random)) return AttemptState::kRunning;
  const auto [process, number] = attempt.random;
  return process == process_ && number > last_abandoned_ ? AttemptState::kEnded : AttemptState::kUnknown;
}

std::set<ShardId> AttemptTable::ShardsOfSlowAttempts() {
  std::set<ShardId> shards;
  MutexLock lock(mutex_);
  for (const auto& [id, running] : running_) {
    if (id.low <= last_listed_ && running.reply.asked()) shards.insert(running.shards.begin(), running.shards.end());
  }
  last_listed_ = last_number_;
  return shards;
}

bool AttemptTable::empty() const {
  MutexLock lock(mutex_);
  return running_.empty();
}

void AttemptTable::CheckInvariants(const Running& locking) const {
  const std::vector<ShardId>& shards = locking.shards;
  CHECK(std::ranges::adjacent_find(shards, std::greater_equal()) == shards.end()) << "each shard has one part";
  CHECK_EQ(locking.attempt.home, shards.front()) << "the home splits first, so a seal aborts nothing committed";
  const auto [process, number] = locking.attempt.random;
  CHECK(process == process_ && number <= last_number_);
  CHECK_EQ(locking.answers.size(), shards.size());
  const auto is_open = [](const auto& answer) { return absl::IsCancelled(answer.status()); };
  const size_t open = std::ranges::count_if(locking.answers, is_open);
  CHECK(locking.missing > 0 && locking.missing <= open) << "an attempt waits only for Locks that are unanswered";
}

}  // namespace troupe::txn
