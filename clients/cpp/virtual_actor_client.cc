#include "clients/cpp/virtual_actor_client.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/actor_api.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/calls/write_ids.h"
#include "kvstore/keyspace/limits.h"
#include "troupe/actor/v1/virtual.grpc.pb.h"

namespace troupe {

using VirtualStub = actor::v1::VirtualActorService::Stub;

namespace {

// For a change that is safe to repeat and may take many commits. An attempt lasts as long as its node is healthy.
FailoverOptions LongChangeFailover(absl::Duration timeout) {
  FailoverOptions options = OwnerFailover(timeout);
  options.first_share = 1;
  options.writes = true;
  options.health = FailoverOptions::kInMajority;
  return options;
}

}  // namespace

VirtualActorClient::VirtualActorClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

VirtualActorClient::~VirtualActorClient() = default;

absl::StatusOr<actor::v1::ActorStatus> VirtualActorClient::StatusOf(const std::string& actor, absl::Duration timeout) {
  actor::v1::GetActorStatusRequest request;
  request.set_actor(actor);
  return calls_->Call(&VirtualStub::GetActorStatus, request, OwnerFailover(timeout));
}

absl::StatusOr<actor::v1::ActorStatus> VirtualActorClient::WaitUntilIdle(const std::string& actor,
                                                                         absl::Duration timeout) {
  actor::v1::GetActorStatusRequest request;
  request.set_actor(actor);
  const std::stop_token cancel = calls_->CancelToken();
  const absl::Time deadline = absl::Now() + timeout;
  RetryBackoff backoff;
  std::string cause;
  for (absl::Duration left = timeout; left > absl::ZeroDuration(); left = deadline - absl::Now()) {
    const absl::Duration wait = std::min(left, kLongestPoll);
    // A large status may take minutes to cross a slow link.
    const absl::Duration transfer = std::min(left - wait, absl::Minutes(10));
    auto status = calls_->Poll(&VirtualStub::GetActorStatus, request, wait, transfer, cancel);
    if (status.ok() ? status->idle() : !IsRetryable(status.status())) return status;
    if (status.ok()) backoff = {};
    if (!absl::IsDeadlineExceeded(status.status())) cause = std::string(status.status().message());
    const absl::Duration pause = std::min(backoff.PauseAfter(status.status()), deadline - absl::Now());
    if (!PauseUnlessCancelled(pause, cancel)) return absl::CancelledError("cancelled");
  }
  return absl::DeadlineExceededError(absl::StrCat(actor, " was not reported idle within ",
                                                  absl::FormatDuration(timeout), cause.empty() ? "" : ": ", cause));
}

absl::StatusOr<bool> VirtualActorClient::Delete(const std::string& actor, absl::Duration timeout) {
  actor::v1::DeleteActorRequest request;
  request.set_actor(actor);
  const auto response = DeleteActor(request, timeout);
  if (!response.ok()) return response.status();
  return response->deleted();
}

absl::StatusOr<uint32_t> VirtualActorClient::Replay(const std::string& actor, absl::Duration timeout) {
  actor::v1::ReplayDeadLettersRequest request;
  request.set_actor(actor);
  request.set_all(true);
  const auto response = calls_->Call(&VirtualStub::ReplayDeadLetters, request, LongChangeFailover(timeout));
  if (!response.ok()) return response.status();
  return response->count();
}

absl::StatusOr<actor::v1::ReplayDeadLettersResponse> VirtualActorClient::ReplayType(const std::string& type,
                                                                                    absl::Duration timeout) {
  actor::v1::ReplayDeadLettersRequest request;
  request.set_type(type);
  request.set_all(true);
  actor::v1::ReplayDeadLettersResponse sums;
  do {
    const auto page = calls_->Call(&VirtualStub::ReplayDeadLetters, request, LongChangeFailover(timeout));
    if (!page.ok()) return page.status();
    sums.set_count(sums.count() + page->count());
    sums.set_skipped(sums.skipped() + page->skipped());
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return sums;
}

absl::Status VirtualActorClient::ForEachActor(const std::string& type,
                                              const std::function<bool(const std::string&)>& each,
                                              absl::Duration timeout) {
  if (type.empty()) return absl::InvalidArgumentError("the type is empty; ListVirtualActors lists all types");
  actor::v1::ListVirtualActorsRequest request;
  request.set_type(type);
  request.set_page_size(1000);
  do {
    const auto page = calls_->Call(&VirtualStub::ListVirtualActors, request, OwnerFailover(timeout));
    if (!page.ok() || !std::all_of(page->actors().begin(), page->actors().end(), std::cref(each))) return page.status();
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return absl::OkStatus();
}

absl::Status VirtualActorClient::ForEachDeadLetter(const std::string& actor_or_type,
                                                   const std::function<bool(const actor::v1::DeadLetterInfo&)>& each,
                                                   absl::Duration timeout) {
  actor::v1::ListDeadLettersRequest request;
  ActorApi::IsVirtual(actor_or_type) ? request.set_actor(actor_or_type) : request.set_type(actor_or_type);
  do {
    const auto page = calls_->Call(&VirtualStub::ListDeadLetters, request, OwnerFailover(timeout));
    if (!page.ok() || !std::all_of(page->dead_letters().begin(), page->dead_letters().end(), std::cref(each)))
      return page.status();
    request.set_from(page->next());
    request.set_page_token(page->next_page_token());
  } while (request.from() != 0 || !request.page_token().empty());
  return absl::OkStatus();
}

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
  if (!request.has_request_id()) WriteIds().Take()->Fill(*identified.mutable_request_id());
  // The actor remembers the ID for longer than this.
  return calls_->Call(&VirtualStub::DeleteActor, identified, LongChangeFailover(std::min(timeout, kWritesComeAgain)));
}

absl::StatusOr<actor::v1::ForgetTypeResponse> VirtualActorClient::ForgetType(
    const actor::v1::ForgetTypeRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ForgetType, request, {timeout});
}

absl::StatusOr<actor::v1::ActorStatus> VirtualActorClient::GetActorStatus(
    const actor::v1::GetActorStatusRequest& request, absl::Duration timeout) {
  return calls_->Call(&VirtualStub::GetActorStatus, request, {timeout});
}

absl::StatusOr<actor::v1::GetRunResponse> VirtualActorClient::GetRun(const actor::v1::GetRunRequest& request,
                                                                     absl::Duration timeout) {
  return calls_->Call(&VirtualStub::GetRun, request, {timeout});
}

absl::StatusOr<actor::v1::ListRunsResponse> VirtualActorClient::ListRuns(const actor::v1::ListRunsRequest& request,
                                                                         absl::Duration timeout) {
  return calls_->Call(&VirtualStub::ListRuns, request, {timeout});
}

void VirtualActorClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
