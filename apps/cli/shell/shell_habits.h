// Notices habits from other shells: their commands, and words that they would expand or redirect.
#ifndef TROUPE_APPS_CLI_SHELL_SHELL_HABITS_H_
#define TROUPE_APPS_CLI_SHELL_SHELL_HABITS_H_

#include <string_view>
#include <vector>

#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/tokens.h"

namespace troupe {

// For a word that is not a command here, but that users of other systems try: what to do instead. Otherwise empty.
std::string_view AdviceForUnknownCommand(std::string_view word);

// Whether a word that is not literal looks like a redirection of the output, or like a pipe.
bool HasRedirection(const std::vector<Statement>& statements);

// Prints a note if the command's prefix has a * and matches no key. Only such a prefix costs a request.
void NoteWildcard(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_SHELL_HABITS_H_
