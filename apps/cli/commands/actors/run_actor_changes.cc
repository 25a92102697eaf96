#include "apps/cli/commands/actors/run_actor_changes.h"

#include <cstdint>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/output/wait_progress.h"
#include "clients/cpp/virtual_actor_api.h"
#include "support/text.h"

namespace troupe {
namespace {

ExitCode ReplayActorDeadLetters(CommandCall call, const std::string& name) {
  const std::vector<Word>& words = call.invocation.arguments;
  uint64_t number = 0;
  if (words.size() > 1 && (!absl::SimpleAtoi(words[1].text, &number) || number == 0)) {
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

struct TypeReplay {
  uint64_t moved = 0;
  uint64_t skipped = 0;
  absl::Status status;
};

TypeReplay ReplayPages(CommandCall call, actor::v1::ReplayDeadLettersRequest request, const char* verb) {
  WaitProgress progress(call.print);
  TypeReplay replay;
  while (!call.print.interrupted()) {
    const auto page = call.virtual_actors->ReplayDeadLetters(request, call.invocation.settings.timeout);
    replay.status = page.status();
    if (!page.ok()) return replay;
    replay.moved += page->count();
    replay.skipped += page->skipped();
    if (page->next_page_token().empty()) return replay;
    request.set_page_token(page->next_page_token());
    progress.Show(absl::StrCat(verb, " ", Counted(replay.moved, "dead letter", "dead letters"), " so far"));
  }
  replay.status = absl::CancelledError("interrupted");
  return replay;
}

ExitCode ReplayTypeDeadLetters(CommandCall call, const std::string& type) {
  actor::v1::ReplayDeadLettersRequest request;
  request.set_type(type);
  request.set_all(true);
  request.set_discard(call.invocation.Has("--discard"));
  const char* const verb = request.discard() ? "discarded" : "replayed";
  call.print.console().interrupt_note = "some dead letters may have been moved; the same command moves the rest";
  const TypeReplay replay = ReplayPages(call, request, verb);
  call.print.console().interrupt_note = nullptr;
  const std::string moved = Counted(replay.moved, "dead letter", "dead letters");
  if (!replay.status.ok()) {
    const ExitCode code = ActorRequestFailed(call, replay.status, type);
    if (replay.moved > 0 || OutcomeUnknown(replay.status)) {
      call.print.Note(absl::StrCat("  stopped after at least ", moved, "; the same command moves the rest"));
    }
    return code;
  }
  if (call.print.format() == Format::kJson) {
    call.print.Line(
        JsonObject().Text("type", type).Number(verb, replay.moved).Number("skipped", replay.skipped).ToString());
  } else if (replay.skipped == 0) {
    call.print.Ok(absl::StrCat(moved, " ", verb));
  }
  if (replay.skipped == 0) return ExitCode::kDone;
  return call.print.Error(
      absl::StrCat(moved, " ", verb, ", and ", Grouped(replay.skipped),
                   " left because their actors' inboxes are full\n"
                   "  repeat the command when troupe actor list shows that the backlog has drained"),
      ExitCode::kRefused);
}

// `key` and `verb` are the fields of the JSON.
ExitCode PrintActorRemoval(CommandCall call, const char* key, const std::string& name, const char* verb, bool removed,
                           const char* if_absent) {
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Text(key, name).Bool(verb, removed).ToString());
  } else if (removed) {
    call.print.Ok(absl::StrCat(Harmless(name), " is ", verb));
  } else {
    call.print.Note(absl::StrCat("no: ", Harmless(name), if_absent));
  }
  return removed ? ExitCode::kDone : ExitCode::kNo;
}

}  // namespace

ExitCode RunActorReplay(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  return ActorApi::IsVirtual(name) ? ReplayActorDeadLetters(call, name) : ReplayTypeDeadLetters(call, name);
}

std::string ActorReplayConsequence(CommandCall call) {
  if (!call.invocation.Has("--discard")) return "";
  const std::vector<Word>& words = call.invocation.arguments;
  const std::string name = Escaped(words[0].text);
  if (words.size() > 1) return absl::StrCat("This permanently deletes dead letter ", words[1].text, " of ", name, ".");
  return absl::StrCat("This permanently deletes all dead letters of ",
                      ActorApi::IsVirtual(words[0].text) ? "" : "every actor of the type ", name, ".");
}

std::string ActorSkipConsequence(CommandCall call) {
  const std::vector<Word>& words = call.invocation.arguments;
  return absl::StrCat("This takes ", words.size() > 1 ? "message " + words[1].text : "the first message",
                      " out of the inbox of ", Escaped(words[0].text), ", so later messages overtake it.\n",
                      "A tell becomes a dead letter. A request is dropped, and its sender gets ABORTED.");
}

std::string ActorDeleteConsequence(CommandCall call) {
  return absl::StrCat("This permanently deletes the actor ", Escaped(call.invocation.arguments[0].text),
                      " with its state, journal, reminders, queued messages and dead letters.");
}

std::string ActorForgetConsequence(CommandCall call) {
  return absl::StrCat("This removes the actor type ", Escaped(TypePartOf(call.invocation.arguments[0].text)),
                      ". The cluster rejects messages for it until a worker or a node hosts it again.");
}

// The request names the message, so that a retry cannot skip the next one.
ExitCode RunActorSkip(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  const std::vector<Word>& words = call.invocation.arguments;
  uint64_t number = 0;
  if (words.size() <= 1) {
    actor::v1::DescribeActorRequest describe;
    describe.set_actor(name);
    const auto described = call.virtual_actors->DescribeActor(describe, call.invocation.settings.timeout);
    if (!described.ok()) return ActorRequestFailed(call, described.status(), name);
    if (described->inbox().size() == 0) {
      return call.print.Error(absl::StrCat("the inbox of ", Harmless(name), " is empty"), ExitCode::kNo);
    }
    number = described->inbox().first_number();
    if (number == 0) return call.print.Error("the inbox has just been emptied", ExitCode::kRefused);
  } else if (!absl::SimpleAtoi(words[1].text, &number) || number == 0) {
    return UsageError(call, "messages are numbered from 1; omit NUMBER for the first in the inbox");
  }
  actor::v1::ReplayDeadLettersRequest request;
  request.set_actor(name);
  request.set_skip(number);
  const auto skipped = call.virtual_actors->ReplayDeadLetters(request, call.invocation.settings.timeout);
  if (!skipped.ok()) {
    const ExitCode code = ActorRequestFailed(call, skipped.status(), name);
    if (OutcomeUnknown(skipped.status())) {
      call.print.Note(absl::StrCat("  it may have been skipped; the command is safe to repeat with NUMBER ", number));
    }
    return code;
  }
  const bool is_dead_letter = skipped->count() > 0;
  if (call.print.format() == Format::kJson) {
    call.print.Line(
        JsonObject().Text("actor", name).Number("skipped", number).Bool("dead_letter", is_dead_letter).ToString());
  } else {
    call.print.Ok(absl::StrCat(
        "message ", number, is_dead_letter ? " is now a dead letter" : " was a request, and its sender gets ABORTED"));
  }
  return ExitCode::kDone;
}

ExitCode RunActorDelete(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  actor::v1::DeleteActorRequest request;
  request.set_actor(name);
  const auto response = call.virtual_actors->DeleteActor(request, call.invocation.settings.timeout);
  if (response.ok())
    return PrintActorRemoval(call, "actor", name, "deleted", response->deleted(), " has nothing stored");
  const ExitCode code = ActorRequestFailed(call, response.status(), name);
  if (OutcomeUnknown(response.status())) call.print.Note("  troupe actor describe shows whether it was deleted");
  return code;
}

ExitCode RunActorForget(CommandCall call) {
  const std::string type = TypePartOf(call.invocation.arguments[0].text);
  actor::v1::ForgetTypeRequest request;
  request.set_type(type);
  const auto response = call.virtual_actors->ForgetType(request, call.invocation.settings.timeout);
  if (!response.ok()) return call.print.Failed(response.status(), Effect::kReads);
  return PrintActorRemoval(call, "type", type, "forgotten", response->forgotten(),
                           " is not a durable type of this cluster");
}

}  // namespace troupe
