#include "kvstore/recovery/plan_summary.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/store/raise_revision.h"

namespace troupe::recovery {
namespace {

// As in "shards 0-3, 7".
std::string ShardList(std::vector<uint32_t> shards) {
  std::ranges::sort(shards);
  std::vector<std::string> runs;
  for (size_t first = 0, last = 0; first < shards.size(); first = ++last) {
    while (last + 1 < shards.size() && shards[last + 1] == shards[last] + 1) ++last;
    runs.push_back(first == last ? absl::StrCat(shards[first]) : absl::StrCat(shards[first], "-", shards[last]));
  }
  return absl::StrCat(shards.size() == 1 ? "shard " : "shards ", absl::StrJoin(runs, ", "));
}

void AddOutcomes(const Plan& plan, std::vector<std::string>& lines) {
  constexpr std::pair<Plan::Outcome, const char*> kTexts[] = {
      {Plan::OUTCOME_COMPLETE, "complete: a quorum survives, so no acknowledged write is lost"},
      {Plan::OUTCOME_MAY_LACK_WRITES, "at risk: writes that only the lost nodes had received are lost"},
      {Plan::OUTCOME_STATE_ONLY, "at risk: the Raft log is lost, and so are writes that were not flushed to state/"},
      {Plan::OUTCOME_STALE, "stale: the best replica was joining or leaving, and may be far behind"},
      {Plan::OUTCOME_FROM_ANCESTOR, "stale: only a replica from before a split survives, so later writes are lost"},
      {Plan::OUTCOME_LOST, "LOST: no usable replica survives, so all their keys are lost"},
  };
  for (const auto& [outcome, text] : kTexts) {
    std::map<std::string, std::vector<uint32_t>> by_node;
    size_t count = 0;
    for (const Plan::Shard& shard : plan.shards()) {
      if (shard.outcome() != outcome) continue;
      by_node[shard.node_name()].push_back(shard.shard());
      ++count;
    }
    if (count == 0) continue;
    lines.push_back(absl::StrCat(count, " of ", plan.shards_size(), " shards ", text));
    for (const auto& [node, shards] : by_node) {
      lines.push_back(absl::StrCat(outcome == Plan::OUTCOME_LOST ? "  recreated empty on " : "  kept on ", node, ": ",
                                   ShardList(shards)));
    }
  }
}

void AddDamage(const RecoveryReport& report, std::vector<std::string>& lines) {
  std::vector<uint32_t> shards;
  std::string first_cause;
  for (const RecoveryReport::Replica& replica : report.replicas()) {
    if (replica.damage().empty() || replica.shard() == kMapShard) continue;
    if (shards.empty()) first_cause = replica.damage();
    shards.push_back(replica.shard());
  }
  if (shards.empty()) return;
  lines.push_back(absl::StrCat("damaged on ", report.node_name(), " and not used: ", ShardList(shards)));
  lines.push_back(absl::StrCat("  ", first_cause));
  // Only a log that could be read has a term.
  const auto log_is_damaged = [](const auto& replica) { return !replica.damage().empty() && replica.term() == 0; };
  if (std::ranges::any_of(report.replicas(), log_is_damaged)) {
    lines.emplace_back("  if these shards are lost, move log/ aside and plan again: their states may be intact");
  }
}

void AddLostLog(const RecoveryReport& report, std::vector<std::string>& lines) {
  lines.push_back(absl::StrCat("the Raft log of ", report.node_name(), " is lost, unless its volume is not mounted:"));
  lines.push_back(absl::StrCat("  ", report.log_damage()));
  for (const RecoveryReport::State& state : report.states()) {
    if (!state.damage().empty())
      lines.push_back(absl::StrCat("  state ", state.id(), " is not used: ", state.damage()));
  }
}

}  // namespace

std::vector<std::string> SummarizePlan(const Plan& plan) {
  std::vector<std::string> survivors;
  for (const RecoveryReport& report : plan.reports()) survivors.push_back(report.node_name());
  std::vector<std::string> lines = {
      absl::StrCat("old cluster  ", plan.reports(0).cluster_id()), absl::StrCat("new cluster  ", plan.new_cluster_id()),
      absl::StrCat("survivors    ", absl::StrJoin(survivors, ", ")),
      absl::StrCat("fenced       ",
                   plan.fenced_nodes().empty() ? "any other node" : absl::StrJoin(plan.fenced_nodes(), ", ")),
      ""};
  AddOutcomes(plan, lines);
  for (const Plan::Shard& shard : plan.shards()) {
    if (shard.unseal()) lines.push_back(absl::StrCat("the unfinished split of shard ", shard.shard(), " is undone"));
  }
  if (!plan.rolled_back_nodes().empty()) {
    lines.push_back(absl::StrCat("rolled back: ", absl::StrJoin(plan.rolled_back_nodes(), ", "),
                                 "; writes that were acknowledged there later may be lost too"));
  }
  for (const RecoveryReport& report : plan.reports()) {
    HasLostLog(report) ? AddLostLog(report, lines) : AddDamage(report, lines);
  }
  lines.emplace_back();
  if (std::ranges::all_of(plan.shards(), [](const auto& shard) { return shard.outcome() == Plan::OUTCOME_COMPLETE; })) {
    lines.emplace_back("Every shard has a quorum. Try to start these nodes before you recover them.");
  } else {
    lines.emplace_back("Where a shard lacks writes, a transaction across shards may remain done in part.");
  }
  lines.push_back(absl::StrCat("Native leases are revoked, watches must restart, and versions continue above ",
                               plan.highest_revision() + kRevisionGap, "."));
  lines.emplace_back("Each shard keeps one replica, and its others are erased. This cannot be undone.");
  return lines;
}

}  // namespace troupe::recovery
