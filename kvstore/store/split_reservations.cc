#include "kvstore/store/split_reservations.h"

#include <algorithm>
#include <vector>

namespace troupe {

ChildStates SplitReservations::Add(const ShardMap& map, ShardId parent, StateId first, StateHolds& holds) {
  struct HeldStates {
    std::vector<split::ChildState> children;
    std::vector<StateHold> holds;
  };
  const auto held = std::make_shared<HeldStates>();
  for (const ShardId child : map.ChildrenOf(parent)) {
    const StateId state = first + held->children.size();
    held->children.push_back({child, map.RangeOf(child), state});
    held->holds.push_back(holds.Hold(state));
    reserved_[state] = {child, held};
  }
  return {held, &held->children};
}

bool SplitReservations::ForgetAbandoned() {
  return std::erase_if(reserved_, [](const auto& each) { return each.second.users.expired(); }) > 0;
}

bool SplitReservations::Prepares(ShardId child) const {
  return std::ranges::any_of(reserved_, [child](const auto& each) { return each.second.child == child; });
}

}  // namespace troupe
