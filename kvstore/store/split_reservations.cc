#include "kvstore/store/split_reservations.h"

#include <algorithm>

namespace troupe {

ChildStates SplitReservations::Add(const ShardMap& map, ShardId parent, StateId first) {
  auto children = std::make_shared<std::vector<split::ChildState>>();
  for (const ShardId child : map.ChildrenOf(parent)) {
    const StateId state = first + children->size();
    children->push_back({child, map.RangeOf(child), state});
    reserved_[state] = {child, children};
  }
  return children;
}

std::vector<StateId> SplitReservations::TakeAbandoned() {
  std::vector<StateId> abandoned;
  for (const auto& [state, reserved] : reserved_) {
    if (reserved.users.expired()) abandoned.push_back(state);
  }
  for (const StateId state : abandoned) reserved_.erase(state);
  return abandoned;
}

bool SplitReservations::Prepares(ShardId child) const {
  return std::ranges::any_of(reserved_, [child](const auto& each) { return each.second.child == child; });
}

}  // namespace troupe
