// Bank transfers between durable actors on whole nodes, under crashes, power loss, partitions, freezes, clock jumps,
// stalled disks and replica moves. bank_checker.h lists the checks. The second build of this file plants bugs in the
// actor runtime, and wants each to be found by the check that is made for it.
#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/bank_trial.h"
#include "tools/test_seeds.h"

#ifdef TROUPE_MUTANTS
#include "tests/mutants/activation.h"
#endif

namespace troupe::sim {
namespace {

#ifndef TROUPE_MUTANTS
TEST(BankTest, MoneyIsConservedAndEveryTransferAppliesOnce) {
  constexpr uint64_t kDefaultSeeds = 24;
  const std::vector<uint64_t> seeds = SeedsToRun(kDefaultSeeds);
  const uint64_t count = seeds.size();
  BankCoverage all;
  for (const uint64_t seed : seeds) {
    BankTrial trial(seed);
    EXPECT_EQ(trial.Run(), "") << ReplayCommand(seed);
    trial.AddTo(all);
  }
  std::cout << count << " seeds; transfers: " << all.acknowledged << " acknowledged, " << all.rejected << " rejected, "
            << all.undelivered << " not delivered, " << all.unknown << " unknown, " << all.repeated_replies
            << " with repeated replies, " << all.reminders << " by reminder, " << all.replayed << " replayed; "
            << all.decommissioned << " decommissions, " << all.splits << " splits\n";
  if (count < kDefaultSeeds) return;
  EXPECT_GT(all.splits, count / 4);
  EXPECT_GT(all.acknowledged, 20 * count);
  for (const size_t each : {all.rejected, all.unknown, all.repeated_replies, all.reminders}) EXPECT_GT(each, count);
  for (const size_t each : {all.undelivered, all.replayed, all.decommissioned}) EXPECT_GT(each, count / 24);
}

TEST(BankTest, TheSameSeedIsTheSameRun) {
  BankTrial first(5), second(5);
  EXPECT_EQ(first.Run(), second.Run());
  EXPECT_EQ(first.trace_hash(), second.trace_hash());
}
#else
using durable::ActorMutant;

// Tries a seed that is known to find the bug, and after a change of the code, others.
// Without the fence, money is lost only in the seeds that stall the disks, which are every twelfth.
void ExpectFound(ActorMutant bug, const std::string& check, uint64_t known_seed, uint64_t stride = 1) {
  for (uint64_t i = 0; i <= 1500; ++i) {
    const uint64_t seed = i == 0 ? known_seed : known_seed % stride + i * stride;
    durable::planted_actor_mutant = bug;
    const std::string found = BankTrial(seed).Run();
    durable::planted_actor_mutant = ActorMutant::kNone;
    if (!absl::StrContains(found, check + ": ")) continue;
    std::cout << "seed " << seed << ":\n" << found << "\n";
    EXPECT_EQ(BankTrial(seed).Run(), "") << "without the bug";
    return;
  }
  ADD_FAILURE() << "the check \"" << check << "\" found nothing";
}

TEST(PlantedActorBugsTest, ARemovedFence) { ExpectFound(ActorMutant::kNoFence, "conservation", 426, /*stride=*/12); }
TEST(PlantedActorBugsTest, AnEarlyReply) { ExpectFound(ActorMutant::kEarlyReply, "lost", 2); }
TEST(PlantedActorBugsTest, ALostReceipt) { ExpectFound(ActorMutant::kLostReceipt, "duplicate", 1); }
TEST(PlantedActorBugsTest, AnUncheckedRead) { ExpectFound(ActorMutant::kNoReadCheck, "linearizability", 30); }
TEST(PlantedActorBugsTest, ALostMark) { ExpectFound(ActorMutant::kLostMark, "conservation", 2); }
#endif

}  // namespace
}  // namespace troupe::sim
