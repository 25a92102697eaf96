#include "server/runtime/app_flags.h"

#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace troupe {

absl::StatusOr<std::vector<std::string>> TakeAppFlags(const App& app, const std::vector<std::string>& args) {
  std::map<std::string, std::string*> values;
  for (const App::FlagSpec& flag : app.flags()) {
    if (!values.emplace("--" + flag.name, flag.value).second) {
      return absl::InvalidArgumentError(absl::StrCat("the program declares --", flag.name, " twice"));
    }
  }
  std::vector<std::string> others;
  std::set<std::string> given;
  for (size_t i = 0; i < args.size(); ++i) {
    const size_t equals = args[i].find('=');
    const std::string flag = args[i].substr(0, equals);
    const auto value = values.find(flag);
    if (value == values.end()) {
      others.push_back(args[i]);
    } else if (!given.insert(flag).second) {
      return absl::InvalidArgumentError(flag + ": given twice");
    } else if (equals != std::string::npos) {
      *value->second = args[i].substr(equals + 1);
    } else if (i + 1 < args.size() && !args[i + 1].starts_with('-')) {
      *value->second = args[++i];
    } else {
      return absl::InvalidArgumentError(absl::StrCat(flag, ": needs a value: ", flag, "=VALUE"));
    }
  }
  return others;
}

std::string AppActorNames(const App& app) {
  std::string names;
  for (const App::NamedActor& actor : app.named()) absl::StrAppend(&names, names.empty() ? "" : ", ", actor.name);
  for (const App::VirtualSpec& type : app.virtual_types())
    absl::StrAppend(&names, names.empty() ? "" : ", ", type.name, ":ID");
  return names;
}

std::string AppHelp(const App& app) {
  const std::string actors = AppActorNames(app);
  std::string help = actors.empty() ? "" : absl::StrCat("\nActors of this program: ", actors, "\n");
  if (!app.flags().empty()) help += "\nFlags of this program:\n";
  for (const App::FlagSpec& flag : app.flags()) {
    absl::StrAppendFormat(&help, "  %-26s  %s%s\n", "--" + flag.name + "=VALUE", flag.help,
                          flag.value->empty() ? "" : " (default " + *flag.value + ")");
  }
  return help;
}

}  // namespace troupe
