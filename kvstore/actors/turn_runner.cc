#include "kvstore/actors/turn_runner.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"
#include "kvstore/actors/actor_limits.h"
#include "kvstore/actors/receipts.h"
#include "kvstore/actors/reminders.h"

namespace troupe::durable {
namespace {

constexpr Duration kHostRetryPause = absl::Milliseconds(500);
// A batch that has this much takes no further turn.
constexpr size_t kFullTurnBatchBytes = 256 << 10;
// With each snapshot. A longer journal shrinks over several of them.
constexpr uint64_t kMaxTruncatedEvents = 200;

void AddQueuedTurn(pb::TurnBatch& batch, const pb::QueuedMessage& message) {
  pb::TurnBatch::Turn& turn = *batch.add_turns();
  *turn.mutable_call() = message.call();
  turn.set_sender(message.sender());
  turn.set_sequence(message.sequence());
  turn.set_reminder(message.reminder());
  turn.set_missed_ticks(message.missed_ticks());
}

void AddAskTurn(pb::TurnBatch& batch, const pb::OwnerCall& ask) {
  pb::TurnBatch::Turn& turn = *batch.add_turns();
  *turn.mutable_call() = PayloadOf(ask.call());
  turn.set_read_only(ask.read_only());
  if (ask.sender().empty()) return;
  turn.set_sender(ask.sender());
  *turn.mutable_callers() = ask.callers();
}

}  // namespace

void TurnRunner::Load(std::vector<actor::v1::Event> events, uint64_t host_state) {
  events_ = std::move(events);
  host_state_ = host_state;
}

std::optional<pb::TurnBatch> TurnRunner::NextBatch(const ActorTime& now) {
  if (record_.shortage().refusal.ok()) inbox_needs_space_ = false;
  const bool committed = record_.commits().IsCommitted(effects_batch_);
  if (busy() || (needs_commit_ && !committed) || (calls_.asks().empty() && inbox_.queue().empty())) return std::nullopt;
  pb::TurnBatch batch;
  SelectTurns(batch, now);
  if (!busy()) return std::nullopt;
  batch.set_actor(record_.name());
  batch.set_owner(owner_.token);
  batch.set_committed(committed);
  batch.set_time_ms(now.wall_ms);
  if (!durable_) return batch;
  batch.set_durable(true);
  batch.set_version(record_.commits().version());
  if (host_state_ == 0) {
    pb::TurnBatch::Load& load = *batch.mutable_load();
    if (record_.head().has_state()) *load.mutable_state() = record_.head().state();
    load.set_snapshot(record_.head().journal().snapshot());
    load.mutable_events()->Add(events_.begin(), events_.end());
  }
  batch.set_state_before(std::exchange(host_state_, ++owner_.last_state));
  batch.set_state_after(host_state_);
  return batch;
}

void TurnRunner::SelectTurns(pb::TurnBatch& batch, const ActorTime& now) {
  const auto& queued = inbox_.queue().items();
  auto item = queued.begin();
  auto ask = calls_.asks().begin();
  for (size_t bytes = 0; running_.size() < max_turns_ && bytes < kFullTurnBatchBytes && !record_.commits().full();) {
    const bool has_ask = ask != calls_.asks().end();
    if (has_ask && (ask->abandoned() || (inbox_.paused(now) && now.IsWaitingFor(host_retry_ms_)))) {
      ask = calls_.Fail(ask, ask->abandoned() ? absl::CancelledError() : host_error_);
      continue;
    }
    // An ask passes an inbox that is paused after a failure. It ends a pause that was for want of a host.
    const bool inbox_open = !inbox_postponed() && (!inbox_.paused(now) || (has_ask && !inbox_.failing()));
    if (item != queued.end() && inbox_open && (!has_ask || item->first <= ask->after_inbox)) {
      const uint64_t sequence = item->first;
      const bool suspect = inbox_.IsSuspect(sequence);
      if (!record_.commits().IsCommitted(item->second.batch)) return;
      if (suspect && (busy() || !inbox_.PrepareSuspect(now))) return;
      AddQueuedTurn(batch, item->second.message);
      running_.push_back(sequence);
      if (suspect) return;
      bytes += (item++)->second.bytes;
      continue;
    }
    if (!has_ask) return;
    ReceiptSearch receipt = durable_ ? FindReceipt(record_, ask->call, now) : ReceiptSearch();
    if (receipt.waits) return;
    if (receipt.result.has_value()) {
      ++record_.stats().duplicates;
      ask = calls_.Finish(ask, *std::move(receipt.result));
      continue;
    }
    AddAskTurn(batch, ask->call);
    running_.push_back(0);
    bytes += (ask++)->bytes;
  }
}

void TurnRunner::OnResults(absl::StatusOr<pb::TurnResults> results, const ActorTime& now) {
  if (!results.ok()) return OnHostFailed(results.status(), now);
  if (results->needs_load()) host_state_ = 0;
  needs_commit_ = results->needs_commit();
  results_ = *std::move(results);
  applied_ = 0;
  host_retry_ms_ = 0;
  max_turns_ = std::min(2 * max_turns_, kMaxTurnsInBatch);
}

void TurnRunner::OnHostFailed(const absl::Status& error, const ActorTime& now) {
  const CallError details = ErrorOfCall(error);
  // The caller's router retries this one.
  host_error_ =
      details.delivery() == CallError::NOT_DELIVERED ? error : Undelivered(CallError::HOST_UNAVAILABLE, CauseOf(error));
  // A durable turn has had no effect until it commits.
  size_t begun = durable_ ? 0 : running_.size();
  while (!calls_.asks().empty()) {
    calls_.Fail(calls_.asks().begin(), begun > 0 ? error : host_error_);
    if (begun > 0) --begun;
  }
  inbox_.OnHostFailed(error, now);
  host_retry_ms_ = now.After(kHostRetryPause);
  running_.clear();
  host_state_ = 0;
}

void TurnRunner::ApplyResults(const ActorTime& now) {
  if (!results_.has_value()) return;
  for (; applied_ < results_->results_size() && std::cmp_less(applied_, running_.size()); ++applied_) {
    if (record_.commits().full()) return;
    const uint64_t sequence = running_[static_cast<size_t>(applied_)];
    pb::TurnResult& turn = *results_->mutable_results(applied_);
    if (sequence == 0 ? ApplyAsk(turn, now) : ApplyQueued(sequence, turn, now)) continue;
    // The remaining turns have seen the wrong state, and will run again.
    host_state_ = 0;
    max_turns_ = 1;
    break;
  }
  results_.reset();
  running_.clear();
}

bool TurnRunner::ApplyAsk(pb::TurnResult& turn, const ActorTime& now) {
  const auto ask = calls_.asks().begin();
  if (durable_ && !turn.read_only()) {
    // A duplicate may have been in the same batch.
    if (!FindReceipt(record_, ask->call, now).is_new()) return false;
    absl::Status allowed = CheckOutbox(turn, /*responds=*/false);
    allowed.Update(CheckReminders(record_, inbox_, turn));
    if (allowed.ok()) allowed = record_.AdmitChange(AddsData(ask->call.call(), turn, /*queued=*/false));
    if (!allowed.ok()) {
      calls_.Finish(ask, std::move(allowed));
      return false;
    }
    ApplyEffects(turn, now);
    // A handler's error is stored too, or a retry could succeed after the caller has been told of a failure.
    if (turn.outcome().failure().error().delivery() != CallError::NOT_DELIVERED) {
      StoreReceipt(record_, ask->call, turn.outcome(), now);
    }
  }
  calls_.Finish(ask, ResultOfOutcome(std::move(*turn.mutable_outcome())));
  return true;
}

bool TurnRunner::ApplyQueued(uint64_t sequence, pb::TurnResult& turn, const ActorTime& now) {
  // An earlier turn may have failed, or have cancelled this tick.
  if (inbox_.queue().empty() || inbox_.queue().front().sequence() != sequence) return false;
  if (!record_.AdmitChange(AddsData(inbox_.queue().front().call(), turn, /*queued=*/true)).ok()) {
    inbox_needs_space_ = true;
    inbox_.OnPostponed();
    return false;
  }
  record_.commits().AddTrace(TraceContextOf(inbox_.queue().front().call()));
  if (const absl::Status space = CheckOutbox(turn, inbox_.queue().front().has_tag()); !space.ok()) {
    inbox_.OnStalled(space, now);
    return false;
  }
  if (const absl::Status allowed = CheckReminders(record_, inbox_, turn); !allowed.ok()) {
    inbox_.OnFailed(allowed, now);
    return false;
  }
  const CallResult result = ResultOfOutcome(std::move(*turn.mutable_outcome()));
  if (!result.ok()) {
    // The nodes of a type that the turn sends to may not have started yet.
    const bool stalled = ErrorOfCall(result.status()).reason() == CallError::UNKNOWN_ACTOR;
    stalled ? inbox_.OnStalled(result.status(), now) : inbox_.OnFailed(result.status(), now);
    return true;
  }
  inbox_.OnHandled(result, now);
  ApplyEffects(turn, now);
  return true;
}

absl::Status TurnRunner::CheckOutbox(const pb::TurnResult& turn, bool responds) const {
  size_t bytes = 0;
  for (const pb::QueuedMessage& send : turn.sends()) bytes += send.ByteSizeLong();
  const MessageQueue& queue = outbox_.queue();
  if (queue.HasSpace(static_cast<size_t>(turn.sends_size()) + (responds ? 1 : 0), bytes)) return absl::OkStatus();
  const std::string& cause = queue.status().error();
  return Undelivered(CallError::MAILBOX_FULL,
                     absl::StrCat("the outbox of ", record_.name(), " is full, with ", queue.items().size(),
                                  " messages: retry later", cause.empty() ? "" : " (" + cause + ")"));
}

bool TurnRunner::AddsData(const actor::v1::Call& call, const pb::TurnResult& turn, bool queued) const {
  if (record_.MayUseDiskReserve(call)) return false;
  if (!turn.events().empty() || !turn.sends().empty()) return true;
  // Inboxes must drain, and none fills up meanwhile.
  if (queued) return false;
  if (std::ranges::any_of(turn.reminders(), &pb::ActorReminder::has_call)) return true;
  // A turn that leaves the size as it is counts as adding, or a busy counter could use up the reserve with its log.
  if (turn.has_state()) return turn.state().ByteSizeLong() >= record_.head().state().ByteSizeLong();
  return !turn.deletes_state() && turn.reminders().empty();
}

void TurnRunner::ApplyEffects(pb::TurnResult& turn, const ActorTime& now) {
  ApplyEvents(turn);
  if (turn.deletes_state()) record_.mutable_head().clear_state();
  if (turn.has_state()) record_.mutable_head().mutable_state()->Swap(turn.mutable_state());
  for (pb::QueuedMessage& send : *turn.mutable_sends()) outbox_.Send(std::move(send), now);
  UpdateReminders(record_, inbox_, turn);
  if (record_.commits().changed()) effects_batch_ = record_.commits().open_batch();
}

void TurnRunner::ApplyEvents(pb::TurnResult& turn) {
  if (turn.events().empty() && (!turn.has_state() || record_.head().journal().last() == 0)) return;
  pb::ActorJournal& journal = *record_.mutable_head().mutable_journal();
  for (actor::v1::Event& event : *turn.mutable_events()) {
    journal.set_last(journal.last() + 1);
    event.set_sequence(journal.last());
    record_.Put(record_.keys().Event(journal.last()), event.SerializeAsString());
    events_.push_back(std::move(event));
  }
  if (!turn.has_state()) return;
  journal.set_snapshot(journal.last());
  events_ = {};
  if (turn.keep_events() == 0 || turn.keep_events() >= journal.last()) return;
  const uint64_t through = std::min(journal.last() - turn.keep_events(), journal.truncated() + kMaxTruncatedEvents);
  while (journal.truncated() < through) {
    journal.set_truncated(journal.truncated() + 1);
    record_.Delete(record_.keys().Event(journal.truncated()));
  }
}

}  // namespace troupe::durable
