#include "apps/cli/commands/actors/actor_output.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/placement_output.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxActorJsonBytes = 200;

std::string PayloadText(const actor::v1::StoredPayload& payload, Format format) {
  const std::string& json = payload.json();
  if (json.empty() && payload.size_bytes() == 0) return "(empty)";
  if (json.empty()) return absl::StrCat("(", SizeText(payload.size_bytes()), ", not decoded)");
  return ShortenedJson(json, format);
}

std::string HostText(const actor::v1::DescribeActorResponse& actor) {
  if (actor.host().empty()) return "none: no worker or live node hosts the type";
  if (!actor.host_error().empty()) return absl::StrCat(actor.host(), ", which cannot be asked: ", actor.host_error());
  return absl::StrCat(actor.host(), actor.active() ? ", active" : ", not active");
}

std::string QueueText(const actor::v1::QueueInfo& queue) {
  if (queue.size() == 0) return "empty";
  std::string text = absl::StrCat(Counted(queue.size(), "message", "messages"), ", the oldest sent ",
                                  DurationText(absl::Milliseconds(queue.oldest_age_ms())), " ago");
  if (queue.last_error().empty()) return text;
  return absl::StrCat(text, "; ", queue.failures() == 0 ? "waiting" : Counted(queue.failures(), "failure", "failures"),
                      ": ", queue.last_error());
}

std::string ReminderText(const actor::v1::ReminderInfo& reminder) {
  std::string text = absl::StrCat(reminder.name(), ": ", reminder.message(), " at ", ActorTimeText(reminder.due_ms()));
  if (reminder.interval_ms() > 0) {
    absl::StrAppend(&text, ", every ", absl::FormatDuration(absl::Milliseconds(reminder.interval_ms())));
  }
  if (!reminder.cron().empty()) absl::StrAppend(&text, ", cron ", reminder.cron());
  if (!reminder.zone().empty()) absl::StrAppend(&text, " in ", reminder.zone());
  if (!reminder.error().empty()) absl::StrAppend(&text, "; cannot be scheduled: ", reminder.error());
  return text;
}

std::string JournalText(const actor::v1::JournalInfo& journal) {
  const std::string events = journal.last() < journal.first()
                                 ? "no events kept"
                                 : absl::StrCat("events ", journal.first(), " to ", journal.last());
  return journal.snapshot() == 0 ? events
                                 : absl::StrCat(events, "; State is the snapshot after event ", journal.snapshot());
}

std::vector<std::string> DeadLetterCells(const actor::v1::DeadLetterInfo& letter, Format format) {
  std::string sender = letter.sender().empty() ? "client" : letter.sender();
  if (!letter.reminder().empty()) sender = "reminder " + letter.reminder();
  return {absl::StrCat(letter.number()), ActorTimeText(letter.failed_ms()),     sender,
          letter.message().type(),       PayloadText(letter.message(), format), letter.error()};
}

void PrintActorRow(Printer& print, Table& table, const google::protobuf::Message& item, std::vector<std::string> row) {
  for (std::string& cell : row) cell = cell.empty() ? "-" : Harmless(cell);
  if (print.format() == Format::kJson) {
    PrintProtoJson(print, item);
  } else if (print.format() == Format::kTable) {
    table.Add(std::move(row));
  } else {
    print.Line(absl::StrJoin(row, "\t"));
  }
}

}  // namespace

std::string ActorTimeText(int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(unix_ms), absl::UTCTimeZone());
}

std::string ShortenedJson(const std::string& json, Format format) {
  if (format != Format::kTable || json.size() <= kMaxActorJsonBytes) return json;
  return absl::StrCat(Absl(Utf8Prefix(json, kMaxActorJsonBytes)), "… (", Grouped(json.size()), " bytes)");
}

void PrintActorDescription(Printer& print, const actor::v1::DescribeActorResponse& actor) {
  if (print.format() == Format::kJson) {
    PrintProtoJson(print, actor);
    return;
  }
  const auto line = [&](const char* label, const std::string& text) { PrintLabeled(print, label, Harmless(text)); };
  line("Actor", absl::StrCat(actor.actor(), actor.durable() ? " (durable)" : " (not durable)"));
  line("Owner", absl::StrCat(actor.owner().empty() ? "no known leader" : actor.owner(), ", shard ", actor.shard()));
  line("Host", HostText(actor));
  if (!actor.durable()) return;
  if (!actor.suspended().empty()) line("Suspended", actor.suspended());
  line("Version", actor.version() == 0
                      ? "0, nothing stored"
                      : absl::StrCat(actor.version(), ", written ", ActorTimeText(actor.written_ms())));
  line("State", actor.has_state() ? PayloadText(actor.state(), print.format()) : "none");
  if (actor.has_state())
    line("Schema", absl::StrCat(actor.state().type(), ", version ", actor.state().schema_version()));
  if (actor.has_journal()) line("Journal", JournalText(actor.journal()));
  line("Inbox", QueueText(actor.inbox()));
  if (actor.inbox().blocked()) {
    line("Blocked", absl::StrCat("by message ", actor.inbox().first_number(), " (", actor.inbox().first_message(),
                                 "); troupe actor skip gives it up"));
  }
  line("Outbox", QueueText(actor.outbox()));
  if (actor.open_requests() > 0) line("Requests", Counted(actor.open_requests(), "open request", "open requests"));
  line("Dead", Counted(actor.dead_letters(), "dead letter", "dead letters"));
  for (const actor::v1::ReminderInfo& reminder : actor.reminders()) line("Reminder", ReminderText(reminder));
}

void PrintActorStatus(Printer& print, const actor::v1::ActorStatus& status) {
  if (print.format() == Format::kJson) {
    PrintProtoJson(print, status);
    return;
  }
  const auto line = [&](const char* label, const std::string& text) { PrintLabeled(print, label, Harmless(text)); };
  line("Actor", absl::StrCat(status.actor(), status.exists() ? "" : " (nothing stored)"));
  line("Status", status.idle() ? "idle" : status.running() ? "running" : "waiting");
  const char* const absent = status.redacted() ? "hidden; reading it needs the permission --inspect" : "none";
  line("State", status.has_state() ? PayloadText(status.state(), print.format()) : absent);
  line("Queued", Counted(status.queued(), "message", "messages"));
  if (status.attempt() != 0) line("Attempt", absl::StrCat(status.attempt()));
  line("Dead", Counted(status.dead_letter_count(), "dead letter", "dead letters"));
  if (!status.last_error().empty()) line("Error", status.last_error());
}

Table ActorTypeTable() {
  return Table({{"TYPE"},
                {"DURABLE"},
                {"WORKERS", true},
                {"ACTIVE", true},
                {"BACKLOG", true},
                {"DEAD", true},
                {"SUSPENDED", true},
                {"BLOCKED", true},
                {"HOSTS"},
                {"MESSAGES"}});
}

void PrintActorItem(Printer& print, Table& table, const actor::v1::VirtualTypeInfo& type) {
  const bool for_people = print.format() == Format::kTable;
  const char* const separator = for_people ? ", " : ",";
  const std::string hosts =
      absl::StrJoin(type.hosts(), separator, [](std::string* out, const auto& host) { out->append(host.node()); });
  const std::string durable = type.durable() ? "yes" : "no", messages = absl::StrJoin(MessageNames(type), separator);
  if (!for_people) {
    // Scripts rely on the order of the first five.
    return PrintActorRow(
        print, table, type,
        {type.name(), durable, absl::StrCat(type.active()), hosts, messages, absl::StrCat(type.workers_size()),
         absl::StrCat(type.backlog()), absl::StrCat(type.dead_letters()), absl::StrCat(type.suspended()),
         absl::StrCat(type.blocked())});
  }
  const auto count = [&](uint64_t number) {
    return type.durable() ? Grouped(number) + (type.incomplete() ? "+" : "") : "";
  };
  const bool built_in = type.workers().empty() && !type.hosts().empty();
  PrintActorRow(print, table, type,
                {type.name(), durable, built_in ? "" : absl::StrCat(type.workers_size()), Grouped(type.active()),
                 count(type.backlog()), count(type.dead_letters()), count(type.suspended()), count(type.blocked()),
                 hosts, messages});
}

Table ActorNameTable() { return Table({{"ACTOR"}}); }

void PrintActorItem(Printer& print, Table& table, const std::string& name) {
  if (print.format() == Format::kJson) {
    print.Line(JsonObject().Text("actor", name).ToString());
  } else if (print.format() == Format::kTable) {
    table.Add({Escaped(name)});
  } else {
    print.Line(Escaped(name));
  }
}

Table ActorSummaryTable() {
  return Table({{"ACTOR"}, {"BACKLOG", true}, {"DEAD", true}, {"SUSPENDED"}, {"BLOCKED"}, {"ERROR"}});
}

void PrintActorItem(Printer& print, Table& table, const actor::v1::ListVirtualActorsResponse::Summary& summary) {
  PrintActorRow(print, table, summary,
                {summary.actor(), absl::StrCat(summary.backlog()), absl::StrCat(summary.dead_letters()),
                 summary.suspended() ? "yes" : "no", summary.blocked() ? "yes" : "no", summary.last_error()});
}

Table ActorEventTable() { return Table({{"SEQUENCE", true}, {"TIME"}, {"EVENT"}, {"DATA"}}); }

void PrintActorItem(Printer& print, Table& table, const actor::v1::ReadEventsResponse::Entry& entry) {
  PrintActorRow(print, table, entry,
                {absl::StrCat(entry.sequence()), ActorTimeText(entry.time_ms()), entry.event().type(),
                 PayloadText(entry.event(), print.format())});
}

Table DeadLetterTable() { return Table({{"NUMBER", true}, {"FAILED"}, {"SENDER"}, {"MESSAGE"}, {"DATA"}, {"ERROR"}}); }

void PrintActorItem(Printer& print, Table& table, const actor::v1::DeadLetterInfo& letter) {
  PrintActorRow(print, table, letter, DeadLetterCells(letter, print.format()));
}

Table DeadLetterOfTypeTable() {
  return Table({{"ACTOR"}, {"NUMBER", true}, {"FAILED"}, {"SENDER"}, {"MESSAGE"}, {"DATA"}, {"ERROR"}});
}

void PrintActorItem(Printer& print, Table& table, DeadLetterOfType item) {
  std::vector<std::string> row = DeadLetterCells(item.letter, print.format());
  row.insert(row.begin(), item.letter.actor());
  PrintActorRow(print, table, item.letter, std::move(row));
}

}  // namespace troupe
