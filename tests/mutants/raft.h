// The bugs that raft.patch plants in the Raft core. Tests enable one at a time, and must find it.
#ifndef TROUPE_TESTS_MUTANTS_RAFT_H_
#define TROUPE_TESTS_MUTANTS_RAFT_H_

namespace troupe::raft {

enum class Mutant {
  kNone,
  kCommitOldTermByCounting,    // copies of an entry of an old term are counted (Raft 5.4.2, figure 8)
  kNoNoOp,                     // a new leader has no entry of its term to commit by, or to read by
  kAckOwnLastIndex,            // a follower acks its log's end instead of what the message proved
  kCommitNotCappedToMessage,   // a follower commits beyond what the message proved
  kAckBeforeDurable,           // acks leave before the entries are on disk
  kVoteBeforeDurable,          // votes leave before they are on disk
  kLeaderCountsUnsyncedSelf,   // the leader counts its own entries before they are on disk
  kVoteForgotten,              // the vote is not part of what is made durable
  kTwoVotesInATerm,            // a voter grants every candidate of a term
  kVoteIgnoresLog,             // a voter grants candidates with older logs
  kVoteIgnoresLogLength,       // a voter compares last terms only
  kSoleVoterKeepsTerm,         // a sole voter elects itself without a new term
  kTwoChangesUnderWay,         // a membership change does not wait for the one before
  kChangeBeforeOwnTermCommit,  // a change does not wait for an entry of the leader's own term
  kReadWithoutQuorum,          // the leader trusts that it still leads
  kReadWithoutOwnTermCommit,   // a new leader reads at a commit index that may be old
  kReadRoundReused,            // a read is confirmed by answers to an earlier round
  kNonVoterVoteCounted,
  kNonVoterAckCounted,
  kNonVoterReadAckCounted,
  kSnapshotWithoutConfiguration,  // an installed snapshot keeps the old configuration
  kConfigurationKeptAfterTruncation,
  kPersistAckOfAnotherTerm,  // a late ack of the disk counts in a later term
  kMatchOnIndexOnly,         // an append does not check the term of the entry before
  kTruncatesOnEveryAppend,   // a reordered older append cuts off what a newer one brought
  kTermRegressesOnRestart,   // a restarted replica takes part in the term before its last
  kAppliesBeforeDurable,     // a replica applies entries that are committed but not on its own disk
  kSnapshotUnderLogStart,    // a state of now is sent as that of the index up to which the log is compacted
  kSnapshotWithConfigurationOfNow,
  kGoneLeaderFreesVote,   // a replica whose leader is gone votes again in that leader's term
  kStepDownKeepsLeading,  // a newer term does not depose the leader; stays last, since the count rests on it
};

// The bug that is planted now; the test program sets it.
inline Mutant planted_mutant = Mutant::kNone;
inline bool Planted(Mutant mutant) { return planted_mutant == mutant; }

}  // namespace troupe::raft

#endif  // TROUPE_TESTS_MUTANTS_RAFT_H_
