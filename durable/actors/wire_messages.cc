#include "durable/actors/wire_messages.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"

namespace troupe::durable {
namespace {

constexpr char kHandlerNote[] = "; the handler may have run";
constexpr char kUndoneTurnNote[] = ", but this attempt committed nothing";

absl::Status MaybeDeliveredWithText(const absl::Status& error, absl::string_view text) {
  CallError::Reason reason = ErrorOfCall(error).reason();
  // Callers take MAILBOX_FULL to mean that nothing was done.
  if (reason == CallError::MAILBOX_FULL) reason = CallError::OVERLOADED;
  // These phrases are about a queue or a refused commit. They would mislead a caller whose handler has run.
  const std::string cause =
      absl::StrReplaceAll(text, {{": retry later", ""}, {"; nothing was done", ""}, {", try again in a moment", ""}});
  return WithCallError(absl::Status(error.code(), cause), reason, CallError::MAYBE_DELIVERED);
}

}  // namespace

actor::v1::Call PayloadOf(const actor::v1::Call& call) {
  actor::v1::Call payload;
  payload.set_message(call.message());
  if (call.has_json()) payload.set_json(call.json());
  if (call.has_protobuf()) payload.set_protobuf(call.protobuf());
  SetTraceContext(payload, TraceContextOf(call));
  return payload;
}

std::string FormatMessageId(const std::string& actor, uint64_t source, uint64_t number) {
  return absl::StrCat(actor, "#", absl::Hex(source, absl::kZeroPad16), "-", number);
}

std::string MessageIdOf(const std::string& actor, const pb::TurnBatch::Turn& turn) {
  if (!turn.id().empty()) return turn.id();
  if (turn.sequence() != 0) return absl::StrCat(actor, "#", turn.sequence());
  return FormatMessageId(actor, turn.id_high(), turn.id_low());
}

absl::InlinedVector<const std::string*, 4> MessagesNeededBy(const pb::TurnBatch& batch) {
  absl::InlinedVector<const std::string*, 4> names;
  if (!batch.turns().empty()) names.push_back(&batch.turns(0).call().message());
  for (const std::string& name : batch.required_messages()) names.push_back(&name);
  return names;
}

std::optional<std::string> ShortNameOf(const std::string& actor) {
  constexpr size_t kLongestName = 62;  // an ID then has at most 100 characters
  const auto safe = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (actor.size() <= kLongestName && std::ranges::all_of(actor, safe)) return std::nullopt;
  const XXH128_hash_t hash = XXH3_128bits(actor.data(), actor.size());
  return absl::StrCat(absl::Hex(hash.high64, absl::kZeroPad16), absl::Hex(hash.low64, absl::kZeroPad16));
}

uint32_t PriorityOf(const pb::TurnBatch& batch) {
  return batch.awaited() ? kAskPriority + static_cast<uint32_t>(batch.callers_size()) : 0;
}

pb::HostId HostIdOf(const std::string& node, uint64_t worker) {
  pb::HostId host;
  host.set_node(node);
  host.set_worker(worker);
  return host;
}

bool HasRefused(const HostIds& refused_by, const std::string& node, uint64_t worker) {
  return std::ranges::any_of(refused_by,
                             [&](const auto& host) { return host.node() == node && host.worker() == worker; });
}

absl::Status CrashError(const std::string& text) {
  return CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED, text);
}

absl::Status InterruptedError(bool repeatable, const std::string& text) {
  return repeatable ? Undelivered(CallError::HOST_UNAVAILABLE, text) : CrashError(text);
}

bool PrecedesHandlers(const absl::Status& host_error) {
  const CallError details = ErrorOfCall(host_error);
  // With HOST_UNAVAILABLE, the batch may have been interrupted in a handler (InterruptedError).
  return details.delivery() == CallError::NOT_DELIVERED && details.reason() != CallError::HOST_UNAVAILABLE;
}

pb::TurnResult FailedTurn(const absl::Status& error) {
  pb::TurnResult result;
  *result.mutable_outcome() = OutcomeOf(error);
  return result;
}

absl::Status NoLiveHostError(const std::string& actor) {
  return Undelivered(CallError::HOST_UNAVAILABLE,
                     absl::StrCat("no live node hosts the type of ", actor, ", and no worker does"));
}

pb::TurnOutcome OutcomeOf(CallResult result) {
  pb::TurnOutcome outcome;
  if (result.ok()) {
    *outcome.mutable_reply() = *std::move(result);
    return outcome;
  }
  actor::v1::ServerFrame::Failure& failure = *outcome.mutable_failure();
  failure.set_code(result.status().raw_code());
  failure.set_message(CauseOf(result.status()));
  *failure.mutable_error() = ErrorOfCall(result.status());
  return outcome;
}

CallResult ResultOfOutcome(pb::TurnOutcome outcome) {
  if (!outcome.has_failure()) return std::move(*outcome.mutable_reply());
  const actor::v1::ServerFrame::Failure& failure = outcome.failure();
  const auto code = failure.code() == 0 ? absl::StatusCode::kUnknown : static_cast<absl::StatusCode>(failure.code());
  return WithCallError(absl::Status(code, failure.message()), failure.error());
}

std::string CauseOf(const absl::Status& error) { return std::string(CauseWithoutDelivery(error)); }

CallError ErrorOfCall(const absl::Status& error) { return CallErrorOf(error).value_or(CallError()); }

absl::Status WithDelivery(const absl::Status& error, CallError::Delivery delivery) {
  CallError details = ErrorOfCall(error);
  details.set_delivery(delivery);
  return WithCallError(absl::Status(error.code(), CauseOf(error)), details);
}

absl::Status MaybeDelivered(const absl::Status& error) {
  return MaybeDeliveredWithText(error, absl::StripSuffix(CauseWithoutDelivery(error), kUndoneTurnNote));
}

absl::Status AfterUndoneTurn(const absl::Status& error) {
  if (ErrorOfCall(error).delivery() != CallError::NOT_DELIVERED) return error;
  return MaybeDeliveredWithText(error, absl::StrCat(CauseOf(error), kHandlerNote, kUndoneTurnNote));
}

bool IsAfterUndoneTurn(const absl::Status& error) { return CauseOf(error).ends_with(kUndoneTurnNote); }

}  // namespace troupe::durable
