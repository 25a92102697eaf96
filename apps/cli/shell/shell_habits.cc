#include "apps/cli/shell/shell_habits.h"

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

bool BeginsWithKeyPrefix(const Invocation& invocation) {
  if (invocation.arguments.empty() || invocation.subcommand != nullptr || invocation.Has("--exact")) return false;
  const auto& declared = invocation.command->arguments;
  return invocation.Has("--prefix") || (!declared.empty() && declared[0].name == "PREFIX");
}

}  // namespace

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
