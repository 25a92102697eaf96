#include "actor/base/block_allocator.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <memory>
#include <utility>

#include "actor/base/mutex.h"
#include "actor/platform/platform.h"

namespace troupe::internal {
namespace {

constexpr size_t kSizeClasses = kLargestBlock / kBlockGrain + 1;

// An arena is a set of slabs and depots. Arena 0 is for threads that are not pinned to a NUMA node. On a machine with
// more nodes than kNumaArenas, some share an arena.
constexpr size_t kNumaArenas = 16;
constexpr size_t kArenas = 1 + kNumaArenas;
constinit thread_local size_t own_arena = 0;
// Set before the first block of a NUMA arena is handed out, so a thread that holds such a block sees it.
constinit std::atomic<bool> numa_arenas_in_use{false};

// The header of a piece of memory whose rest is blocks of one size. The piece is aligned to its size, so that a block's
// address leads to the header. The blocks begin at a cache line, so that a block of 64 bytes does not straddle two.
struct alignas(64) Slab {
  static constexpr size_t kBytes = 64 << 10;

  static Slab& Of(const Block* block) {
    return *reinterpret_cast<Slab*>(reinterpret_cast<uintptr_t>(block) & ~(kBytes - 1));
  }
  void Put(const void* block) {
    const size_t grain = reinterpret_cast<uintptr_t>(block) % kBytes / kBlockGrain;
    free[grain / 64] |= uint64_t{1} << grain % 64;
    words_with_free |= uint64_t{1} << grain / 64;
  }
  // Takes the free block with the lowest address. There must be one.
  Block* Take() {
    const int word = std::countr_zero(words_with_free);
    const int grain = word * 64 + std::countr_zero(free[word]);
    free[word] &= free[word] - 1;
    if (free[word] == 0) words_with_free &= words_with_free - 1;
    return new (reinterpret_cast<char*>(this) + grain * kBlockGrain) Block{nullptr};
  }
  bool has_free() const { return words_with_free != 0; }

  uint64_t free[kBytes / kBlockGrain / 64] = {};  // a bit for each address, set if a free block begins there
  uint64_t words_with_free = 0;                   // a bit for each word of `free`, set unless that is 0
  Slab* next = nullptr;                           // the next slab with free blocks
  const size_t arena = own_arena;
};

// Slabs are cut from larger pieces, since the heap may waste as much as a slab to align one.
constexpr size_t kPieceBytes = 16 * Slab::kBytes;

void* NewPiece() {
  if (own_arena == 0) return ::operator new(kPieceBytes, std::align_val_t(Slab::kBytes));
  // Linux puts a page on the node of the thread that touches it first. The heap's pages may have been touched already.
  size_t bytes = kPieceBytes + Slab::kBytes;
  void* memory = platform::AllocateFreshPages(bytes);
  return std::align(Slab::kBytes, kPieceBytes, memory, bytes);
}

// For a static variable of a function. Threads may still use it after the other static objects are gone.
template <typename T>
union NeverDestroyed {
  constexpr NeverDestroyed() : value() {}
  ~NeverDestroyed() {}
  T value;
};

char* SlabMemory() {
  struct Piece {
    char* memory = nullptr;
    size_t left = 0;
  };
  static NeverDestroyed<Mutex> mutex;
  static constinit Piece pieces[kArenas];
  MutexLock lock(mutex.value);
  Piece& piece = pieces[own_arena];
  if (piece.left == 0) piece = {static_cast<char*>(CheckBlockAddresses(NewPiece(), kPieceBytes)), kPieceBytes};
  piece.left -= Slab::kBytes;
  return std::exchange(piece.memory, piece.memory + Slab::kBytes);
}

Slab* NewSlab(size_t block_bytes) {
  char* const memory = SlabMemory();
  auto* slab = new (memory) Slab;
  for (size_t at = sizeof(Slab); at + block_bytes <= Slab::kBytes; at += block_bytes) slab->Put(memory + at);
  return slab;
}

// The blocks of one size and one arena that no thread holds.
class Depot {
 public:
  // Returns a full magazine. `bytes` is the size of the blocks.
  Block* Take(size_t bytes) {
    MutexLock lock(mutex_);
    if (stock_ > 0) return magazines_[--stock_];
    Block* first = nullptr;
    Block** link = &first;
    for (uint32_t i = 0; i < kMagazine; ++i) {
      if (slabs_ == nullptr) slabs_ = NewSlab(bytes);
      *link = slabs_->Take();
      link = &(*link)->next;
      if (!slabs_->has_free()) slabs_ = slabs_->next;
    }
    return first;
  }

  // Takes a list of blocks; `full` says whether they are a full magazine.
  void Give(Block* blocks, bool full) {
    MutexLock lock(mutex_);
    if (full && stock_ < magazines_.size() && ++given_ % kTakenApartOnceIn != 0) {
      magazines_[stock_++] = blocks;
      return;
    }
    for (; blocks != nullptr; blocks = blocks->next) {
      Slab& slab = Slab::Of(blocks);
      if (!slab.has_free()) slab.next = std::exchange(slabs_, &slab);
      slab.Put(blocks);
    }
  }

 private:
  // A prime, so that no magazine escapes by coming back at regular times.
  static constexpr uint32_t kTakenApartOnceIn = 13;

  Mutex mutex_;
  std::array<Block*, 128> magazines_ TROUPE_GUARDED_BY(mutex_) = {};
  size_t stock_ TROUPE_GUARDED_BY(mutex_) = 0;  // the number of magazines
  uint32_t given_ TROUPE_GUARDED_BY(mutex_) = 0;
  Slab* slabs_ TROUPE_GUARDED_BY(mutex_) = nullptr;  // those with free blocks
};

Depot& DepotOf(size_t arena, size_t size_class) {
  static NeverDestroyed<std::array<std::array<Depot, kSizeClasses>, kArenas>> depots;
  return depots.value[arena][size_class];
}

// Gives each block of the list to the depot of its arena.
void GiveToDepots(size_t size_class, Block* blocks, bool full) {
  if (!numa_arenas_in_use.load(std::memory_order_relaxed)) return DepotOf(0, size_class).Give(blocks, full);
  std::array<Block*, kArenas> lists = {};
  std::array<uint32_t, kArenas> counts = {};
  while (blocks != nullptr) {
    Block* const block = std::exchange(blocks, blocks->next);
    const size_t arena = Slab::Of(block).arena;
    block->next = std::exchange(lists[arena], block);
    ++counts[arena];
  }
  for (size_t arena = 0; arena < kArenas; ++arena) {
    if (counts[arena] > 0) DepotOf(arena, size_class).Give(lists[arena], full && counts[arena] == kMagazine);
  }
}

// Hands the blocks that this thread holds over to the depots.
void HandOverBlocks() {
  for (size_t size_class = 0; size_class < kSizeClasses; ++size_class) {
    BlockShelf& shelf = block_shelves[size_class];
    for (Block* blocks : {std::exchange(shelf.current, nullptr), std::exchange(shelf.full, nullptr)}) {
      if (blocks != nullptr) GiveToDepots(size_class, blocks, /*full=*/false);
    }
    shelf.count = 0;
  }
}

void HandOverAtThreadExit() {
  static constinit thread_local bool arranged = false;
  if (!std::exchange(arranged, true)) platform::CallAtThreadExit(HandOverBlocks);
}

}  // namespace

constinit thread_local BlockShelf block_shelves[kSizeClasses];

void UseBlocksOfNumaNode(int node) {
  numa_arenas_in_use.store(true, std::memory_order_relaxed);
  own_arena = 1 + static_cast<size_t>(node) % kNumaArenas;
}

void* RefillAndAllocate(size_t size_class) {
  BlockShelf& shelf = block_shelves[size_class];
  shelf.current = std::exchange(shelf.full, nullptr);
  shelf.count = kMagazine;
  if (shelf.current == nullptr) {
    HandOverAtThreadExit();
    shelf.current = DepotOf(own_arena, size_class).Take(std::max<size_t>(size_class, 1) * kBlockGrain);
  }
  Block* block = shelf.current;
  shelf.current = block->next;
  --shelf.count;
  return block;
}

void PutAwayAndFree(void* memory, size_t size_class) {
  BlockShelf& shelf = block_shelves[size_class];
  if (shelf.full != nullptr) {
    GiveToDepots(size_class, shelf.full, /*full=*/true);
  } else {
    HandOverAtThreadExit();
  }
  shelf.full = std::exchange(shelf.current, new (memory) Block{nullptr});
  shelf.count = 1;
}

void* CheckBlockAddresses(void* memory, size_t bytes) {
  CHECK(FitsBlockAddresses(reinterpret_cast<uintptr_t>(memory), bytes))
      << "the system gave memory at " << memory << ", which a mailbox cannot refer to: it has room for "
      << kBlockAddressBits << " bits of an address";
  return memory;
}

void* AllocateFromHeap(size_t bytes) {
  return CheckBlockAddresses(::operator new(bytes, std::align_val_t(kBlockGrain)), bytes);
}
void FreeToHeap(void* block) { ::operator delete(block, std::align_val_t(kBlockGrain)); }

}  // namespace troupe::internal
