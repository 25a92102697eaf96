// The interactive prompt.
#ifndef TROUPE_APPS_CLI_SHELL_REPL_H_
#define TROUPE_APPS_CLI_SHELL_REPL_H_

#include <functional>
#include <string>
#include <string_view>

#include "apps/cli/shell/line_editor.h"
#include "apps/cli/shell/session.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

// Reads and executes commands until `quit` or the end of input. A command that fails says so, and the prompt comes
// back. A command that cannot be undone asks first.
void RunRepl(Session& session, LineEditor& editor);

// Completes commands, flags, topics, and the cluster's nodes, keys, actors, types and messages: about 20 keys or
// IDs, within 50 ms for each request, and none when the cluster does not answer.
Completion Complete(std::string_view before_cursor, KvApi& api, NodeControl control,
                    VirtualActorApi* virtual_actors = nullptr);

// $XDG_STATE_HOME/troupe/history, else ~/.local/state/troupe/history; empty when neither is known, or with
// TROUPE_NO_HISTORY.
std::string HistoryFile(const std::function<const char*(const char*)>& environment);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_REPL_H_
