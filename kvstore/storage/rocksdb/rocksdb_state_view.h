// A state in RocksDB as it was at one moment.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_VIEW_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_VIEW_H_

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kvstore/storage/rocksdb/rocksdb_checked_scan.h"
#include "kvstore/storage/rocksdb/sparse_prefixes.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// The snapshot behind one or more views.
class ViewSnapshot {
 public:
  // A cursor that is kept saves the next scan its set-up, but holds memtables and tables until the snapshot ends.
  ViewSnapshot(rocksdb::DB& db, DeletedRanges& slow_ranges, bool keeps_cursor)
      : db_(db), slow_ranges_(slow_ranges), keeps_cursor_(keeps_cursor), snapshot_(&db) {}

  rocksdb::DB& db() { return db_; }
  rocksdb::ReadOptions options();
  std::shared_ptr<CheckedScan> Seek(std::string_view begin, std::string end, bool fill_cache = true,
                                    bool reverse = false);

 private:
  rocksdb::DB& db_;
  DeletedRanges& slow_ranges_;
  const bool keeps_cursor_;
  rocksdb::ManagedSnapshot snapshot_;
  std::shared_ptr<CheckedScan> cursor_;
};

class RocksDbStateView final : public StateView {
 public:
  RocksDbStateView(std::shared_ptr<ViewSnapshot> snapshot, StateId state, AppliedPoint applied, RowLayout layout,
                   SparsePrefixes& sparse)
      : snapshot_(std::move(snapshot)),
        state_(state),
        applied_(std::move(applied)),
        layout_(std::move(layout)),
        sparse_(sparse) {}

  const AppliedPoint& applied() const override { return applied_; }
  const RowLayout& layout() const override { return layout_; }
  absl::StatusOr<std::optional<Record>> Find(const RowKey& row) override;
  absl::StatusOr<ScanResult> Scan(SlotRange slots, const ScanRequest& request) override;
  absl::Status VisitSystemRows(SystemKind kind, const std::string& from, const std::string& to,
                               SystemRowVisitor visit) override;
  absl::StatusOr<Piece> Read(const std::string& from, size_t max_bytes) override;

 private:
  class PageBuilder;
  absl::Status Iterate(SlotRange slots, const ScanRequest& request, PageBuilder& page);
  absl::Status LookUp(const std::set<std::string>& keys, PageBuilder& page);

  const std::shared_ptr<ViewSnapshot> snapshot_;
  const StateId state_;
  const AppliedPoint applied_;
  const RowLayout layout_;
  SparsePrefixes& sparse_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_VIEW_H_
