#include "server/runtime/sync_monitor.h"

#include <optional>

#include "actor/base/mutex.h"
#include "kvstore/admin/sync_check.h"
#include "server/node/node.h"

namespace troupe {

struct SyncMonitor::State {
  Mutex mutex;
  std::optional<SyncCheck> check TROUPE_GUARDED_BY(mutex);  // from the first tick on
  bool observing TROUPE_GUARDED_BY(mutex) = false;
};

SyncMonitor::SyncMonitor() : state_(std::make_shared<State>()) {}

void SyncMonitor::Tick(TroupeNode& node) {
  constexpr Duration kAnswerTimeout = absl::Seconds(1);
  {
    MutexLock lock(state_->mutex);
    if (!state_->check.has_value()) state_->check.emplace(node.identity().id);
    if (state_->check->synced() || state_->observing) return;
    state_->check->SkipIfApplicationNode(node.map());
    if (state_->check->synced()) return;
    state_->observing = true;
  }
  const auto update = [state = state_, members = node.members(),
                       now = node.system().executor().Now()](const PlacementSnapshot& snapshot) {
    MutexLock lock(state->mutex);
    state->check->Update(snapshot, members, now);
    state->observing = false;
  };
  node.placement_observer().Observe(kAnswerTimeout, update);
}

std::string SyncMonitor::WhyNotSynced() const {
  MutexLock lock(state_->mutex);
  return state_->check.has_value() ? state_->check->why_not() : SyncCheck::kNotChecked;
}

}  // namespace troupe
