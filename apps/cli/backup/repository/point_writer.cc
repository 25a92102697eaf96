#include "apps/cli/backup/repository/point_writer.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

constexpr absl::Duration kMaxCopyAge = absl::Hours(24);
// Even an empty change lengthens a restore.
constexpr uint64_t kPointRowOverheadBytes = 16;

uint64_t BucketsOf(const RestorePoint::Shard& shard) { return shard.last_bucket() - shard.first_bucket() + 1; }

void PlanFullCopy(RestorePoint::Shard& shard, PointTime time) {
  shard.set_copied_at(time);
  shard.set_copy_bytes(0);
  shard.set_changed_bytes(0);
}

// `before` is the shard itself, or one from which it has split.
void PlanChanges(RestorePoint::Shard& shard, const RestorePoint::Shard& before) {
  shard.set_copied_at(before.copied_at());
  shard.set_copy_bytes(before.copy_bytes() * BucketsOf(shard) / BucketsOf(before));
  shard.set_changed_bytes(before.changed_bytes() * BucketsOf(shard) / BucketsOf(before));
}

void RenewOldestCopies(RestorePoint& point, absl::Duration since_previous, absl::Duration keep) {
  const PointTime due_before = point.time() - absl::ToInt64Milliseconds(std::min(keep, kMaxCopyAge));
  std::vector<RestorePoint::Shard*> due;
  for (RestorePoint::Shard& shard : *point.mutable_shards()) {
    if (shard.copied_at() < due_before || shard.changed_bytes() > shard.copy_bytes()) due.push_back(&shard);
  }
  std::ranges::stable_sort(due, {}, &RestorePoint::Shard::copied_at);
  const auto allowed = static_cast<size_t>(1 + std::min(since_previous, keep) * point.shards_size() / keep);
  for (size_t i = 0; i < std::min(allowed, due.size()); ++i) PlanFullCopy(*due[i], point.time());
}

}  // namespace

RestorePoint PlanPoint(const std::vector<BackupApi::HeldShard>& views, const RestorePoint* previous, PointTime time,
                       absl::Duration keep) {
  RestorePoint point;
  point.set_format(kPointFormat);
  point.set_time(time);
  for (const BackupApi::HeldShard& view : views) {
    RestorePoint::Shard& shard = *point.add_shards();
    shard.set_first_bucket(view.first_bucket);
    shard.set_last_bucket(view.last_bucket);
    shard.set_revision(view.revision);
    shard.set_clock(view.clock);
    shard.set_change_offset(view.position.offset);
    shard.set_change_stamp(view.position.stamp);
    const RestorePoint::Shard* const before =
        previous == nullptr ? nullptr : &ShardOfBucket(*previous, view.first_bucket);
    if (before != nullptr && before->change_offset() != 0 && view.position.offset != 0 &&
        before->last_bucket() >= view.last_bucket) {
      PlanChanges(shard, *before);
    } else {
      PlanFullCopy(shard, time);
    }
  }
  if (previous != nullptr) RenewOldestCopies(point, absl::Milliseconds(time - previous->time()), keep);
  return point;
}

// Reads one shard's rows, and packs them into frames and files.
class PointWriter::ShardFile {
 public:
  ShardFile(PointWriter& writer, const ShardView& view) : writer_(writer), view_(view) {}

  absl::Status AddChanges(BackupApi::Position after) {
    if (after == view_.held.position) return absl::OkStatus();
    std::string cursor;
    do {
      auto part = view_.patience.ReadView(
          [&](absl::Duration left) { return view_.api.ReadChangedRows(view_.held.moment, after, cursor, left); });
      if (!part.ok()) return part.status();
      {
        const MutexLock lock(writer_.mutex_);
        writer_.contents_.changed_rows += part->keys.size() + part->rows.size() + part->deleted.size();
      }
      absl::Status added = AddKeys(std::move(part->keys));
      if (added.ok()) added = AddSystemRows(std::move(part->rows));
      if (added.ok()) added = AddSystemRows(std::move(part->deleted));
      if (!added.ok()) return added;
      cursor = std::move(part->cursor);
    } while (!cursor.empty());
    return absl::OkStatus();
  }

  absl::Status AddFullCopy() {
    const absl::StatusOr<uint64_t> leased_keys = view_.ReadKeys([this](std::vector<BackupApi::Key> keys) {
      Count(keys);
      return AddKeys(std::move(keys));
    });
    if (!leased_keys.ok()) return leased_keys.status();
    {
      const MutexLock lock(writer_.mutex_);
      writer_.point_.set_leased_keys(writer_.point_.leased_keys() + *leased_keys);
      ++writer_.contents_.copied_shards;
    }
    return view_
        .ReadRows("", {"", SystemKind::kLease},
                  [this](std::vector<BackupApi::SystemRow> rows) {
                    Count(rows);
                    return AddSystemRows(std::move(rows));
                  })
        .status();
  }

  // Returns the uncompressed size of the rows.
  absl::StatusOr<uint64_t> Finish() {
    if (!rows_.rows().empty()) frames_ += EncodeFrame(rows_);
    if (absl::Status shared = writer_.Share(frames_); !shared.ok()) return shared;
    return total_bytes_;
  }

 private:
  void Count(const std::vector<BackupApi::Key>& keys) {
    const MutexLock lock(writer_.mutex_);
    writer_.contents_.keys += keys.size();
    for (const BackupApi::Key& key : keys) writer_.contents_.key_bytes += key.key.size() + key.value.size();
  }

  void Count(const std::vector<BackupApi::SystemRow>& rows) {
    const MutexLock lock(writer_.mutex_);
    PointContents& contents = writer_.contents_;
    for (const BackupApi::SystemRow& row : rows) {
      const auto kind = static_cast<SystemKind>(row.kind);
      if (kind == SystemKind::kAuth) {
        ++contents.user_rows;
      } else {
        contents.actors.Add(row);
        (kind == SystemKind::kEtcd ? contents.keyspace_bytes : contents.actor_bytes) +=
            row.key.size() + row.value.size();
      }
    }
  }

  absl::Status AddKeys(std::vector<BackupApi::Key> keys) {
    writer_.progress_.Add(keys.size());
    for (BackupApi::Key& key : keys) {
      // Unlike the remaining time, the expiry stays the same, so a later point need not store the key again.
      const uint64_t expires = key.ttl_ms == 0 ? 0 : view_.held.clock + key.ttl_ms;
      if (absl::Status added = Add({0, std::move(key.key), std::move(key.value), key.version}, expires); !added.ok())
        return added;
    }
    return absl::OkStatus();
  }

  absl::Status AddSystemRows(std::vector<BackupApi::SystemRow> rows) {
    writer_.progress_.Add(rows.size());
    for (BackupApi::SystemRow& row : rows) {
      const bool is_head = row.version != 0 && IsKeyspaceHead(static_cast<SystemKind>(row.kind), row.key);
      const KeyspaceState state = is_head ? StateOfKeyspace(row.value) : KeyspaceState::kOpen;
      if (state == KeyspaceState::kDamaged) return absl::DataLossError("a keyspace is damaged; run `troupe verify`");
      if (state == KeyspaceState::kLoading) {
        const MutexLock lock(writer_.mutex_);
        writer_.contents_.loading_keyspaces.emplace_back(TagOf(row.key));
      }
      if (absl::Status added = Add(std::move(row), /*expires=*/0); !added.ok()) return added;
    }
    return absl::OkStatus();
  }

  absl::Status Add(BackupApi::SystemRow row, uint64_t expires) {
    const uint64_t bytes = kPointRowOverheadBytes + row.key.size() + row.value.size();
    PointRows::Row& stored = *rows_.add_rows();
    stored.set_kind(row.kind);
    stored.set_key(std::move(row.key));
    stored.set_value(std::move(row.value));
    stored.set_version(row.version);
    stored.set_expires(expires);
    total_bytes_ += bytes;
    row_bytes_ += bytes;
    if (row_bytes_ < kPointFrameBytes) return absl::OkStatus();
    frames_ += EncodeFrame(std::exchange(rows_, {}));
    row_bytes_ = 0;
    if (frames_.size() < kPointFileBytes) return absl::OkStatus();
    absl::Status written = writer_.Store(frames_, view_.held.first_bucket, view_.held.last_bucket);
    frames_.clear();
    return written;
  }

  PointWriter& writer_;
  const ShardView& view_;
  PointRows rows_;  // of the next frame
  size_t row_bytes_ = 0;
  std::string frames_;  // of the next file
  uint64_t total_bytes_ = 0;
};

absl::Status PointWriter::WriteShard(const ShardView& view) {
  const auto index = static_cast<int>(view.shard);
  RestorePoint::Shard shard;
  {
    const MutexLock lock(mutex_);
    shard = point_.shards(index);
  }
  ShardFile file(*this, view);
  bool lacks_notes = previous_ != nullptr && view.held.position.offset == 0;
  if (shard.copied_at() != time_) {
    const RestorePoint::Shard& before = ShardOfBucket(*previous_, shard.first_bucket());
    absl::Status added = file.AddChanges({before.change_offset(), before.change_stamp()});
    // The changes that were added before this error are from the same view, so they agree with the copy.
    if (absl::IsOutOfRange(added)) {
      PlanFullCopy(shard, time_);
      lacks_notes = true;
    } else if (!added.ok()) {
      return added;
    }
  }
  const bool copies = shard.copied_at() == time_;
  if (absl::Status added = copies ? file.AddFullCopy() : absl::OkStatus(); !added.ok()) return added;
  const absl::StatusOr<uint64_t> bytes = file.Finish();
  if (!bytes.ok()) return bytes.status();
  if (copies) {
    shard.set_copy_bytes(*bytes);
  } else {
    shard.set_changed_bytes(shard.changed_bytes() + *bytes);
  }
  const MutexLock lock(mutex_);
  *point_.mutable_shards(index) = std::move(shard);
  contents_.shards_without_notes += lacks_notes ? 1 : 0;
  return absl::OkStatus();
}

absl::Status PointWriter::Share(const std::string& frames) {
  std::string full;
  {
    const MutexLock lock(mutex_);
    if (shared_.size() + frames.size() > kPointFileBytes) full.swap(shared_);
    shared_ += frames;
  }
  return Store(full, 0, kBuckets - 1);
}

absl::Status PointWriter::Finish() {
  std::string rest;
  {
    const MutexLock lock(mutex_);
    rest.swap(shared_);
  }
  return Store(rest, 0, kBuckets - 1);
}

absl::Status PointWriter::Store(const std::string& bytes, uint32_t first_bucket, uint32_t last_bucket) {
  if (bytes.empty()) return absl::OkStatus();
  const std::string name = PointFileName(time_, bytes, kPointDataSuffix);
  {
    // It is listed first, so that Discard also deletes what a failed attempt has left.
    const MutexLock lock(mutex_);
    RestorePoint::File& file = *point_.add_files();
    file.set_name(name);
    file.set_bytes(bytes.size());
    file.set_first_bucket(first_bucket);
    file.set_last_bucket(last_bucket);
  }
  return destination_.Put(name, bytes);
}

void PointWriter::Discard() {
  const RestorePoint abandoned = point();
  std::vector<std::string> names;
  for (const RestorePoint::File& file : abandoned.files()) names.push_back(file.name());
  destination_.Delete(names).IgnoreError();  // otherwise they go when they expire
}

RestorePoint PointWriter::point() const {
  const MutexLock lock(mutex_);
  return point_;
}

PointContents PointWriter::contents() const {
  const MutexLock lock(mutex_);
  return contents_;
}

}  // namespace troupe
