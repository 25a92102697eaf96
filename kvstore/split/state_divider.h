// Copies a state into those of its children, piece by piece, while the parent goes on changing.
//
// Pieces are gathered in memory and then ingested as sorted tables, so that each row is written once. Through the
// memtable it would be compacted again and again.
//
// The parent never waits for a piece. Its changes are queued, and are written after the pieces that were read before.
// A piece may be newer than such a change, but changes only overwrite and delete rows, so the last one leaves each row
// as the parent has it. For the same reason, a call that has failed may be repeated. Changes to rows that are not read
// yet are skipped, since their piece will have them. That also keeps the memtable clear of the next table's keys.
//
// The children get the ordered layout. The parent may have any, which must not change meanwhile.
#ifndef TROUPE_KVSTORE_SPLIT_STATE_DIVIDER_H_
#define TROUPE_KVSTORE_SPLIT_STATE_DIVIDER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/split/division.h"
#include "kvstore/storage/state_store.h"

namespace troupe::split {

// Changes of the parent, in order. Small ones are merged, since each write to the store has a fixed cost.
class MirrorQueue {
 public:
  void Add(StateChange change);
  // Takes all changes of `later`.
  void Append(MirrorQueue& later);
  void Pop();

  const StateChange& front() const { return changes_.front().change; }
  bool empty() const { return changes_.empty(); }
  size_t bytes() const { return bytes_; }

 private:
  struct Merged {
    StateChange change;
    size_t bytes = 0;
  };
  std::deque<Merged> changes_;
  size_t bytes_ = 0;
};

struct CopiedPiece {
  size_t bytes = 0;  // without the rows that were written since the copy began
  bool last = false;
};

struct DividerLimits {
  // Pieces are written when they take this much memory, or when the queue does that of `queued_bytes`.
  size_t import_bytes = 8 << 20;
  size_t queued_bytes = 2 << 20;
  // Is asked before each write of so many bytes. Its error becomes that of the call.
  std::function<absl::Status(size_t bytes)> admit = [](size_t) { return absl::OkStatus(); };
};

// For one thread at a time. The calls may wait for the disk, and have the errors of StateStore.
class StateDivider {
 public:
  // The children's states must be empty. Every change after `revision` must be added to queue().
  StateDivider(StateStore& from, StateId parent, uint64_t revision, StateStore& to,
               const std::vector<ChildState>& children, DividerLimits limits = {});

  MirrorQueue& queue() { return queue_; }
  // Writes the gathered pieces, and then the queue. Flush and Finish do that first.
  absl::Status Mirror();
  // Copies about `bytes`, or more where it has to overtake a writer who appends rows.
  absl::StatusOr<CopiedPiece> CopyPiece(size_t bytes);
  absl::Status Flush();
  // After the last piece and the last change. Only this gives the children an applied point, and they are then durable.
  absl::Status Finish(const AppliedPoint& parent, const std::vector<AnswersRow>& answers);

 private:
  struct Child {
    Inheritance inheritance;
    StateChange gathered = {};
  };

  absl::Status Write(const StateChange& change);
  void Gather(StateView::Piece piece);
  absl::Status WriteGathered();
  StateChange WithoutUnreadRows(const StateChange& change) const;
  // Adds what was queued since the last call to `changed_bytes_`.
  void CountQueued();

  StateStore& from_;
  const StateId parent_;
  const uint64_t revision_;
  StateStore& to_;
  const DividerLimits limits_;
  std::vector<Child> children_;
  size_t gathered_memory_ = 0;
  MirrorQueue queue_;
  size_t counted_bytes_ = 0;     // the part of the queue that `changed_bytes_` includes
  size_t changed_bytes_ = 0;     // since the last piece
  bool among_new_rows_ = false;  // whether that piece had only rows which were written during the copy
  RowLayout parent_layout_;
  std::string next_ = OrderedPlace();  // where the next piece begins; empty after the last
};

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_STATE_DIVIDER_H_
