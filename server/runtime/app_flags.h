// The command-line flags that an App adds to those of the node.
#ifndef TROUPE_SERVER_RUNTIME_APP_FLAGS_H_
#define TROUPE_SERVER_RUNTIME_APP_FLAGS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/app/app.h"

namespace troupe {

// Stores the values of the App's flags, and returns the other arguments. A flag of the App hides the node's flag of the
// same name.
absl::StatusOr<std::vector<std::string>> TakeAppFlags(const App& app, const std::vector<std::string>& args);

// The named actors, and then TYPE:ID for each type of virtual actor, separated by commas.
std::string AppActorNames(const App& app);

// The App's section of --help; empty if it has no actors and no flags.
std::string AppHelp(const App& app);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_APP_FLAGS_H_
