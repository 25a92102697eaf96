#include "kvstore/storage/state_sweeper.h"

#include <algorithm>
#include <map>

namespace troupe {

StateSweeper::StateSweeper(Disk disk) : disk_(std::move(disk)) { ReadStatesOfReplicas(); }

void StateSweeper::ReadStatesOfReplicas() {
  const std::set<StateId> before = std::exchange(of_replicas_, {});
  for (const auto& [shard, replica] : disk_.logs.Copies()) of_replicas_.insert(replica.state);
  // A replica may be erased before it has held its state. A hold that ends at once makes that state a candidate too.
  for (const StateId state : before) {
    if (!of_replicas_.contains(state)) disk_.holds->Hold(state);
  }
}

std::vector<StateId> StateSweeper::TakeUnowned(bool retry) {
  // While a write changes the log store's names, a crash could bring back the old ones.
  const std::optional<uint64_t> names = disk_.writer.SettledNames();
  if (!names.has_value()) return {};
  const std::pair version(*names, disk_.holds->releases());
  if (swept_at_ == version && !(retry && has_failures_)) return {};

  ReadStatesOfReplicas();
  const std::map<ShardId, StateId> unfinished = disk_.logs.Unfinished();
  const std::vector<StateId> released = disk_.holds->Released();
  // Work may have passed its state to the log store, and released it, since the names were read.
  if (disk_.writer.SettledNames() != names) return {};
  swept_at_ = version;
  has_failures_ = false;

  std::vector<StateId> unowned;
  for (const StateId state : released) {
    if (of_replicas_.contains(state)) continue;
    const auto transfer = std::ranges::find_if(unfinished, [state](const auto& each) { return each.second == state; });
    if (transfer != unfinished.end()) {
      // After a restart, a transfer would resume in this state. A new number ends that, and a later sweep drops it.
      disk_.writer.TakeState(transfer->first, [](StateId) {});
    } else if (dropping_.insert(state).second) {
      unowned.push_back(state);
    }
  }
  return unowned;
}

void StateSweeper::OnDropped(StateId state, bool succeeded) {
  dropping_.erase(state);
  if (succeeded) disk_.holds->Forget(state);
  has_failures_ |= !succeeded;
}

}  // namespace troupe
