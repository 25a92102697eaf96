#include "server/api/redaction.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/pubsub/pubsub.h"
#include "troupe/messaging/v1/worker_pools.pb.h"
#include "troupe/tracing/v1/tracing.pb.h"

namespace troupe {
namespace {

// With these prefixes, a grant of inspect for a pool or a topic covers no actor type of the same name.
constexpr char kInspectedPoolPrefix[] = "troupe.pool:";
constexpr char kInspectedTopicPrefix[] = "troupe.topic:";

std::string PublicTextOfCall(const absl::Status& error, const CallError& details) {
  if (details.has_public_message()) return details.public_message();
  const absl::string_view text = CauseWithoutDelivery(error);
  // The reason why a state cannot be decoded may quote that state.
  if (details.reason() == CallError::SUSPENDED) return absl::StrCat("the actor is suspended; ", kRedactedError);
  return details.reason() == CallError::APPLICATION ? PublicErrorText(error.code(), text) : std::string(text);
}

void RedactRun(actor::v1::Run& run) {
  run.clear_input_json();
  for (actor::v1::Run::Entry& entry : *run.mutable_entries()) {
    entry.clear_result_json();
    if (entry.has_error()) entry.mutable_error()->clear_message();
  }
  for (actor::v1::Run::Signal& signal : *run.mutable_unread_signals()) signal.clear_value_json();
  if (!run.stuck_error().empty()) run.set_stuck_error(kRedactedError);
  if (!run.has_error()) return;
  // A function that lets a step's error escape fails with its whole text, including an uncaught exception or a cause.
  actor::v1::Run::Error& error = *run.mutable_error();
  error.set_message(PublicErrorText(static_cast<absl::StatusCode>(error.code()), error.message()));
}

}  // namespace

std::shared_ptr<const Permissions> PermissionsOfCaller(AccessControl& access, const RpcCall& call) {
  // A call may end while the node is being destroyed, with its users.
  if (call.gone()) return std::make_shared<const Permissions>();
  const std::shared_ptr<const AuthUser> user = access.UserOf(call.peer(), BearerToken(call.authorization()));
  return {user, &user->permissions};
}

absl::Status RedactCallError(const Permissions& caller, const std::string& actor, const absl::Status& error) {
  std::optional<CallError> details = CallErrorOf(error);
  if (!details.has_value()) return error;
  const std::string public_text = PublicTextOfCall(error, *details);
  const absl::string_view text = CauseWithoutDelivery(error);
  if (public_text == text && !details->has_public_message()) return error;
  details->clear_public_message();
  if (!caller.CanInspect(actor)) return WithCallError(absl::Status(error.code(), public_text), *details);
  if (public_text != text) details->set_public_message(public_text);
  return WithCallError(absl::Status(error.code(), text), *details);
}

absl::Status RedactPublishError(const Permissions& caller, const std::string& topic, const absl::Status& error) {
  const std::optional<CallError> details = CallErrorOf(error);
  const size_t rejection = error.message().find(kSubscriberRejected);
  if (!details.has_value() || rejection == absl::string_view::npos ||
      caller.CanInspectPoolOrTopic(kInspectedTopicPrefix + topic))
    return error;
  const std::string text =
      absl::StrCat(error.message().substr(0, rejection), kSubscriberRejected, "; ", kRedactedError);
  return WithCallError(absl::Status(error.code(), text), *details);
}

void Redact(const Permissions& caller, actor::v1::ActorStatus& status) {
  if (caller.CanInspect(status.actor())) return;
  status.set_redacted(true);
  status.clear_state();
  status.clear_dead_letters();
  if (!status.last_error().empty()) status.set_last_error(kRedactedError);
}

void Redact(const Permissions& caller, actor::v1::ListVirtualActorsResponse& page) {
  for (actor::v1::ListVirtualActorsResponse::Summary& summary : *page.mutable_summaries()) {
    if (!summary.last_error().empty() && !caller.CanInspect(summary.actor())) summary.set_last_error(kRedactedError);
  }
}

void Redact(const Permissions& caller, actor::v1::GetRunResponse& response) {
  if (caller.CanInspect(response.run().actor())) return;
  response.set_values_withheld(true);
  RedactRun(*response.mutable_run());
  if (!response.function_error().empty()) response.set_function_error(kRedactedError);
  if (!response.dead_letter_error().empty()) response.set_dead_letter_error(kRedactedError);
  for (actor::v1::GetRunResponse::Step& step : *response.mutable_steps()) {
    if (!step.error().empty()) step.set_error(kRedactedError);
  }
}

void Redact(const Permissions& caller, actor::v1::ListRunsResponse& page) {
  for (actor::v1::Run& run : *page.mutable_runs()) {
    if (!caller.CanInspect(run.actor())) RedactRun(run);
  }
}

void Redact(const Permissions& caller, tracing::v1::GetTraceResponse& trace) {
  // A handler's error is passed up through spans that do not name its actor.
  if (caller.CanInspectAll("")) return;
  for (tracing::v1::Span& span : *trace.mutable_spans()) {
    if (!span.error().empty()) span.set_error(kRedactedError);
  }
}

void Redact(const Permissions& caller, const std::string& pool, messaging::v1::SubmitResponse& response) {
  const bool inspects = caller.CanInspectPoolOrTopic(kInspectedPoolPrefix + pool);
  for (messaging::v1::TaskResult& result : *response.mutable_results()) {
    if (result.code() == 0) continue;
    // An empty public_error stands for an uncaught error, whatever the code is.
    const auto code =
        result.has_public_error() ? absl::StatusCode::kInternal : static_cast<absl::StatusCode>(result.code());
    if (result.public_error().empty()) result.set_public_error(PublicErrorText(code, result.error()));
    if (!inspects) result.set_error(result.public_error());
    if (result.public_error() == result.error()) result.clear_public_error();
  }
}

}  // namespace troupe
