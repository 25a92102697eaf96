// Chooses the one node that bootstraps a cluster, among N nodes that know each other's addresses. A pure state machine,
// and the main header of cluster/bootstrap.
//
// Each node polls all N addresses in rounds, its own included, and passes each round's answers to its Election:
//
//   - If any node is in a cluster, this one joins it.
//   - Once all N answer with equal settings, this node promises itself to the set of their IDs, whose lowest is the
//     candidate.
//   - The candidate bootstraps once all N, in one round, report the promise that it had made before that round.
//
// No timeout ever bootstraps. A wiped node returns with a new ID, so promises have to change. That is safe because a
// candidate makes no promise after it has decided to bootstrap, and every other candidate needs one from its address.
//
// Read next: server/runtime/bootstrap.h, which drives it.
#ifndef TROUPE_CLUSTER_BOOTSTRAP_ELECTION_H_
#define TROUPE_CLUSTER_BOOTSTRAP_ELECTION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe::bootstrap {

// What a node answers to a poll.
struct NodeState {
  enum class Phase : uint8_t {
    kJoining,  // it waits to be admitted to a cluster, and takes no part in an election
    kElecting,
    kMember,
  };

  std::string id;
  std::string name;
  Phase phase = Phase::kJoining;
  std::map<std::string, std::string> settings = {};  // by flag; all N nodes must agree on them
  std::vector<std::string> promise = {};             // node IDs in ascending order; empty before the first promise
};

// An entry for each of the N addresses: the answer, or why there was none.
using Round = std::map<std::string, absl::StatusOr<NodeState>>;

struct Decision {
  enum class Action : uint8_t {
    kWait,
    kPromise,  // save state().promise, and only then report it and start the next round
    kJoin,
    kBootstrap,
  };

  Action action = Action::kWait;
  // For kWait, in words for the operator.
  std::string cause = {};
  std::string remedy = {};
};

class Election {
 public:
  // `self.promise` is the one that was saved last.
  explicit Election(NodeState self) : self_(std::move(self)) { self_.phase = NodeState::Phase::kElecting; }

  // The round's polls must have been sent after the previous call returned. kJoin and kBootstrap are final.
  Decision OnRound(const Round& round);

  const NodeState& state() const { return self_; }

 private:
  std::optional<Decision> FindMisconfiguration(const Round& round) const;

  NodeState self_;
};

}  // namespace troupe::bootstrap

#endif  // TROUPE_CLUSTER_BOOTSTRAP_ELECTION_H_
