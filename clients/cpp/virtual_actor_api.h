// Inspects virtual actors, replays their dead letters, and deletes them. VirtualActorClient makes these calls over the
// network; tests can fake them. proto/troupe/actor/v1/virtual.proto describes the messages and errors. ActorApi sends
// messages.
//
// Every call blocks for at most `timeout`, and all but DeleteActor are safe to retry.
#ifndef TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_API_H_
#define TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_API_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

class VirtualActorApi {
 public:
  virtual ~VirtualActorApi() = default;

  // The actor types, with their hosts and backlogs.
  virtual absl::StatusOr<actor::v1::ListTypesResponse> ListTypes(absl::Duration timeout) = 0;
  // A page of a type's actors that have stored data.
  virtual absl::StatusOr<actor::v1::ListVirtualActorsResponse> ListVirtualActors(
      const actor::v1::ListVirtualActorsRequest& request, absl::Duration timeout) = 0;
  // An actor's owner, state, queues and reminders. It does not activate the actor.
  virtual absl::StatusOr<actor::v1::DescribeActorResponse> DescribeActor(const actor::v1::DescribeActorRequest& request,
                                                                         absl::Duration timeout) = 0;
  // A page of an event-sourced actor's journal.
  virtual absl::StatusOr<actor::v1::ReadEventsResponse> ReadEvents(const actor::v1::ReadEventsRequest& request,
                                                                   absl::Duration timeout) = 0;
  // A page of the failed messages of an actor or a type.
  virtual absl::StatusOr<actor::v1::ListDeadLettersResponse> ListDeadLetters(
      const actor::v1::ListDeadLettersRequest& request, absl::Duration timeout) = 0;
  // After a retry, the count omits what an earlier attempt has moved, and a single one may be NOT_FOUND.
  virtual absl::StatusOr<actor::v1::ReplayDeadLettersResponse> ReplayDeadLetters(
      const actor::v1::ReplayDeadLettersRequest& request, absl::Duration timeout) = 0;
  // Its own retries delete the actor once. To repeat it as safely, give the request an ID.
  virtual absl::StatusOr<actor::v1::DeleteActorResponse> DeleteActor(const actor::v1::DeleteActorRequest& request,
                                                                     absl::Duration timeout) = 0;
  // Removes a type that has no host and no actors from the listings.
  virtual absl::StatusOr<actor::v1::ForgetTypeResponse> ForgetType(const actor::v1::ForgetTypeRequest& request,
                                                                   absl::Duration timeout) = 0;
  // `timeout` includes the request's `wait_ms`.
  virtual absl::StatusOr<actor::v1::ActorStatus> GetActorStatus(const actor::v1::GetActorStatusRequest& request,
                                                                absl::Duration timeout) = 0;
  // A workflow's run. `timeout` includes the request's `wait_ms`.
  virtual absl::StatusOr<actor::v1::GetRunResponse> GetRun(const actor::v1::GetRunRequest& request,
                                                           absl::Duration timeout) = 0;
  // A page of a workflow's runs.
  virtual absl::StatusOr<actor::v1::ListRunsResponse> ListRuns(const actor::v1::ListRunsRequest& request,
                                                               absl::Duration timeout) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_VIRTUAL_ACTOR_API_H_
