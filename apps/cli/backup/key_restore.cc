#include "apps/cli/backup/key_restore.h"

#include <algorithm>
#include <utility>

#include "absl/time/clock.h"
#include "apps/cli/commands/patience.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

constexpr size_t kMaxKeyBatchesInFlight = 16;
// All keys may belong to one shard, which queues no more than this.
constexpr size_t kMaxKeyBytesInFlight = 8 << 20;
constexpr absl::Duration kQuickKeyBatch = absl::Seconds(1);

}  // namespace

absl::Status KeyRestore::Write(const BackupReader& backup) {
  const auto add = [this](BackupReader::Keys keys) { return Add(std::move(keys)); };
  absl::Status status;
  for (const BackupFile& bucket : backup.manifest().buckets()) {
    if (status.ok()) status = backup.ReadKeys(bucket, add);
  }
  if (status.ok() && !batch_.empty()) status = Send();
  while (!in_flight_.empty()) status.Update(AwaitOldest());
  return status;
}

absl::Status KeyRestore::Add(BackupReader::Keys keys) {
  for (BackupApi::Key& key : keys) {
    const size_t bytes = key.key.size() + key.value.size();
    if (batch_.size() == kMaxBatchKeys || batch_bytes_ + bytes > kMaxPageBytes) {
      if (absl::Status sent = Send(); !sent.ok()) return sent;
    }
    batch_bytes_ += bytes;
    batch_.push_back(std::move(key));
  }
  return absl::OkStatus();
}

absl::Status KeyRestore::Send() {
  while (in_flight_.size() >= window_ || bytes_in_flight_ + batch_bytes_ > kMaxKeyBytesInFlight) {
    if (absl::Status written = AwaitOldest(); !written.ok()) return written;
  }
  SentBatch& sent = in_flight_.emplace_back(SentBatch{batch_.size(), std::exchange(batch_bytes_, 0), absl::Now()});
  bytes_in_flight_ += sent.bytes;
  sent.result = std::async(std::launch::async, [this, keys = std::exchange(batch_, {})] {
    Patience patience(call_, progress_);
    return patience.Repeat([&](absl::Duration left) { return call_.api.backup().RestoreMissingKeys(keys, left); });
  });
  return absl::OkStatus();
}

absl::Status KeyRestore::AwaitOldest() {
  SentBatch batch = std::move(in_flight_.front());
  in_flight_.pop_front();
  const absl::StatusOr<BackupApi::RestoredKeys> result = batch.result.get();
  bytes_in_flight_ -= batch.bytes;
  if (call_.print.interrupted()) return absl::CancelledError("interrupted");
  if (!result.ok()) return result.status();
  window_ = std::clamp<size_t>(absl::Now() - batch.sent < kQuickKeyBatch ? window_ + 1 : window_ / 2, 1,
                               kMaxKeyBatchesInFlight);
  // In a cluster that was empty, an equal key comes from an earlier attempt of the same call.
  const uint64_t kept = cluster_had_keys_ ? result->kept : result->differing;
  counts_.written += batch.keys - kept;
  counts_.kept += kept;
  counts_.differing += result->differing;
  progress_.Add(batch.keys);
  return absl::OkStatus();
}

}  // namespace troupe
