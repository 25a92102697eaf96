#include "actor/cell/cell_table.h"

#include <algorithm>
#include <utility>

namespace troupe {

bool CellTable::Insert(LocalCell& cell, const std::atomic<bool>& stopping) {
  Shard& shard = ShardOf(cell.id());
  SpinLockHeld lock(shard.mutex);
  if (cell.top_level() && stopping) return false;
  if (shard.size == shard.buckets.size()) shard.Grow();
  LocalCell*& bucket = shard.BucketOf(cell.id());
  cell.next_in_table_ = std::exchange(bucket, &cell);
  ++shard.size;
  return true;
}

void CellTable::Shard::Grow() {
  std::vector<LocalCell*> old(buckets.size() * 2);
  old.swap(buckets);
  for (LocalCell* cell : old) {
    while (cell != nullptr) {
      LocalCell*& bucket = BucketOf(cell->id());
      LocalCell* next = std::exchange(cell->next_in_table_, bucket);
      bucket = std::exchange(cell, next);
    }
  }
}

void CellTable::Erase(LocalCell& cell) {
  Shard& shard = ShardOf(cell.id());
  SpinLockHeld lock(shard.mutex);
  for (LocalCell** link = &shard.BucketOf(cell.id()); *link != nullptr; link = &(*link)->next_in_table_) {
    if (*link != &cell) continue;
    *link = cell.next_in_table_;
    --shard.size;
    return;
  }
}

std::shared_ptr<LocalCell> CellTable::Find(ActorId id) const {
  Shard& shard = const_cast<CellTable*>(this)->ShardOf(id);
  SpinLockHeld lock(shard.mutex);
  for (LocalCell* cell = shard.BucketOf(id); cell != nullptr; cell = cell->next_in_table_) {
    if (cell->id() == id) return cell->self();
  }
  return nullptr;
}

std::vector<std::shared_ptr<LocalCell>> CellTable::All() const {
  std::vector<std::shared_ptr<LocalCell>> cells;
  for (const Shard& shard : shards_) AddAll(shard, cells);
  return cells;
}

// Takes the lock for some buckets at a time, since there may be a million cells. If the table grows meanwhile, the
// cells have moved, and all are read again.
void CellTable::AddAll(const Shard& shard, std::vector<std::shared_ptr<LocalCell>>& cells) {
  constexpr size_t kAtOnce = 256;
  const size_t before = cells.size();
  size_t buckets = 0;
  for (size_t next = 0;;) {
    // Dropped outside the lock: the last reference to a cell destroys its options, with whatever a user has put there.
    if (next == 0) cells.resize(before);
    SpinLockHeld lock(shard.mutex);
    if (std::exchange(buckets, shard.buckets.size()) != shard.buckets.size() && next > 0) {
      next = 0;
      continue;
    }
    for (const size_t end = std::min(next + kAtOnce, buckets); next < end; ++next) {
      for (LocalCell* cell = shard.buckets[next]; cell != nullptr; cell = cell->next_in_table_) {
        cells.push_back(cell->self());
      }
    }
    if (next == buckets) return;
  }
}

size_t CellTable::size() const {
  size_t size = 0;
  for (const Shard& shard : shards_) {
    SpinLockHeld lock(shard.mutex);
    size += shard.size;
  }
  return size;
}

}  // namespace troupe
