// The actors of a system by id.
//
//   Threads:  any thread may call anything.
//   Limits:   none; a lookup takes one lock of sixteen, chosen by the id.
#ifndef TROUPE_ACTOR_CELL_CELL_TABLE_H_
#define TROUPE_ACTOR_CELL_CELL_TABLE_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/cell/local_cell.h"
#include "actor/message/address.h"

namespace troupe {

// The table holds no references: a cell is in it only while the cell holds itself (LocalCell::self).
class CellTable {
 public:
  // Inserts the cell and returns true, unless the cell is top-level and `stopping` is set. Reads that flag under a lock
  // that All takes too, so a thread that sets it and then calls All misses no top-level cell.
  bool Insert(LocalCell& cell, const std::atomic<bool>& stopping);
  void Erase(LocalCell& cell);
  // Returns null if there is no such actor.
  std::shared_ptr<LocalCell> Find(ActorId id) const;
  // Returns all cells, in no order. Cells that are inserted or erased meanwhile may be among them or not.
  std::vector<std::shared_ptr<LocalCell>> All() const;
  size_t size() const;

 private:
  // Ids come one after the other, so that they spread evenly over shards and buckets without a hash.
  static constexpr size_t kShards = 16;
  struct Shard {
    mutable SpinLock mutex;
    // The first cells of the hash chains. The number of chains is a power of two, and a chain has at most one cell on
    // average.
    std::vector<LocalCell*> buckets TROUPE_GUARDED_BY(mutex) = std::vector<LocalCell*>(16);
    size_t size TROUPE_GUARDED_BY(mutex) = 0;

    LocalCell*& BucketOf(ActorId id) TROUPE_REQUIRES(mutex) {
      return buckets[id.value / kShards & (buckets.size() - 1)];
    }
    void Grow() TROUPE_REQUIRES(mutex);
  };
  static void AddAll(const Shard& shard, std::vector<std::shared_ptr<LocalCell>>& cells);
  Shard& ShardOf(ActorId id) { return shards_[id.value % kShards]; }

  std::array<Shard, kShards> shards_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_CELL_CELL_TABLE_H_
