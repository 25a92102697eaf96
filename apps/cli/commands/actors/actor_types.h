// What errors and completion say about the types of virtual actors.
#ifndef TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_TYPES_H_
#define TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_TYPES_H_

#include <optional>
#include <string>
#include <vector>

#include "apps/cli/commands/command_call.h"
#include "clients/cpp/virtual_actor_api.h"

namespace troupe {

// The part of TYPE:ID before the colon; all of a name without one.
inline std::string TypePartOf(const std::string& name) { return name.substr(0, name.find(':')); }
// The part of TYPE:ID after the first colon.
inline std::string IdPartOf(const std::string& name) { return name.substr(name.find(':') + 1); }

// The names by which ask and tell take the type's messages.
std::vector<std::string> MessageNames(const actor::v1::VirtualTypeInfo& type);

// These ask the cluster for its types, for at most a second.
//
// What to do after a call has not found the actor, whether that is named or virtual.
std::string UnknownActorRemedy(CommandCall call, const std::string& name);
// What to do after a call to a virtual actor has found no host, or has timed out.
std::string UnavailableActorRemedy(CommandCall call, const std::string& name);
// An error that suggests the known types, if it is certain that no node hosts `type`.
std::optional<std::string> UnknownTypeError(CommandCall call, const std::string& type);
// Prints the error of a request about a type or one of its actors.
ExitCode ActorRequestFailed(CommandCall call, const absl::Status& status, const std::string& name);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_TYPES_H_
