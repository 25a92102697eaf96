// Carries out commands one after the other, wherever they come from.
#ifndef TROUPE_APPS_CLI_SHELL_SESSION_H_
#define TROUPE_APPS_CLI_SHELL_SESSION_H_

#include <functional>
#include <istream>
#include <string_view>

#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/console.h"
#include "apps/cli/output/exit_code.h"
#include "apps/cli/shell/arguments.h"
#include "apps/cli/shell/tokens.h"

namespace troupe {

class Session {
 public:
  // Asks the user whether to go on, and returns the answer.
  using Confirm = std::function<bool()>;

  // `settings` hold where a command's own flags say nothing else.
  Session(const CommandClients& clients, Console& console, Settings settings);

  ExitCode Execute(const Invocation& invocation, std::string_view place = "");

  // Executes commands that ; or line ends separate. Stops at the first command that does not end with 0, and returns
  // its code; with keep_going the others are executed as well, and the code stays the same. Without it, none is
  // executed unless all can be parsed.
  ExitCode ExecuteText(std::string_view text);
  // The same for the prompt, where a redirection is an error. Scripts may rely on it being text, and get one note.
  // Only here does a command that cannot be undone say so, and call `confirm`. A refusal ends the line like Ctrl-C.
  ExitCode ExecuteTyped(std::string_view text, const Confirm& confirm);

  // Executes one command a line, to the end of the input, in the same way. Errors are told with the line's number.
  ExitCode ExecuteScript(std::istream& lines);

  // Whether a command asked to leave.
  bool quit() const { return quit_; }
  const CommandClients& clients() const { return clients_; }
  Console& console() { return console_; }
  const Settings& settings() const { return settings_; }

 private:
  // Without `confirm`, nothing is asked.
  ExitCode ExecuteStatements(std::string_view text, Semicolon semicolon, std::string_view place,
                             const Confirm& confirm = nullptr);
  // Returns false if the command cannot be undone, and the user does not want it to run.
  bool MayRun(const Invocation& invocation, const Confirm& confirm);
  // Whether `code` keeps the next command from being run.
  bool Stops(ExitCode code) const;

  const CommandClients clients_;
  Console& console_;
  const Settings settings_;
  bool quit_ = false;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_SESSION_H_
