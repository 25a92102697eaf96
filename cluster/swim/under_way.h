// What a core has under way: its probe, pings for others, joins that wait, and its own join.
#ifndef TROUPE_CLUSTER_SWIM_UNDER_WAY_H_
#define TROUPE_CLUSTER_SWIM_UNDER_WAY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "actor/base/time.h"
#include "cluster/swim/message.h"

namespace troupe::swim {

// The probe of the present period.
struct Probe {
  uint64_t seq = 0;
  Node target;
  Instant sent;
  Instant timeout;  // the end of the direct probe, when the helpers are asked
  Instant end;
  bool asked_helpers = false;
  std::set<std::string> helpers;
  std::set<std::string> nacked;
};
// A ping on behalf of another member.
struct Relay {
  uint64_t origin_seq = 0;
  std::string origin_address;
  std::string target;
  Instant nack_at;  // Never once the nack is sent
  Instant end;
};
// A join that waits for a sign of life from the holder of its name or address.
struct HeldJoin {
  Node joiner;
  uint64_t incarnation = 0;
  Node holder;
  uint64_t seq = 0;
  Instant ping_again;  // Never once done; one lost ping must not cost a living node its name
  Instant end;
};
// This node's own join: it asks its seeds to let it in.
struct Joining {
  Instant next_ask;
  Duration wait;
  Instant next_complaint;
  std::string last_refusal;
  // The addresses of seeds that have answered in this round that they are of another cluster than this node.
  std::set<std::string> strangers;
  // Whether a later run of this node is known: then only a seed can say which generation is free.
  bool needs_grant = false;
  // When each seed last answered that it is in no cluster, by its advertised address.
  std::map<std::string, Instant> unjoined_seeds = {};
};

}  // namespace troupe::swim

#endif  // TROUPE_CLUSTER_SWIM_UNDER_WAY_H_
