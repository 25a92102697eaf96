// Notices words that a Unix shell would expand or redirect, and that are plain text here.
#ifndef TROUPE_APPS_CLI_SHELL_SHELL_HABITS_H_
#define TROUPE_APPS_CLI_SHELL_SHELL_HABITS_H_

#include <vector>

#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/tokens.h"

namespace troupe {

// Whether a word that is not literal looks like a redirection of the output, or like a pipe.
bool HasRedirection(const std::vector<Statement>& statements);

// Prints a note if the command's prefix has a * and matches no key. Only such a prefix costs a request.
void NoteWildcard(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_SHELL_HABITS_H_
