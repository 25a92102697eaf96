// Scripts by which a shell completes our commands. They are made from the one table of commands.
#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/help.h"
#include "support/text.h"

namespace troupe {
namespace {

// What a shell asks the cluster for. A cluster that does not answer at once completes nothing.
constexpr char kListKeysCommand[] = "troupe --timeout=300ms list --keys-only -o plain ";
constexpr char kNodes[] = "troupe --timeout=300ms members -o plain 2>/dev/null | cut -f1";
// Only exposed actors have a json_template. Field 8 is the name.
constexpr char kExposedActors[] =
    "troupe --timeout=300ms actors -o json 2>/dev/null | grep json_template | cut -d'\"' -f8 | cut -d@ -f1";
constexpr char kActorTypes[] = "troupe --timeout=300ms actor list -o plain 2>/dev/null | cut -f1 | sed 's/$/:/'";
// The same test as IsWorkflowType.
constexpr char kWorkflowTypes[] =
    "troupe --timeout=300ms actor list -o plain 2>/dev/null | grep -w start | grep -w signal | grep -w cancel | cut "
    "-f1";

// A shell inserts what all words share, so the last key must be among them.
std::string ListKeysIn(const char* prefix) {
  return absl::StrCat(kListKeysCommand, "--limit=20 -- ", prefix, " 2>/dev/null && ", kListKeysCommand,
                      "--limit=1 --reverse -- ", prefix, " 2>/dev/null");
}

std::string InQuotes(std::string_view text) {
  return absl::StrCat("'", absl::StrReplaceAll(Absl(text), {{"'", "'\\''"}}), "'");
}

std::vector<Flag> FlagsOf(const Command& command) {
  std::vector<Flag> flags = command.flags;
  flags.insert(flags.end(), CommonFlags().begin(), CommonFlags().end());
  return flags;
}

// Whether some argument of the command or its subcommands is of this kind.
bool Takes(const Command& command, Argument::Kind kind) {
  const auto takes = [kind](const auto& each) { return std::ranges::count(each.arguments, kind, &Argument::kind) > 0; };
  return takes(command) || std::ranges::any_of(command.subcommands, takes);
}

bool TakesVirtualActor(const Command& command) {
  return Takes(command, Argument::Kind::kActor) || Takes(command, Argument::Kind::kVirtualActor);
}

// All that the command's arguments can be, as far as that is known beforehand.
std::string ChoicesFor(const Command& command) {
  std::vector<std::string> all;
  // Beside an argument, as in backup DIR, a subcommand would keep the shell from completing files.
  if (command.arguments.empty()) {
    std::set<std::string> first, second;
    for (const std::string& word : MatchSubcommand(command, {}).next_words) {
      first.insert(word);
      for (const std::string& next : MatchSubcommand(command, {Word{word}}).next_words) second.insert(next);
    }
    for (const auto* words : {&first, &second}) all.insert(all.end(), words->begin(), words->end());
  }
  for (const Argument& argument : command.arguments) {
    const std::vector<std::string> choices = Choices(argument.kind, NodeControl::kNone);
    all.insert(all.end(), choices.begin(), choices.end());
  }
  return absl::StrJoin(all, " ");
}

// The flags that may have their value as the next word, each between spaces.
std::string FlagsWithNextWord() {
  std::set<std::string> names = {"-c", "-o"};
  const auto add = [&names](const std::vector<Flag>& flags) {
    for (const Flag& flag : flags) {
      if (!flag.value.empty() && !flag.value_optional) names.emplace(flag.name);
    }
  };
  add(StartFlags());
  for (const Command& command : Commands(NodeControl::kNone)) add(FlagsOf(command));
  return absl::StrCat(" ", absl::StrJoin(names, " "), " ");
}

std::string Names(const std::vector<Flag>& flags) {
  return absl::StrJoin(flags, " ", [](std::string* out, const Flag& flag) { out->append(flag.name); });
}

// Keys are anybody's bytes. So they never reach compgen, which would run a $(command) in them, and are quoted before
// they stand on the command line.
std::string ForBash() {
  std::vector<std::string> commands;
  std::string cases;
  const auto from_cluster = [&cases](const std::string& from) {
    absl::StrAppend(&cases, "      [[ $word == -* ]] || mapfile -t words < <(", from, ")\n");
  };
  const auto also_from_cluster = [&cases](const std::string& from) {
    absl::StrAppend(&cases, "      [[ $word == -* ]] || mapfile -t -O ${#words[@]} words < <(", from, ")\n");
  };
  for (const Command& command : Commands(NodeControl::kNone)) {
    commands.emplace_back(command.name);
    absl::StrAppend(&cases, "    ", Absl(command.name),
                    command.alias.empty() ? "" : absl::StrCat("|", Absl(command.alias)), ")\n      words=(",
                    Names(FlagsOf(command)), " ", ChoicesFor(command), ")\n");
    if (Takes(command, Argument::Kind::kKey)) from_cluster("{ " + ListKeysIn("\"$word\"") + "; } | uniq");
    if (Takes(command, Argument::Kind::kNode)) from_cluster(kNodes);
    if (Takes(command, Argument::Kind::kActor)) from_cluster(kExposedActors);
    if (TakesVirtualActor(command)) also_from_cluster(kActorTypes);
    if (Takes(command, Argument::Kind::kWorkflow)) also_from_cluster(kWorkflowTypes);
    absl::StrAppend(&cases, "      ;;\n");
  }
  std::vector<Flag> start = CommonFlags();
  for (const Flag& flag : StartFlags()) {
    if (!flag.hidden) start.push_back(flag);
  }
  return absl::StrCat(
      "# Completes the commands of troupe in bash.\n_troupe() {\n"
      "  local word command='' each i cut=''\n  local -a words=() typed\n"
      "  # Bash takes : and = for words of their own, and keys have them. So the line is read anew, and what bash has\n"
      "  # kept of the word already is cut from the answers.\n"
      "  read -ra typed <<<\"${COMP_LINE:0:COMP_POINT}\"\n"
      "  [[ ${COMP_LINE:0:COMP_POINT} != *[[:space:]] ]] || typed+=('')\n"
      "  word=${typed[-1]}\n  [[ $word != *[:=]* ]] || cut=${word%\"${word##*[:=]}\"}\n"
      "  for ((i = 1; i < ${#typed[@]} - 1; i++)); do\n"
      "    if [[ '",
      FlagsWithNextWord(),
      "' == *\" ${typed[i]} \"* ]]; then\n      ((i++))\n"
      "    elif [[ ${typed[i]} != -* ]]; then\n      command=${typed[i]}\n      break\n    fi\n"
      "  done\n  case $command in\n    '')\n      words=(",
      absl::StrJoin(commands, " "), " ", Names(start), ")\n      ;;\n", cases,
      "  esac\n  [[ $word != --node=* ]] || mapfile -t words < <(", kNodes,
      " | sed 's/^/--node=/')\n"
      "  COMPREPLY=()\n  for each in \"${words[@]}\"; do\n"
      "    [[ $each != \"$word\"* ]] || COMPREPLY+=(\"$(printf %q \"${each#\"$cut\"}\")\")\n  done\n"
      "  # An ID follows TYPE: without a space.\n"
      "  [[ ${COMPREPLY[*]} != *: ]] || compopt -o nospace 2>/dev/null || true\n}\n"
      "complete -o default -F _troupe troupe\n");
}

std::string ForZsh() {
  const auto item = [](std::string_view name, std::string_view summary) {
    return InQuotes(absl::StrCat(absl::StrReplaceAll(Absl(name), {{":", "\\:"}}), ":", Absl(summary)));
  };
  std::string commands, cases;
  for (const Command& command : Commands(NodeControl::kNone)) {
    absl::StrAppend(&commands, " ", item(command.name, command.summary));
    absl::StrAppend(&cases, "    ", Absl(command.name),
                    command.alias.empty() ? "" : absl::StrCat("|", Absl(command.alias)), ")\n      all=(");
    for (const Flag& flag : FlagsOf(command)) absl::StrAppend(&cases, " ", item(flag.name, flag.summary));
    absl::StrAppend(&cases, " )\n      _describe flag all\n");
    if (Takes(command, Argument::Kind::kKey)) {
      absl::StrAppend(&cases, "      compadd -- ${(f)\"$(", ListKeysIn("\"$PREFIX\""), ")\"}\n");
    }
    if (Takes(command, Argument::Kind::kNode)) absl::StrAppend(&cases, "      compadd -- $(", kNodes, ")\n");
    if (Takes(command, Argument::Kind::kActor)) absl::StrAppend(&cases, "      compadd -- $(", kExposedActors, ")\n");
    if (TakesVirtualActor(command)) absl::StrAppend(&cases, "      compadd -S '' -- $(", kActorTypes, ")\n");
    if (Takes(command, Argument::Kind::kWorkflow)) {
      absl::StrAppend(&cases, "      compadd -- $(", kWorkflowTypes, ")\n");
    }
    absl::StrAppend(&cases, "      compadd -- ", ChoicesFor(command), "\n      ;;\n");
  }
  return absl::StrCat(
      "#compdef troupe\n# Completes the commands of troupe in zsh.\n_troupe() {\n  local command='' word value=''\n"
      "  local -a all\n  if [[ $PREFIX == --node=* ]]; then\n    compset -P '*='\n    compadd -- $(",
      kNodes,
      ")\n    return\n  fi\n"
      "  for word in ${words[2,CURRENT-1]}; do\n"
      "    if [[ -n $value ]]; then\n      value=''\n    elif [[ '",
      FlagsWithNextWord(),
      "' == *\" $word \"* ]]; then\n      value=next\n"
      "    elif [[ $word != -* ]]; then\n      command=$word\n      break\n    fi\n"
      "  done\n  case $command in\n    '')\n      all=(",
      commands, " )\n      _describe command all\n      ;;\n", cases, "  esac\n}\ncompdef _troupe troupe\n");
}

std::string ForFish() {
  std::string script = absl::StrCat(
      "# Completes the commands of troupe in fish.\nfunction __troupe_command\n  set -l value\n"
      "  for word in (commandline -opc)[2..]\n    if test -n \"$value\"\n      set value\n"
      "    else if string match -q -- \"* $word *\" '",
      FlagsWithNextWord(),
      "'\n      set value next\n    else if not string match -q -- '-*' $word\n      echo $word\n      return\n"
      "    end\n  end\nend\ncomplete -c troupe -f\n");
  const std::string start = " -n 'test -z \"$(__troupe_command)\"'";
  const auto add_flag = [&script](const Flag& flag, const std::string& when) {
    absl::StrAppend(
        &script, "complete -c troupe", when, " -l ", Absl(flag.name.substr(2)),
        flag.value.empty() || flag.value_optional ? "" : " -x",
        flag.kind == Argument::Kind::kNode ? absl::StrCat(" -a ", InQuotes(absl::StrCat("(", kNodes, ")"))) : "",
        " -d ", InQuotes(flag.summary), "\n");
  };
  for (const Flag& flag : CommonFlags()) add_flag(flag, "");
  for (const Flag& flag : StartFlags()) {
    if (!flag.hidden) add_flag(flag, start);
  }
  for (const Command& command : Commands(NodeControl::kNone)) {
    absl::StrAppend(&script, "complete -c troupe", start, " -a ", Absl(command.name), " -d ", InQuotes(command.summary),
                    "\n");
    const std::string when = absl::StrCat(" -n 'test \"$(__troupe_command)\" = ", Absl(command.name), "'");
    for (const Flag& flag : command.flags) add_flag(flag, when);
    const auto add_words = [&](const std::string& from) {
      absl::StrAppend(&script, "complete -c troupe", when, " -a ", InQuotes(from), "\n");
    };
    if (Takes(command, Argument::Kind::kKey)) {
      add_words(absl::StrCat("(", ListKeysIn("(commandline -ct)"), ")"));
    }
    if (Takes(command, Argument::Kind::kNode)) add_words(absl::StrCat("(", kNodes, ")"));
    if (Takes(command, Argument::Kind::kActor)) add_words(absl::StrCat("(", kExposedActors, ")"));
    if (TakesVirtualActor(command)) add_words(absl::StrCat("(", kActorTypes, ")"));
    if (Takes(command, Argument::Kind::kWorkflow)) add_words(absl::StrCat("(", kWorkflowTypes, ")"));
    if (const std::string choices = ChoicesFor(command); !choices.empty()) add_words(choices);
  }
  return script;
}

}  // namespace

static ExitCode RunCompletion(CommandCall call) {
  const std::string& shell = call.invocation.arguments[0].text;
  if (shell == "bash") {
    call.print.Bytes(ForBash());
  } else if (shell == "zsh") {
    call.print.Bytes(ForZsh());
  } else if (shell == "fish") {
    call.print.Bytes(ForFish());
  } else {
    return call.print.Error(absl::StrCat("completion: the shell must be bash, zsh or fish, not ", Quoted(shell, 64)),
                            ExitCode::kUsage);
  }
  return ExitCode::kDone;
}

Command DefineCompletion() {
  return {.name = "completion",
          .run = RunCompletion,
          .arguments = {{.name = "SHELL", .kind = Argument::Kind::kShell}},
          .summary = "print a completion script for bash, zsh or fish",
          .details =
              "The script completes commands, flags, keys, and the names of nodes, actors and workflows.\n"
              "It looks up names with the TROUPE_* variables, and offers none if that takes over 300ms.\n"
              "For zsh, add this to ~/.zshrc, after compinit: source <(troupe completion zsh)",
          .examples =
              "completion bash >~/.local/share/bash-completion/completions/troupe\n"
              "completion fish >~/.config/fish/completions/troupe.fish",
          .needs_cluster = false,
          .traceable = false};
}

}  // namespace troupe
