// topic: lists, describes, creates and deletes durable topics.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/placement_output.h"
#include "apps/cli/commands/run.h"
#include "clients/cpp/messaging_api.h"
#include "support/text.h"

namespace troupe {
namespace {

using messaging::v1::TopicInfo;

// The stored messages with this sequence number or a higher one.
uint64_t MessagesFrom(const TopicInfo& topic, uint64_t sequence) {
  const uint64_t end = topic.last() + 1;
  return end - std::min(end, std::max(sequence, topic.first()));
}

std::string TopicJson(const TopicInfo& topic) {
  std::vector<std::string> consumers;
  for (const TopicInfo::Consumer& consumer : topic.consumers()) {
    JsonObject json;
    json.Text("name", consumer.name()).Number("next", consumer.next());
    consumers.push_back(json.Number("lag", MessagesFrom(topic, consumer.next())).ToString());
  }
  JsonObject json;
  json.Text("topic", topic.topic()).Number("messages", MessagesFrom(topic, 0));
  json.Number("max_messages", topic.max_messages()).Number("first", topic.first()).Number("last", topic.last());
  return json.Raw("consumers", JsonArray(consumers)).ToString();
}

void PrintTopicRow(Printer& print, Table& table, const TopicInfo& topic) {
  if (print.format() == Format::kJson) return print.Line(TopicJson(topic));
  uint64_t lag = 0;
  for (const auto& consumer : topic.consumers()) lag = std::max(lag, MessagesFrom(topic, consumer.next()));
  if (print.format() == Format::kTable) {
    return table.Add({Escaped(topic.topic()), Grouped(MessagesFrom(topic, 0)), Grouped(topic.max_messages()),
                      absl::StrCat(topic.consumers_size()), Grouped(lag)});
  }
  print.Line(absl::StrCat(Escaped(topic.topic()), "\t", MessagesFrom(topic, 0), "\t", topic.max_messages(), "\t",
                          topic.consumers_size(), "\t", lag));
}

ExitCode ListDurableTopics(CommandCall call) {
  Table table({{"TOPIC"}, {"MESSAGES", true}, {"LIMIT", true}, {"CONSUMERS", true}, {"MAX LAG", true}});
  bool any = false;
  std::string token;
  do {
    const auto page = call.messaging->ListTopics(token, call.invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Effect::kReads);
    for (const TopicInfo& topic : page->topics()) PrintTopicRow(call.print, table, topic);
    table.Print(call.print);
    any = any || !page->topics().empty();
    token = page->next_page_token();
    if (call.print.interrupted()) return call.print.Interrupted();
  } while (!token.empty());
  if (!any && call.print.format() == Format::kTable) call.print.Note("no durable topics");
  return ExitCode::kDone;
}

ExitCode DescribeDurableTopic(CommandCall call, const std::string& name) {
  Printer& print = call.print;
  const auto topic = call.messaging->DescribeTopic(name, call.invocation.settings.timeout);
  if (absl::IsNotFound(topic.status())) return print.Error(FailureText(topic.status(), Effect::kReads), ExitCode::kNo);
  if (!topic.ok()) return print.Failed(topic.status(), Effect::kReads);
  if (print.format() == Format::kJson) {
    print.Line(TopicJson(*topic));
    return ExitCode::kDone;
  }
  const uint64_t messages = MessagesFrom(*topic, 0);
  PrintLabeled(print, "Topic", Escaped(topic->topic()));
  PrintLabeled(print, "Messages", absl::StrCat(messages));
  PrintLabeled(print, "Limit", absl::StrCat(topic->max_messages()));
  PrintLabeled(print, "Range", messages == 0 ? "none" : absl::StrCat(topic->first(), " to ", topic->last()));
  Table table({{"CONSUMER"}, {"NEXT", true}, {"LAG", true}});
  for (const TopicInfo::Consumer& consumer : topic->consumers()) {
    AddLabeledRow(
        print, table, "Consumer",
        {Escaped(consumer.name()), absl::StrCat(consumer.next()), absl::StrCat(MessagesFrom(*topic, consumer.next()))});
  }
  table.Print(print);
  return ExitCode::kDone;
}

// `verb` is "created" or "deleted", and `otherwise` says why nothing has changed.
ExitCode PrintTopicChange(Printer& print, const std::string& name, const absl::StatusOr<bool>& changed,
                          const char* verb, const char* otherwise) {
  if (!changed.ok()) {
    // Effect::kWrites would advise reading a key.
    const ExitCode code = print.Failed(changed.status(), Effect::kReads);
    if (OutcomeUnknown(changed.status())) {
      print.Note("  the change may still take effect; check with `troupe topic describe`");
    }
    return code;
  }
  if (print.format() == Format::kJson) {
    print.Line(JsonObject().Text("topic", name).Bool(verb, *changed).ToString());
  } else if (*changed) {
    print.Ok(absl::StrCat(verb, " topic ", Escaped(name)));
  } else {
    print.No(absl::StrCat("topic ", Escaped(name), " ", otherwise));
  }
  return *changed ? ExitCode::kDone : ExitCode::kNo;
}

}  // namespace

ExitCode RunTopic(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const std::string& action = invocation.arguments[0].text;
  if (action != "list" && action != "describe" && action != "create" && action != "delete") {
    return UsageError(call, "needs one of list, describe, create, delete");
  }
  if (invocation.Has("--max-messages") && action != "create") return UsageError(call, "--max-messages is for create");
  if (invocation.NumberOf("--max-messages", 1) == 0) return UsageError(call, "--max-messages must be at least 1");
  const bool has_name = invocation.arguments.size() > 1;
  if (action == "list") return has_name ? UsageError(call, "list takes no TOPIC") : ListDurableTopics(call);
  if (!has_name) return UsageError(call, action + " needs TOPIC");

  const std::string& name = invocation.arguments[1].text;
  const absl::Duration timeout = invocation.settings.timeout;
  if (action == "describe") return DescribeDurableTopic(call, name);
  if (action == "delete") {
    return PrintTopicChange(call.print, name, call.messaging->DeleteTopic(name, timeout), "deleted", "does not exist");
  }
  const auto created = call.messaging->CreateTopic(name, invocation.NumberOf("--max-messages", 0), timeout);
  return PrintTopicChange(call.print, name, created, "created", "exists already");
}

}  // namespace troupe
