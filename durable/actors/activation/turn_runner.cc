#include "durable/actors/activation/turn_runner.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/reminders.h"
#include "durable/actors/reserved_types.h"

namespace troupe::durable {
namespace {

// At this size, OwnerIdentity::crashes is cleared, which bounds its memory.
constexpr size_t kMaxCountedCrashes = 65536;
// A batch that has this much takes no further turn.
constexpr size_t kFullTurnBatchBytes = 256 << 10;
// A worker's batch carries a state up to this size in any case, so that each free worker can take it.
constexpr size_t kSmallStateBytes = 16 << 10;

pb::TurnBatch::Turn TurnOfQueued(const pb::QueuedMessage& message, uint32_t attempt) {
  pb::TurnBatch::Turn turn;
  *turn.mutable_call() = message.call();
  turn.set_sender(message.sender());
  turn.set_sequence(message.sequence());
  turn.set_reminder(message.reminder());
  turn.set_missed_ticks(message.missed_ticks());
  turn.set_attempt(attempt);
  turn.set_request(message.has_tag());
  if (!message.id().empty()) turn.set_id(message.id());
  return turn;
}

// Returns an ID that all attempts of an ask share, or nothing if the call has no idempotency key and no request ID.
std::optional<AskId> StableIdOf(const actor::v1::Call& call) {
  if (const std::string& key = call.idempotency_key(); !key.empty()) {
    const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
    return AskId(hash.high64, hash.low64);
  }
  if (!call.has_request_id()) return std::nullopt;
  // With the nonce, the asks of two copies of a client get different message IDs.
  const actor::v1::CallId& id = call.request_id();
  return AskId(XXH3_64bits_withSeed(id.client().data(), id.client().size(), id.nonce()), id.sequence());
}

// The key includes the actor's name, because two actors may get the same idempotency key.
AskId CrashKeyOf(const actor::v1::Call& call) {
  const AskId id = StableIdOf(call).value_or(AskId());
  return {XXH3_64bits_withSeed(call.actor().data(), call.actor().size(), id.first), id.second};
}

void AddAskTurn(pb::TurnBatch& batch, WaitingCall& waiting, OwnerIdentity& owner) {
  if (!waiting.at_host) {
    waiting.at_host = true;
    waiting.number = ++owner.last_number;
  }
  ++waiting.possible_starts;
  const pb::OwnerCall& ask = waiting.call;
  // Only an actor that is not durable gets asks without an ID, and those never run twice.
  const AskId id = StableIdOf(ask.call()).value_or(AskId(owner.token, waiting.number));
  pb::TurnBatch::Turn& turn = *batch.add_turns();
  *turn.mutable_call() = PayloadOf(ask.call());
  turn.set_read_only(ask.read_only());
  turn.set_id_high(id.first);
  turn.set_id_low(id.second);
  if (ask.has_map()) *turn.mutable_map() = ask.map();
  if (!ask.sender().empty()) turn.set_sender(ask.sender());
  if (!ask.callers().empty()) *turn.mutable_callers() = ask.callers();
  if (const auto name = ShortNameOf(ask.call().actor()); name.has_value()) {
    turn.set_id(MessageIdOf(*name, turn));
  }
}

// How close a host that has refused a turn came to running it, in ascending order. The error of the closest host
// explains best why the turn cannot run.
enum class Closeness : uint8_t {
  kNoRefusal,
  kCannotLoadState,
  kLacksHandler,
  kCannotDecodeArgument,
  kOtherError,
  kHasAbandonedRun,  // The host can run the turn as soon as that run has ended.
};

Closeness ClosenessOf(const pb::TurnResults& refusal) {
  const CallError::Reason reason = refusal.refusal().failure().error().reason();
  if (!refusal.has_refusal()) return Closeness::kNoRefusal;
  if (refusal.has_abandoned_run()) return Closeness::kHasAbandonedRun;
  if (reason == CallError::SUSPENDED) return Closeness::kCannotLoadState;
  if (reason == CallError::UNKNOWN_MESSAGE) return Closeness::kLacksHandler;
  return refusal.undecodable() ? Closeness::kCannotDecodeArgument : Closeness::kOtherError;
}

}  // namespace

pb::TurnBatch BatchOfDirectCall(WaitingCall& call, OwnerIdentity& owner, int64_t wall_ms) {
  pb::TurnBatch wire;
  AddAskTurn(wire, call, owner);
  wire.set_actor(call.call.call().actor());
  wire.set_owner(owner.token);
  wire.set_awaited(true);
  wire.set_resumable(true);
  wire.set_movable(true);
  wire.set_committed(true);
  wire.set_time_ms(wall_ms);
  return wire;
}

void TurnRunner::AdoptDirectCall() {
  CHECK(idle()) << "only a new activation adopts a direct call";
  batch_.turns.push_back({.queued = false, .number = calls_.asks().front().number});
  batch_.sent_turns = 1;
  batch_.priority = kAskPriority;
  phase_ = Phase::kAtHost;
}

std::optional<pb::TurnBatch> TurnRunner::NextBatch(const ActorTime& now, bool checks_state) {
  // ApplyResults stays in kApplying after the last result only if the host has further results.
  const bool resumes = phase_ == Phase::kApplying && applied_ == results_.results_size();
  if (!resumes && !idle() && phase_ != Phase::kForming) return std::nullopt;
  pb::TurnBatch wire;
  if (resumes) {
    *wire.mutable_resume() = results_.unfinished();
    wire.set_withdraw(IsOutdated());
    batch_.withdrawn = false;
  } else if (!FormBatch(wire, now, checks_state)) {
    return std::nullopt;
  }
  wire.set_actor(record_.name());
  wire.set_owner(owner_.token);
  wire.set_durable(durable_);
  phase_ = Phase::kAtHost;
  return wire;
}

bool TurnRunner::FormBatch(pb::TurnBatch& wire, const ActorTime& now, bool checks_state) {
  // A state check that one host has refused goes on to the next host.
  if (phase_ == Phase::kForming && batch_.purpose == Batch::Purpose::kStateCheck) checks_state = true;
  if (inbox_.empty()) backoff_.Reset();
  if (!rows_.Advance()) return false;

  Batch batch;
  if (!needs_commit_ || effects_.committed()) SelectTurns(batch, wire, now);
  if (batch.turns.empty() && inbox_.empty() && checks_state && record_.head().has_suspension()) {
    batch.purpose = Batch::Purpose::kStateCheck;
    wire.set_suspended_ms(record_.head().suspension().since_ms());
    instance_.state = 0;  // This makes the host load the stored state, which is what is to be checked.
  }
  if (batch.turns.empty() && batch.purpose == Batch::Purpose::kTurns) {
    // The next turn may only be waiting for a commit, as a suspect does while its start is counted. Leaving kForming
    // before that commit would lose the reserved place and the refusals.
    if (record_.commits().idle()) phase_ = Phase::kIdle;
    if (calls_.empty() && inbox_.empty()) rows_.Need({});
    if (idle()) refusals_ = nullptr;
    return false;
  }

  batch.sent_turns = batch.turns.size();
  batch_ = std::move(batch);
  DescribeScheduling(wire, now);
  if (durable_) DescribeState(wire);
  return true;
}

TurnRunner::Turn TurnRunner::FirstTurn() const {
  if (batch_.purpose == Batch::Purpose::kReservation) {
    return {.queued = true, .number = inbox_.queue().front().sequence()};
  }
  return batch_.turns.empty() ? Turn() : batch_.turns.front();
}

bool TurnRunner::AwaitsAbandonedRun(Turn turn) const {
  return refusals_ != nullptr && refusals_->turn == turn && refusals_->awaits_abandoned_run;
}

void TurnRunner::DescribeScheduling(pb::TurnBatch& wire, const ActorTime& now) {
  // A host that has refused one turn may well be able to run another.
  if (refusals_ != nullptr && refusals_->turn != FirstTurn()) refusals_ = nullptr;
  if (refusals_ != nullptr) *wire.mutable_refused_by() = refusals_->hosts;
  wire.set_awaits_abandoned_run(AwaitsAbandonedRun(FirstTurn()));
  if (has_place()) *wire.mutable_place() = results_.place();
  if (instance_.host != nullptr) *wire.mutable_last_host() = *instance_.host;
  // All waiting asks count, also those that are not in this batch, because they cannot run before it has ended.
  if (const pb::OwnerCall* ask = calls_.DeepestAsk()) {
    wire.set_awaited(true);
    *wire.mutable_callers() = ask->callers();
  }
  batch_.priority = PriorityOf(wire);
  wire.set_crashes(batch_.crashes);
  wire.set_resumable(true);
  wire.set_movable(true);
  wire.set_committed(effects_.committed());
  wire.set_time_ms(now.wall_ms);
}

void TurnRunner::DescribeState(pb::TurnBatch& wire) {
  const pb::ActorHead& head = record_.head();
  wire.set_rows_allowed(true);
  rows_.MoveInto(wire);
  // A batch with `start_counted` is withdrawn if it has to wait for a place. But this turn has lost its reserved place
  // by asking for rows, and would lose each new reservation in the same way, so it must be allowed to wait.
  if (wire.has_rows()) wire.clear_start_counted();
  wire.set_version(record_.commits().version());
  wire.set_schema_version(head.state().version());
  // A topic's journal has no gaps, because its index needs consecutive positions. It maps them to numbers itself.
  if (record_.number_floor() != 0 && TypeOfActor(record_.name()) != kTopicActorType) {
    wire.set_event_floor(record_.number_floor());
  }
  // A host needs the state unless its instance has it already. So the state is sent when no instance has it, and also
  // when the batch is likely to go to another host. A host that misses it replies with `needs_load`, at the cost of a
  // round trip.
  const size_t state_bytes = head.state().protobuf().size() + run_.MemoryUsage();
  const bool may_move = wire.last_host().worker() != 0 && (wire.has_place() || state_bytes <= kSmallStateBytes);
  const bool loads = instance_.state == 0 || may_move || refusals_ != nullptr || wire.start_counted();
  if (run_.is_run()) {
    run_.DescribeHistory(wire, loads);
  } else if (loads) {
    pb::TurnBatch::Load& load = *wire.mutable_load();
    if (head.has_state()) *load.mutable_state() = head.state();
    load.set_snapshot(head.journal().snapshot());
    load.set_deleted(head.journal().deleted());
    load.mutable_events()->Add(effects_.events().begin(), effects_.events().end());
  }
  batch_.state_before = instance_.state;
  instance_.state = ++owner_.last_number;
  wire.set_state_before(batch_.state_before);
  wire.set_state_after(instance_.state);
}

bool TurnRunner::IsOutdated() const {
  // An ask that has arrived since would give the batch a higher priority, and so an earlier place.
  const pb::OwnerCall* const ask = calls_.DeepestAsk();
  if (ask != nullptr && kAskPriority + static_cast<uint32_t>(ask->callers_size()) > batch_.priority) return true;
  if (inbox_.first_is_withdrawn()) return true;
  // A suspect whose crash has been forgiven since needs less isolation than the batch asks for.
  if (batch_.inbox_is_first()) return batch_.crashes > inbox_.crashes();
  return calls_.asks().front().abandoned();
}

bool TurnRunner::TakeWithdrawal() {
  if (phase_ != Phase::kAtHost || batch_.withdrawn || batch_.begun) return false;
  batch_.withdrawn = IsOutdated();
  return batch_.withdrawn;
}

// Merges the inbox and the asks in the order of their arrival.
void TurnRunner::SelectTurns(Batch& batch, pb::TurnBatch& wire, const ActorTime& now) {
  const auto& queued = inbox_.queue().items();
  auto item = queued.begin();
  auto ask = calls_.asks().begin();
  const bool inbox_waits = inbox_.paused(now) || backoff_.waiting(now);
  // Asks pass an inbox whose first message has failed and waits for its retry, or one bad message would block all
  // callers. They stay behind an inbox that only waits for a host.
  const bool inbox_open = !effects_.inbox_postponed() && !(inbox_waits && inbox_.failing());
  size_t bytes = 0;
  while (batch.turns.size() < max_turns_ && bytes < kFullTurnBatchBytes && !record_.commits().full()) {
    const bool has_ask = ask != calls_.asks().end();
    const bool inbox_is_next = item != queued.end() && inbox_open && (!has_ask || item->first <= ask->after_inbox);
    // An inbox that waits tries again early only for the sake of an ask behind it.
    if (!has_ask && (!inbox_is_next || inbox_waits)) return;
    if (has_ask && ask->abandoned()) {
      ask = calls_.Fail(ask, absl::CancelledError());
    } else if (inbox_is_next && !backoff_.may_retry_early(now)) {
      // The ask must not pass the message, and no host can be tried for that message now.
      ask = calls_.Fail(ask, backoff_.hostless() ? NoLiveHostError(record_.name()) : host_error_);
    } else if (inbox_is_next) {
      bytes += item->second.bytes;
      // SelectQueued may remove the message from the inbox, so the iterator moves on first.
      const MessageQueue::Item& next = item->second;
      ++item;
      if (!SelectQueued(next, batch, wire, now)) return;
    } else if (inbox_open && ask->after_inbox >= inbox_.overflow().first()) {
      // Messages that arrived before the ask are still on disk, so the ask waits until their page is loaded.
      return;
    } else {
      bytes += ask->bytes;
      if (!SelectAsk(ask, batch, wire, now)) return;
    }
  }
}

bool TurnRunner::SelectQueued(const MessageQueue::Item& item, Batch& batch, pb::TurnBatch& wire, const ActorTime& now) {
  // If the message ran before its row is committed, a failed commit could drop it after its handler had started. That
  // does no harm to a run's replay, which has no outside effect.
  if (!record_.commits().IsCommitted(item.batch) && !run_.is_run()) return false;
  if (inbox_.IsWithdrawn(item.message.sequence())) return false;
  if (!item.message.error().empty()) {
    // Its sender has marked it as invalid. Only the first message can be given up, so it waits for the earlier turns.
    if (batch.turns.empty()) inbox_.GiveUpInvalid(now);
    return false;
  }
  const Turn selected{.queued = true, .number = item.message.sequence()};
  const bool suspect = inbox_.IsSuspect(selected.number);
  batch.only_waits = batch.turns.empty() && AwaitsAbandonedRun(selected);
  // A batch that only waits starts no handler, so it must not use up one of the suspect's starts.
  if (suspect && !batch.only_waits && !PrepareSuspect(item.message, batch, wire, now)) return false;

  pb::TurnBatch::Turn& turn = *wire.add_turns();
  turn = TurnOfQueued(item.message, inbox_.NextAttempt(selected.number));
  if (turn.sequence() == inbox_.queue().front().sequence()) turn.set_booking(inbox_.queue().status().booking());
  batch.turns.push_back(selected);
  return !suspect && !batch.only_waits;
}

// A suspect starts in three steps: it reserves a place, counts its start, and runs once that count is committed.
bool TurnRunner::PrepareSuspect(const pb::QueuedMessage& message, Batch& batch, pb::TurnBatch& wire,
                                const ActorTime& now) {
  // A suspect has a batch of its own, so that another crash cannot be blamed on the actor's other turns.
  if (!batch.turns.empty()) return false;
  if (inbox_.GiveUpSuspect(now)) return false;
  batch.crashes = inbox_.crashes();
  // The place comes first. If the suspect waited for a place with its start counted, the loss of its owner during that
  // wait would count as a crash.
  if (!has_place() && !inbox_.start_counted()) {
    batch.purpose = Batch::Purpose::kReservation;
    wire.add_required_messages(message.call().message());
    wire.set_suspect(MessageIdOf(record_.name(), TurnOfQueued(message, /*attempt=*/0)));
    return false;
  }
  // The handler may crash this very process, and a count that is not committed would be lost with it.
  if (!inbox_.CountStart()) return false;
  wire.set_start_counted(true);
  return true;
}

bool TurnRunner::SelectAsk(WaitingCalls::List::iterator& ask, Batch& batch, pb::TurnBatch& wire, const ActorTime& now) {
  // A retry of an ask that has had its turn gets the stored result, and must not run again.
  ReceiptSearch receipt = durable_ ? FindReceipt(record_, ask->call, now) : ReceiptSearch();
  if (receipt.waits) return false;
  if (receipt.result.has_value()) {
    ++record_.stats().duplicates;
    ask = calls_.Finish(ask, *std::move(receipt.result));
    return true;
  }
  // If a copy of its client has an ask in this batch, this one waits for the next. It can then be refused before its
  // handler has run, so that its caller may send it again.
  const auto displaces = [&](const WaitingCall& earlier) {
    return MayDisplace(earlier.call.call().request_id(), ask->call.call().request_id());
  };
  if (durable_ && std::any_of(calls_.asks().begin(), ask, displaces)) return false;
  // An ask that has crashed a host is a suspect, and has a batch of its own.
  if (!now.IsWaitingFor(owner_.crashes_expire_ms)) owner_.crashes.clear();
  const auto crashes =
      owner_.crashes.empty() ? owner_.crashes.end() : owner_.crashes.find(CrashKeyOf(ask->call.call()));
  const bool suspect = crashes != owner_.crashes.end();
  if (suspect && !batch.turns.empty()) return false;
  if (suspect) batch.crashes = crashes->second;
  AddAskTurn(wire, *ask, owner_);
  batch.turns.push_back({.queued = false, .number = ask->number});
  ++ask;
  return !suspect;
}

void TurnRunner::OnResults(absl::StatusOr<pb::TurnResults>&& results, const ActorTime& now) {
  const Phase before = std::exchange(phase_, Phase::kIdle);
  if (before == Phase::kCancelled) return;
  CHECK(before == Phase::kAtHost) << "results without a request";
  if (results.ok() && std::cmp_greater(results->results_size(), batch_.turns.size())) {
    results = CrashError("the host of " + record_.name() + " has reported too many turns");
  }
  if (!results.ok()) {
    // An ask may be reported as not delivered only if it is certain that its handler has never started.
    if (!batch_.begun && PrecedesHandlers(results.status())) {
      DiscountStartsAfter(0);
    } else {
      inbox_.OnUnknownStarts();
    }
    return OnHostFailed(results.status(), now);
  }
  results_ = *std::move(results);
  applied_ = 0;
  if (results_.withdrawn() || results_.has_refused_by() || results_.no_host_left() || results_.needs_load()) {
    return OnNothingRan(now);
  }
  if (results_.has_started_turns()) DiscountStartsAfter(results_.started_turns());
  // A heartbeat without results does not show yet that the host can run the batch.
  if (!results_.has_unfinished() || !results_.results().empty()) OnAccepted();
  batch_.begun = !results_.waiting();
  needs_commit_ = results_.needs_commit();
  max_turns_ = std::min(2 * max_turns_, kMaxTurnsInBatch);
  phase_ = Phase::kApplying;
}

void TurnRunner::OnNothingRan(const ActorTime& now) {
  DiscountStartsAfter(0);
  instance_.state = results_.needs_load() ? 0 : batch_.state_before;
  rows_.Need({});
  if (results_.no_host_left()) return OnNoHostLeft(now);
  phase_ = Phase::kForming;
  // A suspect that has lost its place must wait for another, and must not do so with its start counted.
  if (results_.withdrawn() && !results_.has_place()) inbox_.UncountStart();
  // The batch that waited for an abandoned run has ended. Without this, the next batch would only wait again.
  if (refusals_ != nullptr && refusals_->awaits_abandoned_run) refusals_ = nullptr;
  if (!results_.has_refused_by()) return;
  if (refusals_ == nullptr) refusals_ = std::make_unique<Refusals>(Refusals{.turn = FirstTurn()});
  *refusals_->hosts.Add() = results_.refused_by();
  if (ClosenessOf(results_) > ClosenessOf(refusals_->closest)) refusals_->closest = results_;
}

void TurnRunner::DiscountStartsAfter(size_t started_turns) {
  // The host counts from the start of the batch, which includes the turns whose results are applied already.
  size_t position = batch_.sent_turns - batch_.turns.size();
  auto ask = calls_.asks().begin();
  for (const Turn& turn : batch_.turns) {
    const bool started = position++ < started_turns;
    if (turn.queued) continue;
    if (!started) --ask->possible_starts;
    ++ask;
  }
}

void TurnRunner::OnAccepted() {
  instance_.idle_timeout_ms = results_.idle_timeout_ms();
  // The pointer must change only with the host, because ShardOwner then drops the instance at the previous host.
  const pb::HostId& known = instance_.host == nullptr ? pb::HostId::default_instance() : *instance_.host;
  if (known.node() != results_.host().node() || known.worker() != results_.host().worker()) {
    instance_.host = std::make_shared<pb::HostId>(results_.host());
  }
  // A reservation has run no turn, so it shows nothing about the refusals, the suspension or the backoff.
  if (batch_.purpose == Batch::Purpose::kReservation) return;
  refusals_ = nullptr;
  if (batch_.turns.empty() || !results_.results().empty()) record_.ClearSuspension();
  if (batch_.inbox_is_first()) backoff_.Reset();
}

// Every host has refused the batch, or there is no host. The closest refusal decides what follows.
void TurnRunner::OnNoHostLeft(const ActorTime& now) {
  if (refusals_ != nullptr && refusals_->closest.has_abandoned_run() && !refusals_->awaits_abandoned_run) {
    return AwaitAbandonedRun();
  }
  const std::unique_ptr<Refusals> refusals = std::move(refusals_);
  if (batch_.purpose == Batch::Purpose::kStateCheck) return;  // The actor stays suspended, and no turn has failed.
  absl::Status error = refusals == nullptr ? absl::OkStatus() : ResultOfOutcome(refusals->closest.refusal()).status();
  if (error.ok()) return OnHostFailed(NoLiveHostError(record_.name()), now);  // No host has given a reason.
  const CallError::Reason reason = ErrorOfCall(error).reason();
  const bool undecodable = refusals->closest.undecodable() && !batch_.turns.empty();
  const bool is_step = batch_.inbox_is_first() && !inbox_.queue().empty() && inbox_.queue().front().step();
  if (is_step && (undecodable || reason == CallError::UNKNOWN_MESSAGE)) {
    const std::string step = QuotedExcerpt(inbox_.queue().front().call().message());
    const std::string text = undecodable ? absl::StrCat("no worker can decode the argument of the step ", step,
                                                        "; deploy one that can: ", CauseOf(error))
                                         : absl::StrCat("no worker has the step ", step, "; deploy one that has it");
    return OnNoHandler(Undelivered(CallError::UNKNOWN_MESSAGE, text), now);
  }
  if (undecodable) return FailUndecodableTurn(error);
  if (reason == CallError::UNKNOWN_MESSAGE) return OnNoHandler(std::move(error), now);
  if (reason == CallError::SUSPENDED) OnSuspended(error, now);
  OnHostFailed(error, now);
}

// Sends the next batch back to the node that has the abandoned run, where it waits for that run to end.
void TurnRunner::AwaitAbandonedRun() {
  HostIds& hosts = refusals_->hosts;
  const auto is_there = [&](const pb::HostId& host) { return host.node() == refusals_->closest.refused_by().node(); };
  hosts.erase(std::remove_if(hosts.begin(), hosts.end(), is_there), hosts.end());
  refusals_->awaits_abandoned_run = true;
  inbox_.UncountStart();  // Waiting starts no handler.
  phase_ = Phase::kForming;
}

// No host can decode the first turn's argument, so the refusal becomes that turn's result.
void TurnRunner::FailUndecodableTurn(const absl::Status& error) {
  ++record_.stats().turns;
  ++record_.stats().failed_turns;
  pb::TurnResult& turn = *results_.add_results();
  turn = FailedTurn(error);  // It names no retry policy, so the default applies.
  turn.set_undecodable(true);
  phase_ = Phase::kApplying;
}

// No host can load the actor's state.
void TurnRunner::OnSuspended(const absl::Status& error, const ActorTime& now) {
  ++record_.stats().suspensions;
  if (!durable_) return;
  record_.MarkSuspended(error, now);
  // Nobody awaits this reply. It has the head checked, since a restore may have replaced the state meanwhile.
  if (batch_.inbox_is_first()) record_.commits().ReplyAfterCommit({.result = error});
}

// No host has the first turn's handler. An ask fails at once, but a queued message may wait for a newer host.
void TurnRunner::OnNoHandler(absl::Status&& error, const ActorTime& now) {
  if (!batch_.inbox_is_first()) {
    calls_.Fail(calls_.asks().begin(), error);
    return;
  }
  const bool keeps_waiting = inbox_.OnNoHandler(error, backoff_.failed_for(now), now);
  if (keeps_waiting) {
    host_error_ = std::move(error);
    backoff_.OnFailure(now);
  } else {
    backoff_.Reset();
  }
}

void TurnRunner::OnHostFailed(const absl::Status& error, const ActorTime& now) {
  const bool may_have_run = ErrorOfCall(error).delivery() != CallError::NOT_DELIVERED;
  refusals_ = nullptr;
  rows_.Need({});
  instance_.state = 0;
  // Another host than the last one may have run turns, so no instance is known to be valid. An empty ID says so.
  if (may_have_run && !durable_) instance_.host = std::make_shared<pb::HostId>();
  if (batch_.purpose == Batch::Purpose::kStateCheck) return;
  // This error is for the asks that have had no effect, so it must be one that the caller's router retries.
  host_error_ = may_have_run ? Undelivered(CallError::HOST_UNAVAILABLE, CauseOf(error)) : error;
  uint64_t last_queued = 0;
  for (const Turn& turn : batch_.turns) {
    if (turn.queued) {
      last_queued = turn.number;
    } else if (may_have_run) {
      // A durable turn has had no effect until it commits, so its ask may be retried. Any other ask must not run twice.
      calls_.Fail(calls_.asks().begin(), durable_ ? CountCrash(calls_.asks().front().call, error, now) : error);
    }
  }
  while (!calls_.asks().empty()) calls_.Fail(calls_.asks().begin(), host_error_);
  inbox_.OnHostFailed(error, last_queued);
  backoff_.OnFailure(now);
}

absl::Status TurnRunner::CountCrash(const pb::OwnerCall& ask, const absl::Status& error, const ActorTime& now) {
  owner_.crashes_expire_ms = now.After(kReceiptRetention);
  if (owner_.crashes.size() >= kMaxCountedCrashes) owner_.crashes.clear();
  const AskId key = CrashKeyOf(ask.call());
  if (++owner_.crashes[key] < kMaxTurnAttempts) return host_error_;
  // The router does not retry this error. Otherwise the ask could crash one host after another until its deadline.
  owner_.crashes.erase(key);
  const std::string text =
      absl::StrCat("its handler was started ", kMaxTurnAttempts, " times, and never finished: ", CauseOf(error));
  return WithDelivery(ApplicationFailure(absl::AbortedError(text)), CallError::NOT_DELIVERED);
}

std::optional<CallResult> TurnRunner::Skip(uint64_t sequence, const ActorTime& now) {
  // If the message were skipped now, the host's reply would be taken to be about the next message. The caller's router
  // retries this error.
  if (has_batch() && batch_.inbox_is_first()) {
    return Undelivered(CallError::HOST_UNAVAILABLE,
                       absl::StrCat("a host is at work on the first message of ", record_.name()));
  }
  const size_t before = inbox_.queue().items().size();
  std::optional<CallResult> result = inbox_.Skip(sequence, now);
  if (inbox_.queue().items().size() < before) backoff_.Reset();
  return result;
}

void TurnRunner::AdoptFirstAttempt(const pb::OwnerCall& delivery, const ActorTime& now) {
  if (inbox_.queue().empty() || !inbox_.queue().front().step()) return;
  const pb::QueuedMessage& request = inbox_.queue().front();
  // The attempt has seen an actor without a state.
  if (request.request() != delivery.number() || !idle() || record_.head().has_state() || run_.is_run()) return;
  if (delivery.has_first_attempt()) {
    pb::TurnResult result = delivery.first_attempt();
    effects_.ApplyQueued(request.sequence(), result, now);
    instance_.state = 0;
  } else if (!delivery.first_attempt_crash().empty()) {
    inbox_.OnHostFailed(CrashError(delivery.first_attempt_crash()), request.sequence());
  }
}

void TurnRunner::CancelWithdrawn(const ActorTime& now) {
  if (!inbox_.first_is_withdrawn() || has_batch() || record_.shortage().total) return;
  inbox_.CancelWithdrawn(now);
  backoff_.Reset();
}

void TurnRunner::Reset() {
  backoff_.Reset();
  // The reply to an outstanding request must arrive before the next batch leaves, or it would be taken for the reply to
  // that batch.
  const bool awaits_reply = phase_ == Phase::kAtHost || phase_ == Phase::kCancelled;
  phase_ = awaits_reply ? Phase::kCancelled : Phase::kIdle;
  results_ = {};
  rows_.Need({});
  refusals_ = nullptr;
  effects_.set_events({});
  instance_.state = 0;
}

void TurnRunner::ApplyResults(const ActorTime& now) {
  if (phase_ != Phase::kApplying) return;
  for (; applied_ < results_.results_size(); ++applied_) {
    const Turn turn = batch_.turns.front();
    pb::TurnResult& result = *results_.mutable_results(applied_);
    MakeSpaceForReminders(record_, inbox_, result, now);
    if (effects_.MustWait(result, turn.queued)) return;
    batch_.turns.erase(batch_.turns.begin());
    // An ask whose turn has finished is no longer a suspect.
    if (!turn.queued && !owner_.crashes.empty()) owner_.crashes.erase(CrashKeyOf(calls_.asks().front().call.call()));
    const bool instance_is_valid =
        turn.queued ? effects_.ApplyQueued(turn.number, result, now) : effects_.ApplyAsk(result, now);
    if (instance_is_valid) continue;
    // The remaining turns have seen the wrong state, and will run again. Clearing their results ends the loop.
    instance_.state = 0;
    max_turns_ = 1;
    results_.Clear();
  }
  if (results_.has_unfinished()) return;  // NextBatch asks the host for the further results.
  rows_.Need({results_.needed_rows().begin(), results_.needed_rows().end()});
  if (batch_.purpose == Batch::Purpose::kReservation) {
    phase_ = Phase::kForming;
    // NextBatch tells by this field that the reservation is over. Without it, the suspect would reserve again.
    results_.mutable_place();
  } else {
    phase_ = Phase::kIdle;
    results_ = {};
  }
}

void TurnRunner::CheckInvariants() const {
  CHECK(max_turns_ >= 1 && max_turns_ <= kMaxTurnsInBatch) << "a batch always has space for one turn";
  if (!has_batch()) return;
  CHECK_LE(batch_.turns.size(), batch_.sent_turns) << "a batch gains no turn after it was sent";
  CHECK(batch_.purpose == Batch::Purpose::kTurns || batch_.turns.empty()) << "reservations and checks run no turn";
  CHECK_LE(batch_.turns.size(), batch_.crashes == 0 ? kMaxTurnsInBatch : 1) << "a suspect runs by itself";
  CHECK(batch_.purpose != Batch::Purpose::kReservation || !inbox_.start_counted())
      << "waiting for a reservation must not count as a start";
  auto ask = calls_.asks().begin();
  uint64_t last_queued = 0;
  for (const Turn& turn : batch_.turns) {
    if (turn.queued) {
      CHECK_LT(std::exchange(last_queued, turn.number), turn.number) << "messages run in order";
      CHECK(inbox_.IsSuspect(turn.number) == inbox_.start_counted() || batch_.only_waits)
          << "a suspect's start is counted first";
    } else {
      CHECK(ask != calls_.asks().end() && ask->number == turn.number) << "a batch has the first asks";
      ++ask;
    }
  }
}

}  // namespace troupe::durable
