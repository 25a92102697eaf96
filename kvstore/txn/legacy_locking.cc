#include "kvstore/txn/legacy_locking.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "kvstore/store/fan_in.h"

namespace troupe::txn {
namespace {

// A waiter that holds a lock gives up after this, well before the lock is overdue.
constexpr Duration kMaxHold = absl::Milliseconds(600);
// While the home is unreachable, no resolver can take the locks in the other shards.
constexpr Duration kMaxFirstRound = absl::Seconds(1);

}  // namespace

Task<LockRound> LockWithoutAge(Router& router, const LockRequest& request, TxnAttempt attempt) {
  Executor& executor = router.executor();
  const size_t parts = request.parts.size();
  // A read locks only keys that are contended, so it begins with a round that waits.
  const int number = request.only_reads ? request.rounds : request.rounds - 1;
  const bool waits = number % 2 == 1 || router.routes().LeaderOf(attempt.home) == raft::kNobody;
  Instant deadline = request.call.deadline;
  if (number == 0 && !waits) deadline = std::min(deadline, executor.Now() + kMaxFirstRound);
  const auto phase =
      std::make_shared<TxnPart>(TxnPart{.attempt = attempt.Name(), .waits = waits, .only_reads = request.only_reads});
  LockRound round{attempt, LockAnswers(parts, OnlyProgress(TxnProgress::kNoIntent))};
  if (!waits) {
    std::vector<Future<Outcomes>> sent;
    sent.reserve(parts);
    for (size_t i = 0; i < parts; ++i) sent.push_back(request.Send(router, i, phase, deadline));
    auto answers = co_await AllOf(std::move(sent));
    if (answers.ok()) round.answers = *std::move(answers);
    co_return std::move(round);
  }
  for (size_t i = 0; i < parts; ++i) {
    Future<Outcomes> sent = request.Send(router, i, phase, deadline);
    absl::StatusOr<Outcomes> answer = co_await std::move(sent);
    round.answers[i] = std::move(answer);
    if (round.Has(i, TxnProgress::kLocked)) {
      deadline = std::min(deadline, executor.Now() + kMaxHold);
    } else if (!round.Has(i, TxnProgress::kDone)) {
      break;
    }
  }
  co_return std::move(round);
}

}  // namespace troupe::txn
