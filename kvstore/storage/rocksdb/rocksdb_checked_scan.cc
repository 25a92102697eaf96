#include "kvstore/storage/rocksdb/rocksdb_checked_scan.h"

#include <rocksdb/perf_context.h>

#include <utility>

#include "kvstore/storage/rocksdb/rocksdb_cache_misses.h"

namespace troupe {
namespace {

// Fewer take less than a millisecond to step over.
constexpr uint64_t kMinSlowTombstones = 512;
constexpr uint64_t kMinSlowTombstonesPerRow = 2;

rocksdb::Status Mismatch() { return rocksdb::Status::TryAgain("two reads of the same rows gave different results"); }

}  // namespace

uint64_t SkippedTombstones() { return rocksdb::get_perf_context()->internal_delete_skipped_count; }

CheckedScan::CheckedScan(rocksdb::DB& db, std::string_view begin, std::string end, const CheckedScanOptions& options)
    : db_(db), slow_ranges_(options.slow_ranges), max_confirmed_deletions_(options.max_confirmed_deletions) {
  read_options_.snapshot = options.snapshot != nullptr ? options.snapshot : own_snapshot_.emplace(&db).snapshot();
  read_options_.fill_cache = options.fill_cache;
  // Without a bound, the last step would walk over all tombstones that follow the range.
  read_options_.iterate_upper_bound = &upper_bound_;
  read_options_.iterate_lower_bound = &lower_bound_;
  const uint64_t misses = CacheMissCounter::OfThisThread();
  rows_.reset(db.NewIterator(read_options_));
  if (!options.lazy_witness || CacheMissCounter::OfThisThread() != misses) OpenWitness();
  Seek(begin, std::move(end), options.reverse);
}

void CheckedScan::Seek(std::string_view begin, std::string end, bool reverse) {
  ReportIfSlow();
  begin_ = begin;
  end_ = std::move(end);
  reverse_ = reverse;
  lower_bound_ = reverse ? rocksdb::Slice(begin_) : rocksdb::Slice();
  upper_bound_ = end_;
  const uint64_t skipped = SkippedTombstones(), misses = CacheMissCounter::OfThisThread();
  Start(*rows_);
  tombstones_ = SkippedTombstones() - skipped;
  steps_ = 0;
  if (witness_ == nullptr && CacheMissCounter::OfThisThread() != misses) OpenWitness();
  if (witness_ != nullptr) Start(*witness_);
  status_ = absl::OkStatus();
  CheckStep();
}

void CheckedScan::Next() {
  if (witness_ == nullptr) previous_key_ = key();
  const uint64_t skipped = SkippedTombstones(), misses = CacheMissCounter::OfThisThread();
  Step(*rows_);
  tombstones_ += SkippedTombstones() - skipped;
  ++steps_;
  if (witness_ != nullptr) {
    Step(*witness_);
  } else if (CacheMissCounter::OfThisThread() != misses) {
    OpenWitness();
    CatchUpWitness();
  }
  CheckStep();
}

void CheckedScan::OpenWitness() {
  rocksdb::ReadOptions options = read_options_;
  options.ignore_range_deletions = true;
  witness_.reset(db_.NewIterator(options));
}

void CheckedScan::CatchUpWitness() {
  reverse_ ? witness_->SeekForPrev(previous_key_) : witness_->Seek(previous_key_);
  if (witness_->Valid() && witness_->key() == previous_key_) Step(*witness_);
}

void CheckedScan::CheckStep() {
  const rocksdb::Status checked = witness_ == nullptr ? rows_->status() : Confirm();
  if (!checked.ok()) status_ = ToStatus(checked, "scan", db_.GetName());
}

void CheckedScan::ReportIfSlow() {
  if (slow_ranges_ == nullptr || tombstones_ < kMinSlowTombstones + kMinSlowTombstonesPerRow * steps_) return;
  const std::string reached(Valid() ? key() : reverse_ ? begin_ : end_);
  slow_ranges_->Add(
      {reverse_ ? reached : begin_, reverse_ ? end_ : reached, read_options_.snapshot->GetSequenceNumber()});
}

bool CheckedScan::WitnessIsBehind() const {
  if (!witness_->Valid() || !rows_->Valid()) return witness_->Valid();
  const int order = witness_->key().compare(rows_->key());
  return reverse_ ? order > 0 : order < 0;
}

rocksdb::Status CheckedScan::Confirm() {
  if (!rows_->status().ok()) return rows_->status();
  const rocksdb::Slice target = rows_->Valid() ? rows_->key() : upper_bound_;
  for (uint64_t confirmed = 0; WitnessIsBehind(); ++confirmed) {
    if (confirmed == max_confirmed_deletions_ && !reverse_) {
      witness_->Seek(target);
      break;
    }
    rocksdb::PinnableSlice value;
    const rocksdb::Status found = db_.Get(read_options_, db_.DefaultColumnFamily(), witness_->key(), &value);
    if (!found.IsNotFound()) return found.ok() ? Mismatch() : found;
    Step(*witness_);
  }
  if (!witness_->status().ok() || !rows_->Valid()) return witness_->status();
  const bool same = witness_->Valid() && witness_->key() == target && witness_->value() == rows_->value();
  return same ? rocksdb::Status::OK() : Mismatch();
}

}  // namespace troupe
