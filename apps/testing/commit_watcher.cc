#include "apps/testing/commit_watcher.h"

#include <algorithm>

#include "kvstore/actors/actor_rows.h"
#include "kvstore/actors/virtual_runtime.h"

namespace troupe::sim {

void CommitWatcher::Watch(const std::string& actor, std::function<void()> callback) {
  if (callback == nullptr) {
    watched_.erase(actor);
  } else {
    watched_[actor] = {HighestVersion(actor), std::make_shared<std::function<void()>>(std::move(callback))};
  }
}

void CommitWatcher::Poll() {
  // They run after the loop, because they may change the watches.
  std::vector<std::shared_ptr<std::function<void()>>> due;
  for (auto& [actor, watched] : watched_) {
    const uint64_t version = HighestVersion(actor);
    if (version <= watched.version) continue;
    watched.version = version;
    due.push_back(watched.callback);
  }
  for (const auto& callback : due) (*callback)();
}

uint64_t CommitWatcher::HighestVersion(const std::string& actor) {
  const std::vector<RowKey> head = {RowKey(durable::ActorKeys(actor).Head(), SystemKind::kActor)};
  uint64_t highest = 0;
  for (const std::string& node : nodes_) {
    if (!machines_.up(node)) continue;
    const Disk& disk = machines_.open_disk(node);
    const std::map<ShardId, Copy> replicas = disk.logs.Copies();
    const auto replica = replicas.find(machines_.node(node)->virtual_actors().router().ShardOf(actor));
    if (replica == replicas.end()) continue;
    const absl::StatusOr<StateReading> read =
        disk.states.Read(replica->second.state, head, StateStore::ReadFrom::kDisk);
    if (read.ok() && read->records[0].has_value()) highest = std::max(highest, read->records[0]->version);
  }
  return highest;
}

}  // namespace troupe::sim
