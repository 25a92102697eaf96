#include "actor/topology/topology.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "actor/executor/affinity.h"
#include "actor/executor/cpu_list.h"
#include "actor/executor/thread_placement.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;

// Returns "CPU@NODE" for each pinned worker.
std::vector<std::string> PinOn(const std::string& machine, const std::string& allowed, int workers) {
  const ThreadExecutorOptions options{
      .workers = workers, .pin_workers = true, .topology = SyntheticCpuTopology(machine).value()};
  const ThreadPlacement placement = PlaceThreads(options, ParseCpuList(allowed).value(), 128).value();
  std::vector<std::string> places;
  places.reserve(placement.workers.size());
  for (const WorkerPlacement& worker : placement.workers) {
    places.push_back(FormatCpuList(worker.cpus) + "@" + std::to_string(worker.numa_node.value_or(-1)));
  }
  return places;
}

TEST(CpuTopologyTest, TwoSocketsOfThirtyTwoCoresGetAWorkerOnEachCore) {
  const std::vector<std::string> places = PinOn("package:2 [numa] core:32 pu:2", "0-127", 64);
  ASSERT_EQ(places.size(), 64u);
  for (int i = 0; i < 64; ++i) EXPECT_EQ(places[i], std::to_string(2 * i) + "@" + std::to_string(i / 32));
}

TEST(CpuTopologyTest, ARestrictedSetKeepsItsCoresAndNodes) {
  EXPECT_THAT(PinOn("package:2 [numa] core:32 pu:2", "61-66", 0),
              ElementsAre("61@0", "62@0", "64@1", "66@1", "63@0", "65@1"));
}

TEST(CpuTopologyTest, TheSystemsNumbersAreUsedAndNotThoseOfHwloc) {
  EXPECT_THAT(PinOn("package:2 [numa] core:2 pu:2(indexes=0,4,2,6,1,5,3,7)", "0-7", 5),
              ElementsAre("0@0", "2@0", "1@1", "3@1", "4@0"));
}

TEST(CpuTopologyTest, ASocketMayHaveSeveralNumaNodes) {
  EXPECT_THAT(PinOn("package:2 l3:2 [numa] core:16 pu:1", "15-16,47-48", 0),
              ElementsAre("15@0", "16@1", "47@2", "48@3"));
}

TEST(CpuTopologyTest, AMalformedDescriptionIsRefused) {
  EXPECT_TRUE(absl::IsInvalidArgument(SyntheticCpuTopology("package:many").status()));
}

TEST(CpuTopologyTest, ThisMachineHasAllAllowedCpus) {
  const std::vector<int> allowed = AllowedCpus();
  const CpuTopology topology = ReadCpuTopology().value();
  std::set<int> cpus;
  for (const CpuLocation& location : topology) cpus.insert(location.cpu);
  EXPECT_TRUE(std::ranges::includes(cpus, allowed));
  EXPECT_EQ(AllowedCpus(), allowed);
}

}  // namespace
}  // namespace troupe
