#include "durable/actors/owner/call_checks.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_router.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "cluster/tracing/tracer.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/host_directory.h"
#include "kvstore/keyspace/request_id.h"
#include "kvstore/service/router.h"
#include "kvstore/service/shards_unknown.h"

namespace troupe::durable {
namespace {

// Not in nested messages. DiscardUnknownFields visits every field by reflection, which is too slow for each call.
void ClearUnknownFields(google::protobuf::Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (!reflection.GetUnknownFields(message).empty()) reflection.MutableUnknownFields(&message)->Clear();
}

absl::Status CheckCallers(const pb::OwnerCall& ask) {
  for (const std::string& caller : ask.callers()) {
    if (absl::Status valid = CheckVirtualName(caller); !valid.ok()) return valid;
  }
  const std::string& actor = ask.call().actor();
  const bool cycle = std::ranges::count(ask.callers(), actor) > 0;
  if (!cycle && std::cmp_less_equal(ask.callers_size(), kMaxCallDepth)) return absl::OkStatus();
  return Undelivered(CallError::CALL_CYCLE, absl::StrCat(cycle ? "call cycle" : "too many nested asks",
                                                         "; send a message in place of one ask: ",
                                                         absl::StrJoin(ask.callers(), " -> "), " -> ", actor));
}

absl::Status CheckVolatileCall(const actor::v1::Call& call) {
  if (call.retry()) {
    return CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED,
                       call.actor() + " is not durable, so a call with an unknown outcome is not retried");
  }
  if (call.idempotency_key().empty()) return absl::OkStatus();
  return Undelivered(CallError::MALFORMED, call.actor() + " is not durable, so it accepts no idempotency key");
}

}  // namespace

absl::Status PrepareUserMessage(const HostDirectory& hosts, pb::OwnerCall& call) {
  // Unknown fields would escape the size limits.
  ClearUnknownFields(*call.mutable_call());
  if (call.call().has_request_id()) ClearUnknownFields(*call.mutable_call()->mutable_request_id());
  AdoptTraceparent(*call.mutable_call());
  if (absl::Status valid = CheckCall(call.call()); !valid.ok()) return valid;
  if (!call.call().callers().empty()) {
    if (call.kind() == pb::OwnerCall::ASK) call.mutable_callers()->Swap(call.mutable_call()->mutable_callers());
    call.mutable_call()->clear_callers();
    // An overtaken invocation names its own actor as its caller; see WorkerHost::Invoke.
    if (call.callers_size() > 1 && call.callers(0) == call.callers(1)) call.mutable_callers()->DeleteSubrange(0, 1);
  }
  if (absl::Status valid = CheckCallers(call); !valid.ok()) return valid;
  if (call.call().read_only() && call.kind() == pb::OwnerCall::ASK) {
    if (!call.call().idempotency_key().empty()) {
      return Undelivered(CallError::MALFORMED, "an ask with an idempotency key is not read-only: set only one of them");
    }
    call.set_read_only(true);
  }
  if (absl::Status valid = hosts.CheckEncoding(call.call()); !valid.ok()) return valid;
  const absl::StatusOr<bool> is_durable = hosts.IsDurable(TypeOfActor(call.call().actor()));
  if (!is_durable.ok()) return is_durable.status();
  call.set_durable(*is_durable);
  return *is_durable ? CheckDurableCall(call) : CheckVolatileCall(call.call());
}

absl::Status CheckDurableCall(const pb::OwnerCall& owner_call) {
  const actor::v1::Call& call = owner_call.call();
  if (call.idempotency_key().size() > kMaxIdempotencyKeyBytes || !IsUtf8(call.idempotency_key())) {
    return Undelivered(CallError::MALFORMED,
                       absl::StrCat("an idempotency key has at most ", kMaxIdempotencyKeyBytes, " bytes of UTF-8"));
  }
  const actor::v1::CallId& id = call.request_id();
  if (call.has_request_id() &&
      (id.client().size() != sizeof(ClientId) || id.sequence() == 0 || id.first_unacked() > id.sequence())) {
    return Undelivered(
        CallError::MALFORMED,
        "a request ID needs a client of 16 bytes, and a sequence number of at least 1 and first_unacked");
  }
  return owner_call.kind() == pb::OwnerCall::TELL ? CheckQueuedPayload(call) : absl::OkStatus();
}

absl::Status CheckDeclaredMethod(const HostDirectory& hosts, const pb::OwnerCall& tell) {
  const actor::v1::Call& call = tell.call();
  const std::string_view type = TypeOfActor(call.actor());
  if (!tell.sender().empty() || !hosts.NodesOf(type).empty()) return absl::OkStatus();
  const std::optional<pb::TypeDeclaration> declared = hosts.catalog().Get(type);
  if (!declared.has_value() || !declared->in_workers()) return absl::OkStatus();
  const auto& methods = declared->messages();
  if (std::ranges::count(methods, call.message(), &actor::v1::MessageType::name) > 0) return absl::OkStatus();
  const auto name = [](std::string* out, const auto& method) { out->append(QuotedExcerpt(method.name())); };
  return Undelivered(CallError::UNKNOWN_MESSAGE,
                     absl::StrCat(call.actor(), " has no message ", QuotedExcerpt(call.message()),
                                  ": its type's last worker accepted ", absl::StrJoin(methods, ", ", name)));
}

absl::Status CheckPublicMethod(const HostDirectory& hosts, const std::string& type, const std::string& method) {
  const absl::StatusOr<bool> is_durable = hosts.IsDurable(type);
  if (is_durable.ok() && !*is_durable) {
    return absl::FailedPreconditionError(
        absl::StrCat("the actor type ", type, " is not durable, so it has no inboxes"));
  }
  const VirtualType* const local = hosts.FindLocal(type);
  const std::optional<pb::TypeDeclaration> declared = hosts.catalog().Get(type);
  if (local == nullptr && !declared.has_value()) {
    return absl::FailedPreconditionError(absl::StrCat("no worker or node has declared the actor type ", type));
  }
  const auto methods = local != nullptr ? DescribePublicMessages(*local) : declared->messages();
  const bool in_workers = local == nullptr && declared->in_workers();
  for (const actor::v1::MessageType& offered : methods) {
    // A C++ actor also accepts a message's name without its package.
    if (offered.name() == method || (!in_workers && offered.name().ends_with("." + method))) return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the actor type ", type, " has no public method ", QuotedExcerpt(method)));
}

absl::Status CheckQueuedPayload(const actor::v1::Call& call) {
  if (PayloadBytes(call) <= kMaxQueuedPayloadBytes) return absl::OkStatus();
  return Undelivered(CallError::TOO_LARGE,
                     absl::StrCat("the message for ", call.actor(), " has ", PayloadBytes(call),
                                  " bytes, and the limit for an inbox is ", kMaxQueuedPayloadBytes));
}

absl::Status CheckShardsKnown(const Router& router) {
  return router.routes().knows_shards() ? absl::OkStatus() : ShardsUnknown();
}

}  // namespace troupe::durable
