#include "apps/cli/backup/key_restore.h"

#include <utility>

#include "apps/cli/commands/patience.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

absl::Status KeyRestore::Write(const BackupReader& backup) {
  for (const BackupFile& bucket : backup.manifest().buckets()) {
    absl::Status added = backup.ReadKeys(bucket, [this](BackupReader::Keys keys) { return Add(std::move(keys)); });
    if (!added.ok()) return added;
  }
  return Flush();
}

absl::Status KeyRestore::Add(BackupReader::Keys keys) {
  for (BackupApi::Key& key : keys) {
    const size_t bytes = key.key.size() + key.value.size();
    if (batched_keys_ == window_.size() * kMaxBatchKeys || batched_bytes_ + bytes > kMaxPageBytes) {
      if (absl::Status written = Flush(); !written.ok()) return written;
    }
    if (batched_keys_++ % kMaxBatchKeys == 0) batches_.emplace_back();
    batched_bytes_ += bytes;
    batches_.back().push_back(std::move(key));
  }
  return absl::OkStatus();
}

absl::Status KeyRestore::Flush() {
  absl::Status written = window_.Run(batches_.size(), [&](size_t i) {
    Patience patience(call_, progress_);
    return patience.Try([&] { return call_.api.backup().RestoreKeys(batches_[i], patience.left()); });
  });
  if (call_.print.interrupted()) return absl::CancelledError("interrupted");
  if (!written.ok()) return written;
  progress_.Add(batched_keys_);
  batches_.clear();
  batched_keys_ = batched_bytes_ = 0;
  return absl::OkStatus();
}

}  // namespace troupe
