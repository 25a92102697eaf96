#include "durable/messaging/pool_garbage.h"

#include <algorithm>
#include <utility>

#include "cluster/health/capacity.h"

namespace troupe {
namespace {

// As JSON.
constexpr uint64_t kLargeGarbageBytes = 64 << 20;
constexpr uint64_t kFullGarbageBytes = 128 << 20;
// Each subtree takes about 14 bytes of the state.
constexpr int kLargeGarbageNodes = 2048;
constexpr int kFullGarbageNodes = 16384;
constexpr Capacity kPoolGarbage{
    .what = "removed values that await purging", .of = "pool", .remedy = "remove or replace large values less often"};

uint64_t BytesOfGarbage(const internal::v1::StoredPool& pool) {
  uint64_t bytes = 0;
  for (const PoolNode& node : pool.garbage()) bytes += node.bytes();
  return bytes;
}

}  // namespace

PoolBacklog BacklogOf(const internal::v1::StoredPool& pool) {
  if (pool.garbage().empty()) return PoolBacklog::kNone;
  const uint64_t bytes = BytesOfGarbage(pool);
  if (bytes > kFullGarbageBytes || pool.garbage_size() > kFullGarbageNodes) return PoolBacklog::kFull;
  return bytes > kLargeGarbageBytes || pool.garbage_size() > kLargeGarbageNodes ? PoolBacklog::kLarge
                                                                                : PoolBacklog::kSmall;
}

void ReportPoolBacklog(const internal::v1::StoredPool& pool, std::string_view name) {
  kPoolGarbage.Report(BytesOfGarbage(pool), kFullGarbageBytes, name);
  kPoolGarbage.Report(pool.garbage_size(), kFullGarbageNodes, name);
}

void AddPoolGarbage(const PoolNode& node, internal::v1::StoredPool& pool) {
  if (HasLongKey(node)) AddPoolGarbage(node.name(), pool);
  for (const PoolNode& member : node.members()) AddPoolGarbage(member, pool);
  if (node.rows() == 0) return;
  PoolNode& garbage = *pool.add_garbage();
  garbage.set_id(node.id());
  garbage.set_rows(node.rows());
  garbage.set_bytes(node.bytes());
  garbage.set_text(node.text());
}

void PurgePoolGarbage(internal::v1::StoredPool& pool, size_t max_rows, durable::TurnRows& rows) {
  // The subtrees that this finds wait for the next call, so that all rows can be named at once. On a full stack, going
  // depth first keeps its growth to one bucket for each level.
  const size_t max_found = pool.garbage_size() < kFullGarbageNodes ? std::min<size_t>(max_rows, kLargeGarbageNodes) : 1;
  internal::v1::StoredPool found;
  PoolNode bucket;
  for (; max_rows > 0 && !pool.garbage().empty() && std::cmp_less(found.garbage_size(), max_found); --max_rows) {
    PoolNode& node = *pool.mutable_garbage()->rbegin();
    const uint64_t row = PoolRowOf(node, node.rows() - 1);
    // A damaged bucket must not stop the purge.
    if (IsPoolObject(node) && bucket.ParseFromString(rows.Get(row))) {
      AddPoolGarbage(bucket, found);
      for (const PoolNode& member : bucket.members()) {
        node.set_bytes(node.bytes() - std::min(node.bytes(), member.key().size() + JsonBytesOf(member)));
      }
    }
    rows.Put(row, "");
    node.set_rows(node.rows() - 1);
    if (node.rows() == 0) pool.mutable_garbage()->RemoveLast();
  }
  pool.mutable_garbage()->MergeFrom(found.garbage());
}

}  // namespace troupe
