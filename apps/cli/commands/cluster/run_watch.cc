// Commands that go on: what they show changes with the cluster.
#include <algorithm>
#include <sstream>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/screen.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kTopPace = absl::Seconds(1);
constexpr absl::Duration kWatchPace = absl::Seconds(2);
constexpr absl::Duration kEventsPace = absl::Milliseconds(500);
constexpr uint64_t kFirstEvents = 20;
constexpr uint32_t kEventsInPage = 1000;

// Waits, but not on when the command is interrupted, or when nobody reads its output any more. Returns whether it may
// go on.
bool Pause(CommandCall call, absl::Duration time) {
  constexpr absl::Duration kLook = absl::Milliseconds(50);
  call.print.console().out.flush();
  const absl::Time end = absl::Now() + time;
  while (absl::Now() < end && !call.print.interrupted()) {
    if (OutputClosed(call.print.console(), kLook)) return false;
  }
  return !call.print.interrupted() && call.print.console().out.good();
}

// Calls `run` again and again. On a terminal its output fills the screen each time.
ExitCode Repeat(CommandCall call, absl::Duration pace, const std::function<ExitCode(CommandCall)>& run) {
  Console& console = call.print.console();
  if (call.print.format() == Format::kTable && Screen::Available(console.out_is_terminal)) {
    Screen screen(console.out);
    do {
      std::ostringstream text;
      Console picture{.out = text, .err = text, .color_out = console.color_out, .color_err = console.color_err};
      Printer print(picture, call.invocation.settings, "");
      run({call, call.invocation, print});
      screen.Show(text.str());
    } while (screen.Wait(pace, console.interrupted));
    return console.interrupted ? ExitCode::kInterrupted : ExitCode::kDone;
  }
  ExitCode code = ExitCode::kDone;
  do {
    code = run(call);
  } while (Pause(call, pace));
  return call.print.interrupted() ? call.print.Interrupted() : code;
}

std::string Rate(double per_second) { return Grouped(static_cast<uint64_t>(per_second + 0.5)); }
std::string Millis(double ms) { return absl::StrFormat("%.*f", ms < 10 ? 2 : 0, ms); }

std::string LoadJson(const KvApi::NodeLoad& node) {
  const auto rate = [](const KvApi::CallRate& calls) {
    return absl::StrFormat("{\"per_second\":%.1f,\"p50_ms\":%.3f,\"p99_ms\":%.3f}", calls.per_second, calls.p50_ms,
                           calls.p99_ms);
  };
  JsonObject json;
  json.Text("name", node.name).Text("error", node.error).Raw("reads", rate(node.reads));
  json.Raw("writes", rate(node.writes)).Raw("failed_per_second", absl::StrFormat("%.1f", node.failed_per_second));
  return json.Id("actors", node.actors).Id("actor_restarts", node.actor_restarts).ToString();
}

std::vector<std::string> LoadRow(const KvApi::NodeLoad& node) {
  return {
      Harmless(node.name),        Rate(node.reads.per_second),  Millis(node.reads.p50_ms),
      Millis(node.reads.p99_ms),  Rate(node.writes.per_second), Millis(node.writes.p50_ms),
      Millis(node.writes.p99_ms), Rate(node.failed_per_second), node.error.empty() ? DurationText(node.uptime) : "-"};
}

// All nodes in one row. The cluster is as slow as its slowest node.
KvApi::NodeLoad Sum(const std::vector<KvApi::NodeLoad>& nodes) {
  KvApi::NodeLoad sum{.name = "all"};
  const auto add = [](const KvApi::CallRate& from, KvApi::CallRate& to) {
    to.per_second += from.per_second;
    to.p50_ms = std::max(to.p50_ms, from.p50_ms);
    to.p99_ms = std::max(to.p99_ms, from.p99_ms);
  };
  for (const KvApi::NodeLoad& node : nodes) {
    add(node.reads, sum.reads);
    add(node.writes, sum.writes);
    sum.failed_per_second += node.failed_per_second;
    sum.uptime = std::max(sum.uptime, node.uptime);
  }
  return sum;
}

// The whole picture for a terminal.
ExitCode PrintTop(CommandCall call) {
  const auto status = call.api.GetStatus(call.invocation.settings.timeout);
  const auto nodes = call.api.DescribeNodes(call.invocation.settings.timeout);
  if (!nodes.ok()) return call.print.Failed(nodes.status(), Printer::Effect::kReads);
  if (status.ok()) {
    call.print.Line(absl::StrCat(status->healthy ? "healthy" : call.print.Alarm("degraded"), "   ",
                                 Counted(status->nodes, "node", "nodes"), ", ", status->nodes_alive, " alive, ",
                                 status->nodes_may_fail, " may fail   ", status->shards_serving, " of ", status->shards,
                                 " shards serve   about ",
                                 Counted(status->approximate_keys + status->keyspace_keys, "key", "keys")));
    for (const KvApi::Problem& problem : status->problems) {
      call.print.Line(call.print.Warning(absl::StrCat(Harmless(problem.summary), "; ", Harmless(problem.remedy))));
    }
    call.print.Line("");
  }
  Table table({{"NODE"},
               {"READS/S", true},
               {"P50 MS", true},
               {"P99 MS", true},
               {"WRITES/S", true},
               {"P50 MS", true},
               {"P99 MS", true},
               {"FAILED/S", true},
               {"UP", true}});
  for (const KvApi::NodeLoad& node : *nodes) {
    std::vector<std::string> row = LoadRow(node);
    if (!node.error.empty()) row.push_back(Harmless(node.error));
    table.Add(std::move(row), node.error.empty() ? Table::Tone::kPlain : Table::Tone::kAlarm);
  }
  if (nodes->size() > 1) table.Add(LoadRow(Sum(*nodes)));
  table.Print(call.print);
  return ExitCode::kDone;
}

std::string EventJson(const KvApi::EventView& event) {
  JsonObject json;
  json.Text("time", absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", event.time, absl::UTCTimeZone())).Text("node", event.node);
  json.Id("number", event.number).Text("kind", event.kind).Text("subject", event.subject);
  return json.Text("text", event.text).ToString();
}

}  // namespace

ExitCode Watch(CommandCall call, CommandFunction run) {
  absl::Duration pace = kWatchPace;
  const std::string& given = call.invocation.flags.find("--watch")->second.text;
  if (!given.empty() && (!absl::ParseDuration(given, &pace) || pace < absl::Milliseconds(100))) {
    return call.print.Error(
        absl::StrCat("--watch: ", Quoted(given, 64), " must be a duration of at least 100ms, such as 2s"),
        ExitCode::kUsage);
  }
  return Repeat(call, pace, run);
}

static ExitCode RunTop(CommandCall call) {
  if (call.print.format() == Format::kTable) return Repeat(call, kTopPace, PrintTop);
  if (call.print.format() != Format::kJson) {
    call.print.Line("time\treads/s\tp50 ms\tp99 ms\twrites/s\tp50 ms\tp99 ms\tfailed/s\tnodes");
  }
  return Repeat(call, kTopPace, [](CommandCall again) {
    const auto nodes = again.api.DescribeNodes(again.invocation.settings.timeout);
    if (!nodes.ok()) return again.print.Failed(nodes.status(), Printer::Effect::kReads);
    if (again.print.format() == Format::kJson) {
      for (const KvApi::NodeLoad& node : *nodes) again.print.Line(LoadJson(node));
      return ExitCode::kDone;
    }
    const KvApi::NodeLoad sum = Sum(*nodes);
    const auto there = std::count_if(nodes->begin(), nodes->end(), [](const auto& node) { return node.error.empty(); });
    again.print.Line(absl::StrFormat("%s\t%.0f\t%.2f\t%.2f\t%.0f\t%.2f\t%.2f\t%.0f\t%d of %d",
                                     absl::FormatTime("%H:%M:%S", absl::Now(), absl::LocalTimeZone()),
                                     sum.reads.per_second, sum.reads.p50_ms, sum.reads.p99_ms, sum.writes.per_second,
                                     sum.writes.p50_ms, sum.writes.p99_ms, sum.failed_per_second, there,
                                     nodes->size()));
    return ExitCode::kDone;
  });
}

Command DefineTop() {
  return {.name = "top",
          .run = RunTop,
          .summary = "show request rates and latencies, updated every second",
          .details =
              "On a terminal, top fills the screen; press q to quit. Otherwise it prints every second, and with\n"
              "-o json, one object per node and second.\n\n"
              "Reads and writes are client requests, with their median (P50) and 99th percentile (P99) latency.\n"
              "The row \"all\" has the latency of the slowest node. Lists and scans do not count as reads. A\n"
              "missing key, a false condition or an invalid request does not count as a failure.",
          .examples = "top\ntop -o json"};
}

static ExitCode RunEvents(CommandCall call) {
  KvApi::EventQuery query;
  if (call.invocation.Has("--node")) query.node = call.invocation.flags.find("--node")->second.text;
  const bool follow = call.invocation.Has("--follow");
  const uint64_t limit = follow ? call.invocation.NumberOf("--limit", kFirstEvents) : ListingLimit(call, kFirstEvents);
  if (limit > kEventsInPage) return UsageError(call, "--limit is at most 1,000, or 0 for all events");
  query.page_size = static_cast<uint32_t>(limit == 0 ? kEventsInPage : limit);
  // This token has a place in no node's events, so each node starts with its oldest one.
  if (limit == 0) query.page_token = ",";
  bool more = false;
  Table table({{"TIME"}, {"NODE"}, {"ABOUT"}, {"WHAT"}});
  std::vector<std::string> unreachable;
  do {
    const auto page = call.api.ListEvents(query, call.invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Printer::Effect::kReads);
    for (const KvApi::EventView& event : page->events) {
      if (call.print.format() == Format::kJson) {
        call.print.Line(EventJson(event));
        continue;
      }
      const std::string time = absl::FormatTime("%Y-%m-%d %H:%M:%E3S", event.time, absl::LocalTimeZone());
      const std::string node = Harmless(event.node), subject = Harmless(event.subject), text = Harmless(event.text);
      if (call.print.format() == Format::kTable) {
        const bool bad = event.kind == "problem_began" || event.kind == "actor_failed";
        table.Add({time, node, subject, text}, bad ? Table::Tone::kWarning : Table::Tone::kPlain);
      } else {
        call.print.Line(absl::StrCat(time, "\t", node, "\t", subject, "\t", text));
      }
    }
    table.Print(call.print);
    if (page->unreachable_nodes != unreachable && !page->unreachable_nodes.empty()) {
      call.print.Note(absl::StrCat("note: ", Harmless(absl::StrJoin(page->unreachable_nodes, ", ")),
                                   " cannot be asked now; what happened there is missing here"));
    }
    unreachable = page->unreachable_nodes;
    more = limit == 0 && page->events.size() == kEventsInPage && page->next_page_token != query.page_token;
    query.page_token = page->next_page_token;
    query.page_size = kEventsInPage;
  } while (more ? !call.print.interrupted() : follow && Pause(call, kEventsPace));
  return call.print.interrupted() ? call.print.Interrupted() : ExitCode::kDone;
}

Command DefineEvents() {
  return {.name = "events",
          .run = RunEvents,
          .flags = {{"--follow", "", "keep printing new events until Ctrl-C"},
                    {"--node", "NAME", "show only the events recorded by this node", Argument::Kind::kNode},
                    {"--limit", "N", "start with the last N events, at most 1000; 0 for all", Argument::Kind::kNumber}},
          .summary = "print recent events, such as elections, moves and failures",
          .details =
              "By default, a table and --follow start with the last 20 events, and other formats have all.\n"
              "Each node keeps its last 10,000 events in memory. Timestamps come from its wall clock.",
          .examples = "events\nevents --follow --node=n2"};
}

}  // namespace troupe
