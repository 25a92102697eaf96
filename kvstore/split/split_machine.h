// One replica's part in the split of its shard, as a pure state machine. The main header of kvstore/split.
//
//   1. Copy     Each replica copies its rows into two new states, and mirrors every change that it applies meanwhile.
//   2. Seal     When enough replicas have copied, the leader logs a Seal, which freezes the shard (seal_gate.h).
//   3. Divide   A replica whose state is sealed completes its copy, and its store creates the two children from it.
//   4. Publish  The controller puts the children into the cluster map (kvstore/placement/reconcile.h).
//   5. Erase    Each node erases the parent (kvstore/placement/local_plan.h).
//
// This class decides steps 1 and 3. It stores nothing: after a restart the copy starts over, and the seal is found in
// the state. One action runs at a time.
//
// Read next: division.h (which child gets a row), state_divider.h (the disk work), kvstore/replica/split/splitter.h
// (the driver), docs/internals/splits.md.
#ifndef TROUPE_KVSTORE_SPLIT_SPLIT_MACHINE_H_
#define TROUPE_KVSTORE_SPLIT_SPLIT_MACHINE_H_

#include <cstddef>
#include <cstdint>

#include "actor/base/time.h"
#include "kvstore/split/split_types.h"
#include "kvstore/storage/disk_space.h"

namespace troupe::split {

struct SplitFacts {
  SplitOrder order = SplitOrder::kNone;
  bool sealed = false;
  bool may_begin = true;  // the replica votes, and no rows are moving to another layout
  bool replaced = false;  // a snapshot has replaced the state that is being copied
  DiskRoom room = DiskRoom::kEnough;
  size_t unmirrored_bytes = 0;  // applied changes that the copy lacks
};

enum class SplitAction : uint8_t {
  kWait,
  kReserve,  // get two empty states, and begin to collect changes
  kMirror,   // write the collected changes, as the next three do first
  kCopy,     // copy the next piece
  kFlush,    // so that little is left to flush after the seal
  kFinish,   // add what follows from the sealed state, and flush
  kDivide,   // create the children
  kRelease,  // give up the two states; this has no outcome
};

struct SplitOutcome {
  enum class Kind : uint8_t {
    kDone,
    kRetry,
    kNoSpace,        // only for kReserve
    kChildrenExist,  // likewise
    kFailed,
  };
  Kind kind = Kind::kDone;
  // For kCopy: what counts against the rate, and whether the piece was the last.
  size_t bytes = 0;
  bool last = false;
};

class SplitMachine {
 public:
  static constexpr size_t kMirrorBytes = 64 << 10;

  // `rate` is in bytes per second.
  explicit SplitMachine(uint64_t rate) : rate_(rate) {}

  // Call this after every event, and at next_step(). It waits until the action before has had its OnDone.
  SplitAction Next(const SplitFacts& facts, Instant now);
  void OnDone(const SplitOutcome& outcome, Instant now);

  Instant next_step() const;
  size_t piece_bytes() const;
  CopyStatus status() const;
  uint64_t copied_bytes() const { return copied_bytes_; }
  // Whether it has the two states, or is getting them.
  bool active() const { return HasStates() || running_ != SplitAction::kWait; }

  // Calls raft::Broken if one does not hold.
  void CheckInvariants() const;

 private:
  enum class Stage : uint8_t { kIdle, kCopying, kCopied, kFlushed, kFinished, kDivided, kFailed, kEnded };

  bool HasStates() const { return stage_ != Stage::kIdle && stage_ != Stage::kEnded; }
  SplitAction Choose(const SplitFacts& facts, Instant now);
  SplitAction Begin(const SplitFacts& facts, Instant now);
  SplitAction Continue(const SplitFacts& facts, Instant now) const;
  SplitAction Release(Stage next);
  void OnSuccess(SplitAction action, const SplitOutcome& outcome, Instant now);
  void BackOff(Instant now);

  const uint64_t rate_;
  Stage stage_ = Stage::kIdle;
  SplitAction running_ = SplitAction::kWait;
  Instant began_;  // that action
  bool sealed_ = false;
  bool needs_space_ = false;
  bool busy_ = false;  // whether the shard has applied anything since the last piece
  Instant retry_at_;
  Instant next_piece_;
  Duration backoff_;
  uint64_t copied_bytes_ = 0;
};

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_SPLIT_MACHINE_H_
