// The data of all copies on a node, as far as their logs are applied.
//
// A state has no log of its own, so a write to it waits for no sync. After a crash each state is as it was at some
// earlier moment, no earlier than what Flushed names; the Raft log brings it up from there. So a Raft log may be
// dropped only up to that point.
//
// A state is filled under a number that was taken before its first byte (LogWriter::TakeState), and is nobody's until
// the log store names it in a shard's Copy. Numbers that no copy names after a start belong to snapshots that a crash
// cut short; these go on, or Drop removes them (restore.h). While the node runs, state_sweeper.h finds such states.
//
//   Threads:  any. One caller at a time writes to a state.
//   Blocking: Apply waits for memory only; Read with kMemory, too. All others may wait for the disk.
//   Errors:   kUnavailable says that nothing was done, and why: the disk is behind with its flushes, or kMemory did not
//             suffice. The same call may be made again. Damage is kDataLoss.
#ifndef TROUPE_KVSTORE_STORAGE_STATE_STORE_H_
#define TROUPE_KVSTORE_STORAGE_STATE_STORE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/copy.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/node_space.h"
#include "kvstore/storage/row_layout.h"

namespace troupe {

// Records of one state, as they were at one moment.
struct StateReading {
  // That of the applied point; 0 if the state has none. It is 0 after a read from memory, too, which only the state's
  // writer makes: the writer knows it, and the look-up would cost as much as that of a key.
  uint64_t revision = 0;
  uint64_t clock = 0;                          // as `revision`
  std::vector<std::optional<Record>> records;  // one for each key, in their order; none where a key does not exist
};

// Some of what a shard has answered (replica/answered_requests.h). The store keeps such rows by the index of an entry,
// and does not look into them. It may concatenate consecutive rows under the index of the last.
struct AnswersRow {
  raft::LogIndex index;
  std::string row;

  bool operator==(const AnswersRow&) const = default;
};

// A step of a state.
struct StateChange {
  std::vector<KeyWrite> writes = {};
  // A snapshot that is being fetched has no applied point until its last piece is there.
  std::optional<AppliedPoint> applied = std::nullopt;
  std::vector<AnswersRow> answers = {};
  raft::LogIndex drop_answers = {};  // the rows up to this index are removed
  // Ends of keys that mean nothing any more, since the keys were written again or are gone.
  std::vector<Expiry> drop_expiries = {};
  // All between these two places of a StateView is removed before anything is written.
  std::optional<std::pair<std::string, std::string>> replaces = std::nullopt;
  // The system rows of each of these kinds that sort before its key are removed, after `writes` are written.
  std::map<SystemKind, std::string> drop_system_rows_before = {};
  // The state's layout from this change on, also for its writes. Rows that exist do not move by themselves.
  std::optional<RowLayout> layout = std::nullopt;
  // Lets the store keep the change in a buffer, until a change that is not deferrable (buffered_state_store.h). While
  // it does, opening a view has the errors of Apply.
  bool deferrable = false;
  // The disk needs the space of the rows that `drop_system_rows_before` removes, so they are compacted soon.
  bool frees_space = false;
};

struct StateStats {
  // Totals over states; bytes are those of keys, values and actors' rows. The totals are exact while no state has more
  // than 2,048 of either. Above that the number of keys comes from a sample, and bytes may be those on disk.
  uint64_t approximate_keys = 0;
  uint64_t approximate_bytes = 0;
  uint64_t actor_bytes = 0;    // an estimate of the rows of actors and etcd keyspaces alone, before compression
  uint64_t keyspace_keys = 0;  // the keys in etcd keyspaces; a StateStore cannot read their rows, and leaves this 0
};

// A state as it was at one moment. Holds disk space while it lives, and must not outlive its store. One thread at a
// time may use it.
class StateView {
 public:
  // The rows of answers come first, then the ordered records, then the others: one bucket after the other, each in byte
  // order. So the keys of any one bucket ascend, whatever the layout. The system rows come last, by kind and key.
  struct Piece {
    std::vector<KeyRecord> records;
    std::vector<AnswersRow> answers;
    std::string next;            // the place where the next piece begins; empty after the last
    size_t ordered_records = 0;  // how many of the first records are ordered rows
  };

  virtual ~StateView() = default;

  // The first point there is if nothing was applied to the state.
  virtual const AppliedPoint& applied() const = 0;
  virtual const RowLayout& layout() const = 0;
  // Also finds a key that has reached its end.
  virtual absl::StatusOr<std::optional<Record>> Find(const RowKey& row) = 0;
  // Scans the keys of these slots, in byte order. Keys that have reached their end are left out.
  virtual absl::StatusOr<ScanResult> Scan(SlotRange slots, const ScanRequest& request) = 0;
  // Passes the system rows in [from, to) to `visit`, ascending, until it returns false. It may use this view. Unlike
  // Scan, this need not copy them. Only for kinds whose rows never expire.
  using SystemRowVisitor = absl::FunctionRef<bool(std::string_view key, std::string_view value)>;
  virtual absl::Status VisitSystemRows(SystemKind kind, const std::string& from, const std::string& to,
                                       SystemRowVisitor visit);
  // Reads on from a place, which is empty at the beginning, until `max_bytes` are reached; at least one record or row,
  // if there is one. All records are there, whatever their end.
  virtual absl::StatusOr<Piece> Read(const std::string& from, size_t max_bytes) = 0;
};

// The first letters of the places of records. Those of answers begin with a smaller one.
inline constexpr char kOrderedPlaces = 'c';
inline constexpr char kBucketPlaces = 'd';

// The place at which the ordered rows begin, and that after one of them.
std::string OrderedPlace(std::string_view after_key = {});
// The place at which a bucket begins, and after one of its keys. The last bucket ends at the place of kBuckets.
std::string PlaceOf(int bucket, std::string_view after_key = {});
// The place at which the system rows begin, and that after one of them.
std::string SystemPlace();
std::string SystemPlaceAfter(SystemKind kind, std::string_view key);
// The place of a row itself: a piece that begins there or earlier has it, unless it ends before.
std::string PlaceOfRow(const RowLayout& layout, SystemKind kind, const std::string& key);

// Two pieces that were read from the same place have the same hash if their records and their ends are the same.
// Answers do not count.
uint64_t HashOfPiece(const StateView::Piece& piece);

class StateStore {
 public:
  // Whether a read may wait for the disk.
  enum class ReadFrom { kMemory, kDisk };

  virtual ~StateStore() = default;

  // Makes the whole change, its writes in their order, or nothing.
  virtual absl::Status Apply(StateId state, const StateChange& change) = 0;

  // Adds to a state that nobody reads yet: `change` has no more than writes, answers, a layout and an applied point,
  // each in the order of a StateView. All is durable when this returns. For large changes this costs the disk far less
  // than Apply and Flush: what is in files of its own need not be merged.
  virtual absl::Status Import(StateId state, const StateChange& change) = 0;

  virtual absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) = 0;
  virtual absl::StatusOr<std::unique_ptr<StateView>> OpenView(StateId state) = 0;
  // Views that are cheaper to scan one after the other. They are for one thread together, and should not live long.
  virtual absl::StatusOr<std::vector<std::unique_ptr<StateView>>> OpenViews(const std::vector<StateId>& states);
  // Whether the state is known to have the ordered layout, which it is at the latest after Applied. Does not block.
  virtual bool IsOrdered(StateId state) const = 0;

  // The rows of answers, ascending.
  virtual absl::StatusOr<std::vector<AnswersRow>> Answers(StateId state) = 0;
  // The rows of SystemKind::kTxn, in any order, from which a replica rebuilds its locks.
  virtual absl::StatusOr<std::vector<KeyRecord>> ReadTxnRows(StateId state);
  // The earliest ends of keys that are not before `from`.
  absl::StatusOr<std::vector<Expiry>> Expiries(StateId state, uint64_t from, size_t most) {
    return ExpiriesBetween(state, from, UINT64_MAX, most);
  }
  // The same up to and including `last`. Later rows cost nothing, whether they exist or were deleted.
  virtual absl::StatusOr<std::vector<Expiry>> ExpiriesBetween(StateId state, uint64_t from, uint64_t last,
                                                              size_t most) = 0;

  // How far the state has got; none for a state that has no applied point.
  virtual absl::StatusOr<std::optional<AppliedPoint>> Applied(StateId state) = 0;
  // How far it had got at the last flush: a crash takes nothing from before that point.
  virtual absl::StatusOr<std::optional<AppliedPoint>> Flushed(StateId state) = 0;
  // Makes durable all that was applied before the call. Deferred changes are left out while writes are refused.
  virtual absl::Status Flush() = 0;

  // The states of which there is anything, ascending.
  virtual absl::StatusOr<std::vector<StateId>> States() = 0;
  // Removes a state. A crash may bring it back.
  virtual absl::Status Drop(StateId state) = 0;

  // Reads all files, and checks their checksums. kDataLoss says which one is damaged.
  virtual absl::Status CheckFiles() = 0;
  // The store takes no writes any more, since its files are damaged. Lets the next start do without them.
  virtual absl::Status GiveUp() = 0;

  // What is in memory, and will take room on the disk.
  virtual uint64_t pending_bytes() const { return 0; }

  // As LogStore::counts.
  virtual EngineCounts counts() const { return {}; }

  // Estimates the disk space of each state without reading its rows, so it may be called every second.
  virtual std::map<StateId, StateSize> Sizes(const std::vector<StateId>& states) = 0;
  // The totals of these states.
  virtual absl::StatusOr<StateStats> Stats(const std::vector<StateId>& states) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_STATE_STORE_H_
