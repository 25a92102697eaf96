#include "kvstore/replica/reads/state_reader.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/reads/skipping_scan.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/shard_capacities.h"
#include "kvstore/storage/bucket_reads.h"

namespace troupe::replica {
namespace {

// Values may be large, so the budget is checked after every few keys.
constexpr size_t kMaxKeysAtOnce = 8;
constexpr size_t kMaxBatchValueBytes = kMaxBatchKeys * ReadKeyBatch::kSmallValueBytes;
constexpr size_t kMaxViews = 64;
constexpr Duration kViewLifetime = absl::Seconds(60);
// A view keeps deleted rows on disk.
constexpr Duration kViewLifetimeOnFullDisk = absl::Seconds(20);
// Deleting the listed keys loads their values.
constexpr size_t kMaxLeaseValueBytes = 8 << 20;

absl::StatusOr<ScanResult> ListLeaseKeys(StateStore& states, StateId state, const ScanShard& scan) {
  const uint64_t expires = ExpiresWithLease(scan.lease);
  absl::StatusOr<std::vector<Expiry>> index =
      states.ExpiriesBetween(state, expires, expires, scan.request.max_entries + 1);
  if (!index.ok()) return index.status();
  ScanResult result;
  size_t bytes = 0, value_bytes = 0;
  for (Expiry& row : *index) {
    result.more = result.entries.size() == scan.request.max_entries || bytes > scan.request.max_bytes ||
                  value_bytes > kMaxLeaseValueBytes;
    if (result.more) break;
    bytes += row.key.size();
    // One at a time, because values may be large.
    const absl::StatusOr<StateReading> found = states.Read(state, {row.key}, StateStore::ReadFrom::kDisk);
    if (!found.ok()) return found.status();
    const std::optional<Record>& record = found->records.front();
    if (record.has_value()) value_bytes += record->value.size();
    const bool attached = record.has_value() && record->expires == expires;
    result.entries.push_back({std::move(row.key), {.version = attached ? record->version : 0, .expires = expires}});
  }
  return result;
}

absl::StatusOr<BucketPart> RunShardPass(StateView& view, int first_bucket, const ShardPass& pass) {
  absl::StatusOr<StateView::Piece> piece = ReadUserKeys(view, pass.cursor, kMaxPageBytes);
  if (!piece.ok()) return piece.status();
  BucketPart part{.more = !piece->next.empty(), .next = piece->next, .hashes = pass.hashes};
  const std::set<uint32_t> skipped(pass.skip_buckets.begin(), pass.skip_buckets.end());
  for (KeyRecord& row : piece->records) {
    const int bucket = SlotOf(row.key) / kSlotsPerBucket;
    if (const auto index = static_cast<size_t>(bucket - first_bucket); index < part.hashes.size()) {
      ContentHash hash{.hash = part.hashes[index]};
      hash.Add(row.key, row.record.value, row.record.version, row.record.expires != 0);
      part.hashes[index] = hash.hash;
    } else if (part.hashes.empty() && !skipped.contains(static_cast<uint32_t>(bucket))) {
      part.records.push_back(std::move(row));
    }
  }
  return part;
}

absl::StatusOr<BucketPart> ReadSystemRowsPart(StateView& view, SystemKind after_kind, const std::string& after_key) {
  absl::StatusOr<StateView::Piece> piece = view.Read(SystemPlaceAfter(after_kind, after_key), kMaxPageBytes);
  if (!piece.ok()) return piece.status();
  const bool complete = std::erase_if(piece->records, [](const KeyRecord& row) { return IsTransient(row.kind); }) > 0;
  return BucketPart{.records = std::move(piece->records), .more = !complete && !piece->next.empty()};
}

}  // namespace

void StateReader::Tick(Instant now) {
  ResetBudget();
  locked_.RejectStuckBatches(now);
  locked_.RejectNearDeadline(now);
  if (views_.empty()) return;
  kShardScans.Report(views_.size(), kMaxViews * host_.scale.requests, shard_);
  const bool disk_full = host_.beats != nullptr && host_.beats->own_disk().room != DiskRoom::kEnough;
  const Duration lifetime = disk_full ? kViewLifetimeOnFullDisk : kViewLifetime;
  std::erase_if(views_, [&](const auto& held) { return now - held.second.since > lifetime; });
}

size_t StateReader::MaxBytesOf(const ScanRequest& request) {
  // The first row is returned whatever its size.
  const size_t one_value = request.keys_only ? 0 : std::min(request.max_value_bytes, kMaxValueBytes);
  return std::max(std::min(request.max_bytes, kMaxPageBytes), kMaxKeyBytes + one_value);
}

size_t StateReader::MaxBytesOf(const ReadKeyBatch& batch) {
  size_t bytes = 0;
  for (const ReadKey& read : batch.reads) bytes += sizeof(LoadedKey) + std::min(read.max_value_bytes, kMaxValueBytes);
  return std::min(bytes, kMaxBatchValueBytes);
}

KeyReads StateReader::TakeSome(KeyReads& reads) {
  if (reads.size() <= kMaxKeysAtOnce) return std::exchange(reads, {});
  const auto first = reads.end() - static_cast<std::ptrdiff_t>(kMaxKeysAtOnce);
  KeyReads some(std::make_move_iterator(first), std::make_move_iterator(reads.end()));
  reads.erase(first, reads.end());
  return some;
}

absl::StatusOr<StateReading> StateReader::ReadFromMemory(const std::vector<RowKey>& keys) {
  absl::StatusOr<StateReading> found = host_.disk.states.Read(state_.id(), keys, StateStore::ReadFrom::kMemory);
  if (!found.ok()) return found;
  found->revision = state_.applied().revision;
  found->clock = state_.applied().clock;
  for (const std::optional<Record>& record : found->records) bytes_in_turn_ += record ? record->value.size() : 0;
  return found;
}

absl::StatusOr<StateReading> StateReader::LoadKeys(StateStore& states, StateId state, const std::vector<RowKey>& keys,
                                                   const ReadBudget& budget, ReadReservation& reservation) {
  absl::StatusOr<StateReading> found = states.Read(state, keys, StateStore::ReadFrom::kDisk);
  if (!found.ok()) return found;
  size_t bytes = 0;
  for (const std::optional<Record>& record : found->records) bytes += record ? record->value.size() : 0;
  if (bytes <= keys.size() * ReadKeyBatch::kSmallValueBytes) return found;
  reservation = budget.TryReserve(bytes);
  if (reservation == nullptr) return absl::ResourceExhaustedError("no memory is free for these values");
  return found;
}

StateReader::LoadedKey::LoadedKey(StateReading& found, size_t index, size_t max_value_bytes)
    : reading{.record = std::move(found.records[index]), .revision = found.revision} {
  if (!reading.record.has_value()) return;
  expired = reading.record->HasEnded(found.clock);
  if (expired) {
    reading.missing_since = std::exchange(reading.record, std::nullopt)->version;
  } else if (reading.record->value.size() > max_value_bytes) {
    reading.left_out_bytes = std::exchange(reading.record->value, "").size();
  }
}

absl::StatusOr<std::vector<StateReader::LoadedKey>> StateReader::LoadMany(const ReadKeyBatch& batch, LoadSome load) {
  std::vector<LoadedKey> keys;
  keys.reserve(batch.reads.size());
  size_t space = kMaxBatchValueBytes;
  for (std::vector<RowKey> some; keys.size() < batch.reads.size(); some.clear()) {
    for (size_t i = keys.size(); i < batch.reads.size() && some.size() < kMaxKeysAtOnce; ++i)
      some.emplace_back(batch.reads[i].key, batch.reads[i].kind);
    absl::StatusOr<StateReading> found = load(some);
    if (!found.ok()) return found.status();
    for (size_t i = 0; i < some.size(); ++i) {
      const LoadedKey& key = keys.emplace_back(*found, i, std::min(batch.reads[keys.size()].max_value_bytes, space));
      if (key.reading.record.has_value()) space -= key.reading.record->value.size();
    }
  }
  return keys;
}

absl::StatusOr<std::vector<StateReader::LoadedKey>> StateReader::LoadManyFromMemory(const ReadKeyBatch& batch) {
  constexpr size_t kBytesPerLookup = 64;
  return LoadMany(batch,
                  [this, before = bytes_in_turn_](const std::vector<RowKey>& some) -> absl::StatusOr<StateReading> {
                    if (bytes_in_turn_ - before > kMaxBytesInTurn)
                      return absl::UnavailableError("too much to read in one turn");
                    bytes_in_turn_ += some.size() * kBytesPerLookup;
                    return ReadFromMemory(some);
                  });
}

bool StateReader::FinishKey(const ReadKey& read, LoadedKey& key, uint64_t lock_changes, uint64_t clock) {
  const LockTable& locks = state_.locks();
  ++reads_served_;
  key.reading.shard = shard_;
  key.reading.clock = clock;
  if (key.reading.record.has_value()) {
    key.reading.ttl_ms = key.reading.record->TtlAt(clock);
  } else if (!key.expired) {
    key.reading.missing_since = locks.MissingSince({read.key, read.kind});
  } else if (read.freshness.linearizable()) {
    // A transaction that locked the key before it expired still sees it.
    return locks.changes() == lock_changes && !locks.DelaysRead(read.kind, OnlyKey(read.key), lock_changes);
  }
  return true;
}

std::optional<KeyReadings> StateReader::FinishMany(const ReadKeyBatch& batch, std::vector<LoadedKey>& keys,
                                                   raft::LogIndex index, uint64_t lock_changes, Instant now) {
  // The batch has not waited for the latest locks. Such a transaction may be visible elsewhere, and have caused a write
  // that the batch sees.
  const bool locked = locked_.MustWait(batch, UINT64_MAX);
  KeyReadings all{.simultaneous = !locked && index == state_.applied_index()};
  all.readings.reserve(keys.size());
  const uint64_t clock = host_.shard_clock->Now(now);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!FinishKey(batch.reads[i], keys[i], lock_changes, clock)) return std::nullopt;
    all.simultaneous &= keys[i].reading.revision == state_.applied().revision;
    all.readings.push_back(std::move(keys[i].reading));
  }
  return all;
}

KeyReads StateReader::FinishKeys(KeyReads& reads, StateReading& found, uint64_t lock_changes, Instant now) {
  ReadBatch again;
  const uint64_t clock = host_.shard_clock->Now(now);
  for (size_t i = 0; i < reads.size(); ++i) {
    auto& [read, reply] = reads[i];
    LoadedKey key(found, i, read.max_value_bytes);
    FinishKey(read, key, lock_changes, clock) ? reply(std::move(key.reading))
                                              : again.keys.push_back(std::move(reads[i]));
  }
  locked_.TakeFrom(again);
  return std::move(again.keys);
}

absl::StatusOr<StateReader::Page> StateReader::RunScan(StateStore& states, StateId state,
                                                       std::shared_ptr<StateView> view, SlotRange slots,
                                                       const ScanShard& scan) {
  if (view == nullptr) {
    absl::StatusOr<std::unique_ptr<StateView>> opened = states.OpenView(state);
    if (!opened.ok()) return opened.status();
    view = *std::move(opened);
  }
  absl::StatusOr<ScanResult> result =
      scan.lease == 0 ? ScanSkipping(*view, slots, scan.request, scan.skip) : ListLeaseKeys(states, state, scan);
  if (!result.ok()) return result.status();
  if (scan.lease != 0) result->revision = view->applied().revision;  // the keys were read at this revision or later
  if (scan.checks_system_rows) {
    const absl::StatusOr<StateView::Piece> first = view->Read(SystemPlace(), /*max_bytes=*/1);
    if (!first.ok()) return first.status();
    result->has_system_rows = !first->records.empty() && !IsTransient(first->records.front().kind);
  }
  return Page{*std::move(result), std::move(view)};
}

ScanResult StateReader::FinishScan(const ScanShard& scan, Page page, raft::Term term, Instant now) {
  ++reads_served_;
  page.result.view = scan.view;
  page.result.clock = ClockOfView(scan.view, now);
  if (scan.hold_view && scan.view == 0 && NeedsView(page.result) && views_.size() < kMaxViews * host_.scale.requests) {
    // A term has one leader, so no other replica assigns this ID.
    page.result.view = LeaderView(shard_, term.value(), ++last_view_);
    views_[page.result.view] = {std::move(page.view), now};
  }
  return std::move(page.result);
}

uint64_t StateReader::ClockOfView(uint64_t id, Instant now) const {
  const auto held = views_.find(id);
  const bool pinned = held != views_.end() && held->second.pinned_at.has_value();
  return pinned ? *held->second.pinned_at : host_.shard_clock->Now(now);
}

absl::StatusOr<ScanResult> StateReader::FinishPin(uint64_t id, Page page, Instant now) {
  // Plain scans cannot use up the second half.
  if (views_.size() >= 2 * kMaxViews * host_.scale.requests) return BusyError(shard_);
  // The first view stays. That of a repeated Hold may have been taken after the first was answered and writes resumed.
  const HeldView& held = views_.insert({id, {std::move(page.view), now, host_.shard_clock->Now(now)}}).first->second;
  page.result.view = id;
  page.result.clock = ClockOfView(id, now);
  if (const ChangeTracking& tracking = held.view->applied().tracking; tracking.enabled)
    page.result.changes = tracking.last;
  return std::move(page.result);
}

absl::StatusOr<BucketPart> StateReader::RunBucketRead(StateView& view, const ChangeNotes& notes,
                                                      const ReadBucketPart& read) {
  if (read.changes.has_value()) return notes.Read(view, *read.changes);
  if (read.pass.has_value()) return RunShardPass(view, read.bucket, *read.pass);
  if (read.system_rows_after.has_value()) return ReadSystemRowsPart(view, *read.system_rows_after, read.after);
  return absl::InvalidArgumentError("a read of a view needs a pass or a kind of system rows");
}

}  // namespace troupe::replica
