#include "kvstore/storage/rocksdb_checked_scan.h"

#include <rocksdb/perf_context.h>

#include <utility>

namespace troupe {
namespace {

// Fewer take less than a millisecond to step over.
constexpr uint64_t kMinSlowTombstones = 512;
constexpr uint64_t kMinSlowTombstonesPerRow = 2;

// By all iterators of this thread.
uint64_t SkippedTombstones() { return rocksdb::get_perf_context()->internal_delete_skipped_count; }

rocksdb::Status Mismatch() { return rocksdb::Status::TryAgain("two reads of the same rows gave different results"); }

}  // namespace

CheckedScan::CheckedScan(rocksdb::DB& db, std::string_view begin, std::string end, const CheckedScanOptions& options)
    : db_(db), slow_ranges_(options.slow_ranges), max_confirmed_deletions_(options.max_confirmed_deletions) {
  read_options_.snapshot = options.snapshot != nullptr ? options.snapshot : own_snapshot_.emplace(&db).snapshot();
  read_options_.fill_cache = options.fill_cache;
  // Without a bound, the last step would walk over all tombstones that follow the range.
  read_options_.iterate_upper_bound = &upper_bound_;
  rocksdb::ReadOptions witness_options = read_options_;
  witness_options.ignore_range_deletions = true;
  rows_.reset(db.NewIterator(read_options_));
  witness_.reset(db.NewIterator(witness_options));
  Seek(begin, std::move(end));
}

void CheckedScan::Seek(std::string_view begin, std::string end) {
  ReportIfSlow();
  begin_ = begin;
  end_ = std::move(end);
  upper_bound_ = end_;
  const uint64_t skipped = SkippedTombstones();
  rows_->Seek(begin);
  tombstones_ = SkippedTombstones() - skipped;
  steps_ = 0;
  witness_->Seek(begin);
  status_ = ToStatus(Confirm(), "scan", db_.GetName());
}

void CheckedScan::Next() {
  const uint64_t skipped = SkippedTombstones();
  rows_->Next();
  tombstones_ += SkippedTombstones() - skipped;
  ++steps_;
  witness_->Next();
  status_ = ToStatus(Confirm(), "scan", db_.GetName());
}

void CheckedScan::ReportIfSlow() {
  if (slow_ranges_ == nullptr || tombstones_ < kMinSlowTombstones + kMinSlowTombstonesPerRow * steps_) return;
  slow_ranges_->Add({begin_, Valid() ? std::string(key()) : end_, read_options_.snapshot->GetSequenceNumber()});
}

rocksdb::Status CheckedScan::Confirm() {
  if (!rows_->status().ok()) return rows_->status();
  const rocksdb::Slice target = rows_->Valid() ? rows_->key() : upper_bound_;
  for (uint64_t confirmed = 0; witness_->Valid() && witness_->key().compare(target) < 0; ++confirmed) {
    if (confirmed == max_confirmed_deletions_) {
      witness_->Seek(target);
      break;
    }
    rocksdb::PinnableSlice value;
    const rocksdb::Status found = db_.Get(read_options_, db_.DefaultColumnFamily(), witness_->key(), &value);
    if (!found.IsNotFound()) return found.ok() ? Mismatch() : found;
    witness_->Next();
  }
  if (!witness_->status().ok() || !rows_->Valid()) return witness_->status();
  const bool same = witness_->Valid() && witness_->key() == target && witness_->value() == rows_->value();
  return same ? rocksdb::Status::OK() : Mismatch();
}

}  // namespace troupe
