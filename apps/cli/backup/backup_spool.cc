#include "apps/cli/backup/backup_spool.h"

#include <string_view>
#include <utility>

#include "clients/cpp/internal/calls/backup_wire.h"
#include "kvstore/keyspace/slots.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

absl::Status BackupSpool::Add(const std::vector<BackupApi::Key>& keys) {
  kv::v1::RestoreKeysRequest one;
  for (const BackupApi::Key& key : keys) {
    const auto number = static_cast<uint32_t>(SlotOf(key.key) / kSlotsPerBucket);
    SpooledBucket& bucket = buckets_[number];
    one.Clear();
    AddBackupKey(key, one);
    const size_t before = bucket.buffered.size();
    (void)one.AppendToString(&bucket.buffered);
    const std::string_view added = std::string_view(bucket.buffered).substr(before);
    bucket.checksum.Add(added);
    ++bucket.keys;
    bucket.bytes += added.size();
    buffered_bytes_ += added.size();
    if (buffered_bytes_ <= max_buffered_bytes_) continue;
    if (absl::Status spilled = Spill(); !spilled.ok()) return spilled;
  }
  return absl::OkStatus();
}

absl::Status BackupSpool::Spill() {
  if (!scratch_.has_value()) {
    absl::StatusOr<LocalFile> created = writer_.CreateScratch();
    if (!created.ok()) return created.status();
    scratch_ = *std::move(created);
  }
  for (auto& [number, bucket] : buckets_) {
    if (bucket.buffered.empty()) continue;
    bucket.spilled.push_back({scratch_->size(), bucket.buffered.size()});
    if (absl::Status appended = scratch_->Append(bucket.buffered); !appended.ok()) return appended;
    std::string().swap(bucket.buffered);
  }
  buffered_bytes_ = 0;
  return absl::OkStatus();
}

absl::StatusOr<BackupFile> BackupSpool::WriteNext() {
  const auto next = buckets_.extract(buckets_.begin());
  const SpooledBucket& bucket = next.mapped();
  buffered_bytes_ -= bucket.buffered.size();
  BackupFile entry;
  entry.set_bucket(next.key());
  entry.set_keys(bucket.keys);
  entry.set_bytes(bucket.bytes);
  entry.set_checksum(bucket.checksum.Text());
  entry.set_file(BucketFileName(entry.bucket(), entry.checksum()));
  absl::Status written = writer_.Write(entry, [&](const ByteSink& sink) {
    for (const FileExtent& extent : bucket.spilled) {
      if (absl::Status copied = scratch_->Read(extent, sink); !copied.ok()) return copied;
    }
    return bucket.buffered.empty() ? absl::OkStatus() : sink(bucket.buffered);
  });
  if (!written.ok()) return written;
  return entry;
}

}  // namespace troupe
