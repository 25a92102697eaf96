// The request filters of the services that call, inspect and host actors.
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "proto/call_status.h"
#include "server/api/filter_parts.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/actor/v1/host.pb.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {
namespace {

namespace actor1 = actor::v1;

absl::Status Authorize(const FilterContext& context, actor1::LookupRequest& request) {
  return NeedForCall(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::Call& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  ScopeIdempotencyKey(context.principal, request);
  return NeedForCall(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListVirtualActorsRequest& request) {
  // The service rejects a prefix that it would not apply.
  return Need(context, AccessKind::kCallPrefix, PrefixOfActorType(request.type()) + request.id_prefix());
}

absl::Status Authorize(const FilterContext& context, actor1::DescribeActorRequest& request) {
  return Need(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ReadEventsRequest& request) {
  return Need(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListDeadLettersRequest& request) {
  // The service rejects a request that also names an actor.
  if (!request.type().empty()) return Need(context, AccessKind::kCallPrefix, PrefixOfActorType(request.type()));
  return Need(context, AccessKind::kCall, request.actor());
}

// The switch has no default, so that a new kind of frame does not compile until it has a check.
absl::Status Authorize(const FilterContext& context, actor1::ClientFrame& frame) {
  switch (frame.kind_case()) {
    case actor1::ClientFrame::kAsk:
      return Authorize(context, *frame.mutable_ask());
    case actor1::ClientFrame::kTell:
      return Authorize(context, *frame.mutable_tell());
    case actor1::ClientFrame::KIND_NOT_SET:
      break;
  }
  return absl::OkStatus();
}

void AddDenial(actor1::ServerFrames& response, uint64_t id, const absl::Status& reason) {
  actor1::ServerFrame& frame = *response.add_frames();
  frame.set_id(id);
  actor1::ServerFrame::Failure& failure = *frame.mutable_failure();
  failure.set_code(reason.raw_code());
  failure.set_message(std::string(reason.message()));
  *failure.mutable_error() = CallErrorOf(reason).value_or(actor1::CallError());
}

absl::Status Authorize(const FilterContext& context, actor1::ClientFrames& request) {
  return AuthorizeEach<actor1::ServerFrames, actor1::ClientFrame>(context, *request.mutable_frames(), Authorize,
                                                                  AddDenial);
}

absl::Status AuthorizeSends(const FilterContext& context, const actor1::InvocationResult::Turn& turn) {
  for (const auto* sends : {&turn.sends(), &turn.tells()}) {
    for (const actor1::InvocationResult::Send& send : *sends) {
      if (absl::Status status = Need(context, AccessKind::kCall, send.actor()); !status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

// A hosted actor may send only to actors that its worker may call. The turns after a denied one have seen its state, so
// WorkerHost has them run again if the actor is durable.
void FailDeniedTurns(const FilterContext& context, actor1::InvocationResult& result) {
  for (actor1::InvocationResult::Turn& turn : *result.mutable_turns()) {
    const absl::Status status = AuthorizeSends(context, turn);
    if (status.ok()) continue;
    turn.Clear();
    turn.set_code(status.raw_code());
    turn.set_error(absl::StrCat("the actor's worker cannot send its message: ", status.message()));
  }
}

absl::Status Authorize(const FilterContext& context, actor1::HostRequest& request) {
  for (const actor1::HostRequest::Type& type : request.open().types()) {
    if (absl::Status status = NeedForStream(context, AccessKind::kHost, type.name()); !status.ok()) return status;
  }
  for (actor1::InvocationResult& result : *request.mutable_results()) FailDeniedTurns(context, result);
  return absl::OkStatus();
}

constexpr OperationFilter kActorFilters[] = {
    {"/troupe.actor.v1.ActorService/Lookup", FilterWith<actor1::LookupRequest, Authorize>},
    {"/troupe.actor.v1.ActorService/Ask", FilterWith<actor1::Call, Authorize>},
    {"/troupe.actor.v1.ActorService/Tell", FilterWith<actor1::Call, Authorize>},
    {"/troupe.actor.v1.ActorService/Connect", FilterWith<actor1::ClientFrames, Authorize>},
    {"/troupe.actor.v1.VirtualActorService/ListVirtualActors", FilterWith<actor1::ListVirtualActorsRequest, Authorize>},
    {"/troupe.actor.v1.VirtualActorService/DescribeActor", FilterWith<actor1::DescribeActorRequest, Authorize>},
    {"/troupe.actor.v1.VirtualActorService/ReadEvents", FilterWith<actor1::ReadEventsRequest, Authorize>},
    {"/troupe.actor.v1.VirtualActorService/ListDeadLetters", FilterWith<actor1::ListDeadLettersRequest, Authorize>},
    {"/troupe.actor.v1.HostService/Host", FilterWith<actor1::HostRequest, Authorize>},
};

}  // namespace

// The result is stored, so this mapping must not change.
void ScopeIdempotencyKey(const Principal& principal, actor::v1::Call& call) {
  const std::string& key = call.idempotency_key();
  if (key.empty() || key.size() > kMaxIdempotencyKeyBytes) return;  // the service rejects a long one
  call.set_idempotency_key(absl::WebSafeBase64Escape(ScopedDigest(principal, absl::StrCat(key.size(), ":", key))));
}

std::span<const OperationFilter> ActorFilters() { return kActorFilters; }

}  // namespace troupe
