// Memory for objects that come and go with every message: blocks of fixed sizes, kept by the thread that freed them.
//
// Blocks are cut from slabs, and a new magazine holds neighbours, in the order of their addresses. Use shuffles them,
// and a mailbox whose messages lie all over the memory is several times slower. So magazines are taken apart now and
// then, and their blocks go back to their slabs.
//
// Each NUMA node has slabs and depots of its own, for the threads that are pinned there. A thread reuses the last two
// magazines that it has freed, wherever their blocks came from, since they are in its cache. Further blocks go back to
// their own node's depot.
//
//   Threads:  any thread may allocate, and any other may free. Blocks move between threads in magazines of 64 through a
//             central depot (Bonwick and Adams, Magazines and Vmem, USENIX 2001, section 3), so a lock is taken at most
//             once in 64 times.
//   Limits:   blocks over kLargestBlock come from the heap. Memory that was taken for blocks is never given back. All
//             addresses must lie below 2^48, since a mailbox packs an address and its depth into one word. Linux on
//             x86-64 and arm64 gives out no higher address unless a program asks for one.
//
// Under AddressSanitizer all blocks come from the heap, so that it sees each use after free.
#ifndef TROUPE_ACTOR_BASE_BLOCK_ALLOCATOR_H_
#define TROUPE_ACTOR_BASE_BLOCK_ALLOCATOR_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

namespace troupe::internal {

// The alignment of blocks, and the step between their sizes, in bytes.
inline constexpr size_t kBlockGrain = 16;
inline constexpr size_t kLargestBlock = 1024;
inline constexpr int kBlockAddressBits = 48;

// Whether all addresses of this memory fit into kBlockAddressBits.
constexpr bool FitsBlockAddresses(uint64_t begin, size_t bytes) {
  constexpr uint64_t kEnd = uint64_t{1} << kBlockAddressBits;
  return begin < kEnd && bytes <= kEnd - begin;
}
// Ends the process if the addresses do not fit, otherwise returns `memory`. Called once for each piece of memory that
// the heap gives, not for each block.
void* CheckBlockAddresses(void* memory, size_t bytes);

struct Block {
  Block* next;
};

// The blocks of one size that a thread has at hand: the magazine in use, and one full magazine or none.
struct BlockShelf {
  Block* current = nullptr;
  Block* full = nullptr;
  uint32_t count = 0;  // the number of blocks in `current`
};
inline constexpr uint32_t kMagazine = 64;

extern constinit thread_local BlockShelf block_shelves[kLargestBlock / kBlockGrain + 1];

// From now on this thread, which must be pinned to that node, gets its magazines from there.
void UseBlocksOfNumaNode(int node);

void* RefillAndAllocate(size_t size_class);
void PutAwayAndFree(void* memory, size_t size_class);
void* AllocateFromHeap(size_t bytes);
void FreeToHeap(void* block);

[[gnu::always_inline]] inline void* AllocateBlock(size_t bytes) {
#ifdef __SANITIZE_ADDRESS__
  return AllocateFromHeap(bytes);
#else
  if (bytes > kLargestBlock) [[unlikely]] {
    return AllocateFromHeap(bytes);
  }
  const size_t size_class = (bytes + kBlockGrain - 1) / kBlockGrain;
  BlockShelf& shelf = block_shelves[size_class];
  Block* block = shelf.current;
  if (block == nullptr) [[unlikely]] {
    return RefillAndAllocate(size_class);
  }
  shelf.current = block->next;
  __builtin_prefetch(shelf.current, /*for writing*/ 1);
  --shelf.count;
  return block;
#endif
}

// Frees a block that AllocateBlock(bytes) returned.
[[gnu::always_inline]] inline void FreeBlock(void* memory, [[maybe_unused]] size_t bytes) {
#ifdef __SANITIZE_ADDRESS__
  FreeToHeap(memory);
#else
  if (bytes > kLargestBlock) [[unlikely]] {
    return FreeToHeap(memory);
  }
  const size_t size_class = (bytes + kBlockGrain - 1) / kBlockGrain;
  BlockShelf& shelf = block_shelves[size_class];
  // The magazine is put away only when one more block comes: otherwise a single block that comes and goes would move a
  // magazine each time.
  if (shelf.count == kMagazine) [[unlikely]] {
    return PutAwayAndFree(memory, size_class);
  }
  auto* block = static_cast<Block*>(memory);
  block->next = shelf.current;
  shelf.current = block;
  ++shelf.count;
#endif
}

// A base class that puts objects into blocks. A class that is deleted through a base needs a virtual destructor.
class InBlocks {
 public:
  [[gnu::always_inline]] static void* operator new(size_t bytes) { return AllocateBlock(bytes); }
  [[gnu::always_inline]] static void operator delete(void* memory, size_t bytes) { FreeBlock(memory, bytes); }
};

// Like InBlocks, but each object has its cache lines to itself. This is for objects that move to another thread and
// are freed there: both threads then reuse their blocks again and again, and would slow each other down as neighbours.
class InCacheLines {
 public:
  [[gnu::always_inline]] static void* operator new(size_t bytes) { return AllocateBlock(WholeLines(bytes)); }
  [[gnu::always_inline]] static void operator delete(void* memory, size_t bytes) {
    FreeBlock(memory, WholeLines(bytes));
  }

 private:
  static constexpr size_t WholeLines(size_t bytes) { return (bytes + 63) / 64 * 64; }
};

// Like std::make_unique<T>, for classes that exist once per message or callback type. A unique_ptr for each of them
// would add a tenth to the time that actors take to compile.
template <typename Base, typename T, typename... Args>
inline std::unique_ptr<Base> MakeAs(Args&&... args) {
  return std::unique_ptr<Base>(new T(std::forward<Args>(args)...));
}

// An allocator for std::allocate_shared.
template <typename T>
struct BlockAllocator {
  using value_type = T;
  BlockAllocator() = default;
  template <typename U>
  BlockAllocator(const BlockAllocator<U>&) {}
  T* allocate(size_t count) {
    static_assert(alignof(T) <= kBlockGrain);
    return static_cast<T*>(AllocateBlock(count * sizeof(T)));
  }
  void deallocate(T* memory, size_t count) { FreeBlock(memory, count * sizeof(T)); }
  friend bool operator==(const BlockAllocator&, const BlockAllocator&) { return true; }
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_BASE_BLOCK_ALLOCATOR_H_
