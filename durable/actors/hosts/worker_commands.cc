#include "durable/actors/hosts/worker_commands.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/reserved_types.h"
#include "durable/workflows/run_machine.h"

namespace troupe::durable {
namespace {

using actor::v1::RunCommand;
using EntryKinds = actor::v1::Run::Entry;

constexpr size_t kMaxProgressBytes = 4 << 10;
constexpr size_t kMaxRunErrorBytes = 4 << 10;
// The largest result, and the other commands of its turn.
constexpr size_t kMaxCommandBytes = kMaxRunDataBytes + (256 << 10);
// The end of the year 9999.
constexpr int64_t kLatestDeadlineMs = 253'402'300'800'000;

absl::Status InvalidCommand(const std::string& why) {
  return Undelivered(CallError::MALFORMED, "the workflow's worker has sent an invalid command: " + why);
}

absl::Status CheckRunValue(const char* what, const std::string& json, size_t max_bytes) {
  if (json.empty()) return InvalidCommand(absl::StrCat(what, " is empty"));
  if (json.size() <= max_bytes) return CheckJson(what, json);
  return Undelivered(CallError::TOO_LARGE,
                     absl::StrCat(what, " has ", json.size(), " bytes, and the limit is ", max_bytes));
}

absl::Status CheckWait(const RunCommand::Make& make) {
  if (make.until_ms() < 0 || make.until_ms() > kLatestDeadlineMs) return InvalidCommand("a deadline is out of range");
  if (make.kind() == EntryKinds::SLEEP) {
    return make.name().empty() && make.until_ms() != 0 ? absl::OkStatus()
                                                       : InvalidCommand("a sleep has a deadline and no name");
  }
  if (!make.name().empty() && make.name().size() <= kMaxEntryNameBytes) return absl::OkStatus();
  return InvalidCommand(absl::StrCat("the name of a signal or a change has 1 to ", kMaxEntryNameBytes, " bytes"));
}

absl::Status AddRunRequest(RunCommand::Make& make, pb::TurnResult& result, TurnServices& services) {
  const bool is_child = make.kind() == EntryKinds::CHILD;
  const size_t dot = is_child ? std::string::npos : make.name().rfind('.');
  const std::string type = make.name().substr(0, dot);
  if (!ActorRegistry::CheckName(type).ok() || (!is_child && (dot == std::string::npos || !make.child_id().empty()))) {
    return InvalidCommand(QuotedExcerpt(make.name()) + " names no step or workflow");
  }
  // The reserved types accept their internal messages from any actor.
  if (IsReservedActorType(type)) {
    return ApplicationFailure(absl::PermissionDeniedError(QuotedExcerpt(type) + kReservedTypeRemedy));
  }
  if (make.argument_hash() == 0) return InvalidCommand("a call needs the hash of its argument");
  std::string json = std::exchange(*make.mutable_argument_json(), {});
  if (json.size() > kMaxStepArgumentBytes) {
    make.set_oversize_bytes(json.size());
    json.clear();
  }
  if (is_child) json = absl::StrCat(R"({"input":)", json.empty() ? "null" : json, "}");

  pb::QueuedMessage& request = *result.add_sends();
  request.set_tag(make.entry());
  // Only the owner knows the ID of a step's actor, and it replaces this one.
  request.mutable_call()->set_actor(absl::StrCat(type, ":", make.child_id().empty() ? "step" : make.child_id()));
  const std::string method = is_child ? "start" : make.name().substr(dot + 1);
  if (absl::Status valid = SetJsonPayload(*request.mutable_call(), method, std::move(json)); !valid.ok()) return valid;
  return services.CheckSend(request.call());
}

absl::Status AddRunCommand(RunCommand& command, pb::TurnResult& result, TurnServices& services) {
  switch (command.command_case()) {
    case RunCommand::kMake:
      if (!EntryKinds::Kind_IsValid(command.make().kind()) || command.make().kind() == EntryKinds::KIND_UNSPECIFIED) {
        return InvalidCommand("this node does not know the kind of an entry");
      }
      if (SendsRequest(command.make().kind())) return AddRunRequest(*command.mutable_make(), result, services);
      command.mutable_make()->clear_child_id();
      command.mutable_make()->clear_oversize_bytes();
      return CheckWait(command.make());
    case RunCommand::kRaised:
      return absl::OkStatus();
    case RunCommand::kProgressJson:
      return CheckRunValue("the run's progress", command.progress_json(), kMaxProgressBytes);
    case RunCommand::kReturnJson:
      return CheckRunValue("the run's result", command.return_json(), kMaxRunDataBytes);
    case RunCommand::kRestart:
      return CheckRunValue("the input of a restart", command.restart().input_json(), kMaxRunDataBytes);
    case RunCommand::kFail: {
      actor::v1::Run::Error& error = *command.mutable_fail()->mutable_error();
      if (error.code() <= 0 || error.code() > static_cast<int>(absl::StatusCode::kUnauthenticated)) {
        error.set_code(static_cast<int>(absl::StatusCode::kUnknown));
      }
      // It is stored, and unknown fields would escape the size limits.
      error.DiscardUnknownFields();
      ShortenText(*error.mutable_message(), kMaxRunErrorBytes);
      ShortenText(*error.mutable_type(), kMaxErrorTypeBytes);
      return absl::OkStatus();
    }
    default:
      return InvalidCommand("this node does not know it");
  }
}

}  // namespace

absl::Status AddRunCommands(actor::v1::InvocationResult::Turn& turn, pb::TurnResult& result, TurnServices& services) {
  if (std::cmp_greater(turn.commands_size(), kMaxTurnRows) || turn.ByteSizeLong() > kMaxCommandBytes) {
    return InvalidCommand("its turn has too many, or too large ones");
  }
  for (RunCommand& command : *turn.mutable_commands()) {
    if (absl::Status valid = AddRunCommand(command, result, services); !valid.ok()) return valid;
  }
  result.mutable_commands()->Swap(turn.mutable_commands());
  result.set_more_commands(turn.more_commands());
  return absl::OkStatus();
}

}  // namespace troupe::durable
