#include "durable/actors/activation/run_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/remote/wire_format.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/deletion.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/json_messages.h"
#include "durable/workflows/json_run.h"
#include "durable/workflows/run_machine.h"
#include "durable/workflows/run_messages.h"
#include "durable/workflows/run_names.h"
#include "durable/workflows/run_views.h"

namespace troupe::durable {
namespace {

// A record of the history takes this much more memory than its bytes.
constexpr size_t kRunRecordOverhead = 256;

absl::Status CheckRunCall(const std::string& run, const actor::v1::Call& call) {
  if (call.has_protobuf()) {
    return Undelivered(CallError::MALFORMED, run + " is a workflow's run, so it accepts JSON and not protobuf");
  }
  if (std::ranges::count(kRunMethods, call.message(), &RunMethod::name) > 0) return absl::OkStatus();
  return Undelivered(CallError::UNKNOWN_MESSAGE,
                     absl::StrCat(run, " has no message ", QuotedExcerpt(call.message()),
                                  R"(: a workflow's run accepts "start", "signal", "cancel", "retry")"));
}

// What an ask replies, and what the router makes of a tell's reply.
actor::v1::Reply RunReplyTo(const actor::v1::Call& call, bool taken) {
  actor::v1::Reply reply;
  reply.set_json(!taken ? kDroppedReply : call.message() == "start" ? "null" : "true");
  return reply;
}

// A parent must not rewind past a child that owes a compensation. This follows the child's answer in the outbox, so the
// parent has the child's error by then. It is sent again whenever it may have changed.
void TellParentWhetherItOwes(const RunMachine& child, bool owes, Outbox& outbox, const ActorTime& now) {
  if (child.stored().parent().empty()) return;
  pb::QueuedMessage message;
  message.mutable_call()->set_actor(child.stored().parent());
  message.mutable_call()->set_message(kChildOwesMessage);
  message.mutable_call()->set_json(owes ? "true" : "false");
  outbox.Send(std::move(message), now);
}

}  // namespace

RunDriver::RunDriver(ActorRecord& record, Inbox& inbox, Outbox& outbox)
    : record_(record), inbox_(inbox), outbox_(outbox) {
  inbox_.set_run(*this);
}

RunDriver::~RunDriver() = default;

absl::Status RunDriver::Load(const std::vector<actor::v1::Event>& pages) {
  RunLog log;
  const auto append = [&](const actor::v1::Event& page) { return log.AppendPage(page.protobuf()); };
  if (!std::ranges::all_of(pages, append) || !log.AppendPage(record_.head().run().recent())) {
    return absl::DataLossError("the history of " + record_.name() + " cannot be parsed");
  }
  machine_ = std::make_unique<RunMachine>(record_.name(), record_.head().run(), std::move(log));
  return absl::OkStatus();
}

void RunDriver::SetConditions(const ActorTime& now, uint64_t keep_ms) {
  now_ = now;
  keep_ms_ = keep_ms;
  had_stored_messages_ = has_stored_messages();
  if (!is_run()) return;
  // After a restore, the catalog has no mark until a worker has connected. The run's own value serves meanwhile.
  if (keep_ms != 0) machine_->set_keep_ms(keep_ms);
  if (keep_ms == 0 && !machine_->exists()) Forget();
}

bool RunDriver::Adopt() {
  const pb::ActorHead& head = record_.head();
  if (keep_ms_ == 0 || is_run() || is_other_actor_ || head.deleting()) return false;
  if (head.journal().last() > head.journal().deleted() || record_.commits().full()) return false;
  if (record_.shortage().total && (head.has_state() || !head.reminders().empty())) return false;
  if (!head.has_state()) {
    machine_ = std::make_unique<RunMachine>(record_.name());
    machine_->set_keep_ms(keep_ms_);
    if (!head.reminders().empty()) record_.mutable_head().clear_reminders();
    return true;
  }
  absl::StatusOr<ConvertedRun> converted = RunOfState(record_.name(), head.state(), RunDetail::kWhole);
  is_other_actor_ = !converted.ok();
  if (is_other_actor_) return false;
  machine_ = std::make_unique<RunMachine>(record_.name(), std::move(converted->stored), std::move(converted->log));
  machine_->set_keep_ms(keep_ms_);
  machine_->AdoptConverted(now_.wall_ms);
  record_.ClearSuspension();
  record_.mutable_head().clear_state();
  record_.mutable_head().clear_reminders();
  // Save counts a run that it sees end. This one may have ended long ago.
  record_.mutable_head().mutable_run()->set_status(machine_->stored().status());
  Save();
  return true;
}

void RunDriver::Advance() {
  if (!is_run() || record_.shortage().total) return;
  SendWithdrawals();
  if (machine_->stored().deleting()) return;
  if (had_stored_messages_ || has_stored_messages()) ApplyStoredMessages();
  if (!is_run() || has_stored_messages() || record_.commits().full() || DeleteIfExpired(now_.wall_ms)) return;
  if (!record_.head().has_outcomes()) machine_->FinishDroppedCalls(now_.wall_ms);
  // A function that sleeps in a loop must not use up the disk reserve.
  if (machine_->IsDue(now_.wall_ms) && record_.AdmitChange(/*adds_data=*/true).ok()) {
    trace_.clear();
    machine_->OnTime(now_.wall_ms);
  }
  Save();
}

bool RunDriver::DeleteIfExpired(int64_t time_ms) {
  if (machine_->running() || !machine_->IsDue(time_ms)) return false;
  if (machine_->OwesCompensation()) TellParentWhetherItOwes(*machine_, /*owes=*/false, outbox_, now_);
  BeginSelfDeletion(record_);
  Forget();
  return true;
}

bool RunDriver::has_stored_messages() const {
  if (!is_run() || inbox_.empty()) return false;
  return record_.head().inbox().size() > 1 || !inbox_.HasReplay();
}

void RunDriver::ApplyStoredMessages() {
  while (!inbox_.queue().empty() && !record_.commits().full()) {
    pb::QueuedMessage message = inbox_.queue().front();
    // The message then meets a fresh actor, and may be the start of another run.
    if (DeleteIfExpired(message.sent_ms())) return;
    const absl::Status handled = Handle(message, /*was_stored=*/true);
    // This is a child's start, whose withdrawal has arrived before the actor became a run.
    if (inbox_.first_is_withdrawn()) machine_->Cancel(/*withdraw=*/false, message.sent_ms());
    Save();
    inbox_.RemoveFirst(handled, now_);
  }
  // Save has queued no replay, since the inbox was not empty then.
  QueueReplay();
}

std::optional<CallResult> RunDriver::Accept(const pb::OwnerCall& call) {
  ReceiptSearch receipt = FindReceipt(record_, call, now_);
  if (receipt.result.has_value()) ++record_.stats().duplicates;
  if (!receipt.is_new()) return std::move(receipt.result);
  if (absl::Status valid = CheckRunCall(record_.name(), call.call()); !valid.ok()) return valid;
  if (absl::Status valid = CheckJsonPayload(call.call()); !valid.ok()) return valid;
  if (call.read_only()) {
    const std::string text = absl::StrCat("a handler asks ", record_.name(), " for a change from a turn that may run ",
                                          "again: use send or request, or give an idempotency key");
    return WithDelivery(ApplicationFailure(absl::FailedPreconditionError(text)), CallError::NOT_DELIVERED);
  }
  if (absl::Status admitted = record_.AdmitChange(/*adds_data=*/true); !admitted.ok()) return admitted;
  if (has_stored_messages()) return std::nullopt;

  pb::QueuedMessage message;
  *message.mutable_call() = PayloadOf(call.call());
  const bool was_running = machine_->running();
  const absl::StatusOr<bool> taken = Apply(message, /*was_stored=*/false);
  if (!taken.ok()) {
    // The refusal of a start is its answer. Of any other call, "delivered" would suggest that it has had an effect.
    const bool is_answer = call.kind() == pb::OwnerCall::ASK && call.call().message() == "start";
    return is_answer ? taken.status() : WithDelivery(taken.status(), CallError::NOT_DELIVERED);
  }
  Save();
  if (!was_running && is_new() && !record_.commits().has_waiters()) {
    start_batch_ = record_.commits().open_batch();
    BeginHold();
  }
  pb::TurnOutcome outcome;
  *outcome.mutable_reply() = RunReplyTo(call.call(), *taken);
  StoreReceipt(record_, call, outcome, now_);
  return std::move(*outcome.mutable_reply());
}

absl::Status RunDriver::AdmitDelivery(const pb::OwnerCall& delivery) const {
  // The run waits for outcomes, and its parent for the effect of a withdrawal. Neither adds a message or a dead letter.
  const auto is_awaited = [](const pb::QueuedMessage& each) {
    // A child's report must not hold up the outcome that it follows.
    return each.response() || each.withdrawal() != 0 || each.call().message() == kChildOwesMessage;
  };
  if (!is_run() || std::ranges::all_of(delivery.messages(), is_awaited)) return absl::OkStatus();
  if (record_.head().dead_letters() >= kMaxDeadLetters) {
    return Undelivered(CallError::MAILBOX_FULL,
                       absl::StrCat(record_.name(), " has ", kMaxDeadLetters, " dead letters; replay or discard them"));
  }
  const bool has_request = std::ranges::any_of(delivery.messages(), &pb::QueuedMessage::has_tag);
  return has_request ? outbox_.CheckSpace() : absl::OkStatus();
}

bool RunDriver::Receive(pb::QueuedMessage& message) {
  if (!is_run() || has_stored_messages()) return false;
  const absl::Status handled = Handle(message, /*was_stored=*/false);
  if (!handled.ok()) inbox_.AddDeadLetter(std::move(message), handled, now_);
  Save();
  return true;
}

absl::Status RunDriver::Handle(pb::QueuedMessage& message, bool was_stored) {
  const int64_t time_ms = was_stored ? message.sent_ms() : now_.wall_ms;
  trace_ = TraceContextOf(message.call());
  const std::string& method = message.call().message();
  if (message.withdrawal() != pb::QueuedMessage::NONE) {
    if (IsWithdrawalOf(message, record_.head().parent())) {
      machine_->Cancel(message.withdrawal() == pb::QueuedMessage::WITHDRAW, time_ms);
    }
    return absl::OkStatus();
  }
  if (message.response() && method == kStepDoneMessage) {
    ApplyStepDone(*machine_, message.call().json(), time_ms);
    return absl::OkStatus();
  }
  if (method == kChildOwesMessage && !message.sender().empty() && !message.has_tag()) {
    const bool owed = machine_->OwesCompensation();
    machine_->OnChildOwes(message.sender(), message.call().json() == "true");
    if (machine_->OwesCompensation() != owed) TellParentWhetherItOwes(*machine_, !owed, outbox_, now_);
    return absl::OkStatus();
  }
  // An operator has replayed a `replay` that had crashed its workers.
  if (method == kReplayMessage && message.sender().empty()) {
    QueueReplay();
    return absl::OkStatus();
  }
  // The reminders of release 0.7 have only told the run that a time had come, which Advance sees by itself.
  if (!message.reminder().empty()) return absl::OkStatus();

  const bool is_child_start = message.step() && method == "start";
  absl::StatusOr<bool> taken;
  if (is_child_start && message.sender() == record_.name()) {
    taken = ApplicationFailure(absl::InvalidArgumentError(record_.name() + " cannot be its own child"));
  } else if (is_child_start && record_.head().has_parent()) {
    taken = ApplicationFailure(absl::AlreadyExistsError(record_.name() + " is the child of another call already"));
  } else {
    taken = Apply(message, was_stored);
  }
  if (!message.has_tag()) return taken.status();
  if (is_child_start && taken.ok()) {
    machine_->SetParent(message.sender());
    message.mutable_call()->clear_payload();
    *record_.mutable_head().mutable_parent() = message;
  } else {
    outbox_.Respond(message, taken.ok() ? CallResult(RunReplyTo(message.call(), *taken)) : taken.status(), now_,
                    {.not_run = !message.may_have_run()});
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> RunDriver::Apply(pb::QueuedMessage& message, bool was_stored) {
  // A feed has found that its record is not JSON.
  if (!message.error().empty()) return absl::InvalidArgumentError(message.error());
  if (absl::Status valid = CheckRunCall(record_.name(), message.call()); !valid.ok()) return valid;
  // Accept has checked a client's message, which has no sender.
  if (was_stored || !message.sender().empty()) {
    if (absl::Status valid = CheckJsonPayload(message.call()); !valid.ok()) return valid;
  }
  trace_ = TraceContextOf(message.call());
  record_.AssignId(message, record_.name());
  const absl::StatusOr<bool> taken =
      ApplyRunMessage(*machine_, {.method = message.call().message(),
                                  .json = message.call().json(),
                                  .id = message.id(),
                                  .accepted_ms = was_stored ? message.sent_ms() : now_.wall_ms,
                                  .was_stored = was_stored});
  return taken.ok() ? taken : ApplicationFailure(taken.status());
}

void RunDriver::Save() {
  if (std::optional<RunMachine::Changes> changes = machine_->TakeChanges()) {
    const bool had_finished = HasFinished(record_.head().run().status());
    *record_.mutable_head().mutable_run() = machine_->stored();
    SavePages(changes->drops_pages, std::move(changes->pages));
    if (!had_finished && HasFinished(machine_->stored().status())) OnEnded();
    QueueReplay();
    SendWithdrawals();
  }
  // A parent may also start a child that has finished already.
  const pb::StoredRun& run = machine_->stored();
  if (!HasFinished(run.status()) || !record_.head().has_parent()) return;
  if (run.has_error()) {
    const absl::Status error(static_cast<absl::StatusCode>(run.error().code()), run.error().message());
    AnswerParent(error, {.error_type = run.error().type()});
    if (machine_->OwesCompensation()) TellParentWhetherItOwes(*machine_, /*owes=*/true, outbox_, now_);
    return;
  }
  actor::v1::Reply reply;
  reply.set_json(run.result_json());
  AnswerParent(reply);
}

void RunDriver::SavePages(bool drops_old, std::vector<std::string> pages) {
  if (drops_old) DropJournal(record_.mutable_head());
  for (std::string& bytes : pages) {
    pb::ActorJournal& journal = *record_.mutable_head().mutable_journal();
    journal.set_transient(true);
    journal.set_last(journal.last() + 1);
    actor::v1::Event page;
    page.set_sequence(journal.last());
    page.set_type(pb::RunPage().GetTypeName());
    page.set_protobuf(std::move(bytes));
    page.set_time_ms(now_.wall_ms);
    record_.Put(record_.keys().Event(journal.last()), page.SerializeAsString());
  }
}

void RunDriver::OnEnded() {
  TypeStats& stats = record_.stats();
  const actor::v1::Run::Status status = machine_->stored().status();
  if (status == actor::v1::Run::COMPLETED) ++stats.completed_runs;
  if (status == actor::v1::Run::FAILED) ++stats.failed_runs;
  if (status == actor::v1::Run::CANCELLED) ++stats.cancelled_runs;
  // A child for which no parent waits has been retried by itself.
  if (!record_.head().has_parent()) TellParentWhetherItOwes(*machine_, machine_->OwesCompensation(), outbox_, now_);
}

void RunDriver::AnswerParent(const CallResult& result, const RequestFailure& failure) {
  outbox_.Respond(record_.head().parent(), result, now_, failure);
  record_.mutable_head().clear_parent();
}

// A run has a limited number of entries, so its withdrawals may exceed the outbox's limit. Otherwise a target that
// accepts nothing could keep a run from being cancelled or deleted.
void RunDriver::SendWithdrawals() {
  if (!has_withdrawals()) return;
  const bool withdraws_steps = machine_->stored().withdraws_steps();
  while (!record_.commits().full()) {
    const std::optional<RunMachine::Request> request = machine_->TakeWithdrawal();
    if (!request.has_value()) break;
    pb::QueuedMessage withdrawal;
    withdrawal.mutable_call()->set_actor(request->target);
    withdrawal.set_context_json(request->context_json);
    withdrawal.set_withdrawal(withdraws_steps || !request->is_child ? pb::QueuedMessage::WITHDRAW
                                                                    : pb::QueuedMessage::CANCEL);
    outbox_.Send(std::move(withdrawal), now_);
  }
  if (machine_->TakeChanges().has_value()) *record_.mutable_head().mutable_run() = machine_->stored();
}

void RunDriver::QueueReplay() {
  if (!is_run() || !inbox_.empty() || !machine_->needs_replay()) return;
  pb::QueuedMessage replay;
  replay.mutable_call()->set_message(kReplayMessage);
  SetTraceContext(*replay.mutable_call(), trace_);
  replay.set_sent_ms(now_.wall_ms);
  inbox_.Enqueue(std::move(replay));
}

void RunDriver::DescribeHistory(pb::TurnBatch& batch, bool whole) {
  sent_outcomes_ = static_cast<uint32_t>(machine_->log().finished().size());
  *batch.mutable_new_outcomes() = UnseenOutcomes(machine_->stored(), machine_->log());
  if (whole) *batch.mutable_load()->mutable_history() = WholeHistory(machine_->stored(), machine_->log());
}

absl::Status RunDriver::CheckCommands(const pb::TurnResult& replay) const {
  return machine_->CheckCommands(replay.commands());
}

bool RunDriver::OnCommands(pb::TurnResult& replay) {
  EndHold();
  const uint64_t epoch = machine_->stored().epoch();
  auto send = replay.mutable_sends()->begin();
  for (RunMachine::Request& request :
       machine_->OnCommands(replay.commands(), replay.more_commands(), sent_outcomes_, now_.wall_ms)) {
    // The host has tagged each argument with its entry. Those of the calls that never start are passed over.
    send = std::find_if(send, replay.mutable_sends()->end(),
                        [&](const auto& each) { return each.tag() == request.entry; });
    if (send == replay.mutable_sends()->end()) break;
    send->mutable_call()->set_actor(std::move(request.target));
    send->set_reply_method(kStepDoneMessage);
    send->set_context_json(std::move(request.context_json));
    send->set_id(std::move(request.id));
    send->set_step(true);
    send->set_may_have_run(request.was_sent_before);
    if (request.is_child && request.was_sent_before) {
      AddRetryToStart(*send->mutable_call()->mutable_json(), request.cancels_child);
    }
    request.is_child ? outbox_.Send(std::move(*send), now_) : outbox_.SendStep(std::move(*send), now_);
    ++send;
  }
  Save();
  return machine_->running() && machine_->stored().epoch() == epoch;
}

bool RunDriver::is_new() const { return machine_->is_new(); }

void RunDriver::OnInputRejected(const absl::Status& error) {
  EndHold();
  machine_->RejectInput(CauseOf(error), now_.wall_ms);
  Save();
  if (start_batch_ == record_.commits().open_batch()) record_.commits().FailFirstWaiter(error);
}

bool RunDriver::HoldsCommit(bool replay_is_at_host) {
  const CommitQueue& commits = record_.commits();
  const size_t starters = start_batch_ == commits.open_batch() ? 1 : 0;
  holds_ = holds_ && replay_is_at_host && commits.waiters() <= starters && !commits.full();
  return holds_;
}

void RunDriver::BeginDeletion() {
  // A child that is being retried by itself may have owed a compensation when its parent last heard of it.
  const bool may_owe = machine_->running() ? !record_.head().has_parent() : machine_->OwesCompensation();
  if (may_owe) TellParentWhetherItOwes(*machine_, /*owes=*/false, outbox_, now_);
  machine_->BeginDeletion();
  if (record_.head().has_parent()) AnswerParent(absl::AbortedError(record_.name() + " was deleted"));
  Save();
}

void RunDriver::Forget() {
  machine_ = nullptr;
  start_batch_ = 0;
  holds_ = is_other_actor_ = false;
}

size_t RunDriver::MemoryUsage() const {
  return is_run() ? machine_->log().bytes() + machine_->log().records().size() * kRunRecordOverhead : 0;
}

void RunDriver::CheckInvariants() const {
  const pb::ActorHead& head = record_.head();
  CHECK_EQ(head.has_run(), is_run() && machine_->exists()) << record_.name();
  if (!head.has_run()) return;
  machine_->CheckInvariants();
  CHECK(!head.has_state() && head.reminders().empty()) << "a run has only its history";
  CHECK_EQ(head.run().recent(), machine_->stored().recent()) << "each change is saved at once";
  CHECK(!machine_->needs_replay() || !inbox_.empty() || head.dead_letters() > 0) << record_.name() << " has no replay";
}

}  // namespace troupe::durable
