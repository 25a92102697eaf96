#include "kvstore/locks/lock_queue.h"

#include <algorithm>
#include <functional>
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

struct QueueListing {
  LockQueue queue;
  uint64_t last_revision = 0;  // the last page's
};

void AddEntries(std::string_view name, std::vector<KeyRecord> records, std::vector<kv::v1::LockEntry>& queue) {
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

Task<QueueListing> ListQueue(Router& router, std::string name, QueueReader::Mode mode, Instant deadline) {
  ScanShard scan{.request = {.prefix = LockPrefix(name),
                             .max_entries = kMaxPageEntries,
                             .max_bytes = kMaxPageBytes,
                             .max_value_bytes = kMaxLockValueBytes},
                 .after_proposals = true};
  if (mode == QueueReader::Mode::kAfterOwnWrite) scan = AfterOwnWrite(std::move(scan));
  QueueListing listing;
  while (true) {
    absl::StatusOr<ScanResult> page = co_await ScanWithRetry(router, kShardOfTag, scan, deadline);
    if (!page.ok()) co_return page.status();
    if (!scan.request.after.has_value()) listing.queue.revision = page->revision;
    listing.last_revision = page->revision;
    scan.freshness = {};  // no page may be older than the one before it
    if (page->more) scan.request.after = page->entries.back().key;
    AddEntries(name, std::move(page->entries), listing.queue.entries);
    if (!page->more) co_return std::move(listing);
  }
}

// Pages are read at different revisions. An entry that is older than the first page cannot have missed a predecessor
// that outlived the listing, so it holds the lock if it has outlived the listing, too. If none was found, each entry of
// the first revision has left, though another may have joined behind the scan: that is a stale "free", never a grant.
Task<QueueReader::Result> ReadLockQueue(Router& router, std::string name, QueueReader::Mode mode, Instant deadline) {
  while (true) {
    absl::StatusOr<QueueListing> listing = co_await ListQueue(router, name, mode, deadline);
    if (!listing.ok()) co_return listing.status();
    QueueReader::Result queue = std::make_shared<LockQueue>(std::move(listing->queue));
    if (queue->entries.empty() || queue->revision == listing->last_revision) co_return std::move(queue);
    const kv::v1::LockEntry& first = queue->entries.front();
    if (first.token() > queue->revision) continue;
    ReadKey read{.key = first.key(), .max_value_bytes = 0};
    const absl::StatusOr<KeyReading> holder = co_await router.Read(std::move(read), deadline - router.executor().Now());
    if (!holder.ok()) co_return AsReadError(holder.status());
    if (holder->record.has_value() && holder->record->version == first.token()) co_return std::move(queue);
  }
}

}  // namespace

bool IsLockEntry(std::string_view name, std::string_view key, uint64_t lease) {
  return lease != 0 && key == LockKey(name, lease);
}

Future<QueueReader::Result> QueueReader::Read(const std::string& name, Instant deadline) {
  // The router explains an outage just before a read's deadline, so each caller then needs a read of its own.
  if (router_.routes().LeaderOf(router_.map().ShardOf(LockPrefix(name))) == raft::kNobody)
    return runner_.Start(ReadLockQueue(router_, name, mode_, deadline), deadline);
  auto [queue, reply] = MakeFuture<Result>(router_.executor(), deadline);
  ReleasableMutexLock lock(mutex_);
  const bool idle = !waiting_.contains(name);
  Callers& callers = waiting_[name];
  if (callers.size() == callers.capacity()) std::erase_if(callers, std::not_fn(&Reply<Result>::awaited));
  callers.push_back(std::move(reply));
  lock.Unlock();
  if (idle) ReadNext(name);
  return std::move(queue);
}

void QueueReader::ReadNext(const std::string& name) {
  ReleasableMutexLock lock(mutex_);
  Callers callers = std::exchange(waiting_[name], {});
  if (callers.empty()) {
    waiting_.erase(name);
    return;
  }
  lock.Unlock();
  Instant deadline;
  for (const Reply<Result>& caller : callers) deadline = std::max(deadline, caller.deadline());
  auto finish = [this, name, callers = std::move(callers)](const absl::StatusOr<Result>& queue) mutable {
    ReadNext(name);
    for (Reply<Result>& caller : callers) caller(queue);
  };
  runner_.Start(ReadLockQueue(router_, name, mode_, deadline), deadline).Then(std::move(finish));
}

}  // namespace troupe
