#include "kvstore/storage/rocksdb/record_cache.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <string>

namespace troupe {
namespace {

uint64_t HashOfRow(StateId state, std::string_view key) {
  return XXH3_64bits_withSeed(key.data(), key.size(), state.value());
}

}  // namespace

RecordCache::Bucket::Row RecordCache::Bucket::RowAt(size_t offset) const {
  Row row{.header = {}, .offset = offset};
  std::memcpy(&row.header, &rows_[offset], sizeof(Header));
  return row;
}

std::optional<RecordCache::Bucket::Row> RecordCache::Bucket::Find(StateId state, std::string_view key) const {
  for (size_t offset = 0; offset < rows_.size();) {
    const Row row = RowAt(offset);
    const std::string_view row_key(rows_.data() + offset + sizeof(Header), row.header.key_bytes);
    if (row.header.state == state.value() && row_key == key) return row;
    offset += row.header.row_bytes();
  }
  return std::nullopt;
}

std::string_view RecordCache::Bucket::ValueOf(const Row& row) const {
  return {rows_.data() + row.offset + sizeof(Header) + row.header.key_bytes, row.header.value_bytes};
}

void RecordCache::Bucket::Erase(const Row& row) {
  const auto begin = rows_.begin() + static_cast<std::ptrdiff_t>(row.offset);
  rows_.erase(begin, begin + static_cast<std::ptrdiff_t>(row.header.row_bytes()));
}

void RecordCache::Bucket::Append(const Header& header, std::string_view key, std::string_view value) {
  if (header.row_bytes() > kBucketBytes) return;
  while (rows_.size() + header.row_bytes() > kBucketBytes) Erase(RowAt(0));
  rows_.reserve(rows_.size() + header.row_bytes());  // by itself, a vector would grow beyond kBucketBytes
  const std::string_view header_bytes(reinterpret_cast<const char*>(&header), sizeof(header));
  for (const std::string_view part : {header_bytes, key, value}) rows_.insert(rows_.end(), part.begin(), part.end());
}

RecordCache::RecordCache(size_t max_bytes)
    : buckets_per_stripe_(std::max<size_t>(max_bytes / kStripes / (sizeof(Bucket) + kBucketBytes), 1)) {}

RecordCache::Bucket& RecordCache::BucketOf(Stripe& stripe, uint64_t hash) const {
  if (stripe.buckets.empty()) stripe.buckets.resize(buckets_per_stripe_);
  return stripe.buckets[hash / kStripes % buckets_per_stripe_];
}

std::optional<Record> RecordCache::Find(StateId state, std::string_view key) {
  const uint64_t hash = HashOfRow(state, key);
  Stripe& stripe = stripes_[hash % kStripes];
  MutexLock lock(stripe.mutex);
  const Bucket& bucket = BucketOf(stripe, hash);
  const std::optional<Bucket::Row> row = bucket.Find(state, key);
  if (!row.has_value() || row->header.epoch != CountersOf(state).epoch) return std::nullopt;
  ++stripe.hits;
  return Record{std::string(bucket.ValueOf(*row)), row->header.version, row->header.expires};
}

RecordCache::Ticket RecordCache::BeginRead(StateId state) {
  StateCounters& counters = CountersOf(state);
  if (!counters.was_read) counters.was_read = true;
  return Ticket{counters.writes.load()};
}

void RecordCache::Add(StateId state, Ticket ticket, std::string_view key, const Record& record) {
  if (key.size() + record.value.size() > kBucketBytes) return;
  const uint64_t hash = HashOfRow(state, key);
  Stripe& stripe = stripes_[hash % kStripes];
  MutexLock lock(stripe.mutex);
  // Forget changes these two in the opposite order, so an old record never gets the new epoch.
  const StateCounters& counters = CountersOf(state);
  const uint64_t epoch = counters.epoch;
  // A write that is counted after this check still has to take the lock, and then finds the row.
  if (Ticket{counters.writes.load()} != ticket) return;
  Bucket& bucket = BucketOf(stripe, hash);
  if (const std::optional<Bucket::Row> old = bucket.Find(state, key)) bucket.Erase(*old);
  bucket.Append({state.value(), epoch, record.version, record.expires, static_cast<uint32_t>(key.size()),
                 static_cast<uint32_t>(record.value.size())},
                key, record.value);
}

void RecordCache::OnWritten(StateId state, const StateChange& change) {
  // Both change rows that `writes` does not name.
  if (change.replaces.has_value() || change.layout.has_value()) return Forget(state);
  StateCounters& counters = CountersOf(state);
  ++counters.writes;
  if (!counters.was_read) return;
  for (const KeyWrite& write : change.writes) {
    if (write.kind != SystemKind::kNone) continue;
    const uint64_t hash = HashOfRow(state, write.key);
    Stripe& stripe = stripes_[hash % kStripes];
    MutexLock lock(stripe.mutex);
    Bucket& bucket = BucketOf(stripe, hash);
    std::optional<Bucket::Row> row = bucket.Find(state, write.key);
    if (!row.has_value()) continue;
    bucket.Erase(*row);
    if (!write.value.has_value()) continue;
    row->header.version = write.revision;
    row->header.expires = write.expires;
    row->header.value_bytes = static_cast<uint32_t>(write.value->size());
    bucket.Append(row->header, write.key, *write.value);
  }
}

void RecordCache::Forget(StateId state) {
  StateCounters& counters = CountersOf(state);
  ++counters.writes;
  ++counters.epoch;
}

uint64_t RecordCache::hits() const {
  uint64_t total = 0;
  for (const Stripe& stripe : stripes_) {
    MutexLock lock(stripe.mutex);
    total += stripe.hits;
  }
  return total;
}

}  // namespace troupe
