#include "kvstore/locks/lock_queue.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/router.h"

namespace troupe {
namespace {

// Joins that race can exceed kMaxLockQueue, and so can keys that are written directly. Later entries are left out.
constexpr size_t kMaxEntriesRead = 4 * kMaxLockQueue;

struct QueueListing {
  LockQueue queue;
  uint64_t first_revision = 0;  // the first page's
  uint64_t last_revision = 0;
};

void AddEntries(std::string_view name, std::vector<KeyRecord> records, LockQueue& queue) {
  for (KeyRecord& row : records) {
    if (!IsLockEntry(name, row.key, row.record.lease())) continue;
    kv::v1::LockEntry& entry = queue.emplace_back();
    entry.set_key(std::move(row.key));
    entry.set_token(row.record.version);
    entry.set_lease(row.record.lease());
    entry.set_value(std::move(row.record.value));
  }
  std::ranges::sort(queue, {}, &kv::v1::LockEntry::token);
  if (queue.size() > kMaxEntriesRead) queue.resize(kMaxEntriesRead);
}

Task<QueueListing> ListQueue(Router& router, std::string name, Instant deadline) {
  ScanShard scan{.request = {.prefix = LockPrefix(name),
                             .max_entries = kMaxPageEntries,
                             .max_bytes = kMaxPageBytes,
                             .max_value_bytes = kMaxLockValueBytes}};
  const ShardId shard = router.map().ShardOf(scan.request.prefix);
  QueueListing listing;
  while (true) {
    absl::StatusOr<ScanResult> page = co_await ScanWithRetry(router, shard, scan, deadline);
    if (!page.ok()) co_return page.status();
    if (!scan.request.after.has_value()) listing.first_revision = page->revision;
    listing.last_revision = page->revision;
    if (page->more) scan.request.after = page->entries.back().key;
    AddEntries(name, std::move(page->entries), listing.queue);
    if (!page->more) co_return std::move(listing);
  }
}

}  // namespace

bool IsLockEntry(std::string_view name, std::string_view key, uint64_t lease) {
  return lease != 0 && key == LockKey(name, lease);
}

// Pages are read at different revisions. An entry that is older than the first page cannot have missed a predecessor
// that outlived the listing, so it holds the lock if it has outlived the listing, too. If none was found, each entry of
// the first revision has left, though another may have joined behind the scan: that is a stale "free", never a grant.
Task<LockQueue> ReadLockQueue(Router& router, std::string name, Instant deadline) {
  while (true) {
    absl::StatusOr<QueueListing> listing = co_await ListQueue(router, name, deadline);
    if (!listing.ok()) co_return listing.status();
    LockQueue& queue = listing->queue;
    if (queue.empty() || listing->first_revision == listing->last_revision) co_return std::move(queue);
    if (queue.front().token() > listing->first_revision) continue;
    ReadKey read{.key = queue.front().key(), .max_value_bytes = 0};
    const absl::StatusOr<KeyReading> holder = co_await router.Read(std::move(read), deadline - router.executor().Now());
    if (!holder.ok()) co_return AsReadError(holder.status());
    if (holder->record.has_value() && holder->record->version == queue.front().token()) co_return std::move(queue);
  }
}

}  // namespace troupe
