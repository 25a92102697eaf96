// Decides whether a cluster was bootstrapped by mistake. Pure.
//
// A node that starts on an empty directory without --join cannot know whether it has lost its volume. Its former peers
// know: they keep calling its address. So the node begins on probation, and serves until one of these happens:
//
//   another cluster calls it as a member   quarantined: it serves no data until an operator decides
//   another node joins it                  established: no claim can stop it any more
//   it has run for an hour                 established
//
// The nodes that --bootstrap-expect has elected may all have lost their volumes, while other members of their former
// cluster still run. So each of them is on probation, and since they join each other, only the hour establishes them.
//
// The hour is counted in timer ticks and adds up over restarts, so neither downtime nor the wall clock shortens it.
// Names play no part, because clients find a node by its address.
//
// Read next: quarantine.h.
#ifndef TROUPE_SERVER_NODE_PROBATION_H_
#define TROUPE_SERVER_NODE_PROBATION_H_

#include <optional>
#include <string>

#include "cluster/node_identity.h"
#include "cluster/swim/message.h"

namespace troupe {

// By default, that of an established node.
struct Probation {
  static Probation Begin() { return {.minutes_left = 60}; }
  // `cluster_id` is empty for a node that has yet to join the winner of the election.
  static Probation BeginElected(const std::string& cluster_id) {
    return {.minutes_left = Begin().minutes_left, .elected = true, .elected_cluster = cluster_id};
  }

  bool quarantined() const { return !claimed_by.empty(); }
  bool established() const { return !quarantined() && minutes_left == 0; }
  bool undecided() const { return !quarantined() && !established(); }

  // These change nothing once it is decided.
  void OnMinute();
  void OnGossip(const NodeIdentity& self, const swim::Message& message);
  void OnHeartbeat(const NodeIdentity& self, const std::string& cluster_id, const std::string& sender);

  bool operator==(const Probation&) const = default;

  unsigned minutes_left = 0;
  std::string claimed_by = {};  // the address of a node of the other cluster
  bool elected = false;
  std::string elected_cluster = {};  // the ID of an elected node's cluster, once the node has been admitted to it
};

// What a quarantined node replies in place of SWIM. It shows itself to the other cluster, and admits no node, since
// that node would serve its data.
std::optional<swim::Message> ReplyFromQuarantine(const NodeIdentity& self, const swim::Message& message);

}  // namespace troupe

#endif  // TROUPE_SERVER_NODE_PROBATION_H_
