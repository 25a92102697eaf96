// Carries out commands one after the other, wherever they come from.
#ifndef TROUPE_APPS_CLI_SHELL_SESSION_H_
#define TROUPE_APPS_CLI_SHELL_SESSION_H_

#include <istream>
#include <string_view>

#include "apps/cli/output/console.h"
#include "apps/cli/output/exit_code.h"
#include "apps/cli/shell/arguments.h"
#include "apps/cli/shell/tokens.h"
#include "clients/cpp/actor_api.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/placement_api.h"

namespace troupe {

class AuthApi;
class CommandTracer;
class CoordinationApi;
class MessagingClient;
class PubSubClient;
class VirtualActorApi;

class Session {
 public:
  // `settings` hold where a command's own flags say nothing else. Only the command auth needs `auth`. Only watch,
  // txn, lease, lock, elect and del --prefix need `coordination`. The command actor needs `virtual_actors`, and
  // publish, subscribe and subscriptions need `pubsub`. The command trace and --trace need `tracer`, and topic and pool
  // need `messaging`.
  Session(KvApi& api, ActorApi& actors, PlacementApi& placement, Console& console, Settings settings,
          AuthApi* auth = nullptr, CoordinationApi* coordination = nullptr, VirtualActorApi* virtual_actors = nullptr,
          PubSubClient* pubsub = nullptr, CommandTracer* tracer = nullptr, MessagingClient* messaging = nullptr);

  ExitCode Execute(const Invocation& invocation, std::string_view place = "");

  // Executes commands that ; or line ends separate. Stops at the first command that does not end with 0, and returns
  // its code; with keep_going the others are executed as well, and the code stays the same. Without it, none is
  // executed unless all can be parsed.
  ExitCode ExecuteText(std::string_view text);

  // Executes one command a line, to the end of the input, in the same way. Errors are told with the line's number.
  ExitCode ExecuteScript(std::istream& lines);

  // Whether a command asked to leave.
  bool quit() const { return quit_; }
  KvApi& api() { return api_; }
  VirtualActorApi* virtual_actors() { return virtual_actors_; }
  Console& console() { return console_; }
  const Settings& settings() const { return settings_; }

 private:
  ExitCode ExecuteStatements(std::string_view text, Semicolon semicolon, std::string_view place);
  // Whether `code` keeps the next command from being run.
  bool Stops(ExitCode code) const;

  KvApi& api_;
  ActorApi& actors_;
  PlacementApi& placement_;
  AuthApi* const auth_;
  CoordinationApi* const coordination_;
  VirtualActorApi* const virtual_actors_;
  PubSubClient* const pubsub_;
  CommandTracer* const tracer_;
  MessagingClient* const messaging_;
  Console& console_;
  const Settings settings_;
  bool quit_ = false;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_SESSION_H_
