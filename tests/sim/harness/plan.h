// A plan says what happens to a simulated cluster, and when: a list of lines that people write and seeds generate
// alike.
//
//   # virtual time, node, verb, arguments; words are separated by spaces, '#' begins a comment
//   100ms  n1  set user:1 ada
//   1.5s   n1  get user:1
//   2s     n1  kill
//   2.1s   n1  start
//
// Verbs: start; kill (as by SIGKILL); fail-disk (the node's next commit fails); isolate (nothing passes between it and
// the others); heal (all links again, whatever node the line names); freeze TIME (as by SIGSTOP); set KEY VALUE; get
// KEY; del KEY; cas KEY OLD NEW; list PREFIX; wipe (kill, and attach an empty volume); remount (kill, and attach the
// original volume, or the snapshot); snapshot (of the volume); clone (copies the volume of n1 to the node clone-n1);
// set-ttl KEY TIME; exists KEY (reads a key that has a TTL). A request goes to the service of the node that the line
// names.
//
// A plan is drawn before the run, from a random stream of its own, so a line can be taken out without shifting any
// other: that is how a failing run is made small. Print and Parse are each other's inverse.
#ifndef TROUPE_TESTS_SIM_HARNESS_PLAN_H_
#define TROUPE_TESTS_SIM_HARNESS_PLAN_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/random.h"
#include "actor/base/time.h"

namespace troupe::sim {

struct PlanLine {
  Duration at;
  std::string node;
  std::string verb;
  std::vector<std::string> arguments;

  bool operator==(const PlanLine&) const = default;
};
using Plan = std::vector<PlanLine>;

// Fails with kInvalidArgument, which names the line at fault.
absl::StatusOr<Plan> ParsePlan(std::string_view text);
std::string PrintPlan(const Plan& plan);
// The TIME argument of a freeze or set-ttl line.
Duration DurationOf(const PlanLine& line);

struct PlanShape {
  int nodes = 1;
  int requests = 200;
  int keys = 20;
  Duration length = absl::Seconds(10);
  // The number of kills and disk failures, each followed by a start.
  int crashes = 4;
  // The number of times that a node is isolated for a while.
  int cuts = 0;
  // The number of times that a node is frozen, for up to 3 s.
  int freezes = 0;
  // The number of times that one node runs alone for up to a minute, and is away while the others return.
  int quorum_losses = 0;
  // The number of times that all nodes stop and start again, each at a time of its own.
  int staggered_restarts = 0;
  // The number of times that one node loses its volume. The first comes within `first_wipe`, the others within the few
  // seconds in which the node receives snapshots. Sometimes the original volume then returns.
  int wipes = 0;
  Duration first_wipe = length;
  // The number of keys that are set with a TTL, and read shortly before it is over.
  int ttl_keys = 0;
  // One node runs for a while on an old snapshot of its volume, and an old clone of one is started. This needs a length
  // above 25 s, and no wipes.
  bool stale_copies = false;
};

// All nodes are started at time 0, n1 first. Values are unique, so that a read tells which write it saw. The plan is
// sorted by time.
Plan DrawPlan(Random random, const PlanShape& shape);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_PLAN_H_
