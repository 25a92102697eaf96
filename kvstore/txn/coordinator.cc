#include "kvstore/txn/coordinator.h"

#include <memory>
#include <utility>

#include "kvstore/replica/mutants.h"
#include "kvstore/replica/transaction.h"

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
                                        size_t steps) {
  Outcomes outcomes(steps);
  for (size_t i = 0; i < parts.size(); ++i) {
    if (answers[i].size() != parts[i].positions.size()) {
      return absl::InvalidArgumentError("this request ID was used for another request; give each write its own");
    }
    for (size_t k = 0; k < answers[i].size(); ++k) outcomes[parts[i].positions[k]] = std::move(answers[i][k]);
  }
  return outcomes;
}

bool HasRun(const absl::StatusOr<Outcomes>& answer) {
  return answer.ok() && answer->front().progress == TxnProgress::kDone;
}

}  // namespace

Task<Outcomes> Coordinator::Run(WriteKeys request, TxnCall call) {
  const std::shared_ptr<void> own_id = router_.AssignId(request);
  const size_t steps = request.writes.size();
  const std::vector<ShardSteps> parts = SplitByShard(std::move(request), router_.map());
  bool may_have_committed = false;
  absl::Status failure = absl::UnavailableError("the time was up; nothing was done");
  for (int number = 0; router_.executor().Now() < call.deadline; ++number) {
    const absl::StatusOr<LockRound> round = co_await locker_.Lock(parts, number, /*only_reads=*/false, call);
    if (!round.ok() || round->answers.empty()) break;
    if (round->AllHave(TxnProgress::kDone)) co_return InRequestOrder(parts, AnswersOf(*round), steps);
    if (round->AllHave(TxnProgress::kLocked)) {
      may_have_committed = true;
      absl::StatusOr<std::vector<Outcomes>> answers = co_await CommitAndFinish(parts, *round, call);
      if (answers.ok()) co_return InRequestOrder(parts, *std::move(answers), steps);
      continue;
    }
    locker_.Release(parts, *round, call);
    // The home locks only for an ID that it does not know, and after the earlier attempts have ended there.
    if (round->Has(0, TxnProgress::kLocked)) may_have_committed = false;
    for (size_t i = 0; i < parts.size(); ++i) may_have_committed |= round->Has(i, TxnProgress::kDone);
    const absl::Status why = locker_.WhyNotLocked(parts, *round);
    if (absl::IsAlreadyExists(why) || (!absl::IsUnavailable(why) && !may_have_committed)) co_return why;
    // A retry that the deadline has cut short explains less than the attempt before it.
    if (number == 0 || router_.executor().Now() < call.deadline) failure = why;
  }
  if (!may_have_committed) co_return failure;
  co_return absl::DeadlineExceededError(
      "the transaction did not end in time; it will be done in all shards or in none, but which is not known");
}

Task<std::vector<Outcomes>> Coordinator::CommitAndFinish(const std::vector<ShardSteps>& parts, const LockRound& round,
                                                         TxnCall call) {
  std::vector<ShardId> shards;
  shards.reserve(parts.size());
  for (const ShardSteps& part : parts) shards.push_back(part.shard);
  const auto commit = std::make_shared<TxnPart>(TxnPart{.phase = TxnPart::Phase::kCommit,
                                                        .attempt = round.attempt.Name(),
                                                        .verdict = replica::Tally(AnswersOf(round)),
                                                        .other_shards = {shards.begin() + 1, shards.end()}});
  WriteKeys request{.traceparent = call.traceparent, .part = commit};
  absl::StatusOr<Outcomes> at_home =
      co_await router_.WritePart(shards.front(), std::move(request), call.deadline - router_.executor().Now());
  if (!HasRun(at_home)) {
    if (Planted(ReplicaMutant::kReleasesAfterCommitTimeout)) locker_.Release(parts, round, call);
    // Even a refusal proves nothing, since the router may have sent the Commit twice.
    (co_await resolver_.Resolve(round.attempt, std::move(shards), call)).IgnoreError();
    co_return absl::AbortedError("the Commit was not confirmed");
  }
  ++committed_;
  auto finished = co_await resolver_.Finish(round.attempt, *commit, call);
  if (!finished.ok()) co_return finished.status();
  std::vector<Outcomes> answers;
  answers.reserve(parts.size());
  answers.push_back(*std::move(at_home));
  for (absl::StatusOr<Outcomes>& answer : *finished) {
    // A resolver was faster, or the shard's leader will finish it.
    if (!HasRun(answer)) co_return absl::AbortedError("a Finish was not confirmed");
    answers.push_back(*std::move(answer));
  }
  co_return std::move(answers);
}

}  // namespace troupe::txn
