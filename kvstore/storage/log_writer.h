// What a node keeps on disk. The front door of kvstore/storage.
//
// Each copy of a shard has two parts on disk. Its Raft log is here: what was promised to other replicas, synced before
// the promise leaves. Its data is in the state store (state_store.h), which writes no log of its own; after a crash it
// is older than the log says, and is brought up from there.
//
// The LogWriter gathers what all copies of the node want written while the disk works on the round before, and makes
// one batch and one sync of it. So a sync is shared by many shards, and a write waits for one round, not for a queue.
//
//   Order:    the writes of one shard are made, and called back, in the order in which they came. Between shards,
//             writes without entries go first: an election does not wait behind megabytes of values.
//   Meaning:  a call back says that the write is durable, if it wanted that.
//   Failure:  the first write that fails, or that takes longer than kPatience, ends the process: only a fresh start
//             finds out what is on disk then. Nothing is called back any more.
//   Founding: the copies of all shards are made by one LogStore::Write, before there is a writer.
//   Limits:   a round has at most kMaxRoundBytes, or one write. The caller bounds what waits, by queued_bytes().
//   Threads:  any. Call backs come on the disk's thread, or from Write itself, and must not block.
//
// Read next: log_store.h, state_store.h, restore.h (what a copy starts from), rocksdb_log_store.h, node_disk.h.
#ifndef TROUPE_KVSTORE_STORAGE_LOG_WRITER_H_
#define TROUPE_KVSTORE_STORAGE_LOG_WRITER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "actor/base/histogram.h"
#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/sync_latency.h"

namespace troupe {

class LogWriter {
 public:
  static constexpr size_t kMaxRoundBytes = 4 << 20;
  static constexpr Duration kPatience = absl::Seconds(30);

  using Done = absl::AnyInvocable<void()>;
  // Runs a piece of work on the disk's thread, and returns at once. The writer gives it one piece at a time.
  using RunOnDisk = std::function<void(absl::AnyInvocable<void()>)>;
  // Ends the process; may return only in a simulation.
  using Exit = std::function<void(const absl::Status& reason)>;

  // All of these must outlive the writer, and the disk's thread must have ended when it is destroyed.
  LogWriter(LogStore& store, Executor& executor, RunOnDisk run, Exit exit);
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // A write without content keeps its place in the shard's order. So a copy that was restarted knows, when it is called
  // back, that nothing of its former self is still on its way to the disk.
  void Write(LogWrite write, Done done);

  // Takes a number for a new state of the shard, and calls back with it once it is durable that the number is taken.
  void TakeState(ShardId shard, absl::AnyInvocable<void(StateId)> done);
  // The same for `count` numbers, from the one that `done` gets. A start drops these states unless a log names them.
  void ReserveStates(ShardId shard, uint64_t count, absl::AnyInvocable<void(StateId)> done);
  // Makes all writes or none. They must have no entries, and their shards no other writes under way.
  void WriteTogether(std::vector<LogWrite> writes, Done done);

  // Measures the disk with a synced write that changes nothing, unless other writes are under way.
  void Probe();

  // Counts the writes that have changed which states the log store names. Empty while such a write is under way.
  std::optional<uint64_t> SettledNames();

  const Exit& exit() const { return exit_; }
  // What waits for the disk or is being written.
  size_t queued_bytes() const { return queued_bytes_.load(std::memory_order_relaxed); }
  // The median duration of the recent rounds with a sync; 0 until there have been enough of them.
  uint64_t round_micros() const { return round_micros_.load(std::memory_order_relaxed); }
  // The rounds with a sync since the start, and the entries that they have written.
  struct Rounds {
    CoarseHistogram micros;
    uint64_t entries = 0;
  };
  Rounds rounds() const;

 private:
  struct Waiting {
    LogWrite write;
    Done done;
    size_t bytes = 0;
  };
  // Outlives the writer in a timer that is being called.
  struct Watch {
    std::atomic<int64_t> round_began = 0;  // in the executor's nanoseconds; 0 while there is no round
    std::atomic<bool> armed = false;
  };

  void Enqueue(LogWrite&& write, Done&& done, size_t bytes) TROUPE_REQUIRES(mutex_);
  StateId NextStates(uint64_t count);
  std::vector<Waiting> TakeRound() TROUPE_REQUIRES(mutex_);
  void AskForRound();
  void RunRound();
  void NoteTime(Duration round);
  absl::Status WriteRound(const std::vector<Waiting>& round);
  static void Arm(Executor& executor, std::shared_ptr<Watch> watch, Exit exit);

  LogStore& store_;
  Executor& executor_;
  const RunOnDisk run_;
  const Exit exit_;
  const std::shared_ptr<Watch> watch_ = std::make_shared<Watch>();

  std::atomic<size_t> queued_bytes_ = 0;
  std::atomic<uint64_t> round_micros_ = 0;
  SyncLatency latency_;  // used by the disk's thread only
  AtomicHistogram all_round_micros_;
  std::atomic<uint64_t> entries_ = 0;
  Instant asked_for_round_;  // whoever sets busy_ writes this, before the round begins

  Mutex mutex_;
  std::deque<Waiting> queue_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, size_t> under_way_ TROUPE_GUARDED_BY(mutex_);  // the number of writes, in the queue or the round
  bool busy_ TROUPE_GUARDED_BY(mutex_) = false;                    // whether a round is running or about to
  uint64_t naming_writes_begun_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t naming_writes_done_ TROUPE_GUARDED_BY(mutex_) = 0;
  StateId next_state_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_LOG_WRITER_H_
