#include "durable/actors/inspect/actor_inspector.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/capacity.h"
#include "durable/actors/inspect/inspection.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

// A request's steps end before its caller's deadline, so that the caller learns which one failed.
constexpr double kStepsShare = 0.9;
constexpr double kStatusWaitShare = 0.8;
constexpr uint32_t kMaxStatusWaitMs = 20'000;
constexpr Capacity kStatusCalls{.what = "actor status calls",
                                .remedy = "send fewer at once, or spread the clients over more nodes"};

}  // namespace

template <typename Request, typename Response>
void ActorInspector::Run(const Request& request, Duration timeout, Done<Response> done) {
  const Instant now = cluster_.system().executor().Now();
  const durable::Inspection inspection{cluster_, router_, runtime_, now + kStepsShare * timeout};
  runtime_.runner().Answer(durable::Inspect(inspection, request), now + timeout,
                           Holding<Response>(inspection.memory, std::move(done)));
}

template <typename Request, typename Response>
void ActorInspector::RunLongPoll(Request request, Duration timeout, Done<Response> done) {
  if (request.wait_ms() > kMaxStatusWaitMs) {
    return done(absl::InvalidArgumentError(
        absl::StrCat("wait_ms is at most ", kMaxStatusWaitMs, "; repeat the call to wait longer")));
  }
  const durable::StatusBudget& budget = runtime_.status_budget();
  ReadReservation charge =
      (request.wait_ms() > 0 ? budget.waiting_calls : budget.other_calls).TryReserve(1, &kStatusCalls);
  if (charge == nullptr) {
    return done(absl::ResourceExhaustedError("this node has too many status calls in flight: retry later"));
  }
  const Duration wait = absl::Milliseconds(request.wait_ms());
  timeout = TimeoutOf(timeout == absl::InfiniteDuration() ? wait + kDefaultTimeout : timeout);
  // The request is kept during the wait, and the client could have made it large.
  request.DiscardUnknownFields();
  request.set_wait_ms(static_cast<uint32_t>(
      absl::ToInt64Milliseconds(std::clamp(kStatusWaitShare * timeout, absl::ZeroDuration(), wait))));
  Run(request, timeout, Holding<Response>(std::move(charge), std::move(done)));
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

void ActorInspector::GetActorStatus(const actor::v1::GetActorStatusRequest& request, Duration timeout,
                                    Done<actor::v1::ActorStatus> done) {
  RunLongPoll(request, timeout, std::move(done));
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

void ActorInspector::GetRun(const actor::v1::GetRunRequest& request, Duration timeout,
                            Done<actor::v1::GetRunResponse> done) {
  RunLongPoll(request, timeout, std::move(done));
}

void ActorInspector::ListRuns(const actor::v1::ListRunsRequest& request, Duration timeout,
                              Done<actor::v1::ListRunsResponse> done) {
  Run(request, timeout, std::move(done));
}

}  // namespace troupe
