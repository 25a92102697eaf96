#include "apps/http/virtual_api.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/text.h"
#include "apps/http/answers.h"
#include "kvstore/actors/inspect/actor_inspector.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

using google::protobuf::FieldDescriptor;

constexpr std::string_view kVirtualPath = "/api/v1/virtual/";
constexpr size_t kMaxQuotedParameterBytes = 100;

// Returns what the value should have been, or null if it is valid.
const char* SetScalarField(google::protobuf::Message& message, const FieldDescriptor& field, const std::string& value) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (field.type() == FieldDescriptor::TYPE_STRING) {
    if (!IsUtf8(value)) return "UTF-8";
    reflection.SetString(&message, &field, value);
  } else if (field.type() == FieldDescriptor::TYPE_BOOL) {
    if (value != "true" && value != "false") return "true or false";
    reflection.SetBool(&message, &field, value == "true");
  } else if (field.type() == FieldDescriptor::TYPE_UINT32) {
    uint32_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) return "a number from 0 to 2^32 - 1";
    reflection.SetUInt32(&message, &field, number);
  } else {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) return "a number from 0 to 2^64 - 1";
    reflection.SetUInt64(&message, &field, number);
  }
  return nullptr;
}

// It is strict, since a misspelled `discard` would replay what should be deleted.
absl::Status ParseQueryInto(const HttpRequest& request, google::protobuf::Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  for (const auto& [name, value] : request.query) {
    const FieldDescriptor* field = type.FindFieldByName(name);
    if (field == nullptr) {
      std::vector<std::string> names(type.field_count());
      for (int i = 0; i < type.field_count(); ++i) names[i] = type.field(i)->name();
      return absl::InvalidArgumentError(absl::StrCat("there is no parameter ", Quoted(name, kMaxQuotedParameterBytes),
                                                     names.empty() ? "" : "; there are: ", absl::StrJoin(names, ", ")));
    }
    if (request.repeated_parameters.contains(name)) {
      return absl::InvalidArgumentError(absl::StrCat("give ", name, " only once"));
    }
    if (const char* expected = SetScalarField(message, *field, value)) {
      return absl::InvalidArgumentError(absl::StrCat(name, " must be ", expected));
    }
  }
  return absl::OkStatus();
}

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
