// The messages that members send each other.
#ifndef TROUPE_CLUSTER_SWIM_MESSAGE_H_
#define TROUPE_CLUSTER_SWIM_MESSAGE_H_

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "actor/base/time.h"
#include "cluster/node_identity.h"

namespace troupe::swim {

// One run of one node, and the address at which it serves.
struct Node : NodeRun {
  std::string address;  // host:port

  const NodeRun& run() const { return *this; }
  bool operator==(const Node&) const = default;
};

enum class State : uint8_t { kAlive, kSuspect, kDead, kLeft };
// Whether a member in this state counts: it is probed, it is told news, and its claims to names hold.
inline bool IsActive(State state) { return state == State::kAlive || state == State::kSuspect; }

struct Member {
  Node node;
  // Only the node itself raises its incarnation, to refute. It orders the facts of one generation.
  uint64_t incarnation = 0;
  State state = State::kAlive;
  Instant since;  // when the member came into this state, by the local clock

  bool operator==(const Member&) const = default;
};

// One fact about one member, as gossiped.
struct Update {
  Node node;
  uint64_t incarnation = 0;
  State state = State::kAlive;
  // The name of the member that says so; may be empty when the fact accuses nobody.
  std::string from;

  bool operator==(const Update&) const = default;
};

struct Ping {
  uint64_t seq = 0;
  std::string target;  // the name of the node that is meant, since another may serve at its address now
};
struct PingRequest {
  uint64_t seq = 0;
  Node target;
};
struct Ack {
  uint64_t seq = 0;
};
// The answer of a helper while it has none from the target.
struct Nack {
  uint64_t seq = 0;
};
// A message that carries nothing but gossip.
struct Gossip {};
// A message that carries the sender's whole table.
struct Sync {
  std::vector<Update> table;
  bool answer = false;  // whether this answers a Sync; if not, the receiver sends its own table back
};
struct JoinRequest {
  uint32_t version = 0;  // see Config::version
};
struct JoinAnswer {
  // Empty when the joiner is admitted; otherwise a sentence for the operator.
  std::string refusal;
  bool final = true;        // whether it is of no use to ask again after this refusal
  uint64_t generation = 0;  // granted to the joiner
  // When the joiner is admitted, the sender's whole table. In a refusal one fact, which names the node that is refused:
  // another may serve at the address that it gave.
  std::vector<Update> table;
};

struct Message {
  // The sender's cluster. Empty in the JoinRequest of a node that is in none yet, and when such a node refuses a
  // joiner.
  std::string cluster_id;
  Node from;
  uint64_t incarnation = 0;  // the sender's
  std::variant<Ping, PingRequest, Ack, Nack, Gossip, Sync, JoinRequest, JoinAnswer> body;
  std::vector<Update> gossip;
};

}  // namespace troupe::swim

#endif  // TROUPE_CLUSTER_SWIM_MESSAGE_H_
