#include "durable/actors/inspect/actor_inspector.h"

#include <utility>

#include "durable/actors/inspect/inspection.h"

namespace troupe {
namespace {

// A request's steps end before its caller's deadline, so that the caller learns which one failed.
constexpr double kStepsShare = 0.9;

}  // namespace

template <typename Request, typename Response>
void ActorInspector::Run(const Request& request, Duration timeout, Done<Response> done) {
  const Instant now = cluster_.system().executor().Now();
  const durable::Inspection inspection{cluster_, router_, runtime_, now + kStepsShare * timeout};
  runtime_.runner().Answer(durable::Inspect(inspection, request), now + timeout,
                           Holding<Response>(inspection.memory, std::move(done)));
}

void ActorInspector::ListTypes(const actor::v1::ListTypesRequest& request, Duration timeout,
                               Done<actor::v1::ListTypesResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ListVirtualActors(const actor::v1::ListVirtualActorsRequest& request, Duration timeout,
                                       Done<actor::v1::ListVirtualActorsResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::DescribeActor(const actor::v1::DescribeActorRequest& request, Duration timeout,
                                   Done<actor::v1::DescribeActorResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ReadEvents(const actor::v1::ReadEventsRequest& request, Duration timeout,
                                Done<actor::v1::ReadEventsResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ListDeadLetters(const actor::v1::ListDeadLettersRequest& request, Duration timeout,
                                     Done<actor::v1::ListDeadLettersResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ReplayDeadLetters(const actor::v1::ReplayDeadLettersRequest& request, Duration timeout,
                                       Done<actor::v1::ReplayDeadLettersResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::DeleteActor(const actor::v1::DeleteActorRequest& request, Duration timeout,
                                 Done<actor::v1::DeleteActorResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ForgetType(const actor::v1::ForgetTypeRequest& request, Duration timeout,
                                Done<actor::v1::ForgetTypeResponse> done) {
  Run(request, timeout, std::move(done));
}

}  // namespace troupe
