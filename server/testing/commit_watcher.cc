#include "server/testing/commit_watcher.h"

#include <algorithm>

#include "durable/actors/rows/actor_rows.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {

void CommitWatcher::Watch(const std::string& actor, std::function<void()> callback) {
  watched_.erase(actor);
  if (callback == nullptr) return;
  Watched& watched = watched_[actor];
  watched.head.emplace_back(durable::ActorKeys(actor).Head(), SystemKind::kActor);
  watched.version = HighestVersion(actor, watched);
  watched.callback = std::make_shared<std::function<void()>>(std::move(callback));
}

void CommitWatcher::Poll() {
  // They run after the loop, because they may change the watches.
  std::vector<std::shared_ptr<std::function<void()>>> due;
  for (auto& [actor, watched] : watched_) {
    const uint64_t version = HighestVersion(actor, watched);
    if (version <= watched.version) continue;
    watched.version = version;
    due.push_back(watched.callback);
  }
  for (const auto& callback : due) (*callback)();
}

void CommitWatcher::Locate(const std::string& actor, Watched& watched) {
  watched.located = machines_.simulator().Now();
  watched.replicas.clear();
  for (const std::string& node : nodes_) {
    if (!machines_.up(node)) continue;
    const std::map<ShardId, Copy> replicas = machines_.open_disk(node).logs.Copies();
    const auto replica = replicas.find(machines_.node(node)->virtual_actors().router().ShardOf(actor));
    if (replica != replicas.end()) watched.replicas.emplace_back(node, replica->second.state);
  }
}

uint64_t CommitWatcher::HighestVersion(const std::string& actor, Watched& watched) {
  if (watched.located == Instant::Never() || machines_.simulator().Now() - watched.located > absl::Milliseconds(10)) {
    Locate(actor, watched);
  }
  uint64_t highest = 0;
  for (const auto& [node, state] : watched.replicas) {
    if (!machines_.up(node)) continue;
    const auto read = machines_.open_disk(node).states.Read(state, watched.head, StateStore::ReadFrom::kDisk);
    if (read.ok() && read->records[0].has_value()) highest = std::max(highest, read->records[0]->version);
  }
  return highest;
}

}  // namespace troupe::sim
