// Serves ReadChanges on the leader. A read that has caught up is parked until a change matches. Recent changes are
// served from memory, and older ones from the history on a blocking thread, so no reader can slow down writes.
#ifndef TROUPE_KVSTORE_REPLICA_READS_CHANGE_READER_H_
#define TROUPE_KVSTORE_REPLICA_READS_CHANGE_READER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kvstore/replica/commands/changes.h"
#include "kvstore/replica/reads/read_queue.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/state_machine.h"

namespace troupe::replica {

class ChangeReader {
 public:
  static constexpr Duration kWaitResolution = absl::Milliseconds(250);

  ChangeReader(ShardId shard, const ReplicaHost& host, const ShardStateMachine& state, ReadQueue& queue)
      : shard_(shard), host_(host), state_(state), queue_(queue) {}

  void Add(ReadChanges read, Reply<ChangePage> reply, bool leads, Instant now);
  // Takes the reads that have been through a ReadIndex round.
  void AddConfirmed(ChangeReads reads, bool leads);
  // Takes what a batch has recorded.
  void OnApplied(std::vector<KeyChange> changes, bool leads);
  // If this returns true, OnTimer must be called after kWaitResolution.
  bool NeedsTimer() { return !parked_.empty() && !std::exchange(timer_set_, true); }
  void OnTimer(Instant now);
  // Returns all reads to the queue, which rejects them on a follower.
  void OnLeadershipLost();

  // Proposes to start or renew the recording, if readers need that. Returns whether it did.
  bool RenewHistory(raft::Raft& raft, Instant now);

  // Starts the reads that need the disk. `on_error` is as for StateReader.
  template <typename Context, typename OnError>
  void ReadFromDisk(Context& context, OnError on_error) {
    for (; !for_disk_.empty() && disk_reads_ < kMaxDiskReads * host_.scale.memory; for_disk_.pop_front()) {
      auto& [read, reply] = for_disk_.front();
      if (!reply.awaited()) continue;
      ++disk_reads_;
      context.RunBlocking(
          [&states = host_.disk.states, state = state_.id(), history = state_.history(), read = std::move(read)] {
            const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
            return view.ok() ? history.Read(**view, read) : absl::StatusOr<ChangePage>(view.status());
          },
          [this, context, on_error, state = state_.id(),
           reply = std::move(reply)](absl::StatusOr<ChangePage> page) mutable {
            --disk_reads_;
            // A snapshot has replaced the state, and a dropped state reads as empty.
            if (state != state_.id()) page = NotLeaderError(shard_);
            page.ok() ? reply(std::move(page)) : reply(on_error(page.status()));
            ReadFromDisk(context, on_error);
          });
    }
  }

 private:
  static constexpr size_t kMaxDiskReads = 2;

  struct Parked {
    ReadChanges read;
    Reply<ChangePage> reply;
    Instant until;
  };

  const HistoryExtent& extent() const { return state_.applied().history; }
  // Answers, unless the read may wait and nothing has matched. Returns whether it took the reply.
  bool Serve(ReadChanges& read, Reply<ChangePage>& reply, bool may_wait);
  // None if the changes are not all in memory, or need several pages.
  std::optional<ChangePage> ReadRecent(const ReadChanges& read) const;
  bool IsFull() const;
  // Sends the parked reads whose time is up through a ReadIndex round, after which they get an empty page.
  void EndWaits(Instant now);

  const ShardId shard_;
  const ReplicaHost& host_;
  const ShardStateMachine& state_;
  ReadQueue& queue_;

  std::deque<KeyChange> recent_;  // the last ones of the history, on the leader only
  size_t recent_bytes_ = 0;
  std::vector<Parked> parked_;
  size_t unreported_bytes_ = 0;
  bool timer_set_ = false;
  ChangeReads awaiting_history_;  // confirmed, but recording has not started
  std::deque<ChangeReads::value_type> for_disk_;
  size_t disk_reads_ = 0;
  bool has_readers_ = false;  // since the last call of RenewHistory
  raft::Proposed last_renewal_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_READS_CHANGE_READER_H_
