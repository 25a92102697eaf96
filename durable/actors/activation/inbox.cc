#include "durable/actors/activation/inbox.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "actor/base/log_limit.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/request_outcomes.h"
#include "durable/actors/activation/run_driver.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/retry_policy.h"
#include "durable/workflows/run_names.h"

namespace troupe::durable {
namespace {

constexpr Duration kDeadLettersFullPause = absl::Seconds(30);
// A turn that sends to an unknown type is given up after ten minutes, unless its retry policy lasts longer.
constexpr Duration kStallPause = absl::Seconds(1);
constexpr uint32_t kMaxStalls = 600;
// After this many deferrals, a failure under load counts as an attempt again, so that the retries end.
constexpr uint32_t kMaxLoadDeferrals = kMaxStalls;
// The pause after a delayed ask grows to about a minute, which lets its target catch up.
constexpr uint32_t kMaxLoadDoublings = 6;
// An inbox is reported as blocked after this many stalls. Fewer are usual while an application starts, or in a burst of
// messages.
constexpr uint32_t kStallsOfBlockedInbox = 3;
// New reminders may be refused once an inbox holds this multiple of its limits in memory. Ticks enter even a full
// inbox, so they need a limit of their own. With a factor of 1, an inbox that is full of other messages would leave
// them no space, and every ask that sets a reminder would be refused.
constexpr size_t kTickLimitFactor = 2;

// Whether the handler has decided, or the message or its turn is invalid, so that another attempt is pointless.
bool IsFinalError(const absl::Status& error) {
  const CallError::Reason reason = ErrorOfCall(error).reason();
  if (reason == CallError::APPLICATION) return !IsTransientCode(error.code());
  return reason == CallError::MALFORMED || reason == CallError::TOO_LARGE;
}

uint64_t JitterSource(const std::string& actor, uint32_t attempt) {
  return XXH3_64bits_withSeed(actor.data(), actor.size(), attempt);
}

// The pause varies from 50% to 150% of its nominal length, or actors that have failed together would return together.
Duration LoadBackoff(const std::string& actor, uint32_t deferrals) {
  const auto percent = static_cast<int>(50 + JitterSource(actor, deferrals) % 100);
  return kStallPause * (1 << std::min(deferrals, kMaxLoadDoublings)) * percent / 100;
}

std::string DeadLettersFullText() {
  return absl::StrCat(kMaxDeadLetters,
                      " dead letters block the inbox; replay or discard them. Its first message's error: ");
}

absl::Status DamagedRow(const std::string& actor, const char* what) {
  return Undelivered(CallError::SUSPENDED, absl::StrCat(actor, " has ", what, " that cannot be parsed"));
}

}  // namespace

void Inbox::Load(std::vector<pb::QueuedMessage> messages, bool in_process) {
  suspect_through_ = record_.head().last_suspect();
  if (in_process) {
    // If a handler crashed the last owner, that owner had no chance to record the suspects. So every message that one
    // batch could have held is a suspect. Those in memory are counted by position, since cancelled ticks leave gaps in
    // their numbers. If they are too few, the batch may have gone on into the overflow, whose messages can run before a
    // commit has recorded their move into memory.
    const uint64_t last = messages.size() >= kMaxTurnsInBatch ? messages[kMaxTurnsInBatch - 1].sequence()
                                                              : SequenceInOverflow(record_.head(), kMaxTurnsInBatch);
    // A message that has yet to arrive has crashed nothing. As a suspect, it would need a batch and a commit of its
    // own.
    suspect_through_ = std::max(suspect_through_, std::min(last, queue_.status().last()));
  }
  queue_.Load(std::move(messages));
  committed_ = committing_ = Current();
  OnUnknownStarts();
}

bool Inbox::full() const {
  return queue_.status().size() >= record_.settings().queue_limit ||
         queue_.bytes() + record_.head().overflow().bytes() >= kMaxQueueBytes;
}

void Inbox::Push(pb::QueuedMessage message) {
  if (!run_->Receive(message)) Enqueue(std::move(message));
}

void Inbox::Enqueue(pb::QueuedMessage message) {
  record_.AssignId(message, record_.name());
  // Operators name a message by its number, when they skip it or replay it as a dead letter.
  if (queue_.status().last() < record_.number_floor()) {
    overflow_.NoteGap(queue_.status().last() + 1, record_.number_floor());
    queue_.mutable_status().set_last(record_.number_floor());
  }
  // While the overflow has messages, a new one must follow them even if memory has space, or it would run before them.
  // A replayed tick could be lost in the overflow (see Replay), so it stays in memory whatever the bytes there.
  if (!overflow_.empty() || queue_.full() || (queue_.bytes() >= kLoadedInboxBytes && !message.replayed())) {
    overflow_.Push(std::move(message));
  } else {
    queue_.Push(std::move(message));
  }
  // The counts of pending outcomes are trusted only while they name the inbox's last message; see CountsOutcomes.
  if (record_.head().has_outcomes()) record_.mutable_head().mutable_outcomes()->set_inbox_last(queue_.status().last());
}

void Inbox::AddOutcome(pb::QueuedMessage outcome) {
  if (outcome.has_deadline()) outcome.set_request(outcome.deadline().request());
  outcome.clear_deadline();
  if (SettleOutcome(record_, outcome)) Push(std::move(outcome));
}

std::optional<CallResult> Inbox::Accept(const pb::OwnerCall& call, const ActorTime& now) {
  if (absl::Status admitted = record_.AdmitChange(/*adds_data=*/false); !admitted.ok()) return admitted;
  switch (call.kind()) {
    case pb::OwnerCall::TELL:
      return AcceptTell(call, now);
    case pb::OwnerCall::DELIVER:
      return AcceptDelivery(call, now);
    case pb::OwnerCall::REPLAY:
    case pb::OwnerCall::DISCARD:
      return ResolveDeadLetter(call, now);
    case pb::OwnerCall::FORGIVE:
      // An earlier activation has committed a start that crashed nothing; see HarmlessStart. One crash always remains:
      // the one that made the message a suspect, which is not a stored start. A start that is under way stays counted.
      if (Current().first == call.number() && crashes() > 1) queue_.mutable_status().set_starts(starts() - 1);
      return actor::v1::Reply();
    default:
      return Undelivered(CallError::MALFORMED, "the actor's owner does not know this kind of call: upgrade its node");
  }
}

absl::Status Inbox::AdmitMessages(uint32_t capacity) {
  static_assert(kMaxInboxCapacity == kMaxQueueMessages);
  if (!full() && (capacity == 0 || queue_.status().size() < capacity)) return record_.AdmitChange(/*adds_data=*/true);
  return Undelivered(CallError::MAILBOX_FULL, absl::StrCat("the inbox of ", record_.name(), " is full, with ",
                                                           queue_.status().size(), " messages: retry later"));
}

// Actors that send in a cycle would deadlock if a full inbox refused them. So an inbox overflows, and refuses
// deliveries only once it is flooded.
absl::Status Inbox::AdmitDelivery(const pb::OwnerCall& delivery) {
  if (absl::Status space = run_->AdmitDelivery(delivery); !space.ok()) return space;
  const bool has_response = std::ranges::any_of(delivery.messages(), &pb::QueuedMessage::response);
  if (!IsFlooded(record_.head(), record_.settings().queue_limit, has_response)) {
    return record_.AdmitChange(/*adds_data=*/true);
  }
  return Undelivered(CallError::MAILBOX_FULL,
                     absl::StrCat("the inbox of ", record_.name(), " is flooded, with ", queue_.status().size(),
                                  " messages: look for a missing host, or for actors that send without end"));
}

std::optional<CallResult> Inbox::AcceptTell(const pb::OwnerCall& tell, const ActorTime& now) {
  ReceiptSearch receipt = FindReceipt(record_, tell, now);
  if (receipt.result.has_value()) ++record_.stats().duplicates;
  if (!receipt.is_new()) return std::move(receipt.result);
  // While this actor's messages overflow another inbox, its clients are refused, which slows the source of the load.
  if (absl::Status calm = outbox_.CheckCongestion(); !calm.ok() && tell.sender().empty()) return calm;
  if (absl::Status space = AdmitMessages(tell.inbox_capacity()); !space.ok()) return space;
  pb::QueuedMessage message;
  *message.mutable_call() = PayloadOf(tell.call());
  if (!tell.sender().empty()) message.set_sender(tell.sender());
  message.set_sent_ms(now.wall_ms);
  Push(std::move(message));
  StoreReceipt(record_, tell, pb::TurnOutcome(), now);
  return actor::v1::Reply();
}

std::optional<CallResult> Inbox::AcceptDelivery(const pb::OwnerCall& delivery, const ActorTime& now) {
  // The reply names a congested actor, if there is one, so that the sender can refuse its own clients.
  const auto accepted = [this] {
    actor::v1::Reply reply;
    reply.set_json(full() && !overflow_.empty() ? record_.name() : outbox_.congested());
    return reply;
  };
  // A sender's owner polls with an empty delivery to learn whether the congestion has ended.
  if (delivery.messages().empty()) return accepted();
  // The mark is the last sequence number accepted from this sender. It is committed with the messages, so a retried
  // delivery adds none of them twice.
  const std::string key = record_.keys().Mark(delivery.sender());
  const ActorRecord::Row* const row = record_.Fetch(key);
  if (row == nullptr) return std::nullopt;
  pb::ExpiringRow mark;
  if (row->has_value() && !mark.ParseFromString(**row)) return DamagedRow(record_.name(), "a sender's mark");
  // A lack of space matters only for a new message. A retry of what was accepted before must succeed, or its sender
  // could not remove those messages from its outbox.
  absl::Status space = AdmitDelivery(delivery);
  for (const pb::QueuedMessage& sent : delivery.messages()) {
    if (sent.sequence() <= mark.mark()) {
      ++record_.stats().duplicates;
      continue;
    }
    if (!space.ok()) return space;
    mark.set_mark(sent.sequence());
    AddDelivered(sent, delivery.sender());
  }
  *mark.mutable_written() = now.Stamp();
  record_.Put(key, mark.SerializeAsString());
  return accepted();
}

void Inbox::AddDelivered(const pb::QueuedMessage& sent, const std::string& sender) {
  const bool is_timed_reply = sent.has_deadline() && !sent.has_tag();
  // A request has exactly one outcome. For a late reply, that is the timeout.
  if (is_timed_reply && !outbox_.requests().Close(sent.deadline())) return;
  pb::QueuedMessage message = sent;
  // Push replaces the sequence number, but the reply must name the request by its number in the sender's outbox.
  if (sent.has_tag()) message.set_request(sent.sequence());
  message.mutable_call()->clear_actor();
  message.set_sender(sender);
  record_.commits().AddTrace(TraceContextOf(message.call()));
  if (sent.withdrawal() != pb::QueuedMessage::NONE && !run_->is_run()) return Withdraw(message);
  const bool is_outcome = sent.response() || sent.request() != 0 || is_timed_reply;
  if (is_outcome) {
    AddOutcome(std::move(message));
  } else {
    Push(std::move(message));
  }
}

// Only one run sends to a step's actor, and one request at a time. If that request is not here, it has its outcome.
void Inbox::Withdraw(const pb::QueuedMessage& withdrawal) {
  for (const auto& [sequence, item] : queue_.items()) {
    if (IsWithdrawalOf(withdrawal, item.message)) record_.mutable_head().set_withdrawn(sequence);
  }
}

void Inbox::CancelWithdrawn(const ActorTime& now) {
  // No attempt begins during a pause, and OnFailed has noted those before it.
  const bool is_unsure = queue_.front().sequence() <= unsure_through_ && !paused(now);
  const bool may_have_run = is_unsure || queue_.front().may_have_run() || queue_.status().may_have_run();
  OnHandled(absl::CancelledError("the run was cancelled, and has withdrawn the step"), now, {.not_run = !may_have_run});
}

bool Inbox::HasReplay() const {
  return record_.head().has_run() && !queue_.empty() && queue_.front().call().message() == kReplayMessage &&
         queue_.front().sender().empty();
}

// It passes through the queue to get a number.
void Inbox::AddDeadLetter(pb::QueuedMessage message, const absl::Status& error, const ActorTime& now) {
  Enqueue(std::move(message));
  const uint64_t sequence = queue_.status().last();
  StoreDeadLetter(queue_.items().at(sequence).message, error, now);
  Remove(sequence);
}

void Inbox::RemoveFirst(const absl::Status& refusal, const ActorTime& now) {
  if (!refusal.ok()) StoreDeadLetter(queue_.front(), refusal, now);
  Remove(queue_.front().sequence());
}

std::optional<CallResult> Inbox::ResolveDeadLetter(const pb::OwnerCall& call, const ActorTime& now) {
  const std::string key = record_.keys().DeadLetter(call.number());
  const ActorRecord::Row* const row = record_.Fetch(key);
  if (row == nullptr) return std::nullopt;
  if (!row->has_value()) {
    return ApplicationFailure(absl::NotFoundError(absl::StrCat(record_.name(), " has no dead letter ", call.number())));
  }
  if (call.kind() == pb::OwnerCall::REPLAY) {
    if (absl::Status replayed = Replay(**row, now); !replayed.ok()) return replayed;
  }
  // The letter may have been a run's `replay`, without which the run would hang.
  run_->QueueReplay();
  record_.Delete(key);
  const bool were_full = record_.head().dead_letters() >= kMaxDeadLetters;
  record_.mutable_head().set_dead_letters(record_.head().dead_letters() - 1);
  // The first message may be waiting for space among the dead letters (see GiveUp), and need not finish its pause.
  if (were_full && queue_.status().blocked()) {
    queue_.mutable_status().clear_error();
    queue_.mutable_status().clear_retry_ms();
    queue_.mutable_status().clear_blocked();
  }
  return actor::v1::Reply();
}

absl::Status Inbox::Replay(const std::string& dead_letter, const ActorTime& now) {
  if (absl::Status space = AdmitMessages(); !space.ok()) return space;
  pb::QueuedMessage message;
  if (!message.ParseFromString(dead_letter)) return DamagedRow(record_.name(), "a dead letter");
  message.set_replayed(!message.reminder().empty());
  // The overflow keeps only the latest tick of each reminder, so a replayed tick could be lost there.
  if (message.replayed() && !overflow_.empty()) {
    return Undelivered(CallError::MAILBOX_FULL,
                       "the inbox of " + record_.name() + " is too full for a tick: retry later");
  }
  message.clear_error();
  message.clear_failed_ms();
  message.set_sent_ms(now.wall_ms);
  // The message must keep its ID. Dead letters that were stored before cluster version 12 have none, and theirs follows
  // from the sequence number, which Push replaces.
  if (message.id().empty()) {
    message.set_id(absl::StrCat(record_.name(), "#", message.sequence()));
  }
  Push(std::move(message));
  return absl::OkStatus();
}

std::optional<CallResult> Inbox::Skip(uint64_t sequence, const ActorTime& now) {
  const ActorRecord::Row* const letter = record_.Fetch(record_.keys().DeadLetter(sequence));
  if (letter == nullptr) return std::nullopt;
  actor::v1::Reply is_dead_letter;
  is_dead_letter.set_json("true");
  if (letter->has_value()) return is_dead_letter;  // An earlier attempt of this call may have skipped it.
  const auto refusal = [&](absl::StatusCode code, const std::string& why) {
    return ApplicationFailure({code, absl::StrCat("message ", sequence, " of ", record_.name(), " ", why)});
  };
  if (queue_.empty() || queue_.front().sequence() != sequence) {
    return refusal(absl::StatusCode::kNotFound, "is not the first in its inbox; it may have been handled or skipped");
  }
  if (HasReplay()) {
    return refusal(absl::StatusCode::kFailedPrecondition,
                   "runs the workflow's function, and the run would hang without it; deploy a worker that can "
                   "continue the run, or end the run with `troupe actor delete`");
  }
  if (!failing()) {
    return refusal(absl::StatusCode::kFailedPrecondition,
                   "has not failed, so it is not skipped; it may be waiting for a host that can run the actor");
  }
  if (queue_.front().has_tag()) {
    is_dead_letter.set_json("false");  // The sender of a request gets the error instead.
  } else if (record_.head().dead_letters() >= kMaxDeadLetters) {
    return refusal(absl::StatusCode::kFailedPrecondition,
                   absl::StrCat("cannot become a dead letter: replay or discard some of the ", kMaxDeadLetters));
  }
  if (absl::Status admitted = record_.AdmitChange(/*adds_data=*/false); !admitted.ok()) return admitted;
  GiveUp(absl::AbortedError("skipped by an operator: " + queue_.status().error()), now);
  return is_dead_letter;
}

absl::Status Inbox::AdmitTicks(bool for_client) const {
  const size_t waiting = queue_.items().size() + record_.head().overflow().ticks().size();
  const bool crowded = waiting >= kTickLimitFactor * kMaxQueueMessages ||
                       queue_.bytes() >= kTickLimitFactor * kMaxQueueBytes || overflow_.HasTickRows();
  // A message that is accepted already may set reminders however many ticks wait, unless the program is a runaway.
  const bool runaway = IsFlooded(record_.head(), record_.settings().queue_limit, /*for_response=*/true);
  if (!crowded || (!for_client && !runaway)) return absl::OkStatus();
  return Undelivered(CallError::MAILBOX_FULL,
                     absl::StrCat("the inbox of ", record_.name(), " is full of reminders: retry later"));
}

bool Inbox::HasTick(const std::string& reminder) const {
  return overflow_.HasTick(reminder) || std::ranges::any_of(queue_.items(), [&](const auto& item) {
           return IsRevocableTick(item.second.message) && item.second.message.reminder() == reminder;
         });
}

void Inbox::RemoveTicks(const std::string& reminder) {
  overflow_.CancelTick(reminder);
  for (auto next = queue_.items().begin(); next != queue_.items().end();) {
    const pb::QueuedMessage& message = (next++)->second.message;
    if (IsRevocableTick(message) && message.reminder() == reminder) Remove(message.sequence());
  }
}

bool Inbox::RemoveTicksAndOutcomes() {
  for (auto next = queue_.items().begin(); next != queue_.items().end();) {
    const pb::QueuedMessage& message = (next++)->second.message;
    if (!EndsWithActor(message)) continue;
    if (record_.commits().full()) return false;
    Remove(message.sequence());
  }
  return true;
}

uint32_t Inbox::starts() const {
  // The stored count holds only for a stored suspect, because the heads that earlier releases have stored
  // also count the starts of messages that were only waiting.
  if (queue_.empty() || queue_.front().sequence() > record_.head().last_suspect()) return 0;
  return queue_.status().starts();
}

void Inbox::MarkSuspects(uint64_t last) {
  // This drops a stored count that starts() ignores, before the new `last_suspect` makes it valid.
  queue_.mutable_status().set_starts(starts());
  record_.mutable_head().set_last_suspect(std::max(record_.head().last_suspect(), last));
  suspect_through_ = std::max(suspect_through_, last);
}

bool Inbox::GiveUpSuspect(const ActorTime& now) {
  if (crashes() <= kMaxTurnAttempts) return false;
  const std::string& cause = queue_.status().error();
  GiveUp(absl::AbortedError(absl::StrCat("its handler was started ", starts(), " times, and ",
                                         cause.empty() ? "its node failed each time" : "never finished: " + cause)),
         now);
  return true;
}

bool Inbox::CountStart() {
  if (start_counted()) return record_.commits().IsCommitted(start_batch_);
  CHECK(!queue_.empty()) << "only the first message is started as a suspect";
  MarkSuspects(queue_.front().sequence());
  queue_.mutable_status().set_starts(starts() + 1);
  // GiveUpSuspect reports the stored error as the cause, so that must not be left over from before the last start.
  if (starts() == kMaxTurnAttempts) queue_.mutable_status().clear_error();
  start_batch_ = record_.commits().open_batch();
  return false;
}

void Inbox::UncountStart() {
  if (!start_counted() || record_.shortage().total) return;
  queue_.mutable_status().set_starts(queue_.status().starts() - 1);
  start_batch_ = 0;
}

uint64_t Inbox::HarmlessStart() const {
  // These are the counted starts that have ended in a crash. If the message has left since the last commit, none of its
  // starts is held against it.
  const uint32_t crashed = Current().first == committed_.first ? crashes() - 1 : 0;
  return committed_.starts > crashed ? committed_.first : 0;
}

void Inbox::OnHandled(const CallResult& result, const ActorTime& now, const RequestFailure& failure) {
  CHECK(!queue_.empty()) << "only the first message is handled";
  const pb::QueuedMessage& message = queue_.front();
  if (message.has_tag()) outbox_.Respond(message, result, now, failure);
  record_.stats().queue_millis.Record(static_cast<uint64_t>(std::max<int64_t>(0, now.wall_ms - message.sent_ms())));
  Remove(message.sequence());
}

void Inbox::OnFailed(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now) {
  pb::ActorQueue& status = queue_.mutable_status();
  status.clear_starts();  // The turn has finished, so the message has not crashed its host.
  status.clear_blocked();
  status.set_booking(turn.booking());
  if (queue_.front().step() && (turn.booking().empty() || queue_.front().sequence() <= unsure_through_)) {
    status.set_may_have_run(true);
  }
  const bool ask_was_delayed = std::exchange(ask_delayed_, false);
  // Overload is not the message's fault, so it uses up no attempt, unless the policy allows only one.
  const bool for_load = ask_was_delayed && IsTransientCode(error.code()) && turn.retry().max_attempts() != 1 &&
                        status.deferrals() < kMaxLoadDeferrals;
  if (!turn.booking().empty()) return WaitForRateLimit(error, turn, now);
  if (turn.retry_after_ms() != 0) return Defer(error, absl::Milliseconds(turn.retry_after_ms()), now);
  if (for_load) return Defer(error, LoadBackoff(record_.name(), status.deferrals()), now);
  CountFailure(error, turn, now);
}

// A deferral uses up no attempt and restarts the retry policy's duration, so that the message can outlast an outage.
void Inbox::Defer(const absl::Status& error, Duration pause, const ActorTime& now) {
  pb::ActorQueue& status = queue_.mutable_status();
  status.set_deferrals(status.deferrals() + 1);
  status.clear_failing_since_ms();
  Pause(error, std::clamp(pause, kMinReminderInterval, kMaxRetryPause), now);
}

void Inbox::CountFailure(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now) {
  pb::ActorQueue& status = queue_.mutable_status();
  status.set_failures(status.failures() + 1);
  if (status.failing_since_ms() == 0) status.set_failing_since_ms(now.wall_ms);
  const std::optional<Duration> pause = RetryPauseAfter(status.failures(), turn, now);
  // A handler whose result can never commit would otherwise repeat its side effects for as long as the policy allows.
  const bool is_hopeless = turn.invalid_result() && status.failures() >= kMaxTurnAttempts && !HasReplay();
  // For a request, such an error is the answer, and its sender is waiting for that.
  const bool is_answer = queue_.front().has_tag() && IsFinalError(error);
  if (!pause.has_value() || is_hopeless || is_answer) return GiveUp(error, now, turn.error_type());
  Pause(error, *pause, now);
}

std::optional<Duration> Inbox::RetryPauseAfter(uint32_t attempts, const pb::TurnResult& turn,
                                               const ActorTime& now) const {
  // A run waits for a deployment that fixes its function, however long that takes.
  RetryPolicy policy = HasReplay() ? RetryPolicy{.max_attempts = UINT32_MAX} : RetryPolicyFromProto(turn.retry());
  if (!record_.settings().retry_jitter) policy.jitter = false;
  const Duration elapsed = absl::Milliseconds(now.wall_ms - queue_.status().failing_since_ms());
  return NextRetryPause(policy, attempts, elapsed, JitterSource(record_.name(), attempts));
}

// Unlike Pause, this leaves `retrying_since_ms` as it is, so a long wait causes no warning.
void Inbox::WaitForRateLimit(const absl::Status& reason, const pb::TurnResult& turn, const ActorTime& now) {
  const Duration pause = std::clamp(absl::Milliseconds(turn.retry_after_ms()), kMinReminderInterval, kMaxRetryPause);
  pb::ActorQueue& status = queue_.mutable_status();
  // A deferral lets asks pass the inbox, and lets an operator skip the message.
  status.set_deferrals(std::max<uint32_t>(status.deferrals(), 1));
  // The wait does not count towards the retry policy's duration, but the failures before it still do.
  if (status.failing_since_ms() != 0) {
    status.set_failing_since_ms(status.failing_since_ms() + absl::ToInt64Milliseconds(pause));
  }
  start_batch_ = 0;
  NoteError(reason);
  status.set_retry_ms(now.After(pause));
}

void Inbox::OnStalled(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now) {
  pb::ActorQueue& status = queue_.mutable_status();
  status.clear_starts();
  if (queue_.front().step()) status.set_may_have_run(true);
  status.set_stalls(status.stalls() + 1);
  status.set_blocked(status.stalls() >= kStallsOfBlockedInbox);
  // A full outbox is not the message's fault, so those stalls never add up to kMaxStalls.
  const bool for_load = ErrorOfCall(error).reason() == CallError::MAILBOX_FULL;
  if (for_load) status.set_stalls(std::min(status.stalls(), kStallsOfBlockedInbox));
  if (status.stalls() < kMaxStalls) return Pause(error, kStallPause, now);
  // From here on, the stalls count as attempts. A workflow's policy has no end, so its run waits for a missing worker.
  if (status.failing_since_ms() == 0) {
    status.set_failing_since_ms(now.wall_ms - absl::ToInt64Milliseconds(kMaxStalls * kStallPause));
  }
  const std::optional<Duration> pause = RetryPauseAfter(status.stalls(), turn, now);
  if (!pause.has_value()) return GiveUp(error, now);
  Pause(error, *pause, now);
}

void Inbox::OnPostponed() {
  OnUnknownStarts();
  // The turn has finished without a crash. But while even the disk reserve is used up, a change would only make the
  // next commit fail; see DiskShortage.
  if (queue_.status().starts() > 0 && !record_.shortage().total) queue_.mutable_status().clear_starts();
  start_batch_ = 0;
}

void Inbox::OnHostFailed(const absl::Status& error, uint64_t last_sent) {
  if (queue_.empty() || record_.shortage().total) return;
  const CallError details = ErrorOfCall(error);
  const bool may_have_run = last_sent != 0 && details.delivery() != CallError::NOT_DELIVERED;
  if (may_have_run) {
    MarkSuspects(last_sent);
  } else {
    UncountStart();
  }
  start_batch_ = 0;
  // That a host is absent or busy says nothing about this actor.
  if (details.reason() != CallError::HOST_UNAVAILABLE && details.reason() != CallError::OVERLOADED) NoteError(error);
}

bool Inbox::OnNoHandler(const absl::Status& error, Duration waited, const ActorTime& now) {
  if (queue_.empty() || record_.shortage().total) return true;
  // A request does not wait for a newer host, because its sender can be told of the failure and react to it. But a run
  // would take that failure of a step for one of its business, and compensate.
  if (queue_.front().has_tag() && !queue_.front().step()) {
    OnFailed(error, pb::TurnResult(), now);
    return false;
  }
  OnHostFailed(error);
  // A deferral lets asks pass the inbox, and lets an operator skip the message. Both fields are set only once, because
  // each use of mutable_status() causes a commit.
  if (!failing()) queue_.mutable_status().set_deferrals(1);
  if (!queue_.status().blocked()) queue_.mutable_status().set_blocked(true);
  if (waited < kMaxWaitForHandler || queue_.front().step() || HasReplay()) return true;
  GiveUp(error, now);
  return false;
}

void Inbox::NoteError(const absl::Status& error) {
  std::string cause = CauseOf(error);
  // A repeated error must not cause another commit.
  if (cause != queue_.status().error()) queue_.mutable_status().set_error(std::move(cause));
}

void Inbox::Pause(const absl::Status& error, Duration pause, const ActorTime& now) {
  start_batch_ = 0;
  NoteError(error);
  queue_.mutable_status().set_retry_ms(now.After(pause));
  if (queue_.status().retrying_since_ms() == 0) queue_.mutable_status().set_retrying_since_ms(now.wall_ms);
}

// The first message becomes a dead letter. A request does not, because its sender gets the error as the outcome.
void Inbox::GiveUp(const absl::Status& error, const ActorTime& now, const std::string& error_type) {
  CHECK(!queue_.empty()) << "only the first message is given up";
  if (!queue_.front().has_tag()) {
    if (record_.head().dead_letters() >= kMaxDeadLetters) {
      // The message must not be lost, so it blocks the inbox until a dead letter is replayed or discarded. It is marked
      // as failing, because only then do asks pass it.
      queue_.mutable_status().set_failures(std::max(queue_.status().failures(), kMaxTurnAttempts));
      queue_.mutable_status().set_blocked(true);
      return Pause(absl::ResourceExhaustedError(DeadLettersFullText() + CauseOf(error)), kDeadLettersFullPause, now);
    }
    StoreDeadLetter(queue_.front(), error, now);
  }
  OnHandled(error, now, {.error_type = error_type});
}

void Inbox::StoreDeadLetter(pb::QueuedMessage letter, const absl::Status& error, const ActorTime& now) {
  letter.set_error(CauseOf(error));
  letter.set_failed_ms(now.wall_ms);
  record_.Put(record_.keys().DeadLetter(letter.sequence()), StoredBytesOf(letter));
  record_.mutable_head().set_dead_letters(record_.head().dead_letters() + 1);
  ++record_.stats().dead_letters;
  static LogLimit limit;
  LOG_IF(WARNING, limit.NextWithoutTimer() != 0)
      << "a message to " << QuotedExcerpt(record_.name()) << " became a dead letter: " << QuotedExcerpt(letter.error());
}

void Inbox::Remove(uint64_t sequence) {
  if (sequence == queue_.front().sequence()) {
    // All other fields of the status are about the first message, and the next one must not inherit them.
    pb::ActorQueue fresh;
    fresh.set_last(queue_.status().last());
    fresh.set_size(queue_.status().size());
    queue_.mutable_status() = std::move(fresh);
    ask_delayed_ = false;
    start_batch_ = 0;
    if (sequence >= record_.head().last_suspect()) record_.mutable_head().clear_last_suspect();
  }
  if (IsWithdrawn(sequence)) record_.mutable_head().clear_withdrawn();
  queue_.Erase(sequence);
}

}  // namespace troupe::durable
