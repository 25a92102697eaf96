#include "kvstore/migration/conversion.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/storage/restore.h"

namespace troupe {
namespace {

constexpr size_t kReadBytes = 1 << 20;

// Takes a shard's records in key order, and imports them in the state's order: by bucket, then by key. No two imports
// overlap, so the store needs no compaction, and no disk space for one.
class ShardImporter {
 public:
  ShardImporter(StateStore& states, StateId state, size_t buffer_bytes)
      : states_(states), state_(state), buffer_bytes_(buffer_bytes) {}

  absl::Status Add(const LegacyRecord& record) {
    buckets_[SlotOf(record.key) / kSlotsPerBucket].push_back(
        {std::string(record.key), std::string(record.value), record.version});
    buffered_bytes_ += sizeof(KeyWrite) + record.key.size() + record.value.size();
    return buffered_bytes_ < buffer_bytes_ ? absl::OkStatus() : Spill();
  }

  absl::Status Finish(const AppliedPoint& applied) {
    if (spilled_) {
      if (absl::Status status = Spill(); !status.ok()) return status;
    }
    // A shard that fits into the buffer becomes one table.
    StateChange change{.applied = applied};
    for (auto& [bucket, writes] : buckets_) std::move(writes.begin(), writes.end(), std::back_inserter(change.writes));
    return states_.Import(state_, change);
  }

 private:
  absl::Status Spill() {
    spilled_ = true;
    buffered_bytes_ = 0;
    for (auto& [bucket, writes] : std::exchange(buckets_, {})) {
      if (absl::Status status = states_.Import(state_, {.writes = std::move(writes)}); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  StateStore& states_;
  const StateId state_;
  const size_t buffer_bytes_;
  std::map<int, std::vector<KeyWrite>> buckets_;
  size_t buffered_bytes_ = 0;
  bool spilled_ = false;
};

absl::Status ConvertShard(ShardId shard, LegacyStore& source, LogStore& logs, StateStore& states, size_t buffer_bytes) {
  const absl::StatusOr<uint64_t> revision = source.Revision(shard);
  if (!revision.ok()) return revision.status();
  if (*revision == 0) return absl::OkStatus();
  // From a log that starts at index 0, a new replica would replay all entries and never receive these records.
  Copy replica = logs.Copies().at(shard);
  replica.start.index = raft::LogIndex(1);
  replica.start.term = raft::Term(1);

  ShardImporter importer(states, replica.state, buffer_bytes);
  absl::Status status = source.Scan(shard, LegacyStore::KeyOrder::kAscending,
                                    [&importer](const LegacyRecord& record) { return importer.Add(record); });
  if (status.ok()) status = importer.Finish({.point = replica.start, .revision = *revision});
  if (!status.ok()) return status;
  const LogWrite write{.shard = shard,
                       .begin = replica,
                       .hard_state = raft::HardState{.term = replica.start.term, .commit = replica.start.index}};
  return logs.Write({&write}, /*sync=*/true);
}

// A summary of a shard that does not depend on the order of its records.
struct ShardFingerprint {
  uint64_t revision = 0;
  uint64_t keys = 0;
  uint64_t hash = 0;

  void Add(std::string_view key, std::string_view value, uint64_t version) {
    ContentHash record;
    record.Add(key, value, version, /*ends=*/false);
    hash += record.hash;
    ++keys;
  }
  std::string ToString() const { return absl::StrCat(keys, " keys, revision ", revision, ", hash ", absl::Hex(hash)); }
  bool operator==(const ShardFingerprint&) const = default;
};

absl::StatusOr<ShardFingerprint> FingerprintOld(ShardId shard, LegacyStore& source) {
  const absl::StatusOr<uint64_t> revision = source.Revision(shard);
  if (!revision.ok()) return revision.status();
  ShardFingerprint fingerprint{.revision = *revision};
  absl::Status scanned = source.Scan(shard, LegacyStore::KeyOrder::kDescending, [&](const LegacyRecord& record) {
    fingerprint.Add(record.key, record.value, record.version);
    return absl::OkStatus();
  });
  if (!scanned.ok()) return scanned;
  return fingerprint;
}

absl::StatusOr<ShardFingerprint> FingerprintNew(ShardId shard, LogStore& logs, StateStore& states) {
  const absl::StatusOr<RestoredCopy> replica = Restore(shard, logs, states);
  if (!replica.ok()) return replica.status();
  if (!replica->damage.ok()) return replica->damage;
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(replica->copy.state);
  if (!view.ok()) return view.status();
  ShardFingerprint fingerprint{.revision = replica->applied.revision};
  std::string position;
  do {
    const absl::StatusOr<StateView::Piece> piece = (*view)->Read(position, kReadBytes);
    if (!piece.ok()) return piece.status();
    for (const KeyRecord& each : piece->records) fingerprint.Add(each.key, each.record.value, each.record.version);
    position = piece->next;
  } while (!position.empty());
  return fingerprint;
}

}  // namespace

absl::Status ConvertShards(LegacyStore& source, LogStore& logs, StateStore& states, const MigrationProgress& progress,
                           size_t buffer_bytes) {
  if (absl::Status status = FoundCopies(LegacyStore::kShards, logs); !status.ok()) return status;
  for (ShardId shard = 0; shard < LegacyStore::kShards; ++shard) {
    progress("copying keys", 100 * shard / LegacyStore::kShards);
    if (absl::Status status = ConvertShard(shard, source, logs, states, buffer_bytes); !status.ok()) return status;
  }
  return states.Flush();
}

absl::Status VerifyConversion(LegacyStore& source, LogStore& logs, StateStore& states,
                              const MigrationProgress& progress) {
  uint64_t keys = 0;
  for (ShardId shard = 0; shard < LegacyStore::kShards; ++shard) {
    progress("verifying", 100 * shard / LegacyStore::kShards);
    const absl::StatusOr<ShardFingerprint> expected = FingerprintOld(shard, source);
    if (!expected.ok()) return expected.status();
    const absl::StatusOr<ShardFingerprint> actual = FingerprintNew(shard, logs, states);
    if (!actual.ok()) return actual.status();
    if (*actual != *expected) {
      return absl::DataLossError(absl::StrCat("shard ", shard, " differs between the old store (", expected->ToString(),
                                              ") and the new one (", actual->ToString(), ")"));
    }
    keys += actual->keys;
  }
  progress(absl::StrCat("verified ", keys, keys == 1 ? " key" : " keys"), 0);
  return absl::OkStatus();
}

}  // namespace troupe
