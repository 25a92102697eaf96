#include "tests/sim/harness/space_checker.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/disk_space.h"

namespace troupe::sim {
namespace {

// A transfer or a split sees users' writes at the next measurement. A trim also needs a heartbeat, a leader and an
// entry.
constexpr Duration kTimeToMeasure = absl::Seconds(2);
constexpr Duration kTimeToTrim = absl::Seconds(8);
constexpr Duration kTimeToTransfer = absl::Seconds(5);
// A node that was restarted at once is still missing until its peers have heard from it.
constexpr Duration kTimeToStart = absl::Milliseconds(200);

// A sealed split always finishes, if need be in the reserve.
bool HasSealedState(const MemoryDisk& disk) {
  return std::ranges::any_of(disk.states->now().states, [](const auto& state) {
    return state.second.applied.has_value() && state.second.applied->sealed.has_value();
  });
}

}  // namespace

void SpaceChecker::Look() {
  if (nodes_.size() != machines_.disk_capacities.size()) {
    for (const auto& [name, disk] : machines_.disks_by_node()) nodes_[name].disk = disk;
  }
  const Instant now = machines_.simulator().Now();
  for (auto& [name, node] : nodes_) {
    if (std::exchange(node.run, machines_.runs(name)) != machines_.runs(name)) node.run_began = now;
  }
  LookAtQuorums();
  for (auto& [name, node] : nodes_) {
    if (std::exchange(node.changes, node.disk->states->changes()) != node.disk->states->changes()) LookAt(name, node);
    if (node.is_exhausted) exhaustion_ = now;
  }
}

// Reading all logs after every step would take too long, so that happens periodically, and whenever a node fails.
void SpaceChecker::LookAtQuorums() {
  const Instant now = machines_.simulator().Now();
  std::set<std::string> unavailable;
  for (const auto& [name, node] : nodes_) {
    if (!machines_.up(name) || name == isolated_ || now - node.run_began < kTimeToStart || node.is_exhausted)
      unavailable.insert(name);
  }
  if (std::exchange(unavailable_, unavailable) == unavailable && now < next_look_at_quorums_) return;
  next_look_at_quorums_ = now + absl::Milliseconds(100);
  quorums_.Look(machines_.disks_by_node(), unavailable, now);
  for (const auto& [name, node] : nodes_) {
    if (node.is_full) unavailable.insert(name);
  }
  write_quorums_.Look(machines_.disks_by_node(), unavailable, now);
}

void SpaceChecker::LookAt(const std::string& name, Node& node) {
  const Step step = Measure(node);
  const int64_t spare = SpareBytes(name);
  node.is_full = spare < (node.is_full ? static_cast<int64_t>(MarginToResume(machines_.disk_reserve.bytes)) : 0);
  node.is_exhausted = spare < -static_cast<int64_t>(machines_.disk_reserve.bytes / 4 * 3);
  // A crash changes the disk without anybody writing.
  if (!finding_.empty() || !machines_.up(name) || spare >= 0) return;
  CheckBackgroundWork(name, step.grown_in_background);
  if (step.history_grew) CheckHistory(name);
}

SpaceChecker::Step SpaceChecker::Measure(Node& node) const {
  const MemoryLogs& logs = node.disk->logs->now();
  const std::set<StateId> of_replicas_before = std::exchange(node.of_replicas, {});
  for (const auto& [shard, log] : logs.logs) node.of_replicas.insert(log.copy.state);
  if (logs.unfinished.contains(kMapShard)) node.of_replicas.insert(logs.unfinished.at(kMapShard));  // it always fits
  for (const auto& [shard, state] : logs.unfinished) node.transfers.insert(state);

  const Instant now = machines_.simulator().Now();
  const std::map<StateId, StateSize> before = std::exchange(node.sizes, {});
  Step step;
  for (const auto& [state, content] : node.disk->states->now().states) {
    const StateSize size = node.sizes[state] = content.Size();
    const StateSize was = before.contains(state) ? before.at(state) : StateSize();
    if (!node.of_replicas.contains(state)) {
      if (size.bytes > was.bytes) step.grown_in_background.push_back(state);
      continue;
    }
    if (size.bytes > was.bytes) node.recent.push_back({now, state, size.bytes - was.bytes});
    // History that arrives in a snapshot gets the same time to be trimmed as new writes. That of a split's children
    // does not, because the split has reserved its space.
    if (!of_replicas_before.contains(state) && node.transfers.contains(state)) {
      node.recent.push_back({now, state, was.history_bytes, /*is_snapshot=*/true});
    }
    step.history_grew |= size.history_bytes > was.history_bytes;
  }
  while (!node.recent.empty() && now - node.recent.front().time > kTimeToTrim) node.recent.pop_front();
  return step;
}

void SpaceChecker::CheckBackgroundWork(const std::string& name, const std::vector<StateId>& grown) {
  const Instant now = machines_.simulator().Now();
  int64_t measured_spare = SpareBytes(name);
  for (const Growth& growth : nodes_.at(name).recent) {
    if (!growth.is_snapshot && now - growth.time <= kTimeToMeasure)
      measured_spare += static_cast<int64_t>(growth.bytes);
  }
  const auto may_use_reserve = [&](StateId state) { return MayUseReserve(name, state, measured_spare); };
  if (measured_spare >= 0 || std::ranges::all_of(grown, may_use_reserve)) return;
  finding_ = absl::StrCat("background: ", name, " is ", -SpareBytes(name), " bytes into its reserve");
}

void SpaceChecker::CheckHistory(const std::string& name) {
  const Node& node = nodes_.at(name);
  const Instant now = machines_.simulator().Now();
  // A crash brings back history that was trimmed, and the node has to apply its log again to get to the trim.
  if (now - node.run_began < kTimeToTrim) return;
  // A trim is a log entry, which a shard may be unable to commit while one of its nodes writes nothing at all.
  if (now - exhaustion_ < kTimeToTrim) return;
  std::set<StateId> excused;
  int64_t history = 0;
  for (const auto& [shard, log] : node.disk->logs->now().logs) {
    if (MustKeepHistory(name, shard)) {
      excused.insert(log.copy.state);
    } else {
      history += static_cast<int64_t>(SizeOf(name, shard).history_bytes);
    }
  }
  int64_t overdue = history - static_cast<int64_t>(machines_.disk_reserve.bytes / 16);
  for (const Growth& growth : node.recent) {
    // The growth of an excused state is not part of `history`, so it would hide the history of other states.
    if (!excused.contains(growth.state)) overdue -= static_cast<int64_t>(growth.bytes);
  }
  if (overdue < -SpareBytes(name)) return;
  finding_ = absl::StrCat("history: ", name, " is ", -SpareBytes(name), " bytes into its reserve, with a history of ",
                          history);
}

// An outdated replica cannot apply a trim. Its node may drop the whole state instead, but only while a quorum of other
// replicas accepts writes.
bool SpaceChecker::MustKeepHistory(const std::string& name, ShardId shard) const {
  const Instant now = machines_.simulator().Now();
  return quorums_.IsStuck(name, shard, now) && write_quorums_.WasNeeded(name, shard, now + -kTimeToTrim);
}

// A transfer may use three quarters of the reserve if its shard cannot commit without this node.
bool SpaceChecker::MayUseReserve(const std::string& name, StateId state, int64_t spare) const {
  const MemoryDisk& disk = *nodes_.at(name).disk;
  if (HasSealedState(disk)) return true;
  if (spare < -static_cast<int64_t>(machines_.disk_reserve.bytes / 4 * 3)) return false;
  const Instant since = machines_.simulator().Now() + -kTimeToTransfer;
  return std::ranges::any_of(disk.logs->now().unfinished, [&](const auto& transfer) {
    return transfer.second == state && quorums_.WasNeeded(name, transfer.first, since);
  });
}

int64_t SpaceChecker::SpareBytes(const std::string& node) const {
  auto spare = static_cast<int64_t>(machines_.disk_capacities.at(node) - machines_.disk_reserve.bytes);
  for (const auto& [state, size] : nodes_.at(node).sizes) spare -= static_cast<int64_t>(size.bytes);
  return spare;
}

StateSize SpaceChecker::SizeOf(const std::string& node, ShardId shard) const {
  const Node& known = nodes_.at(node);
  const auto log = known.disk->logs->now().logs.find(shard);
  if (log == known.disk->logs->now().logs.end() || !known.sizes.contains(log->second.copy.state)) return {};
  return known.sizes.at(log->second.copy.state);
}

}  // namespace troupe::sim
