// Copies a state into those of its children, piece by piece, while the parent goes on changing.
//
// The parent never waits for a piece. Each is read after the changes before it were mirrored, so it is at least as new
// as the copy. It may be newer than changes that are mirrored later, but those only overwrite and delete rows, so the
// last one leaves each row as the parent has it. For the same reason, a call that has failed may be repeated.
//
// The children get the ordered layout. The parent may have any, which must not change meanwhile.
#ifndef TROUPE_KVSTORE_SPLIT_STATE_DIVIDER_H_
#define TROUPE_KVSTORE_SPLIT_STATE_DIVIDER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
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

// For one thread at a time. The calls may wait for the disk, and have the errors of StateStore.
class StateDivider {
 public:
  // The children's states must be empty. Every change after `revision` must be added to queue().
  StateDivider(StateStore& from, StateId parent, uint64_t revision, StateStore& to,
               const std::vector<ChildState>& children);

  MirrorQueue& queue() { return queue_; }
  // Writes the queue. The other calls do that first.
  absl::Status Mirror();
  // Copies about `bytes`, or more where it has to overtake a writer who appends rows.
  absl::StatusOr<CopiedPiece> CopyPiece(size_t bytes);
  absl::Status Flush();
  // After the last piece and the last change. Only this gives the children an applied point, and they are then durable.
  absl::Status Finish(const AppliedPoint& parent, const std::vector<AnswersRow>& answers);

 private:
  absl::Status Write(const StateChange& change);

  StateStore& from_;
  const StateId parent_;
  const uint64_t revision_;
  StateStore& to_;
  std::vector<Inheritance> children_;
  MirrorQueue queue_;
  size_t mirrored_bytes_ = 0;    // since the last piece
  bool among_new_rows_ = false;  // whether that had only rows which were written during the copy
  std::string next_ = OrderedPlace();
};

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_STATE_DIVIDER_H_
