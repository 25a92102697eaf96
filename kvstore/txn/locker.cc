#include "kvstore/txn/locker.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/store/fan_in.h"

namespace troupe::txn {
namespace {

// A waiter that holds a lock gives up after this, well before the lock is overdue.
constexpr Duration kMaxHold = absl::Milliseconds(600);
// While the home is unreachable, no resolver can take the locks in the other shards.
constexpr Duration kMaxFirstRound = absl::Seconds(1);
constexpr int kMaxBackoffDoublings = 6;

}  // namespace

bool LockRound::Has(size_t part, TxnProgress progress) const {
  if (part >= answers.size() || !answers[part].ok()) return false;
  return answers[part]->front().progress == progress &&
         (progress != TxnProgress::kLocked || answers[part]->size() == 2);
}

bool LockRound::AllHave(TxnProgress progress) const {
  for (size_t i = 0; i < parts; ++i) {
    if (!Has(i, progress)) return false;
  }
  return true;
}

Task<LockRound> Locker::Lock(const std::vector<ShardSteps>& parts, int number, bool only_reads, TxnCall call) {
  Executor& executor = router_.executor();
  if (number > 0) ++retries_;
  if (number > 1) {
    const Duration pause = absl::Microseconds(random_.Below(uint64_t{1000} << std::min(number, kMaxBackoffDoublings)));
    co_await SleepUntil(executor, std::min(executor.Now() + pause, call.deadline));
  }
  LockRound round{.attempt = resolver_.NewAttempt(parts.front().shard, {random_.Next(), random_.Next()}),
                  .parts = parts.size()};
  if (executor.Now() >= call.deadline) co_return std::move(round);
  const bool waits = number % 2 == 1 || router_.routes().LeaderOf(round.attempt.home) == raft::kNobody;
  if (number == 0 && !waits) call.deadline = std::min(call.deadline, executor.Now() + kMaxFirstRound);
  const auto phase =
      std::make_shared<TxnPart>(TxnPart{.attempt = round.attempt.Name(), .waits = waits, .only_reads = only_reads});
  const auto send = [&](const ShardSteps& part) {
    WriteKeys lock = part.request;
    lock.part = phase;
    lock.traceparent = call.traceparent;
    return router_.WritePart(part.shard, std::move(lock), call.deadline - executor.Now());
  };
  if (!waits) {
    std::vector<Future<Outcomes>> sent;
    sent.reserve(parts.size());
    for (const ShardSteps& part : parts) sent.push_back(send(part));
    auto answers = co_await AllOf(std::move(sent));
    if (answers.ok()) round.answers = *std::move(answers);
    co_return std::move(round);
  }
  for (size_t i = 0; i < parts.size(); ++i) {
    absl::StatusOr<Outcomes> answer = co_await send(parts[i]);
    round.answers.push_back(std::move(answer));
    if (round.Has(i, TxnProgress::kLocked)) {
      call.deadline = std::min(call.deadline, executor.Now() + kMaxHold);
    } else if (!round.Has(i, TxnProgress::kDone)) {
      break;
    }
  }
  co_return std::move(round);
}

void Locker::Release(const std::vector<ShardSteps>& parts, const LockRound& round, const TxnCall& call) {
  for (size_t i = 0; i < round.answers.size(); ++i) {
    const absl::Status& status = round.answers[i].status();
    if (round.Has(i, TxnProgress::kLocked) || absl::IsUnknown(status) || absl::IsDeadlineExceeded(status)) {
      (void)resolver_.Release(parts[i].shard, round.attempt, call.traceparent);
    }
  }
}

absl::Status Locker::WhyNotLocked(const std::vector<ShardSteps>& parts, const LockRound& round) const {
  absl::Status why;
  for (size_t i = 0; i < round.answers.size(); ++i) {
    const absl::Status& status = round.answers[i].status();
    if (absl::IsUnavailable(status)) {
      why = status;
    } else if (absl::IsUnknown(status) || absl::IsDeadlineExceeded(status)) {
      why = absl::UnavailableError(
          absl::StrCat(router_.routes().Describe(parts[i].shard), ", and did not answer in time; nothing was done"));
    } else if (!status.ok()) {
      return status;
    } else if (!round.Has(i, TxnProgress::kLocked)) {
      // The last counts, since a lower shard may only not have released this request's previous attempt yet.
      why = absl::UnavailableError(
          absl::StrCat("the keys in ", ShardName(parts[i].shard),
                       " could not be locked in time, because of other transactions or a snapshot; nothing was done; "
                       "try again, and see `troupe status` if it persists"));
    }
  }
  return why.ok() ? absl::UnavailableError("the time was up; nothing was done") : why;
}

}  // namespace troupe::txn
