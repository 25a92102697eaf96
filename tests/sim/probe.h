// Virtual actors that do what their messages say: "probe" is durable, and "visitor" is not.
#ifndef TROUPE_TESTS_SIM_PROBE_H_
#define TROUPE_TESTS_SIM_PROBE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/app/app.h"
#include "cluster/app/messages.h"
#include "tests/sim/probe.pb.h"

TROUPE_REPLY(troupe::test::probe::Act, troupe::test::probe::Log);
TROUPE_REPLY(troupe::test::probe::Relay, troupe::test::probe::Log);
TROUPE_REPLY(troupe::test::probe::Read, troupe::test::probe::Log);

namespace troupe::test::probe {

// What the actors of all nodes share with their test. Nothing here is undone with a turn.
struct ProbeWorld {
  // "ACTOR on NODE" for an activation, and "ACTOR idle", "memory", "moved" or "failed" for a passivation.
  std::vector<std::string> hooks;
  // The text of each Act whose handler has begun.
  std::vector<std::string> runs;
  std::vector<std::string> traceparents;  // one for each run

  bool broken = false;
  bool activation_fails = false;
  bool upgrade_fails = false;
  uint32_t schema_version = 1;
  size_t memory_usage = 0;
};

inline constexpr Duration kProbeIdleTimeout = absl::Seconds(20);

App ProbeApp(ProbeWorld* world, const std::string& node);

}  // namespace troupe::test::probe

#endif  // TROUPE_TESTS_SIM_PROBE_H_
