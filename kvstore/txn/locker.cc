#include "kvstore/txn/locker.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe::txn {
namespace {

constexpr int kMaxBackoffDoublings = 6;
// A request yields for no more outages. On a narrow link, its own large Locks may be what delays the probes.
constexpr int kMaxOutages = 2;

bool IsUnanswered(const absl::Status& error) { return absl::IsUnknown(error) || absl::IsDeadlineExceeded(error); }

// Whether the shard may hold the attempt's Lock, or have it in its queue. kConflict and kBusy do not rule that out: the
// router sends a Lock again when the leader changes, and passes on the first answer that it gets.
bool NeedsRelease(const absl::StatusOr<Outcomes>& answer) {
  if (answer.ok()) return !HasProgress(answer, TxnProgress::kDone);
  return IsUnanswered(answer.status()) || absl::IsCancelled(answer.status());
}

bool HasOnlyYielded(const LockRound& round) {
  const size_t waiting = std::ranges::count(round.answers, absl::StatusCode::kCancelled,
                                            [](const auto& answer) { return answer.status().code(); });
  return waiting > 0 && waiting + round.Count(TxnProgress::kLocked) == round.answers.size();
}

}  // namespace

Task<LockRound> Locker::Lock(LockRequest& request) {
  Executor& executor = router_.executor();
  const int number = request.rounds++;
  if (number > 0) ++retries_;
  if (number > 1) {
    const Duration pause = absl::Microseconds(random_.Below(uint64_t{1000} << std::min(number, kMaxBackoffDoublings)));
    co_await SleepUntil(executor, std::min(executor.Now() + pause, request.call.deadline));
  }
  std::optional<ShardId> silent = outages_.FindSilent(request.parts);
  if (silent.has_value()) ++request.outages;
  for (; silent.has_value(); silent = outages_.FindSilent(request.parts)) {
    const absl::Status back = co_await outages_.AwaitLeader(*silent, request.call.deadline);
    if (!back.ok()) co_return AsDefinite(*silent, back);
  }
  if (executor.Now() >= request.call.deadline) co_return absl::DeadlineExceededError("the time was up");
  co_return co_await LockUntilNotYielded(request);
}

TxnAttempt Locker::NewAttempt(const LockRequest& request) {
  return resolver_.NewAttempt(request.home(), attempts_.NewId());
}

Task<LockRound> Locker::LockUntilNotYielded(const LockRequest& request) {
  std::optional<LockRound> yielded;
  while (true) {
    LockRound round{NewAttempt(request)};
    Future<LockAnswers> pending = SendLocks(request, round);
    // In this order, so that no younger request gets in between.
    if (yielded.has_value()) Release(request, *yielded);
    absl::StatusOr<LockAnswers> answers = co_await std::move(pending);
    if (!answers.ok()) co_return answers.status();
    round.answers = *std::move(answers);
    if (!HasOnlyYielded(round) || outages_.FindSilent(request.parts).has_value()) co_return std::move(round);
    ++retries_;
    yielded = std::move(round);
  }
}

Future<LockAnswers> Locker::SendLocks(const LockRequest& request, LockRound& round) {
  const TxnAttempt& attempt = round.attempt;
  Future<LockAnswers> answers = attempts_.Begin({attempt, request.Shards(), request.outages < kMaxOutages});
  round.running = {nullptr, [this, attempt](void*) { attempts_.Abandon(attempt); }};
  outages_.Watch();
  const auto phase = std::make_shared<TxnPart>(
      TxnPart{.attempt = attempt.Name(), .only_reads = request.only_reads, .age = request.age});
  for (size_t i = 0; i < request.parts.size(); ++i) {
    request.Send(router_, i, phase, request.call.deadline)
        .Then([this, attempt, i, shard = request.parts[i].shard](absl::StatusOr<Outcomes> answer) {
          // An attempt that lacks a vote sends no Commit. Its Release may have overtaken this Lock, or another try of
          // it. kBusy is left out, because that is how every Lock ends that a Release has found in the queue.
          const bool may_remain =
              HasProgress(answer, TxnProgress::kLocked) || HasProgress(answer, TxnProgress::kConflict);
          if (!attempts_.OnAnswer(attempt, i, std::move(answer)) && may_remain)
            (void)resolver_.Release(shard, attempt, "");
        });
  }
  return answers;
}

void Locker::Release(const LockRequest& request, const LockRound& round) {
  attempts_.End(round.attempt);
  for (size_t i = 0; i < round.answers.size(); ++i) {
    if (NeedsRelease(round.answers[i]))
      (void)resolver_.Release(request.parts[i].shard, round.attempt, request.call.traceparent);
  }
}

absl::Status Locker::AsDefinite(ShardId shard, const absl::Status& error) const {
  if (!IsUnanswered(error)) return error;
  return absl::UnavailableError(
      absl::StrCat(router_.routes().Describe(shard), ", and did not answer in time; nothing was done"));
}

absl::Status Locker::WhyNotLocked(const LockRequest& request, const LockRound& round) const {
  absl::Status why = absl::UnavailableError("the keys could not be locked in time; nothing was done");
  for (size_t i = 0; i < round.answers.size(); ++i) {
    const absl::Status& status = round.answers[i].status();
    if (!status.ok() && !absl::IsCancelled(status)) {
      why = AsDefinite(request.parts[i].shard, status);
      if (!absl::IsUnavailable(why)) return why;
    } else if (round.Has(i, TxnProgress::kConflict) || round.Has(i, TxnProgress::kBusy)) {
      // The last counts, since a lower shard may only not have released this request's previous attempt yet.
      why = absl::UnavailableError(
          absl::StrCat("the keys in ", ShardName(request.parts[i].shard),
                       " could not be locked in time, because of other transactions or a read snapshot; nothing was "
                       "done; try again, and see `troupe status` if it persists"));
    }
  }
  return why;
}

}  // namespace troupe::txn
