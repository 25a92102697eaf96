#include "durable/actors/turn_context.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "actor/timers/cron.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/rows/actor_rows.h"
#include "durable/actors/turn_services.h"

namespace troupe {
namespace {

// The end of the year 9999.
constexpr int64_t kLatestReminderMs = 253'402'300'799'999;
constexpr size_t kMaxEventsInPage = 1000;

const internal::v1::TurnBatch::Turn& TurnOf(const internal::v1::TurnBatch& batch, int turn) {
  return turn < 0 ? internal::v1::TurnBatch::Turn::default_instance() : batch.turns(turn);
}

void SetPayload(actor::v1::Call& call, const google::protobuf::Message& message) {
  call.set_message(message.GetDescriptor()->full_name());
  call.set_protobuf(message.SerializeAsString());
}

actor::v1::Call ProtobufCallTo(std::string actor, const google::protobuf::Message& message) {
  actor::v1::Call call;
  call.set_actor(std::move(actor));
  SetPayload(call, message);
  return call;
}

absl::StatusOr<actor::v1::Call> JsonCallTo(std::string actor, JsonMessage message) {
  actor::v1::Call call;
  call.set_actor(std::move(actor));
  absl::Status valid = durable::SetJsonPayload(call, std::move(message.method), std::move(message.json));
  if (valid.ok()) valid = durable::CheckJsonPayload(call);
  if (!valid.ok()) return valid;
  return call;
}

absl::Status InvalidReminder(const std::string& name, const std::string& fault) {
  return Undelivered(CallError::MALFORMED, absl::StrCat("invalid reminder ", QuotedExcerpt(name), ": ", fault));
}

}  // namespace

const std::string& TurnContext::self() const { return batch_.actor(); }
std::string TurnContext::id() const { return std::string(IdOfActor(self())); }
const std::string& TurnContext::sender() const { return TurnOf(batch_, turn_).sender(); }
absl::Time TurnContext::Now() const { return absl::FromUnixMillis(batch_.time_ms()); }
const std::string& TurnContext::reminder() const { return TurnOf(batch_, turn_).reminder(); }
uint64_t TurnContext::missed_ticks() const { return TurnOf(batch_, turn_).missed_ticks(); }
uint32_t TurnContext::attempt() const { return durable::AttemptOf(TurnOf(batch_, turn_)); }
uint64_t TurnContext::version() const { return batch_.version(); }

const std::string& TurnContext::traceparent() const { return TurnOf(batch_, turn_).call().traceparent(); }
const std::string& TurnContext::tracestate() const { return TurnOf(batch_, turn_).call().tracestate(); }

std::string TurnContext::message_id() const { return durable::MessageIdOf(self(), TurnOf(batch_, turn_)); }

absl::Status TurnContext::RetryLater(Duration delay, std::string_view cause) {
  const Duration pause = std::clamp(delay, absl::Milliseconds(1), kMaxRetryPause);
  effects_.set_retry_after_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(pause)));
  absl::Status error = absl::UnavailableError(std::string(cause));
  error_ = ApplicationFailure(error);
  return error;
}

absl::Status TurnContext::DoNotRetry(absl::Status error) {
  if (error.ok()) error = absl::FailedPreconditionError("the handler has called DoNotRetry without an error");
  effects_.clear_retry_after_ms();
  effects_.mutable_retry()->set_max_attempts(1);
  error_ = ApplicationFailure(error);
  return error;
}

void TurnContext::RequireDurable(const char* what, const char* alternative) {
  if (batch_.durable()) return;
  error_.Update(Undelivered(CallError::MALFORMED, absl::StrCat(self(), " has no storage for ", what,
                                                               ": derive its class from DurableActor", alternative)));
}

internal::v1::QueuedMessage* TurnContext::AddSend(absl::StatusOr<actor::v1::Call> call) {
  RequireDurable("an outbox", ", or use Tell");
  error_.Update(call.status());
  if (!call.ok()) return nullptr;
  error_.Update(services_.CheckEncoding(*call));
  error_.Update(services_.CheckSend(*call));
  internal::v1::QueuedMessage* const send = effects_.add_sends();
  *send->mutable_call() = *std::move(call);
  return send;
}

void TurnContext::AddTell(absl::StatusOr<actor::v1::Call> call) {
  error_.Update(call.status());
  if (!call.ok()) return;
  error_.Update(services_.CheckTell(*call));
  *effects_.add_tells() = *std::move(call);
}

absl::Status TurnContext::CheckSend(const actor::v1::Call& call) const {
  absl::Status status = services_.CheckEncoding(call);
  if (call.has_json()) {
    status.Update(JsonCallTo(call.actor(), JsonMessage(call.message(), call.json())).status());
  }
  status.Update(services_.CheckSend(call));
  return status;
}

void TurnContext::Send(std::string actor, const Message& message) {
  AddSend(ProtobufCallTo(std::move(actor), message));
}

void TurnContext::Send(std::string actor, JsonMessage message) {
  AddSend(JsonCallTo(std::move(actor), std::move(message)));
}

void TurnContext::Request(std::string actor, const Message& message, uint64_t tag) {
  AddSend(ProtobufCallTo(std::move(actor), message))->set_tag(tag);
}

void TurnContext::Request(std::string actor, JsonMessage message, uint64_t tag) {
  if (auto* const send = AddSend(JsonCallTo(std::move(actor), std::move(message)))) send->set_tag(tag);
}

void TurnContext::Request(std::string actor, const Message& message, uint64_t tag, Duration timeout) {
  Request(std::move(actor), message, tag);
  SetTimeoutOfLastSend(timeout);
}

void TurnContext::Request(std::string actor, JsonMessage message, uint64_t tag, Duration timeout) {
  Request(std::move(actor), std::move(message), tag);
  SetTimeoutOfLastSend(timeout);
}

void TurnContext::SetTimeoutOfLastSend(Duration timeout) {
  if (error_.ok()) error_ = durable::SetRequestTimeout(*effects_.mutable_sends()->rbegin(), timeout);
}

void TurnContext::DeleteActor() {
  RequireDurable("DeleteActor to remove", ", or use Passivate");
  effects_.set_deletes_actor(true);
  Passivate();
}

void TurnContext::Tell(std::string actor, const Message& message) {
  AddTell(ProtobufCallTo(std::move(actor), message));
}

void TurnContext::Tell(std::string actor, JsonMessage message) {
  AddTell(JsonCallTo(std::move(actor), std::move(message)));
}

internal::v1::ActorReminder& TurnContext::AddReminder(std::string name, absl::Time due, const Message* message) {
  RequireDurable("reminders");
  if (name.empty() || name.size() > kMaxReminderNameBytes || !IsUtf8(name)) {
    error_.Update(InvalidReminder(name, absl::StrCat("a name has 1 to ", kMaxReminderNameBytes, " bytes of UTF-8")));
  }
  if (absl::ToUnixMillis(due) > kLatestReminderMs)
    error_.Update(InvalidReminder(name, "it is due after the year 9999"));
  internal::v1::ActorReminder& reminder = *effects_.add_reminders();
  reminder.set_name(std::move(name));
  if (message == nullptr) return reminder;
  reminder.set_due_ms(std::max(absl::ToUnixMillis(due), durable::kDueNow));
  actor::v1::Call& call = *reminder.mutable_call();
  call.set_actor(self());
  SetPayload(call, *message);
  error_.Update(services_.CheckSend(call));
  call.clear_actor();
  return reminder;
}

void TurnContext::RemindAt(std::string name, absl::Time time, const Message& message) {
  AddReminder(std::move(name), time, &message);
}

void TurnContext::RemindAfter(std::string name, Duration delay, const Message& message) {
  AddReminder(std::move(name), Now() + delay, &message);
}

void TurnContext::RemindEvery(std::string name, Duration interval, const Message& message) {
  if (interval < kMinReminderInterval) {
    error_.Update(InvalidReminder(name, "its interval must be at least " + absl::FormatDuration(kMinReminderInterval)));
  }
  AddReminder(std::move(name), Now() + interval, &message).set_interval_ms(absl::ToInt64Milliseconds(interval));
}

void TurnContext::RemindCron(std::string name, std::string schedule, const Message& message, std::string zone) {
  const absl::StatusOr<CronSchedule> parsed = CronSchedule::Parse(schedule);
  const absl::StatusOr<absl::TimeZone> found =
      zone == "localtime" ? absl::InvalidArgumentError("\"localtime\" may differ between nodes: name the time zone")
                          : FindTimeZone(zone);
  if (!parsed.ok() || !found.ok()) {
    return error_.Update(
        InvalidReminder(name, std::string((parsed.ok() ? found.status() : parsed.status()).message())));
  }
  internal::v1::ActorReminder& reminder = AddReminder(std::move(name), parsed->Next(Now(), *found), &message);
  reminder.set_cron(std::move(schedule));
  reminder.set_zone(std::move(zone));
}

void TurnContext::CancelReminder(std::string name) { AddReminder(std::move(name), Now(), nullptr); }

Future<actor::v1::Reply> TurnContext::AskUntyped(std::string actor, const Message& message,
                                                 NestedAskOptions options) const {
  return AskUntyped(ProtobufCallTo(std::move(actor), message), std::move(options));
}

Future<std::string> TurnContext::Ask(std::string actor, JsonMessage message, NestedAskOptions options) const {
  absl::StatusOr<actor::v1::Call> call = JsonCallTo(std::move(actor), std::move(message));
  if (!call.ok()) return ResolvedFuture<std::string>(call.status());
  auto [future, resolve] = MakeFuture<std::string>();
  AskUntyped(*std::move(call), std::move(options))
      .Then([resolve = std::move(resolve)](absl::StatusOr<actor::v1::Reply> reply) mutable {
        if (!reply.ok()) return resolve(reply.status());
        resolve(std::move(*reply->mutable_json()));
      });
  return std::move(future);
}

Future<actor::v1::Reply> TurnContext::AskUntyped(actor::v1::Call call, NestedAskOptions options) const {
  internal::v1::OwnerCall ask;
  *ask.mutable_callers() = TurnOf(batch_, turn_).callers();
  ask.add_callers(self());
  ask.set_sender(self());
  // A durable turn may run again, and with it all the asks that it causes.
  ask.set_read_only((batch_.durable() || TurnOf(batch_, turn_).read_only()) && options.idempotency_key.empty());
  *ask.mutable_call() = std::move(call);
  ask.mutable_call()->set_idempotency_key(std::move(options.idempotency_key));
  SetTraceContext(*ask.mutable_call(), TraceContextOf(*this));
  return services_.Ask(std::move(ask), options.timeout);
}

Future<EventPage> TurnContext::ReadEvents(std::string actor, uint64_t from) const {
  return services_.ReadEvents(std::move(actor), from, kMaxEventsInPage);
}

Future<ActorNamePage> TurnContext::ListActors(std::string type, std::string token) const {
  return services_.ListActors(std::move(type), std::move(token));
}

}  // namespace troupe
