#include "durable/actors/activation/direct_attempts.h"

#include <utility>

#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxDirectAttempts = 64;

// A step's actor has no state, so deleting that state is no effect.
bool IsPlainSuccess(const pb::TurnResult& turn) {
  return turn.outcome().has_reply() && !turn.has_state() && !turn.has_rows() && turn.events().empty() &&
         turn.sends().empty() && turn.tells().empty() && turn.reminders().empty();
}

}  // namespace

void DirectAttempts::Allow(const std::string& target) {
  attempts_.try_emplace(target, Attempt{.request = outbox_.status().last()});
}

void DirectAttempts::Forbid(const std::string& target) {
  const auto found = attempts_.find(target);
  if (found != attempts_.end() && found->second.phase == Phase::kAllowed) attempts_.erase(found);
}

void DirectAttempts::Begin(const ActorTime& now, const std::function<bool(const std::string&)>& is_delivering_to,
                           std::vector<pb::TurnBatch>& batches) {
  // In the order of the calls, so that a fan-out begins with its first steps.
  for (auto item = outbox_.items().begin(); item != outbox_.items().end() && !attempts_.empty(); ++item) {
    const pb::QueuedMessage& request = item->second.message;
    if (!record_.commits().IsCommitted(item->second.batch)) return;
    const auto attempt = attempts_.find(request.call().actor());
    if (attempt == attempts_.end() || attempt->second.phase != Phase::kAllowed) continue;
    // An earlier message for the same actor must arrive first. And without space, the outcome could not be recorded.
    const bool is_next = attempt->second.request == item->first && !is_delivering_to(attempt->first);
    // A request stays in the outbox during its attempt, and a full outbox would hold up the function.
    const bool is_crowded = at_hosts_ == kMaxDirectAttempts || outbox_.bytes() >= kMaxQueueBytes / 2;
    if (!is_next || is_crowded || !record_.shortage().refusal.ok()) {
      attempts_.erase(attempt);
      continue;
    }
    attempt->second.phase = Phase::kAtHost;
    ++at_hosts_;
    batches.push_back(BatchOf(request, now));
  }
}

pb::TurnBatch DirectAttempts::BatchOf(const pb::QueuedMessage& request, const ActorTime& now) {
  pb::TurnBatch batch;
  batch.set_actor(request.call().actor());
  batch.set_durable(true);
  batch.set_owner(record_.owner_token());
  batch.set_state_after(record_.TakeNumber());
  batch.mutable_load();  // The step's actor has no state.
  batch.set_committed(true);
  batch.set_resumable(true);
  batch.set_movable(true);
  batch.set_time_ms(now.wall_ms);
  // This withdraws the batch unless a place is free. Otherwise it would pass the steps in its type's backlog.
  batch.set_start_counted(true);
  pb::TurnBatch::Turn& turn = *batch.add_turns();
  *turn.mutable_call() = PayloadOf(request.call());
  turn.set_sender(record_.name());
  turn.set_sequence(request.sequence());
  turn.set_id(request.id());
  turn.set_request(true);
  turn.set_attempt(1);
  return batch;
}

void DirectAttempts::OnResults(const std::string& target, absl::StatusOr<pb::TurnResults> results) {
  Attempt& attempt = attempts_.at(target);
  --at_hosts_;
  attempt.phase = Phase::kToDeliver;
  if (!results.ok()) {
    attempt.may_have_run = !PrecedesHandlers(results.status());
    if (ErrorOfCall(results.status()).delivery() != CallError::NOT_DELIVERED) attempt.crash = CauseOf(results.status());
    return;
  }
  // Without a result, the batch was withdrawn or refused, and nothing has run.
  if (results->results().empty()) return;
  attempt.result = std::make_unique<pb::TurnResult>(std::move(*results->mutable_results(0)));
  attempt.may_have_run = attempt.result->booking().empty();
  if (!IsPlainSuccess(*attempt.result)) return;
  attempt.phase = Phase::kSucceeded;
  succeeded_.push_back(target);
}

std::optional<DirectAttempts::Success> DirectAttempts::TakeSuccess() {
  if (succeeded_.empty()) return std::nullopt;
  const auto attempt = attempts_.extract(succeeded_.front());
  succeeded_.erase(succeeded_.begin());
  return Success{attempt.mapped().request, std::move(*attempt.mapped().result->mutable_outcome()->mutable_reply())};
}

bool DirectAttempts::Blocks(const std::string& target) const {
  const auto found = attempts_.find(target);
  return found != attempts_.end() &&
         (found->second.phase == Phase::kAtHost || found->second.phase == Phase::kSucceeded);
}

void DirectAttempts::Annotate(pb::OwnerCall& delivery) const {
  const auto found = attempts_.find(delivery.call().actor());
  for (pb::QueuedMessage& message : *delivery.mutable_messages()) {
    if (message.step() && message.sequence() <= loaded_through_) message.set_may_have_run(true);
    if (found == attempts_.end() || found->second.request != message.sequence()) continue;
    const Attempt& attempt = found->second;
    if (attempt.may_have_run) message.set_may_have_run(true);
    delivery.set_number(attempt.request);
    if (attempt.result != nullptr) *delivery.mutable_first_attempt() = *attempt.result;
    delivery.set_first_attempt_crash(attempt.crash);
  }
}

}  // namespace troupe::durable
