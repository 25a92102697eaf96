// The types of Raft: entries of a log, messages between replicas, and the state that must be on disk.
//
// "Raft 5.4" is a section of Ongaro and Ousterhout's paper (extended version), "thesis 4.2" one of Ongaro's thesis.
#ifndef TROUPE_KVSTORE_RAFT_TYPES_H_
#define TROUPE_KVSTORE_RAFT_TYPES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/strong_int.h"

namespace troupe::raft {

using Term = StrongInt<struct TermTag>;
using LogIndex = StrongInt<struct LogIndexTag>;
// Names one copy of one shard for ever: a replica whose disk was wiped comes back under a new id. 0 stands for nobody.
using ReplicaId = StrongInt<struct ReplicaIdTag>;

inline constexpr ReplicaId kNobody{0};

// The replicas that take part. Voters elect and count towards commits; learners only receive. Both lists are ascending,
// and no id is in both.
struct Configuration {
  std::vector<ReplicaId> voters;
  std::vector<ReplicaId> learners;

  bool IsVoter(ReplicaId id) const { return std::binary_search(voters.begin(), voters.end(), id); }
  bool IsLearner(ReplicaId id) const { return std::binary_search(learners.begin(), learners.end(), id); }
  bool operator==(const Configuration&) const = default;
};

enum class EntryKind : uint8_t {
  kCommand,
  kNoOp,           // the first entry of each term; it commits what earlier terms left (Raft 5.4.2, 8)
  kConfiguration,  // a change of the members, in force from the moment it stands in a log (Raft 6)
};

struct Entry {
  LogIndex index;
  Term term;
  EntryKind kind = EntryKind::kCommand;
  std::string data;             // the command of a kCommand entry
  Configuration configuration;  // the members that a kConfiguration entry puts in force

  size_t bytes() const {
    return sizeof(Entry) + data.size() +
           (configuration.voters.size() + configuration.learners.size()) * sizeof(ReplicaId);
  }
};
// Entries are shared between log, messages and disk, and never change.
using EntryPtr = std::shared_ptr<const Entry>;

// A place in a log. A log begins after one, and a state is that of one (Raft 7 calls its entry the last included).
struct LogPoint {
  LogIndex index;
  Term term;                    // the term of the entry at `index`
  Configuration configuration;  // the configuration in force at `index`

  bool operator==(const LogPoint&) const = default;
};

// A state that can be fetched under a reference. The caller decides how states are made, sent and kept.
struct SnapshotRef {
  LogPoint at;
  std::string reference;
};

// State that a replica must never forget, except for the commit index, which it can learn again.
struct HardState {
  Term term;
  ReplicaId vote;
  LogIndex commit;

  bool operator==(const HardState&) const = default;
};

enum class MessageKind : uint8_t {
  kPreVote,
  kPreVoteReply,
  kVote,
  kVoteReply,
  kAppend,
  kAppendReply,
  kHeartbeat,
  kHeartbeatReply,
  kSnapshot,
  kTimeoutNow,
};

struct Message {
  MessageKind kind = MessageKind::kHeartbeat;
  ReplicaId from;
  ReplicaId to;
  // The sender's term. A pre-vote and the reply that grants it carry the term that the candidate would campaign in.
  Term term;
  // kAppend: the entry before `entries`. kVote, kPreVote: the candidate's last entry. kAppendReply: the last entry that
  // the append proved equal and that is on disk; in a refusal, the entry that the append was to follow.
  LogIndex index;
  Term log_term;
  // kAppend, kHeartbeat: the leader's commit index, as far as the receiver may use it.
  LogIndex commit;
  // kHeartbeat: the leader's whole commit index. The core does not use it; it tells a caller how old the receiver's
  // state is.
  LogIndex committed;
  std::vector<EntryPtr> entries;
  // Vote replies: whether the vote is granted. kAppendReply: whether the append was accepted.
  bool ok = false;
  // A refusing kAppendReply: an entry at or below which the logs may agree.
  LogIndex hint_index;
  Term hint_term;
  // kVote: whether the old leader asked for this election. Recent contact with that leader is then no reason to refuse.
  bool transfer = false;
  // kHeartbeat, kHeartbeatReply: whether the heartbeat went out for a round of reads alone, between two regular ones.
  bool for_reads = false;
  // Whether the sender has refused the last entries that it got, or has taken none since a snapshot. The core neither
  // sets nor uses it; it tells a leader's caller that the shard cannot count on this follower.
  bool refuses_entries = false;
  // kHeartbeat, kHeartbeatReply: the round of reads that the reply confirms.
  uint64_t read_round = 0;
  SnapshotRef snapshot;
};

}  // namespace troupe::raft

#endif  // TROUPE_KVSTORE_RAFT_TYPES_H_
