// Remembers what a shard answered to the latest writes, so that a write which comes again is not done again, but gets
// its former answer. Another write with the same ID, which a copy of the client has sent, has another fingerprint.
//
// All copies must remember the same, or a write would be done on one of them and not on another. So what is known
// follows from the entries of the log alone, also after a restart, when it is read back from the rows that were written
// beside the data:
//
//   Time:     the shard's own clock, in milliseconds. Each entry is stamped by the leader that made it, with the time
//             that has passed since the last entry. No wall clock takes part, so none can jump.
//   Answers:  are known for kKept, or until their client says that it has them. Nobody sends a write again later than
//             kWritesComeAgain after the first time.
//   Clients:  are forgotten kKept after their last write. When there are more than kMaxClients, those of the longest
//             silence are forgotten before, but not within kKeptWhenFull.
//   Values:   that a write has replaced are part of its answer. For each entry of the log kMostValueBytes are kept.
//             Those that a transaction has read are all kept.
//
// It is pure, and not thread-safe.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_ANSWERED_REQUESTS_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_ANSWERED_REQUESTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/keyspace/request_id.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

namespace internal::v1 {
class ShardAnswers;
}

class AnsweredRequests {
 public:
  static constexpr uint64_t kKept = 120'000;
  static constexpr uint64_t kKeptWhenFull = 90'000;
  static constexpr size_t kMaxClients = 65'536;
  static constexpr size_t kMostValueBytes = 64 << 10;

  // The entry that is being applied.
  struct Entry {
    raft::LogIndex index;
    uint64_t clock = 0;
  };

  AnsweredRequests();
  ~AnsweredRequests();
  AnsweredRequests(AnsweredRequests&&) noexcept;
  AnsweredRequests& operator=(AnsweredRequests&&) noexcept;

  // Reads back what was remembered when the state had got to `applied`.
  static absl::StatusOr<AnsweredRequests> Restore(const std::vector<AnswersRow>& rows, const AppliedPoint& applied);

  enum class Known {
    kNew,
    kAnswered,  // `outcomes` is the answer
    kInUse,     // the ID is that of another write, or its client has said that it has the answer
  };
  Known Find(const RequestId& id, uint64_t clock, std::vector<WriteOutcome>& outcomes) const;
  void Add(const RequestId& id, Entry entry, const std::vector<WriteOutcome>& outcomes);
  // Called after each entry.
  void Forget(uint64_t clock, LimitScale scale = {});

  // Clients whose last write is at or before this entry are forgotten.
  raft::LogIndex forgotten() const { return forgotten_; }
  size_t clients() const { return clients_.size(); }

  // Adds to the change what has been added here since the last call, and the rows that are of no use any more.
  // If `change` ends in the middle of an entry, the next call writes that entry's row again, with its further answers.
  void Save(Entry last, StateChange& change);
  // Rows for a new state, with all that is known at `clock`. They are far smaller than those that were saved, since
  // clients acknowledge most answers at once.
  std::vector<AnswersRow> Export(uint64_t clock) const;

 private:
  struct Answer {
    Entry entry;
    Fingerprint fingerprint;
    std::vector<WriteOutcome> outcomes;
  };
  struct Client {
    ClientId id;
    uint64_t first_unacked = 0;
    Entry last;
    std::map<uint64_t, Answer> answers;  // by sequence
  };
  struct Hash {
    size_t operator()(const ClientId& id) const { return id.low; }
  };

  // Leaves out values that would be too much.
  std::vector<WriteOutcome> Kept(std::vector<WriteOutcome> outcomes);
  // Returns whether the client was unknown.
  bool Remember(const RequestId& id, Entry entry, std::vector<WriteOutcome> outcomes);
  void Drop(raft::LogIndex last);
  void EndRow();
  void ReopenRow(const AnswersRow& row);

  std::list<Client> clients_;  // by their last write, the oldest first
  std::unordered_map<ClientId, std::list<Client>::iterator, Hash> by_id_;
  raft::LogIndex forgotten_;

  std::unique_ptr<internal::v1::ShardAnswers> unsaved_;
  size_t unsaved_bytes_ = 0;
  std::vector<AnswersRow> unsaved_rows_;  // those that are full
  Entry added_;                           // the last entry that was answered, and the bytes of values in its answers
  size_t value_bytes_ = 0;
  std::deque<Entry> rows_;  // the ends of some rows that are on disk, by which the oldest can be dropped
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_ANSWERED_REQUESTS_H_
