// Inspects virtual actors, replays their dead letters and deletes them, through any node of a cluster.
//
//   troupe::VirtualActorClient client({"127.0.0.1:7101"});
//   absl::StatusOr<actor::v1::ActorStatus> job = client.WaitUntilIdle("job:17", absl::Minutes(1));
//
//   Threads:  any.
//   Failover: a call moves to the next endpoint if a node is unreachable, unavailable or too old for the call. After a
//             timeout, the following call starts at the next endpoint.
//   Errors:   as in virtual.proto.
//
// Read next: virtual_actor_api.h.
#ifndef TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_CLIENT_H_
#define TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_CLIENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/virtual_actor_api.h"

namespace troupe {

class RetryingCalls;

class VirtualActorClient final : public VirtualActorApi {
 public:
  static constexpr absl::Duration kTimeout = absl::Seconds(5);

  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit VirtualActorClient(std::vector<std::string> endpoints, ClientOptions options = {});
  VirtualActorClient(const VirtualActorClient&) = delete;
  VirtualActorClient& operator=(const VirtualActorClient&) = delete;
  ~VirtualActorClient() override;

  // A durable actor's committed state and unfinished work. It needs no turn and no worker.
  absl::StatusOr<actor::v1::ActorStatus> StatusOf(const std::string& actor, absl::Duration timeout = kTimeout);
  // Returns the status once the actor has no work left, or else DEADLINE_EXCEEDED. It outlasts failovers.
  absl::StatusOr<actor::v1::ActorStatus> WaitUntilIdle(const std::string& actor, absl::Duration timeout);
  // Also cancels a running handler. Returns false if the actor had nothing stored.
  absl::StatusOr<bool> Delete(const std::string& actor, absl::Duration timeout = kTimeout);
  // Moves all dead letters of the actor back into its inbox, and returns their number.
  absl::StatusOr<uint32_t> Replay(const std::string& actor, absl::Duration timeout = kTimeout);
  // The same for all actors of a type. The timeout is for each page, and the result has the sums.
  absl::StatusOr<actor::v1::ReplayDeadLettersResponse> ReplayType(const std::string& type,
                                                                  absl::Duration timeout = kTimeout);
  // These two fetch pages, each within the timeout, until `each` returns false. Names have the form TYPE:ID.
  absl::Status ForEachActor(const std::string& type, const std::function<bool(const std::string&)>& each,
                            absl::Duration timeout = kTimeout);
  absl::Status ForEachDeadLetter(const std::string& actor_or_type,
                                 const std::function<bool(const actor::v1::DeadLetterInfo&)>& each,
                                 absl::Duration timeout = kTimeout);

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
  absl::StatusOr<actor::v1::GetRunResponse> GetRun(const actor::v1::GetRunRequest& request,
                                                   absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ListRunsResponse> ListRuns(const actor::v1::ListRunsRequest& request,
                                                       absl::Duration timeout) override;

  // Fails the calls in flight with CANCELLED. Later calls are not affected.
  void CancelCalls();

 private:
  const internal::ClientPtr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_CLIENT_H_
