#include "kvstore/storage/rocksdb/rocksdb_layout_cache.h"

#include <string>
#include <utility>

#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {

absl::StatusOr<RowLayout> LayoutCache::Get(StateId state) {
  {
    const MutexLock lock(mutex_);
    if (const auto known = layouts_.find(state); known != layouts_.end()) return known->second;
  }
  absl::StatusOr<RowLayout> stored = Read(state, {});
  if (!stored.ok()) return stored;
  const MutexLock lock(mutex_);
  // The writer may have set a newer one meanwhile.
  return layouts_.try_emplace(state, *std::move(stored)).first->second;
}

absl::StatusOr<RowLayout> LayoutCache::Read(StateId state, const rocksdb::ReadOptions& options) const {
  std::string boundary;
  const rocksdb::Status found = db_.Get(options, state_rows::StateKey(state_rows::kLayout, state), &boundary);
  if (!found.ok() && !found.IsNotFound()) return ToStatus(found, "read", db_.GetName());
  return found.ok() ? RowLayout(std::move(boundary)) : RowLayout();
}

bool LayoutCache::IsOrdered(StateId state) const {
  const MutexLock lock(mutex_);
  const auto known = layouts_.find(state);
  return known != layouts_.end() && known->second.ordered();
}

void LayoutCache::Set(StateId state, RowLayout layout) {
  const MutexLock lock(mutex_);
  layouts_.insert_or_assign(state, std::move(layout));
}

void LayoutCache::Forget(StateId state) {
  const MutexLock lock(mutex_);
  layouts_.erase(state);
}

}  // namespace troupe
