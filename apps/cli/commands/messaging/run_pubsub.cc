// The commands publish, subscribe and subscriptions.
#include <cstdint>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/signal_trap.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "support/text.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe {
namespace {

constexpr uint64_t kMaxPublishAttempts = 100;

// Empty if the flag was not given.
std::string NameInFlag(const Invocation& invocation, std::string_view flag) {
  return invocation.Has(flag) ? invocation.ValuesOf(flag).back() : "";
}

// An unset shell variable must not change who gets a message.
bool HasEmptyName(const Invocation& invocation, std::string_view flag) {
  return invocation.Has(flag) && NameInFlag(invocation, flag).empty();
}

// To NATS, a last word > matches one or more words. Here it is an ordinary word.
void HintAtWildcard(Printer& print, std::string_view pattern) {
  if (pattern != ">" && !pattern.ends_with(".>")) return;
  pattern.remove_suffix(1);
  print.Note("note: > is an ordinary word here; to match one or more words, subscribe to " +
             Quoted(std::string(pattern) + "*.#"));
}

ExitCode PublishFailed(Printer& print, const absl::Status& status) {
  const bool unacknowledged = absl::IsNotFound(status) || absl::IsAborted(status);
  const ExitCode code = unacknowledged ? print.Error(FailureText(status, Effect::kReads), ExitCode::kNo)
                                       : print.Failed(status, Effect::kReads);
  if (OutcomeUnknown(status)) print.Note("  if you retry, subscribers may get the message twice");
  return code;
}

ExitCode PublishWithoutAck(CommandCall call, const PubSubMessage& message) {
  const absl::Status status = call.messaging->Publish(message, call.invocation.settings.timeout);
  if (!status.ok()) return PublishFailed(call.print, status);
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", true).ToString());
  } else {
    call.print.Ok("published");
  }
  return ExitCode::kDone;
}

ExitCode PublishWithAck(CommandCall call, const PubSubMessage& message) {
  PublishAckedOptions options{.retry_unanswered = false};
  options.max_attempts = static_cast<uint32_t>(call.invocation.NumberOf("--attempts", options.max_attempts));
  const auto acked = call.messaging->PublishAcked(message, options, call.invocation.settings.timeout);
  if (!acked.ok()) return PublishFailed(call.print, acked.status());
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true).Number("acknowledged", acked->subscriptions).Number("attempts", acked->attempts);
    call.print.Line(json.ToString());
  } else {
    call.print.Ok(absl::StrCat("acknowledged by ", Counted(acked->subscriptions, "subscriber", "subscribers"),
                               " after ", Counted(acked->attempts, "attempt", "attempts")));
  }
  return ExitCode::kDone;
}

std::string TopicMessageLine(Format format, const PubSubMessage& message) {
  if (format == Format::kTable) return absl::StrCat(Escaped(message.topic), "  ", Quoted(message.data));
  if (format != Format::kJson) return absl::StrCat(Escaped(message.topic), "\t", Escaped(message.data));
  JsonObject json;
  json.Text("topic", message.topic).Bytes("data", message.data);
  if (!message.to.empty()) json.Text("to", message.to);
  if (!message.id.empty()) json.Text("id", message.id);
  return json.ToString();
}

absl::Status PrintTopicMessages(CommandCall call, const std::string& pattern, SubscribeOptions options) {
  Printer& print = call.print;
  const uint64_t count = call.invocation.NumberOf("--count", 0);
  uint64_t left = count == 0 ? UINT64_MAX : count;
  bool established = false;
  options.done = [&] { return left == 0 || OutputClosed(print.console()); };
  options.on_open = [&] {
    print.Note(std::exchange(established, true) ? "reconnected" : "established: subscribed to " + Quoted(pattern));
  };
  options.on_gap = [&](uint64_t dropped) {
    print.Note(dropped == 0 ? "gap: messages may have been lost"
                            : absl::StrCat("gap: ", Counted(dropped, "message was", "messages were"), " dropped"));
  };
  options.on_disconnect = [&](const absl::Status& cause) {
    print.Note("reconnecting: " + FailureText(cause, Effect::kReads));
  };
  const auto handler = [&](const PubSubMessage& message) {
    print.Line(TopicMessageLine(print.format(), message));
    --left;
    if (print.console().out.flush()) return absl::OkStatus();
    return absl::UnavailableError("the subscriber cannot write its output");
  };
  return call.messaging->Subscribe(pattern, handler, options, call.invocation.settings.timeout);
}

void PrintSubscription(Printer& print, Table& table,
                       const messaging::v1::ListSubscriptionsResponse::Subscription& row) {
  if (print.format() == Format::kJson) {
    JsonObject json;
    json.Text("node", row.node()).Text("pattern", row.pattern()).Text("group", row.group());
    json.Text("client", row.client()).Number("delivered", row.delivered()).Number("dropped", row.dropped());
    print.Line(json.Number("queued_bytes", row.queued_bytes()).ToString());
  } else if (print.format() == Format::kTable) {
    table.Add({Escaped(row.node()), Escaped(row.pattern()), Escaped(row.group()), Escaped(row.client()),
               Grouped(row.delivered()), Grouped(row.dropped()), SizeText(row.queued_bytes())});
  } else {
    print.Line(absl::StrCat(Escaped(row.node()), "\t", Escaped(row.pattern()), "\t", Escaped(row.group()), "\t",
                            Escaped(row.client()), "\t", row.delivered(), "\t", row.dropped(), "\t",
                            row.queued_bytes()));
  }
}

}  // namespace

static ExitCode RunPublish(CommandCall call) {
  const Invocation& invocation = call.invocation;
  if (HasEmptyName(invocation, "--to")) return UsageError(call, "--to is empty");
  if (invocation.Has("--attempts") && !invocation.Has("--ack")) return UsageError(call, "--attempts needs --ack");
  if (const uint64_t attempts = invocation.NumberOf("--attempts", 1); attempts < 1 || attempts > kMaxPublishAttempts) {
    return UsageError(call, absl::StrCat("--attempts must be from 1 to ", kMaxPublishAttempts));
  }
  auto [data, code] = ValueOf(call, invocation.arguments[1]);
  if (code != ExitCode::kDone) return code;
  const PubSubMessage message{
      .topic = invocation.arguments[0].text, .data = std::move(data), .to = NameInFlag(invocation, "--to")};
  return invocation.Has("--ack") ? PublishWithAck(call, message) : PublishWithoutAck(call, message);
}

Command DefinePublish() {
  return {.name = "publish",
          .run = RunPublish,
          .arguments = {{.name = "TOPIC"}, {.name = "MESSAGE", .kind = Argument::Kind::kValue}},
          .flags = {{"--to", "CLIENT", "deliver only to the subscriptions with this --client name"},
                    {"--ack", "", "wait until the subscribers have acknowledged the message"},
                    {"--attempts", "N", "with --ack, try N times, up to 100 (default 5)", Argument::Kind::kNumber}},
          .summary = "send a message to the current subscribers of a topic",
          .details =
              "TOPIC is words joined by dots. MESSAGE has at most 1 MiB, and may be @FILE, or - for standard\n"
              "input. The message is not stored; for that, see help topic.\n\n"
              "Without --ack, delivery is at most once, and OK does not mean that anybody was subscribed.\n\n"
              "With --ack, the node retries with backoff, so a subscriber may get duplicates. The attempts end\n"
              "after --timeout, and after 30s at most. The exit code is 1 if they are used up.\n\n"
              "The command moves to the next endpoint only if nothing was delivered. Otherwise, its error warns\n"
              "that a retry may deliver the message twice.",
          .examples =
              "publish orders.eu.created '{\"id\":17}'\npublish jobs.resize @job.json --ack\n"
              "publish chat.private hello --to=alice"};
}

static ExitCode RunSubscribe(CommandCall call) {
  const Invocation& invocation = call.invocation;
  if (HasEmptyName(invocation, "--group")) return UsageError(call, "--group is empty");
  if (HasEmptyName(invocation, "--client")) return UsageError(call, "--client is empty");
  const std::string& pattern = invocation.arguments[0].text;
  HintAtWildcard(call.print, pattern);

  const SignalTrap trap(call.print.console(), invocation.settings.timeout);
  std::stop_source drain, cancel;
  const std::stop_callback on_signal(
      trap.stop(), [&] { (trap.exit_code() == static_cast<ExitCode>(128 + SIGTERM) ? drain : cancel).request_stop(); });
  const absl::Status status = PrintTopicMessages(call, pattern,
                                                 {.group = NameInFlag(invocation, "--group"),
                                                  .client = NameInFlag(invocation, "--client"),
                                                  .drain = drain.get_token(),
                                                  .cancel = cancel.get_token()});
  if (trap.stop().stop_requested()) return trap.exit_code();
  return status.ok() ? ExitCode::kDone : call.print.Failed(status, Effect::kReads);
}

Command DefineSubscribe() {
  return {.name = "subscribe",
          .run = RunSubscribe,
          .arguments = {{.name = "PATTERN"}},
          .flags = {{"--group", "NAME", "join a queue group, of which one member gets each message"},
                    {"--client", "NAME", "also receive the messages that are published with --to=NAME"},
                    {"--count", "N", "exit after N messages", Argument::Kind::kNumber}},
          .summary = "print the messages whose topics match PATTERN",
          .details =
              "In PATTERN, * matches one word, and # any number of words. Put the pattern in quotes.\n\n"
              "If the node fails, or is silent for 10s, the command subscribes again through the next node in\n"
              "--endpoint. Lost messages are reported on stderr, in a line that starts with gap.\n\n"
              "A message that was published with --ack is acknowledged once it is printed. Other messages that\n"
              "were received but not yet printed are lost after --count or a closed pipe, even in a group. On\n"
              "SIGTERM, they are printed first.",
          .examples = "subscribe 'orders.#' -o json\nsubscribe 'jobs.*' --group=workers --count=1"};
}

static ExitCode RunSubscriptions(CommandCall call) {
  Table table({{"NODE"}, {"PATTERN"}, {"GROUP"}, {"CLIENT"}, {"DELIVERED", true}, {"DROPPED", true}, {"QUEUED", true}});
  std::set<std::string> unreachable;
  bool any = false;
  std::string token;
  do {
    const auto page = call.messaging->ListSubscriptions(call.invocation.settings.timeout, token);
    if (!page.ok()) return call.print.Failed(page.status(), Effect::kReads);
    for (const auto& row : page->subscriptions()) PrintSubscription(call.print, table, row);
    table.Print(call.print);
    if (call.print.interrupted()) return call.print.Interrupted();
    any |= !page->subscriptions().empty();
    unreachable.insert(page->unreachable_nodes().begin(), page->unreachable_nodes().end());
    token = page->next_page_token();
  } while (!token.empty());
  if (!unreachable.empty()) {
    call.print.Note(absl::StrCat("note: ", Harmless(absl::StrJoin(unreachable, ", ")),
                                 " cannot be asked now; subscriptions may be missing here"));
  } else if (!any && call.print.format() == Format::kTable) {
    call.print.Note("no subscriptions");
  }
  return ExitCode::kDone;
}

Command DefineSubscriptions() {
  return {.name = "subscriptions",
          .run = RunSubscriptions,
          .flags = {kWatchFlag},
          .summary = "list the subscriptions on all live nodes",
          .details = "Prints each one with its delivered and dropped messages and queued bytes.",
          .examples = "subscriptions\nsubscriptions --watch"};
}

}  // namespace troupe
