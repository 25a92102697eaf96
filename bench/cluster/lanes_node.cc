// troupe-node for measure-lanes: it dials by gRPC the lanes that $GRPC_LANES names, such as "actors,raft".
#include <cstdlib>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "server/runtime/node_main.h"

int main(int argc, char** argv) {
  using troupe::Lane;
  const char* wanted = std::getenv("GRPC_LANES");
  std::set<Lane> lanes;
  for (const auto& [lane, name] : {std::pair{Lane::kControl, "control"},
                                   {Lane::kRaft, "raft"},
                                   {Lane::kActors, "actors"},
                                   {Lane::kBulk, "bulk"},
                                   {Lane::kBeats, "beats"}}) {
    if (wanted != nullptr && absl::StrContains(wanted, name)) lanes.insert(lane);
  }
  return troupe::NodeMain(argc, argv, troupe::App(), {.grpc_lanes = lanes});
}
