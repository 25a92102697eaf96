#include "kvstore/storage/rocksdb/rocksdb_key_counter.h"

#include <xxhash.h>

#include <algorithm>
#include <deque>
#include <string_view>
#include <utility>

#include "kvstore/storage/rocksdb/rocksdb_checked_scan.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {
namespace {

using namespace state_rows;

constexpr size_t kStepRows = 4096;
constexpr size_t kStepBytes = 1 << 20;

uint64_t HashOf(std::string_view key) { return XXH3_64bits(key.data(), key.size()); }

void Update(KeySample& sample, uint64_t hash, const KeyWrite& write) {
  write.value.has_value() ? sample.Put(hash, write.key.size() + write.value->size()) : sample.Erase(hash);
}

uint64_t Scale(uint64_t count, uint64_t numerator, uint64_t denominator) {
  if (denominator == 0) return 0;
  return static_cast<uint64_t>(static_cast<double>(count) * static_cast<double>(numerator) /
                               static_cast<double>(denominator));
}

}  // namespace

std::vector<std::pair<std::string, std::string>> KeyCounter::RangesOf(StateId state) const {
  if (kind_ == SystemKind::kNone) {
    return {{StateKey(kOrdered, state), StateKey(kOrdered, state + 1)},
            {StateKey(kData, state), StateKey(kData, state + 1)}};
  }
  const auto next_kind = static_cast<SystemKind>(static_cast<uint8_t>(kind_) + 1);
  return {std::pair(SystemKey(state, kind_, ""), SystemKey(state, next_kind, ""))};
}

uint64_t KeyCounter::StoredBytes(StateId state, const std::string& until, bool with_memtables) const {
  uint64_t total = 0;
  for (const auto& [begin, end] : RangesOf(state)) {
    if (until <= begin) break;
    const rocksdb::Range range(begin, std::min(until, end));
    uint64_t bytes = 0;
    // It fails only if it is asked for neither files nor memtables.
    (void)db_.GetApproximateSizes({.include_memtables = with_memtables}, db_.DefaultColumnFamily(), &range, 1, &bytes);
    total += bytes;
  }
  return total;
}

KeyCounter::Samples& KeyCounter::SamplesOf(StateId state) {
  const auto [entry, is_new] = samples_.try_emplace(state);
  if (is_new && state >= first_empty_) entry->second.complete.emplace();
  if (is_new && state < first_empty_) entry->second.rebuild = NewRebuild(state);
  return entry->second;
}

void KeyCounter::Record(StateId state, const StateChange& change) {
  if (!change.replaces.has_value() && std::ranges::count(change.writes, kind_, &KeyWrite::kind) == 0) return;
  MutexLock lock(mutex_);
  Samples& samples = SamplesOf(state);
  // Hashes do not tell which keys were in the deleted range.
  if (change.replaces.has_value()) samples = {.rebuild = NewRebuild(state)};
  for (const KeyWrite& write : change.writes) {
    if (write.kind != kind_) continue;
    const uint64_t hash = HashOf(write.key);
    if (samples.complete.has_value()) Update(*samples.complete, hash, write);
    if (!samples.rebuild.has_value()) continue;
    Update(samples.rebuild->sample, hash, write);
    if (samples.rebuild->written.has_value()) samples.rebuild->written->insert(hash);
  }
}

void KeyCounter::Forget(StateId state) {
  MutexLock lock(mutex_);
  samples_.erase(state);
}

std::optional<uint64_t> KeyCounter::ExactBytes(StateId state) {
  MutexLock lock(mutex_);
  const auto found = samples_.find(state);
  if (found == samples_.end()) return std::nullopt;
  const std::optional<KeySample>& sample = found->second.complete;
  return sample.has_value() && sample->exact() ? std::optional(sample->sampled_bytes()) : std::nullopt;
}

absl::StatusOr<StateStats> KeyCounter::Count(const std::vector<StateId>& states, absl::Duration scan_time) {
  MutexLock lock(scan_mutex_);
  const uint64_t deadline = db_.GetEnv()->NowNanos() + static_cast<uint64_t>(absl::ToInt64Nanoseconds(scan_time));
  // The states take turns, because their keys may differ in size.
  for (std::deque<StateId> queue(states.begin(), states.end()); !queue.empty(); queue.pop_front()) {
    const absl::StatusOr<bool> more = ScanStep(queue.front());
    if (!more.ok()) return more.status();
    if (*more) queue.push_back(queue.front());
    if (db_.GetEnv()->NowNanos() >= deadline) break;
  }
  return Estimate(states);
}

absl::StatusOr<bool> KeyCounter::ScanStep(StateId state) {
  std::string begin;
  {
    MutexLock lock(mutex_);
    Samples& samples = SamplesOf(state);
    if (!samples.rebuild.has_value()) {
      if (!samples.complete->depleted()) return false;
      samples.rebuild = NewRebuild(state);
    }
    samples.rebuild->written.emplace();
    begin = samples.rebuild->next;
  }
  std::vector<std::pair<uint64_t, uint64_t>> rows;  // hash and size
  const auto ranges = RangesOf(state);
  auto range = std::ranges::find_if(ranges, [&](const auto& each) { return begin < each.second; });
  CheckedScan scan(db_, begin, range->second, kHousekeepingScan);
  for (size_t step_bytes = 0;; scan.Seek(range->first, range->second)) {
    for (; scan.Valid() && rows.size() < kStepRows && step_bytes < kStepBytes; scan.Next()) {
      const std::string_view key = NameIn(scan.key());
      step_bytes += rows.emplace_back(HashOf(key), key.size() + ValueSize(scan.value())).second;
    }
    if (scan.Valid() || !scan.status().ok() || ++range == ranges.end()) break;
  }

  MutexLock lock(mutex_);
  Samples& samples = SamplesOf(state);
  // The state was dropped or partly replaced during the step.
  if (!samples.rebuild.has_value() || !samples.rebuild->written.has_value()) return true;
  Rebuild& rebuild = *samples.rebuild;
  const std::unordered_set<uint64_t> written = *std::exchange(rebuild.written, std::nullopt);
  if (!scan.status().ok()) return scan.status();
  for (const auto& [hash, bytes] : rows) {
    if (!written.contains(hash)) rebuild.sample.Put(hash, bytes);
  }
  rebuild.rows += rows.size();
  if (scan.Valid()) {
    rebuild.next = scan.key();
    return true;
  }
  samples = {.complete = std::move(rebuild.sample)};
  return samples.complete->depleted();
}

StateStats KeyCounter::Estimate(const std::vector<StateId>& states) {
  StateStats total;
  uint64_t known_keys = 0, known_bytes = 0, unread_keys = 0, unread_bytes = 0, uncompressed_bytes = 0;
  for (const StateId state : states) {
    const std::string begin = RangesOf(state).front().first, end = RangesOf(state).back().second;
    ReleasableMutexLock lock(mutex_);
    const Samples& samples = SamplesOf(state);
    const bool complete = samples.complete.has_value();
    const KeySample& sample = complete ? *samples.complete : samples.rebuild->sample;
    const bool exact = complete && sample.exact();
    const uint64_t keys = sample.keys(), bytes = sample.sampled_bytes(), scaled_bytes = sample.bytes();
    const uint64_t rows_read = complete ? keys : samples.rebuild->rows;
    const std::string read_until = complete ? end : samples.rebuild->next;
    lock.Unlock();

    // A sample would miss the few large values that may hold most of the bytes.
    const uint64_t stored = exact ? bytes : std::max(bytes, StoredBytes(state, end, /*with_memtables=*/true));
    total.approximate_bytes += stored;
    const uint64_t in_files = StoredBytes(state, end, /*with_memtables=*/false);
    if (read_until == begin) {
      unread_keys += keys;
      unread_bytes += in_files;
      uncompressed_bytes += stored;
      continue;
    }
    known_bytes += in_files;
    const uint64_t bytes_read = complete ? in_files : StoredBytes(state, read_until, /*with_memtables=*/false);
    const uint64_t all_keys = std::max(keys, Scale(rows_read, in_files, bytes_read));
    known_keys += all_keys;
    uncompressed_bytes += std::max(stored, Scale(scaled_bytes, all_keys, keys));
  }
  if (kind_ != SystemKind::kNone) total.actor_bytes = uncompressed_bytes;
  // States that the scan has not reached are assumed to have as many keys per byte as the others.
  total.approximate_keys = known_keys + std::max(unread_keys, Scale(known_keys, unread_bytes, known_bytes));
  return total;
}

}  // namespace troupe
