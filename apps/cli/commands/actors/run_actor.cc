// actor: lists and describes virtual actors. run_actor_changes.cc has the subcommands that change them.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/actors/actor_output.h"
#include "apps/cli/commands/actors/actor_pages.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/actors/run_actor_changes.h"
#include "apps/cli/commands/command_call.h"
#include "clients/cpp/virtual_actor_api.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kLongestStatusPoll = absl::Seconds(20);

// Completion leaves a colon behind a type.
bool NamesType(const std::string& word) {
  return !TypePartOf(word).empty() && word.size() <= TypePartOf(word).size() + 1;
}

// Each prints the items of a page, and returns their number.
int PrintItems(Printer& print, Table& table, const actor::v1::ListVirtualActorsRequest& request,
               const actor::v1::ListVirtualActorsResponse& page) {
  for (int i = 0; i < page.actors_size(); ++i) {
    request.sorted() ? PrintActorItem(print, table, page.summaries(i)) : PrintActorItem(print, table, page.actors(i));
  }
  return page.actors_size();
}
int PrintItems(Printer& print, Table& table, const actor::v1::ReadEventsRequest&,
               const actor::v1::ReadEventsResponse& page) {
  for (const actor::v1::ReadEventsResponse::Entry& event : page.events()) PrintActorItem(print, table, event);
  return page.events_size();
}
int PrintItems(Printer& print, Table& table, const actor::v1::ListDeadLettersRequest& request,
               const actor::v1::ListDeadLettersResponse& page) {
  for (const actor::v1::DeadLetterInfo& letter : page.dead_letters()) {
    request.type().empty() ? PrintActorItem(print, table, letter)
                           : PrintActorItem(print, table, DeadLetterOfType{letter});
  }
  return page.dead_letters_size();
}

template <typename Request, typename Response>
ExitCode PrintActorListing(CommandCall call,
                           absl::StatusOr<Response> (VirtualActorApi::*read)(const Request&, absl::Duration),
                           const Request& request, const Table& table, std::string_view if_empty) {
  return PrintActorPages(call, read, request, table, if_empty, [&](Table& rows, const Response& page) {
    return PrintItems(call.print, rows, request, page);
  });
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

ExitCode ListActorsOfType(CommandCall call) {
  const std::string& word = call.invocation.arguments[0].text;
  actor::v1::ListVirtualActorsRequest request;
  request.set_type(TypePartOf(word));
  request.set_page_token(AfterFlag(call));
  if (call.invocation.Has("--attention")) {
    request.set_sorted(true);
    request.set_needing_attention(true);
    return PrintActorListing(call, &VirtualActorApi::ListVirtualActors, request, ActorSummaryTable(),
                             "no actor of this type needs attention");
  }
  return PrintActorListing(call, &VirtualActorApi::ListVirtualActors, request, ActorNameTable(),
                           "no actor of this type has stored anything");
}

ExitCode DescribeVirtualActor(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  actor::v1::DescribeActorRequest request;
  request.set_actor(name);
  const auto described = call.virtual_actors->DescribeActor(request, call.invocation.settings.timeout);
  if (!described.ok()) return ActorRequestFailed(call, described.status(), name);
  PrintActorDescription(call.print, *described);
  return ExitCode::kDone;
}

std::optional<absl::Duration> StatusWaitOf(const Invocation& invocation) {
  return invocation.Has("--wait") ? ParseDurationWithDays(invocation.ValuesOf("--wait").back()) : absl::ZeroDuration();
}

ExitCode ShowActorStatus(CommandCall call) {
  actor::v1::GetActorStatusRequest request;
  request.set_actor(call.invocation.arguments[0].text);
  const absl::Time end = absl::Now() + *StatusWaitOf(call.invocation);
  while (true) {
    const absl::Duration wait = std::clamp(end - absl::Now(), absl::ZeroDuration(), kLongestStatusPoll);
    request.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(wait)));
    const auto status = call.virtual_actors->GetActorStatus(request, wait + call.invocation.settings.timeout);
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!status.ok()) return ActorRequestFailed(call, status.status(), request.actor());
    if (!status->idle() && absl::Now() < end) continue;
    PrintActorStatus(call.print, *status);
    if (status->idle() || !call.invocation.Has("--wait")) return ExitCode::kDone;
    return call.print.Error("--wait: the actor still has work", ExitCode::kUnhealthy);
  }
}

template <typename Request>
Request NumberedPageRequest(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  Request request;
  request.set_actor(name);
  request.set_from(call.invocation.NumberOf("--from", 0));
  return request;
}

ExitCode ListDeadLettersOfType(CommandCall call, const std::string& word) {
  actor::v1::ListDeadLettersRequest request;
  request.set_type(TypePartOf(word));
  request.set_page_token(AfterFlag(call));
  return PrintActorListing(call, &VirtualActorApi::ListDeadLetters, request, DeadLetterOfTypeTable(),
                           "no dead letters");
}

ExitCode ListActorDeadLetters(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  if (NamesType(name)) return ListDeadLettersOfType(call, name);
  return PrintActorListing(call, &VirtualActorApi::ListDeadLetters,
                           NumberedPageRequest<actor::v1::ListDeadLettersRequest>(call), DeadLetterTable(),
                           "no dead letters");
}

ExitCode ListActorEvents(CommandCall call) {
  return PrintActorListing(call, &VirtualActorApi::ReadEvents, NumberedPageRequest<actor::v1::ReadEventsRequest>(call),
                           ActorEventTable(), "no events");
}

// Checks what depends on whether the first argument names a type or an actor.
absl::Status CheckTypeOrActor(Invocation& invocation) {
  if (invocation.arguments.empty()) return absl::OkStatus();
  const auto wrong = [](const char* text) { return absl::InvalidArgumentError(text); };
  const std::string& name = invocation.arguments[0].text;
  const std::string_view wanted = invocation.subcommand->arguments[0].name;
  if (wanted == "TYPE:ID" && !ActorApi::IsVirtual(name)) return wrong("needs TYPE:ID, such as counter:a");
  if (wanted == "TYPE" && !NamesType(name)) return wrong("takes a TYPE without an ID, such as counter");
  if (name.empty()) return wrong("needs TYPE or TYPE:ID, such as counter or counter:a");
  if (invocation.arguments.size() > 1 && !ActorApi::IsVirtual(name)) {
    return wrong("a NUMBER needs TYPE:ID, since each actor has its own numbers");
  }
  if (wanted != "TYPE:ID" && invocation.Has("--from") && NamesType(name)) return wrong("--from is only for TYPE:ID");
  if (invocation.Has("--after") && !NamesType(name)) return wrong("--after is only for a TYPE");
  if (!StatusWaitOf(invocation).has_value()) return wrong("--wait needs a time, such as 30s or 5m");
  return absl::OkStatus();
}

}  // namespace

Command DefineActor() {
  const Argument type = {"TYPE", Argument::Kind::kVirtualActor};
  const Argument one = {"TYPE:ID", Argument::Kind::kVirtualActor};
  const Argument either = {"TYPE[:ID]", Argument::Kind::kVirtualActor};
  const Argument number = {.name = "NUMBER", .kind = Argument::Kind::kNumber, .optional = true};
  const std::vector<std::string_view> listing = {"--limit", "--after", "--attention", "--watch"};
  const std::vector<std::string_view> paging = {"--limit", "--after", "--from", "--watch"};
  const std::vector<Subcommand> subcommands = {
      {"list", ListActorTypes, "print each type with its workers, backlog and dead letters", {}, {"--watch"}},
      {"list", ListActorsOfType, "print the type's durable actors that have stored data", {type}, listing},
      {"describe",
       DescribeVirtualActor,
       "print an actor's owner, host, state, queues and reminders",
       {one},
       {"--watch"}},
      {"status",
       ShowActorStatus,
       "print an actor's state and unfinished work, even during a turn",
       {one},
       {"--wait", "--watch"}},
      {"events",
       ListActorEvents,
       "print the journal of an event-sourced actor",
       {one},
       {"--limit", "--from", "--watch"}},
      {"dead-letters", ListActorDeadLetters, "print the failed messages of a type, or of one actor", {either}, paging},
      {.name = "replay",
       .run = RunActorReplay,
       .summary = "move all dead letters, or one, back into their inboxes",
       .arguments = {either, number},
       .flags = {"--discard"},
       .consequence = ActorReplayConsequence},
      {.name = "skip",
       .run = RunActorSkip,
       .summary = "turn the message that blocks an inbox into a dead letter",
       .arguments = {one, number},
       .consequence = ActorSkipConsequence},
      {.name = "delete",
       .run = RunActorDelete,
       .summary = "delete an actor's state, journal, reminders and messages",
       .arguments = {one},
       .consequence = ActorDeleteConsequence},
      {.name = "forget",
       .run = RunActorForget,
       .summary = "remove a type that has no host and no actors from the list",
       .arguments = {type},
       .consequence = ActorForgetConsequence},
  };
  return {.name = "actor",
          .check = CheckTypeOrActor,
          .usage = "SUBCOMMAND [--FLAG...]",
          .flags = {{"--limit", "N", "print at most N items; 0 for all (default: 100 in a table, else all)",
                     Argument::Kind::kNumber},
                    {"--after", "TOKEN", "list, dead-letters: continue an earlier list of the same TYPE"},
                    {"--attention", "", "list TYPE: only actors with queued messages, dead letters or errors"},
                    {"--from", "N", "events, dead-letters: start at this number", Argument::Kind::kNumber},
                    {"--discard", "", "replay: delete the dead letters instead"},
                    {"--wait", "TIME", "status: wait until the actor is idle; exit with 6 after this time"},
                    kWatchFlag},
          .subcommands = subcommands,
          .summary_column = 33,
          .summary = "inspect and delete virtual actors, and replay dead letters",
          .details =
              "A virtual actor is named TYPE:ID, and is activated by its first message. To send one, use ask or\n"
              "tell. For the other actors that run on the nodes, use the command actors.\n\n"
              "A message to a durable actor that keeps failing becomes a dead letter. Look at it with\n"
              "dead-letters, fix the cause, and then replay it, or delete it with replay --discard.\n\n"
              "In the counts of list, + means \"at least\". The exit code is 1 if the type, actor or message does\n"
              "not exist. delete and replay --discard cannot be undone.",
          .examples =
              "actor list\n"
              "actor list order --attention\n"
              "actor describe counter:a\n"
              "actor status order:17 --wait=30s\n"
              "actor events account:ada --from=100 --limit=20\n"
              "actor dead-letters order\n"
              "actor replay order:17\n"
              "actor replay order:17 3 --discard\n"
              "actor skip order:17\n"
              "actor delete counter:a\n"
              "actor forget order"};
}

}  // namespace troupe
