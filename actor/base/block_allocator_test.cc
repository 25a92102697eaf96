#include "actor/base/block_allocator.h"

#include <algorithm>
#include <cstdint>
#include <random>
#include <set>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace troupe::internal {
namespace {

constexpr uint64_t kEnd = uint64_t{1} << kBlockAddressBits;

TEST(BlockAllocatorTest, MemoryFitsAMailboxUpToTheLastByteBelowTheBound) {
  EXPECT_TRUE(FitsBlockAddresses(kBlockGrain, 1024));
  EXPECT_TRUE(FitsBlockAddresses(kEnd - 4096, 4096));
  EXPECT_FALSE(FitsBlockAddresses(kEnd - 4096, 4097));
  EXPECT_FALSE(FitsBlockAddresses(kEnd, 16));
  EXPECT_FALSE(FitsBlockAddresses(~uint64_t{0} - 15, 16));
}

TEST(BlockAllocatorTest, MemoryThatAMailboxCannotReferToEndsTheProcess) {
  auto* const beyond = reinterpret_cast<void*>(kEnd + 64);
  EXPECT_DEATH(CheckBlockAddresses(beyond, 64), "a mailbox cannot refer to: it has room for 48 bits");
}

TEST(BlockAllocatorTest, BlocksOfEachSizeAreApartAlignedAndFreedByAnyThread) {
  for (size_t bytes : {size_t{1}, size_t{16}, size_t{17}, size_t{1024}, size_t{4096}}) {
    std::vector<void*> blocks;
    for (size_t i = 0; i < 3 * kMagazine; ++i) {
      void* block = AllocateBlock(bytes);
      EXPECT_EQ(reinterpret_cast<uintptr_t>(block) % kBlockGrain, 0u);
      *static_cast<unsigned char*>(block) = static_cast<unsigned char>(i);
      blocks.push_back(block);
    }
    for (size_t i = 0; i < blocks.size(); ++i) {
      EXPECT_EQ(*static_cast<unsigned char*>(blocks[i]), static_cast<unsigned char>(i));
    }
    std::thread([&] {
      for (void* block : blocks) FreeBlock(block, bytes);
    }).join();
  }
}

#ifndef __SANITIZE_ADDRESS__  // under which all blocks come from the heap
TEST(BlockAllocatorTest, BlocksInUseComeToLieTogetherAgainAfterManyWereFreedInAnyOrder) {
  constexpr size_t kBytes = 64, kPage = 4096, kInUse = 2'000;
  std::vector<void*> blocks(200'000);
  for (void*& block : blocks) block = AllocateBlock(kBytes);
  ASSERT_EQ(std::set(blocks.begin(), blocks.end()).size(), blocks.size());
  std::shuffle(blocks.begin(), blocks.end(), std::mt19937(1));

  for (int round = 0; round < 300; ++round) {
    for (void* block : blocks) FreeBlock(block, kBytes);
    blocks.resize(kInUse);
    for (void*& block : blocks) block = AllocateBlock(kBytes);
  }

  std::set<uintptr_t> pages;
  for (void* block : blocks) pages.insert(reinterpret_cast<uintptr_t>(block) / kPage);
  EXPECT_LT(pages.size(), kInUse / 10);
  for (void* block : blocks) FreeBlock(block, kBytes);
}
#endif

}  // namespace
}  // namespace troupe::internal
