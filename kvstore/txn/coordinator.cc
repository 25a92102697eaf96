#include "kvstore/txn/coordinator.h"

#include <memory>
#include <utility>

#include "kvstore/replica/commands/transaction.h"
#include "kvstore/service/replan.h"

namespace troupe::txn {
namespace {

// All of them are OK.
std::vector<Outcomes> AnswersOf(const LockRound& round) {
  std::vector<Outcomes> answers;
  answers.reserve(round.answers.size());
  for (const absl::StatusOr<Outcomes>& answer : round.answers) answers.push_back(*answer);
  return answers;
}

absl::StatusOr<Outcomes> InRequestOrder(const std::vector<ShardSteps>& parts, std::vector<Outcomes> answers,
                                        size_t steps, const std::vector<uint16_t>& slots, const ShardMap& map) {
  Outcomes outcomes(steps);
  for (size_t i = 0; i < parts.size(); ++i) {
    const std::vector<size_t>& positions = parts[i].positions;
    absl::StatusOr<Outcomes> own = OutcomesOfPart(std::move(answers[i]), parts[i].shard, positions.size(), slots, map);
    if (!own.ok()) return own;
    for (size_t k = 0; k < positions.size(); ++k) outcomes[positions[k]] = std::move((*own)[k]);
  }
  return outcomes;
}

// A shard locks only for a request ID that it does not know. If its part writes, the earlier attempts have ended there.
bool ProvesThatNoneHasCommitted(const LockRequest& request, const LockRound& round) {
  for (size_t i = 0; i < request.parts.size(); ++i) {
    if (round.Has(i, TxnProgress::kLocked) && !replica::IsReadOnly(request.parts[i].request)) return true;
  }
  return false;
}

}  // namespace

Task<Outcomes> Coordinator::Run(WriteKeys request, ShardMap map, TxnCall call) {
  const RequestId id = request.id;
  const std::vector<uint16_t> slots = SlotsOfSteps(request);
  const size_t steps = request.writes.size();
  const AgeSource::Ticket ticket = ages_.Assign(id, router_.executor().Now(), call.deadline);
  LockRequest locks{SplitByShard(std::move(request), map), std::move(call), ticket.age};
  absl::StatusOr<std::vector<Outcomes>> answers = co_await RunAttempts(locks);
  if (answers.ok()) co_return InRequestOrder(locks.parts, *std::move(answers), steps, slots, map);
  ages_.KeepForRetry(id, ticket);
  co_return answers.status();
}

Task<std::vector<Outcomes>> Coordinator::RunAttempts(LockRequest& request) {
  const auto left = [&] { return request.call.deadline - router_.executor().Now(); };
  // The other half is for the Lock that passes at the last moment.
  const Duration needed_to_commit = TimeToCommit(left()) / 2;
  bool may_have_committed = false;
  absl::Status failure = absl::UnavailableError("the keys could not be locked in time; nothing was done");
  while (left() > absl::ZeroDuration()) {
    if (router_.routes().HasSplit(request.home())) {
      co_return may_have_committed ? SplitAfterUnknownOutcome() : SplitError(request.home());
    }
    const absl::StatusOr<LockRound> round = co_await locker_.Lock(request);
    if (absl::IsUnavailable(round.status())) failure = round.status();
    if (!round.ok()) break;
    if (round->AllHave(TxnProgress::kDone)) {
      locker_.Release(request, *round);
      co_return AnswersOf(*round);
    }
    if (round->AllHave(TxnProgress::kLocked) && left() >= needed_to_commit) {
      may_have_committed = true;
      absl::StatusOr<std::vector<Outcomes>> answers = co_await CommitAndFinish(request, *round);
      if (answers.ok()) co_return std::move(answers);
      continue;
    }
    locker_.Release(request, *round);
    if (ProvesThatNoneHasCommitted(request, *round)) may_have_committed = false;
    may_have_committed |= round->Count(TxnProgress::kDone) > 0;
    if (round->AllHave(TxnProgress::kLocked)) break;
    const absl::Status why = locker_.WhyNotLocked(request, *round);
    if (!absl::IsUnavailable(why) && !may_have_committed) co_return why;
    if (absl::IsAlreadyExists(why)) co_return IdInUseAfterUnknownOutcome();
    // A retry that the deadline has cut short explains less than the attempt before it.
    if (request.rounds == 1 || left() > absl::ZeroDuration()) failure = why;
  }
  if (!may_have_committed) co_return failure;
  co_return absl::DeadlineExceededError(
      "the transaction did not end in time; it will be done in all shards or in none, but which is not known");
}

Task<std::vector<Outcomes>> Coordinator::CommitAndFinish(const LockRequest& locked, const LockRound& round) {
  const TxnCall& call = locked.call;
  std::vector<ShardId> shards = locked.Shards();
  const auto commit = std::make_shared<TxnPart>(TxnPart{.phase = TxnPart::Phase::kCommit,
                                                        .attempt = round.attempt.Name(),
                                                        .verdict = replica::Tally(AnswersOf(round)),
                                                        .other_shards = {shards.begin() + 1, shards.end()}});
  WriteKeys request{.traceparent = call.traceparent, .part = commit};
  absl::StatusOr<Outcomes> at_home =
      co_await router_.WritePart(shards.front(), std::move(request), call.deadline - router_.executor().Now());
  if (!HasProgress(at_home, TxnProgress::kDone)) {
    // Even a refusal proves nothing, since the router may have sent the Commit twice.
    (co_await resolver_.Resolve(round.attempt, std::move(shards), call)).IgnoreError();
    co_return absl::AbortedError("the Commit was not confirmed");
  }
  ++committed_;
  auto finished = co_await resolver_.Finish(round.attempt, *commit, call);
  if (!finished.ok()) co_return finished.status();
  std::vector<Outcomes> answers;
  answers.reserve(shards.size());
  answers.push_back(*std::move(at_home));
  for (absl::StatusOr<Outcomes>& answer : *finished) {
    // A resolver was faster, or the shard's leader will finish it.
    if (!HasProgress(answer, TxnProgress::kDone)) co_return absl::AbortedError("a Finish was not confirmed");
    answers.push_back(*std::move(answer));
  }
  locker_.Finished(round);
  co_return std::move(answers);
}

}  // namespace troupe::txn
