// A state in RocksDB as it was at one moment.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_VIEW_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_VIEW_H_

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include <string>
#include <utility>

#include "kvstore/storage/state_store.h"

namespace troupe {

class RocksDbStateView final : public StateView {
 public:
  RocksDbStateView(rocksdb::DB* db, StateId state) : db_(db), state_(state), snapshot_(db) {}

  const AppliedPoint& applied() const override { return applied_; }
  void set_applied(AppliedPoint applied) { applied_ = std::move(applied); }
  rocksdb::ReadOptions options() {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_.snapshot();
    return options;
  }

  absl::StatusOr<ScanResult> Scan(SlotRange slots, const ScanRequest& request) override;
  absl::StatusOr<Piece> Read(const std::string& from, size_t max_bytes) override;

 private:
  rocksdb::DB* const db_;
  const StateId state_;
  rocksdb::ManagedSnapshot snapshot_;
  AppliedPoint applied_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_VIEW_H_
