#include "durable/actors/hosts/worker_turns.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/call_error.h"
#include "cluster/app/payload_codec.h"
#include "cluster/remote/wire_format.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/worker_commands.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/retry_policy.h"
#include "durable/workflows/run_machine.h"
#include "durable/workflows/run_messages.h"
#include "durable/workflows/run_names.h"

namespace troupe::durable {
namespace {

using actor::v1::InvocationResult;
using WorkerMethod = actor::v1::HostRequest::Method;

constexpr int kMaxTypesOfWorker = 64;
constexpr int kMaxMethodsOfType = 256;
constexpr size_t kMaxWorkerNameBytes = 128;
constexpr uint64_t kLongestKeepMs = uint64_t{1000} * 366 * 24 * 60 * 60 * 1000;
// For a TurnContext that only checks and records effects, and so reads nothing from a turn of the batch.
constexpr int kWithoutTurn = -1;

bool HasValidMethods(const WorkerType& type) {
  if (type.methods().empty() || type.methods_size() > kMaxMethodsOfType) return false;
  std::set<std::string> names;
  for (const WorkerMethod& method : type.methods()) {
    if (method.name().empty() || method.name().size() > kMaxMethodNameBytes) return false;
    const bool is_new = names.insert(method.name()).second;
    if (!is_new) return false;
  }
  return true;
}

absl::Status CheckDeclaration(const WorkerType& type) {
  if (absl::Status valid = ActorRegistry::CheckName(type.name()); !valid.ok()) return valid;
  if (absl::Status valid = CheckVirtualOptions(type.name(), OptionsOf(type), type.durable()); !valid.ok()) return valid;
  if (type.workflow_keep_ms() != 0) {
    if (type.durable() && type.methods().empty() && type.workflow_keep_ms() <= kLongestKeepMs) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("the workflow ", type.name(),
                     " must be durable, declare no methods, and keep its runs for at most 1,000 years"));
  }
  if (HasValidMethods(type)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the actor type ", type.name(), " needs 1 to ", kMaxMethodsOfType,
                                                 " methods, with different names of 1 to ", kMaxMethodNameBytes,
                                                 " bytes"));
}

absl::Status UnknownMethodError(const WorkerType& type, const std::string& actor, const std::string& method) {
  const auto name = [](std::string* out, const auto& message) { out->append(QuotedExcerpt(message.name())); };
  const std::string accepted = absl::StrJoin(DescribePublicMethods(type), ", ", name);
  const std::string detail = accepted.empty() ? " for clients: only actors and workflows may send it messages"
                                              : absl::StrCat(": it accepts ", accepted);
  return Undelivered(CallError::UNKNOWN_MESSAGE,
                     absl::StrCat(actor, " has no message ", QuotedExcerpt(method), detail));
}

// A workflow's worker only replays runs, and no other worker may.
absl::Status CheckKindOfActor(const WorkerType& type, const pb::TurnBatch& batch) {
  const bool is_workflow = type.workflow_keep_ms() != 0;
  if (is_workflow == batch.has_new_outcomes()) return absl::OkStatus();
  if (!is_workflow) {
    return Undelivered(CallError::UNKNOWN_MESSAGE, absl::StrCat(batch.actor(), " is a workflow's run, but no worker ",
                                                                "declares a workflow of that name; upgrade their SDK"));
  }
  if (batch.load().has_state()) {
    const absl::Status converted = RunOfState(batch.actor(), batch.load().state(), RunDetail::kWhole).status();
    if (!converted.ok()) return SuspendedError(batch.actor(), converted.message());
  }
  // ShardOwner::OnTurns knows this reason.
  return Undelivered(CallError::UPGRADE_NEEDED, "the owner of " + batch.actor() + " has yet to make a run of it");
}

// A handler may pass on the error of a call that it has made. What that error says about delivery would contradict the
// suffix that is appended for this call.
absl::string_view WithoutDeliverySuffix(absl::string_view text) {
  for (const CallError::Delivery delivery : {CallError::DELIVERED, CallError::NOT_DELIVERED}) {
    absl::ConsumeSuffix(&text, DeliverySuffix(delivery));
  }
  return text;
}

absl::Status HandlerError(const InvocationResult::Turn& turn, const std::string& message_id) {
  const bool known = turn.code() > 0 && turn.code() <= static_cast<int>(absl::StatusCode::kUnauthenticated);
  const auto code = known ? static_cast<absl::StatusCode>(turn.code()) : absl::StatusCode::kUnknown;
  std::optional<absl::string_view> chosen;
  if (turn.has_public_error()) chosen = WithoutDeliverySuffix(turn.public_error());
  // This text is the SDK's, and may quote the state.
  if (turn.invalid_result()) chosen = "";
  return TurnFailure({code, WithoutDeliverySuffix(turn.error())}, chosen, message_id);
}

absl::Status SetWorkerCall(actor::v1::Call& call, InvocationResult::Send& send) {
  // The reserved types accept their internal messages from any actor, so a worker could bypass the checks of their
  // services.
  if (IsReservedActorType(TypeOfActor(send.actor()))) {
    return ApplicationFailure(absl::PermissionDeniedError(QuotedExcerpt(send.actor()) + kReservedTypeRemedy));
  }
  call.set_actor(send.actor());
  return SetJsonPayload(call, send.method(), std::move(*send.mutable_json()));
}

bool ExpectsOutcome(const InvocationResult::Send& send) {
  return !send.reply_method().empty() || !send.context_json().empty() || send.timeout_ms() != 0;
}

absl::Status CheckWorkerRequest(const WorkerType& type, const InvocationResult::Send& request) {
  if (FindMethod(type, request.reply_method()) == nullptr) {
    return Undelivered(CallError::MALFORMED,
                       absl::StrCat("invalid request to ", request.actor(), ": ", type.name(), " has no method ",
                                    QuotedExcerpt(request.reply_method()), " for the outcome"));
  }
  if (const size_t bytes = request.context_json().size(); bytes > kMaxRequestContextBytes) {
    return Undelivered(CallError::TOO_LARGE,
                       absl::StrCat("a request's context has ", bytes, " bytes, and the limit is ",
                                    kMaxRequestContextBytes, ": keep large data in the state"));
  }
  return CheckJson("a request's context", request.context_json());
}

absl::Status AddWorkerSend(const WorkerType& type, InvocationResult::Send& send, pb::TurnResult& result,
                           TurnServices& services) {
  pb::QueuedMessage& message = *result.add_sends();
  if (absl::Status valid = SetWorkerCall(*message.mutable_call(), send); !valid.ok()) return valid;
  if (absl::Status valid = services.CheckSend(message.call()); !valid.ok()) return valid;
  if (!ExpectsOutcome(send)) return absl::OkStatus();
  // Having a tag makes the message a request. A worker tells its requests apart by their reply method and context.
  message.set_tag(0);
  message.set_reply_method(send.reply_method());
  message.set_context_json(send.context_json());
  if (absl::Status valid = CheckWorkerRequest(type, send); !valid.ok()) return valid;
  if (send.timeout_ms() == 0) return absl::OkStatus();
  return SetRequestTimeout(message, absl::Milliseconds(send.timeout_ms()));
}

absl::Status AddWorkerTells(InvocationResult::Turn& turn, pb::TurnResult& result, TurnServices& services) {
  for (InvocationResult::Send& tell : *turn.mutable_tells()) {
    if (ExpectsOutcome(tell)) {
      return Undelivered(CallError::MALFORMED, "a tell has no outcome: use a request");
    }
    actor::v1::Call& call = *result.add_tells();
    if (absl::Status valid = SetWorkerCall(call, tell); !valid.ok()) return valid;
    if (absl::Status valid = services.CheckTell(call); !valid.ok()) return valid;
  }
  return absl::OkStatus();
}

// TurnContext checks the name and the schedule. It takes protobuf messages only, so the payload is set afterwards.
absl::Status AddWorkerReminder(const InvocationResult::Reminder& reminder, const pb::TurnBatch& batch,
                               pb::TurnResult& result, TurnServices& services) {
  TurnContext context(batch, kWithoutTurn, result, services);
  const actor::v1::Accepted placeholder;
  if (reminder.method().empty()) {
    context.CancelReminder(reminder.name());
    return context.error();
  }
  if (reminder.has_cron()) {
    context.RemindCron(reminder.name(), reminder.cron(), placeholder,
                       reminder.zone().empty() ? "UTC" : reminder.zone());
  } else if (reminder.has_every_ms()) {
    context.RemindEvery(reminder.name(), absl::Milliseconds(reminder.every_ms()), placeholder);
  } else {
    context.RemindAt(reminder.name(), absl::FromUnixMillis(reminder.at_ms()), placeholder);
  }
  if (!context.error().ok()) return context.error();
  actor::v1::Call& call = *result.mutable_reminders()->rbegin()->mutable_call();
  // The call names its target only while it is checked, since a reminder always goes to its own actor.
  call.set_actor(batch.actor());
  absl::Status valid = SetJsonPayload(call, reminder.method(), reminder.json());
  if (valid.ok()) valid = services.CheckSend(call);
  call.clear_actor();
  return valid;
}

absl::Status AddWorkerEffects(const WorkerType& type, const pb::TurnBatch& batch, InvocationResult::Turn& turn,
                              pb::TurnResult& result, TurnServices& services) {
  if (turn.deletes_actor()) {
    TurnContext context(batch, kWithoutTurn, result, services);
    context.DeleteActor();
    if (!context.error().ok()) return context.error();
    // A deletion removes the state and the reminders, whatever the turn says about them. Its sends are still delivered.
    turn.clear_state_json();
    turn.clear_reminders();
  }
  result.set_deletes_state(turn.deletes_state() || turn.deletes_actor());
  if (!turn.state_json().empty()) {
    actor::v1::StoredState& state = *result.mutable_state();
    state.set_type(kJsonStateType);
    state.set_version(SchemaVersionOf(type));
    state.set_protobuf(std::move(*turn.mutable_state_json()));
  }
  for (InvocationResult::Send& send : *turn.mutable_sends()) {
    if (absl::Status valid = AddWorkerSend(type, send, result, services); !valid.ok()) return valid;
  }
  for (const InvocationResult::Reminder& reminder : turn.reminders()) {
    if (absl::Status valid = AddWorkerReminder(reminder, batch, result, services); !valid.ok()) return valid;
    if (!reminder.method().empty() && FindMethod(type, reminder.method()) == nullptr) {
      return Undelivered(CallError::MALFORMED,
                         absl::StrCat("invalid reminder ", QuotedExcerpt(reminder.name()), ": ", type.name(),
                                      " has no method ", QuotedExcerpt(reminder.method())));
    }
  }
  return absl::OkStatus();
}

// For a turn that may commit nothing. Ignoring its effects would let its handler believe that they were stored.
absl::Status CheckNoDurableEffects(const InvocationResult::Turn& turn) {
  if (turn.deletes_actor()) {
    return ApplicationFailure(
        absl::FailedPreconditionError("only a durable actor's method that is not read-only may delete the actor"));
  }
  if (!turn.state_json().empty() || turn.deletes_state() || !turn.sends().empty() || !turn.reminders().empty()) {
    return ApplicationFailure(absl::FailedPreconditionError(
        "only a durable actor's method that is not read-only may change state, send messages or set reminders"));
  }
  return absl::OkStatus();
}

void SetHandlerFailure(const InvocationResult::Turn& turn, const std::string& message_id, pb::TurnResult& result) {
  *result.mutable_outcome() = OutcomeOf(HandlerError(turn, message_id));
  result.set_undecodable(turn.undecodable());
  result.set_invalid_result(turn.invalid_result());
  result.set_error_type(turn.error_type());
  ShortenText(*result.mutable_error_type(), kMaxErrorTypeBytes);
  if (turn.no_retry()) {
    // A result's own retry policy replaces that of the type.
    result.mutable_retry()->set_max_attempts(1);
  } else {
    result.set_retry_after_ms(turn.retry_after_ms());
  }
  // A booking belongs to a message that pauses for a rate limit. It is stored with the inbox, so its size is limited.
  if (result.retry_after_ms() != 0 && turn.booking().size() <= kMaxBookingBytes) result.set_booking(turn.booking());
}

void SetOversizeReplyFailure(size_t reply_bytes, pb::TurnResult& result) {
  *result.mutable_outcome() = OutcomeOf(
      CallFailure(CallError::TOO_LARGE, CallError::DELIVERED,
                  absl::StrCat("the reply has ", reply_bytes, " bytes, and the limit is ", kMaxCallPayloadBytes)));
  // This limits the attempts. Otherwise the handler would repeat its side effects for as long as its policy allows.
  result.set_invalid_result(true);
}

}  // namespace

actor::v1::HostResponse OpenedResponse() {
  actor::v1::HostResponse response;
  response.set_opened(true);
  // The SDKs of release 0.7 use these features only if the node announces them.
  response.set_accepts_partial_results(true);
  response.set_accepts_requests(true);
  response.set_accepts_job_options(true);
  return response;
}

absl::Status CheckDeclarations(const actor::v1::HostRequest::Open& open) {
  if (open.client().size() > kMaxWorkerNameBytes) {
    return absl::InvalidArgumentError(absl::StrCat("a client's name has at most ", kMaxWorkerNameBytes, " bytes"));
  }
  if (open.concurrency() == 0 || open.concurrency() > kMaxInvocations) {
    return absl::InvalidArgumentError(absl::StrCat("a worker's concurrency must be from 1 to ", kMaxInvocations));
  }
  std::set<std::string> names;
  for (const WorkerType& type : open.types()) {
    if (absl::Status valid = CheckDeclaration(type); !valid.ok()) return valid;
    if (!names.insert(type.name()).second) {
      return absl::InvalidArgumentError("the actor type " + type.name() + " is declared twice");
    }
  }
  if (!names.empty() && open.types_size() <= kMaxTypesOfWorker) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("a worker's first request must declare 1 to ", kMaxTypesOfWorker, " actor types"));
}

void AddReplayMethods(actor::v1::HostRequest::Open& open) {
  for (WorkerType& type : *open.mutable_types()) {
    if (type.workflow_keep_ms() != 0) type.add_methods()->set_name(kReplayMessage);
  }
}

VirtualOptions OptionsOf(const WorkerType& type) {
  VirtualOptions options{.retry = RetryPolicyFromProto(type.retry()), .inbox_capacity = type.inbox_capacity()};
  if (type.idle_timeout_ms() != 0) options.idle_timeout = absl::Milliseconds(type.idle_timeout_ms());
  if (type.turn_timeout_ms() != 0) options.turn_timeout = absl::Milliseconds(type.turn_timeout_ms());
  return options;
}

std::shared_ptr<const TurnRules> TurnRulesOf(const WorkerType& type) {
  const VirtualOptions options = OptionsOf(type);
  return std::make_shared<TurnRules>(TurnRules{options.turn_timeout, type.retry(), options.idle_timeout});
}

google::protobuf::RepeatedPtrField<actor::v1::MessageType> DescribePublicMethods(const WorkerType& type) {
  google::protobuf::RepeatedPtrField<actor::v1::MessageType> messages;
  const auto add = [&](const std::string& name, const char* json_template, bool read_only) {
    actor::v1::MessageType& message = *messages.Add();
    message.set_name(name);
    message.set_json_template(json_template);
    message.set_read_only(read_only);
  };
  if (type.workflow_keep_ms() != 0) {
    for (const RunMethod& method : kRunMethods) add(method.name, method.json_template, /*read_only=*/false);
    return messages;
  }
  for (const WorkerMethod& method : type.methods()) {
    if (!method.internal()) add(method.name(), "null", method.read_only());
  }
  return messages;
}

absl::Status CheckCapable(const WorkerType& type, const pb::TurnBatch& batch) {
  const std::string& actor = batch.actor();
  if (batch.durable() != type.durable()) {
    return Undelivered(CallError::SUSPENDED, "the workers disagree on whether " + actor + " is durable");
  }
  const actor::v1::StoredState& state = batch.load().state();
  // A C++ actor of the same type name may have stored events or a protobuf state, which no worker can read.
  const bool has_events = !batch.load().events().empty();
  if (has_events || (batch.load().has_state() && (state.type() != kJsonStateType || !IsUtf8(state.protobuf())))) {
    return SuspendedError(actor, "its state is not JSON");
  }
  if (absl::Status same = CheckKindOfActor(type, batch); !same.ok()) return same;
  if (const uint32_t version = std::max(batch.schema_version(), state.version()); version > SchemaVersionOf(type)) {
    return SuspendedError(
        actor, absl::StrCat("its schema version is ", version, ", and the worker's is ", SchemaVersionOf(type)));
  }
  for (const std::string* method : MessagesNeededBy(batch)) {
    if (FindMethod(type, *method) == nullptr) return UnknownMethodError(type, actor, *method);
  }
  return absl::OkStatus();
}

absl::StatusOr<const WorkerMethod*> SelectMethod(const WorkerType& type, const std::string& actor,
                                                 const pb::TurnBatch::Turn& turn) {
  const WorkerMethod* const method = FindMethod(type, turn.call().message());
  // Only actors and reminders may use an internal method. To a client it looks like one that does not exist.
  const bool trusted = !turn.sender().empty() || !turn.reminder().empty();
  if (method == nullptr || (method->internal() && !trusted)) {
    return UnknownMethodError(type, actor, turn.call().message());
  }
  if (turn.call().has_protobuf()) {
    return Undelivered(CallError::MALFORMED, actor + " runs in a worker, so it accepts JSON and not protobuf");
  }
  // The ask comes from a turn that may run again, and would then repeat the change.
  if (turn.read_only() && type.durable() && !method->read_only()) return NestedChangeError(turn, actor);
  return method;
}

actor::v1::Invocation::Turn InvocationTurnOf(const std::string& actor, pb::TurnBatch::Turn& turn) {
  actor::v1::Invocation::Turn sent;
  sent.set_method(turn.call().message());
  sent.set_json(std::move(*turn.mutable_call()->mutable_json()));
  sent.set_sender(turn.sender());
  sent.set_message_id(MessageIdOf(actor, turn));
  *sent.mutable_callers() = turn.callers();
  sent.set_read_only(turn.read_only());
  sent.set_attempt(AttemptOf(turn));
  // The presence of this field, even if it is empty, tells the worker that the message can wait for a rate limit.
  if (turn.sequence() != 0) sent.set_booking(turn.booking());
  sent.set_reminder(turn.reminder());
  sent.set_missed_ticks(turn.missed_ticks());
  SetTraceContext(sent, TraceContextOf(turn.call()));
  return sent;
}

absl::StatusOr<pb::TurnResult> TurnResultOf(const WorkerType& type, const pb::TurnBatch& batch, int index,
                                            InvocationResult::Turn turn, TurnServices& services) {
  const bool read_only = SelectMethod(type, batch.actor(), batch.turns(index)).value()->read_only();
  pb::TurnResult result;
  // A queued message needs a commit even if its method is read-only, because it must leave the inbox.
  result.set_read_only(read_only && batch.turns(index).sequence() == 0);
  if (turn.code() != 0) {
    SetHandlerFailure(turn, MessageIdOf(batch.actor(), batch.turns(index)), result);
    return result;
  }

  if (type.workflow_keep_ms() != 0) {
    result.mutable_outcome()->mutable_reply();
    if (absl::Status valid = AddRunCommands(turn, result, services); !valid.ok()) return valid;
    return result;
  }
  if (turn.reply_json().size() > kMaxCallPayloadBytes) {
    SetOversizeReplyFailure(turn.reply_json().size(), result);
    return result;
  }
  // The reply to a request is embedded in the JSON of its outcome, which an invalid reply would corrupt.
  if (batch.turns(index).request()) {
    if (absl::Status valid = CheckJson("the reply", turn.reply_json()); !valid.ok()) return valid;
  }
  result.mutable_outcome()->mutable_reply()->set_json(turn.reply_json().empty() ? "null" : turn.reply_json());

  if (type.durable() && !read_only) {
    if (absl::Status valid = AddWorkerEffects(type, batch, turn, result, services); !valid.ok()) return valid;
  } else {
    if (absl::Status valid = CheckNoDurableEffects(turn); !valid.ok()) return valid;
  }
  if (read_only && !turn.tells().empty()) {
    return ApplicationFailure(absl::FailedPreconditionError("a read-only method may not send tells"));
  }
  if (absl::Status valid = AddWorkerTells(turn, result, services); !valid.ok()) {
    // Only a durable turn can be undone. Any other has changed its instance, so its caller must learn that it has run.
    return type.durable() ? valid : WithDelivery(valid, CallError::DELIVERED);
  }

  // The limits of a turn do not apply to a read-only ask, of which nothing is stored.
  if (result.read_only()) return result;
  const auto check_limits = type.durable() ? CheckTurnLimits : CheckVolatileTurnLimits;
  if (absl::Status within = check_limits(batch.actor(), result); !within.ok()) return within;
  return result;
}

}  // namespace troupe::durable
