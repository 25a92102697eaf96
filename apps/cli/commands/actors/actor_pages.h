// Paging for the listings of the commands actor and workflow, whose first argument names a type or one of its actors.
#ifndef TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_PAGES_H_
#define TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_PAGES_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/command_call.h"
#include "clients/cpp/virtual_actor_api.h"
#include "support/text.h"

namespace troupe {

inline constexpr uint64_t kMaxActorItemsInPage = 1000;

// Nothing is stored under a mistyped name either, so an empty answer is checked for that.
inline ExitCode NothingStored(CommandCall call, const std::string& name, std::string_view note) {
  if (const std::optional<std::string> error = UnknownTypeError(call, TypePartOf(name))) {
    return call.print.Error(*error, ExitCode::kNo);
  }
  if (call.print.format() == Format::kTable) call.print.Note(note);
  return ExitCode::kDone;
}

inline std::string AfterFlag(CommandCall call) {
  return call.invocation.Has("--after") ? call.invocation.flags.find("--after")->second.text : "";
}

// Makes the request ask for the next page, and returns the flag that does so. That is empty after the last page.
template <typename Response, typename Request>
std::string TurnPage(const Response& page, Request& request) {
  if constexpr (requires { page.next_page_token(); }) {
    request.set_page_token(page.next_page_token());
    if (!page.next_page_token().empty()) return "--after=" + Harmless(page.next_page_token());
  }
  if constexpr (requires { page.next(); }) {
    request.set_from(page.next());
    if (page.next() != 0) return absl::StrCat("--from=", page.next());
  }
  return "";
}

// Prints page after page, up to --limit. `print_items(table, page)` returns the number of items that it has printed or
// added to the table. `print_failure` gets the error of a request.
template <typename Request, typename Response, typename PrintPage>
ExitCode PrintActorPages(CommandCall call,
                         absl::StatusOr<Response> (VirtualActorApi::*read)(const Request&, absl::Duration),
                         Request request, Table table, std::string_view if_empty, PrintPage print_items,
                         decltype(&ActorRequestFailed) print_failure = ActorRequestFailed) {
  const std::string& name = call.invocation.arguments[0].text;
  const uint64_t limit = ListingLimit(call);
  uint64_t shown = 0;
  for (std::string previous;;) {
    const uint64_t wanted = limit == 0 ? kMaxActorItemsInPage : std::min(limit - shown, kMaxActorItemsInPage);
    request.set_page_size(static_cast<uint32_t>(wanted));
    const absl::StatusOr<Response> page = (call.virtual_actors->*read)(request, call.invocation.settings.timeout);
    if (!page.ok()) return print_failure(call, page.status(), name);
    shown += static_cast<uint64_t>(print_items(table, *page));
    table.Print(call.print);
    if (call.print.interrupted()) return call.print.Interrupted();
    const std::string next = TurnPage(*page, request);
    if (next.empty()) return shown == 0 ? NothingStored(call, name, if_empty) : ExitCode::kDone;
    if (limit != 0 && shown >= limit) {
      call.print.Note(absl::StrCat(Grouped(shown), " shown, more: ", next));
      return ExitCode::kDone;
    }
    if (next == previous) return call.print.Error("the server keeps returning the same page", ExitCode::kRefused);
    previous = next;
  }
}

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_PAGES_H_
