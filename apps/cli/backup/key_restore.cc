#include "apps/cli/backup/key_restore.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "apps/cli/commands/patience.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

absl::Status KeyRestore::Write(const BackupReader& backup) {
  const bool may_overwrite = cluster_had_keys_ && cluster_version_ < kRestoreKeepsKeysVersion;
  const auto add = [&](BackupReader::Keys keys) {
    return may_overwrite ? AddMissing(std::move(keys)) : Add(std::move(keys));
  };
  for (const BackupFile& bucket : backup.manifest().buckets()) {
    absl::Status added = backup.ReadKeys(bucket, add);
    if (!added.ok()) return added;
  }
  return Flush();
}

// A node before release 0.5 replaces a key whose version is below the backup's, so it must not get one that exists. A
// key that is created after this check has a raised version, and stays.
absl::Status KeyRestore::AddMissing(BackupReader::Keys keys) {
  constexpr size_t kKeysAtOnce = 32;  // each may have the largest value
  BackupReader::Keys missing;
  for (size_t next = 0; next < keys.size();) {
    std::vector<std::string> names;
    for (size_t i = next; i < std::min(next + kKeysAtOnce, keys.size()); ++i) names.push_back(keys[i].key);
    absl::StatusOr<std::vector<std::optional<KvApi::KeyValue>>> found;
    Patience patience(call_, progress_);
    absl::Status read = patience.Try([&] {
      found = call_.api.BatchGet(names, patience.left()).Wait();
      return found.status();
    });
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    if (!read.ok()) return read;
    for (const std::optional<KvApi::KeyValue>& live : *found) {
      BackupApi::Key& key = keys[next++];
      if (!live.has_value()) {
        missing.push_back(std::move(key));
        continue;
      }
      ++counts_.kept;
      if (live->version != key.version || live->value != key.value) ++counts_.differing;
      progress_.Add(1);
    }
  }
  return Add(std::move(missing));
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
  counts_.written += sent - result.kept;  // a node before release 0.5 counts nothing
  counts_.kept += result.kept;
  counts_.differing += result.differing;
}

}  // namespace troupe
