// The table of the state store's row types. Writing, importing, replacing, listing and dropping states, and the order
// of a snapshot, all follow it.
//
// A new row type defines its two functions and gets an entry in state_row_types.cc. Its data needs a field in
// StateChange and, if snapshots carry it, in StateView::Piece and the snapshot frame. Most new data needs only a
// SystemKind (keyspace/system_kind.h).
//
// A snapshot carries the layout's boundary (0xFF once converted), and the rows 'b', 'c', 'd' and 's'. Row 'a' begins
// with 2 while an older release's entry that rewrites over 8 MiB is applied in parts; no snapshot is taken meanwhile.
// `expires` includes a margin of 100 ms for the replicas' clocks, or is 2^63 plus the ID of a lease.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_ROW_TYPES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_ROW_TYPES_H_

#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/storage/state_store.h"

namespace troupe::state_rows {

// Receives the rows of a change, for a write batch or a table file.
class RowWriter {
 public:
  virtual ~RowWriter() = default;
  void Put(std::string_view key, std::string_view row) { PutParts(key, "", row); }
  virtual void PutParts(std::string_view key, std::string_view header, std::string_view body) = 0;
  virtual void Delete(std::string_view key) = 0;
  virtual void DeleteRange(std::string_view begin, std::string_view end) = 0;
};

struct RowType {
  enum class Deletion {
    kOneRow,    // the state has one such row, whose key is the prefix
    kAsAWhole,  // a deleted range must begin at the prefix
    kAnyRange,
  };

  // Every key begins with this letter and the number of the state: its prefix. Snapshots carry types in this order.
  char kind = 0;
  Deletion deletion = Deletion::kAnyRange;
  // Writes this type's part of a change.
  void (*write)(StateId state, const RowLayout& layout, const StateChange& change, RowWriter& writer) = nullptr;
  // Adds a row to a piece of a snapshot. Null if the receiver derives such rows from something else.
  absl::Status (*read)(std::string_view key, std::string_view row, StateView::Piece& piece) = nullptr;
};

// Ascending by kind.
std::span<const RowType> RowTypes();

// Deletes the rows that a snapshot has between two places of a view. An empty `to` stands for the end.
void DeleteBetween(StateId state, std::string_view from, std::string_view to, RowWriter& writer);
void DeleteState(StateId state, RowWriter& writer);

}  // namespace troupe::state_rows

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_ROW_TYPES_H_
