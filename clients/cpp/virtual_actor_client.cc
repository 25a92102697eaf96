#include "clients/cpp/virtual_actor_client.h"

#include <utility>

#include "clients/cpp/unary_calls.h"
#include "troupe/actor/v1/virtual.grpc.pb.h"

namespace troupe {
namespace {

using VirtualStub = actor::v1::VirtualActorService::Stub;

template <typename Request, typename Response>
absl::StatusOr<Response> CallVirtualService(UnaryCalls& calls,
                                            grpc::Status (VirtualStub::*method)(grpc::ClientContext*, const Request&,
                                                                                Response*),
                                            const Request& request, absl::Duration timeout) {
  Response response;
  absl::Status status = calls.AskAndSkipOlder(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    VirtualStub stub(connection.channel);
    return (stub.*method)(context, request, &response);
  });
  if (status.ok()) return response;
  if (!absl::IsUnimplemented(status)) return status;
  return absl::UnimplementedError(
      "the node runs a release without virtual actors; upgrade it, or use an upgraded node as endpoint");
}

}  // namespace

VirtualActorClient::VirtualActorClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<UnaryCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

VirtualActorClient::~VirtualActorClient() = default;

absl::StatusOr<actor::v1::ListTypesResponse> VirtualActorClient::ListTypes(absl::Duration timeout) {
  return CallVirtualService(*calls_, &VirtualStub::ListTypes, actor::v1::ListTypesRequest(), timeout);
}

absl::StatusOr<actor::v1::ListVirtualActorsResponse> VirtualActorClient::ListVirtualActors(
    const actor::v1::ListVirtualActorsRequest& request, absl::Duration timeout) {
  return CallVirtualService(*calls_, &VirtualStub::ListVirtualActors, request, timeout);
}

absl::StatusOr<actor::v1::DescribeActorResponse> VirtualActorClient::DescribeActor(
    const actor::v1::DescribeActorRequest& request, absl::Duration timeout) {
  return CallVirtualService(*calls_, &VirtualStub::DescribeActor, request, timeout);
}

absl::StatusOr<actor::v1::ReadEventsResponse> VirtualActorClient::ReadEvents(
    const actor::v1::ReadEventsRequest& request, absl::Duration timeout) {
  return CallVirtualService(*calls_, &VirtualStub::ReadEvents, request, timeout);
}

absl::StatusOr<actor::v1::ListDeadLettersResponse> VirtualActorClient::ListDeadLetters(
    const actor::v1::ListDeadLettersRequest& request, absl::Duration timeout) {
  return CallVirtualService(*calls_, &VirtualStub::ListDeadLetters, request, timeout);
}

absl::StatusOr<actor::v1::ReplayDeadLettersResponse> VirtualActorClient::ReplayDeadLetters(
    const actor::v1::ReplayDeadLettersRequest& request, absl::Duration timeout) {
  return CallVirtualService(*calls_, &VirtualStub::ReplayDeadLetters, request, timeout);
}

void VirtualActorClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
