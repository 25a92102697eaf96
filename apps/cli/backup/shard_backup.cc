#include "apps/cli/backup/shard_backup.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/numbers.h"
#include "apps/cli/backup/backup_spool.h"

namespace troupe {

ReusableBuckets FindReusableBuckets(CommandCall call, const BackupDirectory& directory) {
  ReusableBuckets reusable;
  for (const BackupDirectory::Manifest::Bucket& bucket : directory.manifest().buckets()) {
    if (call.print.interrupted()) break;
    uint64_t hash = 0;
    // TTLs run down, so such buckets are read again, as are those whose file is damaged or missing.
    if (bucket.has_ends() || !absl::SimpleHexAtoi(bucket.content_hash(), &hash)) continue;
    if (directory.Read(bucket).ok()) reusable[bucket.bucket()] = hash;
  }
  return reusable;
}

absl::StatusOr<ShardBackup::Result> ShardBackup::Run() && {
  const auto held = call_.api.backup().HoldShard(shard_, patience_.left());
  if (!held.ok()) return held.status();
  held_ = *held;
  Result result;
  result.revision = held_.revision;
  if (held_.moment == 0) return result;
  // First, because the view may be released while the files are written.
  absl::StatusOr<ShardUsers> users = ReadUserRows(call_.api.backup(), shard_, held_, patience_);
  if (!users.ok()) return users.status();
  result.users = *std::move(users);
  absl::Status copied = CopyInOnePass();
  if (absl::IsUnimplemented(copied) || absl::IsFailedPrecondition(copied)) copied = CopyEachBucket();
  if (!copied.ok()) return copied;
  for (auto& [bucket, entry] : buckets_) result.buckets.push_back(std::move(entry));
  result.leased_keys = leased_keys_;
  return result;
}

absl::Status ShardBackup::CopyInOnePass() {
  absl::StatusOr<std::vector<uint32_t>> unchanged = FindUnchangedBuckets();
  if (!unchanged.ok()) return unchanged.status();
  if (unchanged->size() == held_.last_bucket - held_.first_bucket + 1) return absl::OkStatus();
  BackupApi::ShardQuery query{.shard = shard_, .moment = held_.moment, .skip_buckets = *std::move(unchanged)};
  BackupSpool spool(directory_.ScratchPath());
  uint64_t leased_keys = 0;
  do {
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    auto part = call_.api.backup().ReadShard(query, patience_.left());
    if (!part.ok()) return part.status();
    if (absl::Status added = spool.Add(part->keys); !added.ok()) return added;
    patience_.Renew();
    leased_keys += part->leased_keys;
    query.cursor = std::move(part->cursor);
  } while (!query.cursor.empty());
  leased_keys_ = leased_keys;
  for (uint32_t bucket = held_.first_bucket; bucket <= held_.last_bucket; ++bucket) {
    const auto keys = spool.Take(bucket);
    if (!keys.ok()) return keys.status();
    if (absl::Status written = WriteBucket(bucket, *keys); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<uint32_t>> ShardBackup::FindUnchangedBuckets() {
  std::vector<uint32_t> unchanged;
  if (reusable_.lower_bound(held_.first_bucket) == reusable_.upper_bound(held_.last_bucket)) return unchanged;
  BackupApi::ShardHashes so_far;
  do {
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    auto next = call_.api.backup().HashShard(shard_, held_.moment, so_far, patience_.left());
    if (!next.ok()) return next.status();
    patience_.Renew();
    so_far = *std::move(next);
  } while (!so_far.cursor.empty());
  if (so_far.hashes.size() != held_.last_bucket - held_.first_bucket + 1) {
    return absl::InternalError("the node did not send one hash for each bucket of the shard");
  }
  for (uint32_t bucket = held_.first_bucket; bucket <= held_.last_bucket; ++bucket) {
    const uint64_t hash = so_far.hashes[bucket - held_.first_bucket];
    const auto previous = reusable_.find(bucket);
    const bool same = previous != reusable_.end() && previous->second == hash;
    if (same) buckets_[bucket] = *directory_.Find(bucket);
    if (same || hash == 0) unchanged.push_back(bucket);
  }
  return unchanged;
}

absl::Status ShardBackup::CopyEachBucket() {
  for (uint32_t bucket = held_.first_bucket; bucket <= held_.last_bucket; ++bucket) {
    BackupApi::PartQuery query{.bucket = bucket, .moment = held_.moment};
    if (reusable_.contains(bucket)) query.known_hash = reusable_.at(bucket);
    BackupDirectory::Keys keys;
    for (bool more = true; more;) {
      auto part = call_.api.backup().ReadBucket(query, patience_.left());
      if (!part.ok()) return part.status();
      patience_.Renew();
      more = part->more;
      leased_keys_ += part->leased_keys;
      std::ranges::move(part->keys, std::back_inserter(keys));
      if (part->same && query.known_hash.has_value()) buckets_[bucket] = *directory_.Find(bucket);
      query.after = part->last_key;
    }
    if (absl::Status written = WriteBucket(bucket, keys); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::Status ShardBackup::WriteBucket(uint32_t bucket, const BackupDirectory::Keys& keys) {
  if (call_.print.interrupted()) return absl::CancelledError("interrupted");
  if (keys.empty()) return absl::OkStatus();
  auto written = directory_.Write(bucket, keys);
  if (!written.ok()) return written.status();
  patience_.Renew();  // the local disk's time does not count against the cluster
  buckets_[bucket] = *std::move(written);
  return absl::OkStatus();
}

}  // namespace troupe
