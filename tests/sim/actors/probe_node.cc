// A node with the actors of probe.h, for process tests. ProbeWorld has no lock, so a test may use only one actor.
#include "tests/sim/actors/probe.h"
#include "troupe/node.h"

int main(int argc, char** argv) {
  troupe::test::probe::ProbeWorld world;
  return troupe::NodeMain(argc, argv, troupe::test::probe::ProbeApp(&world, "n1"));
}
