#include "durable/actors/patterns/saga.h"

#include <glog/logging.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/message_differencer.h>

#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/wire_messages.h"

namespace troupe {
namespace {

constexpr char kSagaReminder[] = "saga";
constexpr Duration kCompensationPause = absl::Seconds(1);

absl::StatusOr<std::unique_ptr<google::protobuf::Message>> UnpackPlanned(const google::protobuf::Any& packed) {
  const std::string name = packed.type_url().substr(packed.type_url().rfind('/') + 1);
  if (const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name)) {
    std::unique_ptr<google::protobuf::Message> message(
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
    if (message->ParseFromString(packed.value())) return message;
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the saga's plan has a ", name, " that this program cannot parse; restore that message type"));
}

internal::v1::SagaJsonMessage PlannedJson(const JsonMessage& message) {
  internal::v1::SagaJsonMessage planned;
  planned.set_method(message.method);
  planned.set_json(message.json);
  return planned;
}

// Null for a protobuf message.
const internal::v1::SagaJsonMessage* AsPlannedJson(const google::protobuf::Message& planned) {
  return dynamic_cast<const internal::v1::SagaJsonMessage*>(&planned);
}

void RequestPlanned(const std::string& participant, const google::protobuf::Message& planned, uint64_t tag,
                    TurnContext& context) {
  const internal::v1::SagaJsonMessage* const json = AsPlannedJson(planned);
  if (json == nullptr) return context.Request(participant, planned, tag);
  context.Request(participant, JsonMessage(json->method(), json->json()), tag);
}

// Returns the message if the participant can receive it. If its type is unknown, its node may not have started yet.
// That fails the whole turn, so that the inbox waits for the type.
absl::StatusOr<std::unique_ptr<google::protobuf::Message>> PrepareToSend(const std::string& participant,
                                                                         const google::protobuf::Any& packed,
                                                                         TurnContext& context) {
  auto message = UnpackPlanned(packed);
  if (!message.ok()) return message;
  actor::v1::Call call;
  call.set_actor(participant);
  if (const internal::v1::SagaJsonMessage* const json = AsPlannedJson(**message)) {
    call.set_message(json->method());
    call.set_json(json->json());
  } else {
    call.set_message((*message)->GetTypeName());
    call.set_protobuf(packed.value());
  }
  const absl::Status sendable = context.CheckSend(call);
  if (sendable.ok()) return message;
  const actor::v1::CallError::Reason reason = durable::ErrorOfCall(sendable).reason();
  if (reason != actor::v1::CallError::UNKNOWN_ACTOR && reason != actor::v1::CallError::HOST_UNAVAILABLE) {
    return absl::Status(sendable.code(), durable::CauseOf(sendable));
  }
  RequestPlanned(participant, **message, /*tag=*/0, context);
  return message;
}

absl::Status CheckStep(const internal::v1::SagaState::Step& step, TurnContext& context) {
  absl::Status action = PrepareToSend(step.participant(), step.action(), context).status();
  if (!action.ok() || !step.has_compensation()) return action;
  if (step.timeout_ms() <= 0) return absl::InvalidArgumentError("its timeout must be at least 1 ms");
  return PrepareToSend(step.participant(), step.compensation(), context).status();
}

absl::Status CheckSaga(const internal::v1::SagaState& saga, TurnContext& context) {
  if (const size_t bytes = saga.ByteSizeLong(); bytes > kMaxSagaBytes) {
    return absl::OutOfRangeError(absl::StrCat("the saga's input and plan have ", bytes, " bytes, and the limit is ",
                                              kMaxSagaBytes, "; refer to large data by name"));
  }
  for (int i = 0; i < saga.steps_size(); ++i) {
    if (const absl::Status valid = CheckStep(saga.steps(i), context); !valid.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("step ", i + 1, " of the saga is invalid: ", valid.message()));
    }
  }
  return absl::OkStatus();
}

Duration TimeoutOfStep(const internal::v1::SagaState::Step& step) {
  // That is what an infinite duration was converted to.
  const bool infinite = step.timeout_ms() == INT64_MAX;
  return infinite || !step.has_compensation() ? absl::InfiniteDuration() : absl::Milliseconds(step.timeout_ms());
}

}  // namespace

SagaPlan& SagaPlan::Step(std::string participant, const Message& action, const Message& compensation,
                         Duration timeout) {
  Step(std::move(participant), action);
  (void)steps_.rbegin()->mutable_compensation()->PackFrom(compensation);
  steps_.rbegin()->set_timeout_ms(absl::ToInt64Milliseconds(timeout));
  return *this;
}

SagaPlan& SagaPlan::Step(std::string participant, const Message& action) {
  internal::v1::SagaState::Step& step = *steps_.Add();
  step.set_participant(std::move(participant));
  (void)step.mutable_action()->PackFrom(action);
  return *this;
}

SagaPlan& SagaPlan::Step(std::string participant, const JsonMessage& action, const JsonMessage& compensation,
                         Duration timeout) {
  return Step(std::move(participant), PlannedJson(action), PlannedJson(compensation), timeout);
}

SagaPlan& SagaPlan::Step(std::string participant, const JsonMessage& action) {
  return Step(std::move(participant), PlannedJson(action));
}

absl::StatusOr<SagaStatus> SagaBase::Start(const google::protobuf::Message& input, absl::StatusOr<SagaPlan> plan,
                                           Context& context) {
  if (!plan.ok()) return plan.status();
  (void)mutable_state().mutable_input()->PackFrom(input);
  *mutable_state().mutable_steps() = std::move(plan->steps_);
  if (absl::Status valid = CheckSaga(state(), context); !valid.ok()) return valid;
  // Responses to an earlier saga of this name, which was deleted, may still arrive.
  mutable_state().set_tag(static_cast<uint64_t>(absl::ToUnixMicros(context.Now())));
  mutable_status().set_phase(SagaStatus::RUNNING);
  if (absl::Status sent = DoNextStep(context); !sent.ok()) return sent;
  return state().status();
}

absl::StatusOr<SagaStatus> SagaBase::StartAgain(const google::protobuf::Message& input) const {
  const std::unique_ptr<google::protobuf::Message> first(input.New());
  if (!state().input().UnpackTo(first.get()) || !google::protobuf::util::MessageDifferencer::Equals(*first, input)) {
    return absl::AlreadyExistsError("the saga was started with another input; use a new ID");
  }
  return state().status();
}

absl::StatusOr<SagaStatus> SagaBase::Handle(const ResumeSaga& resume, Context& context) {
  if (state().status().phase() == SagaStatus::SUSPENDED) {
    const uint32_t step = state().status().step();
    if (absl::Status sent = UndoFrom(resume.skip() ? step - 1 : step, context); !sent.ok()) return sent;
  }
  return state().status();
}

absl::Status SagaBase::Handle(const actor::v1::Response& response, Context& context) {
  if (response.tag() != state().tag()) return absl::OkStatus();  // its step has timed out
  if (response.code() != 0) {
    // Every caller can read the saga's status, so it keeps only what a caller of the participant would get.
    const auto code = static_cast<absl::StatusCode>(response.code());
    const std::string public_text = PublicErrorText(code, response.error());
    LOG_IF(WARNING, public_text != response.error())
        << "saga " << context.self() << ": " << state().status().participant()
        << " has failed: " << absl::CEscape(response.error());
    return OnFailure(absl::Status(code, public_text), context);
  }
  if (state().status().phase() == SagaStatus::RUNNING) return DoNextStep(context);
  return UndoFrom(state().status().step() - 1, context);
}

absl::Status SagaBase::Handle(const internal::v1::SagaTimer& timer, Context& context) {
  if (timer.tag() != state().tag()) return absl::OkStatus();
  switch (state().status().phase()) {
    case SagaStatus::RUNNING:
      RecordError("timed out");
      return UndoFrom(state().status().step(), context);
    case SagaStatus::COMPENSATING:
      return Compensate(context);
    case SagaStatus::COMPLETED:
    case SagaStatus::COMPENSATED:
      ClearState();
      return absl::OkStatus();
    default:
      return absl::OkStatus();
  }
}

absl::Status SagaBase::DoNextStep(Context& context) {
  const uint32_t done = state().status().step();
  if (std::cmp_equal(done, state().steps_size())) return End(SagaStatus::COMPLETED, context);
  const internal::v1::SagaState::Step& step = EnterStep(done + 1);
  return Request(step.action(), TimeoutOfStep(step), context);
}

absl::Status SagaBase::UndoFrom(uint32_t step, Context& context) {
  mutable_state().clear_failures();
  mutable_status().clear_compensation_error();
  while (step > 0 && !EnterStep(step).has_compensation()) --step;
  if (step == 0) return End(SagaStatus::COMPENSATED, context);
  mutable_status().set_phase(SagaStatus::COMPENSATING);
  return Compensate(context);
}

absl::Status SagaBase::Compensate(Context& context) {
  // The outbox retries until the participant is back, so a timeout could only add duplicates.
  return Request(EnterStep(state().status().step()).compensation(), absl::InfiniteDuration(), context);
}

absl::Status SagaBase::OnFailure(const absl::Status& failure, Context& context) {
  const std::string error = absl::StrCat(absl::StatusCodeToString(failure.code()), ": ", failure.message());
  if (state().status().phase() == SagaStatus::RUNNING) {
    RecordError("failed with " + error);
    return UndoFrom(state().status().step() - 1, context);
  }
  mutable_status().set_compensation_error(error);
  mutable_state().set_failures(state().failures() + 1);
  if (state().failures() < kMaxCompensationAttempts) {
    RestartTimer(kCompensationPause * state().failures(), context);
  } else {
    mutable_status().set_phase(SagaStatus::SUSPENDED);
  }
  return absl::OkStatus();
}

absl::Status SagaBase::End(SagaStatus::Phase phase, Context& context) {
  mutable_state().clear_steps();
  mutable_status().set_phase(phase);
  mutable_status().clear_step();
  mutable_status().clear_participant();
  RestartTimer(Retention(), context);
  return NotifyEnded(context);
}

const internal::v1::SagaState::Step& SagaBase::EnterStep(uint32_t step) {
  mutable_status().set_step(step);
  const internal::v1::SagaState::Step& entered = state().steps(static_cast<int>(step) - 1);
  mutable_status().set_participant(entered.participant());
  return entered;
}

absl::Status SagaBase::Request(const google::protobuf::Any& message, Duration timeout, Context& context) {
  // The program may have changed since the plan was checked.
  const auto unpacked = PrepareToSend(state().status().participant(), message, context);
  if (!unpacked.ok()) return OnFailure(unpacked.status(), context);
  RestartTimer(timeout, context);
  RequestPlanned(state().status().participant(), **unpacked, state().tag(), context);
  return absl::OkStatus();
}

void SagaBase::RestartTimer(Duration delay, Context& context) {
  mutable_state().set_tag(state().tag() + 1);
  if (delay == absl::InfiniteDuration()) return context.CancelReminder(kSagaReminder);
  internal::v1::SagaTimer timer;
  timer.set_tag(state().tag());
  context.RemindAfter(kSagaReminder, delay, timer);
}

void SagaBase::RecordError(const std::string& error) {
  SagaStatus& status = mutable_status();
  status.set_error(absl::StrCat("step ", status.step(), " (", status.participant(), ") ", error));
}

}  // namespace troupe
