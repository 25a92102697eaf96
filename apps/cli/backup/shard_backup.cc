#include "apps/cli/backup/shard_backup.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace troupe {
namespace {

// The spool remembers each extent that it spills, so these should not be small.
constexpr size_t kSpoolBytesPerBucket = 16 << 10;
constexpr size_t kMinSpoolBytes = 1 << 20;

}  // namespace

absl::StatusOr<ShardKeys> ShardBackup::Run() && {
  if (held_.moment == 0) return ShardKeys();
  if (absl::Status copied = CopyInOnePass(); !copied.ok()) return copied;
  return std::move(keys_);
}

absl::Status ShardBackup::CopyInOnePass() {
  absl::StatusOr<std::vector<uint32_t>> unchanged = FindUnchangedBuckets();
  if (!unchanged.ok()) return unchanged.status();
  if (unchanged->size() == BucketCount()) return absl::OkStatus();
  BackupApi::ShardQuery query{.shard = shard_, .moment = held_.moment, .skip_buckets = *std::move(unchanged)};
  BackupSpool spool(shared_.writer, std::max(kMinSpoolBytes, BucketCount() * kSpoolBytesPerBucket));
  do {
    auto part = patience_.ReadView([&](absl::Duration timeout) { return shared_.api.ReadShard(query, timeout); });
    if (!part.ok()) return part.status();
    if (absl::Status added = spool.Add(part->keys); !added.ok()) return added;
    shared_.progress.Add(part->keys.size());
    keys_.leased_keys += part->leased_keys;
    query.cursor = std::move(part->cursor);
  } while (!query.cursor.empty());
  return WriteBuckets(spool);
}

absl::StatusOr<std::vector<uint32_t>> ShardBackup::FindUnchangedBuckets() {
  const BucketFiles& reusable = shared_.reusable;
  std::vector<uint32_t> unchanged;
  if (reusable.lower_bound(held_.first_bucket) == reusable.upper_bound(held_.last_bucket)) return unchanged;
  BackupApi::ShardHashes so_far;
  do {
    auto next = patience_.ReadView(
        [&](absl::Duration timeout) { return shared_.api.HashShard(shard_, held_.moment, so_far, timeout); });
    if (!next.ok()) return next.status();
    so_far = *std::move(next);
  } while (!so_far.cursor.empty());
  if (so_far.hashes.size() != BucketCount()) {
    return absl::InternalError("the node did not send one hash for each bucket of the shard");
  }
  for (uint32_t bucket = held_.first_bucket; bucket <= held_.last_bucket; ++bucket) {
    const uint64_t hash = so_far.hashes[bucket - held_.first_bucket];
    const auto previous = reusable.find(bucket);
    const bool same = previous != reusable.end() && previous->second.content_hash() == HashText(hash);
    if (same) Reuse(previous->second);
    if (same || hash == 0) unchanged.push_back(bucket);
  }
  return unchanged;
}

void ShardBackup::Reuse(const BackupFile& bucket) {
  keys_.buckets[bucket.bucket()] = bucket;
  shared_.progress.Add(bucket.keys());
}

absl::Status ShardBackup::WriteBuckets(BackupSpool& spool) {
  while (!spool.empty()) {
    if (patience_.stopped()) return absl::CancelledError("interrupted");
    const absl::StatusOr<BackupFile> written = spool.WriteNext();
    if (!written.ok()) return written.status();
    keys_.buckets[written->bucket()] = *written;
  }
  return absl::OkStatus();
}

}  // namespace troupe
