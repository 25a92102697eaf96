#include "durable/actors/activation/turn_runner.h"

#include <xxhash.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/reminders.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/journal_rows.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxCountedCrashes = 65536;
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
  turn.set_request(message.has_tag());
}

// The same for all attempts of an ask.
std::optional<AskId> StableIdOf(const actor::v1::Call& call) {
  if (const std::string& key = call.idempotency_key(); !key.empty()) {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    return AskId(hash.high64, hash.low64);
  }
  if (!call.has_request_id()) return std::nullopt;
  const std::string& client = call.request_id().client();
  return AskId(XXH3_64bits(client.data(), client.size()), call.request_id().sequence());
}

// Two actors may use the same idempotency key.
AskId CrashKeyOf(const actor::v1::Call& call) {
  const AskId id = StableIdOf(call).value_or(AskId());
  return {XXH3_64bits_withSeed(call.actor().data(), call.actor().size(), id.first), id.second};
}

void AddAskTurn(pb::TurnBatch& batch, const pb::OwnerCall& ask, AskId id) {
  pb::TurnBatch::Turn& turn = *batch.add_turns();
  *turn.mutable_call() = PayloadOf(ask.call());
  turn.set_read_only(ask.read_only());
  turn.set_id_high(id.first);
  turn.set_id_low(id.second);
  if (!ask.sender().empty()) turn.set_sender(ask.sender());
  if (!ask.callers().empty()) *turn.mutable_callers() = ask.callers();
}

// A handler's error is stored too, or a retry could succeed after the caller has been told of a failure.
bool NeedsReceipt(const pb::TurnOutcome& outcome) {
  return !outcome.has_failure() || outcome.failure().error().delivery() != CallError::NOT_DELIVERED;
}

}  // namespace

void TurnRunner::Load(std::vector<actor::v1::Event> events, uint64_t host_state) {
  events_ = std::move(events);
  host_state_ = host_state;
  if (inbox_.queue().status().starts() > 0) probe_ = Probe::kNeeded;
}

std::optional<pb::TurnBatch> TurnRunner::NextBatch(const ActorTime& now) {
  if (record_.shortage().refusal.ok()) inbox_needs_space_ = false;
  if (busy_) return unfinished_.has_value() && !results_.has_value() ? std::optional(Resumption()) : std::nullopt;
  if (inbox_.queue().empty()) backoff_.Reset();
  if (!rows_.Advance()) return std::nullopt;
  const bool committed = record_.commits().IsCommitted(effects_batch_);
  pb::TurnBatch batch;
  if (!needs_commit_ || committed) SelectTurns(batch, now);
  if (!inbox_.queue().empty() || !running_.empty()) checks_suspension_ = false;
  busy_ = !running_.empty() || probe_ == Probe::kSelected || checks_suspension_;
  if (!busy_) {
    search_.Reset();
    if (calls_.empty() && inbox_.queue().empty()) rows_.Need({});
    return std::nullopt;
  }
  if (checks_suspension_) {
    search_.Constrain("", batch);
    batch.clear_required_messages();
    batch.set_suspended_ms(record_.head().suspension().since_ms());
    host_state_ = 0;
  } else {
    search_.Constrain((running_.empty() ? inbox_.queue().front().call() : batch.turns(0).call()).message(), batch);
  }
  batch.set_actor(record_.name());
  batch.set_owner(owner_.token);
  batch.set_resumable(true);
  batch.set_committed(committed);
  batch.set_time_ms(now.wall_ms);
  if (!durable_) return batch;
  batch.set_durable(true);
  static_assert(kDataRowsVersion == kSharedEventRowsVersion);
  batch.set_rows_allowed(owner_.shares_event_rows);
  rows_.MoveInto(batch);
  batch.set_version(record_.commits().version());
  batch.set_schema_version(record_.head().state().version());
  if (host_state_ == 0) {
    pb::TurnBatch::Load& load = *batch.mutable_load();
    if (record_.head().has_state()) *load.mutable_state() = record_.head().state();
    load.set_snapshot(record_.head().journal().snapshot());
    load.set_deleted(record_.head().journal().deleted());
    load.mutable_events()->Add(events_.begin(), events_.end());
  }
  host_state_before_ = std::exchange(host_state_, ++owner_.last_state);
  batch.set_state_before(host_state_before_);
  batch.set_state_after(host_state_);
  return batch;
}

pb::TurnBatch TurnRunner::Resumption() {
  pb::TurnBatch batch;
  batch.set_actor(record_.name());
  batch.set_owner(owner_.token);
  *batch.mutable_resume() = *std::exchange(unfinished_, std::nullopt);
  // A batch that waits at its host is formed anew if its caller has left, or if a nested ask would take it past the
  // queue.
  const auto nested = [](const WaitingCall& ask) { return !ask.call.callers().empty(); };
  const bool outdated = !InboxIsFirst() && calls_.asks().front().abandoned();
  batch.set_withdraw(outdated || std::ranges::any_of(calls_.asks(), nested));
  return batch;
}

void TurnRunner::SelectTurns(pb::TurnBatch& batch, const ActorTime& now) {
  const auto& queued = inbox_.queue().items();
  auto item = queued.begin();
  auto ask = calls_.asks().begin();
  const bool inbox_waits = inbox_.paused(now) || backoff_.waiting(now);
  // An ask passes an inbox that waits after a failure. It follows one that waits for a host.
  const bool inbox_open = !inbox_postponed() && !(inbox_waits && inbox_.failing());
  for (size_t bytes = 0; running_.size() < max_turns_ && bytes < kFullTurnBatchBytes && !record_.commits().full();) {
    const bool has_ask = ask != calls_.asks().end();
    const bool inbox_is_next = item != queued.end() && inbox_open && (!has_ask || item->first <= ask->after_inbox);
    if (!has_ask && (!inbox_is_next || inbox_waits)) return;
    if (has_ask && ask->abandoned()) {
      ask = calls_.Fail(ask, absl::CancelledError());
    } else if (inbox_is_next && !backoff_.may_retry_early(now)) {
      ask = calls_.Fail(ask, backoff_.hostless() ? NoLiveHostError(record_.name()) : host_error_);
    } else if (inbox_is_next) {
      bytes += item->second.bytes;
      if (!SelectQueued((item++)->second, batch, now)) return;
    } else {
      bytes += ask->bytes;
      if (!SelectAsk(ask, batch, now)) return;
    }
  }
}

bool TurnRunner::SelectQueued(const MessageQueue::Item& item, pb::TurnBatch& batch, const ActorTime& now) {
  if (!record_.commits().IsCommitted(item.batch)) return false;
  const uint64_t sequence = item.message.sequence();
  const bool suspect = inbox_.IsSuspect(sequence);
  if (suspect) {
    if (!running_.empty()) return false;
    if (probe_ == Probe::kNeeded) {
      probe_ = Probe::kSelected;
      batch.set_crashes(inbox_.queue().status().starts() + 1);
      return false;
    }
    if (!inbox_.PrepareSuspect(now)) return false;
    batch.set_crashes(inbox_.queue().status().starts());
  }
  AddQueuedTurn(batch, item.message);
  running_.push_back(sequence);
  return !suspect;
}

bool TurnRunner::SelectAsk(WaitingCalls::List::iterator& ask, pb::TurnBatch& batch, const ActorTime& now) {
  ReceiptSearch receipt = durable_ ? FindReceipt(record_, ask->call, now) : ReceiptSearch();
  if (receipt.waits) return false;
  if (receipt.result.has_value()) {
    ++record_.stats().duplicates;
    ask = calls_.Finish(ask, *std::move(receipt.result));
    return true;
  }
  if (!now.IsWaitingFor(owner_.crashes_expire_ms)) owner_.crashes.clear();
  const auto crashes =
      owner_.crashes.empty() ? owner_.crashes.end() : owner_.crashes.find(CrashKeyOf(ask->call.call()));
  const bool suspect = crashes != owner_.crashes.end();
  if (suspect && !running_.empty()) return false;
  if (suspect) batch.set_crashes(crashes->second);
  // Only an actor that is not durable gets asks without an ID, and those never run twice.
  const std::optional<AskId> id = StableIdOf(ask->call.call());
  ask->at_host = true;
  AddAskTurn(batch, (ask++)->call, id.has_value() ? *id : AskId(owner_.token, ++owner_.last_state));
  running_.push_back(0);
  return !suspect;
}

void TurnRunner::OnResults(absl::StatusOr<pb::TurnResults> results, const ActorTime& now) {
  if (ignores_results_ || (checks_suspension_ && (!results.ok() || results->no_host_left()))) {
    ignores_results_ = checks_suspension_ = false;
    search_.Reset();
    host_state_ = 0;
    return EndBatch();
  }
  if (!results.ok()) return OnHostFailed(results.status(), now);
  if (results->has_refused_by() || results->no_host_left()) {
    host_state_ = host_state_before_;
    if (results->no_host_left()) return OnNoHostLeft(now);
    search_.OnRefused(results->refused_by(), ResultOfOutcome(results->refusal()).status());
    return EndBatch();
  }
  if (results->needs_load()) {
    host_state_ = 0;
  } else if (!results->has_unfinished() || !results->results().empty()) {
    search_.OnAccepted();
    if (std::exchange(checks_suspension_, false) || !results->results().empty()) record_.ClearSuspension();
    if (InboxIsFirst()) probe_ = Probe::kNotNeeded;
    if (InboxIsFirst() && !running_.empty()) backoff_.Reset();
  }
  needs_commit_ = results->needs_commit();
  if (results->has_unfinished()) unfinished_ = results->unfinished();
  results_ = *std::move(results);
  applied_ = 0;
  max_turns_ = std::min(2 * max_turns_, kMaxTurnsInBatch);
}

void TurnRunner::OnNoHostLeft(const ActorTime& now) {
  const absl::Status error = search_.OnNoHostLeft();
  if (error.ok()) return EndBatch();
  const CallError::Reason reason = ErrorOfCall(error).reason();
  if (reason == CallError::SUSPENDED) {
    ++record_.stats().suspensions;
    if (durable_ && owner_.marks_suspensions) record_.MarkSuspended(error, now);
    // This has the head checked, since a restore may have replaced the state.
    if (durable_ && InboxIsFirst()) record_.commits().ReplyAfterCommit({.result = error});
  }
  if (reason != CallError::UNKNOWN_MESSAGE) return OnHostFailed(error, now);
  if (!InboxIsFirst()) {
    calls_.Fail(calls_.asks().begin(), error);
  } else if (inbox_.OnNoHandler(error, backoff_.failed_for(now), now)) {
    host_error_ = error;
    backoff_.OnFailure(now);
    probe_ = Probe::kNeeded;
  } else {
    backoff_.Reset();
  }
  EndBatch();
}

void TurnRunner::OnHostFailed(const absl::Status& error, const ActorTime& now) {
  const bool may_have_run = ErrorOfCall(error).delivery() != CallError::NOT_DELIVERED;
  // The caller's router retries this one.
  host_error_ = may_have_run ? Undelivered(CallError::HOST_UNAVAILABLE, CauseOf(error)) : error;
  auto begun = may_have_run ? std::ranges::count(running_, 0) : 0;
  while (!calls_.asks().empty()) {
    const auto ask = calls_.asks().begin();
    // A durable turn has had no effect until it commits.
    calls_.Fail(ask, begun <= 0 ? host_error_ : durable_ ? CountCrash(ask->call, error, now) : error);
    --begun;
  }
  inbox_.OnHostFailed(error);
  backoff_.OnFailure(now);
  probe_ = inbox_.queue().empty() ? Probe::kNotNeeded : Probe::kNeeded;
  search_.Reset();
  host_state_ = 0;
  EndBatch();
}

absl::Status TurnRunner::CountCrash(const pb::OwnerCall& ask, const absl::Status& error, const ActorTime& now) {
  owner_.crashes_expire_ms = now.After(kReceiptRetention);
  if (owner_.crashes.size() >= kMaxCountedCrashes) owner_.crashes.clear();
  const AskId key = CrashKeyOf(ask.call());
  if (++owner_.crashes[key] < kMaxTurnAttempts) return host_error_;
  owner_.crashes.erase(key);
  const std::string text =
      absl::StrCat("its handler was started ", kMaxTurnAttempts, " times, and never finished: ", CauseOf(error));
  return WithDelivery(ApplicationFailure(absl::AbortedError(text)), CallError::NOT_DELIVERED);
}

std::optional<CallResult> TurnRunner::Skip(uint64_t sequence, const ActorTime& now) {
  // What the host then says would be taken to be about the next message. The caller's router retries this error.
  if (busy_ && InboxIsFirst()) {
    return Undelivered(CallError::HOST_UNAVAILABLE,
                       absl::StrCat("a host is at work on the first message of ", record_.name()));
  }
  const size_t before = inbox_.queue().items().size();
  std::optional<CallResult> result = inbox_.Skip(sequence, now);
  if (inbox_.queue().items().size() < before) backoff_.Reset();
  return result;
}

void TurnRunner::Reset() {
  const bool awaits_host = busy_ && !results_.has_value() && !unfinished_.has_value();
  EndBatch();
  busy_ = ignores_results_ = awaits_host;
  checks_suspension_ = false;
  search_.Reset();
  events_ = {};
  host_state_ = 0;
}

void TurnRunner::EndBatch(std::vector<uint64_t> needed_rows) {
  rows_.Need(std::move(needed_rows));
  busy_ = false;
  running_.clear();
  results_.reset();
  unfinished_.reset();
  if (probe_ == Probe::kSelected) probe_ = Probe::kNeeded;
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
    return EndBatch();
  }
  if (!unfinished_.has_value()) return EndBatch({results_->needed_rows().begin(), results_->needed_rows().end()});
  running_.erase(running_.begin(), running_.begin() + applied_);
  results_.reset();
}

bool TurnRunner::ApplyAsk(pb::TurnResult& turn, const ActorTime& now) {
  const auto ask = calls_.asks().begin();
  if (!owner_.crashes.empty()) owner_.crashes.erase(CrashKeyOf(ask->call.call()));
  // Hosts of release 0.3, and the checks of single messages, report a turn above a limit as not delivered.
  if (turn.outcome().failure().error().reason() == CallError::TOO_LARGE) {
    turn.mutable_outcome()->mutable_failure()->mutable_error()->set_delivery(CallError::DELIVERED);
  }
  bool undone = false;
  if (durable_ && !turn.read_only()) {
    // Its caller has been told that it had no effect.
    if (ask->failed_in_cycle) return false;
    // A duplicate may have been in the same batch.
    if (!FindReceipt(record_, ask->call, now).is_new()) return false;
    absl::Status allowed = CheckOutbox(turn, /*responds=*/false);
    allowed.Update(CheckReminders(record_, inbox_, turn));
    // Like any other error that counts as delivered, this one needs a receipt.
    undone = ErrorOfCall(allowed).reason() == CallError::TOO_LARGE;
    if (undone) turn = FailedTurn(std::exchange(allowed, absl::OkStatus()));
    if (allowed.ok()) allowed = record_.AdmitChange(AddsData(ask->call.call(), turn, /*queued=*/false));
    if (!allowed.ok()) {
      calls_.Finish(ask, std::move(allowed));
      return false;
    }
    ApplyEffects(turn, now);
    if (NeedsReceipt(turn.outcome())) StoreReceipt(record_, ask->call, turn.outcome(), now);
  }
  if (!durable_) std::ranges::move(*turn.mutable_tells(), std::back_inserter(tells_));
  calls_.Finish(ask, ResultOfOutcome(std::move(*turn.mutable_outcome())));
  return !undone;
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
    inbox_.OnFailed(allowed, turn, now);
    return false;
  }
  const CallResult result = ResultOfOutcome(std::move(*turn.mutable_outcome()));
  if (!result.ok()) {
    // The nodes of a type that the turn sends to may not have started yet.
    const bool stalled = ErrorOfCall(result.status()).reason() == CallError::UNKNOWN_ACTOR;
    stalled ? inbox_.OnStalled(result.status(), now) : inbox_.OnFailed(result.status(), turn, now);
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
  if (turn.events().empty() && turn.has_rows()) return !turn.rows().frees_space();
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
  if (record_.commits().changed()) effects_batch_ = record_.commits().open_batch();
}

void TurnRunner::ApplyEvents(pb::TurnResult& turn) {
  if (turn.events().empty() && (!turn.has_state() || record_.head().journal().last() == 0)) return;
  pb::ActorJournal& journal = *record_.mutable_head().mutable_journal();
  for (actor::v1::Event& event : *turn.mutable_events()) {
    journal.set_last(journal.last() + 1);
    event.set_sequence(journal.last());
  }
  const size_t events_in_row = owner_.shares_event_rows ? MaxEventsInRow(record_.name()) : 1;
  for (JournalRow& row : EncodeJournalRows(turn.events(), events_in_row)) {
    record_.Put(record_.keys().Event(row.last), std::move(row.value));
  }
  if (!turn.has_state()) {
    std::ranges::move(*turn.mutable_events(), std::back_inserter(events_));
    return;
  }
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
