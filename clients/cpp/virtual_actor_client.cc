#include "clients/cpp/virtual_actor_client.h"

#include <utility>

#include "clients/cpp/retrying_calls.h"
#include "troupe/actor/v1/virtual.grpc.pb.h"

namespace troupe {

using VirtualStub = actor::v1::VirtualActorService::Stub;

VirtualActorClient::VirtualActorClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)),
                                             "a release without virtual actors")) {}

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

void VirtualActorClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
