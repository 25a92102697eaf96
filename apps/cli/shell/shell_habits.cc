#include "apps/cli/shell/shell_habits.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

struct ForeignCommand {
  std::string_view word;
  std::string_view advice;
};

// etcdctl's commands are in etcd_hints.cc.
constexpr ForeignCommand kForeignCommands[] = {
    {"join", "a node joins when you start it with: troupe-node --join=HOST:PORT"},
    {"leave", "to remove a node from the cluster, use: decommission NODE"},
    {"nodes", "to list the nodes, use: members"},
    {"peers", "to list the nodes, use: members"},
    {"ls", "to list keys, use: list [PREFIX]"},
    {"keys", "to list keys, use: list [PREFIX] --keys-only"},
    {"rm", "to delete a key, use: del KEY"},
    {"expire", "to give a key a TTL, use: ttl KEY TIME"},
    {"info", "for the state of the cluster, use: status"},
    {"health", "for the state of the cluster, use: status"},
    {"ping", "for the state of the cluster, use: status"},
};

bool BeginsWithKeyPrefix(const Invocation& invocation) {
  if (invocation.arguments.empty() || invocation.subcommand != nullptr || invocation.Has("--exact")) return false;
  const auto& declared = invocation.command->arguments;
  return invocation.Has("--prefix") || (!declared.empty() && declared[0].name == "PREFIX");
}

}  // namespace

std::string_view AdviceForUnknownCommand(std::string_view word) {
  for (const ForeignCommand& command : kForeignCommands) {
    if (absl::EqualsIgnoreCase(Absl(command.word), Absl(word))) return command.advice;
  }
  return "";
}

bool HasRedirection(const std::vector<Statement>& statements) {
  for (const Statement& words : statements) {
    for (const Word& word : words) {
      if (word.literal) continue;
      if (word.text == "--") break;
      if (word.text.starts_with('>') || word.text.starts_with("2>") || word.text == "|") return true;
    }
  }
  return false;
}

void NoteWildcard(CommandCall call) {
  if (!BeginsWithKeyPrefix(call.invocation)) return;
  const std::string& prefix = call.invocation.arguments[0].text;
  if (prefix.find('*') == std::string::npos) return;
  const auto page =
      call.api.List({.prefix = prefix, .page_size = 1, .keys_only = true}, call.invocation.settings.timeout);
  if (!page.ok() || !page->entries.empty()) return;
  call.print.Note(
      absl::StrCat("note: no key starts with ", Quoted(prefix, kMaxShownValueBytes), "; the * is not a wildcard"));
}

}  // namespace troupe
