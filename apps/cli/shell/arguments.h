// Makes one checked command of words, environment and defaults. Every mistake is an INVALID_ARGUMENT whose message says
// what is wrong and what was probably meant; the program then ends with exit code 2.
#ifndef TROUPE_APPS_CLI_SHELL_ARGUMENTS_H_
#define TROUPE_APPS_CLI_SHELL_ARGUMENTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "apps/cli/commands/commands.h"
#include "apps/cli/shell/credentials.h"
#include "apps/cli/shell/tokens.h"

namespace troupe {

// The most addresses that --endpoint takes.
constexpr size_t kMaxEndpoints = 16;

enum class Format { kTable, kPlain, kJson, kRaw };
enum class ColorMode { kAuto, kAlways, kNever };

struct Settings {
  std::vector<std::string> endpoints = {"127.0.0.1:7101"};
  bool endpoints_only = false;
  Credentials credentials;
  absl::Duration timeout = absl::Seconds(5);
  // How long a command that reads or writes everything goes on while nothing succeeds. --timeout sets this, too.
  absl::Duration patience = absl::Seconds(30);
  Format format = Format::kTable;
  bool format_given = false;  // by --output, and not by the kind of standard output
  ColorMode color = ColorMode::kAuto;
  bool keep_going = false;
  bool trace = false;
  // The program that kill and start run. When this is empty, there are no such commands.
  std::string node_control;
  // The commands that -c gives.
  std::optional<std::string> commands;
  bool help = false;
  bool version = false;

  NodeControl control() const { return node_control.empty() ? NodeControl::kNone : NodeControl::kGiven; }
};

struct Invocation {
  Settings settings;
  // Null when the words name no command.
  const Command* command = nullptr;
  // Null when they name no subcommand, and with --help. Otherwise, `arguments` are those after its name.
  const Subcommand* subcommand = nullptr;
  std::vector<Word> arguments;
  // How many words after the command's name stand before --, if that was given. Flags do not count.
  std::optional<size_t> arguments_before_dashes;
  // The flags that were given, by name. A flag that takes no value has an empty one.
  std::map<std::string, Word, std::less<>> flags;
  // All values of each flag, in order, for flags that may be repeated.
  std::map<std::string, std::vector<std::string>, std::less<>> flag_values;

  bool Has(std::string_view flag) const { return flags.find(flag) != flags.end(); }
  // The number that was given with the flag, or `otherwise` when the flag was not given.
  uint64_t NumberOf(std::string_view flag, uint64_t otherwise) const;
  std::vector<std::string> ValuesOf(std::string_view flag) const;
};

// Whether the word is a flag or --, if no -- stands before it.
bool IsFlag(const Word& word);

// The place that the words come from. StartFlags() are known only on the shell's command line.
enum class Source { kShell, kLine };

// Flags may stand before, between and after the arguments, as --flag=value or --flag value; -- ends them. A word is a
// flag when it begins with - and a letter or another -, so a negative number is not one. `settings` hold where no flag
// says otherwise.
absl::StatusOr<Invocation> ParseArguments(const Statement& words, const Settings& settings, Source source);

// The defaults, changed by the TROUPE_* variables as `environment` gives them (null: not set).
absl::StatusOr<Settings> SettingsFromEnvironment(const std::function<const char*(const char*)>& environment,
                                                 bool stdout_is_terminal);

// The TROUPE_* variables that must change in `environment`, so that a program reaches the cluster as `settings` do.
std::map<std::string, std::string> ConnectionVariables(const Settings& settings,
                                                       const std::function<const char*(const char*)>& environment);

// Splits "a:1,b:2" into {"a:1", "b:2"}, at most kMaxEndpoints.
absl::StatusOr<std::vector<std::string>> ParseEndpoints(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_ARGUMENTS_H_
