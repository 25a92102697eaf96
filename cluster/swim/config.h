// Times and limits of the membership protocol. The defaults are for a LAN.
#ifndef TROUPE_CLUSTER_SWIM_CONFIG_H_
#define TROUPE_CLUSTER_SWIM_CONFIG_H_

#include <cstddef>
#include <cstdint>

#include "actor/base/time.h"

namespace troupe::swim {

struct Config {
  // One member is probed per period. With three nodes a killed one is dead everywhere after 2.5 to 4 s.
  Duration probe_period = absl::Milliseconds(500);
  // The timeout is well above a round trip and well below the period; the rest of the period is for the indirect probe.
  Duration probe_timeout = absl::Milliseconds(200);
  int indirect_checks = 3;
  // A suspect has alpha * max(1, log10 n) periods to refute when enough others suspect it too, and up to beta times
  // that when they do not. Smaller values find a death sooner, and are wrong more often.
  int suspicion_alpha = 4;
  int suspicion_beta = 6;
  // A fact is sent on lambda * ceil(log10(n + 1)) times.
  int retransmit_lambda = 4;
  // Facts are passed on once in this time. A tick without news sends nothing.
  Duration gossip_period = absl::Milliseconds(200);
  int gossip_fanout = 3;
  size_t gossip_updates = 16;  // the most facts in one message
  // Dead members still get news for this long, so that one that was declared dead by mistake soon hears of it.
  Duration gossip_to_the_dead = absl::Seconds(30);
  // The whole table is exchanged with one member once in this time; less often above 32 members.
  Duration sync_period = absl::Seconds(10);
  // Once in this time the table is sent to one dead member, and to one seed whose address is that of no active member:
  // so two halves of a partition find each other again.
  Duration dead_contact_period = absl::Seconds(5);
  // Members that are dead or have left are remembered for this long. A forgotten member is not contacted any more, and
  // its generation may be given again.
  Duration remember_gone = absl::Hours(24);
  // Among those that left more than gossip_to_the_dead ago, only the latest are remembered.
  size_t max_left = 128;
  // Seeds are asked again after this time, which doubles each time up to the limit.
  Duration join_retry = absl::Milliseconds(500);
  Duration join_retry_limit = absl::Seconds(2);
  Duration no_answer_first = absl::Seconds(3);
  Duration no_answer_again = absl::Seconds(10);
  // An answer to a join request counts for this long after the question.
  Duration join_answer_limit = absl::Seconds(5);

  // The highest value of Lifeguard's local health multiplier.
  int max_health = 8;
  // The most members besides this node. Any more are dropped and counted.
  size_t max_members = 10'000;
  size_t max_seeds = 64;
  // The most joins that wait for a sign of life from the present holder of their name or address.
  size_t max_held_joins = 16;
  // The most pings that are under way for other nodes.
  size_t max_relays = 1024;
  // The most joins in a second that would add a member. Any more are dropped and counted; a real joiner asks again.
  int max_new_members = 64;
  // The operator is told of the same rival for a name only once in this time, and of at most max_conflicts rivals.
  Duration conflict_again = absl::Minutes(1);
  size_t max_conflicts = 64;

  // The newest cluster version that this node supports, which it names when it joins. See Swim::RequireVersion.
  uint32_t version = 0;
};

// A message that is beyond one of these limits is dropped and counted.
inline constexpr size_t kMaxNameBytes = 64;
inline constexpr size_t kMaxAddressBytes = 255;
inline constexpr size_t kIdBytes = 32;
inline constexpr size_t kMaxClusterIdBytes = 64;
inline constexpr size_t kMaxRefusalBytes = 1024;
inline constexpr size_t kMaxGossipUpdates = 64;
inline constexpr size_t kMaxTableUpdates = 10'001;
// The highest generation and incarnation: far above what counting reaches, far below what overflows.
inline constexpr uint64_t kMaxCount = uint64_t{1} << 61;
// The furthest that a fact may be ahead of what is known here. A forged fact beyond that would take the member to the
// end of counting, where it could neither refute nor come back.
inline constexpr uint64_t kMaxLead = uint64_t{1} << 20;

}  // namespace troupe::swim

#endif  // TROUPE_CLUSTER_SWIM_CONFIG_H_
