#include "durable/actors/activation/turn_runner.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/reminders.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe::durable {
namespace {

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

void AddAskTurn(pb::TurnBatch& batch, WaitingCall& waiting, OwnerIdentity& owner) {
  if (!std::exchange(waiting.at_host, true)) waiting.number = ++owner.last_number;
  ++waiting.possible_starts;
  const pb::OwnerCall& ask = waiting.call;
  // Only an actor that is not durable gets asks without an ID, and those never run twice.
  const AskId id = StableIdOf(ask.call()).value_or(AskId(owner.token, waiting.number));
  pb::TurnBatch::Turn& turn = *batch.add_turns();
  *turn.mutable_call() = PayloadOf(ask.call());
  turn.set_read_only(ask.read_only());
  turn.set_id_high(id.first);
  turn.set_id_low(id.second);
  if (!ask.sender().empty()) turn.set_sender(ask.sender());
  if (!ask.callers().empty()) *turn.mutable_callers() = ask.callers();
  if (const auto name = ShortNameOf(ask.call().actor());
      name.has_value() && owner.settings.cluster_version >= kProgressVersion) {
    turn.set_id(MessageIdOf(*name, turn));
  }
}

// From a host, NOT_DELIVERED means only that the batch may be repeated. With HOST_UNAVAILABLE, it may have been
// interrupted in a handler (InterruptedError).
bool PrecedesHandlers(const absl::Status& host_error) {
  const CallError details = ErrorOfCall(host_error);
  return details.delivery() == CallError::NOT_DELIVERED && details.reason() != CallError::HOST_UNAVAILABLE;
}

int ClosenessOf(const pb::TurnResults& refusal) {
  const CallError::Reason reason = refusal.refusal().failure().error().reason();
  if (!refusal.has_refusal()) return 0;
  if (refusal.has_abandoned_run()) return 5;
  if (reason == CallError::SUSPENDED) return 1;
  if (reason == CallError::UNKNOWN_MESSAGE) return 2;
  return refusal.undecodable() ? 3 : 4;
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
  batch_.turns.push_back({false, calls_.asks().front().number});
  batch_.sent_turns = 1;
  batch_.priority = kAskPriority;
  phase_ = Phase::kAtHost;
}

std::optional<pb::TurnBatch> TurnRunner::NextBatch(const ActorTime& now, bool checks_state) {
  const bool resumes = phase_ == Phase::kApplying && applied_ == results_.results_size();
  if (!resumes && !idle() && phase_ != Phase::kForming) return std::nullopt;
  checks_state |= phase_ == Phase::kForming && batch_.purpose == Batch::Purpose::kStateCheck;
  pb::TurnBatch wire;
  if (resumes) {
    *wire.mutable_resume() = results_.unfinished();
    wire.set_withdraw(IsOutdated());
    batch_.withdrawn = false;
  } else {
    Batch batch;
    if (inbox_.empty()) backoff_.Reset();
    if (!rows_.Advance()) return std::nullopt;
    if (!needs_commit_ || effects_.committed()) SelectTurns(batch, wire, now);
    if (batch.turns.empty() && inbox_.empty() && checks_state && record_.head().has_suspension()) {
      batch.purpose = Batch::Purpose::kStateCheck;
      wire.set_suspended_ms(record_.head().suspension().since_ms());
      instance_.state = 0;
    }
    if (batch.turns.empty() && batch.purpose == Batch::Purpose::kTurns) {
      if (record_.commits().idle()) phase_ = Phase::kIdle;
      if (calls_.empty() && inbox_.empty()) rows_.Need({});
      if (idle()) refusals_ = nullptr;
      return std::nullopt;
    }
    batch.sent_turns = batch.turns.size();
    batch_ = std::move(batch);
    Describe(wire, now);
  }
  wire.set_actor(record_.name());
  wire.set_owner(owner_.token);
  wire.set_durable(durable_);
  phase_ = Phase::kAtHost;
  return wire;
}

TurnRunner::Turn TurnRunner::FirstTurn() const {
  if (batch_.purpose == Batch::Purpose::kReservation) return {true, inbox_.queue().front().sequence()};
  return batch_.turns.empty() ? Turn() : batch_.turns.front();
}

bool TurnRunner::AwaitsAbandonedRun(Turn turn) const {
  return refusals_ != nullptr && refusals_->turn == turn && refusals_->awaits_abandoned_run;
}

void TurnRunner::Describe(pb::TurnBatch& wire, const ActorTime& now) {
  if (refusals_ != nullptr && refusals_->turn != FirstTurn()) refusals_ = nullptr;
  if (refusals_ != nullptr) *wire.mutable_refused_by() = refusals_->hosts;
  wire.set_awaits_abandoned_run(AwaitsAbandonedRun(FirstTurn()));
  if (has_place()) *wire.mutable_place() = results_.place();
  if (instance_.host != nullptr) *wire.mutable_last_host() = *instance_.host;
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
  if (!durable_) return;

  const pb::ActorHead& head = record_.head();
  wire.set_rows_allowed(owner_.settings.cluster_version >= kDataRowsVersion);
  rows_.MoveInto(wire);
  // Asking for rows has cost it its place, and would again after each new reservation.
  if (wire.has_rows()) wire.clear_start_counted();
  wire.set_version(record_.commits().version());
  wire.set_schema_version(head.state().version());
  const bool may_move =
      wire.last_host().worker() != 0 && (wire.has_place() || head.state().protobuf().size() <= kSmallStateBytes);
  if (instance_.state == 0 || may_move || refusals_ != nullptr || wire.start_counted()) {
    pb::TurnBatch::Load& load = *wire.mutable_load();
    if (head.has_state()) *load.mutable_state() = head.state();
    load.set_snapshot(head.journal().snapshot());
    load.set_deleted(head.journal().deleted());
    load.mutable_events()->Add(effects_.events().begin(), effects_.events().end());
  }
  batch_.state_before = std::exchange(instance_.state, ++owner_.last_number);
  wire.set_state_before(batch_.state_before);
  wire.set_state_after(instance_.state);
}

bool TurnRunner::IsOutdated() const {
  const pb::OwnerCall* const ask = calls_.DeepestAsk();
  if (ask != nullptr && kAskPriority + static_cast<uint32_t>(ask->callers_size()) > batch_.priority) return true;
  return batch_.inbox_is_first() ? batch_.crashes > inbox_.crashes() : calls_.asks().front().abandoned();
}

bool TurnRunner::TakeWithdrawal() {
  if (phase_ != Phase::kAtHost || batch_.withdrawn || batch_.begun) return false;
  return batch_.withdrawn = IsOutdated();
}

void TurnRunner::SelectTurns(Batch& batch, pb::TurnBatch& wire, const ActorTime& now) {
  const auto& queued = inbox_.queue().items();
  auto item = queued.begin();
  auto ask = calls_.asks().begin();
  const bool inbox_waits = inbox_.paused(now) || backoff_.waiting(now);
  // An ask passes an inbox that waits after a failure. It follows one that waits for a host.
  const bool inbox_open = !effects_.inbox_postponed() && !(inbox_waits && inbox_.failing());
  for (size_t bytes = 0; batch.turns.size() < max_turns_ && bytes < kFullTurnBatchBytes && !record_.commits().full();) {
    const bool has_ask = ask != calls_.asks().end();
    const bool inbox_is_next = item != queued.end() && inbox_open && (!has_ask || item->first <= ask->after_inbox);
    if (!has_ask && (!inbox_is_next || inbox_waits)) return;
    if (has_ask && ask->abandoned()) {
      ask = calls_.Fail(ask, absl::CancelledError());
    } else if (inbox_is_next && !backoff_.may_retry_early(now)) {
      ask = calls_.Fail(ask, backoff_.hostless() ? NoLiveHostError(record_.name()) : host_error_);
    } else if (inbox_is_next) {
      bytes += item->second.bytes;
      if (!SelectQueued((item++)->second, batch, wire, now)) return;
    } else if (inbox_open && ask->after_inbox >= inbox_.overflow().first()) {
      return;  // for the next page
    } else {
      bytes += ask->bytes;
      if (!SelectAsk(ask, batch, wire, now)) return;
    }
  }
}

bool TurnRunner::SelectQueued(const MessageQueue::Item& item, Batch& batch, pb::TurnBatch& wire, const ActorTime& now) {
  if (!record_.commits().IsCommitted(item.batch)) return false;
  if (!item.message.error().empty()) {
    if (batch.turns.empty()) inbox_.GiveUpInvalid(now);
    return false;
  }
  const bool suspect = inbox_.IsSuspect(item.message.sequence());
  batch.only_waits = batch.turns.empty() && AwaitsAbandonedRun({true, item.message.sequence()});
  if (suspect && !batch.only_waits) {
    if (!batch.turns.empty() || inbox_.GiveUpSuspect(now)) return false;
    batch.crashes = inbox_.crashes();
    if (!has_place() && !inbox_.start_counted()) {
      batch.purpose = Batch::Purpose::kReservation;
      wire.add_required_messages(item.message.call().message());
      wire.set_suspect(MessageIdOf(record_.name(), TurnOfQueued(item.message, /*attempt=*/0)));
      return false;
    }
    if (!inbox_.CountStart()) return false;
    wire.set_start_counted(true);
  }
  pb::TurnBatch::Turn& turn = *wire.add_turns();
  turn = TurnOfQueued(item.message, inbox_.NextAttempt(item.message.sequence()));
  if (turn.sequence() == inbox_.queue().front().sequence()) turn.set_booking(inbox_.queue().status().booking());
  batch.turns.push_back({true, item.message.sequence()});
  return !suspect && !batch.only_waits;
}

bool TurnRunner::SelectAsk(WaitingCalls::List::iterator& ask, Batch& batch, pb::TurnBatch& wire, const ActorTime& now) {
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
  if (suspect && !batch.turns.empty()) return false;
  if (suspect) batch.crashes = crashes->second;
  AddAskTurn(wire, *ask, owner_);
  batch.turns.push_back({false, (ask++)->number});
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
    if (!batch_.begun && PrecedesHandlers(results.status())) DiscountStartsAfter(0);
    return OnHostFailed(results.status(), now);
  }
  results_ = *std::move(results);
  applied_ = 0;
  if (results_.withdrawn() || results_.has_refused_by() || results_.no_host_left() || results_.needs_load()) {
    DiscountStartsAfter(0);
    instance_.state = results_.needs_load() ? 0 : batch_.state_before;
    rows_.Need({});
    if (results_.no_host_left()) return OnNoHostLeft(now);
    phase_ = Phase::kForming;
    if (results_.withdrawn() && !results_.has_place()) inbox_.UncountStart();
    if (refusals_ != nullptr && refusals_->awaits_abandoned_run) refusals_ = nullptr;
    if (!results_.has_refused_by()) return;
    if (refusals_ == nullptr) refusals_ = std::make_unique<Refusals>(Refusals{.turn = FirstTurn()});
    *refusals_->hosts.Add() = results_.refused_by();
    if (ClosenessOf(results_) > ClosenessOf(refusals_->closest)) refusals_->closest = results_;
    return;
  }
  if (results_.has_started_turns()) DiscountStartsAfter(results_.started_turns());
  if (!results_.has_unfinished() || !results_.results().empty()) OnAccepted();
  batch_.begun = !results_.waiting();
  needs_commit_ = results_.needs_commit();
  max_turns_ = std::min(2 * max_turns_, kMaxTurnsInBatch);
  phase_ = Phase::kApplying;
}

void TurnRunner::DiscountStartsAfter(size_t started_turns) {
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
  const pb::HostId& known = instance_.host == nullptr ? pb::HostId::default_instance() : *instance_.host;
  if (known.node() != results_.host().node() || known.worker() != results_.host().worker()) {
    instance_.host = std::make_shared<pb::HostId>(results_.host());
  }
  if (batch_.purpose == Batch::Purpose::kReservation) return;
  refusals_ = nullptr;
  if (batch_.turns.empty() || !results_.results().empty()) record_.ClearSuspension();
  if (batch_.inbox_is_first()) backoff_.Reset();
}

void TurnRunner::OnNoHostLeft(const ActorTime& now) {
  if (refusals_ != nullptr && refusals_->closest.has_abandoned_run() && !refusals_->awaits_abandoned_run) {
    // The next batch goes back to that node.
    HostIds& hosts = refusals_->hosts;
    const auto is_there = [&](const pb::HostId& host) { return host.node() == refusals_->closest.refused_by().node(); };
    hosts.erase(std::remove_if(hosts.begin(), hosts.end(), is_there), hosts.end());
    refusals_->awaits_abandoned_run = true;
    inbox_.UncountStart();
    phase_ = Phase::kForming;
    return;
  }
  const std::unique_ptr<Refusals> refusals = std::move(refusals_);
  if (batch_.purpose == Batch::Purpose::kStateCheck) return;
  absl::Status error = refusals == nullptr ? absl::OkStatus() : ResultOfOutcome(refusals->closest.refusal()).status();
  if (error.ok()) return OnHostFailed(NoLiveHostError(record_.name()), now);
  if (refusals->closest.undecodable() && !batch_.turns.empty()) {
    ++record_.stats().turns;
    ++record_.stats().failed_turns;
    pb::TurnResult& turn = *results_.add_results() = FailedTurn(error);  // with the default retry policy
    turn.set_undecodable(true);
    phase_ = Phase::kApplying;
    return;
  }
  const CallError::Reason reason = ErrorOfCall(error).reason();
  if (reason == CallError::SUSPENDED) {
    ++record_.stats().suspensions;
    if (durable_ && owner_.settings.cluster_version >= kActorOperationsVersion) record_.MarkSuspended(error, now);
    // This has the head checked, since a restore may have replaced the state.
    if (durable_ && batch_.inbox_is_first()) record_.commits().ReplyAfterCommit({.result = error});
  }
  if (reason != CallError::UNKNOWN_MESSAGE) return OnHostFailed(error, now);
  if (!batch_.inbox_is_first()) {
    calls_.Fail(calls_.asks().begin(), error);
  } else if (inbox_.OnNoHandler(error, backoff_.failed_for(now), now)) {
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
  // Another host than the last one may have run turns.
  if (may_have_run && !durable_) instance_.host = std::make_shared<pb::HostId>();
  if (batch_.purpose == Batch::Purpose::kStateCheck) return;
  // The caller's router retries this one.
  host_error_ = may_have_run ? Undelivered(CallError::HOST_UNAVAILABLE, CauseOf(error)) : error;
  uint64_t last_queued = 0;
  for (const Turn& turn : batch_.turns) {
    if (turn.queued) last_queued = turn.number;
    if (turn.queued || !may_have_run) continue;
    // A durable turn has had no effect until it commits.
    calls_.Fail(calls_.asks().begin(), durable_ ? CountCrash(calls_.asks().front().call, error, now) : error);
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
  owner_.crashes.erase(key);
  const std::string text =
      absl::StrCat("its handler was started ", kMaxTurnAttempts, " times, and never finished: ", CauseOf(error));
  return WithDelivery(ApplicationFailure(absl::AbortedError(text)), CallError::NOT_DELIVERED);
}

std::optional<CallResult> TurnRunner::Skip(uint64_t sequence, const ActorTime& now) {
  // What the host then says would be taken to be about the next message. The caller's router retries this error.
  if (has_batch() && batch_.inbox_is_first()) {
    return Undelivered(CallError::HOST_UNAVAILABLE,
                       absl::StrCat("a host is at work on the first message of ", record_.name()));
  }
  const size_t before = inbox_.queue().items().size();
  std::optional<CallResult> result = inbox_.Skip(sequence, now);
  if (inbox_.queue().items().size() < before) backoff_.Reset();
  return result;
}

void TurnRunner::Reset() {
  phase_ = phase_ == Phase::kAtHost || phase_ == Phase::kCancelled ? Phase::kCancelled : Phase::kIdle;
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
    if (!turn.queued && !owner_.crashes.empty()) owner_.crashes.erase(CrashKeyOf(calls_.asks().front().call.call()));
    if (turn.queued ? effects_.ApplyQueued(turn.number, result, now) : effects_.ApplyAsk(result, now)) continue;
    // The remaining turns have seen the wrong state, and will run again.
    instance_.state = 0;
    max_turns_ = 1;
    results_.Clear();
  }
  if (results_.has_unfinished()) return;
  rows_.Need({results_.needed_rows().begin(), results_.needed_rows().end()});
  phase_ = batch_.purpose == Batch::Purpose::kReservation ? Phase::kForming : Phase::kIdle;
  if (phase_ == Phase::kForming) results_.mutable_place();  // a host of release 0.4 names none
  if (idle()) results_ = {};
}

void TurnRunner::CheckInvariants() const {
  if (!has_batch()) return;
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
