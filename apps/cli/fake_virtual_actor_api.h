#ifndef TROUPE_APPS_CLI_FAKE_VIRTUAL_ACTOR_API_H_
#define TROUPE_APPS_CLI_FAKE_VIRTUAL_ACTOR_API_H_

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "clients/cpp/virtual_actor_api.h"

namespace troupe {

// Answers with messages in protobuf's text format, and records the requests in it.
class FakeVirtualActorApi final : public VirtualActorApi {
 public:
  absl::StatusOr<std::string> types = std::string();
  // For all calls but ListTypes, in order. When none is left, the answer is an empty message.
  std::deque<absl::StatusOr<std::string>> answers;
  std::vector<std::string> requests;

  absl::StatusOr<actor::v1::ListTypesResponse> ListTypes(absl::Duration) override {
    return Parse<actor::v1::ListTypesResponse>(types);
  }
  absl::StatusOr<actor::v1::ListVirtualActorsResponse> ListVirtualActors(
      const actor::v1::ListVirtualActorsRequest& request, absl::Duration) override {
    return Parse<actor::v1::ListVirtualActorsResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::DescribeActorResponse> DescribeActor(const actor::v1::DescribeActorRequest& request,
                                                                 absl::Duration) override {
    return Parse<actor::v1::DescribeActorResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::ReadEventsResponse> ReadEvents(const actor::v1::ReadEventsRequest& request,
                                                           absl::Duration) override {
    return Parse<actor::v1::ReadEventsResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::ListDeadLettersResponse> ListDeadLetters(const actor::v1::ListDeadLettersRequest& request,
                                                                     absl::Duration) override {
    return Parse<actor::v1::ListDeadLettersResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::ReplayDeadLettersResponse> ReplayDeadLetters(
      const actor::v1::ReplayDeadLettersRequest& request, absl::Duration) override {
    return Parse<actor::v1::ReplayDeadLettersResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::DeleteActorResponse> DeleteActor(const actor::v1::DeleteActorRequest& request,
                                                             absl::Duration) override {
    return Parse<actor::v1::DeleteActorResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::ForgetTypeResponse> ForgetType(const actor::v1::ForgetTypeRequest& request,
                                                           absl::Duration) override {
    return Parse<actor::v1::ForgetTypeResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::ActorStatus> GetActorStatus(const actor::v1::GetActorStatusRequest& request,
                                                        absl::Duration) override {
    return Parse<actor::v1::ActorStatus>(Next(request));
  }
  absl::StatusOr<actor::v1::GetRunResponse> GetRun(const actor::v1::GetRunRequest& request, absl::Duration) override {
    return Parse<actor::v1::GetRunResponse>(Next(request));
  }
  absl::StatusOr<actor::v1::ListRunsResponse> ListRuns(const actor::v1::ListRunsRequest& request,
                                                       absl::Duration) override {
    return Parse<actor::v1::ListRunsResponse>(Next(request));
  }

 private:
  absl::StatusOr<std::string> Next(const google::protobuf::Message& request) {
    requests.push_back(request.ShortDebugString());
    if (answers.empty()) return std::string();
    absl::StatusOr<std::string> answer = answers.front();
    answers.pop_front();
    return answer;
  }

  template <typename Response>
  static absl::StatusOr<Response> Parse(const absl::StatusOr<std::string>& text) {
    if (!text.ok()) return text.status();
    Response response;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(*text, &response)) << *text;
    return response;
  }
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_FAKE_VIRTUAL_ACTOR_API_H_
