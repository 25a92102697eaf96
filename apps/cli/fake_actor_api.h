#ifndef TROUPE_APPS_CLI_FAKE_ACTOR_API_H_
#define TROUPE_APPS_CLI_FAKE_ACTOR_API_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clients/cpp/actor_api.h"

namespace troupe {

// Records asks and tells, and answers them from node n1. Calls fail while `failure` is not OK.
class FakeActorApi final : public ActorApi {
 public:
  absl::Status failure;
  std::string reply_json;
  bool drops_tells = false;
  std::vector<actor::v1::Call> asks;
  std::vector<actor::v1::Call> tells;
  absl::Duration last_timeout;

  Future<actor::v1::LookupResponse> Lookup(std::string_view, const ActorCallOptions& options) override {
    return Answer(actor::v1::LookupResponse(), options.timeout);
  }

 private:
  Future<actor::v1::Reply> SendAsk(actor::v1::Call call, absl::Duration timeout) override {
    asks.push_back(std::move(call));
    actor::v1::Reply reply;
    reply.set_json(reply_json);
    return Answer(std::move(reply), timeout);
  }

  Future<actor::v1::Accepted> SendTell(actor::v1::Call call, absl::Duration timeout) override {
    tells.push_back(std::move(call));
    actor::v1::Accepted accepted;
    accepted.set_dropped(drops_tells);
    return Answer(std::move(accepted), timeout);
  }

  template <typename Response>
  Future<Response> Answer(Response response, absl::Duration timeout) {
    last_timeout = timeout;
    response.set_node("n1");
    return failure.ok() ? ResolvedFuture<Response>(std::move(response)) : ResolvedFuture<Response>(failure);
  }
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_FAKE_ACTOR_API_H_
