#include "durable/actors/activation/turn_effects.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/deletion.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/reminders.h"
#include "durable/actors/number_gaps.h"
#include "durable/actors/rows/journal_rows.h"

namespace troupe::durable {
namespace {

// With each snapshot. A longer journal shrinks over several of them.
constexpr uint64_t kMaxTruncatedEvents = 200;

// A handler's error is stored too, or a retry could succeed after the caller has been told of a failure.
bool NeedsReceipt(const pb::TurnOutcome& outcome) {
  const CallError& error = outcome.failure().error();
  // A handler passes on the CALL_CYCLE of its own ask, whatever that ask's delivery was.
  return error.delivery() != CallError::NOT_DELIVERED && error.reason() != CallError::CALL_CYCLE;
}

}  // namespace

bool TurnEffects::Sends(const pb::TurnResult& turn, bool queued) const {
  return !turn.sends().empty() || (queued && !inbox_.queue().empty() && inbox_.queue().front().has_tag());
}

bool TurnEffects::MustWait(const pb::TurnResult& turn, bool queued) const {
  // A restart would drop the entries that the withdrawals name.
  if (record_.commits().full() || run_.has_withdrawals()) return true;
  return outbox_.queue().full() && Sends(turn, queued) && outbox_.queue().status().failures() == 0 &&
         !record_.shortage().total;
}

bool TurnEffects::ApplyAsk(pb::TurnResult& turn, const ActorTime& now) {
  const auto ask = calls_.asks().begin();
  // The checks of single messages report a turn above a limit as not delivered, although its handler has run.
  if (turn.outcome().failure().error().reason() == CallError::TOO_LARGE) {
    turn.mutable_outcome()->mutable_failure()->mutable_error()->set_delivery(CallError::DELIVERED);
  }
  bool undone = false;
  if (durable_ && !turn.read_only()) {
    // Its caller has been told that it had no effect.
    if (ask->failed_in_cycle) return false;
    // A duplicate may have been in the same batch.
    if (!FindReceipt(record_, ask->call, now).is_new()) return false;
    absl::Status allowed = turn.sends().empty() ? absl::OkStatus() : outbox_.CheckSpace();
    if (!turn.sends().empty() && ask->call.callers().empty()) allowed.Update(outbox_.CheckCongestion());
    allowed.Update(CheckReminders(record_, inbox_, turn, /*for_client=*/ask->call.callers().empty()));
    // Like any other error that counts as delivered, this one needs a receipt.
    undone = ErrorOfCall(allowed).reason() == CallError::TOO_LARGE;
    if (undone) turn = FailedTurn(std::exchange(allowed, absl::OkStatus()));
    if (allowed.ok()) allowed = record_.AdmitChange(AddsData(ask->call.call(), turn, /*queued=*/false));
    if (!allowed.ok()) {
      calls_.Finish(ask, std::move(allowed));
      return false;
    }
    ApplyEffects(turn, now);
    if (NeedsReceipt(turn.outcome())) StoreReceipt(record_, ask->call, turn.outcome(), now, turn.undecodable());
  }
  if (!durable_) std::ranges::move(*turn.mutable_tells(), std::back_inserter(record_.commits().ready_tells()));
  calls_.Finish(ask, ResultOfOutcome(std::move(*turn.mutable_outcome())));
  return !undone && !turn.deletes_actor();
}

bool TurnEffects::ApplyQueued(uint64_t sequence, pb::TurnResult& turn, const ActorTime& now) {
  // An earlier turn may have failed, or have cancelled this tick.
  if (inbox_.queue().empty() || inbox_.queue().front().sequence() != sequence) return false;
  if (!record_.AdmitChange(AddsData(inbox_.queue().front().call(), turn, /*queued=*/true)).ok()) {
    inbox_needs_space_ = true;
    inbox_.OnPostponed();
    return false;
  }
  record_.commits().AddTrace(TraceContextOf(inbox_.queue().front().call()));
  if (const absl::Status space = outbox_.CheckSpace(); !space.ok() && Sends(turn, /*queued=*/true)) {
    inbox_.OnStalled(space, turn, now);
    return false;
  }
  if (const absl::Status allowed = CheckReminders(record_, inbox_, turn, /*for_client=*/false); !allowed.ok()) {
    inbox_.OnFailed(allowed, turn, now);
    return false;
  }
  if (run_.is_run()) return ApplyReplay(turn, now);
  const CallResult result = ResultOfOutcome(std::move(*turn.mutable_outcome()));
  if (!result.ok()) {
    OnQueuedFailure(result.status(), turn, now);
    return true;
  }
  inbox_.OnHandled(result, now);
  ApplyEffects(turn, now);
  return !turn.deletes_actor();
}

// A function whose commands were not applied is ahead of its run's history, so its instance is of no further use.
bool TurnEffects::ApplyReplay(pb::TurnResult& turn, const ActorTime& now) {
  absl::Status status = ResultOfOutcome(turn.outcome()).status();
  if (status.ok()) status = run_.CheckCommands(turn);
  const bool rejects_input = turn.undecodable() && run_.is_new();
  if (!status.ok() && !rejects_input) {
    OnQueuedFailure(status, turn, now);
    return false;
  }
  inbox_.OnHandled(actor::v1::Reply(), now);
  if (status.ok()) return run_.OnCommands(turn);
  run_.OnInputRejected(status);
  return false;
}

void TurnEffects::OnQueuedFailure(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now) {
  // The nodes of a type that the turn sends to may not have started yet.
  const bool stalled = ErrorOfCall(error).reason() == CallError::UNKNOWN_ACTOR;
  stalled ? inbox_.OnStalled(error, turn, now) : inbox_.OnFailed(error, turn, now);
}

bool TurnEffects::AddsData(const actor::v1::Call& call, const pb::TurnResult& turn, bool queued) const {
  if (record_.MayUseDiskReserve(call)) return false;
  if (turn.events().empty() && turn.has_rows()) return !turn.rows().frees_space();
  if (!turn.events().empty() || !turn.sends().empty() || !turn.commands().empty()) return true;
  // Inboxes must drain, and none fills up meanwhile.
  if (queued) return false;
  if (std::ranges::any_of(turn.reminders(), &pb::ActorReminder::has_call)) return true;
  // A turn that leaves the size as it is counts as adding, or a busy counter could use up the reserve with its log.
  if (turn.has_state()) return turn.state().ByteSizeLong() >= record_.head().state().ByteSizeLong();
  return !turn.deletes_state() && turn.reminders().empty();
}

void TurnEffects::ApplyEffects(pb::TurnResult& turn, const ActorTime& now) {
  ApplyEvents(turn);
  if (turn.has_rows()) {
    for (auto& row : *turn.mutable_rows()->mutable_written()) {
      std::string key = record_.keys().Data(row.first);
      row.second.empty() ? record_.Delete(std::move(key)) : record_.Put(std::move(key), std::move(row.second));
    }
  }
  if (turn.deletes_state()) record_.mutable_head().clear_state();
  if (turn.has_state()) record_.mutable_head().mutable_state()->Swap(turn.mutable_state());
  for (pb::QueuedMessage& send : *turn.mutable_sends()) outbox_.Send(std::move(send), now);
  for (actor::v1::Call& tell : *turn.mutable_tells()) record_.commits().TellAfterCommit(std::move(tell));
  UpdateReminders(record_, inbox_, turn);
  if (turn.deletes_actor()) {
    BeginSelfDeletion(record_);
    events_ = {};
  }
  if (record_.commits().changed()) effects_batch_ = record_.commits().open_batch();
}

void TurnEffects::ApplyEvents(pb::TurnResult& turn) {
  if (turn.events().empty() && (!turn.has_state() || record_.head().journal().last() == 0)) return;
  pb::ActorJournal& journal = *record_.mutable_head().mutable_journal();
  for (actor::v1::Event& event : *turn.mutable_events()) {
    if (event.skipped() != 0) AddGap(*journal.mutable_gaps(), journal.last() + 1, journal.last() + event.skipped());
    journal.set_last(journal.last() + event.skipped() + 1);
    event.set_sequence(journal.last());
  }
  for (JournalRow& row : EncodeJournalRows(turn.events(), MaxEventsInRow(record_.name()))) {
    record_.Put(record_.keys().Event(row.last), std::move(row.value));
  }
  if (!turn.has_state()) {
    std::ranges::move(*turn.mutable_events(), std::back_inserter(events_));
    return;
  }
  journal.set_snapshot(journal.last());
  events_ = {};
  const uint64_t stored = UsedBetween(journal.gaps(), journal.truncated() + 1, journal.last() + 1);
  if (turn.keep_events() == 0 || turn.keep_events() >= stored) return;
  for (uint64_t surplus = std::min(stored - turn.keep_events(), kMaxTruncatedEvents); surplus > 0; --surplus) {
    journal.set_truncated(FirstEvent(journal));
    record_.Delete(record_.keys().Event(journal.truncated()));
  }
}

}  // namespace troupe::durable
