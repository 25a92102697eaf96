#include "actor/base/block_allocator.h"

#include <algorithm>
#include <cstdint>
#include <memory>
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

TEST(BlockAllocatorTest, ObjectsInCacheLinesShareNoLine) {
  struct Small : InCacheLines {
    char bytes[48];
  };
  std::vector<std::unique_ptr<Small>> objects(3 * kMagazine);
  for (std::unique_ptr<Small>& object : objects) {
    object = std::make_unique<Small>();
    EXPECT_EQ(reinterpret_cast<uintptr_t>(object.get()) % 64, 0u);
  }
}

TEST(BlockAllocatorTest, BlocksGoBackToTheirNumaNodeWhicheverThreadFreesThem) {
  constexpr size_t kBytes = 1008, kCount = 20 * kMagazine;
  // Frees `to_free` on a thread of this node, and then allocates.
  const auto on_node = [](int node, const std::vector<void*>& to_free, size_t count) {
    std::vector<void*> blocks(count);
    std::thread([&] {
      UseBlocksOfNumaNode(node);
      for (void* block : to_free) FreeBlock(block, kBytes);
      for (void*& block : blocks) block = AllocateBlock(kBytes);
    }).join();
    return blocks;
  };
  const auto count_among = [](const std::vector<void*>& blocks, const std::vector<void*>& among) {
    return static_cast<size_t>(std::ranges::count_if(blocks, [&](void* b) { return std::ranges::count(among, b); }));
  };
  const std::vector<void*> of_first = on_node(0, {}, kCount);
  std::vector<void*> mixed = on_node(1, {}, kCount);
  mixed.insert(mixed.end(), of_first.begin(), of_first.end());
  std::shuffle(mixed.begin(), mixed.begin() + kCount * 3 / 2, std::mt19937(1));

  // Only the two magazines at hand are reused where they were freed.
  const std::vector<void*> on_second = on_node(1, mixed, 2 * kCount);
  EXPECT_EQ(count_among(on_second, of_first), 2 * kMagazine);
  const std::vector<void*> on_first = on_node(0, {}, 2 * kCount);
  EXPECT_EQ(count_among(on_first, of_first), kCount - 2 * kMagazine);
  EXPECT_EQ(count_among(on_first, mixed), kCount - 2 * kMagazine);
  on_node(0, on_second, 0);
  on_node(1, on_first, 0);
}
#endif

}  // namespace
}  // namespace troupe::internal
