// Reads the rows of one keyspace from a state, beneath any uncommitted writes.
//
// Single rows are point reads, and the first scan opens a view, so the reads are not of one moment. An owner does not
// need that, since it is the only writer. For other readers, see pages.h.
//
// As with an iterator, the first failure is kept in status(), and later reads find nothing.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_ROW_READER_H_
#define TROUPE_KVSTORE_ETCD_MODEL_ROW_READER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/model/rows.h"
#include "kvstore/storage/state_store.h"

namespace troupe::etcd {

struct RowSource {
  StateStore* store = nullptr;
  StateId state = {};
  std::string keyspace = {};
  // With kMemory nothing blocks: whatever needs a scan or the disk fails with kUnavailable.
  StateStore::ReadFrom from = StateStore::ReadFrom::kDisk;
  WorkLimits limits = {};
};

// By row key. A row without a value is deleted.
using RowWrites = std::map<std::string, std::optional<std::string>>;

class RowReader {
 public:
  // Visitors return whether to go on. They may read, and write any row but those that are still to be visited.
  using RowVisitor = absl::FunctionRef<bool(std::string_view suffix, std::string_view value)>;
  using KeyVisitor = absl::FunctionRef<bool(std::string_view key, const LatestRow& latest)>;

  // `overlays` has the newest writes first. They and the source must outlive the reader.
  explicit RowReader(const RowSource& source, std::vector<const RowWrites*> overlays = {});

  const RowKeys& keys() const { return keys_; }
  const absl::Status& status() const { return status_; }
  size_t rows_read() const { return rows_read_; }
  size_t bytes_read() const { return bytes_read_; }
  // The part of those that VisitKeys has read.
  struct VisitedKeys {
    size_t live = 0;
    size_t tombstone_bytes = 0;
  };
  const VisitedKeys& visited() const { return visited_; }

  // The stored head, if any, which may be DELETED. Fails if the state was dropped, which reads as empty.
  std::optional<EtcdHead> Head(uint64_t* row_version = nullptr);
  // A `k` or `o` row. All zeros if it is missing.
  KeyMetadata Metadata(const std::string& row_key);
  // The last change of a key before a position. Ignores the overlays.
  KeyMetadata MetadataBefore(std::string_view key, const KeyMetadata& latest, Position before);
  // None if it is purged. The result points into `buffer`.
  std::optional<EventRow> Event(Position position, std::string& buffer);
  std::string Value(const KeyMetadata& metadata);
  std::optional<LeaseRecord> Lease(int64_t lease);
  std::map<int64_t, LeaseRecord> Leases();

  // Includes tombstones. A single key is a point read.
  void VisitKeys(const KeyBounds& bounds, KeyVisitor visit);
  // Remembers long runs of tombstones, so that any number of calls read them only once.
  void VisitLiveKeys(const KeyBounds& bounds, KeyVisitor visit);
  // The events from `from` up to but excluding `to`.
  void VisitEvents(Position from, Position to, absl::FunctionRef<bool(const EventRow&)> visit);

  std::optional<std::string> Get(const std::string& row_key);
  // The rows that consist of `prefix` and a suffix within `bounds`, ascending.
  void Visit(const std::string& prefix, const KeyBounds& bounds, RowVisitor visit);
  // Fails with kInternal if not. kDataLoss would rebuild the replica, although all replicas have the same rows.
  bool Expect(bool well_formed);

 private:
  // The two parts of VisitLiveKeys, outside and inside a known run. They return false if the visitor did.
  bool ScanLiveKeys(const KeyBounds& bounds, KeyVisitor visit);
  bool VisitRevivedKeys(const KeyBounds& bounds, KeyVisitor visit);
  std::optional<Record> ReadStored(const std::string& row_key);
  // Returns whether `view_` may be used.
  bool OpenView();
  bool MayBlock();

  const RowSource& source_;
  const RowKeys keys_;
  std::vector<const RowWrites*> overlays_;
  std::unique_ptr<StateView> view_;
  absl::Status status_;
  size_t rows_read_ = 0;
  size_t bytes_read_ = 0;
  VisitedKeys visited_;
  std::map<std::string, std::string> tombstone_runs_;  // the first key of each, by its exclusive end
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_ROW_READER_H_
