// Inspects virtual actors, replays their dead letters and deletes them, through any node of a cluster.
//
//   troupe::VirtualActorClient client({"127.0.0.1:7101"});
//   actor::v1::DescribeActorRequest request;
//   request.set_actor("counter:a");
//   absl::StatusOr<actor::v1::DescribeActorResponse> counter = client.DescribeActor(request, absl::Seconds(5));
//
//   Threads:  any.
//   Failover: a call moves to the next endpoint if a node is unreachable, unavailable or too old for the call. After a
//             timeout, the following call starts at the next endpoint.
//   Errors:   as in virtual.proto. UNIMPLEMENTED if only nodes of earlier releases answer.
//
// Read next: virtual_actor_api.h.
#ifndef TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_CLIENT_H_
#define TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_CLIENT_H_

#include <memory>
#include <string>
#include <vector>

#include "clients/cpp/client_options.h"
#include "clients/cpp/virtual_actor_api.h"

namespace troupe {

class RetryingCalls;

class VirtualActorClient final : public VirtualActorApi {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit VirtualActorClient(std::vector<std::string> endpoints, ClientOptions options = {});
  VirtualActorClient(const VirtualActorClient&) = delete;
  VirtualActorClient& operator=(const VirtualActorClient&) = delete;
  ~VirtualActorClient() override;

  absl::StatusOr<actor::v1::ListTypesResponse> ListTypes(absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ListVirtualActorsResponse> ListVirtualActors(
      const actor::v1::ListVirtualActorsRequest& request, absl::Duration timeout) override;
  absl::StatusOr<actor::v1::DescribeActorResponse> DescribeActor(const actor::v1::DescribeActorRequest& request,
                                                                 absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ReadEventsResponse> ReadEvents(const actor::v1::ReadEventsRequest& request,
                                                           absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ListDeadLettersResponse> ListDeadLetters(const actor::v1::ListDeadLettersRequest& request,
                                                                     absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ReplayDeadLettersResponse> ReplayDeadLetters(
      const actor::v1::ReplayDeadLettersRequest& request, absl::Duration timeout) override;
  absl::StatusOr<actor::v1::DeleteActorResponse> DeleteActor(const actor::v1::DeleteActorRequest& request,
                                                             absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ForgetTypeResponse> ForgetType(const actor::v1::ForgetTypeRequest& request,
                                                           absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ActorStatus> GetActorStatus(const actor::v1::GetActorStatusRequest& request,
                                                        absl::Duration timeout) override;

  // Fails the calls in flight with CANCELLED. Later calls are not affected.
  void CancelCalls();

 private:
  const std::unique_ptr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_CLIENT_H_
