#include "actor/base/block_allocator.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "actor/base/mutex.h"

namespace troupe::internal {
namespace {

constexpr size_t kSizeClasses = kLargestBlock / kBlockGrain + 1;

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
};

// Slabs are cut from larger pieces, since the heap may waste as much as a slab to align one.
char* SlabMemory() {
  constexpr size_t kPieceBytes = 16 * Slab::kBytes;
  static constinit Mutex mutex;
  static constinit char* piece = nullptr;
  static constinit size_t used = kPieceBytes;
  MutexLock lock(mutex);
  if (used == kPieceBytes) {
    void* const memory = ::operator new(kPieceBytes, std::align_val_t(Slab::kBytes));
    piece = static_cast<char*>(CheckBlockAddresses(memory, kPieceBytes));
    used = 0;
  }
  return piece + std::exchange(used, used + Slab::kBytes);
}

Slab* NewSlab(size_t block_bytes) {
  char* const memory = SlabMemory();
  auto* slab = new (memory) Slab;
  for (size_t at = sizeof(Slab); at + block_bytes <= Slab::kBytes; at += block_bytes) slab->Put(memory + at);
  return slab;
}

// The blocks of one size that no thread holds.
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

// These have no destructor, so threads may end after the static objects are gone.
constinit Depot depots[kSizeClasses];

// Hands the blocks that a thread holds over to the depot when the thread ends.
struct AtThreadExit {
  ~AtThreadExit() {
    for (size_t size_class = 0; size_class < kSizeClasses; ++size_class) {
      BlockShelf& shelf = block_shelves[size_class];
      for (Block* blocks : {std::exchange(shelf.current, nullptr), std::exchange(shelf.full, nullptr)}) {
        if (blocks != nullptr) depots[size_class].Give(blocks, /*full=*/false);
      }
      shelf.count = 0;
    }
  }
};

void HandOverAtThreadExit() {
  thread_local AtThreadExit at_exit;
  (void)at_exit;
}

}  // namespace

constinit thread_local BlockShelf block_shelves[kSizeClasses];

void* RefillAndAllocate(size_t size_class) {
  BlockShelf& shelf = block_shelves[size_class];
  shelf.current = std::exchange(shelf.full, nullptr);
  shelf.count = kMagazine;
  if (shelf.current == nullptr) {
    HandOverAtThreadExit();
    shelf.current = depots[size_class].Take(std::max<size_t>(size_class, 1) * kBlockGrain);
  }
  Block* block = shelf.current;
  shelf.current = block->next;
  --shelf.count;
  return block;
}

void PutAwayAndFree(void* memory, size_t size_class) {
  BlockShelf& shelf = block_shelves[size_class];
  if (shelf.full != nullptr) {
    depots[size_class].Give(shelf.full, /*full=*/true);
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
