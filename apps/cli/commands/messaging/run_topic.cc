// topic: lists, describes, creates, updates and deletes durable topics, moves and deletes their cursors, and creates
// feeds.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/messaging_input.h"
#include "apps/cli/commands/placement_output.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "durable/actors/number_gaps.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {
namespace {

using messaging::v1::TopicInfo;

// The stored messages with this sequence number or a higher one.
uint64_t MessagesFrom(const TopicInfo& topic, uint64_t sequence) {
  return UsedBetween(topic.gaps(), std::max(sequence, topic.first()), topic.last() + 1);
}

// The messages from the consumer's cursor on that retention has deleted.
uint64_t LostMessages(const TopicInfo& topic, const TopicInfo::Consumer& consumer) {
  return UsedBetween(topic.gaps(), consumer.next(), topic.first());
}

std::string FeedJson(const TopicInfo::Feed& feed) {
  return JsonObject()
      .Text("to", feed.actor_type())
      .Text("method", feed.method())
      .Text("paused", feed.paused())
      .ToString();
}

std::string FeedText(const TopicInfo::Consumer& consumer) {
  const TopicInfo::Feed& feed = consumer.feed();
  const std::string action =
      feed.method().empty() ? " starts the run " : absl::StrCat(" calls ", Escaped(feed.method()), " of ");
  return absl::StrCat(Escaped(consumer.name()), action, Escaped(feed.actor_type()), ":SUBJECT",
                      feed.paused().empty() ? "" : "; paused: " + Harmless(feed.paused()));
}

std::string TopicJson(const TopicInfo& topic) {
  std::vector<std::string> consumers;
  for (const TopicInfo::Consumer& consumer : topic.consumers()) {
    JsonObject json;
    json.Text("name", consumer.name()).Number("next", consumer.next());
    json.Number("lag", MessagesFrom(topic, consumer.next())).Number("lost", LostMessages(topic, consumer));
    if (consumer.has_feed()) json.Raw("feed", FeedJson(consumer.feed()));
    consumers.push_back(json.ToString());
  }
  JsonObject json;
  json.Text("topic", topic.topic()).Number("messages", MessagesFrom(topic, 0));
  json.Number("max_messages", topic.max_messages()).Number("first", topic.first()).Number("last", topic.last());
  json.Number("max_age_ms", topic.max_age_ms()).Number("max_bytes", topic.max_bytes());
  if (topic.keeps_unread()) json.Bool("keeps_unread", true);
  if (topic.has_bytes()) json.Number("bytes", topic.bytes());
  return json.Raw("consumers", JsonArray(consumers)).ToString();
}

std::string MaxAgeText(const TopicInfo& topic) {
  constexpr uint64_t kDayMs = 86'400'000;
  if (topic.max_age_ms() == 0) return "none";
  if (topic.max_age_ms() % kDayMs == 0) return absl::StrCat(topic.max_age_ms() / kDayMs, "d");
  return absl::FormatDuration(absl::Milliseconds(topic.max_age_ms()));
}

void PrintTopicRow(Printer& print, Table& table, const TopicInfo& topic) {
  if (print.format() == Format::kJson) return print.Line(TopicJson(topic));
  uint64_t lag = 0;
  for (const auto& consumer : topic.consumers()) lag = std::max(lag, MessagesFrom(topic, consumer.next()));
  if (print.format() == Format::kTable) {
    return table.Add({Escaped(topic.topic()), Grouped(MessagesFrom(topic, 0)), Grouped(topic.max_messages()),
                      absl::StrCat(topic.consumers_size()), Grouped(lag),
                      topic.has_bytes() ? SizeText(topic.bytes()) : "unknown",
                      topic.max_bytes() == 0 ? "none" : SizeText(topic.max_bytes()), MaxAgeText(topic)});
  }
  print.Line(absl::StrCat(Escaped(topic.topic()), "\t", MessagesFrom(topic, 0), "\t", topic.max_messages(), "\t",
                          topic.consumers_size(), "\t", lag));
}

ExitCode ListDurableTopics(CommandCall call) {
  Table table({{"TOPIC"},
               {"MESSAGES", true},
               {"LIMIT", true},
               {"CONSUMERS", true},
               {"MAX LAG", true},
               {"SIZE", true},
               {"MAX SIZE", true},
               {"MAX AGE", true}});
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

ExitCode DescribeDurableTopic(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  Printer& print = call.print;
  const auto topic = call.messaging->topic(name).Describe(call.invocation.settings.timeout);
  if (!topic.ok()) return MessagingFailed(print, topic.status());
  if (print.format() == Format::kJson) {
    print.Line(TopicJson(*topic));
    return ExitCode::kDone;
  }
  const uint64_t messages = MessagesFrom(*topic, 0);
  PrintLabeled(print, "Topic", Escaped(topic->topic()));
  PrintLabeled(print, "Messages", absl::StrCat(messages));
  PrintLabeled(print, "Limit",
               absl::StrCat(topic->max_messages(), topic->keeps_unread() ? " (default: keeps unread messages)" : ""));
  PrintLabeled(print, "Bytes", topic->has_bytes() ? absl::StrCat(topic->bytes()) : "unknown");
  PrintLabeled(print, "Max bytes", topic->max_bytes() == 0 ? "none" : absl::StrCat(topic->max_bytes()));
  PrintLabeled(print, "Max age", MaxAgeText(*topic));
  PrintLabeled(print, "Range", messages == 0 ? "none" : absl::StrCat(topic->first(), " to ", topic->last()));
  Table table({{"CONSUMER"}, {"NEXT", true}, {"LAG", true}});
  for (const TopicInfo::Consumer& consumer : topic->consumers()) {
    AddLabeledRow(
        print, table, "Consumer",
        {Escaped(consumer.name()), absl::StrCat(consumer.next()), absl::StrCat(MessagesFrom(*topic, consumer.next()))});
  }
  table.Print(print);
  for (const TopicInfo::Consumer& consumer : topic->consumers()) {
    if (consumer.has_feed()) PrintLabeled(print, "Feed", FeedText(consumer));
    const uint64_t lost = LostMessages(*topic, consumer);
    if (lost == 0) continue;
    PrintLabeled(
        print, "Lost",
        absl::StrCat(Counted(lost, "message", "messages"), " that ", Escaped(consumer.name()), " had not read"));
  }
  return ExitCode::kDone;
}

// `verb` is "created" or "deleted", and `otherwise` says why nothing has changed.
ExitCode PrintTopicChange(Printer& print, const std::string& name, const absl::StatusOr<bool>& changed,
                          const char* verb, const char* otherwise) {
  if (!changed.ok()) return MessagingFailed(print, changed.status(), "topic describe");
  if (print.format() == Format::kJson) {
    print.Line(JsonObject().Text("topic", name).Bool(verb, *changed).ToString());
  } else if (*changed) {
    print.Ok(absl::StrCat(verb, " topic ", Escaped(name)));
  } else {
    print.No(absl::StrCat("topic ", Escaped(name), " ", otherwise));
  }
  return *changed ? ExitCode::kDone : ExitCode::kNo;
}

// The limits that the flags give.
absl::StatusOr<TopicLimits> RetentionOfFlags(const Invocation& invocation) {
  TopicLimits limits;
  for (const std::string& text : invocation.ValuesOf("--max-messages")) {
    uint64_t count = 0;
    if (text != "default" && (!absl::SimpleAtoi(text, &count) || count == 0)) {
      return absl::InvalidArgumentError(
          "--max-messages must be a whole number of at least 1, or default; every topic has this limit");
    }
    limits.max_messages = count;
  }
  for (const std::string& text : invocation.ValuesOf("--max-age")) {
    const absl::Duration age = ParseTtl(text).value_or(absl::ZeroDuration());
    if (text != "none" && age < absl::Seconds(1)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--max-age: ", Quoted(text, kMaxShownValueBytes),
                       " must be a duration from 1s to 100 years, such as 90s or 7d, or none"));
    }
    limits.max_age = age;
  }
  for (const std::string& text : invocation.ValuesOf("--max-bytes")) {
    const absl::StatusOr<uint64_t> bytes = ParseMessagingSize(text);
    if (text != "none" && !bytes.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--max-bytes: ", bytes.status().message(), "; for no limit, write none"));
    }
    limits.max_bytes = bytes.value_or(0);
  }
  return limits;
}

ExitCode SetTopicRetention(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  absl::StatusOr<TopicLimits> limits = RetentionOfFlags(call.invocation);
  if (!limits.ok()) return UsageError(call, limits.status().message());
  const absl::Duration timeout = call.invocation.settings.timeout;
  if (call.invocation.subcommand->name == "create") {
    const absl::StatusOr<bool> created = call.messaging->topic(name).Create(*limits, timeout);
    return PrintTopicChange(call.print, name, created, "created", "exists already");
  }
  if (!limits->max_messages && !limits->max_age && !limits->max_bytes) {
    return UsageError(call, "update needs --max-messages, --max-age or --max-bytes");
  }
  const absl::StatusOr<TopicInfo> topic = call.messaging->topic(name).Update(*limits, timeout);
  if (!topic.ok()) return MessagingFailed(call.print, topic.status(), "topic describe");
  if (call.print.format() == Format::kJson) {
    call.print.Line(TopicJson(*topic));
  } else {
    call.print.Ok("updated topic " + Escaped(name));
  }
  return ExitCode::kDone;
}

std::string TopicUpdateConsequence(CommandCall call) {
  const absl::StatusOr<TopicLimits> limits = RetentionOfFlags(call.invocation);
  if (!limits.ok()) return "";
  // An age or size of zero removes that limit, and the default number of messages deletes no unread one.
  const bool sets_limit = limits->max_messages.value_or(0) != 0 || limits->max_bytes.value_or(0) != 0 ||
                          limits->max_age.value_or(absl::ZeroDuration()) != absl::ZeroDuration();
  if (!sets_limit) return "";
  return absl::StrCat("This permanently deletes any messages of the topic ", Escaped(call.invocation.arguments[0].text),
                      " that are beyond the new limits, even unread ones.");
}

std::string TopicDeleteConsequence(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  const auto topic = call.messaging->topic(name).Describe(call.invocation.settings.timeout);
  if (absl::IsNotFound(topic.status())) return "";
  const std::string contents = topic.ok()
                                   ? absl::StrCat(Counted(MessagesFrom(*topic, 0), "message", "messages"), " and ",
                                                  Counted(topic->consumers_size(), "consumer", "consumers"))
                                   : "messages and consumers";
  return absl::StrCat("This permanently deletes the topic ", Escaped(name), " with its ", contents, ".");
}

ExitCode DeleteDurableTopic(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  const absl::StatusOr<bool> deleted = call.messaging->topic(name).Delete(call.invocation.settings.timeout);
  return PrintTopicChange(call.print, name, deleted, "deleted", "does not exist");
}

// Such as "consumer billing of topic orders", for a command whose arguments begin with TOPIC CONSUMER.
std::string ConsumerText(const Invocation& invocation) {
  return absl::StrCat("consumer ", Escaped(invocation.arguments[1].text), " of topic ",
                      Escaped(invocation.arguments[0].text));
}

std::string TopicSeekConsequence(CommandCall call) {
  return absl::StrCat("This makes the ", ConsumerText(call.invocation), " skip or repeat messages.");
}

ExitCode SeekTopicConsumer(CommandCall call) {
  const std::string& consumer = call.invocation.arguments[1].text;
  const std::string& position = call.invocation.arguments[2].text;
  uint64_t next = 0;
  if (position != "oldest" && position != "end" && !absl::SimpleAtoi(position, &next)) {
    return UsageError(call, "POSITION must be oldest, end or a sequence number");
  }
  const DurableTopicRef topic = call.messaging->topic(call.invocation.arguments[0].text);
  const absl::StatusOr<TopicInfo> info = topic.Describe(call.invocation.settings.timeout);
  if (!info.ok()) return MessagingFailed(call.print, info.status());
  // The node would create a cursor for a misspelled name, and that cursor would then fall behind.
  const auto before = std::ranges::find(info->consumers(), consumer, &TopicInfo::Consumer::name);
  if (before == info->consumers().end()) {
    return call.print.Error(ConsumerText(call.invocation) + " does not exist", ExitCode::kNo);
  }
  const uint64_t end = info->last() + 1;
  if (position == "oldest") next = info->first();
  if (position == "end") next = end;
  if (next < info->first() || next > end) {
    return call.print.Error(absl::StrCat("POSITION must be from ", info->first(), " (oldest) to ", end, " (end)"),
                            ExitCode::kRefused);
  }
  const absl::Status moved = topic.Rewind(consumer, next, call.invocation.settings.timeout);
  if (!moved.ok()) return MessagingFailed(call.print, moved, "topic describe");
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Text("topic", info->topic()).Text("consumer", consumer);
    call.print.Line(json.Number("previous", before->next()).Number("next", next).ToString());
  } else {
    call.print.Ok(absl::StrCat("moved ", ConsumerText(call.invocation), " from ", before->next(), " to ", next));
  }
  return ExitCode::kDone;
}

std::string ConsumerDeleteConsequence(CommandCall call) {
  return absl::StrCat("This deletes the ", ConsumerText(call.invocation),
                      ". If it runs again, it starts at the oldest message.");
}

ExitCode DeleteTopicConsumer(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  const std::string& consumer = call.invocation.arguments[1].text;
  const absl::StatusOr<bool> deleted =
      call.messaging->topic(name).DeleteConsumer(consumer, call.invocation.settings.timeout);
  if (!deleted.ok()) return MessagingFailed(call.print, deleted.status(), "topic describe");
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Text("topic", name).Text("consumer", consumer).Bool("deleted", *deleted).ToString());
  } else if (*deleted) {
    call.print.Ok("deleted " + ConsumerText(call.invocation));
  } else {
    call.print.No(ConsumerText(call.invocation) + " does not exist");
  }
  return *deleted ? ExitCode::kDone : ExitCode::kNo;
}

ExitCode CreateTopicFeed(CommandCall call) {
  const Invocation& invocation = call.invocation;
  if (!invocation.Has("--to")) return UsageError(call, "feed needs --to=TYPE");
  const std::string& name = invocation.arguments[0].text;
  const std::string& consumer = invocation.arguments[1].text;
  const std::string type = invocation.ValuesOf("--to").back();
  const std::string method = invocation.Has("--method") ? invocation.ValuesOf("--method").back() : "";
  const absl::StatusOr<bool> created =
      call.messaging->topic(name).Feed(consumer, type, method, invocation.settings.timeout);
  if (!created.ok()) {
    const ExitCode code = MessagingFailed(call.print, created.status(), "topic describe");
    if (absl::IsAlreadyExists(created.status())) {
      call.print.Note("  choose another CONSUMER, or first end its feed with troupe topic delete-consumer");
    }
    return code;
  }
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Text("topic", name).Text("consumer", consumer).Text("to", type).Text("method", method);
    call.print.Line(json.Bool("created", *created).ToString());
  } else {
    call.print.Ok(absl::StrCat(ConsumerText(invocation), *created ? " now feeds " : " already feeds ", Escaped(type)));
  }
  // The node accepts a type that it does not know yet, so a misspelled one would go unnoticed.
  if (const std::optional<std::string> unknown = UnknownTypeError(call, type)) {
    call.print.Note("note: the feed waits, because " + *unknown);
  }
  return ExitCode::kDone;
}

// An unset shell variable must not change what is read or written.
absl::Status CheckNoFlagIsEmpty(Invocation& invocation) {
  for (const Flag& flag : invocation.command->flags) {
    if (flag.value.empty() || !invocation.Has(flag.name) || !invocation.ValuesOf(flag.name).back().empty()) continue;
    return absl::InvalidArgumentError(absl::StrCat(Absl(flag.name), " is empty"));
  }
  return absl::OkStatus();
}

}  // namespace

Command DefineTopic() {
  const Argument topic = {"TOPIC"};
  const Argument consumer = {"CONSUMER"};
  const Argument messages = {.name = "MESSAGE", .kind = Argument::Kind::kValue, .optional = true, .repeated = true};
  const std::vector<std::string_view> limits = {"--max-messages", "--max-age", "--max-bytes"};
  const std::vector<std::string_view> reading = {"--from", "--consumer", "--filter", "--limit", "--follow"};
  const std::vector<Subcommand> subcommands = {
      {"list", ListDurableTopics, "print all topics, with the largest lag of their consumers"},
      {"describe", DescribeDurableTopic, "print a topic's size and limits, and its consumers' cursors", {topic}},
      {"create", SetTopicRetention, "create a topic; if it exists, leave it and exit with 1", {topic}, limits},
      {.name = "update",
       .run = SetTopicRetention,
       .summary = "change the given limits, and delete the messages beyond them",
       .arguments = {topic},
       .flags = limits,
       .consequence = TopicUpdateConsequence},
      {.name = "delete",
       .run = DeleteDurableTopic,
       .summary = "delete a topic and its consumers; exit with 1 if there is none",
       .arguments = {topic},
       .consequence = TopicDeleteConsequence},
      {"append",
       RunTopicAppend,
       "append up to 100 messages, or else each line of stdin",
       {topic, messages},
       {"--subject", "--idempotency-key"}},
      {"read", RunTopicRead, "print the messages: sequence number, time, subject and data", {topic}, reading},
      {"feed",
       CreateTopicFeed,
       "deliver each message to the durable actor of its subject",
       {topic, consumer},
       {"--to", "--method"}},
      {.name = "seek",
       .run = SeekTopicConsumer,
       .summary = "move a cursor to oldest, end or a sequence number",
       .arguments = {topic, consumer, {"POSITION"}},
       .consequence = TopicSeekConsequence},
      {.name = "delete-consumer",
       .run = DeleteTopicConsumer,
       .summary = "delete a cursor and its feed; exit with 1 if there is none",
       .arguments = {topic, consumer},
       .consequence = ConsumerDeleteConsequence},
  };
  return {
      .name = "topic",
      .check = CheckNoFlagIsEmpty,
      .usage = "SUBCOMMAND [TOPIC] [--FLAG...]",
      .flags = {{"--max-messages", "N", "create, update: keep the newest N messages, read or not; or default"},
                {"--max-age", "TIME", "create, update: delete messages after TIME, as in 90s or 7d; or none"},
                {"--max-bytes", "SIZE", "create, update: keep at most SIZE, as in 512MiB; or none"},
                {"--subject", "SUBJECT", "append: the messages' subject, such as eu.created"},
                {"--idempotency-key", "KEY", "append: for 24 hours, a repeat with this key appends nothing"},
                {"--from", "N", "read: start at this sequence number (default the oldest)", Argument::Kind::kNumber},
                {"--consumer", "NAME", "read: start at this consumer's cursor, and move it past what is printed"},
                {"--filter", "PATTERN", "read: only messages whose subjects match, such as 'eu.*'"},
                {"--limit", "N", "read: exit after N messages; with --consumer, use this instead of head",
                 Argument::Kind::kNumber},
                {"--follow", "", "read: keep printing new messages until Ctrl-C"},
                {"--to", "TYPE", "feed: the durable actor type or workflow that gets the messages"},
                {"--method", "METHOD", "feed: the actors' method that gets each message's data as its JSON argument"}},
      .subcommands = subcommands,
      .summary_column = 34,
      .summary = "manage durable topics, append messages and read them",
      .details =
          "A durable topic stores its messages in order, and numbers them. When it exceeds one of its\n"
          "limits, the oldest messages are deleted. The default limit of 1,000,000 messages deletes only\n"
          "those that every consumer has read, and otherwise refuses the append. For messages that need\n"
          "not be stored, use publish and subscribe.\n\n"
          "A consumer is a named cursor that the topic stores. With --consumer, read continues where that\n"
          "consumer has stopped. A running consumer follows a seek after its current batch. Stop a\n"
          "consumer before you delete its cursor, or it starts again at the oldest message.\n\n"
          "A feed is a consumer that the cluster runs. It sends each message once, and in order, to the\n"
          "actor TYPE:SUBJECT, or to TYPE:_ if the subject is missing or no valid ID. Data that is not JSON\n"
          "becomes a dead letter of that actor. A feed to a workflow has no --method, and starts the run\n"
          "TYPE:SUBJECT with the data as its input. Repeating the command has no effect.",
      .examples =
          "topic list\n"
          "topic describe orders\n"
          "topic create orders --max-age=7d --max-bytes=512MiB\n"
          "topic update orders --max-messages=10000\n"
          "topic delete orders\n"
          "topic append orders '{\"id\":17}' --subject=eu.created\n"
          "topic read orders --from=100 --limit=10\n"
          "topic read orders --consumer=billing --follow -o json\n"
          "topic feed orders mail --to=mailer --method=send\n"
          "topic feed orders checkout --to=order\n"
          "topic seek orders billing end\n"
          "topic delete-consumer orders billing"};
}

}  // namespace troupe
