#include "kvstore/storage/state_holds.h"

namespace troupe {

StateHold StateHolds::Hold(StateId state) {
  const auto release = [self = shared_from_this(), state](const void*) {
    MutexLock lock(self->mutex_);
    if (--self->holders_.at(state) == 0) ++self->releases_;
  };
  MutexLock lock(mutex_);
  ++holders_[state];
  return {this, release};
}

std::vector<StateId> StateHolds::Released() const {
  MutexLock lock(mutex_);
  std::vector<StateId> released;
  for (const auto& [state, holders] : holders_) {
    if (holders == 0) released.push_back(state);
  }
  return released;
}

void StateHolds::Forget(StateId state) {
  MutexLock lock(mutex_);
  if (const auto found = holders_.find(state); found != holders_.end() && found->second == 0) holders_.erase(found);
}

uint64_t StateHolds::releases() const {
  MutexLock lock(mutex_);
  return releases_;
}

}  // namespace troupe
