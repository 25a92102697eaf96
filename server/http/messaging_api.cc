#include "server/http/messaging_api.h"

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/workers/worker_pools.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "server/http/answers.h"
#include "server/http/query_message.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::string_view kMessagingPath = "/api/v1/messaging/";

}  // namespace

void AnswerAboutMessaging(TroupeNode& node, const HttpRequest& request, HttpServer::Respond respond) {
  namespace api = messaging::v1;
  const std::string what = request.path.substr(kMessagingPath.size());
  if (what == "subscriptions") {
    return AnswerQuery<api::ListSubscriptionsRequest, api::ListSubscriptionsResponse>(
        std::bind_front(&PubSub::ListSubscriptions, &node.pubsub()), request, std::move(respond));
  }
  if (what == "topics") {
    return AnswerQuery<api::ListTopicsRequest, api::ListTopicsResponse>(
        std::bind_front(&DurableTopics::ListTopics, &node.durable_topics()), request, std::move(respond));
  }
  if (what == "worker_pools") {
    const auto list = [&node](const auto&, Duration timeout, Done<api::ListWorkerPoolsResponse> done) {
      node.worker_pools().List(timeout, std::move(done));
    };
    return AnswerQuery<api::ListWorkerPoolsRequest, api::ListWorkerPoolsResponse>(list, request, std::move(respond));
  }
  if (what == "state_pools") {
    return AnswerQuery<api::ListStatePoolsRequest, api::ListStatePoolsResponse>(
        std::bind_front(&StatePools::ListStatePools, &node.state_pools()), request, std::move(respond));
  }
  RespondWith(
      respond,
      JsonFailure(absl::NotFoundError(absl::StrCat("there is no ", Quoted(what, kMaxQuotedParameterBytes),
                                                   "; there are: subscriptions, topics, worker_pools, state_pools"))));
}

}  // namespace troupe
