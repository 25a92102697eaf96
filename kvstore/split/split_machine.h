// One replica's part in the split of its shard, as a pure state machine. The main header of kvstore/split.
//
//   1. Copy     Each replica reserves space, copies its rows into two new states, and mirrors every change that it
//               applies meanwhile. Until the seal, the order can be withdrawn (kvstore/placement/split_orders.h).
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
  // The replica votes, its size is known, no rows are moving to another layout, and earlier splits have cleaned up.
  bool may_begin = true;
  bool replaced = false;  // a snapshot has replaced the state that is being copied
  DiskRoom room = DiskRoom::kEnough;
  size_t unmirrored_bytes = 0;        // applied changes that the copy lacks
  int64_t spare_bytes = INT64_MAX;    // what the node can write before it reaches its disk reserve
  uint64_t needed_bytes = 0;          // the most that the split takes of that space
  bool transfer_needs_space = false;  // a snapshot transfer waits for the space that the copy holds
};

enum class SplitAction : uint8_t {
  kWait,
  kReserve,  // get disk space and two empty states, and begin to collect changes
  kMirror,   // write the collected changes, as kFlush and kFinish do first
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
    kNoSpace,        // the node's SpaceAccount has refused
    kChildrenExist,  // only for kReserve
    kFailed,
  };
  Kind kind = Kind::kDone;
  // For kCopy: what counts against the rate, and whether the piece was the last.
  size_t bytes = 0;
  bool last = false;
  Duration work = {};  // how long the action ran on its thread; the rest of its time it waited for threads
};

class SplitMachine {
 public:
  // Changes are mirrored once they have this size. During the copy they wait for longer, because the rows that were
  // read so far must be written before them, and a larger table is cheaper.
  static constexpr size_t kMirrorBytes = 64 << 10;
  static constexpr size_t kMirrorBytesDuringCopy = 2 << 20;
  // For so long, a sealed replica that lacks space leaves it to the others to finish the split.
  static constexpr Duration kTimeBeforeUsingReserve = absl::Seconds(10);
  // A replica that runs out of space keeps a complete copy for this long. Its leader has been told of the copy, and may
  // be sealing the shard, which would then serve nobody until the copy was made again.
  static constexpr Duration kTimeToStopSeal = absl::Seconds(1);

  // `rate` is in bytes per second.
  explicit SplitMachine(uint64_t rate) : rate_(rate) {}

  // Call this after every event, and at next_step(). It waits until the action before has had its OnDone.
  SplitAction Next(const SplitFacts& facts, Instant now);
  void OnDone(const SplitOutcome& outcome, Instant now);

  Instant next_step() const;
  size_t piece_bytes() const;
  // Whether the copy may use the disk reserve, because the shard serves nobody until a quorum has divided.
  bool may_use_reserve() const { return may_use_reserve_; }
  CopyStatus status() const;
  uint64_t copied_bytes() const { return copied_bytes_; }
  // Whether it has the two states, or is getting them.
  bool active() const { return HasStates() || running_ != SplitAction::kWait; }

  // Calls raft::Broken if one does not hold.
  void CheckInvariants() const;

 private:
  enum class Stage : uint8_t { kIdle, kCopying, kCopied, kFlushed, kGivingUp, kFinished, kDivided, kFailed, kEnded };

  bool HasStates() const { return stage_ != Stage::kIdle && stage_ != Stage::kEnded; }
  SplitAction Choose(const SplitFacts& facts, Instant now);
  SplitAction Begin(const SplitFacts& facts, Instant now);
  SplitAction Continue(const SplitFacts& facts, Instant now) const;
  SplitAction GiveUpForSpace(const SplitFacts& facts, Instant now);
  SplitAction Release(Stage next);
  void OnNoSpace(Instant now);
  void OnSuccess(SplitAction action, const SplitOutcome& outcome, Instant now);
  void BackOff(Instant now);

  const uint64_t rate_;
  Stage stage_ = Stage::kIdle;
  SplitAction running_ = SplitAction::kWait;
  Instant began_;  // that action
  bool sealed_ = false;
  Instant sealed_at_;  // when this replica learned of it
  bool may_use_reserve_ = false;
  bool needs_space_ = false;   // for a copy that it does not have
  bool out_of_space_ = false;  // for the next write to the copy that it has
  bool yields_ = false;        // whether the next piece may be followed by a pause for the sake of clients
  Instant retry_at_;
  Instant next_piece_;
  Duration owed_pause_;  // grows with each wait for a thread, and shrinks with each pause
  Duration backoff_;
  uint64_t copied_bytes_ = 0;
};

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_SPLIT_MACHINE_H_
