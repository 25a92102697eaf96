// The commands ask and tell.
#include "apps/cli/commands/actors/run_actor_calls.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/command_call.h"
#include "kvstore/keyspace/limits.h"
#include "support/encoding.h"
#include "support/text.h"

namespace troupe {
namespace {

using actor::v1::CallError;

struct CallAdvice {
  ExitCode code;
  std::string remedy;  // empty if only the application knows
};

CallAdvice AdviceFor(CommandCall call, const std::string& name, const absl::Status& status, CallError::Reason reason) {
  const bool is_virtual = ActorApi::IsVirtual(name);
  if (NoNodeAnswered(status)) {
    return {ExitCode::kNoConnection, "start a node, or choose another with --endpoint=HOST:PORT or TROUPE_ENDPOINT"};
  }
  switch (reason) {
    case CallError::UNKNOWN_ACTOR:
      return {ExitCode::kNo, UnknownActorRemedy(call, name)};
    case CallError::APPLICATION:
      return {ExitCode::kNo, ""};
    case CallError::UNKNOWN_MESSAGE:
    case CallError::MALFORMED:
      if (is_virtual) {
        return {ExitCode::kRefused, "troupe actor list -o json lists each type's messages and their fields"};
      }
      return {ExitCode::kRefused,
              absl::StrCat("troupe actors ", AsWord(name), " -o json lists the actor's messages and their fields")};
    case CallError::TOO_LARGE:
      return {ExitCode::kRefused, "split the data over several messages, or store it under a key and send the key"};
    case CallError::MAILBOX_FULL:
    case CallError::OVERLOADED:
      if (is_virtual) {
        return {ExitCode::kRefused,
                "if troupe actor describe shows full queues, send fewer messages; troupe status names full disks"};
      }
      return {ExitCode::kRefused, "send fewer messages at a time; troupe actors shows the mailboxes"};
    case CallError::HOST_UNAVAILABLE:
    case CallError::CONNECTION_LOST:
      if (is_virtual) return {ExitCode::kUnavailable, UnavailableActorRemedy(call, name)};
      return {ExitCode::kUnavailable, "troupe members shows which nodes are alive"};
    case CallError::TIMEOUT:
      if (is_virtual) return {ExitCode::kUnavailable, UnavailableActorRemedy(call, name) + "; or raise --timeout"};
      return {ExitCode::kUnavailable, "check the nodes with troupe members, or raise --timeout"};
    case CallError::CALL_CYCLE:
      return {ExitCode::kRefused, "change the application so that one actor in the cycle uses Send instead of an ask"};
    case CallError::SUSPENDED:
      return {ExitCode::kRefused,
              "run a build that can decode the state; troupe actor describe shows its type and version"};
    case CallError::DUPLICATE:
      return {ExitCode::kRefused, "repeat the first message exactly, or choose a new --idempotency-key"};
    case CallError::UPGRADE_NEEDED:
      return {ExitCode::kRefused, "troupe upgrade shows which nodes need the new release"};
    default:
      if (absl::IsCancelled(status)) return {ExitCode::kInterrupted, ""};
      if (absl::IsUnimplemented(status)) return {ExitCode::kRefused, "upgrade it, or choose another with --endpoint"};
      return {ExitCode::kRefused, ""};
  }
}

const char* RetryWarning(const Invocation& invocation) {
  if (invocation.Has("--idempotency-key")) return "it is safe to repeat the command with the same --idempotency-key";
  if (!ActorApi::IsVirtual(invocation.arguments[0].text)) return "if you retry, the actor may handle it twice";
  return "if you retry, the actor may handle it twice; with --idempotency-key from the start, a durable one does not";
}

ExitCode AskOrTellFailed(CommandCall call, const absl::Status& status) {
  return PrintCallFailure(call, call.invocation.arguments[0].text, status, RetryWarning(call.invocation));
}

// Calls `send` with the command's actor, message, payload and options.
template <typename Send>
ExitCode CallActor(CommandCall call, Send send) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  ActorCallOptions options{.timeout = call.invocation.settings.timeout};
  if (call.invocation.Has("--node")) options.node = call.invocation.flags.find("--node")->second.text;
  if (!options.node.empty() && ActorApi::IsVirtual(arguments[0].text)) {
    return UsageError(call, "--node is only for named actors; a virtual actor lives with its shard");
  }
  if (call.invocation.Has("--idempotency-key")) {
    options.idempotency_key = call.invocation.flags.find("--idempotency-key")->second.text;
    // An unset shell variable must not turn the protection off.
    if (options.idempotency_key.empty()) return UsageError(call, "--idempotency-key is empty");
  }
  absl::StatusOr<std::string> json = std::string("{}");
  if (arguments.size() > 2) json = BytesOf(arguments[2], call.print.console());
  if (!json.ok()) return call.print.Error(std::string(json.status().message()), ExitCode::kUsage);
  // BytesOf may have cut an oversize payload inside a character. The client rejects it for its size.
  if (json->size() <= kMaxValueBytes) {
    json = DecodeTextFile(*std::move(json));
    if (!json.ok()) {
      return AskOrTellFailed(call,
                             ActorApi::WithCallError(json.status(), CallError::MALFORMED, CallError::NOT_DELIVERED));
    }
  }
  const absl::Status status = send(arguments[0].text, arguments[1].text, *std::move(json), options);
  return status.ok() ? ExitCode::kDone : AskOrTellFailed(call, status);
}

constexpr Flag kCallNodeFlag = {"--node", "NAME", "call a named actor's instance on this node", Argument::Kind::kNode};
constexpr Flag kIdempotencyKeyFlag = {"--idempotency-key", "KEY",
                                      "for a durable actor: repeating the command with KEY has no effect"};

std::vector<Argument> ActorCallArguments() {
  return {{.name = "ACTOR", .kind = Argument::Kind::kActor},
          {.name = "MESSAGE", .kind = Argument::Kind::kMessage},
          {.name = "JSON", .kind = Argument::Kind::kValue, .optional = true}};
}

}  // namespace

ExitCode PrintCallFailure(CommandCall call, const std::string& name, const absl::Status& status,
                          std::string_view on_retry) {
  const CallError error = ActorApi::CallErrorOf(status);
  const std::string_view cause(status.message().data(), status.message().size());
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", false).Text("code", absl::StatusCodeToString(status.code()));
    json.Text("reason", CallError::Reason_Name(error.reason()));
    json.Text("delivery", CallError::Delivery_Name(error.delivery()));
    call.print.Line(json.Text("error", cause).ToString());
  }
  if (absl::IsUnauthenticated(status) || absl::IsPermissionDenied(status)) {
    // An actor may reply with these codes too.
    if (error.reason() != CallError::APPLICATION) return call.print.Failed(status, Effect::kReads);
  }
  const CallAdvice advice = AdviceFor(call, name, status, error.reason());
  std::string text = Harmless(cause);
  if (!advice.remedy.empty()) absl::StrAppend(&text, "\n  ", advice.remedy);
  if (error.delivery() == CallError::MAYBE_DELIVERED) absl::StrAppend(&text, "\n  ", Absl(on_retry));
  // Scripts retry what was rejected for overload, which is safe only if no handler has started.
  const bool may_have_run = error.reason() == CallError::OVERLOADED && error.delivery() == CallError::MAYBE_DELIVERED;
  return call.print.Error(text, may_have_run ? ExitCode::kUnavailable : advice.code);
}

static ExitCode RunAsk(CommandCall call) {
  return CallActor(call, [&](const auto& name, const auto& message, std::string json, const auto& options) {
    const auto reply = call.actors.AskJson(name, message, std::move(json), options).Wait();
    if (reply.ok()) call.print.Line(reply->json().empty() ? "{}" : HarmlessJson(reply->json()));
    return reply.status();
  });
}

Command DefineAsk() {
  return {.name = "ask",
          .run = RunAsk,
          .arguments = ActorCallArguments(),
          .flags = {kCallNodeFlag, kIdempotencyKeyFlag},
          .summary = "send a message to an actor and print its reply as JSON",
          .details =
              "ACTOR is a name that the command actors lists, or TYPE:ID with a type that actor list shows.\n"
              "Both commands also list the messages that an actor accepts.\n\n"
              "JSON holds the message's fields, or the argument of a method in an SDK's worker. It may be\n"
              "@FILE, or - for standard input. Without JSON, {} is sent, so a method's own default does not\n"
              "apply.\n\n"
              "A message takes effect at most once, and an error says whether it may have been delivered. A\n"
              "call to a durable actor is retried until --timeout, for at most a minute. A durable actor\n"
              "remembers an idempotency key for 24 hours, and answers a repeated command with the first result.\n\n"
              "The exit code is 1 if the actor does not exist, or replies with an error.",
          .examples =
              "ask calculator Add '{\"n\":5}'\nask calculator GetValue --node=n2\n"
              "ask counter:a Add '{\"n\":1}' --idempotency-key=order-17"};
}

static ExitCode RunTell(CommandCall call) {
  return CallActor(call, [&](const auto& name, const auto& message, std::string json, const auto& options) {
    const auto accepted = call.actors.TellJson(name, message, std::move(json), options).Wait();
    if (accepted.ok() && call.print.format() == Format::kJson) {
      JsonObject answer = JsonObject().Bool("ok", true).Text("node", accepted->node());
      if (accepted->dropped()) answer.Bool("dropped", true);
      call.print.Line(answer.ToString());
    } else if (accepted.ok()) {
      call.print.Ok(accepted->dropped() ? "dropped, because the workflow's run is not running"
                                        : absl::StrCat("queued on ", Harmless(accepted->node())));
    }
    return accepted.status();
  });
}

Command DefineTell() {
  return {.name = "tell",
          .run = RunTell,
          .arguments = ActorCallArguments(),
          .flags = {kCallNodeFlag, kIdempotencyKeyFlag},
          .summary = "send a message to an actor without waiting for a reply",
          .details =
              "OK means that the message is in the actor's mailbox, not that it was handled. A durable actor's\n"
              "mailbox is replicated, and a message that fails 5 times becomes a dead letter. The arguments and\n"
              "errors are those of ask.",
          .examples = "tell calculator Add '{\"n\":5}'\ntell calculator Add @message.json"};
}

}  // namespace troupe
