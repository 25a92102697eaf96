#include "server/http/messaging_api.h"

#include <set>
#include <string>
#include <utility>

#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "kvstore/keyspace/limits.h"
#include "server/api/query_message.h"
#include "server/http/answers.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

template <typename Response>
Done<Response> RespondAsJson(HttpServer::Respond respond) {
  return [respond = std::move(respond)](absl::StatusOr<Response> response) {
    if (!response.ok()) return RespondWith(respond, JsonFailure(response.status()));
    // Printing is slow, so the server's thread does it.
    respond([message = *std::move(response)] { return JsonAnswer(ToJson(message)); });
  };
}

// Fills `message`, which has the field `path`.
absl::Status ReadPoolQuery(HttpRequest request, google::protobuf::Message& message,
                           google::protobuf::RepeatedPtrField<std::string>& path) {
  for (const auto& [name, value] : request.repeated_parameters) {
    if (name == "path") *path.Add() = value;
  }
  if (request.query.contains("path")) *path.Add() = request.Query("path");
  for (const std::string& key : path) {
    if (!IsUtf8(key)) return absl::InvalidArgumentError("path must be UTF-8");
  }

  request.repeated_parameters.erase("path");
  std::set<std::string> names = ParameterNames(message);
  names.insert("path");
  const absl::Status known = CheckParameterNames(request, names);
  return known.ok() ? ReadQuery(request.query, message) : known;
}

}  // namespace

void AnswerTopicRecords(const DurableTopics& topics, const HttpRequest& request, HttpServer::Respond respond) {
  messaging::v1::FetchRequest fetch;
  absl::Status valid = CheckParameterNames(request, {"from", "max_messages", "topic"});
  if (valid.ok()) valid = ReadQuery(request.query, fetch);
  if (!valid.ok()) return RespondWith(respond, JsonFailure(valid));
  topics.Fetch(fetch, kDefaultTimeout, RespondAsJson<messaging::v1::FetchResponse>(std::move(respond)));
}

void AnswerPoolState(const StatePools& pools, const HttpRequest& request, HttpServer::Respond respond) {
  messaging::v1::GetStateRequest get;
  const absl::Status valid = ReadPoolQuery(request, get, *get.mutable_path());
  if (!valid.ok()) return RespondWith(respond, JsonFailure(valid));
  pools.GetState(get, kDefaultTimeout, RespondAsJson<messaging::v1::StateValue>(std::move(respond)));
}

void AnswerPoolKeys(const StatePools& pools, const HttpRequest& request, HttpServer::Respond respond) {
  messaging::v1::ListStateKeysRequest list;
  const absl::Status valid = ReadPoolQuery(request, list, *list.mutable_path());
  if (!valid.ok()) return RespondWith(respond, JsonFailure(valid));
  pools.ListStateKeys(list, kDefaultTimeout, RespondAsJson<messaging::v1::ListStateKeysResponse>(std::move(respond)));
}

}  // namespace troupe
