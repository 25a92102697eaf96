#include "cluster/swim/live_peers.h"

#include <algorithm>

namespace troupe::swim {

std::vector<Node>::iterator LivePeers::PlaceOf(const std::string& name) {
  return std::lower_bound(nodes_.begin(), nodes_.end(), name,
                          [](const Node& node, const std::string& wanted) { return node.name < wanted; });
}

void LivePeers::Apply(const Event& event) {
  using Kind = Event::Kind;
  const Node& node = event.member.node;
  const auto place = PlaceOf(node.name);
  const bool is_there = place != nodes_.end() && place->name == node.name;
  switch (event.kind) {
    case Kind::kJoined:
    case Kind::kUpdated:
    case Kind::kRefuted:
    case Kind::kSuspected:
      if (is_there) {
        *place = node;
      } else {
        nodes_.insert(place, node);
      }
      return;
    case Kind::kDied:
    case Kind::kLeft:
    case Kind::kForgotten:
      if (is_there) nodes_.erase(place);
      return;
    case Kind::kConflict:
    case Kind::kAdmitted:
    case Kind::kRefused:
    case Kind::kNoAnswer:
    case Kind::kForeign:
    case Kind::kTaken:
    case Kind::kReplaced:
    case Kind::kDiverged:
      return;
  }
}

}  // namespace troupe::swim
