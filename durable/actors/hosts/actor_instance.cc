#include "durable/actors/hosts/actor_instance.h"

#include <glog/logging.h>

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/caught_failure.h"
#include "cluster/app/call_error.h"
#include "cluster/app/payload_codec.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/event_sourced_actor.h"
#include "durable/actors/reserved_types.h"

namespace troupe {
namespace {

template <typename F>
absl::Status CallUserCode(F code) {
  try {
    return code();
  } catch (...) {
    return internal::CaughtFailure();
  }
}

absl::Status CheckTurnLimit(const std::string& actor, const char* what, size_t amount, size_t limit) {
  if (amount <= limit) return absl::OkStatus();
  return CallFailure(CallError::TOO_LARGE, CallError::DELIVERED,
                     absl::StrCat("the turn of ", actor, " was undone after its handler had run: it has ", amount, " ",
                                  what, ", and the limit is ", limit));
}

}  // namespace

absl::Status CheckTurnLimits(const std::string& actor, const internal::v1::TurnResult& result) {
  const size_t state_bytes = result.state().protobuf().size();
  size_t rows = static_cast<size_t>(result.sends_size()) + static_cast<size_t>(result.events_size());
  // Data rows have limits of their own.
  size_t bytes = result.ByteSizeLong() - state_bytes - (result.has_rows() ? result.rows().ByteSizeLong() : 0);
  const char* kinds = "messages and events";
  for (const internal::v1::QueuedMessage& send : result.sends()) {
    if (send.timeout_ms() == 0) continue;
    kinds = "messages, timeouts and events";
    ++rows;
    bytes += send.context_json().size();
  }
  absl::Status status = CheckTurnLimit(actor, "bytes of state", state_bytes, kMaxStateBytes);
  status.Update(CheckTurnLimit(actor, kinds, rows, kMaxTurnRows));
  status.Update(CheckTurnLimit(actor, "tells", static_cast<size_t>(result.tells_size()), kMaxTurnTells));
  status.Update(
      CheckTurnLimit(actor, "changes to reminders", static_cast<size_t>(result.reminders_size()), kMaxTurnRows));
  status.Update(CheckTurnLimit(actor, "bytes of messages, events and reply", bytes, kMaxTurnBytes));
  return status;
}

absl::Status CheckVolatileTurnLimits(const std::string& actor, const internal::v1::TurnResult& result) {
  size_t bytes = 0;
  for (const actor::v1::Call& tell : result.tells()) bytes += tell.ByteSizeLong();
  if (std::cmp_less_equal(result.tells_size(), kMaxTurnTells) && bytes <= kMaxTurnBytes) return absl::OkStatus();
  return CallFailure(
      CallError::TOO_LARGE, CallError::DELIVERED,
      absl::StrCat("the turn of ", actor, " has ", result.tells_size(), " tells with ", bytes,
                   " bytes, and the limits are ", kMaxTurnTells, " and ", kMaxTurnBytes, "; none was sent"));
}

absl::Status SuspendedError(const std::string& actor, absl::string_view fault) {
  return Undelivered(CallError::SUSPENDED,
                     absl::StrCat(actor, " is suspended, and keeps its data until a program can read it: ", fault));
}

absl::Status NestedChangeError(const internal::v1::TurnBatch::Turn& ask, const std::string& actor) {
  const std::string fault = absl::StrCat(" asks ", actor, " for a change from a turn that may run again: ");
  if (!ask.sender().empty()) {
    return Undelivered(
        CallError::MALFORMED,
        ask.sender() + fault + "use Send or Request, give an idempotency key, or make the handler const");
  }
  // A worker's handler asks as a client does.
  const std::string text = absl::StrCat(ask.callers().empty() ? "a handler" : *ask.callers().rbegin(), fault,
                                        "use send or request, give an idempotency key, or make the method read-only");
  return durable::WithDelivery(ApplicationFailure(absl::FailedPreconditionError(text)), CallError::NOT_DELIVERED);
}

internal::v1::TurnResult RejectedTurn(const absl::Status& error) {
  internal::v1::TurnResult turn = durable::FailedTurn(error);
  // The other reasons depend on the cluster, such as its version or its known types.
  const CallError::Reason reason = durable::ErrorOfCall(error).reason();
  turn.set_invalid_result(reason == CallError::TOO_LARGE || reason == CallError::MALFORMED ||
                          reason == CallError::APPLICATION);
  return turn;
}

void CountPassivation(durable::TypeStats& stats, PassivationReason reason) {
  --stats.active;
  if (reason == PassivationReason::kIdle) {
    ++stats.idle_passivations;
  } else {
    ++(reason == PassivationReason::kMemory ? stats.memory_passivations : stats.other_passivations);
  }
}

absl::StatusOr<DecodedCall> DecodeCall(const VirtualType& type, const std::string& actor, actor::v1::Call& call,
                                       bool trusted) {
  call.set_actor(actor);
  const absl::StatusOr<const ExposedMessage*> selected = SelectMessage(type.messages, call);
  if (!selected.ok()) return selected.status();
  DecodedCall decoded{.type = *selected,
                      .method = &type.methods[static_cast<size_t>(*selected - type.messages.data())]};
  if (decoded.method->internal && !trusted) {
    return Undelivered(CallError::UNKNOWN_MESSAGE, absl::StrCat(actor, " accepts ", decoded.type->name(),
                                                                " only from reminders and other virtual actors"));
  }
  const absl::StatusOr<std::string> payload = PayloadAsProtobuf(*decoded.type, call);
  if (!payload.ok()) return payload.status();
  decoded.message.reset(decoded.type->prototype->New());
  if (decoded.message->ParseFromString(*payload)) return decoded;
  return Undelivered(CallError::MALFORMED, "the payload is not a valid " + decoded.type->name());
}

google::protobuf::RepeatedPtrField<actor::v1::MessageType> DescribePublicMessages(const VirtualType& type) {
  google::protobuf::RepeatedPtrField<actor::v1::MessageType> messages;
  for (size_t i = 0; i < type.messages.size(); ++i) {
    if (type.methods[i].internal) continue;
    actor::v1::MessageType& message = *messages.Add() = DescribeMessage(type.messages[i]);
    message.set_read_only(type.methods[i].read_only);
  }
  return messages;
}

ActorInstance::~ActorInstance() {
  if (!passivation_.has_value() || object_ == nullptr) return;
  const absl::Status status = CallUserCode([this] {
    object_->OnPassivate(*passivation_);
    return absl::OkStatus();
  });
  LOG_IF(WARNING, !status.ok()) << "a virtual actor's OnPassivate failed: " << QuotedExcerpt(status.message());
}

absl::Status ActorInstance::Prepare(const VirtualType& type, const internal::v1::TurnBatch& batch,
                                    TurnServices& services) {
  durable_ = type.durable;
  state_ = batch.state_after();
  const bool is_new = object_ == nullptr;
  absl::Status status = CallUserCode([&] {
    if (is_new) object_ = type.create();
    return absl::OkStatus();
  });
  if (status.ok() && batch.has_load()) {
    if (const absl::Status restored = CallUserCode([&] { return Restore(batch); }); !restored.ok()) {
      return SuspendedError(batch.actor(), restored.message());
    }
  }
  if (status.ok() && is_new) {
    internal::v1::TurnResult ignored;
    const TurnContext context(batch, /*turn=*/-1, ignored, services);
    status = CallUserCode([&] { return object_->OnActivate(context); });
    if (durable_) stateful().EndTurn(/*keep=*/false);
  }
  if (status.ok()) return status;
  const absl::Status failure(status.code(), absl::StrCat("cannot activate ", batch.actor(), ": ", status.message()));
  return durable::WithDelivery(ApplicationFailure(failure), CallError::NOT_DELIVERED);
}

absl::Status ActorInstance::Restore(const internal::v1::TurnBatch& batch) {
  const internal::v1::TurnBatch::Load& load = batch.load();
  const std::vector<const actor::v1::Event*> events(load.events().pointer_begin(), load.events().pointer_end());
  // The numbers of a deleted journal mean nothing to a class that has none.
  const bool skips_journal =
      load.snapshot() == load.deleted() && dynamic_cast<EventSourcedBase*>(&stateful()) == nullptr;
  return stateful().Restore(load.has_state() ? &load.state() : nullptr, skips_journal ? 0 : load.snapshot(), events);
}

void ActorInstance::Finish(const DecodedCall& call, const internal::v1::TurnBatch::Turn& turn,
                           const TurnContext& context, absl::StatusOr<std::string> reply,
                           internal::v1::TurnResult& result) {
  const bool as_json = !turn.call().has_protobuf() && (turn.sequence() == 0 || turn.request());
  const absl::Status reply_error = reply.status();
  const size_t max_bytes =
      TypeOfActor(context.self()) == kStatePoolActorType ? kMaxStatePoolReplyBytes : kMaxCallPayloadBytes;
  durable::CallResult encoded = reply.ok() ? EncodeReply(*call.type, *std::move(reply), as_json, max_bytes)
                                           : TurnFailure(reply.status(), /*chosen=*/std::nullopt, context.message_id());
  absl::Status status = encoded.status();
  // The turn is undone, so no actor in the cycle needs a receipt.
  if (durable_ && durable::ErrorOfCall(reply_error).reason() == CallError::CALL_CYCLE) status = reply_error;
  if (status.ok() && !context.error().ok()) {
    // Only a durable turn can be undone.
    status = durable_ ? context.error() : durable::WithDelivery(context.error(), CallError::DELIVERED);
  }
  if (status.ok()) *result.mutable_outcome() = durable::OutcomeOf(std::move(encoded));
  // Only the reply of a read-only ask is never stored.
  const bool read_only = call.method->read_only && turn.sequence() == 0;
  if (status.ok() && call.method->read_only &&
      result.sends_size() + result.tells_size() + result.reminders_size() > 0) {
    status =
        ApplicationFailure(absl::FailedPreconditionError("a const handler may not send messages or change reminders"));
  }
  if (status.ok() && call.method->read_only && result.deletes_actor()) {
    status = ApplicationFailure(absl::FailedPreconditionError("a const handler may not delete its actor"));
  }
  if (status.ok() && durable_ && !read_only) status = CollectEffects(context, result);
  if (status.ok() && !durable_) status = CheckVolatileTurnLimits(context.self(), result);
  if (durable_) stateful().EndTurn(status.ok());
  if (!status.ok()) {
    internal::v1::TurnResult failed = reply_error.ok() ? RejectedTurn(status) : durable::FailedTurn(status);
    failed.set_retry_after_ms(result.retry_after_ms());
    failed.set_allocated_retry(result.release_retry());
    result = std::move(failed);
  }
  result.set_read_only(read_only);
}

absl::Status ActorInstance::CollectEffects(const TurnContext& context, internal::v1::TurnResult& result) {
  if (const absl::Status collected = stateful().CollectChanges(result); !collected.ok())
    return ApplicationFailure(collected);
  if (result.deletes_actor()) {
    // The events stay until the owner has counted them, because projections may get their numbers.
    result.clear_state();
    result.clear_reminders();
    result.set_deletes_state(true);
  }
  return CheckTurnLimits(context.self(), result);
}

size_t ActorInstance::MemoryUsage() const {
  // Parsed, a message takes about twice its serialized size.
  return sizeof(*this) + object_->MemoryUsage() + (durable_ ? 2 * stateful().StateMessage().ByteSizeLong() : 0);
}

}  // namespace troupe
