#include "apps/cli/backup/key_restore.h"

#include <utility>

#include "absl/status/statusor.h"
#include "apps/cli/commands/patience.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

absl::Status KeyRestore::Write(const BackupReader& backup) {
  const auto add = [this](BackupReader::Keys keys) { return Add(std::move(keys)); };
  for (const BackupFile& bucket : backup.manifest().buckets()) {
    absl::Status added = backup.ReadKeys(bucket, add);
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
  std::vector<absl::StatusOr<BackupApi::RestoredKeys>> results(batches_.size());
  absl::Status written = window_.Run(batches_.size(), [&](size_t i) {
    Patience patience(call_, progress_);
    return patience.Try([&] {
      results[i] = call_.api.backup().RestoreMissingKeys(batches_[i], patience.left());
      return results[i].status();
    });
  });
  if (call_.print.interrupted()) return absl::CancelledError("interrupted");
  if (!written.ok()) return written;
  for (size_t i = 0; i < results.size(); ++i) Count(batches_[i].size(), *results[i]);
  progress_.Add(batched_keys_);
  batches_.clear();
  batched_keys_ = batched_bytes_ = 0;
  return absl::OkStatus();
}

void KeyRestore::Count(size_t sent, BackupApi::RestoredKeys result) {
  // In a cluster that was empty, an equal key comes from an earlier attempt of the same call.
  if (!cluster_had_keys_) result.kept = result.differing;
  counts_.written += sent - result.kept;
  counts_.kept += result.kept;
  counts_.differing += result.differing;
}

}  // namespace troupe
