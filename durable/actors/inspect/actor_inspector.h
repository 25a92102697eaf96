// The logic of troupe.actor.v1.VirtualActorService. It reads an actor's committed rows from its shard, and asks a host
// only for what needs the type: whether the actor is active, and its payloads as JSON.
//
// Read next: inspection.h, type_reporter.h, durable/actors/actor_reader.h.
#ifndef TROUPE_DURABLE_ACTORS_INSPECT_ACTOR_INSPECTOR_H_
#define TROUPE_DURABLE_ACTORS_INSPECT_ACTOR_INSPECTOR_H_

#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

class Cluster;
class Router;
class VirtualRuntime;

// Thread-safe, and never blocks. The arguments must outlive the calls. This object need not.
class ActorInspector {
 public:
  ActorInspector(Cluster& cluster, Router& router, VirtualRuntime& runtime)
      : cluster_(cluster), router_(router), runtime_(runtime) {}

  void ListTypes(const actor::v1::ListTypesRequest& request, Duration timeout, Done<actor::v1::ListTypesResponse> done);
  void ListVirtualActors(const actor::v1::ListVirtualActorsRequest& request, Duration timeout,
                         Done<actor::v1::ListVirtualActorsResponse> done);
  void DescribeActor(const actor::v1::DescribeActorRequest& request, Duration timeout,
                     Done<actor::v1::DescribeActorResponse> done);
  // An infinite timeout stands for the default one, after the request's wait.
  void GetActorStatus(const actor::v1::GetActorStatusRequest& request, Duration timeout,
                      Done<actor::v1::ActorStatus> done);
  void ReadEvents(const actor::v1::ReadEventsRequest& request, Duration timeout,
                  Done<actor::v1::ReadEventsResponse> done);
  void ListDeadLetters(const actor::v1::ListDeadLettersRequest& request, Duration timeout,
                       Done<actor::v1::ListDeadLettersResponse> done);
  void ReplayDeadLetters(const actor::v1::ReplayDeadLettersRequest& request, Duration timeout,
                         Done<actor::v1::ReplayDeadLettersResponse> done);
  void DeleteActor(const actor::v1::DeleteActorRequest& request, Duration timeout,
                   Done<actor::v1::DeleteActorResponse> done);
  void ForgetType(const actor::v1::ForgetTypeRequest& request, Duration timeout,
                  Done<actor::v1::ForgetTypeResponse> done);
  // The timeout is as for GetActorStatus. The response has all values, whatever the caller's permissions are.
  void GetRun(const actor::v1::GetRunRequest& request, Duration timeout, Done<actor::v1::GetRunResponse> done);
  void ListRuns(const actor::v1::ListRunsRequest& request, Duration timeout, Done<actor::v1::ListRunsResponse> done);

 private:
  template <typename Request, typename Response>
  void Run(const Request& request, Duration timeout, Done<Response> done);
  // For a request with `wait_ms`.
  template <typename Request, typename Response>
  void RunLongPoll(Request request, Duration timeout, Done<Response> done);

  Cluster& cluster_;
  Router& router_;
  VirtualRuntime& runtime_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_INSPECT_ACTOR_INSPECTOR_H_
