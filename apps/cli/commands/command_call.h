// What a command's function gets, and the helpers that all of them share.
#ifndef TROUPE_APPS_CLI_COMMANDS_COMMAND_CALL_H_
#define TROUPE_APPS_CLI_COMMANDS_COMMAND_CALL_H_

#include <cstdint>
#include <string>
#include <utility>

#include "apps/cli/output/console.h"
#include "apps/cli/output/exit_code.h"
#include "apps/cli/shell/arguments.h"
#include "clients/cpp/actor_api.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/placement_api.h"

namespace troupe {

class AuthApi;
class CommandTracer;
class CoordinationApi;
class KeyspaceCalls;
class MessagingClient;
class VirtualActorApi;
struct ClientOptions;

// Tables and messages cut a key or value to this length.
inline constexpr size_t kMaxShownValueBytes = 60;

// The cluster to ask. Tests leave out the clients that their commands do not use.
struct CommandClients {
  KvApi& api;
  ActorApi& actors;
  PlacementApi& placement;
  AuthApi* auth = nullptr;
  CoordinationApi* coordination = nullptr;
  VirtualActorApi* virtual_actors = nullptr;
  CommandTracer* tracer = nullptr;
  MessagingClient* messaging = nullptr;
  KeyspaceCalls* keyspaces = nullptr;
  const ClientOptions* client_options = nullptr;
};

// One command being carried out: the words that were given, and where the answer is printed.
struct CommandCall : CommandClients {
  const Invocation& invocation;
  Printer& print;
};

// Prints "error: COMMAND: TEXT" with a pointer to the command's help, and returns kUsage.
ExitCode UsageError(CommandCall call, absl::string_view text);

// The --limit of a listing, or 0 for none. Only a table has a default, because a program would take a part for the
// whole.
uint64_t ListingLimit(CommandCall call, uint64_t rows_in_table = 100);

// The bytes that a word stands for, which may be @FILE or -. Reads at most one byte more than a value may have.
absl::StatusOr<std::string> BytesOf(const Word& word, Console& console);
// The same for a value. When there is none, prints the reason and returns the exit code.
std::pair<std::string, ExitCode> ValueOf(CommandCall call, const Word& word);

// Carries out the command again and again, as --watch wants it. It is in run_watch.cc.
ExitCode Watch(CommandCall call, CommandFunction run);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COMMAND_CALL_H_
