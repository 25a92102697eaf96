// shards and where.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/cluster/cluster_output.h"
#include "apps/cli/commands/command_call.h"
#include "kvstore/keyspace/slots.h"
#include "support/text.h"

namespace troupe {
namespace {

std::string ShardJson(const KvApi::ShardView& shard, uint64_t epoch) {
  std::vector<std::string> copies(shard.copies.size());
  std::ranges::transform(shard.copies, copies.begin(), [](const std::string& node) { return JsonString(node); });
  JsonObject json;
  json.Number("shard", shard.id).Number("first_slot", shard.first_slot).Number("last_slot", shard.last_slot);
  json.Text("leader", shard.leader).Raw("copies", JsonArray(copies)).Id("revision", shard.revision);
  json.Id("entries_behind", shard.entries_behind).Bool("serving", shard.serving).Id("epoch", epoch);
  return json.Id("size_bytes", shard.size_bytes).Id("history_bytes", shard.history_bytes).ToString();
}

Table ShardTable() {
  return Table({{"SHARD", true},
                {"SLOTS"},
                {"LEADER"},
                {"REPLICAS"},
                {"BEHIND", true},
                {"REVISION", true},
                {"SIZE", true},
                {"HISTORY", true}});
}

// Only the table format waits for Table::Print. The others print the shard at once.
void AddShard(CommandCall call, Table& table, const KvApi::ShardView& shard, uint64_t epoch) {
  if (call.print.format() == Format::kJson) {
    call.print.Line(ShardJson(shard, epoch));
    return;
  }
  std::vector<std::string> row = {absl::StrCat(shard.id),
                                  absl::StrFormat("%04x-%04x", shard.first_slot, shard.last_slot),
                                  OrDash(shard.leader),
                                  OrDash(absl::StrJoin(shard.copies, " ")),
                                  absl::StrCat(shard.entries_behind),
                                  absl::StrCat(shard.revision)};
  // In the plain format, scripts take a seventh column to mean that the shard does not serve.
  if (call.print.format() == Format::kTable) {
    row.insert(row.end(), {SizeOrDash(shard.size_bytes), SizeOrDash(shard.history_bytes)});
  }
  if (!shard.serving) row.emplace_back("not serving");
  AddRow(call, table, std::move(row));
}

}  // namespace

static ExitCode RunShards(CommandCall call) {
  const auto map = call.api.GetShardMap(call.invocation.settings.timeout);
  if (!map.ok()) return call.print.Failed(map.status(), Printer::Effect::kReads);
  // The largest number stands for all shards, since no shard has it.
  uint64_t only = UINT64_MAX;
  const bool all = call.invocation.arguments.empty() || !absl::SimpleAtoi(call.invocation.arguments[0].text, &only);
  Table table = ShardTable();
  bool found = false;
  for (const KvApi::ShardView& shard : map->shards) {
    if (!all && shard.id != only) continue;
    found = true;
    AddShard(call, table, shard, map->epoch);
  }
  table.Print(call.print);
  if (all && found && call.print.format() == Format::kTable) {
    const auto status = call.api.GetStatus(call.invocation.settings.timeout);
    if (status.ok()) call.print.Note(Tolerance(status->nodes_may_fail, status->copies_per_shard, "each shard"));
  }
  if (found || all) return ExitCode::kDone;
  const bool has_split = !map->shards.empty() && only < std::ranges::min(map->shards, {}, &KvApi::ShardView::id).id;
  call.print.Note(absl::StrCat("no: there is no shard ", only, " among the ", map->shards.size(),
                               has_split ? "; it has split" : ""));
  return ExitCode::kNo;
}

Command DefineShards() {
  return {.name = "shards",
          .run = RunShards,
          .arguments = {{.name = "N", .kind = Argument::Kind::kNumber, .optional = true}},
          .flags = {kWatchFlag},
          .summary = "list the shards with their leaders, replicas and sizes",
          .details =
              "With N, prints only that shard. SLOTS is the range of 16-bit key hashes that the shard owns, in\n"
              "hexadecimal. BEHIND is the lag of the slowest replica, in log entries.\n"
              "A shard that splits is replaced by two with new numbers.\n\n"
              "SIZE is the estimated disk space of one replica, and HISTORY is the part of it that holds past\n"
              "changes for watches and backups. A dash means none. JSON has size_bytes and history_bytes, and the\n"
              "plain format leaves them out.",
          .examples = "shards\nshards 2"};
}

static ExitCode RunWhere(CommandCall call) {
  const auto map = call.api.GetShardMap(call.invocation.settings.timeout);
  if (!map.ok()) return call.print.Failed(map.status(), Printer::Effect::kReads);
  const uint16_t slot = SlotOf(call.invocation.arguments[0].text);
  for (const KvApi::ShardView& shard : map->shards) {
    if (slot < shard.first_slot || slot > shard.last_slot) continue;
    Table table = ShardTable();
    AddShard(call, table, shard, map->epoch);
    table.Print(call.print);
    return shard.serving ? ExitCode::kDone : ExitCode::kUnhealthy;
  }
  return call.print.Error("the server's map has no shard for this key", ExitCode::kRefused);
}

Command DefineWhere() {
  return {.name = "where",
          .run = RunWhere,
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey}},
          .flags = {kWatchFlag},
          .summary = "print the shard, leader and replicas of a key",
          .details = "The key does not have to exist. Exits with 6 if the shard is unavailable.",
          .examples = "where user:1"};
}

}  // namespace troupe
