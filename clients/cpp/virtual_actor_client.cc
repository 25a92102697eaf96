#include "clients/cpp/virtual_actor_client.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/internal/calls/retrying_calls.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/request_id.h"
#include "troupe/actor/v1/virtual.grpc.pb.h"

namespace troupe {

using VirtualStub = actor::v1::VirtualActorService::Stub;

VirtualActorClient::VirtualActorClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)),
                                             "an earlier release, which lacks this call")) {}

VirtualActorClient::~VirtualActorClient() = default;

absl::StatusOr<actor::v1::ListTypesResponse> VirtualActorClient::ListTypes(absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ListTypes, {}, {timeout});
}

absl::StatusOr<actor::v1::ListVirtualActorsResponse> VirtualActorClient::ListVirtualActors(
    const actor::v1::ListVirtualActorsRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ListVirtualActors, request, {timeout});
}

absl::StatusOr<actor::v1::DescribeActorResponse> VirtualActorClient::DescribeActor(
    const actor::v1::DescribeActorRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::DescribeActor, request, {timeout});
}

absl::StatusOr<actor::v1::ReadEventsResponse> VirtualActorClient::ReadEvents(
    const actor::v1::ReadEventsRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ReadEvents, request, {timeout});
}

absl::StatusOr<actor::v1::ListDeadLettersResponse> VirtualActorClient::ListDeadLetters(
    const actor::v1::ListDeadLettersRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ListDeadLetters, request, {timeout});
}

absl::StatusOr<actor::v1::ReplayDeadLettersResponse> VirtualActorClient::ReplayDeadLetters(
    const actor::v1::ReplayDeadLettersRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ReplayDeadLetters, request, {timeout});
}

absl::StatusOr<actor::v1::DeleteActorResponse> VirtualActorClient::DeleteActor(
    const actor::v1::DeleteActorRequest& request, absl::Duration timeout) {
  actor::v1::DeleteActorRequest identified = request;
  if (!request.has_request_id()) {
    const RequestId id = RequestIds(BitsForId).Next();
    identified.mutable_request_id()->set_client(EncodeClientId(id.client));
    identified.mutable_request_id()->set_sequence(id.sequence);
    identified.mutable_request_id()->set_first_unacked(id.first_unacked);
  }
  // The actor remembers the ID for longer than this.
  return calls_->Call(&VirtualStub::DeleteActor, identified,
                      {.timeout = std::min(timeout, kWritesComeAgain), .writes = true});
}

absl::StatusOr<actor::v1::ForgetTypeResponse> VirtualActorClient::ForgetType(
    const actor::v1::ForgetTypeRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ForgetType, request, {timeout});
}

absl::StatusOr<actor::v1::ActorStatus> VirtualActorClient::GetActorStatus(
    const actor::v1::GetActorStatusRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::GetActorStatus, request, {timeout});
}

void VirtualActorClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
