#ifndef TROUPE_APPS_CLI_SHELL_HELP_H_
#define TROUPE_APPS_CLI_SHELL_HELP_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "apps/cli/commands/commands.h"

namespace troupe {

// Terms with their explanations.
using HelpRows = std::vector<std::pair<std::string, std::string>>;
HelpRows UsageRows();
HelpRows EnvironmentRows();

// The text that `troupe --help` and `help` print, in lines that each have their end.
std::string HelpOverview(NodeControl control);
// If `arguments` start with a subcommand, the help is only about that.
std::string HelpFor(const Command& command, const std::vector<Word>& arguments = {});
// The command's details, after the list of its subcommands.
std::string HelpDetails(const Command& command);
// Returns the help of a command or of another topic; INVALID_ARGUMENT when there is none of that name.
absl::StatusOr<std::string> HelpTopic(std::string_view topic, NodeControl control,
                                      const std::vector<Word>& subcommand = {});

// The names of all topics that HelpTopic knows.
std::vector<std::string> HelpTopics(NodeControl control);
// All that an argument of this kind can be; empty if that is not known beforehand.
std::vector<std::string> Choices(Argument::Kind kind, NodeControl control);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_HELP_H_
