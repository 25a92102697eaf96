#include "apps/cli/shell/repl.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/cluster/run_cluster.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/help.h"
#include "clients/cpp/virtual_actor_api.h"
#include "support/text.h"
#include "support/version.h"

namespace troupe {
namespace {

constexpr uint32_t kMostKeys = 20;
// The most time that Tab may take; longer feels broken.
constexpr absl::Duration kWithin = absl::Milliseconds(50);

std::vector<std::string> Beginning(std::string_view start, const std::vector<std::string>& candidates) {
  std::vector<std::string> words;
  for (const std::string& candidate : candidates) {
    if (absl::StartsWith(candidate, Absl(start))) words.push_back(candidate);
  }
  return words;
}

std::vector<std::string> Flags(const std::vector<Flag>& own) {
  std::vector<std::string> flags;
  for (const std::vector<Flag>* some : {&own, &CommonFlags()}) {
    for (const Flag& flag : *some) flags.emplace_back(flag.name);
  }
  return flags;
}

std::vector<std::string> NodeNames(KvApi& api) {
  std::vector<std::string> names;
  if (const auto list = api.ListMembers(kWithin); list.ok()) {
    for (const KvApi::MemberView& member : list->members) names.push_back(AsWord(member.name));
  }
  return names;
}

void CompleteKey(Completion& completion, const std::string& prefix, KvApi& api) {
  KvApi::ListQuery query;
  query.prefix = prefix;
  query.page_size = kMostKeys;
  query.keys_only = true;
  const auto page = api.List(query, kWithin);
  if (!page.ok()) return;
  for (const KvApi::KeyValue& entry : page->entries) completion.words.push_back(AsWord(entry.key));
  if (page->next_page_token.empty()) return;
  // What the first and the last key share, all do.
  query.page_size = 1;
  query.range.reverse = true;
  const auto last = api.List(query, kWithin);
  completion.partial = page->entries.empty() || !last.ok() || last->entries.empty();
  if (completion.partial || last->entries[0].key == page->entries.back().key) return;
  completion.words.push_back(AsWord(last->entries[0].key));
  completion.hint = "more keys match than are shown";
}

// The messages of the exposed actors whose names start with `prefix`, by actor name.
std::map<std::string, std::vector<std::string>> ExposedActors(const std::string& prefix, KvApi& api,
                                                              bool* partial = nullptr) {
  std::map<std::string, std::vector<std::string>> exposed;
  const auto page = api.ListActors({.name_prefix = prefix}, kWithin);
  if (!page.ok()) return exposed;
  if (partial != nullptr) *partial = !page->next_page_token.empty();
  for (const KvApi::ActorView& actor : page->actors) {
    if (actor.messages.empty()) continue;
    std::vector<std::string> words = MessageNames(actor);
    for (std::string& word : words) word = AsWord(word);
    exposed[actor.name.substr(0, actor.name.find('@'))] = std::move(words);
  }
  return exposed;
}

// Before the colon, completes "TYPE:". After it, completes the IDs on the first page of the type's stored actors.
void CompleteVirtualActor(Completion& completion, const std::string& word, VirtualActorApi& api) {
  if (!ActorApi::IsVirtual(word)) {
    const auto listed = api.ListTypes(kWithin);
    if (!listed.ok()) return;
    for (const actor::v1::VirtualTypeInfo& type : listed->types()) {
      if (!type.name().starts_with(word)) continue;
      completion.words.push_back(AsWord(type.name() + ":"));
      completion.open_ended = true;
    }
    return;
  }
  actor::v1::ListVirtualActorsRequest request;
  request.set_type(TypePartOf(word));
  const auto page = api.ListVirtualActors(request, kWithin);
  if (!page.ok()) return;
  for (const std::string& name : page->actors()) {
    if (name.starts_with(word)) completion.words.push_back(AsWord(name));
  }
  completion.partial |= completion.words.size() > kMostKeys || !page->next_page_token().empty();
  if (completion.words.size() > kMostKeys) completion.words.resize(kMostKeys);
}

std::vector<std::string> VirtualMessages(const std::string& name, VirtualActorApi& api) {
  std::vector<std::string> words;
  const auto listed = api.ListTypes(kWithin);
  if (!listed.ok()) return words;
  for (const actor::v1::VirtualTypeInfo& type : listed->types()) {
    if (type.name() != TypePartOf(name)) continue;
    for (const std::string& message : MessageNames(type)) words.push_back(AsWord(message));
  }
  return words;
}

// Whether the type has the public methods of a run. That is only a hint, since an ordinary type may have them too.
bool IsWorkflowType(const actor::v1::VirtualTypeInfo& type) {
  const auto accepts = [&](const std::string& name) {
    return std::ranges::count(type.messages(), name, &actor::v1::MessageType::name) > 0;
  };
  return accepts("start") && accepts("signal") && accepts("cancel");
}

std::vector<std::string> WorkflowTypes(VirtualActorApi& api) {
  std::vector<std::string> words;
  const auto listed = api.ListTypes(kWithin);
  if (!listed.ok()) return words;
  for (const actor::v1::VirtualTypeInfo& type : listed->types()) {
    if (IsWorkflowType(type)) words.push_back(AsWord(type.name()));
  }
  return words;
}

void CompleteRunId(Completion& completion, const std::string& type, const std::string& word, VirtualActorApi& api) {
  actor::v1::ListVirtualActorsRequest request;
  request.set_type(type);
  request.set_sorted(true);
  request.set_id_prefix(word);
  request.set_page_size(kMostKeys);
  const auto page = api.ListVirtualActors(request, kWithin);
  if (!page.ok()) return;
  for (const std::string& name : page->actors()) completion.words.push_back(AsWord(IdPartOf(name)));
  completion.partial = !page->next_page_token().empty();
}

// The argument that word number `index` after the command would be; null when the command takes no more.
const Argument* ArgumentAt(const std::vector<Argument>& arguments, size_t index) {
  if (arguments.empty()) return nullptr;
  if (index < arguments.size()) return &arguments[index];
  return arguments.back().repeated ? &arguments.back() : nullptr;
}

void CompleteCommand(Completion& completion, const std::string& word, NodeControl control) {
  std::vector<std::string> names;
  for (const Command& command : Commands(control)) names.emplace_back(command.name);
  completion.words = Beginning(word, names);
  // The user needs to know next what the command takes.
  if (const Command* command = FindCommand(word, control)) completion.hint = absl::StrCat("usage: ", UsageOf(*command));
}

// Anything but a clear yes is a no, including Ctrl-C, Ctrl-D and a command that was typed ahead.
bool UserAgrees(LineEditor& editor) {
  std::string answer;
  if (editor.ReadAnswer("Continue? [y/N] ", answer) != LineEditor::Outcome::kLine) return false;
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  return answer == "y" || answer == "yes";
}

}  // namespace

Completion Complete(std::string_view before_cursor, KvApi& api, NodeControl control, VirtualActorApi* virtual_actors) {
  const Typing typing = WhereTyping(before_cursor);
  Completion completion;
  completion.begin = typing.begin;
  if (typing.before.empty()) {
    CompleteCommand(completion, typing.word.text, control);
    return completion;
  }
  const Command* const command = FindCommand(typing.before[0].text, control);
  if (command == nullptr) return completion;
  const auto is_argument = [](const Word& word) { return word.literal || !absl::StartsWith(word.text, "-"); };
  std::vector<Word> given;
  std::copy_if(typing.before.begin() + 1, typing.before.end(), std::back_inserter(given), is_argument);
  const SubcommandMatch match = MatchSubcommand(*command, given);
  if (!is_argument(typing.word)) {
    const std::vector<Flag> own = match.words > 0 ? SubcommandFlags(*command, match.candidates) : command->flags;
    completion.words = Beginning(typing.word.text, Flags(own));
    return completion;
  }
  if (given.size() == match.words && command->arguments.empty()) {
    completion.words = Beginning(typing.word.text, match.next_words);
    std::sort(completion.words.begin(), completion.words.end());
  }
  const bool has_subcommand = match.words > 0 && match.next_words.empty();
  const Argument* const argument =
      ArgumentAt(has_subcommand ? match.candidates.back()->arguments : command->arguments, given.size() - match.words);
  if (argument == nullptr) return completion;
  if (argument->kind == Argument::Kind::kKey) CompleteKey(completion, typing.word.text, api);
  if (argument->kind == Argument::Kind::kNode) completion.words = Beginning(typing.word.text, NodeNames(api));
  if (argument->kind == Argument::Kind::kActor) {
    for (const auto& [name, messages] : ExposedActors(typing.word.text, api, &completion.partial)) {
      completion.words.push_back(AsWord(name));
    }
  }
  const bool takes_virtual =
      argument->kind == Argument::Kind::kActor || argument->kind == Argument::Kind::kVirtualActor;
  if (takes_virtual && virtual_actors != nullptr) CompleteVirtualActor(completion, typing.word.text, *virtual_actors);
  if (argument->kind == Argument::Kind::kWorkflow && virtual_actors != nullptr) {
    completion.words = Beginning(typing.word.text, WorkflowTypes(*virtual_actors));
  }
  if (argument->kind == Argument::Kind::kRunId && virtual_actors != nullptr) {
    CompleteRunId(completion, given[match.words].text, typing.word.text, *virtual_actors);
  }
  if (argument->kind == Argument::Kind::kMessage) {
    const std::string& name = given[match.words].text;
    const bool is_virtual = virtual_actors != nullptr && ActorApi::IsVirtual(name);
    completion.words = Beginning(typing.word.text,
                                 is_virtual ? VirtualMessages(name, *virtual_actors) : ExposedActors(name, api)[name]);
  }
  const std::vector<std::string> choices = Choices(argument->kind, control);
  if (!choices.empty()) completion.words = Beginning(typing.word.text, choices);
  return completion;
}

void RunRepl(Session& session, LineEditor& editor) {
  Console& console = session.console();
  console.err << "troupe " << kProductVersion << " at " << absl::StrJoin(session.settings().endpoints, ", ") << "\n"
              << "Type help for commands. Press Tab to complete, Ctrl-D to quit." << std::endl;
  std::string before_cursor_lines;
  editor.set_completer([&](std::string_view before_cursor) {
    const std::string text = before_cursor_lines + std::string(before_cursor);
    Completion completion =
        Complete(text, session.clients().api, session.settings().control(), session.clients().virtual_actors);
    // A word that began on an earlier line cannot be replaced.
    if (completion.begin < before_cursor_lines.size()) completion = {};
    completion.begin -= std::min(completion.begin, before_cursor_lines.size());
    completion.in_quotes = absl::IsOutOfRange(Tokenize(text, Semicolon::kSeparates).status());
    return completion;
  });
  while (!session.quit()) {
    std::string line;
    const LineEditor::Outcome outcome = editor.Read(before_cursor_lines.empty() ? "troupe> " : "   ...> ", line);
    if (outcome == LineEditor::Outcome::kEnd) break;
    if (outcome == LineEditor::Outcome::kCleared) {
      before_cursor_lines.clear();
      continue;
    }
    std::string text = before_cursor_lines + line;
    if (Tokenize(text, Semicolon::kSeparates).status().code() == absl::StatusCode::kOutOfRange) {
      // A backslash at the end joins the lines; in an open quote the line's end belongs to the value.
      const size_t backslashes = text.size() - (text.find_last_not_of('\\') + 1);
      const bool joined = backslashes % 2 == 1;
      if (joined) text.pop_back();
      before_cursor_lines = text + (joined ? " " : "\n");
      continue;
    }
    before_cursor_lines.clear();
    const bool has_token = RedactTokens(text) != text;
    if (!has_token && text.find_first_not_of(" \t\n") != std::string::npos) editor.Remember(text);
    console.interrupted = false;
    const ExitCode code = session.ExecuteTyped(text, [&editor] { return UserAgrees(editor); });
    if (code == ExitCode::kInterrupted || console.interrupted) editor.DiscardPaste();
  }
}

std::string HistoryFile(const std::function<const char*(const char*)>& environment) {
  if (const char* const off = environment("TROUPE_NO_HISTORY"); off != nullptr && off[0] != '\0') return "";
  const char* const state = environment("XDG_STATE_HOME");
  // The XDG specification says that a relative path there is to be ignored.
  if (state != nullptr && state[0] == '/') return absl::StrCat(state, "/troupe/history");
  const char* const home = environment("HOME");
  if (home != nullptr && home[0] == '/') return absl::StrCat(home, "/.local/state/troupe/history");
  return "";
}

}  // namespace troupe
