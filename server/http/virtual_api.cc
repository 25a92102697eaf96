#include "server/http/virtual_api.h"

#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "kvstore/keyspace/limits.h"
#include "server/http/answers.h"
#include "server/http/query_message.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::string_view kVirtualPath = "/api/v1/virtual/";

ActorInspector InspectorOf(TroupeNode& node) { return {node.cluster(), node.kv().router(), node.virtual_actors()}; }

template <typename Request, typename Response>
void AnswerWithInspector(TroupeNode& node, void (ActorInspector::*method)(const Request&, Duration, Done<Response>),
                         const HttpRequest& request, HttpServer::Respond respond) {
  Request parsed;
  if (absl::Status valid = ParseQueryInto(request, parsed); !valid.ok())
    return RespondWith(respond, JsonFailure(valid));
  ActorInspector inspector = InspectorOf(node);
  AnswerWith(inspector, method, parsed, kDefaultTimeout, std::move(respond));
}

}  // namespace

void AnswerAboutVirtualActors(TroupeNode& node, const HttpRequest& request, HttpServer::Respond respond) {
  const std::string what = request.path.substr(kVirtualPath.size());
  const auto answer = [&](auto method) { AnswerWithInspector(node, method, request, std::move(respond)); };
  if (what == "types") return answer(&ActorInspector::ListTypes);
  if (what == "actors") return answer(&ActorInspector::ListVirtualActors);
  if (what == "describe") return answer(&ActorInspector::DescribeActor);
  if (what == "events") return answer(&ActorInspector::ReadEvents);
  if (what == "dead_letters") return answer(&ActorInspector::ListDeadLetters);
  if (what == "replay") return RespondWith(respond, MethodNotAllowed("POST", "dead letters are replayed by POST"));
  RespondWith(respond, JsonFailure(absl::NotFoundError(
                           absl::StrCat("there is no ", Quoted(what, kMaxQuotedParameterBytes),
                                        "; there are: types, actors, describe, events, dead_letters, replay"))));
}

void AnswerReplay(TroupeNode& node, const HttpRequest& request, RecordReplay record, HttpServer::Respond respond) {
  actor::v1::ReplayDeadLettersRequest replay;
  const absl::Status valid = ParseQueryInto(request, replay);
  auto done = [summary = replay.ShortDebugString(), record = std::move(record),
               respond = std::move(respond)](const absl::StatusOr<actor::v1::ReplayDeadLettersResponse>& response) {
    record(summary, response.status());
    RespondWith(respond, response.ok() ? JsonAnswer(ToJson(*response)) : JsonFailure(response.status()));
  };
  if (!valid.ok()) return done(valid);
  InspectorOf(node).ReplayDeadLetters(replay, kMaxTimeout, std::move(done));
}

}  // namespace troupe
