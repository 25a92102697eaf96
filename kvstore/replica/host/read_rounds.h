// ReadIndex with one round trip for all shards of a node. It is a pure state machine; term_exchange.h drives it.
//
// The node sends numbered requests to its peers, whose network threads respond with their term tables (term_table.h).
// A round is confirmed when a quorum of the shard's voters has reported the leader's term, each in response to a
// request that was sent after the round began. No later leader can have been elected before then.
//
// A follower can run a round too. Its quorum must include the leader, whose response also has the commit index. That is
// the follower's read index. With three voters, the follower and the leader are a quorum by themselves.
//
// A round begins only if the last responses predict that it will succeed, and fails as soon as they no longer do. The
// leader then uses Raft's own round, and a follower leaves the read to the leader. So time decides which way is taken,
// but never whether a read is confirmed.
//
// The responding replicas take no turn, and idle shards stay quiescent. Raft's round also serves after 50 ms.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_READ_ROUNDS_H_
#define TROUPE_KVSTORE_REPLICA_HOST_READ_ROUNDS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/term_table.h"

namespace troupe {

// What a replica needs to hear before it serves a read.
struct ReadQuorum {
  static ReadQuorum Of(ShardId shard, const raft::Raft& replica);

  ShardId shard = 0;
  raft::Term term;
  absl::InlinedVector<raft::ReplicaId, 4> voters = {};  // other than the replica itself
  size_t needed = 0;                                    // so many of them
  raft::ReplicaId leader = raft::kNobody;  // in a follower's round, the one of them that gives the read index
  raft::LogIndex commit = {};              // in a leader's round, the read index
};

//   Threads: any.
//   Limits:  each round holds at least one read, and replicas and the router limit those.
class ReadRounds {
 public:
  // A peer that takes longer is not relied on until it responds in time again.
  static constexpr Duration kMaxRoundTrip = absl::Milliseconds(50);
  // Such a peer has one request at a time, which is repeated after this.
  static constexpr Duration kProbePeriod = absl::Seconds(1);
  // A round needs only its fastest peers. The others get a request at most this often, in case those fail.
  static constexpr Duration kBackupPeriod = absl::Milliseconds(5);
  static constexpr size_t kMaxRequestsInFlight = 64;

  explicit ReadRounds(uint64_t seed) : last_number_(FirstNumberOfRun(seed)) {}

  // The future has the read index once the round is confirmed. Returns nothing if the round would not succeed.
  std::optional<Future<raft::LogIndex>> Begin(ReadQuorum quorum);
  // The requests to send now, with the numbers of their nodes. Call it after each of the other methods, or a batch.
  std::vector<std::pair<uint32_t, TermRequest>> TakeRequests(Instant now);
  void OnResponse(TermResponse response, Instant now);
  void OnLost(uint32_t node);
  // Call it every kBackupPeriod until no round is open.
  void Tick(Instant now);
  bool idle() const;

 private:
  enum class Demand : uint8_t { kNone, kBackup, kNow };
  struct SentRequest {
    uint64_t number = 0;
    Instant at;
  };
  struct PeerTerms {
    ReplicaTerms terms;
    CommitIndexes commits;
    uint64_t version = 0;
    uint64_t answered = 0;  // the request that `terms` and `commits` respond to
    Duration round_trip = absl::InfiniteDuration();
    std::deque<SentRequest> in_flight;
    Instant last_sent;
    Demand demand = Demand::kNone;

    bool responsive() const { return round_trip <= kMaxRoundTrip; }
    bool Agrees(const ReadQuorum& quorum, raft::ReplicaId voter) const;
  };
  struct OpenRound {
    ReadQuorum quorum;
    uint64_t begun_after = 0;  // this request
    Reply<raft::LogIndex> reply;
  };

  void Record(TermResponse response, Instant now);
  // The read index or the failure of a round; nothing while it must wait.
  std::optional<absl::StatusOr<raft::LogIndex>> Decide(const OpenRound& round) const TROUPE_REQUIRES(mutex_);
  // Answers the rounds that have succeeded or failed.
  void Settle();

  mutable Mutex mutex_;
  uint64_t last_number_ TROUPE_GUARDED_BY(mutex_);
  std::map<uint32_t, PeerTerms> peers_ TROUPE_GUARDED_BY(mutex_);
  std::vector<OpenRound> rounds_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_READ_ROUNDS_H_
