// pool: lists worker pools and state pools, reads a state pool and sets its quota.
#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/messaging_input.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "support/text.h"
#include "troupe/messaging/v1/state_pools.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {
namespace {

// `numbers` have their names in JSON.
void PrintPoolRow(Printer& print, Table& table, const std::string& pool,
                  std::initializer_list<std::pair<const char*, uint64_t>> numbers) {
  JsonObject json;
  json.Text("pool", pool);
  std::vector<std::string> row = {Escaped(pool)};
  for (const auto& [name, number] : numbers) {
    json.Number(name, number);
    row.push_back(print.format() == Format::kTable ? Grouped(number) : absl::StrCat(number));
  }
  if (print.format() == Format::kTable) return table.Add(std::move(row));
  print.Line(print.format() == Format::kJson ? json.ToString() : absl::StrJoin(row, "\t"));
}

ExitCode PrintWorkerPools(CommandCall call) {
  const auto listed = call.messaging->ListWorkerPools(call.invocation.settings.timeout);
  if (!listed.ok()) return call.print.Failed(listed.status(), Effect::kReads);
  Table table({{"POOL"},
               {"WORKERS", true},
               {"SIZE", true},
               {"RUNNING", true},
               {"QUEUED", true},
               {"COMPLETED", true},
               {"REDELIVERED", true}});
  for (const auto& pool : listed->pools()) {
    PrintPoolRow(call.print, table, pool.pool(),
                 {{"workers", pool.workers()},
                  {"size", pool.size()},
                  {"running", pool.running()},
                  {"queued", pool.queued()},
                  {"completed", pool.completed()},
                  {"redelivered", pool.redelivered()}});
  }
  table.Print(call.print);
  if (!listed->unreachable_nodes().empty()) {
    call.print.Note(absl::StrCat("note: ", Harmless(absl::StrJoin(listed->unreachable_nodes(), ", ")),
                                 " cannot be asked now; workers and tasks may be missing here"));
  } else if (listed->pools().empty() && call.print.format() == Format::kTable) {
    call.print.Note("no worker pools");
  }
  return ExitCode::kDone;
}

ExitCode PrintStatePools(CommandCall call) {
  Table table({{"POOL"}, {"VERSION", true}, {"BYTES", true}, {"QUOTA", true}});
  bool any = false;
  std::string token;
  do {
    const auto page = call.messaging->ListStatePools(token, call.invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Effect::kReads);
    for (const auto& pool : page->pools()) {
      PrintPoolRow(call.print, table, pool.pool(),
                   {{"version", pool.version()}, {"bytes", pool.bytes()}, {"quota_bytes", pool.quota_bytes()}});
    }
    table.Print(call.print);
    any = any || !page->pools().empty();
    token = page->next_page_token();
    if (call.print.interrupted()) return call.print.Interrupted();
  } while (!token.empty());
  if (!any && call.print.format() == Format::kTable) call.print.Note("no state pools");
  return ExitCode::kDone;
}

// The arguments after the pool's name.
StatePath PathInPool(const Invocation& invocation) {
  StatePath path;
  for (size_t i = 1; i < invocation.arguments.size(); ++i) path.push_back(invocation.arguments[i].text);
  return path;
}

ExitCode PrintPoolKeys(CommandCall call) {
  Printer& print = call.print;
  const auto print_key = [&](const std::string& key) {
    if (print.format() == Format::kJson) {
      print.Line(JsonObject().Text("key", key).ToString());
    } else {
      print.Line(print.format() == Format::kRaw ? key : Escaped(key));
    }
    return !print.interrupted() && print.console().out.good();
  };
  const StatePoolRef pool = call.messaging->state_pool(call.invocation.arguments[0].text);
  const absl::Status listed = pool.ForEachKey(PathInPool(call.invocation), print_key, call.invocation.settings.timeout);
  if (print.interrupted()) return print.Interrupted();
  return listed.ok() ? ExitCode::kDone : MessagingFailed(print, listed);
}

ExitCode PrintPoolState(CommandCall call) {
  const std::string& pool = call.invocation.arguments[0].text;
  const auto value =
      call.messaging->state_pool(pool).Get(PathInPool(call.invocation), call.invocation.settings.timeout);
  if (!value.ok()) return MessagingFailed(call.print, value.status());
  const bool found = !value->json.empty();
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Text("pool", pool).Number("version", value->version).Bool("found", found);
    if (found) json.Raw("value", HarmlessJson(value->json));
    call.print.Line(json.ToString());
  } else if (found) {
    call.print.Line(HarmlessJson(value->json));
  } else {
    call.print.Note("the pool has no value at this path");
  }
  return found ? ExitCode::kDone : ExitCode::kNo;
}

ExitCode SetPoolQuota(CommandCall call) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  const std::string& pool = arguments[0].text;
  const absl::StatusOr<uint64_t> bytes = ParseMessagingSize(arguments[1].text);
  if (!bytes.ok()) return UsageError(call, bytes.status().message());
  const absl::Status set = call.messaging->state_pool(pool).SetQuota(*bytes, call.invocation.settings.timeout);
  if (!set.ok()) return MessagingFailed(call.print, set, "pool states");
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Text("pool", pool).Number("quota_bytes", *bytes).ToString());
  } else {
    call.print.Ok(absl::StrCat("the quota of ", Escaped(pool), " is ", Counted(*bytes, "byte", "bytes")));
  }
  return ExitCode::kDone;
}

}  // namespace

Command DefinePool() {
  const Argument keys = {.name = "KEY", .optional = true, .repeated = true};
  const std::vector<Subcommand> subcommands = {
      {"workers", PrintWorkerPools, "print the worker pools, with their workers and tasks"},
      {"states", PrintStatePools, "print the state pools, with their versions and sizes"},
      {"get", PrintPoolState, "print a state pool's JSON document, or the value at a path of keys", {{"POOL"}, keys}},
      {"keys", PrintPoolKeys, "print the keys of an object of any size, in no particular order", {{"POOL"}, keys}},
      {"quota", SetPoolQuota, "change the largest size of a state pool's document, up to 64MiB", {{"POOL"}, {"SIZE"}}},
  };
  return {.name = "pool",
          .usage = "SUBCOMMAND [POOL [KEY...]]",
          .subcommands = subcommands,
          .summary_column = 26,
          .summary = "list pools, read a state pool or set its quota",
          .details =
              "A worker pool hands tasks to the workers that are connected to it. A state pool is a shared JSON\n"
              "document. Programs create both through the SDKs.\n\n"
              "The KEY arguments form a path into the document. get exits with 1 if there is no such pool or\n"
              "value. With -o json, it also prints the document's version.",
          .examples =
              "pool workers\n"
              "pool states -o json\n"
              "pool get game.lobby players ada\n"
              "pool keys game.lobby players\n"
              "pool quota game.lobby 16MiB"};
}

}  // namespace troupe
