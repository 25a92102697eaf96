#include "actor/executor/thread_placement.h"

#include <algorithm>
#include <string>
#include <vector>

#include "actor/executor/cpu_list.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Two sockets of 32 cores with two threads each. CPUs 0-31 and 64-95 are on node 0, and n and n + 64 share a core.
CpuTopology TwoSockets() {
  CpuTopology topology(128);
  for (int cpu = 0; cpu < 128; ++cpu) topology[cpu] = {.cpu = cpu, .core = cpu % 64, .numa_node = cpu % 64 / 32};
  return topology;
}

absl::StatusOr<ThreadPlacement> Place(ThreadExecutorOptions options, const std::string& allowed = "0-127") {
  if (options.topology.empty()) options.topology = TwoSockets();
  const std::vector<int> cpus = ParseCpuList(allowed).value();
  return PlaceThreads(options, cpus, static_cast<int>(cpus.size()));
}

std::vector<int> CpusOf(const std::vector<WorkerPlacement>& workers) {
  std::vector<int> cpus;
  for (const WorkerPlacement& worker : workers) {
    EXPECT_EQ(worker.cpus.size(), 1u);
    cpus.push_back(worker.cpus.at(0));
  }
  return cpus;
}

std::vector<int> Pinned(int workers, const std::string& allowed) {
  return CpusOf(Place({.workers = workers, .pin_workers = true}, allowed).value().workers);
}

TEST(ThreadPlacementTest, ByDefaultNothingIsBound) {
  const ThreadPlacement placement = Place({.dispatchers = {{.name = "reports"}}}).value();
  EXPECT_TRUE(placement.workers.empty());
  EXPECT_TRUE(placement.dispatchers.at(0).empty());
  EXPECT_TRUE(placement.other_cpus.empty());
}

TEST(ThreadPlacementTest, WorkersTakeEachPhysicalCoreBeforeASecondThreadOfAny) {
  EXPECT_EQ(FormatCpuList(Pinned(32, "0-127")), "0-31");
  EXPECT_EQ(FormatCpuList(Pinned(64, "0-127")), "0-63");
  EXPECT_EQ(FormatCpuList(Pinned(0, "0-127")), "0-127");
  // The first thread of core 2 is not allowed, so its second one counts as a core.
  EXPECT_THAT(Pinned(0, "0-1,40,64-66,104"), ElementsAre(0, 1, 66, 40, 64, 65, 104));
}

TEST(ThreadPlacementTest, WorkersFillOneNumaNodeFirstHoweverTheCpusAreNumbered) {
  CpuTopology alternating(64);
  for (int cpu = 0; cpu < 64; ++cpu) alternating[cpu] = {.cpu = cpu, .core = cpu, .numa_node = cpu % 2};
  const ThreadPlacement placement = Place({.pin_workers = true, .topology = alternating}, "2-7").value();
  EXPECT_THAT(CpusOf(placement.workers), ElementsAre(2, 4, 6, 3, 5, 7));
  for (const WorkerPlacement& worker : placement.workers) EXPECT_EQ(worker.numa_node, worker.cpus[0] % 2);
}

TEST(ThreadPlacementTest, WithinOneNumaNodeWorkersNeedNoMemoryOfTheirOwn) {
  EXPECT_EQ(Place({.pin_workers = true}, "32-63").value().workers.at(0).numa_node, std::nullopt);
}

TEST(ThreadPlacementTest, MoreWorkersThanCpusShareThemEvenly) {
  EXPECT_THAT(Pinned(7, "0,32,64"), ElementsAre(0, 32, 64, 0, 32, 64, 0));
}

TEST(ThreadPlacementTest, AQuotaLimitsTheWorkersAndUnknownCpusCountAsCores) {
  EXPECT_THAT(CpusOf(PlaceThreads({.pin_workers = true}, {3, 5, 7}, 2).value().workers), ElementsAre(3, 5));
}

TEST(ThreadPlacementTest, AListLimitsTheSharedWorkersWithOrWithoutPinning) {
  EXPECT_THAT(CpusOf(Place({.pin_workers = true, .cpus = "8-9,72"}).value().workers), ElementsAre(8, 9, 72));
  const ThreadPlacement floating = Place({.cpus = "8-9"}).value();
  ASSERT_EQ(floating.workers.size(), 2u);
  EXPECT_THAT(floating.workers[1].cpus, ElementsAre(8, 9));
  EXPECT_TRUE(floating.other_cpus.empty());
}

TEST(ThreadPlacementTest, ADispatcherHasItsCpusToItselfAndTheirCoresAreUsedLast) {
  const ThreadPlacement placement =
      Place({.dispatchers = {{.name = "reports"}, {.name = "quotes", .workers = 2, .cpus = "0-1", .busy_wait = true}},
             .pin_workers = true},
            "0-2,32,64-66")
          .value();
  EXPECT_TRUE(placement.dispatchers.at(0).empty());
  EXPECT_THAT(CpusOf(placement.dispatchers.at(1)), ElementsAre(0, 1));
  EXPECT_THAT(CpusOf(placement.workers), ElementsAre(2, 32, 64, 65, 66));
  EXPECT_EQ(FormatCpuList(placement.other_cpus), "2,32,64-66");
}

TEST(ThreadPlacementTest, ListsThatCannotBeUsedAreRefusedWithTheCause) {
  const auto error = [](const ThreadExecutorOptions& options) { return Place(options, "0-3").status().ToString(); };
  EXPECT_EQ(error({.cpus = "3-1"}), R"(INVALID_ARGUMENT: "3-1" ends before it begins; list CPUs as in 0-3,8)");
  EXPECT_EQ(error({.cpus = "2-5"}),
            "FAILED_PRECONDITION: CPUs 4-5 are not allowed: the machine, the CPU affinity and the cpuset allow only "
            "the list 0-3; choose among those");
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .cpus = "9"}}}), HasSubstr("dispatcher a: CPU 9 is not allowed"));
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .cpus = "1"}, {.name = "b", .cpus = "1-2"}}}),
              HasSubstr("dispatcher b: CPU 1 is taken by a dispatcher"));
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .cpus = "1"}}, .cpus = "0-1"}), HasSubstr("CPU 1 is taken"));
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .cpus = "0-3"}}}), HasSubstr("leave one for the shared workers"));
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .busy_wait = true}}}), HasSubstr("needs CPUs of its own"));
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .workers = 2, .cpus = "1", .busy_wait = true}}}),
              HasSubstr("needs a CPU for each of its 2 workers"));
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .workers = 0}}}), HasSubstr("needs a worker"));
}

TEST(ThreadPlacementTest, ASystemWithoutAffinityRefusesEachWayToAskForCpus) {
  const auto error = [](const ThreadExecutorOptions& options) {
    return PlaceThreads(options, /*allowed=*/{}, /*processors=*/4).status().ToString();
  };
  const auto is_refusal = HasSubstr("FAILED_PRECONDITION: CPU affinity is not available on this system");
  EXPECT_THAT(error({.pin_workers = true}), is_refusal);
  EXPECT_THAT(error({.cpus = "0"}), is_refusal);
  EXPECT_THAT(error({.dispatchers = {{.name = "a", .cpus = "1"}}}), is_refusal);
  EXPECT_EQ(error({.dispatchers = {{.name = "a"}}}), "OK");
}

TEST(ThreadPlacementTest, ARepeatedNameIsRefusedIfItWouldWasteCpus) {
  const auto error = [](const ThreadExecutorOptions& options) { return Place(options, "0-3").status().ToString(); };
  EXPECT_THAT(error({.dispatchers = {{.name = "a"}, {.name = "a", .cpus = "1"}}}),
              HasSubstr("a: an earlier one has this name"));
  EXPECT_EQ(error({.dispatchers = {{.name = "a"}, {.name = "a"}}}), "OK");
}

}  // namespace
}  // namespace troupe
