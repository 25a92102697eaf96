// actor: lists and describes virtual actors, and replays their dead letters.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/actor_output.h"
#include "apps/cli/commands/actor_types.h"
#include "apps/cli/commands/run.h"
#include "clients/cpp/virtual_actor_api.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr uint64_t kDefaultActorItems = 100;
constexpr uint64_t kMaxActorItemsInPage = 1000;

ExitCode ActorRequestFailed(CommandCall call, const absl::Status& status, const std::string& name) {
  if (!absl::IsNotFound(status)) return call.print.Failed(status, Effect::kReads);
  return call.print.Error(UnknownTypeError(call, TypePartOf(name)).value_or(FailureText(status, Effect::kReads)),
                          ExitCode::kNo);
}

// Nothing is stored under a mistyped name either, so an empty answer is checked for that.
ExitCode NothingStored(CommandCall call, const std::string& name, std::string_view note) {
  if (const std::optional<std::string> error = UnknownTypeError(call, TypePartOf(name))) {
    return call.print.Error(*error, ExitCode::kNo);
  }
  if (call.print.format() == Format::kTable) call.print.Note(note);
  return ExitCode::kDone;
}

const auto& ItemsOf(const actor::v1::ListVirtualActorsResponse& page) { return page.actors(); }
const auto& ItemsOf(const actor::v1::ReadEventsResponse& page) { return page.events(); }
const auto& ItemsOf(const actor::v1::ListDeadLettersResponse& page) { return page.dead_letters(); }

// Each makes the request ask for the next page, and returns the flag that does so. That is empty after the last page.
std::string TurnPage(const actor::v1::ListVirtualActorsResponse& page, actor::v1::ListVirtualActorsRequest& request) {
  request.set_page_token(page.next_page_token());
  return page.next_page_token().empty() ? "" : "--after=" + Harmless(page.next_page_token());
}
template <typename Response, typename Request>
std::string TurnPage(const Response& page, Request& request) {
  request.set_from(page.next());
  return page.next() == 0 ? "" : absl::StrCat("--from=", page.next());
}

// Prints page after page, up to --limit.
template <typename Request, typename Response>
ExitCode PrintActorPages(CommandCall call,
                         absl::StatusOr<Response> (VirtualActorApi::*read)(const Request&, absl::Duration),
                         Request request, Table table, std::string_view if_empty) {
  const std::string& name = call.invocation.arguments[1].text;
  const uint64_t limit = call.invocation.NumberOf("--limit", kDefaultActorItems);
  uint64_t shown = 0;
  for (std::string previous;;) {
    const uint64_t wanted = limit == 0 ? kMaxActorItemsInPage : std::min(limit - shown, kMaxActorItemsInPage);
    request.set_page_size(static_cast<uint32_t>(wanted));
    const absl::StatusOr<Response> page = (call.virtual_actors->*read)(request, call.invocation.settings.timeout);
    if (!page.ok()) return ActorRequestFailed(call, page.status(), name);
    for (const auto& item : ItemsOf(*page)) PrintActorItem(call.print, table, item);
    table.Print(call.print);
    if (call.print.interrupted()) return call.print.Interrupted();
    shown += static_cast<uint64_t>(ItemsOf(*page).size());
    const std::string next = TurnPage(*page, request);
    if (next.empty()) return shown == 0 ? NothingStored(call, name, if_empty) : ExitCode::kDone;
    if (limit != 0 && shown >= limit) {
      call.print.Note(absl::StrCat(Grouped(shown), " shown, more: ", next));
      return ExitCode::kDone;
    }
    if (next == previous) return call.print.Error("the server gives the same page again and again", ExitCode::kRefused);
    previous = next;
  }
}

ExitCode ListActorTypes(CommandCall call) {
  const auto listed = call.virtual_actors->ListTypes(call.invocation.settings.timeout);
  if (!listed.ok()) return call.print.Failed(listed.status(), Effect::kReads);
  Table table = ActorTypeTable();
  for (const actor::v1::VirtualTypeInfo& type : listed->types()) PrintActorItem(call.print, table, type);
  table.Print(call.print);
  if (!listed->unreachable_nodes().empty()) {
    call.print.Note(absl::StrCat("note: ", Harmless(absl::StrJoin(listed->unreachable_nodes(), ", ")),
                                 " cannot be asked now; hosts and types may be missing here"));
  } else if (listed->types().empty() && call.print.format() == Format::kTable) {
    call.print.Note("no live node hosts a type of virtual actor");
  }
  return ExitCode::kDone;
}

ExitCode ListActorsOfType(CommandCall call, const std::string& word) {
  actor::v1::ListVirtualActorsRequest request;
  request.set_type(TypePartOf(word));
  // Completion leaves a colon behind the type.
  if (request.type().empty() || word.size() > request.type().size() + 1) {
    return UsageError(call, "list takes a TYPE without an ID, such as counter");
  }
  if (call.invocation.Has("--after")) request.set_page_token(call.invocation.flags.find("--after")->second.text);
  return PrintActorPages(call, &VirtualActorApi::ListVirtualActors, request, ActorNameTable(),
                         "no actor of this type has stored anything");
}

ExitCode DescribeVirtualActor(CommandCall call, const std::string& name) {
  actor::v1::DescribeActorRequest request;
  request.set_actor(name);
  const auto described = call.virtual_actors->DescribeActor(request, call.invocation.settings.timeout);
  if (!described.ok()) return ActorRequestFailed(call, described.status(), name);
  PrintActorDescription(call.print, *described);
  return ExitCode::kDone;
}

template <typename Request>
Request NumberedPageRequest(CommandCall call, const std::string& name) {
  Request request;
  request.set_actor(name);
  request.set_from(call.invocation.NumberOf("--from", 0));
  return request;
}

ExitCode ReplayActorDeadLetters(CommandCall call, const std::string& name) {
  const std::vector<Word>& words = call.invocation.arguments;
  uint64_t number = 0;
  if (words.size() > 2 && (!absl::SimpleAtoi(words[2].text, &number) || number == 0)) {
    return UsageError(call, "dead letters are numbered from 1; omit NUMBER for all of them");
  }
  actor::v1::ReplayDeadLettersRequest request;
  request.set_actor(name);
  request.set_number(number);
  request.set_all(number == 0);
  request.set_discard(call.invocation.Has("--discard"));
  const auto moved = call.virtual_actors->ReplayDeadLetters(request, call.invocation.settings.timeout);
  if (!moved.ok()) {
    const ExitCode code = ActorRequestFailed(call, moved.status(), name);
    if (OutcomeUnknown(moved.status())) call.print.Note("  some may have been moved; the command is safe to repeat");
    return code;
  }
  if (moved->count() == 0) {
    if (const auto error = UnknownTypeError(call, TypePartOf(name))) return call.print.Error(*error, ExitCode::kNo);
  }
  const char* const verb = request.discard() ? "discarded" : "replayed";
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Text("actor", name).Number(verb, moved->count()).ToString());
  } else {
    call.print.Ok(absl::StrCat(Counted(moved->count(), "dead letter", "dead letters"), " ", verb));
  }
  return ExitCode::kDone;
}

// Empty if the arguments and flags suit the subcommand.
std::string ActorUsageProblem(const Invocation& invocation) {
  const std::vector<Word>& words = invocation.arguments;
  const std::string& action = words[0].text;
  const bool numbered = action == "events" || action == "dead-letters";
  const bool lists_actors = action == "list" && words.size() > 1;
  if (action != "list" && action != "describe" && action != "replay" && !numbered) {
    return Quoted(action, kMaxShownValueBytes) + " is not list, describe, events, dead-letters or replay";
  }
  if (action != "list" && (words.size() < 2 || !ActorApi::IsVirtual(words[1].text))) {
    return action + " needs TYPE:ID, such as counter:a";
  }
  if (action != "replay" && words.size() > 2) return "only replay takes a NUMBER";
  if (invocation.Has("--discard") && action != "replay") return "--discard is only for replay";
  if (invocation.Has("--from") && !numbered) return "--from is only for events and dead-letters";
  if (invocation.Has("--after") && !lists_actors) return "--after is only for list TYPE";
  if (invocation.Has("--limit") && !numbered && !lists_actors)
    return "--limit is only for list TYPE, events and dead-letters";
  return "";
}

}  // namespace

ExitCode RunActor(CommandCall call) {
  if (const std::string problem = ActorUsageProblem(call.invocation); !problem.empty())
    return UsageError(call, problem);
  const std::vector<Word>& words = call.invocation.arguments;
  if (words.size() == 1) return ListActorTypes(call);
  const std::string &action = words[0].text, &name = words[1].text;
  if (action == "list") return ListActorsOfType(call, name);
  if (action == "describe") return DescribeVirtualActor(call, name);
  if (action == "replay") return ReplayActorDeadLetters(call, name);
  if (action == "events") {
    return PrintActorPages(call, &VirtualActorApi::ReadEvents,
                           NumberedPageRequest<actor::v1::ReadEventsRequest>(call, name), ActorEventTable(),
                           "no events");
  }
  return PrintActorPages(call, &VirtualActorApi::ListDeadLetters,
                         NumberedPageRequest<actor::v1::ListDeadLettersRequest>(call, name), DeadLetterTable(),
                         "no dead letters");
}

}  // namespace troupe
