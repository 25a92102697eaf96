// Virtual actors that do what their messages say: "probe" is durable, and "visitor" is not.
#ifndef TROUPE_TESTS_SIM_ACTORS_PROBE_H_
#define TROUPE_TESTS_SIM_ACTORS_PROBE_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "actor/message/future.h"
#include "cluster/app/app.h"
#include "cluster/app/messages.h"
#include "tests/sim/probe.pb.h"

TROUPE_REPLY(troupe::test::probe::Act, troupe::test::probe::Log);
TROUPE_REPLY(troupe::test::probe::Relay, troupe::test::probe::Log);
TROUPE_REPLY(troupe::test::probe::Hold, troupe::test::probe::Log);
TROUPE_REPLY(troupe::test::probe::Read, troupe::test::probe::Log);

namespace troupe::test::probe {

inline constexpr Duration kProbeIdleTimeout = absl::Seconds(20);

struct HeldTurn {
  std::string actor;
  Reply<void> release;
  std::stop_token stop;
};

// What the actors of all nodes share with their test. Nothing here is undone with a turn.
struct ProbeWorld {
  // "ACTOR on NODE" for an activation, and "ACTOR idle", "memory" and so on for a passivation.
  std::vector<std::string> hooks;
  // The text of each Act whose handler has begun.
  std::vector<std::string> runs;
  std::vector<std::string> traceparents;  // one for each run
  std::vector<std::string> message_ids;   // likewise
  std::vector<uint32_t> attempts;         // likewise
  std::vector<HeldTurn> held;

  // These two are read when a node starts.
  VirtualOptions options{.idle_timeout = kProbeIdleTimeout};
  std::set<std::string> nodes_without_relay;

  bool broken = false;
  bool activation_fails = false;
  bool upgrade_fails = false;
  uint32_t schema_version = 1;
  size_t memory_usage = 0;
};

App ProbeApp(ProbeWorld* world, const std::string& node);

}  // namespace troupe::test::probe

#endif  // TROUPE_TESTS_SIM_ACTORS_PROBE_H_
