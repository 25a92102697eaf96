#include "server/http/virtual_api.h"

#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "server/http/answers.h"
#include "server/http/query_message.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::string_view kVirtualPath = "/api/v1/virtual/";

ActorInspector InspectorOf(TroupeNode& node) { return {node.cluster(), node.kv().router(), node.virtual_actors()}; }

template <typename Request, typename Response>
void AnswerWithInspector(TroupeNode& node, void (ActorInspector::*method)(const Request&, Duration, Done<Response>),
                         const HttpRequest& request, HttpServer::Respond respond) {
  AnswerQuery<Request, Response>(std::bind_front(method, InspectorOf(node)), request, std::move(respond));
}

template <typename Request, typename Response>
void ChangeWithInspector(TroupeNode& node, void (ActorInspector::*method)(const Request&, Duration, Done<Response>),
                         const HttpRequest& request, RecordChange record, HttpServer::Respond respond) {
  Request parsed;
  const absl::Status valid = ParseQueryInto(request, parsed);
  auto done = [summary = parsed.ShortDebugString(), record = std::move(record),
               send = RespondInJson<Response>(std::move(respond))](absl::StatusOr<Response> response) mutable {
    record(summary, response.status());
    send(std::move(response));
  };
  if (!valid.ok()) return done(valid);
  (InspectorOf(node).*method)(parsed, kMaxHttpTimeout, std::move(done));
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
  if (what == "delete" || what == "forget") return RespondWith(respond, MethodNotAllowed("POST", "this needs POST"));
  RespondWith(respond, JsonFailure(absl::NotFoundError(absl::StrCat(
                           "there is no ", Quoted(what, kMaxQuotedParameterBytes),
                           "; there are: types, actors, describe, events, dead_letters, replay, delete, forget"))));
}

void ChangeVirtualActors(TroupeNode& node, const HttpRequest& request, RecordChange record,
                         HttpServer::Respond respond) {
  const std::string what = request.path.substr(kVirtualPath.size());
  const auto change = [&](auto method) {
    ChangeWithInspector(node, method, request, std::move(record), std::move(respond));
  };
  if (what == "delete") return change(&ActorInspector::DeleteActor);
  if (what == "forget") return change(&ActorInspector::ForgetType);
  change(&ActorInspector::ReplayDeadLetters);
}

}  // namespace troupe
